#include "modules/lib/sites/site_operation.h"

#include "core/output/json.h"
#include "modules/lib/nginx_protocol/requests.h"

#include <hivemind/sites.h>

/* ---- failures ---- */

/* The reason is already in operation->error. */
static void fail_operation(struct hm_site_operation *operation, enum hm_status status)
{
    operation->status = status;
    operation->step = HM_SITE_STEP_DONE;
}

static void fail_with_reason(struct hm_site_operation *operation, uint16_t code,
                             struct hm_bytes reason)
{
    enum hm_status status = (enum hm_status)code;
    if (status == HM_BAD_BYTES) { /* the reply to an unknown request */
        status = HM_WRONG_FEATURE;
        reason = hm_bytes_of_text("the node that responded does not support declared sites, which "
                                  "require release 1.3. To list outdated nodes, run `hivemind "
                                  "doctor` on a control node");
    } else if (reason.size == 0) {
        reason = hm_bytes_of_text(hm_status_text(status));
    }
    hm_buf_append(&operation->error, reason.data, reason.size);
    fail_operation(operation, status);
}

static void reject_response(struct hm_site_operation *operation, enum hm_status status)
{
    hm_buf_printf(&operation->error, "cannot read the response about the sites: %s",
                  hm_status_text(status));
    fail_operation(operation, status);
}

/* ---- requests ---- */

static bool commits_change(const struct hm_site_operation *operation)
{
    return hm_site_verb_is_change(operation->verb) && !operation->is_dry_run;
}

/* The plan does not know whose DNS name a site would take, and so cannot check a token's scopes. */
static bool may_take_over(const struct hm_site_operation *operation)
{
    if (operation->step == HM_SITE_STEP_REVIEW && operation->policy.covers) {
        return false;
    }
    return operation->takes_over;
}

static void encode_command(struct hm_site_operation *operation)
{
    const struct hm_request_sites request = {.changes = operation->plan.changes,
                                             .changes_count = (uint32_t)operation->plan.count,
                                             .take_over = may_take_over(operation)};
    hm_buf_clear(&operation->body);
    hm_message_encode(&operation->body,
                      &HM_MSG(sites_command, .request = request, .timeout_ms = operation->wait_ms,
                              .dry_run = operation->step != HM_SITE_STEP_COMMIT));
}

static void encode_incomplete_names(struct hm_site_operation *operation)
{
    hm_buf_printf(&operation->body, "%llu\n", (unsigned long long)operation->position);
    for (size_t i = 0; i < HM_NGINX_EFFECTIVE_RULES_MAX && operation->incomplete_count; i++) {
        struct hm_bytes name = operation->incomplete_names[--operation->incomplete_count];
        hm_buf_printf(&operation->body, "%.*s\n", HM_TEXT(name));
    }
}

bool hm_site_operation_next(struct hm_site_operation *operation, struct hm_site_query *query)
{
    const struct hm_site_inventory *inventory = &operation->inventory;
    *query = (struct hm_site_query){.role = "control"};
    hm_buf_clear(&operation->body);
    if (operation->step == HM_SITE_STEP_SYNC && !commits_change(operation)) {
        operation->step = HM_SITE_STEP_LIST;
    }
    switch (operation->step) {
    case HM_SITE_STEP_SYNC:
        query->number = HM_SITE_REQUEST_CHANGE;
        query->wait_ms = operation->wait_ms;
        hm_message_encode(&operation->body, &HM_MSG(sites_command, .timeout_ms = 0));
        break;
    case HM_SITE_STEP_LIST:
        query->number = HM_SITE_REQUEST_LIST;
        if (inventory->count) {
            hm_buf_set(&operation->body, inventory->entries[inventory->count - 1].listed.site.name);
        }
        break;
    case HM_SITE_STEP_RULES:
        query->role = HM_NGINX_ROLE;
        query->number = HM_NGINX_REQUEST_EFFECTIVE_RULES;
        encode_incomplete_names(operation);
        break;
    case HM_SITE_STEP_REVIEW:
        query->number = HM_SITE_REQUEST_REVIEW;
        encode_command(operation);
        break;
    case HM_SITE_STEP_CHECK:
    case HM_SITE_STEP_COMMIT:
        query->number = HM_SITE_REQUEST_CHANGE;
        query->wait_ms = operation->wait_ms;
        encode_command(operation);
        break;
    case HM_SITE_STEP_DONE:
        return false;
    }
    query->body = hm_buf_view(&operation->body);
    return true;
}

