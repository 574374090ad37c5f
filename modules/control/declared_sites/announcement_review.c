#include "modules/control/declared_sites/announcement_review.h"

#include "core/service/site_settings.h"
#include "core/state/declared_sites.h"

#include <string.h>

/* No further virtual host is reviewed after this many bytes of warnings. */
#define WARNINGS_BYTES_MAX 4096u
/* The number of declarations that the review of one announcement reads for its routes. */
#define DECLARATIONS_MAX 256u
/* Above this product of their sizes in bytes, two allowlists are compared only as text. */
#define COMPARISON_WORK_MAX (64u << 10)

static bool is_same_access(struct hm_bytes a, struct hm_bytes b)
{
    return a.size * b.size > COMPARISON_WORK_MAX ? hm_bytes_equal(a, b) : hm_site_allow_equal(a, b);
}

/* Returns false for a tag that is not a valid route. The prefix points into `tag`. */
static bool read_route(const struct hm_service *instance, const char *tag,
                       struct hm_declared_route *out)
{
    const char *service = hm_path_route_service(tag);
    if (!service || hm_path_route_error(hm_bytes_of_text(tag + strlen(HM_PATH_ROUTE_TAG)))) {
        return false;
    }
    const char *prefix = tag + strlen(HM_PATH_ROUTE_TAG);
    out->prefix = (struct hm_bytes){(const uint8_t *)prefix, (size_t)(service - prefix) - 1};
    out->service = hm_name_of(service);
    out->strip = hm_tags_strip_prefix(instance->tags, instance->tags_count, out->prefix);
    return true;
}

static bool has_route(const struct hm_site_declaration *site, const struct hm_declared_route *route)
{
    return HM_FIND(site->routes, site->routes_count, own,
                   hm_bytes_equal(own->prefix, route->prefix) && own->strip == route->strip &&
                       hm_name_equal_nocase(&own->service, &route->service));
}

static void list_different_tags(const struct hm_declared_name *declared,
                                const struct hm_service *instance, struct hm_buf *out)
{
    HM_LOCAL(hm_buf, allow);
    const struct hm_site_declaration *site = &declared->site;
    char tag[HM_TAG_BYTES_MAX + 1];
    struct hm_declared_route route;
    if (hm_tags_site_access(instance->tags, instance->tags_count, &allow) !=
            HM_ACCESS_UNSPECIFIED &&
        !is_same_access(hm_buf_view(&allow), site->allow)) {
        hm_buf_printf(out, " " HM_ALLOW_TAG "%s", hm_buf_text(&allow));
    }
    if (hm_tags_redirect(instance->tags, instance->tags_count, site->name) &&
        !hm_bytes_equal(declared->target, instance->vhosts->name)) {
        hm_buf_printf(out, " " HM_REDIRECT_TAG "%.*s", HM_TEXT(site->name));
    }
    for (uint32_t at = 0; hm_tags_next(instance->tags, instance->tags_count, &at, tag);) {
        if (declared->target.size == 0 && read_route(instance, tag, &route) &&
            !has_route(site, &route)) {
            hm_buf_printf(out, " %s%s", tag, route.strip ? HM_STRIP_OPTION : "");
        }
    }
}

static void review_declared_name(const struct hm_declared_name *declared,
                                 const struct hm_service *instance, struct hm_buf *out)
{
    HM_LOCAL(hm_buf, tags);
    struct hm_bytes name = declared->site.name;
    list_different_tags(declared, instance, &tags);
    if (tags.size) {
        hm_buf_printf(out,
                      "%.*s is declared, so nginx ignores these settings, which differ from its "
                      "declaration:%s. To change the site, use `hivemind site apply`\n",
                      HM_TEXT(name), hm_buf_text(&tags));
    }
    if (declared->target.size && !hm_tags_redirect(instance->tags, instance->tags_count, name)) {
        hm_buf_printf(out,
                      "%.*s is declared as a redirect to %.*s, so no instance receives its "
                      "requests\n",
                      HM_TEXT(name), HM_TEXT(declared->target));
    }
}

/* Returns true if a route restricts `prefix` or a path below it. The empty prefix is the whole
 * site. */
static bool has_restricted_route(const struct hm_site_declaration *site, struct hm_bytes prefix)
{
    HM_EACH(site->routes, site->routes_count, route) {
        if (!hm_site_allow_is_public(route->allow) &&
            (prefix.size == 0 || hm_path_has_prefix(route->prefix, prefix))) {
            return true;
        }
    }
    return false;
}

/* Returns true if the site protects a service with an allowlist that undeclared routes do not
 * borrow. Such routes borrow only the list of the whole site, and only for its own service. */
static bool has_unshared_allowlist(const struct hm_site_declaration *site,
                                   const struct hm_name *service)
{
    if (hm_name_equal_nocase(&site->service, service)) {
        return has_restricted_route(site, hm_bytes_of_text(""));
    }
    return !hm_site_allow_is_public(site->allow) ||
           HM_FIND(site->routes, site->routes_count, route,
                   hm_name_equal_nocase(&route->service, service) &&
                       has_restricted_route(site, route->prefix));
}

