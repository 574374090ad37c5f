/* Simulates a federation. Each data center (DC) is a cluster of real nodes that run the real dc
 * role. DCs are partitioned, paused during a decision, killed between any two steps and restored
 * from backups. Meanwhile, operators keep changing the list of DCs, and declare running DCs
 * lost. */
#include "core/base/assert.h"
#include "core/node/node.h"
#include "core/node/runtime/module_internal.h"
#include "core/state/state.h"
#include "modules/roles/dc/dc.h"
#include "modules/roles/dc/federation_list.h"
#include "tests/publish_config.h"
#include "tests/sim/run.h"
#include "tests/test_keys.h"

#include <hivemind/base.h>
#include <hivemind/dns_records.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#define DCS_MAX       HM_DC_SITES_MAX
#define NODES_MAX     3u
#define LINK_MS       50u  /* one-way latency between two DCs */
#define FAR_MS        250u /* the same for a satellite or congested link */
#define NEAR_MS       1u   /* the same between the two nearby DCs */
#define FAULTS_MS     90000u
#define SETTLE_MS     60000u
#define WALL_START_MS 1700000000000u
#define PEOPLE        1u /* connection id for operator commands */

struct node {
    struct dc *dc;
    struct hm_node *node; /* NULL if the node is not running */
    struct hm_node_config config;
    struct sim_disk disk;
    uint64_t starts; /* start count; events of earlier starts are ignored */
    uint64_t cluster;
    hm_ms wake_at;
};

struct dc {
    struct node nodes[NODES_MAX];
    size_t count;
    struct hm_arena arena;
    struct hm_dc_record record; /* the newest record on any node; in `arena` */
    uint64_t index;             /* of it */
    uint64_t promised[DCS_MAX]; /* the last change approved, per proposing DC */
    uint64_t left;              /* the last federation left, unless invited back since */
    bool is_near;
    hm_ms cut_until;   /* unreachable until this time */
    hm_ms still_until; /* disk writes stall until this time */
    struct sim_image backup;
    bool serves; /* its service is healthy */
    uint8_t gip; /* the DC to which its GIP points */
};

/* A request from one DC to another. */
struct request {
    struct node *from;
    struct node *to;
    uint64_t starts; /* start count of `from` */
    uint64_t call;
};

static struct {
    struct sim_world world;
    struct dc dcs[DCS_MAX];
    size_t count;
    struct request *requests; /* all requests of the run, because a reply can be arbitrarily late */
    size_t request_count;
    size_t decisions;
    hm_ms link_ms;
    hm_ms set_back; /* how far the clocks were turned back */
    hm_ms until;    /* no faults and no new changes from then on */
    bool restored;  /* a DC was restored, and may repeat forgotten decisions */
    bool answered;  /* the last command got a reply */
    char answer[512];
} fed;

/* Overrides libc with the simulated clock, because the dc role numbers changes by wall-clock
 * time. */
int clock_gettime(clockid_t clock, struct timespec *out)
{
    hm_ms now = WALL_START_MS + fed.world.now - fed.set_back;
    (void)clock;
    *out = (struct timespec){(time_t)(now / 1000), (long)(now % 1000 * 1000000)};
    return 0;
}

static unsigned number_of(const struct hm_name *name)
{
    return (unsigned)strtoul(name->text + 2, NULL, 10);
}

static struct hm_addr addr_of(size_t dc, size_t node)
{
    return (struct hm_addr){
        .family = 4, .ip = {10, 0, (uint8_t)dc, (uint8_t)(node + 1)}, .port = 9610};
}

static struct node *node_at(const struct hm_addr *addr)
{
    return &fed.dcs[addr->ip[2]].nodes[addr->ip[3] - 1];
}

/* ---- invariants ---- */

static void disturb(void *context, uint64_t draw, struct hm_bytes bytes);

static uint64_t sites_of(const struct hm_dc_list *list)
{
    uint64_t sites = 0;
    for (uint32_t i = 0; i < list->sites_count; i++) {
        sites |= UINT64_C(1) << number_of(&list->sites[i].name);
    }
    return sites;
}

/* Checks a DC's decision on its plan: every required approver has agreed, and no DC has a newer
 * list, except DCs that have declared this DC lost. */
