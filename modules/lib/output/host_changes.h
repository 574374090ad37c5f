/* The differences between two configurations of a host, for the description of an event. */
#pragma once

#include "core/wire/message.h"

#include <jansson.h>

/* Returns a new array with an object for each instance that differs: `service`, `port`, `from`,
 * `to`, an optional `reason`, and `text`. `from` and `to` are conditions, or `new`, `withdrawn` and
 * `expired`. A change of the host's own addresses or tags is an object with only `text`.
 *
 * `before` is nullptr if it is unknown; all instances are then listed, without `from`. `after` is
 * nullptr if the host is removed; `to` is then `removed`, and the reason is `departure`. All texts
 * must be plain. */
json_t *hm_host_changes_list(const char *host, const struct hm_host_config *before,
                             const struct hm_host_config *after, const char *departure);
