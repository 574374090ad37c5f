#include "dns_processor/server/filter_chain.h"

#include "dns_processor/plugins.h"
#include "dns_processor/server/filter_loader.h"
#include "dns_processor/wire/counters.h"
#include "dns_processor/wire/packet.h"
#include "dns_processor/wire/record_types.h"

#include <sys/random.h>
#include <urcu/urcu-qsbr.h>

/* The filters of the enabled plugins. The last item is NULL. */
static const struct hm_dns_filter *const builtin[] = {
#define PLUGIN_FILTER(name) &hm_dns_##name##_filter,
#include "dns_processor/plugin_rows.def"
    NULL,
};

static const struct hm_conf_key keys[] = {
#define PLUGIN_FILTER_KEY(...) {__VA_ARGS__},
#include "dns_processor/plugin_rows.def"
    {"plugin", HM_CONF_MAP, .child = &hm_dns_filter_loader_schema, .one_of = "filter",
     .required = true, .live = true,
     .help = "a custom filter or backend that is specified by its file, instead of by its own key"},
};
const struct hm_conf_schema hm_dns_filters_schema = {
    keys, HM_COUNT(keys),
    "A filter, which processes queries and their responses. The key of a custom filter "
    "`NAME.so` is `NAME`."};

/* Finds the filter and the settings of a list item. Returns NULL and adds to `errors` on
 * failure. */
static const struct hm_dns_filter *find_filter(const struct hm_conf_node *item,
                                               struct hm_dns_filter_loader **outside,
                                               const struct hm_conf_node **settings,
                                               struct hm_conf_errors *errors)
{
    *settings = item->first; /* an item has one key, which precedes the defaults */
    for (size_t i = 0; builtin[i]; i++) {
        if (strcmp((*settings)->name, builtin[i]->name) == 0) {
            return builtin[i];
        }
    }
    if (!hm_conf_is_set(item, "plugin")) {
        return hm_dns_filter_loader_load_named(*settings, outside, errors);
    }
    const struct hm_dns_filter *filter = hm_dns_filter_loader_load(*settings, outside, errors);
    *settings = filter ? hm_dns_filter_loader_settings(*outside) : NULL;
    return filter;
}

static void make_secret(const struct hm_module_io *io, const char *filter,
                        uint8_t out[HM_DNS_SECRET_BYTES])
{
    if (io && io->secret) {
        HM_LOCAL(hm_buf, name);
        hm_buf_printf(&name, "dns filter %s", filter);
        io->secret(io->context, hm_buf_view(&name), out);
    } else if (io) {
        /* getrandom() never returns a short read for this size. */
        ssize_t got = getrandom(out, HM_DNS_SECRET_BYTES, 0);
        HM_ASSERT(got == HM_DNS_SECRET_BYTES);
    }
}

_Static_assert(HM_DNS_TEXT_BYTES >= HM_DNS_NAME_TEXT_BYTES, "a filter's buffer holds any name");

static const char *format_name(struct hm_bytes wire, char text[HM_DNS_TEXT_BYTES])
{
    HM_ASSERT(wire.size > 0 && wire.size <= HM_DNS_NAME_MAX);
    struct hm_dns_name name = {.size = (uint8_t)wire.size};
    memcpy(name.wire, wire.data, wire.size);
    return hm_dns_name_format(&name, text);
}

static const char *format_rcode(uint16_t rcode, char text[HM_DNS_TEXT_BYTES])
{
    unsigned index = hm_dns_code_index((enum hm_dns_rcode)rcode);
    if (index == HM_DNS_CODE_OTHER) {
        (void)snprintf(text, HM_DNS_TEXT_BYTES, "RCODE%u", rcode);
    } else {
        (void)snprintf(text, HM_DNS_TEXT_BYTES, "%s", hm_dns_counted_code(index));
    }
    return text;
}

static const struct hm_dns_formatters formatters = {
    .name = format_name, .type = hm_dns_type_text, .rcode = format_rcode};

static enum hm_dns_filter_action select_backends(void *, struct hm_dns_exchange *exchange)
{
    bool is_transfer = exchange->type == HM_DNS_AXFR || exchange->type == HM_DNS_IXFR;
    bool is_valid = exchange->rcode == HM_DNS_NOERROR && exchange->rr_class == HM_DNS_CLASS_IN;
    return is_valid && !is_transfer ? HM_DNS_USE_BACKENDS : HM_DNS_CONTINUE;
}

