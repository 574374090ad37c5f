#include "modules/commands/setup/key_rotation/rotation_peers.h"

#include "core/plugin_host/command_line/cli.h"
#include "modules/lib/probes/key_probe.h"

#include <jansson.h>

#define PROBE_MS  2400u
#define NAMES_MAX 20u /* names in one message */

struct name_list {
    struct hm_buf text;
    size_t count;
};

static void name_list_fini(struct name_list *list)
{
    hm_buf_fini(&list->text);
}

static void add_name(struct name_list *list, const struct hm_name *name)
{
    if (list->count++ < NAMES_MAX) {
        hm_buf_printf(&list->text, "%s%s", list->text.size ? ", " : "", name->text);
    }
}

static const char *finish_names(struct name_list *list)
{
    if (list->count > NAMES_MAX) {
        hm_buf_printf(&list->text, " and %zu more", list->count - NAMES_MAX);
    }
    return hm_buf_text(&list->text);
}

/* A lite client answers no probe. On a control node, `members` is complete, so every other host of
 * an instance is a lite client. */
static void warn_of_lite_clients(const struct hm_key_readers *readers,
                                 const struct hm_members_reply *members)
{
    HM_LOCAL(hm_arena, arena);
    HM_LOCAL(name_list, clients);
    struct hm_instances_reply listing = {0};
    if (!HM_FIND(readers->items, readers->count, reader,
                 hm_key_reader_is_control(reader) &&
                     hm_key_reader_list_instances(reader, &arena, &listing))) {
        return;
    }
    json_auto_t *seen = json_object();
    HM_EACH(members->members, members->members_count, view) {
        json_object_set_new(seen, view->member.name.text, json_true());
    }
    HM_EACH(listing.instances, listing.instances_count, instance) {
        if (!json_object_get(seen, instance->host.text)) {
            json_object_set_new(seen, instance->host.text, json_true());
            add_name(&clients, &instance->host);
        }
    }
    if (clients.count) {
        hm_print_error("warning: cannot check the keys of lite clients: %s. The services of a lite "
                       "client that misses a round are removed until the client catches up",
                       finish_names(&clients));
    }
}

/* Lists the members to check, including the node that provides the list. */
static bool list_peers(const struct hm_key_readers *readers, struct hm_arena *arena,
                       struct hm_members_reply *out)
{
    bool checks_all =
        HM_FIND(readers->items, readers->count, reader, hm_key_reader_is_control(reader)) != NULL;
    const struct hm_message query = checks_all
                                        ? HM_MSG(members_query, .all = true)
                                        : HM_MSG(members_query, .role = hm_name_of("control"));
    return HM_FIND(readers->items, readers->count, reader,
                   hm_key_reader_list_members(reader, &query, arena, out)) != NULL;
}

/* The round gives the same keys to all readers, so it cannot separate them. */
static void remove_local_nodes(const struct hm_key_readers *readers, struct hm_members_reply *peers)
{
    HM_EACH(readers->items, readers->count, reader) {
        const struct hm_id id = hm_key_reader_query(reader).id;
        HM_FILTER(peers->members, peers->members_count, view, !hm_id_equal(&view->member.id, &id));
    }
}

/* Judges a member that has answered a probe whose first key is the first key of `stage`. */
static bool is_cut_off(const struct hm_rotation *rotation, enum hm_rotation_stage stage,
                       const struct hm_key_probe *probe)
{
    bool sends_new_key = probe->sending_key_id == hm_key_id(&rotation->new_key);
    switch (stage) {
    case HM_STAGE_OLD:
        return sends_new_key;
    case HM_STAGE_FINISHED:
        return !sends_new_key;
    default:
        return probe->result != HM_KEY_PROBE_FIRST;
    }
}

static void explain_conflict(const struct hm_rotation *rotation, enum hm_rotation_stage stage,
                             const char *names, struct hm_buf *error)
{
    uint32_t new_id = hm_key_id(&rotation->new_key);
    hm_buf_append_text(error, "this machine would lose contact with the members that ");
    if (stage == HM_STAGE_OLD) {
        hm_buf_printf(error, "encrypt with the key %08x: %s. Complete the rotation instead", new_id,
                      names);
    } else if (stage == HM_STAGE_FINISHED) {
        hm_buf_printf(error,
                      "do not encrypt with the new key %08x: %s. Complete round `use` on their "
                      "machines",
                      new_id, names);
    } else {
        hm_buf_printf(
            error,
            "do not accept the new key %08x: %s. Complete round `add` on their machines, "
            "with the same cluster.key. On a machine that has added the wrong keys, first "
            "run `hivemind rotate-keys undo %s`",
            new_id, names, rotation->directory);
    }
}

bool hm_rotation_check_peers(const struct hm_rotation *rotation,
                             const struct hm_key_readers *readers, enum hm_rotation_stage stage,
                             struct hm_buf *error)
{
    HM_LOCAL(hm_arena, arena);
    HM_LOCAL(name_list, silent);
    HM_LOCAL(name_list, cut_off);
    HM_AUTO(hm_key_wipe) struct hm_key keys = {0};
    struct hm_members_reply peers = {0};
    if (!list_peers(readers, &arena, &peers)) {
        hm_print_error("warning: cannot check the keys of the other members, because no node on "
                       "this machine is a running member");
        return true;
    }
    warn_of_lite_clients(readers, &peers);
    remove_local_nodes(readers, &peers);
    struct hm_key_probe *probes = hm_arena_alloc(&arena, peers.members_count, sizeof *probes);
    for (size_t i = 0; i < peers.members_count; i++) {
        const struct hm_member *member = &peers.members[i].member;
        probes[i] = (struct hm_key_probe){.id = member->id, .addr = member->addr};
    }
    if (stage >= HM_STAGE_USED) {
        hm_key_probe_pair_keys(&rotation->new_key, &rotation->old_key, &keys);
    } else {
        hm_key_probe_pair_keys(&rotation->old_key, &rotation->new_key, &keys);
    }
    hm_key_probe_run(probes, peers.members_count, &keys, PROBE_MS);
    for (size_t i = 0; i < peers.members_count; i++) {
        if (probes[i].result == HM_KEY_PROBE_SILENT) {
            add_name(&silent, &peers.members[i].member.name);
        } else if (is_cut_off(rotation, stage, &probes[i])) {
            add_name(&cut_off, &peers.members[i].member.name);
        }
    }
    if (silent.count) {
        hm_print_error("warning: cannot check the keys of the members that do not respond: %s. A "
                       "machine that misses a round must catch up before it can rejoin",
                       finish_names(&silent));
    }
    if (cut_off.count) {
        explain_conflict(rotation, stage, finish_names(&cut_off), error);
    }
    return cut_off.count == 0;
}
