#include "modules/lib/installer/plan.h"

#include "core/conf/value.h"
#include "core/io/control_socket/control_socket.h"
#include "core/io/daemon/daemon.h"
#include "core/io/machine/generated_file.h"
#include "core/io/machine/systemd.h"
#include "core/io/os/interface_addresses.h"
#include "core/io/os/text_file.h"
#include "core/node/control/restore.h"
#include "modules/lib/installed_software/process_age.h"
#include "modules/lib/installer/node_keys.h"

#include <glob.h>
#include <hivemind/sites.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define ZONE_DEFAULT "home.arpa"
/* The first port to try for the node's DNS server if another server uses port 53. */
#define ALTERNATE_PORT 5300
#define HTTP_PORT      80

const struct hm_setup_role_row hm_setup_roles[HM_SETUP_ROLE_COUNT] = {
    {"control", HM_SETUP_CONTROL}, {"dns", HM_SETUP_DNS},     {"host", HM_SETUP_HOST},
    {"http", HM_SETUP_HTTP},       {"names", HM_SETUP_NAMES}, {"store", HM_SETUP_STORE},
    {"vip", HM_SETUP_VIP},         {"nginx", HM_SETUP_NGINX},
};

unsigned hm_setup_role_of(const struct hm_name *name)
{
    const struct hm_setup_role_row *role =
        HM_FIND(hm_setup_roles, HM_SETUP_ROLE_COUNT, one, hm_name_is(name, one->name));
    return role ? role->role : 0;
}

/* ---- address ---- */

struct hm_name hm_setup_default_name(void)
{
    char host[256] = "";
    char text[HM_NAME_MAX + 1];
    struct hm_name name;
    gethostname(host, sizeof host - 1);
    host[strcspn(host, ".")] = 0;
    if (strcmp(host, "localhost") != 0 && hm_name_set(&name, host, strlen(host)) &&
        hm_name_is_label(&name)) {
        return name;
    }
    struct hm_addr own = hm_node_paths_address(NULL, 0, NULL, 0);
    const uint8_t *end = own.ip + hm_addr_ip_bytes(&own) - 4;
    snprintf(text, sizeof text, "node-%02x%02x%02x%02x", end[0], end[1], end[2], end[3]);
    return hm_name_of(text);
}

/* ---- the present configuration ---- */

uint64_t hm_setup_read_cluster(const char *directory)
{
    HM_LOCAL(hm_buf, identity);
    (void)hm_text_read_in(directory, HM_NODE_IDENTITY_FILE, &identity);
    return hm_node_last_cluster(hm_buf_view(&identity));
}

/* Reads the node's last cluster and address from its data directory. Sets `lost` if the node can
 * neither join nor bootstrap a cluster. */
static struct hm_addr read_past(struct hm_setup_plan *plan)
{
    const struct hm_conf_node *control = hm_settings_section(&plan->settings, "control");
    const char *directory = (const char *)plan->location.data.data;
    HM_LOCAL(hm_buf, identity);
    (void)hm_text_read_in(directory, HM_NODE_IDENTITY_FILE, &identity);
    struct hm_addr last = hm_node_last_address(hm_buf_view(&identity));
    plan->cluster = hm_node_last_cluster(hm_buf_view(&identity));
    plan->lost = plan->cluster == 0 && plan->settings.join_count == 0 &&
                 !(control && hm_conf_flag(control, "bootstrap")) &&
                 !hm_text_read_in(directory, HM_NODE_BOOTSTRAP_FILE, &identity);
    return last;
}

static void read_dns_settings(struct hm_setup_plan *plan)
{
    const struct hm_conf_node *dns = hm_settings_section(&plan->settings, "dns");
    const struct hm_conf_node *listen = dns ? hm_conf_first(dns, "listen") : NULL;
    if (!dns) {
        return;
    }
    for (const struct hm_conf_node *zone = hm_conf_first(dns, "zones");
         zone && plan->zone_count < HM_SETUP_ZONES_MAX; zone = zone->next) {
        plan->zones[plan->zone_count++] = hm_conf_text(zone, "name");
    }
    if (listen) {
        plan->listen = listen->addr;
        plan->listen.port = listen->addr.port ? listen->addr.port : HM_DNS_PORT;
    }
}

