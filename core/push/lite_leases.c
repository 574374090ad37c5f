#include "core/push/lite_leases.h"

#include "core/base/assert.h"
#include "core/base/memory.h"
#include "core/crypto/node_key.h"
#include "core/push/lite_keepalive.h"
#include "core/push/lite_ranking.h"
#include "core/service/host_config.h"

#include <stdio.h>

#define LITES_MAX      65536u
#define UNRECORDED_MAX 4096u /* maximum number of entries that are not in the log yet */
#define RETRY_MS       1000u
#define ANSWER_MS      1000u  /* how long an expired lease waits for the log's answer */
#define BRAKE_MS       30000u /* additional wait after a mass expiry */
/* Minimum inactivity before a keepalive overrides an adopted lease; see is_overridden. */
#define OVERRIDE_IDLE_MS    600000u
#define LAPSED_MIN          3u
#define LAPSE_WINDOW_MS     10000u
#define HOLDERS_PER_REPLY   3u
#define CLAIMS_MAX          1024u
#define CHECKS_MS           100u /* rate limit period for signature checks */
#define CHECKS_MAX          400u /* signature checks per period; about 25 ms of CPU time */
#define ORDINARY_CHECKS_MAX 100u /* checks per period after which only priority checks are made */
#define CHECK_AGAIN_MS      300u /* interval between a recorded client's priority checks */
/* Period of the challenge for a client without an entry. A challenge is valid for two periods. */
#define FIRST_ROUND_MS 2000u

void hm_lite_leases_init(struct hm_lite_leases *leases, const struct hm_id *self, uint64_t seed,
                         hm_lite_leases_version *version_of, void *context)
{
    *leases = (struct hm_lite_leases){.self = *self,
                                      .version_of = version_of,
                                      .context = context,
                                      .seed = seed,
                                      .next_at = HM_NEVER};
}

static void free_lease(struct hm_lite_leases *leases, struct hm_lite_leases_entry *entry)
{
    if (entry->lease) {
        hm_bytes_free(entry->lease->config);
        hm_free(entry->lease);
        entry->lease = NULL;
        leases->lease_count--;
    }
}

void hm_lite_leases_fini(struct hm_lite_leases *leases)
{
    HM_FREE_ALL(leases->entries, leases->count, entry, free_lease(leases, entry));
    hm_free(leases->candidates);
    hm_index_fini(&leases->by_id);
    hm_outbox_fini(&leases->outbox);
    *leases = (struct hm_lite_leases){0};
}

void hm_lite_leases_set_cluster(struct hm_lite_leases *leases, uint64_t cluster)
{
    leases->cluster = cluster;
}

static struct hm_version end_of(const struct hm_version *version)
{
    return (struct hm_version){version->boot, version->seq | 1};
}

/* Returns the newest version in circulation, including a push that consumers have not received
 * yet. */
static struct hm_version newest_of(const struct hm_lite_leases *leases,
                                   const struct hm_lite_leases_entry *entry)
{
    struct hm_version version = leases->version_of(leases->context, &entry->id);
    return entry->lease ? hm_version_newer(&version, &entry->lease->pushed) : version;
}

/* ---- entries ---- */

static struct hm_lite_leases_entry *find_entry(const struct hm_lite_leases *leases,
                                               const struct hm_id *id)
{
    uint32_t at = HM_INDEX_FIND(&leases->by_id, hm_hash_id(0, id), slot,
                                hm_id_equal(&leases->entries[slot].id, id));
    return at == HM_INDEX_END ? NULL : &leases->entries[at];
}

static uint32_t *forgotten_of(struct hm_lite_leases *leases, const struct hm_id *id)
{
    return &leases->forgotten[hm_hash_id(0, id) % HM_LITE_LEASES_BUCKETS];
}

/* Returns the challenge that a keepalive from this address must echo. It is sent only to that
 * address. It changes when an entry is deleted, and once per lease period, because a rogue lease
 * holder could make a client sign keepalives in advance. Without an entry, the challenge changes
 * every FIRST_ROUND_MS. `age` is 0 (current) or 1 (previous). */
static uint64_t challenge_of(struct hm_lite_leases *leases, const struct hm_id *id,
                             const struct hm_addr *at, uint32_t age)
{
    const struct hm_lite_leases_entry *entry = find_entry(leases, id);
    uint32_t forgotten = entry ? entry->forgotten : *forgotten_of(leases, id);
    uint64_t round = (entry ? entry->round : leases->first_round) - age;
    return hm_hash(hm_hash_id(leases->seed + (round << 32) + forgotten, id),
                   (struct hm_bytes){at->ip, sizeof at->ip});
}

