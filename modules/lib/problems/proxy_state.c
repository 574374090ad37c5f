#include "modules/lib/problems/proxy_state.h"

#include "core/state/membership/departures.h"
#include "core/state/view/members.h"
#include "core/wire/member_states.h"
#include "modules/lib/problems/failed_nodes.h"

#include <hivemind/sites.h>

static bool serves_sites(const struct hm_member *member)
{
    return hm_member_has_role(member, HM_NGINX_ROLE) &&
           !hm_member_has_role(member, HM_NGINX_NO_SITES);
}

enum hm_proxy_state hm_proxy_state_find(struct hm_cluster_survey *survey, uint64_t now_ms)
{
    const struct hm_member_view *views = survey->members.members;
    const uint32_t count = survey->members.members_count;
    if (HM_FIND(views, count, view,
                serves_sites(&view->member) &&
                    hm_member_states_have(view->state, HM_MEMBER_IS_ALIVE))) {
        return HM_PROXIES_RUNNING;
    }
    if (HM_FIND(views, count, view,
                serves_sites(&view->member) &&
                    !hm_member_states_have(view->state, HM_MEMBER_IS_STOPPING))) {
        return HM_PROXIES_UNRESPONSIVE;
    }
    if (HM_FIND(views, count, view, serves_sites(&view->member))) {
        return HM_PROXIES_STOPPING;
    }
    struct hm_failed_node *failed;
    const size_t failed_count = hm_failed_nodes_list(survey, now_ms, &failed);
    if (HM_FIND(failed, failed_count, node,
                hm_departure_has_role(node->departure, HM_NGINX_ROLE) &&
                    !hm_departure_has_role(node->departure, HM_NGINX_NO_SITES))) {
        return HM_PROXIES_DOWN;
    }
    bool knows_all = survey->control.reporter.size > 0 && !survey->errors[HM_SURVEY_MEMBERS] &&
                     !survey->errors[HM_SURVEY_DEPARTURES];
    return knows_all ? HM_PROXIES_ABSENT : HM_PROXIES_UNKNOWN;
}
