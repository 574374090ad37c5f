/* Tests loading the modules as shared objects, as the daemon does. MODULES is their directory. */
#include "tests/unit/module_fixture.h"
#include "tests/unit/test.h"

#include <dlfcn.h>
#include <stdio.h>

static void *load(const char *name, const struct hm_module **module)
{
    char path[512];
    snprintf(path, sizeof path, "%s/%s.so", MODULES, name);
    void *library = dlopen(path, RTLD_NOW | RTLD_LOCAL);
    if (!library) {
        fail_msg("%s", dlerror());
    }
    *module = dlsym(library, "hm_module");
    assert_non_null(*module);
    return library;
}

TEST(each_module_exports_its_descriptor)
{
    static const char *const names[] = {"auth", "control", "host", "log"};
    for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
        const struct hm_module *module;
        void *library = load(names[i], &module);
        assert_int_equal(module->abi, HM_MODULE_ABI);
        assert_string_equal(module->name, names[i]);
        assert_int_equal(module->kind, module->roles ? HM_MODULE_ROLE : HM_MODULE_MIDDLEWARE);
        dlclose(library);
    }
}
