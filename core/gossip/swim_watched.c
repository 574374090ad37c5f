/* The table of monitored members: first the subjects from the slice, then the temporary members,
 * which are monitored on request. */
#include "core/gossip/swim_internal.h"

#define WATCHED_MAX    1024u /* no temporary member is added beyond this number of members */
#define HELPERS_TARGET 7u    /* helpers for indirect probes, including the subjects */

struct hm_swim_member *hm_swim_find(const struct hm_swim *swim, const struct hm_id *id)
{
    return HM_FIND(swim->members, swim->count, member, hm_id_equal(&member->peer.id, id));
}

/* A new subject is probed within one interval, and its ack schedules the next probe. */
static hm_ms first_probe_time(struct hm_swim *swim, hm_ms now)
{
    return now + 1 + hm_random_below(&swim->random, HM_SWIM_INTERVAL_MS);
}

static struct hm_swim_member new_member(struct hm_swim *swim, hm_ms now, const struct hm_peer *peer)
{
    return (struct hm_swim_member){.peer = *peer,
                                   .state = HM_SWIM_STATE_ALIVE,
                                   .urgent_at = HM_NEVER,
                                   .since = now,
                                   .regular_at = first_probe_time(swim, now)};
}

static size_t subject_count(const struct hm_swim *swim)
{
    size_t count = 0;
    while (count < swim->count && !swim->members[count].temporary) {
        count++;
    }
    return count;
}

void hm_swim_keep_stopping(struct hm_swim_member *member)
{
    if (member->temporary) {
        member->regular_at = member->since + member->grace_s * 1000u + HM_SWIM_TEMPORARY_MS;
    }
}

/* Converts stopping subjects into temporary members, so that they keep their grace period if
 * they cease to be subjects. Returns the number of temporary members. */
static size_t keep_stopping_members(struct hm_swim *swim)
{
    size_t temporary = 0;
    HM_EACH(swim->members, swim->count, member) {
        if (member->state == HM_SWIM_STATE_STOPPING && !member->temporary) {
            member->temporary = true;
            hm_swim_keep_stopping(member);
        }
        temporary += member->temporary;
    }
    return temporary;
}

/* Returns true if an unhealthy subject is leaving the list. The new subjects are then inherited
 * from that member. */
static bool has_lost_subject(const struct hm_swim *swim, const struct hm_peer *subjects,
                             size_t count)
{
    for (size_t i = 0; i < swim->count && !swim->members[i].temporary; i++) {
        const struct hm_swim_member *member = &swim->members[i];
        bool stays = HM_FIND(subjects, count, one, hm_id_equal(&one->id, &member->peer.id));
        if (!stays && (member->state != HM_SWIM_STATE_ALIVE || member->lossy)) {
            return true;
        }
    }
    return false;
}

void hm_swim_watch(struct hm_swim *swim, hm_ms now, const struct hm_peer *subjects, size_t count)
{
    bool lost = has_lost_subject(swim, subjects, count);
    size_t temporary = keep_stopping_members(swim);
    struct hm_swim_member *members = hm_alloc(count + temporary, sizeof *members);
    size_t retained_count = 0;
    for (size_t i = 0; i < count; i++) {
        if (hm_id_equal(&subjects[i].id, &swim->config.self.id)) {
            continue;
        }
        struct hm_swim_member *old = hm_swim_find(swim, &subjects[i].id);
        /* State observed at the old address does not apply to a new address. */
        bool keeps_state = old && (old->state == HM_SWIM_STATE_STOPPING ||
                                   hm_addr_equal(&old->peer.addr, &subjects[i].addr));
        members[retained_count] = keeps_state ? *old : new_member(swim, now, &subjects[i]);
        members[retained_count].inherited = old && !old->temporary ? old->inherited : lost;
        if (members[retained_count].temporary) { /* schedule its first regular probe */
            members[retained_count].regular_at = first_probe_time(swim, now);
            if (members[retained_count].state == HM_SWIM_STATE_ALIVE) {
                members[retained_count].since = now;
            }
        }
        members[retained_count].temporary = false;
        members[retained_count++].peer = subjects[i];
        if (old) {
            old->temporary = false; /* it is a subject now */
        }
    }
    for (size_t i = 0; i < swim->count; i++) {
        if (swim->members[i].temporary) {
            members[retained_count++] = swim->members[i];
        }
    }
    hm_free(swim->members);
    swim->members = members;
    swim->count = retained_count;
    hm_swim_plan(swim);
    hm_swim_check(swim, now);
}

void hm_swim_forget(struct hm_swim *swim, hm_ms now, const struct hm_id *id)
{
    struct hm_swim_member *member = hm_swim_find(swim, id);
    if (!member) {
        return;
    }
    if (member->temporary) {
        HM_REMOVE(swim->members, swim->count, (size_t)(member - swim->members), 1);
    } else {
        *member = new_member(swim, now, &(struct hm_peer){*id, member->peer.addr});
    }
    hm_swim_plan(swim);
    hm_swim_check(swim, now);
}

