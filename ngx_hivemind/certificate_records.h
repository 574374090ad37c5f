/* Certificates of sites as the cluster has committed them: answers `hivemind https`, and fills the
 * table from which nginx's workers take them.
 *
 * A record "site NAME" of scope `https` is the PEM text with the private key, sealed for a pair of
 * keys whose secret half only nodes of role nginx have (core/roles/shared_secret.h). The record
 * "secret" is the public half. For the other records see certificate_orders.h. */
#pragma once

#include "core/base/arena.h"
#include "core/roles/clock_check.h"
#include "core/roles/shared_secret.h"
#include "ngx_hivemind/certificate.h"
#include "ngx_hivemind/table_writer.h"

/* The order of a certificate that this node has taken. */
struct hm_order {
    struct hm_module_runner *runner;
    char directory[40]; /* of uacme, in memory; empty: nothing is ordered */
    int opened; /* that directory: once the script has removed it, anybody can make its path anew */
    char site[HM_TABLE_VHOST_MAX + 1];
    hm_ms next;       /* Unix time at which the next one is due, unless records change before */
    hm_ms ticked_at;  /* Unix time of the last tick */
    unsigned count;   /* of orders for this site since it had a certificate, with this one */
    uint64_t write;   /* by which this node takes the order; 0: none */
    hm_ms look_at;    /* when this node gives up */
    hm_ms pause_max;  /* after a failure */
    hm_ms next_look;  /* of the site, if its certificate is not due yet; 0: it is */
    bool is_renewal;  /* somebody wants another certificate though the last one is valid */
    bool was_cut;     /* the last order of the site, which may have left a record in DNS */
    size_t authority; /* its place in silent_until */
    /* What the authority has to see. */
    bool is_by_dns;
    hm_ms shown_at;     /* when all have had the time to show it; 0: uacme has not said it yet */
    uint64_t ask;       /* the question to role dns that is not answered yet; 0: none */
    uint64_t published; /* index of the record; 0: it is not committed yet */
    bool is_proved;     /* uacme has been told how that went */
    /* Unix times until which this node leaves authorities to the others, as it does not reach them:
     * by the index of the record that named the authority, modulo the size. */
    hm_ms silent_until[16];
};

struct hm_https {
    struct hm_module_ctx *ctx;
    struct hm_shared_secret secret;
    struct hm_writer *writer; /* of the table */
    bool are_shown;           /* by a server of this nginx */
    uint64_t shown;           /* index of the latest record that is in the table */
    uint64_t version;         /* of the records and sites at the last look; 0: all are new */
    /* The change that a command waits for. */
    uint64_t write; /* 0: none */
    uint64_t token;
    struct hm_buf told;
    struct hm_order order;
    struct hm_clock_check clock; /* who is wrong about the time orders nothing */
};

/* ---- records: the key is a kind, which ends with a space, and a name in lower case ---- */

#define HM_HTTPS_SITE    "site "
#define HM_HTTPS_ORDER   "order " /* certificate_orders.h, as the next one */
#define HM_HTTPS_ACCOUNT "account "
#define HM_HTTPS_ON      "on "
#define HM_HTTPS_VHOST   "" /* for hm_https_next: the virtual hosts of the cluster */

#define HM_HTTPS_NOT_READABLE "not readable: the nodes that could decrypt it are unavailable"
#define HM_HTTPS_FULL                                                                         \
    "limit of 1,000 certificates reached: run `hivemind https remove SITE..` to free space, " \
    "and use a wildcard certificate for *.DOMAIN"

/* NULL: there is none. */
const struct hm_module_record *hm_https_find(const struct hm_https *https, const char *kind,
                                             struct hm_bytes name);
/* The next record of a kind, from *place = 0; NULL at the end. */
const struct hm_module_record *hm_https_next(const struct hm_https *https, const char *kind,
                                             size_t *place, struct hm_bytes *name);
/* Without a value the record is removed. */
struct hm_module_change hm_https_change(const char *kind, struct hm_bytes name,
                                        struct hm_bytes value, struct hm_arena *arena);
/* Makes changes if the record with this key is as it was. Returns the number of the write. */
uint64_t hm_https_write_if_same(const struct hm_https *https, struct hm_bytes key,
                                struct hm_module_change *changes, size_t count);

/* Appends a text that was sealed for nodes of role nginx. False: it was not, and `out` is as it
 * was. */
HM_MUST_USE bool hm_https_open(const struct hm_https *https, struct hm_bytes sealed,
                               struct hm_buf *out);
void hm_https_seal(const struct hm_https *https, struct hm_bytes text, struct hm_buf *out);
/* Does a revoked machine know the private key of the site's certificate? */
bool hm_https_is_exposed(const struct hm_https *https, struct hm_bytes site);
/* Opens a certificate, of which only the facts are kept. False: HM_HTTPS_NOT_READABLE. */
bool hm_https_read_sealed(const struct hm_https *https, struct hm_bytes sealed,
                          struct hm_certificate_facts *facts);

/* ---- commands ---- */

/* Adds a certificate that was ordered, as PEM text with its key. If it cannot be added, https->told
 * says why, and https->write is 0. */
void hm_https_add_ordered(struct hm_https *https, struct hm_bytes text);
/* Makes changes, and answers the command with https->told. */
void hm_https_write(struct hm_https *https, uint64_t token, struct hm_module_change *changes,
                    size_t count);
/* Can so many more sites have a certificate? If not, HM_HTTPS_FULL says it. */
bool hm_https_has_room(const struct hm_https *https, size_t more);
/* Can anything be sealed? If not, has the key made or fetched, and refuses the command. */
bool hm_https_is_ready(struct hm_https *https, uint64_t token);
void hm_https_refuse(const struct hm_https *https, uint64_t token, enum hm_status status,
                     const char *why);
/* Answers with all sites, their certificates and orders as JSON. */
void hm_https_tell_states(const struct hm_https *https, uint64_t token);

/* ---- for the role ---- */

/* In the hook `start`, also of the next node in this process. */
void hm_https_start(struct hm_https *https, struct hm_module_ctx *ctx);
/* In the hooks of the same names. */
void hm_https_tick(struct hm_https *https);
void hm_https_asked(struct hm_https *https, const struct hm_question *question);
void hm_https_written(struct hm_https *https, uint64_t write, const struct hm_reply *answer);
