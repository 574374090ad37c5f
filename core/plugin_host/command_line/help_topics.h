/* `hivemind help`: prints pages of the manual, or sections of pages. */
#pragma once

#include "core/base/bytes.h"

#define HM_TOPIC_LIST "topics" /* `hivemind help topics` lists the topics */

struct hm_topic {
    const char *name;
    const char *file;    /* the page, relative to docs/ */
    const char *heading; /* the heading of a section, or NULL for the whole page */
    const char *summary;
};

/* Returns the topics of the installed manual (docs/topics.txt) as a static array, whose last row
 * has the name NULL. Without a manual, that is the only row. */
const struct hm_topic *hm_topics(void);

/* Finds a topic by its name, or by the file name of its page with or without the folder and ".md".
 * Returns a static row, or NULL. */
const struct hm_topic *hm_topic_find(const char *name);
/* Appends an installed page, such as "reference/dns.md", to `text`. Prints an error and returns
 * false if the page cannot be read. */
bool hm_document_read(const char *name, struct hm_buf *text);
/* Prints a topic, formatted for a terminal. Returns the exit code. If `topic` is NULL, reports that
 * the manual is incomplete. */
int hm_topic_print(const struct hm_topic *topic);
/* Prints the name and the summary of each topic. Returns the exit code, after printing an error if
 * the manual is missing. */
int hm_topics_print(void);
/* Searches the headings of the manual for all `count` words. A word matches the beginning of a word
 * in a heading, ignoring case; a topic name limits the search to that page. Prints the section if
 * there is one best match, and otherwise lists the matches. Returns the exit code, which is
 * EXIT_USAGE if nothing matches. */
int hm_topic_search(char *const *words, size_t count);