void hm_swim_set_helpers(struct hm_swim *swim, const struct hm_peer *helpers, size_t count)
{
    size_t retained_count = 0;
    size_t subjects = subject_count(swim);
    struct hm_peer *list = hm_alloc(count, sizeof *list);
    for (size_t i = 0; i < count && subjects + retained_count < HELPERS_TARGET; i++) {
        const struct hm_swim_member *member = hm_swim_find(swim, &helpers[i].id);
        if (!hm_id_equal(&helpers[i].id, &swim->config.self.id) && (!member || member->temporary)) {
            list[retained_count++] = helpers[i];
        }
    }
    hm_free(swim->helpers);
    swim->helpers = retained_count ? hm_resize(list, retained_count, sizeof *list) : NULL;
    swim->helper_count = retained_count;
    if (retained_count == 0) {
        hm_free(list);
    }
}

/* Returns true if another member fits. A full table drops the oldest temporary member whose failure
 * was reported. A control node may have to confirm thousands of failures, and could otherwise
 * confirm only WATCHED_MAX of them per HM_SWIM_TEMPORARY_MS. */
static bool make_room(struct hm_swim *swim)
{
    if (swim->count < WATCHED_MAX) {
        return true;
    }
    const struct hm_swim_member *reported = HM_FIND(
        swim->members, swim->count, one, one->temporary && one->state == HM_SWIM_STATE_GONE);
    if (reported) {
        HM_REMOVE(swim->members, swim->count, (size_t)(reported - swim->members), 1);
    }
    return reported != NULL;
}

struct hm_swim_member *hm_swim_add_temporary(struct hm_swim *swim, hm_ms now,
                                             const struct hm_suspect *about)
{
    struct hm_peer peer = {about->target, about->target_addr};
    if (hm_addr_is_none(&peer.addr) || !make_room(swim)) {
        return NULL;
    }
    struct hm_swim_member *member = &HM_APPEND(swim->members, swim->count);
    *member = new_member(swim, now, &peer);
    member->temporary = true;
    /* For a temporary member, this is the expiry. */
    member->regular_at = now + HM_SWIM_TEMPORARY_MS;
    member->incarnation = about->incarnation;
    return member;
}

void hm_swim_forget_temporary(struct hm_swim *swim, hm_ms now)
{
    for (size_t i = swim->count; i > 0 && swim->members[i - 1].temporary; i--) {
        if (now >= swim->members[i - 1].regular_at) {
            HM_REMOVE(swim->members, swim->count, i - 1, 1);
        }
    }
}

bool hm_swim_is_partitioned(const struct hm_swim *swim)
{
    size_t subjects = subject_count(swim);
    size_t away = HM_SUM(swim->members, subjects, one,
                         one->state == HM_SWIM_STATE_SUSPECT || one->state == HM_SWIM_STATE_GONE);
    return 2 * away > subjects;
}

enum hm_swim_state hm_swim_state(const struct hm_swim *swim, const struct hm_id *id)
{
    const struct hm_swim_member *member = hm_swim_find(swim, id);
    if (!member) {
        return HM_SWIM_STATE_UNKNOWN;
    }
    return member->lossy ? HM_SWIM_STATE_GONE : (enum hm_swim_state)member->state;
}

void hm_swim_probe_through_helpers(struct hm_swim *swim, hm_ms now, const struct hm_id *id)
{
    struct hm_swim_member *member = hm_swim_find(swim, id);
    if (member && member->state == HM_SWIM_STATE_GONE && !member->relayed) {
        member->wants_helpers = true;
        member->urgent_at = now;
        hm_swim_plan(swim);
    }
}

bool hm_swim_has_broken_link(const struct hm_swim *swim, const struct hm_id *id)
{
    const struct hm_swim_member *member = hm_swim_find(swim, id);
    return member && (member->relayed || (member->lossy && member->state == HM_SWIM_STATE_ALIVE));
}

size_t hm_swim_list_unhealthy(const struct hm_swim *swim, struct hm_id *out, size_t capacity)
{
    size_t count = 0;
    for (size_t i = 0; i < swim->count && count < capacity; i++) {
        const struct hm_swim_member *member = &swim->members[i];
        if (member->state != HM_SWIM_STATE_ALIVE || member->lossy) {
            out[count++] = member->peer.id;
        }
    }
    return count;
}

const struct hm_addr *hm_swim_address(const struct hm_swim *swim, const struct hm_id *id)
{
    const struct hm_swim_member *member = hm_swim_find(swim, id);
    return member ? &member->peer.addr : NULL;
}

uint64_t hm_swim_incarnation(const struct hm_swim *swim, const struct hm_id *id)
{
    if (hm_id_equal(id, &swim->config.self.id)) {
        return swim->incarnation;
    }
    const struct hm_swim_member *member = hm_swim_find(swim, id);
    return member ? member->incarnation : 0;
}

uint16_t hm_swim_grace(const struct hm_swim *swim, hm_ms now, const struct hm_id *id)
{
    const struct hm_swim_member *member = hm_swim_find(swim, id);
    hm_ms end = member ? member->since + member->grace_s * 1000u : 0;
    bool counts = member && member->state == HM_SWIM_STATE_STOPPING && now < end;
    return counts ? (uint16_t)((end - now + 999) / 1000) : 0;
}
