#include "core/io/os/resolver.h"

#include "core/io/os/interface_addresses.h"
#include "core/io/os/loop_handles.h"
#include "core/io/os/socket.h"

#include <netdb.h>
#include <stdlib.h>
#include <string.h>

#define HOST_BYTES_MAX 256

/* A name and its lookup. */
struct lookup {
    uv_getaddrinfo_t request;
    struct hm_resolver *resolver;
    char host[HOST_BYTES_MAX];
    uint16_t port;
    struct hm_addr literal; /* set if the name is an IP address */
};

struct hm_resolver {
    uv_loop_t *loop;
    struct lookup *lookups;
    size_t count;
    size_t pending;
    bool freed; /* the resolver is freed when the pending lookups have ended */
    struct hm_addr addrs[HM_RESOLVER_ADDRS_MAX];
    uint8_t entries[HM_RESOLVER_ADDRS_MAX]; /* for each address, the index of its name */
    size_t addr_count;
    size_t found;                       /* number of names that have an address */
    struct hm_timer *deferred_callback; /* calls back from the loop when no lookup is necessary */
    struct hm_addr self;
    struct hm_resolver_events events;
};

static void record_addresses(struct hm_resolver *resolver, const struct lookup *lookup,
                             const struct hm_addr *addr)
{
    if (resolver->addr_count < HM_RESOLVER_ADDRS_MAX &&
        !HM_FIND(resolver->addrs, resolver->addr_count, one, hm_addr_equal(one, addr))) {
        resolver->entries[resolver->addr_count] = (uint8_t)(lookup - resolver->lookups);
        resolver->addrs[resolver->addr_count++] = *addr;
    }
}

static void free_now(struct hm_resolver *resolver)
{
    hm_timer_close(resolver->deferred_callback);
    hm_free(resolver->lookups);
    hm_free(resolver);
}

static void finish_lookup(void *context)
{
    struct hm_resolver *resolver = context;
    if (--resolver->pending > 0) {
        return;
    }
    if (resolver->freed) {
        free_now(resolver);
    } else {
        resolver->events.done(resolver->events.context, resolver->addrs, resolver->addr_count);
    }
}

static void on_resolved(uv_getaddrinfo_t *request, int status, struct addrinfo *found)
{
    struct lookup *lookup = request->data;
    struct hm_resolver *resolver = lookup->resolver;
    bool is_found = false;
    for (struct addrinfo *at = found; status == 0 && at != NULL; at = at->ai_next) {
        struct hm_addr source;
        struct hm_addr addr = hm_socket_addr(at->ai_addr);
        if (hm_route_is_own_hostname(lookup->host, &addr)) {
            if (!hm_addr_is_loopback(&resolver->self)) {
                addr = resolver->self;
            }
        } else if (!hm_route_source(&addr, &source)) {
            continue; /* no route, for example in an unconfigured address family */
        }
        is_found = true;
        addr.port = lookup->port;
        if (addr.family != 0) {
            record_addresses(resolver, lookup, &addr);
        }
    }
    uv_freeaddrinfo(found);
    if (is_found) {
        resolver->found++;
    } else if (!resolver->freed) {
        resolver->events.failed(resolver->events.context, lookup->host,
                                uv_strerror(status ? status : UV_EAI_NODATA));
    }
    finish_lookup(resolver);
}

/* Parses "HOST" or "HOST:PORT". A name that is too long stays empty, and does not resolve. */
static void split_host_port(const char *name, uint16_t port_default, struct lookup *lookup)
{
    const char *colon = strrchr(name, ':');
    size_t size = colon ? (size_t)(colon - name) : strlen(name);
    lookup->port = port_default;
    if (hm_addr_parse(name, port_default, &lookup->literal) || size >= sizeof lookup->host) {
        return;
    }
    if (colon != NULL) {
        unsigned long port = strtoul(colon + 1, NULL, 10);
        lookup->port = port > 0 && port <= UINT16_MAX ? (uint16_t)port : port_default;
    }
    memcpy(lookup->host, name, size);
}

struct hm_resolver *hm_resolver_new(uv_loop_t *loop, const char *const *names, size_t count,
                                    uint16_t port_default, const struct hm_addr *self,
                                    const struct hm_resolver_events *events)
{
    struct hm_resolver *resolver = hm_alloc(1, sizeof *resolver);
    resolver->loop = loop;
    resolver->count = count;
    resolver->lookups = hm_alloc(count, sizeof *resolver->lookups);
    resolver->self = *self;
    resolver->events = *events;
    resolver->deferred_callback = hm_timer_open(loop, finish_lookup, resolver);
    for (size_t i = 0; i < count; i++) {
        resolver->lookups[i].resolver = resolver;
        split_host_port(names[i], port_default, &resolver->lookups[i]);
    }
    return resolver;
}

void hm_resolver_start(struct hm_resolver *resolver)
{
    /* AI_ADDRCONFIG is omitted, because an IPv6-only machine could then not resolve its own
     * name, which Debian's /etc/hosts maps to 127.0.1.1. */
    static const struct addrinfo hints = {.ai_socktype = SOCK_DGRAM};
    if (resolver->pending > 0) {
        return;
    }
    resolver->addr_count = resolver->found = 0;
    resolver->pending = 1; /* counts the timer, so that `done` is never called synchronously */
    hm_timer_set(resolver->deferred_callback, 0);
    HM_EACH(resolver->lookups, resolver->count, lookup) {
        if (lookup->literal.family != 0) {
            const struct hm_addr *self = &resolver->self;
            bool is_self = hm_addr_is_loopback(&lookup->literal) && self->family != 0 &&
                           !hm_addr_is_loopback(self);
            struct hm_addr addr = is_self ? *self : lookup->literal;
            addr.port = lookup->literal.port;
            record_addresses(resolver, lookup, &addr);
            resolver->found++;
        } else if (lookup->host[0] != 0) {
            lookup->request.data = lookup;
            if (uv_getaddrinfo(resolver->loop, &lookup->request, on_resolved, lookup->host, NULL,
                               &hints) == 0) {
                resolver->pending++;
            }
        }
    }
}

const uint8_t *hm_resolver_entries(const struct hm_resolver *resolver, size_t *missing)
{
    *missing = resolver->count - resolver->found;
    return resolver->entries;
}

void hm_resolver_free(struct hm_resolver *resolver)
{
    if (resolver == NULL) {
        return;
    }
    resolver->freed = true;
    if (resolver->pending == 0) {
        free_now(resolver);
        return;
    }
    for (size_t i = 0; i < resolver->count; i++) {
        uv_cancel((uv_req_t *)&resolver->lookups[i].request);
    }
}
