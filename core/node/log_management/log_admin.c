/* Creates, changes and deletes named logs, which are defined by records in the event log. Each
 * change is conditional on the record being unchanged since it was read (compare-and-swap). */
#include "core/node/log_management/log_admin.h"

#include "core/node/log_management/log_records.h"
#include "core/node/log_management/voter_selection.h"
#include "core/node/runtime/generation.h"
#include "core/node/runtime/incoming_requests.h"
#include "core/node/runtime/io_queue.h"
#include "core/node/runtime/outgoing_requests.h"
#include "core/state/membership/feature_hold.h"
#include "core/state/view/conditional_write.h"

#define HM_USER_LOGS_MAX 60u   /* maximum number of logs made with `log create` */
#define LOGS_MAX         64u   /* maximum number of logs, including the logs of roles */
#define COMMIT_MS        4000u /* commit timeout; less than the timeout of a forwarding node */
#define ROLE_LOGS_MS     500u
#define KEEP_BYTES       (4u << 20)

/* A zeroed struct is a valid initial state. */
struct hm_log_admin {
    hm_ms role_logs_at; /* when to check next whether the logs of this node's roles exist */
    uint64_t settled;   /* the generation in which all logs were recovered or recreated */
    bool limit_logged;  /* the error that a role's log exceeds the limit was logged */
};

static bool must_pass_on(const struct hm_node *node)
{
    return !node->control.logs || node->view->cluster == 0;
}

/* Submits a log's record, or deletes the record if `record` is NULL. `id` is the id of a new
 * log, or 0 for an existing log. `command` is the request that gets the response, or NULL if
 * this node initiates the change. */
static void submit_record(struct hm_node *node, const struct hm_request *command,
                          const struct hm_name *name, const struct hm_log_record *record,
                          uint32_t id)
{
    HM_LOCAL(hm_arena, arena);
    HM_LOCAL(hm_buf, next);
    const struct hm_records *records = &node->view->records;
    struct hm_message request = HM_MSG(request_write);
    struct hm_request_write *write = &request.request_write;
    HM_LOCAL(hm_buf, value);
    hm_write_begin(write, &arena);
    if (id) { /* must be first, so that a node that sees the log also sees the new counter */
        hm_put_u32(&next, id + 1);
        hm_write_require(records, HM_SCOPE_LOG_IDS, hm_bytes_of_text("next"), write);
        write->changes[write->changes_count++] = (struct hm_change){
            hm_name_of(HM_SCOPE_LOG_IDS), hm_bytes_of_text("next"), true, hm_buf_view(&next)};
    }
    if (record) {
        hm_message_encode(&value,
                          &(struct hm_message){.kind = HM_MSG_log_record, .log_record = *record});
    }
    hm_write_change(records, HM_SCOPE_LOGS, hm_name_bytes(name), record ? &value : NULL, &arena,
                    write);
    struct hm_call *waiting =
        command ? hm_calls_add(&node->calls, HM_CALL_ADMIN, command->token, node->now + COMMIT_MS)
                : NULL;
    if (waiting) {
        hm_message_encode(&waiting->message, command->message);
    }
    hm_outgoing_submit(node, &request, HM_CALL_LOGS, waiting ? waiting->id : 0,
                       node->now + COMMIT_MS);
}

void hm_log_admin_expired(struct hm_node *node, const struct hm_call *call)
{
    hm_incoming_answer_status(node, call->user, HM_NO_QUORUM,
                              "not committed: the control plane has no quorum");
}

/* HM_CONFLICT means a concurrent change to the record, or to the id counter that all logs share.
 * The command is then retried with the newer state. */
void hm_log_admin_submitted(struct hm_node *node, const struct hm_call *call,
                            const struct hm_submitted *answer)
{
    struct hm_call *command = hm_calls_find(&node->calls, call->user);
    if (command && answer->status == HM_CONFLICT) {
        hm_calls_try_at(&node->calls, command, node->now + HM_RETRY_STEP_MS);
    } else if (command) {
        hm_incoming_answer(node, command->user,
                           &HM_MSG(answer, .status = answer->status, .reason = answer->reason,
                                   .index = answer->index));
        hm_calls_remove(&node->calls, command->id);
    }
}

/* ---- create and delete ---- */

/* Stores the initial voters of a new log in `out`, and returns their count. These are the voters
 * of the event log that are members and, unless `role` is NULL, have that role. */
