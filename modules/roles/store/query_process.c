#include "modules/roles/store/query_process.h"
#include "modules/roles/store/row_reader.h"

#include <hivemind/command.h>
#include <hivemind/system.h>

#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#define START_MS 1000u /* time allowed for starting the query process on a busy machine */
/* Memory limit of the query process: SQLite's heap plus the result. */
#define MEMORY_BYTES (160u << 20)
/* Output limit of the query process; a result has at most about 900 KiB. */
#define OUTPUT_BYTES (2u << 20)

/* ---- in the node ---- */

/* Sends the SQL and reads the process's output until EOF. Returns false on timeout or excess
 * output. */
static bool exchange_with_process(int end, struct hm_bytes sql, struct hm_buf *output_text)
{
    hm_ms until = hm_now_ms() + HM_STORE_SLOW_MS + START_MS;
    size_t sent = 0;
    for (hm_ms now; (now = hm_now_ms()) < until && output_text->size < OUTPUT_BYTES;) {
        struct pollfd ready = {end, (short)(POLLIN | (sent < sql.size ? POLLOUT : 0)), 0};
        if (poll(&ready, 1, (int)(until - now)) > 0 && (ready.revents & POLLOUT)) {
            ssize_t size = send(end, sql.data + sent, sql.size - sent, MSG_DONTWAIT | MSG_NOSIGNAL);
            if (size > 0) {
                sent += (size_t)size;
            } else if (size < 0 && errno == EPIPE) {
                sent = sql.size;
            }
            if (sent == sql.size) {
                (void)shutdown(end, SHUT_WR);
            }
        } else if (ready.revents) {
            uint8_t *into = hm_buf_extend(output_text, 64u << 10);
            ssize_t size = recv(end, into, 64u << 10, MSG_DONTWAIT);
            output_text->size -= (64u << 10) - (size_t)(size > 0 ? size : 0);
            if (size == 0 || (size < 0 && errno != EAGAIN)) {
                return true;
            }
        }
    }
    return false;
}

enum hm_status hm_store_run_query(const char *path, struct hm_bytes sql, struct hm_buf *out,
                                  struct hm_buf *why)
{
    static const char prefix[] = "hivemind: ";
    const char *const arguments[] = {"hivemind", "store", "query-file", path, NULL};
    HM_LOCAL(hm_buf, output_text);
    int ends[2];
    pid_t pid;
    int how = 0;
    int error = socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends) == 0 ? 0 : errno;
    if (error == 0) {
        error =
            hm_child_process_start("/proc/self/exe", arguments, environ, ends[1], ends[1], &pid);
        close(ends[1]);
    }
    if (error) {
        hm_buf_printf(why, "cannot start the SQL query process: %s", strerror(error));
        return HM_IO;
    }
    bool is_done = exchange_with_process(ends[0], sql, &output_text);
    close(ends[0]);
    if (!is_done) {
        (void)kill(pid, SIGKILL);
    }
    while (waitpid(pid, &how, 0) < 0 && errno == EINTR) {
    }
    if (is_done && how == 0) {
        hm_buf_append(out, output_text.data, output_text.size);
        return HM_OK;
    }
    if (!is_done || (WIFSIGNALED(how) && WTERMSIG(how) == SIGXCPU)) {
        hm_buf_append_text(why, "the query exceeded the time limit of 1 second");
    } else if (WIFSIGNALED(how) || output_text.size < sizeof prefix) {
        hm_buf_printf(why, "the query exceeded the memory limit of %u MiB",
                      HM_STORE_QUERY_BYTES >> 20);
    } else { /* strip the prefix and the newline */
        hm_buf_append(why, output_text.data + sizeof prefix - 1, output_text.size - sizeof prefix);
    }
    return HM_BAD_ARGUMENT;
}

/* ---- in the child process ---- */

/* Sets resource limits. The memory limit is relative to the current size, which is large with
 * sanitizers. */
static void limit_process(void)
{
    unsigned long pages = 0;
    FILE *file = fopen("/proc/self/statm", "re");
    if (file) {
        (void)!fscanf(file, "%lu", &pages);
        fclose(file);
    }
    rlim_t memory = (rlim_t)pages * (rlim_t)sysconf(_SC_PAGESIZE) + MEMORY_BYTES;
    (void)setrlimit(RLIMIT_AS, &(struct rlimit){memory, memory});
    const rlim_t seconds = HM_STORE_SLOW_MS / 1000 + 1;
    (void)setrlimit(RLIMIT_CPU, &(struct rlimit){seconds, seconds});
    (void)setrlimit(RLIMIT_CORE, &(struct rlimit){0, 0});
    (void)prctl(PR_SET_PDEATHSIG, SIGKILL);
    sqlite3_hard_heap_limit64(HM_STORE_QUERY_BYTES);
}

int hm_store_serve_query(struct hm_cli *cli)
{
    struct hm_store_file file;
    HM_LOCAL(hm_buf, sql);
    HM_LOCAL(hm_buf, answer);
    HM_LOCAL(hm_buf, why);
    char bytes[4096];
    limit_process();
    for (size_t size; (size = fread(bytes, 1, sizeof bytes, stdin)) > 0;) {
        hm_buf_append(&sql, bytes, size);
    }
    enum hm_status status = hm_store_file_open(&file, hm_cli_arg(cli, 0), false);
    if (status != HM_OK) {
        return hm_cli_error(cli, status, "cannot read %s", hm_cli_arg(cli, 0));
    }
    status = hm_reader_query(&file, hm_buf_view(&sql), &answer, &why);
    hm_store_file_close(&file);
    if (status != HM_OK) {
        return hm_cli_error(cli, status, "%s", hm_buf_text(&why));
    }
    fwrite(answer.data, 1, answer.size, stdout);
    return fflush(stdout) == 0 ? 0 : 1;
}
