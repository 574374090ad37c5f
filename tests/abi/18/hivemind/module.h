/* The core of the plugin API. A module is a shared object that exports
 *
 *    const struct hm_module hm_module = { .abi = HM_MODULE_ABI, .name = "...", ... };
 *
 * A module is either a role, which adds a function to a node, or a middleware, which inspects
 * requests before they are handled. See docs/develop/plugin-tutorial.md for a tutorial, and
 * hivemind/abi.h for compatibility between releases.
 *
 * All hooks run on the node's single thread, which may call any function. Other threads of a module
 * may call no function of this header except hm_module_post. */
#ifndef HIVEMIND_MODULE_H
#define HIVEMIND_MODULE_H

#include <hivemind/abi.h>
#include <hivemind/conf.h>
#include <hivemind/machine.h>
#include <hivemind/types.h>

#ifdef __cplusplus
extern "C" {
#endif

/* The ABI that a module is built for: the interface version and the size of the hook table. */
#define HM_MODULE_ABI (HM_ABI << 16 | (uint32_t)sizeof(struct hm_module))

enum hm_module_kind { HM_MODULE_ROLE, HM_MODULE_MIDDLEWARE };

/* Flags for `feeds`. A role with HM_FEEDS_STATE is a consumer: it receives a full copy of the
 * cluster state. Every node receives the `members` feed. */
#define HM_FEEDS_STATE 1u
/* Combined with HM_FEEDS_STATE: a node outside the control plane caches the state on disk. After
 * a restart, the role starts from the cache and receives HM_CHANGE_ALL, and receives it again
 * once the node reaches the cluster. hm_module_state_as_of distinguishes cached from current
 * state. */
#define HM_FEEDS_CACHED 2u

/* Opaque handle for one module in one node. */
struct hm_module_ctx;

/* ---- hook arguments ---- */

/* A member of the cluster. */
struct hm_module_member {
    struct hm_id id;
    struct hm_name name; /* unique, ignoring case */
    struct hm_addr addr; /* address for both UDP and TCP */
    const struct hm_name *roles;
    uint32_t role_count;
};

enum hm_module_event_kind {
    HM_EVENT_MEMBER_JOINED,
    HM_EVENT_MEMBER_CHANGED, /* the address or roles changed, or the member restarted */
    HM_EVENT_MEMBER_LEFT,
    HM_EVENT_MEMBER_FAILED,  /* also if the member was removed after a graceful stop */
    HM_EVENT_MEMBER_STARTED, /* a control node was started; `member` has only its id and name */
    HM_EVENT_EPOCH_RAISED,   /* the control plane was recovered */
    HM_EVENT_USER,           /* `hivemind emit NAME DATA` */
};

/* An event that the cluster has committed. */
struct hm_module_event {
    enum hm_module_event_kind kind;        /* ignore unknown kinds: newer releases add more */
    uint64_t index;                        /* increases with every event, across all kinds */
    uint64_t time_ms;                      /* Unix milliseconds; never decreases */
    const struct hm_module_member *member; /* NULL if the event is not about a member */
    struct hm_bytes name;                  /* for HM_EVENT_USER: the name of the event */
    struct hm_bytes data;
};

/* The part of a consumer's state that changed. */
enum hm_change_kind {
    HM_CHANGE_SERVICE,     /* instances of a service: `name` */
    HM_CHANGE_HOST,        /* a host was added, removed or changed: `name` */
    HM_CHANGE_VHOST,       /* a virtual host: `key` */
    HM_CHANGE_RECORD,      /* a record of another scope: `scope`, `key` */
    HM_CHANGE_MEMBERS,     /* nodes of a role were added, removed, moved or marked: `name` */
    HM_CHANGE_ALL,         /* anything may have changed, as after an initial sync */
    HM_CHANGE_INVALIDATED, /* the state is no longer valid: this node is fenced, or lost its roles
                            */
};

struct hm_change_note {
    enum hm_change_kind kind;
    struct hm_name name;
    struct hm_name scope;
    struct hm_bytes key;
};

/* A core request to this node, from a peer or the control socket. Valid only during the hook. */
struct hm_request;

/* Limits for role messages. A role message consists of a number and a body that only the role
 * interprets. */
#define HM_MODULE_REQUEST_BYTES_MAX      (1u << 20) /* maximum size of a request or a reply */
#define HM_MODULE_REQUESTS_MAX           1024u      /* maximum outstanding requests per module */
#define HM_MODULE_REQUEST_TIMEOUT_MS_MAX 50000u     /* maximum timeout */

/* The senders that a request type accepts. Combine the flags with `|`. */
enum hm_request_senders {
    /* A CLI command, or another client of the control socket, on any member. */
    HM_SENT_BY_CLIENT = 1 << 0,
    /* A module on any member. A compromised member can send such a request. */
    HM_SENT_BY_MODULE = 1 << 1,
    /* The same role on another node. The request must specify its target node, and is routed
     * through a control node, which verifies in its log that both nodes have the role. Use this for
     * requests whose reply is secret. */
    HM_SENT_BY_PEER = 1 << 2,
    /* A node of another cluster that has the federation key (hm_module_request_cluster). */
    HM_SENT_BY_OTHER_CLUSTER = 1 << 3,
    HM_SENT_BY_MEMBER = HM_SENT_BY_CLIENT | HM_SENT_BY_MODULE,
};

/* The privilege that a request type requires of a sender in this cluster. */
enum hm_request_access {
    HM_ACCESS_ANY = 1, /* no access check; the handler may apply its own rules */
    HM_ACCESS_COMMAND, /* the node calls hm_module_authorize_command before the handler */
};

/* One row of a module's request table. All columns are mandatory: a node refuses to start with an
 * incomplete row, and rejects every request that has no row. */
struct hm_request_type {
    uint32_t number;  /* unique within the table */
    const char *name; /* for error messages; NULL ends the table */
    uint32_t senders; /* permitted senders: enum hm_request_senders */
    enum hm_request_access access;
};

/* An outgoing request to a role. */
struct hm_outgoing_request {
    /* The target role. "" addresses the node itself, as a CLI command does: `body` is then a
     * message from docs/internals/protocol.md, and the reply body is the node's reply. */
    const char *role;
    struct hm_id node; /* target node; none: any node with the role, preferably this node */
    uint32_t number;   /* message number, defined by the role */
    struct hm_bytes body;
    uint32_t timeout_ms; /* reply timeout; 0: 5 s */
};

/* An incoming request to a role. */
struct hm_role_request {
    struct hm_id from; /* the requesting node; none: a CLI command */
    const char *role;
    uint32_t number;
    struct hm_bytes body; /* not trusted; valid during the call, as is `role` */
    uint64_t token;       /* identifies the request in hm_module_reply */
    /* A CLI command that root or the node's user runs, and not another user of the socket. */
    bool is_privileged;
    bool is_federated; /* sent by another cluster with hm_module_request_cluster */
};

struct hm_reply {
    enum hm_status status;
    /* A human-readable message if the status is not HM_OK; at most 4,096 bytes. */
    struct hm_bytes reason;
    uint64_t index; /* index of the event that the request has caused; 0: none */
    struct hm_bytes body;
};

/* ---- module definition ---- */

/* Every hook may be NULL. */
struct hm_module {
    uint32_t abi; /* must be HM_MODULE_ABI */
    enum hm_module_kind kind;
    const char *name;         /* also the name of its file: NAME.so */
    const char *const *roles; /* its roles, NULL-terminated; NULL: none */
    /* Roles that this node depends on. The node is ready only after it has seen a member with
     * each role. It stops being ready when all members with a role are removed, or when it has
     * itself found them all down for two seconds (without a quorum, they cannot be removed). */
    const char *const *required_roles;
    /* Roles whose nodes this node must track; otherwise a node has only a partial view of the
     * members. Published host configs are pushed to the consumers among those nodes. */
    const char *const *tracked_roles;
    uint32_t feeds;
    const struct hm_conf_schema *schema; /* schema of the section with the module's name; or NULL */
    const struct hm_conf_schema *root;   /* keys that the module adds to the root; or NULL */
    size_t state_size;                   /* size of hm_module_state, which is zeroed */
    /* For a role: the state machine of a dedicated log, role.NAME. The log is created as soon as
     * a control node has the role, and is replicated by the control nodes with the role. The
     * machine's context is hm_module_state. Any node can write to the log and query the machine,
     * with hm_module_request_machine or the messages log_write and log_query. If `admit` is NULL,
     * writers get the default sessions (docs/develop/replicated-logs.md). */
    const struct hm_machine *machine;
    /* Validates constraints that the schema cannot express, and reports each error with its
     * position. Called before `init` and `reload`, which only receive valid configurations. No
     * node context is available. */
    void (*check)(const struct hm_conf_node *section, const struct hm_conf_node *root,
                  struct hm_conf_errors *errors);
    /* Reads the configuration before the node starts. If `section` or `root` is NULL, use the
     * defaults. To reject the configuration, return an error and put a message in `error`.
     * Required keys and sections have already been checked. */
    enum hm_status (*init)(struct hm_module_ctx *ctx, const struct hm_conf_node *section,
                           const struct hm_conf_node *root, struct hm_buf *error);
    /* Called when the node starts. The node id is available from here on. */
    enum hm_status (*start)(struct hm_module_ctx *ctx, struct hm_buf *error);
    /* Called after a configuration reload (SIGHUP). Only keys marked `live` can differ, and all
     * modules have validated the configuration. The configuration of the previous reload is then
     * freed; the configuration passed to `init` remains valid. */
    void (*reload)(struct hm_module_ctx *ctx, const struct hm_conf_node *section,
                   const struct hm_conf_node *root);
    /* Called when a consumer's state changes. A write that changes several records produces one
     * note per record, and all its changes are visible before the first note. */
    void (*change)(struct hm_module_ctx *ctx, const struct hm_change_note *note);
    /* Returns true if the module is serving the current state. Called before this node confirms
     * that it serves a change. NULL means always true. */
    bool (*is_serving)(struct hm_module_ctx *ctx);
    /* Delivers an event of the `members` feed, on every node and to every role. Events arrive in
     * order and once each; functions such as hm_module_find_member already reflect the event.
     * Events committed before this node first synchronized, or while it was down, are not
     * delivered. If the node fell so far behind that it had to resynchronize, it receives only
     * the missed user events that the control plane still retains. */
    void (*event)(struct hm_module_ctx *ctx, const struct hm_module_event *event);
    /* Handles a core request. A middleware returns HM_OK to pass the request on. The host role
     * returns HM_OK if it replies now or later, and HM_NOT_FOUND if it does not handle the
     * request. Any other status rejects the request, unless a reply was already sent. */
    enum hm_status (*request)(struct hm_module_ctx *ctx, const struct hm_request *request);
    /* Delivers the result of hm_module_write. The reply's `body` is empty. */
    void (*written)(struct hm_module_ctx *ctx, uint64_t write, const struct hm_reply *reply);
    /* Called at the time requested with hm_module_wake. */
    void (*tick)(struct hm_module_ctx *ctx, hm_ms now);
    /* Reports fields for `hivemind status` by calling hm_module_status_field. */
    void (*status)(struct hm_module_ctx *ctx);
    void (*fini)(struct hm_module_ctx *ctx);
    /* The requests that the module's roles accept, terminated by {0}. Required with `role_request`.
     */
    const struct hm_request_type *requests;
    /* Handles a request that `requests` permits. Reply with hm_module_reply, immediately or within
     * a minute. */
    void (*role_request)(struct hm_module_ctx *ctx, const struct hm_role_request *request);
    /* Delivers the reply to hm_module_request. `reply` is valid only during the call. */
    void (*role_reply)(struct hm_module_ctx *ctx, uint64_t id, const struct hm_reply *reply);
    /* Reports metrics for `hivemind metrics` and for monitoring; called a few times a minute.
     * Call hm_module_metric for every value, including values that are still 0. */
    void (*metrics)(struct hm_module_ctx *ctx);
    /* Later releases append hooks here. */
};

/* The symbol that a module exports. */
extern const struct hm_module hm_module;

/* ---- this node ---- */

/* Returns the module's private memory, which is state_size bytes long. */
void *hm_module_state(struct hm_module_ctx *ctx);
hm_ms hm_module_now(const struct hm_module_ctx *ctx);
/* Schedules the `tick` hook for time `at` or earlier. HM_NEVER requests no tick. */
void hm_module_wake(struct hm_module_ctx *ctx, hm_ms at);
/* Logs one logfmt line. `event` becomes `msg`; `format` must produce `key=value` pairs. */
void hm_module_log(struct hm_module_ctx *ctx, enum hm_log_level level, const char *event,
                   const char *format, ...) __attribute__((format(printf, 4, 5)));
/* Returns true if `level` is enabled, so that a module can skip building expensive log lines. */
bool hm_module_log_is_enabled(const struct hm_module_ctx *ctx, enum hm_log_level level);
/* The key of the status field for data that would be lost with this machine. It blocks `leave`. */
#define HM_STATUS_FIELD_UNREPLICATED "unreplicated"
/* The key prefix of the status fields that `hivemind doctor` reports, such as "failing dataset
 * blog". The value is a message, then "; " and the command that fixes it. */
#define HM_STATUS_FIELD_FAILING "failing "
/* Adds a field to `hivemind status`. A numeric field whose key contains a dot is shown only with
 * --all. If the key is "failing THING" and the format is "SENTENCE; COMMAND", `hivemind doctor`
 * reports the problem and suggests the command. Each %s in the command is shell-quoted. */
void hm_module_status_field(struct hm_module_ctx *ctx, const char *key, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* Report a value or a histogram from the `metrics` hook. All arguments are copied. Keep the
 * cardinality to tens of values per metric, independent of the cluster size. The limits are 8
 * labels per value and 512 KiB for all metrics of a node; excess values are omitted and counted. */
void hm_module_metric(struct hm_module_ctx *ctx, const struct hm_metric *metric,
                      const struct hm_metric_label *labels, size_t label_count, uint64_t value);
void hm_module_histogram(struct hm_module_ctx *ctx, const struct hm_metric *metric,
                         const struct hm_metric_label *labels, size_t label_count,
                         const struct hm_metric_histogram *histogram);
struct hm_id hm_module_node_id(const struct hm_module_ctx *ctx);
const struct hm_name *hm_module_name(const struct hm_module_ctx *ctx);
/* Returns the address at which other nodes reach this node. */
const struct hm_addr *hm_module_address(const struct hm_module_ctx *ctx);
const struct hm_name *hm_module_roles(const struct hm_module_ctx *ctx, size_t *count);
/* Returns the index of this node's join event. The index survives restarts, and changes when the
 * node rejoins after a removal. Returns 0 if the node is not known to be a member. */
uint64_t hm_module_join_index(const struct hm_module_ctx *ctx);
/* Returns how long the cluster waits for this node after it stops, or 0 if the node leaves the
 * cluster. Also usable in `fini`. */
hm_ms hm_module_restart_grace(const struct hm_module_ctx *ctx);
/* Returns the committed feature level, which all members support, or 0 if it is not known yet. */
uint32_t hm_module_feature(const struct hm_module_ctx *ctx);
/* hm_module_save_file durably stores a small file in the node's data directory, in the module's
 * namespace. hm_module_load_file returns the content that the file had before this start, or empty
 * if there was no file. That content is valid only during `start`. */
void hm_module_save_file(struct hm_module_ctx *ctx, const char *file, struct hm_bytes content);
struct hm_bytes hm_module_load_file(struct hm_module_ctx *ctx, const char *file);
/* Queues `run` for execution on the node's thread, in call order. Thread-safe. If the node stops
 * first, `run` is called with a NULL `ctx` so that it can free `argument`. A module must stop
 * its threads no later than in `fini`. Returns false, without calling `run`, if the node has no
 * thread (in the simulator). */
HM_MUST_USE bool hm_module_post(struct hm_module_ctx *ctx,
                                void (*run)(struct hm_module_ctx *ctx, void *argument),
                                void *argument);

/* ---- the cluster ----
 *
 * The results of these functions are valid until the hook that calls them returns. */

/* Returns the index of the latest event that this node has seen. */
uint64_t hm_module_index(const struct hm_module_ctx *ctx);
/* Returns the number of cluster members. */
uint64_t hm_module_member_count(const struct hm_module_ctx *ctx);
/* Returns the member with this id, or NULL if it is unknown. Control nodes track all members;
 * other nodes have a partial view. */
const struct hm_module_member *hm_module_find_member(const struct hm_module_ctx *ctx,
                                                     const struct hm_id *id);
/* Iterates over the known members. Start with *cursor = 0. Returns NULL at the end. */
const struct hm_module_member *hm_module_next_member(const struct hm_module_ctx *ctx,
                                                     size_t *cursor);
bool hm_module_member_has_role(const struct hm_module_member *member, const char *role);

/* ---- service catalog (requires HM_FEEDS_STATE) ---- */

/* Returns true if this node has a copy of the state. On a control node, this requires that it
 * has applied everything committed before it started, as confirmed by a quorum. */
bool hm_module_has_state(const struct hm_module_ctx *ctx);
/* Returns 0 if the state is current. If the state comes from the on-disk cache, returns the Unix
 * time of the cache in ms. Do not write records or notify other nodes based on cached state. */
uint64_t hm_module_state_as_of(const struct hm_module_ctx *ctx);

/* One address of one instance of a service. */
struct hm_module_instance {
    const struct hm_name *service;
    const struct hm_name *host;
    const struct hm_addr *addr; /* address and port of the instance */
    uint32_t weight;
    bool served; /* not drained, and has passed its health check once, if any */
    /* The health check, if any, passes, and `unresponsive` is false. Use unhealthy instances only
     * if no served instance is healthy. */
    bool healthy;
    bool suspect; /* its host may have failed: use only as a last resort */
    /* The instance would be healthy, but the leader has marked its host as unresponsive. Prefer it
     * to the other unhealthy instances, because the host may only be paused. */
    bool unresponsive;
    const char *reason; /* why the instance is not served, another remark, or "" */
    const struct hm_name *tags;
    uint32_t tag_count;
};

/* Iterates over the distinct service names. Start with *cursor = 0. Returns NULL at the end. */
const struct hm_name *hm_module_next_service(const struct hm_module_ctx *ctx, size_t *cursor);
/* Calls `visit` for every instance of a service, in order of host names. */
void hm_module_instances(const struct hm_module_ctx *ctx, const struct hm_name *service,
                         void (*visit)(void *context, const struct hm_module_instance *instance),
                         void *context);
/* Returns true if `instance` claims either `vhost`, a lower-case virtual host of its service, or no
 * virtual host. Declared sites can exclude further instances from the traffic for `vhost`.
 * `instance` must be the current argument of `visit`. */
bool hm_module_serves_vhost(const struct hm_module_instance *instance, struct hm_bytes vhost);
/* Looks up the service that owns a virtual host (lower case). Returns false if there is none. */
bool hm_module_vhost(const struct hm_module_ctx *ctx, struct hm_bytes vhost,
                     struct hm_name *service);

/* Returns true if vhosts_allow would reject this virtual host (lower case), and appends the
 * cause and the remedy to `reason`. Returns false if it is allowed, or if that is unknown, for
 * example without HM_FEEDS_STATE. */
bool hm_module_vhost_is_denied(const struct hm_module_ctx *ctx, struct hm_bytes vhost,
                               struct hm_buf *reason);

struct hm_module_host {
    const struct hm_name *name;
    const struct hm_addr *addr;      /* address of the member */
    const struct hm_addr *addresses; /* service addresses; if empty, `addr` is used */
    uint32_t address_count;
    const struct hm_name *tags;
    uint32_t tag_count;
};

/* hm_module_next_host iterates like hm_module_next_service. hm_module_find_host looks up a host
 * by name, ignoring case, and returns false if it is not found. */
const struct hm_name *hm_module_next_host(const struct hm_module_ctx *ctx, size_t *cursor);
bool hm_module_find_host(const struct hm_module_ctx *ctx, const struct hm_name *name,
                         struct hm_module_host *out);
/* Calls `visit` for every instance on a host. The host name is case-insensitive. */
void hm_module_host_instances(const struct hm_module_ctx *ctx, const struct hm_name *host,
                              void (*visit)(void *context,
                                            const struct hm_module_instance *instance),
                              void *context);
/* Returns true if `addr`, which a host has announced, is usable from this node to reach that
 * host. */
bool hm_module_is_reachable(const struct hm_module_ctx *ctx, const struct hm_addr *addr);

/* ---- records: small committed key-value data ----
 *
 * A record is a value identified by a scope and a key. Records are sorted by scope, then by key.
 * A role names its scopes ROLE.NAME. Only members with that role and control nodes can write them,
 * and hivemind/control.h declares their limits. A scope without a dot is shared by the roles in
 * auth.writers. A role that reads or writes records requires HM_FEEDS_STATE. */

/* Scopes that only the core modifies:
 * - hosts: the config of each host.
 * - vhosts: the granted virtual hosts (keys) and the services that own them.
 * - consumers: the addresses of nodes that receive pushes (message consumer, keyed by lower-case
 *   name). A consumer that leaves is removed; a failed consumer remains, marked as failed.
 * - lites: lite clients, whose leases are held by members.
 * - braked: failed hosts whose instances the removal brake retains (message braked, keyed by the
 *   id in hex).
 * - vhosts_reserved: virtual hosts whose service is absent (message vacant_vhost). After a
 *   failure, they also remain in scope vhosts.
 * - tokens: join tokens and the nodes that used them.
 * - host_places: the name and address of each host (message host_address, same key as in hosts).
 * - permits: the authorization records. The record HM_EXPOSED_SECRETS_PREFIX "ROLE" is rewritten
 * whenever a machine that could read the role's secrets is revoked. */
#define HM_SCOPE_HOSTS            "hosts"
#define HM_SCOPE_VHOSTS           "vhosts"
#define HM_SCOPE_CONSUMERS        "consumers"
#define HM_SCOPE_LITES            "lites"
#define HM_SCOPE_BRAKED           "braked"
#define HM_SCOPE_RESERVED         "vhosts_reserved"
#define HM_SCOPE_TOKENS           "tokens"
#define HM_SCOPE_HOST_ADDRESSES   "host_places"
#define HM_SCOPE_PERMITS          "permits"
#define HM_EXPOSED_SECRETS_PREFIX "exposed/"

/* Scopes of roles that the core also reads, because the log decides the claims to virtual hosts:
 * - dns.zones: the keys are the zone names.
 * - dns.zones_named: a key "ZONE NODE" for each zone of each DNS server.
 * - dns.vhosts_allow: each value is a domain suffix. If the scope has records, a virtual host that
 *   matches no suffix is rejected.
 * - nginx.vhosts_closed: the IP allowlists that release 1.3 has stored. They are read-only, and the
 *   first change of a site deletes them. */
#define HM_ROLE_DNS    "dns" /* its nodes may also run commands: see hm_module_authorize_command */
#define HM_SCOPE_ZONES "dns.zones"
#define HM_SCOPE_ZONE_SERVERS     "dns.zones_named"
#define HM_SCOPE_VHOSTS_ALLOW     "dns.vhosts_allow"
#define HM_SCOPE_VHOST_ALLOWLISTS "nginx.vhosts_closed"

/* The scope ROLE.secrets is for records that only the role's nodes can decrypt, and one record that
 * identifies their key. While it has more than one record, the role's last member cannot leave. */
#define HM_SECRETS_SUFFIX ".secrets"

struct hm_records;

struct hm_module_record {
    struct hm_name scope;
    struct hm_bytes key;
    struct hm_bytes value;
    uint64_t index; /* index of the event that last changed the record */
};

/* Returns the records that this node has. With HM_FEEDS_STATE, the set is complete. */
const struct hm_records *hm_module_records(const struct hm_module_ctx *ctx);
/* Returns the record with this scope and key, or NULL. */
const struct hm_module_record *hm_module_find_record(const struct hm_records *records,
                                                     const struct hm_name *scope,
                                                     struct hm_bytes key);
/* Returns the position of the first record after (scope, key). With an empty key, returns the
 * position of the first record in the scope. */
size_t hm_module_records_after(const struct hm_records *records, const struct hm_name *scope,
                               struct hm_bytes key);
/* Returns the record at `position`, or NULL past the end of the scope. */
const struct hm_module_record *hm_module_record_at(const struct hm_records *records,
                                                   const struct hm_name *scope, size_t position);
/* Returns a counter that increases whenever the scope changes. */
uint64_t hm_module_scope_version(const struct hm_records *records, const struct hm_name *scope);
/* Returns the name of scope number `i`, or NULL past the end. Includes scopes that are now empty.
 */
const struct hm_name *hm_module_scope_at(const struct hm_records *records, size_t i);

/* ---- committed hosts (requires HM_FEEDS_STATE) ----
 *
 * This view is derived only from the scopes hosts and host_places, so it is identical on all nodes
 * that have the same versions of both. The service catalog above also reflects uncommitted configs
 * and suspected failures. */

struct hm_module_committed_host {
    struct hm_id id;
    const struct hm_name *name;
    const struct hm_addr *addr;      /* address of the member */
    const struct hm_addr *addresses; /* service addresses; if empty, `addr` is used */
    uint32_t address_count;
    const struct hm_name *tags;
    uint32_t tag_count;
    /* One entry per service and address, in config order. `suspect` is set if `braked` is. */
    const struct hm_module_instance *instances;
    uint32_t instance_count;
    bool braked;    /* the host has failed, but the removal brake retains it */
    uint64_t index; /* index of the latest event that changed the host */
};

typedef void hm_module_host_visitor(void *context, const struct hm_module_committed_host *host);

/* Calls `visit` for the host with this record key, as given in a change note. Returns false if
 * there is no such host. The argument of `visit` is valid only during the call. */
bool hm_module_committed_host(const struct hm_module_ctx *ctx, struct hm_bytes key,
                              hm_module_host_visitor *visit, void *context);
/* Calls `visit` for all hosts, in the order of their keys. */
void hm_module_committed_hosts(const struct hm_module_ctx *ctx, hm_module_host_visitor *visit,
                               void *context);

struct hm_module_condition {
    struct hm_name scope;
    struct hm_bytes key;
    uint64_t index; /* expected index of the last change; 0: the record must not exist */
};

struct hm_module_change {
    struct hm_name scope;
    struct hm_bytes key;
    bool present; /* false: the record is deleted */
    struct hm_bytes value;
};

struct hm_module_write {
    struct hm_module_condition *conditions; /* at most 256; all must hold */
    uint32_t conditions_count;
    struct hm_module_change *changes; /* at most 256; applied atomically */
    uint32_t changes_count;
};

/* Changes records atomically if all conditions hold. `write` is copied. The request is retried,
 * even without a quorum, until the control plane replies or `deadline` passes (HM_NEVER: no
 * deadline). Returns a nonzero write id, which the `written` hook receives with the result:
 * - HM_OK with index 0: an earlier attempt was already decided; read the records for the
 *   outcome.
 * - HM_CONFLICT: a condition does not hold.
 * - HM_NO_QUORUM (the deadline passed), HM_SESSION_EXPIRED (this node was removed and rejoined):
 *   the outcome is unknown, and the write may still be committed.
 * - HM_DENIED: until the deadline, this node lacked HM_FEEDS_STATE or the role of the scope, or
 *   the scope's `is_owned` or a middleware on the control nodes rejected the write. */
uint64_t hm_module_write(struct hm_module_ctx *ctx, const struct hm_module_write *write,
                         hm_ms deadline);

/* ---- role requests and replies ---- */

/* Sends a request to a node with the role. `request` is copied. The `role_reply` hook is called
 * once with `*id`, never from within this call. In addition to the role's statuses, the reply can
 * be HM_NOT_FOUND (`node` is not a member), HM_UNREACHABLE (no node with the role exists or
 * responds), HM_NO_QUORUM or HM_TIMEOUT.
 * If a connection breaks, the request is retried on another node, so it may be handled twice.
 * Returns HM_TOO_LARGE or HM_FULL (HM_MODULE_REQUESTS_MAX) if nothing was sent; no reply follows.
 */
HM_MUST_USE enum hm_status hm_module_request(struct hm_module_ctx *ctx,
                                             const struct hm_outgoing_request *request,
                                             uint64_t *id);
/* Sends a request to a role of another cluster, on the node at `to`. Works like
 * hm_module_request, except that no other node is tried, and request and reply are limited to 60
 * KiB. The connection is encrypted with the federation key (see `federate` in struct
 * hm_module_io). HM_UNSEALED: the other cluster uses a different key. HM_REMOVED: the node is
 * rejected by its own cluster. */
HM_MUST_USE enum hm_status hm_module_request_cluster(struct hm_module_ctx *ctx,
                                                     const struct hm_addr *to,
                                                     const struct hm_outgoing_request *request,
                                                     uint64_t *id);
/* Sends a request to the state machine of this module's log, from any node. If `is_entry` is
 * true, the request is committed and applied; otherwise it goes to the machine's `query`. The
 * `role_reply` hook receives the status, reason, index and data of the outcome. After HM_TIMEOUT,
 * HM_UNREACHABLE or HM_NO_QUORUM, the entry may still be committed. A `timeout_ms` of 0 means 5
 * s. Otherwise works like hm_module_request. */
HM_MUST_USE enum hm_status hm_module_request_machine(struct hm_module_ctx *ctx, bool is_entry,
                                                     struct hm_bytes request, uint32_t timeout_ms,
                                                     uint64_t *id);
/* Authorizes a request that changes the state of other nodes; call it for every such command.
 * Returns true for a CLI command on this node, and for a requester with the control role, the
 * dns role, the target role, or a role in `auth: {commands: ..}`. Otherwise replies with an
 * error that lists the authorized nodes, and returns false. */
HM_MUST_USE bool hm_module_authorize_command(struct hm_module_ctx *ctx,
                                             const struct hm_role_request *request);
/* Replies to the role request or core request identified by `token`. Does nothing if the
 * requester has disconnected or already has a reply. */
void hm_module_reply(struct hm_module_ctx *ctx, uint64_t token, const struct hm_reply *reply);

/* ---- core requests (for middlewares) ---- */

/* Returns the requesting node, or none for the control socket, which file permissions protect. */
struct hm_id hm_request_from(const struct hm_request *request);
/* Returns the message name from docs/internals/protocol.md, such as "announce". */
const char *hm_request_name(const struct hm_request *request);
/* Returns the host or service that the request refers to, or NULL. */
const struct hm_name *hm_request_subject(const struct hm_request *request);
/* Returns true if the request modifies state. */
bool hm_request_changes(const struct hm_request *request);
/* Returns true if the request writes records of a shared scope. (The leader authorizes writes to
 * the scopes ROLE.NAME.) Sets `writer` to the member on whose behalf it writes. */
bool hm_request_writes(const struct hm_request *request, struct hm_id *writer);
/* Returns true if the request comes from root, the node's user, or a module of this node. */
bool hm_request_is_privileged(const struct hm_request *request);
uint64_t hm_request_token(const struct hm_request *request);
/* Appends the whole message, encoded as specified in docs/internals/protocol.md. */
void hm_request_message(const struct hm_request *request, struct hm_buf *out);

/* ---- sockets ---- */

/* Socket services that the I/O adapter provides to modules. NULL in the simulator. */
struct hm_module_watch;
enum { HM_WATCH_READ = 1, HM_WATCH_WRITE = 2 };
struct hm_module_io {
    void *context;
    /* Calls `ready` on the node's thread when `fd` is ready. The adapter performs the node's
     * pending I/O after every callback. */
    struct hm_module_watch *(*watch)(void *context, int fd, int events,
                                     void (*ready)(void *user, int events), void *user);
    /* Changes the watched events; `events` 0 pauses the watch. */
    void (*rewatch)(struct hm_module_watch *watch, int events);
    void (*unwatch)(struct hm_module_watch *watch);
    /* Socket handover: keeps sockets open across a restart of the node, so that no incoming data is
     * lost. The next four functions are NULL if the adapter does not support handover.
     * `save_sockets` stores duplicates of `fds` under a name of at most 63 bytes without ':'. */
    void (*save_sockets)(void *context, const char *name, const int *fds, size_t count);
    /* Returns a new descriptor for the i-th socket stored under this name, or -1. After startup,
     * names for which neither `take_socket` nor `save_sockets` was called are dropped. */
    int (*take_socket)(void *context, const char *name, size_t i);
    /* Returns the name of the i-th stored socket, or NULL past the end. */
    const char *(*saved_name)(void *context, size_t i);
    /* Closes the sockets stored under this name. Their addresses are free when this returns. */
    void (*drop_sockets)(void *context, const char *name);
    /* For hm_module_post. */
    void (*post)(void *context, struct hm_module_ctx *ctx,
                 void (*run)(struct hm_module_ctx *ctx, void *argument), void *argument);
    /* Derives a 32-byte secret from the cluster key and `name`. The secret is the same on all
     * nodes, and changes with the cluster key. */
    void (*secret)(void *context, struct hm_bytes name, uint8_t out[32]);
    /* Sets out[i] to whether a local process listens on addrs[i], over TCP or UDP. Reads the
     * kernel's socket tables once and makes no connection. Returns false if it cannot read the
     * tables. */
    bool (*listening)(const struct hm_addr *addrs, size_t count, bool *out);
    /* The node's data directory, or NULL. A module may create a subdirectory named after itself
     * for files that are too large for hm_module_save_file. */
    const char *directory;
    /* Loads the federation key for hm_module_request_cluster. Other clusters with this key can then
     * send the request types with HM_SENT_BY_OTHER_CLUSTER to this node, and nothing else. Fails
     * like loading the cluster key; on success, `error` may contain a warning. */
    enum hm_status (*federate)(void *context, const char *key_file, struct hm_buf *error);
};
const struct hm_module_io *hm_module_io(const struct hm_module_ctx *ctx);
/* Appends "NAME (pid N)" for the process whose UDP socket or TCP listener occupies `addr`, for
 * "port in use" errors. Returns false if the process is unknown, for example if another user
 * owns it. */
bool hm_module_port_holder(const struct hm_addr *addr, bool tcp, struct hm_buf *out);

/* ---- external commands ---- */

/* Runs external commands asynchronously, in FIFO order, with at most `concurrency` running and
 * `waiting_max` queued. A command that has run for an hour is killed if another command needs
 * its slot. */
struct hm_module_runner;

struct hm_module_variable {
    const char *name;
    struct hm_bytes value; /* the value is truncated at the first NUL byte */
};

struct hm_module_command {
    const char *path; /* absolute path; the command gets no arguments */
    /* The command's environment, in addition to PATH. */
    const struct hm_module_variable *variables;
    size_t variable_count;
    struct hm_bytes input; /* standard input of the command */
};

/* Small enough to fit into a pipe buffer without blocking. */
#define HM_MODULE_INPUT_BYTES_MAX 4096u

/* Creates a runner. Call hm_module_runner_free no later than in `fini`. It kills the running
 * commands, which would otherwise overlap with those that the restarted node runs. */
struct hm_module_runner *hm_module_runner_new(struct hm_module_ctx *ctx, size_t concurrency,
                                              size_t waiting_max);
/* Queues a copy of the command. Returns HM_FULL if the queue is full, or HM_TOO_LARGE if the
 * input is too large; the command is then logged and counted as dropped. A command that later
 * fails to start, or exits with a nonzero code, is logged and counted as failed. */
enum hm_status hm_module_runner_run(struct hm_module_runner *runner,
                                    const struct hm_module_command *command);
/* Returns true if a command is running or queued. */
bool hm_module_runner_is_busy(const struct hm_module_runner *runner);
/* Returns the number of commands that have failed so far. */
uint64_t hm_module_runner_failures(const struct hm_module_runner *runner);
/* Adds the status field `key` with the counts of running, waiting, done, failed and dropped
 * commands. Call it from the `status` hook. */
void hm_module_runner_status_field(const struct hm_module_runner *runner, const char *key);
void hm_module_runner_free(struct hm_module_runner *runner);

#ifdef __cplusplus
}
#endif

#endif
