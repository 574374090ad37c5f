/* The options of the sanitizers in nginx. They are linked into the program, because tests start
 * nginx with various environments. Reports go below the directory $HIVEMIND_NGINX_REPORTS
 * (tests/system/nginx_reports.py), or to the standard error if that variable is not set. */
#include <dlfcn.h>
#include <limits.h>
#include <sanitizer/asan_interface.h>
#include <stdio.h>
#include <stdlib.h>

static char ubsan_options[PATH_MAX + 100] = "print_stacktrace=1";

/* nginx does not free its memory at exit. Each module file defines ngx_module_names. Some tests
 * preload a clock. The node process must not replace the sanitizer's signal handlers. */
const char *__asan_default_options(void)
{
    return "detect_leaks=0:detect_odr_violation=0:verify_asan_link_order=0:handle_segv=2:"
           "handle_sigbus=2:handle_sigfpe=2:handle_sigill=2:handle_abort=2:"
           "detect_stack_use_after_return=1:quarantine_size_mb=64";
}

const char *__ubsan_default_options(void)
{
    return ubsan_options;
}

/* gcc has a library for each sanitizer, and each library has its own report path. libubsan reads
 * its options at its first report, and then passes its log_path to libasan instead of using it. */
__attribute__((constructor)) static void redirect_reports(void)
{
    const char *directory = getenv("HIVEMIND_NGINX_REPORTS");
    if (directory == NULL) {
        return;
    }
    char path[PATH_MAX];
    snprintf(path, sizeof path, "%s/sanitizers/asan", directory);
    __sanitizer_set_report_path(path);
    snprintf(ubsan_options, sizeof ubsan_options, "print_stacktrace=1:log_path='%s'", path);

    void (*set_ubsan_path)(const char *) =
        dlsym(dlopen("libubsan.so.1", RTLD_LAZY), "__sanitizer_set_report_path");
    snprintf(path, sizeof path, "%s/sanitizers/ubsan", directory);
    set_ubsan_path(path);
}
