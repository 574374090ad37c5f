/* Warnings of `announce` about settings that reach further, or less far, than the user may expect.
 */
#pragma once

#include "core/cli/framework/cli.h"

/* Prints to standard error which settings of an announcement affect other versions of a split,
 * which public services share its port with a restricted service, which retained rules apply, and
 * which subdomains stay more open than an announced wildcard. `index` is the announcement's event,
 * or 0. A query that fails omits its warnings. Returns true if the versions of the split are known
 * to disagree on backend-https. */
bool hm_setting_warnings_print(struct hm_client *client, const struct hm_announce *announce,
                               uint64_t index);

/* Returns true if the instance `before` has a site, and if its virtual hosts and those of
 * `announce` are all declared for the service. Returns false if no control node responds. */
bool hm_sites_are_declared(struct hm_client *client, const struct hm_instance_view *before,
                           const struct hm_announce *announce);
