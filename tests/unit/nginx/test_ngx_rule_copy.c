/* Tests which rules nginx keeps after a restore, and when the leader forgets the
 * restore. Two state machines with the same first events are the lost cluster and its restored
 * backup. */
#include "core/service/traffic_split.h"
#include "core/sites/service_pause.h"
#include "core/wire/feature.h"
#include "ngx_hivemind/node/rule_copy.h"
#include "tests/unit/state/sites/site_world.h"

#define BLOG "blog.example"
#define WIKI "wiki.example"

struct history {
    struct world lost;
    struct world restored;
    struct hm_rule_copy copy;
    struct hm_rule_copy heir; /* of a new nginx */
};

static void history_fini(struct history *history)
{
    world_fini(&history->lost);
    world_fini(&history->restored);
    hm_rule_copy_fini(&history->copy);
    hm_rule_copy_fini(&history->heir);
}

static void begin_backup(struct world *world)
{
    begin_with_hosts(world);
    declare(world, SHOP, "shop", "any");
    declare(world, BLOG, "blog", "any");
    declare(world, PREVIEW, "shop", "any");
}

/* After the backup, the shop is restricted and gets a redirect and a split, the wiki is declared,
 * and the blog is deleted. */
static void begin_history(struct history *history)
{
    struct world *lost = &history->lost;
    begin_backup(lost);
    begin_backup(&history->restored);
    struct hm_domain redirect = {hm_bytes_of_text(WWW)};
    struct hm_site_change shop = declaration_of(lost, SHOP, "shop", "private");
    shop.site.redirects = &redirect;
    shop.site.redirects_count = 1;
    assert_int_equal(change_site(lost, shop), 0);
    declare(lost, WIKI, "wiki", "private");
    assert_int_equal(delete_site(lost, BLOG, HM_SITE_DELETE), 0);
    assert_int_equal(write_record(lost, HM_SCOPE_SPLITS, "shop", "v1=100\n"), HM_OK);
    hm_rule_copy_update(&history->copy, view_of(lost), true);
}

static void write_marker(struct world *world, const struct hm_restore_marker *marker)
{
    HM_LOCAL(hm_buf, request);
    struct hm_message message;
    hm_restore_marker_write_request(marker, &request);
    assert_int_equal(hm_message_decode_first(hm_buf_view(&request), &world->arena, &message),
                     HM_OK);
    assert_int_equal(apply(world, &message), HM_OK);
}

static struct hm_restore_marker restore_at_level(struct world *world, uint32_t level)
{
    const struct hm_view *view = view_of(world);
    const struct hm_restore_marker marker = {(view->epoch + HM_EPOCH_RECOVERY) << 32 | 7,
                                             view->state_epoch, view->state_position,
                                             .level = level};
    const struct hm_message request =
        HM_MSG(request_recover, .history = {{8}}, .survivor = member_of(world, 9, "c9", "control"),
               .key = key_of(world, 9));
    assert_int_equal(apply(world, &request), HM_OK);
    write_marker(world, &marker);
    return marker;
}

static struct hm_restore_marker restore(struct world *world)
{
    return restore_at_level(world, HM_FEATURE_LEVEL);
}

static void assert_names(const struct hm_kept_rules *kept, const char *expected)
{
    HM_LOCAL(hm_buf, names);
    HM_EACH(kept->records.items, kept->records.count, rule) {
        hm_buf_printf(&names, "%s%.*s", names.size ? " " : "", HM_TEXT((*rule)->key));
    }
    assert_string_equal(hm_buf_text(&names), expected);
}

static void assert_kept(struct history *history, const char *expected)
{
    hm_rule_copy_update(&history->copy, view_of(&history->restored), true);
    assert_names(&history->copy.kept, expected);
}

#define ALL_NAMES BLOG " " SHOP " " WIKI " " WWW " shop"

