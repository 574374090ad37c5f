#include "tests/unit/node/policy_matrix.h"

#include "core/base/hash.h"
#include "core/node/runtime/envelope.h"
#include "core/node/runtime/inbound_policy.h"
#include "core/node/runtime/node_permissions.h"
#include "core/node/runtime/trusted_nodes_internal.h"
#include "tests/unit/secure_world.h"

#include <stdio.h>

/* The senders that the fixture plays. OTHER_DNS is the third party that a message can be about. */
enum actor { BY_CONTROL, BY_READER, BY_HOST, BY_STRANGER, BY_REVOKED, BY_LITE, ACTOR_COUNT };
enum receiver { AT_LEADER, AT_FOLLOWER, AT_READER, AT_HOST, RECEIVER_COUNT };

/* Each situation differs in one respect from the first. */
enum situation {
    SIGNED_STREAM,
    DATAGRAM,
    UNSIGNED_STREAM,
    WRONG_KEY, /* another key has signed the stream */
    UNBOUND,   /* a datagram under the cluster key alone */
    CLONE,     /* the sender has the receiver's id and key */
    NO_CLUSTER,
    OTHER_GENERATION,
    FENCED,
    STRICT, /* the receiver recovers from invalid events */
    SITUATION_COUNT,
};

struct cell {
    enum hm_message_kind kind;
    enum actor actor;
    enum receiver receiver;
    enum situation situation;
    /* False: the message is about its sender, feed `members` and the receiver's cluster. True: it
     * is about a third node, feed `state` and another cluster. */
    bool is_foreign;
};

static const char *const actor_names[] = {"control",  "reader",  "host",
                                          "stranger", "revoked", "lite"};
static const char *const receiver_names[] = {"leader", "follower", "reader", "host"};

/* ---- the fixture ---- */

void matrix_init(struct matrix *matrix)
{
    struct cluster *cluster = &matrix->cluster;
    *matrix = (struct matrix){0};
    begin(cluster);
    /* The receiver AT_READER is this third DNS server, so that DNS can be a sender. */
    start(cluster, "d3", &dns_module, false);
    matrix->revoked = start(cluster, "h3", &host_module, false);
    run_for(cluster, 5000);
    assert_int_equal(members(cluster, leader_of(cluster)), 9);
    revoke_node(cluster, matrix->revoked);
    cluster->dead[matrix->revoked] = true;
    run_for(cluster, 5000);
    for (enum hm_message_kind kind = HM_MSG_NONE; (kind = hm_message_kind_after(kind));) {
        assert_true(kind < MATRIX_KINDS);
        matrix->table[kind] = *hm_policy_of(kind);
    }
}

void matrix_fini(struct matrix *matrix)
{
    finish(&matrix->cluster);
}

static size_t number_of(const struct matrix *matrix, enum receiver receiver)
{
    size_t leader = leader_of(&matrix->cluster);
    return (size_t[]){leader, (leader + 1) % 3, matrix->revoked - 1, OTHER}[receiver];
}

static struct voice voice_of_actor(const struct matrix *matrix, enum actor actor)
{
    static struct voice outsider;
    const struct cluster *cluster = &matrix->cluster;
    if (hm_id_is_none(&outsider.id)) {
        outsider = unknown_peer(1);
    }
    switch (actor) {
    case BY_STRANGER:
        return outsider;
    case BY_LITE:
        return (struct voice){hm_lite_id_of(&outsider.key), .addr = outsider.addr};
    case BY_REVOKED:
        return voice_of(cluster, matrix->revoked);
    default:
        return voice_of(cluster, (size_t[]){(leader_of(cluster) + 2) % 3, DNS, HOST}[actor]);
    }
}

