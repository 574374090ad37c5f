/* The listings that the warnings and hints of `announce` read after the change. Each listing is
 * requested at its first use, and only once. A listing whose query fails is empty. */
#pragma once

#include "core/plugin_host/command_line/cli.h"
#include "core/service/traffic_split.h"

struct hm_cached_listing {
    bool is_requested;
    bool has_succeeded;
    struct hm_instances_reply reply;
};

/* Set `client` and `service`, and zero the rest. */
struct hm_announce_listings {
    struct hm_client *client;
    struct hm_name service;
    struct hm_cached_listing of_host;
    struct hm_cached_listing of_service;
    struct hm_cached_listing sample;
    struct hm_arena arena;
};

/* Return this host's instances of all services, and the service's instances on all hosts. The
 * results stay valid until hm_announce_listings_fini. */
const struct hm_instances_reply *
hm_announce_listings_of_host(struct hm_announce_listings *listings);
const struct hm_instances_reply *
hm_announce_listings_of_service(struct hm_announce_listings *listings);
/* Like hm_announce_listings_of_service, but returns only the first hosts of a large service. Prefer
 * this listing, because a deployment runs `announce` on every host of the service. */
const struct hm_instances_reply *hm_announce_listings_sample(struct hm_announce_listings *listings);
/* Returns the service's split, which is empty if there is none, or if it is unknown. */
struct hm_split hm_announce_listings_split(struct hm_announce_listings *listings);
void hm_announce_listings_fini(struct hm_announce_listings *listings);
