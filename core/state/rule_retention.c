#include "core/state/rule_retention.h"

#include "core/base/memory.h"
#include "core/base/search.h"
#include "core/service/lost_instance.h"
#include "core/service/rule_tags.h"
#include "core/state/allowlist_order.h"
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
        struct hm_bytes unread = line, rule;
        if (hm_retained_next_rule(&unread, &rule) && (!filter || filter(context, key, rule))) {
            hm_buf_printf(&set, HM_RETAINED_ENDED "%.*s\n", HM_TEXT(rule));
        } else {
            hm_buf_printf(&set, "%.*s\n", HM_TEXT(line));
        }
    }
    write_record(state, key, hm_buf_view(&set), out);
}

/* Stores that the retained routes of a site are guards. */
static void demote_site_routes(struct hm_state *state, struct hm_bytes site, struct hm_outcome *out)
{
    HM_LOCAL(hm_buf, set);
    struct hm_range retained = hm_retained_records_of(&state->view.records, site);
    for (size_t i = retained.first; i < retained.end; i++) {
        const struct hm_record *record = state->view.records.items[i];
        hm_buf_set(&set, record->value);
        hm_rule_set_demote_routes(&set);
        if (set.size > record->value.size) {
            write_record(state, record->key, hm_buf_view(&set), out);
        }
    }
}

/* ---- instances ---- */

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

/* Encodes an instance without the state that changes between announcements. From HM_FEATURE_1_3,
 * the encoding also omits the weight and the tags that are no rules, because an application changes
 * those itself when it registers through the Consul API. */
static struct hm_bytes encode_instance(const struct hm_state *state, struct hm_service instance,
                                       struct hm_arena *arena)
{
    HM_LOCAL(hm_buf, bytes);
    struct hm_label rules[HM_TAGS_MAX];
    uint32_t count = 0;
    if (hm_state_feature(state) >= HM_FEATURE_1_3 && !hm_instance_is_lost(&instance) &&
        hm_rule_tags_copy(instance.tags, instance.tags_count, true, rules, &count)) {
        instance.tags = rules;
        instance.tags_count = count;
        instance.weight = 1;
    }
    instance.checked = false;
    instance.health = HM_HEALTH_UNKNOWN;
    instance.draining = false;
    hm_message_encode(&bytes, &HM_MSG(host_config, .services = &instance, .services_count = 1));
    return hm_arena_copy(arena, hm_buf_view(&bytes));
}

