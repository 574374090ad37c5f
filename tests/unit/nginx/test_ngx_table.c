/* Tests nginx's routing table: its content, the single writer, readers in other processes,
 * writer crashes, memory exhaustion, hostile bytes, and the file that persists the table across
 * restarts. */
#include "core/base/random.h"
#include "ngx_hivemind/routing/load_balancer.h"
#include "ngx_hivemind/routing/table_file_format.h"
#include "ngx_hivemind/routing/table_json.h"
#include "tests/unit/nginx/ngx_table.h"

#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

struct fixture {
    char dir[64];
    char path[80];
    struct hm_table table;
    struct hm_writer writer;
};

static int set_up(void **state)
{
    struct fixture *fixture = calloc(1, sizeof *fixture);
    snprintf(fixture->dir, sizeof fixture->dir, "/tmp/hm-table-XXXXXX");
    assert_non_null(mkdtemp(fixture->dir));
    snprintf(fixture->path, sizeof fixture->path, "%s/table", fixture->dir);
    assert_int_equal(hm_table_create(&fixture->table), HM_OK);
    assert_int_equal(hm_writer_open(&fixture->writer, &fixture->table), HM_OK);
    *state = fixture;
    return 0;
}

static int tear_down(void **state)
{
    struct fixture *fixture = *state;
    hm_writer_close(&fixture->writer);
    hm_table_close(&fixture->table);
    unlink(fixture->path);
    assert_int_equal(rmdir(fixture->dir), 0); /* nothing else was left there */
    free(fixture);
    return 0;
}

/* Opens a new writer, as after the previous writer's process has exited. */
static void next_writer(struct fixture *fixture)
{
    hm_writer_close(&fixture->writer);
    assert_int_equal(hm_writer_open(&fixture->writer, &fixture->table), HM_OK);
}

static enum hm_status put_many(struct hm_writer *writer, const char *name, uint32_t count,
                               uint32_t weight)
{
    struct hm_route_draft draft = {0};
    for (uint32_t i = 0; i < count; i++) {
        struct hm_table_endpoint endpoint = {
            .addr = {.family = 4, .ip = {10, 0, (uint8_t)(i >> 8), (uint8_t)i}, .port = 80},
            .weight = weight};
        hm_route_draft_add(&draft, &endpoint, NULL, 0);
    }
    return put_service(writer, name, &draft);
}

TEST(readers_see_the_written_routes, set_up, tear_down)
{
    struct fixture *fixture = *test_state;
    struct hm_route_draft draft = {0};
    struct hm_route web, route;
    struct hm_table_endpoint endpoint;
    char text[HM_ADDR_TEXT_BYTES];
    draft_endpoint(&draft, "10.0.0.1:80", 1, HM_TABLE_DRAINING);
    draft_endpoint(&draft, "10.0.0.2:80", 70000, HM_TABLE_SUSPECT);
    draft_endpoint(&draft, "[2001:db8::1]:8080", 0, HM_TABLE_PASSING);
    assert_int_equal(put_service(&fixture->writer, "web", &draft), HM_OK);
    draft_endpoint(&draft, "10.0.0.3:80", 5, HM_TABLE_SUSPECT);
    draft_endpoint(&draft, "10.0.0.3:80", 6, HM_TABLE_PASSING); /* the later duplicate wins */
    assert_int_equal(put_service(&fixture->writer, "Api", &draft), HM_OK);
    put_vhost(&fixture->writer, "Shop.Example", "web");

    assert_true(find_route(&fixture->table, HM_ROUTE_VHOST, "shop.EXAMPLE", &route));
    struct hm_name service = hm_route_service(&route);
    assert_true(hm_name_is(&service, "web"));
    assert_true(find_route(&fixture->table, HM_ROUTE_SERVICE, "WEB", &web));
    assert_int_equal(web.counts[HM_TABLE_PASSING], 1);
    assert_int_equal(web.counts[HM_TABLE_SUSPECT], 1);
    assert_int_equal(web.counts[HM_TABLE_DRAINING], 1);
    assert_true(hm_route_endpoint(&web, 0, &endpoint));
    assert_string_equal(hm_addr_format(&endpoint.addr, text), "[2001:db8::1]:8080");
    assert_int_equal(endpoint.weight, 1);
    assert_true(hm_route_endpoint(&web, 1, &endpoint));
    assert_int_equal(endpoint.weight, HM_TABLE_WEIGHT_MAX);
    assert_true(find_route(&fixture->table, HM_ROUTE_SERVICE, "api", &route));
    assert_int_equal(route.weights[HM_TABLE_PASSING], 6);
    assert_int_equal(route.counts[HM_TABLE_SUSPECT], 0);
    assert_true(hm_bytes_equal(hm_route_name(&route), hm_bytes_of_text("Api")));
    assert_false(find_route(&fixture->table, HM_ROUTE_SERVICE, "shop.example", &route));

    struct hm_route_key key = key_of(HM_ROUTE_SERVICE, "aPI");
    hm_writer_remove(&fixture->writer, &key);
    assert_false(find_route(&fixture->table, HM_ROUTE_SERVICE, "api", &route));
    assert_true(find_route(&fixture->table, HM_ROUTE_SERVICE, "web", &route));
}

