/* The services that nginx routes by other rules than the listings show, because it keeps those
 * rules after a restore (kept_rules.h). No I/O. */
#pragma once

#include "core/state/view/records.h"
#include "core/wire/message.h"

/* Sets `out->outages`, in `arena`, to one entry for each such service, or only for `service` unless
 * that name is empty. An entry has an empty `vhost` if the split differs, and otherwise a site that
 * depends on the service under only one set of rules. Without the marker of a restore, there is no
 * entry. Returns the number of rules that were examined. */
size_t hm_undecided_services_list(const struct hm_records *records, const struct hm_name *service,
                                  struct hm_arena *arena, struct hm_instances_reply *out);
