#include "ngx_hivemind/http/status/status_scores.h"

#include "ngx_hivemind/common/attempts.h"
#include "ngx_hivemind/http/backend_steps/service.h"
#include "ngx_hivemind/http/request/client_location.h"
#include "ngx_hivemind/http/upstream/upstream_conf.h"
#include "ngx_hivemind/process/shared_memory.h"
#include "ngx_hivemind/routing/table_json.h"

bool ngx_http_hivemind_add_scores(ngx_http_request_t *r, struct hm_buf *text)
{
    struct hm_balance *balance = &ngx_hivemind_balance;
    const ngx_http_upstream_main_conf_t *main =
        ngx_http_get_module_main_conf(r, ngx_http_upstream_module);
    const char *before = ",\"upstreams\":[";
    for (ngx_uint_t i = 0; i < main->upstreams.nelts; i++) {
        const ngx_http_upstream_srv_conf_t *us =
            ((ngx_http_upstream_srv_conf_t **)main->upstreams.elts)[i];
        struct ngx_http_hivemind_upstream_conf *upstream = ngx_http_hivemind_get_upstream_conf(us);
        struct hm_balance_target target;
        ngx_str_t value;
        if (upstream == NULL || !upstream->is_routed) {
            continue;
        }
        /* Without a service, the list of instances stays empty. */
        (void)ngx_http_hivemind_read_target(r, upstream, &target, &value);
        if (ngx_http_arg(r, (u_char *)"client", 6, &value) == NGX_OK &&
            !ngx_http_hivemind_read_client_location(&value, &target.router)) {
            return false;
        }
        balance->score_count = 0;
        (void)!hm_balance_has_more(balance, &ngx_hivemind_table, &target,
                                   &(struct hm_balance_tries){0}, ngx_current_msec);
        /* Reopen the JSON text: after the table, or within the list of upstreams. */
        text->size -= *before == ',' && before[1] ? 2 : 3;
        hm_buf_printf(text, "%s{\"name\":\"%.*s\",\"instances\":[", before, (int)us->host.len,
                      us->host.data);
        hm_scores_json(balance->scores, balance->score_count, text);
        hm_buf_append_text(text, "]}]}\n");
        before = ",";
    }
    return true;
}
