/* Prints the result of a setup, and suggests the next steps. */
#include "modules/commands/services/propagation_output.h"
#include "modules/commands/setup/steps.h"

#include <hivemind/sites.h>

#include <stdio.h>
#include <string.h>

/* Appends a list such as "control, dns and host". */
static void list_roles(const struct hm_setup_plan *plan, struct hm_buf *out)
{
    struct hm_name names[HM_NODE_ROLES_MAX + 1];
    size_t count = hm_setup_list_roles(plan, names);
    if (plan->roles & HM_SETUP_NGINX) {
        names[count++] = hm_name_of("nginx");
    }
    for (size_t i = 0; i < count; i++) {
        if (i > 0) {
            hm_buf_append_text(out, i + 1 < count ? ", " : " and ");
        }
        hm_buf_append_text(out, names[i].text);
    }
    hm_buf_append_text(out, count > 1 ? " are running" : " is running");
}

static void print_ports(const struct hm_setup_plan *plan)
{
    bool nginx = plan->roles & HM_SETUP_NGINX;
    bool dns = plan->roles & HM_SETUP_DNS;
    printf("  firewall ports:  from other nodes: UDP and TCP %s%s\n",
           hm_setup_has_daemon(plan) ? "9610" : "9611",
           hm_setup_has_daemon(plan) && nginx ? ", 9611" : "");
    if (hm_setup_has_daemon(plan)) {
        puts("                   from nginx nodes: the port of each service on this machine");
    }
    if (dns || nginx) {
        printf("                   from clients:     %s", dns ? "UDP and TCP 53" : "");
        if (nginx) {
            printf("%sTCP %u%s", dns ? ", " : "", plan->http_port, plan->https ? ", 443" : "");
        }
        putchar('\n');
    }
    if (nginx && plan->http_port != HM_SITES_PORT) {
        printf(
            "  other machines:  also pass --http-port %u to `join` if clients should use this "
            "port.\n"
            "                   If some machines serve port 80, DNS returns only those machines\n",
            plan->http_port);
    }
    if (nginx && !plan->https && plan->http_port == HM_SITES_PORT) {
        puts("  HTTPS:           your existing server keeps port 443 and also receives HTTPS "
             "requests for the\n"
             "                   cluster's virtual hosts. To serve them over HTTPS, see `hivemind "
             "help https`");
    }
}

/* True if the node's DNS server uses another port although port 53 is free, as after another DNS
 * server was removed. */
static bool has_needless_alternate_port(const struct hm_setup_plan *plan)
{
    return plan->roles & HM_SETUP_DNS && plan->dns.port != 53 && hm_addr_is_none(&plan->busy.addr);
}

/* Prints how to open the web UI, which is available only locally unless it has tokens. */
static void print_page(const struct hm_setup_plan *plan)
{
    struct hm_port_owner owner;
    if (!(plan->roles & HM_SETUP_HTTP)) {
        return;
    }
    const char *page = HM_ADDR_TEXT(&plan->page);
    if (hm_port_owners(plan->page.port, &owner, 1) == 1 && strcmp(owner.program, "hivemind") != 0) {
        printf("  web UI:          unavailable, because %s uses port %u. Set another port "
               "in " HM_SETUP_FILE ",\n"
               "                   such as http: {listen: \"127.0.0.1:%u\"}, then run `%s` again\n",
               owner.program[0] ? owner.program : "another process", plan->page.port,
               plan->page.port + 1, plan->request->resume_command);
    } else {
        printf("  web UI:          http://%s/", page);
        if (hm_addr_is_loopback(&plan->page)) {
            printf(" (for remote access: `ssh -L %u:%s %s`)", plan->page.port, page,
                   HM_IP_TEXT(&plan->own));
        }
        putchar('\n');
    }
}

/* Prints commands that look up LABEL.ZONE, and that request the name if it is a site. */
static void print_test(const struct hm_setup_plan *plan, const char *label, bool is_site)
{
    const char *zone = plan->zones[0];
    bool brackets = plan->own.family == 6;
    const char *own = HM_IP_TEXT(&plan->own);
    printf("  test it:         ");
    if (plan->roles & HM_SETUP_DNS) {
        printf("dig @%s ", own);
        if (has_needless_alternate_port(plan)) {
            printf("-p %u ", plan->dns.port);
        }
        printf("%s.%s", label, zone);
    }
    if (is_site) {
        printf("%scurl -H 'Host: %s.%s' http://%s%s%s", plan->roles & HM_SETUP_DNS ? "      " : "",
               label, zone, brackets ? "[" : "", own, brackets ? "]" : "");
        if (plan->http_port != 80) {
            printf(":%u", plan->http_port);
        }
    }
    putchar('\n');
}

