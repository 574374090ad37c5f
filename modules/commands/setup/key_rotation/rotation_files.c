#include "modules/commands/setup/key_rotation/rotation_files.h"

#include "core/io/disk/disk.h"
#include "core/io/disk/key_file.h"
#include "core/io/machine/generated_file.h"
#include "core/io/os/text_file.h"
#include "core/node/node.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define CLUSTER_KEY_FILE "cluster.key"

static void wipe_text(struct hm_buf *text)
{
    hm_wipe(text->data, text->size);
    hm_buf_fini(text);
}

/* ---- the new keys ---- */

static bool load_new_root(struct hm_rotation *rotation, struct hm_buf *error)
{
    HM_LOCAL(hm_buf, path);
    const struct hm_roots roots = hm_roots_of(&rotation->new_key);
    hm_buf_printf(&path, "%s/" HM_NODE_ROOT_KEY_FILE, rotation->directory);
    if (access(hm_buf_text(&path), F_OK) != 0) {
        return true;
    }
    if (hm_key_file_read_root(hm_buf_text(&path), &rotation->new_root, error) != HM_OK) {
        return false;
    }
    if (!hm_roots_include(&roots, &rotation->new_root)) {
        hm_buf_printf(error,
                      "%s does not belong to the " CLUSTER_KEY_FILE " beside it. Use the files of "
                      "one `hivemind keygen --cluster DIR` call. Only control nodes need root.key",
                      hm_buf_text(&path));
        return false;
    }
    return true;
}

bool hm_rotation_load(struct hm_rotation *rotation, const char *directory, struct hm_buf *error)
{
    HM_LOCAL(hm_buf, path);
    HM_LOCAL(hm_buf, message); /* may also receive a warning */
    rotation->directory = directory;
    hm_buf_printf(&path, "%s/" CLUSTER_KEY_FILE, directory);
    if (hm_key_file_read(hm_buf_text(&path), &rotation->new_key, &message) != HM_OK) {
        hm_buf_append_text(error, hm_buf_text(&message));
        return false;
    }
    if (!hm_key_has_root(&rotation->new_key) || hm_key_second_id(&rotation->new_key) != 0) {
        hm_buf_printf(error,
                      "%s is not a new cluster key. Use the unchanged file that `hivemind keygen "
                      "--cluster DIR` writes",
                      hm_buf_text(&path));
        return false;
    }
    return load_new_root(rotation, error);
}

void hm_rotation_fini(struct hm_rotation *rotation)
{
    hm_wipe(rotation, sizeof *rotation);
}

/* ---- cluster key files ---- */

/* Compares the first lines of two keys. */
static bool is_same_key(const struct hm_key *a, const struct hm_key *b)
{
    return memcmp(a->bytes, b->bytes, sizeof a->bytes) == 0 &&
           memcmp(a->root, b->root, sizeof a->root) == 0;
}

/* Unlike a node, accepts any mode, because nginx also permits a file that its group can read. */
static bool read_key_file(const char *path, struct hm_key *out, struct hm_buf *error)
{
    HM_AUTO(wipe_text) struct hm_buf text = {0};
    if (!hm_text_read(path, &text)) {
        hm_buf_printf(error, "cannot read the key file %s: %s%s", path, strerror(errno),
                      errno == EACCES ? ". Run this command as root" : "");
        return false;
    }
    if (hm_key_parse(hm_buf_view(&text), out) != HM_OK || !hm_key_has_root(out)) {
        hm_buf_printf(error, "%s is not a cluster key file. Copy the file from another machine",
                      path);
        return false;
    }
    return true;
}

static bool record_old_key(struct hm_rotation *rotation, const struct hm_key *key, const char *path,
                           struct hm_buf *error)
{
    if (rotation->has_old_key && !is_same_key(&rotation->old_key, key)) {
        hm_buf_printf(error,
                      "%s has the key %08x, but another file has the key %08x, so this machine may "
                      "belong to two clusters. Select one node with --config",
                      path, hm_key_id(key), hm_key_id(&rotation->old_key));
        return false;
    }
    rotation->old_key = *key;
    rotation->has_old_key = true;
    return true;
}

