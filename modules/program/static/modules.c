/* The modules that are linked into the static program. It loads no others: a shared object would
 * bring a second libc into the process. So the functions of libc that load shared objects are
 * replaced here by ones that fail. */
#include "core/plugin_host/loading/module_loader.h"

/* The dns role exports the generic symbol names of a standalone module. */
#define hm_dns_module        hm_module
#define hm_dns_commands      hm_commands
#define hm_dns_http_routes   hm_http_routes
#define hm_dns_control_hooks hm_control_hooks
#define HM_MODULE_LINKAGE    __attribute__((weak)) /* not every module runs in a node */
#include "modules/modules.h"

#include <dlfcn.h>
#include <nss.h>

#define MODULE(name)              \
    {#name,                       \
     &hm_##name##_module,         \
     &hm_##name##_commands,       \
     &hm_##name##_http_routes,    \
     &hm_##name##_control_hooks,  \
     &hm_##name##_admin,          \
     &hm_##name##_host_extension, \
     &hm_##name##_block_hooks},
const struct hm_builtin hm_builtins[] = {HM_MODULE_LIST{0}};

/* Limits lookups to the sources that are built into libc. All others are shared objects, too. */
__attribute__((constructor)) static void choose_sources(void)
{
    (void)__nss_configure_lookup("hosts", "files dns");
    (void)__nss_configure_lookup("passwd", "files");
    (void)__nss_configure_lookup("group", "files");
    /* ldns looks up protocols for WKS records. */
    (void)__nss_configure_lookup("protocols", "files");
    (void)__nss_configure_lookup("services", "files");
}

void *dlopen(const char *file, int mode)
{
    (void)file;
    (void)mode;
    return NULL;
}

void *dlsym(void *restrict handle, const char *restrict name)
{
    (void)handle;
    (void)name;
    return NULL;
}

int dlclose(void *handle)
{
    (void)handle;
    return 0;
}

char *dlerror(void)
{
    static char text[] =
        "this is the static hivemind, which has its modules in it and loads no others";
    return text;
}
