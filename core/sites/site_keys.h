/* The rows of site_keys.def. No I/O.
 *
 * A value has one canonical text, whose syntax follows from the schema of its key:
 * - A size is a decimal number of bytes, and a duration is a decimal number of milliseconds.
 * - A list has commas between its items.
 * - A table or a map has tabs between its entries, and an entry is NAME:VALUE. A site file gives
 *   the entries of a table sorted by name. Those of a map have the order of its schema.
 * - Any other value is its own text.
 * The text is not empty, and has no control characters but those tabs. */
#pragma once

#include "core/conf/value.h"
#include "core/sites/site_structs.h"
#include "core/sites/site_users.h"

enum { HM_SITE_TIMEOUT_MS_MIN = 2000, HM_SITE_TIMEOUT_MS_MAX = 86400000 };

/* The positions in hm_site_keys. */
// clang-format off
enum hm_site_option {
#define HM_SITE_KEY(id, ...)      HM_SITE_OPTION_##id,
#define HM_SITE_ONLY_KEY(id, ...) HM_SITE_OPTION_##id,
#define HM_SITE_FORM(id, ...)     HM_SITE_OPTION_##id,
#include "core/sites/site_keys.def"
    HM_SITE_OPTION_COUNT
};
// clang-format on

struct hm_key_error {
    const char *message; /* static; never quotes the value. nullptr: there is no error */
    uint32_t item;       /* the position in a list or table */
};

struct hm_site_key {
    /* Set by the macro of the row: */
    const char *name;          /* in messages and in nginx's rules */
    struct hm_conf_key schema; /* empty for a further form; see hm_site_key_schema */
    enum hm_site_option base;  /* the key's first row; differs from the row for a further form */
    const char *member;        /* only for a further form */
    bool is_site_only;

    uint32_t level;   /* the feature level that introduced the row */
    const char *noun; /* for a list or table: one item, as in "2 headers" */
    /* If the value is simply its canonical text: the offset of that struct hm_bytes in struct
     * hm_site_options. Such a row has none of the next three functions. */
    size_t text_offset;
    /* Returns true if the options have this form of the key. */
    bool (*is_stated)(const struct hm_site_options *options);
    /* Sets the value from an untrusted text, to which the value may point. Workers call this for
     * each lookup of a site, so leave slow checks to `check`. Workers also have no `arena`, which
     * only the rows of release 2.0 may use. */
    struct hm_key_error (*parse)(struct hm_bytes text, struct hm_arena *arena,
                                 struct hm_site_options *out);
    /* Appends the canonical text of a stated value. */
    void (*print)(const struct hm_site_options *options, struct hm_buf *out);
    /* Validates the value, and may require other keys of `site`. `options` belong to `site` or to
     * one of its routes, and need not state the key. The state machine applies this check, so it
     * cannot change without a new feature level. */
    struct hm_key_error (*check)(const struct hm_site_declaration *site,
                                 const struct hm_site_options *options);
    /* Optional: replaces the default of hm_site_options_describe for a stated value. */
    void (*describe)(const struct hm_site_options *options, const char *separator,
                     struct hm_buf *out);
};

extern const struct hm_site_key hm_site_keys[HM_SITE_OPTION_COUNT];
extern const struct hm_conf_schema hm_site_login_schema;
extern const char *const hm_site_login_choices[];

/* Removes the parentheses from the argument `schema` of a row. */
#define HM_SITE_KEY_SCHEMA(...) __VA_ARGS__

/* Returns the position of a row in hm_site_keys. */
[[nodiscard]] static inline enum hm_site_option hm_site_key_number(const struct hm_site_key *key)
{
    return (enum hm_site_option)(key - hm_site_keys);
}

/* Returns the row with this name, or nullptr. */
[[nodiscard]] const struct hm_site_key *hm_site_key_find(struct hm_bytes name);
/* Returns the schema of the row's value. For a further form, that is the schema of its member. */
[[nodiscard]] const struct hm_conf_key *hm_site_key_schema(const struct hm_site_key *key);

/* These functions call those of the row, or use its `text_offset`. */
[[nodiscard]] bool hm_site_key_is_stated(const struct hm_site_key *key,
                                         const struct hm_site_options *options);
[[nodiscard]] struct hm_key_error hm_site_key_parse(const struct hm_site_key *key,
                                                    struct hm_bytes text, struct hm_arena *arena,
                                                    struct hm_site_options *out);
void hm_site_key_print(const struct hm_site_key *key, const struct hm_site_options *options,
                       struct hm_buf *out);

/* Removes the first entry from the text of a table or a map. Returns false if `rest` is empty. */
[[nodiscard]] bool hm_site_text_next_entry(struct hm_bytes *rest, struct hm_bytes *name,
                                           struct hm_bytes *value);
/* Appends a text of a single value as a site file has it, such as 90s for a duration. */
void hm_site_text_spell(const struct hm_conf_key *schema, struct hm_bytes text, struct hm_buf *out);

enum hm_login_kind { HM_LOGIN_NONE, HM_LOGIN_SERVICE, HM_LOGIN_USERS };

/* nullptr stands for no login. */
static inline enum hm_login_kind hm_site_login_kind(const struct hm_site_login *login)
{
    if (login && login->users.size) {
        return HM_LOGIN_USERS;
    }
    return login && login->service.size ? HM_LOGIN_SERVICE : HM_LOGIN_NONE;
}

/* Appends a text such as "login sso /check" or "login users alice, bob", without digests. */
void hm_site_login_describe(const struct hm_site_login *login, struct hm_buf *out);
/* Returns a static message if the field `redirect` of the route is invalid, and otherwise NULL. */
const char *hm_site_redirect_find_error(const struct hm_declared_route *route);
