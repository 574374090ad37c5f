/* Keeps secondary zones up to date. Checks each zone for a newer version at the intervals in its
 * SOA record (RFC 1034, section 4.3.5), and after a NOTIFY. Each version is a new image.
 *
 * Zones are saved to disk with the time of the last successful refresh, so that they can be served
 * immediately after a restart. Only that time uses the wall clock: with a wrong clock, a zone
 * expires too early, or stays valid for one more expiry period. */
#include "modules/dns/secondary/secondary_zones.h"

#include "core/base/hash_index.h"
#include "core/base/random.h"
#include "dns_processor/dnssec/nsec3.h"
#include "dns_processor/protocol/messages.h"
#include "dns_processor/role/listen_addresses.h"
#include "dns_processor/role/peers.h"
#include "dns_processor/role/zone_images/committed_zones.h"
#include "dns_processor/settings/zone_options.h"
#include "modules/dns/keystore/sealed_keys.h"
#include "modules/dns/secondary/received_zone.h"
#include "modules/dns/secondary/secondary_zone_files.h"
#include "modules/dns/secondary/zone_refresh.h"

#include <hivemind/codec.h>
#include <hivemind/system.h>

#include <string.h>
#include <sys/eventfd.h>
#include <sys/random.h>
#include <unistd.h>

#define STATES_PER_REPLY_MAX 1500u /* maximum number of zone states in one reply */
#define SILENT_RETRY_MAX_S   60u   /* longest delay between tries while there is no image */
#define NOTIFIED_MS          1000u /* shortest interval between checks because of notifications */
#define TIME_MAX_S 2419200u        /* four weeks: limit for the intervals `refresh` and `retry` */
#define PERSIST_MS 60000u          /* shortest interval between writes of a zone to the disk */
/* The last check time is saved again after 1/8 of the zone's expiry time. */
#define SAVE_FRACTION       8u
#define FILE_FORMAT_VERSION 1u

/* Each refresh has a thread, which a silent primary blocks. Zones with the same primaries therefore
 * have their own limit, and half of the threads are reserved for primaries without a refresh. */
#define REFRESHES_MAX             256u
#define REFRESHES_PER_PRIMARY_MAX 8u

/* Offsets of the times in an SOA record's data, from its end. */
enum { REFRESH_AT = 16, RETRY_AT = 12, EXPIRE_AT = 8 };

struct refresh_job {
    struct hm_dns_refresh *refresh;
    struct hm_module_ctx *ctx;
    pthread_t thread;
    uint64_t primaries_hash;
};

struct zone {
    /* Protected by the lock, because server threads access these fields on NOTIFY: */
    char *name;
    struct hm_buf value; /* last valid value of the setting: its primaries */
    bool reported;       /* a NOTIFY is waiting for the node's thread */
    /* A rejected NOTIFY was reported to the node's thread since the last valid NOTIFY. */
    bool refusal_posted;

    uint64_t primaries_hash;     /* equal for zones with the same primaries */
    struct hm_dns_image *image;  /* latest version; NULL: none */
    struct refresh_job *running; /* the refresh in progress; NULL: none */
    bool expired;                /* the zone is no longer served */
    bool needs_refresh;          /* a notification has arrived during the refresh */
    bool awaits_notifier; /* the primary `first` has sent a NOTIFY, but no serial since then */
    bool is_later;    /* the local version is newer than the version on all responding primaries */
    bool force_full;  /* force a full transfer, ignoring the serial */
    uint64_t token;   /* command waiting for that transfer; 0: none */
    bool is_in_write; /* the zone's file is being written */
    bool has_write_failed; /* the last write of the file failed */
    size_t first;          /* index of the primary to query first */
    size_t requested;      /* index of the primary queried last */
    unsigned failures;     /* number of failures since the last success */
    struct hm_buf why;     /* last error */
    hm_ms checked_at;      /* time of the last success, or the start of the node */
    hm_ms started_at;      /* start of the last refresh */
    hm_ms refresh_at;
    hm_ms expire_at;
    hm_ms persist_at; /* time of the next write to the disk; HM_NEVER: nothing to write */
    hm_ms save_at;
    uint64_t checked_s; /* the same as `checked_at`, in Unix time */
};

struct hm_dns_secondary_zones {
    /* Must be the first field, because the threads have a pointer to it. */
    struct hm_dns_notify_handler notify_handler;
    struct hm_module_ctx *ctx;
    /* Protects the zones; the node's thread, the only writer, reads without locking. */
    pthread_mutex_t lock;
    struct zone *zones;
    size_t count;
    struct hm_index by_name;
    struct refresh_job *running[REFRESHES_MAX]; /* refreshes in progress, in any order */
    size_t running_count;
    struct hm_dns_secondary_files files;
    int stop_fd;
    bool is_started; /* the zones on disk are loaded */
    struct hm_random random;
    /* Number of refreshes by enum hm_dns_refresh_result. */
    uint64_t results[HM_DNS_REFRESH_FULL + 1];
};

