/* The role `phantoms` gives real nodes the members and the catalog of a large cluster; see
 * phantoms.py. A phantom is a member with role host that has no process.
 *
 * On the leader, the role commits the authorization record, the join and the services of each
 * phantom, as the requests of a real host would, and discards all failure reports. On every node,
 * the role acknowledges the probes of phantoms, so that the node does not consider itself
 * partitioned. */
#include "core/crypto/node_key.h"
#include "core/node/control/member_removal.h"
#include "core/node/control/proposals.h"
#include "core/wire/feature.h"

#include <hivemind/module.h>

#include <string.h>

#define NAME_PREFIX     "phantom-"
#define TICK_MS         20u
#define BATCH_HOSTS     50u   /* phantoms whose requests are in the log at the same time */
#define BATCH_RETRY_MS  5000u /* a batch is lost if the leader changes */
#define GROUP_HOSTS     20u   /* instances of each service except `web` */
#define BURST_MAX       50u   /* changes in one tick */
#define FIRST_PORT      8000u
#define PHANTOM_PORT    9u /* the discard port, on which no test listens */
#define WEIGHT          100u
#define SERVICES_MAX    1024u
#define PHANTOMS_MAX    16000u
#define CHANGE_RATE_MAX 10000u

struct phantoms {
    uint32_t host_count;
    uint32_t service_count; /* per host */
    uint32_t failing_count; /* the first phantoms have a failing instance of `web` */
    uint32_t changes_per_s;
    uint32_t committed_count; /* the first phantoms have their services */
    uint32_t proposed_count;  /* committed_count <= proposed_count <= host_count */
    hm_ms proposed_at;
    hm_ms changed_at;
    uint64_t change_count;
};

struct phantom {
    uint32_t number;
    uint8_t public_key[HM_PUBLIC_KEY_BYTES];
    struct hm_id id;
};

static struct phantom make_phantom(uint32_t number)
{
    struct phantom phantom = {.number = number};
    snprintf((char *)phantom.public_key, sizeof phantom.public_key, NAME_PREFIX "%u", number);
    phantom.id = hm_key_id_of_public(phantom.public_key);
    /* The random part of a node ID. Real nodes sort first, so a connectivity test prefers them. */
    memset(phantom.id.bytes, UINT8_MAX, 4);
    return phantom;
}

__attribute__((format(printf, 1, 2))) static struct hm_name format_name(const char *format, ...)
{
    char text[HM_NAME_MAX + 1];
    HM_FORMAT(text, format);
    return hm_name_of(text);
}

/* ---- on the leader ---- */

/* A rejected proposal is ignored: load_hosts repeats a batch that is not committed. */
static void propose_request(struct hm_node *node, const struct hm_id *session,
                            const struct hm_message *request)
{
    HM_LOCAL(hm_buf, body);
    hm_message_encode(&body, request);
    (void)!hm_proposals_propose(node, session, 0, hm_buf_view(&body),
                                &(struct hm_pending_proposal){0});
}

static void propose_member(struct hm_node *node, const struct phantom *phantom)
{
    struct hm_label role = {hm_name_of("host")};
    const struct hm_member member = {.id = phantom->id,
                                     .name = format_name(NAME_PREFIX "%u", phantom->number),
                                     .addr = {.family = 4,
                                              .ip = {127, 77, (uint8_t)(phantom->number / 250),
                                                     (uint8_t)(phantom->number % 250 + 1)},
                                              .port = PHANTOM_PORT},
                                     .roles = &role,
                                     .roles_count = 1,
                                     .boot = 1,
                                     .feature = HM_FEATURE_LEVEL};
    const struct hm_endorsement endorsement = {
        .kind = HM_ENDORSEMENT_ROOT,
        .key = hm_key_id_in(&phantom->id),
        .public_key = {phantom->public_key, sizeof phantom->public_key}};
    propose_request(node, &node->id,
                    &HM_MSG(request_admit, .endorsement = endorsement, .member = member));
    propose_request(node, &phantom->id, &HM_MSG(request_join, .member = member));
}

/* Proposes the services of a phantom. Unless `change` is 0, the service at index `changed` gets the
 * tag "change=CHANGE". */
static void propose_services(struct hm_module_ctx *ctx, const struct phantom *phantom,
                             uint64_t change, uint32_t changed)
{
    const struct phantoms *phantoms = hm_module_state(ctx);
    HM_AUTO_FREE struct hm_service *services = hm_alloc(phantoms->service_count, sizeof *services);
    struct hm_label tag = {format_name("change=%llu", (unsigned long long)change)};
    for (uint32_t i = 0; i < phantoms->service_count; i++) {
        bool is_failing = i == 0 && phantom->number < phantoms->failing_count;
        services[i] = (struct hm_service){
            .name = i ? format_name("s%u-%u", phantom->number / GROUP_HOSTS, i) : hm_name_of("web"),
            .port = (uint16_t)(FIRST_PORT + i),
            .weight = WEIGHT,
            .tags = &tag,
            .tags_count = change && i == changed,
            .checked = true,
            .health = is_failing ? HM_HEALTH_FAILING : HM_HEALTH_PASSING};
    }
    HM_LOCAL(hm_buf, config);
    hm_message_encode(&config, &HM_MSG(host_config, .services = services,
                                       .services_count = phantoms->service_count));
    propose_request(
        ctx->node, &phantom->id,
        &HM_MSG(request_host, .state = {phantom->id, {1, change + 1}, hm_buf_view(&config)}));
}

static bool has_services(const struct hm_node *node, uint32_t number)
{
    struct phantom phantom = make_phantom(number);
    return hm_records_of_host(&node->view->records, HM_SCOPE_HOSTS, &phantom.id) != NULL;
}

