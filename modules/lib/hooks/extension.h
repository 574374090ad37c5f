/* The field `internal` of hm_admin: checks and steps of bundled modules that need more than
 * hivemind/admin.h offers, namely the doctor's data, the setup plan, or a position in the order.
 * Such a module links the libraries diagnosis and installer, and so has its own copy of
 * their functions. Those functions must not have global state. */
#pragma once

#include "core/plugin_host/command_line/admin_hooks.h"

/* Without these modules, a setup or a diagnosis would be incomplete. */
static const char *const hm_admin_required_modules[] = {"dns_admin", "nginx"};

struct hm_doctor;
struct hm_setup_steps;

struct hm_doctor_check {
    const char *name; /* NULL ends the list */
    void (*run)(struct hm_doctor *doctor);
    /* A check of the doctor, or of a module whose name sorts earlier. NULL or unknown: this check
     * is appended. */
    const char *runs_before;
};

enum hm_setup_stage {
    HM_SETUP_STAGE_PREFLIGHT, /* before any change to the machine; a failure ends the setup */
    HM_SETUP_STAGE_SERVERS,   /* after the daemon has started: starts other servers */
    HM_SETUP_STAGE_CLIENTS, /* configures the machine to use the cluster, even if a server failed */
};

/* A step runs whether or not the machine has the module's role. */
struct hm_setup_step {
    /* Returns the exit code, after printing the reason of a failure. NULL ends the list. */
    int (*run)(struct hm_setup_steps *steps);
    enum hm_setup_stage stage;
};

/* Neither list may be NULL. */
struct hm_admin_extension {
    const struct hm_doctor_check *checks;
    const struct hm_setup_step *steps;
};

/* Returns NULL if the module has no extension, is unusable, or was built for another ABI. */
static inline const struct hm_admin_extension *
hm_admin_get_extension(const struct hm_admin_module *module)
{
    return module->hooks && module->hooks->abi == HM_ABI ? module->hooks->internal : NULL;
}

/* Returns true if the module `name` has a usable extension. Otherwise appends a message to `error`.
 */
static inline bool hm_admin_require_extension(const struct hm_admin_modules *modules,
                                              const char *name, struct hm_buf *error)
{
    const struct hm_admin_module *module =
        HM_FIND(modules->items, modules->count, item, hm_name_is(&item->name, name));
    if (module && hm_admin_get_extension(module)) {
        return true;
    }
    if (module && module->error.size) {
        hm_buf_printf(error, "%.*s", HM_TEXT(module->error));
    } else {
        hm_buf_printf(
            error, "module %s is missing, or belongs to another release. Reinstall Hivemind", name);
    }
    return false;
}
