#include "modules/roles/host/health_checks/grpc_health.h"

#include "core/base/percent_encoding.h"

#include <ctype.h>
#include <string.h>

/* A message is preceded by a compression flag and by its size in four big-endian bytes. */
#define PREFIX_BYTES     5u
#define QUOTED_BYTES_MAX 80u

/* The wire types of Protocol Buffers. A field begins with its number, shifted by three bits, and
 * its wire type. The request and the response each have one field, with the number 1. */
enum wire_type { WIRE_VARINT = 0, WIRE_64_BITS = 1, WIRE_SIZED = 2, WIRE_32_BITS = 5 };
#define FIRST_FIELD(type) (1u << 3 | (type))

enum { STATUS_NOT_FOUND = 5, STATUS_UNIMPLEMENTED = 12 };
static const char *const status_names[] = {
    "OK",
    "CANCELLED",
    "UNKNOWN",
    "INVALID_ARGUMENT",
    "DEADLINE_EXCEEDED",
    "NOT_FOUND",
    "ALREADY_EXISTS",
    "PERMISSION_DENIED",
    "RESOURCE_EXHAUSTED",
    "FAILED_PRECONDITION",
    "ABORTED",
    "OUT_OF_RANGE",
    "UNIMPLEMENTED",
    "INTERNAL",
    "UNAVAILABLE",
    "DATA_LOSS",
    "UNAUTHENTICATED",
};

enum { HEALTH_SERVING = 1 };
static const char *const health_names[] = {"UNKNOWN", "SERVING", "NOT_SERVING", "SERVICE_UNKNOWN"};

void hm_grpc_response_fini(struct hm_grpc_response *response)
{
    hm_buf_fini(&response->http_status);
    hm_buf_fini(&response->grpc_status);
    hm_buf_fini(&response->grpc_message);
    hm_buf_fini(&response->body);
}

/* ---- the request ---- */

void hm_grpc_health_write_request(const char *service, struct hm_buf *out)
{
    HM_LOCAL(hm_buf, message);
    if (*service) {
        hm_put_u8(&message, FIRST_FIELD(WIRE_SIZED));
        for (size_t rest = strlen(service); rest > 0; rest >>= 7) {
            hm_put_u8(&message, (uint8_t)(rest > 0x7f ? rest | 0x80 : rest));
        }
        hm_buf_append_text(&message, service);
    }
    hm_put_u8(out, 0);
    for (int shift = 24; shift >= 0; shift -= 8) {
        hm_put_u8(out, (uint8_t)(message.size >> shift));
    }
    hm_buf_append(out, message.data, message.size);
}

/* ---- the response ---- */

/* Unlike the core's codec, Protocol Buffers also accept encodings that are longer than needed. */
static uint64_t read_varint(struct hm_reader *in)
{
    uint64_t value = 0;
    for (unsigned shift = 0; shift < 64; shift += 7) {
        uint8_t byte = hm_get_u8(in);
        value |= (uint64_t)(byte & 0x7f) << shift;
        if (byte < 0x80) {
            return value;
        }
    }
    in->bad = true;
    return 0;
}

static void skip_field(struct hm_reader *in, uint64_t wire_type)
{
    switch (wire_type) {
    case WIRE_VARINT:
        (void)read_varint(in);
        break;
    case WIRE_64_BITS:
        (void)hm_get_bytes(in, 8);
        break;
    case WIRE_SIZED: {
        uint64_t size = read_varint(in);
        (void)hm_get_bytes(in, (size_t)hm_min(size, UINT32_MAX));
        break;
    }
    case WIRE_32_BITS:
        (void)hm_get_bytes(in, 4);
        break;
    default:
        in->bad = true;
    }
}

/* Reads the status from a body with exactly one uncompressed HealthCheckResponse. */
static bool read_health(struct hm_bytes body, uint64_t *health)
{
    struct hm_reader in = hm_reader_of(body);
    bool is_compressed = hm_get_u8(&in) != 0;
    size_t size = 0;
    for (unsigned i = 1; i < PREFIX_BYTES; i++) {
        size = size << 8 | hm_get_u8(&in);
    }
    if (is_compressed || size != hm_reader_left(&in)) {
        return false;
    }
    *health = 0;
    while (!in.bad && hm_reader_left(&in) > 0) {
        uint64_t field = read_varint(&in);
        if (field == FIRST_FIELD(WIRE_VARINT)) {
            *health = read_varint(&in);
        } else {
            skip_field(&in, field & 7);
        }
    }
    return !in.bad;
}

/* Appends the start of a percent-encoded text from the server. The reason appears in quoted log
 * fields and on terminals, so unsafe characters are replaced. */
static void append_server_text(struct hm_buf *why, const struct hm_buf *text)
{
    size_t end = why->size + QUOTED_BYTES_MAX;
    for (size_t at = 0; at < text->size && why->size < end; at++) {
        uint8_t byte = text->data[at];
        int decoded = hm_percent_decode(text->data + at, text->size - at);
        if (decoded >= 0) {
            byte = (uint8_t)decoded;
            at += 2;
        }
        bool is_safe = byte >= ' ' && byte <= '~' && byte != '"' && byte != '\\';
        hm_put_u8(why, is_safe ? byte : '?');
    }
}

/* Returns the code in a grpc-status field, or -1 if the code is not defined. */
static int parse_status(const struct hm_buf *field)
{
    int code = 0;
    HM_EACH(field->data, field->size, digit) {
        code = code * 10 + (*digit - '0');
        if (!isdigit(*digit) || code >= (int)HM_COUNT(status_names)) {
            return -1;
        }
    }
    return code;
}

static void explain_status(const struct hm_grpc_response *response, int code, struct hm_buf *why)
{
    hm_buf_printf(why, "gRPC status %s", code < 0 ? "is invalid" : status_names[code]);
    if (code == STATUS_UNIMPLEMENTED) {
        hm_buf_append_text(why, ": the server does not implement grpc.health.v1.Health");
    } else if (code == STATUS_NOT_FOUND) {
        hm_buf_append_text(why, ": the health service has no status for this service name");
    } else if (response->grpc_message.size) {
        hm_buf_append_text(why, ": ");
        append_server_text(why, &response->grpc_message);
    }
}

bool hm_grpc_health_is_serving(const struct hm_grpc_response *response, struct hm_buf *why)
{
    int code = parse_status(&response->grpc_status);
    uint64_t health;
    if (code != 0) {
        explain_status(response, code, why);
    } else if (!response->grpc_status.size ||
               !hm_text_is(hm_buf_view(&response->http_status), "200")) {
        hm_buf_append_text(why, "the response is not gRPC: HTTP status ");
        append_server_text(why, &response->http_status);
    } else if (!read_health(hm_buf_view(&response->body), &health)) {
        hm_buf_append_text(why, "the response is not a valid gRPC health message");
    } else if (health != HEALTH_SERVING) {
        hm_buf_printf(why, "gRPC health status %s",
                      health_names[health < HM_COUNT(health_names) ? health : 0]);
    } else {
        return true;
    }
    return false;
}
