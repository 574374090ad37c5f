#include "ngx_hivemind/https/private_orders.h"

#include "ngx_hivemind/https/certificate_orders.h"
#include "ngx_hivemind/https/certificate_signing.h"
#include "ngx_hivemind/https/issuer_record.h"
#include "ngx_hivemind/https/private_ca.h"
#include "ngx_hivemind/https/private_eviction.h"
#include "ngx_hivemind/https/site_names.h"

#include <hivemind/records.h>
#include <hivemind/system.h>

/* The certificates in one write. Signing them blocks the node for about 20 ms. */
constexpr size_t BATCH_SITES_MAX = 32;
constexpr size_t CHANGES_PER_SITE = 4;
constexpr hm_ms WRITE_MS = 5000;
/* The longest time between two searches, which bounds the effect of a step of the wall clock. */
constexpr hm_ms SEARCH_MS = 60'000;
/* A certificate stays valid this long without a quorum. */
constexpr hm_ms RENEWAL_MARGIN_MS = 31 * (hm_ms)86'400'000;

/* The due sites of one CA. The names are borrowed from the records. */
struct batch {
    const struct hm_module_record *authority;
    struct hm_private_ca ca;
    struct hm_bytes sites[BATCH_SITES_MAX];
    size_t count;
    hm_ms next_due_at; /* Unix time at which another site is due */
    bool doubts_clock; /* one of the certificates suggests that a clock is or was wrong */
};

/* ---- which sites are due ---- */

/* Browsers reject such a wildcard if the zone is a public suffix, as home.arpa is. */
static bool is_zone_wildcard(const struct hm_private_ca *ca, struct hm_bytes site)
{
    return hm_is_wildcard(site) && hm_bytes_equal(hm_parent_domain(site), ca->zone);
}

/* Returns true if a name without a certificate is left to a wildcard site of the same CA. */
static bool is_left_to_wildcard(const struct hm_https *https, const struct batch *batch,
                                struct hm_bytes site)
{
    if (hm_is_wildcard(site) || hm_https_find(https, HM_HTTPS_SITE, site)) {
        return false;
    }
    HM_LOCAL(hm_buf, text);
    hm_buf_printf(&text, "*.%.*s", HM_TEXT(hm_parent_domain(site)));
    const struct hm_bytes wildcard = hm_buf_view(&text);
    return hm_role_record(https->ctx, HM_SCOPE_VHOSTS, wildcard) &&
           hm_orders_authority(https, wildcard) == batch->authority &&
           !is_zone_wildcard(&batch->ca, wildcard);
}

const char *hm_private_orders_find_obstacle(const struct hm_https *https, struct hm_bytes site)
{
    struct hm_private_ca ca;
    if (!hm_private_ca_find_selected(https, hm_orders_authority(https, site), &ca) ||
        hm_orders_is_covered(https, site)) {
        return nullptr;
    }
    if (is_zone_wildcard(&ca, site)) {
        return "not issued: browsers may reject a wildcard for the whole zone. Use single names, "
               "or a wildcard below the zone";
    }
    if (!hm_private_ca_is_readable(https, &ca)) {
        return "not issued: this nginx node cannot decrypt the key of the private CA";
    }
    if (hm_private_ca_read_start(&ca) > hm_wall_ms()) {
        return "not issued: the root of the private CA is not valid yet. Check the clock first";
    }
    return hm_https_has_room(https, 1) ? nullptr : HM_HTTPS_FULL;
}

struct hm_bytes hm_private_orders_find_served(const struct hm_https *https, struct hm_bytes site,
                                              struct hm_arena *arena)
{
    if (hm_https_find(https, HM_HTTPS_SITE, site)) {
        return site;
    }
    HM_LOCAL(hm_buf, wildcard);
    struct hm_bytes parent = hm_parent_domain(site);
    hm_buf_printf(&wildcard, "*.%.*s", HM_TEXT(parent));
    if (hm_is_wildcard(site) || !hm_https_find(https, HM_HTTPS_SITE, hm_buf_view(&wildcard))) {
        return (struct hm_bytes){};
    }
    return hm_arena_copy(arena, hm_buf_view(&wildcard));
}

/* Returns the expiry of the site's own certificate, or 0 unless `ca` has issued that certificate.
 */
static hm_ms find_expiry(const struct hm_https *https, struct hm_bytes site,
                         const struct hm_private_ca *ca)
{
    struct hm_private_ca issuer;
    struct hm_issuer_record record;
    bool is_current = hm_private_ca_find_issuer(https, site, &issuer) && issuer.hash == ca->hash &&
                      hm_issuer_record_read(hm_https_find(https, HM_HTTPS_ISSUER, site), &record);
    return is_current ? record.until_ms : 0;
}

static bool would_shorten(hm_ms until)
{
    return hm_signing_choose_expiry(hm_wall_ms(), until) < until;
}

