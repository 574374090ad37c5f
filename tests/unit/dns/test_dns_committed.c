/* Tests committed zones. All dns nodes that apply the same events must build the same zone
 * images, regardless of when they started. */
#include "core/base/random.h"
#include "core/wire/message.h"
#include "dns_processor/adapter/consul_names.h"
#include "dns_processor/answers/rebuild_queue.h"
#include "dns_processor/protocol/messages.h"
#include "dns_processor/role/subsystems.h"
#include "dns_processor/role/zone_images/committed_zones.h"
#include "dns_processor/role/zone_images/zone_history.h"
#include "dns_processor/settings/zone_options.h"
#include "tests/unit/dns/dns_node.h"
#include "tests/unit/dns/vip_records.h"
#include "tests/unit/test.h"
#include <hivemind/sites.h>

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define ZONE   "corp.internal"
#define HOSTS  8u
#define EVENTS 500u

/* --- A subsystem that needs every zone --- */

static unsigned zone_changes;

static bool needs_all(const struct hm_dns *dns, const struct hm_dns_configured_zone *zone)
{
    (void)dns;
    (void)zone;
    return true;
}

static void count_change(struct hm_dns *dns, const char *zone, const struct hm_dns_image *image)
{
    (void)zone;
    (void)dns;
    (void)image;
    zone_changes++;
}

static const struct hm_dns_subsystem needing = {.needs_image = needs_all,
                                                .zone_changed = count_change};

/* Without zone_settings_sync.c, which would commit what this node's file says. */
const struct hm_dns_subsystem *const hm_dns_subsystems[] = {
    &hm_dns_subsystem_catalog_sync,
    &hm_dns_subsystem_committed_zones,
    &hm_dns_subsystem_replies,
    &hm_dns_subsystem_serials,
    &hm_dns_subsystem_listen_addresses,
    &hm_dns_subsystem_zone_requests,
    &needing,
    NULL,
};

/* --- Events ----------------------------------------------------------------------------------- */

/* What an event changes; each value is owned. */
struct event {
    struct {
        const char *scope;
        char key[64];
        bool present;
        struct hm_buf value;
    } changes[4];
    size_t count;
};

static struct hm_buf *add_change(struct event *event, const char *scope, const char *key,
                                 bool present)
{
    size_t i = event->count++;
    event->changes[i].scope = scope;
    snprintf(event->changes[i].key, sizeof event->changes[i].key, "%s", key);
    event->changes[i].present = present;
    return &event->changes[i].value;
}

static void end_event(struct event *event)
{
    for (size_t i = 0; i < event->count; i++) {
        hm_buf_fini(&event->changes[i].value);
    }
    *event = (struct event){0};
}

static struct hm_id id_of(unsigned host)
{
    return (struct hm_id){{1, (uint8_t)host}};
}

static void choose_host(struct hm_random *random, struct event *event)
{
    static const char *const names[] = {"web", "db", "lab", "api", HM_SITES_SERVICE};
    struct hm_label tag = {.name = hm_name_of("primary")};
    struct hm_service services[3];
    struct hm_address addresses[2];
    char key[HM_ID_TEXT_BYTES];
    unsigned host = (unsigned)hm_random_below(random, HOSTS);
    struct hm_id id = id_of(host);
    struct hm_buf config = {0};
    struct hm_message message = {.kind = HM_MSG_host_config};
    message.host_config.services = services;
    message.host_config.services_count = (uint32_t)hm_random_below(random, 4);
    message.host_config.addresses = addresses;
    message.host_config.addresses_count = (uint32_t)hm_random_below(random, 3);
    for (unsigned i = 0; i < message.host_config.services_count; i++) {
        services[i] = (struct hm_service){
            .name = hm_name_of(names[hm_random_below(random, 5)]),
            .port = (uint16_t)(80 + i),
            .weight = (uint16_t)hm_random_between(random, 1, 3),
            .tags = &tag,
            .tags_count = (uint32_t)hm_random_below(random, 2),
            .checked = hm_random_chance(random, 300),
            .health = (uint8_t)hm_random_below(random, 3),
            .draining = hm_random_chance(random, 100),
        };
    }
    for (unsigned i = 0; i < message.host_config.addresses_count; i++) {
        addresses[i].addr = (struct hm_addr){4, {10, 0, 0, (uint8_t)hm_random_below(random, 6)}, 0};
    }
    hm_message_encode(&config, &message);
    struct hm_buf *value =
        add_change(event, HM_SCOPE_HOSTS, hm_id_format(&id, key), !hm_random_chance(random, 150));
    message = (struct hm_message){.kind = HM_MSG_push};
    message.push.state = (struct hm_host_state){.host = id, .config = hm_buf_view(&config)};
    hm_message_encode(value, &message);
    hm_buf_fini(&config);
}

