#include "ngx_hivemind/routing/site_rules.h"

#include "core/conf/networks.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

/* The first line in the rules of a name. Release 1.3 omits it if the rules come from tags. */
#define DECLARED  "\ndeclared"
#define ALLOWLIST "\nonly="     /* NETWORKS; a client must match every such line */
#define REDIRECT  "\nredirect=" /* NAME */
/* The lines of one route are consecutive. */
#define ROUTE          "\nroute="                 /* PREFIX=SERVICE */
#define EXEMPTION      "\nexempt="                /* PREFIX */
#define STRIP          "\nhivemind.strip-prefix=" /* PREFIX */
#define RESTRICTION    "\nrestrict="              /* PREFIX NETWORKS */
#define ROUTE_REDIRECT "\nmoved="                 /* TARGET */
/* The NETWORKS of a route without `allow`. */
#define OMITTED_ALLOW "omitted"
/* These lines belong to the preceding route, or to the site if no route precedes them. */
#define LOGIN     "\nlogin="   /* SERVICE PATH SIGN_IN, or nothing for `none` */
#define HEADER    "\nheader="  /* NAME:VALUE */
#define BODY_SIZE "\nbody="    /* BYTES */
#define TIMEOUT   "\ntimeout=" /* MILLISECONDS */
#define KEY       "\nkey="     /* NAME TEXT, for a key with hm_site_key_is_new */
/* Release 2.1 would ignore KEY, but finds an empty HEADER malformed, and then denies the site. */
#define GUARDED_KEY HEADER KEY

/* The space for the allowlists of a service. */
#define LISTS_BYTES_MAX 3584u

_Static_assert(LISTS_BYTES_MAX + HM_PAUSE_EXCEPT_BYTES_MAX + HM_PAUSE_MESSAGE_BYTES_MAX + 512 +
                       HM_SITE_SETTINGS_MAX * (1 + HM_TAG_BYTES_MAX) <=
                   HM_SITE_RULES_BYTES,
               "the rules of a service fit");

/* ---- the rules of a name ---- */

static void write_options(const struct hm_site_options *options, struct hm_buf *out)
{
    const struct hm_site_login *login = hm_site_options_login(options);
    const bool has_first_form = hm_site_key_is_stated(&hm_site_keys[HM_SITE_OPTION_LOGIN], options);
    if (has_first_form) {
        hm_buf_append_text(out, LOGIN);
    }
    if (has_first_form && login) {
        hm_buf_printf(out, "%s %.*s ", login->service.text, HM_TEXT(login->path));
        hm_buf_append(out, login->sign_in.data, login->sign_in.size);
    }
    HM_EACH(options->headers, options->headers_count, header) {
        hm_buf_printf(out, HEADER "%.*s:", HM_TEXT(header->name));
        hm_buf_append(out, header->value.data, header->value.size);
    }
    if (options->states_body_size) {
        hm_buf_printf(out, BODY_SIZE "%" PRIu64, options->body_bytes_max);
    }
    if (options->timeout_ms) {
        hm_buf_printf(out, TIMEOUT "%" PRIu32, options->timeout_ms);
    }
    HM_EACH(hm_site_keys, HM_COUNT(hm_site_keys), key) {
        if (hm_site_key_is_new(key) && hm_site_key_is_stated(key, options)) {
            hm_buf_printf(out, GUARDED_KEY "%s ", key->name);
            hm_site_key_print(key, options, out);
        }
    }
}

