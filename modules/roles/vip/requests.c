/* Handles requests to add, remove, move and list VIPs. */
#include "modules/roles/vip/vip.h"

#include <hivemind/federation.h>
#include <hivemind/sites.h>
#include <string.h>

#define WRITE_MS    4000u
#define TAKEOVER_MS 1000u

/* Returns the id of the member with this name, or the zero id. */
static struct hm_id find_member_id(const struct hm_module_ctx *ctx, const struct hm_name *name)
{
    const struct hm_module_member *member;
    for (size_t cursor = 0; (member = hm_module_next_member(ctx, &cursor));) {
        if (hm_name_equal_nocase(&member->name, name)) {
            return member->id;
        }
    }
    return (struct hm_id){{0}};
}

/* Returns true if the current holder would take the VIP back from a refusing host. */
static bool has_working_holder(struct hm_module_ctx *ctx, const struct hm_addr *addr)
{
    const struct hm_vip *vip = hm_vip_find(hm_module_state(ctx), addr);
    return vip && hm_vip_rank_hosts(ctx, addr, &vip->service, &vip->holder, 0).replaces_refusing;
}

/* Forwards a request to the intended holder: the specified host, or else the best host not tried
 * yet. */
static void forward_request(struct hm_module_ctx *ctx, struct hm_vip_request *request)
{
    struct hm_vips *vips = hm_module_state(ctx);
    const struct hm_name *host = &request->host;
    /* This host is ranked last, because it tests the VIP. */
    const struct hm_name *last = host->size ? host : &vips->own;
    const struct hm_name *service = &request->service;
    struct hm_vip_ranking ranking =
        hm_vip_rank_hosts(ctx, &request->addr, service, last, request->rank);
    struct hm_vip_ranking next =
        hm_vip_rank_hosts(ctx, &request->addr, service, last, ranking.rank);
    HM_LOCAL(hm_buf, body);
    hm_vip_change_encode(&request->change, &body);
    struct hm_outgoing_request outgoing = {
        .role = "vip", .number = HM_VIP_ACQUIRE, .body = hm_buf_view(&body)};
    uint64_t number;
    outgoing.node = find_member_id(ctx, host->size ? host : &ranking.first);
    request->rank = host->size || !next.first.size ? 0 : ranking.rank;
    outgoing.timeout_ms = request->rank ? HM_VIP_NEXT_MS : 0;
    if (host->size && ranking.is_outside) {
        hm_vip_reply(
            ctx, &request->token, HM_DENIED, "",
            "nginx on that host is not a cluster member: run `hivemind doctor` on that host");
    } else if (host->size && ranking.yields && has_working_holder(ctx, &request->addr)) {
        hm_vip_reply(ctx, &request->token, HM_DENIED, "",
                     "service %s refuses connections on that host: start the application. If its "
                     "port is forwarded only for other machines, announce it with `--check none`",
                     service->text);
    } else if (host->size ? !ranking.passes : !ranking.first.size) {
        const char *reason;
        if (!host->size) {
            reason =
                "no host can hold the VIP: no host with the vip role has a healthy instance of";
        } else if (hm_role_has_member(ctx, "vip", host)) {
            reason = "that host has no healthy instance of";
        } else {
            reason = "that host is offline or lacks the vip role, so it cannot hold a VIP of";
        }
        hm_vip_reply(ctx, &request->token, HM_DENIED, "",
                     "%s service %s%s; check `hivemind role list` and `hivemind services`", reason,
                     service->text, ranking.fitness & HM_VIP_AT_PORT_80 ? " on port 80" : "");
    } else if (vips->forwarded.token || hm_module_request(ctx, &outgoing, &number) != HM_OK) {
        hm_vip_reply(ctx, &request->token, HM_BUSY, "",
                     "another VIP change is in progress: try again");
    } else {
        vips->forwarded = *request;
    }
}

