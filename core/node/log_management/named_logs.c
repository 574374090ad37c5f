/* The named logs that this node replicates. They are opened, maintained and closed according to
 * their records in the event log. */
#include "core/node/log_management/named_logs.h"

#include "core/node/runtime/io_queue.h"
#include "core/state/membership/departures.h"

#include <stdio.h>
#include <string.h>

/* While its disk is failing, a node follows the event log in memory, up to this many bytes. */
#define UNWRITTEN_BYTES_MAX (64u << 20)
/* The event log applies its entries in slices (control/event_log.c). A node that is further behind
 * stops reading messages instead, so that its memory is bounded. */
#define UNAPPLIED_ENTRIES_MAX 65536u

/* A zeroed struct is a valid initial state. */
struct hm_named_logs {
    struct hm_named_log
        events; /* the event log; `selection.raft` is NULL except on control nodes */
    struct hm_named_log **named; /* the named logs */
    size_t named_count;
    uint64_t logs_version; /* version of scope `control.logs` at the last hm_named_logs_sync */
    uint64_t synced_index; /* index of the state at that time; 0: the state was replaced since */
};

/* The retention limits until the log's record is known. */
static const struct hm_log_retention keep_all = {HM_KEEP_ENTRIES_MAX, HM_KEEP_BYTES_MAX};

struct hm_named_log *hm_named_logs_at(const struct hm_node *node, uint32_t id)
{
    const struct hm_named_logs *carried = node->named_logs;
    struct hm_named_log **found =
        HM_FIND(carried->named, carried->named_count, named, (*named)->id == id);
    return found ? *found : NULL;
}

struct hm_named_log *hm_named_logs_find(const struct hm_node *node, const struct hm_name *name)
{
    const struct hm_named_logs *carried = node->named_logs;
    struct hm_named_log **found =
        HM_FIND(carried->named, carried->named_count, named,
                name->size && hm_name_equal_nocase(&(*named)->name, name));
    return found ? *found : NULL;
}

bool hm_named_logs_is_excluded(const struct hm_node *node, const struct hm_named_log *named)
{
    return hm_raft_role(named->selection.raft) != HM_RAFT_LEADER &&
           HM_FIND(named->selection.excluded, named->selection.excluded_count, id,
                   hm_id_equal(id, &node->id));
}

/* ---- carriers ---- */

bool hm_named_logs_is_replica_node(const struct hm_listed_log *log, const struct hm_member *member)
{
    const char *role = hm_named_logs_role_of(&log->name);
    return !HM_FIND(log->record.excluded, log->record.excluded_count, one,
                    hm_id_equal(&one->id, &member->id)) &&
           hm_member_has_role(member, "control") && (!role || hm_member_has_role(member, role));
}

size_t hm_named_logs_replica_nodes(const struct hm_node *node, const struct hm_listed_log *log,
                                   struct hm_peer *out, size_t capacity)
{
    struct hm_members_walk walk = {0};
    const struct hm_member *member;
    size_t count = 0;
    while (count < capacity && (member = hm_members_next(&node->view->members, "control", &walk))) {
        if (!hm_id_equal(&member->id, &node->id) && hm_named_logs_is_replica_node(log, member)) {
            out[count++] = (struct hm_peer){member->id, member->addr};
        }
    }
    return count;
}

/* ---- opening and closing ---- */

struct hm_name hm_named_logs_name_of_role(const char *role)
{
    char text[HM_NAME_MAX + 1];
    snprintf(text, sizeof text, HM_ROLE_LOG_PREFIX "%s", role);
    return hm_name_of(text);
}

uint32_t hm_named_logs_id_of_role(const char *role)
{
    return HM_ROLE_LOG_BIT | (uint32_t)hm_hash(0, hm_bytes_of_text(role));
}

const char *hm_named_logs_role_of(const struct hm_name *name)
{
    size_t size = sizeof HM_ROLE_LOG_PREFIX - 1;
    return strncmp(name->text, HM_ROLE_LOG_PREFIX, size) == 0 ? name->text + size : NULL;
}

