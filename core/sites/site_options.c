#include "core/sites/site_options.h"

#include "core/conf/networks.h"
#include "core/service/site_settings.h"

#include <string.h>

/* The keywords, separators and numbers in the rules of nginx. */
#define LOGIN_OVERHEAD_BYTES  9u
#define HEADER_OVERHEAD_BYTES 9u
#define NUMBER_LINE_BYTES     32u
#define KEY_OVERHEAD_BYTES    16u

/* ---- all keys ---- */

/* Returns true if the options state any form of the key. */
static bool states_option(const struct hm_site_options *options, enum hm_site_option option)
{
    for (size_t i = option; i < HM_COUNT(hm_site_keys) && hm_site_keys[i].base == option; i++) {
        if (hm_site_key_is_stated(&hm_site_keys[i], options)) {
            return true;
        }
    }
    return false;
}

bool hm_site_options_add(struct hm_site_options *options, const struct hm_site_key *key,
                         struct hm_bytes text, struct hm_arena *arena)
{
    if (text.size == 0 || text.size > HM_WIRE_TEXT_BYTES_MAX || states_option(options, key->base) ||
        HM_FIND(text.data, text.size, byte, *byte < ' ' && *byte != '\t')) {
        return false;
    }
    return !hm_site_key_parse(key, text, arena, options).message &&
           hm_site_key_is_stated(key, options);
}

struct hm_option_error hm_site_options_find_error(const struct hm_site_declaration *site,
                                                  const struct hm_site_options *options)
{
    HM_EACH(hm_site_keys, HM_COUNT(hm_site_keys), key) {
        struct hm_key_error error = key->check(site, options);
        if (hm_site_keys[key->base].is_site_only && options != &site->options &&
            hm_site_key_is_stated(key, options)) {
            error = (struct hm_key_error){"only a site can have this key, not a route"};
        }
        if (error.message) {
            return (struct hm_option_error){error.message, hm_site_key_number(key), error.item};
        }
    }
    return (struct hm_option_error){};
}

size_t hm_site_options_measure_new_keys(const struct hm_site_options *options)
{
    size_t bytes = 0;
    HM_EACH(hm_site_keys, HM_COUNT(hm_site_keys), key) {
        if (hm_site_key_is_new(key) && hm_site_key_is_stated(key, options)) {
            HM_LOCAL(hm_buf, text);
            hm_site_key_print(key, options, &text);
            bytes += KEY_OVERHEAD_BYTES + strlen(key->name) + text.size;
        }
    }
    return bytes;
}

/* The keys of release 2.0 have their own lines in the rules, and a replay needs their old sizes. */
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
    return bytes + hm_site_options_measure_new_keys(options);
}

bool hm_site_options_are_empty(const struct hm_site_options *options)
{
    return !HM_FIND(hm_site_keys, HM_COUNT(hm_site_keys), key, hm_site_key_is_stated(key, options));
}

static bool has_same_value(const struct hm_site_key *key, const struct hm_site_options *a,
                           const struct hm_site_options *b)
{
    if (!hm_site_key_is_stated(key, a) || !hm_site_key_is_stated(key, b)) {
        return hm_site_key_is_stated(key, a) == hm_site_key_is_stated(key, b);
    }
    HM_LOCAL(hm_buf, first);
    HM_LOCAL(hm_buf, second);
    hm_site_key_print(key, a, &first);
    hm_site_key_print(key, b, &second);
    return hm_bytes_equal(hm_buf_view(&first), hm_buf_view(&second));
}

bool hm_site_options_equal(const struct hm_site_options *a, const struct hm_site_options *b)
{
    return !HM_FIND(hm_site_keys, HM_COUNT(hm_site_keys), key, !has_same_value(key, a, b));
}

bool hm_site_has_options(const struct hm_site_declaration *site)
{
    return !hm_site_options_are_empty(&site->options) ||
           HM_FIND(site->routes, site->routes_count, route,
                   route->redirect.size || !hm_site_options_are_empty(&route->options));
}

const struct hm_site_key *hm_site_find_newest_key(const struct hm_site_declaration *site)
{
    const struct hm_site_key *newest = nullptr;
    HM_EACH(hm_site_keys, HM_COUNT(hm_site_keys), key) {
        if (!hm_site_key_is_new(key) || (newest && key->level <= newest->level)) {
            continue;
        }
        if (hm_site_key_is_stated(key, &site->options) ||
            HM_FIND(site->routes, site->routes_count, route,
                    hm_site_key_is_stated(key, &route->options))) {
            newest = key;
        }
    }
    return newest;
}

/* ---- logins ---- */

