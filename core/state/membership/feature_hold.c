#include "core/state/membership/feature_hold.h"

#include "core/state/view/scopes.h"

bool hm_feature_hold_is_set(const struct hm_state *state)
{
    const struct hm_records *records = &hm_state_view(state)->records;
    return hm_records_of(records, HM_SCOPE_LOGS, hm_bytes_of_text(HM_HOLD_LOG)) != NULL;
}

const struct hm_member *hm_feature_hold_find_member(const struct hm_members *members)
{
    struct hm_members_walk walk = {0};
    const struct hm_member *member;
    while ((member = hm_members_next(members, "control", &walk))) {
        if (member->feeds & HM_MEMBER_HOLDS_LEVEL) {
            return member;
        }
    }
    return NULL;
}

bool hm_feature_hold_applies(const struct hm_state *state, uint32_t level)
{
    return hm_state_feature(state) < level && hm_feature_hold_is_set(state);
}

void hm_feature_hold_lower_level(const struct hm_state *state, struct hm_member *member)
{
    if (hm_feature_hold_applies(state, member->feature)) {
        member->feature--;
        member->feeds |= HM_MEMBER_HOLDS_LEVEL;
    }
}

struct hm_member hm_feature_hold_strip(const struct hm_member *member)
{
    struct hm_member stripped = *member;
    stripped.feature = hm_member_supported_level(member);
    stripped.feeds &= (uint8_t)~HM_MEMBER_HOLDS_LEVEL;
    return stripped;
}

uint32_t hm_member_supported_level(const struct hm_member *member)
{
    return member->feeds & HM_MEMBER_HOLDS_LEVEL ? member->feature + 1 : member->feature;
}
