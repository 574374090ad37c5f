#include "modules/lib/client/machine_history.h"

#include "core/wire/departure_requests.h"

int hm_machine_history_fetch(struct hm_client *client, const struct hm_name *name,
                             struct hm_machine_history *out)
{
    const struct hm_message request =
        HM_MSG(role_call, .role = hm_name_of("control"), .number = HM_DEPARTURES_REQUEST,
               .body = hm_name_bytes(name), .timeout_ms = client->timeout_ms);
    struct hm_message reply;
    int code = hm_client_answer(client, &request, client->timeout_ms, HM_MSG_answer, &reply);
    if (code != EXIT_OK) {
        return code;
    }
    struct hm_bytes data = hm_arena_copy(&out->arena, reply.answer.data);
    enum hm_status status =
        hm_message_decode_only(data, HM_MSG_departure_listing, &out->arena, &reply);
    if (status != HM_OK) {
        return hm_print_no_response(status, 0);
    }
    out->listing = reply.departure_listing;
    return EXIT_OK;
}

const struct hm_departure *hm_machine_history_find(const struct hm_machine_history *history,
                                                   const struct hm_name *name)
{
    for (size_t i = history->listing.departures_count; i > 0; i--) {
        if (hm_name_equal_nocase(&history->listing.departures[i - 1].name, name)) {
            return &history->listing.departures[i - 1];
        }
    }
    return NULL;
}

void hm_machine_history_fini(struct hm_machine_history *history)
{
    hm_arena_fini(&history->arena);
}
