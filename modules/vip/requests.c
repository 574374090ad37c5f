/* Handles requests to add, remove, move and list VIPs. */
#include "core/base/utf8.h"
#include "core/io/clock.h"
#include "core/roles/records.h"
#include "core/wire/dc_state.h"
#include "modules/vip/vip.h"

#include <string.h>

#define WRITE_MS 4000u
#define TAKEN_MS 1000u

struct search {
    const struct hm_name *name;
    struct hm_id id;
};

static void see_host(void *context, const struct hm_module_committed_host *host)
{
    struct search *search = context;
    search->id = hm_name_equal_nocase(host->name, search->name) ? host->id : search->id;
}

/* Forwards a request to the intended holder: the specified host, or else the best host not tried
 * yet. */
static void pass_on(struct hm_module_ctx *ctx, struct hm_vip_request *request)
{
    struct hm_vips *vips = hm_module_state(ctx);
    const struct hm_name *host = &request->host;
    const struct hm_name *last = host->size ? host : &vips->own; /* ranked last: it tests the VIP */
    const struct hm_name *service = &request->service;
    struct hm_vip_standing standing =
        hm_vip_stand(ctx, &request->addr, service, last, request->rank);
    struct hm_vip_standing next = hm_vip_stand(ctx, &request->addr, service, last, standing.rank);
    struct search search = {.name = host->size ? host : &standing.first};
    struct hm_outgoing_request ask = {
        .role = "vip", .number = HM_VIP_TAKE, .body = hm_bytes_of_text(request->body)};
    uint64_t number;
    hm_module_committed_hosts(ctx, see_host, &search);
    ask.node = search.id;
    request->rank = host->size || !next.first.size ? 0 : standing.rank;
    ask.timeout_ms = request->rank ? HM_VIP_NEXT_MS : 0;
    if (host->size && standing.is_outside) {
        hm_vip_reply(
            ctx, &request->token, HM_DENIED, "",
            "nginx on that host is not a cluster member: run `hivemind doctor` on that host");
    } else if (host->size ? !standing.passes : !standing.first.size) {
        hm_vip_reply(
            ctx, &request->token, HM_DENIED, "",
            "%s service %s%s; check `hivemind role list` and `hivemind services`",
            !host->size
                ? "no host can hold the VIP: no host with the vip role has a healthy instance of"
            : hm_role_has_member(ctx, "vip", host)
                ? "that host has no healthy instance of"
                : "that host is offline or lacks the vip role, so it cannot hold a VIP of",
            service->text, standing.fitness & HM_VIP_AT_PORT_80 ? " on port 80" : "");
    } else if (vips->passed.token || hm_module_request(ctx, &ask, &number) != HM_OK) {
        hm_vip_reply(ctx, &request->token, HM_BUSY, "",
                     "another VIP change is in progress: try again");
    } else {
        vips->passed = *request;
    }
}

/* Tries the next host if this one is offline or cannot hold the VIP. */
void hm_vip_on_answered(struct hm_module_ctx *ctx, uint64_t, const struct hm_reply *reply)
{
    struct hm_vips *vips = hm_module_state(ctx);
    struct hm_vip_request request = vips->passed;
    enum hm_status status = reply->status;
    if (status == HM_OK && reply->index) {
        vips->taken.index = reply->index;
        vips->taken.until = hm_module_now(ctx) + TAKEN_MS;
        snprintf(vips->taken.text, sizeof vips->taken.text, "%.*s", HM_TEXT(reply->reason));
        snprintf(vips->taken.json, sizeof vips->taken.json, "%.*s", HM_TEXT(reply->body));
        hm_module_wake(ctx, hm_module_now(ctx));
        return;
    }
    vips->passed.token = 0;
    if (request.rank && (status == HM_TIMEOUT || status == HM_UNREACHABLE ||
                         status == HM_NOT_FOUND || status == HM_DENIED)) {
        pass_on(ctx, &request);
    } else {
        hm_module_reply(ctx, request.token, reply);
    }
}