/* A hash of what a denied message must not change: state, members, trust, services and the log. */
static uint64_t compute_digest(const struct hm_node *node)
{
    HM_LOCAL(hm_buf, bytes);
    const struct hm_view *view = node->view;
    const struct hm_raft *raft = node->control.raft;
    uint64_t numbers[] = {node->phase,
                          node->cluster,
                          node->generation,
                          node->level,
                          view->index,
                          view->epoch,
                          view->members_position,
                          view->state_position,
                          hm_node_term(node),
                          raft ? hm_raft_last_index(raft) : 0,
                          node->trust->date.position,
                          node->lite_leases.count};
    hm_buf_append(&bytes, numbers, sizeof numbers);
    hm_buf_append(&bytes, &node->trust->root, sizeof node->trust->root);
    for (size_t i = 0; i < view->members.count; i++) {
        const struct hm_member *member = view->members.items[i];
        const struct hm_catalog_host *host =
            node->catalog ? hm_catalog_host(node->catalog, &member->id) : NULL;
        hm_message_encode(&bytes, &HM_MSG(request_join, *member));
        hm_put_varint(&bytes, hm_swim_state(&node->swim, &member->id));
        hm_put_varint(&bytes, host ? host->version.boot ^ host->version.seq << 32 : 0);
    }
    for (size_t i = 0; i < view->records.count; i++) {
        const struct hm_record *record = view->records.items[i];
        hm_buf_append(&bytes, record->key.data, record->key.size);
        hm_buf_append(&bytes, record->value.data, record->value.size);
    }
    HM_EACH(node->trust->nodes, node->trust->count, listed) {
        hm_buf_append(&bytes, &listed->key, sizeof listed->key);
        hm_put_u8(&bytes, listed->control);
    }
    return hm_hash(0, hm_buf_view(&bytes));
}

/* ---- the expected results ---- */

static bool is_at_control(const struct cell *cell)
{
    return cell->receiver <= AT_FOLLOWER;
}

static bool is_datagram(const struct cell *cell)
{
    return cell->situation == DATAGRAM || cell->situation == UNBOUND || cell->actor == BY_LITE;
}

static enum hm_sender_class expect_class(const struct cell *cell)
{
    switch (cell->actor) {
    case BY_REVOKED:
        return cell->receiver == AT_HOST ? HM_SENDER_UNVERIFIED : HM_SENDER_REVOKED;
    case BY_STRANGER:
        return is_at_control(cell) ? HM_SENDER_UNKNOWN : HM_SENDER_UNVERIFIED;
    case BY_LITE:
        return HM_SENDER_LITE;
    default:
        return (enum hm_sender_class[]){HM_SENDER_CONTROL, HM_SENDER_READER,
                                        HM_SENDER_HOST}[cell->actor];
    }
}

static bool expect_conditions(const struct hm_policy *row, const struct cell *cell)
{
    bool is_control = cell->actor == BY_CONTROL;
    bool is_reader = cell->actor <= BY_READER;
    bool is_member = cell->actor <= BY_HOST;
    bool is_subject = row->subject && !cell->is_foreign;
    bool is_strict = cell->situation == STRICT;
    uint32_t met =
        (is_member || !is_at_control(cell) ? HM_IF_PROBE : 0) |
        (is_control && is_at_control(cell) ? HM_IF_VOTER : 0) |
        (is_reader || is_subject ? HM_IF_CONSUMER : 0) |
        (is_reader || !cell->is_foreign ? HM_IF_FEED_READER : 0) |
        (is_reader || cell->is_foreign || cell->receiver == AT_HOST ? HM_IF_FEED_SOURCE : 0) |
        (!is_strict ? HM_IF_NOT_STRICT : 0) |
        (!is_strict || is_control ? HM_IF_STRICT_CONTROL : 0) |
        (is_control || is_at_control(cell) ? HM_IF_VIA_CONTROL : 0) |
        (is_reader && !is_datagram(cell) ? HM_IF_COMMAND : 0) | HM_IF_REQUEST_TABLE | HM_IF_RELAY;
    /* The joins of the matrix have no hops, so they do not claim to be relayed. */
    bool may_relay = row->conditions & HM_IF_RELAY && cell->kind == HM_MSG_submit && is_control;
    bool meets_subject =
        !row->subject || is_subject || may_relay || row->conditions & HM_IF_CONSUMER;
    return meets_subject && (row->conditions & ~met) == 0;
}

