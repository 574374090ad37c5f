/* The advice about sites that several commands print. */
#pragma once

#include "core/wire/message.h"

/* Appends why a site or route cannot use `service`, all of whose instances have --vhost (rule 1 of
 * docs/reference/sites.md). The text begins in lower case, and has no final period. */
void hm_site_explain_vhost_only(const struct hm_name *service, struct hm_buf *out);
/* Appends the cure, which begins in upper case, and has no final period. `listed` is a name that
 * those instances list, or is empty if the caller knows none. */
void hm_site_cure_vhost_only(const struct hm_name *service, struct hm_bytes listed,
                             struct hm_buf *out);
/* Appends the explanation, followed by the cure. */
void hm_site_advise_vhost_only(const struct hm_name *service, struct hm_bytes listed,
                               struct hm_buf *out);
