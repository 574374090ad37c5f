/* The definition of a guarded block: an instance that the nginx of its own machine provides, from a
 * generated `server` block on the instance's port. */
#pragma once

#include "core/base/ids.h"

constexpr size_t HM_BLOCK_HIDDEN_MAX = 64;

enum hm_block_kind : uint8_t {
    HM_BLOCK_NONE, /* an ordinary instance, which must not use the port of a block */
    HM_BLOCK_FILES,
    HM_BLOCK_RELAY,
};

/* Every path begins with a slash, has no final slash, and is UTF-8 without control characters and
 * `$`. A path may contain any other character, and need not exist. */
struct hm_block_definition {
    enum hm_block_kind kind;
    struct hm_name service;
    uint16_t port;

    /* For HM_BLOCK_FILES. */
    const char *directory;
    bool is_spa;
    bool requires_index;    /* the block is ready only with index.html; `is_spa` implies this */
    const char *php_socket; /* the Unix socket of PHP-FPM; nullptr: none. Excludes `is_spa` */
    /* Paths relative to `directory`, such as "/vendor", without empty, `.` and `..` segments. Each
     * path, and everything below it, counts as missing. */
    const char *hidden[HM_BLOCK_HIDDEN_MAX];
    size_t hidden_count;

    /* For HM_BLOCK_RELAY, exactly one of these is set. */
    struct hm_addr target;     /* a loopback address, with another port than `port` */
    const char *target_socket; /* a Unix socket */
};
