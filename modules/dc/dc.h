/* What the files of role dc share: the numbers of its messages. */
#pragma once

#include "modules/dc/federation_list.h"

#include <hivemind/module.h>

enum {
    HM_DC_QUESTION = 1, /* of another DC: a message dc_ask; the answer is a dc_answer */
    HM_DC_ADD,          /* "OWN-NAME NAME,ADDRESS,PORT" */
    HM_DC_REMOVE,       /* "1 NAME .." (--lost) or "0 NAME .."; no name: this DC leaves */
    HM_DC_LIST,         /* the answer is JSON, as tell_list writes it */
    HM_DC_OFFERS,       /* of another DC: its name, what authorities are to see of the certificates
                           that it orders ("SITE:PROOF"), then "=GIP ADDRESS .." for each that is healthy
                           there, and "@ZONE SERVER ..", each word with a space behind it; the
                           answer is a dc_answer */
    HM_DC_GIP_ADD,      /* "NAME SERVICE ADDRESS .." */
    HM_DC_GIP_REMOVE,   /* "NAME" */
    HM_DC_GIP_LIST,     /* the answer is JSON */
    HM_DC_DRAIN,        /* "1": other DCs answer for this one; "0": no longer */
};

/* Until a change of the list is given up. */
#define HM_DC_CHANGE_MS 10000u

#define HM_DC_GIPS_MAX 256u

/* What role dc remembers of its GIPs. */
struct hm_gips {
    struct hm_buf offers; /* what it has told others */
    bool is_full;         /* some GIPs are not among them */
    struct {
        uint64_t name; /* a hash */
        hm_ms since;   /* when it became healthy; HM_NEVER: it is not */
    } health[HM_DC_GIPS_MAX];
    struct hm_addr *members; /* their addresses, sorted */
    size_t members_count;
};

struct hm_gip_site {
    const struct hm_name *name;
    bool is_silent;
    struct hm_bytes *offers; /* each as "=GIP ADDRESS ..", sorted */
    size_t offers_count;
};

/* Names of DCs, and GIPs, are in lower case, as DNS knows no other. Returns `text`. */
char *hm_dc_lower(char *text);
/* Do other DCs answer for this one, by `hivemind dc drain`? */
bool hm_gips_are_drained(const struct hm_module_ctx *ctx);
/* Sets `members`. Offers of these addresses are not used: they do not lead to another DC. */
void hm_gips_note_members(const struct hm_module_ctx *ctx, struct hm_gips *gips);
/* Takes the offers of a DC in the list. Returns the number of the write; 0: nothing is written. */
uint64_t hm_gips_take(struct hm_module_ctx *ctx, const struct hm_dc_list *list,
                      struct hm_bytes text);
/* How many GIPs are healthy in a DC; NULL: in this one. */
size_t hm_gips_count(const struct hm_module_ctx *ctx, const struct hm_gips *gips,
                     const struct hm_name *site);
/* Findings for `hivemind doctor` about what another DC offers. */
void hm_gips_status(struct hm_module_ctx *ctx, const struct hm_gips *gips,
                    const struct hm_name *site);
/* The same for the GIPs of this DC. */
void hm_gips_own_status(struct hm_module_ctx *ctx, const struct hm_gips *gips);
/* Appends the GIPs of this DC as JSON. */
void hm_gips_tell(const struct hm_module_ctx *ctx, struct hm_buf *out);
/* Carries out a command, whose result `why` tells. Returns the number of the write; 0: there is
 * none, as the command is refused, or changes nothing. */
uint64_t hm_gips_command(struct hm_module_ctx *ctx, uint32_t number, const char *text,
                         struct hm_buf *why);

#define HM_DC_JOBS_MAX  512u
#define HM_DC_ADDRS_MAX 8u
#define HM_DC_SEEN_MAX  (2 * HM_DC_SITES_MAX) /* some may have left */
#define HM_DC_LOOK_MS   1000u

/* A question to another DC, or a write that has to be committed before one is answered. */
struct hm_dc_job {
    bool is_used;
    bool is_write;
    uint64_t number;
    uint64_t token;      /* of a DC that waits for the end; 0: nobody */
    uint32_t command;    /* that a person has given; 0: a DC has asked */
    struct hm_buf heard; /* what was asked */
    struct hm_buf asked; /* the question to the other DC, or the answer to a command */
    struct hm_name to;   /* which one, */
    struct hm_addr addrs[HM_DC_ADDRS_MAX]; /* and where */
    uint32_t addrs_count;
    uint32_t attempts;
    uint32_t at;     /* the address that was asked last */
    uint8_t what;    /* enum hm_dc_what, or HM_DC_OFFERS */
    uint32_t place;  /* a promise: as in hm_dc_votes */
    uint64_t change; /* comparing: number of the list; offers: their hash */
    hm_ms sent;
};

/* What this node has heard of another DC. */
struct hm_dc_seen {
    struct hm_name name;
    hm_ms since;     /* when it was asked first */
    hm_ms answered;  /* 0: never */
    hm_ms back;      /* when it answered again after a silence */
    hm_ms unsealed;  /* when a node there last did not take the federation key; 0: never */
    hm_ms listed_at; /* when it was asked last as a DC of the list; 0: never */
    hm_ms trip_ms;
    uint64_t confirmed;   /* hash of the offers that it has committed last; 0: unknown */
    uint32_t at;          /* which of its addresses is asked first: the others did not answer */
    uint32_t offers_skip; /* offers go so many further: one that answers may have no quorum */
    hm_ms differs;        /* since when it has another list; 0: it has the same */
    bool elsewhere;       /* it is in no federation, or in another one */
};