static uint32_t first_voters(const struct hm_node *node, const char *role, struct hm_voter *out)
{
    size_t count;
    uint32_t taken = 0;
    const struct hm_voter *voters = hm_raft_voters(node->control.raft, &count);
    for (size_t i = 0; i < count; i++) {
        const struct hm_member *member = hm_members_find(&node->view->members, &voters[i].id);
        if (voters[i].voting && member && (!role || hm_member_has_role(member, role))) {
            out[taken++] = voters[i];
        }
    }
    return taken;
}

/* Logs the limit once. Clusters from early releases can have more than HM_USER_LOGS_MAX
 * user-created logs. */
static void report_log_limit(struct hm_node *node, const struct hm_name *name)
{
    if (!node->log_admin->limit_logged) {
        hm_io_queue_log(
            node, HM_LOG_ERROR, "cannot create the log of a role: too many logs",
            "log=%s logs=%u consequence=\"the role is inactive until a log is deleted\"",
            name->text, LOGS_MAX);
    }
    node->log_admin->limit_logged = true;
}

/* Creates the log of a role. The initial voters are the voters that have the role, or this node
 * if there are none. If several nodes try concurrently, the first proposal succeeds. */
static void create_role_log(struct hm_node *node, const char *role)
{
    struct hm_name name = hm_named_logs_name_of_role(role);
    struct hm_voter voters[HM_RAFT_VOTERS_MAX];
    const struct hm_member *self = hm_members_find(&node->view->members, &node->id);
    if (hm_records_of(&node->view->records, HM_SCOPE_LOGS, hm_name_bytes(&name)) || !self ||
        !hm_member_has_role(self, role)) {
        return;
    }
    if (hm_log_records_count(&node->view->records) >= LOGS_MAX) {
        report_log_limit(node, &name);
        return;
    }
    struct hm_log_record record = {.id = hm_named_logs_id_of_role(role),
                                   .generation = node->generation,
                                   .voters = voters,
                                   .voters_count = first_voters(node, role, voters)};
    if (record.voters_count == 0) {
        voters[record.voters_count++] =
            (struct hm_voter){.id = node->id, .addr = node->config.addr, .voting = true};
    }
    submit_record(node, NULL, &name, &record, 0);
}

/* On the survivor of a recovery, updates a log's record so that the log continues, or restarts,
 * with only this node. If the survivor has no replica, the record is deleted instead. Either the
 * log is lost, or it belongs to a role that this node lacks, and another node then recreates the
 * log. Returns false if the record is already up to date. */
static bool resume_log_after_recovery(struct hm_node *node, struct hm_listed_log *log)
{
    struct hm_voter self = {.id = node->id, .addr = node->config.addr, .voting = true};
    struct hm_named_log *named = hm_named_logs_at(node, log->record.id);
    if (log->record.generation == node->generation) {
        return false;
    }
    log->record.generation = node->generation;
    log->record.voters = &self;
    log->record.voters_count = 1;
    if (!named || hm_named_logs_may_continue(node, named)) {
        submit_record(node, NULL, &log->name, named ? &log->record : NULL, 0);
    }
    return true;
}

static bool is_alone(const struct hm_node *node)
{
    size_t voters = 0;
    (void)hm_raft_voters(node->control.raft, &voters);
    return voters == 1;
}

/* Updates the records of all logs after a recovery, but only while the survivor is the only
 * voter. A node that joined later cannot distinguish a lost log from a log that it has not
 * received yet. */
static void go_on_with_logs(struct hm_node *node)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_listed_log log;
    size_t at = 0;
    /* Once the recovery is applied, so are all records from before the recovery. */
    bool recovered = node->view->epoch >= node->generation >> 32;
    bool left = false;
    if (node->generation == 0 || !recovered || !is_alone(node) ||
        hm_raft_role(node->control.raft) != HM_RAFT_LEADER) {
        return;
    }
    while (hm_log_records_next(&node->view->records, &at, &arena, &log)) {
        left = resume_log_after_recovery(node, &log) || left;
    }
    node->log_admin->settled = left ? 0 : node->generation;
}

/* The survivor accepts no other voters until the records of all logs are updated. */
static bool must_remain_sole_voter(const struct hm_node *node)
{
    return node->log_admin->settled != node->generation && is_alone(node);
}

/* Creates the missing logs of this node's roles. After a recovery, the survivor first updates
 * the records of the existing logs. */
static void create_role_logs(struct hm_node *node)
{
    if (node->phase != HM_PHASE_MEMBER || node->now < node->log_admin->role_logs_at ||
        !hm_raft_has_quorum(node->control.raft, node->now)) {
        return;
    }
    node->log_admin->role_logs_at = node->now + ROLE_LOGS_MS;
    go_on_with_logs(node);
    for (size_t i = 0; i < node->config.module_count; i++) {
        if (node->modules[i].log) {
            create_role_log(node, node->modules[i].module->roles[0]);
        }
    }
}

