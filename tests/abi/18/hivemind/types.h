/* Basic types of the plugin API: bytes, names, addresses, times and metrics. Their layout is
 * stable. */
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

/* A non-owning view of bytes. The owner determines its lifetime. */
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
/* Empties the buffer without freeing its memory. */
void hm_buf_clear(struct hm_buf *buf);
/* Frees the memory and leaves a valid empty buffer. */
void hm_buf_fini(struct hm_buf *buf);

/* ---- ids, names, addresses and time ---- */

/* Monotonic time in milliseconds, from an arbitrary origin. Engines receive the time as an
 * argument. */
typedef uint64_t hm_ms;
#define HM_NEVER UINT64_MAX

/* 128 random bits; all zero means "none". */
struct hm_id {
    uint8_t bytes[16];
};

#define HM_NAME_MAX 63

/* A NUL-terminated name of at most 63 bytes. All bytes after the first `size` are zero. */
struct hm_name {
    uint8_t size;
    char text[HM_NAME_MAX + 1];
};

/* An IP address and a port in host byte order. `family` is 4, 6, or 0 for "none". IPv4 uses the
 * first 4 bytes of `ip`; unused bytes are zero. */
struct hm_addr {
    uint8_t family;
    uint8_t ip[16];
    uint16_t port;
};

#define HM_ID_TEXT_BYTES   33
#define HM_ADDR_TEXT_BYTES 56

bool hm_id_is_none(const struct hm_id *id);
/* Inline because it is on the hot path of member list scans. */
static inline bool hm_id_equal(const struct hm_id *a, const struct hm_id *b)
{
    return memcmp(a->bytes, b->bytes, sizeof a->bytes) == 0;
}
/* Formats the id as 32 hex digits. Returns `text`. */
const char *hm_id_format(const struct hm_id *id, char text[HM_ID_TEXT_BYTES]);
/* Sets a name. Returns false, leaving `out` unchanged, if the text is longer than HM_NAME_MAX or
 * contains a NUL. */
HM_MUST_USE bool hm_name_set(struct hm_name *out, const char *text, size_t size);
/* Returns `text` as a name. Asserts that it fits, so use it only for trusted text such as
 * literals. */
struct hm_name hm_name_of(const char *text);
bool hm_name_equal(const struct hm_name *a, const struct hm_name *b);
bool hm_name_is(const struct hm_name *name, const char *text);
/* Returns true for a DNS label: letters, digits and inner hyphens (RFC 1123, section 2.1). */
bool hm_name_is_label(const struct hm_name *name);
/* Returns a view of the name's bytes, for use as a record key or value. */
static inline struct hm_bytes hm_name_bytes(const struct hm_name *name)
{
    struct hm_bytes bytes = {(const uint8_t *)name->text, name->size};
    return bytes;
}
bool hm_addr_is_none(const struct hm_addr *addr);
bool hm_addr_equal(const struct hm_addr *a, const struct hm_addr *b);
/* Formats the address as "10.0.0.1:9610" or "[2001:db8::1]:9610". Returns `text`. */
const char *hm_addr_format(const struct hm_addr *addr, char text[HM_ADDR_TEXT_BYTES]);
/* Formats only the IP address, without port or brackets. Returns `text`. */
const char *hm_addr_format_ip(const struct hm_addr *addr, char text[HM_ADDR_TEXT_BYTES]);
/* Parses "IP", "IP:PORT" or "[IP6]:PORT". The port defaults to `port_default`. An IPv4-mapped
 * address is converted to IPv4. Returns false if the text is invalid. */
HM_MUST_USE bool hm_addr_parse(const char *text, uint16_t port_default, struct hm_addr *out);

/* ---- logging ---- */

enum hm_log_level { HM_LOG_ERROR, HM_LOG_WARN, HM_LOG_INFO, HM_LOG_DEBUG };

/* ---- metrics ---- */

enum hm_metric_type { HM_METRIC_COUNTER, HM_METRIC_GAUGE, HM_METRIC_HISTOGRAM };

/* A metric. Follow the Prometheus naming rules: start with the program or module name, and end
 * with the unit (`_seconds`, `_bytes`), or with `_total` for a counter. */
struct hm_metric {
    const char *name;
    const char *help; /* human-readable description */
    enum hm_metric_type type;
    uint8_t decimals; /* values are in units of 10^-decimals; 6 for microseconds */
};

/* A metric label. Each value of a metric must have a distinct set of labels. */
struct hm_metric_label {
    const char *name;
    const char *value;
};

/* A histogram with non-cumulative bucket counts. */
struct hm_metric_histogram {
    const uint64_t *bounds; /* upper bounds of the buckets, ascending */
    const uint64_t *counts; /* bound_count + 1 entries; the last is the overflow bucket */
    uint32_t bound_count;
    uint64_t sum; /* sum of all values */
};

#ifdef __cplusplus
}
#endif

#endif
