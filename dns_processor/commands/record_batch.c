#include "dns_processor/commands/record_batch.h"

#include "dns_processor/records/occluded.h"
#include "dns_processor/records/static_records.h"
#include "dns_processor/records/zone_content.h"
#include "dns_processor/role/zones/zone_servers.h"
#include "dns_processor/wire/record_types.h"

#include <stdlib.h>
#include <string.h>

#define WRITE_BYTES_MAX (512u << 10) /* maximum record bytes per request */

void hm_dns_name_list_add(struct hm_dns_name_list *names, struct hm_bytes name, uint64_t index,
                          struct hm_bytes records)
{
    HM_APPEND(names->items, names->count) = (struct hm_dns_list_name){name, index, records};
}

/* Sends as many changes as fit in one request, starting at `*from`, and advances `*from`. With
 * `checks`, the node only validates them. */
static int send_request(struct hm_dns_batch *batch, const struct hm_dns_name_list *changes,
                        size_t *from, bool checks)
{
    struct hm_dns_import_request request = {.zone = hm_bytes_of_text(batch->zone),
                                            .names.items = &changes->items[*from],
                                            .checks = checks,
                                            .timeout_ms = hm_cli_timeout_ms(batch->cli)};
    HM_LOCAL(hm_buf, body);
    struct hm_cli_reply answer;
    size_t bytes = 0;
    while (*from < changes->count && request.names.items_count < HM_DNS_IMPORT_NAMES_MAX &&
           bytes < WRITE_BYTES_MAX) {
        bytes += changes->items[(*from)++].records.size;
        request.names.items_count++;
    }
    hm_dns_import_request_write(&request, &body);
    uint32_t number = checks ? HM_DNS_REQUEST_CHECK_IMPORT : HM_DNS_REQUEST_IMPORT;
    int code = hm_cli_request(batch->cli, number, body.data, body.size,
                              checks ? 0 : request.timeout_ms, &answer);

    if (code == EXIT_OK) {
        batch->index = answer.index;
        hm_buf_append(&batch->hidden, answer.body, answer.size);
    }
    return code;
}

int hm_dns_batch_send(struct hm_dns_batch *batch, const struct hm_dns_name_list *changes,
                      bool checks)
{
    int code = EXIT_OK;
    for (size_t from = 0; from < changes->count && code == EXIT_OK;) {
        code = send_request(batch, changes, &from, checks);
    }
    return code;
}

static bool find_resulting(void *context, const char *name, struct hm_arena *arena,
                           struct hm_dns_static_records *out)
{
    const struct hm_dns_batch *batch = context;
    const struct hm_dns_list_name key = {.name = hm_bytes_of_text(name)};
    const struct hm_dns_list_name *found =
        bsearch(&key, batch->resulting.items, batch->resulting.count, sizeof key,
                hm_dns_compare_list_names);
    return found && hm_dns_static_read(found->records, arena, out);
}

/* Returns true if `name` is the target of an NS record. A linear scan suffices: this is called
 * only for addresses below a delegation, which are rare. */
static bool is_server(void *context, const struct hm_dns_name *name)
{
    const struct hm_dns_batch *batch = context;
    bool found = false;
    for (size_t i = 0; i < batch->resulting.count && !found; i++) {
        HM_LOCAL(hm_arena, arena);
        struct hm_dns_static_records own;
        const struct hm_dns_static_set *servers =
            hm_dns_static_has(batch->resulting.items[i].records, HM_DNS_NS) &&
                    hm_dns_static_read(batch->resulting.items[i].records, &arena, &own)
                ? hm_dns_static_find(&own, HM_DNS_NS)
                : NULL;
        for (uint32_t j = 0; servers && j < servers->count; j++) {
            found = found || hm_bytes_equal(servers->rdata[j], hm_dns_name_bytes(name));
        }
    }
    return found;
}

/* Adds a line unless the DNS node, which checks only against committed records, already reported
 * it. */
static void add_hidden(struct hm_dns_batch *batch, struct hm_buf *line)
{
    struct hm_buf *hidden = &batch->hidden;
    hm_put_u8(line, '\n');
    if (!hidden->size || !memmem(hidden->data, hidden->size, line->data, line->size)) {
        hm_buf_append(hidden, line->data, line->size);
    }
}

/* Checks with the DNS node whether generated records override each delegation, and removes
 * overridden NS records from `resulting`. */
static int leave_out_hidden_cuts(struct hm_dns_batch *batch)
{
    int code = EXIT_OK;
    for (size_t i = 0; i < batch->resulting.count && code == EXIT_OK; i++) {
        struct hm_dns_list_name *name = &batch->resulting.items[i];
        HM_LOCAL(hm_arena, arena);
        HM_LOCAL(hm_buf, value);
        struct hm_dns_static_records own;
        size_t reported = batch->hidden.size;
        size_t from = 0;
        if (hm_dns_static_has(name->records, HM_DNS_NS) &&
            hm_dns_static_read(name->records, &arena, &own)) {
            struct hm_dns_static_records servers = {.sets = {*hm_dns_static_find(&own, HM_DNS_NS)},
                                                    .count = 1};
            hm_dns_static_write(&servers, &value);
            struct hm_dns_list_name requested = {.name = name->name,
                                                 .records = hm_buf_view(&value)};
            code = send_request(batch, &(struct hm_dns_name_list){.items = &requested, .count = 1},
                                &from, true);
        }
        if (batch->hidden.size > reported) {
            batch->hidden.size = reported;
            (void)hm_dns_static_remove(&own, HM_DNS_NS, (struct hm_bytes){0});
            hm_buf_clear(&value);
            hm_dns_static_write(&own, &value);
            name->records = hm_arena_copy(&batch->arena, hm_buf_view(&value));
        }
    }
    return code;
}

