#include "core/sites/site_keys.h"

#include "core/conf/networks.h"
#include "core/service/site_settings.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdckdint.h>
#include <string.h>
#include <strings.h>

#define TARGET_BYTES_MAX      512u
#define HEADER_NAME_BYTES_MAX 64u
#define NO_LOGIN              "none"

static bool contains_any(struct hm_bytes text, const char *characters)
{
    return HM_FIND(text.data, text.size, byte, strchr(characters, *byte)) != NULL;
}

static bool equals_ignoring_case(struct hm_bytes a, struct hm_bytes b)
{
    return a.size == b.size && strncasecmp((const char *)a.data, (const char *)b.data, a.size) == 0;
}

/* ---- canonical texts ---- */

/* Returns the text before the first `separator`, and leaves the text after it in `rest`. */
static struct hm_bytes take_until(struct hm_bytes *rest, uint8_t separator)
{
    const uint8_t *end = rest->size ? memchr(rest->data, separator, rest->size) : nullptr;
    const struct hm_bytes first = {rest->data, end ? (size_t)(end - rest->data) : rest->size};
    *rest = end ? (struct hm_bytes){end + 1, rest->size - first.size - 1} : hm_bytes_of_text("");
    return first;
}

bool hm_site_text_next_entry(struct hm_bytes *rest, struct hm_bytes *name, struct hm_bytes *value)
{
    if (rest->size == 0) {
        return false;
    }
    *value = take_until(rest, '\t');
    *name = take_until(value, ':');
    return true;
}

/* Returns the largest number for a text that is no number, so that every limit refuses it. */
static uint64_t read_number(struct hm_bytes text)
{
    uint64_t number = 0;
    HM_EACH(text.data, text.size, digit) {
        if (!isdigit(*digit) || ckd_mul(&number, number, 10) ||
            ckd_add(&number, number, *digit - '0')) {
            return UINT64_MAX;
        }
    }
    return number;
}

void hm_site_text_spell(const struct hm_conf_key *schema, struct hm_bytes text, struct hm_buf *out)
{
    if (schema->type == HM_CONF_SIZE || schema->type == HM_CONF_DURATION) {
        hm_conf_number_print(schema->type, (int64_t)read_number(text), out);
    } else {
        hm_buf_append(out, text.data, text.size);
    }
}

/* ---- paths and URLs ---- */

static bool is_uri_text(struct hm_bytes text)
{
    return text.size <= TARGET_BYTES_MAX && !contains_any(text, "\"#<>\\") &&
           !HM_FIND(text.data, text.size, byte, *byte <= ' ' || *byte > '~');
}

/* A browser reads a second leading slash as the start of a host name. */
static bool is_path(struct hm_bytes text)
{
    return hm_bytes_has_prefix(text, hm_bytes_of_text("/")) &&
           !hm_bytes_has_prefix(text, hm_bytes_of_text("//")) && is_uri_text(text);
}

static bool is_url(struct hm_bytes text)
{
    static const char *const schemes[] = {"http://", "https://"};
    HM_EACH(schemes, HM_COUNT(schemes), scheme) {
        size_t size = strlen(*scheme);
        if (text.size > size && hm_bytes_has_prefix(text, hm_bytes_of_text(*scheme))) {
            return (isalnum(text.data[size]) || text.data[size] == '[') && is_uri_text(text);
        }
    }
    return false;
}

const char *hm_site_redirect_find_error(const struct hm_declared_route *route)
{
    struct hm_bytes target = route->redirect;
    if (target.size == 0) {
        return NULL;
    }
    if (route->service.size) {
        return "a route cannot have both `service` and `redirect`";
    }
    if ((!is_path(target) && !is_url(target)) || contains_any(target, "?")) {
        return "expected a path such as /new, or a URL such as https://docs.example/shop, with at "
               "most 512 ASCII characters, and without spaces, a query or a fragment";
    }
    if (route->prefix.size && hm_path_has_prefix(target, route->prefix)) {
        return "the target is below the prefix of the route, so clients would be redirected "
               "forever";
    }
    return NULL;
}

/* ---- login ---- */

