/* The origin of a node's state. A node that starts while no control node responds fetches the
 * members and records from another node that replicates the records. That state is not
 * authenticated (docs/security/index.md), so the node replaces it as soon as a control node
 * responds. */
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
    enum hm_provenance records; /* during an initial sync: the origin of the pages */
    /* The catalog. An unverified host config can have a version that hides the genuine config,
     * so unverified configs are dropped soon after the records have been verified. */
    enum hm_provenance services;
};
