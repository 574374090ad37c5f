/* Internal declarations of libhivemind. The layers, lowest first, are: frames.c (frames to other
 * participants), entry_delivery.c (committed entries for the application), client_requests.c (the
 * application's requests), leader_requests.c (requests handled by the leader),
 * participant_lifecycle.c, server.c. */
#pragma once

#include "core/include/hivemind/log.h"
#include "core/io/disk/disk.h"
#include "core/io/os/loop_handles.h"
#include "core/io/transport/transport.h"
#include "core/log/client_calls.h"
#include "core/log/logs.h"

_Static_assert(sizeof(struct hivemind_id) == sizeof(struct hm_id), "");
_Static_assert(HIVEMIND_ADDRESS_BYTES == HM_ADDR_TEXT_BYTES, "");
_Static_assert(HIVEMIND_MEMBERS_MAX == HM_RAFT_VOTERS_MAX, "");

#define EMBED_CHANGES_MAX 64u

enum embed_call_kind {
    EMBED_CHANGE_ADD = 1, /* the first three values are part of the wire format */
    EMBED_CHANGE_REMOVE = 2,
    EMBED_CHANGE_TRANSFER = 3,
    EMBED_SUBMIT,
    EMBED_BARRIER,
};

/* An application request that is pending, or whose result has not been delivered yet. */
struct embed_call {
    struct hm_call call; /* kind: enum embed_call_kind; message: the data of an entry */
    hivemind_done *done; /* the application's callback, or NULL */
    void *context;
    struct hm_peer peer; /* the member that a membership change affects */
    bool answered;       /* the leader responded; the next three fields hold the response */
    enum hm_status status;
    uint64_t index;
    struct hm_bytes reason; /* reason text of the leader's response; owned */
};

/* A membership change that is queued or waiting to be committed. */
struct embed_change {
    uint64_t token;
    enum embed_call_kind kind;
    struct hm_peer peer;
    uint64_t index; /* Raft index of its entry; 0: not started */
};

struct embed_watch {
    uint64_t number;
    uint64_t next; /* index of the next entry to report */
    hivemind_committed *committed;
    void *context;
};

struct hivemind_participant {
    struct hivemind_server *server;
    struct hm_name name; /* name of the log */
    uint32_t log;        /* number that stands for the name in messages and in the journal */
    struct hivemind_machine machine;
    void *context;
    /* Frees `context` if the library owns it. NULL if the application owns it. */
    void (*closed)(void *context);
    bool joins;
    struct hm_bytes snapshot; /* initial snapshot; owned; may be empty */
    struct hm_log_retention keep;
    struct hm_peer peers[HIVEMIND_MEMBERS_MAX]; /* initial members, from the application */
    size_t peer_count;

    struct hm_participant *log_end; /* the participant of core/log; NULL until started */
    struct hm_raft *raft;           /* the Raft state of log_end */
    bool broken;
    bool in_machine; /* a state machine callback is running */
    /* Compact the log in the next step. Entries that the application has read stay valid until
     * then. */
    bool needs_compaction;
    bool removed;
    bool is_rolled_back;
    bool changed;                 /* the application must be notified of a state change */
    struct hm_id applied_session; /* session of the last applied entry, or zero */
    uint64_t applied_seq;

    struct hm_calls submits;     /* submissions, in order */
    struct hm_calls other_calls; /* barriers and membership changes; independent of `submits` */
    struct hm_client_sessions sessions; /* for submissions without an explicit session */
    uint64_t queued_bytes;
    bool needs_settling; /* settle_calls must check for completed calls */
    struct hm_peer hint; /* the leader according to a redirect; zero if unknown */
    size_t turn;         /* index of the peer to ask next */
    /* Completed calls, whose `done` runs in the next round of the step. Owned. */
    struct embed_call **completed_calls;
    size_t completed_count;

    /* Requests that wait for a commit on this leader. `peer` is the requester, possibly this
     * server, and `user` is the requester's call id. */
    struct hm_calls pending_requests;
    struct embed_change changes[EMBED_CHANGES_MAX];
    size_t change_count;
    hm_ms changes_at; /* when to try the next membership change; HM_NEVER: none is waiting */

    struct embed_watch *watches;
    size_t watch_count;
    uint64_t next_watch;
    struct hm_buf last_snapshot; /* the last snapshot returned to the application */
};

/* A destination address on a custom transport. */
struct embed_destination {
    struct hm_addr addr;
    bool connected;
};

struct hivemind_server {
    struct hivemind_server_config config; /* the string pointers are set to NULL */
    struct hm_peer self;
    char address[HM_ADDR_TEXT_BYTES];
    char error[512];
    bool started;
    bool stepping;
    bool woken; /* there is work for a step, and the descriptor is readable */
    uv_loop_t loop;
    int alarm; /* timerfd, for deadlines and for wake-ups between steps */
    struct hm_watch *alarm_watch;
    struct hm_key key;
    struct hm_random random;
    struct hm_transport *tcp;
    bool own_transport;
    struct hivemind_transport transport;
    struct embed_destination *destinations;
    size_t destination_count;
    struct hm_buf frame;
    uint64_t refused;

    char *directory; /* path of the data directory; NULL: no persistence */
    int lock;
    struct hm_logs *logs;
    struct hm_disk *disk;
    struct hm_disk_source *source; /* reads the data directory */
    uint64_t batch;
    hm_ms retry_at; /* when to retry a failed write */

