#include "dns_processor/role/listen_addresses.h"

#include "dns_processor/role/machine_addresses.h"
#include "dns_processor/role/subsystems.h"
#include "dns_processor/server/socket.h"
#include "dns_processor/server/socket_handover.h"

#include <hivemind/system.h>

#include <string.h>

#define POLL_INTERVAL_MS 1000u /* interval for polling local addresses, such as new VIPs */
/* A missing address is removed from the records after this time. */
#define ADDRESS_GRACE_MS 60000u
/* Maximum time to hold queries at startup while the zones load. After that, queries get SERVFAIL
 * so that resolvers try another server, which they would do anyway after 5 s. */
#define HOLD_MS 3000u
/* Replaces HOLD_MS once the zones have been loaded from disk. */
#define HOLD_COPY_MS 500u
/* How long to leave another DNS server's address free, in case that server is restarting. */
#define RESTART_MS 30000u
/* Closing an address waits for systemd. After this time, the next poll closes the others. */
#define CLOSE_MS 50u

struct refused_address {
    struct hm_addr addr;
    hm_ms taken_at; /* last time another process had the address; 0: never */
};

struct hm_dns_listen_addresses {
    /* Set if the configuration lists the addresses. Otherwise the machine's addresses are used. */
    bool configured;
    struct hm_address_cache *machine;
    bool was_at_limit;               /* the last result of is_at_address_limit */
    struct refused_address *refused; /* addresses that could not be opened */
    size_t refused_count;
    hm_ms fewer_since; /* since when an address of `dns->self` is missing, or HM_NEVER */
    /* Deadline for answering the queries held during startup; HM_NEVER once they are released. */
    hm_ms hold_until;
    /* Next time to poll the machine's addresses; HM_NEVER if polling is not needed. */
    hm_ms next_check_at;
};

/* For `dig @127.0.0.1`, besides the machine's addresses. */
static const struct hm_addr loopback = {.family = 4, .ip = {127, 0, 0, 1}, .port = HM_DNS_PORT};

static enum hm_status start_server(struct hm_dns *dns, struct hm_buf *error)
{
    const struct hm_dns_settings *settings = &dns->settings;
    struct hm_dns_server_config config = {
        .map = dns->map,
        .threads = settings->threads,
        .udp_payload = settings->udp_payload,
        .tcp_connections = settings->tcp_connections,
        .tcp_idle_ms = settings->tcp_idle_ms,
        .io = hm_module_io(dns->ctx),
        .transfer_handler = dns->transfer_handler,
        .updater = dns->updater,
        .notify_handler = dns->notify_handler,
        .refusal_handler = dns->refusal_handler,
        .starts_paused = true,
    };
    return hm_dns_server_start(&config, error, &dns->server);
}

static bool is_among(const struct hm_addr *list, size_t count, const struct hm_addr *addr)
{
    return HM_FIND(list, count, one, hm_addr_equal(one, addr)) != NULL;
}

/* Returns true if the server follows the machine's addresses, and their list may be incomplete. The
 * list is bounded, because every thread reads one socket for each address. */
static bool is_at_address_limit(const struct hm_dns *dns)
{
    const struct hm_dns_listen_addresses *listening = dns->listen_addresses;
    return !listening->configured && !hm_addr_is_loopback(hm_module_address(dns->ctx)) &&
           hm_address_cache_list(listening->machine)->count == HM_ROUTE_LINK_ADDRS_MAX;
}

static void warn_of_address_limit(struct hm_dns *dns)
{
    bool is_at_limit = is_at_address_limit(dns);
    if (is_at_limit && !dns->listen_addresses->was_at_limit) {
        hm_module_log(dns->ctx, HM_LOG_WARN, "dns address limit reached",
                      "limit=%d next=\"further addresses of this machine get no DNS service; set "
                      "dns.listen\"",
                      HM_ROUTE_LINK_ADDRS_MAX);
    }
    dns->listen_addresses->was_at_limit = is_at_limit;
}