static void choose_host_address(struct hm_random *random, struct event *event)
{
    char key[HM_ID_TEXT_BYTES];
    char name[8];
    unsigned host = (unsigned)hm_random_below(random, HOSTS);
    struct hm_id id = id_of(host);
    struct hm_message message = {.kind = HM_MSG_host_address};
    /* A failed host may remain alongside its successor of the same name. */
    snprintf(name, sizeof name, "h%u", hm_random_chance(random, 200) ? 0 : host);
    message.host_address = (struct hm_host_address){
        .name = hm_name_of(name),
        .addr = {4, {10, 0, 3, (uint8_t)hm_random_below(random, 4)}, 9610},
        .braked = hm_random_chance(random, 200),
    };
    hm_message_encode(add_change(event, HM_SCOPE_HOST_ADDRESSES, hm_id_format(&id, key),
                                 !hm_random_chance(random, 100)),
                      &message);
}

static void choose_own(struct hm_random *random, struct event *event)
{
    static const char *const names[] = {"@",     "mail", "web", "lab",
                                        "*.dev", "x.y",  "sub", "h1.host"};
    static const struct {
        uint16_t type;
        struct hm_bytes rdata;
    } records[] = {
        {HM_DNS_A, {(const uint8_t *)"\x0a\x01\x00\x01", 4}},
        {HM_DNS_TXT, {(const uint8_t *)"\x01x", 2}},
        {HM_DNS_CNAME, {(const uint8_t *)"\3web\4corp\10internal", 19}},
        {HM_DNS_NS, {(const uint8_t *)"\x02ns\x03lab\x00", 8}},
        {HM_DNS_A, {(const uint8_t *)"\x0a\x01\x00\x02", 4}},
    };
    char key[64];
    struct hm_dns_static_records own = {0};
    struct hm_arena arena = {0};
    snprintf(key, sizeof key, ZONE " %s%s", names[hm_random_below(random, 8)],
             hm_random_chance(random, 200) ? HM_DNS_STATIC_FILE : "");
    struct hm_buf *value =
        add_change(event, HM_DNS_SCOPE_RECORDS, key, !hm_random_chance(random, 300));
    for (int i = 0; i < 2; i++) {
        size_t which = hm_random_below(random, 5);
        if (own.count == 0 ||
            (own.sets[0].type != HM_DNS_CNAME && records[which].type != HM_DNS_CNAME)) {
            assert_true(hm_dns_static_add(&own, &arena, records[which].type,
                                          (uint32_t)hm_random_between(random, 5, 6),
                                          records[which].rdata));
        }
    }
    hm_dns_static_write(&own, value);
    hm_arena_fini(&arena);
}

static void choose_vhost(struct hm_random *random, struct event *event)
{
    static const char *const keys[] = {"shop." ZONE, "web." ZONE, ZONE, "a.lab." ZONE, "sub." ZONE};
    struct hm_buf *value = add_change(event, HM_SCOPE_VHOSTS, keys[hm_random_below(random, 5)],
                                      !hm_random_chance(random, 300));
    hm_buf_append_text(value, hm_random_chance(random, 500) ? "web" : "db");
}

static void choose_consumer(struct hm_random *random, struct event *event)
{
    static const char *const names[] = {"d1", "d2", "n1", "n2", "h1"};
    static const char *const first[] = {"dns", "dns", "nginx", "nginx", "vip"};
    unsigned which = (unsigned)hm_random_below(random, 5);
    struct hm_label roles[] = {{.name = hm_name_of(first[which])}, {.name = hm_name_of("host")}};
    struct hm_message message = {.kind = HM_MSG_consumer};
    message.consumer =
        (struct hm_consumer){.addr = {4, {10, 0, 0, (uint8_t)which}, 9610},
                             .roles = roles,
                             .roles_count = (uint32_t)hm_random_between(random, 1, 2),
                             .failed = hm_random_chance(random, 300)};
    hm_message_encode(
        add_change(event, HM_SCOPE_CONSUMERS, names[which], !hm_random_chance(random, 300)),
        &message);
}

static void choose_namer(struct hm_random *random, struct event *event)
{
    static const char *const keys[] = {ZONE " d1", ZONE " d2", "lab." ZONE " d1",
                                       "lab." ZONE " d2"};
    const char *key = keys[hm_random_below(random, 4)];
    struct hm_addr addr = {4, {10, 0, 2, (uint8_t)hm_random_below(random, 3)}, 0};
    bool present = !hm_random_chance(random, 300);
    hm_zone_listen_write(&(struct hm_zone_listen){&addr, 1},
                         add_change(event, HM_DNS_SCOPE_NAMED, key, present));
    if (hm_random_chance(random, 500)) {
        add_change(event, HM_DNS_SCOPE_CONSUL, key, present && hm_random_chance(random, 700));
    }
}

