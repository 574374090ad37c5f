/* Checks the invariants of a whole cluster. */
#include "core/base/assert.h"
#include "core/base/hash.h"
#include "core/base/memory.h"
#include "core/node/consumer/initial_sync.h"
#include "core/node/member/known_members.h"
#include "core/node/runtime/node_struct.h"
#include "core/node/runtime/trusted_nodes.h"
#include "tests/node_inside.h"
#include "tests/sim/byzantine.h"
#include "tests/sim/cluster.h"

#include <string.h>

#define ELECTIONS_MAX 10000u

static void check_leader(struct cluster_node *node)
{
    struct cluster *cluster = node->cluster;
    if (!hm_node_is_leader(node->node) || hm_node_generation(node->node) != cluster->generation) {
        return;
    }
    uint64_t term = hm_node_term(node->node);
    if (cluster->leader_count >= ELECTIONS_MAX) {
        sim_fail(&cluster->world, "term %llu: elections without end", (unsigned long long)term);
        return;
    }
    const struct term_leader *leader =
        HM_FIND(cluster->leaders, cluster->leader_count, one, one->term == term);
    if (!leader) {
        HM_APPEND(cluster->leaders, cluster->leader_count) = (struct term_leader){term, node->id};
        cluster->elections++;
        sim_trace(&cluster->world, "%s: leads in term %llu", node->config.name.text,
                  (unsigned long long)term);
    } else if (!hm_id_equal(&leader->id, &node->id)) {
        sim_fail(&cluster->world, "two leaders in term %llu", (unsigned long long)term);
    }
}

static bool was_joined(const struct cluster *cluster, const struct hm_id *id)
{
    for (size_t i = 0; i < cluster->joined_count; i++) {
        if (hm_id_equal(&cluster->joined[i], id)) {
            return true;
        }
    }
    return false;
}

static void note_joined(struct cluster *cluster, const struct hm_id *id)
{
    if (!was_joined(cluster, id) && cluster->joined_count < HM_COUNT(cluster->joined)) {
        cluster->joined[cluster->joined_count++] = *id;
    }
}

/* ---- partial views ---- */

/* Returns the member list at a position of feed `members`, as first seen on a control node. */
static struct cluster_list *list_at(struct cluster *cluster, uint64_t position)
{
    cluster->lists =
        sim_reach(cluster->lists, &cluster->list_count, position, sizeof *cluster->lists);
    return &cluster->lists[position];
}

static void note_list(struct cluster *cluster, const struct hm_view *view)
{
    struct cluster_list *list = list_at(cluster, view->members_position);
    for (size_t i = 0; list->count == 0 && i < view->members.count; i++) {
        HM_ASSERT(i < CLUSTER_MEMBERS_MAX);
        list->ids[i] = view->members.items[i]->id;
    }
    list->count = view->members.count;
}

static uint64_t distance(uint32_t ring, bool forward, const struct hm_id *from,
                         const struct hm_id *to)
{
    uint64_t a = hm_ring_position(ring, hm_ring_hash(from));
    uint64_t b = hm_ring_position(ring, hm_ring_hash(to));
    return forward ? b - a : a - b;
}

/* Returns the nearest ID on the ring at a distance above `limit`, by linear search, or NULL. */
static const struct hm_id *nearest_beyond(const struct cluster_list *list, uint32_t ring,
                                          bool forward, const struct hm_id *self, uint64_t limit)
{
    const struct hm_id *best = NULL;
    for (size_t i = 0; i < list->count; i++) {
        uint64_t candidate_distance = distance(ring, forward, self, &list->ids[i]);
        if (candidate_distance > limit &&
            (!best || candidate_distance < distance(ring, forward, self, best))) {
            best = &list->ids[i];
        }
    }
    return best;
}

/* Checks that the node's neighbors on each side of each ring are the nearest members of the full
 * list at the same feed position. */