/* Lists the addresses to listen on: the configured addresses, or else the machine's addresses,
 * or the node's address if that is a loopback address. */
static size_t wanted_addresses(const struct hm_dns *dns, struct hm_addr **out)
{
    const struct hm_addr *own = hm_module_address(dns->ctx);
    if (dns->listen_addresses->configured) {
        size_t count = dns->settings.listen_count;
        *out = hm_alloc(count, sizeof **out);
        memcpy(*out, dns->settings.listen, count * sizeof **out);
        return count;
    }
    if (!hm_addr_is_loopback(own)) {
        const struct hm_link_list *machine = hm_address_cache_list(dns->listen_addresses->machine);
        size_t count = hm_dns_machine_addresses(machine, own, HM_DNS_PORT, out);
        struct hm_addr required = *own;
        required.port = HM_DNS_PORT;
        if (is_at_address_limit(dns) && !is_among(*out, count, &required)) {
            count = hm_min(count, HM_ROUTE_LINK_ADDRS_MAX - 1);
            (*out)[count++] = required;
        }
        return count;
    }
    *out = hm_alloc(1, sizeof **out);
    **out = *own;
    (*out)->port = HM_DNS_PORT;
    return 1;
}

static bool listens_at(const struct hm_dns_server *server, const struct hm_addr *addr)
{
    bool found = false;
    for (size_t i = 0; i < hm_dns_server_address_count(server) && !found; i++) {
        struct hm_addr at = hm_dns_server_address(server, i);
        found = hm_addr_equal(&at, addr);
    }
    return found;
}

/* Opens an address. A failure is logged once, and tried again at every check. */
static enum hm_status open_address(struct hm_dns *dns, struct refused_address *one,
                                   struct hm_buf *error)
{
    const struct hm_dns_listen_addresses *listening = dns->listen_addresses;
    const struct hm_addr *addr = &one->addr;
    const struct refused_address *reported = HM_FIND(listening->refused, listening->refused_count,
                                                     before, hm_addr_equal(&before->addr, addr));
    hm_ms now = hm_module_now(dns->ctx);
    one->taken_at = reported ? reported->taken_at : 0;
    if (one->taken_at && now < one->taken_at + RESTART_MS) {
        struct hm_addr at = *addr;
        HM_AUTO_CLOSE int fd = hm_dns_socket_udp(&at, true, NULL);
        if (fd < 0) {
            one->taken_at = now;
        }
        return HM_BUSY;
    }
    enum hm_status status = hm_dns_server_open(dns->server, addr, reported ? NULL : error);
    one->taken_at = status == HM_BUSY ? now : 0;
    if (status == HM_OK && hm_dns_machine_has(addr)) {
        hm_module_log(dns->ctx, HM_LOG_INFO, "dns listening", "addr=%s", HM_ADDR_TEXT(addr));
    } else if (status == HM_OK) {
        hm_module_log(dns->ctx, HM_LOG_WARN, "dns address not assigned yet",
                      "addr=%s next=\"serves queries when this machine gets the address\"",
                      HM_ADDR_TEXT(addr));
    } else if (!reported) {
        hm_module_log(dns->ctx, HM_LOG_WARN, "dns cannot listen", "addr=%s reason=\"%.*s\"",
                      HM_ADDR_TEXT(addr), HM_TEXT(*error));
    }
    return status;
}

static void close_gone(struct hm_dns_server *server, const struct hm_addr *addresses, size_t count)
{
    hm_ms deadline = hm_now_ms() + CLOSE_MS;
    for (size_t i = hm_dns_server_address_count(server); i-- > 0 && hm_now_ms() < deadline;) {
        struct hm_addr addr = hm_dns_server_address(server, i);
        if (!is_among(addresses, count, &addr) && !hm_addr_equal(&addr, &loopback)) {
            hm_dns_server_close(server, i);
        }
    }
}

