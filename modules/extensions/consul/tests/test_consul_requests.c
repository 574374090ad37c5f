/* Tests the Consul API: request target syntax, blocking query indexes and forged records. */
#include "core/base/memory.h"
#include "modules/extensions/consul/consul.h"
#include "modules/extensions/consul/records.h"
#include "tests/unit/test.h"

#include <string.h>

static bool read_target(const char *text, struct hm_arena *arena, struct hm_http_target *target,
                        struct hm_buf *why)
{
    struct hm_http_target_syntax syntax = hm_consul_extension.syntax_of(text);
    return hm_http_target_read(text, &syntax, arena, target, why);
}

TEST(test_a_key_or_an_id_is_one_segment)
{
    struct hm_arena arena = {0};
    struct hm_http_target target;
    struct hm_buf why = {0};
    assert_true(read_target("/v1/kv/a/b%20c/?keys", &arena, &target, &why));
    assert_int_equal(target.segment_count, 3);
    assert_string_equal(target.segments[2], "a/b c/");
    assert_true(read_target("/v1/kv/?keys", &arena, &target, &why));
    assert_int_equal(target.segment_count, 3);
    assert_string_equal(target.segments[2], "");
    assert_true(read_target("/v1/agent/service/deregister/a/b", &arena, &target, &why));
    assert_string_equal(target.segments[4], "a/b");
    assert_true(read_target("/v1/agent/service/a/b", &arena, &target, &why));
    assert_string_equal(target.segments[3], "a/b");
    assert_true(read_target("/v1/kv", &arena, &target, &why));
    assert_int_equal(target.segment_count, 2);
    hm_arena_fini(&arena);
}

/* ---- blocking queries ---- */

TEST(test_blocking_query_parameters_are_parsed)
{
    static const struct {
        const char *before, *after;
        uint64_t index;
        uint32_t wait_ms;
    } cases[] = {
        {"/v1/a", "/v1/a", 0, HM_CONSUL_BLOCKING_MS},
        {"/v1/a?index=7", "/v1/a", 7, HM_CONSUL_BLOCKING_MS},
        {"/v1/a?index=7&wait=1m30s&stale=", "/v1/a?stale=", 7, 90000},
        {"/v1/a?tag=b&wait=60000ms&x&index=7", "/v1/a?tag=b&x", 7, 60000},
        {"/v1/a?wait=2h&index=7", "/v1/a", 7, HM_CONSUL_BLOCKING_MS_MAX},
        {"/v1/a?index=7x&wait=1", "/v1/a?index=7x&wait=1", 0, HM_CONSUL_BLOCKING_MS},
        {"/v1/a?index=&wait=&wait=s", "/v1/a?index=&wait=&wait=s", 0, HM_CONSUL_BLOCKING_MS},
        {"/v1/a?index=9999999999999999999", "/v1/a", 9999999999999999999u, HM_CONSUL_BLOCKING_MS},
        {"/v1/a?", "/v1/a?", 0, HM_CONSUL_BLOCKING_MS},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        char target[64] = "";
        memcpy(target, cases[i].before, strlen(cases[i].before));
        struct hm_consul_blocking found = hm_consul_blocking_extract(target);
        assert_string_equal(target, cases[i].after);
        assert_int_equal(found.index, cases[i].index);
        assert_int_equal(found.wait_ms, cases[i].wait_ms);
    }
}

/* A service's index rises when that service or everything changes. The index of lists rises with
 * every change. */
TEST(test_indexes_rise_with_the_relevant_changes)
{
    struct hm_consul_indexes *indexes = hm_alloc(1, sizeof *indexes);
    struct hm_name web = hm_name_of("web");
    hm_consul_indexes_raise_all(indexes, 1000);
    const _Atomic uint64_t *of_web = hm_consul_indexes_of(indexes, "/v1/health/service/WEB?tag=a");
    const _Atomic uint64_t *of_db = hm_consul_indexes_of(indexes, "/v1/catalog/service/db");
    const _Atomic uint64_t *of_all = hm_consul_indexes_of(indexes, "/v1/catalog/services");
    assert_null(hm_consul_indexes_of(indexes, "/services"));
    assert_int_equal(*of_web, 1000);
    hm_consul_indexes_raise(indexes, &web, 900); /* the clock went back */
    assert_int_equal(*of_web, 1001);
    assert_int_equal(*of_db, 1000);
    assert_int_equal(*of_all, 1001);
    hm_consul_indexes_raise(indexes, NULL, 2000);
    assert_int_equal(*of_web, 1001);
    assert_int_equal(*of_all, 2000);
    hm_free(indexes);
}

/* ---- forged records ---- */

static void load_record(struct hm_records *records, const char *scope, const char *key,
                        const struct hm_buf *value)
{
    hm_records_load(records, &(struct hm_record){hm_name_of(scope), hm_bytes_of_text(key),
                                                 hm_buf_view(value), 1});
}

TEST(test_a_session_without_an_id_holds_no_key)
{
    HM_LOCAL(hm_arena, arena);
    HM_LOCAL(hm_records, records);
    HM_LOCAL(hm_buf, session);
    HM_LOCAL(hm_buf, key);
    struct hm_request_write write;
    hm_consul_session_encode(&(struct hm_consul_session){.deletes = true}, &session);
    hm_consul_key_encode(&(struct hm_consul_key){0}, &key);
    load_record(&records, HM_SCOPE_KEY_SESSIONS, "00000000000000000000000000000000", &session);
    load_record(&records, HM_SCOPE_KEYS, "unlocked", &key);
    size_t position = hm_records_range(&records, HM_SCOPE_KEY_SESSIONS).first;
    hm_write_begin(&write, &arena);
    hm_consul_keys_end_session(&records, records.items[position], 1, &arena, &write);
    assert_int_equal(write.changes_count, 1);
    assert_string_equal(write.changes[0].scope.text, HM_SCOPE_KEY_SESSIONS);
}
