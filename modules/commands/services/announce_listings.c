#include "modules/commands/services/announce_listings.h"

#include "core/service/instance_pager.h"

/* A sample ends with the host that reaches this number of instances. */
static constexpr uint32_t SAMPLE_INSTANCES = 256;

/* With the `kind` HM_MSG_instances_page, the listing has only the first page. */
static const struct hm_instances_reply *request_once(struct hm_announce_listings *listings,
                                                     const struct hm_message *query,
                                                     enum hm_message_kind kind,
                                                     struct hm_cached_listing *listing)
{
    if (listing->is_requested) {
        return &listing->reply;
    }
    struct hm_client *client = listings->client;
    struct hm_message reply;
    listing->is_requested = true;
    if (hm_control_request(&client->control, query, client->timeout_ms, kind, &listings->arena,
                           &reply) == HM_OK) {
        listing->reply = kind == HM_MSG_instances_page
                             ? hm_instance_pager_expand(&reply.instances_page, &listings->arena)
                             : reply.instances_reply;
        listing->has_succeeded =
            listing->reply.status == HM_OK || listing->reply.status == HM_NOT_FOUND;
    }
    return &listing->reply;
}

const struct hm_instances_reply *hm_announce_listings_of_host(struct hm_announce_listings *listings)
{
    return request_once(listings, &HM_MSG(own_instances_query), HM_MSG_instances_reply,
                        &listings->of_host);
}

const struct hm_instances_reply *
hm_announce_listings_of_service(struct hm_announce_listings *listings)
{
    struct hm_label selected = {listings->service};
    const struct hm_message query =
        HM_MSG(instances_page_query, .services = &selected, .services_count = 1);
    return request_once(listings, &query, HM_MSG_instances_reply, &listings->of_service);
}

const struct hm_instances_reply *hm_announce_listings_sample(struct hm_announce_listings *listings)
{
    struct hm_label selected = {listings->service};
    const struct hm_message query = HM_MSG(instances_page_query, .services = &selected,
                                           .services_count = 1, .max_count = SAMPLE_INSTANCES);
    return request_once(listings, &query, HM_MSG_instances_page, &listings->sample);
}

static const struct hm_instance_view *find_instance(const struct hm_instances_reply *listing,
                                                    const struct hm_name *service)
{
    return HM_FIND(listing->instances, listing->instances_count, instance,
                   hm_name_equal_nocase(&instance->service, service));
}

/* The host's listing keeps the renewal of a TTL cheap in a large service, but the node that lists
 * the instances may not have the announcement yet. */
struct hm_split hm_announce_listings_split(struct hm_announce_listings *listings)
{
    const struct hm_instance_view *instance =
        find_instance(hm_announce_listings_of_host(listings), &listings->service);
    if (!instance && listings->of_host.has_succeeded) {
        instance = find_instance(hm_announce_listings_sample(listings), &listings->service);
    }
    struct hm_split split = {};
    if (instance) {
        (void)hm_split_read(instance->split, &split, nullptr);
    }
    return split;
}

void hm_announce_listings_fini(struct hm_announce_listings *listings)
{
    hm_arena_fini(&listings->arena);
}
