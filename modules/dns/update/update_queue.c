/* Handles dynamic updates (RFC 2136). Server threads verify the signature and post the update to
 * the node's thread, which validates all waiting updates and commits them in one write.
 * Responses are sent once the write is committed and applied locally. Updates that arrive
 * meanwhile share the next write. */
#include "dns_processor/adapter/catalog_sync.h"
#include "dns_processor/role/subsystems.h"
#include "dns_processor/role/zone_images/committed_zones.h"
#include "dns_processor/server/filter_chain.h"
#include "dns_processor/wire/tsig_keys.h"
#include "modules/dns/update/update_batch.h"
#include "modules/dns/update/update_signatures.h"

#include <hivemind/system.h>

#include <string.h>

#define PENDING_MAX   4096u
#define PENDING_BYTES (16u << 20)
/* Deadline of an update; clients repeat it, or ask another server, after about 5 s. */
#define WAIT_MS      4000u
#define WRITE_MS     3000u
#define BUSY_MS      5u /* polling interval while a zone is being built */
#define ANSWER_BYTES (HM_DNS_UDP_MIN + HM_DNS_TSIG_BYTES_MAX)

struct update {
    struct update *next;
    struct hm_dns_return_path from;
    struct hm_dns_tsig tsig;
    hm_ms until;             /* deadline; 0: the update was not processed yet */
    enum hm_dns_rcode rcode; /* the answer once the write is committed */
    uint16_t question_size;  /* size of the question; needed to build the response, like `edns` */
    bool edns;
    size_t size;
    uint8_t message[];
};

struct list {
    struct update *first;
    struct update *last;
};

enum state {
    STATE_IDLE,
    STATE_WRITING,
    STATE_COMMITTED, /* committed; waits for the event `index` to arrive here */
    STATE_DECIDED,   /* the answer to the write was lost; the records will show the result */
};

/* A zone with its grants and image, for the updates of one batch. */
struct zone {
    struct zone *next;
    struct hm_dns_update_zone settings;
    bool is_busy; /* the zone is being rebuilt, so its updates must wait */
};

struct hm_dns_updates {
    struct hm_dns_updater updater; /* must be the first field */
    struct hm_module_ctx *ctx;

    pthread_mutex_t lock; /* protects the fields below, up to `refused` */
    struct list inbox;
    size_t pending; /* number and total size of unfinished updates */
    size_t pending_bytes;
    /* Number of updates that were refused before they reached the node's thread. */
    uint64_t refused;

    struct list waiting;
    struct list written; /* the updates in `batch` */
    struct hm_dns_update_batch batch;
    struct hm_dns_signatures signatures; /* signatures of the updates in `batch` */
    struct hm_dns_contested_names contested;
    bool contested_turn; /* the next batch is for contested names */
    enum state state;
    uint64_t write;
    uint64_t index;
    hm_ms until; /* deadline for leaving `state` */
    hm_ms next_check_at;
    bool posted;
    uint64_t counts[HM_DNS_NOTZONE + 1];
};

/* ---- lists ---- */

static void append_update(struct list *list, struct update *update)
{
    update->next = NULL;
    *(list->first ? &list->last->next : &list->first) = update;
    list->last = update;
}

static struct update *pop_update(struct list *list)
{
    struct update *first = list->first;
    list->first = first ? first->next : NULL;
    return first;
}

/* Moves all updates of `list` to the end of `to`. */
static void append_all(struct list *to, struct list *list)
{
    if (list->first) {
        *(to->first ? &to->last->next : &to->first) = list->first;
        to->last = list->last;
    }
    list->first = NULL;
}

static void free_update(struct update *update)
{
    hm_dns_tsig_end(&update->tsig);
    hm_free(update);
}

/* ---- in the answering threads ---- */

static void on_updates_posted(struct hm_module_ctx *ctx, void *argument);

