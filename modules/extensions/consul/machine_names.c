#include "modules/extensions/consul/machine_names.h"

#include "core/io/os/interface_addresses.h"

#include <hivemind/records.h>
#include <hivemind/system.h>

#include <ctype.h>
#include <netdb.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

void hm_machine_names_init(struct hm_machine_names *names)
{
    *names = (struct hm_machine_names){.zones = json_object()};
    pthread_mutex_init(&names->lock, NULL);
}

void hm_machine_names_fini(struct hm_machine_names *names)
{
    json_decref(names->zones);
    pthread_mutex_destroy(&names->lock);
}

static void add_zone(json_t *zones, struct hm_bytes zone)
{
    HM_LOCAL(hm_buf, key);
    hm_buf_append(&key, zone.data, zone.size);
    json_object_set_new(zones, hm_buf_text(&key), json_true());
}

void hm_machine_names_update(struct hm_machine_names *names, const struct hm_module_ctx *ctx,
                             const struct hm_change_note *note)
{
    bool is_zone = note->kind == HM_CHANGE_RECORD && hm_name_is(&note->scope, HM_SCOPE_ZONES);
    if (!is_zone && note->kind != HM_CHANGE_ALL) {
        return;
    }
    HM_SCOPED_LOCK(&names->lock);
    if (!is_zone) {
        const struct hm_module_record *record;
        json_object_clear(names->zones);
        for (size_t cursor = 0; (record = hm_role_next_record(ctx, HM_SCOPE_ZONES, &cursor));) {
            add_zone(names->zones, record->key);
        }
    } else if (hm_role_record(ctx, HM_SCOPE_ZONES, note->key)) {
        add_zone(names->zones, note->key);
    } else {
        HM_LOCAL(hm_buf, key);
        hm_buf_append(&key, note->key.data, note->key.size);
        json_object_del(names->zones, hm_buf_text(&key));
    }
}

/* Returns true if `suffix`, the lower-case text after a node name, is one of the domains under
 * which the cluster publishes its nodes (docs/reference/dns.md, README.md). */
static bool is_node_domain(struct hm_machine_names *names, const char *suffix)
{
    static const char *const infixes[] = {".host.", ".ns.host.", ".node."};
    HM_SCOPED_LOCK(&names->lock);
    return HM_FIND(infixes, HM_COUNT(infixes), infix,
                   strncmp(suffix, *infix, strlen(*infix)) == 0 &&
                       json_object_get(names->zones, suffix + strlen(*infix))) != NULL;
}

bool hm_machine_names_contain(struct hm_machine_names *names, const char *name)
{
    char lower[HM_DOMAIN_MAX + 1] = "";
    size_t size = strlen(name);
    if (size > 0 && name[size - 1] == '.') {
        size--;
    }
    if (size == 0 || size > HM_DOMAIN_MAX) {
        return false;
    }
    for (size_t i = 0; i < size; i++) {
        lower[i] = (char)tolower((unsigned char)name[i]);
    }
    if (strncasecmp(lower, names->node.text, names->node.size) != 0) {
        return false;
    }
    const char *suffix = lower + names->node.size;
    return *suffix == '\0' || is_node_domain(names, suffix);
}

/* Modifies `line`, a line of a hosts file. */
static bool read_alias(char *line, struct hm_bytes name, struct hm_addr *out)
{
    static const char spaces[] = " \t\r\n";
    char *rest;
    line[strcspn(line, "#")] = '\0';
    const char *address = strtok_r(line, spaces, &rest);
    for (const char *alias; address && (alias = strtok_r(NULL, spaces, &rest));) {
        struct hm_addr addr;
        bool is_match = strlen(alias) == name.size &&
                        strncasecmp(alias, (const char *)name.data, name.size) == 0;
        if (is_match && hm_addr_parse(address, 0, &addr) && hm_route_is_own(&addr)) {
            *out = addr;
            return true;
        }
    }
    return false;
}

bool hm_machine_names_find_alias(const char *name, struct hm_addr *out)
{
    FILE *file = fopen(_PATH_HOSTS, "re");
    if (!file) {
        return false;
    }
    struct hm_bytes wanted = hm_bytes_of_text(name);
    if (wanted.size > 0 && name[wanted.size - 1] == '.') {
        wanted.size--;
    }
    char *line = NULL;
    size_t capacity = 0;
    bool is_found = false;
    while (!is_found && getline(&line, &capacity, file) > 0) {
        is_found = read_alias(line, wanted, out);
    }
    free(line);
    fclose(file);
    return is_found;
}
