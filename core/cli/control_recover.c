/* `hivemind control recover`, `rejoin` and `found`: what to do when a majority of the control nodes
 * is lost, or never appears. */
#include "core/cli/cli.h"

#include <stdio.h>
#include <time.h>

/* Limit of the wait for the first commit of the new epoch: 10 s, enough for a slow disk. */
#define COMMIT_TRIES   200
#define COMMIT_STEP_MS 50

static const struct argp_option options[] = {
    {"yes", 'y', NULL, 0, "Do not ask for confirmation, for use in scripts"},
    {0},
};

static void tell_plan(FILE *out, const struct hm_message *plan)
{
    const struct hm_recover_reply *reply = &plan->recover_reply;
    if (plan->kind == HM_MSG_answer) {
        fprintf(out, "%.*s\n", HM_TEXT(plan->answer.reason));
        return;
    }
    fprintf(out,
            "This node goes on alone, as a control plane of one voter:\n"
            "  epoch %llu follows epoch %llu\n"
            "  its log goes to entry %llu, of which it knows %llu to be committed; all of it is "
            "kept\n"
            "  its last event is %llu; whatever the others committed behind it is lost\n"
            "  so is any later `hivemind revoke`: cut those machines off first, and repeat it\n"
            "  join tokens end: `hivemind token create` makes a new one\n",
            (unsigned long long)reply->next_epoch, (unsigned long long)reply->epoch,
            (unsigned long long)reply->last, (unsigned long long)reply->commit,
            (unsigned long long)reply->index);
    if (reply->logs) {
        fprintf(out, "  named logs that go on likewise: %u\n", reply->logs);
    }
    for (uint32_t i = 0; i < reply->fenced_count; i++) {
        fprintf(out,
                "  %s at %s is fenced: its services are not served until `hivemind control rejoin` "
                "there\n",
                reply->fenced[i].name.size ? reply->fenced[i].name.text : "a node",
                HM_ADDR_TEXT(&reply->fenced[i].addr));
    }
}

static void print_done(const struct hm_given *given, const struct hm_recover_reply *reply)
{
    if (!given->options.json) {
        printf("recovered: epoch %llu\n", (unsigned long long)reply->next_epoch);
        return;
    }
    hm_json_print(json_pack("{s:I, s:I, s:I}", "epoch", (json_int_t)reply->next_epoch, "last",
                            (json_int_t)reply->last, "fenced", (json_int_t)reply->fenced_count));
}

/* Waits until the first event of the new epoch is committed. */
static int wait_for_epoch(struct hm_client *client, uint64_t epoch)
{
    struct hm_message query = HM_MSG(control_query, .local = true);
    struct hm_message reply;
    for (int i = 0; i < COMMIT_TRIES; i++) {
        int code = hm_client_ask(client, &query, 0, HM_MSG_control_reply, &reply);
        if (code != EXIT_OK) {
            return code;
        }
        if (reply.control_reply.epoch >= epoch) {
            return EXIT_OK;
        }
        nanosleep(&(struct timespec){.tv_nsec = COMMIT_STEP_MS * 1000000L}, NULL);
    }
    hm_complain("the new epoch is not durable yet; `hivemind control status` tells how the disk "
                "is");
    return EXIT_FAILED;
}

/* Sends a request that only returns its plan, asks for confirmation, and sends the request again
 * with `now` set, which points into it. */
static int confirm_and_ask(struct hm_given *given, struct hm_message *request, bool *now,
                           enum hm_message_kind want, struct hm_message *reply)
{
    for (;; *now = true) {
        int code = hm_client_answer(&given->client, request, 0, want, reply);
        if (code != EXIT_OK || *now) {
            return code;
        }
        if (!hm_given_option(given, 'y')) {
            tell_plan(given->options.json ? stderr : stdout, reply);
        }
        if (!hm_is_confirmed(given)) {
            return EXIT_FAILED;
        }
    }
}

static int run_recover(struct hm_given *given)
{
    struct hm_message request = HM_MSG(recover);
    struct hm_message reply;
    int code = confirm_and_ask(given, &request, &request.recover.now, HM_MSG_recover_reply, &reply);
    if (code == EXIT_OK) {
        struct hm_recover_reply done = reply.recover_reply;
        code = wait_for_epoch(&given->client, done.next_epoch);
        if (code == EXIT_OK) {
            print_done(given, &done);
        }
    }
    return code;
}

static int confirm_and_tell(struct hm_given *given, struct hm_message *request, bool *now,
                            const char *outcome, const char *done)
{
    struct hm_message reply;
    int code = confirm_and_ask(given, request, now, HM_MSG_answer, &reply);
    if (code == EXIT_OK && given->options.json) {
        hm_json_print(json_pack("{s:b}", outcome, true));
    } else if (code == EXIT_OK) {
        printf("%s; `hivemind status` tells when it is ready\n", done);
    }
    return code;
}

static int run_rejoin(struct hm_given *given)
{
    struct hm_message request = HM_MSG(rejoin);
    return confirm_and_tell(given, &request, &request.rejoin.now, "rejoins",
                            "it starts anew and joins");
}

static int run_found(struct hm_given *given)
{
    struct hm_message request = HM_MSG(found);
    return confirm_and_tell(given, &request, &request.found.now, "founds", "it founds a cluster");
}

const struct hm_command hm_command_control_recover = {
    .name = "recover",
    .help = "go on with this node after a majority is lost for good",
    .doc = "Go on with this control node alone, in a new epoch, after a majority of the control "
           "plane is lost for good. This node keeps its whole log. The other control nodes are "
           "fenced: they serve nothing until `hivemind control rejoin` is run there.\vRun the "
           "command on one node only: the survivor whose log is the longest (`hivemind control "
           "status --local` on each). Entries that were committed without this node are lost.",
    .options = options,
    .run = run_recover,
};

const struct hm_command hm_command_control_rejoin = {
    .name = "rejoin",
    .help = "join again with a fenced control node",
    .doc = "Let a fenced control node join again. A control node is fenced when the control plane "
           "was recovered without it. Its control data is renamed, not deleted, and it starts anew "
           "under another id. A node that has a quorum is not fenced by messages of others. When "
           "`hivemind status` on it reports another control plane, this command gives up its own "
           "control plane for that one.",
    .options = options,
    .run = run_rejoin,
};

const struct hm_command hm_command_control_found = {
    .name = "bootstrap",
    .help = "bootstrap a cluster with this node alone",
    .doc =
        "Bootstrap a cluster with this control node alone, when the missing ones will never come. "
        "Control nodes bootstrap automatically as soon as a majority of those under join: "
        "is there. Until then `hivemind status` names the missing nodes, and what they wait "
        "for.\vRun the command on one node only. Other control nodes without a cluster join it.",
    .options = options,
    .run = run_found,
};