static bool has_challenge(struct hm_lite_leases *leases, const struct hm_id *id,
                          const struct hm_addr *at, const struct hm_keepalive *alive)
{
    return alive->challenge == challenge_of(leases, id, at, 0) ||
           alive->challenge == challenge_of(leases, id, at, 1);
}

static uint32_t first_round_at(hm_ms now)
{
    return (uint32_t)(now / FIRST_ROUND_MS);
}

/* A new entry accepts the challenges that its client has received without an entry. */
static struct hm_lite_leases_entry *find_or_add(struct hm_lite_leases *leases, hm_ms now,
                                                const struct hm_id *id)
{
    struct hm_lite_leases_entry *entry = find_entry(leases, id);
    if (entry || leases->count >= LITES_MAX) {
        return entry;
    }
    hm_index_add(&leases->by_id, hm_hash_id(0, id), (uint32_t)leases->count);
    entry = &HM_APPEND(leases->entries, leases->count);
    *entry = (struct hm_lite_leases_entry){.id = *id,
                                           .forgotten = *forgotten_of(leases, id),
                                           .round = first_round_at(now),
                                           .round_until = now + FIRST_ROUND_MS};
    return entry;
}

/* Removes an entry that has neither a log record nor a local lease. The last entry moves into
 * its slot. */
static void forget_if_unused(struct hm_lite_leases *leases, struct hm_lite_leases_entry *entry)
{
    if (entry->recorded || entry->lease) {
        return;
    }
    uint32_t slot = (uint32_t)(entry - leases->entries);
    uint32_t last = (uint32_t)leases->count - 1;
    hm_index_remove(&leases->by_id, hm_hash_id(0, &entry->id), slot);
    ++*forgotten_of(leases, &entry->id);
    *entry = leases->entries[last];
    hm_index_move(&leases->by_id, hm_hash_id(0, &entry->id), last, slot);
    leases->count--;
}

static void set_due(struct hm_lite_leases *leases, hm_ms at)
{
    leases->next_at = hm_min(leases->next_at, at);
}

static struct hm_lease *open_lease(struct hm_lite_leases *leases,
                                   struct hm_lite_leases_entry *entry)
{
    if (!entry->lease) {
        entry->lease = hm_alloc(1, sizeof *entry->lease);
        entry->lease->submit_at = HM_NEVER;
        entry->lease->push_at = HM_NEVER;
        leases->lease_count++;
    }
    entry->wanted = false;
    return entry->lease;
}

/* ---- candidates ---- */

static void review_entry(struct hm_lite_leases *leases, struct hm_lite_leases_entry *entry)
{
    if (!entry->recorded || entry->lease || !hm_lite_is_own_client(leases, entry)) {
        entry->wanted = false;
    } else if (!entry->wanted) {
        entry->wanted = true;
        hm_outbox_notify(&leases->outbox, HM_LITE_LEASES_ADOPT, &(struct hm_peer){.id = entry->id},
                         0);
    }
}

void hm_lite_leases_set_candidates(struct hm_lite_leases *leases, hm_ms,
                                   const struct hm_peer *peers, size_t count)
{
    bool same = count == leases->candidate_count;
    for (size_t i = 0; i < count && same; i++) {
        same = hm_id_equal(&peers[i].id, &leases->candidates[i].peer.id) &&
               hm_addr_equal(&peers[i].addr, &leases->candidates[i].peer.addr);
    }
    if (same) {
        return; /* most membership changes do not affect the candidates */
    }
    struct hm_lite_leases_candidate *fresh = hm_alloc(count + 1, sizeof *fresh);
    for (size_t i = 0; i < count; i++) {
        fresh[i].peer = peers[i];
    }
    HM_EACH(leases->candidates, leases->candidate_count, old) {
        for (size_t i = 0; old->is_suspect && i < count; i++) {
            fresh[i].is_suspect |= hm_id_equal(&fresh[i].peer.id, &old->peer.id);
        }
    }
    hm_free(leases->candidates);
    leases->candidates = fresh;
    leases->candidate_count = count;
    for (size_t i = 0; i < leases->count; i++) {
        review_entry(leases, &leases->entries[i]);
    }
}

void hm_lite_leases_set_suspects(struct hm_lite_leases *leases, const struct hm_id *ids,
                                 size_t count)
{
    HM_EACH(leases->candidates, leases->candidate_count, one) {
        one->is_suspect = HM_FIND(ids, count, id, hm_id_equal(id, &one->peer.id)) != NULL;
    }
}

/* ---- replies to lite clients ---- */

struct keepalive_outcome {
    uint64_t call;
    enum hm_status status;
    struct hm_bytes reason;
    struct hm_version version;
    bool committed;
};

