/* Health checks of services: when to run them, and what their results mean. */
#pragma once

#include "modules/roles/host/health_checks/check_plan.h"

#include <hivemind/module.h>

struct hm_check;

/* All checks of a node. */
struct hm_checks {
    struct hm_module_ctx *ctx;
    struct hm_check *first;
    /* The host's first address, and its first one of the other family; none without one. A port
     * is open when a program listens at either. */
    struct hm_addr address, other_address;
    uint32_t created_count; /* number of checks created so far */
    bool changed; /* the health of a check has changed since hm_checks_tick last reported it */
    struct hm_port_scanner *scanner; /* NULL in the simulator */
    hm_ms scan_started_at;           /* start of the running port scan; HM_NEVER: none */
    hm_ms scan_poll_at;              /* when to check whether the running scan has finished */
    hm_ms rescan_at;  /* earliest time to scan again for ports that are already closed */
    bool awaits_scan; /* hm_check_assume_health was called, so the next tick waits for its scan */
};

void hm_checks_init(struct hm_checks *checks, struct hm_module_ctx *ctx);
/* Waits for a running port scan, and frees the scanner. */
void hm_checks_fini(struct hm_checks *checks);

/* Checks `addr` from now on; `name` is for the log. Copies its arguments. Where there are no
 * sockets (in the simulator) the check never runs. */
struct hm_check *hm_check_new(struct hm_checks *checks, const struct hm_check_plan *plan,
                              const struct hm_name *name, const struct hm_addr *addr,
                              enum hm_health health);
void hm_check_free(struct hm_check *check);
/* Returns true if `check` was created for an equal plan and address. */
bool hm_check_matches_plan(const struct hm_check *check, const struct hm_check_plan *plan,
                           const struct hm_addr *addr);
/* Copies the results of the checks that already existed in `before`. */
void hm_check_inherit(struct hm_check *check, const struct hm_check *before);
enum hm_health hm_check_health(const struct hm_check *check);
/* Returns true if the service's port has closed, or its process has exited. */
bool hm_check_is_closed(const struct hm_check *check);
/* Returns the value of service.health for a failing service (core/service/check_failure.h).
 * HM_HEALTH_TIMED_OUT means that all failed runs of a check have timed out. An application that
 * fails its check on purpose, in order to shut down, responds or refuses. */
uint8_t hm_check_failure(const struct hm_check *check);
/* Returns true if the default check has never found a listener, and the port refuses connections.
 * `check` may be NULL. */
bool hm_check_refuses(const struct hm_check *check);
/* Initializes checks that have no result with the service's previous health. A port that was
 * open is treated as closed until the next tick checks it. */
void hm_check_assume_health(struct hm_check *check, enum hm_health health);
/* Like hm_check_assume_health, for a service that was passing before the machine booted. The
 * service is failing until its first pass, and is checked more often meanwhile. */
void hm_check_assume_starting(struct hm_check *check);
/* Returns true until the service has passed after hm_check_assume_starting. */
[[nodiscard]] bool hm_check_is_starting(const struct hm_check *check);

/* If `waits` is true, holds the service until a new check passes, regardless of earlier results.
 * Otherwise releases the hold. */
void hm_check_wait(struct hm_check *check, bool waits);
bool hm_check_waits(const struct hm_check *check);
/* Requests a new result from each check of a service. Skips checks that may take longer than
 * `timeout_ms`, and TTL checks. For a port that was never open, the result is that of a connection.
 * `check` may be NULL. */
void hm_check_request_result(struct hm_check *check, uint32_t timeout_ms);
/* Returns true while a result that hm_check_request_result requested is missing. */
bool hm_check_is_result_pending(const struct hm_check *check);
/* Returns true if the missing result is that of a port that was never open. */
bool hm_check_awaits_connection(const struct hm_check *check);
/* Returns the first check of a service that is not passing, or whose latest run has not confirmed
 * that state. Returns NULL if there is none. A port that was never open is ignored. */
const struct hm_check *hm_check_find_not_passing(const struct hm_check *check);
/* Returns the check's id and the reason for its last failure, or "" if it has not failed. */
const char *hm_check_failure_reason(const struct hm_check *check);
/* Returns the next check of the same service, or NULL. Each check has a separate failure reason. */
const struct hm_check *hm_check_next(const struct hm_check *check);
/* Reports the result of a TTL check. Returns false if there is no TTL check with this id. Unlike
 * a failed probe, a self-reported failure is authoritative: the instance gets no traffic even if
 * no other instance is healthy. HM_HEALTH_CLOSED marks it as stopped until a pass is reported. */
bool hm_check_report(struct hm_check *check, const char *id, enum hm_health health,
                     const char *why);
/* Returns true if a check has been failing for `gone_ms`, so the service must be deregistered. */
bool hm_check_is_gone(const struct hm_check *check, hm_ms now);

/* Starts the checks that are due, and aborts those that timed out. Returns true if the health of
 * a check changed. */
bool hm_checks_tick(struct hm_checks *checks, hm_ms now);
hm_ms hm_checks_deadline(const struct hm_checks *checks);
