/* Makes the JSON of metrics. */
#include "modules/lib/output/metrics_json.h"

#include "core/plugin_host/output/json.h"
#include "core/wire/metrics_text.h"

static json_t *number_json(uint64_t value, uint8_t decimals)
{
    double number = (double)value;
    for (uint8_t i = 0; i < decimals; i++) {
        number /= 10;
    }
    return decimals ? json_real(number) : hm_json_number(value);
}

json_t *hm_json_pairs(const struct hm_pair *pairs, uint32_t count)
{
    json_t *object = json_object();
    HM_EACH(pairs, count, pair) {
        HM_LOCAL(hm_buf, key);
        hm_buf_append(&key, pair->key.data, pair->key.size);
        json_object_set_new(object, hm_buf_text(&key), hm_json_text(pair->value));
    }
    return object;
}

/* Buckets of a histogram, not cumulative. */
static json_t *buckets_json(const struct hm_metric_family *family,
                            const struct hm_metric_value *value)
{
    json_t *buckets = json_array();
    HM_EACH(value->buckets, value->buckets_count, bucket) {
        json_t *bound = bucket->bound == UINT64_MAX ? json_null()
                                                    : number_json(bucket->bound, family->decimals);
        json_array_append_new(buckets, json_pack("{s:o, s:o}", "up_to", bound, "count",
                                                 hm_json_number(bucket->count)));
    }
    return buckets;
}

static json_t *type_json(const void *, const void *field)
{
    return json_string(hm_metric_type_name(*(const uint8_t *)field));
}

static json_t *values_json(const void *row, const void *)
{
    const struct hm_metric_family *family = row;
    json_t *values = json_array();
    HM_EACH(family->values, family->values_count, value) {
        json_t *labels = hm_json_pairs(value->labels, value->labels_count);
        bool has_buckets = value->buckets_count;
        json_array_append_new(
            values, json_pack("{s:o, s:o, s:o*}", "labels", labels, has_buckets ? "sum" : "value",
                              number_json(value->value, family->decimals), "buckets",
                              has_buckets ? buckets_json(family, value) : NULL));
    }
    return values;
}

static const struct hm_column family_columns[] = {
    {NULL, "name", HM_AT(metric_family, name)},
    {NULL, "type", HM_AT(metric_family, type), .value = type_json, .value_type = "string"},
    {NULL, "help", HM_AT(metric_family, help)},
    {NULL, "values", .value = values_json, .value_type = "array"},
    {0}};
static const struct hm_rows families = {family_columns, sizeof(struct hm_metric_family), NULL};
const struct hm_column hm_metrics_columns[] = {
    {.key = HM_BARE_VALUE, HM_LIST_AT(metrics_reply, families, &families)}, {0}};
