/* Tests the disk adapter on a real directory: durable data is recovered, and errors are
 * reported. */
#include "core/base/memory.h"
#include "core/io/disk/disk.h"
#include "tests/unit/test.h"

#include <errno.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

/* A directory, a loop, and what was reported. */
struct world {
    char directory[64];
    uv_loop_t loop;
    struct hm_disk *disk;
    struct hm_disk_times times;
    size_t reported;
    uint64_t numbers[16];
    enum hm_status statuses[16];
};

static void on_done(void *context, uint64_t number, enum hm_status status)
{
    struct world *world = context;
    assert_true(world->reported < 16);
    world->numbers[world->reported] = number;
    world->statuses[world->reported++] = status;
}

static void world_init(struct world *world, bool memory)
{
    memset(world, 0, sizeof *world);
    snprintf(world->directory, sizeof world->directory, "/tmp/hm_test_disk.XXXXXX");
    assert_non_null(mkdtemp(world->directory));
    assert_int_equal(uv_loop_init(&world->loop), 0);
    world->disk =
        hm_disk_new(&world->loop, memory ? NULL : world->directory, &world->times, on_done, world);
}

/* Number of sync calls. The functions below override the C library's in order to count them. */
static _Atomic size_t sync_count; /* atomic because the disk has a thread */

int fsync(int fd)
{
    sync_count++;
    return (int)syscall(SYS_fsync, fd);
}

static void clean(const char *directory)
{
    struct hm_disk_file *files;
    size_t count;
    struct hm_buf error = {0};
    char path[160];
    assert_int_equal(hm_disk_load(directory, &files, &count, &error), HM_OK);
    for (size_t i = 0; i < count; i++) {
        snprintf(path, sizeof path, "%s/%s", directory, files[i].name);
        unlink(path);
        snprintf(path, sizeof path, "%s/%s" HM_DISK_SPARE_SUFFIX, directory, files[i].name);
        unlink(path);
    }
    snprintf(path, sizeof path, "%s/%s", directory, HM_DISK_LOCK_FILE);
    unlink(path);
    snprintf(path, sizeof path, "%s/%s", directory, HM_DISK_RESERVE_FILE);
    unlink(path);
    hm_disk_files_free(files, count);
    assert_int_equal(rmdir(directory), 0);
}

static void world_fini(struct world *world)
{
    hm_disk_free(world->disk);
    uv_run(&world->loop, UV_RUN_DEFAULT);
    assert_int_equal(uv_loop_close(&world->loop), 0);
    clean(world->directory);
}

static void wait_for(struct world *world, size_t reported)
{
    while (world->reported < reported) {
        uv_run(&world->loop, UV_RUN_ONCE);
    }
}

static struct hm_disk_op op(enum hm_disk_op_kind kind, const char *file, const char *text,
                            uint64_t at, uint64_t size)
{
    struct hm_disk_op made = {.kind = kind, .offset = at, .size = size};
    snprintf(made.file, sizeof made.file, "%s", file);
    made.bytes = hm_bytes_of_text(text);
    return made;
}

static bool holds(const struct world *world, const char *name, const char *text, size_t size)
{
    struct hm_disk_file *files;
    size_t count;
    struct hm_buf error = {0};
    bool found = false;
    assert_int_equal(hm_disk_load(world->directory, &files, &count, &error), HM_OK);
    for (size_t i = 0; i < count; i++) {
        found |= strcmp(files[i].name, name) == 0 && files[i].content.size == size &&
                 memcmp(files[i].content.data, text, size) == 0;
    }
    hm_disk_files_free(files, count);
    return found;
}

/* A small file reuses its predecessor's space, so it can be written even on a full disk. */
TEST(test_small_files_need_no_new_space)
{
    struct world world;
    char path[160];
    struct stat first;
    struct stat third;
    world_init(&world, false);
    static const char *const contents[] = {"first", "the second", "3rd"};
    for (size_t i = 0; i < 3; i++) {
        struct hm_disk_op replacement = op(HM_DISK_REPLACE, "state", contents[i], 0, 0);
        hm_disk_submit(world.disk, &replacement, 1, i + 1);
        wait_for(&world, i + 1);
        assert_int_equal(world.statuses[i], HM_OK);
        assert_true(holds(&world, "state", contents[i], strlen(contents[i])));
        snprintf(path, sizeof path, "%s/state", world.directory);
        assert_int_equal(stat(path, i == 0 ? &first : &third), 0);
    }
    assert_int_equal(first.st_ino, third.st_ino);
    world_fini(&world);
}

