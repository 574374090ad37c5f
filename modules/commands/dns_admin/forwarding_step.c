/* Step that lets the resolvers of this machine forward the cluster's zones: to the node if it has
 * role dns, and otherwise to DNS servers on other machines. */
#include "core/io/machine/systemd.h"
#include "core/io/os/interface_addresses.h"
#include "core/plugin_host/command_line/cli.h"
#include "modules/commands/dns_admin/admin.h"
#include "modules/commands/dns_admin/server_selection.h"
#include "modules/lib/installed_software/dns_probe.h"
#include "modules/lib/installer/service_readiness.h"

#include <hivemind/system.h>

#include <stdio.h>
#include <time.h>

#define READY_MS 5000
#define RETRY_MS 100
/* Timeout of a test query; short, in case the network's DNS server does not answer. */
#define QUERY_MS   500
#define OUTSIDE_MS 2000
/* A name that is in no cluster's zone. */
#define OUTSIDE_NAME "a.root-servers.net"

/* ---- servers that can be configured ---- */

/* The files that one resolver gets. A zeroed struct is valid. */
struct resolver_files {
    struct hm_setup_file forwarding;
    struct hm_setup_file anchors; /* without a path if the resolver needs no anchors */
};

static void resolver_files_fini(struct resolver_files *files)
{
    hm_setup_file_fini(&files->forwarding);
    hm_setup_file_fini(&files->anchors);
}

static bool has_written_files(const struct resolver_files *files)
{
    return hm_setup_file_was_written(&files->forwarding) ||
           (files->anchors.path && hm_setup_file_was_written(&files->anchors));
}

/* Resets systemd's start rate limit first. Otherwise the restarts of repeated setups can reach the
 * limit, and leave the machine without a resolver. */
static enum hm_status restart_resolver(const struct hm_resolver_setup *way, struct hm_buf *error)
{
    HM_LOCAL(hm_buf, ignored);
    (void)!hm_unit_run_verb("reset-failed", NULL, way->unit, &ignored);
    return hm_unit_run_verb("restart", NULL, way->unit, error);
}

/* Writes the resolver's files, and restarts the resolver if a file has changed. Returns false,
 * with a message in `why`, on failure; the caller may then call restore_resolver. */
static bool apply_forwarding(struct hm_setup_steps *steps, enum hm_resolver_kind kind,
                             const struct hm_dns_servers *servers, struct resolver_files *files,
                             struct hm_buf *why)
{
    const struct hm_setup_plan *plan = steps->plan;
    const struct hm_resolver_setup *way = hm_resolver_setup(kind);
    HM_LOCAL(hm_buf, text);
    HM_LOCAL(hm_buf, error);
    hm_resolver_write(kind, plan->zones, plan->zone_count, servers->addrs, servers->count, &text);
    if (hm_setup_write_file(steps, way->file, &text, &files->forwarding) != EXIT_OK) {
        hm_buf_printf(why, "cannot write %s", way->file);
        return false;
    }
    hm_buf_clear(&text);
    hm_resolver_write_anchors(kind, plan->zones, plan->zone_count, &text);
    if (text.size &&
        hm_setup_write_file(steps, HM_RESOLVER_ANCHORS_FILE, &text, &files->anchors) != EXIT_OK) {
        hm_buf_append_text(why, "cannot write " HM_RESOLVER_ANCHORS_FILE);
        return false;
    }
    if (has_written_files(files) && !plan->systemd) {
        printf("  restart %s to load that file\n", way->name);
    } else if (has_written_files(files) && restart_resolver(way, &error) != HM_OK) {
        hm_buf_printf(why, "%s failed to start with %s: %s", way->name, way->file,
                      hm_buf_text(&error));
        return false;
    }
    return true;
}

/* Undoes apply_forwarding, and appends to `why` that it did so. */
static void restore_resolver(const struct hm_setup_plan *plan, const struct hm_resolver_setup *way,
                             const struct resolver_files *files, struct hm_buf *why)
{
    struct hm_buf error = {0};
    if (!has_written_files(files)) {
        return;
    }
    hm_setup_revert(&files->forwarding);
    hm_setup_revert(&files->anchors);
    if (plan->systemd) {
        (void)hm_succeeded_or_report(restart_resolver(way, &error), &error);
    }
    hm_buf_append_text(why, ". The change was reverted");
}

/* Configures the server that has port 53 at the node's address. Clients can reach the node only
 * through that server, so a failure fails the setup. */
