#include "core/gossip/failure_decision.h"

#include "core/base/assert.h"

/* A member is gone when H of its K observers report it, and likely gone from L reports on
 * (Rapid). The timeouts bound how long the leader waits for responses, and for concurrent
 * failures. Timeline of a single failure:
 *
 *        0 ms  the first suspicion reaches the leader, which asks all 8 observers to probe
 *      400     CONFIRM_MS: observers that have not confirmed the probe are investigated
 *    ~1000     the sixth observer reports the member as gone, which decides the inquiry
 *     1200     ANSWER_MS: observers that have not responded are replaced
 *     4800     the inquiry closes after ROUNDS_MAX rounds without a report
 *
 * If other members are suspected meanwhile, as in a power outage, the decision waits up to
 * BATCH_WAIT_MS for them, so that 50 simultaneous failures take one or two batches. If an observer
 * found the member alive, the decision waits up to UNSETTLED_MS for other disputed inquiries. It
 * waits as long for all other inquiries if no observer responds at all. */
#define OBSERVERS_FULL   8u /* size of a full set of observers (Rapid's K) */
#define OBSERVERS_NEEDED 6u /* failure reports needed from a full set of observers (Rapid's H) */
#define LOW_WATERMARK    3u /* failure reports that disqualify a node as an observer (Rapid's L) */
#define CONFIRM_MS       400u  /* time for an observer to confirm that it is probing */
#define PROBE_RESULT_MS  200u  /* time for an observer to find a live node alive */
#define ANSWER_MS        1200u /* time after which an observer is unresponsive */
/* How long a response stays valid; observers repeat their reports every second. */
#define VOTE_VALID_MS     5000u
#define VOTES_MAX         32u   /* maximum number of observers in one inquiry */
#define ROUNDS_MAX        4u    /* rounds before an inquiry without reports closes */
#define BATCH_WAIT_MS     1600u /* maximum wait for other decisions to share a batch */
#define BATCH_INTERVAL_MS 100u  /* interval between two batches */
#define UNSETTLED_MS      4000u /* maximum wait of a disputed decision for others */
#define UNSETTLED_ROUNDS                                                     \
    8u /* rounds for which decisions wait for an undecided, disputed inquiry \
        */
#define REPORT_AGAIN_MS  1000u
#define TICK_INTERVAL_MS 50u /* interval between two ticks */
/* Maximum suspicions relayed per inquiry. More would not shorten the observers' timeouts. */
#define RELAYED_MAX 4u
/* With this many inquiries, suspicions are not relayed, which saves half of the leader's messages.
 * The leader's own query then shortens the observers' timeouts instead. */
#define RELAY_INQUIRIES_MAX 128u
/* To an overloaded leader, every observer seems unresponsive, and inquiries about those observers
 * would sustain the overload. Each such inquiry that finds the observer alive adds
 * DEBT_PER_INQUIRY_MS to a debt, which time repays. Above DEBT_FREE_MS, opening an inquiry adds to
 * the debt too. */
#define DEBT_PER_INQUIRY_MS 20u
#define DEBT_FREE_MS        1000u
#define DEBT_MAX_MS         2000u
#define MARK_INTERVAL_MS    100u /* minimum interval between two rounds of new marks */

/* An observer's response about the target. */
enum {
    QUERIED, /* no response yet */
    PROBING, /* the observer is probing the target */
    ALIVE,
    GONE,
    SILENT /* the observer timed out */
};

void hm_failure_decision_init(struct hm_failure_decision *decision,
                              const struct hm_failure_decision_config *config)
{
    *decision = (struct hm_failure_decision){.config = *config};
    hm_failure_decision_clear(decision);
}

void hm_failure_decision_clear(struct hm_failure_decision *decision)
{
    for (size_t i = 0; i < decision->count; i++) {
        hm_free(decision->inquiries[i].votes);
    }
    decision->count = 0;
    hm_index_clear(&decision->by_id);
    decision->tick_at = HM_NEVER;
    decision->decided_at = HM_NEVER;
    decision->settled_at = HM_NEVER;
    hm_mark_schedule_init(&decision->marks);
    decision->recovered_count = 0;
    decision->closed_count = 0;
}

void hm_failure_decision_fini(struct hm_failure_decision *decision)
{
    hm_failure_decision_clear(decision);
    hm_free(decision->inquiries);
    hm_free(decision->recovered);
    hm_free(decision->closed);
    hm_index_fini(&decision->by_id);
    hm_outbox_fini(&decision->outbox);
    *decision = (struct hm_failure_decision){0};
}

static struct hm_failure_decision_inquiry *find_inquiry(const struct hm_failure_decision *decision,
                                                        const struct hm_id *target)
{
    uint32_t at = HM_INDEX_FIND(&decision->by_id, hm_hash_id(0, target), slot,
                                hm_id_equal(&decision->inquiries[slot].target.id, target));
    return at == HM_INDEX_END ? NULL : &decision->inquiries[at];
}

