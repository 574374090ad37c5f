/* The symbols that nginx looks up in a shared object: the list of modules, and their order. The
 * file `config` repeats both for nginx's own build. */
#include "ngx_hivemind/http/request/module.h"
#include "ngx_hivemind/process/configuration.h"

ngx_module_t *ngx_modules[] = {&ngx_hivemind_module, &ngx_http_hivemind_module,
                               &ngx_http_hivemind_id_filter_module, NULL};

char *ngx_module_names[] = {"ngx_hivemind_module", "ngx_http_hivemind_module",
                            "ngx_http_hivemind_id_filter_module", NULL};

/* nginx runs the filters in the reverse order. */
char *ngx_module_order[] = {"ngx_http_hivemind_id_filter_module", "ngx_http_headers_filter_module",
                            NULL};
