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
    HM_NGINX_REQUEST_ADD,    /* body: encrypted PEM text; returns what was added */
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
};

/* In the response to HM_NGINX_REQUEST_CERTIFICATES, an entry with a `fix` has the object `details`.
 * These keys of the object are booleans. */
#define HM_CERTIFICATE_KEY_LACKS_UACME   "lacks_uacme"
#define HM_CERTIFICATE_KEY_UNREADABLE    "unreadable"
#define HM_CERTIFICATE_KEY_ONLY_EXPIRING "only_expiring" /* the near expiry is the only problem */
/* A site needs the certificate, which has expired or is about to. Since feature level 13. */
#define HM_CERTIFICATE_KEY_OVERDUE "overdue"