TEST(nginx_routes_by_its_later_rules)
{
    HM_LOCAL(history, history);
    HM_LOCAL(hm_site_preview, overlay);
    HM_LOCAL(hm_buf, kept);
    HM_LOCAL(hm_buf, lost);
    begin_history(&history);
    restore(&history.restored);
    assert_kept(&history, ALL_NAMES);
    const struct hm_records *records =
        hm_kept_rules_apply(&history.copy.kept, &view_of(&history.restored)->records, &overlay);
    hm_kept_rules_encode(records, &kept);
    hm_kept_rules_encode(&view_of(&history.lost)->records, &lost);
    assert_true(hm_bytes_equal(hm_buf_view(&kept), hm_buf_view(&lost)));
    const struct hm_name wiki = hm_name_of("wiki"), blog = hm_name_of("blog");
    assert_true(hm_service_is_declared(records, &wiki));
    assert_false(hm_service_is_declared(records, &blog));
    assert_true(hm_site_is_declared_for(records, hm_bytes_of_text(WIKI), &wiki));
    assert_null(hm_records_of(records, HM_SCOPE_VHOSTS, hm_bytes_of_text(BLOG)));
}

TEST(a_name_follows_the_cluster_after_its_decision_or_change)
{
    HM_LOCAL(history, history);
    struct world *world = &history.restored;
    begin_history(&history);
    assert_int_equal(write_record(world, HM_SCOPE_RESTORE, "site " WIKI, ""), HM_OK);
    restore(world);
    assert_kept(&history, ALL_NAMES); /* the decision belongs to an earlier restore */
    assert_int_equal(write_record(world, HM_SCOPE_RESTORE, "site " SHOP, ""), HM_OK);
    assert_kept(&history, BLOG " " WIKI " shop");
    declare(world, BLOG, "blog", "private");
    declare(world, PREVIEW, "shop", "private");
    assert_kept(&history, WIKI " shop");
    assert_int_equal(write_record(world, HM_SCOPE_RESTORE, "split shop", ""), HM_OK);
    assert_int_equal(write_record(world, HM_SCOPE_RESTORE, "site " WIKI, ""), HM_OK);
    assert_kept(&history, "");
}

TEST(a_copy_from_before_the_backup_is_replaced)
{
    HM_LOCAL(history, history);
    begin_backup(&history.lost);
    begin_backup(&history.restored);
    hm_rule_copy_update(&history.copy, view_of(&history.lost), true);
    declare(&history.restored, SHOP, "shop", "private");
    restore(&history.restored);
    assert_kept(&history, "");
}

TEST(a_corrupt_copy_or_a_copy_of_another_cluster_is_replaced)
{
    for (int is_corrupt = 0; is_corrupt < 2; is_corrupt++) {
        HM_LOCAL(history, history);
        begin_history(&history);
        restore(&history.restored);
        struct hm_view view = *view_of(&history.restored);
        if (is_corrupt) {
            history.copy.saved.data[history.copy.saved.size - 8] ^= 1;
        } else {
            view.cluster++;
        }
        hm_rule_copy_update(&history.copy, &view, true);
        assert_names(&history.copy.kept, "");
    }
}

TEST(a_second_restore_decides_nothing)
{
    for (int misses_first = 0; misses_first < 2; misses_first++) {
        HM_LOCAL(history, history);
        begin_history(&history);
        restore(&history.restored);
        if (!misses_first) {
            assert_kept(&history, ALL_NAMES);
        }
        restore(&history.restored);
        assert_kept(&history, ALL_NAMES);
    }
}

TEST(unverified_records_do_not_replace_the_copy)
{
    HM_LOCAL(history, history);
    begin_history(&history);
    hm_rule_copy_update(&history.copy, view_of(&history.restored), false);
    restore(&history.restored);
    assert_kept(&history, ALL_NAMES);
}

TEST(a_provisional_marker_is_not_final)
{
    HM_LOCAL(history, history);
    begin_backup(&history.lost);
    begin_backup(&history.restored);
    hm_rule_copy_update(&history.copy, view_of(&history.lost), true);
    declare(&history.restored, SHOP, "shop", "private");
    const struct hm_restore_marker exact = restore(&history.restored);
    write_marker(&history.restored,
                 &(struct hm_restore_marker){exact.generation, .is_provisional = true});
    assert_kept(&history, SHOP);
    write_marker(&history.restored, &exact);
    assert_kept(&history, "");
}

/* ---- reports and the cleanup ---- */

static void report_as(struct world *world, const char *node, const struct hm_kept_rules *kept)
{
    HM_LOCAL(hm_buf, value);
    hm_kept_report_write(kept, &view_of(world)->records, &value);
    struct hm_change change = {hm_name_of(HM_SCOPE_KEPT_RULES), hm_bytes_of_text(node), true,
                               hm_buf_view(&value)};
    assert_int_equal(apply(world, &HM_MSG(request_write, .changes = &change, .changes_count = 1)),
                     HM_OK);
}