TEST(every_endpoint_of_a_large_service_is_found, set_up, tear_down)
{
    struct fixture *fixture = *test_state;
    static struct hm_table_endpoint endpoints[500];
    struct hm_route_draft draft = {0};
    struct hm_random random;
    struct hm_route route;
    hm_random_init(&random, 1);
    for (uint16_t i = 0; i < HM_COUNT(endpoints); i++) {
        struct hm_addr addr = {.family = i % 2 ? 6 : 4, .port = (uint16_t)(1000 - i)};
        addr.ip[hm_random_below(&random, hm_addr_ip_bytes(&addr))] = (uint8_t)(1 + i % 5 * 60);
        endpoints[i] = (struct hm_table_endpoint){.addr = addr, .state = i % HM_TABLE_STATES};
        hm_route_draft_add(&draft, &endpoints[i], NULL, 0);
    }
    assert_int_equal(put_service(&fixture->writer, "web", &draft), HM_OK);
    assert_true(find_route(&fixture->table, HM_ROUTE_SERVICE, "web", &route));
    HM_EACH(endpoints, HM_COUNT(endpoints), endpoint) {
        struct hm_table_endpoint found;
        assert_true(hm_route_find(&route, &endpoint->addr, &found));
        assert_int_equal(found.state, endpoint->state);
    }
}

TEST(a_reader_notices_that_it_was_overtaken, set_up, tear_down)
{
    struct fixture *fixture = *test_state;
    struct hm_table_reader reading;
    put_many(&fixture->writer, "web", 10, 1);
    assert_true(hm_table_begin(&fixture->table, &reading));
    put_many(&fixture->writer, "web", 10, 2); /* written next to the old version */
    assert_true(hm_table_end(&reading));
    put_many(&fixture->writer, "web", 10, 3); /* overwrites the first version */
    assert_false(hm_table_end(&reading));
}

TEST(the_cost_of_a_change_is_proportional_to_its_size, set_up, tear_down)
{
    struct fixture *fixture = *test_state;
    char name[16];
    for (int i = 0; i < 2000; i++) {
        snprintf(name, sizeof name, "s%d", i);
        assert_int_equal(put_many(&fixture->writer, name, 50, 1), HM_OK);
    }
    uint64_t bytes = hm_table_details(&fixture->table).bytes;
    hm_route_keys_fini(&fixture->writer.changes);
    put_many(&fixture->writer, "s700", 50, 1);
    assert_int_equal(fixture->writer.changes.count, 0); /* the same again */
    put_many(&fixture->writer, "s700", 50, 2);
    assert_int_equal(fixture->writer.changes.count, 1);
    for (uint32_t i = 0; i < 20000; i++) {
        snprintf(name, sizeof name, "s%u", i % 50);
        assert_int_equal(put_many(&fixture->writer, name, 40 + i % 20, 1), HM_OK);
        hm_route_keys_fini(&fixture->writer.changes);
    }
    for (uint32_t i = 0; i < 20000; i++) { /* names that come and go */
        snprintf(name, sizeof name, "t%u", i);
        struct hm_route_key key = key_of(HM_ROUTE_SERVICE, name);
        assert_int_equal(put_many(&fixture->writer, name, 1, 1), HM_OK);
        hm_writer_remove(&fixture->writer, &key);
        hm_route_keys_fini(&fixture->writer.changes);
    }
    assert_in_range(hm_table_details(&fixture->table).bytes, bytes, bytes + (1 << 20));
}

