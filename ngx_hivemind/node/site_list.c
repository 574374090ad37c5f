#include "ngx_hivemind/node/site_list.h"

#include "core/base/memory.h"
#include "core/state/sites/declared_sites.h"
#include "core/state/view/view.h"
#include "ngx_hivemind/routing/site_rules.h"

#include <hivemind/records.h>

#include <string.h>

/* Leaves space for the end of the object. */
#define SITES_BYTES_MAX (HM_MODULE_REQUEST_BYTES_MAX - 64u)

/* Appends a JSON string. A path prefix may contain UTF-8, which hm_utf8_put_json would replace. */
static void put_string(struct hm_buf *out, struct hm_bytes text)
{
    if (!hm_utf8_is_plain(text)) {
        hm_utf8_put_json(out, text.data, text.size);
        return;
    }
    hm_put_u8(out, '"');
    HM_EACH(text.data, text.size, byte) {
        if (*byte == '"' || *byte == '\\') {
            hm_put_u8(out, '\\');
        }
        hm_put_u8(out, *byte);
    }
    hm_put_u8(out, '"');
}

static void put_allowlists(struct hm_buf *out, const struct hm_site *site)
{
    size_t start = out->size;
    struct hm_bytes list;
    for (size_t cursor = 0; hm_site_next_allowlist(site, &cursor, &list);) {
        hm_buf_append_text(out, out->size > start ? "," : "");
        put_string(out, list);
    }
}

static void put_routes(struct hm_buf *out, const struct hm_site *site)
{
    size_t start = out->size;
    HM_EACH(site->declaration.routes, site->declaration.routes_count, route) {
        if (route->service.size == 0) {
            continue;
        }
        hm_buf_append_text(out, out->size > start ? ",{\"prefix\":" : "{\"prefix\":");
        put_string(out, route->prefix);
        hm_buf_append_text(out, ",\"service\":");
        put_string(out, hm_name_bytes(&route->service));
        hm_buf_append_text(out, route->strip ? ",\"strip\":true}" : "}");
    }
}

/* Appends the allowlist of each route. A route without `allow` gets the list that it inherits. */
static void put_restrictions(struct hm_buf *out, const struct hm_site *site)
{
    struct hm_site_declaration routes_only = site->declaration;
    routes_only.allow = hm_bytes_of_text(HM_ALLOW_ANY);
    size_t start = out->size;
    HM_EACH(routes_only.routes, routes_only.routes_count, route) {
        HM_LOCAL(hm_buf, allow);
        if (route->omits_allow) {
            hm_site_find_clients(&routes_only, route->prefix, &allow);
        } else {
            hm_buf_set(&allow, route->allow);
        }
        if (hm_site_allow_is_public(hm_buf_view(&allow))) {
            continue;
        }
        hm_buf_append_text(out, out->size > start ? ",{\"prefix\":" : "{\"prefix\":");
        put_string(out, route->prefix);
        hm_buf_append_text(out, ",\"allowlist\":");
        put_string(out, hm_bytes_of_text(hm_buf_text(&allow)));
        hm_buf_append_text(out, "}");
    }
}

static void put_users(struct hm_buf *out, struct hm_bytes users)
{
    const char *separator = "";
    hm_buf_append_text(out, ",\"users\":[");
    for (struct hm_site_user user; hm_site_text_next_entry(&users, &user.name, &user.digest);
         separator = ",") {
        hm_buf_append_text(out, separator);
        put_string(out, user.name);
    }
    hm_buf_append_text(out, "]");
}

static void put_login(struct hm_buf *out, size_t start, struct hm_bytes prefix,
                      const struct hm_site_options *options)
{
    if (options->states_login) {
        hm_buf_append_text(out, out->size > start ? ",{\"prefix\":" : "{\"prefix\":");
        put_string(out, prefix);
        hm_buf_append_text(out, ",\"service\":");
        put_string(out, hm_name_bytes(&options->login.service));
        if (hm_site_login_kind(&options->login) == HM_LOGIN_USERS) {
            put_users(out, options->login.users);
        }
        hm_buf_append_text(out, "}");
    }
}

static void put_logins(struct hm_buf *out, const struct hm_site_declaration *site)
{
    size_t start = out->size;
    put_login(out, start, hm_bytes_of_text("/"), &site->options);
    HM_EACH(site->routes, site->routes_count, route) {
        put_login(out, start, route->prefix, &route->options);
    }
}

static void put_site(struct hm_buf *out, const struct hm_records *records, struct hm_bytes name,
                     const struct hm_site *site)
{
    hm_buf_append_text(out, "{\"site\":");
    put_string(out, name);
    hm_buf_append_text(out, ",\"service\":");
    const struct hm_name service = hm_site_shown_service(&site->declaration.service);
    put_string(out, hm_name_bytes(&service));
    hm_buf_append_text(out, ",\"redirect\":");
    put_string(out, site->target.size ? site->target : site->declaration.options.redirect);
    hm_buf_append_text(out, ",\"routes\":[");
    put_routes(out, site);
    hm_buf_append_text(out, "],\"allowlists\":[");
    put_allowlists(out, site);
    hm_buf_append_text(out, "],\"restrictions\":[");
    put_restrictions(out, site);
    if (site->states_login) {
        hm_buf_append_text(out, "],\"logins\":[");
        put_logins(out, &site->declaration);
    }
    hm_buf_printf(out, "],\"source\":\"%s\"}",
                  hm_site_source_name(hm_site_source_of(records, name)));
}

void hm_site_list_append(const struct hm_records *records, const struct hm_table *table,
                         struct hm_buf *out)
{
    const struct hm_range grants = hm_records_range(records, HM_SCOPE_VHOSTS);
    HM_LOCAL(hm_site, site);
    size_t omitted = 0;
    hm_buf_append_text(out, "{\"sites\":[");
    const size_t start = out->size;
    for (size_t i = grants.first; i < grants.end; i++) {
        const struct hm_bytes name = records->items[i]->key;
        const size_t size = out->size;
        if (!omitted && hm_site_find(table, HM_ROUTE_VHOST, name, &site)->status == HM_OK) {
            hm_buf_append_text(out, size > start ? "," : "");
            put_site(out, records, name, &site);
        }
        if (omitted || out->size >= SITES_BYTES_MAX) {
            out->size = size;
            omitted++;
        }
    }
    hm_buf_printf(out, "],\"omitted\":%zu}", omitted);
}
