#include "core/gossip/swim.h"

#include "core/gossip/swim_internal.h"

#define INDIRECT_PER_PEER 4u /* concurrent indirect probes per requester */
#define TIMEOUT_MS 150u /* timeout of each probe phase, in addition to latency_allowance_ms() */
#define RTT_MAX_MS 1000u
#define NONCE_TIME 0xfffull
/* Number of helpers for indirect probes after a failed direct probe. */
#define HELPERS           3u
#define REFUSAL_WINDOW_MS 300u /* HM_SWIM_REFUSALS within this time mean a crash */
#define TRIES             5u   /* pings per direct probe, to tolerate packet loss */
#define REFUSED_TRY_MS    30u  /* ping interval after a refusal */
#define STOPPING_PROBE_MS 500u
#define GRACE_MAX_S       3600u
#define STOP_MAX_MS       10000u /* a stopping member that acks after this is alive */
#define STALLED_MS        100u   /* a tick delayed by more indicates a local stall */
/* This many pings of one probe within STALL_SPAN_MS indicate a local stall. */
#define STALL_PINGS               3u
#define STALL_SPAN_MS             10u
#define STALL_REPORT_MS           10000u /* how long acks report a stall */
#define SLOWDOWN_MAX              10u    /* maximum probe delay in poor health, in intervals */
#define REQUESTED_DELAY_MAX       32u    /* maximum probe delay an ack may request, in intervals */
#define NEWCOMERS_FEW             2u
#define NEW_MEMBER_TIMEOUT_FACTOR 4u /* timeout multiplier for a new member's first ack */
/* Number of probe intervals in which every observer probes a subject once. */
#define ROUND_INTERVALS 8u
#define REFUTE_STEP_MAX 1024u /* maximum incarnation increase per refutation */
/* Minimum time that the refusals must span, in round-trip times. */
#define REFUSAL_RTTS 4u
#define SAMPLED_MAX  64u /* members from which an unknown round-trip time is estimated */

/* ---- setting up ---- */

void hm_swim_init(struct hm_swim *swim, const struct hm_swim_config *config, uint64_t seed)
{
    *swim =
        (struct hm_swim){.config = *config, .incarnation = config->incarnation, .due = HM_NEVER};
    hm_random_init(&swim->random, seed);
}

void hm_swim_fini(struct hm_swim *swim)
{
    hm_free(swim->members);
    hm_free(swim->helpers);
    hm_free(swim->indirect_probes);
    hm_outbox_fini(&swim->outbox);
    *swim = (struct hm_swim){0};
}

void hm_swim_set_positions(struct hm_swim *swim, struct hm_feed_position members,
                           struct hm_feed_position state)
{
    swim->members_feed_position = members;
    swim->state_feed_position = state;
}

/* ---- round-trip times ---- */

/* Returns the member's smoothed round-trip time. If `member` is NULL or not yet measured,
 * returns the highest round-trip time of the first members, which include all subjects. A control
 * node can probe a thousand unmeasured members at once. */
static hm_ms answer_time(const struct hm_swim *swim, const struct hm_swim_member *member)
{
    hm_ms slowest = 0;
    if (member && member->answer_ms) {
        return member->answer_ms;
    }
    for (size_t i = 0; i < hm_min(swim->count, SAMPLED_MAX); i++) {
        slowest = hm_max(slowest, swim->members[i].answer_ms);
    }
    return slowest;
}

/* The low bits of a nonce hold the send time, so that even a late ack gives a round-trip time. */
static uint32_t new_nonce(struct hm_swim *swim, hm_ms now)
{
    return (uint32_t)((hm_random_u64(&swim->random) & ~NONCE_TIME) | (now & NONCE_TIME));
}

static void note_answer_time(struct hm_swim_member *member, hm_ms took)
{
    hm_ms usual = member->answer_ms ? (member->answer_ms + took + 1) / 2 : took + 1;
    member->answer_ms = (uint16_t)hm_min(usual, RTT_MAX_MS);
}

/* Returns the extra probe timeout for a distant member: enough time to retry one lost ping. */
static uint32_t latency_allowance_ms(const struct hm_swim *swim,
                                     const struct hm_swim_member *member)
{
    hm_ms twice = 2 * answer_time(swim, member);
    return (uint32_t)hm_min(twice, RTT_MAX_MS);
}

/* ---- the state of a member ---- */

static void adjust_health(struct hm_swim *swim, uint32_t worse)
{
    swim->health = hm_min(swim->health + worse, HM_SWIM_HEALTH_MAX);
}

static void forget_refusals(struct hm_swim_member *member)
{
    member->refusals = 0;
    member->refusable = false;
}

