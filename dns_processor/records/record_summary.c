#include "dns_processor/records/record_summary.h"

#include "dns_processor/records/static_records.h"
#include "dns_processor/wire/record_types.h"

#define SHOWN_RECORDS_MAX 3u
/* The codes of the fields that are shown; see record_types.h. */
#define SHOWN_FIELDS "s46n"

/* Appends the valid field at the start of `data`, and returns its size. */
static size_t put_field(char part, struct hm_bytes data, struct hm_buf *out)
{
    size_t size = part == 'n' ? hm_dns_name_size(data) : hm_dns_field_size(part);
    if (part == 'n') {
        struct hm_dns_name name = {.size = (uint8_t)size};
        memcpy(name.wire, data.data, size);
        hm_buf_printf(out, " %s.", size > 1 ? HM_DNS_NAME_TEXT(&name) : "");
    } else if (part == 's') {
        hm_buf_printf(out, " %u", hm_dns_get16(data.data));
    } else {
        struct hm_addr addr = {.family = part == '4' ? 4 : 6};
        memcpy(addr.ip, data.data, size);
        hm_buf_printf(out, " %s", HM_IP_TEXT(&addr));
    }
    return size;
}

static void put_record(uint16_t type, struct hm_bytes rdata, struct hm_buf *out)
{
    const struct hm_dns_record_type *known = hm_dns_type_find(type);
    hm_buf_append_text(out, HM_DNS_TYPE_TEXT(type));
    if (!known || known->parts[strspn(known->parts, SHOWN_FIELDS)] != '\0') {
        hm_buf_printf(out, " (%zu bytes)", rdata.size);
        return;
    }
    for (const char *part = known->parts; *part; part++) {
        size_t size = put_field(*part, rdata, out);
        rdata = (struct hm_bytes){rdata.data + size, rdata.size - size};
    }
}

void hm_dns_summarize_records(struct hm_bytes value, struct hm_buf *out)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_dns_static_records records;
    size_t count = 0;
    if (!hm_dns_static_read(value, &arena, &records)) {
        hm_buf_append_text(out, "invalid records");
        return;
    }
    HM_EACH(records.sets, records.count, set) {
        HM_EACH(set->rdata, set->count, rdata) {
            if (count < SHOWN_RECORDS_MAX) {
                hm_buf_append_text(out, count ? ", " : "");
                put_record(set->type, *rdata, out);
            }
            count++;
        }
    }
    if (count > SHOWN_RECORDS_MAX) {
        hm_buf_printf(out, " and %zu more", count - SHOWN_RECORDS_MAX);
    }
}
