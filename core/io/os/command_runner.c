/* Runs commands for roles, with a concurrency limit. A command's input is written to a pipe
 * before the command starts. Its exit is detected through a pidfd (pidfd_open(2)). */
#include "core/base/bytes.h"
#include "core/base/child_process.h"
#include "core/base/pidfd.h"
#include <hivemind/module.h>

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#define HANG_TIMEOUT_MS 3600000u

/* A command to run. `texts` holds the path, then the variables "NAME=VALUE", each with its 0
 * byte. */
struct job {
    struct hm_buf texts;
    struct hm_buf input;
    size_t variable_count; /* number of environment variables, including PATH */
};

struct slot {
    struct hm_module_runner *runner;
    pid_t pid; /* 0: this slot is free */
    hm_ms since;
    int fd;
    struct job job; /* the running command, without its input */
    struct hm_module_watch *watch;
};

struct hm_module_runner {
    struct hm_module_ctx *ctx;
    struct slot *slots;
    size_t running_max;
    size_t running;
    struct job *jobs; /* ring buffer of `waiting` queued jobs, starting at `first` */
    size_t waiting_max;
    size_t first;
    size_t waiting;
    uint64_t done;
    uint64_t failed;
    uint64_t dropped;
};

/* Appends the text up to its first 0 byte, and a 0 byte. */
static void put_text(struct hm_buf *texts, struct hm_bytes text)
{
    const uint8_t *end = text.size ? memchr(text.data, 0, text.size) : NULL;
    hm_buf_append(texts, text.data, end ? (size_t)(end - text.data) : text.size);
    hm_put_u8(texts, 0);
}

static struct job copy_command(const struct hm_module_command *command)
{
    static const char path[] = "PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";
    struct job job = {.variable_count = command->variable_count + 1};
    put_text(&job.texts, hm_bytes_of_text(command->path));
    put_text(&job.texts, hm_bytes_of_text(path));
    HM_EACH(command->variables, command->variable_count, variable) {
        hm_buf_printf(&job.texts, "%s=", variable->name);
        put_text(&job.texts, variable->value);
    }
    hm_buf_append(&job.input, command->input.data, command->input.size);
    return job;
}

static void free_job(struct job *job)
{
    hm_buf_fini(&job->texts);
    hm_buf_fini(&job->input);
}

/* Creates a pipe, writes the whole input to it, and returns its read end, or -1 with errno. It
 * never blocks: HM_MODULE_INPUT_BYTES_MAX fits into a pipe. */
static int open_input(const struct job *job)
{
    int ends[2];
    if (pipe2(ends, O_CLOEXEC) != 0) {
        return -1;
    }
    bool is_written = write(ends[1], job->input.data, job->input.size) == (ssize_t)job->input.size;
    close(ends[1]);
    if (!is_written) {
        close(ends[0]);
        return -1;
    }
    return ends[0];
}

/* Starts the command. Returns 0 or an error number. */
static int spawn_command(const struct job *job, int input, pid_t *pid)
{
    char *at = (char *)job->texts.data;
    const char *const arguments[] = {at, NULL};
    HM_AUTO_FREE char **environment = hm_alloc(job->variable_count + 1, sizeof *environment);
    for (size_t i = 0; i < job->variable_count; i++) {
        at += strlen(at) + 1;
        environment[i] = at;
    }
    return hm_child_process_start(arguments[0], arguments, environment, input, -1, pid);
}

/* Kills the command's process group. */
static void kill_command(const struct slot *slot)
{
    kill(-slot->pid, SIGKILL);
}

static void begin_waiting(struct hm_module_runner *runner);

static void report_failure(const struct slot *slot, int status)
{
    bool exited = WIFEXITED(status);
    hm_module_log(slot->runner->ctx, HM_LOG_WARN, "command failed", "command=%s %s=%d",
                  (const char *)slot->job.texts.data, exited ? "exit" : "signal",
                  exited ? WEXITSTATUS(status) : WTERMSIG(status));
}

static void on_ended(void *user, int)
{
    struct slot *slot = user;
    struct hm_module_runner *runner = slot->runner;
    int status = 0;
    if (waitpid(slot->pid, &status, WNOHANG) == 0) {
        return;
    }
    hm_module_io(runner->ctx)->unwatch(slot->watch);
    close(slot->fd);
    slot->pid = 0;
    runner->running--;
    runner->done++;
    if (status != 0) {
        runner->failed++;
        report_failure(slot, status);
    }
    free_job(&slot->job);
    begin_waiting(runner);
}

/* Watches for the command's exit. Returns 0, or kills the command and returns an error number. */
static int watch_end(struct slot *slot, const struct hm_module_io *io)
{
    slot->fd = hm_pidfd_open(slot->pid);
    int why = slot->fd < 0 ? errno : EMFILE;
    slot->watch =
        slot->fd < 0 ? NULL : io->watch(io->context, slot->fd, HM_WATCH_READ, on_ended, slot);
    if (slot->watch) {
        return 0;
    }
    hm_close(slot->fd);
    kill_command(slot);
    waitpid(slot->pid, NULL, 0);
    slot->pid = 0;
    return why;
}

