/* Maintains the records of scope places: for each host with a committed config, its name, its
 * address and whether the removal brake holds it. The host data of a DNS zone therefore depends
 * only on records, and is identical on all nodes that have the same scope versions. The member
 * table cannot provide this, because it arrives through another feed.
 *
 * Every event that may affect a host notes the host. After the request is decided, the records that
 * differ are written in events of up to 256 changes. */
#include "core/state/state_internal.h"

#define CHANGES_MAX 256u /* maximum number of changes in one event */

static void note_host(struct hm_state *state, const struct hm_id *id, const struct hm_name *lite)
{
    if (state->moved_count && hm_id_equal(&state->moved[state->moved_count - 1].id, id)) {
        return;
    }
    HM_APPEND(state->moved, state->moved_count) =
        (struct hm_moved_host){.id = *id, .lite = lite ? *lite : (struct hm_name){0}};
}

static void note_brake(struct hm_state *state, const struct hm_change *change)
{
    struct hm_id host;
    if (hm_name_is(&change->scope, HM_SCOPE_BRAKED) &&
        hm_id_parse((const char *)change->key.data, change->key.size, &host)) {
        note_host(state, &host, NULL);
    }
}

void hm_state_note_host_addresses(struct hm_state *state, const struct hm_message *body)
{
    switch ((int)body->kind) {
    case HM_MSG_member_changed:
        note_host(state, &body->member_changed.member.id, NULL);
        break;
    case HM_MSG_host_changed:
        note_host(state, &body->host_changed.state.host, NULL);
        break;
    case HM_MSG_host_removed:
        note_host(state, &body->host_removed.host, NULL);
        break;
    case HM_MSG_lite_kept:
        note_host(state, &body->lite_kept.lite.id, &body->lite_kept.lite.name);
        break;
    case HM_MSG_lite_gone:
        note_host(state, &body->lite_gone.id, NULL);
        break;
    case HM_MSG_record_changed:
        note_brake(state, &body->record_changed.change);
        break;
    default:
        break;
    }
}

/* Finds the name and address of a host with a config. */
static bool find_host_address(const struct hm_view *view, const struct hm_moved_host *moved,
                              struct hm_host_address *out)
{
    const struct hm_member *member = hm_members_find(&view->members, &moved->id);
    struct hm_host_address known = {.name = moved->lite};
    struct hm_braked braked;
    struct hm_lite lite;
    if (member) {
        *out = (struct hm_host_address){.name = member->name, .addr = member->addr};
        return true;
    }
    if (hm_view_braked(view, &moved->id, &braked)) {
        *out = (struct hm_host_address){.name = braked.name, .addr = braked.addr, .braked = true};
        return true;
    }
    /* When the removal brake releases a lite client, the name comes from its old record. */
    bool named = known.name.size || hm_view_host_address(view, &moved->id, &known);
    if (named && hm_view_lite(view, &known.name, &lite) && hm_id_equal(&lite.id, &moved->id)) {
        *out = (struct hm_host_address){.name = lite.name, .addr = lite.addr};
        return true;
    }
    return false;
}

/* Builds the change that updates a host's record, in `arena`. Returns false if the record is
 * already up to date. */
static bool find_change(const struct hm_view *view, const struct hm_moved_host *moved,
                        struct hm_arena *arena, struct hm_change *out)
{
    struct hm_name hosts = hm_name_of(HM_SCOPE_HOSTS);
    struct hm_name address_scope = hm_name_of(HM_SCOPE_HOST_ADDRESSES);
    struct hm_message message = HM_MSG(host_address);
    struct hm_bytes key =
        hm_bytes_of_text(hm_id_format(&moved->id, hm_arena_alloc(arena, 1, HM_ID_TEXT_BYTES)));
    const struct hm_record *known = hm_records_find(&view->records, &address_scope, key);
    *out = (struct hm_change){.scope = address_scope, .key = key};
    if (!hm_records_find(&view->records, &hosts, key) ||
        !find_host_address(view, moved, &message.host_address)) {
        return known != NULL;
    }
    HM_LOCAL(hm_buf, bytes);
    hm_message_encode(&bytes, &message);
    bool differs = !known || !hm_bytes_equal(known->value, hm_buf_view(&bytes));
    if (differs) {
        out->present = true;
        out->value = hm_arena_copy(arena, hm_buf_view(&bytes));
    }
    return differs;
}

void hm_state_write_host_addresses(struct hm_state *state, struct hm_outcome *out)
{
    HM_LOCAL(hm_arena, arena);
    uint64_t index = out->index;
    uint32_t count = 0;
    struct hm_change *changes =
        state->moved_count
            ? hm_arena_alloc(&arena, hm_min(state->moved_count, CHANGES_MAX), sizeof *changes)
            : NULL;
    for (size_t i = 0; i < state->moved_count; i++) {
        count += find_change(&state->view, &state->moved[i], &arena, &changes[count]);
        if (count == CHANGES_MAX || i + 1 == state->moved_count) {
            hm_state_emit_changes(state, changes, count, out);
            count = 0;
        }
    }
    out->index = index;
    hm_free(state->moved);
    state->moved = NULL;
    state->moved_count = 0;
}
