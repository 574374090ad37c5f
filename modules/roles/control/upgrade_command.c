/* `hivemind upgrade hold` and `finalize` (core/state/membership/feature_hold.h). */
#include "core/state/membership/feature_gate.h"
#include "core/state/membership/feature_hold.h"
#include "modules/lib/client/machine_history.h"
#include "modules/roles/control/commands.h"

#include <hivemind/system.h>

#include <stdio.h>
#include <time.h>

#define COMMIT_MS 5000u /* time for the control plane to create or delete the log */
/* Time for all control nodes to update their records, or to be removed as failed. */
#define CONFIRM_MS 20000u
#define POLL_MS    200

/* The state of an upgrade, according to the members' records. */
struct upgrade {
    uint32_t level;                   /* the committed level, which is the lowest reported level */
    uint32_t target;                  /* the highest supported level; >= level */
    struct hm_outdated_members older; /* the members that do not support `target` */
    struct hm_outdated_members holding; /* the members that report less than `target` */
    struct hm_outdated_members ahead;   /* the control nodes that report more than `level` */
};

static int read_upgrade(struct hm_client *client, struct upgrade *out)
{
    struct hm_message reply;
    int code = hm_client_answer(client, &HM_MSG(members_query, .all = true), 0,
                                HM_MSG_members_reply, &reply);
    if (code != EXIT_OK) {
        return code;
    }
    const struct hm_members_reply *list = &reply.members_reply;
    *out = (struct upgrade){.level = HM_FEATURE_LEVEL, .target = HM_FEATURE_LEVEL};
    HM_EACH(list->members, list->members_count, view) {
        out->level = hm_min(out->level, (uint32_t)view->member.feature);
        out->target = hm_max(out->target, hm_member_supported_level(&view->member));
    }
    HM_EACH(list->members, list->members_count, view) {
        const struct hm_member *member = &view->member;
        if (hm_member_supported_level(member) < out->target) {
            hm_outdated_members_add(&out->older, &member->name);
        }
        if (member->feature < out->target) {
            hm_outdated_members_add(&out->holding, &member->name);
        }
        if (member->feature > out->level && hm_member_has_role(member, "control")) {
            hm_outdated_members_add(&out->ahead, &member->name);
        }
    }
    return EXIT_OK;
}

/* Refreshes `upgrade` until the list `pending`, which points into `upgrade`, is empty. After a
 * timeout, prints an error that begins with `outcome`. */
static int await_members(struct hm_client *client, struct upgrade *upgrade,
                         const struct hm_outdated_members *pending, const char *outcome)
{
    HM_LOCAL(hm_buf, names);
    hm_ms deadline = hm_now_ms() + CONFIRM_MS;
    do {
        int code = read_upgrade(client, upgrade);
        if (code != EXIT_OK || pending->total == 0) {
            return code;
        }
        nanosleep(&(struct timespec){.tv_nsec = POLL_MS * 1000000L}, NULL);
    } while (hm_now_ms() < deadline);
    hm_outdated_members_print(pending, &names);
    hm_print_error("%s, but these nodes have not confirmed the change: %s. Check the nodes with "
                   "`hivemind control status`, and run this command again",
                   outcome, hm_buf_text(&names));
    return EXIT_FAILED;
}

/* Creates or deletes the log. The status `unchanged` means that there was nothing to do. */
static int change_log(struct hm_client *client, const struct hm_message *request,
                      enum hm_status unchanged)
{
    struct hm_message reply;
    int code = hm_client_request(client, request, COMMIT_MS, HM_MSG_answer, &reply);
    if (code != EXIT_OK || reply.answer.status == HM_OK || reply.answer.status == unchanged) {
        return code;
    }
    return hm_print_status_error(reply.answer.status, reply.answer.reason);
}

static void print_json(const struct upgrade *upgrade, bool is_held)
{
    hm_json_print(
        json_pack("{s:I, s:b}", "feature_level", (json_int_t)upgrade->level, "held", is_held));
}

static int run_hold(struct hm_invocation *invocation)
{
    struct hm_client *client = &invocation->client;
    struct upgrade upgrade = {0};
    int code = change_log(client, &HM_MSG(log_create, .name = hm_name_of(HM_HOLD_LOG)), HM_EXISTS);
    if (code == EXIT_OK) {
        code = await_members(client, &upgrade, &upgrade.ahead, "the hold is stored");
    }
    if (code != EXIT_OK) {
        return code;
    }
    if (invocation->options.json) {
        print_json(&upgrade, true);
        return EXIT_OK;
    }
    const char *release = hm_feature_release(upgrade.level);
    if (upgrade.level == upgrade.target) {
        printf("the feature level is held at %u for the next upgrade; the upgrade to release %s "
               "is already final\n",
               upgrade.level, release);
    } else {
        printf("the feature level is held at %u, so nodes of release %s can still join\n",
               upgrade.level, release);
    }
    printf("To end the hold after the upgrade, run:\n"
           "  hivemind upgrade finalize\n");
    return EXIT_OK;
}

