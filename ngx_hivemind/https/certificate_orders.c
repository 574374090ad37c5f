#include "ngx_hivemind/https/certificate_orders.h"

#include "core/base/utf8.h"
#include "core/io/os/text_file.h"
#include "core/sites/certificate_zones.h"
#include "ngx_hivemind/https/issuer_record.h"
#include "ngx_hivemind/https/order_record.h"
#include "ngx_hivemind/https/private_ca.h"
#include "ngx_hivemind/https/site_names.h"
#include "ngx_hivemind/protocol/requests.h"

#include <hivemind/dns_requests.h>
#include <hivemind/records.h>
#include <hivemind/system.h>

#include <openssl/pem.h>

#include <ctype.h>
#include <errno.h>
#include <fcntl.h>
#include <sodium.h>
#include <stdio.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#define ON       HM_HTTPS_ON
#define PROGRAM  "/usr/bin/uacme"
#define ORDER_MS 300000u /* time limit of an order; after it, another node may take over */
/* Once this much of ORDER_MS is left, a lagging DNS server fails the order. */
#define ORDER_RESERVE_MS 240000u
#define PROPAGATION_MS   2000u /* time for a challenge to propagate to all nginx nodes */
/* Time for a challenge to propagate to other data centers. */
#define FEDERATED_PROPAGATION_MS 5000u

#define DAY_MS       86400000u
#define GONE_DAYS    30u /* days that a certificate may outlast its renewal time */
#define SWITCH_MAX   1000u
#define ZONES_MAX    256u         /* maximum number of zones changed in one write */
#define NAMES_BYTES  (512u << 10) /* approximate limit of site names in a reply */
#define RESULT_BYTES (64u << 10)
/* Maximum number of exposed account keys retained, as in order_certificate.sh. */
#define FORMER_MAX 3u

static const char script[] = {
#embed "order_certificate.sh" suffix(, 0)
};

/* ---- records ---- */

/* Updates the site's order record with compare-and-swap. Preserves a renewal request, even if it
 * arrived during the order. The same write publishes `challenge`, or deletes the site's previous
 * challenge if `challenge` is NULL. */
static uint64_t write_order(const struct hm_https *https, const struct hm_acme_order *order,
                            struct hm_acme_challenge *challenge, const char *format, ...)
{
    HM_LOCAL(hm_arena, arena);
    HM_LOCAL(hm_buf, marked);
    HM_LOCAL(hm_buf, encoded);
    char value[512];
    HM_FORMAT(value, format);
    const struct hm_module_record *record =
        hm_https_find(https, HM_HTTPS_ORDER, hm_bytes_of_text(order->site));
    bool is_renewal_requested = record && hm_bytes_has_prefix(record->value, hm_bytes_of_text("+"));
    hm_buf_printf(&marked, "%s%s", order->is_renewal || is_renewal_requested ? "+" : "", value);
    if (challenge) {
        hm_acme_challenges_encode(&(struct hm_acme_challenges){challenge, 1}, &encoded);
    }
    struct hm_bytes site = hm_bytes_of_text(order->site);
    struct hm_module_change changes[] = {
        hm_https_change(HM_HTTPS_ORDER, site, hm_buf_view(&marked), &arena),
        {hm_name_of(HM_HTTPS_CHALLENGES_SCOPE), site, challenge != NULL, hm_buf_view(&encoded)}};
    bool changes_challenge =
        challenge || hm_role_record(https->ctx, HM_HTTPS_CHALLENGES_SCOPE, site);
    return hm_https_write_if_same(https, changes[0].key, changes, changes_challenge ? 2 : 1);
}

hm_ms hm_orders_read(struct hm_bytes value, unsigned *count, struct hm_buf *words)
{
    HM_LOCAL(hm_buf, text);
    unsigned long long next = 0;
    int behind = 0;
    *count = 0;
    hm_buf_append(&text, value.data, value.size);
    hm_utf8_make_plain(text.data, text.size);
    (void)sscanf(hm_buf_text(&text), "%llu %u %n", &next, count, &behind);
    hm_buf_append_text(words, behind ? hm_buf_text(&text) + behind : "");
    return next;
}

/* Returns the retry time after `orders` failures. The first retry is early, because the CA may
 * have reached a newly joined nginx node without the account, or a DNS server without the new
 * site's address. */
static hm_ms next_try(const struct hm_acme_order *order, size_t orders)
{
    static const hm_ms pauses[] = {0, 60000, 900000, 3600000, 14400000, DAY_MS};
    return hm_wall_ms() + hm_min(pauses[hm_min(orders, HM_COUNT(pauses) - 1)], order->pause_max);
}

/* Returns the maximum backoff: a tenth of the certificate's remaining validity (or of its
 * lifetime, once expired), but at least 15 minutes. Certificates can be as short-lived as one
 * day. */
static hm_ms longest_pause(const struct hm_https *https, struct hm_bytes site)
{
    struct hm_certificate_details details;
    const struct hm_module_record *sealed = hm_https_find(https, HM_HTTPS_SITE, site);
    if (!sealed || !hm_https_read_sealed(https, sealed->value, &details)) {
        return DAY_MS;
    }
    hm_ms now = hm_wall_ms();
    return hm_max((details.until_ms - (details.until_ms > now ? now : details.from_ms)) / 10,
                  900000);
}

