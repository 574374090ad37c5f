#include "core/node/log_management/log_reads.h"

#include "core/node/runtime/incoming_requests.h"

#include <string.h>

#define PAGE_ENTRIES 4096u
#define PAGE_BYTES   (1u << 20) /* this size plus one entry of any size fits into a message */
#define WAIT_MAX_MS  30000u
#define SESSION_PREFIX_BYTES 9u /* bytes shown: the timestamp, and 18 of the 74 random bits */

bool hm_log_reads_is_shortened(const struct hm_id *session)
{
    return !hm_id_is_none(session) && !HM_FIND(session->bytes + SESSION_PREFIX_BYTES,
                                               sizeof *session - SESSION_PREFIX_BYTES, byte, *byte);
}

static void fill_page(const struct hm_replica *replica, const struct hm_log_read *read,
                      struct hm_arena *arena, struct hm_log_page *page)
{
    uint64_t from = read->from ? read->from : page->oldest;
    uint64_t to = read->to && read->to < page->newest ? read->to : page->newest;
    size_t max_entries =
        to >= from && to - from < PAGE_ENTRIES ? (size_t)(to - from) + 1 : PAGE_ENTRIES;
    size_t bytes = 0;
    page->next = from;
    page->items = hm_arena_alloc(arena, to >= from ? max_entries : 0, sizeof *page->items);
    for (uint64_t i = from; i <= to && page->items_count < max_entries && bytes < PAGE_BYTES; i++) {
        struct hm_log_item *item = &page->items[page->items_count];
        if (!hm_retained_find(&replica->retained, i, item)) {
            break; /* a snapshot is about to replace the entries */
        }
        page->items_count++;
        page->next = i + 1;
        bytes += item->data.size;
    }
}

void hm_log_reads_serve(struct hm_node *node, uint64_t token, const struct hm_named_log *named,
                        const struct hm_log_read *read)
{
    const struct hm_replica *replica = hm_participant_replica(named->participant);
    struct hm_message message = HM_MSG(log_page, .oldest = hm_replica_oldest(replica),
                                       .newest = replica->index, .next = read->from);
    struct hm_log_page *page = &message.log_page;
    HM_LOCAL(hm_arena, arena);
    uint64_t first = read->from ? read->from : read->to;
    if (hm_named_logs_role_of(&named->name)) {
        page->status = HM_BAD_ARGUMENT;
        page->reason = hm_node_format_text(
            &arena, "log %s belongs to a role and has no readable entries", named->name.text);
    } else if (first && first < page->oldest) {
        page->status = HM_COMPACTED;
        page->reason = hm_node_format_text(
            &arena, "log %s starts at index %llu; entry %llu is no longer retained",
            named->name.text, (unsigned long long)page->oldest, (unsigned long long)first);
    } else if (read->from > page->newest && read->wait_ms == 0) {
        page->status = HM_NOT_FOUND;
        page->reason = hm_node_format_text(
            &arena, "log %s ends at index %llu; entry %llu does not exist", named->name.text,
            (unsigned long long)page->newest, (unsigned long long)read->from);
    } else {
        fill_page(replica, read, &arena, page);
        /* A client that knows a full session id could make that session's entries look like
         * retries. */
        HM_EACH(page->items, page->items_count, item) {
            memset(item->session.bytes + SESSION_PREFIX_BYTES, 0,
                   sizeof item->session - SESSION_PREFIX_BYTES);
        }
    }
    hm_incoming_answer(node, token, &message);
}

/* `log` is the id of the log that had the requested name when the request arrived. */
static bool answer_read(struct hm_node *node, const struct hm_request *request, uint64_t log,
                        bool now)
{
    const struct hm_log_read *read = &request->message->log_read;
    const struct hm_named_log *named = hm_named_logs_at(node, (uint32_t)log);
    uint64_t newest = named ? hm_participant_replica(named->participant)->index : 0;
    if (!named) {
        hm_incoming_answer_status(node, request->token, HM_NOT_FOUND, "log %s was deleted",
                                  read->name.text);
    } else if (now || (newest > 0 && read->from <= newest)) {
        hm_log_reads_serve(node, request->token, named, read);
    } else {
        return false;
    }
    return true;
}

void hm_log_reads_wait(struct hm_node *node, const struct hm_request *request,
                       const struct hm_named_log *named)
{
    uint32_t wait_ms = request->message->log_read.wait_ms;
    hm_incoming_hold(node, request, named->id, hm_min(wait_ms, WAIT_MAX_MS), answer_read);
}
