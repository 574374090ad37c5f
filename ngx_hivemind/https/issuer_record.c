#include "ngx_hivemind/https/issuer_record.h"

#include <stdlib.h>

static constexpr char private_word[] = "private";

struct hm_module_change hm_issuer_record_store(const struct hm_issuer_record *issuer,
                                               struct hm_bytes site, struct hm_arena *arena)
{
    HM_LOCAL(hm_buf, value);
    hm_buf_printf(&value, "%llu %llx", (unsigned long long)issuer->until_ms,
                  (unsigned long long)issuer->ca_hash);
    if (issuer->is_private) {
        hm_buf_printf(&value, " %s", private_word);
    }
    return hm_https_change(HM_HTTPS_ISSUER, site, hm_arena_copy(arena, hm_buf_view(&value)), arena);
}

static bool read_number(struct hm_bytes *fields, int base, uint64_t *out)
{
    char digits[24];
    char *end = nullptr;
    if (!hm_text_copy(hm_text_word(fields), digits, sizeof digits)) {
        return false;
    }
    *out = strtoull(digits, &end, base);
    return end != digits && *end == '\0';
}

bool hm_issuer_record_read(const struct hm_module_record *record, struct hm_issuer_record *out)
{
    if (!record) {
        return false;
    }
    struct hm_bytes fields = record->value;
    struct hm_issuer_record issuer = {};
    if (!read_number(&fields, 10, &issuer.until_ms) || !read_number(&fields, 16, &issuer.ca_hash)) {
        return false;
    }
    issuer.is_private = hm_text_is(hm_text_word(&fields), private_word);
    *out = issuer;
    return true;
}
