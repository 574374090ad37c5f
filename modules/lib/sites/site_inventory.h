/* All sites of a cluster. A control node lists the names and the declarations. Only nginx combines
 * tags and retained rules, so an nginx node supplies the rules of undeclared sites. */
#pragma once

#include "core/wire/site_requests.h"
#include "modules/lib/sites/site_file.h"

struct hm_site_entry {
    struct hm_listed_site listed;
    /* `listed` has all rules. Otherwise it has only the service and the stored allowlist. */
    bool is_complete;
    bool has_retained_rules;
};

/* A zeroed struct is an empty inventory. */
struct hm_site_inventory {
    struct hm_site_entry *entries; /* in bytewise order of their names */
    size_t count;
    size_t bytes; /* the memory that the pages occupy, approximately */
    struct hm_arena arena;
};

/* Copies an untrusted response to HM_SITE_REQUEST_LIST, and sets `is_last`. Returns HM_BAD_BYTES or
 * HM_TOO_LARGE on failure; the inventory may then have a part of the page. */
HM_MUST_USE enum hm_status hm_site_inventory_add_page(struct hm_site_inventory *inventory,
                                                      struct hm_bytes body, bool *is_last);
/* Likewise completes entries from a response to HM_NGINX_REQUEST_EFFECTIVE_RULES. */
HM_MUST_USE enum hm_status hm_site_inventory_add_rules(struct hm_site_inventory *inventory,
                                                       struct hm_bytes body);
/* Returns the entry of a lowercase name, or NULL. */
struct hm_site_entry *hm_site_inventory_find(const struct hm_site_inventory *inventory,
                                             struct hm_bytes name);
void hm_site_inventory_fini(struct hm_site_inventory *inventory);

/* Returns a new array with an object for each entry, as GET /sites documents it. */
json_t *hm_site_inventory_to_json(const struct hm_site_inventory *inventory);
/* Fills the empty `file` with a declaration for each site that nginx serves. The file borrows from
 * the inventory. Appends a sentence to the array `warnings` for each rule that needs a review. */
void hm_site_inventory_export(const struct hm_site_inventory *inventory, struct hm_site_file *file,
                              json_t *warnings);
