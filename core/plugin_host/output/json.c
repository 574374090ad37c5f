#include "core/plugin_host/output/json.h"

#include "core/base/utf8.h"

#include <sodium.h>
#include <stdlib.h>
#include <string.h>

/* Bytes that are not UTF-8 give "", because jansson would return NULL. */
json_t *hm_json_text(struct hm_bytes text)
{
    json_t *json = json_stringn((const char *)text.data, text.size);
    return json ? json : json_string("");
}

json_t *hm_json_name(const struct hm_name *name)
{
    return hm_json_text(hm_bytes_of_text(name->text));
}

json_t *hm_json_id(const struct hm_id *id)
{
    return json_string(HM_ID_TEXT(id));
}

json_t *hm_json_addr(const struct hm_addr *addr)
{
    return hm_addr_is_none(addr) ? json_null() : json_string(HM_ADDR_TEXT(addr));
}

json_t *hm_json_number(uint64_t number)
{
    return json_integer((json_int_t)number);
}

json_t *hm_json_base64(struct hm_bytes bytes)
{
    size_t size = sodium_base64_encoded_len(bytes.size, sodium_base64_VARIANT_ORIGINAL);
    HM_AUTO_FREE char *text = hm_alloc(size, 1);
    return json_string(
        sodium_bin2base64(text, size, bytes.data, bytes.size, sodium_base64_VARIANT_ORIGINAL));
}

void hm_json_set_data(json_t *object, struct hm_bytes data)
{
    json_t *text = json_stringn((const char *)data.data, data.size);
    json_object_set_new(object, text ? "data" : "base64", text ? text : hm_json_base64(data));
}

struct printer {
    struct hm_buf *out;
    bool is_quoted;
};

/* Output callback that shortens real numbers to the fewest digits that round-trip. jansson emits
 * each number as a separate chunk with 17 digits (19.989999999999998 for 19.99). String contents
 * arrive between two chunks that consist of a quotation mark. */
static int append_output(const char *data, size_t size, void *user)
{
    struct printer *printer = user;
    char text[512] = "";
    printer->is_quoted ^= size == 1 && *data == '"';
    if (printer->is_quoted || size <= 15 || size >= sizeof text || !memchr(data, '.', size)) {
        hm_buf_append(printer->out, data, size);
        return 0;
    }
    int digits = 15;
    double number = strtod(memcpy(text, data, size), NULL);
    do {
        snprintf(text, sizeof text, "%.*g", digits++, number);
    } while (strtod(text, NULL) != number);
    hm_buf_printf(printer->out, "%s%s", text, strpbrk(text, ".e") ? "" : ".0");
    return 0;
}

void hm_json_append(const json_t *json, size_t flags, struct hm_buf *out)
{
    json_dump_callback(json, append_output, &(struct printer){out, false}, flags | JSON_ENCODE_ANY);
}

void hm_json_append_escaped(const json_t *json, size_t flags, struct hm_buf *out)
{
    HM_LOCAL(hm_buf, text);
    hm_json_append(json, flags, &text);
    hm_utf8_show_json(out, hm_buf_view(&text));
}
