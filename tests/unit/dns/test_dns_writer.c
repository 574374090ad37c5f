/* Tests the job ("order") queue of the DNS writer thread: execution order, replacement of
 * pending jobs, and completion notices. */
#include "core/base/memory.h"
#include "dns_processor/answers/map_writer.h"
#include "dns_processor/answers/rrset_edit.h"
#include "tests/unit/dns/dns_fixture.h"
#include "tests/unit/test.h"

#include <pthread.h>
#include <stdio.h>
#include <string.h>

/* A zone writer. The `stand` job blocks the writer for as long as `gate` is locked. */
struct world {
    struct dns_fixture fixture;
    struct hm_dns_writer *writer;
    pthread_mutex_t gate;
    unsigned reported;  /* number of completion notices */
    unsigned addresses; /* number of addresses that `read_addresses` found */
};

static void count_notification(void *context)
{
    struct world *world = context;
    __atomic_add_fetch(&world->reported, 1, __ATOMIC_RELEASE);
}

static void stand(void *argument)
{
    struct world *world = argument;
    pthread_mutex_lock(&world->gate);
    pthread_mutex_unlock(&world->gate);
}

static unsigned count_addresses(const struct world *world, const char *name)
{
    struct hm_dns_name at = dns_name(name);
    const struct hm_dns_node *node = hm_dns_map_at(world->fixture.map, hm_dns_name_bytes(&at));
    return node && node->set_count ? node->sets[0].count : 0;
}

static void read_addresses(void *argument)
{
    struct world *world = argument;
    world->addresses = count_addresses(world, "web.corp.internal");
}

static void start(struct world *world)
{
    *world = (struct world){0};
    dns_fixture_init(&world->fixture);
    urcu_qsbr_thread_offline();
    pthread_mutex_init(&world->gate, NULL);
    world->writer = hm_dns_writer_new();
    hm_dns_map_hand_over(world->fixture.map);
    hm_dns_writer_start(world->writer, count_notification, world);
}

static void stop(struct world *world)
{
    hm_dns_writer_free(world->writer);
    pthread_mutex_destroy(&world->gate);
    hm_dns_map_hand_over(world->fixture.map);
    urcu_qsbr_thread_online();
    dns_fixture_fini(&world->fixture);
}

/* Sets `name` to `count` addresses, or removes the name if `count` is 0. */
static void put(struct world *world, const char *name, unsigned count)
{
    struct hm_dns_set set = {.type = HM_DNS_A, .ttl = 5};
    for (unsigned i = 1; i <= count; i++) {
        uint8_t ip[4] = {10, 0, 0, (uint8_t)i};
        hm_dns_set_add(&set, (struct hm_bytes){ip, 4}, true, (struct hm_bytes){0});
    }
    hm_dns_writer_put(world->writer,
                      &(struct hm_dns_name_write){world->fixture.map, world->fixture.zone,
                                                  dns_name(name), count > 0},
                      &set, count > 0);
}

static bool wait_for_all(struct world *world, uint32_t ms)
{
    return hm_dns_writer_wait(world->writer, hm_dns_writer_last(world->writer), ms);
}

static void expect_addresses(struct world *world, const char *name, unsigned count)
{
    urcu_qsbr_thread_online();
    assert_int_equal(count_addresses(world, name), count);
    urcu_qsbr_thread_offline();
}

/* A job sees all changes that were queued before it, and none that were queued after it. */
TEST(test_a_job_sees_only_the_changes_queued_before_it)
{
    static struct world world;
    start(&world);
    pthread_mutex_lock(&world.gate);
    hm_dns_writer_run(world.writer, stand, &world);
    put(&world, "web.corp.internal", 1);
    put(&world, "web.corp.internal", 2);
    hm_dns_writer_run(world.writer, read_addresses, &world);
    put(&world, "web.corp.internal", 3);
    expect_addresses(&world, "web.corp.internal", 0);
    pthread_mutex_unlock(&world.gate);
    assert_true(wait_for_all(&world, HM_DNS_WRITER_NO_TIMEOUT));
    assert_int_equal(world.addresses, 2);
    expect_addresses(&world, "web.corp.internal", 3);
    stop(&world);
}

/* While the writer is blocked, the queue accepts far more changes to one name than its nominal
 * capacity. A caller that requested a completion notice receives exactly one. */
