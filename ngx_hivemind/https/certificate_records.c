#include "ngx_hivemind/https/certificate_records.h"

#include "core/wire/feature.h"
#include "ngx_hivemind/https/certificate_orders.h"
#include "ngx_hivemind/https/issuer_record.h"
#include "ngx_hivemind/https/private_ca.h"
#include "ngx_hivemind/https/private_ca_requests.h"
#include "ngx_hivemind/https/private_orders.h"
#include "ngx_hivemind/protocol/requests.h"
#include "ngx_hivemind/routing/load_balancer.h"

#include <hivemind/records.h>
#include <hivemind/sites.h>
#include <hivemind/system.h>

#include <sodium.h>

#include <ctype.h>
#include <stdlib.h>
#include <string.h>

#define SCOPE             HM_HTTPS_SCOPE
#define REMOTE_CHALLENGES HM_HTTPS_FEDERATION_ROLE HM_CHALLENGES_SCOPE_SUFFIX
#define WRITE_MS          5000
/* Maximum size of one command's changes, so that they fit into one log entry. */
#define CHANGE_BYTES_MAX (900u << 10)
/* Maximum number of certificates; listing all of them takes 0.1 s. */
#define HM_CERTIFICATES_MAX 1000u
#define TEXT_BYTES_MAX      (32u << 10) /* maximum size of a certificate */
#define CLOCKS_APART_MS     600000u     /* tolerated clock skew of a CA */
#define CHANGES_MAX         256u        /* maximum changes in a write */

/* ---- records ---- */

struct hm_module_change hm_https_change(const char *kind, struct hm_bytes name,
                                        struct hm_bytes value, struct hm_arena *arena)
{
    HM_LOCAL(hm_buf, key);
    hm_buf_printf(&key, "%s%.*s", kind, HM_TEXT(name));
    for (size_t i = 0; i < key.size; i++) {
        key.data[i] = (uint8_t)tolower(key.data[i]);
    }
    return (struct hm_module_change){hm_name_of(SCOPE), hm_arena_copy(arena, hm_buf_view(&key)),
                                     value.size > 0, value};
}

const struct hm_module_record *hm_https_find(const struct hm_https *https, const char *kind,
                                             struct hm_bytes name)
{
    HM_LOCAL(hm_arena, arena);
    return hm_role_record(https->ctx, SCOPE,
                          hm_https_change(kind, name, (struct hm_bytes){0}, &arena).key);
}

const struct hm_module_record *hm_https_next(const struct hm_https *https, const char *kind,
                                             size_t *cursor, struct hm_bytes *name)
{
    const struct hm_records *records = hm_module_records(https->ctx);
    struct hm_name scope = hm_name_of(*kind ? SCOPE : HM_SCOPE_VHOSTS);
    struct hm_bytes begin = hm_bytes_of_text(kind);
    /* Seek from the kind without its trailing space, because a name may be empty. */
    struct hm_bytes before = begin;
    if (before.size > 0) {
        before.size--;
    }
    if (*cursor == 0) {
        *cursor = hm_module_records_after(records, &scope, before);
    }
    const struct hm_module_record *record;
    do { /* skip upper-case keys: only an attacker writes them, and no command can address them */
        record = hm_module_record_at(records, &scope, (*cursor)++);
    } while (record && HM_FIND(record->key.data, record->key.size, character, isupper(*character)));
    if (!record || !hm_bytes_has_prefix(record->key, begin)) {
        return NULL;
    }
    *name = (struct hm_bytes){record->key.data + begin.size, record->key.size - begin.size};
    return record;
}

struct hm_module_condition hm_https_require_unchanged(const struct hm_https *https,
                                                      const char *kind, struct hm_bytes name,
                                                      struct hm_arena *arena)
{
    struct hm_module_change change = hm_https_change(kind, name, (struct hm_bytes){}, arena);
    const struct hm_module_record *record = hm_https_find(https, kind, name);
    return (struct hm_module_condition){change.scope, change.key, record ? record->index : 0};
}

uint64_t hm_https_write_if_same(const struct hm_https *https, struct hm_bytes key,
                                struct hm_module_change *changes, size_t count)
{
    const struct hm_module_record *record = hm_role_record(https->ctx, SCOPE, key);
    struct hm_module_condition same[] = {{hm_name_of(SCOPE), key, record ? record->index : 0},
                                         hm_shared_secret_unexposed(&https->secret)};
    return hm_module_write(
        https->ctx, &(struct hm_module_write){same, HM_COUNT(same), changes, (uint32_t)count},
        hm_module_now(https->ctx) + WRITE_MS);
}

