/* Tests log participants: each request is applied once and gets a reply, snapshots are complete,
 * and several logs can share one journal. */
#include "tests/unit/log/log_process.h"

#define HOUR_MS 3600000u /* how long an idle session is remembered */

/* ---- tests ---- */

TEST(test_a_request_in_flight_is_not_proposed_again)
{
    struct process process = {0};
    start(&process);
    const struct hm_raft *raft = hm_participant_raft(hm_logs_find(process.logs, 0));
    process.disk_works = false;
    uint64_t before = hm_raft_last_index(raft);
    assert_int_equal(propose(&process, 0, 9, 1, "a", 11), HM_OK);
    assert_int_equal(propose(&process, 0, 9, 2, "b", 12), HM_OK);
    assert_int_equal(propose(&process, 0, 9, 1, "a", 13), HM_OK);
    pump(&process);
    assert_int_equal(process.answer_count, 0);
    assert_int_equal(hm_raft_last_index(raft), before + 2);
    process.disk_works = true;
    pump(&process);
    assert_string_equal(process.lists[0].text, "a b ");
    assert_int_equal(process.answer_count, 3);
    for (size_t i = 0; i < 3; i++) {
        assert_int_equal(process.outcomes[i].status, HM_OK);
        assert_int_equal(process.outcomes[i].index, process.answers[i].token == 12 ? 2 : 1);
    }
    end(&process);
}

/* A retry after a lost reply gets the original result, even if that was a rejection. */
TEST(test_a_retry_gets_the_original_reply)
{
    struct process process = {.lists[0].odd_refused = true};
    start(&process);
    assert_int_equal(propose(&process, 0, 9, 1, "even", 1), HM_OK);
    pump(&process);
    assert_int_equal(propose(&process, 0, 9, 1, "even", 2), HM_OK);
    pump(&process);
    assert_int_equal(propose(&process, 0, 9, 2, "odd", 3), HM_OK);
    assert_int_equal(propose(&process, 0, 8, 0, "no session", 4), HM_OK);
    pump(&process);
    assert_int_equal(propose(&process, 0, 9, 2, "odd", 5), HM_OK);
    pump(&process);
    assert_int_equal(process.answer_count, 5);
    assert_int_equal(process.outcomes[1].index, 1);
    assert_int_equal(process.outcomes[1].status, HM_OK);
    assert_int_equal(process.outcomes[4].status, HM_CONFLICT);
    assert_int_equal(process.outcomes[4].index, process.outcomes[2].index);
    assert_string_equal(process.lists[0].text, "even no session ");
    end(&process);
}

TEST(test_sessions_are_in_the_snapshot)
{
    struct process process = {0};
    start(&process);
    assert_int_equal(propose(&process, 1, 9, 7, "once", 1), HM_OK);
    pump(&process);
    assert_int_equal(hm_participant_compact(hm_logs_find(process.logs, 1)), HM_OK);
    pump(&process);
    stop(&process);
    start(&process);
    assert_string_equal(process.lists[1].text, "once ");
    assert_int_equal(propose(&process, 1, 9, 7, "once", 2), HM_OK);
    assert_int_equal(propose(&process, 1, 9, 8, "twice", 3), HM_OK);
    pump(&process);
    assert_int_equal(process.outcomes[0].index, 1);
    assert_int_equal(process.outcomes[1].index, 2);
    assert_string_equal(process.lists[1].text, "once twice ");
    end(&process);
}

/* One sync makes both logs durable. Neither commits before the sync, and each recovers its own
 * entries. */
