#include "core/gossip/roll_call.h"

#include "core/base/assert.h"
#include "core/base/memory.h"
#include "core/gossip/rings.h"

/* Timeline of a member that has lost power, with the default grace period:
 *
 *        0 ms  the first ping; further pings follow every PING_AGAIN_MS
 *      400     after the third ping, three observers are asked to probe
 *     1000     five pings are unanswered and three observers suspect the member, which is marked
 *    10200     the vote
 *   ~11000     the removal is proposed, after the last vote */
constexpr hm_ms RENEW_MS = 5000; /* minimum interval between two starts */
constexpr hm_ms STEP_MS = 10;
/* The work of one step, which bounds the responses that arrive together. */
constexpr uint32_t STEP_PINGS = 256;
constexpr uint32_t STEP_QUERIES = 64; /* members about which observers are asked */
constexpr uint32_t STEP_VOTES = 16;

constexpr hm_ms PING_AGAIN_MS = 200;
constexpr hm_ms MARKED_AGAIN_MS = 1000; /* interval of the pings and queries after the mark */
constexpr hm_ms QUERY_AGAIN_MS = 600;
constexpr uint32_t QUERY_PINGS = 3;     /* pings before the observers are asked */
constexpr uint32_t MARK_PINGS = 5;      /* unanswered pings that a mark needs */
constexpr uint32_t MARK_SUSPICIONS = 3; /* observers whose suspicion a mark needs */
constexpr size_t WITNESSES_MAX = 32;
constexpr hm_ms UNMARKED_MS = 10000; /* a member without a mark is then settled */
constexpr hm_ms EXEMPT_MS = 60000;
/* Added to the grace period, as in an inquiry, so that the same pause is tolerated. */
constexpr hm_ms LAST_PROBE_MS = 1200;
/* An observer repeats its last finding at once, and then probes. A vote stays open for the result
 * of that probe, because a substitute's finding may be as old as the mark. */
constexpr hm_ms VOTE_MIN_MS = 300;
constexpr hm_ms PROPOSAL_WAIT_MS = 4000; /* maximum wait of a decision for the other votes */
/* A vote costs the leader almost 1 ms, so thousands of votes extend that wait. */
constexpr uint64_t VOTE_WAIT_US = 1500;
/* A proposal counts as lost when none of its members has been removed for this long. */
constexpr hm_ms PROPOSAL_LOST_MS = 3000;
constexpr hm_ms MARK_CHANGES_MS = 100; /* changed marks are collected for this long */

enum stage : uint8_t { SETTLED, CALLED, MARKED, VOTING, DECIDED, PROPOSED };

/* An observer that has reported a missing member, or was asked to probe it. */
struct witness {
    struct hm_id id;
    bool suspects;
};

struct hm_roll_entry {
    struct hm_addr addr;
    enum stage stage;
    bool is_announced; /* hm_roll_call_marks has returned the mark */
    bool has_crashed;  /* the machine refuses packets, so there is no grace period */
    uint32_t pings;
    uint32_t queries;     /* rounds of queries to the observers */
    uint32_t next_query;  /* position in the list of observers at which the next round begins */
    uint64_t incarnation; /* highest reported incarnation */
    hm_ms ping_at;
    hm_ms query_at;
    /* The end of the exemption (SETTLED), of the call (CALLED) or of the grace period (MARKED), or
     * the earliest decision (VOTING). */
    hm_ms until;
    struct witness *witnesses;
    size_t witness_count; /* <= WITNESSES_MAX */
};

/* What the current step may still do. */
struct budget {
    uint32_t pings;
    uint32_t queries;
    uint32_t votes;
};

void hm_roll_call_init(struct hm_roll_call *roll, const struct hm_roll_call_config *config)
{
    *roll = (struct hm_roll_call){.config = *config, .decided_at = HM_NEVER};
    hm_mark_schedule_init(&roll->marks);
}

void hm_roll_call_clear(struct hm_roll_call *roll)
{
    const struct hm_roll_call_config config = roll->config;
    const hm_ms start_at = roll->start_at;
    HM_EACH(roll->entries, roll->list.count, entry) {
        hm_free(entry->witnesses);
    }
    hm_free(roll->entries);
    hm_free(roll->recovered);
    hm_roll_list_fini(&roll->list);
    hm_outbox_fini(&roll->outbox);
    hm_roll_call_init(roll, &config);
    roll->start_at = start_at;
}

