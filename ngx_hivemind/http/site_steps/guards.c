#include "ngx_hivemind/http/site_steps/guards.h"

#include "ngx_hivemind/common/site_lookup.h"
#include "ngx_hivemind/http/request/cache_bypass.h"
#include "ngx_hivemind/http/request/notices.h"
#include "ngx_hivemind/http/request/outcome.h"
#include "ngx_hivemind/http/request/sent_path.h"
#include "ngx_hivemind/http/site_steps/allowlist.h"
#include "ngx_hivemind/http/site_steps/shared_caches.h"
#include "ngx_hivemind/process/shared_memory.h"
#include "ngx_hivemind/routing/guard_lookup.h"

/* This worker's cached lookup. */
static struct hm_guard_lookup lookup;

static bool is_exempt(ngx_http_request_t *r)
{
    static ngx_str_t name = ngx_string(NGX_HTTP_HIVEMIND_GUARDS_VARIABLE);
    const ngx_http_variable_value_t *value =
        ngx_http_get_variable(r, &name, ngx_hash_key(name.data, name.len));
    return value && !value->not_found &&
           hm_text_is((struct hm_bytes){value->data, value->len}, "off");
}

/* ---- paths ---- */

/* The paths that the backend may receive. `other` is empty if there is only one. */
struct paths {
    struct hm_bytes first;
    struct hm_bytes other;
};

static struct paths list_request_paths(const ngx_http_request_t *r, bool includes_original)
{
    struct paths paths = {ngx_http_hivemind_get_path(r), ngx_http_hivemind_get_original_path(r)};
    if (!includes_original || hm_bytes_equal(paths.first, paths.other)) {
        paths.other.size = 0;
    }
    return paths;
}

static struct paths list_sent_paths(const ngx_http_request_t *r)
{
    if (ngx_http_hivemind_breaks_request_line(r)) {
        /* The request can reach any page, like a dot segment, which must pass all guards. */
        return (struct paths){.first = hm_bytes_of_text("/..")};
    }
    const struct hm_bytes sent = ngx_http_hivemind_get_sent_path(r);
    return sent.size ? (struct paths){.first = sent} : list_request_paths(r, true);
}

static struct paths list_target_paths(const ngx_http_request_t *r, struct hm_bytes file)
{
    return file.size ? (struct paths){.first = file} : list_sent_paths(r);
}

/* Returns the text with each %XX decoded once, or an empty text if memory is exhausted. */
static struct hm_bytes decode_path(ngx_pool_t *pool, struct hm_bytes path)
{
    u_char *start = ngx_pnalloc(pool, path.size + 1);
    u_char *end = start, *source = (u_char *)path.data;
    if (start == nullptr) {
        return (struct hm_bytes){};
    }
    ngx_unescape_uri(&end, &source, path.size, 0);
    return (struct hm_bytes){start, (size_t)(end - start)};
}

static bool routes_path(const struct hm_site_declaration *site, struct hm_bytes path,
                        const struct hm_name *service, struct hm_bytes page)
{
    const struct hm_name *selected = hm_site_service_of(site, hm_site_find_route(site, path));
    return page.size && hm_name_equal_nocase(selected, service) &&
           (hm_bytes_equal(page, path) || hm_bytes_equal(page, hm_site_backend_path(site, path)));
}

/* Returns the site of the request's host if its declaration routes the request to `service`, and to
 * the page that the upstream sends. Otherwise returns NULL. */
static const struct hm_site *find_routing_site(ngx_http_request_t *r, const struct hm_name *service)
{
    const struct hm_site *site = ngx_hivemind_find_site(r->headers_in.server);
    if (site->status != HM_OK || site->marks & HM_ROUTE_UNDECLARED) {
        return nullptr;
    }
    const struct hm_site_declaration *rules = &site->declaration;
    const struct hm_bytes path = ngx_http_hivemind_get_path(r);
    const struct hm_bytes sent =
        r->upstream->uri.len ? decode_path(r->pool, list_sent_paths(r).first) : path;
    if (routes_path(rules, path, service, sent)) {
        return site;
    }
    const struct hm_bytes original = decode_path(r->pool, ngx_http_hivemind_get_original_path(r));
    bool is_routed =
        ngx_http_hivemind_keeps_original_path(r) && routes_path(rules, original, service, sent);
    return is_routed ? site : nullptr;
}

/* ---- clients ---- */

enum verdict { VERDICT_PUBLIC, VERDICT_ADMITTED, VERDICT_REFUSED };

