#include "tests/unit/node_cluster.h"
#include "core/private_api/host_calls.h"
#include "core/wire/message.h"

#include "core/base/memory.h"
#include "dns_processor/protocol/messages.h"
#include "tests/node_inside.h"
#include "tests/publish_config.h"
#include "tests/unit/test.h"

#include <hivemind/dns_requests.h>

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* ---- stub roles ---- */

static const char *const control_roles[] = {"control", NULL};
static const char *const dns_roles[] = {"dns", NULL};
static const char *const host_roles[] = {"host", NULL};

static enum hm_status publish_web(struct hm_module_ctx *ctx, struct hm_buf *error)
{
    (void)error;
    struct hm_service web = {.name = hm_name_of("web"), .port = 8080, .weight = 100, .health = 0};
    hm_module_publish_config(ctx, &(struct hm_host_config){.services = &web, .services_count = 1});
    return HM_OK;
}

/* Publishes a config that exceeds the size limit of a log entry. */
static void publish_huge(struct hm_module_ctx *ctx)
{
    static char text[4000];
    static struct hm_domain vhosts[64];
    struct hm_service services[8];
    memset(text, 'v', sizeof text);
    for (size_t i = 0; i < 64; i++) {
        vhosts[i].name = (struct hm_bytes){(const uint8_t *)text, sizeof text};
    }
    for (size_t i = 0; i < 8; i++) {
        services[i] = (struct hm_service){
            .name = hm_name_of("huge"), .port = 1, .vhosts = vhosts, .vhosts_count = 64};
    }
    hm_module_publish_config(ctx,
                             &(struct hm_host_config){.services = services, .services_count = 8});
}

bool indexes_repeat;

static void note_event(struct hm_module_ctx *ctx, const struct hm_module_event *event)
{
    struct reported *reported = hm_module_state(ctx);
    char name[16] = "?";
    assert_true(event->index > reported->last || reported->last >= FORGED_INDEX || indexes_repeat);
    reported->last = event->index;
    if (event->kind == HM_EVENT_USER) {
        snprintf(name, sizeof name, "%.*s", (int)event->name.size, (const char *)event->name.data);
    } else if (event->kind == HM_EVENT_MEMBER_JOINED) {
        name[0] = '+';
    } else if (event->kind == HM_EVENT_MEMBER_FAILED || event->kind == HM_EVENT_MEMBER_LEFT) {
        name[0] = '-';
    }
    size_t used = strlen(reported->text);
    if (used + strlen(name) >= sizeof reported->text) {
        memmove(reported->text, reported->text + used - EVENT_TEXT_BYTES / 2,
                EVENT_TEXT_BYTES / 2 + 1);
        used = EVENT_TEXT_BYTES / 2;
    }
    snprintf(reported->text + used, sizeof reported->text - used, "%s", name);
}

/* Handles the "told" command, which returns the events that this node has received. */
static enum hm_status reply_with_events(struct hm_module_ctx *ctx, const struct hm_request *request)
{
    struct reported *reported = hm_module_state(ctx);
    if (request->message->kind != HM_MSG_withdraw) {
        return HM_NOT_FOUND;
    }
    hm_module_answer(ctx, request,
                     &(struct hm_message){.kind = HM_MSG_answer,
                                          .answer = {.reason = hm_bytes_of_text(reported->text)}});
    return HM_OK;
}

/* Replies with this node's name and the body of the request. */
static void reply_with_name(struct hm_module_ctx *ctx, const struct hm_role_request *question)
{
    const struct hm_name *self = &hm_module_node_config(ctx)->name;
    hm_module_reply(ctx, question->token,
                    &(struct hm_reply){.reason = hm_name_bytes(self), .body = question->body});
}

