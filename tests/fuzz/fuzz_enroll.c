/* Fuzzes the parts of token enrollment that unauthenticated clients can reach: the text of a token;
 * modified requests and responses, which must all be rejected; and random messages in a valid
 * request, which the replicated state then processes. */
#include "core/base/assert.h"
#include "core/crypto/enroll_frames.h"
#include "core/log/replica.h"
#include "core/state/authorization/authorization.h"
#include "core/state/authorization/join_token_rules.h"
#include "tests/test_keys.h"

#include <string.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static const struct hm_key key = {{1, 2, 3, 4}};
static const uint8_t secret[HM_ENROLL_SECRET_BYTES] = {5};

enum { FOUNDER = 1, MACHINE };

static struct hm_token own_token(void)
{
    struct hm_token token = {.seed = {6}};
    hm_token_hash_key(&key, token.key_hash);
    return token;
}

static void try_text(struct hm_bytes input)
{
    struct hm_token token = {0};
    struct hm_token again = {0};
    struct hm_bytes addresses;
    struct hm_buf error = {0};
    char text[HM_TOKEN_TEXT_BYTES];
    if (hm_token_parse(input, &token, &addresses, &error) == HM_OK) {
        hm_token_format(&token, text);
        HM_ASSERT(error.size == 0 && addresses.size < input.size);
        HM_ASSERT(hm_token_parse(hm_bytes_of_text(text), &again, &addresses, &error) == HM_OK);
        HM_ASSERT(memcmp(&token, &again, sizeof token) == 0 && addresses.size == 0);
    } else {
        HM_ASSERT(error.size > 0);
    }
    hm_buf_fini(&error);
}

/* Overwrites the frame with the input. Returns true if any of the first `counts` bytes changed. */
static bool put_over(uint8_t *frame, size_t size, size_t counts, struct hm_bytes input)
{
    size_t over = input.size < size ? input.size : size;
    bool changed = memcmp(frame, input.data, over < counts ? over : counts) != 0;
    memcpy(frame, input.data, over);
    return changed;
}

static void try_frames(struct hm_bytes input)
{
    static const char text[] = "body";
    struct hm_token token = own_token();
    uint8_t question[HM_ENROLL_FRAME_BYTES];
    uint8_t changed[HM_ENROLL_FRAME_BYTES];
    struct hm_enroll_request read;
    struct hm_bytes body;
    struct hm_buf answer = {0};
    struct hm_buf plain = {0};
    struct hm_key reported;
    bool has_key;
    hm_enroll_build_request(&token, secret, hm_bytes_of_text(text), question);
    memcpy(changed, question, sizeof question);
    /* hm_enroll_read does not verify the machine's signature at the end. */
    bool differs = put_over(changed, sizeof changed, sizeof changed - HM_SIGNATURE_BYTES, input);
    enum hm_status status =
        hm_enroll_read(token.key_hash, (struct hm_bytes){changed, sizeof changed}, &read, &body);
    HM_ASSERT((status == HM_OK) == !differs);
    (void)hm_enroll_read(token.key_hash, input, &read, &body);
    HM_ASSERT(hm_enroll_read(token.key_hash, (struct hm_bytes){question, sizeof question}, &read,
                             &body) == HM_OK);
    HM_ASSERT(hm_enroll_reply(&key, true, &read, secret, hm_bytes_of_text(text), &answer) == HM_OK);
    differs = put_over(answer.data, answer.size, answer.size, input);
    status =
        hm_enroll_open(&token, secret, question, hm_buf_view(&answer), &reported, &has_key, &plain);
    HM_ASSERT((status == HM_OK) == !differs);
    HM_ASSERT(hm_enroll_open(&token, secret, question, input, &reported, &has_key, &plain) !=
                  HM_OK ||
              hm_bytes_equal(input, hm_buf_view(&answer)));
    hm_buf_fini(&answer);
    hm_buf_fini(&plain);
}

/* ---- the content ---- */

