/* The server side of a zone transfer: encodes AXFR (RFC 5936) and IXFR (RFC 1995) responses from
 * zone images. No I/O and no clock: the caller requests the next message when it has buffer
 * space. */
#pragma once

#include "dns_processor/records/zone_image.h"
#include "dns_processor/wire/packet.h"
#include "dns_processor/wire/tsig.h"

/* A message ends after the record that reaches this size. Compression pointers cannot refer to
 * larger offsets, and the limit keeps the CPU time per message close to that of a large answer. */
#define HM_DNS_TRANSFER_FULL 0x4000u

struct hm_dns_transfer;

/* Returns true if an IXFR across these versions would be larger than an AXFR of the last
 * version. */
bool hm_dns_transfer_is_longer(struct hm_dns_image *const *images, size_t count);

/* Starts the response to an AXFR or IXFR query. `images` are versions of the zone, oldest first;
 * the last is current. An IXFR response has the differences between consecutive images, or only
 * the SOA record if there is one image (the secondary is up to date). With `is_full`, sends all
 * records of the last image instead. `tsig` is the query's TSIG state, or NULL if unsigned.
 * Copies the query and `tsig`, and takes references to the images it needs. */
struct hm_dns_transfer *hm_dns_transfer_new(struct hm_bytes packet,
                                            const struct hm_dns_query *query,
                                            struct hm_dns_image *const *images, size_t count,
                                            bool is_full, const struct hm_dns_tsig *tsig);

/* Writes the next message with its signature, at most `limit` bytes, which is HM_DNS_UDP_MIN or
 * more. Returns its size; 0: the next record does not fit into a message. `now`: Unix seconds. */
size_t hm_dns_transfer_next(struct hm_dns_transfer *transfer, uint8_t *out, size_t limit,
                            uint64_t now);
/* Returns true if the last message was written. */
bool hm_dns_transfer_is_done(const struct hm_dns_transfer *transfer);
void hm_dns_transfer_free(struct hm_dns_transfer *transfer); /* accepts NULL */
