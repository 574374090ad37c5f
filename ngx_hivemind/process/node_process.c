/* The node's process: a child of nginx's master that runs a libuv loop. It starts as root, waits
 * for the previous node to release the table and the data directory, takes over the files, and
 * drops privileges before it reads from the network. */
#include "ngx_hivemind/process/node_process.h"

#include "core/io/control_socket/control_socket.h"
#include "core/io/disk/disk.h"
#include "core/io/os/crash_report.h"
#include "core/io/os/loop_handles.h"
#include "core/io/os/process.h"
#include "ngx_hivemind/node/feeder.h"
#include "ngx_hivemind/process/listening_sockets.h"
#include "ngx_hivemind/process/shared_memory.h"
#include "ngx_hivemind/process/table_loading.h"
#include "ngx_hivemind/process/watchdog.h"
#include "ngx_hivemind/routing/table_file_format.h"

#include <dirent.h>
#include <fcntl.h>
#include <pwd.h>
#include <sys/fsuid.h>
#include <sys/socket.h>

/* Interval at which a new process checks whether the previous one has released table and data. */
#define TAKEOVER_MS 10
/* After waiting this long, log that a second nginx probably uses the same "state". An upgrade
 * may also take longer. */
#define EXTRA_WAIT_MS 10000
#define SLOW_POLL_MS  1000
/* Interval of retries after an error, which may be fixed meanwhile. */
#define RETRY_MS 10000
/* Timeout and retry interval for leaving the cluster. */
#define LEAVE_MS       10000
#define LEAVE_AGAIN_MS 200

/* The node of this process. It is global, since signal handlers get no pointer. */
static struct node {
    uv_loop_t loop;
    uv_signal_t signals[3];
    struct hm_watch *channel; /* receives commands from nginx's master */
    struct hm_timer *start;
    /* Writer of the routing table; its `table` is NULL until this process is the writer. */
    struct hm_writer writer;
    struct hm_table_file file;
    /* Writer of the certificate table; its `table` is NULL until this process is the writer. */
    struct hm_writer certificates;
    struct hm_table_file certificates_file;
    struct hm_timer *file_retry;
    hm_ms save_at;              /* the end of the pause after the last write */
    uv_work_t work;             /* background job that writes the table files */
    bool writes;                /* `work` is running */
    enum hm_status file_status; /* status of the last write; after a failure it is tried again */
    int file_error;
    const struct hm_table_file *failed_file;
    struct hm_feeder *feeder;
    bool broken;
    struct hm_timer *leave; /* timer for leaving the cluster; NULL until nginx requests that */
    bool has_logged_long_wait;
    hm_ms waiting_since; /* start of the wait for the previous process; 0: not waiting */
    hm_ms table_reloaded_at;
    uid_t worker_uid;
} node;

static void save_before_exit(void);

/* ---- shutdown ---- */

/* The node cannot tell a reload from the end of its master. After a reload, the next node takes
 * over the table. */
static void exit_node(void)
{
    if (node.writer.table) {
        ngx_time_update();
        hm_writer_abandon(&node.writer, ngx_current_msec);
    }
    exit(0);
}

static void stop_node(void)
{
    if (node.feeder) {
        hm_feeder_stop(node.feeder);
        save_before_exit();
    }
    exit_node();
}

static void on_signal(uv_signal_t *signal, int number)
{
    stop_node();
}

static void on_leave_late(void *user)
{
    stop_node();
}

/* Leaves the cluster after `hivemind { }` was removed from the configuration. Retries, because a
 * node that is starting or joining cannot leave yet. */
static void on_leave_due(void *user)
{
    if (node.feeder && !hm_feeder_leave(node.feeder, exit_node)) {
        stop_node();
    }
    hm_timer_set(node.leave, LEAVE_AGAIN_MS);
}

/* ---- commands of nginx's master ---- */

/* Takes over a log file that nginx has reopened. */
static void adopt_log_file(ngx_int_t number, int fd)
{
    ngx_log_t *log = ngx_cycle->log;
    while (log && number-- > 0) {
        log = log->next;
    }
    if (log && log->file && fd >= 0) {
        (void)dup3(fd, log->file->fd, O_CLOEXEC);
        (void)ngx_log_redirect_stderr((ngx_cycle_t *)ngx_cycle);
    }
}

