/* Handles `hivemind dns key` on a DNS node: adds and removes TSIG keys, and updates the key
 * table of the server threads. */
#include "dns_processor/protocol/messages.h"
#include "dns_processor/role/subsystems.h"
#include "dns_processor/wire/tsig.h"
#include "dns_processor/wire/tsig_keys.h"
#include "modules/dns/keystore/sealed_keys.h"
#include "modules/dns/tsig/key_users.h"

#include <sodium.h>
#include <string.h>

/* Maximum size of a stored key: one byte for the algorithm, then the secret. */
#define STORED_MAX (1u + HM_DNS_TSIG_SECRET_MAX)

struct hm_dns_tsig_key_requests {
    struct hm_dns_tsig_keys *table; /* used by the server threads; NULL if no keys */
};

/* ---- the table ---- */

/* Decrypts and parses a key. Returns false if this node cannot read it. */
static bool read_key(const struct hm_dns *dns, const struct hm_module_record *record,
                     struct hm_bytes name, struct hm_dns_tsig_key *out)
{
    uint8_t stored[HM_DNS_KEY_BYTES_MAX];
    char text[HM_DNS_NAME_TEXT_BYTES] = "";
    size_t size = hm_dns_keys_open(dns, record, stored);
    bool is_valid = name.size < sizeof text && size >= 2 && size <= STORED_MAX &&
                    stored[0] <= HM_DNS_TSIG_SHA512;
    if (is_valid) {
        memcpy(text, name.data, name.size);
        out->algorithm = (enum hm_dns_tsig_algorithm)stored[0];
        out->secret_size = size - 1;
        memcpy(out->secret, stored + 1, out->secret_size);
        is_valid = hm_dns_name_parse(text, &out->name) == HM_OK;
    }
    sodium_memzero(stored, size);
    return is_valid;
}

static size_t count_keys(const struct hm_dns *dns)
{
    return hm_dns_record_count(hm_module_records(dns->ctx), HM_DNS_SCOPE_KEYS,
                               HM_DNS_KEY_KIND_TSIG);
}

static void replace_table(struct hm_dns *dns)
{
    struct hm_dns_tsig_keys *old = dns->tsig_key_requests->table;
    struct hm_dns_tsig_keys *table = NULL;
    size_t count = count_keys(dns);
    if (count > 0) {
        struct hm_dns_walk walk =
            hm_dns_walk(hm_module_records(dns->ctx), HM_DNS_SCOPE_KEYS, HM_DNS_KEY_KIND_TSIG);
        const struct hm_module_record *record;
        table = hm_dns_tsig_keys_new(count);
        table->count = 0;
        for (struct hm_bytes name; (record = hm_dns_walk_next(&walk, &name));) {
            table->count += read_key(dns, record, name, &table->keys[table->count]);
        }
        hm_dns_tsig_keys_sort(table);
    }
    dns->tsig_key_requests->table = table;
    if (dns->server && (table || old)) {
        hm_dns_server_keys(dns->server, table);
    }
    hm_dns_tsig_keys_free(old);
}

/* ---- changes ---- */

struct search {
    struct hm_bytes key;
    struct hm_buf users;
};

static void add_user(void *context, const struct hm_dns_key_user *user)
{
    struct search *search = context;
    if (hm_bytes_equal(search->key, hm_bytes_of_text(user->key))) {
        hm_buf_printf(&search->users, "%s`%s` of zone %.*s", search->users.size ? ", " : "",
                      user->setting, HM_TEXT(user->zone));
    }
}

