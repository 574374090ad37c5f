#include "core/service/instance_pager.h"

/* Ends the listing of a faulty or compromised node. The largest valid catalog needs fewer pages. */
#define LISTING_PAGES_MAX 16384u

struct hm_message hm_instance_pager_next_query(const struct hm_instance_pager *pager,
                                               const struct hm_instances_page_query *filter)
{
    struct hm_message query = {.kind = HM_MSG_instances_page_query,
                               .instances_page_query = *filter};
    query.instances_page_query.cursor = hm_buf_view(&pager->cursor);
    return query;
}

static size_t count_instances(const struct hm_instances_page *page)
{
    return HM_SUM(page->instances, page->instances_count, entry, 1 + entry->further_count);
}

struct hm_instances_reply hm_instance_pager_expand(const struct hm_instances_page *page,
                                                   struct hm_arena *arena)
{
    struct hm_instances_reply reply = {.status = page->status, .reason = page->reason};
    reply.instances = hm_arena_alloc(arena, count_instances(page), sizeof *reply.instances);
    HM_EACH(page->instances, page->instances_count, entry) {
        reply.instances[reply.instances_count++] = entry->view;
        HM_EACH(entry->further, entry->further_count, address) {
            reply.instances[reply.instances_count] = entry->view;
            reply.instances[reply.instances_count++].addr = address->addr;
        }
    }
    return reply;
}

struct hm_message hm_instance_pager_accept(struct hm_instance_pager *pager,
                                           const struct hm_message *reply, struct hm_arena *arena)
{
    pager->is_done = true;
    if (reply->kind != HM_MSG_instances_page) {
        return *reply;
    }
    const struct hm_instances_page *page = &reply->instances_page;
    if (++pager->page_count > LISTING_PAGES_MAX) {
        HM_LOCAL(hm_buf, reason);
        hm_buf_printf(&reason, "the listing has more than %u pages: list one service at a time",
                      LISTING_PAGES_MAX);
        return HM_MSG(instances_reply, .status = HM_TOO_LARGE,
                      .reason = hm_arena_copy(arena, hm_buf_view(&reason)));
    }
    hm_buf_set(&pager->cursor, page->next);
    pager->is_done = page->status != HM_OK || page->next.size == 0;
    return (struct hm_message){.kind = HM_MSG_instances_reply,
                               .instances_reply = hm_instance_pager_expand(page, arena)};
}

void hm_instance_pager_fini(struct hm_instance_pager *pager)
{
    hm_buf_fini(&pager->cursor);
    *pager = (struct hm_instance_pager){0};
}
