/* The `hivemind vip` commands, and the HTTP route GET /vip. */
#include "modules/roles/vip/vip.h"

#include <errno.h>
#include <hivemind/command.h>
#include <hivemind/http.h>
#include <hivemind/json.h>
#include <hivemind/sites.h>
#include <string.h>
#include <unistd.h>

#define CONNECT_MS 10000u /* timeout for the first connection; a cloud API may be slow */
/* How long to wait for the queried node to apply a change that another node made. */
#define APPLY_MS 1000u
#define POLL_US  10000
#define SITES    0x500 /* key of an option without a short form */

#define WAIT_MS 9000u /* reply timeout: covers several nodes and a commit */

extern const struct hm_commands hm_vip_commands;
extern const struct hm_http_routes hm_vip_http_routes;

/* Connects to a VIP as a client would. Returns an error message, or NULL if the VIP is
 * reachable. A new VIP must also be on another machine. */
static const char *try_vip(const char *text, bool is_old)
{
    struct hm_addr vip = {0};
    struct hm_addr own;
    (void)!hm_addr_parse(text, HM_SITES_PORT, &vip);
    int error = hm_vip_connect(&vip, CONNECT_MS, &own);
    bool is_reachable =
        error == 0 || error == ECONNREFUSED; /* a refusal also proves reachability */
    if (!is_reachable) {
        return "this machine cannot connect to the address. If the network ignores ARP, as "
               "cloud networks do, set `vip: {command: ..}` to route the address to its "
               "host (see `hivemind help vip`)";
    }
    if (hm_addr_same_ip(&own, &vip) && !is_old) {
        return "only this machine can hold the address, so there is no failover. Add the vip "
               "role to another machine that runs nginx";
    }
    return NULL;
}

/* Returns an argument as a name. A longer argument is truncated, and the role then rejects it. */
static struct hm_name truncate_to_name(const char *text, size_t size)
{
    struct hm_name name = {0};
    (void)!hm_name_set(&name, text, hm_min(size, (size_t)HM_NAME_MAX));
    return name;
}

/* Returns a change of the VIP that the first argument specifies, as ADDRESS[/BITS]. */
static struct hm_vip_change parse_change(const struct hm_cli *cli, const char *service,
                                         const char *host)
{
    const char *address = hm_cli_arg(cli, 0);
    const char *prefix = strchrnul(address, '/');
    return (struct hm_vip_change){.address = truncate_to_name(address, (size_t)(prefix - address)),
                                  .prefix = truncate_to_name(prefix, strlen(prefix)),
                                  .service = truncate_to_name(service, strlen(service)),
                                  .host = truncate_to_name(host, strlen(host))};
}

static int send_change(struct hm_cli *cli, enum hm_vip_request_number number,
                       const struct hm_vip_change *change, struct hm_cli_reply *reply)
{
    HM_LOCAL(hm_buf, body);
    hm_vip_change_encode(change, &body);
    return hm_cli_request(cli, number, body.data, body.size, WAIT_MS, reply);
}

/* Returns true if the reply to HM_VIP_LIST contains the address. */
static bool lists_address(const struct hm_cli_reply *reply, const struct hm_name *address)
{
    size_t i;
    const json_t *vip;
    json_auto_t *vips = json_loadb((const char *)reply->body, reply->size, 0, NULL);
    json_array_foreach(vips, i, vip) {
        if (hm_name_is(address, hm_json_text_at(vip, "address"))) {
            return true;
        }
    }
    return false;
}

/* Waits until the VIP's presence in the node's list matches `is_listed`. The previous command
 * may have been executed by a different node just before. */
static int await_listed(struct hm_cli *cli, const struct hm_name *address, bool is_listed)
{
    struct hm_cli_reply reply;
    int code = 0;
    hm_ms until = hm_now_ms() + APPLY_MS;
    while (hm_now_ms() < until &&
           (code = hm_cli_request(cli, HM_VIP_LIST, "", 0, 0, &reply)) == 0 &&
           is_listed != lists_address(&reply, address)) {
        usleep(POLL_US);
    }
    return code;
}

/* Sends a change request and prints the result. Unless `is_old` is NULL, it is set to whether
 * the VIP already existed as requested. */