static void check_decision(size_t dc, const struct hm_dc_record *before)
{
    const struct hm_dc_list *plan = &before->plan;
    for (uint32_t i = 0; i <= before->list.sites_count; i++) {
        const struct hm_dc_site *site = hm_dc_approver(before, i);
        if (site && fed.dcs[number_of(&site->name)].promised[dc] != before->change) {
            sim_fail(&fed.world, "dc%02zu has decided without the yes of %s", dc, site->name.text);
        }
    }
    for (size_t i = 0; i < fed.count; i++) {
        const struct hm_dc_list *other = &fed.dcs[i].record.list;
        if (other->federation == plan->federation && other->number >= plan->number &&
            other->number < HM_DC_LOST) {
            sim_fail(&fed.world, "dc%02zu has decided list %llu, which dc%02zu has already", dc,
                     (unsigned long long)plan->number, i);
        }
    }
}

static void check_step(struct dc *dc, const struct hm_dc_record *own)
{
    const struct hm_dc_record *before = &dc->record;
    size_t number = (size_t)(dc - fed.dcs);
    uint64_t was_in = before->list.number > 1 ? before->list.federation : 0;
    sim_trace(&fed.world, "dc%02zu: state %u, list %llu by %s, asker %s", number, own->state,
              (unsigned long long)own->list.number, own->list.by.text, own->requester.text);
    if (own->requester.size) {
        dc->promised[number_of(&own->requester)] = own->change;
    }
    if (hm_name_equal(&own->requester, &own->name) && sim_chance(&fed.world, 300)) {
        sim_after(&fed.world, sim_between(&fed.world, 0, 800), disturb, dc,
                  sim_between(&fed.world, 0, 99));
    }
    if (own->state == HM_DC_INVITED && own->plan.federation == dc->left) {
        dc->left = 0;
    }
    if (fed.restored) {
        return;
    }
    const struct hm_dc_record *requester = &fed.dcs[number_of(&own->requester)].record;
    if (own->state == HM_DC_REVIEW && requester->state == HM_DC_REVIEW &&
        requester->change == own->change && !hm_dc_same_list(&requester->list, &own->list)) {
        sim_fail(&fed.world, "dc%02zu says yes to %s, which has another list", number,
                 own->requester.text);
    }
    if (hm_name_equal(&before->requester, &before->name) && own->list.number > 1 &&
        hm_dc_same_list(&own->list, &before->plan)) {
        fed.decisions++;
        check_decision(number, before);
    }
    /* Two forced removals can produce two lists with the same number. If the list that removed this
     * DC loses, the removal is void. */
    if (before->left_count && before->left[0].federation == own->list.federation &&
        before->left[0].number == own->list.number &&
        strcmp(own->list.by.text, before->left[0].by.text) > 0) {
        dc->left = 0;
    }
    if (own->list.federation && own->list.federation == dc->left) {
        sim_fail(&fed.world, "dc%02zu is back, and nobody has invited it", number);
    }
    if (was_in && !own->list.federation) {
        dc->left = was_in;
        if (!own->left_count || own->left[0].federation != was_in) {
            sim_fail(&fed.world, "dc%02zu has forgotten its federation", number);
        }
    }
}

static const struct hm_record *find_record(const struct node *node, const char *scope,
                                           const char *key)
{
    struct hm_name name = hm_name_of(scope);
    return hm_records_find(&hm_node_view(node->node)->records, &name, hm_bytes_of_text(key));
}

/* Inspects the DNS records of the GIP (failover.c), whose addresses are 203.0.DC.1 and
 * 203.0.DC.2. */
static void check_gip(const struct node *node)
{
    const struct hm_record *record = find_record(node, "dc.dns", "example shop");
    struct hm_dns_addresses answer;
    if (!record) {
        return;
    }
    if (!hm_dns_addresses_decode(record->value, &answer) || answer.count != 2 ||
        answer.items[0].ip[2] != answer.items[1].ip[2]) {
        sim_fail(&fed.world, "a GIP leads to several DCs, or to none");
    } else {
        node->dc->gip = answer.items[0].ip[2];
    }
}

static void observe_node(const struct node *node)
{
    struct dc *dc = node->dc;
    const struct hm_record *record = find_record(node, HM_DC_SCOPE, "state");
    check_gip(node);
    if (record && record->index > dc->index) {
        struct hm_arena arena = {0};
        struct hm_dc_record decoded;
        HM_ASSERT(hm_dc_record_decode(record->value, &arena, &decoded));
        check_step(dc, &decoded);
        hm_arena_fini(&dc->arena);
        dc->arena = arena;
        dc->record = decoded;
        dc->index = record->index;
    }
}

/* Checks that all listed DCs have the same list, and that a GIP points to its own DC or to a DC
 * that serves it. */