static enum hm_status read_configuration(struct hm_setup_plan *plan, struct hm_buf *error)
{
    plan->loader.ignores_configured_paths = true;
    enum hm_status status = hm_settings_read(HM_SETUP_FILE, &plan->loader, &plan->settings, error);
    if (status == HM_OK) {
        status = hm_node_paths_find(&plan->settings, &plan->location, error);
    }
    if (status != HM_OK) {
        return status;
    }
    plan->name = plan->location.name;
    for (size_t i = 0; i < plan->settings.role_count; i++) {
        plan->roles |= hm_setup_role_of(&plan->settings.roles[i]);
    }
    read_dns_settings(plan);
    const struct hm_conf_node *http = hm_settings_section(&plan->settings, "http");
    if (http) {
        plan->page = hm_conf_address(http, "listen", HM_HTTP_PORT);
    }
    struct hm_addr last = read_past(plan);
    plan->own = hm_addr_is_none(&plan->location.advertise)
                    ? hm_node_paths_address((const char *const *)plan->settings.join,
                                            plan->settings.join_count, &last, 0)
                    : plan->location.advertise;
    return HM_OK;
}

bool hm_setup_has_nginx_node(void)
{
    return access(hm_nginx_locate_files().node, F_OK) == 0;
}

static size_t parse_nginx_node(struct hm_bytes rest, const char *directive,
                               char (*out)[HM_SETUP_WORD_BYTES], size_t max)
{
    struct hm_bytes line, word;
    size_t count = 0;
    while (hm_text_line(&rest, &line)) {
        bool has_more = hm_text_is(hm_text_word(&line), directive);
        while (has_more && count < max && (word = hm_text_word(&line)).size > 1) {
            has_more = word.data[word.size - 1] != ';';
            word.size -= !has_more;
            count += hm_text_copy(word, out[count], sizeof *out);
        }
    }
    return count;
}

size_t hm_setup_read_nginx_node(const char *directive, char (*out)[HM_SETUP_WORD_BYTES], size_t max)
{
    HM_LOCAL(hm_buf, text);
    (void)hm_text_read(hm_nginx_locate_files().node, &text);
    return parse_nginx_node(hm_buf_view(&text), directive, out, max);
}

struct hm_addr hm_setup_parse_public_address(struct hm_bytes nginx_node)
{
    char text[HM_SETUP_WORD_BYTES] = "";
    struct hm_addr addr;
    (void)parse_nginx_node(nginx_node, "public_address", &text, 1);
    return hm_nginx_parse_public_address(hm_bytes_of_text(text), &addr) ? addr
                                                                        : (struct hm_addr){0};
}

bool hm_setup_read_existing_node(struct hm_setup_plan *plan)
{
    HM_LOCAL(hm_buf, error);
    char name[HM_SETUP_WORD_BYTES];
    plan->roles = hm_setup_has_nginx_node() ? HM_SETUP_NGINX : 0;
    if (access(HM_SETUP_FILE, F_OK) == 0) {
        return read_configuration(plan, &error) == HM_OK;
    }
    if (hm_setup_read_nginx_node("name", &name, 1) == 0) {
        return false;
    }
    const char *suffix = strrchr(name, '-');
    bool has_suffix = suffix && strcmp(suffix, "-nginx") == 0;
    hm_control_path(name, &plan->location.control);
    hm_buf_append_text(&plan->location.data, HM_SETUP_NGINX_DATA "/node");
    return hm_name_set(&plan->name, name, has_suffix ? (size_t)(suffix - name) : strlen(name));
}

