#include "core/role_support/shared_secret.h"

#include <hivemind/base.h>
#include <hivemind/records.h>

#include <sodium.h>
#include <string.h>

#define SECRET_FILE "keys" /* name of the file with the secret */
#define BYTES       HM_SHARED_SECRET_BYTES
#define ALL_BYTES   (BYTES * HM_SHARED_SECRETS_MAX)
#define REQUEST_MS  2000
#define RETRY_MS    2000  /* interval between rounds of requests */
#define SILENT_MS   30000 /* after this, an unresponsive node is assumed to lack the secret */
#define WRITE_MS    5000
/* Time for all nodes to fetch a new secret; longer than two rounds of requests. */
#define SPREAD_MS 5000

_Static_assert(BYTES == crypto_box_SECRETKEYBYTES && BYTES == crypto_box_PUBLICKEYBYTES,
               "one size");

static const struct hm_module_record *find_fingerprint(const struct hm_shared_secret *secret,
                                                       const struct hm_module_ctx *ctx)
{
    return hm_role_record(ctx, secret->kind->scope, hm_bytes_of_text(HM_SHARED_SECRET_RECORD));
}

static bool is_committed(const struct hm_shared_secret *secret, const uint8_t bytes[BYTES],
                         const struct hm_module_record *record)
{
    uint8_t print[BYTES];
    secret->kind->fingerprint(bytes, print);
    return record && hm_bytes_equal(record->value, (struct hm_bytes){print, sizeof print});
}

static bool has_committed(const struct hm_shared_secret *secret,
                          const struct hm_module_record *record)
{
    return secret->count && is_committed(secret, secret->bytes[0], record);
}

bool hm_shared_secret_is_exposed(const struct hm_shared_secret *secret,
                                 const struct hm_module_record *record)
{
    return record && record->index < secret->exposed;
}

struct hm_module_condition hm_shared_secret_unexposed(const struct hm_shared_secret *secret)
{
    return (struct hm_module_condition){hm_name_of(HM_SCOPE_PERMITS),
                                        hm_bytes_of_text(secret->kind->exposure), secret->exposed};
}

/* Stores secrets, newest first. The node's existing secrets are retained after them, but only
 * after an exposure. */
static void keep_secrets(struct hm_shared_secret *secret, struct hm_module_ctx *ctx,
                         const uint8_t *bytes, size_t size)
{
    uint8_t all[ALL_BYTES];
    memcpy(all, bytes, size);
    for (size_t i = 0; secret->exposed && i < secret->count && size < sizeof all; i++) {
        if (!memmem(all, size, secret->bytes[i], BYTES)) {
            memcpy(all + size, secret->bytes[i], BYTES);
            size += BYTES;
        }
    }
    memcpy(secret->bytes, all, size);
    secret->count = size / BYTES;
    secret->has_generated = false;
    secret->spread_at = secret->exposed ? hm_module_now(ctx) + SPREAD_MS : 0;
    hm_module_save_file(ctx, SECRET_FILE, (struct hm_bytes){all, size});
    sodium_memzero(all, size);
}

/* Commits the fingerprint of a secret, unless `record` is outdated. After an exposure, always
 * uses a new secret, because the revoked machine may have this node's secret. */
static void write_fingerprint(struct hm_shared_secret *secret, struct hm_module_ctx *ctx,
                              const struct hm_module_record *record)
{
    uint8_t print[BYTES];
    randombytes_buf(secret->generated, BYTES);
    secret->has_generated = secret->exposed > 0;
    if (!secret->has_generated && secret->count == 0) {
        keep_secrets(secret, ctx, secret->generated, BYTES);
    }
    secret->kind->fingerprint(secret->has_generated ? secret->generated : secret->bytes[0], print);
    struct hm_module_change change = {hm_name_of(secret->kind->scope),
                                      hm_bytes_of_text(HM_SHARED_SECRET_RECORD), true,
                                      (struct hm_bytes){print, sizeof print}};
    struct hm_module_condition same[] = {{change.scope, change.key, record ? record->index : 0},
                                         hm_shared_secret_unexposed(secret)};
    secret->write =
        hm_module_write(ctx, &(struct hm_module_write){same, HM_COUNT(same), &change, 1},
                        hm_module_now(ctx) + WRITE_MS);
}

/* Requests the secret from the next node with the role. The reply may pass through control
 * nodes, so it is encrypted for this node. Returns false when all nodes have been tried. */
