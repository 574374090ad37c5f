#include "modules/sites/declared/upstream_review.h"

#include "core/plugin_host/output/json.h"
#include "core/state/authorization/authorization.h"
#include "core/state/sites/declared_guards.h"
#include "core/state/sites/declared_sites.h"
#include "core/wire/notice.h"
#include "ngx_hivemind/protocol/local_config.h"

#include <hivemind/sites.h>

static constexpr size_t effects_max = 64;
static constexpr size_t line_bytes_max = 512;

struct upstream {
    struct hm_bytes node;
    struct hm_bytes place; /* " FILE:LINE" */
};

/* Returns true if an untrusted line describes an upstream that can select the service. Then leaves
 * the place in `line`. */
static bool match_upstream(struct hm_bytes *line, const struct hm_name *service)
{
    struct hm_name listed;
    if (line->size > line_bytes_max ||
        !hm_text_is(hm_text_word(line), HM_LOCAL_CONFIG_SERVICE_UPSTREAM)) {
        return false;
    }
    const struct hm_bytes word = hm_text_word(line);
    bool can_select = hm_text_is(word, HM_LOCAL_CONFIG_ANY_SERVICE) ||
                      (hm_name_set(&listed, (const char *)word.data, word.size) &&
                       hm_name_equal_nocase(&listed, service));
    return can_select && hm_utf8_is_plain(*line);
}

/* A node that has failed or stopped can return. The record of a revoked node also remains. */
static bool can_return(const struct hm_view *view, struct hm_bytes node)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_name name;
    struct hm_authorization authorization;
    return hm_name_set(&name, (const char *)node.data, node.size) &&
           hm_authorization_of_name(view, &name, &arena, &authorization);
}

static bool find_upstream(const struct hm_view *view, const struct hm_name *service,
                          struct upstream *out)
{
    const struct hm_records *records = &view->records;
    const struct hm_range nodes = hm_records_range(records, HM_LOCAL_CONFIG_SCOPE);
    for (size_t i = nodes.first; i < nodes.end; i++) {
        const struct hm_record *record = records->items[i];
        struct hm_bytes rest = record->value;
        for (struct hm_bytes line; hm_text_line(&rest, &line);) {
            if (match_upstream(&line, service) && can_return(view, record->key)) {
                *out = (struct upstream){record->key, line};
                return true;
            }
        }
    }
    return false;
}

static bool has_site_as_restricted(const struct hm_records *records, const struct hm_name *service,
                                   struct hm_bytes allow)
{
    const struct hm_range sites = hm_site_uses_of(records, service, HM_SITE_USE_SITE);
    return HM_FIND(records->items + sites.first, sites.end - sites.first, site,
                   hm_site_allow_includes(allow, (*site)->value));
}

static bool keeps_service(const struct hm_planned_name *planned, const struct hm_name *service)
{
    return planned->action == HM_SITE_DECLARE && planned->after.target.size == 0 &&
           hm_name_equal_nocase(&planned->after.site.service, service);
}

static json_t *describe_opening(const struct hm_site_declaration *site, struct hm_bytes name,
                                const struct upstream *upstream)
{
    HM_LOCAL(hm_buf, message);
    hm_buf_printf(&message,
                  "%.*s would no longer restrict the upstream in%.*s on %.*s, which reaches the "
                  "service %s with `service=`. To keep the restriction, declare another site for "
                  "%s with the same `%s`",
                  HM_TEXT(name), HM_TEXT(upstream->place), HM_TEXT(upstream->node),
                  site->service.text, site->service.text,
                  hm_site_options_login(&site->options) ? "login" : "allow");
    return json_pack("{s:s, s:s, s:o, s:s, s:o}", "kind", "side_effect", "severity",
                     HM_SITE_SEVERITY_FORCE, "site", hm_json_text(name), "path", "/", "message",
                     hm_json_text(hm_buf_view(&message)));
}

