/* What role vip and its commands share, and what the role asks of the kernel. */
#pragma once

#include "core/wire/role_ask.h"
#include "core/wire/role_records.h"

#include <hivemind/module.h>

#include <net/if.h>
#include <stdio.h>

/* Questions to the role. The body is text: an address as the user has written it, a service and a
 * host, with '-' for what was not given. The answer is JSON, and a sentence for people. */
enum hm_vip_ask {
    HM_VIP_LIST = 1,
    HM_VIP_ADD,
    HM_VIP_REMOVE,
    HM_VIP_MOVE,
    HM_VIP_TAKE,
    HM_VIP_LEAD
};
/* HM_VIP_LEAD has DNS lead sites to the VIP. Before the address it has this word, which release
 * 0.6 sends and expects; after it a zone, or nothing. */
#define HM_VIP_LEADS      "--sites-needs-0.6-on-nodes-with-role-vip "
#define HM_VIP_TEXT_BYTES 400u /* of an answer's sentence, or its JSON about one VIP */

/* An interface of this machine, and its Ethernet address. `index` 0: none. */
struct hm_vip_link {
    unsigned index;
    char name[IF_NAMESIZE];
    uint8_t mac[6];
    unsigned has_it; /* index of the interface that has the VIP as an address now; 0: none */
    bool is_own;     /* the machine has that address, and not as a VIP: it is left alone */
    unsigned bits;   /* length of its network's prefix; 0: the VIP may be in another one */
    bool is_edge;    /* the VIP is the first or last address of that network: no machine's */
    bool is_tied;    /* another interface is in that network, too */
};

/* Finds the interface in whose network `vip` is; with `anywhere` any, if there is none. One
 * without a carrier, such as a card without its cable, does not count. Without `anywhere` there is
 * none for an own address of the machine. */
bool hm_vip_find_link(const struct hm_addr *vip, bool anywhere, struct hm_vip_link *out);
/* Reads name and Ethernet address of the interface anew. False: it is gone, or has no carrier. */
bool hm_vip_read_link(struct hm_vip_link *link);
/* Gives the interface the address for so many seconds, or takes it away (0). Returns 0 or an error
 * number: EPERM without CAP_NET_ADMIN. */
int hm_vip_set(unsigned interface, const struct hm_addr *vip, uint32_t seconds);
/* Takes the address away from this machine, and ends the TCP connections that use it here: no
 * packet reaches them any more, and their programs would wait for up to 15 minutes. Does nothing
 * to an own address of the machine, which a forged record may name. */
void hm_vip_remove_address(const struct hm_addr *vip);
/* Ends this machine's TCP connections whose own address is the VIP. */
void hm_vip_end_connections(const struct hm_addr *vip);

/* Opens sockets that hear who claims an address, if `hears`: for ARP (IPv4) and for neighbour
 * advertisements (IPv6); -1: there is none. False: this process lacks CAP_NET_RAW for that, or
 * CAP_NET_ADMIN for hm_vip_set. */
bool hm_vip_open(int fds[2], bool hears);
enum hm_vip_word {
    HM_VIP_IS_HERE, /* a claim: neighbours send to this machine */
    HM_VIP_WHO,     /* whoever has the address answers with a claim */
    HM_VIP_LEAVES,  /* its holder ends. Only this role understands that; no neighbour changes its
                       table */
};
/* Tells the network something about an address. */
void hm_vip_tell_network(const int fds[2], const struct hm_vip_link *link,
                         const struct hm_addr *vip, enum hm_vip_word word);

struct hm_vip_heard {
    struct hm_addr vip;
    uint8_t mac[6];
    unsigned interface;
    bool leaves; /* false: a claim */
};
/* Is this the Ethernet address of an interface of this machine? */
bool hm_vip_is_own_mac(const uint8_t mac[6]);
/* Reads what another machine has said next, or this one; false: nothing. Only machines of the same
 * network are heard, no packets that a router has passed on. */