/* Posts an update to the node's thread. Returns false if too many are waiting. */
static bool post_update(struct hm_dns_updates *updates, struct update *update)
{
    pthread_mutex_lock(&updates->lock);
    bool has_room =
        updates->pending < PENDING_MAX && updates->pending_bytes + update->size <= PENDING_BYTES;
    bool is_first = has_room && !updates->inbox.first;
    if (has_room) {
        append_update(&updates->inbox, update);
        updates->pending++;
        updates->pending_bytes += update->size;
    }
    pthread_mutex_unlock(&updates->lock);
    if (is_first) {
        bool posted = hm_module_post(updates->ctx, on_updates_posted, NULL);
        HM_ASSERT(posted); /* always possible, because a node without a thread has no sockets */
    }
    return has_room;
}

static size_t write_answer(struct update *update, enum hm_dns_rcode rcode, uint8_t *out)
{
    struct hm_dns_query query = {.question_size = update->question_size, .edns = update->edns};
    struct hm_bytes message = {update->message, update->size};
    size_t size = hm_dns_update_answer(message, &query, rcode, out);
    return update->tsig.key.name.size
               ? hm_dns_tsig_sign(&update->tsig, out, size, hm_dns_time_ms() / 1000)
               : size;
}

static size_t accept_update(struct hm_dns_updater *updater, const struct hm_dns_tsig_keys *keys,
                            const struct hm_dns_return_path *later, struct hm_bytes packet,
                            uint8_t *out)
{
    struct hm_dns_updates *updates = (struct hm_dns_updates *)(void *)updater;
    struct update *update = hm_alloc(1, sizeof *update + packet.size);
    enum hm_dns_rcode rcode = HM_DNS_FORMERR;
    update->from = *later;
    update->size = packet.size;
    memcpy(update->message, packet.data, packet.size);
    switch (hm_dns_tsig_verify_request(update->message, &update->size, hm_dns_time_ms() / 1000,
                                       hm_dns_tsig_keys_find, &keys, &update->tsig)) {
    case HM_DNS_TSIG_VALID:
        if (post_update(updates, update)) {
            return 0;
        }
        rcode = HM_DNS_SERVFAIL;
        break;
    case HM_DNS_TSIG_NONE:
        rcode = HM_DNS_REFUSED;
        break;
    case HM_DNS_TSIG_BAD:
        rcode = HM_DNS_NOTAUTH;
        break;
    case HM_DNS_TSIG_MALFORMED:
        break;
    }
    size_t size = write_answer(update, rcode, out);
    free_update(update);
    HM_SCOPED_LOCK(&updates->lock);
    updates->refused++;
    return size;
}

/* ---- answers ---- */

static void answer_update(struct hm_dns *dns, struct update *update, enum hm_dns_rcode rcode)
{
    struct hm_dns_updates *updates = dns->updates;
    uint8_t answer[ANSWER_BYTES];
    updates->counts[rcode]++;
    if (dns->server) {
        struct hm_bytes message = {answer, write_answer(update, rcode, answer)};
        hm_dns_server_answer(dns->server, &update->from, message);
    }
    pthread_mutex_lock(&updates->lock);
    updates->pending--;
    updates->pending_bytes -= update->size;
    pthread_mutex_unlock(&updates->lock);
    free_update(update);
}

/* ---- new updates ---- */

static void drain_inbox(struct hm_dns *dns, hm_ms now)
{
    struct hm_dns_updates *updates = dns->updates;
    pthread_mutex_lock(&updates->lock);
    struct list inbox = updates->inbox;
    updates->inbox.first = NULL;
    pthread_mutex_unlock(&updates->lock);
    struct update *update;
    while ((update = pop_update(&inbox))) {
        update->until = now + WAIT_MS;
        append_update(&updates->waiting, update);
    }
}

/* ---- batches ---- */

/* Finds a zone with its grants and image. A reverse zone inherits the grants of its forward
 * zone. Returns NULL if this node does not serve the zone. */