/* Receives a message; MSG_PEEK leaves it in the channel. `control` receives up to `size` bytes
 * of ancillary data. */
static ssize_t receive_message(ngx_channel_t *out, struct cmsghdr *control, size_t size, int flags)
{
    struct iovec part = {out, sizeof *out};
    struct msghdr message = {
        .msg_iov = &part, .msg_iovlen = 1, .msg_control = control, .msg_controllen = size};
    memset(control, 0, size);
    return recvmsg(ngx_channel, &message, flags | MSG_DONTWAIT | MSG_CMSG_CLOEXEC);
}

/* Reads a command and its descriptor (-1: none). Workers can also write to this channel, but
 * their messages are never consumed: closing a descriptor from an attacker could block
 * indefinitely (SO_LINGER). Instead the channel is shut down, and nginx falls back to signals. */
static void read_command(ngx_channel_t *out, int *fd)
{
    union {
        struct cmsghdr head;
        /* The sender's credentials precede any descriptor. */
        char writer[CMSG_SPACE(sizeof(struct ucred))];
        char all[CMSG_SPACE(sizeof(struct ucred)) + CMSG_SPACE(sizeof(int))];
    } control;
    struct ucred writer = {0};
    *fd = -1;
    out->command = 0;
    ssize_t size = receive_message(out, &control.head, sizeof control.writer, MSG_PEEK);
    if (size == 0 && getppid() != ngx_parent) {
        stop_node(); /* the master and all workers are gone */
    }
    if (size > 0 && control.head.cmsg_type == SCM_CREDENTIALS) {
        memcpy(&writer, CMSG_DATA(&control.head), sizeof writer);
    }
    if (size == 0 || (size > 0 && writer.pid != ngx_parent)) {
        out->command = 0;
        (void)shutdown(ngx_channel, SHUT_RDWR);
        hm_watch_set(node.channel, 0);
    } else if (size > 0) {
        (void)receive_message(out, &control.head, sizeof control.all, 0);
        const struct cmsghdr *file = (struct cmsghdr *)(control.all + sizeof control.writer);
        if (file->cmsg_type == SCM_RIGHTS && file->cmsg_len >= CMSG_LEN(sizeof *fd)) {
            memcpy(fd, CMSG_DATA(file), sizeof *fd);
        }
    }
}

static void on_command(void *user, int events)
{
    ngx_channel_t command;
    int fd;
    read_command(&command, &fd);
    if (command.command == NGX_CMD_TERMINATE || (command.command == NGX_CMD_QUIT && !node.leave)) {
        stop_node();
    } else if (command.command == NGX_HIVEMIND_LEAVE) {
        hm_timer_set(hm_timer_open(&node.loop, on_leave_late, NULL), LEAVE_MS);
        node.leave = hm_timer_open(&node.loop, on_leave_due, NULL);
        hm_timer_set(node.leave, 0);
    } else if (command.command == NGX_CMD_REOPEN) {
        (void)kill(ngx_parent, SIGCONT); /* the master responds with the reopened files */
    } else if (command.command == NGX_HIVEMIND_LOG) {
        adopt_log_file(command.slot, fd);
    }
    hm_close(fd);
}

/* ---- the files of the tables ---- */

/* Runs on another thread, so that a slow disk does not block the node. */
static void on_write(uv_work_t *)
{
    node.failed_file = &node.file;
    node.file_status = hm_table_file_write(&node.file);
    if (node.file_status == HM_OK && node.certificates_file.replacement.size) {
        node.failed_file = &node.certificates_file;
        node.file_status = hm_table_file_write(&node.certificates_file);
    }
    node.file_error = errno;
}

