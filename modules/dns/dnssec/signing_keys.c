/* DNSSEC: creates, renews and replaces the keys of signed zones, in the steps of
 * rollover_stages.h, which are committed. */
#include "core/role_support/clock_check.h"

#include "core/wire/node_conditions.h"
#include "dns_processor/adapter/catalog_sync.h"
#include "dns_processor/dnssec/p256.h"
#include "dns_processor/role/subsystems.h"
#include "dns_processor/settings/zone_options.h"
#include "modules/dns/dnssec/rollover_stages.h"
#include "modules/dns/dnssec/settings.h"
#include "modules/dns/keystore/sealed_keys.h"

#include <hivemind/system.h>

#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define WRITE_MS         20000u
#define OPTION_BYTES_MAX 64u
/* Interval between checks for due key steps; bounded, because the system clock may be changed
 * meanwhile. */
#define CHECK_INTERVAL_MS 5000u
#define CLOCK_MS          100u /* interval between checks during a clock comparison */

struct hm_dns_signing_keys {
    struct hm_dnssec_signer *signers; /* one signer per configured zone */
    size_t signer_count;
    uint64_t write;                /* the pending write of a zone's state; 0: none */
    struct hm_dnssec_state writes; /* the state that is being written */
    struct hm_buf new_key;         /* log fields for the key being committed, if any */
    uint64_t token;                /* token of the request that caused the write; 0: none */
    hm_ms next_check_at;    /* next time to check for due steps; HM_NEVER: no zone is signed */
    hm_ms request_deadline; /* deadline of the waiting command; 0 if none */
};

/* Returns the local Unix time, without checking for clock skew. */
static uint32_t local_seconds(void)
{
    return (uint32_t)(hm_wall_ms() / 1000);
}

/* ---- keys ---- */

static struct hm_bytes public_of(const struct hm_dnssec_key *key)
{
    return (struct hm_bytes){key->dnskey + HM_DNSSEC_PUBLIC_AT,
                             key->dnskey_size - HM_DNSSEC_PUBLIC_AT};
}

/* Makes the name "ZONE KEY" under which the secret of a key is stored; KEY is the public key in
 * hexadecimal. */
static struct hm_bytes name_key(struct hm_arena *arena, const char *zone, struct hm_bytes key)
{
    char hex[2 * HM_DNSSEC_PUBLIC_BYTES_MAX + 1];
    sodium_bin2hex(hex, sizeof hex, key.data, key.size);
    return hm_dns_zone_key(arena, zone, hm_bytes_of_text(hex));
}

/* Reads a key with its secret. Returns false if this node cannot decrypt it (yet). */
static bool read_key(const struct hm_dns *dns, const char *zone, struct hm_bytes public_key,
                     struct hm_dnssec_key *out)
{
    HM_LOCAL(hm_arena, arena);
    uint8_t secret[HM_DNS_KEY_BYTES_MAX];
    const struct hm_module_record *record =
        hm_dns_keys_find(dns, HM_DNS_KEY_KIND_DNSSEC, name_key(&arena, zone, public_key));
    size_t size = dns->sealed_keys && record ? hm_dns_keys_open(dns, record, secret) : 0;
    bool found = hm_dnssec_key_import((struct hm_bytes){secret, size}, out) &&
                 hm_bytes_equal(public_of(out), public_key);
    hm_wipe(secret, sizeof secret);
    return found;
}

/* ---- the committed state of a zone ---- */

static bool is_wanted(const struct hm_dns *dns, const char *zone)
{
    return hm_dns_zone_option(hm_module_records(dns->ctx), zone, HM_DNS_OPTION_DNSSEC, NULL);
}

/* The setting `dnssec` of a zone. */
struct key_policy {
    enum hm_dnssec_algorithm algorithm; /* the configured algorithm; 0 if unknown to this release */
    uint32_t days; /* maximum age of a key; 0: it is replaced by command only */
    bool compact;  /* compact denial (RFC 9824) */
};

static struct key_policy find_key_policy(const struct hm_dns *dns, const char *zone)
{
    struct hm_bytes value = {0};
    char text[OPTION_BYTES_MAX] = "";
    char *rest;
    (void)hm_dns_zone_option(hm_module_records(dns->ctx), zone, HM_DNS_OPTION_DNSSEC, &value);
    (void)hm_text_copy(value, text, sizeof text);
    const char *algorithm = strtok_r(text, " ", &rest);
    struct key_policy key_policy = {
        .algorithm = algorithm ? hm_dnssec_algorithm_find(hm_bytes_of_text(algorithm)) : 0};
    for (const char *word = strtok_r(NULL, " ", &rest); word; word = strtok_r(NULL, " ", &rest)) {
        key_policy.compact = key_policy.compact || strcmp(word, "compact") == 0;
        if (key_policy.days == 0) {
            key_policy.days = (uint32_t)strtoul(word, NULL, 10);
        }
    }
    return key_policy;
}

