/* Drain state. A service stays drained until `undrain`, even across node restarts, so that a
 * machine under maintenance does not return to service automatically. A drain by name outlasts the
 * drain of the machine, because that instance may be faulty. */
#include "core/service/instance_key.h"
#include "modules/roles/host/host.h"

#include <stdlib.h>
#include <unistd.h>

/* The exceptions in this file are the exemptions if the machine is drained, and otherwise the
 * drains by name. */
#define DRAINED_FILE "drained"
/* The drains by name, as the exceptions of a message node_drained. The file is read only if the
 * machine is drained. Release 2.1 ignores the file. */
#define NAMED_DRAINS_FILE "drained-by-name"

/* ---- sets ---- */

static struct hm_drained_service entry_of(const struct hm_host_service *own)
{
    return (struct hm_drained_service){hm_host_service_key(own, 0), own->service.port};
}

static bool is_same_entry(struct hm_drained_service a, struct hm_drained_service b)
{
    return a.port == b.port && hm_name_equal_nocase(&a.name, &b.name);
}

static struct hm_drained_service *find_entry(const struct hm_drain_set *set,
                                             struct hm_drained_service wanted)
{
    return HM_FIND(set->items, set->count, each, is_same_entry(*each, wanted));
}

/* Adds or removes an instance. Returns true if the set has changed. */
static bool update_set(struct hm_drain_set *set, struct hm_drained_service wanted, bool is_member)
{
    const struct hm_drained_service *entry = find_entry(set, wanted);
    if ((entry != nullptr) == is_member) {
        return false;
    }
    if (entry) {
        size_t index = (size_t)(entry - set->items);
        HM_REMOVE(set->items, set->count, index, 1);
        return true;
    }
    if (set->count == HM_HOST_SERVICES_MAX) {
        HM_REMOVE(set->items, set->count, 0, 1);
    }
    HM_APPEND(set->items, set->count) = wanted;
    return true;
}

/* Removes the ports that a service no longer uses. Returns true if the set has changed. */
static bool remove_unused(struct hm_drain_set *set, const struct hm_host_services *services,
                          const struct hm_name *name)
{
    const uint32_t old_count = set->count;
    for (size_t i = set->count; i-- > 0;) {
        const struct hm_service like = {.name = *name, .port = set->items[i].port};
        if (hm_name_equal_nocase(name, &set->items[i].name) &&
            !hm_host_services_find(services, &like)) {
            HM_REMOVE(set->items, set->count, i, 1);
        }
    }
    return set->count != old_count;
}

/* ---- files ---- */

bool hm_host_is_machine_shutting_down(void)
{
    const char *directory = getenv("RUNTIME_DIRECTORY");
    char path[200];
    snprintf(path, sizeof path, "%s/machine-ends", directory ? directory : "");
    return directory && access(path, F_OK) == 0;
}

static void save_file(struct hm_host *host, const char *file, bool all,
                      const struct hm_drain_set *set)
{
    HM_LOCAL(hm_buf, bytes);
    hm_message_encode(&bytes, &HM_MSG(node_drained, .all = all, .exceptions = set->items,
                                      .exceptions_count = set->count));
    hm_module_save_file(host->ctx, file, hm_buf_view(&bytes));
}

/* Persists the drain state, except during a shutdown: that drain must end with the reboot. */
static void persist_drains(struct hm_host *host)
{
    if (hm_host_is_machine_shutting_down()) {
        return;
    }
    save_file(host, NAMED_DRAINS_FILE, false, &host->named_drains);
    save_file(host, DRAINED_FILE, host->drain_all,
              host->drain_all ? &host->exemptions : &host->named_drains);
}

/* Returns an empty message if the file is missing or corrupt. */
static struct hm_node_drained load_file(const struct hm_host *host, const char *file,
                                        struct hm_arena *arena)
{
    struct hm_message message;
    if (hm_message_decode_only(hm_module_load_file(host->ctx, file), HM_MSG_node_drained, arena,
                               &message) != HM_OK) {
        return (struct hm_node_drained){};
    }
    return message.node_drained;
}

