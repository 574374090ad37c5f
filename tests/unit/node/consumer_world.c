#include "tests/unit/node/consumer_world.h"

#include "core/state/authorization/authorization.h"

/* The call number by which a consumer checks for a control node with a quorum (initial_sync.c). */
#define QUORUM_PROBE_CALL UINT64_MAX

size_t complete_notifications;

static void on_change(struct hm_module_ctx *ctx, const struct hm_change_note *note)
{
    (void)ctx;
    complete_notifications += note->kind == HM_CHANGE_ALL;
}

static const char *const dns_roles[] = {"dns", NULL};
static const struct hm_module dns_module = {.abi = HM_MODULE_ABI,
                                            .kind = HM_MODULE_ROLE,
                                            .name = "dns",
                                            .roles = dns_roles,
                                            .tracked_roles = dns_roles,
                                            .feeds = HM_FEEDS_STATE | HM_FEEDS_CACHED,
                                            .change = on_change};

struct hm_addr addr_at(uint8_t number)
{
    return (struct hm_addr){.family = 4, .ip = {10, 0, 0, number}, .port = 9610};
}

struct hm_member member_of(uint8_t number, uint64_t joined)
{
    static struct hm_label roles[3];
    static const char *const names[] = {"control", "dns", "host"};
    size_t role = number <= CONTROL_2 ? 0 : number == PEER || number == SELF ? 1 : 2;
    for (size_t i = 0; i < 3; i++) {
        roles[i].name = hm_name_of(names[i]);
    }
    char name[8];
    snprintf(name, sizeof name, "n%u", number);
    return (struct hm_member){.id = peer_id(number),
                              .name = hm_name_of(name),
                              .addr = addr_at(number),
                              .roles = &roles[role],
                              .roles_count = 1,
                              .feeds = role == 0   ? HM_MEMBER_CARRIES_STATE
                                       : role == 1 ? HM_MEMBER_CARRIES_STATE | HM_MEMBER_CONSUMES
                                                   : 0,
                              .boot = 1,
                              .feature = HM_FEATURE_LEVEL,
                              .joined = joined};
}

/* ---- messages from the consumer ---- */

static void inspect_page(struct world *world, const struct hm_records_page *page)
{
    struct hm_arena arena = {0};
    struct hm_message value;
    world->reported = page->state_feed_position.position;
    for (uint32_t i = 0; i < page->records_count; i++) {
        if (hm_message_decode_only(page->records[i].value, HM_MSG_push, &arena, &value) == HM_OK &&
            value.push.state.host.bytes[0] == HOST_1) {
            world->served_seq = value.push.state.version.seq;
        }
    }
    hm_arena_fini(&arena);
}

static void inspect_action(struct world *world, const struct hm_io_action *action)
{
    struct hm_reader in = hm_reader_of(action->bytes);
    struct hm_arena arena = {0};
    struct hm_message message;
    (void)hm_get_bytes(&in, 16);
    if (hm_get_u8(&in)) {
        (void)hm_get_bytes(&in, 4);
        (void)hm_get_varint(&in);
    }
    while (hm_reader_left(&in) && hm_message_decode(&in, &arena, &message) == HM_OK) {
        if (message.kind == HM_MSG_join) {
            world->join_call = message.join.call;
        } else if (message.kind == HM_MSG_records_pull &&
                   message.records_pull.call == QUORUM_PROBE_CALL) {
            world->probed_control = action->addr.ip[3];
        } else if (message.kind == HM_MSG_records_pull) {
            world->pull_call = message.records_pull.call;
            world->pulled_of = action->addr.ip[3];
        } else if (message.kind == HM_MSG_feed_pull) {
            world->fed_by = action->addr.ip[3];
        } else if (message.kind == HM_MSG_config_pull) {
            world->config_pulls++;
            world->pulled_seq = message.config_pull.version.seq;
        } else if (message.kind == HM_MSG_trusted_query) {
            world->trusted_queries++;
        } else if (message.kind == HM_MSG_reconcile_summary) {
            world->summaries++;
        } else if (message.kind == HM_MSG_keepalive_reply) {
            world->challenge = message.keepalive_reply.challenge;
        } else if (message.kind == HM_MSG_pushed) {
            world->acked++;
        } else if (message.kind == HM_MSG_records_page) {
            inspect_page(world, &message.records_page);
        } else if (message.kind == HM_MSG_joined) {
            world->let_in_at = message.joined.members_feed_position.position;
            world->named = message.joined.members_count;
        }
    }
    hm_arena_fini(&arena);
}

