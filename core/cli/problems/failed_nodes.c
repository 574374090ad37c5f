#include "core/cli/problems/failed_nodes.h"

#include "core/base/hash.h"
#include "core/base/words.h"
#include "core/state/members.h"
#include "core/wire/limits.h"

#define REPORTED_MS 86400000u

static struct hm_failed_node *find_node(const struct hm_node_history *history,
                                        const struct hm_name *name)
{
    uint32_t at = HM_INDEX_FIND(&history->by_name, hm_hash_name_nocase(name), slot,
                                hm_name_equal_nocase(&history->items[slot].name, name));
    return at == HM_INDEX_END ? NULL : &history->items[at];
}

const struct hm_failed_node *hm_node_history_find(const struct hm_node_history *history,
                                                  const struct hm_name *name)
{
    return find_node(history, name);
}

static struct hm_failed_node *find_or_add_node(struct hm_node_history *history,
                                               const struct hm_name *name)
{
    struct hm_failed_node *node = find_node(history, name);
    if (!node) {
        hm_index_add(&history->by_name, hm_hash_name_nocase(name), (uint32_t)history->count);
        node = &HM_APPEND(history->items, history->count);
        *node = (struct hm_failed_node){.name = *name};
    }
    return node;
}

static void clear_failure(struct hm_node_history *history, const struct hm_name *name)
{
    struct hm_failed_node *node = find_node(history, name);
    if (node) {
        node->index = 0;
    }
}

/* ---- events ---- */

static void mark_service_updated(struct hm_node_history *history, const struct hm_name *service,
                                 uint64_t index)
{
    if (!history->service_updates) {
        history->service_updates = json_object();
    }
    json_object_set_new(history->service_updates, hm_name_lower(service).text,
                        json_integer((json_int_t)index));
}

static void mark_services_updated(struct hm_node_history *history,
                                  const struct hm_failed_node *node, uint64_t index)
{
    HM_EACH(node->services, node->service_count, service) {
        mark_service_updated(history, service, index);
    }
}

static void record_services(struct hm_node_history *history, struct hm_failed_node *node,
                            const struct hm_host_state *state, uint64_t index)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_message config;
    if (hm_message_decode_only(state->config, HM_MSG_host_config, &arena, &config) != HM_OK) {
        return;
    }
    mark_services_updated(history, node, index);
    node->service_count = config.host_config.services_count;
    node->services = hm_resize(node->services, node->service_count, sizeof *node->services);
    for (uint32_t i = 0; i < node->service_count; i++) {
        node->services[i] = config.host_config.services[i].name;
    }
    mark_services_updated(history, node, index);
}

static void record_roles(struct hm_node_history *history, struct hm_failed_node *node,
                         const struct hm_member *member)
{
    node->role_count = member->roles_count;
    node->roles = hm_arena_alloc(&history->arena, node->role_count, sizeof *node->roles);
    for (uint32_t i = 0; i < node->role_count; i++) {
        node->roles[i] = member->roles[i];
    }
}

static void dismiss_node(struct hm_node_history *history, const struct hm_name *name)
{
    clear_failure(history, name);
    if (!history->dismissed) {
        history->dismissed = json_object();
    }
    json_object_set_new(history->dismissed, hm_name_lower(name).text, json_true());
}

/* `hivemind forget NAME` applies to the machine, which includes the node in its nginx, and to a
 * lost service of that name. */
static void forget_name(struct hm_node_history *history, struct hm_bytes subject, uint64_t index)
{
    HM_LOCAL(hm_buf, text);
    struct hm_name name;
    hm_buf_printf(&text, "%.*s-nginx", HM_TEXT(subject));
    if (hm_name_set(&name, (const char *)subject.data, subject.size)) {
        dismiss_node(history, &name);
        mark_service_updated(history, &name, index);
    }
    if (hm_name_set(&name, (const char *)text.data, text.size)) {
        dismiss_node(history, &name);
    }
}