/* ---- the stages of a member ---- */

static struct hm_roll_entry *find_entry(const struct hm_roll_call *roll, const struct hm_id *id)
{
    uint32_t index = hm_roll_list_find(&roll->list, id);
    return index == HM_INDEX_END ? nullptr : &roll->entries[index];
}

static struct hm_roll_entry *find_missing(const struct hm_roll_call *roll, const struct hm_id *id)
{
    struct hm_roll_entry *entry = find_entry(roll, id);
    return entry && entry->stage != SETTLED ? entry : nullptr;
}

static const struct hm_id *id_of(const struct hm_roll_call *roll, const struct hm_roll_entry *entry)
{
    return &roll->list.members[entry - roll->entries].id;
}

static bool is_undecided(enum stage stage)
{
    return stage == CALLED || stage == MARKED || stage == VOTING;
}

static void set_stage(struct hm_roll_call *roll, struct hm_roll_entry *entry, enum stage stage)
{
    if (entry->stage == VOTING) {
        roll->config.close_vote(roll->config.context, id_of(roll, entry));
    }
    if (is_undecided(entry->stage)) {
        roll->undecided--;
    }
    if (is_undecided(stage)) {
        roll->undecided++;
    }
    entry->stage = stage;
}

static void schedule_marks(struct hm_roll_call *roll, hm_ms now)
{
    roll->marks.changes_at = hm_min(roll->marks.changes_at, now + MARK_CHANGES_MS);
}

static void forget_entry(struct hm_roll_call *roll, struct hm_roll_entry *entry)
{
    set_stage(roll, entry, SETTLED);
    hm_roll_list_settle(&roll->list, (uint32_t)(entry - roll->entries));
    hm_free(entry->witnesses);
    *entry = (struct hm_roll_entry){};
}

static void settle_entry(struct hm_roll_call *roll, hm_ms now, struct hm_roll_entry *entry)
{
    if (entry->is_announced) {
        HM_APPEND(roll->recovered, roll->recovered_count).id = *id_of(roll, entry);
        schedule_marks(roll, now);
    }
    forget_entry(roll, entry);
}

/* Settles a member that has not answered. Without the exemption, its inquiry would count toward the
 * next roll call, which would close that inquiry, and the member might never be removed. */
static void exempt_entry(struct hm_roll_call *roll, hm_ms now, struct hm_roll_entry *entry)
{
    settle_entry(roll, now, entry);
    entry->until = now + EXEMPT_MS;
    roll->exempt_until = entry->until;
}

/* ---- starting ---- */

bool hm_roll_call_is_due(const struct hm_roll_call *roll, hm_ms now, size_t inquiries)
{
    return inquiries >= roll->config.inquiries_min && now >= roll->start_at;
}

bool hm_roll_call_is_exempt(const struct hm_roll_call *roll, hm_ms now, const struct hm_id *id)
{
    const struct hm_roll_entry *entry = find_entry(roll, id);
    return entry && entry->stage == SETTLED && now < entry->until;
}

void hm_roll_call_add(struct hm_roll_call *roll, hm_ms now, const struct hm_peer *member)
{
    roll->start_at = now + RENEW_MS;
    if (hm_id_equal(&member->id, &roll->config.self) || find_missing(roll, &member->id) ||
        hm_roll_call_is_exempt(roll, now, &member->id)) {
        return;
    }
    size_t count = roll->list.count;
    uint32_t index = hm_roll_list_call(&roll->list, &member->id);
    if (index == count) {
        roll->entries = hm_grow(roll->entries, count, sizeof *roll->entries);
    }
    roll->entries[index] = (struct hm_roll_entry){.addr = member->addr, .until = now + UNMARKED_MS};
    set_stage(roll, &roll->entries[index], CALLED);
    roll->step_at = now;
}

bool hm_roll_call_is_active(const struct hm_roll_call *roll)
{
    return roll->list.count > 0;
}

bool hm_roll_call_is_missing(const struct hm_roll_call *roll, const struct hm_id *id)
{
    return find_missing(roll, id) != nullptr;
}

