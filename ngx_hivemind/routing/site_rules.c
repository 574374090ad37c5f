#include "ngx_hivemind/routing/site_rules.h"

#include "core/base/memory.h"
#include "core/base/words.h"
#include "core/conf/networks.h"

#include <stdlib.h>
#include <string.h>

#define REDIRECT   "\n" HM_REDIRECT_TAG
#define ALLOWLIST  HM_RULE_ALLOWLIST
#define ROUTE      "\n" HM_PATH_ROUTE_TAG
#define STRIP      "\n" HM_STRIP_PREFIX_TAG
#define EXCLUSIVE  "\nexclusive"
#define HISTORY    "\nhistory="
#define GUARDS     "\nguards"
#define RESTRICTED "\nrestricted"
/* Reserves space for an empty list and the other lines. */
#define LISTS_BYTES_MAX (HM_SITE_LISTS_BYTES - 512)

static bool has_line(struct hm_buf *text, struct hm_buf *line)
{
    const char *at = hm_buf_text(text);
    while ((at = strstr(at, hm_buf_text(line))) && at[line->size] && at[line->size] != '\n') {
        at++;
    }
    return at;
}

/* A list that is invalid or does not fit is replaced with an empty list, which denies all
 * clients. */
void hm_rules_add_networks(struct hm_buf *text, struct hm_bytes list)
{
    HM_LOCAL(hm_buf, line);
    hm_buf_printf(&line, ALLOWLIST "%.*s", HM_TEXT(list));
    list = hm_bytes_of_text(hm_buf_text(&line) + strlen(ALLOWLIST));
    bool is_valid = hm_networks_find(list, NULL) != HM_MATCH_INVALID_LIST;
    if (!is_valid || (!has_line(text, &line) && text->size + line.size > LISTS_BYTES_MAX)) {
        line.size = strlen(ALLOWLIST);
    }
    hm_buf_append(text, line.data, has_line(text, &line) ? 0 : line.size);
}

void hm_rules_add_lists(struct hm_buf *text, struct hm_bytes rules)
{
    char copy[HM_SITE_RULES_BYTES];
    for (const char *at = hm_text_copy(rules, copy, sizeof copy) ? copy : ALLOWLIST;
         (at = strstr(at, ALLOWLIST));) {
        at += strlen(ALLOWLIST);
        hm_rules_add_networks(text, (struct hm_bytes){(const uint8_t *)at, strcspn(at, "\n")});
    }
}

void hm_rules_draft_add(struct hm_rules_draft *draft, const struct hm_service *instance,
                        bool gets_requests)
{
    const struct hm_domain *first = instance->vhosts;
    const struct hm_domain *claim =
        HM_FIND(first, instance->vhosts_count, one, hm_bytes_equal(one->name, draft->site));
    if (instance == draft->last) {
        return;
    }
    draft->last = instance;
    HM_LOCAL(hm_buf, list);
    enum hm_site_access site_access =
        hm_tags_site_access(instance->tags, instance->tags_count, &list);
    bool restricts_service =
        draft->site.size == 0 && instance->vhosts_count && !draft->ignores_access_tag;
    if ((claim || restricts_service) && site_access == HM_ACCESS_ALLOWLIST) {
        hm_rules_add_networks(&draft->text, hm_buf_view(&list));
    }
    if (draft->site.size == 0) {
        hm_site_settings_merge_service(&draft->settings, draft->split, instance);
    }
    draft->has_unlisted_https |=
        hm_tags_have_backend_https(instance->tags, instance->tags_count) &&
        !hm_site_settings_apply_to_service(draft->split, instance->tags, instance->tags_count);
    if (claim == NULL) {
        return;
    }
    hm_site_settings_merge_routes(&draft->settings, instance);
    draft->is_claimed = true;
    draft->has_access_tag = draft->has_access_tag || site_access != HM_ACCESS_UNSPECIFIED;
    draft->is_opened = draft->is_opened || site_access == HM_ACCESS_PUBLIC;
    if (claim == first || !hm_tags_redirect(instance->tags, instance->tags_count, draft->site) ||
        !hm_name_is_domain(first->name)) {
        draft->is_served = true;
    } else if (draft->target.size == 0 || (gets_requests && !draft->target_works)) {
        draft->target = first->name;
        draft->target_works = gets_requests;
    }
}

