/* The reply to HM_NGINX_REQUEST_TRAFFIC: a header, followed by rows up to the end. The header has
 * the length of the window, so the clocks of the nodes need not agree. */
#pragma once

#include "core/wire/traffic_requests.h"

#include <hivemind/codec.h>

#define HM_TRAFFIC_REPLY_ROWS_MAX 32768u

/* unserved <= errors <= requests. */
struct hm_traffic_counts {
    uint64_t requests;
    uint64_t errors;
    uint64_t unserved;      /* requests that failed because they found no working instance */
    uint64_t first_byte_ms; /* total time to first byte of the other requests */
};

struct hm_traffic_header {
    uint32_t window_ms;
    bool is_truncated; /* rows were omitted, or a table of counters overflowed */
};

/* The requests to a service, or the attempts on one version or one instance of that service. */
struct hm_traffic_row {
    struct hm_name service; /* in lower case */
    struct hm_name tag;     /* empty except for a version */
    struct hm_addr addr;    /* none except for an instance */
    struct hm_traffic_counts counts;
};

/* Returns true if the error ratio reaches the threshold for failing, however few the errors are. */
static inline bool hm_traffic_has_high_error_ratio(const struct hm_traffic_counts *counts)
{
    return counts->errors &&
           100 * (double)counts->errors >= HM_TRAFFIC_FAILING_PERCENT * (double)counts->requests;
}

/* Returns the sum, or the greatest integer that JSON parsers read exactly. */
static inline uint64_t hm_traffic_add_saturating(uint64_t a, uint64_t b)
{
    const uint64_t max = (1ull << 53) - 1;
    return a > max || b > max - a ? max : a + b;
}

static inline void hm_traffic_counts_add(struct hm_traffic_counts *sum,
                                         const struct hm_traffic_counts *more)
{
    sum->requests = hm_traffic_add_saturating(sum->requests, more->requests);
    sum->errors = hm_traffic_add_saturating(sum->errors, more->errors);
    sum->unserved = hm_traffic_add_saturating(sum->unserved, more->unserved);
    sum->first_byte_ms = hm_traffic_add_saturating(sum->first_byte_ms, more->first_byte_ms);
}

static inline void hm_traffic_header_write(struct hm_buf *out, struct hm_traffic_header header)
{
    hm_wire_put_u32(out, header.window_ms);
    hm_wire_put_flag(out, header.is_truncated);
}

static inline void hm_traffic_row_write(struct hm_buf *out, const struct hm_traffic_row *row)
{
    hm_wire_put_name(out, row->service);
    hm_wire_put_name(out, row->tag);
    hm_wire_put_addr(out, row->addr);
    hm_wire_put_u64(out, row->counts.requests);
    hm_wire_put_u64(out, row->counts.errors);
    hm_wire_put_u64(out, row->counts.unserved);
    hm_wire_put_u64(out, row->counts.first_byte_ms);
}

/* The two readers accept untrusted bytes, and mark `in` as bad if the bytes are invalid. */
static inline void hm_traffic_header_read(struct hm_reader *in, struct hm_traffic_header *header)
{
    header->window_ms = hm_wire_get_u32(in);
    header->is_truncated = hm_wire_get_flag(in);
}

static inline void hm_traffic_row_read(struct hm_reader *in, struct hm_traffic_row *row)
{
    row->service = hm_wire_get_name(in);
    row->tag = hm_wire_get_name(in);
    row->addr = hm_wire_get_addr(in);
    row->counts.requests = hm_wire_get_u64(in);
    row->counts.errors = hm_wire_get_at_most(in, row->counts.requests);
    row->counts.unserved = hm_wire_get_at_most(in, row->counts.errors);
    row->counts.first_byte_ms = hm_wire_get_u64(in);
    in->bad |= !hm_name_is_service(&row->service) || (row->tag.size && row->addr.family);
}
