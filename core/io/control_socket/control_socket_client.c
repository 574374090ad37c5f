/* The client of the control socket, for commands. All functions block. */
#include "core/io/control_socket/control_socket.h"
#include "core/io/os/port_lookup.h"
#include "core/io/os/unix_group.h"
#include "core/service/instance_pager.h"

#include <hivemind/system.h>

#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#define SEND_TIMEOUT_S    5
#define LISTING_BYTES_MAX (1u << 30)

enum hm_status hm_control_connect(const char *path, struct hm_control_client *out,
                                  struct hm_buf *error)
{
    struct sockaddr_un name = {.sun_family = AF_UNIX};
    const struct timeval timeout = {.tv_sec = SEND_TIMEOUT_S};
    HM_LOCAL(hm_buf, ignored);
    if (!error) {
        error = &ignored;
    }
    if (strlen(path) >= sizeof name.sun_path) {
        hm_buf_printf(error,
                      "cannot connect to a node at %s: the socket path is longer than %zu bytes",
                      path, sizeof name.sun_path - 1);
        return HM_UNREACHABLE;
    }
    memcpy(name.sun_path, path, strlen(path));
    int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
    /* The timeout also covers connect(), which blocks while the backlog is full. */
    setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &timeout, sizeof timeout);
    if (fd < 0 || connect(fd, (struct sockaddr *)&name, sizeof name) != 0) {
        int why = errno;
        hm_close(fd);
        if (why == EACCES || why == EPERM) {
            hm_buf_printf(error,
                          "%s: permission denied; use sudo, or join the group " HM_GROUP
                          " (usermod -a -G " HM_GROUP " USER)",
                          path);
            return HM_DENIED;
        }
        hm_buf_printf(error, "cannot connect to a node at %s: %s", path, strerror(why));
        return HM_UNREACHABLE;
    }
    *out = (struct hm_control_client){.fd = fd};
    return HM_OK;
}

pid_t hm_control_listener_pid(const struct hm_control_client *client)
{
    struct ucred peer = {0};
    (void)getsockopt(client->fd, SOL_SOCKET, SO_PEERCRED, &peer, &(socklen_t){sizeof peer});
    return peer.pid;
}

bool hm_control_is_of_nginx(const struct hm_control_client *client)
{
    char name[HM_PROGRAM_NAME_BYTES];
    pid_t pid = hm_control_listener_pid(client);
    if (pid <= 0) {
        return false;
    }
    if (kill(pid, 0) != 0 && errno == ESRCH) {
        return true;
    }
    hm_port_lookup_program(pid, name);
    return strcmp(name, "nginx") == 0;
}

bool hm_control_find_nginx(struct hm_control_client *out)
{
    HM_AUTO(globfree) glob_t found = hm_control_list();
    bool runs = false;
    for (size_t i = 0; i < found.gl_pathc && !runs; i++) {
        struct hm_control_client client;
        if (hm_control_connect(found.gl_pathv[i], &client, NULL) == HM_OK) {
            runs = hm_control_is_of_nginx(&client);
            if (runs && out) {
                *out = client;
            } else {
                hm_control_close(&client);
            }
        }
    }
    return runs;
}

enum hm_status hm_control_send(struct hm_control_client *client, const struct hm_message *message)
{
    HM_LOCAL(hm_buf, body);
    HM_LOCAL(hm_buf, frame);
    enum hm_status status = HM_OK;
    hm_message_encode(&body, message);
    hm_put_u32(&frame, (uint32_t)body.size);
    hm_buf_append(&frame, body.data, body.size);
    for (size_t at = 0; at < frame.size && status == HM_OK;) {
        ssize_t done = send(client->fd, frame.data + at, frame.size - at, MSG_NOSIGNAL);
        if (done >= 0) {
            at += (size_t)done;
        } else if (errno != EINTR) {
            status = errno == EAGAIN ? HM_TIMEOUT : HM_IO;
        }
    }
    return status;
}

static hm_ms time_until(hm_ms deadline)
{
    if (deadline == HM_NEVER) {
        return HM_NEVER;
    }
    hm_ms now = hm_now_ms();
    return deadline > now ? deadline - now : 0;
}

/* Reads exactly `size` bytes before the deadline. */
static enum hm_status read_all(int fd, uint8_t *into, size_t size, hm_ms deadline)
{
    while (size > 0) {
        hm_ms left = time_until(deadline);
        struct pollfd wait = {.fd = fd, .events = POLLIN};
        int ready = poll(&wait, 1, left == HM_NEVER ? -1 : (int)hm_min(left, 60000u));
        if (ready == 0 && left <= 60000) {
            return HM_TIMEOUT;
        }
        if (ready <= 0) {
            if (ready < 0 && errno != EINTR) {
                return HM_IO;
            }
            continue;
        }
        ssize_t got = recv(fd, into, size, 0);
        if (got < 0 && errno == EINTR) {
            continue;
        }
        if (got <= 0) {
            return HM_IO;
        }
        into += got;
        size -= (size_t)got;
    }
    return HM_OK;
}

