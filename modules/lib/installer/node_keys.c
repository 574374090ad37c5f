/* Steps that create the keys of this machine's nodes, and the signed letters with which the
 * cluster admits them (docs/security/node-keys.md). Other users own the data directories, so
 * root follows no symlink there. */
#include "modules/lib/installer/node_keys.h"
#include "core/io/disk/disk.h"
#include "core/io/disk/key_file.h"
#include "core/io/os/process.h"
#include "core/io/os/text_file.h"
#include "core/plugin_host/command_line/cli.h"
#include "modules/lib/installer/data_files.h"
#include "modules/lib/installer/role_secrets.h"
#include "modules/lib/installer/service_readiness.h"
#include "ngx_hivemind/config_reader/node_user.h"

#include <errno.h>
#include <fcntl.h>
#include <pwd.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

/* An open data directory, and the key of its node. */
struct data {
    const char *name;
    int fd;
    char path[sizeof "/proc/self/fd/-2147483648"]; /* path of `fd`, for all work in the directory */
    struct hm_key seed;
    bool had_key;
};

static void data_fini(struct data *data)
{
    hm_close(data->name ? data->fd : -1);
    hm_key_wipe(&data->seed);
}

/* Opens a data directory and reads its key. Returns HM_NOT_FOUND if the node has no key yet, and
 * other errors with a message in `error`. */
static enum hm_status open_data(const char *name, struct data *data, struct hm_buf *error)
{
    HM_LOCAL(hm_buf, text);
    *data = (struct data){name, hm_disk_open(AT_FDCWD, name, true)};
    snprintf(data->path, sizeof data->path, "/proc/self/fd/%d", data->fd);
    if (data->fd < 0) {
        hm_buf_printf(
            error, "%s: %s%s", name, strerror(errno),
            errno == ELOOP
                ? ". Symbolic links are not followed here; set `data_dir` to the directory itself"
                : "");
        return HM_IO;
    }
    enum hm_status status = hm_disk_check_format(name, error);
    if (status != HM_OK) {
        return status;
    }
    bool is_read = hm_text_read_in(data->path, HM_NODE_KEY_FILE, &text);
    if (!is_read && errno == ENOENT) {
        return HM_NOT_FOUND;
    }
    data->had_key = is_read && hm_key_parse(hm_buf_view(&text), &data->seed) == HM_OK;
    hm_wipe(text.data, text.size);
    if (!data->had_key) {
        hm_buf_printf(error,
                      "cannot read %s/" HM_NODE_KEY_FILE
                      ": %s. Restore the file from a backup, or delete it",
                      name, is_read ? "the file is corrupt" : strerror(errno));
    }
    return data->had_key ? HM_OK : HM_IO;
}

enum hm_status hm_setup_read_node_key(const char *directory, struct hm_key *out,
                                      struct hm_buf *error)
{
    HM_LOCAL(data, data);
    enum hm_status status =
        access(directory, F_OK) == 0 ? open_data(directory, &data, error) : HM_NOT_FOUND;
    *out = data.seed;
    return status;
}

static enum hm_status write_file(const struct data *data, struct hm_disk_op op,
                                 struct hm_buf *error)
{
    op.kind = HM_DISK_REPLACE;
    enum hm_status status = hm_disk_run_ops(data->path, &op, 1);
    if (status != HM_OK) {
        hm_buf_printf(error, "cannot write %s/%s: %s", data->name, op.file, hm_status_text(status));
    }
    return status;
}

enum hm_status hm_setup_write_data_file(const char *name, const char *file, struct hm_bytes content,
                                        struct hm_buf *error)
{
    HM_LOCAL(hm_buf, path);
    HM_LOCAL(data, data);
    uid_t uid;
    gid_t gid;
    struct hm_disk_op op = {.bytes = content};
    snprintf(op.file, sizeof op.file, "%s", file);
    hm_buf_printf(&path, "/var/lib/hivemind/%s", name);
    enum hm_status status = hm_process_find_user(HM_SETUP_USER, &uid, &gid, error);
    if (status == HM_OK) {
        status = hm_disk_change_owner(hm_buf_text(&path), uid, gid, error);
    }
    if (status == HM_OK) {
        status = open_data(hm_buf_text(&path), &data, error);
    }
    bool lacks_key = status == HM_NOT_FOUND && data.name; /* the directory is still open */
    return status == HM_OK || lacks_key ? write_file(&data, op, error) : status;
}

/* Opens the directory and loads the node key. If there is no key, or `replaces` is set, writes
 * `seed` or, if that is NULL, a random key. */
static enum hm_status find_key(const char *name, const struct hm_key *seed, bool replaces,
                               struct data *data, struct hm_buf *error)
{
    char text[HM_KEY_TEXT_BYTES];
    enum hm_status status = open_data(name, data, error);
    if (status == HM_NOT_FOUND || (status == HM_OK && replaces)) {
        hm_key_generate_random(&data->seed);
        if (seed) {
            data->seed = *seed;
        }
        hm_key_format(&data->seed, text);
        status = write_file(
            data, (struct hm_disk_op){.file = HM_NODE_KEY_FILE, .bytes = hm_bytes_of_text(text)},
            error);
        hm_wipe(text, sizeof text);
    }
    return status;
}

/* Writes the endorsement, unless it is unchanged. A later step restarts a node that is older than
 * its endorsement. `forgets` removes the node's list of trusted nodes, which may be newer than the
 * state of a restored cluster. `daemon` signs for its nginx node; if it is NULL, the token signs.
 */