static void notify_client(struct hm_lite_leases *leases, const struct hm_id *id,
                          const struct hm_addr *addr, const struct keepalive_outcome *reported)
{
    struct hm_peer best[HOLDERS_PER_REPLY];
    struct hm_address lease_holders[HOLDERS_PER_REPLY];
    size_t count = hm_lite_leases_rank(leases, id, best, HOLDERS_PER_REPLY);
    /* Only the recorded lease holder accepts a client from a new address, so always list that lease
     * holder. */
    const struct hm_lite_leases_entry *entry =
        reported->status == HM_OK ? NULL : find_entry(leases, id);
    const struct hm_lite_leases_candidate *recorded =
        entry && entry->recorded ? hm_lite_candidate(leases, &entry->record.lease_holder) : NULL;
    if (recorded && !HM_FIND(best, count, one, hm_id_equal(&one->id, &recorded->peer.id))) {
        best[count - 1] = recorded->peer;
    }
    for (size_t i = 0; i < count; i++) {
        lease_holders[i].addr = best[i].addr;
    }
    hm_outbox_send(&leases->outbox, &(struct hm_peer){*id, *addr},
                   &HM_MSG(keepalive_reply, .call = reported->call,
                           .status = (uint16_t)reported->status, .reason = reported->reason,
                           .cluster = leases->cluster,
                           .challenge = challenge_of(leases, id, addr, 0),
                           .version = reported->version, .committed = reported->committed,
                           .lease_holders = lease_holders, .lease_holders_count = (uint32_t)count));
}

static void notify_lease(struct hm_lite_leases *leases, const struct hm_lite_leases_entry *entry,
                         enum hm_status status, struct hm_bytes reason)
{
    const struct hm_lease *lease = entry->lease;
    struct hm_version newest = newest_of(leases, entry);
    if (!lease->call) {
        return; /* the client has never contacted this node */
    }
    notify_client(leases, &entry->id, &lease->lite.addr,
                  &(struct keepalive_outcome){
                      .call = lease->call,
                      .status = status,
                      .reason = reason,
                      .version = hm_version_newer(&lease->version, &newest),
                      .committed = !hm_version_is_newer(&lease->version, &lease->committed)});
}

/* ---- pushes and log requests ---- */

static void push_lease(struct hm_lite_leases *leases, struct hm_lite_leases_entry *entry)
{
    struct hm_lease *lease = entry->lease;
    HM_LOCAL(hm_buf, nothing);
    struct hm_message message = {
        .kind = HM_MSG_push,
        .push.state = {.host = entry->id, .version = lease->version, .config = lease->config}};
    if (hm_version_is_end(&lease->version)) {
        hm_message_encode(&nothing, &HM_MSG(host_config));
        message.push.state.config = hm_buf_view(&nothing);
    }
    lease->pushed = hm_version_newer(&lease->pushed, &lease->version);
    hm_outbox_push(&leases->outbox,
                   &(struct hm_effect){.kind = HM_EFFECT_APPLY, .peer.id = entry->id}, &message);
}

static void submit_lease(struct hm_lite_leases *leases, struct hm_lite_leases_entry *entry)
{
    struct hm_lease *lease = entry->lease;
    HM_LOCAL(hm_arena, arena);
    struct hm_message message = HM_MSG(request_keep);
    if (hm_version_is_end(&lease->version)) {
        message = HM_MSG(request_lapse, .id = entry->id, .name = lease->lite.name,
                         .version = lease->version, .expired = !lease->withdrawn);
    } else {
        message.request_keep.lite = lease->lite;
        message.request_keep.state = (struct hm_host_state){
            .host = entry->id, .version = lease->version, .config = lease->config};
        message.request_keep.claims_count =
            hm_host_config_claims(lease->config, CLAIMS_MAX, &arena, &message.request_keep.claims);
    }
    lease->submitted = true;
    lease->submit_at = HM_NEVER;
    hm_outbox_push(&leases->outbox,
                   &(struct hm_effect){
                       .kind = HM_EFFECT_APPLY, .peer.id = entry->id, .number = lease->version.seq},
                   &message);
}

static void submit_at(struct hm_lite_leases *leases, struct hm_lease *lease, hm_ms at)
{
    if (!lease->submitted) {
        lease->submit_at = at;
        set_due(leases, at);
    }
}

/* Ends a lease. The removal is pushed to the consumers, so it also works without a quorum. */
static void end_lease(struct hm_lite_leases *leases, hm_ms now, struct hm_lite_leases_entry *entry,
                      bool withdrawn)
{
    struct hm_lease *lease = entry->lease;
    lease->version = end_of(&lease->version);
    lease->withdrawn = withdrawn;
    lease->held = false;
    if (withdrawn) {
        lease->push_at = HM_NEVER;
        push_lease(leases, entry);
    } else {
        lease->push_at = now + ANSWER_MS;
        set_due(leases, lease->push_at);
    }
    submit_at(leases, lease, now);
}

