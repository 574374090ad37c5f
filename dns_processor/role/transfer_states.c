#include "dns_processor/role/transfer_states.h"

#include "dns_processor/role/peers.h"
#include "dns_processor/role/subsystems.h"

#include <hivemind/dns_requests.h>
#include <hivemind/json.h>

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

/* A notified secondary should transfer the zone promptly. Another node may have notified it
 * slightly earlier than this node. */
#define TRANSFER_WITHIN_S  60
#define TRANSFER_EARLIER_S 2
/* Limit on pairwise comparisons per reply; enough for 2,000 entries that are all late. */
#define COMPARISONS_MAX 4000000u
/* Limit on healthy transfers shown by `hivemind status`. `hivemind dns zones` lists all. */
#define HEALTHY_LISTED_MAX 64u

/* ---- entries ---- */

static const char *print_peer(const struct hm_addr *addr, char text[HM_ADDR_TEXT_BYTES])
{
    return addr->port == 0 || addr->port == HM_DNS_PORT ? hm_addr_format_ip(addr, text)
                                                        : hm_addr_format(addr, text);
}

static json_t *add_entry(json_t *states, const char *of, const char *zone, const char *way,
                         const struct hm_addr *peer)
{
    char text[HM_ADDR_TEXT_BYTES];
    json_t *entry =
        json_pack("{s:s, s:s, s:s}", "of", of, "zone", zone, way, print_peer(peer, text));
    json_array_append_new(states, entry);
    return entry;
}

json_t *hm_dns_transfer_from(json_t *states, const char *zone, const struct hm_addr *from)
{
    return add_entry(states, zone, zone, "from", from);
}

json_t *hm_dns_transfer_to(json_t *states, const char *of, const struct hm_dns_name *zone,
                           const struct hm_addr *to)
{
    size_t i;
    json_t *entry;
    const char *name = HM_DNS_NAME_TEXT(zone);
    char text[HM_ADDR_TEXT_BYTES];
    hm_addr_format_ip(to, text);
    json_array_foreach(states, i, entry) {
        if (strcmp(hm_json_text_at(entry, "zone"), name) == 0 &&
            strcmp(hm_json_text_at(entry, "to"), text) == 0) {
            json_object_set_new(entry, "to", json_string(print_peer(to, text)));
            return entry;
        }
    }
    return add_entry(states, of, name, "to", to);
}

void hm_dns_transfer_log(json_t *entry, const char *key, const char *format, ...)
{
    char text[1024];
    va_list arguments;
    const char *before = hm_json_text_at(entry, key);
    int size = snprintf(text, sizeof text, "%.500s%s", before, *before ? "; " : "");
    va_start(arguments, format);
    vsnprintf(text + size, sizeof text - (size_t)size, format, arguments);
    va_end(arguments);
    json_object_set_new(entry, key, json_string(text));
}

void hm_dns_transfer_time(json_t *entry, const char *key, uint64_t time_ms)
{
    json_object_set_new(entry, key, json_string(HM_TIME_TEXT(time_ms)));
}

const char *hm_dns_format_duration(uint64_t seconds, char text[HM_DNS_DURATION_BYTES])
{
    static const struct {
        uint64_t seconds;
        const char *name;
    } units[] = {{86400, "d"}, {3600, "h"}, {60, "min"}, {1, "s"}};
    size_t i = 0;
    while (i < 3 && seconds < 2 * units[i].seconds) { /* "90 min", not "1 h" */
        i++;
    }
    snprintf(text, HM_DNS_DURATION_BYTES, "%llu %s",
             (unsigned long long)(seconds / units[i].seconds), units[i].name);
    return text;
}

static json_t *list_states(struct hm_dns *dns)
{
    json_t *states = json_array();
    if (dns->complete) {
        HM_DNS_CALL_SUBSYSTEMS(transfers, dns, states)
    }
    return states;
}

/* ---- collecting from all dns nodes ---- */

/* Adds the states of a node, with its name. */
static void add_states(json_t *all, const struct hm_name *node, json_t *states)
{
    size_t i;
    json_t *entry;
    json_array_foreach(states, i, entry) {
        json_object_set_new(entry, "node", json_string(node->text));
        json_array_append(all, entry);
    }
    json_decref(states);
}

static bool add_answer(json_t *all, const struct hm_name *node, const struct hm_reply *reply)
{
    json_t *reported = reply->status == HM_OK
                           ? json_loadb((const char *)reply->body.data, reply->body.size, 0, NULL)
                           : NULL;
    if (!json_is_array(reported)) {
        json_decref(reported);
        reported = json_pack("[{s:s%}]", "problem", reply->reason.data, reply->reason.size);
    }
    add_states(all, node, reported);
    return false;
}

