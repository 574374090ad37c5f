/* Sends one role request to every nginx node or to other chosen nodes, and repeats the request for
 * each node until the caller accepts a reply. */
#pragma once

#include <hivemind/module.h>

#include <jansson.h>

struct hm_nginx_target {
    struct hm_id id;
    struct hm_name name;
    const char *role;
    uint64_t request; /* the pending request; 0: none */
    hm_ms send_at;
    uint32_t pause_ms;
    bool is_done; /* set by the caller: the node gets no further request */
};

/* A zeroed struct is valid, and has no targets. */
struct hm_nginx_fanout {
    struct hm_nginx_target *targets;
    size_t count;
};

/* Makes each current member with the role nginx a target. Sends nothing. */
void hm_nginx_fanout_init(struct hm_nginx_fanout *fanout, const struct hm_module_ctx *ctx);
/* Makes a member a target in one of its roles. `role` must be static. */
void hm_nginx_fanout_add(struct hm_nginx_fanout *fanout, const struct hm_module_member *member,
                         const char *role);
void hm_nginx_fanout_fini(struct hm_nginx_fanout *fanout);

/* Sends the requests that are due. `number` is a request of the targets' roles. Returns the time at
 * which the next request is due, or HM_NEVER. */
hm_ms hm_nginx_fanout_send(struct hm_nginx_fanout *fanout, struct hm_module_ctx *ctx,
                           uint32_t number, struct hm_bytes body, uint32_t timeout_ms);

/* For the hook `role_reply`. Returns the target of the request `id`, or NULL if the request does
 * not belong to this fan-out. Unless the caller sets `is_done`, the request is repeated after a
 * pause. */
struct hm_nginx_target *hm_nginx_fanout_end_request(struct hm_nginx_fanout *fanout, uint64_t id,
                                                    hm_ms now);

/* Returns true if every target is done. */
bool hm_nginx_fanout_is_done(const struct hm_nginx_fanout *fanout);

/* Returns a new array with the names of the nginx nodes that the cluster has removed as failed.
 * Such a node may only be partitioned, and still serve clients. */
json_t *hm_nginx_list_failed(const struct hm_module_ctx *ctx);
