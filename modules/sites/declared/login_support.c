#include "modules/sites/declared/login_support.h"

#include "core/node/module_sites.h"
#include "core/plugin_host/output/json.h"
#include "core/state/sites/declared_sites.h"
#include "ngx_hivemind/protocol/local_config.h"

#include <hivemind/sites.h>

#define NODES_MAX       32u
#define PLACE_BYTES_MAX 512u
#define WARNINGS_MAX    64u

/* Appends the line "NODE FILE:LINE" for the live nginx nodes that lack the location for logins. */
static void list_unprepared_nodes(const struct hm_module_ctx *ctx, struct hm_buf *out)
{
    const struct hm_view *view = hm_state_view(hm_module_state_machine(ctx));
    size_t count = 0;
    HM_EACH(view->members.items, view->members.count, member) {
        if (count == NODES_MAX || !hm_member_has_role(*member, HM_NGINX_ROLE) ||
            hm_member_has_role(*member, HM_NGINX_NO_SITES)) {
            continue;
        }
        const struct hm_name name = hm_name_lower(&(*member)->name);
        const struct hm_record *record =
            hm_records_of(&view->records, HM_LOCAL_CONFIG_SCOPE, hm_name_bytes(&name));
        struct hm_bytes rest = record ? record->value : (struct hm_bytes){0}, line;
        if (hm_text_line(&rest, &line) && line.size <= PLACE_BYTES_MAX && hm_utf8_is_plain(line) &&
            hm_text_is(hm_text_word(&line), HM_LOCAL_CONFIG_NO_LOGIN)) {
            hm_buf_printf(out, "%s%.*s\n", name.text, HM_TEXT(line));
            count++;
        }
    }
}

static void add_effects(const struct hm_module_ctx *ctx, struct hm_bytes site, json_t *effects)
{
    HM_LOCAL(hm_buf, nodes);
    list_unprepared_nodes(ctx, &nodes);
    struct hm_bytes rest = hm_buf_view(&nodes);
    for (struct hm_bytes line; hm_text_line(&rest, &line);) {
        HM_LOCAL(hm_buf, message);
        struct hm_bytes node = hm_text_word(&line);
        hm_buf_printf(&message,
                      "%.*s would return status 502 on %.*s, whose `server` block in%.*s cannot "
                      "check a login. Update that configuration; see `hivemind help login`",
                      HM_TEXT(site), HM_TEXT(node), HM_TEXT(line));
        json_array_append_new(effects,
                              json_pack("{s:s, s:s, s:o, s:s, s:o}", "kind", "outage", "severity",
                                        HM_SITE_SEVERITY_FORCE, "site", hm_json_text(site), "path",
                                        "/", "message", hm_json_text(hm_buf_view(&message))));
    }
}

/* Returns a sign-in page that redirects a browser without a session to itself, or an empty text. */
static struct hm_bytes find_sign_in_loop(const struct hm_site_declaration *site)
{
    const struct hm_site_login *login;
    for (size_t cursor = 0; (login = hm_site_next_login(site, &cursor));) {
        struct hm_bytes path = login->sign_in;
        if (!hm_bytes_has_prefix(path, hm_bytes_of_text("/"))) {
            continue;
        }
        const uint8_t *query = memchr(path.data, '?', path.size);
        path.size = query ? (size_t)(query - path.data) : path.size;
        const struct hm_site_login *needed = hm_site_find_login(site, path).login;
        if (needed && hm_bytes_equal(needed->sign_in, login->sign_in)) {
            return path;
        }
    }
    return (struct hm_bytes){0};
}

void hm_login_support_review(const struct hm_module_ctx *ctx, const struct hm_site_batch *batch,
                             json_t *effects, json_t *warnings)
{
    struct hm_bytes first = {0};
    HM_EACH(batch->names, batch->name_count, planned) {
        const struct hm_site_declaration *site = &planned->after.site;
        if (planned->after.target.size || !hm_site_has_login_kind(site, HM_LOGIN_SERVICE)) {
            continue;
        }
        HM_LOCAL(hm_arena, arena);
        struct hm_declared_name old = {0};
        (void)hm_declared_name_find(hm_module_records(ctx), planned->name, &arena, &old);
        if (first.size == 0 && !hm_site_has_login_kind(&old.site, HM_LOGIN_SERVICE)) {
            first = planned->name;
        }
        struct hm_bytes page = find_sign_in_loop(site);
        if (page.size && json_array_size(warnings) < WARNINGS_MAX) {
            json_array_append_new(
                warnings, json_sprintf("%.*s%.*s is behind its own login, so no browser can sign "
                                       "in. Add a route to the login service with `login: none`",
                                       HM_TEXT(planned->name), HM_TEXT(page)));
        }
    }
    if (first.size) {
        add_effects(ctx, first, effects);
    }
}

void hm_login_support_on_request(struct hm_module_ctx *ctx, const struct hm_role_request *request)
{
    HM_LOCAL(hm_buf, nodes);
    const struct hm_records *records = hm_module_records(ctx);
    struct hm_range uses = hm_records_range(records, HM_SCOPE_SITE_USES);
    if (hm_site_uses_next(records, HM_SITE_USE_LOGIN, &uses)) {
        list_unprepared_nodes(ctx, &nodes);
    }
    hm_module_reply(ctx, request->token, &(struct hm_reply){.body = hm_buf_view(&nodes)});
}
