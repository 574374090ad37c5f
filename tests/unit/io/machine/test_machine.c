/* Tests the parsers for system information in core/io/machine. */
#include "core/io/machine/generated_file.h"
#include "core/io/machine/http_probe.h"
#include "core/io/machine/port_owner.h"
#include "core/io/machine/program.h"
#include "core/io/machine/systemd.h"
#include "core/io/os/text_file.h"
#include "modules/lib/installed_software/dns_probe.h"
#include "modules/lib/installed_software/known_resolvers.h"
#include "modules/lib/installed_software/nginx_install.h"
#include "modules/lib/installed_software/process_age.h"
#include "tests/unit/test.h"

#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#define TEXT(literal) hm_bytes_of_text(literal)

/* ---- programs ---- */

TEST(runs_a_program)
{
    const char *const argv[] = {"sh", "-c", "echo out; echo err >&2; exit 3", NULL};
    struct hm_program_result result;
    assert_int_equal(hm_program_run(argv, 10000, &result), HM_OK);
    assert_int_equal(result.exit_code, 3);
    assert_true(hm_bytes_equal(hm_buf_view(&result.output), TEXT("out\nerr\n")));
    hm_program_result_fini(&result);
}

TEST(kills_a_program_after_its_timeout)
{
    /* A child process that holds the output pipe is also killed. */
    const char *const argv[] = {"sh", "-c", "cat /dev/zero & wait", NULL};
    const char *const left[] = {"sh", "-c", "sleep 1 & exit 0", NULL};
    const char *const missing[] = {"hivemind-has-no-such-program", NULL};
    struct hm_program_result result;
    assert_int_equal(hm_program_run(argv, 100, &result), HM_TIMEOUT);
    assert_true(result.output.size <= HM_PROGRAM_OUTPUT_BYTES_MAX);
    hm_program_result_fini(&result);
    assert_int_equal(hm_program_run(missing, 100, &result), HM_NOT_FOUND);
    hm_program_result_fini(&result);
    assert_true(hm_program_succeeds(left, 2000));
}

/* ---- port owners ---- */

TEST(parses_listening_sockets)
{
    static const struct {
        const char *line; /* a line of a socket table */
        const char *addr;
        uint64_t inode;
        bool listens;
    } rows[] = {
        {"  344: 3500007F:0035 00000000:0000 07 00000000:00000000 00:00000000 00000000   102       "
         " 0 18210 2 0000000000000000 0\n",
         "127.0.0.53:53", 18210, true},
        {"  345: 0500000A:0035 0100000A:9C40 01 00000000:00000000 00:00000000 00000000   102       "
         " 0 18211 2 0000000000000000 0\n",
         "10.0.0.5:53", 18211, false},
        {"   0: 00000000000000000000000000000000:0035 00000000000000000000000000000000:0000 0A "
         "00000000:00000000 00:00000000 00000000     0        0 1234 1 0000000000000000 100 0 0 10 "
         "0\n",
         "[::]:53", 1234, true},
    };
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        struct hm_port_lookup_entry held;
        char text[HM_ADDR_TEXT_BYTES];
        assert_true(hm_port_lookup_parse(rows[i].line, &held));
        assert_string_equal(hm_addr_format(&held.addr, text), rows[i].addr);
        assert_int_equal(held.inode, rows[i].inode);
        assert_int_equal(held.listens, rows[i].listens);
    }
}

TEST(parses_the_unit_from_a_cgroup)
{
    static const struct {
        const char *cgroup;
        const char *want;
    } rows[] = {
        {"0::/system.slice/dnsmasq.service\n", "dnsmasq.service"},
        {"0::/system.slice/system-hivemind.slice/hivemind@a.service/x\n", "hivemind@a.service"},
        {"12:cpu:/\n1:name=systemd:/system.slice/unbound.service\n0::/\n", "unbound.service"},
        {"0::/user.slice/user-7.slice/user@7.service/app.slice/ssh.service\n", ""},
        {"0::/init.scope\n", "init.scope"},
        {"0::/\n", ""},
        {"", ""},
    };
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        char unit[HM_UNIT_BYTES];
        hm_port_owner_parse_unit(TEXT(rows[i].cgroup), unit);
        assert_string_equal(unit, rows[i].want);
    }
}

static bool blocks(const char *owner, const char *addr)
{
    struct hm_port_owner held = {0};
    struct hm_addr wanted;
    assert_true(hm_addr_parse(owner, 53, &held.addr) && hm_addr_parse(addr, 53, &wanted));
    return hm_port_lookup_blocks(&held.addr, &wanted);
}

