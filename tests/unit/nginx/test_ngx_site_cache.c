/* Tests a worker's cache of parsed sites. */
#include "ngx_hivemind/routing/site_cache.h"
#include "ngx_hivemind/routing/table/table_writer.h"
#include "tests/unit/test.h"

#include <stdio.h>

/* Makes a list long enough for the cache of parsed lists. */
#define PADDING "2001:db8:1::/48,2001:db8:2::/48,2001:db8:3::/48,2001:db8:4::/48,"

struct worker {
    struct hm_table table;
    struct hm_writer writer;
    struct hm_site_cache cache;
    struct hm_parsed_allowlists lists;
};

struct site_name {
    char text[32];
};

static void start_worker(struct worker *worker)
{
    assert_int_equal(hm_table_create(&worker->table), HM_OK);
    assert_int_equal(hm_writer_open(&worker->writer, &worker->table), HM_OK);
    worker->cache = (struct hm_site_cache){.table = &worker->table, .kind = HM_ROUTE_VHOST};
}

static void worker_fini(struct worker *worker)
{
    hm_parsed_allowlists_fini(&worker->lists);
    hm_site_cache_fini(&worker->cache);
    hm_writer_close(&worker->writer);
    hm_table_close(&worker->table);
}

static struct site_name name_site(unsigned number)
{
    struct site_name name;
    (void)snprintf(name.text, sizeof name.text, "site-%u.example", number);
    return name;
}

/* The site admits only 192.0.2.CLIENT. */
static void put_site(struct worker *worker, unsigned number, const char *service, uint8_t client)
{
    HM_LOCAL(hm_buf, rules);
    HM_LOCAL(hm_buf, route);
    const struct hm_name service_name = hm_name_of(service);
    const struct site_name name = name_site(number);
    hm_buf_printf(&rules, "\ndeclared\nonly=" PADDING "192.0.2.%u", client);
    hm_route_put_vhost(&route, hm_bytes_of_text(name.text), &service_name, 0, hm_buf_view(&rules));
    assert_int_equal(hm_writer_put(&worker->writer, hm_buf_view(&route)), HM_OK);
}

static void remove_site(struct worker *worker, unsigned number)
{
    const struct site_name name = name_site(number);
    struct hm_route_key key;
    assert_true(hm_route_key_set(&key, HM_ROUTE_VHOST, hm_bytes_of_text(name.text)));
    hm_writer_remove(&worker->writer, &key);
}

static const struct hm_site *find_site(struct worker *worker, unsigned number)
{
    const struct site_name name = name_site(number);
    return hm_site_cache_find(&worker->cache, hm_bytes_of_text(name.text));
}

static bool admits(struct worker *worker, const struct hm_site *site, uint8_t client)
{
    const struct hm_addr addr = {.family = 4, .ip = {192, 0, 2, client}};
    return hm_site_allows(&worker->lists, site, nullptr, &addr, false);
}

TEST(every_lookup_has_the_current_rules_with_more_sites_than_entries)
{
    HM_LOCAL(worker, worker);
    start_worker(&worker);
    uint8_t clients[HM_CACHED_SITES_MAX + 200] = {}; /* 0: the site does not exist */
    uint32_t random = 1;
    for (unsigned step = 0; step < 40'000; step++) {
        random = random * 1'664'525u + 1'013'904'223u;
        const unsigned number = (unsigned)((random >> 16) % HM_COUNT(clients));
        if (step % 7 == 0) {
            clients[number] = (uint8_t)((random >> 8) % 16);
            if (clients[number]) {
                put_site(&worker, number, "web", clients[number]);
            } else {
                remove_site(&worker, number);
            }
        }
        const struct hm_site *site = find_site(&worker, number);
        assert_int_equal(site->status, clients[number] ? HM_OK : HM_NOT_FOUND);
        if (clients[number]) {
            assert_true(admits(&worker, site, clients[number]));
            assert_false(admits(&worker, site, (uint8_t)(clients[number] + 1)));
        }
        hm_site_cache_collect(&worker.cache);
    }
    assert_in_range(worker.cache.index.used, HM_CACHED_SITES_MAX - 20, HM_CACHED_SITES_MAX);
}

TEST(unchanged_rules_are_not_parsed_again)
{
    HM_LOCAL(worker, worker);
    start_worker(&worker);
    put_site(&worker, 1, "web", 1);
    const struct hm_site *site = find_site(&worker, 1);
    put_site(&worker, 2, "web", 2);
    put_site(&worker, 1, "shop", 1);
    assert_int_equal(find_site(&worker, 2)->status, HM_OK);
    assert_ptr_equal(find_site(&worker, 1), site);
    assert_string_equal(site->declaration.service.text, "shop");
}

TEST(unknown_names_displace_no_site)
{
    HM_LOCAL(worker, worker);
    start_worker(&worker);
    put_site(&worker, 0, "web", 1);
    const struct hm_site *site = find_site(&worker, 0);
    for (unsigned number = 1; number < 2 * HM_CACHED_SITES_MAX; number++) {
        assert_int_equal(find_site(&worker, number)->status, HM_NOT_FOUND);
    }
    assert_ptr_equal(find_site(&worker, 0), site);
}

TEST(a_result_keeps_its_rules_until_the_collection)
{
    HM_LOCAL(worker, worker);
    start_worker(&worker);
    put_site(&worker, 1, "web", 1);
    const struct hm_site *before = find_site(&worker, 1);
    put_site(&worker, 1, "web", 2);
    assert_false(admits(&worker, find_site(&worker, 1), 1));
    assert_true(admits(&worker, before, 1));
}

TEST(an_unreadable_table_denies_all_clients_and_is_not_cached)
{
    HM_LOCAL(worker, worker);
    start_worker(&worker);
    put_site(&worker, 1, "web", 1);
    assert_true(admits(&worker, find_site(&worker, 1), 1));
    worker.cache.table = &(struct hm_table){};
    assert_int_equal(find_site(&worker, 1)->status, HM_BUSY);
    assert_false(admits(&worker, find_site(&worker, 1), 1));
    assert_int_equal(worker.cache.index.used, 0);
    worker.cache.table = &worker.table;
    assert_true(admits(&worker, find_site(&worker, 1), 1));
}
