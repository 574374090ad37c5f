/* Tests zone files: syntax, error positions, and which records are loaded into the zone. */
#include "dns_processor/records/ldns_records.h"
#include "dns_processor/records/record_printer.h"
#include "dns_processor/records/static_records.h"
#include "dns_processor/records/zone_content.h"
#include "dns_processor/wire/record_types.h"
#include "modules/dns/file/zone_file_parser.h"
#include "tests/unit/test.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/inotify.h>
#include <unistd.h>

/* Two in-memory files, and the result of reading them. */
struct files {
    const char *zone;  /* dir/zone */
    const char *other; /* dir/sub/other */
    struct stat zone_about, other_about;
    bool is_strict;
    unsigned opened;
    struct hm_buf records;
};

static const char *open_file(void *context, const char *path, size_t max_bytes, struct hm_buf *out,
                             struct stat *about)
{
    struct files *files = context;
    const char *content = strcmp(path, "dir/zone") == 0        ? files->zone
                          : strcmp(path, "dir/sub/other") == 0 ? files->other
                                                               : NULL;
    (void)max_bytes;
    *about = content == files->other ? files->other_about : files->zone_about;
    files->opened++;
    hm_buf_append_text(out, content ? content : "");
    return content ? NULL : "No such file";
}

static void show(void *context, const struct hm_dns_file_record *record,
                 struct hm_conf_errors *errors)
{
    struct hm_buf *out = &((struct files *)context)->records;
    char name[HM_DNS_NAME_TEXT_BYTES];
    char type[HM_DNS_TYPE_TEXT_BYTES];
    (void)errors;
    hm_buf_printf(out, "%u %s %u %s ", record->at.line, hm_dns_name_format(&record->name, name),
                  record->ttl, hm_dns_type_text(record->type, type));
    hm_dns_print_data(record->type, record->rdata, out);
    hm_buf_append_text(out, "\n");
}

/* Reads the files, and checks the records and the errors. */
static void expect_of(struct files files, const char *records, const char *findings,
                      unsigned opened)
{
    struct hm_dns_file_reader reader = {
        .context = &files, .open = open_file, .deliver = show, .is_strict = files.is_strict};
    struct hm_dns_name zone;
    struct hm_arena arena = {0};
    struct hm_conf_errors errors = {0};
    struct hm_buf found = {0};
    assert_int_equal(hm_dns_name_parse("corp.internal", &zone), HM_OK);
    hm_dns_file_read(&reader, "dir/zone", &zone, NULL, &arena, &errors);
    hm_conf_errors_print(&errors, &found);
    hm_put_u8(&found, 0);
    hm_put_u8(&files.records, 0);
    if (findings) {
        assert_string_equal((const char *)found.data, findings);
    }
    if (records) {
        assert_string_equal((const char *)files.records.data, records);
    }
    assert_true(opened == 0 || files.opened == opened);
    hm_buf_fini(&found);
    hm_buf_fini(&files.records);
    hm_conf_errors_fini(&errors);
    hm_arena_fini(&arena);
}

/* Like expect_of, with `file` as the zone file and `other` as sub/other. */
static void expect(const char *file, const char *other, const char *records, const char *findings)
{
    expect_of((struct files){.zone = file, .other = other}, records, findings, 0);
}

