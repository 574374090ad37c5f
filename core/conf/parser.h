/* Parses YAML files into one tree, checks it with a schema, and collects all errors. */
#pragma once

#include "core/base/status.h"
#include "core/conf/tree.h"

#include <hivemind/base.h>

#define HM_CONF_BYTES_MAX (4u << 20) /* maximum size of one configuration file */

/* Keys that a module adds: a section of the root or, if `section` is NULL, keys of the root. */
struct hm_conf_extension {
    const char *section;
    const struct hm_conf_schema *schema;
    const char *module; /* name of the module, for messages */
    bool loaded;        /* false: its keys are known, but refused with a hint to load the module */
};

/* Adds the modules' keys to the root schema. The result is valid as long as `arena` and the
 * schemas of the parts. If two parts define the same key, the first takes precedence. */
const struct hm_conf_schema *hm_conf_compose(struct hm_arena *arena,
                                             const struct hm_conf_schema *root,
                                             const struct hm_conf_extension *parts, size_t count);

struct hm_conf;

enum hm_conf_mode {
    HM_CONF_STRICT,
    /* For the first pass, which finds out which modules to load: unknown keys of the root are
     * skipped, and nothing is required. */
    HM_CONF_PEEK,
    /* For a schema that lacks the sections of some modules: unknown keys of the root are skipped.
     */
    HM_CONF_PARTIAL,
};

/* Creates an empty configuration. The schema must outlive it. */
struct hm_conf *hm_conf_new(const struct hm_conf_schema *schema, enum hm_conf_mode mode);

/* Lets the files use YAML anchors and aliases. An alias can only repeat an earlier, complete value
 * of the same file. With its aliases expanded, a file has the same limits as any other file. */
void hm_conf_allow_aliases(struct hm_conf *conf);

/* Parses another file. `file` is its name for error messages. Lists are appended and maps are
 * merged. A scalar may be set only once, and the error for a duplicate points to the first
 * definition. Invalid values are omitted from the tree and reported in `errors`. */
void hm_conf_add(struct hm_conf *conf, const char *file, struct hm_bytes text,
                 struct hm_conf_errors *errors);

/* One element of a document that is not YAML, such as the parameters of an HTTP request. */
struct hm_conf_token {
    enum hm_conf_token_kind {
        HM_CONF_TOKEN_MAP_START, /* followed by alternating keys (scalars) and values */
        HM_CONF_TOKEN_MAP_END,
        HM_CONF_TOKEN_LIST_START,
        HM_CONF_TOKEN_LIST_END,
        HM_CONF_TOKEN_SCALAR,
        HM_CONF_TOKEN_NULL,
    } kind;
    const char *text; /* decoded scalar; valid until the next token is read */
    uint32_t line;    /* 1-based */
    uint32_t column;  /* 1-based, in characters */
};

/* A parser that yields the tokens of one well-formed map. `next` is not called after the token that
 * closes this map. */
struct hm_conf_tokens {
    struct hm_conf_token (*next)(void *context);
    void *context;
};

/* Like hm_conf_add, for a document that another parser reads. The types and limits of the schema
 * apply, but no rule of YAML does, and errors give no hints about YAML syntax. */
void hm_conf_add_tokens(struct hm_conf *conf, const char *source,
                        const struct hm_conf_tokens *tokens, struct hm_conf_errors *errors);

/* Called once, after the last file: checks required keys, and fills in defaults. HM_BAD_CONFIG if
 * there are any errors. The tree can be read in both cases. */
HM_MUST_USE enum hm_status hm_conf_finish(struct hm_conf *conf, struct hm_conf_errors *errors);

const struct hm_conf_node *hm_conf_root(const struct hm_conf *conf);

void hm_conf_free(struct hm_conf *conf);

/* Returns true if a file has the key of the list without a value, instead of `[]`. */
bool hm_conf_list_is_null(const struct hm_conf_node *list);