TEST(test_logs_share_a_journal)
{
    struct process process = {0};
    start(&process);
    process.disk_works = false;
    for (uint32_t i = 0; i < 20; i++) {
        char text[8];
        snprintf(text, sizeof text, "%u", i);
        assert_int_equal(propose(&process, i % 2, 0, 0, text, i < 2 ? i + 1 : 0), HM_OK);
    }
    pump(&process);
    assert_int_equal(process.answer_count, 0);
    assert_string_equal(process.lists[0].text, "");
    size_t syncs = process.syncs;
    process.disk_works = true;
    pump(&process);
    assert_int_equal(process.syncs, syncs + 1);
    assert_int_equal(process.answer_count, 2);
    assert_string_equal(process.lists[0].text, "0 2 4 6 8 10 12 14 16 18 ");
    assert_string_equal(process.lists[1].text, "1 3 5 7 9 11 13 15 17 19 ");
    stop(&process);
    start(&process);
    assert_string_equal(process.lists[0].text, "0 2 4 6 8 10 12 14 16 18 ");
    assert_string_equal(process.lists[1].text, "1 3 5 7 9 11 13 15 17 19 ");
    assert_int_equal(hm_participant_replica(hm_logs_find(process.logs, 1))->index, 10);
    end(&process);
}

/* A leader whose disk fails abandons its unwritten requests and reports them as failed. The logs
 * recover afterward. */
TEST(test_a_disk_failure_fails_the_unwritten_requests)
{
    struct process process = {0};
    struct hm_journal_batch batch;
    start(&process);
    assert_int_equal(propose(&process, 0, 9, 1, "a", 1), HM_OK);
    take_effects(&process);
    assert_true(hm_logs_disk_output(process.logs, &batch));
    hm_logs_disk_done(process.logs, process.now, HM_NO_SPACE);
    assert_true(hm_logs_disk_failed(process.logs));
    take_effects(&process);
    assert_int_equal(process.answer_count, 1);
    assert_int_equal(process.outcomes[0].status, HM_NOT_LEADER);
    assert_int_equal(propose(&process, 1, 9, 1, "b", 2), HM_NOT_LEADER);
    hm_logs_disk_retry(process.logs);
    pump(&process);
    hm_logs_tick(process.logs, process.now += 1000);
    pump(&process);
    assert_false(hm_logs_disk_failed(process.logs));
    assert_int_equal(propose(&process, 0, 9, 1, "a", 3), HM_OK);
    assert_int_equal(propose(&process, 1, 9, 1, "b", 4), HM_OK);
    pump(&process);
    assert_string_equal(process.lists[0].text, "a ");
    assert_string_equal(process.lists[1].text, "b ");
    end(&process);
}

/* A voter's clock was briefly a day ahead. The log time must keep advancing instead of waiting
 * for the clocks, or data with a one-day lifetime would stay for two days. */
TEST(test_log_time_continues_when_it_is_ahead)
{
    static const uint64_t noon = 1800000000000, day = 24 * 3600 * 1000;
    struct process process = {.is_slow = true};
    start(&process);
    struct hm_participant *participant = hm_logs_find(process.logs, 0);
    hm_logs_set_wall(process.logs, process.now, noon + day);
    assert_int_equal(propose(&process, 0, 0, 0, "a", 1), HM_OK);
    pump(&process);
    assert_true(hm_participant_replica(participant)->time_ms >= noon + day);
    uint64_t ahead = hm_participant_time(participant, process.now);
    hm_logs_set_wall(process.logs, process.now, noon);
    assert_true(hm_participant_time(participant, process.now) == ahead);
    assert_true(hm_participant_time(participant, process.now + 8000) == ahead + 7000);
    /* The clocks catch up. */
    hm_ms later = process.now + 8 * day + 8000;
    assert_true(hm_participant_time(participant, later) == noon + 8 * day + 8000);
    end(&process);
}

TEST(test_reads_are_answered_after_preceding_writes)
{
    struct process process = {0};
    start(&process);
    assert_int_equal(propose(&process, 0, 9, 1, "a", 1), HM_OK);
    pump(&process);
    assert_int_equal(hm_participant_read(hm_logs_find(process.logs, 0), process.now, 2), HM_OK);
    pump(&process);
    assert_int_equal(process.answer_count, 2);
    assert_int_equal(process.answers[1].token, 2);
    assert_int_equal(process.outcomes[1].status, HM_OK);
    assert_int_equal(process.outcomes[1].index, 1);
    end(&process);
}

