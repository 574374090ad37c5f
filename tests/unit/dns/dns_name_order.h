/* Reference implementation of canonical name order (RFC 4034, section 6.1), which compares label
 * by label. Used to check the order of zone images. */
#pragma once

#include "dns_processor/wire/name.h"

/* Finds the offsets of the labels of a name in wire format, except the root label. Returns their
 * number. */
static inline size_t find_labels(struct hm_bytes name, uint8_t starts[HM_DNS_LABELS_MAX])
{
    size_t count = 0;
    for (size_t at = 0; name.data[at] != 0; at += (size_t)name.data[at] + 1) {
        starts[count++] = (uint8_t)at;
    }
    return count;
}

/* Compares labels from right to left. A name sorts before its subdomains. */
static inline int dns_name_order(struct hm_bytes a, struct hm_bytes b)
{
    uint8_t a_starts[HM_DNS_LABELS_MAX], b_starts[HM_DNS_LABELS_MAX];
    size_t a_left = find_labels(a, a_starts);
    size_t b_left = find_labels(b, b_starts);
    while (a_left > 0 && b_left > 0) {
        const uint8_t *a_label = a.data + a_starts[--a_left];
        const uint8_t *b_label = b.data + b_starts[--b_left];
        int order = hm_bytes_compare((struct hm_bytes){a_label + 1, *a_label},
                                     (struct hm_bytes){b_label + 1, *b_label});
        if (order != 0) {
            return order;
        }
    }
    return (a_left > 0) - (b_left > 0);
}
