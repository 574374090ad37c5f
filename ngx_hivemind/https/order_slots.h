/* The ACME orders that this node has claimed, and the rules for running them concurrently. */
#pragma once

#include "ngx_hivemind/routing/table/table.h"

constexpr size_t HM_ORDERS_MAX = 4;

/* Where and how a certificate is ordered. */
struct hm_order_source {
    uint64_t ca_hash;       /* identifies the CA, also in the record HM_HTTPS_ISSUER */
    uint64_t account_index; /* log index of the account's record; never 0 */
    bool is_by_dns;         /* the challenge is dns-01 instead of http-01 */
};

struct hm_acme_order {
    char directory[40]; /* uacme's in-memory directory; empty: uacme is not running */
    int opened; /* descriptor of `directory`; anyone could recreate the path after its removal */
    char site[HM_TABLE_VHOST_MAX + 1]; /* remains set after the order has ended */
    struct hm_order_source source;
    unsigned count;         /* attempts since the site's last certificate, including this one */
    uint64_t write;         /* id of the write that claims the order; 0: none */
    hm_ms deadline;         /* deadline of the order */
    hm_ms pause_max;        /* maximum backoff after a failure */
    hm_ms renewal_check_at; /* next renewal check if the certificate is not due yet; otherwise 0 */
    bool is_renewal;        /* forced renewal of a valid certificate */
    bool was_cut;     /* the site's last order was interrupted, and may have left a DNS record */
    size_t authority; /* index of the order's CA in silent_until */
    /* When the challenge should have propagated; 0: uacme has not provided a challenge yet. */
    hm_ms propagated_at;
    uint64_t request_id; /* id of the pending request to the dns role; 0: none */
    uint64_t published;  /* log index of the challenge's record; 0: not committed yet */
    bool is_proved;      /* the result of publishing the challenge was sent to uacme */
};

/* A zeroed struct is valid, and has no order. */
struct hm_order_slots {
    struct hm_acme_order items[HM_ORDERS_MAX];
    /* The sources that have issued a certificate with http-01, and have not failed since. Indexed
     * by `ca_hash`, modulo the array size. */
    struct hm_order_source working[16];
};

/* Returns true from the claim of an order until its cleanup is complete. */
static inline bool hm_order_is_active(const struct hm_acme_order *order)
{
    return order->write || order->directory[0] || order->request_id;
}

/* Returns true if any order is active. */
bool hm_order_slots_are_active(const struct hm_order_slots *slots);
/* Returns a slot without an active order, or nullptr. */
struct hm_acme_order *hm_order_slots_find_free(struct hm_order_slots *slots);
/* Returns true if an order for `site` may start beside the active orders. */
bool hm_order_slots_admit(const struct hm_order_slots *slots, struct hm_bytes site,
                          const struct hm_order_source *source);
/* Notes whether an order has produced a certificate. */
void hm_order_slots_note_result(struct hm_order_slots *slots, const struct hm_order_source *source,
                                bool has_succeeded);
