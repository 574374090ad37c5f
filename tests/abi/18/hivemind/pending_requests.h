/* Lets a role skip expensive work whose result nobody waits for. Call these functions only in the
 * node's thread. Since release 1.3. */
#ifndef HIVEMIND_PENDING_REQUESTS_H
#define HIVEMIND_PENDING_REQUESTS_H

#include <hivemind/module.h>

#ifdef __cplusplus
extern "C" {
#endif

/* Returns false if the sender of the role request `token` is known to have left: a local command
 * has disconnected, the request has timed out, or a module of this node has abandoned the
 * request. Reply in either case, to release the token. */
bool hm_module_reply_is_awaited(const struct hm_module_ctx *ctx, uint64_t token);

/* Declares that this module no longer needs the reply to its hm_module_request `id`. The request
 * may still take effect, and the `role_reply` hook is still called. Ignores an unknown id. */
void hm_module_abandon_request(struct hm_module_ctx *ctx, uint64_t id);

#ifdef __cplusplus
}
#endif

#endif
