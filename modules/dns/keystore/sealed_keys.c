#include "modules/dns/keystore/sealed_keys.h"

#include "core/role_support/shared_secret.h"
#include "dns_processor/protocol/messages.h"
#include "dns_processor/role/subsystems.h"

#include <sodium.h>

#define NONCE_BYTES crypto_aead_xchacha20poly1305_ietf_NPUBBYTES
#define MAC_BYTES   crypto_aead_xchacha20poly1305_ietf_ABYTES
#define SEALED      1 /* first byte of a key record; identifies the encryption method */
#define HEAD_BYTES  (1 + NONCE_BYTES)

_Static_assert(HM_SHARED_SECRET_BYTES == crypto_aead_xchacha20poly1305_ietf_KEYBYTES,
               "it is a key");

struct hm_dns_sealed_keys {
    struct hm_shared_secret secret;
};

/* ---- records ---- */

const struct hm_module_record *hm_dns_keys_find(const struct hm_dns *dns, const char *kind,
                                                struct hm_bytes name)
{
    HM_LOCAL(hm_arena, arena);
    return hm_dns_record_find(hm_module_records(dns->ctx), HM_DNS_SCOPE_KEYS,
                              hm_dns_zone_key(&arena, kind, name));
}

static size_t open_record(const struct hm_shared_secret *secret,
                          const struct hm_module_record *record, uint8_t *out)
{
    struct hm_bytes value = record->value;
    unsigned long long size = 0;
    if (value.size <= HEAD_BYTES + MAC_BYTES || value.data[0] != SEALED ||
        value.size - HEAD_BYTES - MAC_BYTES > HM_DNS_KEY_BYTES_MAX) {
        return 0;
    }
    for (size_t i = 0; i < secret->count; i++) {
        if (crypto_aead_xchacha20poly1305_ietf_decrypt(
                out, &size, NULL, value.data + HEAD_BYTES, value.size - HEAD_BYTES,
                record->key.data, record->key.size, value.data + 1, secret->bytes[i]) == 0) {
            return (size_t)size;
        }
    }
    return 0;
}

size_t hm_dns_keys_open(const struct hm_dns *dns, const struct hm_module_record *record,
                        uint8_t *out)
{
    return open_record(&dns->sealed_keys->secret, record, out);
}

bool hm_dns_keys_replaces(const struct hm_dns *dns, const struct hm_module_record *record)
{
    const struct hm_shared_secret *secret = &dns->sealed_keys->secret;
    return hm_shared_secret_is_exposed(secret, record) &&
           hm_module_now(dns->ctx) >= secret->spread_at;
}

/* Encrypts a value. The record key is authenticated as associated data, so that a member with
 * write access cannot swap encrypted values between records. */
static struct hm_bytes seal_value(const struct hm_dns *dns, struct hm_bytes key,
                                  struct hm_bytes bytes, struct hm_arena *arena)
{
    HM_ASSERT(dns->sealed_keys->secret.is_ready && bytes.size <= HM_DNS_KEY_BYTES_MAX);
    uint8_t *value = hm_arena_alloc(arena, HEAD_BYTES + bytes.size + MAC_BYTES, 1);
    unsigned long long size;
    value[0] = SEALED;
    randombytes_buf(value + 1, NONCE_BYTES);
    crypto_aead_xchacha20poly1305_ietf_encrypt(value + HEAD_BYTES, &size, bytes.data, bytes.size,
                                               key.data, key.size, NULL, value + 1,
                                               dns->sealed_keys->secret.bytes[0]);
    return (struct hm_bytes){value, HEAD_BYTES + (size_t)size};
}

void hm_dns_keys_change(const struct hm_dns *dns, const char *kind, struct hm_bytes name,
                        struct hm_bytes bytes, struct hm_arena *arena,
                        struct hm_module_write *write)
{
    struct hm_bytes key = hm_dns_zone_key(arena, kind, name);
    struct hm_bytes value = bytes.size ? seal_value(dns, key, bytes, arena) : bytes;
    hm_dns_write_if_same(write, hm_module_records(dns->ctx), HM_DNS_SCOPE_KEYS,
                         hm_bytes_of_text(HM_SHARED_SECRET_RECORD));
    write->conditions[write->conditions_count++] =
        hm_shared_secret_unexposed(&dns->sealed_keys->secret);
    hm_dns_write_change(write, HM_DNS_SCOPE_KEYS, key, bytes.size > 0, value);
}

/* ---- the secret ---- */

static void hash_secret(const uint8_t secret[HM_SHARED_SECRET_BYTES],
                        uint8_t out[HM_SHARED_SECRET_BYTES])
{
    crypto_generichash(out, HM_SHARED_SECRET_BYTES, secret, HM_SHARED_SECRET_BYTES, NULL, 0);
}

/* Returns true for TSIG and DNSSEC keys, as opposed to the fingerprint record or to records of
 * an unknown kind that an attacker wrote. */
static bool is_key(const struct hm_module_record *record)
{
    return hm_bytes_has_prefix(record->key, hm_bytes_of_text(HM_DNS_KEY_KIND_TSIG " ")) ||
           hm_bytes_has_prefix(record->key, hm_bytes_of_text(HM_DNS_KEY_KIND_DNSSEC " "));
}

