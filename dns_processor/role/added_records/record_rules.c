#include "dns_processor/role/added_records/record_rules.h"

#include "dns_processor/adapter/cluster_view.h"
#include "dns_processor/adapter/role_records.h"
#include "dns_processor/records/occluded.h"
#include "dns_processor/records/record_validation.h"
#include "dns_processor/role/zones/configured_zones.h"
#include "dns_processor/role/zones/zone_blocks.h"
#include "dns_processor/settings/zone_options.h"
#include "dns_processor/settings/zone_settings.h"
#include "dns_processor/wire/record_types.h"

#include <string.h>

#define PROOF_NAME "_acme-challenge" /* label of the dns-01 challenge (RFC 8555, section 8.4) */
#define PROOFS_MAX 100u

bool hm_dns_accepts_records(const struct hm_module_ctx *ctx, const char *zone)
{
    const struct hm_records *records = hm_module_records(ctx);
    struct hm_dns_walk walk = hm_dns_walk(records, HM_DNS_SCOPE_ZONES, NULL);
    struct hm_dns_name apex;
    bool found = hm_dns_record_find(records, HM_DNS_SCOPE_ZONES, hm_bytes_of_text(zone)) != NULL;
    bool may_be = strstr(zone, ".arpa") && hm_dns_name_parse(zone, &apex) == HM_OK;
    const struct hm_module_record *at;
    while (!found && may_be && (at = hm_dns_walk_next(&walk, NULL))) {
        HM_LOCAL(hm_arena, arena);
        struct hm_dns_zone_settings read;
        found = hm_dns_zone_settings_decode("", at->value, &arena, &read) == HM_OK &&
                hm_dns_zone_has_reverse(&read.settings, &apex);
    }
    return found;
}

enum hm_status hm_dns_name_change_read(struct hm_dns_name_change *change, struct hm_bytes zone,
                                       struct hm_bytes name)
{
    const char *text = hm_dns_copy_text(change->arena, name);
    change->zone = hm_dns_copy_text(change->arena, zone);
    if (hm_dns_name_parse(change->zone, &change->zone_name) != HM_OK ||
        !hm_dns_accepts_records(change->dns->ctx, change->zone)) {
        hm_buf_printf(&change->why,
                      "zone %.255s does not exist. Run `hivemind dns zones` to list the zones",
                      change->zone);
        return HM_NOT_FOUND;
    }
    if (hm_dns_name_parse_in(text, &change->zone_name, &change->name) != HM_OK) {
        hm_buf_printf(
            &change->why,
            "invalid name '%.255s': expected a domain name such as www, or @ for the zone apex",
            text);
        return HM_BAD_ARGUMENT;
    }
    if (HM_FIND(text, strlen(text), at, *at & 128) &&
        !strchr(text, '_')) { /* services may have such names (RFC 6763) */
        hm_buf_printf(&change->why,
                      "'%.255s' is not ASCII: use its Punycode form (xn--), which `idn2` prints",
                      text);
        return HM_BAD_ARGUMENT;
    }
    if (hm_dns_name_labels_before(&change->name, &change->zone_name) < 0) {
        hm_buf_printf(&change->why, "%.255s is outside zone %s", text, change->zone);
        return HM_BAD_ARGUMENT;
    }
    hm_dns_name_change_begin(change);
    return HM_OK;
}

/* Merges the zone file's records into `change->file` if the zone file takes precedence. */
static void add_zone_file(struct hm_dns_name_change *change, struct hm_bytes within)
{
    struct hm_bytes value;
    struct hm_dns_static_records own;
    const struct hm_dns_file_option option = hm_dns_file_option_of(change->records, change->zone);
    if (option.order == HM_DNS_FILE_FIRST &&
        hm_dns_blocks_find(change->records, change->zone, &option, within, &value) &&
        hm_dns_static_read(value, change->arena, &own)) {
        hm_dns_static_merge(&change->file, &own);
    }
}

void hm_dns_name_change_begin(struct hm_dns_name_change *change)
{
    char text[HM_DNS_NAME_TEXT_BYTES];
    struct hm_bytes within =
        hm_bytes_of_text(hm_dns_static_name(&change->name, &change->zone_name, text));
    hm_dns_name_format(&change->name, change->text);
    change->key = hm_dns_zone_key(change->arena, change->zone, within);
    change->record = hm_dns_record_find(change->records, HM_DNS_SCOPE_RECORDS, change->key);
    if (change->record && !hm_dns_static_read(change->record->value, change->arena, &change->own)) {
        change->own.count = 0; /* the new records replace the invalid value */
    }
    HM_LOCAL(hm_buf, file_key);
    hm_buf_printf(&file_key, "%.*s" HM_DNS_STATIC_FILE, HM_TEXT(change->key));
    const struct hm_module_record *file =
        hm_dns_record_find(change->records, HM_DNS_SCOPE_RECORDS, hm_buf_view(&file_key));
    if (file && !hm_dns_static_read(file->value, change->arena, &change->file)) {
        change->file.count = 0;
    }
    add_zone_file(change, within);
}