uint64_t hm_orders_next_renewal_check(uint64_t from_ms, uint64_t until_ms)
{
    HM_LOCAL(hm_buf, program);
    hm_ms renewal = until_ms - (until_ms - from_ms) / 3;
    /* uacme 1.7.6 and later have this option. */
    bool has_option = hm_text_read(PROGRAM, &program) &&
                      memmem(program.data, program.size, "no-ari", strlen("no-ari"));
    return has_option ? hm_min(renewal, hm_wall_ms() + DAY_MS) : renewal;
}

bool hm_orders_is_running(const struct hm_module_record *record)
{
    return record && hm_order_record_is_running(record->value);
}

/* Returns the time of the site's next order, or 0 for immediately. */
static hm_ms next_order(const struct hm_https *https, struct hm_bytes site, unsigned *count)
{
    HM_LOCAL_KEY(text);
    HM_LOCAL(hm_buf, words);
    struct hm_bytes own = hm_name_bytes(hm_module_name(https->ctx));
    const struct hm_module_record *record = hm_https_find(https, HM_HTTPS_ORDER, site);
    const struct hm_module_record *sealed = hm_https_find(https, HM_HTTPS_SITE, site);
    hm_ms until = hm_certificate_choose(https->writer->table, site, &text);
    bool has = until > hm_wall_ms();
    *count = 0;
    if (!record) { /* a certificate may have been imported */
        bool is_alone = sealed && !hm_https_find(https, HM_HTTPS_SITE "*.", hm_parent_domain(site));
        if (!has) {
            return 0;
        }
        return is_alone ? until - HM_UPLOADED_MARGIN_MS : until;
    }
    hm_ms next = hm_orders_read(record->value, count, &words);
    /* Retry immediately if a reload interrupted the order, but only once. */
    bool is_own_order =
        HM_FIND(https->orders.slots.items, HM_ORDERS_MAX, order, hm_text_is(site, order->site));
    bool is_cut = *count == 1 && !is_own_order && hm_bytes_has_prefix(hm_buf_view(&words), own) &&
                  words.data[own.size] == ' ';
    bool is_lost = hm_https_is_exposed(https, site) ||
                   (!has && !(sealed && hm_https_open(https, sealed->value, &text)));
    /* `hivemind https on` retries failed orders. */
    bool is_retry_requested = words.size && !hm_orders_is_running(record) &&
                              record->index < hm_orders_authority(https, site)->index;
    /* A revoked machine may have written that its order runs, or has failed. */
    bool predates_revocation = words.size && hm_shared_secret_is_exposed(&https->secret, record);
    if (is_cut || is_retry_requested || predates_revocation) {
        return 0;
    }
    if (words.size == 0) {
        return is_lost ? 0 : next;
    }
    /* A retry time far in the future was written by a node with a wrong clock. */
    return next > hm_wall_ms() + DAY_MS ? 0 : next;
}

/* Returns true if the CA for `zone` is responsible for the site. An empty zone matches public
 * names; *.ZONE matches that wildcard and ZONE. Invalid names such as ../../x never match,
 * because uacme uses the name as a directory. */
static bool is_ca_responsible(struct hm_bytes zone, struct hm_bytes site)
{
    if (!hm_name_is_vhost(site)) {
        return false;
    }
    if (hm_is_wildcard(zone)) {
        return hm_bytes_equal(site, hm_is_wildcard(site) ? zone : hm_parent_domain(zone));
    }
    return zone.size ? hm_text_is_within(site, zone) : hm_certificate_name_is_public(site);
}

bool hm_orders_is_covered(const struct hm_https *https, struct hm_bytes site)
{
    return !hm_is_wildcard(site) && hm_https_find(https, ON "*.", hm_parent_domain(site)) &&
           !hm_https_find(https, HM_HTTPS_SITE, site);
}

/* Returns true if the cluster is authoritative for a zone that contains the site. */
static bool has_zone(const struct hm_https *https, struct hm_bytes site)
{
    while (site.size && !hm_role_record(https->ctx, HM_SCOPE_ZONES, site)) {
        site = hm_parent_domain(site);
    }
    return site.size;
}

const struct hm_module_record *hm_orders_authority(const struct hm_https *https,
                                                   struct hm_bytes site)
{
    /* Look up each zone, because the number of CA records is unbounded. */
    HM_LOCAL(hm_buf, zone);
    const struct hm_module_record *found = NULL;
    for (size_t cursor = 0; !found && hm_certificate_next_zone(site, &cursor, &zone);) {
        found = hm_https_find(https, ON, hm_buf_view(&zone));
    }
    return found;
}

/* Like hm_orders_authority, but returns nullptr for a private CA. */
static const struct hm_module_record *find_acme_ca(const struct hm_https *https,
                                                   struct hm_bytes site)
{
    const struct hm_module_record *authority = hm_orders_authority(https, site);
    return hm_private_ca_is_selected(authority) ? nullptr : authority;
}

