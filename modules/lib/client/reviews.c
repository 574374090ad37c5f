#include "modules/lib/client/reviews.h"

#include <hivemind/system.h>

#include <stdio.h>
#include <time.h>

#define QUERY_MS 1000u
#define RETRY_MS 20

void hm_review_request(struct hm_client *client, const char *role, uint32_t number,
                       struct hm_bytes body, struct hm_buf *out)
{
    const struct hm_message query =
        HM_MSG(role_call, .role = hm_name_of(role), .number = number,
               .timeout_ms = hm_min(client->timeout_ms / 2, QUERY_MS), .body = body);
    for (hm_ms end = hm_now_ms() + QUERY_MS; hm_now_ms() < end;) {
        HM_LOCAL(hm_arena, arena);
        struct hm_message reply = {.kind = HM_MSG_NONE};
        if (hm_control_request(&client->control, &query, client->timeout_ms, HM_MSG_answer, &arena,
                               &reply) == HM_OK) {
            hm_buf_set(out, reply.answer.data);
        }
        if (reply.kind != HM_MSG_answer || reply.answer.status != HM_BUSY) {
            return;
        }
        nanosleep(&(struct timespec){.tv_nsec = RETRY_MS * 1000000L}, NULL);
    }
}

void hm_review_print_warnings(struct hm_bytes text)
{
    fflush(stdout);
    for (struct hm_bytes line; hm_text_line(&text, &line);) {
        hm_print_error("warning: %.*s", HM_TEXT(line));
    }
}

void hm_review_print(struct hm_client *client, const char *role, uint32_t number,
                     struct hm_bytes body)
{
    HM_LOCAL(hm_buf, warnings);
    hm_review_request(client, role, number, body, &warnings);
    hm_review_print_warnings(hm_buf_view(&warnings));
}
