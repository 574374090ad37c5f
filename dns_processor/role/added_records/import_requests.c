/* Changes many names in one write, for `hivemind dns import`. The write fails if one of the names
 * has changed since the command read it. `hivemind dns list` uses the dry run, so this file is not
 * a part of the plugin `import`. */

#include "dns_processor/records/record_validation.h"
#include "dns_processor/role/added_records/record_rules.h"
#include "dns_processor/role/subsystems.h"

#include <string.h>

/* State of an import during validation. */
struct plan {
    struct hm_dns *dns;
    const struct hm_records *records;
    struct hm_arena arena;
    struct hm_dns_import_request request;
    const char *zone;
    struct hm_dns_name zone_name;
    struct hm_module_write write;
    struct hm_buf hidden; /* one line per record that would be shadowed */
    struct hm_buf why;    /* reason for rejecting the import */
};

/* Returns true if the records are valid for their type and sorted as by hm_dns_static_add, so that
 * equal record sets have equal encodings. */
static bool are_well_formed(const struct hm_dns_static_records *own)
{
    HM_EACH(own->sets, own->count, set) {
        for (uint32_t i = 0; i < set->count; i++) {
            bool in_order = i == 0 || hm_bytes_compare(set->rdata[i - 1], set->rdata[i]) < 0;
            if (!in_order || !hm_dns_rdata_is_valid(set->type, set->rdata[i])) {
                return false;
            }
        }
    }
    return true;
}

/* Validates a name and its records. The name must be in the canonical form used in record keys. */
static bool is_valid_import(struct plan *plan, const struct hm_dns_list_name *name,
                            struct hm_dns_static_records *own)
{
    struct hm_dns_name parsed;
    char again[HM_DNS_NAME_TEXT_BYTES];
    const char *text = hm_dns_copy_text(&plan->arena, name->name);
    if (hm_dns_name_parse_below(text, &plan->zone_name, &parsed) != HM_OK ||
        hm_dns_name_labels_before(&parsed, &plan->zone_name) < 0 ||
        strcmp(hm_dns_static_name(&parsed, &plan->zone_name, again), text) != 0) {
        return false;
    }
    if (name->records.size == 0) {
        own->count = 0;
        return true;
    }
    bool is_apex = hm_dns_name_equal(&parsed, &plan->zone_name);
    return name->records.size <= HM_DNS_STATIC_BYTES_MAX &&
           hm_dns_static_read(name->records, &plan->arena, own) && are_well_formed(own) &&
           !(is_apex && hm_dns_static_find(own, HM_DNS_CNAME));
}

static void report_shadowed(struct plan *plan, struct hm_bytes name,
                            const struct hm_dns_static_records *own)
{
    for (uint32_t i = 0; i < own->count; i++) {
        if (hm_dns_name_change_hidden(plan->dns, plan->request.zone, name, own->sets[i].type, false,
                                      &plan->hidden)) {
            hm_put_u8(&plan->hidden, '\n');
        }
    }
}

static enum hm_status add_name(struct plan *plan, const struct hm_dns_list_name *name)
{
    struct hm_dns_static_records own;
    struct hm_bytes key = hm_dns_zone_key(&plan->arena, plan->zone, name->name);
    const struct hm_module_record *existing =
        hm_dns_record_find(plan->records, HM_DNS_SCOPE_RECORDS, key);
    /* An invalid record that an attacker committed can still be listed and removed. */
    bool lists_or_removes =
        existing && (name->records.size == 0 ||
                     (plan->request.checks && hm_bytes_equal(existing->value, name->records)));
    bool is_valid = is_valid_import(plan, name, &own);
    if (!is_valid) {
        own.count = 0;
    }
    if (!is_valid && !lists_or_removes) {
        hm_buf_printf(&plan->why, "invalid name or records: %.*s",
                      (int)hm_min(name->name.size, HM_DNS_NAME_TEXT_BYTES),
                      (const char *)name->name.data);
        return HM_BAD_ARGUMENT;
    }
    hm_dns_write_if(&plan->write, HM_DNS_SCOPE_RECORDS, key, name->index);
    hm_dns_write_change(&plan->write, HM_DNS_SCOPE_RECORDS, key, own.count > 0, name->records);
    if (plan->request.checks) {
        report_shadowed(plan, name->name, &own);
    }
    return HM_OK;
}

