#include "ngx_hivemind/routing/table/route_splice.h"

#include "core/base/hash.h"
#include "ngx_hivemind/routing/table/endpoint_index_writer.h"
#include "ngx_hivemind/routing/table/route_layout.h"

static const uint32_t *get_words(const uint8_t *route)
{
    return (const uint32_t *)(const void *)route;
}

static const uint32_t *get_endpoint_words(const struct hm_route *route, uint32_t number)
{
    return get_words(route->data) + ROUTE_WORDS + (size_t)number * ENDPOINT_WORDS;
}

static struct hm_table_endpoint read_endpoint(const struct hm_route *route, uint32_t number)
{
    struct hm_table_endpoint endpoint;
    const bool is_valid = hm_route_endpoint(route, number, &endpoint);
    HM_ASSERT(is_valid);
    return endpoint;
}

static uint32_t hash_host(const struct hm_name *host)
{
    return (uint32_t)hm_hash(0, hm_name_bytes(host));
}

/* The caller frees the result. */
static uint64_t *make_fingerprints(const struct hm_route *route)
{
    uint64_t *fingerprints = hm_resize(nullptr, route->endpoint_count, sizeof *fingerprints);
    for (uint32_t i = 0; i < route->endpoint_count; i++) {
        const struct hm_table_endpoint endpoint = read_endpoint(route, i);
        fingerprints[i] = hm_endpoint_cookie(&endpoint) >> 32 << 32 | hash_host(&endpoint.host);
    }
    return fingerprints;
}

void hm_route_splicer_fini(struct hm_route_splicer *splicer)
{
    hm_free(splicer->fingerprints);
    *splicer = (struct hm_route_splicer){};
}

void hm_route_splicer_reset(struct hm_route_splicer *splicer, struct hm_bytes route)
{
    hm_route_splicer_fini(splicer);
    splicer->checksum = get_words(route.data)[ROUTE_CHECKSUM];
}

/* ---- the endpoints ---- */

/* A route whose endpoints are copied in ascending order. */
struct source {
    const struct hm_route *route;
    const uint64_t *fingerprints;
    uint32_t *numbers; /* the new number of each endpoint */
    uint32_t next;     /* the first endpoint that was neither copied nor skipped */
};

struct spliced_route {
    struct hm_buf *out;
    uint64_t *fingerprints;
    uint32_t count;
    uint32_t counts[HM_TABLE_STATES];
    uint32_t weights[HM_TABLE_STATES];
    uint32_t weight_max;
};

/* Returns the offset of an endpoint's text; for the number of endpoints, the end of all texts. */
static uint32_t find_text(const struct hm_route *route, uint32_t number)
{
    if (number < route->endpoint_count) {
        return get_endpoint_words(route, number)[ENDPOINT_HOST];
    }
    const struct hm_table_endpoint last = read_endpoint(route, number - 1);
    if (last.sites.size) {
        return (uint32_t)(last.sites.data + last.sites.size - route->data);
    }
    return get_endpoint_words(route, number - 1)[ENDPOINT_HOST] + last.host.size +
           (last.is_located ? (uint32_t)sizeof last.location : 0);
}