    struct hivemind_participant *participants[HIVEMIND_LOGS_MAX];
    size_t participant_count;
};

/* ---- server.c, event_loop.c ---- */
/* Stores a message for hivemind_error and returns `status`. */
enum hm_status embed_fail(struct hivemind_server *server, enum hm_status status, const char *format,
                          ...) __attribute__((format(printf, 3, 4)));
hm_ms embed_now(struct hivemind_server *server);
uint64_t embed_wall_ms(struct hivemind_server *server);
/* Makes the server's descriptor readable, so that the program runs a step. */
void embed_wake(struct hivemind_server *server);

HM_MUST_USE enum hm_status embed_loop_open(struct hivemind_server *server);
void embed_loop_close(struct hivemind_server *server);
void embed_on_disk_done(void *context, uint64_t number, enum hm_status status);

/* ---- frames.c ---- */
void embed_send(struct hivemind_participant *participant, const struct hm_peer *to,
                struct hm_bytes message);
void embed_send_message(struct hivemind_participant *participant, const struct hm_peer *to,
                        const struct hm_message *message);
/* Handles a frame that was received. Its content is not trusted. */
void embed_on_frame(struct hivemind_server *server, struct hm_bytes frame);
/* Handles the loss of the connection to `addr`. */
void embed_on_lost(struct hivemind_server *server, const struct hm_addr *addr);
bool embed_receive(struct hivemind_server *server);
/* Finds the address of member `id` in the log's configuration or the initial peers. Returns
 * false if it is unknown. */
bool embed_find_peer(const struct hivemind_participant *participant, const struct hm_id *id,
                     struct hm_peer *out);

/* ---- entry_delivery.c ---- */
bool embed_watches_push(struct hivemind_participant *participant);

/* ---- client_requests.c ---- */
void embed_calls_init(struct hivemind_participant *participant);
void embed_calls_fini(struct hivemind_participant *participant);
hm_ms embed_calls_deadline(const struct hivemind_participant *participant);
/* Sends the requests that are due. Returns true if any was sent. */
bool embed_calls_pump(struct hivemind_participant *participant);
/* Reports that the entry with this session and sequence number was applied on this server. */
void embed_calls_applied(struct hivemind_participant *participant, const struct hm_id *session,
                         uint64_t seq, const struct hm_outcome *outcome);
/* Resends requests after a leader change or a lost connection. If `to` is not NULL, resends only
 * the requests that were sent to that member. */
void embed_calls_resend(struct hivemind_participant *participant, const struct hm_id *to);
/* Resends pending requests after a snapshot was installed, because the snapshot may have
 * replaced the entries that would have completed them. */
void embed_calls_on_snapshot(struct hivemind_participant *participant);
/* Handles a `submitted` or `participant_refusal` message from the leader, which may be this server
 * itself. */
void embed_handle_reply(struct hivemind_participant *participant, const struct hm_peer *from,
                        const struct hm_message *answer);
void embed_calls_removed(struct hivemind_participant *participant);
/* Calls `done` for every completed call. Returns true if there was any. */
bool embed_calls_deliver(struct hivemind_participant *participant);

/* ---- leader_requests.c ---- */
/* Handles a submit, participant_read or participant_change from any participant, including this
 * one. On HM_OK, a response is sent now or later. On an error, such as HM_NOT_LEADER, HM_BUSY or
 * HM_FULL, the request was not accepted and no response is sent. */
HM_MUST_USE enum hm_status embed_handle_request(struct hivemind_participant *participant,
                                                const struct hm_peer *from,
                                                const struct hm_message *question);
/* Like embed_handle_request, but also sends a rejection to the requester. */
void embed_on_request(struct hivemind_participant *participant, const struct hm_peer *from,
                      const struct hm_message *question);
bool embed_changes_pump(struct hivemind_participant *participant);
void embed_answer(struct hivemind_participant *participant, uint64_t token, enum hm_status status,
                  uint64_t index, struct hm_bytes reason);

/* ---- participant_lifecycle.c ---- */
extern const struct hm_machine embed_machine;
/* Returns the nonzero id that represents a log's name in messages and in the journal. */
uint32_t embed_number_of(const char *name);
/* Returns HM_NOT_STARTED, and sets the server's error, if the log is not running yet. */
enum hm_status embed_check_started(const struct hivemind_participant *participant);
/* Returns the participant for this log id, or NULL. */
struct hivemind_participant *embed_participant_of(struct hivemind_server *server, uint32_t log);
bool embed_is_member(const struct hivemind_participant *participant);
uint64_t embed_index(const struct hivemind_participant *participant);
enum hm_status embed_begin(struct hivemind_participant *participant);
/* Frees the initial snapshot after the log has started. */
void embed_free_initial_snapshot(struct hivemind_participant *participant);
void embed_participant_config(struct hivemind_participant *participant,
                              struct hm_participant_config *out);
/* Executes the logs' effects and advances the calls until no work is left. Returns true if there
 * was any work. */
bool embed_pump(struct hivemind_server *server);
/* Compacts the log after the application has taken a snapshot. Runs at the start of a step. */
void embed_compact_log(struct hivemind_participant *participant);
void embed_participant_free(struct hivemind_participant *participant);