static struct zone *find_zone(struct hm_dns *dns, struct zone **zones,
                              const struct hm_dns_name *apex)
{
    struct hm_arena *arena = &dns->updates->batch.arena;
    struct hm_bytes value;
    for (struct zone *zone = *zones; zone; zone = zone->next) {
        if (hm_dns_name_equal(&zone->settings.apex, apex)) {
            return zone;
        }
    }
    const struct hm_dns_configured_zone *configured = hm_dns_zones_owner(&dns->zones, apex);
    const char *text = HM_DNS_NAME_TEXT(apex);
    if (!configured || !hm_dns_zone_is_served(configured)) {
        return NULL;
    }
    struct zone *zone = hm_arena_alloc(arena, 1, sizeof *zone);
    *zone = (struct zone){
        .next = *zones,
        .settings = {.name = hm_dns_copy_text(arena, hm_bytes_of_text(text)), .apex = *apex}};
    if (hm_dns_zone_option(hm_module_records(dns->ctx), configured->name, HM_DNS_OPTION_UPDATE,
                           &value) &&
        hm_dns_grants_read(value, arena, &zone->settings.grants)) {
        zone->is_busy = hm_dns_committed_image(dns, apex, &zone->settings.image) == HM_BUSY;
    } else {
        /* This release cannot parse the setting: allow no updates. */
        zone->settings.grants.count = 0;
    }
    *zones = zone;
    return zone;
}

static void log_refusal(struct hm_dns *dns, const struct update *update,
                        const struct hm_dns_name *zone, const struct hm_buf *why)
{
    hm_module_log(dns->ctx, HM_LOG_INFO, "dns update refused",
                  "client=%s key=%s zone=%s reason=\"%.*s\"", HM_ADDR_TEXT(&update->from.client),
                  HM_DNS_NAME_TEXT(&update->tsig.key.name), HM_DNS_NAME_TEXT(zone), HM_TEXT(*why));
}

/* Returns true if the response code reports a failed prerequisite. */
static bool is_answer_of_zone(enum hm_dns_rcode rcode)
{
    return rcode == HM_DNS_NXDOMAIN || rcode == HM_DNS_YXDOMAIN || rcode == HM_DNS_NXRRSET ||
           rcode == HM_DNS_YXRRSET;
}

static bool may_query(const struct hm_dns *dns, const struct update *update, struct hm_bytes name)
{
    return !(update->from.hides_private_names && hm_dns_name_is_private(name)) &&
           hm_dns_filters_allow(hm_dns_server_filters(dns->server), &update->from.client, name);
}

/* Returns true if a prerequisite refers to records that the client may neither query nor change.
 * The response would reveal whether they exist. */
static bool refers_to_hidden(const struct hm_dns *dns, const struct update *update,
                             const struct hm_dns_grants *grants, const struct hm_dns_update *read,
                             struct hm_buf *why)
{
    for (size_t i = 0; i < read->prerequisite_count && !why->size; i++) {
        const struct hm_dns_update_record *record = &read->prerequisites[i];
        uint16_t type = record->type == HM_DNS_ANY ? 0 : record->type;
        if (!may_query(dns, update, hm_dns_name_bytes(&record->name)) &&
            !hm_dns_grants_allow(grants, &update->tsig.key.name, &record->name, type)) {
            hm_buf_printf(why,
                          "a prerequisite refers to %s, which the client may not query: allow the "
                          "client in an acl filter",
                          HM_DNS_NAME_TEXT(&record->name));
        }
    }
    return why->size > 0;
}

/* Parses an update and adds it to the batch. An update with failed prerequisites is also
 * recorded, without changes, so that an attacker cannot replay it once they hold. */