static bool expect_frame(const struct hm_policy *row, const struct cell *cell)
{
    enum hm_sender_class class = expect_class(cell);
    bool is_between_readers = cell->actor <= BY_READER && cell->receiver != AT_HOST;
    if (hm_message_class(cell->kind) == HM_CLASS_REQUEST) {
        return false;
    }
    if (cell->situation == CLONE) {
        return cell->kind == HM_MSG_moved_query || cell->kind == HM_MSG_moved_reply;
    }
    if (cell->situation == UNSIGNED_STREAM || cell->situation == WRONG_KEY ||
        cell->situation == UNBOUND) {
        return false;
    }
    if ((class == HM_SENDER_REVOKED || class == HM_SENDER_LITE) && !hm_policy_allows(row, class)) {
        return false;
    }
    if (is_datagram(cell) && (row->transport == HM_OVER_STREAM ||
                              (row->transport == HM_OVER_FEED && is_between_readers))) {
        return false;
    }
    if (cell->situation == NO_CLUSTER && row->scope < HM_SCOPE_BOOTSTRAP) {
        return false;
    }
    if (cell->situation == OTHER_GENERATION && row->scope == HM_SCOPE_LIVENESS) {
        return cell->kind != HM_MSG_suspect || !cell->is_foreign;
    }
    if (cell->situation == OTHER_GENERATION && row->scope != HM_SCOPE_ANY &&
        ((row->scope != HM_SCOPE_CLUSTER && row->scope != HM_SCOPE_JOIN) || cell->is_foreign)) {
        return false;
    }
    return (cell->situation != FENCED || row->when_fenced) && hm_policy_allows(row, class) &&
           expect_conditions(row, cell);
}

/* A request to the log, which its sender submits to the leader. */
static bool expect_request(const struct hm_policy *row, const struct cell *cell)
{
    bool is_member = cell->actor <= BY_HOST;
    /* Beyond the table: a request_join may not name a new address. Only a member may write records,
     * and only a control node the records of a role that it does not have. */
    bool has_role = !cell->is_foreign || cell->actor == BY_CONTROL;
    bool is_forbidden = (cell->kind == HM_MSG_request_join && !is_member) ||
                        (cell->kind == HM_MSG_request_write && !(is_member && has_role));
    return hm_policy_allows(row, expect_class(cell)) && !(row->subject && cell->is_foreign) &&
           !is_forbidden;
}

static const enum hm_sender_class local_classes[] = {HM_SENDER_LOCAL_USER, HM_SENDER_LOCAL_OWNER,
                                                     HM_SENDER_OTHER_CLUSTER};

/* No role of the fixture accepts requests from another cluster. */
static bool expect_command(const struct hm_policy *row, enum hm_message_kind kind,
                           enum hm_sender_class class, bool is_fenced)
{
    return hm_message_class(kind) == HM_CLASS_CONTROL && hm_policy_allows(row, class) &&
           (!is_fenced || row->when_fenced) &&
           !(class == HM_SENDER_OTHER_CLUSTER && row->conditions & HM_IF_REQUEST_TABLE);
}

/* A sender, a receiver, and the rank that the sender assigns to that receiver. */
static const struct route {
    enum receiver from;
    enum actor to;
    bool has_wrong_key;
    enum hm_policy_rank rank;
} routes[] = {
    {AT_LEADER, BY_CONTROL, false, HM_TO_CONTROL}, {AT_LEADER, BY_READER, false, HM_TO_READER},
    {AT_LEADER, BY_HOST, false, HM_TO_AUTHORIZED}, {AT_LEADER, BY_STRANGER, false, HM_TO_UNKNOWN},
    {AT_LEADER, BY_REVOKED, false, HM_TO_REVOKED}, {AT_LEADER, BY_CONTROL, true, HM_TO_IMPOSTOR},
    {AT_READER, BY_CONTROL, false, HM_TO_CONTROL}, {AT_READER, BY_READER, false, HM_TO_READER},
    {AT_READER, BY_HOST, false, HM_TO_AUTHORIZED}, {AT_READER, BY_STRANGER, false, HM_TO_UNKNOWN},
    {AT_READER, BY_REVOKED, false, HM_TO_REVOKED}, {AT_READER, BY_READER, true, HM_TO_IMPOSTOR},
    {AT_HOST, BY_CONTROL, false, HM_TO_CONTROL},   {AT_HOST, BY_HOST, false, HM_TO_UNVERIFIED},
    {AT_HOST, BY_CONTROL, true, HM_TO_IMPOSTOR},
};

