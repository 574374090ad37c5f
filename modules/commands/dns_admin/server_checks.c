/* Checks that applications on this machine can resolve the cluster's names, and that resolvers
 * accept the answers. */
#include "modules/commands/dns_admin/admin.h"

#include "core/io/os/text_file.h"
#include "core/state/view/members.h"
#include "core/wire/member_states.h"
#include "core/wire/message.h"
#include "core/wire/node_conditions.h"
#include "modules/lib/installed_software/dns_probe.h"
#include "modules/lib/installed_software/known_resolvers.h"

#include <hivemind/dns_requests.h>
#include <hivemind/json.h>

#include <ctype.h>
#include <libgen.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define ZONES_MAX    32
#define QUERY_MS     2000u
#define PROBES_MAX   16u   /* maximum number of DNS servers to test */
#define PRIVATE_TYPE 65280 /* the first of 255 private-use record types (RFC 6895) */

/* The address at which this node answers DNS queries. */
static struct hm_addr find_server(struct hm_doctor *doctor, const struct hm_conf_node *section)
{
    const struct hm_conf_node *line = hm_conf_first(section, "listen");
    struct hm_addr own = hm_doctor_address(doctor);
    struct hm_addr addr = line ? line->addr : own;
    if (hm_addr_reach(&addr) == HM_REACH_NONE) { /* the wildcard address */
        addr = own;
    }
    addr.port = line && line->addr.port ? line->addr.port : HM_DNS_PORT;
    return addr;
}

/* Returns true if a resolver can still reach a DNS server of the zone. The resolver caches the
 * SOA record for an hour, even after the server has moved, so this queries an uncached type. */
static bool reaches_zone(const struct hm_addr *resolver, const char *zone)
{
    struct hm_dns_response reply;
    uint16_t type = (uint16_t)(PRIVATE_TYPE + getpid() % 255);
    return hm_dns_probe_query(resolver, zone, type, QUERY_MS, &reply) == HM_OK &&
           reply.code != HM_DNS_SERVER_FAILED && reply.code != HM_DNS_REFUSED;
}

/* Returns true if a resolver drops this machine's address record. DNS rebinding protection in
 * routers drops private addresses, but passes the SOA record. */
static bool drops_addresses(struct hm_doctor *doctor, const struct hm_addr *resolver,
                            const char *zone, const struct hm_addr *server)
{
    HM_LOCAL(hm_buf, name);
    struct hm_dns_response reply;
    uint16_t type = hm_doctor_address(doctor).family == 4 ? HM_DNS_TYPE_A : HM_DNS_TYPE_AAAA;
    hm_buf_printf(&name, "%s.host.%s", hm_doctor_status_field(doctor, "name"), zone);
    return hm_dns_probe_query(server, hm_buf_text(&name), type, QUERY_MS, &reply) == HM_OK &&
           reply.answers > 0 &&
           hm_dns_probe_query(resolver, hm_buf_text(&name), type, QUERY_MS, &reply) == HM_OK &&
           reply.answers == 0;
}

/* Notes that a remote resolver, which cannot be configured from here, does not resolve a zone. */
static void note_remote_resolver(struct hm_doctor *doctor, const struct hm_addr *resolver,
                                 const char *zone, const struct hm_addr *server)
{
    char port[8] = "";
    if (server->port != HM_DNS_PORT) {
        snprintf(port, sizeof port, "#%u", server->port);
    }
    hm_doctor_note(doctor,
                   "this machine's resolver (%s) does not resolve zone %s, so local applications "
                   "cannot look up its names. Configure the resolver to forward the zone to this "
                   "node; for dnsmasq: server=/%s/%s%s and rebind-domain-ok=/%s/",
                   HM_IP_TEXT(resolver), zone, zone, HM_IP_TEXT(server), port, zone);
}