static void copy_endpoints(struct spliced_route *to, struct source *from, uint32_t end)
{
    const uint32_t first = from->next;
    const uint32_t count = end - first;
    if (count == 0) {
        return;
    }
    const uint32_t text_at = find_text(from->route, first);
    const uint32_t shift = (uint32_t)to->out->size - text_at;
    hm_buf_append(to->out, from->route->data + text_at, find_text(from->route, end) - text_at);
    uint32_t *words =
        (uint32_t *)(void *)to->out->data + ROUTE_WORDS + (size_t)to->count * ENDPOINT_WORDS;
    memcpy(words, get_endpoint_words(from->route, first), (size_t)count * ENDPOINT_WORDS * WORD);
    memcpy(to->fingerprints + to->count, from->fingerprints + first, count * sizeof(uint64_t));
    uint32_t *numbers = from->numbers;
    uint32_t number = to->count;
    uint32_t weight_max = to->weight_max;
    uint32_t at = first;
    uint32_t state_end = 0;
    for (unsigned state = 0; state < HM_TABLE_STATES; state++) {
        state_end += from->route->counts[state];
        const uint32_t run_start = at;
        const uint32_t run_end = hm_min(end, state_end);
        uint32_t weights = 0;
        for (; at < run_end; at++, words += ENDPOINT_WORDS) {
            const uint32_t weight = words[ENDPOINT_WEIGHT] & HM_TABLE_WEIGHT_MAX;
            words[ENDPOINT_HOST] += shift;
            weights += weight;
            weight_max = hm_max(weight_max, weight);
            numbers[at] = number++;
        }
        to->counts[state] += at - run_start;
        to->weights[state] += weights;
    }
    to->count = number;
    to->weight_max = weight_max;
    from->next = end;
}

/* Returns the number of the first endpoint of `old` that does not sort before `endpoint`. */
static uint32_t find_place(const struct hm_route *old, const struct hm_table_endpoint *endpoint)
{
    uint32_t first = 0;
    for (unsigned state = 0; state < endpoint->state; state++) {
        first += old->counts[state];
    }
    return first + (uint32_t)HM_SEARCH(old->counts[endpoint->state], at, ({
                                           const struct hm_addr addr =
                                               hm_route_address(old, first + (uint32_t)at);
                                           hm_route_compare_addrs(&addr, &endpoint->addr) < 0;
                                       }));
}

/* The endpoints that a splice removes, in ascending order. */
struct removals {
    uint32_t *numbers;
    size_t count;
    size_t next;
};

static struct removals find_removals(const struct source *old, const struct hm_changed_hosts *hosts)
{
    struct removals removals = {};
    bool filter[4096] = {};
    HM_EACH(hosts->names, hosts->count, host) {
        filter[hash_host(host) % HM_COUNT(filter)] = true;
    }
    for (uint32_t i = 0; i < old->route->endpoint_count; i++) {
        if (!filter[old->fingerprints[i] % HM_COUNT(filter)]) {
            continue;
        }
        const struct hm_table_endpoint endpoint = read_endpoint(old->route, i);
        if (hm_changed_hosts_have(hosts, hm_name_bytes(&endpoint.host))) {
            HM_APPEND(removals.numbers, removals.count) = i;
        }
    }
    return removals;
}

/* Copies the endpoints of `old` before `end`, except the removed endpoints. */
static void copy_remaining(struct spliced_route *to, struct source *old, struct removals *removals,
                           uint32_t end)
{
    while (removals->next < removals->count && removals->numbers[removals->next] < end) {
        copy_endpoints(to, old, removals->numbers[removals->next++]);
        old->numbers[old->next++] = HM_ENDPOINT_REMOVED;
    }
    copy_endpoints(to, old, end);
}

/* Writes everything except the index and the header. */
static void merge_endpoints(struct spliced_route *to, struct source *old, struct source *part,
                            const struct hm_changed_hosts *hosts)
{
    struct removals removals = find_removals(old, hosts);
    const size_t count = old->route->endpoint_count - removals.count + part->route->endpoint_count;
    const uint8_t *name = hm_route_name(part->route).data;
    to->fingerprints = hm_resize(nullptr, count, sizeof *to->fingerprints);
    hm_buf_clear(to->out);
    (void)hm_buf_extend(to->out, (ROUTE_WORDS + count * ENDPOINT_WORDS) * WORD);
    hm_buf_append(to->out, name, (size_t)(part->route->data + find_text(part->route, 0) - name));
    for (uint32_t i = 0; i < part->route->endpoint_count; i++) {
        const struct hm_table_endpoint endpoint = read_endpoint(part->route, i);
        copy_remaining(to, old, &removals, find_place(old->route, &endpoint));
        copy_endpoints(to, part, i + 1);
    }
    copy_remaining(to, old, &removals, old->route->endpoint_count);
    while (to->out->size % WORD) {
        hm_put_u8(to->out, 0);
    }
    hm_free(removals.numbers);
}

