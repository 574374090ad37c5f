/* The check of `hivemind doctor` for VIPs. */
#include "modules/roles/vip/vip.h"

#include <hivemind/admin.h>

#define CONNECT_MS 1200u

/* Connects to a VIP at the port of its service, as a client does. */
static void check_endpoint(struct hm_admin_call *call, const struct hm_vip_endpoint *endpoint)
{
    char status_key[HM_ADDR_TEXT_BYTES + 16];
    struct hm_addr local;
    snprintf(status_key, sizeof status_key, "failing vip %s", HM_IP_TEXT(&endpoint->addr));
    if (hm_admin_status_field(call, status_key)) {
        return; /* the doctor has already reported this field */
    }
    if (hm_vip_connect(&endpoint->addr, CONNECT_MS, &local) != 0) {
        hm_admin_problem(call,
                         "VIP %s does not accept connections on port %u, where %s should serve %s",
                         HM_IP_TEXT(&endpoint->addr), endpoint->addr.port, endpoint->holder.text,
                         endpoint->service.text);
        hm_admin_fix(call, "hivemind doctor  # on %s", endpoint->holder.text);
    }
}

static void check_vips(struct hm_admin_call *call)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_cli_reply reply;
    struct hm_vip_endpoints endpoints;
    if (hm_admin_request(call, HM_VIP_ENDPOINTS, "", 0, 0, &reply) != HM_OK ||
        !hm_vip_endpoints_decode((struct hm_bytes){reply.body, reply.size}, &arena, &endpoints)) {
        return;
    }
    HM_EACH(endpoints.items, endpoints.items_count, endpoint) {
        bool is_valid = hm_addr_reach(&endpoint->addr) != HM_REACH_NONE &&
                        hm_name_is_service(&endpoint->service) &&
                        (hm_name_is_label(&endpoint->holder) ||
                         hm_name_is(&endpoint->holder, HM_FLOATING_UNASSIGNED));
        if (is_valid) {
            check_endpoint(call, endpoint);
        }
    }
}

static const struct hm_admin_check checks[] = {{"services", check_vips}, {0}};

const struct hm_admin hm_vip_admin = {.abi = HM_ABI, .checks = checks};
