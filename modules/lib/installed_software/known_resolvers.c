#include "modules/lib/installed_software/known_resolvers.h"

#include "core/io/machine/port_owner.h"
#include "core/io/os/interface_addresses.h"
#include "core/io/os/text_file.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define FILE_COMMENT "# Forwards the cluster zones to the Hivemind DNS server.\n"

/* ---- finding the resolver ---- */

struct hm_addr hm_resolver_parse(struct hm_bytes resolv_conf)
{
    struct hm_bytes line;
    struct hm_addr found = {0};
    while (hm_addr_is_none(&found) && hm_text_line(&resolv_conf, &line)) {
        char text[HM_ADDR_TEXT_BYTES + 32];
        if (hm_text_is(hm_text_word(&line), "nameserver") &&
            hm_text_copy(hm_text_word(&line), text, sizeof text)) {
            text[strcspn(text, "%")] = 0; /* drops the scope of a link-local address */
            if (!hm_addr_parse(text, HM_DNS_PORT, &found)) {
                found = (struct hm_addr){0};
            }
        }
    }
    return found;
}

enum hm_resolver_kind hm_resolver_kind_of(const char *program, const char *unit)
{
    /* The kernel cuts names at 15 bytes, so systemd-resolved is called "systemd-resolve". */
    static const struct known_resolver {
        const char *program;
        enum hm_resolver_kind kind;
    } known[] = {{"systemd-resolve", HM_RESOLVER_RESOLVED},
                 {"dnsmasq", HM_RESOLVER_DNSMASQ},
                 {"unbound", HM_RESOLVER_UNBOUND},
                 {"hivemind", HM_RESOLVER_HIVEMIND}};
    if (strcmp(program, "dnsmasq") == 0 && strcmp(unit, "NetworkManager.service") == 0) {
        return HM_RESOLVER_NETWORK_MANAGER;
    }
    const struct known_resolver *found = HM_FIND(
        known, HM_COUNT(known), one, strncmp(program, one->program, strlen(one->program)) == 0);
    return found ? found->kind : HM_RESOLVER_OTHER;
}

void hm_resolver_find(struct hm_local_resolver *out)
{
    struct hm_port_owner owners[HM_PORT_OWNERS_MAX];
    HM_LOCAL(hm_buf, text);
    *out = (struct hm_local_resolver){.kind = HM_RESOLVER_NONE};
    if (hm_text_read(HM_RESOLV_CONF, &text)) {
        out->server = hm_resolver_parse(hm_buf_view(&text));
    }
    if (hm_addr_is_none(&out->server)) {
        return;
    }
    if (!hm_addr_is_loopback(&out->server) && !hm_route_is_own(&out->server)) {
        out->kind = HM_RESOLVER_REMOTE;
        return;
    }
    size_t count = hm_port_owners(HM_DNS_PORT, owners, HM_PORT_OWNERS_MAX);
    for (size_t i = 0; i < count && out->kind == HM_RESOLVER_NONE; i++) {
        if (!owners[i].tcp && hm_port_lookup_blocks(&owners[i].addr, &out->server)) {
            out->kind = hm_resolver_kind_of(owners[i].program, owners[i].unit);
            memcpy(out->program, owners[i].program, sizeof out->program);
        }
    }
}

/* ---- forwarding configuration ---- */

const struct hm_resolver_setup *hm_resolver_setup(enum hm_resolver_kind kind)
{
    /* Keep these directories in sync with modules/commands/setup/resolver.sh. */
    static const struct hm_resolver_setup ways[] = {
        [HM_RESOLVER_NONE] = {"none", NULL, NULL},
        [HM_RESOLVER_REMOTE] = {"the network's resolver", NULL, NULL},
        [HM_RESOLVER_OTHER] = {"another resolver", NULL, NULL},
        [HM_RESOLVER_HIVEMIND] = {"hivemind", NULL, NULL},
        [HM_RESOLVER_RESOLVED] = {"systemd-resolved", "/etc/systemd/resolved.conf.d/hivemind.conf",
                                  "systemd-resolved.service"},
        [HM_RESOLVER_DNSMASQ] = {"dnsmasq", "/etc/dnsmasq.d/hivemind.conf", "dnsmasq.service"},
        [HM_RESOLVER_NETWORK_MANAGER] = {"NetworkManager's dnsmasq",
                                         "/etc/NetworkManager/dnsmasq.d/hivemind.conf",
                                         "NetworkManager.service"},
        [HM_RESOLVER_UNBOUND] = {"unbound", "/etc/unbound/unbound.conf.d/hivemind.conf",
                                 "unbound.service"},
    };
    HM_ASSERT((size_t)kind < HM_COUNT(ways));
    return &ways[kind];
}

