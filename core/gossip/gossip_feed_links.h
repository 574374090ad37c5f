/* The links of a feed: which neighbor pushes events and which only announces them. Private to
 * gossip_feed.c. */
#pragma once

#include "core/gossip/gossip_feed.h"

/* Returns NULL if `id` is neither a neighbor nor the latest non-neighbor sender. */
struct hm_feed_link *hm_feed_link_of(const struct hm_feed *feed, const struct hm_id *id);
/* Returns the link of a sender. A non-neighbor takes over the last link from the previous one. */
struct hm_feed_link *hm_feed_link_for(struct hm_feed *feed, const struct hm_peer *from);
bool hm_feed_is_unknown_peer(const struct hm_feed *feed, const struct hm_feed_link *link);
struct hm_peer hm_feed_peer_of(const struct hm_feed *feed, const struct hm_feed_link *link);

/* Record that the link delivered a new event or a duplicate, respectively. Either call may ask a
 * neighbor to stop pushing or to send only announcements. */
void hm_feed_link_delivered(struct hm_feed *feed, hm_ms now, struct hm_feed_link *link);
void hm_feed_link_repeated(struct hm_feed *feed, hm_ms now, struct hm_feed_link *link);

/* Asserts the link invariants: at most one neighbor is `first`, and at most one announces. */
void hm_feed_check_links(const struct hm_feed *feed);
