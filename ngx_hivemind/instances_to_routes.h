/* Translates the catalog of the node into the routing table. */
#pragma once

#include "core/io/interface_addresses.h"
#include "core/node/catalog/catalog.h"
#include "ngx_hivemind/balance_load.h"
#include "ngx_hivemind/table_writer.h"

/* The keys of routes that are outdated because the catalog has changed, or because the table had no
 * memory for them. All zero: none. */
struct hm_follow {
    struct hm_route_key *keys; /* without duplicates */
    size_t count;
    struct hm_index by_key;
    bool all; /* every route may be outdated */
    /* Nobody is led to what only this machine reaches, unless a host at `own` announces it. */
    struct hm_addr own;
    const struct hm_link_addr *links; /* of this machine */
    size_t link_count;
    uint64_t history; /* of the records that the table shows */
    /* Gets the rule of a site that the table has, and that the records have lost by a recovery. */
    void (*lost)(struct hm_bytes site, struct hm_bytes networks);
};

void hm_follow_note(struct hm_follow *follow, const struct hm_change_note *note);

/* A host that announces an address which only this machine reaches; empty: none does. */
struct hm_name hm_follow_refused(const struct hm_follow *follow, const struct hm_catalog *catalog);

/* Updates the outdated routes: one for every service that is offered, and one for every committed
 * virtual host or rule of one. A virtual host keeps its service while nobody offers that, so the
 * error for its requests can name the service.
 *
 * Instances with a failing check or on a suspected host become SUSPECT: they get requests after all
 * others have failed, so neither a fault of the cluster nor one of a check can empty a service.
 * Instances that are draining or not checked yet become DRAINING. What workers know of instances
 * that the cluster has back is removed from `known`, which may be NULL. */
void hm_follow_show(struct hm_follow *follow, struct hm_writer *writer,
                    const struct hm_catalog *catalog, const struct hm_view *view,
                    struct hm_balance_known *known, hm_ms now);

void hm_follow_fini(struct hm_follow *follow);
