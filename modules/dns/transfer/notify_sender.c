/* Sends NOTIFY (RFC 1996) to secondary servers when a zone changes, so that they transfer it
 * immediately.
 *
 * Every DNS node sends NOTIFY as soon as it has applied the change. The node that the secondary
 * then queries has the new version, and the failure of one node causes no delay. The message
 * contains the serial, so duplicates cause no query if the secondary is up to date.
 *
 * A secondary ignores a serial that is lower than its own. When the zone's serial may have gone
 * backward, each secondary that acknowledges a NOTIFY is therefore asked once for its serial. */
#include "core/base/memory.h"
#include "dns_processor/protocol/messages.h"
#include "dns_processor/records/ldns_records.h"
#include "dns_processor/role/peers.h"
#include "dns_processor/role/subsystems.h"
#include "dns_processor/role/zone_images/committed_zones.h"
#include "dns_processor/role/zones/serials.h"
#include "dns_processor/server/socket.h"
#include "dns_processor/wire/tsig.h"
#include "modules/dns/keystore/sealed_keys.h"
#include "modules/dns/transfer/outgoing_transfers.h"

#include <sys/random.h>
#include <sys/socket.h>
#include <unistd.h>

#define MIN_INTERVAL_MS 1000u /* shortest interval between notifications of a zone */
/* A NOTIFY is repeated once after it is acknowledged, because BIND may ignore a NOTIFY that
 * arrives while it is processing the previous one. */
#define REPEAT_AFTER_ACK_MS 3000u
/* Attempts at intervals of 1, 2, 4, ... seconds. After a minute, secondaries poll anyway. */
#define TRIES_MAX 6u
/* A secondary that is unresponsive for this long is reported, even if its zone keeps changing. */
#define SILENT_MS   60000u
#define MESSAGE_MAX 1024u /* maximum size of a NOTIFY message without its signature */

#define FLAG_QR       0x8000
#define FLAG_AA       0x0400
#define FLAG_OPCODE   0x7800
#define OPCODE_NOTIFY 0x2000

enum result { RESULT_ANSWERED, RESULT_REFUSED, RESULT_SILENT, RESULTS };

/* A secondary that is notified about a zone. */
struct target {
    struct hm_dns *dns;
    struct hm_dns_name apex;
    struct hm_addr to;
    /* Socket that receives the answer to the last notification; -1: no answer is expected. */
    int fd;
    struct hm_module_watch *watch;
    uint16_t id;
    size_t key;               /* index of the TSIG key to sign with */
    unsigned tries;           /* number of tries since the last change, or since the last answer */
    bool is_repeat;           /* the NOTIFY was acknowledged, and is being repeated once */
    bool has_reported_serial; /* since the zone's serial last may have gone backward */
    hm_ms sent_at;
    hm_ms silent_since; /* time of the first unacknowledged NOTIFY; 0: none */
    hm_ms answered_at;  /* time of the acknowledgment; 0: none since the last change */
    hm_ms changed_at;   /* time of the last change; 0 if none since startup */
    /* Time of the next try; HM_NEVER: the last change was acknowledged, or there were too many
     * tries. */
    hm_ms at;
    const char *problem; /* the logged failure reason, or NULL */
};

struct hm_dns_notify_sender {
    struct target **targets;
    size_t count;
    uint64_t results[RESULTS];
};

static void end_wait(struct target *target)
{
    if (target->fd >= 0) {
        hm_module_io(target->dns->ctx)->unwatch(target->watch);
        (void)close(target->fd);
    }
    target->fd = -1;
}

static const char no_key[] =
    "this node does not have the TSIG key that the zone's settings specify";

static const char not_answered[] =
    "the secondary does not respond to NOTIFY. Open its UDP port in the firewall; until then it "
    "gets changes only at its refresh interval";

static void log_reason(struct target *target, const char *reason)
{
    bool is_logged = target->problem != NULL;
    target->problem = reason;
    if (is_logged) {
        return;
    }
    hm_module_log(target->dns->ctx, HM_LOG_WARN, "secondary not notified",
                  "zone=%s secondary=%s reason=\"%s\"", HM_DNS_NAME_TEXT(&target->apex),
                  HM_ADDR_TEXT(&target->to), reason);
}

