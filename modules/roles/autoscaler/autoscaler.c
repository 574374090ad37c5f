/* The `autoscaler` role, which manages a pool of hosts for a service. It runs user commands to
 * start a host when there are too few or their CPU load is high, and to stop the idlest host
 * when the load is low (docs/how-to/autoscaling.md).
 *
 * Each pool has a record with its latest *order*, a start or stop action. All autoscalers see the
 * same records and committed hosts, and write orders with compare-and-swap. The node that wrote an
 * order runs its command after the commit, so only one command runs, and none without a quorum. */
#include "modules/roles/autoscaler/messages.def"

#include <hivemind/availability.h>
#include <hivemind/control.h>
#include <hivemind/host_requests.h>
#include <hivemind/records.h>

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define SCOPE "autoscaler.orders" /* one record per pool, keyed by the pool's service */
/* Delay of the first evaluation, because the node may still be catching up with the log. */
#define SETTLE_MS     5000u
#define EVALUATE_MS   1000u /* evaluation interval */
#define REEVALUATE_MS 300u  /* evaluation interval after a record has changed */
#define POLL_MS       5000u /* load polling interval */
/* How long the load must stay too high or too low before the pool is scaled. */
#define TREND_MS 60000u
/* Maximum time for an order to start or stop a host; then it has failed. Earlier starts do not
 * shorten this time, because a retry may delete a machine that is still booting. */
#define ORDER_MS  300000u
#define WAIT_MS   60000u /* backoff per consecutive failure */
#define WAITS_MAX 15u
/* A live host that does not serve the service counts as lost after this time. */
#define ABSENT_MS 180000u
#define WRITE_MS  4000u /* timeout for a write, and for the reply to a request */
/* Maximum number of running commands per pool, and also of queued commands. */
#define COMMANDS 8u
#define LOAD_MAX 1000u /* maximum load of one host, in percent */

/* A live host that has served the service. */
struct known_host {
    struct hm_id id;
    hm_ms served_at;
    hm_ms seen_at;
};

struct pool {
    const struct hm_conf_node *settings;
    struct hm_name service;
    /* The pool's current order; its hosts are in `arena`, and only valid during on_tick. */
    struct hm_pool_order order;
    uint64_t index; /* log index of the last change of the pool's record; 0: there is no record */
    struct hm_arena arena;
    hm_ms since; /* when this node saw the last change of the order */
    struct hm_module_runner *runner;
    bool has_run;      /* the order's command has run on this node */
    uint64_t failures; /* the runner's failure count before the order's command ran */
    /* What the committed hosts show. */
    struct hm_name *serving; /* the hosts that serve the service */
    struct known_host *known;
    size_t known_count;
    struct {
        size_t live;     /* number of hosts in `serving` */
        unsigned absent; /* hosts that may return soon, for example after a deployment: their port
                          is closed, or the service is drained or withdrawn */
        bool is_new;     /* a serving host is not listed in the order */
        struct hm_id target; /* the host that the order stops; zero if that host has left */
        bool target_serves;
        unsigned number; /* the highest N of all hosts that are called SERVICE-N */
    } seen;
    /* The load reports of this round. */
    unsigned load; /* sum of the hosts' loads, in percent */
    unsigned report_count;
    unsigned idlest_load;
    struct hm_name idlest;
    int trend; /* 1: the load is too high; -1: one host could be removed */
    hm_ms trend_since;
};

/* A pending load query. */
struct load_query {
    uint64_t call;
    struct pool *pool;
    struct hm_id host;
};

struct autoscaler {
    struct pool *pools;
    size_t pool_count;
    struct load_query *queries;
    size_t query_count;
    bool is_settled;
    hm_ms evaluated_at; /* time of the last evaluation; 0: none yet */
    hm_ms polled_at;
    bool is_braked;
    /* The record keys of the hosts that the next evaluation reads: the hosts that mattered in the
     * last evaluation, and the hosts that have changed since then. Reading all hosts would stall a
     * large cluster's node. */
    struct hm_name *watched;
    size_t watched_count;
    bool has_read_all; /* false: `watched` is incomplete, so the next evaluation reads all hosts */
};

/* ---- orders ---- */

