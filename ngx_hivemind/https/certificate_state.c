/* Reports the state and problems of each certificate, for `hivemind https list`, `doctor` and
 * the web UI. */
#include "ngx_hivemind/https/certificate_expiry.h"
#include "ngx_hivemind/https/certificate_orders.h"
#include "ngx_hivemind/https/certificate_signing.h"
#include "ngx_hivemind/https/private_ca.h"
#include "ngx_hivemind/https/private_orders.h"
#include "ngx_hivemind/protocol/requests.h"

#include <hivemind/system.h>

#include <jansson.h>

#include <string.h>

#define STATE_UNUSED      "unused: no service has this virtual host"
#define PRIVATE_CA_ADVICE "hivemind help private-ca"

static bool is_announced(const struct hm_https *https, struct hm_bytes site)
{
    struct hm_name service;
    return site.data[0] == '*' || hm_module_vhost(https->ctx, site, &service);
}

/* Returns true for an automatic certificate that is left to expire because its site is gone. An
 * uploaded certificate can be in use without a service, for example on a mail server. */
static bool is_retired(const struct hm_https *https, struct hm_bytes site)
{
    /* A private CA signs the names of a deleted wildcard site separately. */
    bool may_serve =
        is_announced(https, site) && !hm_private_ca_is_selected(hm_orders_authority(https, site));
    return hm_https_find(https, HM_HTTPS_ORDER, site) && !may_serve &&
           !hm_orders_is_wanted(https, site);
}

/* Returns the expiry time of the wildcard certificate that covers the site, or 0. */
static hm_ms find_wildcard_expiry(const struct hm_https *https, struct hm_bytes site)
{
    const uint8_t *dot = memchr(site.data, '.', site.size);
    if (!dot || site.data[0] == '*') {
        return 0;
    }
    HM_LOCAL(hm_buf, name);
    HM_LOCAL_KEY(text);
    hm_buf_printf(&name, "*%.*s", (int)(site.data + site.size - dot), (const char *)dot);
    return hm_certificate_choose(https->writer->table, hm_buf_view(&name), &text);
}

/* Describes the certificate in `state`, and returns true if it has no problem. Replaces `details`
 * if nginx serves another certificate for the site. */
static bool describe_state(const struct hm_https *https, struct hm_bytes site,
                           struct hm_certificate_details *details, struct hm_buf *state)
{
    HM_LOCAL_KEY(text);
    hm_ms now = hm_wall_ms(), until = hm_certificate_choose(https->writer->table, site, &text);
    /* The site's certificate has expired, and a wildcard certificate is served. */
    if (until > details->until_ms) {
        hm_certificate_details(hm_buf_view(&text), details);
    }
    if (is_retired(https, site)) {
        hm_buf_append_text(state, STATE_UNUSED);
        return true;
    }
    hm_ms left = details->until_ms > now ? details->until_ms - now : 0;
    struct hm_private_ca ca;
    bool is_private = hm_private_ca_find_issuer(https, site, &ca);
    if (is_private && details->from_ms > now) {
        hm_buf_printf(state, "not valid before %.10s: check the clock first",
                      HM_TIME_TEXT(details->from_ms));
        return false;
    }
    /* After a wrong clock, a private CA's certificate lasts longer, but is not renewed earlier. */
    bool is_near =
        is_private ? hm_expiry_is_imminent(details, now) : hm_expiry_is_near(details, now);
    bool has_successor = is_near && find_wildcard_expiry(https, site) > details->until_ms;
    bool ends = left == 0 || (is_near && !has_successor);
    if (left == 0) {
        hm_buf_append_text(state, "has expired");
    } else if (!https->uses_certificates) {
        hm_buf_append_text(state, "not served: nginx has no server with `ssl_certificate "
                                  "$hivemind_certificate;`");
    } else if (ends) {
        hm_buf_printf(state, "expires in %u days", (unsigned)(left / 86400000));
    } else {
        hm_buf_append_text(state, is_announced(https, site) ? "served" : STATE_UNUSED);
        if (has_successor) {
            hm_buf_append_text(state, "; a wildcard certificate takes over at the expiry");
        }
    }
    if (hm_orders_has_previous_issuer(https, site, details->until_ms)) {
        hm_buf_append_text(state, "; issued by a previous CA: to replace the certificate now, run "
                                  "`hivemind https renew SITE`");
    }
    return !ends && https->uses_certificates;
}

/* Returns true if nginx presents the wildcard certificate, which expires at `until_ms`, for the
 * site, or soon will. */
