#include "core/service/check_failure.h"

#include "core/service/availability_text.h"
#include "core/service/refusing_port.h"

/* The first statuses of the classes 2xx to 5xx, and then the first exit codes, have a value each.
 */
static constexpr unsigned FIRST_STATUS = 32;
static constexpr unsigned FIRST_CLASS = 2;
static constexpr unsigned CLASSES = 4;
static constexpr unsigned STATUSES_PER_CLASS = 32;
static constexpr unsigned FIRST_EXIT_CODE = FIRST_STATUS + CLASSES * STATUSES_PER_CLASS;
static constexpr int EXIT_CODES = 64;

uint8_t hm_check_failure_of_status(unsigned status)
{
    unsigned class = status / 100;
    if (class < FIRST_CLASS || class >= FIRST_CLASS + CLASSES ||
        status % 100 >= STATUSES_PER_CLASS) {
        return HM_FAILURE_HTTP;
    }
    return (uint8_t)(FIRST_STATUS + (class - FIRST_CLASS) * STATUSES_PER_CLASS + status % 100);
}

uint8_t hm_check_failure_of_exit_code(int code)
{
    if (code < 0 || code >= EXIT_CODES) {
        return HM_FAILURE_COMMAND;
    }
    return (uint8_t)(FIRST_EXIT_CODE + (unsigned)code);
}

static void describe_value(unsigned health, struct hm_buf *out)
{
    static const char *const texts[] = {
        [HM_HEALTH_TIMED_OUT] = "timed out",
        [HM_FAILURE_REFUSED] = "connection refused",
        [HM_FAILURE_NO_RESPONSE] = "no valid response",
        [HM_FAILURE_GRPC] = "the gRPC health check failed",
        [HM_FAILURE_COMMAND] = "the check command failed",
        [HM_FAILURE_HTTP] = "unexpected HTTP status",
        [HM_FAILURE_TTL_EXPIRED] = "TTL expired",
        [HM_FAILURE_REPORTED] = "reported by the application",
    };
    if (health < HM_COUNT(texts) && texts[health]) {
        hm_buf_append_text(out, texts[health]);
    } else if (health >= FIRST_STATUS && health < FIRST_EXIT_CODE) {
        unsigned offset = health - FIRST_STATUS;
        hm_buf_printf(out, "HTTP status %u%02u", FIRST_CLASS + offset / STATUSES_PER_CLASS,
                      offset % STATUSES_PER_CLASS);
    } else if (health >= FIRST_EXIT_CODE && health < FIRST_EXIT_CODE + EXIT_CODES) {
        hm_buf_printf(out, "exit status %u", health - FIRST_EXIT_CODE);
    }
}

void hm_check_failure_describe(const struct hm_service *service, struct hm_buf *out)
{
    enum hm_instance_condition condition = hm_condition_of(service, false, false);
    if (condition == HM_CONDITION_FAILING) {
        describe_value(service->health, out);
    } else if (condition == HM_CONDITION_CLOSED) {
        hm_buf_append_text(out, hm_condition_text(condition));
    } else if (condition == HM_CONDITION_HEALTHY && hm_service_refuses(service)) {
        hm_buf_append_text(out, "its port refuses connections");
    }
}
