#include "modules/lib/instance_changes/connection_wait.h"

#include "core/service/connection_counts.h"
#include "core/service/instance_selector.h"
#include "core/service/site_settings.h"

#include <hivemind/sites.h>

static constexpr uint32_t POLL_MS = 200;
static constexpr uint32_t ROLE_TIMEOUT_MS = 1000;

enum proxy_state : uint8_t {
    /* A node in one of these states is queried again. */
    UNREACHABLE,
    NOT_DRAINED,
    OPEN,
    /* These states are final. */
    QUERY_FAILED,
    CLOSED,
    FAILED,
};

static const struct {
    const char *code;
    const char *obstacle; /* follows the node's name */
} states[] = {
    [UNREACHABLE] = {"unreachable", "does not respond"},
    [NOT_DRAINED] = {"not_drained", "does not apply the drain (it lags, or `undrain` was run)"},
    [OPEN] = {"open"},
    [QUERY_FAILED] = {"query_failed", "cannot list its sockets (nginx's sandbox must permit "
                                      "AF_NETLINK, and the kernel needs tcp_diag and udp_diag)"},
    [CLOSED] = {"closed"},
    [FAILED] = {"failed"},
};

struct hm_awaited_proxy {
    struct hm_id id;
    struct hm_name name;
    enum proxy_state state;
    uint64_t open_count;  /* valid in the states OPEN and CLOSED */
    struct hm_buf counts; /* the last counts that the node has reported */
};

static bool is_pending(const struct hm_awaited_proxy *proxy)
{
    return proxy->state <= OPEN;
}

static bool is_obstacle(const struct hm_awaited_proxy *proxy)
{
    return proxy->state != CLOSED && proxy->state != FAILED;
}

/* ---- the replies ---- */

static void accept_members(struct hm_connection_wait *wait, const struct hm_members_reply *reply)
{
    wait->knows_members = true;
    HM_EACH(wait->proxies, wait->proxy_count, proxy) {
        const bool is_member = HM_FIND(reply->members, reply->members_count, view,
                                       hm_id_equal(&view->member.id, &proxy->id));
        if (!is_member && is_pending(proxy)) {
            proxy->state = FAILED;
        } else if (is_member && proxy->state == FAILED) {
            proxy->state = UNREACHABLE;
        }
    }
    HM_EACH(reply->members, reply->members_count, view) {
        const struct hm_member *member = &view->member;
        if (!HM_FIND(wait->proxies, wait->proxy_count, one, hm_id_equal(&one->id, &member->id))) {
            HM_APPEND(wait->proxies, wait->proxy_count) =
                (struct hm_awaited_proxy){.id = member->id, .name = member->name};
        }
    }
}

static void accept_counts(struct hm_awaited_proxy *proxy, struct hm_bytes counts)
{
    struct hm_bytes rest = counts;
    proxy->open_count = 0;
    for (struct hm_connection_count one; hm_connection_count_read(&rest, &one);) {
        proxy->open_count += one.count;
    }
    if (rest.size) {
        proxy->state = QUERY_FAILED;
        return;
    }
    proxy->state = proxy->open_count ? OPEN : CLOSED;
    hm_buf_set(&proxy->counts, counts);
}

static void accept_answer(struct hm_awaited_proxy *proxy, const struct hm_message *reply)
{
    switch (reply->kind == HM_MSG_answer ? reply->answer.status : HM_UNREACHABLE) {
    case HM_OK:
        accept_counts(proxy, reply->answer.data);
        break;
    case HM_BUSY: /* the last count remains the best estimate */
        break;
    case HM_NOT_READY:
        proxy->state = NOT_DRAINED;
        break;
    case HM_IO:
        proxy->state = QUERY_FAILED;
        break;
    default:
        proxy->state = UNREACHABLE;
        break;
    }
}

static void accept_failed_nodes(struct hm_connection_wait *wait, struct hm_bytes text)
{
    struct hm_name name;
    for (struct hm_bytes line; hm_text_line(&text, &line) && hm_text_name(&line, &name);) {
        if (!HM_FIND(wait->proxies, wait->proxy_count, one,
                     hm_name_equal_nocase(&one->name, &name))) {
            HM_APPEND(wait->proxies, wait->proxy_count) =
                (struct hm_awaited_proxy){.name = name, .state = FAILED};
        }
    }
}

