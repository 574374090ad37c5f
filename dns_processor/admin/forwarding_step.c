/* Step that lets the DNS servers of this machine forward the cluster's zones to the node. */
#include "core/cli/cli.h"
#include "core/io/interface_addresses.h"
#include "core/machine/systemd.h"
#include "modules/setup/service_readiness.h"
#include "modules/setup/steps.h"

#include <stdio.h>

#define READY_MS 5000
/* Timeout of a test query; short, in case the network's DNS server does not answer. */
#define QUERY_MS 500

/* ---- servers that can be configured ---- */

static int restart_resolver(const struct hm_resolver_way *way, const struct hm_setup_file *file)
{
    HM_LOCAL(hm_buf, error);
    struct hm_buf again = {0};
    enum hm_status status = hm_unit_run_verb("restart", NULL, way->unit, &error);
    if (status != HM_OK) {
        hm_complain("%s failed to start with %s, so the change was reverted: %s", way->name,
                    file->path, hm_buf_text(&error));
        hm_setup_revert(file);
        (void)hm_went_well(hm_unit_run_verb("restart", NULL, way->unit, &again), &again);
    }
    return status == HM_OK ? EXIT_OK : EXIT_FAILED;
}

static int configure_resolver(struct hm_setup_steps *steps, enum hm_resolver_kind kind,
                              const struct hm_addr *server)
{
    const struct hm_setup_plan *plan = steps->plan;
    const struct hm_resolver_way *way = hm_resolver_way(kind);
    HM_LOCAL(hm_setup_file, file);
    HM_LOCAL(hm_buf, text);
    hm_resolver_write(kind, plan->zones, plan->zone_count, &plan->dns, &text);
    int code = hm_setup_put(steps, way->file, &text, &file);
    if (code == EXIT_OK && hm_setup_was_put(&file)) {
        if (!plan->systemd) {
            printf("  restart %s to load that file\n", way->name);
        } else {
            code = restart_resolver(way, &file);
        }
    }
    if (code == EXIT_OK && plan->systemd && !hm_setup_await_dns(plan, server, READY_MS)) {
        hm_complain("%s does not forward zone %s, although %s configures it. Include that file's "
                    "directory in the resolver's main configuration, then run:\n"
                    "  %s",
                    way->name, plan->zones[0], way->file, plan->request->again);
        code = EXIT_FAILED;
    }
    return code;
}

/* ---- servers that the user must configure ---- */

/* Returns the address to which `server` must forward the zones, or the zero address if there is
 * none. If the node's DNS server listens only on loopback, a remote server must use the local
 * DNS server that has port 53. */
static struct hm_addr find_reached(const struct hm_setup_plan *plan, const struct hm_addr *server)
{
    struct hm_addr reached = plan->dns;
    if (hm_addr_is_loopback(&plan->dns) && !hm_route_is_own(server)) {
        reached = hm_addr_is_none(&plan->busy.addr) ? (struct hm_addr){0} : plan->own;
        reached.port = plan->busy.addr.port;
    }
    return reached;
}

/* Adds advice in the syntax of dnsmasq, which most routers use. `why` is appended to the
 * sentence. */
static void advise_forwarding(struct hm_setup_steps *steps, const char *who,
                              const struct hm_addr *server, const char *why)
{
    const struct hm_setup_plan *plan = steps->plan;
    const struct hm_addr reached = find_reached(plan, server);
    for (size_t i = 0; i < plan->zone_count && !hm_addr_is_none(&reached); i++) {
        hm_buf_printf(&steps->advice,
                      "  DNS forwarding:  configure %s to forward %s to this machine%s.\n"
                      "                   For dnsmasq: server=/%s/%s",
                      who, plan->zones[i], why, plan->zones[i], HM_IP_TEXT(&reached));
        if (reached.port != HM_DNS_PORT) {
            hm_buf_printf(&steps->advice, "#%u", reached.port);
        }
        /* Without all-servers, dnsmasq queries only one server, which may be down. */
        hm_buf_printf(&steps->advice, "%s and rebind-domain-ok=/%s/\n", *why ? ", all-servers" : "",
                      plan->zones[i]);
    }
}

