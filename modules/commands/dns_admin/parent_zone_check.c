/* Checks that the parent zone of each signed zone has the DS record of its key. This queries an
 * external DNS server, which may be unreachable. */
#include "modules/commands/dns_admin/admin.h"

#include "core/wire/node_conditions.h"
#include "modules/lib/installed_software/dns_probe.h"
#include "modules/lib/installed_software/known_resolvers.h"

#include <stdio.h>
#include <string.h>

#define QUERY_MS       1500u /* timeout of each query; the first timeout ends the check */
#define DS_FIXED_BYTES 4u    /* size of a DS record's key tag, algorithm and digest type */

/* The DS records in a parent zone. */
struct parent {
    struct hm_buf records; /* the DS records in the parent zone, one per line */
    size_t count;
    bool has_wanted; /* the parent has the DS record of the current key */
    bool has_before; /* the parent has the DS record of the previous key */
};

/* Returns true if this DS record matches `wanted`, which comes from the node's status. For a
 * digest type other than SHA-256, only the key tag and the algorithm are compared. */
static bool is_record(struct hm_bytes wanted, const struct hm_bytes *data, const char *text)
{
    bool is_sha256 = data->data[3] == 2;
    const char *digest = strrchr(text, ' ');
    const char *type = digest - 1;
    while (type[-1] != ' ') {
        type--;
    }
    return hm_bytes_has_prefix(
        wanted, is_sha256 ? hm_bytes_of_text(text)
                          : (struct hm_bytes){(const uint8_t *)text, (size_t)(type - text)});
}

static void add_record(struct parent *parent, struct hm_bytes wanted, struct hm_bytes before,
                       const char *zone, struct hm_bytes data)
{
    HM_LOCAL(hm_buf, text);
    hm_buf_printf(&text, "%u %u %u ", (unsigned)(data.data[0] << 8 | data.data[1]), data.data[2],
                  data.data[3]);
    for (size_t i = DS_FIXED_BYTES; i < data.size; i++) {
        hm_buf_printf(&text, "%02X", data.data[i]);
    }
    parent->has_wanted |= is_record(wanted, &data, hm_buf_text(&text));
    parent->has_before |= is_record(before, &data, hm_buf_text(&text));
    hm_buf_printf(&parent->records, "%s%s. IN DS %s", parent->count++ ? "; " : "", zone,
                  hm_buf_text(&text));
}

enum answer {
    NO_ANSWER,  /* the query failed */
    NO_PARENT,  /* no parent zone is visible from here */
    OWN_ANSWER, /* the zone's own servers answered, not the parent */
    ANSWERED
};

static enum answer query_parent(const struct hm_addr *server, const char *zone,
                                struct hm_bytes wanted, struct hm_bytes before,
                                struct parent *parent)
{
    struct hm_dns_response reply;
    struct hm_dns_response_record record = {0};
    if (hm_dns_probe_query(server, zone, HM_DNS_TYPE_DS, QUERY_MS, &reply) != HM_OK ||
        (reply.code != HM_DNS_NO_ERROR && reply.code != HM_DNS_NO_NAME)) {
        return NO_ANSWER;
    }
    if (reply.code == HM_DNS_NO_NAME) {
        return NO_PARENT;
    }
    enum answer answer = ANSWERED;
    while (hm_dns_response_next(&reply, &record)) {
        if (record.is_answer && record.type == HM_DNS_TYPE_DS &&
            record.data.size > DS_FIXED_BYTES) {
            add_record(parent, wanted, before, zone, record.data);
        } else if (!record.is_answer && record.type == HM_DNS_TYPE_SOA && record.has_queried_name) {
            answer = OWN_ANSWER;
        }
    }
    return answer;
}

static void fix_record(struct hm_doctor *doctor, const char *zone, struct hm_bytes wanted)
{
    hm_doctor_fix(doctor, "# make this the only DS record in the parent zone (for a registered "
                          "domain, at your registrar):");
    hm_doctor_fix_composed(doctor, "# %s. IN DS %.*s", zone, HM_TEXT(wanted));
}

