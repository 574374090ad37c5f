/* Tests route matching and parameter parsing, and validates the route table. */
#include "core/base/memory.h"
#include "core/conf/value.h"
#include "modules/roles/http/route_documentation.h"
#include "modules/roles/http/server/router.h"
#include "tests/unit/test.h"

#include <string.h>

static const struct hm_http_target_syntax usual_syntax;

static void assert_reason(struct hm_buf *why, const char *reply_text)
{
    hm_buf_append(why, "", 1);
    if (!strstr((const char *)why->data, reply_text)) {
        fail_msg("'%s' is not in '%s'", reply_text, (const char *)why->data);
    }
    hm_buf_fini(why);
}

/* ---- targets ---- */

TEST(test_request_targets_are_parsed)
{
    struct hm_arena arena = {0};
    struct hm_http_target target;
    struct hm_buf why = {0};
    assert_true(hm_http_target_read("/names/a%2Fb%20c+d?owner=x+y%26z&all&=", &usual_syntax, &arena,
                                    &target, &why));
    assert_int_equal(target.segment_count, 2);
    assert_string_equal(target.segments[1], "a/b c+d");
    assert_int_equal(target.argument_count, 3);
    assert_string_equal(target.arguments[0].value, "x y&z");
    assert_string_equal(target.arguments[1].name, "all");
    assert_string_equal(target.arguments[1].value, "");
    assert_true(hm_http_target_read("/", &usual_syntax, &arena, &target, &why));
    assert_int_equal(target.segment_count, 0);
    assert_true(hm_http_target_read("/services/", &usual_syntax, &arena, &target, &why));
    assert_int_equal(target.segment_count, 1);
    hm_arena_fini(&arena);
}

TEST(test_durations_are_parsed)
{
    static const struct {
        const char *text;
        uint64_t ms;
    } cases[] = {{"1m30s", 90000}, {"0.001s", 1},     {"15.0s", 15000}, {"9.987654321s", 9987},
                 {"1.s", 1000},    {"s", UINT64_MAX}, {".57s", 570},    {"1.5", UINT64_MAX}};
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        uint64_t ms = UINT64_MAX;
        (void)hm_duration_read(cases[i].text, false, &ms);
        assert_int_equal(ms, cases[i].ms);
    }
}

TEST(test_the_token_parameter_is_removed_from_the_target)
{
    static const char *const cases[][3] = {
        {"/v1/x?token=a%2Bb", "/v1/x", "a+b"},
        {"/v1/x?token=a&b=c", "/v1/x?b=c", "a"},
        {"/v1/x?b&token=a&c=d", "/v1/x?b&c=d", "a"},
        {"/?token=a&token=b&", "/?", "b"},
        {"/token=a?tokens=b&token", "/token=a?tokens=b&token", NULL},
        {"/?x&token=%zz", "/?x", NULL},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        char target[64];
        snprintf(target, sizeof target, "%s", cases[i][0]);
        char *value = hm_http_target_cut(target, "token");
        assert_string_equal(target, cases[i][1]);
        assert_string_equal(value ? value : "none", cases[i][2] ? cases[i][2] : "none");
        hm_free(value);
    }
}