static int change_vip(struct hm_cli *cli, enum hm_vip_request_number number,
                      struct hm_vip_change change, bool *is_old)
{
    struct hm_cli_reply reply;
    int code = await_listed(cli, &change.address, number != HM_VIP_ADD);
    hm_ms began = hm_now_ms();
    if (code == 0) {
        code = send_change(cli, number, &change, &reply);
    }
    if (code == 0) {
        hm_cli_print(cli, "%s, %u ms", reply.reason, (unsigned)(hm_now_ms() - began));
        (void)hm_cli_json_value(cli, NULL, reply.body, reply.size);
        if (is_old) {
            *is_old = reply.size == strlen("{}");
        }
    }
    return code;
}

/* Makes virtual hosts resolve to a VIP. On failure, removes the VIP if it is new. */
static int map_sites(struct hm_cli *cli, const char *zone, bool is_old)
{
    struct hm_cli_reply reply;
    struct hm_vip_change change = parse_change(cli, "", "");
    change.zone = (struct hm_bytes){(const uint8_t *)zone, strnlen(zone, HM_DOMAIN_MAX)};
    (void)await_listed(cli, &change.address, true);
    const char *error = try_vip(change.address.text, is_old);
    int code;
    if (error) {
        code = hm_cli_error(cli, HM_UNREACHABLE, "VIP %s %s: %s", change.address.text,
                            is_old ? "already exists" : "was not added", error);
    } else {
        code = send_change(cli, HM_VIP_MAP_SITES, &change, &reply);
    }
    if (code == 0) {
        hm_cli_print(cli, "the virtual hosts in %s now resolve to this VIP",
                     *zone ? zone : "all zones");
    } else if (!is_old) {
        (void)send_change(cli, HM_VIP_REMOVE, &change, &reply);
    }
    return code;
}

static int run_add(struct hm_cli *cli)
{
    const char *service = hm_cli_option(cli, 's');
    const char *zone = hm_cli_option(cli, 'z');
    bool sites = hm_cli_option(cli, SITES) != NULL;
    if (sites == (service != NULL) || (zone && !sites)) {
        return hm_cli_usage_error(
            cli, "specify either --service NAME or --sites; --zone requires --sites");
    }
    bool is_old = false;
    int code = change_vip(cli, HM_VIP_ADD,
                          parse_change(cli, sites ? HM_SITES_SERVICE : service, ""), &is_old);
    if (code == 0 && sites) {
        code = map_sites(cli, zone ? zone : "", is_old);
    }
    return code;
}

static int run_remove(struct hm_cli *cli)
{
    return change_vip(cli, HM_VIP_REMOVE, parse_change(cli, "", ""), NULL);
}

static int run_move(struct hm_cli *cli)
{
    return change_vip(cli, HM_VIP_MOVE, parse_change(cli, "", hm_cli_arg(cli, 1)), NULL);
}

static int run_list(struct hm_cli *cli)
{
    static const char *const headings[] = {"ADDRESS", "SERVICE", "HOST", NULL};
    static const char *const keys[] = {"address", "service", "host", NULL};
    return hm_cli_request_table(cli, HM_VIP_LIST, headings, keys);
}

static const struct hm_cli_option add_options[] = {
    {"service", 's', "NAME", "Assign the address to a healthy host of this service"},
    {"sites", SITES, NULL,
     "Assign the address to a healthy nginx machine, and resolve all virtual hosts to it"},
    {"zone", 'z', "ZONE",
     "With --sites: resolve only the virtual hosts in this zone to the address"},
    {0}};
static const struct hm_cli_command all[] = {
    {"add", "ADDRESS[/BITS]", .help = "add a virtual IP address (VIP) for a service",
     .example = "10.0.0.100 --sites", .options = add_options, .run = run_add},
    {"remove", "ADDRESS", .help = "remove a VIP", .run = run_remove},
    {"list", .help = "list the VIPs and their holders", .run = run_list},
    {"move", "ADDRESS HOST", .help = "move a VIP to another host", .example = "10.0.0.100 web-2",
     .run = run_move}};
static const struct hm_cli_command *const list[] = {&all[0], &all[1], &all[2], &all[3], NULL};

const struct hm_commands hm_vip_commands = {
    .abi = HM_ABI, .help = "manage virtual IP addresses with failover", .list = list};

static const struct hm_http_path paths[] = {
    {.method = "GET",
     .path = "/vip",
     .number = HM_VIP_LIST,
     .permission = HM_HTTP_READ,
     .help = "List the VIPs and their holders",
     .example = "$URL/vip",
     .response = "[{\"address\": \"10.0.0.100\", \"service\": \"web\", \"host\": \"web-2\"}]"},
    {0},
};

const struct hm_http_routes hm_vip_http_routes = {.abi = HM_ABI, .list = paths};
