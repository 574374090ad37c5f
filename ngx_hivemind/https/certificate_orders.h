/* Obtains certificates for sites with ACME (RFC 8555), by running uacme. Records in scope
 * `https`:
 *
 * - "on ZONE": the CA's URL for the sites in a zone, or for all remaining sites.
 * - "on *.ZONE": requests a certificate for *.ZONE and ZONE with the dns-01 challenge, whose
 *   record
 *  the dns role adds. Sites that the wildcard covers get no separate certificate.
 * - "order NAME": the time of the next order, the number of attempts since the last certificate,
 *   and the CA's last message. A leading `+` forces renewal of a valid certificate. A node claims
 *   an order by compare-and-swap on this record; another node takes over after five minutes. During
 *   an order, HM_HTTPS_CHALLENGES_SCOPE has the http-01 response, which every nginx node serves,
 *   including those in other data centers.
 * - "issuer NAME": the CA of the last ordered certificate; see issuer_record.h.
 * - "account ": the encrypted account key, followed by the keys of up to three exposed accounts,
 *  which later orders deactivate. */
#pragma once

#include "ngx_hivemind/https/certificate_records.h"

/* Automatic HTTPS replaces an uploaded certificate this long before its expiry. */
constexpr hm_ms HM_UPLOADED_MARGIN_MS = 3'600'000;

/* Call at least once a second while this node has the secret and all records. */
void hm_orders_tick(struct hm_https *https);
/* Call from the `written` hook. */
void hm_orders_written(struct hm_https *https, uint64_t write, const struct hm_reply *answer);
/* Aborts the running orders and removes their directories. Call from the `fini` hook. */
void hm_orders_stop(struct hm_https *https);
/* Call from the `role_reply` hook. Returns false if the reply belongs to another request. */
bool hm_orders_answered(struct hm_https *https, uint64_t request_id, const struct hm_reply *reply);
/* Returns true if a service or an automatic wildcard certificate needs the site's certificate. */
bool hm_orders_is_wanted(const struct hm_https *https, struct hm_bytes site);
/* Removes the certificate and order of one site that has had no service for days, so that transient
 * names do not use up the limit. The certificate is ordered again if the site returns. */
void hm_orders_forget_site(const struct hm_https *https);
/* Returns true if an automatic wildcard certificate covers the site, and the site has no separate
 * certificate. */
bool hm_orders_is_covered(const struct hm_https *https, struct hm_bytes site);
/* Returns true if the site's certificate, which expires at `until_ms`, was ordered from a CA other
 * than the site's current CA. Returns false if the issuer is unknown. */
bool hm_orders_has_previous_issuer(const struct hm_https *https, struct hm_bytes site,
                                   hm_ms until_ms);
/* Appends a line with the URLs of all CAs, followed by the account's private key. Appends
 * nothing if there is no account. */
void hm_orders_export_account(const struct hm_https *https, struct hm_buf *out);
/* Appends the external account binding, which is stored encrypted after the `#` of the CA's URL.
 * Returns false if a binding exists but cannot be decrypted. */
bool hm_orders_read_binding(const struct hm_https *https, struct hm_bytes url, struct hm_buf *out);
/* Returns true if the site uses an ACME CA, but uacme is not installed on this node. */
bool hm_orders_lack_uacme(const struct hm_https *https, struct hm_bytes site);
/* Returns the record with the CA for a site (longest matching zone), or NULL. */
const struct hm_module_record *hm_orders_authority(const struct hm_https *https,
                                                   struct hm_bytes site);
/* Returns true if the order with this record is running or was interrupted. `record` may be NULL.
 */
bool hm_orders_is_running(const struct hm_module_record *record);
/* Parses an order record. Returns the time of the next order, and stores the number of attempts
 * in `count` and the last error, if any, in `words`. */
hm_ms hm_orders_read(struct hm_bytes value, unsigned *count, struct hm_buf *words);
/* Returns when to contact the CA next about a certificate with this validity period. Renewal is
 * due after two thirds of the lifetime. Until then, if the local uacme supports it, the node
 * checks daily whether the CA requests an earlier renewal. */
uint64_t hm_orders_next_renewal_check(uint64_t from_ms, uint64_t until_ms);
/* Handles HM_NGINX_REQUEST_SWITCH and HM_NGINX_REQUEST_SITES. */
void hm_orders_switch(struct hm_https *https, const struct hm_role_request *request);
/* Handles HM_NGINX_REQUEST_RENEW. */
void hm_orders_renew(struct hm_https *https, const struct hm_role_request *request);
