/* Tests the catalog: config precedence, the hosts of each service, and change notifications. */
#include "core/base/memory.h"
#include "core/node/catalog/catalog.h"
#include "core/node/catalog/outages.h"
#include "core/node/catalog/service_counts.h"
#include "tests/unit/test.h"

#include <stdio.h>
#include <string.h>

/* A manually edited view, its catalog, and the pending change notifications. */
struct fixture {
    struct hm_view view;
    struct hm_addr own; /* none: any address will do */
    struct hm_catalog *catalog;
    struct hm_buf notes;
    struct hm_buf printed;
    uint64_t position;
};

static void note(void *context, const struct hm_change_note *note)
{
    static const char *const kinds[] = {"service", "host", "vhost", "record", "members", "all"};
    struct fixture *fixture = context;
    hm_buf_printf(&fixture->notes, "%s%s", fixture->notes.size ? " " : "", kinds[note->kind]);
    if (note->name.size) {
        hm_buf_printf(&fixture->notes, ":%s", note->name.text);
    }
    if (note->key.size && note->kind != HM_CHANGE_SERVICE && note->kind != HM_CHANGE_MEMBERS) {
        hm_buf_printf(&fixture->notes, ":%.*s", (int)note->key.size, (const char *)note->key.data);
    }
}

/* Checks the notifications since the previous call against `expected`, and clears them. */
static void expect_notes(struct fixture *fixture, const char *expected)
{
    hm_put_u8(&fixture->notes, 0);
    assert_string_equal(fixture->notes.data, expected);
    hm_buf_clear(&fixture->notes);
}

static int set_up(void **state)
{
    struct fixture *fixture = hm_alloc(1, sizeof *fixture);
    fixture->catalog = hm_catalog_new(&fixture->view, &fixture->own, note, fixture);
    *state = fixture;
    return 0;
}

static int tear_down(void **state)
{
    struct fixture *fixture = *state;
    hm_catalog_free(fixture->catalog);
    hm_view_fini(&fixture->view);
    hm_buf_fini(&fixture->notes);
    hm_buf_fini(&fixture->printed);
    hm_free(fixture);
    return 0;
}

static struct hm_id id_of(uint8_t number)
{
    return (struct hm_id){{number}};
}

static struct hm_addr addr_of(const char *text)
{
    struct hm_addr addr = {0};
    assert_true(hm_addr_parse(text, 0, &addr));
    return addr;
}

static void evolve(struct fixture *fixture, const struct hm_message *body)
{
    struct hm_buf bytes = {0};
    hm_message_encode(&bytes, body);
    fixture->position++;
    struct hm_event event = {.index = fixture->position,
                             .members_position = fixture->position,
                             .state_position = fixture->position,
                             .body = hm_buf_view(&bytes)};
    assert_int_equal(hm_view_apply_event(&fixture->view, &event), HM_OK);
    hm_buf_fini(&bytes);
}

static void join_at(struct fixture *fixture, uint8_t number, const char *name, const char *role,
                    const char *addr)
{
    struct hm_label roles[] = {{hm_name_of(role)}};
    struct hm_message body = {.kind = HM_MSG_member_joined};
    body.member_joined.member = (struct hm_member){.id = id_of(number),
                                                   .name = hm_name_of(name),
                                                   .addr = addr_of(addr),
                                                   .roles = roles,
                                                   .roles_count = 1};
    evolve(fixture, &body);
    hm_catalog_refresh(fixture->catalog, &body.member_joined.member.id);
}

static void join(struct fixture *fixture, uint8_t number, const char *name)
{
    char addr[32];
    snprintf(addr, sizeof addr, "10.0.0.%u:9610", number);
    join_at(fixture, number, name, "host", addr);
    hm_buf_clear(&fixture->notes);
}

static void remove_host(struct fixture *fixture, uint8_t number)
{
    struct hm_id id = id_of(number);
    evolve(fixture,
           &(struct hm_message){.kind = HM_MSG_host_removed, .host_removed = {.host = id}});
    hm_catalog_refresh(fixture->catalog, &id);
}

static void leave(struct fixture *fixture, uint8_t number)
{
    evolve(fixture, &(struct hm_message){.kind = HM_MSG_member_failed,
                                         .member_failed = {.member = {.id = id_of(number)}}});
    remove_host(fixture, number);
}

/* A config of services "name:port"; the tests change `services` before they use it. */
struct config {
    struct hm_service services[4];
    struct hm_address addresses[4];
    struct hm_host_config config;
};

static struct hm_host_config *config_of(struct config *config, const char *first,
                                        const char *second)
{
    const char *names[] = {first, second};
    *config = (struct config){0};
    config->config.services = config->services;
    config->config.addresses = config->addresses;
    for (uint32_t i = 0; i < 2 && names[i]; i++) {
        config->services[i] = (struct hm_service){
            .name = hm_name_of(names[i]), .port = (uint16_t)(8080 + i), .weight = 100};
        config->config.services_count = i + 1;
    }
    return &config->config;
}

