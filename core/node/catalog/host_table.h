/* The hosts of a catalog, indexed by id, by name and by service. */
#pragma once

#include "core/node/catalog/catalog.h"
#include "core/node/catalog/packed_services.h"
#include "core/node/catalog/service_index.h"

/* A host with its newest config, which this node serves and shares with other consumers and with
 * the lease holders of lite clients. Entries do not move in memory. */
struct hm_catalog_entry {
    /* `host.version` is the version of the newest config. It is retained when that config is
     * removed, so that older configs are still rejected. `host.config` is NULL or &held.config. */
    struct hm_catalog_host host;
    struct hm_packed_config held;
    /* The newest version that was pushed, not merely committed, since the host joined. */
    struct hm_version pushed;
    struct hm_id signer; /* id of the key in held.signature */
    uint64_t joined;     /* index of the host's join event */
    struct hm_label *roles;
    size_t role_count;
    uint32_t slot;
    bool ended;        /* a lite client that has ended; its services are not served */
    bool shared;       /* the host has pushed since it joined, and is included in reconciliation */
    bool seen;         /* during a reload: the host is in the new view */
    hm_ms grace_until; /* served until then even if the view lacks it; 0: no grace period */
};

/* A zeroed struct is an empty table. */
struct hm_catalog_entries {
    struct hm_catalog_entry **items; /* NULL: a free slot */
    size_t count;
    size_t first_free;                     /* no slot below this index is free */
    struct hm_index by_id;                 /* index of all hosts by id */
    struct hm_index by_name;               /* hosts by name; see hm_host_table_reindex() */
    struct hm_service_index service_index; /* instances by service; see hm_host_table_reindex() */
};

/* Returns the entry of a host, or NULL. */
struct hm_catalog_entry *hm_host_table_find(const struct hm_catalog_entries *entries,
                                            const struct hm_id *id);
/* Returns the indexed entry with this host name, or NULL. The removal brake can retain a failed
 * host alongside a new host with the same name. All nodes then return the entry with the lower
 * id. */
struct hm_catalog_entry *hm_host_table_named(const struct hm_catalog_entries *entries,
                                             const struct hm_name *name);
/* Iterates over the indexed entries with this host name. Start with `*cursor` 0. Returns NULL at
 * the end. No entry may change during the iteration. */
struct hm_catalog_entry *hm_host_table_next_named(const struct hm_catalog_entries *entries,
                                                  const struct hm_name *name, size_t *cursor);
/* Iterates over all entries. Start with `*cursor` 0. Returns NULL at the end. The caller may
 * remove the last returned entry. */
struct hm_catalog_entry *hm_host_table_next(const struct hm_catalog_entries *entries,
                                            size_t *cursor);
/* Adds an entry that has only an id. No entry with this id may exist yet. */
struct hm_catalog_entry *hm_host_table_add(struct hm_catalog_entries *entries,
                                           const struct hm_id *id);
/* Removes and frees an entry, which must not have a config. */
void hm_host_table_remove(struct hm_catalog_entries *entries, struct hm_catalog_entry *entry);
/* Updates the indexes of host names and services. Must be called after each change of the name,
 * the config or the suspicion in `entry->host`. `before` is a copy of that field from before the
 * change, whose config must still be valid. An entry without a config is not indexed. */
void hm_host_table_reindex(struct hm_catalog_entries *entries, struct hm_catalog_entry *entry,
                           const struct hm_catalog_host *before);
/* Calls `each` for every instance of a service. See hm_catalog_instances_of(). */
void hm_host_table_instances(const struct hm_catalog_entries *entries,
                             const struct hm_name *service, const struct hm_addr *own,
                             hm_catalog_visit_instance *each, void *context);
/* Likewise, but only for the hosts with exactly this name. */
void hm_host_table_announced_instances(const struct hm_catalog_entries *entries,
                                       const struct hm_name *service, const struct hm_name *host,
                                       const struct hm_addr *own, hm_catalog_visit_instance *each,
                                       void *context);
/* Calls `each` for every instance of the host with this name. */
void hm_host_table_instances_of(const struct hm_catalog_entries *entries,
                                const struct hm_name *host, const struct hm_addr *own,
                                hm_catalog_visit_instance *each, void *context);
void hm_host_table_fini(struct hm_catalog_entries *entries);