/* A full table still accepts removals, and changes that need no more space. */
TEST(a_full_table_accepts_removals, set_up, tear_down)
{
    struct fixture *fixture = *test_state;
    struct hm_route route;
    char name[16];
    int count = 0;
    fixture->table.map_bytes = 1 << 20;
    do {
        snprintf(name, sizeof name, "s%d", count++);
    } while (put_many(&fixture->writer, name, 50, 1) == HM_OK);
    assert_in_range(count, 200, 1000);
    assert_int_equal(put_many(&fixture->writer, "s1", 5000, 1), HM_FULL);
    assert_true(find_route(&fixture->table, HM_ROUTE_SERVICE, "s1", &route));
    assert_int_equal(route.endpoint_count, 50);
    for (int i = 0; i < count - 1; i++) {
        snprintf(name, sizeof name, "s%d", i);
        assert_int_equal(put_many(&fixture->writer, name, 49, 2), HM_OK);
        assert_true(find_route(&fixture->table, HM_ROUTE_SERVICE, name, &route));
        assert_int_equal(route.endpoint_count, 49);
    }
    for (int i = 0; i < count / 2; i++) {
        snprintf(name, sizeof name, "s%d", i);
        struct hm_route_key key = key_of(HM_ROUTE_SERVICE, name);
        hm_writer_remove(&fixture->writer, &key);
        assert_false(find_route(&fixture->table, HM_ROUTE_SERVICE, name, &route));
    }
    assert_int_equal(put_many(&fixture->writer, "new", 50, 1), HM_OK);
    next_writer(fixture); /* finds the same free space */
    assert_int_equal(put_many(&fixture->writer, "newer", 50, 1), HM_OK);
    assert_true(find_route(&fixture->table, HM_ROUTE_SERVICE, "new", &route));
}

TEST(only_one_process_can_write, set_up, tear_down)
{
    struct fixture *fixture = *test_state;
    int status;
    pid_t pid = fork();
    if (pid == 0) {
        struct hm_writer writer;
        _exit(hm_writer_open(&writer, &fixture->table) == HM_BUSY ? 0 : 1);
    }
    assert_int_equal(waitpid(pid, &status, 0), pid);
    assert_int_equal(status, 0);
}

/* nginx workers inherit the mapping from a process that has closed its writer. */
TEST(readers_cannot_write, set_up, tear_down)
{
    struct fixture *fixture = *test_state;
    assert_int_equal(put_many(&fixture->writer, "web", 3, 1), HM_OK);
    hm_writer_close(&fixture->writer);
    const struct hm_table *table = &fixture->table;
    assert_int_equal(mprotect(table->map, table->map_bytes, PROT_READ | PROT_WRITE), -1);
    next_writer(fixture);
    assert_int_equal(put_many(&fixture->writer, "web", 4, 1), HM_OK);
}

/* ---- readers beside a writer in another process ---- */

/* Encodes the round in every endpoint of "web" and in their count, so that a torn read is
 * detected. */
static void put_round(struct hm_writer *writer, uint32_t round)
{
    char name[16];
    assert_int_equal(put_many(writer, "web", 200 + round % 90, round % 1000 + 1), HM_OK);
    snprintf(name, sizeof name, "other-%u", round % 50);
    assert_int_equal(put_many(writer, name, round % 300, 1), HM_OK);
    hm_route_keys_fini(&writer->changes);
}