static void write_route(const struct hm_declared_route *route, struct hm_buf *out)
{
    if (route->service.size) {
        hm_buf_printf(out, ROUTE "%.*s=%s", HM_TEXT(route->prefix), route->service.text);
    }
    if (hm_site_route_is_exemption(route)) {
        hm_buf_printf(out, EXEMPTION "%.*s", HM_TEXT(route->prefix));
    }
    if (route->strip) {
        hm_buf_printf(out, STRIP "%.*s", HM_TEXT(route->prefix));
    }
    if (route->omits_allow) {
        hm_buf_printf(out, RESTRICTION "%.*s " OMITTED_ALLOW, HM_TEXT(route->prefix));
    } else if (hm_site_route_has_allowlist(route)) {
        hm_buf_printf(out, RESTRICTION "%.*s ", HM_TEXT(route->prefix));
        hm_buf_append(out, route->allow.data, route->allow.size);
    }
    if (route->redirect.size) {
        hm_buf_printf(out, ROUTE_REDIRECT "%.*s", HM_TEXT(route->redirect));
    }
    write_options(&route->options, out);
}

void hm_rules_write_name(const struct hm_name_rules *rules, struct hm_buf *out)
{
    const struct hm_site_declaration *site = &rules->site;
    bool is_public = hm_site_allow_is_public(site->allow);
    if (is_public && site->routes_count == 0 && rules->target.size == 0 &&
        hm_site_options_are_empty(&site->options)) {
        return; /* workers skip all checks while no route of the table has rules */
    }
    hm_buf_append_text(out, DECLARED);
    if (!is_public) {
        hm_buf_append_text(out, ALLOWLIST);
        hm_buf_append(out, site->allow.data, site->allow.size);
    }
    write_options(&site->options, out);
    HM_EACH(site->routes, site->routes_count, route) {
        write_route(route, out);
    }
    if (rules->target.size) {
        hm_buf_printf(out, REDIRECT "%.*s", HM_TEXT(rules->target));
    }
    HM_ASSERT(out->size < HM_SITE_RULES_BYTES);
}

/* ---- the rules of a service ---- */

static bool has_line(struct hm_buf *text, struct hm_buf *line)
{
    const char *at = hm_buf_text(text);
    while ((at = strstr(at, hm_buf_text(line))) && at[line->size] && at[line->size] != '\n') {
        at++;
    }
    return at;
}

void hm_rules_draft_add_allow(struct hm_rules_draft *draft, struct hm_bytes allow)
{
    if (hm_site_allow_is_public(allow) ||
        (draft->text.size && hm_bytes_equal(allow, draft->last_allow))) {
        return;
    }
    draft->last_allow = allow;
    HM_LOCAL(hm_buf, line);
    hm_buf_append_text(&line, ALLOWLIST);
    if (allow.size && hm_utf8_is_plain(allow) &&
        hm_networks_find(allow, NULL) != HM_MATCH_INVALID_LIST) {
        hm_buf_append(&line, allow.data, allow.size);
    }
    if (draft->text.size + line.size > LISTS_BYTES_MAX && !has_line(&draft->text, &line)) {
        line.size = strlen(ALLOWLIST);
    }
    if (!has_line(&draft->text, &line)) {
        hm_buf_append(&draft->text, line.data, line.size);
    }
}

void hm_rules_draft_add_instance(struct hm_rules_draft *draft, const struct hm_service *instance)
{
    hm_site_settings_merge_service(&draft->settings, draft->split, instance);
    draft->has_unlisted_https |=
        hm_tags_have_backend_https(instance->tags, instance->tags_count) &&
        !hm_site_settings_apply_to_service(draft->split, instance->tags, instance->tags_count);
}

struct hm_bytes hm_rules_draft_end(struct hm_rules_draft *draft)
{
    HM_EACH(draft->settings.items, draft->settings.count, setting) {
        hm_buf_printf(&draft->text, "\n%s", setting->tag);
    }
    if (draft->has_unlisted_https) {
        hm_buf_append_text(&draft->text, "\n" HM_RULE_UNLISTED_HTTPS);
    }
    if (draft->pause) {
        hm_buf_append_text(&draft->text, "\n" HM_RULE_PAUSE);
        hm_pause_write(draft->pause, &draft->text);
    }
    return hm_buf_view(&draft->text);
}

void hm_rules_draft_fini(struct hm_rules_draft *draft)
{
    hm_site_settings_fini(&draft->settings);
    hm_buf_fini(&draft->text);
}

