#include "ngx_hivemind/http/servers/file_cache.h"

#include <hivemind/base.h>

/* A second write within one tick of the file system's clock keeps the change time. The coarsest
 * ticks last two seconds. */
static constexpr time_t settling_s = 3;

static struct ngx_http_hivemind_file_key make_key(const struct stat *file)
{
    return (struct ngx_http_hivemind_file_key){
        .device = file->st_dev,
        .inode = file->st_ino,
        .size = (uint64_t)file->st_size,
        .change_ns = (uint64_t)file->st_ctim.tv_sec * 1'000'000'000 + file->st_ctim.tv_nsec};
}

/* The multiplication spreads inode numbers that have a regular distance. */
static struct ngx_http_hivemind_file_set *select_set(struct ngx_http_hivemind_file_set *sets,
                                                     size_t set_count, const struct stat *file)
{
    const uint64_t mixed = ((uint64_t)file->st_ino + file->st_dev) * 0x9e3779b97f4a7c15;
    return &sets[(mixed >> 32) % set_count];
}

/* Overwrites the entry at `index`. */
static void put_first(struct ngx_http_hivemind_file_set *set, size_t index,
                      struct ngx_http_hivemind_cached_file entry)
{
    ngx_memmove(set->entries + 1, set->entries, index * sizeof entry);
    set->entries[0] = entry;
}

bool ngx_http_hivemind_find_file_value(struct ngx_http_hivemind_file_set *sets, size_t set_count,
                                       const struct stat *file,
                                       struct ngx_http_hivemind_file_value *out)
{
    const struct ngx_http_hivemind_file_key key = make_key(file);
    struct ngx_http_hivemind_file_set *set = select_set(sets, set_count, file);
    for (size_t i = 0; i < HM_COUNT(set->entries); i++) {
        if (ngx_memcmp(&set->entries[i].key, &key, sizeof key) == 0) {
            *out = set->entries[i].value;
            put_first(set, i, set->entries[i]);
            return true;
        }
    }
    return false;
}

void ngx_http_hivemind_store_file_value(struct ngx_http_hivemind_file_set *sets, size_t set_count,
                                        const struct stat *file,
                                        struct ngx_http_hivemind_file_value value)
{
    const time_t now = ngx_time();
    if (file->st_ctim.tv_sec > now - settling_s && file->st_ctim.tv_sec < now + settling_s) {
        return;
    }
    struct ngx_http_hivemind_file_set *set = select_set(sets, set_count, file);
    put_first(set, HM_COUNT(set->entries) - 1,
              (struct ngx_http_hivemind_cached_file){make_key(file), value});
}
