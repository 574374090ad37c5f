/* The servers of each zone. Every DNS node commits a record for each zone in its configuration,
 * with the addresses at which it answers. So the cluster knows the name servers of a zone, and
 * when no node serves it any more. The record is in scope dns.zones_named, and has the key "ZONE
 * NODE", in lower case; the value has the form of struct hm_zone_listen, and may be empty. It is
 * valid while the node is a consumer with role dns; after that the other nodes remove it. */
#pragma once

#include "dns_processor/role/zone_records.h"

#define HM_DNS_SCOPE_NAMED "dns.zones_named"

struct hm_dns;
struct hm_dns_build;
struct hm_dns_zone_settings;
struct hm_dns_zones;

struct hm_dns_zone_server {
    struct hm_bytes key;  /* key of the record */
    struct hm_bytes node; /* node name in lower case */
    uint64_t consumer;    /* log index of the node's record in scope `consumers`; 0: none */
    bool counts;          /* the node has role dns */
    struct hm_addr addr;  /* address of the node */
    bool failed;          /* the node was removed because it failed, and may come back */
    bool is_host; /* the node also has role host, so that NODE.host.ZONE has its addresses */
    /* Addresses of the node's DNS server; if there are none, `addr` applies. */
    const struct hm_addr *addresses;
    size_t address_count;
};

/* The name and addresses that this node publishes in its records. */
struct hm_dns_self {
    const struct hm_name *name;
    struct hm_addr *addresses; /* addresses of this node's DNS server, sorted */
    size_t address_count;
};

/* Finds the servers of a zone, ordered by name; the array is in `arena`. The data that it points to
 * is valid until the records change. */
const struct hm_dns_zone_server *hm_dns_zone_servers(const struct hm_records *records,
                                                     const char *zone, struct hm_arena *arena,
                                                     size_t *count);
/* Returns the names of all live DNS nodes, regardless of their zones. The caller frees the
 * array. */
struct hm_bytes *hm_dns_live_servers(const struct hm_records *records, size_t *count);
/* Sets the name servers of zone `index`: those of its settings, or the DNS nodes that serve the
 * zone. */
void hm_dns_set_nameservers(const struct hm_dns *dns, struct hm_dns_build *build, size_t index,
                            const struct hm_dns_zone_settings *zone);
/* Adds the change that makes this node a server of a zone. Returns false if it is recorded
 * already. */
bool hm_dns_zone_servers_add(const struct hm_records *records, const char *zone,
                             const struct hm_dns_self *self, struct hm_arena *arena,
                             struct hm_module_write *out);
/* Makes the write that corrects the records: this node serves exactly the committed zones of its
 * configuration, and nodes without role dns have no records. Allocated in `arena`; false: nothing
 * has to be written. If the changes exceed one request, call this again after it. */
bool hm_dns_zone_servers_write(const struct hm_records *records, const struct hm_dns_self *self,
                               const struct hm_dns_zones *zones, struct hm_arena *arena,
                               struct hm_module_write *out);