enum hm_status hm_dns_name_change_check_data(struct hm_dns_name_change *change)
{
    change->rdata = hm_arena_copy(change->arena, change->rdata);
    uint8_t *rdata = (uint8_t *)change->rdata.data;
    if (!hm_dns_static_accepts(change->type)) {
        hm_buf_printf(&change->why, "%s records cannot be added: the DNS server generates them",
                      change->type == HM_DNS_SOA ? "SOA" : HM_DNS_TYPE_TEXT(change->type));
        return HM_BAD_ARGUMENT;
    }
    if (!hm_dns_static_check(change->type, rdata, change->rdata.size)) {
        hm_buf_printf(&change->why, "invalid data for record type %s",
                      HM_DNS_TYPE_TEXT(change->type));
        return HM_BAD_ARGUMENT;
    }
    if (change->ttl > HM_DNS_STATIC_TTL_MAX) {
        hm_buf_printf(&change->why, "the TTL of %u seconds exceeds the maximum of %u (one week)",
                      change->ttl, HM_DNS_STATIC_TTL_MAX);
        return HM_BAD_ARGUMENT;
    }
    return HM_OK;
}

static enum hm_dns_sources sources_of(const struct hm_dns_name_change *change)
{
    enum hm_dns_sources sources = HM_DNS_SOURCES_CLUSTER_RECORDS;
    struct hm_bytes words;
    if (hm_dns_zone_option(change->records, change->zone, HM_DNS_OPTION_SOURCES, &words)) {
        (void)hm_dns_sources_read(words, &sources);
    }
    return sources;
}

/* Returns true if the cluster has a service or virtual host at this name, or a virtual host
 * below the name. */
static bool cluster_has(const struct hm_dns_name_change *change, const char *within)
{
    return hm_dns_cluster_has(
        change->dns->ctx, NULL,
        hm_dns_build_find_tag_filter(change->dns->synthesis.build, &change->zone_name),
        change->zone, within);
}

static const struct hm_dns_name arpa = {.size = 6, .wire = "\4arpa"};