/* Reads the next route in `text`, and advances `*cursor` to the end of its line. */
static bool read_next_route(const char *text, size_t *cursor, struct hm_path_route *route)
{
    const char *line;
    while ((line = strstr(text + *cursor, ROUTE))) {
        const char *start = line + strlen(ROUTE), *end = strchrnul(start, '\n');
        const char *equals = memrchr(start, '=', (size_t)(end - start));
        *cursor = (size_t)(end - text);
        if (equals && equals > start) {
            route->prefix = (struct hm_bytes){(const uint8_t *)start, (size_t)(equals - start)};
            route->service =
                (struct hm_bytes){(const uint8_t *)equals + 1, (size_t)(end - equals - 1)};
            return true;
        }
    }
    return false;
}

/* Returns true, and skips the line at `*cursor`, if that line begins with `start`. */
static bool skip_line(const char *text, size_t *cursor, const char *start)
{
    if (strncmp(text + *cursor, start, strlen(start)) != 0) {
        return false;
    }
    *cursor += 1 + strcspn(text + *cursor + 1, "\n");
    return true;
}

static bool read_next_guard(const char *text, size_t *cursor, struct hm_guard *guard)
{
    if (!read_next_route(text, cursor, &guard->route)) {
        return false;
    }
    guard->strips = skip_line(text, cursor, STRIP);
    guard->is_restricted = skip_line(text, cursor, RESTRICTED);
    return true;
}

static void write_guard(const struct hm_guard *guard, struct hm_buf *out)
{
    hm_buf_printf(out, ROUTE "%.*s=%.*s", HM_TEXT(guard->route.prefix),
                  HM_TEXT(guard->route.service));
    if (guard->strips) {
        hm_buf_printf(out, STRIP "%.*s", HM_TEXT(guard->route.prefix));
    }
    if (guard->is_restricted) {
        hm_buf_append_text(out, RESTRICTED);
    }
}

void hm_rules_draft_add_guard(struct hm_rules_draft *draft, const struct hm_guard *guard)
{
    if (draft->guards.size >= HM_SITE_RULES_BYTES) {
        return;
    }
    struct hm_guard known;
    for (size_t cursor = 0; read_next_guard(hm_buf_text(&draft->guards), &cursor, &known);) {
        if (known.strips == guard->strips &&
            hm_bytes_equal(known.route.prefix, guard->route.prefix) &&
            hm_bytes_equal(known.route.service, guard->route.service)) {
            return;
        }
    }
    write_guard(guard, &draft->guards);
}

/* Returns true if the rules have the guard's route. */
static bool has_same_route(struct hm_buf *text, const struct hm_guard *guard)
{
    HM_LOCAL(hm_buf, route);
    HM_LOCAL(hm_buf, strip);
    write_guard(&(struct hm_guard){.route = guard->route}, &route);
    hm_buf_printf(&strip, STRIP "%.*s", HM_TEXT(guard->route.prefix));
    return has_line(text, &route) && has_line(text, &strip) == guard->strips;
}

static void append_guards(struct hm_rules_draft *draft)
{
    HM_LOCAL(hm_buf, lines);
    struct hm_guard guard;
    for (size_t cursor = 0; read_next_guard(hm_buf_text(&draft->guards), &cursor, &guard);) {
        if (!has_same_route(&draft->text, &guard)) {
            write_guard(&guard, &lines);
        }
    }
    if (draft->guards.size >= HM_SITE_RULES_BYTES ||
        draft->text.size + strlen(GUARDS) + lines.size >= HM_SITE_RULES_BYTES) {
        hm_buf_append_text(&draft->text, ALLOWLIST);
    } else if (lines.size) {
        hm_buf_printf(&draft->text, GUARDS "%s", hm_buf_text(&lines));
    }
}

