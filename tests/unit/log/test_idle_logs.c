/* Tests logs that are closed and reopened while their process runs. They must not lose entries
 * or votes, and must not block other logs. */
#include "tests/unit/log/log_process.h"

static void resume(struct process *process, uint32_t log)
{
    struct hm_participant_config config = {0};
    (void)use_log(process, log, &config);
    process->lists[log % 2].text[0] = 0;
    assert_true(hm_logs_is_idle(process->logs, log));
    assert_int_equal(hm_logs_resume(process->logs, process->now, &config), HM_OK);
    assert_false(hm_logs_is_idle(process->logs, log));
}

/* Regardless of which writes were in flight, each entry is applied once and in order, both now
 * and after a restart. */
TEST(test_a_reopened_log_applies_each_entry_once)
{
    struct process process = {0};
    struct hm_participant_config config = {.raft.log = 1};
    start(&process);
    assert_int_equal(hm_logs_resume(process.logs, process.now, &config), HM_NOT_FOUND);
    for (char text[] = "a"; *text < 'i'; ++*text) {
        assert_int_equal(propose(&process, 1, 9, (uint64_t)(*text - 'a') + 1, text, 0), HM_OK);
        process.disk_works = *text % 4 > 1; /* otherwise the write is lost or delayed */
        if (*text % 2) {
            pump(&process);
        }
        assert_int_equal(hm_logs_close(process.logs, process.now, 1), HM_OK);
        assert_null(hm_logs_find(process.logs, 1));
        if (*text % 3 == 0) {
            resume(&process, 1);
            assert_int_equal(hm_logs_close(process.logs, process.now, 1), HM_OK);
        }
        resume(&process, 1);
        process.disk_works = true;
        pump(&process);
        hm_logs_tick(process.logs, process.now += 1000);
        pump(&process);
        assert_int_equal(hm_raft_role(hm_participant_raft(hm_logs_find(process.logs, 1))),
                         HM_RAFT_LEADER);
        /* A client that got no reply retries. */
        assert_int_equal(propose(&process, 1, 9, (uint64_t)(*text - 'a') + 1, text, 0), HM_OK);
        pump(&process);
    }
    assert_string_equal(process.lists[1].text, "a b c d e f g h ");
    stop(&process);
    start(&process);
    assert_string_equal(process.lists[1].text, "a b c d e f g h ");
    end(&process);
}

/* A log may stay closed. It pins no journal segments, and loses no data. */
TEST(test_a_closed_log_does_not_block_the_journal)
{
    struct process process = {0};
    start(&process);
    for (int round = 0; round < 2; round++) {
        assert_int_equal(propose(&process, 1, 0, 0, round ? "late" : "soon", 0), HM_OK);
        process.disk_works = round == 0;
        pump(&process);
        assert_int_equal(hm_logs_close(process.logs, process.now, 1), HM_OK);
        process.disk_works = true;
        pump(&process);
        write_many(&process, 0, 1500);
        assert_true(hm_logs_journal_bytes(process.logs) <
                    (HM_LOGS_JOURNAL_BYTES / HM_JOURNAL_SEGMENT_BYTES + 4) * 4096);
        resume(&process, 1);
        pump(&process);
        hm_logs_tick(process.logs, process.now += 1000);
        pump(&process);
    }
    assert_string_equal(process.lists[1].text, "soon late ");
    for (int closed = 0; closed < 2; closed++) {
        if (closed) {
            assert_int_equal(propose(&process, 1, 0, 0, "end", 0), HM_OK);
            pump(&process);
            assert_int_equal(hm_logs_close(process.logs, process.now, 1), HM_OK);
        }
        write_many(&process, 0, 1500);
        assert_true(hm_logs_journal_bytes(process.logs) <
                    (HM_LOGS_JOURNAL_BYTES / HM_JOURNAL_SEGMENT_BYTES + 4) * 4096);
    }
    stop(&process);
    start(&process);
    assert_string_equal(process.lists[1].text, "soon late end ");
    end(&process);
}

/* What log 3 has sent to its two other voters. */
struct promises {
    size_t votes;    /* votes granted */
    size_t refusals; /* votes denied */
    uint64_t match;  /* the match index that it reports */
};

static void take_promises(struct process *process, struct promises *out)
{
    struct hm_log_effect effect;
    *out = (struct promises){0};
    while (hm_logs_output(process->logs, process->now, &effect)) {
        struct hm_arena arena = {0};
        struct hm_message message = {0};
        if (effect.kind == HM_LOG_SEND) {
            assert_int_equal(hm_message_decode_first(effect.message, &arena, &message), HM_OK);
        }
        if (message.kind == HM_MSG_vote_reply) {
            out->votes += message.vote_reply.granted;
            out->refusals += !message.vote_reply.granted;
        } else if (message.kind == HM_MSG_append_reply && message.append_reply.accepted) {
            out->match = message.append_reply.match;
        }
        hm_arena_fini(&arena);
    }
}