bool hm_roll_call_was_seen(const struct hm_roll_call *roll, const struct hm_id *id)
{
    const struct hm_roll_entry *entry = find_missing(roll, id);
    return entry && entry->incarnation != 0;
}

/* ---- the observers ---- */

static struct witness *find_witness(const struct hm_roll_entry *entry, const struct hm_id *id)
{
    return HM_FIND(entry->witnesses, entry->witness_count, one, hm_id_equal(&one->id, id));
}

/* Returns nullptr if the member has too many witnesses. */
static struct witness *add_witness(struct hm_roll_entry *entry, const struct hm_id *id)
{
    struct witness *witness = find_witness(entry, id);
    if (!witness && entry->witness_count < WITNESSES_MAX) {
        witness = &HM_APPEND(entry->witnesses, entry->witness_count);
        *witness = (struct witness){.id = *id};
    }
    return witness;
}

static size_t count_suspicions(const struct hm_roll_entry *entry)
{
    return HM_SUM(entry->witnesses, entry->witness_count, one, one->suspects);
}

static bool is_observer(const struct hm_roll_call *roll, const struct hm_id *target,
                        const struct hm_id *id)
{
    struct hm_peer peers[HM_RINGS_MAX];
    size_t count =
        roll->config.observers(roll->config.context, target, nullptr, nullptr, peers, HM_RINGS_MAX);
    return HM_FIND(peers, count, peer, hm_id_equal(&peer->id, id)) != nullptr;
}

/* Returns true unless the member has ignored this node, as a missing or exempt member has. This
 * node is no witness: its pings are its evidence, and must not count twice. */
static bool may_witness(void *context, const struct hm_id *id)
{
    const struct hm_roll_call *roll = context;
    const struct hm_roll_entry *entry = find_entry(roll, id);
    return !hm_id_equal(id, &roll->config.self) &&
           (!entry || (entry->stage == SETTLED && entry->until == 0));
}

/* Returns the number of observers to ask next. Observers are asked even when there are enough
 * suspicions: those may all come from behind the same broken link as the leader's pings. */
static size_t count_wanted_queries(const struct hm_roll_entry *entry)
{
    size_t suspicions = count_suspicions(entry);
    if (entry->queries == 0) {
        return MARK_SUSPICIONS;
    }
    return suspicions < MARK_SUSPICIONS ? MARK_SUSPICIONS - suspicions : 1;
}

/* Asks observers that do not suspect the member yet, in turn. Returns false if too few observers
 * have answered the roll call to ever justify a mark. */
static bool query_observers(struct hm_roll_call *roll, hm_ms now, struct hm_roll_entry *entry)
{
    struct hm_peer peers[HM_RINGS_MAX];
    const struct hm_id *target = id_of(roll, entry);
    size_t count = roll->config.observers(roll->config.context, target, may_witness, roll, peers,
                                          HM_RINGS_MAX);
    size_t wanted = count_wanted_queries(entry);
    size_t asked = 0;
    for (size_t i = 0; i < count && asked < wanted; i++) {
        const struct hm_peer *peer = &peers[entry->next_query++ % count];
        const struct witness *witness = add_witness(entry, &peer->id);
        if (witness && !witness->suspects) {
            hm_outbox_send(&roll->outbox, peer,
                           &HM_MSG(suspect, .target = *target, .target_addr = entry->addr,
                                   .incarnation = entry->incarnation));
            asked++;
        }
    }
    entry->queries++;
    if (entry->stage == CALLED) {
        entry->query_at = now + QUERY_AGAIN_MS;
    } else {
        entry->query_at = asked > 0 ? now + MARKED_AGAIN_MS : HM_NEVER;
    }
    return count >= MARK_SUSPICIONS;
}

/* ---- input ---- */

