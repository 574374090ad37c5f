#include "core/wire/metrics_text.h"

#include "core/base/memory.h"

#include <string.h>

#define LABELS_MAX   8u
#define BYTES_MAX    (512u << 10)
#define FAMILIES_MAX 1024u
#define TEXT_MAX     1024u /* maximum size of a name, a help text or a label */
#define BUCKETS_MAX  64u
#define DECIMALS_MAX 18u

/* ---- collecting ---- */

static struct hm_bytes copy_text(struct hm_metrics *metrics, const char *text)
{
    return hm_arena_copy(&metrics->arena,
                         (struct hm_bytes){(const uint8_t *)text, strnlen(text, TEXT_MAX)});
}

static bool is_called(const struct hm_metric_family *family, const char *name)
{
    return strnlen(name, TEXT_MAX) == family->name.size &&
           memcmp(name, family->name.data, family->name.size) == 0;
}

/* Finds the family of a metric, or adds it; NULL: there are too many. */
static struct hm_metric_family *family_of(struct hm_metrics *metrics,
                                          const struct hm_metric *metric)
{
    if (metrics->count && is_called(&metrics->families[metrics->last], metric->name)) {
        return &metrics->families[metrics->last];
    }
    for (size_t i = 0; i < metrics->count; i++) {
        if (is_called(&metrics->families[i], metric->name)) {
            metrics->last = i;
            return &metrics->families[i];
        }
    }
    if (metrics->count == FAMILIES_MAX) {
        return NULL;
    }
    metrics->last = metrics->count;
    HM_APPEND(metrics->families, metrics->count) =
        (struct hm_metric_family){.name = copy_text(metrics, metric->name),
                                  .help = copy_text(metrics, metric->help),
                                  .type = (uint8_t)metric->type,
                                  .decimals = metric->decimals};
    return &metrics->families[metrics->last];
}

/* Adds a value, or returns NULL if a limit is reached. Values without labels are few, and are
 * exempt from the size limit. */
static struct hm_metric_value *add_value(struct hm_metrics *metrics, const struct hm_metric *metric,
                                         const struct hm_metric_label *labels, size_t label_count)
{
    bool has_room = metrics->is_unlimited || metrics->bytes < BYTES_MAX;
    bool fits = label_count <= LABELS_MAX && (label_count == 0 || has_room);
    struct hm_metric_family *family = fits ? family_of(metrics, metric) : NULL;
    if (!family) {
        metrics->left_out++;
        return NULL;
    }
    struct hm_metric_value value = {.labels_count = (uint32_t)label_count};
    value.labels = hm_arena_alloc(&metrics->arena, label_count, sizeof *value.labels);
    for (size_t i = 0; i < label_count; i++) {
        value.labels[i] = (struct hm_pair){.key = copy_text(metrics, labels[i].name),
                                           .value = copy_text(metrics, labels[i].value)};
        metrics->bytes += value.labels[i].key.size + value.labels[i].value.size;
    }
    metrics->bytes += sizeof value.value;
    struct hm_metric_value *added = &HM_APPEND(family->values, family->values_count);
    *added = value;
    return added;
}

void hm_metrics_add(struct hm_metrics *metrics, const struct hm_metric *metric,
                    const struct hm_metric_label *labels, size_t label_count, uint64_t value)
{
    struct hm_metric_value *added = add_value(metrics, metric, labels, label_count);
    if (added) {
        added->value = value;
    }
}

void hm_metrics_add_histogram(struct hm_metrics *metrics, const struct hm_metric *metric,
                              const struct hm_metric_label *labels, size_t label_count,
                              const struct hm_metric_histogram *histogram)
{
    uint32_t bounds = histogram->bound_count;
    if (bounds >= BUCKETS_MAX) {
        metrics->left_out++;
        return;
    }
    struct hm_metric_value *added = add_value(metrics, metric, labels, label_count);
    if (!added) {
        return;
    }
    added->value = histogram->sum;
    added->buckets_count = bounds + 1;
    added->buckets = hm_arena_alloc(&metrics->arena, bounds + 1, sizeof *added->buckets);
    for (uint32_t i = 0; i <= bounds; i++) {
        added->buckets[i] = (struct hm_metric_bucket){
            .bound = i < bounds ? histogram->bounds[i] : UINT64_MAX, .count = histogram->counts[i]};
    }
    metrics->bytes += added->buckets_count * sizeof *added->buckets;
}

struct hm_message hm_metrics_reply(const struct hm_metrics *metrics)
{
    return HM_MSG(metrics_reply, .families = metrics->families,
                  .families_count = (uint32_t)metrics->count);
}

void hm_metrics_fini(struct hm_metrics *metrics)
{
    HM_FREE_ALL(metrics->families, metrics->count, family, hm_free(family->values));
    hm_arena_fini(&metrics->arena);
    *metrics = (struct hm_metrics){0};
}