static void check_slice(struct cluster_node *node, const struct hm_view *view)
{
    const struct hm_partial_view *slice = hm_node_slice(node->node);
    struct cluster_list *list = list_at(node->cluster, slice->position);
    if (!slice->started || list->count == 0) {
        return; /* the member list at this position was not recorded */
    }
    for (uint32_t side = 0; side < 2 * slice->config.rings; side++) {
        struct hm_peer known[HM_RINGS_DEPTH];
        size_t count = hm_partial_view_side_peers(slice, side / 2, side % 2 == 0, known);
        uint64_t limit = 0;
        for (size_t i = 0; i < count; i++) {
            const struct hm_id *expected =
                nearest_beyond(list, side / 2, side % 2 == 0, &node->id, limit);
            if (!expected || !hm_id_equal(expected, &known[i].id)) {
                sim_fail(&node->cluster->world,
                         "%s: its slice is not that of position %llu (ring %u, %s, number %zu)",
                         node->config.name.text, (unsigned long long)slice->position, side / 2,
                         side % 2 ? "backward" : "forward", i);
                return;
            }
            limit = distance(side / 2, side % 2 == 0, &node->id, expected);
            if (!hm_members_find(&view->members, &known[i].id)) {
                sim_fail(&node->cluster->world, "%s: has no record of a neighbor",
                         node->config.name.text);
            }
        }
    }
}

/* Checks that the node holds streams to its successors on the first rings, and to no other node. */
static void check_held(struct cluster_node *node)
{
    struct cluster *cluster = node->cluster;
    const struct hm_partial_view *slice = hm_node_slice(node->node);
    bool wanted[CLUSTER_NODES_MAX] = {false};
    if (!slice->started) {
        return;
    }
    for (uint32_t ring = 0; ring < HM_NODE_HELD_STREAMS && ring < slice->config.rings; ring++) {
        struct hm_peer next[HM_RINGS_DEPTH];
        if (hm_partial_view_side_peers(slice, ring, true, next) > 0) {
            wanted[next[0].addr.ip[3] - 1] = true;
        }
    }
    for (size_t i = 0; i < cluster->count; i++) {
        if (wanted[i] != cluster->net.streams[node->slot][i].held) {
            sim_fail(&cluster->world, "%s: %s a stream to %s", node->config.name.text,
                     wanted[i] ? "does not hold" : "holds", cluster->nodes[i].config.name.text);
        }
    }
}

/* Checks that exactly the hosts with a committed config have an address record, and that the record
 * matches the member. */
static void check_host_addresses(struct cluster_node *node, const struct hm_view *view)
{
    struct hm_range hosts = hm_records_range(&view->records, HM_SCOPE_HOSTS);
    struct hm_range address_records = hm_records_range(&view->records, HM_SCOPE_HOST_ADDRESSES);
    bool right = hosts.end - hosts.first == address_records.end - address_records.first;
    for (size_t i = hosts.first; i < hosts.end && right; i++) {
        const struct hm_bytes key = view->records.items[i]->key;
        struct hm_id id;
        struct hm_host_address host_address;
        right = hm_id_parse((const char *)key.data, key.size, &id) &&
                hm_view_host_address(view, &id, &host_address);
        const struct hm_member *member = right ? hm_members_find(&view->members, &id) : NULL;
        right = right && (!member || (!host_address.braked &&
                                      hm_name_equal(&host_address.name, &member->name) &&
                                      hm_addr_equal(&host_address.addr, &member->addr)));
    }
    if (!right) {
        sim_fail(&node->cluster->world, "%s: places of hosts that are not theirs at index %llu",
                 node->config.name.text, (unsigned long long)view->index);
    }
}

/* Checks that all control nodes have the same state at the same index, and records their members as
 * committed. */
