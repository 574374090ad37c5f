/* Tests core/io: key files, routes, name resolution and notifications to the service manager. */
#include "core/io/disk/key_file.h"
#include "core/io/os/interface_addresses.h"
#include "core/io/os/process.h"
#include "core/io/os/resolver.h"
#include "core/io/os/socket.h"
#include "core/io/os/systemd_notify.h"
#include "core/io/os/unix_group.h"
#include "tests/unit/test.h"

#include <fcntl.h>
#include <netinet/in.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <sys/wait.h>
#include <unistd.h>

TEST(test_key_files_are_generated_and_validated)
{
    char directory[] = "/tmp/hm_test_key.XXXXXX";
    char path[64];
    char wanted[128];
    struct hm_key made = {{0}};
    struct hm_key got = {{0}};
    struct hm_buf error = {0};
    assert_non_null(mkdtemp(directory));
    snprintf(path, sizeof path, "%s/cluster.key", directory);
    assert_int_equal(hm_key_file_read(path, &got, &error), HM_NOT_FOUND);
    assert_int_equal(hm_key_file_generate(path, &made, &error), HM_OK);
    assert_int_equal(hm_key_file_generate(path, &got, &error), HM_EXISTS);
    assert_int_equal(hm_key_file_read(path, &got, &error), HM_OK);
    assert_memory_equal(&got, &made, sizeof got);
    assert_int_equal(chmod(path, 0604), 0);
    hm_buf_clear(&error);
    assert_int_equal(hm_key_file_read(path, &got, &error), HM_DENIED);
    hm_put_u8(&error, 0);
    snprintf(wanted, sizeof wanted, "chmod 0600 %s", path);
    assert_non_null(strstr((char *)error.data, wanted));
    hm_buf_clear(&error);
    assert_int_equal(chmod(path, 0400), 0);
    assert_int_equal(hm_key_file_read(path, &got, &error), HM_OK);
    assert_int_equal(error.size, 0);
    /* No group may read the key, not even the group of the control socket. */
    gid_t group;
    if (hm_group_find(&group)) {
        (void)!chown(path, (uid_t)-1, group);
    }
    assert_int_equal(chmod(path, 0640), 0);
    assert_int_equal(hm_key_file_read(path, &got, &error), HM_DENIED);
    hm_put_u8(&error, 0);
    assert_non_null(strstr((char *)error.data, wanted));
    assert_int_equal(chmod(path, 0600), 0);
    assert_int_equal(truncate(path, 60), 0);
    assert_int_equal(hm_key_file_read(path, &got, &error), HM_BAD_BYTES);
    assert_int_equal(hm_key_file_read(directory, &got, &error), HM_DENIED);
    hm_buf_fini(&error);
    unlink(path);
    rmdir(directory);
}

/* Another process of the same user, such as an nginx worker, cannot read the key from our
 * memory. */
TEST(test_other_processes_cannot_read_the_key_from_memory)
{
    int ready[2];
    char path[64];
    assert_int_equal(pipe(ready), 0);
    pid_t child = fork();
    if (child == 0) {
        if (geteuid() == 0 && setresuid(65534, 65534, 65534) != 0) {
            _exit(1);
        }
        (void)prctl(PR_SET_DUMPABLE, 1, 0, 0, 0); /* as nginx does */
        hm_process_hide_memory();
        _exit(write(ready[1], "", 1) != 1 || pause());
    }
    assert_int_equal(read(ready[0], path, 1), 1);
    pid_t other = fork();
    if (other == 0) {
        bool same = geteuid() != 0 || setresuid(65534, 65534, 65534) == 0;
        snprintf(path, sizeof path, "/proc/%d/mem", (int)child);
        _exit(!same || open(path, O_RDONLY | O_CLOEXEC) >= 0);
    }
    int status;
    assert_int_equal(waitpid(other, &status, 0), other);
    assert_int_equal(status, 0);
    kill(child, SIGKILL);
    assert_int_equal(waitpid(child, NULL, 0), child);
    close(ready[0]);
    close(ready[1]);
}

TEST(test_the_source_address_follows_the_route)
{
    struct hm_addr to;
    struct hm_addr source;
    assert_true(hm_addr_parse("127.0.0.1", 9610, &to));
    assert_true(hm_route_source(&to, &source));
    assert_true(hm_addr_is_loopback(&source));
    assert_int_equal(source.port, 0);
    assert_true(hm_addr_parse("127.77.0.3", 9610, &to));
    assert_true(hm_route_is_own(&to));
    assert_true(hm_addr_parse("192.0.2.1", 9610, &to));
    assert_false(hm_route_is_own(&to));
}

