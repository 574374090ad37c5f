/* Simulates the replicas of a dataset, each with an in-memory file. Replicas are partitioned,
 * killed, rolled back to an older disk image, removed from the replica list and added again.
 * Their clocks differ, and messages are lost, delayed or duplicated. All replicas must converge
 * on the rows that result from all writes, except writes that existed only on a lost disk. */
#include "core/base/assert.h"
#include "core/base/memory.h"
#include "core/plugin_host/output/json.h"
#include "modules/roles/store/replica.h"
#include "modules/roles/store/row_merge.h"
#include "modules/roles/store/row_reader.h"
#include "modules/roles/store/tests/replica_printer.h"
#include "tests/sim/run.h"

#include <jansson.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define REPLICAS    4u
#define STEP_MS     3000u
#define STEPS       900u
#define CALM_STEP   500u /* no faults from this step on */
#define AWAY_STEPS  300u /* offline steps until a replica is removed from the list */
#define KEYS        40u
#define START_MS    UINT64_C(1800000000000)
#define MESSAGES    4096u
#define WRITES_MAX  2000u
#define IMAGE_BYTES 128

struct node {
    struct hm_store_replica replica;
    char name[IMAGE_BYTES];
    sqlite3 *anchor; /* keeps the file in memory while it is closed */
    sqlite3 *image;  /* an older copy of the file */
    int64_t skew_ms;
    uint64_t away_until; /* a step number */
    uint64_t away_since;
    uint64_t leaves_after; /* offline steps until removal */
    uint32_t added;
    uint32_t start; /* messages to an earlier start do not arrive */
    bool listed;
    bool must_pull; /* must pull: it got a partial reply or missed a push */
    /* The writes that the replica really has, and had when the image was taken. Used only by the
     * checks. */
    bool held[WRITES_MAX];
    bool held_by_image[WRITES_MAX];
};

struct packet {
    uint64_t at; /* a step number */
    uint8_t to, from;
    uint32_t start, list;
    struct hm_buf body; /* empty: this slot is free */
};

struct written {
    struct hm_buf row; /* message store_row */
    uint64_t writer, time;
    unsigned key; /* number of the row's key */
    bool lost;
    uint64_t incarnation; /* the `row` timestamp of the cells */
    bool is_deletion;
    /* The incarnation of a deletion that this write may outlive, because the writer was rolled back
     * to before the deletion and other replicas may have forgotten the deletion; 0: none. */
    uint64_t outlives;
};

/* A client that follows all rows, and switches between replicas. */
struct follower {
    struct hm_buf version; /* empty: start from scratch */
    struct hm_buf rows[KEYS];
};

struct store_world {
    struct follower follower;
    struct hm_random random;
    struct node nodes[REPLICAS];
    struct packet packets[MESSAGES];
    struct written writes[WRITES_MAX];
    size_t write_count;
    uint64_t step;
    uint64_t now_ms;
    uint64_t dataset;
    uint32_t list;
    bool sets_back; /* disks are rolled back to older images */
    bool loud;
    bool is_late; /* delayed messages are being delivered */
    bool failed;
    char *why;
    struct sim_totals *totals;
};

