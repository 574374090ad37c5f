#include "core/state/authorization/name_list_rules.h"

#include "core/service/host_config.h"
#include "core/service/service_rules.h"
#include "core/state/authorization/authorization_rules.h"
#include "core/state/authorization/join_token_rules.h"
#include "core/state/state_internal.h"

#include <hivemind/sites.h>

/* ---- checking ---- */

bool hm_state_refuses_names(const struct hm_state *state, struct hm_announcer host,
                            const struct hm_bytes *config, const struct hm_claim *claims,
                            uint32_t count, struct hm_outcome *out)
{
    HM_LOCAL(hm_buf, why);
    struct hm_name_list list;
    if (!hm_view_name_list_of(&state->view, host.id, host.name, host.is_lite, &list)) {
        return false;
    }
    /* DNS serves HOST.ZONE like a service, so a name that no operator has chosen must match. */
    if (list.holder.size == 0 && !hm_names_match_label(list.names, host.name)) {
        hm_buf_printf(&why,
                      "name %s is not in the name list of all lite clients; choose another --name",
                      host.name->text);
    } else if (!(config && hm_name_list_forbids_config(&list, *config, &why)) &&
               !hm_name_list_forbids_claims(&list, claims, count, &why)) {
        return false;
    }
    hm_state_refuse(out, host.is_lite ? HM_NAME_TAKEN : HM_DENIED, "%s", hm_buf_text(&why));
    return true;
}

bool hm_state_refuses_name_list(struct hm_bytes names, struct hm_outcome *out)
{
    HM_LOCAL(hm_buf, why);
    if (!hm_names_are_valid(names, &why)) {
        hm_state_refuse(out, HM_BAD_ARGUMENT, "%s", hm_buf_text(&why));
    }
    return why.size > 0;
}

bool hm_state_refuses_host_list(const struct hm_state *state, struct hm_bytes names,
                                struct hm_outcome *out)
{
    const struct hm_view *view = &state->view;
    if (hm_state_refuses_name_list(names, out)) {
        return true;
    }
    if (!hm_names_are_restricted(names) || !hm_authorization_allows_all_lites(view) ||
        hm_names_are_restricted(hm_view_names(view, hm_name_list_path(&(struct hm_name){0})))) {
        return false;
    }
    hm_state_refuse(out, HM_DENIED,
                    "cannot enforce a name list while anyone can register as a lite client with "
                    "any name. On a control node, first run `hivemind allow --all lite --names "
                    "LIST` or `hivemind allow --all --undo lite`");
    return true;
}

/* Appends the name of a host or of a usable token that has a list. Returns false if none has. */
static bool find_list_holder(const struct hm_state *state, struct hm_buf *out)
{
    HM_LOCAL(hm_arena, arena);
    const struct hm_view *view = &state->view;
    struct hm_range hosts = hm_authorization_range(view, HM_NAME_LISTS_PREFIX "host");
    struct hm_tokens_reply all = {0};
    if (hosts.end > hosts.first) {
        struct hm_name_list list = hm_name_list_read(view->records.items[hosts.first]->value);
        hm_buf_append_text(out, list.holder.text);
        return true;
    }
    hm_view_tokens(view, state->time_ms, &arena, &all);
    HM_EACH(all.tokens, all.tokens_count, one) {
        struct hm_token_record token;
        if (hm_names_are_restricted(hm_view_names(view, hm_name_list_token_path(one->token))) &&
            hm_view_token(view, one->token, &arena, &token) &&
            !hm_token_end(&token, state->time_ms)) {
            hm_buf_printf(out, "token %08x", one->token);
            return true;
        }
    }
    return false;
}

bool hm_state_refuses_all_lites(const struct hm_state *state, struct hm_bytes names,
                                struct hm_outcome *out)
{
    HM_LOCAL(hm_buf, holder);
    if (hm_names_are_restricted(names) || !find_list_holder(state, &holder)) {
        return false;
    }
    hm_state_refuse(
        out, HM_DENIED,
        "cannot allow every name to all lite clients: that would bypass the name list of %s. Run "
        "`hivemind allow --all lite --names LIST`, or allow each client by its key",
        hm_buf_text(&holder));
    return true;
}

void hm_state_attach_name_list(struct hm_state *state, const struct hm_id *member,
                               struct hm_outcome *out)
{
    HM_LOCAL(hm_arena, arena);
    const struct hm_member *known = hm_members_find(&state->view.members, member);
    struct hm_name_list list;
    if (known && hm_view_name_list_of(&state->view, member, &known->name, false, &list)) {
        struct hm_bytes refusals = hm_arena_copy(&arena, out->data);
        hm_state_set_result(state, &HM_MSG(restricted_outcome, list, refusals), out);
    }
}

/* ---- records ---- */