bool hm_site_login_equal(const struct hm_site_login *a, const struct hm_site_login *b)
{
    if (!a || !b) {
        return a == b;
    }
    return hm_name_equal(&a->service, &b->service) && hm_bytes_equal(a->path, b->path) &&
           hm_bytes_equal(a->users, b->users);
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

static const struct hm_site_login *next_login_of_kind(const struct hm_site_declaration *site,
                                                      enum hm_login_kind kind, size_t *cursor)
{
    const struct hm_site_login *login;
    do {
        login = hm_site_next_login(site, cursor);
    } while (login && hm_site_login_kind(login) != kind);
    return login;
}

bool hm_site_has_login_kind(const struct hm_site_declaration *site, enum hm_login_kind kind)
{
    return next_login_of_kind(site, kind, &(size_t){0}) != nullptr;
}

const struct hm_name *hm_site_next_login_service(const struct hm_site_declaration *site,
                                                 size_t *cursor)
{
    const struct hm_site_login *login = next_login_of_kind(site, HM_LOGIN_SERVICE, cursor);
    return login ? &login->service : nullptr;
}

struct hm_bytes hm_site_login_find_digest(const struct hm_site_login *login, struct hm_bytes name)
{
    struct hm_bytes rest = login->users;
    for (struct hm_site_user user; hm_site_text_next_entry(&rest, &user.name, &user.digest);) {
        if (hm_bytes_equal(user.name, name)) {
            return user.digest;
        }
    }
    return (struct hm_bytes){};
}

bool hm_site_has_login_service(const struct hm_site_declaration *site,
                               const struct hm_name *service)
{
    const struct hm_name *other;
    for (size_t cursor = 0; (other = hm_site_next_login_service(site, &cursor));) {
        if (hm_name_equal(other, service)) {
            return true;
        }
    }
    return false;
}

/* ---- the values for a path ---- */

const struct hm_site_options *hm_site_find_options(const struct hm_site_declaration *site,
                                                   struct hm_bytes path, enum hm_site_option option)
{
    HM_ASSERT(option != HM_SITE_OPTION_HEADERS);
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

/* The front page redirects to exactly the URL's path, which may be a file. */
static struct hm_path_redirect redirect_whole_site(struct hm_bytes url, struct hm_bytes path)
{
    const bool has_path = HM_SUM(url.data, url.size, byte, (size_t)(*byte == '/')) > 2;
    return (struct hm_path_redirect){url, {path.data, has_path && hm_text_is(path, "/") ? 1 : 0}};
}

struct hm_path_redirect hm_site_find_redirect(const struct hm_site_declaration *site,
                                              struct hm_bytes path)
{
    if (hm_site_only_redirects(site)) {
        return redirect_whole_site(site->options.redirect, path);
    }
    const struct hm_declared_route *longest = NULL;
    HM_EACH(site->routes, site->routes_count, route) {
        bool is_longer = !longest || route->prefix.size > longest->prefix.size;
        bool has_target = route->service.size || route->redirect.size;
        if (is_longer && has_target && hm_path_has_prefix(path, route->prefix)) {
            longest = route;
        }
    }
    return longest ? (struct hm_path_redirect){longest->redirect, longest->prefix}
                   : (struct hm_path_redirect){};
}

/* ---- text ---- */

static void describe_value(const struct hm_site_key *key, const struct hm_site_options *options,
                           const char *separator, struct hm_buf *out)
{
    HM_LOCAL(hm_buf, text);
    hm_site_key_print(key, options, &text);
    const struct hm_conf_key *schema = hm_site_key_schema(key);
    struct hm_bytes rest = hm_buf_view(&text);
    if (schema->shape == HM_CONF_ONE && !schema->child) {
        hm_buf_printf(out, "%s%s ", separator, key->name);
        hm_site_text_spell(schema, rest, out);
    } else if (schema->shape == HM_CONF_LIST) {
        while (rest.size) {
            const struct hm_bytes item = hm_networks_take_item(&rest);
            hm_buf_printf(out, "%s%s %.*s", separator, key->name, HM_TEXT(item));
        }
    } else {
        for (struct hm_bytes name, value; hm_site_text_next_entry(&rest, &name, &value);) {
            hm_buf_printf(out, "%s%s %.*s: %.*s", separator, key->name, HM_TEXT(name),
                          HM_TEXT(value));
        }
    }
}

void hm_site_options_describe(const struct hm_site_options *options, const char *separator,
                              struct hm_buf *out)
{
    HM_EACH(hm_site_keys, HM_COUNT(hm_site_keys), key) {
        if (hm_site_key_is_stated(key, options) && key->describe) {
            key->describe(options, separator, out);
        } else if (hm_site_key_is_stated(key, options)) {
            describe_value(key, options, separator, out);
        }
    }
}

static void count_items(const struct hm_site_key *key, const struct hm_site_options *options,
                        const char *separator, struct hm_buf *out)
{
    HM_LOCAL(hm_buf, text);
    hm_site_key_print(key, options, &text);
    const uint8_t delimiter = hm_site_key_schema(key)->shape == HM_CONF_LIST ? ',' : '\t';
    const size_t count = 1 + HM_SUM(text.data, text.size, byte, (size_t)(*byte == delimiter));
    hm_buf_printf(out, "%s%zu %s%s", separator, count, key->noun, count == 1 ? "" : "s");
}

void hm_site_options_summarize(const struct hm_site_options *options, const char *separator,
                               struct hm_buf *out)
{
    HM_LOCAL(hm_buf, counts);
    HM_EACH(hm_site_keys, HM_COUNT(hm_site_keys), key) {
        if (key->base == HM_SITE_OPTION_LOGIN || key->base == HM_SITE_OPTION_REDIRECT ||
            !hm_site_key_is_stated(key, options)) {
            continue;
        }
        if (key->noun) {
            count_items(key, options, separator, &counts);
        } else {
            describe_value(key, options, separator, out);
        }
    }
    hm_buf_append(out, counts.data, counts.size);
}
