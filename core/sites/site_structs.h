/* Declared sites in memory. site_messages.h converts them from and to the messages of each release.
 * A struct owns none of its texts and lists. */
#pragma once

#include "core/wire/message.h"

/* Forward authentication to a service, or a list of users. hm_site_login_kind tells them apart. */
struct hm_site_login {
    struct hm_name service;  /* lowercase; empty for the other kinds */
    struct hm_bytes path;    /* the path and query of the check */
    struct hm_bytes sign_in; /* where a browser without a session is redirected; may be empty */
    struct hm_bytes users;   /* the canonical text of the table from names to digests */
};

/* The values of the keys in site_keys.def. A zeroed struct states no key. */
struct hm_site_options {
    bool states_login; /* `login` applies, even if it is empty */
    struct hm_site_login login;
    struct hm_response_header *headers;
    uint32_t headers_count;
    bool states_body_size;
    uint64_t body_bytes_max;  /* 0: unlimited */
    uint32_t timeout_ms;      /* 0: not stated */
    struct hm_bytes deny;     /* comma-separated networks */
    struct hm_bytes redirect; /* the URL to which the whole site redirects */
};

struct hm_declared_route {
    struct hm_bytes prefix;
    struct hm_name service; /* lowercase; empty: the route selects no backend */
    bool strip;
    struct hm_bytes allow;    /* applies in addition to the allowlist of the site */
    bool omits_allow;         /* the route changes no allowlist; `allow` is then empty */
    struct hm_bytes redirect; /* the path or URL that replaces the prefix; empty: no redirect */
    struct hm_site_options options;
};

struct hm_site_declaration {
    struct hm_bytes name;   /* lowercase; may be a wildcard */
    struct hm_name service; /* lowercase; receives the requests without a route */
    struct hm_bytes allow;  /* `any`, or comma-separated networks; empty: no client is admitted */
    struct hm_domain *redirects; /* further names, which redirect to `name` */
    uint32_t redirects_count;
    struct hm_declared_route *routes;
    uint32_t routes_count;
    struct hm_site_options options;
};

/* The stored service of a site that only redirects. It is no valid service name, so no instance can
 * have it. An empty name would mark an invalid record. */
#define HM_SITE_NO_SERVICE "-"

[[nodiscard]] static inline bool hm_site_only_redirects(const struct hm_site_declaration *site)
{
    return site->options.redirect.size > 0;
}

/* Returns false if `owner`, the service of a site or of a grant, is HM_SITE_NO_SERVICE. */
[[nodiscard]] static inline bool hm_site_owner_is_service(const struct hm_name *owner)
{
    return !hm_name_is(owner, HM_SITE_NO_SERVICE);
}

/* Returns the owner as users see it: HM_SITE_NO_SERVICE becomes an empty name. */
[[nodiscard]] static inline struct hm_name hm_site_shown_service(const struct hm_name *owner)
{
    return hm_site_owner_is_service(owner) ? *owner : (struct hm_name){};
}

/* The value of a record in scope control.sites. */
struct hm_declared_name {
    /* For a redirect: its own name, with only the service, allowlist and options of the target. */
    struct hm_site_declaration site;
    struct hm_bytes target; /* for a redirect: the site that lists the name; otherwise empty */
};

struct hm_site_change {
    struct hm_site_declaration site; /* a deletion needs only the name */
    uint8_t action;                  /* enum hm_site_action */
    uint64_t index;                  /* precondition: `index` of the name's hm_listed_site */
};

/* An atomic change of several sites. */
struct hm_request_sites {
    struct hm_site_change *changes; /* at most one change for each site */
    uint32_t changes_count;
    bool take_over; /* a declaration may take an undeclared name from another service */
};

struct hm_sites_command {
    struct hm_request_sites request; /* without changes, the command only waits for nginx */
    uint32_t timeout_ms;             /* for the commit and for the nginx nodes */
};

/* A name that is declared, granted or reserved. */
struct hm_listed_site {
    struct hm_site_declaration site; /* for an undeclared name: the name, its service, and `any` */
    struct hm_bytes target;          /* as in hm_declared_name */
    uint8_t source;                  /* enum hm_site_source */
    uint64_t index;                  /* of the last change of the declaration; 0: undeclared */
};

struct hm_sites_page {
    struct hm_listed_site *sites; /* in bytewise order of their names */
    uint32_t sites_count;
    bool last;
};
