#include "core/service/service_rules.h"

#include "core/base/secrets.h"
#include "core/service/site_settings.h"

#define QUOTED_BYTES_MAX 64u
/* Upper bounds on encoded sizes. They are constants, so that all platforms decide alike. */
#define SERVICE_BYTES 200u
#define LABEL_BYTES   65u
#define CLAIM_BYTES   8u

/* Appends untrusted text in quotation marks, shortened and without secrets or control characters.
 */
static void append_quoted(struct hm_buf *why, struct hm_bytes text)
{
    HM_LOCAL(hm_buf, copy);
    HM_LOCAL(hm_buf, redacted);
    hm_buf_append(&copy, text.data, hm_min(text.size, (size_t)HM_TAG_BYTES_MAX));
    hm_hide_secrets(&redacted, hm_buf_text(&copy));
    struct hm_bytes start = {redacted.data, hm_min(redacted.size, (size_t)QUOTED_BYTES_MAX)};
    bool is_plain = hm_utf8_is_plain(start);
    hm_put_u8(why, '\'');
    HM_EACH(start.data, start.size, byte) {
        hm_put_u8(why, is_plain || (*byte >= ' ' && *byte <= '~') ? *byte : '?');
    }
    hm_buf_append_text(why, start.size < redacted.size ? "...'" : "'");
}

static bool check_tags(const struct hm_service *service, struct hm_buf *why)
{
    struct hm_addr address = hm_tags_address(service->tags, service->tags_count);
    unsigned address_count = 0;
    HM_EACH(service->tags, service->tags_count, label) {
        struct hm_bytes tag = hm_name_bytes(&label->name);
        if (tag.size == 0 || !hm_utf8_is_plain(tag)) {
            append_quoted(why, tag);
            hm_buf_append_text(why, HM_NO_TAG);
            return false;
        }
        bool is_address = hm_bytes_has_prefix(tag, hm_bytes_of_text(HM_ADDRESS_TAG));
        address_count += is_address;
        if (is_address && (address_count > 1 || hm_addr_is_none(&address))) {
            append_quoted(why, tag);
            hm_buf_append_text(why, " is invalid: a service can have only one address, which must "
                                    "be an IP address that other machines can reach");
            return false;
        }
    }
    return true;
}

static bool check_vhosts(const struct hm_service *service, struct hm_buf *why)
{
    HM_EACH(service->vhosts, service->vhosts_count, vhost) {
        if (!hm_name_is_vhost(vhost->name)) {
            append_quoted(why, vhost->name);
            hm_buf_append_text(
                why, " is not a valid virtual host: use a domain name without a trailing dot, such "
                     "as shop.corp.internal, and Punycode (xn--) for non-ASCII names");
            return false;
        }
    }
    return true;
}

bool hm_service_is_valid(const struct hm_service *service, struct hm_buf *why)
{
    if (!hm_name_is_service(&service->name)) {
        append_quoted(why, hm_name_bytes(&service->name));
        hm_buf_append_text(
            why, " is not a service name: use letters, digits, inner hyphens and underscores");
        return false;
    }
    if (service->port == 0) {
        hm_buf_append_text(why, "invalid port 0: use a port from 1 to 65535");
        return false;
    }
    return check_tags(service, why) && check_vhosts(service, why) &&
           hm_site_settings_are_valid(service, why);
}

void hm_service_usage_add(struct hm_service_usage *usage, const struct hm_service *service)
{
    usage->vhosts += service->vhosts_count;
    usage->bytes += SERVICE_BYTES + service->tags_count * LABEL_BYTES +
                    HM_SUM(service->vhosts, service->vhosts_count, vhost,
                           2 * vhost->name.size + service->name.size + CLAIM_BYTES);
}

bool hm_service_usage_fits(const struct hm_service_usage *usage, struct hm_buf *why)
{
    if (usage->bytes > HM_HOST_SERVICES_BYTES_MAX) {
        hm_buf_append_text(why, "the tags and virtual hosts of this host's services exceed the "
                                "total size limit; shorten or remove some");
        return false;
    }
    if (usage->vhosts > HM_HOST_VHOSTS_MAX) {
        hm_buf_printf(why, "this host would have %zu virtual hosts, but the limit is %u",
                      usage->vhosts, HM_HOST_VHOSTS_MAX);
        return false;
    }
    return true;
}

bool hm_service_rules_reject(struct hm_bytes config, struct hm_buf *why)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_message message;
    struct hm_service_usage usage = {0};
    if (hm_message_decode_only(config, HM_MSG_host_config, &arena, &message) != HM_OK) {
        return false;
    }
    const struct hm_host_config *host = &message.host_config;
    HM_EACH(host->services, host->services_count, service) {
        hm_service_usage_add(&usage, service);
    }
    /* The limits come first, because they bound the cost of the syntax checks. */
    return !hm_service_usage_fits(&usage, why) ||
           HM_FIND(host->services, host->services_count, service,
                   !hm_service_is_valid(service, why));
}