static void check_end(void)
{
    for (size_t i = 0; i < fed.count; i++) {
        const struct dc *dc = &fed.dcs[i];
        const struct hm_dc_list *list = &dc->record.list;
        bool is_served = dc->serves;
        if (dc->record.state != HM_DC_STANDALONE && dc->record.state != HM_DC_MEMBER) {
            sim_fail(&fed.world, "dc%02zu is stuck in state %u", i, dc->record.state);
        }
        for (uint32_t k = 0; k < list->sites_count; k++) {
            const struct dc *other = &fed.dcs[number_of(&list->sites[k].name)];
            is_served |= other->serves;
            if (!hm_dc_same_list(list, &other->record.list)) {
                sim_fail(&fed.world, "%s is on the list of dc%02zu, and has another one",
                         list->sites[k].name.text, i);
            }
        }
        if (is_served && (dc->serves ? dc->gip != i : !fed.dcs[dc->gip].serves)) {
            sim_fail(&fed.world, "the GIP leads from dc%02zu to dc%02u", i, dc->gip);
        }
    }
}

/* ---- nodes ---- */

static void pump(struct node *node);

static hm_ms link_ms(const struct node *a, const struct node *b)
{
    return a->dc->is_near && b->dc->is_near ? NEAR_MS : fed.link_ms;
}

static bool is_cut(const struct node *a, const struct node *b)
{
    return a->dc->cut_until > fed.world.now || b->dc->cut_until > fed.world.now;
}

static void hear_answer(void *context, uint64_t number, struct hm_bytes bytes)
{
    const struct request *request = &fed.requests[number];
    struct node *from = request->from;
    (void)context;
    if (from->node && from->starts == request->starts && !is_cut(from, request->to)) {
        hm_node_cluster_reply(from->node, fed.world.now, request->call,
                              bytes.size ? HM_OK : HM_UNREACHABLE, bytes);
        pump(from);
    }
}

static void hear_question(void *context, uint64_t number, struct hm_bytes bytes)
{
    struct node *to = context;
    if (is_cut(fed.requests[number].from, to)) {
        return;
    }
    if (to->node) {
        hm_node_cluster_request(to->node, fed.world.now, number, bytes);
        pump(to);
    } else {
        sim_after(&fed.world, link_ms(fed.requests[number].from, to), hear_answer, NULL, number);
    }
}

/* Each request uses a new connection, and is sent after two round trips
 * (core/io/transport/federation_client.c). During the fault phase, some requests are lost, delayed
 * or duplicated. */
static void send_cluster_request(struct node *from, const struct hm_io_action *action)
{
    size_t number = fed.request_count;
    bool is_calm = fed.world.now >= fed.until;
    struct node *to = node_at(&action->addr);
    HM_APPEND(fed.requests, fed.request_count) =
        (struct request){from, to, from->starts, action->number};
    hm_ms delay = 5 * link_ms(from, to);
    for (int copies = is_calm || !sim_chance(&fed.world, 30) ? 1 : 2 * sim_chance(&fed.world, 500);
         copies; copies--) {
        sim_after_with(&fed.world, delay, hear_question, to, number, hm_bytes_copy(action->bytes));
        delay += sim_between(&fed.world, 100, 25000);
    }
}

/* Delivers a message within a DC. `bytes` holds the sender, a stream flag, the receiver and the
 * payload. */
static void arrive(void *context, uint64_t cluster, struct hm_bytes bytes)
{
    struct node *to = context;
    struct hm_reader in = hm_reader_of(bytes);
    const struct node *from = &to->dc->nodes[hm_get_u8(&in)];
    bool is_stream = hm_get_u8(&in);
    struct hm_id id;
    memcpy(id.bytes, hm_get_bytes(&in, sizeof id.bytes).data, sizeof id.bytes);
    struct hm_id own = to->node ? hm_node_id(to->node) : (struct hm_id){0};
    if (to->node && (hm_id_is_none(&id) || hm_id_equal(&id, &own))) {
        receive_frame(to->node, fed.world.now, is_stream ? NULL : &from->config.addr, is_stream,
                      cluster, (struct hm_bytes){in.at, hm_reader_left(&in)});
        pump(to);
    }
}

static void send_to_node(const struct node *from, const struct hm_io_action *action)
{
    struct hm_buf bytes = {0};
    hm_put_u8(&bytes, (uint8_t)(from - from->dc->nodes));
    hm_put_u8(&bytes, action->stream);
    hm_buf_append(&bytes, action->to.bytes, sizeof action->to.bytes);
    hm_buf_append(&bytes, action->bytes.data, action->bytes.size);
    sim_after_with(&fed.world, 1, arrive, node_at(&action->addr), from->cluster,
                   hm_buf_view(&bytes));
}

