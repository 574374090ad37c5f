/* Converts between text and the values of configuration keys. */
#pragma once

#include "core/conf/tree.h"

#include <hivemind/base.h>

/* Words for messages about a type. */
struct hm_conf_type_terms {
    const char *word;    /* name of the type, such as "duration" */
    const char *article; /* the name with its article, such as "a duration" */
    const char *example; /* how to write a valid value; NULL if any text is valid */
};

const struct hm_conf_type_terms *hm_conf_type_terms(enum hm_conf_type type);

/* Parses `text` by the type of `node->key`, and stores the value in the node; the text is copied
 * into `arena`. False, with a sentence in `why`: invalid value. */
bool hm_conf_value_read(struct hm_conf_node *node, const char *text, struct hm_arena *arena,
                        struct hm_buf *why);

/* Returns the choice of `key` that the misspelled `text` probably means, or NULL. */
const char *hm_conf_find_similar_choice(const struct hm_conf_key *key, const char *text);

/* True when the text is a value of this type: TEXT (not empty), LABEL, SERVICE, DOMAIN,
 * HOST. */
bool hm_conf_name_fits(enum hm_conf_type type, const char *text);

/* Parses IP/BITS. All host bits must be zero. */
bool hm_conf_read_prefix(const char *text, struct hm_addr *out, int64_t *bits_out);

/* Parses a Go-style duration into milliseconds, with fractions and multiple units: "500ms",
 * "1.5h", "1m30s". If `bare`, a number without a unit means seconds. */
bool hm_duration_read(const char *text, bool bare, uint64_t *ms);

/* Appends a number in the largest unit that divides it: a duration of 60000 becomes "1m". */
void hm_conf_number_print(enum hm_conf_type type, int64_t number, struct hm_buf *out);
