/* A client of named logs in a simulated cluster: creates a log, appends entries on any node,
 * retries each append until it gets a response, and checks the log. */
#pragma once

#include "core/base/ids.h"
#include "core/wire/message.h"

#define WRITERS         2
#define WRITER_SEQS_MAX 4096

struct cluster;
struct cluster_node;

struct cluster_writer {
    struct cluster *cluster;
    size_t number;
    struct hm_name log;
    bool made; /* the log exists */
    struct hm_id session;
    uint64_t seq;     /* in flight or acknowledged */
    uint64_t attempt; /* counts the requests for all entries */
    bool waits;       /* waiting for the response to the last request */
    struct cluster_node *requested;
    uint64_t acked;                  /* every seq up to this value was acknowledged */
    uint64_t index[WRITER_SEQS_MAX]; /* log index of each seq; 0: lost with a majority */
    struct hm_buf read;              /* an encoded page from a node's local replica */
};

void writers_start(struct cluster *cluster);
/* Handles a response on a writer's connection. */
void writer_answered(struct cluster *cluster, uint64_t connection, struct hm_bytes bytes);
/* Reads the replica of a node that is about to be recovered. Acknowledged entries that this
 * replica lacks are expected to be lost. */
void writers_inspect_replica(struct cluster *cluster, struct cluster_node *node);
void writers_lose(struct cluster *cluster);
/* Checks, after all faults have healed, that all control nodes have the same entries, and that
 * every acknowledged entry appears exactly once, at its index. */
void writers_check_end(struct cluster *cluster);
void writers_fini(struct cluster *cluster);