static void write_files(struct world *world, const struct hm_io_action *action)
{
    for (size_t i = 0; i < action->op_count && world->disk_status == HM_OK; i++) {
        const struct hm_disk_op *op = &action->ops[i];
        size_t slot = strcmp(op->file, HM_NODE_STATE_FILE) == 0          ? 1
                      : strcmp(op->file, HM_NODE_TRUSTED_FILE) == 0      ? 2
                      : strcmp(op->file, HM_NODE_STATE_EVENTS_FILE) == 0 ? 3
                                                                         : 0;
        struct hm_disk_file *file = &world->disk[slot];
        hm_bytes_free(file->content);
        snprintf(file->name, sizeof file->name, "%s", op->file);
        file->content = hm_bytes_copy(op->bytes);
        world->written_bytes += op->bytes.size;
    }
}

void drain(struct world *world)
{
    struct hm_io_action action;
    while (hm_node_output(world->node, &action)) {
        if (action.kind == HM_IO_ACTION_CLUSTER) {
            world->mark = action.number;
        } else if (action.kind == HM_IO_ACTION_SEND) {
            inspect_action(world, &action);
        } else if (action.kind == HM_IO_ACTION_DISK) {
            write_files(world, &action);
            hm_node_disk_done(world->node, world->now, action.number, world->disk_status);
        } else if (action.kind == HM_IO_ACTION_LOG && getenv("HM_TEST_LOG")) {
            printf("%8llu %.*s\n", (unsigned long long)world->now, (int)action.bytes.size,
                   (const char *)action.bytes.data);
        }
    }
    uint8_t control = world->probed_control;
    world->probed_control = 0;
    if (control && !world->lacks_quorum) {
        say(world, control,
            &HM_MSG(records_page, .call = QUORUM_PROBE_CALL, .state_feed_position = {world->epoch},
                    .last = true));
    }
}

void pass_time(struct world *world, hm_ms duration)
{
    for (hm_ms end = world->now + duration; world->now < end;) {
        hm_node_tick(world->node, ++world->now);
        drain(world);
    }
}

/* ---- messages to the consumer ---- */

static void hear(struct world *world, uint8_t from, const struct hm_message *message)
{
    struct hm_buf payload = {0};
    struct hm_addr addr = addr_at(from);
    hm_buf_append(&payload, peer_id(from).bytes, 16);
    hm_put_u8(&payload, 4);
    hm_buf_append(&payload, addr.ip, 4);
    hm_put_varint(&payload, addr.port);
    hm_message_encode(&payload, message);
    receive_frame(world->node, world->now, NULL, true, world->mark, hm_buf_view(&payload));
    hm_buf_fini(&payload);
}

void say(struct world *world, uint8_t from, const struct hm_message *message)
{
    hear(world, from, message);
    drain(world);
}

/* Sends the list of trusted nodes, as a control node does before it answers a join. */
static void send_trusted_nodes(struct world *world, uint8_t from, uint64_t index)
{
    uint8_t certificate[HM_SIGNATURE_BYTES];
    struct hm_node_with_key nodes[PEER];
    for (uint8_t i = CONTROL_1; i <= PEER; i++) {
        nodes[i - 1] =
            (struct hm_node_with_key){peer_id(i), peer_key(i)->id, addr_at(i), i != PEER};
    }
    hm_certificate_issue(test_root(), CLUSTER, &peer_key(from)->id, certificate);
    say(world, from,
        &HM_MSG(trusted_nodes, .call = world->join_call, .cluster = CLUSTER,
                .date = {world->epoch, index}, .nodes = nodes, .nodes_count = PEER,
                .certificate = {certificate, sizeof certificate}));
}

void let_in(struct world *world, uint8_t from, size_t others, uint64_t position)
{
    if (from <= CONTROL_2) {
        send_trusted_nodes(world, from, position);
    }
    struct hm_member members[HOST_2 + 1];
    members[0] = member_of(SELF, 1);
    members[0].id = hm_node_id(world->node);
    for (size_t i = 1; i <= others; i++) {
        members[i] = member_of((uint8_t)i, i + 1);
    }
    say(world, from,
        &(struct hm_message){.kind = HM_MSG_joined,
                             .joined = {.call = world->join_call,
                                        .cluster = CLUSTER,
                                        .members_feed_position = {world->epoch, position},
                                        .state_feed_position = {world->epoch, 1},
                                        .index = position,
                                        .total = others + 1,
                                        .is_complete = true,
                                        .members = members,
                                        .members_count = (uint32_t)others + 1}});
}

