/* The names of release 1.0 that have been replaced. They remain available throughout 1.x, in source
 * code and as exported symbols. The other headers include this header. */
#ifndef HIVEMIND_DEPRECATED_H
#define HIVEMIND_DEPRECATED_H

#include <hivemind/status.h>

#include <stdbool.h>
#include <stddef.h>

#ifdef __cplusplus
extern "C" {
#endif

#define HM_ROLE_OF_ZONES HM_ROLE_DNS
#define HM_SCOPE_CLOSED  HM_SCOPE_VHOST_ALLOWLISTS
#define HM_EXPOSED       HM_EXPOSED_SECRETS_PREFIX

struct hivemind_server;
struct hm_addr;
struct hm_buf;
struct hm_bytes;
struct hm_module_ctx;
struct hm_role_request;
struct json_t;

/* Use hm_bytes_has_prefix. */
bool hm_bytes_begin(struct hm_bytes bytes, struct hm_bytes prefix);
/* Use hm_text_best_match. */
const char *hm_text_closer(const char *word, const char *best, const char *candidate);
/* Use hm_json_append_escaped. */
void hm_json_append_shown(const struct json_t *json, size_t flags, struct hm_buf *out);
/* Use hm_module_is_reachable. */
bool hm_module_reaches(const struct hm_module_ctx *ctx, const struct hm_addr *addr);
/* Use hm_module_authorize_command. */
HM_MUST_USE bool hm_module_may_command(struct hm_module_ctx *ctx,
                                       const struct hm_role_request *request);
/* Use hivemind_report_disconnect. */
void hivemind_lost(struct hivemind_server *server, const char *address);

#ifdef __cplusplus
}
#endif

#endif