void hm_state_delete_name_list(struct hm_state *state, struct hm_authorization_record_path path,
                               struct hm_outcome *out)
{
    struct hm_name_list old;
    if (hm_view_name_list(&state->view, path, &old)) {
        hm_state_emit_record(state, HM_SCOPE_PERMITS, hm_bytes_of_text(path.text), NULL, out);
    }
}

void hm_state_put_name_list(struct hm_state *state, struct hm_authorization_record_path path,
                            struct hm_name_list list, struct hm_outcome *out)
{
    struct hm_name_list old;
    if (!hm_names_are_restricted(list.names)) {
        hm_state_delete_name_list(state, path, out);
    } else if (!hm_view_name_list(&state->view, path, &old) || old.has_nginx != list.has_nginx ||
               !hm_bytes_equal(old.names, list.names)) {
        hm_state_put_record(state, HM_SCOPE_PERMITS, hm_bytes_of_text(path.text),
                            &(struct hm_message){.kind = HM_MSG_name_list, .name_list = list}, out);
    }
}

struct hm_name_list hm_name_list_for_machine(const struct hm_authorization *machine,
                                             struct hm_bytes names)
{
    bool is_exempt = hm_authorization_allows(machine, "control");
    return (struct hm_name_list){.holder = machine->name,
                                 .names = is_exempt ? hm_bytes_of_text(HM_NAMES_ANY) : names,
                                 .has_nginx = hm_authorization_allows(machine, HM_NGINX_ROLE)};
}

/* ---- changing a list ---- */

static void add_events(struct hm_outcome *out, const struct hm_outcome *part)
{
    out->events += part->events;
    out->index = hm_max(out->index, part->index);
}

/* Removes the forbidden services and claims of a node. The config keeps its version, which only the
 * node can raise; consumers prefer a committed config to a pushed config of the same version.
 * Returns the number of removed services. */
static uint32_t withdraw_services(struct hm_state *state, struct hm_id host,
                                  const struct hm_name_list *list, struct hm_outcome *out)
{
    HM_LOCAL(hm_arena, arena);
    HM_LOCAL(hm_buf, filtered);
    struct hm_host_state committed;
    struct hm_host_config config = {0};
    uint32_t held_count;
    const struct hm_claim *held = hm_claims_of(&state->claims, &host, &held_count);
    if (!hm_view_host(&state->view, &host, &arena, &committed) ||
        !(hm_name_list_forbids_config(list, committed.config, NULL) ||
          hm_name_list_forbids_claims(list, held, held_count, NULL))) {
        return 0;
    }
    struct hm_bytes before = hm_arena_copy(&arena, committed.config);
    hm_name_list_filter_config(list, before, &filtered);
    committed.config = hm_buf_view(&filtered);
    struct hm_claim *wanted = NULL;
    uint32_t count = hm_host_config_claims(committed.config, HM_HOST_VHOSTS_MAX, &arena, &wanted);
    const struct hm_claim *claims = wanted;
    count = hm_state_limit_claims(state, &claims, count, &arena);

    hm_state_emit(state, &HM_MSG(host_changed, .state = committed), out);
    hm_state_change_claims(state,
                           (struct hm_claims_change){.host = &host,
                                                     .before = before,
                                                     .after = committed.config,
                                                     .claims = claims,
                                                     .count = count,
                                                     .retains_none = true},
                           out);
    (void)hm_shares_read_config(before, &arena, &config);
    return (uint32_t)HM_SUM(config.services, config.services_count, service,
                            hm_name_list_forbids_service(list, service, NULL));
}

/* Returns true if the ID belongs to one of the keys in the authorization record. */
static bool is_host_of(const struct hm_authorization *authorization, const struct hm_id *host)
{
    return !hm_id_is_none(host) && (hm_id_equal(host, &authorization->key.id) ||
                                    hm_id_matches_key(host, &authorization->key.id) ||
                                    hm_id_matches_key(host, &authorization->nginx.id));
}

/* The record of all lite clients has no name. It covers every ID that belongs to no machine,
 * because a client can choose the form of its ID. */
static bool covers_host(const struct hm_view *view, const struct hm_authorization *authorization,
                        const struct hm_id *host)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_authorization machine;
    if (authorization->name.size) {
        return is_host_of(authorization, host);
    }
    return !hm_id_is_none(host) && !hm_authorization_of_key(view, host, &arena, &machine);
}

/* The host that served a reserved virtual host last may move it to another service, or release
 * it. Ends that privilege for the reservations that the list forbids. */
