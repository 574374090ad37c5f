/* Handles `hivemind dns commit` in a DNS node: commits its settings of a zone, even if they have
 * not changed since they were read. A reload commits only what was changed, because another node
 * may have committed something newer. */
#include "dns_processor/protocol/messages.h"
#include "dns_processor/role/subsystems.h"

static bool is_committed(const struct hm_dns *dns, const struct hm_dns_configured_zone *zone)
{
    bool is_pending = zone->agreement != HM_DNS_ZONE_AGREED;
    HM_DNS_OFFER_TO_SUBSYSTEMS(is_pending, is_uncommitted, dns, zone->name)
    return !is_pending;
}

/* Replies once this node's settings for the zone are committed. */
static bool reply_when_committed(struct hm_dns *dns, const struct hm_role_request *request,
                                 hm_ms until)
{
    struct hm_dns_zone_operation operation;
    (void)hm_dns_zone_operation_read(request->body, NULL, &operation);
    const struct hm_dns_configured_zone *zone = hm_dns_zones_find(&dns->zones, operation.zone);
    if (!zone) {
        hm_dns_reply(dns, request->token, HM_NOT_FOUND,
                     "the zone was removed from the configuration by a reload");
    } else if (is_committed(dns, zone)) {
        hm_module_reply(dns->ctx, request->token, &(struct hm_reply){.index = zone->index});
    } else if (hm_module_now(dns->ctx) >= until) {
        hm_dns_reply(dns, request->token, HM_NO_QUORUM,
                     "not committed yet: the control plane timed out or has no quorum. Run "
                     "`hivemind status` on this node to check the zone");
    } else {
        return false;
    }
    return true;
}

/* Returns true if committing this node's settings would disable DNSSEC. Another node's
 * configuration may have enabled it, and validating resolvers would reject all unsigned answers. */
static bool ends_signing(const struct hm_dns *dns, const struct hm_dns_configured_zone *zone)
{
    return hm_dns_zone_option(hm_module_records(dns->ctx), zone->name, HM_DNS_OPTION_DNSSEC,
                              NULL) &&
           !HM_FIND(zone->file.parts, zone->file.part_count, part,
                    hm_text_is(hm_dns_key_tail(part->key), HM_DNS_OPTION_DNSSEC));
}

static bool handle_request(struct hm_dns *dns, const struct hm_role_request *request)
{
    if (request->number != HM_DNS_REQUEST_COMMIT || !dns->complete) {
        return false;
    }
    struct hm_dns_zone_operation operation;
    if (!hm_dns_zone_operation_read(request->body, NULL, &operation)) {
        hm_dns_reply(dns, request->token, HM_BAD_BYTES, "malformed zone request");
        return true;
    }
    struct hm_dns_configured_zone *zone = hm_dns_zones_find(&dns->zones, operation.zone);
    if (!hm_id_is_none(&request->from)) {
        hm_dns_reply(dns, request->token, HM_BAD_ARGUMENT,
                     "this node does not have the dns role. Run the command on the DNS node whose "
                     "configuration you want to commit");
    } else if (!zone) {
        hm_dns_reply(dns, request->token, HM_NOT_FOUND,
                     "the zone is not listed under dns.zones in this node's configuration");
    } else if (ends_signing(dns, zone)) {
        hm_dns_reply(dns, request->token, HM_BAD_ARGUMENT,
                     "cannot commit the zone: that would disable DNSSEC. Add the zone's `dnssec` "
                     "setting to this node's configuration, and reload. To disable DNSSEC, then "
                     "remove the setting and reload again");
    } else {
        zone->commits = zone->commits || zone->agreement != HM_DNS_ZONE_AGREED;
        zone->edits.commit_all = true;
        zone->write_at = 0;
        dns->zones.write_at = 0;
        HM_DNS_CALL_SUBSYSTEMS(commit_zone, dns, zone->name)
        hm_dns_defer_reply(dns, request, hm_dns_reply_until(dns, request, operation.timeout_ms),
                           reply_when_committed);
    }
    return true;
}

const struct hm_dns_subsystem hm_dns_subsystem_commit_requests = {
    .requested = handle_request,
};
