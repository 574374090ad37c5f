/* The `http` role, which runs the HTTP thread's queries on the node's thread. */
#include "core/private_api/notice_calls.h"
#include "modules/roles/http/all_routes.h"
#include "modules/roles/http/server/api.h"
#include "modules/roles/http/server/listener.h"
#include "modules/roles/http/server/scope_limits.h"
#include "modules/roles/http/settings.h"

#include <hivemind/pending_requests.h>
#include <hivemind/records.h>

#include <string.h>

#define ROLE "http"
/* How long a client may still get a response after half-closing its connection. Also the
 * interval for detecting disconnected clients. */
#define HALF_CLOSE_MS 1000u

/* The client of a query, which may disconnect before the reply. */
struct client {
    const struct hm_http_request *request; /* NULL: the answer is needed in any case */
    hm_ms left_at; /* when the disconnect was detected; 0: still connected */
};

/* A question that was sent to the node and is unanswered. */
struct pending_request {
    uint64_t number;
    void (*deliver)(void *user, const struct hm_reply *reply);
    void *user;
    struct client client;
};

/* A request that waits for a newer state (struct hm_http_wait). */
struct waiting_request {
    struct hm_http_wait wait;
    hm_ms until;
    struct client client;
};

struct http {
    struct hm_http_settings settings;
    const struct hm_conf_node *root; /* for the start only */
    struct hm_http_api api;
    struct hm_http_server *server; /* NULL in the simulator */
    struct hm_addr listens;
    struct pending_request *requested;
    size_t queried_count;
    unsigned unanswered; /* includes queries of disconnected clients */
    struct waiting_request *waiting;
    size_t waiting_count;
    bool is_extension_enabled;
    hm_ms wake_at;      /* next tick */
    hm_ms sweep_at;     /* next search for disconnected clients */
    hm_ms beat_at;      /* next beat of the event streams */
    bool port_is_taken; /* or the address is missing; retried at each heartbeat */
};

/* ---- queries ---- */

/* Asks for a tick at this time or earlier. */
static void wake_by(struct hm_module_ctx *ctx, hm_ms at)
{
    struct http *http = hm_module_state(ctx);
    if (at < http->wake_at) {
        http->wake_at = at;
        hm_module_wake(ctx, at);
    }
}

static const struct hm_module_record *local_host_record(struct hm_module_ctx *ctx)
{
    struct hm_id own = hm_module_node_id(ctx);
    return hm_role_record(ctx, HM_SCOPE_HOSTS, hm_bytes_of_text(HM_ID_TEXT(&own)));
}

/* Returns true if the client disconnected at least HALF_CLOSE_MS ago. */
static bool has_left(struct client *client, hm_ms now)
{
    if (client->request && !client->left_at && hm_http_has_left(client->request)) {
        client->left_at = now;
    }
    return client->left_at && now >= client->left_at + HALF_CLOSE_MS;
}

/* Fails the queries of disconnected clients, so that their connections close. The node's later
 * reply is ignored. Takes one system call for each client. */
static void release_left(struct hm_module_ctx *ctx, hm_ms now)
{
    struct http *http = hm_module_state(ctx);
    struct hm_reply none = {.status = HM_TIMEOUT};
    for (size_t i = http->queried_count; i > 0; i--) {
        struct pending_request one = http->requested[i - 1];
        if (has_left(&http->requested[i - 1].client, now)) {
            http->requested[i - 1] = http->requested[--http->queried_count];
            hm_module_abandon_request(ctx, one.number);
            one.deliver(one.user, &none);
        }
    }
    for (size_t i = 0; i < http->waiting_count; i++) {
        if (has_left(&http->waiting[i].client, now)) {
            http->waiting[i].until = now;
        }
    }
}

/* `host` is this node's record in scope hosts, or NULL. */
static bool has_reached_index(const struct hm_http_wait *wait, const struct hm_module_record *host)
{
    return wait->watched ? atomic_load(wait->watched) > wait->index
                         : host && host->index >= wait->index;
}

