#include "dns_processor/records/record_text.h"

#include "core/base/assert.h"
#include "core/io/load_library.h"
#include "dns_processor/records/parse_record_data.h"
#include "dns_processor/records/record_print.h"
#include "dns_processor/wire/packet.h"
#include "dns_processor/wire/record_types.h"

#include <ldns/ldns.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#define LIBRARY    "libldns.so.3"
#define HEAD_BYTES 11 /* size of the fields before the data, with the root as owner name */

/* The functions and tables of ldns that are used here. */
#define FUNCTIONS(F)            \
    F(ldns_algorithms)          \
    F(ldns_cert_algorithms)     \
    F(ldns_dname_new_frm_str)   \
    F(ldns_get_errorstr_by_id)  \
    F(ldns_get_rr_type_by_name) \
    F(ldns_lookup_by_name)      \
    F(ldns_rdf_deep_free)       \
    F(ldns_rr2str)              \
    F(ldns_rr2wire)             \
    F(ldns_rr_free)             \
    F(ldns_rr_new_frm_str)      \
    F(ldns_wire2rr)

struct ldns {
    FUNCTIONS(HM_LIBRARY_MEMBER)
};

static bool load_ldns(struct ldns *out)
{
    static const char *const names[] = {FUNCTIONS(HM_LIBRARY_NAME)};
    return hm_load_library(LIBRARY, names, HM_COUNT(names), out);
}

static enum hm_status refuse_missing(struct hm_buf *error)
{
    hm_buf_append_text(error, LIBRARY " is missing, which reads and prints records: install "
                                      "Debian's package libldns3");
    return HM_NOT_FOUND;
}

/* Names what is wrong: what people have typed is quoted. Of a file nothing is, because its errors
 * stand in the log, and the file may be none of a zone, but one with a secret. */
static void put_subject(const char *typed, struct hm_buf *error)
{
    if (typed) {
        hm_buf_printf(error, "'%.256s'", typed);
    } else {
        hm_buf_append_text(error, "this");
    }
}

static enum hm_status find_type(const struct ldns *ldns, const char *text, bool typed,
                                uint16_t *out, struct hm_buf *error)
{
    *out = hm_dns_type_read(text);
    if (*out == 0 && strncasecmp(text, "TYPE", 4) != 0) { /* it takes TYPE47x for TYPE47 */
        *out = (uint16_t)ldns->ldns_get_rr_type_by_name(text);
    }
    if (*out == 0) {
        put_subject(typed ? text : NULL, error);
        hm_buf_append_text(error, " is no type of record such as MX, TXT or TYPE65280");
    }
    return *out ? HM_OK : HM_BAD_ARGUMENT;
}

enum hm_status hm_dns_text_type(const char *text, uint16_t *out, struct hm_buf *error)
{
    struct ldns ldns;
    return load_ldns(&ldns) ? find_type(&ldns, text, true, out, error) : refuse_missing(error);
}

/* True for the data of a TXT record without quotes: a shell has removed them, and the whole text is
 * meant as one string. */
static bool is_text(uint16_t type, const char *data)
{
    return (type == HM_DNS_TXT || type == LDNS_RR_TYPE_SPF) && data[0] != '"' &&
           strncmp(data, "\\#", 2) != 0;
}

/* Writes the target of an SVCB or HTTPS record as a whole name, which ldns would take for a
 * relative one, and what follows. */
static void put_service(const char *data, const struct hm_dns_name *origin, struct hm_buf *line)
{
    char word[HM_DNS_NAME_TEXT_BYTES];
    struct hm_dns_name target;
    size_t size = strcspn(data, " ");
    snprintf(word, sizeof word, "%.*s", (int)size, data);
    if (hm_dns_name_parse_in(word, origin, &target) == HM_OK) {
        hm_dns_print_name(&target, line);
        data += size;
    }
    hm_buf_append_text(line, data);
}

