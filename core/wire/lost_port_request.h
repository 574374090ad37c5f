/* The request with which `announce` learns whether its instance has taken a lost port. */
#pragma once

#include <stdint.h>

/* A request of a command to the role `host` on the same node, since release 3.0. The body is
 * "SERVICE PORT". Returns the same words for another instance that has lost its application's port
 * to that instance, or nothing. */
constexpr uint32_t HM_LOST_PORT_REQUEST = 3;
