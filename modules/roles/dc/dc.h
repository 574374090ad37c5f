/* Internal interface of the dc role: request numbers and shared state. DC means data center, and
 * an offer is the list of addresses at which a DC can serve a GIP. */
#pragma once

#include "modules/roles/dc/federation_list.h"

#include <hivemind/module.h>
#include <hivemind/system.h>

#define HM_DC_SCOPE         "dc.state"
#define HM_DC_STATE_KEY     "state" /* the key of the dc_record message */
#define HM_DC_SUMMARY_SCOPE "dc" HM_FEDERATION_SCOPE_SUFFIX

extern const struct hm_module hm_dc_module;

enum {
    HM_DC_PEER_REQUEST = 1, /* from another DC; request: dc_request; reply: dc_reply */
    HM_DC_ADD,              /* body: "OWN-NAME NAME,ADDRESS,PORT" */
    HM_DC_REMOVE,  /* body: "1 NAME .." (--lost) or "0 NAME .."; without a name, this DC leaves */
    HM_DC_LIST,    /* replies with JSON from hm_dc_report_list */
    HM_DC_OFFERS,  /* from another DC; body: dc_offers */
    HM_DC_GIP_ADD, /* body: "NAME SERVICE ADDRESS .." */
    HM_DC_GIP_REMOVE, /* body: "NAME" */
    HM_DC_GIP_LIST,   /* replies with JSON */
    HM_DC_DRAIN,      /* body: "1" drains this DC; "0" undrains it */
};

/* Timeout for a change of the member list. */
#define HM_DC_CHANGE_MS 10000u

/* In-memory state of this DC's GIPs. */
struct hm_gips {
    struct hm_buf offers; /* the dc_offers message that is sent to other DCs */
    bool is_full;         /* some GIPs did not fit into `offers` */
    struct {
        uint64_t name; /* hash of the GIP's name */
        hm_ms since;   /* when the GIP became healthy; HM_NEVER if it is unhealthy */
    } health[HM_DC_GIPS_MAX];
    struct hm_addr *members; /* sorted addresses of this cluster's members */
    size_t members_count;
    struct hm_name *services; /* the service of each GIP, when the answers were last chosen */
    size_t services_count;
};

struct hm_gip_site {
    const struct hm_name *name;
    bool is_unreachable;
    struct hm_dc_offers offers; /* the DC's offers, with the GIPs sorted by name */
};

/* Converts `text` to lower case in place and returns it. DC and GIP names are case-insensitive. */
char *hm_dc_lowercase_name(char *text);
/* Returns true if this DC was drained with `hivemind dc drain`. */
bool hm_gips_are_drained(const struct hm_module_ctx *ctx);
/* Updates `members`. Offers of these addresses are ignored, because they are local here. */
void hm_gips_update_members(const struct hm_module_ctx *ctx, struct hm_gips *gips);
/* Stores an untrusted dc_offers message, if it is valid and from a member DC. Returns the write's
 * number, or 0 if nothing is written. */
uint64_t hm_gips_store_offers(struct hm_module_ctx *ctx, const struct hm_dc_list *list,
                              struct hm_bytes message);
/* Returns the number of healthy GIPs in a DC, or in this DC if `site` is NULL. */
size_t hm_gips_count(const struct hm_module_ctx *ctx, const struct hm_gips *gips,
                     const struct hm_name *site);
/* Reports problems with another DC's offers to `hivemind doctor`. */
void hm_gips_status(struct hm_module_ctx *ctx, const struct hm_gips *gips,
                    const struct hm_name *site);
/* Reports problems with this DC's GIPs to `hivemind doctor`. */
void hm_gips_local_status(struct hm_module_ctx *ctx, const struct hm_gips *gips);
/* Appends the GIPs of this DC as JSON. */
void hm_gips_report(const struct hm_module_ctx *ctx, struct hm_buf *out);
/* Executes a GIP or drain command, and describes the result in `why`. Returns the write's
 * number, or 0 if the command is rejected or changes nothing. */
uint64_t hm_gips_command(struct hm_module_ctx *ctx, uint32_t number, const char *text,
                         struct hm_buf *why);

