#include "core/sites/site_messages.h"

/* Returns nullptr for an empty list. */
#define ALLOCATE(arena, list, count) \
    ((count) ? hm_arena_alloc(arena, count, sizeof *(list)) : nullptr)

/* ---- release 1.3 ---- */

/* Releases 2.0 and 2.1 store every site without options in this format. */
static bool fits_release_1_3(const struct hm_site_declaration *site)
{
    return !hm_site_has_options(site) &&
           !HM_FIND(site->routes, site->routes_count, route, route->omits_allow);
}

static struct hm_site_declaration_1_3 convert_to_1_3(const struct hm_site_declaration *site,
                                                     struct hm_arena *arena)
{
    struct hm_site_declaration_1_3 old = {.name = site->name,
                                          .service = site->service,
                                          .allow = site->allow,
                                          .redirects = site->redirects,
                                          .redirects_count = site->redirects_count};
    old.routes = ALLOCATE(arena, old.routes, site->routes_count);
    HM_EACH(site->routes, site->routes_count, route) {
        old.routes[old.routes_count++] = (struct hm_declared_route_1_3){
            route->prefix, route->service, route->strip, route->allow};
    }
    return old;
}

/* Drops the list `exclusive`, which a site that release 1.3 stored can have. */
static struct hm_site_declaration convert_from_1_3(const struct hm_site_declaration_1_3 *old,
                                                   struct hm_arena *arena)
{
    struct hm_site_declaration site = {old->name, old->service, old->allow, old->redirects,
                                       old->redirects_count};
    site.routes = ALLOCATE(arena, site.routes, old->routes_count);
    HM_EACH(old->routes, old->routes_count, route) {
        site.routes[site.routes_count++] =
            (struct hm_declared_route){route->prefix, route->service, route->strip, route->allow};
    }
    return site;
}

/* ---- release 2.0 ---- */

static struct hm_site_options_2_0 convert_options_to_2_0(const struct hm_site_options *options)
{
    const struct hm_site_login *login = &options->login;
    return (struct hm_site_options_2_0){.states_login = options->states_login,
                                        .login = {login->service, login->path, login->sign_in},
                                        .headers = options->headers,
                                        .headers_count = options->headers_count,
                                        .states_body_size = options->states_body_size,
                                        .body_bytes_max = options->body_bytes_max,
                                        .timeout_ms = options->timeout_ms};
}

static struct hm_site_options convert_options_from_2_0(const struct hm_site_options_2_0 *old)
{
    return (struct hm_site_options){.states_login = old->states_login,
                                    .login = {.service = old->login.service,
                                              .path = old->login.path,
                                              .sign_in = old->login.sign_in},
                                    .headers = old->headers,
                                    .headers_count = old->headers_count,
                                    .states_body_size = old->states_body_size,
                                    .body_bytes_max = old->body_bytes_max,
                                    .timeout_ms = old->timeout_ms};
}

static struct hm_site_declaration_2_0 convert_to_2_0(const struct hm_site_declaration *site,
                                                     struct hm_arena *arena)
{
    struct hm_site_declaration_2_0 old = {site->name, site->service, site->allow, site->redirects,
                                          site->redirects_count};
    old.options = convert_options_to_2_0(&site->options);
    old.routes = ALLOCATE(arena, old.routes, site->routes_count);
    HM_EACH(site->routes, site->routes_count, route) {
        old.routes[old.routes_count++] =
            (struct hm_declared_route_2_0){route->prefix,
                                           route->service,
                                           route->strip,
                                           route->allow,
                                           route->omits_allow,
                                           route->redirect,
                                           convert_options_to_2_0(&route->options)};
    }
    return old;
}

static struct hm_site_declaration convert_from_2_0(const struct hm_site_declaration_2_0 *old,
                                                   struct hm_arena *arena)
{
    struct hm_site_declaration site = {old->name, old->service, old->allow, old->redirects,
                                       old->redirects_count};
    site.options = convert_options_from_2_0(&old->options);
    site.routes = ALLOCATE(arena, site.routes, old->routes_count);
    HM_EACH(old->routes, old->routes_count, route) {
        site.routes[site.routes_count++] =
            (struct hm_declared_route){route->prefix,
                                       route->service,
                                       route->strip,
                                       route->allow,
                                       route->omits_allow,
                                       route->redirect,
                                       convert_options_from_2_0(&route->options)};
    }
    return site;
}

