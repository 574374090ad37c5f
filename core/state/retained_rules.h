/* The site rules of hosts that have failed or stopped. nginx applies these rules so that no
 * failure makes a site more open. While an instance announces the site, its retained routes are
 * guards: a guard applies the allowlists of its target, but selects no backend and exempts no path.
 * rule_retention.h maintains the records.
 *
 * A record has the key "SITE SERVICE HOST" in lower case. Each line of its value is one rule:
 *
 *     allow=NETWORKS, allow=any      as the tag
 *     allow                          the instance relied on the stored allowlist of the site
 *     route=/PREFIX=SERVICE[,strip]  as the option --route
 *     guard ROUTE                    the route stays a guard even if the site has no instance;
 *                                    from HM_FEATURE_1_3
 *     redirect=TARGET                the site was redirected to this virtual host
 *     ended RULE                     the rule no longer applies, and is no change if the host
 *                                    announces the rule again
 *
 * The records may be forged, so readers tolerate any key and value. No I/O. */
#pragma once

#include "core/state/records.h"

#define HM_SCOPE_RETAINED_RULES "vhosts_retained"
/* Stands for the rejected virtual hosts of a service, whose allowlists restrict only the service.
 */
#define HM_RETAINED_NO_SITE          "-"
#define HM_RETAINED_STORED_ALLOWLIST "allow"
#define HM_RETAINED_ENDED            "ended "
#define HM_RETAINED_GUARD            "guard "

struct hm_retained_key {
    struct hm_bytes site; /* points into the record's key */
    struct hm_name service;
    struct hm_name host;
};

/* Splits the key of a record. The missing or invalid parts of a malformed key are empty. */
struct hm_retained_key hm_retained_key_parse(struct hm_bytes key);
/* Returns the records of a site, including those in which every rule has ended. */
struct hm_range hm_retained_records_of(const struct hm_records *records, struct hm_bytes site);
/* Consumes `rest`, a record's value, up to the next rule that has not ended, and sets `rule` to a
 * view. Returns false at the end. */
bool hm_retained_next_rule(struct hm_bytes *rest, struct hm_bytes *rule);
/* Like hm_retained_next_rule, and sets `is_guard` if the line has HM_RETAINED_GUARD. Neither
 * function includes that prefix in `rule`. */
bool hm_retained_next_marked_rule(struct hm_bytes *rest, struct hm_bytes *rule, bool *is_guard);
/* Returns true if the rule is an allowlist other than allow=any, and sets `networks` to a view. */
bool hm_retained_read_allowlist(struct hm_bytes rule, struct hm_bytes *networks);
/* Returns true if a record's value has an allowlist, or relies on the stored allowlist. */
bool hm_retained_has_allowlist(struct hm_bytes rules);
/* Returns true if `rule` begins with `prefix`, and sets `value` to a view of the remainder. */
bool hm_retained_read_rule(struct hm_bytes rule, const char *prefix, struct hm_bytes *value);
/* Returns true if the last host of a site has failed or stopped, and has not withdrawn the site. */
bool hm_retained_site_is_lost(const struct hm_records *records, struct hm_bytes site);
/* Returns the first retained redirect target of a site of `service` as a view, or empty bytes. */
struct hm_bytes hm_retained_redirect_of(const struct hm_records *records, struct hm_bytes site,
                                        const struct hm_name *service);
/* Appends the tags of a route to instance->tags, which has a capacity of HM_TAGS_MAX. Appends
 * nothing for an invalid route, or for any other rule. */
void hm_retained_route_to_tags(struct hm_bytes rule, struct hm_service *instance);

struct hm_retained_route {
    struct hm_bytes prefix; /* points into the rule */
    struct hm_name target;
    bool strips;
};

/* Parses a route. Returns false, with `out` undefined, for an invalid route or any other rule. */
bool hm_retained_read_route(struct hm_bytes rule, struct hm_retained_route *out);
