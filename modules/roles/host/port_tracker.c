#include "modules/roles/host/port_tracker.h"

#include "core/base/hash.h"
#include "core/base/words.h"
#include "core/private_api/notice_calls.h"
#include "modules/roles/host/health_checks/port_scanner.h"
#include "modules/roles/host/host.h"
#include "modules/roles/host/port_history_file.h"

#include <stdlib.h>

static constexpr hm_ms SCAN_POLL_MS = 10;

void hm_port_tracker_init(struct hm_host *host)
{
    if (host->checks.scanner) {
        host->ports.scanner = hm_port_scanner_copy(host->checks.scanner);
    }
}

void hm_port_tracker_fini(struct hm_host *host)
{
    hm_port_scanner_free(host->ports.scanner);
    hm_buf_fini(&host->ports.saved);
}

/* ---- neighbors ---- */

static bool is_udp(const struct hm_host_service *own)
{
    return HM_FIND(own->service.tags, own->service.tags_count, tag,
                   hm_name_is(&tag->name, HM_UDP_TAG)) != nullptr;
}

static bool are_neighbors(const struct hm_host *host, const struct hm_host_service *a,
                          const struct hm_host_service *b)
{
    if (a->application_port != b->application_port ||
        hm_name_equal_nocase(&a->service.name, &b->service.name) || is_udp(a) != is_udp(b)) {
        return false;
    }
    if (hm_host_is_crash_remnant(a) || hm_host_is_crash_remnant(b)) {
        return false;
    }
    const struct hm_application first = hm_host_application(host, &a->service);
    const struct hm_application second = hm_host_application(host, &b->service);
    return hm_application_is_shared(&first, &second);
}

/* Iterates over the neighbors of `own`. Start with `*cursor` 0. Returns nullptr at the end. */
static struct hm_host_service *next_neighbor(const struct hm_host *host,
                                             const struct hm_host_service *own, size_t *cursor)
{
    const struct hm_host_services *services = &host->settings.services;
    while (*cursor < services->count) {
        struct hm_host_service *other = services->items[(*cursor)++];
        if (are_neighbors(host, own, other)) {
            return other;
        }
    }
    return nullptr;
}

static uint32_t hash_name(const struct hm_host_service *own)
{
    const struct hm_name name = hm_name_lower(&own->service.name);
    return hm_crc32c(0, hm_name_bytes(&name));
}

static bool lists_partner(const struct hm_port_history *history, uint32_t hash)
{
    return history->partner_count == HM_PORT_PARTNERS_MAX ||
           HM_FIND(history->partners, history->partner_count, partner, *partner == hash);
}

static bool are_partners(const struct hm_host_service *a, const struct hm_host_service *b)
{
    return lists_partner(&a->history, hash_name(b)) || lists_partner(&b->history, hash_name(a));
}

static void add_partner(struct hm_host_service *own, const struct hm_host_service *other)
{
    uint32_t hash = hash_name(other);
    if (!lists_partner(&own->history, hash)) {
        own->history.partners[own->history.partner_count++] = hash;
    }
}

/* Both services keep the entry, so that either can be withdrawn and return. */
static void make_partners(struct hm_host_service *a, struct hm_host_service *b)
{
    add_partner(a, b);
    add_partner(b, a);
}

/* The container engine reports when a container stops, so a container leaves no stale instance. */
static bool has_lost_port_to(const struct hm_host_service *old, const struct hm_host_service *own)
{
    return old->history.is_lost && !hm_host_container(old) && !are_partners(old, own);
}

/* ---- scans ---- */

static void queue_scan(struct hm_host_service *own)
{
    if (!own->history.is_lost && !hm_host_container(own)) {
        own->history.scan = HM_PORT_SCAN_QUEUED; /* a running scan may be outdated */
    }
}

static void start_scan(struct hm_host *host)
{
    struct hm_port_query *queries = nullptr;
    size_t count = 0;
    HM_EACH(host->settings.services.items, host->settings.services.count, item) {
        struct hm_host_service *own = *item;
        if (own->history.scan == HM_PORT_SCAN_QUEUED) {
            own->history.scan = HM_PORT_SCAN_RUNNING;
            own->history.query_index = (uint32_t)count;
            HM_APPEND(queries, count) = (struct hm_port_query){
                .addrs = {hm_host_application(host, &own->service).listener},
                .addr_count = 1,
                .udp_only = is_udp(own),
                .lists_sockets = true,
                /* The other queries must all have the host's address. */
                .may_be_remote =
                    !hm_addr_is_none(&own->address) || own->application_port != own->service.port,
            };
        }
    }
    if (count > 0) {
        host->ports.is_scanning = true;
        hm_port_scanner_start(host->ports.scanner, queries, count);
    }
}