static enum hm_dns_update_result evaluate_update(struct hm_dns *dns, struct update *update,
                                                 struct zone **zones, enum hm_dns_rcode *rcode)
{
    struct hm_dns_updates *updates = dns->updates;
    struct hm_bytes message = {update->message, update->size};
    HM_LOCAL(hm_arena, arena);
    struct hm_dns_update read;
    HM_LOCAL(hm_buf, why);
    enum hm_dns_update_result result = HM_DNS_UPDATE_DECIDED;
    *rcode = hm_dns_update_read(message, &arena, &read);
    update->question_size = read.query.question_size;
    update->edns = read.query.edns;
    const struct zone *zone =
        read.query.question_size ? find_zone(dns, zones, &read.query.name) : NULL;
    if (!zone) {
        if (read.query.question_size) {
            *rcode = HM_DNS_NOTAUTH;
        }
    } else if (!hm_dns_grants_have_key(&zone->settings.grants, &update->tsig.key.name)) {
        hm_buf_append_text(&why, "the key is not listed in the zone's `update` setting");
        *rcode = HM_DNS_REFUSED;
    } else if (*rcode != HM_DNS_NOERROR) {
        /* An invalid update: respond with the parser's code. */
    } else if (refers_to_hidden(dns, update, &zone->settings.grants, &read, &why)) {
        *rcode = HM_DNS_REFUSED;
    } else if (hm_dns_signature_find(hm_module_records(dns->ctx), &update->tsig, rcode)) {
        /* A replay or retransmission: repeat the first response. */
    } else if (!hm_dns_signatures_have_room(&updates->signatures, &update->tsig)) {
        result = HM_DNS_UPDATE_LATER;
    } else if (zone->is_busy) {
        updates->next_check_at = hm_module_now(dns->ctx) + BUSY_MS;
        result = HM_DNS_UPDATE_LATER;
    } else if (!zone->settings.image) {
        *rcode = HM_DNS_SERVFAIL;
    } else {
        result = hm_dns_update_batch_add(&updates->batch, dns, &zone->settings,
                                         &update->tsig.key.name, &read, rcode, &why);
        if (result == HM_DNS_UPDATE_DECIDED && is_answer_of_zone(*rcode)) {
            result = HM_DNS_UPDATE_ACCEPTED;
        }
        if (result == HM_DNS_UPDATE_ACCEPTED) {
            update->rcode = *rcode;
            hm_dns_signatures_add(&updates->signatures, &update->tsig, *rcode);
        }
    }
    if (result == HM_DNS_UPDATE_DECIDED && *rcode == HM_DNS_REFUSED) {
        log_refusal(dns, update, &read.query.name, &why);
    }
    return result;
}

/* Adds waiting updates to the batch. */
static void fill_batch(struct hm_dns *dns, hm_ms now, bool is_contested)
{
    struct hm_dns_updates *updates = dns->updates;
    struct list left = {0};
    struct zone *zones = NULL;
    struct update *update;
    hm_dns_update_batch_clear(&updates->batch);
    updates->signatures.count = updates->signatures.second_count = 0;
    updates->batch.contested = &updates->contested;
    updates->batch.is_contested = is_contested;
    while (updates->signatures.count < HM_DNS_SIGNED_UPDATES_MAX && !updates->batch.is_full &&
           (update = pop_update(&updates->waiting))) {
        enum hm_dns_rcode rcode = HM_DNS_SERVFAIL;
        enum hm_dns_update_result result = dns->complete && now < update->until
                                               ? evaluate_update(dns, update, &zones, &rcode)
                                               : HM_DNS_UPDATE_DECIDED;
        if (result == HM_DNS_UPDATE_DECIDED) {
            answer_update(dns, update, rcode);
        } else {
            append_update(result == HM_DNS_UPDATE_ACCEPTED ? &updates->written : &left, update);
        }
    }
    append_all(&left, &updates->waiting);
    updates->waiting = left;
    for (; zones; zones = zones->next) {
        hm_dns_image_release(zones->settings.image);
    }
}

