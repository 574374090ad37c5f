#include "core/io/daemon/address_monitor.h"

#include "core/base/log_fields.h"
#include "core/io/control_socket/control_socket.h"
#include "core/io/daemon/address_selection.h"
#include "core/io/daemon/join_routes.h"
#include "core/io/daemon/standby.h"
#include "core/io/disk/disk.h"
#include "core/io/os/loop_handles.h"
#include "core/io/os/text_file.h"
#include "core/node/node.h"
#include "core/state/view/view.h"

#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

/* Longest wait for names at the start, in case the name server does not answer. */
#define NAMES_WAIT_MS 1000u
#define CHANGED_MS    300u /* delay after a change of addresses, since routes follow the address */
/* Delay before leaving a lost address, since a renewed lease may remove the address for a
 * moment. */
#define LOST_MS 1000u
/* Polling interval without an address; route changes are not reported. */
#define POLL_INTERVAL_MS 1000u

#define JOINING_MS   2000u
#define SLOW_POLL_MS 5000u
#define WHY_BYTES    256

struct hm_address_monitor {
    uv_loop_t *loop;
    struct hm_address_monitor_config config;
    struct hm_key key;
    enum hm_log_level log_level;
    struct hm_sockets adopted; /* sockets that the caller opened; `udp` is 0 if there are none */
    int lock;                  /* lock on the data directory, held between daemons too; -1: none */
    int control_fd;            /* the control socket, kept open between daemons too; -1: none */
    struct hm_addr last;       /* address of the last run, or the one that the node moves to */
    /* The address whose loss made the node move; none: there was no such move. The node returns to
     * this address, even as a member, when the route to the nodes in `join` uses it again. */
    struct hm_addr abandoned;
    struct hm_join_routes *routes;
    hm_ms routes_at; /* time of the last lookup */
    int watch_fd;
    struct hm_watch *watch; /* watches for address changes; NULL: unavailable, so the timer polls */
    struct hm_timer *check_timer;
    struct hm_timer *restart;
    struct hm_daemon *daemon; /* the running daemon; NULL: there is no suitable address */
    struct hm_standby *standby;
    struct hm_selected_address own; /* address of the daemon */
    hm_ms lost_at;                  /* when the address disappeared; 0: the address is present */
    char why[WHY_BYTES];            /* what the node waits for; empty: nothing */
    bool changed;                   /* the machine's addresses changed since the last check */
    bool ready;
    bool moving; /* the daemon is stopping, to start at another address */
    bool stopping;
};

__attribute__((format(printf, 3, 4))) static void
log_line(struct hm_address_monitor *monitor, enum hm_log_level level, const char *format, ...)
{
    HM_LOCAL(hm_buf, line);
    HM_LOG_FIELDS(&line, format);
    if (level <= monitor->log_level) {
        monitor->config.events.log(monitor->config.events.context, level, hm_buf_view(&line));
    }
}

/* ---- the machine's network state ---- */

/* Returns true if the cluster has other members, which an address change would affect. */
static bool has_other_members(const struct hm_address_monitor *monitor)
{
    const struct hm_node *node = hm_address_monitor_node(monitor);
    return node && monitor->ready && hm_node_view(node)->total > 1;
}

static bool is_abandoned_address_back(const struct hm_address_monitor *monitor)
{
    return !hm_addr_is_none(&monitor->abandoned) && hm_route_is_own(&monitor->abandoned);
}

struct network_snapshot {
    struct hm_address_inputs details;
    struct hm_join_route peers[HM_RESOLVER_ADDRS_MAX];
    struct hm_link_addr links[HM_ROUTE_LINK_ADDRS_MAX];
};

static struct hm_addr previous_address(const struct hm_address_monitor *monitor)
{
    if (!monitor->daemon) {
        return monitor->last;
    }
    return monitor->own.kind <= HM_ADDRESS_SOURCE_SPARE ? (struct hm_addr){0} : monitor->own.addr;
}

