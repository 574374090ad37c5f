#include "modules/dns/transfer/outgoing_transfers.h"

#include "dns_processor/role/subsystems.h"
#include "dns_processor/role/zone_images/committed_zones.h"
#include "modules/dns/transfer/transfer_messages.h"

#include <hivemind/system.h>

#include <string.h>

/* Limits on concurrent TCP transfers, each of which may hold an old image in memory. The
 * per-client limit keeps a slow reader from blocking the other clients. */
#define RUNNING_MAX        16u
#define RUNNING_CLIENT_MAX 4u
/* Limit on recorded (secondary, zone) pairs, to bound memory under a flood of spoofed addresses.
 * It must exceed real use: `hivemind doctor` reports an unrecorded secondary as not
 * transferring. */
#define TRANSFERS_MAX 65536u
/* Limits on refusals that are remembered, so that each is logged once, and on refusals that are
 * logged per check, so that unauthenticated clients cannot flood the log. */
#define REFUSED_MAX 64u
#define LOGGED_MAX  4u
/* Interval of checks for refusals, and for secondaries with a higher serial than ours. A lagging
 * node has caught up by then. */
#define AHEAD_CHECK_MS 10000

/* A zone that this node serves, or has served since its start. */
struct zone {
    char *name;
    bool is_open; /* the zone has the setting `transfer`, in `value` */
    struct hm_buf value;
    struct hm_dns_secondaries secondaries;
};

/* The name of a zone or reverse zone, and the configured zone that has it. */
struct apex_owner {
    struct hm_dns_name apex;
    size_t zone;
};

/* The last transfer of a zone to a secondary. */
struct last_transfer {
    struct hm_dns_name zone;
    struct hm_addr client; /* address of the secondary, without its port */
    uint32_t serial;
    uint64_t time_ms; /* Unix time of the transfer */
    bool warned;      /* it was logged that the secondary has a higher serial */
};

/* A refused transfer request that was signed, or that was for a zone with the `transfer`
 * setting. The client may be a real secondary that is not listed or lacks the key. */
struct refused_transfer {
    struct hm_dns_name zone;
    struct hm_addr client;
    const char *why;
};

enum result { RESULT_AXFR, RESULT_IXFR, RESULT_UNCHANGED, RESULT_REFUSED, RESULT_BROKEN, RESULTS };

struct hm_dns_outgoing_transfers {
    /* Must be the first field, because the server has a pointer to it. */
    struct hm_dns_transfer_handler transfer_handler;
    struct hm_dns *dns;
    /* The clients of the running transfers over TCP. Only for the TCP thread. */
    struct hm_addr running[RUNNING_MAX];
    unsigned running_count;

    /* Protects the fields below. Only the node's thread changes the zones, so it reads them without
     * the lock. */
    pthread_mutex_t lock;
    struct zone *zones;
    size_t zone_count;
    struct apex_owner *owned;
    size_t owned_count;
    struct hm_index by_apex; /* index into `owned` */
    struct hm_index by_name; /* index into `zones` */
    /* Set if periodic checks are needed: a zone has the `transfer` setting, or a refusal must be
     * logged. Used only by the node's thread. */
    bool is_watched;
    struct last_transfer *last_transfers;
    size_t last_transfer_count;
    struct refused_transfer refused[REFUSED_MAX];
    size_t refused_count;
    size_t logged_count; /* entries already logged; logged_count <= refused_count */
    uint64_t counts[RESULTS];
    hm_ms next_check_at; /* next check for refusals and for secondaries with a higher serial */
};

/* ---- transfer history ---- */

static void count_result(struct hm_dns_outgoing_transfers *transfers, enum result result)
{
    HM_SCOPED_LOCK(&transfers->lock);
    transfers->counts[result]++;
}