static bool lacks_library(enum hm_dnssec_algorithm algorithm)
{
    return algorithm == HM_DNSSEC_ECDSAP256SHA256 && !hm_p256_is_available();
}

/* Reads the state of a zone's keys. Returns HM_NOT_FOUND if there are no keys yet, or
 * HM_BAD_BYTES if the state is unreadable, for example because a later release wrote it. */
static enum hm_status find_state(const struct hm_dns *dns, const char *zone,
                                 struct hm_dnssec_state *out)
{
    struct hm_bytes value;
    if (!hm_dns_zone_option(hm_module_records(dns->ctx), zone, HM_DNS_OPTION_SIGNING, &value)) {
        return HM_NOT_FOUND;
    }
    return hm_dnssec_state_read(value, out) ? HM_OK : HM_BAD_BYTES;
}

/* Builds the signer of a zone. Returns false if this node lacks the required keys. A node that
 * was offline while the secret was rotated may lack the new key. It then signs with the old key,
 * which resolvers accept until the parent zone has the new DS record. */
static bool read_signer(const struct hm_dns *dns, const char *zone,
                        const struct hm_dnssec_state *state, struct hm_dnssec_signer *out)
{
    *out = (struct hm_dnssec_signer){
        .key_count = state->key_count,
        .active = hm_dnssec_active(state),
        .parent = hm_dnssec_active(state),
        .time = state->time,
        .compact = find_key_policy(dns, zone).compact,
    };
    if (state->key_count > 1 &&
        !read_key(dns, zone, hm_dnssec_state_key(state, 1), &out->keys[1])) {
        hm_dnssec_key_from_public(state->algorithm, state->keys[1], &out->keys[1]);
        out->lacks_second_key = true;
        out->active = 0;
    }
    return read_key(dns, zone, hm_dnssec_state_key(state, 0), &out->keys[0]) &&
           !(out->lacks_second_key && state->stage == HM_DNSSEC_RETIRING);
}

static void wipe_signers(struct hm_dns_signing_keys *signing)
{
    if (signing->signers) {
        hm_wipe(signing->signers, signing->signer_count * sizeof *signing->signers);
    }
    hm_free(signing->signers);
    signing->signers = NULL;
}

/* Sets the signers in the configs of this node's zones. They are valid until the next call. A
 * zone whose keys this node cannot read yet becomes pending, because resolvers would reject
 * unsigned answers as bogus. */
static void configure_signers(struct hm_dns *dns, struct hm_dns_zone_config *configs)
{
    struct hm_dns_signing_keys *signing = dns->signing_keys;
    wipe_signers(signing);
    signing->signer_count = dns->zones.count;
    signing->next_check_at = HM_NEVER;
    signing->signers = hm_alloc(dns->zones.count, sizeof *signing->signers);
    for (size_t i = 0; i < dns->zones.count; i++) {
        struct hm_dnssec_state state;
        const char *zone = dns->zones.items[i].name;
        if (!is_wanted(dns, zone)) {
            continue;
        }
        signing->next_check_at = 0;
        enum hm_status status = find_state(dns, zone, &state);
        if (status == HM_OK && read_signer(dns, zone, &state, &signing->signers[i])) {
            configs[i].signer = &signing->signers[i];
        } else if (status != HM_NOT_FOUND) {
            signing->signers[i].key_count = 0;
            configs[i].pending = true;
        }
    }
}

static void add_ds_keys(const struct hm_dns *dns, struct hm_dns_zone_config *configs, size_t count,
                        struct hm_arena *arena)
{
    for (size_t i = 0; i < count; i++) {
        const char *zone = configs[i].owner ? configs[i].owner : configs[i].name;
        struct hm_dnssec_state state;
        struct hm_dnssec_key key;
        if (!configs[i].is_secondary && is_wanted(dns, zone) &&
            find_state(dns, zone, &state) == HM_OK) {
            hm_dnssec_key_from_public(state.algorithm, state.keys[hm_dnssec_active(&state)], &key);
            configs[i].key = hm_arena_copy(arena, hm_dnssec_key_rdata(&key));
        }
    }
}

static bool find_signer(const struct hm_dns *dns, const char *zone,
                        const struct hm_dnssec_signer **out)
{
    struct hm_dnssec_state state;
    const struct hm_dns_configured_zone *configured =
        hm_dns_zones_find(&dns->zones, hm_bytes_of_text(zone));
    const struct hm_dnssec_signer *signer =
        configured ? &dns->signing_keys->signers[configured - dns->zones.items] : NULL;
    *out = signer && signer->key_count ? signer : NULL;
    return *out || !is_wanted(dns, zone) || find_state(dns, zone, &state) == HM_NOT_FOUND;
}

/* ---- steps ---- */

/* Writes the state of a zone, or removes it if `state` is NULL, on condition that it has not
 * changed meanwhile. Also stores the secret of a new key. Secrets that are not needed any more are
 * removed later. */
