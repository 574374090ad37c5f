/* Tests the runner for role commands. A hung command blocks later commands for at most an hour. */
#include "core/base/bytes.h"
#include "tests/unit/test.h"
#include <hivemind/module.h>

#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

/* A fake node with one watch, which becomes ready when the command exits. */
static struct {
    hm_ms now;
    struct pollfd end; /* of the command */
    void (*ready)(void *user, int events);
    void *user;
} node;

static struct hm_module_watch *watch(void *context, int fd, int events,
                                     void (*ready)(void *user, int events), void *user)
{
    (void)context, (void)events;
    node.end = (struct pollfd){fd, POLLIN, 0};
    node.ready = ready;
    node.user = user;
    return (struct hm_module_watch *)&node;
}

static void unwatch(struct hm_module_watch *watched)
{
    (void)watched;
}

const struct hm_module_io *hm_module_io(const struct hm_module_ctx *ctx)
{
    static const struct hm_module_io io = {.watch = watch, .unwatch = unwatch};
    (void)ctx;
    return &io;
}

hm_ms hm_module_now(const struct hm_module_ctx *ctx)
{
    (void)ctx;
    return node.now;
}

void hm_module_log(struct hm_module_ctx *ctx, enum hm_log_level level, const char *event,
                   const char *format, ...)
{
    (void)ctx, (void)level, (void)event, (void)format;
}

void hm_module_status_field(struct hm_module_ctx *ctx, const char *key, const char *format, ...)
{
    (void)ctx, (void)key, (void)format;
}

/* Creates a program that exits after 20 s. Its child also inherits the descriptor `reported`. */
static void write_program(char path[], int reported)
{
    int fd = mkstemp(path);
    assert_true(dprintf(fd, "#!/bin/sh\nsleep 20 & echo >&%d\nwait\n", reported) > 0);
    fchmod(fd, 0700);
    close(fd);
}

TEST(test_a_hanging_command_is_killed)
{
    char path[] = "/tmp/hivemind-XXXXXX", byte;
    int ends[2];
    struct hm_module_runner *runner = hm_module_runner_new(NULL, 1, 2);
    assert_int_equal(pipe(ends), 0);
    write_program(path, ends[1]);
    const struct hm_module_command hangs = {.path = path};
    assert_int_equal(hm_module_runner_run(runner, &hangs), HM_OK);
    /* Under qemu-user, posix_spawn returns before the child has created its process group. */
    close(ends[1]);
    assert_int_equal(read(ends[0], &byte, 1), 1);
    close(ends[0]);
    node.now = 3599000;
    assert_int_equal(hm_module_runner_run(runner, &(struct hm_module_command){.path = "/bin/true"}),
                     HM_OK);
    node.ready(node.user, HM_WATCH_READ);
    assert_int_equal(hm_module_runner_failures(runner), 0);
    node.now = 3600000;
    assert_int_equal(hm_module_runner_run(runner, &(struct hm_module_command){.path = "/bin/true"}),
                     HM_OK);
    assert_int_equal(poll(&node.end, 1, 10000), 1);
    node.ready(node.user, HM_WATCH_READ);
    assert_int_equal(hm_module_runner_failures(runner), 1);
    hm_module_runner_free(runner);
    unlink(path);
}

TEST(test_freeing_the_runner_ends_its_commands)
{
    char path[] = "/tmp/hivemind-XXXXXX", byte;
    int ends[2];
    struct hm_module_runner *runner = hm_module_runner_new(NULL, 1, 1);
    assert_int_equal(pipe(ends), 0);
    write_program(path, ends[1]);
    assert_int_equal(hm_module_runner_run(runner, &(struct hm_module_command){.path = path}),
                     HM_OK);
    close(ends[1]);
    assert_int_equal(read(ends[0], &byte, 1), 1);
    hm_module_runner_free(runner);
    /* All processes have exited. */
    assert_int_equal(poll(&(struct pollfd){ends[0], POLLIN, 0}, 1, 10000), 1);
    close(ends[0]);
    unlink(path);
}