static void print_next(const struct hm_setup_plan *plan)
{
    if (!(plan->roles & (HM_SETUP_DNS | HM_SETUP_NGINX))) {
        return;
    }
    puts("  add a service:   hivemind announce web 8080");
    /* In an existing cluster, the example could replace the rules of a real site. */
    if (plan->roles & HM_SETUP_NGINX && hm_setup_bootstraps(plan)) {
        printf("  add a site:      echo 'sites: [{name: www.%s, service: web, allow: any}]' | "
               "hivemind site apply -\n",
               plan->zones[0]);
        print_test(plan, "www", true);
    } else {
        if (plan->roles & HM_SETUP_DNS) {
            print_test(plan, "web", false);
        }
        if (plan->roles & HM_SETUP_NGINX) {
            puts("  add a site:      see `hivemind help declared-sites`");
        }
    }
    if (plan->roles & HM_SETUP_NGINX && !(plan->roles & HM_SETUP_VIP) &&
        plan->request->join_count) {
        printf("  for failover:    run `hivemind role add vip` on every machine that runs nginx, "
               "then\n"
               "                   `hivemind vip add ADDRESS --sites` to give all virtual hosts a "
               "virtual IP\n");
    }
}

/* Prints what to start by hand, without systemd. */
static void print_start(const struct hm_setup_plan *plan)
{
    printf("systemd is not running. Start the following manually, then run `%s` again to verify "
           "the setup:\n",
           plan->request->resume_command);
    HM_LOCAL(hm_buf, prefix);
    if (hm_setup_find_custom_prefix(&prefix)) {
        printf("  export PATH=%s/bin:\"$PATH\"\n", hm_buf_text(&prefix));
    }
    if (hm_setup_has_daemon(plan)) {
        printf("  hivemind run -c " HM_SETUP_FILE "\n");
    }
    if (plan->roles & HM_SETUP_NGINX) {
        printf("  nginx            (or `nginx -s reload` if nginx is already running)\n");
    }
}

void hm_setup_print_result(const struct hm_setup_steps *steps)
{
    const struct hm_setup_plan *plan = steps->plan;
    HM_LOCAL(hm_buf, list);
    if (steps->needs_manual_start) {
        print_start(plan);
        return;
    }
    list_roles(plan, &list);
    if (steps->changes == 0) {
        printf("nothing to change: ");
    }
    printf("%s; services resolve as NAME.%s\n", hm_buf_text(&list), plan->zones[0]);
    if (plan->request->print_more && hm_setup_has_daemon(plan)) {
        HM_LOCAL(hm_buf, path);
        hm_setup_find_socket(plan, &path);
        plan->request->print_more((const char *)path.data);
    }
    print_ports(plan);
    print_next(plan);
    print_page(plan);
    if (has_needless_alternate_port(plan)) {
        printf("  port 53 is free: clients query port 53, but the node uses another port. Delete "
               "`listen` under `dns`\n"
               "                   in " HM_SETUP_FILE ", then run `%s` again\n",
               plan->request->resume_command);
    }
    fflush(stdout); /* before the warnings */
    for (size_t i = 0; i < plan->request->service_count; i++) {
        struct hm_addr addr = plan->own;
        addr.port = plan->request->services[i].port;
        hm_warn_closed_port(&plan->request->services[i].name, &addr);
    }
    printf("%.*s", HM_TEXT(steps->advice));
    if (plan->roles & HM_SETUP_NGINX || plan->request->roles != 0) {
        return;
    }
    if (plan->nginx.module[0] || plan->nginx.enabled[0]) {
        printf("  reverse proxy:   not set up, because nginx is not a cluster member. To add it, "
               "run:\n"
               "                   hivemind init --roles nginx\n");
    } else {
        printf("  reverse proxy:   not set up. %s,\n"
               "                   then run `%s`%s\n",
               hm_nginx_advise_module(&plan->nginx),
               plan->request->keeps_roles ? "hivemind init --roles nginx"
                                          : plan->request->resume_command,
               plan->request->keeps_roles ? "" : " again");
    }
}
