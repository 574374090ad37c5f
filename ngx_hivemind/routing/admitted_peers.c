#include "ngx_hivemind/routing/admitted_peers.h"

#include "core/base/memory.h"
#include "core/conf/networks.h"
#include "core/state/authorization/authorization.h"
#include "core/wire/message.h"

#include <hivemind/sites.h>

#include <stdlib.h>
#include <string.h>

/* The text of a route is an array of these entries. */
struct entry {
    uint8_t family;
    uint8_t ip[sizeof(struct hm_addr){}.ip];
};

static struct entry make_entry(const struct hm_addr *addr)
{
    struct entry entry = {.family = addr->family};
    memcpy(entry.ip, addr->ip, sizeof entry.ip);
    return entry;
}

static void append_entry(struct hm_buf *entries, const struct hm_addr *addr)
{
    const struct entry entry = make_entry(addr);
    hm_buf_append(entries, &entry, sizeof entry);
}

static struct hm_route_key make_key(const char *role)
{
    struct hm_route_key key;
    const bool is_valid = hm_route_key_set(&key, HM_ROUTE_PEERS, hm_bytes_of_text(role));
    HM_ASSERT(is_valid);
    return key;
}

typedef bool entry_search(struct hm_bytes entries, const struct entry *wanted);

static bool lists_address(const struct hm_table *table, const char *role, entry_search *search,
                          const struct hm_addr *peer)
{
    const struct hm_route_key key = make_key(role);
    const struct entry wanted = make_entry(peer);
    struct hm_table_reader reading;
    for (int i = 0; i < HM_TABLE_ATTEMPTS && hm_table_begin(table, &reading); i++) {
        struct hm_route route;
        const bool is_listed =
            hm_table_find(&reading, &key, &route) && search(hm_route_text(&route), &wanted);
        if (hm_table_end(&reading)) {
            return is_listed;
        }
    }
    return false;
}

/* ---- this machine and the nginx members ---- */

struct hm_route_key hm_admitted_peers_key(void)
{
    return make_key(HM_NGINX_ROLE);
}

/* The record of a failed member can outlast a revocation, for the sake of DNS. */
static bool is_authorized(const struct hm_view *view, struct hm_bytes member,
                          struct hm_arena *arena)
{
    struct hm_name name;
    struct hm_authorization authorization;
    return hm_name_set(&name, (const char *)member.data, member.size) &&
           hm_authorization_of_name(view, &name, arena, &authorization) &&
           hm_authorization_allows(&authorization, HM_NGINX_ROLE);
}

static void append_members(struct hm_buf *entries, const struct hm_view *view)
{
    const struct hm_range all = hm_records_range(&view->records, HM_SCOPE_CONSUMERS);
    for (size_t i = all.first; i < all.end; i++) {
        const struct hm_record *record = view->records.items[i];
        HM_LOCAL(hm_arena, arena);
        struct hm_message message;
        const struct hm_consumer *consumer = &message.consumer;
        if (hm_message_decode_only(record->value, HM_MSG_consumer, &arena, &message) == HM_OK &&
            hm_roles_have(consumer->roles, consumer->roles_count, HM_NGINX_ROLE) &&
            (!consumer->failed || is_authorized(view, record->key, &arena))) {
            append_entry(entries, &consumer->addr);
        }
    }
}

void hm_admitted_peers_put(struct hm_buf *out, const struct hm_view *view,
                           const struct hm_link_addr *links, size_t link_count)
{
    HM_LOCAL(hm_buf, entries);
    append_members(&entries, view);
    if (entries.size == 0) {
        return;
    }
    HM_EACH(links, link_count, link) {
        if (!link->is_floating) {
            append_entry(&entries, &link->addr);
        }
    }
    const struct hm_route_key key = hm_admitted_peers_key();
    hm_route_put_certificate(out, &key, &(struct hm_name){}, hm_buf_view(&entries));
}

static bool has_entry(struct hm_bytes entries, const struct entry *wanted)
{
    for (size_t at = 0; at + sizeof *wanted <= entries.size; at += sizeof *wanted) {
        if (memcmp(entries.data + at, wanted, sizeof *wanted) == 0) {
            return true;
        }
    }
    return false;
}

bool hm_admitted_peers_contain(const struct hm_table *table, const struct hm_addr *peer)
{
    return lists_address(table, HM_NGINX_ROLE, has_entry, peer);
}

/* ---- the hosts, whose entries are sorted ---- */

struct hm_route_key hm_public_hosts_key()
{
    return make_key(HM_ROLE_HOST);
}

static int compare_entries(const void *a, const void *b)
{
    return memcmp(a, b, sizeof(struct entry));
}