/* ---- invariants ---- */

static void check_lease(const struct hm_lite_leases *leases,
                        const struct hm_lite_leases_entry *entry)
{
    const struct hm_lease *lease = entry->lease;
    bool ends = hm_version_is_end(&lease->version);
    /* The version of a live lease has been pushed to the consumers. */
    HM_ASSERT(ends || !hm_version_is_newer(&lease->version, &lease->pushed));
    HM_ASSERT(ends || lease->push_at == HM_NEVER);
    HM_ASSERT(!lease->submitted || lease->submit_at == HM_NEVER); /* one request at a time */
    HM_ASSERT(leases->next_at <= lease->submit_at && leases->next_at <= lease->push_at);
    HM_ASSERT(ends || leases->next_at <= lease->expires_at);
}

/* Asserts the invariants on a sample of the entries, after every input. */
static void check_entries(const struct hm_lite_leases *leases, hm_ms now)
{
    HM_ASSERT(leases->lease_count <= leases->count && leases->count <= LITES_MAX);
    HM_ASSERT(leases->by_id.used == leases->count && leases->records <= leases->count);
    for (size_t i = 0; i < hm_check_count(leases->count); i++) {
        const struct hm_lite_leases_entry *entry =
            &leases->entries[hm_check_at(leases->count, now, i)];
        HM_ASSERT(find_entry(leases, &entry->id) == entry);
        HM_ASSERT(entry->recorded || entry->lease); /* unused entries are deleted */
        HM_ASSERT(!entry->wanted || (entry->recorded && !entry->lease));
        if (entry->lease) {
            check_lease(leases, entry);
        }
    }
}

/* ---- keepalives ---- */

/* Returns the address at which other nodes reach a lite client. A client that connects over
 * loopback runs on this machine, so it is reachable at this node's address. */
static struct hm_addr seen_at(const struct hm_lite_leases *leases, const struct hm_addr *from)
{
    const struct hm_lite_leases_candidate *self =
        hm_addr_reach(from) == HM_REACH_MACHINE ? hm_lite_candidate(leases, &leases->self) : NULL;
    return self ? self->peer.addr : *from;
}

/* Updates the lease from a keepalive. Returns true if the consumers must be notified. */
static bool handle_keepalive(struct hm_lite_leases *leases, hm_ms now,
                             struct hm_lite_leases_entry *entry, const struct hm_peer *from,
                             const struct hm_lite_key *key, const struct hm_keepalive *alive,
                             struct hm_bytes config)
{
    struct hm_lease *lease = open_lease(leases, entry);
    struct hm_lite lite = {.id = entry->id,
                           .name = alive->name,
                           .addr = from->addr,
                           .lease_holder = leases->self,
                           .lease_ms = alive->lease_ms,
                           .key = *key};
    bool moved = !hm_addr_same_ip(&lite.addr, &lease->lite.addr) ||
                 !hm_name_equal(&lite.name, &lease->lite.name) ||
                 lite.lease_ms != lease->lite.lease_ms;
    bool is_new = hm_version_is_newer(&alive->version, &lease->version);
    if (is_new || alive->call > lease->call) {
        lease->expires_at = now + alive->lease_ms;
    }
    if (now >= entry->round_until) {
        entry->round++;
        entry->round_until = now + alive->lease_ms;
    }
    lease->lite = lite;
    lease->call = alive->call;
    lease->withdrawn = false;
    lease->push_at = HM_NEVER;
    set_due(leases, lease->expires_at);
    if (is_new) {
        hm_bytes_free(lease->config);
        lease->config = hm_bytes_copy(config);
        lease->version = alive->version;
    }
    if (is_new || moved || entry->braked) {
        submit_at(leases, lease, now);
    }
    return is_new;
}

static void refuse_second(struct hm_lite_leases *leases, const struct hm_peer *second,
                          uint64_t call, const struct hm_name *name, const struct hm_addr *first)
{
    char reason[256];
    snprintf(reason, sizeof reason,
             "name %s is in use by another hivemind-lite with the same identity at %s; if this "
             "client moved from there, wait; otherwise use a different --name"
             ", or pass every --service to one process",
             name->text, HM_ADDR_TEXT(first));
    notify_client(leases, &second->id, &second->addr,
                  &(struct keepalive_outcome){
                      .call = call, .status = HM_NAME_TAKEN, .reason = hm_bytes_of_text(reason)});
}

/* Notifies the previous process that another process on the device has taken the lease. If the
 * previous process is still running, it responds with a later version, and the other process is
 * rejected as a duplicate. */
