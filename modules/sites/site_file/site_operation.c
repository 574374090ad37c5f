#include "modules/sites/site_file/site_operation.h"

#include "core/plugin_host/output/json.h"
#include "core/sites/site_messages.h"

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
    if (reason.size == 0) {
        reason = hm_bytes_of_text(hm_status_text(status));
    }
    hm_buf_append(&operation->error, reason.data, reason.size);
    fail_operation(operation, status);
}

static void reject_response(struct hm_site_operation *operation, enum hm_status status)
{
    hm_buf_printf(&operation->error, "cannot read the response about the sites: %s",
                  status == HM_WRONG_FEATURE
                      ? "a site has a key that this program does not know. Upgrade the program"
                      : hm_status_text(status));
    fail_operation(operation, status);
}

/* ---- requests ---- */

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
    if (operation->plan.kept) {
        hm_wire_put_bytes(&operation->body, hm_buf_view(&operation->plan.decided));
    }
    hm_sites_command_encode(&(struct hm_sites_command){request, operation->wait_ms},
                            &operation->body);
}

/* The names that an operation needs, in bytewise order. An empty name is no limit. */
struct name_range {
    struct hm_bytes first, last;
};

static void extend_range(struct name_range *range, struct hm_bytes name)
{
    if (range->first.size == 0 || hm_bytes_compare(name, range->first) < 0) {
        range->first = name;
    }
    if (hm_bytes_compare(name, range->last) > 0) {
        range->last = name;
    }
}

static struct name_range find_needed_names(const struct hm_site_operation *operation)
{
    struct name_range range = {hm_bytes_of_text(""), hm_bytes_of_text("")};
    if (operation->verb != HM_SITE_VERB_APPLY || operation->policy.prunes) {
        return range;
    }
    HM_EACH(operation->file.sites, operation->file.count, site) {
        extend_range(&range, site->name);
        HM_EACH(site->redirects, site->redirects_count, redirect) {
            extend_range(&range, redirect->name);
        }
    }
    return range;
}

/* Returns the text after which the next page begins. */
static struct hm_bytes find_page_start(const struct hm_site_operation *operation)
{
    const struct hm_site_inventory *inventory = &operation->inventory;
    if (inventory->count) {
        return inventory->entries[inventory->count - 1].site.name;
    }
    struct hm_bytes first = find_needed_names(operation).first;
    if (first.size) {
        first.size--;
    }
    return first;
}