static void trace(struct store_world *world, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
static void trace(struct store_world *world, const char *format, ...)
{
    va_list arguments;
    if (world->loud) {
        va_start(arguments, format);
        printf("%5llu  ", (unsigned long long)world->step);
        vprintf(format, arguments);
        puts("");
        va_end(arguments);
    }
}

static void fail(struct store_world *world, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
static void fail(struct store_world *world, const char *format, ...)
{
    va_list arguments;
    if (!world->failed) {
        va_start(arguments, format);
        vsnprintf(world->why, 256, format, arguments);
        va_end(arguments);
        world->failed = true;
        trace(world, "FAILED: %s", world->why);
    }
}

static uint64_t clock_of(const struct store_world *world, const struct node *node)
{
    return (uint64_t)((int64_t)world->now_ms + node->skew_ms);
}

static size_t number_of(const struct store_world *world, const struct node *node)
{
    return (size_t)(node - world->nodes);
}

/* ---- starts, disks and the list ---- */

static void deliver_list(struct store_world *world, struct node *node)
{
    struct hm_dataset_replica replicas[REPLICAS] = {0};
    struct hm_dataset dataset = {.replicas = replicas};
    for (size_t i = 0; i < REPLICAS; i++) {
        if (world->nodes[i].listed) {
            replicas[dataset.replicas_count++].number = (uint8_t)i;
        }
    }
    hm_store_replica_set_list(&node->replica, world->list, &dataset, clock_of(world, node));
    enum hm_status status = hm_store_replica_commit(&node->replica, clock_of(world, node));
    HM_ASSERT(status == HM_OK);
}

static void start_node(struct store_world *world, struct node *node)
{
    enum hm_status status =
        hm_store_replica_open(&node->replica, node->name, world->dataset,
                              (uint8_t)number_of(world, node), node->added, clock_of(world, node));
    HM_ASSERT(status == HM_OK);
    node->replica.skips_backup = true;
    node->start++;
    node->must_pull = true;
    deliver_list(world, node);
}

static void change_list(struct store_world *world)
{
    world->list++;
    for (size_t i = 0; i < REPLICAS; i++) {
        if (world->nodes[i].listed) {
            deliver_list(world, &world->nodes[i]);
        }
    }
}

static void copy_database(sqlite3 *to, sqlite3 *from)
{
    sqlite3_backup *backup = sqlite3_backup_init(to, "main", from, "main");
    HM_ASSERT(backup != NULL);
    int result = sqlite3_backup_step(backup, -1);
    HM_ASSERT(result == SQLITE_DONE);
    sqlite3_backup_finish(backup);
}

/* Marks writes that no replica has any more, as the disk of one was lost or replaced. */
static void mark_lost(struct store_world *world)
{
    for (size_t i = 0; i < world->write_count; i++) {
        bool is_found = false;
        for (size_t j = 0; j < REPLICAS; j++) {
            is_found |= world->nodes[j].held[i];
        }
        world->writes[i].lost |= !is_found;
    }
}

/* A push that was in flight when its writer's disk was lost preserves the writes that it
 * contains. */
static void hold_pushed(struct store_world *world, struct node *node,
                        const struct hm_store_push *push)
{
    for (size_t i = 0; i < world->write_count; i++) {
        struct written *written = &world->writes[i];
        if (written->writer == push->writer && written->time > push->after &&
            written->time <= push->time) {
            node->held[i] = true;
            written->lost = false;
        }
    }
}

static struct hm_store_row decode_write(const struct written *written, struct hm_arena *arena)
{
    struct hm_store_message message;
    enum hm_status status =
        hm_store_decode(hm_buf_view(&written->row), HM_KIND_store_row, arena, &message);
    HM_ASSERT(status == HM_OK);
    return message.store_row;
}

/* Returns true if no cell of a write remains after a merge with the writes that `node` has. */
static bool is_superseded(const struct store_world *world, const struct node *node,
                          const struct written *written)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_store_row row = decode_write(written, &arena);
    for (size_t i = 0; i < world->write_count; i++) {
        if (node->held[i] && world->writes[i].key == written->key) {
            struct hm_store_row changes = decode_write(&world->writes[i], &arena);
            hm_row_merge(&row, &changes, 0, &arena);
        }
    }
    return !HM_FIND(row.cells, row.cells_count, cell,
                    cell->writer == written->writer && cell->time == written->time);
}

/* Checks that the changes that a replica acknowledged to the writer are stored or superseded. */
static void check_held(struct store_world *world, const struct node *node,
                       const struct hm_store_push *push)
{
    for (size_t i = 0; i < world->write_count; i++) {
        if (world->writes[i].writer == push->writer && world->writes[i].time == push->time &&
            !node->held[i] && !is_superseded(world, node, &world->writes[i])) {
            fail(world, "replica %zu says that it has a change, and has not",
                 number_of(world, node));
        }
    }
}

/* Records that `node` received a complete reply from `other`, with everything that the vector
 * `had` lacked. If `other` has copied a rolled-back replica, it holds more than its vector shows
 * until the checksums are compared. */
static void hold_same(struct store_world *world, struct node *node, const struct node *other,
                      const struct hm_store_vector *had)
{
    for (size_t i = 0; i < world->write_count; i++) {
        const struct written *written = &world->writes[i];
        node->held[i] |= other->held[i] && written->time > hm_vector_known(had, written->writer);
    }
}

static void restart(struct store_world *world, struct node *node, bool sets_back)
{
    hm_store_replica_close(&node->replica);
    if (sets_back) {
        copy_database(node->anchor, node->image);
        memcpy(node->held, node->held_by_image, sizeof node->held);
        node->skew_ms++; /* never restart in the millisecond of the last stop */
    }
    start_node(world, node);
    if (sets_back) {
        mark_lost(world);
    }
    trace(world, "%zu starts%s, writer %llx", number_of(world, node),
          sets_back ? " from an older image" : "", (unsigned long long)node->replica.vector.writer);
}

/* ---- messages ---- */

/* Replies are never delivered late, because the requester has abandoned them by then. */
static bool is_offline(const struct store_world *world, const struct node *node)
{
    return world->step < node->away_until;
}

static void receive(struct store_world *world, struct node *node, size_t from, struct hm_bytes body,
                    bool late);
static void push_writes(struct store_world *world, struct node *node);

static void send_body(struct store_world *world, struct node *from, size_t to, struct hm_buf *body,
                      bool is_answer)
{
    struct node *node = &world->nodes[to];
    bool calm = world->step >= CALM_STEP;
    bool cut = is_offline(world, from) || is_offline(world, node) || !node->listed;
    world->totals->messages++;
    if (!calm && (cut || hm_random_chance(&world->random, 200))) {
        world->totals->lost++;
        if (!is_answer && hm_random_chance(&world->random, 300)) { /* delay it instead */
            struct packet *packet = world->packets;
            while (packet < world->packets + MESSAGES && packet->body.size) {
                packet++;
            }
            if (packet < world->packets + MESSAGES) {
                packet->at = world->step +
                             hm_random_between(&world->random, 1,
                                               hm_random_chance(&world->random, 500) ? 10 : 60);
                packet->to = (uint8_t)to;
                packet->from = (uint8_t)number_of(world, from);
                packet->start = node->start;
                packet->list = world->list;
                hm_buf_append(&packet->body, body->data, body->size);
            }
        }
    } else if (!cut) {
        receive(world, node, number_of(world, from), hm_buf_view(body), false);
    }
}

static void receive(struct store_world *world, struct node *node, size_t from, struct hm_bytes body,
                    bool late)
{
    struct hm_arena arena = {0};
    struct hm_store_message message;
    struct hm_buf answer = {0};
    uint64_t now_ms = clock_of(world, node);
    enum hm_status status =
        hm_store_decode_next((struct hm_reader[]){hm_reader_of(body)}, &arena, &message);
    HM_ASSERT(status == HM_OK);
    if (message.kind == HM_KIND_store_push) {
        bool is_new = hm_vector_known(&node->replica.vector, message.store_push.writer) <
                      message.store_push.time;
        status = hm_store_replica_apply_push(&node->replica, now_ms, &message.store_push);
        node->must_pull |= status == HM_CONFLICT;
        trace(world, "%zu gets a push of %zu: %s", number_of(world, node), from,
              hm_status_name(status));
        if (status == HM_OK && !is_new && !world->is_late) {
            check_held(world, node, &message.store_push);
        } else if (status == HM_OK && is_new) {
            hold_pushed(world, node, &message.store_push);
        }
    } else if (message.kind == HM_KIND_store_pull) {
        status = hm_store_replica_answer(&node->replica, now_ms, &message.store_pull, &answer);
        if (world->loud && !message.store_pull.copies &&
            hm_vector_needs_copy(&node->replica.vector, &message.store_pull.has)) {
            trace(world, "%zu requests %zu to copy", number_of(world, node), from);
            sim_store_print_vector(START_MS, "has", &node->replica.vector);
            sim_store_print_vector(START_MS, "asker", &message.store_pull.has);
        }
    } else {
        bool copied = node->replica.must_copy && node->replica.next_time == 0;
        struct hm_store_vector had = {0};
        if (copied) {
            memset(node->held, 0, sizeof node->held);
        } else {
            hm_vector_copy(&had, &node->replica.vector);
        }
        bool refused = !node->replica.must_copy &&
                       hm_vector_needs_copy(&node->replica.vector, &message.store_pulled.has);
        node->must_pull = hm_store_replica_apply_pull(&node->replica, node->replica.list, now_ms,
                                                      &message.store_pulled);
        trace(world, "%zu %s %u rows of %zu%s", number_of(world, node),
              refused ? "refuses" : "takes", message.store_pulled.rows_count, from,
              node->must_pull ? ", and asks for more" : "");
        if (!node->must_pull && !refused) {
            hold_same(world, node, &world->nodes[from], &had);
        }
        hm_vector_fini(&had);
        if (copied) {
            mark_lost(world);
            trace(world, "%zu takes a copy of %zu", number_of(world, node), from);
        }
    }
    push_writes(world, node);
    if (answer.size && !late) {
        send_body(world, node, from, &answer, true);
    }
    hm_buf_fini(&answer);
    hm_arena_fini(&arena);
}

static void deliver_late(struct store_world *world)
{
    world->is_late = true;
    for (size_t i = 0; i < MESSAGES; i++) {
        struct packet *packet = &world->packets[i];
        if (packet->body.size && (packet->at <= world->step || world->step >= CALM_STEP)) {
            struct node *node = &world->nodes[packet->to];
            if (packet->start == node->start && node->listed && !is_offline(world, node)) {
                receive(world, node, packet->from, hm_buf_view(&packet->body), true);
            }
            hm_buf_fini(&packet->body);
        }
    }
    world->is_late = false;
}

static void pull_from_peer(struct store_world *world, struct node *node, size_t shift)
{
    struct hm_buf question = {0};
    size_t to = (number_of(world, node) + 1 + shift) % REPLICAS;
    if (!world->nodes[to].listed || &world->nodes[to] == node) {
        return;
    }
    hm_store_replica_unanswered(&node->replica);
    for (size_t more = 0; more < 3; more++) { /* an answer in several messages */
        hm_buf_clear(&question);
        hm_store_replica_build_pull(&node->replica, clock_of(world, node), &question);
        node->must_pull = false;
        send_body(world, node, to, &question, false);
        if (!node->must_pull) {
            break;
        }
    }
    hm_buf_fini(&question);
}

/* ---- clients ---- */

/* Returns the incarnation of the latest deletion of this key that a rollback has removed from
 * `node` and that another replica may have forgotten, or 0. */
static uint64_t find_forgotten_deletion(const struct store_world *world, const struct node *node,
                                        unsigned key)
{
    uint64_t forgotten = 0;
    uint64_t incarnation = 0;
    for (size_t i = 0; i < REPLICAS; i++) {
        forgotten = hm_max(forgotten, world->nodes[i].replica.vector.forgotten);
    }
    for (size_t i = 0; i < world->write_count && world->sets_back; i++) {
        const struct written *written = &world->writes[i];
        bool is_forgotten = written->is_deletion && !written->lost && written->time <= forgotten;
        if (written->key == key && is_forgotten && !node->held[i]) {
            incarnation = hm_max(incarnation, written->incarnation);
        }
    }
    return incarnation;
}

static void remember_write(struct store_world *world, struct node *node)
{
    const struct hm_store_replica *replica = &node->replica;
    for (size_t i = 0; i < replica->pushed_count && world->write_count < WRITES_MAX; i++) {
        const struct hm_store_row *row = &replica->pushed[i];
        unsigned key = (unsigned)((row->key.data[1] - '0') * 10 + row->key.data[2] - '0');
        uint64_t outlives = find_forgotten_deletion(world, node, key);
        node->held[world->write_count] = true;
        struct written *written = &world->writes[world->write_count++];
        *written =
            (struct written){.writer = row->cells[0].writer,
                             .time = row->cells[0].time,
                             .key = key,
                             .incarnation = row->cells[0].row,
                             .is_deletion = !row->cells[0].name.size && !row->cells[0].value.size,
                             .outlives = outlives};
        hm_store_encode(&written->row,
                        &(struct hm_store_message){.kind = HM_KIND_store_row, .store_row = *row});
    }
}

/* Commits what a replica has written, and sends it to the others. */
static void push_writes(struct store_world *world, struct node *node)
{
    struct hm_buf push = {0};
    remember_write(world, node);
    hm_store_replica_push(&node->replica, &push);
    enum hm_status status = hm_store_replica_commit(&node->replica, clock_of(world, node));
    HM_ASSERT(status == HM_OK);
    for (size_t i = 0; i < REPLICAS && push.size; i++) {
        if (&world->nodes[i] != node && world->nodes[i].listed) {
            send_body(world, node, i, &push, false);
        }
    }
    hm_buf_fini(&push);
}

static void write_something(struct store_world *world, struct node *node)
{
    char key[16];
    char json[64];
    struct hm_random *random = &world->random;
    struct hm_buf why = {0};
    uint64_t now_ms = clock_of(world, node);
    struct hm_store_change change = {.what = (uint8_t)hm_random_between(random, 1, 3)};
    struct hm_store_write write = {.changes = &change, .changes_count = 1};
    snprintf(key, sizeof key, "k%02u", (unsigned)hm_random_below(random, KEYS));
    snprintf(json, sizeof json, "{\"%s\": %llu%s}", change.what == HM_STORE_PUT ? "n" : "x",
             (unsigned long long)hm_random_below(random, 1000),
             change.what == HM_STORE_PUT ? ", \"x\": 0" : "");
    change.key = hm_bytes_of_text(key);
    if (change.what != HM_STORE_DELETE) {
        change.row = hm_bytes_of_text(json);
        change.for_ms = hm_random_chance(random, 100) ? hm_random_below(random, 900000) : 0;
    }
    enum hm_status status = hm_store_replica_write(&node->replica, now_ms, &write, &why);
    HM_ASSERT(status == HM_OK);
    trace(world, "%zu writes %u %s %s", number_of(world, node), change.what, key, json);
    world->totals->agreed++;
    push_writes(world, node);
    hm_buf_fini(&why);
}

static void take_rows(struct follower *follower, const json_t *answer)
{
    json_t *item;
    size_t i;
    json_array_foreach(json_object_get(answer, "rows"), i, item) {
        const char *key = json_string_value(json_object_get(item, "key"));
        const json_t *row = json_object_get(item, "row");
        struct hm_buf *stored_row = &follower->rows[atoi(key + 1)];
        hm_buf_clear(stored_row);
        if (!json_is_null(row)) {
            hm_json_append(row, JSON_COMPACT, stored_row);
        }
    }
    hm_buf_clear(&follower->version);
    hm_buf_append_text(&follower->version, json_string_value(json_object_get(answer, "version")));
}

/* Fetches all rows from a replica, or only the changes. */
static void follow_rows(struct store_world *world, struct node *node)
{
    struct follower *follower = &world->follower;
    struct hm_arena arena = {0};
    struct hm_buf answer = {0};
    struct hm_store_vector since = {0};
    struct hm_store_read read = {.since = hm_buf_view(&follower->version)};
    bool knows = read.since.size == 0 || hm_vector_read(read.since, &arena, &since);
    HM_ASSERT(knows);
    enum hm_status status = hm_reader_answer(&node->replica.file, &node->replica.vector, &read,
                                             &since, (int64_t)world->now_ms, &answer);
    if (status == HM_COMPACTED) {
        hm_buf_clear(&follower->version);
    } else if (read.since.size || !node->replica.must_copy) {
        json_t *json = json_loadb((const char *)answer.data, answer.size, 0, NULL);
        for (size_t i = 0; i < KEYS && read.since.size == 0; i++) {
            hm_buf_clear(&follower->rows[i]);
        }
        take_rows(follower, json);
        json_decref(json);
    }
    hm_buf_fini(&answer);
    hm_arena_fini(&arena);
}

/* ---- faults ---- */

/* Drops and recreates the dataset. Its replica list may reuse an earlier number, as after a
 * restore of the control plane. */
static void make_anew(struct store_world *world)
{
    world->dataset++;
    world->list = 1;
    for (size_t i = 0; i < world->write_count; i++) {
        hm_buf_fini(&world->writes[i].row);
    }
    world->write_count = 0;
    for (size_t i = 0; i < REPLICAS; i++) {
        struct node *node = &world->nodes[i];
        hm_store_replica_close(&node->replica);
        int result = sqlite3_exec(node->anchor,
                                  "DELETE FROM kept; DELETE FROM replica; PRAGMA user_version = 0",
                                  NULL, NULL, NULL);
        HM_ASSERT(result == SQLITE_OK);
        copy_database(node->image, node->anchor);
        memset(node->held, 0, sizeof node->held);
        memset(node->held_by_image, 0, sizeof node->held);
        node->listed = true;
        node->added = 0;
        node->start--; /* the process is the same */
    }
    for (size_t i = 0; i < REPLICAS; i++) {
        start_node(world, &world->nodes[i]);
        hm_buf_clear(&world->follower.version);
    }
    trace(world, "the dataset is made anew");
}

static void make_faults(struct store_world *world)
{
    struct hm_random *random = &world->random;
    struct node *node = &world->nodes[hm_random_below(random, REPLICAS)];
    size_t away = 0;
    for (size_t i = 0; i < REPLICAS; i++) {
        away += is_offline(world, &world->nodes[i]) || !world->nodes[i].listed;
    }
    if (hm_random_chance(random, 30) && away < 2 && !is_offline(world, node)) {
        static const uint64_t steps[] = {5, 20, 80, 400};
        node->away_since = world->step;
        node->away_until = world->step + steps[hm_random_below(random, 4)];
        /* An operator may remove it earlier. */
        node->leaves_after =
            hm_random_chance(random, 300) ? hm_random_below(random, 10) : AWAY_STEPS;
        trace(world, "%zu is cut off until %llu", number_of(world, node),
              (unsigned long long)node->away_until);
    }
    if (hm_random_chance(random, 10) && !node->replica.must_copy) {
        copy_database(node->image, node->replica.file.db);
        memcpy(node->held_by_image, node->held, sizeof node->held);
    }
    if (hm_random_chance(random, 20)) {
        restart(world, node, world->sets_back && hm_random_chance(random, 300));
    }
    if (hm_random_chance(random, 2)) {
        make_anew(world);
    }
}

/* Removes replicas from the list that have been offline for long. They rejoin by copying another
 * replica. */
static void keep_list(struct store_world *world)
{
    for (size_t i = 0; i < REPLICAS; i++) {
        struct node *node = &world->nodes[i];
        bool away = is_offline(world, node);
        if (node->listed && away && world->step - node->away_since > node->leaves_after) {
            node->listed = false;
            trace(world, "%zu leaves the list", i);
            change_list(world);
        } else if (!node->listed && !away) {
            node->listed = true;
            node->added = (uint32_t)(world->now_ms / 1000);
            world->list++;
            hm_store_replica_close(&node->replica);
            start_node(world, node);
            trace(world, "%zu is listed again", i);
            change_list(world);
        }
    }
}

/* ---- checks ---- */

/* Writes the rows that readers of a replica see to `out`: all, or the row with the key `only`. */
static void read_rows(struct store_world *world, struct node *node, const char *only,
                      struct hm_buf *out)
{
    sqlite3_stmt *statement = hm_store_sql(
        &node->replica.file, "SELECT key, fields(cells) FROM kept WHERE ends > ? ORDER BY key", "i",
        (int64_t)world->now_ms);
    while (hm_store_step(&node->replica.file, statement)) {
        struct hm_bytes key = hm_store_column(statement, 0);
        struct hm_bytes row = hm_store_column(statement, 1);
        if (!only || hm_bytes_equal(key, hm_bytes_of_text(only))) {
            hm_buf_printf(out, "%.*s=%.*s\n", HM_TEXT(key), HM_TEXT(row));
        }
    }
}

/* Replaces `out` with the row that results from all writes of a key that were not lost. With a
 * `survivor`, omits the deletion that this write outlives, and the writes that were deleted. */
static void merge_key(const struct store_world *world, unsigned key, const struct written *survivor,
                      struct hm_buf *out)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_store_row row = {0};
    HM_EACH(world->writes, world->write_count, written) {
        bool is_purged =
            survivor && written < survivor && written->incarnation <= survivor->outlives;
        if (written->key == key && !written->lost && !is_purged) {
            struct hm_store_row changes = decode_write(written, &arena);
            hm_row_merge(&row, &changes, 0, &arena);
        }
    }
    hm_buf_clear(out);
    if (hm_row_ends_ms(&row) > (int64_t)world->now_ms) {
        hm_buf_printf(out, "k%02u=", key);
        hm_row_print(&row, out);
        hm_put_u8(out, '\n');
    }
}