static enum hm_status push(struct fixture *fixture, uint8_t number, uint64_t boot, uint64_t seq,
                           const struct hm_host_config *config)
{
    struct hm_buf bytes = {0};
    hm_message_encode(&bytes,
                      &(struct hm_message){.kind = HM_MSG_host_config, .host_config = *config});
    struct hm_host_state state = {
        .host = id_of(number), .version = {boot, seq}, .config = hm_buf_view(&bytes)};
    enum hm_status status = hm_catalog_push(fixture->catalog, &state);
    hm_buf_fini(&bytes);
    return status;
}

static void commit(struct fixture *fixture, uint8_t number, uint64_t boot, uint64_t seq,
                   const struct hm_host_config *config)
{
    struct hm_buf bytes = {0};
    struct hm_id id = id_of(number);
    hm_message_encode(&bytes,
                      &(struct hm_message){.kind = HM_MSG_host_config, .host_config = *config});
    struct hm_message body = {.kind = HM_MSG_host_changed};
    body.host_changed.state =
        (struct hm_host_state){.host = id, .version = {boot, seq}, .config = hm_buf_view(&bytes)};
    evolve(fixture, &body);
    hm_catalog_refresh(fixture->catalog, &id);
    hm_buf_fini(&bytes);
}

static void print_instance(void *context, const struct hm_catalog_instance *instance)
{
    struct fixture *fixture = context;
    char addr[HM_ADDR_TEXT_BYTES];
    hm_buf_printf(&fixture->printed, "%s%s %s%s%s%s%s", fixture->printed.size ? "; " : "",
                  instance->host->name.text, hm_addr_format(&instance->addr, addr),
                  instance->served ? " served" : "", instance->healthy ? " healthy" : "",
                  *instance->reason ? " " : "", instance->reason);
}

static void expect_instances(struct fixture *fixture, const char *service, const char *expected)
{
    struct hm_name name = hm_name_of(service);
    hm_buf_clear(&fixture->printed);
    hm_catalog_instances(fixture->catalog, &name, print_instance, fixture);
    hm_put_u8(&fixture->printed, 0);
    assert_string_equal(fixture->printed.data, expected);
}

static uint64_t seq_served(struct fixture *fixture, uint8_t number)
{
    struct hm_id id = id_of(number);
    const struct hm_catalog_host *host = hm_catalog_host(fixture->catalog, &id);
    return host ? host->version.seq : 0;
}

TEST(higher_version_wins, set_up, tear_down)
{
    struct fixture *fixture = *test_state;
    struct config config;
    join(fixture, 1, "a");
    commit(fixture, 1, 1, 1, config_of(&config, "web", NULL));
    expect_notes(fixture, "service:web host:a");
    assert_int_equal(push(fixture, 1, 1, 3, config_of(&config, "api", NULL)), HM_OK);
    expect_notes(fixture, "service:api service:web host:a");
    expect_instances(fixture, "web", "");
    expect_instances(fixture, "api", "a 10.0.0.1:8080 served healthy");

    /* An older version, pushed or committed, changes nothing. */
    assert_int_equal(push(fixture, 1, 1, 2, config_of(&config, "old", NULL)), HM_STALE);
    commit(fixture, 1, 1, 2, config_of(&config, "old", NULL));
    expect_notes(fixture, "");
    assert_int_equal(seq_served(fixture, 1), 3);
    struct hm_id id = id_of(1);
    assert_int_equal(hm_catalog_host(fixture->catalog, &id)->committed.seq, 2);

    /* The boot number takes precedence over the seq. */
    commit(fixture, 1, 2, 1, config_of(&config, "new", NULL));
    expect_instances(fixture, "new", "a 10.0.0.1:8080 served healthy");
    assert_int_equal(push(fixture, 1, 1, 9, config_of(&config, "old", NULL)), HM_STALE);
    assert_int_equal(seq_served(fixture, 1), 1);
}

TEST(pushes_end_at_a_bound, set_up, tear_down)
{
    char text[HM_NAME_MAX + 1] = "";
    static struct hm_label tags[HM_TAGS_MAX];
    static struct hm_service services[400];
    struct fixture *fixture = *test_state;
    const struct hm_host_config large = {.services = services,
                                         .services_count = HM_COUNT(services)};
    memset(text, 'a', HM_NAME_MAX);
    HM_EACH(tags, HM_COUNT(tags), tag) {
        tag->name = hm_name_of(text);
    }
    HM_EACH(services, HM_COUNT(services), one) {
        *one = (struct hm_service){
            .name = hm_name_of("web"), .port = 80, .tags = tags, .tags_count = HM_COUNT(tags)};
    }
    uint8_t number = 0;
    enum hm_status status;
    do {
        char name[8];
        snprintf(name, sizeof name, "h%u", ++number);
        join(fixture, number, name);
        status = push(fixture, number, 1, 1, &large);
    } while (status == HM_OK && number < 200);
    assert_int_equal(status, HM_FULL);
    assert_in_range(number, 145, 170); /* 128 MiB in configs of about 850 KiB */
    leave(fixture, 1);
    assert_int_equal(push(fixture, number, 1, 1, &large), HM_OK);
    commit(fixture, 2, 1, 2, &large);
    assert_int_equal(seq_served(fixture, 2), 2);
}