/* Finds the entry for a zone and a secondary. If there are too many, replaces the oldest one. */
static struct last_transfer *find_entry(struct hm_dns_outgoing_transfers *transfers,
                                        const struct last_transfer *taken)
{
    struct last_transfer *oldest = transfers->last_transfers;
    HM_EACH(transfers->last_transfers, transfers->last_transfer_count, at) {
        if (hm_addr_same_ip(&at->client, &taken->client) &&
            hm_dns_name_equal(&at->zone, &taken->zone)) {
            return at;
        }
        if (at->time_ms < oldest->time_ms) {
            oldest = at;
        }
    }
    if (transfers->last_transfer_count == TRANSFERS_MAX) {
        return oldest;
    }
    HM_APPEND(transfers->last_transfers, transfers->last_transfer_count) =
        (struct last_transfer){0};
    return &transfers->last_transfers[transfers->last_transfer_count - 1];
}

static void note_transfer(struct hm_dns_outgoing_transfers *transfers,
                          const struct last_transfer *taken)
{
    HM_SCOPED_LOCK(&transfers->lock);
    struct last_transfer *entry = find_entry(transfers, taken);
    bool warned = entry->warned && entry->serial == taken->serial;
    *entry = *taken;
    entry->warned = warned;
}

/* ---- answers, in any thread ---- */

struct outgoing_transfer {
    struct hm_dns_stream stream; /* must be the first field */
    struct hm_dns_outgoing_transfers *transfers;
    struct hm_dns_transfer *transfer;
    enum result result;
    struct last_transfer last_transfer;
};

/* Number of running transfers over TCP of a client; `*last` is the index of one of them. */
static unsigned count_running(const struct hm_dns_outgoing_transfers *transfers,
                              const struct hm_addr *client, unsigned *last)
{
    unsigned count = 0;
    for (unsigned i = 0; i < transfers->running_count; i++) {
        if (hm_addr_same_ip(&transfers->running[i], client)) {
            *last = i;
            count++;
        }
    }
    return count;
}

static size_t write_next(struct hm_dns_stream *stream, uint8_t *out)
{
    struct outgoing_transfer *outgoing = (struct outgoing_transfer *)(void *)stream;
    size_t size =
        hm_dns_transfer_next(outgoing->transfer, out, HM_DNS_TCP_MAX, hm_dns_time_ms() / 1000);
    stream->done = hm_dns_transfer_is_done(outgoing->transfer);
    return size;
}

static void end_outgoing(struct hm_dns_stream *stream, bool is_complete)
{
    struct outgoing_transfer *outgoing = (struct outgoing_transfer *)(void *)stream;
    struct hm_dns_outgoing_transfers *transfers = outgoing->transfers;
    unsigned index = 0;
    HM_ASSERT(count_running(transfers, &outgoing->last_transfer.client, &index) > 0);
    transfers->running[index] = transfers->running[--transfers->running_count];
    count_result(transfers, is_complete ? outgoing->result : RESULT_BROKEN);
    if (is_complete) {
        note_transfer(transfers, &outgoing->last_transfer);
    }
    hm_dns_transfer_free(outgoing->transfer);
    hm_free(outgoing);
}

static bool is_named(const struct zone *zone, const struct hm_addr *client)
{
    const struct hm_prefix_set *to = &zone->secondaries.to;
    return to->count == 0 || hm_prefix_set_contains(to, client);
}

static struct apex_owner *find_owned(const struct hm_dns_outgoing_transfers *transfers,
                                     const struct hm_dns_name *apex)
{
    uint32_t at = HM_INDEX_FIND(&transfers->by_apex, hm_dns_apex_hash(apex), slot,
                                hm_dns_name_equal(&transfers->owned[slot].apex, apex));
    return at == HM_INDEX_END ? NULL : &transfers->owned[at];
}

/* Returns the zone that owns `apex` if it has the `transfer` setting, or else NULL. */
static const struct zone *find_open(const struct hm_dns_outgoing_transfers *transfers,
                                    const struct hm_dns_name *apex)
{
    const struct apex_owner *owned = find_owned(transfers, apex);
    const struct zone *zone = owned ? &transfers->zones[owned->zone] : NULL;
    return zone && zone->is_open ? zone : NULL;
}

/* Returns true if the client may transfer the zone, with the key that has signed its query. */
static bool has_access(struct hm_dns_transfer_handler *transfer_handler,
                       const struct hm_dns_client *client, const struct hm_dns_query *query)
{
    struct hm_dns_outgoing_transfers *transfers =
        (struct hm_dns_outgoing_transfers *)(void *)transfer_handler;
    HM_SCOPED_LOCK(&transfers->lock);
    const struct zone *zone = find_open(transfers, &query->name);
    return zone && is_named(zone, &client->addr) &&
           hm_dns_secondaries_accept_key(&zone->secondaries, hm_dns_client_key(client));
}