TEST(test_records_are_parsed_as_in_bind)
{
    expect("$TTL 1h30m\n"
           "@ IN SOA ns1 host.example. ( ; the serial follows\n"
           "   2024010101\n"
           "   1h 15m 1w 1d )\n"
           "\tNS ns1\n"
           "ns1 300 IN A 10.0.0.1\n"
           "    IN 300 AAAA fd00::1\r\n"
           "\n  ; nothing\n"
           "a.corp.internal A 10.0.0.2 ; strictly relative\n"
           "$ORIGIN sub\n"
           "MAIL CLASS1 MX 10 Mail.Example.\n"
           "txt TXT two strings \"a;b\" ( \"(c\"\n"
           ") \"\\\"\"\n"
           "odd TYPE65280 \\# 2 0a0b\n"
           "a\\.b\\032c A \\# 4 0a000003",
           NULL,
           "2 corp.internal 5400 SOA ns1.corp.internal. host.example. 2024010101 3600 900 604800 "
           "86400\n"
           "5 corp.internal 5400 NS ns1.corp.internal.\n"
           "6 ns1.corp.internal 300 A 10.0.0.1\n"
           "7 ns1.corp.internal 300 AAAA fd00::1\n"
           "10 a.corp.internal.corp.internal 5400 A 10.0.0.2\n"
           "12 mail.sub.corp.internal 5400 MX 10 mail.example.\n"
           "13 txt.sub.corp.internal 5400 TXT \"two\" \"strings\" \"a;b\" \"(c\" \"\\\"\"\n"
           "15 odd.sub.corp.internal 5400 TYPE65280 \\# 2 0a0b\n"
           "16 a\\.b\\032c.sub.corp.internal 5400 A 10.0.0.3\n",
           "");
    /* Without $TTL, the default is the SOA's negative caching TTL or the last explicit TTL, as
     * in BIND. */
    expect("@ 9 SOA a b 1 2 3 4 5\na A 10.0.0.1\nb 7 A 10.0.0.2\nc A 10.0.0.3\n", NULL,
           "1 corp.internal 9 SOA a.corp.internal. b.corp.internal. 1 2 3 4 5\n"
           "2 a.corp.internal 9 A 10.0.0.1\n"
           "3 b.corp.internal 7 A 10.0.0.2\n"
           "4 c.corp.internal 7 A 10.0.0.3\n",
           "");
    expect("@ SOA a b 1 2 3 4 5\na A 10.0.0.1\nb 7 A 10.0.0.2\nc A 10.0.0.3\n", NULL,
           "1 corp.internal 5 SOA a.corp.internal. b.corp.internal. 1 2 3 4 5\n"
           "2 a.corp.internal 5 A 10.0.0.1\n"
           "3 b.corp.internal 7 A 10.0.0.2\n"
           "4 c.corp.internal 5 A 10.0.0.3\n",
           "");
    /* Unescaped, these would start a directive and a string. */
    expect("$TTL 60\na NS \\$x\na NS \\\"x\n", NULL,
           "2 a.corp.internal 60 NS \\$x.corp.internal.\n"
           "3 a.corp.internal 60 NS \\\"x.corp.internal.\n",
           "");
    /* These records use the generic form, because their text form could not be parsed back. */
    expect("$TTL 60\na NXT \\# 3 016200\na DNSKEY \\# 4 01010303\n", NULL,
           "2 a.corp.internal 60 TYPE30 \\# 3 016200\n"
           "3 a.corp.internal 60 DNSKEY \\# 4 01010303\n",
           "");
#if HM_LDNS_HAS_SVCB
    expect("$TTL 60\na HTTPS 1 .\n", NULL, "2 a.corp.internal 60 HTTPS 1 .\n", "");
#endif
}

TEST(test_a_default_ttl_is_capped_at_the_maximum)
{
    expect("@ SOA a b 1 2 3 4 4294967295\n", NULL,
           "1 corp.internal 2147483647 SOA a.corp.internal. b.corp.internal. 1 2 3 4 4294967295\n",
           "");
}

TEST(test_include_directives_are_followed)
{
    expect("$TTL 60\na A 10.0.0.1\n$INCLUDE sub/other inner ; beside this file\n  A 10.0.0.4\nb A "
           "10.0.0.5\n",
           "c A 10.0.0.2\n$ORIGIN far\n$INCLUDE none\nd A 10.0.0.3\n",
           "2 a.corp.internal 60 A 10.0.0.1\n"
           "1 c.inner.corp.internal 60 A 10.0.0.2\n"
           "4 d.far.inner.corp.internal 60 A 10.0.0.3\n"
           "4 a.corp.internal 60 A 10.0.0.4\n"
           "5 b.corp.internal 60 A 10.0.0.5\n",
           "dir/sub/other:3:1: dir/sub/none: No such file\n");
    expect(
        "$INCLUDE sub/other", "$INCLUDE other", "",
        "dir/sub/other:1:1: $INCLUDE: nested more than 8 levels deep: check for an include loop\n");
}