static void apply_event(struct hm_node_history *history, const struct hm_event *event,
                        const struct hm_message *body)
{
    if (body->kind == HM_MSG_user_event && hm_text_is(body->user_event.name, HM_FORGET_EVENT)) {
        forget_name(history, body->user_event.data, event->index);
        return;
    }
    hm_event_hosts_learn(&history->names, body);
    const struct hm_name *name = hm_event_hosts_subject(&history->names, event, body);
    if (!name) {
        return;
    }
    struct hm_failed_node *node = find_or_add_node(history, name);
    if (hm_event_member(body) && !node->has_member_event) {
        node->has_member_event = true;
        node->first_join_index = body->kind == HM_MSG_member_joined ? event->index : 0;
    }
    switch ((int)body->kind) {
    case HM_MSG_host_changed:
        record_services(history, node, &body->host_changed.state, event->index);
        break;
    case HM_MSG_lite_kept:
        record_services(history, node, &body->lite_kept.state, event->index);
        node->index = 0;
        break;
    case HM_MSG_member_joined:
    case HM_MSG_member_left:
        mark_services_updated(history, node, event->index);
        node->service_count = 0;
        node->index = 0;
        break;
    case HM_MSG_member_failed:
    case HM_MSG_member_stopped:
        node->was_stopped = body->kind == HM_MSG_member_stopped;
        record_roles(history, node, hm_event_member(body));
        node->index = event->index;
        node->time_ms = event->time_ms;
        break;
    case HM_MSG_lite_gone:
        node->was_stopped = false;
        node->role_count = 0;
        node->index = body->lite_gone.expired ? event->index : 0;
        node->time_ms = event->time_ms;
        break;
    default:
        break;
    }
}

void hm_node_history_apply(struct hm_node_history *history, const struct hm_events_reply *page)
{
    HM_EACH(page->events, page->events_count, event) {
        HM_LOCAL(hm_arena, arena);
        struct hm_message body;
        if (hm_message_decode_first(event->body, &arena, &body) == HM_OK) {
            apply_event(history, event, &body);
        }
    }
}

/* ---- failed nodes ---- */

/* A member whose first join is in the history. A node that returns under its own name only restores
 * its own capacity. */
struct new_member {
    const struct hm_member *member; /* NULL: the member has replaced another node already */
    const struct hm_failed_node *known;
};

static bool can_replace(const struct new_member *candidate, const struct hm_failed_node *failed)
{
    const struct hm_member *member = candidate->member;
    const struct hm_failed_node *known = candidate->known;
    bool is_new =
        member && known->first_join_index > failed->index && member->joined > failed->index;
    if (!is_new || HM_FIND(failed->roles, failed->role_count, role,
                           !hm_member_has_role(member, role->name.text))) {
        return false;
    }
    HM_EACH(failed->services, failed->service_count, wanted) {
        if (!HM_FIND(known->services, known->service_count, service,
                     hm_name_equal_nocase(service, wanted))) {
            return false;
        }
    }
    return true;
}

size_t hm_node_history_find_failed(struct hm_node_history *history,
                                   const struct hm_members_reply *members,
                                   const struct hm_service_survey *services, uint64_t now_ms,
                                   const struct hm_failed_node **out)
{
    HM_AUTO_FREE struct new_member *candidates = NULL;
    size_t candidate_count = 0;
    size_t count = 0;
    HM_EACH(members->members, members->members_count, view) {
        const struct hm_failed_node *known = find_node(history, &view->member.name);
        clear_failure(history, &view->member.name);
        if (known && known->first_join_index) {
            HM_APPEND(candidates, candidate_count) = (struct new_member){&view->member, known};
        }
    }
    HM_EACH(history->items, history->count, node) {
        if (!node->index || node->time_ms + REPORTED_MS <= now_ms ||
            hm_service_survey_has_host(services, &node->name)) {
            continue;
        }
        struct new_member *replacement =
            HM_FIND(candidates, candidate_count, candidate, can_replace(candidate, node));
        if (replacement) {
            replacement->member = NULL; /* a member replaces at most one failed node */
        } else {
            out[count++] = node;
        }
    }
    return count;
}

bool hm_node_history_is_service_updated(const struct hm_node_history *history,
                                        const struct hm_failed_node *node,
                                        const struct hm_name *service)
{
    const json_t *index = json_object_get(history->service_updates, hm_name_lower(service).text);
    return (uint64_t)json_integer_value(index) > node->index;
}

bool hm_node_history_is_resolved(const struct hm_node_history *history, const struct hm_name *name)
{
    const struct hm_failed_node *node = find_node(history, name);
    if (node && node->has_member_event) {
        return node->index == 0;
    }
    return json_object_get(history->dismissed, hm_name_lower(name).text) != NULL;
}

void hm_node_history_fini(struct hm_node_history *history)
{
    json_decref(history->dismissed);
    json_decref(history->service_updates);
    HM_FREE_ALL(history->items, history->count, node, hm_free(node->services));
    hm_event_hosts_fini(&history->names);
    hm_index_fini(&history->by_name);
    hm_arena_fini(&history->arena);
}
