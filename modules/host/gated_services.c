/* Services with a setting that nodes of release 1.0 would ignore. Until all members are upgraded,
 * the host refuses to announce or reload such a service. A node that starts with such a service
 * learns only after its join that older members exist, and then does not publish the service. */
#include "core/conf/error_list.h"
#include "core/private_api/feature_gate.h"
#include "core/service/site_settings.h"
#include "modules/host/host.h"

#include <stdio.h>

/* The tags of the settings. A tag that ends with '=' is followed by a value. Other tags with the
 * reserved prefix were free text in release 1.0, and must not take a service out of rotation. */
static const struct {
    const char *tag;
    const char *what;
} gated_settings[] = {
    {HM_BACKUP_TAG, "a backup instance"},
};

static bool is_tag_of_setting(const char *tag, const char *setting)
{
    size_t size = strlen(setting);
    return strncmp(tag, setting, size) == 0 && (tag[size] == '\0' || setting[size - 1] == '=');
}

/* Returns the description of the service's first gated setting, or NULL. */
static const char *find_gated_setting(const struct hm_service *service)
{
    HM_EACH(service->tags, service->tags_count, tag) {
        HM_EACH(gated_settings, HM_COUNT(gated_settings), setting) {
            if (is_tag_of_setting(tag->name.text, setting->tag)) {
                return setting->what;
            }
        }
    }
    return NULL;
}

bool hm_host_refuses_feature(const struct hm_host *host, const struct hm_service *service,
                             struct hm_buf *why)
{
    const char *what = find_gated_setting(service);
    return what && hm_module_refuses_feature(host->ctx, HM_FEATURE_1_1, what, why);
}

bool hm_host_is_withheld(const struct hm_host *host, const struct hm_service *service)
{
    HM_LOCAL(hm_buf, why);
    return hm_host_refuses_feature(host, service, &why);
}

bool hm_host_awaits_feature(const struct hm_host *host)
{
    const struct hm_host_services *services = &host->settings.services;
    return hm_module_feature(host->ctx) < HM_FEATURE_1_1 &&
           HM_FIND(services->items, services->count, own, find_gated_setting(&(*own)->service));
}

bool hm_host_validate_reload(struct hm_module_ctx *ctx, const struct hm_conf_node *root,
                             struct hm_buf *error)
{
    HM_LOCAL(hm_host_settings, settings);
    HM_LOCAL(hm_buf, why);
    struct hm_conf_errors errors = {0};
    if (!hm_conf_child(root, "services")) {
        return true; /* the configuration may no longer have the host role and its keys */
    }
    hm_host_settings_read(root, &settings, &errors);
    HM_ASSERT(errors.count == 0);
    HM_EACH(settings.services.items, settings.services.count, own) {
        if (hm_host_refuses_feature(hm_module_state(ctx), &(*own)->service, &why)) {
            hm_buf_printf(error, "%s: service '%s': %s\n", (*own)->config_origin,
                          (*own)->service.name.text, hm_buf_text(&why));
            return false;
        }
    }
    return true;
}

void hm_host_report_withheld(const struct hm_host *host)
{
    HM_EACH(host->settings.services.items, host->settings.services.count, own) {
        const struct hm_service *service = &(*own)->service;
        HM_LOCAL(hm_buf, why);
        if (hm_host_refuses_feature(host, service, &why)) {
            char key[HM_NAME_MAX + 32];
            const char *reason = hm_buf_text(&why);
            const char *remedy = strrchr(reason, ';');
            snprintf(key, sizeof key, "failing setting of %s", service->name.text);
            hm_module_status_field(host->ctx, key, "port %u is not announced: %.*s; #%s",
                                   service->port, (int)(remedy - reason), reason, remedy + 1);
        }
    }
}
