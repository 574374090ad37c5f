/* How transfers of zones stand: for `hivemind dns zones` and `hivemind doctor`, and as facts for
 * `hivemind status`. Parts of role dns add a JSON object for each zone and server that it is
 * transferred with (hook `transfers` of parts.h):
 *
 *     zone      its name, without the last dot
 *     of        the zone to whose settings it belongs: of a reverse zone another one
 *     from, to  the address of a primary, or of a secondary; with the port, unless that is 53
 *     serial    what this node has from the primary, or what the secondary took last; absent: none
 *     time      when a primary last confirmed the zone, or when the secondary took that
 *     expires   when a zone of a primary will not be answered any more
 *     state     the same as a sentence
 *     problem   what is wrong, and the way out; absent: nothing
 *
 * Between nodes an entry also has `quiet_s`, so many seconds after a transfer, and `changed_s`,
 * after a secondary was notified of a change: one that was, and took nothing from any node, is told
 * of when all entries are there. */
#pragma once

#include "dns_processor/wire/name.h"

#include <jansson.h>

#define HM_DNS_SPAN_BYTES 24u

/* Finds or adds the entry of a zone and a secondary. An entry without a port matches every port. */
json_t *hm_dns_transfer_to(json_t *states, const char *of, const struct hm_dns_name *zone,
                           const struct hm_addr *to);
/* Adds the entry of a zone and its primary. */
json_t *hm_dns_transfer_from(json_t *states, const char *zone, const struct hm_addr *from);
/* Appends a sentence to the `state`, or a `problem` with its solution: `hivemind doctor` proposes a
 * command between backticks as the fix. */
void hm_dns_transfer_say(json_t *entry, const char *key, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* Sets `time` or `expires`, from Unix time. */
void hm_dns_transfer_time(json_t *entry, const char *key, uint64_t time_ms);

/* Of the entries of all nodes: tells of secondaries that were notified of a change and have not
 * taken it. */
void hm_dns_transfer_judge(json_t *states);

/* Formats a duration in its largest suitable unit: "5 min", "6 d". */
const char *hm_dns_span(uint64_t seconds, char text[HM_DNS_SPAN_BYTES]);
/* The same for the arguments of a call. Valid in the block where it stands. */
#define HM_DNS_SPAN_TEXT(span) hm_dns_span(span, (char[HM_DNS_SPAN_BYTES]){0})