static bool expect_delivery(const struct hm_policy *row, enum hm_message_kind kind,
                            enum hm_policy_rank rank, bool is_foreign)
{
    bool has_records = is_foreign && (row->transport == HM_OVER_FEED || kind == HM_MSG_feed_range);
    return rank <= row->receivers && (!has_records || rank <= HM_TO_READER);
}

/* ---- the messages ---- */

static void generate_message(enum hm_message_kind kind, struct hm_arena *arena,
                             struct hm_message *out)
{
    struct hm_random random;
    hm_random_init(&random, kind);
    hm_message_generate(&random, kind, arena, out);
}

/* Sets the fields that the policy looks at. All others stay random. */
static void aim_message(const struct matrix *matrix, const struct cell *cell, struct voice sender,
                        struct hm_arena *arena, struct hm_message *message)
{
    const struct hm_policy *row = &matrix->table[cell->kind];
    const struct hm_node *node = matrix->cluster.nodes[number_of(matrix, cell->receiver)];
    struct voice about = cell->is_foreign ? voice_of(&matrix->cluster, OTHER_DNS) : sender;
    uint64_t cluster = node->cluster + cell->is_foreign;
    if (row->subject) {
        memcpy((uint8_t *)message + row->subject_offset, &about.id, sizeof about.id);
    }
    if (row->conditions & HM_IF_FEED_READER) {
        message->feed_event.feed = cell->is_foreign ? HM_FEED_STATE : HM_FEED_MEMBERS;
    } else if (row->conditions & HM_IF_VOTER) {
        message->append.log = 0;
    }
    switch ((int)cell->kind) {
    case HM_MSG_suspect:
        message->suspect.target = cell->is_foreign ? about.id : node->id;
        break;
    case HM_MSG_join:
        message->join.cluster = cluster;
        message->join.member.addr = about.addr;
        message->join.hops = 0;
        break;
    case HM_MSG_joined:
        message->joined.cluster = cluster;
        message->joined.status = HM_OK;
        break;
    case HM_MSG_generation:
        message->generation.cluster = cluster;
        break;
    case HM_MSG_trusted_query:
        message->trusted_query.cluster = cluster;
        break;
    case HM_MSG_trusted_nodes:
        message->trusted_nodes.cluster = cluster;
        break;
    case HM_MSG_keepalive:
        message->keepalive.cluster = cluster;
        break;
    case HM_MSG_submit:
        message->submit.log = 0;
        break;
    case HM_MSG_submitted:
        message->submitted.status = HM_OK;
        break;
    case HM_MSG_answer:
        message->answer.status = HM_OK;
        break;
    case HM_MSG_records_page:
        message->records_page.status = HM_OK;
        break;
    case HM_MSG_request_join:
        message->request_join.member.addr = about.addr;
        break;
    case HM_MSG_request_write:
        message->request_write.changes = hm_arena_alloc(arena, 1, sizeof(struct hm_change));
        message->request_write.changes[0] =
            (struct hm_change){.scope = hm_name_of(cell->is_foreign ? "vip.addresses" : "shared")};
        message->request_write.changes_count = 1;
        break;
    default:
        break;
    }
}

static void encode_payload(struct voice sender, const struct hm_message *message,
                           struct hm_buf *out)
{
    hm_buf_append(out, sender.id.bytes, sizeof sender.id.bytes);
    hm_put_u8(out, 4);
    hm_buf_append(out, sender.addr.ip, 4);
    hm_put_varint(out, sender.addr.port);
    hm_message_encode(out, message);
}

/* ---- the cells ---- */