static void answer_people(struct hm_bytes bytes)
{
    struct hm_arena arena = {0};
    struct hm_message answer;
    HM_ASSERT(hm_message_decode_first(bytes, &arena, &answer) == HM_OK &&
              answer.kind == HM_MSG_answer);
    snprintf(fed.answer, sizeof fed.answer, "%.*s", HM_TEXT(answer.answer.reason));
    sim_trace(&fed.world, "-> %s", fed.answer);
    fed.answered = true;
    hm_arena_fini(&arena);
}

static void submit(struct node *node, const struct hm_io_action *action)
{
    hm_ms still_until = node->dc->still_until;
    hm_ms still = still_until > fed.world.now ? still_until - fed.world.now : 0;
    node->disk.latency_min = still;
    node->disk.latency_max = still + 4;
    sim_disk_submit(&node->disk, action->ops, action->op_count, action->number);
}

static void wake(void *context, uint64_t starts, struct hm_bytes bytes)
{
    struct node *node = context;
    (void)bytes;
    if (node->node && starts == node->starts && node->wake_at <= fed.world.now) {
        node->wake_at = HM_NEVER;
        hm_node_tick(node->node, fed.world.now);
        pump(node);
    }
}

static void pump(struct node *node)
{
    struct hm_io_action action;
    while (!fed.world.failed && hm_node_output(node->node, &action)) {
        if (action.kind == HM_IO_ACTION_SEND) {
            send_to_node(node, &action);
        } else if (action.kind == HM_IO_ACTION_DISK) {
            submit(node, &action);
        } else if (action.kind == HM_IO_ACTION_CLUSTER) {
            node->cluster = action.number;
        } else if (action.kind == HM_IO_ACTION_CLUSTER_REQUEST) {
            send_cluster_request(node, &action);
        } else if (action.kind == HM_IO_ACTION_REPLY && action.number & HM_NODE_OTHER_CLUSTER) {
            uint64_t number = action.number & ~HM_NODE_OTHER_CLUSTER;
            sim_after_with(&fed.world, link_ms(node, fed.requests[number].from), hear_answer, NULL,
                           number, hm_bytes_copy(action.bytes));
        } else if (action.kind == HM_IO_ACTION_REPLY) {
            answer_people(action.bytes);
        } else if (action.kind == HM_IO_ACTION_STOPPED) {
            sim_fail(&fed.world, "a node has stopped: %s", hm_status_text(action.status));
        }
    }
    observe_node(node);
    hm_ms deadline = hm_node_deadline(node->node);
    if (deadline < node->wake_at) {
        node->wake_at = deadline;
        sim_after(&fed.world, deadline > fed.world.now ? deadline - fed.world.now : 0, wake, node,
                  node->starts);
    }
}

static void disk_done(void *context, uint64_t number, enum hm_status status)
{
    struct node *node = context;
    if (node->node) {
        hm_node_disk_done(node->node, fed.world.now, number, status);
        pump(node);
    }
}

static void boot(void *context, uint64_t number, struct hm_bytes bytes)
{
    struct node *node = context;
    struct hm_disk_file files[SIM_FILES_MAX];
    HM_LOCAL(hm_buf, error);
    (void)number;
    (void)bytes;
    node->config.seed = sim_between(&fed.world, 0, UINT32_MAX);
    node->config.boot_min = (WALL_START_MS + fed.world.now) / 1000;
    node->wake_at = HM_NEVER;
    memcpy(node->config.key_seed, &node->config.seed, sizeof node->config.seed);
    give_root_key(&node->config);
    node->node = hm_node_new(&node->config, &error);
    size_t count = sim_disk_read(&node->disk, files);
    if (!node->node || hm_node_start(node->node, fed.world.now, WALL_START_MS + fed.world.now,
                                     files, count, &error) != HM_OK) {
        sim_fail(&fed.world, "%s", hm_buf_text(&error));
        return;
    }
    pump(node);
}

static void kill_node(struct node *node, hm_ms away)
{
    if (node->node) {
        hm_node_free(node->node);
        node->node = NULL;
        node->starts++;
        sim_disk_crash(&node->disk, sim_chance(&fed.world, 500));
        sim_after(&fed.world, away, boot, node, 0);
    }
}

/* ---- operator actions and failures ---- */