/* Stops retrying the NOTIFY for the last change. */
static void end_tries(struct target *target, enum result result)
{
    target->dns->notify_sender->results[result]++;
    target->at = HM_NEVER;
    end_wait(target);
}

/* Reads the serial from the authoritative response to an SOA query. */
static bool read_serial(struct hm_bytes response, uint32_t *serial)
{
    if (!(hm_dns_get16(response.data + 2) & FLAG_AA) || hm_dns_get16(response.data + 6) == 0) {
        return false;
    }
    size_t question_end = hm_dns_packet_skip_name(response, HM_DNS_HEADER_SIZE);
    size_t at = question_end ? hm_dns_packet_skip_name(response, question_end + 4) : 0;
    if (at == 0 || at + HM_DNS_RR_FIXED > response.size ||
        hm_dns_get16(response.data + at) != HM_DNS_SOA) {
        return false;
    }
    struct hm_bytes soa = {response.data + at + HM_DNS_RR_FIXED,
                           hm_dns_get16(response.data + at + 8)};
    if (soa.size < HM_DNS_SOA_NUMBERS_SIZE || soa.size > response.size - at - HM_DNS_RR_FIXED) {
        return false;
    }
    *serial = hm_dns_soa_serial(soa);
    return true;
}

/* Handles the response to the SOA query. The response is not authenticated: a forged serial causes
 * one full transfer. */
static void handle_serial(void *user, int)
{
    struct target *target = user;
    uint8_t response[MESSAGE_MAX];
    ssize_t size = recv(target->fd, response, sizeof response, MSG_DONTWAIT);
    uint32_t serial;
    if (size < HM_DNS_HEADER_SIZE || hm_dns_get16(response) != target->id ||
        (hm_dns_get16(response + 2) & (FLAG_QR | FLAG_OPCODE)) != FLAG_QR) {
        return;
    }
    end_wait(target);
    target->has_reported_serial = true;
    if (read_serial((struct hm_bytes){response, (size_t)size}, &serial)) {
        hm_dns_serials_overtake(target->dns, hm_dns_transfers_zone(target->dns, &target->apex),
                                serial);
    }
}

static void query_serial(struct target *target);

/* Handles a response. The response is not authenticated: if a forged one stops the retries, the
 * secondary still polls within a minute. */
static void handle_reply(void *user, int)
{
    struct target *target = user;
    const struct hm_dns_secondaries *secondaries =
        hm_dns_transfers_secondaries(target->dns, &target->apex);
    uint8_t answer[MESSAGE_MAX + HM_DNS_TSIG_BYTES_MAX];
    ssize_t size = recv(target->fd, answer, sizeof answer, MSG_DONTWAIT);
    unsigned flags = size >= HM_DNS_HEADER_SIZE ? hm_dns_get16(answer + 2) : 0;
    if ((flags & (FLAG_QR | FLAG_OPCODE)) != (FLAG_QR | OPCODE_NOTIFY) ||
        hm_dns_get16(answer) != target->id) {
        /* Keep retrying after errors such as a closed port; the secondary may be restarting. */
        return;
    }
    if ((flags & 15) == HM_DNS_NOERROR) {
        target->problem = NULL;
        target->answered_at = hm_module_now(target->dns->ctx);
        target->silent_since = 0;
        end_tries(target, RESULT_ANSWERED);
        if (!target->is_repeat) {
            target->is_repeat = true;
            target->tries = 0;
            target->at = hm_module_now(target->dns->ctx) + REPEAT_AFTER_ACK_MS;
            query_serial(target);
        }
    } else if (secondaries && target->key + 1 < secondaries->key_count) {
        target->key++; /* the secondary may have only one of the keys */
        target->at = hm_module_now(target->dns->ctx);
        end_wait(target);
    } else {
        target->key = 0;
        log_reason(target, "the secondary rejects NOTIFY. Check that it has the zone, lists this "
                           "node as a primary, has the TSIG key, and has the correct time");
        end_tries(target, RESULT_REFUSED);
    }
}

/* ---- sending ---- */

/* Writes a notification: the question asks for the SOA record, and the answer section has it (RFC
 * 1996, section 3.7). Returns the size. */
static size_t write_notification(const struct hm_dns_image *image, uint16_t id,
                                 uint8_t out[MESSAGE_MAX])
{
    struct hm_dns_zone_request request = {
        .id = id, .is_notify = true, .zone = hm_dns_image_apex(image), .type = HM_DNS_SOA};
    request.soa = hm_dns_image_soa(image, &request.soa_ttl);
    return hm_ldns_write_request(&request, out, MESSAGE_MAX);
}

