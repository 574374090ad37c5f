/* The definition of availability. */
#include "core/service/availability_text.h"
#include "core/service/refusals.h"
#include "core/service/site_settings.h"
#include "tests/unit/test.h"

#include <string.h>

#define INSTANCES_MAX 4

struct example {
    struct hm_instance_facts facts[INSTANCES_MAX];
    struct hm_label tags[INSTANCES_MAX][HM_TAGS_MAX];
    struct hm_domain vhosts[INSTANCES_MAX][4];
    size_t count;
    struct hm_split split;
    struct hm_service_availability service;
};

static void example_fini(struct example *example)
{
    hm_service_availability_fini(&example->service);
}

/* Each line of `instances` has a condition, followed by tags and by virtual hosts with an @. */
static void read_example(const char *instances, const char *split, struct example *out)
{
    assert_true(hm_split_read(hm_bytes_of_text(split), &out->split, NULL));
    for (struct hm_bytes text = hm_bytes_of_text(instances), line; hm_text_line(&text, &line);) {
        size_t at = out->count++;
        struct hm_instance_facts *facts = &out->facts[at];
        *facts = (struct hm_instance_facts){.tags = out->tags[at], .vhosts = out->vhosts[at]};
        struct hm_bytes word = hm_text_word(&line);
        while (!hm_text_is(word, hm_condition_name(facts->condition))) {
            assert_true(facts->condition++ < HM_CONDITION_DRAINING);
        }
        while ((word = hm_text_word(&line)).size) {
            if (word.data[0] == '@') {
                out->vhosts[at][facts->vhost_count++].name =
                    (struct hm_bytes){word.data + 1, word.size - 1};
            } else {
                assert_true(hm_name_set(&out->tags[at][facts->tag_count++].name,
                                        (const char *)word.data, word.size));
            }
        }
        hm_service_availability_add(&out->service, facts, &out->split);
    }
}

TEST(availability_has_a_verdict_a_cause_and_a_rank)
{
    static const struct {
        const char *instances, *split, *vhost, *expected;
    } rows[] = {
        {"", "", "", "unavailable no_instance none"},
        {"healthy\nfailing", "", "", "available none primary"},
        {"suspect\nfailing", "", "", "fallback none last_resort"},
        {"suspect\nhealthy " HM_BACKUP_TAG, "", "", "fallback none backup"},
        {"failing\ndraining", "", "", "unavailable unhealthy last_resort"},
        {"closed\nwaiting", "", "", "unavailable unhealthy none"},
        {"braked\nwaiting", "", "", "unavailable host_failed last_resort"},
        {"waiting\ndraining", "", "", "unavailable waiting none"},
        {"draining", "", "", "unavailable drained none"},
        {"healthy v1", "v1=100\nv2=0", "", "available none primary"},
        {"healthy v1", "v1=90\nv2=10", "", "fallback none primary"},
        {"healthy v2\nhealthy v1 " HM_BACKUP_TAG, "v1=100\nv2=0", "", "fallback none zero_share"},
        {"healthy v2 " HM_BACKUP_TAG, "v1=100", "", "unavailable split_excludes none"},
        {"failing v1 @a\nhealthy v2 @a", "v1=100", "a", "unavailable split_excludes last_resort"},
        {"healthy v1 @a\nhealthy v2 @b", "v1=100", "b", "unavailable site_unlisted none"},
        {"healthy v1 @a\nfailing v2 @b", "v1=100", "b", "unavailable unhealthy none"},
        {"failing @a\nhealthy @b", "", "a", "unavailable unhealthy last_resort"},
        {"failing @a\nhealthy", "", "a", "available none primary"},
        {"healthy @b", "", "a", "unavailable no_instance none"},
    };
    HM_EACH(rows, HM_COUNT(rows), row) {
        HM_LOCAL(example, example);
        struct hm_bytes vhost = hm_bytes_of_text(row->vhost);
        read_example(row->instances, row->split, &example);
        const struct hm_availability result = hm_service_availability_of(&example.service, vhost);
        HM_LOCAL(hm_buf, text);
        hm_buf_printf(&text, "%s %s %s", hm_verdict_name(result.verdict),
                      hm_cause_name(result.cause), hm_rank_name(result.best_rank));
        assert_string_equal(hm_buf_text(&text), row->expected);
    }
}

