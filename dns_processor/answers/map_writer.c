#include "dns_processor/answers/map_writer.h"

#include "core/base/hash_index.h"
#include "dns_processor/answers/rrset_edit.h"
#include "dns_processor/answers/signed_images.h"

#include <hivemind/system.h>

#include <signal.h>
#include <string.h>
#include <time.h>

#define WAITING_MAX 8192u /* queued jobs at which backpressure starts */
/* Time to wait for the writer thread; far longer than most changes take. */
#define EXTRA_WAIT_MS 10u
/* After a batch, the writer collects further jobs for this long. Otherwise the submitting thread
 * would wake the writer for each name of a large change, which costs more than writing the name. */
#define COLLECT_US 200u
/* Maximum size of a batch whose memory is reused; larger batches are freed. */
#define BATCH_RETAINED_MAX 64u
/* Seed for name hashes; any constant works, because collisions are no risk here. */
#define NAME_SEED 0x7772

struct writer_job {
    struct hm_dns_name_write put;
    void (*run)(void *argument); /* the job's function; NULL: the job writes `put` */
    void *argument;
    bool has_sets;             /* false: the name keeps the records that it has in the map */
    struct hm_dns_edit *edits; /* applied afterwards */
    size_t edit_count;
    size_t count;
    struct hm_dns_set sets[];
};

/* Jobs that are processed together. A zeroed struct is an empty batch. */
struct batch {
    struct writer_job **orders;
    size_t count;
    struct hm_index by_name;       /* indexes the jobs after the last `run` job */
    struct hm_dns_map *serial_map; /* map whose serial is set at the end; NULL: none */
    uint32_t serial;
};

struct hm_dns_writer {
    struct hm_dnssec_zones served;              /* used only by the writer thread */
    struct hm_dns_set edited[HM_DNS_EDITS_MAX]; /* likewise; reused to avoid page faults */
    bool threaded;
    pthread_t thread;
    void (*notify_done)(void *context);
    void *context;
    uint64_t waited_for;  /* last job that the submitting thread waited for */
    pthread_mutex_t lock; /* protects the fields below */
    pthread_cond_t ordered;
    pthread_cond_t written;
    struct batch waiting;
    uint64_t last;   /* sequence number of the last job */
    uint64_t done;   /* sequence number of the last finished job; at most `last` */
    uint64_t wanted; /* call `notify_done` after this job; 0: no call */
    bool is_idle;    /* the thread sleeps until it is signaled */
    bool is_awaited; /* the submitting thread waits for a job, so the writer must not delay */
    bool ending;
};

static struct timespec make_deadline(uint64_t us)
{
    struct timespec until;
    (void)clock_gettime(CLOCK_MONOTONIC, &until);
    uint64_t ns = (uint64_t)until.tv_nsec + us * 1000;
    until.tv_sec += (time_t)(ns / 1000000000);
    until.tv_nsec = (long)(ns % 1000000000);
    return until;
}

/* ---- writer thread (RCU online) ---- */

/* Writes the records of a name to the map and to the zone's pending signed image. Records that a
 * parent zone has inside a child zone (delegation and glue) go only into the parent's signed
 * image. */
static void write_name(struct hm_dns_writer *writer, const struct hm_dns_name_write *put,
                       const struct hm_dns_set *sets, size_t count)
{
    hm_dnssec_zones_put(&writer->served, put->zone, &put->name, sets, count);
    if (put->exists) {
        enum hm_status status = hm_dns_map_put(put->map, put->zone, &put->name, sets, count);
        HM_ASSERT(status == HM_OK || hm_dns_map_zone_of(put->map, &put->name) != put->zone);
    } else {
        hm_dns_map_remove(put->map, put->zone, &put->name);
    }
}

static void edit_name(struct hm_dns_writer *writer, const struct writer_job *order)
{
    const struct hm_dns_node *old = hm_dns_map_find(order->put.map, &order->put.name);
    struct hm_dns_set sets[HM_DNS_EDITS_MAX];
    size_t count = 0;
    for (size_t i = 0; i < order->edit_count; i++) {
        const struct hm_dns_edit *edit = &order->edits[i];
        hm_dns_edit_apply(edit, hm_dns_node_find_set(old, edit->set.type), &writer->edited[i]);
        if (writer->edited[i].count > 0) {
            sets[count++] = writer->edited[i];
        }
    }
    write_name(writer, &order->put, sets, count);
}