static uint32_t soa_time(const struct zone *zone, unsigned from_end)
{
    uint32_t ttl;
    struct hm_bytes soa = hm_dns_image_soa(zone->image, &ttl);
    return hm_dns_get32(soa.data + soa.size - from_end);
}

#define hash_name(name) hm_hash(0, hm_bytes_of_text(name))
static struct zone *find_zone(const struct hm_dns *dns, const char *name)
{
    const struct hm_dns_secondary_zones *secondary = dns->secondary_zones;
    uint32_t at = HM_INDEX_FIND(&secondary->by_name, hash_name(name), slot,
                                strcmp(secondary->zones[slot].name, name) == 0);
    return at == HM_INDEX_END ? NULL : &secondary->zones[at];
}

static struct hm_dns_name apex_of(const struct zone *zone)
{
    struct hm_dns_name apex;
    enum hm_status status = hm_dns_name_parse(zone->name, &apex);
    HM_ASSERT(status == HM_OK);
    return apex;
}

static struct hm_dns_primaries primaries_of(const struct zone *zone)
{
    struct hm_dns_primaries primaries;
    bool read = hm_dns_primaries_read(hm_buf_view(&zone->value), &primaries);
    HM_ASSERT(read);
    return primaries;
}

/* Sets the zone's primaries from a valid setting. The caller holds the lock. */
static void set_primaries(struct zone *zone, struct hm_bytes value)
{
    hm_buf_set(&zone->value, value);
    struct hm_dns_primaries primaries = primaries_of(zone);
    zone->primaries_hash = 0;
    HM_EACH(primaries.addresses, primaries.count, address) {
        zone->primaries_hash += hm_hash(0, hm_bytes_of_text(HM_ADDR_TEXT(address)));
    }
}

/* ---- answers ---- */

static const struct hm_dns_image *served_image(const struct zone *zone)
{
    return zone->expired ? NULL : zone->image;
}

struct hm_dns_image *hm_dns_secondary_last(const struct hm_dns *dns, const struct hm_dns_name *apex)
{
    const struct zone *zone = dns->secondary_zones ? find_zone(dns, HM_DNS_NAME_TEXT(apex)) : NULL;
    return zone && zone->image ? hm_dns_image_hold(zone->image) : NULL;
}

static void serve_zone(struct hm_dns *dns, const struct zone *zone)
{
    const struct hm_dns_configured_zone *configured =
        hm_dns_zones_find(&dns->zones, hm_bytes_of_text(zone->name));
    struct hm_dns_name apex = apex_of(zone);
    if (configured) {
        hm_dns_build_image(dns->synthesis.build, (size_t)(configured - dns->zones.items),
                           served_image(zone));
    }
    hm_dns_committed_receive(dns, zone->name, &apex, served_image(zone));
}

/* ---- files ---- */

static void persist_zone(struct hm_dns *dns, struct zone *zone, hm_ms now)
{
    HM_LOCAL(hm_buf, head);
    struct hm_dns_name apex = apex_of(zone);
    zone->persist_at = zone->is_in_write ? now + PERSIST_MS : HM_NEVER;
    if (!zone->is_in_write) {
        hm_put_varint(&head, FILE_FORMAT_VERSION);
        hm_wire_put_bytes(&head, hm_dns_name_bytes(&apex));
        hm_wire_put_bytes(&head, hm_buf_view(&zone->value));
        hm_put_varint(&head, zone->checked_s);
        zone->save_at = now;
        zone->is_in_write = hm_dns_secondary_files_write(&dns->secondary_zones->files, zone->name,
                                                         hm_buf_view(&head), zone->image);
    }
}

/* Handles the result of writing a zone's file. */
static void on_saved(struct hm_module_ctx *ctx, const char *name, enum hm_status status)
{
    struct zone *zone = find_zone(hm_module_state(ctx), name);
    if (!zone) {
        return;
    }
    if (status != HM_OK) { /* retry in a minute, or when the zone changes */
        zone->persist_at = hm_min(zone->persist_at, hm_module_now(ctx) + PERSIST_MS);
        hm_module_wake(ctx, hm_module_now(ctx));
    }
    if (status != HM_OK && !zone->has_write_failed) {
        hm_module_log(ctx, HM_LOG_WARN, "zone not stored", "zone=%s reason=\"%s\"", name,
                      hm_status_text(status));
    }
    zone->is_in_write = false;
    zone->has_write_failed = status != HM_OK;
}

static struct zone *add_zone(struct hm_dns *dns, const char *name, struct hm_bytes value)
{
    struct hm_dns_secondary_zones *secondary = dns->secondary_zones;
    HM_SCOPED_LOCK(&secondary->lock);
    hm_index_add(&secondary->by_name, hash_name(name), (uint32_t)secondary->count);
    struct zone *zone = &HM_APPEND(secondary->zones, secondary->count);
    *zone = (struct zone){
        .name = hm_copy_text(name),
        .refresh_at = hm_module_now(dns->ctx),
        .expire_at = HM_NEVER,
        .persist_at = HM_NEVER,
    };
    set_primaries(zone, value);
    return zone;
}

