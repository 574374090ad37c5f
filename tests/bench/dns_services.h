/* The zone of the DNS benches, corp.internal: the names service-0, service-1 and so on with two A
 * records each, 10.X.Y.1 and 10.X.Y.2; and queries for them. */
#pragma once

#include "dns_processor/server/query_handler.h"

#define SERVICES_ZONE "corp.internal"

struct question {
    uint8_t size;
    uint8_t packet[127];
};

#define OPT_HEAD_SIZE                                                                           \
    11                 /* a root name, type, payload, code, version, flags, size of the options \
                        */
#define COOKIE_SIZE 24 /* bytes, without the option header of 4 bytes */

/* Builds the zone, and registers the calling thread as a reader. The caller frees the map. */
struct hm_dns_map *services_map(size_t count);

/* Signs the zone, which takes about one second for 10,000 names. */
void services_sign(struct hm_dns_map *map, size_t count);

/* Builds the same zone as a secondary zone. */
struct hm_dns_map *services_secondary(size_t count);

/* Rewrites the records of one service with the same content. */
void services_put(struct hm_dns_map *map, size_t i);

/* Parses the YAML of `dns.filters`; NULL means no filters. Exits if the YAML is invalid. */
struct hm_dns_filters *services_filters(const char *yaml);

/* Returns `count` queries for the A records of random services among the first `names`, below
 * `zone`. The caller frees the array. */
struct question *services_questions(const char *zone, size_t names, size_t count);

/* Adds EDNS with a cookie of `size` bytes. */
void question_add_cookie(struct question *question, const uint8_t *cookie, uint8_t size);

/* Adds EDNS with the DO bit. */
void question_set_dnssec_ok(struct question *question);

/* Changes the query to a nearby name that does not exist. */
void question_use_missing_name(struct question *question);
