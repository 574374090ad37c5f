#include "core/sites/service_guards.h"

#include "core/conf/networks.h"
#include "core/service/site_settings.h"

#include <string.h>

/* A unit of work is one route in one lookup, or this many bytes of an allowlist. */
static constexpr size_t WORK_MAX = 500'000;
static constexpr size_t ALLOW_BYTES_PER_WORK = 64;

#define ROOT hm_bytes_of_text("/")

/* ---- the prefixes ---- */

/* The clients to which some declarations offer a page. */
struct offer {
    bool exists; /* also if every such declaration requires a login */
    struct hm_buf allow;
};

struct page {
    struct hm_bytes prefix;
    struct offer direct;
    /* The offers of paths that a route redirects or sends to another service. Only other spellings
     * of such a path reach the page, so these offers count only if there is no direct offer. */
    struct offer spelled;
};

struct draft {
    const struct hm_name *service;
    struct page *pages;
    size_t page_count;
    size_t work;
};

static bool selects_service(const struct draft *draft, const struct hm_site_declaration *site,
                            struct hm_bytes path)
{
    return hm_name_equal_nocase(hm_site_service_of(site, hm_site_find_route(site, path)),
                                draft->service);
}

static void add_page(struct draft *draft, struct hm_bytes prefix)
{
    if (draft->page_count <= HM_GUARDS_MAX &&
        !HM_FIND(draft->pages, draft->page_count, page, hm_bytes_equal(page->prefix, prefix))) {
        HM_APPEND(draft->pages, draft->page_count) = (struct page){.prefix = prefix};
    }
}

static bool is_restricting(const struct hm_declared_route *route)
{
    return hm_site_route_has_allowlist(route) || hm_site_options_login(&route->options);
}

/* A route also restricts its prefix in the service that would receive it without the route. */
static void add_covered_page(struct draft *draft, const struct hm_site_declaration *site,
                             struct hm_bytes prefix)
{
    const uint8_t *slash = memrchr(prefix.data, '/', prefix.size);
    const struct hm_bytes parent = {prefix.data, (size_t)(slash - prefix.data)};
    if (selects_service(draft, site, parent)) {
        const struct hm_declared_route *enclosing = hm_site_find_route(site, parent);
        size_t removed = enclosing && enclosing->strip ? enclosing->prefix.size : 0;
        add_page(draft, (struct hm_bytes){prefix.data + removed, prefix.size - removed});
    }
}

static void add_pages(struct draft *draft, const struct hm_site_declaration *site)
{
    if (hm_name_equal_nocase(&site->service, draft->service)) {
        add_page(draft, ROOT);
    }
    HM_EACH(site->routes, site->routes_count, route) {
        bool decides_access =
            route->service.size || !route->omits_allow || route->options.states_login;
        if (decides_access && selects_service(draft, site, route->prefix)) {
            add_page(draft, hm_site_backend_path(site, route->prefix));
        }
        if (is_restricting(route)) {
            add_covered_page(draft, site, route->prefix);
        }
    }
}

/* ---- the clients ---- */

static bool is_public(const struct offer *offer)
{
    return hm_site_allow_is_public(hm_buf_view(&offer->allow));
}

/* Adds the clients that the site admits to `path` without a login. */
static void extend_offer(struct draft *draft, const struct hm_site_declaration *site,
                         struct hm_bytes path, struct offer *offer)
{
    HM_LOCAL(hm_buf, clients);
    offer->exists = true;
    draft->work += 4 * (size_t)site->routes_count;
    if (hm_site_find_login(site, path).login) {
        return;
    }
    hm_site_find_clients(site, path, &clients);
    if (hm_site_allow_is_public(hm_buf_view(&clients))) {
        hm_buf_set(&offer->allow, hm_buf_view(&clients));
    } else if (!is_public(offer)) {
        draft->work += (1 + clients.size / ALLOW_BYTES_PER_WORK) *
                       (1 + offer->allow.size / ALLOW_BYTES_PER_WORK);
        hm_networks_unite(&offer->allow, hm_buf_view(&clients));
    }
}

/* `alias` is a route with `strip`, or NULL for the path that equals the page. */
static void add_offer(struct draft *draft, const struct hm_site_declaration *site,
                      const struct hm_declared_route *alias, struct page *page)
{
    HM_LOCAL(hm_buf, text);
    bool is_root = hm_bytes_equal(page->prefix, ROOT);
    if (alias) {
        hm_buf_set(&text, alias->prefix);
    }
    hm_buf_append(&text, page->prefix.data, page->prefix.size);
    struct hm_bytes path = hm_buf_view(&text);
    draft->work += 1 + site->routes_count;
    if (selects_service(draft, site, path) &&
        hm_bytes_equal(hm_site_backend_path(site, path), page->prefix) &&
        !hm_site_redirects_path(site, path)) {
        extend_offer(draft, site, path, &page->direct);
        return;
    }
    hm_put_u8(&text, ';'); /* no route matches this spelling of the last segment */
    path = hm_buf_view(&text);
    if (!is_root && selects_service(draft, site, path) &&
        hm_site_backend_path(site, path).size == page->prefix.size + 1) {
        extend_offer(draft, site, path, &page->spelled);
    }
}

static void add_offers(struct draft *draft, const struct hm_site_declaration *site)
{
    HM_EACH(draft->pages, draft->page_count, page) {
        if (is_public(&page->direct)) {
            continue;
        }
        add_offer(draft, site, nullptr, page);
        HM_EACH(site->routes, site->routes_count, route) {
            if (route->strip && hm_name_equal_nocase(&route->service, draft->service)) {
                add_offer(draft, site, route, page);
            }
        }
    }
}

