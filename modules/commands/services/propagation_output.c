#include "modules/commands/services/propagation_output.h"

#include "core/io/machine/port_owner.h"
#include "modules/lib/output/show.h"

#include <stdio.h>

/* Added to --timeout: the node itself waits that long for other nodes before it answers. */
#define EXTRA_WAIT_MS 2000

/* Prints how many nodes of each role serve the change. Roles without nodes are omitted, because
 * "0/0" would look like an error. */
static void print_serving(const struct hm_change_report *report)
{
    bool any = false;
    HM_EACH(report->serving, report->serving_count, role) {
        if (role->total) {
            printf("%s %u/%u, ", role->role.text, role->served, role->total);
            any = true;
        }
    }
    if (!any) {
        printf("no dns or nginx node yet, ");
    }
    if (report->took_us < 1000) {
        puts("under 1 ms");
    } else {
        printf("%u ms\n", (report->took_us + 500) / 1000);
    }
}

/* Prints a line such as "web 10.0.0.5:8080 committed (log index 12); dns 2/2, nginx 1/1, 3 ms". */
static void print_line(const struct hm_change_report *report, const char *subject, const char *what)
{
    printf("%s", subject);
    if (!hm_addr_is_none(&report->addr)) {
        printf(" %s", HM_ADDR_TEXT(&report->addr));
    }
    printf("%s", what);
    if (report->index) {
        printf(" committed (log index %llu); ", (unsigned long long)report->index);
    } else if (report->status != HM_NOT_COMMITTED) {
        printf(" unchanged; ");
    } else {
        printf(" sent, but not committed; ");
    }
    print_serving(report);
}

/* If this node is not admitted, as after `revoke`, report that instead of the lagging nodes. */
static void report_failure(struct hm_client *client, const struct hm_change_report *report)
{
    struct hm_message own;
    if (report->status == HM_NOT_COMMITTED &&
        hm_control_request(&client->control, &HM_MSG(status_query), EXTRA_WAIT_MS,
                           HM_MSG_status_reply, &client->arena, &own) == HM_OK &&
        HM_FIND(own.status_reply.details, own.status_reply.details_count, field,
                hm_text_is(field->key, "joining.obstacle"))) {
        hm_print_error("no node serves the change: %.*s", HM_TEXT(own.status_reply.verdict));
        return;
    }
    HM_EACH(report->serving, report->serving_count, role) {
        if (role->missing.size) {
            hm_print_error("not served yet by these %s nodes: %.*s", role->role.text,
                           HM_TEXT(role->missing));
        }
    }
    if (report->reason.size) {
        hm_print_error("%.*s", HM_TEXT(report->reason));
    }
}

/* Returns true if the request adds traffic, is committed, and lacks only the confirmation of some
 * nodes. Those nodes catch up automatically. After `withdraw` and `drain`, such a delay is a
 * failure, because a script would stop an instance that still receives requests. */
static bool is_harmless_delay(const struct hm_message *request,
                              const struct hm_change_report *report)
{
    bool adds_traffic = request->kind == HM_MSG_announce ||
                        request->change_instance.what == HM_UNDRAIN ||
                        request->change_instance.what == HM_UNDRAIN_ALL;
    return adds_traffic && report->status == HM_TIMEOUT &&
           HM_FIND(report->serving, report->serving_count, role, role->served < role->total);
}

int hm_change_send(struct hm_invocation *invocation, const struct hm_message *request,
                   struct hm_message *reply)
{
    struct hm_client *client = &invocation->client;
    uint32_t wait_ms = client->timeout_ms + EXTRA_WAIT_MS;
    hm_arena_clear(&client->arena);
    enum hm_status status = hm_control_request(&client->control, request, wait_ms,
                                               HM_MSG_change_report, &client->arena, reply);
    bool is_refused = reply->kind == HM_MSG_answer && reply->answer.status != HM_OK;
    return status == HM_OK || is_refused ? EXIT_OK : hm_print_no_response(status, wait_ms);
}

/* Returns true if the change is committed and has reached all nodes, whatever the health of the
 * instance. The report's reason is then only a warning. */
static bool is_propagated(const struct hm_change_report *report)
{
    return report->status == HM_OK || report->status == HM_NOT_READY;
}

void hm_change_print_json(const struct hm_message *reply, const struct hm_change_effect *effect)
{
    json_t *report = hm_show_json(reply);
    json_object_set(report, "losses", effect->losses ? effect->losses : json_null());
    if (effect->mixes_protocols) {
        json_object_set_new(report, "mixed_protocols", json_true());
    }
    if (effect->connections) {
        json_object_set(report, "connections", effect->connections);
    }
    hm_json_print(report);
}

int hm_change_print(struct hm_invocation *invocation, const struct hm_message *request,
                    const struct hm_message *reply, const struct hm_change_effect *effect,
                    const char *subject, const char *what)
{
    const struct hm_change_report *report = &reply->change_report;
    if (reply->kind == HM_MSG_answer) {
        return reply->answer.status == invocation->client.silent_status
                   ? hm_status_exit_code(invocation->client.silent_status)
                   : hm_print_status_error(reply->answer.status, reply->answer.reason);
    }
    if (!hm_change_is_applied(reply)) {
        return hm_print_status_error(report->status, report->reason);
    }
    if (invocation->options.json) {
        hm_change_print_json(reply, effect);
    } else {
        print_line(report, subject, what);
    }
    int code = hm_change_effect_report(effect);
    if (is_propagated(report)) {
        if (report->reason.size) {
            hm_print_error("warning: %.*s", HM_TEXT(report->reason));
        }
        return code;
    }
    if (!invocation->options.json) {
        report_failure(&invocation->client, report);
    }
    return is_harmless_delay(request, report) ? code
                                              : hm_status_exit_code((enum hm_status)report->status);
}

int hm_change_request(struct hm_invocation *invocation, const struct hm_message *request,
                      struct hm_change_effect *effect, const char *subject, const char *what)
{
    struct hm_message reply;
    int code = hm_change_send(invocation, request, &reply);
    if (code == EXIT_OK && hm_change_is_applied(&reply)) {
        hm_change_effect_measure(effect, &invocation->client, request, &reply.change_report);
    }
    return code == EXIT_OK ? hm_change_print(invocation, request, &reply, effect, subject, what)
                           : code;
}

void hm_warn_closed_port(const struct hm_name *service, const struct hm_addr *addr)
{
    HM_LOCAL(hm_buf, why);
    struct hm_addr loopback;
    if (hm_port_is_open(addr, &why) || hm_port_accepts_connections(addr)) {
        return;
    }
    if (hm_port_find_loopback_listener(addr, &loopback)) {
        hm_print_error(
            "warning: %s, so connections to %s will fail. On a machine that runs nginx, withdraw "
            "the service, and run `hivemind announce %s PORT --to %s` as root, with a free PORT. "
            "Elsewhere, let the application listen on %s, behind a firewall that admits only the "
            "nginx machines",
            hm_buf_text(&why), service->text, service->text, HM_ADDR_TEXT(&loopback),
            HM_ADDR_TEXT(addr));
    } else {
        hm_print_error(
            "warning: %s. Connections to %s will fail until the application listens on %s",
            hm_buf_text(&why), service->text, HM_ADDR_TEXT(addr));
    }
}
