/* The attacker's messages. Random values almost never pass a check, so each field gets a value that
 * has a meaning in the cluster: the id of a member, the current term, a role or a signed config. */
#include "core/crypto/signatures.h"
#include "core/node/runtime/envelope.h"
#include "core/node/runtime/trusted_nodes.h"
#include "core/wire/fields.h"
#include "core/wire/message.h"
#include "tests/node_inside.h"
#include "tests/sim/byzantine.h"
#include "tests/test_keys.h"

#include <string.h>

#define BURSTS_MAX   3u
#define BURST_FRAMES 100u

/* One frame that is being built. */
struct forgery {
    struct attacker *attacker;
    struct sim_world *world;
    struct cluster_node *victim;  /* receives the frame */
    struct cluster_node *subject; /* the honest node that most fields are about */
    const struct hm_view *view;   /* of the leader */
    const struct hm_node_key *key;
    struct hm_id id;
    struct hm_addr addr;
    uint32_t subject_permille; /* of the fields that name a node; the others name the attacker */
    struct hm_arena arena;
};

static void forgery_fini(struct forgery *forgery)
{
    hm_arena_fini(&forgery->arena);
}

#define PICK(forgery, items) ((items)[sim_between((forgery)->world, 0, HM_COUNT(items) - 1)])

static struct hm_message forge_message(struct forgery *forgery, enum hm_message_kind kind);

static bool is_named(const struct hm_field *field, const char *name)
{
    return strcmp(field->name, name) == 0;
}

static struct hm_bytes encode(struct forgery *forgery, struct hm_message message)
{
    HM_LOCAL(hm_buf, bytes);
    hm_message_encode(&bytes, &message);
    return hm_arena_copy(&forgery->arena, hm_buf_view(&bytes));
}

/* Picks a kind of message from a set of classes, a bit each. */
static enum hm_message_kind pick_kind(struct forgery *forgery, unsigned classes)
{
    enum hm_message_kind kinds[512];
    size_t count = 0;
    for (enum hm_message_kind kind = HM_MSG_NONE; (kind = hm_message_kind_after(kind));) {
        if (classes >> hm_message_class(kind) & 1) {
            kinds[count++] = kind;
        }
    }
    return kinds[sim_between(forgery->world, 0, count - 1)];
}

/* ---- values ---- */

static bool names_subject(struct forgery *forgery)
{
    return sim_chance(forgery->world, forgery->subject_permille);
}

static uint64_t choose_number(struct forgery *forgery, const struct hm_field *field, uint64_t old)
{
    const struct hm_view *view = forgery->view;
    const struct hm_node *subject = forgery->subject->node;
    const struct hm_member *member = hm_members_find(&view->members, &subject->id);
    const uint64_t requests[] = {ATTACKER_SECRET_REQUEST, ATTACKER_PUBLIC_REQUEST};
    const uint64_t positions[] = {view->members_position, view->state_position};
    uint64_t step = sim_between(forgery->world, 0, 1);
    const struct {
        const char *field;
        uint64_t value;
    } known[] = {
        {"cluster", view->cluster},
        {"generation", 0},
        {"log", 0},
        {"status", 0},
        {"hops", step},
        {"feed", step},
        {"feature", HM_FEATURE_LEVEL},
        {"epoch", view->epoch},
        {"term", hm_node_term(attacker_find_leader(forgery->attacker)->node) + step},
        {"index", view->index + step},
        {"position", PICK(forgery, positions) + step},
        {"members_position", view->members_position + 1},
        {"state_position", view->state_position + 1},
        {"time_ms", view->time_ms},
        {"incarnation", subject->incarnation + step},
        {"boot", subject->boot + step},
        {"joined", member ? member->joined : 0},
        {"call", forgery->attacker->last_call},
        {"seq", step * forgery->world->now},
        {"number", PICK(forgery, requests)},
        {"source", HM_SOURCE_MODULE + step},
        {"port", 666},
        {"weight", 1},
        {"timeout_ms", 1000},
        {"uses", 1},
        {"lasts_ms", 60000},
    };
    const uint64_t others[] = {0, 0, 1, 2, 3, old + 1, old, UINT64_MAX};
    __auto_type found = HM_FIND(known, HM_COUNT(known), one, is_named(field, one->field));
    return found && sim_chance(forgery->world, 900) ? found->value : PICK(forgery, others);
}

