/* Tests what a notice keeps of untrusted input, on its way from a worker to another node. */
#include "ngx_hivemind/routing/notice_slots.h"
#include "tests/unit/nginx/ngx_table.h"

#include <stdio.h>
#include <string.h>

static const struct hm_addr peer = {.family = 4, .ip = {203, 0, 113, 9}, .port = 4711};

static struct hm_notice make_notice(const char *site, const char *target)
{
    return hm_notice_make(HM_NOTICE_DATASET_ROWS, hm_bytes_of_text(site), peer,
                          hm_bytes_of_text(target));
}

TEST(a_path_cannot_form_a_sentence_or_reveal_its_query)
{
    struct hm_notice notice = make_notice("*.shop.example", "/a b\"\n\x1b;$(x)\xc3?token=secret");
    assert_string_equal(notice.path, "/a%20b%22%0A%1B%3B%24%28x%29%C3");
    assert_string_equal(notice.site, "*.shop.example");
    assert_int_equal(notice.peer.port, 0);
    notice = make_notice("run this; now", "");
    assert_string_equal(notice.site, "");
}

TEST(a_long_path_is_cut_once)
{
    char target[300] = {};
    memset(target, ' ', sizeof target - 1);
    struct hm_notice notice = make_notice("", target);
    assert_int_equal(strlen(notice.path), 103);
    assert_string_equal(notice.path + 96, "%20%...");
    struct hm_notice again = make_notice("", notice.path);
    assert_string_equal(again.path, notice.path);
}

TEST(the_reader_skips_later_rules_and_cleans_forged_text)
{
    HM_LOCAL(hm_buf, bytes);
    hm_notice_write(&bytes, &(struct hm_notice){.count = 1, .rule = HM_NOTICE_RULE_COUNT});
    hm_notice_write(&bytes, &(struct hm_notice){.count = 7, .site = "a\nb", .path = "/x y"});
    struct hm_notice notice;
    for (size_t size = 0; size < bytes.size; size++) {
        struct hm_reader cut = hm_reader_of((struct hm_bytes){bytes.data, size});
        assert_false(hm_notice_read(&cut, &notice));
    }
    struct hm_reader in = hm_reader_of(hm_buf_view(&bytes));
    assert_true(hm_notice_read(&in, &notice));
    assert_int_equal(notice.count, 7);
    assert_string_equal(notice.site, "");
    assert_string_equal(notice.path, "/x%20y");
    assert_false(hm_notice_read(&in, &notice));
}

TEST(a_slot_sums_the_notices_of_its_site_and_keeps_the_last_request)
{
    static struct hm_notice_slots slots;
    for (int i = 0; i < 3 * 40; i++) {
        char site[32];
        snprintf(site, sizeof site, "site%d.example", i % 40);
        struct hm_notice notice = make_notice(site, i < 2 * 40 ? "/early" : "/last");
        hm_notice_slots_add(&slots, &notice);
    }
    struct hm_notice notice;
    size_t count = 0;
    for (size_t cursor = 0; hm_notice_slots_take(&slots, &cursor, &notice); count++) {
        assert_int_equal(notice.count, 3);
        assert_string_equal(notice.path, "/last");
        assert_memory_equal(notice.peer.ip, peer.ip, sizeof peer.ip);
    }
    assert_int_equal(count, 40);
    assert_false(hm_notice_slots_take(&slots, &(size_t){0}, &notice));
}

static struct hm_notice_slot *fill_slot(struct hm_notice_slots *slots)
{
    struct hm_notice notice = make_notice("shop.example", "/page");
    hm_notice_slots_add(slots, &notice);
    return HM_FIND(slots->slots, HM_NOTICE_SLOTS, slot, slot->state != 0);
}

TEST(the_node_takes_no_partly_written_or_discarded_notice)
{
    static struct hm_notice_slots slots;
    struct hm_notice notice;
    memset(fill_slot(&slots)->last.path, 'x', HM_NOTICE_PATH_BYTES);
    assert_true(hm_notice_slots_take(&slots, &(size_t){0}, &notice));
    assert_string_equal(notice.path, "");
    assert_true(hm_addr_is_none(&notice.peer));

    memset(fill_slot(&slots)->last.site, 'x', HM_NOTICE_SITE_BYTES);
    assert_false(hm_notice_slots_take(&slots, &(size_t){0}, &notice));

    assert_non_null(fill_slot(&slots));
    hm_notice_slots_clear(&slots);
    assert_false(hm_notice_slots_take(&slots, &(size_t){0}, &notice));
}
