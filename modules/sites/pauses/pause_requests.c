#include "modules/sites/pauses/pause_requests.h"

#include "core/conf/networks.h"
#include "core/plugin_host/output/json.h"
#include "core/private_api/availability_calls.h"
#include "core/service/availability.h"
#include "core/service/traffic_split.h"
#include "core/sites/service_pause.h"
#include "core/state/sites/declared_sites.h"
#include "core/state/view/view.h"
#include "core/wire/feature.h"
#include "modules/sites/confirmed_changes.h"
#include "ngx_hivemind/protocol/requests.h"

#include <hivemind/records.h>
#include <hivemind/system.h>

/* ---- listing ---- */

static json_t *describe_pause(struct hm_bytes value)
{
    const struct hm_pause pause = hm_pause_read(value);
    json_t *networks = json_array();
    for (struct hm_bytes rest = pause.except; rest.size;) {
        json_array_append_new(networks, hm_json_text(hm_networks_take_item(&rest)));
    }
    return json_pack("{s:s, s:b, s:o, s:o}", "until", HM_TIME_TEXT(pause.end_ms), "overdue",
                     hm_wall_ms() >= pause.end_ms, "message", hm_json_text(pause.message), "except",
                     networks);
}

void hm_pause_requests_list(struct hm_module_ctx *ctx, const struct hm_role_request *request)
{
    json_t *list = json_array();
    const struct hm_module_record *record;
    for (size_t cursor = 0; (record = hm_role_next_record(ctx, HM_SCOPE_PAUSES, &cursor));) {
        struct hm_name service;
        if (hm_name_set(&service, (const char *)record->key.data, record->key.size) &&
            hm_name_is_service(&service)) {
            json_t *entry = json_pack("{s:s}", "service", service.text);
            json_object_update_new(entry, describe_pause(record->value));
            json_array_append_new(list, entry);
        }
    }
    hm_confirmed_changes_reply(ctx, request->token, 0, list);
}

/* ---- changes ---- */

/* Returns why the service is unavailable apart from its pause, or HM_CAUSE_NONE. */
static enum hm_cause find_cause(const struct hm_module_ctx *ctx, const struct hm_name *service)
{
    HM_LOCAL(hm_service_availability, availability);
    struct hm_split split = {};
    const struct hm_module_record *record =
        hm_role_record(ctx, HM_SCOPE_SPLITS, hm_name_bytes(service));
    if (record) {
        (void)hm_split_read(record->value, &split, nullptr);
    }
    hm_module_evaluate_split(ctx, service, &split, &availability);
    return hm_instance_set_evaluate(&availability.all).cause;
}

static bool has_reserved_name(const struct hm_module_ctx *ctx, const struct hm_name *service)
{
    const struct hm_module_record *record;
    for (size_t cursor = 0; (record = hm_role_next_record(ctx, HM_SCOPE_RESERVED, &cursor));) {
        struct hm_vacant_vhost reserved;
        if (hm_view_read_reserved(record->value, &reserved) &&
            hm_name_equal_nocase(&reserved.service, service)) {
            return true;
        }
    }
    return false;
}

/* Returns true if a pause, a site or an instance names the service. */
static bool is_known(const struct hm_module_ctx *ctx, const struct hm_confirmed_change *change)
{
    const struct hm_name *service = &change->service;
    return change->previous.size || hm_service_is_declared(hm_module_records(ctx), service) ||
           find_cause(ctx, service) != HM_CAUSE_NO_INSTANCE || has_reserved_name(ctx, service);
}

/* Sets the value of a change that pauses its service. Returns an error status after appending the
 * reason to `why`. */
