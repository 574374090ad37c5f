/* libhivemind: a replicated log to build on. One header, C11 or C++.
 *
 * A *server* is this process as others know it: an id, an address, a directory. It hosts
 * *participants*, each in one *log*, known by its name. The participants of a log agree on one
 * sequence of *entries*; each applies them, in that order, to a state machine of the program's own.
 * docs/develop/libhivemind.md explains the model and what is guaranteed.
 *
 *     hivemind_server_new    who this process is
 *     hivemind_open          a participant and its state machine, for every log
 *     hivemind_start         finds what the directory holds, and takes part
 *     hivemind_fd            readable when hivemind_step has something to do
 *     hivemind_step          does it; the program's functions are called from here and nowhere else
 *     hivemind_server_free
 *
 * Rules for all of it:
 *  - One thread at a time in a server and its participants. The library has a thread of its own for
 *    the disk; it never calls the program.
 *  - The program's functions may call everything but hivemind_step and hivemind_server_free of the
 *    same server, and what says so below (all say HM_BUSY).
 *  - What a function is given is copied before it returns, unless it says otherwise. What it gives
 *    belongs to the library and is valid until the next hivemind_step, unless it says otherwise;
 *    what one of the program's functions is given, until that returns.
 *  - Texts end with a NUL. Times are in milliseconds.
 *  - A function that does not return HM_OK has changed nothing and written nothing to its
 *    out-parameters; hivemind_error has a sentence about it. Before hivemind_start all that needs a
 *    running log says HM_NOT_STARTED.
 *  - Running out of memory ends the process.
 *
 * The statuses are those of <hivemind/status.h>. */
#ifndef HIVEMIND_LOG_H
#define HIVEMIND_LOG_H

