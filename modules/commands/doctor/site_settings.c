/* Reports site settings whose combination has an effect that is probably unintended. */
#include "core/wire/setting_review.h"
#include "modules/commands/doctor/checks.h"

static void note_review(struct hm_doctor *doctor, uint32_t number, struct hm_bytes body)
{
    const struct hm_message query =
        HM_MSG(role_call, .role = hm_name_of("control"), .number = number, .body = body,
               .timeout_ms = hm_doctor_role_timeout_ms(doctor));
    struct hm_message reply;
    struct hm_bytes line;
    if (!doctor->has_control || !hm_doctor_query(doctor, &query, HM_MSG_answer, &reply)) {
        return; /* other checks report a control plane that is unavailable */
    }
    while (hm_text_line(&reply.answer.data, &line)) {
        hm_doctor_note(doctor, "%.*s", HM_TEXT(line));
    }
}

void hm_check_site_settings(struct hm_doctor *doctor)
{
    const char *host = hm_doctor_status_field(doctor, "name");
    note_review(doctor, HM_SETTING_REVIEW_REQUEST, (struct hm_bytes){0});
    if (host) {
        HM_LOCAL(hm_buf, body);
        hm_buf_printf(&body, "%s 0 0", host);
        note_review(doctor, HM_SHARED_PORTS_REQUEST, hm_buf_view(&body));
    }
}
