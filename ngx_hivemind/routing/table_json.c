#include "ngx_hivemind/routing/table_json.h"

#include "core/sites/site_structs.h"

#include <inttypes.h>

static void put_endpoint(struct hm_buf *out, const struct hm_table_endpoint *endpoint)
{
    hm_buf_printf(out, "{\"address\":\"%s\",\"host\":", HM_ADDR_TEXT(&endpoint->addr));
    hm_utf8_put_json(out, endpoint->host.text, endpoint->host.size);
    hm_buf_printf(out, ",\"weight\":%" PRIu32 ",\"state\":\"%s\"", endpoint->weight,
                  hm_table_state_name(endpoint->state));
    if (endpoint->is_backup) {
        hm_buf_append_text(out, ",\"backup\":true");
    }
}

static bool put_service(struct hm_buf *out, const struct hm_route *route)
{
    for (unsigned state = 0; state < HM_TABLE_STATES; state++) {
        hm_buf_printf(out, ",\"%s\":%" PRIu32, hm_table_state_name((enum hm_table_state)state),
                      route->counts[state]);
    }
    hm_buf_append_text(out, ",\"endpoints\":[");
    for (uint32_t i = 0; i < route->endpoint_count; i++) {
        struct hm_table_endpoint endpoint;
        if (!hm_route_endpoint(route, i, &endpoint)) {
            return false;
        }
        hm_buf_append_text(out, i ? "," : "");
        put_endpoint(out, &endpoint);
        hm_buf_append_text(out, "}");
    }
    hm_buf_append_text(out, "]");
    return true;
}

static bool put_route(struct hm_buf *out, const struct hm_route *route, bool first)
{
    struct hm_bytes name = hm_route_name(route);
    bool is_complete = true;
    hm_buf_append_text(out, first ? "{\"name\":" : ",{\"name\":");
    hm_utf8_put_json(out, name.data, name.size);
    if (route->kind == HM_ROUTE_SERVICE) {
        is_complete = put_service(out, route);
    } else {
        const struct hm_name owner = hm_route_service(route);
        const struct hm_name service = hm_site_shown_service(&owner);
        hm_buf_append_text(out, ",\"service\":");
        hm_utf8_put_json(out, service.text, service.size);
    }
    hm_buf_append_text(out, "}");
    return is_complete;
}

/* Copies the next route of a kind, or leaves `copy` empty at the end. Returns false if the table
 * cannot be read. */
static bool copy_next_route(const struct hm_table *table, enum hm_route_kind kind, uint64_t *cursor,
                            struct hm_buf *copy)
{
    struct hm_table_reader reading;
    for (int i = 0; i < HM_TABLE_ATTEMPTS && hm_table_begin(table, &reading); i++) {
        struct hm_route route;
        uint64_t next = *cursor;
        hm_buf_clear(copy);
        while (copy->size == 0 && hm_table_next(&reading, &next, &route)) {
            bool is_listed =
                route.kind == kind && (kind != HM_ROUTE_SERVICE || route.endpoint_count);
            hm_buf_append(copy, route.data, is_listed ? route.size : 0);
        }
        if (hm_table_end(&reading)) {
            *cursor = next;
            return true;
        }
    }
    return false;
}

/* Appends all routes of one kind. Each route is copied first, because a busy table changes faster
 * than a large route is formatted. */
static enum hm_status put_kind(struct hm_buf *out, const struct hm_table *table,
                               enum hm_route_kind kind)
{
    HM_LOCAL(hm_buf, copy);
    struct hm_route route;
    size_t start = out->size;
    for (uint64_t cursor = 0; copy_next_route(table, kind, &cursor, &copy);) {
        if (copy.size == 0) {
            return HM_OK;
        }
        if (!hm_route_open(&route, hm_buf_view(&copy)) ||
            !put_route(out, &route, out->size == start)) {
            break;
        }
    }
    return HM_BUSY;
}

enum hm_status hm_table_json(const struct hm_table *table, struct hm_buf *out, bool *is_complete)
{
    size_t size = out->size;
    struct hm_table_details details = hm_table_details(table);
    *is_complete = details.is_complete;
    hm_buf_printf(out,
                  "{\"generation\":%" PRIu64 ",\"complete\":%s,\"bytes\":%" PRIu64
                  ",\"bytes_max\":%zu,\"services\":[",
                  details.generation, details.is_complete ? "true" : "false", details.bytes,
                  table->map_bytes);
    enum hm_status status = put_kind(out, table, HM_ROUTE_SERVICE);
    if (status == HM_OK) {
        hm_buf_append_text(out, "],\"vhosts\":[");
        status = put_kind(out, table, HM_ROUTE_VHOST);
    }
    hm_buf_append_text(out, "]}\n");
    if (status != HM_OK) {
        out->size = size;
    }
    return status;
}

void hm_scores_json(const struct hm_score *scores, size_t count, struct hm_buf *out)
{
    static const char *const names[] = {"delay_ms", "response_ms", "distance_km", "errors"};
    for (size_t i = 0; i < count; i++) {
        hm_buf_append_text(out, i ? "," : "");
        put_endpoint(out, &scores[i].endpoint);
        for (size_t figure = 0; figure < HM_SCORE_INPUTS; figure++) {
            hm_buf_printf(out, ",\"%s\":%.4g", names[figure], scores[i].figures[figure]);
        }
        hm_buf_printf(out, ",\"requests\":%" PRIu32 ",\"score\":%.4g}", scores[i].busy,
                      scores[i].score);
    }
}