bool hm_orders_lack_uacme(const struct hm_https *https, struct hm_bytes site)
{
    return access(PROGRAM, X_OK) != 0 && !hm_orders_is_covered(https, site) &&
           find_acme_ca(https, site);
}

/* ---- the account ---- */

/* Appends the PEM keys of the cluster's current and former ACME accounts. Returns false if the
 * account is missing, cannot be decrypted, or is exposed. */
static bool read_account(const struct hm_https *https, struct hm_buf *pem)
{
    const struct hm_module_record *record =
        hm_https_find(https, HM_HTTPS_ACCOUNT, (struct hm_bytes){0});
    return record && hm_https_open(https, record->value, pem) &&
           !hm_shared_secret_is_exposed(&https->secret, record);
}

static void make_account(const struct hm_https *https, struct hm_bytes former)
{
    HM_LOCAL_KEY(keys);
    HM_LOCAL(hm_arena, arena);
    HM_LOCAL(hm_buf, sealed);
    char *text;
    EVP_PKEY *key = EVP_EC_gen("P-256");
    BIO *file = BIO_new(BIO_s_mem());
    bool made = key && file && PEM_write_bio_PrivateKey(file, key, NULL, NULL, 0, NULL, NULL);
    HM_ASSERT(made);
    size_t size = (size_t)BIO_get_mem_data(file, &text);
    hm_buf_reserve(&keys,
                   (1 + FORMER_MAX) * size); /* avoid stray copies; all keys are equally long */
    hm_buf_append(&keys, text, size);
    hm_buf_append(&keys, former.data, hm_min(former.size, FORMER_MAX * size));
    hm_https_seal(https, hm_buf_view(&keys), &sealed);
    BIO_free(file);
    EVP_PKEY_free(key);
    struct hm_module_change change =
        hm_https_change(HM_HTTPS_ACCOUNT, (struct hm_bytes){0}, hm_buf_view(&sealed), &arena);
    (void)hm_https_write_if_same(https, change.key, &change, 1);
}

void hm_orders_export_account(const struct hm_https *https, struct hm_buf *out)
{
    HM_LOCAL_KEY(key);
    const struct hm_module_record *record;
    struct hm_bytes zone;
    if (!read_account(https, &key) && key.size == 0) {
        return;
    }
    for (size_t cursor = 0; (record = hm_https_next(https, ON, &cursor, &zone));) {
        if (!hm_private_ca_is_selected(record)) {
            hm_buf_printf(out, "%.*s ", HM_TEXT(record->value));
        }
    }
    hm_buf_printf(out, "\n%.*s", HM_TEXT(key));
}

/* Replies with the sites that would get certificates if a CA were set for this zone. */
static void preview_orders(const struct hm_https *https, uint64_t token, struct hm_bytes zone)
{
    HM_LOCAL(hm_buf, names);
    struct hm_bytes site;
    for (size_t cursor = 0;
         names.size < NAMES_BYTES && hm_https_next(https, HM_HTTPS_VHOST, &cursor, &site);) {
        if (is_ca_responsible(zone, site) && !(hm_is_wildcard(site) && hm_is_wildcard(zone))) {
            hm_buf_printf(&names, "\n  %.*s%s", HM_TEXT(site),
                          hm_is_wildcard(site) && !hm_https_find(https, ON, site)
                              ? ": skipped, because a wildcard certificate requires `--wildcard`"
                              : "");
        }
    }
    if (hm_is_wildcard(zone)) {
        hm_buf_printf(&names, "\n  %.*s", HM_TEXT(zone));
    }
    hm_module_reply(https->ctx, token, &(struct hm_reply){.body = hm_buf_view(&names)});
}

/* Returns a CA's URL without the account binding after `#`. */
static struct hm_bytes directory_of(struct hm_bytes url)
{
    const uint8_t *mark = memchr(url.data, '#', url.size);
    return (struct hm_bytes){url.data, mark ? (size_t)(mark - url.data) : url.size};
}

static uint64_t hash_authority(const struct hm_module_record *authority)
{
    return hm_hash(0, directory_of(authority->value));
}

/* Requires that the account exists. */
static struct hm_order_source describe_source(const struct hm_https *https,
                                              const struct hm_module_record *authority)
{
    return (struct hm_order_source){
        .ca_hash = hash_authority(authority),
        .account_index = hm_https_find(https, HM_HTTPS_ACCOUNT, (struct hm_bytes){0})->index,
        .is_by_dns = hm_bytes_has_prefix(authority->key, hm_bytes_of_text(ON "*."))};
}

bool hm_orders_has_previous_issuer(const struct hm_https *https, struct hm_bytes site,
                                   hm_ms until_ms)
{
    const struct hm_module_record *record = hm_https_find(https, HM_HTTPS_ISSUER, site);
    const struct hm_module_record *authority = find_acme_ca(https, site);
    struct hm_issuer_record issuer;
    if (!authority || !hm_issuer_record_read(record, &issuer)) {
        return false;
    }
    /* An upload, or an order by release 1.2, replaces the certificate but not the record. */
    return issuer.until_ms == until_ms && issuer.ca_hash != hash_authority(authority);
}