static void write_report(struct history *history)
{
    report_as(&history->restored, "w1", &history->copy.kept);
}

/* Returns true if a marker remains. */
static bool clean_up(struct world *world, uint64_t now_ms)
{
    HM_LOCAL(hm_kept_report, merged);
    const struct hm_records *records = &view_of(world)->records;
    hm_kept_reports_merge(&merged, records, nullptr);
    const struct hm_message request = {
        .kind = HM_MSG_request_write,
        .request_write = hm_restore_plan_cleanup(records, merged.rules.records.count > 0, now_ms,
                                                 &world->arena)};
    assert_int_equal(apply(world, &request), HM_OK);
    return hm_restore_marker_newest(records).generation != 0;
}

TEST(the_records_end_a_day_after_the_last_differing_name)
{
    static const char *const decisions[] = {"site " SHOP, "site " BLOG, "site " WIKI, "split shop"};
    HM_LOCAL(history, history);
    struct world *world = &history.restored;
    begin_history(&history);
    restore(world);
    assert_true(clean_up(world, 1));
    assert_kept(&history, ALL_NAMES);
    write_report(&history);
    assert_true(clean_up(world, 2 * HM_RESTORE_RETENTION_MS));
    /* The node is gone, and does not update its report. */
    HM_EACH(decisions, HM_COUNT(decisions), key) {
        assert_true(hm_restore_needs_decision(&view_of(world)->records, hm_bytes_of_text(*key)));
        assert_int_equal(write_record(world, HM_SCOPE_RESTORE, *key, ""), HM_OK);
    }
    assert_true(clean_up(world, 3 * HM_RESTORE_RETENTION_MS));
    assert_true(clean_up(world, 4 * HM_RESTORE_RETENTION_MS - 1));
    assert_false(clean_up(world, 4 * HM_RESTORE_RETENTION_MS));
    assert_null(record_of(world, HM_SCOPE_RESTORE, "split shop"));
    assert_null(record_of(world, HM_SCOPE_KEPT_RULES, "w1"));
    assert_kept(&history, "");
}

/* The backup has the marker of an earlier restore, which the lost cluster had deleted. */
TEST(an_earlier_marker_in_the_backup_decides_nothing)
{
    HM_LOCAL(history, history);
    struct world *worlds[] = {&history.lost, &history.restored};
    HM_EACH(worlds, HM_COUNT(worlds), world) {
        begin_backup(*world);
        restore(*world);
        declare(*world, WIKI, "wiki", "any");
    }
    assert_true(clean_up(&history.lost, 1));
    assert_false(clean_up(&history.lost, 1 + HM_RESTORE_RETENTION_MS));
    declare(&history.lost, WIKI, "wiki", "private");
    hm_rule_copy_update(&history.copy, view_of(&history.lost), true);
    restore(&history.restored);
    assert_kept(&history, WIKI);
}

TEST(a_large_report_has_a_part_of_the_names)
{
    HM_LOCAL(history, history);
    HM_LOCAL(hm_kept_report, merged);
    begin_history(&history);
    restore(&history.restored);
    assert_kept(&history, ALL_NAMES);
    for (size_t i = 0; i < HM_KEPT_REPORT_NAMES_MAX; i++) {
        HM_LOCAL(hm_buf, service);
        hm_buf_printf(&service, "web%04zu", i);
        hm_records_load(&history.copy.kept.records,
                        &(struct hm_record){hm_name_of(HM_SCOPE_SPLITS), hm_buf_view(&service),
                                            hm_bytes_of_text("v1=100\n")});
    }
    write_report(&history);
    hm_kept_reports_merge(&merged, &view_of(&history.restored)->records, nullptr);
    assert_int_equal(merged.rules.records.count, HM_KEPT_REPORT_NAMES_MAX);
    assert_true(merged.is_partial);
}

TEST(a_malformed_list_yields_only_its_valid_names)
{
    HM_LOCAL(hm_kept_rules, kept);
    static const uint8_t list[] = "\0\3a;b\0"
                                  "\1\3WEB\0"
                                  "\1\3web\0"
                                  "\2\3a;b\0"
                                  "\3\1x\0"
                                  "\1\1y\0";
    hm_kept_rules_decode(&kept, (struct hm_bytes){list, sizeof list - 1});
    assert_names(&kept, "web");
}

