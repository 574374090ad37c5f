/* Warnings of `announce` about settings that reach further, or less far, than the user may expect.
 */
#pragma once

#include "modules/commands/services/announce_listings.h"

/* Prints to standard error which public services share the application or the files of an
 * announcement with a restricted service. `index` is the announcement's event, or 0. Returns true,
 * after printing an error, if there are such services and another service has lost the port.
 * Returns false if a query fails. */
[[nodiscard]] bool hm_shared_port_is_leaking(struct hm_announce_listings *listings,
                                             const struct hm_announce *announce, uint64_t index);
/* Prints to standard error which settings of an announcement affect other versions of a split, and
 * how its names conflict with the declared sites. A query that fails omits its warnings. Returns
 * true if the versions of the split are known to disagree on backend-https. */
bool hm_setting_warnings_print(struct hm_announce_listings *listings,
                               const struct hm_announce *announce, uint64_t index);
/* Prints the routes that the virtual hosts inherit from declared wildcards, and their guards, to
 * standard output. */
void hm_inherited_routes_print(struct hm_client *client, const struct hm_announce *announce,
                               uint64_t index);

/* Returns true if the instance `before` has a site, and if its virtual hosts and those of
 * `announce` are all declared for the service. Returns false if no control node responds. */
bool hm_sites_are_declared(struct hm_client *client, const struct hm_instance_view *before,
                           const struct hm_announce *announce);

/* Sends a query for a hint without printing errors. Returns false if the query fails. */
bool hm_hint_query(struct hm_client *client, const struct hm_message *query,
                   enum hm_message_kind kind, struct hm_message *reply);