static void notify_former_holder(struct hm_lite_leases *leases, const struct hm_lease *lease,
                                 const struct hm_peer *from, const struct hm_keepalive *alive)
{
    if (!lease || !lease->call || hm_version_is_end(&lease->version) ||
        !hm_version_is_newer(&alive->version, &lease->version) ||
        hm_addr_equal(&lease->lite.addr, &from->addr)) {
        return;
    }
    struct hm_peer former = {from->id, lease->lite.addr};
    if (alive->cluster) {
        refuse_second(leases, &former, lease->call, &alive->name, &from->addr);
    } else {
        notify_client(leases, &former.id, &former.addr,
                      &(struct keepalive_outcome){
                          .call = lease->call, .status = HM_STALE, .version = alive->version});
    }
}

/* Returns an explanation for a client that is still not in the log at its second keepalive. */
static const char *what_it_lacks(const struct hm_lite_leases_entry *entry,
                                 const struct hm_keepalive *alive)
{
    const struct hm_lease *lease = entry->lease;
    bool again = lease && lease->call && alive->call > lease->call &&
                 hm_version_is_same(&lease->version, &alive->version);
    return again && !entry->recorded && lease->committed.boot == 0
               ? "a new lite client is not served until the control plane regains quorum"
               : "";
}

static enum hm_status keep_lite_host(struct hm_lite_leases *leases, hm_ms now,
                                     const struct hm_peer *from, const struct hm_lite_key *key,
                                     const struct hm_keepalive *alive, struct hm_bytes config)
{
    struct hm_lite_leases_entry *entry = leases->count - leases->records < UNRECORDED_MAX
                                             ? find_or_add(leases, now, &from->id)
                                             : find_entry(leases, &from->id);
    struct keepalive_outcome reported = {.call = alive->call, .status = HM_FULL};
    if (!entry) {
        reported.reason = hm_bytes_of_text("this node has reached its limit of lite clients");
        notify_client(leases, &from->id, &from->addr, &reported);
        return HM_FULL;
    }
    if (hm_lite_keepalive_is_other_process(entry->lease, alive)) {
        refuse_second(leases, from, alive->call, &alive->name, &entry->lease->lite.addr);
        return HM_NAME_TAKEN;
    }
    struct hm_version newest = newest_of(leases, entry);
    if (hm_lite_keepalive_is_stale(entry->lease, &newest, alive, config)) {
        reported =
            (struct keepalive_outcome){.call = alive->call, .status = HM_STALE, .version = newest};
        if (entry->lease) {
            entry->lease->lite.addr = from->addr;
        }
        notify_client(leases, &from->id, &from->addr, &reported);
        forget_if_unused(leases, entry);
        return HM_STALE;
    }
    notify_former_holder(leases, entry->lease, from, alive);
    const char *lack = what_it_lacks(entry, alive);
    if (handle_keepalive(leases, now, entry, from, key, alive, config) && !alive->withdraw) {
        push_lease(leases, entry);
    }
    if (alive->withdraw) {
        end_lease(leases, now, entry, true);
    }
    notify_lease(leases, entry, HM_OK, hm_bytes_of_text(lack));
    return HM_OK;
}

/* Returns a lite client's address from its lease or log record. Returns an unset address if the
 * client is unknown or its lease has ended, even if the removal brake retains it. */
static struct hm_addr address_of(const struct hm_lite_leases *leases,
                                 const struct hm_lite_leases_entry *entry)
{
    if (!entry) {
        return (struct hm_addr){0};
    }
    const struct hm_lease *lease = entry->lease;
    struct hm_version version = lease ? lease->version : newest_of(leases, entry);
    if (hm_version_is_end(&version) || entry->braked) {
        return (struct hm_addr){0};
    }
    return lease ? lease->lite.addr : entry->record.addr;
}

/* Returns HM_DENIED if the client's key did not sign the keepalive, or HM_BUSY if the rate limit
 * is reached. The limit keeps a flood from starving the node or its existing clients. */
static enum hm_status check_signature(struct hm_lite_leases *leases, hm_ms now,
                                      const struct hm_id *id, const struct hm_message *message,
                                      const struct hm_endorsement *endorsement)
{
    struct hm_lite_leases_entry *entry = find_entry(leases, id);
    bool is_due = entry && entry->recorded && now >= entry->check_at;
    if (now >= leases->checks_until) {
        leases->checks_until = now + CHECKS_MS;
        leases->checks = 0;
    }
    if (leases->checks >= (is_due ? CHECKS_MAX : ORDINARY_CHECKS_MAX)) {
        return HM_BUSY;
    }
    leases->checks++;
    if (is_due) {
        entry->check_at = now + CHECK_AGAIN_MS;
    }
    struct hm_endorsement wanted = hm_endorsement_of_keepalive(message);
    if (endorsement) {
        wanted.signer = endorsement->signer;
        wanted.signature = endorsement->signature;
    }
    struct hm_id signer = hm_endorsement_signer(&wanted);
    /* The ID contains only 96 bits of the key's hash, so the whole key must match the log. */
    bool is_own_key = hm_id_matches_key(id, &signer) &&
                      (!entry || !entry->recorded ||
                       hm_bytes_equal(wanted.signer, hm_lite_key_bytes(&entry->record.key)));
    return is_own_key && hm_endorsement_is_signed(&wanted) ? HM_OK : HM_DENIED;
}

