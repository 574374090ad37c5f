#include "modules/extensions/consul/blocking.h"

#include "core/base/hash.h"
#include "core/conf/value.h"
#include "modules/roles/http/server/request_target.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>

/* ---- indexes ---- */

static _Atomic uint64_t *index_of(struct hm_consul_indexes *indexes, const struct hm_name *service)
{
    return &indexes->services[hm_hash_name_nocase(service) % HM_CONSUL_INDEXES];
}

void hm_consul_indexes_raise(struct hm_consul_indexes *indexes, const struct hm_name *service,
                             uint64_t unix_ms)
{
    uint64_t latest = hm_max(atomic_load(&indexes->latest) + 1, unix_ms);
    if (service) {
        atomic_store(index_of(indexes, service), latest);
    }
    atomic_store(&indexes->latest, latest);
}

void hm_consul_indexes_raise_nodes(struct hm_consul_indexes *indexes, uint64_t unix_ms)
{
    hm_consul_indexes_raise(indexes, NULL, unix_ms);
    atomic_store(&indexes->nodes, atomic_load(&indexes->latest));
}

void hm_consul_indexes_raise_all(struct hm_consul_indexes *indexes, uint64_t unix_ms)
{
    hm_consul_indexes_raise_nodes(indexes, unix_ms);
    for (size_t i = 0; i < HM_CONSUL_INDEXES; i++) {
        atomic_store(&indexes->services[i], atomic_load(&indexes->latest));
    }
}

const _Atomic uint64_t *hm_consul_indexes_of(const struct hm_consul_indexes *indexes,
                                             const char *target)
{
    static const char *const of_services[] = {"/v1/health/service/", "/v1/health/checks/",
                                              "/v1/catalog/service/"};
    if (strncmp(target, "/v1", strlen("/v1")) != 0 || !strchr("/?", target[strlen("/v1")]) ||
        strncmp(target, "/v1/kv/", strlen("/v1/kv/")) == 0 ||
        strncmp(target, "/v1/session/", strlen("/v1/session/")) == 0) {
        return NULL; /* strchr also finds the terminating 0; keys have indexes of their own */
    }
    if (strncmp(target, "/v1/catalog/nodes", strlen("/v1/catalog/nodes")) == 0) {
        return &indexes->nodes;
    }
    for (size_t i = 0; i < HM_COUNT(of_services); i++) {
        size_t size = strlen(of_services[i]);
        struct hm_name name;
        if (strncmp(target, of_services[i], size) == 0 &&
            hm_name_set(&name, target + size, strcspn(target + size, "?")) &&
            !strchr(name.text, '%')) {
            return index_of((struct hm_consul_indexes *)indexes, &name);
        }
    }
    return &indexes->latest;
}

/* ---- a request ---- */

bool hm_consul_blocking_read(const char *index, const char *wait, struct hm_consul_blocking *out)
{
    char *end = NULL;
    uint64_t number = index ? strtoull(index, &end, 10) : 0;
    uint64_t wait_ms = 0;
    if ((index && (*end || !isdigit((unsigned char)*index))) ||
        (wait && !hm_duration_read(wait, false, &wait_ms))) {
        return false;
    }
    out->index = number;
    out->wait_ms =
        (uint32_t)hm_min(wait_ms ? wait_ms : HM_CONSUL_BLOCKING_MS, HM_CONSUL_BLOCKING_MS_MAX);
    return true;
}

struct hm_consul_blocking hm_consul_blocking_extract(char *target)
{
    struct hm_consul_blocking blocking = {.wait_ms = HM_CONSUL_BLOCKING_MS};
    HM_AUTO_FREE char *rest = hm_copy_text(target);
    HM_AUTO_FREE char *index = hm_http_target_cut(rest, "index");
    HM_AUTO_FREE char *wait = hm_http_target_cut(rest, "wait");
    if ((index || wait) && hm_consul_blocking_read(index, wait, &blocking)) {
        memcpy(target, rest, strlen(rest) + 1);
    }
    return blocking;
}
