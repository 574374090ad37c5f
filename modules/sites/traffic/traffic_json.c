#include "modules/sites/traffic/traffic_json.h"

#include "core/service/traffic_split.h"
#include "modules/sites/traffic/rollback.h"

#include <hivemind/records.h>

/* The most services, versions and instances in one reply, which must not exceed 1 MiB. */
#define ROWS_MAX 2000u

/* A service or an instance to list. */
struct entry {
    const struct hm_traffic_sum *sum;
    const char *name; /* the service, or the host of the instance; NULL: the instance is gone */
    struct hm_addr addr;
    uint32_t versions; /* bit N: the instance belongs to share N of the split */
};

struct listing {
    const struct hm_module_ctx *ctx;
    const struct hm_traffic_round *round;
    struct hm_split split; /* of the service that is being described */
    bool is_split_newer;   /* the nginx nodes have reported the versions of an earlier split */
    struct entry *entries;
    size_t count;
    bool *is_announced; /* for each sum: the catalog has that instance */
};

/* In place of a sum that no nginx has reported. Only their addresses differ. */
static const struct hm_traffic_sum no_traffic, unknown_traffic;

/* Returns true if at least one nginx has reported. */
static bool has_figures(const struct hm_traffic_round *round)
{
    return HM_FIND(round->sources, round->fanout.count, source, source->window_ms);
}

static const struct hm_traffic_sum *find_sum(const struct listing *listing,
                                             const struct hm_traffic_row *key)
{
    const struct hm_traffic_sum *sum = hm_traffic_sums_find(&listing->round->sums, key);
    if (sum) {
        return sum;
    }
    bool may_be_missing = !has_figures(listing->round) || listing->round->sums.is_truncated ||
                          (key->tag.size && listing->is_split_newer);
    return may_be_missing ? &unknown_traffic : &no_traffic;
}

static void load_split(struct listing *listing, const struct hm_name *service)
{
    const struct hm_module_record *record =
        hm_role_record(listing->ctx, HM_SCOPE_SPLITS, hm_name_bytes(service));
    (void)hm_split_read(record ? record->value : (struct hm_bytes){0}, &listing->split, NULL);
    listing->is_split_newer = record && record->index > listing->round->index;
}

/* ---- selecting and ordering ---- */

static double compute_error_ratio(const struct hm_traffic_counts *counts)
{
    return counts->requests ? (double)counts->errors / (double)counts->requests : 0;
}

/* Orders by level, presence of instances with errors, error ratio, total response time, number of
 * requests, and name. */
static int compare_entries(const void *left, const void *right)
{
    const struct entry *a = left, *b = right;
    const struct hm_traffic_counts *of_a = &a->sum->row.counts, *of_b = &b->sum->row.counts;
    double difference = compute_error_ratio(of_a) - compute_error_ratio(of_b);
    if (a->sum->level != b->sum->level) {
        return a->sum->level > b->sum->level ? -1 : 1;
    }
    if ((a->sum->instances_with_errors > 0) != (b->sum->instances_with_errors > 0)) {
        return a->sum->instances_with_errors ? -1 : 1;
    }
    if (difference != 0) {
        return difference > 0 ? -1 : 1;
    }
    if (of_a->first_byte_ms != of_b->first_byte_ms) {
        return of_a->first_byte_ms > of_b->first_byte_ms ? -1 : 1;
    }
    if (of_a->requests != of_b->requests) {
        return of_a->requests > of_b->requests ? -1 : 1;
    }
    return strcmp(a->name ? a->name : "", b->name ? b->name : "");
}

static void select_services(struct listing *listing, enum hm_error_level least)
{
    HM_EACH(listing->round->sums.items, listing->round->sums.count, sum) {
        if (sum->row.tag.size == 0 && hm_addr_is_none(&sum->row.addr) && sum->level >= least) {
            HM_APPEND(listing->entries, listing->count) =
                (struct entry){.sum = sum, .name = sum->row.service.text};
        }
    }
    HM_SORT(listing->entries, listing->count, compare_entries);
}

static void select_instance(void *context, const struct hm_module_instance *instance)
{
    struct listing *listing = context;
    const struct hm_label *tags = (const struct hm_label *)(const void *)instance->tags;
    const struct hm_traffic_row key = {.service = listing->round->service, .addr = *instance->addr};
    struct entry entry = {
        .sum = find_sum(listing, &key), .name = instance->host->text, .addr = key.addr};
    for (uint32_t i = 0; i < listing->split.count; i++) {
        if (hm_split_share_includes(&listing->split.shares[i], tags, instance->tag_count)) {
            entry.versions |= 1u << i;
        }
    }
    if (entry.sum != &no_traffic && entry.sum != &unknown_traffic) {
        listing->is_announced[entry.sum - listing->round->sums.items] = true;
    }
    HM_APPEND(listing->entries, listing->count) = entry;
}