bool hm_roll_call_input(struct hm_roll_call *roll, hm_ms now, const struct hm_id *from,
                        const struct hm_message *message)
{
    bool is_report = message->kind == HM_MSG_report;
    const struct hm_id *target = is_report ? &message->report.target : &message->suspect.target;
    struct hm_roll_entry *entry = find_missing(roll, target);
    if (!entry || entry->stage == VOTING) {
        return false;
    }
    if (!find_witness(entry, from) && !is_observer(roll, target, from)) {
        return true;
    }
    if (is_report && !message->report.gone) {
        exempt_entry(roll, now, entry);
        return true;
    }
    uint64_t incarnation = is_report ? message->report.incarnation : message->suspect.incarnation;
    entry->incarnation = hm_max(entry->incarnation, incarnation);
    struct witness *witness =
        hm_id_equal(from, &roll->config.self) ? nullptr : add_witness(entry, from);
    /* Without `suspected`, only the direct probe has failed. */
    if (witness && (is_report || message->suspect.suspected)) {
        witness->suspects = true;
    }
    return true;
}

void hm_roll_call_answered(struct hm_roll_call *roll, hm_ms now, const struct hm_id *id)
{
    struct hm_roll_entry *entry = find_entry(roll, id);
    if (entry) {
        settle_entry(roll, now, entry); /* also ends an exemption */
    }
}

void hm_roll_call_deny_grace(struct hm_roll_call *roll, const struct hm_id *id)
{
    struct hm_roll_entry *entry = find_missing(roll, id);
    if (entry) {
        entry->has_crashed = true;
    }
}

void hm_roll_call_forget(struct hm_roll_call *roll, hm_ms now, const struct hm_id *id)
{
    struct hm_roll_entry *entry = find_entry(roll, id);
    if (!entry) {
        return;
    }
    if (entry->stage == PROPOSED) {
        roll->removed_at = now;
    }
    forget_entry(roll, entry);
}

/* ---- time ---- */

static bool has_ignored_pings(hm_ms now, const struct hm_roll_entry *entry)
{
    return entry->pings > MARK_PINGS || (entry->pings == MARK_PINGS && now >= entry->ping_at);
}

static bool deserves_mark(hm_ms now, const struct hm_roll_entry *entry)
{
    return has_ignored_pings(now, entry) && entry->queries > 0 &&
           count_suspicions(entry) >= MARK_SUSPICIONS;
}

static void review_called(struct hm_roll_call *roll, hm_ms now, struct hm_roll_entry *entry,
                          struct budget *budget)
{
    hm_ms grace_ms = roll->config.grace_ms;
    if (deserves_mark(now, entry)) {
        set_stage(roll, entry, MARKED);
        entry->until = grace_ms ? now + grace_ms + LAST_PROBE_MS : now;
        entry->query_at = now + MARKED_AGAIN_MS;
        schedule_marks(roll, now);
    } else if (now >= entry->until) {
        exempt_entry(roll, now, entry);
    } else if (entry->pings >= QUERY_PINGS && now >= entry->query_at && budget->queries > 0) {
        budget->queries--;
        if (!query_observers(roll, now, entry) && has_ignored_pings(now, entry)) {
            exempt_entry(roll, now, entry);
        }
    }
}

static void review_marked(struct hm_roll_call *roll, hm_ms now, struct hm_roll_entry *entry,
                          struct budget *budget)
{
    bool is_vote_due = entry->has_crashed || now >= entry->until;
    if (is_vote_due && budget->votes > 0) {
        budget->votes--;
        set_stage(roll, entry, VOTING);
        entry->until = now + VOTE_MIN_MS;
        roll->config.open_vote(roll->config.context, id_of(roll, entry), entry->incarnation);
    } else if (!is_vote_due && now >= entry->query_at && budget->queries > 0) {
        budget->queries--;
        (void)query_observers(roll, now, entry);
    }
}

static void review_vote(struct hm_roll_call *roll, hm_ms now, struct hm_roll_entry *entry)
{
    enum hm_roll_vote result = roll->config.vote_result(roll->config.context, id_of(roll, entry));
    if (result == HM_ROLL_VOTE_GONE && now >= entry->until) {
        set_stage(roll, entry, DECIDED);
        roll->decided_at = hm_min(roll->decided_at, now);
    } else if (result == HM_ROLL_VOTE_FAILED) {
        exempt_entry(roll, now, entry);
    }
}

