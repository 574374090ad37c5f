#include "core/plugin_host/command_line/admin_hooks.h"

#include "core/base/utf8.h"
#include "core/base/words.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

/* ---- findings ---- */

void hm_findings_add(struct hm_findings *findings, const char *check, const char *text)
{
    struct hm_finding finding = {.check = check};
    hm_buf_append_text(&finding.what, text);
    /* A newline could forge a suggested command. */
    hm_utf8_make_plain(finding.what.data, finding.what.size);
    HM_APPEND(findings->items, findings->count) = finding;
}

struct hm_buf *hm_findings_add_fix_line(struct hm_findings *findings)
{
    HM_ASSERT(findings->count > 0);
    struct hm_buf *fix = &findings->items[findings->count - 1].fix;
    hm_buf_append_text(fix, fix->size ? "\n" : "");
    return fix;
}

void hm_findings_fini(struct hm_findings *findings)
{
    HM_EACH(findings->items, findings->count, finding) {
        hm_buf_fini(&finding->what);
        hm_buf_fini(&finding->fix);
    }
    hm_free(findings->items);
    *findings = (struct hm_findings){0};
}

void hm_admin_problem(struct hm_admin_call *call, const char *format, ...)
{
    char text[HM_FINDING_BYTES];
    HM_FORMAT(text, format);
    hm_findings_add(call->problems, call->name, text);
    call->has_problem = true;
}

void hm_admin_fix(struct hm_admin_call *call, const char *format, ...)
{
    if (call->has_problem) {
        va_list arguments;
        va_start(arguments, format);
        hm_text_put_command(hm_findings_add_fix_line(call->problems), format, arguments);
        va_end(arguments);
    }
}

void hm_admin_note(struct hm_admin_call *call, const char *format, ...)
{
    char text[HM_FINDING_BYTES];
    HM_FORMAT(text, format);
    hm_findings_add(call->notes, call->name, text);
}

void hm_admin_skip(struct hm_admin_call *call, const char *format, ...)
{
    char text[HM_FINDING_BYTES];
    HM_FORMAT(text, format);
    hm_findings_add(call->skipped, call->name, text);
}

/* ---- the node ---- */

bool hm_admin_has_role(const struct hm_admin_call *call)
{
    return call->has_role;
}

const struct hm_conf_node *hm_admin_settings(const struct hm_admin_call *call)
{
    return call->settings;
}

/* Returns true if the node has sent a reply, which may be a refusal instead of the kind `want`. */
static bool query_node(struct hm_admin_call *call, const struct hm_message *request,
                       uint32_t wait_ms, enum hm_message_kind want, struct hm_message *reply)
{
    if (!call->client || call->failure != HM_OK) {
        return false;
    }
    enum hm_status status = hm_control_request(call->client, request, call->timeout_ms + wait_ms,
                                               want, &call->arena, reply);
    if (status != HM_OK && reply->kind != HM_MSG_answer) {
        call->failure = status;
    }
    return call->failure == HM_OK;
}

const char *hm_admin_status_field(struct hm_admin_call *call, const char *key)
{
    struct hm_message reply;
    if (!query_node(call, &HM_MSG(status_query), 0, HM_MSG_status_reply, &reply) ||
        reply.kind != HM_MSG_status_reply) {
        return NULL;
    }
    const struct hm_pair *field =
        HM_FIND(reply.status_reply.details, reply.status_reply.details_count, one,
                hm_text_is(one->key, key));
    return field ? hm_arena_text(&call->arena, (const char *)field->value.data, field->value.size)
                 : NULL;
}

/* Finds the ID of the connected node. Returns false if the node does not have the role. */
static bool find_local_id(struct hm_admin_call *call, struct hm_id *out)
{
    struct hm_message reply;
    const struct hm_message query = HM_MSG(members_query, .role = call->role);
    if (!query_node(call, &query, 0, HM_MSG_members_reply, &reply) ||
        reply.kind != HM_MSG_members_reply) {
        return false;
    }
    const struct hm_member_view *own = hm_client_find_self(&reply.members_reply);
    if (own) {
        *out = own->member.id;
    }
    return own != NULL;
}

