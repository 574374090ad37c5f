#include "modules/commands/setup/config_generator.h"

#include "core/conf/quoting.h"
#include "core/io/machine/generated_file.h"
#include "core/io/os/text_file.h"
#include "modules/dns/enabled_plugins.h"

#include <hivemind/sites.h>

#include <string.h>

/* ---- hivemind.yaml ---- */

static void write_roles(const struct hm_setup_plan *plan, struct hm_buf *out)
{
    struct hm_name roles[HM_NODE_ROLES_MAX];
    size_t count = hm_setup_list_roles(plan, roles);
    for (size_t i = 0; i < count; i++) {
        hm_buf_printf(out, "%s%s", i ? ", " : "roles: [", roles[i].text);
    }
    hm_buf_append_text(out, "]\n");
}

void hm_setup_write_more_roles(const struct hm_setup_plan *plan, struct hm_buf *out)
{
    const char *before = "# Written by `hivemind role`.\nroles: [";
    struct hm_name roles[HM_NODE_ROLES_MAX];
    size_t count = hm_setup_list_roles(plan, roles);
    if (!plan->configured || count == plan->settings.role_count) {
        return;
    }
    for (const struct hm_conf_node *role = hm_conf_first(plan->settings.root, "roles"); role;
         role = role->next) {
        if (strcmp(role->origin.file, HM_SETUP_MORE_ROLES) == 0) {
            hm_buf_printf(out, "%s%s", before, role->text);
            before = ", ";
        }
    }
    for (size_t i = plan->settings.role_count; i < count; i++) {
        hm_buf_printf(out, "%s%s", before, roles[i].text);
        before = ", ";
    }
    hm_buf_append_text(out, "]\n");
}

void hm_setup_write_join(const struct hm_setup_plan *plan, struct hm_buf *out)
{
    const struct hm_setup *request = plan->request;
    if (request->join_count == 0) {
        return;
    }
    hm_buf_append_text(
        out, "\n"
             "# Cluster members to contact when joining. One reachable member is enough.\n"
             "join:\n");
    for (size_t i = 0; i < request->join_count; i++) {
        hm_conf_put_between(out, HM_CONF_YAML, "  - ", request->join[i], "\n");
    }
}

static void write_dns(const struct hm_setup_plan *plan, struct hm_buf *out)
{
    hm_buf_append_text(out, "\ndns:\n");
    if (hm_addr_is_none(&plan->listen)) {
        hm_buf_append_text(out, "  # listen: [10.0.0.1]  # default: all addresses, port 53\n");
    } else {
        hm_buf_printf(
            out,
            "  # %s uses port 53 on this machine, and must forward the zones to this port.\n"
            "  listen: [\"%s\"]\n",
            plan->busy.program[0] ? plan->busy.program : "Another DNS server",
            HM_ADDR_TEXT(&plan->listen));
    }
    hm_buf_append_text(out, "  zones:\n");
    for (size_t i = 0; i < plan->zone_count; i++) {
        hm_conf_put_between(out, HM_CONF_YAML, "    - name: ", plan->zones[i], "\n");
    }
#ifdef HM_DNS_WITH_RRL
    hm_buf_append_text(out, "  # Response rate limiting mitigates DNS amplification attacks. Add "
                            "your networks to `exempt`.\n"
                            "  filters:\n"
                            "    - rrl:\n"
                            "        responses_per_second: 200  # per client network\n"
                            "        exempt: [127.0.0.0/8, 10.0.0.0/8, 172.16.0.0/12, "
                            "192.168.0.0/16, 169.254.0.0/16, 100.64.0.0/10,\n"
                            "                 \"::1/128\", \"fc00::/7\", \"fe80::/10\"]\n");
#endif
}

static void write_services(const struct hm_setup_plan *plan, struct hm_buf *out)
{
    const struct hm_setup *request = plan->request;
    hm_buf_append_text(
        out,
        "\n"
        "# Services on this machine. You can also register services with `hivemind announce`.\n");
    if (request->service_count == 0) {
        hm_buf_printf(out,
                      "# services:\n#   - name: web\n#     port: 8080\n#     vhosts: [web.%s]\n"
                      "#     check: {http: /}\n",
                      plan->zones[0]);
        return;
    }
    hm_buf_append_text(out, "services:\n");
    for (size_t i = 0; i < request->service_count; i++) {
        hm_conf_put_between(out, HM_CONF_YAML, "  - name: ", request->services[i].name.text, "\n");
        hm_buf_printf(out, "    port: %u\n", request->services[i].port);
    }
}

void hm_setup_write_node(const struct hm_setup_plan *plan, struct hm_buf *out)
{
    const struct hm_setup *request = plan->request;
    hm_buf_append_text(out,
                       "# Configuration of this machine's Hivemind node. After a change, run:\n"
                       "#   hivemind check-config\n"
                       "#   systemctl reload hivemind    (fails if the change requires a restart)\n"
                       "# `hivemind schema --manual` describes every key.\n"
                       "\n");
    hm_conf_put_between(out, HM_CONF_YAML, "name: ", plan->name.text,
                        "\n"
                        "key_file: " HM_SETUP_KEY "  # shared by all nodes; keep it secret\n");
    write_roles(plan, out);
    if (request->advertise) {
        hm_conf_put_between(out, HM_CONF_YAML, "advertise: ", request->advertise, "\n");
    }
    if (!plan->systemd) {
        hm_buf_append_text(out, "user: " HM_SETUP_USER
                                "  # the node switches to this user when started as root\n");
    }
    hm_setup_write_join(plan, out);
    if (plan->roles & HM_SETUP_DNS) {
        write_dns(plan, out);
    }
    if (plan->roles & HM_SETUP_HTTP) {
        hm_buf_append_text(
            out,
            "\n"
            "# The web UI listens on loopback only. Any other address also requires `tokens`.\n"
            "# http: {listen: \"127.0.0.1:8610\"}\n");
    }
    if (plan->roles & HM_SETUP_HOST) {
        write_services(plan, out);
    }
}

/* ---- nginx.yaml ---- */

void hm_setup_write_nginx_service(const struct hm_setup_plan *plan, struct hm_buf *out)
{
    HM_LOCAL(hm_buf, sites);
    if (!(plan->roles & HM_SETUP_HOST && plan->roles & HM_SETUP_NGINX)) {
        return;
    }
    hm_buf_printf(out,
                  "# Registers nginx as a service, so that `hivemind drain` removes it from DNS "
                  "and a virtual IP can\n"
                  "# fail over between nginx machines (`hivemind vip add ADDRESS --sites`).\n"
                  "services:\n"
                  "  - name: " HM_SITES_SERVICE "\n"
                  "    port: %u\n",
                  plan->http_port);
    /* A manually edited file may lack the location that the check requests. */
    if (hm_generated_file_check(plan->nginx.files.sites, (struct hm_bytes){0}) !=
            HM_GENERATED_EDITED ||
        (hm_text_read(plan->nginx.files.sites, &sites) &&
         strstr(hm_buf_text(&sites), HM_SETUP_NGINX_ALIVE))) {
        hm_buf_append_text(out, "    check: {http: " HM_SETUP_NGINX_ALIVE
                                ", host: " HM_SETUP_NGINX_STATUS ", interval: 500ms}\n");
    }
}