/* Handles "announce": adds and persists a service, and reports which nodes serve it. */
static enum hm_status announce(struct hm_module_ctx *ctx, const struct hm_request *request)
{
    if (request->message->kind != HM_MSG_announce) {
        return reply_with_events(ctx, request);
    }
    const struct hm_announce *wanted = &request->message->announce;
    if (wanted->port == PORT_OF_HUGE) {
        publish_huge(ctx);
        return HM_OK;
    }
    struct hm_service service = {.name = wanted->service,
                                 .port = wanted->port,
                                 .weight = 100,
                                 .vhosts = wanted->vhosts,
                                 .vhosts_count = wanted->vhosts_count};
    struct hm_version version = hm_module_publish_config(
        ctx, &(struct hm_host_config){.services = &service, .services_count = 1});
    hm_module_save_file(ctx, "announcements", hm_name_bytes(&wanted->service));
    hm_module_report_change(ctx, request->token,
                            &(struct hm_host_change){.version = version.seq,
                                                     .service = wanted->service,
                                                     .addr = hm_module_node_config(ctx)->addr,
                                                     .timeout_ms = wanted->timeout_ms});
    return HM_OK;
}

static const struct hm_request_type dns_requests[] = {
    {0, "echo", HM_SENT_BY_MEMBER, HM_ACCESS_ANY},
    {1, "echo", HM_SENT_BY_MEMBER, HM_ACCESS_ANY},
    {2, "echo", HM_SENT_BY_MEMBER, HM_ACCESS_ANY},
    {124, "echo", HM_SENT_BY_MEMBER, HM_ACCESS_ANY},
    {HM_DNS_REQUEST_SECRET, "secret", HM_SENT_BY_PEER, HM_ACCESS_ANY},
    {HM_DNS_REQUEST_CHALLENGE, "ACME challenge", HM_SENT_BY_MODULE, HM_ACCESS_ANY},
    {0},
};

const struct hm_module control_module = {.abi = HM_MODULE_ABI,
                                         .kind = HM_MODULE_ROLE,
                                         .name = "control",
                                         .roles = control_roles,
                                         .state_size = sizeof(struct reported),
                                         .event = note_event,
                                         .request = reply_with_events};
const struct hm_module dns_module = {.abi = HM_MODULE_ABI,
                                     .kind = HM_MODULE_ROLE,
                                     .name = "dns",
                                     .roles = dns_roles,
                                     .feeds = HM_FEEDS_STATE,
                                     .state_size = sizeof(struct reported),
                                     .event = note_event,
                                     .request = reply_with_events,
                                     .requests = dns_requests,
                                     .role_request = reply_with_name};
const struct hm_module host_module = {.abi = HM_MODULE_ABI,
                                      .kind = HM_MODULE_ROLE,
                                      .name = "host",
                                      .roles = host_roles,
                                      .tracked_roles = dns_roles,
                                      .start = publish_web,
                                      .state_size = sizeof(struct reported),
                                      .event = note_event,
                                      .request = announce};

/* ---- a cluster in virtual time ---- */

struct hm_addr addr_of(size_t number)
{
    return (struct hm_addr){.family = 4, .ip = {10, 0, 0, (uint8_t)(number + 1)}, .port = 9610};
}

static void log_line(struct cluster *cluster, size_t number, const struct hm_io_action *action)
{
    static const char none[] = "udp=no tcp=no";
    cluster->warnings += action->level == HM_LOG_WARN;
    cluster->unreached +=
        memmem(action->bytes.data, action->bytes.size, none, strlen(none)) != NULL;
    for (size_t i = 0; i < action->bytes.size; i++) {
        assert_true(action->bytes.data[i] >= ' '); /* always one line, whatever peers supply */
    }
    if (cluster->log) {
        hm_buf_printf(cluster->log, "%.*s\n", HM_TEXT(action->bytes));
    }
    if (getenv("HM_TEST_LOG")) {
        printf("%8llu %s %.*s\n", (unsigned long long)cluster->now,
               cluster->configs[number].name.text, (int)action->bytes.size,
               (const char *)action->bytes.data);
    }
}