static void deliver_message(struct process *process, const struct hm_peer *from,
                            struct hm_message message)
{
    assert_int_equal(hm_logs_input(process->logs, process->now, from, &message), HM_OK);
}

static void request_vote(struct process *process, const struct hm_peer *from)
{
    deliver_message(process, from,
                    (struct hm_message){
                        .kind = HM_MSG_vote_request,
                        .vote_request = {.log = 3, .term = 5, .last_index = 9, .last_term = 4}});
}

static void write_batch(struct process *process, const struct hm_journal_batch *batch)
{
    for (size_t i = 0; i < batch->count; i++) {
        do_op(process, &batch->ops[i]);
    }
    hm_logs_disk_done(process->logs, process->now, HM_OK);
}

/* Opens log 3, and returns one of its other voters. */
static struct hm_peer open_shared_log(struct process *process)
{
    struct hm_voter voters[] = {{.id = {{1}}, .voting = true},
                                {.id = {{2}}, .voting = true},
                                {.id = {{3}}, .voting = true}};
    struct hm_participant_config config = {0};
    (void)use_log(process, 3, &config);
    struct hm_participant *log = hm_logs_open(process->logs, process->now, &config);
    assert_int_equal(hm_raft_bootstrap_with(hm_participant_raft(log), process->now, 0, voters, 3),
                     HM_OK);
    pump(process);
    return (struct hm_peer){.id = voters[1].id};
}

/* Appends up to four entries after `prev`. Entry 1 has term 1, and the others have term 5. */
static void append_noops(struct process *process, const struct hm_peer *from, uint64_t prev,
                         uint32_t count, uint64_t commit)
{
    struct hm_entry noops[4] = {{.term = 5}, {.term = 5}, {.term = 5}, {.term = 5}};
    deliver_message(process, from,
                    (struct hm_message){.kind = HM_MSG_append,
                                        .append = {.log = 3,
                                                   .term = 5,
                                                   .prev_index = prev,
                                                   .prev_term = prev > 1 ? 5 : 1,
                                                   .commit = commit,
                                                   .round = 1,
                                                   .entries = noops,
                                                   .entries_count = count}});
}

/* Closes and reopens the log at one of three moments: before the journal has the promised data,
 * while the data is queued, or while it is being written. In the last case, the write is stored
 * in `batch`. */
static bool close_and_resume(struct process *process, int moment, struct hm_journal_batch *batch)
{
    struct promises reported;
    if (moment > 0) {
        take_promises(process, &reported);
        assert_int_equal(reported.votes + reported.match, 0);
    }
    bool is_out = moment > 1 && hm_logs_disk_output(process->logs, batch);
    assert_int_equal(is_out, moment > 1);
    assert_int_equal(hm_logs_close(process->logs, process->now, 3), HM_OK);
    resume(process, 3);
    return is_out;
}

/* No vote or acknowledgement is sent before the data that it relies on is durable. */
static void write_all(struct process *process, bool is_out, struct hm_journal_batch *batch,
                      struct promises *reported)
{
    take_promises(process, reported);
    assert_int_equal(reported->votes + reported->match, 0);
    for (; is_out || hm_logs_disk_output(process->logs, batch); is_out = false) {
        take_promises(process, reported);
        assert_int_equal(reported->votes + reported->match, 0);
        write_batch(process, batch);
    }
    take_promises(process, reported);
}

TEST(test_a_closed_log_keeps_its_promises)
{
    for (int moment = 0; moment < 3; moment++) {
        struct process process = {0};
        struct promises reported;
        struct hm_journal_batch batch;
        struct hm_peer other = {.id = {{3}}};
        start(&process);
        struct hm_peer leader = open_shared_log(&process);
        request_vote(&process, &leader);
        bool is_out = close_and_resume(&process, moment, &batch);
        request_vote(&process, &other);
        take_promises(&process, &reported);
        assert_int_equal(reported.votes, 0);
        assert_int_equal(reported.refusals, 1); /* it has voted in this term */
        request_vote(&process, &leader);
        write_all(&process, is_out, &batch, &reported);
        assert_int_equal(reported.votes, 1);

        append_noops(&process, &leader, 1, 2, 0);
        is_out = close_and_resume(&process, moment, &batch);
        append_noops(&process, &leader, 3, 0, 0);
        write_all(&process, is_out, &batch, &reported);
        assert_int_equal(reported.match, 3);
        stop(&process);
        start(&process);
        const struct hm_raft *raft = hm_participant_raft(hm_logs_find(process.logs, 3));
        assert_int_equal(hm_raft_last_index(raft), 3);
        assert_int_equal(hm_raft_term(raft), 5);
        end(&process);
    }
}

