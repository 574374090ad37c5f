/* The services that count as restricted while they have no instance: a guard (retained_rules.h)
 * with such a target denies all clients. A service is restricted if it is exclusive, has a retained
 * allowlist, or owns or has reserved a name with a stored allowlist. */
#pragma once

#include "core/state/records.h"

/* A zeroed struct is an empty set. */
struct hm_restricted_services {
    struct hm_bytes *names; /* in lower case, sorted and unique */
    size_t count;
    struct hm_arena arena;
};

/* Adds the services that these records restrict. Visits every stored and retained allowlist, and
 * every use of a service by a declared site. */
void hm_restricted_services_add(struct hm_restricted_services *set,
                                const struct hm_records *records);
/* Ignores the letter case of `service`. */
bool hm_restricted_services_have(const struct hm_restricted_services *set,
                                 const struct hm_name *service);
bool hm_restricted_services_equal(const struct hm_restricted_services *a,
                                  const struct hm_restricted_services *b);
/* Frees the set and leaves it empty. */
void hm_restricted_services_fini(struct hm_restricted_services *set);