struct hm_bytes hm_rules_before_recovery(struct hm_bytes rules, uint64_t *history)
{
    char text[HM_SITE_RULES_BYTES];
    const char *line = hm_text_copy(rules, text, sizeof text) ? strstr(text, HISTORY) : NULL;
    uint64_t then = line ? strtoull(line + strlen(HISTORY), NULL, 10) : *history;
    if (then == *history || strstr(text, ALLOWLIST) != text) {
        return (struct hm_bytes){0};
    }
    *history = then;
    return (struct hm_bytes){rules.data + strlen(ALLOWLIST),
                             strcspn(text + strlen(ALLOWLIST), "\n")};
}

struct hm_bytes hm_rules_draft_end(struct hm_rules_draft *draft)
{
    if (draft->site.size && draft->text.size) {
        hm_buf_printf(&draft->text, HISTORY "%llu", (unsigned long long)draft->history);
    }
    HM_EACH(draft->settings.items, draft->settings.count, setting) {
        hm_buf_printf(&draft->text, "\n%s", setting->tag);
    }
    if (draft->has_failed_instances) {
        hm_buf_append_text(&draft->text, HM_RULE_FAILED_INSTANCES);
    }
    if (draft->is_exclusive) {
        hm_buf_append_text(&draft->text, EXCLUSIVE);
    }
    if (draft->has_unlisted_https) {
        hm_buf_append_text(&draft->text, "\n" HM_RULE_UNLISTED_HTTPS);
    }
    if (draft->target.size && !draft->is_served) {
        hm_buf_printf(&draft->text, REDIRECT "%.*s", HM_TEXT(draft->target));
    }
    if (draft->guards.size) {
        append_guards(draft);
    }
    return hm_buf_view(&draft->text);
}

void hm_rules_draft_fini(struct hm_rules_draft *draft)
{
    hm_site_settings_fini(&draft->settings);
    hm_buf_fini(&draft->guards);
    hm_buf_fini(&draft->text);
}

const struct hm_site *hm_site_find(const struct hm_table *table, enum hm_route_kind kind,
                                   struct hm_bytes name, struct hm_site *site)
{
    uint64_t generation = hm_table_details(table).generation; /* must be read before the table */
    if (name.size && site->generation == generation && site->kind == kind &&
        site->name_size == name.size && memcmp(site->name, name.data, name.size) == 0) {
        return site;
    }
    struct hm_table_reader reading;
    site->status = HM_BUSY;
    for (int i = 0;
         i < HM_TABLE_ATTEMPTS && site->status == HM_BUSY && hm_table_begin(table, &reading); i++) {
        struct hm_route route;
        bool is_found = hm_table_find_domain(&reading, kind, name, &route);
        if (is_found) {
            site->service = hm_route_service(&route);
            site->number = kind == HM_ROUTE_VHOST ? hm_route_site(hm_route_name(&route)) : 0;
            (void)hm_text_copy(hm_route_rules(&route), site->rules, sizeof site->rules);
        }
        if (hm_table_end(&reading)) {
            site->status = is_found ? HM_OK : HM_NOT_FOUND;
        }
    }
    if (site->status != HM_OK) {
        site->service = (struct hm_name){0};
        site->number = 0;
        site->rules[0] = '\0';
    }
    site->is_declared = memcmp(site->rules, HM_RULE_DECLARED, strlen(HM_RULE_DECLARED)) == 0;
    site->is_exclusive = kind == HM_ROUTE_SERVICE && strstr(site->rules, EXCLUSIVE);
    site->has_routes = (site->rules[0] && strstr(site->rules, ROUTE)) ||
                       (site->is_declared && strstr(site->rules, HM_RULE_RESTRICTION));
    char *guards = site->has_routes ? strstr(site->rules, GUARDS) : NULL;
    site->guards_at = 0;
    if (guards) {
        *guards = '\0';
        site->guards_at = (size_t)(guards - site->rules) + strlen(GUARDS);
    }
    site->strips = site->has_routes && strstr(site->rules, STRIP);
    site->kind = kind;
    site->generation = generation;
    site->name_size = site->status != HM_BUSY && name.size <= sizeof site->name ? name.size : 0;
    if (site->name_size) {
        memcpy(site->name, name.data, name.size);
    }
    return site;
}