static bool query_next_node(struct hm_shared_secret *secret, struct hm_module_ctx *ctx)
{
    struct hm_id self = hm_module_node_id(ctx);
    struct hm_outgoing_request request = {.role = secret->kind->role,
                                          .number = secret->kind->number,
                                          .body = {secret->answer_lock, BYTES},
                                          .timeout_ms = REQUEST_MS};
    const struct hm_module_member *member;
    crypto_box_keypair(secret->answer_lock, secret->answer_key);
    while ((member = hm_module_next_member(ctx, &secret->cursor))) {
        request.node = member->id;
        if (hm_module_member_has_role(member, request.role) && !hm_id_equal(&member->id, &self) &&
            hm_module_request(ctx, &request, &secret->request_id) == HM_OK) {
            return true;
        }
    }
    secret->cursor = 0;
    return false;
}

bool hm_shared_secret_tick(struct hm_shared_secret *secret, struct hm_module_ctx *ctx,
                           bool complete, hm_ms now)
{
    const struct hm_module_record *record = find_fingerprint(secret, ctx);
    const struct hm_module_record *exposure =
        hm_role_record(ctx, HM_SCOPE_PERMITS, hm_bytes_of_text(secret->kind->exposure));
    bool was_ready = secret->is_ready;
    secret->next_check_at = HM_NEVER;
    /* A new exposure requires a new secret, even if the node that generated the next secret was
     * lost, or the revoked node deleted the fingerprint. */
    secret->wanted |= (record || secret->count) && exposure && exposure->index != secret->exposed;
    secret->exposed = exposure ? exposure->index : 0;
    if (secret->has_generated && is_committed(secret, secret->generated, record)) {
        keep_secrets(secret, ctx, secret->generated, BYTES);
    }
    bool has = has_committed(secret, record), lacks = record && !has;
    secret->is_ready = has && !hm_shared_secret_is_exposed(secret, record);
    if (has) {
        secret->missing_at = 0;
    }
    /* A restored backup may refer to a secret that this node has since replaced. The node then
     * commits a newer secret immediately, and distributes the older secrets with it. */
    bool is_past = lacks && HM_FIND(secret->bytes, secret->count, earlier,
                                    is_committed(secret, *earlier, record));
    secret->wanted = has ? !secret->is_ready : secret->wanted || is_past;
    bool must_act = !secret->is_ready && !secret->write && !secret->request_id;
    bool may_fetch = lacks && !is_past && complete;
    bool is_fetching = must_act && may_fetch && query_next_node(secret, ctx);
    if (must_act && !is_fetching) {
        /* A secret that this node lacks may be replaced only while no record needs it, and after a
         * delay: the node that created it may not know yet that it was committed. */
        hm_ms wait_ms = secret->is_unsure ? SILENT_MS : RETRY_MS;
        bool replaces = secret->missing_at && now >= secret->missing_at + wait_ms &&
                        !secret->kind->lacks_secret(secret, ctx);
        secret->is_unsure = false;
        /* A node without all records has not queried any peer yet. */
        if (lacks && complete && !secret->missing_at) {
            secret->missing_at = now;
        }
        bool may_replace = !lacks || is_past || replaces;
        /* A write may be committed before its record is known here. */
        bool has_recent_write = secret->written_at && now < secret->written_at + RETRY_MS;
        if (complete && secret->wanted && may_replace && !has_recent_write) {
            secret->written_at = now;
            write_fingerprint(secret, ctx, record);
        } else if (record || secret->wanted) {
            secret->next_check_at = now + RETRY_MS;
        }
    }
    return secret->is_ready != was_ready;
}

bool hm_shared_secret_want(struct hm_shared_secret *secret, const struct hm_module_ctx *ctx)
{
    if (!secret->is_ready) {
        secret->wanted = true;
        secret->next_check_at = hm_min(secret->next_check_at, hm_module_now(ctx));
    }
    return secret->is_ready;
}

bool hm_shared_secret_is_being_fetched(const struct hm_shared_secret *secret,
                                       const struct hm_module_ctx *ctx)
{
    return !secret->is_ready && !secret->missing_at &&
           (!hm_module_has_state(ctx) || find_fingerprint(secret, ctx));
}