/* Appends text as a format string for the shell's printf. */
static void put_format(struct hm_buf *out, struct hm_bytes text)
{
    for (size_t i = 0; i < text.size; i++) {
        uint8_t byte = text.data[i];
        if (byte == '\n') {
            hm_buf_append_text(out, "\\n");
        } else if (byte == '%' || byte == '\\') {
            hm_buf_printf(out, "%c%c", byte, byte);
        } else {
            hm_put_u8(out, byte);
        }
    }
}

static void fix_file(struct hm_doctor *doctor, const char *path, const struct hm_buf *content)
{
    HM_LOCAL(hm_buf, format);
    char directory[128];
    put_format(&format, hm_buf_view(content));
    snprintf(directory, sizeof directory, "%s", path);
    hm_doctor_fix(doctor, "mkdir -p %s && printf '%s' > %s", dirname(directory),
                  hm_buf_text(&format), path);
}

static void fix_resolver(struct hm_doctor *doctor, enum hm_resolver_kind kind,
                         const char *const *zones, size_t count, const struct hm_addr *server)
{
    const struct hm_resolver_setup *way = hm_resolver_setup(kind);
    HM_LOCAL(hm_buf, content);
    HM_LOCAL(hm_buf, anchors);
    hm_resolver_write(kind, zones, count, server, 1, &content);
    fix_file(doctor, way->file, &content);
    hm_resolver_write_anchors(kind, zones, count, &anchors);
    if (anchors.size) {
        fix_file(doctor, HM_RESOLVER_ANCHORS_FILE, &anchors);
    }
    hm_doctor_fix(doctor, doctor->systemd ? "systemctl restart %s" : "service %s restart",
                  way->unit);
}

/* On a node without role dns: queries the servers that the setup listed in the resolver's file. */
static void check_listed_servers(struct hm_doctor *doctor)
{
    struct hm_local_resolver resolver;
    HM_LOCAL(hm_buf, text);
    hm_resolver_find(&resolver);
    const struct hm_resolver_setup *way = hm_resolver_setup(resolver.kind);
    if (!way->file || !hm_text_read(way->file, &text)) {
        return;
    }
    const struct hm_resolver_forwarding listed = hm_resolver_read(hm_buf_view(&text));
    HM_EACH(listed.servers, listed.server_count, server) {
        if (listed.zone[0] && !hm_dns_probe_zone(server, listed.zone, QUERY_MS)) {
            hm_doctor_problem(doctor,
                              "%s lists the DNS server %s, which does not answer for zone %s",
                              way->file, HM_IP_TEXT(server), listed.zone);
            hm_doctor_fix(
                doctor,
                "# start that server or, if it is permanently gone, select the servers again:");
            hm_doctor_fix(doctor,
                          access(HM_DOCTOR_FILE, F_OK) == 0 ? "hivemind join" : "hivemind join -");
        }
    }
}

/* On a node with role dns, whose settings are in `section`. */
static void check_forwarding(struct hm_doctor *doctor, const struct hm_conf_node *section)
{
    const char *zones[ZONES_MAX];
    size_t count = 0;
    struct hm_local_resolver resolver;
    struct hm_addr server = find_server(doctor, section);
    const struct hm_conf_node *zone = hm_conf_first(section, "zones");
    for (; zone && count < ZONES_MAX; zone = zone->next) {
        zones[count++] = hm_conf_text(zone, "name");
    }
    hm_resolver_find(&resolver);
    const struct hm_resolver_setup *way = hm_resolver_setup(resolver.kind);
    if (count == 0 || !way || hm_addr_is_none(&resolver.server) ||
        !hm_dns_probe_zone(&server, zones[0], QUERY_MS)) {
        return;
    }
    if (zone) {
        hm_doctor_skip(doctor, "the resolver was tested only with the first %d zones", ZONES_MAX);
    }
    const char **unknown = HM_FIND(zones, count, name,
                                   !hm_dns_probe_zone(&resolver.server, *name, QUERY_MS) ||
                                       !reaches_zone(&resolver.server, *name) ||
                                       drops_addresses(doctor, &resolver.server, *name, &server));
    if (unknown && !way->file) {
        note_remote_resolver(doctor, &resolver.server, *unknown, &server);
    } else if (unknown) {
        hm_doctor_problem(
            doctor,
            "this machine's resolver (%s) does not forward zone %s, or filters out its "
            "private addresses",
            way->name, *unknown);
        fix_resolver(doctor, resolver.kind, zones, count, &server);
    }
}

