#include "ngx_hivemind/process/listening_sockets.h"

#include <ngx_event.h>

void ngx_hivemind_refuse(ngx_connection_t *connection)
{
    ngx_pool_t *pool = connection->pool;
    ngx_close_connection(connection);
    ngx_destroy_pool(pool);
}

ngx_listening_t *ngx_hivemind_listening(ngx_conf_t *cf, struct sockaddr *name, socklen_t size,
                                        int type)
{
    ngx_listening_t *ls = ngx_create_listening(cf, name, size);
    if (ls) {
        ls->type = type;
        ls->addr_ntop = 1;
        ls->handler = ngx_hivemind_refuse;
        ls->pool_size = 256;
        ls->logp = &cf->cycle->new_log;
        ls->log = cf->cycle->new_log;
        ls->log.data = &ls->addr_text;
        ls->log.handler = ngx_accept_log_error;
#if (NGX_HAVE_INET6)
        ls->ipv6only = 0;
#endif
    }
    return ls;
}

void ngx_hivemind_keep_sockets(struct ngx_hivemind_conf *conf, bool of_node)
{
    ngx_listening_t *ls = conf->cycle->listening.elts;
    ngx_uint_t retained_count = 0;
    for (ngx_uint_t i = 0; i < conf->cycle->listening.nelts; i++) {
        if ((ls[i].handler == ngx_hivemind_refuse) != of_node) {
            close(ls[i].fd);
            continue;
        }
        if (retained_count < i) {
            ls[retained_count] = ls[i];
            ls[retained_count].log.data = &ls[retained_count].addr_text;
        }
        retained_count++;
    }
    conf->cycle->listening.nelts = retained_count;
}