/* A transfer query that is being answered. */
struct transfer_query {
    const struct hm_dns_client *client;
    struct hm_bytes packet;
    const struct hm_dns_query *query;
    uint8_t *out;
    size_t limit;
};

/* Chooses the versions to send, for hm_dns_transfer_new. Returns false if this node does not
 * have the zone (yet). */
static bool find_versions(const struct hm_dns_outgoing_transfers *transfers,
                          const struct hm_dns_query *query, struct hm_dns_versions *out,
                          enum result *result)
{
    struct hm_dns_committed_zones *committed = transfers->dns->committed_zones;
    struct hm_dns_image *image = hm_dns_committed_get(committed, &query->name);
    *result = RESULT_AXFR;
    if (!image) {
        return false;
    }
    if (query->type == HM_DNS_IXFR) {
        /* The secondary may have a newer version from another node. */
        if (!hm_dns_serial_before(query->serial, hm_dns_image_serial(image))) {
            *result = RESULT_UNCHANGED;
        } else if (hm_dns_committed_versions(committed, &query->name, query->serial, out)) {
            if (!hm_dns_transfer_is_longer(out->images, out->count)) {
                *result = RESULT_IXFR;
                hm_dns_image_release(image);
                return true;
            }
            hm_dns_versions_release(out);
        }
    }
    out->images = hm_alloc(1, sizeof *out->images);
    out->images[0] = image;
    out->count = 1;
    return true;
}

/* Starts an answer over TCP, and writes its first message. */
static size_t answer_over_tcp(struct hm_dns_outgoing_transfers *transfers,
                              const struct transfer_query *transfer_query,
                              struct hm_dns_transfer *transfer, enum result result,
                              const struct last_transfer *taken, struct hm_dns_stream **stream)
{
    struct outgoing_transfer *outgoing = hm_alloc(1, sizeof *outgoing);
    *outgoing = (struct outgoing_transfer){.stream = {.next = write_next, .end = end_outgoing},
                                           .transfers = transfers,
                                           .transfer = transfer,
                                           .result = result,
                                           .last_transfer = *taken};
    transfers->running[transfers->running_count++] = taken->client;
    size_t size = write_next(&outgoing->stream, transfer_query->out);
    if (size == 0) {
        end_outgoing(&outgoing->stream, false);
    } else {
        *stream = &outgoing->stream;
    }
    return size;
}

/* Answers over UDP with one message. If the differences do not fit, it only has the SOA record of
 * `image`, so that the secondary repeats its query over TCP (RFC 1995, section 2). */
static size_t answer_over_udp(struct hm_dns_outgoing_transfers *transfers,
                              const struct transfer_query *transfer_query,
                              struct hm_dns_transfer *transfer, enum result result,
                              const struct last_transfer *taken, struct hm_dns_image *image)
{
    uint64_t now = transfer_query->client->time_ms / 1000;
    size_t size = hm_dns_transfer_next(transfer, transfer_query->out, transfer_query->limit, now);
    if (size > 0 && hm_dns_transfer_is_done(transfer)) {
        count_result(transfers, result);
        note_transfer(transfers, taken);
    } else {
        hm_dns_transfer_free(transfer);
        transfer = hm_dns_transfer_new(transfer_query->packet, transfer_query->query, &image, 1,
                                       false, transfer_query->client->tsig);
        size = hm_dns_transfer_next(transfer, transfer_query->out, transfer_query->limit, now);
    }
    hm_dns_transfer_free(transfer);
    return size;
}

