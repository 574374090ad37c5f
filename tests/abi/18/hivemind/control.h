/* The control side of a plugin: the rules for its record scopes, and code that runs on the control
 * nodes. A module exports this symbol, with or without hm_module:
 *
 *     const struct hm_control_hooks hm_control_hooks = {
 *         .abi = HM_ABI, .role = "lease", .scopes = scopes};
 *
 * A control node loads the symbol from every installed module, whether or not the node has the
 * module's role. No hook runs while the log is applied, so control nodes with different modules
 * cannot diverge. See docs/develop/control-side.md. */
#ifndef HIVEMIND_CONTROL_H
#define HIVEMIND_CONTROL_H

#include <hivemind/abi.h>
#include <hivemind/module.h>

#ifdef __cplusplus
extern "C" {
#endif

/* The record limit of a scope that no module on the leader declares. */
#define HM_UNDECLARED_RECORDS_MAX 4096u

/* The rules for one scope. A scope named ROLE.NAME can be written only by members with the role
 * ROLE and by control nodes, and a plain host cannot read its values. That follows from the name
 * alone. A scope without rules is secret and bulk, and is limited to HM_UNDECLARED_RECORDS_MAX
 * records. */
struct hm_scope_rules {
    const char *name; /* "ROLE.NAME"; NULL ends the table */
    /* The maximum number of records; 0: only the limits of the cluster apply. Set a limit if the
     * readers scan the whole scope at every change, because a writer may be compromised. */
    uint32_t records_max;
    /* Event summaries omit the values. This flag does not encrypt: every node with
     * HM_FEEDS_STATE receives all records. */
    bool is_secret;
    /* The scope stops growing while the cluster still has space for essential records. */
    bool is_bulk;
    /* Restricts the members of ROLE to their own records: returns true if `writer` may make
     * `change`. `old` is the record that the leader has, or NULL. The arguments are untrusted and
     * valid only during the call. Not called for control nodes. NULL: any change is allowed. */
    bool (*is_owned)(const struct hm_module_member *writer, const struct hm_module_change *change,
                     const struct hm_module_record *old);
    /* Appends the rest of the sentence that `hivemind events` begins with the scope and the key,
     * for example "is held by web-1". Appends nothing if the value is invalid. Runs in the CLI or
     * on any thread, and receives untrusted bytes. NULL: the value is shown as text or by its size.
     */
    void (*describe)(struct hm_bytes key, struct hm_bytes value, struct hm_buf *out);
};

/* What the operator needs to know about one role after `hivemind revoke`. The hook starts with all
 * fields zero. Each text is truncated to 255 bytes. */
struct hm_revocation_advice {
    bool is_automatic;        /* the role rotates its shared secret automatically */
    struct hm_buf rotate_now; /* secrets to rotate by hand, separated by ", " */
    struct hm_buf later;      /* one sentence about a later step */
};

/* The list of cluster problems that `hivemind doctor` and the web UI show. */
struct hm_problem_list;

enum hm_problem_severity { HM_PROBLEM_CRITICAL, HM_PROBLEM_WARNING };

/* What a role contributes to the list of cluster problems. The list is built by the CLI or the http
 * role, from the modules that are installed there. A node with the role only supplies data, so a
 * compromised node cannot choose the command that the operator is advised to run. */
struct hm_problem_source {
    /* What fails when all nodes with the role have failed: "all leases are unavailable". May be
     * NULL. */
    const char *outage;
    /* The remaining fields are optional, as a group. */
    uint32_t request;  /* request number; sent without a body to any node with the role */
    const char *topic; /* noun phrase for the error message "cannot query the TOPIC" */
    /* Adds the problems that a successful reply shows. `reply` is untrusted. Runs on any thread. */
    void (*report)(struct hm_bytes reply, struct hm_problem_list *list);
};

/* Adds a problem with a one-line title. `kind` is a stable identifier such as "lease_expired", and
 * must be a static string. `subject` names the affected object. */
void hm_problem_add(struct hm_problem_list *list, enum hm_problem_severity severity,
                    const char *kind, const char *subject, const char *format, ...)
    __attribute__((format(printf, 5, 6)));
/* Sets the explanation of the last problem. */
void hm_problem_set_detail(struct hm_problem_list *list, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
/* Sets the shell command to run next for the last problem. Each %s is quoted as one shell word.
 * `node` is where to run the command; NULL: on any node. */
void hm_problem_set_command(struct hm_problem_list *list, const struct hm_name *node,
                            const char *format, ...) __attribute__((format(printf, 3, 4)));

/* `hivemind token create --like NAME` sends the query "like NAME" for each role of the machine. The
 * hook `query` may reply with lines of text that list configuration which the new machine needs,
 * but which the cluster does not distribute. */
#define HM_QUERY_LIKE "like"

/* Every hook may be NULL. The hooks run on the node's thread. Their `ctx` is separate from the
 * context of the module's role, and has its own hm_module_state. It provides the members, the
 * catalog, the records, hm_module_write and logging, but no timers and no role requests. */
struct hm_control_hooks {
    uint32_t abi;                        /* must be HM_ABI */
    const char *role;                    /* the role that `revoked` and `query` are for */
    const struct hm_scope_rules *scopes; /* rules for the module's record scopes; NULL: none */
    size_t state_size;                   /* size of hm_module_state, which is zeroed */
    /* Adds fields to `hivemind status`. Use this hook for failures that the role cannot report,
     * for example because none of its nodes is left. */
    void (*status)(struct hm_module_ctx *ctx);
    /* Called on the leader about ten times a second. `term` is the Raft term: when it changes,
     * another node may have been the leader in between. */
    void (*lead_tick)(struct hm_module_ctx *ctx, hm_ms now, uint64_t term);
    /* Delivers the result of hm_module_write, like the hook of struct hm_module. */
    void (*written)(struct hm_module_ctx *ctx, uint64_t write, const struct hm_reply *reply);
    /* Called on the leader after a revocation that exposed the secrets of `role`. `was_granted` is
     * false if the machine never had the role but could have obtained it, as a control node can.
     * The hook only produces advice: the log has already written the record exposed/ROLE. */
    void (*revoked)(struct hm_module_ctx *ctx, bool was_granted,
                    struct hm_revocation_advice *advice);
    void (*fini)(struct hm_module_ctx *ctx);
    /* Answers a query on the leader, which has confirmed its leadership and has applied everything
     * that was committed before the query. A member with `role` sends the query as the message
     * leader_query (docs/internals/protocol.md). `request` is not trusted. The hook appends to
     * `reply`. Only the first module, by name, that has this hook for a role is called. */
    void (*query)(struct hm_module_ctx *ctx, uint64_t term, struct hm_bytes request,
                  struct hm_buf *reply);
    /* How to query the problems of `role`; NULL: not supported. */
    const struct hm_problem_source *problems;
};

/* The next two functions are only for the hooks `lead_tick` and `query`. */

/* Returns the time of the event log in Unix milliseconds. */
uint64_t hm_module_leader_time_ms(const struct hm_module_ctx *ctx);
/* Appends a write to the log of this leader. Unlike hm_module_write, it is never retried or
 * forwarded, so a decision of this leader cannot take effect after the next leader has answered a
 * query. No result is reported: read the records, and propose the write again if necessary. The
 * limits in struct hm_scope_rules do not apply. `write` is copied. */
void hm_module_propose(struct hm_module_ctx *ctx, const struct hm_module_write *write);

/* Returns true if this node has the current state, and no member has `role`. */
bool hm_module_role_is_vacant(const struct hm_module_ctx *ctx, const char *role);

/* The symbol that a module exports. */
extern const struct hm_control_hooks hm_control_hooks;

#ifdef __cplusplus
}
#endif

#endif
