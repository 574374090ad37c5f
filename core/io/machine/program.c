#include "core/io/machine/program.h"

#include <hivemind/system.h>

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#define ADMIN_PATH "/usr/local/sbin:/usr/sbin:/sbin:/usr/local/bin:/usr/bin:/bin"
#define PIPE_BYTES (64u << 10)
#define STEP_MS    10 /* interval at which the end of the program is checked */

/* ---- finding a program ---- */

static bool find_in(const char *directories, const char *name, char path[HM_PROGRAM_PATH_BYTES])
{
    const char *at = directories;
    while (at && *at) {
        size_t size = strcspn(at, ":");
        char candidate[HM_PROGRAM_PATH_BYTES];
        int length = snprintf(candidate, sizeof candidate, "%.*s/%s", (int)size, at, name);
        if (size > 0 && length > 0 && (size_t)length < sizeof candidate &&
            access(candidate, X_OK) == 0) {
            memcpy(path, candidate, (size_t)length + 1);
            return true;
        }
        at += size;
        if (*at == ':') {
            at++;
        }
    }
    return false;
}

bool hm_program_directory(char out[PATH_MAX])
{
    ssize_t size = readlink("/proc/self/exe", out, PATH_MAX - 1);
    if (size <= 0) {
        return false;
    }
    out[size] = '\0';
    *strrchr(out, '/') = '\0';
    return true;
}

bool hm_program_file(const char *installed, const char *built, const char *name, char out[PATH_MAX])
{
    const char *const directories[] = {installed, built};
    char program[PATH_MAX];
    bool found = false;
    bool known = hm_program_directory(program);
    for (size_t i = 0; known && !found && i < HM_COUNT(directories); i++) {
        found = snprintf(out, PATH_MAX, "%s/%s/%s", program, directories[i], name) < PATH_MAX &&
                access(out, R_OK) == 0;
    }
    return found;
}

bool hm_program_find(const char *name, char path[HM_PROGRAM_PATH_BYTES])
{
    if (strchr(name, '/')) {
        size_t size = strlen(name) + 1;
        if (size > HM_PROGRAM_PATH_BYTES || access(name, X_OK) != 0) {
            return false;
        }
        memcpy(path, name, size);
        return true;
    }
    return find_in(getenv("PATH"), name, path) || find_in(ADMIN_PATH, name, path);
}

/* ---- running it ---- */

/* Copies the environment with LC_ALL=C. Free it with hm_free. */
static char **make_environment(void)
{
    static char english[] = "LC_ALL=C";
    char **own = NULL;
    size_t count = 0;
    for (size_t i = 0; environ && environ[i]; i++) { /* `environ` is NULL after clearenv() */
        if (strncmp(environ[i], "LC_ALL=", 7) != 0) {
            HM_APPEND(own, count) = environ[i];
        }
    }
    HM_APPEND(own, count) = english;
    HM_APPEND(own, count) = NULL;
    return own;
}

/* Reads the available output, but at most about the size of a pipe, because the program may write
 * faster than this reads. False at the end of the output. */
static bool read_output(int from, struct hm_buf *out)
{
    char bytes[4096];
    for (size_t taken = 0; taken <= PIPE_BYTES; taken += sizeof bytes) {
        ssize_t size = read(from, bytes, sizeof bytes);
        if (size <= 0) {
            return size < 0 && (errno == EAGAIN || errno == EINTR);
        }
        size_t room = HM_PROGRAM_OUTPUT_BYTES_MAX - out->size;
        hm_buf_append(out, bytes, (size_t)size < room ? (size_t)size : room);
    }
    return true;
}

/* Reads the output until the program itself ends: processes that it leaves behind may keep the pipe
 * open. */
static enum hm_status collect_output(pid_t pid, int from, uint32_t timeout_ms,
                                     struct hm_program_result *out)
{
    hm_ms end = hm_now_ms() + timeout_ms;
    bool open = true;
    int how;
    for (;;) {
        struct pollfd wait = {.fd = open ? from : -1, .events = POLLIN};
        pid_t ended = waitpid(pid, &how, WNOHANG);
        open = open && read_output(from, &out->output);
        if (ended == pid) {
            out->exit_code = WIFEXITED(how) ? WEXITSTATUS(how) : 128 + WTERMSIG(how);
            return HM_OK;
        }
        if (ended < 0 && errno != EINTR) {
            return HM_IO;
        }
        if (hm_now_ms() >= end) {
            kill(-pid, SIGKILL);
            while (waitpid(pid, &how, 0) < 0 && errno == EINTR) {
            }
            return HM_TIMEOUT;
        }
        (void)poll(&wait, 1, STEP_MS);
    }
}

/* `input` is the descriptor for standard input, or -1. */
static enum hm_status run_program(const char *const argv[], int input, uint32_t timeout_ms,
                                  struct hm_program_result *out)
{
    char path[HM_PROGRAM_PATH_BYTES];
    int ends[2];
    pid_t pid;
    *out = (struct hm_program_result){0};
    if (!hm_program_find(argv[0], path)) {
        return HM_NOT_FOUND;
    }
    if (pipe2(ends, O_CLOEXEC) != 0) {
        return HM_IO;
    }
    HM_AUTO_FREE char **environment = make_environment();
    int error = hm_child_process_start(path, argv, environment, input, ends[1], &pid);
    close(ends[1]);
    (void)fcntl(ends[0], F_SETFL, O_NONBLOCK);
    enum hm_status status = error == 0 ? collect_output(pid, ends[0], timeout_ms, out) : HM_IO;
    close(ends[0]);
    return status;
}

enum hm_status hm_program_run(const char *const argv[], uint32_t timeout_ms,
                              struct hm_program_result *out)
{
    return run_program(argv, -1, timeout_ms, out);
}

/* The input is a file in memory, because writing to a pipe would block, or raise SIGPIPE, if the
 * program does not read its input. */
enum hm_status hm_program_run_with_input(const char *const argv[], struct hm_bytes input,
                                         uint32_t timeout_ms, struct hm_program_result *out)
{
    *out = (struct hm_program_result){0};
    HM_AUTO_CLOSE int file = memfd_create("input", MFD_CLOEXEC);
    if (file < 0) {
        return HM_IO;
    }
    bool is_written = pwrite(file, input.data, input.size, 0) == (ssize_t)input.size;
    return is_written ? run_program(argv, file, timeout_ms, out) : HM_IO;
}

bool hm_program_succeeds(const char *const argv[], uint32_t timeout_ms)
{
    HM_LOCAL(hm_program_result, result);
    return hm_program_run(argv, timeout_ms, &result) == HM_OK && result.exit_code == 0;
}

void hm_program_result_fini(struct hm_program_result *result)
{
    hm_buf_fini(&result->output);
}
