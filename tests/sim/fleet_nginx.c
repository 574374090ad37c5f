/* The nginx role of the fleet: the part of ngx_hivemind/node/node_feeder.c that passes changes to
 * the route builder. The real role cannot be used, because it runs only once per process. */
#include "core/base/memory.h"
#include "ngx_hivemind/routing/route_builder.h"
#include "ngx_hivemind/routing/table_file_format.h"
#include "tests/node_inside.h"
#include "tests/sim/fleet.h"

#include <hivemind/sites.h>

struct nginx {
    struct hm_table table;
    struct hm_writer writer;
    struct hm_table_file file;
    struct hm_route_builder builder;
    struct hm_failure_cache known;
    hm_ms save_at; /* the end of the pause after the last write of the file */
    bool is_ready; /* the catalog is complete */
};

static enum hm_status open_table(struct hm_module_ctx *ctx, struct hm_buf *)
{
    struct nginx *nginx = hm_module_state(ctx);
    nginx->builder.own = *hm_module_address(ctx);
    enum hm_status status = hm_table_create(&nginx->table);
    return status == HM_OK ? hm_writer_open(&nginx->writer, &nginx->table) : status;
}

static void close_table(struct hm_module_ctx *ctx)
{
    struct nginx *nginx = hm_module_state(ctx);
    hm_buf_fini(&nginx->file.changes);
    hm_buf_fini(&nginx->file.replacement);
    hm_route_builder_fini(&nginx->builder);
    hm_writer_close(&nginx->writer);
    hm_table_close(&nginx->table);
}

static void publish_batch(struct hm_module_ctx *ctx, hm_ms now)
{
    struct nginx *nginx = hm_module_state(ctx);
    struct hm_route_keys unsaved = nginx->writer.changes;
    nginx->writer.changes = (struct hm_route_keys){0};
    hm_route_builder_publish(&nginx->builder, &nginx->writer, hm_node_catalog(ctx->node),
                             hm_node_view(ctx->node), &nginx->known, now);
    HM_EACH(nginx->writer.changes.items, nginx->writer.changes.count, key) {
        fleet_views_note_written((struct hm_bytes){key->name, key->size});
        hm_route_keys_add(&unsaved, key);
    }
    hm_route_keys_fini(&nginx->writer.changes);
    nginx->writer.changes = unsaved;
    if (!nginx->builder.is_behind) {
        hm_writer_current(&nginx->writer, true);
    }
    if (hm_table_details(&nginx->table).current && now >= nginx->save_at) {
        size_t size = hm_table_file_collect(&nginx->file, &nginx->writer);
        nginx->save_at = now + hm_table_file_pause_ms(size);
    }
}

static void publish_routes(struct hm_module_ctx *ctx, hm_ms now)
{
    struct nginx *nginx = hm_module_state(ctx);
    const struct hm_route_builder *builder = &nginx->builder;
    if (!nginx->is_ready || hm_route_builder_is_idle(builder)) {
        return;
    }
    if (now >= hm_route_builder_due_at(builder)) {
        publish_batch(ctx, now);
    }
    if (!hm_route_builder_is_idle(builder)) {
        hm_module_wake(ctx, hm_max(hm_route_builder_due_at(builder), now + 1));
    }
}

static void mark_outdated(struct hm_module_ctx *ctx, const struct hm_change_note *note)
{
    struct nginx *nginx = hm_module_state(ctx);
    hm_route_builder_mark_outdated(&nginx->builder, note);
    hm_module_wake(ctx, hm_module_now(ctx));
}

static bool is_serving(struct hm_module_ctx *ctx)
{
    struct nginx *nginx = hm_module_state(ctx);
    publish_routes(ctx, hm_module_now(ctx));
    return hm_route_builder_is_idle(&nginx->builder);
}

static const char *const provided_roles[] = {HM_NGINX_ROLE, NULL};

const struct hm_module fleet_nginx_role = {
    .abi = HM_MODULE_ABI,
    .kind = HM_MODULE_ROLE,
    .name = HM_NGINX_ROLE,
    .roles = provided_roles,
    .tracked_roles = provided_roles,
    .feeds = HM_FEEDS_STATE,
    .state_size = sizeof(struct nginx),
    .start = open_table,
    .change = mark_outdated,
    .is_serving = is_serving,
    .tick = publish_routes,
    .fini = close_table,
};

const struct hm_table *fleet_nginx_table(const struct crowd_node *node)
{
    const struct nginx *nginx = node->node->modules[0].state;
    return &nginx->table;
}

const struct hm_route_builder *fleet_nginx_builder(const struct crowd_node *node)
{
    const struct nginx *nginx = node->node->modules[0].state;
    return &nginx->builder;
}

static void publish_all(struct crowd_node *node)
{
    publish_routes(&node->node->modules[0], crowd_now(node->crowd));
}

void fleet_nginx_end_turn(const struct crowd_node *node)
{
    struct nginx *nginx = node->node->modules[0].state;
    nginx->file.writing |= nginx->file.replacement.size > 0;
    hm_buf_clear(&nginx->file.replacement);
    if (node->is_ready && !nginx->is_ready) {
        nginx->is_ready = nginx->builder.all = true;
        crowd_post_call(&fleet.crowd.nodes[node->slot], publish_all);
    }
}
