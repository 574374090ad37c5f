/* Tests when a certificate causes the problem `certificate_expiring`. */
#include "core/wire/feature.h"
#include "ngx_hivemind/https/certificate_expiry.h"
#include "tests/unit/test.h"

constexpr int64_t DAY_MS = 86'400'000;
constexpr int64_t NOW = 20'000 * DAY_MS;

static const struct hm_expiry_context needed = {.feature = HM_FEATURE_3_0, .is_needed = true};

static hm_ms in_days(int days)
{
    return (hm_ms)(NOW + days * DAY_MS);
}

static struct hm_certificate_details make_certificate(int lifetime_days, int left_days)
{
    return (struct hm_certificate_details){.from_ms = in_days(left_days - lifetime_days),
                                           .until_ms = in_days(left_days)};
}

static bool is_overdue(int lifetime_days, int left_days, const struct hm_expiry_context *context)
{
    const struct hm_certificate_details details = make_certificate(lifetime_days, left_days);
    return hm_expiry_is_overdue(&details, context, NOW);
}

TEST(test_a_certificate_is_overdue_in_its_last_sixth_and_its_last_14_days)
{
    assert_false(is_overdue(398, 14, &needed));
    assert_true(is_overdue(398, 13, &needed));
    assert_false(is_overdue(30, 5, &needed));
    assert_true(is_overdue(30, 4, &needed));
    assert_true(is_overdue(30, -100, &needed));
}

TEST(test_no_certificate_is_overdue_before_level_13)
{
    struct hm_expiry_context context = needed;
    context.feature = 12;
    assert_false(is_overdue(90, -1, &context));
    context.feature = 13;
    assert_true(is_overdue(90, -1, &context));
}

TEST(test_a_certificate_without_a_site_is_not_overdue)
{
    struct hm_expiry_context context = needed;
    context.is_needed = false;
    assert_false(is_overdue(90, -1, &context));
}

TEST(test_a_certificate_that_awaits_its_replacement_is_overdue_only_after_its_expiry)
{
    struct hm_expiry_context context = needed;
    context.awaits_replacement = true;
    assert_false(is_overdue(90, 1, &context));
    assert_true(is_overdue(90, 0, &context));
}

TEST(test_a_certificate_is_not_overdue_if_a_wildcard_outlasts_it)
{
    struct hm_expiry_context context = needed;
    context.wildcard_until_ms = in_days(6);
    assert_false(is_overdue(90, -1, &context));
    assert_false(is_overdue(90, 5, &context));
    assert_true(is_overdue(90, 6, &context));
    assert_true(is_overdue(90, 7, &context));
}

static bool needs_wildcard(int lifetime_days, int left_days, int wildcard_left_days)
{
    const struct hm_certificate_details own = make_certificate(lifetime_days, left_days);
    return hm_expiry_needs_wildcard(&own, in_days(wildcard_left_days), NOW);
}

TEST(test_a_site_needs_the_wildcard_that_is_about_to_take_over)
{
    assert_true(needs_wildcard(90, 5, 6));
    assert_true(needs_wildcard(90, -2, -1));
    assert_false(needs_wildcard(90, 7, 6));
    assert_false(needs_wildcard(6, 3, 6)); /* the renewal is not due yet */
}
