/* Records the values that have a YAML anchor, and replays their events for an alias. For this
 * folder only. */
#pragma once

#include "core/base/bytes.h"

#include <yaml.h>

#define HM_YAML_ANCHORS_MAX 1024u

/* A zeroed struct has no anchors. */
struct hm_yaml_anchors {
    struct hm_yaml_anchor *items;
    size_t count;
    size_t *open; /* the items whose values have not ended, outermost first */
    size_t open_count;
    yaml_event_t *events; /* their texts are in `arena` */
    size_t event_count;
    size_t replay_next, replay_end; /* the remaining events of the current alias */
    struct hm_arena arena;
};

/* Call for each event except an alias, including the replayed events. `name` is the event's anchor,
 * or NULL. `depth` counts the maps and lists that are open after the event. Returns false if the
 * file has more than HM_YAML_ANCHORS_MAX anchors. */
bool hm_yaml_anchors_record(struct hm_yaml_anchors *anchors, const yaml_event_t *event,
                            const char *name, unsigned depth);
/* Begins to replay the latest anchor with this name. Returns false if there is no such anchor, or
 * if its value has not ended. */
bool hm_yaml_anchors_begin_replay(struct hm_yaml_anchors *anchors, const char *name);
/* Sets `out` to the next replayed event, which must not be deleted. Returns false at the end. */
bool hm_yaml_anchors_replay(struct hm_yaml_anchors *anchors, yaml_event_t *out);
void hm_yaml_anchors_fini(struct hm_yaml_anchors *anchors);
