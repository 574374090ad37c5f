/* The warnings and errors about the losses of a change to a host's instances. Each function appends
 * to `out`. A `site` or a `path` may be empty. No I/O. */
#pragma once

#include "core/service/availability.h"

/* ---- warnings, each of which is a whole line ---- */

/* The loss of a service or a site through `request`. */
void hm_loss_describe(const struct hm_message *request, const struct hm_name *service,
                      const struct hm_loss *loss, struct hm_buf *out);
/* The loss of a route to `service`. An empty `path` stands for the login of the whole site. */
void hm_route_loss_describe(const struct hm_name *service, const struct hm_loss *loss,
                            struct hm_bytes path, struct hm_buf *out);
/* A new, unavailable site has taken its name from a working wildcard. */
void hm_wildcard_loss_describe(const struct hm_loss *loss, struct hm_buf *out);
/* The losses are unknown, because nginx keeps its rules from before a restore. */
void hm_undecided_losses_describe(const struct hm_outage *undecided, struct hm_buf *out);

/* ---- errors ---- */

/* A change has left a service, or its site or route, with only unlisted working instances. */
void hm_split_outage_describe(const struct hm_name *service, const struct hm_split *split,
                              struct hm_bytes site, struct hm_bytes path, struct hm_buf *out);

/* ---- refusals, each of which ends with a clause to which the caller appends how to force ---- */

/* A change would cause the outage of hm_split_outage_describe. */
void hm_split_refusal_describe(const struct hm_name *service, const struct hm_split *split,
                               struct hm_bytes site, struct hm_bytes path, struct hm_buf *out);
/* `targets` is the reply to HM_REPLACEMENT_REVIEW_REQUEST. */
void hm_replacement_refusal_describe(const struct hm_announce *announce, struct hm_bytes targets,
                                     struct hm_buf *out);
/* The effect of a change is unknown, as in hm_undecided_losses_describe. */
void hm_undecided_refusal_describe(const struct hm_name *service, const struct hm_outage *undecided,
                                   struct hm_buf *out);
