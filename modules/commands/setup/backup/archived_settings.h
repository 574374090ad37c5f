/* The node configuration in a machine's archive, parsed in memory before any file is installed. No
 * plugin that the configuration names is loaded. Invalid values are ignored, because the setup
 * reports them in the installed files, where the operator can correct them. */
#pragma once

#include "core/plugin_host/loading/settings_reader.h"
#include "modules/commands/setup/backup/machine_archive.h"

/* All zero: empty. */
struct hm_archived_settings {
    struct hm_loader loader;
    struct hm_arena arena;
    struct hm_conf *conf;
    const struct hm_conf_node *root; /* nullptr: the archive has no hivemind.yaml */
    const char *drop_ins;            /* "conf.d" or "hivemind.d" */
};

/* Parses hivemind.yaml and its drop-in files into the empty `settings`. The origin of each value
 * has the path of its member. */
void hm_archived_settings_read(const struct hm_machine_archive *archive,
                               struct hm_archived_settings *settings);
/* Returns true if the configuration lists the role. */
[[nodiscard]] bool hm_archived_settings_has_role(const struct hm_archived_settings *settings,
                                                 const char *role);
/* Appends a line for each command, path and plugin that the configuration names. */
void hm_archived_settings_list_references(const struct hm_archived_settings *settings,
                                          struct hm_buf *out);
/* Appends `text`, the content of the file that sets the scalar `setting`, with `value` in place of
 * that scalar. Returns false, and appends nothing, if the scalar is not written literally. */
[[nodiscard]] bool hm_archived_settings_replace(struct hm_bytes text,
                                                const struct hm_conf_node *setting,
                                                const char *value, struct hm_buf *out);
void hm_archived_settings_fini(struct hm_archived_settings *settings);
