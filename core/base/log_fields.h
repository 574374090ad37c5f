/* Formats the key=value pairs of a logfmt line, so that no argument can end its value. */
#pragma once

#include "core/base/bytes.h"

#include <stdarg.h>

/* Appends the result of printf for a format such as `name=%s reason="%s"`. Quotes and backslashes
 * in a value are escaped, a value gets quotes if it needs them, and a value is cut after 800 bytes.
 * A conversion outside of a value, as in `module=%s %s`, inserts finished pairs unchanged. Control
 * characters remain for the logger to replace. */
[[gnu::format(printf, 2, 0)]] void hm_log_fields_format(struct hm_buf *out, const char *format,
                                                        va_list arguments);

/* Calls hm_log_fields_format with the variable arguments of the calling function. */
#define HM_LOG_FIELDS(out, format)                    \
    do {                                              \
        va_list arguments;                            \
        va_start(arguments, format);                  \
        hm_log_fields_format(out, format, arguments); \
        va_end(arguments);                            \
    } while (0)