static void gather_interfaces(const struct hm_address_monitor *monitor, bool is_assigned,
                              struct network_snapshot *out)
{
    const struct hm_address_monitor_config *config = &monitor->config;
    bool adopts = monitor->adopted.udp > 0;
    struct hm_address_inputs *details = &out->details;
    *details = (struct hm_address_inputs){
        .advertise = config->advertise,
        .family = adopts ? hm_socket_family(monitor->adopted.udp) : 0,
        .joins = config->join_count > 0,
        .on_loopback = hm_join_routes_on_loopback(config->join, config->join_count),
        .peers = out->peers,
        .last = previous_address(monitor),
        .may_change_family = monitor->daemon && is_assigned && !has_other_members(monitor),
        .links = out->links,
    };
    if (!hm_addr_is_none(&details->advertise)) {
        /* With passed sockets the address may belong to a gateway that forwards to them. */
        details->is_advertised_assigned = adopts || hm_route_is_own(&details->advertise);
        return;
    }
    details->peer_count = hm_join_routes_list(monitor->routes, out->peers);
    details->link_count = hm_route_link_addrs(out->links);
    for (size_t i = 0; i < details->link_count;
         i++) { /* never prefer the previous address on a virtual interface */
        if (out->links[i].spare && hm_addr_same_ip(&out->links[i].addr, &details->last)) {
            details->last = (struct hm_addr){0};
        }
    }
    details->is_last_assigned = !hm_addr_is_none(&details->last) && hm_route_is_own(&details->last);
    (void)hm_route_default_source(4, &details->route4);
    (void)hm_route_default_source(6, &details->route6);
}

static struct hm_addr last_address(const char *data)
{
    HM_LOCAL(hm_buf, identity);
    (void)hm_text_read_in(data, HM_NODE_IDENTITY_FILE, &identity);
    return hm_node_last_address(hm_buf_view(&identity));
}

/* ---- the daemon ---- */

static void on_log(void *context, enum hm_log_level level, struct hm_bytes line)
{
    struct hm_address_monitor *monitor = context;
    monitor->config.events.log(monitor->config.events.context, level, line);
}

static void on_ready(void *context)
{
    struct hm_address_monitor *monitor = context;
    monitor->ready = true;
    monitor->config.events.ready(monitor->config.events.context);
}

static void on_waiting(void *context, struct hm_bytes text)
{
    const struct hm_address_monitor *monitor = context;
    if (monitor->config.events.waiting) {
        monitor->config.events.waiting(monitor->config.events.context, text);
    }
}

static void on_stopped(void *context, enum hm_status status)
{
    struct hm_address_monitor *monitor = context;
    /* HM_CONFLICT: the node has discarded its ID or its unverified state, and must restart. */
    if (!monitor->stopping && (status == HM_CONFLICT || (monitor->moving && status == HM_OK))) {
        hm_timer_set(monitor->restart,
                     0); /* restart from the loop, outside the daemon's callback */
    } else {
        monitor->stopping = true;
        monitor->config.events.stopped(monitor->config.events.context, status, "");
    }
}

static int copy_of(int fd)
{
    return fd >= 0 ? fcntl(fd, F_DUPFD_CLOEXEC, 3) : -1;
}

static enum hm_status open_sockets(struct hm_address_monitor *monitor, const struct hm_addr *addr,
                                   struct hm_sockets *out, struct hm_buf *error)
{
    if (monitor->adopted.udp > 0) {
        *out = monitor->adopted;
        out->udp = copy_of(out->udp);
        out->tcp = copy_of(out->tcp);
        return HM_OK;
    }
    enum hm_status status = hm_sockets_open(addr, out, error);
    if (status == HM_EXISTS) {
        hm_buf_append_text(error, "; to use another port, set `advertise: IP:PORT`");
    }
    return status;
}

/* Updates `abandoned` before the node starts at the address `next`. */
static void record_move(struct hm_address_monitor *monitor, const struct hm_addr *next)
{
    const struct hm_addr *previous =
        monitor->own.kind == HM_ADDRESS_SOURCE_NONE ? &monitor->last : &monitor->own.addr;
    if (!hm_addr_is_none(previous) && !hm_addr_same_ip(previous, next)) {
        monitor->abandoned = hm_route_is_own(previous) ? (struct hm_addr){0} : *previous;
    }
}

/* Starts a daemon at this address. Descriptors that must outlive the daemon are passed as
 * copies. */