/* Writes the data. A longer text is split into strings of 255 bytes. */
static void put_data(uint16_t type, const struct hm_dns_name *origin, const char *data,
                     struct hm_buf *line)
{
    size_t size = 0;
    if ((type == LDNS_RR_TYPE_SVCB || type == HM_DNS_HTTPS) && data[0] != '\\') {
        put_service(data, origin, line);
        return;
    }
    if (!is_text(type, data)) {
        hm_buf_append_text(line, data);
        return;
    }
    hm_buf_append_text(line, "\"");
    for (const char *at = data; *at; at++) {
        if (size++ == 255) {
            hm_buf_append_text(line, "\" \"");
            size = 1;
        }
        if (*at == '\\') {
            hm_put_u8(line, '\\');
        }
        hm_put_u8(line, (uint8_t)*at);
    }
    hm_buf_append_text(line, "\"");
}

/* Writes the numbers with which the data begins, and skips them: of algorithms, ldns knows the
 * names. Refuses those that are too large, because ldns silently drops their upper bits. */
static bool put_numbers(const struct ldns *ldns, uint16_t type, const char **data, bool typed,
                        struct hm_buf *line, struct hm_buf *error)
{
    const struct hm_dns_record_type *known = hm_dns_type_find(type);
    const char *part = known && strncmp(*data, "\\#", 2) != 0 ? known->parts : "";
    for (; *part && strchr("bslac", *part); part++) {
        unsigned long most = (UINT64_C(1) << (8 * hm_dns_part_size(*part))) - 1;
        char word[32];
        size_t size = strcspn(*data, " \t");
        snprintf(word, sizeof word, "%.*s", (int)size, *data);
        const ldns_lookup_table *named =
            *part == 'a'   ? ldns->ldns_lookup_by_name(*ldns->ldns_algorithms, word)
            : *part == 'c' ? ldns->ldns_lookup_by_name(*ldns->ldns_cert_algorithms, word)
                           : NULL;
        bool is_number = size && strspn(*data, "+-0123456789") == size;
        if (is_number && (word[0] < '0' || strtoul(word, NULL, 10) > most)) {
            put_subject(typed ? *data : NULL, error);
            hm_buf_printf(error, " is no data of a %s record: %s is not from 0 to %lu", known->name,
                          typed ? word : "a number", most);
            return false;
        }
        if (named) {
            hm_buf_printf(line, "%d ", named->id);
        } else {
            hm_buf_printf(line, "%.*s ", (int)size, *data);
        }
        *data += size;
        *data += strspn(*data, " \t");
    }
    return true;
}

/* Refuses what ldns reads otherwise than other servers in an SVCB or HTTPS record, which alone has
 * such words: it drops the upper bits of a port, takes commas in a protocol's name for its end, and
 * reads the wire data behind key0= to key6= as the text of those parameters. */
static bool check_service(const char *data)
{
    const char *word = data + strspn(data, " \t");
    word += strcspn(word, " \t"); /* behind the priority */
    word += strspn(word, " \t");  /* at the target, which is any name */
    while ((word = strpbrk(word, " \t"))) {
        word++;
        if ((strncmp(word, "port=", 5) == 0 &&
             strtoul(word + strcspn(word, "0123456789"), NULL, 10) > UINT16_MAX) ||
            (strncmp(word, "alpn=", 5) == 0 && memchr(word, '\\', strcspn(word, " \t"))) ||
            (strncmp(word, "key", 3) == 0 && word[3] >= '0' && word[3] <= '6' && word[4] == '=')) {
            return false;
        }
    }
    return true;
}

/* Converts wire data to an ldns record. NULL: ldns refuses it. */
static ldns_rr *from_wire(const struct ldns *ldns, uint16_t type, struct hm_bytes rdata)
{
    HM_LOCAL(hm_buf, wire);
    ldns_rr *record = NULL;
    size_t at = 0;
    uint8_t *head = hm_buf_extend(&wire, HEAD_BYTES);
    memset(head, 0, HEAD_BYTES);
    hm_dns_put16(head + 1, type);
    hm_dns_put16(head + 3, HM_DNS_CLASS_IN);
    hm_dns_put16(head + 9, (uint16_t)rdata.size);
    hm_buf_append(&wire, rdata.data, rdata.size);
    ldns_status status =
        ldns->ldns_wire2rr(&record, wire.data, wire.size, &at, LDNS_SECTION_ANSWER);
    return status == LDNS_STATUS_OK ? record : NULL;
}

/* Parses the record in `line`, whose names are relative to `origin`, and appends its data. For some
 * rare types ldns accepts text whose data it refuses itself; such text is refused here. */
