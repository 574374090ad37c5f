#include "modules/commands/nginx/site_reader.h"

#include "core/sites/site_messages.h"
#include "core/wire/site_requests.h"

static constexpr size_t PAGES_MAX = 64;

static bool query_page(struct hm_doctor *doctor, struct hm_bytes after, struct hm_sites_page *page)
{
    struct hm_message reply;
    const struct hm_message query =
        HM_MSG(role_call, .role = hm_name_of("control"), .number = HM_SITE_REQUEST_LIST,
               .timeout_ms = hm_doctor_role_timeout_ms(doctor), .body = after);
    return hm_doctor_query(doctor, &query, HM_MSG_answer, &reply) &&
           hm_sites_page_decode(reply.answer.data, &doctor->arena, page) == HM_OK;
}

static bool read_next_page(struct hm_site_reader *reader)
{
    struct hm_sites_page *page = &reader->page;
    if (page->last || reader->page_count++ >= PAGES_MAX) {
        return false;
    }
    const struct hm_bytes after =
        page->sites_count ? page->sites[page->sites_count - 1].site.name : hm_bytes_of_text("");
    reader->position = 0;
    return query_page(reader->doctor, after, page) && page->sites_count;
}

const struct hm_site_declaration *hm_site_reader_next(struct hm_site_reader *reader)
{
    while (reader->position < reader->page.sites_count || read_next_page(reader)) {
        const struct hm_listed_site *listed = &reader->page.sites[reader->position++];
        if (listed->source == HM_SITE_SOURCE_DECLARED && listed->target.size == 0) {
            return &listed->site;
        }
    }
    return nullptr;
}
