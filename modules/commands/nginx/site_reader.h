/* Reads the declared sites from a control node, for the checks of `hivemind doctor`. */
#pragma once

#include "core/sites/site_structs.h"
#include "modules/lib/diagnosis/doctor.h"

/* Set `doctor`, and zero the other fields. */
struct hm_site_reader {
    struct hm_doctor *doctor;
    struct hm_sites_page page;
    uint32_t position; /* of the next name in `page` */
    size_t page_count;
};

/* Returns the next declared site, which is valid until hm_doctor_fini. Omits redirects. Returns
 * nullptr at the end, and if no control node responds. */
[[nodiscard]] const struct hm_site_declaration *hm_site_reader_next(struct hm_site_reader *reader);