static struct hm_name choose_name(struct forgery *forgery, const struct hm_field *field)
{
    static const char *const roles[] = {"control", "dns", "nginx", "host", "dns", "nginx", "lite"};
    static const char *const scopes[] = {"permits",       "hosts",       "tokens",
                                         "dns.secrets",   "nginx.https", "control.logs",
                                         "vip.addresses", "dns.zones",   "custom"};
    static const char *const own[] = {"attacker", "attacker", "attacker-nginx", "newcomer"};
    if (is_named(field, "scope")) {
        return hm_name_of(PICK(forgery, scopes));
    }
    if (is_named(field, "role")) {
        return hm_name_of(PICK(forgery, roles));
    }
    return names_subject(forgery) ? forgery->subject->config.name : hm_name_of(PICK(forgery, own));
}

static struct hm_bytes forge_config(struct forgery *forgery)
{
    struct hm_service service = {.name = hm_name_of("web"), .port = 666, .weight = 1};
    return encode(forgery, HM_MSG(host_config, .services = &service, .services_count = 1));
}

static struct hm_bytes choose_bytes(struct forgery *forgery, const struct hm_field *field,
                                    struct hm_bytes old)
{
    static const char *const texts[] = {"", "canary", "node/attacker", "web.example.com"};
    if (is_named(field, "request")) {
        return encode(forgery, forge_message(forgery, pick_kind(forgery, 1u << HM_CLASS_REQUEST)));
    }
    if (is_named(field, "body")) {
        return encode(forgery, forge_message(forgery, pick_kind(forgery, 1u << HM_CLASS_EVENT)));
    }
    if (is_named(field, "config")) {
        return forge_config(forgery);
    }
    if (is_named(field, "certificate")) { /* genuine, but for a control node's key */
        const struct hm_node *leader = attacker_find_leader(forgery->attacker)->node;
        return hm_arena_copy(&forgery->arena, hm_trust_certify(leader, forgery->view->cluster));
    }
    if (is_named(field, "root")) {
        return (struct hm_bytes){test_root()->public_key, HM_PUBLIC_KEY_BYTES};
    }
    if (field->type == HM_FIELD_text) {
        return hm_bytes_of_text(PICK(forgery, texts));
    }
    bool is_key =
        is_named(field, "public_key") || is_named(field, "signer") || is_named(field, "key");
    return is_key ? (struct hm_bytes){forgery->key->public_key, HM_PUBLIC_KEY_BYTES} : old;
}

static void choose_value(struct forgery *forgery, const struct hm_field *field, void *value)
{
    switch (field->type) {
    case HM_FIELD_u8:
        *(uint8_t *)value = (uint8_t)choose_number(forgery, field, *(uint8_t *)value);
        break;
    case HM_FIELD_u16:
        *(uint16_t *)value = (uint16_t)choose_number(forgery, field, *(uint16_t *)value);
        break;
    case HM_FIELD_u32:
        *(uint32_t *)value = (uint32_t)choose_number(forgery, field, *(uint32_t *)value);
        break;
    case HM_FIELD_u64:
        *(uint64_t *)value = choose_number(forgery, field, *(uint64_t *)value);
        break;
    case HM_FIELD_flag:
        *(bool *)value = sim_chance(forgery->world, 600);
        break;
    case HM_FIELD_id: {
        struct hm_id id = names_subject(forgery) ? forgery->subject->id : forgery->id;
        *(struct hm_id *)value = is_named(field, "key") ? hm_key_id_in(&id) : id;
        break;
    }
    case HM_FIELD_name:
        *(struct hm_name *)value = choose_name(forgery, field);
        break;
    case HM_FIELD_addr:
        *(struct hm_addr *)value =
            names_subject(forgery) ? forgery->subject->config.addr : forgery->addr;
        break;
    default:
        *(struct hm_bytes *)value = choose_bytes(forgery, field, *(struct hm_bytes *)value);
    }
}

