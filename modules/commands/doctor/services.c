/* Check that something listens on the ports of this machine's services, and that the
 * roles of modules work. */
#include "modules/commands/doctor/checks.h"

#include "core/io/os/interface_addresses.h"
#include "core/service/availability.h"
#include "core/service/instance_key.h"
#include "core/service/instance_pager.h"
#include "core/service/tags/check_tag.h"
#include "core/service/tags/files_tag.h"
#include "core/service/tags/lost_check.h"
#include "core/service/tags/managed_check.h"
#include "core/service/tags/relay_tag.h"
#include "core/wire/node_conditions.h"
#include "modules/lib/installer/request.h"
#include "modules/lib/problems/problem_query.h"

#include <hivemind/dns_requests.h>
#include <hivemind/json.h>
#include <hivemind/sites.h>
#include <hivemind/system.h>

#include <string.h>
#include <sys/stat.h>
#include <time.h>

#define HTTP_PORT       80
#define FIRST_CHECK_MS  4000u
#define REPLY_MARGIN_MS 1500u
#define INSTANCES_MAX   64u

/* The service's item under `services` in the configuration; NULL: announced by command. */
static const struct hm_conf_node *find_item(const struct hm_doctor *doctor,
                                            const struct hm_instance_view *instance)
{
    const struct hm_conf_node *item = doctor->has_settings && hm_doctor_has_role(doctor, "host")
                                          ? hm_conf_first(doctor->settings.root, "services")
                                          : NULL;
    while (item && (strcmp(hm_conf_text(item, "name"), instance->service.text) != 0 ||
                    hm_conf_integer(item, "port") != instance->addr.port)) {
        item = item->next;
    }
    return item;
}

/* Returns true if the address is not local and does not accept connections, although a local
 * process listens on the port. */
static bool is_wrong_address(const struct hm_addr *addr)
{
    struct hm_port_owner owners[HM_PORT_OWNERS_MAX];
    size_t count =
        hm_route_is_own(addr) ? 0 : hm_port_owners(addr->port, owners, HM_PORT_OWNERS_MAX);
    return HM_FIND(owners, count, one, one->tcp) &&
           hm_connection_probe_run(addr) != HM_CONNECTION_ACCEPTED;
}

/* Notes the configuration line with the address. It is only a note, because a router may forward
 * the address for external clients only. A container's address is in no file, and is not
 * reported. */
static void note_wrong_address(struct hm_doctor *doctor, const struct hm_instance_view *instance)
{
    const struct hm_conf_node *line =
        doctor->has_settings ? hm_conf_first(doctor->settings.root, "addresses") : NULL;
    while (line && !hm_addr_same_ip(&line->addr, &instance->addr)) {
        line = line->next;
    }
    if (!line) {
        line = find_item(doctor, instance);
    }
    if (line) {
        hm_doctor_note(doctor,
                       "clients are sent to %s for service %s, but this machine does not have that "
                       "address and nothing responds there. Check %s:%u",
                       HM_ADDR_TEXT(&instance->addr), instance->service.text, line->origin.file,
                       line->origin.line);
    }
}

/* Tests the address to which each virtual host resolves. */
static void try_sites(struct hm_doctor *doctor)
{
    size_t i;
    const json_t *site;
    bool is_silent = false; /* a timeout takes seconds, so stop testing after the first */
    json_auto_t *sites = hm_doctor_query_role(doctor, "dns", HM_DNS_REQUEST_VHOSTS);
    json_array_foreach(sites, i, site) {
        const char *name = hm_json_text_at(site, "name");
        const char *record = json_string_value(json_array_get(json_object_get(site, "records"), 0));
        const char *data = record && strrchr(record, ' ') ? strrchr(record, ' ') + 1 : "";
        struct hm_addr addr;
        if (!record) {
            hm_doctor_problem(doctor, "virtual host %s has no address in DNS", name);
            hm_doctor_fix(doctor, "hivemind dns query %s  # shows the reason", name);
        } else if (!is_silent && hm_addr_parse(data, HTTP_PORT, &addr) &&
                   hm_connection_probe_run(&addr) >= HM_CONNECTION_SILENT) {
            is_silent = true;
            hm_doctor_problem(doctor, "virtual host %s resolves to %s, which does not respond",
                              name, data);
            hm_doctor_fix(doctor, "hivemind members; hivemind vip list  # find the node that "
                                  "should have this address");
        }
    }
}