/* Loads a zone from disk at startup. An expired zone is loaded but not served. */
static void load_zone(struct hm_dns *dns, const char *name)
{
    struct hm_dns_primaries primaries;
    struct hm_dns_name apex;
    HM_LOCAL(hm_buf, content);
    if (!hm_dns_secondary_files_read(&dns->secondary_zones->files, name, &content)) {
        return;
    }
    struct hm_reader in = hm_reader_of(hm_buf_view(&content));
    bool known = hm_wire_get_at_most(&in, FILE_FORMAT_VERSION) == FILE_FORMAT_VERSION;
    struct hm_bytes wire = hm_wire_get_sized(&in, HM_DNS_NAME_MAX);
    struct hm_bytes value = hm_wire_get_sized(&in, UINT16_MAX);
    uint64_t checked_s = hm_wire_get_at_most(&in, UINT64_MAX);
    if (!known || in.bad || hm_dns_name_parse(name, &apex) != HM_OK ||
        !hm_bytes_equal(wire, hm_dns_name_bytes(&apex)) ||
        !hm_dns_primaries_read(value, &primaries)) {
        return;
    }
    struct hm_dns_image *image =
        hm_dns_image_read(&apex, (struct hm_bytes){in.at, hm_reader_left(&in)});
    if (!image) {
        return;
    }
    struct zone *zone = add_zone(dns, name, value);
    uint64_t now_s = hm_dns_time_ms() / 1000;
    uint64_t age_s = now_s > checked_s ? now_s - checked_s : 0;
    zone->image = image;
    uint32_t expire_s = soa_time(zone, EXPIRE_AT);
    zone->expired = age_s >= expire_s;
    zone->checked_s = checked_s;
    zone->checked_at = hm_module_now(dns->ctx);
    zone->save_at = zone->checked_at;
    zone->expire_at = zone->expired ? HM_NEVER : zone->checked_at + (expire_s - age_s) * 1000;
    serve_zone(dns, zone);
}

/* ---- settings ---- */

static void end_zone(struct hm_dns_secondary_zones *secondary, struct zone *zone)
{
    /* A running refresh finds no zone, and its result is dropped. */
    HM_SCOPED_LOCK(&secondary->lock);
    uint32_t slot = (uint32_t)(zone - secondary->zones), last = (uint32_t)secondary->count - 1;
    hm_index_remove(&secondary->by_name, hash_name(zone->name), slot);
    hm_index_move(&secondary->by_name, hash_name(secondary->zones[last].name), last, slot);
    hm_dns_image_release(zone->image);
    hm_buf_fini(&zone->value);
    hm_buf_fini(&zone->why);
    hm_free(zone->name);
    *zone = secondary->zones[--secondary->count];
}

/* Returns true if the zone is a secondary. Before the settings are known, the presence of a
 * stored zone decides. */
static bool is_secondary(const struct hm_dns *dns, const char *name)
{
    const struct hm_dns_configured_zone *zone =
        hm_dns_zones_find(&dns->zones, hm_bytes_of_text(name));
    return zone && (!hm_dns_zone_is_served(zone) || zone->sources == HM_DNS_SOURCES_SECONDARY);
}

static void remove_others(struct hm_dns *dns)
{
    struct hm_dns_secondary_zones *secondary = dns->secondary_zones;
    for (size_t i = secondary->count; i-- > 0;) {
        struct zone *zone = &secondary->zones[i];
        if (!is_secondary(dns, zone->name)) {
            (void)hm_dns_secondary_files_write(&secondary->files, zone->name, (struct hm_bytes){0},
                                               NULL);
            struct hm_dns_name apex = apex_of(zone);
            hm_dns_committed_receive(dns, zone->name, &apex, NULL);
            end_zone(secondary, zone);
        }
    }
}

/* Applies the settings. An invalid value leaves the previous one. */
static void follow_settings(struct hm_dns *dns)
{
    remove_others(dns);
    for (size_t i = 0; i < dns->zones.count; i++) {
        const char *name = dns->zones.items[i].name;
        struct zone *zone = find_zone(dns, name);
        struct hm_bytes value;
        struct hm_dns_primaries primaries;
        if (!is_secondary(dns, name) ||
            !hm_dns_zone_option(hm_module_records(dns->ctx), name, HM_DNS_OPTION_SECONDARY,
                                &value) ||
            (zone && hm_bytes_equal(value, hm_buf_view(&zone->value))) ||
            !hm_dns_primaries_read(value, &primaries)) {
            continue;
        }
        if (zone) {
            pthread_mutex_lock(&dns->secondary_zones->lock);
            set_primaries(zone, value);
            pthread_mutex_unlock(&dns->secondary_zones->lock);
            zone->first = 0;
            zone->awaits_notifier = false;
            zone->requested = 0;
            zone->running = NULL; /* discard the result from the old primaries */
            zone->needs_refresh = false;
            zone->refresh_at = hm_module_now(dns->ctx);
        } else {
            (void)add_zone(dns, name, value);
        }
    }
}