/* Writes the expected rows to `out`. If a write may outlive a deletion, both results are valid,
 * and the first replica selects the result. */
static void merge_writes(struct store_world *world, struct hm_buf *out)
{
    for (unsigned k = 0; k < KEYS; k++) {
        char key[16];
        HM_LOCAL(hm_buf, actual);
        HM_LOCAL(hm_buf, expected);
        snprintf(key, sizeof key, "k%02u", k);
        read_rows(world, &world->nodes[0], key, &actual);
        merge_key(world, k, NULL, &expected);
        HM_EACH(world->writes, world->write_count, written) {
            if (written->key == k && written->outlives && !written->lost &&
                !hm_bytes_equal(hm_buf_view(&actual), hm_buf_view(&expected))) {
                merge_key(world, k, written, &expected);
            }
        }
        hm_buf_append(out, expected.data, expected.size);
    }
}

/* The follower learns of expired rows when they are deleted. If it has seen writes that were
 * lost with a disk, it has restarted from scratch. */
static void check_follower(struct store_world *world, const struct hm_buf *truth)
{
    struct hm_buf rows = {0};
    while (follow_rows(world, &world->nodes[0]), world->follower.version.size == 0) {
    }
    for (unsigned i = 0; i < KEYS; i++) {
        const struct hm_buf *row = &world->follower.rows[i];
        json_t *json = json_loadb((const char *)row->data, row->size, 0, NULL);
        const json_t *until = json_object_get(json, "until");
        if (json && (!until || json_number_value(until) * 1000 >= (double)world->now_ms)) {
            hm_buf_printf(&rows, "k%02u=%.*s\n", i, (int)row->size, (const char *)row->data);
        }
        json_decref(json);
    }
    if (!hm_bytes_equal(hm_buf_view(&rows), hm_buf_view(truth))) {
        trace(world, "follower:\n%.*s", (int)rows.size, (const char *)rows.data);
        fail(world, "a follower has other rows than the replicas");
    }
    hm_buf_fini(&rows);
}