static const struct hm_module_ctx *module_of(const struct hm_node *node, uint32_t log)
{
    return HM_FIND(node->modules, node->config.module_count, ctx, log != 0 && ctx->log == log);
}

/* The log of a role that this node no longer has stays in the journal, so that the node still
 * has its votes if the role is added again. */
bool hm_named_logs_use(void *context, uint32_t log, struct hm_participant_config *out)
{
    struct hm_node *node = context;
    const struct hm_module_ctx *ctx = module_of(node, log);
    out->raft.log = log;
    out->raft.tolerates_disk_rollback = true;
    out->keep = (struct hm_log_retention){0};
    if (log == 0) {
        out->raft.unwritten_bytes_max = UNWRITTEN_BYTES_MAX;
        out->raft.unapplied_entries_max = UNAPPLIED_ENTRIES_MAX;
        out->machine = &hm_state_machine;
        out->context = node->control.state;
    } else if (ctx) {
        out->machine = &ctx->machine;
        out->context = ctx->state;
    } else {
        out->machine = &hm_list_machine;
        out->keep = keep_all;
    }
    return ctx || !(log & HM_ROLE_LOG_BIT);
}

static struct hm_named_log *add_log(struct hm_node *node, uint32_t id,
                                    struct hm_participant *participant)
{
    struct hm_named_logs *carried = node->named_logs;
    struct hm_named_log *named = hm_alloc(1, sizeof *named);
    const struct hm_module_ctx *ctx = module_of(node, id);
    named->id = id;
    named->participant = participant;
    named->selection = (struct hm_voter_selection){.raft = hm_participant_raft(participant),
                                                   .log = named->name.text,
                                                   .role = ctx ? ctx->module->roles[0] : NULL,
                                                   .next_check_at = node->now};
    HM_APPEND(carried->named, carried->named_count) = named;
    return named;
}

void hm_named_logs_adopt(struct hm_node *node)
{
    size_t cursor = 0;
    uint32_t id;
    struct hm_participant *participant;
    while ((participant = hm_logs_next(node->control.logs, &cursor, &id))) {
        if (id != 0) {
            add_log(node, id, participant);
        }
    }
}

/* Opens a log. The nodes in the log's record start with the same voters. A node that joins later
 * starts with an empty log, and the leader adds it as a learner. A node that lost its disk has a
 * new id that is not in the record, so it cannot vote a second time. */
static struct hm_named_log *open_log(struct hm_node *node, const struct hm_log_record *record)
{
    struct hm_participant_config config = {0};
    if (!hm_named_logs_use(node, record->id, &config)) {
        return NULL; /* the log belongs to a role that this node does not have */
    }
    struct hm_participant *participant = hm_logs_open(node->control.logs, node->now, &config);
    return participant ? add_log(node, record->id, participant) : NULL;
}

/* Initializes the log if this node is among the voters in its record. Otherwise, or if the log
 * is already initialized, the node waits for the leader. */
static void bootstrap_if_voter(struct hm_node *node, struct hm_named_log *named,
                               const struct hm_log_record *record)
{
    if (hm_raft_bootstrap_with(named->selection.raft, node->now, record->generation, record->voters,
                               record->voters_count) == HM_OK) {
        hm_named_logs_find_departed_voters(node);
    }
}

enum hm_status hm_named_logs_recover(struct hm_node *node, struct hm_named_log *named,
                                     uint64_t generation)
{
    enum hm_status status =
        hm_participant_recover(named->participant, node->now, generation, NULL, 0);
    if (status == HM_OK) {
        named->recovered = hm_raft_last_index(named->selection.raft);
    }
    return status;
}

/* The survivor is the only voter, so committed entries are on its disk. */
bool hm_named_logs_are_recovered(const struct hm_node *node)
{
    return !HM_FIND(node->named_logs->named, node->named_logs->named_count, named,
                    hm_raft_commit((*named)->selection.raft) < (*named)->recovered);
}

