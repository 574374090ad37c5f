#include "modules/roles/control/departure_listing.h"

#include "core/node/runtime/node_struct.h"
#include "core/state/authorization/authorization.h"
#include "core/state/membership/departures.h"

#include <jansson.h>

/* The limit for the configs in each list of the reply. */
#define CONFIGS_BYTES_MAX (192u << 10)

/* Returns the index of the event that authorized the key of a member. */
static uint64_t find_admission(const struct hm_view *view, const struct hm_member *member)
{
    const struct hm_record *key =
        hm_records_of(&view->records, HM_SCOPE_PERMITS,
                      hm_bytes_of_text(hm_authorization_key_path(&member->id).text));
    return key ? key->index : 0;
}

static struct hm_member_config read_member(const struct hm_view *view,
                                           const struct hm_member *member, struct hm_arena *arena)
{
    struct hm_host_state host = {0};
    (void)hm_view_host(view, &member->id, arena, &host);
    return (struct hm_member_config){member->id, find_admission(view, member), host.config};
}

static void select_machine(const struct hm_view *view, const struct hm_name *name,
                           struct hm_departure_listing *listing, struct hm_arena *arena)
{
    const struct hm_name nginx = hm_authorization_nginx_of(name);
    const struct hm_member *member = hm_members_find_name(&view->members, name);
    HM_FILTER(listing->departures, listing->departures_count, departure,
              hm_name_equal_nocase(&departure->name, name) ||
                  hm_name_equal_nocase(&departure->name, &nginx));
    if (member) {
        listing->members = hm_arena_alloc(arena, 1, sizeof *listing->members);
        listing->members[listing->members_count++] = read_member(view, member, arena);
    }
}

static bool is_recent(const struct hm_view *view, const struct hm_departure *departure)
{
    return departure->time_ms + HM_DEPARTURE_REPORTED_MS > view->time_ms;
}

/* Selects the members that are new since the event `since`. A machine that has returned, or was
 * rebuilt under its name, only restores its own capacity. */
static void select_new_members(const struct hm_view *view, uint64_t since,
                               const json_t *departed_names, struct hm_departure_listing *listing,
                               struct hm_arena *arena)
{
    size_t bytes = 0;
    listing->members = hm_arena_alloc(arena, HM_DEPARTURES_MAX, sizeof *listing->members);
    for (size_t i = 0; i < view->members.count && listing->members_count < HM_DEPARTURES_MAX; i++) {
        const struct hm_member *member = view->members.items[i];
        if (member->joined <= since || find_admission(view, member) <= since ||
            json_object_get(departed_names, hm_name_lower(&member->name).text)) {
            continue;
        }
        struct hm_member_config entry = read_member(view, member, arena);
        bytes += entry.config.size;
        if (bytes > CONFIGS_BYTES_MAX) {
            return;
        }
        listing->members[listing->members_count++] = entry;
    }
}

static void select_missing(const struct hm_view *view, struct hm_departure_listing *listing,
                           struct hm_arena *arena)
{
    json_auto_t *departed_names = json_object();
    HM_EACH(listing->departures, listing->departures_count, departure) {
        if (departure->has_successor) {
            json_object_set_new(departed_names, hm_name_lower(&departure->name).text, json_true());
        }
    }
    HM_FILTER(listing->departures, listing->departures_count, departure,
              hm_departure_is_missing(departure) &&
                  (is_recent(view, departure) || !hm_departure_is_plain_host(departure)));
    size_t bytes = 0;
    for (size_t i = listing->departures_count; i > 0; i--) {
        struct hm_departure *departure = &listing->departures[i - 1];
        bytes += departure->config.size;
        if (bytes > CONFIGS_BYTES_MAX && departure->config.size > 0) {
            departure->config = (struct hm_bytes){0};
            departure->is_config_partial = true;
        }
    }
    const struct hm_departure *first = HM_FIND(listing->departures, listing->departures_count,
                                               departure, is_recent(view, departure));
    if (first) {
        select_new_members(view, first->index, departed_names, listing, arena);
    }
}

void hm_departure_listing_on_request(struct hm_module_ctx *ctx,
                                     const struct hm_role_request *request)
{
    HM_LOCAL(hm_arena, arena);
    HM_LOCAL(hm_buf, encoded);
    const struct hm_view *view = ctx->node->view;
    struct hm_message reply = HM_MSG(departure_listing);
    struct hm_departure_listing *listing = &reply.departure_listing;
    struct hm_name name;
    listing->departures_count =
        (uint32_t)hm_departures_list(&view->records, &arena, &listing->departures);
    if (request->body.size == 0) {
        select_missing(view, listing, &arena);
    } else if (hm_name_set(&name, (const char *)request->body.data, request->body.size)) {
        select_machine(view, &name, listing, &arena);
    } else {
        listing->departures_count = 0;
    }
    hm_message_encode(&encoded, &reply);
    hm_module_reply(ctx, request->token, &(struct hm_reply){.body = hm_buf_view(&encoded)});
}
