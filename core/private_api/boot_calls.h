/* Lets a bundled module distinguish a boot of the machine from a restart of the node. */
#pragma once

#include <hivemind/module.h>

#include <string.h>

/* Return the boot number, which increases with every start of the node, and the previous boot
 * number (from any release; 0 on the first start). */
uint64_t hm_module_boot(const struct hm_module_ctx *ctx);
uint64_t hm_module_previous_boot(const struct hm_module_ctx *ctx);

/* The content of a module's boot file. */
struct hm_boot_file {
    uint64_t boot_id; /* the result of hm_boot_id to which the module's other data belongs */
    uint64_t start;   /* hm_module_boot of the node that wrote the file */
};

/* Records that the module's data belongs to the boot with this ID. */
static inline void hm_boot_file_save(struct hm_module_ctx *ctx, const char *file, uint64_t boot_id)
{
    const struct hm_boot_file content = {boot_id, hm_module_boot(ctx)};
    hm_module_save_file(ctx, file, (struct hm_bytes){(const uint8_t *)&content, sizeof content});
}

/* Returns true if the module's data belongs to an earlier boot than `boot_id`. That result is
 * repeated at every start, until the module calls hm_boot_file_save. Call this function from the
 * `start` hook. A file that the previous start did not write is ignored: a release that does not
 * know the file may have run since the boot. */
[[nodiscard]] static inline bool hm_boot_file_detect_boot(struct hm_module_ctx *ctx,
                                                          const char *file, uint64_t boot_id)
{
    struct hm_bytes bytes = hm_module_load_file(ctx, file);
    struct hm_boot_file saved = {};
    if (bytes.size == sizeof saved) {
        memcpy(&saved, bytes.data, sizeof saved);
    }
    bool is_comparable = boot_id && saved.boot_id && saved.start == hm_module_previous_boot(ctx);
    bool has_booted = is_comparable && saved.boot_id != boot_id;
    hm_boot_file_save(ctx, file, has_booted ? saved.boot_id : boot_id);
    return has_booted;
}