static int configure_port_owner(struct hm_setup_steps *steps, enum hm_resolver_kind kind,
                                const struct hm_dns_servers *servers, const struct hm_addr *owner)
{
    const struct hm_setup_plan *plan = steps->plan;
    const struct hm_resolver_setup *way = hm_resolver_setup(kind);
    HM_LOCAL(resolver_files, files);
    HM_LOCAL(hm_buf, why);
    if (!apply_forwarding(steps, kind, servers, &files, &why)) {
        restore_resolver(plan, way, &files, &why);
        hm_print_error("%s", hm_buf_text(&why));
        return EXIT_FAILED;
    }
    if (plan->systemd && !hm_setup_await_dns(plan, owner, READY_MS)) {
        hm_print_error(
            "%s does not forward zone %s, although %s configures it. Include that file's "
            "directory in the resolver's main configuration, then run:\n"
            "  %s",
            way->name, plan->zones[0], way->file, plan->request->resume_command);
        return EXIT_FAILED;
    }
    return EXIT_OK;
}

/* Returns true if the resolver reaches a server for names outside the cluster. A negative answer
 * is enough, because a network may have no access to the Internet. */
static bool resolves_outside_names(const struct hm_addr *resolver, uint32_t timeout_ms)
{
    struct hm_dns_response reply;
    return hm_dns_probe_query(resolver, OUTSIDE_NAME, HM_DNS_TYPE_A, timeout_ms, &reply) == HM_OK &&
           (reply.code == HM_DNS_NO_ERROR || reply.code == HM_DNS_NO_NAME);
}

/* Repeats the query for an outside name, because the resolver may still be starting. */
static bool await_outside_names(const struct hm_addr *resolver)
{
    for (hm_ms end = hm_now_ms() + READY_MS; !resolves_outside_names(resolver, READY_MS);) {
        if (hm_now_ms() >= end) {
            return false;
        }
        nanosleep(&(struct timespec){.tv_nsec = RETRY_MS * 1000000L}, NULL);
    }
    return true;
}

/* Returns true if the machine's resolver works. Otherwise appends the symptom to `why`.
 *
 * Outside names come first. If systemd-resolved has other servers under DNS=, a query for an
 * outside name makes it switch to one of those servers, which then also gets the cluster names. */
static bool verify_resolver(const struct hm_setup_plan *plan, bool needs_outside_names,
                            struct hm_buf *why)
{
    const struct hm_local_resolver *resolver = &plan->resolver;
    const struct hm_resolver_setup *way = hm_resolver_setup(resolver->kind);
    if (needs_outside_names && !await_outside_names(&resolver->server)) {
        hm_buf_printf(why, "%s does not resolve outside names with %s", way->name, way->file);
        return false;
    }
    if (!hm_setup_await_dns(plan, &resolver->server, READY_MS)) {
        hm_buf_printf(why, "%s does not resolve cluster names with %s", way->name, way->file);
        return false;
    }
    return true;
}

/* Configures the resolver in resolv.conf. The node works without that resolver, so a failure only
 * restores the previous state and prints a warning. */