static void on_written(uv_work_t *, int)
{
    node.writes = false;
    if (node.file_status != HM_OK) {
        ngx_time_update();
        ngx_log_error(NGX_LOG_ERR, ngx_cycle->log, node.file_error,
                      "hivemind: cannot save the routing table to \"%s\" (%s), retrying in %d s; "
                      "if nginx restarts before then, it loads an older table",
                      node.failed_file->path, hm_status_text(node.file_status), RETRY_MS / 1000);
        hm_table_file_close(&node.file); /* the retry rewrites both files */
        hm_table_file_close(&node.certificates_file);
        hm_timer_set(node.file_retry, RETRY_MS);
    } else if (node.writer.changes.count || node.certificates.changes.count) {
        hm_timer_set(node.file_retry, 0);
    }
}

/* Collects the changes for on_write, and starts the pause. Returns false if they must not be saved.
 */
static bool collect_changes(void)
{
    /* The daemon's systemd unit creates this marker before it drains the machine for shutdown.
     * Do not persist that drain: without a quorum, the next nginx would never learn that it has
     * ended. */
    if (access(HM_CONTROL_DIRECTORY "/machine-ends", F_OK) == 0) {
        hm_route_keys_fini(&node.writer.changes);
        hm_table_file_close(&node.file); /* a later write rewrites the whole table */
        return false;
    }
    size_t size = hm_table_file_collect(&node.file, &node.writer);
    node.save_at = uv_now(&node.loop) + hm_table_file_pause_ms(size);
    if (node.certificates.changes.count || !node.certificates_file.writing) {
        /* Start a new file, so that removed keys do not stay on disk. */
        hm_table_file_close(&node.certificates_file);
        hm_table_file_collect(&node.certificates_file, &node.certificates);
    }
    return true;
}

/* Writes changes to the files, which the next start reads. After a failure only the files are
 * outdated. */
static void write_files(void *)
{
    hm_ms now = uv_now(&node.loop);
    if (node.writes) {
        return; /* on_written starts the next write */
    }
    if (now < node.save_at) {
        hm_timer_set(node.file_retry, node.save_at - now);
    } else if (collect_changes()) {
        node.writes = uv_queue_work(&node.loop, &node.work, on_write, on_written) == 0;
    }
}

/* Saves the changes that wait for the end of a pause. */
static void save_before_exit(void)
{
    bool has_changes = node.writer.changes.count || node.certificates.changes.count;
    if (has_changes && !node.writes && node.file.writing && collect_changes()) {
        on_write(&node.work);
    }
}

static void on_changed(void *context)
{
    if (!node.writes && node.file_status != HM_OK) {
        hm_route_keys_fini(&node.writer.changes); /* the retry writes the whole table */
    } else {
        write_files(NULL);
    }
}

/* ---- startup ---- */

static void log_line(void *context, enum hm_log_level level, const char *line)
{
    static const ngx_uint_t levels[] = {
        [HM_LOG_ERROR] = NGX_LOG_ERR,
        [HM_LOG_WARN] = NGX_LOG_WARN,
        [HM_LOG_INFO] = NGX_LOG_NOTICE,
        [HM_LOG_DEBUG] = NGX_LOG_INFO,
    };
    ngx_time_update();
    ngx_log_error(levels[level], ngx_cycle->log, 0, "hivemind: %s", line);
}

static bool is_own_log(const ngx_cycle_t *cycle, const ngx_open_file_t *file)
{
    for (const ngx_log_t *log = cycle->log; log; log = log->next) {
        if (log->file == file) {
            return true;
        }
    }
    return false;
}

/* The node gets only the top-level error logs again after a rotation. Any other inherited log would
 * keep its disk space after its deletion. */
static void close_other_logs(const ngx_cycle_t *cycle)
{
    for (const ngx_list_part_t *part = &cycle->open_files.part; part; part = part->next) {
        HM_EACH((ngx_open_file_t *)part->elts, part->nelts, file) {
            if (file->fd > STDERR_FILENO && !is_own_log(cycle, file)) {
                close(file->fd);
                file->fd = NGX_INVALID_FILE;
            }
        }
    }
}

/* Logs a startup failure. The process exits after RETRY_MS, and nginx respawns it. */
static void no_node_runs(const struct hm_buf *why)
{
    ngx_time_update();
    ngx_log_error(NGX_LOG_EMERG, ngx_cycle->log, 0,
                  "hivemind: cannot start the node, keeping the current routing table and retrying "
                  "in %d s: %*s",
                  RETRY_MS / 1000, why->size, why->data);
    node.broken = true;
    hm_timer_set(node.start, RETRY_MS);
}