/* Returns 0 for a consistent read, 1 if the table could not be read, and 2 for a torn read. */
static int check_round(const struct hm_table *table)
{
    struct hm_table_reader reading;
    struct hm_route_key key = key_of(HM_ROUTE_SERVICE, "web");
    for (int attempt = 0; attempt < HM_TABLE_ATTEMPTS * 10; attempt++) {
        struct hm_route route = {0};
        assert_true(hm_table_begin(table, &reading));
        bool is_consistent = hm_table_find(&reading, &key, &route);
        uint32_t count = route.counts[HM_TABLE_PASSING];
        uint32_t weight = count ? route.weights[HM_TABLE_PASSING] / count : 0;
        for (uint32_t i = 0; is_consistent && i < count; i++) {
            struct hm_table_endpoint endpoint;
            is_consistent = hm_route_endpoint(&route, i, &endpoint) && endpoint.weight == weight &&
                            endpoint.addr.ip[3] == (uint8_t)i;
        }
        if (hm_table_end(&reading)) {
            return is_consistent && count >= 200 ? 0 : 2;
        }
    }
    return 1;
}

/* Starts a process that writes until it is killed, and signals through a pipe that it has
 * started. */
static pid_t start_writer(const struct hm_table *table, int *begun)
{
    int ends[2];
    assert_int_equal(pipe(ends), 0);
    pid_t pid = fork();
    if (pid == 0) {
        struct hm_table own = *table;
        struct hm_writer writer;
        if (hm_writer_open(&writer, &own) != HM_OK) {
            _exit(1);
        }
        for (uint32_t round = 1;; round++) {
            put_round(&writer, round);
            if (round == 2 && write(ends[1], "", 1) != 1) {
                _exit(1);
            }
        }
    }
    close(ends[1]);
    *begun = ends[0];
    return pid;
}

static void wait_for(int begun)
{
    char byte;
    assert_int_equal(read(begun, &byte, 1), 1);
    close(begun);
}

TEST(readers_never_see_a_mixture, set_up, tear_down)
{
    struct fixture *fixture = *test_state;
    int begun, result = 0;
    hm_writer_close(&fixture->writer);
    pid_t writer = start_writer(&fixture->table, &begun);
    wait_for(begun);
    for (int i = 0; i < 20000 && result == 0; i++) {
        result = check_round(&fixture->table);
    }
    kill(writer, SIGKILL);
    waitpid(writer, NULL, 0);
    assert_int_equal(result, 0);
}

TEST(a_killed_writer_blocks_no_reader, set_up, tear_down)
{
    struct fixture *fixture = *test_state;
    struct hm_random random;
    hm_random_init(&random, 1);
    hm_writer_close(&fixture->writer);
    for (int i = 0; i < 100; i++) {
        int begun;
        pid_t writer = start_writer(&fixture->table, &begun);
        wait_for(begun);
        for (uint64_t reads = hm_random_below(&random, 40); reads; reads--) {
            assert_int_equal(check_round(&fixture->table), 0);
        }
        kill(writer, SIGKILL);
        waitpid(writer, NULL, 0);
        assert_int_equal(check_round(&fixture->table), 0);
    }
    assert_in_range(hm_table_details(&fixture->table).bytes, 0, 8 << 20); /* no memory has leaked */
}

/* Performs every kind of lookup that a worker does. */
static void use(const struct hm_table *table, struct hm_balance *balance)
{
    struct hm_balance_target target = {.service = hm_name_of("web")};
    struct hm_table_endpoint endpoint;
    struct hm_buf out = {0};
    (void)!hm_balance_choose(balance, table, &target, &(struct hm_balance_tries){0}, 0, &endpoint);
    (void)!hm_balance_find_site(table, hm_bytes_of_text("shop.example"), &target);
    (void)!hm_balance_choose(balance, table, &target, &(struct hm_balance_tries){0}, 0, &endpoint);
    target.tag = hm_pool_of_tag(hm_bytes_of_text("v1"));
    target.hash_key = 1;
    target.cookie_count = 1;
    (void)!hm_balance_choose(balance, table, &target, &(struct hm_balance_tries){0}, 0, &endpoint);
    (void)!hm_table_json(table, &out, &(bool){false});
    hm_buf_fini(&out);
}

