/* HM_SITE_REQUEST_CHANGE and HM_SITE_REQUEST_DECIDE (core/wire/site_requests.h). A control node
 * checks the request, commits it, and then polls each nginx node until that node applies the
 * change. */
#pragma once

#include "core/sites/site_structs.h"

#include <hivemind/module.h>

/* A zeroed struct is valid. */
struct hm_site_requests {
    struct hm_pending_sites *items;
    size_t count;
};

/* Decodes the untrusted command of a request into `out` and `arena`, and sets `decided` to the
 * lines with the names that the request decides. Returns false after replying if the command is
 * malformed, if it has a key above the committed feature level, or if a DNS server or nginx runs
 * release 1.3. */
HM_MUST_USE bool hm_site_requests_accept(struct hm_module_ctx *ctx,
                                         const struct hm_role_request *request,
                                         struct hm_arena *arena, struct hm_sites_command *out,
                                         struct hm_bytes *decided);

/* The node must have the cluster's state, and the caller must have authorized the request. */
void hm_site_requests_on_change(struct hm_site_requests *requests, struct hm_module_ctx *ctx,
                                const struct hm_role_request *request);

/* The role's hooks, which ignore unknown ids. The tick returns the time of the next tick, or
 * HM_NEVER. */
void hm_site_requests_on_written(struct hm_site_requests *requests, struct hm_module_ctx *ctx,
                                 uint64_t write, const struct hm_reply *reply);
void hm_site_requests_on_reply(struct hm_site_requests *requests, struct hm_module_ctx *ctx,
                               uint64_t id, const struct hm_reply *reply);
hm_ms hm_site_requests_tick(struct hm_site_requests *requests, struct hm_module_ctx *ctx);
void hm_site_requests_fini(struct hm_site_requests *requests);