static const struct hm_conf_key login_keys[] = {
    {"service", HM_CONF_SERVICE, .one_of = "form", .required = true,
     .help = "service that checks each request"},
    {"path", HM_CONF_TEXT,
     .help = "path of the service's check, which may have a query; required with `service`"},
    {"sign_in", HM_CONF_TEXT, .absent = "a client without a session gets status 401",
     .help = "path or URL to which a browser without a session is redirected"},
    {"users", HM_CONF_TEXT, HM_CONF_TABLE, .names = HM_CONF_TEXT, .one_of = "form",
     .required = true, .help = "user names, each with its digest from `hivemind password`"},
};
const struct hm_conf_schema hm_site_login_schema = {login_keys, HM_COUNT(login_keys), "A login."};
const char *const hm_site_login_choices[] = {NO_LOGIN, nullptr};

static bool states_login(const struct hm_site_options *options)
{
    return options->states_login && hm_site_login_kind(&options->login) != HM_LOGIN_USERS;
}

static struct hm_key_error parse_login(struct hm_bytes text, struct hm_arena *,
                                       struct hm_site_options *out)
{
    out->states_login = true;
    if (hm_text_is(text, NO_LOGIN)) {
        return (struct hm_key_error){};
    }
    struct hm_name service = {};
    for (struct hm_bytes name, value; hm_site_text_next_entry(&text, &name, &value);) {
        if (hm_text_is(name, "path")) {
            out->login.path = value;
        } else if (hm_text_is(name, "sign_in")) {
            out->login.sign_in = value;
        } else if (!hm_text_is(name, "service") ||
                   !hm_name_set(&service, (const char *)value.data, value.size)) {
            service.size = 0;
            break;
        }
    }
    if (service.size == 0) {
        return (struct hm_key_error){"expected `none`, or a `service` and a `path`"};
    }
    out->login.service = hm_name_lower(&service);
    return (struct hm_key_error){};
}

static void print_login(const struct hm_site_options *options, struct hm_buf *out)
{
    const struct hm_site_login *login = &options->login;
    if (login->service.size == 0) {
        hm_buf_append_text(out, NO_LOGIN);
        return;
    }
    hm_buf_printf(out, "service:%s\tpath:%.*s", login->service.text, HM_TEXT(login->path));
    if (login->sign_in.size) {
        hm_buf_printf(out, "\tsign_in:%.*s", HM_TEXT(login->sign_in));
    }
}

static const char *find_login_error(const struct hm_site_options *options)
{
    const struct hm_site_login *login = &options->login;
    if (!options->states_login || login->service.size == 0) {
        bool is_empty = !login->service.size && !login->path.size && !login->sign_in.size;
        return is_empty ? NULL : "expected `none`, or a `service` and a `path`";
    }
    if (login->path.size == 0) {
        return "a login with `service` needs a `path`, such as /oauth2/auth";
    }
    if (!is_path(login->path)) {
        return "`path` must be a path such as /oauth2/auth, with at most 512 ASCII characters, and "
               "without spaces or a fragment";
    }
    const uint8_t *first = HM_FIND(login->path.data, login->path.size, byte, strchr("%?", *byte));
    if (first && *first == '%') {
        return "only the query of `path` can be percent-encoded";
    }
    if (login->sign_in.size && !is_path(login->sign_in) && !is_url(login->sign_in)) {
        return "`sign_in` must be a path such as /oauth2/start, or an HTTP or HTTPS URL, with at "
               "most 512 ASCII characters, and without spaces or a fragment";
    }
    return NULL;
}

static struct hm_key_error check_login(const struct hm_site_declaration *,
                                       const struct hm_site_options *options)
{
    return (struct hm_key_error){find_login_error(options)};
}

void hm_site_login_describe(const struct hm_site_login *login, struct hm_buf *out)
{
    struct hm_bytes rest = login->users;
    const char *before = "login users ";
    switch (hm_site_login_kind(login)) {
    case HM_LOGIN_NONE:
        hm_buf_append_text(out, "login none");
        break;
    case HM_LOGIN_SERVICE:
        hm_buf_printf(out, "login %s %.*s", login->service.text, HM_TEXT(login->path));
        break;
    case HM_LOGIN_USERS:
        for (struct hm_site_user user; hm_site_text_next_entry(&rest, &user.name, &user.digest);) {
            hm_buf_printf(out, "%s%.*s", before, HM_TEXT(user.name));
            before = ", ";
        }
        break;
    }
}

