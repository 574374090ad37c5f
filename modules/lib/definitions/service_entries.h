/* The entries of the key `services`. The role host has their schema, and reads their checks. */
#pragma once

#include "core/conf/tree.h"
#include "modules/lib/definitions/block_settings.h"

/* `announce` writes an entry to a drop-in file whose name is this prefix and NAME-PORT.yaml. */
#define HM_ANNOUNCED_FILE_PREFIX "announced-"
/* The path of the check with which an entry of `files` requires its first page. */
#define HM_INDEX_CHECK_PATH "/index.html"

struct hm_service_entry {
    const struct hm_conf_node *node;
    struct hm_service service; /* `tags` has a capacity of HM_TAGS_MAX */
    struct hm_block_definition block;
    /* The item of `check` that the block itself tests, as `requires_index`; nullptr: none. */
    const struct hm_conf_node *index_check;
    bool is_generated;  /* `announce` has written the entry */
    bool is_superseded; /* `is_generated`, and the operator defines the same instance */
};

/* All zero: empty. */
struct hm_service_entries {
    struct hm_service_entry *items;
    size_t count;
    struct hm_arena arena;
};

/* Fills the empty list `out`, which borrows from the configuration `root`. Adds an error for each
 * invalid value. A configuration without the role host has no entries. */
void hm_service_entries_read(const struct hm_conf_node *root, struct hm_service_entries *out,
                             struct hm_conf_errors *errors);
/* Returns the entry without `address` that defines this instance and is not superseded, or nullptr.
 */
[[nodiscard]] const struct hm_service_entry *
hm_service_entries_find(const struct hm_service_entries *entries, const struct hm_name *service,
                        uint16_t port);
void hm_service_entries_fini(struct hm_service_entries *entries);

/* Appends the entry's tags to `out`, which has a capacity of HM_TAGS_MAX. `map` can also be the
 * root of the configuration, whose key `tags` has the tags of the host. */
void hm_service_entries_read_tags(const struct hm_conf_node *map, struct hm_label *out,
                                  uint32_t *count, struct hm_conf_errors *errors);

/* Returns true if `path` names the file that `announce` writes for the service on `port`, or on any
 * port if `port` is 0. */
[[nodiscard]] bool hm_is_announced_file(const char *path, const struct hm_name *service,
                                        uint16_t port);