/* Checks the limits of the zone. */
static enum hm_status check_room(struct plan *plan)
{
    size_t names = hm_dns_record_count(plan->records, HM_DNS_SCOPE_RECORDS, plan->zone);
    HM_EACH(plan->write.changes, plan->write.changes_count, change) {
        if (change->present) {
            names++;
        }
        if (hm_dns_record_find(plan->records, HM_DNS_SCOPE_RECORDS, change->key)) {
            names--;
        }
    }
    if (names > HM_DNS_STATIC_NAMES_MAX) {
        hm_buf_printf(&plan->why,
                      "zone %s would have %zu names with static records, and the limit is %u",
                      plan->zone, names, HM_DNS_STATIC_NAMES_MAX);
        return HM_FULL;
    }
    return HM_OK;
}

static enum hm_status check_import(struct plan *plan, const struct hm_role_request *request)
{
    if (!hm_dns_import_request_read(request->body, &plan->arena, &plan->request) ||
        plan->request.names.items_count > HM_DNS_IMPORT_NAMES_MAX) {
        hm_buf_append_text(&plan->why, "malformed import request");
        return HM_BAD_BYTES;
    }
    /* The sender of this request type may lack the permission to write. */
    plan->request.checks = plan->request.checks || request->number == HM_DNS_REQUEST_CHECK_IMPORT;
    plan->zone = hm_dns_copy_text(&plan->arena, plan->request.zone);
    if (hm_dns_name_parse(plan->zone, &plan->zone_name) != HM_OK ||
        !hm_dns_accepts_records(plan->dns->ctx, plan->zone)) {
        hm_buf_printf(&plan->why,
                      "zone %.255s does not exist. Run `hivemind dns zones` to list the zones",
                      plan->zone);
        return HM_NOT_FOUND;
    }
    plan->write = hm_dns_write_new(&plan->arena, plan->request.names.items_count);
    for (uint32_t i = 0; i < plan->request.names.items_count; i++) {
        enum hm_status status = add_name(plan, &plan->request.names.items[i]);
        if (status != HM_OK) {
            return status;
        }
    }
    /* In a dry run, the command counts the names itself, because its removals free capacity
     * before this batch is written. */
    return plan->request.checks ? HM_OK : check_room(plan);
}

/* ---- role hooks ---- */

static bool handle_request(struct hm_dns *dns, const struct hm_role_request *request)
{
    struct plan plan = {.dns = dns, .records = hm_module_records(dns->ctx)};
    bool is_import =
        request->number == HM_DNS_REQUEST_IMPORT || request->number == HM_DNS_REQUEST_CHECK_IMPORT;
    if (!dns->complete || !is_import) {
        return false;
    }
    enum hm_status status = check_import(&plan, request);
    if (status == HM_OK && !plan.request.checks) {
        static const struct hm_dns_write_reply then = {
            .conflict = "one of the names was changed concurrently. Repeat the import; the records "
                        "committed so far are kept",
            .check = "repeat the import later"};
        hm_dns_reply_when_written(dns, request, &plan.write,
                                  hm_dns_reply_until(dns, request, plan.request.timeout_ms), &then);
    } else {
        hm_module_reply(dns->ctx, request->token,
                        &(struct hm_reply){.status = status,
                                           .reason = hm_buf_view(&plan.why),
                                           .body = hm_buf_view(&plan.hidden)});
    }
    hm_buf_fini(&plan.why);
    hm_buf_fini(&plan.hidden);
    hm_arena_fini(&plan.arena);
    return true;
}

const struct hm_dns_subsystem hm_dns_subsystem_import_requests = {.requested = handle_request};
