/* An edit replaces some records of a large A, AAAA or SRV RRset that service_records.c has built.
 * The preferred records and the other records of such an RRset are each sorted by their *key*: the
 * IP address, or the first label of the SRV target. */
#pragma once

#include "core/base/ids.h"
#include "dns_processor/answers/answer_map.h"

/* The RRsets that a name of a service can have. */
constexpr size_t HM_DNS_EDITS_MAX = 3;

/* An edit states the new records of its keys, so applying it twice changes nothing. */
struct hm_dns_edit {
    struct hm_dns_set set; /* all records with one of the keys; may be empty */
    struct hm_name *keys;  /* sorted by hm_bytes_compare */
    size_t key_count;
};

/* Adds a key of at most HM_NAME_MAX bytes, unless the edit has it. */
void hm_dns_edit_add_key(struct hm_dns_edit *edit, struct hm_bytes key);
/* Extends `edit` with a later edit of the same RRset. */
void hm_dns_edit_combine(struct hm_dns_edit *edit, const struct hm_dns_edit *later);
/* Replaces the content of `out` with the edited records of `old`, which may be nullptr. Reuses the
 * buffers of `out`. */
void hm_dns_edit_apply(const struct hm_dns_edit *edit, const struct hm_dns_rrset *old,
                       struct hm_dns_set *out);
void hm_dns_edit_fini(struct hm_dns_edit *edit);