static void read_order(const struct hm_module_ctx *ctx, struct pool *pool)
{
    const struct hm_module_record *record =
        hm_role_record(ctx, SCOPE, hm_name_bytes(&pool->service));
    /* The record may have been deleted, so the next write must not require the old record. */
    if (!record) {
        pool->index = 0;
        pool->order = (struct hm_pool_order){.number = pool->order.number};
        return;
    }
    if (record->index != pool->index) {
        pool->since = hm_module_now(ctx);
        pool->trend = 0;
        pool->has_run = false;
    }
    pool->index = record->index;
    hm_arena_clear(&pool->arena);
    if (!hm_pool_order_decode(record->value, &pool->arena, &pool->order)) {
        pool->order = (struct hm_pool_order){0};
    }
}

/* Writes an order owned by this node, with compare-and-swap. The write also fails after an
 * earlier write that is not yet visible here. */
static void write_order(struct hm_module_ctx *ctx, struct pool *pool, struct hm_pool_order *order)
{
    HM_LOCAL(hm_buf, value);
    order->owner = hm_module_node_id(ctx);
    hm_pool_order_encode(order, &value);
    (void)hm_role_write(ctx, SCOPE, hm_name_bytes(&pool->service), pool->index, hm_buf_view(&value),
                        WRITE_MS);
}

/* Sends a request to a host. Returns the request id, or 0 on failure. */
static uint64_t send_to_host(struct hm_module_ctx *ctx, const struct hm_id *host, uint32_t number)
{
    struct hm_outgoing_request request = {"host", *host, number, {0}, WRITE_MS};
    uint64_t call;
    return hm_module_request(ctx, &request, &call) == HM_OK ? call : 0;
}

/* Runs the command of this node's order. For a stop, call this once the host is drained. */
static void execute_order(struct hm_module_ctx *ctx, struct pool *pool)
{
    const struct hm_pool_order *order = &pool->order;
    const char *path = hm_conf_text(pool->settings, order->stop ? "stop" : "start");
    struct hm_bytes host =
        order->stop && order->hosts_count ? hm_name_bytes(order->hosts) : (struct hm_bytes){0};
    if (order->stop && !(host.size && hm_name_is_label(order->hosts))) {
        return; /* invalid host name from another autoscaler: let the order time out */
    }
    char number[16];
    char try[16];
    snprintf(number, sizeof number, "%u", order->number);
    snprintf(try, sizeof try, "%u", order->failures + 1);
    struct hm_module_variable variables[] = {{"HIVEMIND_ORDER", hm_bytes_of_text(number)},
                                             {"HIVEMIND_TRY", hm_bytes_of_text(try)},
                                             {"HIVEMIND_SERVICE", hm_name_bytes(&pool->service)},
                                             {"HIVEMIND_HOST", host}};
    if (pool->seen.target_serves) {
        (void)send_to_host(ctx, &pool->seen.target, HM_HOST_DRAIN);
    } else if (!pool->has_run) {
        pool->has_run = true;
        pool->failures = hm_module_runner_failures(pool->runner);
        hm_module_log(ctx, HM_LOG_INFO, "order", "number=%u service=%s command=%s host=%.*s",
                      order->number, pool->service.text, path, HM_TEXT(host));
        (void)hm_module_runner_run(
            pool->runner, &(struct hm_module_command){path, variables, HM_COUNT(variables), {0}});
    }
}

static bool lacks_hosts(const struct pool *pool)
{
    return pool->seen.live + pool->seen.absent < (unsigned)hm_conf_integer(pool->settings, "min");
}

/* Turns `next` from the last order into the next order, and returns true if the pool needs one.
 * A failed start is retried with the same number, because its machine may exist without having
 * joined. */
static bool is_needed(struct pool *pool, hm_ms now, struct hm_pool_order *next)
{
    unsigned min = (unsigned)hm_conf_integer(pool->settings, "min");
    unsigned max = (unsigned)hm_conf_integer(pool->settings, "max");
    int trend = now >= pool->trend_since + TREND_MS ? pool->trend : 0;
    bool has_failed = !hm_id_is_none(&pool->seen.target); /* retry the failed stop */
    bool was_stop = next->stop;
    if (lacks_hosts(pool) || (trend > 0 && pool->seen.live + pool->seen.absent < max)) {
        next->stop = false;
        next->hosts = pool->serving;
        next->hosts_count = (uint32_t)hm_min(pool->seen.live, (size_t)HM_POOL_HOSTS_MAX);
    } else if (trend < 0 && !has_failed && pool->seen.live > min && pool->idlest.size) {
        next->stop = true;
        next->hosts = &pool->idlest;
        next->hosts_count = 1;
    } else if (trend >= 0 || !has_failed) {
        return false;
    }
    if (next->stop != was_stop) {
        next->failures = 0;
    }
    if (next->stop || !next->failures) { /* the record may have come from a backup */
        next->number = hm_max(next->number, pool->seen.number) + 1;
    }
    next->open = true;
    return now >= pool->since + hm_min(next->failures, WAITS_MAX) * WAIT_MS;
}