/* A user who can only edit a zone file must not be able to keep the node busy. */
TEST(test_the_work_of_reading_a_file_is_bounded)
{
    struct hm_buf text = {0};
    while (text.size < 34u << 20) {
        hm_buf_append_text(&text, "$INCLUDE zone\n");
    }
    hm_put_u8(&text, 0);
    expect_of((struct files){.zone = (const char *)text.data}, "",
              "dir/zone:1:1: dir/zone: the zone files exceed the limit of 64 MiB\n", 2);
    expect_of((struct files){.zone = "$INCLUDE sub/other\n$INCLUDE sub/other\n",
                             .other = "$INCLUDE other\n$INCLUDE other\n$INCLUDE other\n"},
              "", NULL, 0);
    hm_buf_clear(&text);
    for (int i = 0; i < 2000; i++) {
        hm_buf_append_text(&text, "$INCLUDE sub/other\n");
    }
    hm_put_u8(&text, 0);
    expect_of((struct files){.zone = (const char *)text.data, .other = ""}, "",
              "dir/zone:1000:1: $INCLUDE: the zone has more than 1,000 files: check for an include "
              "loop\n",
              1000);
    expect_of((struct files){.zone = (const char *)text.data}, "", NULL, 1 + HM_CONF_ERRORS_MAX);
    /* Long data that ldns parses counts as many records toward the limit, even before $GENERATE. */
    static const char *const next[] = {"a A 10.0.0.1\n", "$GENERATE 1-9 a A 10.0.0.1\n"};
    for (size_t i = 0; i < 2; i++) {
        hm_buf_clear(&text);
        hm_buf_append_text(&text, "$TTL 1\na A \\# 4 ");
        memset(hm_buf_extend(&text, 8u << 20), 'x', 8u << 20);
        hm_buf_printf(&text, "\n%s", next[i]);
        hm_put_u8(&text, 0);
        expect(
            (const char *)text.data, NULL, NULL,
            "dir/zone:2:1: this is not valid A record data: expected a form such as A 10.0.0.25\n"
            "dir/zone:3:1: the zone files exceed the limit of 1,000,000 records\n");
    }
    hm_buf_fini(&text);
}

/* A user who can edit one zone file must not be able to publish files that only other users can
 * read. */
TEST(test_private_files_cannot_be_included)
{
    static const struct {
        struct stat zone, other;
        bool is_allowed;
    } cases[] = {
        {{.st_uid = 7, .st_mode = 0644}, {.st_uid = 0, .st_mode = 0644}, true},
        {{.st_uid = 7, .st_mode = 0600}, {.st_uid = 7, .st_mode = 0600}, true},
        {{.st_uid = 0, .st_mode = 0600}, {.st_uid = 7, .st_mode = 0600}, true},
        {{.st_gid = 5, .st_mode = 0640}, {.st_gid = 5, .st_mode = 0640}, true},
        {{.st_uid = 7, .st_mode = 0600}, {.st_uid = 0, .st_mode = 0600}, false},
        {{.st_uid = 0, .st_mode = 0644}, {.st_uid = 0, .st_mode = 0600}, false},
        {{.st_uid = 0, .st_mode = 0602}, {.st_uid = 0, .st_mode = 0600}, false},
        {{.st_gid = 5, .st_mode = 0640}, {.st_gid = 5, .st_mode = 0600}, false},
        {{.st_gid = 5, .st_mode = 0640}, {.st_gid = 6, .st_mode = 0640}, false},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        expect_of((struct files){.zone = "$TTL 60\n$INCLUDE sub/other\n",
                                 .other = "a A 10.0.0.1\n",
                                 .zone_about = cases[i].zone,
                                 .other_about = cases[i].other},
                  cases[i].is_allowed ? "1 a.corp.internal 60 A 10.0.0.1\n" : "",
                  cases[i].is_allowed
                      ? ""
                      : "dir/zone:2:1: $INCLUDE: dir/zone is readable by users who cannot read "
                        "dir/sub/other. Give both files the same owner, group and mode, or make "
                        "the included file world-readable (chmod o+r)\n",
                  2);
    }
}