static enum hm_status start_daemon(struct hm_address_monitor *monitor,
                                   const struct hm_selected_address *own, struct hm_buf *error)
{
    const struct hm_address_monitor_config *config = &monitor->config;
    struct hm_node_config node = *config->node;
    struct hm_daemon_config daemon = {
        .node = &node,
        .key = &monitor->key,
        .data = config->data,
        .shared_user = config->shared_user,
        .join = config->join,
        .join_count = config->join_count,
        .handover = config->handover,
        .events = {monitor, on_log, on_ready, on_stopped, on_waiting},
    };
    node.addr = own->addr;
    node.addr.port = config->advertise.port ? config->advertise.port : config->port;
    enum hm_status status = open_sockets(monitor, &node.addr, &daemon.sockets, error);
    if (status != HM_OK) {
        return status;
    }
    if (node.addr.port == 0) {
        node.addr.port = daemon.sockets.addr.port;
    }
    hm_standby_free(monitor->standby);
    monitor->standby = NULL;
    daemon.control_fd = copy_of(monitor->control_fd);
    record_move(monitor, &own->addr);
    monitor->own = *own;
    monitor->ready = monitor->moving = false;
    monitor->lost_at = 0;
    log_line(monitor, HM_LOG_INFO, "msg=starting name=%s addr=%s data=%s socket=%s", node.name.text,
             HM_ADDR_TEXT(&node.addr), config->data ? config->data : "none",
             config->control ? config->control : "none");
    if (config->events.starts) {
        config->events.starts(config->events.context);
    }
    status = hm_daemon_open(monitor->loop, &daemon, &monitor->daemon, error);
    if (status != HM_OK) {
        monitor->daemon = NULL;
        hm_close(daemon.control_fd);
        return status;
    }
    hm_node_set_log_level(hm_daemon_node(monitor->daemon), monitor->log_level);
    return HM_OK;
}

/* ---- choosing the address ---- */

static void set_why(struct hm_address_monitor *monitor, const char *why)
{
    const struct hm_address_monitor_events *events = &monitor->config.events;
    if (strncmp(monitor->why, why, WHY_BYTES - 1) != 0) {
        snprintf(monitor->why, sizeof monitor->why, "%s", why);
        if (events->waits) {
            events->waits(events->context, *monitor->why ? monitor->why : NULL);
        }
        if (monitor->daemon) {
            hm_node_set_trouble(hm_daemon_node(monitor->daemon), monitor->why);
        }
    }
}

static void wait_for_address(struct hm_address_monitor *monitor,
                             const struct hm_address_inputs *details)
{
    HM_LOCAL(hm_buf, text);
    hm_address_selection_explain(details, &text);
    const char *why = hm_buf_text(&text);
    if (!*monitor->why && !monitor->daemon) {
        log_line(monitor, HM_LOG_WARN, "msg=\"no address\" next=\"%s\"", why);
    }
    set_why(monitor, why);
    if (!monitor->daemon && !monitor->standby && monitor->control_fd >= 0) {
        monitor->standby = hm_standby_new(monitor->loop, copy_of(monitor->control_fd),
                                          &monitor->config.node->name, monitor->why);
    }
}

/* Schedules the next address check. Address changes are reported by netlink and need no timer. */
static void schedule_check(struct hm_address_monitor *monitor)
{
    bool found = monitor->own.kind != HM_ADDRESS_SOURCE_CONFIGURED;
    bool awaits_route =
        monitor->own.kind <= HM_ADDRESS_SOURCE_OTHER || is_abandoned_address_back(monitor);
    bool uses_long_interval = !monitor->watch || (found && awaits_route);
    hm_ms delay_ms = HM_NEVER;
    if (*monitor->why) {
        delay_ms = POLL_INTERVAL_MS;
    } else if (found && !monitor->ready) {
        delay_ms = JOINING_MS;
    } else if (uses_long_interval) {
        delay_ms = SLOW_POLL_MS;
    }
    hm_timer_set(monitor->check_timer, delay_ms);
}

/* Chooses the first address, and starts a daemon there. */
static enum hm_status choose_first_address(struct hm_address_monitor *monitor, struct hm_buf *error)
{
    struct network_snapshot known;
    enum hm_status status = HM_OK;
    gather_interfaces(monitor, false, &known);
    struct hm_selected_address best = hm_address_selection_choose(&known.details);
    if (best.kind != HM_ADDRESS_SOURCE_NONE) {
        status = start_daemon(monitor, &best, error);
        if (status == HM_OK) {
            set_why(monitor, "");
            return HM_OK;
        }
        if (monitor->adopted.udp > 0 || hm_route_is_own(&best.addr)) {
            return status;
        }
        hm_buf_clear(error); /* the address disappeared while the daemon started */
    }
    wait_for_address(monitor, &known.details);
    return HM_OK;
}

static void report_lost(struct hm_address_monitor *monitor, bool is_assigned)
{
    const char *text = HM_IP_TEXT(&monitor->own.addr);
    if (is_assigned && monitor->lost_at) {
        monitor->lost_at = 0;
        log_line(monitor, HM_LOG_INFO, "msg=\"address restored\" addr=%s", text);
        set_why(monitor, "");
    } else if (!is_assigned && !monitor->lost_at) {
        monitor->lost_at = uv_now(monitor->loop);
        log_line(monitor, HM_LOG_WARN,
                 "msg=\"address lost\" addr=%s next=\"waiting for an address\"", text);
    }
}

