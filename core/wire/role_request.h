/* Requests to a role. A message role_ask contains the role, a request number and a body. */
#pragma once

#include "core/wire/message.h"

#include <hivemind/dns_requests.h>
#include <hivemind/sites.h>

/* The maximum size of a request, and of a response. */
#define HM_ROLE_ASK_BYTES_MAX (1u << 20)

/* Between dns nodes: requests the secret that encrypts their keys (core/roles/shared_secret.h). */
#define HM_ROLE_ASK_DNS_SECRET 17u

/* Returns the VIPs from role vip, as a JSON list with `address`, `service` and `host`. */
#define HM_ROLE_ASK_VIPS 1u

/* Requests to role nginx about certificates. Only its nodes can read the private keys. */
enum hm_nginx_ask {
    HM_NGINX_ASK_SECRET = 1, /* between nodes of the role (core/roles/shared_secret.h) */
    /* Returns a JSON list with `site`, `issuer`, `until`, `state`, the command `fix` if the
     * operator must act, and the expiry `ends` in Unix seconds (0: no certificate yet). */
    HM_NGINX_ASK_CERTIFICATES,
    HM_NGINX_ASK_PUBLIC_KEY, /* returns the public key that encrypts added certificates */
    HM_NGINX_ASK_EXPORT, /* body: a site; returns PEM text, only to local root. Without a site: the
                            CA URLs and the ACME account key */
    /* These requests need the privilege to change shared data: */
    HM_NGINX_ASK_ADD,    /* body: encrypted PEM text; returns what was added */
    HM_NGINX_ASK_REMOVE, /* body: a site; if empty, the ACME account, which is then recreated */
    HM_NGINX_ASK_SITES,  /* body as for SWITCH; returns the sites, one per line */
    HM_NGINX_ASK_SWITCH, /* "URL ZONE" selects the CA for a zone; "off ZONE" disables ACME */
    HM_NGINX_ASK_RENEW,  /* body: a site whose certificate the cluster obtains */
};

/* Extracts a role request. Returns false if `message` is not a role request. */
bool hm_role_request_unwrap(const struct hm_message *message, struct hm_role_ask *out);

/* Returns `answer`, or an error if its data exceeds HM_ROLE_ASK_BYTES_MAX. Receivers apply this
 * check too, because an attacker may send more, and parsed JSON needs up to a hundred times as
 * much memory. */
struct hm_answer hm_role_answer_bounded(struct hm_answer answer);