/* Derives the public key from the secret. */
static void make_public_half(const uint8_t secret[HM_SHARED_SECRET_BYTES],
                             uint8_t out[HM_SHARED_SECRET_BYTES])
{
    (void)!crypto_scalarmult_base(out, secret);
}

bool hm_https_open(const struct hm_https *https, struct hm_bytes sealed, struct hm_buf *out)
{
    uint8_t public_half[HM_SHARED_SECRET_BYTES];
    if (sealed.size <= crypto_box_SEALBYTES ||
        sealed.size > TEXT_BYTES_MAX + crypto_box_SEALBYTES) {
        return false;
    }
    uint8_t *text = hm_buf_extend(out, sealed.size - crypto_box_SEALBYTES);
    HM_EACH(https->secret.bytes, https->secret.count, secret) {
        make_public_half(*secret, public_half);
        if (crypto_box_seal_open(text, sealed.data, sealed.size, public_half, *secret) == 0) {
            return true;
        }
    }
    out->size -= sealed.size - crypto_box_SEALBYTES;
    return false;
}

bool hm_https_is_exposed(const struct hm_https *https, struct hm_bytes site)
{
    return hm_shared_secret_is_exposed(&https->secret, hm_https_find(https, HM_HTTPS_SITE, site));
}

void hm_https_seal(const struct hm_https *https, struct hm_bytes text, struct hm_buf *out)
{
    uint8_t public_half[HM_SHARED_SECRET_BYTES];
    make_public_half(https->secret.bytes[0], public_half);
    (void)!crypto_box_seal(hm_buf_extend(out, text.size + crypto_box_SEALBYTES), text.data,
                           text.size, public_half);
}

/* ---- the table of nginx's workers ---- */

static bool is_one_word(struct hm_bytes text)
{
    return text.size > 0 && !memchr(text.data, ' ', text.size);
}

/* Appends the responses in a challenge record, as long as `proofs` stays below `bytes_max`. */
static void append_challenges(const struct hm_module_record *record, size_t bytes_max,
                              struct hm_buf *proofs)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_acme_challenges challenges;
    if (!hm_acme_challenges_decode(record->value, &arena, &challenges)) {
        return;
    }
    HM_EACH(challenges.items, challenges.items_count, one) {
        if (is_one_word(one->name) && is_one_word(one->response) &&
            proofs->size + one->name.size + one->response.size + 2 < bytes_max) {
            hm_buf_printf(proofs, " %.*s:%.*s", HM_TEXT(one->name), HM_TEXT(one->response));
        }
    }
}

/* Deletes one challenge whose order was removed or replaced by a command. The deletion changes the
 * scope, so this function is called again for the next challenge. */
static void delete_stale_challenge(const struct hm_https *https)
{
    const struct hm_module_record *record;
    for (size_t cursor = 0;
         (record = hm_role_next_record(https->ctx, HM_HTTPS_CHALLENGES_SCOPE, &cursor));) {
        if (!hm_orders_is_running(hm_https_find(https, HM_HTTPS_ORDER, record->key))) {
            (void)hm_role_write(https->ctx, HM_HTTPS_CHALLENGES_SCOPE, record->key, record->index,
                                (struct hm_bytes){0}, WRITE_MS);
            return;
        }
    }
}

/* Publishes the http-01 responses of running orders to the workers, as " SITE:TOKEN.HASH ..".
 * Includes the responses that the federation has received from other data centers. */
static void show_proofs(const struct hm_https *https)
{
    HM_LOCAL(hm_buf, proofs);
    HM_LOCAL(hm_buf, route);
    const struct hm_module_record *record;
    struct hm_route_key key;
    for (size_t cursor = 0;
         (record = hm_role_next_record(https->ctx, HM_HTTPS_CHALLENGES_SCOPE, &cursor));) {
        if (!hm_shared_secret_is_exposed(&https->secret, record)) {
            append_challenges(record, TEXT_BYTES_MAX, &proofs);
        }
    }
    for (size_t cursor = 0;
         (record = hm_role_next_record(https->ctx, REMOTE_CHALLENGES, &cursor));) {
        append_challenges(record, TEXT_BYTES_MAX / 2, &proofs);
    }
    if (proofs.size < TEXT_BYTES_MAX &&
        hm_route_key_set(&key, HM_ROUTE_VHOST, hm_bytes_of_text(HM_ACME_RESPONSES_KEY))) {
        hm_route_put_certificate(&route, &key, &(struct hm_name){0}, hm_buf_view(&proofs));
        (void)!hm_writer_put(https->writer, hm_buf_view(&route));
    }
}

/* Re-encrypts a certificate that this node still serves, if the secret was replaced while this
 * node, its only holder, was offline. If a revoked machine may have the key, a new certificate
 * is ordered. */