static void manage_pool(struct hm_module_ctx *ctx, struct pool *pool, hm_ms now)
{
    struct hm_pool_order next = pool->order;
    struct hm_id own = hm_module_node_id(ctx);
    const struct hm_module_member *member = hm_module_find_member(ctx, &next.owner);
    if (next.stop && lacks_hosts(pool)) {
        next.open = false; /* a slow stop does not block a start */
    }
    bool is_done = next.stop ? hm_id_is_none(&pool->seen.target) : pool->seen.is_new;
    /* An order that has already timed out may still complete. */
    if (is_done && (next.open || next.failures)) {
        next.open = false;
        next.failures = 0;
    } else if (!next.open) {
        if (!is_needed(pool, now, &next)) {
            return;
        }
    } else if (now >= pool->since + ORDER_MS ||
               (pool->has_run && hm_module_runner_failures(pool->runner) > pool->failures)) {
        next.open = false;
        next.failures++;
    } else if (member && hm_module_member_has_role(member, "autoscaler")) {
        if (hm_id_equal(&next.owner, &own)) {
            execute_order(ctx, pool);
        }
        return;
    } /* otherwise the owner's autoscaler was removed, and this node retries the order */
    write_order(ctx, pool, &next);
}

/* ---- host state ---- */

/* Finds a host that was seen before, or adds it as one that has just served. */
static struct known_host *find_known(struct pool *pool, const struct hm_id *id, bool adds,
                                     hm_ms now)
{
    struct known_host *found =
        HM_FIND(pool->known, pool->known_count, known, hm_id_equal(&known->id, id));
    if (!found && adds) {
        found = &HM_APPEND(pool->known, pool->known_count);
        *found = (struct known_host){*id, now, now};
    }
    return found;
}

/* Returns true for hosts that must never be stopped, even by a forged order. */
static bool is_protected(const struct hm_module_member *host)
{
    return host &&
           (hm_module_member_has_role(host, "control") || hm_module_member_has_role(host, "store"));
}

static void visit_host(void *context, const struct hm_module_committed_host *host)
{
    struct hm_module_ctx *ctx = context;
    struct autoscaler *all = hm_module_state(ctx);
    bool matters = host->braked;
    all->is_braked |= host->braked;
    HM_EACH(all->pools, all->pool_count, pool) {
        char digits[10];
        size_t size = pool->service.size;
        /* The format avoids %u, which would accept a sign. */
        if (strncasecmp(host->name->text, pool->service.text, size) == 0 &&
            sscanf(host->name->text + size, "-%9[0-9]", digits) == 1) {
            unsigned number = (unsigned)strtoul(digits, NULL, 10);
            pool->seen.number = hm_max(pool->seen.number, number);
            matters = true;
        }
        bool has_service = HM_FIND(host->instances, host->instance_count, one,
                                   hm_name_equal_nocase(one->service, &pool->service));
        bool serves = HM_FIND(host->instances, host->instance_count, one,
                              one->served && hm_name_equal_nocase(one->service, &pool->service));
        struct known_host *known = find_known(pool, &host->id, has_service, all->evaluated_at);
        if (known) {
            known->seen_at = all->evaluated_at;
            if (serves) {
                known->served_at = all->evaluated_at;
            }
        }
        bool is_named = HM_FIND(pool->order.hosts, pool->order.hosts_count, one,
                                hm_name_equal(one, host->name));
        bool is_to_stop = is_named && pool->order.stop;
        matters |= known || is_named;
        if (is_to_stop && !is_protected(hm_module_find_member(ctx, &host->id))) {
            pool->seen.target = host->id;
            pool->seen.target_serves = serves;
        }
        if (serves) {
            HM_APPEND(pool->serving, pool->seen.live) = *host->name;
            pool->seen.is_new |= !is_named;
        } else if (known && !is_to_stop && all->evaluated_at < known->served_at + ABSENT_MS) {
            pool->seen.absent++;
        }
        if (serves && all->polled_at == all->evaluated_at) {
            HM_APPEND(all->queries, all->query_count) =
                (struct load_query){send_to_host(ctx, &host->id, HM_HOST_LOAD), pool, host->id};
        }
    }
    if (matters) {
        HM_APPEND(all->watched, all->watched_count) = hm_name_of(HM_ID_TEXT(&host->id));
    }
}