bool hm_setup_is_member(struct hm_buf *who)
{
    HM_LOCAL(hm_setup_plan, plan);
    HM_LOCAL(hm_buf, error);
    bool member = access(HM_SETUP_FILE, F_OK) == 0 && read_configuration(&plan, &error) == HM_OK &&
                  plan.cluster != 0;
    if (member) {
        hm_buf_append_text(who, plan.name.text);
    }
    return member;
}

enum hm_status hm_setup_find_node_key(const struct hm_name *name, unsigned roles,
                                      struct hm_key *out, struct hm_buf *error)
{
    HM_LOCAL(hm_setup_plan, plan);
    HM_LOCAL(hm_buf, ignored); /* the setup reports an invalid configuration */
    if (access(HM_SETUP_FILE, F_OK) != 0) {
        hm_buf_printf(&plan.location.data,
                      roles == HM_SETUP_NGINX ? HM_SETUP_NGINX_DATA "/node"
                                              : "/var/lib/hivemind/%s",
                      name->text);
    } else if (read_configuration(&plan, &ignored) != HM_OK) {
        return HM_NOT_FOUND;
    }
    return hm_setup_read_node_key(hm_buf_text(&plan.location.data), out, error);
}

static bool has_zone(const struct hm_setup_plan *plan, const char *zone)
{
    return HM_FIND(plan->zones, plan->zone_count, one, strcasecmp(*one, zone) == 0) != NULL;
}

/* Rejects options that contradict the configuration, which only the operator may change. */
static enum hm_status compare_with_config(const struct hm_setup_plan *plan, struct hm_buf *error)
{
    const struct hm_setup *request = plan->request;
    unsigned missing = request->roles & ~plan->roles & ~(unsigned)HM_SETUP_NGINX;
    struct hm_addr wanted;
    size_t before = error->size;
    if (request->advertise &&
        (!hm_addr_parse(request->advertise, 0, &wanted) || !hm_addr_same_ip(&wanted, &plan->own))) {
        hm_buf_printf(error, "this node's address is %s, not %s", HM_IP_TEXT(&plan->own),
                      request->advertise);
    } else if (request->name && strcasecmp(request->name, plan->name.text) != 0) {
        hm_buf_printf(error, "this node's name is %s, not %s", plan->name.text, request->name);
    } else if (missing) {
        const struct hm_setup_role_row *role =
            HM_FIND(hm_setup_roles, HM_SETUP_ROLE_COUNT, one, missing & one->role);
        hm_buf_printf(error, "this node does not have role %s", role->name);
    } else if (plan->roles & HM_SETUP_DNS) {
        for (size_t i = 0; i < request->zone_count && error->size == before; i++) {
            if (!has_zone(plan, request->zones[i])) {
                hm_buf_printf(error,
                              "this node does not serve zone %s. To add a zone, list it under "
                              "`dns.zones` on every DNS server",
                              request->zones[i]);
            }
        }
    }
    if (error->size == before) {
        return HM_OK;
    }
    hm_buf_append_text(error, ". The existing " HM_SETUP_FILE
                              " is never overwritten: edit that file, then run this command again");
    return HM_EXISTS;
}

/* ---- a new configuration ---- */

static enum hm_status choose_zones(struct hm_setup_plan *plan, struct hm_buf *error)
{
    const struct hm_setup *request = plan->request;
    for (size_t i = 0; i < request->zone_count && i < HM_SETUP_ZONES_MAX; i++) {
        if (!hm_conf_name_fits(HM_CONF_DOMAIN, request->zones[i])) {
            hm_buf_printf(error, "invalid zone '%s': expected a domain name such as " ZONE_DEFAULT,
                          request->zones[i]);
            return HM_BAD_ARGUMENT;
        }
        if (strcasecmp(request->zones[i], "local") == 0) {
            hm_buf_append_text(
                error,
                "cannot use zone 'local': it is reserved for multicast DNS (RFC 6762), so clients "
                "do not query DNS servers for it. For a home network, use `--zone " ZONE_DEFAULT
                "`");
            return HM_BAD_ARGUMENT;
        }
        plan->zones[plan->zone_count++] = request->zones[i];
    }
    if (plan->zone_count == 0) {
        plan->zones[plan->zone_count++] = ZONE_DEFAULT;
    }
    return HM_OK;
}

