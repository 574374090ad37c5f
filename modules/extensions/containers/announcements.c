/* Container services. The hivemind-containers unit reads the labels of an engine's containers
 * and always sends the complete list, so a missed event leaves nothing stale. These services are
 * announced and persisted like any other. The first check of each is a TTL check whose id names
 * the container ("container shop-1"), followed by the engine's socket unless it is the system
 * engine. */
#include "core/base/release.h"
#include "modules/extensions/containers/messages.def"
#include "modules/roles/host/extension.h"

#include <stdio.h>
#include <string.h>

/* Maximum size of `problems`; beyond it, the entries of other engines are rebuilt. */
#define PROBLEMS_BYTES_MAX (1u << 20)

struct state {
    struct hm_buf problems; /* one line each: engine, container, reason; or the list's hash */
};

/* The host, and the functions that change it. */
struct target {
    struct hm_host *host;
    const struct hm_host_functions *functions;
};

/* Returns the address at which other machines reach the service, with port 0 if there is none. */
static struct hm_addr find_addr(const struct target *target,
                                const struct hm_container_service *item)
{
    struct hm_addr own = target->functions->addr(target->host, &item->service);
    const struct hm_address *found =
        HM_FIND(item->published, item->published_count, at,
                hm_addr_same_ip(&at->addr, &own) ||
                    (hm_addr_is_wildcard(&at->addr) && at->addr.family == own.family));
    own.port = found ? found->addr.port : 0;
    return own;
}

static bool is_same_instance(const struct target *target, const struct hm_host_service *own,
                             const struct hm_container_service *item)
{
    struct hm_addr addr = target->functions->addr(target->host, &own->service);
    struct hm_addr at = find_addr(target, item);
    return hm_name_equal_nocase(&item->service.name, &own->service.name) &&
           hm_addr_equal(&at, &addr);
}

/* Returns true if the service was in this engine's previous list but not in `all`. Another
 * container may have taken its port. Returns false while the engine does not respond about the
 * container. */
static bool is_gone(const struct target *target, const struct hm_host_service *own,
                    const struct hm_containers *all)
{
    const char *id = hm_host_container(own);
    struct hm_bytes engine = hm_bytes_of_text(id ? id + strlen(HM_CHECK_MANAGED) : "");
    struct hm_bytes name = hm_text_word(&engine);
    engine = hm_text_word(&engine);
    if (!id || hm_host_is_crash_remnant(own) || !hm_bytes_equal(all->engine, engine)) {
        return false;
    }
    return !HM_FIND(all->services, all->services_count, item,
                    hm_bytes_equal(item->container, name) &&
                        (is_same_instance(target, own, item) ||
                         (item->service.name.size == 0 && item->service.draining)));
}

/* Announces a container's service, or returns false. `why` receives the error, or a warning
 * about an omitted site, followed by a semicolon and the remedy. */
static bool announce_service(const struct target *target, const struct hm_container_service *item,
                             bool is_privileged, struct hm_buf *why)
{
    struct hm_service service = item->service;
    enum hm_status status;
    char text[256];
    service.port = find_addr(target, item).port;
    bool has_crashed = service.health == HM_CONTAINER_HEALTH_CRASHED;
    if (has_crashed) {
        service.health = HM_HEALTH_CLOSED;
    }
    snprintf(text, sizeof text, "%.*s", HM_TEXT(item->why));
    if (service.name.size == 0 || service.port == 0) {
        hm_buf_append_text(why, service.name.size == 0
                                    ? text
                                    : "its port is not published on an address that other machines "
                                      "can reach; use ports: [\"NODE_IP::80\"]");
        return false;
    }
    /* The previous container is gone, so one disallowed site must not take down the others. If
     * no site remains, reject the service, which would otherwise receive traffic for all sites. */
    struct hm_domain allowed[HM_VHOSTS_MAX];
    HM_LOCAL(hm_buf, outside);
    uint32_t count = 0;
    HM_EACH(service.vhosts, service.vhosts_count, vhost) {
        HM_LOCAL(hm_buf, later);
        if (!hm_name_is_vhost(vhost->name) || /* rejected below, with the name quoted */
            !hm_module_vhost_is_denied(target->host->ctx, vhost->name,
                                       outside.size ? &later : &outside)) {
            allowed[count++] = *vhost;
        }
    }
    if (count) {
        service.vhosts = allowed;
        service.vhosts_count = count;
    }
    struct hm_host_service *own =
        target->functions->announce(target->host, &service, is_privileged, &status, why);
    if (own) {
        hm_buf_append(why, outside.data, outside.size);
        own->service.draining = own->service.draining || item->service.draining;
        target->functions->report_health(own, service.health, text);
        if (!has_crashed) {
            own->crash = HM_CRASH_NONE;
        } else if (own->crash == HM_CRASH_NONE) {
            own->crash = HM_CRASH_OPEN;
        }
        snprintf(own->exit_report, sizeof own->exit_report, "%.*s",
                 (int)sizeof own->exit_report - 1, has_crashed ? text : "");
    }
    return own;
}