/* The holder of a VIP changes without an effect on serials. */
static void choose_site_vip(struct hm_random *random, struct event *event)
{
    static const char *const vips[][2] = {
        {HM_SITES_SERVICE, "h1"}, {HM_SITES_SERVICE, "-"}, {"web", "h1"}};
    if (hm_random_chance(random, 500)) {
        const char *const *vip = vips[hm_random_below(random, HM_COUNT(vips))];
        encode_vip(add_change(event, "vip.addresses", "10.0.0.100", !hm_random_chance(random, 300)),
                   vip[0], vip[1]);
    } else {
        hm_buf_printf(add_change(event, "vip.dns", "10.0.0.100", !hm_random_chance(random, 500)),
                      "%c%s", HM_DNS_RECORD_VHOST_ADDRESS,
                      hm_random_chance(random, 500) ? "lab." ZONE : "");
        if (hm_random_chance(random, 800)) {
            (void)add_change(event, HM_DNS_SCOPE_APPROVALS, "vip 10.0.0.100", true);
        }
    }
}

static void choose_settings(struct hm_random *random, struct event *event)
{
    static const char *const sources[] = {"records cluster", "cluster", "records"};
    struct hm_zone_prefix reverse = {.addr = {4, {10}, 0}, .bits = 8};
    bool lab = hm_random_chance(random, 500);
    struct hm_zone_settings settings = {
        .ttl_service = (uint32_t)hm_random_between(random, 5, 6),
        .ttl_zone = (uint32_t)hm_random_between(random, 60, 61),
        .max_answers = 2,
        .none_healthy_nodata = hm_random_chance(random, 500),
        .reverse = &reverse,
        .reverse_count = lab ? 0 : 1,
    };
    hm_zone_settings_write(&settings,
                           add_change(event, HM_DNS_SCOPE_ZONES, lab ? "lab." ZONE : ZONE,
                                      !lab || !hm_random_chance(random, 300)));
    if (hm_random_chance(random, 500)) {
        hm_buf_append_text(
            add_change(event, HM_DNS_SCOPE_OPTIONS, ZONE " sources", hm_random_chance(random, 300)),
            sources[hm_random_below(random, 3)]);
    }
    if (hm_random_chance(random, 500)) {
        hm_buf_append_text(add_change(event, HM_DNS_SCOPE_OPTIONS, ZONE " " HM_DNS_OPTION_SHOW,
                                      hm_random_chance(random, 700)),
                           hm_random_chance(random, 900) ? "tag primary" : "of another release");
    }
}

/* Raises a zone's serial by more than events do, sometimes so far that the zone's history is
 * reset. */
static void choose_serial(struct event *event, uint64_t index)
{
    hm_put_u32(add_change(event, HM_DNS_SCOPE_OPTIONS, ZONE " " HM_DNS_OPTION_SERIAL, true),
               (uint32_t)index << 18);
}

static void choose_event(struct hm_random *random, struct event *event, uint64_t index)
{
    if (hm_random_chance(random, 20)) {
        choose_serial(event, index);
        return;
    }
    switch (hm_random_below(random, 17)) {
    case 0:
        choose_settings(random, event);
        break;
    case 1:
        choose_namer(random, event);
        break;
    case 2:
        choose_consumer(random, event);
        break;
    case 3:
    case 4:
        choose_vhost(random, event);
        break;
    case 5:
    case 6:
    case 7:
        choose_own(random, event);
        if (hm_random_chance(random, 300)) {
            choose_own(random, event);
        }
        break;
    case 8:
    case 9:
    case 10:
        choose_host_address(random, event);
        break;
    case 11:
        choose_site_vip(random, event);
        break;
    default:
        choose_host(random, event);
        break;
    }
}

/* Applies all changes of the event before notifying the module of any of them. */
static void apply_event(struct running *running, const struct event *event, uint64_t index)
{
    struct hm_records *records = &running->ctx.view.records;
    for (size_t i = 0; i < event->count; i++) {
        struct hm_name scope = hm_name_of(event->changes[i].scope);
        struct hm_bytes key = hm_bytes_of_text(event->changes[i].key);
        if (event->changes[i].present) {
            hm_records_put(records, &scope, key, hm_buf_view(&event->changes[i].value), index);
        } else {
            hm_records_delete(records, &scope, key, index);
        }
    }
    running->ctx.view.index = index;
    for (size_t i = 0; i < event->count; i++) {
        struct hm_change_note note = {.kind = HM_CHANGE_RECORD,
                                      .scope = hm_name_of(event->changes[i].scope),
                                      .key = hm_bytes_of_text(event->changes[i].key)};
        note.kind = hm_name_is(&note.scope, HM_SCOPE_VHOSTS) ? HM_CHANGE_VHOST : HM_CHANGE_RECORD;
        hm_module.change(&running->ctx, &note);
    }
}

static void pass_time(struct running *running)
{
    running->ctx.now += 2;
    hm_module.tick(&running->ctx, running->ctx.now);
    settle(running);
    wait_until(running, hm_dns_committed_is_current);
}

/* --- Nodes ------------------------------------------------------------------------------------ */

