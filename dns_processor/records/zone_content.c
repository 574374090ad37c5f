#include "dns_processor/records/zone_content.h"

#include "dns_processor/records/record_validation.h"
#include "dns_processor/records/static_records.h"
#include "dns_processor/wire/record_types.h"

#include <stdlib.h>
#include <string.h>

#define BIND_SIGNING 65534 /* private type in which BIND stores its signing state */

struct hm_dns_content_record {
    struct hm_conf_origin at;
    struct hm_bytes name; /* owner name, relative to the zone */
    uint16_t type;
    uint32_t ttl;
    struct hm_bytes rdata;
};

/* Returns true for RRSIG, NSEC, DNSKEY, NSEC3, NSEC3PARAM, CDS, CDNSKEY and ZONEMD records,
 * which belong to the keys or the serial of the previous server. */
static bool has_signature(uint16_t type)
{
    switch (type) {
    case HM_DNS_RRSIG:
    case HM_DNS_NSEC:
    case HM_DNS_DNSKEY:
    case HM_DNS_NSEC3:
    case HM_DNS_NSEC3PARAM:
    case HM_DNS_CDS:
    case HM_DNS_CDNSKEY:
    case 63: /* ZONEMD */
        return true;
    default:
        return false;
    }
}

/* Returns true if `name` is ZONE.ZONE. Cloudflare's exports omit the trailing dot from the owner
 * name of the SOA record. */
static bool lacks_dot(const struct hm_dns_name *name, const struct hm_dns_name *zone)
{
    return name->size == 2 * zone->size - 1 &&
           strncasecmp((const char *)name->wire, (const char *)zone->wire, zone->size - 1u) == 0;
}

/* Returns true if the record must be skipped because the cluster generates it, and counts it. */
static bool skip_generated_record(struct hm_dns_content *content,
                                  const struct hm_dns_file_record *record, bool is_apex)
{
    if (record->type == HM_DNS_SOA && (is_apex || lacks_dot(&record->name, &content->zone))) {
        content->has_serial = true;
        content->serial = hm_dns_soa_serial(record->rdata);
        return true;
    }
    bool is_ns = record->type == HM_DNS_NS && is_apex && !content->has_servers;
    content->apex_ns += is_ns;
    bool is_signature = has_signature(record->type) || (is_apex && record->type == BIND_SIGNING);
    content->signatures += is_signature;
    return is_ns || is_signature;
}

/* Returns true if the target of a record such as MX is an IPv4 address written in place of a
 * name, which expands to 192.0.2.25.ZONE. */
static bool leads_to_address(const struct hm_dns_file_record *record,
                             const struct hm_dns_name *zone)
{
    struct hm_dns_name name;
    struct hm_addr addr;
    char text[HM_DNS_NAME_TEXT_BYTES];
    uint16_t at;
    if (!hm_dns_static_finds_addresses(record->type, &at) && record->type != HM_DNS_CNAME) {
        return false;
    }
    name.size = (uint8_t)(record->rdata.size - at);
    memcpy(name.wire, record->rdata.data + at, name.size);
    return hm_dns_name_labels_before(&name, zone) == 4 &&
           hm_addr_parse(hm_dns_static_name(&name, zone, text), 0, &addr);
}

