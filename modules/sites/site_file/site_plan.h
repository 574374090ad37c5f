/* The changes that turn the sites of an inventory into those that the user wants. Each change has
 * the index of the inventory as its precondition, so the checks made here hold at the commit. */
#pragma once

#include "modules/sites/site_file/site_inventory.h"

struct hm_site_policy {
    bool prunes; /* delete the declared sites that the file omits, if the caller may */
    /* Returns true if the caller may change this virtual host or service. NULL: no limits. */
    bool (*covers)(const void *context, const char *subject, bool is_vhost);
    const void *context;
};

/* A zeroed struct is an empty plan. A plan borrows from its inventory and its file. */
struct hm_site_plan {
    struct hm_site_change *changes;
    size_t count;
    size_t unchanged_count;
    /* An input: while the marker of a restore exists, the sites that nginx keeps. Else nullptr. */
    const struct hm_site_inventory *kept;
    /* The changes that only nginx needs, because the cluster has their result already. */
    struct hm_site_change *kept_changes;
    size_t kept_count;
    struct hm_buf decided; /* with `kept`: a line for each name that the command covers */
};

/* Fill `plan`, which must be empty except for `kept`. On failure, they append the reason to `why`,
 * and return HM_DENIED, HM_CONFLICT, HM_NOT_FOUND or HM_TOO_LARGE; the plan must then only be
 * freed. */
HM_MUST_USE enum hm_status hm_site_plan_apply(struct hm_site_plan *plan,
                                              const struct hm_site_inventory *inventory,
                                              const struct hm_site_file *file,
                                              const struct hm_site_policy *policy,
                                              struct hm_buf *why);
HM_MUST_USE enum hm_status
hm_site_plan_delete(struct hm_site_plan *plan, const struct hm_site_inventory *inventory,
                    struct hm_bytes name, const struct hm_site_policy *policy, struct hm_buf *why);
void hm_site_plan_fini(struct hm_site_plan *plan);

/* Returns a new array with an object for each change, as POST /sites documents it. `opens` is
 * still empty. */
json_t *hm_site_plan_describe(const struct hm_site_plan *plan,
                              const struct hm_site_inventory *inventory);
