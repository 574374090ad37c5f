/* `hivemind control backup`: writes a backup of the control plane to a file, or checks one. */
#include "core/io/machine/generated_file.h"
#include "modules/roles/control/backup_restore/backup_reader.h"
#include "modules/roles/control/commands.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

/* A node reports after 5 s that it finds no leader; wait a little longer. */
#define LEADER_MS 6000u

enum { KEY_CHECK = 0x400, KEY_LOCAL = 'l' };

static const struct argp_option options[] = {
    {"check", KEY_CHECK, NULL, 0,
     "Verify and describe the existing backup FILE instead of writing a backup"},
    {"local", KEY_LOCAL, NULL, 0,
     "Back up this node's copy of the data, which may be out of date. Works without quorum. Only "
     "logs that this node does not store are fetched from other nodes"},
    {0},
};

/* ---- the file ---- */

struct output {
    const char *file;
    bool standard;
    int fd;
    struct hm_buf temporary; /* path of the temporary file, FILE.tmp */
};

static const char *way_out(int why)
{
    switch (why) {
    case ENOENT:
        return ". Create the directory first";
    case EACCES:
    case EPERM:
    case EROFS:
        return ". Choose a directory that this user can write to";
    case ENOSPC:
    case EDQUOT:
    case EFBIG:
        return ". Choose a file system with enough free space";
    default:
        return "";
    }
}

static int file_failed(struct output *output)
{
    int why = errno;
    hm_print_error("cannot write %s: %s%s",
                   output->standard ? "standard output" : hm_buf_text(&output->temporary),
                   strerror(why), output->standard ? "" : way_out(why));
    return EXIT_FAILED;
}

/* True for a regular file or a new one. The final rename would replace a device such as /dev/null,
 * or a link. */
static bool is_replaceable(const char *file)
{
    struct stat existing;
    return lstat(file, &existing) != 0 || S_ISREG(existing.st_mode);
}

static int open_output(struct output *output)
{
    output->standard = strcmp(output->file, "-") == 0;
    output->fd = STDOUT_FILENO;
    if (output->standard) {
        return EXIT_OK;
    }
    if (!is_replaceable(output->file)) {
        output->fd = -1;
        hm_print_error("cannot write the backup: %s exists and is not a regular file. Specify a "
                       "different FILE, or - for standard output",
                       output->file);
        return EXIT_FAILED;
    }
    hm_buf_printf(&output->temporary, "%s.tmp", output->file);
    /* An interrupted backup may have left the file with another mode. */
    unlink(hm_buf_text(&output->temporary));
    output->fd = open(hm_buf_text(&output->temporary),
                      O_WRONLY | O_CREAT | O_EXCL | O_NOFOLLOW | O_CLOEXEC, 0600);
    return output->fd < 0 ? file_failed(output) : EXIT_OK;
}

/* Renames the temporary file if `code` is EXIT_OK, and otherwise removes it. Returns the new
 * exit code. */
static int close_output(struct output *output, int code)
{
    if (output->standard || output->fd < 0) {
        return code;
    }
    if (code == EXIT_OK &&
        (fsync(output->fd) != 0 || rename(hm_buf_text(&output->temporary), output->file) != 0 ||
         !hm_file_sync_name(output->file))) {
        code = file_failed(output);
    }
    if (code != EXIT_OK) {
        unlink(hm_buf_text(&output->temporary));
    }
    close(output->fd);
    return code;
}

/* ---- the backup ---- */

struct backup_job {
    struct hm_invocation *invocation;
    struct output output;
    struct hm_backup_writer writer;
    struct hm_buf bytes;
    uint64_t index; /* index of the last event */
};

