/* A list of configuration errors with their source positions. */
#pragma once

#include <hivemind/base.h>
#include <hivemind/conf.h>

/* Orders by file, line, column. */
int hm_conf_origin_compare(const struct hm_conf_origin *a, const struct hm_conf_origin *b);

#define HM_CONF_ERRORS_MAX 100

/* A correction that a program can propose for an error. */
struct hm_conf_remedy {
    enum hm_conf_remedy_kind {
        HM_CONF_REMEDY_NONE,
        HM_CONF_REMEDY_REPLACE_WORD,  /* replace `subject` with `replacement` in the error's line */
        HM_CONF_REMEDY_RESTRICT_FILE, /* make the file `subject` accessible only to its owner */
    } kind;
    const char *subject;
    const char *replacement;
};

struct hm_conf_error {
    struct hm_conf_origin at;
    const char *text;
    struct hm_conf_remedy remedy;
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

/* Attaches a copy of `remedy` to the error that hm_conf_error has just added. Does nothing if that
 * error was dropped. */
void hm_conf_errors_set_remedy(struct hm_conf_errors *errors, struct hm_conf_remedy remedy);
/* Likewise, for the misspelled `word`. Does nothing if `intended` is NULL. */
void hm_conf_errors_suggest_word(struct hm_conf_errors *errors, const char *word,
                                 const char *intended);

/* Appends `file:line:column: text`, without a newline. */
void hm_conf_error_print(const struct hm_conf_error *error, struct hm_buf *out);
/* Appends one line per error, `file:line:column: text`, sorted by position. */
void hm_conf_errors_print(const struct hm_conf_errors *errors, struct hm_buf *out);

void hm_conf_errors_fini(struct hm_conf_errors *errors);

/* Quotes `text` for an error message: adds single quotes, redacts secrets, truncates to 64 bytes
 * and replaces control characters. The result is valid until the end of the enclosing block. */
#define HM_QUOTED(text)      hm_conf_quote(text, (char[HM_CONF_QUOTED_BYTES]){0})
#define HM_CONF_QUOTED_BYTES (64u + sizeof "'...'")
const char *hm_conf_quote(const char *text, char out[HM_CONF_QUOTED_BYTES]);