/* Starts a dns node that knows both dns nodes as members. */
static void start_node(struct running *running, uint8_t number, const char *zones)
{
    struct hm_label role = {.name = hm_name_of("dns")};
    for (uint8_t i = 1; i <= 2; i++) {
        char name[8];
        snprintf(name, sizeof name, "d%u", i);
        struct hm_member member = {
            .id = {{i}}, .name = hm_name_of(name), .roles = &role, .roles_count = 1};
        hm_members_put(&running->ctx.view.members, &member);
    }
    running->ctx.id = (struct hm_id){{number}};
    start(running, free_port(), zones);
}

static struct hm_dns_committed_zones *committed_of(struct running *running)
{
    return ((struct hm_dns *)running->ctx.state)->committed_zones;
}

/* Copies the state of another node, as a starting node does. */
static void fetch_state(struct running *running, struct running *from)
{
    const struct hm_records *records = &from->ctx.view.records;
    hm_records_fini(&running->ctx.view.records);
    running->ctx.view.records = (struct hm_records){0};
    for (size_t i = 0; i < records->count; i++) {
        hm_records_load(&running->ctx.view.records, records->items[i]);
    }
    for (size_t i = 0; i < records->scope_count; i++) {
        hm_records_load_scope(&running->ctx.view.records, &records->scopes[i]);
    }
    running->ctx.view.index = from->ctx.view.index;
    complete(running);
    pass_time(running); /* its zones are published */
}

static void print_image(const char *what, const struct hm_dns_image_name *name)
{
    printf("%s:", what);
    for (uint32_t i = 0; name && i < name->set_count; i++) {
        printf(" type %u ttl %u:", name->sets[i].type, name->sets[i].ttl);
        for (uint32_t j = 0; j < name->sets[i].count; j++) {
            for (size_t k = 0; k < name->sets[i].rdata[j].size; k++) {
                printf("%02x", name->sets[i].rdata[j].data[k]);
            }
            printf(",");
        }
    }
    printf("\n");
}

static void expect_same_image(const struct hm_dns_image *a, const struct hm_dns_image *b)
{
    struct hm_dns_image_walk walk;
    const struct hm_dns_image_name *pair[2];
    uint32_t ttls[2];
    struct hm_bytes soas[2] = {hm_dns_image_soa(a, &ttls[0]), hm_dns_image_soa(b, &ttls[1])};
    assert_int_equal(hm_dns_image_serial(a), hm_dns_image_serial(b));
    assert_true(hm_bytes_equal(soas[0], soas[1]));
    assert_int_equal(ttls[0], ttls[1]);
    hm_dns_image_walk_begin(&walk, a, b);
    if (hm_dns_image_walk_next(&walk, &pair[0], &pair[1])) {
        struct hm_dns_name name;
        char text[HM_DNS_NAME_TEXT_BYTES];
        assert_true(hm_dns_packet_name((pair[0] ? pair[0] : pair[1])->name, 0, &name) > 0);
        print_image("first", pair[0]);
        print_image("second", pair[1]);
        fail_msg("they differ at %s", hm_dns_name_format(&name, text));
    }
}

static void expect_same(struct running *a, struct running *b, const char *zone)
{
    struct hm_dns_name apex = dns_name(zone);
    struct hm_dns_image *images[2] = {hm_dns_committed_get(committed_of(a), &apex),
                                      hm_dns_committed_get(committed_of(b), &apex)};
    assert_non_null(images[0]);
    assert_non_null(images[1]);
    expect_same_image(images[0], images[1]);
    hm_dns_image_release(images[0]);
    hm_dns_image_release(images[1]);
}

/* The second node's history covers only the time since it started. */
static void expect_same_history(struct running *a, struct running *b, const char *zone,
                                uint32_t serial)
{
    struct hm_dns_name apex = dns_name(zone);
    struct hm_dns_versions versions[2];
    bool known = hm_dns_committed_versions(committed_of(a), &apex, serial, &versions[0]);
    if (!hm_dns_committed_versions(committed_of(b), &apex, serial, &versions[1])) {
        if (known) {
            hm_dns_versions_release(&versions[0]);
        }
        return;
    }
    assert_true(known);
    assert_int_equal(versions[0].count, versions[1].count);
    for (size_t i = 0; i < versions[0].count; i++) {
        expect_same_image(versions[0].images[i], versions[1].images[i]);
    }
    hm_dns_versions_release(&versions[0]);
    hm_dns_versions_release(&versions[1]);
}

/* The first node applies every event. The second node is configured with fewer zones, and
 * refetches the state from time to time. It then rebuilds all zones, and continues
 * incrementally. */
