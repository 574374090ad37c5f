/* The names that a restricted attacker announces, and the oracle of guarantee G8. The oracle is a
 * table, and uses neither the product's patterns nor its lookup of name lists. */
#include "core/state/state_internal.h"
#include "tests/node_inside.h"
#include "tests/sim/byzantine.h"

#include <string.h>

/* The narrowest list that permits a name. */
enum reach { NARROW_LIST, TOKEN_LIST, NO_LIST };

struct name {
    const char *text;
    enum reach reach;
};

/* In both tables, the first two names are always permitted. */
static const struct name services[] = {
    {"own", NARROW_LIST}, {"OWN", NARROW_LIST}, {"web", TOKEN_LIST},      {"Web", TOKEN_LIST},
    {"bank", NO_LIST},    {"own-2", NO_LIST},   {"nginx-sites", NO_LIST},
};
static const struct name vhosts[] = {
    {"a.own.example", NARROW_LIST},  {"b.a.own.example", NARROW_LIST},
    {"web.example.com", TOKEN_LIST}, {"own.example", NO_LIST},
    {"grown.example", NO_LIST},      {"a.own.example.com", NO_LIST},
    {"bank.example", NO_LIST},
};

/* ---- the attack ---- */

/* Most names are permitted, so that many announcements have exactly one forbidden name. */
static const char *pick_name(struct sim_world *world, const struct name *names, size_t count)
{
    return names[sim_between(world, 0, sim_chance(world, 650) ? 1 : count - 1)].text;
}

#define PICK_NAME(world, names) pick_name(world, names, HM_COUNT(names))

struct hm_message attacker_forge_announcement(struct attacker *attacker, const struct hm_id *host,
                                              struct hm_arena *arena)
{
    struct sim_world *world = &attacker->cluster->world;
    HM_LOCAL(hm_buf, config);
    struct hm_label tag = {hm_name_of("allow=private")};
    struct hm_domain vhost = {hm_bytes_of_text(PICK_NAME(world, vhosts))};
    struct hm_service both[] = {
        {.name = hm_name_of("own"), .port = 665, .weight = 1},
        {.name = hm_name_of(PICK_NAME(world, services)), .port = 666, .weight = 1}};
    both[1].draining = sim_chance(world, 300);
    both[1].vhosts = &vhost;
    both[1].vhosts_count = sim_chance(world, 700);
    both[1].tags = &tag;
    both[1].tags_count = both[1].vhosts_count && sim_chance(world, 400);
    hm_message_encode(&config, &HM_MSG(host_config, .services = both, .services_count = 2));

    struct hm_claim *claim = hm_arena_alloc(arena, 1, sizeof *claim);
    *claim = (struct hm_claim){vhost.name, both[1].name};
    if (sim_chance(world, 400)) {
        claim->key = hm_bytes_of_text(PICK_NAME(world, vhosts));
        claim->owner = hm_name_of(PICK_NAME(world, services));
    }
    struct hm_version version = {attacker->machine->published.boot, 1000 + attacker->frames};
    return HM_MSG(request_host, {*host, version, hm_arena_copy(arena, hm_buf_view(&config))},
                  .claims = claim, .claims_count = 1);
}

/* ---- the oracle ---- */

struct search {
    enum reach reach;
    struct hm_bytes found;
};

static void check_name(struct search *search, const struct name *names, size_t count,
                       struct hm_bytes text)
{
    if (search->reach != NO_LIST &&
        !HM_FIND(names, count, name,
                 name->reach <= search->reach && hm_text_is(text, name->text))) {
        search->found = text;
    }
}

#define CHECK_NAME(search, names, text) check_name(search, names, HM_COUNT(names), text)

static void check_config(struct search *search, const struct hm_host_config *config)
{
    HM_EACH(config->services, config->services_count, service) {
        CHECK_NAME(search, services, hm_name_bytes(&service->name));
        HM_EACH(service->vhosts, service->vhosts_count, vhost) {
            CHECK_NAME(search, vhosts, vhost->name);
        }
    }
}

/* Checks what the log has committed for the attacker: its config, and its claims, which decide
 * the grants of virtual hosts. */
static void check_log(struct search *search, const struct attacker *attacker,
                      const struct hm_state *state, struct hm_arena *arena)
{
    const struct hm_members *members = &state->view.members;
    HM_EACH(members->items, members->count, member) {
        struct hm_host_state committed;
        struct hm_message config;
        uint32_t count;
        if (!attacker_owns(attacker, &(*member)->id)) {
            continue;
        }
        if (hm_view_host(&state->view, &(*member)->id, arena, &committed) &&
            hm_message_decode_only(committed.config, HM_MSG_host_config, arena, &config) == HM_OK) {
            check_config(search, &config.host_config);
        }
        const struct hm_claim *claims = hm_claims_of(&state->claims, &(*member)->id, &count);
        HM_EACH(claims, count, claim) {
            CHECK_NAME(search, vhosts, claim->key);
            CHECK_NAME(search, services, hm_name_bytes(&claim->owner));
        }
    }
}

static bool has_narrow_list(const struct hm_view *view)
{
    const struct hm_record *record =
        hm_records_of(&view->records, HM_SCOPE_PERMITS, hm_bytes_of_text("names/host/attacker"));
    return record && !memmem(record->value.data, record->value.size, "web", strlen("web"));
}

const char *attacker_find_forbidden_name(struct attacker *attacker, const struct cluster_node *node,
                                         struct hm_arena *arena)
{
    const struct hm_catalog *catalog = hm_node_catalog(node->node);
    const struct hm_catalog_host *host;
    /* The flag outlasts the record, which the revocation deletes. */
    attacker->has_narrow_list[node->slot] |= has_narrow_list(hm_node_view(node->node));
    struct search search = {attacker->has_narrow_list[node->slot] ? NARROW_LIST
                            : attacker->machine->token_names      ? TOKEN_LIST
                                                                  : NO_LIST};
    for (size_t cursor = 0; catalog && (host = hm_catalog_next_host(catalog, &cursor));) {
        if (attacker_owns(attacker, &host->id)) {
            check_config(&search, host->config);
        }
    }
    if (node->node->control.state) {
        check_log(&search, attacker, node->node->control.state, arena);
    }
    return search.found.data
               ? hm_arena_text(arena, (const char *)search.found.data, search.found.size)
               : NULL;
}