void hm_shared_secret_status(const struct hm_shared_secret *secret, struct hm_module_ctx *ctx)
{
    const struct hm_module_record *consumer;
    const char *role = secret->kind->role;
    size_t cursor = 0, count = 0; /* nodes that have the secret or are fetching it */
    while ((consumer = hm_role_next_record(ctx, HM_SCOPE_CONSUMERS, &cursor))) {
        count += hm_consumer_is_live(consumer, role);
    }
    if (secret->missing_at && hm_shared_secret_is_exposed(secret, find_fingerprint(secret, ctx))) {
        hm_module_status_field(
            ctx, "failing secret",
            "a revoked machine has the secret of role %s, and no node that can rotate "
            "the secret is reachable; hivemind help keys # start a node that has the "
            "secret, or follow this guide if none is left",
            role);
    }
    if (count < 2 && secret->is_ready &&
        secret->kind->lacks_secret(&(struct hm_shared_secret){.count = 0}, ctx)) {
        hm_module_status_field(
            ctx, HM_STATUS_FIELD_UNREPLICATED,
            "only this machine has the secret of role %s, and the keys that it encrypts "
            "would be lost; add role %s to another machine to replicate the secret",
            role, role);
    }
}

void hm_shared_secret_start(struct hm_shared_secret *secret, struct hm_module_ctx *ctx)
{
    struct hm_bytes saved_file = hm_module_load_file(ctx, SECRET_FILE);
    if (saved_file.size && saved_file.size % BYTES == 0 && saved_file.size <= ALL_BYTES) {
        memcpy(secret->bytes, saved_file.data, saved_file.size);
        secret->count = saved_file.size / BYTES;
    }
}

void hm_shared_secret_change(struct hm_shared_secret *secret, const struct hm_change_note *note)
{
    bool affects_records =
        note->kind == HM_CHANGE_RECORD && (hm_name_is(&note->scope, secret->kind->scope) ||
                                           hm_text_is(note->key, secret->kind->exposure));
    bool affects_members =
        note->kind == HM_CHANGE_MEMBERS && hm_name_is(&note->name, secret->kind->role);
    if (note->kind == HM_CHANGE_ALL || affects_records || affects_members) {
        secret->next_check_at = 0;
    }
}

bool hm_shared_secret_on_request(const struct hm_shared_secret *secret, struct hm_module_ctx *ctx,
                                 const struct hm_role_request *request)
{
    if (request->number != secret->kind->number) {
        return false;
    }
    const struct hm_module_member *member = hm_module_find_member(ctx, &request->from);
    uint8_t sealed[ALL_BYTES + crypto_box_SEALBYTES];
    size_t size = secret->count * BYTES;
    HM_LOCAL(hm_buf, why);
    struct hm_reply reply = {.status = HM_OK, .body = {sealed, size + crypto_box_SEALBYTES}};
    if (!member || !hm_module_member_has_role(member, secret->kind->role)) {
        hm_buf_printf(&why, "only nodes with role %s can request the key encryption secret",
                      secret->kind->role);
        reply = (struct hm_reply){.status = HM_DENIED, .reason = hm_buf_view(&why)};
    } else if (!has_committed(secret, find_fingerprint(secret, ctx))) {
        bool may_have = secret->write || secret->next_check_at == 0 || !hm_module_has_state(ctx);
        reply = (struct hm_reply){.status = may_have ? HM_NOT_READY : HM_NOT_FOUND};
    } else if (request->body.size != BYTES ||
               crypto_box_seal(sealed, (const uint8_t *)secret->bytes, size, request->body.data)) {
        reply = (struct hm_reply){.status = HM_BAD_BYTES};
    }
    hm_module_reply(ctx, request->token, &reply);
    return true;
}

bool hm_shared_secret_answered(struct hm_shared_secret *secret, struct hm_module_ctx *ctx,
                               uint64_t request_id, const struct hm_reply *reply)
{
    uint8_t received[ALL_BYTES];
    size_t size = reply->body.size - hm_min(reply->body.size, crypto_box_SEALBYTES);
    if (request_id != secret->request_id) {
        return false;
    }
    bool has_valid_size = size && size % BYTES == 0 && size <= sizeof received;
    if (reply->status == HM_OK && has_valid_size &&
        crypto_box_seal_open(received, reply->body.data, reply->body.size, secret->answer_lock,
                             secret->answer_key) == 0 &&
        is_committed(secret, received, find_fingerprint(secret, ctx))) {
        keep_secrets(secret, ctx, received, size);
    }
    sodium_memzero(received, sizeof received);
    secret->is_unsure |= reply->status != HM_OK && reply->status != HM_NOT_FOUND;
    secret->request_id = 0;
    secret->next_check_at = 0;
    return true;
}

bool hm_shared_secret_written(struct hm_shared_secret *secret, uint64_t write)
{
    if (write != secret->write) {
        return false;
    }
    secret->write = 0;
    secret->next_check_at = 0;
    return true;
}
