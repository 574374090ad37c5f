/* Reports site settings whose combination has an effect that is probably unintended. */
#include "core/wire/setting_review.h"
#include "modules/doctor/doctor.h"

void hm_check_site_settings(struct hm_doctor *doctor)
{
    const struct hm_message query =
        HM_MSG(role_call, .role = hm_name_of("control"), .number = HM_SETTING_REVIEW_REQUEST,
               .timeout_ms = hm_doctor_role_timeout_ms(doctor));
    struct hm_message reply;
    struct hm_bytes line;
    if (!doctor->has_control || !hm_doctor_query(doctor, &query, HM_MSG_answer, &reply)) {
        return; /* other checks report a control plane that is unavailable or runs release 1.1 */
    }
    while (hm_text_line(&reply.answer.data, &line)) {
        hm_doctor_note(doctor, "%.*s", HM_TEXT(line));
    }
}