static enum hm_status choose_name(struct hm_setup_plan *plan, struct hm_buf *error)
{
    const char *name = plan->request->name;
    plan->name = hm_setup_default_name();
    if (name && (!hm_name_set(&plan->name, name, strlen(name)) || !hm_name_is_label(&plan->name))) {
        hm_buf_printf(error,
                      "invalid node name: use at most %d letters, digits and hyphens, with no "
                      "hyphen at either end (got '%s')",
                      HM_NAME_MAX, name);
        return HM_BAD_ARGUMENT;
    }
    return HM_OK;
}

enum hm_status hm_setup_parse_address(const char *text, struct hm_addr *out, struct hm_buf *error)
{
    if (!hm_addr_parse(text, 0, out) || out->port || !hm_route_is_own(out)) {
        hm_buf_printf(error,
                      "%s is not an address of this machine. List the addresses with:\n"
                      "  ip address",
                      text);
        return HM_BAD_ARGUMENT;
    }
    return HM_OK;
}

static enum hm_status choose_address(struct hm_setup_plan *plan, struct hm_buf *error)
{
    const struct hm_setup *request = plan->request;
    if (request->advertise) {
        return hm_setup_parse_address(request->advertise, &plan->own, error);
    }
    plan->own = hm_node_paths_address(request->join, request->join_count, NULL, 0);
    if (hm_addr_is_none(&plan->own)) {
        hm_buf_printf(error,
                      "this machine has no route to %s. Check the network with:\n"
                      "  ip address; ip route",
                      request->join[0]);
        return HM_UNREACHABLE;
    }
    return HM_OK;
}

/* Finds another DNS server on port 53 of the machine's address. It keeps the port, and must forward
 * the zones. */
static void find_busy(struct hm_setup_plan *plan)
{
    struct hm_port_owner owners[HM_PORT_OWNERS_MAX];
    struct hm_addr wanted = plan->own;
    wanted.port = HM_DNS_PORT;
    size_t count = hm_port_owners(HM_DNS_PORT, owners, HM_PORT_OWNERS_MAX);
    const struct hm_port_owner *busy = HM_FIND(owners, count, one,
                                               hm_port_lookup_blocks(&one->addr, &wanted) &&
                                                   strcmp(one->program, "hivemind") != 0);
    if (busy) {
        plan->busy = *busy;
    }
}

uint16_t hm_setup_free_dns_port(void)
{
    struct hm_port_owner owner;
    uint16_t port = ALTERNATE_PORT;
    while (hm_port_owners(port, &owner, 1) > 0) {
        port++;
    }
    return port;
}

static void choose_roles(struct hm_setup_plan *plan)
{
    const struct hm_setup *request = plan->request;
    plan->roles = request->roles;
    if (request->roles == 0) {
        bool control = request->control || request->join_count == 0;
        plan->roles = request->former_roles ? request->former_roles : HM_SETUP_DNS | HM_SETUP_HOST;
        plan->roles &= ~(unsigned)HM_SETUP_NGINX; /* choose_nginx() adds it where nginx can run */
        plan->roles |= control ? HM_SETUP_CONTROL | HM_SETUP_HTTP : 0u;
    }
}

/* Removes the roles whose modules cannot be loaded, because the node would not start with them.
 * That is an error if the roles were requested explicitly. */