TEST(test_operations_run_in_order)
{
    struct world world;
    world_init(&world, false);
    char text[] = "abc"; /* the data is copied, so the caller may reuse it */
    struct hm_disk_op first[] = {
        op(HM_DISK_ALLOCATE, "segment", "", 0, 20),
        op(HM_DISK_WRITE, "segment", text, 3, 0),
        op(HM_DISK_WRITE, "segment", "Z", 4, 0),
        op(HM_DISK_SYNC, "segment", "", 0, 0),
    };
    struct hm_disk_op second[] = {
        op(HM_DISK_REPLACE, "state", "old", 0, 0),
        op(HM_DISK_REPLACE, "state", "replaced", 0, 0),
        op(HM_DISK_REMOVE, "never there", "", 0, 0),
    };
    hm_disk_submit(world.disk, first, 4, 1);
    hm_disk_submit(world.disk, second, 3, 2);
    memset(text, 'x', sizeof text - 1);
    wait_for(&world, 2);
    assert_int_equal(world.numbers[0], 1);
    assert_int_equal(world.numbers[1], 2);
    assert_int_equal(world.statuses[0], HM_OK);
    assert_int_equal(world.statuses[1], HM_OK);
    assert_true(holds(&world, "segment", "\0\0\0aZc\0\0\0\0\0\0\0\0\0\0\0\0\0\0", 20));
    assert_true(holds(&world, "state", "replaced", 8));
    struct hm_disk_op third[] = {op(HM_DISK_REMOVE, "segment", "", 0, 0)};
    hm_disk_submit(world.disk, third, 1, 3);
    wait_for(&world, 3);
    assert_false(holds(&world, "segment", "\0\0\0aZc\0\0\0\0\0\0\0\0\0\0\0\0\0\0", 20));
    world_fini(&world);
}

static struct hm_disk_op rename_op(const char *file, const char *to)
{
    struct hm_disk_op made = op(HM_DISK_RENAME, file, "", 0, 0);
    snprintf(made.to, sizeof made.to, "%s", to);
    return made;
}

/* A write goes to the file that has the name at that moment. */
TEST(test_writes_follow_a_rename)
{
    struct world world;
    world_init(&world, false);
    struct hm_disk_op ops[] = {
        op(HM_DISK_ALLOCATE, "b", "", 0, 3),
        op(HM_DISK_WRITE, "b", "bbb", 0, 0),
        op(HM_DISK_ALLOCATE, "a", "", 0, 4),
        op(HM_DISK_WRITE, "a", "aaaa", 0, 0),
        op(HM_DISK_WRITE, "b", "B", 0, 0),
        op(HM_DISK_SYNC, "b", "", 0, 0),
        rename_op("a", "b"),
        op(HM_DISK_WRITE, "b", "ccc", 1, 0),
        op(HM_DISK_SYNC, "b", "", 0, 0),
        op(HM_DISK_ALLOCATE, "a", "", 0, 2),
        op(HM_DISK_WRITE, "a", "x", 1, 0),
        op(HM_DISK_SYNC, "a", "", 0, 0),
    };
    sync_count = 0;
    hm_disk_submit(world.disk, ops, sizeof ops / sizeof *ops, 1);
    wait_for(&world, 1);
    assert_int_equal(world.statuses[0], HM_OK);
    /* File and directory per allocation, plus the rename. */
    assert_int_equal(sync_count, 2 * 3 + 1);
    assert_true(holds(&world, "b", "accc", 4));
    assert_true(holds(&world, "a", "\0x", 2));
    struct hm_disk_op absent[] = {rename_op("absent", "a")};
    hm_disk_submit(world.disk, absent, 1, 2);
    wait_for(&world, 2);
    assert_int_equal(world.statuses[1], HM_IO);
    assert_true(holds(&world, "a", "\0x", 2));
    world_fini(&world);
}