/* Ends the waits whose index is reached or whose time is over, and sets the next tick for the
 * others. */
static void release_waiting(struct hm_module_ctx *ctx)
{
    struct http *http = hm_module_state(ctx);
    const struct hm_module_record *host = local_host_record(ctx);
    hm_ms now = hm_module_now(ctx);
    hm_ms next = HM_NEVER;
    for (size_t i = http->waiting_count; i > 0; i--) {
        struct waiting_request *waiting = &http->waiting[i - 1];
        if (has_reached_index(&waiting->wait, host) || now >= waiting->until) {
            const struct hm_http_wait wait = waiting->wait;
            *waiting = http->waiting[--http->waiting_count];
            wait.deliver(wait.user, &(struct hm_reply){.status = HM_OK});
        } else if (waiting->until < next) {
            next = waiting->until;
        }
    }
    wake_by(ctx, next);
}

/* Returns true if each name is directly below a zone of the cluster, and is not itself a zone.
 * Otherwise rejects the query. */
static bool are_in_zones(struct hm_module_ctx *ctx, const struct hm_http_node_request *request)
{
    for (size_t at = 0; at < request->sites.size;) {
        const char *site = (const char *)request->sites.data + at;
        const char *zone = strchr(site, '.') + 1;
        if (!hm_role_record(ctx, HM_SCOPE_ZONES, hm_bytes_of_text(zone)) ||
            hm_role_record(ctx, HM_SCOPE_ZONES, hm_bytes_of_text(site))) {
            HM_LOCAL(hm_buf, why);
            bool known =
                local_host_record(ctx) != NULL; /* else this node may not know the zones yet */
            hm_buf_printf(&why,
                          "virtual host %s is not the service's own name in a cluster zone, so it "
                          "must be listed in the token's scopes%s",
                          site, known ? "" : " (or this node has not loaded the zones yet)");
            request->deliver(request->user,
                             &(struct hm_reply){.status = known ? HM_DENIED : HM_NOT_READY,
                                                .reason = hm_buf_view(&why)});
            return false;
        }
        at += strlen(site) + 1;
    }
    return true;
}

/* Returns true if the query is within the limits of its token's scope. Otherwise rejects the query.
 */
static bool is_within_limits(struct hm_module_ctx *ctx, const struct hm_http_node_request *request)
{
    HM_LOCAL(hm_buf, why);
    enum hm_status status = request->registration
                                ? hm_http_check_scope_limits(ctx, request->registration, &why)
                                : HM_OK;
    if (status != HM_OK) {
        request->deliver(request->user,
                         &(struct hm_reply){.status = status, .reason = hm_buf_view(&why)});
    }
    return status == HM_OK;
}

/* ---- called in the node's thread; `ctx` NULL: the node has ended ---- */

static void query_node(struct hm_module_ctx *ctx, void *argument)
{
    struct hm_http_node_request *request = argument;
    if (ctx && request->request) {
        wake_by(ctx, hm_module_now(ctx) + HALF_CLOSE_MS);
    }
    if (ctx && are_in_zones(ctx, request) && is_within_limits(ctx, request)) {
        struct http *http = hm_module_state(ctx);
        struct hm_outgoing_request parameters = {.role = request->role.text,
                                                 .node = request->node,
                                                 .number = request->number,
                                                 .body = hm_buf_view(&request->body),
                                                 .timeout_ms = request->timeout_ms};
        uint64_t number = 0;
        unsigned max_requests = HM_MODULE_REQUESTS_MAX / 8 * (8 - request->reserved_eighths);
        HM_LOCAL(hm_buf, reply_text);
        enum hm_status status = HM_FULL;
        if (http->unanswered >= max_requests) {
            hm_buf_append_text(&reply_text, "too many concurrent requests; try again");
        } else if (request->run) {
            status = request->run(ctx, request->user, &reply_text, &number);
        } else {
            status = hm_module_request(ctx, &parameters, &number);
        }
        if (status == HM_OK && number) {
            http->unanswered++;
            HM_APPEND(http->requested, http->queried_count) = (struct pending_request){
                number, request->deliver, request->user, {request->request, 0}};
        } else {
            struct hm_reply reply = {.status = status, .reason = hm_buf_view(&reply_text)};
            if (status == HM_OK) {
                reply = (struct hm_reply){.body = hm_buf_view(&reply_text)};
            }
            request->deliver(request->user, &reply);
        }
    }
    hm_http_node_request_free(request);
}