/* ---- lists of keys ---- */

static int compare_values(const void *left, const void *right)
{
    const struct hm_site_value *a = left, *b = right;
    return hm_bytes_compare(a->key, b->key);
}

static struct hm_site_values list_values(const struct hm_site_options *options,
                                         struct hm_arena *arena)
{
    static_assert(HM_SITE_OPTION_COUNT <= HM_SITE_KEYS_MAX);
    struct hm_site_values list = {};
    list.items = ALLOCATE(arena, list.items, (size_t)HM_SITE_OPTION_COUNT);
    HM_EACH(hm_site_keys, HM_COUNT(hm_site_keys), key) {
        if (hm_site_key_is_stated(key, options)) {
            HM_LOCAL(hm_buf, text);
            hm_site_key_print(key, options, &text);
            list.items[list.items_count++] = (struct hm_site_value){
                hm_bytes_of_text(key->name), hm_arena_copy(arena, hm_buf_view(&text))};
        }
    }
    HM_SORT(list.items, list.items_count, compare_values);
    return list;
}

static bool is_canonical(const struct hm_site_key *key, const struct hm_site_options *options,
                         struct hm_bytes text)
{
    HM_LOCAL(hm_buf, printed);
    hm_site_key_print(key, options, &printed);
    return hm_bytes_equal(hm_buf_view(&printed), text);
}

static enum hm_status parse_values(const struct hm_site_values *list, struct hm_arena *arena,
                                   struct hm_site_options *out)
{
    HM_EACH(list->items, list->items_count, item) {
        const struct hm_site_key *key = hm_site_key_find(item->key);
        if (!key) {
            return HM_WRONG_FEATURE;
        }
        const bool is_sorted = item == list->items || compare_values(item - 1, item) < 0;
        if (!is_sorted || !hm_site_options_add(out, key, item->text, arena) ||
            !is_canonical(key, out, item->text)) {
            return HM_BAD_BYTES;
        }
    }
    return HM_OK;
}

static struct hm_keyed_site convert_to_keyed(const struct hm_site_declaration *site,
                                             struct hm_arena *arena)
{
    struct hm_keyed_site keyed = {site->name, site->service, site->allow, site->redirects,
                                  site->redirects_count};
    keyed.values = list_values(&site->options, arena);
    keyed.routes = ALLOCATE(arena, keyed.routes, site->routes_count);
    HM_EACH(site->routes, site->routes_count, route) {
        keyed.routes[keyed.routes_count++] =
            (struct hm_keyed_route){route->prefix,
                                    route->service,
                                    route->strip,
                                    route->allow,
                                    route->omits_allow,
                                    route->redirect,
                                    list_values(&route->options, arena)};
    }
    return keyed;
}

static enum hm_status convert_from_keyed(const struct hm_keyed_site *keyed, struct hm_arena *arena,
                                         struct hm_site_declaration *site)
{
    *site = (struct hm_site_declaration){keyed->name, keyed->service, keyed->allow,
                                         keyed->redirects, keyed->redirects_count};
    site->routes = ALLOCATE(arena, site->routes, keyed->routes_count);
    enum hm_status status = parse_values(&keyed->values, arena, &site->options);
    for (uint32_t i = 0; i < keyed->routes_count && status == HM_OK; i++) {
        const struct hm_keyed_route *route = &keyed->routes[i];
        site->routes[site->routes_count++] =
            (struct hm_declared_route){route->prefix, route->service,     route->strip,
                                       route->allow,  route->omits_allow, route->redirect};
        status = parse_values(&route->values, arena, &site->routes[i].options);
    }
    return status;
}

/* ---- records ---- */

void hm_declared_name_encode(const struct hm_declared_name *name, struct hm_buf *out)
{
    HM_LOCAL(hm_arena, arena);
    const struct hm_site_declaration *site = &name->site;
    if (fits_release_1_3(site)) {
        hm_message_encode(out,
                          &HM_MSG(declared_name_1_3, convert_to_1_3(site, &arena), name->target));
    } else if (!hm_site_find_newest_key(site)) {
        hm_message_encode(out,
                          &HM_MSG(declared_name_2_0, convert_to_2_0(site, &arena), name->target));
    } else {
        hm_message_encode(out, &HM_MSG(keyed_name, convert_to_keyed(site, &arena), name->target));
    }
}

