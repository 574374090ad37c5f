/* Prints JSON piece by piece, for lists that are too long to build as a tree first. The text is the
 * same as that of hm_json_append with JSON_COMPACT or JSON_INDENT(2). */
#pragma once

#include <hivemind/json.h>

/* Set `out` and `is_indented`, and leave the other fields zero. */
struct hm_json_printer {
    struct hm_buf *out;
    bool is_indented;
    bool has_items; /* the innermost open array or object has an item */
    unsigned depth; /* number of open arrays and objects */
};

/* Open and close an array with '[' and ']', or an object with '{' and '}'. */
void hm_json_printer_open(struct hm_json_printer *printer, char bracket);
void hm_json_printer_close(struct hm_json_printer *printer, char bracket);
/* Starts the next item of the open array if `key` is NULL, and otherwise of the open object. The
 * item's value must follow. */
void hm_json_printer_begin_item(struct hm_json_printer *printer, const char *key);
/* Prints a value, which still belongs to the caller. */
void hm_json_printer_put(struct hm_json_printer *printer, const json_t *value);
/* Prints `value` as the next item of the open array, and releases `value`. */
void hm_json_printer_add_item(struct hm_json_printer *printer, json_t *value);
