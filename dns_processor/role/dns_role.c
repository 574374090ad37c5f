/* Entry points of the `dns` role. Each hook dispatches to the role's subsystems (subsystems.c). */

#include "core/conf/error_list.h"
#include "core/conf/printer.h"
#include "dns_processor/adapter/catalog_sync.h"
#include "dns_processor/protocol/messages.h"
#include "dns_processor/role/subsystems.h"
#include "dns_processor/server/filter_chain.h"
#include "dns_processor/settings/zone_options.h"

#include <hivemind/dns_requests.h>
#include <hivemind/sites.h>

static void on_check(const struct hm_conf_node *section, const struct hm_conf_node *root,
                     struct hm_conf_errors *errors)
{
    static const struct hm_name empty_name;
    HM_LOCAL(hm_dns_settings, settings);
    hm_dns_settings_read(section, root, &settings, errors);
    if (section) {
        HM_DNS_CALL_SUBSYSTEMS(check, section, errors)
        hm_dns_filters_free(
            hm_dns_filters_new(hm_conf_get(section, "filters"), 1, &empty_name, NULL, errors));
    }
}

/* ---- batching of settings changes ---- */

/* Setting changes are batched only if the node has more zones than this. */
#define UNBATCHED_ZONES_MAX 64u
#define ZONES_PER_MS        10u /* zones per millisecond of batching delay */
/* Maximum duration of a batch, in multiples of the batching delay. */
#define BATCH_DELAYS_MAX 10u

/* A batch of changes to zone settings, which is dispatched as a single change. */
struct hm_dns_settings_batch {
    hm_ms until;
    hm_ms until_max;                   /* upper bound for `until` */
    bool affects_dnssec;               /* the batch affects DNSSEC */
    char zone[HM_DNS_NAME_TEXT_BYTES]; /* the only affected zone; "" for any */
};

/* Adds a settings change to the batch if there are many zones. Each change takes time
 * proportional to the number of zones, so creating or loading thousands of zones would otherwise
 * stall the node. Returns true if the note was deferred. */
static bool batch_change(struct hm_dns *dns, const struct hm_change_note *note)
{
    struct hm_dns_settings_batch *gathered = dns->settings_batch;
    hm_ms now = hm_module_now(dns->ctx);
    hm_ms pause = dns->zones.count / ZONES_PER_MS;
    if (dns->zones.count <= UNBATCHED_ZONES_MAX || !hm_dns_is_setting(&note->scope)) {
        return false;
    }
    /* The first change after a quiet period is dispatched at the end of this event loop
     * iteration, together with the other changes of the same write. */
    bool is_first = now >= gathered->until;
    if (is_first && !dns->changes_wait) {
        gathered->until_max = now;
    }
    gathered->until = hm_min(now + pause, gathered->until_max);
    struct hm_bytes zone = hm_dns_key_zone(note->key);
    bool is_one = !hm_name_is(&note->scope, HM_DNS_SCOPE_ZONES) &&
                  (!dns->changes_wait || hm_text_is(zone, gathered->zone));
    snprintf(gathered->zone, sizeof gathered->zone, "%.*s", is_one ? (int)zone.size : 0, zone.data);
    dns->changes_wait = true;
    dns->will_reload_all_zones = gathered->zone[0] == '\0';
    struct hm_bytes option = hm_dns_key_tail(note->key);
    gathered->affects_dnssec = gathered->affects_dnssec ||
                               hm_text_is(option, HM_DNS_OPTION_DNSSEC) ||
                               hm_text_is(option, HM_DNS_OPTION_SIGNING);
    return true;
}

/* Dispatches the batch to the subsystems when it is due. An empty zone name makes them check all
 * zones. */
static void dispatch_batch(struct hm_dns *dns, hm_ms now)
{
    struct hm_dns_settings_batch *gathered = dns->settings_batch;
    HM_LOCAL(hm_buf, key);
    hm_buf_printf(&key, "%s %s", gathered->zone,
                  gathered->affects_dnssec ? HM_DNS_OPTION_DNSSEC : "");
    const struct hm_change_note note = {HM_CHANGE_RECORD, .scope = hm_name_of(HM_DNS_SCOPE_OPTIONS),
                                        .key = hm_buf_view(&key)};
    if (dns->changes_wait && now >= gathered->until) {
        /* Keep deferring changes until there is a quiet period. */
        hm_ms pause = dns->zones.count / ZONES_PER_MS;
        *gathered = (struct hm_dns_settings_batch){.until = now + pause,
                                                   .until_max = now + BATCH_DELAYS_MAX * pause};
        dns->changes_wait = false;
        dns->will_reload_all_zones = false;
        HM_DNS_CALL_SUBSYSTEMS(changed, dns, &note)
    }
}

