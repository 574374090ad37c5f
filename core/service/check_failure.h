/* Why a health check has begun to fail, as a further value of service.health. The event log thereby
 * keeps the cause, but not the check's output, which may contain secrets. Every release reads an
 * unknown value as HM_HEALTH_FAILING. The values are stored, so they must never change. */
#pragma once

#include "core/wire/message.h"

enum : uint8_t {
    HM_FAILURE_REFUSED = HM_HEALTH_TIMED_OUT + 1,
    HM_FAILURE_NO_RESPONSE, /* the connection or TLS has failed, or the response is not HTTP */
    HM_FAILURE_GRPC,
    HM_FAILURE_COMMAND, /* without an exit code that has its own value */
    HM_FAILURE_HTTP,    /* likewise for the status */
    HM_FAILURE_TTL_EXPIRED,
    HM_FAILURE_REPORTED,
};

/* Return the value for an unexpected HTTP status, and for the exit code of a check command. */
uint8_t hm_check_failure_of_status(unsigned status);
uint8_t hm_check_failure_of_exit_code(int code);
/* Appends what is wrong with a service, such as "HTTP status 500". Appends nothing if the service
 * works or is drained, or if its host has published no cause. */
void hm_check_failure_describe(const struct hm_service *service, struct hm_buf *out);