/* Signs a notification. Returns false if the key does not exist, or cannot be read yet. */
static bool sign_notify(const struct hm_dns *dns, const struct hm_dns_name *key, uint8_t *message,
                        size_t *size)
{
    struct hm_dns_tsig_key found;
    struct hm_dns_tsig tsig;
    if (!key) {
        return true;
    }
    if (!hm_dns_server_find_key(dns->server, key, &found)) {
        return false;
    }
    hm_dns_tsig_start(&tsig, &found);
    *size = hm_dns_tsig_sign(&tsig, message, *size, hm_dns_time_ms() / 1000);
    hm_dns_tsig_end(&tsig);
    hm_wipe(&found, sizeof found);
    return true;
}

/* Opens a socket bound to this server's address, because secondaries accept NOTIFY only from the
 * addresses of their primaries. */
static int open_socket(const struct hm_dns *dns, const struct hm_addr *to)
{
    struct hm_addr from;
    return hm_dns_socket_source(dns->self.addresses, dns->self.address_count, to, &from)
               ? hm_dns_socket_connect_udp(&from, to)
               : -1;
}

/* Sends a message from a new socket, which calls `on_response` until end_wait closes it. */
static void send_message(struct target *target, const uint8_t *message, size_t size,
                         void (*on_response)(void *user, int events))
{
    target->fd = open_socket(target->dns, &target->to);
    if (target->fd >= 0) {
        const struct hm_module_io *io = hm_module_io(target->dns->ctx);
        target->watch = io->watch(io->context, target->fd, HM_WATCH_READ, on_response, target);
        (void)send(target->fd, message, size,
                   MSG_DONTWAIT | MSG_NOSIGNAL); /* errors cause a retry */
    }
}

static void choose_message_id(struct target *target)
{
    ssize_t random = getrandom(&target->id, sizeof target->id, 0);
    HM_ASSERT(random == sizeof target->id);
}

/* Asks the secondary for its serial, if necessary. The repeated NOTIFY ends the wait, and the next
 * change of the zone repeats an unanswered query. */
static void query_serial(struct target *target)
{
    const char *zone = hm_dns_transfers_zone(target->dns, &target->apex);
    uint8_t message[MESSAGE_MAX];
    if (target->has_reported_serial || !hm_dns_serials_is_started(target->dns, zone)) {
        return;
    }
    choose_message_id(target);
    const struct hm_dns_zone_request query = {
        .id = target->id, .zone = &target->apex, .type = HM_DNS_SOA};
    send_message(target, message, hm_ldns_write_request(&query, message, sizeof message),
                 handle_serial);
}

static void send_notification(struct target *target, const struct hm_dns_name *key,
                              const struct hm_dns_image *image)
{
    struct hm_dns *dns = target->dns;
    uint8_t message[MESSAGE_MAX + HM_DNS_TSIG_BYTES_MAX];
    choose_message_id(target);
    size_t size = write_notification(image, target->id, message);
    end_wait(target);
    if (!sign_notify(dns, key, message, &size)) {
        log_reason(target, no_key);
        return;
    }
    if (target->problem == no_key) {
        target->problem = NULL;
    }
    send_message(target, message, size, handle_reply);
}

/* ---- scheduling ---- */

/* Returns the TSIG key for a secondary, or NULL if messages are unsigned. */
static const struct hm_dns_name *key_of(const struct target *target,
                                        const struct hm_dns_secondaries *secondaries)
{
    return secondaries->key_count ? &secondaries->keys[target->key % secondaries->key_count] : NULL;
}

static bool is_notified(const struct hm_dns *dns, const struct target *target)
{
    const struct hm_dns_secondaries *secondaries = hm_dns_transfers_secondaries(dns, &target->apex);
    return secondaries && HM_FIND(secondaries->notify, secondaries->notify_count, one,
                                  hm_addr_equal(one, &target->to));
}