void drain(struct cluster *cluster, size_t number)
{
    struct hm_io_action action;
    while (hm_node_output(cluster->nodes[number], &action)) {
        if (action.kind == HM_IO_ACTION_SEND) {
            size_t to = action.addr.ip[3] - 1u; /* may be a forged address */
            cluster->datagrams[to < HM_COUNT(cluster->datagrams) ? to : 0] += !action.stream;
            cluster->sent++;
            cluster->packets =
                hm_grow(cluster->packets, cluster->packet_count, sizeof *cluster->packets);
            cluster->packets[cluster->packet_count++] =
                (struct packet){.at = cluster->now + DELAY_MS,
                                .from = number,
                                .to = action.addr,
                                .stream = action.stream,
                                .cluster = cluster->cluster_ids[number],
                                .bytes = hm_bytes_copy(action.bytes)};
        } else if (action.kind == HM_IO_ACTION_HOLD) {
            cluster->held[number][action.addr.ip[3] - 1] = action.hold;
        } else if (action.kind == HM_IO_ACTION_CLUSTER) {
            cluster->cluster_ids[number] = action.number;
        } else if (action.kind == HM_IO_ACTION_REPLY) {
            hm_buf_clear(&cluster->reply);
            hm_buf_append(&cluster->reply, action.bytes.data, action.bytes.size);
        } else if (action.kind == HM_IO_ACTION_ENROLLED) {
            hm_buf_clear(&cluster->enrolled);
            hm_buf_append(&cluster->enrolled, action.bytes.data, action.bytes.size);
            cluster->enrolled_status = action.status;
        } else if (action.kind == HM_IO_ACTION_DISK && cluster->hung[number]) {
            cluster->hung_batch[number] = action.number;
        } else if (action.kind == HM_IO_ACTION_DISK) {
            if (action.ops[0].kind == HM_DISK_REMOVE &&
                strcmp(action.ops[0].file, HM_NODE_BOOTSTRAP_FILE) == 0) {
                cluster->marked[number] = cluster->full[number];
            } else if (!cluster->full[number] && strcmp(action.ops[0].file, "identity") == 0) {
                hm_buf_clear(&cluster->identities[number]);
                hm_buf_append(&cluster->identities[number], action.ops[0].bytes.data,
                              action.ops[0].bytes.size);
            } else if (!cluster->full[number] &&
                       strcmp(action.ops[0].file, HM_NODE_TRUSTED_FILE) == 0) {
                hm_buf_set(&cluster->lists[number], action.ops[0].bytes);
            }
            hm_node_disk_done(cluster->nodes[number], cluster->now, action.number,
                              cluster->full[number] ? HM_NO_SPACE : HM_OK);
        } else if (action.kind == HM_IO_ACTION_RESOLVE) {
            cluster->resolves[number]++;
        } else if (action.kind == HM_IO_ACTION_WAITING) {
            cluster->waits[number]++;
        } else if (action.kind == HM_IO_ACTION_STOPPED) {
            cluster->stopped[number] = true;
            cluster->ends[number] = action.status;
        } else if (action.kind == HM_IO_ACTION_LOG) {
            log_line(cluster, number, &action);
        }
    }
}

void boot(struct cluster *cluster, size_t number)
{
    struct hm_buf error = {0};
    struct hm_disk_file files[3];
    size_t file_count = 0;
    if (cluster->identities[number].size) {
        files[file_count++] =
            (struct hm_disk_file){"identity", hm_buf_view(&cluster->identities[number])};
    }
    if (cluster->lists[number].size) {
        files[file_count++] =
            (struct hm_disk_file){HM_NODE_TRUSTED_FILE, hm_buf_view(&cluster->lists[number])};
    }
    if (cluster->marked[number]) {
        files[file_count++] = (struct hm_disk_file){HM_NODE_BOOTSTRAP_FILE};
    }
    struct hm_node_config *config = &cluster->configs[number];
    pin_test_root(config);
    if (!cluster->has_own_credentials[number]) {
        give_credentials(config, cluster->now + 1000000, &cluster->issued_tokens[number]);
    }
    config->seed++;
    cluster->dead[number] = false;
    cluster->cluster_ids[number] = 0;
    cluster->nodes[number] = hm_node_new(config, &error);
    assert_non_null(cluster->nodes[number]);
    assert_int_equal(hm_node_start(cluster->nodes[number], cluster->now, cluster->now + 1000000,
                                   files, file_count, &error),
                     HM_OK);
    drain(cluster, number);
    hm_buf_fini(&error);
}

