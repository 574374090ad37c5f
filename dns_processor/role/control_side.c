/* The control side of the dns role: its scopes, and its advice after a revocation. */
#include "dns_processor/adapter/consul_names.h"
#include "dns_processor/records/record_summary.h"
#include "dns_processor/role/plugin_scopes.h"
#include "dns_processor/role/zones/zone_blocks.h"
#include <hivemind/records.h>

#include <hivemind/control.h>
#include <hivemind/dns_records.h>
#include <hivemind/dns_requests.h>
#include <hivemind/json.h>

static void describe_allowed_suffix(struct hm_bytes, struct hm_bytes suffix, struct hm_buf *out)
{
    hm_buf_printf(out, "allows %.*s", HM_TEXT(suffix));
}

static void describe_records(struct hm_bytes, struct hm_bytes value, struct hm_buf *out)
{
    hm_buf_append_text(out, "has ");
    hm_dns_summarize_records(value, out);
}

static const struct hm_scope_rules scopes[] = {
    {.name = HM_SCOPE_ZONES},
    {.name = HM_SCOPE_ZONE_SERVERS},
    {.name = HM_SCOPE_VHOSTS_ALLOW, .describe = describe_allowed_suffix},
    {.name = HM_DNS_SCOPE_CONSUL},
    {.name = HM_DNS_SCOPE_OPTIONS},
    {.name = HM_DNS_SCOPE_RECORDS, .is_bulk = true, .describe = describe_records},
    {.name = HM_DNS_SCOPE_FILES, .is_bulk = true},
    {.name = HM_DNS_SCOPE_UPDATES},
    {.name = HM_DNS_SCOPE_KEYS},
    {.name = HM_DNS_SCOPE_APPROVALS},
    {0},
};

/* Returns true if there is an encrypted key whose record key is "KIND NAME". */
static bool has_key(const struct hm_module_ctx *ctx, const char *kind)
{
    const struct hm_module_record *record;
    for (size_t cursor = 0; (record = hm_role_next_record(ctx, HM_DNS_SCOPE_KEYS, &cursor));) {
        struct hm_bytes rest = record->key;
        if (hm_text_is(hm_text_word(&rest), kind)) {
            return true;
        }
    }
    return false;
}

static void advise_rotation(struct hm_module_ctx *ctx, bool, struct hm_revocation_advice *advice)
{
    advice->is_automatic = true;
    if (has_key(ctx, "tsig")) {
        hm_buf_append_text(&advice->rotate_now, "TSIG keys (`hivemind dns key`)");
    }
    if (has_key(ctx, "dnssec")) {
        hm_buf_append_text(&advice->later, "In two hours: publish the new DS record of each signed "
                                           "zone (`hivemind dns rollover ZONE`).");
    }
}

static void report_zone(const char *name, struct hm_problem_list *list)
{
    hm_problem_add(list, HM_PROBLEM_CRITICAL, "zone_down", name, "no DNS server serves zone %s",
                   name);
    hm_problem_set_detail(list,
                          "start a DNS server that has the zone, or add the zone to `dns.zones` "
                          "of a running server. `hivemind dns forget ZONE` deletes an unused zone");
    hm_problem_set_command(list, NULL, "hivemind dns zones");
}

static void report_unserved_zones(struct hm_bytes reply, struct hm_problem_list *list)
{
    json_auto_t *zones = json_loadb((const char *)reply.data, reply.size, 0, NULL);
    const json_t *first = json_array_get(zones, 0);
    const json_t *unserved = json_object_get(first, "unserved");
    const json_t *name;
    size_t i;
    json_array_foreach(unserved, i, name) {
        report_zone(json_is_string(name) ? json_string_value(name) : "", list);
    }
}

static const struct hm_problem_source problems = {
    .outage = "names in the cluster's zones do not resolve",
    .request = HM_DNS_REQUEST_MISSING_ZONE,
    .topic = "DNS zones",
    .report = report_unserved_zones,
};

const struct hm_control_hooks hm_control_hooks = {.abi = HM_ABI,
                                                  .role = "dns",
                                                  .scopes = scopes,
                                                  .revoked = advise_rotation,
                                                  .problems = &problems};