__attribute__((format(printf, 3, 4))) static void command(struct dc *dc, uint32_t number,
                                                          const char *format, ...)
{
    char text[1024];
    HM_FORMAT(text, format);
    size_t first = sim_between(&fed.world, 0, dc->count - 1);
    for (size_t i = 0; i < dc->count; i++) {
        struct node *node = &dc->nodes[(first + i) % dc->count];
        if (node->node) {
            HM_LOCAL(hm_buf, bytes);
            sim_trace(&fed.world, "dc%02zu: command %u: %s", (size_t)(dc - fed.dcs), number, text);
            hm_message_encode(&bytes, &HM_MSG(role_call, .call = 1, .role = hm_name_of("dc"),
                                              .timeout_ms = 15000, .number = number,
                                              .body = hm_bytes_of_text(text)));
            fed.answered = false;
            hm_node_control(node->node, fed.world.now, PEOPLE, hm_buf_view(&bytes));
            pump(node);
            return;
        }
    }
}

static void add_dc(struct dc *dc, size_t added)
{
    command(dc, HM_DC_ADD, "dc%02zu dc%02zu,10.0.%zu.1,9610", (size_t)(dc - fed.dcs), added, added);
}

static struct dc *any_dc(void)
{
    return &fed.dcs[sim_between(&fed.world, 0, fed.count - 1)];
}

/* Removes, without their approval, the DCs that are or appear to be unreachable, or that belong
 * to another federation. */
static void remove_lost(struct dc *dc)
{
    const struct hm_dc_list *list = &dc->record.list;
    HM_LOCAL(hm_buf, lost);
    for (uint32_t i = 0; i < list->sites_count; i++) {
        const struct dc *other = &fed.dcs[number_of(&list->sites[i].name)];
        bool is_away = other->cut_until > fed.world.now || other->still_until > fed.world.now ||
                       !other->nodes[0].node;
        bool is_elsewhere = other->record.list.federation != list->federation;
        if (other != dc && (is_elsewhere || (fed.world.now < fed.until &&
                                             (is_away || sim_chance(&fed.world, 100))))) {
            hm_buf_printf(&lost, " %s", list->sites[i].name.text);
        }
    }
    if (lost.size) {
        command(dc, HM_DC_REMOVE, "1%s", hm_buf_text(&lost));
    }
}

static void act_as_people(void *context, uint64_t number, struct hm_bytes bytes)
{
    struct dc *dc = context && sim_chance(&fed.world, 300) ? context : any_dc();
    const struct dc *other = any_dc();
    hm_ms pause = sim_chance(&fed.world, 300) ? 1000 : 6000;
    (void)number;
    (void)bytes;
    if (fed.world.now >= fed.until) {
        return;
    }
    if (sim_chance(&fed.world, 250)) {
        remove_lost(dc);
    } else if (other != dc && !(sites_of(&dc->record.list) >> (other - fed.dcs) & 1)) {
        add_dc(dc, (size_t)(other - fed.dcs));
    } else if (sim_chance(&fed.world, 400)) {
        command(dc, HM_DC_REMOVE, "0 dc%02zu", (size_t)(other - fed.dcs));
    } else if (sim_chance(&fed.world, 100)) {
        command(dc, HM_DC_REMOVE, "1"); /* the DC leaves without approval */
    }
    sim_after(&fed.world, sim_between(&fed.world, 0, pause), act_as_people, dc, 0);
}

static void restore(struct dc *dc)
{
    sim_trace(&fed.world, "restored from a backup");
    kill_node(&dc->nodes[0], 1000);
    sim_disk_set_back(&dc->nodes[0].disk, &dc->backup);
    dc->index = 0;
    fed.restored = true;
}

/* Injects a fault. Half of the faults are brief. */
static void disturb(void *context, uint64_t draw, struct hm_bytes bytes)
{
    struct sim_world *world = &fed.world;
    struct dc *dc = context;
    (void)bytes;
    if (world->now >= fed.until) {
        return;
    }
    hm_ms lasts = sim_between(world, 0, sim_chance(world, 700) ? 2000 : 50000);
    lasts = hm_min(lasts, fed.until - world->now);
    sim_trace(world, "dc%02zu: fault %llu for %llu ms", (size_t)(dc - fed.dcs),
              (unsigned long long)draw, (unsigned long long)lasts);
    dc->serves = draw % 3 > 0;
    if (draw < 35) {
        dc->cut_until = world->now + lasts;
    } else if (draw < 70) {
        dc->still_until = world->now + lasts;
    } else if (draw < 100 || dc->count > 1) {
        for (size_t i = 0; i < dc->count; i++) {
            kill_node(&dc->nodes[i], sim_between(world, 0, lasts));
        }
    } else if (dc->backup.count) {
        restore(dc);
    } else {
        sim_disk_copy(&dc->nodes[0].disk, &dc->backup);
    }
}