static void close_inquiry(struct hm_failure_decision *decision,
                          struct hm_failure_decision_inquiry *inquiry)
{
    uint32_t at = (uint32_t)(inquiry - decision->inquiries);
    uint32_t last = (uint32_t)decision->count - 1;
    if (inquiry->is_marked) {
        HM_APPEND(decision->closed, decision->closed_count).id = inquiry->target.id;
    }
    hm_index_remove(&decision->by_id, hm_hash_id(0, &inquiry->target.id), at);
    hm_free(inquiry->votes);
    *inquiry = decision->inquiries[last];
    hm_index_move(&decision->by_id, hm_hash_id(0, &inquiry->target.id), last, at);
    decision->count--;
}

void hm_failure_decision_forget(struct hm_failure_decision *decision, const struct hm_id *target)
{
    struct hm_failure_decision_inquiry *inquiry = find_inquiry(decision, target);
    if (inquiry) {
        close_inquiry(decision, inquiry);
    }
}

bool hm_failure_decision_was_seen(const struct hm_failure_decision *decision,
                                  const struct hm_id *target)
{
    const struct hm_failure_decision_inquiry *inquiry = find_inquiry(decision, target);
    return inquiry && inquiry->incarnation != 0;
}

/* ---- observer responses ---- */

static size_t count_votes(const struct hm_failure_decision_inquiry *inquiry, uint8_t response)
{
    return HM_SUM(inquiry->votes, inquiry->vote_count, one, one->response == response);
}

static struct hm_failure_decision_vote *find_vote(const struct hm_failure_decision_inquiry *inquiry,
                                                  const struct hm_id *id)
{
    return HM_FIND(inquiry->votes, inquiry->vote_count, vote, hm_id_equal(&vote->peer.id, id));
}

/* Returns true if all observers that report the target as gone belong to one family. `or_may`
 * includes the observers that have not reported yet. In a final inquiry, the leader's pings are
 * evidence from outside the family. */
static bool is_one_family(const struct hm_failure_decision_inquiry *inquiry, bool or_may)
{
    const struct hm_id *first = NULL;
    bool is_any = false;
    if (inquiry->is_final) {
        return false;
    }
    HM_EACH(inquiry->votes, inquiry->vote_count, vote) {
        if (vote->response != GONE && !(or_may && vote->response <= PROBING)) {
            continue;
        }
        bool is_known = !hm_id_is_none(&vote->family);
        if (!vote->has_family || (is_known && first && !hm_id_equal(first, &vote->family))) {
            return false;
        }
        if (is_known) {
            first = &vote->family;
        }
        is_any = true;
    }
    return is_any;
}

static void send_suspect(struct hm_failure_decision *decision, const struct hm_peer *to,
                         const struct hm_failure_decision_inquiry *inquiry, const struct hm_id *by,
                         bool suspected)
{
    hm_outbox_send(&decision->outbox, to,
                   &HM_MSG(suspect, .target = inquiry->target.id,
                           .target_addr = inquiry->target.addr, .incarnation = inquiry->incarnation,
                           .suspected = suspected, .by = *by));
}

/* Returns a slot for another observer. At VOTES_MAX, reuses the slot of an unresponsive
 * observer, or returns NULL if there is none. */
static struct hm_failure_decision_vote *make_room(struct hm_failure_decision_inquiry *inquiry)
{
    if (inquiry->vote_count < VOTES_MAX) {
        inquiry->votes =
            hm_resize(inquiry->votes, (size_t)inquiry->vote_count + 1, sizeof *inquiry->votes);
        return &inquiry->votes[inquiry->vote_count++];
    }
    return HM_FIND(inquiry->votes, inquiry->vote_count, vote, vote->response == SILENT);
}

static void query_observer(struct hm_failure_decision *decision, hm_ms now,
                           struct hm_failure_decision_inquiry *inquiry, const struct hm_peer *peer,
                           const struct hm_id *by)
{
    bool is_reporter = hm_id_equal(&peer->id, by);
    if (find_vote(inquiry, &peer->id) || hm_id_equal(&peer->id, &inquiry->target.id)) {
        return;
    }
    struct hm_failure_decision_vote *vote = make_room(inquiry);
    if (vote) {
        *vote = (struct hm_failure_decision_vote){
            .peer = *peer, .response = is_reporter ? PROBING : QUERIED, .at = now};
        const struct hm_failure_decision_config *config = &decision->config;
        vote->has_family =
            config->family && config->family(config->context, &peer->id, &vote->family);
    }
    if (vote && decision->count >= RELAY_INQUIRIES_MAX) {
        send_suspect(decision, peer, inquiry, &(struct hm_id){{0}}, false);
    } else if (vote && !is_reporter) {
        send_suspect(decision, peer, inquiry, by, false);
    }
}

