/* DNS test fixture: a small zone, and helpers that build queries and parse responses with ldns. */
#pragma once

#include "dns_processor/server/query_handler.h"

#include <ldns/ldns.h>

struct dns_fixture {
    struct hm_dns_map *map;
    struct hm_dns_zone *zone;
    struct hm_dns_answerer answerer;
    uint8_t out[HM_DNS_TCP_MAX];
};

/* The map with zone corp.internal, its SOA (serial 7) and nothing else. Registers the thread. */
void dns_fixture_init(struct dns_fixture *fixture);
void dns_fixture_fini(struct dns_fixture *fixture);

struct hm_dns_name dns_name(const char *text);

/* Puts `count` A records 10.0.0.1 .. at `name`, the first `preferred` of them preferred. */
void dns_put_addresses(struct dns_fixture *fixture, const char *name, unsigned count,
                       unsigned preferred, uint16_t max);

struct dns_query_spec {
    const char *name;
    ldns_rr_type type;
    ldns_rr_class class; /* 0: IN */
    uint16_t payload;    /* 0: no EDNS */
    bool tcp;
};

/* Returns a query in wire format. The caller frees it with LDNS_FREE. */
uint8_t *dns_build_query(const struct dns_query_spec *query, size_t *size);

/* Runs a query in this process, and asserts that the response parses. The caller frees the
 * response with ldns_pkt_free. */
ldns_pkt *dns_run_query(struct dns_fixture *fixture, const struct dns_query_spec *query);

/* Runs a raw query. Returns the size of the response in fixture->out. */
size_t dns_raw(struct dns_fixture *fixture, const uint8_t *packet, size_t size);

/* Returns record `i` of a list as text with single spaces, in a static buffer. */
const char *dns_rr_text(const ldns_rr_list *list, size_t i);