static void describe_login(const struct hm_site_options *options, const char *separator,
                           struct hm_buf *out)
{
    hm_buf_append_text(out, separator);
    hm_site_login_describe(&options->login, out);
    if (options->login.sign_in.size) {
        hm_buf_printf(out, " (sign in at %.*s)", HM_TEXT(options->login.sign_in));
    }
}

/* ---- login.users ---- */

static bool states_users(const struct hm_site_options *options)
{
    return hm_site_login_kind(&options->login) == HM_LOGIN_USERS;
}

static struct hm_key_error parse_users(struct hm_bytes text, struct hm_arena *,
                                       struct hm_site_options *out)
{
    if (text.size == 0) {
        return (struct hm_key_error){"the list is empty. Run `hivemind password USER`, and add its "
                                     "line. To remove the login, write `login: none`"};
    }
    out->states_login = true;
    out->login.users = text;
    return (struct hm_key_error){};
}

static void print_users(const struct hm_site_options *options, struct hm_buf *out)
{
    hm_buf_append(out, options->login.users.data, options->login.users.size);
}

static struct hm_key_error check_users(const struct hm_site_declaration *,
                                       const struct hm_site_options *options)
{
    struct hm_bytes rest = options->login.users;
    if (rest.size && rest.data[rest.size - 1] == '\t') {
        return (struct hm_key_error){"the list ends with an empty entry"};
    }
    struct hm_site_user previous = {}, user;
    for (uint32_t i = 0; hm_site_text_next_entry(&rest, &user.name, &user.digest); i++) {
        const char *message = hm_site_user_find_error(&user);
        if (message) {
            return (struct hm_key_error){message, i};
        }
        if (i == HM_SITE_USERS_MAX) {
            return (struct hm_key_error){
                "a login can have at most 32 users. For more users, use a login service", i};
        }
        if (i && hm_bytes_compare(previous.name, user.name) >= 0) {
            return (struct hm_key_error){"the users must be sorted, and listed only once", i};
        }
        previous = user;
    }
    return (struct hm_key_error){};
}

/* A difference lists the users separately, so that a new user does not repeat the whole list. */
static void describe_users(const struct hm_site_options *, const char *separator,
                           struct hm_buf *out)
{
    hm_buf_printf(out, "%slogin with passwords", separator);
}

/* ---- response_headers ---- */

static bool states_headers(const struct hm_site_options *options)
{
    return options->headers_count > 0;
}

static struct hm_key_error parse_headers(struct hm_bytes text, struct hm_arena *arena,
                                         struct hm_site_options *out)
{
    struct hm_response_header headers[HM_SITE_HEADERS_MAX];
    uint32_t count = 0;
    for (struct hm_response_header header;
         hm_site_text_next_entry(&text, &header.name, &header.value);) {
        if (count == HM_SITE_HEADERS_MAX) {
            return (struct hm_key_error){"a site or a route can have at most 16 headers", count};
        }
        headers[count++] = header;
    }
    if (count) {
        out->headers = hm_arena_alloc(arena, count, sizeof *headers);
        memcpy(out->headers, headers, count * sizeof *headers);
    }
    out->headers_count = count;
    return (struct hm_key_error){};
}

static void print_headers(const struct hm_site_options *options, struct hm_buf *out)
{
    HM_EACH(options->headers, options->headers_count, header) {
        hm_buf_printf(out, "%s%.*s:", header == options->headers ? "" : "\t",
                      HM_TEXT(header->name));
        hm_buf_append(out, header->value.data, header->value.size);
    }
}

static bool is_reserved_header(struct hm_bytes name)
{
    static const char *const names[] = {"Connection",
                                        "Content-Encoding",
                                        "Content-Length",
                                        "Content-Range",
                                        "Content-Type",
                                        "Date",
                                        "Keep-Alive",
                                        "Location",
                                        "Proxy-Authenticate",
                                        "Proxy-Connection",
                                        "Server",
                                        "Set-Cookie",
                                        "TE",
                                        "Trailer",
                                        "Transfer-Encoding",
                                        "Upgrade"};
    return HM_FIND(names, HM_COUNT(names), one, equals_ignoring_case(name, hm_bytes_of_text(*one)));
}