/* Returns an error message if this CA cannot issue certificates for the zone, otherwise NULL. */
static const char *check_zone(struct hm_bytes zone, struct hm_bytes url)
{
    static const char own[] = "letsencrypt.org";
    if (hm_is_wildcard(zone)) {
        zone = hm_parent_domain(zone);
    }
    if (!hm_name_is_domain(zone)) {
        return "invalid zone: expected a domain name such as corp.internal";
    }
    if (!hm_certificate_name_is_public(zone) && memmem(url.data, url.size, own, strlen(own))) {
        return "Let's Encrypt cannot issue certificates for a private zone. Specify another "
               "certificate authority with `--directory URL`";
    }
    return NULL;
}

void hm_orders_switch(struct hm_https *https, const struct hm_role_request *request)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_bytes zone = request->body, url = hm_text_word(&zone);
    bool is_off = hm_text_is(url, "off");
    zone = hm_text_word(&zone);
    if (is_off) {
        url.size = 0;
    }
    struct hm_module_change changes[ZONES_MAX] = {hm_https_change(ON, zone, url, &arena)};
    size_t count = 1;
    zone.data = changes[0].key.data + strlen(ON); /* the key has the zone in lower case */
    const char *wrong = NULL;
    if (request->body.size > SWITCH_MAX) {
        wrong = "the ACME directory URL is too long";
    } else if (hm_text_is(url, HM_PRIVATE_AUTHORITY)) {
        wrong = "the ACME directory must be a URL";
    } else if (!is_off && zone.size) {
        wrong = check_zone(zone, url);
    }
    if (wrong) {
        hm_https_refuse(https, request->token, HM_BAD_ARGUMENT, wrong);
    } else if (is_off && zone.size && !hm_https_find(https, ON, zone)) {
        hm_https_refuse(
            https, request->token, HM_NOT_FOUND,
            "cannot disable HTTPS for this zone: it was not enabled separately. Specify the zone "
            "as you did for `hivemind https on`, or disable all zones with `hivemind https off`");
    } else if (!is_off && access(PROGRAM, X_OK) != 0) {
        hm_https_refuse(
            https, request->token, HM_NOT_FOUND,
            "cannot enable HTTPS: uacme is not installed on this machine. Install the package "
            "uacme on every nginx machine");
    } else if (!is_off && !hm_https_is_ready(https, request->token)) {
        return;
    } else if (!is_off && hm_is_wildcard(zone) && !has_zone(https, zone)) {
        hm_https_refuse(https, request->token, HM_NOT_FOUND,
                        "cannot obtain a wildcard certificate: the DNS-01 challenge requires this "
                        "cluster's DNS servers to serve the zone. Run `hivemind dns zones` to list "
                        "the zones that they serve");
    } else if (request->number == HM_NGINX_REQUEST_SITES) {
        preview_orders(https, request->token, zone);
    } else {
        const struct hm_module_record *old = hm_https_find(https, ON, zone);
        bool is_other =
            old && !is_off && !hm_bytes_equal(directory_of(old->value), directory_of(url));
        hm_buf_printf(&https->reply_text, "automatic HTTPS is %s%s%.*s%s",
                      is_off ? "disabled" : "enabled", zone.size ? " for " : "", HM_TEXT(zone),
                      is_other ? " (certificates from the previous CA stay in use until renewal; "
                                 "to replace one now, run `hivemind https renew SITE`)"
                               : "");
        struct hm_bytes other;
        for (size_t cursor = 0; is_off && !zone.size && count < ZONES_MAX &&
                                hm_https_next(https, ON, &cursor, &other);) {
            changes[count++] = hm_https_change(ON, other, url, &arena);
        }
        if (count == ZONES_MAX) {
            hm_buf_append_text(&https->reply_text,
                               " (more zones may still be enabled: run this command again)");
        }
        hm_https_write(https, request->token, changes, count);
    }
}

void hm_orders_renew(struct hm_https *https, const struct hm_role_request *request)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_bytes site = request->body;
    struct hm_name service;
    struct hm_module_change change =
        hm_https_change(HM_HTTPS_ORDER, site, hm_bytes_of_text("+0 0"), &arena);
    site.data = change.key.data + strlen(HM_HTTPS_ORDER); /* the key has the site in lower case */
    if (!hm_https_find(https, HM_HTTPS_ORDER, site) || !hm_orders_authority(https, site) ||
        (!hm_is_wildcard(site) && !hm_module_vhost(https->ctx, site, &service))) {
        hm_https_refuse(
            https, request->token, HM_NOT_FOUND,
            "cannot renew the certificate: automatic HTTPS does not manage this site. Replace the "
            "certificate with `hivemind https add`, or check the name with `hivemind https list`");
        return;
    }
    if (!hm_https_is_ready(https, request->token)) {
        return;
    }
    const struct hm_module_record *record = hm_https_find(https, HM_HTTPS_ORDER, site);
    bool runs = hm_orders_is_running(record); /* two concurrent orders would both fail */
    if (runs && record->value.data[0] != '+' && hm_https_find(https, HM_HTTPS_SITE, site)) {
        /* The running request may be only a renewal check, which issues no certificate. */
        hm_https_refuse(https, request->token, HM_BUSY,
                        "a request to the CA for this certificate is in progress: try again");
        return;
    }
    hm_buf_printf(&https->reply_text, "renewal of the certificate for %.*s %s", HM_TEXT(site),
                  runs ? "is already in progress" : "requested");
    if (runs) {
        hm_module_reply(https->ctx, request->token,
                        &(struct hm_reply){.reason = hm_buf_view(&https->reply_text)});
    } else { /* a just-claimed order would overwrite the request when it ends */
        https->token = request->token;
        https->write = hm_https_write_if_same(https, change.key, &change, 1);
    }
}