/* ---- the steps ---- */

/* Prepares the query for the first pending node from index `first`. Returns false if there is no
 * such node. */
static bool select_proxy(struct hm_connection_wait *wait, size_t first)
{
    for (wait->cursor = first; wait->cursor < wait->proxy_count; wait->cursor++) {
        const struct hm_awaited_proxy *proxy = &wait->proxies[wait->cursor];
        if (is_pending(proxy)) {
            wait->step = HM_CONNECTION_STEP_COUNTS;
            hm_buf_clear(&wait->body);
            hm_message_encode(&wait->body, &(struct hm_message){.kind = HM_MSG_change_instance,
                                                                .change_instance = wait->selector});
            hm_buf_append(&wait->body, proxy->counts.data, proxy->counts.size);
            return true;
        }
    }
    return false;
}

static void end_round(struct hm_connection_wait *wait, hm_ms now)
{
    const bool is_decided =
        wait->knows_members && !HM_FIND(wait->proxies, wait->proxy_count, one, is_pending(one));
    if (is_decided || now >= wait->deadline) {
        wait->waited_ms = (uint32_t)(now - wait->started_at);
        wait->step = HM_CONNECTION_STEP_FAILED_NODES;
        return;
    }
    wait->pause_ms = (uint32_t)hm_min(wait->deadline - now, (hm_ms)POLL_MS);
    /* The cluster may have removed an unreachable node, and a failed node may have returned. */
    const bool needs_members =
        !wait->knows_members || HM_FIND(wait->proxies, wait->proxy_count, one,
                                        one->state == UNREACHABLE || one->state == FAILED);
    if (needs_members || !select_proxy(wait, 0)) {
        wait->step = HM_CONNECTION_STEP_MEMBERS;
    }
}

void hm_connection_wait_start(struct hm_connection_wait *wait,
                              const struct hm_change_instance *drain, hm_ms now, hm_ms deadline)
{
    *wait = (struct hm_connection_wait){
        .step = HM_CONNECTION_STEP_MEMBERS,
        .selector = {.service = drain->service, .port = drain->port, .address = drain->address},
        .started_at = now,
        .deadline = deadline};
}

bool hm_connection_wait_next_query(const struct hm_connection_wait *wait, struct hm_message *query)
{
    switch (wait->step) {
    case HM_CONNECTION_STEP_MEMBERS:
        *query = HM_MSG(members_query, .role = hm_name_of(HM_NGINX_ROLE), .all = true);
        return true;
    case HM_CONNECTION_STEP_COUNTS:
        *query = HM_MSG(role_call, .role = hm_name_of(HM_NGINX_ROLE),
                        .node = wait->proxies[wait->cursor].id, .timeout_ms = ROLE_TIMEOUT_MS,
                        .number = HM_CONNECTION_COUNTS_REQUEST, .body = hm_buf_view(&wait->body));
        return true;
    case HM_CONNECTION_STEP_FAILED_NODES:
        *query = HM_MSG(role_call, .role = hm_name_of("control"), .timeout_ms = ROLE_TIMEOUT_MS,
                        .number = HM_FAILED_PROXIES_REQUEST);
        return true;
    case HM_CONNECTION_STEP_IDLE:
        break;
    }
    return false;
}

void hm_connection_wait_accept(struct hm_connection_wait *wait, const struct hm_message *reply,
                               hm_ms now)
{
    size_t next_proxy = 0;
    wait->pause_ms = 0;
    if (wait->step == HM_CONNECTION_STEP_FAILED_NODES) {
        if (reply->kind == HM_MSG_answer && reply->answer.status == HM_OK) {
            accept_failed_nodes(wait, reply->answer.data);
        }
        wait->step = HM_CONNECTION_STEP_IDLE;
        return;
    }
    if (wait->step == HM_CONNECTION_STEP_COUNTS) {
        accept_answer(&wait->proxies[wait->cursor], reply);
        next_proxy = wait->cursor + 1;
    } else if (reply->kind == HM_MSG_members_reply && reply->members_reply.status == HM_OK) {
        accept_members(wait, &reply->members_reply);
    }
    if (!select_proxy(wait, next_proxy)) {
        end_round(wait, now);
    }
}

