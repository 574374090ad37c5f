/* The state of the `near` filter, for the status report. */
#pragma once

#include <stddef.h>

/* Returns the name of data center `i` in the state of a `near` filter, or NULL if `i` is out of
 * range. */
const char *hm_dns_near_name(const void *state, size_t i);
