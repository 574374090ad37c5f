/* Tests the name hash table against an array, and with concurrent readers while the table grows. */
#include "core/base/memory.h"
#include "core/base/random.h"
#include "dns_processor/answers/answer_map.h"
#include "tests/unit/test.h"

#include <pthread.h>
#include <stdio.h>
#include <string.h>

#define NAMES 20000u

struct entry {
    char name[16];
    struct hm_dns_node node;
};

static void name_entry(struct entry *entry, unsigned number)
{
    (void)snprintf(entry->name, sizeof entry->name, "name-%u", number);
    entry->node.name = (const uint8_t *)entry->name;
    entry->node.name_size = (uint8_t)strlen(entry->name);
}

static struct hm_bytes name_of(const struct entry *entry)
{
    return (struct hm_bytes){entry->node.name, entry->node.name_size};
}

TEST(test_puts_and_removals_match_a_reference_model)
{
    struct hm_dns_name_table table;
    struct entry *entries = hm_alloc(2 * NAMES, sizeof *entries);
    struct hm_dns_node **expected_nodes = hm_alloc(NAMES, sizeof(struct hm_dns_node *));
    struct hm_random random;
    size_t count = 0;
    hm_random_init(&random, 1);
    hm_dns_name_table_init(&table);
    for (unsigned i = 0; i < 2 * NAMES; i++) { /* two of each name */
        name_entry(&entries[i], i % NAMES);
    }
    for (unsigned step = 0; step < 10 * NAMES; step++) {
        size_t i = hm_random_below(&random, (step / NAMES % 2 + 1) * NAMES);
        struct hm_dns_node **held = &expected_nodes[i % NAMES];
        if (*held == &entries[i].node) {
            hm_dns_name_table_remove(&table, *held);
            *held = NULL;
            count--;
        } else {
            count += *held == NULL;
            assert_ptr_equal(hm_dns_name_table_put(&table, &entries[i].node), *held);
            *held = &entries[i].node;
        }
        assert_ptr_equal(hm_dns_name_table_find(&table, name_of(&entries[i])), *held);
    }
    for (size_t i = 0; i < NAMES; i++) {
        assert_ptr_equal(hm_dns_name_table_find(&table, name_of(&entries[i])), expected_nodes[i]);
    }
    assert_int_equal(table.count, count);
    for (size_t at = 0; hm_dns_name_table_next(&table, &at); count--) {
    }
    assert_int_equal(count, 0);
    urcu_qsbr_barrier();
    hm_dns_name_table_fini(&table);
    hm_free(expected_nodes);
    hm_free(entries);
}

struct reading {
    struct hm_dns_name_table table;
    struct entry *entries;
    size_t ready; /* number of entries in the table */
    size_t missed;
};

static void *read_names(void *argument)
{
    struct reading *reading = argument;
    struct hm_random random;
    hm_random_init(&random, 2);
    urcu_qsbr_register_thread();
    for (size_t ready = 1; ready < NAMES;) {
        ready = __atomic_load_n(&reading->ready, __ATOMIC_ACQUIRE);
        const struct entry *entry = &reading->entries[hm_random_below(&random, ready)];
        struct hm_bytes names[] = {name_of(entry), {(const uint8_t *)"", 0}};
        hm_dns_name_table_prefetch(&reading->table, names, 2);
        reading->missed += hm_dns_name_table_find(&reading->table, names[0]) != &entry->node;
        urcu_qsbr_quiescent_state();
    }
    urcu_qsbr_unregister_thread();
    return NULL;
}

TEST(test_readers_find_every_name_while_the_table_grows)
{
    struct reading reading = {.entries = hm_alloc(NAMES, sizeof(struct entry))};
    pthread_t reader;
    hm_dns_name_table_init(&reading.table);
    for (unsigned i = 0; i < NAMES; i++) {
        name_entry(&reading.entries[i], i);
    }
    (void)hm_dns_name_table_put(&reading.table, &reading.entries[0].node);
    reading.ready = 1;
    assert_int_equal(pthread_create(&reader, NULL, read_names, &reading), 0);
    for (size_t i = 1; i < NAMES; i++) {
        assert_null(hm_dns_name_table_put(&reading.table, &reading.entries[i].node));
        __atomic_store_n(&reading.ready, i + 1, __ATOMIC_RELEASE);
    }
    urcu_qsbr_thread_offline();
    assert_int_equal(pthread_join(reader, NULL), 0);
    assert_int_equal(reading.missed, 0);
    urcu_qsbr_barrier();
    urcu_qsbr_thread_online();
    hm_dns_name_table_fini(&reading.table);
    hm_free(reading.entries);
}

int set_up_all(void **)
{
    urcu_qsbr_register_thread();
    return 0;
}

int tear_down_all(void **)
{
    urcu_qsbr_unregister_thread();
    return 0;
}