TEST(test_incremental_and_rebuilt_zones_agree)
{
    const char *seed = getenv("HM_SEED");
    struct running first = {0};
    struct running second = {0};
    struct hm_random random;
    struct event event = {0};
    catalog = (struct hm_catalog){.has_records = true};
    hm_random_init(&random, seed ? strtoull(seed, NULL, 0) : 1);
    start_node(&first, 1, "zones: [{name: " ZONE "}, {name: lab." ZONE "}]\n");
    start_node(&second, 2, "zones: [{name: " ZONE "}]\n");
    struct hm_zone_prefix reverse = {.addr = {4, {10}, 0}, .bits = 8};
    put_zone(&first, ZONE, 5, &reverse);
    complete(&first);
    pass_time(&first);
    fetch_state(&second, &first);
    for (uint64_t index = 10; index < 10 + EVENTS; index++) {
        choose_event(&random, &event, index);
        apply_event(&first, &event, index);
        apply_event(&second, &event, index);
        if (hm_random_chance(&random, 900)) { /* otherwise, the next event follows immediately */
            pass_time(&first);
            pass_time(&second);
            expect_same(&first, &second, ZONE);
            expect_same(&first, &second, "10.in-addr.arpa");
            struct hm_dns_name apex = dns_name(ZONE);
            struct hm_dns_image *image = hm_dns_committed_get(committed_of(&first), &apex);
            uint32_t serial = hm_dns_image_serial(image);
            hm_dns_image_release(image);
            expect_same_history(&first, &second, ZONE,
                                serial - (uint32_t)hm_random_below(&random, 60));
        }
        end_event(&event);
        if (hm_random_chance(&random, 20)) {
            pass_time(&first);
            fetch_state(&second, &first);
            expect_same(&first, &second, ZONE);
        }
    }
    assert_true(zone_changes > EVENTS);
    stop(&first);
    stop(&second);
}

/* Advances time, and reports that the clocks of two other nodes differ by `off_ms`. */
static void compare_clocks(struct running *running, uint64_t off_ms)
{
    struct hm_buf body = {0};
    struct hm_path paths[2] = {{.wall_ms = 1 + off_ms, .own_ms = 1},
                               {.wall_ms = 1 + off_ms, .own_ms = 1}};
    hm_message_encode(&body, &(struct hm_message){.kind = HM_MSG_paths,
                                                  .paths = {.paths = paths, .paths_count = 2}});
    running->ctx.now += 6000;
    hm_module.tick(&running->ctx, running->ctx.now);
    hm_module.role_reply(&running->ctx, running->ctx.request_count,
                         &(struct hm_reply){.body = hm_buf_view(&body)});
    running->ctx.now += HM_DNS_WRITE_AGAIN_MS;
    hm_module.tick(&running->ctx, running->ctx.now);
    hm_buf_fini(&body);
}

TEST(test_serials_are_committed_only_if_valid)
{
    struct running running = {0};
    struct hm_dns_name apex = dns_name(ZONE);
    struct hm_buf request = {0};
    catalog = (struct hm_catalog){.has_records = true};
    start_node(&running, 1, "zones: [{name: " ZONE "}]\n");
    put_zone(&running, ZONE, 5, NULL);
    complete(&running);
    /* The first serial is the Unix time, and is set only if the clock agrees with the other
     * nodes. */
    compare_clocks(&running, 86400000);
    assert_int_equal(running.ctx.writes, 0);
    compare_clocks(&running, 0);
    commit(&running);
    pass_time(&running);
    struct hm_dns_image *image = hm_dns_committed_get(committed_of(&running), &apex);
    uint32_t serial = hm_dns_image_serial(image);
    assert_true(serial > 1700000000);
    hm_dns_image_release(image);
    /* A serial that secondaries would not consider newer is rejected. */
    hm_dns_serial_request_write(&(struct hm_dns_serial_request){hm_bytes_of_text(ZONE), serial, 0},
                                &request);
    send_role_request(&running, HM_DNS_REQUEST_SERIAL, &request);
    hm_put_u8(&running.ctx.answer, 0);
    assert_non_null(strstr((const char *)running.ctx.answer.data, "(RFC 1982)"));
    /* Without a quorum, it is unknown whether the serial was committed. */
    hm_dns_serial_request_write(
        &(struct hm_dns_serial_request){hm_bytes_of_text(ZONE), serial + 10, 0}, &request);
    send_role_request(&running, HM_DNS_REQUEST_SERIAL, &request);
    hm_module.written(&running.ctx, running.ctx.writes, &(struct hm_reply){.status = HM_NO_QUORUM});
    hm_put_u8(&running.ctx.answer, 0);
    assert_non_null(strstr((const char *)running.ctx.answer.data, "cannot confirm"));
    /* A later serial is accepted, even if it wraps around. */
    for (int i = 0; i < 3; i++) {
        serial += INT32_MAX;
        hm_dns_serial_request_write(
            &(struct hm_dns_serial_request){hm_bytes_of_text(ZONE), serial, 0}, &request);
        send_role_request(&running, HM_DNS_REQUEST_SERIAL, &request);
        unsigned changes = zone_changes;
        commit(&running);
        pass_time(&running);
        assert_int_equal(zone_changes, changes + 1);
        image = hm_dns_committed_get(committed_of(&running), &apex);
        assert_int_equal(hm_dns_image_serial(image), serial);
        hm_dns_image_release(image);
        ldns_pkt *answer = query_dns(&running, ZONE, LDNS_RR_TYPE_SOA);
        assert_int_equal(
            ldns_rdf2native_int32(ldns_rr_rdf(ldns_rr_list_rr(ldns_pkt_answer(answer), 0), 2)),
            serial);
        ldns_pkt_free(answer);
    }
    stop(&running);
}

