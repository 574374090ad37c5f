#include "ngx_hivemind/routing/table/table_route.h"

#include "core/base/hash.h"
#include "ngx_hivemind/routing/table/endpoint_index_writer.h"
#include "ngx_hivemind/routing/table/radix_sort.h"
#include "ngx_hivemind/routing/table/route_layout.h"

#include <ctype.h>
#include <endian.h>
#include <string.h>

const char *hm_table_state_name(enum hm_table_state state)
{
    static const char *const names[] = {[HM_TABLE_PASSING] = "passing",
                                        [HM_TABLE_SUSPECT] = "suspect",
                                        [HM_TABLE_DRAINING] = "draining",
                                        [HM_TABLE_STATES] = "unknown"};
    return names[hm_min((uint32_t)state, HM_TABLE_STATES)];
}

bool hm_route_key_set(struct hm_route_key *key, enum hm_route_kind kind, struct hm_bytes name)
{
    size_t max_length = kind == HM_ROUTE_SERVICE ? HM_NAME_MAX : HM_TABLE_VHOST_MAX;
    if (name.size == 0 || name.size > max_length) {
        return false;
    }
    key->kind = kind;
    key->size = (uint8_t)name.size;
    for (size_t i = 0; i < name.size; i++) {
        key->name[i] = (uint8_t)tolower(name.data[i]);
    }
    key->hash = hm_hash((uint64_t)kind, (struct hm_bytes){key->name, key->size});
    return true;
}

uint32_t hm_route_boot(uint64_t boot_id)
{
    return hm_crc32c(0, (struct hm_bytes){(const uint8_t *)&boot_id, sizeof boot_id}) | 1;
}

uint32_t hm_route_site(struct hm_bytes vhost)
{
    struct hm_route_key key = {.hash = 0};
    (void)!hm_route_key_set(&key, HM_ROUTE_VHOST, vhost);
    return (uint32_t)key.hash | 1;
}

bool hm_endpoint_serves(const struct hm_table_endpoint *endpoint, uint32_t site, unsigned traits)
{
    if (site && !hm_site_traits_satisfy(traits, endpoint->required)) {
        return false;
    }
    bool serves = site == 0 || endpoint->sites.size == 0;
    for (size_t at = 0; !serves && at + sizeof site <= endpoint->sites.size; at += sizeof site) {
        serves = memcmp(endpoint->sites.data + at, &site, sizeof site) == 0;
    }
    return serves;
}

uint64_t hm_endpoint_cookie(const struct hm_table_endpoint *endpoint)
{
    uint64_t endpoint_hash = hm_hash(endpoint->addr.port, hm_name_bytes(&endpoint->host));
    return endpoint_hash << 16 | (uint16_t)hm_hash_addr(&endpoint->addr) | 1;
}

/* ---- writing ---- */

struct hm_route_draft_endpoint {
    struct hm_table_endpoint endpoint;
    const uint64_t *tags;
    uint32_t tag_count;
};

void hm_route_draft_add(struct hm_route_draft *draft, const struct hm_table_endpoint *endpoint,
                        const uint64_t *tags, uint32_t tag_count)
{
    draft->replaced_host.size = 0;
    HM_ASSERT((unsigned)endpoint->state < HM_TABLE_STATES);
    if (hm_addr_is_none(&endpoint->addr) || endpoint->addr.port == 0) {
        return;
    }
    uint64_t hash = hm_hash_addr(&endpoint->addr);
    uint32_t found =
        HM_INDEX_FIND(&draft->by_addr, hash, slot,
                      hm_addr_equal(&draft->endpoints[slot].endpoint.addr, &endpoint->addr));
    if (found == HM_INDEX_END) {
        hm_index_add(&draft->by_addr, hash, (uint32_t)draft->count);
    } else {
        draft->replaced_host = draft->endpoints[found].endpoint.host;
    }
    struct hm_route_draft_endpoint *added = found == HM_INDEX_END
                                                ? &HM_APPEND(draft->endpoints, draft->count)
                                                : &draft->endpoints[found];
    *added = (struct hm_route_draft_endpoint){*endpoint, tags, tag_count};
    added->endpoint.weight = hm_max(1, hm_min(endpoint->weight, HM_TABLE_WEIGHT_MAX));
}