/* Requests the next piece from the node, and writes it. */
static int copy_piece(struct backup_job *making)
{
    struct hm_message reply;
    const struct hm_backup_piece *piece = &reply.backup_piece;
    struct hm_message query = {.kind = HM_MSG_backup_query, .backup_query = making->writer.next};
    bool begins = making->writer.bytes == 0;
    int code = hm_client_request(&making->invocation->client, &query, LEADER_MS,
                                 HM_MSG_backup_piece, &reply);
    if (code != EXIT_OK) {
        return code;
    }
    if (hm_backup_write(&making->writer, piece, &making->bytes) != HM_OK) {
        hm_print_error(
            "cannot write the backup: the node sent invalid data. Check that the node runs "
            "the same version as this command");
        return EXIT_FAILED;
    }
    if (begins) {
        making->index = piece->about.index;
        code = open_output(&making->output);
    }
    if (code == EXIT_OK && !hm_file_append(making->output.fd, hm_buf_view(&making->bytes))) {
        code = file_failed(&making->output);
    }
    hm_buf_clear(&making->bytes);
    return code;
}

static void print_done(const struct backup_job *making)
{
    const struct hm_backup_head *head = &making->writer.head;
    char cluster[17];
    snprintf(cluster, sizeof cluster, "%016llx", (unsigned long long)head->cluster);
    if (!making->invocation->options.json) {
        printf("backup of cluster %s (epoch %llu, event %llu): %u logs, %llu bytes written to %s\n",
               cluster, (unsigned long long)head->epoch, (unsigned long long)making->index,
               making->writer.log_count, (unsigned long long)making->writer.bytes,
               making->output.file);
        return;
    }
    hm_json_print(json_pack(
        "{s:s, s:I, s:I, s:I, s:I, s:o*}", "cluster", cluster, "epoch", (json_int_t)head->epoch,
        "index", (json_int_t)making->index, "logs", (json_int_t)making->writer.log_count, "bytes",
        (json_int_t)making->writer.bytes, "file", json_string(making->output.file)));
}

static int make_backup(struct backup_job *making)
{
    int code = EXIT_OK;
    making->writer.next.local = hm_invocation_option(making->invocation, KEY_LOCAL) != NULL;
    while (code == EXIT_OK && !making->writer.is_complete) {
        code = copy_piece(making);
    }
    code = close_output(&making->output, code);
    if (code == EXIT_OK && !making->output.standard) {
        print_done(making);
    }
    return code;
}

static int check_backup(const struct hm_invocation *invocation)
{
    HM_LOCAL(hm_backup_check, found);
    int code = hm_backup_reader_load(invocation->words[0], false, &found);
    if (code != EXIT_OK) {
        return code;
    }
    if (invocation->options.json) {
        hm_json_print(hm_backup_reader_json(&found));
    } else {
        hm_backup_reader_print(&found);
    }
    return EXIT_OK;
}

static int run_backup(struct hm_invocation *invocation)
{
    const char *file = invocation->words[0];
    if (hm_invocation_option(invocation, KEY_CHECK)) {
        return check_backup(invocation);
    }
    if (strcmp(file, "-") == 0 && isatty(STDOUT_FILENO)) {
        hm_print_error(
            "cannot write a backup to a terminal. Specify a FILE, or redirect the output");
        return EXIT_USAGE;
    }
    struct backup_job making = {.invocation = invocation, .output = {.file = file, .fd = -1}};
    int code = make_backup(&making);
    hm_buf_fini(&making.bytes);
    hm_buf_fini(&making.output.temporary);
    return code;
}

const struct hm_command hm_command_control_backup = {
    .name = "backup",
    .words = "FILE",
    .help = "save the committed data of the control plane to a file",
    .doc =
        "Write the committed data of the control plane to FILE (- for standard output): members, "
        "records, the retained entries of all named logs, and the logs of roles.\vYou can run the "
        "command on any control node; it fetches logs that it does not store from other nodes. The "
        "backup includes everything that was committed before the command started. It is written "
        "to FILE.tmp (mode 0600), synced, and renamed to FILE. The backup does not contain the "
        "cluster key. To restore it, run `hivemind control restore`.",
    .local_option = KEY_CHECK,
    .example = "/var/backups/hivemind/control.backup",
    .options = options,
    .run = run_backup,
};
