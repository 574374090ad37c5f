/* The declared, granted and reserved names of a cluster, as a control node lists them. */
#pragma once

#include "core/sites/service_guards.h"
#include "core/wire/site_requests.h"
#include "modules/sites/site_file/site_file.h"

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
/* Returns a new object that maps each service with a name without rules to the text of its guards.
 * The inventory must be complete. */
json_t *hm_site_inventory_list_guards(const struct hm_site_inventory *inventory);
void hm_site_inventory_fini(struct hm_site_inventory *inventory);

/* Returns true if `entry`, which may be NULL, is a declared site, and not a redirect. */
static inline bool hm_listed_site_is_declared(const struct hm_listed_site *entry)
{
    return entry && entry->source == HM_SITE_SOURCE_DECLARED && entry->target.size == 0;
}

/* Returns the guards that apply to a name, which point into `guards`, a result of
 * hm_site_inventory_list_guards. A name with rules has none. */
struct hm_bytes hm_name_rules_guards(const struct hm_name_rules *rules, const json_t *guards);
/* Like hm_site_find_clients, but also applies those guards. */
void hm_name_rules_find_clients(const struct hm_name_rules *rules, const json_t *guards,
                                struct hm_bytes path, struct hm_buf *allow);
/* Returns true for a private name without rules ("Private names" in docs/reference/sites.md). */
bool hm_name_rules_refuse_public_peers(const struct hm_name_rules *rules);

/* Returns a new object for an entry, as GET /sites documents it. */
json_t *hm_site_inventory_describe(const struct hm_site_inventory *inventory,
                                   const struct hm_listed_site *entry, const json_t *guards);
/* Returns a new array with such an object for each entry. */
json_t *hm_site_inventory_to_json(const struct hm_site_inventory *inventory);
/* Fills the empty `file` with the declared sites. The file borrows from the inventory. */
void hm_site_inventory_export(const struct hm_site_inventory *inventory, struct hm_site_file *file);