static uint32_t serial_of(struct running *running, const struct hm_dns_name *apex)
{
    struct hm_dns_image *image = hm_dns_committed_get(committed_of(running), apex);
    uint32_t serial = hm_dns_image_serial(image);
    hm_dns_image_release(image);
    return serial;
}

/* Adds names without notifying the module of each name. */
static void put_names(struct running *running, unsigned count, uint64_t index)
{
    struct hm_name scope = hm_name_of(HM_DNS_SCOPE_RECORDS);
    struct hm_arena arena = {0};
    struct hm_buf value = {0};
    struct hm_dns_static_records own = {0};
    assert_true(hm_dns_static_add(&own, &arena, HM_DNS_TXT, 5,
                                  (struct hm_bytes){(const uint8_t *)"\x01x", 2}));
    hm_dns_static_write(&own, &value);
    for (unsigned i = 0; i < count; i++) {
        char key[64];
        snprintf(key, sizeof key, ZONE " n%u", i);
        hm_records_put(&running->ctx.view.records, &scope, hm_bytes_of_text(key),
                       hm_buf_view(&value), index);
    }
    hm_buf_fini(&value);
    hm_arena_fini(&arena);
}

/* A large zone is built over several iterations of the event loop while events keep arriving.
 * The finished zone must include all events, and its history must have no gaps. */
TEST(test_a_large_zone_includes_events_that_arrive_during_its_build)
{
    struct running first = {0};
    struct running second = {0};
    struct hm_random random;
    struct event event = {0};
    struct hm_dns_versions versions;
    struct hm_dns_name apex = dns_name(ZONE);
    catalog = (struct hm_catalog){.has_records = true};
    hm_random_init(&random, 1);
    start_node(&first, 1, "zones: [{name: " ZONE "}]\n");
    start_node(&second, 2, "zones: [{name: " ZONE "}]\n");
    put_zone(&first, ZONE, 5, NULL);
    put_names(&first, 3 * HM_DNS_SLICE, 9);
    complete(&first);
    pass_time(&first);
    assert_true(serial_of(&first, &apex) > 0);
    for (uint64_t index = 10; index < 20; index++) {
        uint32_t before = serial_of(&first, &apex);
        struct hm_zone_settings settings = {
            .ttl_service = (uint32_t)index, .ttl_zone = 60, .max_answers = 2};
        hm_zone_settings_write(&settings, add_change(&event, HM_DNS_SCOPE_ZONES, ZONE, true));
        apply_event(&first, &event, index * 10);
        end_event(&event);
        for (uint64_t i = 1; i < 3; i++) {
            first.ctx.now++;
            hm_module.tick(&first.ctx, first.ctx.now);
            choose_own(&random, &event);
            apply_event(&first, &event, index * 10 + i);
            end_event(&event);
        }
        pass_time(&first);
        assert_true(serial_of(&first, &apex) > before);
        assert_false(hm_dns_committed_versions(committed_of(&first), &apex, before, &versions));
        fetch_state(&second, &first);
        expect_same(&first, &second, ZONE);
    }
    stop(&first);
    stop(&second);
}

/* A secondary zone has serials 10 and 13. Another DNS server may have transferred a serial in
 * between, with different records. */
TEST(test_history_of_a_secondary_zone_has_only_its_transferred_serials)
{
    struct running running = {0};
    struct hm_dns_name apex = dns_name(ZONE);
    struct hm_dns_versions versions;
    catalog = (struct hm_catalog){.has_records = true};
    start_node(&running, 1, "zones: [{name: " ZONE "}]\n");
    put_zone(&running, ZONE, 5, NULL);
    complete(&running);
    pass_time(&running);
    struct hm_dns_image *image = hm_dns_committed_get(committed_of(&running), &apex);
    for (uint32_t serial = 10; serial <= 13; serial += 3) {
        uint32_t ttl;
        HM_LOCAL(hm_buf, soa);
        hm_buf_set(&soa, hm_dns_image_soa(image, &ttl));
        hm_dns_put32(soa.data + soa.size - HM_DNS_SOA_NUMBERS_SIZE, serial);
        struct hm_dns_image *copy =
            hm_dns_image_change(image, hm_buf_view(&soa), ttl + serial, NULL, 0);
        hm_dns_committed_receive(running.ctx.state, ZONE, &apex, copy);
        wait_until(&running, hm_dns_committed_is_current);
        hm_dns_image_release(copy);
    }
    assert_false(hm_dns_committed_versions(committed_of(&running), &apex, 11, &versions));
    assert_true(hm_dns_committed_versions(committed_of(&running), &apex, 10, &versions));
    hm_dns_versions_release(&versions);
    hm_dns_image_release(image);
    stop(&running);
}