hm_ms hm_vip_reply_when_applied(struct hm_module_ctx *ctx, hm_ms now)
{
    struct hm_vips *vips = hm_module_state(ctx);
    if (vips->taken.index &&
        (hm_module_index(ctx) >= vips->taken.index || now >= vips->taken.until)) {
        vips->taken.index = 0;
        hm_vip_reply(ctx, &vips->passed.token, HM_OK, vips->taken.json, "%s", vips->taken.text);
    }
    return vips->taken.index ? vips->taken.until : HM_NEVER;
}

/* Makes this node the holder of a VIP. A new VIP must not be in use. `length` is the prefix
 * length as the user wrote it, such as "/24", or "". */
static void take_vip(struct hm_module_ctx *ctx, uint64_t token, const struct hm_addr *addr,
                     const char *length, const struct hm_name *service)
{
    struct hm_vips *vips = hm_module_state(ctx);
    struct hm_vip *vip = hm_vip_find_or_add(vips, addr);
    struct hm_vip_link link;
    const char *own = vips->own.text;
    char right[8];
    bool is_found = hm_vip_find_link(addr, vips->command, &link);
    snprintf(right, sizeof right, "/%u", link.bits);
    if (vip->index ? link.is_own && !is_found : link.has_it != 0) {
        hm_vip_reply(ctx, &token, HM_EXISTS, "",
                     "%s is already a regular address of node %s: choose an unused address",
                     vip->text, own);
    } else if (!is_found) {
        hm_vip_reply(ctx, &token, HM_DENIED, "",
                     "%s is outside the networks of node %s, or the link to that network is down",
                     vip->text, own);
    } else if (link.is_edge && !vip->index) {
        hm_vip_reply(ctx, &token, HM_BAD_ARGUMENT, "",
                     "%s is the first or last address of its network (%s) and cannot be assigned: "
                     "choose an address between the two",
                     vip->text, right);
    } else if (*length && link.bits && strcmp(length, right) != 0 && !vip->index) {
        hm_vip_reply(ctx, &token, HM_BAD_ARGUMENT, "",
                     "the prefix length %s does not match the network of node %s: use %s%s", length,
                     own, vip->text, right);
    } else if (vips->is_barred) {
        hm_vip_reply(
            ctx, &token, HM_DENIED, "",
            "node %s lacks the permission to configure IP addresses: run `hivemind doctor` "
            "on that node",
            own);
    } else {
        vip->service = *service;
        vip->token = token;
        vip->take_at = hm_module_now(ctx) + (vip->index ? 0 : HM_VIP_PROBE_MS);
        vip->asked_on = link.index;
        vip->asked_at = 0;
        hm_vip_broadcast(vips->fds, &link, addr, HM_VIP_WHO);
    }
}

/* Makes the virtual hosts in `zone`, or in all zones if it is "", resolve to an address. A NULL
 * `zone` removes that mapping for an address that is not a VIP, which an attacker may have left. */
static void lead_sites(struct hm_module_ctx *ctx, uint64_t token, const struct hm_addr *addr,
                       const char *zone)
{
    struct hm_vips *vips = hm_module_state(ctx);
    const char *ip = HM_IP_TEXT(addr);
    hm_ms deadline = hm_module_now(ctx) + WRITE_MS;
    struct hm_module_change removal = {hm_name_of(HM_VIP_DNS_SCOPE), hm_bytes_of_text(ip)};
    if (!zone && !hm_role_record(ctx, HM_VIP_DNS_SCOPE, removal.key)) {
        hm_vip_reply(ctx, &token, HM_NOT_FOUND, "", "%s is not a VIP: see `hivemind vip list`", ip);
    } else if (zone && *zone && !hm_role_record(ctx, HM_SCOPE_ZONES, hm_bytes_of_text(zone))) {
        hm_vip_reply(ctx, &token, HM_NOT_FOUND, "",
                     "zone %s does not exist: see `hivemind dns zones`", zone);
    } else if (vips->lead_token) {
        hm_vip_reply(ctx, &token, HM_BUSY, "", "another VIP change is in progress: try again");
    } else {
        struct hm_module_write write = {NULL, 0, &removal, 1};
        vips->lead_token = token;
        vips->lead_ends = !zone;
        vips->lead_write = zone ? hm_dns_approve_vhost_address(ctx, "vip", addr, zone, deadline)
                                : hm_module_write(ctx, &write, deadline);
    }
}