static void requery_observer(struct hm_failure_decision *decision, hm_ms now,
                             const struct hm_failure_decision_inquiry *inquiry,
                             struct hm_failure_decision_vote *vote)
{
    struct hm_id none = {{0}};
    vote->response = QUERIED;
    vote->at = now;
    send_suspect(decision, &vote->peer, inquiry, &none, false);
}

/* A node is not a valid observer if LOW_WATERMARK observers report it as gone, or if no observer
 * found it alive within a round. */
static bool is_live(const struct hm_failure_decision *decision, const struct hm_id *id)
{
    const struct hm_failure_decision_inquiry *inquiry = find_inquiry(decision, id);
    return !inquiry || (count_votes(inquiry, GONE) < LOW_WATERMARK && !inquiry->decided &&
                        (inquiry->rounds == 0 || count_votes(inquiry, ALIVE) > 0));
}

static bool is_missing(const struct hm_failure_decision *decision, const struct hm_id *id)
{
    return decision->config.is_missing && decision->config.is_missing(decision->config.context, id);
}

/* Context of a search for observers. */
struct search {
    const struct hm_failure_decision *decision;
    hm_ms now;
    size_t skipped; /* candidates that were rejected as missing */
};

/* Returns true if the node is likely to respond. A suspected node qualifies only if the inquiry
 * is new or an observer found the node alive. */
static bool may_answer(void *context, const struct hm_id *id)
{
    struct search *search = context;
    if (is_missing(search->decision, id)) {
        search->skipped++;
        return false;
    }
    const struct hm_failure_decision_inquiry *inquiry = find_inquiry(search->decision, id);
    return is_live(search->decision, id) &&
           (!inquiry || search->now < inquiry->opened_at + PROBE_RESULT_MS ||
            count_votes(inquiry, ALIVE) > 0);
}

static bool everyone_is_live(void *, const struct hm_id *)
{
    return true;
}

/* Counts the observers that are probing the target, have probed it, or are likely to. */
static size_t count_witnesses(const struct hm_failure_decision_inquiry *inquiry,
                              struct search *search)
{
    return HM_SUM(inquiry->votes, inquiry->vote_count, vote,
                  vote->response == QUERIED ? may_answer(search, &vote->peer.id)
                                            : vote->response != SILENT);
}

/* The reports of one family decide nothing without a control node, and no other observer can
 * replace the control nodes. An unresponsive control node is therefore queried again: the query may
 * have been lost, or the node may have been probing too many other members. */
static void query_control_nodes(struct hm_failure_decision *decision, hm_ms now,
                                struct hm_failure_decision_inquiry *inquiry, const struct hm_id *by)
{
    struct hm_peer peers[VOTES_MAX];
    size_t count = decision->config.controls(decision->config.context, peers, VOTES_MAX);
    inquiry->controls = true;
    HM_EACH(peers, count, peer) {
        struct hm_failure_decision_vote *vote = find_vote(inquiry, &peer->id);
        if (!vote) {
            query_observer(decision, now, inquiry, peer, by);
        } else if (vote->response != ALIVE && now >= vote->at + ANSWER_MS &&
                   is_one_family(inquiry, false)) {
            requery_observer(decision, now, inquiry, vote);
        }
    }
}

static void query_observers(struct hm_failure_decision *decision, hm_ms now,
                            struct hm_failure_decision_inquiry *inquiry, const struct hm_id *by)
{
    struct hm_peer peers[VOTES_MAX];
    struct search search = {.decision = decision, .now = now};
    const struct hm_failure_decision_config *config = &decision->config;
    inquiry->next_at = now + CONFIRM_MS;
    decision->tick_at = hm_min(decision->tick_at, inquiry->next_at);
    bool is_full = count_witnesses(inquiry, &search) >= OBSERVERS_FULL;
    size_t count = is_full ? 0
                           : config->observers(config->context, &inquiry->target.id, may_answer,
                                               &search, peers, VOTES_MAX);
    inquiry->skipped = (uint8_t)hm_max(inquiry->skipped, hm_min(search.skipped, OBSERVERS_FULL));
    for (size_t i = 0; i < count; i++) {
        query_observer(decision, now, inquiry, &peers[i], by);
    }
    if ((!is_full && (count < LOW_WATERMARK || inquiry->rounds > 0)) ||
        is_one_family(inquiry, !inquiry->controls)) {
        query_control_nodes(decision, now, inquiry, by);
    }
}