static void apply_at(struct hm_replica *replica, uint64_t time_ms, uint64_t seq,
                     struct hm_outcome *out)
{
    struct hm_log_request request = {
        .session = {{9}}, .seq = seq, .time_ms = time_ms, .request = hm_bytes_of_text("x")};
    hm_replica_apply(replica, &request, 0, out);
}

TEST(test_log_time_never_regresses_and_forgets_idle_writers)
{
    struct list list = {0};
    struct hm_replica replica;
    struct hm_outcome out;
    hm_replica_init(&replica, &list_machine, &list);
    apply_at(&replica, 5000, 1, &out);
    apply_at(&replica, 4000, 2, &out);
    assert_int_equal(replica.time_ms, 5000);
    apply_at(&replica, 5000 + HOUR_MS, 2, &out);
    assert_int_equal(replica.index, 2);
    assert_int_equal(replica.sessions.count, 1);
    /* A sequence number below the window cannot be deduplicated, so it is never applied. */
    apply_at(&replica, 5000 + HOUR_MS, 70, &out);
    apply_at(&replica, 5000 + HOUR_MS, 6, &out);
    assert_int_equal(out.status, HM_SESSION_EXPIRED);
    apply_at(&replica, 5000 + HOUR_MS, 7, &out);
    assert_int_equal(out.status, HM_OK);
    assert_int_equal(replica.index, 4);
    hm_replica_fini(&replica);
}

/* ---- a log that is a list ---- */

static struct hm_id session_of(uint64_t made_ms, uint8_t number)
{
    struct hm_id id = {{0}};
    for (size_t i = 0; i < 6; i++) {
        id.bytes[i] = (uint8_t)(made_ms >> (40 - 8 * i));
    }
    id.bytes[15] = number;
    return id;
}

static struct hm_outcome append(struct hm_replica *replica, uint64_t time_ms, struct hm_id session,
                                uint64_t seq, const char *text)
{
    struct hm_outcome out;
    struct hm_log_request request = {
        .session = session, .seq = seq, .time_ms = time_ms, .request = hm_bytes_of_text(text)};
    hm_replica_apply(replica, &request, 0, &out);
    return out;
}

static void assert_retained(const struct hm_replica *replica, uint64_t index, const char *text)
{
    struct hm_log_item item;
    assert_true(hm_retained_find(&replica->retained, index, &item));
    assert_int_equal(item.index, index);
    assert_true(hm_bytes_equal(item.data, hm_bytes_of_text(text)));
}

static void assert_not_retained(const struct hm_replica *replica, uint64_t index)
{
    struct hm_log_item item;
    assert_false(hm_retained_find(&replica->retained, index, &item));
}

TEST(test_a_list_retains_its_newest_entries_in_a_snapshot)
{
    struct hm_replica replica;
    struct hm_replica copy;
    struct hm_buf snapshot = {0};
    hm_replica_init(&replica, &hm_list_machine, NULL);
    hm_replica_init(&copy, &hm_list_machine, NULL);
    hm_retained_limit(&replica.retained, (struct hm_log_retention){3, 100});
    const char *const texts[] = {"one", "two", "three", "four", "five"};
    for (size_t i = 0; i < 5; i++) {
        assert_int_equal(append(&replica, 1000, (struct hm_id){{0}}, 0, texts[i]).index, i + 1);
    }
    assert_not_retained(&replica, 2);
    assert_not_retained(&replica, 6);
    assert_retained(&replica, 3, "three");
    hm_replica_snapshot(&replica, true, &snapshot);
    assert_int_equal(hm_replica_install(&copy, hm_buf_view(&snapshot)), HM_OK);
    assert_retained(&copy, 3, "three");
    assert_retained(&copy, 5, "five");
    assert_int_equal(append(&copy, 1000, (struct hm_id){{0}}, 0, "six").index, 6);
    assert_not_retained(&copy, 3);
    /* The byte limit also applies, but the newest entry is retained regardless of its size. */
    hm_retained_limit(&copy.retained, (struct hm_log_retention){3, 7});
    assert_not_retained(&copy, 4);
    hm_retained_limit(&copy.retained, (struct hm_log_retention){3, 1});
    assert_retained(&copy, 6, "six");
    assert_int_equal(hm_retained_count(&copy.retained), 1);
    snapshot.size--;
    assert_int_equal(hm_replica_install(&copy, hm_buf_view(&snapshot)), HM_BAD_BYTES);
    assert_retained(&copy, 6, "six");
    hm_buf_fini(&snapshot);
    hm_replica_fini(&replica);
    hm_replica_fini(&copy);
}

