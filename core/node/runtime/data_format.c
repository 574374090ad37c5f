#include "core/node/runtime/data_format.h"

#include "core/base/release.h"
#include "core/log/format_file.h"
#include "core/node/runtime/data_directory.h"
#include "core/node/runtime/node_struct.h"
#include "core/state/membership/control_release.h"

#include <string.h>

struct hm_data_format {
    uint32_t number;  /* the format in the file `format`; 0: the file does not exist */
    bool had_journal; /* the directory had a journal when the node started */
};

const struct hm_subsystem hm_subsystem_data_format = {.size = sizeof(struct hm_data_format)};

static enum hm_status check_text(struct hm_node *node, struct hm_bytes content,
                                 struct hm_buf *error)
{
    struct hm_format_file file;
    if (!hm_format_file_parse(content, &file)) {
        hm_buf_printf(error, "file " HM_NODE_FORMAT_FILE " in the data directory is corrupt: it "
                             "does not name the release that wrote the directory. Copy the file "
                             "from another node that runs the same release");
        return HM_DAMAGED;
    }
    if (file.format > node->config.feature) {
        hm_buf_printf(error,
                      "the data directory was written by a newer release, hivemind %s, in format "
                      "%u. This release, " HM_VERSION
                      ", reads formats up to %u: run hivemind %s or later",
                      file.release, file.format, node->config.feature, file.release);
        return HM_WRONG_FEATURE;
    }
    /* A journal of release 1.3 stays refused, because this state machine would derive different
     * events from its entries. */
    if (node->data_format->had_journal && file.format < HM_FEATURE_JOURNAL_OLDEST) {
        hm_buf_printf(
            error,
            "the data directory has the Raft log of hivemind %s, which this release "
            "cannot replay. The log is unchanged. Install that release again, and upgrade "
            "the cluster to release 2.0.0 first. If the other control nodes are already "
            "upgraded, run `hivemind control rejoin` instead. " HM_UPGRADE_HELP,
            file.release);
        return HM_WRONG_FEATURE;
    }

    node->data_format->number = file.format;
    return HM_OK;
}

enum hm_status hm_data_format_check(struct hm_node *node, const struct hm_disk_file *files,
                                    size_t count, struct hm_buf *error)
{
    const struct hm_disk_file *found =
        HM_FIND(files, count, file, strcmp(file->name, HM_NODE_FORMAT_FILE) == 0);
    node->data_format->had_journal =
        HM_FIND(files, count, file, strncmp(file->name, "journal-", 8) == 0);
    return found ? check_text(node, found->content, error) : HM_OK;
}

void hm_data_format_update(struct hm_node *node)
{
    uint32_t level = node->control.state ? hm_state_feature(node->control.state) : 0;
    bool has_journal = node->is_control || node->data_format->had_journal;
    uint32_t format = has_journal ? hm_max(level, HM_FEATURE_JOURNAL_OLDEST) : HM_FEATURE_OLDEST;
    if (format <= node->data_format->number) {
        return;
    }
    HM_LOCAL(hm_buf, text);
    hm_format_file_put(format, &text);
    hm_data_save_file(node, HM_NODE_FORMAT_FILE, hm_buf_view(&text));
    node->data_format->number = format;
}