/* Returns a config, in `arena`, with the live instances that are new or have changed. */
static struct hm_host_config select_new_instances(const struct hm_state *state,
                                                  const struct hm_host_config *config,
                                                  const struct hm_host_config *previous,
                                                  struct hm_arena *arena)
{
    struct hm_bytes *known = hm_arena_alloc(arena, previous->services_count + 1, sizeof *known);
    for (uint32_t i = 0; i < previous->services_count; i++) {
        known[i] = encode_instance(state, previous->services[i], arena);
    }
    size_t count = hm_bytes_sort_unique(known, previous->services_count);
    struct hm_host_config live = select_instances(config, false, arena);
    struct hm_host_config added = {.services = live.services};
    HM_EACH(live.services, live.services_count, instance) {
        struct hm_bytes encoded = encode_instance(state, *instance, arena);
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

/* ---- the other hosts of a site ---- */

/* Returns the hosts that announce the site of a record's key, if its service owns the site. */
static const struct hm_id *find_holders(const struct hm_state *state, struct hm_bytes key,
                                        size_t *count)
{
    struct hm_retained_key parts = hm_retained_key_parse(key);
    struct hm_name owner;
    *count = 0;
    return hm_rule_site_is_granted(&state->view.records, &parts, &owner)
               ? hm_claims_holders(&state->claims, parts.site, &owner, count)
               : NULL;
}

static size_t count_holders(const struct hm_state *state, struct hm_bytes key)
{
    size_t count;
    (void)find_holders(state, key, &count);
    return count;
}

/* Reads the rules of other hosts, and caches the last host, because sites often share their hosts.
 */
struct peer_reader {
    bool skips_lost;
    struct hm_id host;
    struct hm_records sets;
    size_t examined_bytes;
};

static bool is_exhausted(const struct peer_reader *reader)
{
    return reader->examined_bytes > EXAMINED_BYTES_MAX;
}

/* Returns the rules of `peer` for the site and service in `key`. All calls with one reader must
 * have the same host in `key`. The result is valid until the next call. */
static struct hm_bytes read_peer_rules(struct peer_reader *reader, const struct hm_state *state,
                                       const struct hm_id *peer, struct hm_bytes key)
{
    /* Release 1.2 has no cache, and so reaches the limit earlier. */
    if (hm_state_feature(state) < HM_FEATURE_1_3 || !hm_id_equal(&reader->host, peer)) {
        HM_LOCAL(hm_arena, arena);
        struct hm_retained_key parts = hm_retained_key_parse(key);
        struct hm_bytes encoded = find_config(state, peer, &arena);
        struct hm_host_config config = decode_config(encoded, &arena);
        if (reader->skips_lost) {
            config = select_instances(&config, false, &arena);
        }
        hm_records_fini(&reader->sets);
        reader->sets = (struct hm_records){0};
        reader->host = *peer;
        hm_rule_sets_collect(&reader->sets, &config, &parts.host, NULL);
        reader->examined_bytes += encoded.size + reader->sets.bytes;
    }
    return hm_rule_sets_find(&reader->sets, key);
}

/* ---- instances depart ---- */

struct departure {
    struct hm_state *state;
    const struct hm_id *host;
    struct hm_records staying; /* the rule sets of the host's instances that keep running */
    struct peer_reader peers;
};

static void departure_fini(struct departure *departure)
{
    hm_records_fini(&departure->staying);
    hm_records_fini(&departure->peers.sets);
}

static bool has_higher_rank(const struct hm_state *state, struct hm_bytes site, struct hm_bytes set,
                            uint64_t rank)
{
    for (struct hm_bytes rule; hm_retained_next_rule(&set, &rule);) {
        if (hm_allowlist_order_rank(state, site, rule) > rank) {
            return true;
        }
    }
    return false;
}

/* Returns true if a running instance announces a newer allowlist. Returns false if the search
 * reaches its limit. */
static bool is_superseded(struct departure *departure, struct hm_bytes key, struct hm_bytes rule)
{
    const struct hm_state *state = departure->state;
    struct hm_bytes site = hm_retained_key_parse(key).site, networks;
    uint64_t rank = hm_allowlist_order_rank(state, site, rule);
    if (!hm_retained_read_allowlist(rule, &networks) ||
        rank == hm_allowlist_order_newest(state, site)) {
        return false;
    }
    if (has_higher_rank(state, site, hm_rule_sets_find(&departure->staying, key), rank)) {
        return true;
    }
    size_t count;
    const struct hm_id *hosts = find_holders(state, key, &count);
    for (size_t i = 0; i < count && !is_exhausted(&departure->peers); i++) {
        bool is_running = !hm_id_equal(&hosts[i], departure->host) &&
                          !hm_records_of_host(&state->view.records, HM_SCOPE_BRAKED, &hosts[i]);
        if (is_running &&
            has_higher_rank(state, site, read_peer_rules(&departure->peers, state, &hosts[i], key),
                            rank)) {
            return true;
        }
    }
    return false;
}

/* Appends the new value of the host's record for a set of departing rules. */
static void merge_departing_rules(struct departure *departure, const struct hm_record *departing,
                                  struct hm_buf *set)
{
    HM_LOCAL(hm_buf, superseded);
    struct hm_bytes earlier = hm_rule_sets_find(&departure->state->view.records, departing->key);
    for (struct hm_bytes rest = departing->value, rule; hm_retained_next_rule(&rest, &rule);) {
        hm_rule_set_append(is_superseded(departure, departing->key, rule) ? &superseded : set, rule,
                           false);
    }
    hm_rule_set_add(set, earlier);
    hm_rule_set_add_ended(set, hm_buf_view(&superseded), (struct hm_bytes){0});
    hm_rule_set_add_ended(set, earlier, departing->value);
}

/* Adds the rules of a config's instances to the records of their host. */
static void retain_instances(struct departure *departure, const struct hm_host_config *config,
                             const struct hm_name *name, struct hm_outcome *out)
{
    HM_LOCAL(hm_records, sets);
    struct hm_state *state = departure->state;
    bool has_guards = hm_state_feature(state) >= HM_FEATURE_1_3;
    hm_rule_sets_collect(&sets, config, name, &state->view.records);
    if (HM_SUM(sets.items, sets.count, one, (*one)->value.size > 0) > count_room(state, name)) {
        evict_records(state, out);
    }
    size_t room = count_room(state, name);
    for (size_t i = 0; i < sets.count; i++) {
        HM_LOCAL(hm_buf, set);
        struct hm_bytes key = sets.items[i]->key;
        bool is_last = count_holders(state, key) == 1 &&
                       !hm_records_of(&departure->staying, HM_SCOPE_RETAINED_RULES, key);
        if (has_guards && is_last) { /* the site may have records from release 1.2 */
            demote_site_routes(state, hm_retained_key_parse(key).site, out);
        }
        merge_departing_rules(departure, sets.items[i], &set);
        if (has_guards && !is_last) {
            hm_rule_set_demote_routes(&set);
        }
        write_within_limit(state, key, hm_buf_view(&set), &room, out);
    }
}

void hm_retention_begin(struct hm_state *state, const struct hm_id *host,
                        const struct hm_name *name, struct hm_outcome *out)
{
    if (hm_state_feature(state) >= HM_FEATURE_1_2) {
        HM_LOCAL(hm_arena, arena);
        HM_LOCAL(departure, departure);
        departure = (struct departure){.state = state, .host = host, .peers.skips_lost = true};
        struct hm_host_config config = decode_config(find_config(state, host, &arena), &arena);
        retain_instances(&departure, &config, name, out);
    }
}

/* ---- a host announces ---- */

struct announcement {
    struct hm_state *state;
    const struct hm_id *host;
    struct hm_records before; /* the rule sets of the previous config */
    struct hm_records after;
    bool is_returning; /* the host had no config */
    /* These three fields are set only if the host has records. */
    struct hm_records live;       /* the sets that a failure of the live instances would retain */
    struct hm_host_config added;  /* see select_new_instances */
    struct hm_records added_sets; /* the rule sets of `added` */
    struct peer_reader peers;
    size_t room; /* see count_room */
};

static void announcement_fini(struct announcement *announcement)
{
    hm_records_fini(&announcement->before);
    hm_records_fini(&announcement->after);
    hm_records_fini(&announcement->live);
    hm_records_fini(&announcement->added_sets);
    hm_records_fini(&announcement->peers.sets);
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
    for (size_t i = 0; i < count && !is_exhausted(&announcement->peers); i++) {
        if (!hm_id_equal(&hosts[i], announcement->host) &&
            hm_rule_set_has(read_peer_rules(&announcement->peers, state, &hosts[i], key), rule)) {
            return true;
        }
    }
    return is_exhausted(&announcement->peers);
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

/* Returns the number of access tags in `set` that `except` lacks. */
static size_t count_access_tags(struct hm_bytes set, struct hm_bytes except)
{
    size_t count = 0;
    for (struct hm_bytes rule; hm_retained_next_rule(&set, &rule);) {
        if (hm_rule_is_access_tag(rule) && !hm_rule_set_has(except, rule)) {
            count++;
        }
    }
    return count;
}

/* Returns true if the allowlist in an announced set may have to be compared with another list. */
static bool needs_order(const struct hm_state *state, const struct hm_record *set)
{
    struct hm_bytes site = hm_retained_key_parse(set->key).site;
    /* A record whose rules have ended counts too, because its host can return with those rules. */
    struct hm_range retained = hm_retained_records_of(&state->view.records, site);
    bool has_other_lists = count_holders(state, set->key) > 1 ||
                           count_access_tags(set->value, (struct hm_bytes){0}) > 1 ||
                           retained.first < retained.end;
    return hm_state_feature(state) >= HM_FEATURE_1_3 &&
           (has_other_lists || hm_allowlist_order_newest(state, site));
}

/* Ends the retained values of the settings that one of the announced sets changes, and stores the
 * order of its allowlists. */
static void apply_changed_settings(struct announcement *announcement, const struct hm_record *set,
                                   struct hm_outcome *out)
{
    struct hm_state *state = announcement->state;
    const struct hm_records *records = &state->view.records;
    struct hm_retained_key parts = hm_retained_key_parse(set->key);
    struct hm_bytes before = hm_rule_sets_find(&announcement->before, set->key);
    struct hm_name owner;
    if (hm_bytes_equal(before, set->value) || !hm_rule_site_is_granted(records, &parts, &owner)) {
        return;
    }
    bool has_retained = has_other_host_rules(records, set->key);
    bool is_ordered = count_access_tags(set->value, before) && needs_order(state, set);
    struct hm_range retained = hm_retained_records_of(records, parts.site);
    struct hm_bytes rest = set->value;
    HM_LOCAL(hm_buf, changed);
    for (struct hm_bytes rule; hm_retained_next_rule(&rest, &rule);) {
        bool has_effect = has_retained || (is_ordered && hm_rule_is_access_tag(rule));
        if (has_effect && !hm_rule_set_has(before, rule) &&
            is_explicit_change(announcement, set->key, &owner, rule)) {
            hm_rule_set_append(&changed, rule, false);
        }
    }
    for (size_t i = retained.first; i < retained.end && has_retained && changed.size; i++) {
        end_rules(state, records->items[i]->key, is_other_value, &changed, out);
    }
    if (is_ordered && is_exhausted(&announcement->peers)) {
        hm_allowlist_order_delete(state, parts.site, out); /* a change may have been missed */
    } else if (is_ordered) {
        hm_allowlist_order_add(state, parts.site, hm_buf_view(&changed), out);
    }
}

/* Returns true if a new instance ends all rules in a record of the announcing host. */
static bool has_successor(const struct announcement *announcement, struct hm_bytes key)
{
    if (hm_state_feature(announcement->state) < HM_FEATURE_1_3) {
        return has_service(&announcement->added, key);
    }
    return !announcement->is_returning &&
           hm_records_of(&announcement->added_sets, HM_SCOPE_RETAINED_RULES, key);
}

/* Returns true if the host returns with the site in `key`, and either has a new value for the
 * rule's setting, or the rule cannot deny anything that the returning instances admit. */
static bool is_replaced_on_return(const struct announcement *announcement, struct hm_bytes key,
                                  struct hm_bytes rule)
{
    const struct hm_record *returned =
        hm_records_of(&announcement->added_sets, HM_SCOPE_RETAINED_RULES, key);
    struct hm_bytes earlier = hm_rule_sets_find(&announcement->state->view.records, key), networks;
    struct hm_retained_route route;
    if (!announcement->is_returning || !returned) {
        return false;
    }
    for (struct hm_bytes rest = returned->value, other; hm_retained_next_rule(&rest, &other);) {
        if (hm_rules_share_setting(other, rule) && !hm_rule_set_mentions(earlier, other)) {
            return true;
        }
    }
    return !hm_retained_read_allowlist(rule, &networks) && !hm_retained_read_route(rule, &route);
}

/* Appends the rules of the announcing host's record that keep applying. An instance that is not a
 * successor takes over only the rules that it has itself. */
static void list_remaining_rules(const struct announcement *announcement, struct hm_bytes key,
                                 struct hm_buf *set)
{
    if (has_successor(announcement, key)) {
        return;
    }
    struct hm_bytes live = hm_rule_sets_find(&announcement->live, key);
    struct hm_bytes rest = hm_rule_sets_find(&announcement->state->view.records, key);
    bool is_guard;
    for (struct hm_bytes rule; hm_retained_next_marked_rule(&rest, &rule, &is_guard);) {
        if (!hm_rule_set_has(live, rule) && !is_replaced_on_return(announcement, key, rule)) {
            hm_rule_set_append(set, rule, is_guard);
        }
    }
}

/* Returns true if a dropped rule that the host announces again would otherwise count as a change,
 * and so end a retained rule, or overtake the allowlist of another instance. */
static bool must_list_dropped_rules(const struct announcement *announcement, struct hm_bytes key)
{
    const struct hm_state *state = announcement->state;
    bool has_new_list = count_access_tags(hm_rule_sets_find(&announcement->after, key),
                                          hm_rule_sets_find(&announcement->before, key)) > 0;
    return has_other_host_rules(&state->view.records, key) ||
           (!has_new_list && hm_allowlist_order_newest(state, hm_retained_key_parse(key).site));
}

/* Updates a record of the announcing host. The record can list the rules that the host has dropped,
 * because an instance that restarts may be withdrawn in between. */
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
    if (!is_active && set.size && !must_list_dropped_rules(announcement, key)) {
        hm_buf_clear(&set);
    }
    write_within_limit(announcement->state, key, hm_buf_view(&set), &announcement->room, out);
}

/* Returns true if a host that has the service of its record must still announce the site to end the
 * record. nginx keeps serving a lost site, and the instance with its rules may only be late. From
 * HM_FEATURE_1_3, has_successor requires the site in every case. */
static bool awaits_site(const struct announcement *announcement,
                        const struct hm_host_config *previous, struct hm_bytes key)
{
    const struct hm_records *records = &announcement->state->view.records;
    struct hm_retained_key parts = hm_retained_key_parse(key);
    if (hm_state_feature(announcement->state) >= HM_FEATURE_1_3 ||
        hm_records_of(&announcement->after, HM_SCOPE_RETAINED_RULES, key)) {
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
    announcement = (struct announcement){.state = state,
                                         .host = host,
                                         .is_returning = before.size == 0,
                                         .room = count_room(state, name)};
    struct hm_host_config previous = decode_config(before, &arena);
    struct hm_host_config live = select_instances(config, false, &arena);
    hm_rule_sets_collect(&announcement.before, &previous, name, NULL);
    hm_rule_sets_collect(&announcement.after, config, name, NULL);
    HM_EACH(announcement.after.items, announcement.after.count, set) {
        apply_changed_settings(&announcement, *set, out);
    }
    struct hm_bytes *keys;
    size_t count = find_host_keys(state, name, &arena, &keys);
    if (count) {
        hm_rule_sets_collect(&announcement.live, &live, name, &state->view.records);
        announcement.added = select_new_instances(state, config, &previous, &arena);
    }
    if (count && hm_state_feature(state) >= HM_FEATURE_1_3) {
        hm_rule_sets_collect(&announcement.added_sets, &announcement.added, name, NULL);
        /* Without grants, all lists go to HM_RETAINED_NO_SITE. A list there is thus repeated even
         * if its virtual host has since been granted. */
        hm_rule_sets_collect(&announcement.live, &live, name, &(struct hm_records){0});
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
    struct hm_host_config live = select_instances(&config, false, &arena);
    bool has_guards = hm_state_feature(state) >= HM_FEATURE_1_3;
    if (has_guards || count_records(state)) {
        end_replaced_rules(state, host, name, before, &config, out);
    }
    HM_LOCAL(departure, departure);
    departure = (struct departure){.state = state, .host = host, .peers.skips_lost = true};
    if (has_guards && (lost.services_count || count_records(state))) {
        hm_rule_sets_collect(&departure.staying, &live, name, NULL);
    }
    HM_EACH(departure.staying.items, departure.staying.count, set) {
        if (count_holders(state, (*set)->key) == 1) { /* only the first host needs to do this */
            demote_site_routes(state, hm_retained_key_parse((*set)->key).site, out);
        }
    }
    if (lost.services_count) {
        retain_instances(&departure, &lost, name, out);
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