bool hm_vip_hear(const int fds[2], struct hm_vip_heard *out);

/* ---- vip_records.c ---- */

#define HM_VIPS_MAX 1024u
#define HM_VIP_HELD "held"     /* a file with the addresses that this machine has */
#define HM_VIP_KEPT UINT64_MAX /* as the index of one of these, until its record is known */

/* A record, and what this node does about it. */
struct hm_vip {
    struct hm_addr addr;
    char text[HM_ADDR_TEXT_BYTES]; /* key of the record */
    uint64_t index;                /* of its last change; 0: there is no record yet */
    bool is_there;                 /* it was not deleted */
    struct hm_name service;
    struct hm_name holder;   /* in lower case */
    struct hm_vip_link link; /* index 0: this node does not have the address */
    bool is_claimed;    /* another machine claims it; the control plane is asked who is right */
    bool is_paused;     /* not renewed until the control plane confirms the record */
    uint64_t write;     /* that is being decided; 0: none */
    uint64_t token;     /* of the request that waits for the change; 0: none */
    hm_ms take_at;      /* when this node writes itself into the record; or HM_NEVER */
    hm_ms silent_at;    /* while its holder is suspected: since when nobody has said that he has the
                           address; HM_NEVER: not asked */
    hm_ms asked_at;     /* last; of a new VIP: for the second time, as somebody had it; 0: not */
    unsigned asked_on;  /* the interface; 0: not asked yet */
    hm_ms leaves_until; /* its holder has said that it ends: until then it counts as suspected */
    hm_ms renew_at;
    hm_ms announce_end;
    hm_ms announced_at;
    hm_ms looked_at;                 /* whether its network is on another interface now */
    struct hm_module_runner *runner; /* of the command; NULL: it has not run */
    uint64_t failures;               /* of that, before the last run */
    unsigned runs;                   /* since this node has the address */
    hm_ms run_at;                    /* the earliest time for the next run */
    bool runs_again;     /* another host's run has ended since, and may have led the VIP there */
    hm_ms claimed_at;    /* when another machine has claimed it last; 0: never */
    char claimed_by[18]; /* its Ethernet address */
};

/* A request to add or move a VIP, which the host that is to have it answers. */
struct hm_vip_request {
    uint64_t token; /* 0: none waits */
    struct hm_addr addr;
    struct hm_name service;
    struct hm_name host;           /* in lower case; empty: any */
    char body[HM_DOMAIN_MAX + 80]; /* of the question */
    uint64_t rank;                 /* hosts of a lower one can be asked next; 0: there is none */
};

struct hm_vips {
    const char *command; /* NULL: none */
    struct hm_name own;  /* this node's name in lower case */
    bool is_barred;      /* the kernel does not let this process set addresses */
    int fds[2];          /* for claims: of IPv4, of IPv6; -1: none */
    struct hm_module_watch *watches[2];
    struct hm_vip *items;
    size_t count;
    struct hm_vip_request passed;
    /* The host's answer to `passed`, which waits until this node has the record, too. */
    struct {
        uint64_t index; /* of the record; 0: no answer waits */
        hm_ms until;
        char text[HM_VIP_TEXT_BYTES];
        char json[HM_VIP_TEXT_BYTES];
    } taken;
    uint64_t lead_token; /* of a request HM_VIP_LEAD; 0: none waits */
    uint64_t lead_write;
    bool lead_ends; /* the write removes a record that has no VIP */
};

/* Answers a request with a sentence for people, and with JSON. */
__attribute__((format(printf, 5, 6))) void hm_vip_tell(struct hm_module_ctx *ctx, uint64_t *token,
                                                       enum hm_status status, const char *json,
                                                       const char *format, ...);
