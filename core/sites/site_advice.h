/* The texts about sites that several commands print. */
#pragma once

#include "core/wire/message.h"

/* The value of `allow` that admits no client. A declaration stores it as an empty list. */
#define HM_SITE_ALLOW_NONE "none"

/* Returns the field `allow` of a site or a route as a file spells it, without the brackets. */
struct hm_bytes hm_site_spell_allow(struct hm_bytes allow);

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