static void free_order(struct writer_job *order)
{
    HM_FREE_ALL(order->edits, order->edit_count, edit, hm_dns_edit_fini(edit));
    for (size_t i = 0; i < order->count; i++) {
        hm_dns_set_fini(&order->sets[i]);
    }
    hm_free(order);
}

static void write_batch(struct hm_dns_writer *writer, struct batch *batch)
{
    for (size_t i = 0; i < batch->count; i++) {
        struct writer_job *order = batch->orders[i];
        if (order->run) {
            order->run(order->argument);
        } else if (order->has_sets) {
            write_name(writer, &order->put, order->sets, order->count);
        }
        if (order->edit_count) {
            edit_name(writer, order);
        }
        free_order(order);
    }
    if (batch->serial_map) {
        hm_dns_map_set_serial(batch->serial_map, batch->serial);
    }
    hm_dnssec_zones_sign(&writer->served);
}

static void free_batch(struct batch *batch)
{
    hm_free(batch->orders);
    hm_index_fini(&batch->by_name);
    *batch = (struct batch){0};
}

/* Empties a batch after it was written. */
static void clear_batch(struct batch *batch)
{
    if (batch->count > BATCH_RETAINED_MAX) {
        free_batch(batch);
    }
    hm_index_clear(&batch->by_name); /* the index has few cells, or none */
    batch->count = 0;
    batch->serial_map = NULL;
}

static void *run_writer(void *argument)
{
    struct hm_dns_writer *writer = argument;
    struct batch batch = {0};
    hm_dns_thread_enter();
    pthread_mutex_lock(&writer->lock);
    while (writer->done < writer->last || !writer->ending) {
        if (writer->done == writer->last) {
            writer->is_idle = true;
            pthread_cond_wait(&writer->ordered, &writer->lock);
            continue;
        }
        struct batch taken = writer->waiting;
        uint64_t last = writer->last;
        writer->waiting = batch;
        writer->is_awaited = false;
        pthread_mutex_unlock(&writer->lock);
        urcu_qsbr_thread_online();
        write_batch(writer, &taken);
        urcu_qsbr_thread_offline();
        clear_batch(&taken);
        batch = taken;
        pthread_mutex_lock(&writer->lock);
        writer->done = last;
        pthread_cond_broadcast(&writer->written);
        if (writer->wanted && writer->wanted <= last) {
            writer->wanted = 0;
            writer->notify_done(writer->context);
        }
        if (!writer->is_awaited && !writer->ending) {
            struct timespec until = make_deadline(COLLECT_US);
            (void)pthread_cond_timedwait(&writer->ordered, &writer->lock, &until);
        }
    }
    pthread_mutex_unlock(&writer->lock);
    free_batch(&batch);
    hm_dns_thread_leave();
    return NULL;
}

/* ---- submitting thread ---- */

struct hm_dns_writer *hm_dns_writer_new(void)
{
    struct hm_dns_writer *writer = hm_alloc(1, sizeof *writer);
    pthread_condattr_t clock;
    (void)pthread_mutex_init(&writer->lock, NULL);
    (void)pthread_condattr_init(&clock);
    (void)pthread_condattr_setclock(&clock, CLOCK_MONOTONIC);
    (void)pthread_cond_init(&writer->ordered, &clock);
    (void)pthread_cond_init(&writer->written, &clock);
    (void)pthread_condattr_destroy(&clock);
    return writer;
}

void hm_dns_writer_start(struct hm_dns_writer *writer, void (*done)(void *context), void *context)
{
    writer->notify_done = done;
    writer->context = context;
    writer->threaded = hm_thread_start(&writer->thread, "dns-writer", run_writer, writer) == 0;
}

