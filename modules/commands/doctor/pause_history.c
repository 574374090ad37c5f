#include "modules/commands/doctor/pause_history.h"

#define ABSENCE_MAX_MS 300000u /* a longer absence is an outage, which should cause a removal */
#define CLOCK_SKEW_S   10u
/* The start of 2020. A machine whose clock is not set has lower boot numbers. */
#define BOOT_TIME_MIN_S 1577836800u

struct hm_pause_entry {
    struct hm_id id;
    bool is_absent;    /* the member has not rejoined yet */
    uint64_t since_ms; /* the time of the latest removal */
    uint64_t boot;     /* the boot number in the latest removal */
};

void hm_pause_history_fini(struct hm_pause_history *history)
{
    hm_index_fini(&history->by_id);
    hm_free(history->entries);
    *history = (struct hm_pause_history){0};
}

static struct hm_pause_entry *find_entry(const struct hm_pause_history *history,
                                         const struct hm_id *id)
{
    uint32_t index = HM_INDEX_FIND(&history->by_id, hm_hash_id(0, id), slot,
                                   hm_id_equal(&history->entries[slot].id, id));
    return index == HM_INDEX_END ? NULL : &history->entries[index];
}

static void record_removal(struct hm_pause_history *history, const struct hm_member *member,
                           uint64_t time_ms)
{
    struct hm_pause_entry *entry = find_entry(history, &member->id);
    if (!entry) {
        hm_index_add(&history->by_id, hm_hash_id(0, &member->id), (uint32_t)history->count);
        entry = &HM_APPEND(history->entries, history->count);
    }
    *entry = (struct hm_pause_entry){member->id, true, time_ms, member->boot};
}

/* The log does not record every restart, so the boot number in a removal may be outdated. However,
 * a boot number is at least the Unix time of the start, in seconds. */
static bool started_before_removal(const struct hm_member *member,
                                   const struct hm_pause_entry *removal)
{
    bool is_time = member->boot >= BOOT_TIME_MIN_S;
    return member->boot == removal->boot ||
           (is_time && member->boot + CLOCK_SKEW_S < removal->since_ms / 1000);
}

static bool record_join(struct hm_pause_history *history, const struct hm_member *member,
                        uint64_t time_ms, uint64_t *absence_ms)
{
    struct hm_pause_entry *entry = find_entry(history, &member->id);
    if (!entry) {
        return false;
    }
    bool has_paused = entry->is_absent && time_ms - entry->since_ms <= ABSENCE_MAX_MS &&
                      started_before_removal(member, entry);
    if (has_paused) {
        *absence_ms = time_ms - entry->since_ms;
    }
    entry->is_absent = false;
    return has_paused;
}

bool hm_pause_history_record(struct hm_pause_history *history, const struct hm_message *body,
                             uint64_t time_ms, uint64_t *absence_ms)
{
    if (body->kind == HM_MSG_member_failed) {
        record_removal(history, &body->member_failed.member, time_ms);
    }
    return body->kind == HM_MSG_member_joined &&
           record_join(history, &body->member_joined.member, time_ms, absence_ms);
}