/* `before` is the DS record of the zone's old key, or empty. */
static void check_records(struct hm_doctor *doctor, const char *zone, struct hm_bytes wanted,
                          const char *before, const struct parent *parent)
{
    HM_LOCAL(hm_buf, key);
    hm_buf_printf(&key, HM_KEY_REMOVAL_FIELD_PREFIX "%s", zone);
    const char *until = hm_doctor_status_field(doctor, hm_buf_text(&key));
    if (parent->count == 0) {
        hm_doctor_note(
            doctor,
            "zone %s is signed, but its parent zone has no DS record for it, so resolvers do not "
            "validate the signatures. Add this record to the parent zone: %s. IN DS %.*s",
            zone, zone, HM_TEXT(wanted));
    } else if (parent->has_wanted && *before && !until) {
        hm_doctor_note(doctor,
                       "the parent zone of %s has the DS record of the new key. Run `hivemind dns "
                       "rollover %s` to complete the key rollover",
                       zone, zone);
    } else if (!parent->has_wanted && parent->has_before && until) {
        hm_doctor_problem(
            doctor,
            "the parent zone of %s has only the DS record of the old key, which will be removed at "
            "%s. After that, validating resolvers will reject all answers from the zone",
            zone, until);
        fix_record(doctor, zone, wanted);
    } else if (!parent->has_wanted && parent->has_before) {
        hm_doctor_note(
            doctor,
            "zone %s has a new key. Replace the old DS record in the parent zone with %s. IN DS "
            "%.*s and then run `hivemind dns rollover %s` to complete the key rollover",
            zone, zone, HM_TEXT(wanted), zone);
    } else if (!parent->has_wanted) {
        hm_doctor_problem(
            doctor,
            "the DS records in the parent zone of %s match none of the zone's keys, so "
            "validating resolvers reject all answers from the zone: %.*s",
            zone, HM_TEXT(parent->records));
        fix_record(doctor, zone, wanted);
    }
}

void hm_check_parent_zones(struct hm_doctor *doctor)
{
    struct hm_bytes head = hm_bytes_of_text("dns.ds.");
    struct hm_local_resolver resolver = {.server = doctor->resolver};
    if (hm_addr_is_none(&resolver.server)) {
        hm_resolver_find(&resolver);
    }
    enum answer answer = hm_addr_is_none(&resolver.server) ? NO_ANSWER : ANSWERED;
    bool is_signed = false;
    HM_EACH(doctor->status.details, doctor->status.details_count, field) {
        if (!hm_bytes_has_prefix(field->key, head)) {
            continue;
        }
        char zone[256], key[300];
        struct parent parent = {0};
        struct hm_bytes name = {field->key.data + head.size, field->key.size - head.size};
        snprintf(zone, sizeof zone, "%.*s", HM_TEXT(name));
        snprintf(key, sizeof key, "dns.ds-before.%s", zone);
        const char *previous = hm_doctor_status_field(doctor, key);
        const char *before = previous ? previous : "";
        is_signed = true;
        if (answer != NO_ANSWER) {
            answer = query_parent(&resolver.server, zone, field->value, hm_bytes_of_text(before),
                                  &parent);
        }
        if (answer == ANSWERED) {
            check_records(doctor, zone, field->value, before, &parent);
        } else if (answer == OWN_ANSWER) {
            hm_doctor_note(doctor,
                           "cannot check the DS record: resolver %s sends the query to zone %s "
                           "itself instead of its parent zone. Specify another resolver with "
                           "`hivemind doctor --resolver ADDRESS`",
                           HM_ADDR_TEXT(&resolver.server), zone);
        }
        hm_buf_fini(&parent.records);
    }
    if (is_signed && answer == NO_ANSWER) {
        hm_doctor_note(doctor,
                       "cannot check the DS records of signed zones: no resolver answered. Specify "
                       "a reachable resolver with `hivemind doctor --resolver ADDRESS`");
    }
}
