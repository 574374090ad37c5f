/* Applies the retained rules of failed hosts (core/state/retained_rules.h) to the drafts of
 * routes. */
#pragma once

#include "core/base/hash_index.h"
#include "core/state/restricted_services.h"
#include "core/state/retained_rules.h"
#include "core/state/view.h"
#include "ngx_hivemind/routing/route_keys.h"
#include "ngx_hivemind/routing/site_rules.h"

/* A table with retained rules. */
struct hm_retained_source {
    const struct hm_records *records;
    /* The hash of a service -> the position in the scope of one record for each of its sites that
     * has a retained allowlist. */
    struct hm_index by_service;
    bool is_indexed;
};

/* A zeroed struct is valid. */
struct hm_retained_sites {
    struct hm_retained_source sources[2]; /* the committed rules, and the pending rules */
    struct hm_restricted_services restricted;
    bool knows_restricted;         /* no record has changed since `restricted` was filled */
    struct hm_route_keys guarded;  /* the sites whose rules depend on `restricted` */
    struct hm_name *changed_hosts; /* hosts whose records changed after the last batch */
    size_t changed_count;
    hm_ms wait_until; /* 0: not waiting */
};

/* Notes that a record of this host has changed; with NULL, that any record may have changed. */
void hm_retained_sites_note_change(struct hm_retained_sites *sites, const struct hm_name *host);
/* Returns true if no route may be rebuilt yet. Members and records arrive through different feeds,
 * so the rules of a returning host can end before the catalog has its instances. */
bool hm_retained_sites_must_wait(struct hm_retained_sites *sites, const struct hm_view *view,
                                 hm_ms now);
/* Starts a batch with the committed records and those of core/node/catalog/pending_rules.h, which
 * are borrowed until the batch ends. Adds the sites whose guards may have changed to `outdated`. */
void hm_retained_sites_begin_batch(struct hm_retained_sites *sites,
                                   const struct hm_records *committed,
                                   const struct hm_records *pending,
                                   struct hm_route_keys *outdated);
/* Iterates over the sites for which a failed instance of the service had an allowlist. Start with
 * `*cursor` 0. Sets `site` to a view into the records, or returns false at the end. */
bool hm_retained_source_next_site(struct hm_retained_source *source, const struct hm_name *service,
                                  size_t *cursor, struct hm_bytes *site);
void hm_retained_sites_fini(struct hm_retained_sites *sites);

/* Adds the retained rules of draft->site, after the live instances: all allowlists, and the other
 * rules of the service `owner`. The draft may then point into the records. Returns the number of
 * the site's records. */
size_t hm_rules_draft_add_retained(struct hm_rules_draft *draft, struct hm_retained_sites *sites,
                                   const struct hm_name *owner);
/* Adds the allowlists that failed instances of the service had for a site to the service's draft.
 */
void hm_rules_draft_add_retained_lists(struct hm_rules_draft *draft,
                                       const struct hm_records *records, struct hm_bytes site,
                                       const struct hm_name *service);