/* Rejects records that would never be served because generated records take precedence. */
static enum hm_status check_cluster(struct hm_dns_name_change *change)
{
    static const char *const holders[] = {
        [HM_DNS_HOLDER_NONE] = NULL,
        [HM_DNS_HOLDER_HOST] = "host",
        [HM_DNS_HOLDER_NAMESERVER] = "nameserver",
        [HM_DNS_HOLDER_SERVICE] = "service",
        [HM_DNS_HOLDER_VHOST] = "virtual host",
        [HM_DNS_HOLDER_RECORDS] = NULL,
    };
    uint16_t type = change->type;
    bool apex = hm_dns_name_equal(&change->name, &change->zone_name);
    bool is_cut = type == HM_DNS_NS && !apex;
    if (is_cut && hm_dns_build_reserves(change->dns->synthesis.build, &change->name)) {
        hm_buf_printf(&change->why,
                      "cannot delegate %s: the name is reserved for the cluster's hosts and "
                      "services. Use another name",
                      change->text);
        return HM_DENIED;
    }
    enum hm_dns_sources sources = sources_of(change);
    if (sources == HM_DNS_SOURCES_SECONDARY) {
        hm_buf_printf(&change->why,
                      "%s is a secondary zone. Add the record on the primary server, or make the "
                      "cluster the primary with `sources: [records]`",
                      change->zone);
        return HM_DENIED;
    }
    if (!change->is_answered &&
        (sources == HM_DNS_SOURCES_CLUSTER ||
         hm_dns_file_option_of(change->records, change->zone).order == HM_DNS_FILE_ALONE)) {
        hm_buf_printf(&change->why,
                      "zone %s does not serve static records: add `records` to `sources` in its "
                      "configuration",
                      change->zone);
        return HM_DENIED;
    }
    if (sources != HM_DNS_SOURCES_CLUSTER_RECORDS) {
        return HM_OK;
    }
    enum hm_dns_holder composed =
        change->is_free ? HM_DNS_HOLDER_NONE
                        : hm_dns_build_vhost(change->dns->synthesis.build, change->text);
    struct hm_addr addr;
    /* HOST.ZONE resolves to the host only while nothing else uses the name. */
    bool is_overridden = composed == HM_DNS_HOLDER_HOST &&
                         !hm_dns_build_reserves(change->dns->synthesis.build, &change->name) &&
                         !hm_dns_name_address(&change->name, &addr);
    const char *holder = is_overridden ? NULL : holders[composed];
    /* _SERVICE._tcp.ZONE, and Consul's SERVICE.service.ZONE. */
    bool has_srv = hm_dns_name_labels_before(&change->name, &change->zone_name) > 1 &&
                   composed == HM_DNS_HOLDER_SERVICE;
    bool has_addresses = change->name.wire[1] != '_';
    bool is_address = type == HM_DNS_A || type == HM_DNS_AAAA;
    bool is_alone = type == HM_DNS_CNAME || is_cut || type == HM_DNS_DNAME;
    if (holder && type == HM_DNS_PTR && hm_dns_name_address(&change->name, &addr)) {
        hm_buf_printf(&change->why,
                      "%s is the address of a host in the cluster, so its PTR record is generated "
                      "automatically",
                      change->text);
        return HM_DENIED;
    }
    if (is_cut && hm_dns_name_labels_before(&change->name, &arpa) > 0 &&
        !hm_dns_record_find(change->records, HM_DNS_SCOPE_ZONES, hm_bytes_of_text(change->zone))) {
        hm_buf_printf(&change->why,
                      "cannot delegate %s: it is in a network listed in `reverse`. Add CNAME "
                      "records that point to the other servers' names instead (RFC 2317)",
                      change->text);
        return HM_DENIED;
    }
    bool is_generated_type = (is_address && has_addresses) || (type == HM_DNS_SRV && has_srv);
    if (holder && (is_alone || is_generated_type)) {
        hm_buf_printf(&change->why,
                      "%s is a %s of the cluster, which generates its %s records: use another name",
                      change->text, holder,
                      has_addresses && type != HM_DNS_SRV ? "address" : "SRV");
        return HM_DENIED;
    }
    char within[HM_DNS_NAME_TEXT_BYTES];
    if (is_cut &&
        cluster_has(change, hm_dns_static_name(&change->name, &change->zone_name, within))) {
        hm_buf_printf(
            &change->why,
            "cannot delegate %s: the cluster has virtual hosts below that name. Use another name",
            change->text);
        return HM_DENIED;
    }
    return HM_OK;
}

/* Finds the static records at a name, except NS records that the cluster's names override. */
static bool find_records(void *context, const char *name, struct hm_arena *arena,
                         struct hm_dns_static_records *out)
{
    const struct hm_dns_name_change *change = context;
    struct hm_dns_view view = hm_dns_cluster_view(change->dns->ctx);
    bool found = view.own(view.context, change->zone, name, arena, out);
    if (found && hm_dns_static_find(out, HM_DNS_NS) &&
        sources_of(change) == HM_DNS_SOURCES_CLUSTER_RECORDS && cluster_has(change, name)) {
        (void)hm_dns_static_remove(out, HM_DNS_NS, (struct hm_bytes){0});
    }
    return found;
}

/* Rejects records that would be occluded: at or below a delegation, or below a DNAME. Glue is
 * allowed. */
static enum hm_status check_above(struct hm_dns_name_change *change)
{
    const struct hm_dns_zone_records records = {.context = change, .find = find_records};
    if (hm_dns_is_occluded(&records, &change->zone_name, &change->name, change->type,
                           &change->why)) {
        bool is_wildcard = change->type == HM_DNS_NS && change->name.wire[1] == '*';
        hm_buf_append_text(&change->why, is_wildcard ? "" : ". Remove that record first");
        return HM_DENIED;
    }
    return HM_OK;
}

/* Rejects names that belong to a child zone that the cluster also serves. */
static enum hm_status check_other_zones(struct hm_dns_name_change *change)
{
    const struct hm_dns_name *zone =
        change->type == HM_DNS_NS || change->type == HM_DNS_DS
            ? NULL
            : hm_dns_build_zone_of(change->dns->synthesis.build, &change->name, change->type);
    if (zone && hm_dns_name_labels_before(zone, &change->zone_name) > 0) {
        hm_buf_printf(
            &change->why,
            "%s belongs to zone %s, which the cluster also serves: add the record to that zone",
            change->text, HM_DNS_NAME_TEXT(zone));
        return HM_DENIED;
    }
    return HM_OK;
}

