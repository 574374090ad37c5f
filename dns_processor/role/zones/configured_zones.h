/* The zones in a node's configuration, compared with the committed settings. Decides which settings
 * are served, and what has to be committed. Reads records, but writes none itself. */
#pragma once

#include "core/base/hash_index.h"
#include "dns_processor/role/zones/applied_values.h"
#include "dns_processor/role/zones/zone_blocks.h"
#include "dns_processor/role/zones/zone_servers.h"
#include "dns_processor/settings/server_settings.h"
#include <hivemind/module.h>

/* Delay after a failed write, in which the record or a competing change may arrive. */
#define HM_DNS_WRITE_AGAIN_MS 1000u

enum hm_dns_agreement {
    HM_DNS_ZONE_UNKNOWN, /* no settings are committed, or they are not known yet */
    HM_DNS_ZONE_AGREED,  /* the committed settings are equal to the file's */
    HM_DNS_ZONE_DIFFERS, /* the committed settings differ from the file's, and are served */
    /* The committed settings cannot be parsed; the last valid ones are served. */
    HM_DNS_ZONE_UNSOUND,
};

/* Uncommitted changes that reloads made to a zone's configuration. */
struct hm_dns_file_edits {
    bool commit_all; /* commit the zone's entire configuration */
    bool settings;   /* the settings that are committed together: TTLs, nameservers, .. */
    struct hm_dns_file_item *items; /* records and options, without their values; keys are owned */
    size_t count;
};

/* How far the node is with the configuration that it has read last. */
enum hm_dns_apply_stage : uint8_t {
    HM_DNS_APPLY_UNCHECKED, /* not yet compared with `applied` */
    HM_DNS_APPLY_PENDING,   /* the edits since `applied` are being committed */
    HM_DNS_APPLY_DONE,      /* `applied` describes the configuration */
};

struct hm_dns_configured_zone {
    char *name;
    struct hm_arena file_arena;
    struct hm_dns_zone_settings file;
    struct hm_buf file_bytes;    /* settings of the file in committed form, without `file.parts` */
    enum hm_dns_sources sources; /* the last valid committed sources */
    struct hm_dns_file_option content; /* committed content of the zone file */
    /* The zone is new and its zone file is not committed yet. The zone returns SERVFAIL
     * meanwhile, because resolvers would cache NXDOMAIN. */
    bool awaits_first_commit;
    struct hm_dns_tag_filter tag_filter; /* the last valid committed tag filter */
    struct hm_dns_soa_settings soa;      /* the last valid committed SOA settings */
    bool host_names;       /* publish HOST.ZONE too; the last valid committed setting */
    uint32_t serial_base;  /* committed base of the serial (serials.c) */
    uint64_t options_hash; /* hash of the options for the fields above */
    enum hm_dns_agreement agreement;
    uint64_t index; /* index of the committed settings; 0: none */
    struct hm_buf committed_bytes;
    struct hm_arena arena; /* holds the data of `committed` */
    /* The last valid committed settings. `committed.name` is NULL if there are none. */
    struct hm_dns_zone_settings committed;
    /* Names of the options and records that differ from the file: "sources; records". */
    struct hm_buf differing;
    /* Another zone of the cluster has the name of one of its reverse zones. */
    bool has_reverse_conflict;
    bool commits; /* the file was changed and reloaded: commit `edits` */
    struct hm_dns_file_edits edits;
    struct hm_dns_applied_values applied;
    enum hm_dns_apply_stage stage;
    /* An incomplete configuration looks like an edit that deletes records. With either flag, the
     * zone therefore stays in HM_DNS_APPLY_UNCHECKED. */
    bool has_skipped_record;
    bool lacks_zone_file; /* the zone file has errors, or was not read yet */
    bool in_write;        /* the settings are in the pending write */
    bool refused;         /* the last write failed for a reason other than a conflict */
    bool wants_consul;    /* the file has `compat: consul` */
    bool consul;          /* the zone has Consul's names (consul_names.h) */
    bool reported;        /* it was logged that the settings differ */
    hm_ms write_at;       /* earliest time of the next write */
    /* The zone's images are kept for an export until this time (committed_zones.h). */
    hm_ms exported_until;
};

/* A zeroed struct is valid and empty. */
struct hm_dns_zones {
    struct hm_dns_configured_zone *items; /* in the order of the configuration */
    size_t count;
    struct hm_index by_name; /* index into `items`; may be empty if there is only one zone */
    hm_ms write_at;          /* next time to check whether something has to be written */
    bool has_unsaved_hashes; /* `applied` of a zone has changed (applied_zones.c) */
};

/* Sets the zones of a new configuration. `reload`: settings that differ from the previous
 * configuration are to be committed. Keeps the state of zones that are in both. */