/* Adds advice about the network's resolver. After a machine has joined, this is printed in every
 * run: when the resolver forwards the zone to another machine, a query cannot show whether it also
 * forwards it here. */
static void advise_resolver(struct hm_setup_steps *steps)
{
    const struct hm_setup_plan *plan = steps->plan;
    const struct hm_local_resolver *resolver = &plan->resolver;
    bool joined = plan->request->join_count + plan->settings.join_count > 0;
    if (resolver->kind == HM_RESOLVER_REMOTE && joined) {
        advise_forwarding(steps, HM_IP_TEXT(&resolver->server), &resolver->server,
                          " as well, for failover");
    } else if ((resolver->kind == HM_RESOLVER_REMOTE || resolver->kind == HM_RESOLVER_OTHER) &&
               !hm_setup_await_dns(plan, &resolver->server, QUERY_MS)) {
        advise_forwarding(steps,
                          resolver->program[0] ? resolver->program : HM_IP_TEXT(&resolver->server),
                          &resolver->server, "");
    }
}

static int forward_zones(struct hm_setup_steps *steps)
{
    const struct hm_setup_plan *plan = steps->plan;
    const struct hm_local_resolver *resolver = &plan->resolver;
    int code = EXIT_OK;
    enum hm_resolver_kind busy = HM_RESOLVER_NONE;
    if (!hm_addr_is_none(&plan->busy.addr)) {
        struct hm_addr server = plan->own;
        server.port = plan->busy.addr.port;
        busy = hm_resolver_kind_of(plan->busy.program, plan->busy.unit);
        if (hm_resolver_way(busy)->file) {
            code = configure_resolver(steps, busy, &server);
        } else if (!hm_setup_await_dns(plan, &server, QUERY_MS)) {
            advise_forwarding(steps, plan->busy.program, &server, "");
        }
    }
    if (code != EXIT_OK || resolver->kind == busy) {
        return code;
    }
    if (hm_resolver_way(resolver->kind)->file) {
        return configure_resolver(steps, resolver->kind, &resolver->server);
    }
    advise_resolver(steps);
    return EXIT_OK;
}

/* A zone that would hide an existing domain is not forwarded: the resolver's clients would lose
 * records such as MX. */
int hm_setup_step_resolver(struct hm_setup_steps *steps)
{
    const struct hm_setup_plan *plan = steps->plan;
    struct hm_setup_plan rest = *plan;
    struct hm_addr server = plan->resolver.server;
    if (!(plan->roles & HM_SETUP_DNS) || steps->waits) {
        return EXIT_OK;
    }
    if (!hm_addr_is_none(&plan->busy.addr)) {
        server = plan->own;
        server.port = plan->busy.addr.port;
    }
    rest.zone_count = 0;
    for (size_t i = 0; i < plan->zone_count; i++) {
        const char *zone = plan->zones[i];
        if (hm_addr_is_none(&server) || !hm_setup_hides_records(plan, &server, zone)) {
            rest.zones[rest.zone_count++] = zone;
            continue;
        }
        hm_buf_printf(
            &steps->advice,
            "  warning:         do not forward %s to this machine: other DNS servers host that "
            "zone,\n"
            "                   and forwarding would hide its records, including those for mail. "
            "Instead,\n"
            "                   set a subzone such as in.%s in " HM_SETUP_FILE ",\n"
            "                   or import the records with `hivemind dns import`,\n"
            "                   or forward individual names (dnsmasq: server=/NAME.%s/%s)\n",
            zone, zone, zone, HM_IP_TEXT(&plan->own));
    }
    steps->plan = &rest;
    int code = rest.zone_count ? forward_zones(steps) : EXIT_OK;
    steps->plan = plan;
    return code;
}
