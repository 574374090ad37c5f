/* Filter `dnstap`: sends queries and answers to a receiver of dnstap (https://dnstap.info), encoded
 * with Protocol Buffers. The 15 fields are encoded here by hand: a library would allocate memory
 * for each message, and need four times as much code. */
#include "core/base/bytes.h"
#include "core/base/release.h"
#include "dns_processor/plugins.h"
#include "modules/dns/dnstap/frame_stream.h"

#include <errno.h>
#include <sys/un.h>

static const struct hm_conf_key keys[] = {
    {"socket", HM_CONF_PATH, .one_of = "receiver", .required = true,
     .help = "the Unix socket of the receiver"},
    {"address", HM_CONF_ADDRESS, .one_of = "receiver", .required = true,
     .help = "the receiver's TCP address; the default port is 6000"},
};
const struct hm_conf_schema hm_dns_dnstap_schema = {
    keys, HM_COUNT(keys),
    "Sends AUTH_QUERY and AUTH_RESPONSE messages. If the receiver is too slow, messages are "
    "dropped and their number is logged."};

#define PORT              6000
#define PATH_BYTES_MAX    (sizeof((struct sockaddr_un *)0)->sun_path - 1)
#define LOSS_REPORT_TICKS 50u /* minimum number of ticks between log lines about lost messages */

/* Field numbers and values of the dnstap schema. */
enum { TAP_IDENTITY = 1, TAP_VERSION = 2, TAP_MESSAGE = 14, TAP_TYPE = 15 };
enum {
    MESSAGE_TYPE = 1,
    MESSAGE_FAMILY = 2,
    MESSAGE_PROTOCOL = 3,
    MESSAGE_QUERY_ADDRESS = 4,
    MESSAGE_QUERY_PORT = 6,
    MESSAGE_QUERY_SECONDS = 8,
    MESSAGE_QUERY_NANOSECONDS = 9,
    MESSAGE_QUERY = 10,
    MESSAGE_ANSWER_SECONDS = 12,
    MESSAGE_ANSWER_NANOSECONDS = 13,
    MESSAGE_ANSWER = 14,
};
enum { TYPE_MESSAGE = 1 };
enum { AUTH_QUERY = 1, AUTH_RESPONSE = 2 };
enum { INET = 1, INET6 = 2 };
enum { UDP = 1, TCP = 2 };

#define MESSAGE_HEAD_MAX 96u
#define HEAD_MAX         (MESSAGE_HEAD_MAX + HM_NAME_MAX + 64u)

struct dnstap {
    struct hm_frame_stream *stream;
    struct hm_name node;
    int error; /* last error that was logged */
    uint64_t lost;
    uint32_t ticks_until_report; /* ticks until lost messages may be logged again */
};

static void init_dnstap(void *state, const struct hm_conf_node *settings,
                        const struct hm_dns_filter_environment *environment,
                        struct hm_conf_errors *errors)
{
    struct dnstap *tap = state;
    struct hm_frame_receiver to = {
        .path = hm_conf_text(settings, "socket"),
        .addr = hm_conf_address(settings, "address", PORT),
        .content = "protobuf:dnstap.Dnstap",
    };
    if (to.path && strlen(to.path) > PATH_BYTES_MAX) {
        hm_conf_error(errors, &hm_conf_get(settings, "socket")->origin,
                      "the Unix socket path is longer than %zu bytes", PATH_BYTES_MAX);
        return;
    }
    tap->stream = hm_frame_stream_new(&to, environment->threads);
    tap->node = *environment->node;
    tap->error = EINPROGRESS;
}

static void fini_dnstap(void *state)
{
    struct dnstap *tap = state;
    if (tap->stream) {
        hm_frame_stream_free(tap->stream);
    }
}

static uint8_t *put_number(uint8_t *at, unsigned field, uint64_t value)
{
    return hm_write_varint(hm_write_varint(at, field << 3), value);
}

static uint8_t *put_fixed(uint8_t *at, unsigned field, uint32_t value)
{
    at = hm_write_varint(at, field << 3 | 5);
    for (unsigned i = 0; i < 4; i++) {
        *at++ = (uint8_t)(value >> 8 * i);
    }
    return at;
}

/* Writes the head of a field of `size` bytes, which the caller appends. */
static uint8_t *put_size(uint8_t *at, unsigned field, size_t size)
{
    return hm_write_varint(hm_write_varint(at, field << 3 | 2), size);
}

