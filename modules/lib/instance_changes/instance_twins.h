/* A twin of an instance is an instance of the same service on another host, with the same
 * condition, tags, virtual hosts and sites. If each instance of a host has a twin, no change of
 * that host causes a loss, so a review need not read the rest of the service. */
#pragma once

#include "core/wire/message.h"

/* Returns true if each instance of `service` in `own` has a twin in `others`. */
bool hm_instances_have_twins(const struct hm_instances_reply *own, const struct hm_name *service,
                             const struct hm_instances_reply *others);
