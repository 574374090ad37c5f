/* The module list that nginx looks for in ngx_stream_hivemind.so. nginx's own build generates an
 * equivalent file. */
#include <ngx_config.h>
#include <ngx_core.h>

extern ngx_module_t ngx_stream_hivemind_module;

ngx_module_t *ngx_modules[] = {&ngx_stream_hivemind_module, NULL};

char *ngx_module_names[] = {"ngx_stream_hivemind_module", NULL};