/* Validates a key change. On failure, `why` contains the reason. */
static enum hm_status check_change(const struct hm_dns *dns,
                                   const struct hm_dns_key_request *request,
                                   const struct hm_module_record *record, struct hm_buf *why)
{
    int size = (int)hm_min(request->name.size, HM_DNS_NAME_MAX);
    const char *name = (const char *)request->name.data;
    if (request->action == HM_DNS_KEY_REMOVE && !record) {
        hm_buf_printf(why, "key %.*s not found. Run `hivemind dns key list` to list the keys", size,
                      name);
        return HM_NOT_FOUND;
    }
    if (request->action == HM_DNS_KEY_REMOVE && !request->force) {
        struct search search = {.key = request->name};
        hm_dns_key_users(hm_module_records(dns->ctx), add_user, &search);
        if (search.users.size) {
            hm_buf_printf(
                why,
                "%.*s uses key %.*s. Change that setting first, or remove the key with --force",
                HM_TEXT(search.users), size, name);
        }
        hm_buf_fini(&search.users);
        return why->size ? HM_DENIED : HM_OK;
    }
    if (request->action == HM_DNS_KEY_ADD && record) {
        hm_buf_printf(why, "key %.*s already exists. Remove it first, or use another name", size,
                      name);
        return HM_DENIED;
    }
    if (request->action == HM_DNS_KEY_ADD && count_keys(dns) >= HM_DNS_TSIG_KEYS_MAX) {
        hm_buf_printf(why, "cannot add the key: the limit of %u TSIG keys is reached",
                      HM_DNS_TSIG_KEYS_MAX);
        return HM_FULL;
    }
    return HM_OK;
}

/* Makes the stored form of a new key, and returns its size. A random secret has the size of a MAC
 * (RFC 8945, section 8). */
static size_t store_key(const struct hm_dns_key_request *request, uint8_t out[STORED_MAX])
{
    out[0] = request->algorithm;
    if (request->secret.size == 0) {
        size_t size = hm_dns_tsig_mac_size(request->algorithm);
        randombytes_buf(out + 1, size);
        return 1 + size;
    }
    memcpy(out + 1, request->secret.data, request->secret.size);
    return 1 + request->secret.size;
}

/* Commits or rejects a key change. Returns false if this node cannot encrypt keys yet. */
static bool write_change(struct hm_dns *dns, const struct hm_role_request *request, hm_ms until)
{
    struct hm_dns_key_request parameters;
    HM_LOCAL(hm_buf, why);
    (void)hm_dns_key_request_read(request->body, NULL, &parameters);
    const struct hm_module_record *record =
        hm_dns_keys_find(dns, HM_DNS_KEY_KIND_TSIG, parameters.name);
    enum hm_status status = check_change(dns, &parameters, record, &why);
    if (status == HM_OK && parameters.action == HM_DNS_KEY_ADD && !hm_dns_keys_ready(dns)) {
        if (hm_module_now(dns->ctx) < until) {
            return false;
        }
        status = HM_NOT_READY;
        hm_buf_append_text(&why,
                           "cannot add the key: no DNS node that can decrypt the existing keys is "
                           "responding. Start such a node. If all of them are permanently lost, "
                           "remove the existing keys first (see `hivemind dns key list`)");
    }
    if (status == HM_OK) {
        uint8_t stored[STORED_MAX];
        HM_LOCAL(hm_arena, arena);
        struct hm_module_write write = hm_dns_write_new(&arena, 3);
        size_t size = parameters.action == HM_DNS_KEY_ADD ? store_key(&parameters, stored) : 0;
        hm_dns_keys_change(dns, HM_DNS_KEY_KIND_TSIG, parameters.name,
                           (struct hm_bytes){stored, size}, &arena, &write);
        hm_dns_write_if(&write, HM_DNS_SCOPE_KEYS, write.changes[0].key,
                        record ? record->index : 0);
        static const struct hm_dns_write_reply then = {
            .conflict = "the key was changed concurrently: try again",
            .check = "check the result with `hivemind dns key list`"};
        hm_dns_reply_when_written(dns, request, &write, until, &then);
        sodium_memzero(stored, size);
    } else {
        hm_module_reply(dns->ctx, request->token,
                        &(struct hm_reply){.status = status, .reason = hm_buf_view(&why)});
    }
    return true;
}

/* ---- listing keys ---- */

