#include "core/io/daemon/join_routes.h"

#include "core/io/os/loop_handles.h"
#include "core/io/os/socket.h"

#include <errno.h>
#include <string.h>

/* An address in `join`, and the connection that tests it. */
struct target {
    struct hm_join_routes *routes;
    struct hm_addr addr;
    struct hm_addr source;      /* source address of the connection */
    struct hm_addr answered_at; /* source of the last accepted connection; zero: not accepted */
    int fd;                     /* socket of the running connection test; -1: none */
    struct hm_watch *watch;
};

struct hm_join_routes {
    uv_loop_t *loop;
    struct hm_resolver *resolver;
    struct target targets[HM_RESOLVER_ADDRS_MAX];
    size_t count;
    bool pending;
    void (*changed)(void *user);
    void *user;
};

static void end_try(struct target *target)
{
    hm_watch_close(target->watch);
    hm_close(target->fd);
    target->watch = NULL;
    target->fd = -1;
}

static void on_connected(void *user, int)
{
    struct target *target = user;
    int why = 0;
    socklen_t size = sizeof why;
    bool accepted = getsockopt(target->fd, SOL_SOCKET, SO_ERROR, &why, &size) == 0 && why == 0;
    target->answered_at = accepted ? target->source : (struct hm_addr){0};
    end_try(target);
    if (accepted) {
        target->routes->changed(target->routes->user);
    }
}

static void try_target(struct target *target)
{
    end_try(target);
    target->source = (struct hm_addr){0};
    (void)hm_route_source(&target->addr, &target->source);
    target->fd = hm_socket_connect(&target->addr, SOCK_STREAM);
    if (target->fd >= 0) {
        target->watch =
            hm_watch_open(target->routes->loop, target->fd, HM_WATCH_WRITE, on_connected, target);
    } else if (errno != EMFILE) {
        target->answered_at = (struct hm_addr){0};
    }
}

static void try_targets(struct hm_join_routes *routes)
{
    struct hm_join_route peers[HM_RESOLVER_ADDRS_MAX];
    size_t count = hm_join_routes_list(routes, peers);
    const struct hm_addr *first = NULL;
    bool several = false;
    for (size_t i = 0; i < count; i++) {
        if (!peers[i].own && !hm_addr_is_none(&peers[i].source)) {
            if (!first) {
                first = &peers[i].source;
            }
            several = several || !hm_addr_same_ip(first, &peers[i].source);
        }
    }
    for (size_t i = 0; i < count && several; i++) {
        if (!peers[i].own && !hm_addr_is_none(&peers[i].source)) {
            try_target(&routes->targets[i]);
        }
    }
}

static void set_targets(struct hm_join_routes *routes, const struct hm_addr *addrs, size_t count)
{
    struct target fresh[HM_RESOLVER_ADDRS_MAX];
    for (size_t i = 0; i < count; i++) {
        const struct target *old =
            HM_FIND(routes->targets, routes->count, one, hm_addr_equal(&one->addr, &addrs[i]));
        fresh[i] = (struct target){.routes = routes, .addr = addrs[i], .fd = -1};
        if (old) {
            fresh[i].answered_at = old->answered_at;
        }
    }
    for (size_t i = 0; i < routes->count; i++) {
        end_try(&routes->targets[i]);
    }
    memcpy(routes->targets, fresh, count * sizeof *fresh);
    routes->count = count;
}

/* If no name resolves, the previous addresses remain in use. */
static void on_resolved(void *context, const struct hm_addr *addrs, size_t count)
{
    struct hm_join_routes *routes = context;
    routes->pending = false;
    if (count > 0) {
        set_targets(routes, addrs, count);
        try_targets(routes);
    }
    routes->changed(routes->user);
}

static void on_unresolved(void *, const char *, const char *)
{
    /* the node resolves the same names, and reports this */
}

struct hm_join_routes *hm_join_routes_new(uv_loop_t *loop, const char *const *join, size_t count,
                                          uint16_t port_default, void (*changed)(void *user),
                                          void *user)
{
    struct hm_join_routes *routes = hm_alloc(1, sizeof *routes);
    const struct hm_resolver_events events = {routes, on_resolved, on_unresolved};
    const struct hm_addr self = {0};
    struct hm_addr literals[HM_RESOLVER_ADDRS_MAX];
    size_t known = 0;
    routes->loop = loop;
    routes->changed = changed;
    routes->user = user;
    for (size_t i = 0; i < count && known < HM_RESOLVER_ADDRS_MAX; i++) {
        known += hm_addr_parse(join[i], port_default, &literals[known]);
    }
    set_targets(routes, literals, known);
    routes->pending = known < count;
    routes->resolver = hm_resolver_new(loop, join, count, port_default, &self, &events);
    return routes;
}

void hm_join_routes_refresh(struct hm_join_routes *routes)
{
    hm_resolver_start(routes->resolver);
}

size_t hm_join_routes_list(const struct hm_join_routes *routes, struct hm_join_route *out)
{
    for (size_t i = 0; i < routes->count; i++) {
        const struct target *target = &routes->targets[i];
        out[i] =
            (struct hm_join_route){.addr = target->addr, .own = hm_route_is_own(&target->addr)};
        out[i].answered = hm_route_source(&target->addr, &out[i].source) &&
                          hm_addr_same_ip(&out[i].source, &target->answered_at);
    }
    return routes->count;
}

bool hm_join_routes_pending(const struct hm_join_routes *routes)
{
    return routes->pending;
}

bool hm_join_routes_on_loopback(const char *const *join, size_t count)
{
    static const char localhost[] = "localhost";
    bool all = count > 0;
    for (size_t i = 0; i < count && all; i++) {
        struct hm_addr addr;
        all = hm_addr_parse(join[i], 1, &addr)
                  ? hm_addr_is_loopback(&addr)
                  : strncmp(join[i], localhost, sizeof localhost - 1) == 0 &&
                        strchr(":", join[i][sizeof localhost - 1]);
    }
    return all;
}

void hm_join_routes_free(struct hm_join_routes *routes)
{
    if (routes) {
        hm_resolver_free(routes->resolver);
        for (size_t i = 0; i < routes->count; i++) {
            end_try(&routes->targets[i]);
        }
        hm_free(routes);
    }
}
