#include "modules/dns/transfer/secondaries.h"

#include "core/conf/value.h"
#include "dns_processor/wire/packet.h"

#include <hivemind/codec.h>

#include <string.h>

#define KEYS_MAX   16u
#define TO_MAX     64u
#define NOTIFY_MAX 16u

static const struct hm_conf_key keys[] = {
    {"to", HM_CONF_TEXT, HM_CONF_LIST, .absent = "any address that signs with the key",
     .help =
         "addresses and networks that may transfer the zone, such as 10.0.0.53 and 10.0.1.0/24"},
    {"tsig", HM_CONF_DOMAIN, HM_CONF_LIST, .absent = "none",
     .help = "names of the TSIG keys that may sign transfers and notifications (see `hivemind dns "
             "key add`). If `to` is also set, a secondary must match both settings"},
    {"notify", HM_CONF_ADDRESS, HM_CONF_LIST, .absent = "the individual addresses in `to`",
     .help = "servers that receive a NOTIFY message when the zone changes; the default port is 53"},
};
const struct hm_conf_schema hm_dns_transfer_schema = {
    keys, HM_COUNT(keys),
    "The secondaries that may transfer the zone and its reverse zones with AXFR and IXFR."};

/* ---- from the configuration ---- */

/* Reads an address or prefix. An address is a prefix of full length. */
static bool read_prefix(struct hm_conf_node *node, const char *text, struct hm_arena *arena,
                        struct hm_buf *why)
{
    static const struct hm_conf_key address_key = {.type = HM_CONF_IP};
    static const struct hm_conf_key prefix_key = {.type = HM_CONF_PREFIX};
    bool is_prefix = strchr(text, '/') != NULL;
    node->key = is_prefix ? &prefix_key : &address_key;
    bool is_valid = hm_conf_value_read(node, text, arena, why);
    if (is_valid && !is_prefix) {
        node->integer = 8 * (int64_t)hm_addr_ip_bytes(&node->addr);
    }
    return is_valid;
}

/* Reads the addresses as a list of HM_CONF_PREFIX. */
static struct hm_conf_node read_to(const struct hm_conf_node *transfer, struct hm_arena *arena,
                                   struct hm_conf_errors *errors)
{
    const struct hm_conf_node *written = hm_conf_get(transfer, "to");
    struct hm_conf_node list = {0};
    struct hm_conf_node *nodes = hm_arena_alloc(arena, written->count + 1, sizeof *nodes);
    for (const struct hm_conf_node *at = written->first; at; at = at->next) {
        struct hm_conf_node *node = &nodes[list.count];
        HM_LOCAL(hm_buf, why);
        if (list.count == TO_MAX) {
            hm_conf_error(errors, &at->origin,
                          "`to` has more than %u entries: combine addresses into network prefixes",
                          TO_MAX);
            break;
        }
        if (!read_prefix(node, at->text, arena, &why)) {
            hm_conf_error(errors, &at->origin, "to: %.*s", HM_TEXT(why));
        } else {
            node->next = list.first;
            list.first = node;
            list.count++;
        }
    }
    return list;
}

static int compare_addresses(const void *a, const void *b)
{
    int order = hm_addr_compare_ip(a, b);
    return order ? order : ((const struct hm_addr *)a)->port - ((const struct hm_addr *)b)->port;
}

static void add_address(struct hm_addr *list, size_t *count, const struct hm_addr *addr)
{
    struct hm_addr added = *addr;
    if (added.port == 0) {
        added.port = HM_DNS_PORT;
    }
    if (!HM_FIND(list, *count, one, hm_addr_equal(one, &added))) {
        list[(*count)++] = added;
    }
}

static size_t read_notify(const struct hm_conf_node *transfer, const struct hm_conf_node *to,
                          struct hm_arena *arena, struct hm_addr **out,
                          struct hm_conf_errors *errors)
{
    const struct hm_conf_node *written = hm_conf_get(transfer, "notify");
    bool is_set = hm_conf_is_set(transfer, "notify");
    size_t count = 0;
    *out = hm_arena_alloc(arena, written->count + to->count + 1, sizeof **out);
    for (const struct hm_conf_node *at = is_set ? written->first : to->first; at; at = at->next) {
        if (is_set || at->integer == 8 * (int64_t)hm_addr_ip_bytes(&at->addr)) {
            add_address(*out, &count, &at->addr);
        }
    }
    if (count > NOTIFY_MAX) {
        hm_conf_error(errors, &(is_set ? written : transfer)->origin,
                      "more than %u secondaries to notify: list fewer in `notify`, and let the "
                      "others transfer the zone from those",
                      NOTIFY_MAX);
    }
    HM_SORT(*out, count, compare_addresses);
    return count;
}