static void report_gone(struct hm_swim *swim, struct hm_swim_member *member)
{
    bool reported = member->lossy;
    member->state = HM_SWIM_STATE_GONE;
    member->urgent_at = HM_NEVER;
    forget_refusals(member);
    if (!reported) {
        hm_swim_notify(swim, HM_SWIM_GONE, member);
    }
}

/* Schedules the next probe within one interval after a failed probe. */
static void probe_sooner(hm_ms now, struct hm_swim_member *member)
{
    /* For a temporary member, `regular_at` is the expiry. */
    if (!member->temporary) {
        member->regular_at = hm_min(member->regular_at, now + HM_SWIM_INTERVAL_MS);
    }
}

static void suspect_member(struct hm_swim *swim, hm_ms now, struct hm_swim_member *member)
{
    member->state = HM_SWIM_STATE_SUSPECT;
    member->since = now + latency_allowance_ms(swim, member); /* allow time for a refutation */
    member->urgent_at = now + TIMEOUT_MS;
    probe_sooner(now, member);
    hm_swim_send_suspect(swim, member); /* only the member can refute */
    hm_swim_notify(swim, HM_SWIM_SUSPECT, member);
}

/* Returns the boot counter, which is the upper half of an incarnation. */
static uint64_t boot_of(uint64_t incarnation)
{
    return incarnation >> 32;
}

/* Records an incarnation reported by or for a member. A higher incarnation refutes all findings
 * about a lower one, except an announced stop, which only a restart ends. */
static void note_incarnation(struct hm_swim *swim, struct hm_swim_member *member,
                             uint64_t incarnation)
{
    if (incarnation <= member->incarnation) {
        return;
    }
    bool restarted = boot_of(incarnation) != boot_of(member->incarnation);
    if (member->state == HM_SWIM_STATE_STOPPING && !restarted) {
        member->incarnation = incarnation;
        return;
    }
    bool was_gone = member->state == HM_SWIM_STATE_GONE;
    bool was_lossy = member->lossy;
    bool was_suspected = member->state != HM_SWIM_STATE_ALIVE && !was_gone;
    member->incarnation = incarnation;
    member->state = HM_SWIM_STATE_ALIVE;
    member->urgent_at = HM_NEVER;
    member->confirmed = 0;
    forget_refusals(member);
    member->relayed &= member->lossy && !restarted;
    if (restarted) {
        member->failures = 0;
        member->lossy = false;
    }
    if (member->lossy) { /* an ack does not refute one-way loss: report it again */
        hm_swim_notify(swim, HM_SWIM_GONE, member);
    } else if (was_gone || was_lossy) {
        hm_swim_notify(swim, HM_SWIM_RETURNED, member);
    } else if (was_suspected) {
        hm_swim_notify(swim, HM_SWIM_ALIVE, member);
    }
    hm_swim_plan(swim);
}

/* Reports the start or end of one-way packet loss, based on the history of regular direct
 * probes. */
static void review_loss(struct hm_swim *swim, struct hm_swim_member *member)
{
    uint32_t count = (uint32_t)__builtin_popcount(member->failures);
    bool lossy = count > (member->lossy ? HM_SWIM_HISTORY_RECOVERED : HM_SWIM_HISTORY_BAD - 1);
    if (lossy != member->lossy && member->state != HM_SWIM_STATE_GONE) {
        hm_swim_notify(swim, lossy ? HM_SWIM_GONE : HM_SWIM_RETURNED, member);
    }
    member->lossy = lossy;
}

static void note_regular_probe(struct hm_swim *swim, hm_ms now, struct hm_swim_member *member,
                               bool failed)
{
    if (failed) {
        probe_sooner(now, member);
        member->failed_nonce = member->probe.nonce;
    }
    unsigned history = (unsigned)member->failures << 1 | (failed ? 1u : 0u);
    member->failures = (uint16_t)(history & ((1u << HM_SWIM_HISTORY) - 1));
    review_loss(swim, member);
}

/* If the member reports a recent stall, its failed probes do not indicate packet loss. */
static void forget_failures_of_stall(struct hm_swim *swim, struct hm_swim_member *member,
                                     bool stalled)
{
    if (stalled) {
        member->failures = 0;
        review_loss(swim, member);
    }
}

/* Handles a late ack for the last failed probe: the link is slow or congested, but not lossy. */
static void forget_late_failure(struct hm_swim *swim, struct hm_swim_member *member)
{
    member->failed_nonce = 0;
    member->failures &= (uint16_t)(member->failures - 1); /* the lowest bit is the latest */
    review_loss(swim, member);
}

/* ---- probes ---- */