/* ---- the complete inventory ---- */

static enum hm_status make_plan(struct hm_site_operation *operation)
{
    if (operation->verb == HM_SITE_VERB_APPLY) {
        return hm_site_plan_apply(&operation->plan, &operation->inventory, &operation->file,
                                  &operation->policy, &operation->error);
    }
    struct hm_bytes name = hm_site_copy_name(&operation->file.arena, operation->name);
    return hm_site_plan_delete(&operation->plan, &operation->inventory, name, &operation->policy,
                               &operation->error);
}

static void prepare_change(struct hm_site_operation *operation)
{
    enum hm_status status = make_plan(operation);
    if (status != HM_OK) {
        fail_operation(operation, status);
        return;
    }
    encode_command(operation);
    if (operation->body.size > HM_SITES_COMMAND_BYTES_MAX) {
        hm_buf_printf(&operation->error,
                      "cannot commit %zu bytes of changes: the limit is %d. Nothing was changed. "
                      "Apply the changes in several parts",
                      operation->body.size, HM_SITES_COMMAND_BYTES_MAX);
        fail_operation(operation, HM_TOO_LARGE);
        return;
    }
    json_t *changes =
        hm_site_plan_describe(&operation->plan, &operation->inventory, operation->warnings);
    operation->result =
        json_pack("{s:o, s:I, s:b}", "changes", changes, "unchanged",
                  (json_int_t)operation->plan.unchanged_count, "dry_run", operation->is_dry_run);
    operation->step = HM_SITE_STEP_REVIEW;
}

/* Continues with the rules that are missing, or else with the verb. */
static void advance_inventory(struct hm_site_operation *operation)
{
    if (operation->incomplete_count) {
        operation->step = HM_SITE_STEP_RULES;
        return;
    }
    switch (operation->verb) {
    case HM_SITE_VERB_LIST:
        operation->result = hm_site_inventory_to_json(&operation->inventory);
        operation->step = HM_SITE_STEP_DONE;
        break;
    case HM_SITE_VERB_EXPORT:
        hm_site_inventory_export(&operation->inventory, &operation->file, operation->warnings);
        operation->result = hm_site_file_to_json(&operation->file);
        operation->step = HM_SITE_STEP_DONE;
        break;
    case HM_SITE_VERB_APPLY:
    case HM_SITE_VERB_DELETE:
        prepare_change(operation);
        break;
    }
}

/* ---- replies ---- */

static void require_rules(struct hm_site_operation *operation, const struct hm_site_entry *entry)
{
    if (entry && !entry->is_complete) {
        HM_APPEND(operation->incomplete_names, operation->incomplete_count) =
            entry->listed.site.name;
    }
}

static void take_page(struct hm_site_operation *operation, const struct hm_answer *reply)
{
    struct hm_site_inventory *inventory = &operation->inventory;
    bool is_last = false;
    if (inventory->count == 0) {
        operation->position = reply->index;
    }
    enum hm_status status = hm_site_inventory_add_page(inventory, reply->data, &is_last);
    if (status != HM_OK) {
        reject_response(operation, status);
        return;
    }
    if (!is_last) {
        return;
    }
    if (!hm_site_verb_is_change(operation->verb)) {
        HM_EACH(inventory->entries, inventory->count, entry) {
            require_rules(operation, entry);
        }
    }
    HM_EACH(operation->file.sites, operation->file.count, site) {
        require_rules(operation, hm_site_inventory_find(inventory, site->name));
        HM_EACH(site->redirects, site->redirects_count, redirect) {
            require_rules(operation, hm_site_inventory_find(inventory, redirect->name));
        }
    }
    advance_inventory(operation);
}