static size_t send_zone(struct hm_dns_outgoing_transfers *transfers,
                        const struct transfer_query *transfer_query, struct hm_dns_stream **stream)
{
    const struct hm_dns_client *client = transfer_query->client;
    struct hm_dns_versions versions;
    enum result result;
    unsigned index;
    if ((client->tcp && (transfers->running_count == RUNNING_MAX ||
                         count_running(transfers, &client->addr, &index) >= RUNNING_CLIENT_MAX)) ||
        !find_versions(transfers, transfer_query->query, &versions, &result)) {
        return 0;
    }
    struct hm_dns_image *last = versions.images[versions.count - 1];
    struct hm_dns_transfer *transfer =
        hm_dns_transfer_new(transfer_query->packet, transfer_query->query, versions.images,
                            versions.count, result == RESULT_AXFR, transfer_query->client->tsig);
    struct last_transfer taken = {transfer_query->query->name, client->addr,
                                  hm_dns_image_serial(last), client->time_ms};
    if (result == RESULT_UNCHANGED) {
        taken.serial = transfer_query->query->serial;
    }
    size_t size = client->tcp
                      ? answer_over_tcp(transfers, transfer_query, transfer, result, &taken, stream)
                      : answer_over_udp(transfers, transfer_query, transfer, result, &taken, last);
    hm_dns_versions_release(&versions);
    return size;
}

/* Returns the reason for refusing a transfer. `zone` is NULL if it has no `transfer` setting. */
static const char *explain_refusal(const struct zone *zone, const struct hm_dns_client *client)
{
    if (!zone) {
        return "no zone with this name allows transfers: set `transfer: {tsig: [KEY]}` for the "
               "zone";
    }
    if (!is_named(zone, &client->addr)) {
        return "the client's address is not listed in the zone's `transfer.to`";
    }
    return client->tsig && client->tsig->error
               ? "TSIG verification failed: the key is unknown, the secrets differ, or the clocks "
                 "differ by more than five minutes"
               : "the request is not signed with a key listed in the zone's `transfer.tsig`";
}

/* Schedules the logging of refusals. Posted to the node's thread. */
static void watch_refusals(struct hm_module_ctx *ctx, void *)
{
    if (ctx) {
        ((struct hm_dns *)hm_module_state(ctx))->outgoing_transfers->is_watched = true;
        hm_module_wake(ctx, hm_module_now(ctx));
    }
}

/* Keeps a refusal for the log. */
static void note_refused(struct hm_dns_outgoing_transfers *transfers,
                         const struct hm_dns_client *client, const struct hm_dns_name *apex)
{
    HM_SCOPED_LOCK(&transfers->lock);
    const struct zone *zone = find_open(transfers, apex);
    const struct refused_transfer refused = {*apex, client->addr, explain_refusal(zone, client)};
    bool is_known = HM_FIND(transfers->refused, transfers->refused_count, one,
                            hm_addr_same_ip(&one->client, &refused.client) &&
                                hm_dns_name_equal(&one->zone, apex) && one->why == refused.why);
    size_t i = transfers->refused_count;
    if ((zone || client->tsig) && !is_known && i < transfers->logged_count + LOGGED_MAX) {
        if (i == REFUSED_MAX) { /* the table is full: reset it */
            i = transfers->logged_count = 0;
        }
        transfers->refused[i] = refused;
        transfers->refused_count = i + 1;
        if (i == transfers->logged_count) {
            (void)!hm_module_post(transfers->dns->ctx, watch_refusals, NULL);
        }
    }
}

static size_t answer_transfer(struct hm_dns_transfer_handler *transfer_handler,
                              struct hm_dns_answerer *answerer, const struct hm_dns_client *client,
                              struct hm_bytes packet, const struct hm_dns_query *query,
                              uint8_t *out, enum hm_dns_rcode *rcode)
{
    struct hm_dns_outgoing_transfers *transfers =
        (struct hm_dns_outgoing_transfers *)(void *)transfer_handler;
    struct transfer_query transfer_query = {.client = client,
                                            .packet = packet,
                                            .query = query,
                                            .out = out,
                                            .limit =
                                                hm_dns_answer_limit(answerer, query, client->tcp)};
    size_t size = 0;
    bool can_be_sent = client->tcp || query->type == HM_DNS_IXFR; /* RFC 5936, section 4.2 */
    if (client->tsig && client->tsig->error) {
        *rcode = HM_DNS_NOTAUTH;
    } else if (!can_be_sent || !has_access(transfer_handler, client, query)) {
        *rcode = HM_DNS_REFUSED;
    } else {
        size = send_zone(transfers, &transfer_query, &answerer->stream);
        *rcode = size ? HM_DNS_NOERROR : HM_DNS_SERVFAIL;
    }
    if (size && client->tsig) {
        hm_dns_tsig_end(client->tsig);
    } else if (size == 0) {
        count_result(transfers, RESULT_REFUSED);
        if (can_be_sent && *rcode != HM_DNS_SERVFAIL) {
            note_refused(transfers, client, &query->name);
        }
    }
    return size;
}