/* Returns the first served instances that the filter selects, and stores their number in `count`.
 * Reads no further page after it has more than INSTANCES_MAX. The caller frees the result. */
static struct hm_instance_view *list_first_served(struct hm_doctor *doctor,
                                                  const struct hm_instances_page_query *filter,
                                                  size_t *count)
{
    HM_LOCAL(hm_instance_pager, pager);
    struct hm_instance_view *served = nullptr;
    size_t served_count = 0;
    while (!pager.is_done && served_count <= INSTANCES_MAX) {
        const struct hm_message query = hm_instance_pager_next_query(&pager, filter);
        struct hm_message reply;
        if (!hm_doctor_query(doctor, &query, HM_MSG_instances_page, &reply)) {
            break;
        }
        const struct hm_instances_reply page =
            hm_instance_pager_accept(&pager, &reply, &doctor->arena).instances_reply;
        HM_EACH(page.instances, page.instances_count, instance) {
            if (instance->served) {
                HM_APPEND(served, served_count) = *instance;
            }
        }
    }
    *count = served_count;
    return served;
}

/* Connects to the nginx instances if `is_nginx` is true, and otherwise to the backends of virtual
 * hosts. Stops at the first timeout, and then returns false. */
static bool probe_instances(struct hm_doctor *doctor, bool is_nginx)
{
    struct hm_label sites = {hm_name_of(HM_SITES_SERVICE)};
    const struct hm_instances_page_query filter = {
        .services = &sites, .services_count = is_nginx ? 1 : 0, .with_vhosts = !is_nginx};
    size_t count;
    HM_AUTO_FREE struct hm_instance_view *served = list_first_served(doctor, &filter, &count);
    size_t tried = 0;
    HM_EACH(served, count, one) {
        if (tried++ == INSTANCES_MAX) {
            hm_doctor_skip(doctor, "only the connections to the first %u %s were tested",
                           INSTANCES_MAX, is_nginx ? "nginx instances" : "backends");
            break;
        }
        if (hm_connection_probe_run(&one->addr) >= HM_CONNECTION_SILENT) {
            struct hm_bytes what =
                one->vhosts_count ? one->vhosts->name : hm_name_bytes(&one->service);
            hm_doctor_problem(
                doctor, "nginx cannot connect to %s on port %u, which serves %.*s at %s",
                one->host.text, one->addr.port, HM_TEXT(what), HM_IP_TEXT(&one->addr));
            hm_doctor_fix_on(doctor, one->host,
                             "nft list ruleset  # open TCP port %u in this firewall and in any "
                             "firewall on the path. If the address is on a container bridge, "
                             "publish the port instead. If %s is another device, check that the "
                             "device is running",
                             one->addr.port, HM_IP_TEXT(&one->addr));
            return false;
        }
    }
    return true;
}

/* Connects to the backends of virtual hosts as this machine's nginx would, and to the other nginx
 * instances as a client would. */
static void try_instances(struct hm_doctor *doctor)
{
    if (hm_control_find_nginx(NULL) && probe_instances(doctor, false)) {
        (void)probe_instances(doctor, true);
    }
}

static bool has_lost_check(const struct hm_instance_view *instance)
{
    return hm_service_has_lost_check(
        &(struct hm_service){.tags = instance->tags, .tags_count = instance->tags_count});
}

/* Waits briefly for the first health check of newly announced services, as after `hivemind
 * init`. */
static void await_first_checks(struct hm_doctor *doctor, const char *host)
{
    for (hm_ms end = hm_now_ms() + FIRST_CHECK_MS;
         hm_now_ms() < end &&
         HM_FIND(doctor->services.instances, doctor->services.instances_count, one,
                 one->condition == HM_CONDITION_WAITING && !has_lost_check(one) &&
                     strcmp(one->host.text, host) == 0);) {
        nanosleep(&(struct timespec){.tv_nsec = 200000000}, NULL);
        hm_doctor_query_services(doctor);
    }
}

static const char *describe_replacement(const struct hm_instance_view *drained)
{
    bool has_outage = drained->verdict == HM_VERDICT_UNAVAILABLE ||
                      HM_FIND(drained->sites, drained->sites_count, site,
                              site->verdict == HM_VERDICT_UNAVAILABLE);
    return has_outage ? "; no other instance receives its requests, except as a last resort"
                      : "; other instances receive its requests";
}