static int compare_keys(const void *left, const void *right)
{
    return strcmp(((const struct hm_name *)left)->text, ((const struct hm_name *)right)->text);
}

/* Calls visit_host for the hosts that may matter, in the order of their keys. */
static void visit_hosts(struct hm_module_ctx *ctx, struct autoscaler *all)
{
    HM_AUTO_FREE struct hm_name *keys = all->watched;
    size_t count = all->watched_count;
    all->watched = NULL;
    all->watched_count = 0;
    if (!all->has_read_all) {
        all->has_read_all = true;
        hm_module_committed_hosts(ctx, visit_host, ctx);
        return;
    }
    HM_SORT(keys, count, compare_keys);
    for (size_t i = 0; i < count; i++) {
        if (i == 0 || !hm_name_equal(&keys[i - 1], &keys[i])) {
            (void)hm_module_committed_host(ctx, hm_name_bytes(&keys[i]), visit_host, ctx);
        }
    }
}

/* State for checking that another host can take over each service of `host`. */
struct replacement_search {
    const struct hm_module_ctx *ctx;
    const struct hm_name *host;
    bool has_vips; /* the host has the vip role, so its replacement needs it too */
    bool is_found;
    bool is_missing; /* at least one of the host's services has no replacement */
};

static void visit_replacement(void *context, const struct hm_module_instance *instance)
{
    struct replacement_search *other = context;
    struct hm_name name = hm_name_lower(instance->host);
    other->is_found |= instance->served && !hm_name_equal_nocase(&name, other->host) &&
                       (!other->has_vips || hm_role_has_member(other->ctx, "vip", &name));
}

static void visit_service(void *context, const struct hm_module_instance *instance)
{
    struct replacement_search *other = context;
    other->is_found = !instance->served;
    hm_module_instances(other->ctx, instance->service, visit_replacement, other);
    other->is_missing |= !other->is_found;
}

/* Returns false for control nodes, store nodes, a host without which a service or site would become
 * unavailable, the last host that DNS returns for any service, and the last host that can hold a
 * service's VIPs. */
static bool may_stop(const struct hm_module_ctx *ctx, const struct hm_module_member *host)
{
    struct replacement_search other = {
        .ctx = ctx, .host = &host->name, .has_vips = hm_module_member_has_role(host, "vip")};
    hm_module_host_instances(ctx, &host->name, visit_service, &other);
    return !other.is_missing && !is_protected(host) && !hm_module_is_host_needed(ctx, &host->id);
}

static void on_reply(struct hm_module_ctx *ctx, uint64_t call, const struct hm_reply *reply)
{
    const struct autoscaler *all = hm_module_state(ctx);
    struct hm_host_load report;
    const struct load_query *query =
        HM_FIND(all->queries, all->query_count, one, one->call == call);
    if (!query || reply->status != HM_OK || !hm_host_load_decode(reply->body, NULL, &report)) {
        return;
    }
    unsigned load = report.percent;
    struct pool *pool = query->pool;
    const struct hm_module_member *host = hm_module_find_member(ctx, &query->host);
    if (pool->report_count++ == 0) {
        pool->load = 0;
        pool->idlest = (struct hm_name){0};
    }
    pool->load += hm_min(load, LOAD_MAX);
    if (host && (!pool->idlest.size || load < pool->idlest_load) && may_stop(ctx, host)) {
        pool->idlest = host->name;
        pool->idlest_load = load;
    }
}

/* Updates the load trend at the end of a polling round. */
static void update_trend(struct pool *pool, hm_ms now)
{
    unsigned wanted = (unsigned)hm_conf_integer(pool->settings, "load") * pool->report_count;
    int trend = 0;
    if (wanted && pool->load > wanted) {
        trend = 1;
    } else if (2 * pool->load < wanted) {
        trend = -1;
    }
    if (trend != pool->trend) {
        pool->trend_since = now;
    }
    pool->trend = trend;
    pool->report_count = 0;
}

