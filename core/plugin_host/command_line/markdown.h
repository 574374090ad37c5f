/* Renders the Markdown pages of the manual on a terminal. */
#pragma once

#include "core/base/bytes.h"

/* A section of a page. Both views point into the text of the page. */
struct hm_markdown_section {
    size_t level;          /* 2 for "## Ports" */
    struct hm_bytes title; /* the heading without the number signs */
    struct hm_bytes text;  /* from the heading to the end of the last subsection */
};

/* Prints `text` to stdout, wrapped at `width` characters. Code blocks are not wrapped. With `bold`,
 * headings are highlighted with terminal escape sequences. */
void hm_markdown_print(struct hm_bytes text, size_t width, bool bold);
/* Finds the next heading of any level in `*rest`, and advances `*rest` to the following line.
 * Returns false, and leaves `*section` unchanged, if there are no more headings. */
bool hm_markdown_next_section(struct hm_bytes *rest, struct hm_markdown_section *section);