bool hm_declared_name_decode(struct hm_bytes value, struct hm_arena *arena,
                             struct hm_declared_name *out)
{
    struct hm_message message;
    struct hm_declared_name name;
    if (hm_message_decode_only(value, HM_MSG_declared_name_1_3, arena, &message) == HM_OK) {
        name.site = convert_from_1_3(&message.declared_name_1_3.site, arena);
        name.target = message.declared_name_1_3.target;
    } else if (hm_message_decode_only(value, HM_MSG_declared_name_2_0, arena, &message) == HM_OK) {
        name.site = convert_from_2_0(&message.declared_name_2_0.site, arena);
        name.target = message.declared_name_2_0.target;
    } else if (hm_message_decode_only(value, HM_MSG_keyed_name, arena, &message) == HM_OK &&
               convert_from_keyed(&message.keyed_name.site, arena, &name.site) == HM_OK) {
        name.target = message.keyed_name.target;
    } else {
        return false;
    }
    if (!hm_declared_name_is_valid(&name)) {
        return false;
    }
    *out = name;
    return true;
}

/* ---- requests ---- */

const struct hm_site_key *hm_request_sites_find_newest_key(const struct hm_request_sites *request,
                                                           struct hm_bytes *site)
{
    const struct hm_site_key *newest = nullptr;
    HM_EACH(request->changes, request->changes_count, change) {
        const struct hm_site_key *key = hm_site_find_newest_key(&change->site);
        if (key && (!newest || key->level > newest->level)) {
            newest = key;
            *site = change->site.name;
        }
    }
    return newest;
}

struct hm_message hm_request_sites_to_message(const struct hm_request_sites *request,
                                              struct hm_arena *arena)
{
    if (hm_request_sites_find_newest_key(request, &(struct hm_bytes){})) {
        struct hm_request_keyed_sites keyed = {.take_over = request->take_over};
        keyed.changes = ALLOCATE(arena, keyed.changes, request->changes_count);
        HM_EACH(request->changes, request->changes_count, change) {
            keyed.changes[keyed.changes_count++] = (struct hm_keyed_change){
                convert_to_keyed(&change->site, arena), change->action, change->index};
        }
        return (struct hm_message){HM_MSG_request_keyed_sites, .request_keyed_sites = keyed};
    }
    struct hm_request_sites_2_0 old = {.take_over = request->take_over};
    old.changes = ALLOCATE(arena, old.changes, request->changes_count);
    HM_EACH(request->changes, request->changes_count, change) {
        old.changes[old.changes_count++] = (struct hm_site_change_2_0){
            convert_to_2_0(&change->site, arena), change->action, change->index};
    }
    return (struct hm_message){HM_MSG_request_sites_2_0, .request_sites_2_0 = old};
}

struct hm_request_sites hm_request_sites_from_2_0(const struct hm_request_sites_2_0 *request,
                                                  struct hm_arena *arena)
{
    struct hm_request_sites result = {.take_over = request->take_over};
    result.changes = ALLOCATE(arena, result.changes, request->changes_count);
    HM_EACH(request->changes, request->changes_count, change) {
        result.changes[result.changes_count++] = (struct hm_site_change){
            convert_from_2_0(&change->site, arena), change->action, change->index};
    }
    return result;
}

enum hm_status hm_request_sites_from_keyed(const struct hm_request_keyed_sites *request,
                                           struct hm_arena *arena, struct hm_request_sites *out)
{
    struct hm_request_sites result = {.take_over = request->take_over};
    result.changes = ALLOCATE(arena, result.changes, request->changes_count);
    HM_EACH(request->changes, request->changes_count, keyed) {
        struct hm_site_change *change = &result.changes[result.changes_count++];
        *change = (struct hm_site_change){.action = keyed->action, .index = keyed->index};
        const enum hm_status status = convert_from_keyed(&keyed->site, arena, &change->site);
        if (status != HM_OK) {
            return status;
        }
    }
    *out = result;
    return HM_OK;
}