/* Selects the instances of the catalog, and the removed instances that had traffic. */
static void select_instances(struct listing *listing)
{
    const struct hm_traffic_sums *sums = &listing->round->sums;
    listing->is_announced = hm_alloc(sums->count, sizeof *listing->is_announced);
    hm_module_instances(listing->ctx, &listing->round->service, select_instance, listing);
    for (size_t i = 0; i < sums->count; i++) {
        const struct hm_traffic_sum *sum = &sums->items[i];
        if (!listing->is_announced[i] && !hm_addr_is_none(&sum->row.addr)) {
            HM_APPEND(listing->entries, listing->count) =
                (struct entry){.sum = sum, .addr = sum->row.addr};
        }
    }
    hm_free(listing->is_announced);
    HM_SORT(listing->entries, listing->count, compare_entries);
}

/* ---- figures ---- */

static json_t *make_count(const struct hm_traffic_sum *sum, uint64_t count)
{
    return sum != &unknown_traffic ? json_integer((json_int_t)count) : json_null();
}

static json_t *make_quotient(uint64_t total, uint64_t count)
{
    return count ? json_real((double)total / (double)count) : json_null();
}

/* Adds the figures of `sum` to `out`, and returns `out`. */
static json_t *add_figures(const struct hm_traffic_sum *sum, json_t *out)
{
    const struct hm_traffic_counts *counts = &sum->row.counts;
    json_object_set_new(out, "requests", make_count(sum, counts->requests));
    json_object_set_new(out, "errors", make_count(sum, counts->errors));
    json_object_set_new(out, "requests_per_second",
                        sum != &unknown_traffic ? json_real(sum->rate) : json_null());
    json_object_set_new(out, "error_ratio", make_quotient(counts->errors, counts->requests));
    json_object_set_new(out, "mean_response_ms",
                        make_quotient(counts->first_byte_ms, counts->requests - counts->unserved));
    json_object_set_new(out, "failing", json_boolean(sum->level == HM_ERRORS_FAILING));
    json_object_set_new(out, "high_error_ratio",
                        json_boolean(hm_traffic_has_high_error_ratio(counts)));
    return out;
}

/* Leaves the split of the service in `listing`. */
static json_t *describe_service(struct listing *listing, const struct hm_name *service)
{
    struct hm_traffic_row key = {.service = *service};
    const struct hm_traffic_sum *sum = find_sum(listing, &key);
    json_t *out = add_figures(sum, json_pack("{s:s}", "service", service->text));
    json_t *versions = json_array();
    load_split(listing, service);
    HM_EACH(listing->split.shares, listing->split.count, share) {
        key.tag = share->tag;
        json_t *version =
            json_pack("{s:s, s:i}", "tag", share->tag.text, "share", (int)share->percent);
        json_array_append_new(versions, add_figures(find_sum(listing, &key), version));
    }
    json_object_set_new(out, "unserved", make_count(sum, sum->row.counts.unserved));
    json_object_set_new(out, "instances_with_errors", make_count(sum, sum->instances_with_errors));
    json_object_set_new(out, "versions", versions);
    json_object_set_new(out, "rollback", hm_rollback_propose(versions));
    return out;
}

static json_t *describe_instance(const struct listing *listing, const struct entry *entry)
{
    json_t *tags = json_array();
    for (uint32_t i = 0; i < listing->split.count; i++) {
        if (entry->versions & 1u << i) {
            json_array_append_new(tags, json_string(listing->split.shares[i].tag.text));
        }
    }
    return add_figures(entry->sum, json_pack("{s:s, s:s?, s:o}", "addr", HM_ADDR_TEXT(&entry->addr),
                                             "host", entry->name, "versions", tags));
}