/* Returns NULL if the target is this node or not a member. */
static struct hm_failure_decision_inquiry *add_inquiry(struct hm_failure_decision *decision,
                                                       hm_ms now, const struct hm_id *target,
                                                       uint64_t incarnation)
{
    struct hm_peer peer;
    /* The leader is in contact with a quorum, so it ignores reports about itself. */
    if (hm_id_equal(target, &decision->config.self) ||
        !decision->config.member(decision->config.context, target, &peer)) {
        return NULL;
    }
    hm_index_add(&decision->by_id, hm_hash_id(0, target), (uint32_t)decision->count);
    struct hm_failure_decision_inquiry *inquiry = &HM_APPEND(decision->inquiries, decision->count);
    *inquiry = (struct hm_failure_decision_inquiry){
        .target = peer, .incarnation = incarnation, .opened_at = now, .round_at = now + ANSWER_MS};
    inquiry->relayed = decision->count >= RELAY_INQUIRIES_MAX ? RELAYED_MAX : 0;
    return inquiry;
}

static struct hm_failure_decision_inquiry *open_inquiry(struct hm_failure_decision *decision,
                                                        hm_ms now, const struct hm_id *target,
                                                        uint64_t incarnation,
                                                        const struct hm_id *by)
{
    struct hm_failure_decision_inquiry *inquiry = add_inquiry(decision, now, target, incarnation);
    if (inquiry) {
        inquiry->probe_failed = !hm_id_is_none(by);
        query_observers(decision, now, inquiry, by);
    }
    return inquiry;
}

/* ---- counting ---- */

/* Returns true if an observer suspects the node and no observer has found it alive. */
static bool is_suspected(const struct hm_failure_decision *decision, const struct hm_id *id)
{
    const struct hm_failure_decision_inquiry *inquiry = find_inquiry(decision, id);
    return inquiry && inquiry->probe_failed && count_votes(inquiry, ALIVE) == 0;
}

/* Ignores observers that were removed after they responded, because they may have been
 * partitioned. */
static bool counts_as_observer(const struct hm_failure_decision *decision, const struct hm_id *id)
{
    struct hm_peer known;
    return decision->config.member(decision->config.context, id, &known) && is_live(decision, id);
}

/* Returns true if enough observers report the target as gone. `d` counts the valid observers
 * that have responded or may still respond. */
static bool is_gone(struct hm_failure_decision *decision,
                    const struct hm_failure_decision_inquiry *inquiry)
{
    size_t d = 0;
    size_t gone = 0;
    /* Observers that were asked and are still members, or that would not have responded. */
    size_t requested = inquiry->skipped;
    HM_EACH(inquiry->votes, inquiry->vote_count, vote) {
        struct hm_peer known;
        if (decision->config.member(decision->config.context, &vote->peer.id, &known)) {
            requested++;
        }
        if (vote->response == SILENT || !counts_as_observer(decision, &vote->peer.id) ||
            (vote->response == QUERIED && is_suspected(decision, &vote->peer.id))) {
            continue;
        }
        d++;
        if (vote->response == GONE) {
            gone++;
        }
    }
    /* Where many were asked and few answer, those few must still be more than two. */
    size_t least = requested < OBSERVERS_FULL ? 1 : LOW_WATERMARK;
    bool enough = d >= LOW_WATERMARK || inquiry->controls;
    return enough && !is_one_family(inquiry, false) && gone >= least &&
           gone >= (d < OBSERVERS_FULL ? d / 2 + 1 : OBSERVERS_NEEDED);
}

static hm_ms *batch_time_of(struct hm_failure_decision *decision,
                            const struct hm_failure_decision_inquiry *inquiry)
{
    return inquiry->disputed ? &decision->settled_at : &decision->decided_at;
}

static void decide_inquiry(struct hm_failure_decision *decision, hm_ms now,
                           struct hm_failure_decision_inquiry *inquiry)
{
    bool gone = is_gone(decision, inquiry);
    hm_ms *since = batch_time_of(decision, inquiry);
    if (gone && !inquiry->decided && !inquiry->is_final && *since > now) {
        *since = now;
    }
    inquiry->decided = gone;
}

/* ---- the grace period ---- */

/* Sends the suspicion to its target. If the target's process has crashed, its machine refuses the
 * datagram, and the caller of this engine denies the grace period. */
static void probe_for_crash(struct hm_failure_decision *decision,
                            const struct hm_failure_decision_inquiry *inquiry)
{
    send_suspect(decision, &inquiry->target, inquiry, &decision->config.self, true);
}

static void schedule_marks(struct hm_failure_decision *decision, hm_ms now)
{
    decision->marks.changes_at = hm_max(now, decision->marked_at + MARK_INTERVAL_MS);
}

/* Does nothing if there are no grace periods. The additional round lets the observers reach a
 * target that returns at the end of the period. */
