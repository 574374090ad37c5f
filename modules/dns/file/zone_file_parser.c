/* This file parses the zone file syntax, and ldns parses only the RDATA fields: the zone file
 * parser of ldns 1.8.3 supports neither $INCLUDE nor $GENERATE, and rejects a class before a
 * TTL. Errors give a position but never quote an invalid line, because they are logged and
 * $INCLUDE could refer to a secret such as the cluster key. */
#include "modules/dns/file/zone_file_parser.h"

#include "core/conf/plain_file.h"
#include "dns_processor/records/rdata_parser.h"
#include "dns_processor/records/record_text.h"
#include "dns_processor/records/static_records.h"
#include "dns_processor/wire/record_types.h"
#include "modules/dns/file/generate_directive.h"

#include <string.h>
#include <strings.h>

/* Limits for one zone. */
#define HM_DNS_ZONE_FILE_DEPTH_MAX 8u /* maximum nesting depth of $INCLUDE */
#define HM_DNS_ZONE_FILES_MAX      1000u
/* Includes DNSSEC records; a signed zone has about eight records per name. A record of a complex
 * type, such as HTTPS or APL, counts as ten or more because it is much slower to parse. */
#define HM_DNS_ZONE_FILE_RECORDS_MAX 1000000u

#define TOO_LARGE "the zone files exceed the limit of 64 MiB"
#define TOO_MANY  "the zone files exceed the limit of 1,000,000 records"
#define NO_TEXT                                                                               \
    "not a text file: found a NUL byte. `named-compilezone -f raw -F text -o TEXT ZONE FILE`" \
    " converts BIND's raw format to text"
#define WINDOWS_AGE "[AGE:" /* aging timestamp of Windows DNS: "[AGE:number]" */
/* Document number of the first zone file; high, so that its errors are printed after errors in
 * configuration files. */
#define FIRST_DOCUMENT 1000u

struct file {
    const struct file *parent; /* the file that includes this one; NULL: none */
    struct stat metadata;
    struct hm_conf_origin at; /* position of the current entry; line 0 while it is empty */
    unsigned depth;
    const uint8_t *next; /* the next unread byte of the file */
    const uint8_t *end;
    const uint8_t *line_start;
    uint32_t line;
    struct hm_dns_name origin;
    const char *lookalike; /* of the current entry, outside quotes; see hm_text_find_lookalike */
};

struct parser {
    const struct hm_dns_file_reader *reader;
    struct hm_arena *arena;
    struct hm_conf_errors *errors;
    struct hm_buf entry; /* one record or directive: its words, separated by one space */
    size_t errors_before;
    bool is_over; /* a limit is reached: nothing more is read */
    size_t bytes; /* total size of the files so far, including rejected files */
    uint32_t files;
    uint32_t records;         /* weighted count; see HM_DNS_ZONE_FILE_RECORDS_MAX */
    struct hm_dns_name owner; /* owner name of the last record; size 0: none */
    int64_t ttl_default;      /* value of $TTL; -1: none */
    int64_t ttl_last;         /* last explicit TTL of a record; -1: none */
};

static void read_file(struct parser *reading, const char *path, const struct hm_dns_name *origin,
                      const struct file *parent, const struct hm_conf_origin *from);

/* Reports that a limit was reached and stops parsing. Parsing blocks the node's thread, so the
 * limits prevent a zone file from stalling the node. */
static void stop_reading(struct parser *reading, const struct hm_conf_origin *at, const char *why)
{
    hm_conf_error(reading->errors, at, "%s", why);
    reading->is_over = true;
}

/* Returns false once a limit is reached or HM_CONF_ERRORS_MAX errors were reported. */
static bool may_continue(const struct parser *reading)
{
    size_t errors = reading->errors->count + reading->errors->dropped - reading->errors_before;
    return !reading->is_over && errors < HM_CONF_ERRORS_MAX;
}

/* ---- entries ---- */

/* State of the parser within an entry. */
struct entry_state {
    unsigned parentheses;
    bool quote;
    const char *error; /* the first syntax error; NULL: none so far */
};

