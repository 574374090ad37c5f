/* Orders certificates for all sites by the ACME protocol (RFC 8555), with Debian's uacme.
 *
 * Scope `https` has a record "on ZONE" with the authority's URL for the sites of each zone, or for
 * all others; and "order NAME": when the site is ordered next, the number of orders since it had a
 * certificate, and what the authority said; with a `+` before, somebody wants another one though
 * the last one is valid. A node that orders first writes that it does, under the condition that the
 * record is as it was: so one node orders, and another one takes over after five minutes. While an
 * order runs, its record also has what the authority is to see (http-01), which every nginx
 * answers, also those of other data centres. The record "account " has the private key of the
 * account, sealed, and behind it those of up to three exposed accounts, which orders end.
 *
 * A record "on *.ZONE" has *.ZONE ordered, and ZONE, whose DNS servers the cluster has: they show
 * the authority a record (dns-01), which role dns adds. Sites below get no certificate of their
 * own. */
#pragma once

#include "ngx_hivemind/certificate_records.h"

/* At least once a second, when this node has the secret and all records. */
void hm_orders_tick(struct hm_https *https);
/* In the hook `written`. */
void hm_orders_written(struct hm_https *https, uint64_t write, const struct hm_reply *answer);
/* In the hook `fini`: ends the order that runs, with its directory. */
void hm_orders_stop(struct hm_https *https);
/* In the hook `answered`. False: it was about something else. */
bool hm_orders_answered(struct hm_https *https, uint64_t ask, const struct hm_reply *reply);
/* Appends the URLs of all authorities, and in the next line the private key of the account there;
 * nothing if there is no account. */
void hm_orders_export_account(const struct hm_https *https, struct hm_buf *out);
/* Appends what an authority wants of a new account, which is sealed behind the `#` of its URL.
 * False: there is something, and it cannot be read. */
bool hm_orders_read_binding(const struct hm_https *https, struct hm_bytes url, struct hm_buf *out);
/* Is a certificate for this site ordered by the cluster, but not here, as there is no uacme? */
bool hm_orders_miss_program(const struct hm_https *https, struct hm_bytes site);
/* The record that names the authority for a site, that of the longest zone; NULL: there is none. */
const struct hm_module_record *hm_orders_authority(const struct hm_https *https,
                                                   struct hm_bytes site);
/* Reads the record of an order: when the site is ordered next, after how many orders, and how the
 * last one went, if not well. */
hm_ms hm_orders_read(struct hm_bytes value, unsigned *count, struct hm_buf *words);
/* When the authority is asked next about a certificate that is valid from one time to another:
 * after two thirds of its lifetime for a new one. If this machine's uacme can, it asks daily before
 * whether the authority wants that earlier. */
uint64_t hm_orders_next_look(uint64_t from_ms, uint64_t until_ms);
/* HM_NGINX_ASK_SWITCH, and HM_NGINX_ASK_SITES. */
void hm_orders_switch(struct hm_https *https, const struct hm_question *question);
/* HM_NGINX_ASK_RENEW. */
void hm_orders_renew(struct hm_https *https, const struct hm_question *question);