static void try_target(struct target *target, hm_ms now)
{
    struct hm_dns *dns = target->dns;
    const struct hm_dns_secondaries *secondaries = hm_dns_transfers_secondaries(dns, &target->apex);
    struct hm_dns_image *image =
        is_notified(dns, target) ? hm_dns_committed_get(dns->committed_zones, &target->apex) : NULL;
    if (!image) { /* the zone cannot be transferred any more, or not to this secondary */
        target->at = HM_NEVER;
        end_wait(target);
    } else if (target->tries == TRIES_MAX && target->problem == no_key) {
        end_tries(target, RESULT_SILENT);
    } else if (target->tries == TRIES_MAX) {
        log_reason(target, not_answered);
        end_tries(target, RESULT_SILENT);
    } else {
        if (target->silent_since && now - target->silent_since > SILENT_MS) {
            /* A zone that changes constantly never reaches TRIES_MAX. */
            log_reason(target, not_answered);
        }
        if (target->silent_since == 0) {
            target->silent_since = now;
        }
        send_notification(target, key_of(target, secondaries), image);
        target->sent_at = now;
        target->at = now + ((hm_ms)MIN_INTERVAL_MS << target->tries++);
    }
    hm_dns_image_release(image);
}

static void try_due(struct hm_dns *dns, hm_ms now)
{
    for (size_t i = 0; i < dns->notify_sender->count; i++) {
        if (dns->notify_sender->targets[i]->at <= now) {
            try_target(dns->notify_sender->targets[i], now);
        }
    }
}

static hm_ms next_try(const struct hm_dns *dns)
{
    return HM_MIN_OF(dns->notify_sender->targets, dns->notify_sender->count, one, (*one)->at);
}

static struct target *target_of(struct hm_dns *dns, const struct hm_dns_name *apex,
                                const struct hm_addr *to)
{
    struct hm_dns_notify_sender *notify = dns->notify_sender;
    struct target **known =
        HM_FIND(notify->targets, notify->count, one,
                hm_addr_equal(&(*one)->to, to) && hm_dns_name_equal(&(*one)->apex, apex));
    if (known) {
        return *known;
    }
    struct target *target = hm_alloc(1, sizeof *target);
    *target = (struct target){.dns = dns, .apex = *apex, .to = *to, .fd = -1};
    HM_APPEND(notify->targets, notify->count) = target;
    return target;
}

/* Schedules notifications after a change. Also runs once at startup, because the secondaries'
 * versions are unknown. */
static void notify_change(struct hm_dns *dns, const char *, const struct hm_dns_image *image)
{
    const struct hm_dns_name *apex = hm_dns_image_apex(image);
    const struct hm_dns_secondaries *secondaries = hm_dns_transfers_secondaries(dns, apex);
    hm_ms now = hm_module_now(dns->ctx);
    for (size_t i = 0; secondaries && dns->server && i < secondaries->notify_count; i++) {
        struct target *target = target_of(dns, apex, &secondaries->notify[i]);
        target->tries = 0;
        target->is_repeat = false;
        target->changed_at = target->sent_at ? now : 0;
        target->answered_at = 0;
        target->at = target->sent_at ? hm_max(now, target->sent_at + MIN_INTERVAL_MS) : now;
    }
}

/* Returns true if the state was replaced, as by a restore, or if a zone was deleted. */
static bool may_lower_serials(const struct hm_dns *dns, const struct hm_change_note *note)
{
    if (note->kind == HM_CHANGE_ALL) {
        return true;
    }
    return note->kind == HM_CHANGE_RECORD && hm_name_is(&note->scope, HM_DNS_SCOPE_ZONES) &&
           !hm_dns_record_find(hm_module_records(dns->ctx), HM_DNS_SCOPE_ZONES, note->key);
}

static void on_change(struct hm_dns *dns, const struct hm_change_note *note)
{
    bool may_change_keys = hm_dns_change_in_scope(note, HM_DNS_SCOPE_KEYS) ||
                           hm_dns_change_in_scope(note, HM_DNS_SCOPE_OPTIONS);
    bool has_lower_serials = may_lower_serials(dns, note);
    if (!may_change_keys && !has_lower_serials) {
        return;
    }
    HM_EACH(dns->notify_sender->targets, dns->notify_sender->count, target) {
        if (has_lower_serials) {
            (*target)->has_reported_serial = false;
        } else if ((*target)->problem == no_key) { /* the key may be present, or not needed */
            (*target)->tries = 0;
            (*target)->at = hm_module_now(dns->ctx);
        }
    }
}

/* ---- `hivemind dns notify` ---- */