static void put_space(struct hm_buf *entry)
{
    if (entry->size == 0 || entry->data[entry->size - 1] != ' ') {
        hm_put_u8(entry, ' ');
    }
}

/* Handles the end of a line. Returns true if the entry ends there. */
static bool end_line(struct file *file, struct entry_state *open, struct hm_buf *entry)
{
    file->line++;
    file->line_start = file->next;
    open->error = open->quote ? "a quote is not closed at the end of the line" : open->error;
    open->quote = false;
    put_space(entry);
    return open->parentheses == 0;
}

static void put_character(struct file *file, uint8_t byte, struct hm_buf *entry)
{
    if (file->at.line == 0) {
        file->at.line = file->line;
        file->at.column = (uint32_t)(file->next - file->line_start);
    }
    hm_put_u8(entry, byte);
}

/* Examines the character that ends with the last byte of the entry. */
static void note_lookalike(struct file *file, const struct hm_buf *entry)
{
    if (entry->data[entry->size - 1] >= 0x80 && !file->lookalike) {
        size_t size = hm_min(entry->size, sizeof "\u201c" - 1);
        file->lookalike =
            hm_text_find_lookalike((struct hm_bytes){entry->data + entry->size - size, size});
    }
}

static bool is_word_character(uint8_t byte)
{
    const uint8_t lower = byte | 0x20;
    return (lower >= 'a' && lower <= 'z') || (byte >= '0' && byte <= '9') || byte == '.' ||
           byte == '-';
}

/* Copies the following letters, digits, dots and hyphens at once. They are most of a file. */
static void put_rest_of_word(struct file *file, struct hm_buf *entry)
{
    const uint8_t *end = file->next;
    while (end < file->end && is_word_character(*end)) {
        end++;
    }
    hm_buf_append(entry, file->next, (size_t)(end - file->next));
    file->next = end;
}

/* Handles the next character. Returns true if the entry ends with it. */
static bool handle_character(struct file *file, struct entry_state *open, struct hm_buf *entry)
{
    uint8_t byte = *file->next++;
    if (byte == '\n') {
        return end_line(file, open, entry);
    }
    if (byte == '\0') { /* stop: further errors would bury this error */
        *open = (struct entry_state){.error = NO_TEXT};
        file->next = file->end;
        return true;
    }
    if (byte == '\\' && file->next < file->end && *file->next >= ' ') {
        put_character(file, byte, entry);
        hm_put_u8(entry, *file->next++);
    } else if (byte == '"' || open->quote) {
        open->quote = open->quote != (byte == '"');
        put_character(file, byte, entry);
    } else if (byte == ';') {
        const uint8_t *end = memchr(file->next, '\n', (size_t)(file->end - file->next));
        file->next = end ? end : file->end;
    } else if (byte == '(') {
        open->parentheses++;
        put_space(entry);
    } else if (byte == ')') {
        if (open->parentheses > 0) {
            open->parentheses--;
        } else {
            open->error = "')' without '('";
        }
        put_space(entry);
    } else if (byte == ' ' || byte == '\t' || byte == '\r') {
        put_space(entry);
    } else {
        put_character(file, byte, entry);
        note_lookalike(file, entry);
        put_rest_of_word(file, entry);
    }
    return false;
}

/* Removes a space at the end, which comes from a comment or the end of a line; but not "\ ". */
static void cut_last_space(struct hm_buf *entry)
{
    bool is_space = entry->size > 1 && entry->data[entry->size - 1] == ' ';
    if (is_space && entry->data[entry->size - 2] != '\\') {
        entry->size--;
    }
}

