/* The control socket: a UNIX socket through which commands send requests to a node. A frame is a
 * u32 length and one encoded message. The socket file's mode determines who may connect. */
#pragma once

#include "core/base/status.h"
#include "core/wire/message.h"

#include <glob.h>
#include <sys/types.h>
#include <uv.h>

#define HM_CONTROL_REQUEST_BYTES_MAX (2u << 20)
/* Limit for the incomplete requests and unread responses of all connections together. */
#define HM_CONTROL_BYTES_MAX (128u << 20)

/* ---- paths of sockets ---- */

#define HM_CONTROL_DIRECTORY "/run/hivemind"

/* Appends the default path of a node's socket: /run/hivemind/NAME.sock if this process may write
 * there, else $XDG_RUNTIME_DIR/hivemind/NAME.sock. */
void hm_control_path(const char *name, struct hm_buf *out);

/* Lists the sockets in both directories, whether or not a node listens on them. The directory
 * $XDG_RUNTIME_DIR is used only if this user owns it. Free the result with globfree(3). */
glob_t hm_control_list(void);

/* ---- server, in the node ---- */

/* The credentials of the client process (SO_PEERCRED). */
struct hm_control_peer {
    pid_t pid;
    uid_t uid;
    gid_t gid;
};

struct hm_control_events {
    void *context;
    /* Content of a frame, unchecked; valid during the call. */
    void (*message)(void *context, uint64_t connection, const struct hm_control_peer *peer,
                    struct hm_bytes message);
    void (*closed)(void *context, uint64_t connection);
    uint64_t *malformed; /* counts connections that broke the framing; may be NULL */
};

struct hm_control_server;

/* Creates a listener at `path` with mode 0660 and, if it exists, the group hivemind
 * (unix_group.h). Creates the directory (0755) if its parent exists, and replaces a stale socket
 * file. Returns the descriptor, or -1 with a message in `error` if the path is too long, another
 * node listens there, or the file cannot be created. */
HM_MUST_USE int hm_control_listen(const char *path, struct hm_buf *error);
/* Takes ownership of a listener from hm_control_listen and serves it. Never removes the socket
 * file. */
struct hm_control_server *hm_control_adopt(uv_loop_t *loop, int fd,
                                           const struct hm_control_events *events);
/* Queues one encoded message (copied) for the next hm_control_flush. Does nothing if the connection
 * is gone. A connection that reads too slowly is closed; the loop then calls `closed`. */
void hm_control_reply(struct hm_control_server *control, uint64_t connection,
                      struct hm_bytes message);
/* Writes what is queued as far as the sockets accept it; the loop writes the rest later. Call it
 * before the loop polls, so that all answers of a turn to one connection are one write. */
void hm_control_flush(struct hm_control_server *control);
/* Writes what the sockets accept without blocking, then closes all connections without
 * callbacks. The loop must run once more. Accepts NULL. */
void hm_control_free(struct hm_control_server *control);

/* ---- client, in commands: all functions block ---- */

struct hm_control_client {
    int fd;
    uint64_t calls; /* number of the last hm_control_request call */
};

/* Connects to a node. Returns HM_UNREACHABLE if no node listens at `path`, or HM_DENIED without
 * permission, with a message in `error`, which may be NULL. */
HM_MUST_USE enum hm_status hm_control_connect(const char *path, struct hm_control_client *out,
                                              struct hm_buf *error);
/* Returns true if the socket belongs to a node in nginx, based on the name of the process that
 * last called listen(). If that process has exited, the result is also true: a daemon's socket
 * closes with its process, but the nginx master keeps the socket open until the next node
 * process listens. */
bool hm_control_is_of_nginx(const struct hm_control_client *client);
/* Returns the process that listens on the connection's socket, or 0 if that process is unknown. */
pid_t hm_control_listener_pid(const struct hm_control_client *client);
/* Returns true if a node in nginx accepts connections on this machine. Unless `out` is NULL, it
 * receives the open connection. */
bool hm_control_find_nginx(struct hm_control_client *out);
/* Sends a message. Returns HM_IO if the node has exited, or HM_TIMEOUT if it reads nothing for 5
 * s. */
HM_MUST_USE enum hm_status hm_control_send(struct hm_control_client *client,
                                           const struct hm_message *message);
/* Waits for the next message, and decodes it into `arena`. A `timeout` of HM_NEVER waits
 * forever. Errors: HM_TIMEOUT, HM_IO (the node has exited) and HM_BAD_BYTES. */
HM_MUST_USE enum hm_status hm_control_receive(struct hm_control_client *client, hm_ms timeout,
                                              struct hm_arena *arena, struct hm_message *out);
/* Sends a request, receives the response, and replaces control characters in its texts. Returns
 * HM_BAD_BYTES if the response's kind is not `want`. `answer->kind` is HM_MSG_NONE if no valid
 * response was received.
 *
 * The response to an instances_page_query is one instances_reply with the instances of all pages
 * (core/service/instance_pager.h), unless `want` is a single page. `timeout` applies to each page.
 */
HM_MUST_USE enum hm_status hm_control_request(struct hm_control_client *client,
                                              const struct hm_message *question, hm_ms timeout,
                                              enum hm_message_kind want, struct hm_arena *arena,
                                              struct hm_message *answer);
void hm_control_close(struct hm_control_client *client);
/* Connects to the node at `path`, sends one request like hm_control_request, and disconnects.
 * Returns false if the node is unreachable, or does not respond with the kind `want`. */
HM_MUST_USE bool hm_control_query(const char *path, const struct hm_message *question,
                                  hm_ms timeout, enum hm_message_kind want, struct hm_arena *arena,
                                  struct hm_message *answer);