TEST(identifies_the_owner_of_a_port)
{
    assert_false(blocks("127.0.0.53", "10.0.0.1"));
    assert_true(blocks("0.0.0.0", "10.0.0.1"));
    assert_true(blocks("::", "10.0.0.1"));
    assert_true(blocks("127.0.0.53", "0.0.0.0"));
    assert_false(blocks("0.0.0.0:54", "10.0.0.1"));
    assert_true(blocks("::", "fd09::1"));
    assert_true(blocks("0.0.0.0", "::"));
    assert_false(blocks("0.0.0.0", "fd09::1"));
}

TEST(reports_resolvers_without_an_answer)
{
    struct sockaddr_in name = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(0x7f000002)};
    socklen_t size = sizeof name;
    struct hm_addr server_addr;
    struct hm_addr other_resolver;
    struct hm_buf why = {0};
    char want[128];
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    assert_int_equal(bind(fd, (struct sockaddr *)&name, size), 0);
    assert_int_equal(getsockname(fd, (struct sockaddr *)&name, &size), 0);
    unsigned port = ntohs(name.sin_port);
    assert_true(hm_addr_parse("127.0.0.2", (uint16_t)port, &server_addr));
    assert_true(hm_addr_parse("127.0.0.1", (uint16_t)port, &other_resolver));

    assert_false(hm_port_is_open(&server_addr, &why));
    hm_put_u8(&why, 0);
    snprintf(want, sizeof want, "nothing listens on port %u", port);
    assert_string_equal(why.data, want);

    hm_buf_clear(&why);
    assert_int_equal(listen(fd, 1), 0);
    assert_true(hm_port_is_open(&server_addr, &why));
    assert_false(hm_port_is_open(&other_resolver, &why));
    hm_put_u8(&why, 0);
    snprintf(want, sizeof want, "nothing listens on 127.0.0.1:%u, only on 127.0.0.2:%u", port,
             port);
    assert_string_equal(why.data, want);

    assert_true(hm_addr_parse("192.0.2.1", (uint16_t)port, &server_addr)); /* another machine's */
    assert_true(hm_port_is_open(&server_addr, &why));
    hm_buf_fini(&why);
    close(fd);
}

/* ---- the resolver ---- */

TEST(reads_resolv_conf)
{
    char text[HM_ADDR_TEXT_BYTES];
    struct hm_addr server = hm_resolver_parse(
        TEXT("# nameserver 10.0.0.9\nsearch lan\nnameserver\t127.0.0.53\nnameserver 10.0.0.8"));
    assert_string_equal(hm_addr_format(&server, text), "127.0.0.53:53");
    server = hm_resolver_parse(TEXT("nameserver what\n nameserver fe80::1%eth0\noptions edns0"));
    assert_string_equal(hm_addr_format(&server, text), "[fe80::1]:53");
    server = hm_resolver_parse(TEXT("search lan\n"));
    assert_true(hm_addr_is_none(&server));
}

TEST(identifies_resolvers_by_process_and_unit)
{
    assert_int_equal(hm_resolver_kind_of("systemd-resolve", ""), HM_RESOLVER_RESOLVED);
    assert_int_equal(hm_resolver_kind_of("dnsmasq", "dnsmasq.service"), HM_RESOLVER_DNSMASQ);
    assert_int_equal(hm_resolver_kind_of("dnsmasq", "NetworkManager.service"),
                     HM_RESOLVER_NETWORK_MANAGER);
    assert_int_equal(hm_resolver_kind_of("named", "named.service"), HM_RESOLVER_OTHER);
    assert_null(hm_resolver_setup(HM_RESOLVER_REMOTE)->file);
}

static void expect_forward(enum hm_resolver_kind kind, const char *server, const char *want)
{
    static const char *const zones[] = {"home.arpa", "corp.internal"};
    struct hm_addr dns;
    struct hm_buf text = {0};
    assert_true(hm_addr_parse(server, 53, &dns));
    hm_resolver_write(kind, zones, 2, &dns, 1, &text);
    hm_put_u8(&text, 0);
    assert_non_null(strstr((const char *)text.data, want));
    hm_buf_fini(&text);
}

