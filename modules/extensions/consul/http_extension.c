/* Connects the Consul-compatible API to the `http` role. */
#include "core/base/release.h"
#include "modules/extensions/consul/catalog.h"
#include "modules/extensions/consul/consul.h"
#include "modules/extensions/consul/records.h"
#include <hivemind/system.h>

#include <stdio.h>
#include <stdlib.h>

#define INDEX_FILE "consul_index"
/* The stored limit is this far above the latest index, and a restarted node begins at the limit.
 * One write per minute is therefore enough. */
#define INDEX_AHEAD 60000u

static const struct hm_http_route *const tables[] = {hm_consul_reads, hm_consul_agent,
                                                     hm_consul_checks, hm_consul_keys, NULL};

/* ---- on the node's thread ---- */

/* Returns the index for the current change. An upper bound is persisted before clients see the
 * index, so that indexes keep increasing after a restart, even if the clock went back. */
static uint64_t next_index(struct hm_consul *consul, struct hm_module_ctx *ctx)
{
    uint64_t next = hm_max(atomic_load(&consul->indexes.latest) + 1, hm_wall_ms());
    if (next > consul->index_limit) {
        HM_LOCAL(hm_buf, text);
        consul->index_limit = next + INDEX_AHEAD;
        hm_buf_printf(&text, "%llu", (unsigned long long)consul->index_limit);
        hm_module_save_file(ctx, INDEX_FILE, hm_buf_view(&text));
    }
    return next;
}

/* Starts the indexes above every index that this node returned before its restart. */
static void begin_indexes(struct hm_consul *consul, struct hm_module_ctx *ctx)
{
    char text[24];
    (void)hm_text_copy(hm_module_load_file(ctx, INDEX_FILE), text, sizeof text);
    consul->index_limit = strtoull(text, NULL, 10);
    atomic_store(&consul->indexes.latest, consul->index_limit);
    hm_consul_indexes_raise_all(&consul->indexes, next_index(consul, ctx));
}

static void raise_index(struct hm_consul *consul, struct hm_module_ctx *ctx,
                        const struct hm_change_note *note)
{
    struct hm_consul_indexes *indexes = &consul->indexes;
    switch (note->kind) {
    case HM_CHANGE_SERVICE:
        hm_consul_indexes_raise(indexes, &note->name, next_index(consul, ctx));
        break;
    case HM_CHANGE_HOST:
        hm_consul_indexes_raise(indexes, NULL, next_index(consul, ctx));
        break;
    case HM_CHANGE_MEMBERS:
        hm_consul_indexes_raise_nodes(indexes, next_index(consul, ctx));
        break;
    case HM_CHANGE_ALL:
    case HM_CHANGE_INVALIDATED:
        hm_consul_indexes_raise_all(indexes, next_index(consul, ctx));
        break;
    case HM_CHANGE_VHOST: /* Consul has no virtual hosts */
    case HM_CHANGE_RECORD:
        break;
    }
}

/* Wakes the blocking queries for keys. */
static void track_keys(struct hm_consul *consul, struct hm_module_ctx *ctx,
                       const struct hm_change_note *note)
{
    const struct hm_records *records = hm_module_records(ctx);
    if (note->kind != HM_CHANGE_RECORD || !hm_records_find(records, &note->scope, note->key)) {
        consul->deletion_index = hm_module_index(ctx);
    }
    atomic_store(&consul->keys_version, hm_consul_keys_version(records));
}

static void on_change(void *state, struct hm_module_ctx *ctx, const struct hm_change_note *note)
{
    struct hm_consul *consul = state;
    if (note->kind == HM_CHANGE_ALL ||
        (note->kind == HM_CHANGE_RECORD && hm_consul_keys_is_own_scope(&note->scope))) {
        track_keys(consul, ctx, note);
    }
    hm_machine_names_update(&consul->names, ctx, note);
    raise_index(consul, ctx, note);
}

