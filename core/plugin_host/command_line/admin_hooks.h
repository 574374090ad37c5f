/* Finds and calls the hooks of hivemind/admin.h, and collects their findings. */
#pragma once

#include "core/plugin_host/command_line/cli.h"
#include "core/plugin_host/loading/module_loader.h"

#include <hivemind/admin.h>

/* ---- findings ---- */

#define HM_FINDING_BYTES 4096 /* size of a text, with the terminating zero */

struct hm_finding {
    const char *check;
    struct hm_buf what; /* what is wrong, and where; or a remark */
    struct hm_buf fix;  /* commands, one per line */
    struct hm_name on;  /* the node on whose machine to run them; empty: this machine */
};

/* A zero-initialized struct is an empty list. */
struct hm_findings {
    struct hm_finding *items;
    size_t count;
};

/* Appends a finding with a sanitized copy of `text`. `check` must outlive the list. */
void hm_findings_add(struct hm_findings *findings, const char *check, const char *text);
/* Starts a new line in the fix of the last finding, and returns the buffer of that fix. The list
 * must not be empty. */
struct hm_buf *hm_findings_add_fix_line(struct hm_findings *findings);
void hm_findings_fini(struct hm_findings *findings);

/* ---- the hooks of the installed modules ---- */

struct hm_admin_module {
    struct hm_name name;
    const struct hm_admin *hooks; /* NULL: the module is unusable */
    struct hm_buf error;          /* why the module is unusable */
};

struct hm_admin_modules {
    struct hm_admin_module *items; /* in the order of their names */
    size_t count;
};

/* Loads the hooks of all modules in the default directories. The list also has the modules that
 * cannot be loaded or have an unsupported ABI, because they may have hooks. */
struct hm_admin_modules hm_admin_modules_load(void);
void hm_admin_modules_fini(struct hm_admin_modules *modules);

/* ---- one call ---- */

struct hm_admin_call {
    /* Set by the caller. */
    struct hm_name role;
    const char *name; /* name of the check or step */
    bool has_role;
    const struct hm_conf_node *settings; /* may be NULL */
    struct hm_control_client *client;    /* NULL: the node is not running */
    bool stays_local;                    /* requests go only to the node of `client` */
    uint32_t timeout_ms;
    struct hm_findings *problems, *notes, *skipped;

    /* The error of the first request that the node did not answer; HM_OK: none. Later
     * requests of this call fail immediately. */
    enum hm_status failure;
    bool has_problem;
    struct hm_arena arena; /* memory of the replies */
};

/* Calls a hook, and frees the memory of its replies. */
void hm_admin_call_run(struct hm_admin_call *call, void (*hook)(struct hm_admin_call *call));
/* Like hm_admin_call_run, for a command that prints the findings immediately: problems and skipped
 * work on stderr, notes on `notes`. Sets the lists of findings itself. Returns the exit code. */
int hm_admin_call_report(struct hm_admin_call *call, void (*hook)(struct hm_admin_call *call),
                         FILE *notes);