void hm_dns_writer_free(struct hm_dns_writer *writer)
{
    if (!writer) {
        return;
    }
    if (writer->threaded) {
        pthread_mutex_lock(&writer->lock);
        writer->ending = true;
        pthread_cond_signal(&writer->ordered);
        pthread_mutex_unlock(&writer->lock);
        (void)pthread_join(writer->thread, NULL);
    }
    free_batch(&writer->waiting);
    hm_dnssec_zones_fini(&writer->served);
    HM_EACH(writer->edited, HM_DNS_EDITS_MAX, set) {
        hm_dns_set_fini(set);
    }
    (void)pthread_cond_destroy(&writer->written);
    (void)pthread_cond_destroy(&writer->ordered);
    (void)pthread_mutex_destroy(&writer->lock);
    hm_free(writer);
}

/* Locks and returns the batch of pending jobs. */
static struct batch *lock_waiting(struct hm_dns_writer *writer)
{
    pthread_mutex_lock(&writer->lock);
    return &writer->waiting;
}

static void unlock_waiting(struct hm_dns_writer *writer)
{
    bool was_idle = writer->is_idle;
    writer->is_idle = false;
    writer->last++;
    pthread_mutex_unlock(&writer->lock);
    if (was_idle) {
        pthread_cond_signal(&writer->ordered);
    }
    if (!writer->threaded) {
        struct batch taken = writer->waiting; /* jobs may queue further jobs */
        writer->waiting = (struct batch){0};
        urcu_qsbr_thread_online();
        write_batch(writer, &taken);
        urcu_qsbr_thread_offline();
        free_batch(&taken);
        writer->done = writer->last;
    }
}

static bool is_same_name(const struct hm_dns_name_write *a, const struct hm_dns_name_write *b)
{
    return a->map == b->map && a->zone == b->zone && hm_dns_name_equal(&a->name, &b->name);
}

void hm_dns_writer_put(struct hm_dns_writer *writer, const struct hm_dns_name_write *put,
                       const struct hm_dns_set *sets, size_t count)
{
    struct writer_job *order = hm_alloc(1, sizeof *order + count * sizeof *sets);
    uint64_t hash = hm_hash(NAME_SEED, hm_dns_name_bytes(&put->name));
    order->put = *put;
    order->has_sets = true;
    order->count = count;
    if (count) {
        memcpy(order->sets, sets, count * sizeof *sets);
    }
    struct batch *batch = lock_waiting(writer);
    uint32_t waiting =
        HM_INDEX_FIND(&batch->by_name, hash, slot, is_same_name(&batch->orders[slot]->put, put));
    struct writer_job *replaced = NULL;
    if (waiting != HM_INDEX_END) {
        replaced = batch->orders[waiting];
        batch->orders[waiting] = order;
    } else {
        hm_index_add(&batch->by_name, hash, (uint32_t)batch->count);
        HM_APPEND(batch->orders, batch->count) = order;
    }
    unlock_waiting(writer);
    if (replaced) {
        free_order(replaced);
    }
}

void hm_dns_writer_edit(struct hm_dns_writer *writer, const struct hm_dns_name_write *put,
                        struct hm_dns_edit *edits, size_t count)
{
    HM_ASSERT(put->exists && count <= HM_DNS_EDITS_MAX);
    uint64_t hash = hm_hash(NAME_SEED, hm_dns_name_bytes(&put->name));
    struct batch *batch = lock_waiting(writer);
    uint32_t waiting =
        HM_INDEX_FIND(&batch->by_name, hash, slot, is_same_name(&batch->orders[slot]->put, put));
    if (waiting == HM_INDEX_END) {
        waiting = (uint32_t)batch->count;
        hm_index_add(&batch->by_name, hash, waiting);
        HM_APPEND(batch->orders, batch->count) = hm_alloc(1, sizeof(struct writer_job));
        batch->orders[waiting]->put = *put;
    }
    struct writer_job *order = batch->orders[waiting];
    if (order->edit_count == 0) {
        order->edits = edits;
        order->edit_count = count;
    } else { /* a writer that is behind copies the RRsets only once */
        HM_ASSERT(order->edit_count == count);
        for (size_t i = 0; i < count; i++) {
            hm_dns_edit_combine(&order->edits[i], &edits[i]);
        }
        HM_FREE_ALL(edits, count, edit, hm_dns_edit_fini(edit));
    }
    unlock_waiting(writer);
}