/* Appends "10.0.0.1", with `mark` and the port if that is not 53. */
static void write_server(const struct hm_addr *dns, char mark, struct hm_buf *out)
{
    hm_buf_append_text(out, HM_IP_TEXT(dns));
    if (dns->port != HM_DNS_PORT) {
        hm_buf_printf(out, "%c%u", mark, dns->port);
    }
}

size_t hm_resolver_servers_max(enum hm_resolver_kind kind)
{
    /* systemd-resolved lists these servers first in /run/systemd/resolve/resolv.conf, which
     * containers inherit. The C library reads only three entries (MAXNS), and one of the three
     * must be the server for outside names. */
    return kind == HM_RESOLVER_RESOLVED ? 2 : HM_RESOLVER_SERVERS_MAX;
}

/* Does not set DNSSEC=, which applies to all names; see hm_resolver_write_anchors. */
static void write_resolved(const char *const *zones, size_t count, const struct hm_addr *servers,
                           size_t server_count, struct hm_buf *out)
{
    hm_buf_append_text(out, "[Resolve]\n");
    HM_EACH(servers, server_count, server) {
        hm_buf_printf(out, "DNS=%s\n",
                      server->port == HM_DNS_PORT ? HM_IP_TEXT(server) : HM_ADDR_TEXT(server));
    }
    hm_buf_append_text(out, "Domains=");
    for (size_t i = 0; i < count; i++) {
        hm_buf_printf(out, "%s~%s", i > 0 ? " " : "", zones[i]);
    }
    hm_buf_append_text(out, "\n");
}

/* Writes rebind-domain-ok too: the zone has private addresses, which --stop-dns-rebind would
 * drop. Without all-servers, dnsmasq keeps querying a server that has failed. */
static void write_dnsmasq(const char *const *zones, size_t count, const struct hm_addr *servers,
                          size_t server_count, struct hm_buf *out)
{
    for (size_t i = 0; i < count; i++) {
        HM_EACH(servers, server_count, server) {
            hm_buf_printf(out, "server=/%s/", zones[i]);
            write_server(server, '#', out);
            hm_buf_append_text(out, "\n");
        }
        hm_buf_printf(out, "rebind-domain-ok=/%s/\n", zones[i]);
    }
    if (server_count > 1) {
        hm_buf_append_text(out, "all-servers\n");
    }
}

static void write_unbound(const char *const *zones, size_t count, const struct hm_addr *servers,
                          size_t server_count, struct hm_buf *out)
{
    hm_buf_append_text(out, "server:\n");
    for (size_t i = 0; i < count; i++) {
        hm_buf_printf(out,
                      "    domain-insecure: \"%s\"\n    private-domain: \"%s\"\n"
                      "    local-zone: \"%s\" transparent\n",
                      zones[i], zones[i], zones[i]);
    }
    if (HM_FIND(servers, server_count, server, hm_addr_is_loopback(server))) {
        hm_buf_append_text(out, "    do-not-query-localhost: no\n");
    }
    for (size_t i = 0; i < count; i++) {
        hm_buf_printf(out, "stub-zone:\n    name: \"%s\"\n", zones[i]);
        HM_EACH(servers, server_count, server) {
            hm_buf_append_text(out, "    stub-addr: ");
            write_server(server, '@', out);
            hm_buf_append_text(out, "\n");
        }
    }
}

void hm_resolver_write(enum hm_resolver_kind kind, const char *const *zones, size_t zone_count,
                       const struct hm_addr *servers, size_t server_count, struct hm_buf *out)
{
    HM_ASSERT(hm_resolver_setup(kind)->file != NULL);
    HM_ASSERT(server_count >= 1 && server_count <= hm_resolver_servers_max(kind));
    hm_buf_append_text(out, FILE_COMMENT);
    if (kind == HM_RESOLVER_RESOLVED) {
        write_resolved(zones, zone_count, servers, server_count, out);
    } else if (kind == HM_RESOLVER_UNBOUND) {
        write_unbound(zones, zone_count, servers, server_count, out);
    } else {
        write_dnsmasq(zones, zone_count, servers, server_count, out);
    }
}

