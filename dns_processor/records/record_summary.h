/* Summarizes static records for the event history. Control nodes and commands load this code
 * without the libraries of the DNS server, so it does not use ldns. */
#pragma once

#include <hivemind/base.h>

/* Appends the first three records of an untrusted value of the scope dns.zone_records, such as
 * "A 192.0.2.25, MX 10 mail.example.". Only numbers, addresses and names are shown. Other data can
 * contain tokens, and appears as "TXT (43 bytes)". An invalid value yields "invalid records". */
void hm_dns_summarize_records(struct hm_bytes value, struct hm_buf *out);