void hm_dns_content_add_record(void *context, const struct hm_dns_file_record *record,
                               struct hm_conf_errors *errors)
{
    struct hm_dns_content *content = context;
    bool is_apex = hm_dns_name_equal(&record->name, &content->zone);
    char text[HM_DNS_NAME_TEXT_BYTES];
    if (hm_dns_name_labels_before(&record->name, &content->zone) < 0) {
        content->out_of_zone_count++;
        return;
    }
    if (!content->accepts_all && skip_generated_record(content, record, is_apex)) {
        return;
    }
    if (!hm_dns_static_accepts(record->type) ||
        (is_apex && (record->type == HM_DNS_CNAME ||
                     (content->accepts_all && record->type == HM_DNS_DNAME)))) {
        hm_conf_error(errors, &record->at, "a %s record is not allowed at this name",
                      HM_DNS_TYPE_TEXT(record->type));
        return;
    }
    if (!hm_dns_rdata_is_valid(record->type, record->rdata)) {
        hm_conf_error(errors, &record->at, "%s: the %s " HM_DNS_INVALID_RDATA_TEXT,
                      hm_dns_name_format(&record->name, text), HM_DNS_TYPE_TEXT(record->type));
        return;
    }
    bool is_address = leads_to_address(record, &content->zone);
    if (is_address && content->accepts_all) {
        hm_conf_error(errors, &record->at,
                      "the target of the %s record must be a name, not an IP address: create an A "
                      "record for the address, and use its name",
                      HM_DNS_TYPE_TEXT(record->type));
        return;
    }
    content->bytes += record->rdata.size + 1; /* data plus length prefix */
    if (content->bytes_max && content->bytes > content->bytes_max) {
        return;
    }
    hm_dns_static_name(&record->name, &content->zone, text);
    content->records = hm_grow(content->records, content->record_count, sizeof *content->records);
    struct hm_dns_content_record *before =
        content->record_count ? &content->records[content->record_count - 1] : NULL;
    bool same = before && hm_bytes_equal(before->name, hm_bytes_of_text(text));
    content->has_dname = content->has_dname || record->type == HM_DNS_DNAME;
    content->is_alias = content->is_alias || (is_apex && record->type == HM_DNS_DNAME);
    if (is_address) {
        content->addresses++;
    }
    if (hm_dns_static_leaves_zone(&content->zone, &record->name, record->type, record->rdata)) {
        content->external_target_count++;
    }
    if (record->ttl > HM_DNS_STATIC_TTL_MAX) {
        content->shortened++;
    }
    content->records[content->record_count++] = (struct hm_dns_content_record){
        .at = record->at,
        .name = same ? before->name : hm_arena_copy(&content->arena, hm_bytes_of_text(text)),
        .type = record->type,
        .ttl = hm_min(record->ttl, HM_DNS_STATIC_TTL_MAX),
        .rdata = hm_arena_copy(&content->arena, record->rdata),
    };
}

/* Sorts records in the order of the committed form, and equal ones by their order in the source. */
static int compare_records(const void *left, const void *right)
{
    const struct hm_dns_content_record *a = left;
    const struct hm_dns_content_record *b = right;
    int order = hm_bytes_compare(a->name, b->name);
    if (order == 0) {
        order = (int)a->type - (int)b->type;
    }
    if (order == 0) {
        order = hm_bytes_compare(a->rdata, b->rdata);
    }
    return order ? order : hm_conf_origin_compare(&a->at, &b->at);
}

/* Adds an RRset from the run of same-type records that starts at `from`. Returns the first
 * record after the run. */
static const struct hm_dns_content_record *add_set(struct hm_dns_static_records *own,
                                                   const struct hm_dns_content_record *from,
                                                   const struct hm_dns_content_record *end,
                                                   struct hm_arena *arena)
{
    struct hm_dns_static_set *set = &own->sets[own->count++];
    const struct hm_dns_content_record *at = from;
    while (at < end && at->type == from->type) {
        at++;
    }
    *set = (struct hm_dns_static_set){.type = from->type, .ttl = from->ttl};
    set->rdata = hm_arena_alloc(arena, (size_t)(at - from), sizeof *set->rdata);
    for (; from < at; from++) {
        set->ttl = hm_min(set->ttl, from->ttl); /* an RRset has one TTL (RFC 2181, section 5.2) */
        if (set->count == 0 || !hm_bytes_equal(set->rdata[set->count - 1], from->rdata)) {
            set->rdata[set->count++] = from->rdata;
        }
    }
    return at;
}

