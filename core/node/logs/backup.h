/* Backups: a control node hands out a snapshot of each log, one after the other and in pieces. A
 * snapshot includes everything that was committed before it was asked for. A log that this node has
 * no copy of is fetched from a control node that has one, with the same messages. */
#pragma once

#include "core/node/shared/node_struct.h"

/* A snapshot that is being read. All zero: none is. */
struct hm_handout {
    /* Of kind HM_CALL_BACKUP: asks other nodes for what is missing here. At its deadline the
     * waiting request fails; without one the reader is taken to be gone. 0: nobody reads. */
    uint64_t call;
    struct hm_origin asker;       /* the reader, by its last request */
    uint64_t token;               /* of the request that waits for an answer; 0: none */
    struct hm_backup_query query; /* that request; with `fetches` the next one to `carrier` */
    struct hm_backup_log log;     /* about the snapshot; `applied` 0: there is none yet */
    struct hm_buf state;          /* the snapshot, as far as it was fetched */
    uint64_t needed; /* Raft index that the copy here must have reached; 0: not known yet */
    bool fetches;    /* this node has no copy of the log */
    struct hm_peer carrier;
    size_t tries;
    char carriers[160];    /* names of all, with commas, cut to fit */
    enum hm_status status; /* the last error that one of them answered with */
    char reason[256];
};

/* All zero is a valid one. */
struct hm_backup {
    struct hm_handout own;  /* over the control socket: a backup */
    struct hm_handout lent; /* to a control node that lacks the log */
};

/* Takes a snapshot and answers with its first piece, or with the next piece of the last one. One
 * command can read at a time, and one control node. */
void hm_backup_on_query(struct hm_node *node, const struct hm_request *request);
/* Hooks of HM_CALL_BACKUP. */
void hm_backup_send_call(struct hm_node *node, struct hm_call *call);
void hm_backup_call_answered(struct hm_node *node, struct hm_call *call,
                             const struct hm_message *answer);
void hm_backup_call_expired(struct hm_node *node, const struct hm_call *call);
/* Between control nodes: the Raft index that a copy must have applied to include everything that is
 * committed now. */
void hm_backup_on_index_query(struct hm_node *node, const struct hm_sender *sender,
                              const struct hm_message *message);
void hm_backup_on_index_reply(struct hm_node *node, const struct hm_sender *sender,
                              const struct hm_message *message);
/* An ANSWER of a log; true: it was to an index_query. */
bool hm_backup_index_answered(struct hm_node *node, const struct hm_log_effect *effect);
/* A control connection was closed: its backup ends. */
void hm_backup_reader_gone(struct hm_node *node, uint64_t connection);
