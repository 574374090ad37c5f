/* A random secret that all nodes of a role have, and no others: what is in records can be encrypted
 * with it, although every control node, DNS server and nginx has all records.
 *
 * The first node that needs the secret creates it, and writes its fingerprint to the record
 * "secret" of a scope; if two nodes do so at the same time, the record decides. The other nodes of
 * the role ask for the secret, and each keeps it in its data directory. If no node has it any more,
 * what was encrypted is lost.
 *
 * When a machine that could have the role is revoked, the log writes the record "exposed/ROLE" of
 * scope permits. All that was written before counts as exposed, also the fingerprint: a node that
 * has the secret then draws another one, and nothing is encrypted until that is committed. The
 * former secrets stay with the new one, so records need not be written again, and a node that
 * lacks the new one still reads the old records. Each role replaces its exposed keys itself. */
#pragma once

#include <hivemind/module.h>

#define HM_SHARED_SECRET_BYTES 32u
#define HM_SHARED_SECRETS_MAX  64u /* with the former ones; the oldest goes first */
/* Key of the record with the fingerprint; the keys of other records contain a space. */
#define HM_SHARED_SECRET_RECORD "secret"

struct hm_shared_secret;

/* Which secret it is. */
struct hm_shared_secret_kind {
    const char *role;
    const char *scope;    /* of the fingerprint, and of all records that are encrypted */
    const char *exposure; /* "exposed/ROLE" */
    uint32_t number;      /* of the question by which nodes of the role ask each other */
    /* Tells the secret from others without giving it away. */
    void (*fingerprint)(const uint8_t secret[HM_SHARED_SECRET_BYTES],
                        uint8_t out[HM_SHARED_SECRET_BYTES]);
    /* Is there a record that `has` does not decrypt, and that nobody could make again? */
    bool (*misses)(const struct hm_shared_secret *has, const struct hm_module_ctx *ctx);
};

/* All zero but for `kind` is a secret that is looked for at once. */
struct hm_shared_secret {
    const struct hm_shared_secret_kind *kind;
    uint8_t bytes[HM_SHARED_SECRETS_MAX][HM_SHARED_SECRET_BYTES]; /* the latest one first */
    size_t count;
    /* The secret that is to follow an exposed one. It is kept only when it is committed: if the
     * node ends before, nothing is encrypted with it, and another one is drawn. */
    uint8_t drawn[HM_SHARED_SECRET_BYTES];
    bool has_drawn;
    uint64_t exposed; /* index of the record of the last exposure; 0: there was none */
    hm_ms spread_at;  /* when all running nodes have had the time to fetch a new secret */
    bool is_ready;    /* bytes[0] has the committed fingerprint, and is not exposed */
    bool is_unsure;   /* a node that was asked in this round may have the secret */
    bool wanted;      /* something is to be encrypted: a secret must be created if there is none */
    hm_ms written_at; /* the last write of the fingerprint; 0: none */
    uint64_t write;   /* number of the present write of the fingerprint; 0: none */
    uint64_t ask;     /* number of the present question for the secret; 0: none */
    size_t cursor;    /* position in the members of the next node to ask */
    hm_ms missing_at; /* time since when no node has the secret; 0: not known to be missing */
    uint8_t answer_key[HM_SHARED_SECRET_BYTES]; /* private key that decrypts the answer */
    uint8_t answer_lock[HM_SHARED_SECRET_BYTES];
    hm_ms look_at; /* when hm_shared_secret_look is due */
};

/* In the hook `start`: takes what this node has kept. */
void hm_shared_secret_start(struct hm_shared_secret *secret, struct hm_module_ctx *ctx);
/* Takes the next step to get or create the secret. `complete`: this node has all records. True:
 * `is_ready` has changed. */
bool hm_shared_secret_look(struct hm_shared_secret *secret, struct hm_module_ctx *ctx,
                           bool complete, hm_ms now);
/* Asks for the secret soon, or creates it. Returns `is_ready`. */
bool hm_shared_secret_want(struct hm_shared_secret *secret, const struct hm_module_ctx *ctx);
/* Has this node just started, so that it may lack records, or a secret which there is? */
bool hm_shared_secret_is_sought(const struct hm_shared_secret *secret,
                                const struct hm_module_ctx *ctx);

/* Could a revoked machine read this record? `record` may be NULL. */
bool hm_shared_secret_is_exposed(const struct hm_shared_secret *secret,
                                 const struct hm_module_record *record);
/* The condition of each write that encrypts: no revocation has come that this node has missed. */
struct hm_module_condition hm_shared_secret_unexposed(const struct hm_shared_secret *secret);

/* Has `leave` refused where the last node with the secret would go, and something needs it. */
void hm_shared_secret_status(const struct hm_shared_secret *secret, struct hm_module_ctx *ctx);

/* In the hooks of the same names. False: it was about something else. */
void hm_shared_secret_change(struct hm_shared_secret *secret, const struct hm_change_note *note);
bool hm_shared_secret_asked(const struct hm_shared_secret *secret, struct hm_module_ctx *ctx,
                            const struct hm_question *question);
bool hm_shared_secret_answered(struct hm_shared_secret *secret, struct hm_module_ctx *ctx,
                               uint64_t ask, const struct hm_reply *reply);
bool hm_shared_secret_written(struct hm_shared_secret *secret, uint64_t write);