/* ---- running an order ---- */

/* If the current certificate is not yet due for renewal, appends it and returns the time of the
 * next renewal check. Otherwise returns 0. */
static hm_ms read_current(const struct hm_https *https, const struct hm_acme_order *order,
                          struct hm_buf *certificate)
{
    static const char begin[] = "-----BEGIN CERTIFICATE-----", end[] = "-----END CERTIFICATE-----";
    HM_LOCAL_KEY(text);
    struct hm_certificate_details details;
    const struct hm_module_record *sealed =
        hm_https_find(https, HM_HTTPS_SITE, hm_bytes_of_text(order->site));
    if (!sealed || order->is_renewal || hm_shared_secret_is_exposed(&https->secret, sealed) ||
        !hm_https_open(https, sealed->value, &text) ||
        !hm_https_read_sealed(https, sealed->value, &details)) {
        return 0;
    }
    hm_ms next = hm_orders_next_renewal_check(details.from_ms, details.until_ms);
    const uint8_t *to = memmem(text.data, text.size, end, strlen(end));
    if (next <= hm_wall_ms() || !to || memcmp(text.data, begin, strlen(begin)) != 0) {
        return 0; /* renewal is due, or the text does not begin with a certificate */
    }
    hm_buf_append(certificate, text.data, (size_t)(to - text.data) + strlen(end));
    return next;
}

bool hm_orders_read_binding(const struct hm_https *https, struct hm_bytes url, struct hm_buf *out)
{
    uint8_t sealed[SWITCH_MAX / 2];
    size_t size = 0;
    const uint8_t *mark = memchr(url.data, '#', url.size);
    return !mark ||
           (sodium_hex2bin(sealed, sizeof sealed, (const char *)mark + 1,
                           (size_t)(url.data + url.size - mark) - 1, NULL, &size, NULL) == 0 &&
            hm_https_open(https, (struct hm_bytes){sealed, size}, out));
}

/* Continues the order once this node's claim is committed. */
void hm_orders_written(struct hm_https *https, uint64_t write, const struct hm_reply *answer)
{
    HM_LOCAL_KEY(key);
    HM_LOCAL_KEY(input);
    HM_LOCAL_KEY(binding);
    HM_LOCAL(hm_buf, current);
    struct hm_acme_orders *orders = &https->orders;
    struct hm_acme_order *order =
        HM_FIND(orders->slots.items, HM_ORDERS_MAX, one, one->write == write);
    if (!order) {
        return;
    }
    order->write = 0;
    orders->next = 0; /* after a failed claim, other orders may start */
    struct hm_bytes site = hm_bytes_of_text(order->site);
    const struct hm_module_record *authority = find_acme_ca(https, site);
    snprintf(order->directory, sizeof order->directory, "/dev/shm/hivemind-acme-XXXXXX");
    if (answer->status != HM_OK || !authority || !read_account(https, &key)) {
        order->directory[0] = 0;
        return;
    }
    if (!mkdtemp(order->directory) ||
        (order->opened = open(order->directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC)) < 0) {
        hm_module_log(https->ctx, HM_LOG_WARN, "certificate request failed",
                      "site=%s reason=\"/dev/shm: %s\"", order->site, strerror(errno));
        order->directory[0] = 0;
        return;
    }
    /* Any nginx node may have written the account, and a shell evaluates it, so allow only PEM
     * characters. */
    HM_EACH(key.data, key.size, byte) {
        bool is_pem_character = isalnum(*byte) || (*byte && strchr("+/=- \n", *byte));
        if (!is_pem_character) {
            *byte = '?';
        }
    }
    hm_buf_reserve(&input, HM_MODULE_INPUT_BYTES_MAX); /* avoid stray copies of the key */
    hm_buf_printf(&input, "KEY='%.*s'\neval \"$SCRIPT\"\n", HM_TEXT(key));
    order->source = describe_source(https, authority);
    order->was_cut = order->was_cut && order->source.is_by_dns;
    order->renewal_check_at = read_current(https, order, &current);
    (void)hm_orders_read_binding(https, authority->value, &binding);
    struct hm_module_variable variables[] = {
        {"SCRIPT", hm_bytes_of_text(script)},
        {"DIR", hm_bytes_of_text(order->directory)},
        {"SITE", site},
        {"HAS", hm_buf_view(&current)},
        {"EXPOSED", hm_bytes_of_text(hm_https_is_exposed(https, site) ? "yes" : "")},
        {"URL", authority->value},
        {"EAB", hm_buf_view(&binding)},
        {"PROOF", hm_bytes_of_text(order->source.is_by_dns ? "dns-01" : "http-01")}};
    if (!orders->runner) {
        orders->runner = hm_module_runner_new(https->ctx, 16, 1);
    }
    (void)hm_module_runner_run(orders->runner,
                               &(struct hm_module_command){.path = "/bin/sh",
                                                           .variables = variables,
                                                           .variable_count = HM_COUNT(variables),
                                                           .input = hm_buf_view(&input)});
    order->deadline = hm_module_now(https->ctx) + ORDER_MS;
}

