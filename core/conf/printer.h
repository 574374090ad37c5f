/* Generates reference documentation from a schema, and compares two configurations. */
#pragma once

#include "core/conf/tree.h"

/* Appends a section of the manual in Markdown: the heading `title`, a table of keys, and the same
 * for each map below it. */
void hm_conf_print_manual(const struct hm_conf_schema *schema, const char *title,
                          struct hm_buf *out);

/* Append the type of a key, such as "integer from 1 to 65535 bytes", and its default, with values
 * in backquotes. */
void hm_conf_describe_value(const struct hm_conf_key *key, struct hm_buf *out);
void hm_conf_describe_default(const struct hm_conf_key *key, struct hm_buf *out);

struct hm_conf_change {
    char *path; /* for example "dns.ttl.service"; a list or table of maps changes as a whole */
    bool live;  /* can take effect without a restart */
    const struct hm_conf_node *map; /* the enclosing map in the second tree */
    /* The old and the new value; NULL: the key is absent. */
    const struct hm_conf_node *before, *after;
};

struct hm_conf_diff {
    struct hm_conf_change *items;
    size_t count;
    size_t restarts; /* number of changes that need a restart */
};

/* Returns true if both nodes have the same effective value. NULL is an absent value. */
bool hm_conf_same(const struct hm_conf_node *a, const struct hm_conf_node *b);

/* Compares the effective values of two finished trees. Setting a default explicitly is not a
 * change, and lists are compared in order. The schemas must have the same rows for the same
 * keys. A change is live if its key's row is live. The trees must outlive the diff. */
void hm_conf_diff(const struct hm_conf_node *before, const struct hm_conf_node *after,
                  struct hm_conf_diff *out);

void hm_conf_diff_fini(struct hm_conf_diff *diff);