static void write_state(struct hm_dns *dns, const char *zone, const struct hm_dnssec_state *state,
                        const struct hm_dnssec_key *key, struct hm_bytes secret)
{
    HM_LOCAL(hm_arena, arena);
    HM_LOCAL(hm_buf, value);
    struct hm_bytes name = hm_dns_zone_key(&arena, zone, hm_bytes_of_text(HM_DNS_OPTION_SIGNING));
    struct hm_module_write write = hm_dns_write_new(&arena, 3);
    if (state) {
        hm_dnssec_state_write(state, &value);
        dns->signing_keys->writes = *state;
    }
    hm_dns_write_if_same(&write, hm_module_records(dns->ctx), HM_DNS_SCOPE_OPTIONS, name);
    hm_dns_write_change(&write, HM_DNS_SCOPE_OPTIONS, name, state != NULL, hm_buf_view(&value));
    if (key) {
        hm_dns_keys_change(dns, HM_DNS_KEY_KIND_DNSSEC, name_key(&arena, zone, public_of(key)),
                           secret, &arena, &write);
    }
    hm_ms until = dns->signing_keys->request_deadline ? dns->signing_keys->request_deadline
                                                      : hm_module_now(dns->ctx) + WRITE_MS;
    dns->signing_keys->write = hm_module_write(dns->ctx, &write, until);
    if (key) { /* logged once the write is committed */
        hm_buf_clear(&dns->signing_keys->new_key);
        hm_buf_printf(&dns->signing_keys->new_key, "zone=%s key=%u", zone, key->tag);
    }
}

/* Returns true if the state of a zone has this key, "ZONE KEY". */
static bool is_used(const struct hm_dns *dns, struct hm_bytes name)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_dnssec_state state;
    const char *zone = hm_dns_copy_text(&arena, hm_dns_key_zone(name));
    enum hm_status status = find_state(dns, zone, &state);
    bool used = status == HM_BAD_BYTES;
    for (uint32_t i = 0; status == HM_OK && i < state.key_count; i++) {
        used = used || hm_bytes_equal(name, name_key(&arena, zone, hm_dnssec_state_key(&state, i)));
    }
    return used;
}

/* Removes the secrets of replaced keys and of deleted zones. */
static void remove_unused(struct hm_dns *dns)
{
    struct hm_dns_walk walk =
        hm_dns_walk(hm_module_records(dns->ctx), HM_DNS_SCOPE_KEYS, HM_DNS_KEY_KIND_DNSSEC);
    for (struct hm_bytes name; hm_dns_walk_next(&walk, &name);) {
        if (!is_used(dns, name)) {
            HM_LOCAL(hm_arena, arena);
            struct hm_module_write write = hm_dns_write_new(&arena, 2);
            hm_dns_keys_change(dns, HM_DNS_KEY_KIND_DNSSEC, name, (struct hm_bytes){0}, &arena,
                               &write);
            dns->signing_keys->write =
                hm_module_write(dns->ctx, &write, hm_module_now(dns->ctx) + WRITE_MS);
            return;
        }
    }
}

/* Creates the first key of a zone, or starts a rollover if there is a state. Returns false if a
 * rollover is in progress, or this machine cannot create such a key. */
static bool add_key(struct hm_dns *dns, const char *zone, const struct hm_dnssec_state *before)
{
    uint8_t secret[HM_DNSSEC_SECRET_BYTES_MAX];
    struct hm_dnssec_key key;
    enum hm_dnssec_algorithm algorithm =
        before ? before->algorithm : find_key_policy(dns, zone).algorithm;
    struct hm_bytes made = {secret, algorithm ? hm_dnssec_secret_make(algorithm, secret) : 0};
    if (!hm_dnssec_key_read(made, &key)) {
        return false;
    }
    const uint8_t *public_key = public_of(&key).data;
    struct hm_dnssec_state state =
        before ? *before : hm_dnssec_state_new(algorithm, public_key, local_seconds());
    bool adds = !before || hm_dnssec_begin(&state, public_key, local_seconds());
    if (adds) {
        write_state(dns, zone, &state, &key, made);
    }
    hm_wipe(secret, sizeof secret);
    hm_wipe(&key, sizeof key);
    return adds;
}

/* Returns true if the parent zone is signed by this cluster, which then adds the DS record
 * itself. */
static bool has_local_parent(const struct hm_dns *dns, const char *zone)
{
    bool found = false;
    for (const char *above = strchr(zone, '.'); above && !found; above = strchr(above + 1, '.')) {
        found = is_wanted(dns, above + 1);
    }
    return found;
}

/* Returns true if the key has reached its maximum age. */
static bool is_old(const struct hm_dns *dns, const char *zone, const struct hm_dnssec_state *state,
                   uint32_t now)
{
    uint32_t max_age_days = find_key_policy(dns, zone).days;
    return max_age_days > 0 && state->stage == HM_DNSSEC_STEADY && now > state->since &&
           (now - state->since) / HM_DNSSEC_DAY_S >= max_age_days;
}

