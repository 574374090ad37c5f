/* Checks that the control node can read the record of every declared site. */
#include "modules/commands/nginx/admin.h"

#include "modules/commands/nginx/site_reader.h"

void hm_check_site_declarations(struct hm_doctor *doctor)
{
    if (!hm_doctor_has_role(doctor, "control")) {
        return;
    }
    struct hm_site_reader reader = {.doctor = doctor};
    for (const struct hm_site_declaration *site; (site = hm_site_reader_next(&reader));) {
        if (site->service.size == 0) { /* see hm_declared_name_read */
            hm_doctor_problem(doctor,
                              "the stored declaration of %.*s has an unknown or invalid key, so "
                              "nginx denies all clients",
                              HM_TEXT(site->name));
            hm_doctor_fix(doctor, "hivemind site apply FILE  # declares the site again");
        }
    }
}
