/* Attributes the errors of a service to its instances, by their traffic figures. */
#pragma once

#include "core/wire/message.h"

#include <jansson.h>

/* Converts the untrusted reply to HM_TRAFFIC_REQUEST_FIGURES for one service. Returns a new object
 * whose keys are the addresses of the instances with a high error ratio. Returns null if the
 * figures do not show which instances cause the errors. */
[[nodiscard]] json_t *hm_erring_instances_read(struct hm_bytes reply);
/* Returns true if that object has the instance, and the instance still receives requests. */
bool hm_erring_instances_have(const json_t *addresses, const struct hm_instance_view *instance);