static bool uses_wildcard(const struct hm_https *https, struct hm_bytes site,
                          struct hm_bytes wildcard, hm_ms until_ms)
{
    const uint8_t *dot = memchr(site.data, '.', site.size);
    struct hm_bytes suffix = {wildcard.data + 1, wildcard.size - 1};
    if (!dot ||
        !hm_bytes_equal(suffix, (struct hm_bytes){dot, site.size - (size_t)(dot - site.data)})) {
        return false;
    }
    struct hm_certificate_details own;
    const struct hm_module_record *record = hm_https_find(https, HM_HTTPS_SITE, site);
    return !record || (hm_https_read_sealed(https, record->value, &own) &&
                       hm_expiry_needs_wildcard(&own, until_ms, hm_wall_ms()));
}

/* Returns true if a site depends on the certificate for `name`, which expires at `until_ms`. */
static bool is_needed(const struct hm_https *https, struct hm_bytes name, hm_ms until_ms)
{
    struct hm_name service;
    struct hm_bytes site;
    bool is_used = hm_module_vhost(https->ctx, name, &service);
    for (size_t cursor = 0;
         !is_used && name.data[0] == '*' && hm_https_next(https, HM_HTTPS_VHOST, &cursor, &site);) {
        is_used = uses_wildcard(https, site, name, until_ms);
    }
    return is_used;
}

/* Returns true for an uploaded certificate that automatic HTTPS will replace in its last hour. */
static bool awaits_replacement(const struct hm_https *https, struct hm_bytes site)
{
    return site.data[0] != '*' && hm_orders_authority(https, site) &&
           !hm_https_find(https, HM_HTTPS_ORDER, site) && !hm_orders_lack_uacme(https, site);
}

static bool is_overdue(const struct hm_https *https, struct hm_bytes site,
                       const struct hm_certificate_details *details)
{
    hm_ms now = hm_wall_ms();
    if (!hm_expiry_is_imminent(details, now)) {
        return false; /* the context is expensive */
    }
    const struct hm_expiry_context context = {
        .feature = hm_module_feature(https->ctx),
        .is_needed = is_needed(https, site, details->until_ms),
        .awaits_replacement = awaits_replacement(https, site),
        .wildcard_until_ms = find_wildcard_expiry(https, site),
    };
    return hm_expiry_is_overdue(details, &context, now);
}

/* The codes for the texts `state` and `fix`. */
struct problem_codes {
    bool lacks_uacme;
    bool is_unreadable;
    bool is_only_expiring;
    bool is_overdue;
    bool has_private_ca;
};

/* Appends a site to `list`, and returns its entry. `fix` is a command, or "" if no action is
 * needed. */
static json_t *list_site(json_t *list, struct hm_bytes site, const char *issuer, hm_ms until_ms,
                         struct hm_buf *state, const char *fix, struct problem_codes codes)
{
    json_t *entry =
        json_pack("{s:s%, s:s, s:s%, s:s, s:s, s:I}", "site", site.data, site.size, "issuer",
                  issuer, "until", HM_TIME_TEXT(until_ms), strlen(until_ms ? "2027-01-01" : ""),
                  "state", hm_buf_text(state), "fix", fix, "ends", (json_int_t)(until_ms / 1000));
    if (*fix) {
        json_object_set_new(entry, "details",
                            json_pack("{s:b, s:b, s:b, s:b, s:b}", HM_CERTIFICATE_KEY_LACKS_UACME,
                                      codes.lacks_uacme, HM_CERTIFICATE_KEY_UNREADABLE,
                                      codes.is_unreadable, HM_CERTIFICATE_KEY_ONLY_EXPIRING,
                                      codes.is_only_expiring, HM_CERTIFICATE_KEY_OVERDUE,
                                      codes.is_overdue, HM_CERTIFICATE_KEY_PRIVATE_CA,
                                      codes.has_private_ca));
    }
    json_array_append_new(list, entry);
    return entry;
}

/* Adds the root to the entry of a certificate that a private CA has issued. */
static void describe_root(const struct hm_https *https, struct hm_bytes site, json_t *entry)
{
    struct hm_private_ca ca;
    char fingerprint[HM_FINGERPRINT_TEXT_BYTES];
    if (hm_private_ca_find_issuer(https, site, &ca)) {
        hm_signing_format_fingerprint(ca.root, fingerprint);
        json_object_set_new(
            entry, HM_CERTIFICATE_KEY_ROOT,
            json_pack("{s:s, s:b}", "fingerprint", fingerprint, "exposed", ca.is_exposed));
    }
}

/* Lists a site without a certificate, if its private CA cannot issue the certificate. */
static void list_private_site(const struct hm_https *https, struct hm_bytes site, json_t *list)
{
    HM_LOCAL(hm_arena, arena);
    HM_LOCAL(hm_buf, state);
    if (hm_private_orders_find_served(https, site, &arena).size) {
        return;
    }
    const char *obstacle = hm_private_orders_find_obstacle(https, site);
    if (obstacle) {
        hm_buf_append_text(&state, obstacle);
        list_site(list, site, "", 0, &state, PRIVATE_CA_ADVICE,
                  (struct problem_codes){.has_private_ca = true});
    }
}

