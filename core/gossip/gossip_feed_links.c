/* Builds the broadcast tree of a feed. Initially all neighbors push. The neighbor whose event
 * arrives first keeps pushing. Of the neighbors that send duplicates, one is switched to
 * announcements and the rest are muted. A pull switches a neighbor back to pushing, which
 * repairs the tree. */
#include "core/gossip/gossip_feed_links.h"

#define QUIET_AGAIN_MS 100u /* minimum interval between mute requests on a link */

struct hm_feed_link *hm_feed_link_of(const struct hm_feed *feed, const struct hm_id *id)
{
    return HM_FIND(feed->links, feed->count + 1, link, hm_id_equal(&link->id, id));
}

void hm_feed_set_neighbors(struct hm_feed *feed, const struct hm_peer *peers, size_t count)
{
    struct hm_feed_link *links = hm_alloc(count + 1, sizeof *links);
    for (size_t i = 0; i < count; i++) {
        const struct hm_feed_link *old = hm_feed_link_of(feed, &peers[i].id);
        if (old) {
            links[i] = *old;
            links[i].own_mode = hm_feed_is_unknown_peer(feed, old) ? HM_FEED_PUSHES : old->own_mode;
        }
        links[i].id = peers[i].id;
    }
    hm_free(feed->links);
    feed->links = links;
    feed->count = count;
}

struct hm_feed_link *hm_feed_link_for(struct hm_feed *feed, const struct hm_peer *from)
{
    struct hm_feed_link *link = hm_feed_link_of(feed, &from->id);
    if (!link) {
        link = &feed->links[feed->count];
        *link = (struct hm_feed_link){.id = from->id, .own_mode = HM_FEED_SILENT};
        feed->unknown_peer = from->addr;
    }
    return link;
}

bool hm_feed_is_unknown_peer(const struct hm_feed *feed, const struct hm_feed_link *link)
{
    return link == &feed->links[feed->count];
}

struct hm_peer hm_feed_peer_of(const struct hm_feed *feed, const struct hm_feed_link *link)
{
    struct hm_peer peer = {.id = link->id};
    if (hm_feed_is_unknown_peer(feed, link)) {
        peer.addr = feed->unknown_peer;
    }
    return peer;
}

void hm_feed_check_links(const struct hm_feed *feed)
{
    HM_EACH(feed->links, feed->count, link) {
        HM_ASSERT(!link->first || link->peer_mode == HM_FEED_PUSHES);
    }
    HM_ASSERT(HM_SUM(feed->links, feed->count, link, link->first) <= 1);
    HM_ASSERT(HM_SUM(feed->links, feed->count, link, link->peer_mode == HM_FEED_ANNOUNCES) <= 1);
    HM_ASSERT(!feed->links[feed->count].first);
}

static struct hm_feed_link *first_link(const struct hm_feed *feed)
{
    return HM_FIND(feed->links, feed->count, link, link->first);
}

static bool has_announcer(const struct hm_feed *feed)
{
    return HM_FIND(feed->links, feed->count, link, link->peer_mode == HM_FEED_ANNOUNCES) != NULL;
}

static void set_voice(struct hm_feed *feed, hm_ms now, struct hm_feed_link *link,
                      enum hm_feed_link_mode voice)
{
    link->peer_mode = (uint8_t)voice;
    link->requested_at = now;
    struct hm_message message =
        HM_MSG(feed_quiet, .feed = feed->config.feed, .wants_news = voice == HM_FEED_ANNOUNCES);
    struct hm_peer peer = hm_feed_peer_of(feed, link);
    hm_outbox_send(&feed->outbox, &peer, &message);
}

/* Asks a muted link to send announcements if no link does. The previous announcer may have left
 * or switched to pushing. */
static void choose_announcer(struct hm_feed *feed, hm_ms now)
{
    struct hm_feed_link *chosen = NULL;
    uint64_t seen = 0;
    if (has_announcer(feed)) {
        return;
    }
    for (size_t i = 0; i < feed->count; i++) {
        if (feed->links[i].peer_mode == HM_FEED_SILENT &&
            hm_random_below(&feed->random, ++seen) == 0) {
            chosen = &feed->links[i];
        }
    }
    if (chosen) {
        set_voice(feed, now, chosen, HM_FEED_ANNOUNCES);
    }
}

/* Makes this link the eager link. The previous eager link is muted on its next duplicate. */
static void make_link_eager(struct hm_feed *feed, struct hm_feed_link *link)
{
    struct hm_feed_link *before = first_link(feed);
    if (hm_feed_is_unknown_peer(feed, link)) {
        return; /* only a neighbor can be the eager link */
    }
    if (before) {
        before->first = false;
    }
    link->first = true;
    link->peer_mode = HM_FEED_PUSHES;
}

void hm_feed_link_repeated(struct hm_feed *feed, hm_ms now, struct hm_feed_link *link)
{
    bool quiet = link->peer_mode != HM_FEED_PUSHES;
    if (link->first || (quiet && now < link->requested_at + QUIET_AGAIN_MS)) {
        return; /* the duplicate may predate the mute request */
    }
    if (quiet) {
        set_voice(feed, now, link, (enum hm_feed_link_mode)link->peer_mode);
    } else if (feed->config.source || hm_feed_is_unknown_peer(feed, link)) {
        set_voice(feed, now, link, HM_FEED_SILENT);
    } else if (first_link(feed)) {
        set_voice(feed, now, link, has_announcer(feed) ? HM_FEED_SILENT : HM_FEED_ANNOUNCES);
    } else {
        make_link_eager(feed, link);
    }
}

void hm_feed_link_delivered(struct hm_feed *feed, hm_ms now, struct hm_feed_link *link)
{
    if (link->first) {
        choose_announcer(feed, now);
    } else if (link->peer_mode != HM_FEED_PUSHES && first_link(feed)) {
        hm_feed_link_repeated(feed, now, link); /* the eager link also pushes this event */
    } else {
        make_link_eager(feed, link);
    }
}
