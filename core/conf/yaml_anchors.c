#include "core/conf/yaml_anchors.h"

#include <string.h>

struct hm_yaml_anchor {
    const char *name;
    size_t first, end; /* its events; `end` is 0 until the value has ended */
    unsigned depth;    /* the open maps and lists around the value */
};

/* The copy has no anchor and no tag. */
static yaml_event_t copy_event(const yaml_event_t *event, struct hm_arena *arena)
{
    yaml_event_t copy = {.type = event->type, .start_mark = event->start_mark};
    if (event->type == YAML_SCALAR_EVENT) {
        copy.data.scalar.length = event->data.scalar.length;
        copy.data.scalar.style = event->data.scalar.style;
        copy.data.scalar.value = (yaml_char_t *)hm_arena_text(
            arena, (const char *)event->data.scalar.value, event->data.scalar.length);
    }
    return copy;
}

bool hm_yaml_anchors_record(struct hm_yaml_anchors *anchors, const yaml_event_t *event,
                            const char *name, unsigned depth)
{
    if (name) {
        if (anchors->count == HM_YAML_ANCHORS_MAX) {
            return false;
        }
        HM_APPEND(anchors->open, anchors->open_count) = anchors->count;
        HM_APPEND(anchors->items, anchors->count) =
            (struct hm_yaml_anchor){.name = hm_arena_text(&anchors->arena, name, strlen(name)),
                                    .first = anchors->event_count,
                                    .depth = event->type == YAML_SCALAR_EVENT ? depth : depth - 1};
    }
    if (anchors->open_count == 0) {
        return true;
    }
    HM_APPEND(anchors->events, anchors->event_count) = copy_event(event, &anchors->arena);
    struct hm_yaml_anchor *innermost = &anchors->items[anchors->open[anchors->open_count - 1]];
    if (innermost->depth == depth) {
        innermost->end = anchors->event_count;
        anchors->open_count--;
    }
    return true;
}

bool hm_yaml_anchors_begin_replay(struct hm_yaml_anchors *anchors, const char *name)
{
    for (size_t i = anchors->count; i > 0; i--) {
        const struct hm_yaml_anchor *anchor = &anchors->items[i - 1];
        if (strcmp(anchor->name, name) == 0) {
            anchors->replay_next = anchor->first;
            anchors->replay_end = anchor->end;
            return anchor->end > 0;
        }
    }
    return false;
}

bool hm_yaml_anchors_replay(struct hm_yaml_anchors *anchors, yaml_event_t *out)
{
    if (anchors->replay_next >= anchors->replay_end) {
        return false;
    }
    *out = anchors->events[anchors->replay_next++];
    return true;
}

void hm_yaml_anchors_fini(struct hm_yaml_anchors *anchors)
{
    hm_free(anchors->items);
    hm_free(anchors->open);
    hm_free(anchors->events);
    hm_arena_fini(&anchors->arena);
}