static void tell_list(struct hm_module_ctx *ctx, uint64_t token)
{
    const struct hm_vips *vips = hm_module_state(ctx);
    HM_LOCAL(hm_buf, body);
    HM_EACH(vips->items, vips->count, vip) {
        if (vip->index) {
            hm_buf_printf(&body, "%s{\"address\":\"%s\",\"service\":", body.size ? "," : "[",
                          vip->text);
            hm_utf8_put_json(&body, vip->service.text, vip->service.size);
            hm_buf_append_text(&body, ",\"host\":");
            hm_utf8_put_json(&body, vip->holder.text, vip->holder.size);
            hm_buf_append_text(&body, "}");
        }
    }
    hm_buf_append_text(&body, body.size ? "]" : "[]");
    hm_module_reply(ctx, token, &(struct hm_reply){.body = hm_buf_view(&body)});
}

/* Authorizes a request. Only nodes with the vip role may send HM_VIP_TAKE. */
static bool may_ask(struct hm_module_ctx *ctx, const struct hm_role_request *question)
{
    const struct hm_module_member *from = hm_module_find_member(ctx, &question->from);
    if (question->number == HM_VIP_LEAD) { /* the write needs this node's dns role */
        struct hm_role_request of_dns = *question;
        of_dns.role = "dns";
        return hm_module_may_command(ctx, &of_dns);
    }
    if (question->number != HM_VIP_TAKE) {
        return question->number == HM_VIP_LIST || hm_module_may_command(ctx, question);
    }
    uint64_t token = question->token;
    bool may = from && hm_module_member_has_role(from, "vip");
    if (!may) {
        hm_vip_reply(ctx, &token, HM_DENIED, "",
                     "only nodes with the vip role can send this request");
    }
    return may && hm_module_may_command(ctx, question);
}

/* Returns true, with an error in `error`, if the federation state blocks a request that adds,
 * removes or moves a VIP. `vip` is NULL for an unknown address. HM_VIP_TAKE is a forwarded add or
 * move. HM_VIP_LEAD is never blocked, because it completes an add that was already accepted. */
static bool federation_blocks(const struct hm_module_ctx *ctx, uint32_t request,
                              const struct hm_vip *vip, struct hm_buf *error)
{
    const struct hm_module_record *record =
        hm_role_record(ctx, HM_DC_SCOPE, hm_bytes_of_text(HM_DC_STATE_KEY));
    if (!record || request == HM_VIP_LEAD) {
        return false;
    }
    bool adds = request == HM_VIP_ADD || (request == HM_VIP_TAKE && !(vip && vip->index));
    enum hm_address_change change = adds                       ? HM_ADDRESS_ADD
                                    : request == HM_VIP_REMOVE ? HM_ADDRESS_REMOVE
                                                               : HM_ADDRESS_MOVE;
    return hm_dc_state_blocks(record->value, hm_wall_ms(), change, "VIP", error);
}

