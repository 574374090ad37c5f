/* HTTP authentication and authorization: tokens, scopes, and protection against cross-site
 * requests. */
#include "modules/roles/http/server/api.h"

#include "core/io/os/interface_addresses.h"
#include "core/service/tags/check_tag.h"
#include "core/service/tags/files_tag.h"
#include "core/service/tags/managed_check.h"
#include "core/service/tags/relay_tag.h"
#include "core/service/tags/tags.h"
#include "core/wire/notice.h"
#include "modules/roles/http/server/instance_ids.h"
#include "modules/roles/http/server/request_target.h"
#include "modules/roles/http/server/scope_limits.h"

#include <hivemind/system.h>

#include <ctype.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>

#define COOKIE "hivemind"

/* ---- authentication ---- */

/* Is the Host header an IP address, or a name of this machine? A page of another site can make its
 * own name resolve to this machine (DNS rebinding), and a node without tokens would answer it. */
static bool is_local_name(const char *host)
{
    char name[HM_ADDR_TEXT_BYTES] = "";
    struct hm_addr addr;
    size_t size = host ? strcspn(host, ":") : 0;
    if (!host || hm_addr_parse(host, 1, &addr)) {
        return true;
    }
    size_t local = strlen("localhost");
    memcpy(name, host, size < sizeof name ? size : 0);
    return size < sizeof name && size >= local &&
           strcasecmp(name + size - local, "localhost") == 0 &&
           (size == local || name[size - local - 1] == '.');
}

/* Returns why a request without a token must be rejected, or NULL. */
static const char *anonymous_refusal(const struct hm_http_request *request)
{
    const char *site = hm_http_header(request, "Sec-Fetch-Site");
    bool is_page = strcspn(request->target, "?") == strlen("/"); /* links to it are fine */
    if (!is_local_name(hm_http_header(request, "Host"))) {
        return "without tokens, the Host header must be an IP address or localhost, to prevent DNS "
               "rebinding; make your proxy send such a Host header, or configure a token file in "
               "http.tokens";
    }
    if (site && !is_page && strcmp(site, "same-origin") != 0 && strcmp(site, "none") != 0) {
        return "without tokens, requests from another site are rejected; open the address "
               "directly, or configure a token file in http.tokens";
    }
    return NULL;
}

void hm_http_identify(struct hm_http_api *api, struct hm_http_request *request,
                      struct hm_http_grant *grant, bool *by_cookie)
{
    const struct hm_http_extension *extension = hm_http_extension_for(api, request->target);
    /* Some clients of the extension's API can send their token only in the URL. */
    if (extension && api->extension_state && !request->token) {
        request->token = hm_http_target_cut(request->target, "token");
    }
    const char *other =
        api->extension ? hm_http_header(request, api->extension->token_header) : NULL;
    const char *credential = hm_http_header(request, "Authorization");
    size_t scheme = strlen("Bearer ");
    struct hm_addr client = hm_http_client(request);
    *grant = (struct hm_http_grant){HM_HTTP_PUBLIC, ""};
    *by_cookie = false;
    HM_SCOPED_LOCK(&api->lock);
    if (!api->permissions) {
        grant->right = HM_HTTP_READ;
    } else if (credential && strncasecmp(credential, "Bearer ", scheme) == 0) {
        (void)hm_http_permissions_find(api->permissions, hm_bytes_of_text(credential + scheme),
                                       grant);
    } else if (other && *other) {
        (void)hm_http_permissions_find(api->permissions, hm_bytes_of_text(other), grant);
    } else if (request->token && *request->token) {
        (void)hm_http_permissions_find(api->permissions, hm_bytes_of_text(request->token), grant);
    } else if ((credential = hm_http_cookie(request, COOKIE))) {
        *by_cookie =
            hm_http_permissions_find(api->permissions, hm_bytes_of_text(credential), grant);
    } else if (!anonymous_refusal(request) &&
               hm_http_permissions_find(api->permissions, HM_HTTP_NO_TOKEN, grant) &&
               !hm_route_is_own(&client)) {
        *grant =
            (struct hm_http_grant){HM_HTTP_PUBLIC, ""}; /* the request is from another machine */
    }
}

