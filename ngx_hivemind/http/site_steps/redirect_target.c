#include "ngx_hivemind/http/site_steps/redirect_target.h"

#include "ngx_hivemind/common/site_lookup.h"
#include "ngx_hivemind/http/request/outcome.h"
#include "ngx_hivemind/http/request/reasons.h"

/* Not inline, so that a request for any other name does not pay for the stack frame. */
[[gnu::noinline]] static ngx_int_t
apply_target_rules(struct ngx_http_hivemind_site_request *request)
{
    ngx_http_request_t *r = request->r;
    const struct hm_site *name = request->site;
    const struct hm_site *target =
        ngx_hivemind_find_site((ngx_str_t){name->target.size, (u_char *)name->target.data});
    /* The table gets the names of a rename one at a time, so it may not have the rules yet. */
    if (target->status != HM_OK || target->target.size) {
        return ngx_http_hivemind_refuse(r, NGX_HIVEMIND_SITE_ALLOWLIST);
    }
    struct ngx_http_hivemind_site_request at_target = {.r = r,
                                                       .site = target,
                                                       .has_rules = true,
                                                       .checks_sent_path =
                                                           request->checks_sent_path,
                                                       .file = request->file};
    ngx_int_t status = request->check_access(&at_target);
    if (status != NGX_OK) {
        return status;
    }
    if (!name->has_login) {
        request->site = target;
        request->logins = at_target.logins;
        return NGX_OK;
    }
    /* No route lifts the login of the redirected name, because no route selects its service. */
    if (!ngx_http_hivemind_includes_logins(&request->logins, at_target.logins)) {
        ngx_log_error(NGX_LOG_ERR, r->connection->log, 0,
                      "hivemind: the request names \"%*s\", which redirects to \"%*s\". Only "
                      "requests with that host name can pass the login of the path",
                      name->name_size, name->name, target->name_size, target->name);
        return ngx_http_hivemind_refuse(r, NGX_HIVEMIND_LOGIN_DENIED);
    }
    return NGX_OK;
}

ngx_int_t ngx_http_hivemind_check_redirect_target(struct ngx_http_hivemind_site_request *request)
{
    bool has_target = request->site->target.size && request->follows_redirect;
    return has_target ? apply_target_rules(request) : NGX_OK;
}