/* Changes the directory's owner to the node's user, and its mode to 0700. In a container, root
 * may have only the capability to chown, so the mode is changed as the current owner. */
static bool chown_directory(int fd, uid_t owner, const struct ngx_hivemind_user *user)
{
    (void)setfsuid(owner);
    bool closed = fchmod(fd, 0700) == 0;
    (void)setfsuid(0);
    return closed && fchown(fd, user->uid, user->gid) == 0;
}

/* Transfers a directory to the node's user if it is empty, belongs to the worker user (from
 * before the node had a dedicated user), or belongs to an unknown user (a container image with
 * different uids). Regular files with the same owner are transferred too. Other files are left
 * alone, because workers may have moved them there. Until the lock is held, only root's
 * directories are transferred, because the previous node may still be running.
 * `at` is the directory from hm_disk_open, or -1 with errno set. */
static enum hm_status hand_over(int at, const char *path, const struct ngx_hivemind_conf *conf,
                                bool locked, struct hm_buf *why)
{
    const ngx_core_conf_t *core =
        (ngx_core_conf_t *)ngx_get_conf(conf->cycle->conf_ctx, ngx_core_module);
    const struct ngx_hivemind_user *user = &conf->user;
    struct stat own, about;
    int copy = at < 0 ? -1 : hm_disk_open_in(at, ".", O_RDONLY | O_DIRECTORY);
    DIR *dir = copy >= 0 ? fdopendir(copy) : NULL;
    if (dir == NULL || fstat(copy, &own) != 0) {
        hm_buf_printf(why, "cannot open the directory %s: %s", path, strerror(errno));
        return HM_IO;
    }
    bool done = user->uid == 0 || own.st_uid == user->uid || (own.st_uid != 0 && !locked);
    bool should_chown =
        !done && (own.st_uid == core->user || (own.st_uid != 0 && getpwuid(own.st_uid) == NULL));
    bool empty = true;
    for (struct dirent *entry; !done && (entry = readdir(dir));) {
        int fd = should_chown ? hm_disk_open_in(at, entry->d_name, O_PATH) : -1;
        if (fd >= 0 && fstat(fd, &about) == 0 && S_ISREG(about.st_mode) && about.st_nlink == 1 &&
            about.st_uid == own.st_uid) {
            (void)!fchownat(fd, "", user->uid, user->gid, AT_EMPTY_PATH);
        }
        hm_close(fd);
        empty = empty && (strcmp(entry->d_name, ".") == 0 || strcmp(entry->d_name, "..") == 0);
    }
    bool may = should_chown || empty;
    done = done || (may && chown_directory(copy, own.st_uid, user));
    if (!done && may) {
        hm_buf_printf(why, "cannot change the owner of the directory %s to %s: %s", path,
                      user->name, strerror(errno));
    }
    closedir(dir);
    if (!done && !may) {
        hm_buf_printf(why,
                      "%s is owned by uid %u, not by the node's user. If it contains the data of a "
                      "stopped node, run `chown -R --from=%u %s %s`",
                      path, (unsigned)own.st_uid, (unsigned)own.st_uid, user->name, path);
    }
    return done ? HM_OK : HM_DENIED;
}