static bool fail_cell(struct matrix *matrix, const struct cell *cell, const char *what)
{
    snprintf(matrix->failure, sizeof matrix->failure,
             "%s from %s at %s, situation %d, foreign %d: %s", hm_message_name(cell->kind),
             actor_names[cell->actor], receiver_names[cell->receiver], cell->situation,
             cell->is_foreign, what);
    return false;
}

static bool is_refusal(struct hm_bytes bytes, bool has_envelope)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_reader in = hm_reader_of(bytes);
    struct hm_peer sender;
    struct hm_message reply;
    if ((has_envelope && !hm_envelope_get(&in, &sender)) ||
        hm_message_decode(&in, &arena, &reply) != HM_OK) {
        return false;
    }
    return reply.kind == HM_MSG_refusal || reply.kind == HM_MSG_trusted_query ||
           (reply.kind == HM_MSG_answer && reply.answer.status != HM_OK) ||
           (reply.kind == HM_MSG_submitted && reply.submitted.status != HM_OK) ||
           (reply.kind == HM_MSG_records_page && reply.records_page.status == HM_DENIED);
}

/* Discards a node's output. Returns false if it contains more than refusals and log lines. */
static bool has_only_refused(struct hm_node *node)
{
    struct hm_io_action action;
    bool is_harmless = true;
    while (hm_node_output(node, &action)) {
        bool is_message = action.kind == HM_IO_ACTION_SEND || action.kind == HM_IO_ACTION_REPLY;
        is_harmless &= is_message ? is_refusal(action.bytes, action.kind == HM_IO_ACTION_SEND)
                                  : action.kind == HM_IO_ACTION_LOG;
    }
    return is_harmless;
}

static bool passes_checks(const struct hm_node *node, const struct cell *cell, struct voice voice,
                          uint64_t header, const struct hm_message *message)
{
    struct hm_sender sender = {.peer = {voice.id, voice.addr},
                               .key = is_datagram(cell) ? (struct hm_id){{0}} : voice.key};
    sender.class =
        cell->actor == BY_LITE ? HM_SENDER_LITE : hm_inbound_classify(node, &voice.id, &sender.key);
    enum hm_inbound_scope scope = hm_inbound_check_scope(node, header, message);
    return (sender.class == expect_class(cell) || cell->situation == CLONE) &&
           hm_inbound_accepts_frame(node, &sender, !is_datagram(cell), cell->kind) &&
           (scope == HM_INBOUND_LIVENESS_ONLY ||
            (scope == HM_INBOUND_IN_SCOPE &&
             hm_inbound_check_sender(node, &sender, message) == HM_INBOUND_ALLOWED));
}

static void deliver_frame(struct hm_node *node, const struct cell *cell, struct voice voice,
                          uint64_t header, const struct hm_message *message)
{
    HM_LOCAL(hm_buf, payload);
    encode_payload(voice, message, &payload);
    struct hm_bytes bytes = hm_buf_view(&payload);
    if (cell->actor == BY_LITE || cell->situation == UNBOUND) {
        hm_node_receive_unbound(node, node->now, &voice.addr, header, bytes);
    } else if (cell->situation == DATAGRAM || cell->situation == UNSIGNED_STREAM) {
        hm_node_receive(node, node->now, &voice.addr, cell->situation != DATAGRAM, header, bytes);
    } else {
        hm_node_receive_signed(node, node->now, &voice.addr, &voice.key, header, bytes);
    }
}