static void send_probe_ping(struct hm_swim *swim, hm_ms now, struct hm_swim_member *member)
{
    struct hm_swim_probe *probe = &member->probe;
    hm_ms direct_until = probe->begun + probe->timeout_ms;
    hm_ms gap = direct_until > now ? (direct_until - now) / 2 : 0;
    hm_ms max_ms = probe->timeout_ms / TRIES + answer_time(swim, member);
    probe->tries++;
    probe->try_at = probe->tries < TRIES && !probe->indirect ? now + hm_min(gap, max_ms) : HM_NEVER;
    if (member->refusals) {
        probe->try_at = now + REFUSED_TRY_MS;
    } else if (member->state == HM_SWIM_STATE_GONE) {
        probe->try_at = HM_NEVER; /* one ping is enough to notice that the member is back */
    }
    member->refusable = true;
    /* After a failure, probe once per interval without requesting a turn, which would keep
     * delaying the other observers. Use a brief frame only if the member acked the last ping;
     * otherwise it may have restarted and be unable to decrypt the frame. */
    unsigned wants = (probe->regular && !member->failures ? HM_SWIM_WANTS_TURN : 0u) |
                     (member->has_session ? 0u : HM_SWIM_WANTS_FULL);
    member->has_session = false;
    if (member->state == HM_SWIM_STATE_SUSPECT || member->state == HM_SWIM_STATE_GONE) {
        hm_swim_send_suspect(swim, member);
    }
    hm_swim_send_ping(swim, &member->peer, probe->nonce, wants);
}

/* Returns the timeout of a direct probe. Local health does not extend it if the control plane
 * asked, because other observers cannot reach the member either. A new member gets longer,
 * because it does not respond until it learns of its admission. */
static uint32_t direct_probe_timeout_ms(const struct hm_swim *swim,
                                        const struct hm_swim_member *member)
{
    bool fresh = member->incarnation == 0 && !member->inherited && !member->temporary;
    uint32_t times = member->requested ? 1 : swim->health + 1;
    if (fresh && !member->requested && times < NEW_MEMBER_TIMEOUT_FACTOR) {
        times = NEW_MEMBER_TIMEOUT_FACTOR;
    }
    return TIMEOUT_MS * times + latency_allowance_ms(swim, member);
}

static void begin_probe(struct hm_swim *swim, hm_ms now, struct hm_swim_member *member,
                        bool regular)
{
    hm_ms interval = HM_SWIM_INTERVAL_MS;
    if (regular) { /* the ack may reschedule it */
        /* After a failure, do not back off: ending one-way loss takes nine good probes. */
        member->regular_at =
            now + (member->failures ? interval : swim->count * interval * (swim->health + 1));
    }
    member->probe = (struct hm_swim_probe){
        .active = true,
        .regular = regular,
        .nonce = new_nonce(swim, now),
        .begun = now,
        .timeout_ms = direct_probe_timeout_ms(swim, member),
    };
    send_probe_ping(swim, now, member);
}

static bool is_newly_inherited(hm_ms now, const struct hm_swim_member *member)
{
    return member->inherited && !member->temporary && member->state == HM_SWIM_STATE_ALIVE &&
           now < member->since + ROUND_INTERVALS * HM_SWIM_INTERVAL_MS;
}

/* Returns true if an inherited subject should be probed every interval during the first
 * ROUND_INTERVALS, to cover the turns of its failed observer. Not done if many subjects are new:
 * after a mass failure, all surviving nodes would probe at this rate. */
static bool fills_gap(const struct hm_swim *swim, hm_ms now, const struct hm_swim_member *member)
{
    hm_ms interval = HM_SWIM_INTERVAL_MS;
    if (!is_newly_inherited(now, member) || member->regular_at <= now + interval) {
        return false;
    }
    unsigned count = 0;
    for (size_t i = 0; i < swim->count && !swim->members[i].temporary; i++) {
        count += is_newly_inherited(now, &swim->members[i]);
    }
    return count <= NEWCOMERS_FEW;
}

static void end_probe(struct hm_swim *swim, hm_ms now, struct hm_swim_member *member)
{
    member->probe.active = false;
    switch (member->state) {
    case HM_SWIM_STATE_SUSPECT:
        member->urgent_at = now + TIMEOUT_MS;
        break;
    case HM_SWIM_STATE_STOPPING:
        member->urgent_at = now + STOPPING_PROBE_MS;
        break;
    default:
        member->urgent_at = fills_gap(swim, now, member) ? now + HM_SWIM_INTERVAL_MS : HM_NEVER;
        break;
    }
}