/* ---- module hooks ---- */

/* Calls the subsystems that are due, and sets the timer for the next one. */
static void tick_subsystems(struct hm_dns *dns, hm_ms now)
{
    dispatch_batch(dns, now);
    hm_ms next = dns->changes_wait ? dns->settings_batch->until : HM_NEVER;
    for (size_t i = 0; hm_dns_subsystems[i]; i++) {
        const struct hm_dns_subsystem *part = hm_dns_subsystems[i];
        if (part->tick && part->deadline(dns) <= now) {
            part->tick(dns, now);
        }
    }
    for (size_t i = 0; hm_dns_subsystems[i]; i++) {
        if (hm_dns_subsystems[i]->tick) {
            next = hm_min(next, hm_dns_subsystems[i]->deadline(dns));
        }
    }
    hm_module_wake(dns->ctx, next);
}

/* Reads the settings of a section. */
static void read_settings(struct hm_dns *dns, const struct hm_conf_node *section, bool reload)
{
    HM_LOCAL(hm_conf_errors, left_out);
    unsigned threads = dns->settings.threads;
    hm_dns_settings_fini(&dns->settings);
    hm_dns_settings_read(section, NULL, &dns->settings, &left_out);
    if (reload) { /* the thread count is fixed, and filters have per-thread state */
        dns->settings.threads = threads;
    }
    HM_EACH(left_out.items, left_out.count, error) {
        hm_module_log(dns->ctx, HM_LOG_ERROR, "record skipped", "at=%s:%u reason=\"%s\"",
                      error->at.file, error->at.line, error->text);
    }
    hm_dns_zones_set(&dns->zones, &dns->settings, reload);
    hm_arena_fini(&dns->settings.arena);
    dns->section = left_out.count ? NULL : section;
}

/* Applies a section that on_check has accepted. If a referenced file has since become invalid,
 * adds an error to `errors` and keeps the previous state. */
static void apply_settings(struct hm_dns *dns, const struct hm_conf_node *section, bool reload,
                           struct hm_conf_errors *errors)
{
    /* If this section is unchanged, only reread the files that it refers to. A full
     * reconfiguration is slow with thousands of zones. */
    if (dns->section && hm_conf_same(dns->section, section)) {
        dns->section = section;
        hm_dns_zones_retry_writes(&dns->zones);
        HM_DNS_CALL_SUBSYSTEMS(configure, dns, section, errors)
        return;
    }
    read_settings(dns, section, reload);
    HM_DNS_CALL_SUBSYSTEMS(configure, dns, section, errors)
    HM_DNS_CALL_SUBSYSTEMS(configured, dns)
}

/* Allocates or frees the private state of a subsystem. */
static void set_state(struct hm_dns *dns, const struct hm_dns_subsystem *part, bool allocate)
{
    void **state = (void **)(void *)((char *)dns + part->keeps.at);
    if (part->keeps.size) {
        hm_free(*state);
        *state = allocate ? hm_alloc(1, part->keeps.size) : NULL;
    }
}

static enum hm_status on_init(struct hm_module_ctx *ctx, const struct hm_conf_node *section,
                              const struct hm_conf_node *, struct hm_buf *error)
{
    struct hm_dns *dns = hm_module_state(ctx);
    HM_LOCAL(hm_conf_errors, errors);
    dns->ctx = ctx;
    dns->self.name = hm_module_name(ctx);
    dns->settings_batch = hm_alloc(1, sizeof *dns->settings_batch);
    hm_dns_thread_enter();
    for (size_t i = 0; hm_dns_subsystems[i]; i++) {
        set_state(dns, hm_dns_subsystems[i], true);
    }
    HM_DNS_CALL_SUBSYSTEMS(init, dns)
    apply_settings(dns, section, false, &errors);
    hm_conf_errors_print(&errors, error);
    return errors.count == 0 ? HM_OK : HM_BAD_CONFIG;
}