/* ---- parsing ---- */

/* Returns true, and sets `value` to the rest of the line, if `line` begins with `key`. */
static inline bool read_value(struct hm_bytes line, const char *key, struct hm_bytes *value)
{
    size_t size = strlen(key);
    if (line.size < size || memcmp(line.data, key, size) != 0) {
        return false;
    }
    *value = (struct hm_bytes){line.data + size, line.size - size};
    return true;
}

/* Returns the last route if it has this prefix, and otherwise adds a public route. Returns NULL if
 * the prefix is invalid, or the site has too many routes. */
static struct hm_declared_route *obtain_route(struct hm_site *site, struct hm_bytes prefix)
{
    uint32_t count = site->declaration.routes_count;
    if (count && hm_bytes_equal(site->routes[count - 1].prefix, prefix)) {
        return &site->routes[count - 1];
    }
    bool is_valid = prefix.size > 1 && prefix.size <= HM_TAG_BYTES_MAX && prefix.data[0] == '/';
    if (!is_valid || count == HM_SITE_ROUTES_MAX) {
        return NULL;
    }
    site->declaration.routes_count++;
    site->routes[count] =
        (struct hm_declared_route){.prefix = prefix, .allow = hm_bytes_of_text(HM_ALLOW_ANY)};
    return &site->routes[count];
}

/* Splits `value` at `separator`, which may be NULL. Returns the route of the prefix before the
 * separator, as obtain_route does, and leaves the rest in `value`. */
static struct hm_declared_route *split_route(struct hm_site *site, struct hm_bytes *value,
                                             const uint8_t *separator)
{
    if (!separator) {
        return NULL;
    }
    const struct hm_bytes prefix = {value->data, (size_t)(separator - value->data)};
    *value = (struct hm_bytes){separator + 1, value->size - prefix.size - 1};
    return obtain_route(site, prefix);
}

static bool parse_login(struct hm_site *site, struct hm_bytes value, struct hm_site_options *out)
{
    out->states_login = site->states_login = true;
    if (value.size == 0) {
        return true;
    }
    site->has_login = site->restricts_paths = true;
    bool has_service = hm_text_name(&value, &out->login.service);
    out->login.path = hm_text_word(&value);
    out->login.sign_in = hm_text_word(&value);
    return has_service && out->login.path.size;
}

static bool parse_header(struct hm_site *site, struct hm_bytes value, struct hm_site_options *out)
{
    const uint8_t *colon = memchr(value.data, ':', value.size);
    if (!colon || colon == value.data || out->headers_count == HM_SITE_HEADERS_MAX) {
        return false;
    }
    if (out->headers_count++ == 0) {
        out->headers = &site->headers[site->header_count];
    }
    size_t name_size = (size_t)(colon - value.data);
    site->headers[site->header_count++] = (struct hm_response_header){
        {value.data, name_size}, {colon + 1, value.size - name_size - 1}};
    return true;
}

static bool parse_key(struct hm_site *site, struct hm_bytes value, struct hm_site_options *out)
{
    const uint8_t *space = memchr(value.data, ' ', value.size);
    const struct hm_bytes name = {value.data, space ? (size_t)(space - value.data) : 0};
    const struct hm_site_key *key = hm_site_key_find(name);
    if (!key || !hm_site_key_is_new(key) ||
        (hm_site_keys[key->base].is_site_only && site->declaration.routes_count)) {
        return false;
    }
    const struct hm_bytes text = {space + 1, value.size - name.size - 1};
    if (!hm_site_options_add(out, key, text, nullptr)) {
        return false;
    }
    if (key->base == HM_SITE_OPTION_LOGIN) {
        site->states_login = site->has_login = site->restricts_paths = true;
    }
    return true;
}

/* Like parse_line, for the lines of the options. Ignores other lines, which service settings use.
 */
