/* Consul KV and session requests. The HTTP thread parses the request (keys.c) and queries
 * the leader for the current version. The node's thread then reads or writes the records
 * (key_request.c). A response therefore reflects everything committed before the request. */
#pragma once

#include "modules/extensions/consul/key_limits.h"
#include "modules/extensions/consul/records.h"
#include "modules/roles/http/server/request_context.h"

#define HM_KEYS_OWNER_DIGITS 8u /* leading digits of a session id that identify its creator */

struct hm_key_request {
    enum {
        HM_KEYS_READ,
        HM_KEYS_PUT,
        HM_KEYS_DELETE,
        HM_KEYS_CREATE,
        HM_KEYS_DESTROY,
        HM_KEYS_TRANSACT /* apply all of `operations` atomically */
    } kind;
    const char *scope;
    struct hm_bytes key;
    bool recurse; /* for read and delete: apply to all keys that begin with `key` */
    /* Check-and-set: the key must have the index `cas`, or must not exist if `cas` is 0. */
    bool has_cas;
    uint64_t cas;
    /* For put: acquires or releases the lock for `session`. */
    enum { HM_KEYS_PLAIN, HM_KEYS_ACQUIRE, HM_KEYS_RELEASE } lock;
    struct hm_id session;
    /* For put and for create. The node fills in the remaining fields. */
    struct hm_consul_key value;
    struct hm_consul_session new_session;
    uint64_t index; /* for read: block until the index is higher; 0: do not block */

    /* The leader's reply. */
    uint64_t version;
    uint64_t time_ms;

    /* For a transaction: one request per key, in order. On HM_EXISTS, `failed` is the index of
     * the operation that aborted the transaction. */
    struct hm_key_request *operations;
    uint32_t operations_count;
    uint32_t failed;
    const char *verb; /* for an operation in a transaction: its name in Consul's API */

    /* The result. An operation returns its key in `value`, with a private copy of the data. */
    uint64_t found_index;  /* for read: index of the latest change of the keys found */
    uint64_t seen_version; /* after HM_STALE: retry when the version exceeds this */
    bool more;             /* the change needs several writes: run again for the rest */

    /* For keys.c: what the next reply is about, and times of hm_now_ms. */
    enum { HM_KEYS_QUERIES_LEADER, HM_KEYS_RUNS, HM_KEYS_WAITS } step;
    hm_ms queried_at; /* when the leader was queried */
    hm_ms until;
};

/* The `run` function of struct hm_http_node_request; `call->own` is the request. Returns:
 * - HM_OK: `output` holds the records as a consul_list, or `write` is the write id, or nothing
 *   changed.
 * - HM_EXISTS: a condition on the key, its index or its lock failed.
 * - HM_STALE: this node is behind, has sessions of an earlier boot to end before it creates a
 *   session, or the client is waiting for a change.
 * - Any other status: `output` holds the reason. */
enum hm_status hm_key_request_run(struct hm_module_ctx *ctx, struct hm_http_call *call,
                                  struct hm_buf *output, uint64_t *write);