static enum hm_status write_endorsement(const struct data *data, const struct hm_setup *request,
                                        const struct data *daemon, bool forgets,
                                        struct hm_buf *error)
{
    HM_LOCAL(hm_buf, bytes);
    HM_LOCAL(hm_buf, before);
    HM_LOCAL(hm_node_key, key);
    HM_LOCAL(hm_node_key, signer);
    hm_node_key_init(&key, data->seed.bytes);
    if (daemon) {
        hm_node_key_init(&signer, daemon->seed.bytes);
        hm_endorsement_put_nginx(&signer, &key, &bytes);
    } else {
        hm_endorsement_put_token(request->token, &key, &bytes);
    }
    (void)hm_text_read_in(data->path, HM_NODE_ENDORSEMENT_FILE, &before);
    bool is_same = hm_bytes_equal(hm_buf_view(&before), hm_buf_view(&bytes));
    /* A changed endorsement means that the daemon has a new key, as after `control restore`. */
    forgets = forgets || (daemon && before.size && !is_same);
    bool had_list = forgets && unlinkat(data->fd, HM_NODE_TRUSTED_FILE, 0) == 0;
    if (is_same && !had_list) {
        return HM_OK;
    }
    return write_file(
        data, (struct hm_disk_op){.file = HM_NODE_ENDORSEMENT_FILE, .bytes = hm_buf_view(&bytes)},
        error);
}

/* Creates a directory for a user. A directory that a non-root user already owns is unchanged. */
static enum hm_status make_user_directory(const char *directory, uid_t uid, gid_t gid,
                                          struct hm_buf *error)
{
    struct stat about;
    bool is_user_owned = stat(directory, &about) == 0 && about.st_uid != 0;
    return is_user_owned ? HM_OK : hm_disk_change_owner(directory, uid, gid, error);
}

int hm_setup_step_node_key(struct hm_setup_steps *steps)
{
    const struct hm_setup_plan *plan = steps->plan;
    const struct hm_setup *request = plan->request;
    const char *directory = (const char *)plan->location.data.data;
    bool has_nginx = plan->roles & HM_SETUP_NGINX;
    HM_LOCAL(data, data);
    struct hm_buf error = {0};
    if (!hm_setup_has_daemon(plan) || !(request->token || has_nginx)) {
        return EXIT_OK;
    }
    enum hm_status status = make_user_directory(directory, steps->uid, steps->gid, &error);
    if (status == HM_OK) {
        status = find_key(directory, request->seed, request->renews_keys && request->seed, &data,
                          &error);
    }
    if (status == HM_OK && request->token) {
        status = write_endorsement(&data, request, NULL, true, &error);
    }
    return hm_succeeded_or_report(status, &error) ? EXIT_OK : EXIT_FAILED;
}

int hm_setup_give_nginx_key(const struct hm_setup_plan *plan)
{
    const struct hm_setup *request = plan->request;
    bool is_alone = !hm_setup_has_daemon(plan);
    HM_LOCAL(data, data);
    HM_LOCAL(data, daemon);
    struct hm_buf error = {0};
    uid_t uid;
    gid_t gid;
    /* Create the directory first, because the permissions of its new parents affect the user. */
    enum hm_status status = hm_disk_make_directory(HM_SETUP_NGINX_DATA, &error);
    bool has_own_user =
        getpwnam(HM_NGINX_NODE_USER) && hm_nginx_state_is_reachable(HM_SETUP_NGINX_DATA);
    const char *user = has_own_user ? HM_NGINX_NODE_USER : plan->nginx.user;
    if (status == HM_OK) {
        status = hm_process_find_user(user, &uid, &gid, &error);
    }
    if (status == HM_OK) {
        status = make_user_directory(HM_SETUP_NGINX_DATA, uid, gid, &error);
    }
    if (status == HM_OK) {
        /* Replace any key from an earlier installation with the key that enrolled, through which
         * `revoke` finds the token. */
        const struct hm_key *seed =
            is_alone && (!plan->configured || request->renews_keys) ? request->seed : NULL;
        status = find_key(HM_SETUP_NGINX_DATA "/node", seed, seed || request->renews_keys, &data,
                          &error);
    }
    if (status == HM_OK && !is_alone) {
        status = find_key((const char *)plan->location.data.data, NULL, false, &daemon, &error);
    }
    if (status == HM_OK && !is_alone) {
        bool forgets =
            (request->key && !plan->votes) || hm_setup_query_nginx(plan, NULL) == HM_DENIED;
        status = write_endorsement(&data, request, &daemon, forgets, &error);
    } else if (status == HM_OK && request->token) {
        status = write_endorsement(&data, request, NULL, true, &error);
    }
    return hm_succeeded_or_report(status, &error) ? EXIT_OK : EXIT_FAILED;
}

bool hm_setup_restore_nginx_secrets(const struct hm_setup_plan *plan)
{
    const struct hm_setup *request = plan->request;
    HM_LOCAL(hm_buf, error);
    HM_AUTO(hm_role_secrets_wipe) struct hm_buf secrets = {};
    enum hm_status status =
        hm_role_secrets_merge(HM_NGINX_SECRETS_FILE, HM_NGINX_NODE_DATA, request->backup_directory,
                              request->backup_key, &secrets, &error);
    if (status == HM_OK) {
        status = hm_setup_replace_data_file(HM_NGINX_NODE_DATA, HM_NGINX_SECRETS_FILE,
                                            hm_buf_view(&secrets), &error);
    }
    if (error.size) {
        hm_print_error("warning: the secrets that decrypt the TLS keys were not restored: %s. Then "
                       "repeat this command",
                       hm_buf_text(&error));
    }
    return status == HM_OK;
}
