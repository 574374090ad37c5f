/* The file `machine` of a backup: damage, hostile members, and where members are written. */
#include "core/base/hash.h"
#include "core/io/machine/program.h"
#include "core/io/os/text_file.h"
#include "modules/commands/setup/backup/archive_installer.h"
#include "tests/unit/test.h"

#include <grp.h>
#include <pwd.h>
#include <sodium.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <tar.h>
#include <unistd.h>

constexpr size_t BLOCK_BYTES = 512;

static const struct hm_key cluster_key = {.bytes = {1}};

struct sample {
    struct hm_buf tar;
    struct hm_buf file;
    struct hm_buf cause;
    struct hm_machine_link link; /* an empty path: none */
    struct hm_machine_archive archive;
};

static void sample_fini(struct sample *sample)
{
    hm_machine_archive_fini(&sample->archive);
    hm_buf_fini(&sample->tar);
    hm_buf_fini(&sample->file);
    hm_buf_fini(&sample->cause);
}

int set_up_all(void **)
{
    return sodium_init() < 0;
}

static uint8_t *add_zeros(struct sample *sample, size_t size)
{
    const size_t padded = (size + BLOCK_BYTES - 1) / BLOCK_BYTES * BLOCK_BYTES;
    return memset(hm_buf_extend(&sample->tar, padded), 0, padded);
}

static void add_header(struct sample *sample, char type, const char *name, const char *size)
{
    uint8_t *header = add_zeros(sample, BLOCK_BYTES);
    memcpy(header, name, strnlen(name, 100));
    memcpy(header + 100, "0006754", 8);
    memcpy(header + 124, size, strnlen(size, 12));
    memset(header + 148, ' ', 8);
    header[156] = (uint8_t)type;
    memcpy(header + 257, "ustar  ", 8);
    memcpy(header + 265, "alice", 6);
    memcpy(header + 297, "staff", 6);
    const size_t sum = HM_SUM(header, BLOCK_BYTES, byte, *byte);
    (void)snprintf((char *)header + 148, 7, "%06o", (unsigned)sum & 0777777u);
}

static void add_member(struct sample *sample, char type, const char *name, const char *content)
{
    char size[24];
    const struct hm_bytes bytes = hm_bytes_of_text(content);
    (void)snprintf(size, sizeof size, "%011zo", bytes.size);
    add_header(sample, type, name, size);
    memcpy(add_zeros(sample, bytes.size), bytes.data, bytes.size);
}

static void seal_sample(struct sample *sample)
{
    (void)add_zeros(sample, 2 * BLOCK_BYTES);
    const struct hm_machine_payload payload = {.nginx_directory = hm_bytes_of_text("/etc/nginx"),
                                               .links = &sample->link,
                                               .links_count = sample->link.path.size > 0,
                                               .tar = hm_buf_view(&sample->tar)};
    hm_machine_archive_seal((struct hm_machine_header){.cluster = 7, .name = hm_name_of("srv-1")},
                            &payload, &cluster_key, &sample->file);
}

static enum hm_status open_file(struct sample *sample, size_t size, const struct hm_key *key)
{
    hm_machine_archive_fini(&sample->archive);
    hm_buf_clear(&sample->cause);
    const enum hm_status status = hm_machine_archive_read_header(
        (struct hm_bytes){sample->file.data, size}, &sample->archive, &sample->cause);
    return status == HM_OK ? hm_machine_archive_open(&sample->archive, key, &sample->cause)
                           : status;
}

static enum hm_status open_sample(struct sample *sample)
{
    seal_sample(sample);
    return open_file(sample, sample->file.size, &cluster_key);
}

static void assert_refused(struct sample *sample, const char *cause)
{
    assert_int_equal(open_sample(sample), HM_DAMAGED);
    assert_int_equal(sample->archive.member_count, 0);
    if (!strstr(hm_buf_text(&sample->cause), cause)) {
        fail_msg("expected '%s' in '%s'", cause, hm_buf_text(&sample->cause));
    }
}

/* ---- the file ---- */

TEST(members_get_their_areas_and_lose_special_bits)
{
    HM_LOCAL(sample, sample);
    add_member(&sample, REGTYPE, "etc/nginx/hivemind.d/a.conf", "deny all;");
    add_member(&sample, REGTYPE, "etc/nginx/hivemind.dump", "");
    add_member(&sample, 'L', "././@LongLink", "etc/hivemind/tokens");
    add_member(&sample, REGTYPE, "ignored", "a secret token");
    add_member(&sample, DIRTYPE, "etc/hivemind/", "");
    assert_int_equal(open_sample(&sample), HM_OK);
    assert_null(memmem(sample.file.data, sample.file.size, "secret", 6));
    assert_null(memmem(sample.file.data, sample.file.size, "tokens", 6));

    const struct hm_machine_archive *archive = &sample.archive;
    const struct hm_machine_member *tokens =
        hm_machine_archive_find(archive, HM_MACHINE_CONFIGURATION, "tokens");
    assert_true(tokens && hm_text_is(tokens->content, "a secret token") && tokens->mode == 0754);
    assert_true(archive->members[0].is_directory && archive->header.cluster == 7);
    assert_non_null(hm_machine_archive_find(archive, HM_MACHINE_NGINX_INCLUDES, "a.conf"));
    assert_non_null(hm_machine_archive_find(archive, HM_MACHINE_NGINX, "hivemind.dump"));
}