static bool check_frame(struct matrix *matrix, const struct cell *cell, struct hm_message message)
{
    HM_LOCAL(hm_arena, arena);
    size_t number = number_of(matrix, cell->receiver);
    struct hm_node *node = matrix->cluster.nodes[number];
    struct voice voice = cell->situation == CLONE ? voice_of(&matrix->cluster, number)
                                                  : voice_of_actor(matrix, cell->actor);
    uint64_t header = cell->situation == NO_CLUSTER
                          ? 0
                          : hm_generation_mark(node) + (cell->situation == OTHER_GENERATION);
    if (cell->situation == WRONG_KEY) {
        voice.key = key_of(&matrix->cluster, OTHER_DNS)->id;
    }
    aim_message(matrix, cell, voice, &arena, &message);

    bool is_allowed = expect_frame(&matrix->table[cell->kind], cell);
    bool passes = false;
    uint64_t denied = node->denied;
    node->phase = cell->situation == FENCED ? HM_PHASE_FENCED : HM_PHASE_MEMBER;
    node->strict_until = cell->situation == STRICT ? HM_NEVER : 0;
    if (is_allowed) {
        passes = passes_checks(node, cell, voice, header, &message);
    } else {
        deliver_frame(node, cell, voice, header, &message);
    }
    node->phase =
        node->phase == HM_PHASE_FENCED && cell->situation == FENCED ? HM_PHASE_MEMBER : node->phase;
    node->strict_until = 0;

    matrix->allowed_cells += is_allowed;
    matrix->denied_cells += !is_allowed;
    if (is_allowed) {
        return passes || fail_cell(matrix, cell, "denied, but the table allows it");
    }
    if (node->denied == denied) {
        return fail_cell(matrix, cell, "accepted, but the table denies it");
    }
    return has_only_refused(node) || fail_cell(matrix, cell, "denied, but the node acted on it");
}

static bool check_request(struct matrix *matrix, const struct cell *cell, struct hm_message request)
{
    HM_LOCAL(hm_arena, arena);
    HM_LOCAL(hm_buf, body);
    struct hm_node *node = matrix->cluster.nodes[number_of(matrix, AT_LEADER)];
    struct voice voice = voice_of_actor(matrix, cell->actor);
    aim_message(matrix, cell, voice, &arena, &request);
    hm_message_encode(&body, &request);
    struct hm_message submit =
        HM_MSG(submit, .call = 1, .session = voice.id, .seq = 1000, .request = hm_buf_view(&body));
    bool is_allowed = expect_request(&matrix->table[cell->kind], cell);
    matrix->allowed_cells += is_allowed;
    matrix->denied_cells += !is_allowed;
    if ((hm_permissions_submit(node, &voice.id, &submit) == HM_OK) != is_allowed) {
        return fail_cell(matrix, cell, is_allowed ? "submit denied" : "submit accepted");
    }
    if (!is_allowed) {
        deliver_frame(node, cell, voice, hm_generation_mark(node), &submit);
    }
    return has_only_refused(node) || fail_cell(matrix, cell, "submit denied, but acted on");
}

static bool check_commands(struct matrix *matrix, enum receiver receiver,
                           const struct hm_message *message)
{
    HM_LOCAL(hm_buf, bytes);
    struct hm_node *node = matrix->cluster.nodes[number_of(matrix, receiver)];
    struct hm_message command = *message;
    if (command.kind == HM_MSG_role_call) { /* any other source is denied regardless of the row */
        command.role_call.source = HM_SOURCE_CLIENT;
    }
    hm_message_encode(&bytes, &command);
    for (size_t i = 0; i < 2 * HM_COUNT(local_classes); i++) {
        enum hm_sender_class class = local_classes[i / 2];
        bool is_fenced = i % 2;
        if (expect_command(&matrix->table[message->kind], message->kind, class, is_fenced)) {
            continue;
        }
        uint64_t denied = node->denied;
        matrix->denied_cells++;
        node->phase = is_fenced ? HM_PHASE_FENCED : HM_PHASE_MEMBER;
        (class == HM_SENDER_LOCAL_USER ? hm_node_control
         : class == HM_SENDER_LOCAL_OWNER
             ? hm_node_control_owner
             : hm_node_cluster_request)(node, node->now, 1, hm_buf_view(&bytes));
        node->phase = is_fenced ? HM_PHASE_MEMBER : node->phase;
        if (node->denied == denied || !has_only_refused(node)) {
            snprintf(matrix->failure, sizeof matrix->failure,
                     "%s from local class %d at %s, fenced %d: accepted",
                     hm_message_name(message->kind), class, receiver_names[receiver], is_fenced);
            return false;
        }
    }
    return true;
}

