#include "ngx_hivemind/node/traffic_report.h"

#include "core/base/hash.h"
#include "core/service/traffic_split.h"

#include <hivemind/records.h>

/* Leaves room for the header and one more row. */
#define ROWS_BYTES_MAX (HM_MODULE_REQUEST_BYTES_MAX - 1024)
/* Limits the report on all services, so that an outage does not multiply its size. */
#define INSTANCES_WITH_ERRORS_MAX 256u

struct report {
    const struct hm_module_ctx *ctx;
    const struct hm_route_builder *builder;
    struct hm_endpoint_counts *counts;
    struct hm_name service; /* empty: all services */
    uint32_t sample;
    struct hm_traffic_row *rows;
    size_t row_count;
    /* For each endpoint slot: whether a version includes it. Several hosts can announce one
     * address. */
    bool is_counted[HM_COUNTER_SLOTS_MAX];
};

struct version_sums {
    struct report *report;
    uint64_t service_hash;
    struct hm_split split;
    struct hm_traffic_counts counts[HM_SPLIT_TAGS_MAX];
};

static void add_to_versions(void *context, const struct hm_module_instance *instance)
{
    struct version_sums *sums = context;
    struct report *report = sums->report;
    struct hm_counter_table *table = &report->counts->endpoints;
    const struct hm_counter_slot *slot =
        hm_counter_table_find(table, hm_endpoint_counts_key(sums->service_hash, instance->addr));
    if (!slot) {
        return;
    }
    uint32_t number = (uint32_t)(slot - table->slots);
    struct hm_counter_reading reading;
    if (report->is_counted[number] ||
        !hm_counter_table_read(table, number, report->sample, &reading)) {
        return;
    }
    const struct hm_label *tags = (const struct hm_label *)(const void *)instance->tags;
    for (uint32_t i = 0; i < sums->split.count; i++) {
        if (hm_split_share_includes(&sums->split.shares[i], tags, instance->tag_count)) {
            hm_traffic_counts_add(&sums->counts[i], &reading.counts);
            report->is_counted[number] = true;
        }
    }
}

static void add_version_rows(struct report *report, const struct hm_name *service)
{
    const struct hm_module_record *record =
        hm_role_record(report->ctx, HM_SCOPE_SPLITS, hm_name_bytes(service));
    if (!record) {
        return;
    }
    struct version_sums sums = {.report = report, .service_hash = hm_hash_name_nocase(service)};
    (void)hm_split_read(record->value, &sums.split, NULL);
    hm_module_instances(report->ctx, service, add_to_versions, &sums);
    for (uint32_t i = 0; i < sums.split.count; i++) {
        if (sums.counts[i].requests) {
            HM_APPEND(report->rows, report->row_count) = (struct hm_traffic_row){
                .service = *service, .tag = sums.split.shares[i].tag, .counts = sums.counts[i]};
        }
    }
}

/* The report on all services includes only the instances that have a high error ratio. Retries can
 * hide their errors from the figures of the service. */
static void add_table_rows(struct report *report, const struct hm_counter_table *table)
{
    bool needs_errors = report->service.size == 0 && table == &report->counts->endpoints;
    size_t rows_max = needs_errors ? report->row_count + INSTANCES_WITH_ERRORS_MAX : SIZE_MAX;
    for (uint32_t i = 0; i < hm_counter_table_size(table) && report->row_count < rows_max; i++) {
        struct hm_counter_reading reading;
        if (!hm_counter_table_read(table, i, report->sample, &reading) ||
            reading.counts.requests == 0 ||
            (needs_errors && !hm_traffic_has_high_error_ratio(&reading.counts))) {
            continue;
        }
        struct hm_name service = hm_name_lower(&reading.service);
        bool is_wanted = report->service.size == 0 || hm_name_equal(&service, &report->service);
        if (!is_wanted || !hm_name_is_service(&service)) {
            continue;
        }
        /* The workers do not know the instances that nginx ignores. The cluster does, and reports
         * no outage that would explain these errors. */
        if (reading.counts.unserved &&
            hm_route_builder_refuses_working(report->builder, &service)) {
            reading.counts.unserved = 0;
        }
        HM_APPEND(report->rows, report->row_count) = (struct hm_traffic_row){
            .service = service, .addr = reading.addr, .counts = reading.counts};
        if (table == &report->counts->services) {
            add_version_rows(report, &service);
        }
    }
}

/* Appends the rows that have errors, or the other rows, while they fit. Adds them to `written`. */
static void write_rows(const struct report *report, bool with_errors, size_t *written,
                       struct hm_buf *out)
{
    HM_EACH(report->rows, report->row_count, row) {
        bool fits = out->size < ROWS_BYTES_MAX && *written < HM_TRAFFIC_REPLY_ROWS_MAX;
        if (fits && (row->counts.errors > 0) == with_errors) {
            hm_traffic_row_write(out, row);
            ++*written;
        }
    }
}

static bool has_overflowed(const struct hm_endpoint_counts *counts, hm_ms since)
{
    return counts->services.overflowed_at > since || counts->endpoints.overflowed_at > since;
}

void hm_traffic_report_reply(struct hm_module_ctx *ctx, const struct hm_role_request *request,
                             const struct hm_route_builder *builder,
                             struct hm_endpoint_counts *counts, hm_ms now)
{
    struct report report = {.ctx = ctx, .builder = builder, .counts = counts};
    if (!hm_name_set(&report.service, (const char *)request->body.data, request->body.size)) {
        hm_module_reply(ctx, request->token, &(struct hm_reply){.status = HM_BAD_ARGUMENT});
        return;
    }
    uint32_t window_ms = counts ? hm_endpoint_counts_find_window(counts, now, &report.sample) : 0;
    if (window_ms == 0) {
        hm_module_reply(ctx, request->token, &(struct hm_reply){.status = HM_NOT_READY});
        return;
    }
    add_table_rows(&report, &counts->services);
    add_table_rows(&report, &counts->endpoints);
    HM_LOCAL(hm_buf, rows);
    HM_LOCAL(hm_buf, body);
    size_t written = 0;
    write_rows(&report, true, &written, &rows);
    write_rows(&report, false, &written, &rows);
    bool is_truncated = written < report.row_count || has_overflowed(counts, now - window_ms);
    hm_traffic_header_write(&body, (struct hm_traffic_header){window_ms, is_truncated});
    hm_buf_append(&body, rows.data, rows.size);
    hm_module_reply(ctx, request->token, &(struct hm_reply){.body = hm_buf_view(&body)});
    hm_free(report.rows);
}