TEST(test_a_retry_out_of_order_learns_its_index)
{
    struct hm_replica replica;
    struct hm_id session = session_of(1000000, 1);
    hm_replica_init(&replica, &hm_list_machine, NULL);
    hm_retained_limit(&replica.retained, (struct hm_log_retention){2, 100});
    for (uint64_t seq = 1; seq <= 3; seq++) {
        assert_int_equal(append(&replica, 1000000, session, seq, "x").index, seq);
    }
    assert_int_equal(append(&replica, 1000000, session, 2, "x").index, 2);
    /* The entry is no longer retained, so the retry succeeds without an index. */
    struct hm_outcome out = append(&replica, 1000000, session, 1, "x");
    assert_int_equal(out.status, HM_OK);
    assert_int_equal(out.index, 0);
    assert_int_equal(replica.index, 3);
    hm_replica_fini(&replica);
}

/* A session that returns after it expired is not treated as new, regardless of its clock. */
TEST(test_an_old_session_never_writes_again)
{
    const uint64_t start = 100u * HOUR_MS;
    const uint64_t minute = 60000;
    struct hm_replica replica;
    hm_replica_init(&replica, &hm_list_machine, NULL);
    /* Minutes by which the writer's clock is ahead. */
    for (uint64_t ahead = 0; ahead <= 10; ahead++) {
        struct hm_id session = session_of(start + ahead * minute, (uint8_t)ahead);
        assert_int_equal(append(&replica, start, session, 1, "x").status, HM_OK);
    }
    uint64_t length = replica.index;
    assert_int_equal(append(&replica, start, session_of(start + 11 * minute, 1), 1, "x").status,
                     HM_SESSION_EXPIRED);
    assert_int_equal(append(&replica, start, session_of(start - 50 * minute, 1), 1, "x").status,
                     HM_SESSION_EXPIRED);
    for (uint64_t later = 1; later < 180; later++) {
        for (uint64_t ahead = 0; ahead <= 10; ahead++) {
            struct hm_id session = session_of(start + ahead * minute, (uint8_t)ahead);
            enum hm_status status =
                append(&replica, start + later * minute, session, 1, "x").status;
            /* A retry counts as use, so the session is remembered for as long as it retries. */
            assert_int_equal(status, HM_OK);
        }
    }
    assert_int_equal(replica.index, length);
    uint64_t end = start + 179 * minute + HOUR_MS + 1;
    for (uint64_t ahead = 0; ahead <= 10; ahead++) {
        struct hm_id session = session_of(start + ahead * minute, (uint8_t)ahead);
        assert_int_equal(append(&replica, end, session, 1, "x").status, HM_SESSION_EXPIRED);
    }
    hm_replica_fini(&replica);
    /* The same without intermediate retries, for each minute around the expiry. */
    for (uint64_t later = 59; later < 80; later++) {
        hm_replica_init(&replica, &hm_list_machine, NULL);
        struct hm_id session = session_of(start + 10 * minute, 1);
        (void)append(&replica, start, session, 1, "x");
        (void)append(&replica, start + later * minute, session, 1, "x");
        assert_int_equal(replica.index, 1);
        hm_replica_fini(&replica);
    }
}

