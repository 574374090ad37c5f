/* The mark of a service that a container manages. Commands and the HTTP API cannot change such a
 * service, and the mark outlasts restarts, so the host role recognizes it even without the module
 * that sets it. */
#pragma once

/* The ID prefix of the service's first check, which is reported externally
 * (core/service/check_tag.h).
 */
#define HM_CHECK_CONTAINER "container "