void hm_connection_wait_fini(struct hm_connection_wait *wait)
{
    HM_FREE_ALL(wait->proxies, wait->proxy_count, proxy, hm_buf_fini(&proxy->counts));
    hm_buf_fini(&wait->body);
}

/* ---- the result ---- */

bool hm_connection_wait_has_succeeded(const struct hm_connection_wait *wait)
{
    return wait->knows_members && !HM_FIND(wait->proxies, wait->proxy_count, one, is_obstacle(one));
}

void hm_connection_wait_describe_failure(const struct hm_connection_wait *wait, struct hm_buf *out)
{
    hm_buf_printf(out, "requests may still be in progress after %.1f s:", wait->waited_ms / 1000.0);
    if (!wait->knows_members) {
        hm_buf_append_text(out, " the control plane has not listed the nginx nodes");
    }
    const char *separator = " ";
    HM_EACH(wait->proxies, wait->proxy_count, proxy) {
        if (!is_obstacle(proxy)) {
            continue;
        }
        hm_buf_printf(out, "%s%s ", separator, proxy->name.text);
        separator = "; ";
        if (proxy->state == OPEN) {
            hm_buf_printf(out, "has %llu open connection%s", (unsigned long long)proxy->open_count,
                          proxy->open_count == 1 ? "" : "s");
        } else {
            hm_buf_append_text(out, states[proxy->state].obstacle);
        }
    }
    hm_buf_append_text(out, ". The drain is not undone; to wait longer, repeat the drain");
}

static bool is_sticky(const struct hm_instance_view *instance)
{
    const struct hm_bytes prefix = hm_bytes_of_text(HM_STICKY_TAG "=");
    return HM_FIND(instance->tags, instance->tags_count, tag,
                   hm_name_is(&tag->name, HM_STICKY_TAG) ||
                       hm_bytes_has_prefix(hm_name_bytes(&tag->name), prefix));
}

/* Returns a new array of names. `own` is ordered by service. */
static json_t *list_sticky_services(const struct hm_connection_wait *wait,
                                    const struct hm_instances_reply *own)
{
    json_t *names = json_array();
    const struct hm_name *previous = nullptr;
    HM_EACH(own->instances, own->instances_count, instance) {
        if (hm_instance_selector_matches(&wait->selector, instance) && is_sticky(instance) &&
            !(previous && hm_name_equal_nocase(previous, &instance->service))) {
            previous = &instance->service;
            json_array_append_new(names, hm_json_text(hm_name_bytes(previous)));
        }
    }
    return names;
}

void hm_connection_wait_describe_warnings(const struct hm_connection_wait *wait,
                                          const struct hm_instances_reply *own, struct hm_buf *out)
{
    HM_EACH(wait->proxies, wait->proxy_count, proxy) {
        if (proxy->state == FAILED) {
            hm_buf_printf(out,
                          "cannot count the connections of %s, which has failed or was stopped\n",
                          proxy->name.text);
        }
    }
    if (wait->knows_members && wait->proxy_count == 0) {
        hm_buf_append_text(out, "the cluster has no nginx node, and the connections of other "
                                "clients are not counted\n");
    }
    json_auto_t *sticky = list_sticky_services(wait, own);
    for (size_t i = 0; i < json_array_size(sticky); i++) {
        hm_buf_printf(out,
                      "%s has sticky sessions, which still reach a drained instance. Stopping the "
                      "instance ends its sessions\n",
                      json_string_value(json_array_get(sticky, i)));
    }
}

json_t *hm_connection_wait_to_json(const struct hm_connection_wait *wait,
                                   const struct hm_instances_reply *own)
{
    json_t *nodes = json_array();
    HM_EACH(wait->proxies, wait->proxy_count, proxy) {
        const bool is_counted = proxy->state == OPEN || proxy->state == CLOSED;
        json_array_append_new(
            nodes, json_pack("{s:o, s:s, s:o}", "node", hm_json_text(hm_name_bytes(&proxy->name)),
                             "state", states[proxy->state].code, "open",
                             is_counted ? hm_json_number(proxy->open_count) : json_null()));
    }
    return json_pack("{s:b, s:o, s:o, s:o}", "closed", hm_connection_wait_has_succeeded(wait),
                     "waited_ms", hm_json_number(wait->waited_ms), "nodes", nodes,
                     "sticky_services", list_sticky_services(wait, own));
}
