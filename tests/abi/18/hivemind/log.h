/* libhivemind: an embeddable replicated log (Raft), for C11 and C++.
 *
 * A *server* represents this process, with an id, an address and a directory. It hosts
 * *participants*, each of which belongs to one named *log*. The participants of a log agree on a
 * sequence of *entries*, and apply them in order to the application's state machine.
 * docs/develop/libhivemind.md explains the model and its guarantees.
 *
 *    hivemind_server_new    creates the server
 *    hivemind_open          opens a participant with its state machine, once per log
 *    hivemind_start         loads the directory and starts the participants
 *    hivemind_fd            becomes readable when hivemind_step has work to do
 *    hivemind_step          does that work; all callbacks are invoked from here
 *    hivemind_server_free   stops and frees the server
 *
 * General rules:
 * - Use a server and its participants from one thread at a time. The library's internal disk
 *   thread never calls the application.
 * - Callbacks may call any function except hivemind_step and hivemind_server_free on the same
 *   server, and those noted below. These calls return HM_BUSY.
 * - Unless noted otherwise, arguments are copied, and returned data belongs to the library and is
 *   valid until the next hivemind_step. Callback arguments are valid until the callback returns.
 * - Strings are NUL-terminated. Times are in milliseconds.
 * - A function that fails changes nothing, including its out-parameters; hivemind_error describes
 *   the failure. Functions that need a running log return HM_NOT_STARTED before hivemind_start.
 * - Running out of memory terminates the process.
 *
 * Status codes are defined in <hivemind/status.h>. */
#ifndef HIVEMIND_LOG_H
#define HIVEMIND_LOG_H