static void on_tick(struct hm_module_ctx *ctx, hm_ms now)
{
    struct autoscaler *all = hm_module_state(ctx);
    hm_module_wake(ctx, now + (all->is_settled ? EVALUATE_MS : SETTLE_MS));
    if (!all->is_settled || !hm_module_has_state(ctx) || hm_module_state_as_of(ctx)) {
        all->is_settled = true;
        all->has_read_all = false;
        return;
    }
    all->evaluated_at = now;
    if (now >= all->polled_at + POLL_MS) {
        all->polled_at = now;
    }
    all->is_braked = false;
    if (all->polled_at == now) {
        all->query_count = 0;
    }
    for (size_t i = 0; i < all->pool_count; i++) {
        read_order(ctx, &all->pools[i]);
        memset(&all->pools[i].seen, 0, sizeof all->pools[i].seen);
        if (all->polled_at == now) {
            update_trend(&all->pools[i], now);
        }
    }
    visit_hosts(ctx, all);
    HM_EACH(all->pools, all->pool_count, pool) {
        /* Others have left, or failed. */
        HM_FILTER(pool->known, pool->known_count, known, known->seen_at == now);
        if (!all->is_braked) {
            manage_pool(ctx, pool, now);
        }
    }
}

static void on_change(struct hm_module_ctx *ctx, const struct hm_change_note *note)
{
    struct autoscaler *all = hm_module_state(ctx);
    bool is_host = hm_name_is(&note->scope, HM_SCOPE_HOSTS) ||
                   hm_name_is(&note->scope, HM_SCOPE_HOST_ADDRESSES);
    struct hm_name key;
    if (note->kind == HM_CHANGE_ALL || note->kind == HM_CHANGE_INVALIDATED) {
        all->has_read_all = false;
    } else if (is_host && all->has_read_all &&
               hm_name_set(&key, (const char *)note->key.data, note->key.size)) {
        HM_APPEND(all->watched, all->watched_count) = key;
    }
    if (note->kind == HM_CHANGE_RECORD && all->evaluated_at) {
        hm_module_wake(ctx,
                       all->evaluated_at + (hm_name_is(&note->scope, SCOPE) ? 0 : REEVALUATE_MS));
    }
}

static void on_status(struct hm_module_ctx *ctx)
{
    const struct autoscaler *all = hm_module_state(ctx);
    HM_EACH(all->pools, all->pool_count, pool) {
        char key[HM_NAME_MAX + 16];
        snprintf(key, sizeof key, "pool %s", pool->service.text);
        hm_module_status_field(ctx, key, "hosts=%zu order=%u %s", pool->seen.live,
                               pool->order.number, pool->order.open ? "open" : "ended");
        /* Check the commands now. They may first run when a host has died, which is too late to
         * find an error. */
        const char *path = hm_conf_text(pool->settings, "start");
        if (access(path, X_OK) == 0) {
            path = hm_conf_text(pool->settings, "stop");
        }
        const char *why = access(path, X_OK) == 0 ? NULL : strerror(errno);
        snprintf(key, sizeof key, "failing pool %s", pool->service.text);
        if (pool->order.failures) {
            hm_module_status_field(
                ctx, key,
                "the last start or stop command failed or timed out; journalctl -u "
                "hivemind -g command  # on each autoscaler");
        } else if (why) {
            hm_module_status_field(ctx, key, "this node cannot run %s: %s; ls -l %s", path, why,
                                   path);
        }
    }
}

/* ---- settings ---- */

#define NUMBER(word, text) \
    {.name = word, .type = HM_CONF_INTEGER, .min = 1, .max = 1000, .help = text}
static const struct hm_conf_key pool_keys[] = {
    {"service", HM_CONF_SERVICE, .required = true,
     .help = "service that the hosts of the pool run"},
    NUMBER("min", "minimum number of hosts; below it, hosts are started one at a time"),
    NUMBER("max", "maximum number of hosts when scaling up on load"),
    NUMBER("load", "average CPU load, in percent, above which a host is started; below half of "
                   "this value, the least loaded host is stopped"),
    {"start", HM_CONF_PATH, .required = true, .help = "command that starts a host"},
    {"stop", HM_CONF_PATH, .required = true, .help = "command that stops a host"},
};
static const struct hm_conf_schema pool_schema = {pool_keys, HM_COUNT(pool_keys),
                                                  "A pool of hosts that run one service."};