/* Sets the images in the configs of secondary zones. They are valid until the next call. */
static void configure_zones(struct hm_dns *dns, struct hm_dns_zone_config *configs)
{
    if (!dns->secondary_zones->is_started) {
        return; /* the settings are not known yet */
    }
    follow_settings(dns);
    for (size_t i = 0; i < dns->zones.count; i++) {
        const struct zone *zone = find_zone(dns, dns->zones.items[i].name);
        if (zone || dns->zones.items[i].sources == HM_DNS_SOURCES_SECONDARY) {
            hm_dns_zone_config_set_secondary(&configs[i], zone ? served_image(zone) : NULL);
        }
    }
}

/* ---- refreshing from the primaries ---- */

/* Replies to the command that is waiting for the transfer, if any. */
static void answer_command(struct hm_dns *dns, struct zone *zone,
                           const struct hm_dns_refresh *refresh)
{
    if (!zone->token || zone->force_full) {
        return;
    }
    if (refresh->result == HM_DNS_REFRESH_FAILED) {
        hm_dns_reply(dns, zone->token, HM_UNREACHABLE, "%.*s", HM_TEXT(zone->why));
    } else {
        hm_dns_reply(dns, zone->token, HM_OK, "%s has serial %u, from %s", zone->name,
                     hm_dns_image_serial(zone->image),
                     HM_ADDR_TEXT(&refresh->primaries.addresses[refresh->requested]));
    }
    zone->token = 0;
}

static void log_refresh(struct hm_dns *dns, const struct zone *zone,
                        const struct hm_dns_refresh *refresh)
{
    static const char *const how[] = {[HM_DNS_REFRESH_CHANGES] = "changes",
                                      [HM_DNS_REFRESH_FULL] = "full"};
    if (refresh->result >= HM_DNS_REFRESH_CHANGES) {
        hm_module_log(dns->ctx, HM_LOG_INFO, "zone transferred",
                      "zone=%s serial=%u from=%s how=%s names=%zu", zone->name,
                      hm_dns_image_serial(zone->image),
                      HM_ADDR_TEXT(&refresh->primaries.addresses[refresh->requested]),
                      how[refresh->result], hm_dns_image_name_count(zone->image));
        uint32_t rounds = hm_nsec3_rounds(hm_nsec3_parameters(zone->image));
        if (rounds > HM_NSEC3_ROUNDS_MAX) {
            hm_module_log(dns->ctx, HM_LOG_WARN, "too many NSEC3 iterations",
                          "zone=%s reason=\"%u iterations exceed the limit of %u, so resolvers "
                          "treat the zone as unsigned\"",
                          zone->name, rounds, HM_NSEC3_ROUNDS_MAX);
        }
    } else if (refresh->why.size &&
               (zone->failures == 1 ||
                !hm_bytes_equal(hm_buf_view(&refresh->why), hm_buf_view(&zone->why)))) {
        hm_module_log(dns->ctx, HM_LOG_WARN, "zone not refreshed", "zone=%s reason=\"%.*s\"",
                      zone->name, HM_TEXT(refresh->why));
    }
}

/* Returns the end of an interval, shortened by up to 25% of jitter so that the nodes do not
 * query a primary at the same time. */
static hm_ms jittered_deadline(struct hm_dns_secondary_zones *secondary, hm_ms now,
                               uint32_t seconds)
{
    hm_ms ms = (hm_ms)(seconds ? hm_min(seconds, TIME_MAX_S) : 1) * 1000;
    return now + ms - hm_random_below(&secondary->random, ms / 4);
}

static void handle_success(struct hm_dns *dns, struct zone *zone, struct hm_dns_refresh *refresh,
                           hm_ms now)
{
    bool fresh = refresh->result != HM_DNS_REFRESH_SAME;
    bool was_expired = zone->expired;
    if (fresh) {
        hm_dns_image_release(zone->image);
        zone->image = refresh->image;
        refresh->image = NULL;
    }
    hm_ms expire_ms = (hm_ms)soa_time(zone, EXPIRE_AT) * 1000;
    zone->failures = 0;
    zone->expired = false;
    zone->checked_at = now;
    zone->checked_s = hm_dns_time_ms() / 1000;
    zone->expire_at = now + expire_ms;
    zone->refresh_at = jittered_deadline(dns->secondary_zones, now, soa_time(zone, REFRESH_AT));
    if (fresh || now - zone->save_at > expire_ms / SAVE_FRACTION) {
        zone->persist_at = zone->save_at ? zone->save_at + PERSIST_MS : now;
    }
    if (fresh || was_expired) {
        serve_zone(dns, zone);
    }
}

/* Returns true if the primaries' older version should be accepted, because the zone has expired
 * or would expire before the next retry. */
static bool should_accept_older_serial(const struct zone *zone, hm_ms now)
{
    return zone->is_later &&
           (zone->expired || now + (hm_ms)soa_time(zone, RETRY_AT) * 1000 >= zone->expire_at);
}

