/* The `hivemind vip` commands, and the HTTP route GET /vip. */
#include "core/base/socket_address.h"
#include "core/io/clock.h"
#include "core/roles/list_command.h"
#include "modules/vip/vip.h"

#include <errno.h>
#include <hivemind/command.h>
#include <hivemind/http.h>
#include <stdio.h>
#include <string.h>
#include <sys/time.h>
#include <unistd.h>

#define REACH_S 10 /* timeout for the first connection; a cloud API may be slow */
/* How long to wait for the queried node to apply a change that another node made. */
#define KNOWN_MS 1000u
#define LOOK_US  10000
#define SITES    0x500 /* key of an option without a short form */

#define WAIT_MS 9000u /* reply timeout: covers several nodes and a commit */

extern const struct hm_commands hm_vip_commands;
extern const struct hm_http_routes hm_vip_http_routes;

/* Connects to a VIP as a client would. Returns an error message, or NULL if the VIP is
 * reachable. A new VIP must also be on another machine. */
static const char *try_vip(const char *text, bool is_old)
{
    static const struct timeval wait = {REACH_S, 0};
    struct sockaddr_storage name;
    struct hm_addr vip = {0};
    (void)!hm_addr_parse(text, 80, &vip); /* a refused connection also proves reachability */
    socklen_t size = hm_socket_address(&vip, 0, &name);
    int fd = socket(name.ss_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
    (void)setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &wait, sizeof wait);
    bool answers = connect(fd, (struct sockaddr *)&name, size) == 0 || errno == ECONNREFUSED;
    (void)getsockname(fd, (struct sockaddr *)&name, &size);
    close(fd);
    struct hm_addr own = hm_socket_addr(&name);
    return !answers ? "this machine cannot connect to the address. If the network ignores ARP, as "
                      "cloud networks do, set `vip: {command: ..}` to route the address to its "
                      "host (see `hivemind help vip`)"
           : hm_addr_same_ip(&own, &vip) && !is_old
               ? "only this machine can hold the address, so there is no failover. Add the vip "
                 "role to another machine that runs nginx"
               : NULL;
}

/* Waits until the VIP's presence in the node's list matches `is_listed`. The previous command
 * may have been executed by a different node just before. */
static int await_listed(struct hm_cli *cli, bool is_listed)
{
    struct hm_cli_reply answer;
    int code = 0;
    char address[HM_ADDR_TEXT_BYTES + 2];
    const char *word = hm_cli_arg(cli, 0);
    snprintf(address, sizeof address, "\"%.*s\"", (int)strcspn(word, "/"), word);
    hm_ms until = hm_now_ms() + KNOWN_MS;
    while (hm_now_ms() < until &&
           (code = hm_cli_request(cli, HM_VIP_LIST, "", 0, 0, &answer)) == 0 &&
           is_listed != (memmem(answer.body, answer.size, address, strlen(address)) != NULL)) {
        usleep(LOOK_US);
    }
    return code;
}

/* Sends a change request and prints the result. Unless `is_old` is NULL, it is set to whether
 * the VIP already existed as requested. */
static int change(struct hm_cli *cli, enum hm_vip_ask what, const char *service, const char *host,
                  bool *is_old)
{
    struct hm_cli_reply answer;
    char body[256];
    int code = await_listed(cli, what != HM_VIP_ADD);
    hm_ms began = hm_now_ms();
    int size = snprintf(body, sizeof body, "%.60s %.63s %.63s", hm_cli_arg(cli, 0), service, host);
    code = code ? code : hm_cli_request(cli, what, body, (size_t)size, WAIT_MS, &answer);
    if (code == 0) {
        hm_cli_print(cli, "%s, %u ms", answer.reason, (unsigned)(hm_now_ms() - began));
        (void)hm_cli_json_value(cli, NULL, answer.body, answer.size);
        if (is_old) {
            *is_old = answer.size == strlen("{}");
        }
    }
    return code;
}

/* Makes virtual hosts resolve to a VIP. On failure, removes the VIP if it is new. */
static int lead_sites(struct hm_cli *cli, const char *zone, bool is_old)
{
    struct hm_cli_reply answer;
    char address[HM_ADDR_TEXT_BYTES];
    char body[HM_DOMAIN_MAX + HM_ADDR_TEXT_BYTES + sizeof HM_VIP_LEADS];
    const char *word = hm_cli_arg(cli, 0);
    snprintf(address, sizeof address, "%.*s", (int)strcspn(word, "/"), word);
    int size = snprintf(body, sizeof body, HM_VIP_LEADS "%s %.253s", address, zone);
    (void)await_listed(cli, true);
    const char *wrong = try_vip(address, is_old);
    int code = wrong ? hm_cli_error(cli, HM_UNREACHABLE, "VIP %s %s: %s", address,
                                    is_old ? "already exists" : "was not added", wrong)
                     : hm_cli_request(cli, HM_VIP_LEAD, body, (size_t)size, WAIT_MS, &answer);
    if (code == 0) {
        hm_cli_print(cli, "the virtual hosts in %s now resolve to this VIP",
                     *zone ? zone : "all zones");
    } else if (!is_old) {
        (void)hm_cli_request(cli, HM_VIP_REMOVE, address, strlen(address), WAIT_MS, &answer);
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
    int code = change(cli, HM_VIP_ADD, sites ? HM_SITES_SERVICE : service, "-", &is_old);
    return code == 0 && sites ? lead_sites(cli, zone ? zone : "", is_old) : code;
}

static int run_remove(struct hm_cli *cli)
{
    return change(cli, HM_VIP_REMOVE, "-", "-", NULL);
}

static int run_move(struct hm_cli *cli)
{
    return change(cli, HM_VIP_MOVE, "-", hm_cli_arg(cli, 1), NULL);
}

static int run_list(struct hm_cli *cli)
{
    static const char *const headings[] = {"ADDRESS", "SERVICE", "HOST", NULL};
    static const char *const keys[] = {"address", "service", "host", NULL};
    return hm_list_values(cli, HM_VIP_LIST, headings, keys);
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
    .abi = HM_COMMANDS_ABI, .help = "manage virtual IP addresses with failover", .list = list};

static const struct hm_http_path paths[] = {
    {.method = "GET",
     .path = "/vip",
     .number = HM_VIP_LIST,
     .right = HM_HTTP_READ,
     .help = "List the VIPs and their holders",
     .example = "$URL/vip",
     .answer = "[{\"address\": \"10.0.0.100\", \"service\": \"web\", \"host\": \"web-2\"}]"},
    {0},
};

const struct hm_http_routes hm_vip_http_routes = {.abi = HM_HTTP_ROUTES_ABI, .list = paths};
