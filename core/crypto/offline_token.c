#include "core/crypto/offline_token.h"

#include "core/service/name_list.h"

#include <string.h>

#define ROOT_SIGNS_ADMISSION "hivemind admission"

/* ---- certificates ---- */

size_t hm_token_roles_bytes(const struct hm_token_terms *terms)
{
    return HM_SUM(terms->roles, terms->roles_count, role, role->name.size + 1u);
}

static void put_certificate(const struct hm_restricted_certificate *certificate, struct hm_buf *out)
{
    if (hm_names_are_restricted(certificate->names)) {
        hm_message_encode(out, &HM_MSG(restricted_certificate, certificate->terms,
                                       certificate->names, certificate->signature));
    } else {
        hm_message_encode(out,
                          &HM_MSG(token_certificate, certificate->terms, certificate->signature));
    }
}

/* Decodes what put_certificate() writes, and nothing else, so that each certificate has one form.
 */
static bool read_certificate(struct hm_bytes bytes, struct hm_arena *arena,
                             struct hm_restricted_certificate *out)
{
    struct hm_message message;
    if (hm_message_decode_only(bytes, HM_MSG_token_certificate, arena, &message) == HM_OK) {
        *out = (struct hm_restricted_certificate){message.token_certificate.terms,
                                                  hm_bytes_of_text(HM_NAMES_ANY),
                                                  message.token_certificate.signature};
        return true;
    }
    if (hm_message_decode_only(bytes, HM_MSG_restricted_certificate, arena, &message) != HM_OK ||
        !hm_names_are_restricted(message.restricted_certificate.names)) {
        return false;
    }
    *out = message.restricted_certificate;
    return true;
}

void hm_token_issue(const struct hm_root_key *root, const struct hm_token_terms *terms,
                    struct hm_bytes names, const uint8_t seed[HM_TOKEN_SEED_BYTES],
                    struct hm_token *out)
{
    HM_LOCAL(hm_buf, bytes);
    uint8_t public_key[HM_TOKEN_PUBLIC_BYTES];
    uint8_t signature[HM_SIGNATURE_BYTES];
    struct hm_restricted_certificate certificate = {.terms = *terms, .names = names};
    *out = (struct hm_token){.certificate_size = 0};
    memcpy(out->seed, seed, sizeof out->seed);
    hm_token_public(out, public_key);
    certificate.terms.public_key = (struct hm_bytes){public_key, sizeof public_key};
    put_certificate(&certificate, &bytes);
    hm_root_key_sign(root, HM_ROOT_SIGNS_TOKEN, hm_buf_view(&bytes), signature);
    certificate.signature = (struct hm_bytes){signature, sizeof signature};
    hm_buf_clear(&bytes);
    put_certificate(&certificate, &bytes);
    HM_ASSERT(bytes.size <= sizeof out->certificate);
    memcpy(out->certificate, bytes.data, bytes.size);
    out->certificate_size = bytes.size;
}

bool hm_token_read_terms(struct hm_bytes certificate, struct hm_arena *arena,
                         struct hm_token_terms *out)
{
    struct hm_restricted_certificate read;
    if (!read_certificate(certificate, arena, &read)) {
        return false;
    }
    *out = read.terms;
    return true;
}

struct hm_bytes hm_token_read_names(struct hm_bytes certificate)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_restricted_certificate read;
    return read_certificate(certificate, &arena, &read) ? read.names
                                                        : hm_bytes_of_text(HM_NAMES_ANY);
}

bool hm_token_is_certified(const struct hm_roots *roots, struct hm_bytes certificate,
                           struct hm_bytes public_key)
{
    HM_LOCAL(hm_arena, arena);
    HM_LOCAL(hm_buf, text);
    struct hm_restricted_certificate read;
    if (certificate.size > HM_TOKEN_CERTIFICATE_BYTES ||
        !read_certificate(certificate, &arena, &read)) {
        return false;
    }
    put_certificate(&(struct hm_restricted_certificate){read.terms, read.names}, &text);
    return hm_bytes_equal(read.terms.public_key, public_key) &&
           hm_roots_verify(roots, HM_ROOT_SIGNS_TOKEN, hm_buf_view(&text), read.signature);
}

/* ---- letters ---- */

static struct hm_endorsement endorsement_for(enum hm_endorsement_kind kind,
                                             const struct hm_node_key *key)
{
    return (struct hm_endorsement){.kind = (uint8_t)kind,
                                   .key = key->id,
                                   .public_key = {key->public_key, sizeof key->public_key}};
}

static void put_signed_endorsement(const struct hm_node_key *signer,
                                   struct hm_endorsement endorsement, struct hm_buf *out)
{
    HM_LOCAL(hm_arena, arena);
    hm_endorsement_sign(signer, &endorsement, &arena);
    hm_message_encode(out, &HM_MSG(signed_endorsement, endorsement));
}

void hm_endorsement_put_token(const struct hm_token *token, const struct hm_node_key *key,
                              struct hm_buf *out)
{
    HM_LOCAL(hm_node_key, signer);
    struct hm_endorsement endorsement = endorsement_for(HM_ENDORSEMENT_JOINS, key);
    endorsement.certificate = hm_token_certificate(token);
    hm_token_sign_keys(token, signer.public_key, signer.secret);
    put_signed_endorsement(&signer, endorsement, out);
}

void hm_endorsement_put_root(const struct hm_root_key *root, const struct hm_node_key *key,
                             struct hm_buf *out)
{
    uint8_t signature[HM_SIGNATURE_BYTES];
    struct hm_endorsement endorsement = endorsement_for(HM_ENDORSEMENT_ROOT, key);
    hm_root_key_sign(root, ROOT_SIGNS_ADMISSION, endorsement.public_key, signature);
    endorsement.signature = (struct hm_bytes){signature, sizeof signature};
    hm_message_encode(out, &HM_MSG(signed_endorsement, endorsement));
}

void hm_endorsement_put_nginx(const struct hm_node_key *daemon, const struct hm_node_key *key,
                              struct hm_buf *out)
{
    put_signed_endorsement(daemon, endorsement_for(HM_ENDORSEMENT_NGINX, key), out);
}

bool hm_endorsement_is_authentic(const struct hm_endorsement *endorsement,
                                 const struct hm_roots *roots)
{
    if (endorsement->public_key.size != HM_PUBLIC_KEY_BYTES) {
        return false;
    }
    struct hm_id key = hm_key_id_of_public(endorsement->public_key.data);
    if (!hm_id_equal(&key, &endorsement->key)) {
        return false;
    }
    if (endorsement->kind == HM_ENDORSEMENT_ROOT) {
        return hm_roots_verify(roots, ROOT_SIGNS_ADMISSION, endorsement->public_key,
                               endorsement->signature);
    }
    return hm_endorsement_is_signed(endorsement) &&
           (endorsement->certificate.size == 0 ||
            hm_token_is_certified(roots, endorsement->certificate, endorsement->signer));
}
