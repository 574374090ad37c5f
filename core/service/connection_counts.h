/* The requests of `drain --wait`, which counts nginx's connections to the drained instances. */
#pragma once

#include "core/wire/message.h"

/* To the role `nginx`, since release 3.0. The body is a change_instance message, which selects
 * instances of the requesting host, followed by the counts of the previous reply. The node also
 * counts at those destinations, because an instance may be withdrawn during the wait. Returns the
 * counts above 0, or one of these errors:
 * - HM_NOT_READY: the workers still send requests to a selected instance.
 * - HM_BUSY: repeat the request later.
 * - HM_IO: the kernel has refused the query. */
constexpr uint32_t HM_CONNECTION_COUNTS_REQUEST = 540;
/* To the role `control`, since release 3.0. Returns a line with the name of each nginx node that
 * the cluster has removed as failed. */
constexpr uint32_t HM_FAILED_PROXIES_REQUEST = 541;

/* The connections of one nginx instance to one destination. */
struct hm_connection_count {
    struct hm_addr addr;
    bool is_udp;
    uint32_t count;
};

/* Appends a line such as "tcp 10.0.0.5:8080 3". */
void hm_connection_count_write(const struct hm_connection_count *count, struct hm_buf *out);
/* Consumes a line of `text`. Returns false, with `out` unchanged, if no line is left or the line is
 * malformed. */
[[nodiscard]] bool hm_connection_count_read(struct hm_bytes *text, struct hm_connection_count *out);
