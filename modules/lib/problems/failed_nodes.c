#include "modules/lib/problems/failed_nodes.h"

#include "core/base/hash_index.h"
#include "core/state/membership/departures.h"
#include "core/state/view/members.h"

#define REBOOT_MS 600000u /* a node that was shut down gets this long to return */

struct new_member {
    const struct hm_member *member; /* NULL: the member has replaced another node already */
    uint64_t admitted;              /* log index */
    struct hm_host_config config;
};

struct hm_host_config hm_failed_node_read_config(struct hm_bytes config, struct hm_arena *arena)
{
    struct hm_message message;
    bool is_valid = hm_message_decode_only(config, HM_MSG_host_config, arena, &message) == HM_OK;
    return is_valid ? message.host_config : (struct hm_host_config){0};
}

static struct new_member *list_new_members(struct hm_cluster_survey *survey)
{
    const struct hm_departure_listing *listing = &survey->departures;
    struct new_member *list = hm_arena_alloc(&survey->arena, listing->members_count, sizeof *list);
    HM_LOCAL(hm_index, by_id);
    for (uint32_t i = 0; i < listing->members_count; i++) {
        const struct hm_member_config *entry = &listing->members[i];
        hm_index_add(&by_id, hm_hash_id(0, &entry->id), i);
        list[i] = (struct new_member){
            .admitted = entry->admitted,
            .config = hm_failed_node_read_config(entry->config, &survey->arena)};
    }
    HM_EACH(survey->members.members, survey->members.members_count, view) {
        const struct hm_id *id = &view->member.id;
        uint32_t found = HM_INDEX_FIND(&by_id, hm_hash_id(0, id), slot,
                                       hm_id_equal(&listing->members[slot].id, id));
        if (found != HM_INDEX_END) {
            list[found].member = &view->member;
        }
    }
    return list;
}

static bool can_replace(const struct new_member *candidate, const struct hm_failed_node *failed)
{
    const struct hm_departure *departure = failed->departure;
    if (!candidate->member || candidate->admitted <= departure->index ||
        departure->is_config_partial) {
        return false;
    }
    if (HM_FIND(departure->roles, departure->roles_count, role,
                !hm_member_has_role(candidate->member, role->name.text))) {
        return false;
    }
    HM_EACH(failed->config.services, failed->config.services_count, wanted) {
        if (!HM_FIND(candidate->config.services, candidate->config.services_count, service,
                     hm_name_equal_nocase(&service->name, &wanted->name))) {
            return false;
        }
    }
    return true;
}

size_t hm_failed_nodes_list(struct hm_cluster_survey *survey, uint64_t now_ms,
                            struct hm_failed_node **out)
{
    const struct hm_departure_listing *listing = &survey->departures;
    struct new_member *candidates = list_new_members(survey);
    size_t count = 0;
    *out = hm_arena_alloc(&survey->arena, listing->departures_count, sizeof **out);
    HM_EACH(listing->departures, listing->departures_count, departure) {
        if (departure->time_ms + HM_DEPARTURE_REPORTED_MS <= now_ms ||
            hm_service_survey_has_host(&survey->services, &departure->name)) {
            continue;
        }
        const struct hm_failed_node node = {
            departure, hm_failed_node_read_config(departure->config, &survey->arena),
            departure->reason == HM_REMOVAL_STOPPED};
        struct new_member *replacement =
            HM_FIND(candidates, listing->members_count, candidate, can_replace(candidate, &node));
        if (replacement) {
            replacement->member = NULL; /* a member replaces at most one failed node */
        } else {
            (*out)[count++] = node;
        }
    }
    return count;
}

bool hm_failed_node_may_be_rebooting(const struct hm_departure *node, uint64_t now_ms)
{
    return node->reason == HM_REMOVAL_STOPPED && now_ms < node->time_ms + REBOOT_MS;
}