/* Parses the name of key `i`. Returns false if `i` is out of range. */
static bool read_key(const struct hm_conf_node *transfer, size_t i, struct hm_dns_name *out,
                     struct hm_conf_errors *errors)
{
    const struct hm_conf_node *at = hm_conf_get(transfer, "tsig")->first;
    for (; at && i > 0; i--) {
        at = at->next;
    }
    if (at && hm_dns_name_parse(at->text, out) != HM_OK) {
        hm_conf_error(errors, &at->origin, "tsig: the key name '%s' is too long", at->text);
    }
    return at != NULL;
}

void hm_dns_secondaries_keys_option(const struct hm_conf_node *zone, struct hm_buf *value,
                                    struct hm_conf_errors *errors)
{
    const struct hm_conf_node *transfer = hm_conf_get(zone, "transfer");
    struct hm_dns_name key = {0};
    size_t count = 1;
    for (; hm_conf_is_set(zone, "transfer") && read_key(transfer, count, &key, errors); count++) {
        hm_wire_put_bytes(value, hm_dns_name_bytes(&key));
    }
    if (count > KEYS_MAX) {
        hm_conf_error(errors, &hm_conf_get(transfer, "tsig")->origin,
                      "tsig: more than %u keys: share a key between several secondaries", KEYS_MAX);
    }
}

void hm_dns_secondaries_option(const struct hm_conf_node *zone, struct hm_buf *value,
                               struct hm_conf_errors *errors)
{
    const struct hm_conf_node *transfer = hm_conf_get(zone, "transfer");
    HM_LOCAL(hm_arena, arena);
    HM_LOCAL(hm_prefix_set, prefixes);
    struct hm_dns_name key = {0};
    struct hm_addr *notify;
    if (!hm_conf_is_set(zone, "transfer")) {
        return;
    }
    struct hm_conf_node to = read_to(transfer, &arena, errors);
    bool has_key = read_key(transfer, 0, &key, errors);
    if (hm_conf_get(transfer, "to")->count == 0 && !has_key) {
        hm_conf_error(
            errors, &transfer->origin,
            "transfer: set `to` (the secondaries' addresses), `tsig` (their key), or both");
    }
    size_t notify_count = read_notify(transfer, &to, &arena, &notify, errors);
    hm_prefix_set_init(&prefixes, &to);
    hm_put_varint(value, prefixes.count);
    for (size_t i = 0; i < prefixes.count; i++) {
        hm_wire_put_addr(value, prefixes.ranges[i].first);
        hm_wire_put_addr(value, prefixes.ranges[i].last);
    }
    hm_wire_put_bytes(value, hm_dns_name_bytes(&key));
    hm_put_varint(value, notify_count);
    for (size_t i = 0; i < notify_count; i++) {
        hm_wire_put_addr(value, notify[i]);
    }
}

/* ---- the committed value ---- */

bool hm_dns_secondaries_read(struct hm_bytes value, struct hm_bytes more,
                             struct hm_dns_secondaries *out)
{
    struct hm_reader further = hm_reader_of(more);
    struct hm_reader in = hm_reader_of(value);
    struct hm_dns_secondaries read = {0};
    read.to.count = hm_wire_get_count(&in, TO_MAX);
    read.to.ranges = hm_alloc(read.to.count, sizeof *read.to.ranges);
    for (size_t i = 0; i < read.to.count; i++) {
        read.to.ranges[i].first = hm_wire_get_addr(&in);
        read.to.ranges[i].last = hm_wire_get_addr(&in);
    }
    read.keys = hm_alloc(KEYS_MAX, sizeof *read.keys);
    read.keys[0] = hm_dns_get_name(&in);
    read.key_count = read.keys[0].size > 0;
    while (hm_reader_left(&further) && read.key_count > 0 && read.key_count < KEYS_MAX) {
        read.keys[read.key_count++] = hm_dns_get_name(&further);
    }
    in.bad = in.bad || !hm_wire_is_read(&further);
    read.notify_count = hm_wire_get_count(&in, NOTIFY_MAX);
    read.notify = hm_alloc(read.notify_count, sizeof *read.notify);
    for (size_t i = 0; i < read.notify_count; i++) {
        read.notify[i] = hm_wire_get_addr(&in);
        in.bad = in.bad || read.notify[i].family == 0;
    }
    if (!hm_wire_is_read(&in) || (read.to.count == 0 && read.key_count == 0)) {
        hm_dns_secondaries_fini(&read);
        return false;
    }
    *out = read;
    return true;
}

bool hm_dns_secondaries_accept_key(const struct hm_dns_secondaries *secondaries,
                                   const struct hm_dns_name *key)
{
    return secondaries->key_count == 0 || (key && HM_FIND(secondaries->keys, secondaries->key_count,
                                                          one, hm_dns_name_equal(one, key)));
}

void hm_dns_secondaries_fini(struct hm_dns_secondaries *secondaries)
{
    hm_free(secondaries->keys);
    hm_prefix_set_fini(&secondaries->to);
    hm_free(secondaries->notify);
    *secondaries = (struct hm_dns_secondaries){0};
}
