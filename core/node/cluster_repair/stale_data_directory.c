/* Handles a control node whose data directory was rolled back, for example to a VM snapshot or
 * an older copy. core/log/raft/raft_rollback_guard.c explains the danger and updates the log, but
 * the node's past votes remain lost. The node retains its id, because leaving would withdraw its
 * authorization for role control. Its log is complete as soon as it has caught up, and it does
 * not vote until the lost votes have expired. The same applies to the original of a clone, if
 * the clone has run under the same id in the meantime.
 *
 * A rollback is detected in two ways: the leader reports it, or the log records a later start of
 * this node than the data directory does. */
#include "core/node/cluster_repair/cluster_repair.h"
#include "core/node/log_management/named_logs.h"

#include "core/node/runtime/data_directory.h"
#include "core/node/runtime/io_queue.h"
#include "core/node/runtime/peers.h"

#include <stdio.h>
#include <string.h>

#define LEADER_WAIT_MS 500u /* how long to wait for the leaders of named logs */

/* This file lists the named logs that this node must not lead, although it is their only voter.
 * The next start needs the list, because the rollback cannot be detected a second time. */
#define MARK_FILE       "outdated"
#define MARK_LINE_BYTES 80u

struct hm_stale_data_directory {
    bool reported;    /* a rollback was detected */
    bool checked;     /* the named logs were checked against the complete event log */
    bool marked;      /* MARK_FILE exists */
    hm_ms wait_until; /* until when the node waits for the leaders of its logs */
};

void hm_stale_data_directory_note_rollback(struct hm_node *node, const char *sign)
{
    if (!node->stale_data_directory->reported) {
        node->stale_data_directory->reported = node->is_rolled_back = true;
        node->stale_data_directory->checked = false;
        node->stale_data_directory->wait_until = node->now + LEADER_WAIT_MS;
        hm_io_queue_log(node, HM_LOG_WARN, "data directory was rolled back", "evidence=\"%s\"",
                        sign);
    }
}

static bool waits_alone(const struct hm_named_log *named)
{
    return hm_raft_is_sole_voter(named->selection.raft) && hm_raft_abstains(named->selection.raft);
}

/* Formats the line of MARK_FILE for a log. The line contains the generation of the event log, so
 * that a recovery invalidates it. */
static struct hm_bytes mark_line(const struct hm_node *node, const struct hm_named_log *named,
                                 char text[MARK_LINE_BYTES])
{
    snprintf(text, MARK_LINE_BYTES, "%s %016llx log %u\n", HM_ID_TEXT(&node->id),
             (unsigned long long)node->generation, named->id);
    return hm_bytes_of_text(text);
}

/* The logs that MARK_FILE lists keep waiting regardless of the current members, because the node
 * with the newer replica may be offline. Logs that now have other voters are left to their
 * leaders, which detect a rollback themselves. */
static void load_mark(struct hm_node *node, struct hm_bytes mark)
{
    char text[MARK_LINE_BYTES];
    node->stale_data_directory->marked = true;
    HM_EACH(hm_named_logs_all(node), hm_named_logs_count(node), named) {
        struct hm_bytes line = mark_line(node, *named, text);
        if (hm_raft_is_sole_voter((*named)->selection.raft) && mark.size &&
            memmem(mark.data, mark.size, line.data, line.size)) {
            hm_raft_note_rollback((*named)->selection.raft);
        }
    }
}

/* Returns true if, according to the control plane, all voters of the log are running. A voter
 * that has crashed is declared failed before this node may vote again. */
static bool are_all_present(const struct hm_node *node, const struct hm_raft *raft)
{
    size_t count;
    const struct hm_voter *voters = hm_raft_voters(raft, &count);
    return hm_raft_has_quorum(node->control.raft, node->now) &&
           !HM_FIND(voters, count, one,
                    one->voting && (!hm_peers_is_control(node, &one->id) ||
                                    hm_swim_state(&node->swim, &one->id) > HM_SWIM_STATE_ALIVE));
}

/* Checks the named logs against the members once, and maintains MARK_FILE for as long as a log
 * is waiting. */