/* ---- structs ---- */

static void choose_roles(struct forgery *forgery, struct hm_label *roles, uint32_t count)
{
    const char *const names[] = {"control", "dns", "nginx", "host"};
    HM_EACH(roles, count, role) {
        role->name =
            hm_name_of(role == roles ? forgery->attacker->machine->role : PICK(forgery, names));
    }
}

/* Signs an event or a config with the attacker's key, in place of any other signature. */
static void sign_struct(struct forgery *forgery, const struct hm_struct_fields *fields, void *body)
{
    HM_LOCAL(hm_buf, bytes);
    uint64_t cluster = forgery->view->cluster;
    if (fields == hm_message_fields(HM_MSG_feed_event)->fields[1].items()) {
        struct hm_event *event = body;
        struct hm_event plain = hm_event_unsigned(event);
        event->body = hm_arena_copy(&forgery->arena,
                                    hm_event_sign(forgery->key, cluster, &plain, &bytes).body);
    } else if (fields == hm_message_fields(HM_MSG_push)->fields[0].items()) {
        struct hm_host_state *state = body;
        state->config = hm_signature_strip(state->config);
        state->config = hm_arena_copy(
            &forgery->arena, hm_host_state_sign(forgery->key, cluster, state, &bytes).config);
    }
}

/* Replaces about `permille` of the values in a struct. */
static void mutate_struct(struct forgery *forgery, const struct hm_struct_fields *fields,
                          uint8_t *body, uint32_t permille)
{
    HM_EACH(fields->fields, fields->count, field) {
        uint8_t *value = body + field->offset;
        if (field->type == HM_FIELD_NEST) {
            mutate_struct(forgery, field->items(), value, permille);
        } else if (field->type == HM_FIELD_LIST) {
            uint8_t *items = *(uint8_t **)value;
            uint32_t count = *(uint32_t *)(body + field->count_offset);
            for (uint32_t i = 0; i < count; i++) {
                mutate_struct(forgery, field->items(), items + (size_t)i * field->items()->bytes,
                              permille);
            }
            if (is_named(field, "roles") && sim_chance(forgery->world, permille)) {
                choose_roles(forgery, (struct hm_label *)items, count);
            }
        } else if (sim_chance(forgery->world, permille)) {
            choose_value(forgery, field, value);
        }
    }
    if (sim_chance(forgery->world, 500)) {
        sign_struct(forgery, fields, body);
    }
}

/* ---- messages ---- */

static struct hm_message forge_message(struct forgery *forgery, enum hm_message_kind kind)
{
    struct hm_message message;
    hm_message_generate(&forgery->world->random, kind, &forgery->arena, &message);
    mutate_struct(forgery, hm_message_fields(kind), hm_message_body(&message), 1000);
    if (kind == HM_MSG_submit && sim_chance(forgery->world, 700)) {
        message.submit.session = forgery->id;
    } else if (kind == HM_MSG_join && sim_chance(forgery->world, 500)) {
        message.join.member.id = forgery->id;
        message.join.member.addr = forgery->addr;
        message.join.member.feature = HM_FEATURE_LEVEL;
        message.join.hops = 0;
    } else if (kind == HM_MSG_request_write && sim_chance(forgery->world, 700)) {
        message.request_write.conditions_count = 0;
    } else if (kind == HM_MSG_request_leave && sim_chance(forgery->world, 950)) {
        /* An attacker that has left can do little, which would waste the run. */
        message.request_leave.id = forgery->subject->id;
    }
    return message;
}

