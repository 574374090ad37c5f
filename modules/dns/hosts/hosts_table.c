#include "modules/dns/hosts/hosts_table.h"

#include <hivemind/dns.h>

#include <arpa/nameser.h>

/* ---- order ---- */

/* Compares names from their last byte, so that the names below a name directly follow that name. */
static int compare_names(struct hm_bytes a, struct hm_bytes b)
{
    for (size_t i = 1; i <= a.size && i <= b.size; i++) {
        int difference = a.data[a.size - i] - b.data[b.size - i];
        if (difference) {
            return difference;
        }
    }
    return (a.size > b.size) - (a.size < b.size);
}

static int compare_records(const void *left, const void *right)
{
    const struct hm_hosts_record *a = left;
    const struct hm_hosts_record *b = right;
    int order = compare_names(a->name, b->name);
    if (order == 0) {
        order = a->type - b->type;
    }
    return order ? order : hm_bytes_compare(a->data, b->data);
}

static void sort_and_deduplicate(struct hm_hosts_table *table)
{
    size_t unique_count = 0;
    HM_SORT(table->records, table->count, compare_records);
    HM_EACH(table->records, table->count, record) {
        if (unique_count == 0 || compare_records(&table->records[unique_count - 1], record) != 0) {
            table->records[unique_count++] = *record;
        }
    }
    table->count = unique_count;
}

/* ---- parsing ---- */

/* Converts a valid domain name to wire format, in the table's memory. */
static struct hm_bytes store_name(struct hm_hosts_table *table, const char *text)
{
    uint8_t wire[HM_DNS_WIRE_NAME_MAX];
    return hm_arena_copy(&table->arena, (struct hm_bytes){wire, hm_dns_wire_name(text, wire)});
}

/* Returns the name of an address's PTR record (RFC 1035, section 3.5; RFC 3596, section 2.5). */
static struct hm_bytes store_reverse_name(struct hm_hosts_table *table, const struct hm_addr *addr)
{
    HM_LOCAL(hm_buf, text);
    for (size_t i = hm_addr_ip_bytes(addr); i > 0; i--) {
        unsigned byte = addr->ip[i - 1];
        if (addr->family == 4) {
            hm_buf_printf(&text, "%u.", byte);
        } else {
            hm_buf_printf(&text, "%x.%x.", byte & 15, byte >> 4);
        }
    }
    hm_buf_append_text(&text, addr->family == 4 ? "in-addr.arpa" : "ip6.arpa");
    return store_name(table, hm_buf_text(&text));
}

/* Returns true for 0.0.0.0 and ::, which blocklists assign to thousands of names. */
static bool is_unspecified(const struct hm_addr *addr)
{
    return !HM_FIND(addr->ip, sizeof addr->ip, byte, *byte != 0);
}

/* Returns the part of a line before a comment or a carriage return. */
static struct hm_bytes strip_comment(struct hm_bytes line)
{
    const uint8_t *end = HM_FIND(line.data, line.size, byte, *byte == '#' || *byte == '\r');
    return (struct hm_bytes){line.data, end ? (size_t)(end - line.data) : line.size};
}

static bool parse_address(struct hm_bytes word, struct hm_addr *out)
{
    char text[HM_ADDR_TEXT_BYTES];
    return hm_text_copy(word, text, sizeof text) && hm_addr_parse(text, 0, out) && out->port == 0;
}

/* Adds the records of a line "ADDRESS NAME ..". Returns false if any part of the line is invalid.
 */
static bool add_line(struct hm_hosts_table *table, struct hm_bytes line)
{
    struct hm_addr addr;
    struct hm_bytes word = hm_text_word(&line);
    if (word.size == 0) {
        return true;
    }
    if (!parse_address(word, &addr)) {
        return false;
    }
    struct hm_bytes ip =
        hm_arena_copy(&table->arena, (struct hm_bytes){addr.ip, hm_addr_ip_bytes(&addr)});
    size_t names = 0;
    bool has_invalid_name = false;
    while (table->count <= HM_HOSTS_RECORDS_MAX && (word = hm_text_word(&line)).size) {
        char text[HM_DOMAIN_MAX + 1];
        if (word.data[word.size - 1] == '.') {
            word.size--;
        }
        if (!hm_text_copy(word, text, sizeof text) || !hm_name_is_domain(word)) {
            has_invalid_name = true;
            continue;
        }
        struct hm_bytes name = store_name(table, text);
        HM_APPEND(table->records, table->count) =
            (struct hm_hosts_record){name, addr.family == 4 ? ns_t_a : ns_t_aaaa, ip};
        if (names++ == 0 && !is_unspecified(&addr)) {
            struct hm_hosts_record pointer = {store_reverse_name(table, &addr), ns_t_ptr, name};
            HM_APPEND(table->records, table->count) = pointer;
        }
    }
    return names > 0 && !has_invalid_name;
}

struct hm_hosts_table *hm_hosts_table_parse(struct hm_bytes text)
{
    struct hm_hosts_table *table = hm_alloc(1, sizeof *table);
    table->cause = hm_text_skip_mark(&text);
    if (table->cause) {
        table->has_wrong_encoding = true;
        table->invalid_lines = table->first_invalid_line = 1;
        return table;
    }
    struct hm_bytes line;
    for (size_t number = 1; hm_text_line(&text, &line); number++) {
        if (!add_line(table, strip_comment(line)) && table->invalid_lines++ == 0) {
            const char *cause = hm_text_find_lookalike(strip_comment(line));
            table->first_invalid_line = number;
            table->cause = cause ? cause : "expected an address and domain names";
        }
        if (table->count > HM_HOSTS_RECORDS_MAX) {
            hm_hosts_table_free(table);
            return NULL;
        }
    }
    sort_and_deduplicate(table);
    return table;
}

void hm_hosts_table_free(struct hm_hosts_table *table)
{
    if (table) {
        hm_arena_fini(&table->arena);
        hm_free(table->records);
        hm_free(table);
    }
}

/* ---- searching ---- */

static size_t first_not_before(const struct hm_hosts_table *table, struct hm_bytes name)
{
    return HM_SEARCH(table->count, i, compare_names(table->records[i].name, name) < 0);
}

size_t hm_hosts_table_find(const struct hm_hosts_table *table, struct hm_bytes name,
                           const struct hm_hosts_record **first)
{
    size_t start = first_not_before(table, name);
    size_t end = HM_SEARCH(table->count, i, compare_names(table->records[i].name, name) <= 0);
    *first = start < end ? &table->records[start] : NULL;
    return end - start;
}

static bool ends_with(struct hm_bytes name, struct hm_bytes suffix)
{
    return name.size >= suffix.size &&
           memcmp(name.data + name.size - suffix.size, suffix.data, suffix.size) == 0;
}

bool hm_hosts_table_has_subtree(const struct hm_hosts_table *table, struct hm_bytes name)
{
    /* The first match can be a false one, because a digit can look like the length of a label. */
    for (size_t i = first_not_before(table, name);
         i < table->count && ends_with(table->records[i].name, name); i++) {
        if (hm_dns_is_within(table->records[i].name, name)) {
            return true;
        }
    }
    return false;
}