static bool parse_option(struct hm_site *site, struct hm_bytes line)
{
    uint32_t count = site->declaration.routes_count;
    struct hm_site_options *options =
        count ? &site->routes[count - 1].options : &site->declaration.options;
    struct hm_bytes value;
    bool is_valid = true;
    if (read_value(line, LOGIN, &value)) {
        is_valid = parse_login(site, value, options);
    } else if (read_value(line, HEADER, &value)) {
        is_valid = parse_header(site, value, options);
    } else if (read_value(line, BODY_SIZE, &value)) {
        options->states_body_size = true;
        options->body_bytes_max = strtoull((const char *)value.data, NULL, 10) & INT64_MAX;
    } else if (read_value(line, TIMEOUT, &value)) {
        options->timeout_ms = (uint32_t)strtoul((const char *)value.data, NULL, 10);
    } else if (read_value(line, KEY, &value)) {
        is_valid = parse_key(site, value, options);
    } else if (count && read_value(line, ROUTE_REDIRECT, &value)) {
        site->routes[count - 1].redirect = value;
    } else {
        return true;
    }
    site->has_options = true;
    return is_valid;
}

/* `line` begins with its newline. Returns false if the line is malformed. */
static bool parse_line(struct hm_site *site, struct hm_bytes line)
{
    struct hm_bytes value;
    struct hm_declared_route *route;
    if (read_value(line, ALLOWLIST, &value)) {
        site->is_closed = true;
        site->site_lists[site->site_list_count++].text = value;
    } else if (read_value(line, ROUTE, &value)) {
        route = split_route(site, &value, memrchr(value.data, '=', value.size));
        return route && hm_name_set(&route->service, (const char *)value.data, value.size);
    } else if (read_value(line, RESTRICTION, &value)) {
        route = split_route(site, &value, memchr(value.data, ' ', value.size));
        if (!route) {
            return false;
        }
        route->omits_allow = hm_text_is(value, OMITTED_ALLOW);
        route->allow = (struct hm_bytes){value.data, route->omits_allow ? 0 : value.size};
        site->restricts_paths |= hm_site_route_has_allowlist(route);
    } else if (read_value(line, STRIP, &value)) {
        route = obtain_route(site, value);
        if (!route) {
            return false;
        }
        route->strip = site->strips = true;
    } else if (read_value(line, EXEMPTION, &value)) {
        return obtain_route(site, value) != NULL;
    } else if (read_value(line, REDIRECT, &value)) {
        site->target = value;
    } else {
        return parse_option(site, line);
    }
    return true;
}

static size_t count_lines(struct hm_bytes text)
{
    const uint8_t *end = text.data + text.size;
    size_t count = 0;
    for (const uint8_t *at = text.data; at; at = memchr(at + 1, '\n', (size_t)(end - at - 1))) {
        count++;
    }
    return count;
}

/* Gives the site a copy of `text`, and empty arrays. A line adds at most one item to each array.
 * `text` must not be in shared memory, where its lines could change after they were counted. */
static void allocate_rules(struct hm_site *site, struct hm_bytes text)
{
    hm_free(site->memory);
    site->memory = nullptr;
    site->rules = "";
    site->rules_size = text.size;
    site->routes = nullptr;
    site->headers = nullptr;
    site->route_lists = site->site_lists = site->denylist = nullptr;
    if (text.size == 0) {
        return;
    }
    const size_t line_count = count_lines(text);
    const size_t route_count = hm_min(line_count, (size_t)HM_SITE_ROUTES_MAX);
    const size_t bytes = route_count * sizeof *site->routes + line_count * sizeof *site->headers +
                         (route_count + line_count + 1) * sizeof *site->site_lists;
    site->memory = hm_alloc(1, bytes + text.size + 1);
    site->routes = site->memory;
    site->headers = (struct hm_response_header *)(site->routes + route_count);
    site->route_lists = (struct hm_allowlist *)(site->headers + line_count);
    site->site_lists = site->route_lists + route_count;
    site->denylist = site->site_lists + line_count;
    site->rules = memcpy(site->denylist + 1, text.data, text.size);
}