/* Returns true if the host in the Origin header equals the Host header. */
static bool is_same_origin(const struct hm_http_request *request)
{
    const char *origin = hm_http_header(request, "Origin");
    const char *host = hm_http_header(request, "Host");
    const char *from = origin ? strstr(origin, "://") : NULL;
    return from && host && strcasecmp(from + 3, host) == 0;
}

static bool has_tokens(struct hm_http_api *api)
{
    HM_SCOPED_LOCK(&api->lock);
    return api->permissions != NULL;
}

const char *hm_http_find_untrusted(struct hm_http_api *api, const struct hm_http_request *request)
{
    return has_tokens(api) ? NULL : anonymous_refusal(request);
}

/* Every control node has an API, so tokens on one node would otherwise protect no row. */
bool hm_http_may_return_rows(struct hm_http_call *call)
{
    struct hm_http_api *api = call->api;
    if (!call->route->returns_rows || has_tokens(api)) {
        return true;
    }
    struct hm_notice *notice = hm_alloc(1, sizeof *notice);
    *notice =
        hm_notice_make(HM_NOTICE_DATASET_ROWS, (struct hm_bytes){}, hm_http_client(call->request),
                       hm_bytes_of_text(call->request->target));
    bool is_posted = api->post(api->ctx, api->node->raise_notice, notice);
    HM_ASSERT(is_posted); /* the simulator has no server */
    const struct hm_notice_rule_row *row = &hm_notice_rules[HM_NOTICE_DATASET_ROWS];
    hm_http_refuse(call, 403, "%s; %s: `%s`. Caution: %s", row->effect, row->remedy, row->template,
                   row->opens);
    return false;
}

bool hm_http_is_allowed(struct hm_http_call *call, enum hm_http_permission right)
{
    if (right > call->grant->right) {
        if (!has_tokens(call->api)) {
            hm_http_refuse(call, 403,
                           "the API is read-only because no tokens are configured; configure a "
                           "token file in http.tokens (see `hivemind help http-api`)");
        } else if (call->grant->right == HM_HTTP_PUBLIC) {
            call->challenge = "Bearer realm=\"hivemind\"";
            hm_http_refuse(call, 401,
                           "missing or invalid token; send a token from this node's token file in "
                           "the header Authorization: Bearer TOKEN");
        } else {
            hm_http_refuse(
                call, 403,
                "this request requires the %s permission, but the token has the %s permission",
                hm_http_permission_name(right), hm_http_permission_name(call->grant->right));
        }
        return false;
    }
    bool changes = !hm_http_reads(call->request->method) || (call->route && call->route->raw);
    if (call->by_cookie && changes && !is_same_origin(call->request)) {
        hm_http_refuse(
            call, 403,
            "cross-origin request rejected: with cookie authentication, the Origin header must "
            "match the Host header. If you use a proxy, make it forward the Host header");
        return false;
    }
    return true;
}

bool hm_http_covers(struct hm_http_call *call, const char *subject)
{
    if (hm_http_grant_covers(call->grant, subject)) {
        call->subject = subject ? hm_arena_text(&call->arena, subject, strlen(subject)) : NULL;
        return true;
    }
    hm_http_refuse(call, 403, "this token can modify only %s, not %s", call->grant->scope,
                   subject ? subject : "all");
    return false;
}

/* Does not test with bind(): with ip_nonlocal_bind, which is common on load balancers, any
 * address can be bound. */
bool hm_http_is_local_address(const char *text)
{
    struct hm_addr addr;
    if (!hm_addr_parse(text, 0, &addr)) {
        char name[256] = ""; /* clients may include or omit the domain */
        (void)!gethostname(name, sizeof name - 1);
        size_t size = strnlen(text, strlen(name));
        return strncasecmp(name, text, size) == 0 && strchr(".", name[size]) &&
               strchr(".", text[size]);
    }
    return hm_addr_is_wildcard(&addr) || hm_route_is_own(&addr);
}

bool hm_http_is_local_service(const struct hm_label *tags, uint32_t count)
{
    struct hm_addr address = hm_tags_address(tags, count);
    return hm_addr_is_none(&address) || hm_http_is_local_address(HM_IP_TEXT(&address));
}

/* Returns why a scoped token may not use these tags, or NULL. An ID could divert requests for
 * another service, and a check could be abused to probe addresses that only this machine
 * reaches. */
