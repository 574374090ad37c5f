/* The text of the file `format` in a data directory. The node and libhivemind both read the file,
 * so this code must not depend on the node. */
#pragma once

#include "core/wire/message.h"

struct hm_format_file {
    unsigned format;  /* the feature level that the stored data requires */
    char release[32]; /* the release that wrote the file, NUL-terminated */
};

/* Appends the text for a feature level, with the version of this release. */
void hm_format_file_put(uint32_t level, struct hm_buf *out);

/* Parses the text. Returns false and leaves `out` unchanged if the text is corrupt. */
HM_MUST_USE bool hm_format_file_parse(struct hm_bytes content, struct hm_format_file *out);
