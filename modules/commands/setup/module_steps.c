/* Runs the setup steps that modules declare (hivemind/admin.h). */
#include "core/plugin_host/command_line/admin_hooks.h"
#include "modules/commands/setup/steps.h"

#define REQUEST_MS 5000

static bool has_role(const struct hm_setup_plan *plan, const struct hm_name *role)
{
    struct hm_name roles[HM_NODE_ROLES_MAX];
    size_t count = hm_setup_list_roles(plan, roles);
    return HM_FIND(roles, count, one, hm_name_is(one, role->text)) != NULL;
}

static int run_steps(const struct hm_setup_plan *plan, const struct hm_admin_module *module)
{
    HM_LOCAL(hm_buf, socket);
    struct hm_control_client client;
    int code = EXIT_OK;
    hm_setup_find_socket(plan, &socket);
    /* Without systemd, the node may not be running yet. */
    bool is_running = hm_control_connect(hm_buf_text(&socket), &client, NULL) == HM_OK;
    for (const struct hm_admin_step *step = module->hooks->setup_steps;
         step->name && code == EXIT_OK; step++) {
        struct hm_admin_call call = {.role = module->name,
                                     .name = step->name,
                                     .has_role = true,
                                     .settings =
                                         hm_settings_section(&plan->settings, module->name.text),
                                     .client = is_running ? &client : NULL,
                                     .stays_local = true,
                                     .timeout_ms = REQUEST_MS};
        code = hm_admin_call_report(&call, step->run, stdout);
    }
    if (is_running) {
        hm_control_close(&client);
    }
    return code;
}

int hm_setup_step_modules(struct hm_setup_steps *steps)
{
    int code = EXIT_OK;
    for (size_t i = 0; i < steps->modules->count && code == EXIT_OK; i++) {
        const struct hm_admin_module *module = &steps->modules->items[i];
        if (!has_role(steps->plan, &module->name)) {
            continue;
        }
        if (!module->hooks) {
            hm_print_error("%.*s", HM_TEXT(module->error));
            code = EXIT_FAILED;
        } else if (module->hooks->setup_steps) {
            code = run_steps(steps->plan, module);
        }
    }
    return code;
}

int hm_setup_run_stage(struct hm_setup_steps *steps, enum hm_setup_stage stage)
{
    HM_EACH(steps->modules->items, steps->modules->count, module) {
        const struct hm_admin_extension *extension = hm_admin_get_extension(module);
        for (size_t i = 0; extension && extension->steps[i].run; i++) {
            const struct hm_setup_step *step = &extension->steps[i];
            int code = step->stage == stage ? step->run(steps) : EXIT_OK;
            if (code != EXIT_OK) {
                return code;
            }
        }
    }
    return EXIT_OK;
}