static uint8_t *put_bytes(uint8_t *at, unsigned field, const void *data, size_t size)
{
    at = put_size(at, field, size);
    memcpy(at, data, size);
    return at + size;
}

/* Writes the message. Query and response get the same time, because an answer takes microseconds,
 * and `time_ms` has milliseconds. */
static void put_message(const struct dnstap *tap, const struct hm_dns_exchange *exchange,
                        unsigned type, struct hm_bytes message)
{
    uint8_t inner[MESSAGE_HEAD_MAX];
    uint8_t head[HEAD_MAX];
    uint64_t seconds = exchange->time_ms / 1000;
    uint32_t nanoseconds = (uint32_t)(exchange->time_ms % 1000) * 1000000;
    bool four = exchange->client.family == 4;
    uint8_t *at = put_number(inner, MESSAGE_TYPE, type);
    at = put_number(at, MESSAGE_FAMILY, four ? INET : INET6);
    at = put_number(at, MESSAGE_PROTOCOL, exchange->tcp ? TCP : UDP);
    at = put_bytes(at, MESSAGE_QUERY_ADDRESS, exchange->client.ip, four ? 4 : 16);
    at = put_number(at, MESSAGE_QUERY_PORT, exchange->client.port);
    at = put_number(at, MESSAGE_QUERY_SECONDS, seconds);
    at = put_fixed(at, MESSAGE_QUERY_NANOSECONDS, nanoseconds);
    if (type == AUTH_RESPONSE) {
        at = put_number(at, MESSAGE_ANSWER_SECONDS, seconds);
        at = put_fixed(at, MESSAGE_ANSWER_NANOSECONDS, nanoseconds);
    }
    at = put_size(at, type == AUTH_QUERY ? MESSAGE_QUERY : MESSAGE_ANSWER, message.size);
    size_t size = (size_t)(at - inner);

    at = put_bytes(head, TAP_IDENTITY, tap->node.text, tap->node.size);
    at = put_bytes(at, TAP_VERSION, "hivemind " HM_VERSION, sizeof "hivemind " HM_VERSION - 1);
    at = put_number(at, TAP_TYPE, TYPE_MESSAGE);
    at = put_size(at, TAP_MESSAGE, size + message.size);
    memcpy(at, inner, size);
    hm_frame_stream_put(tap->stream, exchange->thread,
                        (struct hm_bytes){head, (size_t)(at - head) + size}, message);
}

static void tap_exchange(void *state, const struct hm_dns_exchange *exchange)
{
    put_message(state, exchange, AUTH_QUERY, exchange->query);
    if (exchange->sent.size) {
        put_message(state, exchange, AUTH_RESPONSE, exchange->sent);
    }
}

static void report_state(void *state, struct hm_module_ctx *ctx)
{
    struct dnstap *tap = state;
    int error = hm_frame_stream_start(tap->stream) ? hm_frame_stream_error(tap->stream) : EAGAIN;
    if (error != tap->error) {
        if (error) {
            hm_module_log(ctx, HM_LOG_WARN, "dnstap receiver unreachable", "reason=\"%s\"",
                          strerror(error));
        } else {
            hm_module_log(ctx, HM_LOG_INFO, "dnstap receiver connected", "%s", "");
        }
        tap->error = error;
    }
    uint64_t lost = hm_frame_stream_lost(tap->stream);
    if (tap->ticks_until_report > 0) {
        tap->ticks_until_report--;
    }
    if (tap->ticks_until_report == 0 && lost != tap->lost) {
        hm_module_log(ctx, HM_LOG_WARN, "dnstap messages lost",
                      "count=%llu reason=\"the receiver is too slow or unreachable\"",
                      (unsigned long long)(lost - tap->lost));
        tap->lost = lost;
        tap->ticks_until_report = LOSS_REPORT_TICKS;
    }
}

const struct hm_dns_filter hm_dns_dnstap_filter = {
    .abi = HM_DNS_FILTER_ABI,
    .name = "dnstap",
    .schema = &hm_dns_dnstap_schema,
    .state_size = sizeof(struct dnstap),
    .init = init_dnstap,
    .fini = fini_dnstap,
    .tick = report_state,
    .sent = tap_exchange,
};
