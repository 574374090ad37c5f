/* Declares sites and announces instances in the state machine of admission_world.h. */
#pragma once

#include "core/service/host_config.h"
#include "core/sites/site_messages.h"
#include "core/state/sites/site_changes.h"
#include "tests/unit/state/authorization/admission_world.h"

enum { FIRST = 2, SECOND }; /* the keys of the hosts */

#define SHOP    "shop.example"
#define WWW     "www.shop.example"
#define PREVIEW "preview.example"

static inline void begin_with_hosts(struct world *world)
{
    begin(world);
    assert_int_equal(admit(world, by_root, FIRST, "h1", "host"), HM_OK);
    assert_int_equal(admit(world, by_root, SECOND, "h2", "host"), HM_OK);
}

static inline const struct hm_record *record_of(struct world *world, const char *scope,
                                                const char *key)
{
    return hm_records_of(&view_of(world)->records, scope, hm_bytes_of_text(key));
}

static inline enum hm_status write_record(struct world *world, const char *scope, const char *key,
                                          const char *value)
{
    struct hm_change change = {hm_name_of(scope), hm_bytes_of_text(key), true,
                               hm_bytes_of_text(value)};
    return apply(world, &HM_MSG(request_write, .changes = &change, .changes_count = 1));
}

/* Returns a change without routes, whose precondition holds now. */
static inline struct hm_site_change declaration_of(struct world *world, const char *name,
                                                   const char *service, const char *networks)
{
    const struct hm_record *record = record_of(world, HM_SCOPE_SITES, name);
    return (struct hm_site_change){
        .site = {.name = hm_arena_copy(&world->arena, hm_bytes_of_text(name)),
                 .service = hm_name_of(service),
                 .allow = hm_bytes_of_text(networks)},
        .index = record ? record->index : 0};
}

/* Returns the code of the refusal. Checks that a dry run agrees, and that a refusal has no effect.
 */
static inline uint8_t change_sites(struct world *world, struct hm_site_change *changes,
                                   uint32_t count, bool take_over)
{
    HM_LOCAL(hm_site_batch, batch);
    const struct hm_request_sites sites = {changes, count, take_over};
    const struct hm_message request = hm_request_sites_to_message(&sites, &world->arena);
    bool is_accepted = hm_state_accepts_sites(world->state, &sites, &batch);
    struct hm_outcome outcome = apply_as(world, LEADER, &request);
    assert_int_equal(outcome.status, batch.status);
    if (is_accepted) {
        return HM_SITE_REFUSAL_NONE;
    }
    struct hm_message result;
    assert_int_equal(outcome.events, 0);
    assert_int_equal(
        hm_message_decode_only(outcome.data, HM_MSG_site_refusal, &world->arena, &result), HM_OK);
    return result.site_refusal.code;
}

static inline uint8_t change_site(struct world *world, struct hm_site_change change)
{
    return change_sites(world, &change, 1, false);
}

static inline void declare(struct world *world, const char *name, const char *service,
                           const char *networks)
{
    assert_int_equal(change_site(world, declaration_of(world, name, service, networks)), 0);
}

static inline uint8_t delete_site(struct world *world, const char *name, enum hm_site_action action)
{
    const struct hm_record *record = record_of(world, HM_SCOPE_SITES, name);
    return change_site(world, (struct hm_site_change){.site.name = hm_bytes_of_text(name),
                                                      .action = (uint8_t)action,
                                                      .index = record ? record->index : 0});
}

/* Makes an instance the only one of its host. `vhost` may be empty. Returns true if the claim is
 * granted without a remark. */
static inline bool announce(struct world *world, uint16_t key, const char *service,
                            const char *vhost, const char *tags)
{
    HM_LOCAL(hm_buf, config);
    struct hm_domain site = {hm_bytes_of_text(vhost)};
    struct hm_service instance = {hm_name_of(service), 80, 1, .vhosts = &site,
                                  .vhosts_count = *vhost ? 1 : 0};
    instance.tags = split_roles(world, tags, &instance.tags_count);
    hm_message_encode(&config, &HM_MSG(host_config, .services = &instance, .services_count = 1));
    struct hm_message message =
        HM_MSG(request_host, {id_of(world, key), {1, 2 * world->now_ms}, hm_buf_view(&config)});
    struct hm_request_host *request = &message.request_host;
    request->claims_count = hm_host_config_claims(request->state.config, HM_STATE_CLAIMS_MAX,
                                                  &world->arena, &request->claims);
    struct hm_outcome outcome = apply_as(world, key, &message);
    assert_int_equal(outcome.status, HM_OK);
    return outcome.reason[0] == '\0';
}

static inline void fail_host(struct world *world, uint16_t key)
{
    struct hm_node_ref node = {id_of(world, key)};
    assert_int_equal(apply(world, &HM_MSG(request_fail, &node, 1)), HM_OK);
}
