/* Builds the digest, which is the response to a join: the joining node's slice, the members with
 * the roles that it requested, and the feed positions. */
#include "core/node/control/join_requests.h"

#include "core/node/cluster_repair/cluster_repair.h"
#include "core/node/runtime/io_queue.h"
#include "core/node/runtime/trusted_nodes.h"
#include "core/state/authorization/authorization.h"

/* `index` covers the members of the digest that are searched. */
static bool is_in_digest(const struct hm_joined *digest, const struct hm_index *index,
                         const struct hm_id *id)
{
    return HM_INDEX_FIND(index, hm_hash_id(0, id), slot,
                         hm_id_equal(&digest->members[slot].id, id)) != HM_INDEX_END;
}

static void add_indexed(struct hm_joined *digest, struct hm_index *index,
                        const struct hm_member *member)
{
    if (!is_in_digest(digest, index, &member->id)) {
        hm_index_add(index, hm_hash_id(0, &member->id), digest->members_count);
        digest->members[digest->members_count++] = *member;
    }
}

static void fill_digest(const struct hm_node *node, const struct hm_join *join,
                        struct hm_arena *arena, struct hm_joined *digest)
{
    const struct hm_members *members = &node->view->members;
    uint32_t *numbers =
        hm_arena_alloc(arena, HM_RINGS_SLICE_MAX + members->state_rings.count, sizeof *numbers);
    size_t count =
        node->is_control ? hm_rings_slice(&members->rings, &join->member.id, numbers) : 0;
    if (join->member.feeds & HM_MEMBER_CARRIES_STATE) {
        count += hm_rings_neighbors(&members->state_rings, 0, &join->member.id, true,
                                    numbers + count, members->state_rings.count);
    }
    const struct hm_member *own = hm_members_find(members, &join->member.id);
    digest->members_feed_position =
        hm_feed_position_at(&node->feeds[HM_FEED_MEMBERS], node->view->members_position);
    digest->state_feed_position = hm_feed_current_position(&node->feeds[HM_FEED_STATE]);
    digest->index = node->view->index;
    digest->total = node->view->total;
    digest->is_complete = node->is_control;
    size_t capacity = count + 1;
    capacity += HM_SUM(join->wanted, join->wanted_count, one,
                       hm_members_count_role(members, one->name.text));
    digest->members = hm_arena_alloc(arena, capacity, sizeof *digest->members);
    HM_LOCAL(hm_index, slice);
    if (own) {
        add_indexed(digest, &slice, own);
    }
    for (size_t i = 0; i < count; i++) {
        add_indexed(digest, &slice, hm_members_at(members, numbers[i]));
    }
    for (uint32_t i = 0; i < join->wanted_count; i++) {
        struct hm_members_walk walk = {0};
        const struct hm_member *member;
        while ((member = hm_members_next(members, join->wanted[i].name.text, &walk))) {
            bool has_earlier_role =
                HM_FIND(join->wanted, i, role, hm_member_has_role(member, role->name.text));
            if (!has_earlier_role && !is_in_digest(digest, &slice, &member->id)) {
                digest->members[digest->members_count++] = *member;
            }
        }
    }
}

void hm_join_reply_put_wanted(const struct hm_label *wanted, uint32_t count, struct hm_buf *out)
{
    hm_buf_append_text(out, "for");
    HM_EACH(wanted, count, role) {
        /* Include the length, because a forged role name can contain spaces. */
        hm_buf_printf(out, " %u:%s", (unsigned)role->name.size, role->name.text);
    }
}

void hm_join_reply_send(struct hm_node *node, const struct hm_join *join, enum hm_status status,
                        const char *reason)
{
    struct hm_message message = HM_MSG(joined);
    struct hm_joined *digest = &message.joined;
    *digest = (struct hm_joined){.call = join->call,
                                 .status = (uint16_t)status,
                                 .reason = hm_bytes_of_text(reason),
                                 .cluster = node->cluster,
                                 .generation = node->generation_durable,
                                 .history = node->view->history};
    HM_LOCAL(hm_arena, arena);
    const struct hm_peer joiner = {join->member.id, join->member.addr};
    hm_trust_renew(node);
    if (status != HM_NOT_READY) { /* the certificate also authenticates a refusal */
        hm_trust_send_list(node, &joiner, status == HM_OK ? join->call : 0);
    }
    HM_LOCAL(hm_buf, wanted);
    if (status == HM_OK) {
        hm_join_reply_put_wanted(join->wanted, join->wanted_count, &wanted);
        digest->reason = hm_buf_view(&wanted);
        fill_digest(node, join, &arena, digest);
        if (join->cluster == node->cluster) {
            hm_missed_events_find(node, join->reported, digest->members_feed_position, &arena,
                                  &digest->missed);
        }
    }
    hm_io_queue_send(node, &joiner, &message);
}