TEST(only_members_are_served, set_up, tear_down)
{
    struct fixture *fixture = *test_state;
    struct config config;
    struct hm_name name = hm_name_of("A");
    assert_int_equal(push(fixture, 1, 1, 1, config_of(&config, "web", NULL)), HM_NOT_FOUND);
    commit(fixture, 1, 1, 1, config_of(&config, "web", NULL));
    assert_int_equal(seq_served(fixture, 1), 0);
    join(fixture, 1, "a");
    assert_int_equal(seq_served(fixture, 1), 1);
    assert_non_null(hm_catalog_host_named(fixture->catalog, &name));
    assert_int_equal(push(fixture, 1, 1, 2, config_of(&config, "web", NULL)), HM_OK);
    hm_buf_clear(&fixture->notes);
    leave(fixture, 1);
    expect_notes(fixture, "service:web host:a members:host");
    assert_null(hm_catalog_host_named(fixture->catalog, &name));
    expect_instances(fixture, "web", "");
    /* The host rejoins without services, and its earlier push is forgotten. */
    join(fixture, 1, "a");
    assert_int_equal(seq_served(fixture, 1), 0);
}

/* While the host is a member, its versions are not reset, even if it has no record. */
TEST(host_versions_never_regress, set_up, tear_down)
{
    struct fixture *fixture = *test_state;
    struct config config;
    join(fixture, 1, "a");
    assert_int_equal(push(fixture, 1, 1, 2, config_of(&config, "old", NULL)), HM_OK);
    commit(fixture, 1, 1, 5, config_of(&config, "web", NULL));
    remove_host(fixture, 1);
    assert_int_equal(seq_served(fixture, 1), 0);
    assert_int_equal(push(fixture, 1, 1, 3, config_of(&config, "old", NULL)), HM_STALE);
    commit(fixture, 1, 1, 4, config_of(&config, "old", NULL));
    assert_int_equal(seq_served(fixture, 1), 0);
    assert_int_equal(push(fixture, 1, 1, 6, config_of(&config, "new", NULL)), HM_OK);
    assert_int_equal(seq_served(fixture, 1), 6);
}

/* A host rejoins without services. Its earlier push is dropped with its record. */
TEST(a_push_is_dropped_when_its_host_rejoins, set_up, tear_down)
{
    struct fixture *fixture = *test_state;
    struct config config;
    struct hm_id id = id_of(1);
    join(fixture, 1, "a");
    commit(fixture, 1, 1, 1, config_of(&config, "web", NULL));
    assert_int_equal(push(fixture, 1, 1, 2, config_of(&config, "web", NULL)), HM_OK);
    hm_catalog_disown(fixture->catalog, &id);
    struct hm_member again = *hm_members_find(&fixture->view.members, &id);
    again.joined = fixture->position + 1;
    struct hm_label role = again.roles[0];
    again.roles = &role;
    evolve(fixture,
           &(struct hm_message){.kind = HM_MSG_member_joined, .member_joined = {.member = again}});
    hm_catalog_refresh(fixture->catalog, &id);
    assert_int_equal(seq_served(fixture, 1), 2); /* the feed of records is behind */
    remove_host(fixture, 1);
    assert_int_equal(seq_served(fixture, 1), 0);
}

/* A service is up while one of its instances is healthy, wherever that is. */
TEST(services_and_healthy_instances_are_counted, set_up, tear_down)
{
    struct fixture *fixture = *test_state;
    struct config config;
    HM_LOCAL(hm_outages, outages);
    struct hm_service_counts_tally tally;
    join(fixture, 1, "a");
    join(fixture, 2, "b");
    config_of(&config, "web", "api");
    config.services[1].checked = true;
    assert_int_equal(push(fixture, 1, 1, 1, &config.config), HM_OK);
    config.services[1].health = 2;
    config.services[0].draining = true;
    assert_int_equal(push(fixture, 2, 1, 1, &config.config), HM_OK);
    struct hm_id id = id_of(1);
    hm_catalog_suspect(fixture->catalog, &id, 100);
    hm_service_counts_tally(fixture->catalog, &tally);
    assert_int_equal(tally.services, 2);
    assert_int_equal(tally.services_down, 1);
    hm_outages_collect(fixture->catalog, &outages);
    assert_string_equal(outages.items[0].service.text, "api");
    const uint64_t expected[HM_INSTANCE_STATES] = {
        [HM_INSTANCE_SUSPECT] = 1,
        [HM_INSTANCE_FAILING] = 1,
        [HM_INSTANCE_WAITING] = 1,
        [HM_INSTANCE_DRAINING] = 1,
    };
    assert_memory_equal(tally.instances, expected, sizeof expected);
}

TEST(bad_config_changes_nothing, set_up, tear_down)
{
    struct fixture *fixture = *test_state;
    struct hm_label red = {hm_name_of("\033[31m")};
    struct config config;
    join(fixture, 1, "a");
    assert_int_equal(push(fixture, 1, 1, 1, config_of(&config, "web", NULL)), HM_OK);
    hm_buf_clear(&fixture->notes);
    struct hm_host_state bad = {
        .host = id_of(1), .version = {1, 2}, .config = hm_bytes_of_text("no config")};
    assert_int_equal(hm_catalog_push(fixture->catalog, &bad), HM_BAD_BYTES);
    config_of(&config, "web", NULL)->tags = &red; /* a terminal escape sequence */
    config.config.tags_count = 1;
    assert_int_equal(push(fixture, 1, 1, 2, &config.config), HM_BAD_BYTES);
    expect_notes(fixture, "");
    assert_int_equal(seq_served(fixture, 1), 1);
}

