/* A real consumer among simulated members, whose messages a test makes. */
#pragma once

#include "core/base/memory.h"
#include "core/conf/tree.h"
#include "core/node/catalog/catalog.h"
#include "core/node/consumer/state_cache.h"
#include "core/node/runtime/module_internal.h"
#include "core/state/state.h"
#include "core/wire/signatures.h"
#include "tests/test_keys.h"
#include "tests/unit/test.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define CLUSTER 0x5eedu
#define MEMBERS 0 /* feeds */
#define STATE   1

/* How often the consumer was told that all is there. */
extern size_t told_all;

/* Who there is, by number: two control nodes, another consumer, and hosts. */
enum { CONTROL_1 = 1, CONTROL_2, PEER, HOST_1, HOST_2, LITE, SELF = 100 };

struct world {
    hm_ms now;
    struct hm_node *node;
    const struct hm_module *modules[1];
    uint64_t mark;               /* of its clear header */
    uint64_t join_call;          /* of its last join */
    uint64_t pull_call;          /* of its last records_pull */
    uint64_t challenge;          /* of its last keepalive_reply */
    uint8_t pulled_of;           /* whom it asked */
    uint8_t looked_at;           /* the control node whose quorum it is checking; 0: none */
    bool lacks_quorum;           /* the control nodes do not answer that check */
    uint8_t fed_by;              /* whom it asked for events */
    uint64_t epoch;              /* of what it is told */
    size_t acked;                /* pushes that it acknowledged */
    size_t hosts_asked;          /* for their own word, */
    uint64_t asked_seq;          /* the last of them for a higher version than this */
    uint64_t reported;           /* the position of the records that it handed out last, */
    uint64_t told_seq;           /* and the version of the first host among them */
    uint64_t let_in_at;          /* the position of its last digest, */
    size_t named;                /* and how many members that had */
    struct hm_disk_file disk[3]; /* its identity, its copy of the state, and its trusted nodes */
    enum hm_status disk_status;  /* HM_NO_SPACE: nothing more gets there */
};

/* Until a condition holds, which it must. */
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
void say(struct world *world, uint8_t from, const struct hm_message *message);
/* The digest that answers its join: so many members of the order of their numbers, at a place. */
void let_in(struct world *world, uint8_t from, size_t others, uint64_t position);
void config_of(struct hm_buf *out, uint16_t port);
void push(struct world *world, uint8_t host, uint64_t seq);
void hear_event(struct world *world, uint8_t feed, uint64_t position, uint64_t index,
                const struct hm_message *body);
void event(struct world *world, uint8_t feed, uint64_t position, uint64_t index,
           const struct hm_message *body);
/* The configs of `count` hosts from this one on, committed with this seq; 0: those of none. */
void answer_page(struct world *world, uint8_t from, uint64_t position, uint8_t first, size_t count,
                 uint64_t seq, bool last);
void answer_pull(struct world *world, uint8_t from, uint64_t position, size_t count, uint64_t seq);
void lite_config_of(struct hm_buf *out, uint8_t place);
/* A lite host that has lived since `position`. */
void answer_pull_with_lite(struct world *world, uint64_t position, uint64_t boot, uint8_t place);
uint64_t served(const struct world *world, uint8_t host);
void start_from(struct world *world, const struct hm_disk_file *files, size_t count);
void start(struct world *world);
void finish(struct world *world);
/* A member, with what the two hosts had committed at position 10 and pushed since. */
void start_serving(struct world *world);
/* Told that it is no member, it asks to be let in again. */
void send_out(struct world *world);
