/* Translates declarations (core/state/declared_sites.h) into the rules of site_rules.h. */
#pragma once

#include "core/state/declared_sites.h"

/* Writes the rules of a declared name to an empty buffer. They fit into HM_SITE_RULES_BYTES. */
void hm_rules_write_declared(const struct hm_declared_name *name, struct hm_buf *out);

/* Writes the `rules` of an undeclared site to an empty buffer, preceded by the allowlist of the
 * nearest declared wildcard. If the result would not fit, it denies all clients. */
void hm_rules_write_undeclared(const struct hm_records *records, struct hm_bytes site,
                               struct hm_bytes rules, struct hm_buf *out);
/* Returns the part of a site's rules that no declaration has contributed, as a view. */
struct hm_bytes hm_rules_without_declared(struct hm_bytes rules);

/* Adds the allowlists of a service's declared sites to the rules of that service. */
void hm_rules_add_declared_lists(struct hm_buf *text, const struct hm_records *records,
                                 const struct hm_name *service);

/* Returns true if an instance has a virtual host that is not declared for its service. */
bool hm_instance_has_undeclared_site(const struct hm_records *records,
                                     const struct hm_service *instance);
/* Returns true if an instance belongs to HM_POOL_PUBLIC: one of its virtual hosts is declared for
 * its service, or has no allowlist. */
bool hm_instance_has_public_site(const struct hm_records *records,
                                 const struct hm_service *instance);