/* Returns true if a revoked node has the latest key. A second key without a stored secret is
 * treated as exposed, because only a compromised node would write that state. */
static bool is_exposed(const struct hm_dns *dns, const char *zone,
                       const struct hm_dnssec_state *state)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_bytes name = name_key(&arena, zone, hm_dnssec_state_key(state, state->key_count - 1));
    const struct hm_module_record *record = hm_dns_keys_find(dns, HM_DNS_KEY_KIND_DNSSEC, name);
    const struct hm_module_record oldest = {.index = 0};
    return hm_dns_keys_replaces(dns, !record && state->key_count > 1 ? &oldest : record);
}

/* Returns true if a revoked node may have written the state of the zone's keys. */
static bool is_state_exposed(const struct hm_dns *dns, const char *zone)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_bytes key = hm_dns_zone_key(&arena, zone, hm_bytes_of_text(HM_DNS_OPTION_SIGNING));
    return hm_dns_keys_replaces(
        dns, hm_dns_record_find(hm_module_records(dns->ctx), HM_DNS_SCOPE_OPTIONS, key));
}

/* Advances the signing time, or the stage of a rollover. */
static void advance_signing(const struct hm_dns *dns, const char *zone,
                            struct hm_dnssec_state *state, uint32_t now)
{
    bool waited = state->stage == HM_DNSSEC_PENDING;
    hm_dnssec_advance(state, now);
    if (state->stage == HM_DNSSEC_PENDING && !waited && !has_local_parent(dns, zone)) {
        hm_module_log(dns->ctx, HM_LOG_WARN, "new DS record required",
                      "zone=%s reason=\"the zone has a new key; run `hivemind dns rollover %s` to "
                      "print the DS record for the parent zone\"",
                      zone, zone);
    }
}

/* Renews the signatures of a zone that this node signs with an old key, while no node with the
 * latest secret responds. The rollover does not advance, because no node could sign with the new
 * key. */
static void renew_without_secret(struct hm_dns *dns, const char *zone,
                                 struct hm_dnssec_state *state, uint32_t now)
{
    const struct hm_dnssec_signer *signer;
    if (hm_dns_keys_lost(dns) && find_signer(dns, zone, &signer) && signer &&
        hm_dnssec_renew(state, now)) {
        write_state(dns, zone, state, NULL, (struct hm_bytes){0});
    }
}

/* Commits the step that is due for a zone. Renewing signatures takes precedence over a rollover,
 * because the node may have been offline for a long time. */
static void write_due(struct hm_dns *dns, const char *zone)
{
    struct hm_dnssec_state state;
    uint32_t now = local_seconds();
    enum hm_status status = find_state(dns, zone, &state);
    bool known = status == HM_OK;
    bool advances = known && hm_dnssec_is_due(&state, now);
    bool confirms = known && state.stage == HM_DNSSEC_PENDING && has_local_parent(dns, zone);
    /* An exposed second key that does not sign yet is dropped; a later stage has to end first. */
    bool replaces = known && state.stage <= HM_DNSSEC_PUBLISHED && is_exposed(dns, zone, &state);
    bool needs_first_key =
        status == HM_NOT_FOUND || (status == HM_BAD_BYTES && is_state_exposed(dns, zone));
    bool starts_rollover = known && !advances && (is_old(dns, zone, &state, now) || replaces);
    bool adds = needs_first_key || starts_rollover;
    if (!is_wanted(dns, zone) || !(advances || confirms || adds)) {
        return;
    }
    if (!hm_dns_keys_ready(dns)) {
        if (known) {
            renew_without_secret(dns, zone, &state, now);
        }
        return;
    }
    if (adds) {
        state.stage = HM_DNSSEC_STEADY;
        (void)add_key(dns, zone, known ? &state : NULL);
        return;
    }
    if (advances) {
        advance_signing(dns, zone, &state, now);
    }
    if (confirms) {
        (void)!hm_dnssec_confirm(&state, now);
    }
    write_state(dns, zone, &state, NULL, (struct hm_bytes){0});
}

/* Commits the steps that are due, unless this node's clock is skewed: the committed times apply
 * to all DNS nodes. */
static void write_what_is_due(struct hm_dns *dns, hm_ms now)
{
    bool agrees = hm_clock_compare(&dns->clock, dns->ctx) == HM_CLOCK_AGREES;
    dns->signing_keys->next_check_at = now + (dns->clock.request_id ? CLOCK_MS : CHECK_INTERVAL_MS);
    for (size_t i = 0; i < dns->zones.count && agrees && !dns->signing_keys->write; i++) {
        write_due(dns, dns->zones.items[i].name);
    }
    if (!dns->signing_keys->write) {
        remove_unused(dns);
    }
}

static hm_ms signing_deadline(const struct hm_dns *dns)
{
    return !dns->complete || dns->signing_keys->write ? HM_NEVER : dns->signing_keys->next_check_at;
}