static bool check_deliveries(struct matrix *matrix, struct hm_message message)
{
    for (size_t i = 0; i < 2 * HM_COUNT(routes); i++) {
        HM_LOCAL(hm_arena, arena);
        HM_LOCAL(hm_buf, payload);
        const struct route *route = &routes[i / 2];
        struct cell cell = {message.kind, route->to, route->from, .is_foreign = i % 2};
        size_t number = number_of(matrix, route->from);
        struct voice to = voice_of_actor(matrix, route->to);
        to.key = route->has_wrong_key ? key_of(&matrix->cluster, HOST)->id : to.key;
        aim_message(matrix, &cell, to, &arena, &message);
        encode_payload(voice_of(&matrix->cluster, number), &message, &payload);
        bool is_allowed =
            expect_delivery(&matrix->table[cell.kind], cell.kind, route->rank, cell.is_foreign);
        matrix->allowed_cells += is_allowed;
        matrix->denied_cells += !is_allowed;
        if ((hm_node_authorize_receiver(matrix->cluster.nodes[number], &to.id, &to.key,
                                        hm_buf_view(&payload)) == HM_OK) != is_allowed) {
            return fail_cell(matrix, &cell, is_allowed ? "not sent back" : "sent back");
        }
    }
    return true;
}

#define CELLS_PER_RECEIVER (2u * ACTOR_COUNT * SITUATION_COUNT)

/* Returns false if the combination does not exist. A lite client has neither a stream nor a node
 * key. */
static bool find_cell(enum hm_message_kind kind, enum receiver receiver, unsigned number,
                      struct cell *out)
{
    *out = (struct cell){kind, number / 2 % ACTOR_COUNT, receiver, number / 2 / ACTOR_COUNT,
                         number % 2};
    return out->actor != BY_LITE || out->situation == DATAGRAM || out->situation > CLONE;
}

static bool is_request_cell(const struct cell *cell)
{
    return hm_message_class(cell->kind) == HM_CLASS_REQUEST && cell->receiver == AT_LEADER &&
           cell->situation == SIGNED_STREAM && cell->actor <= BY_STRANGER;
}

bool matrix_check(struct matrix *matrix, enum hm_message_kind kind)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_message message;
    generate_message(kind, &arena, &message);
    for (enum receiver receiver = 0; receiver < RECEIVER_COUNT; receiver++) {
        const struct hm_node *node = matrix->cluster.nodes[number_of(matrix, receiver)];
        uint64_t digest = compute_digest(node);
        struct cell cell;
        for (unsigned number = 0; number < CELLS_PER_RECEIVER; number++) {
            if (find_cell(kind, receiver, number, &cell) &&
                (!check_frame(matrix, &cell, message) ||
                 (is_request_cell(&cell) && !check_request(matrix, &cell, message)))) {
                return false;
            }
        }
        if (!check_commands(matrix, receiver, &message)) {
            return false;
        }
        if (compute_digest(node) != digest) {
            snprintf(matrix->failure, sizeof matrix->failure, "a denied %s has changed the %s",
                     hm_message_name(kind), receiver_names[receiver]);
            return false;
        }
    }
    return check_deliveries(matrix, message);
}

bool matrix_distinguishes(struct matrix *matrix, enum hm_message_kind kind,
                          const struct hm_policy *row)
{
    const struct hm_policy *original = &matrix->table[kind];
    bool differs = false;
    for (unsigned number = 0; number < RECEIVER_COUNT * CELLS_PER_RECEIVER; number++) {
        struct cell cell;
        if (find_cell(kind, number / CELLS_PER_RECEIVER, number % CELLS_PER_RECEIVER, &cell)) {
            differs |= expect_frame(row, &cell) != expect_frame(original, &cell);
            differs |= is_request_cell(&cell) &&
                       expect_request(row, &cell) != expect_request(original, &cell);
        }
    }
    for (size_t i = 0; i < 2 * HM_COUNT(local_classes); i++) {
        differs |= expect_command(row, kind, local_classes[i / 2], i % 2) !=
                   expect_command(original, kind, local_classes[i / 2], i % 2);
    }
    HM_EACH(routes, HM_COUNT(routes), route) {
        differs |= expect_delivery(row, kind, route->rank, false) !=
                   expect_delivery(original, kind, route->rank, false);
    }
    return differs;
}
