/* Handles `hivemind dns add` and `remove`. A request is validated against the committed records,
 * and written on condition that the name is unchanged. After a conflict, the request is retried
 * as soon as this node has applied the conflicting change. */

#include "dns_processor/adapter/catalog_sync.h"
#include "dns_processor/adapter/role_records.h"
#include "dns_processor/role/added_records/record_rules.h"
#include "dns_processor/role/peers.h"
#include "dns_processor/role/subsystems.h"

#include <hivemind/codec.h>
#include <hivemind/dns_requests.h>
#include <hivemind/sites.h>

#include <stdlib.h>

#define PAGE_BYTES (256u << 10)
/* Time to wait until a change is served; shorter than the timeout for requests to peers. */
#define SERVED_MS 1000u

static enum hm_status add_record(struct hm_dns_name_change *change)
{
    enum hm_status status = hm_dns_name_change_check_data(change);
    return status == HM_OK ? hm_dns_name_change_add(change) : status;
}

static enum hm_status remove_records(struct hm_dns_name_change *change)
{
    if (change->rdata.size && hm_dns_name_change_check_data(change) != HM_OK) {
        return HM_BAD_ARGUMENT;
    }
    if (!hm_dns_static_remove(&change->own, change->type, change->rdata)) {
        hm_buf_printf(
            &change->why,
            "%s has no such static record. Run `hivemind dns list %s` to list the static records",
            change->text, change->zone);
        return HM_NOT_FOUND;
    }
    return HM_OK;
}

/* Replaces all records of the type with the records in the request. */
static enum hm_status set_record(struct hm_dns_name_change *change)
{
    struct hm_reader in = hm_reader_of(change->rdata);
    enum hm_status status = change->type ? HM_OK : HM_BAD_ARGUMENT;
    (void)hm_dns_static_remove(&change->own, change->type, (struct hm_bytes){0});
    do {
        change->rdata = hm_wire_get_sized(&in, UINT16_MAX);
        if (in.bad) {
            return HM_BAD_BYTES;
        }
        if (status == HM_OK) {
            status = add_record(change);
        }
    } while (status == HM_OK && hm_reader_left(&in));
    return status;
}

static enum hm_status (*const edits[HM_DNS_EDIT_KINDS])(struct hm_dns_name_change *) = {
    [HM_DNS_EDIT_ADD] = add_record,
    [HM_DNS_EDIT_REMOVE] = remove_records,
    [HM_DNS_EDIT_SET] = set_record};

/* Commits or rejects the change. If no change seems necessary, the write contains only the
 * condition, because this node may not have applied all committed changes yet. */
static bool write_edit(struct hm_dns *dns, const struct hm_role_request *request, hm_ms until)
{
    HM_LOCAL(hm_buf, value);
    struct hm_dns_write_reply then = {
        .conflict = "the name was changed concurrently: try again",
        .check = "check the result with `hivemind dns list`",
        .retry = write_edit,
        .retry_status = HM_CONFLICT,
    };
    HM_LOCAL(hm_arena, arena);
    struct hm_dns_edit_request parameters;
    (void)hm_dns_edit_request_read(request->body, NULL, &parameters); /* validated by handle_edit */
    struct hm_dns_name_change *change = hm_arena_alloc(&arena, 1, sizeof *change);
    *change = (struct hm_dns_name_change){.dns = dns,
                                          .records = hm_module_records(dns->ctx),
                                          .arena = &arena,
                                          .type = parameters.type,
                                          .ttl = parameters.ttl,
                                          .rdata = parameters.rdata};
    enum hm_status status = hm_dns_name_change_read(change, parameters.zone, parameters.name);
    uint64_t index = change->record ? change->record->index : 0;
    if (status == HM_OK) {
        status = edits[parameters.kind](change);
        then.confirms = status == HM_NOT_FOUND;
    }
    if (status == HM_OK) {
        hm_dns_static_write(&change->own, &value);
        status = hm_dns_name_change_check_room(change, value.size, HM_DNS_STATIC_NAMES_MAX);
        then.confirms = status == HM_OK && change->record &&
                        hm_bytes_equal(change->record->value, hm_buf_view(&value));
    }
    then.found = (struct hm_reply){.status = status,
                                   .reason = hm_buf_view(&change->why),
                                   .index = status == HM_OK ? index : 0};
    if (status == HM_OK || then.confirms) {
        struct hm_module_write write = hm_dns_write_new(&arena, 1);
        hm_dns_write_if(&write, HM_DNS_SCOPE_RECORDS, change->key, index);
        if (!then.confirms) {
            hm_dns_write_change(&write, HM_DNS_SCOPE_RECORDS, change->key, change->own.count > 0,
                                change->own.count ? hm_buf_view(&value) : (struct hm_bytes){0});
        }
        hm_dns_reply_when_written(dns, request, &write, until, &then);
    } else {
        hm_module_reply(dns->ctx, request->token, &then.found);
    }
    hm_buf_fini(&change->why);
    return true;
}