static void log_not_listening(struct hm_module_ctx *ctx, const struct hm_buf *error)
{
    hm_module_log(ctx, HM_LOG_ERROR, "dns server cannot start", "reason=\"%.*s\"", HM_TEXT(*error));
}

/* Opens and closes sockets to match the wanted addresses. An address that is in use, or still in
 * IPv6 duplicate address detection, does not affect the others. Logs the reason and fails if no
 * address can be opened or no thread can be started. */
static enum hm_status follow_addresses(struct hm_dns *dns, struct hm_buf *error)
{
    struct hm_dns_listen_addresses *listening = dns->listen_addresses;
    struct hm_addr *addresses = NULL;
    size_t count = wanted_addresses(dns, &addresses);
    struct refused_address *refused = hm_alloc(count, sizeof *refused);
    size_t refused_count = 0;
    enum hm_status status = HM_OK;
    warn_of_address_limit(dns);
    if (!listening->configured) {
        close_gone(dns->server, addresses, count);
    }
    for (size_t i = 0; i < count; i++) {
        struct refused_address *one = &refused[refused_count];
        one->addr = addresses[i];
        enum hm_status opened =
            listens_at(dns->server, &one->addr) ? HM_OK : open_address(dns, one, error);
        if (opened != HM_OK) {
            status = opened;
            refused_count++;
        }
    }
    hm_free(addresses);
    hm_free(listening->refused);
    listening->refused = refused;
    listening->refused_count = refused_count;
    if (refused_count > 0 && refused_count == count) {
        return status;
    }
    hm_buf_clear(error);
    status = hm_dns_server_run(dns->server, error);
    if (status != HM_OK) {
        log_not_listening(dns->ctx, error);
    }
    return status;
}

/* Also listens on 127.0.0.1, unless another local DNS server does. This is tried only at
 * startup, so that the other server finds its address free after a restart. */
static void open_loopback(struct hm_dns *dns)
{
    if (!hm_addr_is_loopback(hm_module_address(dns->ctx)) &&
        hm_dns_server_open(dns->server, &loopback, NULL) == HM_OK) {
        hm_module_log(dns->ctx, HM_LOG_INFO, "dns listening", "addr=%s", HM_ADDR_TEXT(&loopback));
    }
}

/* ---- addresses for other machines ---- */

/* Lists the addresses at which the server listens. The caller frees them. */
static struct hm_addr *list_addresses(const struct hm_dns_server *server, size_t *count)
{
    *count = hm_dns_server_address_count(server);
    struct hm_addr *listen = hm_alloc(*count, sizeof *listen);
    for (size_t i = 0; i < *count; i++) {
        listen[i] = hm_dns_server_address(server, i);
    }
    return listen;
}

bool hm_dns_listening_source(const struct hm_dns *dns, const struct hm_addr *to,
                             struct hm_addr *out)
{
    size_t count;
    if (!dns->server || !dns->listen_addresses->configured || hm_addr_is_loopback(to)) {
        return false;
    }
    HM_AUTO_FREE struct hm_addr *listen = list_addresses(dns->server, &count);
    return hm_dns_socket_source(listen, count, to, out);
}

/* Returns true if `other` contains every address in `list`. */
static bool is_within(const struct hm_addr *list, size_t count, const struct hm_addr *other,
                      size_t other_count)
{
    return !HM_FIND(list, count, one, !is_among(other, other_count, one));
}

/* Updates the published addresses. A new address is added immediately. A missing address is
 * removed after ADDRESS_GRACE_MS, so that a brief link failure does not change every zone. */
