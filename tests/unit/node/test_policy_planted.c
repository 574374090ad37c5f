/* Mutation test of the policy matrix. Each row of the table is weakened, one column at a time, and
 * each check of the enforcement is disabled (sim/planted.txt). The matrix must notice. */
#include "tests/sim/plant.h"
#include "tests/unit/node/policy_matrix.h"
#include "tests/unit/test.h"

#include <stdio.h>
#include <sys/wait.h>
#include <unistd.h>

#define CONDITION_BITS 10u /* HM_IF_RELAY, the next bit, is an exception and not a restriction */

const char *hm_planted_bug;
static struct matrix matrix;

int set_up_all(void **)
{
    matrix_init(&matrix);
    return 0;
}

int tear_down_all(void **)
{
    matrix_fini(&matrix);
    return 0;
}

/* Runs the cells of one message in a child process, because an accepted message can corrupt the
 * node. `row` replaces the message's policy row; NULL leaves the table unchanged. A crash is not
 * counted as a detection. */
static bool is_noticed(enum hm_message_kind kind, const struct hm_policy *row, const char *bug)
{
    enum { UNNOTICED = 70, NOTICED };
    int status;
    fflush(NULL);
    pid_t child = fork();
    assert_true(child >= 0);
    if (child == 0) {
        if (row) {
            *(struct hm_policy *)hm_policy_of(kind) = *row; /* the planted table is writable */
        }
        hm_planted_bug = bug;
        _exit(matrix_check(&matrix, kind) ? UNNOTICED : NOTICED);
    }
    assert_int_equal(waitpid(child, &status, 0), child);
    return WIFEXITED(status) && WEXITSTATUS(status) == NOTICED;
}

/* Applies weakening `number` to the row. Returns false if there is no such weakening. */
static bool weaken_row(struct hm_policy *row, unsigned number)
{
    if (number < HM_SENDER_CLASS_COUNT) {
        row->senders |= HM_FROM(number);
        return true;
    }
    number -= HM_SENDER_CLASS_COUNT;
    if (number < CONDITION_BITS) {
        row->conditions &= ~(1u << number);
        return true;
    }
    switch (number - CONDITION_BITS) {
    case 0:
        row->transport = HM_OVER_ANY;
        return true;
    case 1:
        row->scope = HM_SCOPE_ANY;
        return true;
    case 2: /* the subject of a push also permits: see HM_IF_CONSUMER */
        row->subject = row->conditions & HM_IF_CONSUMER ? row->subject : NULL;
        return true;
    case 3:
        row->when_fenced = true;
        return true;
    case 4:
        row->receivers += row->receivers < HM_TO_IMPOSTOR;
        return true;
    default:
        return false;
    }
}

/* A weakening that another column of the row masks changes no cell, and is skipped. */
TEST(test_the_matrix_notices_every_weakened_row)
{
    size_t noticed = 0;
    size_t missed = 0;
    for (enum hm_message_kind kind = HM_MSG_NONE; (kind = hm_message_kind_after(kind));) {
        if (hm_message_class(kind) > HM_CLASS_REQUEST) {
            continue;
        }
        size_t before = noticed;
        assert_false(is_noticed(kind, NULL, NULL));
        struct hm_policy row = matrix.table[kind];
        for (unsigned number = 0; weaken_row(&row, number); number++, row = matrix.table[kind]) {
            if (!matrix_distinguishes(&matrix, kind, &row)) {
                continue;
            }
            if (is_noticed(kind, &row, NULL)) {
                noticed++;
            } else {
                print_message("not noticed: weakening %u of %s\n", number, hm_message_name(kind));
                missed++;
            }
        }
        assert_true(noticed > before);
    }
    print_message("%zu weakened rows noticed, %zu missed\n", noticed, missed);
    assert_int_equal(missed, 0);
}

TEST(test_the_matrix_notices_every_disabled_check)
{
    static const struct {
        const char *name;
        enum hm_message_kind kind;
    } bugs[] = {
        {"unsigned_stream_counts", HM_MSG_status_query},
        {"any_key_signs_for_any_id", HM_MSG_append},
        {"unbound_frame_with_any_id", HM_MSG_keepalive},
        {"own_id_counts", HM_MSG_ping},
        {"request_outside_submit", HM_MSG_request_leave},
        {"revoked_key_is_unknown", HM_MSG_push},
        {"reader_is_control", HM_MSG_root_key_request},
        {"host_is_reader", HM_MSG_records_pull},
        {"suspicion_crosses_generations", HM_MSG_suspect},
        {"host_reports_members", HM_MSG_feed_event},
        {"any_member_votes", HM_MSG_vote_request},
        {"submit_for_another", HM_MSG_submit},
        {"join_for_another", HM_MSG_join},
        {"join_without_probe", HM_MSG_request_join},
        {"writes_records_of_any_role", HM_MSG_request_write},
        {"host_runs_commands", HM_MSG_log_delete},
        {"state_feed_goes_to_hosts", HM_MSG_feed_range},
        {"impostor_receives", HM_MSG_records_page},
        {"revoked_key_receives", HM_MSG_push},
    };
    HM_EACH(bugs, HM_COUNT(bugs), bug) {
        if (!is_noticed(bug->kind, NULL, bug->name)) {
            fail_msg("not noticed: %s", bug->name);
        }
    }
}
