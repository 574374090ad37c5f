#include "modules/roles/store/backup/dataset_decision.h"

/* Running store nodes load the restored state within this time, and then write the records of the
 * datasets that were created after the backup. */
static constexpr hm_ms FOLLOW_MS = 5'000;
/* A restored node has a new id, and reclaims the replica on its disk within this time. */
static constexpr hm_ms RECLAIM_MS = 10'000;

/* Returns `action` once the command has run for `wait_ms`. */
static struct hm_restore_decision decide_after(const struct hm_restore_facts *restore,
                                               hm_ms wait_ms, enum hm_restore_action action)
{
    return (struct hm_restore_decision){.action = restore->elapsed_ms < wait_ms ? HM_RESTORE_WAIT
                                                                                : action};
}

/* An empty dataset can be in use, like a queue whose jobs are complete. */
static struct hm_restore_decision decide_responding(const struct hm_dataset_facts *dataset,
                                                    const struct hm_restore_facts *restore)
{
    if (restore->is_unfinished) {
        return (struct hm_restore_decision){.action = HM_RESTORE_CONTINUE};
    }
    if (restore->is_named) {
        return (struct hm_restore_decision){.action = HM_RESTORE_IMPORT,
                                            .needs_confirmation = dataset->has_rows};
    }
    return (struct hm_restore_decision){.action = HM_RESTORE_LEAVE};
}

static struct hm_restore_decision decide_missing(const struct hm_restore_facts *restore)
{
    if (restore->is_named) {
        return (struct hm_restore_decision){.action = HM_RESTORE_CREATE};
    }
    const bool was_begun = restore->has_progress || restore->is_deferred;
    return decide_after(restore, FOLLOW_MS, was_begun ? HM_RESTORE_CREATE : HM_RESTORE_LEAVE);
}

/* The restored record can be older than the real replicas, so the record alone proves no loss. */
static bool is_lost_here(const struct hm_dataset_facts *dataset)
{
    return dataset->has_only_own_replicas && !dataset->has_other_store_node &&
           !dataset->was_dropped && !dataset->has_file;
}

/* A stopped machine cannot be told from a lost machine, and has newer rows than the backup. */
static struct hm_restore_decision decide_gone(const struct hm_dataset_facts *dataset,
                                              const struct hm_restore_facts *restore)
{
    if (is_lost_here(dataset)) {
        return (struct hm_restore_decision){.action = HM_RESTORE_RECREATE};
    }
    struct hm_restore_decision decision =
        decide_after(restore, dataset->has_replica_file ? RECLAIM_MS : 0,
                     restore->is_named ? HM_RESTORE_RECREATE : HM_RESTORE_DEFER);
    decision.needs_confirmation = decision.action == HM_RESTORE_RECREATE;
    return decision;
}

struct hm_restore_decision hm_restore_decide(const struct hm_dataset_facts *dataset,
                                             const struct hm_restore_facts *restore)
{
    switch (dataset->state) {
    case HM_DATASET_RESPONDS:
        return decide_responding(dataset, restore);
    case HM_DATASET_MISSING:
        return decide_missing(restore);
    case HM_DATASET_GONE:
        return decide_gone(dataset, restore);
    case HM_DATASET_NO_STORE_NODE:
        return decide_after(restore, FOLLOW_MS, HM_RESTORE_DEFER);
    case HM_DATASET_SILENT:
        break;
    }
    return decide_after(restore, HM_RESTORE_DETECTION_MS, HM_RESTORE_DEFER);
}
