/* Decides what a restore does with a dataset. modules/roles/store/README.md has the table. */
#pragma once

#include <hivemind/types.h>

enum hm_dataset_state : uint8_t {
    HM_DATASET_RESPONDS,      /* a read succeeds */
    HM_DATASET_MISSING,       /* the cluster has no dataset of that name */
    HM_DATASET_GONE,          /* no replica is on a member with the store role */
    HM_DATASET_SILENT,        /* the status or a read fails for another reason */
    HM_DATASET_NO_STORE_NODE, /* no member has the store role */
};

/* What the cluster reports about a dataset. */
struct hm_dataset_facts {
    enum hm_dataset_state state;
    bool has_rows;
    bool was_dropped; /* after the backup that was restored */
    /* See dataset_details.h. All are false unless the command's own node has the store role. */
    bool has_only_own_replicas;
    bool has_other_store_node;
    bool has_file;
    bool has_replica_file;
};

/* What the command knows besides. */
struct hm_restore_facts {
    bool is_named;      /* the operator has named the dataset */
    bool has_progress;  /* a progress file exists */
    bool is_unfinished; /* that file has this dump's hash and the dataset's id */
    bool is_deferred;   /* an earlier run has deferred the dataset */
    hm_ms elapsed_ms;   /* since the command has begun */
};

enum hm_restore_action : uint8_t {
    HM_RESTORE_WAIT,     /* decide again in a moment */
    HM_RESTORE_LEAVE,    /* change nothing */
    HM_RESTORE_DEFER,    /* leave the dataset, and keep its dump for a later run */
    HM_RESTORE_CONTINUE, /* import the unfinished lines */
    HM_RESTORE_IMPORT,   /* import all lines into the existing dataset */
    HM_RESTORE_CREATE,   /* create the dataset, and import */
    HM_RESTORE_RECREATE, /* drop the dataset without deleting a file, create it, and import */
};

struct hm_restore_decision {
    enum hm_restore_action action;
    bool needs_confirmation;
};

/* The time within which the cluster detects a lost node. No decision waits longer. */
constexpr hm_ms HM_RESTORE_DETECTION_MS = 60'000;

/* A pure function. Unless the dataset is named, waiting ends only in a decision that leaves the
 * dataset alone, or that completes an earlier run. */
struct hm_restore_decision hm_restore_decide(const struct hm_dataset_facts *dataset,
                                             const struct hm_restore_facts *restore);
