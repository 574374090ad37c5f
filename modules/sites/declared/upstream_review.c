#include "modules/sites/declared/upstream_review.h"

#include "core/programs/hivemind/output/json.h"
#include "core/state/authorization/authorization.h"
#include "core/state/sites/declared_sites.h"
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

void hm_upstream_review(const struct hm_view *view, const struct hm_site_preview *preview,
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
