/* A registry of unique names, implemented as a state machine for a replicated log. Used by the
 * `names` role and available to applications through libhivemind. */
#pragma once

#include "core/log/state_machine.h"
#include "core/name_registry/map.h"

/* Default limit on the total size of names and owners, chosen so that a snapshot stays within
 * the snapshot size limit. */
#define NAMES_BYTES_MAX (256u << 20)

/* A zeroed struct is a valid empty registry. */
struct names {
    size_t bytes_max; /* size limit; 0: NAMES_BYTES_MAX; must be the same on every participant */
    struct names_map map;
    struct hm_arena arena;                 /* memory for the current request */
    struct hm_buf answer;                  /* data of the last outcome */
    uint32_t snapshots;                    /* number of snapshots that were begun */
    struct names_snapshot_writer *writing; /* incremental snapshot in progress, or NULL */
};

/* The state machine, whose context is a struct names. Requests: names_register, names_release.
 * Queries: names_check, names_list. Responses: names_holder (for names_check, HM_NAME_TAKEN and
 * HM_DENIED) and names_page. */
extern const struct hm_machine names_machine;

/* Removes all names. */
void names_fini(struct names *names);