static enum verdict judge_path(ngx_http_request_t *r, struct hm_bytes guards, struct hm_bytes text)
{
    uint8_t *buffer = ngx_pnalloc(r->pool, text.size + 1);
    if (buffer == nullptr) {
        return VERDICT_REFUSED;
    }
    const struct hm_request_path path = hm_request_path_parse(text, buffer);
    enum verdict verdict = VERDICT_PUBLIC;
    struct hm_bytes rest = guards;
    for (struct hm_guard guard; hm_guards_next_restriction(guards, &path, &rest, &guard);) {
        if (!ngx_http_hivemind_is_on_allowlist(r, guard.allow)) {
            return VERDICT_REFUSED;
        }
        verdict = VERDICT_ADMITTED;
    }
    return verdict;
}

static enum verdict judge_paths(ngx_http_request_t *r, const struct hm_name *service,
                                struct paths paths)
{
    const struct hm_bytes guards = hm_guard_lookup_find(&ngx_hivemind_table, service, &lookup);
    enum verdict verdict = judge_path(r, guards, paths.first);
    if (paths.other.size) {
        enum verdict other = judge_path(r, guards, paths.other);
        verdict = hm_max(verdict, other);
    }
    return verdict == VERDICT_PUBLIC || is_exempt(r) ? VERDICT_PUBLIC : verdict;
}

/* Returns true if the request may proceed. Keeps a restricted page out of all caches. */
static bool apply_verdict(ngx_http_request_t *r, enum verdict verdict)
{
    if (verdict == VERDICT_PUBLIC) {
        return true;
    }
    ngx_http_hivemind_bypass_cache(r);
    return verdict == VERDICT_ADMITTED && ngx_http_hivemind_note_passed_allowlist(r);
}

/* ---- the steps ---- */

/* Not inline, so that a request without guards does not pay for the stack frame. */
[[gnu::noinline]] static bool passes_name_guards(ngx_http_request_t *r, const struct hm_site *site,
                                                 struct paths paths)
{
    const struct hm_name *service = &site->declaration.service;
    if (apply_verdict(r, judge_paths(r, service, paths))) {
        return true;
    }
    ngx_log_error(NGX_LOG_ERR, r->connection->log, 0,
                  "hivemind: access denied: \"%*s\" is not declared, and the declared sites of the "
                  "service %s do not offer this path to the client without a login. To give the "
                  "name its own rules, declare it with `hivemind site apply`",
                  site->name_size, site->name, service->text);
    ngx_http_hivemind_raise_notice(r, HM_NOTICE_GUARDED_NAME, HM_ROUTE_VHOST,
                                   (struct hm_bytes){site->name, site->name_size});
    return false;
}

static bool is_guarded_name(const struct hm_site *site)
{
    return site->marks & HM_ROUTE_UNDECLARED &&
           ngx_hivemind_find_service(&site->declaration.service)->has_guards;
}

ngx_int_t ngx_http_hivemind_check_guards(struct ngx_http_hivemind_site_request *request)
{
    ngx_http_request_t *r = request->r;
    if (!is_guarded_name(request->site) ||
        passes_name_guards(r, request->site,
                           list_request_paths(r, ngx_http_hivemind_keeps_original_path(r)))) {
        return NGX_OK;
    }
    return ngx_http_hivemind_refuse(r, NGX_HIVEMIND_GUARDED_NAME);
}

[[gnu::noinline]] static bool passes_upstream_guards(ngx_http_request_t *r,
                                                     const struct hm_name *service,
                                                     struct hm_bytes file,
                                                     const struct hm_site **replacement)
{
    enum verdict verdict = judge_paths(r, service, list_target_paths(r, file));
    if (verdict != VERDICT_PUBLIC) {
        *replacement = find_routing_site(r, service);
    }
    if (*replacement || apply_verdict(r, verdict)) {
        return true;
    }
    ngx_log_error(NGX_LOG_ERR, r->connection->log, 0,
                  "hivemind: access denied: the declared sites of the service %s do not offer this "
                  "path to the client without a login. If this server controls access itself, add "
                  "this line to its block: %s",
                  service->text, hm_notice_rules[HM_NOTICE_GUARDED_UPSTREAM].template);
    ngx_http_hivemind_raise_notice(r, HM_NOTICE_GUARDED_UPSTREAM, HM_ROUTE_SERVICE,
                                   hm_name_bytes(service));
    return false;
}

enum ngx_hivemind_reason
ngx_http_hivemind_check_target_guards(const struct ngx_http_hivemind_upstream_request *request,
                                      const struct hm_site *target, struct hm_bytes file,
                                      const struct hm_site **replacement)
{
    ngx_http_request_t *r = request->r;
    bool passes = true;
    *replacement = nullptr;
    if (target->has_guards) {
        passes = passes_upstream_guards(r, &request->peer.target.service, file, replacement);
    } else if (is_guarded_name(target)) {
        passes = passes_name_guards(r, target, list_target_paths(r, file));
    }
    return passes ? NGX_HIVEMIND_NO_REASON : NGX_HIVEMIND_GUARDED_UPSTREAM;
}