static void reencrypt_served_certificate(const struct hm_https *https, struct hm_bytes site)
{
    HM_LOCAL(hm_arena, arena);
    HM_LOCAL_KEY(text);
    HM_LOCAL(hm_buf, sealed);
    if (hm_https_is_exposed(https, site) &&
        !(hm_https_find(https, HM_HTTPS_ORDER, site) && hm_orders_authority(https, site))) {
        return; /* no replacement will be ordered, and a new record would hide the exposure */
    }
    if (hm_certificate_choose(https->writer->table, site, &text) > hm_wall_ms()) {
        hm_https_seal(https, hm_buf_view(&text), &sealed);
        struct hm_module_change changes[] = {
            hm_https_change(HM_HTTPS_SITE, site, hm_buf_view(&sealed), &arena),
            hm_https_change(HM_HTTPS_ORDER, site, hm_bytes_of_text("+0 0"), &arena)};
        bool renews = https->secret.exposed && hm_https_find(https, HM_HTTPS_ORDER, site);
        (void)hm_https_write_if_same(https, changes[0].key, changes, 1u + renews);
    }
}

/* Returns true if automatic HTTPS redirects the site, given that no private CA has issued its
 * certificate. */
static bool is_redirected_by_zone(const struct hm_https *https, struct hm_bytes site)
{
    const struct hm_module_record *authority = hm_orders_authority(https, site);
    struct hm_private_ca ca;
    if (hm_private_ca_find_selected(https, authority, &ca)) {
        return hm_https_find(https, HM_HTTPS_TRUSTED, ca.zone);
    }
    return authority;
}

/* Returns true if HTTP is redirected for a site with a certificate. */
static bool is_redirected(const struct hm_https *https, struct hm_bytes site)
{
    struct hm_private_ca issuer;
    /* The certificate may outlast its CA's selection, and devices may still lack that root. */
    if (hm_private_ca_find_issuer(https, site, &issuer) &&
        !hm_https_find(https, HM_HTTPS_TRUSTED, issuer.zone)) {
        return false;
    }
    return is_redirected_by_zone(https, site) || hm_https_find(https, HM_HTTPS_REDIRECT, site);
}

/* Writes a certificate to the table, with the time from which its site can be HTTPS-only. */
static void show_site(const struct hm_https *https, struct hm_bytes site,
                      const struct hm_module_record *record)
{
    HM_LOCAL_KEY(text);
    HM_LOCAL_KEY(route);
    struct hm_route_key key;
    struct hm_name before = {0}, since = {0};
    (void)!hm_balance_find_vhost(https->writer->table, HM_ROUTE_CERTIFICATE, site, &before);
    if (https->uses_certificates && is_redirected(https, site)) {
        char now[24];
        hm_ms now_ms = hm_wall_ms();
        snprintf(now, sizeof now, "%llu", (unsigned long long)now_ms);
        bool is_past = before.size && strtoull(before.text, NULL, 10) <= now_ms;
        since = is_past ? before : hm_name_of(now); /* the clock may have been ahead */
    }
    if ((record->index > https->published_index || !hm_name_equal_nocase(&since, &before)) &&
        hm_route_key_set(&key, HM_ROUTE_CERTIFICATE, site)) {
        if (!hm_https_open(https, record->value, &text)) {
            reencrypt_served_certificate(https, site);
            return;
        }
        hm_buf_reserve(&route, text.size + 512); /* avoid stray copies of the key */
        hm_route_put_certificate(&route, &key, &since, hm_buf_view(&text));
        (void)!hm_writer_put(https->writer, hm_buf_view(&route));
    }
}

/* Brings the table up to date with the records. */
static void show_sites(struct hm_https *https, const struct hm_table_reader *reading)
{
    const struct hm_module_record *record;
    struct hm_route route;
    struct hm_route_key key;
    struct hm_bytes site;
    uint64_t cursor = 0, latest = https->published_index;
    while (hm_table_next(reading, &cursor, &route)) {
        if (route.kind == HM_ROUTE_CERTIFICATE &&
            !hm_https_find(https, HM_HTTPS_SITE, hm_route_name(&route)) &&
            hm_route_key_set(&key, HM_ROUTE_CERTIFICATE, hm_route_name(&route))) {
            hm_writer_remove(https->writer, &key);
        }
    }
    for (size_t record_cursor = 0;
         (record = hm_https_next(https, HM_HTTPS_SITE, &record_cursor, &site));) {
        show_site(https, site, record);
        latest = hm_max(latest, record->index);
    }
    https->published_index = latest;
}

