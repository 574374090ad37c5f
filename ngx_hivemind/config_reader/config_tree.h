/* Reads nginx's configuration files into a tree of directives. The tree has the content of
 * `nginx -T`, but is also available if nginx rejects the configuration, as after an upgrade that
 * has made a module incompatible. nginx keeps the parsed form of `proxy_pass` and `map` in private
 * structures, which differ between releases, so a module also learns these settings here. */
#pragma once

#include "core/base/bytes.h"

struct hm_nginx_directive {
    const char **words; /* the name, then the arguments, without quotation marks */
    size_t word_count;  /* number of `words`; at least 1 */
    const char *file;
    unsigned line;
    const struct hm_nginx_directive *parent; /* the enclosing block; NULL in the main context */
    struct hm_nginx_directive *children;     /* the first directive in the block, or NULL */
    struct hm_nginx_directive *next;         /* the next directive in the same list, or NULL */
};

#define EACH_DIRECTIVE(first, item) \
    for (const struct hm_nginx_directive *item = (first); item; item = item->next)

/* All zero: empty. */
struct hm_nginx_config {
    /* The main context. Each `include` is replaced by the directives of the included files. */
    struct hm_nginx_directive *first;
    /* The `include` directives of all contexts. Their patterns are absolute. */
    struct hm_nginx_directive *includes;
    struct hm_arena arena; /* owns all directives */
};

/* Reads the main configuration file at the absolute `path`, and the files that it includes, into an
 * empty `out`. Files that cannot be read are skipped, and syntax errors are not reported. */
void hm_nginx_config_read(const char *path, struct hm_nginx_config *out);
void hm_nginx_config_fini(struct hm_nginx_config *config);

/* Returns the first directive of a list that has this name, or NULL. */
const struct hm_nginx_directive *hm_nginx_find_directive(const struct hm_nginx_directive *first,
                                                         const char *name);
/* Returns the first directive inside the block `name` of the main context, or NULL. */
const struct hm_nginx_directive *hm_nginx_find_block(const struct hm_nginx_config *config,
                                                     const char *name);
/* Returns the first `include` that reads the file at the absolute `path`, or that would read the
 * file if it existed. Returns NULL if there is no such directive. */
const struct hm_nginx_directive *hm_nginx_find_include(const struct hm_nginx_config *config,
                                                       const char *path);
