#include "core/state/rule_retention.h"

#include "core/base/memory.h"
#include "core/base/search.h"
#include "core/service/lost_instance.h"
#include "core/state/name_lists.h"
#include "core/state/rule_sets.h"
#include "core/state/state_internal.h"

#include <string.h>

#define RETAINED_RECORDS_MAX 16384u
/* Records are evicted in batches of this size, because selecting them requires a full scan. */
#define EVICTED_MAX 1024u
/* The bytes of other hosts' configs that one announcement may examine. */
#define EXAMINED_BYTES_MAX (4u << 20)

/* ---- the records ---- */

static struct hm_range find_all_records(const struct hm_state *state)
{
    return hm_state_feature(state) >= HM_FEATURE_1_2
               ? hm_records_range(&state->view.records, HM_SCOPE_RETAINED_RULES)
               : (struct hm_range){0, 0};
}

static size_t count_records(const struct hm_state *state)
{
    struct hm_range all = find_all_records(state);
    return all.end - all.first;
}

/* Lists the keys of a host's records in `arena`, and returns their number. */
static size_t find_host_keys(const struct hm_state *state, const struct hm_name *name,
                             struct hm_arena *arena, struct hm_bytes **keys)
{
    struct hm_name host = hm_name_lower(name);
    *keys = NULL;
    return count_records(state)
               ? hm_lookups_find(state, HM_SCOPE_RETAINED_RULES, host.text, arena, keys)
               : 0;
}

/* Writes a record if its value differs. An empty set deletes the record. */
static void write_record(struct hm_state *state, struct hm_bytes key, struct hm_bytes set,
                         struct hm_outcome *out)
{
    uint64_t index = out->index;
    if (!hm_bytes_equal(hm_rule_sets_find(&state->view.records, key), set)) {
        hm_state_emit_record(state, HM_SCOPE_RETAINED_RULES, key, set.size ? &set : NULL, out);
    }
    out->index = index;
}

/* Like write_record, but a new record uses up one unit of `room`, and is omitted without room. */
static void write_within_limit(struct hm_state *state, struct hm_bytes key, struct hm_bytes set,
                               size_t *room, struct hm_outcome *out)
{
    if (set.size && hm_rule_sets_find(&state->view.records, key).size == 0) {
        if (*room == 0) {
            return;
        }
        --*room;
    }
    write_record(state, key, set, out);
}

/* Returns the number of records that a host may add. */
static size_t count_room(const struct hm_state *state, const struct hm_name *name)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_bytes *keys;
    size_t own = find_host_keys(state, name, &arena, &keys);
    size_t total = count_records(state);
    if (own >= HM_RETAINED_RECORDS_PER_HOST_MAX || total >= RETAINED_RECORDS_MAX) {
        return 0;
    }
    return hm_min(HM_RETAINED_RECORDS_PER_HOST_MAX - own, RETAINED_RECORDS_MAX - total);
}

/* Returns a key without its host. This avoids parsing, because every failure scans a full table. */
static struct hm_bytes strip_host(struct hm_bytes key)
{
    const uint8_t *space = key.size ? memrchr(key.data, ' ', key.size) : NULL;
    return (struct hm_bytes){key.data, space ? (size_t)(space - key.data) : key.size};
}

static bool has_same_effect(const struct hm_record *a, const struct hm_record *b)
{
    return hm_bytes_equal(strip_host(a->key), strip_host(b->key)) &&
           hm_bytes_equal(a->value, b->value);
}

/* Deletes records that have ended, or that repeat the rules of the preceding host. */
static void evict_records(struct hm_state *state, struct hm_outcome *out)
{
    struct hm_range all = find_all_records(state);
    size_t evicted = 0;
    for (size_t end = all.end; end > all.first && evicted < EVICTED_MAX; end--) {
        const struct hm_record *record = state->view.records.items[end - 1];
        if (!hm_rule_set_is_active(record->value) ||
            (end - 1 > all.first && has_same_effect(record, state->view.records.items[end - 2]))) {
            write_record(state, record->key, (struct hm_bytes){0}, out);
            evicted++;
        }
    }
}

/* Selects rules of the record with this key. */
typedef bool rule_filter(const void *context, struct hm_bytes key, struct hm_bytes rule);