/* The suggested command selects only this instance, because another drained instance may be a
 * faulty version that was rolled back. */
static void note_drained_instance(struct hm_doctor *doctor, const struct hm_instance_view *drained)
{
    const char *service = drained->service.text;
    bool shares_port = false;
    HM_EACH(doctor->services.instances, doctor->services.instances_count, other) {
        if (hm_name_equal_nocase(&other->service, &drained->service)) {
            shares_port |= hm_name_equal(&other->host, &drained->host) &&
                           other->addr.port == drained->addr.port &&
                           !hm_addr_same_ip(&other->addr, &drained->addr);
        }
    }
    hm_doctor_note(doctor,
                   "service %s is drained at %s%s. If this instance should receive requests "
                   "again, run `hivemind undrain %s %u%s%s`",
                   service, HM_ADDR_TEXT(&drained->addr), describe_replacement(drained), service,
                   drained->addr.port, shares_port ? " --address " : "",
                   shares_port ? HM_IP_TEXT(&drained->addr) : "");
}

/* Until its check passes, an undrained instance is listed as draining or waiting. Only its host
 * knows the difference. */
static bool is_undrain_pending(struct hm_doctor *doctor, const struct hm_instance_view *instance)
{
    HM_LOCAL(hm_buf, key);
    const struct hm_addr own = hm_tags_address(instance->tags, instance->tags_count);
    hm_instance_key_print(&instance->service, &own, instance->addr.port, &key);
    struct hm_bytes pending = hm_status_field(&doctor->status, HM_PENDING_UNDRAINS_FIELD);
    while (pending.size) {
        if (hm_bytes_equal(hm_text_word(&pending), hm_buf_view(&key))) {
            return true;
        }
    }
    return false;
}

/* Returns why the host considers the instance unhealthy, or `fallback`. */
static struct hm_bytes query_check_result(struct hm_doctor *doctor,
                                          const struct hm_instance_view *instance,
                                          struct hm_bytes fallback)
{
    const struct hm_message query =
        HM_MSG(checks_query, .host = instance->host, .service = instance->service);
    const struct hm_check_state *check = NULL;
    struct hm_message reply;
    if (hm_doctor_query(doctor, &query, HM_MSG_checks_reply, &reply)) {
        check = HM_FIND(reply.checks_reply.checks, reply.checks_reply.checks_count, state,
                        state->port == instance->addr.port);
    }
    return check ? check->why : fallback;
}

/* The catalog shows only a closed port. The host knows what has happened to a container. */
static struct hm_bytes explain_failure(struct hm_doctor *doctor,
                                       const struct hm_instance_view *instance)
{
    return hm_tags_have_managed_check(instance->tags, instance->tags_count) &&
                   instance->condition == HM_CONDITION_CLOSED
               ? query_check_result(doctor, instance, instance->reason)
               : instance->reason;
}

static void report_pending_undrain(struct hm_doctor *doctor,
                                   const struct hm_instance_view *instance)
{
    struct hm_bytes result =
        query_check_result(doctor, instance, hm_bytes_of_text("no result yet"));
    hm_doctor_problem(doctor,
                      "service %s at %s was undrained, but receives no requests until its health "
                      "check passes: %.*s",
                      instance->service.text, HM_ADDR_TEXT(&instance->addr), HM_TEXT(result));
    hm_doctor_fix(doctor, "hivemind services %s  # shows the health check result",
                  instance->service.text);
}

static bool is_check_disabled(const struct hm_doctor *doctor,
                              const struct hm_instance_view *instance)
{
    const struct hm_conf_node *item = find_item(doctor, instance);
    if (item) {
        const struct hm_conf_node *check = hm_conf_first(item, "check");
        return check && hm_conf_flag(check, "none");
    }
    return HM_FIND(instance->tags, instance->tags_count, tag,
                   hm_name_is(&tag->name, HM_CHECK_TAG "none"));
}

/* Returns true if the instance's default check has never found a listener. Before feature level 13,
 * the health of such an instance is unknown, even if its port refuses connections. */
static bool was_never_open(const struct hm_instance_view *instance)
{
    return instance->condition == HM_CONDITION_HEALTHY && instance->health != HM_HEALTH_PASSING;
}