static bool handle_request(struct hm_dns *dns, const struct hm_role_request *request)
{
    struct hm_dns_zone_operation operation;
    HM_LOCAL(hm_buf, text);
    size_t count = 0;
    if (request->number != HM_DNS_REQUEST_NOTIFY ||
        !hm_dns_zone_operation_read(request->body, NULL, &operation)) {
        return false;
    }
    for (size_t i = 0; i < dns->notify_sender->count; i++) {
        struct target *target = dns->notify_sender->targets[i];
        struct hm_bytes zone = hm_bytes_of_text(hm_dns_transfers_zone(dns, &target->apex));
        if (hm_bytes_equal(zone, operation.zone) && is_notified(dns, target)) {
            target->tries = 0;
            target->is_repeat = false;
            target->at = hm_module_now(dns->ctx);
            hm_buf_printf(&text, "%s%s", count++ ? ", " : "", HM_ADDR_TEXT(&target->to));
        }
    }
    hm_dns_notify_peers(dns, request);
    if (!count) {
        hm_buf_append_text(
            &text, "the zone has no secondaries to notify. Set `transfer: {notify: [ADDRESS]}`");
    }
    hm_dns_reply(dns, request->token, count ? HM_OK : HM_NOT_FOUND, "%.*s", HM_TEXT(text));
    return true;
}

/* ---- role hooks ---- */

static void report_metrics(struct hm_dns *dns)
{
    static const struct hm_metric notifications = {"hivemind_dns_notifications_total",
                                                   "NOTIFY messages sent to secondaries, by result",
                                                   HM_METRIC_COUNTER, 0};
    static const char *const results[RESULTS] = {"answered", "refused", "unreachable"};
    for (size_t i = 0; i < RESULTS; i++) {
        const struct hm_metric_label label = {"result", results[i]};
        hm_module_metric(dns->ctx, &notifications, &label, 1, dns->notify_sender->results[i]);
    }
}

static void report_transfers(struct hm_dns *dns, json_t *states)
{
    hm_ms now = hm_module_now(dns->ctx);
    for (size_t i = 0; i < dns->notify_sender->count; i++) {
        const struct target *target = dns->notify_sender->targets[i];
        if (!is_notified(dns, target)) {
            continue;
        }
        json_t *entry = hm_dns_transfer_to(states, hm_dns_transfers_zone(dns, &target->apex),
                                           &target->apex, &target->to);
        const struct hm_dns_name *name =
            key_of(target, hm_dns_transfers_secondaries(dns, &target->apex));
        if (target->problem == no_key && name) { /* the settings may have changed since */
            const char *key = HM_DNS_NAME_TEXT(name);
            hm_dns_transfer_log(entry, "state", "not notified");
            hm_dns_transfer_log(entry, "problem",
                                "TSIG key %s not found: run `hivemind dns key add %s`", key, key);
        } else if (target->problem) {
            hm_dns_transfer_log(entry, "state", "not notified");
            hm_dns_transfer_log(entry, "problem", "%s", target->problem);
        } else if (target->at != HM_NEVER && !target->is_repeat) {
            hm_dns_transfer_log(
                entry, "state", "notified, no response for %s",
                HM_DNS_DURATION_TEXT((now - (target->silent_since ? target->silent_since : now)) /
                                     1000));
        } else if (target->answered_at) {
            hm_dns_transfer_log(entry, "state", "notified %s ago",
                                HM_DNS_DURATION_TEXT((now - target->answered_at) / 1000));
            if (target->changed_at) {
                json_object_set_new(entry, "changed_s",
                                    json_integer((json_int_t)((now - target->changed_at) / 1000)));
            }
        }
    }
}

static void end_notify(struct hm_dns *dns)
{
    struct hm_dns_notify_sender *notify = dns->notify_sender;
    for (size_t i = 0; i < notify->count; i++) {
        end_wait(notify->targets[i]);
        hm_free(notify->targets[i]);
    }
    hm_free(notify->targets);
}

const struct hm_dns_subsystem hm_dns_subsystem_notify_sender = {
    .keeps = HM_DNS_STATE(notify_sender),
    .changed = on_change,
    .requested = handle_request,
    .zone_changed = notify_change,
    .tick = try_due,
    .deadline = next_try,
    .metrics = report_metrics,
    .transfers = report_transfers,
    .fini = end_notify,
};
