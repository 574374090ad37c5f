/* Delivers committed entries to the application, by reads from an index or through watches. */
#include "core/programs/libhivemind/internal.h"

/* Maximum entries delivered to one watch per round, so that heartbeats are not delayed. */
#define ENTRIES_PER_ROUND 256u

static const struct hm_replica *replica_of(const struct hivemind_participant *participant)
{
    return hm_participant_replica(participant->log_end);
}

static uint64_t oldest_of(const struct hivemind_participant *participant)
{
    return hm_replica_oldest(replica_of(participant));
}

static void fill_entry(const struct hm_log_item *item, struct hivemind_entry *out)
{
    *out = (struct hivemind_entry){.index = item->index,
                                   .time_ms = item->time_ms,
                                   .data = item->data.data,
                                   .size = item->data.size};
}

/* Checks whether the entries from this index on can be read. */
static enum hm_status check_from(const struct hivemind_participant *participant, uint64_t from)
{
    struct hivemind_server *server = participant->server;
    if (embed_check_started(participant) != HM_OK) {
        return HM_NOT_STARTED;
    }
    if (from == 0) {
        return embed_fail(server, HM_BAD_ARGUMENT, "entry indexes start at 1");
    }
    uint64_t oldest = oldest_of(participant);
    if (from < oldest) {
        return embed_fail(server, HM_COMPACTED,
                          "entry %llu of log %s is no longer retained; the oldest entry is %llu",
                          (unsigned long long)from, participant->name.text,
                          (unsigned long long)oldest);
    }
    return HM_OK;
}

enum hm_status hivemind_read(const struct hivemind_participant *participant, uint64_t from,
                             struct hivemind_entry *out, size_t capacity, size_t *count)
{
    enum hm_status status = check_from(participant, from);
    if (status != HM_OK) {
        return status;
    }
    size_t found = 0;
    struct hm_log_item item;
    while (found < capacity &&
           hm_retained_find(&replica_of(participant)->retained, from + found, &item)) {
        fill_entry(&item, &out[found++]);
    }
    *count = found;
    return HM_OK;
}

enum hm_status hivemind_watch(struct hivemind_participant *participant, uint64_t from,
                              hivemind_committed *committed, void *context, uint64_t *watch)
{
    enum hm_status status = check_from(participant, from);
    if (status != HM_OK) {
        return status;
    }
    HM_APPEND(participant->watches, participant->watch_count) =
        (struct embed_watch){++participant->next_watch, from, committed, context};
    *watch = participant->next_watch;
    embed_wake(participant->server);
    return HM_OK;
}

void hivemind_unwatch(struct hivemind_participant *participant, uint64_t watch)
{
    HM_FILTER(participant->watches, participant->watch_count, one, one->number != watch);
}

/* Delivers the next entry to a watch. Returns false if the watch is up to date. The callback may
 * remove the watch. */
static bool push_one(struct hivemind_participant *participant, struct embed_watch *watch)
{
    uint64_t oldest = oldest_of(participant);
    hivemind_committed *committed = watch->committed;
    void *context = watch->context;
    struct hivemind_entry entry = {0};
    if (watch->next >= oldest) {
        struct hm_log_item item;
        if (!hm_retained_find(&replica_of(participant)->retained, watch->next, &item)) {
            return false;
        }
        fill_entry(&item, &entry);
        watch->next++;
    } else {
        watch->next = oldest;
    }
    committed(context, &entry);
    return true;
}

bool embed_watches_push(struct hivemind_participant *participant)
{
    bool more = false;
    for (size_t at = 0; at < participant->watch_count;) {
        uint64_t number = participant->watches[at].number;
        size_t reported = 0;
        while (reported < ENTRIES_PER_ROUND && at < participant->watch_count &&
               participant->watches[at].number == number &&
               push_one(participant, &participant->watches[at])) {
            reported++;
        }
        more |= reported == ENTRIES_PER_ROUND;
        /* Callbacks may append or remove watches. The numbers are ascending, so continue after
         * this number. */
        at = HM_SEARCH(participant->watch_count, i, participant->watches[i].number <= number);
    }
    return more;
}
