/* Name lists, which limit the services and virtual hosts that a host may announce (guarantee G8 of
 * docs/security/index.md). No I/O.
 *
 * `names` is always a list of lowercase patterns, separated by commas:
 *
 *     shop, shop-*                    a service, and all services with a prefix
 *     shop.example, *.shop.example    a virtual host, and all virtual hosts below a domain
 *
 * The empty list permits nothing. HM_NAMES_ANY stands for the absence of a list, and is never
 * stored. The state machine applies these rules, so a change requires a new feature level. */
#pragma once

#include "core/wire/message.h"

#define HM_NAME_LIST_BYTES_MAX 512u
#define HM_NAMES_ANY           "*"

/* Returns true if a pattern matches a service or, with `is_vhost`, a virtual host. A final `*`
 * matches any text. A pattern matches a virtual host only if it has a dot, or is `*` alone. The
 * comparison is case-sensitive, and an empty pattern matches nothing. */
bool hm_pattern_matches(struct hm_bytes pattern, struct hm_bytes subject, bool is_vhost);

/* ---- lists of patterns ---- */

/* Returns false for HM_NAMES_ANY. */
static inline bool hm_names_are_restricted(struct hm_bytes names)
{
    return !hm_text_is(names, HM_NAMES_ANY);
}

/* Consumes the next pattern of `rest`, and sets `pattern` to a view. Returns false at the end. */
bool hm_names_next(struct hm_bytes *rest, struct hm_bytes *pattern);
/* Returns true for HM_NAMES_ANY and for a well-formed list within the limits. Otherwise appends the
 * reason to `why`. */
HM_MUST_USE bool hm_names_are_valid(struct hm_bytes names, struct hm_buf *why);
/* Returns true if `outer` permits every name that `inner` permits. */
bool hm_names_include(struct hm_bytes outer, struct hm_bytes inner);
/* Returns true if a service pattern matches this name of a service or a host, ignoring case. */
bool hm_names_match_label(struct hm_bytes names, const struct hm_name *label);
/* Returns true if the list has a pattern for services. */
bool hm_names_have_service(struct hm_bytes names);

/* ---- the list of a host ----
 * Each function hm_name_list_forbids_* returns true if a name is outside the list, and then appends
 * a reason with the first such name to `why`, unless `why` is NULL. */

/* Checks the name of a service, its virtual hosts and the targets of its routes. A route counts
 * because it publishes the target. A drained service counts because its site settings apply. */
bool hm_name_list_forbids_service(const struct hm_name_list *list, const struct hm_service *service,
                                  struct hm_buf *why);
/* Checks all services of an encoded host config. A config that does not decode is forbidden. */
bool hm_name_list_forbids_config(const struct hm_name_list *list, struct hm_bytes config,
                                 struct hm_buf *why);
/* Checks the virtual host and the service of each claim. */
bool hm_name_list_forbids_claims(const struct hm_name_list *list, const struct hm_claim *claims,
                                 uint32_t count, struct hm_buf *why);
/* Appends an encoded host config to `out`, without the services that the list forbids. */
void hm_name_list_filter_config(const struct hm_name_list *list, struct hm_bytes config,
                                struct hm_buf *out);
