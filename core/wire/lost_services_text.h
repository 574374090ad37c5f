/* The field `reason` of a successful instances_reply for all services lists the services whose last
 * host failed: the prefix, the names separated by ", ", and the suffix. */
#pragma once

#define HM_LOST_SERVICES_PREFIX "services that lost their last host: "
#define HM_LOST_SERVICES_SUFFIX "."