/* Simulates the arbitrary bytes that a reader may see when the writer overtakes it. */
TEST(readers_survive_arbitrary_bytes, set_up, tear_down)
{
    struct fixture *fixture = *test_state;
    struct hm_random random;
    struct hm_balance *balance = calloc(1, sizeof *balance);
    hm_balance_init(balance, calloc(1, sizeof *balance->known), 1);
    hm_random_init(&random, 2);
    const uint32_t sites[] = {hm_route_site(hm_bytes_of_text("shop.example")), 1};
    const uint64_t tags[] = {hm_pool_of_tag(hm_bytes_of_text("v1")),
                             hm_pool_of_tag(hm_bytes_of_text("v2"))};
    const struct hm_pool_share shares[] = {{tags[0], 0}, {tags[1], 100}};
    struct hm_route_draft draft = {.shares = shares, .share_count = HM_COUNT(shares)};
    for (uint8_t i = 0; i < 20; i++) {
        struct hm_table_endpoint endpoint = {
            .addr = {.family = 4, .ip = {10, 0, 0, i}, .port = 80},
            .required = i % 7 ? 0 : HM_SITE_DECLARED,
            .sites = {(const uint8_t *)&sites[i % 3 != 0], i % 5 ? sizeof *sites : 0}};
        hm_route_draft_add(&draft, &endpoint, &tags[i % 2], 1);
    }
    assert_int_equal(put_service(&fixture->writer, "web", &draft), HM_OK);
    put_vhost(&fixture->writer, "shop.example", "web");
    size_t used = fixture->writer.end;
    uint32_t *words = (uint32_t *)(void *)fixture->table.map;
    uint32_t values[] = {0, 1, UINT32_MAX, UINT32_MAX - 1, 0x80000000u, 65, (uint32_t)used};
    uint8_t *saved = malloc(used);
    memcpy(saved, words, used);
    for (size_t i = 2; i < used / 4; i += i == 8 ? 1016 : 1) { /* the size is never rewritten */
        for (size_t j = 0; j < sizeof values / sizeof *values; j++) {
            words[i] = values[j];
            use(&fixture->table, balance);
        }
        memcpy(words, saved, used);
    }
    for (int i = 0; i < 2000; i++) {
        for (int j = 0; j < 5; j++) {
            words[1024 + hm_random_below(&random, used / 4 - 1024)] =
                (uint32_t)hm_random_below(&random, 300);
        }
        use(&fixture->table, balance);
        memcpy(words, saved, used);
    }
    free(saved);
    free(balance->known);
    free(balance);
}

TEST(reports_as_json, set_up, tear_down)
{
    struct fixture *fixture = *test_state;
    struct hm_buf out = {0};
    struct hm_route_draft draft = {0};
    draft_endpoint(&draft, "10.0.0.1:80", 2, HM_TABLE_SUSPECT);
    assert_int_equal(put_service(&fixture->writer, "w\"b\n", &draft), HM_OK);
    put_vhost(&fixture->writer, "shop.example", "web");
    bool is_complete;
    assert_int_equal(hm_table_json(&fixture->table, &out, &is_complete), HM_OK);
    assert_int_equal(is_complete, hm_table_details(&fixture->table).is_complete);
    hm_buf_append(&out, "", 1);
    assert_non_null(strstr((char *)out.data, "{\"generation\":2,\"complete\":false,"));
    assert_non_null(strstr((char *)out.data,
                           "\"services\":[{\"name\":\"w\\\"b\\u000a\",\"passing\":0,"
                           "\"suspect\":1,\"draining\":0,\"endpoints\":[{\"address\":"
                           "\"10.0.0.1:80\",\"host\":\"host-1\",\"weight\":2,"
                           "\"state\":\"suspect\"}]}]"));
    assert_non_null(
        strstr((char *)out.data, "\"vhosts\":[{\"name\":\"shop.example\",\"service\":\"web\"}]}"));
    hm_buf_fini(&out);
}

/* ---- its file ---- */

static enum hm_status write_file(struct hm_table_file *file, struct hm_writer *writer)
{
    hm_table_file_collect(file, writer);
    return hm_table_file_write(file);
}

