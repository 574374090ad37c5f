/* A deterministic simulation of a network, a clock and hosts that use libhivemind, in one
 * process. */
#pragma once

#include "core/base/memory.h"
#include "core/base/random.h"
#include "core/include/hivemind/log.h"
#include "core/programs/libhivemind/internal.h"
#include "tests/unit/test.h"

#include <stdio.h>
#include <string.h>

#define HOSTS_MAX    5
#define FRAMES_MAX   4096
#define OUTCOMES_MAX 8192
#define NODE_NAMES   "abcde"

struct frame {
    int to;
    struct hm_bytes bytes;
};

struct world {
    hm_ms now;
    struct hm_random random;
    uint32_t lost_permille;
    struct frame frames[FRAMES_MAX];
    size_t frame_count;
    struct host *hosts[HOSTS_MAX];
    bool strangers; /* hosts may have peers that do not exist; frames to them are dropped */
};

/* The state machine of each log: an ordered list of strings. */
struct list {
    struct hm_buf text;
    uint64_t applied;
    bool refuses_x; /* rejects entries that begin with x */
};

struct host {
    struct world *world;
    int number;
    bool cut;  /* all frames to and from this host are dropped */
    bool late; /* the leader's appends to this host are dropped */
    struct hivemind_server *server;
    struct hivemind_transport transport;
    struct hm_bytes received;
    struct list lists[2];
    struct hivemind_participant *logs[2];
    struct hivemind_outcome outcomes[OUTCOMES_MAX];
    size_t outcome_count;
    uint64_t pushed; /* the last delivered index */
    size_t gaps;
    struct hm_buf pushed_text;
};

extern const struct hivemind_machine world_machine;

const char *world_address(int number);
struct hivemind_peer world_peer(int number);
/* Starts `hosts` hosts, which bootstrap log 0 together. */
void world_start(struct world *world, int hosts);
void world_end(struct world *world);
/* A host without a log, not started. */
struct host *world_add(struct world *world, int number);
void world_remove(struct world *world, int number);
/* Opens log 0 ("list") or 1 ("other") with the first hosts as its peers. */
void world_open(struct host *host, int log, struct hivemind_log_config config, int peers);
void world_step(struct world *world);
/* Returns the content of a host's list. */
const char *world_text(struct host *host, int log);
struct hivemind_state world_state(struct host *host, int log);
/* Returns NULL if no leader has a quorum. */
struct host *world_leader(struct world *world, int log);
/* Returns a follower of log 0, which must have a leader. */
struct host *world_follower(struct world *world);
/* Stores the outcome in the host that is the context. */
void world_done(void *context, const struct hivemind_outcome *outcome);
void world_submit(struct host *host, int log, const char *text);
/* Submits an entry, and waits for the outcome. */
void submit_and_wait(struct world *world, struct host *host, const char *text);
bool world_all_have(struct world *world, int log, uint64_t index);

/* Runs until `condition` is true, with a deadline in virtual time. */
#define WAIT(world, condition)                                                 \
    do {                                                                       \
        for (int waited_ = 0; !(condition) && waited_ < 60000; waited_ += 5) { \
            (world)->now += 5;                                                 \
            world_step(world);                                                 \
        }                                                                      \
        assert_true(condition);                                                \
    } while (0)
