/* Tests how `hivemind leave` retries the removal of replicas. The file replaces the functions that
 * the hook calls. */
#include "tests/unit/test.h"

#include <hivemind/admin.h>

#include <poll.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#define REQUESTS_MAX 1000u

extern const struct hm_admin hm_store_admin;

struct hm_admin_call {
    unsigned replicas;  /* the replicas that are left */
    unsigned conflicts; /* how often the removal of each replica conflicts */
    unsigned requests;
    char problem[256];
};

static unsigned paused_ms;

int __wrap_poll(struct pollfd *, nfds_t, int timeout_ms);
int __wrap_poll(struct pollfd *, nfds_t, int timeout_ms)
{
    paused_ms += (unsigned)timeout_ms;
    return 0;
}

enum hm_status hm_admin_request(struct hm_admin_call *call, uint32_t, const void *, size_t,
                                uint32_t, struct hm_cli_reply *reply)
{
    assert_true(++call->requests < REQUESTS_MAX);
    *reply = (struct hm_cli_reply){.status = HM_BAD_ARGUMENT, .reason = "conflict"};
    if (call->replicas == 0) {
        reply->status = HM_NOT_FOUND;
    } else if (call->requests % (call->conflicts + 1) == 0) {
        reply->status = HM_OK;
        call->replicas--;
    }
    return reply->status;
}

void hm_admin_problem(struct hm_admin_call *call, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(call->problem, sizeof call->problem, format, arguments);
    va_end(arguments);
}

void hm_admin_fix(struct hm_admin_call *, const char *, ...)
{
}

TEST(test_endless_conflicts_fail_the_command_after_pauses)
{
    struct hm_admin_call call = {.replicas = 1, .conflicts = REQUESTS_MAX};
    paused_ms = 0;
    hm_store_admin.before_leave(&call);
    assert_int_equal(call.requests, 50);
    assert_int_equal(paused_ms, 5000);
    assert_non_null(strstr(call.problem, "after 50 attempts: conflict"));
}

TEST(test_the_limit_applies_to_each_replica)
{
    struct hm_admin_call call = {.replicas = 3, .conflicts = 49};
    hm_store_admin.before_leave(&call);
    assert_int_equal(call.replicas, 0);
    assert_string_equal(call.problem, "");
}