/* Reads the file as a newly started process would. */
static enum hm_status read_file(const struct fixture *fixture, const char *service,
                                uint32_t *endpoints, bool *is_complete)
{
    struct hm_table table;
    struct hm_writer writer;
    struct hm_route route = {0};
    struct hm_table_file file = {.path = fixture->path};
    assert_int_equal(hm_table_create(&table), HM_OK);
    assert_int_equal(hm_writer_open(&writer, &table), HM_OK);
    enum hm_status status = hm_table_file_read(&file, &writer);
    *endpoints = find_route(&table, HM_ROUTE_SERVICE, service, &route) ? route.endpoint_count : 0;
    *is_complete = hm_table_details(&table).is_complete;
    hm_table_file_close(&file);
    hm_writer_close(&writer);
    hm_table_close(&table);
    return status;
}

TEST(the_file_has_the_last_change, set_up, tear_down)
{
    struct fixture *fixture = *test_state;
    struct hm_table_file file = {.path = fixture->path}, follower = file;
    struct hm_table other;
    struct hm_writer follows;
    struct hm_route route;
    uint32_t count;
    bool is_complete;
    assert_int_equal(hm_table_create(&other), HM_OK);
    assert_int_equal(hm_writer_open(&follows, &other), HM_OK);
    assert_int_equal(read_file(fixture, "web", &count, &is_complete), HM_NOT_FOUND);
    for (uint32_t round = 1; round < 400; round++) { /* through several files */
        put_many(&fixture->writer, "web", round, 1);
        put_vhost(&fixture->writer, round % 2 ? "odd.example" : "even.example", "web");
        struct hm_route_key key =
            key_of(HM_ROUTE_VHOST, round % 2 ? "even.example" : "odd.example");
        hm_writer_remove(&fixture->writer, &key);
        assert_int_equal(write_file(&file, &fixture->writer), HM_OK);
        if (round % 50 == 0) {
            assert_int_equal(read_file(fixture, "web", &count, &is_complete), HM_OK);
            assert_int_equal(count, round);
            assert_true(is_complete);
        }
        if (round % 7 == 0) { /* a reader that follows the file */
            assert_int_equal(hm_table_file_read(&follower, &follows), HM_OK);
            assert_true(find_route(&other, HM_ROUTE_SERVICE, "web", &route));
            assert_int_equal(route.endpoint_count, round);
            assert_int_equal(find_route(&other, HM_ROUTE_VHOST, "odd.example", &route), round % 2);
            assert_int_equal(find_route(&other, HM_ROUTE_VHOST, "even.example", &route),
                             (round + 1) % 2);
        }
    }
    hm_table_file_close(&follower);
    hm_table_file_close(&file);
    hm_writer_close(&follows);
    hm_table_close(&other);
}

TEST(a_corrupt_file_yields_its_valid_entries, set_up, tear_down)
{
    struct fixture *fixture = *test_state;
    struct hm_table_file file = {.path = fixture->path};
    uint32_t count;
    bool is_complete;
    put_many(&fixture->writer, "web", 10, 1);
    assert_int_equal(write_file(&file, &fixture->writer), HM_OK);
    off_t size = (off_t)(16 + file.bytes);
    put_many(&fixture->writer, "web", 20, 1);
    assert_int_equal(write_file(&file, &fixture->writer), HM_OK);
    hm_table_file_close(&file);
    assert_int_equal(truncate(fixture->path, size + 100), 0); /* the power failed */
    assert_int_equal(read_file(fixture, "web", &count, &is_complete), HM_DAMAGED);
    assert_int_equal(count, 10);
    assert_true(is_complete);
    assert_int_equal(truncate(fixture->path, size - 4), 0);
    assert_int_equal(read_file(fixture, "web", &count, &is_complete), HM_DAMAGED);
    assert_false(is_complete);
    assert_int_equal(truncate(fixture->path, 5), 0);
    assert_int_equal(read_file(fixture, "web", &count, &is_complete), HM_DAMAGED);
    assert_int_equal(truncate(fixture->path, 1ll << 40), 0); /* all holes */
    assert_int_equal(read_file(fixture, "web", &count, &is_complete), HM_DAMAGED);
    int fd = open(fixture->path, O_WRONLY | O_TRUNC);
    assert_int_equal(write(fd, "hmtable9 and more", 17), 17);
    assert_int_equal(read_file(fixture, "web", &count, &is_complete), HM_STALE);
    assert_int_equal(pwrite(fd, "hmtable2", 8, 0), 8); /* release 1.3 */
    close(fd);
    assert_int_equal(read_file(fixture, "web", &count, &is_complete), HM_STALE);
    unlink(fixture->path);
    assert_int_equal(symlink("/etc/passwd", fixture->path), 0);
    assert_int_equal(read_file(fixture, "web", &count, &is_complete), HM_DENIED);
}