static enum hm_status read_pause(const struct hm_module_ctx *ctx, struct hm_bytes text,
                                 struct hm_confirmed_change *change, struct hm_buf *why)
{
    const char *service = change->service.text;
    struct hm_pause pause;
    if (!hm_pause_parse(text, &pause) || pause.end_ms < HM_PAUSE_DURATION_MS_MIN ||
        pause.end_ms > HM_PAUSE_DURATION_MS_MAX) {
        hm_buf_append_text(why, "invalid request: expected a duration, networks and a message");
        return HM_BAD_ARGUMENT;
    }
    if (!hm_pause_is_valid(&pause, why)) {
        return HM_BAD_ARGUMENT;
    }
    if (hm_module_feature(ctx) < HM_FEATURE_3_0) {
        hm_buf_printf(why,
                      "cannot pause service %s: a pause requires feature level %u, because nginx "
                      "of release 2.1 would ignore it. Upgrade all nodes, and run `hivemind "
                      "upgrade finalize`",
                      service, HM_FEATURE_3_0);
        return HM_WRONG_FEATURE;
    }
    if (!is_known(ctx, change)) {
        hm_buf_printf(why,
                      "cannot pause service %s: no instance or site names it. To list all "
                      "services, run `hivemind services`",
                      service);
        return HM_NOT_FOUND;
    }
    HM_LOCAL(hm_arena, arena);
    hm_pause_fit_feature(&pause, hm_module_feature(ctx), &arena);
    pause.end_ms += hm_wall_ms();
    hm_pause_write(&pause, &change->value);
    return HM_OK;
}

static void explain_failure(const struct hm_confirmed_change *change, enum hm_status status,
                            struct hm_bytes cause, struct hm_buf *why)
{
    if (status == HM_CONFLICT) {
        cause = hm_bytes_of_text("its pause was changed at the same time");
    }
    hm_buf_printf(why, "cannot %s service %s: %.*s. Run `hivemind pause` to list the pauses",
                  change->value.size ? "pause" : "resume", change->service.text, HM_TEXT(cause));
}

static json_t *describe_value(const struct hm_buf *value)
{
    return value->size ? describe_pause(hm_buf_view(value)) : json_null();
}

static void describe_change(const struct hm_module_ctx *ctx,
                            const struct hm_confirmed_change *change, json_t *report)
{
    json_object_set_new(report, "pause", describe_value(&change->value));
    json_object_set_new(report, "previous", describe_value(&change->previous));
    json_object_set_new(report, "available",
                        json_boolean(find_cause(ctx, &change->service) == HM_CAUSE_NONE));
}

static const struct hm_confirmed_kind pause_kind = {HM_SCOPE_PAUSES, HM_NGINX_REQUEST_PAUSE,
                                                    explain_failure, describe_change};

/* If only the restored state has a pause, the change still replaces that pause. */
static void read_previous(const struct hm_module_ctx *ctx, struct hm_confirmed_change *change)
{
    const struct hm_module_record *record =
        hm_role_record(ctx, HM_SCOPE_PAUSES, hm_name_bytes(&change->service));
    hm_confirmed_change_read_previous(change, ctx);
    if (record && change->previous.size == 0) {
        const struct hm_pause restored = hm_pause_read(record->value);
        hm_pause_write(&restored, &change->previous);
    }
}

void hm_pause_requests_set(struct hm_module_ctx *ctx, const struct hm_role_request *request)
{
    HM_LOCAL(hm_confirmed_change, change);
    HM_LOCAL(hm_buf, why);
    struct hm_bytes body = request->body;
    struct hm_bytes line = {};
    enum hm_status status = HM_OK;
    change.kind = &pause_kind;
    change.token = request->token;
    (void)hm_text_line(&body, &line);
    if (!hm_confirmed_change_read_head(&change, ctx, &line, &why)) {
        status = HM_BAD_ARGUMENT;
    } else {
        read_previous(ctx, &change);
        status = body.size ? read_pause(ctx, body, &change, &why) : HM_OK;
    }
    if (status != HM_OK) {
        hm_module_reply(ctx, request->token,
                        &(struct hm_reply){.status = status, .reason = hm_buf_view(&why)});
        return;
    }
    hm_confirmed_changes_begin(ctx, &change);
}