/* `within` is relative to the zone. It is parsed, because a label may contain an escaped dot. */
static bool is_below_changed_name(const struct hm_dns_name_change *change, struct hm_bytes within)
{
    char text[HM_DNS_NAME_TEXT_BYTES];
    struct hm_dns_name name;
    return hm_text_copy(within, text, sizeof text) &&
           hm_dns_name_parse_below(text, &change->zone_name, &name) == HM_OK &&
           hm_dns_name_labels_before(&name, &change->name) > 0;
}

/* Rejects NS and DNAME records that would occlude existing names. */
static enum hm_status check_below(struct hm_dns_name_change *change)
{
    bool is_apex = hm_dns_name_equal(&change->name, &change->zone_name);
    struct hm_dns_walk walk = hm_dns_walk(change->records, HM_DNS_SCOPE_RECORDS, change->zone);
    struct hm_bytes within;
    const struct hm_module_record *at;
    if (is_apex || (change->type != HM_DNS_NS && change->type != HM_DNS_DNAME)) {
        return HM_OK;
    }
    if (change->type == HM_DNS_NS && !hm_dns_static_find(&change->own, HM_DNS_NS)) {
        for (uint32_t i = 0; i < change->own.count; i++) {
            uint16_t type = change->own.sets[i].type;
            if (type != HM_DNS_DS && type != HM_DNS_A && type != HM_DNS_AAAA &&
                type != HM_DNS_CNAME) { /* check_alias_conflict reports CNAME conflicts */
                hm_buf_printf(
                    &change->why,
                    "%s has %s records, which the new record would hide: remove them first",
                    change->text, HM_DNS_TYPE_TEXT(type));
                return HM_DENIED;
            }
        }
    }
    struct hm_dns_role_walk role_walk;
    struct hm_dns_role_record published;
    hm_dns_role_walk_begin(&role_walk, change->records, change->zone, (struct hm_bytes){0});
    while (change->type == HM_DNS_DNAME && hm_dns_role_walk_next(&role_walk, &published)) {
        if (is_below_changed_name(change, published.name)) {
            hm_buf_printf(&change->why,
                          "%.*s.%s has addresses from role %s, which the new record would hide: "
                          "remove them first",
                          HM_TEXT(published.name), change->zone, published.role.text);
            return HM_DENIED;
        }
    }
    while ((at = hm_dns_walk_next(&walk, &within))) {
        bool file;
        within = hm_dns_static_tail(within, &file);
        if (is_below_changed_name(change, within) &&
            (change->type == HM_DNS_DNAME || !(hm_dns_static_has(at->value, HM_DNS_A) ||
                                               hm_dns_static_has(at->value, HM_DNS_AAAA)))) {
            hm_buf_printf(&change->why,
                          "%.*s.%s has records, which the new record would hide: remove them first",
                          HM_TEXT(within), change->zone);
            return HM_DENIED;
        }
    }
    char text[HM_DNS_NAME_TEXT_BYTES];
    if (change->type == HM_DNS_DNAME && sources_of(change) != HM_DNS_SOURCES_RECORDS &&
        cluster_has(change, hm_dns_static_name(&change->name, &change->zone_name, text))) {
        hm_buf_printf(&change->why,
                      "the cluster has virtual hosts below %s, which the new record would hide: "
                      "use another name",
                      change->text);
        return HM_DENIED;
    }
    return HM_OK;
}

/* Rejects a CNAME that would coexist with other records (RFC 2181, section 10.1), and a second
 * CNAME or DNAME. */
static enum hm_status check_alias_conflict(struct hm_dns_name_change *change)
{
    struct hm_dns_static_records *own = &change->own;
    bool is_cname = change->type == HM_DNS_CNAME;
    bool adds_up =
        change->type == HM_DNS_NS && hm_dns_name_equal(&change->name, &change->zone_name);
    if (change->file.count > 0 && (is_cname || hm_dns_static_find(&change->file, HM_DNS_CNAME) ||
                                   (hm_dns_static_find(&change->file, change->type) && !adds_up))) {
        hm_buf_printf(&change->why,
                      "%s has %s records in the zone's configuration, which take precedence: "
                      "change them there, and reload",
                      change->text, HM_DNS_TYPE_TEXT(change->file.sets[0].type));
        return HM_DENIED;
    }
    const struct hm_dns_static_set *same = hm_dns_static_find(own, change->type);
    if (same && (is_cname || change->type == HM_DNS_DNAME) &&
        !hm_bytes_equal(same->rdata[0], change->rdata)) {
        hm_buf_printf(&change->why,
                      "%s already has a %s record, and only one is allowed: remove it first",
                      change->text, HM_DNS_TYPE_TEXT(change->type));
        return HM_DENIED;
    }
    if (!same && own->count > 0 && (is_cname || hm_dns_static_find(own, HM_DNS_CNAME))) {
        hm_buf_printf(&change->why,
                      "%s has %s records, and a CNAME cannot coexist with other records: remove "
                      "them first, or add address records instead of the CNAME",
                      change->text, HM_DNS_TYPE_TEXT(own->sets[0].type));
        return HM_DENIED;
    }
    return HM_OK;
}

