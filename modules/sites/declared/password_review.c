#include "modules/sites/declared/password_review.h"

#include "core/node/module_sites.h"
#include "core/sites/certificate_zones.h"
#include "core/state/sites/declared_sites.h"
#include "ngx_hivemind/protocol/https_records.h"

enum { SITES_MAX = 32 };

static bool has_record(const struct hm_records *records, const char *kind, struct hm_bytes name)
{
    HM_LOCAL(hm_buf, key);
    hm_buf_append_text(&key, kind);
    hm_buf_append(&key, name.data, name.size);
    return hm_records_of(records, HM_HTTPS_SCOPE, hm_buf_view(&key)) != nullptr;
}

/* Returns true if the site has a certificate, or the cluster is going to obtain a certificate. */
static bool has_https(const struct hm_records *records, struct hm_bytes site)
{
    HM_LOCAL(hm_buf, name);
    if (has_record(records, HM_HTTPS_SITE, site) ||
        (site.size && site.data[0] != '*' && hm_site_next_wildcard(site, &(size_t){0}, &name) &&
         (has_record(records, HM_HTTPS_SITE, hm_buf_view(&name)) ||
          has_record(records, HM_HTTPS_ON, hm_buf_view(&name))))) {
        return true;
    }
    for (size_t cursor = 0; hm_certificate_next_zone(site, &cursor, &name);) {
        if (has_record(records, HM_HTTPS_ON, hm_buf_view(&name))) {
            return true;
        }
    }
    return false;
}

static void describe_risk(struct hm_bytes site, struct hm_buf *out)
{
    hm_buf_printf(out,
                  "%.*s has neither a certificate nor automatic HTTPS, so clients send their "
                  "passwords unencrypted, unless a load balancer ends TLS. See `hivemind help "
                  "https`",
                  HM_TEXT(site));
}

static bool gets_first_users(const struct hm_records *records,
                             const struct hm_planned_name *planned)
{
    if (planned->after.target.size ||
        !hm_site_has_login_kind(&planned->after.site, HM_LOGIN_USERS)) {
        return false;
    }
    HM_LOCAL(hm_arena, arena);
    struct hm_declared_name old = {};
    (void)hm_declared_name_find(records, planned->name, &arena, &old);
    return !hm_site_has_login_kind(&old.site, HM_LOGIN_USERS);
}

void hm_password_review_warn(const struct hm_records *records, const struct hm_site_batch *batch,
                             json_t *warnings)
{
    size_t count = 0;
    HM_EACH(batch->names, batch->name_count, planned) {
        if (count < SITES_MAX && gets_first_users(records, planned) &&
            !has_https(records, planned->name)) {
            HM_LOCAL(hm_buf, text);
            describe_risk(planned->name, &text);
            json_array_append_new(warnings, json_string(hm_buf_text(&text)));
            count++;
        }
    }
}

void hm_password_review_on_request(struct hm_module_ctx *ctx, const struct hm_role_request *request)
{
    HM_LOCAL(hm_buf, lines);
    const struct hm_records *records = hm_module_records(ctx);
    struct hm_range uses = hm_records_range(records, HM_SCOPE_SITE_USES);
    const struct hm_record *use;
    size_t count = 0;
    while (count < SITES_MAX && (use = hm_site_uses_next(records, HM_SITE_USE_PASSWORD, &uses))) {
        const struct hm_bytes site = hm_site_use_name(use->key);
        if (hm_name_is_vhost(site) && !has_https(records, site)) {
            describe_risk(site, &lines);
            hm_buf_append_text(&lines, "\n");
            count++;
        }
    }
    hm_module_reply(ctx, request->token, &(struct hm_reply){.body = hm_buf_view(&lines)});
}
