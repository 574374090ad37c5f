/* The declared, granted and reserved names of a cluster, as a control node lists them. */
#pragma once

#include "core/service/service_guards.h"
#include "core/wire/site_requests.h"
#include "modules/sites/files/site_file.h"

/* A zeroed struct is an empty inventory. */
struct hm_site_inventory {
    struct hm_listed_site *entries; /* in bytewise order of their names */
    size_t count;
    size_t bytes; /* the memory that the pages occupy, approximately */
    struct hm_arena arena;
};

/* Copies an untrusted response to HM_SITE_REQUEST_LIST, and sets `is_last`. Returns HM_BAD_BYTES or
 * HM_TOO_LARGE on failure; the inventory may then have a part of the page. */
HM_MUST_USE enum hm_status hm_site_inventory_add_page(struct hm_site_inventory *inventory,
                                                      struct hm_bytes body, bool *is_last);
/* Returns the entry of a lowercase name, or NULL. */
const struct hm_listed_site *hm_site_inventory_find(const struct hm_site_inventory *inventory,
                                                    struct hm_bytes name);
/* Returns the rules that nginx enforces for an entry of a complete inventory. The result points
 * into the inventory and into `arena`. */
struct hm_name_rules hm_site_inventory_rules(const struct hm_site_inventory *inventory,
                                             const struct hm_listed_site *entry,
                                             struct hm_arena *arena);
/* Writes the guards of a service to an empty buffer. Reads all entries of a complete inventory. */
void hm_site_inventory_write_guards(const struct hm_site_inventory *inventory,
                                    const struct hm_name *service, struct hm_buf *out);
void hm_site_inventory_fini(struct hm_site_inventory *inventory);

/* Returns true if `entry`, which may be NULL, is a declared site, and not a redirect. */
static inline bool hm_listed_site_is_declared(const struct hm_listed_site *entry)
{
    return entry && entry->source == HM_SITE_SOURCE_DECLARED && entry->target.size == 0;
}

/* Returns a new array with an object for each entry, as GET /sites documents it. */
json_t *hm_site_inventory_to_json(const struct hm_site_inventory *inventory);
/* Fills the empty `file` with the declared sites. The file borrows from the inventory. */
void hm_site_inventory_export(const struct hm_site_inventory *inventory, struct hm_site_file *file);