static void handle_edit(struct hm_dns *dns, const struct hm_role_request *request)
{
    struct hm_dns_edit_request parameters;
    if (!hm_dns_edit_request_read(request->body, NULL, &parameters) ||
        parameters.kind >= HM_DNS_EDIT_KINDS || parameters.rdata.size > UINT16_MAX) {
        hm_dns_reply(dns, request->token, HM_BAD_BYTES, "malformed record change request");
    } else {
        (void)write_edit(dns, request, hm_dns_reply_until(dns, request, parameters.timeout_ms));
    }
}

/* ---- listing records ---- */

/* Gets the next name after `after` whose addresses a role publishes, as an item of the list. */
static bool next_role_item(struct hm_dns_role_walk *walk, struct hm_bytes after,
                           struct hm_arena *arena, struct hm_dns_list_name *out)
{
    struct hm_dns_role_record record;
    while (hm_dns_role_walk_next(walk, &record)) {
        HM_LOCAL(hm_buf, name);
        HM_LOCAL(hm_buf, value);
        struct hm_dns_static_records sets;
        hm_buf_printf(&name, "%.*s" HM_DNS_LIST_ROLE "%s", HM_TEXT(record.name), record.role.text);
        if (hm_bytes_compare(hm_buf_view(&name), after) > 0) {
            hm_dns_role_record_sets(&record.addresses, arena, &sets);
            hm_dns_static_write(&sets, &value);
            *out = (struct hm_dns_list_name){hm_arena_copy(arena, hm_buf_view(&name)), record.index,
                                             hm_arena_copy(arena, hm_buf_view(&value))};
            return true;
        }
    }
    return false;
}

static bool next_static_item(struct hm_dns_walk *walk, struct hm_dns_list_name *out)
{
    struct hm_bytes name;
    const struct hm_module_record *record = hm_dns_walk_next(walk, &name);
    if (record) {
        *out = (struct hm_dns_list_name){name, record->index, record->value};
    }
    return record != NULL;
}

