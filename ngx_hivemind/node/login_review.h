/* Finds the virtual hosts and routes that reach a service without the login that the service has on
 * another site. A login belongs to a `server` block, not to the service. */
#pragma once

#include "core/state/records.h"
#include "ngx_hivemind/routing/table.h"

/* Appends the reply to HM_LOGIN_REVIEW_REQUEST (core/wire/setting_review.h). `servers` is the
 * result of hm_login_servers_list. `service` is the untrusted body of the request. */
void hm_login_review_append(const struct hm_records *records, const struct hm_table *table,
                            struct hm_bytes servers, struct hm_bytes service, struct hm_buf *out);