/* The address families of a node's sockets determine which of the machine's addresses it can
 * use. */
TEST(test_socket_families_limit_the_usable_addresses)
{
    int fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    assert_int_equal(hm_socket_family(fd), 4);
    close(fd);
    fd = socket(AF_INET6, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    for (int only = 0; fd >= 0 && only <= 1; only++) {
        assert_int_equal(setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &only, sizeof only), 0);
        assert_int_equal(hm_socket_family(fd), only ? 6 : 0);
    }
    if (fd >= 0) {
        close(fd);
    }
}

struct found {
    size_t calls;
    size_t failures;
    size_t count;
    struct hm_addr addrs[HM_RESOLVER_ADDRS_MAX];
};

static void on_done(void *context, const struct hm_addr *addrs, size_t count)
{
    struct found *found = context;
    found->calls++;
    found->count = count;
    if (count > 0) {
        memcpy(found->addrs, addrs, count * sizeof *addrs);
    }
}

static void on_failed(void *context, const char *host, const char *why)
{
    struct found *found = context;
    found->failures++;
    assert_string_equal(host, "no.such.name.invalid");
    assert_true(*why);
}

TEST(test_the_resolver_returns_each_address_once)
{
    uv_loop_t loop;
    struct found found = {0};
    const struct hm_resolver_events events = {&found, on_done, on_failed};
    const char *const names[] = {"127.0.0.9", "[::1]:7", "localhost:99", "127.0.0.9:9610",
                                 "no.such.name.invalid:5"};
    assert_int_equal(uv_loop_init(&loop), 0);
    const struct hm_addr self = {0};
    struct hm_resolver *resolver = hm_resolver_new(&loop, names, 5, 9610, &self, &events);
    for (size_t round = 1; round <= 2; round++) {
        hm_resolver_start(resolver);
        hm_resolver_start(resolver);
        assert_int_equal(found.calls, round - 1);
        uv_run(&loop, UV_RUN_DEFAULT);
        assert_int_equal(found.calls, round);
        assert_int_equal(found.failures, round);
    }
    assert_true(found.count >= 3); /* both literals once, localhost at least once */
    bool local = false;
    for (size_t i = 0; i < found.count; i++) {
        local |= hm_addr_is_loopback(&found.addrs[i]) && found.addrs[i].port == 99;
    }
    assert_true(local);
    hm_resolver_start(resolver);
    hm_resolver_free(resolver);
    uv_run(&loop, UV_RUN_DEFAULT);
    assert_int_equal(found.calls, 2);

    /* For a node that is not on loopback, a loopback name resolves to the node's own address. */
    const struct hm_addr own = {.family = 4, .ip = {10, 0, 0, 1}};
    resolver = hm_resolver_new(&loop, names, 1, 9610, &own, &events);
    hm_resolver_start(resolver);
    uv_run(&loop, UV_RUN_DEFAULT);
    assert_int_equal(found.count, 1);
    assert_true(hm_addr_same_ip(&found.addrs[0], &own) && found.addrs[0].port == 9610);
    hm_resolver_free(resolver);
    uv_run(&loop, UV_RUN_DEFAULT);
    assert_int_equal(uv_loop_close(&loop), 0);
}

TEST(test_systemd_notifications_reach_the_socket)
{
    char directory[] = "/tmp/hm_test_notify.XXXXXX";
    char path[64];
    char got[32] = {0};
    struct sockaddr_un name = {.sun_family = AF_UNIX};
    unsetenv("NOTIFY_SOCKET");
    assert_false(hm_systemd_notify("READY=1"));
    assert_non_null(mkdtemp(directory));
    snprintf(path, sizeof path, "%s/notify", directory);
    memcpy(name.sun_path, path, strlen(path));
    setenv("NOTIFY_SOCKET", path, 1);
    assert_false(hm_systemd_notify("READY=1"));
    int fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    assert_int_equal(bind(fd, (struct sockaddr *)&name, sizeof name), 0);
    assert_true(hm_systemd_notify("READY=1"));
    assert_int_equal(recv(fd, got, sizeof got - 1, 0), 7);
    assert_string_equal(got, "READY=1");
    close(fd);
    unlink(path);
    rmdir(directory);
    unsetenv("NOTIFY_SOCKET");
}