void hm_route_draft_fini(struct hm_route_draft *draft)
{
    hm_free(draft->endpoints);
    hm_index_fini(&draft->by_addr);
    *draft = (struct hm_route_draft){0};
}

/* A route that is being written: `start` is its offset in `out`. */
struct encoder {
    struct hm_buf *out;
    size_t start;
};

static uint32_t *words_at(const struct encoder *encoder, size_t word)
{
    return (uint32_t *)(void *)(encoder->out->data + encoder->start) + word;
}

static struct encoder begin_words(struct hm_buf *out, size_t words)
{
    struct encoder encoder = {out, out->size};
    HM_ASSERT(out->size % WORD == 0);
    memset(hm_buf_extend(out, words * WORD), 0, words * WORD);
    return encoder;
}

static uint32_t put_text(const struct encoder *encoder, const void *text, size_t size)
{
    uint32_t offset = (uint32_t)(encoder->out->size - encoder->start);
    if (size) {
        memcpy(hm_buf_extend(encoder->out, size), text, size);
    }
    return offset;
}

static void fill_last_word(const struct encoder *encoder)
{
    while ((encoder->out->size - encoder->start) % WORD) {
        hm_put_u8(encoder->out, 0);
    }
}

static void end_words(const struct encoder *encoder)
{
    fill_last_word(encoder);
    size_t size = encoder->out->size - encoder->start;
    HM_ASSERT(size <= UINT32_MAX);
    *words_at(encoder, ROUTE_SIZE) = (uint32_t)size;
    *words_at(encoder, ROUTE_CHECKSUM) =
        hm_crc32c(0, (struct hm_bytes){encoder->out->data + encoder->start + WORD, size - WORD});
}

static void put_endpoint(const struct encoder *encoder, size_t number,
                         const struct hm_table_endpoint *endpoint)
{
    uint32_t sites = (uint32_t)endpoint->sites.size << 1;
    uint32_t host = put_text(encoder, endpoint->host.text, endpoint->host.size);
    put_text(encoder, &endpoint->location, endpoint->is_located ? sizeof endpoint->location : 0);
    put_text(encoder, &sites, sites ? sizeof sites : 0);
    put_text(encoder, endpoint->sites.data, endpoint->sites.size);
    uint32_t *words = words_at(encoder, ROUTE_WORDS + number * ENDPOINT_WORDS);
    memcpy(words + ENDPOINT_IP, endpoint->addr.ip, sizeof endpoint->addr.ip);
    words[ENDPOINT_PORT] = endpoint->addr.port | (uint32_t)endpoint->addr.family << 16 |
                           (uint32_t)endpoint->removed << 20 |
                           (uint32_t)endpoint->is_located << 21 |
                           (uint32_t)endpoint->is_port_unseen << 22 | (uint32_t)(sites != 0) << 23 |
                           (uint32_t)endpoint->state << 24;
    words[ENDPOINT_WEIGHT] =
        endpoint->weight | (uint32_t)endpoint->failing << 16 | (uint32_t)endpoint->is_backup << 17 |
        (uint32_t)endpoint->is_timed_out << 18 | (uint32_t)endpoint->is_local << 19 |
        (uint32_t)endpoint->required << 20 | (uint32_t)endpoint->is_unresponsive << 23 |
        (uint32_t)(endpoint->boot != 0) << 24;
    words[ENDPOINT_BOOT] = endpoint->boot;
    words[ENDPOINT_HOST] = host;
    words[ENDPOINT_HOST_SIZE] = endpoint->host.size;
    *words_at(encoder, ROUTE_WEIGHTS + (size_t)endpoint->state) += endpoint->weight;
    ++*words_at(encoder, ROUTE_COUNTS + (size_t)endpoint->state);
}

