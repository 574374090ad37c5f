/* Where a node's state came from. A node that starts while no control node responds takes members
 * and records from another node that has all records. Nothing authenticates that state
 * (docs/security/index.md), so the node replaces it as soon as a control node responds. */
#pragma once

enum hm_provenance {
    HM_STATE_FROM_NOWHERE,
    HM_STATE_FROM_DISK,    /* the node's own data directory; it may be outdated */
    HM_STATE_FROM_PEER,    /* a node that is not a control node; unverified */
    HM_STATE_FROM_CONTROL, /* a trusted control node, since this node started */
};

/* The parts of the state arrive separately, so each part has its own provenance. */
struct hm_provenances {
    enum hm_provenance trusted; /* the list of trusted nodes; see trusted_nodes.h */
    enum hm_provenance members;
    enum hm_provenance records; /* while pages are loading: of the pages */
    /* The catalog. Unverified host configs can have versions that hide the true configs, so they
     * are dropped soon after the records have been verified. */
    enum hm_provenance services;
};