void hm_check_resolver(struct hm_doctor *doctor)
{
    const struct hm_conf_node *section =
        doctor->has_settings ? hm_settings_section(&doctor->settings, "dns") : NULL;
    if (doctor->answers && section) {
        check_forwarding(doctor, section);
    } else if (doctor->answers) {
        check_listed_servers(doctor);
    }
}

/* ---- signatures ---- */

void hm_check_signatures(struct hm_doctor *doctor)
{
    struct hm_bytes head = hm_bytes_of_text("dns.signatures.");
    HM_EACH(doctor->status.details, doctor->status.details_count, field) {
        if (!hm_bytes_has_prefix(field->key, head)) {
            continue;
        }
        hm_doctor_problem(doctor, "the signatures of zone %.*s %.*s",
                          (int)(field->key.size - head.size),
                          (const char *)field->key.data + head.size, HM_TEXT(field->value));
        hm_doctor_fix(
            doctor, "# run this on each control node and DNS server to find the incorrect clock:");
        hm_doctor_fix(doctor, "hivemind doctor");
    }
}

/* ---- zones ---- */

/* Returns true if another finding already explains why this node does not respond. */
static bool is_already_reported(const struct hm_doctor *doctor, const struct hm_name *node)
{
    return hm_doctor_has_problem(doctor, "membership") ||
           hm_doctor_has_problem(doctor, "fencing") ||
           HM_FIND(doctor->problems.items, doctor->problems.count, finding,
                   hm_name_equal_nocase(&finding->on, node));
}

/* Queries the cluster's DNS servers as a client would, and stops at the first timeout. A refused
 * connection only means that the server uses another port. */
static void probe_servers(struct hm_doctor *doctor)
{
    struct hm_message reply;
    const struct hm_members_reply *all = &reply.members_reply;
    size_t tried = 0;
    if (!hm_doctor_query(doctor, &HM_MSG(members_query), HM_MSG_members_reply, &reply)) {
        return;
    }
    HM_EACH(all->members, all->members_count, one) {
        const struct hm_member *member = &one->member;
        struct hm_dns_response response;
        struct hm_addr addr = member->addr;
        addr.port = HM_DNS_PORT;
        if (!hm_member_has_role(member, "dns") ||
            !hm_member_states_have(one->state, HM_MEMBER_IS_ALIVE) ||
            is_already_reported(doctor, &member->name)) {
            continue;
        }
        if (tried++ == PROBES_MAX) {
            hm_doctor_skip(doctor, "only the first %u DNS servers were tested", PROBES_MAX);
            return;
        }
        /* Even a resolver with unreachable upstream servers answers for this name. */
        bool ignores_udp = hm_dns_probe_query(&addr, "localhost", HM_DNS_TYPE_A, QUERY_MS,
                                              &response) == HM_TIMEOUT;
        if (ignores_udp || hm_connection_probe_run(&addr) == HM_CONNECTION_SILENT) {
            hm_doctor_problem(doctor, "the DNS server on %s does not respond on %s port %u",
                              member->name.text, ignores_udp ? "UDP" : "TCP", HM_DNS_PORT);
            hm_doctor_fix_on(doctor, member->name,
                             "nft list ruleset  # open UDP and TCP port %u in this firewall and in "
                             "any firewall on the path",
                             HM_DNS_PORT);
            return;
        }
    }
}

/* The value of `code_field` is the key of the field that describes the difference. */
static void note_uncommitted(struct hm_doctor *doctor, const char *code_field)
{
    const char *key = hm_doctor_status_field(doctor, code_field);
    const char *difference = key ? hm_doctor_status_field(doctor, key) : nullptr;
    if (difference) {
        hm_doctor_note(doctor, "%s: %s", key, difference);
    }
}