/* Replies with one page of the static records and the records of roles, merged by name. */
static void reply_with_names(struct hm_module_ctx *ctx, const struct hm_role_request *request,
                             const struct hm_dns_names_request *parameters)
{
    const struct hm_records *records = hm_module_records(ctx);
    HM_LOCAL(hm_arena, arena);
    HM_LOCAL(hm_buf, body);
    const char *text = hm_dns_copy_text(&arena, parameters->zone);
    struct hm_dns_walk walk = hm_dns_walk(records, HM_DNS_SCOPE_RECORDS, text);
    struct hm_dns_names names = {
        .items = hm_arena_alloc(&arena, HM_DNS_LIST_NAMES_MAX, sizeof *names.items)};
    struct hm_dns_role_walk role_walk;
    struct hm_dns_list_name static_item, role_item;
    size_t size = 0;
    walk.next_index = hm_module_records_after(records, &walk.scope,
                                              hm_dns_zone_key(&arena, text, parameters->after));
    hm_dns_role_walk_begin(&role_walk, records, text, hm_dns_key_zone(parameters->after));
    bool has_static = next_static_item(&walk, &static_item);
    bool has_role = next_role_item(&role_walk, parameters->after, &arena, &role_item);
    while (has_static || has_role) {
        if (names.items_count == HM_DNS_LIST_NAMES_MAX || size > PAGE_BYTES) {
            names.more = true;
            break;
        }
        struct hm_dns_list_name *item = &names.items[names.items_count++];
        if (has_static && (!has_role || hm_bytes_compare(static_item.name, role_item.name) <= 0)) {
            *item = static_item;
            has_static = next_static_item(&walk, &static_item);
        } else {
            *item = role_item;
            has_role = next_role_item(&role_walk, parameters->after, &arena, &role_item);
        }
        size += item->name.size + item->records.size;
    }
    hm_dns_names_write(&names, &body);
    hm_module_reply(ctx, request->token, &(struct hm_reply){.body = hm_buf_view(&body)});
}

static void handle_names_request(struct hm_dns *dns, const struct hm_role_request *request)
{
    struct hm_module_ctx *ctx = dns->ctx;
    struct hm_dns_names_request parameters;
    HM_LOCAL(hm_arena, arena);
    if (!hm_dns_names_request_read(request->body, NULL, &parameters)) {
        hm_dns_reply(dns, request->token, HM_BAD_BYTES, "malformed zone request");
    } else if (!hm_dns_accepts_records(ctx, hm_dns_copy_text(&arena, parameters.zone))) {
        hm_dns_reply(dns, request->token, HM_NOT_FOUND,
                     "zone does not exist. Run `hivemind dns zones` to list the zones");
    } else {
        reply_with_names(ctx, request, &parameters);
    }
}

/* ---- ACME challenge records ---- */

/* Limit on `_acme-challenge.NAME` names per zone for requests from the dc role. Without it,
 * anyone with the federation key could fill the zone. */
#define PROVED_NAMES_MAX 1000u

static size_t count_proved_names(struct hm_dns *dns, const char *zone)
{
    const struct hm_records *records = hm_module_records(dns->ctx);
    const struct hm_name scope = hm_name_of(HM_DNS_SCOPE_RECORDS);
    HM_LOCAL(hm_arena, arena);
    struct hm_bytes first = hm_dns_zone_key(&arena, zone, hm_bytes_of_text("_acme-challenge."));
    struct hm_bytes behind = hm_dns_zone_key(&arena, zone, hm_bytes_of_text("_acme-challenge/"));
    return hm_module_records_after(records, &scope, behind) -
           hm_module_records_after(records, &scope, first);
}

/* Adds or removes an ACME DNS-01 challenge record (RFC 8555, section 8.4). These are the only
 * records that nginx nodes may change. */