TEST(every_truncation_and_every_changed_byte_is_refused)
{
    HM_LOCAL(sample, sample);
    seal_sample(&sample);
    for (size_t at = 0; at < sample.file.size; at++) {
        assert_int_equal(open_file(&sample, at, &cluster_key), HM_DAMAGED);
        assert_non_null(strstr(hm_buf_text(&sample.cause), "truncated"));
        sample.file.data[at] ^= 1;
        const enum hm_status status = open_file(&sample, sample.file.size, &cluster_key);
        assert_true(status == HM_DAMAGED || status == HM_WRONG_FEATURE);
        sample.file.data[at] ^= 1;
    }
}

TEST(the_header_is_authenticated)
{
    HM_LOCAL(sample, sample);
    seal_sample(&sample);
    *(uint8_t *)memmem(sample.file.data, sample.file.size, "srv-1", 5) = 'x';
    sample.file.size -= sizeof(uint32_t);
    hm_put_u32(&sample.file, hm_crc32c(0, hm_buf_view(&sample.file)));
    assert_int_equal(open_file(&sample, sample.file.size, &cluster_key), HM_DAMAGED);
    assert_non_null(strstr(hm_buf_text(&sample.cause), "modified"));
}

TEST(either_key_of_a_rotation_opens_the_file)
{
    HM_LOCAL(sample, sample);
    seal_sample(&sample);
    assert_int_equal(open_file(&sample, sample.file.size, &(struct hm_key){.bytes = {2}}),
                     HM_UNSEALED);
    assert_int_equal(
        open_file(&sample, sample.file.size, &(struct hm_key){.bytes = {2}, .second = {1}}), HM_OK);
}

/* ---- hostile members ---- */

TEST(hostile_names_are_refused)
{
    static const char *const invalid[] = {"",
                                          "/etc/hivemind/a",
                                          "../etc/hivemind/a",
                                          "etc/hivemind/../shadow",
                                          "etc/hivemind/..",
                                          "etc/hivemind/./a",
                                          "etc/hivemind//a",
                                          "etc/hivemind/a/",
                                          "etc/nginx/hivemind.d/../nginx.conf",
                                          "etc/hivemind/a\nb",
                                          "etc/hivemind/\033[2J",
                                          "etc/hivemind/\xff"};
    static const char *const foreign[] = {"etc/shadow",
                                          "etc/hivemind",
                                          "etc/hivemind.old/a",
                                          "etc/nginx/hivemind.d",
                                          "etc/hivemind/cluster.key",
                                          "etc/hivemind/cluster.key.old"};
    HM_EACH(invalid, HM_COUNT(invalid), name) {
        HM_LOCAL(sample, sample);
        add_member(&sample, REGTYPE, *name, "x");
        assert_refused(&sample, "invalid name");
    }
    HM_EACH(foreign, HM_COUNT(foreign), name) {
        HM_LOCAL(sample, sample);
        add_member(&sample, REGTYPE, *name, "x");
        assert_refused(&sample, "does not belong");
    }
    HM_LOCAL(sample, sample);
    add_member(&sample, 'L', "././@LongLink", "etc/hivemind/../shadow");
    add_member(&sample, REGTYPE, "etc/hivemind/a", "x");
    assert_refused(&sample, "invalid name");
}

TEST(links_devices_and_extensions_are_refused)
{
    static const char types[] = {LNKTYPE, SYMTYPE, CHRTYPE, BLKTYPE, FIFOTYPE, 'S', 'K', 'x', 'g'};
    HM_EACH(types, HM_COUNT(types), type) {
        HM_LOCAL(sample, sample);
        add_member(&sample, REGTYPE, "etc/hivemind/hivemind.yaml", "x");
        add_member(&sample, *type, "etc/hivemind/a", "");
        assert_refused(&sample, "neither a regular file nor a directory");
    }
}

TEST(hostile_sizes_are_refused)
{
    static const char *const sizes[] = {"777777777777", "00000002001", "-1", "\x80\x01", "", "19"};
    HM_EACH(sizes, HM_COUNT(sizes), size) {
        HM_LOCAL(sample, sample);
        add_header(&sample, REGTYPE, "etc/hivemind/a", *size);
        assert_refused(&sample, "invalid size");
    }
    HM_LOCAL(sample, sample);
    add_header(&sample, REGTYPE, "etc/hivemind/a", "00100000001");
    (void)add_zeros(&sample, HM_MACHINE_MEMBER_BYTES_MAX + 1);
    assert_refused(&sample, "larger than 16 MiB");
}