/* The parts of the order of endpoints, starting with the least significant part. Within a state,
 * the order is that of hm_route_compare_addrs. */
enum order_part { BY_PORT, BY_LOWER_IP, BY_UPPER_IP, BY_STATE, ORDER_PARTS };

static void find_order_keys(const struct hm_table_endpoint *endpoint, uint64_t keys[ORDER_PARTS])
{
    uint64_t halves[2];
    memcpy(halves, endpoint->addr.ip, sizeof halves);
    keys[BY_PORT] = (uint64_t)endpoint->addr.port << 8 | endpoint->addr.family;
    keys[BY_LOWER_IP] = be64toh(halves[1]);
    keys[BY_UPPER_IP] = be64toh(halves[0]);
    keys[BY_STATE] = endpoint->state;
}

/* Returns an array whose values are the indexes of the draft's endpoints, in their order in the
 * route. The caller frees the array. */
static struct hm_sort_item *sort_endpoints(const struct hm_route_draft *draft)
{
    struct hm_sort_item *order = hm_resize(NULL, draft->count + 1, sizeof *order);
    HM_AUTO_FREE uint64_t *keys = hm_resize(NULL, draft->count + 1, ORDER_PARTS * sizeof *keys);
    for (uint32_t i = 0; i < draft->count; i++) {
        order[i].value = i;
        find_order_keys(&draft->endpoints[i].endpoint, keys + (size_t)i * ORDER_PARTS);
    }
    for (unsigned part = 0; part < ORDER_PARTS; part++) {
        HM_EACH(order, draft->count, item) {
            item->key = keys[(size_t)item->value * ORDER_PARTS + part];
        }
        hm_radix_sort(order, draft->count);
    }
    return order;
}

/* Writes the endpoints in their order, and describes each of them in `indexed`. */
static void put_endpoints(const struct encoder *encoder, const struct hm_route_draft *draft,
                          struct hm_indexed_endpoint *indexed)
{
    /* The sum of the weights must fit into 32 bits: limit each weight when there are very many
     * endpoints. */
    uint32_t heaviest = draft->count > HM_TABLE_WEIGHT_MAX ? UINT32_MAX / (uint32_t)draft->count
                                                           : HM_TABLE_WEIGHT_MAX;
    HM_AUTO_FREE struct hm_sort_item *order = sort_endpoints(draft);
    for (size_t i = 0; i < draft->count; i++) {
        const struct hm_route_draft_endpoint *next = &draft->endpoints[order[i].value];
        struct hm_table_endpoint endpoint = next->endpoint;
        endpoint.weight = hm_min(endpoint.weight, heaviest);
        put_endpoint(encoder, i, &endpoint);
        indexed[i] = (struct hm_indexed_endpoint){.position = hm_hash_addr(&endpoint.addr),
                                                  .cookie = hm_endpoint_cookie(&endpoint),
                                                  .weight = endpoint.weight,
                                                  .tier = hm_endpoint_tier(&endpoint),
                                                  .sites = endpoint.sites,
                                                  .required = endpoint.required,
                                                  .tags = next->tags,
                                                  .tag_count = next->tag_count};
    }
}

static void put_rules(const struct encoder *encoder, struct hm_bytes rules, struct hm_bytes guards)
{
    put_text(encoder, rules.data, rules.size);
    put_text(encoder, "", 1);
    if (guards.size) {
        put_text(encoder, guards.data, guards.size);
        put_text(encoder, "", 1);
    }
}

static bool has_pause(struct hm_bytes rules)
{
    static const char line[] = "\n" HM_RULE_PAUSE;
    return rules.size && memmem(rules.data, rules.size, line, strlen(line));
}

void hm_route_put_absent_service(struct hm_buf *out, const struct hm_route_key *key,
                                 struct hm_bytes rules, struct hm_bytes guards)
{
    if (guards.size == 0 && !has_pause(rules)) {
        return;
    }
    struct encoder encoder = begin_words(out, ROUTE_WORDS);
    *words_at(&encoder, ROUTE_KIND) = HM_ROUTE_SERVICE | (uint32_t)key->size << 16;
    put_text(&encoder, key->name, key->size);
    put_rules(&encoder, rules, guards);
    end_words(&encoder);
}