#include <hivemind/status.h>

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#ifdef __cplusplus
extern "C" {
#endif

/* The version of the interface that a program was compiled for. Libraries of other versions have
 * other sonames; a program that loads the library by hand compares this with hivemind_abi(). */
#define HIVEMIND_ABI 1u

#define HIVEMIND_ADDRESS_BYTES      56           /* a text IP:PORT or [IP6]:PORT with its NUL */
#define HIVEMIND_ENTRY_BYTES_MAX    1048000u     /* limit of one submission */
#define HIVEMIND_SNAPSHOT_BYTES_MAX (480u << 20) /* limit of what a machine's `snapshot` writes */
#define HIVEMIND_MEMBERS_MAX        64u          /* limit of one log */
#define HIVEMIND_LOGS_MAX           64u          /* limit of one server */
#define HIVEMIND_CALLS_MAX          16384u       /* unanswered calls of one participant */

/* ---- who is who ---- */

/* The id of a server, 128 bits. It belongs to the data in the server's directory: a server that has
 * lost its directory must come back with another id. */
struct hivemind_id {
    uint8_t bytes[16];
};

struct hivemind_peer {
    struct hivemind_id id;
    const char *address; /* IP:PORT or [IP6]:PORT, where it listens */
};

uint32_t hivemind_abi(void);

/* The id that stands for a name: the first 128 bits of its BLAKE2b hash. */
struct hivemind_id hivemind_id_of(const char *name);
bool hivemind_id_equal(struct hivemind_id a, struct hivemind_id b);

/* ---- a transport of the program's own ---- */

/* A transport of the program's own, in place of TCP. All three functions are called from
 * hivemind_step. Addresses are the texts of hivemind_peer, which only these functions interpret.
 * Frames may be lost, repeated or late, but not changed. They are not sealed, so everybody who can
 * insert frames into this transport can write to the log. */
struct hivemind_transport {
    /* Connects to an address. Called before the first frame to it, and again after hivemind_lost.
     * HM_OK: `send` may be called now (frames may wait within the transport). Otherwise `connect`
     * is called again later. */
    enum hm_status (*connect)(void *context, const char *address);
    /* Sends one frame of at most 17 MiB, which is valid during the call. HM_OK: it was accepted.
     * Otherwise it is dropped, and the connection counts as lost. */
    enum hm_status (*send)(void *context, const char *address, const void *frame, size_t size);
    /* Gives the next frame for this server, whole as it was sent, valid until the next call. False:
     * there is none. */
    bool (*receive)(void *context, const void **frame, size_t *size);
    void *context;
};

/* ---- servers ---- */

/* If all but `id`, `address` and `transport` is zero, the server keeps its data in memory. */
struct hivemind_server_config {
    struct hivemind_id id;
    /* Where other servers reach this one, and where it listens; port 0: a free one. */
    const char *address;
    /* Created if it does not exist, and locked for this process. NULL: nothing is stored, and the
     * server must not come back with the same id. */
    const char *directory;
    /* The key that frames are sealed with, the same on all servers: a file that `hivemind
     * keygen` has written, or 32 bytes. TCP needs one of them; a transport of the program's own
     * needs none. */
    const char *key_file;
    const uint8_t *key;
    const struct hivemind_transport *transport; /* NULL: sealed TCP */
    /* A clock in place of the system's, for tests that control the time: milliseconds that never go
     * back. It also gives the log time. A program with such a clock calls hivemind_step by this
     * clock, not by hivemind_fd. */
    uint64_t (*now_ms)(void *context);
    void *clock_context;
    uint64_t seed; /* for election timers and session ids; 0: drawn from the system */
    /* How long the leader is silent before an election, up to twice this; 0: 300. */
    uint32_t election_ms;
    uint32_t heartbeat_ms; /* 0: 50 */
};

struct hivemind_server;

/* Creates a server, which sends nothing before hivemind_start. Free `*out` with
 * hivemind_server_free. On failure `error` gets a sentence (`error_size` bytes, cut to fit; 0: not
 * wanted): HM_BAD_ARGUMENT, HM_NOT_FOUND, HM_DENIED, HM_BAD_BYTES (the key file), HM_EXISTS (the
 * port is in use), HM_BUSY (another process uses the directory), HM_IO. */
HM_MUST_USE enum hm_status hivemind_server_new(const struct hivemind_server_config *config,
                                               struct hivemind_server **out, char *error,
                                               size_t error_size);
/* Ends the server with all its participants. What is queued for the disk is written; otherwise this
 * is like a crash: other members are not told, and outstanding callbacks are not called. HM_BUSY
 * within a callback. NULL is fine. */
enum hm_status hivemind_server_free(struct hivemind_server *server);

/* Where it listens, with its port. Valid as long as the server. */
const char *hivemind_server_address(const struct hivemind_server *server);
/* A sentence about the last function that did not return HM_OK; valid until the next one. */
const char *hivemind_error(const struct hivemind_server *server);

/* Reads the directory, and starts all participants that are open. A log in the directory that is
 * not open can be opened later, as after hivemind_close. HM_EXISTS: the server is running;
 * HM_BAD_ARGUMENT: a new participant has no peers, or is not among those with which it founds a
 * log; HM_DAMAGED; HM_DENIED: the directory belongs to another id; HM_IO. After a failure nothing
 * runs, and the call can be repeated. */
HM_MUST_USE enum hm_status hivemind_start(struct hivemind_server *server);

/* A descriptor that is readable whenever hivemind_step has something to do: frames, the disk, or
 * time. It never changes, and must not be read. A program can add it to its epoll set or poll
 * array. */
int hivemind_fd(const struct hivemind_server *server);
/* Milliseconds until a step is due because time has passed, for programs that do not wait for the
 * descriptor; 0: now, -1: never. */
int hivemind_timeout_ms(const struct hivemind_server *server);
/* Does what can be done without waiting. HM_BUSY: called from a callback; HM_NOT_STARTED. */
enum hm_status hivemind_step(struct hivemind_server *server);
/* For a transport of the program's own: the connection to this address was lost. Frames that were
 * sent there may be lost, and the next one needs a new connection. If the leader was there, this
 * participant notices at once that it is gone. */
void hivemind_lost(struct hivemind_server *server, const char *address);

/* ---- state machines ---- */

struct hivemind_entry {
    uint64_t index;   /* 1, 2, 3, .. of this log; 0: see hivemind_watch */
    uint64_t time_ms; /* log time: Unix time by the members' clocks, never going back */
    const void *data; /* not interpreted */
    size_t size;
};

/* The result of a submission. */
struct hivemind_outcome {
    enum hm_status status;
    uint64_t index;     /* index of its entry; 0: there is none */
    const char *reason; /* a sentence, perhaps empty; valid during the call */
};

/* The answer of a state machine. Before `apply` it is HM_OK and empty. Any status is allowed;
 * HM_NOT_LEADER is changed to HM_CONFLICT. */
struct hivemind_result {
    enum hm_status status;
    char reason[256];
};

struct hivemind_writer;
/* Appends to the snapshot that is being written. Only for use in the machine's `snapshot`. */
void hivemind_write(struct hivemind_writer *writer, const void *data, size_t size);

/* The state machine of the program. It must be deterministic: the same entries in the same order
 * give the same results and the same snapshot on every participant. `context` is that of
 * hivemind_open. */
struct hivemind_machine {
    /* Applies a committed entry. Called once for each, in order. The answer becomes the result of
     * the submission. An entry that the machine refuses stays in the log; whether it changes the
     * state is up to the machine. */
    void (*apply)(void *context, const struct hivemind_entry *entry,
                  struct hivemind_result *result);
    /* Writes the whole state. If that has more than HIVEMIND_SNAPSHOT_BYTES_MAX bytes, the snapshot
     * may be refused: then the log cannot be shortened, and grows. NULL: there is no state. */
    void (*snapshot)(void *context, struct hivemind_writer *writer);
    /* Replaces the state by that of a snapshot; also called at a start. HM_OK, or HM_BAD_BYTES with
     * the state unchanged: the participant then applies no further entries. NULL: there is no
     * state. */
    enum hm_status (*install)(void *context, const void *data, size_t size);
    /* The result of hivemind_state or hivemind_members has changed. May be NULL. */
    void (*changed)(void *context);
};

/* ---- participants ---- */

struct hivemind_participant;

struct hivemind_log_config {
    const char *name; /* of the log: 1 to 63 bytes */
    struct hivemind_machine machine;
    void *context;
    /* True: the log exists, and this participant is to be added to it (hivemind_add); its peers are
     * the members that it may ask. False: this participant and its peers found the log, and all of
     * them vote; each is opened with the same peers. Ignored if the directory has the log. */
    bool joins;
    /* For a participant that joins: a snapshot of hivemind_snapshot to start with, so that the
     * leader sends only later entries. NULL: the leader sends a snapshot if one is needed. */
    const void *snapshot;
    size_t snapshot_size;
    uint32_t keep_entries; /* entries that stay readable; 0: 65,536, at most 131,072 */
    uint32_t keep_bytes;   /* their size; 0: 1 MiB, at most 4 MiB */
};

/* Opens a participant of a log that this server does not take part in yet. It is valid as long as
 * the server, or until hivemind_close.
 * After hivemind_start the participant starts at once, and must have its peers in `peers`. One that
 * was closed, or that is in the directory, continues as it was, whatever its peers are: the next
 * hivemind_step installs its state, and it gets the entries that it has missed. (One that was
 * removed is HIVEMIND_UNJOINED then, and may ask its peers.)
 * HM_EXISTS: it is open; HM_CONFLICT: the 32-bit hash of the name equals that of an open log, or of
 * a forgotten log that is still in the journal (then it can be opened after a later start);
 * HM_FULL; HM_BAD_ARGUMENT; HM_BAD_BYTES: the snapshot is not one of this log; HM_DAMAGED, HM_IO:
 * the log's data in the directory, which stays as it is. */
HM_MUST_USE enum hm_status hivemind_open(struct hivemind_server *server,
                                         const struct hivemind_log_config *config,
                                         const struct hivemind_peer *peers, size_t peer_count,
                                         struct hivemind_participant **out);
/* Ends this participant, while the server and its other participants go on. The log can be opened
 * again, now or after a later start: its votes and entries, and its state, which the machine's
 * `snapshot` writes here, stay in the directory (without one: in memory). For the other members
 * this one is down meanwhile: it still counts for the majority, and if it leads, an election
 * follows, unless hivemind_transfer was called before. Outstanding callbacks are not called.
 * `participant` is not valid afterwards, nor is the hivemind_names around it. Before hivemind_start
 * this undoes hivemind_open. HM_BUSY: within a callback; HM_TOO_LARGE: its state; HM_DAMAGED: it is
 * broken. */
HM_MUST_USE enum hm_status hivemind_close(struct hivemind_participant *participant);
/* Ends this participant for good, and deletes its data in the directory, for a log that the program
 * does not need any more. Its votes are deleted, too. So a member is removed first
 * (hivemind_remove, until hivemind_state says HIVEMIND_REMOVED), unless it is the only one: then
 * the log ends with it. Otherwise as hivemind_close. HM_BUSY: within a callback; HM_DENIED: it is a
 * member, or cannot know yet that it is none; HM_NOT_STARTED. */
HM_MUST_USE enum hm_status hivemind_forget(struct hivemind_participant *participant);
/* Adds peers, before hivemind_start. HM_EXISTS: the server is running; HM_FULL; HM_BAD_ARGUMENT. */
HM_MUST_USE enum hm_status hivemind_add_peers(struct hivemind_participant *participant,
                                              const struct hivemind_peer *peers, size_t count);

enum hivemind_role {
    HIVEMIND_UNJOINED, /* in no configuration that this participant knows */
    HIVEMIND_LEARNER,  /* gets all entries, does not vote yet */
    HIVEMIND_FOLLOWER,
    HIVEMIND_CANDIDATE,
    HIVEMIND_LEADER,
    HIVEMIND_REMOVED, /* this participant knows that it was removed */
};

struct hivemind_state {
    enum hivemind_role role;
    bool ready;        /* there is a leader; if it is this participant, a quorum answers it */
    bool broken;       /* an entry or snapshot was not understood: nothing is applied any more */
    bool disk_failing; /* it neither votes nor leads until the disk works again */
    struct hivemind_id leader; /* zero: not known */
    bool set_back; /* the directory was an older copy when the server started: this participant
                      lacked entries that it had acknowledged, and got them again. Its earlier votes
                      are forgotten: where that is too great a risk, it is removed from the log and
                      comes back under another id. Also set if the others were set back, and have
                      committed other entries: then `ready` stays false until that is done */
    uint64_t term;
    uint64_t index;   /* of the last entry applied here */
    uint64_t oldest;  /* of the oldest entry that can be read; index + 1: none */
    uint64_t pending; /* stored here and not known to be committed */
    uint64_t waiting; /* calls of this participant that are not answered */
    uint64_t refused; /* frames for this server that were malformed or not meant for it */
};

/* HM_NOT_STARTED. */
HM_MUST_USE enum hm_status hivemind_state(const struct hivemind_participant *participant,
                                          struct hivemind_state *out);

struct hivemind_member {
    struct hivemind_id id;
    char address[HIVEMIND_ADDRESS_BYTES];
    bool votes; /* false: a learner */
};

/* The configuration in force here: at most `most` into `out`, all of them counted in `*count`.
 * HM_NOT_STARTED. */
HM_MUST_USE enum hm_status hivemind_members(const struct hivemind_participant *participant,
                                            struct hivemind_member *out, size_t most,
                                            size_t *count);

/* ---- writing ---- */

/* Called once, from hivemind_step, for every call that was accepted (HM_OK). */
typedef void hivemind_done(void *context, const struct hivemind_outcome *outcome);

/* Submits an entry. Any participant may do so; the entry is passed to the leader. `done` (may be
 * NULL) is called when the entry is committed and applied here, with the machine's answer. The
 * entry is applied once, even if the leader changes. (For a participant that is not added yet the
 * leader answers, perhaps before the entry is applied here.) Submissions of one participant are
 * applied in their order as long as the leader stays and no frame is lost. If the order matters,
 * wait for one before the next, or put both into one entry. Results that are not from the machine:
 * HM_REMOVED (this participant was removed meanwhile: it is not known whether the entry is
 * applied), HM_TIMEOUT (no leader for 20 minutes: also not known), HM_SESSION_EXPIRED (this
 * machine's clock is off by more than 10 minutes: not applied). Not accepted: HM_TOO_LARGE, HM_FULL
 * (HIVEMIND_CALLS_MAX, or 64 MiB wait), HM_NOT_STARTED. */
HM_MUST_USE enum hm_status hivemind_submit(struct hivemind_participant *participant,
                                           const void *data, size_t size, hivemind_done *done,
                                           void *context);

/* Makes a session that outlives this process. The program stores its id and counts its requests;
 * after a restart it submits those again whose result it does not know. The first request has to
 * come within 50 minutes of log time. */
struct hivemind_id hivemind_session(struct hivemind_participant *participant);
/* hivemind_submit in a session of the program: `seq` counts from 1, and the same seq again is the
 * same entry. At most 64 entries may be unanswered. HM_SESSION_EXPIRED: the seq is older than
 * those, or the session was idle for an hour; the entry is not applied (again). HM_COMPACTED: the
 * entry was applied before, and the machine's answer is no longer known. HM_BAD_ARGUMENT: seq 0 or
 * a zero session. */
HM_MUST_USE enum hm_status hivemind_submit_once(struct hivemind_participant *participant,
                                                struct hivemind_id session, uint64_t seq,
                                                const void *data, size_t size, hivemind_done *done,
                                                void *context);

/* ---- reading ---- */

/* Pull: committed entries from `from` on, as applied here: at most `most` into `out`; `*count` is 0
 * when there is none yet. HM_COMPACTED: `from` is older than the oldest that is kept, which
 * hivemind_error and hivemind_state name; HM_BAD_ARGUMENT: 0; HM_NOT_STARTED. */
HM_MUST_USE enum hm_status hivemind_read(const struct hivemind_participant *participant,
                                         uint64_t from, struct hivemind_entry *out, size_t most,
                                         size_t *count);

/* Push: `committed` is called from hivemind_step for every entry from `from` on, each once and in
 * order, after the machine has it. When a snapshot took the place of entries that were not told
 * yet, one call with index 0 stands for them, and the next entry is the oldest that is kept.
 * `*watch` is for hivemind_unwatch. Errors as hivemind_read. */
typedef void hivemind_committed(void *context, const struct hivemind_entry *entry);
HM_MUST_USE enum hm_status hivemind_watch(struct hivemind_participant *participant, uint64_t from,
                                          hivemind_committed *committed, void *context,
                                          uint64_t *watch);
/* Ends the calls. An unknown number is ignored. */
void hivemind_unwatch(struct hivemind_participant *participant, uint64_t watch);

/* A linearizable read: when `done` says HM_OK, this participant's machine has all that was
 * committed anywhere before this call; `index` is that of its last entry. Costs a round trip to a
 * quorum, no disk. HM_REMOVED, HM_TIMEOUT as above. Not taken: HM_FULL, HM_NOT_STARTED. */
HM_MUST_USE enum hm_status hivemind_barrier(struct hivemind_participant *participant,
                                            hivemind_done *done, void *context);

/* ---- members ---- */

/* Changes of the members. Any participant may request them, also one that joins, for itself. They
 * are made one after the other. A change that is already in effect gives HM_OK. `done` may be NULL;
 * results: HM_OK once it is committed, HM_FULL (HIVEMIND_MEMBERS_MAX), HM_REMOVED, HM_TIMEOUT. Not
 * accepted: HM_BAD_ARGUMENT, HM_FULL, HM_NOT_STARTED. */

/* Adds a learner, or gives a member another address. The leader lets the learner vote as soon as it
 * has caught up. A learner that never appears delays nothing. */
HM_MUST_USE enum hm_status hivemind_add(struct hivemind_participant *participant,
                                        const struct hivemind_peer *peer, hivemind_done *done,
                                        void *context);
/* Removes a member, which may be this participant. A leader that is removed commits that, and hands
 * leadership over. HM_BAD_ARGUMENT (as a result): it is the last voter. */
HM_MUST_USE enum hm_status hivemind_remove(struct hivemind_participant *participant,
                                           struct hivemind_id id, hivemind_done *done,
                                           void *context);
/* Hands leadership to this voter. HM_OK: it leads; HM_NOT_FOUND: it does not vote; HM_TIMEOUT: not
 * within 10 s. */
HM_MUST_USE enum hm_status hivemind_transfer(struct hivemind_participant *participant,
                                             struct hivemind_id id, hivemind_done *done,
                                             void *context);

/* ---- snapshots ---- */

/* A snapshot of now, machine and kept entries, from which a participant that joins can be opened:
 * opaque bytes, the same on every machine, valid until the next one or the next hivemind_step. That
 * step also puts a snapshot in the place of the log's entries on the disk, which happens by itself
 * when they are many. HM_NOT_READY: nothing is applied yet, or the disk has yet to have it;
 * HM_BUSY: within the machine's `apply`, `snapshot` or `install`; HM_TOO_LARGE; HM_DAMAGED: broken;
 * HM_IO; HM_NOT_STARTED. */
HM_MUST_USE enum hm_status hivemind_snapshot(struct hivemind_participant *participant,
                                             const void **data, size_t *size);

#ifdef __cplusplus
}
#endif

#endif