static void add_waiting(struct hm_module_ctx *ctx, void *argument)
{
    struct hm_http_wait *wait = argument;
    if (ctx && has_reached_index(wait, local_host_record(ctx))) {
        wait->deliver(wait->user, &(struct hm_reply){.status = HM_OK});
    } else if (ctx) {
        struct http *http = hm_module_state(ctx);
        HM_APPEND(http->waiting, http->waiting_count) = (struct waiting_request){
            *wait, hm_module_now(ctx) + wait->timeout_ms, {wait->request, 0}};
        wake_by(ctx, hm_module_now(ctx) + hm_min(wait->timeout_ms, HALF_CLOSE_MS));
    }
    hm_free(wait);
}

static void log_change(struct hm_module_ctx *ctx, void *line)
{
    if (ctx) {
        hm_module_log(ctx, HM_LOG_INFO, "changed over http", "%s", (const char *)line);
    }
    hm_free(line);
}

static void raise_notice(struct hm_module_ctx *ctx, void *notice)
{
    if (ctx) {
        hm_module_raise_notice(ctx, notice);
    }
    hm_free(notice);
}

static const struct hm_http_node node_functions = {query_node, add_waiting, log_change,
                                                   raise_notice};

/* ---- events of the node ---- */

static void on_answered(struct hm_module_ctx *ctx, uint64_t number, const struct hm_reply *reply)
{
    struct http *http = hm_module_state(ctx);
    http->unanswered--;
    struct pending_request *found =
        HM_FIND(http->requested, http->queried_count, requested, requested->number == number);
    if (found) {
        struct pending_request requested = *found;
        *found = http->requested[--http->queried_count];
        requested.deliver(requested.user, reply);
    }
}

static void on_change(struct hm_module_ctx *ctx, const struct hm_change_note *note)
{
    struct http *http = hm_module_state(ctx);
    if (http->api.extension_state) {
        http->api.extension->change(http->api.extension_state, ctx, note);
    }
    hm_http_service_changes_note(&http->api.service_changes, note);
    atomic_fetch_add(&http->api.changes, 1);
    if (http->waiting_count) {
        wake_by(ctx, hm_module_now(ctx)); /* one pass over the waits for a whole batch of changes */
    }
}

static void on_event(struct hm_module_ctx *ctx, const struct hm_module_event *event)
{
    struct http *http = hm_module_state(ctx);
    if (event->kind == HM_EVENT_EPOCH_RAISED) {
        hm_http_feed_notify(&http->api.feed, HM_HTTP_FEED_RENEWED);
    }
}

static enum hm_status start_server(struct hm_module_ctx *ctx, struct hm_buf *error)
{
    struct http *http = hm_module_state(ctx);
    http->listens = http->settings.listen;
    int listener = hm_http_listen(&http->listens, "http.listen", error);
    if (listener < 0) {
        return HM_EXISTS;
    }
    http->server =
        hm_http_server_start(listener,
                             &(struct hm_http_service){.context = &http->api,
                                                       .check_head = hm_http_api_check_head,
                                                       .serve = hm_http_api_serve,
                                                       .end = hm_http_api_end,
                                                       .map_status = hm_http_api_map_status},
                             error);
    if (!http->server) {
        return HM_IO;
    }
    http->port_is_taken = false;
    hm_module_log(ctx, HM_LOG_INFO, "http listening", "addr=%s tokens=%s",
                  HM_ADDR_TEXT(&http->listens), http->api.permissions ? "yes" : "no");
    return HM_OK;
}

