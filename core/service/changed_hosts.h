/* The hosts whose instances of a large service have changed. DNS and nginx *splice* such a change:
 * they encode only the instances of these hosts, and copy the other instances from the previous
 * records or route. */
#pragma once

#include "core/base/ids.h"

/* For more hosts, a rebuild is about as fast as a splice. */
constexpr size_t HM_CHANGED_HOSTS_MAX = 64;
/* A service is rebuilt after this number of splices, so that a wrong splice cannot persist. */
constexpr uint32_t HM_SPLICES_MAX = 1000;

/* Returns the number of instances from which a service is large. This is a function so that tests
 * can replace it with the linker option --wrap. */
[[nodiscard]] size_t hm_splice_instances_min();

/* A set of host names. A zeroed struct is an empty set. */
struct hm_changed_hosts {
    struct hm_name *names; /* in the order of the catalog's instances */
    size_t count;          /* at most HM_CHANGED_HOSTS_MAX */
    bool is_incomplete;    /* a host is missing, so the service must be rebuilt */
};

/* Adds a host unless the set has it. An empty name or a full set makes the set incomplete. */
void hm_changed_hosts_add(struct hm_changed_hosts *hosts, struct hm_bytes name);
/* Returns true if the set has this name, in the same letter case. */
[[nodiscard]] bool hm_changed_hosts_have(const struct hm_changed_hosts *hosts,
                                         struct hm_bytes name);
/* Frees the set, and leaves it empty. */
void hm_changed_hosts_fini(struct hm_changed_hosts *hosts);
