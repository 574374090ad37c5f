/* Finds the word that a misspelled one probably means, for "did you mean". */
#pragma once

#include <hivemind/base.h>

/* The edit distance (insert, delete, replace, swap neighbors), ignoring case. SIZE_MAX for words
 * of more than 63 bytes. */
size_t hm_conf_edit_distance(const char *a, const char *b);
