#include "dns_processor/records/record_print.h"

#include "core/base/memory.h"
#include "dns_processor/wire/record_types.h"

#include <ctype.h>
#include <string.h>

void hm_dns_print_name(const struct hm_dns_name *name, struct hm_buf *out)
{
    char text[HM_DNS_NAME_TEXT_BYTES];
    for (const char *at = hm_dns_name_format(name, text); *at; at++) {
        if (*at == '"' || *at == '$') { /* they begin strings and directives */
            hm_put_u8(out, '\\');
        }
        hm_put_u8(out, (uint8_t)*at);
    }
    hm_buf_append_text(out, name->size > 1 ? "." : "");
}

static size_t put_name(struct hm_bytes data, struct hm_buf *out)
{
    struct hm_dns_name name = {.size = (uint8_t)hm_dns_name_size(data)};
    if (name.size > 0) {
        memcpy(name.wire, data.data, name.size);
        hm_dns_print_name(&name, out);
    }
    return name.size;
}

static void put_text(struct hm_bytes text, const char *quote, struct hm_buf *out)
{
    hm_buf_append_text(out, quote);
    for (size_t i = 0; i < text.size; i++) {
        uint8_t byte = text.data[i];
        bool plain = byte >= ' ' && byte < 127;
        bool escaped = byte == '"' || byte == '\\';
        hm_buf_printf(out, escaped ? "\\%c" : plain ? "%c" : "\\%03u", byte);
    }
    hm_buf_append_text(out, quote);
}

static size_t put_string(struct hm_bytes data, const char *quote, struct hm_buf *out)
{
    size_t size = 1U + data.data[0];
    bool is_word =
        size > 1 && size <= data.size && !HM_FIND(data.data + 1, size - 1, at, !isalnum(*at));
    if (size > data.size || (!*quote && !is_word)) {
        return 0;
    }
    put_text((struct hm_bytes){data.data + 1, size - 1}, quote, out);
    return size;
}

/* Formats one part, and returns its size. 0: it is invalid. */
static size_t put_part(char part, struct hm_bytes data, struct hm_buf *out)
{
    char text[HM_ADDR_TEXT_BYTES];
    struct hm_addr addr = {0};
    uint32_t number = 0;
    size_t size = hm_dns_part_size(part);
    if (part == 'n') {
        return put_name(data, out);
    }
    if (part && strchr("tTw", part)) {
        return put_string(data, part == 'w' ? "" : "\"", out);
    }
    if (part == 'r') {
        put_text(data, "\"", out);
        return data.size;
    }
    if (size == 0 || data.size < size) {
        return 0;
    }
    if (part == '4' || part == '6') {
        addr.family = (uint8_t)(part - '0');
        memcpy(addr.ip, data.data, size);
        hm_buf_append_text(out, hm_addr_format_ip(&addr, text));
        return size;
    }
    for (size_t i = 0; i < size; i++) {
        number = number << 8 | data.data[i];
    }
    hm_buf_printf(out, "%u", number);
    return size;
}

bool hm_dns_print_data(uint16_t type, struct hm_bytes rdata, struct hm_buf *out)
{
    size_t before = out->size;
    const struct hm_dns_record_type *known = hm_dns_type_find(type);
    const char *parts = known ? known->parts : "";
    for (size_t size = 1; size > 0 && rdata.size > 0;) {
        hm_buf_append_text(out, out->size > before ? " " : "");
        size = put_part(*parts, rdata, out);
        parts += *parts && *parts != 'T';
        rdata.data += size;
        rdata.size -= size;
    }
    if (rdata.size == 0 && *parts == 'r') { /* an empty text */
        hm_buf_append_text(out, " \"\"");
        parts++;
    }
    /* Behind the name of SVCB nothing need stand. */
    bool may_end = *parts == '\0' || *parts == 'T' ||
                   (*parts == '*' && parts > known->parts && parts[-1] == 'n');
    if (rdata.size > 0 || !may_end || out->size == before) {
        out->size = before;
        return false;
    }
    return true;
}

void hm_dns_print_unknown(struct hm_bytes rdata, struct hm_buf *out)
{
    hm_buf_printf(out, "\\# %zu ", rdata.size);
    for (size_t i = 0; i < rdata.size; i++) {
        hm_buf_printf(out, "%02x", rdata.data[i]);
    }
}
