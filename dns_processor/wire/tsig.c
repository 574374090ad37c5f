#include "dns_processor/wire/tsig.h"

#include <string.h>
#include <strings.h>

#define FUDGE 300 /* allowed clock skew in seconds (RFC 8945, section 10) */
/* Maximum unsigned messages between two signed messages (RFC 8945, section 5.3.1). */
#define UNSIGNED_MAX  99
#define MAC_BYTES_MIN 10 /* minimum size of a truncated MAC (RFC 8945, section 5.2.2.1) */
#define SHA512_BLOCK  128
#define SHA384_BYTES  48
#define FLAG_QR       0x80 /* the response flag, in the third byte of the header */
#define TIME_BYTES    6
#define RDATA_FIXED   16 /* size of the fixed fields: time, fudge, two lengths, id, error */

_Static_assert(HM_DNS_TSIG_SECRET_MAX <= SHA512_BLOCK, "hmac384_begin hashes no long secret");

/* In the order of enum hm_dns_tsig_algorithm. */
static const struct {
    struct hm_dns_name name;
    size_t mac_size;
} algorithms[] = {
    {{13, "\013hmac-sha256"}, crypto_auth_hmacsha256_BYTES},
    {{13, "\013hmac-sha384"}, SHA384_BYTES},
    {{13, "\013hmac-sha512"}, crypto_auth_hmacsha512_BYTES},
};

/* Class and TTL of every TSIG record (section 4.2). */
static const uint8_t class_and_ttl[] = {0, HM_DNS_CLASS_ANY, 0, 0, 0, 0};

#define ALGORITHMS HM_COUNT(algorithms)

const char *hm_dns_tsig_algorithm_text(enum hm_dns_tsig_algorithm algorithm)
{
    return (const char *)algorithms[algorithm].name.wire +
           1; /* the root label terminates the string */
}

bool hm_dns_tsig_algorithm_parse(const char *text, enum hm_dns_tsig_algorithm *out)
{
    for (int i = 0; i <= HM_DNS_TSIG_SHA512; i++) {
        if (strcasecmp(text, hm_dns_tsig_algorithm_text((enum hm_dns_tsig_algorithm)i)) == 0) {
            *out = (enum hm_dns_tsig_algorithm)i;
            return true;
        }
    }
    return false;
}

size_t hm_dns_tsig_mac_size(enum hm_dns_tsig_algorithm algorithm)
{
    return algorithms[algorithm].mac_size;
}

/* A received TSIG record. */
struct signature {
    size_t at; /* offset of the record, which was the size of the message before it was signed */
    struct hm_dns_name key_name;
    struct hm_dns_name algorithm_name;
    uint64_t time;
    uint16_t fudge;
    struct hm_bytes mac;
    uint16_t id; /* id of the message when it was signed */
    uint16_t error;
    struct hm_bytes other;
};

/* ---- HMAC ---- */

/* SHA-384 is SHA-512 with different initial values and a truncated result (FIPS 180-4, section
 * 5.3.4). */
static void sha384_begin(crypto_hash_sha512_state *state, const uint8_t block[SHA512_BLOCK])
{
    static const uint64_t initial[8] = {
        0xcbbb9d5dc1059ed8, 0x629a292a367cd507, 0x9159015a3070dd17, 0x152fecd8f70e5939,
        0x67332667ffc00b31, 0x8eb44a8768581511, 0xdb0c2e0d64f98fa7, 0x47b5481dbefa4fa4,
    };
    crypto_hash_sha512_init(state);
    memcpy(state->state, initial, sizeof initial);
    crypto_hash_sha512_update(state, block, SHA512_BLOCK);
}

/* Starts an HMAC (RFC 2104), like crypto_auth_hmacsha512_init. */
static void hmac384_begin(crypto_auth_hmacsha512_state *state, const struct hm_dns_tsig_key *key)
{
    uint8_t inner[SHA512_BLOCK] = {0};
    uint8_t outer[SHA512_BLOCK];
    memcpy(inner, key->secret, key->secret_size);
    for (size_t i = 0; i < SHA512_BLOCK; i++) {
        outer[i] = inner[i] ^ 0x5c;
        inner[i] ^= 0x36;
    }
    sha384_begin(&state->ictx, inner);
    sha384_begin(&state->octx, outer);
    sodium_memzero(inner, sizeof inner);
    sodium_memzero(outer, sizeof outer);
}