/* Finds a VIP; NULL: there is none. */
struct hm_vip *hm_vip_find(const struct hm_vips *vips, const struct hm_addr *addr);
struct hm_vip *hm_vip_find_or_add(struct hm_vips *vips, const struct hm_addr *addr);
/* May the address become a VIP, by a request or by another node's record? Not beyond HM_VIPS_MAX,
 * nor that of a control node: its holder would never hear that it is to give it back. */
bool hm_vip_may_add(struct hm_module_ctx *ctx, const struct hm_addr *addr);
/* Writes a holder into the record, if nobody has changed it. Without a holder only that condition
 * is sent, and with an empty one the record is deleted, whoever has the VIP by then. */
void hm_vip_write_record(struct hm_module_ctx *ctx, struct hm_vip *vip, const char *holder);
void hm_vip_follow_records(struct hm_module_ctx *ctx);

/* ---- take_over.c ---- */

#define HM_VIP_PROBE_MS 30u  /* for the answer of a stranger that has the address of a new VIP */
#define HM_VIP_NEXT_MS  500u /* how long the next host waits for the one before it to take a VIP */

/* Bits of the fitness of an nginx for the VIP of all sites; the higher sum is the better one. */
enum { HM_VIP_AT_PORT_80 = 1, HM_VIP_IS_MEMBER = 2 };

struct hm_vip_standing {
    struct hm_module_ctx *ctx;
    uint64_t seed; /* of the VIP, so that each has an order of its own (rendezvous hashing) */
    const struct hm_name *host;
    bool passes;          /* `host` can have the VIP, */
    bool is_suspect;      /* and its machine may be gone, or keep the VIP without the role */
    bool is_outside;      /* `host` is left out, as its nginx is no member */
    unsigned before;      /* hosts that can, and come before it */
    uint64_t below;       /* a rank: suspected hosts have the lower ones, and `host` the lowest */
    struct hm_name first; /* of those that can and have a lower rank; empty: there is none */
    uint64_t rank;        /* of `first` */
    struct hm_name last;  /* seen */
    unsigned fitness;     /* of the best nginx: the others are left out; 0: none are */
};

struct hm_vip_standing hm_vip_stand(struct hm_module_ctx *ctx, const struct hm_addr *vip,
                                    const struct hm_name *service, const struct hm_name *host,
                                    uint64_t below);
/* Takes the VIP when its holder does not pass any more. Returns when to look again. */
hm_ms hm_vip_stand_by(struct hm_module_ctx *ctx, struct hm_vip *vip, hm_ms now);

/* ---- hold_and_announce.c ---- */

/* Renews the address. Returns when to look again. */
hm_ms hm_vip_hold(struct hm_module_ctx *ctx, struct hm_vip *vip, hm_ms now);
/* Has the last run of the command failed? */
bool hm_vip_command_failed(const struct hm_vip *vip);
/* Another host has the VIP, but this one's command may still run. Returns when to look again. */
hm_ms hm_vip_await_command(struct hm_module_ctx *ctx, struct hm_vip *vip, hm_ms now);
/* This node ends. The address stays for the time of a restart if its service goes on. Else, or when
 * this host is drained and another one can have the address, the others are told to take it. */
void hm_vip_let_go(struct hm_module_ctx *ctx, struct hm_vip *vip);
/* The control plane has said whether this node still holds the VIP, or did not answer. */
void hm_vip_settle_doubt(struct hm_module_ctx *ctx, struct hm_vip *vip, enum hm_status status);
/* Other machines have said that they have an address. */
void hm_vip_on_claims(void *user, int events);

/* ---- requests.c ---- */

void hm_vip_on_asked(struct hm_module_ctx *ctx, const struct hm_question *question);
void hm_vip_on_answered(struct hm_module_ctx *ctx, uint64_t ask, const struct hm_reply *reply);
/* Answers `vip add` or `vip move` when this node knows the outcome, so that the next command finds
 * it; after a second also without that. Returns when to call again. */
hm_ms hm_vip_tell_taken(struct hm_module_ctx *ctx, hm_ms now);
