/* Reads a YAML file as libyaml's events, with limits. Refuses parts of YAML that configurations do
 * not need. The tokens of another parser are presented as the same events, without libyaml's
 * parser. For this folder only. */
#pragma once

#include "core/conf/error_list.h"
#include "core/conf/parser.h"
#include "core/conf/yaml_anchors.h"

#include <yaml.h>

struct hm_conf_events {
    struct hm_conf_errors *errors;
    struct hm_conf_origin start;         /* line 1, column 1 of the file */
    const struct hm_conf_tokens *tokens; /* NULL: libyaml parses `text` */
    struct hm_bytes text;
    yaml_parser_t yaml;
    yaml_event_t event; /* the current event; meaningless once `has_ended` is set */
    unsigned depth;     /* open maps and lists, including the current one */
    size_t values;
    size_t replayed_bytes; /* in the scalars that aliases have repeated */
    bool allows_aliases;   /* may be set before the first advance */
    struct hm_yaml_anchors anchors;
    bool is_replayed; /* `event` comes from an alias, and borrows its text from `anchors` */
    bool has_ended;   /* a syntax error or a limit was reported, and reading has ended */
};

/* Starts reading. `text` and the file name of `start` must outlive `events`. The first event comes
 * with the first advance. */
void hm_conf_events_init(struct hm_conf_events *events, struct hm_conf_origin start,
                         struct hm_bytes text, struct hm_conf_errors *errors);
void hm_conf_events_fini(struct hm_conf_events *events);

/* Starts reading `tokens`, which must outlive `events`. There are no stream or document events, and
 * nothing is allocated: do not call hm_conf_events_fini. */
void hm_conf_events_init_tokens(struct hm_conf_events *events, struct hm_conf_origin start,
                                const struct hm_conf_tokens *tokens, struct hm_conf_errors *errors);

/* Goes to the next event, and reports errors in it. */
void hm_conf_events_advance(struct hm_conf_events *events);

bool hm_conf_events_at(const struct hm_conf_events *events, yaml_event_type_t type);

/* True at a plain scalar that is empty, ~ or null. */
bool hm_conf_events_at_null(const struct hm_conf_events *events);

struct hm_conf_origin hm_conf_events_origin(const struct hm_conf_events *events);

/* The kind of the current value: "a map", "a list" or "a single value". */
const char *hm_conf_events_kind_text(const struct hm_conf_events *events);

/* Returns the current scalar as a C string, valid until the next event. Reports an error and
 * returns NULL if the scalar contains a NUL or is too long. */
const char *hm_conf_events_text(struct hm_conf_events *events);

/* Skips a value: goes from its first event to its last. */
void hm_conf_events_skip(struct hm_conf_events *events);

/* Returns a static error message if the indentation, dash or first key of a line is followed by a
 * character that only looks like a space. Otherwise returns NULL. */
const char *hm_conf_find_false_separator(struct hm_bytes line);