void hm_dns_writer_serial(struct hm_dns_writer *writer, struct hm_dns_map *map, uint32_t serial)
{
    struct batch *batch = lock_waiting(writer);
    batch->serial_map = map;
    batch->serial = serial;
    unlock_waiting(writer);
}

void hm_dns_writer_run(struct hm_dns_writer *writer, void (*run)(void *argument), void *argument)
{
    struct writer_job *order = hm_alloc(1, sizeof *order);
    order->run = run;
    order->argument = argument;
    struct batch *batch = lock_waiting(writer);
    HM_APPEND(batch->orders, batch->count) = order;
    /* Earlier jobs must run before this job, so later jobs must not replace them. */
    if (batch->by_name.used) {
        hm_index_clear(&batch->by_name);
    }
    unlock_waiting(writer);
}

/* A job that adds a signed zone or retires a map. */
struct signing_job {
    struct hm_dnssec_zones *served;
    struct hm_dns_map *map;
    struct hm_dns_zone *zone; /* NULL: retire the map */
    struct hm_dnssec_signer signer;
};

static void do_signing_order(void *argument)
{
    struct signing_job *order = argument;
    if (order->zone) {
        hm_dnssec_zones_add(order->served, order->map, order->zone, &order->signer);
    } else {
        hm_dnssec_zones_drop(order->served, order->map);
        hm_dns_map_retire(order->map);
    }
    hm_wipe(order, sizeof *order);
    hm_free(order);
}

void hm_dns_writer_sign(struct hm_dns_writer *writer, struct hm_dns_map *map,
                        struct hm_dns_zone *zone, const struct hm_dnssec_signer *signer)
{
    struct signing_job *order = hm_alloc(1, sizeof *order);
    *order = (struct signing_job){&writer->served, map, zone, *signer};
    hm_dns_writer_run(writer, do_signing_order, order);
}

void hm_dns_writer_free_map(struct hm_dns_writer *writer, struct hm_dns_map *map)
{
    struct batch *batch = lock_waiting(writer);
    if (batch->serial_map == map) { /* would be set after the map is retired */
        batch->serial_map = NULL;
    }
    pthread_mutex_unlock(&writer->lock);
    struct signing_job *order = hm_alloc(1, sizeof *order);
    *order = (struct signing_job){.served = &writer->served, .map = map};
    hm_dns_writer_run(writer, do_signing_order, order);
}

/* Requests a `notify_done` call when job `order` completes. The caller holds the lock. */
static void want_order(struct hm_dns_writer *writer, uint64_t order)
{
    if (writer->wanted == 0 || writer->wanted > order) {
        writer->wanted = order;
    }
}

bool hm_dns_writer_has_room(struct hm_dns_writer *writer)
{
    HM_SCOPED_LOCK(&writer->lock);
    bool has_room = writer->waiting.count < WAITING_MAX;
    if (!has_room) {
        want_order(writer, writer->done + 1);
    }
    return has_room;
}

uint64_t hm_dns_writer_last(const struct hm_dns_writer *writer)
{
    return writer->last; /* only this thread writes it */
}

bool hm_dns_writer_wait(struct hm_dns_writer *writer, uint64_t order, uint32_t ms)
{
    int expired = 0;
    if (!writer->threaded) {
        return true;
    }
    struct timespec until = make_deadline((uint64_t)ms * 1000);
    HM_SCOPED_LOCK(&writer->lock);
    if (writer->done < order) {
        writer->is_awaited = true;
        pthread_cond_signal(&writer->ordered);
    }
    while (writer->done < order && !expired) {
        expired = ms == HM_DNS_WRITER_NO_TIMEOUT
                      ? pthread_cond_wait(&writer->written, &writer->lock)
                      : pthread_cond_timedwait(&writer->written, &writer->lock, &until);
    }
    bool done = writer->done >= order;
    if (!done) {
        want_order(writer, order);
    }
    return done;
}

bool hm_dns_writer_is_done(struct hm_dns_writer *writer)
{
    uint32_t extra_wait_ms = 0;
    if (hm_dns_writer_wait(writer, writer->waited_for, 0)) {
        extra_wait_ms = EXTRA_WAIT_MS;
        writer->waited_for = writer->last;
    }
    return hm_dns_writer_wait(writer, writer->last, extra_wait_ms);
}
