#include "ngx_hivemind/process/configuration.h"

struct ngx_hivemind_conf *ngx_hivemind_conf_of(ngx_cycle_t *cycle)
{
    return (struct ngx_hivemind_conf *)ngx_get_conf(cycle->conf_ctx, ngx_hivemind_module);
}

void ngx_hivemind_need_block(ngx_conf_t *cf)
{
    struct ngx_hivemind_conf *conf = ngx_hivemind_conf_of(cf->cycle);
    if (conf->used_file == NULL) {
        conf->used_file = cf->conf_file->file.name.data;
        conf->used_line = cf->conf_file->line;
    }
}