static void copy_exceptions(const struct hm_node_drained *saved, struct hm_drain_set *out)
{
    HM_EACH(saved->exceptions, saved->exceptions_count, exception) {
        HM_APPEND(out->items, out->count) = *exception;
    }
}

void hm_host_load_drains(struct hm_host *host)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_node_drained saved = load_file(host, DRAINED_FILE, &arena);
    host->drain_all = saved.all;
    if (host->drain_all) {
        copy_exceptions(&saved, &host->exemptions);
        saved = load_file(host, NAMED_DRAINS_FILE, &arena);
    }
    copy_exceptions(&saved, &host->named_drains);
}

/* ---- drains ---- */

bool hm_host_is_drained_by_name(const struct hm_host *host, const struct hm_host_service *own)
{
    return find_entry(&host->named_drains, entry_of(own)) &&
           !find_entry(&host->exemptions, entry_of(own));
}

bool hm_host_is_drained(const struct hm_host *host, const struct hm_host_service *own)
{
    return (host->drain_all || find_entry(&host->named_drains, entry_of(own))) &&
           !find_entry(&host->exemptions, entry_of(own));
}

void hm_host_drain_all(struct hm_host *host, enum hm_instance_change what, bool keeps)
{
    host->drain_all = what == HM_DRAIN;
    host->exemptions.count = 0;
    if (what == HM_UNDRAIN_ALL) {
        host->named_drains.count = 0;
    }
    if (keeps) {
        persist_drains(host);
    }
}

static void update_sets(struct hm_host *host, struct hm_drained_service entry, bool is_drained,
                        bool is_exempt)
{
    bool has_changed = update_set(&host->named_drains, entry, is_drained);
    has_changed |= update_set(&host->exemptions, entry, is_exempt);
    if (has_changed) {
        persist_drains(host);
    }
}

void hm_host_set_drained(struct hm_host *host, const struct hm_host_service *own, bool draining)
{
    update_sets(host, entry_of(own), draining, !draining && host->drain_all);
}

void hm_host_forget_drain(struct hm_host *host, const struct hm_host_service *own)
{
    update_sets(host, entry_of(own), false, false);
}

void hm_host_forget_unused_drains(struct hm_host *host, const struct hm_name *name)
{
    bool has_changed = remove_unused(&host->named_drains, &host->settings.services, name);
    has_changed |= remove_unused(&host->exemptions, &host->settings.services, name);
    if (has_changed) {
        persist_drains(host);
    }
}

/* ---- drains whose instance is absent ---- */

bool hm_host_is_absent_drain(const struct hm_host *host, const struct hm_drained_service *drain)
{
    const struct hm_host_services *services = &host->settings.services;
    return !HM_FIND(services->items, services->count, own,
                    (*own)->service.port == drain->port && is_same_entry(entry_of(*own), *drain));
}

static bool selects_drain(const struct hm_host *host, const struct hm_change_instance *selector,
                          const struct hm_drained_service *drain)
{
    if (selector->port && selector->port != drain->port) {
        return false;
    }
    const struct hm_name key = hm_instance_key(&selector->service, &selector->address, 0);
    const struct hm_addr own = hm_host_addr(host, &(struct hm_service){.port = drain->port});
    return hm_name_equal_nocase(&drain->name, &key) ||
           (hm_name_equal_nocase(&drain->name, &selector->service) &&
            hm_addr_same_ip(&selector->address, &own));
}

bool hm_host_end_absent_drains(struct hm_host *host, const struct hm_change_instance *selector)
{
    bool has_ended = false;
    for (size_t i = host->named_drains.count; i-- > 0;) {
        const struct hm_drained_service drain = host->named_drains.items[i];
        if (selects_drain(host, selector, &drain) && hm_host_is_absent_drain(host, &drain)) {
            update_sets(host, drain, false, selector->what == HM_UNDRAIN && host->drain_all);
            has_ended = true;
        }
    }
    return has_ended;
}