static void write_waiting(struct hm_dns *dns, hm_ms now)
{
    struct hm_dns_updates *updates = dns->updates;
    for (unsigned empty = 0; updates->state == STATE_IDLE && updates->waiting.first && empty < 2;) {
        updates->contested_turn = !updates->contested_turn && updates->contested.count > 0;
        fill_batch(dns, now, updates->contested_turn);
        /* The rest may be for the other kind of batch. */
        empty = updates->written.first ? 0 : empty + 1;
        if (!empty) {
            hm_dns_update_batch_end(&updates->batch);
            hm_dns_signatures_write(&updates->signatures, dns->ctx, hm_dns_time_ms() / 1000,
                                    &updates->batch.arena, &updates->batch.write);
            updates->state = STATE_WRITING;
            updates->write = hm_module_write(dns->ctx, &updates->batch.write, now + WRITE_MS);
        }
    }
}

/* ---- the result of the write ---- */

/* Requeues the updates of the batch at the front, to be validated again. */
static void try_again(struct hm_dns_updates *updates)
{
    append_all(&updates->written, &updates->waiting);
    updates->waiting = updates->written;
    updates->written.first = NULL;
    updates->state = STATE_IDLE;
}

/* Answers the updates of the write. */
static void end_write(struct hm_dns *dns, bool is_written)
{
    struct update *update;
    struct hm_dns_updates *updates = dns->updates;
    updates->state = STATE_IDLE;
    if (updates->batch.is_contested) {
        updates->contested = (struct hm_dns_contested_names){0}; /* empty until the next conflict */
    }
    while ((update = pop_update(&updates->written))) {
        answer_update(dns, update, is_written ? update->rcode : HM_DNS_SERVFAIL);
    }
}

static void check_pending_write(struct hm_dns *dns, hm_ms now)
{
    struct hm_dns_updates *updates = dns->updates;
    bool is_late = now >= updates->until;
    updates->next_check_at = hm_min(updates->next_check_at, updates->until);
    if (updates->state == STATE_COMMITTED) {
        if (is_late || (hm_module_index(dns->ctx) >= updates->index &&
                        hm_dns_catalog_sync_serves(dns) && hm_dns_committed_is_current(dns))) {
            end_write(dns, true);
        } else if (hm_module_index(dns->ctx) >= updates->index) {
            updates->next_check_at = now + 1;
        }
        return;
    }
    switch (hm_dns_update_batch_outcome(&updates->batch, hm_module_records(dns->ctx),
                                        &updates->contested)) {
    case HM_DNS_UPDATE_WRITTEN:
        updates->state = STATE_COMMITTED;
        updates->index = 0;
        updates->next_check_at = now;
        break;
    case HM_DNS_UPDATE_CONFLICT:
        try_again(updates);
        break;
    case HM_DNS_UPDATE_UNDECIDED:
        if (is_late) {
            end_write(dns, false);
        }
        break;
    }
}

static void tick_updates(struct hm_dns *dns, hm_ms now)
{
    struct hm_dns_updates *updates = dns->updates;
    updates->next_check_at = HM_NEVER;
    drain_inbox(dns, now);
    if (updates->state == STATE_COMMITTED || updates->state == STATE_DECIDED) {
        check_pending_write(dns, now);
    }
    write_waiting(dns, now);
}

/* Runs in the node's thread, after a post. */
static void on_updates_posted(struct hm_module_ctx *ctx, void *)
{
    if (ctx) {
        struct hm_dns *dns = hm_module_state(ctx);
        dns->updates->posted = false;
        tick_updates(dns, hm_module_now(ctx));
        hm_module_wake(ctx, hm_module_now(ctx));
    }
}

/* ---- role hooks ---- */

static void init_updates(struct hm_dns *dns)
{
    dns->updater = &dns->updates->updater;
    dns->updater->deliver = accept_update;
    dns->updates->ctx = dns->ctx;
    dns->updates->next_check_at = HM_NEVER;
    pthread_mutex_init(&dns->updates->lock, NULL);
}

