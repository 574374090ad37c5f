/* A control node whose data directory is an older copy: a restored snapshot of its machine, a
 * copied directory. core/engine/raft_forgotten.c says why that matters, and brings the log up to
 * date; the votes that the node gave stay forgotten. The node keeps its id, because leaving would
 * withdraw its authorization for role control. Its log is complete as soon as it has caught up, and
 * it does not vote until the votes that it has forgotten have expired. The original of a clone is
 * in this situation, too, if the clone has run under its id in the meantime.
 *
 * Two signs: the leader says so, or the log has a later start of this node than its disk. */
#include "core/node/accidents/accidents.h"
#include "core/node/logs/named_logs.h"

#include "core/node/shared/act_queue.h"
#include "core/node/shared/data_directory.h"
#include "core/node/shared/peers.h"

#include <stdio.h>
#include <string.h>

#define LEADERS_MS 500u /* until the leaders of named logs are heard */

/* This file lists the named logs that this node may not lead, though it is their only voter. The
 * next start needs it, because neither sign of an older copy comes again then. */
#define MARK_FILE       "outdated"
#define MARK_LINE_BYTES 80u

struct hm_outdated_disk {
    bool told;     /* that the data directory is an older copy */
    bool checked;  /* its named logs were compared with the whole event log */
    bool marked;   /* MARK_FILE is there */
    hm_ms look_at; /* until when the node waits for the leaders of its logs */
};

void hm_outdated_disk_note_set_back(struct hm_node *node, const char *sign)
{
    if (!node->outdated_disk->told) {
        node->outdated_disk->told = node->is_rolled_back = true;
        node->outdated_disk->checked = false;
        node->outdated_disk->look_at = node->now + LEADERS_MS;
        hm_act_log(node, HM_LOG_WARN, "data directory was rolled back", "evidence=\"%s\"", sign);
    }
}

static bool waits_alone(const struct hm_named *named)
{
    return hm_raft_is_sole_voter(named->upkeep.raft) && hm_raft_abstains(named->upkeep.raft);
}

/* The line of MARK_FILE for a log. It has the generation of the event log, which a recovery ends.
 */
static struct hm_bytes mark_line(const struct hm_node *node, const struct hm_named *named,
                                 char text[MARK_LINE_BYTES])
{
    snprintf(text, MARK_LINE_BYTES, "%s %016llx log %u\n", HM_ID_TEXT(&node->id),
             (unsigned long long)node->generation, named->id);
    return hm_bytes_of_text(text);
}

/* The logs that MARK_FILE names wait whoever is a member: the node with the copy may be off. Those
 * that have other voters by now are left to their leaders, which notice an older copy. */
static void recall_mark(struct hm_node *node, struct hm_bytes mark)
{
    char text[MARK_LINE_BYTES];
    node->outdated_disk->marked = true;
    HM_EACH(node->named_logs->named, node->named_logs->named_count, named) {
        struct hm_bytes line = mark_line(node, *named, text);
        if (hm_raft_is_sole_voter((*named)->upkeep.raft) && mark.size &&
            memmem(mark.data, mark.size, line.data, line.size)) {
            hm_raft_note_forgotten((*named)->upkeep.raft);
        }
    }
}

/* Do all voters of the log run, as the control plane says now? One that has died has failed before
 * this node may vote again. */
static bool are_all_present(const struct hm_node *node, const struct hm_raft *raft)
{
    size_t count;
    const struct hm_voter *voters = hm_raft_voters(raft, &count);
    return hm_raft_has_quorum(node->control.raft, node->now) &&
           !HM_FIND(voters, count, one,
                    one->voting && (!hm_peers_is_control(node, &one->id) ||
                                    hm_swim_state(&node->swim, &one->id) > HM_SWIM_STATE_ALIVE));
}

/* Compares the named logs with the members once, and keeps MARK_FILE for as long as it holds. */
static void check_named_logs(struct hm_node *node)
{
    struct hm_outdated_disk *disk = node->outdated_disk;
    const struct hm_named_logs *logs = node->named_logs;
    if (!disk->checked) {
        const struct hm_disk_file *kept =
            HM_FIND(node->kept, node->kept_count, file, strcmp(file->name, MARK_FILE) == 0);
        if (kept) {
            recall_mark(node, kept->content);
        }
        if (disk->told) {
            hm_named_logs_note_forgotten(node);
        }
    }
    HM_EACH(logs->named, logs->named_count, named) {
        struct hm_raft *raft = (*named)->upkeep.raft;
        hm_raft_note_all_present(raft, hm_raft_abstains(raft) && are_all_present(node, raft));
    }
    bool waits = HM_FIND(logs->named, logs->named_count, named, waits_alone(*named));
    if (waits && !(disk->checked && disk->marked)) {
        HM_LOCAL(hm_buf, mark);
        char text[MARK_LINE_BYTES];
        HM_EACH(logs->named, logs->named_count, named) {
            struct hm_bytes line = mark_line(node, *named, text);
            hm_buf_append(&mark, line.data, waits_alone(*named) ? line.size : 0);
        }
        hm_data_keep_file(node, MARK_FILE, hm_buf_view(&mark));
    } else if (!waits && disk->marked) {
        hm_data_drop_file(node, MARK_FILE);
    }
    disk->checked = true;
    disk->marked = waits;
}

/* Does each log in which this node votes have a leader? The image may be older than
 * a log, or than this node's vote in it, so the event log has to be up to date first. */
static bool has_leaders(const struct hm_node *node)
{
    HM_EACH(node->named_logs->named, node->named_logs->named_count, named) {
        struct hm_id leader = hm_raft_leader((*named)->upkeep.raft);
        if (hm_raft_votes((*named)->upkeep.raft, &node->id) && hm_id_is_none(&leader)) {
            return false;
        }
    }
    return hm_raft_is_current(node->control.raft);
}

/* All logs of the node were in the outdated directory, so each of them must catch up before the
 * node votes. The rollback may have been noticed while the node was starting or joining. */
static void pump_set_back(struct hm_node *node)
{
    const struct hm_outdated_disk *disk = node->outdated_disk;
    if (node->caught_up && (disk->told || disk->marked || !disk->checked)) {
        check_named_logs(node);
    }
    if (node->is_rolled_back && node->phase == HM_PHASE_MEMBER &&
        (has_leaders(node) || node->now >= disk->look_at)) {
        node->is_rolled_back = false;
        hm_raft_note_forgotten(node->control.raft);
        hm_named_logs_note_forgotten(node);
        hm_act_log(node, HM_LOG_WARN, "keeping the node ID", "next=\"catching up before voting\"");
    }
}

/* The log has a start of this node that its disk does not know: the disk is an older copy. A start
 * later than the present one is that of a copy of this machine that runs elsewhere. A directory
 * without an earlier start is none either, since a restore has just made it. */
void hm_outdated_disk_note_start(struct hm_node *node, const struct hm_id *id, uint64_t boot)
{
    if (node->control.raft && hm_id_equal(id, &node->id) && node->boot_before > 0 &&
        boot > node->boot_before && boot < node->boot) {
        hm_outdated_disk_note_set_back(node, "the log records a later start of this node");
    }
}

static hm_ms set_back_deadline(const struct hm_node *node)
{
    return node->phase == HM_PHASE_MEMBER && node->is_rolled_back ? node->outdated_disk->look_at
                                                                  : HM_NEVER;
}

const struct hm_part hm_part_outdated_disk = {
    .size = sizeof(struct hm_outdated_disk),
    .needs = HM_NEEDS_LOG,
    .tick = pump_set_back,
    .deadline = set_back_deadline,
    .pump = pump_set_back,
};
