/* Internal interface of the vip role and its commands, including its kernel operations. */
#pragma once

#include <hivemind/codec.h>
#include <hivemind/dns_records.h>
#include <hivemind/sites.h>
#include <hivemind/system.h>

#include <net/if.h>

#define HM_VIP_ENDPOINTS_MAX 16u

#include "modules/roles/vip/messages.def"

/* Requests to the role. A request that changes a VIP has the body vip_change, and its reply has a
 * JSON body and a human-readable message. */
enum hm_vip_request_number {
    HM_VIP_LIST = 1, /* no body; the reply is JSON */
    HM_VIP_ADD,
    HM_VIP_REMOVE,
    HM_VIP_MOVE,
    HM_VIP_ACQUIRE,   /* an add or a move that was forwarded to the intended holder */
    HM_VIP_MAP_SITES, /* makes virtual hosts resolve to the VIP */
    HM_VIP_ENDPOINTS, /* no body; the reply is vip_endpoints */
};

#define HM_VIP_SCOPE "vip" HM_FLOATING_SCOPE_SUFFIX /* one record per VIP, keyed by its address */
#define HM_VIP_DNS_SCOPE  "vip" HM_DNS_SCOPE_SUFFIX /* the VIPs that virtual hosts resolve to */
#define HM_VIP_TEXT_BYTES 400u                      /* size of a reply's message or JSON */

/* A local network interface, and its relation to a VIP. `index` is 0 if there is none. */
struct hm_vip_link {
    unsigned index;
    char name[IF_NAMESIZE];
    uint8_t mac[6];
    unsigned
        assigned_index; /* index of the interface that has the VIP as an address now; 0: none */
    bool is_own;        /* the address is a regular local address, and is never changed */
    /* Prefix length of the interface's network; 0 if the VIP is outside that network. */
    unsigned bits;
    bool is_reserved_address; /* the VIP is the network's first or last (reserved) address */
    bool is_ambiguous;        /* another interface is in the same network */
};

/* Finds the interface whose network contains `vip`, ignoring interfaces without a carrier. If
 * `anywhere` is set, falls back to any interface. Otherwise also fails if `vip` is a regular
 * local address. */
bool hm_vip_find_link(const struct hm_addr *vip, bool anywhere, struct hm_vip_link *out);
/* Rereads the interface's name and MAC address. Returns false if it is gone or has no carrier. */
bool hm_vip_read_link(struct hm_vip_link *link);
/* Assigns the address to the interface for `seconds`, or removes it if `seconds` is 0. Returns 0
 * or an errno value, such as EPERM without CAP_NET_ADMIN. */
int hm_vip_set(unsigned interface, const struct hm_addr *vip, uint32_t seconds);

/* Closes the connections of released VIPs. That takes seconds for many connections, so a thread
 * does most of the work. Initialize `lock`, and zero the other fields. */
struct hm_vip_closer {
    uint64_t budget_us; /* CPU time that the node's thread may still use before `period_end` */
    hm_ms period_end;
    pthread_t thread;
    bool has_thread;      /* the thread has not been joined */
    pthread_mutex_t lock; /* protects the fields below */
    bool is_running;      /* the thread will process `queue` */
    struct hm_addr *queue;
    size_t queue_count;
    struct hm_addr current; /* the VIP that the thread is processing; zero after a cancellation */
};

/* Removes the VIP from this machine and closes its TCP connections, which would otherwise hang
 * for up to 15 minutes. Never removes a regular local address, which a forged record may
 * specify. */
void hm_vip_remove_address(struct hm_vip_closer *closer, const struct hm_addr *vip);
/* Closes the TCP connections whose local address is the VIP, as far as the CPU budget permits. */
void hm_vip_closer_run(struct hm_vip_closer *closer, const struct hm_addr *vip);
/* Closes all these connections in the background. */
void hm_vip_closer_enqueue(struct hm_vip_closer *closer, const struct hm_addr *vip);
/* Stops closing the connections of a VIP. Call this before the VIP is assigned again. */
void hm_vip_closer_cancel(struct hm_vip_closer *closer, const struct hm_addr *vip);
/* Waits until the queue is processed, and frees it. */
void hm_vip_closer_fini(struct hm_vip_closer *closer);
/* Opens a TCP connection to `to` and closes it. Blocks for at most `timeout_ms`. Stores the local
 * address of the socket in `local`. Returns 0 or an errno value. */
int hm_vip_connect(const struct hm_addr *to, uint32_t timeout_ms, struct hm_addr *local);

/* If `receives` is set, opens the sockets for ARP and for IPv6 neighbor advertisements; an
 * unavailable socket is -1. Returns false if the process lacks CAP_NET_RAW for them, or
 * CAP_NET_ADMIN for hm_vip_set. */
