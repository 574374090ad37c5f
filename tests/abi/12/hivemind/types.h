/* Bytes, names, addresses and times, as modules use them. These types do not change. */
#ifndef HIVEMIND_TYPES_H
#define HIVEMIND_TYPES_H

#include <hivemind/status.h>

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#ifdef __cplusplus
extern "C" {
#endif

/* ---- bytes ---- */

/* A view of bytes, valid as long as their owner says. */
struct hm_bytes {
    const uint8_t *data;
    size_t size;
};

/* A buffer that owns its memory. All zero is a valid empty buffer. size <= capacity. */
struct hm_buf {
    uint8_t *data;
    size_t size;
    size_t capacity;
};

struct hm_bytes hm_bytes_of_text(const char *text);
bool hm_bytes_equal(struct hm_bytes a, struct hm_bytes b);
void hm_buf_append(struct hm_buf *buf, const void *data, size_t size);
void hm_buf_append_text(struct hm_buf *buf, const char *text);
void hm_buf_printf(struct hm_buf *buf, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
struct hm_bytes hm_buf_view(const struct hm_buf *buf);
/* Empties it but keeps the memory. */
void hm_buf_clear(struct hm_buf *buf);
/* Frees it and leaves a valid empty buffer. */
void hm_buf_fini(struct hm_buf *buf);

/* ---- who, where, when ---- */

/* Monotonic milliseconds since a moment that the adapter chose. Engines are told the time. */
typedef uint64_t hm_ms;
#define HM_NEVER UINT64_MAX

/* 128 random bits; all zero means "none". */
struct hm_id {
    uint8_t bytes[16];
};

#define HM_NAME_MAX 63

/* A short name of at most 63 bytes, NUL-terminated; the bytes behind `size` are zero. */
struct hm_name {
    uint8_t size;
    char text[HM_NAME_MAX + 1];
};

/* An IP address and port, host byte order. family is 4, 6, or 0 for "none"; of `ip` the first 4 or
 * all 16 bytes count, the others are zero. */
struct hm_addr {
    uint8_t family;
    uint8_t ip[16];
    uint16_t port;
};

#define HM_ID_TEXT_BYTES   33
#define HM_ADDR_TEXT_BYTES 56

bool hm_id_is_none(const struct hm_id *id);
/* Asked all the time, of every neighbour in a list. */
static inline bool hm_id_equal(const struct hm_id *a, const struct hm_id *b)
{
    return memcmp(a->bytes, b->bytes, sizeof a->bytes) == 0;
}
/* 32 hex digits; returns `text`. */
const char *hm_id_format(const struct hm_id *id, char text[HM_ID_TEXT_BYTES]);
/* False, with `out` unchanged: the text is longer than HM_NAME_MAX, or contains a NUL. */
HM_MUST_USE bool hm_name_set(struct hm_name *out, const char *text, size_t size);
/* For text that is known to fit, such as literals (asserted). */
struct hm_name hm_name_of(const char *text);
bool hm_name_equal(const struct hm_name *a, const struct hm_name *b);
bool hm_name_is(const struct hm_name *name, const char *text);
/* A DNS label of letters, digits and inner hyphens (RFC 1123, section 2.1). */
bool hm_name_is_label(const struct hm_name *name);
/* A name as a key or a value. */
static inline struct hm_bytes hm_name_bytes(const struct hm_name *name)
{
    struct hm_bytes bytes = {(const uint8_t *)name->text, name->size};
    return bytes;
}
bool hm_addr_is_none(const struct hm_addr *addr);
bool hm_addr_equal(const struct hm_addr *a, const struct hm_addr *b);
/* "10.0.0.1:9610" or "[2001:db8::1]:9610"; returns `text`. */
const char *hm_addr_format(const struct hm_addr *addr, char text[HM_ADDR_TEXT_BYTES]);
/* The same without the port and brackets. */
const char *hm_addr_format_ip(const struct hm_addr *addr, char text[HM_ADDR_TEXT_BYTES]);
/* Reads "IP", "IP:PORT", "[IP6]:PORT"; without a port it is `port_default`. An IPv4-mapped address
 * is read as IPv4. */
HM_MUST_USE bool hm_addr_parse(const char *text, uint16_t port_default, struct hm_addr *out);

/* ---- the log ---- */

enum hm_log_level { HM_LOG_ERROR, HM_LOG_WARN, HM_LOG_INFO, HM_LOG_DEBUG };

/* ---- metrics: numbers for a monitoring system ---- */

enum hm_metric_type { HM_METRIC_COUNTER, HM_METRIC_GAUGE, HM_METRIC_HISTOGRAM };

/* A metric, named by the rules of Prometheus: the name begins with the program or module, and ends
 * with the unit (`_seconds`, `_bytes`), that of a counter with `_total`. */
struct hm_metric {
    const char *name;
    const char *help; /* a sentence for people */
    enum hm_metric_type type;
    uint8_t decimals; /* values are counted in 10^-decimals of the unit: 6, microseconds */
};

/* A label, which distinguishes the values of a metric. No two values of a metric have the same
 * labels. */
struct hm_metric_label {
    const char *name;
    const char *value;
};

/* A histogram: how many values were in each range. */
struct hm_metric_histogram {
    const uint64_t *bounds; /* upper bounds of the ranges, ascending */
    const uint64_t *counts; /* bound_count + 1: the last one counts all values above */
    uint32_t bound_count;
    uint64_t sum; /* of all values */
};

#ifdef __cplusplus
}
#endif

#endif