enum hm_status hm_admin_request(struct hm_admin_call *call, uint32_t number, const void *body,
                                size_t size, uint32_t wait_ms, struct hm_cli_reply *reply)
{
    const uint32_t total_ms = call->timeout_ms + wait_ms;
    /* A forwarding node times out before this command does, so that its reason arrives in time. */
    struct hm_message request =
        HM_MSG(role_call, .role = call->role, .timeout_ms = total_ms - total_ms / 8,
               .number = number, .body = {body, size});
    struct hm_message message;
    *reply = (struct hm_cli_reply){.status = HM_UNREACHABLE, .reason = "the node does not respond"};
    if (call->stays_local && !find_local_id(call, &request.role_call.node)) {
        return reply->status;
    }
    if (query_node(call, &request, wait_ms, HM_MSG_answer, &message)) {
        const struct hm_answer *answer = &message.answer;
        *reply = (struct hm_cli_reply){
            .status = (enum hm_status)answer->status,
            .reason =
                hm_arena_text(&call->arena, (const char *)answer->reason.data, answer->reason.size),
            .index = answer->index,
            .body = answer->data.data,
            .size = answer->data.size};
    }
    return reply->status;
}

/* ---- calling the hooks ---- */

struct hm_admin_modules hm_admin_modules_load(void)
{
    struct hm_admin_modules modules = {0};
    HM_LOCAL(hm_loader, loader);
    hm_loader_add_defaults(&loader);
    HM_AUTO(hm_module_names_fini) struct hm_module_names names = hm_loader_names(&loader);
    HM_EACH(names.items, names.count, name) {
        struct hm_admin_module module = {0};
        if (hm_name_set(&module.name, *name, strlen(*name))) {
            module.hooks = hm_loader_admin(&loader, *name, &module.error);
        }
        if (module.hooks || module.error.size) {
            HM_APPEND(modules.items, modules.count) = module;
        }
    }
    return modules;
}

void hm_admin_modules_fini(struct hm_admin_modules *modules)
{
    HM_FREE_ALL(modules->items, modules->count, module, hm_buf_fini(&module->error));
    *modules = (struct hm_admin_modules){0};
}

void hm_admin_call_run(struct hm_admin_call *call, void (*hook)(struct hm_admin_call *call))
{
    hook(call);
    hm_arena_fini(&call->arena);
}

static void print_problem(const struct hm_finding *problem)
{
    struct hm_bytes rest = hm_buf_view(&problem->fix);
    struct hm_bytes line;
    hm_print_error("%s%s%.*s%s", problem->check ? problem->check : "", problem->check ? ": " : "",
                   HM_TEXT(problem->what), rest.size ? ". Run:" : "");
    while (hm_text_line(&rest, &line)) {
        fprintf(stderr, "  %.*s\n", HM_TEXT(line));
    }
}

int hm_admin_call_report(struct hm_admin_call *call, void (*hook)(struct hm_admin_call *call),
                         FILE *notes)
{
    HM_LOCAL(hm_findings, problems);
    HM_LOCAL(hm_findings, remarks);
    HM_LOCAL(hm_findings, skipped);
    call->problems = &problems;
    call->notes = &remarks;
    call->skipped = &skipped;
    hm_admin_call_run(call, hook);
    call->problems = call->notes = call->skipped = NULL;
    HM_EACH(remarks.items, remarks.count, note) {
        fprintf(notes, "  %.*s\n", HM_TEXT(note->what));
    }
    HM_EACH(skipped.items, skipped.count, warning) {
        hm_print_error("warning: %.*s", HM_TEXT(warning->what));
    }
    HM_EACH(problems.items, problems.count, problem) {
        print_problem(problem);
    }
    if (call->failure != HM_OK) {
        return hm_print_no_response(call->failure, call->timeout_ms);
    }
    return call->has_problem ? EXIT_FAILED : EXIT_OK;
}