static void handle_failure(struct hm_dns *dns, struct zone *zone, hm_ms now)
{
    uint32_t retry_s = zone->image ? soa_time(zone, RETRY_AT) : 1U << hm_min(zone->failures, 6u);
    zone->failures++;
    zone->refresh_at =
        jittered_deadline(dns->secondary_zones, now,
                          served_image(zone) ? retry_s : hm_min(retry_s, SILENT_RETRY_MAX_S));
}

static void handle_reply(struct hm_dns *dns, struct zone *zone, struct hm_dns_refresh *refresh,
                         hm_ms now)
{
    zone->running = NULL;
    zone->requested = refresh->requested;
    zone->is_later = refresh->result == HM_DNS_REFRESH_FAILED && refresh->is_earlier;
    if (refresh->result == HM_DNS_REFRESH_FAILED) {
        handle_failure(dns, zone, now);
    } else {
        handle_success(dns, zone, refresh, now);
    }
    if (refresh->has_first_responded && !zone->needs_refresh) {
        zone->awaits_notifier = false;
    }
    bool may_be_outdated = refresh->has_newer_serial || zone->awaits_notifier;
    if (refresh->result == HM_DNS_REFRESH_SAME && may_be_outdated) {
        hm_ms retry_at = jittered_deadline(dns->secondary_zones, now, soa_time(zone, RETRY_AT));
        zone->refresh_at = hm_min(zone->refresh_at, retry_at);
    }
    log_refresh(dns, zone, refresh);
    hm_buf_set(&zone->why, hm_buf_view(&refresh->why));
    answer_command(dns, zone, refresh);
    if (refresh->result > HM_DNS_REFRESH_SAME && refresh->primaries.count > 1) {
        /* Another primary may have a still newer version. */
        zone->first = (refresh->requested + 1) % refresh->primaries.count;
        zone->awaits_notifier = false;
        zone->needs_refresh = true;
    }
    if (zone->needs_refresh) {
        zone->refresh_at = zone->started_at + NOTIFIED_MS;
    }
    zone->needs_refresh = false;
}

/* Takes the result of a refresh, in the node's thread. `ctx` is NULL if the node has stopped. */
static void handle_result(struct hm_module_ctx *ctx, void *argument)
{
    struct refresh_job *running = argument;
    struct hm_dns_refresh *refresh = running->refresh;
    if (ctx) {
        struct hm_dns *dns = hm_module_state(ctx);
        struct hm_dns_secondary_zones *secondary = dns->secondary_zones;
        hm_ms now = hm_module_now(ctx);
        (void)pthread_join(running->thread, NULL);
        struct refresh_job **slot =
            HM_FIND(secondary->running, secondary->running_count, one, *one == running);
        HM_ASSERT(slot);
        *slot = secondary->running[--secondary->running_count];
        secondary->results[refresh->result]++;
        struct zone *zone = find_zone(dns, HM_DNS_NAME_TEXT(&refresh->zone));
        if (zone && zone->running == running) {
            handle_reply(dns, zone, refresh, now);
        }
        hm_module_wake(ctx, now);
    }
    hm_dns_refresh_free(refresh);
    hm_free(running);
}

static void *run_refresh(void *argument)
{
    struct refresh_job *running = argument;
    hm_dns_refresh_run(running->refresh);
    bool posted = hm_module_post(running->ctx, handle_result, running);
    HM_ASSERT(posted);
    return NULL;
}

/* Finds the TSIG key for the primaries. Returns false if it does not exist, or this node cannot
 * read it yet. */
static bool find_key(const struct hm_dns *dns, const struct hm_dns_name *name,
                     struct hm_dns_tsig_key *out)
{
    return name->size == 0 || (dns->server && hm_dns_server_find_key(dns->server, name, out));
}

static void start_refresh(struct hm_dns *dns, struct zone *zone, hm_ms now)
{
    struct hm_dns_refresh *refresh = hm_alloc(1, sizeof *refresh);
    refresh->zone = apex_of(zone);
    refresh->primaries = primaries_of(zone);
    refresh->first = zone->first;
    refresh->image = zone->image && !zone->force_full && !should_accept_older_serial(zone, now)
                         ? hm_dns_image_hold(zone->image)
                         : NULL;
    zone->force_full = false;
    for (size_t i = 0; i < refresh->primaries.count; i++) {
        (void)hm_dns_listening_source(dns, &refresh->primaries.addresses[i], &refresh->from[i]);
    }
    refresh->stop_fd = dns->secondary_zones->stop_fd;
    struct refresh_job *running = hm_alloc(1, sizeof *running);
    *running = (struct refresh_job){
        .refresh = refresh, .ctx = dns->ctx, .primaries_hash = zone->primaries_hash};
    bool has_key = find_key(dns, &refresh->primaries.key, &refresh->key);
    if (has_key && hm_thread_start(&running->thread, NULL, run_refresh, running) == 0) {
        dns->secondary_zones->running[dns->secondary_zones->running_count++] = running;
        zone->started_at = now;
        zone->running = running;
        return;
    }
    handle_failure(dns, zone, now);
    const char *key = HM_DNS_NAME_TEXT(&refresh->primaries.key);
    hm_buf_clear(&zone->why);
    if (has_key) {
        hm_buf_append_text(&zone->why, "cannot start a thread for the zone transfer");
    } else {
        hm_buf_printf(&zone->why,
                      "TSIG key %s not found. Add the primary's secret with `hivemind dns key add "
                      "%s --secret-file FILE`",
                      key, key);
    }
    answer_command(dns, zone, refresh);
    hm_dns_refresh_free(refresh);
    hm_free(running);
}

