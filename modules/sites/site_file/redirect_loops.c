#include "modules/sites/site_file/redirect_loops.h"

#include "core/sites/site_options.h"

#include <ctype.h>
#include <string.h>

/* Browsers give up after 20 redirects. The limit also ends a loop whose path grows. */
static constexpr unsigned REDIRECTS_MAX = 20;
static constexpr unsigned SHOWN_URLS_MAX = 4;

struct url {
    struct hm_bytes name;
    struct hm_bytes path;
};

/* Splits the value of a key `redirect`. A port stays in the name, which no site then has. */
static struct url parse_target(struct hm_bytes name, struct hm_bytes target, struct hm_arena *arena)
{
    if (target.data[0] == '/') {
        return (struct url){name, target};
    }
    char *host = strstr(hm_arena_text(arena, (const char *)target.data, target.size), "//") + 2;
    size_t size = strcspn(host, "/");
    for (size_t i = 0; i < size; i++) {
        host[i] = (char)tolower((unsigned char)host[i]);
    }
    return (struct url){{(const uint8_t *)host, size},
                        hm_bytes_of_text(host[size] ? host + size : "/")};
}

/* Replaces `url` by the target of its redirect. Returns false if there is no redirect. */
static bool follow_redirect(const struct hm_declared_names *names, struct url *url,
                            struct hm_arena *arena)
{
    struct hm_declared_name found;
    if (!names->find(names->context, url->name, arena, &found)) {
        return false;
    }
    if (found.target.size) {
        url->name = found.target;
        return true;
    }
    const struct hm_path_redirect redirect = hm_site_find_redirect(&found.site, url->path);
    if (redirect.target.size == 0) {
        return false;
    }
    const struct hm_bytes rest = {url->path.data + redirect.prefix.size,
                                  url->path.size - redirect.prefix.size};
    *url = parse_target(url->name, redirect.target, arena);
    if (rest.size) {
        HM_LOCAL(hm_buf, path);
        bool ends_with_slash = url->path.data[url->path.size - 1] == '/';
        hm_buf_append(&path, url->path.data, ends_with_slash ? url->path.size - 1 : url->path.size);
        hm_buf_append(&path, rest.data, rest.size);
        url->path = hm_arena_copy(arena, hm_buf_view(&path));
    }
    return true;
}

/* Appends the first URLs to `chain`. */
static bool is_endless(const struct hm_declared_names *names, struct url url, struct hm_buf *chain)
{
    HM_LOCAL(hm_arena, arena);
    for (unsigned count = 0; count <= REDIRECTS_MAX; count++) {
        if (count < SHOWN_URLS_MAX) {
            hm_buf_printf(chain, "%.*s%.*s -> ", HM_TEXT(url.name), HM_TEXT(url.path));
        }
        if (!follow_redirect(names, &url, &arena)) {
            return false;
        }
    }
    return true;
}

static bool is_newly_endless(struct url start, const struct hm_declared_names *names,
                             const struct hm_declared_names *before, struct hm_buf *why)
{
    HM_LOCAL(hm_buf, chain);
    HM_LOCAL(hm_buf, old_chain);
    if (!is_endless(names, start, &chain) || (before && is_endless(before, start, &old_chain))) {
        return false;
    }
    hm_buf_printf(why, "clients would be redirected forever: %.*s... Remove one of these redirects",
                  HM_TEXT(chain));
    return true;
}

bool hm_site_has_new_redirect_loop(const struct hm_site_declaration *site,
                                   const struct hm_declared_names *names,
                                   const struct hm_declared_names *before, struct hm_buf *why)
{
    if (hm_site_only_redirects(site)) {
        const struct url front_page = {site->name, hm_bytes_of_text("/")};
        return is_newly_endless(front_page, names, before, why);
    }
    HM_EACH(site->routes, site->routes_count, route) {
        const struct url start = {site->name, route->prefix};
        if (route->redirect.size && is_newly_endless(start, names, before, why)) {
            return true;
        }
    }
    return false;
}

static bool find_in_file(const void *context, struct hm_bytes name, struct hm_arena *,
                         struct hm_declared_name *out)
{
    const struct hm_site_file *file = context;
    const struct hm_site_place *place = hm_site_file_find_place(file, name);
    if (!place) {
        return false;
    }
    const struct hm_site_declaration *site = &file->sites[place->site];
    *out = (struct hm_declared_name){.site = *site};
    if (!hm_bytes_equal(site->name, name)) {
        out->target = site->name;
    }
    return true;
}

struct hm_declared_names hm_site_file_names(const struct hm_site_file *file)
{
    return (struct hm_declared_names){find_in_file, file};
}