void config_of(struct hm_buf *out, uint16_t port)
{
    struct hm_service web = {.name = hm_name_of("web"), .port = port, .weight = 1};
    hm_message_encode(out,
                      &(struct hm_message){.kind = HM_MSG_host_config,
                                           .host_config = {.services = &web, .services_count = 1}});
}

void push(struct world *world, uint8_t host, uint64_t seq)
{
    struct hm_buf config = {0};
    HM_LOCAL(hm_buf, signed_config);
    config_of(&config, (uint16_t)(8000 + seq));
    struct hm_host_state state = {peer_id(host), {1, seq}, hm_buf_view(&config)};
    say(world, host,
        &HM_MSG(push,
                .state = hm_host_state_sign(peer_key(host), CLUSTER, &state, &signed_config)));
    hm_buf_fini(&config);
}

void hear_event(struct world *world, uint8_t feed, uint64_t position, uint64_t index,
                const struct hm_message *body)
{
    struct hm_buf bytes = {0};
    hm_message_encode(&bytes, body);
    hear(world, CONTROL_1,
         &(struct hm_message){
             .kind = HM_MSG_feed_event,
             .feed_event = {.feed = feed,
                            .event = {.index = index,
                                      .epoch = world->epoch,
                                      .members_position = feed == MEMBERS ? position : 0,
                                      .state_position = feed == STATE ? position : 0,
                                      .body = hm_buf_view(&bytes)}}});
    hm_buf_fini(&bytes);
}

void event(struct world *world, uint8_t feed, uint64_t position, uint64_t index,
           const struct hm_message *body)
{
    hear_event(world, feed, position, index, body);
    drain(world);
}

/* Sends a page of records. The last page also has the authorizations of the two hosts. */
static void send_page(struct world *world, uint8_t from, uint64_t position,
                      const struct hm_record *records, size_t count, bool last)
{
    struct hm_record all[6];
    struct hm_authorization_record_path paths[4];
    struct hm_buf values[HM_COUNT(paths)] = {{0}};
    memcpy(all, records, count * sizeof *records);
    for (size_t i = 0; last && i < HM_COUNT(paths); i++) {
        uint8_t host = (uint8_t)(HOST_1 + i % 2);
        const struct hm_node_key *key = peer_key(host);
        struct hm_name name = member_of(host, 0).name;
        paths[i] =
            i < 2 ? hm_authorization_key_path(&key->id) : hm_authorization_path("node", &name);
        hm_message_encode(&values[i],
                          &HM_MSG(authorization, .name = name,
                                  .key = {key->id, {key->public_key, sizeof key->public_key}}));
        all[count++] = (struct hm_record){.scope = hm_name_of(HM_SCOPE_PERMITS),
                                          .key = hm_bytes_of_text(paths[i].text),
                                          .value = hm_buf_view(&values[i]),
                                          .index = position};
    }
    say(world, from,
        &HM_MSG(records_page, .call = world->pull_call,
                .state_feed_position = {world->epoch, position}, .records = all,
                .records_count = (uint32_t)count, .last = last));
    HM_EACH(values, HM_COUNT(values), value) {
        hm_buf_fini(value);
    }
}

void answer_page(struct world *world, uint8_t from, uint64_t position, uint8_t first, size_t count,
                 uint64_t seq, bool last)
{
    struct hm_record records[2];
    struct hm_buf values[2] = {{0}};
    char keys[2][HM_ID_TEXT_BYTES];
    for (size_t i = 0; i < count; i++) {
        struct hm_id host = peer_id((uint8_t)(first + i));
        struct hm_buf config = {0};
        config_of(&config, (uint16_t)(8000 + seq));
        hm_message_encode(
            &values[i], &(struct hm_message){.kind = HM_MSG_push,
                                             .push.state = {host, {1, seq}, hm_buf_view(&config)}});
        records[i] = (struct hm_record){.scope = hm_name_of("hosts"),
                                        .key = hm_bytes_of_text(hm_id_format(&host, keys[i])),
                                        .value = hm_buf_view(&values[i]),
                                        .index = position};
        hm_buf_fini(&config);
    }
    send_page(world, from, position, records, count, last);
    hm_buf_fini(&values[0]);
    hm_buf_fini(&values[1]);
}

