#include "modules/sites/files/option_keys.h"

#include "core/conf/quoting.h"
#include "core/conf/value.h"
#include "core/programs/hivemind/output/json.h"

#define NO_LOGIN "none"

static const struct hm_conf_key login_keys[] = {
    {"service", HM_CONF_SERVICE, .required = true, .help = "service that checks each request"},
    {"path", HM_CONF_TEXT, .required = true, .help = "path of the check, which may have a query"},
    {"sign_in", HM_CONF_TEXT, .absent = "a client without a session gets status 401",
     .help = "path or URL to which a browser without a session is redirected"},
};
const struct hm_conf_schema hm_site_login_schema = {login_keys, HM_COUNT(login_keys), "A login."};
const char *const hm_site_login_choices[] = {NO_LOGIN, NULL};

/* ---- reading ---- */

/* `text` may be NULL. */
static struct hm_bytes copy_text(struct hm_arena *arena, const char *text)
{
    return hm_arena_copy(arena, hm_bytes_of_text(text ? text : ""));
}

struct hm_site_options hm_site_options_read(const struct hm_conf_node *map, struct hm_arena *arena)
{
    const struct hm_conf_node *login = hm_conf_get(map, "login");
    const struct hm_conf_node *headers = hm_conf_get(map, "response_headers");
    const struct hm_conf_node *body_size = hm_conf_get(map, "max_body_size");
    struct hm_site_options options = {
        .states_login = login && login->origin.line > 0,
        .headers = hm_arena_alloc(arena, headers->count, sizeof *options.headers),
        .states_body_size = body_size != NULL,
        .body_bytes_max = body_size ? (uint64_t)body_size->integer : 0,
        .timeout_ms = (uint32_t)hm_conf_duration(map, "timeout"),
    };
    if (login && login->schema) {
        const struct hm_name service = hm_name_of(hm_conf_text(login, "service"));
        options.login = (struct hm_site_login){hm_name_lower(&service),
                                               copy_text(arena, hm_conf_text(login, "path")),
                                               copy_text(arena, hm_conf_text(login, "sign_in"))};
    }
    for (const struct hm_conf_node *item = headers->first; item; item = item->next) {
        options.headers[options.headers_count++] =
            (struct hm_response_header){copy_text(arena, item->name), copy_text(arena, item->text)};
    }
    return options;
}

const struct hm_conf_node *hm_site_options_locate(const struct hm_conf_node *map,
                                                  enum hm_site_option option, uint32_t header)
{
    static const char *const keys[] = {[HM_SITE_OPTION_LOGIN] = "login",
                                       [HM_SITE_OPTION_BODY_SIZE] = "max_body_size",
                                       [HM_SITE_OPTION_TIMEOUT] = "timeout"};
    if (option != HM_SITE_OPTION_HEADERS) {
        return hm_conf_get(map, keys[option]);
    }
    const struct hm_conf_node *item = hm_conf_first(map, "response_headers");
    for (uint32_t i = 0; i < header; i++) {
        item = item->next;
    }
    return item;
}

static int compare_headers(const void *left, const void *right)
{
    const struct hm_response_header *a = left, *b = right;
    return hm_bytes_compare(a->name, b->name);
}

void hm_site_options_sort(struct hm_site_options *options)
{
    HM_SORT(options->headers, options->headers_count, compare_headers);
}

/* ---- JSON ---- */

static json_t *describe_login(const struct hm_site_login *login)
{
    if (login->service.size == 0) {
        return json_string(NO_LOGIN);
    }
    json_t *json = json_pack("{s:o, s:o}", "service", hm_json_name(&login->service), "path",
                             hm_json_text(login->path));
    if (login->sign_in.size) {
        json_object_set_new(json, "sign_in", hm_json_text(login->sign_in));
    }
    return json;
}

static json_t *describe_number(enum hm_conf_type type, uint64_t number)
{
    HM_LOCAL(hm_buf, text);
    hm_conf_number_print(type, (int64_t)number, &text);
    return hm_json_text(hm_buf_view(&text));
}

void hm_site_options_to_json(const struct hm_site_options *options, json_t *object)
{
    if (options->states_login) {
        json_object_set_new(object, "login", describe_login(&options->login));
    }
    if (options->headers_count) {
        json_t *headers = json_object();
        HM_EACH(options->headers, options->headers_count, header) {
            HM_LOCAL(hm_buf, name);
            hm_buf_set(&name, header->name);
            json_object_set_new(headers, hm_buf_text(&name), hm_json_text(header->value));
        }
        json_object_set_new(object, "response_headers", headers);
    }
    if (options->states_body_size) {
        json_object_set_new(object, "max_body_size",
                            describe_number(HM_CONF_SIZE, options->body_bytes_max));
    }
    if (options->timeout_ms) {
        json_object_set_new(object, "timeout",
                            describe_number(HM_CONF_DURATION, options->timeout_ms));
    }
}

/* ---- YAML ---- */

void hm_site_write_scalar(struct hm_buf *out, const char *before, struct hm_bytes value)
{
    HM_LOCAL(hm_buf, copy);
    hm_buf_set(&copy, value);
    hm_conf_put_between(out, HM_CONF_YAML, before, hm_buf_text(&copy), "");
}

static void write_login(const struct hm_site_login *login, struct hm_buf *out)
{
    if (login->service.size == 0) {
        hm_buf_append_text(out, "login: " NO_LOGIN);
        return;
    }
    hm_site_write_scalar(out, "login: {service: ", hm_name_bytes(&login->service));
    hm_site_write_scalar(out, ", path: ", login->path);
    if (login->sign_in.size) {
        hm_site_write_scalar(out, ", sign_in: ", login->sign_in);
    }
    hm_buf_append_text(out, "}");
}

void hm_site_options_write(const struct hm_site_options *options, const char *separator,
                           struct hm_buf *out)
{
    if (options->states_login) {
        hm_buf_append_text(out, separator);
        write_login(&options->login, out);
    }
    if (options->headers_count) {
        hm_buf_printf(out, "%sresponse_headers: {", separator);
        for (uint32_t i = 0; i < options->headers_count; i++) {
            hm_site_write_scalar(out, i ? ", " : "", options->headers[i].name);
            hm_site_write_scalar(out, ": ", options->headers[i].value);
        }
        hm_buf_append_text(out, "}");
    }
    if (options->states_body_size) {
        hm_buf_printf(out, "%smax_body_size: ", separator);
        hm_conf_number_print(HM_CONF_SIZE, (int64_t)options->body_bytes_max, out);
    }
    if (options->timeout_ms) {
        hm_buf_printf(out, "%stimeout: ", separator);
        hm_conf_number_print(HM_CONF_DURATION, options->timeout_ms, out);
    }
}
