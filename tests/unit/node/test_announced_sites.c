/* The report of an announcement that has a virtual host. */
#include "tests/unit/node_cluster.h"
#include "tests/unit/test.h"

static const struct hm_change_report *announce_site(struct cluster *cluster, size_t number,
                                                    const char *service, struct hm_arena *arena,
                                                    struct hm_message *out)
{
    struct hm_domain site = {hm_bytes_of_text("shop.example")};
    send_command(cluster, number,
                 &HM_MSG(announce, .service = hm_name_of(service), .port = 9000, .vhosts = &site,
                         .vhosts_count = 1, .timeout_ms = 300));
    await_reply(cluster);
    assert_int_equal(
        hm_message_decode_only(hm_buf_view(&cluster->reply), HM_MSG_change_report, arena, out),
        HM_OK);
    return &out->change_report;
}

TEST(test_a_consumer_confirms_a_virtual_host_only_with_its_grant)
{
    struct cluster cluster = {0};
    HM_LOCAL(hm_arena, arena);
    struct hm_message message;
    start_seven(&cluster);
    for (size_t i = 0; i < 5; i++) { /* the hosts' pushes arrive, but the log's events do not */
        cluster.broken_links[i][3] = true;
    }
    const struct hm_change_report *report = announce_site(&cluster, 5, "shop", &arena, &message);
    assert_true(report->index > 0);
    assert_int_equal(instances(&cluster, 3, "shop"), 1);
    assert_int_equal(report->serving[0].total, 2);
    assert_int_equal(report->serving[0].served, 1);
    assert_int_equal(report->status, HM_TIMEOUT);
    finish(&cluster);
}

TEST(test_a_report_waits_for_no_grant_of_a_rejected_virtual_host)
{
    struct cluster cluster = {0};
    HM_LOCAL(hm_arena, arena);
    struct hm_message message;
    start_seven(&cluster);
    hm_ms before = cluster.now;
    assert_int_equal(announce_site(&cluster, 5, "shop", &arena, &message)->status, HM_OK);
    const struct hm_change_report *report = announce_site(&cluster, 6, "blog", &arena, &message);
    assert_int_equal(report->status, HM_NAME_TAKEN);
    assert_int_equal(report->serving[0].served, 2);
    assert_true(cluster.now - before < 100);
    finish(&cluster);
}