static void check_control(struct cluster_node *node, const struct hm_view *view)
{
    struct cluster *cluster = node->cluster;
    uint64_t hash = hm_hash(view->members_position, (struct hm_bytes){0});
    for (size_t i = 0; i < view->members.count; i++) {
        const struct hm_member *member = view->members.items[i];
        hash = hm_hash_id(hash ^ member->joined, &member->id);
        note_joined(cluster, &member->id);
    }
    /* A node may be admitted and removed within one turn, so read the events too. */
    for (uint64_t index = node->seen_index + 1; index <= view->index; index++) {
        HM_LOCAL(hm_arena, arena);
        struct hm_message body;
        const struct hm_event *event = hm_state_event(node->node->control.state, index);
        if (event &&
            hm_message_decode_only(event->body, HM_MSG_member_joined, &arena, &body) == HM_OK) {
            note_joined(cluster, &body.member_joined.member.id);
        }
    }
    hash = hash ? hash : 1;
    cluster->highest = view->index > cluster->highest ? view->index : cluster->highest;
    if (hm_node_generation(node->node) != cluster->generation) {
        return; /* a node of an old generation may diverge */
    }
    check_host_addresses(node, view);
    note_list(cluster, view);
    mass_failures_check_view(node, view);
    cluster->details =
        sim_reach(cluster->details, &cluster->fact_count, view->index, sizeof *cluster->details);
    struct cluster_fact *fact = &cluster->details[view->index];
    if (fact->hash == 0) {
        fact->hash = hash;
    } else if (fact->hash != hash) {
        sim_fail(&cluster->world, "%s: other members at index %llu than were committed there",
                 node->config.name.text, (unsigned long long)view->index);
    }
}

static uint64_t hash_of_records(const struct hm_records *records)
{
    uint64_t hash = 1;
    for (size_t i = 0; i < records->count; i++) {
        const struct hm_record *record = records->items[i];
        hash = hm_hash(hash ^ record->index, hm_name_bytes(&record->scope));
        hash = hm_hash(hm_hash(hash, record->key), record->value);
    }
    return hash ? hash : 1;
}

/* Checks that a node's records match the control plane's records at the same feed position. */
static void check_records(struct cluster_node *node, const struct hm_view *view)
{
    struct cluster *cluster = node->cluster;
    uint64_t hash = hash_of_records(&view->records);
    cluster->records = sim_reach(cluster->records, &cluster->records_count, view->state_position,
                                 sizeof *cluster->records);
    struct cluster_records *known = &cluster->records[view->state_position];
    if (node->node->is_control && (!known->hash || known->epoch < view->state_epoch)) {
        *known = (struct cluster_records){view->state_epoch, hash};
    } else if (known->hash && known->epoch == view->state_epoch && known->hash != hash) {
        sim_fail(&cluster->world, "%s: other records at position %llu than were committed there",
                 node->config.name.text, (unsigned long long)view->state_position);
    }
}

static void check_known(struct cluster_node *node, const struct hm_view *view)
{
    for (size_t i = 0; i < view->members.count; i++) {
        if (!was_joined(node->cluster, &view->members.items[i]->id)) {
            sim_fail(&node->cluster->world, "%s: %s is a member without a commit",
                     node->config.name.text, view->members.items[i]->name.text);
        }
    }
    if (view->index > node->cluster->highest) {
        sim_fail(&node->cluster->world, "%s: knows index %llu, which nobody committed",
                 node->config.name.text, (unsigned long long)view->index);
    }
}

static bool is_older(const struct hm_version *a, const struct hm_version *b)
{
    return a->boot != b->boot ? a->boot < b->boot : a->seq < b->seq;
}

/* Returns the index of the last change to the host's committed config, or 0 if there is no
 * config. */
static uint64_t config_index(const struct hm_view *view, const struct hm_id *host)
{
    char key[HM_ID_TEXT_BYTES];
    struct hm_name scope = hm_name_of(HM_SCOPE_HOSTS);
    const struct hm_record *record =
        hm_records_find(&view->records, &scope, hm_bytes_of_text(hm_id_format(host, key)));
    return record ? record->index : 0;
}

/* Returns the index at which the host last joined, or 0 if this view does not have the host. */
static uint64_t joined_at(const struct hm_view *view, const struct hm_catalog_host *host)
{
    const struct hm_member *member = hm_members_find(&view->members, &host->id);
    struct hm_lite lite;
    bool is_lite = !member && hm_view_lite(view, &host->name, &lite);
    return member ? member->joined : is_lite && hm_id_equal(&lite.id, &host->id) ? lite.joined : 0;
}