/* ---- role hooks, in the node's thread ---- */

static struct zone *find_zone(const struct hm_dns *dns, const char *name)
{
    const struct hm_dns_outgoing_transfers *transfers = dns->outgoing_transfers;
    uint32_t at = HM_INDEX_FIND(&transfers->by_name, hm_hash(0, hm_bytes_of_text(name)), slot,
                                strcmp(transfers->zones[slot].name, name) == 0);
    return at == HM_INDEX_END ? NULL : &transfers->zones[at];
}

static struct zone *find_or_add_zone(struct hm_dns *dns, const char *name)
{
    struct hm_dns_outgoing_transfers *transfers = dns->outgoing_transfers;
    struct zone *known = find_zone(dns, name);
    if (known) {
        return known;
    }
    hm_index_add(&transfers->by_name, hm_hash(0, hm_bytes_of_text(name)),
                 (uint32_t)transfers->zone_count);
    HM_APPEND(transfers->zones, transfers->zone_count) = (struct zone){.name = hm_copy_text(name)};
    return &transfers->zones[transfers->zone_count - 1];
}

/* Applies the setting of a zone. An invalid value leaves the previous one. */
static void follow_setting(struct zone *zone, bool is_set, struct hm_bytes value,
                           struct hm_bytes more)
{
    struct hm_dns_secondaries read;
    HM_LOCAL(hm_buf, both);
    hm_buf_append(&both, value.data, value.size);
    hm_buf_append(&both, more.data, more.size);
    if (is_set && !hm_bytes_equal(hm_buf_view(&both), hm_buf_view(&zone->value)) &&
        hm_dns_secondaries_read(value, more, &read)) {
        hm_dns_secondaries_fini(&zone->secondaries);
        zone->secondaries = read;
        hm_buf_set(&zone->value, hm_buf_view(&both));
    }
    zone->is_open = is_set && zone->value.size > 0;
}

static void follow_settings(struct hm_dns *dns)
{
    struct hm_dns_outgoing_transfers *transfers = dns->outgoing_transfers;
    const struct hm_records *records = hm_module_records(dns->ctx);
    HM_SCOPED_LOCK(&transfers->lock);
    transfers->refused_count = transfers->logged_count = 0;
    transfers->is_watched = false;
    for (size_t i = 0; i < transfers->zone_count; i++) {
        transfers->zones[i].is_open = false;
    }
    for (size_t i = 0; i < dns->zones.count; i++) {
        const char *name = dns->zones.items[i].name;
        struct zone *zone = find_or_add_zone(dns, name);
        struct hm_bytes value = {0};
        struct hm_bytes more = {0};
        bool is_set = hm_dns_zone_option(records, name, HM_DNS_OPTION_TRANSFER, &value);
        (void)hm_dns_zone_option(records, name, HM_DNS_OPTION_TRANSFER_KEYS, &more);
        follow_setting(zone, is_set, value, more);
        transfers->is_watched = transfers->is_watched || zone->is_open;
    }
}

static void init_transfers(struct hm_dns *dns)
{
    dns->transfer_handler = &dns->outgoing_transfers->transfer_handler;
    dns->transfer_handler->answer = answer_transfer;
    dns->transfer_handler->is_secondary = has_access;
    dns->outgoing_transfers->dns = dns;
    pthread_mutex_init(&dns->outgoing_transfers->lock, NULL);
}

static void follow_change(struct hm_dns *dns, const struct hm_change_note *note)
{
    if (hm_dns_change_in_scope(note, HM_DNS_SCOPE_OPTIONS)) {
        follow_settings(dns);
    }
}

static bool is_transferred(const struct hm_dns *dns, const struct hm_dns_configured_zone *zone)
{
    const struct zone *found = find_zone(dns, zone->name);
    return found && found->is_open;
}

