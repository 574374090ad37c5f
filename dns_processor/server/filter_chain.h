/* The list of configured filters (`dns.filters`), and the calls of their hooks. <hivemind/dns.h>
 * describes filters. */
#pragma once

#include <hivemind/dns.h>

#include <stdatomic.h>

/* Schema of an item of the list, with one key for each known filter. */
extern const struct hm_conf_schema hm_dns_filters_schema;

struct hm_dns_filter_instance {
    const struct hm_dns_filter *filter;
    void *state;
    /* A third-party filter; NULL for a built-in filter. */
    struct hm_dns_filter_loader *loader;
    /* For a backend: the reason for its latest invalid response, as static text. Threads that
     * answer store the reason, and hm_dns_filters_tick logs it and resets it to NULL. */
    _Atomic(const char *) fault;
};

/* The result of hm_dns_filters_query if the backends must be called. A list with backends ends in
 * an internal filter that returns this value, so a server without backends never checks for them.
 */
#define HM_DNS_USE_BACKENDS ((enum hm_dns_filter_action)(HM_DNS_DROP + 1))

struct hm_dns_filters {
    bool ticks;        /* at least one filter has a `tick` or `lookup` hook */
    bool has_acl;      /* at least one filter has `is_acl` */
    bool has_backends; /* at least one filter has a `lookup` hook */
    size_t count;
    struct hm_dns_filter_instance items[];
};

/* Creates the filters of the list, and adds their errors to `errors`. `threads`: number of threads
 * that answer. `io` provides the secrets of the filters; NULL: the result is only for checking the
 * configuration. Returns NULL for an empty list. */
struct hm_dns_filters *hm_dns_filters_new(const struct hm_conf_node *list, unsigned threads,
                                          const struct hm_name *node, const struct hm_module_io *io,
                                          struct hm_conf_errors *errors);
void hm_dns_filters_free(struct hm_dns_filters *filters);

/* Records why a backend's response is invalid, for the next tick. `fault` must be static text. May
 * be called in any thread; `fault` is the only field that changes while the list is in use. */
static inline void hm_dns_filters_record_fault(const struct hm_dns_filter_instance *backend,
                                               const char *fault)
{
    atomic_store_explicit(&((struct hm_dns_filter_instance *)backend)->fault, fault,
                          memory_order_relaxed);
}

/* Calls the `query` hooks in order, until one returns something else than HM_DNS_CONTINUE. */
static inline enum hm_dns_filter_action hm_dns_filters_query(const struct hm_dns_filters *filters,
                                                             struct hm_dns_exchange *exchange)
{
    enum hm_dns_filter_action next = HM_DNS_CONTINUE;
    for (size_t i = 0; i < filters->count && next == HM_DNS_CONTINUE; i++) {
        const struct hm_dns_filter_instance *instance = &filters->items[i];
        if (instance->filter->query) {
            next = instance->filter->query(instance->state, exchange);
        }
    }
    return next;
}

/* Calls all `answer` hooks. The most restrictive result wins: drop overrides truncate. */
static inline enum hm_dns_filter_action hm_dns_filters_answer(const struct hm_dns_filters *filters,
                                                              struct hm_dns_exchange *exchange)
{
    for (size_t i = 0; i < filters->count; i++) {
        const struct hm_dns_filter_instance *instance = &filters->items[i];
        if (instance->filter->answer) {
            enum hm_dns_filter_action next = instance->filter->answer(instance->state, exchange);
            exchange->next = next > exchange->next ? next : exchange->next;
        }
    }
    return exchange->next;
}

/* Calls all `sent` hooks. */
static inline void hm_dns_filters_sent(const struct hm_dns_filters *filters,
                                       struct hm_dns_exchange *exchange,
                                       enum hm_dns_filter_action next, uint32_t records,
                                       struct hm_bytes message)
{
    exchange->next = next;
    exchange->records = records;
    exchange->size = (uint32_t)message.size;
    exchange->sent = message;
    for (size_t i = 0; i < filters->count; i++) {
        if (filters->items[i].filter->sent) {
            filters->items[i].filter->sent(filters->items[i].state, exchange);
        }
    }
}

/* Returns true if all filters with `is_acl` allow this client to query `name` (lower-case wire
 * format). `filters` may be NULL. */
bool hm_dns_filters_allow(const struct hm_dns_filters *filters, const struct hm_addr *client,
                          struct hm_bytes name);

/* Lets the plugins of a list that receives no queries yet load their data, by calling their `tick`
 * hooks. Returns the name of a plugin that is not ready, or NULL if all are ready. `filters` may be
 * NULL. Only for the node's thread. */
const char *hm_dns_filters_preload(struct hm_dns_filters *filters, struct hm_module_ctx *ctx);

/* Calls the `tick` hooks, and logs invalid responses of backends. Only for the node's thread. */
void hm_dns_filters_tick(struct hm_dns_filters *filters, struct hm_module_ctx *ctx);