#define HM_DC_JOBS_MAX  512u
#define HM_DC_ADDRS_MAX 8u
/* Maximum number of tracked DCs, including former members. */
#define HM_DC_PEERS_MAX (2 * HM_DC_SITES_MAX)
#define HM_DC_TICK_MS   1000u

/* A request to another DC, or a write that must be committed before a reply is sent. */
struct hm_dc_job {
    bool is_used;
    bool is_write;
    uint64_t number;
    uint64_t token;                        /* the request that waits for this job; 0: none */
    uint32_t command;                      /* the operator's command; 0 for a DC's request */
    struct hm_buf incoming;                /* the incoming request */
    struct hm_buf outgoing;                /* the outgoing request, or the reply to a command */
    struct hm_name to;                     /* the destination DC */
    struct hm_addr addrs[HM_DC_ADDRS_MAX]; /* addresses of the destination DC */
    uint32_t addrs_count;
    uint32_t attempts;
    uint32_t at;    /* index of the address tried last */
    uint8_t kind;   /* kind of request: enum hm_dc_request_kind, or HM_DC_OFFERS */
    uint32_t index; /* for a promise request: the DC's bit in hm_dc_votes */
    /* Depending on `kind`: the change number, the list number (comparison) or the hash of the
     * offers. */
    uint64_t change;
    hm_ms sent;
};

/* This node's view of another DC. */
struct hm_dc_peer {
    struct hm_name name;
    hm_ms since;           /* time of the first request to this DC */
    hm_ms replied_at;      /* time of the last response; 0: never */
    hm_ms reachable_since; /* when the DC became reachable again */
    hm_ms key_rejected_at; /* when the DC last rejected the federation key; 0: never */
    hm_ms misdirected_at;  /* when another DC last responded, at `wrong_addr`; 0: never */
    struct hm_addr wrong_addr;
    hm_ms listed_at; /* time of the last request to the DC as a federation member; 0: never */
    hm_ms trip_ms;
    uint64_t confirmed;   /* hash of our offers that the DC committed last; 0: unknown */
    uint32_t at;          /* index of the address to try first */
    uint32_t offers_skip; /* added to `at` for offers, to skip nodes without a quorum */
    /* Since when the DC's member list differs from ours; 0: the lists are equal. */
    hm_ms differs_since;
    bool denies_membership; /* the DC reports that it is not in this federation */
};

struct hm_dc {
    struct hm_addr addr; /* the setting dc.address */
    /* The setting dc.near: preferred DCs for failover, in order. */
    struct hm_name near[HM_DC_SITES_MAX];
    size_t near_count;
    struct hm_gips gips;
    hm_ms settled_at;
    hm_ms compare_at;
    hm_ms offer_at;
    uint64_t quorum_write; /* empty write that confirms the quorum before offers are resent */
    struct hm_dc_job jobs[HM_DC_JOBS_MAX];
    struct hm_dc_peer sites[HM_DC_PEERS_MAX];
    uint64_t record_index; /* log index of the federation record */
    hm_ms since;           /* when this node first saw the index `record_index` */
    /* The membership change that an operator requested on this node. */
    struct {
        /* The request that waits for the membership change; 0: no change is in progress. */
        uint64_t token;
        struct hm_dc_votes votes;
        uint64_t contacted; /* DCs already queried, with bits as in `votes` */
        uint64_t list;      /* number of the proposed member list */
        hm_ms until;
        bool is_written;
        char refusal[512];          /* why the change failed, or "" */
        struct hm_name unreachable; /* the DC that did not respond, if that is the reason */
    } plan;
};

/* ---- dc_record.c ---- */

struct hm_dc_draft {
    struct hm_arena arena;
    struct hm_dc_record record;
    struct hm_bytes before;
    uint64_t index;
};

/* Adds this DC's addresses to `self`: dc.address, or else the addresses of all dc nodes. */
void hm_dc_add_local_addrs(struct hm_module_ctx *ctx, struct hm_dc_site *self);
void hm_dc_draft_fini(struct hm_dc_draft *draft);
/* Reads the federation record into `draft`, and adds this DC's current addresses. The DC that
 * added this one had only one address, and the nodes may have been replaced since. */