/* Returns true, and appends the reason, if a port has neither a listener nor a port forward. */
static bool is_closed_at(const struct hm_addr *addr, struct hm_buf *why)
{
    return !hm_port_is_open(addr, why) && !hm_port_accepts_connections(addr);
}

/* Tests the announced port, and the target of a relay. Sets `closed` if the result is true. A
 * disabled check says that only other machines may be able to connect. */
static bool is_port_closed(const struct hm_doctor *doctor, const struct hm_instance_view *instance,
                           struct hm_addr *closed, struct hm_buf *why)
{
    if (is_check_disabled(doctor, instance)) {
        return false;
    }
    *closed = instance->addr;
    if (is_closed_at(closed, why)) {
        return true;
    }
    *closed = hm_tags_relay_target(instance->tags, instance->tags_count);
    return !hm_addr_is_none(closed) && is_closed_at(closed, why);
}

/* nginx, and not the application, listens on the announced port of `--files` and `--to`. */
static bool is_port_of_nginx(const struct hm_instance_view *instance, const struct hm_addr *addr)
{
    const bool has_block = hm_tags_have_files(instance->tags, instance->tags_count) ||
                           *hm_tags_relay_text(instance->tags, instance->tags_count);
    return hm_name_is(&instance->service, HM_SITES_SERVICE) ||
           (has_block && hm_addr_equal(addr, &instance->addr));
}

/* An application on the machine's address is open to the network, without the rules of its site. */
static void advise_listener(struct hm_doctor *doctor, const struct hm_instance_view *instance,
                            const struct hm_addr *closed)
{
    const char *service = instance->service.text;
    struct hm_addr loopback;
    const bool is_nginx = is_port_of_nginx(instance, closed);
    if (!is_nginx && hm_port_find_loopback_listener(closed, &loopback)) {
        hm_doctor_fix(doctor,
                      "# if this machine runs nginx, run `hivemind announce %s PORT --to %s`, with "
                      "a free PORT",
                      service, HM_ADDR_TEXT(&loopback));
        hm_doctor_fix(doctor,
                      "# without nginx, let %s listen on %s, behind a firewall that admits only "
                      "the nginx machines. After --to, remove this registration:",
                      service, HM_ADDR_TEXT(closed));
        return;
    }
    hm_doctor_fix(doctor,
                  "# start %s so that it listens on %s; or, if the service no longer runs "
                  "here, remove it:",
                  is_nginx ? "nginx" : service, HM_ADDR_TEXT(closed));
}

/* Checks the instances of this machine. Adds the name of each faulty service to `faulty`. */
static void check_local_instances(struct hm_doctor *doctor, const char *host, json_t *faulty)
{
    bool has_noted = false;
    for (uint32_t i = 0; host && i < doctor->services.instances_count; i++) {
        const struct hm_instance_view *instance = &doctor->services.instances[i];
        const char *service = instance->service.text;
        HM_LOCAL(hm_buf, why);
        bool is_own = strcmp(instance->host.text, host) == 0;
        size_t before = doctor->problems.count;
        struct hm_addr closed = {};
        bool is_closed = is_own && is_port_closed(doctor, instance, &closed, &why);
        bool is_nginx = is_port_of_nginx(instance, &closed);
        if (is_closed && is_nginx && hm_doctor_has_problem(doctor, "nginx-process")) {
            json_object_set_new(faulty, service, json_true()); /* that finding has the fix */
        } else if (is_closed) {
            const struct hm_conf_node *item = find_item(doctor, instance);
            hm_doctor_problem(doctor, "%s, where service %s is registered", hm_buf_text(&why),
                              service);
            advise_listener(doctor, instance, &closed);
            if (item) {
                hm_doctor_fix(doctor, "${EDITOR:-vi} +%u %s", item->origin.line, item->origin.file);
                hm_doctor_fix_reload(doctor);
            } else {
                hm_doctor_fix(doctor,
                              "hivemind withdraw %s %u  # deletes the registration, with its tags "
                              "and health check",
                              service, instance->addr.port);
            }
            if (!is_nginx && was_never_open(instance) && hm_addr_equal(&closed, &instance->addr)) {
                hm_doctor_fix(
                    doctor,
                    "# DNS omits a port that refuses local connections while another instance "
                    "works. If a port forward serves only other machines, set %s",
                    item ? "`check: {none: true}`" : "--check none");
            }
        } else if (is_own && has_lost_check(instance)) {
            json_object_set_new(faulty, service, json_true()); /* the host role reports the fix */
        } else if (is_own && is_undrain_pending(doctor, instance)) {
            report_pending_undrain(doctor, instance);
        } else if (is_own && instance->condition == HM_CONDITION_DRAINING) {
            if (!hm_doctor_has_problem(
                    doctor, "membership")) { /* otherwise its checks may not have started */
                note_drained_instance(doctor, instance);
            }
        } else if (is_own && !instance->passing) {
            const struct hm_bytes reason = explain_failure(doctor, instance);
            hm_doctor_problem(doctor, "service %s: %.*s", service, HM_TEXT(reason));
            hm_doctor_fix(doctor, "hivemind services %s  # shows the health check result", service);
        } else if (is_own && !has_noted && is_wrong_address(&instance->addr)) {
            has_noted = true; /* each timeout takes seconds */
            note_wrong_address(doctor, instance);
        }
        if (doctor->problems.count > before) {
            json_object_set_new(faulty, service, json_true());
        }
    }
}

