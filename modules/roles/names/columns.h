/* The JSON and the table of the registry's replies, for the commands and the HTTP routes. */
#pragma once

#include "modules/lib/output/column_printer.h"

extern const struct hm_column hm_names_item_columns[]; /* for struct hm_names_item */
extern const struct hm_column hm_names_page_columns[]; /* for struct hm_names_page */
