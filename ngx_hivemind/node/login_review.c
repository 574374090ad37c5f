#include "ngx_hivemind/node/login_review.h"

#include "core/state/declared_sites.h"
#include "modules/lib/nginx_config/login_servers.h"
#include "ngx_hivemind/routing/site_rules.h"

#include <hivemind/module.h>

#define WARNINGS_MAX 32u
#define SITES_MAX    20000u
/* The scopes in login_review.known. */
#define SERVERS "servers" /* a server name -> its enum hm_login_extent */
#define SERVICES                                                                     \
    "services" /* a service in lower case -> a name on which the service has a login \
                */

struct login_review {
    const struct hm_table *table;
    struct hm_name selected; /* empty: all services */
    struct hm_records known;
    struct hm_site site, other;
    struct hm_buf *out;
    size_t warning_count;
};

static void add_record(struct login_review *review, const char *scope, struct hm_bytes key,
                       struct hm_bytes value)
{
    if (key.size && value.size && !hm_records_of(&review->known, scope, key)) {
        hm_records_load(&review->known, &(struct hm_record){hm_name_of(scope), key, value});
    }
}

/* Returns an empty name for an invalid service. */
static struct hm_name read_service(struct hm_bytes text)
{
    struct hm_name name;
    return hm_text_name(&text, &name) ? hm_name_lower(&name) : (struct hm_name){0};
}

static enum hm_login_extent find_login(const struct login_review *review, struct hm_bytes name)
{
    HM_LOCAL(hm_buf, wildcard);
    const struct hm_record *server = hm_records_of(&review->known, SERVERS, name);
    for (size_t cursor = 0; !server && hm_site_next_wildcard(name, &cursor, &wildcard);) {
        server = hm_records_of(&review->known, SERVERS, hm_buf_view(&wildcard));
    }
    if (!server) {
        server = hm_records_of(&review->known, SERVERS, hm_bytes_of_text(HM_LOGIN_OTHER_NAMES));
    }
    return server ? (enum hm_login_extent)server->value.data[0] : HM_LOGIN_NONE;
}

/* Loads review->site. Returns false if the name reaches no backend. */
static bool load_site(struct login_review *review, struct hm_bytes name)
{
    return hm_site_find(review->table, HM_ROUTE_VHOST, name, &review->site)->status == HM_OK &&
           review->site.target.size == 0;
}

static void add_protected_services(struct login_review *review, struct hm_bytes name)
{
    enum hm_login_extent extent = find_login(review, name);
    if (extent == HM_LOGIN_NONE || !load_site(review, name)) {
        return;
    }
    const struct hm_site_declaration *site = &review->site.declaration;
    const struct hm_name service = hm_name_lower(&site->service);
    add_record(review, SERVICES, hm_name_bytes(&service), name);
    if (extent == HM_LOGIN_ALL_PATHS) {
        HM_EACH(site->routes, site->routes_count, route) {
            add_record(review, SERVICES, hm_name_bytes(&route->service), name);
        }
    }
}

static bool is_selected(const struct login_review *review, const struct hm_name *service)
{
    return review->selected.size == 0 || hm_name_equal_nocase(&review->selected, service);
}

/* Reviews a route of review->site, which has no login. The empty prefix is the site's own service.
 */
static void review_route(struct login_review *review, struct hm_bytes name,
                         const struct hm_declared_route *route)
{
    const struct hm_name target = hm_name_lower(&route->service);
    const struct hm_record *login = hm_records_of(&review->known, SERVICES, hm_name_bytes(&target));
    if (!login || (route->prefix.size && !hm_site_is_left_by(&review->site, route))) {
        return;
    }
    const struct hm_site *with_login =
        hm_site_find(review->table, HM_ROUTE_VHOST, login->value, &review->other);
    bool is_wanted = is_selected(review, &target) ||
                     is_selected(review, &review->site.declaration.service) ||
                     is_selected(review, &with_login->declaration.service);
    if (is_wanted && review->warning_count++ < WARNINGS_MAX) {
        bool is_declared = route->prefix.size || review->site.traits & HM_SITE_DECLARED;
        const char *remedy = is_declared ? "change the declaration of the site"
                                         : "announce the name with another service";
        hm_buf_printf(review->out,
                      "the %s %.*s%.*s bypasses the login that service %s has on %.*s, so its "
                      "clients need no credentials, and can "
                      "forge the user's identity. Add %.*s to the `server_name` of that login, or "
                      "%s: see `hivemind help declared-sites`\n",
                      route->prefix.size ? "route" : "virtual host", HM_TEXT(name),
                      HM_TEXT(route->prefix), target.text, HM_TEXT(login->value), HM_TEXT(name),
                      remedy);
    }
}

static void review_site(struct login_review *review, struct hm_bytes name)
{
    if (find_login(review, name) != HM_LOGIN_NONE || !load_site(review, name)) {
        return;
    }
    const struct hm_site_declaration *site = &review->site.declaration;
    review_route(
        review, name,
        &(struct hm_declared_route){.prefix = hm_bytes_of_text(""), .service = site->service});
    HM_EACH(site->routes, site->routes_count, route) {
        review_route(review, name, route);
    }
}

void hm_login_review_append(const struct hm_records *records, const struct hm_table *table,
                            struct hm_bytes servers, struct hm_bytes service, struct hm_buf *out)
{
    if (servers.size == 0) {
        return;
    }
    struct login_review review = {.table = table, .selected = read_service(service), .out = out};
    for (struct hm_bytes line; hm_text_line(&servers, &line);) {
        struct hm_bytes name = hm_text_word(&line);
        add_record(&review, SERVERS, name, hm_text_word(&line));
        add_protected_services(&review, name); /* a wildcard site may serve the name */
    }
    struct hm_range sites = hm_records_range(records, HM_SCOPE_VHOSTS);
    size_t end = hm_min(sites.end, sites.first + SITES_MAX);
    for (size_t i = sites.first; i < end; i++) {
        add_protected_services(&review, records->items[i]->key);
    }
    for (size_t i = sites.first; i < end; i++) {
        review_site(&review, records->items[i]->key);
    }
    if (review.warning_count > WARNINGS_MAX || (end < sites.end && service.size == 0)) {
        hm_buf_append_text(out, "more virtual hosts and routes may bypass a login\n");
    }
    hm_records_fini(&review.known);
}
