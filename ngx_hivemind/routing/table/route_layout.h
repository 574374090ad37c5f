/* The layout of a route (table_route.h), for the files that encode routes. */
#pragma once

#include "ngx_hivemind/routing/table/table_route.h"

#include <string.h>

/* A route consists of 32-bit words in native byte order (neither memory nor file leave the
 * machine), followed by text: its name, the service of a virtual host, its rules, and the hosts of
 * the endpoints; of a certificate its text. Zeros fill the last word. The guards of a service
 * follow the NUL after its rules, where release 2.1 does not look. They begin with a newline,
 * unlike a host.
 *
 * A service's route ends with its index, whose offset takes the place of a virtual host's service.
 */
enum { WORD = 4 };

enum route_word {
    ROUTE_CHECKSUM, /* CRC-32C of everything after this word */
    ROUTE_SIZE,     /* bytes of the whole route */
    ROUTE_KIND,     /* kind, gone << 8, size of the name << 16, of the service << 24 */
    ROUTE_COUNTS,
    ROUTE_WEIGHTS = ROUTE_COUNTS + HM_TABLE_STATES,
    ROUTE_TRAITS = ROUTE_WEIGHTS, /* of a virtual host, which has no endpoints */
    ROUTE_WORDS = ROUTE_WEIGHTS + HM_TABLE_STATES
};

enum endpoint_word {
    ENDPOINT_IP,       /* the IP address: four words in network byte order */
    ENDPOINT_PORT = 4, /* port, family << 16, removed << 20, located << 21,
                          unseen << 22, sites << 23, state << 24 */
    ENDPOINT_WEIGHT,   /* weight, failing << 16, backup << 17, timed out << 18, local << 19,
                          required << 20, unresponsive << 23, has a boot << 24 */
    ENDPOINT_BOOT,     /* without that flag: a value that release 2.1 writes, but never reads */
    ENDPOINT_HOST, /* offset of the name within the route, followed by the optional location and the
                      sites: size << 1 | a bit that no release reads, then the ids */
    ENDPOINT_HOST_SIZE,
    ENDPOINT_WORDS
};

/* The order of the endpoints that have the same state. */
static inline int hm_route_compare_addrs(const struct hm_addr *a, const struct hm_addr *b)
{
    int ips = memcmp(a->ip, b->ip, sizeof a->ip);
    if (ips != 0) {
        return ips;
    }
    if (a->port != b->port) {
        return a->port - b->port;
    }
    return a->family - b->family;
}