/* Ends the rules of a record that `filter` selects, or all rules if `filter` is NULL. The record
 * keeps its position. */
static void end_rules(struct hm_state *state, struct hm_bytes key, rule_filter *filter,
                      const void *context, struct hm_outcome *out)
{
    HM_LOCAL(hm_buf, set);
    struct hm_bytes rest = hm_rule_sets_find(&state->view.records, key);
    for (struct hm_bytes line; hm_text_line(&rest, &line);) {
        bool ends = hm_rule_set_is_active(line) && (!filter || filter(context, key, line));
        hm_buf_printf(&set, "%s%.*s\n", ends ? HM_RETAINED_ENDED : "", HM_TEXT(line));
    }
    write_record(state, key, hm_buf_view(&set), out);
}

/* ---- a host fails or stops ---- */

/* Returns a config without services if the config does not decode. */
static struct hm_host_config decode_config(struct hm_bytes encoded, struct hm_arena *arena)
{
    struct hm_host_config config;
    return hm_shares_read_config(encoded, arena, &config) ? config : (struct hm_host_config){0};
}

static struct hm_bytes find_config(const struct hm_state *state, const struct hm_id *host,
                                   struct hm_arena *arena)
{
    struct hm_host_state committed;
    return hm_view_host(&state->view, host, arena, &committed) ? committed.config
                                                               : (struct hm_bytes){0};
}

/* Adds the rules of a config's instances to the records of their host. */
static void retain_instances(struct hm_state *state, const struct hm_host_config *config,
                             const struct hm_name *name, struct hm_outcome *out)
{
    HM_LOCAL(hm_records, sets);
    hm_rule_sets_collect(&sets, config, name, &state->view.records);
    if (HM_SUM(sets.items, sets.count, one, (*one)->value.size > 0) > count_room(state, name)) {
        evict_records(state, out);
    }
    size_t room = count_room(state, name);
    for (size_t i = 0; i < sets.count; i++) {
        const struct hm_record *current = sets.items[i];
        HM_LOCAL(hm_buf, set);
        struct hm_bytes earlier = hm_rule_sets_find(&state->view.records, current->key);
        hm_buf_set(&set, current->value);
        hm_rule_set_add(&set, earlier);
        hm_rule_set_add_ended(&set, earlier, current->value);
        write_within_limit(state, current->key, hm_buf_view(&set), &room, out);
    }
}

void hm_retention_begin(struct hm_state *state, const struct hm_id *host,
                        const struct hm_name *name, struct hm_outcome *out)
{
    if (hm_state_feature(state) >= HM_FEATURE_1_2) {
        HM_LOCAL(hm_arena, arena);
        struct hm_host_config config = decode_config(find_config(state, host, &arena), &arena);
        retain_instances(state, &config, name, out);
    }
}

/* ---- instances ---- */

/* Returns a config, in `arena`, with either the lost instances or the other instances. */
static struct hm_host_config select_instances(const struct hm_host_config *config, bool is_lost,
                                              struct hm_arena *arena)
{
    struct hm_host_config selected = {
        .services = hm_arena_alloc(arena, config->services_count + 1, sizeof *config->services)};
    HM_EACH(config->services, config->services_count, instance) {
        if (hm_instance_is_lost(instance) == is_lost) {
            selected.services[selected.services_count++] = *instance;
        }
    }
    return selected;
}

/* Encodes an instance without the state that changes between announcements. */
static struct hm_bytes encode_instance(struct hm_service instance, struct hm_arena *arena)
{
    HM_LOCAL(hm_buf, bytes);
    instance.checked = false;
    instance.health = HM_HEALTH_UNKNOWN;
    instance.draining = false;
    hm_message_encode(&bytes, &HM_MSG(host_config, .services = &instance, .services_count = 1));
    return hm_arena_copy(arena, hm_buf_view(&bytes));
}