/* Records which configured zone owns an apex, even without the `transfer` setting, which may be
 * added later. If a reverse zone moves, the previous owner's secondaries must lose access. */
static void add_apex(struct hm_dns *dns, const char *name, const struct hm_dns_image *image)
{
    struct hm_dns_outgoing_transfers *transfers = dns->outgoing_transfers;
    const struct hm_dns_name *apex = hm_dns_image_apex(image);
    HM_SCOPED_LOCK(&transfers->lock);
    struct zone *zone = find_or_add_zone(dns, name);
    struct apex_owner *owned = find_owned(transfers, apex);
    if (!owned) {
        hm_index_add(&transfers->by_apex, hm_dns_apex_hash(apex), (uint32_t)transfers->owned_count);
        owned = &HM_APPEND(transfers->owned, transfers->owned_count);
        owned->apex = *apex;
    }
    owned->zone = (size_t)(zone - transfers->zones);
}

const char *hm_dns_transfers_zone(const struct hm_dns *dns, const struct hm_dns_name *apex)
{
    const struct hm_dns_outgoing_transfers *transfers = dns->outgoing_transfers;
    const struct apex_owner *owned = find_owned(transfers, apex);
    return owned ? transfers->zones[owned->zone].name : "ZONE";
}

const struct hm_dns_secondaries *hm_dns_transfers_secondaries(const struct hm_dns *dns,
                                                              const struct hm_dns_name *apex)
{
    const struct zone *found = find_open(dns->outgoing_transfers, apex);
    return found ? &found->secondaries : NULL;
}

/* ---- status and warnings ---- */

/* Returns true if the secondary has a higher serial than the zone (`*own`), and therefore
 * ignores changes. Always false for secondary zones, whose serials come from their primary. */
static bool is_ahead(struct hm_dns *dns, const struct last_transfer *taken, uint32_t *own)
{
    struct hm_bytes name = hm_bytes_of_text(hm_dns_transfers_zone(dns, &taken->zone));
    const struct hm_dns_configured_zone *zone = hm_dns_zones_find(&dns->zones, name);
    if (zone && zone->sources == HM_DNS_SOURCES_SECONDARY) {
        return false;
    }
    struct hm_dns_image *image = hm_dns_committed_get(dns->committed_zones, &taken->zone);
    if (!image) {
        return false;
    }
    *own = hm_dns_image_serial(image);
    hm_dns_image_release(image);
    return hm_dns_serial_before(*own, taken->serial);
}

/* Returns true if the current settings still allow this client to transfer the zone. */
static bool is_secondary(const struct hm_dns_outgoing_transfers *transfers,
                         const struct last_transfer *taken)
{
    const struct zone *zone = find_open(transfers, &taken->zone);
    return zone && is_named(zone, &taken->client);
}

static void warn_of_serials(struct hm_dns *dns, hm_ms now)
{
    struct hm_dns_outgoing_transfers *transfers = dns->outgoing_transfers;
    uint32_t own;
    transfers->next_check_at = now + AHEAD_CHECK_MS;
    HM_SCOPED_LOCK(&transfers->lock);
    HM_EACH(transfers->last_transfers, transfers->last_transfer_count, taken) {
        if (taken->warned || !is_secondary(transfers, taken) || !is_ahead(dns, taken, &own)) {
            continue;
        }
        taken->warned = true;
        hm_module_log(
            dns->ctx, HM_LOG_WARN, "secondary has a higher serial",
            "zone=%s secondary=%s reason=\"the secondary ignores changes, because its serial %u is "
            "higher than the local serial %u: run hivemind dns serial %s %u\"",
            HM_DNS_NAME_TEXT(&taken->zone), HM_IP_TEXT(&taken->client), taken->serial, own,
            hm_dns_transfers_zone(dns, &taken->zone), taken->serial + 1);
    }
}

