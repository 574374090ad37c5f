/* Simulates a client of the name registry. The client registers, releases and looks up names on
 * any node of a simulated cluster, retries each request until it gets a reply, and checks the
 * replies. */
#include "core/base/assert.h"
#include "modules/modules.h"
#include "tests/sim/cluster.h"
#include "tests/sim/run.h"

#include <stdio.h>
#include <string.h>

#define REGISTRARS      3
#define REGISTRAR_NAMES 4
#define LOG_NAME        "role.names"
#define END_CALL        UINT64_MAX /* call id of the final lookups */

/* The period in which a registrar certainly holds a name: from the reply that confirms the
 * registration until the registrar requests the release. */
struct registrar_hold {
    bool certain;
    uint64_t since; /* counts steps of the registry's history */
};

struct registrar {
    struct cluster *cluster;
    size_t number;
    struct hm_id session;
    uint64_t seq;          /* sequence number of the request in flight */
    uint64_t attempt;      /* counts attempts across all requests */
    uint64_t requested_at; /* step at which the request was made */
    int verb;              /* of it */
    size_t name;           /* number of the name in the request */
    bool busy;
    bool stopped;
    uint64_t answered;
    struct registrar_hold holds[REGISTRAR_NAMES];
};

/* The clients of the current run. */
static struct {
    struct registrar registrars[REGISTRARS];
    uint64_t step; /* counts the operations on names */
    size_t checked_count;
} clients;

enum verb { REGISTER, RELEASE, CHECK };

static void send_request(struct registrar *registrar);

/* ---- known owners of names ---- */

static struct hm_bytes name_of(size_t number)
{
    static const char *const names[REGISTRAR_NAMES] = {"ant", "bee", "cat", "dog"};
    return hm_bytes_of_text(names[number]);
}

static struct hm_bytes owner_of(size_t number)
{
    static const char *const owners[REGISTRARS] = {"zero", "one", "two"};
    return hm_bytes_of_text(owners[number]);
}

/* Returns the registrar that has certainly held the name since `step` or earlier, or REGISTRARS
 * if there is none. */
static size_t holder_since(size_t name, uint64_t step)
{
    for (size_t i = 0; i < REGISTRARS; i++) {
        const struct registrar_hold *hold = &clients.registrars[i].holds[name];
        if (hold->certain && hold->since <= step) {
            return i;
        }
    }
    return REGISTRARS;
}

/* Checks a reply that reports `owner` (empty: no owner). A registrar that has held the name
 * since before `step` must be the reported owner. */
static void check_reported_owner(struct registrar *registrar, struct hm_bytes owner, uint64_t step)
{
    struct cluster *cluster = registrar->cluster;
    size_t holder = holder_since(registrar->name, step);
    if (holder < REGISTRARS && !hm_bytes_equal(owner, owner_of(holder))) {
        sim_fail(&cluster->world, "registrar %zu hears that name %zu is '%.*s', but %zu holds it",
                 registrar->number, registrar->name, (int)owner.size, (const char *)owner.data,
                 holder);
    }
}

/* Records a successful registration. No other registrar may hold the name, however recently it
 * registered. */
static void registered(struct registrar *registrar)
{
    check_reported_owner(registrar, owner_of(registrar->number), UINT64_MAX);
    registrar->holds[registrar->name] = (struct registrar_hold){true, ++clients.step};
}

/* ---- requests ---- */

static void retry_request(void *context, uint64_t attempt, struct hm_bytes bytes)
{
    (void)bytes;
    struct registrar *registrar = context;
    if (attempt == registrar->attempt && !registrar->stopped) {
        send_request(registrar);
    }
}

static void schedule_request(struct registrar *registrar, hm_ms max_delay_ms)
{
    struct sim_world *world = &registrar->cluster->world;
    sim_after(world, sim_between(world, 1, max_delay_ms), retry_request, registrar,
              registrar->attempt);
}

static void begin(struct registrar *registrar)
{
    struct sim_world *world = &registrar->cluster->world;
    registrar->busy = true;
    registrar->seq++;
    registrar->name = sim_between(world, 0, REGISTRAR_NAMES - 1);
    registrar->verb = (int)sim_between(world, REGISTER, CHECK);
    registrar->requested_at = ++clients.step;
    if (registrar->verb == RELEASE) {
        registrar->holds[registrar->name].certain = false;
    }
}