struct hm_dc_record *hm_dc_load(struct hm_module_ctx *ctx, struct hm_dc_draft *draft);
/* Writes the draft and its public summary, on condition that the record is unchanged. Returns the
 * write's number, or 0 if neither has changed. */
uint64_t hm_dc_save(struct hm_module_ctx *ctx, struct hm_dc_draft *draft);

/* ---- peer_client.c ---- */

void hm_dc_job_fini(struct hm_dc_job *job);
struct hm_dc_job *hm_dc_add_job(struct hm_module_ctx *ctx, uint64_t token,
                                struct hm_bytes incoming);
struct hm_dc_job *hm_dc_find_job(struct hm_dc *dc, bool is_write, uint64_t number);
struct hm_dc_peer *hm_dc_find_peer(struct hm_dc *dc, const struct hm_name *name);
void hm_dc_send_job(struct hm_module_ctx *ctx, struct hm_dc_job *job);
/* Sends a request to a DC, using a `job` that the caller created. */
void hm_dc_send_to_site(struct hm_module_ctx *ctx, struct hm_dc_job *job,
                        const struct hm_dc_record *own, const struct hm_dc_site *site,
                        uint8_t what);
/* Sends a request to the DCs that must approve the plan and whose bits are set in `indexes`. */
void hm_dc_send_to_approvers(struct hm_module_ctx *ctx, const struct hm_dc_record *own,
                             enum hm_dc_request_kind what, uint64_t indexes);
/* Sends a list comparison or the offers to every other DC. A request takes three round trips, so
 * this does not wait for earlier requests to finish. */
void hm_dc_send_to_all(struct hm_module_ctx *ctx, const struct hm_dc_record *own, uint8_t what);
/* Resends the offers to each DC that has not confirmed them, unless a request is in flight. */
void hm_dc_repeat_unconfirmed(struct hm_module_ctx *ctx, const struct hm_dc_record *own);

/* ---- failover.c ---- */

/* Returns how long a DC has been unresponsive, or 0 if it is considered reachable. */
hm_ms hm_dc_unreachable_ms(const struct hm_module_ctx *ctx, const struct hm_dc_peer *site);
/* Points each GIP to this DC, or else to the first DC that offers addresses, in the order of
 * dc.near and then of the member list. */
void hm_dc_choose_answers(struct hm_module_ctx *ctx, const struct hm_dc_record *own);

/* ---- peer_server.c ---- */

void hm_dc_reply_to_site(struct hm_module_ctx *ctx, uint64_t token, enum hm_status status,
                         struct hm_bytes reason);
/* Replies to offers with the result of their write. Offers are the same for all DCs and name no
 * receiver, so the reason of a successful reply is this DC's name, which the sender compares. */
void hm_dc_reply_to_offers(struct hm_module_ctx *ctx, uint64_t token,
                           const struct hm_reply *written);
/* Handles a dc_request, and replies once its effects are committed. A promise is written even if
 * the local record already has it, because that record may be stale. Likewise, a release is written
 * even if the record has no promise, because the promise may be in flight. */
void hm_dc_apply_peer_request(struct hm_module_ctx *ctx, uint64_t token, struct hm_bytes body);
void hm_dc_on_peer_request(struct hm_module_ctx *ctx, const struct hm_role_request *request);
void hm_dc_on_peer_reply(struct hm_module_ctx *ctx, uint64_t number, const struct hm_reply *reply);

/* ---- dc_requests.c ---- */

/* Advances a membership change. Call after a record change, a reply from a DC, or a timer tick. */
void hm_dc_advance_change(struct hm_module_ctx *ctx);
/* Executes a command. Replies when its write is committed or its plan has finished. */
void hm_dc_apply_command(struct hm_module_ctx *ctx, uint64_t token, uint32_t command,
                         struct hm_bytes body);
void hm_dc_report_list(struct hm_module_ctx *ctx, uint64_t token);
