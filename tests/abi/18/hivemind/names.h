/* libhivemind: a registry of unique names on top of a replicated log. This is the embeddable
 * equivalent of the `names` role. Registration is an atomic test-and-set, committed by a quorum.
 *
 * A name belongs to one owner until that owner releases it. Names and owners are 1 to 255 bytes of
 * UTF-8 without control characters, compared bytewise. See modules/roles/names/README.md for the
 * guarantees. The general rules in <hivemind/log.h> apply. */
#ifndef HIVEMIND_NAMES_H
#define HIVEMIND_NAMES_H

#include <hivemind/log.h>

#ifdef __cplusplus
extern "C" {
#endif

#define HIVEMIND_NAME_BYTES_MAX 255u
/* Maximum total size of all names and owners, plus 16 bytes each. */
#define HIVEMIND_NAMES_BYTES_MAX (4u << 20)

struct hivemind_names;

struct hivemind_names_config {
    const char *log; /* name of a log dedicated to the registry */
    /* As in struct hivemind_log_config. */
    bool joins;
    const void *snapshot;
    size_t snapshot_size;
};

/* Opens a participant whose state machine is the registry. `*out` is valid until the participant
 * is closed or the server is freed. Peers and errors are as for hivemind_open. */
HM_MUST_USE enum hm_status hivemind_names_open(struct hivemind_server *server,
                                               const struct hivemind_names_config *config,
                                               const struct hivemind_peer *peers, size_t peer_count,
                                               struct hivemind_names **out);
/* Returns the underlying participant, for membership, state and snapshot calls. The machine
 * rejects entries that are not submitted through the functions below. */
struct hivemind_participant *hivemind_names_participant(struct hivemind_names *names);

struct hivemind_name {
    const char *name;
    const char *owner;
    uint64_t index;   /* index of the entry that registered the name; 0: no longer known */
    uint64_t time_ms; /* log time of the registration */
};

/* Called once, from hivemind_step, for every accepted call. `held` is the name and its owner, or
 * NULL if no owner is known. `reason` may be empty. Both are valid only during the call. */
typedef void hivemind_names_done(void *context, enum hm_status status,
                                 const struct hivemind_name *held, const char *reason);

/* Registers a name. Results: HM_OK (`owner` owns the name, now or already), HM_NAME_TAKEN
 * (`held` has the current owner), HM_FULL (HIVEMIND_NAMES_BYTES_MAX). Immediate errors:
 * HM_BAD_ARGUMENT (invalid name or owner). The results and errors of hivemind_submit also apply. */
HM_MUST_USE enum hm_status hivemind_names_register(struct hivemind_names *names, const char *name,
                                                   const char *owner, hivemind_names_done *done,
                                                   void *context);
/* Releases a name. Results: HM_OK (released), HM_NOT_FOUND (not registered), HM_DENIED (`held`
 * has a different owner). Otherwise works like hivemind_names_register. */
HM_MUST_USE enum hm_status hivemind_names_release(struct hivemind_names *names, const char *name,
                                                  const char *owner, hivemind_names_done *done,
                                                  void *context);
/* Looks up a name. The read is linearizable: it sees every change that completed before this
 * call. Results: HM_OK with `held`, HM_NOT_FOUND, HM_REMOVED, HM_TIMEOUT. Immediate errors:
 * HM_BAD_ARGUMENT, and the errors of hivemind_barrier. */
HM_MUST_USE enum hm_status hivemind_names_check(struct hivemind_names *names, const char *name,
                                                hivemind_names_done *done, void *context);

/* Calls `visit` for every name that starts with `prefix`, in byte order, until it returns false.
 * Reads the local state; call hivemind_barrier first for a linearizable read. `visit` must not
 * call functions of this registry. Errors: HM_NOT_STARTED. */
HM_MUST_USE enum hm_status
hivemind_names_list(struct hivemind_names *names, const char *prefix,
                    bool (*visit)(void *context, const struct hivemind_name *name), void *context);

#ifdef __cplusplus
}
#endif

#endif