static void check_for_better_address(struct hm_address_monitor *monitor)
{
    struct network_snapshot known;
    bool is_assigned =
        (monitor->adopted.udp > 0 && monitor->own.kind == HM_ADDRESS_SOURCE_CONFIGURED) ||
        hm_route_is_own(&monitor->own.addr);
    report_lost(monitor, is_assigned);
    if (is_assigned && has_other_members(monitor) && monitor->own.kind > HM_ADDRESS_SOURCE_SPARE &&
        !is_abandoned_address_back(monitor)) {
        return; /* the node keeps its address in any case, and listing the interfaces is slow */
    }
    gather_interfaces(monitor, is_assigned, &known);
    struct hm_selected_address best = hm_address_selection_choose(&known.details);
    if (hm_addr_same_ip(&best.addr, &monitor->own.addr) && best.kind > monitor->own.kind) {
        monitor->own.kind = best.kind;
    }
    if (!is_assigned) {
        wait_for_address(monitor, &known.details);
    }
    bool is_recently_lost = !is_assigned && uv_now(monitor->loop) - monitor->lost_at < LOST_MS;
    bool is_return =
        best.kind >= HM_ADDRESS_SOURCE_PEERS && hm_addr_same_ip(&best.addr, &monitor->abandoned);
    bool is_settled = has_other_members(monitor) && !is_return;
    if (!is_recently_lost &&
        hm_address_selection_must_move(&monitor->own, is_assigned, is_settled, &best)) {
        log_line(monitor, HM_LOG_WARN,
                 "msg=\"address changed\" before=%s now=%s next=\"restarting\"",
                 HM_IP_TEXT(&monitor->own.addr), HM_IP_TEXT(&best.addr));
        monitor->moving = true;
        monitor->last = best.addr; /* the address that the node keeps from now on */
        hm_daemon_stop(monitor->daemon);
    }
}

static void on_check_timer(void *user)
{
    struct hm_address_monitor *monitor = user;
    HM_LOCAL(hm_buf, error);
    enum hm_status status = HM_OK;
    monitor->changed = false;
    if (monitor->stopping || monitor->moving) {
        return;
    }
    if (monitor->daemon) {
        check_for_better_address(monitor);
    } else {
        status = choose_first_address(monitor, &error);
    }
    if (status != HM_OK) {
        monitor->stopping = true;
        monitor->config.events.stopped(monitor->config.events.context, status, hm_buf_text(&error));
    } else if (!monitor->moving) {
        hm_ms now = uv_now(monitor->loop);
        if (monitor->routes && (!monitor->ready || *monitor->why) &&
            now - monitor->routes_at >= JOINING_MS) {
            monitor->routes_at = now;
            hm_join_routes_refresh(monitor->routes);
        }
        schedule_check(monitor);
    }
}

static void on_restart(void *user)
{
    struct hm_address_monitor *monitor = user;
    if (monitor->stopping) {
        monitor->config.events.stopped(monitor->config.events.context, HM_OK, "");
        return;
    }
    hm_daemon_close(monitor->daemon);
    monitor->daemon = NULL;
    monitor->moving = false;
    on_check_timer(monitor);
}

static void on_addresses(void *user, int)
{
    struct hm_address_monitor *monitor = user;
    hm_route_watch_read(monitor->watch_fd);
    if (!monitor->changed) { /* further changes do not postpone the check */
        monitor->changed = true;
        monitor->routes_at = 0; /* names may resolve now */
        hm_timer_set(monitor->check_timer, CHANGED_MS);
    }
}

static void on_routes(void *user)
{
    struct hm_address_monitor *monitor = user;
    hm_timer_set(monitor->check_timer, 0);
}

/* ---- start and stop ---- */

static void open_routes(struct hm_address_monitor *monitor)
{
    const struct hm_address_monitor_config *config = &monitor->config;
    hm_join_routes_free(monitor->routes);
    monitor->routes = NULL;
    if (hm_addr_is_none(&config->advertise)) {
        monitor->routes = hm_join_routes_new(monitor->loop, config->join, config->join_count,
                                             HM_DAEMON_PORT, on_routes, monitor);
        monitor->routes_at = uv_now(monitor->loop);
        hm_join_routes_refresh(monitor->routes);
    }
}