TEST(conflicting_and_hidden_members_are_refused)
{
    static const char *const second_names[] = {"etc/hivemind/a", "etc/hivemind/a/b/c"};
    HM_EACH(second_names, HM_COUNT(second_names), name) {
        HM_LOCAL(sample, sample);
        add_member(&sample, REGTYPE, "etc/hivemind/a", "x");
        add_member(&sample, REGTYPE, "etc/hivemind/a.b", "x");
        add_member(&sample, REGTYPE, *name, "y");
        assert_refused(&sample, "conflicts");
    }
    HM_LOCAL(sample, sample);
    (void)add_zeros(&sample, 2 * BLOCK_BYTES);
    add_member(&sample, REGTYPE, "etc/hivemind/a", "x");
    assert_refused(&sample, "header is invalid");
}

TEST(the_copy_of_a_protected_target_stays_protected)
{
    static const struct {
        const char *group;
        unsigned mode;
    } cases[] = {{"", 0700}, {"staff", 0750}, {"hivemind", 0740}};
    HM_EACH(cases, HM_COUNT(cases), one) {
        HM_LOCAL(sample, sample);
        sample.link = (struct hm_machine_link){hm_bytes_of_text("/etc/hivemind/a"),
                                               hm_bytes_of_text("/root/a"), true,
                                               hm_bytes_of_text(one->group)};
        add_member(&sample, REGTYPE, "etc/hivemind/a", "x");
        assert_int_equal(open_sample(&sample), HM_OK);
        assert_int_equal(sample.archive.members[0].mode, one->mode);
        assert_string_equal(sample.archive.members[0].group, *one->group ? one->group : "staff");
    }
}

/* ---- writing ---- */

static int enter_directory(void **state)
{
    *state = hm_copy_text("/tmp/machine-archive-XXXXXX");
    return !mkdtemp(*state) || chdir(*state) != 0;
}

static int remove_directory(void **state)
{
    HM_AUTO_FREE char *directory = *state;
    return chdir("/") != 0 ||
           !hm_program_succeeds((const char *const[]){"rm", "-rf", directory, nullptr}, 60'000);
}

/* Without `content`, installs a directory. */
static enum hm_status install(const char *directory, const char *relative, const char *content,
                              uint16_t mode)
{
    HM_LOCAL(hm_buf, error);
    /* The next lookup overwrites these names. */
    HM_AUTO_FREE char *user = hm_copy_text(getpwuid(geteuid())->pw_name);
    HM_AUTO_FREE char *group = hm_copy_text(getgrgid(getegid())->gr_name);
    const struct hm_machine_member member = {.user = user,
                                             .group = group,
                                             .content = hm_bytes_of_text(content ? content : ""),
                                             .mode = mode,
                                             .is_directory = !content};
    return hm_archive_install(&member, directory, relative, &error);
}

static mode_t read_mode(const char *path)
{
    struct stat about;
    assert_int_equal(stat(path, &about), 0);
    return about.st_mode & 07777;
}

TEST(an_installation_overwrites_nothing_and_only_restricts_directories, enter_directory,
     remove_directory)
{
    HM_LOCAL(hm_buf, content);
    assert_int_equal(install(*test_state, "a/b", "first", 0640), HM_OK);
    assert_int_equal(install(*test_state, "a/b", "second", 0666), HM_EXISTS);
    assert_true(hm_text_read("a/b", &content) && hm_text_is(hm_buf_view(&content), "first"));
    assert_int_equal(read_mode("a/b"), 0640);
    assert_int_equal(install(*test_state, "a", nullptr, 0777), HM_EXISTS);
    assert_int_equal(read_mode("a"), 0755);
    assert_int_equal(install(*test_state, "a", nullptr, 0750), HM_EXISTS);
    assert_int_equal(read_mode("a"), 0750);
}

TEST(an_installation_follows_no_link, enter_directory, remove_directory)
{
    assert_int_equal(mkdir("outside", 0700), 0);
    assert_int_equal(symlink("outside", "directory"), 0);
    assert_int_equal(symlink("outside/a", "file"), 0);
    assert_int_equal(symlink("outside/b", ".other.new"), 0);
    assert_int_equal(install(*test_state, "directory/a", "x", 0644), HM_IO);
    assert_int_equal(install(*test_state, "directory", nullptr, 0700), HM_IO);
    assert_int_equal(install(*test_state, "file", "x", 0644), HM_EXISTS);
    assert_int_equal(install(*test_state, "other", "x", 0644), HM_OK);
    assert_int_equal(rmdir("outside"), 0); /* still empty */
}