/* Reads the next entry, which is empty after an error. Returns false if there are no more. */
static bool next_entry(struct parser *reading, struct file *file)
{
    struct entry_state open = {0};
    bool ended = false;
    if (file->next == file->end) {
        return false;
    }
    hm_buf_clear(&reading->entry);
    file->at.line = 0;
    file->lookalike = nullptr;
    while (file->next < file->end && !ended) {
        ended = handle_character(file, &open, &reading->entry);
    }
    if (!ended) {
        if (open.quote) {
            open.error = "a quote is not closed at the end of the file";
        } else if (open.parentheses) {
            open.error = "'(' is not closed at the end of the file";
        }
    }
    if (file->lookalike && (open.error || reading->reader->is_strict)) {
        open.error = file->lookalike;
    }
    if (open.error) {
        if (file->at.line == 0) {
            file->at.line = file->line;
        }
        hm_conf_error(reading->errors, &file->at, "%s", open.error);
        hm_buf_clear(&reading->entry);
    }
    cut_last_space(&reading->entry);
    hm_put_u8(&reading->entry, 0);
    return true;
}

/* Returns the next word; "" at the end. */
static const char *next_word(char **at)
{
    char *word = *at + strspn(*at, " ");
    char *end = word;
    while (*end && *end != ' ') {
        end += end[0] == '\\' && end[1] ? 2 : 1;
    }
    *at = end + (*end != '\0');
    *end = '\0';
    return word;
}

/* Returns true, and reports an error, if a strict reader refuses the text of a name. */
static bool refuse_raw_name(struct parser *reading, const struct file *file, const char *name)
{
    const struct hm_bytes text = hm_bytes_of_text(name);
    if (!reading->reader->is_strict ||
        !HM_FIND(text.data, text.size, byte, *byte < ' ' || *byte > '~')) {
        return false;
    }
    hm_conf_error(reading->errors, &file->at,
                  "the name has a control or non-ASCII character: write an international name in "
                  "its ASCII form (xn--), or escape each byte, as in \\194");
    return true;
}

/* ---- directives ---- */

static void read_origin(struct parser *reading, struct file *file, char *rest)
{
    const char *word = next_word(&rest);
    if (!refuse_raw_name(reading, file, word) &&
        hm_dns_name_parse_below(word, &file->origin, &file->origin) != HM_OK) {
        hm_conf_error(reading->errors, &file->at, "$ORIGIN: invalid domain name");
    }
}

static void read_default_ttl(struct parser *reading, struct file *file, char *rest)
{
    const char *word = next_word(&rest);
    int64_t ttl = hm_dns_parse_time(word);
    if (ttl < 0) {
        hm_conf_error(reading->errors, &file->at,
                      "$TTL: invalid duration: expected a value such as 3600 or 1h");
    } else {
        reading->ttl_default = ttl;
    }
}

/* Reads an included file. Its path is relative to the folder of the including file. Afterwards the
 * previous origin and owner apply again. */
static void include_file(struct parser *reading, struct file *file, char *rest)
{
    struct hm_dns_name origin = file->origin;
    struct hm_dns_name owner = reading->owner;
    const char *name = next_word(&rest);
    const char *word = next_word(&rest);
    const char *slash = name[0] == '/' ? NULL : strrchr(file->at.file, '/');
    size_t folder = slash ? (size_t)(slash - file->at.file) + 1 : 0;
    size_t size = strlen(name);
    bool quoted = size >= 2 && name[0] == '"' && name[size - 1] == '"';
    if (refuse_raw_name(reading, file, word)) {
        return;
    }
    if (name[0] == '\0') {
        hm_conf_error(reading->errors, &file->at, "$INCLUDE: missing file name");
    } else if (word[0] && hm_dns_name_parse_below(word, &file->origin, &origin) != HM_OK) {
        hm_conf_error(reading->errors, &file->at,
                      "$INCLUDE: invalid domain name after the file name");
    } else if (file->depth == HM_DNS_ZONE_FILE_DEPTH_MAX) {
        hm_conf_error(reading->errors, &file->at,
                      "$INCLUDE: nested more than %u levels deep: check for an include loop",
                      HM_DNS_ZONE_FILE_DEPTH_MAX);
    } else {
        char *path = hm_arena_alloc(reading->arena, folder + size + 1, 1);
        memcpy(path, file->at.file, folder);
        memcpy(path + folder, name + quoted, size - 2 * (size_t)quoted);
        read_file(reading, path, &origin, file, &file->at);
    }
    reading->owner = owner;
}