static void probe_answered(struct hm_swim *swim, hm_ms now, struct hm_swim_member *member,
                           bool directly)
{
    bool regular = member->probe.regular;
    bool requested = member->requested;
    if (swim->health > 0) {
        swim->health--;
    }
    if (member->state == HM_SWIM_STATE_STOPPING && now >= member->since + STOP_MAX_MS) {
        member->state = HM_SWIM_STATE_ALIVE;
        hm_swim_notify(swim, HM_SWIM_ALIVE, member);
    }
    end_probe(swim, now, member);
    forget_refusals(member);
    member->host_up_at = now;
    member->requested = false;
    member->relayed = !directly && (member->lossy || member->state == HM_SWIM_STATE_GONE);
    member->wants_helpers = false;
    if (member->state == HM_SWIM_STATE_ALIVE) {
        member->confirmed = 0; /* those suspicions predate this ack */
    }
    if (regular) {
        note_regular_probe(swim, now, member, !directly);
    }
    if (requested && member->state == HM_SWIM_STATE_ALIVE && !member->lossy) {
        hm_swim_notify(swim, HM_SWIM_PROBE_OK, member);
    }
}

static void probe_failed(struct hm_swim *swim, hm_ms now, struct hm_swim_member *member)
{
    struct hm_swim_probe probe = member->probe;
    end_probe(swim, now, member);
    if (member->state == HM_SWIM_STATE_ALIVE) {
        /* Missing nacks suggest that this node is partitioned or slow (Lifeguard). */
        adjust_health(swim, probe.requested ? probe.requested - probe.nacked : 1);
        suspect_member(swim, now, member);
    }
    if (probe.regular && member->state == HM_SWIM_STATE_SUSPECT) {
        note_regular_probe(swim, now, member, true);
    }
}

/* Requests indirect probes from HELPERS nodes, chosen at random among live subjects and helpers. */
static void request_indirect_probes(struct hm_swim *swim, struct hm_swim_member *member)
{
    struct hm_swim_probe *probe = &member->probe;
    struct hm_message message = HM_MSG(probe_request, .nonce = probe->nonce,
                                       .target = member->peer.id, .target_addr = member->peer.addr);
    size_t all = swim->count + swim->helper_count;
    size_t wanted = HELPERS;
    probe->indirect = true;
    probe->try_at = HM_NEVER;
    for (size_t i = 0; i < all && wanted > 0; i++) { /* selection sampling (Knuth 3.4.2, S) */
        const struct hm_swim_member *subject = i < swim->count ? &swim->members[i] : NULL;
        bool fit = !subject || (subject != member && subject->state == HM_SWIM_STATE_ALIVE);
        if (hm_random_below(&swim->random, all - i) < wanted && fit) {
            hm_outbox_send(&swim->outbox,
                           subject ? &subject->peer : &swim->helpers[i - swim->count], &message);
            probe->requested++;
            wanted--;
        }
    }
}

static void continue_probe(struct hm_swim *swim, hm_ms now, struct hm_swim_member *member)
{
    struct hm_swim_probe *probe = &member->probe;
    hm_ms direct_until = probe->begun + probe->timeout_ms;
    if (!probe->indirect && now >= direct_until) {
        if (member->state == HM_SWIM_STATE_ALIVE) {
            request_indirect_probes(swim, member);
            hm_swim_notify(swim, HM_SWIM_PROBE_FAILED, member);
        } else if (member->wants_helpers) {
            request_indirect_probes(swim, member);
        }
        member->wants_helpers = false;
        if (!probe->requested) {
            probe_failed(swim, now, member);
        }
    } else if (now >= direct_until + probe->timeout_ms) {
        probe_failed(swim, now, member);
    } else if (now >= probe->try_at) {
        send_probe_ping(swim, now, member);
    }
}

static void tick_member(struct hm_swim *swim, hm_ms now, struct hm_swim_member *member)
{
    if (member->probe.active) {
        continue_probe(swim, now, member);
    }
    if (now >= hm_swim_state_due(member)) {
        if (member->state == HM_SWIM_STATE_SUSPECT) {
            report_gone(swim, member);
        } else {
            suspect_member(swim, now, member);
        }
    }
    if (now >= member->regular_at) {
        if (!member->probe.active) {
            begin_probe(swim, now, member, true);
        } else {
            /* An urgent probe that is still direct counts as the regular one. */
            member->probe.regular = member->probe.regular || !member->probe.indirect;
            member->regular_at = now + HM_SWIM_INTERVAL_MS;
        }
    } else if (!member->probe.active && now >= member->urgent_at) {
        begin_probe(swim, now, member, false);
    }
}

/* Handles a local stall of `late` ms, such as a suspension or swapping. Acks may still be
 * queued, so all timers are postponed by that time and the local health score gets worse. */
static void shift_clocks(struct hm_swim *swim, hm_ms now, hm_ms late)
{
    HM_EACH(swim->members, swim->count, member) {
        member->probe.begun += late;
        member->probe.try_at += member->probe.try_at == HM_NEVER ? 0 : late;
        member->since += late;
        member->host_up_at += late;
    }
    for (size_t i = 0; i < swim->indirect_count; i++) {
        swim->indirect_probes[i].until += late;
    }
    swim->stalled_until = now + STALL_REPORT_MS;
    adjust_health(swim, 1);
}

