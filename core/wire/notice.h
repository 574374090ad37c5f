/* Notices: the records of what a safe default has refused or removed, and the table of those rules.
 * A notice carries only the number of its rule. All advice comes from the reader's own table, so
 * neither a client nor another node can dictate a remedy. */
#pragma once

#include <hivemind/codec.h>
#include <hivemind/types.h>

/* A request without a body, since release 3.0. A node answers it for the role of any rule, with the
 * notices of that role. It requires the privileges of a control node. */
constexpr uint32_t HM_NOTICES_REQUEST = 0x4e00;
/* A request to the role `control`, without a body, since release 3.0. Returns a sequence of struct
 * hm_notice_report, one for each node that has notices or has not responded. */
constexpr uint32_t HM_NOTICES_COLLECT_REQUEST = 0x4e01;

/* The numbers travel between nodes: only append. */
enum hm_notice_rule : uint8_t {
    HM_NOTICE_DATASET_ROWS,
    HM_NOTICE_FORWARDING_HEADERS,
    HM_NOTICE_SHARED_CACHES,
    HM_NOTICE_ROUTE_SUFFIX,
    HM_NOTICE_SAVED_ADDRESSES,
    HM_NOTICE_LOST_PORT,
    HM_NOTICE_PRIVATE_ZONES,
    HM_NOTICE_GUARDED_NAME,
    HM_NOTICE_GUARDED_UPSTREAM,
    HM_NOTICE_PRIVATE_NAME,
    HM_NOTICE_SENT_PATH,
    HM_NOTICE_RULE_COUNT,
};

struct hm_notice_rule_row {
    const char *code; /* names the rule in the log and in JSON */
    const char *role; /* of the nodes that apply the rule */
    enum hm_log_level log_level;
    /* The texts have no double quotes and no final period. */
    const char *effect;   /* what the rule has done */
    const char *remedy;   /* where `template` belongs */
    const char *template; /* valid in release 2.1 too; placeholders are in upper case */
    const char *opens;    /* what the remedy permits */
};

extern const struct hm_notice_rule_row hm_notice_rules[HM_NOTICE_RULE_COUNT];

/* Both sizes include the NUL. */
constexpr size_t HM_NOTICE_SITE_BYTES = 256;
constexpr size_t HM_NOTICE_PATH_BYTES = 104;

struct hm_notice {
    uint64_t count; /* 0: the rule applies to the site, but has met no request yet */
    enum hm_notice_rule rule;
    /* A name or a wildcard that the cluster knows, or a service; empty: the whole node. Never a
     * name that only a client has supplied. */
    char site[HM_NOTICE_SITE_BYTES];
    /* The last request, which any client can have sent. Both are empty if there was none. */
    struct hm_addr peer;
    char path[HM_NOTICE_PATH_BYTES];
};

/* Returns a notice with the count 1. The path of `target` loses its query, is cut, and has %XX for
 * every byte that could form a sentence or a command. An invalid `site` is omitted. */
[[nodiscard]] struct hm_notice hm_notice_make(enum hm_notice_rule rule, struct hm_bytes site,
                                              struct hm_addr peer, struct hm_bytes target);

void hm_notice_write(struct hm_buf *out, const struct hm_notice *notice);
/* Reads the next notice from untrusted bytes, and skips the rules of later releases. Returns false
 * at the end, and at invalid bytes. */
[[nodiscard]] bool hm_notice_read(struct hm_reader *in, struct hm_notice *out);

struct hm_notice_report {
    struct hm_name node;
    bool has_responded;
    struct hm_bytes notices; /* for hm_notice_read */
};

void hm_notice_report_write(struct hm_buf *out, const struct hm_notice_report *report);
/* Returns false at the end, and at invalid bytes. `out` points into the bytes of `in`. */
[[nodiscard]] bool hm_notice_report_read(struct hm_reader *in, struct hm_notice_report *out);
