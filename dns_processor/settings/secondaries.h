/* The setting `transfer` of a zone: who may transfer it by AXFR and IXFR, and who is notified of
 * changes. Without the setting nobody may. */
#pragma once

#include "dns_processor/filters/prefixes.h"
#include "dns_processor/wire/name.h"

extern const struct hm_conf_schema hm_dns_transfer_schema;

/* A client must have one of the addresses, and use one of the keys, if both are given. */
struct hm_dns_secondaries {
    struct hm_dns_prefixes to; /* empty: any address */
    struct hm_dns_name *keys;  /* TSIG keys */
    size_t key_count;          /* 0: none is needed */
    struct hm_addr *notify;    /* with their ports */
    size_t notify_count;
};

/* For hm_dns_options.read. */
void hm_dns_secondaries_option(const struct hm_conf_node *zone, struct hm_buf *value,
                               struct hm_conf_errors *errors);
/* The second and further keys, which are committed as an option of their own. */
void hm_dns_secondaries_more_option(const struct hm_conf_node *zone, struct hm_buf *value,
                                    struct hm_conf_errors *errors);
/* Parses the values of both options; `more` may be empty. False, with `out` unchanged: this release
 * does not know the form. */
HM_MUST_USE bool hm_dns_secondaries_read(struct hm_bytes value, struct hm_bytes more,
                                         struct hm_dns_secondaries *out);
/* True if what this key has signed may be answered; NULL: nobody has signed it. */
bool hm_dns_secondaries_know(const struct hm_dns_secondaries *secondaries,
                             const struct hm_dns_name *key);
void hm_dns_secondaries_fini(struct hm_dns_secondaries *secondaries);
