/* What an nginx node reports about its request log. */
#pragma once

#include <stdint.h>

/* The default file, beside nginx's error log, and the size at which that file stops growing unless
 * it is rotated. */
#define HM_REQUEST_LOG_FILE "hivemind-requests.log"
constexpr uint64_t HM_REQUEST_LOG_BYTES_MAX = 1u << 30;

/* Why the workers discard lines. */
enum hm_request_log_fault : uint8_t {
    HM_REQUEST_LOG_NO_FAULT,
    HM_REQUEST_LOG_SIZE_LIMIT,
    HM_REQUEST_LOG_DISK_FULL,
    HM_REQUEST_LOG_WRITE_FAILED,
    HM_REQUEST_LOG_FAULT_COUNT,
};

/* The status field that exists during a fault. Its value is the fault's `code`. */
#define HM_REQUEST_LOG_STATUS_FIELD "nginx.request_log_stopped"

static const struct {
    const char *code;
    const char *cause;
    const char *remedy;
} hm_request_log_faults[HM_REQUEST_LOG_FAULT_COUNT] = {
    [HM_REQUEST_LOG_SIZE_LIMIT] =
        {"size_limit", HM_REQUEST_LOG_FILE " has reached 1 GiB",
         "Rotate the file daily, for example with logrotate, or name a file "
         "without a limit in `hivemind_request_log`"},
    [HM_REQUEST_LOG_DISK_FULL] = {"disk_full", "the disk is almost full",
                                  "Free space on that disk"},
    [HM_REQUEST_LOG_WRITE_FAILED] = {"write_failed", "a write has failed",
                                     "Check the file and its disk"},
};