void hm_https_tick(struct hm_https *https)
{
    const struct hm_records *records = hm_module_records(https->ctx);
    const struct hm_name scopes[] = {hm_name_of(SCOPE), hm_name_of(HM_SCOPE_VHOSTS),
                                     hm_name_of(HM_HTTPS_CHALLENGES_SCOPE),
                                     hm_name_of(REMOTE_CHALLENGES)};
    struct hm_table_reader reading;
    bool complete = hm_module_has_state(https->ctx);
    hm_ms now = hm_module_now(https->ctx);
    if (https->secret.next_check_at <= now &&
        hm_shared_secret_tick(&https->secret, https->ctx, complete, now)) {
        https->version = 0;
    }
    /* Without the secret or the state, keep the certificates of the previous process. */
    if (!complete || !hm_table_begin(https->writer->table, &reading)) {
        return;
    }
    uint64_t version =
        1 + HM_SUM(scopes, HM_COUNT(scopes), scope, hm_module_scope_version(records, scope));
    if (version != https->version) {
        show_proofs(https);
        hm_private_ca_publish_roots(https);
        delete_stale_challenge(https);
        if (https->secret.is_ready) {
            show_sites(https, &reading);
        }
        https->version = version;
        https->orders.next = 0;
        https->private_orders.search_at = 0;
    }
    if (https->secret.is_ready) {
        hm_orders_tick(https);
        hm_private_orders_tick(https);
    }
}

/* ---- commands ---- */

static const char missing[] =
    "no certificate found for this site. Run `hivemind https list` to list the certificates";

void hm_https_refuse(const struct hm_https *https, uint64_t token, enum hm_status status,
                     const char *why)
{
    hm_module_reply(https->ctx, token,
                    &(struct hm_reply){.status = status, .reason = hm_bytes_of_text(why)});
}

bool hm_https_has_level_13(const struct hm_https *https, uint64_t token)
{
    if (!hm_module_has_state(https->ctx)) {
        hm_https_refuse(https, token, HM_BUSY, "nginx is still starting: try again");
        return false;
    }
    bool has_level = hm_module_feature(https->ctx) >= HM_FEATURE_3_0;
    if (!has_level) {
        hm_https_refuse(https, token, HM_WRONG_FEATURE,
                        "this option requires feature level 13. Upgrade all nodes to release 3.0, "
                        "and finish the upgrade; see `hivemind help upgrade`");
    }
    return has_level;
}

bool hm_https_is_ready(struct hm_https *https, uint64_t token)
{
    bool is_ready = hm_shared_secret_want(&https->secret, https->ctx);
    if (!is_ready) {
        hm_https_refuse(
            https, token, HM_BUSY, /* the CLI retries on HM_BUSY */
            "the nginx nodes do not have the certificate encryption key yet: try "
            "again. If all nodes that had the key are permanently lost, first remove "
            "the certificates that `hivemind https list` shows as not readable, "
            "run `hivemind https off` if the CA uses external account binding, and "
            "`hivemind https root --delete` if the CA is private. That command deletes the CA");
    }
    return is_ready;
}

bool hm_https_read_sealed(const struct hm_https *https, struct hm_bytes sealed,
                          struct hm_certificate_details *details)
{
    HM_LOCAL_KEY(text);
    (void)!hm_https_open(https, sealed, &text);
    return hm_certificate_details(hm_buf_view(&text), details);
}

void hm_https_write(struct hm_https *https, uint64_t token, struct hm_module_change *changes,
                    size_t count)
{
    https->token = token;
    https->write =
        hm_https_write_if_same(https, hm_bytes_of_text(HM_SHARED_SECRET_RECORD), changes, count);
}

bool hm_https_has_room(const struct hm_https *https, size_t more)
{
    struct hm_bytes site;
    for (size_t cursor = 0; more && hm_https_next(https, HM_HTTPS_SITE, &cursor, &site); more++) {
    }
    return more <= HM_CERTIFICATES_MAX;
}

/* Drops the names that belong to another CA. Otherwise an internal zone's CA could replace the
 * certificates of public sites. */
static void drop_names_of_other_cas(const struct hm_https *https, const struct hm_acme_order *order,
                                    struct hm_certificate_names *names)
{
    struct hm_bytes site = hm_bytes_of_text(order->site);
    const struct hm_module_record *authority = hm_orders_authority(https, site);
    size_t retained_count = 0;
    for (size_t i = 0; i < names->count; i++) {
        struct hm_bytes name = hm_bytes_of_text(names->names[i]);
        if (hm_bytes_equal(name, site) ||
            (authority && hm_orders_authority(https, name) == authority)) {
            memmove(names->names[retained_count++], names->names[i], sizeof *names->names);
        }
    }
    names->count = retained_count;
}