static bool is_down(const char *instances, const char *split)
{
    HM_LOCAL(example, example);
    read_example(instances, split, &example);
    return hm_instance_set_is_down(&example.service.all);
}

TEST(service_down_includes_drains_and_splits_but_not_the_brake)
{
    assert_false(is_down("suspect", ""));
    assert_false(is_down("braked\nfailing", ""));
    assert_true(is_down("draining", ""));
    assert_true(is_down("braked v1\nhealthy v2", "v1=100"));
}

TEST(losses_include_only_what_was_available_before)
{
    static const struct {
        const char *before, *after, *expected;
    } rows[] = {
        {"healthy v1 @a", "healthy v2 @a", ":split_excludes a:site_unlisted "},
        {"healthy v1 @a @foreign", "draining v1 @a @foreign", ":drained a:drained "},
        {"healthy v1 @a @b", "healthy v1 @a @b allow=private", "a:no_instance b:no_instance "},
        {"failing v1 @a", "", ":no_instance a:no_instance "},
        {"failing v1 @a\nfailing v1 @a", "failing v1 @a", ""},
        {"closed v1 @a", "", ""},
        {"healthy v1 @a\nhealthy v1", "healthy v1", "a:no_instance "},
        {"healthy v1 @a\nhealthy v1", "healthy v1 @a\ndraining v1", "b:drained "},
        {"healthy v1 @a\nhealthy v1", "healthy v1 @a", "b:host_failed "},
    };
    HM_EACH(rows, HM_COUNT(rows), row) {
        HM_LOCAL(example, before);
        HM_LOCAL(example, after);
        HM_LOCAL(hm_losses, losses);
        HM_LOCAL(hm_buf, text);
        read_example(row->before, "v1=100", &before);
        read_example(row->after, "v1=100", &after);
        hm_service_availability_grant(&before.service, hm_bytes_of_text("a"), 0);
        hm_service_availability_grant(&before.service, hm_bytes_of_text("b"), 0);
        hm_availability_losses(&before.service, &after.service, &losses);
        HM_EACH(losses.items, losses.count, loss) {
            if (!hm_loss_is_reported(loss)) {
                continue;
            }
            hm_buf_append(&text, loss->vhost.data, loss->vhost.size);
            hm_buf_printf(&text, ":%s ", hm_cause_name(loss->cause));
        }
        assert_string_equal(hm_buf_text(&text), row->expected);
    }
}

TEST(a_route_is_lost_with_the_last_instance_without_a_virtual_host)
{
    HM_LOCAL(example, before);
    HM_LOCAL(example, after);
    HM_LOCAL(hm_losses, losses);
    read_example("healthy\nhealthy @preview", "", &before);
    read_example("healthy @preview @shop", "", &after);
    hm_service_availability_declare(&before.service, hm_bytes_of_text("shop"), HM_SITE_ROLE_ROUTE);
    hm_availability_losses(&before.service, &after.service, &losses);
    assert_int_equal(losses.count, 1);
    assert_true(hm_text_is(losses.items->vhost, "shop"));
}

/* Returns the loss of the name "shop", which has this role, under the split v1=100. */
static struct hm_loss find_loss(const char *old, const char *left, enum hm_site_role role)
{
    HM_LOCAL(example, before);
    HM_LOCAL(example, after);
    HM_LOCAL(hm_losses, losses);
    read_example(old, "v1=100", &before);
    read_example(left, "v1=100", &after);
    hm_service_availability_declare(&before.service, hm_bytes_of_text("shop"), role);
    hm_service_availability_declare(&after.service, hm_bytes_of_text("shop"), role);
    hm_availability_losses(&before.service, &after.service, &losses);
    const struct hm_loss *found = HM_FIND(losses.items, losses.count, loss, loss->vhost.size > 0);
    struct hm_loss loss = found ? *found : (struct hm_loss){};
    loss.vhost = (struct hm_bytes){};
    return loss;
}