static void clear_parsed_rules(struct hm_site *site)
{
    site->declaration.routes = site->routes;
    site->declaration.routes_count = 0;
    site->declaration.options = (struct hm_site_options){0};
    site->target = (struct hm_bytes){0};
    site->is_closed = site->strips = site->restricts_paths = false;
    site->has_options = site->has_login = site->states_login = false;
    site->header_count = site->site_list_count = 0;
}

/* Returns false if the rules are malformed. */
static bool parse_rules(struct hm_site *site, struct hm_bytes text)
{
    allocate_rules(site, text);
    clear_parsed_rules(site);
    for (const char *line = site->rules, *end; *line; line = end) {
        if (line[1] == 'h' && strncmp(line, GUARDED_KEY, strlen(GUARDED_KEY)) == 0) {
            line += strlen(HEADER);
        }
        end = strchrnul(line + 1, '\n');
        if (!parse_line(site, (struct hm_bytes){(const uint8_t *)line, (size_t)(end - line)})) {
            return false;
        }
    }
    for (uint32_t i = 0; i < site->declaration.routes_count; i++) {
        site->route_lists[i].text = site->routes[i].allow;
    }
    if (site->declaration.options.deny.size) {
        site->denylist->text = site->declaration.options.deny;
    }
    bool needs_declaration = site->declaration.routes_count || site->target.size;
    return !needs_declaration || strncmp(site->rules, DECLARED, strlen(DECLARED)) == 0;
}

void hm_site_set_rules(struct hm_site *site, struct hm_bytes text)
{
    if (text.size >= HM_SITE_RULES_BYTES || !parse_rules(site, text)) {
        (void)parse_rules(site, hm_bytes_of_text(ALLOWLIST));
    }
}

void hm_site_fini(struct hm_site *site)
{
    hm_free(site->memory);
    *site = (struct hm_site){};
}

/* ---- lookups ---- */

/* What the table has for a name, besides the rules. */
struct site_summary {
    struct hm_name service;
    uint32_t number;
    unsigned traits;
    unsigned marks;
    bool has_guards;
};

static struct site_summary summarize_route(const struct hm_route *route, enum hm_route_kind kind)
{
    return (struct site_summary){
        .service = hm_route_service(route),
        .number = kind == HM_ROUTE_VHOST ? hm_route_site(hm_route_name(route)) : 0,
        .traits = hm_route_traits(route),
        .marks = hm_route_marks(route),
        .has_guards = kind == HM_ROUTE_SERVICE && hm_route_guards(route).size};
}

static void set_summary(struct hm_site *site, const struct site_summary *summary)
{
    site->declaration.service = summary->service;
    site->number = summary->number;
    site->traits = summary->traits;
    site->marks = summary->marks;
    site->has_guards = summary->has_guards;
}

/* Returns the status of the site. Sets `summary` and `rules` only for HM_OK. */
static enum hm_status copy_route(const struct hm_table *table, enum hm_route_kind kind,
                                 struct hm_bytes name, struct site_summary *summary,
                                 struct hm_buf *rules)
{
    struct hm_table_reader reading;
    for (int i = 0; i < HM_TABLE_ATTEMPTS && hm_table_begin(table, &reading); i++) {
        struct hm_route route;
        if (!hm_table_find_domain(&reading, kind, name, &route)) {
            if (hm_table_end(&reading)) {
                return HM_NOT_FOUND;
            }
            continue;
        }
        const struct site_summary found = summarize_route(&route, kind);
        struct hm_bytes text = hm_route_rules(&route);
        text.size = hm_min(text.size, (size_t)HM_SITE_RULES_BYTES);
        hm_buf_set(rules, text);
        if (hm_table_end(&reading)) {
            *summary = found;
            return HM_OK;
        }
        hm_buf_clear(rules);
    }
    return HM_BUSY;
}