bool hm_rotation_read_stage(struct hm_rotation *rotation, const char *key_file,
                            enum hm_rotation_stage *out, struct hm_buf *error)
{
    HM_AUTO(hm_key_wipe) struct hm_key first = {0};
    HM_AUTO(hm_key_wipe) struct hm_key second = {0};
    if (!read_key_file(key_file, &first, error)) {
        return false;
    }
    bool has_second = hm_key_second(&first, &second) && !is_same_key(&first, &second);
    if (is_same_key(&first, &rotation->new_key)) {
        *out = has_second ? HM_STAGE_USED : HM_STAGE_FINISHED;
        return !has_second || record_old_key(rotation, &second, key_file, error);
    }
    if (has_second && !is_same_key(&second, &rotation->new_key)) {
        hm_buf_printf(error,
                      "another rotation is in progress: %s has the keys %08x and %08x, but %s has "
                      "the key %08x. Finish that rotation with its directory or, if its keys were "
                      "added by mistake, remove them with `hivemind rotate-keys undo %s`",
                      key_file, hm_key_id(&first), hm_key_id(&second), rotation->directory,
                      hm_key_id(&rotation->new_key), rotation->directory);
        return false;
    }
    *out = has_second ? HM_STAGE_ADDED : HM_STAGE_OLD;
    return record_old_key(rotation, &first, key_file, error);
}

bool hm_rotation_select_added_key(struct hm_rotation *rotation,
                                  const struct hm_key_readers *readers, struct hm_buf *error)
{
    HM_AUTO(hm_key_wipe) struct hm_key added = rotation->new_key;
    HM_EACH(readers->items, readers->count, reader) {
        HM_AUTO(hm_key_wipe) struct hm_key first = {0};
        HM_AUTO(hm_key_wipe) struct hm_key second = {0};
        if (!read_key_file(reader->key_file, &first, error)) {
            return false;
        }
        if (is_same_key(&first, &rotation->new_key)) {
            hm_buf_printf(error,
                          "%s has already reached round `use` with these keys, and only round "
                          "`add` can be undone. See `hivemind help cluster-key`",
                          reader->key_file);
            return false;
        }
        if (hm_key_second(&first, &second) && !is_same_key(&first, &second)) {
            added = second;
        }
    }
    rotation->new_key = added;
    hm_root_key_fini(&rotation->new_root);
    return true;
}

/* Replaces the existing file at an absolute path. */
static bool replace_file(const char *path, const char *text, struct hm_buf *error)
{
    struct stat about;
    if (stat(path, &about) != 0) {
        hm_buf_printf(error, "cannot write %s: %s", path, strerror(errno));
        return false;
    }
    const struct hm_file_owner owner = {about.st_uid, about.st_gid, about.st_mode & 0777};
    return hm_file_write(path, hm_bytes_of_text(text), &owner, true, error) == HM_OK;
}

bool hm_rotation_write_stage(struct hm_rotation *rotation, const char *key_file,
                             enum hm_rotation_stage stage, bool *has_changed, struct hm_buf *error)
{
    enum hm_rotation_stage current;
    if (!hm_rotation_read_stage(rotation, key_file, &current, error)) {
        return false;
    }
    *has_changed = !hm_rotation_has_reached(current, stage);
    if (!*has_changed) {
        return true;
    }
    HM_ASSERT(rotation->has_old_key);
    char text[2 * HM_KEY_TEXT_BYTES];
    bool is_new_first = stage >= HM_STAGE_USED;
    hm_key_format(is_new_first ? &rotation->new_key : &rotation->old_key, text);
    if (stage == HM_STAGE_ADDED || stage == HM_STAGE_USED) {
        hm_key_format(is_new_first ? &rotation->old_key : &rotation->new_key, text + strlen(text));
    }
    bool is_written = replace_file(key_file, text, error);
    hm_wipe(text, sizeof text);
    return is_written;
}

/* ---- root keys ----
 * The node's user owns the data directory, so root follows no link that this user can create. */

/* Reads the root key with which the control node starts. `out` stays unset on failure. */
static void read_current_root(const struct hm_key_reader *control, struct hm_root_key *out)
{
    HM_AUTO(wipe_text) struct hm_buf text = {0};
    bool is_read = *control->root_key_file
                       ? hm_text_read(control->root_key_file, &text)
                       : hm_text_read_in(control->data_dir, HM_NODE_ROOT_KEY_FILE, &text);
    if (!is_read || hm_root_key_parse(hm_buf_view(&text), out) != HM_OK) {
        hm_root_key_fini(out);
    }
}

static bool is_root_of(const struct hm_root_key *root, const struct hm_key *key)
{
    return hm_root_key_is_set(root) && memcmp(root->public_key, key->root, sizeof key->root) == 0;
}

