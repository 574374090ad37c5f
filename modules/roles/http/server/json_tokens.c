#include "modules/roles/http/server/json_tokens.h"

#include <jansson.h>
#include <string.h>

#define SEPARATORS " \t\r\n,:"

struct scanner {
    struct hm_bytes rest; /* the text that has not been read yet */
    uint32_t line;        /* position of `rest` */
    uint32_t column;
    struct hm_buf scalar; /* decoded text of the current token */
};

static void consume_bytes(struct scanner *scanner, size_t size)
{
    for (size_t i = 0; i < size; i++) {
        uint8_t byte = scanner->rest.data[i];
        if (byte == '\n') {
            scanner->line++;
            scanner->column = 1;
        } else if ((byte & 0xc0u) != 0x80u) { /* not a UTF-8 continuation byte */
            scanner->column++;
        }
    }
    scanner->rest.data += size;
    scanner->rest.size -= size;
}

static void read_string(struct scanner *scanner)
{
    struct hm_bytes rest = scanner->rest;
    size_t end = 1;
    while (end < rest.size && rest.data[end] != '"') {
        end += rest.data[end] == '\\' ? 2 : 1;
    }
    HM_ASSERT(end < rest.size);
    json_auto_t *string = json_loadb((const char *)rest.data, end + 1, JSON_DECODE_ANY, NULL);
    HM_ASSERT(json_is_string(string));
    hm_buf_append_text(&scanner->scalar, json_string_value(string));
    consume_bytes(scanner, end + 1);
}

/* Reads a number, true, false or null, as it is written. */
static void read_literal(struct scanner *scanner)
{
    size_t size = 0;
    while (size < scanner->rest.size && !strchr(SEPARATORS "]}", scanner->rest.data[size])) {
        size++;
    }
    hm_buf_append(&scanner->scalar, scanner->rest.data, size);
    consume_bytes(scanner, size);
}

static enum hm_conf_token_kind classify_token(uint8_t first_byte)
{
    switch (first_byte) {
    case '{':
        return HM_CONF_TOKEN_MAP_START;
    case '}':
        return HM_CONF_TOKEN_MAP_END;
    case '[':
        return HM_CONF_TOKEN_LIST_START;
    case ']':
        return HM_CONF_TOKEN_LIST_END;
    case 'n':
        return HM_CONF_TOKEN_NULL;
    default:
        return HM_CONF_TOKEN_SCALAR;
    }
}

static struct hm_conf_token read_token(void *context)
{
    struct scanner *scanner = context;
    /* strchr also matches a NUL byte, which jansson tolerates directly after a literal. */
    while (scanner->rest.size && strchr(SEPARATORS, scanner->rest.data[0])) {
        consume_bytes(scanner, 1);
    }
    HM_ASSERT(scanner->rest.size > 0);
    uint8_t first_byte = scanner->rest.data[0];
    struct hm_conf_token token = {
        .kind = classify_token(first_byte), .line = scanner->line, .column = scanner->column};
    hm_buf_clear(&scanner->scalar);
    if (first_byte == '"') {
        read_string(scanner);
    } else if (token.kind == HM_CONF_TOKEN_SCALAR || token.kind == HM_CONF_TOKEN_NULL) {
        read_literal(scanner);
    } else {
        consume_bytes(scanner, 1);
    }
    token.text = hm_buf_text(&scanner->scalar);
    return token;
}

void hm_http_add_json(struct hm_conf *conf, const char *source, struct hm_bytes text,
                      struct hm_conf_errors *errors)
{
    struct scanner scanner = {.rest = text, .line = 1, .column = 1};
    hm_conf_add_tokens(conf, source, &(struct hm_conf_tokens){read_token, &scanner}, errors);
    hm_buf_fini(&scanner.scalar);
}