/* Recovers a log that is still in the generation before a control plane recovery. Its other
 * voters are fenced, so the log continues with only this node. This happens if the log's record
 * was found only after the recovery, or if a power failure undid the recovery of this log but
 * not the recovery of the event log. */
static void recover_if_left(struct hm_node *node, struct hm_named_log *named,
                            const struct hm_log_record *record)
{
    if (record->generation != node->generation &&
        hm_raft_generation(named->selection.raft) < node->generation &&
        hm_named_logs_recover(node, named, node->generation) == HM_OK) {
        hm_io_queue_log(node, HM_LOG_WARN, "log recovered", "log=%s id=%u", named->name.text,
                        named->id);
    }
}

bool hm_named_logs_may_continue(struct hm_node *node, struct hm_named_log *named)
{
    size_t voters = 0;
    (void)hm_raft_voters(named->selection.raft, &voters);
    if (voters == 0) {
        return hm_raft_may_bootstrap(named->selection.raft, node->generation);
    }
    if (hm_raft_generation(named->selection.raft) < node->generation &&
        hm_named_logs_recover(node, named, node->generation) != HM_OK) {
        return false;
    }
    return hm_raft_commit(named->selection.raft) >= named->recovered;
}

static void forget_log(struct hm_node *node, size_t at)
{
    struct hm_named_logs *carried = node->named_logs;
    struct hm_named_log *named = carried->named[at];
    hm_io_queue_log(node, HM_LOG_INFO, "log closed", "log=%s id=%u", named->name.text, named->id);
    hm_logs_forget(node->control.logs, named->id);
    hm_free(named);
    HM_REMOVE(carried->named, carried->named_count, at, 1);
}

static void follow_record(struct hm_node *node, const struct hm_listed_log *log)
{
    const struct hm_log_record *record = &log->record;
    struct hm_named_log *named = hm_named_logs_at(node, record->id);
    bool fresh = !named;
    if (fresh && record->id != 0) {
        named = open_log(node, record);
    }
    if (!named) {
        return;
    }
    named->name = log->name;
    named->selection.excluded_count = 0;
    for (uint32_t i = 0; i < record->excluded_count; i++) {
        named->selection.excluded[named->selection.excluded_count++] = record->excluded[i].id;
    }
    hm_participant_keep(named->participant,
                        (struct hm_log_retention){record->keep_entries, record->keep_bytes});
    if (fresh) {
        hm_io_queue_log(node, HM_LOG_INFO, "log opened", "log=%s id=%u", named->name.text,
                        named->id);
    }
    bootstrap_if_voter(node, named, record);
    recover_if_left(node, named, record);
}

static void forget_deleted(struct hm_node *node)
{
    const struct hm_named_logs *carried = node->named_logs;
    const struct hm_records *records = &node->view->records;
    uint32_t next = hm_log_records_next_id(records);
    HM_LOCAL(hm_arena, arena);
    struct hm_listed_log log;
    for (size_t i = carried->named_count; i > 0; i--) {
        uint32_t id = carried->named[i - 1]->id;
        if (id < next && !hm_log_records_of_id(records, id, &arena, &log)) {
            forget_log(node, i - 1);
        }
    }
}

void hm_named_logs_sync(struct hm_node *node)
{
    struct hm_named_logs *carried = node->named_logs;
    if (node->view->index == carried->synced_index) {
        return;
    }
    const struct hm_records *records = &node->view->records;
    struct hm_name scope = hm_name_of(HM_SCOPE_LOGS);
    uint64_t version = hm_records_version(records, &scope);
    HM_LOCAL(hm_arena, arena);
    struct hm_listed_log log;
    size_t at = 0;
    if (node->phase == HM_PHASE_STOPPED) {
        return;
    }
    carried->synced_index = node->view->index;
    if (version == carried->logs_version) {
        return;
    }
    carried->logs_version = version;
    forget_deleted(node); /* first, because new logs may need the capacity */
    while (hm_log_records_next(records, &at, &arena, &log)) {
        follow_record(node, &log);
    }
}

/* ---- effects and timers ---- */