/* Tries the next host if this one is offline or cannot hold the VIP. */
void hm_vip_on_reply(struct hm_module_ctx *ctx, uint64_t, const struct hm_reply *reply)
{
    struct hm_vips *vips = hm_module_state(ctx);
    struct hm_vip_request request = vips->forwarded;
    enum hm_status status = reply->status;
    if (status == HM_OK && reply->index) {
        vips->taken.index = reply->index;
        vips->taken.until = hm_module_now(ctx) + TAKEOVER_MS;
        snprintf(vips->taken.text, sizeof vips->taken.text, "%.*s", HM_TEXT(reply->reason));
        snprintf(vips->taken.json, sizeof vips->taken.json, "%.*s", HM_TEXT(reply->body));
        hm_module_wake(ctx, hm_module_now(ctx));
        return;
    }
    vips->forwarded.token = 0;
    if (request.rank && (status == HM_TIMEOUT || status == HM_UNREACHABLE ||
                         status == HM_NOT_FOUND || status == HM_DENIED)) {
        forward_request(ctx, &request);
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
        hm_vip_reply(ctx, &vips->forwarded.token, HM_OK, vips->taken.json, "%s", vips->taken.text);
    }
    return vips->taken.index ? vips->taken.until : HM_NEVER;
}

/* Makes this node the holder of a VIP. A new VIP must not be in use. `length` is the prefix
 * length as the user wrote it, such as "/24", or "". */
static void acquire_vip(struct hm_module_ctx *ctx, uint64_t token, const struct hm_addr *addr,
                        const char *length, const struct hm_name *service)
{
    struct hm_vips *vips = hm_module_state(ctx);
    struct hm_vip *vip = hm_vip_find_or_add(vips, addr);
    struct hm_vip_link link;
    const char *own = vips->own.text;
    char right[8];
    bool is_found = hm_vip_find_link(addr, vips->command, &link);
    snprintf(right, sizeof right, "/%u", link.bits);
    if (vip->index ? link.is_own && !is_found : link.assigned_index != 0) {
        hm_vip_reply(ctx, &token, HM_EXISTS, "",
                     "%s is already a regular address of node %s: choose an unused address",
                     vip->text, own);
    } else if (!is_found) {
        hm_vip_reply(ctx, &token, HM_DENIED, "",
                     "%s is outside the networks of node %s, or the link to that network is down",
                     vip->text, own);
    } else if (link.is_reserved_address && !vip->index) {
        hm_vip_reply(ctx, &token, HM_BAD_ARGUMENT, "",
                     "%s is the first or last address of its network (%s) and cannot be assigned: "
                     "choose an address between the two",
                     vip->text, right);
    } else if (*length && link.bits && strcmp(length, right) != 0 && !vip->index) {
        hm_vip_reply(ctx, &token, HM_BAD_ARGUMENT, "",
                     "the prefix length %s does not match the network of node %s: use %s%s", length,
                     own, vip->text, right);
    } else if (vips->lacks_capabilities) {
        hm_vip_reply(
            ctx, &token, HM_DENIED, "",
            "node %s lacks the permission to configure IP addresses: run `hivemind doctor` "
            "on that node",
            own);
    } else {
        vip->service = *service;
        vip->token = token;
        vip->takeover_at = hm_module_now(ctx) + (vip->index ? 0 : HM_VIP_PROBE_MS);
        vip->probed_on = link.index;
        vip->probed_at = 0;
        hm_vip_broadcast(vips->fds, &link, addr, HM_VIP_PROBE);
    }
}

/* Makes the virtual hosts in `zone`, or in all zones if it is "", resolve to an address. A NULL
 * `zone` removes that mapping for an address that is not a VIP, which an attacker may have left. */
static void map_sites(struct hm_module_ctx *ctx, uint64_t token, const struct hm_addr *addr,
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
    } else if (vips->sites_token) {
        hm_vip_reply(ctx, &token, HM_BUSY, "", "another VIP change is in progress: try again");
    } else {
        struct hm_module_write write = {NULL, 0, &removal, 1};
        vips->sites_token = token;
        vips->sites_removes = !zone;
        vips->sites_write = zone ? hm_dns_approve_vhost_address(ctx, "vip", addr, zone, deadline)
                                 : hm_module_write(ctx, &write, deadline);
    }
}

