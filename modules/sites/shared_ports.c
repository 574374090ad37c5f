#include "modules/sites/shared_ports.h"

#include "core/node/catalog/module_hosts.h"
#include "core/service/tags/files_tag.h"
#include "core/service/tags/relay_tag.h"
#include "core/state/sites/declared_guards.h"
#include "core/state/sites/declared_sites.h"

#include <stdlib.h>

#define WARNINGS_MAX 16u
/* A request ends after it has examined this many instances, sites and guards. */
#define WORK_MAX 50000u

struct backend {
    struct hm_application application;
    const struct hm_service *service;
    /* The path of the backend's directory within the other compared backend, or empty. */
    struct hm_bytes root;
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
    struct hm_arena paths;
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
    const struct hm_service *service = hm_module_hosts_service(instance);
    const struct hm_application application =
        hm_tags_application(service->tags, service->tags_count, instance->addr);
    if (review->port == 0 || review->port == application.listener.port) {
        HM_APPEND(review->backends, review->backend_count) =
            (struct backend){.application = application, .service = service};
    }
}

static int compare_backends(const void *left, const void *right)
{
    const struct hm_application *a = &((const struct backend *)left)->application;
    const struct hm_application *b = &((const struct backend *)right)->application;
    return a->listener.port != b->listener.port ? a->listener.port - b->listener.port
                                                : hm_addr_compare_ip(&a->announced, &b->announced);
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
    struct hm_bytes path; /* in the backend without a `root` */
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

/* Converts a path of the outer backend. Returns false if `backend` does not serve that path. */
static bool find_own_path(const struct backend *backend, struct hm_bytes path, struct hm_bytes *out)
{
    const size_t size = backend->root.size;
    if (size == 0) {
        *out = path;
        return true;
    }
    if (!hm_bytes_has_prefix(path, backend->root) || (path.size > size && path.data[size] != '/')) {
        return false;
    }
    *out = path.size > size ? (struct hm_bytes){path.data + size, path.size - size}
                            : hm_bytes_of_text("/");
    return true;
}

/* The guards `offered` of the backend `open`, and the backend with which they are compared. */
struct comparison {
    const struct backend *open;
    struct hm_bytes offered;
    const struct backend *restricted;
};

/* Returns true if the offer admits further clients to `page`, a path of `owner`. */
static bool find_leak_at(struct review *review, const struct comparison *pair,
                         const struct backend *owner, struct hm_bytes page, struct leak *out)
{
    HM_LOCAL(hm_buf, path);
    HM_LOCAL(hm_buf, clients);
    struct hm_bytes open_path;
    struct hm_bytes restricted_path;
    review->work++;
    hm_buf_set(&path, owner->root);
    if (path.size == 0 || !hm_text_is(page, "/")) {
        hm_buf_append(&path, page.data, page.size);
    }
    if (!find_own_path(pair->open, hm_buf_view(&path), &open_path) ||
        !find_own_path(pair->restricted, hm_buf_view(&path), &restricted_path)) {
        return false;
    }
    hm_guards_find_clients(pair->offered, open_path, &clients);
    if (admits_clients(pair->restricted, restricted_path, hm_buf_view(&clients))) {
        return false;
    }
    *out = (struct leak){hm_arena_copy(&review->paths, hm_buf_view(&path)),
                         hm_site_allow_is_public(hm_buf_view(&clients))};
    return true;
}

/* Searches the prefixes in `pages`, which are guards of `owner`, and the owner's directory. */
static bool find_leak_among(struct review *review, const struct comparison *pair,
                            const struct backend *owner, struct hm_bytes pages, struct leak *out)
{
    for (struct hm_guard page; hm_guards_next(&pages, &page);) {
        if (find_leak_at(review, pair, owner, page.prefix, out)) {
            return true;
        }
    }
    return owner->root.size && find_leak_at(review, pair, owner, hm_bytes_of_text("/"), out);
}

/* Returns true if `open` offers a path to clients that `restricted` refuses. The instances of one
 * service are meant to have the same pages. */
static bool find_leak(struct review *review, const struct backend *open,
                      const struct backend *restricted, struct leak *out)
{
    const bool has_same_paths = hm_bytes_equal(open->root, restricted->root);
    if (has_same_paths && hm_name_equal_nocase(&open->service->name, &restricted->service->name)) {
        return false;
    }
    HM_EACH(open->guards, open->guard_count, offered) {
        const struct comparison pair = {open, *offered, restricted};
        if (HM_FIND(restricted->guards, restricted->guard_count, guards,
                    guards->size == 0 || (has_same_paths && hm_bytes_equal(*guards, *offered)))) {
            continue;
        }
        HM_EACH(restricted->guards, restricted->guard_count, pages) {
            if (find_leak_among(review, &pair, restricted, *pages, out)) {
                return true;
            }
        }
        if (find_leak_among(review, &pair, open, *offered, out)) {
            return true;
        }
    }
    return false;
}

static void review_backend(struct review *review, const struct hm_name *host,
                           const struct backend *open, const struct backend *backends, size_t count)
{
    struct leak leak = {};
    const struct backend *restricted = HM_FIND(
        backends, count, one,
        !is_exhausted(review) && hm_application_is_shared(&open->application, &one->application) &&
            find_leak(review, open, one, &leak));
    if (restricted) {
        review->warning_count++;
        hm_buf_printf(
            &review->warnings,
            "the %sservice %s shares %s with the restricted service %s, so its clients "
            "reach %.*s of that application without its IP allowlist or login. Unless "
            "this is intended, use another port, or run `hivemind withdraw %s %u` on %s\n",
            leak.is_public ? "public " : "", open->service->name.text,
            HM_ADDR_TEXT(&open->application.listener), restricted->service->name.text,
            HM_TEXT(leak.path), open->service->name.text, open->service->port, host->text);
    }
}

/* Reviews backends with the same address, whose applications have the same port. */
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

static void finish_review(struct hm_module_ctx *ctx, const struct hm_role_request *request,
                          enum hm_status status, struct review *review)
{
    hm_module_reply(ctx, request->token,
                    &(struct hm_reply){.status = status, .body = hm_buf_view(&review->warnings)});
    hm_buf_fini(&review->warnings);
    hm_guard_cache_fini(&review->service_guards);
    hm_arena_fini(&review->paths);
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
    finish_review(ctx, request, status, &review);
}

/* ---- directories ---- */

static struct backend *find_directory(const struct review *review, const struct hm_name *port)
{
    return HM_FIND(review->backends, review->backend_count, one,
                   one->service->port == strtoul(port->text, nullptr, 10) &&
                       hm_tags_have_files(one->service->tags, one->service->tags_count));
}

static void review_directory(struct review *review, const struct hm_name *host,
                             const struct backend *open, const struct backend *restricted)
{
    struct leak leak = {};
    if (!find_leak(review, open, restricted, &leak)) {
        return;
    }
    struct hm_bytes path = {};
    (void)find_own_path(open, leak.path, &path);
    review->warning_count++;
    hm_buf_printf(&review->warnings,
                  "the %sservice %s shares files with the restricted service %s, so its clients "
                  "read them at %.*s without that IP allowlist or login. Unless this is intended, "
                  "use another directory, or run `hivemind withdraw %s %u` on %s\n",
                  leak.is_public ? "public " : "", open->service->name.text,
                  restricted->service->name.text, HM_TEXT(path), open->service->name.text,
                  open->service->port, host->text);
}

/* `line` is "OUTER INNER PATH". */
static void review_overlap(struct review *review, const struct hm_name *host, struct hm_bytes line)
{
    struct hm_name outer_port;
    struct hm_name inner_port;
    review->work += 1 + review->backend_count;
    if (!hm_text_name(&line, &outer_port) || !hm_text_name(&line, &inner_port)) {
        return;
    }
    const struct backend *found_outer = find_directory(review, &outer_port);
    const struct backend *found_inner = find_directory(review, &inner_port);
    if (!found_outer || !found_inner) {
        return;
    }
    HM_LOCAL(hm_arena, arena);
    struct backend outer = *found_outer;
    struct backend inner = *found_inner;
    if (line.size) { /* the path follows one blank, and may contain blanks */
        inner.root = (struct hm_bytes){line.data + 1, line.size - 1};
    }
    find_guards(review, &outer, &arena);
    find_guards(review, &inner, &arena);
    review_directory(review, host, &inner, &outer);
    review_directory(review, host, &outer, &inner);
}

void hm_shared_directories_on_request(struct hm_module_ctx *ctx,
                                      const struct hm_role_request *request)
{
    struct review review = {.ctx = ctx};
    struct hm_bytes rest = request->body;
    struct hm_bytes line;
    struct hm_name host;
    struct hm_name index;
    enum hm_status status = HM_OK;
    if (!hm_text_line(&rest, &line) || !hm_text_name(&line, &host) ||
        !hm_text_name(&line, &index)) {
        status = HM_BAD_ARGUMENT;
    } else if (hm_module_index(ctx) < strtoull(index.text, nullptr, 10)) {
        status = HM_BUSY;
    } else {
        hm_module_host_instances(ctx, &host, add_backend, &review);
        while (!is_exhausted(&review) && hm_text_line(&rest, &line)) {
            review_overlap(&review, &host, line);
        }
        hm_free(review.backends);
    }
    finish_review(ctx, request, status, &review);
}