/* ---- indirect probes on behalf of other nodes ---- */

static enum hm_status begin_indirect(struct hm_swim *swim, hm_ms now, const struct hm_peer *from,
                                     const struct hm_probe_request *request)
{
    if (hm_id_equal(&request->target, &swim->config.self.id)) {
        hm_swim_send_result(swim, from, request->nonce, &request->target, true, swim->incarnation);
        return HM_OK;
    }
    size_t same = HM_SUM(swim->indirect_probes, swim->indirect_count, one,
                         hm_id_equal(&one->requester.id, &from->id));
    if (same == INDIRECT_PER_PEER || swim->indirect_count == HM_SWIM_INDIRECT_MAX) {
        return HM_FULL;
    }
    struct hm_swim_indirect_probe *indirect =
        &HM_APPEND(swim->indirect_probes, swim->indirect_count);
    *indirect = (struct hm_swim_indirect_probe){
        .requester = *from,
        .target = {request->target, request->target_addr},
        .requester_nonce = request->nonce,
        .nonce = new_nonce(swim, now),
        .again_at = now + TIMEOUT_MS / 3,
        .until = now + TIMEOUT_MS + answer_time(swim, hm_swim_find(swim, &request->target)),
    };
    hm_swim_send_ping(swim, &indirect->target, indirect->nonce, HM_SWIM_WANTS_FULL);
    /* Send the nack immediately, so that it arrives in time however distant the target is. */
    hm_swim_send_result(swim, from, request->nonce, &request->target, false, 0);
    hm_swim_plan(swim);
    return HM_OK;
}

static void end_indirect(struct hm_swim *swim, size_t at)
{
    swim->indirect_probes[at] = swim->indirect_probes[--swim->indirect_count];
    if (swim->indirect_count == 0) {
        hm_free(swim->indirect_probes);
        swim->indirect_probes = NULL;
    }
}

static void tick_indirect_probes(struct hm_swim *swim, hm_ms now)
{
    for (size_t i = swim->indirect_count; i-- > 0;) {
        struct hm_swim_indirect_probe *indirect = &swim->indirect_probes[i];
        if (now >= indirect->until) {
            end_indirect(swim, i);
        } else if (now >= indirect->again_at) {
            indirect->again_at = HM_NEVER;
            hm_swim_send_ping(swim, &indirect->target, indirect->nonce, HM_SWIM_WANTS_FULL);
        }
    }
}

/* ---- messages ---- */

/* Returns the delay in ms until the sender's next probe of this node: one interval after the
 * last scheduled observer. A retransmitted ping gets the same time. */
static hm_ms assign_probe_delay(struct hm_swim *swim, hm_ms now, uint32_t nonce)
{
    if (swim->turn_at > now + REQUESTED_DELAY_MAX / 2 * HM_SWIM_INTERVAL_MS) {
        swim->turn_at = now; /* a burst of pings pushed the schedule too far out */
    }
    if (nonce != swim->turn_nonce || now > swim->turn_assigned_at + HM_SWIM_INTERVAL_MS) {
        swim->turn_at = hm_max(swim->turn_at, now) + HM_SWIM_INTERVAL_MS;
        swim->turn_nonce = nonce;
        swim->turn_assigned_at = now;
    }
    return swim->turn_at - now;
}

/* Detects a local stall: the pings of one probe are sent apart, so they arrive together only if
 * they were queued locally. */
static void note_queued_pings(struct hm_swim *swim, hm_ms now, uint32_t nonce)
{
    bool copy = nonce == swim->seen_nonce && now - swim->seen_at <= STALL_SPAN_MS;
    swim->seen_count = copy ? swim->seen_count + 1 : 1;
    swim->seen_nonce = nonce;
    swim->seen_at = now;
    if (swim->seen_count >= STALL_PINGS) {
        swim->stalled_until = now + STALL_REPORT_MS;
    }
}

static enum hm_status handle_ping(struct hm_swim *swim, hm_ms now, const struct hm_peer *from,
                                  const struct hm_ping *ping)
{
    struct hm_swim_member *member = hm_swim_find(swim, &from->id);
    if (member) {
        note_incarnation(swim, member, ping->incarnation);
    }
    note_queued_pings(swim, now, ping->nonce);
    hm_swim_send_ack(swim, now, from, ping,
                     ping->wants & HM_SWIM_WANTS_TURN ? assign_probe_delay(swim, now, ping->nonce)
                                                      : 0);
    return HM_OK;
}

