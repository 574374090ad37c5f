/* Reads a top-level block of nginx's configuration files into a tree of directives. nginx keeps
 * the parsed form of `proxy_pass` and `map` in private structures, which differ between releases,
 * so a module can only learn these settings from the text. */
#pragma once

#include <ngx_config.h>
#include <ngx_core.h>

struct ngx_hivemind_directive {
    const char **words; /* the name, then the arguments, without quotation marks */
    size_t word_count;  /* number of `words`; at least 1 */
    const char *file;
    ngx_uint_t line;
    struct ngx_hivemind_directive *children; /* the first directive in the block, or NULL */
    struct ngx_hivemind_directive *next;     /* the next directive in the same block, or NULL */
};

#define EACH_DIRECTIVE(first, item) \
    for (const struct ngx_hivemind_directive *item = (first); item; item = item->next)

/* Returns the first directive inside the top-level block `name` of a configuration that nginx has
 * already accepted. Each `include` is replaced by the directives of the included files. The tree is
 * allocated from `pool`. Returns NULL if there is no such directive. Files that cannot be read are
 * skipped, and the tree is incomplete if memory runs out. */
const struct ngx_hivemind_directive *ngx_hivemind_read_block(ngx_cycle_t *cycle, const char *name,
                                                             ngx_pool_t *pool);