int hm_dns_batch_find_occluded(struct hm_dns_batch *batch, const struct hm_dns_list_name *names,
                               size_t count)
{
    const struct hm_dns_zone_records records = {batch, find_resulting, is_server};
    bool has_delegation = HM_FIND(batch->resulting.items, batch->resulting.count, item,
                                  hm_dns_static_has(item->records, HM_DNS_NS)) != NULL;
    struct hm_dns_name zone;
    if (!has_delegation || hm_dns_name_parse(batch->zone, &zone) != HM_OK) {
        return EXIT_OK;
    }
    int code = leave_out_hidden_cuts(batch);
    for (size_t i = 0; i < count && code == EXIT_OK; i++) {
        HM_LOCAL(hm_arena, arena);
        struct hm_dns_static_records own;
        struct hm_dns_name name;
        const char *text = hm_dns_copy_text(&arena, names[i].name);
        bool known = hm_dns_static_read(names[i].records, &arena, &own) &&
                     hm_dns_name_parse_in(text, &zone, &name) == HM_OK;
        for (uint32_t j = 0; known && j < own.count; j++) {
            HM_LOCAL(hm_buf, line);
            if (hm_dns_report_occluded(&records, &zone, &name, own.sets[j].type, &line)) {
                add_hidden(batch, &line);
            }
        }
    }
    return code;
}

void hm_dns_batch_print_shadowed(struct hm_dns_batch *batch, bool json)
{
    struct hm_bytes rest = hm_buf_view(&batch->hidden);
    struct hm_bytes line;
    struct hm_bytes before = {0};
    for (; hm_text_line(&rest, &line); before = line) {
        if (hm_bytes_equal(line, before)) {
            continue; /* a zone-wide message repeats for each name */
        }
        hm_cli_print(batch->cli, "Not served: %.*s", HM_TEXT(line));
        if (json) {
            hm_cli_json_text(batch->cli, NULL, line.data, line.size);
        }
    }
    if (batch->hidden.size) {
        hm_cli_print(
            batch->cli,
            "If the cluster's records hide static records that should take precedence, set "
            "`sources: [records, cluster]` in the zone's configuration.");
    }
}

/* Reports static records that are overridden by records for the same name in the zone's
 * configuration. */
static void add_replaced(struct hm_dns_batch *batch, const struct hm_dns_list_name *added,
                         struct hm_bytes configured)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_dns_static_records own, later;
    if (!hm_dns_static_read(configured, &arena, &own) ||
        !hm_dns_static_read(added->records, &arena, &later)) {
        return;
    }
    hm_dns_static_merge(&own, &later);
    for (uint32_t i = 0; i < later.count; i++) {
        const struct hm_dns_static_set *set = hm_dns_static_find(&own, later.sets[i].type);
        bool adds_up = set && set->type == HM_DNS_NS && hm_text_is(added->name, "@");
        if (!adds_up && (!set || set->rdata != later.sets[i].rdata)) {
            HM_LOCAL(hm_buf, line);
            hm_buf_printf(&line,
                          "%.*s has %s records from `dns add`, but `records` in the zone's "
                          "configuration takes precedence",
                          HM_TEXT(added->name), HM_DNS_TYPE_TEXT(later.sets[i].type));
            add_hidden(batch, &line);
        }
    }
}

/* Collects a name, including names with records from the configuration, which arrive directly
 * after the same name's other static records. Skips GIP addresses, which are never overridden. */
static void collect_any_name(void *context, const struct hm_dns_list_name *name)
{
    struct hm_dns_batch *batch = context;
    bool configured;
    struct hm_bytes role;
    struct hm_bytes within = hm_dns_command_item_name(name, &configured, &role);
    const struct hm_dns_list_name *last =
        batch->existing.count ? &batch->existing.items[batch->existing.count - 1] : NULL;
    if (configured && last && hm_bytes_equal(last->name, within)) {
        add_replaced(batch, last, name->records);
    }
    if (role.size == 0) {
        hm_dns_name_list_add(&batch->existing, hm_arena_copy(&batch->arena, within), name->index,
                             hm_arena_copy(&batch->arena, name->records));
    }
}

void hm_dns_batch_fini(struct hm_dns_batch *batch)
{
    hm_free(batch->existing.items);
    hm_free(batch->resulting.items);
    hm_buf_fini(&batch->hidden);
    hm_arena_fini(&batch->arena);
}

int hm_dns_command_print_shadowed(struct hm_cli *cli, const char *zone)
{
    struct hm_dns_batch batch = {.cli = cli};
    memcpy(batch.zone, zone, strlen(zone) + 1);
    int code = hm_dns_command_names(cli, zone, collect_any_name, &batch);
    if (code == EXIT_OK) {
        code = hm_dns_batch_send(&batch, &batch.existing, true);
    }
    if (code == EXIT_OK && batch.existing.count) {
        HM_EACH(batch.existing.items, batch.existing.count, item) {
            hm_dns_name_list_add(&batch.resulting, item->name, 0, item->records);
        }
        HM_SORT(batch.resulting.items, batch.resulting.count, hm_dns_compare_list_names);
        code = hm_dns_batch_find_occluded(&batch, batch.existing.items, batch.existing.count);
        hm_dns_batch_print_shadowed(&batch, false);
    }
    hm_dns_batch_fini(&batch);
    return code;
}