/* Locks the data directory, and gives it and the state directory above to the node's user. */
static enum hm_status acquire_data_directory(const struct ngx_hivemind_conf *conf, int *lock,
                                             struct hm_buf *why)
{
    const char *path = (const char *)conf->data_path.data;
    const char *above = (const char *)conf->state.data;
    struct stat about;
    if (geteuid() != 0) {
        return hm_disk_lock(path, lock, why);
    }
    int before = open(".", O_PATH | O_DIRECTORY | O_CLOEXEC);
    int state = hm_disk_open(AT_FDCWD, above, true);
    enum hm_status status = hand_over(state, above, conf, false, why);
    int data = status == HM_OK ? hm_disk_open(state, "node", false) : -1;
    if (status == HM_OK) {
        status = hand_over(data, path, conf, false, why);
    }
    if (status == HM_OK) {
        /* Act as the directory's owner, who may have planted a link to another file. */
        (void)setfsuid(fstat(data, &about) == 0 ? about.st_uid : 0);
        status = fchdir(data) == 0 ? hm_disk_lock(".", lock, why) : HM_IO;
        (void)setfsuid(0);
        if (status != HM_OK && status != HM_BUSY) {
            hm_buf_clear(why);
            hm_buf_printf(why, "the directory %s is not writable by its owner", path);
        }
    }
    if (status == HM_OK) {
        status = hand_over(state, above, conf, true, why);
    }
    if (status == HM_OK) {
        status = hand_over(data, path, conf, true, why);
    }
    if (status == HM_OK && conf->user.uid != 0) {
        status = hm_process_drop_privileges(conf->user.name, conf->user.uid, conf->user.gid, why);
    }
    if (status == HM_OK && access(path, R_OK | W_OK | X_OK) != 0) {
        hm_buf_printf(why, "the user %s cannot use the directory %s: %s", conf->user.name, path,
                      strerror(errno));
        status = HM_DENIED;
    }
    if (status != HM_OK && *lock >= 0) {
        close(*lock); /* the directory may belong to another nginx */
        *lock = -1;
    }
    (void)!fchdir(before);
    close(before);
    close(state);
    close(data);
    return status;
}

static void start_feeder(struct ngx_hivemind_conf *conf, int lock)
{
    static const struct hm_feeder_sink sink = {.writer = &node.writer,
                                               .certificates = &node.certificates,
                                               .changed = on_changed,
                                               .starts = ngx_hivemind_watchdog_extend,
                                               .log = log_line};
    struct hm_feeder_config config = {
        .name = conf->name,
        .data = (const char *)conf->data_path.data,
        .lock = lock,
        .key = &conf->key,
        .token = conf->has_token ? &conf->token : NULL,
        .token_file = conf->has_token ? (const char *)conf->token_file.data : NULL,
        .join = conf->join.elts,
        .join_count = conf->join.nelts,
        .advertise = conf->advertise,
        .control = -1,
        .counts = ngx_hivemind_counts,
        .withheld_services = &ngx_hivemind_withheld_services,
        .worker_uid = node.worker_uid,
        .hidden = conf->sites == 0,
        .certificates = conf->has_certificates,
        .local_items = {conf->local_items.data, conf->local_items.len},
        .hiding_servers = {conf->hiding_servers.data, conf->hiding_servers.len},
        .public_address = {conf->public_address.data, conf->public_address.len},
    };
    HM_LOCAL(hm_buf, error);
    const ngx_listening_t *ls = conf->cycle->listening.elts;
    for (ngx_uint_t i = 0; i < conf->cycle->listening.nelts; i++) {
        if (ls[i].type == SOCK_DGRAM) {
            config.udp = ls[i].fd;
        } else if (ls[i].sockaddr->sa_family == AF_UNIX) {
            config.control = ls[i].fd;
        } else {
            config.tcp = ls[i].fd;
        }
    }
    node.feeder = hm_feeder_start(&node.loop, &config, &sink, &error);
    if (node.feeder == NULL) {
        no_node_runs(&error);
    } else {
        ngx_log_error(NGX_LOG_NOTICE, ngx_cycle->log, 0, "hivemind: node %s started",
                      conf->name.text);
    }
}