/* ---- challenges ---- */

/* Publishes the http-01 response in a challenge record. From there it reaches all nginx nodes and,
 * through the dc role, other data centers to which the name may currently resolve. Returns true
 * once it has had time to propagate. */
static bool publish_challenge(const struct hm_https *https, struct hm_acme_order *order)
{
    HM_LOCAL(hm_buf, proof);
    HM_LOCAL(hm_buf, words);
    const struct hm_module_record *record =
        hm_https_find(https, HM_HTTPS_ORDER, hm_bytes_of_text(order->site));
    hm_ms now = hm_module_now(https->ctx);
    unsigned count;
    if (!order->propagated_at && record && hm_text_read_at(order->opened, "proof", &proof)) {
        HM_LOCAL(hm_arena, arena);
        struct hm_federation_summary federation;
        struct hm_bytes rest = hm_buf_view(&proof); /* "NAME RESPONSE" */
        struct hm_acme_challenge challenge = {.name = hm_text_word(&rest)};
        challenge.response = hm_text_word(&rest);
        hm_ms next = hm_orders_read(record->value, &count, &words);
        (void)write_order(https, order, &challenge, "%llu %u %s", (unsigned long long)next, count,
                          hm_buf_text(&words));
        bool is_federated =
            hm_federation_find_summary(https->ctx, HM_HTTPS_FEDERATION_ROLE, &arena, &federation);
        order->propagated_at = now + (is_federated ? FEDERATED_PROPAGATION_MS : PROPAGATION_MS);
    }
    return order->propagated_at && now >= order->propagated_at;
}