static void add_sources(const struct listing *listing, json_t *out)
{
    static const char *const states[] = {[HM_TRAFFIC_UNREACHABLE] = "unreachable",
                                         [HM_TRAFFIC_STARTING] = "starting",
                                         [HM_TRAFFIC_OK] = "ok"};
    const struct hm_traffic_round *round = listing->round;
    json_auto_t *failed = hm_nginx_list_failed(listing->ctx);
    json_t *nodes = json_array(), *name;
    bool is_complete = !round->sums.is_truncated;
    size_t i;
    for (i = 0; i < round->fanout.count; i++) {
        const struct hm_traffic_source *source = &round->sources[i];
        json_array_append_new(
            nodes, json_pack("{s:s, s:s, s:o}", "node", round->fanout.targets[i].name.text, "state",
                             states[source->state], "window_ms",
                             source->window_ms ? json_integer(source->window_ms) : json_null()));
        is_complete &= source->state == HM_TRAFFIC_OK;
    }
    json_array_foreach(failed, i, name) {
        /* A node that was removed after the round began is already listed. */
        if (!HM_FIND(round->fanout.targets, round->fanout.count, target,
                     hm_name_is(&target->name, json_string_value(name)))) {
            json_array_append_new(
                nodes, json_pack("{s:O, s:s, s:n}", "node", name, "state", "failed", "window_ms"));
            is_complete = false;
        }
    }
    json_object_set_new(out, "complete", json_boolean(is_complete));
    json_object_set_new(out, "overflow", json_boolean(round->sums.is_truncated));
    json_object_set_new(out, "nginx", nodes);
}

json_t *hm_traffic_describe_figures(const struct hm_module_ctx *ctx,
                                    const struct hm_traffic_round *round, uint32_t limit)
{
    struct listing listing = {.ctx = ctx, .round = round};
    bool lists_instances = round->service.size > 0;
    json_auto_t *out =
        lists_instances ? describe_service(&listing, &round->service) : json_object();
    if (lists_instances) {
        select_instances(&listing);
    } else {
        select_services(&listing, HM_ERRORS_LOW);
    }
    if (lists_instances && listing.count == 0 && round->sums.count == 0) {
        return NULL;
    }
    json_t *list = json_array();
    size_t listed = 0;
    for (size_t rows = 0; listed < listing.count && listed < limit && rows < ROWS_MAX; listed++) {
        const struct entry *entry = &listing.entries[listed];
        json_t *item = lists_instances ? describe_instance(&listing, entry)
                                       : describe_service(&listing, &entry->sum->row.service);
        rows += 1 + json_array_size(json_object_get(item, "versions"));
        json_array_append_new(list, item);
    }
    json_object_set_new(out, lists_instances ? "instances" : "services", list);
    json_object_set_new(out, "omitted", json_integer((json_int_t)(listing.count - listed)));
    add_sources(&listing, out);
    hm_free(listing.entries);
    return json_incref(out);
}

/* ---- errors ---- */

/* Leaves the split of the service in `listing`. */
static json_t *list_failing_versions(struct listing *listing, const struct hm_name *service)
{
    json_t *tags = json_array();
    load_split(listing, service);
    HM_EACH(listing->split.shares, listing->split.count, share) {
        const struct hm_traffic_row key = {.service = *service, .tag = share->tag};
        if (find_sum(listing, &key)->level == HM_ERRORS_FAILING) {
            json_array_append_new(tags, json_string(share->tag.text));
        }
    }
    return tags;
}

/* Versions count attempts. If one version has all the traffic, its errors differ from those of the
 * service only by the attempts that a retry has made up for, as during a restart. */
static bool is_alerting(const struct hm_traffic_sum *service, const struct hm_split *split)
{
    size_t active_versions = HM_SUM(split->shares, split->count, share, share->percent > 0);
    return service->alerts || (service->has_alerting_version && active_versions > 1);
}

/* Returns true if an nginx that may have reported errors earlier has no usable figures now. */
static bool lacks_source(const struct hm_traffic_round *round)
{
    return HM_FIND(round->sources, round->fanout.count, source,
                   source->state == HM_TRAFFIC_UNREACHABLE || source->state == HM_TRAFFIC_STARTING);
}

json_t *hm_traffic_describe_errors(const struct hm_module_ctx *ctx,
                                   const struct hm_traffic_round *round)
{
    struct listing listing = {.ctx = ctx, .round = round};
    json_t *failing = json_object(), *elevated = json_object(), *alerting = json_object();
    size_t listed = 0;
    select_services(&listing, HM_ERRORS_ELEVATED);
    for (size_t rows = 0; listed < listing.count && rows < ROWS_MAX; listed++) {
        const struct hm_traffic_sum *sum = listing.entries[listed].sum;
        json_t *tags = list_failing_versions(&listing, &sum->row.service);
        rows += 1 + json_array_size(tags);
        if (is_alerting(sum, &listing.split)) {
            json_object_set_new(alerting, sum->row.service.text, json_true());
        }
        json_object_set_new(sum->level == HM_ERRORS_FAILING ? failing : elevated,
                            sum->row.service.text, tags);
    }
    hm_free(listing.entries);
    bool is_conclusive = listed == listing.count && has_figures(round) && !lacks_source(round);
    return json_pack("{s:o, s:o, s:o, s:b}", "failing", failing, "alerting", alerting, "elevated",
                     elevated, "conclusive", is_conclusive);
}