/* A node in poor health probes less often, but at least every `max_ms` ms. If it has been
 * removed, no node probes it, and only the replies to its own probes reveal the removal. */
static hm_ms slow_down(hm_ms again, uint32_t health, hm_ms max_ms)
{
    hm_ms later = again * (health + 1);
    later = hm_min(later, max_ms);
    return hm_max(later, again);
}

static enum hm_status handle_ack(struct hm_swim *swim, hm_ms now, const struct hm_peer *from,
                                 const struct hm_ack *ack)
{
    enum hm_status status = HM_STALE;
    for (size_t i = swim->indirect_count; i-- > 0;) {
        const struct hm_swim_indirect_probe *indirect = &swim->indirect_probes[i];
        if (indirect->nonce == ack->nonce && hm_id_equal(&indirect->target.id, &from->id)) {
            hm_swim_send_result(swim, &indirect->requester, indirect->requester_nonce, &from->id,
                                true, ack->incarnation);
            end_indirect(swim, i);
            status = HM_OK;
        }
    }
    struct hm_swim_member *member = hm_swim_find(swim, &from->id);
    bool repeats = member && !member->probe.active && member->probe.nonce == ack->nonce &&
                   member->failed_nonce != ack->nonce;
    if (member && !repeats && now >= swim->stalled_until) { /* a stall distorts the sample */
        note_answer_time(member, (now - ack->nonce) & NONCE_TIME);
    }
    if (member && member->probe.active && member->probe.nonce == ack->nonce) {
        hm_ms interval = HM_SWIM_INTERVAL_MS;
        hm_ms again = ack->again_ms;
        if (member->probe.regular && again >= interval / 2 &&
            again <= REQUESTED_DELAY_MAX * interval && !member->failures) {
            member->regular_at = now + slow_down(again, swim->health, SLOWDOWN_MAX * interval);
        }
        member->has_session = true;
        if (member->incarnation > ack->incarnation + REFUTE_STEP_MAX) {
            /* Another node reported a false incarnation, which the member cannot refute. */
            member->incarnation = 0;
        }
        note_incarnation(swim, member, ack->incarnation);
        probe_answered(swim, now, member, true);
        forget_failures_of_stall(swim, member, ack->stalled);
        status = HM_OK;
    } else if (member && member->failures && member->failed_nonce == ack->nonce) {
        forget_late_failure(swim, member);
        status = HM_OK;
    }
    hm_swim_plan(swim);
    return status;
}

static enum hm_status handle_result(struct hm_swim *swim, hm_ms now,
                                    const struct hm_probe_result *result)
{
    struct hm_swim_member *member = hm_swim_find(swim, &result->target);
    if (!member || !member->probe.active || !member->probe.indirect ||
        member->probe.nonce != result->nonce) {
        return HM_STALE;
    }
    if (result->responded) {
        note_incarnation(swim, member, result->incarnation);
        probe_answered(swim, now, member, false);
        hm_swim_plan(swim);
    } else if (member->probe.nacked < member->probe.requested) {
        member->probe.nacked++;
    }
    return HM_OK;
}

/* Refutes a suspicion of this node by sending `alive` with a higher incarnation. */
static enum hm_status handle_suspect(struct hm_swim *swim, hm_ms now, const struct hm_peer *from,
                                     const struct hm_suspect *message)
{
    if (!hm_id_equal(&message->target, &swim->config.self.id)) {
        return HM_NOT_FOUND; /* suspicions of other nodes come by hm_swim_inquire */
    }
    if (message->incarnation > swim->incarnation + REFUTE_STEP_MAX) {
        return HM_STALE; /* bogus incarnation; refuting it could overflow into the next boot */
    }
    if (message->incarnation >= swim->incarnation) {
        swim->incarnation = message->incarnation + 1;
        adjust_health(swim, 1);
    }
    hm_swim_send_alive(swim, now, from);
    return HM_OK;
}

static enum hm_status handle_alive(struct hm_swim *swim, const struct hm_alive *message)
{
    struct hm_swim_member *member = hm_swim_find(swim, &message->target);
    if (!member) {
        return HM_NOT_FOUND;
    }
    note_incarnation(swim, member, message->incarnation);
    forget_failures_of_stall(swim, member, message->stalled);
    return HM_OK;
}

