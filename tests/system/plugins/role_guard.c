/* A third-party role for test_admin_hooks.py, with a top-level command and all hooks of
 * hivemind/admin.h. The hooks report a problem while the file named by $GUARD_FILE exists. */
#include <hivemind/admin.h>
#include <hivemind/module.h>

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#ifndef ADMIN_ABI
#define ADMIN_ABI HM_ABI
#endif

__attribute__((constructor)) static void report_loading(void)
{
    if (getenv("GUARD_TRACE")) {
        fputs("guard is loaded\n", stderr);
    }
}

static const struct hm_conf_key keys[] = {
    {"word", HM_CONF_TEXT, .help = "a word", .fallback = "default"},
    {"secret", HM_CONF_PATH, .help = "a secret file", .is_secret_file = true},
};

const struct hm_module hm_module = {
    .abi = HM_MODULE_ABI,
    .kind = HM_MODULE_ROLE,
    .name = "guard",
    .roles = (const char *const[]){"guard", NULL},
    .schema = &(const struct hm_conf_schema){keys, 2, "a test role"},
};

/* ---- commands ---- */

static int run_greet(struct hm_cli *cli)
{
    hm_cli_print(cli, "hello, %s", hm_cli_arg(cli, 0));
    return 0;
}

static const struct hm_cli_command greet = {"greet", "WHO", "print a greeting", .run = run_greet};
static const struct hm_cli_command version = {"version", .help = "shadowed", .run = run_greet};
static const struct hm_cli_command dns = {"dns", .help = "shadowed", .run = run_greet};

const struct hm_commands hm_commands = {
    .abi = HM_ABI,
    .top_level = (const struct hm_cli_command *const[]){&greet, &version, &dns, NULL},
};

/* ---- hooks ---- */

static void check_file(struct hm_admin_call *call)
{
    const char *file = getenv("GUARD_FILE");
    hm_admin_fix(call, "ignored, because there is no problem yet");
    if (file && access(file, F_OK) == 0) {
        hm_admin_problem(call, "the guard file exists\nforged line");
        hm_admin_fix(call, "rm %s", file);
    }
}

static void describe_node(struct hm_admin_call *call)
{
    const struct hm_conf_node *settings = hm_admin_settings(call);
    const char *name = hm_admin_status_field(call, "name");
    hm_admin_note(call, "role=%d word=%s node=%s", hm_admin_has_role(call),
                  settings ? hm_conf_text(settings, "word") : "-", name ? name : "-");
}

const struct hm_admin hm_admin = {
    .abi = ADMIN_ABI,
    .checks = (const struct hm_admin_check[]){{"guard-file", check_file},
                                              {"services", describe_node},
                                              {0}},
    .setup_steps = (const struct hm_admin_step[]){{"guard-file", check_file},
                                                  {"guard-node", describe_node},
                                                  {0}},
    .before_leave = check_file,
};