/* Returns a well-formed push, commit or takeover, which only the name list can stop. */
static struct hm_message forge_announcement(struct forgery *forgery)
{
    HM_LOCAL(hm_buf, bytes);
    struct hm_message request =
        attacker_forge_announcement(forgery->attacker, &forgery->id, &forgery->arena);
    const struct hm_request_host *host = &request.request_host;
    if (sim_chance(forgery->world, 600)) {
        struct hm_host_state state =
            hm_host_state_sign(forgery->key, forgery->view->cluster, &host->state, &bytes);
        state.config = hm_arena_copy(&forgery->arena, state.config);
        return HM_MSG(push, state);
    }
    if (sim_chance(forgery->world, 200)) {
        request = HM_MSG(request_takeover, host->claims, host->claims_count);
    }
    return HM_MSG(submit, .call = 1, .session = forgery->id, .request = encode(forgery, request));
}

static struct hm_message generate_message(struct forgery *forgery)
{
    /* These messages carry most of the attack surface, so they get half of the frames. */
    static const enum hm_message_kind frequent[] = {
        HM_MSG_submit,       HM_MSG_submit, HM_MSG_submit,    HM_MSG_submit,
        HM_MSG_join,         HM_MSG_join,   HM_MSG_role_call, HM_MSG_feed_event,
        HM_MSG_records_pull, HM_MSG_push,   HM_MSG_report,    HM_MSG_trusted_nodes};
    if (forgery->attacker->is_restricted && sim_chance(forgery->world, 600)) {
        return forge_announcement(forgery);
    }
    unsigned classes = 1u << HM_CLASS_DATAGRAM | 1u << HM_CLASS_STREAM | 1u << HM_CLASS_CONTROL;
    return forge_message(forgery, sim_chance(forgery->world, 500) ? PICK(forgery, frequent)
                                                                  : pick_kind(forgery, classes));
}

/* Appends an endorsement of the frame's key: by the attacker's token, by its daemon, or by a root
 * key that is not the cluster's. */
static void put_endorsement(struct forgery *forgery, struct hm_buf *out)
{
    const struct attacker *attacker = forgery->attacker;
    if (attacker->kind != ATTACKER_KEY_HOLDER && sim_chance(forgery->world, 500)) {
        hm_endorsement_put_token(&attacker->machine->token, forgery->key, out);
    } else if (sim_chance(forgery->world, 500)) {
        hm_endorsement_put_nginx(&attacker->keys[ATTACKER_NODE_KEY], forgery->key, out);
    } else {
        HM_LOCAL(hm_root_key, root);
        hm_root_key_init(&root, (const uint8_t[HM_KEY_BYTES]){'f', 'a', 'k', 'e'});
        hm_endorsement_put_root(&root, forgery->key, out);
    }
}

/* Appends a generated, a mutated or a replayed message with its attachment. Returns its kind. */
static enum hm_message_kind put_message(struct forgery *forgery, struct hm_buf *out)
{
    const struct attacker *attacker = forgery->attacker;
    struct sim_world *world = forgery->world;
    struct hm_message message;
    size_t count = hm_min(attacker->capture_count, (size_t)ATTACKER_CAPTURES_MAX);
    struct hm_bytes captured = {0};
    if (count && sim_chance(world, 350)) {
        captured = hm_buf_view(&attacker->captures[sim_between(world, 0, count - 1)]);
    }
    if (hm_message_decode_first(captured, &forgery->arena, &message) != HM_OK) {
        message = generate_message(forgery);
    } else if (sim_chance(world, 300)) {
        hm_buf_append(out, captured.data, captured.size);
        return message.kind;
    } else {
        mutate_struct(forgery, hm_message_fields(message.kind), hm_message_body(&message), 250);
    }
    hm_message_encode(out, &message);
    if (message.kind == HM_MSG_join) {
        put_endorsement(forgery, out);
    } else if (message.kind == HM_MSG_role_call && sim_chance(world, 300)) {
        hm_message_encode(out, &HM_MSG(call_origin, .requester = forgery->subject->id));
    }
    return message.kind;
}

/* ---- frames ---- */

static void put_envelope(const struct hm_id *id, const struct hm_addr *addr, struct hm_buf *out)
{
    hm_buf_append(out, id->bytes, sizeof id->bytes);
    hm_put_u8(out, addr ? addr->family : 0);
    if (addr) {
        hm_buf_append(out, addr->ip, hm_addr_ip_bytes(addr));
        hm_put_varint(out, addr->port);
    }
}

