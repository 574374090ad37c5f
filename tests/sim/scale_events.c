/* Decodes each committed event once for up to 100,000 nodes, and detects events that were never
 * committed. */
#include "tests/sim/scale.h"

static struct scale_news read_news(const struct hm_event *event)
{
    struct hm_arena arena = {0};
    struct hm_message body;
    struct scale_news news = {.index = event->index};
    if (hm_message_decode_first(event->body, &arena, &body) == HM_OK) {
        news.kind = body.kind;
        if (body.kind == HM_MSG_member_joined) {
            news.about =
                (struct hm_peer){body.member_joined.member.id, body.member_joined.member.addr};
        } else if (body.kind == HM_MSG_member_left) {
            news.about.id = body.member_left.member.id;
        } else if (body.kind == HM_MSG_member_failed) {
            news.about.id = body.member_failed.member.id;
        }
    }
    hm_arena_fini(&arena);
    return news;
}

const struct scale_news *scale_news_of(struct scale *scale, const struct hm_event *event)
{
    const struct hm_event *committed = hm_state_event(scale->state, event->index);
    struct scale_news *news = &scale->news[event->index % SCALE_NEWS];
    if (!committed || committed->epoch != event->epoch ||
        committed->members_position != event->members_position ||
        !hm_bytes_equal(committed->body, event->body)) {
        scale->wrong = "a node acted on an event that was never committed";
        *news = read_news(event);
        news->index = 0; /* do not reuse this cache entry */
    } else if (news->index != event->index) {
        *news = read_news(event);
    }
    return news;
}