static enum hm_status handle_stopping(struct hm_swim *swim, hm_ms now, const struct hm_peer *from,
                                      const struct hm_stopping *stopping)
{
    uint64_t incarnation = stopping->incarnation;
    struct hm_swim_member *member = hm_swim_find(swim, &from->id);
    if (!member) {
        return HM_NOT_FOUND;
    }
    /* The member may have refuted suspicions since it created this message. */
    bool same = boot_of(incarnation) == boot_of(member->incarnation);
    if (incarnation < member->incarnation && !same) {
        return HM_STALE;
    }
    uint16_t grace_s = (uint16_t)hm_min(stopping->grace_s, GRACE_MAX_S);
    if (member->state == HM_SWIM_STATE_STOPPING && same) {
        member->grace_s = (uint16_t)hm_max(grace_s, member->grace_s);
        hm_swim_keep_stopping(member);
        return HM_OK; /* a duplicate does not restart the grace period */
    }
    bool was_gone = member->state == HM_SWIM_STATE_GONE;
    member->incarnation = hm_max(incarnation, member->incarnation);
    member->state = HM_SWIM_STATE_STOPPING;
    member->grace_s = grace_s;
    member->since = now;
    member->host_up_at = now;
    member->urgent_at = now + STOPPING_PROBE_MS;
    hm_swim_keep_stopping(member);
    forget_refusals(member);
    if (was_gone && !member->lossy) {
        hm_swim_notify(swim, HM_SWIM_RETURNED, member);
    }
    hm_swim_notify(swim, HM_SWIM_STOPPING, member);
    hm_swim_plan(swim);
    return HM_OK;
}

static enum hm_status handle_message(struct hm_swim *swim, hm_ms now, const struct hm_peer *from,
                                     const struct hm_message *message)
{
    switch (message->kind) {
    case HM_MSG_ping:
        return handle_ping(swim, now, from, &message->ping);
    case HM_MSG_ack:
        return handle_ack(swim, now, from, &message->ack);
    case HM_MSG_probe_request:
        return begin_indirect(swim, now, from, &message->probe_request);
    case HM_MSG_probe_result:
        return handle_result(swim, now, &message->probe_result);
    case HM_MSG_suspect:
        return handle_suspect(swim, now, from, &message->suspect);
    case HM_MSG_alive:
        return handle_alive(swim, &message->alive);
    case HM_MSG_stopping:
        return handle_stopping(swim, now, from, &message->stopping);
    default:
        return HM_BAD_ARGUMENT;
    }
}

enum hm_status hm_swim_input(struct hm_swim *swim, hm_ms now, const struct hm_peer *from,
                             const struct hm_message *message)
{
    enum hm_status status = handle_message(swim, now, from, message);
    hm_swim_check(swim, now);
    return status;
}

/* Pings a member soon after a connection has failed or a ping was refused. A running probe is never
 * restarted: that would void its ack, and repeated failures would postpone its timeout forever. */
static void ping_soon(struct hm_swim *swim, hm_ms now, struct hm_swim_member *member)
{
    if (member->probe.active) {
        member->probe.try_at = hm_min(member->probe.try_at, now + REFUSED_TRY_MS);
    } else {
        begin_probe(swim, now, member, false);
    }
}

void hm_swim_probe_now(struct hm_swim *swim, hm_ms now, const struct hm_id *id)
{
    struct hm_swim_member *member = hm_swim_find(swim, id);
    bool settled =
        member && (member->state == HM_SWIM_STATE_STOPPING || member->state == HM_SWIM_STATE_GONE);
    if (member && !settled) {
        ping_soon(swim, now, member);
        hm_swim_plan(swim);
        hm_swim_check(swim, now);
    }
}

/* Counts a refused ping. Returns true if the refusals now indicate a crash. */
static bool is_crash(const struct hm_swim *swim, hm_ms now, struct hm_swim_member *member)
{
    hm_ms min_ms = REFUSAL_RTTS * answer_time(swim, member);
    hm_ms max_ms = REFUSAL_WINDOW_MS + min_ms;
    if (!member->refusable) {
        return false;
    }
    member->refusable = false;
    if (!member->refusals || now > member->refused_at + max_ms) {
        member->refusals = 0;
        member->refused_at = now;
    }
    if (member->refusals + 1 == HM_SWIM_REFUSALS) {
        return now >= member->refused_at + min_ms;
    }
    member->refusals++;
    return false;
}

void hm_swim_refused(struct hm_swim *swim, hm_ms now, const struct hm_id *id)
{
    struct hm_swim_member *member = hm_swim_find(swim, id);
    if (!member || member->state == HM_SWIM_STATE_GONE) {
        return;
    }
    if (member->state == HM_SWIM_STATE_STOPPING) {
        if (member->refusable) {
            member->host_up_at = now;
        }
        member->refusable = false;
        return;
    }
    if (is_crash(swim, now, member)) {
        report_gone(swim, member);
    } else {
        ping_soon(swim, now, member);
    }
    hm_swim_plan(swim);
    hm_swim_check(swim, now);
}