/* The address and duration of an adopted lease come from another lease holder. A signed keepalive
 * overrides them once the old address has been inactive for the keepalive's lease duration and
 * at least OVERRIDE_IDLE_MS. The wait guards against a clone whose original has a longer interval.
 */
static bool is_overridden(const struct hm_lite_leases_entry *entry, hm_ms now,
                          const struct hm_keepalive *alive)
{
    const struct hm_lease *lease = entry->lease;
    return lease && !lease->call && hm_lite_id_has_key(&entry->id) &&
           now + lease->lite.lease_ms >=
               lease->expires_at + hm_max(alive->lease_ms, OVERRIDE_IDLE_MS);
}

enum hm_status hm_lite_leases_input(struct hm_lite_leases *leases, hm_ms now,
                                    const struct hm_peer *from, const struct hm_message *message,
                                    const struct hm_endorsement *endorsement)
{
    if (message->kind != HM_MSG_keepalive) {
        return HM_BAD_ARGUMENT;
    }
    leases->first_round = first_round_at(now);
    const struct hm_keepalive *alive = &message->keepalive;
    struct keepalive_outcome reported = {.call = alive->call, .status = HM_OK};
    HM_LOCAL(hm_buf, config);
    struct hm_addr seen = seen_at(leases, &from->addr);
    const char *problem = hm_lite_keepalive_read(alive, &seen, &config);
    const struct hm_lite_leases_entry *entry = find_entry(leases, &from->id);
    /* A client that changed its address proves this by echoing the challenge sent to the old
     * address. Other senders must wait for the lease to end, because any host can learn the id. */
    struct hm_addr at = address_of(leases, entry);
    bool is_elsewhere = !hm_addr_is_none(&at) && !hm_addr_same_ip(&at, &from->addr) &&
                        !is_overridden(entry, now, alive);
    bool has_moved = is_elsewhere && has_challenge(leases, &from->id, &at, alive);
    char reason[128];
    if (problem) {
        reported.status = HM_BAD_ARGUMENT;
        reported.reason = hm_bytes_of_text(problem);
    } else if (alive->cluster && alive->cluster != leases->cluster) {
        reported.status = HM_WRONG_CLUSTER;
        snprintf(reason, sizeof reason,
                 "the lite client belongs to cluster %016llx, but this is cluster %016llx",
                 (unsigned long long)alive->cluster, (unsigned long long)leases->cluster);
        reported.reason = hm_bytes_of_text(reason);
    } else if (!hm_lite_candidate(leases, &leases->self)) {
        reported.status = HM_NOT_LEADER;
    } else if (is_elsewhere && !entry->lease &&
               (hm_lite_candidate(leases, &entry->record.lease_holder) ||
                !hm_lite_is_own_client(leases, entry))) {
        reported.status = HM_NOT_READY; /* the client tries other nodes to find its lease holder */
    } else if (has_moved && hm_lite_keepalive_is_repeated(entry->lease, alive)) {
        return HM_REPLAYED; /* no reply: the real client sends its next keepalive */
    } else if (!has_moved && !has_challenge(leases, &from->id, &from->addr, alive)) {
        reported.status = HM_REPLAYED;
    } else if (is_elsewhere && !has_moved) {
        refuse_second(leases, from, alive->call, &alive->name, &at);
        return HM_NAME_TAKEN;
    } else if (hm_lite_id_has_key(&from->id)) {
        reported.status = check_signature(leases, now, &from->id, message, endorsement);
        reported.reason =
            hm_bytes_of_text("the keepalive is not signed with this lite client's key");
    }
    enum hm_status status = reported.status;
    if (status == HM_OK) {
        struct hm_lite_key key =
            hm_lite_key_of(endorsement ? endorsement->signer : (struct hm_bytes){0});
        status = keep_lite_host(leases, now, from, &key, alive, hm_buf_view(&config));
    } else if (status != HM_BUSY) {
        notify_client(leases, &from->id, &from->addr, &reported);
    }
    check_entries(leases, now);
    return status;
}

/* ---- updates from the log and other lease holders ---- */