/* Opening a named pipe would wake its writer, whose data would then be lost. */
TEST(test_no_pipe_is_opened)
{
    char path[] = "/tmp/hm-zone-XXXXXX";
    struct hm_buf text = {0};
    struct stat about;
    struct inotify_event event;
    int opened = inotify_init1(IN_NONBLOCK);
    assert_int_equal(close(mkstemp(path)), 0);
    assert_int_equal(remove(path), 0);
    assert_int_equal(mkfifo(path, 0600), 0);
    assert_true(inotify_add_watch(opened, path, IN_OPEN) >= 0);
    assert_string_equal(hm_dns_file_open(NULL, path, 10, &text, &about), "not a regular file");
    assert_int_equal(read(opened, &event, sizeof event), -1);
    close(opened);
    remove(path);
}

/* The owner of a zone file's directory could replace the file with a link to another user's
 * file. */
TEST(test_links_to_private_files_are_rejected)
{
    enum { USER = 65534 };
    /* Not in /tmp itself: fs.protected_symlinks, which Debian sets, forbids to follow such links
     * there. */
    char directory[] = "/tmp/hm-zone-XXXXXX";
    char path[sizeof directory + 7];
    char link[sizeof directory + 5];
    struct hm_buf text = {0};
    struct stat about;
    if (geteuid() != 0) {
        skip();
    }
    assert_non_null(mkdtemp(directory));
    snprintf(path, sizeof path, "%s/XXXXXX", directory);
    snprintf(link, sizeof link, "%s/link", directory);
    assert_int_equal(close(mkstemp(path)), 0);
    assert_int_equal(symlink(path, link), 0);
    assert_null(hm_dns_file_open(NULL, link, 10, &text, &about));
    assert_int_equal(lchown(link, USER, USER), 0);
    const char *why = hm_dns_file_open(NULL, link, 10, &text, &about);
    assert_true(why && strstr(why, "another user's symbolic link"));
    assert_int_equal(chmod(path, 0644), 0);
    assert_null(hm_dns_file_open(NULL, link, 10, &text, &about));
    assert_int_equal(chmod(path, 0600), 0);
    assert_int_equal(chown(path, USER, USER), 0);
    assert_null(hm_dns_file_open(NULL, link, 10, &text, &about));
    hm_buf_fini(&text);
    remove(link);
    remove(path);
    rmdir(directory);
}

TEST(test_syntax_errors_are_reported_with_their_position)
{
    expect(" A 10.0.0.1\n"
           "a A 10.0.0.1\n"
           "$TTL soon\n"
           "$TTL 60\n"
           "a ANY \\# 1 00\n"
           "a A 10.0.0\n"
           "a CH TXT x\n"
           "a 5x A 10.0.0.1\n"
           "a..b A 10.0.0.1\n"
           "a TXT \"open\n"
           "a NOPE x\n"
           "a A 10.0.0.1 )\n"
           "a TXT \"x\\\n"
           "  b (\n",
           NULL, "",
           "dir/zone:1:2: missing owner name: the line begins with a space, and there is no "
           "previous record\n"
           "dir/zone:2:1: missing TTL: add one to the record, or add a line such as $TTL 1h before "
           "it\n"
           "dir/zone:3:1: $TTL: invalid duration: expected a value such as 3600 or 1h\n"
           "dir/zone:5:1: this record type is not allowed in a zone\n"
           "dir/zone:6:1: this is not valid A record data: expected a form such as A 10.0.0.25\n"
           "dir/zone:7:1: class CH is not supported, only IN\n"
           "dir/zone:8:1: expected a TTL (such as 3600 or 1h) or a record type\n"
           "dir/zone:9:1: invalid owner name\n"
           "dir/zone:10:1: a quote is not closed at the end of the line\n"
           "dir/zone:11:1: this is not a record type such as MX, TXT or TYPE65280\n"
           "dir/zone:12:1: ')' without '('\n"
           "dir/zone:13:1: a quote is not closed at the end of the line\n"
           "dir/zone:14:3: '(' is not closed at the end of the file\n");
}

