#include "core/wire/role_records.h"

#include "core/base/words.h"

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
