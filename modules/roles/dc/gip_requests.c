/* Handles `hivemind dc gip` and `hivemind dc drain` in the node, and reports GIP problems. */
#include "modules/roles/dc/gips.h"

#include <stdio.h>
#include <string.h>

void hm_gips_local_status(struct hm_module_ctx *ctx, const struct hm_gips *gips)
{
    char name[HM_GIP_NAME_MAX + 1];
    char key[HM_GIP_NAME_MAX + 16];
    struct hm_gip gip;
    for (size_t index = 0; hm_gip_next(ctx, &index, name, &gip);) {
        HM_LOCAL(hm_buf, why);
        snprintf(key, sizeof key, "failing gip %s", name);
        if (!hm_name_is(&gip.service, HM_GIP_REMOVED) && !hm_gip_check_zone(ctx, name, &why)) {
            hm_module_status_field(ctx, key, "%s; hivemind dc gip remove %s", hm_buf_text(&why),
                                   name);
        }
    }
    if (gips->is_full) {
        hm_module_status_field(
            ctx, "failing gips",
            "some GIPs are not shared with other data centers, because the GIP list exceeds the "
            "limit of %u KiB; hivemind dc gip list  # remove some GIPs, or use fewer addresses",
            HM_GIP_OFFERS_MAX >> 10);
    }
}

void hm_gips_report(const struct hm_module_ctx *ctx, struct hm_buf *out)
{
    const struct hm_module_record *record;
    hm_buf_append_text(out, "[");
    for (size_t index = 0; (record = hm_role_next_record(ctx, HM_GIP_SCOPE, &index));) {
        struct hm_bytes addrs = record->value;
        struct hm_bytes service = hm_text_word(&addrs);
        size_t gap = addrs.size > 0;
        hm_buf_append_text(out, out->size > 1 ? ",{\"name\":" : "{\"name\":");
        hm_utf8_put_json(out, record->key.data, record->key.size);
        hm_buf_append_text(out, ",\"service\":");
        hm_utf8_put_json(out, service.data, service.size);
        hm_buf_append_text(out, ",\"addresses\":");
        hm_utf8_put_json(out, addrs.data + gap, hm_min(addrs.size - gap, HM_GIP_OFFER_MAX));
        hm_buf_append_text(out, "}");
    }
    hm_buf_append_text(out, "]");
}

uint64_t hm_gips_command(struct hm_module_ctx *ctx, uint32_t number, const char *text,
                         struct hm_buf *why)
{
    char name[HM_GIP_NAME_MAX + 1] = "";
    char word[HM_GIP_NAME_MAX + 1] = "";
    struct hm_gip gip;
    struct hm_gip zone_service = {.count = 0};
    if (number == HM_DC_DRAIN) {
        hm_buf_append_text(
            why, *text == '1'
                     ? "this data center is drained: its GIPs fail over to other data centers"
                     : "this data center is no longer drained");
        return hm_gip_put_record(ctx, HM_DC_SCOPE, HM_DC_DRAINED,
                                 hm_bytes_of_text(*text == '1' ? "1" : ""));
    }
    struct hm_bytes rest = hm_bytes_of_text(text);
    (void)!hm_text_copy(hm_text_word(&rest), name, sizeof name);
    (void)hm_dc_lowercase_name(name);
    if (name[0] && name[strlen(name) - 1] == '.') {
        name[strlen(name) - 1] = '\0';
    }
    const char *value = (const char *)rest.data + strspn((const char *)rest.data, " ");
    bool is_service = hm_gip_read(&rest, &gip) && hm_name_is_service(&gip.service);
    struct hm_bytes wrong = hm_text_word(&rest);
    /* An attacker may have left addresses in the zone without a GIP. */
    char left[2 * HM_GIP_NAME_MAX + 8];
    const char *zone = hm_gip_zone(ctx, name, word);
    snprintf(left, sizeof left, "%s %s", zone ? zone : "", word);
    if (number == HM_DC_GIP_REMOVE && (hm_gip_record(ctx, HM_GIP_SCOPE, name).size ||
                                       hm_gip_record(ctx, HM_DC_DNS_SCOPE, left).size)) {
        hm_buf_printf(why, "removed GIP %s: the name resolves to its regular zone records again",
                      name);
        if (hm_gip_is_plain(hm_bytes_of_text(name), "*")) {
            return hm_gip_put_record(ctx, HM_GIP_SCOPE, name, hm_bytes_of_text(HM_GIP_REMOVED));
        }
        /* hm_gip_next() skips invalid names, so nothing else would delete these records. */
        struct hm_module_change both[] = {{hm_name_of(HM_GIP_SCOPE), hm_bytes_of_text(name)},
                                          {hm_name_of(HM_DC_DNS_SCOPE), hm_bytes_of_text(left)}};
        return hm_module_write(ctx, &(struct hm_module_write){NULL, 0, both, 2},
                               hm_module_now(ctx) + HM_GIP_WRITE_MS);
    }
    if (number == HM_DC_GIP_REMOVE) {
        hm_buf_printf(why, "%s is not a GIP of this data center", name);
    } else if (!is_service) {
        hm_buf_printf(why, "'%s' is not a valid service name", gip.service.text);
    } else if (wrong.size) {
        hm_buf_printf(why,
                      "invalid address '%.*s': specify up to %u addresses that clients can reach, "
                      "such as 203.0.113.7",
                      HM_TEXT(wrong), HM_GIP_ADDRS_MAX);
    } else if (hm_gip_zone(ctx, name, word) && !hm_name_is(&gip.service, word) &&
               hm_name_set(&zone_service.service, word, strlen(word)) &&
               hm_gip_local_addrs(ctx, "", &zone_service, false).is_healthy) {
        hm_buf_printf(why, "%s is already the DNS name of service %s", name, word);
    } else if (hm_gip_check_zone(ctx, name, why) && !hm_gip_record(ctx, HM_GIP_SCOPE, name).size &&
               hm_role_next_record(ctx, HM_GIP_SCOPE, &(size_t){HM_DC_GIPS_MAX - 1})) {
        hm_buf_printf(why, "limit reached: there are already %u GIPs", HM_DC_GIPS_MAX);
    } else if (!why->size) {
        hm_buf_printf(why, "%s is a GIP", name);
        if (!hm_gip_local_addrs(ctx, name, &gip, false).is_healthy) {
            hm_buf_printf(why,
                          "; warning: service %s has no healthy instance in this data center yet%s",
                          gip.service.text,
                          hm_module_vhost(ctx, hm_bytes_of_text(name), &(struct hm_name){0})
                              ? ", or no nginx instance serves this virtual host"
                              : "");
        }
        return hm_gip_put_record(ctx, HM_GIP_SCOPE, name, hm_bytes_of_text(value));
    }
    return 0;
}