static void read_record(struct parser *reading, struct file *file, const char *owner, char *rest);

/* Expands a $GENERATE directive. The generated text counts toward the size limit of the zone
 * files. */
static void expand_generate(struct parser *reading, struct file *file, char *rest)
{
    struct hm_dns_generate_range range;
    struct hm_dns_name owner = reading->owner;
    HM_LOCAL(hm_buf, record);
    const char *wrong = hm_dns_generate_range_parse(next_word(&rest), &range)
                            ? NULL
                            : "$GENERATE: invalid range: expected a value such as 1-9 or 0-8/2";
    size_t found = reading->errors->count + reading->errors->dropped;
    if (!wrong && reading->records + (range.last - range.first) / range.step >=
                      HM_DNS_ZONE_FILE_RECORDS_MAX) { /* fail before doing the work */
        stop_reading(reading, &file->at, TOO_MANY);
    }
    for (uint32_t number = range.first; !wrong && number <= range.last &&
                                        reading->errors->count + reading->errors->dropped == found;
         number += range.step) {
        hm_buf_clear(&record);
        if (!hm_dns_generate(rest, number, &record)) {
            wrong = "$GENERATE: invalid substitution: expected $ or ${OFFSET,WIDTH,BASE}";
            break;
        }
        reading->bytes += record.size;
        if (reading->bytes > HM_DNS_ZONE_FILE_BYTES_MAX) {
            stop_reading(reading, &file->at, TOO_LARGE);
        } else {
            char *words = (char *)record.data;
            const char *word = next_word(&words);
            read_record(reading, file, word, words);
        }
    }
    if (wrong) {
        hm_conf_error(reading->errors, &file->at, "%s", wrong);
    }
    reading->owner = owner;
}

static void read_directive(struct parser *reading, struct file *file, const char *word, char *rest)
{
    static const struct {
        const char *name;
        void (*read)(struct parser *, struct file *, char *);
    } directives[] = {{"$ORIGIN", read_origin},
                      {"$TTL", read_default_ttl},
                      {"$INCLUDE", include_file},
                      {"$GENERATE", expand_generate}};
    for (size_t i = 0; i < HM_COUNT(directives); i++) {
        if (strcasecmp(word, directives[i].name) == 0) {
            directives[i].read(reading, file, rest);
            return;
        }
    }
    hm_conf_error(reading->errors, &file->at,
                  "unknown directive: expected $ORIGIN, $TTL, $INCLUDE or $GENERATE");
}

/* ---- records ---- */

/* Parses the optional TTL and class, in any order, and returns the type word. Returns NULL if
 * the TTL or class is invalid. */
static const char *read_head(struct parser *reading, struct file *file, char **rest, int64_t *ttl)
{
    static const char *const others[] = {"CH", "CS", "HS"};
    const char *word = next_word(rest);
    for (;; word = next_word(rest)) {
        if (word[0] >= '0' && word[0] <= '9') {
            *ttl = hm_dns_parse_time(word);
            if (*ttl < 0) {
                hm_conf_error(reading->errors, &file->at,
                              "expected a TTL (such as 3600 or 1h) or a record type");
                return NULL;
            }
        } else if (strcasecmp(word, "IN") != 0 && strcasecmp(word, "CLASS1") != 0 &&
                   strncmp(word, WINDOWS_AGE, strlen(WINDOWS_AGE)) != 0) {
            break;
        }
    }
    for (size_t i = 0; i < HM_COUNT(others); i++) {
        if (strcasecmp(word, others[i]) == 0) {
            hm_conf_error(reading->errors, &file->at, "class %s is not supported, only IN",
                          others[i]);
            return NULL;
        }
    }
    return word;
}

/* Returns true for RRSIG, NSEC, NSEC3 and NSEC3PARAM. Their bulky RDATA is not parsed, because
 * Hivemind signs the zone itself. */
static bool is_generated_by_signing(uint16_t type)
{
    return type == HM_DNS_RRSIG || type == HM_DNS_NSEC || type == HM_DNS_NSEC3 ||
           type == HM_DNS_NSEC3PARAM;
}

