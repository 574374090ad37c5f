#include "ngx_hivemind/routing/admitted_peers.h"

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

void hm_public_hosts_put(struct hm_buf *out, const struct hm_view *view)
{
    HM_LOCAL(hm_buf, entries);
    struct hm_members_walk walk = {};
    for (const struct hm_member *host;
         (host = hm_members_next(&view->members, HM_ROLE_HOST, &walk));) {
        if (!hm_networks_is_private(&host->addr)) {
            append_entry(&entries, &host->addr);
        }
    }
    if (entries.size == 0) {
        return;
    }
    qsort(entries.data, entries.size / sizeof(struct entry), sizeof(struct entry), compare_entries);
    const struct hm_route_key key = hm_public_hosts_key();
    hm_route_put_certificate(out, &key, &(struct hm_name){}, hm_buf_view(&entries));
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
