/* Tests the limits of `hivemind store backup` against a faulty or compromised store node. The file
 * replaces the functions of the command line, the clock, and the size of the disk. */
#include "modules/roles/store/backup/backup_directory.h"
#include "modules/roles/store/backup/dump_backup.h"
#include "modules/roles/store/backup/dump_file.h"
#include "modules/roles/store/messages.h"
#include "tests/unit/test.h"

#include <hivemind/command.h>

#include <fcntl.h>
#include <ftw.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <time.h>
#include <unistd.h>

static constexpr uint64_t GIB = UINT64_C(1) << 30;
static constexpr time_t DAY_S = 86'400;

/* A dataset's name decides its behavior: "broken" fails after its first page, "endless*" has no
 * last page, and any other dataset has `row_count` rows. */
struct hm_cli {
    char directory[32];
    const char *datasets; /* separated by spaces; null: no member has the store role */
    unsigned row_count;
    struct hm_buf body;
    struct hm_arena arena;
};

static time_t elapsed_s;
static uint64_t free_bytes;

int __wrap_clock_gettime(clockid_t, struct timespec *now);
int __wrap_clock_gettime(clockid_t, struct timespec *now)
{
    *now = (struct timespec){.tv_sec = 1 + elapsed_s};
    return 0;
}

int fstatvfs(int, struct statvfs *disk)
{
    *disk = (struct statvfs){.f_frsize = 1, .f_bavail = free_bytes};
    return 0;
}

int hm_cli_try_request(struct hm_cli *cli, uint32_t, const void *, size_t, uint32_t,
                       struct hm_cli_reply *reply)
{
    struct hm_bytes rest = hm_bytes_of_text(cli->datasets ? cli->datasets : "");
    hm_buf_set(&cli->body, hm_bytes_of_text("[{}"));
    for (struct hm_bytes name; (name = hm_text_word(&rest)).size;) {
        hm_buf_printf(&cli->body, ",{\"dataset\":\"%.*s\"}", HM_TEXT(name));
    }
    hm_buf_append_text(&cli->body, "]");
    *reply = (struct hm_cli_reply){.status = cli->datasets ? HM_OK : HM_UNREACHABLE,
                                   .reason = "",
                                   .body = cli->body.data,
                                   .size = cli->body.size};
    return 0;
}

int hm_cli_request(struct hm_cli *cli, uint32_t, const void *body, size_t size, uint32_t,
                   struct hm_cli_reply *reply)
{
    struct hm_store_message message;
    assert_int_equal(
        hm_store_decode((struct hm_bytes){body, size}, HM_KIND_store_read, &cli->arena, &message),
        HM_OK);
    const struct hm_store_read *read = &message.store_read;
    const bool is_broken = hm_name_is(&read->dataset, "broken");
    const bool is_endless = strncmp(read->dataset.text, "endless", 7) == 0;
    if (is_broken && read->after.size) {
        return 1;
    }
    if (is_endless) {
        elapsed_s += 20;
    }
    hm_buf_set(&cli->body, hm_bytes_of_text("{\"rows\":["));
    for (unsigned i = 0; i < cli->row_count && !is_endless; i++) {
        hm_buf_printf(&cli->body, "%s{\"key\":\"%u\",\"row\":{\"n\":%u}}", i ? "," : "", i, i);
    }
    hm_buf_printf(&cli->body, "],\"more\":%s}", is_broken || is_endless ? "true" : "false");
    *reply = (struct hm_cli_reply){.reason = "", .body = cli->body.data, .size = cli->body.size};
    return 0;
}

const char *hm_cli_arg(const struct hm_cli *cli, size_t)
{
    return cli->directory;
}
int hm_cli_error(const struct hm_cli *, enum hm_status status, const char *, ...)
{
    return hm_status_exit_code(status);
}
int hm_cli_usage_error(const struct hm_cli *, const char *, ...)
{
    return 2;
}
void hm_cli_print(struct hm_cli *, const char *, ...)
{
}
void hm_cli_cell(struct hm_cli *, const char *, ...)
{
}
void hm_cli_json_object(struct hm_cli *, const char *)
{
}
void hm_cli_json_array(struct hm_cli *, const char *)
{
}
void hm_cli_json_close(struct hm_cli *)
{
}
void hm_cli_json_text(struct hm_cli *, const char *, const void *, size_t)
{
}
void hm_cli_json_number(struct hm_cli *, const char *, uint64_t)
{
}
bool hm_cli_json_value(struct hm_cli *, const char *, const void *, size_t)
{
    return true;
}

static struct hm_cli make_cli(void)
{
    struct hm_cli cli = {.directory = "/tmp/hivemind-dumps-XXXXXX"};
    assert_non_null(mkdtemp(cli.directory));
    elapsed_s = 0;
    free_bytes = 2 * GIB;
    return cli;
}

static int remove_entry(const char *path, const struct stat *, int, struct FTW *)
{
    return remove(path);
}

static void cli_fini(struct hm_cli *cli)
{
    (void)nftw(cli->directory, remove_entry, 4, FTW_DEPTH | FTW_PHYS);
    hm_buf_fini(&cli->body);
    hm_arena_fini(&cli->arena);
}

