/* The committed site certificates. Handles `hivemind https`, and fills the certificate table
 * that nginx workers read.
 *
 * The record "site NAME" in scope `nginx.https` holds the PEM text and private key, encrypted for a
 * key pair whose secret key only nginx nodes have (core/role_support/shared_secret.h). The record
 * "secret" holds the public key. Since feature level 13, the record "redirect NAME" redirects HTTP
 * for an uploaded certificate. See certificate_orders.h and private_ca.h for the other records. */
#pragma once

#include "core/role_support/clock_check.h"
#include "core/role_support/shared_secret.h"
#include "ngx_hivemind/https/certificate.h"
#include "ngx_hivemind/https/order_slots.h"
#include "ngx_hivemind/protocol/https_records.h"
#include "ngx_hivemind/routing/table/table_writer.h"

#include <hivemind/base.h>
#include <hivemind/federation.h>

struct hm_acme_orders {
    struct hm_order_slots slots;
    struct hm_module_runner *runner;
    hm_ms next;      /* Unix time when the next order is due, unless records or slots change */
    hm_ms ticked_at; /* Unix time of the last tick */
    /* Unix times until which this node leaves unreachable CAs to other nodes. Indexed by the log
     * index of the CA's record, modulo the array size. */
    hm_ms silent_until[16];
};

struct hm_private_orders {
    uint64_t write;  /* id of the pending write of certificates; 0: none */
    hm_ms search_at; /* when to search for due sites, unless the records change */
};

/* When the reply to a write is HM_BUSY, which makes the command repeat its request. */
enum hm_https_retry : uint8_t {
    HM_HTTPS_RETRY_NEVER,
    HM_HTTPS_RETRY_CONFLICT, /* another node has changed the records first */
    HM_HTTPS_RETRY_ALWAYS,   /* likewise, and after success, because further steps remain */
};

struct hm_https {
    struct hm_module_ctx *ctx;
    struct hm_shared_secret secret;
    struct hm_writer *writer; /* writer of the certificate table */
    bool uses_certificates;   /* a server of this nginx uses the cluster's certificates */
    uint64_t published_index; /* index of the latest record that is in the table */
    uint64_t version;         /* version of records and sites at the last scan; 0: rescan all */
    /* The change that a command waits for. */
    uint64_t write; /* id of the pending write; 0: none */
    uint64_t token;
    struct hm_buf reply_text;
    struct hm_buf reply_body;
    enum hm_https_retry retry;
    struct hm_acme_orders orders;
    struct hm_private_orders private_orders;
    struct hm_clock_check clock; /* a node with a skewed clock orders no certificates */
};

/* ---- further records; see https_records.h ---- */

/* The responses of running orders (<hivemind/federation.h>), keyed by the site's name. */
#define HM_HTTPS_CHALLENGES_SCOPE "nginx" HM_CHALLENGES_SCOPE_SUFFIX
#define HM_HTTPS_FEDERATION_ROLE  "dc"

#define HM_HTTPS_REDIRECT "redirect "
/* Key prefix; certificate_orders.h describes this record kind and the next. */
#define HM_HTTPS_ORDER   "order "
#define HM_HTTPS_ISSUER  "issuer "
#define HM_HTTPS_ACCOUNT "account "
#define HM_HTTPS_VHOST   "" /* for hm_https_next: the virtual hosts of the cluster */

#define HM_HTTPS_NOT_READABLE "not readable: the nodes that could decrypt it are unavailable"
#define HM_HTTPS_FULL                                                                         \
    "limit of 1,000 certificates reached: run `hivemind https remove SITE..` to free space, " \
    "and use a wildcard certificate for *.DOMAIN"

/* Returns the record, or NULL if it does not exist. */
const struct hm_module_record *hm_https_find(const struct hm_https *https, const char *kind,
                                             struct hm_bytes name);
/* Iterates over the records of a kind. Start with *place = 0. Returns NULL at the end. */
const struct hm_module_record *hm_https_next(const struct hm_https *https, const char *kind,
                                             size_t *cursor, struct hm_bytes *name);
/* Builds a record change in `arena`. An empty value deletes the record. */
struct hm_module_change hm_https_change(const char *kind, struct hm_bytes name,
                                        struct hm_bytes value, struct hm_arena *arena);
/* Builds, in `arena`, the condition that a record is unchanged or still absent. */
struct hm_module_condition hm_https_require_unchanged(const struct hm_https *https,
                                                      const char *kind, struct hm_bytes name,
                                                      struct hm_arena *arena);
/* Writes the changes, provided that the record `key` is unchanged. Returns the write id. */
uint64_t hm_https_write_if_same(const struct hm_https *https, struct hm_bytes key,
                                struct hm_module_change *changes, size_t count);

/* Decrypts `sealed` with the nginx role's secret, and appends the plaintext. Returns false,
 * leaving `out` unchanged, if decryption fails. */
HM_MUST_USE bool hm_https_open(const struct hm_https *https, struct hm_bytes sealed,
                               struct hm_buf *out);
void hm_https_seal(const struct hm_https *https, struct hm_bytes text, struct hm_buf *out);
/* Returns true if a revoked machine may have the private key of the site's certificate. */
bool hm_https_is_exposed(const struct hm_https *https, struct hm_bytes site);
/* Decrypts a certificate and extracts its details. If it returns false, report
 * HM_HTTPS_NOT_READABLE. */
bool hm_https_read_sealed(const struct hm_https *https, struct hm_bytes sealed,
                          struct hm_certificate_details *details);

/* ---- commands ---- */

/* Stores a newly issued certificate, given as PEM text with its key. On failure, https->reply_text
 * contains the reason and https->write is 0. */
void hm_https_add_ordered(struct hm_https *https, const struct hm_acme_order *order,
                          struct hm_bytes text);
/* Writes the changes, then replies to the command with https->reply_text. */
void hm_https_write(struct hm_https *https, uint64_t token, struct hm_module_change *changes,
                    size_t count);
/* Returns true if `more` additional certificates fit. Otherwise, report HM_HTTPS_FULL. */
bool hm_https_has_room(const struct hm_https *https, size_t more);
/* Returns true if the encryption key is available. Otherwise starts creating or fetching the
 * key, and rejects the command. */
bool hm_https_is_ready(struct hm_https *https, uint64_t token);
/* Returns true if the cluster has feature level 13. Otherwise rejects the command. */
[[nodiscard]] bool hm_https_has_level_13(const struct hm_https *https, uint64_t token);
void hm_https_refuse(const struct hm_https *https, uint64_t token, enum hm_status status,
                     const char *why);
/* Replies with a JSON list of all sites, their certificates and their orders. */
void hm_https_report_states(const struct hm_https *https, uint64_t token);

/* ---- for the role ---- */

/* Call from the `start` hook, including when the node restarts within this process. */
void hm_https_start(struct hm_https *https, struct hm_module_ctx *ctx);
/* Call these from the hooks of the same names. */
void hm_https_tick(struct hm_https *https);
void hm_https_on_request(struct hm_https *https, const struct hm_role_request *request);
void hm_https_written(struct hm_https *https, uint64_t write, const struct hm_reply *answer);
