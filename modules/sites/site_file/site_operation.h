/* The sequence of requests behind a site command or its HTTP route. The operation does no I/O: the
 * caller sends each request to a control node, and passes the reply to hm_site_operation_input. */
#pragma once

#include "modules/sites/site_file/site_plan.h"

enum hm_site_verb {
    HM_SITE_VERB_READ, /* only fills `inventory` */
    HM_SITE_VERB_LIST,
    HM_SITE_VERB_EXPORT,
    HM_SITE_VERB_APPLY,
    HM_SITE_VERB_DELETE,
};

static inline bool hm_site_verb_is_change(enum hm_site_verb verb)
{
    return verb == HM_SITE_VERB_APPLY || verb == HM_SITE_VERB_DELETE;
}

/* The next request. An operation skips the steps that it does not need. */
enum hm_site_step {
    HM_SITE_STEP_SYNC,   /* an empty commit, so that a lagging node cannot report "unchanged" */
    HM_SITE_STEP_KEPT,   /* the sites that nginx keeps after a restore */
    HM_SITE_STEP_LIST,   /* a page of the names, from a control node */
    HM_SITE_STEP_REVIEW, /* the comparison of the states before and after the plan */
    HM_SITE_STEP_COMMIT, /* the only step that changes the cluster */
    HM_SITE_STEP_DONE,
};

/* Zero-initialize the struct, and set the inputs. */
struct hm_site_operation {
    /* Inputs: */
    enum hm_site_verb verb;
    struct hm_site_file file; /* to apply; after an export, the exported sites */
    const char *name;         /* of the site to delete, in any letter case; borrowed */
    struct hm_site_policy policy;
    bool is_forced;
    bool takes_over;
    bool is_dry_run;
    uint32_t wait_ms; /* for the commit and for nginx; at most HM_SITES_WAIT_MS_MAX */

    /* Results: */
    enum hm_site_step step;
    enum hm_status status; /* an error ends the operation */
    struct hm_buf error;
    bool requires_force;                     /* the error; `result` has the plan and its effects */
    const struct hm_site_place *error_place; /* of the refused site, in `file`; or NULL */
    /* The response that the HTTP API documents, without the warnings. From HM_SITE_STEP_COMMIT on,
     * the object describes the plan. An export fills `file` instead. */
    json_t *result;
    json_t *warnings;                   /* an array of sentences */
    struct hm_site_inventory inventory; /* complete after a read or a list */

    /* Private: */
    struct hm_site_inventory kept;
    struct hm_site_plan plan;
    struct hm_buf body;
};

/* A request to the role `control`. */
struct hm_site_query {
    uint32_t number;
    struct hm_bytes body; /* valid until the next call for the operation */
    uint32_t wait_ms;     /* how long the role may take, in addition to the usual timeout */
};

/* Sets `query` to the next request. Returns false if the operation has ended. */
HM_MUST_USE bool hm_site_operation_next(struct hm_site_operation *operation,
                                        struct hm_site_query *query);
/* Processes the untrusted reply to that request, including a failure. */
void hm_site_operation_input(struct hm_site_operation *operation, const struct hm_answer *reply);
void hm_site_operation_fini(struct hm_site_operation *operation);