/* The certificate that was decrypted last. A zeroed struct is valid. */
struct certificate_cache {
    struct hm_bytes sealed; /* borrowed from its record */
    struct hm_certificate_details details;
    bool is_readable;
};

/* Like hm_https_read_sealed. Up to a hundred sites share a certificate, and decryption is slow. */
static bool read_cached(const struct hm_https *https, struct certificate_cache *cache,
                        struct hm_bytes sealed, struct hm_certificate_details *details)
{
    if (!hm_bytes_equal(cache->sealed, sealed)) {
        cache->sealed = sealed;
        cache->is_readable = hm_https_read_sealed(https, sealed, &cache->details);
    }
    *details = cache->details;
    return cache->is_readable;
}

void hm_https_report_states(const struct hm_https *https, uint64_t token)
{
    static const char add[] = "hivemind https add FILE.pem  # see `hivemind help own-certificates`",
                      again[] = "hivemind https on  # repeat with the same options to retry now",
                      install[] = "# install uacme on every nginx machine";
    const struct hm_module_record *record;
    struct hm_certificate_details details;
    struct hm_bytes site;
    struct certificate_cache cache = {0};
    unsigned count;
    json_auto_t *list = json_array();
    for (size_t cursor = 0; (record = hm_https_next(https, HM_HTTPS_SITE, &cursor, &site));) {
        HM_LOCAL(hm_buf, state);
        bool read = read_cached(https, &cache, record->value, &details);
        hm_buf_append_text(&state, read ? "" : HM_HTTPS_NOT_READABLE);
        const struct hm_certificate_details own = details;
        bool is_healthy = read && describe_state(https, site, &details, &state);
        struct problem_codes codes = {
            .is_unreadable = !read,
            .is_only_expiring = read && https->uses_certificates &&
                                details.from_ms <= hm_wall_ms() && details.until_ms > hm_wall_ms(),
            .is_overdue = read && is_overdue(https, site, &own),
        };
        if (hm_https_is_exposed(https, site)) {
            codes.is_only_expiring = false;
            hm_buf_append_text(
                &state,
                "; a revoked machine has its private key, so the next certificate needs a new key");
            is_healthy = is_healthy && hm_https_find(https, HM_HTTPS_ORDER, site) &&
                         hm_orders_authority(https, site);
        }
        codes.lacks_uacme = !is_healthy && hm_orders_lack_uacme(https, site);
        codes.has_private_ca = !is_healthy && hm_https_find(https, HM_HTTPS_ORDER, site) &&
                               hm_private_ca_is_selected(hm_orders_authority(https, site));
        const char *advice = "";
        if (codes.has_private_ca) {
            advice = PRIVATE_CA_ADVICE;
        } else if (!is_healthy) {
            advice = codes.lacks_uacme ? install : add;
        }
        describe_root(
            https, site,
            list_site(list, site, details.issuer, details.until_ms, &state, advice, codes));
    }
    for (size_t cursor = 0; (record = hm_https_next(https, HM_HTTPS_ORDER, &cursor, &site));) {
        HM_LOCAL(hm_buf, state);
        /* An order whose authority is unreachable or untrusted has time 0 and counts no failure. */
        bool is_silent = hm_orders_read(record->value, &count, &state) == 0;
        if (state.size && is_announced(https, site)) {
            list_site(list, site, "", 0, &state, count <= 1 && !is_silent ? "" : again,
                      (struct problem_codes){0});
        }
    }
    for (size_t cursor = 0; hm_https_next(https, HM_HTTPS_VHOST, &cursor, &site);) {
        HM_LOCAL(hm_buf, state);
        if (hm_private_ca_is_selected(hm_orders_authority(https, site))) {
            list_private_site(https, site, list);
            continue;
        }
        bool misses = hm_orders_lack_uacme(https, site);
        hm_buf_append_text(&state, misses
                                       ? "not requested: uacme is not installed on this machine"
                                       : "not requested: a wildcard requires the DNS-01 challenge");
        if ((misses || site.data[0] == '*') && hm_orders_authority(https, site) &&
            !hm_https_find(https, HM_HTTPS_SITE, site) &&
            !hm_https_find(https, HM_HTTPS_ORDER, site)) {
            list_site(list, site, "", 0, &state,
                      misses ? install
                             : "hivemind https on --wildcard ZONE  # or add your own certificate "
                               "with `https add`",
                      (struct problem_codes){.lacks_uacme = misses});
        }
    }
    HM_AUTO_FREE char *text = json_dumps(list, 0);
    hm_module_reply(https->ctx, token, &(struct hm_reply){.body = hm_bytes_of_text(text)});
}
