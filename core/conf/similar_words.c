#include "core/conf/similar_words.h"

#include <hivemind/base.h>

#include <ctype.h>
#include <string.h>

#define WORD_BYTES_MAX 63u

/* Optimal string alignment distance, with three rows of the matrix. */
size_t hm_conf_edit_distance(const char *a, const char *b)
{
    size_t a_size = strlen(a);
    size_t b_size = strlen(b);
    if (a_size > WORD_BYTES_MAX || b_size > WORD_BYTES_MAX) {
        return SIZE_MAX;
    }
    size_t rows[3][WORD_BYTES_MAX + 1];
    size_t *before = rows[0], *above = rows[1], *row = rows[2];
    for (size_t j = 0; j <= b_size; j++) {
        above[j] = j;
    }
    for (size_t i = 1; i <= a_size; i++) {
        row[0] = i;
        for (size_t j = 1; j <= b_size; j++) {
            int char_a = tolower((unsigned char)a[i - 1]);
            int char_b = tolower((unsigned char)b[j - 1]);
            row[j] = hm_min(hm_min(above[j], row[j - 1]) + 1, above[j - 1] + (char_a != char_b));
            if (i > 1 && j > 1 && char_a == tolower((unsigned char)b[j - 2]) &&
                char_b == tolower((unsigned char)a[i - 2])) {
                row[j] = hm_min(row[j], before[j - 2] + 1);
            }
        }
        size_t *oldest = before;
        before = above;
        above = row;
        row = oldest;
    }
    return above[b_size];
}

const char *hm_text_best_match(const char *word, const char *best, const char *candidate)
{
    size_t allowed = strlen(word) < 4 ? 1 : hm_min(strlen(word) / 3 + 1, 3);
    /* At least half of a short word must match: "ttl" is not a misspelling of "tcp". */
    size_t distance = hm_conf_edit_distance(word, candidate);
    if (distance > allowed || distance * 2 > strlen(candidate)) {
        return best;
    }
    return best && hm_conf_edit_distance(word, best) <= distance ? best : candidate;
}