static void assert_site(const struct hm_kept_rules *kept, struct world *world, const char *name,
                        const char *expected)
{
    const struct hm_record *rule =
        hm_records_of(&kept->records, HM_SCOPE_SITES, hm_bytes_of_text(name));
    assert_true(hm_text_is(
        hm_kept_rules_find_site(kept, &view_of(world)->records, rule, &world->arena), expected));
}

TEST(a_redirect_without_its_kept_site_is_listed_under_its_target)
{
    HM_LOCAL(history, history);
    HM_LOCAL(hm_kept_rules, forged);
    struct world *world = &history.restored;
    begin_history(&history);
    forged.generation = restore(world).generation;
    assert_kept(&history, ALL_NAMES);
    assert_site(&history.copy.kept, world, BLOG, BLOG);
    assert_site(&history.copy.kept, world, WWW, "");
    hm_records_load(&forged.records, record_of(&history.lost, HM_SCOPE_SITES, WWW));
    assert_site(&forged, world, WWW, SHOP);
    assert_int_equal(write_record(world, HM_SCOPE_RESTORE, "site " SHOP, ""), HM_OK);
    hm_kept_rules_release(&forged, &view_of(world)->records, nullptr);
    assert_names(&forged, "");
}

/* ---- inheritance ---- */

/* Only the saved copy survives each update, as after a restart. */
static void assert_inherited(struct history *history, const char *expected)
{
    struct hm_rule_copy *heir = &history->heir;
    hm_kept_rules_fini(&heir->kept);
    heir->is_inheriting = false;
    hm_rule_copy_update(heir, view_of(&history->restored), true);
    assert_names(&heir->kept, expected);
}

static void report_split(struct world *world, const char *node, uint64_t generation,
                         const char *service, const char *split)
{
    HM_LOCAL(hm_kept_rules, kept);
    kept.generation = generation;
    hm_records_load(&kept.records,
                    &(struct hm_record){hm_name_of(HM_SCOPE_SPLITS), hm_bytes_of_text(service),
                                        hm_bytes_of_text(split)});
    report_as(world, node, &kept);
}

static void assert_inherited_split(const struct history *history, const char *expected)
{
    const struct hm_record *rule =
        hm_records_of(&history->heir.kept.records, HM_SCOPE_SPLITS, hm_bytes_of_text("shop"));
    assert_true(hm_text_is(rule->value, expected));
}

TEST(a_new_nginx_keeps_the_reported_rules_as_its_own_until_their_decision)
{
    HM_LOCAL(history, history);
    HM_LOCAL(hm_kept_report, merged);
    struct world *world = &history.restored;
    begin_history(&history);
    restore(world);
    assert_kept(&history, ALL_NAMES);
    write_report(&history);
    assert_inherited(&history, ALL_NAMES);
    report_as(world, "w1", &(struct hm_kept_rules){});
    assert_inherited(&history, ALL_NAMES);
    report_as(world, "new", &history.heir.kept);
    hm_kept_reports_merge(&merged, &view_of(world)->records, nullptr);
    assert_names(&merged.rules, ALL_NAMES);
    assert_int_equal(write_record(world, HM_SCOPE_RESTORE, "site " SHOP, ""), HM_OK);
    assert_inherited(&history, BLOG " " WIKI " shop");
}

TEST(a_late_report_adds_names_also_after_a_repeated_restore)
{
    for (int is_repeated = 0; is_repeated < 2; is_repeated++) {
        HM_LOCAL(history, history);
        begin_history(&history);
        restore(&history.restored);
        assert_inherited(&history, "");
        if (is_repeated) {
            restore(&history.restored);
        }
        assert_inherited(&history, "");
        assert_kept(&history, ALL_NAMES);
        write_report(&history);
        assert_inherited(&history, ALL_NAMES);
    }
}

TEST(the_first_report_of_a_name_counts)
{
    HM_LOCAL(history, history);
    struct world *world = &history.restored;
    begin_backup(world);
    const uint64_t generation = restore(world).generation;
    report_split(world, "w2", generation, "shop", "v2=100\n");
    report_split(world, "w3", generation, "shop", "v3=100\n");
    assert_inherited(&history, "shop");
    report_split(world, "w0", generation, "blog", "v1=100\n");
    report_split(world, "w1", generation, "shop", "v1=100\n");
    assert_inherited(&history, "blog shop");
    assert_inherited_split(&history, "v2=100\n");
}

