#include "core/service/site_options.h"

#include "core/conf/value.h"
#include "core/service/site_settings.h"

#include <ctype.h>
#include <string.h>
#include <strings.h>

#define TARGET_BYTES_MAX      512u
#define HEADER_NAME_BYTES_MAX 64u
/* The keywords, separators and numbers in the rules of nginx. */
#define LOGIN_OVERHEAD_BYTES  9u
#define HEADER_OVERHEAD_BYTES 9u
#define NUMBER_LINE_BYTES     32u

static bool contains_any(struct hm_bytes text, const char *characters)
{
    return HM_FIND(text.data, text.size, byte, strchr(characters, *byte)) != NULL;
}

static bool equals_ignoring_case(struct hm_bytes a, struct hm_bytes b)
{
    return a.size == b.size && strncasecmp((const char *)a.data, (const char *)b.data, a.size) == 0;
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

/* ---- validation ---- */

static const char *find_login_error(const struct hm_site_options *options)
{
    const struct hm_site_login *login = &options->login;
    if (!options->states_login || login->service.size == 0) {
        bool is_empty = !login->service.size && !login->path.size && !login->sign_in.size;
        return is_empty ? NULL : "expected `none`, or a `service` and a `path`";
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
    if (item == HM_SITE_HEADERS_MAX) {
        return "a site or a route can have at most 16 headers";
    }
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

struct hm_option_error hm_site_options_find_error(const struct hm_site_options *options)
{
    const char *message = find_login_error(options);
    if (message) {
        return (struct hm_option_error){message, HM_SITE_OPTION_LOGIN};
    }
    for (uint32_t i = 0; i < options->headers_count; i++) {
        message = find_header_error(options, i);
        if (message) {
            return (struct hm_option_error){message, HM_SITE_OPTION_HEADERS, i};
        }
    }
    if (options->body_bytes_max > (options->states_body_size ? (uint64_t)INT64_MAX : 0)) {
        return (struct hm_option_error){"the size is too large", HM_SITE_OPTION_BODY_SIZE};
    }
    uint32_t timeout_ms = options->timeout_ms;
    if (timeout_ms &&
        (timeout_ms < HM_SITE_TIMEOUT_MS_MIN || timeout_ms > HM_SITE_TIMEOUT_MS_MAX)) {
        return (struct hm_option_error){"expected a duration from 2s to 1d",
                                        HM_SITE_OPTION_TIMEOUT};
    }
    return (struct hm_option_error){0};
}

size_t hm_site_options_measure(const struct hm_site_options *options)
{
    const struct hm_site_login *login = &options->login;
    size_t bytes = HM_SUM(options->headers, options->headers_count, header,
                          HEADER_OVERHEAD_BYTES + header->name.size + header->value.size);
    if (options->states_login) {
        bytes +=
            LOGIN_OVERHEAD_BYTES + login->service.size + login->path.size + login->sign_in.size;
    }
    if (options->states_body_size) {
        bytes += NUMBER_LINE_BYTES;
    }
    if (options->timeout_ms) {
        bytes += NUMBER_LINE_BYTES;
    }
    return bytes;
}

bool hm_site_has_options(const struct hm_site_declaration *site)
{
    return !hm_site_options_are_empty(&site->options) ||
           HM_FIND(site->routes, site->routes_count, route,
                   route->redirect.size || !hm_site_options_are_empty(&route->options));
}

/* ---- logins ---- */

bool hm_site_login_equal(const struct hm_site_login *a, const struct hm_site_login *b)
{
    if (!a || !b) {
        return a == b;
    }
    return hm_name_equal(&a->service, &b->service) && hm_bytes_equal(a->path, b->path);
}

const struct hm_site_login *hm_site_next_login(const struct hm_site_declaration *site,
                                               size_t *cursor)
{
    const struct hm_site_login *login = NULL;
    for (; !login && *cursor <= site->routes_count; (*cursor)++) {
        login =
            hm_site_options_login(*cursor ? &site->routes[*cursor - 1].options : &site->options);
    }
    return login;
}

bool hm_site_has_login_service(const struct hm_site_declaration *site,
                               const struct hm_name *service)
{
    const struct hm_site_login *login;
    for (size_t cursor = 0; (login = hm_site_next_login(site, &cursor));) {
        if (hm_name_equal(&login->service, service)) {
            return true;
        }
    }
    return false;
}

/* ---- the values for a path ---- */

static bool states_option(const struct hm_site_options *options, enum hm_site_option option)
{
    HM_ASSERT(option != HM_SITE_OPTION_HEADERS);
    if (option == HM_SITE_OPTION_LOGIN) {
        return options->states_login;
    }
    return option == HM_SITE_OPTION_TIMEOUT ? options->timeout_ms > 0 : options->states_body_size;
}

const struct hm_site_options *hm_site_find_options(const struct hm_site_declaration *site,
                                                   struct hm_bytes path, enum hm_site_option option)
{
    const struct hm_site_options *options = &site->options;
    size_t longest = 0;
    HM_EACH(site->routes, site->routes_count, route) {
        if (route->prefix.size > longest && states_option(&route->options, option) &&
            hm_path_has_prefix(path, route->prefix)) {
            longest = route->prefix.size;
            options = &route->options;
        }
    }
    return options;
}

static bool visit_own_headers(const struct hm_site_options *options, hm_header_visitor *visitor,
                              void *context)
{
    return !HM_FIND(options->headers, options->headers_count, header, !visitor(context, header));
}

bool hm_site_visit_headers(const struct hm_site_declaration *site, struct hm_bytes path,
                           hm_header_visitor *visitor, void *context)
{
    bool continues = visit_own_headers(&site->options, visitor, context);
    HM_EACH(site->routes, site->routes_count, route) {
        if (continues && hm_path_has_prefix(path, route->prefix)) {
            continues = visit_own_headers(&route->options, visitor, context);
        }
    }
    return continues;
}

const struct hm_declared_route *hm_site_find_redirect(const struct hm_site_declaration *site,
                                                      struct hm_bytes path)
{
    const struct hm_declared_route *longest = NULL;
    HM_EACH(site->routes, site->routes_count, route) {
        bool is_longer = !longest || route->prefix.size > longest->prefix.size;
        bool has_target = route->service.size || route->redirect.size;
        if (is_longer && has_target && hm_path_has_prefix(path, route->prefix)) {
            longest = route;
        }
    }
    return longest && longest->redirect.size ? longest : NULL;
}

/* ---- text ---- */

void hm_site_login_describe(const struct hm_site_login *login, struct hm_buf *out)
{
    if (login->service.size) {
        hm_buf_printf(out, "login %s %.*s", login->service.text, HM_TEXT(login->path));
    } else {
        hm_buf_append_text(out, "login none");
    }
}

void hm_site_options_describe(const struct hm_site_options *options, const char *separator,
                              struct hm_buf *out)
{
    if (options->states_login) {
        hm_buf_append_text(out, separator);
        hm_site_login_describe(&options->login, out);
    }
    if (options->login.sign_in.size) {
        hm_buf_printf(out, " (sign in at %.*s)", HM_TEXT(options->login.sign_in));
    }
    HM_EACH(options->headers, options->headers_count, header) {
        hm_buf_printf(out, "%sheader %.*s", separator, HM_TEXT(header->name));
        hm_buf_append_text(out, header->value.size ? ": " : " (removed)");
        hm_buf_append(out, header->value.data, header->value.size);
    }
    if (options->states_body_size) {
        hm_buf_printf(out, "%smax_body_size ", separator);
        hm_conf_number_print(HM_CONF_SIZE, (int64_t)options->body_bytes_max, out);
    }
    if (options->timeout_ms) {
        hm_buf_printf(out, "%stimeout ", separator);
        hm_conf_number_print(HM_CONF_DURATION, options->timeout_ms, out);
    }
}