TEST(reads_the_servers_of_each_resolver)
{
    static const char *const zones[] = {"home.arpa", "corp.internal"};
    static const enum hm_resolver_kind kinds[] = {HM_RESOLVER_RESOLVED, HM_RESOLVER_DNSMASQ,
                                                  HM_RESOLVER_UNBOUND};
    struct hm_addr servers[2];
    assert_true(hm_addr_parse("10.0.0.1", 53, &servers[0]));
    assert_true(hm_addr_parse("2001:db8::1", 5300, &servers[1]));
    HM_EACH(kinds, HM_COUNT(kinds), kind) {
        HM_LOCAL(hm_buf, text);
        hm_resolver_write(*kind, zones, 2, servers, 2, &text);
        struct hm_resolver_forwarding found = hm_resolver_read(hm_buf_view(&text));
        assert_string_equal(found.zone, "home.arpa");
        assert_int_equal(found.server_count, 2);
        assert_string_equal(HM_ADDR_TEXT(&found.servers[0]), "10.0.0.1:53");
        assert_string_equal(HM_ADDR_TEXT(&found.servers[1]), "[2001:db8::1]:5300");
    }
}

TEST(forwarding_keeps_the_validation_of_resolved)
{
    static const char *const zones[] = {"corp.internal"};
    struct hm_addr dns;
    HM_LOCAL(hm_buf, text);
    assert_true(hm_addr_parse("10.0.0.1", 53, &dns));
    hm_resolver_write(HM_RESOLVER_RESOLVED, zones, 1, &dns, 1, &text);
    assert_null(strstr(hm_buf_text(&text), "DNSSEC="));
}

TEST(forwards_zones)
{
    expect_forward(HM_RESOLVER_RESOLVED, "10.0.0.1",
                   "\nDNS=10.0.0.1\nDomains=~home.arpa ~corp.internal\n");
    expect_forward(HM_RESOLVER_RESOLVED, "[2001:db8::1]:5300", "\nDNS=[2001:db8::1]:5300\n");
    expect_forward(HM_RESOLVER_DNSMASQ, "127.0.0.1:5300", "\nserver=/home.arpa/127.0.0.1#5300\n");
    expect_forward(HM_RESOLVER_UNBOUND, "10.0.0.1",
                   "    name: \"corp.internal\"\n    stub-addr: 10.0.0.1\n");
    expect_forward(HM_RESOLVER_UNBOUND, "127.0.0.1:5300", "do-not-query-localhost: no");
}

/* ---- nginx ---- */

TEST(parses_the_nginx_version_output)
{
    struct hm_nginx_install nginx = {0};
    assert_true(hm_nginx_parse(
        "nginx version: nginx/1.22.1\nbuilt with OpenSSL 3.0.9\nconfigure arguments: "
        "--with-cc-opt='-g -O2' --prefix=/usr/share/nginx --conf-path=/etc/nginx/nginx.conf "
        "--modules-path=/usr/lib/nginx/modules --with-compat\n",
        &nginx));
    assert_string_equal(nginx.version, "1.22.1");
    assert_string_equal(nginx.prefix, "/usr/share/nginx");
    assert_string_equal(nginx.conf, "/etc/nginx/nginx.conf");
    assert_string_equal(nginx.modules, "/usr/lib/nginx/modules");
    assert_true(hm_nginx_parse("nginx version: nginx/1.26.0 (Ubuntu)\n", &nginx));
    assert_string_equal(nginx.version, "1.26.0");
    assert_string_equal(nginx.conf, "/usr/local/nginx/conf/nginx.conf");
    assert_false(hm_nginx_parse("sh: nginx: not found\n", &nginx));
}

static void write_text(const char *directory, const char *name, const char *text)
{
    HM_LOCAL(hm_buf, path);
    HM_LOCAL(hm_buf, error);
    const struct hm_file_owner owner = {getuid(), getgid(), 0600};
    hm_buf_printf(&path, "%s/%s", directory, name);
    assert_int_equal(hm_file_write(hm_buf_text(&path), TEXT(text), &owner, true, &error), HM_OK);
}

static void assert_path(const char *path, const char *directory, const char *name)
{
    assert_memory_equal(path, directory, strlen(directory));
    assert_string_equal(path + strlen(directory), name);
}