/* Returns true if the host's version may go back because the host counts as a new member. This
 * happens when the removal brake restores the committed config of a removed host, when a recovery
 * undoes a removal, and when a dropped lite host gets a new lease. */
static bool is_another(const struct cluster_served *served, const struct hm_catalog_host *host,
                       bool member, uint64_t joined, uint64_t index, uint64_t epoch)
{
    if (served->gone_in && served->gone_in != epoch) {
        return true;
    }
    if (member) {
        return joined != served->joined;
    }
    bool again = joined && served->joined && joined != served->joined;
    return served->lite ? again || (host->braked && !served->braked) : index != served->index;
}

/* Records which served hosts have left the catalog. Lite hosts are forgotten, because they may
 * return with a lower version. */
static void note_gone(struct cluster_node *node, const struct hm_view *view,
                      const struct hm_catalog *catalog)
{
    for (size_t i = node->served_count; i-- > 0;) {
        struct cluster_served *served = &node->served[i];
        if (hm_catalog_host(catalog, &served->host)) {
            served->gone_in = 0;
        } else if (served->lite) {
            *served = node->served[--node->served_count];
        } else if (!served->gone_in) {
            served->gone_in = view->epoch;
        }
    }
}

static void check_served(struct cluster_node *node, const struct hm_view *view,
                         const struct hm_catalog *catalog)
{
    size_t cursor = 0;
    const struct hm_catalog_host *host;
    while ((host = hm_catalog_next_host(catalog, &cursor))) {
        bool member = hm_members_find(&view->members, &host->id) != NULL;
        uint64_t joined = joined_at(view, host);
        size_t at = 0;
        while (at < node->served_count && !hm_id_equal(&node->served[at].host, &host->id)) {
            at++;
        }
        if (at == sizeof node->served / sizeof *node->served) {
            continue;
        }
        struct cluster_served *served = &node->served[at];
        uint64_t index = config_index(view, &host->id);
        if (at == node->served_count ||
            is_another(served, host, member, joined, index, view->epoch)) {
            node->served_count += at == node->served_count;
            *served = (struct cluster_served){.host = host->id, .index = index};
        } else if (is_older(&host->version, &served->version) &&
                   !lites_clock_is_wrong(node->cluster, &host->id)) {
            sim_fail(&node->cluster->world, "%s: %s went back from version %llu.%llu to %llu.%llu",
                     node->config.name.text, host->name.text,
                     (unsigned long long)served->version.boot,
                     (unsigned long long)served->version.seq,
                     (unsigned long long)host->version.boot, (unsigned long long)host->version.seq);
        }
        served->version = host->version;
        served->joined = joined ? joined : served->joined;
        served->index = member ? index : served->index;
        served->braked = host->braked;
        served->lite = !hm_id_is_none(&host->lease_holder);
    }
    note_gone(node, view, catalog);
}

/* Checks that all nodes belong to one cluster, regardless of start order and faults. */
static void check_cluster(struct cluster_node *node, const struct hm_view *view)
{
    struct cluster *cluster = node->cluster;
    cluster->founded = cluster->founded ? cluster->founded : view->cluster;
    if (view->cluster && view->cluster != cluster->founded) {
        sim_fail(&cluster->world, "%s: there is a second cluster", node->config.name.text);
    }
}

void cluster_check(struct cluster_node *node)
{
    const struct hm_view *view = hm_node_view(node->node);
    struct attacker *attacker = node->cluster->attacker;
    if (attacker && node == attacker->machine) {
        return;
    }
    if (attacker) {
        attacker_check_node(attacker, node);
    }
    check_cluster(node, view);
    const struct hm_catalog *catalog = hm_node_catalog(node->node);
    check_leader(node);
    if (view->cluster && view->index != node->seen_index) {
        if (node->node->is_control) {
            check_control(node, view);
        } else if (!attacker || node->node->carries_state) {
            check_known(node, view);
        }
        if (view->state_position && node->node->carries_state &&
            hm_node_generation(node->node) == node->cluster->generation) {
            check_records(node, view);
        }
        node->seen_index = view->index;
    }
    if (attacker) {
        return; /* an attacker can report false neighbors */
    }
    if (view->cluster && hm_node_generation(node->node) == node->cluster->generation) {
        check_slice(node, view);
    }
    check_held(node);
    operator_check(node);
    if (hm_node_is_ready(node->node) && !was_joined(node->cluster, &node->id)) {
        sim_fail(&node->cluster->world, "%s: serves without a commit that lets it in",
                 node->config.name.text);
    }
    if (catalog && strcmp(node->role, "dns") == 0) {
        check_served(node, view, catalog);
    }
}

