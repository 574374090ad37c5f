/* Loads shared libraries on first use, so that nodes that do not use a library need neither the
 * package nor its memory. The libraries' headers still provide the types and constants. */
#pragma once

#include <dlfcn.h>
#include <stdbool.h>
#include <stddef.h>
#include <string.h>

/* Helpers for an X macro FUNCTIONS(F) with a row F(NAME) for each symbol. Declare a struct with
 * `FUNCTIONS(HM_LIBRARY_MEMBER)`, and fill it with hm_load_library. */
#define HM_LIBRARY_MEMBER(name) __typeof__(&name) name;
#define HM_LIBRARY_NAME(name)   #name,

/* Resolves `names` into `out`, a struct of `count` pointers. The library stays loaded until the
 * process exits. Returns false if the library or a symbol is missing. */
static inline bool hm_load_library(const char *library, const char *const names[], size_t count,
                                   void *out)
{
    void *handle = dlopen(library, RTLD_NOW | RTLD_LOCAL | RTLD_NODELETE);
    bool is_loaded = handle != NULL;
    for (size_t i = 0; i < count && is_loaded; i++) {
        void *found = dlsym(handle, names[i]);
        memcpy((char *)out + i * sizeof found, &found, sizeof found);
        is_loaded = found != NULL;
    }
    if (handle) {
        dlclose(handle);
    }
    return is_loaded;
}