/* Returns true if the certificate reuses an exposed key of one of its sites. */
static bool has_exposed_key(const struct hm_https *https, const struct hm_certificate *certificate,
                            const struct hm_certificate_names *names)
{
    struct hm_bytes last = {0}; /* the previous certificate, since many sites may share one */
    for (size_t i = 0; i < names->count; i++) {
        HM_LOCAL_KEY(text);
        HM_LOCAL(hm_buf, why);
        HM_LOCAL(hm_certificate, old);
        const struct hm_module_record *record =
            hm_https_find(https, HM_HTTPS_SITE, hm_bytes_of_text(names->names[i]));
        if (!hm_shared_secret_is_exposed(&https->secret, record) ||
            hm_bytes_equal(last, record->value)) {
            continue;
        }
        last = record->value;
        if (hm_https_open(https, last, &text) &&
            hm_certificate_read(hm_buf_view(&text), &old, &why) == HM_OK &&
            EVP_PKEY_eq(old.key, certificate->key) == 1) {
            return true;
        }
    }
    return false;
}

/* Appends a warning if a certificate that expires at `until_ms` replaces a longer-lived
 * certificate. The replacement is not refused, because the current certificate may be revoked or
 * wrong. */
static void warn_of_earlier_expiry(const struct hm_https *https,
                                   const struct hm_certificate_names *names, hm_ms until_ms,
                                   struct hm_buf *out)
{
    struct hm_bytes last = {0}; /* the previous certificate, since many sites may share one */
    for (size_t i = 0; i < names->count; i++) {
        struct hm_certificate_details current;
        const struct hm_module_record *record =
            hm_https_find(https, HM_HTTPS_SITE, hm_bytes_of_text(names->names[i]));
        if (!record || hm_bytes_equal(last, record->value)) {
            continue;
        }
        last = record->value;
        if (hm_https_read_sealed(https, last, &current) &&
            current.until_ms > until_ms + CLOCKS_APART_MS) {
            hm_buf_printf(out,
                          ". Warning: the replaced certificate for %s was valid longer, until "
                          "%.10s; if this file is outdated, add the current file again",
                          names->names[i], HM_TIME_TEXT(current.until_ms));
            return;
        }
    }
}

enum redirect_change : uint8_t { REDIRECT_KEEP, REDIRECT_START, REDIRECT_END };

/* Stores the changes of the sites' redirect records in `changes`, and returns their number. Tells
 * the command whether all sites will be redirected. */
static size_t change_redirects(struct hm_https *https, const struct hm_certificate_names *names,
                               enum redirect_change change, struct hm_module_change *changes,
                               struct hm_arena *arena)
{
    size_t count = 0;
    bool redirects_all = true;
    for (size_t i = 0; i < names->count; i++) {
        struct hm_bytes name = hm_bytes_of_text(names->names[i]);
        bool had_record = hm_https_find(https, HM_HTTPS_REDIRECT, name);
        bool has_record = change == REDIRECT_KEEP ? had_record : change == REDIRECT_START;
        if (has_record || had_record) {
            changes[count++] = hm_https_change(HM_HTTPS_REDIRECT, name,
                                               hm_bytes_of_text(has_record ? "yes" : ""), arena);
        }
        redirects_all = redirects_all && (has_record || is_redirected_by_zone(https, name));
    }
    hm_buf_set(&https->reply_body,
               hm_bytes_of_text(redirects_all ? HM_NGINX_REDIRECT_ON : HM_NGINX_REDIRECT_OFF));
    return count;
}

/* Stores the encrypted certificate under each name, and replies to `token`. `renewal` is the value
 * of the order records. */
static void store_certificate(struct hm_https *https, uint64_t token,
                              const struct hm_certificate_names *names, struct hm_bytes sealed,
                              struct hm_bytes renewal, enum redirect_change redirect,
                              const struct hm_module_change *issuer)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_module_change changes[3 * HM_CERTIFICATE_NAMES_MAX + 1];
    size_t count = names->count;
    for (size_t i = 0; i < names->count; i++) {
        struct hm_bytes name = hm_bytes_of_text(names->names[i]);
        changes[i] = hm_https_change(HM_HTTPS_SITE, name, sealed, &arena);
        changes[count++] = hm_https_change(HM_HTTPS_ORDER, name, renewal, &arena);
    }
    count += change_redirects(https, names, redirect, changes + count, &arena);
    if (issuer) {
        changes[count++] = *issuer;
    }
    size_t written = 0;
    for (; count - written > CHANGES_MAX; written += names->count) {
        (void)hm_https_write_if_same(https, hm_bytes_of_text(HM_SHARED_SECRET_RECORD),
                                     changes + written, names->count);
    }
    hm_https_write(https, token, changes + written, count - written);
}