static void create_log(struct hm_node *node, const struct hm_request *request)
{
    uint64_t token = request->token;
    const struct hm_log_create *create = &request->message->log_create;
    struct hm_name name = hm_name_lower(&create->name);
    HM_LOCAL(hm_arena, arena);
    struct hm_listed_log known;
    struct hm_voter voters[HM_RAFT_VOTERS_MAX];
    struct hm_log_record record = {
        .id = hm_log_records_next_id(&node->view->records),
        .keep_entries = create->keep_entries ? create->keep_entries : HM_KEEP_ENTRIES,
        .keep_bytes = create->keep_bytes ? create->keep_bytes : KEEP_BYTES,
        .generation = node->generation,
        .requested = create->requested,
        .voters = voters,
        .voters_count = first_voters(node, NULL, voters)};
    if (!hm_name_is_label(&name)) {
        hm_incoming_answer_status(node, token, HM_BAD_ARGUMENT,
                                  "invalid log name '%s': use at most 63 letters, digits and "
                                  "hyphens. The logs of roles are created automatically",
                                  create->name.text);
    } else if (hm_name_is(&name, HM_EVENT_LOG)) {
        hm_incoming_answer_status(node, token, HM_EXISTS,
                                  "the name " HM_EVENT_LOG
                                  " is reserved for the cluster's event log (see `hivemind "
                                  "events`): choose another name");
    } else if (record.keep_entries > HM_KEEP_ENTRIES_MAX || record.keep_bytes > HM_KEEP_BYTES_MAX) {
        hm_incoming_answer_status(node, token, HM_TOO_LARGE,
                                  "a log can retain at most %u entries and %u bytes",
                                  HM_KEEP_ENTRIES_MAX, HM_KEEP_BYTES_MAX);
    } else if (hm_log_records_find(&node->view->records, &name, &arena, &known)) {
        bool ours = create->requested && known.record.requested == create->requested;
        hm_incoming_answer_status(node, token, ours ? HM_OK : HM_EXISTS, "log %s %s", name.text,
                                  ours ? "was created" : "already exists");
    } else if (hm_log_records_count(&node->view->records) >= HM_USER_LOGS_MAX) {
        hm_incoming_answer_status(
            node, token, HM_FULL,
            "cannot create the log: %zu logs already exist, and the limit is %u. Delete an "
            "unused log with `hivemind log delete`",
            hm_log_records_count(&node->view->records), HM_USER_LOGS_MAX);
    } else if (record.voters_count == 0) {
        hm_incoming_answer_status(node, token, HM_NO_QUORUM,
                                  "this node does not know the voters of the control plane");
    } else {
        submit_record(node, request, &name, &record, record.id);
    }
}

/* Returns true if the requester may create or delete this log. Otherwise responds with the reason.
 * The upgrade hold is not application data: a hold delays security fixes, and its end is final. */
static bool authorize_log_name(struct hm_node *node, const struct hm_request *request,
                               const struct hm_name *name)
{
    struct hm_name lower = hm_name_lower(name);
    if (!hm_name_is(&lower, HM_HOLD_LOG)) {
        return true;
    }
    return hm_incoming_may_command(node, request->token, &request->from, NULL);
}

/* If a control node fails, the forwarding node retries with another control node, although the
 * log may already have been created. The random idempotency key `requested` identifies the retry.
 */
void hm_log_admin_on_create(struct hm_node *node, const struct hm_request *request)
{
    struct hm_message onward = *request->message;
    if (!authorize_log_name(node, request, &onward.log_create.name)) {
        return;
    }
    if (must_pass_on(node)) {
        if (onward.log_create.requested == 0) {
            onward.log_create.requested = hm_random_u64(&node->random);
        }
        hm_outgoing_forward(node, request->token, &onward);
    } else {
        create_log(node, request);
    }
}

static void answer_unknown(struct hm_node *node, uint64_t token, const struct hm_name *name)
{
    if (hm_generation_knows_log(node)) {
        hm_incoming_answer_status(node, token, HM_NOT_FOUND,
                                  "log %s does not exist: see `hivemind log list`", name->text);
    } else {
        hm_incoming_answer_status(
            node, token, HM_NO_QUORUM,
            "the control plane has no quorum, and node %s has no record of log %s: run `hivemind "
            "control status` to see which nodes are missing",
            node->config.name.text, name->text);
    }
}