/* Generic data without a length is not mistaken for empty data. */
TEST(test_generic_data_without_a_length_is_rejected)
{
    expect("$TTL 60\na TYPE65280 \\# 0a0b\nb TYPE65280 \\# x\nc TYPE65280 \\# 0\n", NULL,
           "4 c.corp.internal 60 TYPE65280 \\# 0 \n", NULL);
}

/* A zone file could $INCLUDE a file that contains a secret. */
TEST(test_findings_quote_no_secret)
{
    static const char *const secrets[] = {
        "s3cret",
        "s3cret\n",
        "$s3cret$x",
        "key s3cret",
        "key KEY s3cret",
        "key A s3cret",
        "key TXT \"s3cret",
        "key MX s3cret x",
        "a..s3cret 1 A x",
        "key 5s3cret A x",
        "$ORIGIN ..s3cret",
        "$TTL s3cret",
        "key ( s3cret",
        "key DS s3cret 1 1",
        "key CH s3cret",
        "$GENERATE s3cret x A y",
        "$INCLUDE x ..s3cret",
    };
    for (size_t i = 0; i < sizeof secrets / sizeof *secrets; i++) {
        struct files files = {.zone = "$TTL 60\n$INCLUDE sub/other\n", .other = secrets[i]};
        struct hm_dns_file_reader reader = {.context = &files, .open = open_file, .deliver = show};
        struct hm_dns_name zone;
        struct hm_arena arena = {0};
        struct hm_conf_errors errors = {0};
        assert_int_equal(hm_dns_name_parse("corp.internal", &zone), HM_OK);
        hm_dns_file_read(&reader, "dir/zone", &zone, NULL, &arena, &errors);
        assert_int_equal(errors.count, 1);
        assert_int_equal(errors.items[0].at.line, 1);
        assert_null(strstr(errors.items[0].text, "s3cret"));
        assert_string_equal(errors.items[0].at.file, "dir/sub/other");
        hm_buf_fini(&files.records);
        hm_conf_errors_fini(&errors);
        hm_arena_fini(&arena);
    }
}

