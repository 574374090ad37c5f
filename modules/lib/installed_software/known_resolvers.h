/* Detects this machine's DNS resolver, and generates its configuration for forwarding a zone. */
#pragma once

#include "core/base/ids.h"

#define HM_RESOLV_CONF          "/etc/resolv.conf"
#define HM_RESOLVER_SERVERS_MAX 3u /* DNS servers in a generated file */
/* The negative trust anchors of systemd-resolved; also in modules/commands/setup/resolver.sh. */
#define HM_RESOLVER_ANCHORS_FILE "/etc/dnssec-trust-anchors.d/hivemind.negative"

enum hm_resolver_kind {
    HM_RESOLVER_NONE,            /* /etc/resolv.conf has no server, or a local one that does not
                                    run */
    HM_RESOLVER_REMOTE,          /* servers in the network, which cannot be configured from here */
    HM_RESOLVER_OTHER,           /* a local program that hivemind cannot configure */
    HM_RESOLVER_HIVEMIND,        /* the node's own DNS server */
    HM_RESOLVER_RESOLVED,        /* this one and those below can be configured to forward a zone */
    HM_RESOLVER_DNSMASQ,         /* */
    HM_RESOLVER_NETWORK_MANAGER, /* the dnsmasq that NetworkManager runs */
    HM_RESOLVER_UNBOUND,
};

struct hm_local_resolver {
    enum hm_resolver_kind kind;
    struct hm_addr server; /* the first server in resolv.conf, with port 53; or none */
    char program[64];      /* local program, "dnsmasq"; empty: none or unknown */
};

/* How to make a resolver forward a zone: the file to write, and the unit to restart after that. */
struct hm_resolver_setup {
    const char *name; /* "systemd-resolved" */
    const char *file; /* NULL: it cannot be configured */
    const char *unit; /* the unit to restart afterwards */
};

/* Finds this machine's resolver. */
void hm_resolver_find(struct hm_local_resolver *out);

/* Returns the first name server in resolv.conf text, or none. The C library uses the other
 * servers only if the first does not respond. */
struct hm_addr hm_resolver_parse(struct hm_bytes resolv_conf);
/* The kind of a resolver, from the names of its program and unit ("": unknown). */
enum hm_resolver_kind hm_resolver_kind_of(const char *program, const char *unit);

const struct hm_resolver_setup *hm_resolver_setup(enum hm_resolver_kind kind);
/* Returns how many DNS servers the resolver's file may list; at most HM_RESOLVER_SERVERS_MAX. */
size_t hm_resolver_servers_max(enum hm_resolver_kind kind);
/* Appends the content of the resolver's file that forwards `zones` to at least one server. */
void hm_resolver_write(enum hm_resolver_kind kind, const char *const *zones, size_t zone_count,
                       const struct hm_addr *servers, size_t server_count, struct hm_buf *out);
/* Appends the content of HM_RESOLVER_ANCHORS_FILE, which exempts `zones` from DNSSEC validation.
 * Appends nothing if the resolver needs no such file, unless the machine has a file to update. */
void hm_resolver_write_anchors(enum hm_resolver_kind kind, const char *const *zones,
                               size_t zone_count, struct hm_buf *out);

/* The first zone in a resolver's file, and the first distinct servers. */
struct hm_resolver_forwarding {
    char zone[HM_DOMAIN_MAX + 1]; /* empty: none */
    struct hm_addr servers[HM_RESOLVER_SERVERS_MAX];
    size_t server_count;
};

/* Parses the output of hm_resolver_write for any kind of resolver. Ignores all other lines. */
struct hm_resolver_forwarding hm_resolver_read(struct hm_bytes text);
