/* Proposes the split that ends a failing deployment. */
#pragma once

#include <jansson.h>

/* Returns a new array with the arguments of `hivemind split`, such as ["v1=100"], that give the
 * shares of the failing versions to the largest version that works. `versions` is the array of GET
 * /traffic. The result is empty if nothing fails, or if there is no clear choice: a version with a
 * share of 0 is chosen only if no other version works, as after a blue-green switch. */
json_t *hm_rollback_propose(const json_t *versions);
