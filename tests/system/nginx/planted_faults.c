/* An nginx module with deliberate faults, which prove that the tests notice a fault in a worker.
 * The directive `planted_faults` makes a location commit the fault that the URI names. */
#include <ngx_config.h>
#include <ngx_core.h>
#include <ngx_http.h>

static int has_uri(const ngx_http_request_t *r, const char *uri)
{
    return r->uri.len == ngx_strlen(uri) && ngx_strncmp(r->uri.data, uri, r->uri.len) == 0;
}

/* Only with NGX_DEBUG_PALLOC is the byte after a small allocation outside the pool's block. */
static void overrun_pool_allocation(ngx_http_request_t *r)
{
    volatile u_char *bytes = ngx_pnalloc(r->pool, r->uri.len);
    if (bytes != NULL) {
        bytes[r->uri.len] = 0;
    }
}

static void overflow_integer(void)
{
    volatile int number = INT_MAX;
    number = number + 1;
}

static ngx_int_t commit_fault(ngx_http_request_t *r)
{
    if (has_uri(r, "/overrun")) {
        overrun_pool_allocation(r);
    } else if (has_uri(r, "/overflow")) {
        overflow_integer();
    } else if (has_uri(r, "/abort")) {
        abort();
    }
    return NGX_HTTP_NO_CONTENT;
}

static char *set_handler(ngx_conf_t *cf, ngx_command_t *command, void *conf)
{
    ngx_http_core_loc_conf_t *location =
        ngx_http_conf_get_module_loc_conf(cf, ngx_http_core_module);
    location->handler = commit_fault;
    return NGX_CONF_OK;
}

static ngx_command_t commands[] = {
    {ngx_string("planted_faults"), NGX_HTTP_LOC_CONF | NGX_CONF_NOARGS, set_handler},
    ngx_null_command};
static ngx_http_module_t context;

ngx_module_t ngx_planted_faults_module = {NGX_MODULE_V1, &context, commands, NGX_HTTP_MODULE};
ngx_module_t *ngx_modules[] = {&ngx_planted_faults_module, NULL};
char *ngx_module_names[] = {"ngx_planted_faults_module", NULL};
char *ngx_module_order[] = {NULL};