/* Adds a certificate, and replies to `token`. `order` is nullptr for an uploaded certificate. */
static void add_certificate(struct hm_https *https, struct hm_bytes sealed, uint64_t token,
                            const struct hm_acme_order *order, enum redirect_change redirect)
{
    HM_LOCAL(hm_arena, arena);
    HM_LOCAL(hm_buf, next);
    /* The certificate re-encrypted, in case the secret has been rotated. */
    HM_LOCAL(hm_buf, from_scratch);
    HM_LOCAL_KEY(text);
    HM_LOCAL(hm_certificate, certificate);
    struct hm_buf *reply_text = &https->reply_text;
    struct hm_certificate_details details;
    struct hm_certificate_names names = {0};
    if (!https->secret.is_ready || !hm_https_open(https, sealed, &text)) {
        hm_buf_append_text(reply_text, HM_HTTPS_NOT_READABLE);
    } else if (hm_certificate_read(hm_buf_view(&text), &certificate, reply_text) == HM_OK &&
               hm_certificate_is_servable(hm_buf_view(&text), &certificate, reply_text)) {
        hm_certificate_names(&certificate, &names);
        hm_https_seal(https, hm_buf_view(&text), &from_scratch);
    }
    if (order) {
        drop_names_of_other_cas(https, order, &names);
    }
    (void)hm_certificate_details(hm_buf_view(&text), &details);
    size_t more = HM_SUM(names.names, names.count, name,
                         !hm_https_find(https, HM_HTTPS_SITE, hm_bytes_of_text(*name)));
    if (reply_text->size == 0 && names.count == 0) {
        hm_buf_append_text(reply_text, "the certificate has no DNS names in subjectAltName");
    } else if (names.count && details.until_ms <= hm_wall_ms()) {
        hm_buf_printf(reply_text, "the certificate for %s expired on %.10s", names.names[0],
                      HM_TIME_TEXT(details.until_ms));
    } else if (names.count && !order && details.from_ms > hm_wall_ms() + CLOCKS_APART_MS) {
        hm_buf_printf(reply_text,
                      "the certificate for %s is not valid before %s. Add it after that time, or "
                      "correct this machine's clock",
                      names.names[0], HM_TIME_TEXT(details.from_ms));
    } else if (names.count * sealed.size > CHANGE_BYTES_MAX) {
        hm_buf_append_text(reply_text,
                           "the certificate is too large to store for so many names. Use a "
                           "wildcard certificate for *.DOMAIN");
    } else if (!hm_https_has_room(https, more)) {
        hm_buf_append_text(reply_text, HM_HTTPS_FULL);
    }
    if (reply_text->size) {
        hm_https_refuse(https, token, HM_BAD_ARGUMENT, hm_buf_text(reply_text));
        return;
    }
    hm_ms renewal_check_at = hm_orders_next_renewal_check(details.from_ms, details.until_ms),
          now = hm_wall_ms();
    if (order && renewal_check_at <= now) { /* this would cause an endless renewal loop */
        renewal_check_at = now + hm_min((details.until_ms - details.from_ms) / 3, 86400000);
        hm_buf_printf(
            &next,
            "%llu 1 %s: the new certificate is already due for renewal: check the system clock",
            (unsigned long long)renewal_check_at, hm_module_name(https->ctx)->text);
    } else if (order) {
        hm_buf_printf(&next, "%llu", (unsigned long long)renewal_check_at);
    }
    hm_buf_printf(reply_text, "added a certificate valid until %.10s",
                  HM_TIME_TEXT(details.until_ms));
    size_t size_without_warnings = reply_text->size;
    warn_of_earlier_expiry(https, &names, details.until_ms, reply_text);
    if (names.left_out) {
        hm_buf_printf(reply_text,
                      ". Warning: skipped %zu names that are invalid or exceed the limit of %u",
                      names.left_out, HM_CERTIFICATE_NAMES_MAX);
    }
    if (names.is_alone) {
        hm_buf_append_text(reply_text,
                           ". Warning: the intermediate certificate that browsers need is "
                           "missing; add fullchain.pem instead");
    }
    if (has_exposed_key(https, &certificate, &names)) {
        hm_buf_append_text(reply_text,
                           ". Warning (shown only once): a revoked machine has this private "
                           "key; get a certificate with a new key");
    }
    /* The names come last, because a long reply is truncated. */
    hm_buf_append_text(
        reply_text, reply_text->size > size_without_warnings ? ". The certificate is for" : " for");
    for (size_t i = 0; i < names.count; i++) {
        hm_buf_printf(reply_text, "%s %s", i ? "," : "", names.names[i]);
    }
    struct hm_module_change issuer = {};
    if (order) {
        const struct hm_issuer_record record = {.until_ms = details.until_ms,
                                                .ca_hash = order->source.ca_hash};
        issuer = hm_issuer_record_store(&record, hm_bytes_of_text(order->site), &arena);
    }
    store_certificate(https, token, &names, hm_buf_view(&from_scratch), hm_buf_view(&next),
                      redirect, order ? &issuer : nullptr);
}