static bool read_data(struct parser *reading, struct file *file, const char *type, char *text,
                      struct hm_dns_file_record *record, struct hm_buf *rdata)
{
    HM_LOCAL(hm_buf, error);
    record->type = hm_dns_type_read(type);
    bool is_valid = is_generated_by_signing(record->type) ||
                    hm_dns_parse_data(record->type, &file->origin, false, text, rdata);
    bool is_generic = text[0] == '\\';
    bool is_fast_to_parse = is_generated_by_signing(record->type) || is_generic ||
                            hm_dns_type_is_fully_described(hm_dns_type_find(record->type));
    if (!is_valid || !is_fast_to_parse) {
        /* Compound fields, such as SVCB parameters, and errors take much longer than other data. */
        reading->records += 10 + (uint32_t)(strlen(text) / (is_generic ? 8 : 16));
    }
    if (!is_valid) { /* either only ldns knows the name of the type, or the error needs a message */
        is_valid = hm_dns_text_read_strict(&file->origin, type, text, &record->type, rdata,
                                           &error) == HM_OK;
    }
    is_valid = is_valid && (is_generated_by_signing(record->type) ||
                            hm_dns_static_check(record->type, rdata->data, rdata->size));
    if (!is_valid) {
        hm_buf_append_text(&error, error.size ? "" : "this record type is not allowed in a zone");
        hm_conf_error(reading->errors, &file->at, "%.*s", HM_TEXT(error));
    }
    return is_valid;
}

/* Returns the TTL of a record: the explicit TTL, else $TTL (RFC 2308, section 4), else the last
 * explicit TTL (RFC 1035, section 5.1). If none of these precedes the SOA record, its MINIMUM
 * field becomes the default, as in BIND. Returns -1 if there is no TTL. */
static int64_t find_ttl(struct parser *reading, const struct hm_dns_file_record *record,
                        int64_t own)
{
    if (own < 0 && reading->ttl_default < 0 && reading->ttl_last < 0 &&
        record->type == HM_DNS_SOA) {
        reading->ttl_default =
            hm_min(hm_dns_get32(record->rdata.data + record->rdata.size - 4), INT32_MAX);
    }
    if (own >= 0) {
        reading->ttl_last = own;
        return own;
    }
    return reading->ttl_default >= 0 ? reading->ttl_default : reading->ttl_last;
}

static void read_record(struct parser *reading, struct file *file, const char *owner, char *rest)
{
    struct hm_dns_file_record record = {.at = file->at};
    HM_LOCAL(hm_buf, rdata);
    int64_t ttl = -1;
    if (++reading->records > HM_DNS_ZONE_FILE_RECORDS_MAX) {
        stop_reading(reading, &file->at, TOO_MANY);
        return;
    }
    if (owner && refuse_raw_name(reading, file, owner)) {
        return;
    }
    if (owner && hm_dns_name_parse_below(owner, &file->origin, &reading->owner) != HM_OK) {
        hm_conf_error(reading->errors, &file->at, "invalid owner name");
        return;
    }
    if (reading->owner.size == 0) {
        hm_conf_error(
            reading->errors, &file->at,
            "missing owner name: the line begins with a space, and there is no previous record");
        return;
    }
    const char *type = read_head(reading, file, &rest, &ttl);
    if (!type) {
        return;
    }
    if (read_data(reading, file, type, rest, &record, &rdata)) {
        record.name = reading->owner;
        record.rdata = hm_buf_view(&rdata);
        ttl = find_ttl(reading, &record, ttl);
        record.ttl = (uint32_t)ttl;
        if (ttl < 0) {
            hm_conf_error(
                reading->errors, &file->at,
                "missing TTL: add one to the record, or add a line such as $TTL 1h before it");
        } else {
            reading->reader->deliver(reading->reader->context, &record, reading->errors);
        }
    }
}

/* ---- files ---- */