/* Returns a config, in `arena`, with the live instances that are new or have changed. */
static struct hm_host_config select_new_instances(const struct hm_host_config *config,
                                                  const struct hm_host_config *previous,
                                                  struct hm_arena *arena)
{
    struct hm_bytes *known = hm_arena_alloc(arena, previous->services_count + 1, sizeof *known);
    for (uint32_t i = 0; i < previous->services_count; i++) {
        known[i] = encode_instance(previous->services[i], arena);
    }
    size_t count = hm_bytes_sort_unique(known, previous->services_count);
    struct hm_host_config live = select_instances(config, false, arena);
    struct hm_host_config added = {.services = live.services};
    HM_EACH(live.services, live.services_count, instance) {
        struct hm_bytes encoded = encode_instance(*instance, arena);
        size_t i = HM_SEARCH(count, at, hm_bytes_compare(known[at], encoded) < 0);
        if (i == count || !hm_bytes_equal(known[i], encoded)) {
            added.services[added.services_count++] = *instance;
        }
    }
    return added;
}

/* Returns true if the config has an instance of the service in a record's key. */
static bool has_service(const struct hm_host_config *config, struct hm_bytes key)
{
    struct hm_name service = hm_retained_key_parse(key).service;
    return HM_FIND(config->services, config->services_count, instance,
                   hm_name_equal_nocase(&instance->name, &service));
}

/* ---- a host announces ---- */

struct announcement {
    struct hm_state *state;
    const struct hm_id *host;
    struct hm_records before; /* the rule sets of the previous config */
    struct hm_records after;
    /* These two fields are set only if the host has records. */
    struct hm_records live;      /* the sets that a failure of the live instances would retain */
    struct hm_host_config added; /* see select_new_instances */
    size_t examined_bytes;
    size_t room; /* see count_room */
};

static void announcement_fini(struct announcement *announcement)
{
    hm_records_fini(&announcement->before);
    hm_records_fini(&announcement->after);
    hm_records_fini(&announcement->live);
}

/* Returns true if the host had another value of the rule's setting, and has dropped that value. */
static bool replaces_rule(const struct announcement *announcement, struct hm_bytes key,
                          struct hm_bytes rule)
{
    struct hm_bytes before = hm_rule_sets_find(&announcement->before, key);
    for (struct hm_bytes old; hm_retained_next_rule(&before, &old);) {
        if (hm_rules_share_setting(old, rule) &&
            !hm_rule_set_has(hm_rule_sets_find(&announcement->after, key), old)) {
            return true;
        }
    }
    return false;
}

/* Returns true if another host, running or not, has the rule for the site. Also returns true if
 * the search reaches its limit, so that the retained rules stay. */
static bool is_rule_in_effect(struct announcement *announcement, struct hm_bytes key,
                              const struct hm_name *owner, struct hm_bytes rule)
{
    const struct hm_state *state = announcement->state;
    struct hm_retained_key parts = hm_retained_key_parse(key);
    struct hm_range retained = hm_retained_records_of(&state->view.records, parts.site);
    for (size_t i = retained.first; i < retained.end; i++) {
        if (hm_rule_set_has(state->view.records.items[i]->value, rule)) {
            return true;
        }
    }
    size_t count;
    const struct hm_id *hosts = hm_claims_holders(&state->claims, parts.site, owner, &count);
    for (size_t i = 0; i < count && announcement->examined_bytes <= EXAMINED_BYTES_MAX; i++) {
        if (hm_id_equal(&hosts[i], announcement->host)) {
            continue;
        }
        HM_LOCAL(hm_arena, arena);
        HM_LOCAL(hm_records, sets);
        struct hm_bytes encoded = find_config(state, &hosts[i], &arena);
        struct hm_host_config config = decode_config(encoded, &arena);
        /* With the name of the announcing host, the other host's set has the same key. */
        hm_rule_sets_collect(&sets, &config, &parts.host, NULL);
        announcement->examined_bytes += encoded.size + sets.bytes;
        if (hm_rule_set_has(hm_rule_sets_find(&sets, key), rule)) {
            return true;
        }
    }
    return announcement->examined_bytes > EXAMINED_BYTES_MAX;
}

/* Returns true if a rule that the previous config lacked changes its setting explicitly. A
 * restarted instance, and a further copy of an instance, only repeat a value. */
