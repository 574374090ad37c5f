/* Tests the logger: each event takes one line regardless of its content. Also tests repeated
 * lines. */
#include "core/io/daemon/logger.h"
#include "core/io/os/journald.h"
#include "tests/unit/test.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

/* The log's output buffer, and a fake clock. */
struct world {
    struct hm_log log;
    struct hm_buf text;
    uint64_t now;
    bool full;
};

static bool on_write(void *context, struct hm_bytes line)
{
    struct world *world = context;
    if (!world->full) {
        hm_buf_append(&world->text, line.data, line.size);
    }
    return !world->full;
}

static uint64_t on_wall(void *context)
{
    return ((struct world *)context)->now;
}

static void world_init(struct world *world, enum hm_log_level level)
{
    memset(world, 0, sizeof *world);
    world->now = UINT64_C(1700000000123);
    hm_log_init(&world->log, level);
    world->log.write = on_write;
    world->log.wall_ms = on_wall;
    world->log.context = world;
    world->log.marks = false;
}

static void expect(struct world *world, const char *text)
{
    hm_put_u8(&world->text, 0);
    assert_string_equal((char *)world->text.data, text);
    hm_buf_clear(&world->text);
}

static void world_fini(struct world *world)
{
    hm_log_fini(&world->log);
    hm_buf_fini(&world->text);
}

TEST(test_lines_are_formatted_as_logfmt)
{
    struct world world;
    world_init(&world, HM_LOG_INFO);
    hm_log_event(&world.log, HM_LOG_INFO, "started", "%s", "");
    expect(&world, "ts=2023-11-14T22:13:20.123Z level=info msg=started\n");
    hm_log_event(&world.log, HM_LOG_ERROR, "it said \"no\"", "peer=%s n=%d", "10.0.0.1:9610", 4);
    expect(&world, "ts=2023-11-14T22:13:20.123Z level=error msg=\"it said \\\"no\\\"\" "
                   "peer=10.0.0.1:9610 n=4\n");
    hm_log_event(&world.log, HM_LOG_DEBUG, "suppressed", "%s", "");
    expect(&world, "");
    hm_log_line(&world.log, HM_LOG_WARN, hm_bytes_of_text("msg=\"a\nts=fake\x7f\""));
    expect(&world, "ts=2023-11-14T22:13:20.123Z level=warn msg=\"a\\x0ats=fake\\x7f\"\n");
    world_fini(&world);
}

TEST(test_repeated_lines_are_suppressed_and_counted)
{
    struct world world;
    world_init(&world, HM_LOG_INFO);
    for (int i = 0; i < 42; i++) {
        hm_log_event(&world.log, HM_LOG_INFO, "again", "%s", "");
    }
    expect(&world, "ts=2023-11-14T22:13:20.123Z level=info msg=again\n");
    world.now += 10000;
    hm_log_event(&world.log, HM_LOG_INFO, "again", "%s", "");
    expect(&world, "ts=2023-11-14T22:13:30.123Z level=info msg=again repeated=42\n");
    hm_log_event(&world.log, HM_LOG_INFO, "again", "%s", "");
    hm_log_event(&world.log, HM_LOG_INFO, "other", "%s", "");
    expect(&world, "ts=2023-11-14T22:13:30.123Z level=info msg=again repeated=1\n"
                   "ts=2023-11-14T22:13:30.123Z level=info msg=other\n");
    hm_log_event(&world.log, HM_LOG_INFO, "other", "%s", "");
    hm_log_flush(&world.log);
    hm_log_flush(&world.log);
    expect(&world, "ts=2023-11-14T22:13:30.123Z level=info msg=other repeated=1\n");
    world_fini(&world);
}

TEST(test_dropped_lines_are_counted)
{
    struct world world;
    world_init(&world, HM_LOG_INFO);
    world.full = true;
    hm_log_event(&world.log, HM_LOG_INFO, "one", "%s", "");
    hm_log_event(&world.log, HM_LOG_INFO, "two", "%s", "");
    expect(&world, "");
    world.full = false;
    hm_log_event(&world.log, HM_LOG_INFO, "three", "%s", "");
    expect(&world, "ts=2023-11-14T22:13:20.123Z level=warn msg=\"log lines lost\" lines=2 "
                   "reason=\"the log reader was too slow\"\n"
                   "ts=2023-11-14T22:13:20.123Z level=info msg=three\n");
    hm_log_event(&world.log, HM_LOG_INFO, "four", "%s", "");
    expect(&world, "ts=2023-11-14T22:13:20.123Z level=info msg=four\n");
    world_fini(&world);
}

/* Logging must not block if standard error is a full pipe. */
TEST(test_a_full_pipe_does_not_block_the_node)
{
    struct hm_log log;
    int ends[2];
    int before = dup(STDERR_FILENO);
    assert_int_equal(pipe(ends), 0);
    dup2(ends[1], STDERR_FILENO);
    hm_log_init(&log, HM_LOG_INFO);
    alarm(20);
    for (int i = 0; i < 5000; i++) {
        hm_log_event(&log, HM_LOG_INFO, "line", "n=%d", i);
    }
    alarm(0);
    dup2(before, STDERR_FILENO);
    assert_true(log.lost > 1000 && log.lost < 5000);
    hm_log_fini(&log);
    close(before);
    close(ends[0]);
    close(ends[1]);
}

/* systemd identifies the stream that its journal reads. */
TEST(test_the_journal_gets_priorities)
{
    char text[1024] = "";
    char stream[64];
    struct hm_log log;
    struct stat stat;
    FILE *file = tmpfile();
    int before = dup(STDERR_FILENO);
    dup2(fileno(file), STDERR_FILENO);
    assert_int_equal(fstat(STDERR_FILENO, &stat), 0);
    snprintf(stream, sizeof stream, "%llu:%llu", (unsigned long long)stat.st_dev,
             (unsigned long long)stat.st_ino);
    for (int reads = 0; reads < 2; reads++) {
        setenv("JOURNAL_STREAM", reads ? stream : "8:1", 1);
        hm_log_init(&log, HM_LOG_INFO);
        hm_log_event(&log, HM_LOG_INFO, "one", "%s", "");
        hm_log_event(&log, HM_LOG_WARN, "two", "%s", "");
        hm_log_fini(&log);
        hm_journald_log(HM_PRIORITY_ERROR, hm_bytes_of_text("a\nb\n"));
    }
    unsetenv("JOURNAL_STREAM");
    dup2(before, STDERR_FILENO);
    close(before);
    rewind(file);
    assert_true(fread(text, 1, sizeof text - 1, file) > 0);
    fclose(file);
    assert_memory_equal(text, "ts=", 3);
    assert_non_null(strstr(text, "msg=two\na\nb\n<6>ts="));
    assert_non_null(strstr(text, "msg=one\n<4>ts="));
    assert_non_null(strstr(text, "msg=two\n<3>a\n<3>b\n"));
}