/* A node that gets no response retries. By then the log may have been deleted and its name
 * reused, so the command contains the log's id. */
void hm_log_admin_on_delete(struct hm_node *node, const struct hm_request *request)
{
    struct hm_name name = hm_name_lower(&request->message->log_delete.name);
    uint32_t intended = request->message->log_delete.log;
    if (!authorize_log_name(node, request, &name)) {
        return;
    }
    if (must_pass_on(node)) {
        hm_outgoing_forward(node, request->token, request->message);
        return;
    }
    if (hm_named_logs_role_of(&name)) {
        hm_incoming_answer_status(node, request->token, HM_DENIED,
                                  "log %s belongs to a role and cannot be deleted", name.text);
        return;
    }
    HM_LOCAL(hm_arena, arena);
    struct hm_listed_log known;
    bool is_found = hm_log_records_find(&node->view->records, &name, &arena, &known);
    if (intended && intended < hm_log_records_next_id(&node->view->records) &&
        !(is_found && known.record.id == intended)) {
        hm_incoming_answer_status(node, request->token, HM_OK, "log %s was deleted%s", name.text,
                                  is_found ? "; a new log with the same name has been created since"
                                           : "");
    } else if (is_found) {
        struct hm_message once = *request->message;
        once.log_delete.log = known.record.id; /* a retry must delete the same log */
        submit_record(node, &(struct hm_request){.message = &once, .token = request->token}, &name,
                      NULL, 0);
    } else {
        answer_unknown(node, request->token, &name);
    }
}

/* ---- replicas ---- */

/* Returns true if at least one member may replicate the log. */
static bool has_replica_node(const struct hm_node *node, const struct hm_listed_log *log)
{
    struct hm_members_walk walk = {0};
    const struct hm_member *member;
    do {
        member = hm_members_next(&node->view->members, "control", &walk);
    } while (member && !hm_named_logs_is_replica_node(log, member));
    return member != NULL;
}

void hm_log_admin_change(struct hm_node *node, const struct hm_request *request)
{
    uint64_t token = request->token;
    const struct hm_log_change *change = &request->message->log_change;
    struct hm_name name = hm_name_lower(&change->name);
    HM_LOCAL(hm_arena, arena);
    struct hm_listed_log log;
    struct hm_log_record *record = &log.record;
    const struct hm_member *member = hm_members_find_name(&node->view->members, &change->node);
    if (!hm_log_records_find(&node->view->records, &name, &arena, &log)) {
        answer_unknown(node, token, &name);
    } else if (!member) {
        hm_incoming_answer_status(node, token, HM_NOT_FOUND,
                                  "member %s not found: see `hivemind members --all`",
                                  change->node.text);
    } else if (!hm_member_has_role(member, "control")) {
        hm_incoming_answer_status(
            node, token, HM_BAD_ARGUMENT,
            "node %s cannot store logs, because it does not have the control role",
            change->node.text);
    } else {
        struct hm_node_ref excluded_nodes[HM_RAFT_VOTERS_MAX];
        uint32_t count = 0;
        for (uint32_t i = 0; i < record->excluded_count; i++) {
            if (!hm_id_equal(&record->excluded[i].id, &member->id)) {
                excluded_nodes[count++] = record->excluded[i];
            }
        }
        if (change->what == HM_LOG_CHANGE_REMOVE && count < HM_RAFT_VOTERS_MAX) {
            excluded_nodes[count++].id = member->id;
        }
        record->excluded = excluded_nodes;
        record->excluded_count = count;
        if (change->what == HM_LOG_CHANGE_REMOVE && !has_replica_node(node, &log)) {
            hm_incoming_answer_status(node, token, HM_DENIED,
                                      "cannot remove the last replica of log %s: add the log to "
                                      "another control node first",
                                      name.text);
        } else {
            /* Submit even if nothing changes, because this node may have missed the last change. */
            submit_record(node, request, &name, record, 0);
        }
    }
}

void hm_log_admin_resend(struct hm_node *node, struct hm_call *call)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_message message;
    const struct hm_request request = {.message = &message, .token = call->user};
    enum hm_status status = hm_message_decode_first(hm_buf_view(&call->message), &arena, &message);
    HM_ASSERT(status == HM_OK);
    hm_calls_take(&node->calls, call);
    if (message.kind == HM_MSG_log_create) {
        hm_log_admin_on_create(node, &request);
    } else if (message.kind == HM_MSG_log_delete) {
        hm_log_admin_on_delete(node, &request);
    } else {
        hm_log_admin_change(node, &request);
    }
    hm_call_free(call);
}