/* `until` is the expiry of a certificate that is due, or 0. */
static bool suggests_wrong_clock(hm_ms until)
{
    bool is_late = until + 2 * SEARCH_MS < hm_wall_ms() + RENEWAL_MARGIN_MS;
    return until && (is_late || would_shorten(until));
}

/* Returns true if the certificate `sealed`, whose copy in the table is `served`, is not valid yet,
 * and this node may replace the certificate. */
static bool must_replace_early(const struct hm_https *https, struct hm_bytes served,
                               struct hm_bytes sealed)
{
    struct hm_certificate_details details;
    hm_ms now = hm_wall_ms();
    hm_certificate_details(served, &details);
    /* The table is faster to read, but is outdated if it is full. */
    if (details.from_ms <= now || !hm_https_read_sealed(https, sealed, &details) ||
        details.from_ms <= now) {
        return false;
    }
    /* A node whose clock is ahead would renew a shortened certificate, and so on in turn. */
    return !would_shorten(details.until_ms) || https->clock.verdict == HM_CLOCK_AGREES;
}

/* Returns the Unix time at which the site needs a certificate from `ca`, or 0 for immediately. */
static hm_ms find_due_time(const struct hm_https *https, struct hm_bytes site,
                           const struct hm_module_record *authority, const struct hm_private_ca *ca)
{
    HM_LOCAL(hm_arena, arena);
    HM_LOCAL_KEY(text);
    struct hm_bytes served = hm_private_orders_find_served(https, site, &arena);
    if (served.size == 0) {
        return 0;
    }
    const struct hm_module_record *certificate = hm_https_find(https, HM_HTTPS_SITE, served);
    const struct hm_module_record *order = hm_https_find(https, HM_HTTPS_ORDER, served);
    if (!order && certificate->index > authority->index) { /* uploaded after `https on` */
        hm_ms until = hm_certificate_choose(https->writer->table, site, &text);
        return until - hm_min(until, HM_UPLOADED_MARGIN_MS);
    }
    if (find_expiry(https, site, ca) == 0 || !order || hm_https_is_exposed(https, site)) {
        return 0;
    }
    bool is_readable =
        hm_certificate_find(https->writer->table, HM_ROUTE_CERTIFICATE, site, &text) ||
        hm_https_open(https, certificate->value, &text);
    if (!is_readable || must_replace_early(https, hm_buf_view(&text), certificate->value)) {
        return 0;
    }
    HM_LOCAL(hm_buf, last_error);
    unsigned attempt_count;
    return hm_orders_read(order->value, &attempt_count, &last_error);
}

/* Adds the due sites of batch->authority. */
static void collect_sites(const struct hm_https *https, struct batch *batch)
{
    size_t new_count = 0;
    bool is_full = false;
    struct hm_bytes site;
    for (size_t cursor = 0;
         batch->count < BATCH_SITES_MAX && hm_https_next(https, HM_HTTPS_VHOST, &cursor, &site);) {
        if (!hm_text_is_within(site, batch->ca.zone) ||
            hm_orders_authority(https, site) != batch->authority ||
            is_zone_wildcard(&batch->ca, site) || hm_orders_is_covered(https, site)) {
            continue;
        }
        if (is_left_to_wildcard(https, batch, site)) {
            continue;
        }
        hm_ms due_at = find_due_time(https, site, batch->authority, &batch->ca);
        if (due_at > hm_wall_ms()) {
            batch->next_due_at = hm_min(batch->next_due_at, due_at);
            continue;
        }
        if (!hm_https_find(https, HM_HTTPS_SITE, site)) {
            is_full = is_full || !hm_https_has_room(https, new_count + 1);
            if (is_full) {
                continue;
            }
            new_count++;
        }
        batch->sites[batch->count++] = site;
        batch->doubts_clock |= suggests_wrong_clock(find_expiry(https, site, &batch->ca));
    }
}

/* Finds the first valid and readable CA that has due sites, and appends its decrypted issuer. */
static struct batch choose_batch(const struct hm_https *https, struct hm_buf *issuer)
{
    struct batch batch = {.next_due_at = HM_NEVER};
    for (size_t cursor = 0; hm_private_ca_next(https, &cursor, &batch.ca);) {
        batch.authority = hm_https_find(https, HM_HTTPS_ON, batch.ca.zone);
        if (hm_private_ca_is_selected(batch.authority) &&
            hm_private_ca_read_start(&batch.ca) <= hm_wall_ms()) {
            collect_sites(https, &batch);
        }
        if (batch.count && hm_https_open(https, batch.ca.sealed, issuer)) {
            break;
        }
        batch.count = 0;
    }
    return batch;
}

/* ---- signing ---- */