static enum hm_status check_form(struct hm_dns_name_change *change)
{
    /* Only an import or a zone file can turn a whole zone into an alias. */
    if (hm_dns_name_equal(&change->name, &change->zone_name) &&
        (change->type == HM_DNS_CNAME || change->type == HM_DNS_DNAME)) {
        hm_buf_printf(&change->why, "cannot add a CNAME or DNAME record at the zone apex %s",
                      change->text);
        return HM_BAD_ARGUMENT;
    }
    if (hm_dns_rdata_is_valid(change->type, change->rdata)) {
        return HM_OK;
    }
    hm_buf_printf(&change->why, "the %s " HM_DNS_INVALID_RDATA_TEXT,
                  HM_DNS_TYPE_TEXT(change->type));
    return HM_BAD_ARGUMENT;
}

enum hm_status hm_dns_name_change_add(struct hm_dns_name_change *change)
{
    enum hm_status (*const checks[])(struct hm_dns_name_change *) = {
        check_form,  check_cluster, check_other_zones,
        check_above, check_below,   check_alias_conflict};
    for (size_t i = 0; i < HM_COUNT(checks); i++) {
        enum hm_status status = checks[i](change);
        if (status != HM_OK) {
            return status;
        }
    }
    if (!hm_dns_static_add(&change->own, change->arena, change->type, change->ttl, change->rdata)) {
        hm_buf_printf(&change->why, "%s has reached the limit of %u record types", change->text,
                      HM_DNS_STATIC_TYPES_MAX);
        return HM_FULL;
    }
    return HM_OK;
}

enum hm_status hm_dns_name_change_check_room(struct hm_dns_name_change *change, size_t size,
                                             size_t names_max)
{
    size_t count = hm_dns_record_count(change->records, HM_DNS_SCOPE_RECORDS, change->zone);
    /* ACME challenge records exist only for minutes, so they may exceed the zone's limit. */
    bool is_proof = strncasecmp(change->text, PROOF_NAME, strlen(PROOF_NAME)) == 0;
    if (size > HM_DNS_STATIC_BYTES_MAX) {
        hm_buf_printf(&change->why, "the records of %s exceed the limit of %u bytes", change->text,
                      HM_DNS_STATIC_BYTES_MAX);
        return HM_TOO_LARGE;
    }
    if (!change->record && count >= names_max + (is_proof ? PROOFS_MAX : 0)) {
        hm_buf_printf(
            &change->why, "zone %s has %zu names with static records and has reached the limit%s",
            change->zone, count, names_max < HM_DNS_STATIC_NAMES_MAX ? " for dynamic updates" : "");
        return HM_FULL;
    }
    return HM_OK;
}

bool hm_dns_name_is_below_dname(struct hm_dns *dns, const char *zone, struct hm_bytes name,
                                struct hm_buf *why)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_dns_name_change change = {
        .dns = dns, .records = hm_module_records(dns->ctx), .arena = &arena};
    const struct hm_dns_zone_records all = {.context = &change, .find = find_records};
    bool is_below = hm_dns_name_change_read(&change, hm_bytes_of_text(zone), name) == HM_OK &&
                    hm_dns_is_occluded(&all, &change.zone_name, &change.name, HM_DNS_A, why);
    hm_buf_fini(&change.why);
    return is_below;
}

bool hm_dns_name_change_hidden(struct hm_dns *dns, struct hm_bytes zone, struct hm_bytes name,
                               uint16_t type, bool is_answered, struct hm_buf *why)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_dns_name_change *change = hm_arena_alloc(&arena, 1, sizeof *change);
    *change = (struct hm_dns_name_change){.dns = dns,
                                          .records = hm_module_records(dns->ctx),
                                          .arena = &arena,
                                          .is_answered = is_answered,
                                          .type = type};
    bool hidden = hm_dns_name_change_read(change, zone, name) != HM_OK ||
                  check_cluster(change) != HM_OK ||
                  (!is_answered && check_other_zones(change) != HM_OK);
    const struct hm_dns_zone_records all = {.context = change, .find = find_records};
    hm_buf_append(why, change->why.data, change->why.size);
    hidden = hidden || (!is_answered &&
                        hm_dns_report_occluded(&all, &change->zone_name, &change->name, type, why));
    hm_buf_fini(&change->why);
    return hidden;
}