static void on_reload(struct hm_module_ctx *ctx, const struct hm_conf_node *section,
                      const struct hm_conf_node *)
{
    struct hm_dns *dns = hm_module_state(ctx);
    HM_LOCAL(hm_conf_errors, errors);
    apply_settings(dns, section, true, &errors);
    if (errors.count) {
        hm_module_log(ctx, HM_LOG_ERROR, "settings unchanged", "reason=\"%s\"",
                      errors.items[0].text);
    }
    tick_subsystems(dns, hm_module_now(ctx));
}

static enum hm_status on_start(struct hm_module_ctx *ctx, struct hm_buf *error)
{
    struct hm_dns *dns = hm_module_state(ctx);
    for (size_t i = 0; hm_dns_subsystems[i]; i++) {
        const struct hm_dns_subsystem *part = hm_dns_subsystems[i];
        enum hm_status status = part->start ? part->start(dns, error) : HM_OK;
        if (status != HM_OK) {
            return status;
        }
    }
    tick_subsystems(dns, hm_module_now(ctx));
    return HM_OK;
}

static void on_change(struct hm_module_ctx *ctx, const struct hm_change_note *note)
{
    struct hm_dns *dns = hm_module_state(ctx);
    if (batch_change(dns, note)) { /* handled once, at the end of this event loop iteration */
        hm_module_wake(ctx, hm_module_now(ctx));
        return;
    }
    dns->is_in_event = true;
    HM_DNS_CALL_SUBSYSTEMS(changed, dns, note)
    tick_subsystems(dns, hm_module_now(ctx));
    dns->is_in_event = false;
}

static bool on_serves(struct hm_module_ctx *ctx)
{
    struct hm_dns *dns = hm_module_state(ctx);
    return !hm_dns_zones_wait(&dns->zones) && hm_dns_catalog_sync_serves(dns);
}

static void on_written(struct hm_module_ctx *ctx, uint64_t write, const struct hm_reply *answer)
{
    struct hm_dns *dns = hm_module_state(ctx);
    bool taken = false;
    HM_DNS_OFFER_TO_SUBSYSTEMS(taken, written, dns, write, answer)
    tick_subsystems(dns, hm_module_now(ctx));
}

static void on_answered(struct hm_module_ctx *ctx, uint64_t request_id,
                        const struct hm_reply *reply)
{
    struct hm_dns *dns = hm_module_state(ctx);
    bool taken = hm_clock_answered(&dns->clock, ctx, request_id, reply);
    HM_DNS_OFFER_TO_SUBSYSTEMS(taken, answered, dns, request_id, reply)
    tick_subsystems(dns, hm_module_now(ctx));
}

static void on_role_request(struct hm_module_ctx *ctx, const struct hm_role_request *request)
{
    struct hm_dns *dns = hm_module_state(ctx);
    bool taken = false;
    HM_DNS_OFFER_TO_SUBSYSTEMS(taken, requested, dns, request)
    tick_subsystems(dns, hm_module_now(ctx));
}

static void on_tick(struct hm_module_ctx *ctx, hm_ms now)
{
    tick_subsystems(hm_module_state(ctx), now);
}

static void on_status(struct hm_module_ctx *ctx)
{
    HM_DNS_CALL_SUBSYSTEMS(status, hm_module_state(ctx))
}

static void on_metrics(struct hm_module_ctx *ctx)
{
    HM_DNS_CALL_SUBSYSTEMS(metrics, hm_module_state(ctx))
}

static void on_fini(struct hm_module_ctx *ctx)
{
    struct hm_dns *dns = hm_module_state(ctx);
    if (!dns->ctx) {
        return; /* the module was never initialized */
    }
    if (dns->server) { /* stop the server first, because its threads use data of the subsystems */
        hm_dns_server_stop(dns->server);
    }
    HM_DNS_CALL_SUBSYSTEMS(fini, dns)
    for (size_t i = 0; hm_dns_subsystems[i]; i++) {
        set_state(dns, hm_dns_subsystems[i], false);
    }
    hm_free(dns->settings_batch);
    hm_dns_zones_fini(&dns->zones);
    hm_dns_settings_fini(&dns->settings);
    hm_dns_thread_leave();
}

