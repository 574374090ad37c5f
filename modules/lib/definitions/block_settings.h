/* Validates the settings of a guarded block, which are keys of `services` and options of
 * `announce`. The result depends only on the settings, never on the machine. */
#pragma once

#include "core/service/block_definition.h"
#include "core/wire/message.h"

/* The values as the user has written them; nullptr: not set. */
struct hm_block_settings {
    bool are_options; /* messages name options instead of keys */
    const char *files;
    const char *php;
    const char *to;
    bool is_spa;
    bool disables_checks; /* the service has the check `none` outside of its tags */
    const char *const *hide;
    size_t hide_count;
};

/* Fills `out`, whose strings are in `arena`, and adds the tags of the block to `service`, whose
 * `tags` have a capacity of HM_TAGS_MAX. Without `files` and `to`, the kind is HM_BLOCK_NONE.
 * Returns false, with a sentence in `why`, if the settings are invalid or contradict the service's
 * tags; `out` and the tags are then undefined. */
[[nodiscard]] bool hm_block_settings_read(const struct hm_block_settings *settings,
                                          struct hm_service *service, struct hm_arena *arena,
                                          struct hm_block_definition *out, struct hm_buf *why);

/* Returns the kind of block that an instance with these tags needs, or HM_BLOCK_NONE. */
[[nodiscard]] enum hm_block_kind hm_block_kind_of_tags(const struct hm_label *tags, uint32_t count);
/* Returns the Unix socket to which the block passes requests, or nullptr. */
[[nodiscard]] const char *hm_block_definition_socket(const struct hm_block_definition *block);
[[nodiscard]] bool hm_block_definition_hides(const struct hm_block_definition *block,
                                             const char *path);
/* Returns true if the blocks serve the same content. Ignores `requires_index`. */
[[nodiscard]] bool hm_block_definitions_match(const struct hm_block_definition *a,
                                              const struct hm_block_definition *b);
