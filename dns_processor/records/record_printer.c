#include "dns_processor/records/record_printer.h"

#include "dns_processor/records/ldns_records.h"
#include "dns_processor/records/rdata_parser.h"
#include "dns_processor/wire/record_types.h"

#include <string.h>

/* ldns writes SVCB parameters without growing its buffer, and aborts when the buffer is full. Their
 * text has at most 8 characters for each byte, so the buffer starts at twice that size. */
#define TEXT_BYTES_PER_BYTE 16u

void hm_dns_print_name(const struct hm_dns_name *name, struct hm_buf *out)
{
    for (const char *at = HM_DNS_NAME_TEXT(name); *at; at++) {
        if (at[0] == '\\' && at[1] == '\\') { /* NSD misreads this escape at the end of a label */
            hm_buf_append_text(out, "\\092");
            at++;
            continue;
        }
        if (strchr("\"$@", *at)) { /* they stand for a string, a directive and the origin */
            hm_put_u8(out, '\\');
        }
        hm_put_u8(out, (uint8_t)*at);
    }
    hm_buf_append_text(out, name->size > 1 ? "." : "");
}

/* Appends the text that ldns has formatted, without trailing spaces. ldns leaves tabs in strings
 * unescaped. */
static void append_escaped(struct hm_bytes text, struct hm_buf *out)
{
    while (text.size > 0 && text.data[text.size - 1] == ' ') {
        text.size--;
    }
    HM_EACH(text.data, text.size, byte) {
        if (*byte < ' ' || *byte > '~') {
            hm_buf_printf(out, "\\%03u", *byte);
        } else {
            hm_put_u8(out, *byte);
        }
    }
}

/* Appends a field, after a space unless it is the first. Returns false if the field is invalid. */
static bool print_field(const ldns_rdf *field, struct hm_buf *out)
{
    hm_buf_append_text(out, out->size > 0 ? " " : "");
    if (ldns_rdf_get_type(field) ==
        LDNS_RDF_TYPE_DNAME) { /* ldns does not escape quotes in names */
        struct hm_dns_name name = {.size = (uint8_t)ldns_rdf_size(field)};
        memcpy(name.wire, ldns_rdf_data(field), name.size);
        hm_dns_print_name(&name, out);
        return true;
    }
    ldns_buffer *text = ldns_buffer_new(TEXT_BYTES_PER_BYTE * (ldns_rdf_size(field) + 1));
    HM_ASSERT(text != NULL);
    bool is_valid = ldns_rdf2buffer_str(text, field) == LDNS_STATUS_OK;
    append_escaped((struct hm_bytes){ldns_buffer_begin(text), ldns_buffer_position(text)}, out);
    ldns_buffer_free(text);
    return is_valid;
}

/* Prints data that consists of any number of fields of one kind, which hm_ldns_split_data does not
 * split: the strings of TXT and SPF, or the prefixes of APL, which ldns prints as a single field.
 */
static bool print_repeated_fields(ldns_rdf_type kind, struct hm_bytes rdata, struct hm_buf *out)
{
    bool is_valid = true;
    for (size_t at = 0; at < rdata.size && is_valid;) {
        size_t size = kind == LDNS_RDF_TYPE_STR ? 1U + rdata.data[at] : rdata.size;
        if (size > rdata.size - at || size > UINT16_MAX) {
            return false;
        }
        ldns_rdf *field = ldns_rdf_new_frm_data(kind, size, rdata.data + at);
        HM_ASSERT(field != NULL);
        is_valid = print_field(field, out);
        ldns_rdf_deep_free(field);
        at += size;
    }
    return is_valid;
}

static bool print_fields(const struct hm_dns_record_type *type, struct hm_bytes rdata,
                         struct hm_buf *out)
{
    const ldns_rr_descriptor *fields = ldns_rr_descript(type->number);
    if (ldns_rr_descriptor_maximum(fields) > UINT16_MAX) {
        return print_repeated_fields(ldns_rr_descriptor_field_type(fields, 0), rdata, out);
    }
    ldns_rr *record = hm_ldns_split_data(type->number, rdata);
    if (!record) {
        return false;
    }
    size_t count = ldns_rr_rd_count(record);
    bool is_valid = true;
    for (size_t i = 0; i < count && is_valid; i++) {
        is_valid = print_field(ldns_rr_rdf(record, i), out);
    }
    if (count < ldns_rr_descriptor_maximum(fields) &&
        ldns_rr_descriptor_field_type(fields, count) == LDNS_RDF_TYPE_LONG_STR) {
        hm_buf_append_text(out, " \"\""); /* ldns has no field for an empty CAA value */
    }
    ldns_rr_free(record);
    return is_valid;
}

/* Returns true if the text has no open quote, and no semicolon or parenthesis outside of quotes.
 * These have a meaning in zone files, and ldns does not escape them in compound fields. */
static bool fits_zone_file(const char *text)
{
    bool is_quoted = false;
    for (const char *at = text; *at; at++) {
        if (*at == '\\' && at[1]) {
            at++;
        } else if (*at == '"') {
            is_quoted = !is_quoted;
        } else if (!is_quoted && strchr(";()", *at)) {
            return false;
        }
    }
    return !is_quoted;
}

/* Returns true if parsing `text` gives `rdata`. For some data, ldns cannot parse its own text. */
static bool parses_to(uint16_t type, const char *text, struct hm_bytes rdata)
{
    static const struct hm_dns_name root = {.size = 1};
    HM_LOCAL(hm_buf, parsed);
    return hm_dns_parse_data(type, &root, false, text, &parsed) &&
           hm_bytes_equal(hm_buf_view(&parsed), rdata);
}

void hm_dns_print_data(uint16_t type, struct hm_bytes rdata, struct hm_buf *out)
{
    /* Other servers read a type that has no name in record_types.c only in the generic form. */
    const struct hm_dns_record_type *known = hm_dns_type_find(type);
    HM_LOCAL(hm_buf, text);
    if (known && print_fields(known, rdata, &text) && fits_zone_file(hm_buf_text(&text)) &&
        parses_to(type, hm_buf_text(&text), rdata)) {
        hm_buf_append(out, text.data, text.size);
        return;
    }
    hm_buf_printf(out, "\\# %zu ", rdata.size);
    for (size_t i = 0; i < rdata.size; i++) {
        hm_buf_printf(out, "%02x", rdata.data[i]);
    }
}