void hm_check_zones(struct hm_doctor *doctor)
{
    json_auto_t *zones = hm_doctor_query_role(doctor, "dns", HM_DNS_REQUEST_MISSING_ZONE);
    const json_t *zone = json_array_get(zones, 0);
    char more[32] = "";
    const char *has = hm_json_text_at(zone, "has");
    if (zone && strcmp(has, "none") != 0) { /* an unserved zone is a cluster problem */
        json_int_t count = json_integer_value(json_object_get(zone, "more"));
        if (count) {
            snprintf(more, sizeof more, " and %lld more", (long long)count);
        }
        hm_doctor_note(
            doctor,
            "zone %s%s: served by %s, but not by %s. If this is unintended, add the zone to "
            "`dns.zones` on the servers that lack it, and run `systemctl reload hivemind` there",
            hm_json_text_at(zone, "zone"), more, has, hm_json_text_at(zone, "lacks"));
    }
    probe_servers(doctor);
    /* A node starts with the committed settings, even if its file was changed before the start. */
    note_uncommitted(doctor, HM_UNCOMMITTED_ZONE_FIELD);
    note_uncommitted(doctor, HM_UNCOMMITTED_FILE_FIELD);
}

/* ---- transfers ---- */

/* Adds the hivemind commands that a message quotes in backticks to the fix, if they contain no
 * special characters. Returns false if there are none. */
static bool fix_with_quoted_commands(struct hm_doctor *doctor, const char *sentence)
{
    bool found = false;
    const char *from = strchr(sentence, '`');
    for (const char *to; from && (to = strchr(from + 1, '`')); from = strchr(to + 1, '`')) {
        if (strncmp(from, "`hivemind ", 10) == 0 &&
            !HM_FIND(from + 1, (size_t)(to - from - 1), character,
                     !isalnum((uint8_t)*character) && !strchr(" ._-", *character))) {
            hm_doctor_fix_composed(doctor, "%.*s", (int)(to - from - 1), from + 1);
            found = true;
        }
    }
    return found;
}

static void check_transfer(struct hm_doctor *doctor, const json_t *entry)
{
    const char *to = hm_json_text_at(entry, "to");
    const char *problem = hm_json_text_at(entry, "problem");
    const char *node = hm_json_text_at(entry, "node");
    if (!*hm_json_text_at(entry, "zone")) { /* this entry reports an unresponsive node */
        struct hm_name on = hm_name_of(node);
        if (is_already_reported(doctor, &on)) {
            return;
        }
        hm_doctor_problem(doctor, "the DNS server on %s may be stopped or unreachable: %s", node,
                          *problem ? problem : "reason unknown");
        hm_doctor_fix_on(doctor, on, "hivemind doctor");
        return;
    }
    if (!*problem || strcmp(node, doctor->location.name.text) != 0) {
        return; /* doctor reports this when it runs on that node */
    }
    hm_doctor_problem(doctor, "zone %s%s%s: %s", hm_json_text_at(entry, "zone"),
                      *to ? ", secondary " : "", to, problem);
    if (!fix_with_quoted_commands(doctor, problem) &&
        !hm_doctor_fix_firewall(doctor, "tcp", HM_DNS_PORT, !*to)) {
        hm_doctor_fix(doctor, "# fix this on the other DNS server, then check the result:");
        hm_doctor_fix(doctor, "hivemind dns zones");
    }
}

void hm_check_transfers(struct hm_doctor *doctor)
{
    size_t i;
    const json_t *entry;
    json_auto_t *states = hm_doctor_has_role(doctor, "dns")
                              ? hm_doctor_query_role(doctor, "dns", HM_DNS_REQUEST_TRANSFERS)
                              : NULL;
    json_array_foreach(states, i, entry) {
        check_transfer(doctor, entry);
    }
}