static void check_end(struct store_world *world)
{
    struct hm_buf truth = {0};
    merge_writes(world, &truth);
    trace(world, "truth:\n%.*s", (int)truth.size, (const char *)truth.data);
    for (size_t i = 0; i < REPLICAS && !world->failed; i++) {
        struct hm_buf rows = {0};
        read_rows(world, &world->nodes[i], NULL, &rows);
        if (!hm_bytes_equal(hm_buf_view(&rows), hm_buf_view(&truth))) {
            trace(world, "%zu:\n%.*s", i, (int)rows.size, (const char *)rows.data);
            fail(world, "replica %zu has other rows than follow from the writes", i);
        }
        const struct hm_store_vector *has = &world->nodes[i].replica.vector;
        const struct hm_store_vector *first = &world->nodes[0].replica.vector;
        if (hm_vector_covers(has, first) && hm_vector_covers(first, has) &&
            has->sum != first->sum) {
            fail(world, "replicas %zu and 0 have the same changes, and other sums", i);
        }
        hm_buf_fini(&rows);
    }
    if (!world->failed) {
        check_follower(world, &truth);
    }
    for (size_t i = 0; i < REPLICAS && world->failed && world->loud; i++) {
        trace(world, "cells of %zu, sum %llx:", i,
              (unsigned long long)world->nodes[i].replica.vector.sum);
        sim_store_print_cells(&world->nodes[i].replica.file);
    }
    hm_buf_fini(&truth);
}