/* After more changes, an update reads all members. */
static constexpr size_t CHANGED_MEMBERS_MAX = 1024;

struct public_host {
    struct hm_id id;
    struct entry entry;
};

struct hm_public_hosts {
    struct public_host *items; /* sorted by id, like the members */
    size_t count;
    struct entry *entries; /* the text of the route */
    size_t entry_count;
    struct hm_id *changed;
    size_t changed_count;
};

void hm_public_hosts_free(struct hm_public_hosts **hosts)
{
    if (*hosts) {
        hm_free((*hosts)->items);
        hm_free((*hosts)->entries);
        hm_free((*hosts)->changed);
        hm_free(*hosts);
        *hosts = nullptr;
    }
}

void hm_public_hosts_note_change(struct hm_public_hosts **hosts, struct hm_bytes member)
{
    struct hm_public_hosts *list = *hosts;
    struct hm_id id;
    if (!list || member.size != sizeof id.bytes || list->changed_count == CHANGED_MEMBERS_MAX) {
        hm_public_hosts_free(hosts);
        return;
    }
    memcpy(id.bytes, member.data, sizeof id.bytes);
    HM_APPEND(list->changed, list->changed_count) = id;
}

static bool is_public_host(const struct hm_member *member)
{
    return member && hm_member_has_role(member, HM_ROLE_HOST) &&
           !hm_networks_is_private(&member->addr);
}

static struct hm_public_hosts *read_all_hosts(const struct hm_members *members)
{
    struct hm_public_hosts *hosts = hm_alloc(1, sizeof *hosts);
    HM_EACH(members->items, members->count, member) {
        if (is_public_host(*member)) {
            const struct entry entry = make_entry(&(*member)->addr);
            HM_APPEND(hosts->items, hosts->count) = (struct public_host){(*member)->id, entry};
            HM_APPEND(hosts->entries, hosts->entry_count) = entry;
        }
    }
    HM_SORT(hosts->entries, hosts->entry_count, compare_entries);
    return hosts;
}

static size_t find_entry(const struct hm_public_hosts *hosts, const struct entry *entry)
{
    return HM_SEARCH(hosts->entry_count, at, compare_entries(&hosts->entries[at], entry) < 0);
}

/* Returns true if the list has changed. */
static bool read_host(struct hm_public_hosts *hosts, const struct hm_members *members,
                      const struct hm_id *id)
{
    const struct hm_member *member = hm_members_find(members, id);
    const size_t at = HM_SEARCH(hosts->count, i, hm_id_compare(&hosts->items[i].id, id) < 0);
    const bool was_public = at < hosts->count && hm_id_equal(&hosts->items[at].id, id);
    const bool is_public = is_public_host(member);
    const struct entry entry = is_public ? make_entry(&member->addr) : (struct entry){};
    if (was_public && compare_entries(&hosts->items[at].entry, &entry) == 0) {
        return false;
    }
    if (was_public) {
        const size_t position = find_entry(hosts, &hosts->items[at].entry);
        HM_REMOVE(hosts->entries, hosts->entry_count, position, 1);
        HM_REMOVE(hosts->items, hosts->count, at, 1);
    }
    if (is_public) {
        const size_t position = find_entry(hosts, &entry);
        HM_INSERT(hosts->entries, hosts->entry_count, position) = entry;
        HM_INSERT(hosts->items, hosts->count, at) = (struct public_host){*id, entry};
    }
    return was_public || is_public;
}

bool hm_public_hosts_update(struct hm_public_hosts **hosts, const struct hm_view *view)
{
    struct hm_public_hosts *list = *hosts;
    if (!list) {
        *hosts = read_all_hosts(&view->members);
        return true;
    }
    bool has_changed = false;
    HM_EACH(list->changed, list->changed_count, id) {
        has_changed |= read_host(list, &view->members, id);
    }
    list->changed_count = 0;
    return has_changed;
}

void hm_public_hosts_put(struct hm_buf *out, const struct hm_public_hosts *hosts)
{
    if (hosts->entry_count == 0) {
        return;
    }
    const struct hm_route_key key = hm_public_hosts_key();
    const struct hm_bytes text = {(const uint8_t *)hosts->entries,
                                  hosts->entry_count * sizeof *hosts->entries};
    hm_route_put_certificate(out, &key, &(struct hm_name){}, text);
}

static bool has_sorted_entry(struct hm_bytes entries, const struct entry *wanted)
{
    return bsearch(wanted, entries.data, entries.size / sizeof *wanted, sizeof *wanted,
                   compare_entries) != nullptr;
}

bool hm_public_hosts_contain(const struct hm_table *table, const struct hm_addr *peer)
{
    return lists_address(table, HM_ROLE_HOST, has_sorted_entry, peer);
}