TEST(only_differences_are_reported, set_up, tear_down)
{
    struct fixture *fixture = *test_state;
    struct config config;
    struct hm_domain shop = {hm_bytes_of_text("shop.example")};
    struct hm_domain news = {hm_bytes_of_text("news.example")};
    join(fixture, 1, "a");
    config_of(&config, "web", "api");
    config.services[0].vhosts = &shop;
    config.services[0].vhosts_count = 1;
    assert_int_equal(push(fixture, 1, 1, 1, &config.config), HM_OK);
    expect_notes(fixture, "service:api service:web vhost:shop.example host:a");
    config.services[1].health = 1;
    assert_int_equal(push(fixture, 1, 1, 2, &config.config), HM_OK);
    expect_notes(fixture, "service:api host:a");
    config.services[0].vhosts = &news;
    assert_int_equal(push(fixture, 1, 1, 3, &config.config), HM_OK);
    expect_notes(fixture, "service:web vhost:news.example vhost:shop.example host:a");
    config.services[0].draining = true;
    assert_int_equal(push(fixture, 1, 1, 4, &config.config), HM_OK);
    expect_notes(fixture, "service:web vhost:news.example host:a");
    config.addresses[0].addr = addr_of("192.0.2.1");
    config.config.addresses_count = 1;
    assert_int_equal(push(fixture, 1, 1, 5, &config.config), HM_OK);
    expect_notes(fixture, "service:api service:web vhost:news.example host:a");
}

/* 127.0.0.1 always refers to the local node, whichever host pushes or commits it. */
TEST(addresses_map_to_their_host, set_up, tear_down)
{
    struct fixture *fixture = *test_state;
    struct config config;
    fixture->own = addr_of("10.0.0.9:9610");
    join(fixture, 1, "a");
    join_at(fixture, 2, "b", "host", "127.0.0.1:9610");
    config_of(&config, "web", NULL);
    config.addresses[0].addr = addr_of("127.0.0.1");
    config.addresses[1].addr = addr_of("10.0.0.7");
    config.addresses[2].addr = addr_of("169.254.169.254");
    config.config.addresses_count = 3;
    assert_int_equal(push(fixture, 1, 1, 1, &config.config), HM_OK);
    expect_instances(fixture, "web", "a 10.0.0.7:8080 served healthy");
    config.config.addresses_count = 1;
    commit(fixture, 1, 1, 2, &config.config);
    expect_instances(fixture, "web", "a 10.0.0.1:8080 served healthy");
    assert_int_equal(push(fixture, 2, 1, 1, &config.config), HM_OK);
    expect_instances(fixture, "web", "a 10.0.0.1:8080 served healthy");
    /* A cluster on loopback, as that of `hivemind dev`. */
    fixture->own = addr_of("127.0.0.1:9610");
    assert_int_equal(push(fixture, 2, 1, 2, &config.config), HM_OK);
    expect_instances(fixture, "web",
                     "a 10.0.0.1:8080 served healthy; b 127.0.0.1:8080 served healthy");
}

TEST(roles_and_moves_are_reported, set_up, tear_down)
{
    struct fixture *fixture = *test_state;
    struct config config;
    join_at(fixture, 1, "a", "dns", "10.0.0.1:9610");
    expect_notes(fixture, "members:dns");
    assert_int_equal(push(fixture, 1, 1, 1, config_of(&config, "web", NULL)), HM_OK);
    hm_buf_clear(&fixture->notes);
    join_at(fixture, 1, "a", "dns", "10.0.0.1:9610");
    expect_notes(fixture, "");
    join_at(fixture, 1, "a", "nginx", "10.0.0.1:9610");
    expect_notes(fixture, "members:dns members:nginx");
    join_at(fixture, 1, "a", "nginx", "10.0.0.9:9610");
    expect_notes(fixture, "service:web host:a members:nginx");
    expect_instances(fixture, "web", "a 10.0.0.9:8080 served healthy");
}

TEST(instances_are_in_order_of_hosts, set_up, tear_down)
{
    struct fixture *fixture = *test_state;
    struct config config;
    join(fixture, 3, "a");
    join(fixture, 1, "c");
    join(fixture, 2, "b");
    config_of(&config, "web", NULL);
    config.addresses[0].addr = addr_of("192.0.2.1");
    config.addresses[1].addr = addr_of("2001:db8::1");
    config.config.addresses_count = 2;
    assert_int_equal(push(fixture, 1, 1, 1, &config.config), HM_OK);
    assert_int_equal(push(fixture, 2, 1, 1, config_of(&config, "web", "web")), HM_OK);
    assert_int_equal(push(fixture, 3, 1, 1, config_of(&config, "web", NULL)), HM_OK);
    expect_instances(fixture, "WEB",
                     "a 10.0.0.3:8080 served healthy; b 10.0.0.2:8080 served healthy; "
                     "b 10.0.0.2:8081 served healthy; c 192.0.2.1:8080 served healthy; "
                     "c [2001:db8::1]:8080 served healthy");
    assert_int_equal(push(fixture, 2, 1, 2, config_of(&config, "api", NULL)), HM_OK);
    leave(fixture, 3);
    expect_instances(fixture, "web",
                     "c 192.0.2.1:8080 served healthy; c [2001:db8::1]:8080 served healthy");
}

