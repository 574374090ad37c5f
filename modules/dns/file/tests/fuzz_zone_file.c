/* Fuzzes the zone file parser. The file may include itself. Each accepted record is formatted and
 * must parse back to the same record, both alone and in a zone file with all records. */
#include "core/base/assert.h"
#include "dns_processor/records/record_printer.h"
#include "dns_processor/records/record_text.h"
#include "dns_processor/records/zone_content.h"
#include "dns_processor/wire/record_types.h"
#include "modules/dns/file/zone_file_parser.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
const char *__lsan_default_suppressions(void);

/* ldns 1.8.3 leaks memory for records that it rejects, such as IPSECKEY. */
const char *__lsan_default_suppressions(void)
{
    return "leak:ldns_str2rdf_\nleak:ldns_rdf_new_frm_data\n";
}

struct input {
    struct hm_bytes file;
    unsigned opened;
    struct hm_dns_content content;
    struct hm_buf printed;
};

static const char *open_input(void *context, const char *path, size_t max_bytes, struct hm_buf *out,
                              struct stat *about)
{
    struct input *input = context;
    (void)path;
    (void)max_bytes;
    (void)about;
    if (input->opened++ >= 4) {
        return "enough";
    }
    hm_buf_append(out, input->file.data, input->file.size);
    return NULL;
}

/* Formats a record like `hivemind dns export`. */
static void print_record(const struct hm_dns_file_record *record, struct hm_buf *out)
{
    char type[HM_DNS_TYPE_TEXT_BYTES];
    hm_dns_print_name(&record->name, out);
    hm_buf_printf(out, " %u IN %s ", record->ttl, hm_dns_type_text(record->type, type));
    hm_dns_print_data(record->type, record->rdata, out);
    hm_put_u8(out, '\n');
}

static void print_again(void *context, const struct hm_dns_file_record *record,
                        struct hm_conf_errors *errors)
{
    struct input *input = context;
    (void)errors;
    print_record(record, &input->printed);
}

static void read_printed(struct hm_bytes printed)
{
    struct input input = {.file = printed};
    struct hm_dns_file_reader reader = {
        .context = &input, .open = open_input, .deliver = print_again};
    struct hm_dns_name zone = {.size = 1};
    struct hm_arena arena = {0};
    struct hm_conf_errors errors = {0};
    hm_dns_file_read(&reader, "printed", &zone, NULL, &arena, &errors);
    HM_ASSERT(errors.count == 0 && hm_bytes_equal(hm_buf_view(&input.printed), printed));
    hm_buf_fini(&input.printed);
    hm_arena_fini(&arena);
}

static void take_record(void *context, const struct hm_dns_file_record *record,
                        struct hm_conf_errors *errors)
{
    struct input *input = context;
    struct hm_buf text = {0};
    struct hm_buf again = {0};
    struct hm_buf error = {0};
    char type[HM_DNS_TYPE_TEXT_BYTES];
    static const struct hm_dns_name root = {.size = 1};
    uint16_t number;
    if (record->rdata.size == 0) { /* signatures, whose data is not parsed */
        hm_dns_content_add_record(&input->content, record, errors);
        return;
    }
    hm_dns_print_data(record->type, record->rdata, &text);
    hm_put_u8(&text, 0);
    enum hm_status status =
        hm_dns_text_read_strict(&root, hm_dns_type_text(record->type, type),
                                (const char *)text.data, &number, &again, &error);
    HM_ASSERT(status == HM_OK && number == record->type);
    HM_ASSERT(hm_bytes_equal(hm_buf_view(&again), record->rdata));
    print_record(record, &input->printed);
    hm_dns_content_add_record(&input->content, record, errors);
    hm_buf_fini(&error);
    hm_buf_fini(&again);
    hm_buf_fini(&text);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct input input = {.file = {data, size}};
    struct hm_dns_file_reader reader = {
        .context = &input, .open = open_input, .deliver = take_record};
    struct hm_arena arena = {0};
    struct hm_conf_errors errors = {0};
    struct hm_buf text = {0};
    enum hm_status status = hm_dns_name_parse("a", &input.content.zone);
    HM_ASSERT(status == HM_OK);
    hm_dns_file_read(&reader, "zone", &input.content.zone, NULL, &arena, &errors);
    hm_dns_content_finish(&input.content, &errors);
    hm_conf_errors_print(&errors, &text);
    read_printed(hm_buf_view(&input.printed));
    hm_buf_fini(&input.printed);
    hm_buf_fini(&text);
    hm_conf_errors_fini(&errors);
    hm_dns_content_fini(&input.content);
    hm_arena_fini(&arena);
    return 0;
}