void hm_vip_on_asked(struct hm_module_ctx *ctx, const struct hm_role_request *question)
{
    struct hm_vips *vips = hm_module_state(ctx);
    uint64_t token = question->token;
    char body[sizeof vips->passed.body] = "";
    const char *words = body + (question->number == HM_VIP_LEAD ? strlen(HM_VIP_LEADS) : 0);
    char text[HM_ADDR_TEXT_BYTES] = "";
    char length[8] = "";
    char names[2][HM_NAME_MAX + 1] = {"", ""};
    struct hm_addr addr = {0};
    HM_LOCAL(hm_buf, error);
    snprintf(body, sizeof body, "%.*s", HM_TEXT(question->body));
    (void)!sscanf(words, "%55[^/ ]%7[^ ]", text, length);
    (void)!sscanf(body, "%*s %63s %63s", names[0], names[1]);
    const char *zone = strchr(words, ' ');
    bool is_addr =
        hm_addr_parse(text, 0, &addr) && hm_addr_reach(&addr) == HM_REACH_ROUTED && addr.port == 0;
    struct hm_vip *vip = hm_vip_find(vips, &addr);
    struct hm_name service = vip && vip->index ? vip->service : hm_name_of(names[0]);
    struct hm_name host = hm_name_of(question->number == HM_VIP_MOVE ? names[1] : "");
    host = hm_name_lower(&host);
    if (!may_ask(ctx, question)) {
        return;
    }
    if (!hm_module_has_state(ctx) || hm_module_state_as_of(ctx)) {
        hm_vip_reply(ctx, &token, HM_NOT_READY, "",
                     "this node has not loaded the list of VIPs yet: try again");
    } else if (question->number == HM_VIP_LIST) {
        tell_list(ctx, token);
    } else if (!is_addr) {
        hm_vip_reply(ctx, &token, HM_BAD_ARGUMENT, "",
                     "'%s' is not a valid host address: use a form such as 10.0.0.100/24", text);
    } else if (federation_blocks(ctx, question->number, vip, &error)) {
        hm_vip_reply(ctx, &token, HM_DENIED, "", "%s", hm_buf_text(&error));
    } else if (question->number == HM_VIP_LEAD) { /* the new VIP may not be applied here yet */
        lead_sites(ctx, token, &addr, zone ? zone + 1 : "");
    } else if (vip && vip->token) {
        hm_vip_reply(ctx, &token, HM_BUSY, "", "a change to %s is in progress: try again",
                     vip->text);
    } else if (!vip && (question->number == HM_VIP_ADD || question->number == HM_VIP_TAKE) &&
               !hm_vip_may_add(ctx, &addr)) {
        bool is_full = vips->count >= HM_VIPS_MAX;
        hm_vip_reply(ctx, &token, is_full ? HM_FULL : HM_EXISTS, "", "%s %s", text,
                     is_full ? "cannot be added: too many VIPs (see `hivemind help limits`)"
                             : "is already in use as the address of a control node");
    } else if (question->number == HM_VIP_TAKE) {
        take_vip(ctx, token, &addr, length, &service);
    } else if (question->number == HM_VIP_ADD && vip) {
        /* `add --sites` may have been interrupted before it updated DNS. */
        bool is_same =
            strcmp(names[0], HM_SITES_SERVICE) == 0 && hm_name_is(&vip->service, HM_SITES_SERVICE);
        hm_vip_reply(ctx, &token, is_same ? HM_OK : HM_EXISTS, is_same ? "{}" : "",
                     "%s is already a VIP of service %s, held by %s", vip->text, vip->service.text,
                     vip->holder.text);
    } else if (question->number == HM_VIP_REMOVE && !vip) {
        lead_sites(ctx, token, &addr, NULL);
    } else if (question->number != HM_VIP_ADD && !vip) {
        hm_vip_reply(ctx, &token, HM_NOT_FOUND, "", "%s is not a VIP: see `hivemind vip list`",
                     text);
    } else if (question->number == HM_VIP_REMOVE) {
        vip->token = token;
        vip->take_at = HM_NEVER;
        hm_vip_write_record(ctx, vip, "");
    } else {
        struct hm_vip_request request = {token, addr, service, host, "", UINT64_MAX};
        memcpy(request.body, body, sizeof request.body);
        pass_on(ctx, &request);
    }
    hm_module_wake(ctx, hm_module_now(ctx));
}