static const struct hm_conf_key keys[] = {
    {"pools", HM_CONF_MAP, HM_CONF_LIST, .child = &pool_schema, .required = true,
     .help = "pools of hosts to scale; must be the same on all autoscalers"},
};
static const struct hm_conf_schema schema = {keys, 1, "Starts and stops hosts."};

static void check_programs(const struct hm_conf_node *section, const struct hm_conf_node *,
                           struct hm_conf_errors *errors)
{
    const struct hm_conf_node *first = hm_conf_first(section, "pools");
    for (const struct hm_conf_node *pool = first; pool; pool = pool->next) {
        const char *service = hm_conf_text(pool, "service");
        for (const struct hm_conf_node *other = first; other != pool; other = other->next) {
            if (strcasecmp(hm_conf_text(other, "service"), service) == 0) {
                hm_conf_error(errors, &pool->origin,
                              "service %s already has a pool: remove the duplicate", service);
            }
        }
        int64_t min = hm_conf_integer(pool, "min");
        int64_t max = hm_conf_integer(pool, "max");
        if (max && max < min) {
            hm_conf_error(errors, &pool->origin, "`max` (%d) must not be less than `min` (%d)",
                          (int)max, (int)min);
        } else if (!min && !(max && hm_conf_integer(pool, "load"))) {
            hm_conf_error(
                errors, &pool->origin,
                "this pool would never start a host: set `min`, or both `max` and `load`");
        }
    }
}

static enum hm_status on_init(struct hm_module_ctx *ctx, const struct hm_conf_node *section,
                              const struct hm_conf_node *, struct hm_buf *)
{
    struct autoscaler *all = hm_module_state(ctx);
    const struct hm_conf_node *pools = hm_conf_get(section, "pools");
    hm_module_wake(ctx, 0);
    all->pools = hm_alloc(pools->count, sizeof *all->pools);
    for (const struct hm_conf_node *node = pools->first; node; node = node->next) {
        all->pools[all->pool_count++] =
            (struct pool){.settings = node,
                          .service = hm_name_of(hm_conf_text(node, "service")),
                          .runner = hm_module_runner_new(ctx, COMMANDS, COMMANDS)};
    }
    return HM_OK;
}

static void on_fini(struct hm_module_ctx *ctx)
{
    struct autoscaler *all = hm_module_state(ctx);
    for (size_t i = 0; i < all->pool_count; i++) {
        hm_arena_fini(&all->pools[i].arena);
        hm_free(all->pools[i].serving);
        hm_free(all->pools[i].known);
        hm_module_runner_free(all->pools[i].runner);
    }
    hm_free(all->queries);
    hm_free(all->watched);
    hm_free(all->pools);
}

static const char *const provided_roles[] = {"autoscaler", NULL};

const struct hm_module hm_autoscaler_module = {
    .abi = HM_MODULE_ABI,
    .kind = HM_MODULE_ROLE,
    .name = "autoscaler",
    .roles = provided_roles,
    .tracked_roles = provided_roles,
    .feeds = HM_FEEDS_STATE,
    .schema = &schema,
    .state_size = sizeof(struct autoscaler),
    .check = check_programs,
    .init = on_init,
    .change = on_change,
    .tick = on_tick,
    .status = on_status,
    .fini = on_fini,
    .role_reply = on_reply,
};

/* ---- the control side ---- */

static void describe_order(struct hm_bytes, struct hm_bytes value, struct hm_buf *out)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_pool_order order;
    if (!hm_pool_order_decode(value, &arena, &order)) {
        return;
    }
    const char *state = "has ended";
    if (order.open) {
        state = "is open";
    } else if (order.failures) {
        state = "has failed";
    }
    hm_buf_printf(out, "order %u to %s %s %s", order.number, order.stop ? "stop" : "start",
                  order.stop && order.hosts_count ? order.hosts->text : "a host", state);
}

static const struct hm_scope_rules scopes[] = {{.name = SCOPE, .describe = describe_order}, {0}};

const struct hm_control_hooks hm_autoscaler_control_hooks = {
    .abi = HM_ABI, .role = "autoscaler", .scopes = scopes};