static void handle_notice(struct hm_node *node, struct hm_named_log *named,
                          const struct hm_log_effect *effect)
{
    if (effect->notice == HM_RAFT_ROLE_CHANGED &&
        hm_raft_role(named->selection.raft) == HM_RAFT_LEADER) {
        hm_io_queue_log(node, HM_LOG_INFO, "became leader", "log=%s term=%llu", named->name.text,
                        (unsigned long long)effect->number);
        named->selection.next_check_at = node->now;
    } else if (effect->notice == HM_RAFT_REMOVED && node->phase == HM_PHASE_LEAVING &&
               !hm_named_logs_votes(node)) {
        node->stop_at = node->now;
    }
}

void hm_named_logs_on_effect(struct hm_node *node, const struct hm_log_effect *effect)
{
    struct hm_named_log *named = hm_named_logs_at(node, effect->log);
    if (named && effect->kind == HM_LOG_NOTICE) {
        handle_notice(node, named, effect);
    } else if (named && effect->kind == HM_LOG_BROKEN) {
        hm_io_queue_log(
            node, HM_LOG_ERROR, "cannot decode log entry",
            "log=%s index=%llu consequence=\"this node applies no further entries of this log\"",
            named->name.text, (unsigned long long)effect->number);
    }
}

static void tick_named(struct hm_node *node)
{
    for (size_t i = 0; i < node->named_logs->named_count; i++) {
        struct hm_named_log *named = node->named_logs->named[i];
        if (hm_raft_role(named->selection.raft) == HM_RAFT_LEADER && named->name.size) {
            hm_voter_selection_tick(node, &named->selection);
        }
    }
}

static hm_ms named_deadline(const struct hm_node *node)
{
    hm_ms soonest = HM_NEVER;
    for (size_t i = 0; i < node->named_logs->named_count; i++) {
        const struct hm_named_log *named = node->named_logs->named[i];
        if (hm_raft_role(named->selection.raft) == HM_RAFT_LEADER && named->name.size &&
            named->selection.next_check_at < soonest) {
            soonest = named->selection.next_check_at;
        }
    }
    return soonest;
}

void hm_named_logs_persist_commits(struct hm_node *node)
{
    hm_raft_persist_commit(node->control.raft);
    HM_EACH(node->named_logs->named, node->named_logs->named_count, named) {
        hm_raft_persist_commit((*named)->selection.raft);
    }
}

void hm_named_logs_defer(struct hm_node *node)
{
    if (!node->caught_up && !hm_raft_is_sole_voter(node->control.raft)) {
        HM_EACH(node->named_logs->named, node->named_logs->named_count, named) {
            hm_raft_defer_sole_voter((*named)->selection.raft, node->now);
        }
    }
}

void hm_named_logs_note_forgotten(struct hm_node *node)
{
    HM_EACH(node->named_logs->named, node->named_logs->named_count, named) {
        HM_LOCAL(hm_arena, arena);
        struct hm_listed_log log;
        struct hm_peer other;
        size_t replica_nodes;
        (void)hm_raft_voters((*named)->selection.raft, &replica_nodes);
        if (replica_nodes > 1 ||
            (hm_log_records_of_id(&node->view->records, (*named)->id, &arena, &log) &&
             hm_named_logs_replica_nodes(node, &log, &other, 1))) {
            hm_raft_note_rollback((*named)->selection.raft);
        }
    }
}

bool hm_named_logs_is_stuck(const struct hm_node *node, const struct hm_named_log *named)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_listed_log log;
    size_t count, voting = 0, available = 0;
    const struct hm_voter *voters = hm_raft_voters(named->selection.raft, &count);
    if (hm_raft_has_quorum(named->selection.raft, node->now) ||
        hm_named_logs_is_excluded(node, named) ||
        !hm_log_records_of_id(&node->view->records, named->id, &arena, &log)) {
        return false;
    }
    /* A node that has no data for the log knows only the initial voters. */
    HM_EACH(count ? voters : log.record.voters, count ? count : log.record.voters_count, voter) {
        const struct hm_member *member = hm_members_find(&node->view->members, &voter->id);
        if (voter->voting) {
            voting++;
        }
        if (voter->voting && member && hm_named_logs_is_replica_node(&log, member)) {
            available++;
        }
    }
    return 2 * available <= voting;
}