static void start_grace(struct hm_failure_decision *decision, hm_ms now,
                        struct hm_failure_decision_inquiry *inquiry)
{
    hm_ms grace_ms = decision->config.grace_ms;
    if (grace_ms == 0) {
        return;
    }
    inquiry->grace = HM_FAILURE_GRACE_STARTED;
    inquiry->reported_until = now + grace_ms + ANSWER_MS;
    probe_for_crash(decision, inquiry);
    schedule_marks(decision, now);
}

/* Makes the observers probe and report again. Substitutes and control nodes do that only on
 * request, so their reports would expire before the grace period ends. */
static void refresh_reports(struct hm_failure_decision *decision,
                            const struct hm_failure_decision_inquiry *inquiry)
{
    const struct hm_id none = {{0}};
    HM_EACH(inquiry->votes, inquiry->vote_count, vote) {
        if (vote->response != ALIVE) {
            send_suspect(decision, &vote->peer, inquiry, &none, false);
        }
    }
}

static void end_grace(struct hm_failure_decision_inquiry *inquiry, enum hm_failure_grace next)
{
    if (inquiry->grace == HM_FAILURE_GRACE_STARTED) {
        inquiry->reported_until = 0;
    }
    inquiry->grace = next;
}

/* Handles a target that an observer has found alive. Its next pause gets a full period. */
static void note_recovery(struct hm_failure_decision *decision, hm_ms now,
                          struct hm_failure_decision_inquiry *inquiry)
{
    end_grace(inquiry, HM_FAILURE_GRACE_UNUSED);
    if (inquiry->is_marked) {
        inquiry->is_marked = false;
        HM_APPEND(decision->recovered, decision->recovered_count).id = inquiry->target.id;
        schedule_marks(decision, now);
    }
}

void hm_failure_decision_deny_grace(struct hm_failure_decision *decision, hm_ms now,
                                    const struct hm_id *target)
{
    struct hm_failure_decision_inquiry *inquiry = find_inquiry(decision, target);
    if (!inquiry) {
        return;
    }
    if (inquiry->grace == HM_FAILURE_GRACE_STARTED && inquiry->decided) {
        hm_ms *since = batch_time_of(decision, inquiry);
        *since = hm_min(now, *since);
    }
    end_grace(inquiry, HM_FAILURE_GRACE_DENIED);
}

/* ---- the roll call ---- */

static bool is_early(const struct hm_failure_decision_inquiry *inquiry)
{
    return inquiry->grace == HM_FAILURE_GRACE_UNUSED && inquiry->reported_until == 0;
}

size_t hm_failure_decision_count_early(const struct hm_failure_decision *decision,
                                       bool (*may_call)(void *context, const struct hm_id *id))
{
    return HM_SUM(decision->inquiries, decision->count, inquiry,
                  is_early(inquiry) && !inquiry->disputed &&
                      may_call(decision->config.context, &inquiry->target.id));
}

void hm_failure_decision_close_early(struct hm_failure_decision *decision,
                                     bool (*may_call)(void *context, const struct hm_id *id))
{
    for (size_t i = decision->count; i > 0; i--) {
        struct hm_failure_decision_inquiry *inquiry = &decision->inquiries[i - 1];
        if (is_early(inquiry) && may_call(decision->config.context, &inquiry->target.id)) {
            close_inquiry(decision, inquiry);
        }
    }
}

void hm_failure_decision_open_final(struct hm_failure_decision *decision, hm_ms now,
                                    const struct hm_id *target, uint64_t incarnation)
{
    hm_failure_decision_forget(decision, target);
    struct hm_failure_decision_inquiry *inquiry = add_inquiry(decision, now, target, incarnation);
    if (inquiry) {
        inquiry->is_final = true;
        inquiry->probe_failed = true;
        inquiry->relayed = RELAYED_MAX;
        inquiry->grace = HM_FAILURE_GRACE_DENIED;
        query_observers(decision, now, inquiry, &(struct hm_id){});
    }
}

const struct hm_failure_decision_inquiry *
hm_failure_decision_find(const struct hm_failure_decision *decision, const struct hm_id *target)
{
    return find_inquiry(decision, target);
}

bool hm_failure_decision_has_failed(const struct hm_failure_decision_inquiry *inquiry)
{
    return !inquiry || !inquiry->is_final || inquiry->disputed ||
           (!inquiry->decided && inquiry->rounds >= ROUNDS_MAX);
}

/* ---- messages ---- */

static bool may_report(struct hm_failure_decision *decision, const struct hm_id *target,
                       const struct hm_id *from)
{
    struct hm_peer peers[VOTES_MAX];
    const struct hm_failure_decision_config *config = &decision->config;
    const struct hm_failure_decision_inquiry *inquiry = find_inquiry(decision, target);
    if (inquiry && find_vote(inquiry, from)) {
        return true;
    }
    size_t count =
        config->observers(config->context, target, everyone_is_live, NULL, peers, VOTES_MAX);
    return HM_FIND(peers, count, peer, hm_id_equal(&peer->id, from)) != NULL;
}