/* ---- negative trust anchors ---- */

/* The forward zones that every supported systemd-resolved exempts, unless a file has anchors. */
static const char *const exempt_domains[] = {"corp", "home",  "home.arpa", "internal", "intranet",
                                             "lan",  "local", "private",   "test"};

static bool is_exempt_by_default(const char *zone)
{
    return HM_FIND(exempt_domains, HM_COUNT(exempt_domains), domain,
                   hm_text_is_within(hm_bytes_of_text(zone), hm_bytes_of_text(*domain)));
}

/* Any anchor in a file disables all built-in anchors, so the file must repeat them. */
static void write_default_anchors(struct hm_buf *out)
{
    hm_buf_append_text(out,
                       "# The built-in anchors of systemd-resolved, which this file replaces.\n");
    HM_EACH(exempt_domains, HM_COUNT(exempt_domains), domain) {
        hm_buf_printf(out, "%s\n", *domain);
    }
    hm_buf_append_text(out, "ipv4only.arpa\nresolver.arpa\nd.f.ip6.arpa\n10.in-addr.arpa\n"
                            "168.192.in-addr.arpa\n170.0.0.192.in-addr.arpa\n"
                            "171.0.0.192.in-addr.arpa\n");
    for (unsigned octet = 16; octet <= 31; octet++) {
        hm_buf_printf(out, "%u.172.in-addr.arpa\n", octet);
    }
}

void hm_resolver_write_anchors(enum hm_resolver_kind kind, const char *const *zones,
                               size_t zone_count, struct hm_buf *out)
{
    bool is_needed = HM_FIND(zones, zone_count, zone, !is_exempt_by_default(*zone));
    if (kind != HM_RESOLVER_RESOLVED ||
        (!is_needed && access(HM_RESOLVER_ANCHORS_FILE, F_OK) != 0)) {
        return;
    }
    hm_buf_append_text(out, FILE_COMMENT "# These domains are exempt from DNSSEC validation.\n");
    HM_EACH(zones, zone_count, zone) {
        if (!is_exempt_by_default(*zone)) {
            hm_buf_printf(out, "%s\n", *zone);
        }
    }
    write_default_anchors(out);
}

/* ---- reading the configuration ---- */

/* Adds a server in the syntax of any resolver: IP, IP:PORT, [IP6]:PORT, IP#PORT or IP@PORT. */
static void add_server(char *text, struct hm_resolver_forwarding *out)
{
    struct hm_addr addr;
    uint16_t port = HM_DNS_PORT;
    char *mark = strpbrk(text, "#@");
    if (mark) {
        *mark = '\0';
        port = (uint16_t)strtoul(mark + 1, NULL, 10);
    }
    if (out->server_count < HM_RESOLVER_SERVERS_MAX && hm_addr_parse(text, port, &addr) &&
        !HM_FIND(out->servers, out->server_count, one, hm_addr_same_ip(one, &addr))) {
        out->servers[out->server_count++] = addr;
    }
}

struct hm_resolver_forwarding hm_resolver_read(struct hm_bytes text)
{
    struct hm_resolver_forwarding found = {.server_count = 0};
    struct hm_bytes line;
    while (hm_text_line(&text, &line)) {
        char copy[4096], server[64];
        (void)hm_text_copy(line, copy, sizeof copy);
        if (sscanf(copy, "DNS=%63s", server) == 1 ||
            sscanf(copy, "server=/%*[^/]/%63s", server) == 1 ||
            sscanf(copy, " stub-addr: %63s", server) == 1) {
            add_server(server, &found);
        }
        char zone[256];
        bool has_zone = sscanf(copy, "Domains=~%255s", zone) == 1 ||
                        sscanf(copy, "server=/%255[^/]", zone) == 1 ||
                        sscanf(copy, " name: \"%255[^\"]", zone) == 1;
        if (has_zone && !found.zone[0]) {
            (void)hm_text_copy(hm_bytes_of_text(zone), found.zone, sizeof found.zone);
        }
    }
    return found;
}