void answer_pull(struct world *world, uint8_t from, uint64_t position, size_t count, uint64_t seq)
{
    answer_page(world, from, position, HOST_1, count, seq, true);
}

void lite_config_of(struct hm_buf *out, uint8_t address_byte)
{
    struct hm_address address = {.addr = addr_at(address_byte)};
    hm_message_encode(
        out, &(struct hm_message){.kind = HM_MSG_host_config,
                                  .host_config = {.addresses = &address, .addresses_count = 1}});
}

void answer_pull_with_lite(struct world *world, uint64_t position, uint64_t boot,
                           uint8_t address_byte)
{
    struct hm_lite lite = {.id = peer_id(LITE),
                           .name = hm_name_of("cam"),
                           .addr = addr_at(address_byte),
                           .lease_holder = peer_id(PEER),
                           .joined = position};
    struct hm_buf config = {0};
    struct hm_buf values[2] = {{0}};
    char key[HM_ID_TEXT_BYTES];
    lite_config_of(&config, address_byte);
    hm_message_encode(
        &values[0], &(struct hm_message){.kind = HM_MSG_push,
                                         .push.state = {lite.id, {boot, 2}, hm_buf_view(&config)}});
    hm_message_encode(&values[1],
                      &(struct hm_message){.kind = HM_MSG_lite_record, .lite_record = {lite}});
    struct hm_record records[] = {{.scope = hm_name_of("hosts"),
                                   .key = hm_bytes_of_text(hm_id_format(&lite.id, key)),
                                   .value = hm_buf_view(&values[0]),
                                   .index = position},
                                  {.scope = hm_name_of("lites"),
                                   .key = hm_bytes_of_text("cam"),
                                   .value = hm_buf_view(&values[1]),
                                   .index = position}};
    send_page(world, world->pulled_of, position, records, HM_COUNT(records), true);
    hm_buf_fini(&config);
    hm_buf_fini(&values[0]);
    hm_buf_fini(&values[1]);
}

/* ---- inspection ---- */

uint64_t served(const struct world *world, uint8_t host)
{
    struct hm_id id = peer_id(host);
    const struct hm_catalog_host *found = hm_catalog_host(hm_node_catalog(world->node), &id);
    return found ? found->version.seq : 0;
}

void start_from(struct world *world, const struct hm_disk_file *files, size_t count)
{
    struct hm_buf error = {0};
    *world = (struct world){.now = 1000, .modules = {&dns_module}, .epoch = 1};
    struct hm_node_config config = {.name = hm_name_of("n100"),
                                    .addr = addr_at(SELF),
                                    .roles = {hm_name_of("dns")},
                                    .role_count = 1,
                                    .join = {addr_at(CONTROL_1), addr_at(CONTROL_2)},
                                    .join_count = 2,
                                    .serve_joins = true,
                                    .durable = true,
                                    .seed = 7,
                                    .modules = world->modules,
                                    .module_count = 1};
    pin_test_root(&config);
    world->node = hm_node_new(&config, &error);
    assert_non_null(world->node);
    assert_int_equal(hm_node_start(world->node, world->now, 1000000, files, count, &error), HM_OK);
    drain(world);
    PASS_UNTIL(world, world->join_call);
    world->mark = CLUSTER;
    hm_buf_fini(&error);
}

void start(struct world *world)
{
    start_from(world, NULL, 0);
}

void finish(struct world *world)
{
    hm_node_free(world->node);
    HM_EACH(world->disk, HM_COUNT(world->disk), file) {
        hm_bytes_free(file->content);
    }
}

void start_serving(struct world *world)
{
    start(world);
    let_in(world, CONTROL_1, HOST_2, 10);
    PASS_UNTIL(world, world->pull_call);
    answer_pull(world, world->pulled_of, 10, 2, 3);
    assert_int_equal(served(world, HOST_1), 3);
    push(world, HOST_1, 5);
    assert_int_equal(served(world, HOST_1), 5);
}

void send_out(struct world *world)
{
    uint64_t before = world->join_call;
    say(world, CONTROL_1,
        &(struct hm_message){.kind = HM_MSG_refusal,
                             .refusal = {.status = HM_REMOVED, .cluster = CLUSTER}});
    PASS_UNTIL(world, world->join_call != before);
}