bool hm_site_is_closed(const struct hm_site *site)
{
    return site->status == HM_BUSY || strstr(site->rules, ALLOWLIST);
}

bool hm_site_next_allowlist(const struct hm_site *site, size_t *cursor, struct hm_bytes *list)
{
    const char *line = strstr(site->rules + *cursor, ALLOWLIST);
    if (!line) {
        return false;
    }
    const char *start = line + strlen(ALLOWLIST);
    *list = (struct hm_bytes){(const uint8_t *)start, strcspn(start, "\n")};
    *cursor = (size_t)(start - site->rules) + list->size;
    return true;
}

bool hm_site_allows(const struct hm_site *site, const struct hm_addr *addr, bool by_itself)
{
    bool allows = site->status != HM_BUSY;
    struct hm_bytes list;
    for (size_t cursor = 0; allows && hm_site_next_allowlist(site, &cursor, &list);) {
        allows = hm_networks_find(list, addr) >= (by_itself ? HM_MATCH_ADDRESS : HM_MATCH_NETWORK);
    }
    return allows;
}

bool hm_site_next_route(const struct hm_site *site, size_t *cursor, struct hm_path_route *route)
{
    return read_next_route(site->rules, cursor, route);
}

bool hm_site_next_guard(const struct hm_site *site, size_t *cursor, struct hm_guard *guard)
{
    return site->guards_at && read_next_guard(site->rules + site->guards_at, cursor, guard);
}

bool hm_site_next_restriction(const struct hm_site *site, size_t *cursor,
                              struct hm_restriction *restriction)
{
    const char *line = strstr(site->rules + *cursor, HM_RULE_RESTRICTION "/");
    if (!line) {
        return false;
    }
    const char *prefix = line + strlen(HM_RULE_RESTRICTION), *end = strchrnul(prefix, '\n');
    const char *space = memchr(prefix, ' ', (size_t)(end - prefix));
    const char *prefix_end = space ? space : end;
    const char *networks = space ? space + 1 : end;
    restriction->prefix = (struct hm_bytes){(const uint8_t *)prefix, (size_t)(prefix_end - prefix)};
    restriction->networks = (struct hm_bytes){(const uint8_t *)networks, (size_t)(end - networks)};
    *cursor = (size_t)(end - site->rules);
    return true;
}

void hm_site_of_restriction(const struct hm_site *site, const struct hm_restriction *restriction,
                            struct hm_site *out)
{
    const size_t start = strlen(ALLOWLIST);
    memcpy(out->rules, ALLOWLIST, start);
    (void)hm_text_copy(restriction->networks, out->rules + start, sizeof out->rules - start);
    memcpy(out->name, site->name, site->name_size);
    out->name_size = site->name_size;
    out->is_declared = true;
}

uint32_t hm_site_route_pool(const struct hm_site *site, struct hm_bytes prefix)
{
    if (!site->is_declared || hm_site_is_closed(site)) {
        return 0;
    }
    struct hm_restriction restriction;
    for (size_t cursor = 0; hm_site_next_restriction(site, &cursor, &restriction);) {
        if (hm_bytes_equal(restriction.prefix, prefix)) {
            return 0;
        }
    }
    return HM_POOL_PUBLIC;
}

struct hm_path_route hm_site_match_route(const struct hm_site *site, struct hm_bytes path)
{
    struct hm_path_route route, longest = {.service = hm_name_bytes(&site->service)};
    for (size_t cursor = 0; site->has_routes && hm_site_next_route(site, &cursor, &route);) {
        if (route.prefix.size > longest.prefix.size && hm_path_has_prefix(path, route.prefix)) {
            longest = route;
        }
    }
    return longest;
}

bool hm_site_route_path(const struct hm_site *site, struct hm_bytes path, struct hm_name *service)
{
    if (!site->has_routes) {
        return false;
    }
    const struct hm_path_route route = hm_site_match_route(site, path);
    return hm_site_route_service(site, &route, service);
}