TEST(health_reports_what_is_served, set_up, tear_down)
{
    struct fixture *fixture = *test_state;
    struct config config;
    struct hm_service *service = config.services;
    join(fixture, 1, "a");
    config_of(&config, "web", NULL);
    service->checked = true;
    assert_int_equal(push(fixture, 1, 1, 1, &config.config), HM_OK);
    expect_instances(fixture, "web", "a 10.0.0.1:8080 waiting for its health check to pass");
    service->health = 1;
    assert_int_equal(push(fixture, 1, 1, 2, &config.config), HM_OK);
    expect_instances(fixture, "web", "a 10.0.0.1:8080 served healthy");
    service->health = 2;
    assert_int_equal(push(fixture, 1, 1, 3, &config.config), HM_OK);
    expect_instances(fixture, "web", "a 10.0.0.1:8080 served failing its health check");
    service->health = 1;
    service->draining = true;
    assert_int_equal(push(fixture, 1, 1, 4, &config.config), HM_OK);
    expect_instances(fixture, "web", "a 10.0.0.1:8080 healthy draining");
}

/* Member and record arrive by different feeds. The host stays served in between. */
static void brake(struct fixture *fixture, uint8_t number, const char *name)
{
    char key[HM_ID_TEXT_BYTES];
    struct hm_id id = id_of(number);
    struct hm_buf value = {0};
    hm_message_encode(&value, &(struct hm_message){.kind = HM_MSG_braked,
                                                   .braked = {.name = hm_name_of(name),
                                                              .addr = addr_of("10.0.0.1:9610")}});
    struct hm_message mark = {.kind = HM_MSG_record_changed};
    mark.record_changed.change = (struct hm_change){.scope = hm_name_of(HM_SCOPE_BRAKED),
                                                    .key = hm_bytes_of_text(hm_id_format(&id, key)),
                                                    .present = true,
                                                    .value = hm_buf_view(&value)};
    evolve(fixture, &mark);
    hm_catalog_refresh(fixture->catalog, &id);
    hm_buf_fini(&value);
}

TEST(the_brake_keeps_instances, set_up, tear_down)
{
    struct fixture *fixture = *test_state;
    struct config config;
    struct hm_id braked_id = id_of(2);
    join_at(fixture, 2, "a", "host", "10.0.0.1:9610");
    commit(fixture, 2, 1, 1, config_of(&config, "web", NULL));
    evolve(fixture, &(struct hm_message){.kind = HM_MSG_member_failed,
                                         .member_failed = {.member = {.id = braked_id}}});
    hm_catalog_refresh(fixture->catalog, &braked_id);
    expect_instances(fixture, "web", "a 10.0.0.1:8080 served healthy");

    hm_buf_clear(&fixture->notes);
    brake(fixture, 2, "a");
    expect_notes(fixture, "service:web members:host");
    const char *braked =
        "a 10.0.0.1:8080 served healthy host failed, retained by the removal brake";
    expect_instances(fixture, "web", braked);
    hm_catalog_reload(fixture->catalog);
    expect_instances(fixture, "web", braked);

    struct hm_name name = hm_name_of("A"); /* DNS servers have to agree on its addresses */
    join(fixture, 1, "a");
    commit(fixture, 1, 1, 1, config_of(&config, "new", NULL));
    assert_int_equal(hm_catalog_host_named(fixture->catalog, &name)->id.bytes[0], 1);
    remove_host(fixture, 2);
    expect_instances(fixture, "web", "");
}

TEST(suspicion_ends_by_itself, set_up, tear_down)
{
    struct fixture *fixture = *test_state;
    struct config config;
    struct hm_id one = id_of(1);
    struct hm_id two = id_of(2);
    join(fixture, 1, "a");
    join(fixture, 2, "b");
    assert_int_equal(push(fixture, 1, 1, 1, config_of(&config, "web", NULL)), HM_OK);
    assert_int_equal(push(fixture, 2, 1, 1, config_of(&config, "web", NULL)), HM_OK);
    hm_buf_clear(&fixture->notes);
    assert_int_equal(hm_catalog_deadline(fixture->catalog), HM_NEVER);
    hm_catalog_suspect(fixture->catalog, &one, 500);
    hm_catalog_suspect(fixture->catalog, &two, 400);
    expect_notes(fixture, "service:web service:web");
    expect_instances(fixture, "web",
                     "a 10.0.0.1:8080 served healthy suspect; "
                     "b 10.0.0.2:8080 served healthy suspect");
    hm_catalog_suspect(fixture->catalog, &two, 450);
    expect_notes(fixture, "");
    assert_true(hm_catalog_deadline(fixture->catalog) <= 450);
    hm_catalog_tick(fixture->catalog, 449);
    expect_notes(fixture, "");
    hm_catalog_tick(fixture->catalog, 450);
    expect_notes(fixture, "service:web");
    assert_int_equal(hm_catalog_deadline(fixture->catalog), 500);
    hm_catalog_suspect(fixture->catalog, &one, 0);
    expect_notes(fixture, "service:web");
    hm_catalog_tick(fixture->catalog, 600);
    expect_notes(fixture, "");
    assert_int_equal(hm_catalog_deadline(fixture->catalog), HM_NEVER);
}