static void log_refusals(struct hm_dns *dns)
{
    struct hm_dns_outgoing_transfers *transfers = dns->outgoing_transfers;
    HM_SCOPED_LOCK(&transfers->lock);
    for (; transfers->logged_count < transfers->refused_count; transfers->logged_count++) {
        const struct refused_transfer *refused = &transfers->refused[transfers->logged_count];
        hm_module_log(dns->ctx, HM_LOG_INFO, "dns transfer refused",
                      "client=%s zone=%s reason=\"%s\"", HM_IP_TEXT(&refused->client),
                      HM_DNS_NAME_TEXT(&refused->zone), refused->why);
    }
}

static void tick_transfers(struct hm_dns *dns, hm_ms now)
{
    log_refusals(dns);
    warn_of_serials(dns, now);
}

static hm_ms transfers_deadline(const struct hm_dns *dns)
{
    const struct hm_dns_outgoing_transfers *transfers = dns->outgoing_transfers;
    return transfers->is_watched ? transfers->next_check_at : HM_NEVER;
}

static void report_transfers(struct hm_dns *dns, json_t *states)
{
    struct hm_dns_outgoing_transfers *transfers = dns->outgoing_transfers;
    uint64_t now_ms = hm_dns_time_ms();
    HM_SCOPED_LOCK(&transfers->lock);
    HM_EACH(transfers->last_transfers, transfers->last_transfer_count, taken) {
        struct hm_addr client = taken->client;
        uint64_t ago_s = (now_ms - hm_min(taken->time_ms, now_ms)) / 1000;
        uint32_t own;
        if (!is_secondary(transfers, taken)) {
            continue;
        }
        client.port = 0;
        json_t *entry = hm_dns_transfer_to(states, hm_dns_transfers_zone(dns, &taken->zone),
                                           &taken->zone, &client);
        json_object_set_new(entry, "serial", json_integer(taken->serial));
        hm_dns_transfer_time(entry, "time", taken->time_ms);
        json_object_set_new(entry, "quiet_s", json_integer((json_int_t)ago_s));
        if (is_ahead(dns, taken, &own)) {
            hm_dns_transfer_log(entry, "state", "ignores changes");
            hm_dns_transfer_log(entry, "problem",
                                "the secondary ignores changes, because its serial %u is higher "
                                "than the local serial %u: run `hivemind dns serial %s %u`",
                                taken->serial, own, hm_dns_transfers_zone(dns, &taken->zone),
                                taken->serial + 1);
        } else {
            hm_dns_transfer_log(entry, "state", "transferred %s ago", HM_DNS_DURATION_TEXT(ago_s));
        }
    }
}

static void report_metrics(struct hm_dns *dns)
{
    static const struct hm_metric transfers_total = {
        "hivemind_dns_transfers_total", "AXFR and IXFR requests, by result", HM_METRIC_COUNTER, 0};
    static const char *const results[RESULTS] = {"axfr", "ixfr", "unchanged", "refused", "aborted"};
    struct hm_dns_outgoing_transfers *transfers = dns->outgoing_transfers;
    HM_SCOPED_LOCK(&transfers->lock);
    for (size_t i = 0; i < RESULTS; i++) {
        const struct hm_metric_label label = {"result", results[i]};
        hm_module_metric(dns->ctx, &transfers_total, &label, 1, transfers->counts[i]);
    }
}

static void end_transfers(struct hm_dns *dns)
{
    struct hm_dns_outgoing_transfers *transfers = dns->outgoing_transfers;
    HM_EACH(transfers->zones, transfers->zone_count, zone) {
        hm_dns_secondaries_fini(&zone->secondaries);
        hm_buf_fini(&zone->value);
        hm_free(zone->name);
    }
    pthread_mutex_destroy(&transfers->lock);
    hm_index_fini(&transfers->by_apex);
    hm_index_fini(&transfers->by_name);
    hm_free(transfers->owned);
    hm_free(transfers->zones);
    hm_free(transfers->last_transfers);
}

const struct hm_dns_subsystem hm_dns_subsystem_outgoing_transfers = {
    .keeps = HM_DNS_STATE(outgoing_transfers),
    .init = init_transfers,
    .configured = follow_settings,
    .changed = follow_change,
    .needs_image = is_transferred,
    .zone_changed = add_apex,
    .tick = tick_transfers,
    .deadline = transfers_deadline,
    .metrics = report_metrics,
    .transfers = report_transfers,
    .fini = end_transfers,
};
