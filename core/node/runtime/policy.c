/* Compiles policy.def into a table, and checks that every message has a row. */
#include "core/node/runtime/policy.h"

#include <stddef.h>
#include <string.h>

/* The short names that policy.def uses. */
enum {
    NONE = 0,
    NOBODY = 0,

    REVOKED = HM_FROM(HM_SENDER_REVOKED),
    LITE = HM_FROM(HM_SENDER_LITE),
    UNVERIFIED = HM_FROM(HM_SENDER_UNVERIFIED),
    CONTROLS = HM_FROM(HM_SENDER_CONTROL) | HM_FROM(HM_SENDER_SELF),
    READERS = CONTROLS | HM_FROM(HM_SENDER_READER),
    MEMBERS = READERS | HM_FROM(HM_SENDER_HOST),
    NODES = MEMBERS | UNVERIFIED | HM_FROM(HM_SENDER_UNKNOWN),
    OWNER = HM_FROM(HM_SENDER_LOCAL_OWNER),
    LOCAL = OWNER | HM_FROM(HM_SENDER_LOCAL_USER),
    FEDERATION = HM_FROM(HM_SENDER_OTHER_CLUSTER),

    PROBE = HM_IF_PROBE,
    VOTER = HM_IF_VOTER,
    CONSUMER = HM_IF_CONSUMER,
    FEED_READER = HM_IF_FEED_READER,
    FEED_SOURCE = HM_IF_FEED_READER | HM_IF_FEED_SOURCE,
    NOT_STRICT = HM_IF_NOT_STRICT,
    STRICT_CONTROL = HM_IF_STRICT_CONTROL,
    VIA_CONTROL = HM_IF_VIA_CONTROL,
    COMMAND = HM_IF_COMMAND,
    REQUEST_TABLE = HM_IF_REQUEST_TABLE,
    RELAY = HM_IF_RELAY,

    REQUESTS = HM_QUOTA_REQUESTS,
    REPLIES = HM_QUOTA_REPLIES,
    NOTICES = HM_QUOTA_NOTICES,
    PROPOSALS = HM_QUOTA_PROPOSALS,
    MEMBERSHIP = HM_QUOTA_MEMBERS,
    SERVICES = HM_QUOTA_SERVICES,
    STATE = HM_QUOTA_STATE,
    LEASES = HM_QUOTA_LEASES,
};

/* clang-format off */
#define SUBJECT_NONE          .subject = NULL
#define SUBJECT_FIELD(field)  .subject = #field, .subject_offset = offsetof(struct hm_message, field)
#define FENCED_YES            true
#define FENCED_NO             false

/* An empty column causes a syntax error, or refers to a constant that does not exist. */
#define HM_POLICY(name, from, over, in, about, only_if, fenced, to, charged)                       \
    [HM_MSG_##name] = {.senders = (from), .transport = HM_OVER_##over, .scope = HM_SCOPE_##in,     \
                       SUBJECT_##about, .conditions = (only_if), .when_fenced = FENCED_##fenced,   \
                       .receivers = HM_TO_##to, .quotas = (charged)},
static const struct hm_policy policies[] = {
#include "core/node/runtime/policy.def"
};
#undef HM_POLICY

/* A message without a row fails here with "row_in_policy_def_NAME undeclared". Events and stored
 * messages need no row: no node accepts them from a sender. */
#define HM_POLICY(name, ...) row_in_policy_def_##name,
enum {
#include "core/node/runtime/policy.def"
};
#undef HM_POLICY

#define NEEDS_ROW_DATAGRAM(name) _Static_assert(row_in_policy_def_##name >= 0, "");
#define NEEDS_ROW_STREAM(name)   NEEDS_ROW_DATAGRAM(name)
#define NEEDS_ROW_CONTROL(name)  NEEDS_ROW_DATAGRAM(name)
#define NEEDS_ROW_REQUEST(name)  NEEDS_ROW_DATAGRAM(name)
#define NEEDS_ROW_EVENT(name)
#define NEEDS_ROW_LOCAL(name)
#define HM_STRUCT(...)
#define HM_MESSAGE(number, name, class, ...) NEEDS_ROW_##class(name)
#include "core/wire/messages.def"
#include "core/wire/undef.h"
/* clang-format on */

const struct hm_policy *hm_policy_of(enum hm_message_kind kind)
{
    static const struct hm_policy denied;
    return (size_t)kind < HM_COUNT(policies) ? &policies[kind] : &denied;
}

bool hm_policy_is_subject(const struct hm_message *message, const struct hm_id *id)
{
    const struct hm_policy *policy = hm_policy_of(message->kind);
    return !policy->subject ||
           memcmp((const uint8_t *)message + policy->subject_offset, id, sizeof *id) == 0;
}