void hm_lite_leases_recorded(struct hm_lite_leases *leases, hm_ms now, const struct hm_lite *lite,
                             const struct hm_version *version)
{
    struct hm_lite_leases_entry *entry = find_or_add(leases, now, &lite->id);
    if (!entry) {
        return;
    }
    struct hm_lease *lease = entry->lease;
    leases->records += !entry->recorded;
    entry->recorded = true;
    entry->record = *lite;
    if (lease && lease->is_unverified && !lease->call && !hm_version_is_end(&lease->version)) {
        free_lease(leases, entry); /* adopt it again from the verified record */
    } else if (lease && hm_id_equal(&lite->lease_holder, &leases->self)) {
        bool is_new = hm_version_is_newer(version, &lease->committed);
        lease->committed = hm_version_newer(&lease->committed, version);
        if (is_new && !hm_version_is_end(&lease->version)) {
            notify_lease(leases, entry, HM_OK, (struct hm_bytes){0});
        }
    } else if (lease && !lease->submitted && lease->submit_at == HM_NEVER) {
        free_lease(leases, entry); /* the log records another lease holder now */
    }
    review_entry(leases, entry);
    check_entries(leases, now);
}

void hm_lite_leases_braked(struct hm_lite_leases *leases, const struct hm_id *id, bool braked)
{
    struct hm_lite_leases_entry *entry = find_entry(leases, id);
    if (entry) {
        entry->braked = braked;
    }
}

void hm_lite_leases_gone(struct hm_lite_leases *leases, hm_ms now, const struct hm_id *id,
                         bool withdrew)
{
    struct hm_lite_leases_entry *entry = find_entry(leases, id);
    if (!entry) {
        return;
    }
    struct hm_lease *lease = entry->lease;
    leases->records -= entry->recorded;
    entry->recorded = false;
    entry->braked = false;
    entry->wanted = false;
    if (lease && hm_version_is_end(&lease->version)) {
        notify_lease(leases, entry, HM_OK, (struct hm_bytes){0});
        free_lease(leases, entry);
    } else if (lease && withdrew && hm_version_is_same(&lease->version, &lease->committed)) {
        free_lease(leases, entry);     /* the lite host withdrew the version that this lease has */
    } else if (lease && lease->call) { /* the client is still sending keepalives */
        lease->committed = (struct hm_version){0};
        push_lease(leases, entry); /* consumers dropped the config together with the record */
        submit_at(leases, lease, now);
    } else {
        /* No keepalive has arrived since the adoption, so accept the log's decision. */
        free_lease(leases, entry);
    }
    forget_if_unused(leases, entry);
    check_entries(leases, now);
}

/* Returns true if this node keeps the lease after another node pushed a newer version. If that node
 * is the new lease holder, the log will record it. If it failed before that, no other node would
 * expire the lease. */
static bool retains_lease(const struct hm_lite_leases *leases,
                          const struct hm_lite_leases_entry *entry)
{
    return entry->recorded && !hm_version_is_end(&entry->lease->version) &&
           hm_lite_is_own_client(leases, entry);
}

void hm_lite_leases_pushed(struct hm_lite_leases *leases, hm_ms now,
                           const struct hm_host_state *state)
{
    struct hm_lite_leases_entry *entry = find_entry(leases, &state->host);
    struct hm_lease *lease = entry ? entry->lease : NULL;
    if (!lease || !hm_version_is_newer(&state->version, &lease->pushed)) {
        return; /* no local lease, or this node's own push */
    }
    if (hm_version_is_end(&state->version)) {
        /* The previous lease holder, unaware of this lease, pushed a removal. The client must send
         * a new version. */
        notify_lease(leases, entry, HM_STALE, (struct hm_bytes){0});
    } else if (!lease->submitted && !retains_lease(leases, entry)) {
        free_lease(leases, entry);
        forget_if_unused(leases, entry);
    }
    check_entries(leases, now);
}

void hm_lite_leases_adopt(struct hm_lite_leases *leases, hm_ms now,
                          const struct hm_host_state *state, const struct hm_version *committed)
{
    struct hm_lite_leases_entry *entry = find_entry(leases, &state->host);
    if (!entry || !entry->wanted || entry->lease || !entry->recorded) {
        return;
    }
    struct hm_lease *lease = open_lease(leases, entry);
    lease->lite = entry->record;
    lease->lite.lease_holder = leases->self;
    lease->version = lease->pushed = state->version;
    lease->config = hm_bytes_copy(state->config);
    lease->expires_at = now + lease->lite.lease_ms;
    set_due(leases, lease->expires_at);
    lease->is_unverified = committed == NULL;
    if (committed && hm_id_equal(&entry->record.lease_holder, &leases->self)) {
        lease->committed = *committed;
    }
    if (committed && hm_version_is_newer(&lease->version, &lease->committed)) {
        submit_at(leases, lease, now);
    }
    check_entries(leases, now);
}

/* Drops a lease that the log rejected, and notifies the client. If the lease had already ended,
 * the client is not notified, because it may have moved to another lease holder. */