static void disturb_any(void *context, uint64_t limit, struct hm_bytes bytes)
{
    (void)context;
    disturb(any_dc(), sim_between(&fed.world, 0, limit), bytes);
    if (fed.world.now < fed.until) {
        sim_after(&fed.world, sim_between(&fed.world, 0, 90000 / fed.count), disturb_any, NULL,
                  limit);
    }
}

/* ---- runs ---- */

/* Publishes a service that is intermittently healthy, and a GIP for that service. */
static void tick_host(struct hm_module_ctx *ctx, hm_ms now)
{
    struct hm_address address = {.addr = *hm_module_address(ctx)};
    unsigned dc = address.addr.ip[2];
    struct hm_service web = {.name = hm_name_of("web"), .port = 80, .weight = 1};
    struct hm_host_config config = {.addresses = &address,
                                    .addresses_count = 1,
                                    .services = &web,
                                    .services_count = fed.dcs[dc].serves};
    char gip[40];
    snprintf(gip, sizeof gip, "web 203.0.%u.1 203.0.%u.2", dc, dc);
    struct hm_module_change changes[] = {
        {hm_name_of(HM_SCOPE_ZONES), hm_bytes_of_text("example"), true, hm_bytes_of_text("-")},
        {hm_name_of("dc.gips"), hm_bytes_of_text("shop.example"), true, hm_bytes_of_text(gip)}};
    if (!hm_module_find_record(hm_module_records(ctx), &changes[1].scope, changes[1].key)) {
        (void)hm_module_write(ctx, &(struct hm_module_write){NULL, 0, changes, 2}, now + 1000);
    }
    (void)hm_module_publish_config(ctx, &config);
    hm_module_wake(ctx, now + 5000);
}

static enum hm_status start_host(struct hm_module_ctx *ctx, struct hm_buf *error)
{
    (void)error;
    hm_module_wake(ctx, hm_module_now(ctx) + 500);
    return HM_OK;
}

static const char *const provided_roles[] = {"control", "host", NULL};
static const struct hm_module host_module = {.abi = HM_MODULE_ABI,
                                             .kind = HM_MODULE_ROLE,
                                             .name = "host",
                                             .roles = provided_roles,
                                             .start = start_host,
                                             .tick = tick_host};
static const struct hm_module *const modules[] = {&host_module, &hm_dc_module};

static void start(uint64_t seed, bool loud, size_t count)
{
    static struct hm_conf_node section;
    static const struct hm_conf_node *const sections[] = {NULL, &section};
    memset(&fed, 0, sizeof fed);
    section.schema = hm_dc_module.schema;
    sim_world_init(&fed.world, seed, loud);
    fed.count = count;
    fed.link_ms = LINK_MS;
    for (size_t i = 0; i < count; i++) {
        struct dc *dc = &fed.dcs[i];
        dc->serves = true;
        dc->count = sim_chance(&fed.world, 300) && count < 10 ? NODES_MAX : 1;
        for (size_t k = 0; k < dc->count; k++) {
            struct node *node = &dc->nodes[k];
            char name[24];
            snprintf(name, sizeof name, "c%zu", k);
            node->dc = dc;
            node->config = (struct hm_node_config){
                .name = hm_name_of(name),
                .addr = addr_of(i, k),
                .roles = {hm_name_of("control"), hm_name_of("dc"), hm_name_of("host")},
                .role_count = 3,
                .join = {addr_of(i, (k + 1) % 3), addr_of(i, (k + 2) % 3)},
                .join_count = dc->count - 1,
                .bootstrap = k == 0,
                .serve_joins = true,
                .durable = true,
                .modules = modules,
                .sections = sections,
                .module_count = 2};
            sim_disk_init(&node->disk, &fed.world, disk_done, node);
            sim_after(&fed.world, 10 * k, boot, node, 0);
        }
    }
}

static void run(hm_ms until)
{
    while (fed.world.now < until && sim_step(&fed.world)) {
    }
}

