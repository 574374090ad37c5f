/* A list of configuration errors with their source positions. */
#pragma once

#include "core/base/bytes.h"

#include <hivemind/base.h>
#include <hivemind/conf.h>

/* Orders by file, line, column. */
int hm_conf_origin_compare(const struct hm_conf_origin *a, const struct hm_conf_origin *b);

#define HM_CONF_ERRORS_MAX 100

struct hm_conf_error {
    struct hm_conf_origin at;
    const char *text;
};

/* A zeroed struct is a valid empty list. The list owns its strings. */
struct hm_conf_errors {
    struct hm_conf_error *items; /* at most HM_CONF_ERRORS_MAX */
    size_t count;
    size_t dropped; /* number of errors beyond the limit */
    bool starting;  /* see hm_conf_is_starting; set by the caller */
    struct hm_arena arena;
};

/* Returns true if further errors are only counted, so the caller can skip formatting them. */
bool hm_conf_errors_full(const struct hm_conf_errors *errors);

/* Appends one line per error, `file:line:column: text`, sorted by position. */
void hm_conf_errors_print(const struct hm_conf_errors *errors, struct hm_buf *out);

void hm_conf_errors_fini(struct hm_conf_errors *errors);

/* Quotes `text` for an error message: adds single quotes, redacts secrets, truncates to 64 bytes
 * and replaces control characters. The result is valid until the end of the enclosing block. */
#define HM_QUOTED(text)      hm_conf_quote(text, (char[HM_CONF_QUOTED_BYTES]){0})
#define HM_CONF_QUOTED_BYTES (64u + sizeof "'...'")
const char *hm_conf_quote(const char *text, char out[HM_CONF_QUOTED_BYTES]);