static void check_consumer_end(struct cluster_node *node)
{
    struct cluster *cluster = node->cluster;
    const struct hm_catalog *catalog = hm_node_catalog(node->node);
    size_t served = 0;
    size_t expected = lites_running(cluster);
    size_t cursor = 0;
    while (hm_catalog_next_host(catalog, &cursor)) {
        served++;
    }
    for (size_t i = 0; i < cluster->count; i++) {
        struct cluster_node *host = &cluster->nodes[i];
        if (!host->runs || strcmp(host->role, "host") != 0) {
            continue;
        }
        expected++;
        const struct hm_catalog_host *found = hm_catalog_host(catalog, &host->id);
        if (!found) {
            sim_fail(&cluster->world, "%s does not serve %s", node->config.name.text,
                     host->config.name.text);
        } else if (is_older(&found->version, &host->published)) {
            sim_fail(
                &cluster->world, "%s serves %s at %llu.%llu of %llu.%llu", node->config.name.text,
                host->config.name.text, (unsigned long long)found->version.boot,
                (unsigned long long)found->version.seq, (unsigned long long)host->published.boot,
                (unsigned long long)host->published.seq);
        }
    }
    if (served > expected) {
        sim_fail(&cluster->world, "%s serves %zu hosts of %zu", node->config.name.text, served,
                 expected);
    }
}

/* Checks at the end of the run that every held stream is open, even if it was never used. */
static void check_held_end(const struct cluster_node *node)
{
    struct cluster *cluster = node->cluster;
    for (size_t i = 0; i < cluster->count; i++) {
        const struct sim_stream *stream = &cluster->net.streams[node->slot][i];
        if (stream->held && cluster->nodes[i].runs && stream->state != SIM_OPEN) {
            sim_fail(&cluster->world, "%s: its stream to %s does not stand", node->config.name.text,
                     cluster->nodes[i].config.name.text);
        }
    }
}

void cluster_check_end(struct cluster *cluster)
{
    size_t running = 0;
    for (size_t i = 0; i < cluster->count; i++) {
        running += cluster->nodes[i].runs;
    }
    for (size_t i = 0; i < cluster->count && !cluster->world.failed; i++) {
        struct cluster_node *node = &cluster->nodes[i];
        if (!node->runs) {
            if (!node->gone) {
                sim_fail(&cluster->world, "%s does not run", node->config.name.text);
            }
            continue;
        }
        const struct hm_view *view = hm_node_view(node->node);
        check_held_end(node);
        if (!hm_node_is_ready(node->node)) {
            sim_fail(&cluster->world, "%s is not ready", node->config.name.text);
        } else if (view->total != running) {
            sim_fail(&cluster->world, "%s knows of %llu members, %zu nodes run",
                     node->config.name.text, (unsigned long long)view->total, running);
        } else if (!hm_partial_view_is_complete(hm_node_slice(node->node))) {
            sim_fail(&cluster->world, "%s does not know its slice", node->config.name.text);
        } else if (cluster->upgrades && i < cluster->control_count &&
                   hm_node_feature(node->node) != HM_FEATURE_LEVEL + 1) {
            sim_fail(&cluster->world, "%s: feature level %u after all were upgraded",
                     node->config.name.text, hm_node_feature(node->node));
        } else if (strcmp(node->role, "dns") == 0) {
            check_consumer_end(node);
        }
    }
    operator_check_end(cluster);
    lites_check_end(cluster);
    mass_failures_check_end(cluster);
    if (!cluster->calm && !cluster->wipes) {
        writers_check_end(cluster);
    }
    if (cluster->workload) {
        cluster->workload->check_end(cluster);
    }
}