/* ---- a run ---- */

static sqlite3 *open_memory(const char *name)
{
    sqlite3 *db;
    int result = sqlite3_open_v2(
        name, &db, SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE | SQLITE_OPEN_URI, NULL);
    HM_ASSERT(result == SQLITE_OK);
    return db;
}

static void begin(struct store_world *world)
{
    for (size_t i = 0; i < REPLICAS; i++) {
        struct node *node = &world->nodes[i];
        snprintf(node->name, sizeof node->name, "file:/replica%zu?vfs=memdb", i);
        node->anchor = open_memory(node->name);
        node->image = open_memory(":memory:");
        node->skew_ms = (int64_t)hm_random_below(&world->random, 120000) - 60000;
        node->listed = true;
    }
    world->dataset = 1;
    world->list = 1;
    for (size_t i = 0; i < REPLICAS; i++) {
        start_node(world, &world->nodes[i]);
        copy_database(world->nodes[i].image, world->nodes[i].replica.file.db);
    }
}

/* Replicas with the same changes must have the same rows. The exception is a replica that copied
 * a rolled-back replica, which the checksums detect. */
static void check_sums(struct store_world *world, const struct node *node)
{
    for (size_t i = 0; i < node->replica.peer_count && !world->sets_back; i++) {
        if (node->replica.peers[i].differs) {
            fail(world, "replicas %zu and %u have the same changes, and other rows",
                 number_of(world, node), node->replica.peers[i].number);
        }
    }
}