/* 10,000 appending nodes each start a session every 20 minutes, and each session lasts an hour. */
TEST(test_the_session_limit_suffices_for_a_large_cluster)
{
    struct hm_replica replica;
    struct hm_replica copy;
    struct hm_buf snapshot = {0};
    const uint64_t start = 100u * HOUR_MS;
    hm_replica_init(&replica, &hm_list_machine, NULL);
    hm_replica_init(&copy, &hm_list_machine, NULL);
    for (uint64_t i = 0; i < 40000; i++) {
        assert_int_equal(append(&replica, start, session_of(start + i, 1), 1, "x").status, HM_OK);
    }
    for (uint64_t i = 40000; i < HM_SESSIONS_MAX; i++) {
        assert_int_equal(append(&replica, start, session_of(start + i, 1), 1, "x").status, HM_OK);
    }
    assert_int_equal(append(&replica, start, session_of(start, 2), 1, "x").status, HM_FULL);
    hm_replica_snapshot(&replica, true, &snapshot);
    assert_int_equal(hm_replica_install(&copy, hm_buf_view(&snapshot)), HM_OK);
    assert_int_equal(copy.sessions.count, HM_SESSIONS_MAX);
    hm_buf_fini(&snapshot);
    hm_replica_fini(&replica);
    hm_replica_fini(&copy);
}

static size_t count_snapshots(struct process *process)
{
    size_t count = 0;
    for (size_t i = 0; i < process->file_count; i++) {
        count += strncmp(process->files[i].name, "snapshot-", 9) == 0;
    }
    return count;
}

/* A forgotten log's segments and snapshot are removed, and a restart finds no trace of the log. */
TEST(test_a_forgotten_log_releases_its_space)
{
    struct process process = {0};
    start(&process);
    char text[201];
    memset(text, 'x', sizeof text - 1);
    text[sizeof text - 1] = 0;
    for (uint32_t i = 0; i < 60; i++) {
        assert_int_equal(propose(&process, 1, 0, 0, text, 0), HM_OK);
        pump(&process);
        memset(process.lists[1].text, 0, sizeof process.lists[1].text);
    }
    assert_int_equal(hm_participant_compact(hm_logs_find(process.logs, 1)), HM_OK);
    pump(&process);
    assert_int_equal(count_snapshots(&process), 1);
    for (uint32_t i = 0; i < 30; i++) {
        assert_int_equal(propose(&process, 1, 0, 0, text, 0), HM_OK);
        pump(&process);
        memset(process.lists[1].text, 0, sizeof process.lists[1].text);
    }
    assert_int_equal(propose(&process, 0, 0, 0, "stays", 0), HM_OK);
    assert_int_equal(propose(&process, 1, 0, 0, "goes", 0), HM_OK);
    hm_logs_forget(process.logs, 1);
    pump(&process);
    assert_null(hm_logs_find(process.logs, 1));
    assert_int_equal(count_snapshots(&process), 0);
    for (int round = 0; round < 2; round++) {
        stop(&process);
        start(&process);
        assert_null(hm_logs_find(process.logs, 1));
        assert_string_equal(process.lists[0].text, "stays ");
        pump(&process);
    }
    /* Log 0 alone decides which segments stay. */
    assert_int_equal(hm_participant_compact(hm_logs_find(process.logs, 0)), HM_OK);
    for (uint32_t i = 0; i < 40; i++) {
        assert_int_equal(propose(&process, 0, 0, 0, text, 0), HM_OK);
        pump(&process);
        memset(process.lists[0].text, 0, sizeof process.lists[0].text);
        assert_int_equal(hm_participant_compact(hm_logs_find(process.logs, 0)), HM_OK);
        pump(&process);
    }
    assert_true(hm_logs_journal_bytes(process.logs) <= 3 * 4096);
    assert_true(process.file_count > 5); /* kept in reserve until they prove unnecessary */
    for (int i = 0; i < 3; i++) {
        hm_logs_tick(process.logs, process.now += 60000);
        pump(&process);
    }
    assert_true(process.file_count <= 5);
    end(&process);
}