/* Proposes the next batch of phantoms when the previous batch is committed. */
static void load_hosts(struct hm_module_ctx *ctx, hm_ms now)
{
    struct phantoms *phantoms = hm_module_state(ctx);
    while (phantoms->committed_count < phantoms->host_count &&
           has_services(ctx->node, phantoms->committed_count)) {
        phantoms->committed_count++;
    }
    if (phantoms->committed_count < phantoms->proposed_count &&
        now < phantoms->proposed_at + BATCH_RETRY_MS) {
        return;
    }
    phantoms->proposed_count =
        hm_min(phantoms->committed_count + BATCH_HOSTS, phantoms->host_count);
    phantoms->proposed_at = now;
    for (uint32_t number = phantoms->committed_count; number < phantoms->proposed_count; number++) {
        struct phantom phantom = make_phantom(number);
        propose_member(ctx->node, &phantom);
        propose_services(ctx, &phantom, 0, 0);
    }
}

/* Changes a tag of uniformly chosen instances, at the configured rate. */
static void change_instances(struct hm_module_ctx *ctx, hm_ms now)
{
    struct phantoms *phantoms = hm_module_state(ctx);
    uint64_t rate = phantoms->committed_count ? phantoms->changes_per_s : 0;
    uint64_t due_count = now * rate / 1000 - phantoms->changed_at * rate / 1000;
    phantoms->changed_at = now;
    for (uint64_t i = 0; i < hm_min(due_count, BURST_MAX); i++) {
        struct hm_random *random = &ctx->node->random;
        struct phantom phantom =
            make_phantom((uint32_t)hm_random_below(random, phantoms->committed_count));
        propose_services(ctx, &phantom, ++phantoms->change_count,
                         (uint32_t)hm_random_below(random, phantoms->service_count));
    }
}

/* ---- on every node ---- */

static void acknowledge_probes(struct hm_node *node, hm_ms now)
{
    for (size_t i = 0; i < node->swim.count; i++) {
        const struct hm_swim_member subject = node->swim.members[i];
        if (subject.probe.active && subject.peer.addr.port == PHANTOM_PORT) {
            (void)hm_swim_input(
                &node->swim, now, &subject.peer,
                &HM_MSG(ack, .nonce = subject.probe.nonce, .incarnation = UINT64_C(1) << 32));
        }
    }
}

static void on_tick(struct hm_module_ctx *ctx, hm_ms now)
{
    acknowledge_probes(ctx->node, now);
    if (hm_node_is_leader(ctx->node) && ctx->node->phase == HM_PHASE_MEMBER) {
        hm_member_removal_clear_reports(ctx->node);
        load_hosts(ctx, now);
        change_instances(ctx, now);
    }
    hm_module_wake(ctx, now + TICK_MS);
}

static void on_status(struct hm_module_ctx *ctx)
{
    const struct phantoms *phantoms = hm_module_state(ctx);
    hm_module_status_field(ctx, "phantoms.committed", "%u", phantoms->committed_count);
}

/* Resets the node's longest stall, which otherwise includes the loading of the phantoms. */
static void reset_longest_stall(struct hm_node *node)
{
    HM_EACH(node->config.counters, node->config.counter_count, counter) {
        if (strcmp(counter->name, HM_NODE_BUSY) == 0) {
            *(uint64_t *)(uintptr_t)counter->value = 0;
        }
    }
}

static void on_reload(struct hm_module_ctx *ctx, const struct hm_conf_node *section,
                      const struct hm_conf_node *)
{
    struct phantoms *phantoms = hm_module_state(ctx);
    reset_longest_stall(ctx->node);
    if (section) {
        phantoms->host_count = (uint32_t)hm_conf_integer(section, "hosts");
        phantoms->service_count = (uint32_t)hm_conf_integer(section, "services");
        phantoms->failing_count = (uint32_t)hm_conf_integer(section, "failing");
        phantoms->changes_per_s = (uint32_t)hm_conf_integer(section, "changes_per_second");
    }
}

static enum hm_status on_init(struct hm_module_ctx *ctx, const struct hm_conf_node *section,
                              const struct hm_conf_node *root, struct hm_buf *)
{
    on_reload(ctx, section, root);
    return HM_OK;
}

static enum hm_status on_start(struct hm_module_ctx *ctx, struct hm_buf *)
{
    hm_module_wake(ctx, hm_module_now(ctx));
    return HM_OK;
}

static const struct hm_conf_key keys[] = {
    {"hosts", HM_CONF_INTEGER, .fallback = "0", .max = PHANTOMS_MAX, .live = true,
     .help = "number of phantoms"},
    {"services", HM_CONF_INTEGER, .fallback = "17", .min = 1, .max = SERVICES_MAX, .live = true,
     .help = "services of each phantom: `web`, and services that 20 phantoms share"},
    {"failing", HM_CONF_INTEGER, .fallback = "0", .max = PHANTOMS_MAX, .live = true,
     .help = "number of phantoms whose instance of `web` fails its health check"},
    {"changes_per_second", HM_CONF_INTEGER, .fallback = "0", .max = CHANGE_RATE_MAX, .live = true,
     .help = "rate at which tags of uniformly chosen instances change"},
};

static const struct hm_conf_schema schema = {keys, HM_COUNT(keys), "Members without a process."};

const struct hm_module hm_module = {.abi = HM_MODULE_ABI,
                                    .kind = HM_MODULE_ROLE,
                                    .name = "phantoms",
                                    .roles = (const char *const[]){"phantoms", NULL},
                                    .schema = &schema,
                                    .state_size = sizeof(struct phantoms),
                                    .init = on_init,
                                    .start = on_start,
                                    .reload = on_reload,
                                    .tick = on_tick,
                                    .status = on_status};
