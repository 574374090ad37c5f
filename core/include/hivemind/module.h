/* The interface for modules. A module needs this header, and nothing else of hivemind. It is a
 * shared object that exports
 *
 *     const struct hm_module hm_module = { .abi = HM_MODULE_ABI, .name = "...", ... };
 *
 * A module is a role, which a node performs, or a middleware, which sees requests before they are
 * handled. docs/develop/plugins.md begins with an empty folder.
 *
 * Newer releases load a module that was built for an older HM_MODULE_ABI_NUMBER (from
 * HM_MODULE_ABI_OLDEST on). So nothing in this header, <hivemind/types.h>, conf.h and machine.h is
 * removed or changed: hooks are appended to struct hm_module, fields to structs that the node
 * makes, and functions are added. core/include/abi.py checks that the number rises then.
 *
 * The node has one thread, which calls all hooks and may call all functions. Other threads of a
 * module may only call hm_module_post. */
#ifndef HIVEMIND_MODULE_H
#define HIVEMIND_MODULE_H

#include <hivemind/conf.h>
#include <hivemind/machine.h>
#include <hivemind/types.h>

#ifdef __cplusplus
extern "C" {
#endif

/* What a module is built for: the number of this interface, and how many hooks there are. */
#define HM_MODULE_ABI        (HM_MODULE_ABI_NUMBER << 16 | (uint32_t)sizeof(struct hm_module))
#define HM_MODULE_ABI_NUMBER 12u
#define HM_MODULE_ABI_OLDEST 12u

enum hm_module_kind { HM_MODULE_ROLE, HM_MODULE_MIDDLEWARE };

/* Feeds that a role consumes. Every node has the feed `members`. */
#define HM_FEEDS_STATE 1u
/* With HM_FEEDS_STATE: a node outside the control plane stores a copy of the state on disk. After a
 * restart the role starts with that copy, and gets a change HM_CHANGE_ALL. It gets another one when
 * the cluster was reached. hm_module_state_as_of tells which of the two states it has. */
#define HM_FEEDS_KEPT 2u

/* The context of a module in a node, which every function of this header takes. */
struct hm_module_ctx;

/* ---- what hooks are given ---- */

/* A member of the cluster. */
struct hm_module_member {
    struct hm_id id;
    struct hm_name name; /* unique, ignoring case */
    struct hm_addr addr; /* UDP and TCP */
    const struct hm_name *roles;
    uint32_t role_count;
};

enum hm_module_event_kind {
    HM_EVENT_MEMBER_JOINED,
    HM_EVENT_MEMBER_CHANGED, /* another address or other roles, or the member was restarted */
    HM_EVENT_MEMBER_LEFT,
    HM_EVENT_MEMBER_FAILED,
    HM_EVENT_MEMBER_STARTED, /* a control node was started; `member` has only its id and name */
    HM_EVENT_EPOCH_RAISED,   /* the control plane was recovered */
    HM_EVENT_USER,           /* `hivemind emit NAME DATA` */
};

/* An event that the cluster has committed. */
struct hm_module_event {
    enum hm_module_event_kind kind;        /* ignore unknown kinds: newer releases have more */
    uint64_t index;                        /* rises with every event, of all kinds together */
    uint64_t time_ms;                      /* Unix milliseconds, never going back */
    const struct hm_module_member *member; /* NULL: the event is about no member */
    struct hm_bytes name;                  /* HM_EVENT_USER */
    struct hm_bytes data;
};

/* What has changed in the state that a consumer has. */
enum hm_change_kind {
    HM_CHANGE_SERVICE, /* instances of a service: `name` */
    HM_CHANGE_HOST,    /* a host was added, removed or changed: `name` */
    HM_CHANGE_VHOST,   /* a virtual host: `key` */
    HM_CHANGE_RECORD,  /* a record of another scope: `scope`, `key` */
    HM_CHANGE_MEMBERS, /* nodes of a role were added, removed or moved: `name` */
    HM_CHANGE_ALL,     /* everything: after a bootstrap */
    HM_CHANGE_ENDED,   /* the state is no longer valid: this node is fenced, or lost its roles */
};

struct hm_change_note {
    enum hm_change_kind kind;
    struct hm_name name;
    struct hm_name scope;
    struct hm_bytes key;
};

/* A request of the core to this node, from a peer or over the control socket. Valid during the
 * call. */
struct hm_request;

/* Limits for the messages of a role. Such a message is a number and bytes that only the role
 * understands. */
#define HM_MODULE_ASK_BYTES_MAX (1u << 20) /* for a question, and for an answer */
#define HM_MODULE_ASKS_MAX      1024u      /* unanswered questions of one module */
#define HM_MODULE_ASK_WAIT_MS   50000u     /* the longest timeout */

/* A question to a node with a role. */
struct hm_ask {
    /* The role to ask. "": the node itself is asked, as by a command. `body` is then a message of
     * docs/internals/protocol.md, and the body of the answer is the node's reply. */
    const char *role;
    struct hm_id node; /* the node to ask; none: any with the role, if possible this one */
    uint32_t number;   /* number of the message, which the role defines */
    struct hm_bytes body;
    uint32_t timeout_ms; /* 0: 5 s */
};

/* A question as the asked role gets it. */
struct hm_question {
    struct hm_id from; /* the asking node; none: a command */
    const char *role;
    uint32_t number;
    struct hm_bytes body; /* not trusted; valid during the call, as is `role` */
    uint64_t token;       /* for hm_module_reply */
    bool owner;     /* a command of root or of the node's own user, not of others who may use its
                       control socket */
    bool federated; /* from another cluster, by hm_module_ask_cluster. Since ABI number 10 */
};

struct hm_reply {
    enum hm_status status;
    /* A sentence for people if the status is not HM_OK; at most 4,096 bytes. */
    struct hm_bytes reason;
    uint64_t index; /* index of the event that the request has caused; 0: none */
    struct hm_bytes body;
};

/* ---- what a module is ---- */

/* Every hook may be NULL. */
struct hm_module {
    uint32_t abi; /* HM_MODULE_ABI */
    enum hm_module_kind kind;
    const char *name;            /* also the name of its file: NAME.so */
    const char *const *performs; /* its roles, NULL-terminated; NULL: none */
    /* Roles that this node needs: it is ready only when it has heard a member with each of them. It
     * is no longer ready when all members with the role were removed, or when this node itself has
     * found all of them gone for two seconds, because without a quorum nobody can remove them. */
    const char *const *requires;
    /* Roles whose nodes this node has to know, as a node knows only few other members. Published
     * host configs are pushed to those of them that consume the state. */
    const char *const *bootstraps;
    uint32_t feeds;
    const struct hm_conf_schema *schema; /* schema of the section with the module's name; or NULL */
    const struct hm_conf_schema *root;   /* keys that the module adds to the root; or NULL */
    size_t state_size;                   /* size of hm_module_state, which is zeroed */
    /* For a role: the state machine of a log of its own, role.NAME. The log exists as soon as a
     * control node has the role, and is replicated by the control nodes that have it. The machine's
     * context is hm_module_state. Every node can write to the log and query the machine:
     * hm_module_ask_machine, or the messages log_write and log_query. `admit` may be NULL: then
     * writers have sessions as in any log (docs/develop/replicated-logs.md). */
    const struct hm_machine *machine;
    /* Checks a configuration for errors that the schema cannot express, and adds each at its
     * position. Called before init and reload, which only get configurations without errors. There
     * is no node yet. */
    void (*check)(const struct hm_conf_node *section, const struct hm_conf_node *root,
                  struct hm_conf_errors *errors);
    /* Reads the configuration, before anything runs. `section` and `root` are NULL if there is
     * none: use the defaults. To refuse it, return an error with a sentence in `error`. A file
     * without a required key or section was refused before. */
    enum hm_status (*init)(struct hm_module_ctx *ctx, const struct hm_conf_node *section,
                           const struct hm_conf_node *root, struct hm_buf *error);
    /* The node starts, and its id is known. */
    enum hm_status (*start)(struct hm_module_ctx *ctx, struct hm_buf *error);
    /* The configuration was read again (SIGHUP). Only keys that are marked as live differ, and all
     * modules have found it valid. Since ABI number 11 that of the last reload is freed then; the
     * one that `init` got stays. */
    void (*reload)(struct hm_module_ctx *ctx, const struct hm_conf_node *section,
                   const struct hm_conf_node *root);
    /* The state of a consumer has changed. If one write changed several records, there is a note
     * for each of them, and all records are changed before the first note. */
    void (*change)(struct hm_module_ctx *ctx, const struct hm_change_note *note);
    /* Does the module serve the present state? Asked before this node confirms that it serves a
     * change. NULL: always. */
    bool (*serves)(struct hm_module_ctx *ctx);
    /* An event of feed `members`, on every node and for every role. Events come in order, each
     * once, when functions such as hm_module_find_member already show the result. Events are not
     * reported that were committed before this node knew the cluster, or while it was down. If the
     * node was so far behind that it had to bootstrap again, only the missed user events are
     * reported, as far as the control plane still has them. */
    void (*event)(struct hm_module_ctx *ctx, const struct hm_module_event *event);
    /* A request. A middleware returns HM_OK to let it pass. Role host returns HM_OK if it answers
     * the request now or later, and HM_NOT_FOUND if the request is not for it. Any other status
     * refuses the request, unless it was answered already. */
    enum hm_status (*request)(struct hm_module_ctx *ctx, const struct hm_request *request);
    /* The result of a write; see hm_module_write. `body` is empty. */
    void (*written)(struct hm_module_ctx *ctx, uint64_t write, const struct hm_reply *answer);
    /* The time asked for with hm_module_wake has come. */
    void (*tick)(struct hm_module_ctx *ctx, hm_ms now);
    /* Facts for `hivemind status`: calls hm_module_fact. */
    void (*status)(struct hm_module_ctx *ctx);
    void (*fini)(struct hm_module_ctx *ctx);
    /* A question to one of the module's roles, to be answered with hm_module_reply, now or within a
     * minute. */
    void (*asked)(struct hm_module_ctx *ctx, const struct hm_question *question);
    /* The answer to a question of this module; see hm_module_ask. `reply` is valid during the
     * call. */
    void (*answered)(struct hm_module_ctx *ctx, uint64_t ask, const struct hm_reply *reply);
    /* For role host: the config that was published last is committed, but virtual hosts of its
     * services were refused. `refusals` is the message of that name in docs/internals/protocol.md;
     * empty: none is refused any more. A service that had such a virtual host before keeps it only
     * while this node stays a member. To have it after that, it must ask for it again. */
    void (*refused)(struct hm_module_ctx *ctx, struct hm_bytes refusals);
    /* Metrics for `hivemind metrics` and for monitoring, requested some times a minute. Calls
     * hm_module_metric for each value, also for those that are still 0. */
    void (*metrics)(struct hm_module_ctx *ctx);
    /* Hooks of later releases follow. */
};

/* The symbol that a module exports. */
extern const struct hm_module hm_module;

/* ---- this node ---- */

/* The module's own memory, state_size bytes. */
void *hm_module_state(struct hm_module_ctx *ctx);
hm_ms hm_module_now(const struct hm_module_ctx *ctx);
/* Requests a tick at this time or earlier; HM_NEVER: none. */
void hm_module_wake(struct hm_module_ctx *ctx, hm_ms at);
/* One logfmt line: `event` is the msg, the rest `key=value` pairs. */
void hm_module_log(struct hm_module_ctx *ctx, enum hm_log_level level, const char *event,
                   const char *format, ...) __attribute__((format(printf, 4, 5)));
/* Are lines of this level logged? For modules that need some work to make a line. */
bool hm_module_logs(const struct hm_module_ctx *ctx, enum hm_log_level level);
/* Adds a line to `hivemind status`. A number whose key has a dot is only shown with --all. With a
 * key "failing THING" and a format "SENTENCE; COMMAND" `hivemind doctor` reports it, and proposes
 * the command; each %s in the command is quoted as one word of a shell. */
void hm_module_fact(struct hm_module_ctx *ctx, const char *key, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* Reports a value, or a whole histogram, from the hook `metrics`. Everything is copied. A metric
 * should have tens of values, not one for each thing in a large cluster. The limits are 8 labels
 * for a value and 512 KiB for all metrics of a node; values beyond them are left out, and
 * counted. */
void hm_module_metric(struct hm_module_ctx *ctx, const struct hm_metric *metric,
                      const struct hm_metric_label *labels, size_t label_count, uint64_t value);
void hm_module_histogram(struct hm_module_ctx *ctx, const struct hm_metric *metric,
                         const struct hm_metric_label *labels, size_t label_count,
                         const struct hm_metric_histogram *histogram);
struct hm_id hm_module_node_id(const struct hm_module_ctx *ctx);
const struct hm_name *hm_module_name(const struct hm_module_ctx *ctx);
/* The address at which other nodes reach this one. */
const struct hm_addr *hm_module_address(const struct hm_module_ctx *ctx);
const struct hm_name *hm_module_roles(const struct hm_module_ctx *ctx, size_t *count);
/* May this node found a cluster (control.bootstrap)? */
bool hm_module_may_found(const struct hm_module_ctx *ctx);
/* Index of the event by which this node joined. It is the same after a restart, but another one
 * after each removal. 0: this node is no member, or does not know it yet. */
uint64_t hm_module_joined(const struct hm_module_ctx *ctx);
/* How long the cluster waits for this node when it is stopped, also in the hook `fini`; 0: the node
 * leaves. Since ABI number 10. */
hm_ms hm_module_restart_grace(const struct hm_module_ctx *ctx);
/* Number of this start of the node, which is higher at each start; and that of the start before, of
 * whichever release, 0: there was none. */
uint64_t hm_module_boot(const struct hm_module_ctx *ctx);
uint64_t hm_module_boot_before(const struct hm_module_ctx *ctx);
/* The feature level that the cluster has committed: every member understands it. 0: not known
 * yet. */
uint32_t hm_module_feature(const struct hm_module_ctx *ctx);
/* Stores a small file durably in the node's data directory, under a name of the module's own; and
 * gives the content from before the start (empty: there was no file; valid during `start`). */
void hm_module_keep(struct hm_module_ctx *ctx, const char *file, struct hm_bytes content);
struct hm_bytes hm_module_kept(struct hm_module_ctx *ctx, const char *file);
/* Runs a function in the node's thread; may be called from any thread. The functions run soon, in
 * the order of the calls. If the node has ended before, `run` is called with `ctx` NULL, to free
 * `argument`. A module ends its threads in `fini` at the latest. False, and `run` is not called:
 * the node has no thread of its own (the simulator). */
HM_MUST_USE bool hm_module_post(struct hm_module_ctx *ctx,
                                void (*run)(struct hm_module_ctx *ctx, void *argument),
                                void *argument);

/* ---- the cluster ----
 *
 * The results of these functions are valid until the hook that calls them returns. */

/* Index of the latest event that this node has seen. */
uint64_t hm_module_index(const struct hm_module_ctx *ctx);
/* How many members there are. */
uint64_t hm_module_member_count(const struct hm_module_ctx *ctx);
/* Finds a member that this node knows: on the control plane all, elsewhere some. NULL: unknown. */
const struct hm_module_member *hm_module_find_member(const struct hm_module_ctx *ctx,
                                                     const struct hm_id *id);
/* Iterates over the known members, from *cursor = 0; NULL at the end. */
const struct hm_module_member *hm_module_next_member(const struct hm_module_ctx *ctx,
                                                     size_t *cursor);
bool hm_module_member_has(const struct hm_module_member *member, const char *role);

/* ---- what is served: for roles with HM_FEEDS_STATE ---- */

/* Does this node have a copy of the state? A control node has it when it has applied all that was
 * committed before it started, which it knows from a quorum. */
bool hm_module_has_state(const struct hm_module_ctx *ctx);
/* 0: the state is from the cluster. Otherwise it is the copy from before this start, as of this
 * Unix time in ms: nothing may be written, or told to others, because of it. */
uint64_t hm_module_state_as_of(const struct hm_module_ctx *ctx);

/* One address of one instance of a service. */
struct hm_module_instance {
    const struct hm_name *service;
    const struct hm_name *host;
    const struct hm_addr *addr; /* with the port */
    uint32_t weight;
    bool served;        /* not drained, and if it is checked, it has passed once */
    bool healthy;       /* unchecked or passing; others are used only if no served one is */
    bool suspect;       /* its host may be gone: use it only if there is no other */
    const char *reason; /* why it is not served, or what is unusual; "" */
    const struct hm_name *tags;
    uint32_t tag_count;
};

/* Iterates over the names of all services, each once, from *cursor = 0; NULL at the end. */
const struct hm_name *hm_module_next_service(const struct hm_module_ctx *ctx, size_t *cursor);
/* Calls `each` for every instance of a service, in order of host names. */
void hm_module_instances(const struct hm_module_ctx *ctx, const struct hm_name *service,
                         void (*each)(void *context, const struct hm_module_instance *instance),
                         void *context);
/* Has the instance, which `each` has just got, the visitors of this virtual host (lower case) of
 * its service? Those that claim it have, and those that claim none. Since ABI number 11. */
bool hm_module_serves_vhost(const struct hm_module_instance *instance, struct hm_bytes vhost);
/* Finds the service of a virtual host (lower case). False: it belongs to no service. */
bool hm_module_vhost(const struct hm_module_ctx *ctx, struct hm_bytes vhost,
                     struct hm_name *service);

/* Would the cluster refuse this virtual host (lower case), because vhosts_allow does not permit it?
 * Appends the reason with the way out. False: no, or unknown, as without HM_FEEDS_STATE. Since ABI
 * number 10. */
bool hm_module_vhost_is_outside(const struct hm_module_ctx *ctx, struct hm_bytes vhost,
                                struct hm_buf *why);

struct hm_module_host {
    const struct hm_name *name;
    const struct hm_addr *addr;      /* address of the member */
    const struct hm_addr *addresses; /* of its services; none: they have the member's address */
    uint32_t address_count;
    const struct hm_name *tags;
    uint32_t tag_count;
};

/* Iterate over the hosts as over services, or find one by its name (ignoring case); false: not
 * found. */
const struct hm_name *hm_module_next_host(const struct hm_module_ctx *ctx, size_t *cursor);
bool hm_module_find_host(const struct hm_module_ctx *ctx, const struct hm_name *name,
                         struct hm_module_host *out);
/* Calls `each` for every instance of a host, which is found as by hm_module_find_host. Since ABI
 * number 9. */
void hm_module_host_instances(const struct hm_module_ctx *ctx, const struct hm_name *host,
                              void (*each)(void *context,
                                           const struct hm_module_instance *instance),
                              void *context);
/* Does this address, which a host has announced, lead to that host from here? */
bool hm_module_reaches(const struct hm_module_ctx *ctx, const struct hm_addr *addr);

/* ---- records: small data that the cluster has committed ----
 *
 * A record is a value under a scope and a key, and records are sorted by both. A role has scopes
 * with names of its own. */

/* Scopes of the core. These eight are changed only by rules of the core:
 * - hosts: the config of each host.
 * - vhosts: the keys (virtual hosts) that were granted, and to which service.
 * - consumers: the addresses of nodes that consume pushes (message consumer, under the name in
 *   lower case). A consumer that leaves is removed; one that fails stays, marked as failed.
 * - lites: lite hosts, which are kept by a member.
 * - braked: failed hosts whose instances are kept for a while (message braked, under the id as hex
 *   digits).
 * - vhosts_reserved: virtual hosts whose service is away (message vacant_vhost). They are in
 *   scope vhosts, too, after a failure.
 * - tokens: join tokens, and who used them.
 * - host_places: name and address of each host in scope hosts (message host_place, the same key).
 * Records in vhosts_allow limit what is granted: each value is a suffix, and keys that are within
 * none of them are refused. Without records there all keys are granted. Zones are of role dns; the
 * core only knows that their keys are their names. */
#define HM_SCOPE_HOSTS        "hosts"
#define HM_SCOPE_VHOSTS       "vhosts"
#define HM_SCOPE_VHOSTS_ALLOW "vhosts_allow"
#define HM_SCOPE_CONSUMERS    "consumers"
#define HM_SCOPE_LITES        "lites"
#define HM_SCOPE_BRAKED       "braked"
#define HM_SCOPE_RESERVED     "vhosts_reserved"
#define HM_SCOPE_TOKENS       "tokens"
#define HM_SCOPE_PLACES       "host_places"
#define HM_SCOPE_ZONES        "zones"

struct hm_records;

struct hm_module_record {
    struct hm_name scope;
    struct hm_bytes key;
    struct hm_bytes value;
    uint64_t index; /* index of its last change */
};

/* The records that this node knows: all, with HM_FEEDS_STATE. */
const struct hm_records *hm_module_records(const struct hm_module_ctx *ctx);
/* Finds a record; NULL: there is none. */
const struct hm_module_record *hm_module_find_record(const struct hm_records *records,
                                                     const struct hm_name *scope,
                                                     struct hm_bytes key);
/* The position of the first record after (scope, key); with an empty key, of the first one in the
 * scope. */
size_t hm_module_records_after(const struct hm_records *records, const struct hm_name *scope,
                               struct hm_bytes key);
/* The record at a position; NULL: the scope has ended. */
const struct hm_module_record *hm_module_record_at(const struct hm_records *records,
                                                   const struct hm_name *scope, size_t place);
/* How often a scope has changed. */
uint64_t hm_module_scope_version(const struct hm_records *records, const struct hm_name *scope);

/* ---- hosts as they are committed: for roles with HM_FEEDS_STATE ----
 *
 * These are made from the scopes hosts and host_places alone, so all nodes with the same versions
 * of both have the same hosts. The services above also include configs that are not committed yet,
 * and suspicion. Since ABI number 9; before feature level 3 there are none. */

struct hm_module_committed_host {
    struct hm_id id;
    const struct hm_name *name;
    const struct hm_addr *addr;      /* address of the member */
    const struct hm_addr *addresses; /* of its services; none: they have the member's address */
    uint32_t address_count;
    const struct hm_name *tags;
    uint32_t tag_count;
    /* One for each service and address, in the order of the host's config; `suspect` when
     * `braked`. */
    const struct hm_module_instance *instances;
    uint32_t instance_count;
    bool braked;    /* the host has failed, and the removal brake keeps it */
    uint64_t index; /* index of the latest event that changed the host */
};

typedef void hm_module_see_host(void *context, const struct hm_module_committed_host *host);

/* Calls `see` for the host whose records have this key in both scopes, as in a change note. False:
 * there is none. What `see` gets is valid during the call. */
bool hm_module_committed_host(const struct hm_module_ctx *ctx, struct hm_bytes key,
                              hm_module_see_host *see, void *context);
/* Calls `see` for all hosts, in the order of their keys. */
void hm_module_committed_hosts(const struct hm_module_ctx *ctx, hm_module_see_host *see,
                               void *context);

struct hm_module_condition {
    struct hm_name scope;
    struct hm_bytes key;
    uint64_t index; /* index of its last change, as the writer saw it; 0: no record */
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
    struct hm_module_change *changes; /* at most 256; all are made, or none */
    uint32_t changes_count;
};

/* Changes records if the conditions hold; `write` is copied. The request is repeated until the
 * control plane answers, also while there is no quorum, or until the deadline (HM_NEVER: none).
 * Returns the number of the write, never 0, for the hook `written`. HM_OK with index 0 answers a
 * repeated request: the write was decided before, and the records show how. HM_CONFLICT: a
 * condition does not hold. After HM_NO_QUORUM (the deadline has passed) and HM_SESSION_EXPIRED
 * (this node was removed from the cluster, and joined again) the write may be committed, now or
 * later, or not. HM_DENIED: a middleware of the control nodes refused it until the deadline. `auth`
 * lets only nodes with certain roles write, by default control and dns (auth.writers). */
uint64_t hm_module_write(struct hm_module_ctx *ctx, const struct hm_module_write *write,
                         hm_ms deadline);

/* ---- questions to roles, and answers ---- */

/* Asks a node with the role; `ask` is copied. The hook `answered` is called once with `*number`,
 * but never from within this call. Besides the statuses of the role there are HM_NOT_FOUND (`node`
 * is no member), HM_UNREACHABLE (no node has the role, or none of them answers), HM_NO_QUORUM
 * and HM_TIMEOUT.
 * If a connection breaks, the question is sent to another node, so it may be handled twice.
 * HM_TOO_LARGE, HM_FULL (HM_MODULE_ASKS_MAX): the question is not sent, and no answer follows. */
HM_MUST_USE enum hm_status hm_module_ask(struct hm_module_ctx *ctx, const struct hm_ask *ask,
                                         uint64_t *number);
/* Asks role dc of another cluster, at the address of a node that has it; like hm_module_ask, but
 * the question goes to this node alone, and question and answer have at most 60 KiB. The connection
 * is sealed with the federation key (`federate` of struct hm_module_io). HM_UNSEALED: the other
 * cluster has another key. HM_REMOVED: its own cluster refuses this node. Since ABI number 10. */
HM_MUST_USE enum hm_status hm_module_ask_cluster(struct hm_module_ctx *ctx,
                                                 const struct hm_addr *to, const struct hm_ask *ask,
                                                 uint64_t *number);
/* Sends a request to the state machine of this module's log, from any node: as an entry, which is
 * committed and applied, or as a question for `query` of the machine. The hook `answered` gets the
 * status, reason, index and data of the machine's outcome. Otherwise like hm_module_ask. After
 * HM_TIMEOUT, HM_UNREACHABLE and HM_NO_QUORUM an entry may be committed, now or later, or not.
 * `timeout_ms` 0: 5 s. Since ABI number 9. */
HM_MUST_USE enum hm_status hm_module_ask_machine(struct hm_module_ctx *ctx, bool is_entry,
                                                 struct hm_bytes request, uint32_t timeout_ms,
                                                 uint64_t *number);
/* May this question change what other nodes have? It may if it is a command of this node, or its
 * asker has role control, dns or the asked role, or one of `auth: {commands: ..}`. Otherwise it is
 * answered with a sentence that names such nodes, and the result is false. A module calls this for
 * its own commands of that kind. Since ABI number 11. */
HM_MUST_USE bool hm_module_may_command(struct hm_module_ctx *ctx,
                                       const struct hm_question *question);
/* Answers a question or a request by its token. Does nothing if the asker is gone, or has an
 * answer. */
void hm_module_reply(struct hm_module_ctx *ctx, uint64_t token, const struct hm_reply *reply);

/* ---- requests of the core: for middlewares ---- */

/* The asking node; none: the control socket, which the file system guards. */
struct hm_id hm_request_from(const struct hm_request *request);
/* The name of the message in docs/internals/protocol.md, such as "announce". */
const char *hm_request_name(const struct hm_request *request);
/* The host or service that the request is about; NULL: none. */
const struct hm_name *hm_request_subject(const struct hm_request *request);
/* Does the request change something? */
bool hm_request_changes(const struct hm_request *request);
/* Does the request change records of other roles than those of hivemind itself, which the leader
 * judges? `writer` gets the member on whose behalf. */
bool hm_request_writes(const struct hm_request *request, struct hm_id *writer);
/* Does it come from root, the node's own user, or a module of this node? Since ABI number 11. */
bool hm_request_is_owners(const struct hm_request *request);
uint64_t hm_request_token(const struct hm_request *request);
/* Appends the whole message, encoded as docs/internals/protocol.md says. */
void hm_request_message(const struct hm_request *request, struct hm_buf *out);

/* ---- what role host does: one module of a node at most ---- */

/* Publishes the host config of this node, a message host_config: pushes it to the consumers, and
 * appends it to the log with the next version, which is returned. An unchanged config gets no new
 * version. 0: the bytes are no host_config. */
uint64_t hm_module_publish(struct hm_module_ctx *ctx, struct hm_bytes config);
/* Answers a request with a change_report as soon as this version is committed and served by all, or
 * the time is over. The report shows `addr` and, for an `announce`, what was refused to `service`
 * (an empty name: to any). The answer also waits until all earlier files of hm_module_keep are
 * durable, or says that the disk fails. */
void hm_module_report_change(struct hm_module_ctx *ctx, uint64_t token, uint64_t version,
                             const struct hm_name *service, const struct hm_addr *addr,
                             uint32_t timeout_ms);
/* Answers a request with an encoded message of the core, whose field `call` is filled in. */
void hm_module_reply_message(struct hm_module_ctx *ctx, uint64_t token, struct hm_bytes message);

/* ---- sockets ---- */

/* Sockets for modules, given by the adapter; NULL in the simulator. */
struct hm_module_watch;
enum { HM_WATCH_READ = 1, HM_WATCH_WRITE = 2 };
struct hm_module_io {
    void *context;
    /* Calls `ready` in the node's thread when `fd` is ready. The adapter carries out the node's
     * acts after every callback. */
    struct hm_module_watch *(*watch)(void *context, int fd, int events,
                                     void (*ready)(void *user, int events), void *user);
    void (*rewatch)(struct hm_module_watch *watch, int events); /* 0: pause */
    void (*unwatch)(struct hm_module_watch *watch);
    /* Keeps sockets open while the node is restarted, with the data that arrives meanwhile. All
     * four functions are NULL if the adapter cannot do that. `keep` stores copies under a name of
     * at most 63 bytes without ':'. */
    void (*keep)(void *context, const char *name, const int *fds, size_t count);
    /* Returns a new descriptor of the i-th socket under this name; -1: there is none. When the
     * node has started, names are dropped from which nothing was taken and to which nothing was
     * added. */
    int (*take)(void *context, const char *name, size_t i);
    /* The name of the i-th of all kept sockets; NULL after the last one. */
    const char *(*kept)(void *context, size_t i);
    /* Closes the sockets that are kept under this name. Their address is free when this returns. */
    void (*drop)(void *context, const char *name);
    /* For hm_module_post. */
    void (*post)(void *context, struct hm_module_ctx *ctx,
                 void (*run)(struct hm_module_ctx *ctx, void *argument), void *argument);
    /* Derives 32 secret bytes from the cluster key and a name: the same on all nodes, and unknown
     * to others. They change with the cluster key. Since ABI number 8. */
    void (*secret)(void *context, struct hm_bytes name, uint8_t out[32]);
    /* Says for each address whether a program of this machine listens there, with TCP or UDP. It
     * reads the tables of sockets once, and makes no connection. False: it could not read them.
     * Since ABI number 10. */
    bool (*listening)(const struct hm_addr *addrs, size_t count, bool *out);
    /* The node's data directory, in which a module may have a folder with its own name for files
     * that are too large for hm_module_keep; NULL: the node has none. Since ABI number 10. */
    const char *directory;
    /* Reads the federation key, for hm_module_ask_cluster. From then on other clusters with this
     * key may ask role dc of this node, and nothing else. Returns like the reading of the cluster
     * key; `error` may have a warning. Since ABI number 10. */
    enum hm_status (*federate)(void *context, const char *key_file, struct hm_buf *error);
};
const struct hm_module_io *hm_module_io(const struct hm_module_ctx *ctx);
/* Appends "NAME (pid N)" of the process whose UDP socket or TCP listener prevents the use of
 * `addr`, for messages about a port in use. False: unknown, as it belongs to another user. */
bool hm_module_port_holder(const struct hm_addr *addr, bool tcp, struct hm_buf *out);

/* ---- programs ---- */

/* Runs commands for a role: at most `at_once` at a time, in the order in which they were requested.
 * At most `waiting_max` commands wait. The node waits for none of them. One that has run for an
 * hour is killed when another one needs its place. */
struct hm_module_runner;

struct hm_module_variable {
    const char *name;
    struct hm_bytes value; /* ends at the first 0 byte */
};

struct hm_module_command {
    const char *path; /* absolute path; the command gets no arguments */
    /* The environment of the command, besides a PATH. */
    const struct hm_module_variable *variables;
    size_t variable_count;
    struct hm_bytes input; /* standard input of the command */
};

/* Always fits into a pipe that nobody reads yet. */
#define HM_MODULE_INPUT_BYTES_MAX 4096u

/* Valid until hm_module_runner_free, which is called in `fini` at the latest, and kills the
 * commands that run: the next node would run them again beside these. */
struct hm_module_runner *hm_module_runner_new(struct hm_module_ctx *ctx, size_t at_once,
                                              size_t waiting_max);
/* Queues a copy of the command. HM_FULL (too many wait), HM_TOO_LARGE (the input): the command will
 * not run, which is logged, and counted as dropped. A command that cannot be started later, or ends
 * with another code than 0, is logged and counted as failed. */
enum hm_status hm_module_runner_run(struct hm_module_runner *runner,
                                    const struct hm_module_command *command);
/* Does a command run, or wait? */
bool hm_module_runner_is_busy(const struct hm_module_runner *runner);
/* How many commands have failed until now. */
uint64_t hm_module_runner_failures(const struct hm_module_runner *runner);
/* In the hook `status`: adds a fact `key` with the numbers of running, waiting, done, failed and
 * dropped commands. */
void hm_module_runner_fact(const struct hm_module_runner *runner, const char *key);
void hm_module_runner_free(struct hm_module_runner *runner);

#ifdef __cplusplus
}
#endif

#endif
