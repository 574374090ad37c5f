/* The advice about sites that several commands print. */
#pragma once

#include "core/wire/message.h"

/* Appends why a site or route cannot use `service`, all of whose instances have --vhost (rule 1 of
 * docs/reference/sites.md), and the cure. `listed` is a name that those instances list, or is empty
 * if the caller knows none. The text begins in lower case, and has no final period. */
void hm_site_advise_vhost_only(const struct hm_name *service, struct hm_bytes listed,
                               struct hm_buf *out);