static void on_tick(struct hm_module_ctx *ctx, hm_ms now)
{
    struct http *http = hm_module_state(ctx);
    http->wake_at = HM_NEVER;
    if (now >= http->beat_at) {
        http->beat_at = hm_http_feed_beat(&http->api.feed, now);
        if (http->port_is_taken) {
            HM_LOCAL(hm_buf, error);
            (void)start_server(ctx, &error);
        }
    }
    if (now >= http->sweep_at) {
        http->sweep_at = now + HALF_CLOSE_MS;
        release_left(ctx, now);
    }
    wake_by(ctx, http->beat_at);
    if (http->api.extension_state) {
        bool has_written = false;
        wake_by(ctx, http->api.extension->tick(http->api.extension_state, ctx, &has_written));
        if (has_written) {
            http->unanswered++;
        }
    }
    if (http->queried_count || http->waiting_count) {
        wake_by(ctx, http->sweep_at);
    }
    if (http->waiting_count) {
        release_waiting(ctx);
    }
}

/* ---- lifecycle ---- */

static void on_check(const struct hm_conf_node *section, const struct hm_conf_node *root,
                     struct hm_conf_errors *errors)
{
    hm_http_settings_check(section, root, errors);
    if (section && hm_conf_flag(section, HM_HTTP_EXTENSION) &&
        !hm_http_extension_is_installed(root)) {
        hm_conf_error(errors, &hm_conf_get(section, HM_HTTP_EXTENSION)->origin,
                      "cannot enable http." HM_HTTP_EXTENSION ": module " HM_HTTP_EXTENSION
                      " is not installed. Install the module, or remove the setting");
    }
}

static enum hm_status on_init(struct hm_module_ctx *ctx, const struct hm_conf_node *section,
                              const struct hm_conf_node *root, struct hm_buf *error)
{
    struct http *http = hm_module_state(ctx);
    hm_http_api_init(&http->api);
    http->is_extension_enabled = section && hm_conf_flag(section, HM_HTTP_EXTENSION);
    http->root = root;
    return hm_http_settings_read(&http->settings, section, error);
}

/* Collects the routes, which loads every configured module. This is done only at startup,
 * because `hivemind check-config` initializes nodes from untrusted files. */
static void find_routes(struct hm_module_ctx *ctx)
{
    struct http *http = hm_module_state(ctx);
    HM_LOCAL(hm_buf, complaints);
    http->api.routes = hm_http_role_routes(
        http->root, http->is_extension_enabled ? http->api.extension : NULL, &complaints);
    hm_http_load_control_sides(http->root, &http->api.control_sides);
    http->root = NULL;
    if (complaints.size) {
        hm_module_log(ctx, HM_LOG_WARN, "module routes skipped", "reason=\"%.*s\"",
                      HM_TEXT(complaints));
    }
}

static enum hm_status on_start(struct hm_module_ctx *ctx, struct hm_buf *error)
{
    struct http *http = hm_module_state(ctx);
    if (!hm_module_io(ctx)) {
        return HM_OK;
    }
    HM_LOCAL(hm_buf, why);
    http->api.extension = hm_http_extension_load(http->root, &why);
    if (http->is_extension_enabled && !http->api.extension) {
        hm_buf_printf(error,
                      "cannot enable http." HM_HTTP_EXTENSION
                      ": %.*s. Install the module, or remove the setting",
                      HM_TEXT(why));
        return HM_BAD_CONFIG;
    }
    find_routes(ctx);
    hm_http_api_set_permissions(&http->api, http->settings.permissions);
    http->settings.permissions = NULL;