static int back_up(struct hm_cli *cli, const char *datasets, unsigned row_count)
{
    cli->datasets = datasets;
    cli->row_count = row_count;
    return hm_store_run_backup(cli);
}

static const char *locate(struct hm_cli *cli, const char *file)
{
    return hm_backup_path(&cli->arena, "%s/%s", cli->directory, file);
}

/* Returns -1 if the file is not a valid dump. */
static int count_lines(struct hm_cli *cli, const char *file)
{
    HM_LOCAL(hm_dump, dump);
    HM_LOCAL(hm_buf, line);
    if (hm_dump_open(&dump, locate(cli, file))) {
        return -1;
    }
    int count = 0;
    while (hm_dump_read_line(&dump, &line)) {
        count++;
    }
    return count;
}

static void set_age(struct hm_cli *cli, const char *file, time_t days)
{
    const struct timespec then = {.tv_sec = time(nullptr) - days * DAY_S};
    assert_int_equal(utimensat(AT_FDCWD, locate(cli, file), (struct timespec[]){then, then}, 0), 0);
}

TEST(test_a_failed_dataset_keeps_every_previous_dump)
{
    HM_AUTO(cli_fini) struct hm_cli cli = make_cli();
    assert_int_equal(back_up(&cli, "blog dropped ../path", 3), 0);
    assert_int_equal(count_lines(&cli, "path.gz"), -1);
    assert_int_equal(
        hm_backup_copy_file(locate(&cli, "store/blog.gz"), locate(&cli, "store/broken.gz")), 0);
    set_age(&cli, "store/dropped.gz", 9);
    assert_int_equal(back_up(&cli, "broken shop", 4), 1);
    assert_int_equal(count_lines(&cli, "store/broken.gz"), 3);
    assert_int_equal(count_lines(&cli, "store/shop.gz"), 4);
    assert_int_not_equal(access(locate(&cli, "store/broken.gz.new"), F_OK), 0);
    assert_int_equal(back_up(&cli, nullptr, 0), 0);
    assert_int_equal(count_lines(&cli, "store/dropped.gz"), 3);

    set_age(&cli, "store/blog.gz", 7);
    assert_int_equal(back_up(&cli, "shop", 4), 0);
    assert_int_equal(count_lines(&cli, "store/dropped.gz"), -1);
    assert_int_equal(count_lines(&cli, "store/blog.gz"), 3);
}

TEST(test_a_much_larger_dump_is_kept_for_a_week)
{
    HM_AUTO(cli_fini) struct hm_cli cli = make_cli();
    assert_int_equal(back_up(&cli, "blog", 1000), 0);
    set_age(&cli, "store/blog.gz", 30); /* the replica was offline */
    static const unsigned nights[] = {0, 0, 100, 0};
    HM_EACH(nights, HM_COUNT(nights), row_count) {
        assert_int_equal(back_up(&cli, "blog", *row_count), 0);
        assert_int_equal(count_lines(&cli, "store/blog.gz"), *row_count);
        assert_int_equal(count_lines(&cli, "store/before/blog.gz"), 1000);
    }
    set_age(&cli, "store/before/blog.gz", 9);
    assert_int_equal(back_up(&cli, "blog", 0), 0);
    assert_int_equal(count_lines(&cli, "store/before/blog.gz"), -1);
}

TEST(test_endless_datasets_share_six_hours)
{
    HM_AUTO(cli_fini) struct hm_cli cli = make_cli();
    assert_int_equal(back_up(&cli, "endless1 endless2 shop", 3), 1);
    assert_int_equal(count_lines(&cli, "store/shop.gz"), 3);
    assert_int_equal(count_lines(&cli, "store/endless1.gz"), -1);

    HM_LOCAL(hm_buf, names);
    for (unsigned i = 0; i < 40; i++) {
        hm_buf_printf(&names, "endless%u ", i);
    }
    elapsed_s = 0;
    assert_int_equal(back_up(&cli, hm_buf_text(&names), 0), 1);
    assert_true(elapsed_s > 5 * 3600 && elapsed_s < 6 * 3600 + 60);
}

TEST(test_a_dump_leaves_one_gib_free)
{
    HM_AUTO(cli_fini) struct hm_cli cli = make_cli();
    free_bytes = GIB + 200;
    assert_int_equal(back_up(&cli, "blog", 3), 0);
    assert_int_equal(back_up(&cli, "blog", 1000), 1);
    assert_int_equal(count_lines(&cli, "store/blog.gz"), 3);
}

TEST(test_a_truncated_dump_is_invalid)
{
    HM_AUTO(cli_fini) struct hm_cli cli = make_cli();
    struct stat about;
    assert_int_equal(back_up(&cli, "blog", 10), 0);
    assert_int_equal(stat(locate(&cli, "store/blog.gz"), &about), 0);
    for (off_t size = about.st_size; size-- > 0;) {
        assert_int_equal(truncate(locate(&cli, "store/blog.gz"), size), 0);
        assert_int_equal(count_lines(&cli, "store/blog.gz"), -1);
    }
}