/* Replies with the state of a zone's keys. */
static void reply_with_state(struct hm_dns *dns, uint64_t token,
                             const struct hm_dnssec_state *state, const struct hm_reply *reply)
{
    HM_LOCAL(hm_buf, body);
    struct hm_reply full_reply = *reply;
    hm_dnssec_state_write(state, &body);
    full_reply.body = hm_buf_view(&body);
    hm_module_reply(dns->ctx, token, &full_reply);
}

static bool on_written(struct hm_dns *dns, uint64_t write, const struct hm_reply *answer)
{
    struct hm_dns_signing_keys *signing = dns->signing_keys;
    if (write != signing->write) {
        return false;
    }
    signing->write = 0;
    /* The write fails if another node commits a key first. */
    if (signing->new_key.size && answer->status == HM_OK) {
        hm_module_log(dns->ctx, HM_LOG_INFO, "zone key created", "%.*s", HM_TEXT(signing->new_key));
    }
    hm_buf_clear(&signing->new_key);
    /* The record of the last step may not have arrived yet. */
    signing->next_check_at = hm_module_now(dns->ctx) + HM_DNS_WRITE_AGAIN_MS;
    if (signing->token) {
        struct hm_reply reported = *answer;
        if (answer->status == HM_NO_QUORUM) {
            reported.reason = hm_bytes_of_text(
                "cannot confirm that the change was committed: the control plane timed out or has "
                "no quorum; check the result later with `hivemind dns rollover`");
        }
        reply_with_state(dns, signing->token, &signing->writes, &reported);
        signing->token = 0;
    } else if (answer->status != HM_OK && answer->status != HM_CONFLICT) {
        hm_module_log(dns->ctx, HM_LOG_WARN, "signatures not renewed", "status=%s reason=\"%.*s\"",
                      hm_status_name(answer->status), HM_TEXT(answer->reason));
    }
    return true;
}

static void on_change(struct hm_dns *dns, const struct hm_change_note *note)
{
    if (note->kind != HM_CHANGE_RECORD) {
        return;
    }
    struct hm_bytes tail = hm_dns_key_tail(note->key);
    bool is_option =
        hm_name_is(&note->scope, HM_DNS_SCOPE_OPTIONS) &&
        (hm_text_is(tail, HM_DNS_OPTION_DNSSEC) || hm_text_is(tail, HM_DNS_OPTION_SIGNING));
    if (is_option || (hm_name_is(&note->scope, HM_DNS_SCOPE_KEYS) &&
                      dns->signing_keys->next_check_at != HM_NEVER)) {
        hm_dns_catalog_sync_zones(dns, true);
    }
}

/* ---- requests ---- */

/* Validates a request to start over with new keys. Resolvers with the old DS record would then
 * reject all answers, so this is allowed only for lost keys and for a change of algorithm.
 * Returns NULL if the request is allowed, or else an error message. */
static const char *find_lost_key(struct hm_dns *dns, const char *zone,
                                 const struct hm_dnssec_state *state)
{
    struct hm_dnssec_signer signer;
    if (find_key_policy(dns, zone).algorithm != state->algorithm) {
        return NULL;
    }
    bool readable = read_signer(dns, zone, state, &signer) && !signer.lacks_second_key;
    hm_wipe(&signer, sizeof signer);
    if (readable) {
        return "the zone's key is not lost: this DNS node can read it. To replace the key, run "
               "`hivemind dns rollover` without --lost";
    }
    bool lost =
        !lacks_library(state->algorithm) && (hm_dns_keys_ready(dns) || hm_dns_keys_lost(dns));
    return lost ? NULL
                : "this DNS node cannot determine yet whether the key is lost. Try again in a few "
                  "seconds, and check `hivemind status` on that node";
}

/* Discards only the second key if only that key is lost and its DS record was not requested yet,
 * so that the zone stays valid. A node without the latest secret also keeps the first key,
 * because another node may still be able to read it. Otherwise discards all keys, and the reply
 * contains the previous state. */
static void forget_lost_keys(struct hm_dns *dns, const char *zone, struct hm_dnssec_state *state)
{
    struct hm_dnssec_signer signer; /* read separately: this node may not serve the zone */
    bool keeps_first = state->stage == HM_DNSSEC_PUBLISHED &&
                       find_key_policy(dns, zone).algorithm == state->algorithm &&
                       (read_signer(dns, zone, state, &signer) || hm_dns_keys_lost(dns));
    hm_wipe(&signer, sizeof signer);
    dns->signing_keys->writes = *state;
    state->stage = HM_DNSSEC_STEADY;
    state->key_count = 1;
    write_state(dns, zone, keeps_first ? state : NULL, NULL, (struct hm_bytes){0});
}