/* A log that the process does not open pins no segments, and is intact when it is opened later. */
TEST(test_an_unused_log_does_not_block_the_journal)
{
    struct process process = {0};
    start(&process);
    write_many(&process, 0, 20); /* so that what follows is in several segments */
    for (int i = 0; i < 3; i++) {
        assert_int_equal(propose(&process, 1, 0, 0, "promised", 0), HM_OK);
        pump(&process);
        write_many(&process, 0, 20);
    }
    uint64_t term = hm_raft_term(hm_participant_raft(hm_logs_find(process.logs, 1)));
    for (int round = 0; round < 2; round++) {
        stop(&process);
        process.useless = 1;
        start(&process);
        assert_null(hm_logs_find(process.logs, 1));
        write_many(&process, 0, 1500);
        assert_true(hm_logs_journal_bytes(process.logs) <
                    (HM_LOGS_JOURNAL_BYTES / HM_JOURNAL_SEGMENT_BYTES + 4) * 4096);
    }
    stop(&process);
    process.useless = 0;
    start(&process);
    assert_string_equal(process.lists[1].text, "promised promised promised ");
    assert_true(hm_raft_term(hm_participant_raft(hm_logs_find(process.logs, 1))) > term);
    end(&process);
}

/* Checks that entries `first` to `last` are retained, each with its own text and time. */
static void assert_keeps(struct process *process, uint64_t first, uint64_t last)
{
    char text[64];
    struct hm_log_item item;
    const struct hm_replica *replica = hm_participant_replica(hm_logs_find(process->logs, 1));
    assert_int_equal(hm_replica_oldest(replica), first);
    assert_int_equal(replica->index, last);
    for (uint64_t i = first; i <= last; i++) {
        snprintf(text, sizeof text, "entry %llu", (unsigned long long)i);
        assert_true(hm_retained_find(&replica->retained, i, &item));
        assert_int_equal(item.index, i);
        assert_true(hm_bytes_equal(item.data, hm_bytes_of_text(text)));
    }
}

static void append_entries(struct process *process, uint64_t first, uint64_t last)
{
    char text[64];
    for (uint64_t i = first; i <= last; i++) {
        snprintf(text, sizeof text, "entry %llu", (unsigned long long)i);
        assert_int_equal(propose(process, 1, 0, 0, text, 0), HM_OK);
        if (i % 50 == 0 || i == last) {
            pump(process);
        }
    }
}

static void restart(struct process *process)
{
    stop(process);
    start(process);
}

/* Retains more entries than Raft keeps for lagging followers. Raft's log does not grow: the
 * older entries are packed, and are reloaded from disk. */
TEST(test_retained_entries_survive_snapshots_and_restarts)
{
    struct process process = {.keep = {2000, 1u << 20}};
    start(&process);
    struct hm_participant *log = hm_logs_find(process.logs, 1);
    for (uint64_t i = 500; i <= 5000; i += 500) {
        append_entries(&process, i - 499, i);
        hm_participant_shorten(log);
        pump(&process);
        assert_keeps(&process, i > 2000 ? i - 1999 : 1, i);
    }
    uint64_t index = hm_raft_snapshot_index(hm_participant_raft(log));
    assert_true(index >= 2500 && index <= 3010);
    struct hm_bytes body;
    uint64_t last = hm_raft_last_index(hm_participant_raft(log));
    assert_true(hm_raft_body(hm_participant_raft(log), last - 15, &body));
    assert_false(hm_raft_body(hm_participant_raft(log), last - 40, &body));
    restart(&process);
    assert_keeps(&process, 3001, 5000);
    log = hm_logs_find(process.logs, 1);
    assert_int_equal(hm_participant_compact(log), HM_OK);
    pump(&process);
    assert_keeps(&process, 3001, 5000);
    append_entries(&process, 5001, 5600);
    hm_participant_shorten(log);
    pump(&process);
    assert_keeps(&process, 3601, 5600); /* packed entries, then entries in Raft's log */
    restart(&process);
    assert_keeps(&process, 3601, 5600);
    append_entries(&process, 5601, 8000);
    assert_keeps(&process, 6001, 8000);
    end(&process);
}

/* Log 0 has a few entries in the first segment, which would otherwise pin that segment and all
 * later segments forever. */