TEST(reads_the_nginx_configuration)
{
    char directory[] = "/tmp/hivemind-nginx-XXXXXX";
    struct hm_nginx_install nginx = {0};
    HM_LOCAL(hm_buf, text);
    assert_non_null(mkdtemp(directory));
    hm_buf_printf(&text, "nginx version: nginx/1.30.4\nconfigure arguments: --prefix=%s --user=web",
                  directory);
    assert_true(hm_nginx_parse(hm_buf_text(&text), &nginx));
    write_text(directory, "conf/nginx.conf",
               "#load_module modules/ngx_hivemind.so;\n"
               "load_module modules/ngx_stream_hivemind.so; events { } http { hivemind x; }");
    hm_nginx_read_settings(&nginx);
    assert_string_equal(nginx.user, "web");
    assert_path(nginx.pid_file, directory, "/logs/nginx.pid");
    assert_true(!*nginx.enabled && !*nginx.module && !nginx.is_member);
    assert_int_equal(nginx.worker_connections, 512);

    write_text(directory, "conf/nginx.conf", "include *.conf; events { worker_connections '99'; }");
    write_text(directory, "conf/main.conf",
               "user \"nginx\" staff; pid /run/web.pid; error_log syslog:server=unix:/dev/log;\n"
               "load_module ngx_hivemind.so; hivemind { }");
    write_text(directory, "ngx_hivemind.so", "");
    hm_nginx_read_settings(&nginx); /* nginx.conf includes itself */
    assert_string_equal(nginx.user, "nginx");
    assert_string_equal(nginx.pid_file, "/run/web.pid");
    assert_string_equal(nginx.error_log, "");
    assert_path(nginx.enabled, directory, "/conf/main.conf");
    assert_path(nginx.module, directory, "/ngx_hivemind.so");
    assert_true(nginx.is_member);
    assert_int_equal(nginx.worker_connections, 99);
    assert_true(hm_program_succeeds((const char *const[]){"rm", "-r", directory, NULL}, 10000));
}

TEST(recognizes_a_module_for_another_nginx)
{
    static const struct {
        const char *reason;
        const char *explanation; /* NULL: another error */
    } rows[] = {
        {"module \"/m/ngx_hivemind.so\" version 1022001 instead of 1030004 in /a.conf:1",
         "/m/ngx_hivemind.so was built for nginx 1.22.1, but /nginx is version 1.30.4"},
        {"module \"/m/ngx_stream_hivemind.so\" is not binary compatible in /a.conf:1",
         "other options"},
        {"dlopen() \"/m/ngx_hivemind.so\" failed (/m/ngx_hivemind.so: undefined symbol: ngx_a)",
         "another version"},
        {"dlopen() \"/m/ngx_stream_hivemind.so\" failed (/m/ngx_stream_hivemind.so: undefined "
         "symbol: a)",
         NULL},
        {"module \"/m/ngx_other.so\" version 1022001 instead of 1030004 in /hivemind.conf:1", NULL},
    };
    const struct hm_nginx_install nginx = {.binary = "/nginx", .version = "1.30.4"};
    HM_EACH(rows, HM_COUNT(rows), row) {
        HM_LOCAL(hm_buf, text);
        assert_int_equal(hm_nginx_explain_mismatch(&nginx, row->reason, &text),
                         row->explanation != NULL);
        assert_non_null(strstr(hm_buf_text(&text), row->explanation ? row->explanation : ""));
    }
}

TEST(finds_why_nginx_does_not_start)
{
    static const struct {
        const char *output;
        const char *why;
    } rows[] = {
        {"nginx: [warn] old\nnginx: [emerg] no port in x:3\nnginx: test failed\n",
         "no port in x:3"},
        {"2026/01/31 [emerg] 7#7: bind() failed\n", "bind() failed"},
        {"nginx: test failed\n", "nginx: test failed"},
    };
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        struct hm_buf output = {0};
        hm_buf_append_text(&output, rows[i].output);
        struct hm_bytes why = hm_nginx_find_reason(&output);
        assert_int_equal(why.size, strlen(rows[i].why));
        assert_memory_equal(why.data, rows[i].why, why.size);
        hm_buf_fini(&output);
    }
}

/* ---- DNS ---- */

/* Parses a response with a compression pointer and a parent's SOA record. A truncated response
 * yields no records. */