/* Starts the job in a free slot, which takes it over. On failure returns an error number, and the
 * caller still owns the job. */
static int begin_job(struct hm_module_runner *runner, struct job *job)
{
    const struct hm_module_io *io = hm_module_io(runner->ctx);
    struct slot *slot = runner->slots;
    HM_ASSERT(runner->running < runner->running_max);
    while (slot->pid != 0) {
        slot++;
    }
    errno = EIO; /* for a failure that sets no errno */
    int input = io ? open_input(job) : -1;
    if (input < 0) {
        return errno;
    }
    int why = spawn_command(job, input, &slot->pid);
    close(input);
    if (why != 0) {
        slot->pid = 0; /* the failed hm_child_process_start may have set the pid */
        return why;
    }
    why = watch_end(slot, io);
    if (why == 0) {
        slot->since = hm_module_now(runner->ctx);
        hm_buf_fini(&job->input);
        slot->job = *job;
    }
    return why;
}

static void begin_waiting(struct hm_module_runner *runner)
{
    while (runner->waiting > 0 && runner->running < runner->running_max) {
        struct job *job = &runner->jobs[runner->first];
        int why = begin_job(runner, job);
        if (why == 0) {
            runner->running++;
        } else {
            runner->failed++;
            hm_module_log(runner->ctx, HM_LOG_WARN, "cannot run command", "command=%s why=\"%s\"",
                          (const char *)job->texts.data, strerror(why));
            free_job(job);
        }
        runner->first = (runner->first + 1) % runner->waiting_max;
        runner->waiting--;
    }
}

struct hm_module_runner *hm_module_runner_new(struct hm_module_ctx *ctx, size_t at_once,
                                              size_t waiting_max)
{
    HM_ASSERT(at_once > 0 && waiting_max > 0);
    struct hm_module_runner *runner = hm_alloc(1, sizeof *runner);
    *runner = (struct hm_module_runner){
        .ctx = ctx,
        .slots = hm_alloc(at_once, sizeof *runner->slots),
        .running_max = at_once,
        .jobs = hm_alloc(waiting_max, sizeof *runner->jobs),
        .waiting_max = waiting_max,
    };
    for (size_t i = 0; i < at_once; i++) {
        runner->slots[i] = (struct slot){.runner = runner};
    }
    return runner;
}

enum hm_status hm_module_runner_run(struct hm_module_runner *runner,
                                    const struct hm_module_command *command)
{
    enum hm_status status = HM_OK;
    if (command->input.size > HM_MODULE_INPUT_BYTES_MAX) {
        status = HM_TOO_LARGE;
    } else if (runner->waiting == runner->waiting_max) {
        status = HM_FULL;
    }
    for (size_t i = 0; i < runner->running_max && runner->running == runner->running_max; i++) {
        if (hm_module_now(runner->ctx) >= runner->slots[i].since + HANG_TIMEOUT_MS) {
            kill_command(&runner->slots[i]);
        }
    }
    if (status != HM_OK) {
        runner->dropped++;
        hm_module_log(runner->ctx, HM_LOG_WARN, "command dropped", "command=%s why=%s dropped=%llu",
                      command->path, hm_status_name(status), (unsigned long long)runner->dropped);
        return status;
    }
    runner->jobs[(runner->first + runner->waiting++) % runner->waiting_max] = copy_command(command);
    begin_waiting(runner);
    return HM_OK;
}

bool hm_module_runner_is_busy(const struct hm_module_runner *runner)
{
    return runner->running > 0 || runner->waiting > 0;
}

uint64_t hm_module_runner_failures(const struct hm_module_runner *runner)
{
    return runner->failed;
}

void hm_module_runner_status_field(const struct hm_module_runner *runner, const char *key)
{
    hm_module_status_field(runner->ctx, key,
                           "running=%zu waiting=%zu done=%llu failed=%llu dropped=%llu",
                           runner->running, runner->waiting, (unsigned long long)runner->done,
                           (unsigned long long)runner->failed, (unsigned long long)runner->dropped);
}

void hm_module_runner_free(struct hm_module_runner *runner)
{
    if (!runner) {
        return;
    }
    HM_EACH(runner->slots, runner->running_max, slot) {
        if (slot->pid != 0) {
            hm_module_io(runner->ctx)->unwatch(slot->watch);
            close(slot->fd);
            kill_command(slot);
            waitpid(slot->pid, NULL, 0);
            free_job(&slot->job);
        }
    }
    for (; runner->waiting > 0; runner->waiting--) {
        free_job(&runner->jobs[runner->first]);
        runner->first = (runner->first + 1) % runner->waiting_max;
    }
    hm_free(runner->slots);
    hm_free(runner->jobs);
    hm_free(runner);
}