/* Imports a signing key from another server. Returns NULL on success, or else an error message. */
static const char *import_key(struct hm_dns *dns, const char *zone, struct hm_bytes secret,
                              const struct hm_dnssec_state *before)
{
    struct hm_dnssec_key key;
    if (!hm_dnssec_key_import(secret, &key)) {
        return "cannot import the key: the private and public keys do not match, or this DNS node "
               "lacks GnuTLS (Debian package libgnutls30)";
    }
    enum hm_dnssec_algorithm algorithm = (enum hm_dnssec_algorithm)key.dnskey[3];
    const char *refused = NULL;
    if (algorithm != find_key_policy(dns, zone).algorithm) {
        refused =
            "the key's algorithm does not match the zone's settings: set `dnssec: {algorithm: "
            "ecdsap256sha256}` for algorithm 13, or `dnssec: {}` for algorithm 15";
    } else if (before->stage != HM_DNSSEC_STEADY) {
        refused = "a key rollover is already in progress";
    } else {
        struct hm_dnssec_state state =
            hm_dnssec_state_new(algorithm, public_of(&key).data, local_seconds());
        write_state(dns, zone, &state, &key, secret);
    }
    hm_wipe(&key, sizeof key);
    return refused;
}

/* Starts a requested step. Returns NULL on success, or else an error message. */
static const char *start_step(struct hm_dns *dns, const char *zone,
                              const struct hm_dnssec_import *requested,
                              struct hm_dnssec_state *state)
{
    unsigned action = requested->request.action;
    if (dns->signing_keys->write) {
        return "another key change is in progress: try again";
    }
    if (action == HM_DNSSEC_RESTART) {
        const char *found = find_lost_key(dns, zone, state);
        if (found) {
            return found;
        }
        forget_lost_keys(dns, zone, state);
        return NULL;
    }
    if (!hm_dns_keys_ready(dns) ||
        (action != HM_DNSSEC_IMPORT && lacks_library(state->algorithm))) {
        return "this DNS node cannot read the keys. Run `hivemind status` on that node for the "
               "reason";
    }
    if (action == HM_DNSSEC_ROLL && find_key_policy(dns, zone).algorithm != state->algorithm) {
        return "the configured algorithm differs from the algorithm of the zone's key, and "
               "changing it requires an unsigned period. Remove the DS record from the parent "
               "zone, wait two days, then run this command with --lost";
    }
    if (hm_clock_compare(&dns->clock, dns->ctx) != HM_CLOCK_AGREES) {
        return dns->clock.request_id
                   ? "this DNS node is still comparing its clock with other nodes: try "
                     "again in a few seconds"
                   : "this DNS node's clock differs from the clocks of other nodes. "
                     "Correct the clock, or run this command on another DNS node";
    }
    if (action == HM_DNSSEC_IMPORT) {
        return import_key(dns, zone, requested->secret, state);
    }
    if (action == HM_DNSSEC_ROLL) {
        return add_key(dns, zone, state) ? NULL : "a key rollover is already in progress";
    }
    if (!hm_dnssec_confirm(state, local_seconds())) {
        return "the zone is not waiting for a new DS record";
    }
    write_state(dns, zone, state, NULL, (struct hm_bytes){0});
    return NULL;
}

/* Returns the reason why this state's DS record must not be published, or "" if it is safe. */
static const char *explain_lost_key(const struct hm_dns *dns, const char *zone,
                                    const struct hm_dnssec_state *state)
{
    struct hm_dnssec_signer signer;
    bool is_lost = state->stage == HM_DNSSEC_PENDING && hm_dns_keys_lost(dns) &&
                   (!read_signer(dns, zone, state, &signer) || signer.lacks_second_key);
    hm_wipe(&signer, sizeof signer);
    return is_lost ? "no responding DNS server can read the zone's new key, so publishing its DS "
                     "record would break DNSSEC validation. Run `hivemind doctor` on a DNS server "
                     "for instructions"
                   : "";
}

static void answer_request(struct hm_dns *dns, const struct hm_role_request *request,
                           const char *zone, const struct hm_dnssec_import *requested,
                           struct hm_dnssec_state *state)
{
    if (requested->request.action == HM_DNSSEC_REPORT) {
        reply_with_state(
            dns, request->token, state,
            &(struct hm_reply){.reason = hm_bytes_of_text(explain_lost_key(dns, zone, state))});
        return;
    }
    if (!hm_module_authorize_command(dns->ctx, request)) {
        return;
    }
    dns->signing_keys->request_deadline = hm_dns_reply_until(dns, request, 0);
    const char *refused = start_step(dns, zone, requested, state);
    dns->signing_keys->request_deadline = 0;
    if (refused) {
        hm_dns_reply(dns, request->token, HM_CONFLICT, "%s", refused);
    } else { /* the reply is sent after the commit */
        dns->signing_keys->token = request->token;
    }
}

/* Finds the key state that a request refers to. Returns NULL on success, or else an error
 * message. */