/* Acquires the resources that are held between daemons too: sockets, lock and control socket. */
static enum hm_status acquire_resources(struct hm_address_monitor *monitor, struct hm_buf *error)
{
    const struct hm_address_monitor_config *config = &monitor->config;
    enum hm_status status = HM_OK;
    if (config->udp > 0) {
        status = hm_sockets_adopt(config->udp, config->tcp, &monitor->adopted, error);
    }
    if (status == HM_OK && config->data && monitor->lock < 0) {
        status = hm_disk_lock(config->data, &monitor->lock, error);
    }
    if (status == HM_OK && config->control && monitor->control_fd < 0) {
        monitor->control_fd = hm_control_listen(config->control, error);
        status = monitor->control_fd < 0 ? HM_IO : HM_OK;
    }
    if (status == HM_OK && config->data) {
        monitor->last = last_address(config->data);
    }
    return status;
}

enum hm_status hm_address_monitor_open(uv_loop_t *loop,
                                       const struct hm_address_monitor_config *config,
                                       struct hm_address_monitor **out, struct hm_buf *error)
{
    struct hm_address_monitor *monitor = hm_alloc(1, sizeof *monitor);
    *monitor = (struct hm_address_monitor){
        .loop = loop,
        .config = *config,
        .key = *config->key,
        .log_level = HM_LOG_DEBUG,
        .lock = config->lock > 0 ? config->lock : -1,
        .control_fd = config->control_fd > 0 ? config->control_fd : -1,
        .watch_fd = hm_route_watch(),
    };
    uv_update_time(loop);
    monitor->check_timer = hm_timer_open(loop, on_check_timer, monitor);
    monitor->restart = hm_timer_open(loop, on_restart, monitor);
    if (monitor->watch_fd >= 0) {
        monitor->watch =
            hm_watch_open(loop, monitor->watch_fd, HM_WATCH_READ, on_addresses, monitor);
    }
    enum hm_status status = acquire_resources(monitor, error);
    if (status == HM_OK) {
        open_routes(monitor);
        if (monitor->routes && hm_join_routes_pending(monitor->routes)) {
            hm_timer_set(monitor->check_timer, NAMES_WAIT_MS);
        } else {
            status = choose_first_address(monitor, error);
            schedule_check(monitor);
        }
    }
    if (status != HM_OK) {
        hm_address_monitor_close(monitor);
        return status;
    }
    *out = monitor;
    return HM_OK;
}

void hm_address_monitor_stop(struct hm_address_monitor *monitor)
{
    if (monitor->stopping) {
        return;
    }
    monitor->stopping = true;
    if (!monitor->daemon) {
        monitor->config.events.stopped(monitor->config.events.context, HM_OK, "");
    } else if (!monitor->moving) {
        hm_daemon_stop(monitor->daemon);
    }
}

void hm_address_monitor_reload(struct hm_address_monitor *monitor,
                               const struct hm_conf_node *const *sections,
                               const struct hm_conf_node *root, const char *const *join,
                               size_t join_count)
{
    monitor->config.join = join;
    monitor->config.join_count = join_count;
    open_routes(monitor);
    if (monitor->daemon) {
        hm_daemon_reload(monitor->daemon, sections, root, join, join_count);
    }
}

void hm_address_monitor_set_log_level(struct hm_address_monitor *monitor, enum hm_log_level level)
{
    monitor->log_level = level;
    if (monitor->daemon) {
        hm_node_set_log_level(hm_daemon_node(monitor->daemon), level);
    }
}

struct hm_node *hm_address_monitor_node(const struct hm_address_monitor *monitor)
{
    return monitor->daemon ? hm_daemon_node(monitor->daemon) : NULL;
}

const char *hm_address_monitor_waits_for(const struct hm_address_monitor *monitor)
{
    return monitor->why;
}

void hm_address_monitor_close(struct hm_address_monitor *monitor)
{
    if (!monitor) {
        return;
    }
    hm_daemon_close(monitor->daemon);
    hm_standby_free(monitor->standby);
    hm_join_routes_free(monitor->routes);
    hm_timer_close(monitor->check_timer);
    hm_timer_close(monitor->restart);
    hm_watch_close(monitor->watch);
    hm_close(monitor->watch_fd);
    if (monitor->adopted.udp > 0) {
        hm_sockets_close(&monitor->adopted);
    }
    if (monitor->control_fd >= 0 && monitor->config.control) {
        unlink(monitor->config.control);
    }
    hm_close(monitor->control_fd);
    hm_close(monitor->lock);
    hm_key_wipe(&monitor->key);
    hm_free(monitor);
}
