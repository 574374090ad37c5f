/* Measures the replication delay among 15 replicas of a dataset, in one process and in virtual
 * time. Each link has a latency of 100 ms and loses 1 % of the messages, which TCP retransmits.
 * Prints as JSON how many milliseconds a change takes to reach the other replicas. */
#include "core/base/assert.h"
#include "core/base/memory.h"
#include "core/base/random.h"
#include "modules/roles/store/replica.h"

#include <stdio.h>

#define REPLICAS  15u
#define LINK_MS   100u
#define REPEAT_MS 400u /* TCP retransmission timeout: round trip plus 200 ms */
#define WRITE_MS  20u  /* interval between writes, each at a random replica */
#define WRITING   60000u
#define END       70000u
#define START_MS  UINT64_C(1800000000000)
#define KEYS      1000u

struct packet {
    uint64_t at;
    struct hm_buf body;
};

/* Messages from one replica to another, which arrive in order. */
struct link {
    struct packet *packets;
    size_t count, first;
};

struct written {
    uint64_t at;
    uint64_t time; /* its version */
};

static struct node {
    struct hm_store_replica replica;
    struct link from[REPLICAS];
    struct written writes[WRITING / WRITE_MS];
    size_t write_count;
    size_t seen[REPLICAS]; /* number of writes seen from each other replica */
} nodes[REPLICAS];

static struct hm_random dice;
static uint64_t now;
static uint32_t delays[END]; /* histogram of the delays */

static void send_to(struct node *from, size_t to, struct hm_buf *body)
{
    struct link *link = &nodes[to].from[from - nodes];
    uint64_t at = now + LINK_MS + (hm_random_chance(&dice, 10) ? REPEAT_MS : 0);
    if (link->count) {
        at = hm_max(at, link->packets[link->count - 1].at);
    }
    link->packets = hm_grow(link->packets, link->count, sizeof *link->packets);
    link->packets[link->count++] = (struct packet){at, *body};
    *body = (struct hm_buf){0};
}

static void commit(struct node *node)
{
    enum hm_status status = hm_store_replica_commit(&node->replica, START_MS + now);
    HM_ASSERT(status == HM_OK);
}

static void send_pull(struct node *node, size_t to)
{
    struct hm_buf question = {0};
    hm_store_replica_build_pull(&node->replica, START_MS + now, &question);
    commit(node);
    send_to(node, to, &question);
}

static void count_seen(struct node *node)
{
    for (size_t i = 0; i < REPLICAS; i++) {
        const struct node *other = &nodes[i];
        uint64_t known = hm_vector_known(&node->replica.vector, other->replica.vector.writer);
        while (other != node && node->seen[i] < other->write_count &&
               other->writes[node->seen[i]].time <= known) {
            delays[now - other->writes[node->seen[i]++].at]++;
        }
    }
}

static void take(struct node *node, size_t from, struct hm_buf *body)
{
    struct hm_arena arena = {0};
    struct hm_store_message message;
    struct hm_buf answer = {0};
    bool must_pull = false;
    enum hm_status status = hm_store_decode_next(
        (struct hm_reader[]){hm_reader_of(hm_buf_view(body))}, &arena, &message);
    HM_ASSERT(status == HM_OK);
    if (message.kind == HM_KIND_store_push) {
        must_pull = hm_store_replica_apply_push(&node->replica, START_MS + now,
                                                &message.store_push) == HM_CONFLICT;
    } else if (message.kind == HM_KIND_store_pull) {
        status =
            hm_store_replica_answer(&node->replica, START_MS + now, &message.store_pull, &answer);
        HM_ASSERT(status == HM_OK);
    } else {
        must_pull = hm_store_replica_apply_pull(&node->replica, node->replica.list, START_MS + now,
                                                &message.store_pulled);
    }
    commit(node);
    if (answer.size) {
        send_to(node, from, &answer);
    }
    if (must_pull) {
        send_pull(node, from);
    }
    count_seen(node);
    hm_buf_fini(body);
    hm_arena_fini(&arena);
}

static void write_row(struct node *node)
{
    char key[16];
    struct hm_buf push = {0};
    struct hm_buf why = {0};
    snprintf(key, sizeof key, "k%03u", (unsigned)hm_random_below(&dice, KEYS));
    struct hm_store_change change = {
        .what = HM_STORE_PUT, .key = hm_bytes_of_text(key), .row = hm_bytes_of_text("{\"x\": 1}")};
    enum hm_status status = hm_store_replica_write(
        &node->replica, START_MS + now,
        &(struct hm_store_write){.changes = &change, .changes_count = 1}, &why);
    HM_ASSERT(status == HM_OK);
    node->writes[node->write_count++] = (struct written){now, node->replica.last};
    hm_store_replica_push(&node->replica, &push);
    commit(node);
    for (size_t i = 0; i < REPLICAS; i++) {
        if (&nodes[i] != node) {
            struct hm_buf copy = {0};
            hm_buf_append(&copy, push.data, push.size);
            send_to(node, i, &copy);
        }
    }
    hm_buf_fini(&push);
}

static void turn(struct node *node, size_t number)
{
    for (size_t i = 0; i < REPLICAS; i++) {
        struct link *link = &node->from[i];
        while (link->first < link->count && link->packets[link->first].at <= now) {
            take(node, i, &link->packets[link->first++].body);
        }
    }
    if (now % 1000 == number * 1000 / REPLICAS) {
        hm_store_replica_tick(&node->replica, START_MS + now);
        send_pull(node, (number + 1 + now / 1000 % (REPLICAS - 1)) % REPLICAS);
    }
}

static unsigned percentile(unsigned percent)
{
    uint64_t all = 0;
    uint64_t below = 0;
    unsigned ms = 0;
    for (size_t i = 0; i < END; i++) {
        all += delays[i];
    }
    HM_ASSERT(all == (uint64_t)(REPLICAS - 1) * (WRITING / WRITE_MS));
    while ((below += delays[ms]) * 100 < all * percent) {
        ms++;
    }
    return ms;
}

int main(void)
{
    hm_random_init(&dice, 1);
    struct hm_dataset_replica replicas[REPLICAS] = {0};
    struct hm_dataset dataset = {.replicas = replicas, .replicas_count = REPLICAS};
    for (size_t i = 0; i < REPLICAS; i++) {
        replicas[i].number = (uint8_t)i;
    }
    for (size_t i = 0; i < REPLICAS; i++) {
        enum hm_status status =
            hm_store_replica_open(&nodes[i].replica, ":memory:", 1, (uint8_t)i, 0, START_MS);
        HM_ASSERT(status == HM_OK);
        hm_store_replica_set_list(&nodes[i].replica, 1, &dataset, START_MS);
        commit(&nodes[i]);
    }
    for (now = 0; now < END; now++) {
        for (size_t i = 0; i < REPLICAS; i++) {
            turn(&nodes[i], i);
        }
        if (now < WRITING && now % WRITE_MS == 0) {
            write_row(&nodes[hm_random_below(&dice, REPLICAS)]);
        }
    }
    printf("{\"p50\": %u, \"p99\": %u, \"max\": %u}\n", percentile(50), percentile(99),
           percentile(100));
    for (size_t i = 0; i < REPLICAS; i++) {
        for (size_t j = 0; j < REPLICAS; j++) {
            hm_free(nodes[i].from[j].packets);
        }
        hm_store_replica_close(&nodes[i].replica);
    }
    return 0;
}
