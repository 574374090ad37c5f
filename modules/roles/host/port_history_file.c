#include "modules/roles/host/port_history_file.h"

#include "modules/roles/host/host.h"
#include "modules/roles/host/messages.def"

static constexpr char FILE_NAME[] = "ports";

static_assert(HM_SOCKET_SET_MAX == 8 && HM_PORT_PARTNERS_MAX == 32 && HM_HOST_SERVICES_MAX == 1024,
              "the limits are those of the file's lists");

void hm_port_history_file_load(struct hm_host *host)
{
    hm_buf_set(&host->ports.saved, hm_module_load_file(host->ctx, FILE_NAME));
}

static void restore_history(struct hm_port_history *history, const struct hm_saved_port *saved,
                            bool has_booted)
{
    history->comparison = HM_PORT_COMPARISON_DONE;
    history->is_lost = saved->is_lost || (has_booted && saved->sockets_count > 0);
    history->is_displaced = saved->is_displaced;
    history->sockets.count = saved->sockets_count;
    for (uint32_t i = 0; i < saved->sockets_count; i++) {
        history->sockets.inodes[i] = saved->sockets[i].value;
    }
    history->partner_count = saved->partners_count;
    for (uint32_t i = 0; i < saved->partners_count; i++) {
        history->partners[i] = saved->partners[i].value;
    }
}

void hm_port_history_file_restore(struct hm_host *host)
{
    const struct hm_host_services *services = &host->settings.services;
    HM_LOCAL(hm_arena, arena);
    struct hm_saved_ports file;
    if (!hm_saved_ports_decode(hm_buf_view(&host->ports.saved), &arena, &file)) {
        file = (struct hm_saved_ports){};
    }
    HM_EACH(services->items, services->count, own) {
        const struct hm_name key = hm_host_service_key(*own, 0);
        const struct hm_saved_port *saved =
            HM_FIND(file.ports, file.ports_count, one,
                    one->port == (*own)->service.port && hm_name_equal_nocase(&one->key, &key));
        if (saved && (*own)->history.comparison == HM_PORT_COMPARISON_DUE) {
            restore_history(&(*own)->history, saved, file.boot != host->machine_start);
        }
    }
}

static struct hm_saved_number *copy_numbers(const uint32_t *values, uint32_t count,
                                            struct hm_arena *arena)
{
    struct hm_saved_number *numbers = hm_arena_alloc(arena, count, sizeof *numbers);
    for (uint32_t i = 0; i < count; i++) {
        numbers[i].value = values[i];
    }
    return numbers;
}

static int compare_ports(const void *left, const void *right)
{
    const struct hm_saved_port *a = left;
    const struct hm_saved_port *b = right;
    return a->port != b->port ? a->port - b->port : strcmp(a->key.text, b->key.text);
}

void hm_port_history_file_save(struct hm_host *host)
{
    const struct hm_host_services *services = &host->settings.services;
    HM_LOCAL(hm_arena, arena);
    HM_LOCAL(hm_buf, bytes);
    struct hm_saved_ports file = {
        .boot = host->machine_start,
        .ports = hm_arena_alloc(&arena, services->count, sizeof *file.ports),
    };
    HM_EACH(services->items, services->count, own) {
        const struct hm_port_history *history = &(*own)->history;
        file.ports[file.ports_count++] = (struct hm_saved_port){
            .key = hm_host_service_key(*own, 0),
            .port = (*own)->service.port,
            .is_lost = history->is_lost,
            .is_displaced = history->is_displaced,
            .sockets = copy_numbers(history->sockets.inodes, history->sockets.count, &arena),
            .sockets_count = history->sockets.count,
            .partners = copy_numbers(history->partners, history->partner_count, &arena),
            .partners_count = history->partner_count,
        };
    }
    HM_SORT(file.ports, file.ports_count, compare_ports); /* a renewal reorders the services */
    hm_saved_ports_encode(&file, &bytes);
    if (!hm_bytes_equal(hm_buf_view(&bytes), hm_buf_view(&host->ports.saved))) {
        hm_module_save_file(host->ctx, FILE_NAME, hm_buf_view(&bytes));
        hm_buf_set(&host->ports.saved, hm_buf_view(&bytes));
    }
}