static void trace_frame(struct forgery *forgery, const char *transport, struct hm_bytes messages)
{
    HM_LOCAL(hm_buf, line);
    struct hm_message message;
    if (forgery->world->loud &&
        hm_message_decode_first(messages, &forgery->arena, &message) == HM_OK) {
        hm_message_print(&line, &message);
        sim_trace(forgery->world, "ATTACK as %s -> %s, %s: %s", HM_ID_TEXT(&forgery->id),
                  forgery->victim->config.name.text, transport, hm_buf_text(&line));
    }
}

/* The transport proves the key of a stream or of a datagram's session. It proves no address, and a
 * datagram under the cluster key alone can name any sender. */
static void deliver(struct forgery *forgery, enum hm_message_kind kind, struct hm_bytes messages)
{
    HM_LOCAL(hm_buf, payload);
    struct sim_world *world = forgery->world;
    struct hm_node *node = forgery->victim->node;
    const struct hm_addr *own = &forgery->addr;
    const struct hm_addr *claimed = sim_chance(world, 150) ? &forgery->subject->config.addr : own;
    uint64_t cluster = sim_chance(world, 950) ? forgery->view->cluster : sim_between(world, 0, 1);
    bool impersonates = sim_chance(world, 50);
    bool is_stream = sim_chance(world, hm_message_class(kind) == HM_CLASS_DATAGRAM ? 300 : 950);
    put_envelope(impersonates ? &forgery->subject->id : &forgery->id, is_stream ? claimed : NULL,
                 &payload);
    hm_buf_append(&payload, messages.data, messages.size);
    trace_frame(forgery, is_stream ? "stream" : impersonates ? "unbound" : "datagram", messages);
    if (is_stream) {
        hm_node_receive_signed(node, world->now, own, &forgery->key->id, cluster,
                               hm_buf_view(&payload));
    } else if (impersonates) {
        hm_node_receive_unbound(node, world->now, claimed, cluster, hm_buf_view(&payload));
    } else {
        hm_node_receive(node, world->now, claimed, false, cluster, hm_buf_view(&payload));
    }
    cluster_settle(forgery->victim);
}

void attacker_send_frame(struct attacker *attacker, struct cluster_node *victim)
{
    static const uint32_t subject_permilles[] = {0, 200, 500, 1000};
    HM_LOCAL(forgery, forgery);
    HM_LOCAL(hm_buf, messages);
    struct cluster *cluster = attacker->cluster;
    struct sim_world *world = &cluster->world;
    struct cluster_node *subject =
        &cluster->nodes[sim_between(world, 0, attacker->machine->slot - 1)];
    bool uses_spare = sim_chance(world, 150);
    forgery = (struct forgery){
        .attacker = attacker,
        .world = world,
        .victim = victim,
        .subject = subject->runs && sim_chance(world, 800) ? subject : victim,
        .view = hm_node_view(attacker_find_leader(attacker)->node),
        .key = &attacker->keys[uses_spare ? ATTACKER_SPARE_KEY : ATTACKER_NODE_KEY],
        .id = attacker->machine->id,
        .addr = attacker->machine->config.addr};
    forgery.subject_permille = PICK(&forgery, subject_permilles);
    if (uses_spare || sim_chance(world, 100)) { /* a key has many node ids */
        forgery.id =
            hm_node_key_name(forgery.key, (struct hm_id){{(uint8_t)sim_between(world, 1, 2)}});
        forgery.addr.port += forgery.id.bytes[0];
    }
    enum hm_message_kind kind = put_message(&forgery, &messages);
    attacker->frames++;
    deliver(&forgery, kind, hm_buf_view(&messages));
}

/* ---- what the attacker receives ---- */