static void handle_suspect(struct hm_failure_decision *decision, hm_ms now,
                           const struct hm_peer *from, const struct hm_suspect *suspect)
{
    struct hm_failure_decision_inquiry *inquiry = find_inquiry(decision, &suspect->target);
    if (!inquiry) {
        open_inquiry(decision, now, &suspect->target, suspect->incarnation, &suspect->by);
        return;
    }
    struct hm_failure_decision_vote *vote = find_vote(inquiry, &from->id);
    inquiry->incarnation = hm_max(inquiry->incarnation, suspect->incarnation);
    inquiry->probe_failed = true;
    if (vote) {
        vote->response = vote->response == GONE ? GONE : PROBING;
        vote->at = now; /* the observer itself is alive */
    }
    if (!suspect->suspected || inquiry->relayed >= RELAYED_MAX) {
        return;
    }
    inquiry->relayed++;
    for (uint8_t i = 0; i < inquiry->vote_count; i++) {
        if (!hm_id_equal(&inquiry->votes[i].peer.id, &suspect->by) &&
            inquiry->votes[i].response != GONE) {
            send_suspect(decision, &inquiry->votes[i].peer, inquiry, &suspect->by, true);
        }
    }
}

static void handle_report(struct hm_failure_decision *decision, hm_ms now,
                          const struct hm_peer *from, const struct hm_report *report)
{
    struct hm_failure_decision_inquiry *inquiry = find_inquiry(decision, &report->target);
    if (!inquiry && report->gone) {
        inquiry = open_inquiry(decision, now, &report->target, report->incarnation, &from->id);
    }
    if (!inquiry) {
        return;
    }
    /* A substitute may have taken this observer's slot. */
    query_observer(decision, now, inquiry, from, &from->id);
    struct hm_failure_decision_vote *vote = find_vote(inquiry, &from->id);
    if (!vote) {
        return;
    }
    if (!report->gone && !inquiry->probe_failed && !inquiry->disputed) {
        decision->debt_until =
            hm_min(hm_max(decision->debt_until, now) + DEBT_PER_INQUIRY_MS, now + DEBT_MAX_MS);
    }
    vote->response = report->gone ? GONE : ALIVE;
    vote->at = now;
    if (report->gone && report->incarnation > inquiry->incarnation) {
        inquiry->incarnation = report->incarnation;
    }
    inquiry->probe_failed = inquiry->probe_failed || report->gone;
    inquiry->disputed = inquiry->disputed || !report->gone;
    decide_inquiry(decision, now, inquiry);
    if (!report->gone && !inquiry->decided) {
        note_recovery(decision, now, inquiry);
    }
    if (count_votes(inquiry, GONE) + count_votes(inquiry, QUERIED) +
            count_votes(inquiry, PROBING) ==
        0) {
        close_inquiry(decision, inquiry);
    }
}

/* The invariants, asserted after every input. */
static void assert_inquiry_invariants(const struct hm_failure_decision *decision, hm_ms now)
{
    bool has_batch = decision->decided_at != HM_NEVER || decision->settled_at != HM_NEVER;
    HM_ASSERT(decision->by_id.used == decision->count);
    HM_ASSERT(decision->count == 0 || decision->tick_at != HM_NEVER);
    for (size_t i = 0; i < hm_check_count(decision->count); i++) {
        const struct hm_failure_decision_inquiry *inquiry =
            &decision->inquiries[hm_check_at(decision->count, now, i)];
        HM_ASSERT(find_inquiry(decision, &inquiry->target.id) == inquiry);
        HM_ASSERT(inquiry->vote_count <= VOTES_MAX);
        HM_ASSERT(inquiry->relayed <= RELAYED_MAX);
        /* Every decision has a batch scheduled. */
        HM_ASSERT(!inquiry->decided || inquiry->is_final || has_batch);
    }
}

void hm_failure_decision_input(struct hm_failure_decision *decision, hm_ms now,
                               const struct hm_peer *from, const struct hm_message *message)
{
    const struct hm_id *target =
        message->kind == HM_MSG_suspect ? &message->suspect.target : &message->report.target;
    struct hm_peer known;
    if (!decision->config.member(decision->config.context, &from->id, &known) ||
        !may_report(decision, target, &from->id)) {
        return;
    }
    if (message->kind == HM_MSG_suspect) {
        handle_suspect(decision, now, &known, &message->suspect);
    } else if (message->kind == HM_MSG_report) {
        handle_report(decision, now, &known, &message->report);
    }
    assert_inquiry_invariants(decision, now);
}

/* ---- time ---- */

