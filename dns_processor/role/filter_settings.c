#include "dns_processor/role/filter_settings.h"

#include "dns_processor/role/subsystems.h"
#include "dns_processor/server/filter_chain.h"

#define TICK_MS 200
/* A plugin that never becomes ready must not block other changes, such as a stricter ACL. */
#define LOAD_TIMEOUT_MS 30000

struct hm_dns_filter_settings {
    struct hm_dns_filters *filters; /* the active filter chain; NULL: no filters */
    struct hm_dns_filters *pending; /* the next filter chain, while its plugins load their data */
    hm_ms pending_until;            /* when `pending` is activated even if it is not ready */
    hm_ms tick_at;
};

/* Makes the pending chain, which may be empty, the active chain. */
static void activate_pending(struct hm_dns *dns)
{
    struct hm_dns_filter_settings *state = dns->filter_settings;
    struct hm_dns_filters *old = state->filters;
    state->filters = state->pending;
    state->pending = NULL;
    if (dns->server) {
        hm_dns_server_filter(dns->server, state->filters);
    }
    hm_dns_filters_tick(old, dns->ctx); /* flush pending log messages */
    hm_dns_filters_free(old);
}

/* Activates the pending chain if its plugins have loaded their data, or have timed out. */
static void poll_pending(struct hm_dns *dns, hm_ms now)
{
    const char *loading = hm_dns_filters_preload(dns->filter_settings->pending, dns->ctx);
    if (loading && now < dns->filter_settings->pending_until) {
        return;
    }
    if (loading) {
        hm_module_log(
            dns->ctx, HM_LOG_WARN, "DNS filter not ready",
            "filter=%s waited=%us effect=\"the filter receives queries without its data\"", loading,
            LOAD_TIMEOUT_MS / 1000);
    }
    activate_pending(dns);
}

/* Replaces the filters for all threads, without losing a query. If the settings are invalid,
 * because a file has changed after they were checked, adds an error to `errors` and keeps the old
 * filters. */
static void replace_filters(struct hm_dns *dns, const struct hm_conf_node *section,
                            struct hm_conf_errors *errors)
{
    static const struct hm_module_io none;
    const struct hm_module_io *io = hm_module_io(dns->ctx);
    struct hm_dns_filter_settings *state = dns->filter_settings;
    struct hm_dns_filters *filters =
        hm_dns_filters_new(hm_conf_get(section, "filters"),
                           dns->settings.threads + 1 /* one more thread answers over TCP */,
                           hm_module_name(dns->ctx), io ? io : &none, errors);
    if (errors->count) {
        hm_dns_filters_free(filters);
        return;
    }
    hm_ms now = hm_module_now(dns->ctx);
    if (!state->pending) { /* repeated reloads do not extend the timeout */
        state->pending_until = now + LOAD_TIMEOUT_MS;
    }
    hm_dns_filters_free(state->pending);
    state->pending = filters;
    if (dns->server) {
        poll_pending(dns, now);
    } else {
        activate_pending(dns);
    }
}

static enum hm_status start_filters(struct hm_dns *dns, struct hm_buf *)
{
    (void)hm_dns_filters_preload(dns->filter_settings->filters, dns->ctx);
    if (dns->server) { /* before this, every answer was SERVFAIL */
        hm_dns_server_filter(dns->server, dns->filter_settings->filters);
    }
    return HM_OK;
}

static hm_ms filters_deadline(const struct hm_dns *dns)
{
    const struct hm_dns_filters *filters = dns->filter_settings->filters;
    bool needs_tick = dns->filter_settings->pending || (filters && filters->ticks);
    return needs_tick ? dns->filter_settings->tick_at : HM_NEVER;
}

static void tick_filters(struct hm_dns *dns, hm_ms now)
{
    dns->filter_settings->tick_at = now + TICK_MS;
    hm_dns_filters_tick(dns->filter_settings->filters, dns->ctx);
    if (dns->filter_settings->pending) {
        poll_pending(dns, now);
    }
}

const struct hm_dns_filters *hm_dns_active_filters(const struct hm_dns *dns)
{
    return dns->filter_settings->filters;
}

static void end_filters(struct hm_dns *dns)
{
    hm_dns_filters_free(dns->filter_settings->pending);
    hm_dns_filters_free(dns->filter_settings->filters);
}

const struct hm_dns_subsystem hm_dns_subsystem_filter_settings = {
    .keeps = HM_DNS_STATE(filter_settings),
    .configure = replace_filters,
    .start = start_filters,
    .tick = tick_filters,
    .deadline = filters_deadline,
    .fini = end_filters,
};
