/* Tests HTTP API tokens: the syntax of the token file, and the permissions of each token. */
#include "modules/roles/http/server/permissions.h"
#include "modules/roles/http/server/request_context.h"
#include "tests/unit/test.h"

#include <fcntl.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define READER    "reader-0123456789abcdef"
#define ANNOUNCER "announcer-0123456789ab"

/* Overrides the libc function. */
int gethostname(char *name, size_t size)
{
    snprintf(name, size, "web.eu.example");
    return 0;
}

static struct hm_http_grant grant_of(const struct hm_http_permissions *permissions,
                                     const char *token)
{
    struct hm_http_grant grant = {HM_HTTP_PUBLIC, ""};
    (void)hm_http_permissions_find(permissions, hm_bytes_of_text(token), &grant);
    return grant;
}

TEST(test_the_token_file_is_parsed)
{
    struct hm_buf error = {0};
    struct hm_http_permissions *permissions = hm_http_permissions_read(
        hm_bytes_of_text("# who may do what\n\n" READER " read # the monitoring\r\n  " ANNOUNCER
                         "\tannounce web\nadmin-0123456789abcdef admin"),
        &error);
    assert_non_null(permissions);
    assert_int_equal(grant_of(permissions, READER).right, HM_HTTP_READ);
    assert_string_equal(grant_of(permissions, READER).scope, "");
    assert_int_equal(grant_of(permissions, ANNOUNCER).right, HM_HTTP_ANNOUNCE);
    assert_string_equal(grant_of(permissions, ANNOUNCER).scope, "web");
    assert_int_equal(grant_of(permissions, ANNOUNCER).line, 4);
    assert_int_equal(grant_of(permissions, "admin-0123456789abcdef").right, HM_HTTP_ADMIN);
    assert_int_equal(grant_of(permissions, "").right, HM_HTTP_PUBLIC);
    assert_int_equal(grant_of(permissions, "reader-0123456789abcdeF").right, HM_HTTP_PUBLIC);
    assert_int_equal(grant_of(permissions, "reader-0123456789abcde").right, HM_HTTP_PUBLIC);
    hm_http_permissions_free(permissions);
}

/* Each error gives the position, and never includes the token. */
TEST(test_token_file_errors_give_the_position_but_not_the_token)
{
    static const struct {
        const char *text;
        const char *reply_text;
    } cases[] = {
        {"", "the file contains no token"},
        {"# nothing\n", "the file contains no token"},
        {"* write\n", "line 1: a token must consist of 16 to 255 letters"},
        {"\nshort read\n", "line 2: a token must consist of 16 to 255 letters"},
        {"secret-0123456789\"ab read\n", "line 1: a token must"},
        {"secret-0123456789ab\n",
         "line 1: the second field must be read, announce, write or admin"},
        {"secret-0123456789ab raed\n", "did you mean read?"},
        {"read secret-0123456789ab\n", "line 1: a token must"},
        {"# two scopes\nsecret-0123456789ab write a\n\nsecret-0123456789ab write b\n",
         "line 4: duplicate token, already on line 2"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct hm_buf error = {0};
        assert_null(hm_http_permissions_read(hm_bytes_of_text(cases[i].text), &error));
        hm_buf_append(&error, "", 1);
        assert_non_null(strstr((const char *)error.data, cases[i].reply_text));
        assert_null(strstr((const char *)error.data, "secret"));
        hm_buf_fini(&error);
    }
}

TEST(test_a_scope_covers_only_matching_names)
{
    struct hm_http_grant one = {HM_HTTP_ANNOUNCE, "web"};
    struct hm_http_grant some = {HM_HTTP_WRITE, "user:*"};
    struct hm_http_grant all = {HM_HTTP_ADMIN, ""};
    assert_true(hm_http_grant_covers(&one, "web"));
    assert_false(hm_http_grant_covers(&one, "web2"));
    assert_false(hm_http_grant_covers(&one, "we"));
    assert_false(hm_http_grant_covers(&one, NULL));
    assert_true(hm_http_grant_covers(&some, "user:ann"));
    assert_false(hm_http_grant_covers(&some, "use"));
    assert_true(hm_http_grant_covers(&all, "web"));
    assert_true(hm_http_grant_covers(&all, NULL));
    struct hm_buf error = {0};
    struct hm_http_permissions *permissions = hm_http_permissions_read(
        hm_bytes_of_text("scoped-0123456789ab announce  web* a.org *.b.org # c"), &error);
    struct hm_http_grant more = grant_of(permissions, "scoped-0123456789ab");
    assert_string_equal(more.scope, "web* a.org *.b.org");
    assert_true(hm_http_grant_covers(&more, "web2"));
    assert_false(hm_http_grant_covers(&more, "c"));
    hm_http_permissions_free(permissions);
    static const struct {
        const char *site;
        bool covered;
    } sites[] = {{"a.org", true},        {"x.b.org", true},  {"x.y.b.org", true}, {"b.org", false},
                 {"webmail.org", false}, {"x.a.org", false}, {"xb.org", false},   {"", false}};
    for (size_t i = 0; i < sizeof sites / sizeof *sites; i++) {
        assert_int_equal(hm_http_grant_covers_site(&more, sites[i].site), sites[i].covered);
    }
    assert_true(hm_http_grant_covers_site(&all, "a.org"));
    assert_false(hm_http_grant_covers_site(&one, "web.corp.internal"));
}

static void refuse_file(const char *path, const char *reply_text)
{
    struct hm_buf error = {0};
    assert_null(hm_http_permissions_load(path, NULL, &error));
    hm_buf_append(&error, "", 1);
    assert_non_null(strstr((const char *)error.data, path));
    assert_non_null(strstr((const char *)error.data, reply_text));
    hm_buf_fini(&error);
}

TEST(test_the_token_file_is_loaded_only_if_private)
{
    char path[] = "/tmp/hm-tokens-XXXXXX";
    int fd = mkstemp(path);
    struct hm_buf error = {0};
    assert_true(fd >= 0);
    assert_int_equal(write(fd, READER " read\n", strlen(READER " read\n")),
                     (ssize_t)strlen(READER " read\n"));
    struct hm_http_permissions *permissions = hm_http_permissions_load(path, NULL, &error);
    assert_non_null(permissions);
    hm_http_permissions_free(permissions);
    assert_int_equal(fchmod(fd, 0640), 0);
    refuse_file(path, "chmod 600");
    close(fd);
    unlink(path);
    refuse_file(path, "create the file with mode 0600");
    refuse_file("/tmp", "not a regular file");
}

/* A scoped token can register a service only at this machine's addresses, even if non-local
 * binds are enabled, as on load balancers. */
TEST(test_a_scoped_token_is_limited_to_local_addresses)
{
    int fd =
        unshare(CLONE_NEWNET) == 0 ? open("/proc/sys/net/ipv4/ip_nonlocal_bind", O_WRONLY) : -1;
    if (fd >= 0) { /* otherwise, the machine's own setting applies */
        assert_int_equal(write(fd, "1", 1), 1);
        close(fd);
    }
    assert_true(hm_http_is_local_address("127.0.0.1") && hm_http_is_local_address("0.0.0.0"));
    assert_true(hm_http_is_local_address("web") && hm_http_is_local_address("WEB.eu.example"));
    assert_false(hm_http_is_local_address("web.us.example") || hm_http_is_local_address("we"));
    assert_false(hm_http_is_local_address("198.51.100.1") ||
                 hm_http_is_local_address("169.254.169.254"));
    assert_false(hm_http_is_local_address("224.0.0.1") || hm_http_is_local_address("2001:db8::1"));
}