static void handle_challenge(struct hm_dns *dns, const struct hm_role_request *request)
{
    HM_LOCAL(hm_buf, text);
    HM_LOCAL(hm_buf, rdata);
    HM_LOCAL(hm_buf, body);
    struct hm_dns_name name;
    struct hm_role_request edit = *request;
    const struct hm_module_member *requester = hm_module_find_member(dns->ctx, &request->from);
    struct hm_bytes rest = request->body;
    bool adds = hm_text_is(hm_text_word(&rest), "add");
    struct hm_bytes site = hm_text_word(&rest);
    struct hm_bytes proof = hm_text_word(&rest);
    hm_buf_printf(&text, "_acme-challenge.%.*s", HM_TEXT(site));
    const struct hm_dns_name *zone =
        hm_dns_name_parse(hm_buf_text(&text), &name) == HM_OK
            ? hm_dns_build_zone_of(dns->synthesis.build, &name, HM_DNS_TXT)
            : NULL;
    edit.role = requester && hm_module_member_has_role(requester, "dc") ? "dc" : HM_NGINX_ROLE;
    if (!hm_module_authorize_command(dns->ctx, &edit)) {
        return;
    }
    if (!zone || (adds && !proof.size) || proof.size > UINT8_MAX) {
        hm_dns_reply(dns, request->token, HM_NOT_FOUND,
                     "%.255s is not in any zone that the cluster's DNS servers serve",
                     hm_buf_text(&text));
        return;
    }
    if (adds && strcmp(edit.role, "dc") == 0 &&
        count_proved_names(dns, HM_DNS_NAME_TEXT(zone)) >= PROVED_NAMES_MAX) {
        hm_dns_reply(dns, request->token, HM_FULL, "the zone has too many ACME challenge records");
        return;
    }
    hm_put_u8(&rdata, (uint8_t)proof.size);
    hm_buf_append(&rdata, proof.data, proof.size);
    if (proof.size == 0) { /* empty data removes all records */
        rdata.size = 0;
    }
    hm_dns_edit_request_write(
        &(struct hm_dns_edit_request){.zone = hm_bytes_of_text(HM_DNS_NAME_TEXT(zone)),
                                      .name = hm_buf_view(&text),
                                      .kind = adds ? HM_DNS_EDIT_ADD : HM_DNS_EDIT_REMOVE,
                                      .type = HM_DNS_TXT,
                                      .rdata = hm_buf_view(&rdata)},
        &body);
    edit.body = hm_buf_view(&body);
    handle_edit(dns, &edit);
}

static bool add_late(json_t *late, const struct hm_name *node, const struct hm_reply *reply)
{
    if (reply->status != HM_OK) {
        json_array_append_new(late, json_string(node->text));
    }
    return false;
}

static void report_late(struct hm_dns *dns, uint64_t token, json_t *late)
{
    const char *node = json_string_value(json_array_get(late, 0));
    hm_dns_reply(dns, token, node ? HM_BUSY : HM_OK, "%s%s",
                 node ? "not served yet by the DNS server " : "", node ? node : "");
    json_decref(late);
}

/* Replies once this node's DNS answers reflect the requested log index. */
static bool reply_when_served(struct hm_dns *dns, const struct hm_role_request *request,
                              hm_ms until)
{
    static const struct hm_dns_survey survey = {add_late, report_late};
    HM_LOCAL(hm_arena, arena);
    uint64_t index = strtoull(hm_dns_copy_text(&arena, request->body), NULL, 10);
    bool is_served = hm_module_index(dns->ctx) >= index && hm_dns_catalog_sync_serves(dns);
    if (!is_served && hm_module_now(dns->ctx) < until) {
        return false;
    }
    json_t *late = is_served ? json_array() : json_pack("[s]", hm_module_name(dns->ctx)->text);
    if (hm_dns_is_from_peer(dns, request)) {
        report_late(dns, request->token, late);
    } else {
        hm_dns_query_peers(dns, request, &survey, late);
    }
    return true;
}

/* ---- role hooks ---- */

static bool handle_request(struct hm_dns *dns, const struct hm_role_request *request)
{
    if (!dns->complete) {
        return false;
    }
    if (request->number == HM_DNS_REQUEST_EDIT) {
        handle_edit(dns, request);
    } else if (request->number == HM_DNS_REQUEST_CHALLENGE) {
        handle_challenge(dns, request);
    } else if (request->number == HM_DNS_REQUEST_SERVED) {
        hm_dns_defer_reply(dns, request, hm_module_now(dns->ctx) + SERVED_MS, reply_when_served);
    } else if (request->number == HM_DNS_REQUEST_RECORDS) {
        handle_names_request(dns, request);
    } else {
        return false;
    }
    return true;
}

const struct hm_dns_subsystem hm_dns_subsystem_record_requests = {.requested = handle_request};
