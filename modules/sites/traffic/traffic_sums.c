#include "modules/sites/traffic/traffic_sums.h"

/* More than one reply can have, so that one compromised nginx cannot displace all other rows. */
#define SUMS_MAX         (2 * HM_TRAFFIC_REPLY_ROWS_MAX)
#define ELEVATED_PERCENT 2u
/* With fewer errors, nothing is failing, whatever the ratio. */
#define FAILING_ERRORS_MIN   10u
#define REQUEST_ATTEMPTS_MAX 3u

static uint64_t hash_key(const struct hm_traffic_sums *sums, const struct hm_traffic_row *key)
{
    uint64_t hash = hm_hash(sums->seed, hm_name_bytes(&key->service));
    if (key->addr.family) {
        return hm_hash(hash ^ key->addr.port,
                       (struct hm_bytes){key->addr.ip, hm_addr_ip_bytes(&key->addr)});
    }
    return key->tag.size ? hm_hash(hash, hm_name_bytes(&key->tag)) : hash;
}

static bool has_same_key(const struct hm_traffic_row *a, const struct hm_traffic_row *b)
{
    return hm_name_equal(&a->service, &b->service) && hm_name_equal(&a->tag, &b->tag) &&
           hm_addr_equal(&a->addr, &b->addr);
}

struct hm_traffic_sum *hm_traffic_sums_find(const struct hm_traffic_sums *sums,
                                            const struct hm_traffic_row *key)
{
    uint32_t found = HM_INDEX_FIND(&sums->index, hash_key(sums, key), at,
                                   has_same_key(&sums->items[at].row, key));
    return found == HM_INDEX_END ? NULL : &sums->items[found];
}

static enum hm_error_level classify_errors(const struct hm_traffic_counts *counts)
{
    double percent = counts->errors ? 100 * (double)counts->errors / (double)counts->requests : 0;
    if (counts->errors >= FAILING_ERRORS_MIN && hm_traffic_has_high_error_ratio(counts)) {
        return HM_ERRORS_FAILING;
    }
    return percent >= ELEVATED_PERCENT ? HM_ERRORS_ELEVATED : HM_ERRORS_LOW;
}

/* Returns true if the counts are failing even without `ignored` of their errors. */
static bool is_failing_without(struct hm_traffic_counts counts, uint64_t ignored)
{
    ignored = hm_min(ignored, counts.errors);
    counts.requests -= ignored;
    counts.errors -= ignored;
    return classify_errors(&counts) == HM_ERRORS_FAILING;
}

static void raise_level(struct hm_traffic_sum *sum, enum hm_error_level level)
{
    if (level > sum->level) {
        sum->level = level;
    }
}

static void add_row(struct hm_traffic_sums *sums, const struct hm_traffic_row *row,
                    uint32_t window_ms)
{
    struct hm_traffic_sum *sum = hm_traffic_sums_find(sums, row);
    if (!sum && sums->count == SUMS_MAX) {
        sums->is_truncated = true;
        return;
    }
    if (!sum) {
        hm_index_add(&sums->index, hash_key(sums, row), (uint32_t)sums->count);
        sum = &HM_APPEND(sums->items, sums->count);
        *sum = (struct hm_traffic_sum){
            .row = {.service = row->service, .tag = row->tag, .addr = row->addr}};
    }
    hm_traffic_counts_add(&sum->row.counts, &row->counts);
    sum->rate += 1000 * (double)row->counts.requests / hm_max(window_ms, HM_TRAFFIC_WINDOW_MS_MIN);
    sum->has_high_error_ratio |= hm_traffic_has_high_error_ratio(&row->counts);
    /* The requests of other nginx nodes, which may be forged, must not hide these errors. */
    if (row->counts.errors >= FAILING_ERRORS_MIN) {
        raise_level(sum, classify_errors(&row->counts));
        sum->alerts |= is_failing_without(row->counts, row->counts.unserved);
    }
}

static bool has_valid_rows(struct hm_reader in)
{
    struct hm_traffic_row row;
    for (size_t i = 0; i < HM_TRAFFIC_REPLY_ROWS_MAX && hm_reader_left(&in); i++) {
        hm_traffic_row_read(&in, &row);
    }
    return hm_wire_is_read(&in);
}

bool hm_traffic_sums_merge(struct hm_traffic_sums *sums, struct hm_bytes reply, uint32_t *window_ms)
{
    struct hm_reader in = hm_reader_of(reply);
    struct hm_traffic_header header;
    hm_traffic_header_read(&in, &header);
    if (!has_valid_rows(in)) {
        return false;
    }
    while (hm_reader_left(&in)) {
        struct hm_traffic_row row;
        hm_traffic_row_read(&in, &row);
        add_row(sums, &row, header.window_ms);
    }
    sums->is_truncated |= header.is_truncated;
    *window_ms = header.window_ms;
    return true;
}

/* A version counts attempts, and does not know which of them belong to the `unserved` requests of
 * its service. */
static bool is_version_alerting(const struct hm_traffic_sum *version, uint64_t unserved)
{
    if (unserved == 0) {
        return version->alerts;
    }
    uint64_t attempts = REQUEST_ATTEMPTS_MAX * hm_min(unserved, UINT64_MAX / REQUEST_ATTEMPTS_MAX);
    return is_failing_without(version->row.counts, attempts);
}

void hm_traffic_sums_finish(struct hm_traffic_sums *sums)
{
    HM_EACH(sums->items, sums->count, sum) {
        raise_level(sum, classify_errors(&sum->row.counts));
        sum->alerts |= is_failing_without(sum->row.counts, sum->row.counts.unserved);
        if (sum->row.tag.size == 0 && hm_addr_is_none(&sum->row.addr)) {
            continue;
        }
        struct hm_traffic_sum *service =
            hm_traffic_sums_find(sums, &(struct hm_traffic_row){.service = sum->row.service});
        if (service && sum->row.tag.size) {
            raise_level(service, sum->level);
            service->has_alerting_version |= is_version_alerting(sum, service->row.counts.unserved);
        } else if (service && sum->has_high_error_ratio) {
            service->instances_with_errors++;
        }
    }
}

void hm_traffic_sums_fini(struct hm_traffic_sums *sums)
{
    hm_free(sums->items);
    hm_index_fini(&sums->index);
    *sums = (struct hm_traffic_sums){0};
}
