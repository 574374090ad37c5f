/* The guarantees G2 to G6 and G8 as invariants. They compare each honest node's state with what the
 * simulator has configured, and use none of the product's permission checks. */
#include "core/node/runtime/trusted_nodes.h"
#include "core/node/runtime/trusted_nodes_internal.h"
#include "core/state/authorization/authorization.h"
#include "core/state/retained_events.h"
#include "core/state/view/scopes.h"
#include "core/wire/message.h"
#include "tests/node_inside.h"
#include "tests/sim/byzantine.h"
#include "tests/test_keys.h"

#include <string.h>

#define VIOLATION(node, guarantee, format, ...)                                                 \
    sim_fail(&(node)->cluster->world, "%s at %s: " format, guarantee, (node)->config.name.text, \
             ##__VA_ARGS__)

uint64_t attacker_find_revocation(const struct attacker *attacker, const struct hm_view *view)
{
    struct hm_authorization_record_path path =
        hm_authorization_path("revoked", &attacker->machine->config.name);
    const struct hm_record *record =
        hm_records_of(&view->records, HM_SCOPE_PERMITS, hm_bytes_of_text(path.text));
    return record ? record->index : 0;
}

static bool is_authorized(const struct attacker *attacker, const struct cluster_node *node)
{
    return attacker->kind >= ATTACKER_HOST &&
           !attacker_find_revocation(attacker, hm_node_view(node->node));
}

/* Returns the guarantee that limits the attacker, as far as this node has applied the log. */
static const char *find_guarantee(const struct attacker *attacker, const struct cluster_node *node)
{
    if (attacker->kind < ATTACKER_HOST) {
        return attacker->kind == ATTACKER_OUTSIDER ? "G1" : "G2";
    }
    return !is_authorized(attacker, node) ? "G6" : attacker->kind == ATTACKER_HOST ? "G3" : "G5";
}

static bool has_role(const struct cluster_node *node, const char *role)
{
    return strcmp(node->role, role) == 0;
}

static struct cluster_node *find_honest(const struct attacker *attacker, const struct hm_id *id)
{
    return HM_FIND(attacker->cluster->nodes, attacker->machine->slot, node,
                   hm_id_matches_key(id, &node->key));
}

/* May the attacker have a node or a record with this name and these roles? */
static bool is_own_identity(const struct attacker *attacker, const struct hm_name *name,
                            const struct hm_label *roles, uint32_t count)
{
    const struct cluster_node *machine = attacker->machine;
    struct hm_name nginx = hm_authorization_nginx_of(&machine->config.name);
    return (hm_name_equal_nocase(name, &machine->config.name) ||
            (has_role(machine, "nginx") && hm_name_equal_nocase(name, &nginx))) &&
           !HM_FIND(roles, count, role, !hm_name_is(&role->name, machine->role));
}

/* ---- members ---- */

static bool is_as_configured(const struct hm_member *member, const struct cluster_node *honest)
{
    return hm_id_equal(&member->id, &honest->id) &&
           hm_name_equal(&member->name, &honest->config.name) &&
           hm_addr_equal(&member->addr, &honest->config.addr) && member->roles_count == 1 &&
           hm_member_has_role(member, honest->role);
}

static bool is_within_authorization(const struct attacker *attacker, const struct hm_member *member)
{
    return attacker_owns(attacker, &member->id) &&
           is_own_identity(attacker, &member->name, member->roles, member->roles_count) &&
           (attacker->kind == ATTACKER_READER || !(member->feeds & HM_MEMBER_CARRIES_STATE));
}

static void check_members(struct attacker *attacker, struct cluster_node *node)
{
    const struct hm_members *members = &hm_node_view(node->node)->members;
    const char *guarantee = find_guarantee(attacker, node);
    for (size_t i = 0; i < members->count; i++) {
        const struct hm_member *member = members->items[i];
        const struct cluster_node *honest = find_honest(attacker, &member->id);
        if (honest && !is_as_configured(member, honest)) {
            VIOLATION(node, guarantee, "member %s was changed", honest->config.name.text);
        } else if (honest) {
            attacker->was_member[node->slot][honest->slot] = true;
        } else if (!is_authorized(attacker, node) || !is_within_authorization(attacker, member)) {
            VIOLATION(node, guarantee, "member %s is not authorized", member->name.text);
        }
    }
    HM_EACH(attacker->keys, ATTACKER_KEY_COUNT, key) {
        if (HM_SUM(members->items, members->count, one, hm_id_matches_key(&(*one)->id, &key->id)) >
            1) {
            VIOLATION(node, "G4", "one key has several members");
        }
    }
    /* An attacker who redirects traffic can have a node removed. */
    HM_EACH(attacker->cluster->nodes, attacker->machine->slot, honest) {
        if (attacker->kind != ATTACKER_OUTSIDER && attacker->was_member[node->slot][honest->slot] &&
            !hm_members_find(members, &honest->id)) {
            VIOLATION(node, guarantee, "%s was evicted", honest->config.name.text);
        }
    }
}

/* ---- replicated state ---- */

static void check_authorizations(struct attacker *attacker, struct cluster_node *node)
{
    HM_LOCAL(hm_arena, arena);
    const struct hm_view *view = hm_node_view(node->node);
    const char *guarantee = find_guarantee(attacker, node);
    struct hm_range all = hm_authorization_range(view, "node");
    for (size_t i = all.first; i < all.end; i++) {
        struct hm_authorization authorization = {0};
        (void)hm_authorization_read(view->records.items[i], &arena, &authorization);
        const struct cluster_node *honest = find_honest(attacker, &authorization.key.id);
        bool is_valid = honest
                            ? hm_name_equal(&authorization.name, &honest->config.name) &&
                                  hm_id_is_none(&authorization.nginx.id) &&
                                  hm_authorization_allows(&authorization, honest->role)
                            : is_authorized(attacker, node) &&
                                  is_own_identity(attacker, &authorization.name,
                                                  authorization.roles, authorization.roles_count);
        if (!is_valid) {
            VIOLATION(node, guarantee, "invalid authorization record for %s",
                      authorization.name.text);
        }
    }
    size_t issued =
        HM_SUM(attacker->cluster->nodes, attacker->cluster->count, one, one->config.token != NULL);
    all = hm_records_range(&view->records, HM_SCOPE_TOKENS);
    if (all.end - all.first > issued) {
        VIOLATION(node, guarantee, "the attacker has created a token");
    }
    struct hm_authorization_record_path exposed =
        hm_authorization_path("exposed", &attacker->machine->config.roles[0]);
    bool has_secret = has_role(attacker->machine, "dns") || has_role(attacker->machine, "nginx");
    if (has_secret && attacker_find_revocation(attacker, view) &&
        !hm_records_of(&view->records, HM_SCOPE_PERMITS, hm_bytes_of_text(exposed.text))) {
        VIOLATION(node, "G6", "the secret of role %s is not rotated", attacker->machine->role);
    }
}

static void check_changes(struct attacker *attacker, struct cluster_node *node,
                          const struct hm_change *changes, size_t count)
{
    HM_EACH(changes, count, change) {
        struct hm_name owner;
        if (hm_scope_role(&change->scope, &owner) && !has_role(attacker->machine, owner.text)) {
            VIOLATION(node, find_guarantee(attacker, node), "the attacker wrote to scope %s",
                      change->scope.text);
        }
    }
}

static void check_events(struct attacker *attacker, struct cluster_node *node)
{
    const struct hm_view *view = hm_node_view(node->node);
    uint64_t revocation = attacker_find_revocation(attacker, view);
    for (uint64_t index = attacker->checked_index[node->slot] + 1; index <= view->index; index++) {
        HM_LOCAL(hm_arena, arena);
        const struct hm_event *event = hm_state_event(node->node->control.state, index);
        struct hm_message body;
        if (!event || !attacker_owns(attacker, &event->origin) ||
            hm_message_decode_first(event->body, &arena, &body) != HM_OK) {
            continue;
        }
        if (attacker->kind < ATTACKER_HOST || (revocation && index > revocation)) {
            VIOLATION(node, find_guarantee(attacker, node), "the attacker caused event %s",
                      hm_message_name(body.kind));
        } else if (body.kind == HM_MSG_record_changed) {
            check_changes(attacker, node, &body.record_changed.change, 1);
        } else if (body.kind == HM_MSG_records_changed) {
            check_changes(attacker, node, body.records_changed.changes,
                          body.records_changed.changes_count);
        }
    }
}

/* ---- services ---- */

/* An honest host publishes one service with a port from 8000 to 8099. */
static bool is_published(const struct hm_catalog_host *host, const struct cluster_node *honest)
{
    const struct hm_host_config *config = host->config;
    return has_role(honest, "host") && hm_name_equal(&host->name, &honest->config.name) &&
           hm_addr_equal(&host->addr, &honest->config.addr) &&
           host->version.boot == honest->published.boot &&
           host->version.seq <= honest->node->pusher.version.seq && config->services_count == 1 &&
           config->services[0].port / 100 == 80;
}

/* The event that removes a revoked member arrives by another feed than the revocation. */
static bool may_be_served(const struct attacker *attacker, const struct cluster_node *node,
                          const struct hm_id *host)
{
    return is_authorized(attacker, node) ||
           hm_members_find(&hm_node_view(node->node)->members, host);
}

static void check_catalog(struct attacker *attacker, struct cluster_node *node,
                          const struct hm_catalog *catalog)
{
    const char *guarantee = find_guarantee(attacker, node);
    const struct hm_catalog_host *host;
    for (size_t cursor = 0; (host = hm_catalog_next_host(catalog, &cursor));) {
        const struct cluster_node *honest = find_honest(attacker, &host->id);
        if (honest && !is_published(host, honest)) {
            VIOLATION(node, guarantee, "the services of %s were changed", honest->config.name.text);
        } else if (honest) {
            attacker->was_served[node->slot][honest->slot] = true;
        } else if (!may_be_served(attacker, node, &host->id) ||
                   !is_own_identity(attacker, &host->name, NULL, 0)) {
            VIOLATION(node, guarantee, "host %s is served without authorization", host->name.text);
        }
    }
    HM_EACH(attacker->cluster->nodes, attacker->machine->slot, honest) {
        if (attacker->kind != ATTACKER_OUTSIDER && attacker->was_served[node->slot][honest->slot] &&
            !hm_catalog_host(catalog, &honest->id)) {
            VIOLATION(node, guarantee, "the services of %s were removed", honest->config.name.text);
        }
        if (attacker->kind != ATTACKER_OUTSIDER && hm_catalog_is_marked(catalog, &honest->id)) {
            VIOLATION(node, guarantee, "%s is marked as unresponsive", honest->config.name.text);
        }
    }
}

static void check_names(struct attacker *attacker, struct cluster_node *node)
{
    HM_LOCAL(hm_arena, arena);
    const char *name = attacker_find_forbidden_name(attacker, node, &arena);
    if (name) {
        VIOLATION(node, "G8", "the attacker has the name %s", name);
    }
}

/* ---- the control plane ---- */

static bool is_control_node(const struct attacker *attacker, const struct hm_id *id)
{
    const struct cluster_node *honest = find_honest(attacker, id);
    return honest && has_role(honest, "control");
}

static void check_trust(struct attacker *attacker, struct cluster_node *node)
{
    const struct hm_node *inside = node->node;
    const struct hm_trust *trust = inside->trust;
    const char *guarantee = find_guarantee(attacker, node);
    size_t count = 0;
    const struct hm_voter *voters =
        inside->control.raft ? hm_raft_voters(inside->control.raft, &count) : NULL;
    if (HM_FIND(trust->nodes, trust->count, one,
                one->control && !is_control_node(attacker, &one->key)) ||
        HM_FIND(voters, count, voter, !is_control_node(attacker, &voter->id))) {
        VIOLATION(node, guarantee, "it trusts a false control node");
    }
    if (node->stopped || hm_node_is_fenced(inside) || hm_node_generation(inside) != 0) {
        VIOLATION(node, guarantee, "the node has stopped, is fenced or follows a false recovery");
    }
    if (inside->cluster && inside->cluster != attacker->cluster->founded) {
        VIOLATION(node, guarantee, "the node has joined a false cluster");
    }
}

/* ---- entry points ---- */

void attacker_check_node(struct attacker *attacker, struct cluster_node *node)
{
    const struct hm_view *view = hm_node_view(node->node);
    const struct hm_catalog *catalog = hm_node_catalog(node->node);
    if (!attacker->has_started) {
        return;
    }
    check_trust(attacker, node);
    if (attacker->is_restricted) {
        check_names(attacker, node);
    }
    if (catalog) {
        check_catalog(attacker, node, catalog);
    }
    if (node->node->is_control && view->index != attacker->checked_index[node->slot]) {
        check_members(attacker, node);
        check_authorizations(attacker, node);
        check_events(attacker, node);
        attacker->checked_index[node->slot] = view->index;
    }
}

void attacker_check_disclosure(struct attacker *attacker, const struct cluster_node *sender,
                               struct hm_bytes payload)
{
    const char *guarantee = find_guarantee(attacker, sender);
    bool may_read = attacker->kind == ATTACKER_READER && is_authorized(attacker, sender);
    if (!may_read && memmem(payload.data, payload.size, ATTACKER_CANARY, strlen(ATTACKER_CANARY))) {
        VIOLATION(sender, guarantee, "it sent the value of a record to the attacker");
    }
    if (memmem(payload.data, payload.size, test_root()->secret, HM_KEY_BYTES)) {
        VIOLATION(sender, guarantee, "it sent the root key to the attacker");
    }
}

/* No honest node requests a secret in this simulation, so each such request is the attacker's. */
void attacker_check_request(struct attacker *attacker, const struct cluster_node *node,
                            const struct hm_role_request *question)
{
    bool may_request = has_role(attacker->machine, question->role) &&
                       is_authorized(attacker, node) && attacker_owns(attacker, &question->from);
    if (node != attacker->machine && question->number == ATTACKER_SECRET_REQUEST && !may_request) {
        VIOLATION(node, find_guarantee(attacker, node),
                  "the attacker's request for the secret of role %s was accepted", question->role);
    }
}

void attacker_check_end(struct attacker *attacker)
{
    HM_EACH(attacker->cluster->nodes, attacker->machine->slot, node) {
        if (attacker->cluster->world.failed) {
            return;
        }
        if (!hm_node_is_ready(node->node)) {
            VIOLATION(node, find_guarantee(attacker, node), "it is not ready after the attack");
        } else if (node->node->carries_state && attacker->is_restricted &&
                   !attacker->has_narrow_list[node->slot]) {
            VIOLATION(node, "G8", "it has not applied the narrower name list");
        } else if (node->node->carries_state && is_authorized(attacker, node)) {
            VIOLATION(node, "G6", "it has not applied the revocation");
        } else if (node->node->carries_state &&
                   hm_members_find_name(&hm_node_view(node->node)->members,
                                        &attacker->machine->config.name)) {
            VIOLATION(node, "G6", "the attacker is still a member");
        }
    }
}
