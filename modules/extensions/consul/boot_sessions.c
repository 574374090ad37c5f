#include "modules/extensions/consul/boot_sessions.h"

#include "core/private_api/boot_calls.h"
#include "modules/extensions/consul/records.h"

#include <hivemind/system.h>

static constexpr char BOOT_FILE[] = "consul_boot";
static constexpr hm_ms POLL_MS = 200;
static constexpr hm_ms WRITE_MS = 1000; /* the time limit of a write, which is then repeated */

void hm_boot_sessions_init(struct hm_boot_sessions *sessions, struct hm_module_ctx *ctx)
{
    *sessions = (struct hm_boot_sessions){.boot_id = hm_boot_id()};
    sessions->may_exist = hm_boot_file_detect_boot(ctx, BOOT_FILE, sessions->boot_id);
}

/* Fills an empty write that binds this node's sessions without a TTL to an ID that no member has.
 * The leader then ends them like the sessions of a removed member, and starts their lock delay in
 * log time (session_expiry.c). */
static void orphan_sessions(const struct hm_module_ctx *ctx, struct hm_arena *arena,
                            struct hm_request_write *write)
{
    const struct hm_records *records = hm_module_records(ctx);
    const struct hm_id own = hm_module_node_id(ctx);
    struct hm_range range = hm_records_range(records, HM_SCOPE_KEY_SESSIONS);
    for (size_t i = range.first; i < range.end && write->changes_count < HM_WRITE_CHANGES_MAX;
         i++) {
        const struct hm_record *record = records->items[i];
        struct hm_consul_session session;
        if (!hm_consul_session_decode(record->value, nullptr, &session) || session.ttl_ms ||
            !hm_id_equal(&session.node, &own)) {
            continue;
        }
        HM_LOCAL(hm_buf, value);
        memset(session.node.bytes, 0xff, sizeof session.node.bytes);
        hm_consul_session_encode(&session, &value);
        hm_write_change(records, HM_SCOPE_KEY_SESSIONS, record->key, &value, arena, write);
    }
}

bool hm_boot_sessions_are_ended(struct hm_boot_sessions *sessions, struct hm_module_ctx *ctx)
{
    if (!sessions->may_exist) {
        return true;
    }
    HM_LOCAL(hm_arena, arena);
    struct hm_request_write write;
    hm_write_begin(&write, &arena);
    orphan_sessions(ctx, &arena, &write);
    if (write.changes_count > 0) {
        return false;
    }
    sessions->may_exist = false;
    hm_boot_file_save(ctx, BOOT_FILE, sessions->boot_id);
    return true;
}

static bool has_current_records(const struct hm_module_ctx *ctx)
{
    return hm_module_join_index(ctx) && hm_module_has_state(ctx) && hm_module_state_as_of(ctx) == 0;
}

hm_ms hm_boot_sessions_tick(struct hm_boot_sessions *sessions, struct hm_module_ctx *ctx,
                            bool *has_written)
{
    hm_ms now = hm_module_now(ctx);
    bool is_due = now >= sessions->write_at && has_current_records(ctx);
    if (is_due && !hm_boot_sessions_are_ended(sessions, ctx)) {
        HM_LOCAL(hm_arena, arena);
        struct hm_request_write write;
        hm_write_begin(&write, &arena);
        orphan_sessions(ctx, &arena, &write);
        const struct hm_module_write view = hm_consul_keys_module_write(&write);
        sessions->write_at = now + WRITE_MS;
        (void)hm_module_write(ctx, &view, sessions->write_at);
        *has_written = true;
    }
    return sessions->may_exist ? now + POLL_MS : HM_NEVER;
}