static void change_record(struct fixture *fixture, const char *scope, struct hm_bytes value)
{
    struct hm_message body = {.kind = HM_MSG_record_changed};
    struct hm_change *change = &body.record_changed.change;
    *change = (struct hm_change){.scope = hm_name_of(scope),
                                 .key = hm_bytes_of_text("shop.example"),
                                 .present = value.size > 0,
                                 .value = value};
    evolve(fixture, &body);
    hm_catalog_record(fixture->catalog, &change->scope, change->key, 100);
}

/* A deploy withdraws an application and announces it again. */
TEST(a_withdrawn_vhost_is_kept_for_a_while, set_up, tear_down)
{
    struct fixture *fixture = *test_state;
    HM_LOCAL(hm_buf, reserved);
    struct hm_name service = {0};
    struct hm_bytes key = hm_bytes_of_text("shop.example");
    hm_message_encode(&reserved, &HM_MSG(vacant_vhost, hm_name_of("web"), .until_ms = 1));
    change_record(fixture, HM_SCOPE_VHOSTS, hm_bytes_of_text("web"));
    change_record(fixture, HM_SCOPE_RESERVED, hm_buf_view(&reserved));
    expect_notes(fixture, "vhost:shop.example record:shop.example");
    change_record(fixture, HM_SCOPE_VHOSTS, (struct hm_bytes){0});
    assert_int_equal(hm_catalog_deadline(fixture->catalog), 10100);
    hm_catalog_tick(fixture->catalog, 10099);
    assert_true(hm_catalog_vhost(fixture->catalog, key, &service));
    assert_string_equal(service.text, "web");
    hm_catalog_tick(fixture->catalog, 10100);
    expect_notes(fixture, "vhost:shop.example vhost:shop.example");
    assert_false(hm_catalog_vhost(fixture->catalog, key, &service));
    assert_int_equal(hm_catalog_deadline(fixture->catalog), HM_NEVER);
}

TEST(reload_takes_the_whole_view, set_up, tear_down)
{
    struct fixture *fixture = *test_state;
    struct config config;
    join(fixture, 1, "a");
    join(fixture, 2, "b");
    commit(fixture, 1, 1, 1, config_of(&config, "web", NULL));
    commit(fixture, 2, 1, 1, config_of(&config, "web", NULL));
    assert_int_equal(push(fixture, 2, 1, 5, config_of(&config, "api", NULL)), HM_OK);
    hm_buf_clear(&fixture->notes);
    struct hm_view empty = {0};
    hm_view_fini(&fixture->view);
    fixture->view = empty;
    join_at(fixture, 2, "b", "host", "10.0.0.2:9610");
    commit(fixture, 2, 1, 2, config_of(&config, "web", NULL));
    hm_buf_clear(&fixture->notes);
    hm_catalog_reload(fixture->catalog);
    expect_notes(fixture, "all");
    assert_int_equal(seq_served(fixture, 1), 0);
    assert_int_equal(seq_served(fixture, 2), 5);
    expect_instances(fixture, "web", "");
    expect_instances(fixture, "api", "b 10.0.0.2:8080 served healthy");
    /* Members and records arrive by different feeds. A host with a record stays served. */
    struct hm_id two = id_of(2);
    hm_members_remove(&fixture->view.members, &two);
    hm_catalog_reload(fixture->catalog);
    assert_int_equal(seq_served(fixture, 2), 5);
}

/* A restored control plane has forgotten the hosts that joined after the backup. They rejoin. */
TEST(a_spared_host_outlives_a_reload, set_up, tear_down)
{
    struct fixture *fixture = *test_state;
    struct config config;
    struct hm_view empty = {0};
    for (uint8_t i = 1; i <= 4; i++) {
        join(fixture, i, (const char *[]){"a", "b", "c", "d"}[i - 1]);
        commit(fixture, i, 1, 1, config_of(&config, "web", NULL));
    }
    join_at(fixture, 5, "e", "control", "10.0.0.5:9610");
    commit(fixture, 5, 1, 1, config_of(&config, "web", NULL));
    hm_catalog_start_grace_period(fixture->catalog, 1000);
    hm_view_fini(&fixture->view);
    fixture->view = empty;
    join_at(fixture, 1, "a", "host", "10.0.0.1:9610");
    commit(fixture, 1, 1, 1, config_of(&config, "web", NULL));
    hm_catalog_reload(fixture->catalog);
    assert_int_equal(seq_served(fixture, 2), 1);
    assert_int_equal(seq_served(fixture, 5), 0); /* a control node that is not there was lost */
    leave(fixture, 3);
    assert_int_equal(seq_served(fixture, 3), 0);
    join(fixture, 4, "d"); /* it is in again, and has yet to say what it serves */
    assert_int_equal(seq_served(fixture, 4), 1);
    assert_int_equal(push(fixture, 4, 1, 2, config_of(&config, "web", NULL)), HM_OK);
    assert_true(hm_catalog_deadline(fixture->catalog) <= 1000);
    hm_catalog_tick(fixture->catalog, 999);
    assert_int_equal(seq_served(fixture, 2), 1);
    for (unsigned i = 0; i < 5; i++) {
        hm_catalog_tick(fixture->catalog, 1000);
    }
    assert_int_equal(seq_served(fixture, 1), 1);
    assert_int_equal(seq_served(fixture, 2), 0);
    assert_int_equal(seq_served(fixture, 4), 2);
    assert_int_equal(hm_catalog_deadline(fixture->catalog), HM_NEVER);
}