static bool is_explicit_change(struct announcement *announcement, struct hm_bytes key,
                               const struct hm_name *owner, struct hm_bytes rule)
{
    if (replaces_rule(announcement, key, rule)) {
        return true;
    }
    if (hm_rule_set_mentions(hm_rule_sets_find(&announcement->state->view.records, key), rule)) {
        return false;
    }
    return hm_text_is(rule, HM_RULE_PUBLIC) || !is_rule_in_effect(announcement, key, owner, rule);
}

/* A rule_filter for the other values of the rules in `context`, which is a struct hm_buf. */
static bool is_other_value(const void *context, struct hm_bytes, struct hm_bytes rule)
{
    struct hm_bytes rest = hm_buf_view(context);
    for (struct hm_bytes announced; hm_retained_next_rule(&rest, &announced);) {
        if (hm_rules_share_setting(rule, announced)) {
            return !hm_rule_set_has(hm_buf_view(context), rule);
        }
    }
    return false;
}

/* Returns true if another host has retained rules for the site in `key`. */
static bool has_other_host_rules(const struct hm_records *records, struct hm_bytes key)
{
    struct hm_range retained = hm_retained_records_of(records, hm_retained_key_parse(key).site);
    for (size_t i = retained.first; i < retained.end; i++) {
        if (hm_rule_set_is_active(records->items[i]->value) &&
            !hm_bytes_equal(records->items[i]->key, key)) {
            return true;
        }
    }
    return false;
}

/* Ends the retained values of the settings that one of the announced sets changes. */
static void end_changed_settings(struct announcement *announcement, const struct hm_record *set,
                                 struct hm_outcome *out)
{
    const struct hm_records *records = &announcement->state->view.records;
    struct hm_retained_key parts = hm_retained_key_parse(set->key);
    struct hm_bytes before = hm_rule_sets_find(&announcement->before, set->key);
    struct hm_name owner;
    if (hm_bytes_equal(before, set->value) || !hm_rule_site_is_granted(records, &parts, &owner) ||
        !has_other_host_rules(records, set->key)) {
        return;
    }
    struct hm_range retained = hm_retained_records_of(records, parts.site);
    struct hm_bytes rest = set->value;
    HM_LOCAL(hm_buf, changed);
    for (struct hm_bytes rule; hm_retained_next_rule(&rest, &rule);) {
        if (!hm_rule_set_has(before, rule) &&
            is_explicit_change(announcement, set->key, &owner, rule)) {
            hm_buf_printf(&changed, "%.*s\n", HM_TEXT(rule));
        }
    }
    for (size_t i = retained.first; i < retained.end && changed.size; i++) {
        end_rules(announcement->state, records->items[i]->key, is_other_value, &changed, out);
    }
}

/* Appends the rules of the announcing host's record that keep applying. A new instance of the
 * service ends all of the rules. An instance that was running already takes over only the rules
 * that it has itself. */
static void list_remaining_rules(const struct announcement *announcement, struct hm_bytes key,
                                 struct hm_buf *set)
{
    if (has_service(&announcement->added, key)) {
        return;
    }
    struct hm_bytes live = hm_rule_sets_find(&announcement->live, key);
    struct hm_bytes rest = hm_rule_sets_find(&announcement->state->view.records, key);
    for (struct hm_bytes rule; hm_retained_next_rule(&rest, &rule);) {
        if (!hm_rule_set_has(live, rule)) {
            hm_buf_printf(set, "%.*s\n", HM_TEXT(rule));
        }
    }
}

/* Updates a record of the announcing host. While the site has retained rules, the record lists the
 * rules that the host has dropped, because an instance that restarts may be withdrawn in between.
 */
static void update_own_record(struct announcement *announcement, struct hm_bytes key,
                              struct hm_outcome *out)
{
    const struct hm_records *records = &announcement->state->view.records;
    struct hm_bytes after = hm_rule_sets_find(&announcement->after, key);
    HM_LOCAL(hm_buf, set);
    list_remaining_rules(announcement, key, &set);
    bool is_active = set.size > 0;
    hm_rule_set_add_ended(&set, hm_rule_sets_find(&announcement->before, key), after);
    hm_rule_set_add_ended(&set, hm_rule_sets_find(records, key), after);
    if (!is_active && set.size && !has_other_host_rules(records, key)) {
        hm_buf_clear(&set);
    }
    write_within_limit(announcement->state, key, hm_buf_view(&set), &announcement->room, out);
}

