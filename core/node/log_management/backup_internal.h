/* The private state of the subsystem `backup`. */
#pragma once

#include "core/node/log_management/backup.h"

/* A snapshot that is being served to a reader. A zeroed struct means that there is no reader. */
struct hm_download {
    /* A call of kind HM_CALL_BACKUP, which fetches missing data from other nodes. At its
     * deadline, the waiting request fails; if no request is waiting, the reader is considered
     * gone. 0: there is no reader. */
    uint64_t call;
    struct hm_origin requester; /* the reader, as of its last request */
    uint64_t token;             /* the request that awaits a response; 0: none */
    struct hm_backup_query
        query;                /* that request; if `fetches`, the next request to `replica_node` */
    struct hm_backup_log log; /* the snapshot's metadata; `applied` 0: no snapshot yet */
    struct hm_buf state;      /* the snapshot, as far as it was fetched */
    uint64_t needed;          /* Raft index that the local replica must reach; 0: not known yet */
    bool fetches;             /* this node has no replica of the log */
    struct hm_peer replica_node;
    size_t tries;
    char replica_nodes[160]; /* names of all carriers, comma-separated and truncated */
    enum hm_status status;   /* the last error that a carrier returned */
    char reason[256];
};

/* A zeroed struct is a valid initial state. */
struct hm_backup {
    struct hm_download own;           /* for a backup over the control socket */
    struct hm_download peer_download; /* for a control node that has no replica of the log */
};