/* Copies the problems of other engines from `before`. */
static void copy_other_engines(struct state *state, struct hm_bytes before, struct hm_bytes engine)
{
    struct hm_bytes line;
    bool fits = before.size <= PROBLEMS_BYTES_MAX;
    while (fits && hm_text_line(&before, &line)) {
        struct hm_bytes words = line;
        if (!hm_bytes_equal(hm_text_word(&words), engine)) {
            hm_buf_append(&state->problems, line.data, line.size + 1);
        }
    }
}

/* Replaces the services of one container engine. If the list is unchanged, retries only the
 * rejected services. `list` is the encoding of `all`. Returns true if anything changed. */
static bool replace_services(const struct target *target, const struct hm_containers *all,
                             struct hm_bytes list, bool is_privileged)
{
    struct state *state = target->host->extension_state;
    struct hm_host_services *services = &target->host->settings.services;
    struct hm_bytes engine = all->engine.size ? all->engine : hm_bytes_of_text("-");
    HM_LOCAL(hm_buf, before);
    char text[512];
    before = state->problems;
    state->problems = (struct hm_buf){0};
    copy_other_engines(state, hm_buf_view(&before), engine);
    snprintf(text, sizeof text, "%.*s = %016llx\n", HM_TEXT(engine),
             (unsigned long long)hm_hash(0, list));
    hm_buf_append_text(&state->problems, text);
    bool is_new = !strstr(hm_buf_text(&before), text);
    bool changed = is_new;
    for (size_t i = services->count; i-- > 0;) {
        struct hm_host_service *own = services->items[i];
        if (is_gone(target, own, all)) {
            target->functions->remove(target->host, own);
            changed = true;
        }
    }
    HM_EACH(all->services, all->services_count, item) {
        HM_LOCAL(hm_buf, why);
        snprintf(text, sizeof text, "%.*s %.*s ", HM_TEXT(engine), HM_TEXT(item->container));
        if (!is_new && !strstr(hm_buf_text(&before), text)) {
            /* The service was announced before, and may have been withdrawn or changed since. */
            continue;
        }
        bool is_announced = announce_service(target, item, is_privileged, &why);
        changed = changed || is_announced;
        if (!is_announced || why.size) {
            hm_buf_printf(&state->problems, "%s%s%s\n", text, hm_buf_text(&why),
                          strstr(hm_buf_text(&why), "; ") ? "" : "; change the container's label");
        }
    }
    HM_EACH(all->services, all->services_count, item) {
        if (item->is_dynamic_port) {
            target->functions->forget_unused_drains(target->host, &item->service.name);
        }
    }
    return changed;
}

static enum hm_status on_request(struct hm_host *host, const struct hm_host_functions *functions,
                                 struct hm_bytes body, bool is_privileged, bool *changed)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_containers all;
    if (!hm_containers_decode(body, &arena, &all)) {
        return HM_BAD_BYTES;
    }
    *changed = replace_services(&(struct target){host, functions}, &all, body, is_privileged);
    return HM_OK;
}

/* Adds a status field for each container that cannot be announced. */
static void on_status(struct hm_host *host)
{
    const struct state *state = host->extension_state;
    struct hm_bytes rest = hm_buf_view(&state->problems);
    struct hm_bytes line;
    while (hm_text_line(&rest, &line)) {
        char key[300];
        (void)hm_text_word(&line);
        struct hm_bytes name = hm_text_word(&line);
        const char *why = (const char *)line.data + 1;
        const char *fix = memmem(line.data, line.size, "; ", 2);
        snprintf(key, sizeof key, "failing " HM_CHECK_MANAGED "%.*s", HM_TEXT(name));
        if (fix) { /* formatted as a shell comment: doctor shows it as a command, and it may come
                      from an image */
            hm_module_status_field(host->ctx, key, "%.*s; # %.*s", (int)(fix - why), why,
                                   (int)((const char *)line.data + line.size - fix - 2), fix + 2);
        }
    }
}

static void on_reload(struct hm_host *host)
{
    struct state *state = host->extension_state;
    hm_buf_clear(&state->problems); /* retry the next list in full */
}

static void on_fini(struct hm_host *host)
{
    struct state *state = host->extension_state;
    hm_buf_fini(&state->problems);
}

extern const struct hm_host_extension hm_containers_host_extension;

const struct hm_host_extension hm_containers_host_extension = {
    .release = HM_VERSION,
    .state_size = sizeof(struct state),
    .request = on_request,
    .reload = on_reload,
    .status = on_status,
    .fini = on_fini,
};
