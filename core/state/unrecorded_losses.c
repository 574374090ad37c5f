#include "core/state/unrecorded_losses.h"

#include "core/base/hash.h"
#include "core/base/hash_index.h"
#include "core/base/memory.h"
#include "core/base/words.h"
#include "core/state/state_internal.h"
#include "core/wire/limits.h"

#define SEARCH_SCOPE "search" /* the only scope of the two tables below */

/* A loss that has ended gets `until_ms` 0. */
struct loss_search {
    struct hm_unrecorded_losses *losses;
    struct hm_index by_name;
    struct hm_records configs;    /* the latest config of each host in the events so far */
    struct hm_records dismissals; /* by lower-case name; `index` is the latest dismissal */
};

static void loss_search_fini(struct loss_search *search)
{
    hm_index_fini(&search->by_name);
    hm_records_fini(&search->configs);
    hm_records_fini(&search->dismissals);
}

static struct hm_lost_service *find_loss(const struct loss_search *search,
                                         const struct hm_name *name)
{
    struct hm_lost_service *items = search->losses->items;
    uint32_t found = HM_INDEX_FIND(&search->by_name, hm_hash_name_nocase(name), slot,
                                   hm_name_equal_nocase(&items[slot].name, name));
    return found == HM_INDEX_END ? NULL : &items[found];
}

static void add_failure(struct loss_search *search, const struct hm_state *state,
                        const struct hm_recent_failure *failure)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_unrecorded_losses *losses = search->losses;
    struct hm_failed_host host;
    struct hm_host_config config;
    if (!hm_shares_read_recent_failure(failure, &arena, &host) ||
        !hm_shares_read_config(host.state.config, &arena, &config)) {
        return;
    }
    HM_EACH(config.services, config.services_count, service) {
        const struct hm_name *name = &service->name;
        bool is_unrecorded = hm_shares_count_providers(state, name) == 0 &&
                             !hm_lost_service_find(&state->view.records, name);
        if (is_unrecorded && !find_loss(search, name) && losses->count < HM_LOST_SERVICES_MAX) {
            hm_index_add(&search->by_name, hm_hash_name_nocase(name), (uint32_t)losses->count);
            HM_APPEND(losses->items, losses->count) =
                (struct hm_lost_service){*name, host.name, failure->time_ms + HM_LOST_SERVICE_MS};
        }
    }
}

static bool is_after_loss(const struct hm_event *event, const struct hm_lost_service *lost)
{
    return event->time_ms + HM_LOST_SERVICE_MS > lost->until_ms;
}

/* Ends the earlier losses of the services that a running host had until this event. */
static void end_config(struct loss_search *search, const struct hm_event *event,
                       const struct hm_id *host)
{
    HM_LOCAL(hm_arena, arena);
    const struct hm_record *record = hm_records_of_host(&search->configs, SEARCH_SCOPE, host);
    struct hm_host_config config;
    if (!record || !hm_shares_read_config(record->value, &arena, &config)) {
        return;
    }
    HM_EACH(config.services, config.services_count, service) {
        struct hm_lost_service *lost = find_loss(search, &service->name);
        if (lost && is_after_loss(event, lost)) {
            lost->until_ms = 0;
        }
    }
}

static void set_config(struct loss_search *search, const struct hm_event *event,
                       const struct hm_id *host, struct hm_bytes config)
{
    hm_records_load(&search->configs, &(struct hm_record){.scope = hm_name_of(SEARCH_SCOPE),
                                                          .key = hm_bytes_of_text(HM_ID_TEXT(host)),
                                                          .value = config,
                                                          .index = event->index});
}

static void note_dismissal(struct loss_search *search, const struct hm_event *event,
                           struct hm_bytes text)
{
    struct hm_name name;
    if (hm_text_name(&text, &name)) {
        name = hm_name_lower(&name);
        hm_records_load(&search->dismissals, &(struct hm_record){.scope = hm_name_of(SEARCH_SCOPE),
                                                                 .key = hm_name_bytes(&name),
                                                                 .index = event->index});
    }
}

static void apply_event(struct loss_search *search, const struct hm_event *event)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_message body;
    if (hm_message_decode_first(event->body, &arena, &body) != HM_OK) {
        return;
    }
    switch ((int)body.kind) {
    case HM_MSG_host_changed:
        end_config(search, event, &body.host_changed.state.host);
        set_config(search, event, &body.host_changed.state.host, body.host_changed.state.config);
        break;
    case HM_MSG_member_left:
        end_config(search, event, &body.member_left.member.id);
        break;
    case HM_MSG_host_removed:
        set_config(search, event, &body.host_removed.host, hm_bytes_of_text(""));
        break;
    case HM_MSG_lite_kept:
        end_config(search, event, &body.lite_kept.state.host);
        set_config(search, event, &body.lite_kept.state.host, body.lite_kept.state.config);
        break;
    case HM_MSG_lite_gone:
        if (!body.lite_gone.expired) {
            end_config(search, event, &body.lite_gone.id);
        }
        set_config(search, event, &body.lite_gone.id, hm_bytes_of_text(""));
        break;
    case HM_MSG_user_event:
        if (hm_text_is(body.user_event.name, HM_FORGET_EVENT)) {
            note_dismissal(search, event, body.user_event.data);
        }
        break;
    default:
        break;
    }
}

static bool is_dismissed(const struct loss_search *search, const struct hm_state *state,
                         const struct hm_lost_service *lost, const struct hm_name *name)
{
    const struct hm_name key = hm_name_lower(name);
    const struct hm_record *dismissal =
        hm_records_of(&search->dismissals, SEARCH_SCOPE, hm_name_bytes(&key));
    return dismissal && is_after_loss(hm_state_event(state, dismissal->index), lost);
}

void hm_unrecorded_losses_find(const struct hm_state *state, struct hm_unrecorded_losses *out)
{
    HM_LOCAL(loss_search, search);
    search.losses = out;
    for (size_t i = state->recent_failures_count; i > 0; i--) { /* the last host counts */
        add_failure(&search, state, &state->recent_failures[i - 1]);
    }
    for (uint64_t i = state->oldest; i <= state->view.index && out->count > 0; i++) {
        apply_event(&search, hm_state_event(state, i));
    }
    HM_FILTER(out->items, out->count, lost,
              lost->until_ms != 0 && !is_dismissed(&search, state, lost, &lost->name) &&
                  !is_dismissed(&search, state, lost, &lost->host));
}

void hm_unrecorded_losses_fini(struct hm_unrecorded_losses *losses)
{
    hm_free(losses->items);
}