/* Returns true if a host that has the service of its record must still announce the site to end the
 * record. nginx keeps serving a lost site, and the instance with its rules may only be late. */
static bool awaits_site(const struct announcement *announcement,
                        const struct hm_host_config *previous, struct hm_bytes key)
{
    const struct hm_records *records = &announcement->state->view.records;
    struct hm_retained_key parts = hm_retained_key_parse(key);
    if (hm_records_of(&announcement->after, HM_SCOPE_RETAINED_RULES, key)) {
        return false;
    }
    bool was_waiting =
        has_service(previous, key) && hm_rule_set_is_active(hm_rule_sets_find(records, key));
    return was_waiting || hm_retained_site_is_lost(records, parts.site);
}

static void end_replaced_rules(struct hm_state *state, const struct hm_id *host,
                               const struct hm_name *name, struct hm_bytes before,
                               const struct hm_host_config *config, struct hm_outcome *out)
{
    HM_LOCAL(hm_arena, arena);
    HM_LOCAL(announcement, announcement);
    announcement =
        (struct announcement){.state = state, .host = host, .room = count_room(state, name)};
    struct hm_host_config previous = decode_config(before, &arena);
    struct hm_host_config live = select_instances(config, false, &arena);
    hm_rule_sets_collect(&announcement.before, &previous, name, NULL);
    hm_rule_sets_collect(&announcement.after, config, name, NULL);
    HM_EACH(announcement.after.items, announcement.after.count, set) {
        end_changed_settings(&announcement, *set, out);
    }
    struct hm_bytes *keys;
    size_t count = find_host_keys(state, name, &arena, &keys);
    if (count) {
        hm_rule_sets_collect(&announcement.live, &live, name, &state->view.records);
        announcement.added = select_new_instances(config, &previous, &arena);
    }
    HM_EACH(keys, count, key) {
        if (has_service(&live, *key) && !awaits_site(&announcement, &previous, *key)) {
            update_own_record(&announcement, *key, out);
        }
    }
    HM_EACH(announcement.before.items, announcement.before.count, set) {
        update_own_record(&announcement, (*set)->key, out);
    }
}

void hm_retention_apply_config(struct hm_state *state, const struct hm_id *host,
                               const struct hm_name *name, struct hm_bytes before,
                               struct hm_outcome *out)
{
    if (hm_state_feature(state) < HM_FEATURE_1_2) {
        return;
    }
    HM_LOCAL(hm_arena, arena);
    struct hm_host_config config = decode_config(find_config(state, host, &arena), &arena);
    struct hm_host_config lost = select_instances(&config, true, &arena);
    if (count_records(state)) {
        end_replaced_rules(state, host, name, before, &config, out);
    }
    if (lost.services_count) {
        retain_instances(state, &lost, name, out);
    }
}

/* ---- an operator ends rules ---- */

static void end_host_rules(struct hm_state *state, const struct hm_name *name, rule_filter *filter,
                           const void *context, struct hm_outcome *out)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_bytes *keys;
    size_t count = find_host_keys(state, name, &arena, &keys);
    HM_EACH(keys, count, key) {
        end_rules(state, *key, filter, context, out);
    }
}

void hm_retention_end_host(struct hm_state *state, const struct hm_name *name,
                           struct hm_outcome *out)
{
    end_host_rules(state, name, NULL, NULL, out);
}

/* A rule_filter for the rules that the name list in `context` forbids. */
static bool is_forbidden(const void *context, struct hm_bytes key, struct hm_bytes rule)
{
    struct hm_retained_key parts = hm_retained_key_parse(key);
    struct hm_domain site = {parts.site};
    struct hm_label tags[HM_TAGS_MAX];
    struct hm_service instance = {.name = parts.service,
                                  .tags = tags,
                                  .vhosts = &site,
                                  .vhosts_count = !hm_text_is(parts.site, HM_RETAINED_NO_SITE)};
    hm_retained_route_to_tags(rule, &instance);
    return hm_name_list_forbids_service(context, &instance, NULL);
}