size_t start(struct cluster *cluster, const char *name, const struct hm_module *module,
             bool bootstrap)
{
    size_t number = cluster->count++;
    struct hm_node_config *config = &cluster->configs[number];
    cluster->modules[number][0] = module;
    cluster->has_own_credentials[number] = cluster->token || cluster->without_token;
    *config = (struct hm_node_config){
        .name = hm_name_of(name),
        .addr = addr_of(number),
        .roles = {hm_name_of(module->name)},
        .role_count = 1,
        .join = {addr_of(cluster->door)},
        .join_count = 1,
        .bootstrap = bootstrap,
        .serve_joins = true,
        .rings = cluster->rings,
        .feature = cluster->feature,
        .boot_min = cluster->boot_least,
        /* Journals are tested in the simulator. */
        .durable = module != &control_module,
        .seed = cluster->seed + 1000 * (number + 1),
        .key_seed = {cluster->copied_key ? cluster->copied_key : (uint8_t)(number + 1)},
        .token = cluster->token,
        .modules = cluster->modules[number],
        .module_count = 1,
        .control_sides = module == &control_module ? cluster->control_sides : NULL};
    for (size_t i = 0; i < cluster->doors; i++) {
        config->join[i] = addr_of(i);
        config->join_count = i + 1;
    }
    boot(cluster, number);
    return number;
}

static void deliver(struct cluster *cluster, const struct packet *packet)
{
    for (size_t i = 0; i < cluster->count; i++) {
        if (!hm_addr_equal(&cluster->configs[i].addr, &packet->to) ||
            cluster->broken_links[packet->from][i]) {
            continue;
        }
        if (packet->stream ? cluster->no_streams[i]
                           : cluster->no_datagrams[i] && packet->from >= cluster->friends[i]) {
            continue;
        }
        struct hm_addr from = cluster->configs[packet->from].addr;
        const struct hm_id *signer = &hm_node_own_key(cluster->nodes[packet->from])->id;
        if (!cluster->dead[i] && packet->stream && !hm_id_is_none(signer)) {
            hm_node_receive_signed(cluster->nodes[i], cluster->now, &from, signer, packet->cluster,
                                   packet->bytes);
            drain(cluster, i);
        } else if (!cluster->dead[i]) {
            hm_node_receive(cluster->nodes[i], cluster->now, &from, packet->stream, packet->cluster,
                            packet->bytes);
            drain(cluster, i);
        } else if (!cluster->dead[packet->from]) {
            if (packet->stream) {
                hm_node_stream_down(cluster->nodes[packet->from], cluster->now, &packet->to,
                                    HM_UNREACHABLE);
            } else {
                hm_node_refused(cluster->nodes[packet->from], cluster->now, &packet->to);
            }
            drain(cluster, packet->from);
        }
    }
}

void step(struct cluster *cluster)
{
    hm_ms next = cluster->packet_count ? cluster->packets[0].at : HM_NEVER;
    for (size_t i = 0; i < cluster->count; i++) {
        hm_ms at = cluster->dead[i] ? HM_NEVER : hm_node_deadline(cluster->nodes[i]);
        next = at < next ? at : next;
    }
    assert_true(next != HM_NEVER);
    cluster->now = next > cluster->now ? next : cluster->now;
    while (cluster->packet_count && cluster->packets[0].at <= cluster->now) {
        struct packet packet = cluster->packets[0];
        cluster->packet_count--;
        memmove(cluster->packets, cluster->packets + 1,
                cluster->packet_count * sizeof *cluster->packets);
        if (cluster->observe) {
            cluster->observe(cluster->observer, packet.bytes);
        }
        deliver(cluster, &packet);
        hm_bytes_free(packet.bytes);
    }
    for (size_t i = 0; i < cluster->count; i++) {
        if (!cluster->dead[i] && hm_node_deadline(cluster->nodes[i]) <= cluster->now) {
            hm_node_tick(cluster->nodes[i], cluster->now);
            drain(cluster, i);
            cluster->wakes[i]++;
        }
    }
}

