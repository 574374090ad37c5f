/* The `names` role: a registry of unique names for applications, on a dedicated log. The state
 * machine is in core/name_registry, because libhivemind uses it too. */
#include "core/name_registry/names.h"
#include "modules/modules.h"

#include <string.h>

static void check_names(const struct hm_conf_node *, const struct hm_conf_node *root,
                        struct hm_conf_errors *errors)
{
    const struct hm_conf_node *roles = root ? hm_conf_get(root, "roles") : NULL;
    const struct hm_conf_node *role = roles ? hm_conf_first(root, "roles") : NULL;
    while (role && strcmp(role->text, "control") != 0) {
        role = role->next;
    }
    if (roles && !role) {
        hm_conf_error(
            errors, &roles->origin,
            "the names role requires the control role on the same node: add control to `roles`, or "
            "run names only on control nodes. Other nodes can use unique names without the role");
    }
}

static void report_status(struct hm_module_ctx *ctx)
{
    const struct names *names = hm_module_state(ctx);
    hm_module_status_field(ctx, "names.count", "%zu", names->map.count);
    hm_module_status_field(ctx, "names.text_bytes", "%zu", names->map.text_bytes);
}

static void fini_names(struct hm_module_ctx *ctx)
{
    names_fini(hm_module_state(ctx));
}

static const char *const provided_roles[] = {"names", NULL};
static const char *const required_roles[] = {"control", NULL};

const struct hm_module hm_names_module = {
    .abi = HM_MODULE_ABI,
    .kind = HM_MODULE_ROLE,
    .name = "names",
    .roles = provided_roles,
    .required_roles = required_roles,
    .machine = &names_machine,
    .state_size = sizeof(struct names),
    .check = check_names,
    .status = report_status,
    .fini = fini_names,
};
