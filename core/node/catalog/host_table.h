/* The hosts that a catalog knows, found by id, by name and by what they serve. */
#pragma once

#include "core/engine/reconcile_services.h"
#include "core/node/catalog/packed_services.h"
#include "core/node/catalog/service_index.h"

/* A host with its newest config, which this node serves, and tells other consumers and keepers of
 * lite hosts about. Entries do not move in memory. */
struct hm_catalog_entry {
    /* `host.version` is the version of the newest config, and remains when that config is removed,
     * so that older ones are still refused. `host.config` is NULL or &held.config. */
    struct hm_catalog_host host;
    struct hm_held held;
    /* The newest version that was pushed since the host joined, not only committed. */
    struct hm_version pushed;
    struct hm_id signer; /* key id that held.signature names */
    uint64_t joined;     /* index of the event by which it joined */
    struct hm_label *roles;
    size_t role_count;
    uint32_t slot;
    bool ended;         /* a lite host that has ended: none of its services is served */
    bool shared;        /* it has pushed since it joined: other consumers are told of it */
    bool seen;          /* during a reload: the new view has it */
    hm_ms spared_until; /* served until then even if the view lacks it; 0: not spared */
    uint64_t failed_at; /* Unix time in ms at which it was removed as failed; 0: it was not */
};

/* All zero is a valid empty one. */
struct hm_catalog_entries {
    struct hm_catalog_entry **items; /* NULL: a free slot */
    size_t count;
    size_t free;                                        /* no slot before it is free */
    struct hm_index by_id;                              /* all hosts */
    struct hm_index by_name;                            /* only filed entries */
    struct hm_offers offers;                            /* only filed entries */
    struct hm_reconcile_part parts[HM_RECONCILE_PARTS]; /* sums over shared entries */
};

/* The entry of a host; NULL: there is none. */
struct hm_catalog_entry *hm_host_table_find(const struct hm_catalog_entries *entries,
                                            const struct hm_id *id);
/* The entry with this host name, if it is filed; else NULL. The removal brake may keep a failed
 * host beside a new one of the same name: then the one with the lower id, on all nodes. */
struct hm_catalog_entry *hm_host_table_named(const struct hm_catalog_entries *entries,
                                             const struct hm_name *name);
/* Walks all entries: start with 0; NULL at the end. The last returned entry may be removed. */
struct hm_catalog_entry *hm_host_table_next(const struct hm_catalog_entries *entries,
                                            size_t *cursor);
/* Adds an entry that has only an id, for which there must be no entry yet. */
struct hm_catalog_entry *hm_host_table_add(struct hm_catalog_entries *entries,
                                           const struct hm_id *id);
/* Sets the version of the host, and whether other consumers are told of it. */
void hm_host_table_count(struct hm_catalog_entries *entries, struct hm_catalog_entry *entry,
                         const struct hm_version *version, bool shared);
/* Removes and frees an entry, which must not be filed. */
void hm_host_table_remove(struct hm_catalog_entries *entries, struct hm_catalog_entry *entry);
/* Adds an entry to the indexes of host names and services, or removes it from them; it must be
 * removed while its name or config changes. An entry without a config is not filed: nothing
 * happens. */
void hm_host_table_file(struct hm_catalog_entries *entries, struct hm_catalog_entry *entry);
void hm_host_table_unfile(struct hm_catalog_entries *entries, struct hm_catalog_entry *entry);
/* Calls `each` for every instance of a service that names `site` (empty: for all), as
 * hm_catalog_instances_of. */
void hm_host_table_instances(const struct hm_catalog_entries *entries,
                             const struct hm_name *service, struct hm_bytes site,
                             const struct hm_addr *own, hm_catalog_see_instance *each,
                             void *context);
/* The same for the host with this name. */
void hm_host_table_instances_of(const struct hm_catalog_entries *entries,
                                const struct hm_name *host, const struct hm_addr *own,
                                hm_catalog_see_instance *each, void *context);
void hm_host_table_fini(struct hm_catalog_entries *entries);
