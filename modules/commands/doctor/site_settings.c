/* Reports site settings whose combination has an effect that is probably unintended. */
#include "core/wire/setting_review.h"
#include "modules/commands/doctor/checks.h"

void hm_check_site_settings(struct hm_doctor *doctor)
{
    const char *host = hm_doctor_status_field(doctor, "name");
    hm_doctor_note_review(doctor, HM_SETTING_REVIEW_REQUEST, (struct hm_bytes){0});
    if (host) {
        HM_LOCAL(hm_buf, body);
        hm_buf_printf(&body, "%s 0 0", host);
        hm_doctor_note_review(doctor, HM_SHARED_PORTS_REQUEST, hm_buf_view(&body));
    }
}
