/* The working set of hm_sites_compare: the names that a change can affect, their services, and the
 * instances of those services. Everything else is loaded on demand. */
#pragma once

#include "core/base/hash_index.h"
#include "core/state/sites/declared_guards.h"
#include "modules/sites/declared/site_comparison.h"

enum hm_compared_side { HM_BEFORE, HM_AFTER, HM_SIDES };

/* A map from texts to pointers, in the order of insertion. A zeroed struct is empty. */
struct hm_text_map {
    struct hm_text_entry {
        struct hm_bytes key;
        void *value;
    } *entries;
    size_t count;
    struct hm_index index;
};

/* Returns the entry of `key`, which is valid until the next insertion. A new entry has the value
 * NULL, and a copy of the key in `arena`. */
struct hm_text_entry *hm_text_map_insert(struct hm_text_map *map, struct hm_bytes key,
                                         struct hm_arena *arena);
/* Returns the value of `key`, or NULL. */
void *hm_text_map_find(const struct hm_text_map *map, struct hm_bytes key);
void hm_text_map_fini(struct hm_text_map *map);

struct hm_compared_name {
    struct hm_bytes name;
    const struct hm_name_rules *rules[HM_SIDES]; /* NULL: the name does not exist */
    bool has_new_rules;
    bool has_ended; /* see hm_site_preview.ended; no instance serves the name afterward */
    /* Only for a subject, which is a name whose rules or instances can change. The tallies are for
     * the site's own service, and then for each route. */
    struct hm_instance_tally *tallies[HM_SIDES];
};

/* Returns true for a declared name that has a service of its own. `rules` may be nullptr. */
[[nodiscard]] bool hm_name_rules_declare_pages(const struct hm_name_rules *rules);
/* Returns true if the name is a site with an allowlist or a login, and its declaration ends or
 * becomes a redirect. */
bool hm_compared_name_loses_allowlist(const struct hm_compared_name *name);

/* Returns true if the change creates both names, with the same rules, as from a template. */
bool hm_compared_names_are_new_and_alike(const struct hm_compared_name *a,
                                         const struct hm_compared_name *b);

/* Instances of one service that serve the same names. A service without instances has one empty
 * group for its future instances, so that the order of a deployment does not hide an open page. */
struct hm_compared_group {
    struct hm_instance_scope scopes[HM_SIDES];
    struct hm_instance_tally tally;
};

struct hm_compared_service {
    struct hm_name name;
    bool is_declared[HM_SIDES];
    struct hm_compared_name **subjects; /* those that use the service in either state */
    size_t subject_count;
    bool has_unlisted; /* the split excludes an instance that is not stopped otherwise */
    /* The names that can use the service in either state, possibly repeated. One name stands for
     * consecutive names with the same rules, which the instances without --vhost treat alike. */
    struct hm_bytes *names;
    size_t name_count;
    struct hm_bytes last_rules; /* encoded; those of the last name that is no subject */
    struct hm_text_map groups;  /* of struct hm_compared_group */
};

struct hm_compared_sites {
    const struct hm_records *records[HM_SIDES];
    const struct hm_records *ended; /* see hm_site_preview */
    struct hm_text_map names;       /* of struct hm_compared_name */
    struct hm_text_map services;    /* of struct hm_compared_service */
    struct hm_guard_cache guards[HM_SIDES];
    struct hm_site_effects *effects;
    struct hm_allowlist_operations lists;
    size_t work;
    /* The subject with the most routes, or NULL. The two sides differ in a rename. */
    const struct hm_compared_name *largest[HM_SIDES];
    bool is_exempt; /* see hm_compared_sites_set_subject */
};

/* Finds the subjects and their services, and counts their instances. Only `records`, `ended` and
 * `effects` of `sites` may be set. The arena of the effects owns the names, rules and services. */
void hm_compared_sites_load(struct hm_compared_sites *sites, const struct hm_site_batch *batch,
                            const struct hm_instance_source *instances);
void hm_compared_sites_fini(struct hm_compared_sites *sites);

/* Announces the subject that is checked next, or NULL. The operator cannot apply one site in
 * several parts, so while the largest subject is checked, the work on its own rules is not counted.
 * The limits of a declaration bound that work. */
void hm_compared_sites_set_subject(struct hm_compared_sites *sites,
                                   const struct hm_compared_name *subject);
/* Counts `units` of work on `rules`, and the operations on allowlists since the last call. */
void hm_compared_sites_charge(struct hm_compared_sites *sites, const struct hm_name_rules *rules,
                              size_t units);
bool hm_compared_sites_is_exhausted(const struct hm_compared_sites *sites);

/* Returns any lowercase name, and loads the name if necessary. */
struct hm_compared_name *hm_compared_sites_name(struct hm_compared_sites *sites,
                                                struct hm_bytes name);
/* Returns a new array of the subjects that the instances of `group` can serve. */
struct hm_compared_name **hm_compared_sites_list_subjects(const struct hm_compared_sites *sites,
                                                          const struct hm_compared_service *service,
                                                          const struct hm_compared_group *group,
                                                          size_t *count);
/* Returns true if the group receives the requests that the name has for the service. */
bool hm_compared_group_serves(const struct hm_compared_group *group,
                              const struct hm_compared_service *service,
                              const struct hm_compared_name *name, enum hm_compared_side side);

/* Returns the readiness of the login service of a location, which belongs to a subject. A location
 * without a login service has HM_READINESS_SERVING. */
enum hm_readiness hm_compared_sites_rate_login(struct hm_compared_sites *sites,
                                               enum hm_compared_side side,
                                               const struct hm_site_location *location);

/* Resolves a path of a name. The result points into `path`. */
struct hm_site_location hm_compared_sites_locate(struct hm_compared_sites *sites,
                                                 const struct hm_compared_name *name,
                                                 enum hm_compared_side side, struct hm_bytes path);
/* Reduces the clients of a location to those that the guards admit, if its name has no rules. */
void hm_compared_sites_apply_guards(struct hm_compared_sites *sites, enum hm_compared_side side,
                                    struct hm_site_location *location);
/* Like hm_site_path_is_boundary and hm_audience_includes, but they count the work. */
bool hm_compared_sites_is_boundary(struct hm_compared_sites *sites,
                                   const struct hm_site_location *location);
bool hm_compared_sites_includes(struct hm_compared_sites *sites,
                                const struct hm_site_location *wide,
                                const struct hm_site_location *narrow);

/* Counts an effect on a path of a name. Returns the new effect, with both locations, or NULL
 * beyond the limit. The pointer is valid until the next call. */
struct hm_site_effect *hm_compared_sites_report(struct hm_compared_sites *sites,
                                                enum hm_site_effect_kind kind,
                                                const struct hm_compared_name *name,
                                                struct hm_bytes path);