static void take_step(struct store_world *world)
{
    bool calm = world->step >= CALM_STEP;
    world->now_ms = START_MS + world->step * STEP_MS;
    if (!calm) {
        make_faults(world);
        struct node *node = &world->nodes[hm_random_below(&world->random, REPLICAS)];
        if (hm_random_chance(&world->random, 700) && node->listed && !node->replica.must_copy) {
            write_something(world, node);
        }
        node = &world->nodes[hm_random_below(&world->random, REPLICAS)];
        if (hm_random_chance(&world->random, 300) && node->listed && !node->replica.must_copy) {
            follow_rows(world, node);
        }
    } else if (world->step == CALM_STEP) {
        for (size_t i = 0; i < REPLICAS; i++) {
            world->nodes[i].away_until = 0;
        }
    }
    keep_list(world);
    deliver_late(world);
    for (size_t i = 0; i < REPLICAS; i++) {
        struct node *node = &world->nodes[i];
        if (node->listed) {
            pull_from_peer(world, node, (size_t)world->step % (REPLICAS - 1));
            check_sums(world, node);
            hm_store_replica_tick(&node->replica, clock_of(world, node));
            push_writes(world, node);
        }
    }
}

static bool sim_store_run(uint64_t seed, bool loud, struct sim_totals *totals, char why[256])
{
    struct store_world *world = hm_alloc(1, sizeof *world);
    why[0] = 0;
    world->why = why;
    world->loud = loud;
    world->totals = totals;
    hm_random_init(&world->random, seed);
    world->sets_back = hm_random_chance(&world->random, 500);
    world->now_ms = START_MS;
    begin(world);
    while (world->step < STEPS && !world->failed) {
        world->step++;
        take_step(world);
        if (world->step == CALM_STEP + REPLICAS || world->step == STEPS) {
            check_end(world);
        }
    }
    for (size_t i = 0; i < REPLICAS; i++) {
        hm_store_replica_close(&world->nodes[i].replica);
        sqlite3_close(world->nodes[i].anchor);
        sqlite3_close(world->nodes[i].image);
    }
    for (size_t i = 0; i < world->write_count; i++) {
        hm_buf_fini(&world->writes[i].row);
    }
    for (size_t i = 0; i < MESSAGES; i++) {
        hm_buf_fini(&world->packets[i].body);
    }
    for (size_t i = 0; i < KEYS; i++) {
        hm_buf_fini(&world->follower.rows[i]);
    }
    hm_buf_fini(&world->follower.version);
    bool ok = !world->failed;
    totals->runs++;
    totals->failed += !ok;
    totals->ms += world->step * STEP_MS;
    hm_free(world);
    return ok;
}

static const struct sim_kind kinds[] = {
    {"store", sim_store_run, "writes", "replicas of a dataset"},
    {0},
};

static const struct sim_bug bugs[] = {
    {"deletions_forgotten_by_age", "store", 7},
    {"push_behind_a_gap", "store", 1},
    {"push_of_a_forgotten_time", "store", 43},
    {"message_of_an_older_list", "store", 40},
    {"push_of_a_dropped_dataset", "store", 129},
    {"vector_without_rows", "store", 7},
    {"writer_outlives_restart", "store", 1},
    {"old_image_goes_on", "store", 14},
    {"follower_skips_changes", "store", 1},
    {"follower_starts_behind", "store", 10},
    {0},
};

const struct sim_suite sim_store_suite = {.kinds = kinds, .bugs = bugs};
