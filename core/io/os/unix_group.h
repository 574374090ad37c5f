/* The group `hivemind`, whose members may use the nodes of this machine. */
#pragma once

#include <stdbool.h>
#include <sys/types.h>

#define HM_GROUP "hivemind"

/* Finds the number of the group. False when /etc/group has none, and `out` is untouched. The name
 * service (NSS) is not used, because its libraries would stay in the memory of every node, and are
 * larger than the program. */
bool hm_group_find(gid_t *out);