void hm_route_put_service(struct hm_buf *out, const struct hm_name *name,
                          const struct hm_route_draft *draft)
{
    struct encoder encoder = begin_words(out, ROUTE_WORDS + draft->count * ENDPOINT_WORDS);
    HM_AUTO_FREE struct hm_indexed_endpoint *indexed =
        hm_resize(NULL, draft->count + 1, sizeof *indexed);
    uint32_t index_offset = 0;
    *words_at(&encoder, ROUTE_KIND) =
        HM_ROUTE_SERVICE | (uint32_t)name->size << 16 | (uint32_t)sizeof index_offset << 24;
    put_text(&encoder, name->text, name->size);
    uint32_t index_offset_at = put_text(&encoder, &index_offset, sizeof index_offset);
    put_rules(&encoder, draft->rules, draft->guards);
    put_endpoints(&encoder, draft, indexed);
    fill_last_word(&encoder);
    index_offset = (uint32_t)(out->size - encoder.start);
    memcpy(out->data + encoder.start + index_offset_at, &index_offset, sizeof index_offset);
    hm_endpoint_index_put(out, indexed, (uint32_t)draft->count, draft->shares, draft->share_count);
    end_words(&encoder);
}

/* A route without endpoints. */
static void put_texts(struct hm_buf *out, const struct hm_route_key *key, bool gone,
                      const struct hm_name *service, unsigned traits, struct hm_bytes text)
{
    struct encoder encoder = begin_words(out, ROUTE_WORDS);
    *words_at(&encoder, ROUTE_TRAITS) = traits;
    *words_at(&encoder, ROUTE_KIND) = (uint32_t)key->kind | (uint32_t)gone << 8 |
                                      (uint32_t)key->size << 16 | (uint32_t)service->size << 24;
    put_text(&encoder, key->name, key->size);
    put_text(&encoder, service->text, service->size);
    put_text(&encoder, text.data, text.size);
    end_words(&encoder);
}

void hm_route_put_vhost(struct hm_buf *out, struct hm_bytes name, const struct hm_name *service,
                        unsigned traits, struct hm_bytes rules)
{
    struct hm_route_key key;
    bool possible = hm_route_key_set(&key, HM_ROUTE_VHOST, name);
    HM_ASSERT(possible);
    put_texts(out, &key, false, service, traits, rules);
}

void hm_route_put_certificate(struct hm_buf *out, const struct hm_route_key *site,
                              const struct hm_name *since, struct hm_bytes text)
{
    put_texts(out, site, false, since, 0, text);
}

void hm_route_put_gone(struct hm_buf *out, const struct hm_route_key *key)
{
    put_texts(out, key, true, &(struct hm_name){0}, 0, (struct hm_bytes){0});
}

/* ---- reading ---- */

static uint32_t word_at(const uint8_t *data, size_t word)
{
    return hm_word_at((const uint32_t *)(const void *)data, word);
}

bool hm_route_open(struct hm_route *route, struct hm_bytes bytes)
{
    if (bytes.size < ROUTE_WORDS * WORD) {
        return false;
    }
    uint32_t kind = word_at(bytes.data, ROUTE_KIND);
    struct hm_route found = {
        .data = bytes.data,
        .size = word_at(bytes.data, ROUTE_SIZE),
        .kind = (enum hm_route_kind)(kind & 0xff),
        .gone = kind >> 8 & 0xff,
        .name_size = (uint8_t)(kind >> 16),
        .service_size = (uint8_t)(kind >> 24),
    };
    uint64_t count = 0; /* in 64 bits: the sum of 32-bit numbers cannot overflow */
#pragma GCC unroll 3
    for (unsigned state = 0; state < HM_TABLE_STATES; state++) {
        found.counts[state] = word_at(bytes.data, ROUTE_COUNTS + state);
        found.weights[state] = word_at(bytes.data, ROUTE_WEIGHTS + state);
        count += found.counts[state];
    }
    found.endpoint_count = (uint32_t)count;
    uint64_t least = (ROUTE_WORDS + count * ENDPOINT_WORDS) * WORD + found.name_size +
                     (uint64_t)found.service_size;
    if (found.size > bytes.size || found.size % WORD != 0 || least > found.size) {
        return false;
    }
    bool are_names_valid = found.name_size > 0 && found.name_size <= HM_TABLE_VHOST_MAX &&
                           found.service_size <= HM_NAME_MAX;
    if ((unsigned)found.kind >= HM_ROUTE_KINDS || !are_names_valid) {
        return false;
    }
    *route = found;
    return true;
}