static struct hm_outcome apply(struct hm_replica *replica, uint64_t time_ms,
                               const struct hm_message *request)
{
    struct hm_buf body = {0};
    struct hm_outcome outcome;
    hm_message_encode(&body, request);
    hm_replica_apply(replica,
                     &(struct hm_log_request){.session = peer_id(FOUNDER),
                                              .time_ms = time_ms,
                                              .request = hm_buf_view(&body)},
                     0, &outcome);
    hm_buf_fini(&body);
    return outcome;
}

static struct hm_bytes public_key_of(uint8_t number)
{
    return (struct hm_bytes){peer_key(number)->public_key, HM_PUBLIC_KEY_BYTES};
}

static void decide(const struct hm_message *request, struct hm_bytes public_key)
{
    struct hm_state *state = hm_state_new();
    struct hm_replica replica;
    struct hm_label control = {hm_name_of("control")};
    struct hm_member first_member = {.id = peer_id(FOUNDER),
                                     .name = hm_name_of("c1"),
                                     .addr = {.family = 4, .ip = {10, 0, 0, 1}, .port = 1},
                                     .roles = &control,
                                     .roles_count = 1,
                                     .feature = HM_FEATURE_LEVEL};
    struct hm_message found = HM_MSG(request_bootstrap, .cluster = 1, .history = first_member.id,
                                     .first_member = first_member, .key = public_key_of(FOUNDER));
    struct hm_message create =
        HM_MSG(request_token, .token = hm_state_token_id(public_key),
               .terms = {.public_key = public_key, .uses = 1}, .lasts_ms = 1000);
    hm_replica_init(&replica, &hm_state_machine, state);
    HM_ASSERT(apply(&replica, 1, &found).status == HM_OK);
    HM_ASSERT(apply(&replica, 2, &create).status == HM_OK);
    struct hm_outcome early = {.status = HM_OK};
    (void)hm_state_refuses_enroll(state, &request->request_enroll, 3, &early);
    struct hm_outcome outcome = apply(&replica, 3, request);
    HM_ASSERT(outcome.status == early.status || !hm_message_is_plain(request));
    HM_ASSERT(outcome.status != HM_OK || outcome.data.size <= HM_ENROLL_REPLY_MAX);
    HM_ASSERT(outcome.status == HM_OK || outcome.events == 0);
    hm_replica_fini(&replica);
    hm_state_free(state);
}

static void try_content(struct hm_bytes input)
{
    struct hm_token token = own_token();
    uint8_t frame[HM_ENROLL_FRAME_BYTES];
    uint8_t public_key[HM_TOKEN_PUBLIC_BYTES];
    struct hm_enroll_request read;
    struct hm_bytes body;
    struct hm_arena arena = {0};
    struct hm_message request;
    input.size = input.size < HM_ENROLL_BODY_MAX ? input.size : HM_ENROLL_BODY_MAX;
    hm_enroll_build_request(&token, secret, input, frame);
    struct hm_bytes frame_bytes = {frame, sizeof frame};
    HM_ASSERT(hm_enroll_read(token.key_hash, frame_bytes, &read, &body) == HM_OK);
    HM_ASSERT(hm_bytes_equal(body, input));
    hm_token_public(&token, public_key);
    HM_ASSERT(hm_enroll_is_signed(frame_bytes, (struct hm_bytes){public_key, sizeof public_key}));
    if (hm_message_decode_only(body, HM_MSG_request_enroll, &arena, &request) == HM_OK) {
        decide(&request, (struct hm_bytes){public_key, sizeof public_key});
        request.request_enroll.public_key = (struct hm_bytes){public_key, sizeof public_key};
        decide(&request, request.request_enroll.public_key);
        request.request_enroll.key = public_key_of(MACHINE);
        decide(&request, request.request_enroll.public_key);
        request.request_enroll.challenge = (struct hm_enroll_challenge){UINT64_MAX, 2};
        decide(&request, request.request_enroll.public_key);
    }
    hm_arena_fini(&arena);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct hm_bytes input = {data, size};
    if (size > 0) {
        try_text(input);
        try_frames(input);
        try_content(input);
    }
    return 0;
}