static enum hm_status check_modules(struct hm_setup_plan *plan, struct hm_buf *error)
{
    enum hm_status status = HM_OK;
    for (size_t i = 0; i < HM_SETUP_ROLE_COUNT; i++) {
        HM_LOCAL(hm_buf, why);
        unsigned role = hm_setup_roles[i].role;
        if (plan->roles & role && role != HM_SETUP_NGINX &&
            !hm_loader_can_load(hm_setup_roles[i].name, &why)) {
            plan->roles &= ~role;
            if (plan->request->roles) {
                hm_buf_printf(error, "cannot load role %s: %s", hm_setup_roles[i].name,
                              hm_buf_text(&why));
                status = HM_NOT_FOUND;
            }
        }
    }
    return status;
}

static enum hm_status decide_plan(struct hm_setup_plan *plan, struct hm_buf *error)
{
    choose_roles(plan);
    if (plan->request->join_count == 0 && !(plan->roles & HM_SETUP_CONTROL)) {
        hm_buf_append_text(
            error, "the first machine of a cluster needs the control role: add `control` to "
                   "--roles. To add this machine to an existing cluster, use `hivemind join`");
        return HM_BAD_ARGUMENT;
    }
    enum hm_status status = choose_zones(plan, error);
    if (status == HM_OK) {
        status = check_modules(plan, error);
    }
    if (status == HM_OK) {
        status = choose_name(plan, error);
    }
    if (status == HM_OK) {
        hm_buf_printf(&plan->location.data, "/var/lib/hivemind/%s", plan->name.text);
        hm_put_u8(&plan->location.data, 0);
        plan->cluster = hm_setup_read_cluster((const char *)plan->location.data.data);
        status = choose_address(plan, error);
    }
    if (status == HM_OK && plan->roles & HM_SETUP_DNS) {
        find_busy(plan);
    }
    if (!hm_addr_is_none(&plan->busy.addr)) {
        plan->listen =
            (struct hm_addr){.family = plan->own.family, .port = hm_setup_free_dns_port()};
    }
    return status;
}

/* ---- nginx ---- */

/* Returns the HTTP port from an earlier run, or of the former machine. The operator or certbot may
 * have added a TLS port before it. */
static uint16_t find_http_port(const struct hm_setup_plan *plan)
{
    HM_LOCAL(hm_buf, text);
    struct hm_bytes rest = hm_text_read(plan->nginx.files.sites, &text)
                               ? hm_buf_view(&text)
                               : plan->request->former.nginx_sites;
    struct hm_bytes line;
    unsigned long port = 0;
    bool is_plain = false;
    while (!is_plain && hm_text_line(&rest, &line)) {
        char word[64];
        if (hm_text_is(hm_text_word(&line), "listen") &&
            hm_text_copy(hm_text_word(&line), word, sizeof word)) {
            const char *colon = strrchr(word, ':'); /* may follow an address */
            unsigned long found = strtoul(colon ? colon + 1 : word, NULL, 10);
            is_plain = found != 0 && found != 443 && !memmem(line.data, line.size, "ssl", 3);
            if (is_plain || port == 0) {
                port = found;
            }
        }
    }
    return port > 0 && port <= UINT16_MAX ? (uint16_t)port : HTTP_PORT;
}

/* Returns true if a reload of the nginx with this master process can reuse the socket. A socket at
 * a specific address would make the reload fail. */
static bool is_reusable(const struct hm_port_owner *owner, int master)
{
    HM_LOCAL(hm_buf, stat);
    int parent;
    uint64_t start_ticks;
    if (master == 0 ||
        !hm_addr_same_ip(&owner->addr, &(struct hm_addr){.family = owner->addr.family})) {
        return false;
    }
    return owner->pid == master ||
           (hm_text_read_proc(owner->pid, "stat", &stat) &&
            hm_process_parse_stat(hm_buf_text(&stat), &parent, &start_ticks) && parent == master);
}