bool hm_rotation_has_new_root(const struct hm_rotation *rotation,
                              const struct hm_key_reader *control)
{
    HM_LOCAL(hm_root_key, root);
    read_current_root(control, &root);
    return is_root_of(&root, &rotation->new_key);
}

/* Writes a private file unless it exists, and then wipes `text`. */
static bool save_secret(const char *directory, const char *file, char *text, bool *is_new,
                        struct hm_buf *error)
{
    HM_LOCAL(hm_buf, path);
    const struct hm_file_owner owner = {geteuid(), getegid(), 0600};
    hm_buf_printf(&path, "%s/%s", directory, file);
    bool is_saved = access(hm_buf_text(&path), F_OK) == 0;
    if (!is_saved) {
        *is_new = true;
        is_saved =
            hm_file_write(hm_buf_text(&path), hm_bytes_of_text(text), &owner, true, error) == HM_OK;
    }
    hm_wipe(text, strlen(text));
    return is_saved;
}

bool hm_rotation_save_old_keys(const struct hm_rotation *rotation,
                               const struct hm_key_reader *control, struct hm_buf *saved_in,
                               struct hm_buf *error)
{
    HM_LOCAL(hm_buf, directory);
    HM_LOCAL(hm_root_key, root);
    char text[HM_KEY_TEXT_BYTES];
    bool is_new = false;
    if (!rotation->has_old_key) {
        return true;
    }
    hm_buf_printf(&directory, "%s/previous-%08x", rotation->directory,
                  hm_key_id(&rotation->old_key));
    hm_key_format(&rotation->old_key, text);
    bool is_saved = save_secret(hm_buf_text(&directory), CLUSTER_KEY_FILE, text, &is_new, error);
    read_current_root(control, &root);
    if (is_saved && is_root_of(&root, &rotation->old_key)) {
        hm_root_key_format(&root, text);
        is_saved =
            save_secret(hm_buf_text(&directory), HM_NODE_ROOT_KEY_FILE, text, &is_new, error);
    }
    if (is_saved && is_new) {
        hm_buf_append_text(saved_in, hm_buf_text(&directory));
    }
    return is_saved;
}

/* With `control.root_key`, only replaces an existing file, which the daily backup reads. */
static bool write_to_data_directory(const struct hm_key_reader *control, const char *text,
                                    struct hm_buf *error)
{
    HM_LOCAL(hm_buf, path);
    HM_LOCAL(hm_buf, ignored);
    struct stat about;
    HM_AUTO_CLOSE int fd = hm_disk_open(AT_FDCWD, control->data_dir, true);
    bool has_file = fd >= 0 &&
                    fstatat(fd, HM_NODE_ROOT_KEY_FILE, &about, AT_SYMLINK_NOFOLLOW) == 0 &&
                    S_ISREG(about.st_mode);
    if (!has_file && *control->root_key_file) {
        return true;
    }
    if (fd < 0 || (!has_file && fstat(fd, &about) != 0)) {
        hm_buf_printf(error, "cannot open the data directory %s: %s", control->data_dir,
                      strerror(errno));
        return false;
    }
    const struct hm_file_owner owner = {about.st_uid, about.st_gid,
                                        has_file ? about.st_mode & 0777 : 0600};
    hm_buf_printf(&path, "/proc/self/fd/%d/" HM_NODE_ROOT_KEY_FILE, fd);
    enum hm_status status =
        hm_file_write(hm_buf_text(&path), hm_bytes_of_text(text), &owner, true, &ignored);
    if (status != HM_OK) {
        hm_buf_printf(error, "cannot write %s/" HM_NODE_ROOT_KEY_FILE ": %s", control->data_dir,
                      hm_status_text(status));
    }
    return status == HM_OK;
}

bool hm_rotation_install_root(const struct hm_rotation *rotation,
                              const struct hm_key_reader *control, struct hm_buf *error)
{
    char text[HM_ROOT_KEY_TEXT_BYTES];
    HM_ASSERT(hm_root_key_is_set(&rotation->new_root));
    hm_root_key_format(&rotation->new_root, text);
    /* The file that hm_rotation_has_new_root reads comes last, so a repeated round writes both. */
    bool is_written =
        write_to_data_directory(control, text, error) &&
        (!*control->root_key_file || replace_file(control->root_key_file, text, error));
    hm_wipe(text, sizeof text);
    return is_written;
}
