/* A worker's bounded cache of values that it has computed from the content of files. The key has
 * the file's change time, which no program can set. */
#pragma once

#include <ngx_config.h>
#include <ngx_core.h>
#include <ngx_http.h>

#pragma GCC visibility push(hidden)

struct ngx_http_hivemind_file_value {
    uint8_t bytes[16];
};

struct ngx_http_hivemind_cached_file {
    struct ngx_http_hivemind_file_key {
        uint64_t device, inode, size, change_ns;
    } key; /* all zero: the entry is free */
    struct ngx_http_hivemind_file_value value;
};

/* A cache is an array of these sets, initially all zero. The most recently used entry is first. */
struct ngx_http_hivemind_file_set {
    struct ngx_http_hivemind_cached_file entries[4];
};

/* Returns false, with `out` unchanged, if the cache has no value for this version of the file. */
[[nodiscard]] bool ngx_http_hivemind_find_file_value(struct ngx_http_hivemind_file_set *sets,
                                                     size_t set_count, const struct stat *file,
                                                     struct ngx_http_hivemind_file_value *out);
/* `file` must have been read before the content. Stores nothing for a file that has just changed.
 */
void ngx_http_hivemind_store_file_value(struct ngx_http_hivemind_file_set *sets, size_t set_count,
                                        const struct stat *file,
                                        struct ngx_http_hivemind_file_value value);

#pragma GCC visibility pop