static void answer_uacme(struct hm_acme_order *order, struct hm_bytes how)
{
    HM_AUTO_CLOSE int file =
        openat(order->opened, "proved", O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    if (file >= 0 && dprintf(file, "%.*s\n", HM_TEXT(how)) > 0) {
        order->is_proved = true;
    }
}

/* Sends the next dns-01 step to the dns role: add the record, check that all DNS servers serve
 * it, and remove it when the order is over. */
static void send_dns_step(const struct hm_https *https, struct hm_acme_order *order, bool is_over)
{
    HM_LOCAL(hm_buf, body);
    struct hm_outgoing_request request = {.role = "dns", .number = HM_DNS_REQUEST_CHALLENGE};
    hm_buf_append_text(&body, is_over ? "remove " : "add ");
    bool is_wanted = hm_text_read_at(order->opened, "proof", &body);
    if (is_over && order->was_cut) { /* also remove leftovers of the previous order */
        hm_buf_clear(&body);
        hm_buf_printf(&body, "remove %s", order->site + (*order->site == '*' ? 2 : 0));
        is_wanted = true;
    }
    if (order->published && !is_over) {
        request.number = HM_DNS_REQUEST_SERVED;
        hm_buf_clear(&body);
        hm_buf_printf(&body, "%llu", (unsigned long long)order->published);
    }
    request.body = hm_buf_view(&body);
    if (is_wanted && (is_over || !order->is_proved)) {
        (void)!hm_module_request(https->ctx, &request,
                                 &order->request_id); /* on failure, the next tick retries */
    }
}

bool hm_orders_answered(struct hm_https *https, uint64_t request_id, const struct hm_reply *reply)
{
    struct hm_acme_order *order =
        HM_FIND(https->orders.slots.items, HM_ORDERS_MAX, one, one->request_id == request_id);
    if (!order) {
        return hm_clock_answered(&https->clock, https->ctx, request_id, reply);
    }
    order->request_id = 0;
    bool succeeded = reply->status == HM_OK;
    bool is_late =
        order->published && hm_module_now(https->ctx) + ORDER_RESERVE_MS < order->deadline;
    if (!order->directory[0]) { /* the record was removed, so the slot is free */
        https->orders.next = 0;
        return true;
    }
    if (!succeeded && is_late) {
        return true; /* the check is repeated */
    }
    if (succeeded && order->published && !publish_challenge(https, order)) {
        return true;
    }
    if (succeeded && !order->published) {
        order->published = hm_max(reply->index, 1);
        send_dns_step(https, order, false);
    } else {
        answer_uacme(order, succeeded ? hm_bytes_of_text("ok") : reply->reason);
    }
    return true;
}

/* ---- the end of an order ---- */

/* Stores the certificate or the error in `result`. Requires that no https->write is pending. */
static void end_order(struct hm_https *https, struct hm_acme_order *order, struct hm_buf *result,
                      bool is_silent)
{
    struct hm_acme_orders *orders = &https->orders;
    /* Another node may be able to reach the CA, and can take over immediately. */
    orders->silent_until[order->authority] = is_silent ? hm_wall_ms() + ORDER_MS : 0;
    const char *words = result->size ? hm_buf_text(result) : "no response from the CA";
    bool has_certificate = strncmp(words, "-----BEGIN", 10) == 0;
    bool is_not_due = order->renewal_check_at && !result->size;
    if (!is_not_due) {
        hm_order_slots_note_result(&orders->slots, &order->source, has_certificate);
    }
    /* The record is gone if a certificate was added or removed meanwhile. */
    bool is_wanted = hm_https_find(https, HM_HTTPS_ORDER, hm_bytes_of_text(order->site));
    if (is_wanted && has_certificate) {
        hm_https_add_ordered(https, order, hm_buf_view(result));
        words = hm_buf_text(&https->reply_text);
    }
    if (is_wanted && (is_not_due || (order->renewal_check_at && is_silent))) {
        (void)write_order(https, order, NULL, "%llu", (unsigned long long)order->renewal_check_at);
    } else if (is_wanted && !https->write) {
        int size = (int)hm_min(strcspn(words, "\n"), 300);
        (void)write_order(https, order, NULL, "%llu %u %s: %.*s",
                          (unsigned long long)(is_silent ? 0 : next_try(order, order->count)),
                          order->count - is_silent, hm_module_name(https->ctx)->text, size, words);
    }
    if (order->source.is_by_dns) {
        send_dns_step(https, order, true);
    }
    close(order->opened);
    order->directory[0] = 0;
    orders->next = 0;
}

/* Serves the challenge of a running uacme, or ends its order. */
static void advance_order(struct hm_https *https, struct hm_acme_order *order)
{
    HM_LOCAL_KEY(result);
    hm_buf_reserve(&result, RESULT_BYTES); /* avoid stray copies of the key */
    bool is_silent = hm_text_read_at(order->opened, "silence", &result);
    if (is_silent || hm_text_read_at(order->opened, "result", &result) ||
        hm_module_now(https->ctx) >= order->deadline) {
        if (!https->write) { /* otherwise a later tick ends the order */
            end_order(https, order, &result, is_silent);
        }
        return;
    }
    bool has_propagated = publish_challenge(https, order);
    if (order->source.is_by_dns) {
        send_dns_step(https, order, false);
    } else if (has_propagated && !order->is_proved) {
        answer_uacme(order, hm_bytes_of_text("ok"));
    }
}

void hm_orders_stop(struct hm_https *https)
{
    hm_module_runner_free(https->orders.runner);
    https->orders.runner = NULL;
    HM_EACH(https->orders.slots.items, HM_ORDERS_MAX, order) {
        const char *const command[] = {"/bin/rm", "-rf", order->directory, NULL};
        pid_t pid;
        if (!order->directory[0]) {
            continue;
        }
        close(order->opened);
        if (hm_child_process_start(*command, command, environ, -1, -1, &pid) == 0) {
            waitpid(pid, NULL, 0);
        }
    }
}

bool hm_orders_is_wanted(const struct hm_https *https, struct hm_bytes site)
{
    struct hm_name service;
    /* A wildcard certificate also covers the zone apex, and is renewed for both. */
    return hm_module_vhost(https->ctx, site, &service) ||
           hm_https_find(https, ON "*.", hm_is_wildcard(site) ? hm_parent_domain(site) : site);
}

void hm_orders_forget_site(const struct hm_https *https)
{
    const struct hm_module_record *record;
    struct hm_bytes site;
    unsigned count;
    for (size_t cursor = 0; (record = hm_https_next(https, HM_HTTPS_ORDER, &cursor, &site));) {
        HM_LOCAL(hm_arena, arena);
        HM_LOCAL(hm_buf, words);
        hm_ms retention_ms =
            (hm_https_find(https, HM_HTTPS_SITE, site) ? GONE_DAYS : 1) * (hm_ms)DAY_MS;
        bool is_old = hm_wall_ms() > hm_orders_read(record->value, &count, &words) + retention_ms;
        if (is_old && !hm_orders_is_wanted(https, site)) {
            struct hm_module_change changes[] = {
                hm_https_change(HM_HTTPS_ORDER, site, (struct hm_bytes){0}, &arena),
                hm_https_change(HM_HTTPS_ISSUER, site, (struct hm_bytes){0}, &arena),
                hm_https_change(HM_HTTPS_SITE, site, (struct hm_bytes){0}, &arena)};
            (void)hm_https_write_if_same(https, changes[0].key, changes, HM_COUNT(changes));
            return;
        }
    }
}

/* Chooses a due order that may start, and sets the time of the next search. The service is chosen
 * at random, so that a service with many sites does not starve the others. Returns false if there
 * is no such order. */
static bool choose_order(struct hm_https *https, struct hm_acme_order *chosen)
{
    struct hm_acme_orders *orders = &https->orders;
    const struct hm_module_record *authority, *record;
    struct hm_bytes site;
    uint64_t seed = randombytes_random(), chance, least = UINT64_MAX;
    unsigned count;
    const char *kind = HM_HTTPS_VHOST;
    orders->next = HM_NEVER;
    for (size_t cursor = 0; (record = hm_https_next(https, kind, &cursor, &site)) || !*kind;) {
        if (!record) { /* continue with the wildcards after the virtual hosts */
            kind = ON;
            cursor = 0;
            continue;
        }
        if (hm_is_wildcard(site) != (*kind != 0) || hm_orders_is_covered(https, site) ||
            !(authority = find_acme_ca(https, site))) {
            continue;
        }
        struct hm_order_source source = describe_source(https, authority);
        if (!hm_order_slots_admit(&orders->slots, site, &source)) {
            continue;
        }
        size_t number = authority->index % HM_COUNT(orders->silent_until);
        hm_ms next = hm_max(next_order(https, site, &count), orders->silent_until[number]);
        orders->next = hm_min(orders->next, next);
        if (next <= hm_wall_ms() && (chance = hm_hash(seed, record->value)) < least &&
            hm_text_copy(site, chosen->site, sizeof chosen->site)) {
            least = chance;
            chosen->source = source;
            chosen->count = count + 1;
            chosen->authority = number;
        }
    }
    return least != UINT64_MAX;
}

static bool adds_certificate(const struct hm_https *https, const struct hm_acme_order *order)
{
    return !hm_https_find(https, HM_HTTPS_SITE, hm_bytes_of_text(order->site));
}

/* Claims a due order, which then runs in the free slot `order`. */
static void claim_order(struct hm_https *https, struct hm_acme_order *order)
{
    struct hm_acme_orders *orders = &https->orders;
    struct hm_acme_order chosen = {0};
    HM_LOCAL_KEY(key);
    hm_orders_forget_site(https);
    if (!read_account(https, &key)) {
        /* A CA that rejected the former account was recorded as unreachable. */
        memset(orders->silent_until, 0, sizeof orders->silent_until);
        make_account(https, hm_buf_view(&key));
        return;
    }
    if (!choose_order(https, &chosen)) {
        return;
    }
    *order = chosen;
    struct hm_bytes site = hm_bytes_of_text(order->site);
    const struct hm_module_record *record = hm_https_find(https, HM_HTTPS_ORDER, site);
    order->is_renewal = record && record->value.size && record->value.data[0] == '+';
    order->pause_max = longest_pause(https, site);
    bool is_new = adds_certificate(https, order);
    size_t reserved = HM_SUM(orders->slots.items, HM_ORDERS_MAX, other,
                             hm_order_is_active(other) && adds_certificate(https, other));
    if (!hm_https_has_room(https, is_new)) {
        (void)write_order(https, order, NULL, "%llu %u " HM_HTTPS_FULL,
                          (unsigned long long)next_try(order, order->count), order->count);
    } else if (is_new && !hm_https_has_room(https, reserved + 1)) {
        orders->next = HM_NEVER; /* until an active order ends, which may fail and leave room */
    } else {
        hm_ms next = hm_max(next_try(order, order->count - 1), hm_wall_ms() + ORDER_MS);
        order->was_cut = hm_orders_is_running(record);
        order->write =
            write_order(https, order, NULL, "%llu %u %s" HM_ORDER_RUNNING, (unsigned long long)next,
                        order->count, hm_module_name(https->ctx)->text);
    }
}

static bool may_claim(struct hm_https *https)
{
    bool is_writing =
        https->write || HM_FIND(https->orders.slots.items, HM_ORDERS_MAX, order, order->write);
    return !is_writing && hm_wall_ms() >= https->orders.next &&
           hm_module_now(https->ctx) >= https->secret.spread_at && access(PROGRAM, X_OK) == 0 &&
           hm_clock_compare(&https->clock, https->ctx) >= HM_CLOCK_UNDECIDED;
}

void hm_orders_tick(struct hm_https *https)
{
    struct hm_acme_orders *orders = &https->orders;
    /* If the clock stepped backward, reset the timers, which would otherwise be extended. */
    if (hm_wall_ms() < orders->ticked_at) {
        orders->next = 0;
    }
    orders->ticked_at = hm_wall_ms();
    for (size_t i = 0; i < HM_COUNT(orders->silent_until); i++) {
        if (orders->silent_until[i] > hm_wall_ms() + ORDER_MS) {
            orders->silent_until[i] = orders->next = 0;
        }
    }
    /* Claim first, so that the result of an order has a tick to reach the local records. */
    struct hm_acme_order *free_slot = hm_order_slots_find_free(&orders->slots);
    if (free_slot && may_claim(https)) {
        claim_order(https, free_slot);
    }
    HM_EACH(orders->slots.items, HM_ORDERS_MAX, order) {
        if (order->directory[0] && !order->request_id) {
            advance_order(https, order);
        }
    }
}