static void reply_with_list(struct hm_module_ctx *ctx, uint64_t token)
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

static void note_port(void *context, const struct hm_module_instance *instance)
{
    struct hm_addr *addr = context;
    if (!addr->port) {
        addr->port = instance->addr->port;
    }
}

static void reply_with_endpoints(struct hm_module_ctx *ctx, uint64_t token)
{
    const struct hm_vips *vips = hm_module_state(ctx);
    struct hm_vip_endpoint items[HM_VIP_ENDPOINTS_MAX];
    struct hm_vip_endpoints endpoints = {.items = items};
    HM_LOCAL(hm_buf, body);
    for (size_t i = 0; i < vips->count && endpoints.items_count < HM_VIP_ENDPOINTS_MAX; i++) {
        const struct hm_vip *vip = &vips->items[i];
        struct hm_vip_endpoint endpoint = {vip->addr, vip->service, vip->holder};
        hm_module_instances(ctx, &vip->service, note_port, &endpoint.addr);
        if (vip->index && endpoint.addr.port) {
            items[endpoints.items_count++] = endpoint;
        }
    }
    hm_vip_endpoints_encode(&endpoints, &body);
    hm_module_reply(ctx, token, &(struct hm_reply){.body = hm_buf_view(&body)});
}

/* Applies the restrictions that the table of requests cannot express. Replies with the error if
 * the request is denied. */
static bool is_authorized(struct hm_module_ctx *ctx, const struct hm_role_request *request)
{
    const struct hm_module_member *sender = hm_module_find_member(ctx, &request->from);
    uint64_t token = request->token;
    if (request->number == HM_VIP_MAP_SITES) { /* the write needs this node's dns role */
        struct hm_role_request for_dns = *request;
        for_dns.role = "dns";
        return hm_module_authorize_command(ctx, &for_dns);
    }
    if (request->number == HM_VIP_ACQUIRE &&
        !(sender && hm_module_member_has_role(sender, "vip"))) {
        hm_vip_reply(ctx, &token, HM_DENIED, "",
                     "only nodes with the vip role can send this request");
        return false;
    }
    return true;
}

/* Returns true, with an error in `error`, if the federation state blocks a request that adds,
 * removes or moves a VIP. `vip` is NULL for an unknown address. HM_VIP_ACQUIRE is a forwarded add
 * or move. HM_VIP_MAP_SITES is never blocked, because it completes an add that was already
 * accepted.
 */
static bool federation_blocks(const struct hm_module_ctx *ctx, uint32_t request,
                              const struct hm_vip *vip, struct hm_buf *error)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_federation_summary federation;
    if (request == HM_VIP_MAP_SITES ||
        !hm_federation_find_summary(ctx, "dc", &arena, &federation)) {
        return false;
    }
    bool adds = request == HM_VIP_ADD || (request == HM_VIP_ACQUIRE && !(vip && vip->index));
    enum hm_address_change change = HM_ADDRESS_MOVE;
    if (adds) {
        change = HM_ADDRESS_ADD;
    } else if (request == HM_VIP_REMOVE) {
        change = HM_ADDRESS_REMOVE;
    }
    return hm_federation_blocks(&federation, hm_wall_ms(), change, "VIP", error);
}

