#include "modules/commands/nginx/report_wait.h"

#include "core/io/control_socket/control_socket.h"
#include "core/node/log_management/backup_check.h"
#include "core/plugin_host/command_line/cli.h"
#include "core/wire/site_requests.h"
#include "modules/lib/installer/nginx_generator.h"
#include "modules/lib/installer/service_readiness.h"

#include <hivemind/json.h>
#include <hivemind/sites.h>
#include <hivemind/system.h>

#include <poll.h>
#include <stdio.h>
#include <strings.h>

static constexpr unsigned WAIT_S = 30;
static constexpr uint32_t REPLY_MS = 2000;
static constexpr int POLL_MS = 100;

/* Returns the reply to HM_SITE_REQUEST_LIST_UNDECIDED, or nullptr if the request fails. */
static json_t *query_reports(const struct hm_setup_plan *plan)
{
    HM_LOCAL(hm_buf, socket);
    HM_LOCAL(hm_arena, arena);
    const struct hm_message query =
        HM_MSG(role_call, .role = hm_name_of("control"), .number = HM_SITE_REQUEST_LIST_UNDECIDED,
               .timeout_ms = REPLY_MS);
    struct hm_message reply;
    hm_setup_find_socket(plan, &socket);
    if (!hm_control_query(hm_buf_text(&socket), &query, REPLY_MS, HM_MSG_answer, &arena, &reply) ||
        reply.answer.status != HM_OK) {
        return nullptr;
    }
    return json_loadb((const char *)reply.answer.data.data, reply.answer.data.size, 0, nullptr);
}

static bool has_name(const json_t *names, const char *name)
{
    const json_t *entry;
    size_t i;
    json_array_foreach(names, i, entry) {
        if (json_is_string(entry) && strcasecmp(json_string_value(entry), name) == 0) {
            return true;
        }
    }
    return false;
}

/* The lost nginx of this machine has the name of the new nginx, and will never report. */
static void add_other_node(const struct hm_setup_plan *plan, const char *name, struct hm_buf *nodes)
{
    if (name && strcasecmp(name, hm_setup_name_nginx(plan).text) != 0) {
        hm_buf_printf(nodes, "%s%s", nodes->size ? ", " : "", name);
    }
}

static void list_due_nodes(const struct hm_setup_plan *plan, const json_t *reports,
                           struct hm_buf *nodes)
{
    const json_t *name;
    size_t i;
    json_array_foreach(json_object_get(reports, "due"), i, name) {
        add_other_node(plan, json_string_value(name), nodes);
    }
}

/* Appends the nginx nodes of the backup that the cluster has removed without their report. */
static void list_removed_nodes(const struct hm_setup_plan *plan, const json_t *reports,
                               struct hm_buf *nodes)
{
    const json_t *due = json_object_get(reports, "due");
    const json_t *reported = json_object_get(reports, "reported");
    if (!reported) {
        return; /* the command is repeated after the records of the restore have ended */
    }
    const struct hm_members *members = &hm_state_view(plan->request->backup->state)->members;
    HM_EACH(members->items, members->count, member) {
        const char *name = (*member)->name.text;
        if (hm_member_has_role(*member, HM_NGINX_ROLE) && !has_name(due, name) &&
            !has_name(reported, name)) {
            add_other_node(plan, name, nodes);
        }
    }
}

/* Returns the last successful reply, or nullptr if there was none. */
static json_t *poll_reports(const struct hm_setup_plan *plan)
{
    json_t *last = nullptr;
    bool has_printed = false;
    const hm_ms end = hm_now_ms() + (hm_ms)WAIT_S * 1000;
    for (; hm_now_ms() < end; (void)poll(nullptr, 0, POLL_MS)) {
        json_t *reports = query_reports(plan);
        if (!reports) {
            continue;
        }
        json_decref(last);
        last = reports;
        HM_LOCAL(hm_buf, due);
        list_due_nodes(plan, reports, &due);
        if (due.size == 0) {
            break;
        }
        if (!has_printed) {
            has_printed = true;
            printf("  waiting up to %u seconds for the rules of %s\n", WAIT_S, hm_buf_text(&due));
            (void)fflush(stdout);
        }
    }
    return last;
}

void hm_setup_await_reports(const struct hm_setup_plan *plan)
{
    if (!plan->request->backup || hm_setup_read_cluster(HM_SETUP_NGINX_DATA "/node") ||
        !hm_setup_node_runs(plan)) {
        return;
    }
    json_auto_t *reports = poll_reports(plan);
    HM_LOCAL(hm_buf, silent);
    if (reports) {
        list_due_nodes(plan, reports, &silent);
        list_removed_nodes(plan, reports, &silent);
    } else {
        hm_buf_append_text(&silent, "unknown, because the restored node did not respond");
    }
    if (silent.size) {
        (void)fflush(stdout); /* before the warning */
        hm_print_error("warning: these nginx nodes have not reported their rules: %s. If no other "
                       "nginx has reported, this machine's nginx uses the sites, splits and pauses "
                       "of the backup, which can lack later restrictions. Reconnect those nodes, "
                       "or run `hivemind site apply` with each of your files",
                       hm_buf_text(&silent));
    }
}
