/* The symbols that nginx looks up in a shared object: the list of modules, and their order
 * (unrestricted). */
#include "ngx_hivemind/http/module.h"
#include "ngx_hivemind/process/configuration.h"

ngx_module_t *ngx_modules[] = {&ngx_hivemind_module, &ngx_http_hivemind_module, NULL};

char *ngx_module_names[] = {"ngx_hivemind_module", "ngx_http_hivemind_module", NULL};

char *ngx_module_order[] = {NULL};