static void check_named_logs(struct hm_node *node)
{
    struct hm_stale_data_directory *disk = node->stale_data_directory;
    if (!disk->checked) {
        const struct hm_disk_file *saved_file = HM_FIND(node->module_files, node->module_file_count,
                                                        file, strcmp(file->name, MARK_FILE) == 0);
        if (saved_file) {
            load_mark(node, saved_file->content);
        }
        if (disk->reported) {
            hm_named_logs_note_forgotten(node);
        }
    }
    HM_EACH(hm_named_logs_all(node), hm_named_logs_count(node), named) {
        struct hm_raft *raft = (*named)->selection.raft;
        hm_raft_note_all_present(raft, hm_raft_abstains(raft) && are_all_present(node, raft));
    }
    bool waits =
        HM_FIND(hm_named_logs_all(node), hm_named_logs_count(node), named, waits_alone(*named));
    if (waits && !(disk->checked && disk->marked)) {
        HM_LOCAL(hm_buf, mark);
        char text[MARK_LINE_BYTES];
        HM_EACH(hm_named_logs_all(node), hm_named_logs_count(node), named) {
            struct hm_bytes line = mark_line(node, *named, text);
            hm_buf_append(&mark, line.data, waits_alone(*named) ? line.size : 0);
        }
        hm_data_save_file(node, MARK_FILE, hm_buf_view(&mark));
    } else if (!waits && disk->marked) {
        hm_data_drop_file(node, MARK_FILE);
    }
    disk->checked = true;
    disk->marked = waits;
}

/* Returns true if each log in which this node votes has a leader. The rolled-back data may
 * predate a log, or this node's promotion in that log, so the event log must be up to date too. */
static bool has_leaders(const struct hm_node *node)
{
    HM_EACH(hm_named_logs_all(node), hm_named_logs_count(node), named) {
        struct hm_id leader = hm_raft_leader((*named)->selection.raft);
        if (hm_raft_votes((*named)->selection.raft, &node->id) && hm_id_is_none(&leader)) {
            return false;
        }
    }
    return hm_raft_is_current(node->control.raft);
}

/* All logs of the node were in the outdated directory, so each of them must catch up before the
 * node votes. The rollback may have been noticed while the node was starting or joining. */
static void pump_set_back(struct hm_node *node)
{
    const struct hm_stale_data_directory *disk = node->stale_data_directory;
    if (node->caught_up && (disk->reported || disk->marked || !disk->checked)) {
        check_named_logs(node);
    }
    if (node->is_rolled_back && node->phase == HM_PHASE_MEMBER &&
        (has_leaders(node) || node->now >= disk->wait_until)) {
        node->is_rolled_back = false;
        hm_raft_note_rollback(node->control.raft);
        hm_named_logs_note_forgotten(node);
        hm_io_queue_log(node, HM_LOG_WARN, "keeping the node ID",
                        "next=\"catching up before voting\"");
    }
}

/* The disk was rolled back if the log records a start of this node between the previous start on
 * disk and the current start. A start after the current start belongs to a clone that runs
 * elsewhere. A directory without a previous start is not outdated, because a restore has just
 * created it. */
void hm_stale_data_directory_note_start(struct hm_node *node, const struct hm_id *id, uint64_t boot)
{
    bool is_missing_on_disk =
        node->boot_before > 0 && boot > node->boot_before && boot < node->boot;
    if (node->control.raft && hm_id_equal(id, &node->id) && is_missing_on_disk) {
        hm_stale_data_directory_note_rollback(node, "the log records a later start of this node");
    }
}

static hm_ms set_back_deadline(const struct hm_node *node)
{
    return node->phase == HM_PHASE_MEMBER && node->is_rolled_back
               ? node->stale_data_directory->wait_until
               : HM_NEVER;
}

const struct hm_subsystem hm_subsystem_stale_data_directory = {
    .size = sizeof(struct hm_stale_data_directory),
    .needs = HM_NEEDS_LOG,
    .tick = pump_set_back,
    .deadline = set_back_deadline,
    .pump = pump_set_back,
};