void hm_sites_command_encode(const struct hm_sites_command *command, struct hm_buf *out)
{
    HM_LOCAL(hm_arena, arena);
    const struct hm_message request = hm_request_sites_to_message(&command->request, &arena);
    if (request.kind == HM_MSG_request_keyed_sites) {
        hm_message_encode(
            out, &HM_MSG(keyed_sites_command, request.request_keyed_sites, command->timeout_ms));
    } else {
        hm_message_encode(
            out, &HM_MSG(sites_command_2_0, request.request_sites_2_0, command->timeout_ms));
    }
}

enum hm_status hm_sites_command_decode(struct hm_bytes body, struct hm_arena *arena,
                                       struct hm_sites_command *out)
{
    struct hm_message message;
    if (hm_message_decode_only(body, HM_MSG_sites_command_2_0, arena, &message) == HM_OK &&
        hm_message_is_plain(&message)) {
        const struct hm_sites_command_2_0 *old = &message.sites_command_2_0;
        *out = (struct hm_sites_command){hm_request_sites_from_2_0(&old->request, arena),
                                         old->timeout_ms};
        return HM_OK;
    }
    if (hm_message_decode_only(body, HM_MSG_keyed_sites_command, arena, &message) != HM_OK ||
        !hm_message_is_plain(&message)) {
        return HM_BAD_BYTES;
    }
    const struct hm_keyed_sites_command *keyed = &message.keyed_sites_command;
    const enum hm_status status =
        hm_request_sites_from_keyed(&keyed->request, arena, &out->request);
    if (status == HM_OK) {
        out->timeout_ms = keyed->timeout_ms;
    }
    return status;
}

/* ---- listings ---- */

void hm_sites_page_encode(const struct hm_sites_page *page, struct hm_buf *out)
{
    HM_LOCAL(hm_arena, arena);
    if (HM_FIND(page->sites, page->sites_count, listed, hm_site_find_newest_key(&listed->site))) {
        struct hm_keyed_listed_site *sites = ALLOCATE(&arena, sites, page->sites_count);
        HM_EACH(page->sites, page->sites_count, listed) {
            sites[listed - page->sites] =
                (struct hm_keyed_listed_site){convert_to_keyed(&listed->site, &arena),
                                              listed->target, listed->source, listed->index};
        }
        hm_message_encode(out, &HM_MSG(keyed_sites_page, sites, page->sites_count, page->last));
        return;
    }
    struct hm_listed_site_2_0 *sites = ALLOCATE(&arena, sites, page->sites_count);
    HM_EACH(page->sites, page->sites_count, listed) {
        sites[listed - page->sites] = (struct hm_listed_site_2_0){
            convert_to_2_0(&listed->site, &arena), listed->target, listed->source, listed->index};
    }
    hm_message_encode(out, &HM_MSG(sites_page_2_0, sites, page->sites_count, page->last));
}

static struct hm_sites_page convert_page_from_2_0(const struct hm_sites_page_2_0 *old,
                                                  struct hm_arena *arena)
{
    struct hm_sites_page page = {.last = old->last};
    page.sites = ALLOCATE(arena, page.sites, old->sites_count);
    HM_EACH(old->sites, old->sites_count, listed) {
        page.sites[page.sites_count++] = (struct hm_listed_site){
            convert_from_2_0(&listed->site, arena), listed->target, listed->source, listed->index};
    }
    return page;
}

enum hm_status hm_sites_page_decode(struct hm_bytes body, struct hm_arena *arena,
                                    struct hm_sites_page *out)
{
    struct hm_message message;
    if (hm_message_decode_only(body, HM_MSG_sites_page_2_0, arena, &message) == HM_OK) {
        *out = convert_page_from_2_0(&message.sites_page_2_0, arena);
        return HM_OK;
    }
    if (hm_message_decode_only(body, HM_MSG_keyed_sites_page, arena, &message) != HM_OK) {
        return HM_BAD_BYTES;
    }
    const struct hm_keyed_sites_page *keyed = &message.keyed_sites_page;
    struct hm_sites_page page = {.last = keyed->last};
    page.sites = ALLOCATE(arena, page.sites, keyed->sites_count);
    HM_EACH(keyed->sites, keyed->sites_count, entry) {
        struct hm_listed_site *listed = &page.sites[page.sites_count++];
        *listed = (struct hm_listed_site){{}, entry->target, entry->source, entry->index};
        const enum hm_status status = convert_from_keyed(&entry->site, arena, &listed->site);
        if (status != HM_OK) {
            return status;
        }
    }
    *out = page;
    return HM_OK;
}