/* Until its next reload, nginx holds the port of a server that its configuration no longer has. */
static bool is_tls_port_available(const struct hm_setup_plan *plan)
{
    struct hm_port_owner owners[HM_PORT_OWNERS_MAX];
    size_t count = hm_port_owners(443, owners, HM_COUNT(owners));
    int master = hm_nginx_find_master(&plan->nginx);
    return !plan->listeners.is_tls_port_used &&
           !HM_FIND(owners, count, owner, !is_reusable(owner, master));
}

/* Returns true if the generated configuration may use port 443. It may not if nginx already
 * serves other sites there, which would lose their default server. While nginx is stopped, as
 * during `join --move`, a free port proves nothing, so nginx's configuration counts, too. */
static bool may_have_https(const struct hm_setup_plan *plan)
{
    HM_LOCAL(hm_buf, text);
    (void)hm_text_read(plan->nginx.files.sites, &text);
    return plan->http_port == HTTP_PORT &&
           (is_tls_port_available(plan) || strstr(hm_buf_text(&text), "listen 443"));
}

static void choose_listeners(struct hm_setup_plan *plan)
{
    struct hm_addr own = plan->own;
    own.port = plan->http_port;
    plan->listeners = hm_setup_choose_listeners(
        &plan->nginx, &own, own.family == 6 || plan->public_address.family == 6);
    plan->https = may_have_https(plan);
}

/* True if a node on this machine uses the port, including nginx's node. */
static bool is_port_of_node(const struct hm_setup_plan *plan, uint16_t port)
{
    return port == HM_DNS_PORT || port == HM_DAEMON_PORT || port == HM_NGINX_PORT ||
           port == plan->listen.port || port == plan->location.advertise.port;
}

/* Returns the requested public address, or else the public address from an earlier run. That of
 * the former machine would send clients elsewhere if this machine has another address. */
static struct hm_addr choose_public_address(const struct hm_setup_plan *plan)
{
    const struct hm_setup *request = plan->request;
    HM_LOCAL(hm_buf, earlier);
    struct hm_addr addr;
    if (request->public_address) {
        return hm_nginx_parse_public_address(hm_bytes_of_text(request->public_address), &addr)
                   ? addr
                   : (struct hm_addr){0};
    }
    if (!hm_text_read(plan->nginx.files.node, &earlier) &&
        hm_addr_same_ip(&plan->own, &request->former.address)) {
        return hm_setup_parse_public_address(request->former.nginx_node);
    }
    return hm_setup_parse_public_address(hm_buf_view(&earlier));
}

/* Without --roles, role nginx is added on every machine that has the module, except on a machine
 * whose roles were previously chosen without nginx. */
static enum hm_status choose_nginx(struct hm_setup_plan *plan, struct hm_buf *error)
{
    unsigned request = plan->request->roles;
    unsigned chosen = request ? request : plan->request->former_roles;
    bool found = hm_nginx_find(&plan->nginx);
    bool able = found && (plan->nginx.module[0] || plan->nginx.enabled[0]);
    plan->http_port = plan->request->http_port ? plan->request->http_port : find_http_port(plan);
    if (plan->request->http_port && is_port_of_node(plan, plan->http_port)) {
        hm_buf_printf(error,
                      "cannot use --http-port %u: Hivemind uses this port for %s. Choose another "
                      "port, such as 8080",
                      plan->http_port,
                      plan->http_port == HM_DNS_PORT || plan->http_port == plan->listen.port
                          ? "DNS"
                          : "cluster traffic");
        return HM_BAD_ARGUMENT;
    }
    if (request & HM_SETUP_NGINX && !able) {
        hm_buf_printf(error, "cannot set up role nginx: %s. %s",
                      found ? "the Hivemind module for nginx is not installed"
                            : "nginx is not installed",
                      hm_nginx_advise_module(&plan->nginx));
        return HM_NOT_FOUND;
    }
    /* Unless it was edited, this file indicates an interrupted run. */
    bool is_begun =
        hm_generated_file_check(HM_SETUP_NGINX_SERVICE, (struct hm_bytes){0}) == HM_GENERATED_STALE;
    bool lacks_it =
        plan->configured && access(plan->nginx.files.node, F_OK) != 0 &&
        (plan->request->keeps_roles ? !is_begun
                                    : (~plan->roles & (HM_SETUP_DNS | HM_SETUP_HOST)) != 0);
    plan->roles |= able && (chosen == 0 ? !lacks_it : chosen & HM_SETUP_NGINX) ? HM_SETUP_NGINX : 0;
    plan->public_address = choose_public_address(plan);
    if (plan->request->public_address && !(plan->roles & HM_SETUP_NGINX)) {
        hm_buf_append_text(error, "cannot use --public-address: this machine does not have role "
                                  "nginx. Omit the option, or add the role");
        return HM_BAD_ARGUMENT;
    }
    if (plan->roles & HM_SETUP_NGINX) {
        choose_listeners(plan);
    }
    return HM_OK;
}

