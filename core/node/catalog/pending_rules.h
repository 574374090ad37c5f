/* The site rules of instances that have disappeared from a pushed config without being withdrawn.
 * A consumer that lags, or cannot reach the control nodes, receives that config before the retained
 * rules. The consumer therefore retains the rules itself until it has applied the committed config.
 */
#pragma once

#include "core/node/catalog/catalog.h"

/* The pending rules of one host. A zeroed struct has no rules. */
struct hm_pending_rules {
    struct hm_buf keys;      /* of the host's records in the table, one on each line */
    struct hm_version until; /* the rules end when this version is committed */
};

/* The pending rules of all hosts. */
struct hm_pending_table {
    struct hm_records records;   /* in the format of core/state/retained_rules.h */
    hm_change_function *changed; /* receives a note for each changed record */
    void *context;
};

/* Adds the rules of the instances that `host` is about to lose to the config `next`, which may be
 * NULL. `cluster` has the committed records. Rules that exceed a limit are omitted. */
void hm_pending_rules_add(struct hm_pending_rules *pending, struct hm_pending_table *table,
                          const struct hm_catalog_host *host, const struct hm_host_config *next,
                          const struct hm_version *next_version, const struct hm_records *cluster);
/* Removes the host's rules from the table, and frees `pending`, which is then zeroed. */
void hm_pending_rules_end(struct hm_pending_rules *pending, struct hm_pending_table *table);

/* Returns the records of the catalog's table, which are valid until the catalog changes. */
const struct hm_records *hm_catalog_pending_rules(const struct hm_catalog *catalog);