static void encode(const struct registrar *registrar, struct hm_buf *out)
{
    struct hm_bytes name = name_of(registrar->name);
    struct hm_bytes owner = owner_of(registrar->number);
    struct hm_message message = {.kind = HM_MSG_names_check, .names_check = {name}};
    if (registrar->verb == REGISTER) {
        message =
            (struct hm_message){.kind = HM_MSG_names_register, .names_register = {name, owner}};
    } else if (registrar->verb == RELEASE) {
        message = (struct hm_message){.kind = HM_MSG_names_release, .names_release = {name, owner}};
    }
    hm_message_encode(out, &message);
}

/* Sends the request to a random node. A stopped or paused node does not reply. */
static void send_request(struct registrar *registrar)
{
    struct cluster *cluster = registrar->cluster;
    struct sim_world *world = &cluster->world;
    struct cluster_node *node = &cluster->nodes[sim_between(world, 0, cluster->count - 1)];
    struct hm_buf body = {0};
    if (!registrar->busy) {
        begin(registrar);
    }
    encode(registrar, &body);
    registrar->attempt++;
    struct hm_message question = {.kind = HM_MSG_log_write,
                                  .log_write = {.call = registrar->attempt,
                                                .name = hm_name_of(LOG_NAME),
                                                .session = registrar->session,
                                                .seq = registrar->seq,
                                                .data = hm_buf_view(&body)}};
    if (registrar->verb == CHECK) {
        question = (struct hm_message){.kind = HM_MSG_log_query,
                                       .log_query = {.call = registrar->attempt,
                                                     .name = hm_name_of(LOG_NAME),
                                                     .data = hm_buf_view(&body)}};
    }
    schedule_request(registrar, 8000);
    if (node->runs && node->paused_until <= world->now) {
        cluster_send_request(node, CLUSTER_WORKLOAD_CONNECTION + registrar->number, &question);
    }
    hm_buf_fini(&body);
}

/* ---- replies ---- */

static struct hm_bytes reported_owner(const struct hm_answer *answer, struct hm_arena *arena)
{
    struct hm_message message;
    return hm_message_decode_only(answer->data, HM_MSG_names_holder, arena, &message) == HM_OK
               ? message.names_holder.item.owner
               : (struct hm_bytes){0};
}

static bool begins_with(struct hm_bytes text, const char *start)
{
    return text.size >= strlen(start) && memcmp(text.data, start, strlen(start)) == 0;
}

/* Processes a reply. Returns false if the request must be retried. */
static bool take(struct registrar *registrar, const struct hm_answer *answer)
{
    struct hm_arena arena = {0};
    struct hm_bytes owner = reported_owner(answer, &arena);
    bool known = true;
    switch (answer->status) {
    case HM_OK:
        if (registrar->verb == REGISTER) {
            registered(registrar);
        } else if (registrar->verb == CHECK) {
            check_reported_owner(registrar, owner, registrar->requested_at);
        }
        break;
    case HM_NAME_TAKEN:
    case HM_DENIED:
        /* A retry may be rejected if the name now has a different owner, or no owner. */
        if (owner.size && hm_bytes_equal(owner, owner_of(registrar->number))) {
            sim_fail(&registrar->cluster->world, "registrar %zu is refused its own name",
                     registrar->number);
        }
        break;
    case HM_NOT_FOUND:
        /* This status is also returned if no node with the role is known yet. */
        if (registrar->verb == CHECK && begins_with(answer->reason, "nobody has registered")) {
            check_reported_owner(registrar, (struct hm_bytes){0}, registrar->requested_at);
        }
        known = registrar->verb != REGISTER;
        break;
    case HM_SESSION_EXPIRED:
    case HM_BAD_ARGUMENT:
        sim_fail(&registrar->cluster->world, "registrar %zu: %s", registrar->number,
                 hm_status_text((enum hm_status)answer->status));
        break;
    default:
        known = false;
        break;
    }
    hm_arena_fini(&arena);
    return known;
}

static void check_registration(struct cluster *cluster, size_t name, const struct hm_answer *answer)
{
    struct hm_arena arena = {0};
    struct hm_bytes owner = reported_owner(answer, &arena);
    size_t holder = holder_since(name, UINT64_MAX);
    if (holder < REGISTRARS && !hm_bytes_equal(owner, owner_of(holder))) {
        sim_fail(&cluster->world, "name %zu is '%.*s' in the end, %zu holds it", name,
                 (int)owner.size, (const char *)owner.data, holder);
    }
    clients.checked_count++;
    hm_arena_fini(&arena);
}