struct hm_dc {
    struct hm_addr addr;                  /* dc.address */
    struct hm_name near[HM_DC_SITES_MAX]; /* dc.near */
    size_t near_count;
    struct hm_gips gips;
    hm_ms settled_at;
    hm_ms compare_at;
    hm_ms offer_at;
    uint64_t quorum_write; /* the offers are repeated when this empty write is committed */
    struct hm_dc_job jobs[HM_DC_JOBS_MAX];
    struct hm_dc_seen sites[HM_DC_SEEN_MAX];
    uint64_t seen; /* index of the record, */
    hm_ms since;   /* and when this node saw it first */
    /* What a person wants of this node. */
    struct {
        uint64_t token; /* 0: nothing */
        struct hm_dc_votes votes;
        uint64_t asked; /* places, as in the votes */
        uint64_t list;  /* number that the list is to have */
        hm_ms until;
        bool is_written;
        char refusal[512];     /* "": none */
        struct hm_name silent; /* the refusal is that this DC does not answer */
    } plan;
};

/* ---- dc_record.c ---- */

struct hm_dc_draft {
    struct hm_arena arena;
    struct hm_message message;
    struct hm_bytes before;
    uint64_t index;
};

/* Others reach this DC at dc.address, else at each node with the role. */
void hm_dc_add_own_addrs(struct hm_module_ctx *ctx, struct hm_dc_site *self);
void hm_dc_draft_fini(struct hm_dc_draft *draft);
/* Reads the record. This DC has its present addresses there: whoever added it knew only one, and
 * its nodes may have been replaced since. */
struct hm_dc_record *hm_dc_load(struct hm_module_ctx *ctx, struct hm_dc_draft *draft);
/* Writes what has changed, if nobody else has written meanwhile. 0: nothing has changed. */
uint64_t hm_dc_save(struct hm_module_ctx *ctx, struct hm_dc_draft *draft);

/* ---- ask_other_dcs.c ---- */

void hm_dc_job_fini(struct hm_dc_job *job);
struct hm_dc_job *hm_dc_add_job(struct hm_module_ctx *ctx, uint64_t token, struct hm_bytes heard);
struct hm_dc_job *hm_dc_find_job(struct hm_dc *dc, bool is_write, uint64_t number);
struct hm_dc_seen *hm_dc_find_seen(struct hm_dc *dc, const struct hm_name *name);
void hm_dc_send_question(struct hm_module_ctx *ctx, struct hm_dc_job *job);
/* Begins a question, whose `job` the caller has made. */
void hm_dc_ask_site(struct hm_module_ctx *ctx, struct hm_dc_job *job,
                    const struct hm_dc_record *own, const struct hm_dc_site *site, uint8_t what);
/* Asks those whose yes a plan needs, at these places. */
void hm_dc_ask_for_plan(struct hm_module_ctx *ctx, const struct hm_dc_record *own,
                        enum hm_dc_what what, uint64_t places);
/* Asks each other DC for its list, or tells it what is offered here. A question needs three round
 * trips: the next one does not wait for its answer. */
void hm_dc_ask_all(struct hm_module_ctx *ctx, const struct hm_dc_record *own, uint8_t what);
/* Sends the offers to each DC that has not confirmed them, unless they are on their way there. */
void hm_dc_repeat_unconfirmed(struct hm_module_ctx *ctx, const struct hm_dc_record *own);

/* ---- choose_dc.c ---- */

/* For how long a DC has not answered, if others stand in for it; 0: they do not. */
hm_ms hm_dc_silent_ms(const struct hm_module_ctx *ctx, const struct hm_dc_seen *site);
/* Has DNS answer for each GIP with the addresses of this DC, or else of the next one that offers
 * some: those of dc.near first, then as in the list. */
void hm_dc_choose_answers(struct hm_module_ctx *ctx, const struct hm_dc_record *own);

/* ---- hear_other_dcs.c ---- */

void hm_dc_answer_site(struct hm_module_ctx *ctx, uint64_t token, enum hm_status status,
                       struct hm_bytes reason);
/* Answers when what follows from the question is committed. A promise is written even if the record
 * has it already: the record of this node may be an old one, and the promise over. So is the end of
 * a promise that the record does not have: it may be under way. */
void hm_dc_take_question(struct hm_module_ctx *ctx, uint64_t token, struct hm_bytes body);
void hm_dc_on_question(struct hm_module_ctx *ctx, const struct hm_question *question);
void hm_dc_on_answered(struct hm_module_ctx *ctx, uint64_t number, const struct hm_reply *answer);

/* ---- dc_requests.c ---- */

/* Does the next step, whenever the record has changed, a DC has answered, or time has passed. */
void hm_dc_go_on(struct hm_module_ctx *ctx);
/* Carries out a command, which is answered when its write is committed, or its plan is over. */
void hm_dc_obey(struct hm_module_ctx *ctx, uint64_t token, uint32_t command, struct hm_bytes body);
void hm_dc_tell_list(struct hm_module_ctx *ctx, uint64_t token);