void run_for(struct cluster *cluster, hm_ms duration)
{
    hm_ms until = cluster->now + duration;
    while (cluster->now < until) {
        step(cluster);
    }
}

void finish(struct cluster *cluster)
{
    for (size_t i = 0; i < cluster->count; i++) {
        hm_node_free(cluster->nodes[i]);
        hm_buf_fini(&cluster->identities[i]);
        hm_buf_fini(&cluster->lists[i]);
    }
    for (size_t i = 0; i < cluster->packet_count; i++) {
        hm_bytes_free(cluster->packets[i].bytes);
    }
    hm_free(cluster->packets);
    hm_buf_fini(&cluster->reply);
    hm_buf_fini(&cluster->enrolled);
}

size_t members(const struct cluster *cluster, size_t number)
{
    return hm_node_view(cluster->nodes[number])->total;
}

static void count_instance(void *context, const struct hm_catalog_instance *instance)
{
    (void)instance;
    ++*(size_t *)context;
}

size_t instances(const struct cluster *cluster, size_t number, const char *service)
{
    size_t count = 0;
    struct hm_name name = hm_name_of(service);
    hm_catalog_instances(hm_node_catalog(cluster->nodes[number]), &name, count_instance, &count);
    return count;
}

void start_seven(struct cluster *cluster)
{
    start(cluster, "c1", &control_module, true);
    start(cluster, "c2", &control_module, false);
    start(cluster, "c3", &control_module, false);
    start(cluster, "d1", &dns_module, false);
    start(cluster, "d2", &dns_module, false);
    start(cluster, "h1", &host_module, false);
    start(cluster, "h2", &host_module, false);
    run_for(cluster, 20000);
}

size_t leader_of(const struct cluster *cluster)
{
    for (size_t i = 0; i < cluster->count; i++) {
        if (!cluster->dead[i] && hm_node_is_leader(cluster->nodes[i])) {
            return i;
        }
    }
    fail_msg("nobody leads");
    return 0;
}

/* ---- commands ---- */

void send_command(struct cluster *cluster, size_t number, const struct hm_message *message)
{
    struct hm_buf bytes = {0};
    hm_message_encode(&bytes, message);
    hm_buf_clear(&cluster->reply);
    if (cluster->as_owner) {
        hm_node_control_owner(cluster->nodes[number], cluster->now, 1, hm_buf_view(&bytes));
    } else {
        hm_node_control(cluster->nodes[number], cluster->now, 1, hm_buf_view(&bytes));
    }
    drain(cluster, number);
    hm_buf_fini(&bytes);
}

void await_reply(struct cluster *cluster)
{
    for (hm_ms until = cluster->now + 8000; cluster->reply.size == 0 && cluster->now < until;) {
        step(cluster);
    }
}

void expect_answer(struct cluster *cluster, enum hm_status status, const char *reason)
{
    struct hm_arena arena = {0};
    struct hm_message answer;
    await_reply(cluster);
    assert_int_equal(
        hm_message_decode_only(hm_buf_view(&cluster->reply), HM_MSG_answer, &arena, &answer),
        HM_OK);
    if (answer.answer.status != status) {
        fail_msg("%s: %.*s", hm_status_name((enum hm_status)answer.answer.status),
                 (int)answer.answer.reason.size, (const char *)answer.answer.reason.data);
    }
    assert_true(memmem(answer.answer.reason.data, answer.answer.reason.size, reason,
                       strlen(reason)) != NULL);
    hm_arena_fini(&arena);
}

void do_on(struct cluster *cluster, size_t number, const struct hm_message *message)
{
    send_command(cluster, number, message);
    expect_answer(cluster, HM_OK, "");
}
