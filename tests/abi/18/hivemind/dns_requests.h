/* The numbers of the requests that other plugins and commands can send to role dns, with
 * hm_module_request or hm_cli_request. */
#ifndef HIVEMIND_DNS_REQUESTS_H
#define HIVEMIND_DNS_REQUESTS_H

#include <hivemind/types.h>

#ifdef __cplusplus
extern "C" {
#endif

/* Sent to role dns by `hivemind announce` after an announcement. The body has the service and
 * its virtual hosts, one per line. The response has human-readable lines about what stopped
 * working because these names were taken. */
#define HM_DNS_REQUEST_ANNOUNCED 32u

/* Sent before an announcement, with the same body. The response has human-readable lines with
 * the reasons why virtual hosts are rejected. */
#define HM_DNS_REQUEST_CLAIMS 33u

/* Returns the state of zone transfers on all dns nodes as a JSON list, each entry with its `node`.
 * A request from another dns node returns only the receiver's state. */
#define HM_DNS_REQUEST_TRANSFERS 9u

/* Returns the DNS answers for up to 64 virtual hosts in a dns node's zones, as a JSON list in
 * the format of GET /dns/why/{name}. */
#define HM_DNS_REQUEST_VHOSTS 34u

/* Sent to role dns by nginx nodes for ACME DNS-01 challenges. "add NAME TEXT" and "remove NAME
 * TEXT" change the TXT records at _acme-challenge.NAME, and "remove NAME" removes all of them.
 * The response has the log index of the change. */
#define HM_DNS_REQUEST_CHALLENGE 35u

/* Checks that all DNS servers have applied the log index in the body (in decimal). Otherwise the
 * reason lists the lagging servers. A request from another dns node checks only the receiver. */
#define HM_DNS_REQUEST_SERVED 36u

/* Returns the first DNS zone that not all live dns nodes serve, in a JSON list: `zone`, the node
 * names `has` (or "none") and `lacks`, and `more`, the number of other such zones. */
#define HM_DNS_REQUEST_MISSING_ZONE 37u

#ifdef __cplusplus
}
#endif

#endif
