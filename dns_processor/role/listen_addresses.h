/* Listen addresses of the DNS server. Opens and closes sockets as the machine's addresses
 * change, and tracks the addresses at which other machines can reach the server. */
#pragma once

#include "core/base/ids.h"

struct hm_dns;

/* Call this when the zones are loaded: answers the queries that arrived during the start. */
void hm_dns_listening_answer(struct hm_dns *dns);
/* Call this when only the state on disk is loaded. Answers the held queries after a short delay,
 * so that newer state can arrive from the cluster. */
void hm_dns_listening_answer_soon(struct hm_dns *dns);
/* Finds the source address for a zone transfer from `to`. The primary may check that address, so
 * it is one of this server's listen addresses. Returns false if any address will do, for example
 * for a primary on this machine. */
bool hm_dns_listening_source(const struct hm_dns *dns, const struct hm_addr *to,
                             struct hm_addr *out);
