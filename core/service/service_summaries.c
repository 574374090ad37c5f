#include "core/service/service_summaries.h"

struct hm_summary_page hm_summary_page_accept(struct hm_instance_pager *pager,
                                              const struct hm_service_summaries *reply,
                                              struct hm_arena *arena)
{
    const size_t address_count =
        HM_SUM(reply->groups, reply->groups_count, group, 1 + group->example.further_count);
    uint32_t *omitted_counts = hm_arena_alloc(arena, address_count, sizeof *omitted_counts);
    struct hm_listed_instance *examples =
        hm_arena_alloc(arena, reply->groups_count, sizeof *examples);
    size_t end = 0;
    for (uint32_t i = 0; i < reply->groups_count; i++) {
        examples[i] = reply->groups[i].example;
        end += 1 + examples[i].further_count;
        omitted_counts[end - 1] = reply->groups[i].others;
    }
    const struct hm_message page =
        HM_MSG(instances_page, .status = reply->status, .reason = reply->reason,
               .instances = examples, .instances_count = reply->groups_count, .next = reply->next);
    return (struct hm_summary_page){hm_instance_pager_accept(pager, &page, arena).instances_reply,
                                    omitted_counts};
}