/* Clients of Consul names get no answer from a server that lacks the setting. Failed servers are
 * ignored, because they serve no queries. */
TEST(test_consul_names_need_live_hosts)
{
    struct running running = {0};
    const struct hm_dns_zones *zones;
    catalog = (struct hm_catalog){.has_records = true};
    start_node(&running, 1, "zones: [{name: " ZONE "}]\n");
    put_zone(&running, ZONE, 5, NULL);
    complete(&running);
    zones = &((struct hm_dns *)running.ctx.state)->zones;
    put_consumer(&running, 1, "d1", "dns", false);
    put_consumer(&running, 2, "d2", "dns", false);
    put_namer(&running, ZONE " d1");
    put_namer(&running, ZONE " d2");
    assert_false(zones->items[0].consul);
    put_record(&running, HM_DNS_SCOPE_CONSUL, ZONE " d1", hm_bytes_of_text(""));
    assert_false(zones->items[0].consul);
    put_consumer(&running, 2, "d2", "dns", true);
    assert_true(zones->items[0].consul);
    put_consumer(&running, 2, "d2", "dns", false);
    assert_false(zones->items[0].consul);
    stop(&running);
}

#define SITE "shop." ZONE

/* Two nginx members, at 127.0.0.2 and 127.0.0.3. */
static void start_with_nginx(struct running *running)
{
    set_catalog();
    put_vhost(running, SITE, 1);
    start(running, free_port(), "zones: [{name: " ZONE "}]\n");
    put_consumer(running, 1, "d1", "dns", false);
    put_zone(running, ZONE, 5, NULL);
    complete(running);
    put_consumer(running, 2, "n1", "nginx", false);
    put_consumer(running, 3, "n2", "nginx", false);
}

static void expect_addresses(struct running *running, const char *first, size_t count)
{
    char record[80];
    snprintf(record, sizeof record, SITE ". 5 IN A %s", first);
    settle(running);
    ldns_pkt *reply = query_dns(running, SITE, LDNS_RR_TYPE_A);
    assert_int_equal(ldns_pkt_ancount(reply), count);
    ldns_pkt_free(reply);
    if (count == 1) {
        expect(running, SITE, LDNS_RR_TYPE_A, 0, record);
    }
}

/* Sites resolve to every nginx node that is not drained, or to all of them if all are drained. A
 * host cannot remove an nginx node by announcing a drained instance at that node's address. */
TEST(test_sites_avoid_drained_nginx_nodes)
{
    struct running running = {0};
    start_with_nginx(&running);
    catalog.drained_nginx = 2;
    catalog.claims_nginx = true;
    change(&running, HM_CHANGE_SERVICE, HM_SITES_SERVICE);
    expect_addresses(&running, "", 2);
    catalog.claims_nginx = false;
    change(&running, HM_CHANGE_SERVICE, HM_SITES_SERVICE);
    expect_addresses(&running, "127.0.0.3", 1);
    put_consumer(&running, 3, "n2", "nginx", true);
    expect_addresses(&running, "127.0.0.2", 1);
    stop(&running);
}

/* A machine whose nginx uses a different port may run another web server on port 80. */
TEST(test_sites_avoid_an_nginx_on_another_port)
{
    struct running running = {0};
    start_with_nginx(&running);
    catalog.nginx_port = 8080;
    change(&running, HM_CHANGE_SERVICE, HM_SITES_SERVICE);
    expect_addresses(&running, "127.0.0.3", 1);
    catalog.nginx_port = 80;
    change(&running, HM_CHANGE_SERVICE, HM_SITES_SERVICE);
    expect_addresses(&running, "", 2);
    catalog.nginx_port = 0;
    stop(&running);
}

/* Checks the number of site addresses in the committed zone, which secondaries receive. */
static void expect_committed(struct running *running, size_t count)
{
    struct hm_dns_name apex = dns_name(ZONE), site = dns_name(SITE);
    pass_time(running);
    struct hm_dns_image *image = hm_dns_committed_get(committed_of(running), &apex);
    const struct hm_dns_image_name *found = hm_dns_image_find(image, hm_dns_name_bytes(&site));
    assert_non_null(found);
    assert_int_equal(found->sets[0].count, count);
    hm_dns_image_release(image);
}

/* A compromised vip node can write its own scopes, but cannot write an approval. */
TEST(test_a_vhost_address_needs_a_current_approval)
{
    struct running running = {0};
    start_with_nginx(&running);
    put_consumer(&running, 4, "h1", "vip", false);
    put_vip(&running, "10.0.0.100", HM_SITES_SERVICE, "h1");
    put_vhost_address(&running, "10.0.0.100", "");
    expect_addresses(&running, "", 2);
    expect_committed(&running, 2);

    approve_vip(&running, "10.0.0.100", "");
    expect_addresses(&running, "10.0.0.100", 1);

    approve_vip(&running, "10.0.0.100", "lab.internal");
    put_vhost_address(&running, "10.0.0.100", ""); /* widens the record to all zones */
    expect_addresses(&running, "", 2);
    expect_committed(&running, 2);
    stop(&running);
}