bool hm_vip_open_neighbor_sockets(int fds[2], bool receives);
enum hm_vip_notice {
    HM_VIP_CLAIM,  /* a claim (gratuitous ARP): neighbors should route the VIP to this machine */
    HM_VIP_PROBE,  /* a probe: the address's owner replies with a claim */
    HM_VIP_LEAVES, /* the holder is shutting down; only vip nodes react */
};
/* Broadcasts a claim, probe or shutdown notice for an address. */
void hm_vip_broadcast(const int fds[2], const struct hm_vip_link *link, const struct hm_addr *vip,
                      enum hm_vip_notice notice);

struct hm_vip_received {
    struct hm_addr vip;
    uint8_t mac[6];
    unsigned interface;
    bool is_shutdown; /* a shutdown notice instead of a claim */
};
/* Returns true if a local interface has this MAC address. Slow with many interfaces. */
bool hm_vip_is_own_mac(const uint8_t mac[6]);
/* Reads the next claim or shutdown notice, which may be from this machine. Returns false if none
 * is pending. Routed packets are ignored. */
bool hm_vip_receive(const int fds[2], struct hm_vip_received *out);

/* ---- vip_records.c ---- */

#define HM_VIPS_MAX 1024u
#define HM_VIP_HELD "held" /* file that lists the VIPs this machine holds */
/* `index` of a VIP that was read from HM_VIP_HELD, until its record is loaded. */
#define HM_VIP_RESTORED UINT64_MAX

/* A VIP's committed record, and this node's state for it. */
struct hm_vip {
    struct hm_addr addr;
    char text[HM_ADDR_TEXT_BYTES]; /* the address as text, which is the key of the record */
    uint64_t index;                /* log index of the record; 0 if there is none yet */
    bool exists;                   /* the record still exists */
    struct hm_name service;
    struct hm_name holder; /* name of the host that holds the VIP, in lower case */
    /* The local interface; link.index is 0 if the address is not assigned here. */
    struct hm_vip_link link;
    /* Another machine claims the address; the control plane decides the conflict. */
    bool is_claimed;
    bool is_paused;    /* the address is not renewed until the control plane confirms the record */
    uint64_t write;    /* the pending write; 0: none */
    uint64_t token;    /* the request that waits for the change; 0: none */
    hm_ms takeover_at; /* when this node takes over, or HM_NEVER */
    hm_ms unanswered_since; /* since when probes are unanswered; HM_NEVER if not probing */
    hm_ms probed_at;        /* time of the last probe (new VIP: the second probe); 0: none */
    unsigned probed_on;     /* index of the interface of the last probe; 0: none */
    hm_ms leaves_until;     /* the holder is suspected until then, after a shutdown notice */
    hm_ms renew_at;
    hm_ms announce_end;
    hm_ms announced_at;
    hm_ms interface_checked_at;      /* last check for a change of interface */
    struct hm_module_runner *runner; /* runs the command; NULL if it has not run */
    uint64_t failures;               /* the runner's failure count before the last run */
    unsigned runs;                   /* runs of the command since this node acquired the address */
    hm_ms run_at;                    /* the earliest time for the next run */
    /* Run the command again, because another host's run may have rerouted the VIP. */
    bool runs_again;
    hm_ms claimed_at;    /* time of the last conflicting claim; 0: never */
    char claimed_by[18]; /* MAC address in the last conflicting claim, as text */
};

/* A request to add or move a VIP, forwarded to the intended holder. */
struct hm_vip_request {
    uint64_t token; /* token of the request; 0: no request is pending */
    struct hm_addr addr;
    struct hm_name service;
    struct hm_name host;         /* the requested holder, in lower case; empty: any host */
    struct hm_vip_change change; /* the request body, without its zone */
    uint64_t rank; /* hosts ranked below this value are tried next; 0: no host is left */
};

struct hm_vips {
    const char *command;     /* the configured command that routes a VIP to this host; NULL: none */
    struct hm_name own;      /* this node's name in lower case */
    bool lacks_capabilities; /* the process lacks the required capabilities */
    int fds[2];              /* IPv4 and IPv6 claim sockets, or -1 */
    struct hm_module_watch *watches[2];
    struct hm_vip_closer closer;
    struct hm_vip *items;
    size_t count;
    struct hm_vip_request forwarded;
    /* The holder's reply to `forwarded`, delayed until this node has applied the record. */
    struct {
        uint64_t index; /* log index of the record; 0: no pending reply */
        hm_ms until;
        char text[HM_VIP_TEXT_BYTES];
        char json[HM_VIP_TEXT_BYTES];
    } taken;
    uint64_t sites_token; /* the pending HM_VIP_MAP_SITES request; 0: none */
    uint64_t sites_write;
    bool sites_removes; /* the write removes a record that has no VIP */
};

/* Replies to a request with a formatted message and a JSON body, and clears `*token`. */
__attribute__((format(printf, 5, 6))) void hm_vip_reply(struct hm_module_ctx *ctx, uint64_t *token,
                                                        enum hm_status status, const char *json,
                                                        const char *format, ...);