/* One remaining socket suffices, because the workers of an application with SO_REUSEPORT come and
 * go. */
static void compare_sockets(struct hm_host_service *own, const struct hm_socket_set *current)
{
    struct hm_port_history *history = &own->history;
    if (history->sockets.count == 0) {
        history->sockets = *current;
        /* Otherwise a service that has ended would adopt the sockets of the next application. */
        history->is_lost |= current->count == 0 && hm_check_is_closed(own->check);
    } else if (!hm_socket_sets_overlap(&history->sockets, current)) {
        history->is_lost = true;
    }
}

static void collect_scan(struct hm_host *host)
{
    struct hm_port_scan scan;
    if (!host->ports.is_scanning || !hm_port_scanner_collect(host->ports.scanner, 0, &scan)) {
        return;
    }
    host->ports.is_scanning = false;
    host->ports.has_changed = true;
    HM_EACH(host->settings.services.items, host->settings.services.count, item) {
        struct hm_port_history *history = &(*item)->history;
        if (history->scan == HM_PORT_SCAN_RUNNING) {
            history->scan = HM_PORT_SCAN_NONE;
            if (scan.queries) {
                compare_sockets(*item, &scan.queries[history->query_index].sockets);
            }
        }
    }
}

/* ---- histories ---- */

/* Returns true if the service's port has opened or closed. */
static bool follow_health(struct hm_host_service *own)
{
    struct hm_port_history *history = &own->history;
    enum hm_health health = own->check ? hm_check_health(own->check) : HM_HEALTH_UNKNOWN;
    bool is_closed = hm_check_is_closed(own->check);
    bool was_passing = history->is_passing;
    history->is_passing = health == HM_HEALTH_PASSING && !is_closed;
    if (history->is_open && is_closed) {
        history->is_open = false;
        history->is_lost = true;
        return true;
    }
    if (was_passing || !history->is_passing) {
        return false;
    }
    history->is_open = true;
    if (hm_host_container(own) && history->is_lost) {
        hm_port_history_renew(history);
    } else if (history->sockets.count == 0) {
        queue_scan(own);
    }
    return true;
}

static void begin_comparison(const struct hm_host *host, struct hm_host_service *own)
{
    struct hm_host_service *other;
    own->history.comparison = HM_PORT_COMPARISON_DONE;
    queue_scan(own);
    for (size_t cursor = 0; (other = next_neighbor(host, own, &cursor));) {
        own->history.comparison = HM_PORT_COMPARISON_RUNNING;
        queue_scan(other);
    }
}

static void try_to_end_comparison(const struct hm_host *host, struct hm_host_service *own)
{
    struct hm_host_service *other;
    for (size_t cursor = 0; (other = next_neighbor(host, own, &cursor));) {
        if (other->history.scan != HM_PORT_SCAN_NONE) {
            return;
        }
    }
    own->history.comparison = HM_PORT_COMPARISON_DONE;
    for (size_t cursor = 0; (other = next_neighbor(host, own, &cursor));) {
        if (!other->history.is_lost) {
            make_partners(own, other);
        }
    }
}

/* ---- containers on lost ports ---- */

static bool is_displaced(const struct hm_host *host, const struct hm_host_service *own)
{
    const struct hm_host_service *other;
    for (size_t cursor = 0; (other = next_neighbor(host, own, &cursor));) {
        bool has_taken_port = !other->history.is_lost || own->history.is_displaced;
        if (hm_host_container(other) && has_taken_port && has_lost_port_to(own, other)) {
            return true;
        }
    }
    return false;
}

static void raise_notice(const struct hm_host *host, const struct hm_host_service *own)
{
    const struct hm_notice notice =
        hm_notice_make(HM_NOTICE_LOST_PORT, hm_name_bytes(&own->service.name), (struct hm_addr){},
                       (struct hm_bytes){});
    hm_module_raise_notice(host->ctx, &notice);
}

void hm_port_tracker_raise_notices(const struct hm_host *host)
{
    HM_EACH(host->settings.services.items, host->settings.services.count, own) {
        if ((*own)->history.is_displaced) {
            raise_notice(host, *own);
        }
    }
}

