/* The claims that wait for a declaration. An instance with --internal serves only names that have
 * an allowlist (core/service/site_selection.h), so it must not obtain another name for its service:
 * the instances without virtual hosts would serve that name to all clients. */
#pragma once

#include "core/state/view/view.h"

/* A virtual host of one instance. */
struct hm_listed_name {
    struct hm_claim claim;
    unsigned required; /* the traits that the instance requires */
    bool is_served;
};

/* The claims of one host. Points into an arena, and stays valid while the state changes. */
struct hm_waiting_claims {
    struct hm_bytes config;       /* the encoded config; empty: no instance requires anything */
    struct hm_listed_name *items; /* the virtual hosts of all instances, sorted */
    size_t count;
};

/* Evaluates the committed config of a host against the current declarations. */
struct hm_waiting_claims hm_waiting_claims_find(const struct hm_view *view,
                                                const struct hm_id *host, struct hm_arena *arena);
/* Returns only the names that a failed host has left granted, and that its instances may not serve
 * under the declarations in `records`. A name can occur more than once. */
struct hm_waiting_claims hm_waiting_claims_of_failure(const struct hm_view *view,
                                                      const struct hm_records *records,
                                                      const struct hm_recent_failure *failure,
                                                      struct hm_arena *arena);
/* Returns true if instances of the claim's service list the name, but none may serve it. */
bool hm_claim_waits(const struct hm_waiting_claims *waiting, const struct hm_claim *claim);
/* Returns true if an instance of the claim's service lists the name, but may not serve it, even if
 * another instance holds the claim. Then writes `reason`, whose size is HM_REASON_BYTES. */
bool hm_claim_explain_waiting_instance(const struct hm_waiting_claims *waiting,
                                       const struct hm_claim *claim, char *reason);
