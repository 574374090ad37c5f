/* The records of declared sites. Only site_changes.c writes them.
 *
 * - HM_SCOPE_SITES has a message declared_name for each site, and for each of its redirects.
 * - HM_SCOPE_SITE_USES is the index from services to those names, with the keys "SERVICE USE NAME".
 * - A declared name also has a permanent grant in HM_SCOPE_VHOSTS.
 *
 * All records of a name change in one event. They may be forged, so readers tolerate any key and
 * value. Names must be in lower case, but services need not. No I/O. */
#pragma once

#include "core/sites/site_access.h"
#include "core/state/view/records.h"
#include "core/wire/site_requests.h"

/* ---- names ---- */

bool hm_site_is_declared(const struct hm_records *records, struct hm_bytes name);
/* Returns true if the name is declared, and belongs to this service. */
bool hm_site_is_declared_for(const struct hm_records *records, struct hm_bytes name,
                             const struct hm_name *service);
/* Reads a declared name, or returns false with `out` unchanged. The result points into `arena` and
 * into the record. An invalid record reads as a site without a service that denies all clients. */
bool hm_declared_name_find(const struct hm_records *records, struct hm_bytes name,
                           struct hm_arena *arena, struct hm_declared_name *out);
/* Likewise reads a record of HM_SCOPE_SITES. */
struct hm_declared_name hm_declared_name_read(const struct hm_record *record,
                                              struct hm_arena *arena);
/* Returns the encoded rules in such a record, without the name, or else an empty text. Names with
 * the same text have the same rules. Nothing is decoded. */
struct hm_bytes hm_declared_name_peek_rules(const struct hm_record *record);
/* Like hm_name_rules_find, for the declarations in the records. */
struct hm_name_rules hm_site_rules_of(const struct hm_records *records, struct hm_bytes name,
                                      const struct hm_name *service, struct hm_arena *arena);
/* Returns only the traits (enum hm_site_trait) of those rules. */
unsigned hm_site_traits_of(const struct hm_records *records, struct hm_bytes name);
/* Returns true if the last host of a site has failed or stopped, and has not withdrawn the site. */
bool hm_site_is_lost(const struct hm_records *records, struct hm_bytes name);
/* Returns where the rules of a name come from. An unknown name is HM_SITE_SOURCE_UNKNOWN. */
enum hm_site_source hm_site_source_of(const struct hm_records *records, struct hm_bytes name);
/* Returns the service to which a name is granted or for which it is reserved, or an empty name. */
struct hm_name hm_site_owner_of(const struct hm_records *records, struct hm_bytes name);

/* ---- services ---- */

enum hm_site_use {
    HM_SITE_USE_SITE,     /* the site's own service; the value is hm_site_service_allow */
    HM_SITE_USE_REDIRECT, /* the service of the redirect's target */
    HM_SITE_USE_ROUTE,    /* also for a login service, which selects instances like a route */
    HM_SITE_USE_LOGIN,
    HM_SITE_USE_PASSWORD,  /* the own service of a site that has a login with `users` */
    HM_SITE_USE_EXCLUSIVE, /* only in a cluster that was upgraded from release 1.3 */
};

/* Appends a key of HM_SCOPE_SITE_USES. */
void hm_site_use_write_key(const struct hm_name *service, enum hm_site_use use,
                           struct hm_bytes name, struct hm_buf *out);
/* Returns the records of the declared names that use a service in this way, ordered by name. */
struct hm_range hm_site_uses_of(const struct hm_records *records, const struct hm_name *service,
                                enum hm_site_use use);
/* Returns true if a declared site or route names the service. */
bool hm_service_is_declared(const struct hm_records *records, const struct hm_name *service);
/* Return the parts of a key of HM_SCOPE_SITE_USES. An invalid part is empty. */
struct hm_name hm_site_use_service(struct hm_bytes key);
struct hm_bytes hm_site_use_name(struct hm_bytes key);
/* Iterates over the records of one kind of use, for all services. Start with `*rest` as the range
 * of HM_SCOPE_SITE_USES. Returns NULL at the end. */
const struct hm_record *hm_site_uses_next(const struct hm_records *records, enum hm_site_use use,
                                          struct hm_range *rest);

/* Returns true if the claimed name is declared for another service. Then writes the reason, unless
 * `reason` is NULL; its size is HM_REASON_BYTES. */
bool hm_declarations_forbid_claim(const struct hm_records *records, const struct hm_claim *claim,
                                  char *reason);
