/* A replicated log under test: participants on some nodes, a state machine that counts, clients
 * that append and read, and an administrator who changes the voters. */
#pragma once

#include "core/log/logs.h"
#include "tests/sim/disk.h"
#include "tests/sim/faults.h"
#include "tests/sim/net.h"

#define GROUP_NODES_MAX   5
#define GROUP_CLIENTS_MAX 4

/* The correct wall clock time at the start of a simulation. */
#define GROUP_WALL_START_MS UINT64_C(1700000000000)

/* An ordered set of appended values, as its length and a hash over it. */
struct machine {
    uint64_t applied; /* Raft index */
    uint64_t length;
    uint64_t hash;
    uint64_t time_ms; /* log time; monotonic, regardless of the leaders' wall clocks */
    uint64_t last_seq[GROUP_CLIENTS_MAX];
    uint64_t value_position[GROUP_CLIENTS_MAX]; /* position of that value */
};

struct group;

/* The durable state of a node when its process exited. Other nodes may depend on that state. */
struct group_promise {
    uint64_t index; /* index of the last durable entry */
    uint64_t index_term;
    uint64_t term; /* 0: the term was being written */
    struct hm_id vote;
};

struct group_node {
    struct group *group;
    size_t slot;
    uint64_t life;   /* incremented when a removed node returns with a new ID */
    uint64_t starts; /* process starts; events for earlier processes are ignored */
    bool runs;
    bool set_back; /* its disk has been rolled back */
    hm_ms paused_until;
    hm_ms clock_set;  /* simulated time of the last change of its clock rate */
    hm_ms clock_then; /* its clock's value at that time */
    uint32_t clock_permille;
    int64_t wall_offset;
    struct hm_logs *logs;
    struct hm_participant *log;
    struct hm_raft *raft; /* the participant's engine */
    struct sim_disk disk;
    struct group_promise promise;
    bool begun; /* this process started from a backup or a closed log */
    bool disk_busy;
    bool side_busy; /* a snapshot is being written outside the journal */
    hm_ms wake_at;
    struct machine machine;
    bool in_pieces;      /* its snapshots are written in pieces */
    struct machine then; /* the state when the current snapshot began */
    size_t weight_put;   /* snapshot weight written so far */
    uint64_t compact_every;
    bool shortens;      /* compaction leaves the retained entries in the log */
    uint64_t shortened; /* Raft index of the last such compaction */
};

struct group_client {
    struct group *group;
    size_t number;
    size_t target;
    uint64_t op;      /* counts operations */
    uint64_t attempt; /* counts attempts of all operations */
    bool busy;
    bool reads;
    uint64_t opened_ms; /* log time at which its session was opened */
    uint64_t seq;       /* continues across sessions */
    uint64_t acked_seq;
    uint64_t floor; /* the minimum length that a read must return */
};

/* The state at an index, which must always be the same on every node. */
struct group_fact {
    bool known;
    uint64_t entry;
    uint64_t state;
};

struct group_checker {
    uint64_t *retained_hashes; /* hash of the retained entries, by index; 0: not known yet */
    size_t retained_hash_count;
    struct group_fact *details; /* by index */
    size_t fact_count;
    struct hm_id *leaders; /* by term */
    size_t leader_count;
    uint64_t highest;      /* highest index that any node has applied */
    uint64_t acked_length; /* longest list that was acknowledged to a client */
    uint64_t acked_after_heal;
    struct hm_id members[GROUP_NODES_MAX + 1]; /* the committed configuration */
    bool voting[GROUP_NODES_MAX + 1];
    size_t member_count;
    uint64_t members_index;
};

struct group_options {
    size_t nodes;
    bool churn; /* voters are constantly added and removed */
    bool faults;
    bool closes;     /* participants close, and new participants continue their logs */
    bool datagrams;  /* messages may be lost, duplicated or reordered */
    hm_ms pause_max; /* maximum pause between two operations of a client */
    uint64_t segment_bytes;
    uint32_t keep_entries;     /* number of entries that stay readable */
    uint32_t trailing_entries; /* number of entries that stay in memory; 0: the default */
    hm_ms until;               /* end of the faults */
};

struct group {
    struct sim_world world;
    struct sim_net net;
    struct sim_faults faults;
    struct group_options options;
    struct group_node nodes[GROUP_NODES_MAX];
    struct group_client clients[GROUP_CLIENTS_MAX];
    size_t client_count;
    struct group_checker checker;
    struct hm_buf backup; /* the last backup, an encoded log_snapshot */
    uint64_t acked;
    uint64_t elections;
};

/* Initializes a group from the seed. Scenarios can change `options` before group_start. */
void group_init(struct group *group, uint64_t seed, bool loud);
void group_start(struct group *group);
/* Runs until the time, or until an invariant breaks. */
void group_run(struct group *group, hm_ms until);
/* Checks, after all faults have healed, that all nodes agree and that no acknowledged entry is
 * lost. */
void group_check_end(struct group *group);
void group_fini(struct group *group);

struct hm_peer group_peer(const struct group_node *node);
/* Returns the time on the node's own clock. */
hm_ms group_now(const struct group_node *node);
/* Returns the node that currently has this ID, or NULL. */
struct group_node *group_find(struct group *group, const struct hm_id *id);
/* The running leader of the highest term, or NULL. */
struct group_node *group_leader(struct group *group);
void group_crash(struct group *group, size_t slot, bool power);
void group_boot(struct group *group, size_t slot);
/* Performs the engine's effects. Call this function after every call to the engine. */
void group_pump(struct group_node *node);

/* The log's state machine. Its context is a node. */
extern const struct hm_machine group_machine;

/* The session of a client's appends that was opened at this log time. */
struct hm_id group_session(size_t client, uint64_t opened_ms);

/* log_clients.c */
void client_start(struct group_client *client);
/* Passes the outcome from the participant of `node` to the client with this token. */
void client_answered(struct group_node *node, uint64_t token, const struct hm_outcome *outcome);
void admin_start(struct group *group);

/* log_backups.c: creates backups, occasionally modifies them, and reads them. */
void archive_start(struct group *group);
/* May start a new node from the last backup, so that the leader sends only the later entries. */
void archive_begin(struct group_node *node);

/* log_check.c */
void check_applied(struct group_node *node, uint64_t index, struct hm_bytes entry);
/* Checks that a replica has all its retained entries, and that they match on all nodes. */
void check_entries(struct group_node *node, const struct hm_replica *replica);
/* Performs the same check for the node's own replica. */
void check_retained(struct group_node *node);
/* Checks that the entry at an acknowledged index, if it is retained, is the client's entry. */
void check_acknowledged(struct group_node *node, const struct group_client *client, uint64_t index);
void check_installed(struct group_node *node, uint64_t index);
void check_role(struct group_node *node);
/* Records the durable state before a process exits, for comparison after the next process has
 * read the disk. */
void check_note_promise(struct group_node *node);
void check_promise(struct group_node *node);
/* Checks a batch before the journal writes it. */
void check_segments(struct group_node *node, const struct hm_journal_batch *batch);
void check_voters(struct group *group, uint64_t index, const struct hm_log_voters *voters);
bool check_is_member(const struct group *group, const struct hm_id *id);