/* The table has its own shared memory, so file errors do not affect its readers. */
TEST(a_missing_directory_for_the_file_is_harmless, set_up, tear_down)
{
    struct fixture *fixture = *test_state;
    struct hm_table_file nowhere = {.path = "/nonexistent/table"}, full = {.path = "/dev/full"};
    struct hm_table_file file = {.path = fixture->path};
    struct hm_route route;
    uint32_t count;
    bool is_complete;
    put_many(&fixture->writer, "web", 10, 1);
    assert_int_not_equal(write_file(&nowhere, &fixture->writer), HM_OK);
    hm_table_file_close(&nowhere);
    put_many(&fixture->writer, "web", 12, 1);
    assert_int_equal(write_file(&file, &fixture->writer), HM_OK);
    full.writing = true; /* the disk fills while it is written */
    full.write_fd = open("/dev/full", O_WRONLY);
    put_many(&fixture->writer, "web", 13, 1);
    assert_int_equal(write_file(&full, &fixture->writer), HM_NO_SPACE);
    assert_false(full.writing);
    hm_table_file_close(&full);
    assert_int_equal(truncate(fixture->path, 0), 0);
    assert_true(find_route(&fixture->table, HM_ROUTE_SERVICE, "web", &route));
    assert_int_equal(route.endpoint_count, 13);
    hm_table_file_close(&file);
    assert_int_equal(write_file(&file, &fixture->writer), HM_OK); /* rewrites the whole table */
    assert_int_equal(read_file(fixture, "web", &count, &is_complete), HM_OK);
    assert_int_equal(count, 13);
    hm_table_file_close(&file);
    assert_int_not_equal(ftruncate(fixture->table.fd, 0), 0);
}

static bool has_domain(const struct hm_table *table, enum hm_route_kind kind, const char *name)
{
    struct hm_table_reader reading;
    struct hm_route route;
    assert_true(hm_table_begin(table, &reading));
    return hm_table_find_domain(&reading, kind, hm_bytes_of_text(name), &route);
}

/* A wildcard virtual host matches all names below its domain, as in nginx. A wildcard
 * certificate matches only one label, as in browsers (RFC 6125). */
TEST(wildcards_match_as_in_nginx_and_browsers, set_up, tear_down)
{
    struct fixture *fixture = *test_state;
    struct hm_buf route = {0};
    struct hm_route_key key = key_of(HM_ROUTE_CERTIFICATE, "*.shop.example");
    put_vhost(&fixture->writer, "*.shop.example", "web");
    const struct hm_name since = hm_name_of("1798000000000");
    hm_route_put_certificate(&route, &key, &since, hm_bytes_of_text("its text"));
    assert_int_equal(hm_writer_put(&fixture->writer, hm_buf_view(&route)), HM_OK);
    hm_buf_fini(&route);
    for (enum hm_route_kind kind = HM_ROUTE_VHOST; kind <= HM_ROUTE_CERTIFICATE; kind++) {
        assert_true(has_domain(&fixture->table, kind, "*.shop.example"));
        assert_true(has_domain(&fixture->table, kind, "a.Shop.example"));
        assert_false(has_domain(&fixture->table, kind, "shop.example"));
    }
    assert_true(has_domain(&fixture->table, HM_ROUTE_VHOST, "a.b.shop.example"));
    assert_false(has_domain(&fixture->table, HM_ROUTE_CERTIFICATE, "a.b.shop.example"));
    assert_false(has_domain(&fixture->table, HM_ROUTE_CERTIFICATE, "*.b.shop.example"));
    struct hm_table_reader reading;
    struct hm_route found;
    assert_true(hm_table_begin(&fixture->table, &reading) && hm_table_find(&reading, &key, &found));
    assert_memory_equal(hm_route_text(&found).data, "its text", strlen("its text"));
    assert_string_equal(hm_route_service(&found).text, since.text);
}