static const char *find_header_error(const struct hm_site_options *options, uint32_t item)
{
    struct hm_bytes name = options->headers[item].name, value = options->headers[item].value;
    if (name.size == 0 || name.size > HEADER_NAME_BYTES_MAX ||
        HM_FIND(name.data, name.size, byte,
                *byte > '~' || !(isalnum(*byte) || *byte == '-' || *byte == '_'))) {
        return "the name of a header has 1 to 64 letters, digits, hyphens and underscores";
    }
    if (is_reserved_header(name)) {
        return "only nginx and the backend can set this header: remove the entry";
    }
    if (HM_FIND(options->headers, item, earlier, equals_ignoring_case(earlier->name, name))) {
        return "the header is listed twice";
    }
    if (HM_FIND(value.data, value.size, byte, *byte < ' ' || *byte > '~')) {
        return "the value of a header must be printable ASCII text in one line";
    }
    if (value.size && (value.data[0] == ' ' || value.data[value.size - 1] == ' ')) {
        return "the value of a header cannot begin or end with a space";
    }
    return NULL;
}

static struct hm_key_error check_headers(const struct hm_site_declaration *,
                                         const struct hm_site_options *options)
{
    for (uint32_t i = 0; i < options->headers_count; i++) {
        const char *message = find_header_error(options, i);
        if (message) {
            return (struct hm_key_error){message, i};
        }
    }
    return (struct hm_key_error){};
}

static void describe_headers(const struct hm_site_options *options, const char *separator,
                             struct hm_buf *out)
{
    HM_EACH(options->headers, options->headers_count, header) {
        hm_buf_printf(out, "%sheader %.*s", separator, HM_TEXT(header->name));
        hm_buf_append_text(out, header->value.size ? ": " : " (removed)");
        hm_buf_append(out, header->value.data, header->value.size);
    }
}

/* ---- max_body_size ---- */

static bool states_body_size(const struct hm_site_options *options)
{
    return options->states_body_size;
}

static struct hm_key_error parse_body_size(struct hm_bytes text, struct hm_arena *,
                                           struct hm_site_options *out)
{
    out->states_body_size = true;
    out->body_bytes_max = read_number(text);
    return (struct hm_key_error){};
}

static void print_body_size(const struct hm_site_options *options, struct hm_buf *out)
{
    hm_buf_printf(out, "%" PRIu64, options->body_bytes_max);
}

static struct hm_key_error check_body_size(const struct hm_site_declaration *,
                                           const struct hm_site_options *options)
{
    const uint64_t bytes_max = options->states_body_size ? INT64_MAX : 0;
    return (struct hm_key_error){options->body_bytes_max > bytes_max ? "the size is too large"
                                                                     : nullptr};
}

/* ---- timeout ---- */

static bool states_timeout(const struct hm_site_options *options)
{
    return options->timeout_ms > 0;
}

static struct hm_key_error parse_timeout(struct hm_bytes text, struct hm_arena *,
                                         struct hm_site_options *out)
{
    out->timeout_ms = (uint32_t)hm_min(read_number(text), (uint64_t)UINT32_MAX);
    return (struct hm_key_error){};
}

static void print_timeout(const struct hm_site_options *options, struct hm_buf *out)
{
    hm_buf_printf(out, "%" PRIu32, options->timeout_ms);
}

static struct hm_key_error check_timeout(const struct hm_site_declaration *,
                                         const struct hm_site_options *options)
{
    const uint32_t timeout_ms = options->timeout_ms;
    if (timeout_ms &&
        (timeout_ms < HM_SITE_TIMEOUT_MS_MIN || timeout_ms > HM_SITE_TIMEOUT_MS_MAX)) {
        return (struct hm_key_error){"expected a duration from 2s to 1d"};
    }
    return (struct hm_key_error){};
}

/* ---- deny ---- */

static constexpr uint32_t DENIED_NETWORKS_MAX = 64;

static struct hm_key_error check_deny(const struct hm_site_declaration *site,
                                      const struct hm_site_options *options)
{
    struct hm_bytes rest = options->deny;
    if (rest.size && !hm_text_is(site->allow, HM_ALLOW_ANY)) {
        return (struct hm_key_error){
            "a denylist requires `allow: any`: remove the networks from `allow` instead"};
    }
    for (uint32_t i = 0; rest.size; i++) {
        const struct hm_bytes item = hm_networks_take_item(&rest);
        if (i == DENIED_NETWORKS_MAX) {
            return (struct hm_key_error){
                "a site can deny at most 64 networks: combine addresses into CIDR prefixes", i};
        }
        if (hm_text_is(item, "private")) {
            return (struct hm_key_error){
                "`private` would also deny your own proxies: list addresses or CIDR prefixes", i};
        }
        const bool has_trailing_comma = rest.size == 0 && rest.data[-1] == ',';
        if (has_trailing_comma || hm_networks_find(item, nullptr) == HM_MATCH_INVALID_LIST) {
            return (struct hm_key_error){"expected an address, or a CIDR prefix with all host bits "
                                         "zero, such as 203.0.113.0/24",
                                         i};
        }
    }
    return (struct hm_key_error){};
}