static bool can_start_refresh(const struct hm_dns_secondary_zones *secondary,
                              const struct zone *zone)
{
    if (zone->running || secondary->running_count == REFRESHES_MAX) {
        return false;
    }
    size_t same_primaries = HM_SUM(secondary->running, secondary->running_count, job,
                                   (*job)->primaries_hash == zone->primaries_hash);
    if (same_primaries == 0) {
        return true;
    }
    return same_primaries < REFRESHES_PER_PRIMARY_MAX &&
           secondary->running_count < REFRESHES_MAX / 2;
}

static void expire_zone(struct hm_dns *dns, struct zone *zone)
{
    zone->expired = true;
    zone->expire_at = HM_NEVER;
    hm_module_log(dns->ctx, HM_LOG_ERROR, "zone expired",
                  "zone=%s answers=SERVFAIL reason=\"%.*s\"", zone->name, HM_TEXT(zone->why));
    serve_zone(dns, zone);
}

static void check_zones(struct hm_dns *dns, hm_ms now)
{
    struct hm_dns_secondary_zones *secondary = dns->secondary_zones;
    HM_EACH(secondary->zones, secondary->count, zone) {
        if (now >= zone->expire_at) {
            expire_zone(dns, zone);
        }
        if (now >= zone->persist_at) {
            persist_zone(dns, zone, now);
        }
        if (now >= zone->refresh_at && can_start_refresh(secondary, zone)) {
            start_refresh(dns, zone, now);
        }
    }
}

static hm_ms zones_deadline(const struct hm_dns *dns)
{
    struct hm_dns_secondary_zones *secondary = dns->secondary_zones;
    hm_ms next = HM_NEVER;
    HM_EACH(secondary->zones, secondary->count, zone) {
        next = hm_min(next, hm_min(zone->expire_at, zone->persist_at));
        if (zone->refresh_at < next && can_start_refresh(secondary, zone)) {
            next = zone->refresh_at;
        }
    }
    return next;
}

/* ---- notifications ---- */

struct notification {
    struct hm_addr refused; /* the sender's address if it was rejected */
    size_t primary;
    char zone[HM_DNS_NAME_TEXT_BYTES];
};

static void on_notify_posted(struct hm_module_ctx *ctx, void *argument)
{
    struct notification *notification = argument;
    struct hm_dns *dns = ctx ? hm_module_state(ctx) : NULL;
    struct zone *zone = dns ? find_zone(dns, notification->zone) : NULL;
    if (zone && !hm_addr_is_none(&notification->refused)) {
        hm_module_log(ctx, HM_LOG_WARN, "notification refused",
                      "zone=%s from=%s reason=\"the sender is not a primary of the zone: add its "
                      "address to `from`, or make the primary sign with the zone's TSIG key\"",
                      zone->name, HM_IP_TEXT(&notification->refused));
    } else if (zone) {
        zone->first = notification->primary;
        zone->awaits_notifier = true;
        zone->needs_refresh = zone->running != NULL;
        zone->refresh_at = hm_max(zone->started_at + NOTIFIED_MS, hm_module_now(ctx));
        hm_module_wake(ctx, hm_module_now(ctx));
        HM_SCOPED_LOCK(&dns->secondary_zones->lock);
        zone->reported = zone->refusal_posted = false;
    }
    hm_free(notification);
}

/* Handles a NOTIFY in a server thread. Forged messages can trigger at most one refresh per
 * second. */
static bool handle_notification(struct hm_dns_notify_handler *notified,
                                const struct hm_dns_name *apex, const struct hm_addr *from,
                                const struct hm_dns_name *key)
{
    struct hm_dns_secondary_zones *secondary = (struct hm_dns_secondary_zones *)(void *)notified;
    struct notification *notification = hm_alloc(1, sizeof *notification);
    bool taken = false;
    (void)hm_dns_name_format(apex, notification->zone);
    pthread_mutex_lock(&secondary->lock);
    struct zone *zone = find_zone(hm_module_state(secondary->ctx), notification->zone);
    if (zone) {
        struct hm_dns_primaries primaries = primaries_of(zone);
        const struct hm_addr *primary =
            HM_FIND(primaries.addresses, primaries.count, one, hm_addr_same_ip(one, from));
        taken = primary || (key && hm_dns_name_equal(key, &primaries.key));
        notification->primary = primary ? (size_t)(primary - primaries.addresses) : 0;
    }
    bool is_new = taken && !zone->reported;
    if (is_new) {
        zone->reported = true;
    } else if (zone && !taken) {
        is_new = !zone->refusal_posted;
        zone->refusal_posted = true;
        notification->refused = *from;
    }
    pthread_mutex_unlock(&secondary->lock);
    if (is_new) {
        bool posted = hm_module_post(secondary->ctx, on_notify_posted, notification);
        HM_ASSERT(posted);
    } else {
        hm_free(notification);
    }
    return taken;
}

