/* Requests to role nginx about sites and certificates. Only its nodes can read the private keys. */
#pragma once

enum hm_nginx_request {
    HM_NGINX_REQUEST_SECRET = 1, /* between nodes of the role (core/role_support/shared_secret.h) */
    /* Returns a JSON list with `site`, `issuer`, `until`, `state`, the command `fix` if the
     * operator must act, and the expiry `ends` in Unix seconds (0: no certificate yet). */
    HM_NGINX_REQUEST_CERTIFICATES,
    HM_NGINX_REQUEST_PUBLIC_KEY, /* returns the public key that encrypts added certificates */
    HM_NGINX_REQUEST_EXPORT, /* body: a site; returns PEM text, only to local root. Without a site:
                            the CA URLs and the ACME account key */
    /* These requests need the privilege to change shared data: */
    HM_NGINX_REQUEST_ADD,    /* body: encrypted PEM text; the reason says what was added */
    HM_NGINX_REQUEST_REMOVE, /* body: a site; if empty, the ACME account, which is then recreated */
    HM_NGINX_REQUEST_SITES,  /* body as for SWITCH; returns the sites, one per line */
    HM_NGINX_REQUEST_SWITCH, /* "URL ZONE" selects the CA for a zone; "off ZONE" disables ACME */
    HM_NGINX_REQUEST_RENEW,  /* body: a site whose certificate the cluster obtains */
    /* These requests need no privilege: */
    HM_NGINX_REQUEST_SITE_RULES, /* returns the JSON of ngx_hivemind/node/site_list.h */
    /* Body: a line with a service, followed by the value of its traffic split. Returns HM_OK if the
     * workers apply that split, and otherwise HM_BUSY. */
    HM_NGINX_REQUEST_SPLIT,
    /* Returns the traffic of the last minute (traffic_rows.h), and requires the privilege to run
     * commands. Body: empty for all services, their versions and their instances with errors, or
     * the name of a service for that service, its versions and its instances. */
    HM_NGINX_REQUEST_TRAFFIC,
    /* Body: an epoch and a position in feed `state`, as varints. Returns HM_OK if the workers apply
     * the records up to that position, and otherwise HM_BUSY. Since release 1.3. */
    HM_NGINX_REQUEST_POSITION = 48,
    /* Release 1.3 also used 49. */
    HM_NGINX_REQUEST_PAUSE = 552, /* like HM_NGINX_REQUEST_SPLIT, for a pause. Since release 3.0 */
    /* Since release 3.0. Returns a JSON list of the private CAs, with `zone`, the root's
     * `certificate` and `fingerprint`, its `url` (empty: the zone has no site), its expiry `ends`
     * in Unix seconds, and the booleans `enabled`, `redirect`, `readable`, `exposed` and
     * `in_backup`. Since release 3.1, `begins` is the start of the root's validity. */
    HM_NGINX_REQUEST_ROOTS = 570,
    /* These requests need the privilege to change shared data: */
    /* Body as for PRIVATE_ON. Returns a JSON object with two lists of the zone's sites: `replaced`,
     * which have another CA's certificate, and the other `sites`. */
    HM_NGINX_REQUEST_PRIVATE_PREVIEW,
    /* Body: a zone, optionally followed by HM_NGINX_REDIRECT_ON or HM_NGINX_REDIRECT_OFF. Returns
     * the zone's item of ROOTS. */
    HM_NGINX_REQUEST_PRIVATE_ON,
    HM_NGINX_REQUEST_KEEP_ROOT,        /* body: a zone */
    HM_NGINX_REQUEST_DELETE_ROOT,      /* body: a zone; returns HM_BUSY until the last step */
    HM_NGINX_REQUEST_ADD_REDIRECTED,   /* like ADD, and starts the redirect to HTTPS */
    HM_NGINX_REQUEST_ADD_UNREDIRECTED, /* like ADD, and ends that redirect */
};

/* Whether HTTP is redirected to HTTPS. Since release 3.0, the response to an added certificate is
 * one of these words. */
#define HM_NGINX_REDIRECT_ON  "redirect"
#define HM_NGINX_REDIRECT_OFF "no-redirect"

/* The path at which each site serves the root of its zone's private CA. */
#define HM_PRIVATE_ROOT_PATH "/.well-known/hivemind/root.crt"

/* In the response to HM_NGINX_REQUEST_CERTIFICATES, a certificate of a private CA has this object,
 * with `fingerprint` and `exposed` as in HM_NGINX_REQUEST_ROOTS. */
#define HM_CERTIFICATE_KEY_ROOT "root"

/* In the response to HM_NGINX_REQUEST_CERTIFICATES, an entry with a `fix` has the object `details`.
 * These keys of the object are booleans. */
#define HM_CERTIFICATE_KEY_LACKS_UACME   "lacks_uacme"
#define HM_CERTIFICATE_KEY_UNREADABLE    "unreadable"
#define HM_CERTIFICATE_KEY_ONLY_EXPIRING "only_expiring" /* the near expiry is the only problem */
/* A site needs the certificate, which has expired or is about to. Since feature level 13. */
#define HM_CERTIFICATE_KEY_OVERDUE "overdue"
/* A private CA is responsible for the site. Since feature level 13. */
#define HM_CERTIFICATE_KEY_PRIVATE_CA "private_ca"