/* Returns true if an inquiry about an unresponsive observer may be opened, and charges for it. */
static bool may_speculate(struct hm_failure_decision *decision, hm_ms now)
{
    if (decision->debt_until >= now + DEBT_MAX_MS) {
        return false;
    }
    decision->debt_until += decision->debt_until > now + DEBT_FREE_MS ? DEBT_PER_INQUIRY_MS : 0;
    return true;
}

/* Opens inquiries about unresponsive observers: after CONFIRM_MS if the target was suspected, and
 * after ANSWER_MS in any case. An observer sends nothing when its suspicion clears, so it is not
 * considered unresponsive once another observer has found the target alive. */
static void review_votes(struct hm_failure_decision *decision, hm_ms now, size_t at)
{
    uint8_t count = decision->inquiries[at].vote_count;
    bool probe_failed = decision->inquiries[at].probe_failed;
    bool disputed = count_votes(&decision->inquiries[at], GONE) > 0;
    bool found = !disputed && count_votes(&decision->inquiries[at], ALIVE) > 0;
    struct hm_id none = {{0}};
    for (uint8_t i = 0; i < count; i++) {
        struct hm_failure_decision_vote *vote = &decision->inquiries[at].votes[i];
        /* An old ALIVE response conflicts with newer reports. The observer may have stopped
         * monitoring the target, which it does not announce. */
        if (disputed && vote->response == ALIVE && now >= vote->at + VOTE_VALID_MS) {
            requery_observer(decision, now, &decision->inquiries[at], vote);
            continue;
        }
        hm_ms limit = vote->response == GONE ? VOTE_VALID_MS : ANSWER_MS;
        bool silent = vote->response != ALIVE && now >= vote->at + limit;
        bool is_unresponsive =
            probe_failed && vote->response == QUERIED && now >= vote->at + CONFIRM_MS;
        bool satisfied = found && vote->response == PROBING;
        if (vote->response == SILENT || satisfied || (!silent && !is_unresponsive)) {
            continue;
        }
        struct hm_id id = vote->peer.id;
        bool is_unknown = !find_inquiry(decision, &id) && !is_missing(decision, &id);
        if (is_unknown && !may_speculate(decision, now)) {
            continue; /* until the next review */
        }
        vote->response = silent ? SILENT : QUERIED;
        if (is_unknown) {
            open_inquiry(decision, now, &id, 0, &none); /* may reallocate `inquiries` */
        }
    }
}

static void review_inquiry(struct hm_failure_decision *decision, hm_ms now, size_t at)
{
    struct hm_id none = {{0}};
    review_votes(decision, now, at);
    struct hm_failure_decision_inquiry *inquiry = &decision->inquiries[at];
    if (now >= inquiry->round_at) {
        inquiry->round_at = now + ANSWER_MS;
        inquiry->rounds = (uint8_t)(inquiry->rounds < UINT8_MAX ? inquiry->rounds + 1 : UINT8_MAX);
        if (inquiry->grace == HM_FAILURE_GRACE_STARTED) {
            probe_for_crash(decision, inquiry);
            refresh_reports(decision, inquiry);
        }
    }
    query_observers(decision, now, inquiry, &none);
    decide_inquiry(decision, now, inquiry);
    bool found = inquiry->rounds > 0 && count_votes(inquiry, ALIVE) > 0;
    if (count_votes(inquiry, GONE) == 0 && (found || inquiry->rounds >= ROUNDS_MAX)) {
        close_inquiry(decision, inquiry);
    }
}

void hm_failure_decision_tick(struct hm_failure_decision *decision, hm_ms now)
{
    if (now < decision->tick_at) {
        return;
    }
    decision->tick_at = HM_NEVER;
    for (size_t i = decision->count; i > 0; i--) {
        if (now >= decision->inquiries[i - 1].next_at) {
            review_inquiry(decision, now, i - 1);
        }
    }
    for (size_t i = 0; i < decision->count; i++) {
        hm_ms next = decision->inquiries[i].next_at;
        decision->tick_at = hm_min(next, decision->tick_at);
    }
    decision->tick_at = hm_max(decision->tick_at, now + TICK_INTERVAL_MS);
    assert_inquiry_invariants(decision, now);
}

/* Returns true if the target was suspected in this round and has not been found alive. */
static bool is_new_suspicion(const struct hm_failure_decision_inquiry *inquiry)
{
    return inquiry->probe_failed && !inquiry->decided && inquiry->rounds == 0 &&
           count_votes(inquiry, ALIVE) == 0;
}

/* Returns true if a decision is likely. Other decisions wait while a member is between the
 * watermarks (Rapid, section 4.2). One suspicion is not enough, because a partitioned observer
 * suspects all its subjects. */
static bool is_between_watermarks(const struct hm_failure_decision_inquiry *inquiry)
{
    size_t least = inquiry->vote_count < OBSERVERS_FULL ? 1 : LOW_WATERMARK;
    return is_new_suspicion(inquiry) &&
           count_votes(inquiry, PROBING) + count_votes(inquiry, GONE) >= least;
}

