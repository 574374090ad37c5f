/* The settings of a zone, as they are committed: the value of a record in scope `dns.zones`, whose
 * key is the zone's name. Equal settings have equal bytes. */
#pragma once

#include "dns_processor/answers/zone_builder.h"

#define HM_DNS_SCOPE_ZONES "dns.zones"

/* An entry of `zones` in the configuration. */
extern const struct hm_conf_schema hm_dns_zone_schema;

/* An additional committed record derived from a zone's configuration: static records or an
 * option (zone_options.h). Its full key is "ZONE KEY"; hm_dns_zones_write prepends the zone. */
struct hm_dns_file_item {
    const char *scope;
    struct hm_bytes key;
    struct hm_bytes value;
};

/* The settings of a zone. Pointers refer to an arena that the owner of the struct holds. */
struct hm_dns_zone_settings {
    const char *name; /* zone name in lower case, without the final dot */
    struct hm_zone_settings settings;
    struct hm_dns_file_item *parts; /* set only if the settings were read from a configuration */
    size_t part_count;
    bool consul;             /* only from a configuration: `compat: consul` (consul_names.h) */
    bool has_invalid_record; /* only from a configuration: `parts` lacks an item of `records` */
};

/* Reads a zone of the section `dns`. Adds all errors to `errors`; after an error only the name in
 * `out` is valid. */
void hm_dns_zone_settings_from_config(const struct hm_conf_node *section,
                                      const struct hm_conf_node *zone, struct hm_arena *arena,
                                      struct hm_dns_zone_settings *out,
                                      struct hm_conf_errors *errors);

/* Parses an untrusted committed record. Returns HM_BAD_BYTES and leaves `out` unchanged if it is
 * invalid. */
HM_MUST_USE enum hm_status hm_dns_zone_settings_decode(const char *name, struct hm_bytes value,
                                                       struct hm_arena *arena,
                                                       struct hm_dns_zone_settings *out);

/* Converts the settings for the builder (zone_builder.h); refers to `zone`. */
struct hm_dns_zone_config hm_dns_zone_settings_for_builder(const struct hm_dns_zone_settings *zone);

/* Appends a human-readable list of differences, such as "ttl.service 5s in the file, 10s
 * committed; nameservers". */
void hm_dns_zone_settings_print_diff(const struct hm_dns_zone_settings *file,
                                     const struct hm_dns_zone_settings *committed,
                                     struct hm_buf *out);