static const struct hm_dns_filter backend_selector = {.name = "backends", .query = select_backends};

struct hm_dns_filters *hm_dns_filters_new(const struct hm_conf_node *list, unsigned threads,
                                          const struct hm_name *node, const struct hm_module_io *io,
                                          struct hm_conf_errors *errors)
{
    if (list->count == 0) {
        return NULL;
    }
    size_t capacity = list->count + 1; /* one extra slot for backend_selector */
    struct hm_dns_filters *filters =
        hm_alloc(1, sizeof *filters + capacity * sizeof *filters->items);
    for (const struct hm_conf_node *item = list->first; item; item = item->next) {
        struct hm_dns_filter_instance *instance = &filters->items[filters->count];
        const struct hm_conf_node *settings = NULL;
        struct hm_dns_filter_environment environment = {.threads = threads,
                                                        .node = node,
                                                        .wait_for_readers =
                                                            urcu_qsbr_synchronize_rcu,
                                                        .format = &formatters};
        instance->filter = find_filter(item, &instance->loader, &settings, errors);
        if (!instance->filter) {
            continue;
        }
        make_secret(io, instance->filter->name, environment.secret);
        instance->state = hm_alloc(1, hm_max(instance->filter->state_size, 1));
        if (instance->filter->init) {
            struct hm_conf_errors findings = {0};
            instance->filter->init(instance->state, settings, &environment,
                                   hm_conf_is_set(item, "plugin") ? &findings : errors);
            hm_dns_filter_loader_report(instance->loader, &findings, errors);
        }
        hm_wipe(environment.secret, sizeof environment.secret);
        filters->ticks = filters->ticks || instance->filter->tick || instance->filter->lookup;
        filters->has_acl = filters->has_acl || instance->filter->is_acl;
        filters->has_backends = filters->has_backends || instance->filter->lookup;
        filters->count++;
    }
    if (filters->has_backends) {
        filters->items[filters->count++].filter = &backend_selector;
    }
    return filters;
}

void hm_dns_filters_free(struct hm_dns_filters *filters)
{
    for (size_t i = 0; filters && i < filters->count; i++) {
        struct hm_dns_filter_instance *instance = &filters->items[i];
        if (instance->filter->fini) {
            instance->filter->fini(instance->state);
        }
        hm_free(instance->state);
        hm_dns_filter_loader_free(instance->loader);
    }
    hm_free(filters);
}

bool hm_dns_filters_allow(const struct hm_dns_filters *filters, const struct hm_addr *client,
                          struct hm_bytes name)
{
    struct hm_dns_exchange exchange = {.client = *client, .name = name};
    bool allowed = true;
    for (size_t i = 0; filters && i < filters->count && allowed; i++) {
        const struct hm_dns_filter_instance *instance = &filters->items[i];
        allowed = !instance->filter->is_acl || !instance->filter->query ||
                  instance->filter->query(instance->state, &exchange) == HM_DNS_CONTINUE;
    }
    return allowed;
}

const char *hm_dns_filters_preload(struct hm_dns_filters *filters, struct hm_module_ctx *ctx)
{
    const char *loading = NULL;
    for (size_t i = 0; filters && i < filters->count; i++) {
        const struct hm_dns_filter_instance *item = &filters->items[i];
        if (item->loader && item->filter->tick) { /* built-in filters load no data */
            item->filter->tick(item->state, ctx);
        }
        if (item->filter->is_ready && !item->filter->is_ready(item->state)) {
            loading = item->filter->name;
        }
    }
    return loading;
}

void hm_dns_filters_tick(struct hm_dns_filters *filters, struct hm_module_ctx *ctx)
{
    for (size_t i = 0; filters && i < filters->count; i++) {
        struct hm_dns_filter_instance *instance = &filters->items[i];
        if (instance->filter->tick) {
            instance->filter->tick(instance->state, ctx);
        }
        /* The line contains nothing from the query, so that the logger merges repetitions. */
        const char *fault = atomic_exchange_explicit(&instance->fault, NULL, memory_order_relaxed);
        if (fault) {
            hm_module_log(ctx, HM_LOG_ERROR, "invalid response from DNS backend",
                          "backend=%s rcode=SERVFAIL reason=\"%s\"", instance->filter->name, fault);
        }
    }
}