/* Signs the site's certificate, and adds its changes and its condition to `write`. */
static bool add_site(const struct hm_https *https, const struct hm_private_ca *ca,
                     const struct hm_certificate *issuer, struct hm_bytes site,
                     struct hm_module_write *write, struct hm_arena *arena)
{
    HM_LOCAL_KEY(text);
    HM_LOCAL(hm_buf, sealed);
    HM_LOCAL(hm_buf, renewal);
    struct hm_certificate_details details;
    if (!hm_signing_issue(issuer, site, hm_wall_ms(), find_expiry(https, site, ca), &text)) {
        return false;
    }
    hm_ms until = hm_certificate_details(hm_buf_view(&text), &details);
    hm_https_seal(https, hm_buf_view(&text), &sealed);
    hm_buf_printf(&renewal, "%llu", (unsigned long long)(until - RENEWAL_MARGIN_MS));
    const struct hm_issuer_record record = {
        .until_ms = until, .ca_hash = ca->hash, .is_private = true};
    const struct hm_module_change changes[CHANGES_PER_SITE] = {
        hm_https_change(HM_HTTPS_SITE, site, hm_arena_copy(arena, hm_buf_view(&sealed)), arena),
        hm_https_change(HM_HTTPS_ORDER, site, hm_arena_copy(arena, hm_buf_view(&renewal)), arena),
        hm_issuer_record_store(&record, site, arena),
        hm_https_change(HM_HTTPS_REDIRECT, site, (struct hm_bytes){}, arena)};
    HM_EACH(changes, CHANGES_PER_SITE, change) {
        write->changes[write->changes_count++] = *change;
    }
    write->conditions[write->conditions_count++] =
        hm_https_require_unchanged(https, HM_HTTPS_SITE, site, arena);
    return true;
}

/* Returns the id of the write that stores the batch's certificates, or 0 if signing has failed. */
static uint64_t sign_batch(const struct hm_https *https, const struct batch *batch,
                           struct hm_bytes issuer_text)
{
    constexpr uint32_t shared_count = 4;
    HM_LOCAL(hm_arena, arena);
    HM_LOCAL(hm_buf, why);
    HM_LOCAL(hm_certificate, issuer);
    struct hm_module_change changes[CHANGES_PER_SITE * BATCH_SITES_MAX];
    struct hm_module_condition conditions[shared_count + BATCH_SITES_MAX] = {
        hm_https_require_unchanged(https, HM_HTTPS_CA, batch->ca.zone, &arena),
        hm_https_require_unchanged(https, HM_HTTPS_ON, batch->ca.zone, &arena),
        hm_https_require_unchanged(https, HM_SHARED_SECRET_RECORD, hm_bytes_of_text(""), &arena),
        hm_shared_secret_unexposed(&https->secret)};
    struct hm_module_write write = {conditions, shared_count, changes, 0};
    bool is_signed = hm_certificate_read(issuer_text, &issuer, &why) == HM_OK;
    for (size_t i = 0; is_signed && i < batch->count; i++) {
        is_signed = add_site(https, &batch->ca, &issuer, batch->sites[i], &write, &arena);
    }
    if (!is_signed) {
        hm_module_log(https->ctx, HM_LOG_WARN, "certificate request failed",
                      "zone=%.*s reason=\"OpenSSL cannot sign with the key of the private CA\"",
                      HM_TEXT(batch->ca.zone));
        return 0;
    }
    return hm_module_write(https->ctx, &write, hm_module_now(https->ctx) + WRITE_MS);
}

void hm_private_orders_tick(struct hm_https *https)
{
    struct hm_private_orders *orders = &https->private_orders;
    hm_ms now = hm_module_now(https->ctx);
    struct hm_private_ca ca;
    if (orders->write || now < orders->search_at || now < https->secret.spread_at) {
        return;
    }
    if (!hm_private_ca_next(https, &(size_t){0}, &ca)) {
        orders->search_at = HM_NEVER;
        return;
    }
    if (hm_clock_compare(&https->clock, https->ctx) < HM_CLOCK_UNDECIDED) {
        return;
    }
    HM_LOCAL_KEY(issuer);
    struct batch batch = choose_batch(https, &issuer);
    hm_ms wall_ms = hm_wall_ms();
    orders->search_at = now + hm_min(hm_max(batch.next_due_at, wall_ms) - wall_ms, SEARCH_MS);
    if (batch.count) {
        orders->write = sign_batch(https, &batch, hm_buf_view(&issuer));
    } else if (!hm_https_has_room(https, 1)) {
        orders->write = hm_private_eviction_write(https, now + WRITE_MS);
    }
    /* With an outdated majority, this node could keep replacing the certificates of the others. */
    if (orders->write && batch.doubts_clock) {
        hm_clock_expire(&https->clock);
    }
    if (orders->write) {
        orders->search_at = now + WRITE_MS; /* a change of the records starts a search earlier */
    }
    hm_orders_forget_site(https);
    hm_private_ca_refresh_encryption(https);
}