static void digest_bytes(struct hm_dns_tsig *tsig, struct hm_bytes bytes)
{
    if (tsig->key.algorithm == HM_DNS_TSIG_SHA256) {
        crypto_auth_hmacsha256_update(&tsig->digest.sha256, bytes.data, bytes.size);
    } else {
        crypto_auth_hmacsha512_update(&tsig->digest.sha512, bytes.data, bytes.size);
    }
}

static void digest_end(struct hm_dns_tsig *tsig, uint8_t mac[HM_DNS_TSIG_MAC_MAX])
{
    crypto_auth_hmacsha512_state *state = &tsig->digest.sha512;
    switch (tsig->key.algorithm) {
    case HM_DNS_TSIG_SHA256:
        crypto_auth_hmacsha256_final(&tsig->digest.sha256, mac);
        break;
    case HM_DNS_TSIG_SHA384:
        crypto_hash_sha512_final(&state->ictx, mac);
        crypto_hash_sha512_update(&state->octx, mac, SHA384_BYTES);
        crypto_hash_sha512_final(&state->octx, mac);
        break;
    case HM_DNS_TSIG_SHA512:
        crypto_auth_hmacsha512_final(state, mac);
        break;
    }
    tsig->unsigned_count = 0;
}

/* ---- data that a MAC covers (section 4.3) ---- */

/* Starts a digest and adds the previous message's MAC with its length. */
static void digest_begin(struct hm_dns_tsig *tsig)
{
    const struct hm_dns_tsig_key *key = &tsig->key;
    switch (key->algorithm) {
    case HM_DNS_TSIG_SHA256:
        crypto_auth_hmacsha256_init(&tsig->digest.sha256, key->secret, key->secret_size);
        break;
    case HM_DNS_TSIG_SHA384:
        hmac384_begin(&tsig->digest.sha512, key);
        break;
    case HM_DNS_TSIG_SHA512:
        crypto_auth_hmacsha512_init(&tsig->digest.sha512, key->secret, key->secret_size);
        break;
    }
    if (tsig->mac_size > 0) {
        uint8_t size[2];
        hm_dns_put16(size, (uint16_t)tsig->mac_size);
        digest_bytes(tsig, (struct hm_bytes){size, sizeof size});
        digest_bytes(tsig, (struct hm_bytes){tsig->mac, tsig->mac_size});
    }
}

static void put_time(uint8_t *at, uint64_t time)
{
    hm_dns_put16(at, (uint16_t)(time >> 32));
    hm_dns_put32(at + 2, (uint32_t)time);
}

static uint64_t get_time(const uint8_t *at)
{
    return (uint64_t)hm_dns_get16(at) << 32 | hm_dns_get32(at + 2);
}

/* Adds the TSIG variables to the digest. Subsequent messages of a response add only the timers. */
static void digest_signature(struct hm_dns_tsig *tsig, const struct signature *signature)
{
    uint8_t fields[TIME_BYTES + 6];
    put_time(fields, signature->time);
    hm_dns_put16(fields + TIME_BYTES, signature->fudge);
    if (tsig->continues) {
        digest_bytes(tsig, (struct hm_bytes){fields, TIME_BYTES + 2});
        return;
    }
    digest_bytes(tsig, hm_dns_name_bytes(&signature->key_name));
    digest_bytes(tsig, (struct hm_bytes){class_and_ttl, sizeof class_and_ttl});
    digest_bytes(tsig, hm_dns_name_bytes(&signature->algorithm_name));
    hm_dns_put16(fields + TIME_BYTES + 2, signature->error);
    hm_dns_put16(fields + TIME_BYTES + 4, (uint16_t)signature->other.size);
    digest_bytes(tsig, (struct hm_bytes){fields, sizeof fields});
    digest_bytes(tsig, signature->other);
}