static const char *find_foreign_tag(const struct hm_announce *announce)
{
    const char *name = announce->service.text;
    size_t id = strlen(HM_HTTP_ID_TAG);
    char tag[HM_TAG_BYTES_MAX + 1];
    struct hm_check_tag check;
    bool is_here = hm_http_is_local_service(announce->tags, announce->tags_count);
    const char *why = is_here ? NULL : "the service address must be an address of this machine";
    for (uint32_t at = 0; hm_tags_next(announce->tags, announce->tags_count, &at, tag) && !why;) {
        if (strncmp(tag, HM_HTTP_ID_TAG, id) == 0) {
            why = strncmp(tag + id, name, strlen(name)) == 0
                      ? NULL
                      : "the ID must begin with the service name";
        } else if (hm_check_tag_read(tag, &check) && check.on_loopback) {
            why = "the check must use the port of the service";
        }
    }
    return why;
}

void hm_http_limit_registration(struct hm_http_call *call, const struct hm_service *service,
                                bool keeps_vhosts)
{
    if (!hm_http_grant_covers(call->grant, "")) { /* a scope `*` is for all services */
        struct hm_http_registration *registration =
            hm_arena_alloc(&call->arena, 1, sizeof *registration);
        *registration = (struct hm_http_registration){call->grant, *service, keeps_vhosts};
        call->registration = registration;
    }
}

bool hm_http_covers_announce(struct hm_http_call *call, const struct hm_announce *announce)
{
    const char *name = announce->service.text;
    const char *scope = call->grant->scope;
    /* A service that looks like a container's cannot be withdrawn. */
    if (hm_tags_have_managed_check(announce->tags, announce->tags_count)) {
        hm_http_refuse(call, 400,
                       "check IDs that begin with '" HM_CHECK_MANAGED
                       "' are reserved for containers; use a different ID");
        return false;
    }
    /* The host role cannot refuse these tags, because this role's requests are privileged. */
    if (*hm_tags_relay_text(announce->tags, announce->tags_count)) {
        hm_http_refuse(call, 403,
                       "the tag " HM_RELAY_TAG " belongs to a relay, which the API cannot create "
                       "or change. Run `hivemind announce --to` as root");
        return false;
    }
    if (hm_tags_have_files(announce->tags, announce->tags_count)) {
        hm_http_refuse(call, 403,
                       "the tag " HM_FILES_TAG " belongs to a directory, which the API cannot "
                       "publish or change. Run `hivemind announce --files` as root");
        return false;
    }
    if (!hm_http_covers(call, name) || !*scope) {
        return !call->request->replied;
    }
    const char *why = find_foreign_tag(announce);
    if (why) {
        hm_http_refuse(call, 403, "this token can modify only %s: %s", scope, why);
        return false;
    }
    const struct hm_service service = {.name = announce->service,
                                       .port = announce->port,
                                       .tags = announce->tags,
                                       .tags_count = announce->tags_count,
                                       .vhosts = announce->vhosts,
                                       .vhosts_count = announce->vhosts_count};
    hm_http_limit_registration(call, &service, false);
    for (uint32_t i = 0; i < announce->vhosts_count; i++) {
        char site[HM_HTTP_SCOPE_BYTES_MAX + 1] = "";
        struct hm_bytes vhost = announce->vhosts[i].name;
        size_t size = vhost.size - (vhost.size && vhost.data[vhost.size - 1] == '.');
        for (size_t at = 0; at < size && size < sizeof site; at++) {
            site[at] = (char)tolower(vhost.data[at]);
        }
        size_t own = strlen(name);
        if (hm_http_grant_covers_site(call->grant, site)) {
            continue;
        }
        if (strncasecmp(site, name, own) != 0 || site[own] != '.') {
            hm_http_refuse(call, 403,
                           "this token can modify only %s, not the virtual host %s; add the "
                           "virtual host to the token's scopes",
                           scope, site);
            return false;
        }
        hm_buf_append(&call->sites, site, strlen(site) + 1);
    }
    return true;
}

bool hm_http_is_in_scope(struct hm_http_call *call)
{
    const struct hm_http_route *route = call->route;
    return hm_http_reads(route->method) || route->raw || route->checks_scope ||
           hm_http_covers(call, route->subject ? hm_conf_text(call->values, route->subject) : NULL);
}
