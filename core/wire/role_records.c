#include "core/wire/role_records.h"

#include "core/base/search.h"
#include "core/base/words.h"

static const struct writer {
    const char *scope;
    const char *role;
} writers[] = {
    {"logs", "control"},     {"log.ids", "control"},  {"dc", "dc"},
    {"gips", "dc"},          {"zones", "dns"},        {"zones_named", "dns"},
    {"zones_consul", "dns"}, {"zone_options", "dns"}, {"zone_records", "dns"},
    {"zone_files", "dns"},   {"zone_updates", "dns"}, {"dns_keys", "dns"},
    {"vhosts_allow", "dns"}, {"datasets", "store"},   {"orders", "autoscaler"},
    {HM_VIP_SCOPE, "vip"},   {"https", "nginx"},      {"key_sessions", "http"},
    {"keys", "http"},        {"key_delays", "http"},  {HM_SCOPE_CLOSED, "nginx"},
};

const char *hm_scope_writer(const struct hm_name *scope)
{
    const struct writer *found =
        HM_FIND(writers, HM_COUNT(writers), writer, hm_name_is(scope, writer->scope));
    return found ? found->role : NULL;
}

bool hm_vip_record_read(struct hm_bytes value, struct hm_vip_record *out)
{
    struct hm_message message;
    bool is_read = hm_message_decode_only(value, HM_MSG_vip_record, NULL, &message) == HM_OK;
    if (is_read) {
        *out = message.vip_record;
    } else { /* "SERVICE HOLDER" of release 0.5, which 0.6 leaves while nobody has the VIP */
        is_read = hm_text_name(&value, &out->service) && hm_text_name(&value, &out->holder);
    }
    return is_read && hm_name_is_service(&out->service) && hm_text_is_word(out->holder.text);
}

bool hm_gip_read(struct hm_bytes *text, struct hm_gip *out)
{
    char word[HM_ADDR_TEXT_BYTES];
    *out = (struct hm_gip){.count = 0};
    bool is_read = hm_text_name(text, &out->service);
    for (struct hm_bytes rest = *text; out->count < HM_GIP_ADDRS_MAX; out->count++) {
        struct hm_addr *addr = &out->addrs[out->count];
        if (!hm_text_copy(hm_text_word(&rest), word, sizeof word) ||
            !hm_addr_parse(word, 0, addr) || hm_addr_reach(addr) != HM_REACH_ROUTED) {
            break;
        }
        *text = rest;
    }
    return is_read;
}
