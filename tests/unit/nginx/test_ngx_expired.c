/* Tests which saved services nginx loads after a boot. */
#include "ngx_hivemind/routing/table_file_format.h"
#include "tests/unit/nginx/ngx_table.h"

#include <stdlib.h>
#include <unistd.h>

enum : uint32_t { FIXED, FIRST_BOOT, SECOND_BOOT };

struct saved {
    char path[32];
    struct hm_table table;
    struct hm_writer writer;
    struct hm_table_file file;
};

static void open_saved(struct saved *saved)
{
    *saved = (struct saved){.path = "/tmp/hivemind-expired-XXXXXX"};
    assert_int_equal(close(mkstemp(saved->path)), 0);
    saved->file.path = saved->path;
    assert_int_equal(hm_table_create(&saved->table), HM_OK);
    assert_int_equal(hm_writer_open(&saved->writer, &saved->table), HM_OK);
}

static void close_saved(struct saved *saved)
{
    hm_table_file_close(&saved->file);
    hm_writer_close(&saved->writer);
    hm_table_close(&saved->table);
    assert_int_equal(unlink(saved->path), 0);
}

static void put_instance(struct saved *saved, const char *service, const char *host, uint32_t boot)
{
    struct hm_route_draft draft = {};
    struct hm_table_endpoint endpoint = {.weight = 1, .boot = boot, .host = hm_name_of(host)};
    assert_true(hm_addr_parse("10.0.0.1", 32768, &endpoint.addr));
    hm_route_draft_add(&draft, &endpoint, nullptr, 0);
    assert_int_equal(put_service(&saved->writer, service, &draft), HM_OK);
}

static void put_site(struct saved *saved, const char *service, const char *rules)
{
    HM_LOCAL(hm_buf, route);
    const struct hm_name name = hm_name_of(service);
    hm_route_put_vhost(&route, hm_bytes_of_text("site.example"), &name, 0, hm_bytes_of_text(rules));
    assert_int_equal(hm_writer_put(&saved->writer, hm_buf_view(&route)), HM_OK);
}

/* Saves the changes, and checks which of the services shop, wiki and blog a new nginx loads. */
static void expect_loaded(struct saved *saved, uint32_t boot, const char *expected)
{
    static const char *const services[] = {"shop", "wiki", "blog"};
    struct hm_table table;
    struct hm_writer writer;
    struct hm_table_file file = {.path = saved->path, .boot = boot};
    HM_LOCAL(hm_buf, loaded);
    hm_table_file_collect(&saved->file, &saved->writer);
    assert_int_equal(hm_table_file_write(&saved->file), HM_OK);
    assert_int_equal(hm_table_create(&table), HM_OK);
    assert_int_equal(hm_writer_open(&writer, &table), HM_OK);
    assert_int_equal(hm_table_file_read(&file, &writer), HM_OK);
    HM_EACH(services, HM_COUNT(services), service) {
        const struct hm_route_key key = key_of(HM_ROUTE_SERVICE, *service);
        struct hm_route route;
        if (find_route(&table, HM_ROUTE_SERVICE, *service, &route)) {
            bool has_only_pause = route.endpoint_count == 0 && hm_route_is_paused(&route);
            hm_buf_printf(&loaded, "%s%s ", *service, has_only_pause ? "[paused]" : "");
        }
        if (hm_route_keys_find(&file.withheld, &key) != HM_INDEX_END) {
            hm_buf_printf(&loaded, "(%s) ", *service);
        }
    }
    assert_string_equal(hm_buf_text(&loaded), expected);
    assert_true(hm_table_details(&table).is_complete);
    hm_table_file_close(&file);
    hm_writer_close(&writer);
    hm_table_close(&table);
}

TEST(a_withheld_service_stays_paused)
{
    struct saved saved;
    open_saved(&saved);
    struct hm_route_draft draft = {.rules = hm_bytes_of_text("\n" HM_RULE_PAUSE "5000 - ")};
    struct hm_table_endpoint endpoint = {.weight = 1, .boot = FIRST_BOOT, .host = hm_name_of("a")};
    assert_true(hm_addr_parse("10.0.0.1", 32768, &endpoint.addr));
    hm_route_draft_add(&draft, &endpoint, nullptr, 0);
    assert_int_equal(put_service(&saved.writer, "wiki", &draft), HM_OK);
    put_site(&saved, "wiki", "\ndeclared\nonly=10.0.0.0/8");
    expect_loaded(&saved, SECOND_BOOT, "wiki[paused] (wiki) ");
    close_saved(&saved);
}