static void review_openings(const struct hm_view *view, const struct hm_site_preview *preview,
                            json_t *effects)
{
    size_t count = 0;
    HM_EACH(preview->batch.names, preview->batch.name_count, planned) {
        HM_LOCAL(hm_arena, arena);
        struct hm_declared_name old;
        if (!hm_declared_name_find(&view->records, planned->name, &arena, &old) ||
            old.target.size) {
            continue;
        }
        const struct hm_name *service = &old.site.service;
        const struct hm_bytes allow = hm_site_service_allow(&old.site);
        struct upstream upstream;
        if (hm_site_allow_is_public(allow) || keeps_service(planned, service) ||
            !find_upstream(view, service, &upstream) ||
            has_site_as_restricted(&preview->records, service, allow)) {
            continue;
        }
        json_array_append_new(effects, describe_opening(&old.site, planned->name, &upstream));
        if (++count == effects_max) {
            return;
        }
    }
}

/* ---- upstreams that the guards close ---- */

/* Returns true if the guards close all paths to the clients that pass the allowlists of the
 * service's sites. */
static bool is_closed_by_guards(const struct hm_records *records, const struct hm_name *service)
{
    HM_LOCAL(hm_buf, guards);
    HM_LOCAL(hm_buf, clients);
    hm_declared_guards_write(records, service, &guards);
    const struct hm_range sites = hm_site_uses_of(records, service, HM_SITE_USE_SITE);
    hm_buf_append_text(&clients, HM_ALLOW_ANY);
    for (size_t i = sites.first; i < sites.end && guards.size; i++) {
        hm_site_allow_restrict(&clients, records->items[i]->value);
    }
    return hm_guards_close_all_paths(hm_buf_view(&guards), hm_buf_view(&clients));
}

static json_t *describe_closing(const struct hm_name *service, struct hm_bytes name,
                                const struct upstream *upstream)
{
    HM_LOCAL(hm_buf, message);
    hm_buf_printf(&message,
                  "the restrictions of the service %s would close all paths of the upstream in%.*s "
                  "on %.*s, which reaches the service with `service=`. If a `server` in `http` "
                  "uses that upstream and controls access itself, first add `%s` to its block",
                  service->text, HM_TEXT(upstream->place), HM_TEXT(upstream->node),
                  hm_notice_rules[HM_NOTICE_GUARDED_UPSTREAM].template);
    return json_pack("{s:s, s:s, s:o, s:s, s:o}", "kind", "outage", "severity",
                     HM_SITE_SEVERITY_FORCE, "site", hm_json_text(name), "path", "/", "message",
                     hm_json_text(hm_buf_view(&message)));
}

struct closing_review {
    const struct hm_view *view;
    const struct hm_site_preview *preview;
    struct hm_records reviewed; /* the keys are services */
    json_t *effects;
    size_t count;
};

static void review_service(struct closing_review *review, const struct hm_name *service,
                           struct hm_bytes name)
{
    const struct hm_record mark = {.scope = hm_name_of(HM_SCOPE_SITE_USES),
                                   .key = hm_name_bytes(service)};
    if (service->size == 0 || review->count == effects_max ||
        hm_records_of(&review->reviewed, HM_SCOPE_SITE_USES, mark.key)) {
        return;
    }
    hm_records_load(&review->reviewed, &mark);
    struct upstream upstream;
    if (find_upstream(review->view, service, &upstream) &&
        is_closed_by_guards(&review->preview->records, service) &&
        !is_closed_by_guards(&review->view->records, service)) {
        json_array_append_new(review->effects, describe_closing(service, name, &upstream));
        review->count++;
    }
}

static void review_services(struct closing_review *review, const struct hm_site_declaration *site,
                            struct hm_bytes name)
{
    review_service(review, &site->service, name);
    HM_EACH(site->routes, site->routes_count, route) {
        review_service(review, &route->service, name);
    }
}

static void review_closings(const struct hm_view *view, const struct hm_site_preview *preview,
                            json_t *effects)
{
    struct closing_review review = {.view = view, .preview = preview, .effects = effects};
    HM_EACH(preview->batch.names, preview->batch.name_count, planned) {
        HM_LOCAL(hm_arena, arena);
        struct hm_declared_name old;
        review_services(&review, &planned->after.site, planned->name);
        if (hm_declared_name_find(&view->records, planned->name, &arena, &old)) {
            review_services(&review, &old.site, planned->name);
        }
    }
    hm_records_fini(&review.reviewed);
}

void hm_upstream_review(const struct hm_view *view, const struct hm_site_preview *preview,
                        json_t *effects)
{
    review_openings(view, preview, effects);
    review_closings(view, preview, effects);
}