/* ---- the complete plan ---- */

bool hm_setup_has_daemon(const struct hm_setup_plan *plan)
{
    return plan->roles & ~(unsigned)HM_SETUP_NGINX;
}

/* The default path depends on the name, if there was no configuration. */
void hm_setup_find_socket(const struct hm_setup_plan *plan, struct hm_buf *out)
{
    if (plan->configured) {
        hm_buf_append_text(out, (const char *)plan->location.control.data);
    } else {
        hm_control_path(plan->name.text, out);
    }
    hm_put_u8(out, 0);
}

bool hm_setup_bootstraps(const struct hm_setup_plan *plan)
{
    return !plan->configured && plan->request->join_count == 0 && !plan->request->backup;
}

size_t hm_setup_list_roles(const struct hm_setup_plan *plan, struct hm_name out[HM_NODE_ROLES_MAX])
{
    size_t count = plan->settings.role_count;
    unsigned more = (plan->configured ? plan->adds : plan->roles) & ~(unsigned)HM_SETUP_NGINX;
    memcpy(out, plan->settings.roles, count * sizeof *out);
    for (size_t i = 0; i < HM_SETUP_ROLE_COUNT && count < HM_NODE_ROLES_MAX; i++) {
        if (more & hm_setup_roles[i].role) {
            out[count++] = hm_name_of(hm_setup_roles[i].name);
        }
    }
    return plan->request->backup ? hm_restore_add_roles(plan->request->backup, out, count) : count;
}

/* Refuses a backup on a member of another cluster, before anything is changed. */
static enum hm_status check_backup(struct hm_setup_plan *plan, struct hm_buf *error)
{
    HM_LOCAL(hm_buf, identity);
    const char *data = (const char *)plan->location.data.data;
    (void)hm_text_read_in(data, HM_NODE_IDENTITY_FILE, &identity);
    plan->votes =
        plan->cluster != 0 && !plan->request->replaces && hm_node_has_voted(hm_buf_view(&identity));
    HM_LOCAL(hm_buf, begun); /* it may have had another --name */
    hm_buf_printf(&begun, "%s/" HM_RESTORE_BEGUN,
                  hm_setup_bootstraps(plan) ? "/var/lib/hivemind/*" : data);
    glob_t found;
    if (!plan->request->backup && glob(hm_buf_text(&begun), 0, NULL, &found) == 0) {
        hm_buf_printf(error,
                      "an unfinished restore exists (%s). To abandon it, empty that directory. To "
                      "resume it, run this command with the same --name as before:\n"
                      "  hivemind init --restore BACKUP --key KEYFILE",
                      found.gl_pathv[0]);
        globfree(&found);
        return HM_EXISTS;
    }
    if (!plan->request->backup || plan->cluster == 0 ||
        plan->cluster == plan->request->backup->file.head.cluster) {
        return HM_OK;
    }
    hm_buf_printf(
        error,
        "cannot restore: this machine is node %s of a different cluster than the one in the "
        "backup. To abandon the current cluster, run the following, then repeat the restore:\n"
        "  systemctl stop hivemind; " HM_QUARANTINE "; " HM_QUARANTINE
        "  # discards the configuration, the keys and the data, whose files move to the .old "
        "directories",
        plan->name.text, HM_SETUP_DIRECTORY, HM_SETUP_DIRECTORY, HM_SETUP_DIRECTORY, data, data,
        data);
    return HM_EXISTS;
}