/* ---- redirect ---- */

static const char *find_site_redirect_error(const struct hm_site_declaration *site)
{
    const struct hm_site_options *options = &site->options;
    if (!is_url(options->redirect) || contains_any(options->redirect, "?")) {
        return "expected a URL such as https://new.example, with at most 512 ASCII characters, and "
               "without spaces, a query or a fragment";
    }
    if (hm_site_owner_is_service(&site->service)) {
        return "a site cannot have both `service` and `redirect`";
    }
    if (site->routes_count) {
        return "a site that only redirects cannot have routes. To redirect only some paths, give "
               "the site a `service`, and give those routes a `redirect`";
    }
    if (!hm_text_is(site->allow, HM_ALLOW_ANY) || options->deny.size || options->states_login) {
        return "a site that only redirects admits every client: remove `allow`, `deny` and `login`";
    }
    if (options->states_body_size || options->timeout_ms) {
        return "a site that only redirects has no backend: remove `max_body_size` and `timeout`";
    }
    return nullptr;
}

static struct hm_key_error check_redirect(const struct hm_site_declaration *site,
                                          const struct hm_site_options *options)
{
    return (struct hm_key_error){options->redirect.size ? find_site_redirect_error(site) : nullptr};
}

static void describe_redirect(const struct hm_site_options *options, const char *separator,
                              struct hm_buf *out)
{
    hm_buf_printf(out, "%sredirect to %.*s", separator, HM_TEXT(options->redirect));
}

/* ---- the table ---- */

// clang-format off
const struct hm_site_key hm_site_keys[HM_SITE_OPTION_COUNT] = {
#define HM_SITE_KEY(id, key, row, ...) \
    {key, {key, HM_SITE_KEY_SCHEMA row}, HM_SITE_OPTION_##id, __VA_ARGS__},
#define HM_SITE_ONLY_KEY(id, key, row, ...) \
    HM_SITE_KEY(id, key, row, .is_site_only = true, __VA_ARGS__)
#define HM_SITE_FORM(id, base_id, key, member_name, ...) \
    {key, .base = HM_SITE_OPTION_##base_id, .member = member_name, __VA_ARGS__},
#include "core/sites/site_keys.def"
};
// clang-format on

const struct hm_site_key *hm_site_key_find(struct hm_bytes name)
{
    return HM_FIND(hm_site_keys, HM_COUNT(hm_site_keys), key, hm_text_is(name, key->name));
}

const struct hm_conf_key *hm_site_key_schema(const struct hm_site_key *key)
{
    if (!key->member) {
        return &key->schema;
    }
    const struct hm_conf_schema *map = hm_site_keys[key->base].schema.child;
    return HM_FIND(map->keys, map->count, row, strcmp(row->name, key->member) == 0);
}

static struct hm_bytes get_text(const struct hm_site_key *key,
                                const struct hm_site_options *options)
{
    return *(const struct hm_bytes *)((const char *)options + key->text_offset);
}

bool hm_site_key_is_stated(const struct hm_site_key *key, const struct hm_site_options *options)
{
    return key->is_stated ? key->is_stated(options) : get_text(key, options).size > 0;
}

struct hm_key_error hm_site_key_parse(const struct hm_site_key *key, struct hm_bytes text,
                                      struct hm_arena *arena, struct hm_site_options *out)
{
    if (key->parse) {
        return key->parse(text, arena, out);
    }
    *(struct hm_bytes *)((char *)out + key->text_offset) = text;
    return (struct hm_key_error){};
}

void hm_site_key_print(const struct hm_site_key *key, const struct hm_site_options *options,
                       struct hm_buf *out)
{
    if (key->print) {
        key->print(options, out);
    } else {
        const struct hm_bytes text = get_text(key, options);
        hm_buf_append(out, text.data, text.size);
    }
}