TEST(every_kind_of_restriction_withholds_the_containers_of_its_host)
{
    static const struct {
        const char *service;
        const char *rules;
        const char *loaded;
    } rows[] = {
        {"wiki", "", "shop wiki blog "},
        {"wiki", "\ndeclared\nonly=10.0.0.0/8", "(shop) (wiki) blog "},
        {"wiki", "\ndeclared\nlogin=sso /check ", "(shop) (wiki) blog "},
        {"wiki", "\ndeclared\nrestrict=/admin 10.0.0.0/8", "(shop) (wiki) blog "},
        {"wiki", "\ndeclared\nexempt=/admin\nlogin=sso /check ", "(shop) (wiki) blog "},
        {"blog", "\ndeclared\nroute=/wiki=wiki\nrestrict=/wiki 10.0.0.0/8", "(shop) (wiki) blog "},
        {"other", "\ndeclared\nonly=10.0.0.0/8\nroute=/wiki=wiki", "(shop) (wiki) blog "},
        {"wiki", "\ndeclared\nroute=/admin=other\nrestrict=/admin 10.0.0.0/8", "shop wiki blog "},
        {"wiki", "\ndeclared\nroute=/blog=blog\ntimeout=1000", "shop wiki blog "},
    };
    struct saved saved;
    open_saved(&saved);
    put_instance(&saved, "shop", "h1", FIRST_BOOT);
    put_instance(&saved, "wiki", "H1", FIRST_BOOT);
    put_instance(&saved, "blog", "h2", FIRST_BOOT);
    HM_EACH(rows, HM_COUNT(rows), row) {
        put_site(&saved, row->service, row->rules);
        expect_loaded(&saved, SECOND_BOOT, row->loaded);
        expect_loaded(&saved, FIRST_BOOT, "shop wiki blog ");
    }
    close_saved(&saved);
}

TEST(only_the_last_entry_of_a_service_counts)
{
    struct saved saved;
    open_saved(&saved);
    put_site(&saved, "wiki", "\ndeclared\nonly=10.0.0.0/8");
    put_instance(&saved, "shop", "h1", FIXED);
    put_instance(&saved, "wiki", "h1", FIRST_BOOT);
    expect_loaded(&saved, SECOND_BOOT, "shop (wiki) ");
    put_instance(&saved, "shop", "h1", FIRST_BOOT);
    expect_loaded(&saved, SECOND_BOOT, "(shop) (wiki) ");
    put_instance(&saved, "wiki", "h1", FIXED);
    expect_loaded(&saved, SECOND_BOOT, "shop wiki ");
    put_instance(&saved, "wiki", "h1", FIRST_BOOT);
    expect_loaded(&saved, SECOND_BOOT, "(shop) (wiki) ");
    const struct hm_route_key wiki = key_of(HM_ROUTE_SERVICE, "wiki");
    hm_writer_remove(&saved.writer, &wiki);
    expect_loaded(&saved, SECOND_BOOT, "shop ");
    close_saved(&saved);
}

TEST(the_routes_of_a_large_file_are_compared_across_its_chunks)
{
    struct saved saved;
    open_saved(&saved);
    put_instance(&saved, "shop", "h1", FIRST_BOOT);
    expect_loaded(&saved, SECOND_BOOT, "shop ");
    for (unsigned i = 0; i < 4000; i++) {
        HM_LOCAL(hm_buf, name);
        hm_buf_printf(&name, "filler-%u", i);
        put_instance(&saved, hm_buf_text(&name), "h2", FIXED);
    }
    put_site(&saved, "wiki", "\ndeclared\nonly=10.0.0.0/8");
    put_instance(&saved, "wiki", "h1", FIRST_BOOT);
    expect_loaded(&saved, SECOND_BOOT, "(shop) (wiki) ");
    close_saved(&saved);
}
