/* A random secret shared only by the nodes of one role. Records are replicated to every control
 * node, DNS server and nginx node, so a role encrypts its confidential records with this secret.
 *
 * The first node that needs the secret generates it, and writes its fingerprint to the record
 * "secret" in the role's scope; the record settles any race. The role's other nodes fetch the
 * secret and store it in their data directories. If all copies are lost, so is the encrypted data.
 *
 * When a machine that was authorized for the role is revoked, the log writes the record
 * "exposed/ROLE" in scope permits. Everything written earlier, including the fingerprint, is then
 * considered exposed. A node with the secret generates a new secret, and nothing is encrypted until
 * that is committed. Old secrets are retained, so records need not be rewritten, and a node without
 * the new secret can still read old records. Each role rotates its own exposed keys. */
#pragma once

#include "core/wire/shared_secret_file.h"

#include <hivemind/module.h>

/* Key of the record with the fingerprint; the keys of other records contain a space. */
#define HM_SHARED_SECRET_RECORD "secret"

struct hm_shared_secret;

/* Describes the secret of one role. */
struct hm_shared_secret_kind {
    const char *role;
    const char *scope;    /* scope of the fingerprint and all encrypted records */
    const char *exposure; /* key of the record that marks the secret as exposed: "exposed/ROLE" */
    uint32_t number;      /* message number of the request for the secret */
    /* Computes a fingerprint that identifies the secret without revealing it. */
    void (*fingerprint)(const uint8_t secret[HM_SHARED_SECRET_BYTES],
                        uint8_t out[HM_SHARED_SECRET_BYTES]);
    /* Returns true if an irreplaceable record cannot be decrypted with `has`. */
    bool (*lacks_secret)(const struct hm_shared_secret *has, const struct hm_module_ctx *ctx);
};

/* Zero-initialize and set `kind`. The first lookup is then due immediately. */
struct hm_shared_secret {
    const struct hm_shared_secret_kind *kind;
    uint8_t bytes[HM_SHARED_SECRETS_MAX][HM_SHARED_SECRET_BYTES]; /* newest first */
    size_t count;
    /* The candidate to replace an exposed secret. It is persisted only once committed. If the
     * node stops earlier, nothing has been encrypted with it, and a new candidate is generated. */
    uint8_t generated[HM_SHARED_SECRET_BYTES];
    bool has_generated;
    uint64_t exposed; /* index of the record of the last exposure; 0: there was none */
    hm_ms spread_at;  /* time by which all running nodes should have fetched a new secret */
    bool is_ready;    /* bytes[0] has the committed fingerprint, and is not exposed */
    bool is_unsure;   /* a node queried in this round may have the secret */
    bool wanted;      /* something is to be encrypted: a secret must be created if there is none */
    hm_ms written_at; /* time of the last fingerprint write; 0: none */
    uint64_t write;   /* id of the pending fingerprint write; 0: none */
    uint64_t request_id; /* id of the pending request for the secret; 0: none */
    size_t cursor;       /* member cursor of the next node to query */
    hm_ms missing_at;    /* since when no node has had the secret; 0: not known to be missing */
    uint8_t answer_key[HM_SHARED_SECRET_BYTES]; /* private key that decrypts the answer */
    uint8_t answer_lock[HM_SHARED_SECRET_BYTES];
    hm_ms next_check_at; /* when hm_shared_secret_tick is due */
};

/* Loads the persisted secrets. Call from the `start` hook. */
void hm_shared_secret_start(struct hm_shared_secret *secret, struct hm_module_ctx *ctx);
/* Takes the next step to fetch or create the secret. `complete` is true if this node has all
 * records. Returns true if `is_ready` changed. */
bool hm_shared_secret_tick(struct hm_shared_secret *secret, struct hm_module_ctx *ctx,
                           bool complete, hm_ms now);
/* Schedules the secret to be fetched or created. Returns `is_ready`. */
bool hm_shared_secret_want(struct hm_shared_secret *secret, const struct hm_module_ctx *ctx);
/* Returns true while this node is still loading the records, or fetching an existing secret. */
bool hm_shared_secret_is_being_fetched(const struct hm_shared_secret *secret,
                                       const struct hm_module_ctx *ctx);

/* Returns true if a revoked machine could decrypt this record. `record` may be NULL. */
bool hm_shared_secret_is_exposed(const struct hm_shared_secret *secret,
                                 const struct hm_module_record *record);
/* Returns the condition that every write of encrypted data must include: there is no revocation
 * that this node has missed. */
struct hm_module_condition hm_shared_secret_unexposed(const struct hm_shared_secret *secret);

/* Adds status fields for an exposed secret that cannot be rotated, and for a needed secret that
 * only this node has. The latter makes `hivemind leave` refuse. */
void hm_shared_secret_status(const struct hm_shared_secret *secret, struct hm_module_ctx *ctx);

/* Call these from the hooks of the same names. They return false for an unrelated request or
 * write. */
void hm_shared_secret_change(struct hm_shared_secret *secret, const struct hm_change_note *note);
bool hm_shared_secret_on_request(const struct hm_shared_secret *secret, struct hm_module_ctx *ctx,
                                 const struct hm_role_request *request);
bool hm_shared_secret_answered(struct hm_shared_secret *secret, struct hm_module_ctx *ctx,
                               uint64_t request_id, const struct hm_reply *reply);
bool hm_shared_secret_written(struct hm_shared_secret *secret, uint64_t write);