bool hm_route_has_valid_checksum(const struct hm_route *route)
{
    return word_at(route->data, ROUTE_CHECKSUM) ==
           hm_crc32c(0, (struct hm_bytes){route->data + WORD, route->size - WORD});
}

struct hm_bytes hm_route_name(const struct hm_route *route)
{
    size_t at = (ROUTE_WORDS + (size_t)route->endpoint_count * ENDPOINT_WORDS) * WORD;
    return (struct hm_bytes){route->data + at, route->name_size};
}

struct hm_name hm_route_service(const struct hm_route *route)
{
    struct hm_name service = {.size = route->kind == HM_ROUTE_SERVICE ? 0 : route->service_size};
    memcpy(service.text, hm_route_name(route).data + route->name_size, service.size);
    return service;
}

struct hm_bytes hm_route_text(const struct hm_route *route)
{
    struct hm_bytes name = hm_route_name(route);
    const uint8_t *text = name.data + name.size + route->service_size;
    return (struct hm_bytes){text, (size_t)(route->data + route->size - text)};
}

/* Returns the text up to a NUL if the text begins with a newline, and otherwise an empty text. */
static inline struct hm_bytes read_lines(struct hm_bytes text)
{
    bool has = text.size && text.data[0] == '\n';
    return (struct hm_bytes){text.data, has ? strnlen((const char *)text.data, text.size) : 0};
}

struct hm_bytes hm_route_rules(const struct hm_route *route)
{
    return read_lines(hm_route_text(route));
}

bool hm_route_is_paused(const struct hm_route *route)
{
    return route->kind == HM_ROUTE_SERVICE && has_pause(hm_route_rules(route));
}

struct hm_bytes hm_route_guards(const struct hm_route *route)
{
    const struct hm_bytes text = hm_route_text(route);
    size_t skipped = read_lines(text).size + 1;
    if (route->kind != HM_ROUTE_SERVICE || skipped >= text.size) {
        return (struct hm_bytes){text.data, 0};
    }
    return read_lines((struct hm_bytes){text.data + skipped, text.size - skipped});
}

bool hm_route_is(const struct hm_route *route, const struct hm_route_key *key)
{
    const uint8_t *name = hm_route_name(route).data;
    bool is = route->kind == key->kind && route->name_size == key->size;
    for (size_t i = 0; is && i < key->size; i++) {
        is = tolower(name[i]) == key->name[i];
    }
    return is;
}

