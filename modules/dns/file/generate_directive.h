/* BIND's $GENERATE directive, which creates a series of records that differ by a number. */
#pragma once

#include "core/base/bytes.h"

struct hm_dns_generate_range {
    uint32_t first, last, step; /* first <= last < 2^31, step > 0 */
};

/* Parses START-STOP or START-STOP/STEP. Returns false if the range is invalid. */
bool hm_dns_generate_range_parse(const char *word, struct hm_dns_generate_range *out);
/* Expands the template `record` for one number and appends the NUL-terminated result. `$` is the
 * number, and ${OFFSET,WIDTH,BASE} formats it; base `n` produces nibbles as in ip6.arpa. Quotes
 * around the whole RDATA are removed. Returns false if a substitution is invalid. */
bool hm_dns_generate(const char *record, uint32_t number, struct hm_buf *out);