static bool are_same_machine(const json_t *one, const json_t *other)
{
    struct hm_addr addr;
    struct hm_addr to;
    return hm_addr_parse(hm_json_text_at(one, "to"), HM_DNS_PORT, &addr) &&
           hm_addr_parse(hm_json_text_at(other, "to"), HM_DNS_PORT, &to) &&
           hm_addr_same_ip(&addr, &to);
}

/* Returns true if the entry's secondary, or another secondary at the same address, may have
 * transferred the zone from any node since the change. An unresponsive node may have sent the
 * zone. So may a node without a recorded change: it restarted after the change and lost its
 * history. */
static bool may_have_transferred(const json_t *states, const json_t *entry)
{
    json_int_t changed_s = json_integer_value(json_object_get(entry, "changed_s"));
    size_t i;
    const json_t *other;
    json_array_foreach(states, i, other) {
        const json_t *quiet = json_object_get(other, "quiet_s");
        bool may_have =
            quiet ? json_integer_value(quiet) <= changed_s + TRANSFER_EARLIER_S
                  : !json_object_get(other, "changed_s") && !*hm_json_text_at(other, "problem");
        bool is_silent =
            !*hm_json_text_at(other, "zone"); /* placeholder for an unresponsive node */
        if (is_silent ||
            (may_have &&
             strcmp(hm_json_text_at(other, "zone"), hm_json_text_at(entry, "zone")) == 0 &&
             are_same_machine(entry, other))) {
            return true;
        }
    }
    return false;
}

void hm_dns_transfer_find_problems(json_t *states)
{
    size_t i;
    json_t *entry;
    size_t examined_count = 0; /* bounds the quadratic work on entries from peers */
    json_array_foreach(states, i, entry) {
        const json_t *changed = json_object_get(entry, "changed_s");
        if (changed && json_integer_value(changed) > TRANSFER_WITHIN_S &&
            examined_count++ * json_array_size(states) < COMPARISONS_MAX &&
            !may_have_transferred(states, entry)) {
            hm_dns_transfer_log(entry, "problem",
                                "the secondary was notified of a change but has not transferred "
                                "it. Allow it to reach TCP port 53 of the DNS servers, and check "
                                "their logs for `dns transfer refused`");
        }
    }
    json_array_foreach(states, i, entry) {
        (void)json_object_del(entry, "changed_s");
        (void)json_object_del(entry, "quiet_s");
    }
}

static void answer_states(struct hm_dns *dns, uint64_t token, json_t *all)
{
    hm_dns_transfer_find_problems(all);
    hm_dns_reply_json(dns, token, all);
}

/* Replies to a command with the states of all nodes, or to a peer with the local states only. */
static bool handle_request(struct hm_dns *dns, const struct hm_role_request *request)
{
    static const struct hm_dns_survey survey = {add_answer, answer_states};
    if (request->number != HM_DNS_REQUEST_TRANSFERS || !dns->complete) {
        return false;
    }
    if (hm_dns_is_from_peer(dns, request)) {
        hm_dns_reply_json(dns, request->token, list_states(dns));
    } else {
        json_t *all = json_array();
        add_states(all, hm_module_name(dns->ctx), list_states(dns));
        hm_dns_query_peers(dns, request, &survey, all);
    }
    return true;
}

/* ---- role hooks ---- */

/* Reports this node's transfers in `hivemind status`: all failing ones, and some healthy ones. */
static void report_status_fields(struct hm_dns *dns)
{
    json_t *states = list_states(dns);
    size_t i;
    size_t healthy_count = 0;
    json_t *entry;
    json_array_foreach(states, i, entry) {
        char key[HM_DNS_NAME_TEXT_BYTES + HM_ADDR_TEXT_BYTES + sizeof "dns.transfer.."];
        const char *to = hm_json_text_at(entry, "to");
        const char *problem = hm_json_text_at(entry, "problem");
        const json_t *serial = json_object_get(entry, "serial");
        HM_LOCAL(hm_buf, text);
        if (!*problem && healthy_count++ >= HEALTHY_LISTED_MAX) {
            continue;
        }
        snprintf(key, sizeof key, "dns.transfer.%s%s%s", hm_json_text_at(entry, "zone"),
                 *to ? "." : "", to);
        if (serial) {
            hm_buf_printf(&text, "serial %lld, ", json_integer_value(serial));
        }
        hm_buf_printf(&text, "%s%s%s", hm_json_text_at(entry, "state"), *problem ? "; " : "",
                      problem);
        hm_module_status_field(dns->ctx, key, "%.*s", HM_TEXT(text));
    }
    if (healthy_count > HEALTHY_LISTED_MAX) {
        hm_module_status_field(dns->ctx, "dns.transfers_omitted",
                               "%zu healthy transfers: run `hivemind dns zones`",
                               healthy_count - HEALTHY_LISTED_MAX);
    }
    json_decref(states);
}

const struct hm_dns_subsystem hm_dns_subsystem_transfer_states = {
    .requested = handle_request,
    .status = report_status_fields,
};
