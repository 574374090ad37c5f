/* The records through which a federation role cooperates with other plugins: the state of the
 * federation, and ACME challenge responses that must be served in every data center. A reader needs
 * only this header, and finds no records if the role is not installed. */
#ifndef HIVEMIND_FEDERATION_H
#define HIVEMIND_FEDERATION_H

#include <hivemind/codec.h>
#include <hivemind/floating_address.h>
#include <hivemind/records.h>

#ifdef __cplusplus
extern "C" {
#endif

/* ---- the state of the federation ---- */

#define HM_FEDERATION_SCOPE_SUFFIX ".federation"
#define HM_FEDERATION_SUMMARY_KEY  "summary"
#define HM_FEDERATION_MEMBERS_MAX  50u
/* A more distant deadline comes from a wrong clock or a forged record. It is ignored, because it
 * would block commands indefinitely while no node with the role runs. */
#define HM_FEDERATION_FREEZE_MS_MAX 60000u

/* The address changes that commands must not make while the federation decides on its members. */
enum hm_federation_freeze { HM_FREEZE_NOTHING, HM_FREEZE_ADDITIONS, HM_FREEZE_ALL };

/* clang-format off */
HM_CODEC_MESSAGE(federation_summary, "The record HM_FEDERATION_SUMMARY_KEY in ROLE.federation",
    HM_LIST(name, members, HM_FEDERATION_MEMBERS_MAX, "names of the data centers")
    HM_FIELD(name, state, "state of this data center, for messages")
    HM_FIELD(u8, freeze, "enum hm_federation_freeze")
    HM_FIELD(u64, deadline_ms, "Unix time at which the freeze ends"))
/* clang-format on */

/* Reads the summary that `role` has published, with its list in `arena`. Returns false, and leaves
 * `out` unchanged, if there is no valid summary. */
HM_MUST_USE static inline bool hm_federation_find_summary(const struct hm_module_ctx *ctx,
                                                          const char *role, struct hm_arena *arena,
                                                          struct hm_federation_summary *out)
{
    struct hm_name scope = hm_scope_of_role(role, HM_FEDERATION_SCOPE_SUFFIX);
    const struct hm_module_record *record =
        hm_role_record(ctx, scope.text, hm_bytes_of_text(HM_FEDERATION_SUMMARY_KEY));
    return record && hm_federation_summary_decode(record->value, arena, out);
}

enum hm_address_change { HM_ADDRESS_ADD, HM_ADDRESS_REMOVE, HM_ADDRESS_MOVE };

/* Returns true if `change` is blocked at the Unix time `wall_ms`, and then appends an error that
 * names `subject`, the state and its deadline to `error`. Call it only for an operator's commands:
 * automatic failover must never be blocked. */
static inline bool hm_federation_blocks(const struct hm_federation_summary *summary,
                                        uint64_t wall_ms, enum hm_address_change change,
                                        const char *subject, struct hm_buf *error)
{
    static const char *const verbs[] = {"add", "remove", "move"};
    char deadline[HM_TIME_TEXT_BYTES];
    uint64_t remaining_ms = summary->deadline_ms > wall_ms ? summary->deadline_ms - wall_ms : 0;
    bool is_in_force = remaining_ms > 0 && remaining_ms <= HM_FEDERATION_FREEZE_MS_MAX;
    bool covers_change = summary->freeze == HM_FREEZE_ALL ||
                         (summary->freeze == HM_FREEZE_ADDITIONS && change == HM_ADDRESS_ADD);
    if (!is_in_force || !covers_change) {
        return false;
    }
    hm_buf_printf(
        error,
        "cannot %s the %s: this data center is in state %s while the federation decides "
        "on a membership change. Retry after the decision, or after the deadline %s "
        "(in %u s)",
        verbs[change], subject, hm_name_is_label(&summary->state) ? summary->state.text : "unknown",
        hm_time_format(summary->deadline_ms, deadline), (unsigned)((remaining_ms + 999) / 1000));
    return true;
}

/* ---- ACME challenges ----
 *
 * Each record in ROLE.challenges is an acme_challenges message, under any key. The role that orders
 * certificates publishes the responses of its running orders. The federation role forwards them,
 * because the CA may query any data center, and publishes the responses that it receives. */

#define HM_CHALLENGES_SCOPE_SUFFIX ".challenges"
#define HM_CHALLENGES_MAX          256u /* maximum challenges in one record */

/* clang-format off */
HM_CODEC_MESSAGE(acme_challenge, "The response to an ACME challenge (RFC 8555, section 8)",
    HM_FIELD(text, name, "the domain name that is validated")
    HM_FIELD(text, response, "TOKEN.THUMBPRINT for http-01; the TXT value, which has no dot, for dns-01"))

HM_CODEC_MESSAGE(acme_challenges, "The value of a record in ROLE.challenges",
    HM_LIST(acme_challenge, items, HM_CHALLENGES_MAX, "in no particular order"))
/* clang-format on */

#ifdef __cplusplus
}
#endif

#endif