TEST(test_invalid_targets_are_rejected)
{
    static const struct {
        const char *target;
        const char *reply_text;
    } cases[] = {
        {"services", "must begin with /"},
        {"/%", "hexadecimal"},
        {"/%4", "hexadecimal"},
        {"/%zz", "hexadecimal"},
        {"/a%00b", "control characters"},
        {"/a%0ab", "control characters"},
        {"/?x=%ff", "invalid UTF-8"},
        {"/1/2/3/4/5/6/7/8/9/10/11/12/13/14/15/16/17", "more than 16 segments"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct hm_arena arena = {0};
        struct hm_http_target target;
        struct hm_buf why = {0};
        assert_false(hm_http_target_read(cases[i].target, &usual_syntax, &arena, &target, &why));
        assert_reason(&why, cases[i].reply_text);
        hm_arena_fini(&arena);
    }
}

/* ---- routes ---- */

static const struct hm_conf_key keys[] = {
    {.name = "name", .type = HM_CONF_SERVICE, .required = true, .help = "the service"},
    {.name = "port",
     .type = HM_CONF_INTEGER,
     .required = true,
     .min = 1,
     .max = 65535,
     .help = "p"},
    {.name = "tags", .type = HM_CONF_TEXT, .shape = HM_CONF_LIST, .help = "words"},
    {.name = "all", .type = HM_CONF_FLAG, .fallback = "false", .help = "all"},
};
static const struct hm_http_route get_all = {.method = "GET", .path = "/services"};
static const struct hm_http_route post = {
    .method = "POST", .path = "/services", .parameters = {keys, 4, "A service."}};
static const struct hm_http_route put = {
    .method = "PUT", .path = "/services/{name}/{port}", .parameters = {keys, 4, "A service."}};
static const struct hm_http_route *const routes[] = {&get_all, &post, &put, NULL};

static const struct hm_http_route *find(const char *method, const char *path, unsigned *http_status,
                                        struct hm_buf *allow, struct hm_buf *why)
{
    struct hm_arena arena = {0};
    struct hm_http_target target;
    assert_true(hm_http_target_read(path, &usual_syntax, &arena, &target, why));
    const struct hm_http_route *route =
        hm_http_routes_find(routes, method, &target, http_status, allow, why);
    hm_arena_fini(&arena);
    return route;
}

TEST(test_routes_are_matched_by_method_and_path)
{
    struct hm_buf allow = {0};
    struct hm_buf why = {0};
    unsigned http_status = 0;
    assert_ptr_equal(find("GET", "/services", &http_status, &allow, &why), &get_all);
    assert_ptr_equal(find("HEAD", "/services?x=1", &http_status, &allow, &why), &get_all);
    assert_ptr_equal(find("POST", "/services", &http_status, &allow, &why), &post);
    assert_ptr_equal(find("PUT", "/services/web/80", &http_status, &allow, &why), &put);
    assert_null(find("DELETE", "/services", &http_status, &allow, &why));
    assert_int_equal(http_status, 405);
    assert_string_equal((const char *)allow.data, "GET, HEAD, POST, OPTIONS");
    hm_buf_fini(&allow);
    assert_reason(&why, "method DELETE is not allowed");
    assert_null(find("GET", "/servces/web", &http_status, &allow, &why));
    assert_int_equal(http_status, 404);
    assert_reason(&why, "did you mean /services?");
    assert_null(find("GET", "/services/web/80/x", &http_status, &allow, &why));
    assert_null(find("GET", "/", &http_status, &allow, &why));
    assert_reason(&why, "/openapi.json");
}

/* ---- parameters ---- */

static struct hm_conf *read_parameters(const struct hm_http_route *route, const char *path,
                                       const char *body, struct hm_buf *why)
{
    struct hm_arena arena = {0};
    struct hm_http_target target;
    assert_true(hm_http_target_read(path, &usual_syntax, &arena, &target, why));
    struct hm_conf *conf = hm_http_routes_read(route, &target, hm_bytes_of_text(body), why);
    hm_arena_fini(&arena);
    return conf;
}

TEST(test_parameters_are_read_from_path_query_and_body)
{
    struct hm_buf why = {0};
    struct hm_conf *conf =
        read_parameters(&put, "/services/web/80?all&tags=a&tags=b%3A%20%22c", "", &why);
    assert_non_null(conf);
    const struct hm_conf_node *values = hm_conf_root(conf);
    assert_string_equal(hm_conf_text(values, "name"), "web");
    assert_int_equal(hm_conf_integer(values, "port"), 80);
    assert_true(hm_conf_flag(values, "all"));
    assert_int_equal(hm_conf_get(values, "tags")->count, 2);
    assert_string_equal(hm_conf_get(values, "tags")->last->text, "b: \"c");
    hm_conf_free(conf);
    conf =
        read_parameters(&post, "/services",
                        "{\"name\": \"web\", \"port\": 80, \"tags\": [\"\\ud83d\\ude00\"]}", &why);
    assert_non_null(conf);
    assert_string_equal(hm_conf_first(hm_conf_root(conf), "tags")->text, "\xf0\x9f\x98\x80");
    hm_conf_free(conf);
}

static void assert_first_tag(const char *path, const char *body, const char *expected)
{
    HM_LOCAL(hm_buf, why);
    struct hm_conf *conf = read_parameters(&post, path, body, &why);
    assert_string_equal(hm_buf_text(&why), "");
    assert_string_equal(hm_conf_first(hm_conf_root(conf), "tags")->text, expected);
    assert_int_equal(hm_conf_integer(hm_conf_root(conf), "port"), 80);
    hm_conf_free(conf);
}

/* Valid URLs and JSON that YAML rejects, or reads as a different value. */
TEST(test_parameters_are_not_yaml)
{
    static const char *const texts[] = {
        "user:\xef\xbf\xbf", /* U+FFFF */
        "\xef\xbf\xbe",      /* U+FFFE */
        "a \xe2\x80\xa8 b",  /* U+2028, a line break in YAML */
        "a \xc2\x85 b",      /* U+0085, likewise */
        "\x7f\xc2\x80",      "null", "~",
    };
    HM_EACH(texts, HM_COUNT(texts), text) {
        HM_LOCAL(hm_buf, body);
        hm_buf_printf(&body, "{\"tags\": [\"%s\"]}", *text);
        assert_first_tag("/services?name=web&port=80", hm_buf_text(&body), *text);
    }
    assert_first_tag("/services?name=web&port=080&tags=user:%ef%bf%bf", "", texts[0]);
    assert_first_tag("/services?name=web&port=80&tags=a+%e2%80%a8+b", "", texts[2]);
    assert_first_tag("/services?name=web&port=80", "{\"tags\":[\"user:\\uffff\"]}", texts[0]);
    assert_first_tag("/services?name=web", "\t{\"port\"\n:80,\r\n\t\"tags\":[\"\\\\\",\"\\\"\"]}\t",
                     "\\");
}

TEST(test_errors_do_not_explain_yaml)
{
    static const struct {
        const char *body;
        const char *error;
    } cases[] = {
        {"{\"port\": null}", "port must be an integer, not null"},
        {"{\"port\": 80, \"<<\": 1}", "unknown key '<<': valid keys are"},
        {"{\"port\": 80, \"name\": \"db\"}", "'name' is already set in the URL"},
        {"{\"tags\": [\"\\n\xc3\xa4\"], \"port\": []}", "line 1, column 27: "},
        {"{\"port\": [[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[\"a\"]]]]]]]]]]]]]]]]]]]]]]]]]]]]]]]]}",
         "nested deeper"},
    };
    HM_EACH(cases, HM_COUNT(cases), one) {
        struct hm_buf why = {0};
        assert_null(read_parameters(&post, "/services?name=web", one->body, &why));
        assert_reason(&why, one->error);
    }
}

TEST(test_invalid_parameters_are_rejected)
{
    static const struct {
        const char *path;
        const char *body;
        const char *reply_text;
    } cases[] = {
        {"/services", "", "name is missing"},
        {"/services", "{\"name\": \"web\",\n \"port\" 80}", "line 2, column "},
        {"/services", "[1]", "must be a JSON object"},
        {"/services", "name: web\nport: 80\n", "invalid JSON"},
        {"/services", "{\"name\": \"web\", \"prot\": 80}", "did you mean 'port'?"},
        {"/services", "{\"name\": \"web\",\n \"port\": 80000}", "line 2, column 10: "},
        {"/services", "{\"name\": \"web\", \"port\": {\"a\": 1}}", "port must be an integer"},
        {"/services", "{\"name\": \"web\", \"port\": 80, \"port\": 81}", "duplicate"},
        {"/services?name=db", "{\"name\": \"web\", \"port\": 80}", "name"},
        {"/services?foo=1", "{\"name\": \"web\", \"port\": 80}",
         "unknown key 'foo': valid keys are name, port, tags, all"},
        {"/services?nmae=db", "{\"name\": \"web\", \"port\": 80}", "did you mean 'name'?"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct hm_buf why = {0};
        assert_null(read_parameters(&post, cases[i].path, cases[i].body, &why));
        assert_reason(&why, cases[i].reply_text);
    }
}

/* ---- the table ---- */

TEST(test_every_builtin_route_is_complete)
{
    for (size_t i = 0; hm_http_routes_builtin[i]; i++) {
        const struct hm_http_route *route = hm_http_routes_builtin[i];
        assert_non_null(route->handle);
        assert_true(route->help && route->example && route->answer);
        assert_true(!route->shared || strcmp(route->method, "GET") == 0);
        for (const char *at = strchr(route->path, '{'); at; at = strchr(at + 1, '{')) {
            bool found = false;
            for (size_t j = 0; j < route->parameters.count; j++) {
                const char *name = route->parameters.keys[j].name;
                found = found ||
                        (strncmp(at + 1, name, strlen(name)) == 0 && at[1 + strlen(name)] == '}');
            }
            assert_true(found);
        }
        assert_true(route->right <= HM_HTTP_READ || strcmp(route->method, "GET") != 0);
        if (route->right > HM_HTTP_READ && route->subject) {
            bool found = false;
            for (size_t j = 0; j < route->parameters.count; j++) {
                found = found || strcmp(route->parameters.keys[j].name, route->subject) == 0;
            }
            assert_true(found);
        }
    }
    json_t *json = hm_http_openapi(hm_http_routes_builtin);
    assert_true(json_is_object(json_object_get(json, "paths")));
    json_decref(json);
}
