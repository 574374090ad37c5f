#include "modules/sites/shared_ports.h"

#include "core/node/catalog/module_hosts.h"
#include "core/state/sites/declared_sites.h"

#include <stdlib.h>

#define WARNINGS_MAX 16u
/* A request ends after it has examined this many instances and virtual hosts. */
#define WORK_MAX 50000u

struct backend {
    struct hm_addr addr;
    const struct hm_service *service;
    bool has_public_site;
    bool has_restricted_site;
};

struct review {
    const struct hm_module_ctx *ctx;
    unsigned long port;       /* 0: all ports */
    struct backend *backends; /* of the current host */
    size_t backend_count;
    struct backend *current; /* the backend whose sites are being examined */
    size_t work;
    size_t warning_count;
    struct hm_buf warnings;
};

static bool is_exhausted(const struct review *review)
{
    return review->work >= WORK_MAX || review->warning_count >= WARNINGS_MAX;
}

static void add_backend(void *context, const struct hm_module_instance *instance)
{
    struct review *review = context;
    review->work++;
    if (review->port == 0 || review->port == instance->addr->port) {
        HM_APPEND(review->backends, review->backend_count) =
            (struct backend){.addr = *instance->addr, .service = hm_module_hosts_service(instance)};
    }
}

static int compare_backends(const void *left, const void *right)
{
    const struct backend *a = left, *b = right;
    return a->addr.port != b->addr.port ? a->addr.port - b->addr.port
                                        : hm_addr_compare_ip(&a->addr, &b->addr);
}

static void add_sites(struct review *review, const struct hm_service *service)
{
    unsigned required = hm_tags_required_traits(service->tags, service->tags_count);
    review->work += 1 + service->vhosts_count;
    HM_EACH(service->vhosts, service->vhosts_count, site) {
        HM_LOCAL(hm_arena, arena);
        const struct hm_name_rules rules = hm_site_rules_of(
            hm_module_records(review->ctx), site->name, &(struct hm_name){0}, &arena);
        if (required & HM_SITE_RESTRICTED ||
            !hm_site_allow_is_public(hm_site_service_allow(&rules.site))) {
            review->current->has_restricted_site = true;
        } else {
            review->current->has_public_site = true;
        }
    }
}

static void add_instance_sites(void *context, const struct hm_module_instance *instance)
{
    add_sites(context, hm_module_hosts_service(instance));
}

static void add_declared_sites(struct review *review, const struct hm_name *service)
{
    const struct hm_records *records = hm_module_records(review->ctx);
    struct hm_range sites = hm_site_uses_of(records, service, HM_SITE_USE_SITE);
    for (size_t i = sites.first; i < sites.end; i++) {
        struct hm_domain site = {hm_site_use_name(records->items[i]->key)};
        add_sites(review, &(struct hm_service){.vhosts = &site, .vhosts_count = 1});
    }
}

static void classify_backend(struct review *review, struct backend *backend)
{
    review->current = backend;
    if (backend->service->vhosts_count) {
        add_sites(review, backend->service);
    } else if (hm_service_is_declared(hm_module_records(review->ctx), &backend->service->name)) {
        add_declared_sites(review, &backend->service->name);
    } else {
        hm_module_instances(review->ctx, &backend->service->name, add_instance_sites, review);
    }
}

/* Reviews backends with the same address and port. A service without any site counts as public,
 * because every route and upstream can use that service. */
static void review_port(struct review *review, const struct hm_name *host, struct backend *backends,
                        size_t count)
{
    size_t classified = 0;
    while (classified < count && !is_exhausted(review)) {
        classify_backend(review, &backends[classified++]);
    }
    const struct backend *restricted = HM_FIND(backends, classified, one, one->has_restricted_site);
    HM_EACH(backends, classified, other) {
        bool is_public = other->has_public_site || !other->has_restricted_site;
        if (restricted && other != restricted && is_public &&
            review->warning_count++ < WARNINGS_MAX) {
            hm_buf_printf(&review->warnings,
                          "the public service %s shares %s with the restricted service %s, so its "
                          "clients reach that application without the IP allowlist. Unless this is "
                          "intended, use another port, or run `hivemind withdraw %s %u` on %s\n",
                          other->service->name.text, HM_ADDR_TEXT(&other->addr),
                          restricted->service->name.text, other->service->name.text,
                          other->addr.port, host->text);
        }
    }
}

static void review_host(struct review *review, const struct hm_name *host)
{
    hm_module_host_instances(review->ctx, host, add_backend, review);
    struct backend *backends = review->backends;
    HM_SORT(backends, review->backend_count, compare_backends);
    for (size_t first = 0, end = 0; first < review->backend_count; first = end) {
        while (end < review->backend_count &&
               compare_backends(&backends[first], &backends[end]) == 0) {
            end++;
        }
        if (end - first > 1) {
            review_port(review, host, &backends[first], end - first);
        }
    }
    hm_free(backends);
    review->backends = NULL;
    review->backend_count = 0;
}

static void review_other_hosts(struct review *review, const struct hm_name *reviewed)
{
    const struct hm_name *host;
    size_t cursor = 0;
    while (!is_exhausted(review) && (host = hm_module_next_host(review->ctx, &cursor))) {
        if (!hm_name_equal_nocase(host, reviewed)) {
            review_host(review, host);
        }
    }
}

void hm_shared_ports_on_request(struct hm_module_ctx *ctx, const struct hm_role_request *request)
{
    struct review review = {.ctx = ctx};
    struct hm_bytes line = request->body;
    struct hm_name host, port, index;
    enum hm_status status = HM_OK;
    if (!hm_text_name(&line, &host) || !hm_text_name(&line, &port) ||
        !hm_text_name(&line, &index)) {
        status = HM_BAD_ARGUMENT;
    } else if (hm_module_index(ctx) < strtoull(index.text, NULL, 10)) {
        status = HM_BUSY;
    } else {
        review.port = strtoul(port.text, NULL, 10);
        review_host(&review, &host);
        if (review.port == 0) {
            review_other_hosts(&review, &host);
        }
    }
    /* `announce` takes any reply for a single port as a finding. */
    if (is_exhausted(&review) && (review.port == 0 || review.warning_count > 0)) {
        hm_buf_append_text(&review.warnings,
                           "not all hosts were searched for ports that public and restricted "
                           "services share. To search a host, run `hivemind doctor` there\n");
    }
    hm_module_reply(ctx, request->token,
                    &(struct hm_reply){.status = status, .body = hm_buf_view(&review.warnings)});
    hm_buf_fini(&review.warnings);
}