/* ---- `hivemind dns transfer` ---- */

static bool handle_request(struct hm_dns *dns, const struct hm_role_request *request)
{
    struct hm_dns_zone_operation operation;
    if (request->number != HM_DNS_REQUEST_TRANSFER ||
        !hm_dns_zone_operation_read(request->body, NULL, &operation)) {
        return false;
    }
    HM_LOCAL(hm_arena, arena);
    struct zone *zone = find_zone(dns, hm_dns_copy_text(&arena, operation.zone));

    hm_dns_notify_peers(dns, request);
    if (!zone || zone->token) {
        hm_dns_reply(dns, request->token, zone ? HM_BUSY : HM_NOT_FOUND, "%s",
                     zone ? "a transfer of this zone is already in progress"
                          : "this node has no such secondary zone. Run `hivemind dns zones` to "
                            "list the secondary zones and their nodes");
        return true;
    }
    zone->token = request->token;
    zone->force_full = true;
    zone->needs_refresh = zone->running != NULL;
    zone->refresh_at = hm_module_now(dns->ctx);
    return true;
}

/* ---- role hooks ---- */

static void init_secondary(struct hm_dns *dns)
{
    uint64_t seed;
    ssize_t random = getrandom(&seed, sizeof seed, 0);
    HM_ASSERT(random == sizeof seed);
    dns->notify_handler = &dns->secondary_zones->notify_handler;
    dns->notify_handler->deliver = handle_notification;
    dns->secondary_zones->ctx = dns->ctx;
    pthread_mutex_init(&dns->secondary_zones->lock, NULL);
    dns->secondary_zones->stop_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    hm_random_init(&dns->secondary_zones->random, seed);
}

static enum hm_status start_secondary(struct hm_dns *dns, struct hm_buf *)
{
    struct hm_dns_secondary_zones *secondary = dns->secondary_zones;
    secondary->files.ctx = dns->ctx;
    secondary->files.written = on_saved;
    hm_dns_secondary_files_start(&secondary->files);
    for (size_t i = 0; i < dns->zones.count; i++) {
        load_zone(dns, dns->zones.items[i].name);
    }
    hm_dns_secondary_files_prune(&secondary->files, &secondary->by_name);
    secondary->is_started = true;
    return HM_OK;
}

static void on_change(struct hm_dns *dns, const struct hm_change_note *note)
{
    if (hm_dns_change_in_scope(note, HM_DNS_SCOPE_OPTIONS)) {
        follow_settings(dns);
    }
    if (note->kind != HM_CHANGE_RECORD || !hm_name_is(&note->scope, HM_DNS_SCOPE_KEYS)) {
        return;
    }
    HM_EACH(dns->secondary_zones->zones, dns->secondary_zones->count, zone) {
        /* The refresh may have failed because the key was missing. */
        if (zone->failures && primaries_of(zone).key.size) {
            zone->refresh_at = hm_module_now(dns->ctx);
        }
    }
}

static void describe_zone(const struct zone *zone, hm_ms now, struct hm_buf *text)
{
    if (!zone->image) {
        hm_buf_append_text(text, "not transferred yet, returning SERVFAIL");
    } else if (zone->expired) {
        hm_buf_append_text(text, "expired, returning SERVFAIL");
    } else {
        hm_buf_printf(text, "refreshed %llu s ago, ",
                      (unsigned long long)(now - zone->checked_at) / 1000);
        hm_buf_printf(
            text, "expires in %s",
            HM_DNS_DURATION_TEXT((zone->expire_at - hm_min(now, zone->expire_at)) / 1000));
    }
    if (zone->has_write_failed) {
        hm_buf_append_text(
            text,
            "; not saved to disk (see the log), so it must be transferred again after a restart");
    }
    uint32_t rounds = zone->image ? hm_nsec3_rounds(hm_nsec3_parameters(zone->image)) : 0;
    if (rounds > HM_NSEC3_ROUNDS_MAX) {
        hm_buf_printf(text,
                      "; %u NSEC3 iterations exceed the limit of %u, so resolvers treat the zone "
                      "as unsigned. Reduce the iterations on the primary",
                      rounds, HM_NSEC3_ROUNDS_MAX);
    }
}