/* Finds a VIP; NULL: there is none. */
struct hm_vip *hm_vip_find(const struct hm_vips *vips, const struct hm_addr *addr);
struct hm_vip *hm_vip_find_or_add(struct hm_vips *vips, const struct hm_addr *addr);
/* Returns true if the address may become a VIP, by request or through a record. Rejects
 * addresses beyond HM_VIPS_MAX, and a control node's address, because its holder could then
 * never receive the change that releases it. */
bool hm_vip_may_add(struct hm_module_ctx *ctx, const struct hm_addr *addr);
/* Sets the holder on condition that the record is unchanged. A NULL `holder` only checks the
 * condition. An empty `holder` deletes the record unconditionally. */
void hm_vip_write_record(struct hm_module_ctx *ctx, struct hm_vip *vip, const char *holder);
void hm_vip_follow_records(struct hm_module_ctx *ctx);
/* Answers the pending request of `vip` with success. `interface` is null if the holder is another
 * node. */
void hm_vip_reply_with_holder(struct hm_module_ctx *ctx, struct hm_vip *vip, const char *interface);
/* Returns true if a later release has written the VIP's record, so that every write conflicts. */
bool hm_vip_has_unreadable_record(const struct hm_module_ctx *ctx, const struct hm_vip *vip);

/* ---- failover.c ---- */

#define HM_VIP_PROBE_MS 30u  /* time to wait for a reply to the probe for a new VIP */
#define HM_VIP_NEXT_MS  500u /* takeover delay per host that is ranked higher */

/* Fitness bits of an nginx instance for the VIP of virtual hosts. A higher sum is better. */
enum { HM_VIP_AT_PORT_80 = 1, HM_VIP_IS_MEMBER = 2 };

struct hm_vip_ranking {
    struct hm_module_ctx *ctx;
    uint64_t seed; /* gives each VIP a separate ranking (rendezvous hashing) */
    const struct hm_name *host;
    bool passes;     /* `host` is eligible to hold the VIP */
    bool is_suspect; /* `host` is suspected, or lacks the vip role */
    bool is_outside; /* `host` is excluded because its nginx is not a member */
    /* `host` refuses connections (core/service/refusing_port.h), and another host is preferred.
     * `host` stays eligible, because that host may be outside the VIP's network. */
    bool yields;
    bool replaces_refusing; /* refusing hosts yield to `host` */
    unsigned before;        /* number of eligible hosts that are ranked before `host` */
    /* Only ranks below this value count. Suspected hosts rank low, `host` lower, and the hosts that
     * yield lowest. */
    uint64_t rank_limit;
    struct hm_name first; /* best eligible host under `rank_limit`; empty if none */
    uint64_t rank;        /* rank of `first` */
    /* Best nginx fitness of all hosts (flags such as HM_VIP_AT_PORT_80); hosts with a lower
     * fitness are excluded. */
    unsigned fitness;
};

struct hm_vip_ranking hm_vip_rank_hosts(struct hm_module_ctx *ctx, const struct hm_addr *vip,
                                        const struct hm_name *service, const struct hm_name *host,
                                        uint64_t below);
/* Takes over the VIP if this node is eligible, and the holder is no longer eligible or yields to
 * this node. Returns the time of the next check. */
hm_ms hm_vip_stand_by(struct hm_module_ctx *ctx, struct hm_vip *vip, hm_ms now);

/* ---- holder.c ---- */

/* Assigns, renews and announces a VIP that this node holds. Returns the time of the next check. */
hm_ms hm_vip_hold(struct hm_module_ctx *ctx, struct hm_vip *vip, hm_ms now);
/* Returns true if the last run of the command failed. */
bool hm_vip_command_failed(const struct hm_vip *vip);
/* Waits for a command that is still running after the VIP has moved to another host. Returns the
 * time of the next check. */
hm_ms hm_vip_await_command(struct hm_module_ctx *ctx, struct hm_vip *vip, hm_ms now);
/* Handles a VIP at shutdown. If the service is still listening, the address stays for the
 * restart grace period. Otherwise, or if this host is drained and another is eligible, removes
 * the address and notifies the other hosts. */
void hm_vip_release(struct hm_module_ctx *ctx, struct hm_vip *vip);
/* Handles the result of checking with the control plane that this node still holds the VIP. */
void hm_vip_handle_confirmation(struct hm_module_ctx *ctx, struct hm_vip *vip,
                                enum hm_status status);
/* Processes pending address claims and shutdown notices from the network. */
void hm_vip_on_claims(void *user, int events);

/* ---- requests.c ---- */

void hm_vip_on_request(struct hm_module_ctx *ctx, const struct hm_role_request *request);
void hm_vip_on_reply(struct hm_module_ctx *ctx, uint64_t outgoing, const struct hm_reply *reply);
/* Replies to `vip add` or `vip move` once this node has applied the change, so that the next
 * command sees it, or after one second. Returns the time of the next check. */
hm_ms hm_vip_reply_when_applied(struct hm_module_ctx *ctx, hm_ms now);