const struct hm_site *hm_site_find(const struct hm_table *table, enum hm_route_kind kind,
                                   struct hm_bytes name, struct hm_site *site)
{
    uint64_t generation = hm_table_generation(table); /* must be read before the table */
    if (name.size && site->generation == generation && site->kind == kind &&
        site->name_size == name.size && memcmp(site->name, name.data, name.size) == 0) {
        return site;
    }
    HM_LOCAL(hm_buf, rules);
    struct site_summary summary = {};
    site->status = copy_route(table, kind, name, &summary, &rules);
    set_summary(site, &summary);
    hm_site_set_rules(site, hm_buf_view(&rules));
    if (site->status == HM_BUSY) {
        site->is_closed = true;
        site->has_guards = kind == HM_ROUTE_SERVICE;
    }
    site->kind = kind;
    site->generation = generation;
    site->name_size = site->status != HM_BUSY && name.size <= sizeof site->name ? name.size : 0;
    if (site->name_size) {
        memcpy(site->name, name.data, name.size);
    }
    return site;
}

bool hm_site_refresh(const struct hm_table *table, struct hm_site *site)
{
    const uint64_t generation = hm_table_generation(table); /* must be read before the table */
    const struct hm_bytes name = {site->name, site->name_size};
    struct hm_table_reader reading;
    struct hm_route route;
    if (site->status != HM_OK || !hm_table_begin(table, &reading) ||
        !hm_table_find_domain(&reading, site->kind, name, &route)) {
        return false;
    }
    const struct site_summary summary = summarize_route(&route, site->kind);
    const struct hm_bytes rules = {(const uint8_t *)site->rules, site->rules_size};
    if (!hm_bytes_equal(hm_route_rules(&route), rules) || !hm_table_end(&reading)) {
        return false;
    }
    set_summary(site, &summary);
    site->generation = generation;
    return true;
}

bool hm_site_next_allowlist(const struct hm_site *site, size_t *cursor, struct hm_bytes *list)
{
    if (*cursor == site->site_list_count) {
        return false;
    }
    *list = site->site_lists[(*cursor)++].text;
    return true;
}

bool hm_site_allows(struct hm_parsed_allowlists *cache, const struct hm_site *site,
                    const struct hm_declared_route *route, const struct hm_addr *addr,
                    bool by_itself)
{
    const int least = by_itself ? HM_MATCH_ADDRESS : HM_MATCH_NETWORK;
    if (!site) {
        return (int)hm_parsed_allowlists_find(cache, route->allow, addr) >= least;
    }
    if (route) {
        struct hm_allowlist *list = &site->route_lists[route - site->routes];
        return (int)hm_parsed_allowlists_search(cache, list, addr) >= least;
    }
    return site->status != HM_BUSY &&
           !HM_FIND(site->site_lists, site->site_list_count, list,
                    (int)hm_parsed_allowlists_search(cache, list, addr) < least);
}

bool hm_site_denies(struct hm_parsed_allowlists *cache, const struct hm_site *site,
                    const struct hm_addr *addr)
{
    return site->declaration.options.deny.size &&
           hm_parsed_allowlists_search(cache, site->denylist, addr) != HM_MATCH_NONE;
}

struct hm_bytes hm_site_setting(const struct hm_site *service, const char *name)
{
    for (const char *at = service->rules; *at && (at = strchr(at, '\n'));) {
        at++;
        if (strncmp(at, name, strlen(name)) == 0) {
            return (struct hm_bytes){(const uint8_t *)at, strcspn(at, "\n")};
        }
    }
    return (struct hm_bytes){0};
}

bool hm_site_find_pause(const struct hm_site *service, struct hm_pause *out)
{
    const struct hm_bytes line = hm_site_setting(service, HM_RULE_PAUSE);
    struct hm_bytes value;
    if (!read_value(line, HM_RULE_PAUSE, &value)) {
        return false;
    }
    if (!hm_pause_parse(value, out)) {
        *out = (struct hm_pause){};
    }
    return true;
}