/* ---- verifying ---- */

/* Parses the TSIG record at offset `at`, whose fixed fields are complete. Returns false if it is
 * malformed. */
static bool read_signature(struct hm_bytes message, size_t at, struct signature *out)
{
    out->at = at;
    at = hm_dns_packet_name(message, at, &out->key_name);
    if (at == 0 || memcmp(message.data + at + 2, class_and_ttl, sizeof class_and_ttl) != 0) {
        return false;
    }
    at = hm_dns_packet_name(message, at + HM_DNS_RR_FIXED, &out->algorithm_name);
    if (at == 0 || message.size - at < RDATA_FIXED) {
        return false;
    }
    const uint8_t *rdata = message.data + at;
    out->time = get_time(rdata);
    out->fudge = hm_dns_get16(rdata + 6);
    out->mac = (struct hm_bytes){rdata + 10, hm_dns_get16(rdata + 8)};
    if (message.size - at - RDATA_FIXED < out->mac.size) {
        return false;
    }
    const uint8_t *behind = rdata + 10 + out->mac.size;
    out->id = hm_dns_get16(behind);
    out->error = hm_dns_get16(behind + 2);
    out->other = (struct hm_bytes){behind + 6, hm_dns_get16(behind + 4)};
    return message.size - at - RDATA_FIXED - out->mac.size == out->other.size;
}

/* Finds the TSIG record, which must be the last record and the only TSIG record. Returns
 * HM_DNS_TSIG_VALID if it is found, without verifying it. */
static enum hm_dns_tsig_result find_signature(struct hm_bytes message, struct signature *out)
{
    if (message.size < HM_DNS_HEADER_SIZE) {
        return HM_DNS_TSIG_MALFORMED;
    }
    const uint8_t *header = message.data;
    unsigned questions = hm_dns_get16(header + 4);
    unsigned additional = hm_dns_get16(header + 10);
    unsigned left = questions + hm_dns_get16(header + 6) + hm_dns_get16(header + 8) + additional;
    size_t at = HM_DNS_HEADER_SIZE;
    for (; left > 0; left--) {
        size_t start = at;
        size_t fixed = questions > 0 ? 4 : HM_DNS_RR_FIXED;
        at = hm_dns_packet_skip_name(message, at);
        if (at == 0 || message.size - at < fixed) {
            return HM_DNS_TSIG_MALFORMED;
        }
        const uint8_t *record = message.data + at;
        at += fixed;
        if (questions > 0) {
            questions--;
            continue;
        }
        if (message.size - at < hm_dns_get16(record + 8)) {
            return HM_DNS_TSIG_MALFORMED;
        }
        at += hm_dns_get16(record + 8);
        if (hm_dns_get16(record) == HM_DNS_TSIG) {
            return left == 1 && additional > 0 && at == message.size &&
                           read_signature(message, start, out)
                       ? HM_DNS_TSIG_VALID
                       : HM_DNS_TSIG_MALFORMED;
        }
    }
    return at == message.size ? HM_DNS_TSIG_NONE : HM_DNS_TSIG_MALFORMED;
}

static enum hm_dns_tsig_result set_tsig_error(struct hm_dns_tsig *tsig, uint16_t error)
{
    tsig->error = error;
    return HM_DNS_TSIG_BAD;
}

/* Verifies the MAC, and then the time (sections 5.2.2 and 5.2.3), with a digest that has been
 * started. */
