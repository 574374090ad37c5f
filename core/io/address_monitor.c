#include "core/io/address_monitor.h"

#include "core/base/memory.h"
#include "core/io/address_selection.h"
#include "core/io/control_socket.h"
#include "core/io/disk.h"
#include "core/io/join_routes.h"
#include "core/io/loop_handles.h"
#include "core/io/standby.h"
#include "core/io/text_file.h"
#include "core/node/node.h"
#include "core/state/view.h"

#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

/* Longest wait for names at the start, in case the name server does not answer. */
#define NAMES_WAIT_MS 1000u
#define CHANGED_MS    300u /* delay after a change of addresses, since routes follow the address */
/* Delay before leaving a lost address, since a renewed lease may remove the address for a
 * moment. */
#define LOST_MS    1000u
#define LOOK_MS    1000u /* polling interval without an address; route changes are not reported */
#define JOINING_MS 2000u
#define SELDOM_MS  5000u
#define WHY_BYTES  256

struct hm_address_monitor {
    uv_loop_t *loop;
    struct hm_address_monitor_config config;
    struct hm_key key;
    enum hm_log_level log_level;
    struct hm_sockets adopted; /* sockets that the caller opened; `udp` is 0 if there are none */
    int lock;                  /* lock on the data directory, held between daemons too; -1: none */
    int control_fd;            /* the control socket, kept open between daemons too; -1: none */
    struct hm_addr last;       /* address of the last run, or the one that the node moves to */
    struct hm_join_routes *routes;
    hm_ms routes_at; /* time of the last lookup */
    int watch_fd;
    struct hm_watch *watch; /* watches for address changes; NULL: unavailable, so the timer polls */
    struct hm_timer *look;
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
log_line(struct hm_address_monitor *roaming, enum hm_log_level level, const char *format, ...)
{
    char line[512];
    HM_FORMAT(line, format);
    if (level <= roaming->log_level) {
        roaming->config.events.log(roaming->config.events.context, level, hm_bytes_of_text(line));
    }
}

/* ---- the machine's network state ---- */

/* Returns true if the cluster has other members, which an address change would affect. */
static bool has_company(const struct hm_address_monitor *roaming)
{
    const struct hm_node *node = hm_address_monitor_node(roaming);
    return node && roaming->ready && hm_node_view(node)->total > 1;
}

struct knowledge {
    struct hm_address_inputs details;
    struct hm_join_route peers[HM_RESOLVER_ADDRS_MAX];
    struct hm_link_addr links[HM_ROUTE_LINK_ADDRS_MAX];
};

static void gather_interfaces(const struct hm_address_monitor *roaming, bool here,
                              struct knowledge *out)
{
    const struct hm_address_monitor_config *config = &roaming->config;
    bool adopts = roaming->adopted.udp > 0;
    struct hm_address_inputs *details = &out->details;
    *details = (struct hm_address_inputs){
        .advertise = config->advertise,
        .family = adopts ? hm_socket_family(roaming->adopted.udp) : 0,
        .joins = config->join_count > 0,
        .on_loopback = hm_join_routes_on_loopback(config->join, config->join_count),
        .peers = out->peers,
        .last = !roaming->daemon                               ? roaming->last
                : roaming->own.kind <= HM_ADDRESS_SOURCE_SPARE ? (struct hm_addr){0}
                                                               : roaming->own.addr,
        .free = roaming->daemon && here && !has_company(roaming),
        .links = out->links,
    };
    if (!hm_addr_is_none(&details->advertise)) {
        /* With passed sockets the address may belong to a gateway that forwards to them. */
        details->advertise_here = adopts || hm_route_is_own(&details->advertise);
        return;
    }
    details->peer_count = hm_join_routes_list(roaming->routes, out->peers);
    details->link_count = hm_route_link_addrs(out->links);
    for (size_t i = 0; i < details->link_count;
         i++) { /* never prefer the previous address on a virtual interface */
        if (out->links[i].spare && hm_addr_same_ip(&out->links[i].addr, &details->last)) {
            details->last = (struct hm_addr){0};
        }
    }
    details->last_here = !hm_addr_is_none(&details->last) && hm_route_is_own(&details->last);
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
    struct hm_address_monitor *roaming = context;
    roaming->config.events.log(roaming->config.events.context, level, line);
}

static void on_ready(void *context)
{
    struct hm_address_monitor *roaming = context;
    roaming->ready = true;
    roaming->config.events.ready(roaming->config.events.context);
}

static void on_waiting(void *context, struct hm_bytes text)
{
    const struct hm_address_monitor *roaming = context;
    if (roaming->config.events.waiting) {
        roaming->config.events.waiting(roaming->config.events.context, text);
    }
}

static void on_stopped(void *context, enum hm_status status)
{
    struct hm_address_monitor *roaming = context;
    /* HM_CONFLICT: the node has discarded its ID or its unverified state, and must restart. */
    if (!roaming->stopping && (status == HM_CONFLICT || (roaming->moving && status == HM_OK))) {
        hm_timer_set(roaming->restart,
                     0); /* restart from the loop, outside the daemon's callback */
    } else {
        roaming->stopping = true;
        roaming->config.events.stopped(roaming->config.events.context, status, "");
    }
}

static int copy_of(int fd)
{
    return fd >= 0 ? fcntl(fd, F_DUPFD_CLOEXEC, 3) : -1;
}

static enum hm_status open_sockets(struct hm_address_monitor *roaming, const struct hm_addr *addr,
                                   struct hm_sockets *out, struct hm_buf *error)
{
    if (roaming->adopted.udp > 0) {
        *out = roaming->adopted;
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

/* Starts a daemon at this address. Descriptors that must outlive the daemon are passed as
 * copies. */
static enum hm_status start_daemon(struct hm_address_monitor *roaming,
                                   const struct hm_selected_address *own, struct hm_buf *error)
{
    const struct hm_address_monitor_config *config = &roaming->config;
    struct hm_node_config node = *config->node;
    struct hm_daemon_config daemon = {
        .node = &node,
        .key = &roaming->key,
        .data = config->data,
        .shared_user = config->shared_user,
        .join = config->join,
        .join_count = config->join_count,
        .kept = config->kept,
        .events = {roaming, on_log, on_ready, on_stopped, on_waiting},
    };
    node.addr = own->addr;
    node.addr.port = config->advertise.port ? config->advertise.port : config->port;
    enum hm_status status = open_sockets(roaming, &node.addr, &daemon.sockets, error);
    if (status != HM_OK) {
        return status;
    }
    node.addr.port = node.addr.port ? node.addr.port : daemon.sockets.addr.port;
    hm_standby_free(roaming->standby);
    roaming->standby = NULL;
    daemon.control_fd = copy_of(roaming->control_fd);
    roaming->own = *own;
    roaming->ready = roaming->moving = false;
    roaming->lost_at = 0;
    log_line(roaming, HM_LOG_INFO, "msg=starting name=%s addr=%s data=%s socket=%s", node.name.text,
             HM_ADDR_TEXT(&node.addr), config->data ? config->data : "none",
             config->control ? config->control : "none");
    if (config->events.starts) {
        config->events.starts(config->events.context);
    }
    status = hm_daemon_open(roaming->loop, &daemon, &roaming->daemon, error);
    if (status != HM_OK) {
        roaming->daemon = NULL;
        hm_close(daemon.control_fd);
        return status;
    }
    hm_node_set_log_level(hm_daemon_node(roaming->daemon), roaming->log_level);
    return HM_OK;
}

/* ---- choosing the address ---- */

static void set_why(struct hm_address_monitor *roaming, const char *why)
{
    const struct hm_address_monitor_events *events = &roaming->config.events;
    if (strncmp(roaming->why, why, WHY_BYTES - 1) != 0) {
        snprintf(roaming->why, sizeof roaming->why, "%s", why);
        if (events->waits) {
            events->waits(events->context, *roaming->why ? roaming->why : NULL);
        }
        if (roaming->daemon) {
            hm_node_set_trouble(hm_daemon_node(roaming->daemon), roaming->why);
        }
    }
}

static void wait_for_address(struct hm_address_monitor *roaming,
                             const struct hm_address_inputs *details)
{
    HM_LOCAL(hm_buf, text);
    hm_address_selection_explain(details, &text);
    const char *why = hm_buf_text(&text);
    if (!*roaming->why && !roaming->daemon) {
        log_line(roaming, HM_LOG_WARN, "msg=\"no address\" next=\"%s\"", why);
    }
    set_why(roaming, why);
    if (!roaming->daemon && !roaming->standby && roaming->control_fd >= 0) {
        roaming->standby = hm_standby_new(roaming->loop, copy_of(roaming->control_fd),
                                          &roaming->config.node->name, roaming->why);
    }
}

/* Schedules the next address check. Address changes are reported by netlink and need no timer. */
static void set_next_look(struct hm_address_monitor *roaming)
{
    bool found = roaming->own.kind != HM_ADDRESS_SOURCE_CONFIGURED;
    bool seldom = !roaming->watch || (found && roaming->own.kind <= HM_ADDRESS_SOURCE_OTHER);
    hm_timer_set(roaming->look, *roaming->why              ? LOOK_MS
                                : found && !roaming->ready ? JOINING_MS
                                : seldom                   ? SELDOM_MS
                                                           : HM_NEVER);
}

/* Chooses the first address, and starts a daemon there. */
static enum hm_status look_for_first(struct hm_address_monitor *roaming, struct hm_buf *error)
{
    struct knowledge known;
    enum hm_status status = HM_OK;
    gather_interfaces(roaming, false, &known);
    struct hm_selected_address best = hm_address_selection_choose(&known.details);
    if (best.kind != HM_ADDRESS_SOURCE_NONE) {
        status = start_daemon(roaming, &best, error);
        if (status == HM_OK) {
            set_why(roaming, "");
            return HM_OK;
        }
        if (roaming->adopted.udp > 0 || hm_route_is_own(&best.addr)) {
            return status;
        }
        hm_buf_clear(error); /* the address disappeared while the daemon started */
    }
    wait_for_address(roaming, &known.details);
    return HM_OK;
}

static void report_lost(struct hm_address_monitor *roaming, bool here)
{
    const char *text = HM_IP_TEXT(&roaming->own.addr);
    if (here && roaming->lost_at) {
        roaming->lost_at = 0;
        log_line(roaming, HM_LOG_INFO, "msg=\"address restored\" addr=%s", text);
        set_why(roaming, "");
    } else if (!here && !roaming->lost_at) {
        roaming->lost_at = uv_now(roaming->loop);
        log_line(roaming, HM_LOG_WARN,
                 "msg=\"address lost\" addr=%s next=\"waiting for an address\"", text);
    }
}

static void look_for_better(struct hm_address_monitor *roaming)
{
    struct knowledge known;
    bool here = (roaming->adopted.udp > 0 && roaming->own.kind == HM_ADDRESS_SOURCE_CONFIGURED) ||
                hm_route_is_own(&roaming->own.addr);
    report_lost(roaming, here);
    if (here && has_company(roaming) && roaming->own.kind > HM_ADDRESS_SOURCE_SPARE) {
        return; /* the node keeps its address in any case, and listing the interfaces is slow */
    }
    gather_interfaces(roaming, here, &known);
    struct hm_selected_address best = hm_address_selection_choose(&known.details);
    if (hm_addr_same_ip(&best.addr, &roaming->own.addr) && best.kind > roaming->own.kind) {
        roaming->own.kind = best.kind;
    }
    if (!here) {
        wait_for_address(roaming, &known.details);
    }
    bool soon = !here && uv_now(roaming->loop) - roaming->lost_at < LOST_MS;
    if (!soon && hm_address_selection_moves(&roaming->own, here, has_company(roaming), &best)) {
        log_line(roaming, HM_LOG_WARN,
                 "msg=\"address changed\" before=%s now=%s next=\"restarting\"",
                 HM_IP_TEXT(&roaming->own.addr), HM_IP_TEXT(&best.addr));
        roaming->moving = true;
        roaming->last = best.addr; /* the address that the node keeps from now on */
        hm_daemon_stop(roaming->daemon);
    }
}

static void end_with(struct hm_address_monitor *roaming, enum hm_status status,
                     struct hm_buf *error)
{
    hm_put_u8(error, 0);
    roaming->stopping = true;
    roaming->config.events.stopped(roaming->config.events.context, status,
                                   (const char *)error->data);
}

static void on_look(void *user)
{
    struct hm_address_monitor *roaming = user;
    HM_LOCAL(hm_buf, error);
    enum hm_status status = HM_OK;
    roaming->changed = false;
    if (roaming->stopping || roaming->moving) {
        return;
    }
    if (roaming->daemon) {
        look_for_better(roaming);
    } else {
        status = look_for_first(roaming, &error);
    }
    if (status != HM_OK) {
        end_with(roaming, status, &error);
    } else if (!roaming->moving) {
        hm_ms now = uv_now(roaming->loop);
        if (roaming->routes && (!roaming->ready || *roaming->why) &&
            now - roaming->routes_at >= JOINING_MS) {
            roaming->routes_at = now;
            hm_join_routes_look(roaming->routes);
        }
        set_next_look(roaming);
    }
}

static void on_restart(void *user)
{
    struct hm_address_monitor *roaming = user;
    if (roaming->stopping) {
        roaming->config.events.stopped(roaming->config.events.context, HM_OK, "");
        return;
    }
    hm_daemon_close(roaming->daemon);
    roaming->daemon = NULL;
    roaming->moving = false;
    on_look(roaming);
}

static void on_addresses(void *user, int)
{
    struct hm_address_monitor *roaming = user;
    hm_route_watch_read(roaming->watch_fd);
    if (!roaming->changed) { /* further changes do not postpone the check */
        roaming->changed = true;
        roaming->routes_at = 0; /* names may resolve now */
        hm_timer_set(roaming->look, CHANGED_MS);
    }
}

static void on_routes(void *user)
{
    struct hm_address_monitor *roaming = user;
    hm_timer_set(roaming->look, 0);
}

/* ---- start and stop ---- */

static void open_routes(struct hm_address_monitor *roaming)
{
    const struct hm_address_monitor_config *config = &roaming->config;
    hm_join_routes_free(roaming->routes);
    roaming->routes = NULL;
    if (hm_addr_is_none(&config->advertise)) {
        roaming->routes = hm_join_routes_new(roaming->loop, config->join, config->join_count,
                                             HM_DAEMON_PORT, on_routes, roaming);
        roaming->routes_at = uv_now(roaming->loop);
        hm_join_routes_look(roaming->routes);
    }
}

/* Acquires the resources that are held between daemons too: sockets, lock and control socket. */
static enum hm_status acquire_resources(struct hm_address_monitor *roaming, struct hm_buf *error)
{
    const struct hm_address_monitor_config *config = &roaming->config;
    enum hm_status status = HM_OK;
    if (config->udp > 0) {
        status = hm_sockets_adopt(config->udp, config->tcp, &roaming->adopted, error);
    }
    if (status == HM_OK && config->data && roaming->lock < 0) {
        status = hm_disk_lock(config->data, &roaming->lock, error);
    }
    if (status == HM_OK && config->control && roaming->control_fd < 0) {
        roaming->control_fd = hm_control_listen(config->control, error);
        status = roaming->control_fd < 0 ? HM_IO : HM_OK;
    }
    if (status == HM_OK && config->data) {
        roaming->last = last_address(config->data);
    }
    return status;
}

enum hm_status hm_address_monitor_open(uv_loop_t *loop,
                                       const struct hm_address_monitor_config *config,
                                       struct hm_address_monitor **out, struct hm_buf *error)
{
    struct hm_address_monitor *roaming = hm_alloc(1, sizeof *roaming);
    *roaming = (struct hm_address_monitor){
        .loop = loop,
        .config = *config,
        .key = *config->key,
        .log_level = HM_LOG_DEBUG,
        .lock = config->lock > 0 ? config->lock : -1,
        .control_fd = config->control_fd > 0 ? config->control_fd : -1,
        .watch_fd = hm_route_watch(),
    };
    uv_update_time(loop);
    roaming->look = hm_timer_open(loop, on_look, roaming);
    roaming->restart = hm_timer_open(loop, on_restart, roaming);
    if (roaming->watch_fd >= 0) {
        roaming->watch =
            hm_watch_open(loop, roaming->watch_fd, HM_WATCH_READ, on_addresses, roaming);
    }
    enum hm_status status = acquire_resources(roaming, error);
    if (status == HM_OK) {
        open_routes(roaming);
        if (roaming->routes && hm_join_routes_pending(roaming->routes)) {
            hm_timer_set(roaming->look, NAMES_WAIT_MS);
        } else {
            status = look_for_first(roaming, error);
            set_next_look(roaming);
        }
    }
    if (status != HM_OK) {
        hm_address_monitor_close(roaming);
        return status;
    }
    *out = roaming;
    return HM_OK;
}

void hm_address_monitor_stop(struct hm_address_monitor *roaming)
{
    bool moving = roaming->moving;
    if (roaming->stopping) {
        return;
    }
    roaming->stopping = true;
    if (!roaming->daemon) {
        roaming->config.events.stopped(roaming->config.events.context, HM_OK, "");
    } else if (!moving) {
        hm_daemon_stop(roaming->daemon);
    }
}

void hm_address_monitor_reload(struct hm_address_monitor *roaming,
                               const struct hm_conf_node *const *sections,
                               const struct hm_conf_node *root, const char *const *join,
                               size_t join_count)
{
    roaming->config.join = join;
    roaming->config.join_count = join_count;
    open_routes(roaming);
    if (roaming->daemon) {
        hm_daemon_reload(roaming->daemon, sections, root, join, join_count);
    }
}

void hm_address_monitor_set_log_level(struct hm_address_monitor *roaming, enum hm_log_level level)
{
    roaming->log_level = level;
    if (roaming->daemon) {
        hm_node_set_log_level(hm_daemon_node(roaming->daemon), level);
    }
}

struct hm_node *hm_address_monitor_node(const struct hm_address_monitor *roaming)
{
    return roaming->daemon ? hm_daemon_node(roaming->daemon) : NULL;
}

const char *hm_address_monitor_waits_for(const struct hm_address_monitor *roaming)
{
    return roaming->why;
}

void hm_address_monitor_close(struct hm_address_monitor *roaming)
{
    if (!roaming) {
        return;
    }
    hm_daemon_close(roaming->daemon);
    hm_standby_free(roaming->standby);
    hm_join_routes_free(roaming->routes);
    hm_timer_close(roaming->look);
    hm_timer_close(roaming->restart);
    hm_watch_close(roaming->watch);
    hm_close(roaming->watch_fd);
    if (roaming->adopted.udp > 0) {
        hm_sockets_close(&roaming->adopted);
    }
    if (roaming->control_fd >= 0 && roaming->config.control) {
        unlink(roaming->config.control);
    }
    hm_close(roaming->control_fd);
    hm_close(roaming->lock);
    hm_key_wipe(&roaming->key);
    hm_free(roaming);
}
