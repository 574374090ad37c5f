/* Checks a request_sites against the state, and determines the outcome for each name. */
#pragma once

#include "core/state/sites/declared_sites.h"
#include "core/state/state.h"

/* A site, a redirect or an undeclared name that the request affects. */
struct hm_planned_name {
    struct hm_bytes name;
    enum hm_site_action action;
    uint32_t change;               /* the position of the responsible change in the request */
    struct hm_declared_name after; /* for HM_SITE_DECLARE: valid and sorted */
};

/* A zeroed struct is valid. The batch points into the request, but not into the state. */
struct hm_site_batch {
    struct hm_planned_name *names; /* sorted and unique */
    size_t name_count;
    struct hm_change *changes; /* of the records; only hm_state_accepts_sites sets them */
    size_t change_count;
    /* After a refusal: */
    enum hm_status status;
    struct hm_site_refusal refusal;
    struct hm_buf reason;
    struct hm_arena arena;
};

/* Fills a zeroed batch from an untrusted request. Returns false if the request is refused. */
HM_MUST_USE bool hm_site_batch_make(struct hm_site_batch *batch, const struct hm_state *state,
                                    const struct hm_request_sites *request);
/* Records a refusal with its reason, and returns false. */
bool hm_site_batch_refuse(struct hm_site_batch *batch, struct hm_site_refusal refusal,
                          const char *format, ...) __attribute__((format(printf, 3, 4)));
/* Returns the entry of a name, or NULL. */
const struct hm_planned_name *hm_site_batch_find(const struct hm_site_batch *batch,
                                                 struct hm_bytes name);
bool hm_site_batch_has_wildcard(const struct hm_site_batch *batch);
void hm_site_batch_fini(struct hm_site_batch *batch);