void hm_dns_zones_set(struct hm_dns_zones *zones, const struct hm_dns_settings *settings,
                      bool reload);
/* Handles a reload that changed no zone: retries writes that were rejected. */
void hm_dns_zones_retry_writes(struct hm_dns_zones *zones);
/* Advances the `stage` of each zone, and sets `commits` if its configuration was edited before the
 * start. `records` must include this node's last write. */
void hm_dns_zones_apply_edits(struct hm_dns_zones *zones, const struct hm_records *records);
/* Rereads the committed settings of zone `name`, or of all zones if `name` is empty. Returns
 * true if DNS answers change. */
bool hm_dns_zones_reload_settings(struct hm_dns_zones *zones, const struct hm_records *records,
                                  struct hm_bytes name);
/* Returns true if any zone publishes only selected services (`show`). Its virtual hosts then
 * depend on their services. */
bool hm_dns_zones_have_tag_filter(const struct hm_dns_zones *zones);
/* Finds a zone by its name in lower case. Returns NULL if it is not in the configuration. */
struct hm_dns_configured_zone *hm_dns_zones_find(const struct hm_dns_zones *zones,
                                                 struct hm_bytes name);
/* Finds the zone with this apex, or with a reverse zone that has it. Returns NULL if there is
 * none. */
struct hm_dns_configured_zone *hm_dns_zones_owner(const struct hm_dns_zones *zones,
                                                  const struct hm_dns_name *apex);
/* Returns the index of a zone, or 0 if it is not configured. Parts that have a zone list in a
 * similar order use the index as a search hint. */
size_t hm_dns_zones_index(const struct hm_dns_zones *zones, const char *name);
/* Returns the committed base of a zone's serial (serials.c), or 0 if there is none. */
uint32_t hm_dns_serial_base(const struct hm_records *records, const char *zone);
/* Returns true while any zone is waiting for its first commit, and therefore returns SERVFAIL. */
bool hm_dns_zones_wait(const struct hm_dns_zones *zones);
/* Returns true if there are committed settings, so that the zone is served. */
bool hm_dns_zone_is_served(const struct hm_dns_configured_zone *zone);
/* Returns true if `apex` is one of the reverse zones in `settings`. */
bool hm_dns_zone_has_reverse(const struct hm_zone_settings *settings,
                             const struct hm_dns_name *apex);
/* Makes the configs of all zones for the builder, in `arena`. Sets `has_reverse_conflict`. */
struct hm_dns_zone_config *hm_dns_zones_configs(struct hm_dns_zones *zones, struct hm_arena *arena);
/* Returns the builder config of one zone. Call after hm_dns_zones_configs. */
struct hm_dns_zone_config hm_dns_zone_config_of(const struct hm_dns_configured_zone *zone);
/* Configures a secondary zone, which answers from `image`, or with SERVFAIL if `image` is NULL. The
 * config borrows the image. */
void hm_dns_zone_config_set_secondary(struct hm_dns_zone_config *config,
                                      const struct hm_dns_image *image);
/* Builds, in `arena`, the next write of settings for new or reloaded zones, and sets their
 * `in_write`. The write also records that this node (`self`) serves them. Returns false if
 * nothing is due. Sets `write_at` to the time of the next call, or to HM_NEVER if a call is
 * needed only after hm_dns_zones_reload_settings or hm_dns_zones_set. */
bool hm_dns_zones_write(struct hm_dns_zones *zones, hm_ms now, const struct hm_records *records,
                        const struct hm_dns_self *self, struct hm_arena *arena,
                        struct hm_module_write *out);
/* Builds a write that repairs the vhosts_allow records of the first zone whose settings match
 * the configuration but whose records an attacker changed. Returns false if there is no such
 * zone. */
bool hm_dns_zones_repair_allowed(const struct hm_dns_zones *zones, const struct hm_records *records,
                                 struct hm_arena *arena, struct hm_module_write *out);
/* Returns true if committing the configuration would turn a secondary zone into an empty primary
 * zone. A reload defers the commit until the zone has records. */
bool hm_dns_zone_loses_copy(const struct hm_dns_configured_zone *zone,
                            const struct hm_records *records);
/* Returns true if the status output omits the zone: there are very many zones, and this zone
 * matches the configuration and has no generated names. */
bool hm_dns_zone_is_quiet(const struct hm_dns_zones *zones,
                          const struct hm_dns_configured_zone *zone);
/* Appends a human-readable description of the zone's state to `out`. */
void hm_dns_zones_describe(const struct hm_dns_configured_zone *zone,
                           const struct hm_records *records, struct hm_buf *out);
void hm_dns_zones_fini(struct hm_dns_zones *zones);
