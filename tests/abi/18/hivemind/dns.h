/* Filters of the DNS server (role dns). A filter can answer, change, truncate or drop: it gets each
 * query before the look-up, and each answer before it is sent. Filters are called in the order of
 * `dns.filters` in the node's configuration. docs/examples/dns_blocklist.c is an example.
 *
 * A filter with a `lookup` hook is a backend: a source of records that the server queries before
 * its zones. See docs/develop/dns-backends.md; modules/dns/hosts is an example.
 *
 * A filter outside of hivemind is a shared object that exports
 *
 *     const struct hm_dns_filter hm_dns_filter = { .abi = HM_DNS_FILTER_ABI, .name = "...", ... };
 *
 * The file NAME.so is in a module directory. NAME is then a key, whose value has the `schema`:
 *
 *     filters:
 *       - blocklist: {names: [ads.example]}
 *
 * The hooks `query`, `lookup`, `answer` and `sent` are called for every packet, by several threads
 * at once. They must not lock, allocate memory or wait. Types, classes and response codes are the
 * numbers of IANA, as in <arpa/nameser.h>. */
#ifndef HIVEMIND_DNS_H
#define HIVEMIND_DNS_H

#include <hivemind/module.h>

#ifdef __cplusplus
extern "C" {
#endif

/* The ABI that a filter is built for: HM_ABI, and the size of struct hm_dns_filter, which grows
 * with new hooks. Later releases still load a filter that was built for a lower version. */
#define HM_DNS_FILTER_ABI (HM_ABI << 16 | (uint32_t)sizeof(struct hm_dns_filter))

#define HM_DNS_REPLY_OPTIONS_MAX 128u
#define HM_DNS_SECRET_BYTES      32u
#define HM_DNS_TEXT_BYTES        1024u
#define HM_DNS_WIRE_NAME_MAX     255u

/* The action that a hook returns. */
enum hm_dns_filter_action {
    HM_DNS_CONTINUE, /* continue with the next filter */
    HM_DNS_REPLY, /* from `query`: answer with `rcode` and `record`, without a look-up; the `query`
                   * hooks of the following filters are not called */
    HM_DNS_TRUNCATE, /* from `answer`: send an empty, truncated answer, so that the client repeats
                      * the query over TCP; do not return it if `tcp` is set */
    HM_DNS_DROP,     /* send no answer */
};

/* A query and its answer. Pointers are valid until the hook returns. A field whose comment begins
 * with the name of a hook is valid from that hook on. */
struct hm_dns_exchange {
    /* ---- the query ---- */
    struct hm_addr client;
    uint64_t time_ms;        /* Unix time, which may be some milliseconds old */
    struct hm_bytes query;   /* the whole message, as received */
    struct hm_bytes name;    /* in wire form and lower case; empty: the question is malformed */
    struct hm_bytes options; /* the EDNS options; read them with hm_dns_option */
    uint16_t type;
    uint16_t rr_class;
    uint16_t thread; /* number of this thread, below hm_dns_filter_environment.threads */
    bool tcp;
    bool edns;
    bool verified; /* the address is not spoofed: the client uses TCP or a valid cookie */
    /* ---- the answer ---- */
    /* In `query`: nonzero if the query is already rejected; a filter may change the value. */
    uint16_t rcode;
    uint32_t records;               /* in `answer`: number of records in the answer section */
    uint32_t size;                  /* in `answer`: size of the message in bytes */
    enum hm_dns_filter_action next; /* in `answer`: decision of the previous filters */
    /* For HM_DNS_REPLY: data of one record of the requested type and class. The memory must stay
     * valid until the answer is sent. */
    struct hm_bytes record;
    uint32_t record_ttl;
    /* EDNS options of the answer, written by hm_dns_reply_option. */
    uint16_t reply_options_size;
    uint8_t reply_options[HM_DNS_REPLY_OPTIONS_MAX];
    /* In `sent`: the answer before it is signed (TSIG); empty: no answer was sent. */
    struct hm_bytes sent;
    /* The client is a secondary: the zone's setting `transfer` permits it to transfer the zone, and
     * it asks for the zone or its SOA record. */
    bool secondary;
    /* query: a filter may write a replacement name here, in wire form and lower case. If a zone
     * has that name, its records are returned under the name that the client queried. */
    uint8_t rewritten_name[HM_DNS_WIRE_NAME_MAX];
};

/* ---- backends ---- */

enum hm_dns_section {
    HM_DNS_SECTION_ANSWER,
    HM_DNS_SECTION_AUTHORITY,
    HM_DNS_SECTION_ADDITIONAL,
};

/* A record of class IN. Names are in wire form, without compression. */
struct hm_dns_backend_record {
    struct hm_bytes owner; /* owner name; empty: the name that is looked up */
    uint16_t type;
    uint32_t ttl_s;       /* below 2^31 */
    struct hm_bytes data; /* the RDATA; at most 65,535 bytes */
};

/* A request to a backend. It is valid until the `lookup` hook returns. */
struct hm_dns_lookup {
    const struct hm_dns_exchange *exchange; /* the client, its query and the thread number */
    /* In wire form and lower case: the name in the query, or the target of a CNAME record in
     * the response. */
    struct hm_bytes name;
    uint16_t type;
    bool is_in_zone; /* the name is in a zone of this server */
    /* For hm_dns_add_record. */
    bool (*add_record)(struct hm_dns_lookup *lookup, enum hm_dns_section section,
                       const struct hm_dns_backend_record *record);
};

/* The result of a `lookup` hook. The server keeps the added records only after ANSWER, NXDOMAIN and
 * REFERRAL. If a negative answer has no other records, the server adds the SOA record of the zone
 * that contains the name, if there is such a zone (RFC 2308). */
enum hm_dns_lookup_result {
    /* The backend does not have the name. The next backend is called, and finally the zones. */
    HM_DNS_LOOKUP_PASS,
    /* Like PASS, but the name exists. If no other source has the name, the response is NODATA
     * instead of NXDOMAIN or REFUSED. */
    HM_DNS_LOOKUP_PASS_TYPE,
    /* The added records are the authoritative answer; without answer records, it is NODATA. If the
     * only record is a CNAME at the name, the server also looks up its target. */
    HM_DNS_LOOKUP_ANSWER,
    HM_DNS_LOOKUP_NXDOMAIN, /* neither the name nor any name below it exists (RFC 8020) */
    HM_DNS_LOOKUP_REFERRAL, /* the authority section has the NS records of a delegation */
    HM_DNS_LOOKUP_FAILURE,  /* SERVFAIL */
};

/* Copies a record into the response. Add the records in the order of their sections. Returns false
 * if the response takes no more records. The hook should then return its normal result: the server
 * truncates a response that is too large, and returns SERVFAIL after an invalid record. */
static inline bool hm_dns_add_record(struct hm_dns_lookup *lookup, enum hm_dns_section section,
                                     const struct hm_dns_backend_record *record)
{
    return lookup->add_record(lookup, section, record);
}

/* ---- filter definition ---- */

/* Functions that convert the fields of an exchange to text, for example for a log. Each function
 * writes a NUL-terminated string to `text`, and returns `text`. Any thread may call them. */
struct hm_dns_formatters {
    /* Formats a valid name in wire form, with the escapes of RFC 1035 and without the final dot.
     * The root is ".". */
    const char *(*name)(struct hm_bytes name, char text[HM_DNS_TEXT_BYTES]);
    /* Formats a record type: "MX", or "TYPE123" if it has no mnemonic (RFC 3597). */
    const char *(*type)(uint16_t type, char text[HM_DNS_TEXT_BYTES]);
    /* Formats a response code: "NXDOMAIN", or "RCODE23" if the server has no mnemonic for it. */
    const char *(*rcode)(uint16_t rcode, char text[HM_DNS_TEXT_BYTES]);
};

/* The server in which a filter runs. */
struct hm_dns_filter_environment {
    unsigned threads;           /* number of threads that call the hooks */
    const struct hm_name *node; /* name of the node; empty if a configuration is only checked */
    /* A secret derived from the cluster key and the filter name; identical on all nodes. */
    uint8_t secret[HM_DNS_SECRET_BYTES];
    /* Returns when all hook calls that are running in other threads have returned. To replace
     * shared data, store the new pointer atomically, call this function, and free the old data.
     * Call it only from `tick`. The function pointer stays valid after `init`. */
    void (*wait_for_readers)(void);
    const struct hm_dns_formatters *format; /* stays valid after `init`; since ABI 16 */
};

/* A filter. Hooks that it does not need are NULL. */
struct hm_dns_filter {
    uint32_t abi;     /* must be HM_DNS_FILTER_ABI */
    const char *name; /* required; for log messages, and for the derivation of `secret` */
    const struct hm_conf_schema *schema; /* schema of its settings */
    size_t state_size;                   /* size of `state` in bytes; it is zeroed before `init` */
    /* Reads the settings into `state`, and reports each error with hm_conf_error. Must have no
     * other effects, because it is also called to check a configuration. `settings` is valid during
     * the call only. `fini` is called in any case, also after errors. */
    void (*init)(void *state, const struct hm_conf_node *settings,
                 const struct hm_dns_filter_environment *environment,
                 struct hm_conf_errors *errors);
    void (*fini)(void *state);
    /* Called before the look-up. Returns CONTINUE, REPLY or DROP. */
    enum hm_dns_filter_action (*query)(void *state, struct hm_dns_exchange *exchange);
    /* Called after the look-up. Returns CONTINUE, TRUNCATE or DROP. Also called if a previous
     * filter has dropped the answer, which is then final. */
    enum hm_dns_filter_action (*answer)(void *state, struct hm_dns_exchange *exchange);
    /* Called several times per second in the node's thread, for work such as logging. It must
     * return quickly. The first call precedes the first query. `ctx` belongs to role dns, so use it
     * only to log and to read the cluster's state. */
    void (*tick)(void *state, struct hm_module_ctx *ctx);
    /* Called after all filters have decided, in the thread that answers. `rcode`, `records` and
     * `size` describe the message that is sent. `next` is HM_DNS_TRUNCATE if the answer was
     * truncated, by a filter or because it was too large, and HM_DNS_DROP if there is none. */
    void (*sent)(void *state, const struct hm_dns_exchange *exchange);
    /* Called after all `query` hooks have returned CONTINUE, for a valid query of class IN. Not
     * called for zone transfers, or for names in a zone that is signed, secondary, delegated or not
     * yet loaded. */
    enum hm_dns_lookup_result (*lookup)(void *state, struct hm_dns_lookup *lookup);
    /* Called in the node's thread after `tick`, while a reload waits for this instance. Returns
     * false while the filter is still loading its data; the previous filters then keep answering,
     * for at most 30 seconds. NULL: the filter is ready after its first `tick`. Since ABI 13. */
    bool (*is_ready)(void *state);
    /* The `query` hook decides which names a client may read. The node's thread then also calls the
     * hook for each prerequisite of a dynamic update, so that an update cannot reveal a hidden
     * name. In that call, only `client` and `name` are set. Since ABI 16. */
    bool is_acl;
    /* Later releases add hooks here. */
};

/* The symbol that a filter outside of hivemind exports. */
extern const struct hm_dns_filter hm_dns_filter;

/* ---- functions for hooks ---- */

/* Finds an EDNS option of the query by its code. Returns false if the option is absent. */
static inline bool hm_dns_option(const struct hm_dns_exchange *exchange, uint16_t code,
                                 struct hm_bytes *out)
{
    const uint8_t *at = exchange->options.data;
    size_t left = exchange->options.size;
    while (left >= 4) { /* the sizes were checked when the query was parsed */
        size_t size = (size_t)(at[2] << 8 | at[3]);
        if ((at[0] << 8 | at[1]) == code) {
            out->data = at + 4;
            out->size = size;
            return true;
        }
        at += 4 + size;
        left -= 4 + size;
    }
    return false;
}

/* Adds an EDNS option to the answer. Call it only from the `query` hook. Clients without EDNS do
 * not receive the option. Returns false if the options would exceed HM_DNS_REPLY_OPTIONS_MAX. */
static inline bool hm_dns_reply_option(struct hm_dns_exchange *exchange, uint16_t code,
                                       struct hm_bytes data)
{
    uint8_t *at = exchange->reply_options + exchange->reply_options_size;
    if (data.size + 4 > HM_DNS_REPLY_OPTIONS_MAX - exchange->reply_options_size) {
        return false;
    }
    at[0] = (uint8_t)(code >> 8);
    at[1] = (uint8_t)code;
    at[2] = (uint8_t)(data.size >> 8);
    at[3] = (uint8_t)data.size;
    memcpy(at + 4, data.data, data.size);
    exchange->reply_options_size = (uint16_t)(exchange->reply_options_size + 4 + data.size);
    return true;
}

/* Converts a domain name from the settings (HM_CONF_DOMAIN) to wire form in lower case. Returns its
 * size; 0: the name is invalid. */
static inline size_t hm_dns_wire_name(const char *text, uint8_t out[HM_DNS_WIRE_NAME_MAX])
{
    size_t size = 0;
    while (*text) {
        size_t length = strcspn(text, ".");
        if (length == 0 || length > 63 || size + length + 2 > HM_DNS_WIRE_NAME_MAX) {
            return 0;
        }
        out[size++] = (uint8_t)length;
        for (size_t i = 0; i < length; i++) {
            out[size++] = (uint8_t)(text[i] >= 'A' && text[i] <= 'Z' ? text[i] + 32 : text[i]);
        }
        text += length + (text[length] == '.');
    }
    out[size++] = 0;
    return size;
}

/* Returns true if `name` equals `zone` or is below it. Both are in wire form and lower case. */
static inline bool hm_dns_is_within(struct hm_bytes name, struct hm_bytes zone)
{
    while (name.size > zone.size) {
        size_t label = 1 + (size_t)name.data[0];
        name.data += label;
        name.size -= label;
    }
    return name.size == zone.size && memcmp(name.data, zone.data, zone.size) == 0;
}

#ifdef __cplusplus
}
#endif

#endif