#include <hivemind/status.h>

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#ifdef __cplusplus
extern "C" {
#endif

/* The ABI version at compile time. Each version has its own soname. An application that loads
 * the library with dlopen must compare this with hivemind_abi(). */
#define HIVEMIND_ABI 1u

#define HIVEMIND_ADDRESS_BYTES      56           /* IP:PORT or [IP6]:PORT, including the NUL */
#define HIVEMIND_ENTRY_BYTES_MAX    1048000u     /* maximum size of one submitted entry */
#define HIVEMIND_SNAPSHOT_BYTES_MAX (480u << 20) /* maximum size of a state machine's snapshot */
#define HIVEMIND_MEMBERS_MAX        64u          /* maximum members per log */
#define HIVEMIND_LOGS_MAX           64u          /* maximum logs per server */
#define HIVEMIND_CALLS_MAX          16384u       /* outstanding calls per participant */

/* ---- identities ---- */

/* A 128-bit server id. The id is tied to the data in the server's directory: a server that loses
 * its directory must use a new id. */
struct hivemind_id {
    uint8_t bytes[16];
};

struct hivemind_peer {
    struct hivemind_id id;
    const char *address; /* listen address: IP:PORT or [IP6]:PORT */
};

uint32_t hivemind_abi(void);

/* Derives an id from a name: the first 128 bits of its BLAKE2b hash. */
struct hivemind_id hivemind_id_of(const char *name);
bool hivemind_id_equal(struct hivemind_id a, struct hivemind_id b);

/* ---- custom transports ---- */

/* A custom transport that replaces TCP. All three functions are called from hivemind_step.
 * Addresses are the strings from hivemind_peer; only the transport interprets them. Frames may
 * be lost, duplicated or delayed, but not modified. The library neither encrypts nor
 * authenticates them, so anyone who can inject frames into the transport can write to the log. */
struct hivemind_transport {
    /* Connects to an address. Called before the first frame to it, and again after
     * hivemind_report_disconnect. Return HM_OK if `send` may be called now (the transport may
     * buffer frames). Otherwise `connect` is retried later. */
    enum hm_status (*connect)(void *context, const char *address);
    /* Sends one frame of at most 17 MiB, which is valid only during the call. Return HM_OK if
     * the frame was accepted. Otherwise the frame is dropped, and the connection is treated as
     * lost. */
    enum hm_status (*send)(void *context, const char *address, const void *frame, size_t size);
    /* Returns the next complete frame for this server, valid until the next call. Returns false
     * if no frame is pending. */
    bool (*receive)(void *context, const void **frame, size_t *size);
    void *context;
};

/* ---- servers ---- */

/* If only `id`, `address` and `transport` are set, the server keeps its data in memory. */
struct hivemind_server_config {
    struct hivemind_id id;
    /* The listen address, at which other servers also reach this server. Port 0 picks a free
     * port. */
    const char *address;
    /* The data directory. It is created if necessary, and locked. If NULL, nothing is persisted,
     * and the server must not restart with the same id. */
    const char *directory;
    /* The shared key that encrypts and authenticates frames: either a file from `hivemind
     * keygen`, or 32 bytes. TCP requires one of the two; a custom transport requires neither. */
    const char *key_file;
    const uint8_t *key;
    const struct hivemind_transport *transport; /* NULL: encrypted TCP */
    /* Replaces the system clock, for tests that control time. Must return monotonic
     * milliseconds. Also provides the log time. With a custom clock, schedule hivemind_step by
     * that clock, not by hivemind_fd. */
    uint64_t (*now_ms)(void *context);
    void *clock_context;
    uint64_t seed; /* for election timers and session ids; 0: a random seed */
    /* The election timeout, randomized between this value and twice this value. 0 means 300. */
    uint32_t election_ms;
    uint32_t heartbeat_ms; /* interval between Raft heartbeats; 0: 50 ms */
};

struct hivemind_server;

/* Creates a server, which sends nothing before hivemind_start. Free `*out` with
 * hivemind_server_free. On failure, writes a message to `error`, truncated to `error_size` bytes
 * (which may be 0). Errors: HM_BAD_ARGUMENT; HM_NOT_FOUND, HM_DENIED, HM_BAD_BYTES (the key
 * file); HM_EXISTS (the port is in use); HM_BUSY (another process uses the directory); HM_IO. */
HM_MUST_USE enum hm_status hivemind_server_new(const struct hivemind_server_config *config,
                                               struct hivemind_server **out, char *error,
                                               size_t error_size);
/* Stops and frees the server and all its participants. Pending disk writes are flushed. In all
 * other respects this is like a crash: other members are not notified, and outstanding callbacks
 * are not invoked. Returns HM_BUSY within a callback. Accepts NULL. */
enum hm_status hivemind_server_free(struct hivemind_server *server);

/* Returns the listen address, including the port. Valid for the lifetime of the server. */
const char *hivemind_server_address(const struct hivemind_server *server);
/* Returns the message for the most recent failed call. Valid until the next failure. */
const char *hivemind_error(const struct hivemind_server *server);

/* Loads the directory and starts all open participants. Other logs in the directory can be
 * opened later, as after hivemind_close. Errors: HM_EXISTS (already running); HM_BAD_ARGUMENT (a
 * new participant has no peers, or is missing from the peers with which it bootstraps a log);
 * HM_DAMAGED; HM_DENIED (the directory belongs to another id); HM_IO. After a failure, nothing
 * is running and the call can be retried. */
HM_MUST_USE enum hm_status hivemind_start(struct hivemind_server *server);

/* Returns a descriptor for poll or epoll that is readable whenever hivemind_step has work:
 * frames, disk completions or timers. The descriptor never changes. Do not read from it. */
int hivemind_fd(const struct hivemind_server *server);
/* Returns the milliseconds until the next timer requires hivemind_step: 0 for now, -1 for never.
 * For applications that do not poll hivemind_fd. */
int hivemind_timeout_ms(const struct hivemind_server *server);
/* Performs all pending work without blocking. Errors: HM_BUSY (within a callback),
 * HM_NOT_STARTED. */
enum hm_status hivemind_step(struct hivemind_server *server);
/* Reports that a custom transport lost its connection to `address`. Frames sent there may be
 * lost, and the next frame triggers a reconnect. If the leader was at that address, participants
 * detect its loss immediately. */
void hivemind_report_disconnect(struct hivemind_server *server, const char *address);

/* ---- state machines ---- */

struct hivemind_entry {
    uint64_t index;   /* 1-based position in the log; for 0, see hivemind_watch */
    uint64_t time_ms; /* log time: Unix time from the members' clocks; never decreases */
    const void *data; /* opaque to the library */
    size_t size;
};

/* The result of a submission. */
struct hivemind_outcome {
    enum hm_status status;
    uint64_t index;     /* index of the entry; 0: no entry */
    const char *reason; /* a message, possibly empty; valid during the call */
};

/* The result of `apply`, initialized to HM_OK and an empty reason. Any status is allowed, but
 * HM_NOT_LEADER is converted to HM_CONFLICT. */
struct hivemind_result {
    enum hm_status status;
    char reason[256];
};

struct hivemind_writer;
/* Appends to the snapshot that is being written. Only for use in the machine's `snapshot`. */
void hivemind_write(struct hivemind_writer *writer, const void *data, size_t size);

/* The application's state machine. It must be deterministic: the same entries in the same order
 * must produce the same results and the same snapshot on every participant. `context` is the
 * value from hivemind_log_config. */
struct hivemind_machine {
    /* Applies a committed entry. Called once per entry, in order. `result` is returned to the
     * submitter. A rejected entry stays in the log; the machine decides whether it changes the
     * state. */
    void (*apply)(void *context, const struct hivemind_entry *entry,
                  struct hivemind_result *result);
    /* Serializes the whole state. A snapshot larger than HIVEMIND_SNAPSHOT_BYTES_MAX may be
     * rejected, in which case the log cannot be compacted and keeps growing. NULL if the machine
     * has no state. */
    void (*snapshot)(void *context, struct hivemind_writer *writer);
    /* Replaces the state with a snapshot; also called at startup. Returns HM_OK, or HM_BAD_BYTES
     * with the state unchanged, after which the participant stops applying entries. NULL if the
     * machine has no state. */
    enum hm_status (*install)(void *context, const void *data, size_t size);
    /* Called when the result of hivemind_state or hivemind_members changes. May be NULL. */
    void (*changed)(void *context);
};

/* ---- participants ---- */

struct hivemind_participant;

struct hivemind_log_config {
    const char *name; /* log name: 1 to 63 bytes */
    struct hivemind_machine machine;
    void *context;
    /* If true, the participant joins an existing log (see hivemind_add), and its peers are the
     * members to contact. If false, the participant and its peers bootstrap a new log as voters;
     * all must be opened with the same peers. Ignored if the directory already contains the log. */
    bool joins;
    /* For a joining participant: an initial snapshot from hivemind_snapshot, so that the leader
     * sends only later entries. If NULL, the leader sends a snapshot when needed. */
    const void *snapshot;
    size_t snapshot_size;
    uint32_t keep_entries; /* entries retained for reading; 0: 65,536; at most 131,072 */
    uint32_t keep_bytes;   /* size limit of the retained entries; 0: 1 MiB; at most 4 MiB */
};

/* Opens a participant of a log that is not yet open on this server. `*out` is valid until
 * hivemind_close or hivemind_server_free. After hivemind_start, the participant starts immediately,
 * so `peers` must be complete. A participant that was closed, or that exists in the directory,
 * resumes regardless of `peers`: the next hivemind_step installs its state, and it catches up. (If
 * it was removed from the log, it becomes HIVEMIND_UNJOINED and may contact its peers.) Errors:
 * HM_EXISTS (already open); HM_CONFLICT (the 32-bit hash of the name collides with an open log, or
 * with a forgotten log that is still in the journal, until a later restart); HM_FULL;
 * HM_BAD_ARGUMENT; HM_BAD_BYTES (the snapshot is not from this log); HM_DAMAGED, HM_IO (the log's
 * data in the directory, which is left unchanged). */
HM_MUST_USE enum hm_status hivemind_open(struct hivemind_server *server,
                                         const struct hivemind_log_config *config,
                                         const struct hivemind_peer *peers, size_t peer_count,
                                         struct hivemind_participant **out);
/* Closes this participant; the server and its other participants keep running. Its votes,
 * entries and state (saved here with the machine's `snapshot`) remain in the directory, or in
 * memory without one, so the log can be reopened now or after a restart. Meanwhile, the other
 * members see the participant as down: it still counts toward the quorum size, and if it was the
 * leader, an election follows (call hivemind_transfer first to avoid that). Outstanding
 * callbacks are not invoked. `participant`, and any hivemind_names that wraps it, become
 * invalid. Before hivemind_start, this undoes hivemind_open. Errors: HM_BUSY (within a
 * callback), HM_TOO_LARGE (the state), HM_DAMAGED (the participant is `broken`). */
HM_MUST_USE enum hm_status hivemind_close(struct hivemind_participant *participant);
/* Closes this participant like hivemind_close, and permanently deletes its data, including its
 * votes. A member must therefore be removed first: call hivemind_remove and wait for
 * HIVEMIND_REMOVED. The exception is the only member, in which case the log ceases to exist.
 * Errors: HM_BUSY (within a callback), HM_DENIED (the participant is, or may still be, a
 * member), HM_NOT_STARTED. */
HM_MUST_USE enum hm_status hivemind_forget(struct hivemind_participant *participant);
/* Adds peers, before hivemind_start. HM_EXISTS: the server is running; HM_FULL; HM_BAD_ARGUMENT. */
HM_MUST_USE enum hm_status hivemind_add_peers(struct hivemind_participant *participant,
                                              const struct hivemind_peer *peers, size_t count);

enum hivemind_role {
    HIVEMIND_UNJOINED, /* not in any configuration that this participant has seen */
    HIVEMIND_LEARNER,  /* receives all entries, but does not vote yet */
    HIVEMIND_FOLLOWER,
    HIVEMIND_CANDIDATE,
    HIVEMIND_LEADER,
    HIVEMIND_REMOVED, /* this participant has learned of its removal */
};

struct hivemind_state {
    enum hivemind_role role;
    bool ready;                /* there is a leader; on the leader, a quorum is responding */
    bool broken;               /* an entry or snapshot was invalid; nothing more is applied */
    bool disk_failing;         /* cannot vote or be leader until the disk recovers */
    struct hivemind_id leader; /* id of the leader; zero: not known */
    bool set_back; /* the directory was rolled back before startup: this participant lacked entries
                      that it had acknowledged, and received them again. Its earlier votes are lost;
                      if that risk is unacceptable, remove it and re-add it with a new id. Also set
                      if the other members were rolled back and committed different entries; `ready`
                      then stays false until this participant is re-added */
    uint64_t term;
    uint64_t index;   /* index of the last entry applied locally */
    uint64_t oldest;  /* index of the oldest readable entry; index + 1 if none */
    uint64_t pending; /* number of entries stored locally but not known to be committed */
    uint64_t waiting; /* number of outstanding calls of this participant */
    uint64_t refused; /* malformed or misdirected frames that this server received */
};

/* Writes the participant's current state to `out`. Errors: HM_NOT_STARTED. */
HM_MUST_USE enum hm_status hivemind_state(const struct hivemind_participant *participant,
                                          struct hivemind_state *out);

struct hivemind_member {
    struct hivemind_id id;
    char address[HIVEMIND_ADDRESS_BYTES];
    bool votes; /* true: a voter; false: a learner */
};

/* Copies up to `most` members of the current local configuration to `out`, and sets `*count` to
 * the total number of members. Errors: HM_NOT_STARTED. */
HM_MUST_USE enum hm_status hivemind_members(const struct hivemind_participant *participant,
                                            struct hivemind_member *out, size_t most,
                                            size_t *count);

/* ---- writing ---- */

/* Called once, from hivemind_step, for every call that was accepted (HM_OK). */
typedef void hivemind_done(void *context, const struct hivemind_outcome *outcome);

/* Submits an entry from any participant; it is forwarded to the leader. `done`, which may be NULL,
 * receives the machine's result once the entry is committed and applied locally. (If this
 * participant is not a member yet, the leader replies, possibly before the local apply.) The entry
 * is applied only once, even across leader changes. One participant's submissions are applied in
 * order only while the leader is stable and no frame is lost. If order matters, wait for each
 * result, or combine the changes into one entry. Results from the library: HM_REMOVED (this
 * participant was removed; outcome unknown), HM_TIMEOUT (no leader for 20 minutes; outcome
 * unknown), HM_SESSION_EXPIRED (the local clock is off by more than 10 minutes; not applied).
 * Immediate errors: HM_TOO_LARGE, HM_FULL (HIVEMIND_CALLS_MAX or 64 MiB pending),
 * HM_NOT_STARTED. */
HM_MUST_USE enum hm_status hivemind_submit(struct hivemind_participant *participant,
                                           const void *data, size_t size, hivemind_done *done,
                                           void *context);

/* Creates a session that can outlive this process. The application persists the id and numbers
 * its requests; after a restart, it resubmits those whose result is unknown. The first request
 * must arrive within 50 minutes of log time. */
struct hivemind_id hivemind_session(struct hivemind_participant *participant);
/* Like hivemind_submit, but deduplicated by `session` and `seq`, which starts at 1. At most 64
 * entries may be outstanding. HM_SESSION_EXPIRED: `seq` is older than that window, or the
 * session was idle for an hour; the entry is not applied (again). HM_COMPACTED: the entry was
 * already applied, but its result is no longer available. HM_BAD_ARGUMENT: `seq` or `session` is
 * zero. */
HM_MUST_USE enum hm_status hivemind_submit_once(struct hivemind_participant *participant,
                                                struct hivemind_id session, uint64_t seq,
                                                const void *data, size_t size, hivemind_done *done,
                                                void *context);

/* ---- reading ---- */

/* Reads up to `most` locally applied entries, starting at index `from`. `*count` is 0 if there
 * are none yet. Errors: HM_COMPACTED (`from` precedes the oldest retained entry; see
 * hivemind_state), HM_BAD_ARGUMENT (`from` is 0), HM_NOT_STARTED. */
HM_MUST_USE enum hm_status hivemind_read(const struct hivemind_participant *participant,
                                         uint64_t from, struct hivemind_entry *out, size_t most,
                                         size_t *count);

/* hivemind_watch subscribes to entries, starting at index `from`. hivemind_step calls
 * `committed` once per entry, in order, after the entry is applied. If a snapshot replaced
 * undelivered entries, one call with index 0 marks the gap, and delivery resumes at the oldest
 * retained entry. Pass `*watch` to hivemind_unwatch. Errors are as for hivemind_read. */
typedef void hivemind_committed(void *context, const struct hivemind_entry *entry);
HM_MUST_USE enum hm_status hivemind_watch(struct hivemind_participant *participant, uint64_t from,
                                          hivemind_committed *committed, void *context,
                                          uint64_t *watch);
/* Cancels a watch. An unknown watch id is ignored. */
void hivemind_unwatch(struct hivemind_participant *participant, uint64_t watch);

/* Prepares a linearizable read. When `done` reports HM_OK, the local machine has applied
 * everything that was committed before this call, and `index` is its last entry. Costs one round
 * trip to a quorum and no disk write. Other results: HM_REMOVED, HM_TIMEOUT, as for
 * hivemind_submit. Immediate errors: HM_FULL, HM_NOT_STARTED. */
HM_MUST_USE enum hm_status hivemind_barrier(struct hivemind_participant *participant,
                                            hivemind_done *done, void *context);

/* ---- members ---- */

/* Membership changes. Any participant can request a change; a joining participant can add
 * itself. Changes are applied one at a time, and are idempotent. `done` may be NULL. Results:
 * HM_OK (committed), HM_FULL (HIVEMIND_MEMBERS_MAX), HM_REMOVED, HM_TIMEOUT. Immediate errors:
 * HM_BAD_ARGUMENT, HM_FULL, HM_NOT_STARTED. */

/* Adds a learner, or changes a member's address. The leader promotes the learner to voter once
 * it has caught up. A learner that never connects does not block anything. */
HM_MUST_USE enum hm_status hivemind_add(struct hivemind_participant *participant,
                                        const struct hivemind_peer *peer, hivemind_done *done,
                                        void *context);
/* Removes a member, which may be this participant. A leader commits its own removal and then
 * transfers leadership. The result is HM_BAD_ARGUMENT if the member is the last voter. */
HM_MUST_USE enum hm_status hivemind_remove(struct hivemind_participant *participant,
                                           struct hivemind_id id, hivemind_done *done,
                                           void *context);
/* Transfers leadership to the voter `id`. Results: HM_OK (it is the leader), HM_NOT_FOUND (it is
 * not a voter), HM_TIMEOUT (after 10 s). */
HM_MUST_USE enum hm_status hivemind_transfer(struct hivemind_participant *participant,
                                             struct hivemind_id id, hivemind_done *done,
                                             void *context);

/* ---- snapshots ---- */

/* Takes a snapshot of the machine and the retained entries, for opening a joining participant.
 * The bytes are opaque and portable, and are valid until the next hivemind_snapshot or
 * hivemind_step. That step also compacts the log on disk, which otherwise happens automatically
 * as the log grows. Errors: HM_NOT_READY (nothing is applied or persisted yet), HM_BUSY (within
 * `apply`, `snapshot` or `install`), HM_TOO_LARGE, HM_DAMAGED (the participant is `broken`),
 * HM_IO, HM_NOT_STARTED. */
HM_MUST_USE enum hm_status hivemind_snapshot(struct hivemind_participant *participant,
                                             const void **data, size_t *size);

#ifdef __cplusplus
}
#endif

#endif
