#include "core/wire/role_records.h"

#include "core/base/search.h"
#include "core/base/words.h"

#define DATASETS_MAX 8192u /* a dropped dataset keeps its record */

/* A scope has a record limit if its readers scan all its records at every change. The limit is
 * at least twice the writers' own limit, so that a user sees the command's error message
 * instead. */
static const struct scope {
    const char *name;
    const char *writer;
    size_t records_max;
} scopes[] = {
    {"logs", "control", 0},
    {"log.ids", "control", 0},
    {"dc", "dc", 512},
    {HM_GIP_SCOPE, "dc", 512},
    {"dc.dns", "dc", 16384},
    {"vip.dns", "vip", 2048},
    {"dns.approvals", "dns", 0},
    {"zones", "dns", 0},
    {"zones_named", "dns", 0},
    {"zones_consul", "dns", 0},
    {"zone_options", "dns", 0},
    {"zone_records", "dns", 0},
    {"zone_files", "dns", 0},
    {"zone_updates", "dns", 0},
    {"dns_keys", "dns", 0},
    {"vhosts_allow", "dns", 0},
    {"datasets", "store", DATASETS_MAX},
    {"orders", "autoscaler", 0},
    {HM_VIP_SCOPE, "vip", 2048},
    {HM_HTTPS_SCOPE, "nginx", 0},
    {HM_SCOPE_CLOSED, "nginx", 0},
    {"keys", "http", 8192},
    {"key_sessions", "http", 2048},
    {"key_delays", "http", 0},
};

static struct scope scope_of(const struct hm_name *name)
{
    const struct scope *found = HM_FIND(scopes, HM_COUNT(scopes), one, hm_name_is(name, one->name));
    return found ? *found : (struct scope){0};
}

const char *hm_scope_writer(const struct hm_name *scope)
{
    return scope_of(scope).writer;
}

size_t hm_scope_records_max(const struct hm_name *scope)
{
    return scope_of(scope).records_max;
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
