/* Fuzzes the committed settings of a zone. Accepted settings must re-encode to the same bytes, and
 * must produce a working zone next to a second zone with the same settings. Also fuzzes committed
 * static records, which must stay valid after re-encoding. */
#include "core/base/assert.h"
#include "dns_processor/records/static_records.h"
#include "dns_processor/settings/zone_settings.h"

#include <string.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static bool see_nothing(void *context, const struct hm_name *name, struct hm_dns_targets *out)
{
    (void)context;
    (void)name;
    (void)out;
    return false;
}

static bool see_no_vhost(void *context, const char *name, struct hm_name *service,
                         struct hm_dns_targets *out)
{
    (void)context;
    (void)name;
    (void)service;
    (void)out;
    return false;
}

/* Passes the name servers to the builder as a node does, with fully qualified names. */
static void put_nameservers(struct hm_dns_build *build, const struct hm_zone_settings *settings,
                            struct hm_arena *arena)
{
    struct hm_buf error = {0};
    struct hm_dns_nameserver *list =
        hm_arena_alloc(arena, settings->nameservers_count, sizeof *list);
    for (uint32_t i = 0; i < settings->nameservers_count; i++) {
        const struct hm_zone_nameserver *from = &settings->nameservers[i];
        char *name = hm_arena_alloc(arena, from->name.size + 2, 1);
        struct hm_addr *addresses = hm_arena_alloc(arena, from->addresses_count, sizeof *addresses);
        memcpy(name, from->name.data, from->name.size);
        name[from->name.size] = '.';
        for (uint32_t j = 0; j < from->addresses_count; j++) {
            addresses[j] = from->addresses[j];
        }
        list[i] = (struct hm_dns_nameserver){name, addresses, from->addresses_count};
    }
    (void)hm_dns_build_nameservers(build, 0, list, settings->nameservers_count, &error);
    hm_dns_build_serial(build, 1);
    hm_buf_fini(&error);
}

static void build_zone(const struct hm_dns_zone_settings *record, struct hm_arena *arena)
{
    struct hm_dns_zone_config zones[2] = {hm_dns_zone_settings_for_builder(record),
                                          hm_dns_zone_settings_for_builder(record)};
    struct hm_dns_view view = {NULL, see_nothing, see_nothing, see_no_vhost};
    struct hm_dns_duplicate_zone twice;
    zones[1].name = "b.internal";
    HM_ASSERT((hm_dns_find_duplicate_zones(zones, 2, &twice, 1) == 0) ==
              (zones[0].settings.reverse_count == 0));
    struct hm_dns_map *map = hm_dns_map_new();
    if (hm_dns_find_duplicate_zones(zones, 1, &twice, 1) == 0) {
        struct hm_dns_writer *writer = hm_dns_writer_new();
        struct hm_dns_build *build = hm_dns_build_new(map, writer, &view, zones, 1);
        put_nameservers(build, &record->settings, arena);
        hm_dns_build_free(build);
        hm_dns_writer_free(writer);
    }
    urcu_qsbr_thread_online();
    hm_dns_map_free(map);
    urcu_qsbr_thread_offline();
}

static void read_own(struct hm_bytes bytes)
{
    struct hm_arena arena = {0};
    struct hm_buf again = {0};
    struct hm_dns_static_records own;
    if (hm_dns_static_read(bytes, &arena, &own)) {
        HM_ASSERT(hm_dns_static_has(bytes, own.sets[own.count - 1].type));
        hm_dns_static_write(&own, &again);
        HM_ASSERT(again.size == bytes.size &&
                  hm_dns_static_read(hm_buf_view(&again), &arena, &own));
    }
    hm_buf_fini(&again);
    hm_arena_fini(&arena);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    read_own((struct hm_bytes){data, size});
    struct hm_arena arena = {0};
    struct hm_dns_zone_settings record;
    struct hm_buf again = {0};
    struct hm_buf text = {0};
    hm_dns_thread_enter();
    if (hm_dns_zone_settings_decode("a.internal", (struct hm_bytes){data, size}, &arena, &record) ==
        HM_OK) {
        struct hm_dns_zone_settings other = {.name = "a.internal"};
        hm_zone_settings_write(&record.settings, &again);
        HM_ASSERT(again.size == size && memcmp(again.data, data, size) == 0);
        hm_dns_zone_settings_print_diff(&record, &other, &text);
        build_zone(&record, &arena);
    }
    hm_dns_thread_leave();
    hm_buf_fini(&text);
    hm_buf_fini(&again);
    hm_arena_fini(&arena);
    return 0;
}
