/* Event dispatch. Called after a committed event has been applied to this node's view. Updates
 * the member list and the catalog, and notifies the modules. */
#include "core/node/control/member_removal.h"
#include "core/node/dispatch.h"

#include "core/node/catalog/catalog.h"
#include "core/node/cluster_repair/cluster_repair.h"
#include "core/node/consumer/initial_sync.h"
#include "core/node/consumer/lite_hosts.h"
#include "core/node/host/local_services.h"
#include "core/node/log_management/named_logs.h"
#include "core/node/member/feature_level.h"
#include "core/node/member/known_members.h"
#include "core/node/member/membership.h"
#include "core/node/member/trust_sync.h"
#include "core/node/member/user_events.h"
#include "core/node/metrics.h"
#include "core/node/modules.h"
#include "core/node/runtime/trusted_nodes.h"

static void refresh_host(struct hm_node *node, const struct hm_id *host)
{
    /* During an initial sync, a consumer serves the old state until the new state is complete. */
    bool bootstraps = !node->is_control && hm_initial_sync_is_running(node);
    if (node->catalog && !bootstraps) {
        hm_catalog_refresh(node->catalog, host);
        hm_reconcile_admit(&node->reconcile, node->now, host);
    }
}

/* Notifies the modules of a committed host config. If the config was pushed earlier, no DNS
 * response changes, but the serial of the DNS zones does. */
static void notify_record(struct hm_node *node, const struct hm_id *host)
{
    hm_modules_catalog_changed(node,
                               &(struct hm_change_note){.kind = HM_CHANGE_RECORD,
                                                        .scope = hm_name_of(HM_SCOPE_HOSTS),
                                                        .key = hm_bytes_of_text(HM_ID_TEXT(host))});
}

static void record_changed(struct hm_node *node, const struct hm_change *change)
{
    struct hm_id host;
    /* The removal brake for a failed host may have started or ended. */
    if (hm_name_is(&change->scope, HM_SCOPE_BRAKED) &&
        hm_id_parse((const char *)change->key.data, change->key.size, &host)) {
        hm_lite_leases_braked(&node->lite_leases, &host, change->present);
        refresh_host(node, &host);
    }
    if (node->catalog) {
        hm_catalog_record(node->catalog, &change->scope, change->key, node->now);
    }
}

static void on_member_updated(struct hm_node *node, const struct hm_member *member, bool joined)
{
    hm_stale_data_directory_note_start(node, &member->id, member->boot);
    hm_membership_on_member_updated(node, member, joined);
    hm_member_removal_forget_member(node, &member->id);
    hm_named_logs_forget_left(node, &member->id);
    hm_feature_level_on_member(node, member, false);
    refresh_host(node, &member->id);
}

static void on_member_removed(struct hm_node *node, const struct hm_member *member,
                              enum hm_message_kind kind)
{
    const struct hm_id *id = &member->id;
    hm_membership_on_member_removed(node, id, &member->name, kind);
    hm_member_removal_forget_member(node, id);
    if (kind == HM_MSG_member_left) {
        hm_named_logs_note_left(node, id);
    }
    hm_feature_level_on_member(node, member, true);
    refresh_host(node, id);
}

void hm_event_dispatch_on_event(struct hm_node *node, const struct hm_event *event)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_message body;
    if (hm_message_decode_first(event->body, &arena, &body) != HM_OK) {
        return; /* the view has already rejected such an event */
    }
    switch (body.kind) {
    case HM_MSG_member_joined:
        on_member_updated(node, &body.member_joined.member, true);
        break;
    case HM_MSG_member_changed:
        on_member_updated(node, &body.member_changed.member, false);
        break;
    case HM_MSG_member_started:
        hm_stale_data_directory_note_start(node, &body.member_started.id, body.member_started.boot);
        break;
    case HM_MSG_member_left:
    case HM_MSG_member_failed:
    case HM_MSG_member_stopped:
        on_member_removed(node, hm_event_member(&body), body.kind);
        break;
    case HM_MSG_host_changed:
        refresh_host(node, &body.host_changed.state.host);
        notify_record(node, &body.host_changed.state.host);
        break;
    case HM_MSG_host_removed:
        refresh_host(node, &body.host_removed.host);
        notify_record(node, &body.host_removed.host);
        break;
    case HM_MSG_lite_kept:
        hm_lite_hosts_on_event(node, &body);
        notify_record(node, &body.lite_kept.lite.id);
        break;
    case HM_MSG_lite_gone:
        hm_lite_hosts_on_event(node, &body);
        notify_record(node, &body.lite_gone.id);
        break;
    case HM_MSG_epoch_raised:
        if (node->phase == HM_PHASE_MEMBER && hm_initial_sync_is_done(node)) {
            hm_initial_sync_reload_catalog(node); /* scope versions have changed without events */
        }
        break;
    case HM_MSG_record_changed:
        record_changed(node, &body.record_changed.change);
        break;
    case HM_MSG_user_event:
        hm_local_services_on_user_event(node, &body.user_event);
        if (hm_text_is(body.user_event.name, HM_KEYS_EVENT)) {
            hm_trust_sync_on_event(node, event);
        }
        break;
    case HM_MSG_records_changed:
        for (uint32_t i = 0; i < body.records_changed.changes_count; i++) {
            record_changed(node, &body.records_changed.changes[i]);
        }
        break;
    default:
        break;
    }
    if (hm_event_member(&body)) {
        hm_trust_sync_on_member(node, event, hm_event_member(&body));
    }
    if (body.kind == HM_MSG_member_changed || body.kind == HM_MSG_epoch_raised) {
        hm_trust_mark_outdated(node);
    }
    bool is_new = hm_user_events_should_deliver(node, event);
    /* Events that are only in feed `state` arrive once. They are always new, except while a
     * control node replays its log. */
    if (is_new || (event->members_position == 0 && (!node->is_control || node->caught_up))) {
        hm_metrics_count_event(node, body.kind);
    }
    if (is_new) {
        hm_message_make_plain(&body, &arena); /* roles pass the text to scripts */
        hm_modules_run_event(node, event, &body);
    }
    if (event->members_position) {
        hm_known_members_reach(node, event->members_position);
    }
}

void hm_event_dispatch_on_replaced(struct hm_node *node)
{
    hm_trust_mark_outdated(node);
    hm_known_members_reload(node);
    hm_named_logs_find_departed_voters(node);
    hm_lite_hosts_reload(node);
    hm_initial_sync_reload_catalog(node);
}

void hm_event_dispatch_on_fenced(struct hm_node *node)
{
    hm_modules_catalog_changed(node, &(struct hm_change_note){.kind = HM_CHANGE_INVALIDATED});
}