/* The expected records are the output of named-compilezone 9.18 for the same lines. */
TEST(test_generate_expands_as_in_bind)
{
    expect("$TTL 60\n"
           "a A 10.0.0.1\n"
           "$GENERATE 1-4/2 h${10,4,x} 300 IN A 10.0.0.$\n"
           " A 10.0.0.2\n"
           "$GENERATE 1-1 m$ MX \"0 mail$\"\n"
           "$GENERATE 1-1 t$ TXT \"text $\"\n"
           "$GENERATE 1-1 q$ TXT \"a\\\\b \\\"x$ y\\\" \\065\"\n"
           "$GENERATE 1-1 v$ TXT a$$b\\$\n"
           "$GENERATE 18-18 ${0,5,n} PTR x${-1}\n"
           "$GENERATE 18-18 ${0,0,N}.u PTR ${-20}\n"
           "$GENERATE 18-18 w$ CNAME ${3}.${1}.$\n"
           "$GENERATE 17-17 ${0,1,n}.${0,2,n}.${0,5,n} TXT z\n"
           "$GENERATE 9-9 k${0,0,o}x${0,3,X} MX 1 a\n",
           NULL,
           "2 a.corp.internal 60 A 10.0.0.1\n"
           "3 h000b.corp.internal 300 A 10.0.0.1\n"
           "3 h000d.corp.internal 300 A 10.0.0.3\n"
           "4 a.corp.internal 60 A 10.0.0.2\n"
           "5 m1.corp.internal 60 MX 0 mail1.corp.internal.\n"
           "6 t1.corp.internal 60 TXT \"text\" \"1\"\n"
           "7 q1.corp.internal 60 TXT \"a\\\\b\" \"x1 y\" \"A\"\n"
           "8 v1.corp.internal 60 TXT \"a$b$\"\n"
           "9 2.1.0.corp.internal 60 PTR x17.corp.internal.\n"
           "10 2.1.u.corp.internal 60 PTR -2.corp.internal.\n"
           "11 w18.corp.internal 60 CNAME 21.19.19.corp.internal.\n"
           "12 1.1.1.1.1.1.0.corp.internal 60 TXT \"z\"\n"
           "13 k11x009.corp.internal 60 MX 1 a.corp.internal.\n",
           "");
    expect("$TTL 60\n"
           "$GENERATE 3-1 a$ A 10.0.0.1\n"
           "$GENERATE 1-3/0 a$ A 10.0.0.1\n"
           "$GENERATE 1-3 a${1 A 10.0.0.1\n"
           "$GENERATE 1-3 a${1,2,q} A 10.0.0.1\n"
           "$GENERATE 1-3 a$ A 10.0.0\n"
           "$GENERATE 0-2147483647 a TXT x\n",
           NULL, NULL,
           "dir/zone:2:1: $GENERATE: invalid range: expected a value such as 1-9 or 0-8/2\n"
           "dir/zone:3:1: $GENERATE: invalid range: expected a value such as 1-9 or 0-8/2\n"
           "dir/zone:4:1: $GENERATE: invalid substitution: expected $ or "
           "${OFFSET,WIDTH,BASE}\n"
           "dir/zone:5:1: $GENERATE: invalid substitution: expected $ or "
           "${OFFSET,WIDTH,BASE}\n"
           "dir/zone:6:1: this is not valid A record data: expected a form such as A 10.0.0.25\n"
           "dir/zone:7:1: the zone files exceed the limit of 1,000,000 records\n");
}

/* CAA records, as named-checkzone and nsd-checkzone accept them. */
TEST(test_caa_records_are_parsed_as_in_bind_and_nsd)
{
    expect("$TTL 60\n"
           "@ CAA 0 issue ca.example\n"
           "@ CAA 0 issue \"ca.example; policy=ev\"\n"
           "@ CAA 0 issuewild \"\"\n"
           "@ CAA 128 iodef mailto:a\\;b@c\n"
           "@ URI 10 1 ftp://x/\n",
           NULL,
           "2 corp.internal 60 CAA 0 issue \"ca.example\"\n"
           "3 corp.internal 60 CAA 0 issue \"ca.example; policy=ev\"\n"
           "4 corp.internal 60 CAA 0 issuewild \"\"\n"
           "5 corp.internal 60 CAA 128 iodef \"mailto:a;b@c\"\n"
           "6 corp.internal 60 URI 10 1 \"ftp://x/\"\n",
           "");
}