TEST(an_nginx_with_a_copy_inherits_nothing)
{
    for (int had_inherited = 0; had_inherited < 2; had_inherited++) {
        HM_LOCAL(history, history);
        struct world *world = &history.restored;
        begin_backup(world);
        if (had_inherited) {
            restore(world);
            assert_inherited(&history, "");
            assert_true(history.heir.is_inheriting);
            assert_true(clean_up(world, 1));
            assert_false(clean_up(world, 1 + HM_RESTORE_RETENTION_MS));
        }
        assert_inherited(&history, "");
        report_split(world, "w1", restore(world).generation, "shop", "v1=100\n");
        assert_inherited(&history, "");
        assert_false(history.heir.is_inheriting);
    }
}

/* The backup was made while the split of an earlier restore was undecided. */
static uint64_t restore_with_report(struct world *world)
{
    begin_backup(world);
    report_split(world, "lost", restore(world).generation, "shop", "v1=100\n");
    return restore(world).generation;
}

TEST(a_report_in_the_backup_is_ignored_after_a_current_report)
{
    HM_LOCAL(history, history);
    restore_with_report(&history.restored);
    report_as(&history.restored, "w1", &(struct hm_kept_rules){});
    assert_inherited(&history, "");
}

TEST(a_report_in_the_backup_counts_until_a_survivor_has_a_later_rule)
{
    HM_LOCAL(history, history);
    struct world *world = &history.restored;
    const uint64_t generation = restore_with_report(world);
    assert_inherited(&history, "shop");
    assert_inherited_split(&history, "v1=100\n");
    report_as(world, "new", &history.heir.kept);
    report_split(world, "w1", generation, "shop", "v2=100\n");
    assert_inherited(&history, "shop");
    assert_inherited_split(&history, "v2=100\n");
}

