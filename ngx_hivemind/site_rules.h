/* The rules of a site, which follow from the tags of its instances (core/wire/tags.h). They stand
 * as text in its route, each behind a line break: "\nonly=private\nredirect=shop.example". A
 * visitor has to be allowed by each line only=. The route of a service has these lines of all its
 * sites, for upstreams with service=, which do not know which site a request is for. A closed site
 * also has a line "history=N", which tells the records that the route was made of from those
 * after a recovery or a restore. */
#pragma once

#include "core/wire/tags.h"
#include "ngx_hivemind/table.h"

/* Begins a line with an allowlist. This is part of the saved table's format, and so differs from
 * the tag: under another name, the allowlists in a table of release 0.7 would be ignored. */
#define HM_RULE_ALLOWLIST "\nonly="

/* ---- the node ---- */

/* What the instances of a service say of one site. All zero but for `site`: nothing yet. */
struct hm_rules_draft {
    const struct hm_service *last; /* was added last: its further addresses add nothing */
    struct hm_bytes site;          /* empty: all of the service */
    bool is_claimed;               /* by an instance */
    bool has_audience;             /* such an instance has a tag allow= */
    bool is_opened;                /* such a tag is allow=any */
    bool is_served;         /* an instance has it as a site of its own, so it leads nowhere else */
    struct hm_bytes target; /* where the first instance that redirects it leads; borrowed */
    bool target_works;      /* that instance gets requests; such a one comes before all others */
    uint64_t history;       /* hash of the history of the records, which changes at a recovery */
    struct hm_buf text;
};

void hm_rules_draft_add(struct hm_rules_draft *draft, const struct hm_service *instance,
                        bool gets_requests);
/* Adds a line only= to the text of a draft, unless that has the same one. */
void hm_rules_add_networks(struct hm_buf *text, struct hm_bytes list);
/* The same for each such line of a route's rules. */
void hm_rules_add_lists(struct hm_buf *text, struct hm_bytes rules);
/* The first list of a site's rules if they are from before a recovery, so that the cluster may
 * have lost it; otherwise `data` is NULL. `history` is that of the present records; with a list it
 * is replaced by that of the rules. */
struct hm_bytes hm_rules_before_recovery(struct hm_bytes rules, uint64_t *history);
/* Completes the text after the last instance. The caller frees `text`. */
struct hm_bytes hm_rules_draft_end(struct hm_rules_draft *draft);

/* ---- workers ---- */

#define HM_SITE_RULES_BYTES 4096u

/* A copy of what the table has for a name. All zero: nothing was looked up yet. */
struct hm_site {
    /* HM_NOT_FOUND: there is no such route. HM_BUSY: the table cannot be read. The next three
     * fields are empty then. */
    enum hm_status status;
    struct hm_name service;
    uint32_t number; /* hm_route_site */
    char rules[HM_SITE_RULES_BYTES];
    /* What was looked up, and at which change of the table. */
    enum hm_route_kind kind;
    uint64_t generation;
    size_t name_size;
    uint8_t name[HM_TABLE_VHOST_MAX];
};

/* Looks a name up as hm_table_find_domain does, unless `site` has it already and the table has not
 * changed since. So all steps of a request share one look-up. Returns `site`. */
const struct hm_site *hm_site_find(const struct hm_table *table, enum hm_route_kind kind,
                                   struct hm_bytes name, struct hm_site *site);

/* True if the site is for some networks alone. */
bool hm_site_is_closed(const struct hm_site *site);
/* True if each of its lists has the address. With `by_itself` no network that includes it counts.
 */
bool hm_site_allows(const struct hm_site *site, const struct hm_addr *addr, bool by_itself);

/* The site that visitors are led to, within `site`; empty: none. That has to be a site of the same
 * service which is served, so visitors get neither to strangers nor into a circle. It is checked
 * here and not by the node, since the other site may change while this one does not. `other` is for
 * that look-up. */
struct hm_bytes hm_site_target(const struct hm_table *table, const struct hm_site *site,
                               struct hm_site *other);
