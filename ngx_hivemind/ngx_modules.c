/* What nginx looks for in a shared object: the modules in it, and their order (any). */
#include "ngx_hivemind/ngx_hivemind.h"
#include "ngx_hivemind/ngx_hivemind_build.h"

/* The module for stream, which is another file, has to be of the same build. */
const char ngx_hivemind_build[] = NGX_HIVEMIND_BUILD;

extern ngx_module_t ngx_http_hivemind_module;

ngx_module_t *ngx_modules[] = {&ngx_hivemind_module, &ngx_http_hivemind_module, NULL};

char *ngx_module_names[] = {"ngx_hivemind_module", "ngx_http_hivemind_module", NULL};

char *ngx_module_order[] = {NULL};
