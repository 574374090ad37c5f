/* `hivemind forget`: commits the event that dismisses a machine or a service, and reports what the
 * event has changed. The control plane decides the effects (hm_decide_forget). */
#include "core/plugin_host/command_line/cli.h"
#include "core/service/availability.h"
#include "core/state/authorization/authorization.h"
#include "core/state/outages/outage_records.h"
#include "core/state/outages/standby_records.h"
#include "core/wire/limits.h"
#include "modules/lib/client/machine_history.h"

#include <hivemind/sites.h>

#include <stdio.h>
#include <string.h>

struct dismissal {
    struct hm_name name;
    /* The state before the event. */
    bool is_member;
    bool is_lost_service;
    struct hm_machine_history history;
    /* The event and its effects. */
    uint64_t index;
    bool ends_outages;
    bool removes_nginx;
};

static void dismissal_fini(struct dismissal *dismissal)
{
    hm_machine_history_fini(&dismissal->history);
}

/* ---- the state before the event ---- */

static int examine_name(struct hm_client *client, struct dismissal *dismissal)
{
    struct hm_message reply;
    int code = hm_client_answer(client, &HM_MSG(members_query, .all = true), 0,
                                HM_MSG_members_reply, &reply);
    if (code != EXIT_OK) {
        return code;
    }
    const struct hm_members_reply *members = &reply.members_reply;
    dismissal->is_member = HM_FIND(members->members, members->members_count, view,
                                   hm_name_equal_nocase(&view->member.name, &dismissal->name));
    code = hm_machine_history_fetch(client, &dismissal->name, &dismissal->history);
    if (code == EXIT_OK) {
        code = hm_client_request(client, &HM_MSG(outages_query), 0, HM_MSG_instances_reply, &reply);
    }
    if (code != EXIT_OK) {
        return code;
    }
    HM_EACH(reply.instances_reply.outages, reply.instances_reply.outages_count, outage) {
        bool has_no_instance =
            outage->cause == HM_CAUSE_HOST_FAILED || outage->cause == HM_CAUSE_NO_INSTANCE;
        bool is_lost = has_no_instance && outage->alerts && outage->vhost.size == 0;
        if (is_lost && hm_name_equal_nocase(&outage->service, &dismissal->name)) {
            dismissal->is_lost_service = true;
        }
    }
    return EXIT_OK;
}

/* ---- the event ---- */

static void note_change(struct dismissal *dismissal, const struct hm_change *change)
{
    static const char *const outages[] = {HM_SCOPE_LOST_SERVICES, HM_SCOPE_DISMISSED_SITES,
                                          HM_SCOPE_EXPIRED_SERVICES, HM_SCOPE_EXPIRED_SITES,
                                          HM_SCOPE_INSTANCE_REMOVALS};
    if (hm_name_is(&change->scope, HM_SCOPE_CONSUMERS)) {
        dismissal->removes_nginx = true;
    } else if (HM_FIND(outages, HM_COUNT(outages), scope, hm_name_is(&change->scope, *scope))) {
        dismissal->ends_outages = true;
    }
}

/* `page` starts with the event of the command. The changes of the same request follow, with the
 * same time and origin. */
static void note_effects(struct dismissal *dismissal, const struct hm_events_reply *page)
{
    for (uint32_t i = 1; i < page->events_count; i++) {
        const struct hm_event *event = &page->events[i];
        HM_LOCAL(hm_arena, arena);
        struct hm_message body;
        if (event->time_ms != page->events->time_ms ||
            !hm_id_equal(&event->origin, &page->events->origin) ||
            hm_message_decode_first(event->body, &arena, &body) != HM_OK) {
            return;
        }
        if (body.kind == HM_MSG_record_changed) {
            note_change(dismissal, &body.record_changed.change);
        } else if (body.kind == HM_MSG_records_changed) {
            HM_EACH(body.records_changed.changes, body.records_changed.changes_count, change) {
                note_change(dismissal, change);
            }
        } else {
            return;
        }
    }
}

static int commit_event(struct hm_client *client, struct dismissal *dismissal)
{
    const uint32_t wait_ms = client->timeout_ms;
    struct hm_message reply;
    struct hm_message request =
        HM_MSG(emit, .name = hm_bytes_of_text(HM_FORGET_EVENT),
               .data = hm_name_bytes(&dismissal->name), .timeout_ms = wait_ms);
    int code = hm_client_answer(client, &request, wait_ms, HM_MSG_answer, &reply);
    if (code != EXIT_OK || reply.answer.index == 0) { /* a repeated request may have no index */
        return code;
    }
    dismissal->index = reply.answer.index;
    request = HM_MSG(events_query, .from = dismissal->index, .wait_ms = wait_ms);
    code = hm_client_answer(client, &request, wait_ms, HM_MSG_events_reply, &reply);
    if (code == EXIT_OK) {
        note_effects(dismissal, &reply.events_reply);
    }
    return code;
}

