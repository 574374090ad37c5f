/* Changes of a service's split or pause. A control node commits the record, and then polls each
 * nginx node until that node applies the record. */
#pragma once

#include "modules/sites/nginx_fanout.h"

struct hm_confirmed_change;

/* What differs between splits and pauses. */
struct hm_confirmed_kind {
    const char *scope;
    uint32_t nginx_request; /* its body is the line "SERVICE", followed by the value */
    /* Appends why the write has failed, and what to do. HM_CONFLICT: another change came first. */
    void (*explain_failure)(const struct hm_confirmed_change *change, enum hm_status status,
                            struct hm_bytes cause, struct hm_buf *why);
    /* Adds the kind's own keys to the reply to a committed change. */
    void (*describe)(const struct hm_module_ctx *ctx, const struct hm_confirmed_change *change,
                     json_t *report);
};

/* A request that has no reply yet. */
struct hm_confirmed_change {
    const struct hm_confirmed_kind *kind;
    uint64_t token;
    struct hm_name service; /* in lower case */
    struct hm_buf value;    /* empty: the record is deleted */
    struct hm_buf previous; /* the value that the change replaces; empty: none */
    bool is_previous_kept;  /* nginx has kept `previous` since a restore, and the record differs */
    hm_ms until;
    uint64_t write;                /* the pending write; 0: the record is committed */
    uint64_t index;                /* of the commit */
    bool is_seen;                  /* this node's records have had the value */
    struct hm_nginx_fanout fanout; /* a node is done when it applies the value */
};

/* The first member of the role's state. A zeroed struct is valid. */
struct hm_confirmed_changes {
    struct hm_confirmed_change *items;
    size_t count;
};

/* Consumes "SERVICE WAIT_MS" from the first line of an untrusted request, and sets `service` and
 * `until`. Returns false after appending the reason to `why`. */
[[nodiscard]] bool hm_confirmed_change_read_head(struct hm_confirmed_change *change,
                                                 const struct hm_module_ctx *ctx,
                                                 struct hm_bytes *line, struct hm_buf *why);
/* Sets `previous` and `is_previous_kept`. After a restore, the previous value is the value that
 * nginx keeps. */
void hm_confirmed_change_read_previous(struct hm_confirmed_change *change,
                                       const struct hm_module_ctx *ctx);
void hm_confirmed_change_fini(struct hm_confirmed_change *change);

/* Writes the record unless it has changed meanwhile, and later replies to `token`. The caller still
 * calls hm_confirmed_change_fini. After a restore, the write also decides the name. */
void hm_confirmed_changes_begin(struct hm_module_ctx *ctx, struct hm_confirmed_change *change);
/* Replies with `json`, and frees it. */
void hm_confirmed_changes_reply(struct hm_module_ctx *ctx, uint64_t token, uint64_t index,
                                json_t *json);

/* The role's hooks. The tick returns the time of the next tick, or HM_NEVER. */
void hm_confirmed_changes_on_written(struct hm_module_ctx *ctx, uint64_t write,
                                     const struct hm_reply *reply);
void hm_confirmed_changes_on_reply(struct hm_module_ctx *ctx, uint64_t id,
                                   const struct hm_reply *reply);
hm_ms hm_confirmed_changes_tick(struct hm_module_ctx *ctx, hm_ms now);
void hm_confirmed_changes_fini(struct hm_module_ctx *ctx);