/* Appends the changes that the loss refuses; in upper case, if a missing quorum changes nothing. */
static void list_refused_changes(const struct hm_loss *loss, struct hm_buf *out)
{
    static const char *const names[][2] = {
        [HM_REVIEWED_INSTANCE_CHANGE] = {"drain ", "DRAIN "},
        [HM_REVIEWED_REPLACEMENT] = {"replace ", "REPLACE "},
        [HM_REVIEWED_SPLIT] = {"split ", "SPLIT "},
        [HM_REVIEWED_SITE_CHANGE] = {"site ", "SITE "},
        [HM_REVIEWED_HOST_STOP] = {"stop ", "STOP "},
    };
    for (enum hm_reviewed_change change = 0; change < HM_COUNT(names); change++) {
        if (hm_loss_refuses(change, loss)) {
            hm_buf_append_text(out, names[change][hm_loss_refuses_without_quorum(change, loss)]);
        }
    }
}

TEST(the_remaining_instance_decides_the_codes_and_the_refusals)
{
    static const struct {
        const char *before, *after;
        unsigned codes;
        const char *refused;
    } rows[] = {
        {"healthy v1", "healthy v1", 0, ""},
        {"healthy v1", "suspect v1", 0, ""},
        {"healthy v1", "braked v1", HM_LOSS_DOWN, "replace SPLIT STOP "},
        {"healthy v1", "failing v1", HM_LOSS_DOWN, "replace SPLIT STOP "},
        {"healthy v1", "waiting v1", HM_LOSS_DOWN, "replace SPLIT STOP "},
        {"healthy v1", "closed v1", HM_LOSS_DOWN | HM_LOSS_STOPPED, "replace SPLIT SITE STOP "},
        {"healthy v1", "draining v1", HM_LOSS_DOWN | HM_LOSS_STOPPED, "replace SPLIT SITE STOP "},
        {"healthy v1", "healthy v2", HM_LOSS_DOWN | HM_LOSS_STOPPED, "drain SPLIT SITE STOP "},
        {"healthy v1", "healthy v1 @preview", HM_LOSS_DOWN | HM_LOSS_STOPPED | HM_LOSS_EMPTIED,
         "REPLACE SPLIT SITE STOP "},
        {"failing v1", "waiting v1", HM_LOSS_LAST_RESORT, ""},
        {"failing v1", "draining v1", HM_LOSS_LAST_RESORT | HM_LOSS_STOPPED, "SITE "},
        {"waiting v1", "closed v1", HM_LOSS_STOPPED, "SITE "},
        {"draining v1", "closed v1", 0, ""},
        {"draining v1", "draining v1 @preview", HM_LOSS_EMPTIED, "REPLACE SITE "},
    };
    static const enum hm_site_role roles[] = {HM_SITE_ROLE_SITE, HM_SITE_ROLE_ROUTE};
    HM_EACH(rows, HM_COUNT(rows), row) {
        HM_EACH(roles, HM_COUNT(roles), role) {
            HM_LOCAL(hm_buf, refused);
            const struct hm_loss loss = find_loss(row->before, row->after, *role);
            list_refused_changes(&loss, &refused);
            assert_int_equal(loss.codes, row->codes);
            assert_string_equal(hm_buf_text(&refused), row->refused);
        }
        assert_int_equal(find_loss(row->before, row->after, HM_SITE_ROLE_REDIRECT).codes, 0);
    }
}

TEST(a_route_is_reported_only_while_its_service_works)
{
    const struct hm_loss alone = find_loss("healthy v1", "healthy v1 @preview", HM_SITE_ROLE_ROUTE);
    const struct hm_loss implied = find_loss("healthy v1", "", HM_SITE_ROLE_ROUTE);
    assert_int_equal(alone.codes, implied.codes);
    assert_true(hm_loss_is_reported(&alone));
    assert_false(hm_loss_is_reported(&implied));
}

TEST(a_replacement_may_end_an_undeclared_site)
{
    const struct hm_loss loss = {.target = HM_TARGET_UNDECLARED_SITE,
                                 .codes = HM_LOSS_DOWN | HM_LOSS_STOPPED | HM_LOSS_EMPTIED,
                                 .cause = HM_CAUSE_NO_INSTANCE};
    assert_false(hm_loss_refuses(HM_REVIEWED_REPLACEMENT, &loss));
    assert_true(hm_loss_refuses(HM_REVIEWED_SITE_CHANGE, &loss));
}
