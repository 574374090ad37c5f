#include "modules/commands/nginx/blocks/block_conflicts.h"

#include "core/io/os/interface_addresses.h"
#include "core/service/tags/tags.h"
#include "modules/lib/installer/nginx_listeners.h"

bool hm_block_is_obsolete(const struct hm_block_file *file, const struct hm_block_sync *sync)
{
    const struct hm_service_entry *entry =
        sync->entries ? hm_service_entries_find(sync->entries, &file->service, file->port)
                      : nullptr;
    if (entry && entry->block.kind != HM_BLOCK_NONE) {
        return false;
    }
    if (sync->entries && file->config_file[0]) {
        return true;
    }
    return !entry && hm_name_equal_nocase(&file->service, &sync->withdrawn) &&
           (sync->withdrawn_port == 0 || sync->withdrawn_port == file->port);
}

/* A block listens on all addresses of its machine. */
static bool is_on_port(const struct hm_service_entry *entry, uint16_t port)
{
    if (entry->is_superseded || entry->service.port != port) {
        return false;
    }
    const struct hm_addr address = hm_tags_address(entry->service.tags, entry->service.tags_count);
    return hm_addr_is_none(&address) || hm_route_is_own(&address);
}

const struct hm_service_entry *hm_block_find_ordinary_entry(const struct hm_block_sync *sync,
                                                            uint16_t port)
{
    if (!sync->entries) {
        return nullptr;
    }
    return HM_FIND(sync->entries->items, sync->entries->count, entry,
                   entry->block.kind == HM_BLOCK_NONE && is_on_port(entry, port));
}

void hm_block_describe_taken_port(uint16_t port, const struct hm_name *service,
                                  uint16_t service_port, struct hm_buf *why)
{
    hm_buf_printf(why,
                  "port %u belongs to service %s. Choose another port, or first run `hivemind "
                  "withdraw %s %u`",
                  port, service->text, service->text, service_port);
}

/* Of two new blocks on one port, the first entry gets the port. */
static bool takes_port_from(const struct hm_service_entry *other,
                            const struct hm_service_entry *entry)
{
    const uint16_t port = entry->service.port;
    if (!other->is_superseded && other->block.target.port == port) {
        return true;
    }
    return is_on_port(other, port) &&
           !hm_name_equal_nocase(&other->service.name, &entry->service.name) &&
           (other->block.kind == HM_BLOCK_NONE || other < entry);
}

bool hm_block_check_neighbors(const struct hm_service_entry *entry,
                              const struct hm_block_sync *sync, struct hm_buf *why)
{
    const uint16_t port = entry->service.port;
    const struct hm_service_entry *other =
        HM_FIND(sync->entries->items, sync->entries->count, one, takes_port_from(one, entry));
    if (other) {
        hm_buf_printf(why, "port %u belongs to service %s in %s:%u. Choose another port", port,
                      other->service.name.text, other->node->origin.file, other->node->origin.line);
        return false;
    }
    /* The configured instances of the node may be outdated. */
    const struct hm_host_port *instance = HM_FIND(
        sync->published->items, sync->published->count, one,
        !one->is_configured && (one->port == port || one->application_port == port) &&
            !(one->port == port && hm_name_equal_nocase(&one->service, &entry->service.name)));
    if (instance) {
        hm_block_describe_taken_port(port, &instance->service, instance->port, why);
    }
    return instance == nullptr;
}

bool hm_block_check_target(const struct hm_block_definition *block,
                           const struct hm_block_sync *sync, const struct hm_nginx_install *nginx,
                           struct hm_buf *why)
{
    if (hm_addr_is_none(&block->target)) {
        return true;
    }
    if (HM_FIND(sync->entries->items, sync->entries->count, entry,
                entry->block.kind != HM_BLOCK_NONE && is_on_port(entry, block->target.port)) ||
        hm_setup_nginx_listens_on(nginx, &block->target)) {
        hm_buf_printf(why,
                      "cannot relay to %s: nginx itself listens there. Name the address of the "
                      "application",
                      HM_ADDR_TEXT(&block->target));
        return false;
    }
    return true;
}