/* Handles a request that adds, removes or moves the VIP `addr`. */
static void change_vip(struct hm_module_ctx *ctx, uint64_t token, uint32_t number,
                       const struct hm_addr *addr, const struct hm_vip_change *change)
{
    struct hm_vips *vips = hm_module_state(ctx);
    struct hm_vip *vip = hm_vip_find(vips, addr);
    struct hm_name service = vip && vip->index ? vip->service : change->service;
    bool creates = !vip && (number == HM_VIP_ADD || number == HM_VIP_ACQUIRE);
    if (vip && vip->token) {
        hm_vip_reply(ctx, &token, HM_BUSY, "", "a change to %s is in progress: try again",
                     vip->text);
    } else if (creates && !hm_vip_may_add(ctx, addr)) {
        bool is_full = vips->count >= HM_VIPS_MAX;
        hm_vip_reply(ctx, &token, is_full ? HM_FULL : HM_EXISTS, "", "%s %s", change->address.text,
                     is_full ? "cannot be added: too many VIPs (see `hivemind help limits`)"
                             : "is already in use as the address of a control node");
    } else if (number == HM_VIP_ACQUIRE) {
        acquire_vip(ctx, token, addr, change->prefix.text, &service);
    } else if (number == HM_VIP_ADD && vip) {
        /* `add --sites` may have been interrupted before it updated DNS. */
        bool is_same = hm_name_is(&change->service, HM_SITES_SERVICE) &&
                       hm_name_is(&vip->service, HM_SITES_SERVICE);
        hm_vip_reply(ctx, &token, is_same ? HM_OK : HM_EXISTS, is_same ? "{}" : "",
                     "%s is already a VIP of service %s, held by %s", vip->text, vip->service.text,
                     vip->holder.text);
    } else if (number == HM_VIP_REMOVE && !vip) {
        map_sites(ctx, token, addr, NULL);
    } else if (number != HM_VIP_ADD && !vip) {
        hm_vip_reply(ctx, &token, HM_NOT_FOUND, "", "%s is not a VIP: see `hivemind vip list`",
                     change->address.text);
    } else if (number == HM_VIP_REMOVE) {
        vip->token = token;
        vip->takeover_at = HM_NEVER;
        hm_vip_write_record(ctx, vip, "");
    } else {
        struct hm_vip_request request = {token, *addr, service, .change = *change,
                                         .rank = UINT64_MAX};
        /* The zone points into the request body, which is freed earlier. */
        request.change.zone = (struct hm_bytes){0};
        if (number == HM_VIP_MOVE) {
            request.host = hm_name_lower(&change->host);
        }
        forward_request(ctx, &request);
    }
}

/* Parses the address of a VIP, which must be routable and must not have a port. */
static bool parse_address(const struct hm_name *text, struct hm_addr *out)
{
    return hm_addr_parse(text->text, 0, out) && hm_addr_reach(out) == HM_REACH_ROUTED &&
           out->port == 0;
}

void hm_vip_on_request(struct hm_module_ctx *ctx, const struct hm_role_request *request)
{
    const struct hm_vips *vips = hm_module_state(ctx);
    uint64_t token = request->token;
    struct hm_vip_change change = {0};
    struct hm_addr addr = {0};
    char zone[HM_DOMAIN_MAX + 1] = "";
    HM_LOCAL(hm_buf, error);
    if (!is_authorized(ctx, request)) {
        return;
    }
    bool is_valid = hm_vip_change_decode(request->body, NULL, &change) &&
                    (!change.zone.size || hm_text_copy(change.zone, zone, sizeof zone));
    bool is_addr = parse_address(&change.address, &addr);
    const struct hm_vip *vip = hm_vip_find(vips, &addr);
    if (!hm_module_has_state(ctx) || hm_module_state_as_of(ctx)) {
        hm_vip_reply(ctx, &token, HM_NOT_READY, "",
                     "this node has not loaded the list of VIPs yet: try again");
    } else if (request->number == HM_VIP_LIST) {
        reply_with_list(ctx, token);
    } else if (request->number == HM_VIP_ENDPOINTS) {
        reply_with_endpoints(ctx, token);
    } else if (!is_valid) {
        hm_vip_reply(ctx, &token, HM_BAD_BYTES, "", "cannot decode the request");
    } else if (!is_addr) {
        hm_vip_reply(ctx, &token, HM_BAD_ARGUMENT, "",
                     "'%s' is not a valid host address: use a form such as 10.0.0.100/24",
                     change.address.text);
    } else if (federation_blocks(ctx, request->number, vip, &error)) {
        hm_vip_reply(ctx, &token, HM_DENIED, "", "%s", hm_buf_text(&error));
    } else if (request->number == HM_VIP_MAP_SITES) { /* the new VIP may not be applied here yet */
        map_sites(ctx, token, &addr, zone);
    } else {
        change_vip(ctx, token, request->number, &addr, &change);
    }
    hm_module_wake(ctx, hm_module_now(ctx));
}
