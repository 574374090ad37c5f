/* Zone transfer status for `hivemind dns zones`, `hivemind doctor` and `hivemind status`. The
 * `transfers` hook (subsystems.h) adds one JSON object per zone and remote server:
 *
 *    zone      the zone's name, without the final dot
 *    of        the configured zone; differs from `zone` for a reverse zone
 *    from, to  the address of the primary or secondary; includes the port unless it is 53
 *    serial    the serial last received from the primary or sent to the secondary, if any
 *    time      the time of the last successful refresh, or of the last outgoing transfer
 *    expires   the time at which a secondary zone expires
 *    state     a human-readable summary
 *    problem   the error and its remedy, if any
 *
 * Between nodes, an entry also has `quiet_s` (seconds since the last transfer) and `changed_s`
 * (seconds since the last notified change). hm_dns_transfer_find_problems evaluates and removes
 * both. */
#pragma once

#include "dns_processor/wire/name.h"

#include <jansson.h>

#define HM_DNS_DURATION_BYTES 24u

/* Finds or adds the entry of a zone and a secondary. An entry without a port matches every port. */
json_t *hm_dns_transfer_to(json_t *states, const char *of, const struct hm_dns_name *zone,
                           const struct hm_addr *to);
/* Adds the entry of a zone and its primary. */
json_t *hm_dns_transfer_from(json_t *states, const char *zone, const struct hm_addr *from);
/* Appends a formatted sentence to `state` or `problem`. `hivemind doctor` suggests a command in
 * backticks as the fix. */
void hm_dns_transfer_log(json_t *entry, const char *key, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* Sets `time` or `expires`, from Unix time. */
void hm_dns_transfer_time(json_t *entry, const char *key, uint64_t time_ms);

/* Given the entries of all nodes, sets `problem` for each secondary that was notified of a
 * change but has not transferred it. */
void hm_dns_transfer_find_problems(json_t *states);

/* Formats a duration in its largest suitable unit: "5 min", "6 d". */
const char *hm_dns_format_duration(uint64_t seconds, char text[HM_DNS_DURATION_BYTES]);
/* Calls hm_dns_format_duration with a temporary buffer, which is valid until the end of the
 * enclosing block. */
#define HM_DNS_DURATION_TEXT(span) hm_dns_format_duration(span, (char[HM_DNS_DURATION_BYTES]){0})