bool hm_site_route_service(const struct hm_site *site, const struct hm_path_route *route,
                           struct hm_name *service)
{
    return route->prefix.size &&
           hm_name_set(service, (const char *)route->service.data, route->service.size) &&
           !hm_name_equal_nocase(service, &site->service);
}

bool hm_site_strips(const struct hm_site *site, struct hm_bytes prefix)
{
    for (const char *at = site->rules; site->strips && (at = strstr(at, STRIP));) {
        at += strlen(STRIP);
        if (hm_bytes_equal(prefix, (struct hm_bytes){(const uint8_t *)at, strcspn(at, "\n")})) {
            return true;
        }
    }
    return false;
}

struct hm_bytes hm_site_stripped_prefix(const struct hm_site *site, struct hm_bytes path)
{
    struct hm_bytes longest = hm_site_match_route(site, path).prefix;
    return longest.size && hm_site_strips(site, longest) ? longest : (struct hm_bytes){0};
}

/* Returns true if `nested` lies below `prefix`, and every backend finds the path in `nested`. */
static bool is_in_nested_prefix(const struct hm_request_path *path, struct hm_bytes prefix,
                                struct hm_bytes nested)
{
    return nested.size > prefix.size && hm_path_has_prefix(nested, prefix) &&
           hm_request_path_must_match(path, nested);
}

static bool is_in_nested_route(const struct hm_site *site, const struct hm_request_path *path,
                               struct hm_bytes prefix)
{
    struct hm_path_route route;
    for (size_t cursor = 0; hm_site_next_route(site, &cursor, &route);) {
        if (is_in_nested_prefix(path, prefix, route.prefix)) {
            return true;
        }
    }
    return false;
}

static bool covers_path(const struct hm_site *site, struct hm_bytes prefix,
                        const struct hm_request_path *path)
{
    return hm_request_path_may_match(path, prefix) && !is_in_nested_route(site, path, prefix);
}

static bool is_in_exemption(const struct hm_site *site, const struct hm_request_path *path,
                            struct hm_bytes prefix)
{
    for (const char *at = site->rules; (at = strstr(at, HM_RULE_EXEMPTION));) {
        at += strlen(HM_RULE_EXEMPTION);
        const struct hm_bytes exempt = {(const uint8_t *)at, strcspn(at, "\n")};
        if (is_in_nested_prefix(path, prefix, exempt)) {
            bool has_service = hm_site_match_route(site, prefix).prefix.size == prefix.size;
            return !has_service;
        }
    }
    return false;
}

bool hm_site_restriction_covers(const struct hm_site *site,
                                const struct hm_restriction *restriction,
                                const struct hm_request_path *path)
{
    return covers_path(site, restriction->prefix, path) &&
           !is_in_exemption(site, path, restriction->prefix);
}

bool hm_site_guard_covers(const struct hm_site *site, const struct hm_guard *guard,
                          const struct hm_request_path *path)
{
    return covers_path(site, guard->route.prefix, path);
}

bool hm_site_next_possible_route(const struct hm_site *site, const struct hm_request_path *path,
                                 size_t *cursor, struct hm_name *service)
{
    struct hm_path_route route;
    while (hm_site_next_route(site, cursor, &route)) {
        if (hm_request_path_may_match(path, route.prefix) &&
            !is_in_nested_route(site, path, route.prefix) &&
            hm_name_set(service, (const char *)route.service.data, route.service.size) &&
            !hm_name_equal_nocase(service, &site->service)) {
            return true;
        }
    }
    return false;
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

struct hm_bytes hm_site_target(const struct hm_table *table, const struct hm_site *site,
                               struct hm_site *other)
{
    const char *rule = strstr(site->rules, REDIRECT); /* a redirect is always the last rule */
    struct hm_bytes target = hm_bytes_of_text(rule ? rule + strlen(REDIRECT) : "");
    if (site->is_declared) {
        return target;
    }
    bool leads = rule && hm_site_find(table, HM_ROUTE_VHOST, target, other)->status == HM_OK &&
                 hm_name_equal(&other->service, &site->service) && !strstr(other->rules, REDIRECT);
    return leads ? target : (struct hm_bytes){0};
}
