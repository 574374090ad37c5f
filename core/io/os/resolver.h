/* Resolves the names in `join` without blocking. */
#pragma once

#include "core/base/ids.h"

#include <uv.h>

struct hm_resolver;

struct hm_resolver_events {
    void *context;
    void (*done)(void *context, const struct hm_addr *addrs, size_t count);
    /* Called for each host that does not resolve, before `done`. */
    void (*failed)(void *context, const char *host, const char *why);
};

/* Creates a resolver for a copy of `names` ("HOST", "HOST:PORT", "IP" or "[IP6]:PORT"). A name
 * that denotes this machine (hm_route_is_own_hostname) resolves to `self` instead of loopback, or
 * to nothing if `self` is zero. If `self` is a loopback address, no substitution is made. */
struct hm_resolver *hm_resolver_new(uv_loop_t *loop, const char *const *names, size_t count,
                                    uint16_t port_default, const struct hm_addr *self,
                                    const struct hm_resolver_events *events);
/* hm_resolver_start resolves all names again, then calls `done` once from the loop with up to
 * HM_RESOLVER_ADDRS_MAX distinct addresses. Names that do not resolve are omitted. Does nothing
 * while a lookup is in progress. */
#define HM_RESOLVER_ADDRS_MAX 32
void hm_resolver_start(struct hm_resolver *resolver);
/* Returns, for each address of the last lookup, the index of its name. Sets `missing` to the
 * number of unresolved names. */
const uint8_t *hm_resolver_entries(const struct hm_resolver *resolver, size_t *missing);
/* The loop must keep running until pending lookups have finished. Accepts NULL. */
void hm_resolver_free(struct hm_resolver *resolver);