enum hm_status hm_control_receive(struct hm_control_client *client, hm_ms timeout,
                                  struct hm_arena *arena, struct hm_message *out)
{
    uint8_t start[4];
    hm_ms deadline = timeout == HM_NEVER ? HM_NEVER : hm_now_ms() + timeout;
    enum hm_status status = read_all(client->fd, start, sizeof start, deadline);
    if (status != HM_OK) {
        return status;
    }
    struct hm_reader head = hm_reader_of((struct hm_bytes){start, sizeof start});
    uint32_t size = hm_get_u32(&head);
    if (size == 0 || size > HM_WIRE_MESSAGE_BYTES_MAX + 16) {
        return HM_BAD_BYTES;
    }
    uint8_t *body = hm_arena_alloc(arena, size, 1);
    status = read_all(client->fd, body, size, deadline);
    if (status != HM_OK) {
        return status;
    }
    struct hm_reader in = hm_reader_of((struct hm_bytes){body, size});
    status = hm_message_decode(&in, arena, out);
    return status == HM_OK && hm_reader_left(&in) > 0 ? HM_BAD_BYTES : status;
}

/* Sends one request, and receives its response of any kind. */
static enum hm_status exchange_messages(struct hm_control_client *client,
                                        const struct hm_message *request, hm_ms timeout,
                                        struct hm_arena *arena, struct hm_message *answer)
{
    struct hm_message numbered = *request;
    numbered.answer.call = ++client->calls; /* the first field of every request */
    hm_ms deadline = timeout == HM_NEVER ? HM_NEVER : hm_now_ms() + timeout;
    enum hm_status status = hm_control_send(client, &numbered);
    /* Skip late responses to earlier requests that timed out. */
    for (bool is_late = true; status == HM_OK && is_late;) {
        status = hm_control_receive(client, time_until(deadline), arena, answer);
        is_late =
            status == HM_OK && answer->kind != HM_MSG_NONE && answer->answer.call < client->calls;
    }
    if (status != HM_OK) {
        answer->kind = HM_MSG_NONE;
        return status;
    }
    /* Sanitize the text, much of which comes from other nodes. */
    hm_message_make_plain(answer, arena);
    return HM_OK;
}

/* Requests all pages of a listing, and joins them in one instances_reply. */
static enum hm_status collect_instances(struct hm_control_client *client,
                                        const struct hm_instances_page_query *filter, hm_ms timeout,
                                        struct hm_arena *arena, struct hm_message *answer)
{
    enum hm_status status = HM_OK;
    HM_LOCAL(hm_instance_pager, pager);
    HM_LOCAL(hm_buf, instances);
    *answer = (struct hm_message){.kind = HM_MSG_NONE};
    while (status == HM_OK && !pager.is_done) {
        struct hm_message reply;
        const struct hm_message query = hm_instance_pager_next_query(&pager, filter);
        status = exchange_messages(client, &query, timeout, arena, &reply);
        *answer = hm_instance_pager_accept(&pager, &reply, arena);
        const struct hm_instances_reply *page = &answer->instances_reply;
        if (answer->kind != HM_MSG_instances_reply || page->status != HM_OK) {
            return status;
        }
        hm_buf_append(&instances, page->instances, page->instances_count * sizeof *page->instances);
        if (instances.size > LISTING_BYTES_MAX) {
            *answer = HM_MSG(instances_reply, .status = HM_TOO_LARGE,
                             .reason = hm_bytes_of_text(
                                 "the listing exceeds 1 GiB: list one service at a time"));
            return HM_OK;
        }
    }
    if (status == HM_OK) {
        struct hm_instances_reply *all = &answer->instances_reply;
        all->instances = (void *)(uintptr_t)hm_arena_copy(arena, hm_buf_view(&instances)).data;
        all->instances_count = (uint32_t)(instances.size / sizeof *all->instances);
    }
    return status;
}

enum hm_status hm_control_request(struct hm_control_client *client,
                                  const struct hm_message *request, hm_ms timeout,
                                  enum hm_message_kind want, struct hm_arena *arena,
                                  struct hm_message *answer)
{
    bool wants_all_pages =
        request->kind == HM_MSG_instances_page_query && want != HM_MSG_instances_page;
    enum hm_status status =
        wants_all_pages
            ? collect_instances(client, &request->instances_page_query, timeout, arena, answer)
            : exchange_messages(client, request, timeout, arena, answer);
    return status == HM_OK && answer->kind != want ? HM_BAD_BYTES : status;
}

void hm_control_close(struct hm_control_client *client)
{
    close(client->fd);
    client->fd = -1;
}

bool hm_control_query(const char *path, const struct hm_message *question, hm_ms timeout,
                      enum hm_message_kind want, struct hm_arena *arena, struct hm_message *answer)
{
    struct hm_control_client client;
    if (hm_control_connect(path, &client, NULL) != HM_OK) {
        return false;
    }
    enum hm_status status = hm_control_request(&client, question, timeout, want, arena, answer);
    hm_control_close(&client);
    return status == HM_OK;
}
