#include "modules/commands/services/port_suggestion.h"

#include "core/io/os/port_lookup.h"
#include "core/plugin_host/loading/settings_reader.h"
#include "core/service/tags/relay_tag.h"

#include <stdio.h>

static constexpr uint16_t suggested_port_min = 8081;

/* Returns the first entry of `services`, or nullptr. */
static const struct hm_conf_node *peek_entries(const char *file, struct hm_loader *loader,
                                               struct hm_settings *settings)
{
    HM_LOCAL(hm_settings, validated);
    HM_LOCAL(hm_buf, ignored);
    loader->ignores_configured_paths = true;
    (void)!hm_settings_read(file, loader, &validated, &ignored); /* loads the schema of role host */
    hm_settings_peek(file, loader, settings);
    const struct hm_conf_node *list = hm_conf_child(settings->root, "services");
    return list ? list->first : nullptr;
}

static bool is_target_port(const char *to, uint16_t port)
{
    struct hm_addr target;
    return to && hm_relay_target_parse(to, &target) && target.port == port;
}

static bool is_port_free(const struct hm_conf_node *entries, uint16_t port)
{
    for (const struct hm_conf_node *entry = entries; entry; entry = entry->next) {
        if (hm_conf_integer(entry, "port") == port ||
            is_target_port(hm_conf_text(entry, "to"), port)) {
            return false;
        }
    }
    struct hm_port_lookup_entry sockets[HM_HELD_PORTS_MAX];
    size_t count;
    (void)hm_port_lookup_find(port, sockets, &count);
    return !HM_FIND(sockets, count, one, one->listens);
}

static uint16_t find_free_port(const struct hm_conf_node *entries, const char *to, uint16_t first)
{
    uint16_t port = first;
    while (port < UINT16_MAX && (is_target_port(to, port) || !is_port_free(entries, port))) {
        port++;
    }
    return port;
}

uint16_t hm_suggest_block_port(const char *file, const char *to)
{
    HM_LOCAL(hm_loader, loader);
    HM_LOCAL(hm_settings, settings);
    return find_free_port(peek_entries(file, &loader, &settings), to, suggested_port_min);
}

void hm_suggest_missing_ports(const char *file)
{
    HM_LOCAL(hm_loader, loader);
    HM_LOCAL(hm_settings, settings);
    const struct hm_conf_node *entries = peek_entries(file, &loader, &settings);
    uint16_t port = suggested_port_min;
    for (const struct hm_conf_node *entry = entries; entry; entry = entry->next) {
        if (hm_conf_is_set(entry, "port") ||
            !(hm_conf_is_set(entry, "files") || hm_conf_is_set(entry, "to"))) {
            continue;
        }
        port = find_free_port(entries, nullptr, port);
        (void)fprintf(stderr,
                      "%s:%u: nginx needs a free port for this service, such as `port: %u`\n",
                      entry->origin.file, entry->origin.line, port);
        port++;
    }
}