static void report_transfers(struct hm_dns *dns, json_t *states)
{
    hm_ms now = hm_module_now(dns->ctx);
    size_t count = dns->secondary_zones->count, reported = 0; /* zones with a problem come first */
    for (size_t i = 0; i < 2 * count && reported < STATES_PER_REPLY_MAX; i++) {
        const struct zone *zone = &dns->secondary_zones->zones[i % count];
        if ((zone->why.size > 0) != (i < count)) {
            continue;
        }
        reported++;
        struct hm_dns_primaries primaries = primaries_of(zone);
        json_t *entry =
            hm_dns_transfer_from(states, zone->name, &primaries.addresses[zone->requested]);
        HM_LOCAL(hm_buf, text);
        describe_zone(zone, now, &text);
        hm_dns_transfer_log(entry, "state", "%.*s", HM_TEXT(text));
        if (zone->image) {
            json_object_set_new(entry, "serial", json_integer(hm_dns_image_serial(zone->image)));
            hm_dns_transfer_time(entry, "time", zone->checked_s * 1000);
        }
        if (served_image(zone)) {
            hm_dns_transfer_time(entry, "expires",
                                 hm_dns_time_ms() + zone->expire_at - hm_min(now, zone->expire_at));
        }
        if (zone->why.size) {
            hm_dns_transfer_log(entry, "problem", "%.*s", HM_TEXT(zone->why));
        }
    }
}

static void report_metrics(struct hm_dns *dns)
{
    static const struct hm_metric refreshes = {"hivemind_dns_refreshes_total",
                                               "Refresh attempts for secondary zones, by result",
                                               HM_METRIC_COUNTER, 0};
    static const struct hm_metric silent = {
        "hivemind_dns_secondary_zones_unavailable",
        "Secondary zones that are not served, because they have expired or were never transferred",
        HM_METRIC_GAUGE, 0};
    static const struct hm_metric expires = {
        "hivemind_dns_secondary_expires_seconds",
        "Time until a secondary zone expires if no primary responds; 0 if the zone is not served",
        HM_METRIC_GAUGE, 0};
    static const struct hm_metric failures = {
        "hivemind_dns_secondary_failures",
        "Consecutive failed refresh attempts of a secondary zone", HM_METRIC_GAUGE, 0};
    static const char *const results[] = {
        [HM_DNS_REFRESH_FAILED] = "failed",
        [HM_DNS_REFRESH_SAME] = "unchanged",
        [HM_DNS_REFRESH_CHANGES] = "ixfr",
        [HM_DNS_REFRESH_FULL] = "axfr",
    };
    const struct hm_dns_secondary_zones *secondary = dns->secondary_zones;
    for (size_t i = 0; i < HM_COUNT(results); i++) {
        const struct hm_metric_label label = {"result", results[i]};
        hm_module_metric(dns->ctx, &refreshes, &label, 1, secondary->results[i]);
    }
    size_t count = HM_SUM(secondary->zones, secondary->count, zone, !served_image(zone));
    hm_module_metric(dns->ctx, &silent, NULL, 0, count);
    HM_EACH(secondary->zones, secondary->count, zone) {
        const struct hm_metric_label label = {"zone", zone->name};
        hm_ms now = hm_module_now(dns->ctx);
        if (secondary->count > HM_DNS_CLUSTER_ZONES_MAX && served_image(zone) && !zone->failures) {
            continue; /* with many zones, report only those with problems */
        }
        hm_module_metric(
            dns->ctx, &expires, &label, 1,
            served_image(zone) ? (zone->expire_at - hm_min(now, zone->expire_at)) / 1000 : 0);
        hm_module_metric(dns->ctx, &failures, &label, 1, zone->failures);
    }
}

static void end_all(struct hm_dns *dns)
{
    struct hm_dns_secondary_zones *secondary = dns->secondary_zones;
    uint64_t one = 1;
    (void)!write(secondary->stop_fd, &one, sizeof one);
    /* The jobs are freed by handle_result, which each thread has posted. */
    HM_EACH(secondary->running, secondary->running_count, job) {
        (void)pthread_join((*job)->thread, NULL);
    }
    HM_EACH(secondary->zones, secondary->count, zone) {
        if (zone->persist_at != HM_NEVER) {
            zone->is_in_write = false; /* force a write of the latest version */
            persist_zone(dns, zone, hm_module_now(dns->ctx));
        }
    }
    hm_dns_secondary_files_fini(&secondary->files);
    while (secondary->count) {
        end_zone(secondary, &secondary->zones[0]);
    }
    (void)close(secondary->stop_fd);
    pthread_mutex_destroy(&secondary->lock);
    hm_free(secondary->zones);
    hm_index_fini(&secondary->by_name);
}

const struct hm_dns_subsystem hm_dns_subsystem_secondary_zones = {
    .keeps = HM_DNS_STATE(secondary_zones),
    .init = init_secondary,
    .start = start_secondary,
    .changed = on_change,
    .requested = handle_request,
    .tick = check_zones,
    .deadline = zones_deadline,
    .configure_zones = configure_zones,
    .metrics = report_metrics,
    .transfers = report_transfers,
    .fini = end_all,
};