/* Replies with one key and its secret, or with all keys without secrets. */
static void reply_with_keys(struct hm_dns *dns, const struct hm_role_request *request,
                            const struct hm_dns_key_request *parameters)
{
    bool shows = parameters->action == HM_DNS_KEY_SHOW;
    HM_LOCAL(hm_arena, arena);
    HM_LOCAL(hm_buf, body);
    struct hm_dns_key_items list = {
        .items = hm_arena_alloc(&arena, HM_DNS_TSIG_KEYS_MAX, sizeof *list.items)};
    struct hm_dns_tsig_key key = {0};
    const struct hm_module_record *record;
    struct hm_bytes name;
    struct hm_dns_walk walk =
        hm_dns_walk(hm_module_records(dns->ctx), HM_DNS_SCOPE_KEYS, HM_DNS_KEY_KIND_TSIG);
    while (list.items_count < HM_DNS_TSIG_KEYS_MAX && (record = hm_dns_walk_next(&walk, &name))) {
        if (shows && !hm_bytes_equal(name, parameters->name)) {
            continue;
        }
        struct hm_dns_key_item *item = &list.items[list.items_count++];
        *item = (struct hm_dns_key_item){.name = name, .index = record->index};
        item->readable = read_key(dns, record, name, &key);
        item->algorithm = (uint8_t)key.algorithm;
        if (shows) {
            item->secret = (struct hm_bytes){key.secret, key.secret_size};
            break;
        }
    }
    /* Avoid a realloc that would leave a copy of the secret. */
    hm_buf_reserve(&body, 64 + HM_DNS_NAME_TEXT_BYTES + HM_DNS_TSIG_SECRET_MAX);
    hm_dns_key_items_write(&list, &body);
    hm_module_reply(dns->ctx, request->token, &(struct hm_reply){.body = hm_buf_view(&body)});
    sodium_memzero(&key, sizeof key);
    sodium_memzero(body.data, shows ? body.size : 0);
}

/* Returns the reason why the client may not read secrets, or NULL if it may. Only local root and
 * the node's user may: other DNS nodes decrypt the records themselves, and other members must
 * not obtain the secrets. */
static const char *why_hidden(const struct hm_role_request *request)
{
    if (hm_id_is_none(&request->from)) {
        return request->is_privileged
                   ? NULL
                   : "permission denied: only root or the node's user can read the "
                     "secret of a TSIG key";
    }
    return "cannot read TSIG keys on this node: run this command on a node with the dns role";
}

static bool handle_request(struct hm_dns *dns, const struct hm_role_request *request)
{
    struct hm_dns_key_request parameters;
    const char *hidden;
    if (request->number != HM_DNS_REQUEST_KEY || !dns->complete) {
        return false;
    }
    if (!hm_dns_key_request_read(request->body, NULL, &parameters) ||
        parameters.action > HM_DNS_KEY_SHOW || parameters.algorithm > HM_DNS_TSIG_SHA512 ||
        parameters.secret.size > HM_DNS_TSIG_SECRET_MAX ||
        parameters.name.size >= HM_DNS_NAME_TEXT_BYTES) {
        hm_dns_reply(dns, request->token, HM_BAD_BYTES, "malformed key request");
    } else if (parameters.action == HM_DNS_KEY_ADD || parameters.action == HM_DNS_KEY_REMOVE) {
        if (hm_module_authorize_command(dns->ctx, request)) {
            hm_dns_defer_reply(dns, request,
                               hm_dns_reply_until(dns, request, parameters.timeout_ms),
                               write_change);
        }
    } else if (parameters.action == HM_DNS_KEY_SHOW && (hidden = why_hidden(request)) != NULL) {
        hm_dns_reply(dns, request->token, HM_DENIED, "%s", hidden);
    } else {
        reply_with_keys(dns, request, &parameters);
    }
    return true;
}

/* ---- role hooks ---- */

static void on_change(struct hm_dns *dns, const struct hm_change_note *note)
{
    if (note->kind == HM_CHANGE_ALL || hm_name_is(&note->scope, HM_DNS_SCOPE_KEYS)) {
        replace_table(dns);
    }
}

static void end_tsig(struct hm_dns *dns)
{
    hm_dns_tsig_keys_free(dns->tsig_key_requests->table);
}

const struct hm_dns_subsystem hm_dns_subsystem_tsig_key_requests = {
    .keeps = HM_DNS_STATE(tsig_key_requests),
    .changed = on_change,
    .requested = handle_request,
    .fini = end_tsig,
};