static bool update_reached(struct hm_dns *dns)
{
    struct hm_dns_listen_addresses *listening = dns->listen_addresses;
    struct hm_dns_self *self = &dns->self;
    hm_ms now = hm_module_now(dns->ctx);
    struct hm_addr *fresh;
    size_t count;
    struct hm_addr *listen = list_addresses(dns->server, &count);
    count = hm_dns_reachable_addresses(hm_address_cache_list(listening->machine), listen, count,
                                       listening->configured, hm_module_address(dns->ctx), &fresh);
    hm_free(listen);
    bool lost = !is_within(self->addresses, self->address_count, fresh, count);
    bool found = !is_within(fresh, count, self->addresses, self->address_count);
    if (!lost) {
        listening->fewer_since = HM_NEVER;
    } else if (listening->fewer_since == HM_NEVER) {
        listening->fewer_since = now;
    }
    bool stays_away = lost && count > 0 && now - listening->fewer_since >= ADDRESS_GRACE_MS;
    if (!found && !stays_away) {
        hm_free(fresh);
        return false;
    }
    hm_free(self->addresses);
    self->addresses = fresh;
    self->address_count = count;
    listening->fewer_since = HM_NEVER;
    return true;
}

/* ---- role hooks ---- */

/* Closes sockets of the previous process for addresses that this node does not use. */
static void drop_others(const struct hm_dns *dns)
{
    HM_AUTO_FREE struct hm_addr *addresses = NULL;
    size_t count = wanted_addresses(dns, &addresses);
    if (!dns->listen_addresses->configured) {
        HM_APPEND(addresses, count) = loopback;
    }
    hm_dns_handover_drop_others(hm_module_io(dns->ctx), addresses, count);
}

static bool follows_machine(const struct hm_dns *dns)
{
    bool follows = !dns->listen_addresses->configured || dns->listen_addresses->refused_count;
    for (size_t i = 0; i < hm_dns_server_address_count(dns->server) && !follows; i++) {
        struct hm_addr at = hm_dns_server_address(dns->server, i);
        follows = hm_addr_reach(&at) == HM_REACH_NONE; /* true for the wildcard address */
    }
    return follows;
}

static enum hm_status start_listening(struct hm_dns *dns, struct hm_buf *error)
{
    struct hm_dns_listen_addresses *listening = dns->listen_addresses;
    struct hm_module_ctx *ctx = dns->ctx;
    if (!hm_module_io(ctx)) {
        return HM_OK;
    }
    listening->configured = dns->settings.listen_count > 0;
    listening->fewer_since = HM_NEVER;
    listening->machine = hm_address_cache_new();
    drop_others(dns);
    enum hm_status status = start_server(dns, error);
    if (status == HM_OK && !listening->configured) {
        open_loopback(dns);
    }
    if (status == HM_OK) {
        status = follow_addresses(dns, error);
        if (status == HM_BUSY) {
            /* Another DNS server bound the addresses first, for example one installed since the
             * last start. Do not let that block the node's other roles. */
            hm_buf_clear(error);
            status = hm_dns_server_run(dns->server, error);
        }
    }
    if (status == HM_OK) {
        listening->hold_until = hm_module_now(ctx) + HOLD_MS;
        (void)update_reached(dns);
        listening->next_check_at =
            follows_machine(dns) ? hm_module_now(ctx) + POLL_INTERVAL_MS : HM_NEVER;
    }
    return status;
}

void hm_dns_listening_answer(struct hm_dns *dns)
{
    HM_LOCAL(hm_buf, error);
    if (dns->server) {
        dns->listen_addresses->hold_until = HM_NEVER;
    }
    if (dns->server && hm_dns_server_holds(dns->server) &&
        hm_dns_server_release(dns->server, &error) != HM_OK) {
        log_not_listening(dns->ctx, &error);
    }
}

void hm_dns_listening_answer_soon(struct hm_dns *dns)
{
    if (dns->server) {
        dns->listen_addresses->hold_until =
            hm_min(dns->listen_addresses->hold_until, hm_module_now(dns->ctx) + HOLD_COPY_MS);
    }
}

static hm_ms listening_deadline(const struct hm_dns *dns)
{
    const struct hm_dns_listen_addresses *listening = dns->listen_addresses;
    return dns->server ? hm_min(listening->next_check_at, listening->hold_until) : HM_NEVER;
}