static const char *find_requested(const struct hm_dns *dns, const char *zone, const char *reverse,
                                  struct hm_dnssec_state *state)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_dns_zone_settings settings;
    const struct hm_module_record *record =
        hm_dns_record_find(hm_module_records(dns->ctx), HM_DNS_SCOPE_ZONES, hm_bytes_of_text(zone));
    bool known =
        record && hm_dns_zone_settings_decode(zone, record->value, &arena, &settings) == HM_OK;
    struct hm_dns_name apex;
    const char *why = NULL;
    if (!known) {
        why = "zone does not exist. Run `hivemind dns zones` to list the zones";
    } else if (!is_wanted(dns, zone)) {
        why = "the zone is not signed. Add `dnssec: {}` to its settings on a DNS node, and reload "
              "that node";
    } else if (reverse[0] && (hm_dns_name_parse(reverse, &apex) != HM_OK ||
                              !hm_dns_zone_has_reverse(&settings.settings, &apex))) {
        why = "REVERSE is not one of the zone's reverse zones. Check the zone's `reverse` setting";
    } else if (find_state(dns, zone, state) != HM_OK) {
        why = "the zone has no key yet. Try again in a few seconds, or run `hivemind status` on a "
              "DNS node for details";
    }
    return why;
}

static bool handle_request(struct hm_dns *dns, const struct hm_role_request *request)
{
    struct hm_dnssec_import requested = {0};
    struct hm_dnssec_state state;
    HM_LOCAL(hm_arena, arena);
    if (request->number != HM_DNSSEC_REQUEST || !dns->complete) {
        return false;
    }
    if (!(hm_dnssec_request_read(request->body, NULL, &requested.request) ||
          hm_dnssec_import_read(request->body, NULL, &requested)) ||
        requested.request.action >= HM_DNSSEC_ACTION_COUNT) {
        hm_dns_reply(dns, request->token, HM_BAD_BYTES, "malformed zone request");
        return true;
    }
    const char *zone = hm_dns_copy_text(&arena, requested.request.zone);
    const char *missing =
        find_requested(dns, zone, hm_dns_copy_text(&arena, requested.request.reverse), &state);
    if (missing) {
        hm_dns_reply(dns, request->token, HM_NOT_FOUND, "%s", missing);
    } else {
        answer_request(dns, request, zone, &requested, &state);
    }
    return true;
}

/* ---- role hooks ---- */

/* Reports a zone whose signatures are not valid yet or have expired. `hivemind doctor` reads
 * this. */
static void report_period(struct hm_dns *dns, const char *zone, uint32_t time)
{
    char key[HM_DNS_NAME_TEXT_BYTES + sizeof "dns.signatures."];
    enum hm_dnssec_period period = hm_dnssec_period(time, local_seconds());
    snprintf(key, sizeof key, "dns.signatures.%s", zone);
    if (period != HM_DNSSEC_VALID) {
        hm_module_status_field(
            dns->ctx, key,
            "%s according to this machine's clock, so validating resolvers return SERVFAIL",
            period == HM_DNSSEC_NOT_YET_VALID ? "are not valid yet" : "have expired");
    }
}

/* Reports the DS record of the zone's key `i` as a status field. `hivemind doctor` compares it
 * with the parent zone. */
static void report_ds(struct hm_dns *dns, const char *kind, const char *zone,
                      const struct hm_dnssec_state *state, uint32_t i)
{
    char fact[HM_DNS_NAME_TEXT_BYTES + sizeof "dns.ds-before."];
    char text[HM_DNSSEC_DS_TEXT_BYTES];
    uint8_t ds[HM_DNSSEC_DS_BYTES];
    struct hm_dnssec_key key;
    struct hm_dns_name name;
    if (hm_dns_name_parse(zone, &name) == HM_OK) {
        hm_dnssec_key_from_public(state->algorithm, state->keys[i], &key);
        hm_dnssec_key_ds(&key, &name, ds);
        snprintf(fact, sizeof fact, "dns.%s.%s", kind, zone);
        hm_module_status_field(dns->ctx, fact, "%s", hm_dnssec_ds_print(ds, text));
    }
}

/* Reports the DS record that the parent zone should have, and the previous one during a
 * rollover. */
static void report_records(struct hm_dns *dns, const char *zone,
                           const struct hm_dnssec_state *state)
{
    uint32_t active = hm_dnssec_active(state);
    report_ds(dns, "ds", zone, state, active);
    if (active == 0) {
        return;
    }
    report_ds(dns, "ds-before", zone, state, active - 1);
    if (state->stage == HM_DNSSEC_RETIRING) {
        char key[HM_DNS_NAME_TEXT_BYTES + sizeof HM_KEY_REMOVAL_FIELD_PREFIX];
        uint64_t end_s = (uint64_t)state->since + HM_DNSSEC_RETIRE_S;
        snprintf(key, sizeof key, HM_KEY_REMOVAL_FIELD_PREFIX "%s", zone);
        hm_module_status_field(dns->ctx, key, "%s", HM_TIME_TEXT(end_s * 1000));
    }
}