static struct hm_name member_name(const struct hm_node *node, const struct hm_id *id)
{
    const struct hm_member *member = hm_members_find(&node->view->members, id);
    return member ? member->name : (struct hm_name){0};
}

void hm_log_admin_reply_members(struct hm_node *node, uint64_t token,
                                const struct hm_named_log *named)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_message message = HM_MSG(log_members_reply);
    struct hm_log_members_reply *reply = &message.log_members_reply;
    struct hm_id leader = hm_raft_leader(named->selection.raft);
    size_t count;
    const struct hm_voter *voters = hm_raft_voters(named->selection.raft, &count);
    reply->members =
        hm_arena_alloc(&arena, count + named->selection.excluded_count, sizeof *reply->members);
    for (size_t i = 0; i < count; i++) {
        const char *state = "learner";
        if (voters[i].voting) {
            state = hm_id_equal(&voters[i].id, &leader) ? "voter,leader" : "voter";
        }
        reply->members[reply->members_count++] =
            (struct hm_log_member){.id = voters[i].id,
                                   .addr = voters[i].addr,
                                   .name = member_name(node, &voters[i].id),
                                   .state = hm_bytes_of_text(state)};
    }
    HM_EACH(named->selection.excluded, named->selection.excluded_count, id) {
        const struct hm_member *member = hm_members_find(&node->view->members, id);
        /* An excluded node that is still a voter was listed above. */
        if (member && !hm_raft_voter(named->selection.raft, id)) {
            reply->members[reply->members_count++] =
                (struct hm_log_member){.id = *id,
                                       .addr = member->addr,
                                       .name = member->name,
                                       .state = hm_bytes_of_text("excluded")};
        }
    }
    hm_incoming_answer(node, token, &message);
}

/* ---- list ---- */

static void describe_log(const struct hm_node *node, const struct hm_named_log *named,
                         struct hm_log_info *info)
{
    const struct hm_replica *replica = hm_participant_replica(named->participant);
    struct hm_id leader = hm_raft_leader(named->selection.raft);
    info->leader = member_name(node, &leader);
    info->newest = replica->index;
    info->oldest = hm_replica_oldest(replica);
    size_t count;
    const struct hm_voter *voters = hm_raft_voters(named->selection.raft, &count);
    for (size_t i = 0; i < count; i++) {
        info->voters += voters[i].voting;
        info->learners += !voters[i].voting;
    }
}

void hm_log_admin_reply_logs(struct hm_node *node, uint64_t token, const struct hm_named_log *only)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_message message = HM_MSG(log_listed);
    struct hm_log_listed *listed = &message.log_listed;
    struct hm_listed_log log;
    size_t at = 0;
    if (!only && !node->caught_up && !hm_generation_knows_log(node)) {
        listed->status = HM_NO_QUORUM;
        listed->reason = hm_bytes_of_text(
            "cannot list the logs: the control plane has had no quorum since this node started");
    }
    listed->logs = hm_arena_alloc(&arena, LOGS_MAX, sizeof *listed->logs);
    while (listed->logs_count < LOGS_MAX &&
           hm_log_records_next(&node->view->records, &at, &arena, &log)) {
        const struct hm_named_log *named = hm_named_logs_at(node, log.record.id);
        if (only && named != only) {
            continue;
        }
        struct hm_log_info *info = &listed->logs[listed->logs_count++];
        *info = (struct hm_log_info){.name = log.name,
                                     .id = log.record.id,
                                     .keep_entries = log.record.keep_entries,
                                     .keep_bytes = log.record.keep_bytes};
        if (named && !hm_named_logs_is_excluded(node, named)) {
            describe_log(node, named, info);
        }
    }
    hm_incoming_answer(node, token, &message);
}

static void tick_log_admin(struct hm_node *node)
{
    if (hm_raft_role(node->control.raft) == HM_RAFT_LEADER) {
        hm_named_logs_event_log(node)->selection.adds_no_learners = must_remain_sole_voter(node);
        hm_voter_selection_tick(node, &hm_named_logs_event_log(node)->selection);
    }
    create_role_logs(node);
}

static hm_ms log_admin_deadline(const struct hm_node *node)
{
    bool leads = hm_raft_role(node->control.raft) == HM_RAFT_LEADER;
    return leads ? hm_named_logs_event_log(node)->selection.next_check_at : HM_NEVER;
}

const struct hm_subsystem hm_subsystem_log_admin = {
    .size = sizeof(struct hm_log_admin),
    .needs = HM_NEEDS_LOG,
    .tick = tick_log_admin,
    .deadline = log_admin_deadline,
};