TEST(test_sites_avoid_a_marked_nginx_unless_all_are_marked)
{
    struct running running = {0};
    start_with_nginx(&running);
    catalog.marked = "n1";
    change(&running, HM_CHANGE_MEMBERS, HM_NGINX_ROLE);
    expect_addresses(&running, "127.0.0.3", 1);
    expect_committed(&running, 2);
    catalog.marked = "n1 n2";
    change(&running, HM_CHANGE_MEMBERS, HM_NGINX_ROLE);
    expect_addresses(&running, "", 2);
    catalog.marked = NULL;
    stop(&running);
}

/* An IPv6-only VIP must not lock out IPv4-only clients. */
TEST(test_an_ipv6_vip_does_not_lock_out_ipv4_clients)
{
    struct running running = {0};
    start_with_nginx(&running);
    put_consumer(&running, 4, "h1", "vip", false);
    approve_vip(&running, "fd00::100", "");
    put_vip(&running, "fd00::100", HM_SITES_SERVICE, "h1");
    expect_addresses(&running, "", 2);
    expect(&running, SITE, LDNS_RR_TYPE_AAAA, 0, SITE ". 5 IN AAAA fd00::100");
    expect_committed(&running, 2);
    approve_vip(&running, "10.0.0.100", "");
    put_vip(&running, "10.0.0.100", HM_SITES_SERVICE, "h1");
    expect_addresses(&running, "10.0.0.100", 1);
    /* The IPv4 VIP remains with a failed machine, while the IPv6 VIP is on a running machine. */
    put_consumer(&running, 5, "h2", "vip", false);
    put_vip(&running, "fd00::100", HM_SITES_SERVICE, "h2");
    catalog.drained_nginx = 2;
    catalog.suspects_nginx = true;
    change(&running, HM_CHANGE_SERVICE, HM_SITES_SERVICE);
    expect_addresses(&running, "", 3);
    expect(&running, SITE, LDNS_RR_TYPE_AAAA, 0, SITE ". 5 IN AAAA fd00::100");
    stop(&running);
}

/* Sites resolve to a VIP while a running machine holds the VIP. */
TEST(test_sites_resolve_to_a_held_vip)
{
    static const struct {
        const char *zone;
        const char *service;
        const char *holder;
        bool leads;
    } rows[] = {
        {"", HM_SITES_SERVICE, "h1", true},
        {"", HM_SITES_SERVICE, "-", false},  /* no holder */
        {"", HM_SITES_SERVICE, "h2", false}, /* its machine has failed */
        {"", HM_SITES_SERVICE, "h3", false}, /* its machine has lost the vip role */
        {"", "web", "h1", false},            /* reassigned to a different service */
        {ZONE, HM_SITES_SERVICE, "h1", true},
        {"lab.internal", HM_SITES_SERVICE, "h1", false},
    };
    struct running running = {0};
    start_with_nginx(&running);
    put_consumer(&running, 4, "h1", "vip", false);
    put_consumer(&running, 5, "h2", "vip", true);
    put_consumer(&running, 6, "h3", "dns", false);
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        approve_vip(&running, "10.0.0.100", rows[i].zone);
        put_vip(&running, "10.0.0.100", rows[i].service, rows[i].holder);
        expect_addresses(&running, "10.0.0.100", rows[i].leads ? 1 : 2);
    }
    /* `hivemind doctor` would print its holder as part of a command */
    struct hm_floating_address forged;
    HM_LOCAL(hm_buf, value);
    encode_vip(&value, "web", "h1;evil");
    assert_false(hm_floating_address_decode(hm_buf_view(&value), &forged));
    approve_vip(&running, "10.0.0.100", "");
    expect_committed(&running, 1);
    put_consumer(&running, 4, "h1", "dns", false); /* the machine loses the vip role */
    expect_committed(&running, 2);
    put_vip(&running, "10.0.0.100", HM_SITES_SERVICE, "h1");
    expect_addresses(&running, "", 2);
    put_consumer(&running, 4, "h1", "vip", false);
    expect_addresses(&running, "10.0.0.100", 1);
    /* After a power failure, no machine holds the VIP until there is a quorum, so the response
     * also lists every nginx node. */
    approve_vip(&running, "10.0.0.100", "");
    uint64_t position = running.ctx.view.state_position;
    running.ctx.view.state_position = 0;
    change(&running, HM_CHANGE_SERVICE, HM_SITES_SERVICE);
    expect_addresses(&running, "", 3);
    running.ctx.view.state_position = position;
    change(&running, HM_CHANGE_SERVICE, HM_SITES_SERVICE);
    expect_addresses(&running, "10.0.0.100", 1);
    /* Now the VIP remains with a failed machine. */
    catalog.drained_nginx = 2;
    catalog.suspects_nginx = true;
    change(&running, HM_CHANGE_SERVICE, HM_SITES_SERVICE);
    expect_addresses(&running, "", 3);
    stop(&running);
}
