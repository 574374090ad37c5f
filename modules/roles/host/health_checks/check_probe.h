/* One attempt to reach a service. A TCP probe passes when the connection has been made, an HTTP
 * probe when the answer has the expected status and its announced body, and a gRPC probe when the
 * health service reports SERVING. The caller limits the time. */
#pragma once

#include "modules/roles/host/health_checks/check.h"

struct hm_probe;

/* Called once for every probe that was started and not freed before its result, but never before
 * hm_probe_start has returned. `result` is HM_HEALTH_PASSING, or the cause of a failure
 * (core/service/check_failure.h). `why` describes a failure, and is valid during the call. */
typedef void hm_probe_done(void *user, uint8_t result, const char *why);

/* Starts a probe; `plan` is copied. Every probe opens a new connection, because a reused
 * connection would hide a failure to accept. On an immediate failure, sets `why` and returns
 * NULL without calling `done`. */
struct hm_probe *hm_probe_start(const struct hm_module_io *io, const struct hm_addr *addr,
                                const struct hm_check_plan *plan, hm_probe_done *done, void *user,
                                const char **why);
/* Returns true while the probe has a connection. After its result, an HTTP probe reads the rest of
 * the body, because closing the connection early would cause an error in the application. */
bool hm_probe_is_open(const struct hm_probe *probe);
/* Closes the connection, and frees the probe. Must not be called from `done`. Accepts NULL. */
void hm_probe_free(struct hm_probe *probe);