static ldns_status read_line(const struct ldns *ldns, const struct hm_buf *line, const char *origin,
                             struct hm_buf *out)
{
    ldns_rr *record = NULL;
    uint8_t *wire = NULL;
    size_t size = 0;
    ldns_rdf *name = ldns->ldns_dname_new_frm_str(origin);
    ldns_status status =
        ldns->ldns_rr_new_frm_str(&record, (const char *)line->data, 0, name, NULL);
    status = status == LDNS_STATUS_OK
                 ? ldns->ldns_rr2wire(&wire, record, LDNS_SECTION_ANSWER, &size)
                 : status;
    if (status == LDNS_STATUS_OK && size >= HEAD_BYTES) {
        struct hm_bytes rdata = {wire + HEAD_BYTES, size - HEAD_BYTES};
        ldns_rr *again = from_wire(ldns, hm_dns_get16(wire + 1), rdata);
        status = again ? status : LDNS_STATUS_SYNTAX_ERR;
        if (again) {
            hm_buf_append(out, rdata.data, rdata.size);
        }
        ldns->ldns_rr_free(again);
    }
    free(wire);
    ldns->ldns_rr_free(record);
    ldns->ldns_rdf_deep_free(name);
    return status;
}

static void refuse_data(const struct ldns *ldns, uint16_t type, const char *typed,
                        ldns_status status, struct hm_buf *error)
{
    const struct hm_dns_record_type *known = hm_dns_type_find(type);
    char text[HM_DNS_TYPE_TEXT_BYTES];
    put_subject(typed, error);
    hm_buf_printf(error, " is no data of a %s record: ", hm_dns_type_text(type, text));
    if (known && known->example) {
        hm_buf_printf(error, "write it as in %s %s", known->name, known->example);
    } else if (known && strchr(known->parts, 'x')) {
        hm_buf_append_text(error, "it has numbers and pairs of hex digits: is one missing?");
    } else {
        hm_buf_append_text(error, ldns->ldns_get_errorstr_by_id(status));
    }
}

/* Parses data that people have typed, or from a file. */
static enum hm_status read_data(const struct hm_dns_name *origin, bool typed, const char *type,
                                const char *data, uint16_t *number, struct hm_buf *out,
                                struct hm_buf *error)
{
    struct ldns ldns;
    if (!load_ldns(&ldns)) {
        return refuse_missing(error);
    }
    HM_LOCAL(hm_buf, line);
    char text[HM_DNS_NAME_TEXT_BYTES];
    const char *rest = data;
    ldns_status status = LDNS_STATUS_OK;
    hm_buf_printf(&line, ". 0 IN %s ", type);
    size_t start = line.size;
    if (find_type(&ldns, type, typed, number, error) != HM_OK ||
        !put_numbers(&ldns, *number, &rest, typed, &line, error)) {
        return HM_BAD_ARGUMENT;
    }
    if (typed) {
        put_data(*number, origin, rest, &line);
    } else {
        hm_buf_append_text(&line, rest);
    }
    hm_put_u8(&line, 0);
    /* It is ambiguous whether a text with quotes within is one string, or several. */
    bool read = !typed || !is_text(*number, data) || !strchr(data, '"');
    if (read && !hm_dns_parse_data(*number, origin, typed, (const char *)line.data + start, out)) {
        /* ldns takes nearly everything: half bytes, minutes for seconds, words for numbers. */
        bool is_ours = hm_dns_type_is_whole(hm_dns_type_find(*number)) ||
                       strncmp(data, "\\#", 2) == 0 || !check_service(data);
        status = is_ours ? LDNS_STATUS_SYNTAX_RDATA_ERR
                         : read_line(&ldns, &line, hm_dns_name_format(origin, text), out);
        read = status == LDNS_STATUS_OK;
    }
    if (!read) {
        refuse_data(&ldns, *number, typed ? data : NULL, status, error);
    }
    return read ? HM_OK : HM_BAD_ARGUMENT;
}