static void disown_reservations(struct hm_state *state,
                                const struct hm_authorization *authorization,
                                const struct hm_name_list *list, struct hm_outcome *out)
{
    struct hm_range all = hm_records_range(&state->view.records, HM_SCOPE_RESERVED);
    for (size_t i = all.first; i < all.end; i++) {
        const struct hm_record *record = state->view.records.items[i];
        struct hm_vacant_vhost vacant;
        if (hm_view_read_reserved(record->value, &vacant) &&
            covers_host(&state->view, authorization, &vacant.host) &&
            hm_name_list_forbids_claims(list, &(struct hm_claim){record->key, vacant.service}, 1,
                                        NULL)) {
            vacant.host = (struct hm_id){{0}};
            hm_state_put_record(
                state, HM_SCOPE_RESERVED, record->key,
                &(struct hm_message){.kind = HM_MSG_vacant_vhost, .vacant_vhost = vacant}, out);
        }
    }
}

/* Covers the machine's members, and its failed members that the removal brake holds. */
static uint32_t withdraw_machine_services(struct hm_state *state,
                                          const struct hm_authorization *machine,
                                          const struct hm_name_list *list, struct hm_outcome *out)
{
    const struct hm_name_list_hosts hosts = hm_name_list_hosts_of(&machine->name);
    uint32_t withdrawn = 0;
    HM_EACH(hosts.names, HM_COUNT(hosts.names), name) {
        const struct hm_member *member = hm_members_find_name(&state->view.members, name);
        if (member && is_host_of(machine, &member->id)) {
            withdrawn += withdraw_services(state, member->id, list, out);
        }
    }
    struct hm_id host = {{0}};
    for (struct hm_braked braked; hm_view_next_braked(&state->view, &host, &braked);) {
        withdrawn += is_host_of(machine, &host) ? withdraw_services(state, host, list, out) : 0;
    }
    return withdrawn;
}

uint32_t hm_state_restrict_machine(struct hm_state *state, const struct hm_authorization *machine,
                                   struct hm_bytes names, struct hm_outcome *out)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_name_list list = hm_name_list_for_machine(machine, hm_arena_copy(&arena, names));
    struct hm_outcome part = {.status = HM_OK};
    uint32_t withdrawn = 0;
    /* The list comes after the configs, because a consumer that receives the list replaces a
     * forbidden pushed config with the committed config. */
    if (hm_names_are_restricted(list.names)) {
        withdrawn = withdraw_machine_services(state, machine, &list, &part);
        disown_reservations(state, machine, &list, &part);
    }
    hm_state_put_name_list(state, hm_name_list_path(&machine->name), list, &part);
    if (hm_members_find_name(&state->view.members, &machine->name)) {
        hm_state_emit(state,
                      &HM_MSG(user_event, .name = hm_bytes_of_text(HM_NAMES_EVENT),
                              .data = hm_name_bytes(&machine->name)),
                      &part);
    }
    add_events(out, &part);
    return withdrawn;
}

void hm_state_adapt_name_list(struct hm_state *state, const struct hm_authorization *machine,
                              struct hm_outcome *out)
{
    struct hm_name_list old;
    if (!hm_view_name_list(&state->view, hm_name_list_path(&machine->name), &old)) {
        return;
    }
    struct hm_name_list list = hm_name_list_for_machine(machine, old.names);
    if (list.has_nginx != old.has_nginx || !hm_names_are_restricted(list.names)) {
        (void)hm_state_restrict_machine(state, machine, old.names, out);
    }
}

/* Removes a registered lite client that violates its list. Returns true if it was removed. */
static bool remove_forbidden_lite(struct hm_state *state, const struct hm_lite *lite,
                                  struct hm_outcome *out)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_host_state committed;
    uint32_t count;
    const struct hm_claim *held = hm_claims_of(&state->claims, &lite->id, &count);
    bool is_forbidden =
        hm_view_host(&state->view, &lite->id, &arena, &committed) &&
        hm_state_refuses_names(state, (struct hm_announcer){&lite->id, &lite->name, true},
                               &committed.config, held, count, &(struct hm_outcome){0});
    if (is_forbidden) {
        hm_state_remove_lite(state, lite, false, out);
    }
    return is_forbidden;
}

uint32_t hm_state_restrict_lites(struct hm_state *state, const struct hm_name *name,
                                 struct hm_bytes names, struct hm_outcome *out)
{
    HM_LOCAL(hm_arena, arena);
    const struct hm_name_list list = {.holder = *name, .names = names};
    struct hm_authorization authorization = {0};
    struct hm_outcome part = {.status = HM_OK};
    struct hm_lite lite;
    uint32_t removed = 0;
    hm_state_put_name_list(state, hm_name_list_path(name), list, &part);
    if (name->size) {
        (void)hm_authorization_get(&state->view, hm_authorization_path("lite", name), &arena,
                                   &authorization);
        removed =
            hm_view_lite(&state->view, name, &lite) && remove_forbidden_lite(state, &lite, &part);
    } else {
        for (struct hm_name cursor = {0}; hm_view_next_lite(&state->view, &cursor, &lite);) {
            removed += remove_forbidden_lite(state, &lite, &part);
        }
    }
    disown_reservations(state, &authorization, &list, &part);
    add_events(out, &part);
    return removed;
}
