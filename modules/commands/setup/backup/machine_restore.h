/* Restores a machine from the file `machine` of a backup, for `hivemind restore` and `hivemind join
 * --restore`. Call the functions in the order of this file. Each function with a result returns the
 * exit code, after printing the reason of a failure. Without that file, only the setup runs. */
#pragma once

#include "modules/commands/setup/backup/machine_report.h"
#include "modules/commands/setup/setup.h"

enum { HM_OPTION_NO_CONFIG = 0x5a0 };

/* clang-format off */
#define HM_MACHINE_RESTORE_OPTIONS                                                                 \
    {"no-config", HM_OPTION_NO_CONFIG, NULL, 0,                                                    \
     "Install none of the backup's configuration files, for example after a compromise"},          \
    {"yes", 'y', NULL, 0,                                                                          \
     "Install a backup's configuration with role autoscaler or dc without confirmation"}
/* clang-format on */

/* Set the first two fields, and zero the others. */
struct hm_machine_restore {
    const struct hm_invocation *invocation;
    struct hm_setup *setup; /* with `backup_directory`; gets the defaults of the former machine */
    struct hm_buf file;
    struct hm_machine_archive archive;
    struct hm_archived_settings settings;
    struct hm_key key; /* for `join` */
    bool has_header;
    bool is_open;
    bool is_adopted;         /* the archive is of this machine, and provides its defaults */
    bool keeps_own_settings; /* --roles or --zone was given */
    bool installs;
};

/* Exits with a usage error if the options above were given without the option `restore_key`. */
void hm_machine_restore_check_options(const struct hm_invocation *invocation, int restore_key,
                                      struct argp_state *state);

/* Reads the file, and refuses it if it is damaged or not of `cluster` (0: any cluster). With
 * --no-config, that is only a warning. Changes nothing. */
[[nodiscard]] int hm_machine_restore_read(struct hm_machine_restore *restore, uint64_t cluster);
/* Decrypts and validates the file. If it has another key, and `accepts_old_key` is true, the
 * restore continues without the file. Changes nothing. */
[[nodiscard]] int hm_machine_restore_open(struct hm_machine_restore *restore,
                                          const struct hm_key *key, bool accepts_old_key);
/* Decides whether to install the files on this machine, which will be node `name`. The caller holds
 * the setup's lock. */
void hm_machine_restore_decide(struct hm_machine_restore *restore, const struct hm_name *name,
                               bool keeps_own_settings);
/* Unpacks and installs the files, runs the setup, and reports what was not restored. hivemind.yaml
 * is installed last, so the call can be repeated after an interruption at any point. */
[[nodiscard]] int hm_machine_restore_run(struct hm_machine_restore *restore);

/* For `join`, instead of the four functions above. Before the enrollment: reads the file, and
 * takes the default roles and, if `name` is empty, the name from its header. */
[[nodiscard]] int hm_machine_restore_begin_join(struct hm_machine_restore *restore,
                                                struct hm_name *name);
/* After the enrollment, or on a machine that already is a member. */
[[nodiscard]] int hm_machine_restore_finish_join(struct hm_machine_restore *restore);

void hm_machine_restore_fini(struct hm_machine_restore *restore);