/* Refuses to bootstrap a cluster with another cluster's key, which `hivemind join` has fetched. */
static enum hm_status check_key(const struct hm_setup_plan *plan, struct hm_buf *error)
{
    HM_LOCAL(hm_buf, text);
    (void)hm_text_read(hm_nginx_locate_files().node, &text);
    bool joins = access(HM_SETUP_SECRET, F_OK) == 0 ||
                 hm_generated_file_is_written_by(hm_buf_text(&text), "hivemind join");
    if (!hm_setup_bootstraps(plan) || plan->cluster != 0 || !joins ||
        access(HM_SETUP_KEY, F_OK) != 0) {
        return HM_OK;
    }
    hm_buf_append_text(error, HM_SETUP_KEY
                       " belongs to a cluster that this machine started to join. To create a new "
                       "cluster instead, delete that file and run this command again. To finish "
                       "joining (add `--role nginx` if only nginx should be a member), run:\n"
                       "  hivemind join TOKEN");
    return HM_EXISTS;
}

enum hm_status hm_setup_plan_make(const struct hm_setup *request, struct hm_setup_plan *out,
                                  struct hm_buf *error)
{
    *out =
        (struct hm_setup_plan){.request = request,
                               .systemd = hm_systemd_runs(),
                               .page = {.family = 4, .ip = {127, 0, 0, 1}, .port = HM_HTTP_PORT}};
    out->configured = access(HM_SETUP_FILE, F_OK) == 0;
    enum hm_status status =
        out->configured ? read_configuration(out, error) : decide_plan(out, error);
    if (status == HM_OK) {
        status = check_backup(out, error);
    }
    if (status == HM_OK) {
        status = check_key(out, error);
    }
    if (status == HM_OK && out->configured) {
        status = compare_with_config(out, error);
        out->adds = request->backup ? (request->former_roles | HM_SETUP_CONTROL) &
                                          ~(out->roles | (unsigned)HM_SETUP_NGINX)
                                    : 0;
        out->roles |= out->adds;
        find_busy(out);
        for (size_t i = 0; i < request->join_count; i++) {
            out->is_rejoining |= !HM_FIND(out->settings.join, out->settings.join_count, one,
                                          strcmp(*one, request->join[i]) == 0);
        }
        out->lost = out->lost && !out->is_rejoining && !request->backup;
    }
    if (status == HM_OK) {
        status = choose_nginx(out, error);
    }
    if (status != HM_OK) {
        return status;
    }
    if (out->zone_count == 0) { /* a node without role dns may still have nginx */
        status = choose_zones(out, error);
    }
    bool everywhere = hm_addr_reach(&out->listen) == HM_REACH_NONE;
    out->dns = everywhere ? out->own : out->listen;
    if (everywhere && !hm_addr_is_none(&out->listen)) {
        static const struct hm_addr loopback = {.family = 4, .ip = {127, 0, 0, 1}};
        static const struct hm_addr loopback6 = {.family = 6, .ip = {[15] = 1}};
        out->dns = out->own.family == 4 ? loopback : loopback6;
    }
    out->dns.port = out->listen.port ? out->listen.port : HM_DNS_PORT;
    hm_resolver_find(&out->resolver);
    return status;
}

void hm_setup_plan_fini(struct hm_setup_plan *plan)
{
    hm_node_paths_fini(&plan->location);
    hm_settings_fini(&plan->settings);
    hm_loader_fini(&plan->loader);
}
