/* Fuzzes the file of nginx's routing table. The loaded table must be valid, and must be
 * unchanged after it is written and read back.
 *
 * The first byte has the flags below. */
#include "core/base/assert.h"
#include "core/base/hash.h"
#include "ngx_hivemind/routing/load_balancer.h"
#include "ngx_hivemind/routing/site_rules.h"
#include "ngx_hivemind/routing/table_file_format.h"

#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

#define IS_REPAIRED 1u /* the checksums are corrected first */

struct fixture {
    struct hm_table table;
    struct hm_writer writer;
    struct hm_table_file file;
};

static void open_fixture(struct fixture *fixture, const char *path)
{
    *fixture = (struct fixture){.file.path = path};
    enum hm_status status = hm_table_create(&fixture->table);
    HM_ASSERT(status == HM_OK);
    status = hm_writer_open(&fixture->writer, &fixture->table);
    HM_ASSERT(status == HM_OK);
}

static void close_fixture(struct fixture *fixture)
{
    hm_table_file_close(&fixture->file);
    hm_writer_close(&fixture->writer);
    hm_table_close(&fixture->table);
}

static void put_sum(uint8_t *at, size_t size)
{
    uint32_t sum = hm_crc32c(0, (struct hm_bytes){at + sizeof sum, size - sizeof sum});
    memcpy(at, &sum, sizeof sum);
}

/* Each route has its size in the second word. */
static void repair_routes(uint8_t *at, size_t left)
{
    uint32_t size;
    while (left >= 2 * sizeof size) {
        memcpy(&size, at + sizeof size, sizeof size);
        if (size < 2 * sizeof size || size > left) {
            return;
        }
        put_sum(at, size);
        at += size;
        left -= size;
    }
}

static void make_file(unsigned kind, struct hm_bytes bytes, struct hm_buf *out)
{
    hm_buf_append_text(out, "hmtable3");
    hm_put_u64(out, 0);
    hm_buf_append(out, bytes.data, bytes.size);
    if (kind & IS_REPAIRED) {
        repair_routes(out->data + 16, out->size - 16);
    }
}

/* Chooses endpoints of a service in every way that uses the route's index. */
static void use_service(const struct hm_table *table, const struct hm_route *route)
{
    static struct hm_failure_cache known;
    static struct hm_balance balance;
    struct hm_balance_target targets[] = {{.site = 7},
                                          {.tag = hm_pool_of_tag(hm_bytes_of_text("v1"))},
                                          {.hash_key = route->size},
                                          {.cookies = {route->size}, .cookie_count = 1}};
    struct hm_bytes name = hm_route_name(route);
    hm_balance_init(&balance, &known, 1);
    HM_EACH(targets, HM_COUNT(targets), target) {
        struct hm_balance_tries tries = {0};
        struct hm_table_endpoint endpoint;
        while (hm_name_set(&target->service, (const char *)name.data, name.size) &&
               hm_balance_choose(&balance, table, target, &tries, 1, &endpoint) == HM_OK) {
        }
    }
}

static bool check_header(void *, const struct hm_response_header *header)
{
    HM_ASSERT(header->name.size > 0);
    HM_ASSERT(!HM_FIND(header->value.data, header->value.size, byte, *byte == '\n'));
    return true;
}

/* Looks up the options of each prefix of a site, as a worker does. */
static void use_site(const struct hm_table *table, const struct hm_route *route)
{
    static struct hm_site site;
    site.name_size = 0; /* clears the cache, because every input has a new table */
    const struct hm_site_declaration *rules =
        &hm_site_find(table, HM_ROUTE_VHOST, hm_route_name(route), &site)->declaration;
    HM_ASSERT(site.has_login == hm_site_has_login(rules));
    HM_EACH(rules->routes, rules->routes_count, one) {
        (void)hm_site_find_login(rules, one->prefix);
        (void)hm_site_find_redirect(rules, one->prefix);
        (void)hm_site_visit_headers(rules, one->prefix, check_header, NULL);
    }
}

/* Checks that every route can be found by name and decoded. Returns the number of routes. */
static size_t check_routes(const struct hm_table *table, const struct hm_table *other)
{
    struct hm_table_reader reading, other_reading;
    struct hm_route route, same;
    struct hm_route_key key;
    uint64_t cursor = 0;
    size_t count = 0;
    bool begun = hm_table_begin(table, &reading) && hm_table_begin(other, &other_reading);
    HM_ASSERT(begun);
    for (; hm_table_next(&reading, &cursor, &route); count++) {
        struct hm_table_endpoint endpoint;
        HM_ASSERT(hm_route_has_valid_checksum(&route) && !route.gone);
        HM_ASSERT(hm_route_key_set(&key, route.kind, hm_route_name(&route)));
        HM_ASSERT(hm_table_find(&other_reading, &key, &same) && same.size == route.size &&
                  memcmp(same.data, route.data, route.size) == 0);
        for (uint32_t i = 0; i < route.endpoint_count; i++) {
            (void)hm_route_endpoint(&route, i, &endpoint);
        }
        (void)hm_route_service(&route);
        if (route.kind == HM_ROUTE_SERVICE) {
            use_service(table, &route);
        } else if (route.kind == HM_ROUTE_VHOST) {
            use_site(table, &route);
        }
    }
    return count;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static char path[64];
    struct hm_buf content = {0};
    struct fixture read, again;
    if (size < 5) {
        return 0;
    }
    make_file(data[0], (struct hm_bytes){data + 1, size - 1}, &content);
    snprintf(path, sizeof path, "/dev/shm/hm-fuzz-table-%d", (int)getpid());
    int fd = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    HM_ASSERT(fd >= 0 && write(fd, content.data, content.size) == (ssize_t)content.size);
    close(fd);
    open_fixture(&read, path);
    open_fixture(&again, path);
    (void)!hm_table_file_read(&read.file, &read.writer);
    hm_table_file_collect(&read.file, &read.writer);
    enum hm_status status = hm_table_file_write(&read.file);
    HM_ASSERT(status == HM_OK);
    status = hm_table_file_read(&again.file, &again.writer);
    HM_ASSERT(status == HM_OK);
    HM_ASSERT(check_routes(&read.table, &again.table) == check_routes(&again.table, &read.table));
    close_fixture(&again);
    close_fixture(&read);
    unlink(path);
    hm_buf_fini(&content);
    return 0;
}