static void configure_resolver(struct hm_setup_steps *steps, const struct hm_dns_servers *servers)
{
    const struct hm_setup_plan *plan = steps->plan;
    HM_LOCAL(resolver_files, files);
    HM_LOCAL(hm_buf, why);
    bool had_outside_names =
        plan->systemd && resolves_outside_names(&plan->resolver.server, OUTSIDE_MS);
    if (apply_forwarding(steps, plan->resolver.kind, servers, &files, &why) &&
        (!plan->systemd || verify_resolver(plan, had_outside_names, &why))) {
        return;
    }
    restore_resolver(plan, hm_resolver_setup(plan->resolver.kind), &files, &why);
    hm_print_error(
        "warning: %s. To configure the resolver manually, see `hivemind help forwarding`",
        hm_buf_text(&why));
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

/* Adds the exact lines for a machine without role dns whose resolver cannot be configured. */
static void advise_servers(struct hm_setup_steps *steps, const struct hm_dns_servers *servers)
{
    const struct hm_setup_plan *plan = steps->plan;
    HM_LOCAL(hm_buf, text);
    struct hm_bytes line;
    if (!hm_addr_is_none(&plan->resolver.server) &&
        hm_setup_await_dns(plan, &plan->resolver.server, QUERY_MS)) {
        return;
    }
    hm_buf_append_text(&steps->advice, "  DNS forwarding:  cluster names do not resolve on this "
                                       "machine. Install a local resolver\n"
                                       "                   such as systemd-resolved, and run this "
                                       "command again. Or add these lines\n"
                                       "                   to the network's dnsmasq (other "
                                       "resolvers: `hivemind help forwarding`):\n");
    hm_resolver_write(HM_RESOLVER_DNSMASQ, plan->zones, plan->zone_count, servers->addrs,
                      servers->count, &text);
    for (struct hm_bytes rest = hm_buf_view(&text); hm_text_line(&rest, &line);) {
        hm_buf_printf(&steps->advice, "                     %.*s\n", HM_TEXT(line));
    }
}

/* ---- the step ---- */

static int forward_to_node(struct hm_setup_steps *steps)
{
    const struct hm_setup_plan *plan = steps->plan;
    const struct hm_local_resolver *resolver = &plan->resolver;
    const struct hm_dns_servers servers = {{plan->dns}, 1};
    int code = EXIT_OK;
    enum hm_resolver_kind busy = HM_RESOLVER_NONE;
    if (!hm_addr_is_none(&plan->busy.addr)) {
        struct hm_addr server = plan->own;
        server.port = plan->busy.addr.port;
        busy = hm_resolver_kind_of(plan->busy.program, plan->busy.unit);
        if (hm_resolver_setup(busy)->file) {
            code = configure_port_owner(steps, busy, &servers, &server);
        } else if (!hm_setup_await_dns(plan, &server, QUERY_MS)) {
            advise_forwarding(steps, plan->busy.program, &server, "");
        }
    }
    if (code != EXIT_OK || resolver->kind == busy) {
        return code;
    }
    if (hm_resolver_setup(resolver->kind)->file) {
        configure_resolver(steps, &servers);
    } else {
        advise_resolver(steps);
    }
    return EXIT_OK;
}

static void forward_to_servers(struct hm_setup_steps *steps, const struct hm_dns_servers *servers)
{
    if (!hm_resolver_setup(steps->plan->resolver.kind)->file) {
        advise_servers(steps, servers);
        return;
    }
    /* The resolver would cache a negative answer from a server that lacks this machine's name. */
    struct hm_setup_plan probed = *steps->plan;
    HM_EACH(servers->addrs, servers->count, server) {
        probed.dns = *server;
        (void)hm_setup_await_dns(&probed, &probed.dns, READY_MS);
    }
    configure_resolver(steps, servers);
}

/* Removes the zones that would hide an existing domain, and adds a warning for each. The resolver's
 * clients would lose records such as MX. */
static void remove_foreign_zones(struct hm_setup_plan *plan, struct hm_buf *advice)
{
    bool is_server = plan->roles & HM_SETUP_DNS;
    struct hm_addr resolver = plan->resolver.server;
    size_t count = 0;
    if (is_server && !hm_addr_is_none(&plan->busy.addr)) {
        resolver = plan->own;
        resolver.port = plan->busy.addr.port;
    }
    for (size_t i = 0; i < plan->zone_count; i++) {
        const char *zone = plan->zones[i];
        if (hm_addr_is_none(&resolver) || !hm_setup_hides_records(plan, &resolver, zone)) {
            plan->zones[count++] = zone;
            continue;
        }
        hm_buf_printf(
            advice,
            "  warning:         do not forward %s to %s: other DNS servers host that zone,\n"
            "                   and forwarding would hide its records, including those for mail. "
            "Instead,\n"
            "                   set a subzone such as in.%s in " HM_SETUP_FILE "%s,\n"
            "                   or import the records with `hivemind dns import`,\n"
            "                   or forward individual names (dnsmasq: server=/NAME.%s/%s)\n",
            zone, is_server ? "this machine" : "the cluster", zone,
            is_server ? "" : " on the DNS servers", zone,
            HM_IP_TEXT(is_server ? &plan->own : &plan->dns));
    }
    plan->zone_count = count;
}

int hm_setup_step_resolver(struct hm_setup_steps *steps)
{
    const struct hm_setup_plan *plan = steps->plan;
    struct hm_setup_plan forwarded = *plan; /* with only the zones to forward */
    struct hm_dns_servers servers = {.count = 0};
    bool is_server = plan->roles & HM_SETUP_DNS;
    int code = EXIT_OK;
    if (plan->request->skips_resolver || steps->needs_manual_start) {
        return EXIT_OK;
    }
    if (!is_server) {
        enum hm_status status = hm_dns_select_servers(&forwarded, &servers);
        if (status == HM_UNREACHABLE) {
            hm_print_error(
                "warning: no DNS server of the cluster answers this machine, so the "
                "resolver was not configured. Open UDP and TCP port 53 on the nodes with "
                "role dns, then run this command again");
        }
        if (status != HM_OK) {
            return EXIT_OK;
        }
        forwarded.dns = servers.addrs[0];
    }
    remove_foreign_zones(&forwarded, &steps->advice);
    steps->plan = &forwarded;
    if (forwarded.zone_count && is_server) {
        code = forward_to_node(steps);
    } else if (forwarded.zone_count) {
        forward_to_servers(steps, &servers);
    }
    steps->plan = plan;
    return code;
}
