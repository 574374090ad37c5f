#include "core/node/shared/data_format.h"

#include "core/base/release.h"
#include "core/node/shared/data_directory.h"
#include "core/node/shared/node_struct.h"

#include <stdio.h>
#include <string.h>

/* A line of text, not an encoded message, so that every later release and people can read it. */
#define FORMAT_TEXT      "format %u, written by hivemind %31s"
#define FORMAT_BYTES_MAX 128u
#define RELEASE_BYTES    32u

struct hm_data_format {
    uint32_t number; /* the format that file `format` names; 0: there is no file */
};

const struct hm_part hm_part_data_format = {.size = sizeof(struct hm_data_format)};

static bool parse_format(struct hm_bytes content, unsigned *format, char release[RELEASE_BYTES])
{
    char text[FORMAT_BYTES_MAX];
    size_t size = content.size < sizeof text ? content.size : sizeof text - 1;
    memcpy(text, content.data, size);
    text[size] = 0;
    return sscanf(text, FORMAT_TEXT, format, release) == 2;
}

bool hm_data_format_is_obsolete(struct hm_bytes content)
{
    char release[RELEASE_BYTES];
    unsigned format;
    return parse_format(content, &format, release) && format < HM_FEATURE_OLDEST;
}

void hm_data_format_put(uint32_t level, struct hm_buf *out)
{
    hm_buf_printf(out, "format %u, written by hivemind " HM_VERSION "\n", level);
}

static enum hm_status check_text(struct hm_node *node, struct hm_bytes content,
                                 struct hm_buf *error)
{
    char release[RELEASE_BYTES];
    unsigned format;
    if (!parse_format(content, &format, release)) {
        hm_buf_printf(error, "file " HM_NODE_FORMAT_FILE " in the data directory is corrupt: it "
                             "does not name the release that wrote the directory. Copy the file "
                             "from another node that runs the same release");
        return HM_DAMAGED;
    }
    if (format > node->config.feature) {
        hm_buf_printf(error,
                      "the data directory was written by a newer release, hivemind %s, in format "
                      "%u. This release, " HM_VERSION
                      ", reads formats up to %u: run hivemind %s or later",
                      release, format, node->config.feature, release);
        return HM_WRONG_FEATURE;
    }

    node->data_format->number = format;
    return HM_OK;
}

enum hm_status hm_data_format_check(struct hm_node *node, const struct hm_disk_file *files,
                                    size_t count, struct hm_buf *error)
{
    const struct hm_disk_file *found =
        HM_FIND(files, count, file, strcmp(file->name, HM_NODE_FORMAT_FILE) == 0);
    return found ? check_text(node, found->content, error) : HM_OK;
}

void hm_data_format_keep(struct hm_node *node)
{
    uint32_t level = node->control.state ? hm_state_feature(node->control.state) : 0;

    uint32_t format = hm_max(level, HM_FEATURE_OLDEST);
    if (format <= node->data_format->number) {
        return;
    }
    HM_LOCAL(hm_buf, text);
    hm_data_format_put(format, &text);
    hm_data_keep_file(node, HM_NODE_FORMAT_FILE, hm_buf_view(&text));
    node->data_format->number = format;
}