/* The served config is a deep copy, with no pointers into its source. */
TEST(a_config_is_stored_unabridged, set_up, tear_down)
{
    struct fixture *fixture = *test_state;
    struct hm_random random;
    struct hm_arena arena = {0};
    struct hm_message config;
    struct hm_buf expected = {0};
    struct hm_buf stored = {0};
    struct hm_id id = id_of(1);
    hm_random_init(&random, 7);
    join(fixture, 1, "a");
    for (uint64_t seq = 1; seq <= 50; seq++) {
        hm_message_generate(&random, HM_MSG_host_config, &arena, &config);
        hm_message_make_plain(&config, &arena);
        commit(fixture, 1, 1, seq, &config.host_config); /* committed configs need not be valid */
        hm_buf_clear(&expected);
        hm_buf_clear(&stored);
        hm_message_encode(&expected, &config);
        config.host_config = *hm_catalog_host(fixture->catalog, &id)->config;
        hm_message_encode(&stored, &config);
        assert_true(hm_bytes_equal(hm_buf_view(&expected), hm_buf_view(&stored)));
    }
    hm_buf_fini(&expected);
    hm_buf_fini(&stored);
    hm_arena_fini(&arena);
}

/* Returns true if exactly this version and config are shared with consumers; `seq` 0: none. */
static bool is_shared(struct fixture *fixture, uint8_t number, uint64_t seq,
                      const struct hm_host_config *config)
{
    struct hm_id id = id_of(number);
    struct hm_reconcile_host host = {0};
    struct hm_buf expected = {0};
    struct hm_buf reported = {0};
    for (size_t cursor = 0; hm_catalog_next_shared(fixture->catalog, &cursor, &host);) {
        if (hm_id_equal(&host.id, &id)) {
            hm_catalog_write_config(fixture->catalog, &id, &reported);
            break;
        }
    }
    hm_message_encode(&expected,
                      &(struct hm_message){.kind = HM_MSG_host_config, .host_config = *config});
    bool same = seq ? host.version.seq == seq &&
                          hm_bytes_equal(hm_buf_view(&reported), hm_buf_view(&expected))
                    : reported.size == 0;
    hm_buf_fini(&reported);
    hm_buf_fini(&expected);
    return same;
}

static bool is_committed(const struct fixture *fixture, const struct hm_id *id)
{
    struct hm_reconcile_host host;
    assert_true(hm_catalog_find_version(fixture->catalog, id, &host));
    return host.committed;
}

/* Consumers share a host's config only if the host has pushed since the consumer started. They
 * share the newest config exactly as received, including addresses that are unreachable from
 * this node. */
TEST(only_pushed_configs_are_shared, set_up, tear_down)
{
    struct fixture *fixture = *test_state;
    struct config config;
    struct hm_id id = id_of(1);
    fixture->own = addr_of("10.0.0.9:9610");
    join(fixture, 1, "a");
    commit(fixture, 1, 1, 1, config_of(&config, "web", NULL));
    assert_true(is_shared(fixture, 1, 0, &config.config));
    assert_int_equal(push(fixture, 1, 1, 1, config_of(&config, "web", NULL)), HM_OK);
    assert_int_equal(push(fixture, 1, 1, 1, config_of(&config, "web", NULL)), HM_STALE);
    assert_true(is_shared(fixture, 1, 1, &config.config));
    assert_true(is_committed(fixture, &id));
    config.addresses[0].addr = addr_of("127.0.0.1");
    config.config.addresses_count = 1;
    commit(fixture, 1, 1, 2, &config.config);
    assert_true(is_shared(fixture, 1, 2, &config.config));
    assert_int_equal(hm_catalog_host(fixture->catalog, &id)->config->addresses_count, 0);
    hm_catalog_disown(fixture->catalog, &id);
    assert_true(is_shared(fixture, 1, 0, &config.config));
    assert_int_equal(seq_served(fixture, 1), 2);
    assert_int_equal(push(fixture, 1, 1, 3, config_of(&config, "web", NULL)), HM_OK);
    assert_false(is_committed(fixture, &id));
    leave(fixture, 1);
    assert_true(is_shared(fixture, 1, 0, &config.config));
}