static bool misses_key(const struct hm_shared_secret *has, const struct hm_module_ctx *ctx)
{
    uint8_t key[HM_DNS_KEY_BYTES_MAX];
    const struct hm_module_record *record;
    struct hm_dns_walk walk = hm_dns_walk(hm_module_records(ctx), HM_DNS_SCOPE_KEYS, NULL);
    while ((record = hm_dns_walk_next(&walk, NULL)) &&
           (!is_key(record) || open_record(has, record, key))) {
    }
    sodium_memzero(key, sizeof key);
    return record;
}

bool hm_dns_keys_ready(struct hm_dns *dns)
{
    return hm_shared_secret_want(&dns->sealed_keys->secret, dns->ctx);
}

bool hm_dns_keys_lost(const struct hm_dns *dns)
{
    return !dns->sealed_keys->secret.is_ready && dns->sealed_keys->secret.missing_at;
}

bool hm_dns_keys_are_being_fetched(const struct hm_dns *dns)
{
    return hm_shared_secret_is_being_fetched(&dns->sealed_keys->secret, dns->ctx);
}

/* ---- role hooks ---- */

static void init_keys(struct hm_dns *dns)
{
    static const struct hm_shared_secret_kind kind = {.role = HM_DNS_ROLE,
                                                      .scope = HM_DNS_SCOPE_KEYS,
                                                      .exposure =
                                                          HM_EXPOSED_SECRETS_PREFIX HM_DNS_ROLE,
                                                      .number = HM_DNS_REQUEST_SECRET,
                                                      .fingerprint = hash_secret,
                                                      .lacks_secret = misses_key};
    dns->sealed_keys->secret.kind = &kind;
}

static enum hm_status start_keys(struct hm_dns *dns, struct hm_buf *)
{
    hm_shared_secret_start(&dns->sealed_keys->secret, dns->ctx);
    return HM_OK;
}

static void on_change(struct hm_dns *dns, const struct hm_change_note *note)
{
    hm_shared_secret_change(&dns->sealed_keys->secret, note);
}

static void tick_secret(struct hm_dns *dns, hm_ms now)
{
    if (hm_shared_secret_tick(&dns->sealed_keys->secret, dns->ctx, dns->complete, now)) {
        HM_DNS_CALL_SUBSYSTEMS(changed, dns,
                               &(struct hm_change_note){.kind = HM_CHANGE_RECORD,
                                                        .scope = hm_name_of(HM_DNS_SCOPE_KEYS)})
    }
}

static bool handle_request(struct hm_dns *dns, const struct hm_role_request *request)
{
    return hm_shared_secret_on_request(&dns->sealed_keys->secret, dns->ctx, request);
}

static bool on_reply(struct hm_dns *dns, uint64_t request_id, const struct hm_reply *reply)
{
    return hm_shared_secret_answered(&dns->sealed_keys->secret, dns->ctx, request_id, reply);
}

static bool on_written(struct hm_dns *dns, uint64_t write, const struct hm_reply *)
{
    return hm_shared_secret_written(&dns->sealed_keys->secret, write);
}

static hm_ms keys_deadline(const struct hm_dns *dns)
{
    return dns->sealed_keys->secret.next_check_at;
}

static void report_status(struct hm_dns *dns)
{
    struct hm_dns_walk walk = hm_dns_walk(hm_module_records(dns->ctx), HM_DNS_SCOPE_KEYS, NULL);
    if (hm_dns_walk_next(&walk, NULL) && hm_dns_walk_next(&walk, NULL)) {
        hm_module_status_field(
            dns->ctx, "dns.keys", "%s",
            dns->sealed_keys->secret.is_ready
                ? "readable"
                : "not readable: no DNS node that has the decryption key has responded");
    }
    HM_LOCAL(hm_buf, names);
    struct hm_bytes name;
    walk = hm_dns_walk(hm_module_records(dns->ctx), HM_DNS_SCOPE_KEYS, HM_DNS_KEY_KIND_TSIG);
    for (const struct hm_module_record *key; (key = hm_dns_walk_next(&walk, &name));) {
        if (hm_shared_secret_is_exposed(&dns->sealed_keys->secret, key)) {
            hm_buf_printf(&names, " %.*s", HM_TEXT(name));
        }
    }
    if (names.size) {
        hm_module_status_field(dns->ctx, "dns.keys.exposed",
                               "a revoked machine has these TSIG keys:%s", hm_buf_text(&names));
    }
    hm_shared_secret_status(&dns->sealed_keys->secret, dns->ctx);
}

static void end_keys(struct hm_dns *dns)
{
    sodium_memzero(dns->sealed_keys, sizeof *dns->sealed_keys);
}

const struct hm_dns_subsystem hm_dns_subsystem_sealed_keys = {
    .keeps = HM_DNS_STATE(sealed_keys),
    .init = init_keys,
    .start = start_keys,
    .changed = on_change,
    .requested = handle_request,
    .written = on_written,
    .answered = on_reply,
    .tick = tick_secret,
    .deadline = keys_deadline,
    .status = report_status,
    .fini = end_keys,
};