static void *on_start(struct hm_module_ctx *ctx)
{
    struct hm_consul *consul = hm_alloc(1, sizeof *consul);
    consul->address = *hm_module_address(ctx);
    hm_machine_names_init(&consul->names);
    consul->names.node = *hm_module_name(ctx);
    begin_indexes(consul, ctx);
    hm_boot_sessions_init(&consul->boot_sessions, ctx);
    on_change(consul, ctx, &(struct hm_change_note){.kind = HM_CHANGE_ALL});
    return consul;
}

static hm_ms on_tick(void *state, struct hm_module_ctx *ctx, bool *has_written)
{
    struct hm_consul *consul = state;
    return hm_boot_sessions_tick(&consul->boot_sessions, ctx, has_written);
}

static void on_stop(void *state)
{
    struct hm_consul *consul = state;
    hm_machine_names_fini(&consul->names);
    hm_free(consul);
}

/* ---- on the HTTP thread ---- */

/* Returns the size of the longest fixed part of a route that `target` begins with and that a
 * parameter follows, or 0. */
static size_t find_parameter(const char *target)
{
    size_t longest = 0;
    for (size_t i = 0; tables[i]; i++) {
        for (const struct hm_http_route *route = tables[i]; route->method; route++) {
            size_t head = strcspn(route->path, "{");
            if (route->path[head] && strncmp(target, route->path, head) == 0) {
                longest = hm_max(longest, head);
            }
        }
    }
    return longest;
}

/* Clients do not escape the slashes in a key, a service ID or a check ID, and they send the raw
 * output of commands in `note` and `reason`. */
static struct hm_http_target_syntax syntax_of(const char *target)
{
    static const char *const free_text_parameters[] = {"note", "reason", NULL};
    bool has_key = strncmp(target, "/v1/kv/", strlen("/v1/kv/")) == 0;
    bool has_id = strncmp(target, "/v1/agent/", strlen("/v1/agent/")) == 0;
    size_t head = has_key || has_id ? find_parameter(target) : 0;
    return (struct hm_http_target_syntax){.last = head ? target + head : NULL,
                                          .last_may_be_empty = has_key,
                                          .free_text_parameters = free_text_parameters};
}

static struct hm_http_watch watch_of(void *state, char *target, bool may_wait)
{
    struct hm_consul *consul = state;
    struct hm_http_watch watch = {.index = hm_consul_indexes_of(&consul->indexes, target)};
    if (watch.index && may_wait) {
        struct hm_consul_blocking blocking = hm_consul_blocking_extract(target);
        /* An index above this node's latest index comes from another node, or from before a data
         * loss. The client's state is unknown, so respond immediately. */
        watch.after_index =
            blocking.index <= atomic_load(&consul->indexes.latest) ? blocking.index : 0;
        watch.wait_ms = blocking.wait_ms;
    }
    return watch;
}

static void add_index(struct MHD_Response *response, uint64_t index)
{
    char text[24];
    snprintf(text, sizeof text, "%llu", (unsigned long long)index);
    hm_http_response_header(response, "X-Consul-Index", text);
    /* Java's consul-client does not watch services without this header. */
    hm_http_response_header(response, "X-Consul-KnownLeader", "true");
}

/* Consul clients retry only after a closed connection or status 500; any other error makes them
 * give up their lock or leadership. They interpret 401 as "ACLs are disabled". */
static unsigned map_status(unsigned status)
{
    if (status == 401) {
        return 403;
    }
    return status >= 429 && status != 501 ? 500 : status;
}

const struct hm_http_extension hm_consul_extension = {
    .release = HM_VERSION,
    .prefix = "/v1",
    .tables = tables,
    .token_header = "X-Consul-Token",
    .unsupported = "this Consul API endpoint is not supported; see `hivemind help consul`",
    .disabled = "the Consul API is disabled on this node; set `http: {consul: yes}` "
                "in its configuration file and restart the node",
    .start = on_start,
    .change = on_change,
    .tick = on_tick,
    .stop = on_stop,
    .syntax_of = syntax_of,
    .watch_of = watch_of,
    .add_index = add_index,
    .map_status = map_status,
};

extern const struct hm_http_routes hm_consul_http_routes;

const struct hm_http_routes hm_consul_http_routes = {.abi = HM_ABI,
                                                     .internal = &hm_consul_extension};