/* Checks whether the last write has arrived. A post is handled after all changes of the event were
 * reported. */
static void on_change(struct hm_dns *dns, const struct hm_change_note *)
{
    struct hm_dns_updates *updates = dns->updates;
    bool waits = updates->state == STATE_COMMITTED || updates->state == STATE_DECIDED;
    if (waits && !updates->posted) {
        updates->posted = hm_module_post(dns->ctx, on_updates_posted, NULL);
    }
}

static bool on_written(struct hm_dns *dns, uint64_t write, const struct hm_reply *answer)
{
    struct hm_dns_updates *updates = dns->updates;
    if (updates->state != STATE_WRITING || write != updates->write) {
        return false;
    }
    hm_ms now = hm_module_now(dns->ctx);
    updates->until = now + WRITE_MS;
    updates->index = answer->index;
    if (answer->status == HM_OK && answer->index) {
        updates->state = STATE_COMMITTED;
    } else if (answer->status == HM_OK || answer->status == HM_CONFLICT) {
        updates->state = STATE_DECIDED;
    } else {
        hm_module_log(dns->ctx, HM_LOG_WARN, "dns updates not committed",
                      "status=%s reason=\"%.*s\"", hm_status_name(answer->status),
                      HM_TEXT(answer->reason));
        end_write(dns, false);
    }
    tick_updates(dns, now);
    return true;
}

static hm_ms updates_deadline(const struct hm_dns *dns)
{
    return dns->updates->next_check_at;
}

/* Zones with grants need an image, because updates are checked with the current records. */
static bool needs_image(const struct hm_dns *dns, const struct hm_dns_configured_zone *zone)
{
    return hm_dns_zone_option(hm_module_records(dns->ctx), zone->name, HM_DNS_OPTION_UPDATE, NULL);
}

static void report_metrics(struct hm_dns *dns)
{
    static const struct hm_metric updates_total = {
        "hivemind_dns_updates_total",
        "Dynamic updates (RFC 2136) by response code; (unsigned) counts updates without a valid "
        "signature",
        HM_METRIC_COUNTER, 0};
    static const char *const codes[] = {"NOERROR", "FORMERR", "SERVFAIL", "NXDOMAIN",
                                        "NOTIMP",  "REFUSED", "YXDOMAIN", "YXRRSET",
                                        "NXRRSET", "NOTAUTH", "NOTZONE"};
    struct hm_dns_updates *updates = dns->updates;
    struct hm_metric_label label = {"code", "(unsigned)"};
    for (size_t i = 0; i < HM_COUNT(codes); i++) {
        if (updates->counts[i] || i == HM_DNS_NOERROR) {
            struct hm_metric_label code = {"code", codes[i]};
            hm_module_metric(dns->ctx, &updates_total, &code, 1, updates->counts[i]);
        }
    }
    pthread_mutex_lock(&updates->lock);
    uint64_t refused = updates->refused;
    pthread_mutex_unlock(&updates->lock);
    if (refused) {
        hm_module_metric(dns->ctx, &updates_total, &label, 1, refused);
    }
}

static void free_all(struct list *list)
{
    struct update *update;
    while ((update = pop_update(list))) {
        free_update(update);
    }
}

static void end_updates(struct hm_dns *dns)
{
    struct hm_dns_updates *updates = dns->updates;
    free_all(&updates->inbox);
    free_all(&updates->waiting);
    free_all(&updates->written);
    hm_dns_update_batch_fini(&updates->batch);
    pthread_mutex_destroy(&updates->lock);
}

const struct hm_dns_subsystem hm_dns_subsystem_updates = {
    .keeps = HM_DNS_STATE(updates),
    .init = init_updates,
    .changed = on_change,
    .written = on_written,
    .tick = tick_updates,
    .deadline = updates_deadline,
    .needs_image = needs_image,
    .metrics = report_metrics,
    .fini = end_updates,
};