void hm_named_logs_hand_over(struct hm_node *node)
{
    struct hm_named_logs *carried = node->named_logs;
    for (size_t i = 0; i < carried->named_count; i++) {
        struct hm_raft *raft = carried->named[i]->selection.raft;
        if (hm_raft_role(raft) == HM_RAFT_LEADER &&
            hm_raft_transfer(raft, node->now, NULL) != HM_OK) {
            hm_io_queue_log(node, HM_LOG_DEBUG, "leadership not transferred",
                            "log=%s reason=\"no eligible voter\"", carried->named[i]->name.text);
        }
    }
}

bool hm_named_logs_votes(const struct hm_node *node)
{
    return hm_raft_votes(node->control.raft, &node->id) ||
           HM_FIND(node->named_logs->named, node->named_logs->named_count, named,
                   hm_raft_votes((*named)->selection.raft, &node->id));
}

static void free_named(struct hm_node *node)
{
    struct hm_named_logs *carried = node->named_logs;
    HM_FREE_ALL(carried->named, carried->named_count, named, hm_free(*named));
}

/* ---- leaving members ---- */

bool hm_named_logs_has_all(const struct hm_node *node, const struct hm_raft *raft)
{
    size_t count;
    const struct hm_voter *voters = hm_raft_voters(raft, &count);
    return hm_raft_votes(raft, &node->id) &&
           !HM_FIND(voters, count, other,
                    !hm_id_equal(&other->id, &node->id) &&
                        (other->voting || hm_voter_selection_may_vote(node, raft, &other->id)));
}

const struct hm_name *hm_named_logs_find_sole_replica(const struct hm_node *node)
{
    const struct hm_named_logs *carried = node->named_logs;
    struct hm_named_log *const *found =
        HM_FIND(carried->named, carried->named_count, named,
                hm_named_logs_has_all(node, (*named)->selection.raft));
    return found ? &(*found)->name : NULL;
}

void hm_named_logs_note_left(struct hm_node *node, const struct hm_id *id)
{
    struct hm_named_logs *carried = node->named_logs;
    if (node->control.raft) {
        hm_voter_selection_note_left(&carried->events.selection, id);
    }
    for (size_t i = 0; i < carried->named_count; i++) {
        hm_voter_selection_note_left(&carried->named[i]->selection, id);
    }
}

void hm_named_logs_forget_left(struct hm_node *node, const struct hm_id *id)
{
    struct hm_named_logs *carried = node->named_logs;
    hm_voter_selection_forget_left(&carried->events.selection, id);
    for (size_t i = 0; i < carried->named_count; i++) {
        hm_voter_selection_forget_left(&carried->named[i]->selection, id);
    }
}

void hm_named_logs_find_departed_voters(struct hm_node *node)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_departure *departures;
    size_t count = hm_departures_list(&node->view->records, &arena, &departures);
    HM_EACH(departures, count, departure) {
        if (departure->reason == HM_REMOVAL_LEFT) {
            hm_named_logs_note_left(node, &departure->id);
        }
    }
}

struct hm_named_log *hm_named_logs_event_log(const struct hm_node *node)
{
    return &node->named_logs->events;
}

struct hm_named_log *const *hm_named_logs_all(const struct hm_node *node)
{
    return node->named_logs->named;
}

size_t hm_named_logs_count(const struct hm_node *node)
{
    return node->named_logs->named_count;
}

void hm_named_logs_on_state_replaced(struct hm_node *node)
{
    node->named_logs->synced_index = 0;
}

const struct hm_subsystem hm_subsystem_named_logs = {
    .size = sizeof(struct hm_named_logs),
    .needs = HM_NEEDS_LOG,
    .tick = tick_named,
    .deadline = named_deadline,
    .fini = free_named,
};
