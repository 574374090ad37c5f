#include "core/state/membership/control_release.h"

#include "core/state/membership/feature_hold.h"

bool hm_member_is_control_of_1_3(const struct hm_member *member)
{
    return hm_member_has_role(member, "control") &&
           hm_member_supported_level(member) < HM_FEATURE_2_0;
}

bool hm_control_plane_runs_1_3(const struct hm_members *members)
{
    struct hm_members_walk walk = {0};
    const struct hm_member *control = hm_members_next(members, "control", &walk);
    return control && hm_member_is_control_of_1_3(control);
}
