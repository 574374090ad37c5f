/* A real consumer among simulated members. The test creates the members' messages. */
#pragma once

#include "core/base/memory.h"
#include "core/conf/tree.h"
#include "core/crypto/signatures.h"
#include "core/node/catalog/catalog.h"
#include "core/node/consumer/state_cache.h"
#include "core/node/runtime/module_internal.h"
#include "core/state/state.h"
#include "tests/test_keys.h"
#include "tests/unit/test.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define CLUSTER 0x5eedu
#define MEMBERS 0 /* feed numbers */
#define STATE   1

/* How often the consumer was notified that its state is complete. */
extern size_t complete_notifications;

/* The nodes by number: two control nodes, another consumer, and hosts. */
enum { CONTROL_1 = 1, CONTROL_2, PEER, HOST_1, HOST_2, LITE, SELF = 100 };

struct world {
    hm_ms now;
    struct hm_node *node;
    const struct hm_module *modules[1];
    uint64_t mark;          /* the mark in its plaintext header */
    uint64_t join_call;     /* call number of its last join */
    uint64_t pull_call;     /* call number of its last records_pull */
    uint64_t challenge;     /* challenge of its last keepalive_reply */
    uint8_t pulled_of;      /* the node that it pulled from */
    uint8_t probed_control; /* the control node whose quorum it is checking; 0: none */
    bool lacks_quorum;      /* the control nodes do not answer that check */
    uint8_t fed_by;         /* the node from which it requested events */
    uint64_t epoch;         /* epoch of the messages that it receives */
    size_t acked;           /* pushes that it acknowledged */
    size_t config_pulls;    /* requests to hosts for their configs */
    size_t summaries;       /* summaries that it sent to the other consumer */
    uint64_t pulled_seq;    /* the last such request was for a version above this */
    uint64_t reported;      /* position of the records that it last served */
    uint64_t served_seq;    /* version of the first host in those records */
    uint64_t let_in_at;     /* position of its last digest */
    size_t named;           /* number of members in that digest */
    size_t trusted_queries; /* its requests for the list of trusted nodes */
    /* Its identity, its copy of the state, its trusted nodes, and the events since that copy. */
    struct hm_disk_file disk[4];
    size_t written_bytes;       /* total size of the files that it has written */
    enum hm_status disk_status; /* HM_NO_SPACE: all further writes fail */
};

/* Runs until a condition is true, and fails the test otherwise. */
#define PASS_UNTIL(world, condition)                       \
    for (hm_ms end = (world)->now + 5000; !(condition);) { \
        assert_true((world)->now < end);                   \
        (world)->now++;                                    \
        hm_node_tick((world)->node, (world)->now);         \
        drain(world);                                      \
    }

struct hm_addr addr_at(uint8_t number);
struct hm_member member_of(uint8_t number, uint64_t joined);
void drain(struct world *world);
void pass_time(struct world *world, hm_ms duration);
void say(struct world *world, uint8_t from, const struct hm_message *message);
/* Responds to the consumer's join with a digest at `position`, which lists `others` members in
 * numerical order. */
void let_in(struct world *world, uint8_t from, size_t others, uint64_t position);
void config_of(struct hm_buf *out, uint16_t port);
void push(struct world *world, uint8_t host, uint64_t seq);
void hear_event(struct world *world, uint8_t feed, uint64_t position, uint64_t index,
                const struct hm_message *body);
void event(struct world *world, uint8_t feed, uint64_t position, uint64_t index,
           const struct hm_message *body);
/* Responds with the configs of `count` hosts from `first`, committed with this seq. With seq 0,
 * the hosts have no config. */
void answer_page(struct world *world, uint8_t from, uint64_t position, uint8_t first, size_t count,
                 uint64_t seq, bool last);
void answer_pull(struct world *world, uint8_t from, uint64_t position, size_t count, uint64_t seq);
void lite_config_of(struct hm_buf *out, uint8_t address_byte);
/* Responds with a lite host that has been alive since `position`. */
void answer_pull_with_lite(struct world *world, uint64_t position, uint64_t boot,
                           uint8_t address_byte);
uint64_t served(const struct world *world, uint8_t host);
void start_from(struct world *world, const struct hm_disk_file *files, size_t count);
void start(struct world *world);
void finish(struct world *world);
/* Makes the consumer a member. The two hosts have committed configs at position 10, and have
 * pushed newer configs. */
void start_serving(struct world *world);
/* Notifies the consumer that it is not a member, so that it rejoins. */
void send_out(struct world *world);