/* Runs at every tick, so a bitmap limits the search for neighbors to the ports of containers. */
static bool update_displacements(const struct hm_host *host)
{
    const struct hm_host_services *services = &host->settings.services;
    uint8_t container_ports[(UINT16_MAX + 1) / 8] = {};
    bool has_changed = false;
    HM_EACH(services->items, services->count, own) {
        uint16_t port = (*own)->application_port;
        if (hm_host_container(*own)) {
            container_ports[port / 8] |= (uint8_t)(1u << port % 8);
        }
    }
    HM_EACH(services->items, services->count, own) {
        struct hm_port_history *history = &(*own)->history;
        uint16_t port = (*own)->application_port;
        bool has_container = container_ports[port / 8] & 1u << port % 8;
        bool was_displaced = history->is_displaced;
        history->is_displaced = history->is_lost && has_container && is_displaced(host, *own);
        if (history->is_displaced && !was_displaced) {
            raise_notice(host, *own);
        }
        has_changed |= history->is_displaced != was_displaced;
    }
    return has_changed;
}

bool hm_port_tracker_update(struct hm_host *host)
{
    struct hm_port_tracker *tracker = &host->ports;
    const struct hm_host_services *services = &host->settings.services;
    if (!tracker->scanner) {
        return false;
    }
    collect_scan(host);
    HM_EACH(services->items, services->count, own) {
        tracker->has_changed |= follow_health(*own);
        if ((*own)->history.comparison == HM_PORT_COMPARISON_DUE) {
            tracker->has_changed = true;
            begin_comparison(host, *own);
        }
    }
    if (!tracker->is_scanning) {
        start_scan(host);
        collect_scan(host);
    }
    HM_EACH(services->items, services->count, own) {
        if ((*own)->history.comparison == HM_PORT_COMPARISON_RUNNING) {
            try_to_end_comparison(host, *own);
        }
    }
    bool has_displaced = update_displacements(host);
    tracker->has_changed |= has_displaced;
    /* During a scan, a renewed history has no sockets, and each renewal would cause two writes. */
    if (tracker->has_changed && !tracker->is_scanning && !host->undecided) {
        tracker->has_changed = false;
        hm_port_history_file_save(host);
    }
    return has_displaced;
}

void hm_port_tracker_restore(struct hm_host *host)
{
    hm_port_history_file_restore(host);
    HM_EACH(host->settings.services.items, host->settings.services.count, own) {
        if ((*own)->history.comparison != HM_PORT_COMPARISON_DUE) {
            continue;
        }
        struct hm_host_service *other;
        for (size_t cursor = 0; (other = next_neighbor(host, *own, &cursor));) {
            make_partners(*own, other);
        }
    }
    hm_port_tracker_raise_notices(host);
}

hm_ms hm_port_tracker_deadline(const struct hm_host *host)
{
    return host->ports.is_scanning ? hm_module_now(host->ctx) + SCAN_POLL_MS : HM_NEVER;
}

static const struct hm_host_service *find_previous_owner(const struct hm_host *host,
                                                         const struct hm_host_service *own)
{
    const struct hm_host_service *other;
    for (size_t cursor = 0; (other = next_neighbor(host, own, &cursor));) {
        if (has_lost_port_to(other, own)) {
            return other;
        }
    }
    return nullptr;
}

void hm_port_tracker_on_request(const struct hm_host *host, const struct hm_role_request *request)
{
    struct hm_bytes words = request->body;
    struct hm_name service;
    struct hm_name port_text;
    HM_LOCAL(hm_buf, body);
    if (!hm_text_name(&words, &service) || !hm_text_name(&words, &port_text)) {
        hm_module_reply(host->ctx, request->token, &(struct hm_reply){.status = HM_BAD_ARGUMENT});
        return;
    }
    unsigned long port = strtoul(port_text.text, nullptr, 10);
    HM_EACH(host->settings.services.items, host->settings.services.count, own) {
        bool is_selected =
            (*own)->service.port == port && hm_name_equal_nocase(&(*own)->service.name, &service);
        const struct hm_host_service *old = is_selected ? find_previous_owner(host, *own) : nullptr;
        if (old) {
            hm_buf_printf(&body, "%s %u", old->service.name.text, old->service.port);
            break;
        }
    }
    hm_module_reply(host->ctx, request->token, &(struct hm_reply){.body = hm_buf_view(&body)});
}
