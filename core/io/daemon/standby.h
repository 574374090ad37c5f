/* Serves the control socket while the node is waiting for an address. */
#pragma once

#include "core/base/ids.h"

#include <uv.h>

struct hm_standby;

/* Takes ownership of a listener from hm_control_listen and serves it. `status` shows `why` as
 * the summary, and other commands fail with that text. `name` and `why` are borrowed; `why` may
 * change. */
struct hm_standby *hm_standby_new(uv_loop_t *loop, int fd, const struct hm_name *name,
                                  const char *why);
/* The loop must run once more. Accepts NULL. */
void hm_standby_free(struct hm_standby *standby);