static bool finish(struct sim_totals *totals, char why[256])
{
    bool failed = fed.world.failed;
    if (totals) {
        totals->runs++;
        totals->failed += failed;
        totals->ms += fed.world.now;
        totals->messages += fed.request_count;
        totals->agreed += fed.decisions;
    }
    snprintf(why, 256, "%s", fed.world.why);
    for (size_t i = 0; i < fed.count; i++) {
        for (size_t k = 0; k < fed.dcs[i].count; k++) {
            hm_node_free(fed.dcs[i].nodes[k].node);
            sim_disk_fini(&fed.dcs[i].nodes[k].disk);
        }
        hm_arena_fini(&fed.dcs[i].arena);
        sim_image_fini(&fed.dcs[i].backup);
    }
    hm_free(fed.requests);
    sim_world_fini(&fed.world);
    return !failed;
}

/* Makes the first DC add the DC `added`, and waits until all DCs have the new list. Returns the
 * duration of the command. */
static hm_ms add_and_wait(size_t added)
{
    hm_ms begun = fed.world.now;
    add_dc(&fed.dcs[0], added);
    while (!fed.answered && sim_step(&fed.world)) {
    }
    hm_ms took = fed.world.now - begun;
    run(fed.world.now + 400);
    return took;
}

static bool sim_federation(uint64_t seed, bool loud, struct sim_totals *totals, char why[256])
{
    start(seed, loud, seed % 1000 == 999 ? DCS_MAX : seed % 20 == 10 ? 12 : 2 + seed % 5);
    fed.link_ms = seed % 10 == 3 ? FAR_MS : LINK_MS;
    run(4000);
    for (size_t i = 1; i < fed.count && seed % 4; i++) {
        fed.dcs[i].is_near = i % 2;
        add_and_wait(i);
    }
    fed.until = fed.world.now + FAULTS_MS;
    act_as_people(NULL, 0, (struct hm_bytes){0});
    disturb_any(NULL, seed % 4 == 1 ? 130 : 99, (struct hm_bytes){0});
    run(fed.until + 2000); /* by then, `hivemind dc list` shows DCs in other federations */
    for (size_t i = 0; fed.world.now < fed.until + SETTLE_MS - 5000 && !fed.world.failed; i++) {
        remove_lost(&fed.dcs[i % fed.count]);
        run(fed.world.now + 14 * fed.link_ms); /* concurrent changes would reject each other */
    }
    run(fed.until + SETTLE_MS);
    check_end();
    return finish(totals, why);
}

/* Measures how long `hivemind dc add` takes over links with a round-trip time of 100 ms. */
static bool scenario_dc_add(uint64_t seed, bool loud, struct sim_totals *totals, char why[256])
{
    (void)loud;
    start(seed, false, DCS_MAX);
    run(4000);
    for (size_t i = 1; i < DCS_MAX; i++) {
        hm_ms took = add_and_wait(i);
        if (i == 2 || i == DCS_MAX - 1) {
            printf("hivemind dc add, to %zu DCs: %.2f s\n", i + 1, (double)took / 1e3);
        }
        if (took > (i == 2 ? 1000 : 1500) || fed.dcs[i].record.state != HM_DC_MEMBER) {
            sim_fail(&fed.world, "dc%02zu was added after %llu ms: %s", i, (unsigned long long)took,
                     fed.answer);
        }
    }
    return finish(totals, why);
}

/* After a change is refused, the members do not wait for it to finish, and a late approval does
 * not apply to the next change. */
