#include "modules/sites/shared_ports.h"

#include "core/node/catalog/module_hosts.h"
#include "core/state/sites/declared_guards.h"
#include "core/state/sites/declared_sites.h"

#include <stdlib.h>

#define WARNINGS_MAX 16u
/* A request ends after it has examined this many instances, sites and guards. */
#define WORK_MAX 50000u

struct backend {
    struct hm_addr addr;
    const struct hm_service *service;
    /* The backend offers a path to the clients that one of these guards admits: the guards of its
     * service, and the guards that result from the sites of its names. At least one is set. */
    struct hm_bytes guards[2];
    size_t guard_count;
};

struct review {
    const struct hm_module_ctx *ctx;
    unsigned long port;       /* 0: all ports */
    struct backend *backends; /* of the current host */
    size_t backend_count;
    struct hm_guard_cache service_guards;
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

/* ---- what a backend offers ---- */

struct served_sites {
    struct review *review;
    struct hm_site_declaration *items;
    size_t count;
    bool has_service_guards; /* a name has no rules, or the backend serves all declared sites */
    struct hm_arena arena;
};

static void add_sites(struct served_sites *sites, const struct hm_service *service)
{
    unsigned required = hm_tags_required_traits(service->tags, service->tags_count);
    sites->review->work += 1 + service->vhosts_count;
    HM_EACH(service->vhosts, service->vhosts_count, vhost) {
        struct hm_name_rules rules = hm_site_rules_of(hm_module_records(sites->review->ctx),
                                                      vhost->name, &service->name, &sites->arena);
        if (required & HM_SITE_RESTRICTED &&
            hm_site_allow_is_public(hm_site_service_allow(&rules.site))) {
            rules.site.allow = hm_bytes_of_text("private"); /* --internal serves no public site */
        } else if (rules.source.size == 0) {
            sites->has_service_guards = true;
            continue;
        }
        rules.site.service = service->name;
        HM_APPEND(sites->items, sites->count) = rules.site;
    }
}

static void add_instance_sites(void *context, const struct hm_module_instance *instance)
{
    add_sites(context, hm_module_hosts_service(instance));
}

/* A service without any site has no guards, because every route and upstream can use that service.
 * The guards point into `arena` and into the review. */
static void find_guards(struct review *review, struct backend *backend, struct hm_arena *arena)
{
    const struct hm_records *records = hm_module_records(review->ctx);
    const struct hm_name *service = &backend->service->name;
    struct served_sites sites = {.review = review};
    if (backend->service->vhosts_count) {
        add_sites(&sites, backend->service);
    } else if (!hm_service_is_declared(records, service)) {
        hm_module_instances(review->ctx, service, add_instance_sites, &sites);
    }
    if (sites.has_service_guards || sites.count == 0) {
        const struct hm_range declared = hm_site_uses_of(records, service, HM_SITE_USE_SITE);
        review->work += 1 + declared.end - declared.first;
        backend->guards[backend->guard_count++] =
            hm_guard_cache_find(&review->service_guards, records, service);
    }
    if (sites.count) {
        HM_LOCAL(hm_buf, text);
        hm_guards_write(sites.items, sites.count, service, &text);
        backend->guards[backend->guard_count++] = hm_arena_copy(arena, hm_buf_view(&text));
    }
    hm_free(sites.items);
    hm_arena_fini(&sites.arena);
}

/* ---- comparing backends ---- */

struct leak {
    struct hm_bytes path;
    bool is_public;
};

static bool admits_clients(const struct backend *backend, struct hm_bytes path,
                           struct hm_bytes clients)
{
    HM_LOCAL(hm_buf, allow);
    HM_EACH(backend->guards, backend->guard_count, guards) {
        hm_guards_find_clients(*guards, path, &allow);
        if (hm_site_allow_includes(hm_buf_view(&allow), clients)) {
            return true;
        }
    }
    return false;
}

/* Searches the prefixes in `pages` for a path to which `offered` admits further clients. */
static bool find_leak_among(struct review *review, struct hm_bytes pages, struct hm_bytes offered,
                            const struct backend *restricted, struct leak *out)
{
    HM_LOCAL(hm_buf, clients);
    for (struct hm_guard page; hm_guards_next(&pages, &page); review->work++) {
        hm_guards_find_clients(offered, page.prefix, &clients);
        if (!admits_clients(restricted, page.prefix, hm_buf_view(&clients))) {
            *out = (struct leak){page.prefix, hm_site_allow_is_public(hm_buf_view(&clients))};
            return true;
        }
    }
    return false;
}

/* Returns true if `open` offers a path to clients that `restricted` refuses. */
static bool find_leak(struct review *review, const struct backend *open,
                      const struct backend *restricted, struct leak *out)
{
    HM_EACH(open->guards, open->guard_count, offered) {
        if (HM_FIND(restricted->guards, restricted->guard_count, guards,
                    guards->size == 0 || hm_bytes_equal(*guards, *offered))) {
            continue;
        }
        HM_EACH(restricted->guards, restricted->guard_count, pages) {
            if (find_leak_among(review, *pages, *offered, restricted, out)) {
                return true;
            }
        }
        if (find_leak_among(review, *offered, *offered, restricted, out)) {
            return true;
        }
    }
    return false;
}

static void review_backend(struct review *review, const struct hm_name *host,
                           const struct backend *open, const struct backend *backends, size_t count)
{
    struct leak leak = {};
    const struct backend *restricted =
        HM_FIND(backends, count, one, !is_exhausted(review) && find_leak(review, open, one, &leak));
    if (restricted) {
        review->warning_count++;
        hm_buf_printf(
            &review->warnings,
            "the %sservice %s shares %s with the restricted service %s, so its clients "
            "reach %.*s of that application without its IP allowlist or login. Unless "
            "this is intended, use another port, or run `hivemind withdraw %s %u` on %s\n",
            leak.is_public ? "public " : "", open->service->name.text, HM_ADDR_TEXT(&open->addr),
            restricted->service->name.text, HM_TEXT(leak.path), open->service->name.text,
            open->addr.port, host->text);
    }
}

/* Reviews backends with the same address and port. */
static void review_port(struct review *review, const struct hm_name *host, struct backend *backends,
                        size_t count)
{
    HM_LOCAL(hm_arena, arena);
    size_t known = 0;
    while (known < count && !is_exhausted(review)) {
        find_guards(review, &backends[known++], &arena);
    }
    HM_EACH(backends, known, backend) {
        review_backend(review, host, backend, backends, known);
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
    hm_guard_cache_fini(&review.service_guards);
}