/* Returns true if the pending decisions should wait for more. In a mass failure, the first
 * suspicions are spread over a probe interval, so with LOW_WATERMARK decisions a single
 * suspicion justifies waiting. A full batch does not wait, because the rings need repair. */
static bool awaits_more(const struct hm_failure_decision *decision)
{
    uint32_t unreported = 0;
    bool more = false;
    bool maybe_more = false;
    for (size_t i = 0; i < decision->count && unreported < decision->config.gone_max; i++) {
        const struct hm_failure_decision_inquiry *inquiry = &decision->inquiries[i];
        if (inquiry->decided && !inquiry->reported_until) {
            unreported++;
        }
        more = more || is_between_watermarks(inquiry);
        maybe_more = maybe_more || is_new_suspicion(inquiry);
    }
    more = more || (maybe_more && unreported >= LOW_WATERMARK);
    return more && unreported < decision->config.gone_max;
}

/* Returns true if an undecided inquiry has conflicting reports. Such inquiries take longer. */
static bool is_unsettled(const struct hm_failure_decision *decision)
{
    return HM_FIND(decision->inquiries, decision->count, inquiry,
                   inquiry->disputed && !inquiry->decided && inquiry->rounds <= UNSETTLED_ROUNDS &&
                       count_votes(inquiry, GONE) > 0) != NULL;
}

/* Returns true if some inquiries are undecided, and the leader has no sign that any other node is
 * alive. The leader may then be the node that receives nothing, while its events still arrive. If
 * it removed members in small batches, DNS servers would drop the first hosts, and would be removed
 * themselves before the removal brake restores those hosts. */
static bool may_be_isolated(const struct hm_failure_decision *decision)
{
    bool has_undecided = false;
    HM_EACH(decision->inquiries, decision->count, inquiry) {
        has_undecided = has_undecided || !inquiry->decided;
        HM_EACH(inquiry->votes, inquiry->vote_count, vote) {
            bool is_own = hm_id_equal(&vote->peer.id, &decision->config.self);
            bool has_responded = vote->response != QUERIED && vote->response != SILENT;
            if (vote->response == ALIVE || (has_responded && !is_own)) {
                return false;
            }
        }
    }
    return has_undecided;
}

/* Returns when the next batch of decisions is due. */
static hm_ms removal_due(const struct hm_failure_decision *decision)
{
    hm_ms earliest_report_at =
        decision->reported_at ? decision->reported_at + BATCH_INTERVAL_MS : 0;
    hm_ms at = HM_NEVER;
    if (decision->decided_at != HM_NEVER) {
        hm_ms wait_ms = 0;
        if (may_be_isolated(decision)) {
            wait_ms = UNSETTLED_MS;
        } else if (awaits_more(decision)) {
            wait_ms = BATCH_WAIT_MS;
        }
        at = decision->decided_at + wait_ms;
    }
    if (decision->settled_at < at) {
        hm_ms settled = decision->settled_at + (is_unsettled(decision) ? UNSETTLED_MS : 0);
        at = hm_min(settled, at);
    }
    return hm_max(at, earliest_report_at);
}

size_t hm_failure_decision_gone(struct hm_failure_decision *decision, hm_ms now,
                                struct hm_node_ref *out)
{
    size_t count = 0;
    size_t max_count = decision->config.gone_max;
    if (now < removal_due(decision)) {
        return 0;
    }
    hm_ms decided = decision->decided_at;
    hm_ms settled = decision->settled_at;
    decision->decided_at = HM_NEVER;
    decision->settled_at = HM_NEVER;
    HM_EACH(decision->inquiries, decision->count, inquiry) {
        if (!inquiry->decided || inquiry->is_final) {
            continue;
        }
        if (inquiry->grace == HM_FAILURE_GRACE_UNUSED) {
            start_grace(decision, now, inquiry);
        }
        if (now >= inquiry->reported_until && count < max_count) {
            inquiry->reported_until = now + REPORT_AGAIN_MS;
            out[count++].id = inquiry->target.id;
        }
        hm_ms again = inquiry->reported_until;
        if (again <= now) {
            again = inquiry->disputed ? settled : decided; /* `out` is full */
        }
        hm_ms *since = batch_time_of(decision, inquiry);
        *since = hm_min(again, *since);
    }
    /* The batch after a full batch is not delayed. */
    if (count && count < max_count) {
        decision->reported_at = now;
    }
    assert_inquiry_invariants(decision, now);
    return count;
}

hm_ms hm_failure_decision_deadline(const struct hm_failure_decision *decision)
{
    hm_ms marks_at = hm_mark_schedule_deadline(&decision->marks);
    return hm_min(hm_min(removal_due(decision), marks_at), decision->tick_at);
}