static void refuse_lite_host(struct hm_lite_leases *leases, struct hm_lite_leases_entry *entry,
                             enum hm_status status, struct hm_bytes reason)
{
    if (!hm_version_is_end(&entry->lease->version)) {
        notify_lease(leases, entry, status, reason);
    }
    free_lease(leases, entry);
    review_entry(leases, entry); /* the voter may be behind: is this node still responsible? */
    forget_if_unused(leases, entry);
}

void hm_lite_leases_submitted(struct hm_lite_leases *leases, hm_ms now, const struct hm_id *id,
                              const struct hm_version *version, enum hm_status status,
                              struct hm_bytes reason)
{
    struct hm_lite_leases_entry *entry = find_entry(leases, id);
    struct hm_lease *lease = entry ? entry->lease : NULL;
    if (!lease) {
        return;
    }
    lease->submitted = false;
    if (!hm_version_is_same(&lease->version, version)) {
        submit_at(leases, lease, now); /* the lease has changed since the request */
        return;
    }
    switch (status) {
    case HM_OK:
        if (hm_version_is_end(version)) {
            free_lease(leases, entry);
            forget_if_unused(leases, entry);
            break;
        }
        lease->committed = hm_version_newer(&lease->committed, version);
        notify_lease(leases, entry, HM_OK, reason);
        break;
    case HM_STALE:
    case HM_NAME_TAKEN:
    case HM_EXISTS:
    case HM_DENIED:
    case HM_BAD_ARGUMENT:
        if (status != HM_STALE && !lease->call && retains_lease(leases, entry)) {
            /* Retry, because adopting the lease again would reset its expiry. */
            submit_at(leases, lease, now + RETRY_MS);
        } else {
            refuse_lite_host(leases, entry, status, reason);
        }
        break;
    default:
        submit_at(leases, lease, now + RETRY_MS);
        break;
    }
    check_entries(leases, now);
}

/* ---- time ---- */

/* Returns true if more than half of the local leases, and at least LAPSED_MIN, expired recently.
 * They are a random sample of all clients, so a network failure is the likely cause. */
static bool too_many_lapse(const struct hm_lite_leases *leases, hm_ms now)
{
    size_t lapsed = 0;
    size_t living = 0;
    for (size_t i = 0; i < leases->count; i++) {
        const struct hm_lease *lease = leases->entries[i].lease;
        bool ended = lease && hm_version_is_end(&lease->version);
        if (ended && !lease->withdrawn && now < lease->expires_at + LAPSE_WINDOW_MS) {
            lapsed++;
        }
        if (lease && !ended) {
            living++;
        }
    }
    return lapsed >= LAPSED_MIN && lapsed > living;
}

static void push_end(struct hm_lite_leases *leases, hm_ms now, struct hm_lite_leases_entry *entry,
                     bool too_many)
{
    struct hm_lease *lease = entry->lease;
    if (too_many && !lease->held) {
        lease->held = true;
        lease->push_at = now + BRAKE_MS;
    } else {
        lease->push_at = HM_NEVER;
        push_lease(leases, entry);
    }
}

static void tick_lease(struct hm_lite_leases *leases, hm_ms now, struct hm_lite_leases_entry *entry,
                       bool too_many)
{
    struct hm_lease *lease = entry->lease;
    if (!hm_version_is_end(&lease->version) && now >= lease->expires_at) {
        bool moved = entry->recorded && !hm_lite_is_own_client(leases, entry) && !lease->submitted;
        if (moved) {
            free_lease(leases, entry);
            return;
        }
        hm_outbox_notify(&leases->outbox, HM_LITE_LEASES_EXPIRED,
                         &(struct hm_peer){.id = entry->id}, 0);
        end_lease(leases, now, entry, false);
    }
    if (now >= lease->push_at) {
        push_end(leases, now, entry, too_many);
    }
    if (now >= lease->submit_at) {
        submit_lease(leases, entry);
    }
    set_due(leases, lease->submit_at);
    set_due(leases, lease->push_at);
    set_due(leases, hm_version_is_end(&lease->version) ? HM_NEVER : lease->expires_at);
}

void hm_lite_leases_tick(struct hm_lite_leases *leases, hm_ms now)
{
    if (now < leases->next_at) {
        return;
    }
    bool too_many = too_many_lapse(leases, now);
    leases->next_at = HM_NEVER;
    for (size_t i = leases->count; i-- > 0;) {
        if (leases->entries[i].lease) {
            tick_lease(leases, now, &leases->entries[i], too_many);
            forget_if_unused(leases, &leases->entries[i]);
        }
    }
    check_entries(leases, now);
}

hm_ms hm_lite_leases_deadline(const struct hm_lite_leases *leases)
{
    return leases->next_at;
}