enum hm_status hm_dns_text_read(const char *zone, const char *type, const char *data,
                                struct hm_buf *out, struct hm_buf *error)
{
    struct hm_dns_name origin;
    uint16_t number;
    enum hm_status status = hm_dns_name_parse(zone, &origin);
    HM_ASSERT(status == HM_OK);
    /* One long text in quotes, as a DKIM record is printed, is split as one without them. */
    HM_LOCAL(hm_buf, inner);
    size_t size = strlen(data);
    if (size > 257 && data[0] == '"' && strcspn(data + 1, "\"\\") == size - 2) {
        hm_buf_append(&inner, data + 1, size - 2);
        data = hm_buf_text(&inner);
    }
    return read_data(&origin, true, type, data, &number, out, error);
}

enum hm_status hm_dns_text_read_strict(const struct hm_dns_name *origin, const char *type,
                                       const char *data, uint16_t *number, struct hm_buf *out,
                                       struct hm_buf *error)
{
    *number = hm_dns_type_read(type);
    return hm_dns_parse_data(*number, origin, false, data, out)
               ? HM_OK
               : read_data(origin, false, type, data, number, out, error);
}

/* The data in a line, after owner, TTL, class and type. */
static const char *data_of(char *line)
{
    char *at = line;
    for (int i = 0; i < 4 && at; i++) {
        at = strchr(at, '\t');
        at = at ? at + 1 : NULL;
    }
    if (at) {
        at[strcspn(at, "\n")] = '\0';
    }
    return at;
}

void hm_dns_text_finish(const char *record, struct hm_buf *out)
{
    const char *data = strstr(record, " \\# ");
    HM_LOCAL(hm_buf, rdata);
    HM_LOCAL(hm_buf, error);
    HM_LOCAL(hm_buf, type);
    uint16_t number;
    if (data) {
        const char *word = data;
        while (word > record && word[-1] != ' ') {
            word--;
        }
        hm_buf_append(&type, word, (size_t)(data - word));
        hm_put_u8(&type, 0);
    }
    if (data && hm_dns_text_type((const char *)type.data, &number, &error) == HM_OK &&
        hm_dns_text_read(".", (const char *)type.data, data + 1, &rdata, &error) == HM_OK) {
        hm_buf_append(out, record, (size_t)(data + 1 - record));
        hm_dns_text_write(number, hm_buf_view(&rdata), out);
    } else {
        hm_buf_append_text(out, record);
    }
}

/* True if parsing `data` gives `rdata`. For some rare types ldns cannot parse what it has
 * formatted. */
static bool reads_as(uint16_t type, const char *data, struct hm_bytes rdata)
{
    static const struct hm_dns_name root = {.size = 1};
    char text[HM_DNS_TYPE_TEXT_BYTES];
    HM_LOCAL(hm_buf, again);
    HM_LOCAL(hm_buf, error);
    uint16_t number;
    return hm_dns_text_read_strict(&root, hm_dns_type_text(type, text), data, &number, &again,
                                   &error) == HM_OK &&
           hm_bytes_equal(hm_buf_view(&again), rdata);
}

/* True if the data can stand in a zone file as it is: there an open quote, a semicolon and
 * parentheses have a meaning. ldns does not escape them in names. */
static bool fits_zone_file(const char *data)
{
    bool quote = false;
    for (const char *at = data; *at; at++) {
        if (*at == '\\' && at[1]) {
            at++;
        } else if (*at == '"') {
            quote = !quote;
        } else if (!quote && strchr(";()", *at)) {
            return false;
        }
    }
    return !quote;
}

void hm_dns_text_write(uint16_t type, struct hm_bytes rdata, struct hm_buf *out)
{
    if (hm_dns_print_data(type, rdata, out)) {
        return;
    }
    /* Other servers read the data of a type without a name only in the form of RFC 3597. */
    struct ldns ldns;
    ldns_rr *record =
        hm_dns_type_find(type) && load_ldns(&ldns) ? from_wire(&ldns, type, rdata) : NULL;
    char *line = record ? ldns.ldns_rr2str(record) : NULL;
    const char *data = line ? data_of(line) : NULL;
    if (data && fits_zone_file(data) && reads_as(type, data, rdata)) {
        hm_buf_append_text(out, data);
    } else {
        hm_dns_print_unknown(rdata, out);
    }
    free(line);
    if (record) {
        ldns.ldns_rr_free(record);
    }
}