/* ---- the route ---- */

static bool takes_other_address(const struct hm_route *old, const struct hm_route *part,
                                const struct hm_changed_hosts *hosts)
{
    for (uint32_t i = 0; i < part->endpoint_count; i++) {
        const struct hm_addr addr = hm_route_address(part, i);
        struct hm_table_endpoint found;
        if (hm_route_find(old, &addr, &found) &&
            !hm_changed_hosts_have(hosts, hm_name_bytes(&found.host))) {
            return true;
        }
    }
    return false;
}

static bool can_splice(const struct hm_route_splicer *splicer, const struct hm_route *old,
                       const struct hm_route *part, struct hm_index_merge *merge)
{
    if (old->endpoint_count == 0 || part->endpoint_count == 0 ||
        get_words(old->data)[ROUTE_CHECKSUM] != splicer->checksum) {
        return false;
    }
    if (old->endpoint_count + part->endpoint_count > HM_TABLE_WEIGHT_MAX) {
        return false; /* the greatest weight then depends on the number of endpoints */
    }
    return hm_route_open_index(old, &merge->old) && hm_route_open_index(part, &merge->part) &&
           hm_endpoint_index_required(&merge->old) == hm_endpoint_index_required(&merge->part) &&
           hm_bytes_equal(hm_route_rules(old), hm_route_rules(part));
}

static void put_header(const struct spliced_route *route, const struct hm_route *part,
                       uint32_t index_offset)
{
    uint8_t *data = route->out->data;
    uint32_t *words = (uint32_t *)(void *)data;
    const size_t name_at = (ROUTE_WORDS + (size_t)route->count * ENDPOINT_WORDS) * WORD;
    memcpy(data + name_at + part->name_size, &index_offset, sizeof index_offset);
    memcpy(words + ROUTE_COUNTS, route->counts, sizeof route->counts);
    memcpy(words + ROUTE_WEIGHTS, route->weights, sizeof route->weights);
    words[ROUTE_KIND] = get_words(part->data)[ROUTE_KIND];
    words[ROUTE_SIZE] = (uint32_t)route->out->size;
    words[ROUTE_CHECKSUM] = hm_crc32c(0, (struct hm_bytes){data + WORD, route->out->size - WORD});
}

bool hm_route_splice(struct hm_route_splicer *splicer, const struct hm_route *old,
                     const struct hm_route *part, const struct hm_changed_hosts *hosts,
                     struct hm_buf *out)
{
    struct hm_index_merge merge;
    if (!can_splice(splicer, old, part, &merge) || takes_other_address(old, part, hosts)) {
        return false;
    }
    if (!splicer->fingerprints) {
        splicer->fingerprints = make_fingerprints(old);
    }
    HM_AUTO_FREE uint64_t *part_fingerprints = make_fingerprints(part);
    HM_AUTO_FREE uint32_t *numbers =
        hm_resize(nullptr, (size_t)old->endpoint_count + part->endpoint_count, sizeof *numbers);
    struct source old_source = {old, splicer->fingerprints, numbers};
    struct source part_source = {part, part_fingerprints, numbers + old->endpoint_count};
    struct spliced_route route = {.out = out};
    merge_endpoints(&route, &old_source, &part_source, hosts);
    const uint32_t index_offset = (uint32_t)out->size;
    merge.old_numbers = old_source.numbers;
    merge.part_numbers = part_source.numbers;
    merge.count = route.count;
    merge.cookies = route.fingerprints;
    merge.weight_max = route.weight_max;
    hm_endpoint_index_merge(out, &merge);
    put_header(&route, part, index_offset);
    hm_route_splicer_reset(splicer, hm_buf_view(out));
    splicer->fingerprints = route.fingerprints;
    return true;
}