TEST(test_a_later_change_replaces_a_queued_change_of_the_same_name)
{
    static struct world world;
    start(&world);
    pthread_mutex_lock(&world.gate);
    hm_dns_writer_run(world.writer, stand, &world);
    for (unsigned i = 0; i < 20000; i++) {
        put(&world, "web.corp.internal", i % 7);
        put(&world, "db.corp.internal", 1 + i % 5);
        hm_dns_writer_serial(world.writer, world.fixture.map, 8 + i);
    }
    assert_false(wait_for_all(&world, 0));
    assert_false(wait_for_all(&world, 1));
    assert_int_equal(__atomic_load_n(&world.reported, __ATOMIC_ACQUIRE), 0);
    pthread_mutex_unlock(&world.gate);
    assert_true(wait_for_all(&world, HM_DNS_WRITER_NO_TIMEOUT));
    expect_addresses(&world, "web.corp.internal", 19999 % 7);
    expect_addresses(&world, "db.corp.internal", 1 + 19999 % 5);
    urcu_qsbr_thread_online();
    const struct hm_dns_soa *soa = hm_dns_zone_soa(world.fixture.zone);
    assert_int_equal(hm_dns_soa_number(soa), 8 + 19999);
    urcu_qsbr_thread_offline();
    stop(&world); /* waits for the thread */
    assert_int_equal(world.reported, 1);
}

/* Adds the address 10.0.0.`last` to web.corp.internal, or removes it. */
static void edit(struct world *world, uint8_t last, bool is_present)
{
    const uint8_t ip[4] = {10, 0, 0, last};
    struct hm_dns_edit *edits = hm_alloc(1, sizeof *edits);
    edits->set = (struct hm_dns_set){.type = HM_DNS_A, .ttl = 5};
    hm_dns_edit_add_key(edits, (struct hm_bytes){ip, 4});
    if (is_present) {
        hm_dns_set_add(&edits->set, (struct hm_bytes){ip, 4}, true, (struct hm_bytes){0});
    }
    hm_dns_writer_edit(world->writer,
                       &(struct hm_dns_name_write){world->fixture.map, world->fixture.zone,
                                                   dns_name("web.corp.internal"), true},
                       edits, 1);
}

TEST(test_queued_edits_combine_and_follow_queued_records)
{
    static struct world world;
    start(&world);
    pthread_mutex_lock(&world.gate);
    hm_dns_writer_run(world.writer, stand, &world);
    edit(&world, 20, true);
    put(&world, "web.corp.internal", 4); /* replaces that edit */
    edit(&world, 2, false);
    edit(&world, 9, true);
    edit(&world, 3, false);
    edit(&world, 9, false);
    edit(&world, 2, true);
    hm_dns_writer_run(world.writer, read_addresses, &world);
    edit(&world, 8, true);
    edit(&world, 7, true);
    edit(&world, 1, true);
    pthread_mutex_unlock(&world.gate);
    assert_true(wait_for_all(&world, HM_DNS_WRITER_NO_TIMEOUT));
    assert_int_equal(world.addresses, 3);
    expect_addresses(&world, "web.corp.internal", 5);
    stop(&world);
}

static void put_many(struct world *world, unsigned count)
{
    char name[40];
    for (unsigned i = 0; i < count; i++) {
        snprintf(name, sizeof name, "n%u.corp.internal", i);
        put(world, name, 1);
        if (i % 3 == 0) {
            put(world, name, 0);
        }
    }
}

/* Submitting a job never blocks, and the caller is notified when the queue has space again. Jobs
 * that remain at shutdown are completed. */
TEST(test_a_full_queue_never_blocks_the_caller)
{
    static struct world world;
    start(&world);
    assert_true(hm_dns_writer_has_room(world.writer));
    pthread_mutex_lock(&world.gate);
    hm_dns_writer_run(world.writer, stand, &world);
    put_many(&world, 30000);
    assert_false(hm_dns_writer_has_room(world.writer));
    assert_int_equal(__atomic_load_n(&world.reported, __ATOMIC_ACQUIRE), 0);
    pthread_mutex_unlock(&world.gate);
    assert_true(wait_for_all(&world, HM_DNS_WRITER_NO_TIMEOUT));
    assert_true(hm_dns_writer_has_room(world.writer));
    put_many(&world, 30000);
    hm_dns_writer_free(world.writer);
    assert_int_equal(world.reported, 1);
    assert_int_equal(hm_dns_map_name_count(world.fixture.map), 1 + 20000);
    world.writer = NULL;
    stop(&world);
}

/* A reload of many zones frees hundreds of maps. If each waited for an RCU grace period, no change
 * would reach the answers for many seconds. */
TEST(test_freeing_a_map_does_not_wait_for_readers)
{
    struct world world;
    start(&world);
    struct hm_dns_map *unused = hm_dns_map_new();
    hm_dns_map_hand_over(unused);
    pthread_mutex_lock(&world.gate);
    hm_dns_writer_run(world.writer, stand, &world);
    hm_dns_writer_free_map(world.writer, unused);
    urcu_qsbr_thread_online(); /* no grace period can end from here on */
    pthread_mutex_unlock(&world.gate);
    bool is_done = hm_dns_writer_wait(world.writer, hm_dns_writer_last(world.writer), 10000);
    urcu_qsbr_thread_offline();
    stop(&world);
    assert_true(is_done);
}
