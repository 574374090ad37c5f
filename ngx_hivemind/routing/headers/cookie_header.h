/* Finds the cookies of sticky sessions in a request's Cookie header. */
#pragma once

#include "core/base/bytes.h"

/* The value of a cookie has this many hexadecimal digits, in lower case. */
#define HM_STICKY_DIGITS 16

/* Stores the values of at most `count_max` cookies with this name, last cookie first, and returns
 * their number. Skips a cookie whose value has another format. */
size_t hm_cookie_header_read(struct hm_bytes header, struct hm_bytes name, uint64_t *values,
                             size_t count_max);