TEST(test_operations_after_a_failure_fail_without_running)
{
    struct world world;
    world_init(&world, false);
    struct hm_disk_op make[] = {op(HM_DISK_ALLOCATE, "a", "", 0, 4)};
    struct hm_disk_op write[] = {op(HM_DISK_REPLACE, "b", "b", 0, 0)};
    hm_disk_submit(world.disk, make, 1, 1);
    hm_disk_submit(world.disk, make, 1, 2); /* the file already exists */
    hm_disk_submit(world.disk, write, 1, 3);
    wait_for(&world, 3);
    assert_int_equal(world.statuses[0], HM_OK);
    assert_int_equal(world.statuses[1], HM_EXISTS);
    assert_int_equal(world.statuses[2], HM_EXISTS);
    assert_false(holds(&world, "b", "b", 1));
    hm_disk_submit(world.disk, write, 1, 4); /* submitted after the failure was reported */
    struct hm_disk_op absent[] = {op(HM_DISK_WRITE, "absent", "b", 0, 0)};
    hm_disk_submit(world.disk, absent, 1, 5);
    wait_for(&world, 5);
    assert_int_equal(world.statuses[3], HM_OK);
    assert_int_equal(world.statuses[4], HM_IO);
    assert_true(holds(&world, "b", "b", 1));
    world_fini(&world);
}

TEST(test_a_failed_allocation_reports_no_space)
{
    struct world world;
    world_init(&world, false);
    /* Larger than any file system allows for a file. */
    struct hm_disk_op huge[] = {op(HM_DISK_ALLOCATE, "huge", "", 0, UINT64_C(1) << 62)};
    hm_disk_submit(world.disk, huge, 1, 1);
    wait_for(&world, 1);
    assert_int_equal(world.statuses[0], HM_NO_SPACE);
    assert_false(holds(&world, "huge", "", 0));
    world_fini(&world);
}

/* Simulates a disk that other programs have filled, except for the reserve. */
static const char *_Atomic full_disk;

static off_t reserve_bytes(const char *directory)
{
    char path[160];
    struct stat about;
    snprintf(path, sizeof path, "%s/%s", directory, HM_DISK_RESERVE_FILE);
    return stat(path, &about) == 0 ? about.st_size : -1;
}

ssize_t pwrite(int fd, const void *data, size_t size, off_t at)
{
    if (full_disk && reserve_bytes(full_disk) == 16 << 20) {
        errno = ENOSPC;
        return -1;
    }
    return (ssize_t)syscall(SYS_pwrite64, fd, data, size, at);
}

/* Writes a log file, and stores the operations in `log`. The last two operations can rewrite it. */
static void begin_log(struct world *world, struct hm_disk_op log[3])
{
    world_init(world, false);
    log[0] = op(HM_DISK_ALLOCATE, "log", "", 0, 10);
    log[1] = op(HM_DISK_WRITE, "log", "entry", 0, 0);
    log[2] = op(HM_DISK_SYNC, "log", "", 0, 0);
    hm_disk_submit(world->disk, log, 3, 1);
    wait_for(world, 1);
}

TEST(test_the_log_has_a_reserve)
{
    struct world world;
    struct hm_disk_op log[3];
    begin_log(&world, log);
    assert_int_equal(reserve_bytes(world.directory), 16 << 20);
    assert_int_equal(world.times.reserve_used, 0);
    full_disk = world.directory;
    log[1].offset = 5;
    hm_disk_submit(world.disk, log + 1, 2, 2);
    wait_for(&world, 2);
    full_disk = NULL;
    assert_int_equal(world.statuses[1], HM_OK);
    assert_in_range(reserve_bytes(world.directory), 12 << 20, (16 << 20) - 1);
    assert_int_equal(world.times.reserve_used, (16 << 20) - reserve_bytes(world.directory));
    assert_true(holds(&world, "log", "entryentry", 10));
    world_fini(&world);
}

