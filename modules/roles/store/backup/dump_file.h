/* Reads a dump: the lines of `hivemind store export`, compressed with gzip. */
#pragma once

#include <hivemind/types.h>

#include <zlib.h>

constexpr size_t HM_DUMP_HASH_DIGITS = 64;

/* A zeroed struct is a closed dump. */
struct hm_dump {
    gzFile file;
    char hash[HM_DUMP_HASH_DIGITS + 1]; /* of the uncompressed content, in hexadecimal */
    uint64_t bytes;                     /* the size of that content */
    uint64_t read_bytes;                /* the size of the lines that were returned */
};

/* Opens a dump, and verifies all of it. Returns null, or the cause of the failure, which is valid
 * until hm_dump_fini. A failed dump also needs that call. */
[[nodiscard]] const char *hm_dump_open(struct hm_dump *dump, const char *path);
/* Replaces `line` with the next line, including its line end. Returns false at the end of the dump,
 * and after an error. */
[[nodiscard]] bool hm_dump_read_line(struct hm_dump *dump, struct hm_buf *line);
/* Returns the cause of a failed read, or null. */
const char *hm_dump_failure(const struct hm_dump *dump);
void hm_dump_fini(struct hm_dump *dump);