/* Names the failed and stopped nodes that last ran a release below the level `target`. */
static int warn_of_offline_nodes(struct hm_client *client, uint32_t target)
{
    HM_LOCAL(hm_machine_history, missing);
    HM_LOCAL(hm_buf, names);
    struct hm_outdated_members offline = {0};
    int code = hm_machine_history_fetch(client, &(struct hm_name){0}, &missing);
    HM_EACH(missing.listing.departures, missing.listing.departures_count, departure) {
        bool is_lite_client = departure->roles_count == 0;
        if (!is_lite_client && departure->feature < target) {
            hm_outdated_members_add(&offline, &departure->name);
        }
    }
    if (offline.total) {
        hm_outdated_members_print(&offline, &names);
        hm_print_error(
            "warning: once the upgrade is final, these offline nodes cannot rejoin until "
            "you upgrade them: %s",
            hm_buf_text(&names));
    }
    return code;
}

/* Returns true if the upgrade can be finalized, and the operator agrees. Otherwise prints why. */
static bool confirm_finalization(const struct hm_invocation *invocation,
                                 const struct upgrade *upgrade)
{
    if (upgrade->older.total) {
        HM_LOCAL(hm_buf, why);
        hm_outdated_members_explain(&upgrade->older, upgrade->target, "finalizing the upgrade",
                                    &why);
        hm_print_error("%s", hm_buf_text(&why));
        return false;
    }
    if (upgrade->level == upgrade->target || hm_invocation_option(invocation, 'y')) {
        return true;
    }
    fprintf(invocation->options.json ? stderr : stdout,
            "The cluster will commit feature level %u. After that, a rollback to release %s "
            "requires the restore of a backup.\n",
            upgrade->target, hm_feature_release(upgrade->level));
    return hm_prompt_confirm(invocation);
}

static int run_finalize(struct hm_invocation *invocation)
{
    struct hm_client *client = &invocation->client;
    struct upgrade upgrade = {0};
    int code = read_upgrade(client, &upgrade);
    if (code == EXIT_OK && upgrade.older.total == 0 && upgrade.level < upgrade.target) {
        code = warn_of_offline_nodes(client, upgrade.target);
    }
    if (code != EXIT_OK) {
        return code;
    }
    if (!confirm_finalization(invocation, &upgrade)) {
        return EXIT_FAILED;
    }
    code = change_log(client, &HM_MSG(log_delete, .name = hm_name_of(HM_HOLD_LOG)), HM_NOT_FOUND);
    if (code == EXIT_OK) {
        code = await_members(client, &upgrade, &upgrade.holding, "the hold has ended");
    }
    if (code != EXIT_OK) {
        return code;
    }
    if (invocation->options.json) {
        print_json(&upgrade, false);
    } else {
        printf("the upgrade to release %s is final: feature level %u is committed\n",
               hm_feature_release(upgrade.level), upgrade.level);
    }
    return EXIT_OK;
}

static const struct hm_command hold = {
    .name = "hold",
    .help = "hold the feature level, so that an upgrade can be undone",
    .doc = "Hold the cluster's feature level. Run the command before you upgrade the last machine. "
           "During the hold, a rollback is only the installation of the old packages, and the "
           "features that require the new level are refused.",
    .run = run_hold,
};

static const struct argp_option finalize_options[] = {
    {"yes", 'y', NULL, 0, "Do not ask for confirmation, for use in scripts"},
    {0},
};

static const struct hm_command finalize = {
    .name = "finalize",
    .help = "end the hold, and enable the features of the new release",
    .doc = "End the hold, and wait until the cluster has committed the new feature level. The "
           "command fails while a member runs the old release.\vAfterwards, the cluster rejects "
           "the old release, and a rollback requires the restore of a backup.",
    .options = finalize_options,
    .run = run_finalize,
};

static const struct hm_command *const verbs[] = {&hold, &finalize, NULL};

const struct hm_command hm_command_upgrade = {
    .name = "upgrade",
    .words = "COMMAND",
    .help = "hold and finalize a rolling upgrade",
    .doc = "Keep a rolling upgrade reversible until you finalize it. These commands install no "
           "packages; see `hivemind help upgrade`.",
    .verbs = verbs,
};