static enum hm_dns_tsig_result verify_signature(struct hm_dns_tsig *tsig, const uint8_t *message,
                                                const struct signature *signature, uint64_t now)
{
    size_t full = hm_dns_tsig_mac_size(tsig->key.algorithm);
    size_t size = signature->mac.size;
    if (size > full || size < hm_max(MAC_BYTES_MIN, full / 2)) {
        return HM_DNS_TSIG_MALFORMED;
    }
    uint8_t header[HM_DNS_HEADER_SIZE];
    memcpy(header, message, sizeof header);
    hm_dns_put16(header, signature->id);
    digest_bytes(tsig, (struct hm_bytes){header, sizeof header});
    digest_bytes(tsig, (struct hm_bytes){message + sizeof header, signature->at - sizeof header});
    digest_signature(tsig, signature);
    uint8_t mac[HM_DNS_TSIG_MAC_MAX];
    digest_end(tsig, mac);
    if (sodium_memcmp(mac, signature->mac.data, size) != 0) {
        return set_tsig_error(tsig, HM_DNS_TSIG_BADSIG);
    }
    memcpy(tsig->mac, mac, size);
    tsig->mac_size = size;
    tsig->peer_time = signature->time;
    uint64_t clock_skew = now > signature->time ? now - signature->time : signature->time - now;
    return clock_skew > hm_min(signature->fudge, HM_DNS_TSIG_FUDGE_MAX)
               ? set_tsig_error(tsig, HM_DNS_TSIG_BADTIME)
               : HM_DNS_TSIG_VALID;
}

/* Removes the signature from the message. */
static void cut_signature(uint8_t *message, size_t *size, const struct signature *signature)
{
    hm_dns_put16(message + 10, (uint16_t)(hm_dns_get16(message + 10) - 1));
    *size = signature->at;
}

enum hm_dns_tsig_result hm_dns_tsig_verify_request(uint8_t *message, size_t *size, uint64_t now,
                                                   hm_dns_tsig_find *find, void *context,
                                                   struct hm_dns_tsig *out)
{
    struct signature signature;
    enum hm_dns_tsig_result result = find_signature((struct hm_bytes){message, *size}, &signature);
    if (result != HM_DNS_TSIG_VALID) {
        return result;
    }
    cut_signature(message, size, &signature);
    memset(out, 0, sizeof *out);
    bool known = find(context, &signature.key_name, &out->key) &&
                 hm_dns_name_equal(&signature.algorithm_name, &algorithms[out->key.algorithm].name);
    out->key.name = signature.key_name;
    out->algorithm_name = signature.algorithm_name;
    if (!known) {
        return set_tsig_error(out, HM_DNS_TSIG_BADKEY);
    }
    digest_begin(out);
    return verify_signature(out, message, &signature, now);
}

/* Processes an unsigned message of a response. The first message must be signed; the caller
 * checks the last message. */
static enum hm_dns_tsig_result handle_unsigned(struct hm_dns_tsig *tsig, struct hm_bytes message)
{
    if (!tsig->continues || tsig->unsigned_count == UNSIGNED_MAX) {
        return set_tsig_error(tsig, HM_DNS_TSIG_BADSIG);
    }
    tsig->unsigned_count++;
    digest_bytes(tsig, message);
    return HM_DNS_TSIG_NONE;
}

enum hm_dns_tsig_result hm_dns_tsig_verify_answer(struct hm_dns_tsig *tsig, uint8_t *message,
                                                  size_t *size, uint64_t now)
{
    struct signature signature;
    enum hm_dns_tsig_result result = find_signature((struct hm_bytes){message, *size}, &signature);
    if (result == HM_DNS_TSIG_MALFORMED) {
        return result;
    }
    if (tsig->unsigned_count == 0) {
        digest_begin(tsig);
    }
    if (result == HM_DNS_TSIG_NONE) {
        return handle_unsigned(tsig, (struct hm_bytes){message, *size});
    }
    cut_signature(message, size, &signature);
    if (!hm_dns_name_equal(&signature.key_name, &tsig->key.name) ||
        !hm_dns_name_equal(&signature.algorithm_name, &tsig->algorithm_name)) {
        return set_tsig_error(tsig, HM_DNS_TSIG_BADKEY);
    }
    if (signature.mac.size == 0) { /* the peer does not know the key, or has another secret */
        return set_tsig_error(tsig, signature.error != 0 ? signature.error : HM_DNS_TSIG_BADSIG);
    }
    result = verify_signature(tsig, message, &signature, now);
    tsig->continues = true;
    if (result == HM_DNS_TSIG_VALID && signature.error != 0) {
        if (signature.other.size == TIME_BYTES) { /* with BADTIME: the time of the peer's clock */
            tsig->peer_time = get_time(signature.other.data);
        }
        return set_tsig_error(tsig, signature.error);
    }
    return result;
}