/* A follower may have applied entries that are not on its disk yet. The snapshot covers them. */
TEST(test_a_closed_log_may_be_ahead_of_its_disk)
{
    struct process process = {0};
    struct promises reported;
    struct hm_peer leader;
    start(&process);
    leader = open_shared_log(&process);
    append_noops(&process, &leader, 1, 2, 0);
    take_promises(&process, &reported);
    append_noops(&process, &leader, 3, 2, 5);
    take_promises(&process, &reported);
    assert_int_equal(hm_participant_applied(hm_logs_find(process.logs, 3)), 5);
    assert_int_equal(hm_logs_close(process.logs, process.now, 3), HM_OK);
    resume(&process, 3);
    append_noops(&process, &leader, 5, 1, 5);
    pump(&process);
    stop(&process);
    start(&process);
    assert_int_equal(hm_raft_last_index(hm_participant_raft(hm_logs_find(process.logs, 3))), 6);
    end(&process);
}

/* Sends the state of log 1 to log 3, as a snapshot from its leader. */
static void send_snapshot(struct process *process, const struct hm_peer *from)
{
    struct hm_buf taken = {0};
    struct hm_buf sent = {0};
    struct hm_arena arena = {0};
    struct hm_message message;
    struct hm_participant *source = hm_logs_find(process->logs, 1);
    assert_int_equal(hm_participant_snapshot(source, &taken), HM_OK);
    assert_int_equal(
        hm_message_decode_only(hm_buf_view(&taken), HM_MSG_log_snapshot, &arena, &message), HM_OK);
    message.log_snapshot.log = 3;
    message.log_snapshot.last_index = 9;
    message.log_snapshot.last_term = 4;
    hm_message_encode(&sent, &message);
    deliver_message(process, from,
                    (struct hm_message){.kind = HM_MSG_snapshot_chunk,
                                        .snapshot_chunk = {.log = 3,
                                                           .term = 5,
                                                           .last_index = 9,
                                                           .last_term = 4,
                                                           .total = sent.size,
                                                           .data = hm_buf_view(&sent),
                                                           .round = 1}});
    hm_arena_fini(&arena);
    hm_buf_fini(&taken);
    hm_buf_fini(&sent);
}

TEST(test_a_log_can_be_closed_while_it_receives_a_snapshot)
{
    for (int moment = 0; moment < 3; moment++) {
        struct process process = {0};
        struct hm_journal_batch batch;
        start(&process);
        assert_int_equal(propose(&process, 1, 0, 0, "from afar", 0), HM_OK);
        pump(&process);
        struct hm_peer leader = open_shared_log(&process);
        send_snapshot(&process, &leader);
        if (close_and_resume(&process, moment, &batch)) {
            write_batch(&process, &batch);
        }
        for (int round = 0; round < 2; round++) {
            pump(&process);
            assert_string_equal(process.lists[1].text, "from afar ");
            struct hm_participant *log = hm_logs_find(process.logs, 3);
            assert_true(hm_participant_applied(log) >= 9);
            stop(&process);
            process.useless = 1; /* whose list it shares */
            start(&process);
        }
        end(&process);
    }
}

/* The error is reported only to the caller that opens the log, and other logs are unaffected. */
TEST(test_an_inconsistent_log_stays_closed)
{
    struct process process = {.useless = 3};
    struct hm_participant_config config = {0};
    struct hm_journal_batch batch;
    struct hm_entry entry = {.term = 7}; /* a term that the log has never seen */
    struct hm_message append = {
        .kind = HM_MSG_log_append,
        .log_append = {.log = 3, .first_index = 1, .entries = &entry, .entries_count = 1}};
    struct hm_journal *journal =
        hm_journal_new(&(struct hm_journal_config){.owner = {{1}}, .segment_bytes = 4096});
    hm_journal_write(journal, &append, 1);
    assert_true(hm_journal_output(journal, &batch));
    for (size_t i = 0; i < batch.count; i++) {
        do_op(&process, &batch.ops[i]);
    }
    hm_journal_free(journal);
    start(&process);
    (void)use_log(&process, 3, &config);
    for (int times = 0; times < 2; times++) {
        assert_int_equal(hm_logs_resume(process.logs, process.now, &config), HM_DAMAGED);
        assert_null(hm_logs_find(process.logs, 3));
    }
    (void)use_log(&process, 0, &config);
    assert_non_null(hm_logs_open(process.logs, process.now, &config));
    pump(&process);
    end(&process);
}