/* Releasing the reserve would not help. */
TEST(test_a_snapshot_that_does_not_fit_leaves_the_reserve)
{
    struct world world;
    static char snapshot[20 << 20];
    world_init(&world, false);
    struct hm_disk_op log[] = {op(HM_DISK_ALLOCATE, "log", "", 0, 10),
                               op(HM_DISK_SYNC, "log", "", 0, 0)};
    hm_disk_submit(world.disk, log, 2, 1);
    wait_for(&world, 1);
    struct hm_disk_op replace = op(HM_DISK_REPLACE, "snapshot", "", 0, 0);
    replace.bytes = (struct hm_bytes){(uint8_t *)snapshot, sizeof snapshot};
    full_disk = world.directory;
    hm_disk_submit(world.disk, &replace, 1, 2);
    wait_for(&world, 2);
    full_disk = NULL;
    assert_int_equal(world.statuses[1], HM_NO_SPACE);
    assert_int_equal(reserve_bytes(world.directory), 16 << 20);
    world_fini(&world);
}

static _Atomic int sync_fails_with;
static _Atomic unsigned sync_delay_us; /* if not 0, a sync only advances the clock by this time */
static _Atomic uint64_t clock_offset_ns;

/* Overrides the clock of libuv, with which the disk measures syncs. */
uint64_t uv_hrtime(void)
{
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return (uint64_t)now.tv_sec * 1000000000 + (uint64_t)now.tv_nsec + clock_offset_ns;
}

int fdatasync(int fd)
{
    if (sync_delay_us) {
        clock_offset_ns += (uint64_t)sync_delay_us * 1000;
        return 0;
    }
    errno = atomic_exchange(&sync_fails_with, 0);
    return errno ? -1 : (int)syscall(SYS_fdatasync, fd);
}

/* The kernel has dropped the dirty pages, so a second sync would falsely succeed. */
TEST(test_a_failed_sync_is_not_repeated)
{
    struct world world;
    struct hm_disk_op log[3];
    begin_log(&world, log);
    sync_fails_with = ENOSPC;
    hm_disk_submit(world.disk, log + 1, 2, 2);
    wait_for(&world, 2);
    assert_int_equal(world.statuses[1], HM_NO_SPACE);
    assert_in_range(reserve_bytes(world.directory), 12 << 20, (16 << 20) - 1);
    world_fini(&world);
}

TEST(test_memory_mode_completes_operations_asynchronously)
{
    struct world world;
    world_init(&world, true);
    struct hm_disk_op write[] = {op(HM_DISK_WRITE, "nothing", "b", 0, 0)};
    hm_disk_submit(world.disk, write, 1, 7);
    hm_disk_submit(world.disk, write, 1, 8);
    assert_int_equal(world.reported, 0); /* never from within submit */
    wait_for(&world, 2);
    assert_int_equal(world.numbers[0], 7);
    assert_int_equal(world.statuses[1], HM_OK);
    world_fini(&world);
}

TEST(test_freeing_completes_queued_operations)
{
    struct world world;
    world_init(&world, false);
    struct hm_disk_op write[] = {op(HM_DISK_REPLACE, "last", "words", 0, 0)};
    hm_disk_submit(world.disk, write, 1, 1);
    hm_disk_free(world.disk);
    world.disk = NULL;
    assert_int_equal(world.reported, 0);
    assert_true(holds(&world, "last", "words", 5));
    world_fini(&world);
}

/* The errno with which the flock override below fails; 0: it succeeds. */
static int lock_fails_with;
int flock(int fd, int how)
{
    errno = lock_fails_with;
    return lock_fails_with ? -1 : (int)syscall(SYS_flock, fd, how);
}