bool hm_site_operation_next(struct hm_site_operation *operation, struct hm_site_query *query)
{
    *query = (struct hm_site_query){0};
    hm_buf_clear(&operation->body);
    if (operation->step == HM_SITE_STEP_SYNC && !hm_site_verb_is_change(operation->verb)) {
        operation->step = HM_SITE_STEP_LIST;
    }
    switch (operation->step) {
    case HM_SITE_STEP_SYNC:
        query->number = HM_SITE_REQUEST_CHANGE;
        query->wait_ms = operation->wait_ms;
        hm_sites_command_encode(&(struct hm_sites_command){}, &operation->body);
        break;
    case HM_SITE_STEP_KEPT:
        query->number = HM_SITE_REQUEST_LIST_KEPT;
        break;
    case HM_SITE_STEP_LIST:
        query->number = HM_SITE_REQUEST_LIST;
        hm_buf_set(&operation->body, find_page_start(operation));
        break;
    case HM_SITE_STEP_REVIEW:
        query->number =
            operation->plan.kept ? HM_SITE_REQUEST_REVIEW_DECISION : HM_SITE_REQUEST_REVIEW;
        encode_command(operation);
        break;
    case HM_SITE_STEP_COMMIT:
        query->number = operation->plan.kept ? HM_SITE_REQUEST_DECIDE : HM_SITE_REQUEST_CHANGE;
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
    operation->result =
        json_pack("{s:o, s:[], s:I, s:b, s:i, s:i, s:i, s:[], s:[]}", "changes",
                  hm_site_plan_describe(&operation->plan, &operation->inventory), "effects",
                  "unchanged", (json_int_t)operation->plan.unchanged_count, "dry_run",
                  operation->is_dry_run, "index", 0, "total", 0, "applied", 0, "missing", "failed");
    if (operation->verb == HM_SITE_VERB_DELETE &&
        operation->plan.count + operation->plan.kept_count == 0) {
        json_array_append_new(
            operation->warnings,
            json_sprintf(
                "%s is not declared, and no nginx has reported that it keeps the site. The "
                "deletion affects only an nginx that returns with rules from before the restore",
                operation->name));
    }
    operation->step = HM_SITE_STEP_REVIEW;
}

static void use_inventory(struct hm_site_operation *operation)
{
    switch (operation->verb) {
    case HM_SITE_VERB_READ:
        operation->step = HM_SITE_STEP_DONE;
        break;
    case HM_SITE_VERB_LIST:
        operation->result = hm_site_inventory_to_json(&operation->inventory);
        operation->step = HM_SITE_STEP_DONE;
        break;
    case HM_SITE_VERB_EXPORT:
        hm_site_inventory_export(&operation->inventory, &operation->file);
        operation->step = HM_SITE_STEP_DONE;
        break;
    case HM_SITE_VERB_APPLY:
    case HM_SITE_VERB_DELETE:
        prepare_change(operation);
        break;
    }
}

/* ---- replies ---- */

static void take_page(struct hm_site_operation *operation, struct hm_bytes body)
{
    bool is_last = false;
    enum hm_status status = hm_site_inventory_add_page(&operation->inventory, body, &is_last);
    if (status != HM_OK) {
        reject_response(operation, status);
        return;
    }
    struct hm_bytes last = find_needed_names(operation).last;
    if (is_last || (last.size && hm_bytes_compare(find_page_start(operation), last) >= 0)) {
        use_inventory(operation);
    }
}

/* The body is empty unless the marker of a restore exists. */
static void take_kept_sites(struct hm_site_operation *operation, struct hm_bytes body)
{
    operation->step = HM_SITE_STEP_LIST;
    if (body.size == 0) {
        return;
    }
    bool is_last = false;
    enum hm_status status = hm_site_inventory_add_page(&operation->kept, body, &is_last);
    if (status != HM_OK) {
        reject_response(operation, status);
        return;
    }
    operation->plan.kept = &operation->kept;
}

/* `change` is an untrusted position in the plan. */
static const struct hm_site_place *find_place(const struct hm_site_operation *operation,
                                              json_int_t change)
{
    if (change < 0 || (size_t)change >= operation->plan.count) {
        return NULL;
    }
    return hm_site_file_find_place(&operation->file, operation->plan.changes[change].site.name);
}

static void add_opened_path(struct hm_site_operation *operation, const char *site, const char *path)
{
    json_t *change;
    size_t i;
    json_array_foreach(json_object_get(operation->result, "changes"), i, change) {
        if (strcmp(hm_json_text_at(change, "site"), site) == 0) {
            json_array_append_new(json_object_get(change, "opens"), json_string(path));
        }
    }
}

/* Returns false if the effect is malformed. */
static bool take_effect(struct hm_site_operation *operation, json_t *effect)
{
    const char *kind, *severity, *site, *path, *message;
    if (json_unpack(effect, "{s:s, s:s, s:s, s:s, s:s}", "kind", &kind, "severity", &severity,
                    "site", &site, "path", &path, "message", &message) != 0) {
        return false;
    }
    json_array_append(json_object_get(operation->result, "effects"), effect);
    if (strcmp(kind, "opened") == 0 || strcmp(kind, "side_effect") == 0) {
        add_opened_path(operation, site, path);
    }
    if (strcmp(severity, HM_SITE_SEVERITY_FORCE) == 0 && !operation->is_forced) {
        operation->requires_force = true;
    } else if (strcmp(severity, HM_SITE_SEVERITY_INFO) != 0) {
        json_array_append_new(operation->warnings, json_string(message));
    }
    return true;
}

static void take_review(struct hm_site_operation *operation, struct hm_bytes body)
{
    json_auto_t *review = json_loadb((const char *)body.data, body.size, 0, NULL);
    json_t *effects = json_object_get(review, "effects"), *item;
    const char *reason;
    json_int_t change;
    int status;
    size_t i;
    if (json_unpack(review, "{s:i, s:s, s:I}", "status", &status, "reason", &reason, "change",
                    &change) == 0 &&
        (uint16_t)status != HM_OK) {
        operation->error_place = find_place(operation, change);
        fail_with_reason(operation, (uint16_t)status, hm_bytes_of_text(reason));
        return;
    }
    bool is_valid = json_is_array(effects);
    json_array_foreach(effects, i, item) {
        is_valid = is_valid && take_effect(operation, item);
    }
    json_array_foreach(json_object_get(review, "warnings"), i, item) {
        is_valid = is_valid && json_is_string(item);
        json_array_append(operation->warnings, item);
    }
    if (!is_valid) {
        operation->requires_force = false;
        reject_response(operation, HM_BAD_BYTES);
    } else if (operation->requires_force) {
        hm_buf_append_text(&operation->error, "nothing was changed, because the change can take a "
                                              "name down or open a page. To accept these effects, "
                                              "use --force");
        fail_operation(operation, HM_CONFLICT);
    } else {
        operation->step = operation->is_dry_run ? HM_SITE_STEP_DONE : HM_SITE_STEP_COMMIT;
    }
}

static json_t *list_names(const struct hm_label *labels, uint32_t count)
{
    json_t *names = json_array();
    HM_EACH(labels, count, label) {
        json_array_append_new(names, hm_json_name(&label->name));
    }
    return names;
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
        if (report->refusal.name.size) {
            operation->error_place = find_place(operation, report->refusal.change);
        }
        fail_with_reason(operation, report->status, report->reason);
        return;
    }
    if (operation->step == HM_SITE_STEP_SYNC) {
        operation->step = HM_SITE_STEP_KEPT;
        return;
    }
    json_t *result = operation->result;
    json_object_set_new(result, "index", hm_json_number(report->index));
    json_object_set_new(result, "total", hm_json_number(report->total));
    json_object_set_new(result, "applied", hm_json_number(report->applied));
    json_object_set_new(result, "missing", list_names(report->missing, report->missing_count));
    json_object_set_new(result, "failed", list_names(report->failed, report->failed_count));
    operation->step = HM_SITE_STEP_DONE;
}

void hm_site_operation_input(struct hm_site_operation *operation, const struct hm_answer *reply)
{
    HM_ASSERT(operation->step != HM_SITE_STEP_DONE);
    if (!operation->warnings) {
        operation->warnings = json_array();
    }
    if (reply->status != HM_OK) {
        fail_with_reason(operation, reply->status, reply->reason);
    } else if (operation->step == HM_SITE_STEP_KEPT) {
        take_kept_sites(operation, reply->data);
    } else if (operation->step == HM_SITE_STEP_LIST) {
        take_page(operation, reply->data);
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
    hm_site_inventory_fini(&operation->kept);
    hm_site_plan_fini(&operation->plan);
    hm_buf_fini(&operation->body);
}