/* ---- signing ---- */

void hm_dns_tsig_start(struct hm_dns_tsig *tsig, const struct hm_dns_tsig_key *key)
{
    HM_ASSERT(key->algorithm < ALGORITHMS && key->secret_size <= sizeof key->secret);
    memset(tsig, 0, sizeof *tsig);
    tsig->key = *key;
    tsig->algorithm_name = algorithms[key->algorithm].name;
}

static size_t put_bytes(uint8_t *to, size_t at, struct hm_bytes bytes)
{
    memcpy(to + at, bytes.data, bytes.size);
    return at + bytes.size;
}

static size_t append_signature(uint8_t *message, size_t size, const struct signature *signature)
{
    size = put_bytes(message, size, hm_dns_name_bytes(&signature->key_name));
    uint8_t *record = message + size;
    hm_dns_put16(record, HM_DNS_TSIG);
    hm_dns_put16(record + 2, HM_DNS_CLASS_ANY);
    hm_dns_put32(record + 4, 0);
    size =
        put_bytes(message, size + HM_DNS_RR_FIXED, hm_dns_name_bytes(&signature->algorithm_name));
    put_time(message + size, signature->time);
    hm_dns_put16(message + size + 6, signature->fudge);
    hm_dns_put16(message + size + 8, (uint16_t)signature->mac.size);
    size = put_bytes(message, size + 10, signature->mac);
    hm_dns_put16(message + size, signature->id);
    hm_dns_put16(message + size + 2, signature->error);
    hm_dns_put16(message + size + 4, (uint16_t)signature->other.size);
    size = put_bytes(message, size + 6, signature->other);
    hm_dns_put16(record + 8, (uint16_t)(message + size - record - HM_DNS_RR_FIXED));
    hm_dns_put16(message + 10, (uint16_t)(hm_dns_get16(message + 10) + 1));
    return size;
}

/* Returns true if the answer has only an error, and an empty MAC. */
static bool is_unsigned(const struct hm_dns_tsig *tsig)
{
    return tsig->error == HM_DNS_TSIG_BADKEY || tsig->error == HM_DNS_TSIG_BADSIG;
}

size_t hm_dns_tsig_bytes(const struct hm_dns_tsig *tsig)
{
    size_t mac_size = is_unsigned(tsig) ? 0 : hm_dns_tsig_mac_size(tsig->key.algorithm);
    size_t other_size = tsig->error == HM_DNS_TSIG_BADTIME ? TIME_BYTES : 0;
    return (size_t)tsig->key.name.size + HM_DNS_RR_FIXED + tsig->algorithm_name.size + RDATA_FIXED +
           mac_size + other_size;
}

size_t hm_dns_tsig_sign(struct hm_dns_tsig *tsig, uint8_t *message, size_t size, uint64_t now)
{
    uint8_t clock[TIME_BYTES];
    put_time(clock, now);
    struct signature signature = {
        .key_name = tsig->key.name,
        .algorithm_name = tsig->algorithm_name,
        .time = now,
        .fudge = FUDGE,
        .id = hm_dns_get16(message),
        .error = tsig->error,
        .other = {clock, 0},
        .mac = {tsig->mac, 0},
    };
    /* Signed with the peer's time, so that the peer accepts it (section 5.2.3). */
    if (tsig->error == HM_DNS_TSIG_BADTIME) {
        signature.time = tsig->peer_time;
        signature.other.size = sizeof clock;
    }
    if (!is_unsigned(tsig)) {
        digest_begin(tsig);
        digest_bytes(tsig, (struct hm_bytes){message, size});
        digest_signature(tsig, &signature);
        digest_end(tsig, tsig->mac);
        tsig->mac_size = hm_dns_tsig_mac_size(tsig->key.algorithm);
        tsig->continues = (message[2] & FLAG_QR) != 0;
        signature.mac.size = tsig->mac_size;
    }
    return append_signature(message, size, &signature);
}

void hm_dns_tsig_end(struct hm_dns_tsig *tsig)
{
    sodium_memzero(tsig, sizeof *tsig);
}
