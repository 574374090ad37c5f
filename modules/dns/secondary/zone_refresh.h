/* Refreshes a secondary zone: queries its primaries in turn for a newer serial, and transfers
 * the zone. Runs in a dedicated thread, because a slow server may take minutes. */
#pragma once

#include "dns_processor/wire/tsig.h"
#include "modules/dns/secondary/primaries.h"

enum hm_dns_refresh_result {
    HM_DNS_REFRESH_FAILED, /* no primary succeeded; `why` has the errors */
    HM_DNS_REFRESH_SAME,   /* there is no newer version */
    HM_DNS_REFRESH_CHANGES,
    HM_DNS_REFRESH_FULL,
};

struct hm_dns_refresh {
    /* Inputs, set by the caller, which frees the struct with hm_dns_refresh_free. */
    struct hm_dns_name zone;
    struct hm_dns_primaries primaries;
    struct hm_addr from[HM_DNS_PRIMARIES_MAX]; /* source address per primary; family 0: any */
    size_t first;                              /* index of the primary to query first */
    struct hm_dns_tsig_key key;                /* TSIG key, if `primaries` has one */
    /* In: the current version, or NULL to accept any serial. Out: the newer version, if one was
     * transferred. Holds one reference. */
    struct hm_dns_image *image;
    int stop_fd; /* becomes readable to cancel the refresh */

    enum hm_dns_refresh_result result;
    size_t requested;         /* index of the primary that responded */
    bool is_earlier;          /* a primary reported an older serial */
    bool has_newer_serial;    /* a primary reported a newer serial, even if its transfer failed */
    bool has_first_responded; /* the primary `first` reported its serial */
    struct hm_buf why;        /* errors from the primaries that were tried */
};

/* Runs the refresh. Blocks until it completes. */
void hm_dns_refresh_run(struct hm_dns_refresh *refresh);
void hm_dns_refresh_free(struct hm_dns_refresh *refresh);