/* ---- output ---- */

static bool is_absent_with_role(const struct dismissal *dismissal, const struct hm_name *name,
                                const char *role)
{
    const struct hm_departure *node = hm_machine_history_find(&dismissal->history, name);
    return node && hm_departure_is_missing(node) && hm_departure_has_role(node, role);
}

/* Names the command that removes a DNS server or an nginx node whose record remains. */
static void print_next_step(const struct dismissal *dismissal)
{
    const struct hm_name *name = &dismissal->name;
    const struct hm_name nginx = hm_authorization_nginx_of(name);
    if (dismissal->is_member) {
        return;
    }
    bool has_nginx = is_absent_with_role(dismissal, name, HM_NGINX_ROLE) ||
                     is_absent_with_role(dismissal, &nginx, HM_NGINX_ROLE);
    if (is_absent_with_role(dismissal, name, "dns")) {
        hm_print_error("%s is still a name server of its zones. To remove it, run `hivemind revoke "
                       "%s` on a control node",
                       name->text, name->text);
    } else if (has_nginx && !dismissal->removes_nginx) {
        hm_print_error(
            "`hivemind traffic` and `hivemind split` still expect the nginx of %s. Run `hivemind "
            "revoke %s` on a control node, or replace the machine if it had the only nginx",
            name->text, name->text);
    }
}

/* Appends a line for each effect of the command. */
static void describe_effects(const struct dismissal *dismissal, struct hm_buf *out)
{
    const char *name = dismissal->name.text;
    const struct hm_departure *node =
        hm_machine_history_find(&dismissal->history, &dismissal->name);
    if (dismissal->is_lost_service) {
        hm_buf_printf(out, "service %s is no longer reported as down\n", name);
    } else if (dismissal->is_member && dismissal->ends_outages) {
        hm_buf_printf(out,
                      "%s is a member again; its former services are no longer reported as down\n",
                      name);
    } else if (!dismissal->is_member && node) {
        hm_buf_printf(out, "%s is no longer reported as missing\n", name);
    } else if (dismissal->ends_outages) {
        hm_buf_printf(out, "the lost services and sites of %s are no longer reported\n", name);
    }
    if (dismissal->removes_nginx) {
        hm_buf_printf(out, "the traffic figures and splits no longer wait for the nginx of %s\n",
                      name);
    }
}

static int print_result(const struct hm_invocation *invocation, const struct dismissal *dismissal)
{
    const char *name = dismissal->name.text;
    HM_LOCAL(hm_buf, effects);
    describe_effects(dismissal, &effects);
    if (effects.size == 0 && dismissal->is_member) {
        hm_print_error("cannot forget %s: it is still a member. To remove it from the cluster, run "
                       "`hivemind leave` on that machine",
                       name);
        return EXIT_FAILED;
    }
    if (effects.size == 0) {
        hm_print_error(
            "machine %s not found among the departed machines, and no lost service has that "
            "name. Run `hivemind doctor` to see the names",
            name);
        return EXIT_FAILED;
    }
    if (invocation->options.json) {
        hm_json_print_line(
            json_pack("{s:s, s:I}", "name", name, "index", (json_int_t)dismissal->index));
    } else {
        fputs(hm_buf_text(&effects), stdout);
    }
    fflush(stdout);
    print_next_step(dismissal);
    return EXIT_OK;
}

static void check_forget(struct hm_invocation *invocation, struct argp_state *state)
{
    struct hm_name *name = invocation->own;
    const char *word = invocation->words[0];
    if (!hm_name_set(name, word, strlen(word)) ||
        !(hm_name_is_label(name) || hm_name_is_service(name))) {
        argp_error(state, "invalid name '%s': use the name of a machine or a service", word);
    }
}

static int run_forget(struct hm_invocation *invocation)
{
    HM_LOCAL(dismissal, dismissal);
    dismissal.name = *(const struct hm_name *)invocation->own;
    int code = examine_name(&invocation->client, &dismissal);
    /* Other records can outlast the record of a departure, so even an unknown name can have an
     * effect. */
    if (code == EXIT_OK) {
        code = commit_event(&invocation->client, &dismissal);
    }
    if (code != EXIT_OK) {
        return code;
    }
    return print_result(invocation, &dismissal);
}

const struct hm_command hm_command_forget = {
    .name = "forget",
    .words = "NAME",
    .help = "stop reporting a permanently lost machine or service",
    .doc =
        "Stop reporting the failed machine NAME, its services and its sites as down, on all nodes. "
        "Otherwise, they are reported for a day. NAME can also be a "
        "service that is down and has no instance. "
        "The service of a declared site stays down until you forget that service.\v"
        "On a control node, the command also removes the machine's nginx from the traffic "
        "figures. The machine can rejoin; to prevent that, use `hivemind revoke`.",
    .example = "srv-3",
    .context_bytes = sizeof(struct hm_name),
    .check = check_forget,
    .run = run_forget,
};