void hm_https_add_ordered(struct hm_https *https, const struct hm_acme_order *order,
                          struct hm_bytes text)
{
    HM_LOCAL(hm_buf, sealed);
    hm_https_seal(https, text, &sealed);
    hm_buf_clear(&https->reply_text);
    add_certificate(https, hm_buf_view(&sealed), 0, order, REDIRECT_END);
}

static void remove_certificate(struct hm_https *https, const struct hm_role_request *request)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_bytes site = request->body;
    struct hm_module_change changes[] = {
        hm_https_change(site.size ? HM_HTTPS_SITE : HM_HTTPS_ACCOUNT, site, (struct hm_bytes){0},
                        &arena),
        hm_https_change(HM_HTTPS_ISSUER, site, (struct hm_bytes){0}, &arena),
        hm_https_change(HM_HTTPS_REDIRECT, site, (struct hm_bytes){0}, &arena),
        hm_https_change(HM_HTTPS_ORDER, site, (struct hm_bytes){0}, &arena)};
    if (site.size && !hm_https_find(https, HM_HTTPS_SITE, site) &&
        !hm_https_find(https, HM_HTTPS_ORDER, site)) {
        hm_https_refuse(https, request->token, HM_NOT_FOUND, missing);
        return;
    }
    hm_buf_printf(&https->reply_text,
                  site.size ? "certificate for %.*s removed"
                            : "the next certificate request will use a new ACME account%.*s",
                  HM_TEXT(site));
    hm_https_write(https, request->token, changes, HM_COUNT(changes));
}

static void export_certificate(const struct hm_https *https, const struct hm_role_request *request)
{
    HM_LOCAL_KEY(text);
    if (!request->is_privileged) {
        /* Other members cannot read the records, and must not get the keys in this way. */
        hm_https_refuse(https, request->token, HM_DENIED,
                        "permission denied: to export a private key, run this command as root on a "
                        "machine whose nginx is a cluster member");
    } else if (request->body.size == 0) {
        hm_orders_export_account(https, &text);
        if (text.size == 0 && hm_https_find(https, HM_HTTPS_ACCOUNT, request->body)) {
            hm_https_refuse(https, request->token, HM_DENIED,
                            "this nginx node cannot decrypt the ACME account key. Run this command "
                            "on a node that can read the certificates. If no node can, ask the CA "
                            "to deactivate the account");
            return;
        }
        hm_module_reply(https->ctx, request->token, &(struct hm_reply){.body = hm_buf_view(&text)});
    } else if (hm_certificate_choose(https->writer->table, request->body, &text)) {
        hm_module_reply(https->ctx, request->token, &(struct hm_reply){.body = hm_buf_view(&text)});
    } else {
        hm_https_refuse(https, request->token, HM_NOT_FOUND, missing);
    }
}