static void poll_addresses(struct hm_dns *dns, hm_ms now)
{
    struct hm_dns_listen_addresses *listening = dns->listen_addresses;
    if (now >= listening->hold_until) {
        hm_dns_listening_answer(dns);
    }
    if (now < listening->next_check_at) {
        return;
    }
    listening->next_check_at = now + POLL_INTERVAL_MS;
    hm_address_cache_update(listening->machine);
    if (!listening->configured || listening->refused_count) {
        HM_LOCAL(hm_buf, error);
        (void)follow_addresses(dns, &error);
    }
    if (update_reached(dns)) {
        dns->zones.write_at = 0; /* the zone server records contain these addresses */
    }
}

static void append_address(struct hm_buf *list, const struct hm_addr *addr)
{
    hm_buf_printf(list, "%s%s", list->size ? ", " : "", HM_ADDR_TEXT(addr));
}

/* Reports `listen` addresses that the machine does not have (a standby address or a typo), and
 * addresses that another process is using. */
static void report_missing_addresses(struct hm_dns *dns)
{
    const struct hm_dns_listen_addresses *listening = dns->listen_addresses;
    HM_LOCAL(hm_buf, absent);
    HM_LOCAL(hm_buf, refused);
    for (size_t i = 0; i < dns->settings.listen_count; i++) {
        if (!hm_dns_machine_has(&dns->settings.listen[i])) {
            append_address(&absent, &dns->settings.listen[i]);
        }
    }
    for (size_t i = 0; i < listening->refused_count; i++) {
        append_address(&refused, &listening->refused[i].addr);
    }
    if (absent.size) {
        hm_module_status_field(dns->ctx, "dns.listen.absent",
                               "%.*s: not currently assigned to this machine", HM_TEXT(absent));
    }
    if (listening->was_at_limit) {
        hm_module_status_field(
            dns->ctx, "dns.listen.limit",
            "limit reached: the DNS server listens only on the first %d addresses of this machine",
            HM_ROUTE_LINK_ADDRS_MAX);
    }
    if (refused.size) {
        hm_module_status_field(
            dns->ctx, "dns.listen.refused",
            "%.*s: in use by another process; run `hivemind doctor` to identify it",
            HM_TEXT(refused));
    }
}

static void report_status_fields(struct hm_dns *dns)
{
    if (!dns->server) {
        return;
    }
    report_missing_addresses(dns);
    struct hm_dns_counters counters = hm_dns_server_counters(dns->server);
    const struct {
        const char *name;
        uint64_t value;
    } details[] = {
        {"dns.queries", hm_dns_counters_queries(&counters)},
        {"dns.over_tcp", counters.over_tcp},
        {"dns.truncated", counters.truncated},
        {"dns.dropped", counters.dropped},
        {"dns.filter_dropped", counters.withheld},
        {"dns.nxdomain", hm_dns_counters_of(&counters, HM_DNS_NXDOMAIN)},
        {"dns.refused", hm_dns_counters_of(&counters, HM_DNS_REFUSED)},
        {"dns.formerr", hm_dns_counters_of(&counters, HM_DNS_FORMERR)},
        {"dns.servfail", hm_dns_counters_of(&counters, HM_DNS_SERVFAIL)},
    };
    for (size_t i = 0; i < HM_COUNT(details); i++) {
        hm_module_status_field(dns->ctx, details[i].name, "%llu",
                               (unsigned long long)details[i].value);
    }
}

static void end_listening(struct hm_dns *dns)
{
    hm_address_cache_free(dns->listen_addresses->machine);
    hm_free(dns->listen_addresses->refused);
    hm_free(dns->self.addresses);
}

const struct hm_dns_subsystem hm_dns_subsystem_listen_addresses = {
    .keeps = HM_DNS_STATE(listen_addresses),
    .start = start_listening,
    .tick = poll_addresses,
    .deadline = listening_deadline,
    .status = report_status_fields,
    .fini = end_listening,
};
