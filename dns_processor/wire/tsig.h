/* Signs and verifies messages with a shared key (TSIG, RFC 8945), to authenticate zone
 * transfers, updates and NOTIFY messages. No I/O and no clock. */
#pragma once

#include "dns_processor/wire/packet.h"

#include <sodium.h>

/* Maximum clock skew in seconds, even if a signature's fudge field allows more. */
#define HM_DNS_TSIG_FUDGE_MAX  600u
#define HM_DNS_TSIG_SECRET_MAX 128u
#define HM_DNS_TSIG_MAC_MAX    64u
/* Largest size of a signature in a message. */
#define HM_DNS_TSIG_BYTES_MAX (2u * HM_DNS_NAME_MAX + 26u + HM_DNS_TSIG_MAC_MAX + 6u)

enum hm_dns_tsig_algorithm {
    HM_DNS_TSIG_SHA256, /* hmac-sha256, the default */
    HM_DNS_TSIG_SHA384,
    HM_DNS_TSIG_SHA512,
};

/* Convert between algorithms and names such as "hmac-sha256". Parsing returns false for an
 * unknown name. */
const char *hm_dns_tsig_algorithm_text(enum hm_dns_tsig_algorithm algorithm);
bool hm_dns_tsig_algorithm_parse(const char *text, enum hm_dns_tsig_algorithm *out);

size_t hm_dns_tsig_mac_size(enum hm_dns_tsig_algorithm algorithm);

/* A shared key. */
struct hm_dns_tsig_key {
    struct hm_dns_name name;
    enum hm_dns_tsig_algorithm algorithm;
    uint8_t secret[HM_DNS_TSIG_SECRET_MAX];
    size_t secret_size;
};

/* Errors of a signature (section 3 of RFC 8945). */
enum { HM_DNS_TSIG_BADSIG = 16, HM_DNS_TSIG_BADKEY = 17, HM_DNS_TSIG_BADTIME = 18 };

/* The state of an exchange of messages, on either side: the key, and the MAC that the next
 * signature includes. */
struct hm_dns_tsig {
    struct hm_dns_tsig_key key;
    struct hm_dns_name algorithm_name; /* may be an unknown algorithm */
    uint8_t mac[HM_DNS_TSIG_MAC_MAX];  /* MAC of the previous message */
    size_t mac_size;                   /* size of `mac`; 0: there is no previous message */
    bool continues; /* the next message continues an answer (RFC 8945, section 5.3.1) */
    uint16_t error; /* TSIG error to send, or as received; 0: none */
    /* Signing time of the peer, Unix seconds; after BADTIME, the time of its clock. */
    uint64_t peer_time;
    unsigned unsigned_count; /* number of messages of an answer since the last signed one */
    union {
        crypto_auth_hmacsha256_state sha256;
        crypto_auth_hmacsha512_state sha512; /* also for SHA384 */
    } digest;                                /* running digest of the unsigned messages */
};

enum hm_dns_tsig_result {
    HM_DNS_TSIG_NONE,      /* the message has no signature */
    HM_DNS_TSIG_VALID,     /* the signature is valid */
    HM_DNS_TSIG_BAD,       /* the signature is invalid: answer NOTAUTH, with `error` */
    HM_DNS_TSIG_MALFORMED, /* the signature record is malformed: answer FORMERR */
};

/* Finds a key by its name. Returns false if there is none. */
typedef bool hm_dns_tsig_find(void *context, const struct hm_dns_name *name,
                              struct hm_dns_tsig_key *out);

/* Verifies the signature of a request, and removes it from the message: `size` and ARCOUNT become
 * those before it was signed. The id stays as received, because the answer needs it. `now`: Unix
 * seconds. Sets `out` for HM_DNS_TSIG_VALID and HM_DNS_TSIG_BAD. */
enum hm_dns_tsig_result hm_dns_tsig_verify_request(uint8_t *message, size_t *size, uint64_t now,
                                                   hm_dns_tsig_find *find, void *context,
                                                   struct hm_dns_tsig *out);
/* Verifies an answer to a request that `tsig` has signed. In an answer of several messages, up to
 * 99 in a row may be unsigned: they are HM_DNS_TSIG_NONE, and covered by the next signature. So
 * they are verified only when a later message is HM_DNS_TSIG_VALID, as the last message must be. */
enum hm_dns_tsig_result hm_dns_tsig_verify_answer(struct hm_dns_tsig *tsig, uint8_t *message,
                                                  size_t *size, uint64_t now);

/* Starts an exchange as the client. */
void hm_dns_tsig_start(struct hm_dns_tsig *tsig, const struct hm_dns_tsig_key *key);
/* Returns the size of the next TSIG record. */
size_t hm_dns_tsig_bytes(const struct hm_dns_tsig *tsig);
/* Appends the signature to a message, which must have space for it, and returns the new size. The
 * answer to a request with BADKEY or BADSIG gets an empty signature. */
size_t hm_dns_tsig_sign(struct hm_dns_tsig *tsig, uint8_t *message, size_t size, uint64_t now);

/* Wipes the secret and all data that depends on it. */
void hm_dns_tsig_end(struct hm_dns_tsig *tsig);
