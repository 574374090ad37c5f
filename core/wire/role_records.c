#include "core/wire/role_records.h"

#include "core/base/words.h"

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
