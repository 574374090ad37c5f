/* libhivemind: a registry of unique names, on a log of the program's own. What role `names` is to
 * `hivemind names`, this is to a program: asked and added in one atomic step, kept by a quorum.
 *
 * A name belongs to one owner until he releases it. Both are texts: 1 to 255 bytes of UTF-8 without
 * control characters, compared byte by byte. docs/develop/unique-names.md says what is promised.
 *
 * The rules of <hivemind/log.h> hold here too. */
#ifndef HIVEMIND_NAMES_H
#define HIVEMIND_NAMES_H

#include <hivemind/log.h>

#ifdef __cplusplus
extern "C" {
#endif

#define HIVEMIND_NAME_BYTES_MAX  255u
#define HIVEMIND_NAMES_BYTES_MAX (4u << 20) /* of all names and owners, and 16 bytes for each */

struct hivemind_names;

struct hivemind_names_config {
    const char *log; /* name of the log, which has no other entries */
    /* As in struct hivemind_log_config. */
    bool joins;
    const void *snapshot;
    size_t snapshot_size;
};

/* A participant whose state machine is the registry; lives as long as the server, or until
 * hivemind_close of the participant. Peers and errors as hivemind_open. */
HM_MUST_USE enum hm_status hivemind_names_open(struct hivemind_server *server,
                                               const struct hivemind_names_config *config,
                                               const struct hivemind_peer *peers, size_t peer_count,
                                               struct hivemind_names **out);
/* The participant of the registry, for its members, state and snapshot. Entries that are submitted
 * to it in another way than by the functions below are refused by the machine. */
struct hivemind_participant *hivemind_names_participant(struct hivemind_names *names);

struct hivemind_name {
    const char *name;
    const char *owner;
    uint64_t index;   /* index of the entry that registered the name; 0: no longer known */
    uint64_t time_ms; /* log time of the registration */
};

/* Called once, from hivemind_step, for every call that was accepted. `held`: the name with its
 * owner, NULL if no owner is known. `held` and `reason`, a sentence or empty, are valid during the
 * call. */
typedef void hivemind_names_done(void *context, enum hm_status status,
                                 const struct hivemind_name *held, const char *reason);

/* Registers a name. Results: HM_OK: it belongs to this owner now, or did before; HM_NAME_TAKEN:
 * `held` has the other owner; HM_FULL (HIVEMIND_NAMES_BYTES_MAX), and those of hivemind_submit. Not
 * accepted: HM_BAD_ARGUMENT (invalid texts), and as hivemind_submit. */
HM_MUST_USE enum hm_status hivemind_names_register(struct hivemind_names *names, const char *name,
                                                   const char *owner, hivemind_names_done *done,
                                                   void *context);
/* Releases a name, like hivemind_names_register, but: HM_OK: the name is free now; HM_NOT_FOUND: it
 * was free before; HM_DENIED: `held` has the owner, who is another one. */
HM_MUST_USE enum hm_status hivemind_names_release(struct hivemind_names *names, const char *name,
                                                  const char *owner, hivemind_names_done *done,
                                                  void *context);
/* Looks a name up. The read is linearizable: it sees every change whose result was known anywhere
 * before this call. Results: HM_OK and `held`; HM_NOT_FOUND; HM_REMOVED, HM_TIMEOUT. Not accepted:
 * HM_BAD_ARGUMENT; and as hivemind_barrier. */
HM_MUST_USE enum hm_status hivemind_names_check(struct hivemind_names *names, const char *name,
                                                hivemind_names_done *done, void *context);

/* Calls `visit` with every name that begins with `prefix`, sorted by their bytes, until it returns
 * false. It shows what this participant has applied; after a barrier that is a linearizable read.
 * `visit` must not call functions of this registry. HM_NOT_STARTED. */
HM_MUST_USE enum hm_status
hivemind_names_list(struct hivemind_names *names, const char *prefix,
                    bool (*visit)(void *context, const struct hivemind_name *name), void *context);

#ifdef __cplusplus
}
#endif

#endif