static bool scenario_dc_refused(uint64_t seed, bool loud, struct sim_totals *totals, char why[256])
{
    start(seed, loud, 7);
    run(4000);
    add_dc(&fed.dcs[3], 4);
    run(5000);
    add_and_wait(1);
    add_and_wait(2);
    /* A DC in another federation refuses immediately, while the others are still trying to reach
     * it. */
    fed.dcs[0].is_near = fed.dcs[3].is_near = true;
    add_and_wait(3);
    run(fed.world.now + 1500);
    if (!strstr(fed.answer, "already in a federation") || fed.dcs[1].record.state != HM_DC_MEMBER) {
        sim_fail(&fed.world, "%s; dc01 is in state %u", fed.answer, fed.dcs[1].record.state);
    }
    /* One member refuses while the second member is writing its promise. The new DC writes its
     * promise only later. */
    fed.dcs[2].still_until = fed.world.now + 1000;
    fed.dcs[5].still_until = fed.world.now + 2400;
    fed.dcs[6].still_until = fed.world.now + 12000;
    add_dc(&fed.dcs[1], 4);
    add_and_wait(5);
    run(fed.world.now + 500);
    if (!strstr(fed.answer, "nothing was changed") || fed.dcs[2].record.state != HM_DC_MEMBER) {
        sim_fail(&fed.world, "%s; dc02 is in state %u", fed.answer, fed.dcs[2].record.state);
    }
    add_and_wait(6);
    if (!strstr(fed.answer, "dc06 does not respond")) {
        sim_fail(&fed.world, "%s", fed.answer);
    }
    /* A member misses the end of a change. The next change replaces it on that member, although
     * the clock of the proposing DC was turned back. */
    fed.dcs[6].still_until = fed.world.now + 9000;
    add_dc(&fed.dcs[0], 6);
    run(fed.world.now + 1000);
    fed.dcs[2].cut_until = fed.world.now + 8000;
    run(fed.world.now + 9000);
    fed.set_back = 3600000;
    add_and_wait(5);
    if (!strstr(fed.answer, "dc02, dc05")) {
        sim_fail(&fed.world, "after the clock was set back: %s", fed.answer);
    }
    /* Two DCs have declared each other lost. A refusal between them changes neither DC. */
    fed.dcs[3].cut_until = fed.world.now + 5000;
    run(fed.world.now + 4000);
    command(&fed.dcs[3], HM_DC_REMOVE, "1 dc04");
    command(&fed.dcs[4], HM_DC_REMOVE, "1 dc03");
    run(fed.world.now + 2000);
    for (size_t i = 3; i <= 4; i++) {
        add_dc(&fed.dcs[i], 7 - i);
        run(fed.world.now + 2000);
        if (!strstr(fed.answer, "already in a federation") ||
            fed.dcs[3].record.state != HM_DC_MEMBER || fed.dcs[4].record.state != HM_DC_MEMBER) {
            sim_fail(&fed.world, "%s; dc03 and dc04 are in states %u and %u", fed.answer,
                     fed.dcs[3].record.state, fed.dcs[4].record.state);
        }
    }
    return finish(totals, why);
}

/* Checks that, as seen from the first DC, the GIP points to DC `to` for `time` milliseconds. */
static void expect_gip(uint8_t to, hm_ms time, const char *when)
{
    for (hm_ms end = fed.world.now + time; fed.world.now < end && !fed.world.failed;) {
        if (fed.dcs[0].gip != to) {
            sim_fail(&fed.world, "%s the GIP leads to dc%02u", when, fed.dcs[0].gip);
        }
        run(fed.world.now + 100);
    }
}

/* A GIP must not flap with each brief failure. A DC that returns must stay up for ten seconds
 * before it receives clients again. */
static bool scenario_dc_returns(uint64_t seed, bool loud, struct sim_totals *totals, char why[256])
{
    start(seed, loud, 3);
    run(4000);
    add_and_wait(1);
    add_and_wait(2);
    run(fed.world.now + 10000);
    expect_gip(0, 1000, "at the start");
    kill_node(&fed.dcs[0].nodes[0], 500);
    expect_gip(0, 12000, "after a restart");
    fed.dcs[0].serves = false;
    run(fed.world.now + 7000);
    expect_gip(1, 1000, "without the service");
    fed.dcs[1].cut_until = fed.world.now + 5000;
    run(fed.world.now + 5000);
    expect_gip(2, 9000, "while dc01 is back for a short time");
    run(fed.world.now + 4000);
    expect_gip(1, 1000, "after that time");
    fed.dcs[0].serves = true;
    expect_gip(1, 9500, "while the service is back for a short time");
    run(fed.world.now + 8000);
    expect_gip(0, 1000, "at the end");
    return finish(totals, why);
}

static const struct sim_kind kinds[] = {
    {"federation", sim_federation, "lists decided", "data centers that change their federation"},
    {0},
};

static const struct sim_kind scenarios[] = {
    {"dc_add", scenario_dc_add},
    {"dc_refused", scenario_dc_refused},
    {"dc_returns", scenario_dc_returns},
    {0},
};

static const struct sim_bug bugs[] = {
    {"dc_yes_for_any_list", "federation", 1},    {"dc_promise_freezes_nothing", "federation", 1},
    {"dc_lost_counts_as_one", "federation", 11}, {"dc_old_list_brings_back", "federation", 1},
    {"dc_expiry_deletes_list", "federation", 1}, {"dc_old_answer_counts", "dc_refused", 1},
    {"dc_sick_answers", "federation", 4},        {0},
};

const struct sim_suite sim_dc_suite = {.kinds = kinds, .scenarios = scenarios, .bugs = bugs};