/* Adds a name with its records, which are sorted. */
static void add_name(struct hm_dns_content *content, const struct hm_dns_content_record *first,
                     const struct hm_dns_content_record *end, struct hm_conf_errors *errors)
{
    struct hm_dns_static_records own = {0};
    HM_LOCAL(hm_buf, value);
    HM_LOCAL(hm_arena, arena);
    const struct hm_dns_content_record *at = first;
    while (at < end && own.count < HM_DNS_STATIC_TYPES_MAX) {
        at = add_set(&own, at, end, &arena);
    }
    hm_dns_static_write(&own, &value);
    const struct hm_dns_static_set *cname = hm_dns_static_find(&own, HM_DNS_CNAME);
    const struct hm_dns_static_set *dname = hm_dns_static_find(&own, HM_DNS_DNAME);
    if (at < end || value.size > HM_DNS_STATIC_BYTES_MAX) {
        hm_conf_error(errors, &first->at, "%.*s has more than %u types, or %u KiB of records",
                      HM_TEXT(first->name), HM_DNS_STATIC_TYPES_MAX, HM_DNS_STATIC_BYTES_MAX >> 10);
    } else if (cname && (own.count > 1 || cname->count > 1)) {
        hm_conf_error(errors, &first->at,
                      "%.*s has a CNAME, which cannot coexist with other records",
                      HM_TEXT(first->name));
    } else if (dname && dname->count > 1) {
        hm_conf_error(errors, &first->at, "%.*s has two DNAME records", HM_TEXT(first->name));
    } else {
        content->names[content->name_count++] = (struct hm_dns_list_name){
            .name = first->name, .records = hm_arena_copy(&content->arena, hm_buf_view(&value))};
    }
}

int hm_dns_compare_list_names(const void *left, const void *right)
{
    const struct hm_dns_list_name *a = left;
    const struct hm_dns_list_name *b = right;
    return hm_bytes_compare(a->name, b->name);
}

static bool is_below_dname(const struct hm_dns_content *content, struct hm_bytes name)
{
    char text[HM_DNS_NAME_TEXT_BYTES];
    struct hm_dns_name at;
    bool is_valid = hm_dns_name_parse_below((const char *)name.data, &content->zone, &at) == HM_OK;
    while (is_valid && at.size > content->zone.size) {
        hm_dns_name_strip(&at);
        struct hm_dns_list_name key = {
            .name = hm_bytes_of_text(hm_dns_static_name(&at, &content->zone, text))};
        const struct hm_dns_list_name *above = bsearch(&key, content->names, content->name_count,
                                                       sizeof key, hm_dns_compare_list_names);
        if (above && hm_dns_static_has(above->records, HM_DNS_DNAME)) {
            return true;
        }
    }
    return false;
}

/* Removes names below a DNAME. RFC 6672, section 2.4, forbids them, and other servers do not
 * serve them. */
static void leave_out_below_dnames(struct hm_dns_content *content)
{
    struct hm_dns_list_name *remaining_names =
        hm_arena_alloc(&content->arena, content->name_count, sizeof *remaining_names);
    size_t count = 0;
    for (size_t i = 0; i < content->name_count; i++) {
        if (!is_below_dname(content, content->names[i].name)) {
            remaining_names[count++] = content->names[i];
        }
    }
    content->below_dname = content->name_count - count;
    content->names = remaining_names;
    content->name_count = count;
}

/* Returns the first record after those with the name of `first`. */
static const struct hm_dns_content_record *find_next_name(const struct hm_dns_content_record *first,
                                                          const struct hm_dns_content_record *end)
{
    const struct hm_dns_content_record *at = first + 1;
    while (at < end && hm_bytes_equal(at->name, first->name)) {
        at++;
    }
    return at;
}

void hm_dns_content_finish(struct hm_dns_content *content, struct hm_conf_errors *errors)
{
    if (content->record_count == 0) {
        return;
    }
    const struct hm_dns_content_record *end = content->records + content->record_count;
    HM_SORT(content->records, content->record_count, compare_records);
    size_t name_count = 0;
    for (const struct hm_dns_content_record *at = content->records; at < end;
         at = find_next_name(at, end)) {
        name_count++;
    }
    content->names = hm_arena_alloc(&content->arena, name_count, sizeof *content->names);
    for (const struct hm_dns_content_record *at = content->records; at < end;) {
        const struct hm_dns_content_record *first = at;
        at = find_next_name(first, end);
        add_name(content, first, at, errors);
    }
    if (content->has_dname && !content->accepts_all) {
        leave_out_below_dnames(content);
    }
}

void hm_dns_content_fini(struct hm_dns_content *content)
{
    hm_free(content->records);
    hm_arena_fini(&content->arena);
    *content = (struct hm_dns_content){0};
}