static void read_entries(struct parser *reading, struct file *file)
{
    while (may_continue(reading) && next_entry(reading, file)) {
        char *rest = (char *)reading->entry.data;
        bool same_owner = rest[0] == ' ';
        if (rest[same_owner] == '\0') {
            continue;
        }
        size_t errors_before = reading->errors->count;
        const char *word = same_owner ? NULL : next_word(&rest);
        if (word && word[0] == '$') {
            read_directive(reading, file, word, rest);
        } else {
            read_record(reading, file, word, rest);
        }
        if (file->lookalike && reading->errors->count > errors_before) {
            hm_conf_error(reading->errors, &file->at, "%s", file->lookalike);
        }
    }
}

/* Returns true if every user who can read or write `from` can also read `to`, judging by owner,
 * group and mode. Otherwise $INCLUDE could disclose the contents of `to`. */
static bool may_include(const struct stat *from, const struct stat *to)
{
    bool owner_reads = from->st_uid == to->st_uid || from->st_uid == 0;
    bool group_reads = !(from->st_mode & (S_IRGRP | S_IWGRP)) ||
                       (from->st_gid == to->st_gid && (to->st_mode & S_IRGRP));
    return (to->st_mode & S_IROTH) ||
           (owner_reads && group_reads && !(from->st_mode & (S_IROTH | S_IWOTH)));
}

/* Reads and parses one file. `parent` is the including file, or NULL. */
static void read_file(struct parser *reading, const char *path, const struct hm_dns_name *origin,
                      const struct file *parent, const struct hm_conf_origin *from)
{
    HM_LOCAL(hm_buf, content);
    struct file file = {
        .parent = parent,
        .at = {.file = path, .document = FIRST_DOCUMENT + reading->files},
        .depth = parent ? parent->depth + 1 : 0,
        .line = 1,
        .origin = *origin,
    };
    if (reading->files++ == HM_DNS_ZONE_FILES_MAX) {
        stop_reading(reading, from,
                     "$INCLUDE: the zone has more than 1,000 files: check for an include loop");
        return;
    }
    size_t max_bytes = HM_DNS_ZONE_FILE_BYTES_MAX - reading->bytes;
    const char *wrong =
        reading->reader->open(reading->reader->context, path, max_bytes, &content, &file.metadata);
    reading->is_over = content.size > max_bytes;
    reading->bytes += content.size;
    if (!wrong && reading->is_over) {
        wrong = TOO_LARGE;
    }
    struct hm_bytes text = hm_buf_view(&content);
    if (!wrong) {
        wrong = hm_text_skip_mark(&text);
    }
    const struct file *barred = parent;
    while (barred && may_include(&barred->metadata, &file.metadata)) {
        barred = barred->parent;
    }
    if (!wrong && barred) {
        hm_conf_error(
            reading->errors, from,
            "$INCLUDE: %s is readable by users who cannot read %s. Give both files the same owner, "
            "group and mode, or make the included file world-readable (chmod o+r)",
            barred->at.file, path);
    } else if (wrong) {
        struct hm_conf_origin itself = {.file = path};
        hm_conf_error(reading->errors, from ? from : &itself, "%s%s%s", from ? path : "",
                      from ? ": " : "", wrong);
    } else if (content.size) {
        file.next = text.data;
        file.end = content.data + content.size;
        file.line_start = content.data;
        read_entries(reading, &file);
    }
}

void hm_dns_file_read(const struct hm_dns_file_reader *reader, const char *path,
                      const struct hm_dns_name *zone, const struct hm_conf_origin *from,
                      struct hm_arena *arena, struct hm_conf_errors *errors)
{
    struct parser reading = {
        .reader = reader, .arena = arena, .errors = errors, .ttl_default = -1, .ttl_last = -1};
    reading.errors_before = errors->count + errors->dropped;
    read_file(&reading, path, zone, NULL, from);
    hm_buf_fini(&reading.entry);
}

const char *hm_dns_file_open(void *, const char *path, size_t max_bytes, struct hm_buf *out,
                             struct stat *about)
{
    return hm_plain_file_read(path, max_bytes, out, about);
}