static void reads_records(struct hm_bytes question)
{
    static const uint8_t records[] = "\xc0\x0c\0\x2b\0\1\0\0\0\5\0\2ab"
                                     "\4HOME\xc0\x15\0\6\0\1\0\0\0\5\0\1c";
    struct hm_buf reply = {0};
    hm_buf_append(&reply, question.data, question.size);
    hm_buf_append(&reply, records, sizeof records - 1);
    reply.data[2] |= 0x80;
    reply.data[7] = reply.data[9] = 1;
    for (size_t size = reply.size; size >= question.size; size--) {
        struct hm_dns_response read;
        struct hm_dns_response_record record = {0};
        assert_true(hm_dns_response_read((struct hm_bytes){reply.data, size}, question, &read));
        assert_int_equal(hm_dns_response_next(&read, &record), size == reply.size);
        if (record.number) {
            assert_true(record.is_answer && record.has_queried_name);
            assert_int_equal(record.type, HM_DNS_TYPE_DS);
            assert_true(hm_bytes_equal(record.data, TEXT("ab")));
            assert_true(hm_dns_response_next(&read, &record));
        }
        if (record.number == 2) {
            assert_true(!record.is_answer && !record.has_queried_name);
            assert_false(hm_dns_response_next(&read, &record));
        }
    }
    hm_buf_fini(&reply);
}

TEST(queries_dns)
{
    static const uint8_t reply[] = {0x12, 0x34, 0x85, 0x83, 0, 1, 0, 2, 0, 0, 0, 0};
    struct hm_buf question = {0};
    struct hm_dns_response read;
    struct hm_addr closed_port;
    assert_true(hm_dns_probe_write_query(0x1234, "web.home.arpa.", HM_DNS_TYPE_A, &question));
    assert_int_equal(question.size, 12 + 15 + 4);
    assert_memory_equal(question.data + 12, "\3web\4home\4arpa\0\0\1\0\1", 19);
    assert_true(hm_dns_response_read((struct hm_bytes){reply, sizeof reply}, hm_buf_view(&question),
                                     &read));
    assert_int_equal(read.code, HM_DNS_NO_NAME);
    assert_int_equal(read.answers, 2);
    assert_false(hm_dns_response_read(hm_buf_view(&question), hm_buf_view(&question), &read));
    reads_records(hm_buf_view(&question));
    hm_buf_clear(&question);
    assert_false(hm_dns_probe_write_query(1, "web..arpa", HM_DNS_TYPE_A, &question));
    hm_buf_fini(&question);
    assert_true(hm_addr_parse("127.0.0.1:1", 0, &closed_port));
    assert_int_equal(hm_dns_probe_query(&closed_port, "home.arpa", HM_DNS_TYPE_SOA, 5000, &read),
                     HM_UNREACHABLE);
}

/* ---- generated files ---- */

static struct hm_buf seal(const char *command, const char *text)
{
    struct hm_buf sealed = {0};
    hm_generated_file_seal(command, TEXT(text), &sealed);
    return sealed;
}

static enum hm_generated_file_state compare(const char *existing, const struct hm_buf *wanted)
{
    return hm_generated_file_compare(TEXT(existing), hm_buf_view(wanted));
}

TEST(detects_edits_to_a_generated_file)
{
    struct hm_buf old = seal("hivemind init", "listen 80;\n");
    struct hm_buf wanted = seal("hivemind join", "listen 8080;\n");
    struct hm_buf same = seal("hivemind init", "listen 8080;\n");
    struct hm_buf edited = {0};
    assert_int_equal(hm_generated_file_compare(hm_buf_view(&same), hm_buf_view(&wanted)),
                     HM_GENERATED_SAME);
    assert_int_equal(hm_generated_file_compare(hm_buf_view(&old), hm_buf_view(&wanted)),
                     HM_GENERATED_STALE);
    hm_buf_append(&edited, old.data, old.size);
    hm_buf_append_text(&edited, "# mine\n");
    assert_int_equal(hm_generated_file_compare(hm_buf_view(&edited), hm_buf_view(&wanted)),
                     HM_GENERATED_EDITED);
    /* A file without the generated header counts as edited, unless it has exactly the wanted
     * content. */
    assert_int_equal(compare("listen 80;\n", &wanted), HM_GENERATED_EDITED);
    assert_int_equal(compare("listen 8080;\n", &wanted), HM_GENERATED_SAME);
    assert_int_equal(compare("", &wanted), HM_GENERATED_EDITED);
    assert_int_equal(compare("# Written by `me` (12", &wanted), HM_GENERATED_EDITED);
    hm_buf_fini(&old);
    hm_buf_fini(&wanted);
    hm_buf_fini(&same);
    hm_buf_fini(&edited);
}

