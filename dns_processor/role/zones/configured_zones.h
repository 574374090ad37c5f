/* The zones in a node's configuration, compared with the committed settings. Decides which settings
 * are served, and what has to be committed. Reads records, but writes none itself. */
#pragma once

#include "core/base/hash_index.h"
#include "dns_processor/role/zones/zone_blocks.h"
#include "dns_processor/role/zones/zone_servers.h"
#include "dns_processor/settings/server_settings.h"
#include <hivemind/module.h>

/* Delay after a failed write, in which the record or a competing change may arrive. */
#define HM_DNS_WRITE_AGAIN_MS 1000u

enum hm_dns_agreement {
    HM_DNS_ZONE_UNKNOWN, /* no settings are committed, or they are not known yet */
    HM_DNS_ZONE_AGREED,  /* the committed settings are equal to the file's */
    HM_DNS_ZONE_DIFFERS, /* they differ; the committed ones are served */
    /* The committed settings cannot be parsed; the last valid ones are served. */
    HM_DNS_ZONE_UNSOUND,
};

/* What the last reloads have changed of a zone in the file, and is not committed yet. */
struct hm_dns_file_edits {
    bool whole;    /* all that the file says is to be committed */
    bool settings; /* the settings that are committed together: TTLs, nameservers, .. */
    struct hm_dns_file_part *items; /* records and options, without their values; keys are owned */
    size_t count;
};

struct hm_dns_named {
    char *name;
    struct hm_arena file_arena;
    struct hm_dns_record file;
    struct hm_buf file_bytes;    /* settings of the file in committed form, without `file.parts` */
    enum hm_dns_sources sources; /* as committed, or the last that could be read */
    struct hm_dns_file_option content; /* committed content of the zone file */
    /* The zone is new, and its zone file is committed next: SERVFAIL until then, since NXDOMAIN
     * would be believed. */
    bool founds_file;
    struct hm_dns_shown_tags shown; /* as committed, or the last that could be read */
    struct hm_dns_soa_settings soa; /* the same */
    bool host_names;                /* the same */
    uint32_t serial_base;           /* committed base (serials.c) */
    uint64_t options_hash;          /* of the committed options from which the fields above come */
    enum hm_dns_agreement agreement;
    uint64_t index; /* index of the committed settings; 0: none */
    struct hm_buf committed_bytes;
    struct hm_arena arena; /* holds the data of `committed` */
    /* The last committed settings that could be parsed; without a name: there were none. */
    struct hm_dns_record committed;
    /* Names of the options and records that differ from the file: "sources; records". */
    struct hm_buf differing;
    bool crowded; /* another zone of the cluster has the name of one of its reverse zones */
    bool commits; /* the file was changed and reloaded: commit `edits` */
    struct hm_dns_file_edits edits;
    bool in_write;        /* the present write has its settings */
    bool refused;         /* they were not committed, for a reason that may last */
    bool wants_consul;    /* the file has `compat: consul` */
    bool consul;          /* the zone has Consul's names (consul_names.h) */
    bool told;            /* it was logged that the settings differ */
    hm_ms write_at;       /* earliest time of the next write */
    hm_ms exported_until; /* its images are kept until then, for an export (committed_zones.h) */
};

/* All zero is valid and empty. */
struct hm_dns_zones {
    struct hm_dns_named *items; /* in the order of the configuration */
    size_t count;
    struct hm_index by_name; /* a single zone needs none */
    hm_ms write_at;          /* next time to check whether something has to be written */
};

/* Sets the zones of a new configuration. `reload`: settings that differ from the previous
 * configuration are to be committed. Keeps the state of zones that are in both. */
void hm_dns_zones_set(struct hm_dns_zones *zones, const struct hm_dns_settings *settings,
                      bool reload);
/* The same for a reload that has changed none: what was refused is tried again. */
void hm_dns_zones_try_again(struct hm_dns_zones *zones);
/* Reads the committed settings of a zone again, or with an empty `name` of all. True if answers
 * change. */
bool hm_dns_zones_look(struct hm_dns_zones *zones, const struct hm_records *records,
                       struct hm_bytes name);
/* Has one of them names for some services alone? Then virtual hosts come and go with services. */
bool hm_dns_zones_show_some(const struct hm_dns_zones *zones);
/* Finds a zone by its name in lower case; NULL: it is not in the configuration. */
struct hm_dns_named *hm_dns_zones_find(const struct hm_dns_zones *zones, struct hm_bytes name);
/* Finds the zone with this apex, or with a reverse zone that has it; NULL: there is none. */
struct hm_dns_named *hm_dns_zones_owner(const struct hm_dns_zones *zones,
                                        const struct hm_dns_name *apex);
/* The index of a zone; 0: it is not in the configuration. Parts that have a list of zones of their
 * own, in about the same order, begin their search there. */
size_t hm_dns_zones_place(const struct hm_dns_zones *zones, const char *name);
/* The committed base of a zone's serial (serials.c); 0: there is none. */
uint32_t hm_dns_serial_base(const struct hm_records *records, const char *zone);
/* True while a zone is to be committed for the first time, and so answers SERVFAIL. */
bool hm_dns_zones_wait(const struct hm_dns_zones *zones);
/* True if there are committed settings, so that the zone is served. */
bool hm_dns_zone_is_served(const struct hm_dns_named *zone);
/* True if this is the name of one of the reverse zones. */
bool hm_dns_zone_has_reverse(const struct hm_zone_settings *settings,
                             const struct hm_dns_name *apex);
/* Makes the configs of all zones for the builder, in `arena`. Sets `crowded`. */
struct hm_dns_zone_config *hm_dns_zones_configs(struct hm_dns_zones *zones, struct hm_arena *arena);
/* The same for one zone, after that. */
struct hm_dns_zone_config hm_dns_zone_config_of(const struct hm_dns_named *zone);
/* Makes the next write of zones' settings, in `arena`: for new zones, and after a reload. It also
 * records that this node (`self`) serves them. Sets `in_write` of these zones. False: nothing has
 * to be written now. Sets `write_at`, to HM_NEVER if this is to be called after hm_dns_zones_look
 * or hm_dns_zones_set only. */
bool hm_dns_zones_write(struct hm_dns_zones *zones, hm_ms now, const struct hm_records *records,
                        const struct hm_dns_self *self, struct hm_arena *arena,
                        struct hm_module_write *out);
/* Makes a write for the first zone whose settings agree, but not its records in scope vhosts_allow,
 * which an intruder has changed. False: there is none. */
bool hm_dns_zones_mend_allowed(const struct hm_dns_zones *zones, const struct hm_records *records,
                               struct hm_arena *arena, struct hm_module_write *out);
/* True if the zone is a copy of another server's, ends to be one by the file, and has no records of
 * its own yet: a reload commits it when it has. */
bool hm_dns_zone_loses_copy(const struct hm_dns_named *zone, const struct hm_records *records);
/* True for one of very many zones, which is as in the file and has no names of the cluster: the
 * status does not show it. */
bool hm_dns_zone_is_quiet(const struct hm_dns_zones *zones, const struct hm_dns_named *zone);
/* Describes the state for people: "as in the file, committed at 12". */
void hm_dns_zones_describe(const struct hm_dns_named *zone, const struct hm_records *records,
                           struct hm_buf *out);
void hm_dns_zones_fini(struct hm_dns_zones *zones);