/* Only an export depends on nginx. The other verbs report which entries are incomplete. */
static void take_rules(struct hm_site_operation *operation, const struct hm_answer *reply)
{
    enum hm_status status = (enum hm_status)reply->status;
    if (status == HM_OK) {
        status = hm_site_inventory_add_rules(&operation->inventory, reply->data);
    }
    if (status != HM_OK && operation->verb == HM_SITE_VERB_EXPORT) {
        hm_buf_append_text(&operation->error,
                           "cannot read the rules of the undeclared sites from an nginx node: ");
        fail_with_reason(operation, (uint16_t)status, reply->reason);
        return;
    }
    if (status != HM_OK) {
        operation->incomplete_count = 0;
    }
    advance_inventory(operation);
}

static void take_review(struct hm_site_operation *operation, struct hm_bytes lines)
{
    for (struct hm_bytes line; hm_text_line(&lines, &line);) {
        json_array_append_new(operation->warnings, hm_json_text(line));
    }
    operation->step = HM_SITE_STEP_CHECK;
}

static json_t *list_names(const struct hm_label *labels, uint32_t count)
{
    json_t *names = json_array();
    HM_EACH(labels, count, label) {
        json_array_append_new(names, hm_json_name(&label->name));
    }
    return names;
}

static uint32_t find_refused_line(const struct hm_site_operation *operation,
                                  const struct hm_site_refusal *refusal)
{
    const struct hm_site_file *file = &operation->file;
    if (refusal->name.size == 0 || refusal->change >= operation->plan.count) {
        return 0;
    }
    struct hm_bytes name = operation->plan.changes[refusal->change].site.name;
    const struct hm_site_declaration *site =
        HM_FIND(file->sites, file->count, one, hm_bytes_equal(one->name, name));
    return site ? file->lines[site - file->sites] : 0;
}

static void take_report(struct hm_site_operation *operation, struct hm_bytes body)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_message message;
    const struct hm_sites_report *report = &message.sites_report;
    if (hm_message_decode_only(body, HM_MSG_sites_report, &arena, &message) != HM_OK) {
        reject_response(operation, HM_BAD_BYTES);
        return;
    }
    if (report->status != HM_OK) {
        operation->error_line = find_refused_line(operation, &report->refusal);
        fail_with_reason(operation, report->status, report->reason);
        return;
    }
    if (operation->step == HM_SITE_STEP_SYNC) {
        operation->step = HM_SITE_STEP_LIST;
        return;
    }
    json_t *result = operation->result;
    json_object_set_new(result, "index", hm_json_number(report->index));
    json_object_set_new(result, "total", hm_json_number(report->total));
    json_object_set_new(result, "applied", hm_json_number(report->applied));
    json_object_set_new(result, "missing", list_names(report->missing, report->missing_count));
    json_object_set_new(result, "failed", list_names(report->failed, report->failed_count));
    if (operation->step == HM_SITE_STEP_CHECK && !operation->is_dry_run) {
        operation->step = HM_SITE_STEP_COMMIT;
    } else {
        operation->step = HM_SITE_STEP_DONE;
    }
}

void hm_site_operation_input(struct hm_site_operation *operation, const struct hm_answer *reply)
{
    HM_ASSERT(operation->step != HM_SITE_STEP_DONE);
    if (!operation->warnings) {
        operation->warnings = json_array();
    }
    if (operation->step == HM_SITE_STEP_RULES) {
        take_rules(operation, reply);
    } else if (reply->status != HM_OK) {
        fail_with_reason(operation, reply->status, reply->reason);
    } else if (operation->step == HM_SITE_STEP_LIST) {
        take_page(operation, reply);
    } else if (operation->step == HM_SITE_STEP_REVIEW) {
        take_review(operation, reply->data);
    } else {
        take_report(operation, reply->data);
    }
}

void hm_site_operation_fini(struct hm_site_operation *operation)
{
    hm_site_file_fini(&operation->file);
    hm_buf_fini(&operation->error);
    json_decref(operation->result);
    json_decref(operation->warnings);
    hm_site_inventory_fini(&operation->inventory);
    hm_free(operation->incomplete_names);
    hm_site_plan_fini(&operation->plan);
    hm_buf_fini(&operation->body);
}