/* The handler authorizes the requests for ACME challenges, because the required privilege depends
 * on the sender's role. */
static const struct hm_request_type requests[] = {
    {HM_DNS_REQUEST_ZONES, "list zones", HM_SENT_BY_MEMBER, HM_ACCESS_ANY},
    {HM_DNS_REQUEST_CONTENT, "zone content", HM_SENT_BY_MEMBER, HM_ACCESS_ANY},
    {HM_DNS_REQUEST_RECORDS, "list records", HM_SENT_BY_MEMBER, HM_ACCESS_ANY},
    {HM_DNS_REQUEST_WHY, "explain", HM_SENT_BY_MEMBER, HM_ACCESS_ANY},
    {HM_DNS_REQUEST_CHECK_IMPORT, "check import", HM_SENT_BY_MEMBER, HM_ACCESS_ANY},
    {HM_DNS_REQUEST_FORGET, "delete zone", HM_SENT_BY_MEMBER, HM_ACCESS_COMMAND},
    {HM_DNS_REQUEST_EDIT, "edit records", HM_SENT_BY_MEMBER, HM_ACCESS_COMMAND},
    {HM_DNS_REQUEST_IMPORT, "import", HM_SENT_BY_MEMBER, HM_ACCESS_COMMAND},
    {HM_DNS_REQUEST_SERIAL, "set serial", HM_SENT_BY_MEMBER, HM_ACCESS_COMMAND},
    {HM_DNS_REQUEST_COMMIT, "commit zone", HM_SENT_BY_MEMBER, HM_ACCESS_COMMAND},
    {HM_DNS_REQUEST_CHALLENGE, "ACME challenge", HM_SENT_BY_MODULE, HM_ACCESS_ANY},
    {HM_DNS_REQUEST_SECRET, "secret", HM_SENT_BY_PEER, HM_ACCESS_ANY},
    {HM_DNS_REQUEST_ANNOUNCED, "shadowed records", HM_SENT_BY_MEMBER, HM_ACCESS_ANY},
    {HM_DNS_REQUEST_CLAIMS, "rejected virtual hosts", HM_SENT_BY_MEMBER, HM_ACCESS_ANY},
    {HM_DNS_REQUEST_TRANSFERS, "transfer states", HM_SENT_BY_MEMBER, HM_ACCESS_ANY},
    {HM_DNS_REQUEST_VHOSTS, "explain virtual hosts", HM_SENT_BY_MEMBER, HM_ACCESS_ANY},
    {HM_DNS_REQUEST_SERVED, "check propagation", HM_SENT_BY_MEMBER, HM_ACCESS_ANY},
    {HM_DNS_REQUEST_MISSING_ZONE, "compare zones", HM_SENT_BY_MEMBER, HM_ACCESS_ANY},
#define PLUGIN_REQUEST(...) {__VA_ARGS__},
#include "dns_processor/plugin_rows.def"
    {0},
};

static const char *const provided_roles[] = {HM_DNS_ROLE, NULL};
static const char *const required_roles[] = {"control", NULL};
/* nginx nodes may request ACME challenge records (HM_DNS_REQUEST_CHALLENGE). */
static const char *const tracked_roles[] = {HM_DNS_ROLE, HM_NGINX_ROLE, NULL};

extern const struct hm_module hm_module;

const struct hm_module hm_module = {
    .abi = HM_MODULE_ABI,
    .kind = HM_MODULE_ROLE,
    .name = HM_DNS_ROLE,
    .roles = provided_roles,
    .required_roles = required_roles,
    .tracked_roles = tracked_roles,
    .feeds = HM_FEEDS_STATE | HM_FEEDS_CACHED,
    .schema = &hm_dns_schema,
    .state_size = sizeof(struct hm_dns),
    .check = on_check,
    .init = on_init,
    .start = on_start,
    .reload = on_reload,
    .change = on_change,
    .is_serving = on_serves,
    .requests = requests,
    .role_request = on_role_request,
    .role_reply = on_answered,
    .written = on_written,
    .tick = on_tick,
    .status = on_status,
    .metrics = on_metrics,
    .fini = on_fini,
};