static bool has_authorization(const struct hm_view *view, const struct hm_name *host)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_authorization authorization;
    return hm_authorization_of_name(view, host, &arena, &authorization) ||
           hm_authorization_get(view, hm_authorization_path("lite", host), &arena, &authorization);
}

void hm_retention_apply_name_list(struct hm_state *state, const struct hm_name_list *list,
                                  struct hm_outcome *out)
{
    if (!hm_names_are_restricted(list->names)) {
        return;
    }
    if (list->holder.size) {
        end_host_rules(state, &list->holder, is_forbidden, list, out);
        if (list->has_nginx) {
            struct hm_name nginx = hm_authorization_nginx_of(&list->holder);
            end_host_rules(state, &nginx, is_forbidden, list, out);
        }
        return;
    }
    struct hm_range all = find_all_records(state);
    for (size_t i = all.first; i < all.end; i++) {
        struct hm_bytes key = state->view.records.items[i]->key;
        struct hm_name host = hm_retained_key_parse(key).host;
        if (!has_authorization(&state->view, &host)) {
            end_rules(state, key, is_forbidden, list, out);
        }
    }
}

/* Lists the keys of the records that `hivemind forget` ends in `arena`, and returns their number.
 */
static size_t find_forgotten_keys(const struct hm_state *state, struct hm_bytes text,
                                  struct hm_arena *arena, struct hm_bytes **keys)
{
    struct hm_name name;
    *keys = NULL;
    if (text.size == 0 || !hm_name_set(&name, (const char *)text.data, text.size)) {
        return 0;
    }
    size_t count = find_host_keys(state, &name, arena, keys);
    if (count) {
        return count;
    }
    struct hm_range all = find_all_records(state);
    *keys = hm_arena_alloc(arena, all.end - all.first, sizeof **keys);
    for (size_t i = all.first; i < all.end; i++) {
        struct hm_bytes key = state->view.records.items[i]->key;
        struct hm_name service = hm_retained_key_parse(key).service;
        if (hm_name_equal_nocase(&service, &name)) {
            (*keys)[count++] = hm_arena_copy(arena, key);
        }
    }
    return count;
}

/* Returns true if `origin` could announce the instances of a held host, which may be NULL, and the
 * rules that forgetting `name` ends. */
static bool may_forget(const struct hm_state *state, const struct hm_member *origin,
                       struct hm_bytes name, const struct hm_id *held)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_name_list list;
    struct hm_bytes *keys;
    size_t count = find_forgotten_keys(state, name, &arena, &keys);
    bool has_list = hm_view_name_list_of(&state->view, &origin->id, &origin->name, false, &list);
    bool may_announce =
        hm_member_has_role(origin, HM_ROLE_HOST) || hm_member_has_role(origin, "control");
    HM_EACH(keys, count, key) {
        struct hm_bytes rest = hm_rule_sets_find(&state->view.records, *key);
        for (struct hm_bytes rule; hm_retained_next_rule(&rest, &rule);) {
            if (!may_announce || (has_list && is_forbidden(&list, *key, rule))) {
                return false;
            }
        }
    }
    if (!held) {
        return true;
    }
    struct hm_host_config config = decode_config(find_config(state, held, &arena), &arena);
    return may_announce &&
           !HM_FIND(config.services, config.services_count, instance,
                    has_list && hm_name_list_forbids_service(&list, instance, NULL));
}

bool hm_retention_refuses_forget(const struct hm_state *state, const struct hm_member *origin,
                                 struct hm_bytes name, const struct hm_id *held,
                                 struct hm_outcome *out)
{
    if (may_forget(state, origin, name, held)) {
        return false;
    }
    hm_state_refuse(out, HM_DENIED,
                    "cannot forget %.*s: this machine may not change its retained "
                    "access rules or instances. Run the command on a control node",
                    HM_TEXT(name));
    return true;
}

void hm_retention_forget(struct hm_state *state, struct hm_bytes name, struct hm_outcome *out)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_bytes *keys;
    size_t count = find_forgotten_keys(state, name, &arena, &keys);
    HM_EACH(keys, count, key) {
        end_rules(state, *key, NULL, NULL, out);
    }
}