static void registrar_answered(struct cluster *cluster, uint64_t connection, struct hm_bytes bytes)
{
    struct registrar *registrar = &clients.registrars[connection - CLUSTER_WORKLOAD_CONNECTION];
    struct hm_arena arena = {0};
    struct hm_message message;
    if (hm_message_decode_first(bytes, &arena, &message) != HM_OK ||
        message.kind != HM_MSG_answer) {
        sim_fail(&cluster->world, "an answer is none");
    } else if (message.answer.call > END_CALL - REGISTRAR_NAMES) {
        check_registration(cluster, (size_t)(END_CALL - message.answer.call), &message.answer);
    } else if (registrar->busy && message.answer.call == registrar->attempt) {
        sim_trace(&cluster->world, "registrar %zu: verb %d of name %zu: %s", registrar->number,
                  registrar->verb, registrar->name,
                  hm_status_name((enum hm_status)message.answer.status));
        registrar->busy = !take(registrar, &message.answer);
        registrar->answered += !registrar->busy;
        registrar->attempt++;
        schedule_request(registrar, 300);
    }
    hm_arena_fini(&arena);
}

static void registrars_start(struct cluster *cluster)
{
    memset(&clients, 0, sizeof clients);
    struct sim_world *world = &cluster->world;
    for (size_t i = 0; i < REGISTRARS; i++) {
        struct registrar *registrar = &clients.registrars[i];
        registrar->cluster = cluster;
        registrar->number = i;
        /* A version 7 UUID with the client's current time. */
        for (size_t at = 0; at < 6; at++) {
            registrar->session.bytes[at] =
                (uint8_t)((CLUSTER_WALL_START_MS + world->now) >> (40 - 8 * at));
        }
        registrar->session.bytes[15] = (uint8_t)(100 + i);
        schedule_request(registrar, 5000);
    }
}

/* Looks up every name, without waiting for requests in flight. */
static void registrars_check_end(struct cluster *cluster)
{
    for (size_t i = 0; i < REGISTRARS; i++) {
        clients.registrars[i].stopped = true;
        if (clients.registrars[i].answered < 5) {
            sim_fail(&cluster->world, "registrar %zu: only %llu answers", i,
                     (unsigned long long)clients.registrars[i].answered);
        }
        if (clients.registrars[i].busy && clients.registrars[i].verb == RELEASE) {
            clients.registrars[i].holds[clients.registrars[i].name].certain = false;
        }
    }
    for (size_t name = 0; name < REGISTRAR_NAMES && !cluster->world.failed; name++) {
        struct hm_buf body = {0};
        hm_message_encode(&body, &(struct hm_message){.kind = HM_MSG_names_check,
                                                      .names_check = {name_of(name)}});
        cluster_send_request(&cluster->nodes[0], CLUSTER_WORKLOAD_CONNECTION,
                             &(struct hm_message){.kind = HM_MSG_log_query,
                                                  .log_query = {.call = END_CALL - name,
                                                                .name = hm_name_of(LOG_NAME),
                                                                .data = hm_buf_view(&body)}});
        hm_buf_fini(&body);
    }
    cluster_run(cluster, cluster->world.now + 3000);
    if (!cluster->world.failed && clients.checked_count < REGISTRAR_NAMES) {
        sim_fail(&cluster->world, "%zu of %u names are found in the end", clients.checked_count,
                 REGISTRAR_NAMES);
    }
}

static bool run_names(uint64_t seed, bool loud, struct sim_totals *totals, char why[256])
{
    static const struct cluster_workload workload = {.module = &hm_names_module,
                                                     .role = "names",
                                                     .start = registrars_start,
                                                     .receive_reply = registrar_answered,
                                                     .check_end = registrars_check_end};
    return sim_run_workload(&workload, seed, loud, totals, why);
}

static const struct sim_kind kinds[] = {
    {"names", run_names, "events committed", "whole nodes with clients of the name registry"},
    {0},
};

static const struct sim_bug bugs[] = {
    {"name_given_twice", "names", 1},
    {0},
};

const struct sim_suite sim_names_suite = {.kinds = kinds, .bugs = bugs};