static void review_entry(struct hm_roll_call *roll, hm_ms now, struct hm_roll_entry *entry,
                         struct budget *budget)
{
    if (entry->stage == CALLED) {
        review_called(roll, now, entry, budget);
    } else if (entry->stage == MARKED) {
        review_marked(roll, now, entry, budget);
    } else if (entry->stage == VOTING) {
        review_vote(roll, now, entry);
    } else if (entry->stage == PROPOSED && now >= roll->removed_at + PROPOSAL_LOST_MS) {
        set_stage(roll, entry, MARKED); /* the vote is too old to be proposed again */
    }
    if (entry->stage != SETTLED && now >= entry->ping_at) {
        budget->pings--;
        entry->pings++;
        entry->ping_at = now + (entry->stage == CALLED ? PING_AGAIN_MS : MARKED_AGAIN_MS);
        roll->config.ping(roll->config.context,
                          &(struct hm_peer){.id = *id_of(roll, entry), .addr = entry->addr});
    }
}

/* Reviews each missing member at most once. The next step continues where this step ends. */
static void take_step(struct hm_roll_call *roll, hm_ms now)
{
    struct budget budget = {.pings = STEP_PINGS, .queries = STEP_QUERIES, .votes = STEP_VOTES};
    roll->step_at = now + STEP_MS;
    for (size_t left = roll->list.missing; left > 0 && budget.pings > 0;) {
        uint32_t index = hm_roll_list_next(&roll->list);
        if (index != HM_INDEX_END) {
            review_entry(roll, now, &roll->entries[index], &budget);
            left--;
        }
    }
    HM_ASSERT(roll->undecided <= roll->list.missing);
}

static hm_ms step_due(const struct hm_roll_call *roll)
{
    if (roll->list.missing > 0) {
        return roll->step_at;
    }
    /* The last step frees the list, after the last marks were returned. */
    bool may_end = hm_roll_call_is_active(roll) && roll->marks.changes_at == HM_NEVER;
    return may_end ? hm_max(roll->step_at, roll->exempt_until) : HM_NEVER;
}

void hm_roll_call_tick(struct hm_roll_call *roll, hm_ms now)
{
    if (now < step_due(roll)) {
        return;
    }
    if (roll->list.missing > 0) {
        take_step(roll, now);
    } else {
        hm_roll_call_clear(roll);
    }
}

static hm_ms proposal_due(const struct hm_roll_call *roll)
{
    if (roll->decided_at == HM_NEVER || roll->undecided == 0) {
        return roll->decided_at;
    }
    return roll->decided_at + hm_max(PROPOSAL_WAIT_MS, roll->list.missing * VOTE_WAIT_US / 1000);
}

hm_ms hm_roll_call_deadline(const struct hm_roll_call *roll)
{
    hm_ms marks_at = hm_mark_schedule_deadline(&roll->marks);
    return hm_min(step_due(roll), hm_min(proposal_due(roll), marks_at));
}

/* ---- output ---- */

size_t hm_roll_call_gone(struct hm_roll_call *roll, hm_ms now, struct hm_node_ref **out)
{
    if (now < proposal_due(roll)) {
        return 0;
    }
    struct hm_node_ref *gone = nullptr;
    size_t count = 0;
    HM_EACH(roll->entries, roll->list.count, entry) {
        if (entry->stage == DECIDED) {
            set_stage(roll, entry, PROPOSED);
            HM_APPEND(gone, count).id = *id_of(roll, entry);
        }
    }
    roll->decided_at = HM_NEVER;
    roll->removed_at = now;
    *out = gone;
    return count;
}

void hm_roll_call_marks(struct hm_roll_call *roll, hm_ms now, struct hm_failure_marks *out)
{
    if (now < hm_mark_schedule_deadline(&roll->marks)) {
        return;
    }
    bool has_marks = false;
    HM_EACH(roll->entries, roll->list.count, entry) {
        if (entry->stage < MARKED) {
            continue;
        }
        has_marks = true;
        hm_mark_schedule_add(&roll->marks, now, id_of(roll, entry), !entry->is_announced, out);
        entry->is_announced = true;
    }
    out->recovered = roll->recovered;
    out->recovered_count = roll->recovered_count;
    roll->recovered = nullptr;
    roll->recovered_count = 0;
    hm_mark_schedule_end_round(&roll->marks, now, has_marks);
}