/* True if another check has already reported this problem, with its cause and a specific fix. */
static bool is_diagnosed(const struct hm_doctor *doctor, const json_t *problem,
                         const json_t *faulty)
{
    static const char *const symptoms[] = {"no_quorum", "node_unhealthy", "node_warning"};
    const char *kind = hm_json_text_at(problem, "kind");
    if (strcmp(kind, "service_down") == 0 || strcmp(kind, "service_degraded") == 0) {
        return json_object_get(faulty, hm_json_text_at(problem, "subject")) != NULL;
    }
    if (strcmp(kind, "role_down") == 0) {
        return strcmp(hm_json_text_at(problem, "subject"), HM_NGINX_ROLE) == 0 &&
               hm_doctor_has_problem(doctor, "nginx-process");
    }
    if (strcmp(kind, "certificate_expiring") == 0) {
        return true; /* the check `certificates` follows, and names each site */
    }
    if (strcmp(kind, "older_release") == 0) {
        return hm_doctor_has_problem(doctor, "releases");
    }
    /* The check `membership` reports these symptoms unless an earlier check has found their cause.
     */
    return doctor->problems.count > 0 &&
           HM_FIND(symptoms, HM_COUNT(symptoms), symptom, strcmp(*symptom, kind) == 0);
}

/* Reports the list of cluster problems: critical problems as findings, the others as notes. */
static void report_cluster_problems(struct hm_doctor *doctor, const char *host,
                                    const json_t *faulty)
{
    size_t i;
    const json_t *problem;
    bool has_quorum = doctor->has_control && doctor->control.status == HM_OK;
    json_auto_t *problems = hm_query_cluster_problems(
        &doctor->client, doctor->options->timeout_ms + REPLY_MARGIN_MS, !has_quorum);
    json_array_foreach(problems, i, problem) {
        const char *title = hm_json_text_at(problem, "title");
        const char *detail = hm_json_text_at(problem, "detail");
        const char *node = hm_json_text_at(problem, "node");
        if (is_diagnosed(doctor, problem, faulty)) {
            continue;
        }
        if (strcmp(hm_json_text_at(problem, "kind"), "query_failed") == 0) {
            hm_doctor_skip(doctor, "%s: %s", title, detail);
        } else if (strcmp(hm_json_text_at(problem, "severity"), "critical") != 0) {
            hm_doctor_note(doctor, "%s: %s", title, detail);
            doctor->cluster_warning_count++;
        } else {
            hm_doctor_problem(doctor, "%s: %s", title, detail);
            hm_doctor_fix_composed(doctor, "%s", hm_json_text_at(problem, "command"));
            doctor->problems.items[doctor->problems.count - 1].on =
                hm_name_of(strcmp(node, host) == 0 ? "" : node);
        }
    }
}

void hm_check_services(struct hm_doctor *doctor)
{
    const char *host = hm_doctor_status_field(doctor, "name");
    json_auto_t *faulty = json_object();
    try_sites(doctor);
    try_instances(doctor);
    await_first_checks(doctor, host ? host : "");
    check_local_instances(doctor, host, faulty);
    hm_doctor_note_appliances(doctor);
    if (host && doctor->answers) {
        report_cluster_problems(doctor, host, faulty);
    }
}