TEST(ever_new_reports_do_not_exhaust_the_memory)
{
    HM_LOCAL(history, history);
    HM_LOCAL(hm_buf, value);
    struct world *world = &history.restored;
    begin_backup(world);
    const uint64_t generation = restore(world).generation;
    hm_buf_printf(&value, "%*s", 250'000, "");
    for (unsigned i = 0; i < 20; i++) {
        HM_LOCAL(hm_buf, service);
        hm_buf_printf(&service, "web%u", i);
        report_split(world, "w1", generation, hm_buf_text(&service), hm_buf_text(&value));
        hm_rule_copy_update(&history.heir, view_of(world), true);
    }
    assert_int_equal(history.heir.kept.records.count, 17);
}

/* ---- pauses ---- */

#define OVERDUE_PAUSE "1000 - "

/* The backup pauses the blog. Afterward, the blog is resumed, and the shop is paused. */
static void begin_paused_history(struct history *history)
{
    struct world *lost = &history->lost, *worlds[] = {lost, &history->restored};
    HM_EACH(worlds, HM_COUNT(worlds), world) {
        begin_backup(*world);
        assert_int_equal(write_record(*world, HM_SCOPE_PAUSES, "blog", OVERDUE_PAUSE), HM_OK);
    }
    struct hm_change resumption = {hm_name_of(HM_SCOPE_PAUSES), hm_bytes_of_text("blog")};
    assert_int_equal(
        apply(lost, &HM_MSG(request_write, .changes = &resumption, .changes_count = 1)), HM_OK);
    assert_int_equal(write_record(lost, HM_SCOPE_PAUSES, "shop", OVERDUE_PAUSE), HM_OK);
    hm_rule_copy_update(&history->copy, view_of(lost), true);
}

TEST(a_restore_neither_ends_nor_revives_a_pause)
{
    HM_LOCAL(history, history);
    HM_LOCAL(hm_site_preview, overlay);
    struct world *world = &history.restored;
    begin_paused_history(&history);
    restore(world);
    assert_kept(&history, "blog shop");
    const struct hm_records *records =
        hm_kept_rules_apply(&history.copy.kept, &view_of(world)->records, &overlay);
    assert_non_null(hm_records_of(records, HM_SCOPE_PAUSES, hm_bytes_of_text("shop")));
    assert_null(hm_records_of(records, HM_SCOPE_PAUSES, hm_bytes_of_text("blog")));
    assert_int_equal(write_record(world, HM_SCOPE_RESTORE, "split shop", ""), HM_OK);
    assert_kept(&history, "blog shop");
    assert_int_equal(write_record(world, HM_SCOPE_RESTORE, "pause shop", ""), HM_OK);
    assert_kept(&history, "blog");
    assert_int_equal(write_record(world, HM_SCOPE_PAUSES, "blog", "2000 - "), HM_OK);
    assert_kept(&history, "");
}

TEST(pauses_follow_a_restored_state_of_the_previous_release)
{
    HM_LOCAL(history, history);
    begin_paused_history(&history);
    declare(&history.lost, WIKI, "wiki", "private");
    hm_rule_copy_update(&history.copy, view_of(&history.lost), true);
    restore_at_level(&history.restored, HM_FEATURE_3_0);
    assert_kept(&history, WIKI);
}

TEST(a_rollback_ends_the_pauses_that_an_earlier_restore_has_kept)
{
    HM_LOCAL(history, history);
    begin_paused_history(&history);
    restore(&history.restored);
    assert_kept(&history, "blog shop");
    const struct hm_restore_marker first =
        hm_restore_marker_newest(&view_of(&history.restored)->records);
    const struct hm_restore_marker rollback = {first.generation + 1, first.epoch, first.position,
                                               .level = HM_FEATURE_3_0};
    write_marker(&history.restored, &rollback);
    assert_kept(&history, "");
}

/* The decoder of release 3.0 stops at the first pause. */
TEST(pauses_are_encoded_last)
{
    HM_LOCAL(hm_kept_rules, kept);
    HM_LOCAL(hm_buf, copy);
    HM_LOCAL(hm_buf, report);
    HM_LOCAL(history, history);
    static const uint8_t list[] = "\0\3a.b\0"
                                  "\1\3web\0"
                                  "\2\3web\0";
    const struct hm_bytes bytes = {list, sizeof list - 1};
    hm_kept_rules_decode(&kept, bytes);
    hm_kept_rules_encode(&kept.records, &copy);
    assert_true(hm_bytes_equal(hm_buf_view(&copy), bytes));
    begin_history(&history);
    restore(&history.restored);
    hm_kept_report_write(&kept, &view_of(&history.restored)->records, &report);
    assert_memory_equal(report.data + report.size - bytes.size, bytes.data, bytes.size);
}

TEST(no_decision_hides_a_marker)
{
    HM_LOCAL(history, history);
    struct world *world = &history.restored;
    begin_history(&history);
    const struct hm_restore_marker marker = restore(world);
    HM_EACH(hm_kept_kinds, HM_KEPT_KIND_COUNT, kind) {
        HM_LOCAL(hm_buf, key);
        hm_buf_set(&key,
                   hm_restore_decision_key(kind->scope, hm_bytes_of_text("a"), &world->arena));
        assert_int_equal(write_record(world, HM_SCOPE_RESTORE, hm_buf_text(&key), ""), HM_OK);
    }
    assert_int_equal(hm_restore_marker_newest(&view_of(world)->records).generation,
                     marker.generation);
}

static void assert_pause_command(const char *value, const char *expected)
{
    HM_LOCAL(hm_buf, command);
    hm_kept_kind_find(HM_SCOPE_PAUSES)
        ->write_command("shop", hm_bytes_of_text(value), 5000, &command);
    assert_string_equal(hm_buf_text(&command), expected);
}

TEST(the_command_of_a_pause_repeats_its_options_as_single_words)
{
    HM_LOCAL(hm_buf, long_list);
    assert_pause_command("", "hivemind resume shop");
    assert_pause_command(OVERDUE_PAUSE, "hivemind pause shop");
    assert_pause_command("invalid", "hivemind pause shop");
    assert_pause_command("5001 - ", "hivemind pause shop --for 1m");
    assert_pause_command("99999999999999 - ", "hivemind pause shop --for 10080m");
    assert_pause_command("125000 10.0.0.7 Back $(soon)",
                         "hivemind pause shop --for 2m --except 10.0.0.7 --message 'Back $(soon)'");
    assert_pause_command(OVERDUE_PAUSE "`, `reboot", "hivemind pause shop --message TEXT");
    hm_buf_append_text(&long_list, "1000 10.0.0.1");
    for (unsigned i = 2; i < 100; i++) {
        hm_buf_printf(&long_list, ",10.0.0.%u", i);
    }
    hm_buf_append_text(&long_list, " ");
    assert_pause_command(hm_buf_text(&long_list), "hivemind pause shop --except NETWORKS");
}