void hm_swim_inquire(struct hm_swim *swim, hm_ms now, const struct hm_suspect *suspicion)
{
    struct hm_swim_member *member = hm_swim_find(swim, &suspicion->target);
    uint32_t by = (uint32_t)hm_hash_id(0, &suspicion->by);
    if (hm_id_equal(&suspicion->target, &swim->config.self.id)) {
        return;
    }
    if (!member) {
        member = hm_swim_add_temporary(swim, now, suspicion);
    }
    if (!member) {
        return;
    }
    if (member->state == HM_SWIM_STATE_GONE || member->lossy) {
        hm_swim_notify(swim, HM_SWIM_GONE, member); /* repeat the report on request */
        if (member->state == HM_SWIM_STATE_GONE) {
            member->urgent_at = now; /* the member may be back, and regular probes are rare now */
            hm_swim_plan(swim);
        }
        return;
    }
    hm_ms due = hm_swim_state_due(member);
    bool known = HM_FIND(member->confirmers, member->confirmed, confirmer, *confirmer == by);
    if (suspicion->incarnation != 0 && suspicion->incarnation < member->incarnation) {
        /* A refuted suspicion is not a confirmation, but the member is still probed. Incarnation
         * 0 comes from an observer that never reached the member, and does count. */
    } else if (hm_id_is_none(&suspicion->by)) {
        member->confirmed = HM_SWIM_CONFIRMERS_MAX; /* the suspicion comes from the control plane */
    } else if (!known && member->confirmed < HM_SWIM_CONFIRMERS_MAX && suspicion->suspected &&
               !hm_id_equal(&suspicion->by, &swim->config.self.id)) {
        member->confirmers[member->confirmed++] = by;
    }
    /* Do not move the deadline into the past, which the next tick would mistake for a local
     * stall. */
    hm_ms earliest = hm_min(due, now);
    due = hm_swim_state_due(member);
    if (due < earliest) {
        member->since += earliest - due;
    }
    if (member->state == HM_SWIM_STATE_SUSPECT && !member->requested) {
        /* Confirm the probe, because the control plane suspects unresponsive observers. */
        hm_swim_notify(swim, HM_SWIM_PROBE_FAILED, member);
    }
    member->requested = true;
    if (member->state == HM_SWIM_STATE_ALIVE && member->urgent_at > now) {
        member->urgent_at = now;
        member->probe.active &=
            member->probe.timeout_ms < 2 * TIMEOUT_MS + latency_allowance_ms(swim, member);
    }
    hm_swim_plan(swim);
    hm_swim_check(swim, now);
}

void hm_swim_monitor_temporarily(struct hm_swim *swim, hm_ms now, const struct hm_peer *peer)
{
    struct hm_swim_member *member = hm_swim_find(swim, &peer->id);
    if (!member) {
        member = hm_swim_add_temporary(
            swim, now, &(struct hm_suspect){.target = peer->id, .target_addr = peer->addr});
    }
    if (!member) {
        return;
    }
    bool settled = member->state == HM_SWIM_STATE_ALIVE ||
                   (member->temporary && member->state == HM_SWIM_STATE_GONE);
    if (member->temporary) {
        member->peer = *peer;
        member->regular_at = now + HM_SWIM_TEMPORARY_MS;
    }
    if (settled && !member->probe.active && (member->temporary || member->incarnation == 0)) {
        member->urgent_at = now;
    }
    hm_swim_plan(swim);
    hm_swim_check(swim, now);
}

bool hm_swim_presume_stopping(struct hm_swim *swim, hm_ms now, const struct hm_peer *peer,
                              uint16_t grace_s)
{
    struct hm_swim_member *member = hm_swim_find(swim, &peer->id);
    if (!member && !hm_id_equal(&peer->id, &swim->config.self.id)) {
        member = hm_swim_add_temporary(
            swim, now, &(struct hm_suspect){.target = peer->id, .target_addr = peer->addr});
    }
    if (member && member->incarnation == 0 && member->grace_s == 0) {
        (void)handle_stopping(swim, now, peer, &(struct hm_stopping){.grace_s = grace_s});
        hm_swim_check(swim, now);
    }
    return member && member->state == HM_SWIM_STATE_STOPPING;
}

void hm_swim_greet(struct hm_swim *swim, hm_ms now, const struct hm_peer *peer)
{
    hm_swim_send_ping(swim, peer, new_nonce(swim, now), HM_SWIM_WANTS_FULL);
}

void hm_swim_tick(struct hm_swim *swim, hm_ms now)
{
    if (now < swim->due) {
        return;
    }
    if (now - swim->due > STALLED_MS) {
        shift_clocks(swim, now, now - swim->due);
    }
    tick_indirect_probes(swim, now);
    hm_swim_forget_temporary(swim, now);
    for (size_t i = 0; i < swim->count; i++) {
        tick_member(swim, now, &swim->members[i]);
    }
    hm_swim_plan(swim);
    hm_swim_check(swim, now);
}