/* After many joins and leaves, the lists match the actual hosts. */
TEST(lists_match_the_hosts_after_joins_and_leaves, set_up, tear_down)
{
    struct fixture *fixture = *test_state;
    struct config config;
    char name[16];
    char service[16];
    for (uint8_t i = 1; i <= 100; i++) {
        snprintf(name, sizeof name, "h%u", i);
        snprintf(service, sizeof service, "s%u", i % 10);
        join(fixture, i, name);
        assert_int_equal(push(fixture, i, 1, 1, config_of(&config, service, NULL)), HM_OK);
    }
    for (uint8_t i = 1; i <= 100; i++) {
        if (i % 10 < 5) {
            leave(fixture, i);
        }
    }
    size_t hosts = 0;
    size_t services = 0;
    size_t cursor = 0;
    while (hm_catalog_next_host(fixture->catalog, &cursor)) {
        hosts++;
    }
    cursor = 0;
    for (const struct hm_name *at; (at = hm_catalog_next_service(fixture->catalog, &cursor));) {
        assert_true(at->text[1] >= '5');
        services++;
    }
    assert_int_equal(hosts, 50);
    assert_int_equal(services, 5);
}

static void keep(struct fixture *fixture, uint8_t number, const char *name, uint64_t seq,
                 const struct hm_host_config *config)
{
    struct hm_buf bytes = {0};
    hm_message_encode(&bytes,
                      &(struct hm_message){.kind = HM_MSG_host_config, .host_config = *config});
    struct hm_message body = {.kind = HM_MSG_lite_kept};
    body.lite_kept.lite = (struct hm_lite){.id = id_of(number),
                                           .name = hm_name_of(name),
                                           .addr = addr_of("10.0.1.1:4000"),
                                           .lease_holder = id_of(1),
                                           .joined = 7};
    body.lite_kept.state = (struct hm_host_state){
        .host = id_of(number), .version = {1, seq}, .config = hm_buf_view(&bytes)};
    evolve(fixture, &body);
    hm_catalog_refresh_lite(fixture->catalog, &body.lite_kept.lite.name);
    hm_buf_fini(&bytes);
}

TEST(lite_hosts_end_by_their_version, set_up, tear_down)
{
    struct fixture *fixture = *test_state;
    struct config config;
    struct hm_id id = id_of(50), holder = id_of(1);
    struct hm_host_config ended = {0};
    struct hm_host_config *living = config_of(&config, "video", NULL);
    config.addresses[0].addr = addr_of("10.0.1.1");
    living->addresses_count = 1;
    join(fixture, 1, "dns");
    assert_int_equal(push(fixture, 50, 1, 2, living), HM_NOT_FOUND); /* not before the commit */
    keep(fixture, 50, "Cam", 2, living);
    expect_notes(fixture, "service:video host:Cam");
    expect_instances(fixture, "video", "Cam 10.0.1.1:8080 served healthy");
    assert_true(hm_id_equal(&hm_catalog_host(fixture->catalog, &id)->lease_holder, &holder));
    /* The end of the lease is pushed, and repeated older versions do not undo it. */
    assert_int_equal(push(fixture, 50, 1, 3, &ended), HM_OK);
    expect_instances(fixture, "video", "");
    assert_null(hm_catalog_host(fixture->catalog, &id));
    assert_int_equal(push(fixture, 50, 1, 2, living), HM_STALE);
    keep(fixture, 50, "Cam", 2, living);
    hm_catalog_reload(fixture->catalog);
    expect_instances(fixture, "video", "");
    /* A newer keepalive restores the client, and the late commit of the end does not undo that. */
    assert_int_equal(push(fixture, 50, 1, 4, living), HM_OK);
    expect_instances(fixture, "video", "Cam 10.0.1.1:8080 served healthy");
    keep(fixture, 50, "Cam", 3, &ended);
    expect_instances(fixture, "video", "Cam 10.0.1.1:8080 served healthy");
    struct hm_message gone = {.kind = HM_MSG_lite_gone,
                              .lite_gone = {.id = id, .name = hm_name_of("cam")}};
    evolve(fixture, &gone);
    hm_catalog_refresh(fixture->catalog, &id);
    expect_instances(fixture, "video", "");
    assert_int_equal(push(fixture, 50, 1, 6, living), HM_NOT_FOUND);
    hm_catalog_reload(fixture->catalog);
    expect_instances(fixture, "video", "");
}

TEST(a_braked_lite_host_does_not_regress, set_up, tear_down)
{
    struct fixture *fixture = *test_state;
    struct config config;
    struct hm_host_config *living = config_of(&config, "video", NULL);
    config.addresses[0].addr = addr_of("10.0.1.1");
    living->addresses_count = 1;
    keep(fixture, 50, "cam", 2, living);
    assert_int_equal(push(fixture, 50, 1, 6, living), HM_OK);
    brake(fixture, 50, "cam");
    assert_int_equal(seq_served(fixture, 50), 6);
    keep(fixture, 50, "cam", 4, living); /* said before that, committed late */
    assert_int_equal(seq_served(fixture, 50), 6);
}
