/* The directives for static files, which the blocks of plain files and of PHP share. */
#pragma once

#include "core/base/bytes.h"
#include "core/service/block_definition.h"

/* The only name that is served although a dot precedes it (RFC 8615). */
#define HM_SERVED_DOT_NAME "well-known"
/* Regular expressions for paths that are never sent. The second ignores letter case, and matches
 * files with one of the `extensions`, and the copies that editors and installers leave. */
#define HM_DOT_PATTERN                "/\\.(?!" HM_SERVED_DOT_NAME "(/|\\z))"
#define HM_SOURCE_PATTERN(extensions) "\\.(?i:(" extensions ")" HM_COPY_PATTERN ")\\z"
#define HM_PHP_EXTENSIONS             "php\\d?|phtml"
/* The ending of such a copy: any sequence of punctuation, digits and these words. */
#define HM_COPY_PATTERN                                                                      \
    "(?:[-._~#](?:[-._~#\\d]++|backup|bak|bkp?|copy|default|disabled|dist|dpkg|example|new|" \
    "off|old|original|orig|rej|rpm|sample|saved?|sw[a-p]|te?mp|ucf)*+)?"

/* The directives that handle a missing file, as lines of a location. Each text may be empty. */
struct hm_missing_files {
    const char *html;   /* for a path with the extension of HTML */
    const char *assets; /* for some extensions of scripts and data files */
    const char *other;
};

/* Returns true if HM_DOT_PATTERN matches `path`, which begins with a slash, and so every path below
 * it. */
[[nodiscard]] bool hm_static_files_hides(const char *path);
/* Appends the root, and the settings of the `server` block except `disable_symlinks`. */
void hm_static_files_write_settings(const struct hm_block_definition *block, struct hm_buf *out);
/* Appends a location that returns `status` for each hidden path of the definition. */
void hm_static_files_write_hidden(const struct hm_block_definition *block, unsigned status,
                                  struct hm_buf *out);
/* Appends the locations that send files. They must follow the locations that refuse paths. */
void hm_static_files_write_locations(const struct hm_missing_files *missing, struct hm_buf *out);
/* Appends the lines of a location that adds the final slash to the requested path. */
void hm_static_files_write_redirect(unsigned status, struct hm_buf *out);