/* Returns when to check again whether the previous process has released table and data. */
static hm_ms wait_for_other(const struct ngx_hivemind_conf *conf)
{
    hm_ms now = uv_now(&node.loop);
    if (node.waiting_since == 0) {
        node.waiting_since = now;
    }
    /* During an upgrade the node of the old binary still follows the cluster, and writes the file:
     * the new binary's table gets the changes from there. */
    if (node.writer.table && now - node.table_reloaded_at >= SLOW_POLL_MS) {
        node.table_reloaded_at = now;
        (void)!ngx_hivemind_read_table(conf, &node.file, &node.writer);
        hm_route_keys_fini(&node.writer.changes);
    }
    if (now - node.waiting_since < EXTRA_WAIT_MS) {
        return TAKEOVER_MS;
    }
    if (!node.has_logged_long_wait) {
        node.has_logged_long_wait = true;
        ngx_time_update();
        ngx_log_error(NGX_LOG_ERR, ngx_cycle->log, 0,
                      "hivemind: cannot start the node yet: another process has locked \"%V/node\" "
                      "(see `lslocks`). Unless nginx is being upgraded, stop that process, or set "
                      "another directory with the \"state\" directive",
                      &conf->state);
    }
    return SLOW_POLL_MS;
}

/* Starts the node as soon as the previous one has ended. */
static void on_start(void *user)
{
    struct ngx_hivemind_conf *conf = user;
    HM_LOCAL(hm_buf, why);
    int lock = -1;
    if (node.broken) {
        exit(1);
    }
    ngx_hivemind_watchdog_extend();
    enum hm_status status = HM_OK;
    if (node.writer.table == NULL) {
        status = hm_writer_open(&node.writer, &ngx_hivemind_table);
    }
    if (status == HM_OK && node.certificates.table == NULL) {
        status = hm_writer_open(&node.certificates, &ngx_hivemind_certificates);
    }
    if (status != HM_OK) {
        hm_buf_append_text(&why, "cannot write the routing table");
    } else {
        status = acquire_data_directory(conf, &lock, &why);
    }
    if (status == HM_OK) {
        start_feeder(conf, lock);
    } else if (status == HM_BUSY) {
        hm_timer_set(node.start, wait_for_other(conf));
    } else {
        no_node_runs(&why);
    }
}

void ngx_hivemind_run(struct ngx_hivemind_conf *conf)
{
    static const int ends[] = {SIGTERM, SIGINT, SIGQUIT};
    sigset_t none;
    hm_process_hide_memory();
    hm_crash_report_install();
    hm_process_allow_descriptors();
    ngx_process = NGX_PROCESS_HELPER;
    ngx_setproctitle("hivemind node");
    ngx_hivemind_keep_sockets(conf, true);
    close_other_logs(conf->cycle);
    (void)close_range(STDERR_FILENO + 1, ~0u,
                      CLOSE_RANGE_CLOEXEC); /* do not leak descriptors to child processes */
    for (ngx_int_t i = 0; i < ngx_last_process; i++) {
        if (i != ngx_process_slot && ngx_processes[i].pid != -1 &&
            ngx_processes[i].channel[0] > 0) {
            close(ngx_processes[i].channel[0]);
            close(ngx_processes[i].channel[1]);
        }
    }
    close(ngx_processes[ngx_process_slot].channel[0]);
    const ngx_core_conf_t *core =
        (ngx_core_conf_t *)ngx_get_conf(conf->cycle->conf_ctx, ngx_core_module);
    node.worker_uid = geteuid() == 0 ? core->user : geteuid();
    node.file.path = (const char *)conf->table_path.data;
    node.certificates_file.path = (const char *)conf->certificates_path.data;
    if (uv_loop_init(&node.loop) != 0) {
        ngx_log_error(NGX_LOG_EMERG, ngx_cycle->log, 0,
                      "hivemind: cannot create the node's event loop");
        sleep(RETRY_MS / 1000);
        exit(1);
    }
    for (size_t i = 0; i < HM_COUNT(ends); i++) {
        uv_signal_init(&node.loop, &node.signals[i]);
        uv_signal_start(&node.signals[i], on_signal, ends[i]);
    }
    ngx_hivemind_watchdog_attach(&node.loop);
    node.channel = hm_watch_open(&node.loop, ngx_channel, HM_WATCH_READ, on_command, NULL);
    node.file_retry = hm_timer_open(&node.loop, write_files, NULL);
    node.start = hm_timer_open(&node.loop, on_start, conf);
    hm_timer_set(node.start, 0);
    sigemptyset(&none);
    sigprocmask(SIG_SETMASK, &none, NULL);
    uv_run(&node.loop, UV_RUN_DEFAULT);
    exit(0);
}