/* Tests which records of a file are loaded into the zone. */
TEST(test_only_valid_zone_records_are_loaded)
{
    static const char zone[] = "\xef\xbb\xbf$TTL 4w\n"
                               "corp.internal SOA ns1 host 2024010101 1 1 1 1\n"
                               "@ NS ns1\n"
                               "@ NS ns2.example.\n"
                               "@ MX 20 b\n"
                               "ns1 [AGE:3661234] 60 A 10.0.0.2\n"
                               "@ MX 10 a\n"
                               "ns1 30 A 10.0.0.1\n"
                               "ns1 60 A 10.0.0.1\n"
                               "@ DNSKEY 257 3 13 AAAA\n@ TYPE65534 \\# 1 00\n"
                               "www CNAME ns1\n"
                               "www TXT x\n"
                               "x.example. A 10.0.0.1\n"
                               "two DNAME a\n"
                               "two DNAME b\n"
                               "@ CNAME a\n"
                               "\\@ TXT x\n";
    struct hm_dns_content content = {0};
    struct hm_conf_errors errors = {0};
    struct hm_arena arena = {0};
    struct hm_dns_static_records own;
    struct hm_buf found = {0};
    struct hm_dns_file_reader reader = {
        .context = &content, .open = hm_dns_file_open, .deliver = hm_dns_content_add_record};
    assert_int_equal(hm_dns_name_parse("corp.internal", &content.zone), HM_OK);
    char path[] = "/tmp/hm-zone-XXXXXX";
    FILE *file = fdopen(mkstemp(path), "w");
    assert_true(fputs(zone, file) >= 0);
    fclose(file);
    hm_dns_file_read(&reader, path, &content.zone, NULL, &arena, &errors);
    hm_dns_content_finish(&content, &errors);
    remove(path);
    for (size_t i = 0; i < errors.count; i++) {
        hm_buf_printf(&found, "%u %s\n", errors.items[i].at.line, errors.items[i].text);
    }
    hm_put_u8(&found, 0);
    assert_string_equal((const char *)found.data,
                        "17 a CNAME record is not allowed at this name\n"
                        "15 two has two DNAME records\n"
                        "12 www has a CNAME, which cannot coexist with other records\n");
    assert_true(content.has_serial && content.serial == 2024010101);
    assert_int_equal(content.apex_ns, 2);
    assert_int_equal(content.signatures, 2);
    assert_int_equal(content.out_of_zone_count, 1);
    assert_int_equal(content.name_count, 3);
    assert_true(hm_bytes_equal(content.names[0].name, hm_bytes_of_text("@")));
    assert_true(hm_dns_static_read(content.names[0].records, &arena, &own));
    assert_int_equal(own.sets[0].count, 2);
    assert_int_equal(own.sets[0].rdata[0].data[1], 10);
    assert_int_equal(own.sets[0].ttl, HM_DNS_STATIC_TTL_MAX);
    assert_true(hm_bytes_equal(content.names[1].name, hm_bytes_of_text("\\@")));
    assert_true(hm_dns_static_read(content.names[2].records, &arena, &own));
    assert_int_equal(own.sets[0].count, 2); /* one duplicate was dropped */
    assert_int_equal(own.sets[0].ttl, 30);
    hm_buf_fini(&found);
    hm_conf_errors_fini(&errors);
    hm_dns_content_fini(&content);
    hm_arena_fini(&arena);
}

#define NO_BREAK_SPACE "found a no-break space (U+00A0): replace it with a plain space\n"

TEST(test_an_import_refuses_text_that_only_looks_right)
{
    static const struct {
        const char *zone;
        const char *errors;
    } rows[] = {
        {"a 1 A 10.0.0.1\n\u00a0 1 A 10.0.0.2\n", "dir/zone:2:1: " NO_BREAK_SPACE},
        {"a 1 CNAME b\u00a0\n", "dir/zone:1:1: " NO_BREAK_SPACE},
        {"a 1 TXT \u201cv=spf1 -all\u201d\n",
         "dir/zone:1:1: found a typographic quote: replace it with a plain quote\n"},
        {"b\u00fccher 1 A 10.0.0.1\n",
         "dir/zone:1:1: the name has a control or non-ASCII character: write an international "
         "name in its ASCII form (xn--), or escape each byte, as in \\194\n"},
        {"\\194\\160 1 TXT \"\u201c\u00a0\u201d\" ; \u00a0\n", ""},
    };
    HM_EACH(rows, HM_COUNT(rows), row) {
        expect_of((struct files){.zone = row->zone, .is_strict = true}, nullptr, row->errors, 1);
        expect_of((struct files){.zone = row->zone}, nullptr, "", 1);
    }
}

TEST(test_an_error_names_a_no_break_space_or_the_encoding)
{
    expect_of((struct files){.zone = "$TTL\u00a01h\n"}, "",
              "dir/zone:1:1: unknown directive: expected $ORIGIN, $TTL, $INCLUDE or $GENERATE\n"
              "dir/zone:1:1: " NO_BREAK_SPACE,
              1);
    expect_of((struct files){.zone = "\xff\xfe$"}, "",
              "dir/zone: the file is encoded as UTF-16: save the file as UTF-8\n", 1);
}