/* Returns the name of such a site, or an empty name. Each declaration that is read reduces
 * `budget`. */
static struct hm_bytes find_bypassed_site(const struct hm_records *records,
                                          const struct hm_name *service, size_t *budget)
{
    static const enum hm_site_use uses[] = {HM_SITE_USE_SITE, HM_SITE_USE_ROUTE};
    HM_EACH(uses, HM_COUNT(uses), use) {
        struct hm_range sites = hm_site_uses_of(records, service, *use);
        for (size_t i = sites.first; i < sites.end && *budget; i++) {
            HM_LOCAL(hm_arena, arena);
            struct hm_bytes name = hm_site_use_name(records->items[i]->key);
            struct hm_declared_name declared;
            (*budget)--;
            if (hm_declared_name_find(records, name, &arena, &declared) &&
                has_unshared_allowlist(&declared.site, service)) {
                return name;
            }
        }
    }
    return (struct hm_bytes){0};
}

static void review_undeclared_route(const struct hm_records *records, struct hm_bytes name,
                                    const struct hm_declared_route *route, size_t *budget,
                                    struct hm_buf *out)
{
    if (hm_service_is_exclusive(records, &route->service)) {
        hm_buf_printf(out,
                      "%.*s%.*s denies all clients, because service %s is exclusive. Declare "
                      "the site with `hivemind site apply`\n",
                      HM_TEXT(name), HM_TEXT(route->prefix), route->service.text);
        return;
    }
    struct hm_bytes site = find_bypassed_site(records, &route->service, budget);
    if (site.size) {
        hm_buf_printf(out,
                      "%.*s%.*s reaches service %s without the allowlists that apply to the routes "
                      "of %.*s. To prevent that, make the service exclusive: see "
                      "`hivemind help declared-sites`\n",
                      HM_TEXT(name), HM_TEXT(route->prefix), route->service.text, HM_TEXT(site));
    }
}

static void review_undeclared_name(const struct hm_records *records, struct hm_bytes name,
                                   const struct hm_service *instance, size_t *budget,
                                   struct hm_buf *out)
{
    HM_LOCAL(hm_buf, allow);
    char tag[HM_TAG_BYTES_MAX + 1];
    struct hm_declared_route route;
    if (hm_tags_site_access(instance->tags, instance->tags_count, &allow) !=
        HM_ACCESS_UNSPECIFIED) {
        struct hm_bytes inherited = hm_declared_wildcard_allow(records, name);
        if (!hm_site_allow_is_public(inherited) &&
            !is_same_access(hm_buf_view(&allow), inherited)) {
            hm_buf_printf(out,
                          "%.*s is below a declared wildcard, whose allowlist also applies. To "
                          "admit other clients, declare the name\n",
                          HM_TEXT(name));
        }
    }
    if (hm_tags_redirect(instance->tags, instance->tags_count, name)) {
        return;
    }
    struct hm_range sites = hm_site_uses_of(records, &instance->name, HM_SITE_USE_SITE);
    if (sites.first == sites.end) {
        sites = hm_site_uses_of(records, &instance->name, HM_SITE_USE_ROUTE);
    }
    if (sites.first < sites.end) {
        struct hm_bytes site = hm_site_use_name(records->items[sites.first]->key);
        hm_buf_printf(out,
                      "%.*s is not declared, so it publishes service %s without the rules of %.*s. "
                      "Instances without --vhost also serve this name. For a preview, use a "
                      "traffic split or another service name\n",
                      HM_TEXT(name), instance->name.text, HM_TEXT(site));
    }
    for (uint32_t at = 0; hm_tags_next(instance->tags, instance->tags_count, &at, tag);) {
        if (read_route(instance, tag, &route)) {
            review_undeclared_route(records, name, &route, budget, out);
        }
    }
}

void hm_review_declared_sites(const struct hm_records *records, const struct hm_service *instance,
                              struct hm_buf *out)
{
    size_t end = out->size + WARNINGS_BYTES_MAX;
    size_t budget = DECLARATIONS_MAX;
    for (uint32_t i = 0; i < instance->vhosts_count && out->size < end; i++) {
        HM_LOCAL(hm_arena, arena);
        struct hm_bytes name = instance->vhosts[i].name;
        const struct hm_name owner = hm_site_owner_of(records, name);
        struct hm_declared_name declared;
        if (!hm_name_equal_nocase(&owner, &instance->name)) {
            continue; /* the claim was refused, with its own reason */
        }
        if (hm_declared_name_find(records, name, &arena, &declared)) {
            review_declared_name(&declared, instance, out);
        } else {
            review_undeclared_name(records, name, instance, &budget, out);
        }
    }
}