/* ---- the text ---- */

/* Replaces characters that are invalid in Prometheus names. One invalid name would make
 * Prometheus drop all metrics of the node. */
static void put_name(struct hm_buf *out, struct hm_bytes name)
{
    uint8_t *room = hm_buf_extend(out, name.size);
    for (size_t i = 0; i < name.size; i++) {
        uint8_t c = name.data[i];
        bool is_letter = (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || c == '_';
        room[i] = is_letter || (i > 0 && c >= '0' && c <= '9') ? c : '_';
    }
}

static void put_escaped(struct hm_buf *out, struct hm_bytes text, bool quoted)
{
    size_t from = 0;
    for (size_t i = 0; i < text.size; i++) {
        uint8_t c = text.data[i];
        if (c == '\\' || c == '\n' || (quoted && c == '"')) {
            hm_buf_append(out, text.data + from, i - from);
            hm_put_u8(out, '\\');
            hm_put_u8(out, c == '\n' ? 'n' : c);
            from = i + 1;
        }
    }
    hm_buf_append(out, text.data + from, text.size - from);
}

static void put_number(struct hm_buf *out, uint64_t value, uint8_t decimals)
{
    uint64_t unit = 1;
    unsigned digits = hm_min(decimals, DECIMALS_MAX);
    for (unsigned i = 0; i < digits; i++) {
        unit *= 10;
    }
    hm_buf_printf(out, "%llu", (unsigned long long)(value / unit));
    if (value % unit) {
        hm_buf_printf(out, ".%0*llu", (int)digits, (unsigned long long)(value % unit));
        while (out->data[out->size - 1] == '0') {
            out->size--;
        }
    }
}

/* Appends a sample's name and labels. `bound` is a histogram bucket's upper bound, or NULL. */
static void begin_line(struct hm_buf *out, const struct hm_metric_family *family,
                       const char *suffix, const struct hm_metric_value *value,
                       const uint64_t *bound)
{
    put_name(out, family->name);
    hm_buf_append_text(out, suffix);
    for (uint32_t i = 0; i < value->labels_count; i++) {
        hm_buf_append_text(out, i ? "," : "{");
        put_name(out, value->labels[i].key);
        hm_buf_append_text(out, "=\"");
        put_escaped(out, value->labels[i].value, true);
        hm_buf_append_text(out, "\"");
    }
    if (bound) {
        hm_buf_append_text(out, value->labels_count ? ",le=\"" : "{le=\"");
        if (*bound == UINT64_MAX) {
            hm_buf_append_text(out, "+Inf");
        } else {
            put_number(out, *bound, family->decimals);
        }
        hm_buf_append_text(out, "\"");
    }
    hm_buf_append_text(out, value->labels_count || bound ? "} " : " ");
}

static void put_value(struct hm_buf *out, const struct hm_metric_family *family,
                      const struct hm_metric_value *value)
{
    if (family->type != HM_METRIC_HISTOGRAM) {
        begin_line(out, family, "", value, NULL);
        put_number(out, value->value, family->decimals);
        hm_buf_append_text(out, "\n");
        return;
    }
    uint64_t count = 0;
    for (uint32_t i = 0; i < value->buckets_count; i++) {
        count += value->buckets[i].count;
        begin_line(out, family, "_bucket", value, &value->buckets[i].bound);
        put_number(out, count, 0);
        hm_buf_append_text(out, "\n");
    }
    begin_line(out, family, "_sum", value, NULL);
    put_number(out, value->value, family->decimals);
    hm_buf_append_text(out, "\n");
    begin_line(out, family, "_count", value, NULL);
    put_number(out, count, 0);
    hm_buf_append_text(out, "\n");
}

const char *hm_metric_type_name(uint8_t type)
{
    static const char *const names[] = {
        [HM_METRIC_COUNTER] = "counter",
        [HM_METRIC_GAUGE] = "gauge",
        [HM_METRIC_HISTOGRAM] = "histogram",
    };
    return type < HM_COUNT(names) ? names[type] : "untyped";
}

void hm_metrics_text(const struct hm_metrics_reply *reply, struct hm_buf *out)
{
    HM_EACH(reply->families, reply->families_count, family) {
        hm_buf_append_text(out, "# HELP ");
        put_name(out, family->name);
        hm_buf_append_text(out, " ");
        put_escaped(out, family->help, false);
        hm_buf_append_text(out, "\n# TYPE ");
        put_name(out, family->name);
        hm_buf_printf(out, " %s\n", hm_metric_type_name(family->type));
        for (uint32_t v = 0; v < family->values_count; v++) {
            put_value(out, family, &family->values[v]);
        }
    }
}