void hm_https_on_request(struct hm_https *https, const struct hm_role_request *request)
{
    uint8_t public_half[HM_SHARED_SECRET_BYTES];
    bool changes =
        request->number >= HM_NGINX_REQUEST_ADD && request->number != HM_NGINX_REQUEST_ROOTS;
    if (hm_shared_secret_on_request(&https->secret, https->ctx, request)) {
        return;
    }
    /* The table has certificates from before the start, but not the account. */
    if ((request->number != HM_NGINX_REQUEST_EXPORT || request->body.size == 0) &&
        hm_shared_secret_is_being_fetched(&https->secret, https->ctx)) {
        hm_https_refuse(https, request->token, HM_BUSY, "nginx is still starting: try again");
        return;
    }
    if (!https->write) {
        hm_buf_clear(&https->reply_text);
        hm_buf_clear(&https->reply_body);
    } else if (changes) {
        hm_https_refuse(https, request->token, HM_BUSY,
                        "another certificate change is in progress: try again");
        return;
    }
    if (request->number == HM_NGINX_REQUEST_CERTIFICATES) {
        hm_https_report_states(https, request->token);
    } else if (request->number == HM_NGINX_REQUEST_EXPORT) {
        export_certificate(https, request);
    } else if (request->number == HM_NGINX_REQUEST_ADD) {
        add_certificate(https, request->body, request->token, nullptr, REDIRECT_KEEP);
    } else if (request->number == HM_NGINX_REQUEST_ADD_UNREDIRECTED) {
        add_certificate(https, request->body, request->token, nullptr, REDIRECT_END);
    } else if (request->number == HM_NGINX_REQUEST_ADD_REDIRECTED) {
        if (hm_https_has_level_13(https, request->token)) {
            add_certificate(https, request->body, request->token, nullptr, REDIRECT_START);
        }
    } else if (request->number == HM_NGINX_REQUEST_ROOTS) {
        hm_private_ca_list(https, request->token);
    } else if (request->number == HM_NGINX_REQUEST_PRIVATE_PREVIEW ||
               request->number == HM_NGINX_REQUEST_PRIVATE_ON) {
        hm_private_ca_enable(https, request);
    } else if (request->number == HM_NGINX_REQUEST_KEEP_ROOT) {
        hm_private_ca_keep(https, request);
    } else if (request->number == HM_NGINX_REQUEST_DELETE_ROOT) {
        hm_private_ca_delete(https, request);
    } else if (request->number == HM_NGINX_REQUEST_REMOVE) {
        remove_certificate(https, request);
    } else if (request->number == HM_NGINX_REQUEST_RENEW) {
        hm_orders_renew(https, request);
    } else if (changes) {
        hm_orders_switch(https, request);
    } else if (hm_https_is_ready(https, request->token)) {
        make_public_half(https->secret.bytes[0], public_half);
        hm_module_reply(https->ctx, request->token,
                        &(struct hm_reply){.body = {public_half, sizeof public_half}});
    }
}

void hm_https_written(struct hm_https *https, uint64_t write, const struct hm_reply *answer)
{
    hm_orders_written(https, write, answer);
    if (write == https->private_orders.write) {
        https->private_orders.write = 0;
    }
    if (!hm_shared_secret_written(&https->secret, write) && write == https->write) {
        struct hm_reply reply = *answer;
        reply.reason = answer->status == HM_OK ? hm_buf_view(&https->reply_text) : answer->reason;
        if (answer->status == HM_OK) {
            reply.body = hm_buf_view(&https->reply_body);
        }
        if ((answer->status == HM_CONFLICT && https->retry != HM_HTTPS_RETRY_NEVER) ||
            (answer->status == HM_OK && https->retry == HM_HTTPS_RETRY_ALWAYS)) {
            reply.status = HM_BUSY;
        }
        https->retry = HM_HTTPS_RETRY_NEVER;
        https->write = 0;
        hm_module_reply(https->ctx, https->token, &reply);
    }
}

/* Returns true if `has` cannot decrypt an irreplaceable secret: an imported certificate, an
 * external account binding, or the key of a private CA. */
static bool misses_added(const struct hm_shared_secret *has, const struct hm_module_ctx *ctx)
{
    struct hm_https https = {.ctx = (struct hm_module_ctx *)ctx, .secret = *has};
    const struct hm_module_record *record;
    struct hm_bytes site;
    bool misses = false;
    for (size_t cursor = 0;
         !misses && (record = hm_https_next(&https, HM_HTTPS_SITE, &cursor, &site));) {
        HM_LOCAL_KEY(text);
        misses = !hm_https_find(&https, HM_HTTPS_ORDER, site) &&
                 !hm_https_open(&https, record->value, &text);
    }
    for (size_t cursor = 0; (record = hm_https_next(&https, HM_HTTPS_ON, &cursor, &site));) {
        HM_LOCAL_KEY(binding);
        misses = misses || !hm_orders_read_binding(&https, record->value, &binding);
    }
    struct hm_private_ca ca;
    for (size_t cursor = 0; hm_private_ca_next(&https, &cursor, &ca);) {
        misses = misses || !hm_private_ca_is_readable(&https, &ca);
    }
    sodium_memzero(&https, sizeof https);
    return misses;
}

void hm_https_start(struct hm_https *https, struct hm_module_ctx *ctx)
{
    static const struct hm_shared_secret_kind kind = {.role = HM_NGINX_ROLE,
                                                      .scope = SCOPE,
                                                      .exposure =
                                                          HM_EXPOSED_SECRETS_PREFIX HM_NGINX_ROLE,
                                                      .number = HM_NGINX_REQUEST_SECRET,
                                                      .fingerprint = make_public_half,
                                                      .lacks_secret = misses_added};
    *https = (struct hm_https){.ctx = ctx,
                               .secret = {.kind = &kind, .wanted = https->uses_certificates},
                               .writer = https->writer,
                               .uses_certificates = https->uses_certificates,
                               .reply_text = https->reply_text,
                               .reply_body = https->reply_body};
    hm_shared_secret_start(&https->secret, ctx);
}