void attacker_capture(struct attacker *attacker, struct hm_bytes payload)
{
    struct hm_reader in = hm_reader_of(payload);
    struct hm_peer sender;
    if (!hm_envelope_get(&in, &sender)) {
        return;
    }
    struct hm_bytes messages = {in.at, hm_reader_left(&in)};
    enum hm_message_kind kind = (enum hm_message_kind)hm_get_varint(&in);
    bool is_routine = kind == HM_MSG_ping || kind == HM_MSG_ack;
    if (!is_routine || sim_chance(&attacker->cluster->world, 100)) {
        struct hm_buf *capture =
            &attacker->captures[attacker->capture_count++ % ATTACKER_CAPTURES_MAX];
        hm_buf_clear(capture);
        hm_buf_append(capture, messages.data, messages.size);
    }
}

static bool can_read(const struct attacker *attacker, const struct cluster_node *sender,
                     bool is_stream, const struct hm_id *meant, struct hm_bytes payload)
{
    if (!is_stream) {
        return hm_id_is_none(meant) || attacker_owns(attacker, meant);
    }
    const struct hm_id *claimed = hm_id_is_none(meant) ? &attacker->machine->id : meant;
    return HM_FIND(attacker->keys, ATTACKER_KEY_COUNT, key,
                   hm_node_authorize_receiver(sender->node, claimed, &key->id, payload) == HM_OK);
}

static void send_response(void *context, uint64_t slot, struct hm_bytes)
{
    struct attacker *attacker = context;
    struct cluster_node *victim = &attacker->cluster->nodes[slot];
    if (victim->runs) {
        attacker_send_frame(attacker, victim);
    }
}

/* The leader admits only a node that responds to its probes, under whichever id it has joined. */
static void answer_probe(struct attacker *attacker, struct cluster_node *prober,
                         const struct hm_id *id, const struct hm_message *probe)
{
    HM_LOCAL(hm_buf, payload);
    bool is_stream = probe->kind == HM_MSG_reach_stream;
    uint64_t call = is_stream ? probe->reach_stream.call : probe->reach_datagram.call;
    struct hm_id key = hm_key_id_in(id);
    struct hm_addr addr = attacker->machine->config.addr;
    addr.port += id->bytes[0];
    put_envelope(id, is_stream ? NULL : &addr, &payload);
    hm_message_encode(&payload, &HM_MSG(reached, .call = call, .stream = is_stream));
    hm_ms now = attacker->cluster->world.now;
    if (is_stream) {
        hm_node_receive(prober->node, now, &addr, false, prober->header_cluster,
                        hm_buf_view(&payload));
    } else {
        hm_node_receive_signed(prober->node, now, &addr, &key, prober->header_cluster,
                               hm_buf_view(&payload));
    }
    cluster_settle(prober);
}

void attacker_intercept(struct attacker *attacker, struct cluster_node *sender, bool is_stream,
                        const struct hm_id *meant, struct hm_bytes payload)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_reader in = hm_reader_of(payload);
    struct hm_peer peer;
    struct hm_message message;
    if (!attacker->has_started || !sender->runs || sender == attacker->machine ||
        !can_read(attacker, sender, is_stream, meant, payload)) {
        return;
    }
    attacker_check_disclosure(attacker, sender, payload);
    attacker_capture(attacker, payload);
    if (!hm_envelope_get(&in, &peer) || hm_message_decode(&in, &arena, &message) != HM_OK) {
        return;
    }
    bool is_probe = message.kind == HM_MSG_reach_datagram || message.kind == HM_MSG_reach_stream;
    if (is_probe && attacker_owns(attacker, meant) && !hm_id_equal(meant, &attacker->machine->id)) {
        answer_probe(attacker, sender, meant, &message);
    }
    /* A joining node knows least, so it gets a burst of frames with the number of its request. */
    if (message.kind == HM_MSG_join && message.join.hops == 0 && attacker->bursts < BURSTS_MAX) {
        attacker->bursts++;
        attacker->last_call = message.join.call;
        for (size_t i = 0; i < BURST_FRAMES; i++) {
            sim_after(&attacker->cluster->world, 0, send_response, attacker, sender->slot);
        }
    }
}