bool hm_route_endpoint(const struct hm_route *route, uint32_t number, struct hm_table_endpoint *out)
{
    if (number >= route->endpoint_count) {
        return false;
    }
    const uint8_t *at = route->data + (ROUTE_WORDS + (size_t)number * ENDPOINT_WORDS) * WORD;
    uint32_t port = word_at(at, ENDPOINT_PORT), weight = word_at(at, ENDPOINT_WEIGHT);
    uint32_t family = port >> 16 & 7, state = port >> 24;
    uint32_t host = word_at(at, ENDPOINT_HOST), host_size = word_at(at, ENDPOINT_HOST_SIZE);
    uint32_t location_size = port >> 21 & 1 ? sizeof out->location : 0;
    if ((family != 4 && family != 6) || state >= HM_TABLE_STATES) {
        return false;
    }
    if (host_size > HM_NAME_MAX || host > route->size ||
        host_size + location_size > route->size - host) {
        return false;
    }
    /* Set each field, because clearing the whole struct takes twice as long on this hot path. */
    out->addr = (struct hm_addr){.family = (uint8_t)family, .port = (uint16_t)port};
    out->weight = weight & HM_TABLE_WEIGHT_MAX;
    out->failing = weight >> 16 & 1;
    out->is_backup = weight >> 17 & 1;
    out->is_timed_out = weight >> 18 & 1;
    out->is_local = weight >> 19 & 1;
    out->required = (uint8_t)((weight >> 20) % HM_SITE_TRAIT_SETS);
    out->is_unresponsive = weight >> 23 & 1;
    out->state = (enum hm_table_state)state;
    out->removed = port >> 20 & 1;
    out->is_port_unseen = port >> 22 & 1;
    out->host = (struct hm_name){.size = (uint8_t)host_size};
    out->is_located = location_size > 0;
    out->location = (struct hm_location){0};
    out->sites = (struct hm_bytes){0};
    memcpy(out->addr.ip, at, 4);
    if (family == 6) {
        memcpy(out->addr.ip, at, 16);
    }
    memcpy(out->host.text, route->data + host, host_size);
    if (out->is_located) {
        memcpy(&out->location, route->data + host + host_size, sizeof out->location);
    }
    uint32_t rest = route->size - host - host_size - location_size, sites = 0;
    const uint8_t *text = route->data + route->size - rest;
    if (port >> 23 & 1 && rest >= sizeof sites) {
        memcpy(&sites, text, sizeof sites);
        out->sites = (struct hm_bytes){text + sizeof sites,
                                       hm_min(sites >> 1, rest - (uint32_t)sizeof sites)};
    }
    return true;
}

bool hm_route_find(const struct hm_route *route, const struct hm_addr *addr,
                   struct hm_table_endpoint *out)
{
    uint32_t first = 0;
    for (unsigned state = 0; state < HM_TABLE_STATES; state++) {
        uint32_t low = first, high = first + route->counts[state];
        while (low < high) {
            uint32_t middle = low + (high - low) / 2;
            if (!hm_route_endpoint(route, middle, out)) {
                return false;
            }
            int order = hm_route_compare_addrs(&out->addr, addr);
            if (order == 0) {
                return true;
            }
            if (order < 0) {
                low = middle + 1;
            } else {
                high = middle;
            }
        }
        first += route->counts[state];
    }
    return false;
}

struct hm_addr hm_route_address(const struct hm_route *route, uint32_t number)
{
    const uint8_t *at = route->data + (ROUTE_WORDS + (size_t)number * ENDPOINT_WORDS) * WORD;
    uint32_t port = word_at(at, ENDPOINT_PORT);
    struct hm_addr addr = {.family = port >> 16 & 7, .port = (uint16_t)port};
    memcpy(addr.ip, at, sizeof addr.ip);
    return addr;
}

uint32_t hm_route_endpoint_boot(const struct hm_route *route, uint32_t number)
{
    const uint8_t *at = route->data + (ROUTE_WORDS + (size_t)number * ENDPOINT_WORDS) * WORD;
    return word_at(at, ENDPOINT_WEIGHT) >> 24 & 1 ? word_at(at, ENDPOINT_BOOT) : 0;
}

bool hm_route_open_index(const struct hm_route *route, struct hm_endpoint_index *out)
{
    struct hm_bytes name = hm_route_name(route);
    uint32_t offset;
    if (route->service_size != sizeof offset) {
        return false;
    }
    memcpy(&offset, name.data + name.size, sizeof offset);
    __atomic_signal_fence(__ATOMIC_SEQ_CST); /* as in hm_word_at, for an unaligned word */
    return offset <= route->size && offset % WORD == 0 &&
           hm_endpoint_index_open(out,
                                  (struct hm_bytes){route->data + offset, route->size - offset},
                                  route->endpoint_count);
}