TEST(writes_a_file_atomically)
{
    const struct hm_file_owner owner = {getuid(), getgid(), 0640};
    char directory[] = "/tmp/hivemind-machine-XXXXXX";
    char path[64];
    struct hm_buf text = {0};
    struct hm_buf error = {0};
    struct stat about;
    assert_non_null(mkdtemp(directory));
    snprintf(path, sizeof path, "%s/deep/er/file", directory);
    assert_int_equal(hm_file_write(path, TEXT("one"), &owner, false, &error), HM_OK);
    assert_int_equal(hm_file_write(path, TEXT("two"), &owner, false, &error), HM_EXISTS);
    assert_true(hm_text_read(path, &text) && hm_bytes_equal(hm_buf_view(&text), TEXT("one")));
    assert_int_equal(hm_file_write(path, TEXT("three"), &owner, true, &error), HM_OK);
    hm_buf_clear(&text);
    assert_true(hm_text_read(path, &text) && hm_bytes_equal(hm_buf_view(&text), TEXT("three")));
    assert_int_equal(stat(path, &about), 0);
    assert_int_equal(about.st_mode & 07777, 0640);
    /* These calls would fail if any other file were left behind. */
    assert_int_equal(unlink(path), 0);
    *strrchr(path, '/') = 0;
    assert_int_equal(rmdir(path), 0);
    *strrchr(path, '/') = 0;
    assert_int_equal(rmdir(path), 0);
    assert_int_equal(rmdir(directory), 0);
    hm_buf_fini(&text);
    hm_buf_fini(&error);
}

/* ---- running services ---- */

TEST(parses_the_state_of_a_systemd_unit)
{
    struct hm_unit unit;
    hm_unit_parse(TEXT("LoadState=loaded\nActiveState=activating\nStatusText=waits for a=b\n"
                       "UnitFileState=enabled\n"),
                  &unit);
    assert_true(unit.known && unit.enabled);
    assert_string_equal(unit.active, "activating");
    assert_string_equal(unit.status, "waits for a=b");
    hm_unit_parse(TEXT("LoadState=not-found\nActiveState=inactive\nUnitFileState=\n"), &unit);
    assert_false(unit.known || unit.enabled);
}

TEST(detects_a_process_older_than_its_files)
{
    char path[] = "/tmp/hm-machine-XXXXXX";
    const char *const paths[] = {"/nonexistent/*", path, NULL};
    int parent = 0;
    uint64_t ticks = 0;
    assert_true(hm_process_parse_stat("7 (a ) b) S 3 7 7 0 -1 1 2 3 4 5 6 7 8 9 20 0 1 0 4711 9\n",
                                      &parent, &ticks));
    assert_int_equal(parent, 3);
    assert_int_equal(ticks, 4711);
    assert_false(hm_process_parse_stat("7 (a) S 3", &parent, &ticks));

    assert_false(hm_process_is_older(getpid(), false, paths));
    close(mkstemp(path));
    assert_true(hm_process_is_older(1, false, paths));
    assert_false(hm_process_is_older(0, false, paths));
    unlink(path);
}

TEST(parses_http_replies)
{
    struct hm_http_reply reply;
    assert_true(hm_http_probe_read_reply(TEXT("HTTP/1.1 503 Service Unavailable\r\n"
                                              "Content-Type: application/json\r\n\r\n{}"),
                                         &reply));
    assert_int_equal(reply.code, 503);
    assert_true(reply.json);
    assert_true(hm_http_probe_read_reply(TEXT("HTTP/1.0 200 OK\r\n\r\n"), &reply));
    assert_false(reply.json || reply.loops);
    assert_true(hm_http_probe_read_reply(TEXT("HTTP/1.1 502 Bad Gateway\r\nServer: nginx\r\n"
                                              "CDN-Loop: hivemind;service=\"web\"\r\n\r\n"),
                                         &reply));
    assert_true(reply.loops);
    assert_false(hm_http_probe_read_reply(TEXT("SSH-2.0-OpenSSH"), &reply));
    assert_false(hm_http_probe_read_reply(TEXT("HTTP/1.1 -21 OK\r\n\r\n"), &reply));
    assert_false(hm_http_probe_read_reply(TEXT("HTTP/1.1 20 OK\r\n\r\n"), &reply));
    assert_false(hm_http_probe_read_reply(TEXT("HTTP/1.1 2000 OK\r\n\r\n"), &reply));
    assert_false(hm_http_probe_read_reply(TEXT(""), &reply));
}
