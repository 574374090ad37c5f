/* The built-in filters. Each has a row here and a file in this directory. */
#pragma once

#include <hivemind/dns.h>

#define HM_DNS_PLUGINS(X)                                                                  \
    X(acl, "allows or denies queries by client address, for all names or for some zones")  \
    X(rrl, "limits the response rate per network, to mitigate DNS amplification attacks")  \
    X(cookies,                                                                             \
      "enables DNS cookies (RFC 7873, RFC 9018), which protect against spoofed addresses") \
    X(log, "logs queries, or a sample of them")                                            \
    X(dnstap, "sends queries and responses to a dnstap receiver")                          \
    X(chaos, "answers CH queries for version.bind, hostname.bind and id.server")           \
    X(nsid, "adds the server's name to responses on request (NSID, RFC 5001)")             \
    X(near, "returns the addresses of the data center nearest to the client")

#define X(name, help)                                          \
    extern const struct hm_conf_schema hm_dns_##name##_schema; \
    extern const struct hm_dns_filter hm_dns_##name##_filter;
HM_DNS_PLUGINS(X)
#undef X

/* Returns the name of data center `i` in the state of a `near` filter, or NULL if `i` is out of
 * range. */
const char *hm_dns_near_name(const void *state, size_t i);