static void report_status_fields(struct hm_dns *dns)
{
    hm_clock_status_field(&dns->clock, dns->ctx, "dns.clock",
                          "this node does not renew signatures");
    for (size_t i = 0; i < dns->zones.count && dns->complete; i++) {
        const char *zone = dns->zones.items[i].name;
        const struct hm_dnssec_signer *signer = NULL;
        char key[HM_DNS_NAME_TEXT_BYTES + sizeof "failing zone "];
        struct hm_dnssec_state state;
        if (!is_wanted(dns, zone)) {
            continue;
        }
        bool known = find_state(dns, zone, &state) == HM_OK;
        if (known && state.stage >= HM_DNSSEC_PENDING && is_exposed(dns, zone, &state) &&
            !hm_dns_keys_lost(dns)) {
            snprintf(key, sizeof key, "failing key %s", zone);
            hm_module_status_field(
                dns->ctx, key,
                "a revoked machine also has the new key, which needs a second rollover after "
                "the current rollover is complete; hivemind dns rollover %s",
                zone);
        }
        if (hm_dns_keys_lost(dns) && find_signer(dns, zone, &signer) &&
            (!known || (state.stage == HM_DNSSEC_STEADY && is_exposed(dns, zone, &state)))) {
            snprintf(key, sizeof key, "failing key %s", zone);
            hm_module_status_field(
                dns->ctx, key,
                "cannot generate a new key, because no DNS server that has the "
                "encryption key is responding; hivemind members  # start such a server. "
                "If all are lost, see: hivemind help keys");
        }
        snprintf(key, sizeof key, "dns.signed.%s", zone);
        enum hm_dnssec_algorithm wanted = find_key_policy(dns, zone).algorithm;
        if (lacks_library(known ? state.algorithm : wanted)) {
            hm_module_status_field(
                dns->ctx, key,
                "no: the key requires " HM_P256_LIBRARY
                ". Install it (Debian package libgnutls30) and restart this node");
        } else if (!find_signer(dns, zone, &signer) && hm_dns_keys_are_being_fetched(dns)) {
            hm_module_status_field(
                dns->ctx, key, "not yet: requesting the decryption key from the other DNS servers");
        } else if (!find_signer(dns, zone, &signer)) {
            hm_module_status_field(
                dns->ctx, key, "no: this node cannot read the zone's keys and returns SERVFAIL");
            snprintf(key, sizeof key, "failing zone %s", zone);
            hm_module_status_field(
                dns->ctx, key,
                "this node cannot read the zone's keys and returns SERVFAIL; hivemind members  # "
                "start a DNS server that had the keys, or copy its dns-keys file to this node's "
                "data directory and restart. If the keys are lost: hivemind dns rollover %s --lost",
                zone);
        } else if (!signer) {
            hm_module_status_field(dns->ctx, key, "not yet: generating a key");
        } else if (signer->lacks_second_key) {
            hm_module_status_field(
                dns->ctx, key,
                "with the old key %u only, because this node cannot read the new key. Start a DNS "
                "server that can read it before you publish the new DS record",
                signer->keys[0].tag);
            snprintf(key, sizeof key, "failing key %s", zone);
            if (hm_dns_keys_lost(dns)) {
                hm_module_status_field(
                    dns->ctx, key,
                    "the key rollover is stalled, because no responding DNS server can "
                    "read the new key; hivemind members  # start a server that can. If "
                    "all are lost: hivemind dns rollover %s --lost",
                    zone);
            }
        } else if (known && state.algorithm != wanted) {
            hm_module_status_field(
                dns->ctx, key,
                "with key %u, whose algorithm differs from the settings: run `hivemind "
                "dns rollover %s` for instructions",
                signer->keys[signer->active].tag, zone);
        } else if (known && state.stage == HM_DNSSEC_PENDING) {
            hm_module_status_field(
                dns->ctx, key,
                "with key %u, whose DS record must be added to the parent zone: run "
                "`hivemind dns rollover %s`",
                signer->keys[signer->active].tag, zone);
        } else {
            hm_module_status_field(dns->ctx, key, "with key %u", signer->keys[signer->active].tag);
        }
        if (signer) {
            report_period(dns, zone, signer->time);
        }
        if (signer && known) {
            report_records(dns, zone, &state);
        }
    }
}

static void end_signing(struct hm_dns *dns)
{
    wipe_signers(dns->signing_keys);
    hm_buf_fini(&dns->signing_keys->new_key);
}

const struct hm_dns_subsystem hm_dns_subsystem_signing_keys = {
    .keeps = HM_DNS_STATE(signing_keys),
    .configure = hm_dns_dnssec_warn_of_expiry,
    .changed = on_change,
    .requested = handle_request,
    .written = on_written,
    .tick = write_what_is_due,
    .deadline = signing_deadline,
    .configure_zones = configure_signers,
    .add_ds_keys = add_ds_keys,
    .find_signer = find_signer,
    .status = report_status_fields,
    .fini = end_signing,
};