TEST(test_the_directory_lock_is_exclusive_and_leftovers_are_removed)
{
    struct world world;
    char below[100];
    char path[160];
    char wanted[300];
    struct hm_buf error = {0};
    struct hm_disk_file *files;
    size_t count;
    int lock;
    int second;
    world_init(&world, true);
    snprintf(below, sizeof below, "%s/made/here", world.directory);
    assert_int_equal(hm_disk_lock(below, &lock, &error), HM_OK);
    assert_int_equal(hm_disk_lock(below, &second, &error), HM_BUSY);
    hm_put_u8(&error, 0);
    snprintf(wanted, sizeof wanted,
             "another hivemind process (pid %d) is using %s; stop that process, or use a different "
             "data directory (`data_dir`, or `state` in nginx)",
             (int)getpid(), below);
    assert_string_equal((char *)error.data, wanted);
    close(lock);
    hm_buf_clear(&error);
    lock_fails_with = ENOLCK;
    assert_int_equal(hm_disk_lock(below, &second, &error), HM_IO);
    lock_fails_with = 0;
    hm_put_u8(&error, 0);
    assert_non_null(strstr((char *)error.data, "does not support locks"));
    assert_int_equal(hm_disk_lock(below, &second, &error), HM_OK);
    close(second);
    snprintf(path, sizeof path, "%s/state.new", below);
    FILE *file = fopen(path, "w");
    assert_non_null(file);
    fclose(file);
    assert_int_equal(hm_disk_load(below, &files, &count, &error), HM_OK);
    assert_int_equal(count, 0);
    hm_disk_files_free(files, count);
    assert_int_not_equal(access(path, F_OK), 0);
    snprintf(path, sizeof path, "%s/none", below);
    hm_buf_clear(&error);
    assert_int_equal(hm_disk_load(path, &files, &count, &error), HM_IO);
    assert_true(error.size > 0);
    hm_buf_fini(&error);
    clean(below);
    snprintf(path, sizeof path, "%s/made", world.directory);
    assert_int_equal(rmdir(path), 0);
    world_fini(&world);
}

static const char *unreadable; /* a file in a bad sector of the disk */

int fstatat(int at, const char *name, struct stat *about, int flags)
{
    if (unreadable && strcmp(name, unreadable) == 0) {
        errno = EIO;
        return -1;
    }
    return (int)syscall(SYS_newfstatat, at, name, about, flags);
}

/* A node that overlooked one of its files would start from scratch. */
TEST(test_a_file_that_cannot_be_listed_is_an_error)
{
    struct world world;
    struct hm_buf error = {0};
    struct hm_disk_file *files;
    size_t count;
    world_init(&world, false);
    struct hm_disk_op write[] = {op(HM_DISK_REPLACE, "identity", "me", 0, 0)};
    hm_disk_submit(world.disk, write, 1, 1);
    wait_for(&world, 1);
    unreadable = "identity";
    assert_int_equal(hm_disk_load(world.directory, &files, &count, &error), HM_IO);
    unreadable = NULL;
    hm_put_u8(&error, 0);
    assert_non_null(strstr((char *)error.data, "Input/output error"));
    hm_buf_fini(&error);
    world_fini(&world);
}

TEST(test_a_dump_in_the_directory_is_not_read)
{
    struct world world;
    struct hm_buf error = {0};
    struct hm_disk_file *files;
    size_t count;
    char path[160];
    world_init(&world, true);
    snprintf(path, sizeof path, "%s/core.1234", world.directory);
    fclose(fopen(path, "w"));
    assert_int_equal(truncate(path, INT64_C(1) << 40), 0);
    assert_int_equal(hm_disk_load(world.directory, &files, &count, &error), HM_OK);
    assert_int_equal(count, 0);
    hm_disk_files_free(files, count);
    unlink(path);
    world_fini(&world);
}

static uid_t owner_of(const char *path)
{
    struct stat about;
    assert_int_equal(stat(path, &about), 0);
    return about.st_uid;
}

