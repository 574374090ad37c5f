/* What the setup steps of all modules share: their state, and the functions that change files and
 * report each change. */
#pragma once

#include "core/io/machine/generated_file.h"
#include "modules/lib/hooks/extension.h"
#include "modules/lib/installer/plan.h"

struct hm_setup_steps {
    const struct hm_setup_plan *plan;
    const struct hm_admin_modules *modules;
    uid_t uid; /* the daemon's user */
    gid_t gid;
    unsigned changes;        /* number of changes that were printed */
    bool needs_manual_start; /* without systemd: the user must start something */
    struct hm_buf advice;    /* lines about what the user must do elsewhere */
};

/* Prints a line about a change, and counts it. */
void hm_setup_print(struct hm_setup_steps *steps, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

/* Renames a directory, if it exists, to *.old, and prints that. Returns the exit code. */
int hm_setup_quarantine(const char *directory);

/* The owner and the mode of generated files. */
extern const struct hm_file_owner hm_setup_root_file;

/* A generated file, with its previous content, to undo the change. */
struct hm_setup_file {
    const char *path;
    enum hm_generated_file_state previous_state;
    struct hm_buf before;
};
/* Writes the file, unless it is up to date, or was edited by the user (which is printed). Returns
 * the exit code. */
int hm_setup_write_file(struct hm_setup_steps *steps, const char *path, const struct hm_buf *text,
                        struct hm_setup_file *out);
bool hm_setup_file_was_written(const struct hm_setup_file *file);
void hm_setup_revert(const struct hm_setup_file *file);
void hm_setup_file_fini(struct hm_setup_file *file);