static const struct offer *choose_offer(const struct page *page)
{
    return page->direct.exists ? &page->direct : &page->spelled;
}

/* ---- writing ---- */

static bool restricts_clients(const struct hm_site_declaration *site)
{
    return !hm_site_allow_is_public(hm_site_service_allow(site)) ||
           HM_FIND(site->routes, site->routes_count, route, is_restricting(route));
}

static int compare_pages(const void *left, const void *right)
{
    const struct page *a = left, *b = right;
    return hm_bytes_compare(a->prefix, b->prefix);
}

/* Omits a public guard that replaces no restriction. */
static void write_pages(const struct draft *draft, struct hm_buf *out)
{
    HM_EACH(draft->pages, draft->page_count, page) {
        if (HM_FIND(draft->pages, draft->page_count, shorter,
                    !is_public(choose_offer(shorter)) &&
                        hm_bytes_has_prefix(page->prefix, shorter->prefix))) {
            const struct hm_bytes allow = hm_buf_view(&choose_offer(page)->allow);
            hm_buf_printf(out, "\n%.*s ", HM_TEXT(page->prefix));
            hm_buf_append(out, allow.data, allow.size);
        }
    }
}

void hm_guards_write(const struct hm_site_declaration *sites, size_t site_count,
                     const struct hm_name *service, struct hm_buf *out)
{
    if (!HM_FIND(sites, site_count, site, restricts_clients(site))) {
        return;
    }
    struct draft draft = {.service = service};
    HM_EACH(sites, site_count, site) {
        add_pages(&draft, site);
    }
    size_t examined = 0;
    while (examined < site_count && draft.work < WORK_MAX) {
        add_offers(&draft, &sites[examined++]);
    }
    HM_EACH(draft.pages, draft.page_count, page) {
        page->direct.exists |= examined < site_count; /* a remaining site may have such an offer */
    }
    HM_SORT(draft.pages, draft.page_count, compare_pages);
    write_pages(&draft, out);
    if (draft.page_count > HM_GUARDS_MAX || out->size > HM_GUARDS_BYTES_MAX) {
        hm_buf_set(out, hm_bytes_of_text(HM_GUARDS_CLOSED));
    }
    HM_EACH(draft.pages, draft.page_count, page) {
        hm_buf_fini(&page->direct.allow);
        hm_buf_fini(&page->spelled.allow);
    }
    hm_free(draft.pages);
}

/* ---- reading ---- */

bool hm_guards_next(struct hm_bytes *rest, struct hm_guard *out)
{
    if (rest->size == 0) {
        return false;
    }
    const uint8_t *start = rest->data + 1, *end = rest->data + rest->size;
    const uint8_t *newline = memchr(start, '\n', (size_t)(end - start));
    const uint8_t *line_end = newline ? newline : end;
    const uint8_t *space = memchr(start, ' ', (size_t)(line_end - start));
    *rest = (struct hm_bytes){line_end, (size_t)(end - line_end)};
    if (space && *start == '/') {
        *out = (struct hm_guard){{start, (size_t)(space - start)},
                                 {space + 1, (size_t)(line_end - space - 1)}};
    } else {
        *out = (struct hm_guard){ROOT, hm_bytes_of_text("")};
    }
    return true;
}

/* Returns true if the path literally spells a longer prefix, which lies below `prefix` or names a
 * file that `prefix` covers only by its suffix. */
static bool is_replaced(struct hm_bytes guards, const struct hm_request_path *path,
                        struct hm_bytes prefix)
{
    for (struct hm_guard longer; hm_guards_next(&guards, &longer);) {
        if (longer.prefix.size <= prefix.size || !hm_bytes_has_prefix(longer.prefix, prefix) ||
            !hm_request_path_must_match(path, longer.prefix)) {
            continue;
        }
        if (hm_path_has_prefix(longer.prefix, prefix) ||
            (longer.prefix.data[prefix.size] == '.' &&
             hm_request_path_matches_by_suffix(path, prefix))) {
            return true;
        }
    }
    return false;
}

bool hm_guards_next_restriction(struct hm_bytes guards, const struct hm_request_path *path,
                                struct hm_bytes *rest, struct hm_guard *out)
{
    while (hm_guards_next(rest, out)) {
        if (hm_site_allow_is_public(out->allow)) {
            continue;
        }
        if (path->has_dot_segment || (hm_request_path_may_match(path, out->prefix) &&
                                      !is_replaced(guards, path, out->prefix))) {
            return true;
        }
    }
    return false;
}

void hm_guards_find_clients(struct hm_bytes guards, struct hm_bytes path, struct hm_buf *allow)
{
    HM_AUTO_FREE uint8_t *buffer = hm_alloc(path.size + 1, 1);
    const struct hm_request_path parsed = hm_request_path_parse(path, buffer);
    struct hm_bytes rest = guards;
    hm_buf_set(allow, hm_bytes_of_text(HM_ALLOW_ANY));
    for (struct hm_guard guard; hm_guards_next_restriction(guards, &parsed, &rest, &guard);) {
        hm_site_allow_restrict(allow, guard.allow);
    }
}

bool hm_guards_close_all_paths(struct hm_bytes guards, struct hm_bytes clients)
{
    bool has_root = false;
    for (struct hm_guard guard; hm_guards_next(&guards, &guard);) {
        if (hm_site_allow_includes(guard.allow, clients)) {
            return false;
        }
        has_root |= hm_bytes_equal(guard.prefix, ROOT);
    }
    return has_root;
}

bool hm_guards_close_name(struct hm_bytes guards, struct hm_bytes name)
{
    const char *clients = hm_networks_is_private_name(name) ? "private" : HM_ALLOW_ANY;
    return hm_guards_close_all_paths(guards, hm_bytes_of_text(clients));
}