TEST(test_an_idle_log_releases_the_journal)
{
    struct process process = {.keep = {100, 1u << 20}};
    start(&process);
    assert_int_equal(propose(&process, 0, 0, 0, "quiet", 0), HM_OK);
    pump(&process);
    for (uint64_t i = 100; i <= 6000; i += 100) {
        append_entries(&process, i - 99, i);
        hm_participant_shorten(hm_logs_find(process.logs, 1));
        pump(&process);
        assert_true(hm_logs_journal_bytes(process.logs) <= 20 * 4096 + 2 * 100 * 100);
    }
    restart(&process);
    assert_string_equal(process.lists[0].text, "quiet ");
    assert_keeps(&process, 5901, 6000);
    end(&process);
}

/* Each session that is inserted in descending order moves all others in the table, and replay at
 * startup would repeat that work. */
TEST(test_a_log_is_compacted_after_much_work)
{
    struct process process = {.is_roomy = true, .keep = {100000, 1u << 20}};
    start(&process);
    struct hm_participant *log = hm_logs_find(process.logs, 1);
    uint32_t left = 20000;
    for (; left > 0 && hm_raft_snapshot_index(hm_participant_raft(log)) <= 1; left--) {
        struct hm_submission next = {.session = {{[6] = (uint8_t)(left >> 8), (uint8_t)left}},
                                     .seq = 1,
                                     .request = hm_bytes_of_text("x")};
        assert_int_equal(hm_participant_propose(log, process.now, &next), HM_OK);
        pump(&process);
        hm_participant_tick(log, process.now);
    }
    assert_in_range(left, 3000, 4000);
    end(&process);
}

/* Entries that arrive while a snapshot is written are not part of it, and are not lost. */
TEST(test_a_snapshot_is_written_in_pieces)
{
    struct process process = {.is_slow = true};
    start(&process);
    struct hm_participant *log = hm_logs_find(process.logs, 1);
    const struct hm_raft *raft = hm_participant_raft(log);
    for (size_t round = 0; round < 2; round++) {
        size_t pieces = strlen(process.lists[1].text) + 6;
        assert_int_equal(propose(&process, 1, 9, 2 * round + 1, "first", 0), HM_OK);
        pump(&process);
        uint64_t index = hm_participant_applied(log);
        uint64_t before = hm_raft_snapshot_index(raft);
        if (round == 0) {
            hm_participant_shorten(log);
        } else {
            hm_participant_compact_in_background(log);
        }
        assert_int_equal(propose(&process, 1, 9, 2 * round + 2, "later", 0), HM_OK);
        for (size_t i = 0; i < pieces; i++) {
            pump(&process);
            assert_int_equal(hm_raft_snapshot_index(raft), before);
            assert_true(hm_logs_deadline(process.logs) <= process.now + 1);
            hm_logs_tick(process.logs, ++process.now);
            hm_logs_tick(process.logs, process.now); /* a second tick writes no extra piece */
        }
        assert_int_equal(hm_raft_snapshot_index(raft), index);
        assert_true(hm_participant_applied(log) > index);
        assert_true(hm_logs_deadline(process.logs) > process.now + 1);
    }
    pump(&process);
    restart(&process);
    assert_string_equal(process.lists[1].text, "first later first later ");
    end(&process);
}

TEST(test_a_large_snapshot_is_stored_in_the_next_tick)
{
    struct process process = {.lists[1].padding = 2u << 20};
    start(&process);
    struct hm_participant *log = hm_logs_find(process.logs, 1);
    const struct hm_raft *raft = hm_participant_raft(log);
    assert_int_equal(propose(&process, 1, 9, 1, "first", 0), HM_OK);
    pump(&process);
    uint64_t index = hm_participant_applied(log);
    hm_participant_shorten(log);
    assert_int_equal(propose(&process, 1, 9, 2, "later", 0), HM_OK);
    pump(&process);
    assert_true(hm_raft_snapshot_index(raft) < index);
    assert_true(hm_logs_deadline(process.logs) <= process.now);
    hm_logs_tick(process.logs, process.now);
    assert_int_equal(hm_raft_snapshot_index(raft), index);
    pump(&process);
    stop(&process);
    process.lists[1].padding = 2u << 20;
    start(&process);
    assert_string_equal(process.lists[1].text, "first later ");
    end(&process);
}