/* The owner of a directory may have moved a file of root there, or put a link in its place. */
TEST(test_root_changes_the_owner_of_node_files_only)
{
    enum { USER = 65534 };
    struct world world;
    struct hm_buf error = {0};
    char data[100], file[110], link[100];
    if (geteuid() != 0) {
        skip();
    }
    world_init(&world, true);
    snprintf(data, sizeof data, "%s/data", world.directory);
    snprintf(file, sizeof file, "%s/file", data);
    snprintf(link, sizeof link, "%s/link", world.directory);
    assert_int_equal(mkdir(data, 0700), 0);
    assert_int_equal(symlink("data", link), 0);
    fclose(fopen(file, "w"));
    assert_int_equal(chown(world.directory, USER, USER), 0);
    assert_int_equal(hm_disk_change_owner(link, USER, USER, &error), HM_IO);
    assert_int_equal(owner_of(data), 0);
    assert_int_equal(chown(data, USER, USER), 0);
    assert_int_equal(hm_disk_change_owner(data, USER, USER, &error), HM_OK);
    assert_int_equal(owner_of(file), 0);
    assert_int_equal(chown(world.directory, 0, 0), 0);
    assert_int_equal(chown(data, 0, 0), 0);
    assert_int_equal(hm_disk_change_owner(link, USER, USER, &error),
                     HM_OK); /* a link that root owns */
    assert_int_equal(owner_of(data), USER);
    assert_int_equal(owner_of(file), USER);
    hm_buf_fini(&error);
    unlink(link);
    clean(data);
    world_fini(&world);
}

/* A vote or an acknowledgement may rely on the data that was read. */
TEST(test_files_are_synced_before_they_are_read)
{
    struct world world;
    struct hm_disk_file *files;
    size_t count;
    struct hm_buf error = {0};
    char path[160];
    world_init(&world, false);
    for (int i = 0; i < 2; i++) {
        snprintf(path, sizeof path, "%s/journal-%d", world.directory, i);
        FILE *file = fopen(path, "w");
        assert_non_null(file);
        fprintf(file, "written by one that was killed then");
        fclose(file);
    }
    sync_count = 0;
    assert_int_equal(hm_disk_load(world.directory, &files, &count, &error), HM_OK);
    assert_int_equal(count, 2);
    assert_int_equal(sync_count, 1); /* the directory */
    for (size_t i = 0; i < 2; i++) {
        char text[8];
        const struct hm_disk_source *source = files[i].source;
        assert_int_equal(files[i].content.size, 35);
        assert_int_equal(
            source->read(source->context, files[i].name, (uint8_t *)text, sizeof text, &error),
            HM_OK);
        assert_memory_equal(text, "written ", sizeof text);
        assert_int_equal(sync_count, 2 + i);
    }
    snprintf(path, sizeof path, "%s/%s", world.directory, files[0].name);
    assert_int_equal(truncate(path, 3), 0);
    uint8_t content[35];
    assert_int_equal(files[0].source->read(files[0].source->context, files[0].name, content,
                                           sizeof content, &error),
                     HM_IO);
    hm_put_u8(&error, 0);
    assert_non_null(strstr((char *)error.data, files[0].name));
    assert_non_null(strstr((char *)error.data, world.directory));
    hm_buf_fini(&error);
    hm_disk_files_free(files, count);
    world_fini(&world);
}

static void run_syncs(struct world *world, size_t count, unsigned delay_us)
{
    const struct hm_disk_op operation = op(HM_DISK_SYNC, "log", "", 0, 0);
    sync_delay_us = delay_us;
    for (size_t i = 0; i < count; i++) {
        world->reported = 0;
        hm_disk_submit(world->disk, &operation, 1, i + 1);
        wait_for(world, 1);
        assert_int_equal(world->statuses[0], HM_OK);
    }
    sync_delay_us = 0;
}

TEST(test_median_follows_a_change_of_latency_within_a_few_syncs)
{
    const unsigned fast_us = 1;
    const unsigned slow_us = 1500000;
    const struct hm_disk_op allocation = op(HM_DISK_ALLOCATE, "log", "", 0, 4096);
    struct world world;
    world_init(&world, false);
    hm_disk_submit(world.disk, &allocation, 1, 1);
    wait_for(&world, 1);
    run_syncs(&world, 252, fast_us); /* the history wraps around during the slow syncs */
    run_syncs(&world, 1, slow_us);
    assert_true(world.times.p50_us < slow_us);
    run_syncs(&world, 7, slow_us);
    assert_true(world.times.p50_us >= slow_us);
    run_syncs(&world, 15, fast_us);
    assert_true(world.times.p50_us < slow_us);
    assert_true(world.times.p99_us >= slow_us);
    world_fini(&world);
}