    if (http->is_extension_enabled) {
        http->api.extension_state = http->api.extension->start(ctx);
    }
    http->api.node = &node_functions;
    http->api.post = hm_module_post;
    http->api.ctx = ctx;
    enum hm_status status = start_server(ctx, error);
    if (status == HM_EXISTS) { /* do not block voting, DNS or VIPs on this port */
        hm_module_log(ctx, HM_LOG_ERROR, "web UI unavailable", "reason=\"%.*s\"", HM_TEXT(*error));
        hm_buf_clear(error);
        http->port_is_taken = true;
        status = HM_OK;
    }
    http->wake_at = HM_NEVER;
    http->beat_at = hm_http_feed_beat(&http->api.feed, hm_module_now(ctx));
    wake_by(ctx, http->api.extension_state ? hm_module_now(ctx) : http->beat_at);
    return status;
}

static void on_reload(struct hm_module_ctx *ctx, const struct hm_conf_node *section,
                      const struct hm_conf_node *)
{
    struct http *http = hm_module_state(ctx);
    struct hm_http_settings settings = {0};
    HM_LOCAL(hm_buf, error);
    enum hm_status status = hm_http_settings_read(&settings, section, &error);
    if (status == HM_OK && !settings.permissions && !hm_addr_is_loopback(&http->listens)) {
        /* The new file must also have another `listen`, which needs a restart. Until then other
         * machines can connect, so the tokens stay. */
        hm_module_log(ctx, HM_LOG_WARN, "tokens kept until restart",
                      "reason=\"this node still listens on a non-loopback address\"");
    } else if (status == HM_OK) {
        hm_http_api_set_permissions(&http->api, settings.permissions);
        hm_http_feed_notify(&http->api.feed, HM_HTTP_FEED_CLOSED);
    } else { /* the file was valid when it was checked a moment ago: the old tokens stay */
        hm_module_log(ctx, HM_LOG_ERROR, "cannot reload tokens", "reason=\"%.*s\"", HM_TEXT(error));
    }
}

static void on_status(struct hm_module_ctx *ctx)
{
    struct http *http = hm_module_state(ctx);
    HM_LOCAL(hm_buf, why);
    if (http->port_is_taken && start_server(ctx, &why) != HM_OK) {
        hm_module_status_field(ctx, "failing http", "%.*s; ss -ltnp sport = :%u", HM_TEXT(why),
                               http->settings.listen.port);
    }
    if (http->server) {
        hm_module_status_field(ctx, "http.listen", "%s", HM_ADDR_TEXT(&http->listens));
        hm_module_status_field(ctx, "http.connections", "%u",
                               hm_http_server_connections(http->server));
        hm_module_status_field(ctx, "http.streams", "%u",
                               atomic_load(&http->api.feed.stream_count));
    }
}

static void on_fini(struct hm_module_ctx *ctx)
{
    struct http *http = hm_module_state(ctx);
    hm_http_server_stop(http->server);
    if (http->api.extension_state) {
        http->api.extension->stop(http->api.extension_state);
    }
    hm_http_api_fini(&http->api);
    hm_http_role_routes_free(http->api.routes);
    hm_http_permissions_free(http->settings.permissions);
    hm_free(http->requested);
    hm_free(http->waiting);
}

static const char *const provided_roles[] = {ROLE, NULL};

extern const struct hm_module hm_http_module;

/* The role consumes the feed `state`, so that it sees every change and answers from its own memory.
 * That costs as much as a copy of the state, which a control node has anyway. Hosts do not push to
 * this role, and `announce` does not wait for it: no module names it in `bootstraps`. */
const struct hm_module hm_http_module = {
    .abi = HM_MODULE_ABI,
    .kind = HM_MODULE_ROLE,
    .name = ROLE,
    .roles = provided_roles,
    .feeds = HM_FEEDS_STATE,
    .schema = &hm_http_schema,
    .state_size = sizeof(struct http),
    .check = on_check,
    .init = on_init,
    .start = on_start,
    .reload = on_reload,
    .change = on_change,
    .event = on_event,
    .tick = on_tick,
    .written = on_answered, /* writes and requests share one id sequence */
    .role_reply = on_answered,
    .status = on_status,
    .fini = on_fini,
};
