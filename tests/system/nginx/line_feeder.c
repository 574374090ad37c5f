/* A feeder for tests of the nginx module. A client connects to the node's TCP socket, writes a
 * routing table as lines, and gets a response once the table is published.
 *
 *    endpoint SERVICE ADDRESS WEIGHT STATE HOST [LATITUDE,LONGITUDE]
 *    vhost NAME SERVICE
 *    closed NAME SERVICE        a virtual host and service that allow only 127.0.0.2
 *    tuned NAME SERVICE         a virtual host with a route, whose service has sticky sessions
 *    declared NAME SERVICE RULES  a declared site, whose rules have '|' for each newline
 *    commit                     publishes the table, and returns the status ("ok")
 *
 * STATE is passing, suspect or draining; failing, marked and braked mean suspect for that reason.
 * The UDP socket echoes datagrams. */
#include "core/base/assert.h"
#include "core/base/memory.h"
#include "core/sites/site_access.h"
#include "ngx_hivemind/node/feeder.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define SERVICES_MAX 16

struct hm_feeder {
    struct hm_feeder_sink sink;
    uv_tcp_t listener;
    uv_udp_t udp;
    uint8_t datagram[1500];
};

struct client {
    uv_tcp_t tcp;
    struct hm_feeder *feeder;
    struct hm_buf input;
    /* The table that is being received. */
    struct hm_name names[SERVICES_MAX];
    struct hm_route_draft services[SERVICES_MAX];
    struct hm_buf vhosts; /* encoded routes */
    uv_write_t write;
};

static void forget(struct client *client)
{
    for (size_t i = 0; i < SERVICES_MAX; i++) {
        client->names[i] = (struct hm_name){0};
        hm_route_draft_fini(&client->services[i]);
    }
    hm_buf_fini(&client->vhosts);
}

static void on_closed(uv_handle_t *handle)
{
    struct client *client = handle->data;
    hm_buf_fini(&client->input);
    forget(client);
    hm_free(client);
}

static const struct site_verb {
    const char *verb, *site_rules, *service_rules;
} site_verbs[] = {
    {"vhost", "", ""},
    {"closed", "\nonly=127.0.0.2", "\nonly=127.0.0.2"},
    {"tuned", "\ndeclared\nroute=/api=api", "\nsticky"},
};

/* `rules` may begin with a space. */
static void add_declared_site(struct client *client, const char *name, const char *service_name,
                              char *rules)
{
    const struct hm_name service = hm_name_of(service_name);
    rules += strspn(rules, " ");
    for (char *bar; (bar = strchr(rules, '|'));) {
        *bar = '\n';
    }
    hm_route_put_vhost(&client->vhosts, hm_bytes_of_text(name), &service, HM_SITE_DECLARED,
                       hm_bytes_of_text(rules));
}

static enum hm_status add(struct client *client, char *line)
{
    char verb[16] = "", name[256] = "", second[64] = "", state[16] = "", host[64] = "";
    char location[64] = "";
    unsigned weight = 0;
    size_t slot = 0;
    struct hm_name service;
    struct hm_table_endpoint endpoint = {0};
    sscanf(line, "%15s %255s %63s %u %15s %63s %63s", verb, name, second, &weight, state, host,
           location);
    if (strcmp(verb, "declared") == 0) {
        add_declared_site(client, name, second,
                          line + strlen(verb) + strlen(name) + strlen(second) + 2);
        return HM_OK;
    }
    const struct site_verb *site =
        HM_FIND(site_verbs, HM_COUNT(site_verbs), one, strcmp(one->verb, verb) == 0);
    if (site) {
        struct hm_bytes rules = hm_bytes_of_text(site->service_rules);
        service = hm_name_of(second);
        for (; slot < SERVICES_MAX && rules.size; slot++) {
            if (hm_name_equal(&client->names[slot], &service)) {
                client->services[slot].rules = rules;
            }
        }
        hm_route_put_vhost(&client->vhosts, hm_bytes_of_text(name), &service, 0,
                           hm_bytes_of_text(site->site_rules));
        return HM_OK;
    }
    if (!hm_name_set(&service, name, strlen(name)) || !hm_addr_parse(second, 0, &endpoint.addr)) {
        return HM_BAD_ARGUMENT;
    }
    endpoint.weight = weight;
    endpoint.host = hm_name_of(host);
    endpoint.is_located = hm_location_read(location, &endpoint.location);
    endpoint.failing = strcmp(state, "failing") == 0;
    endpoint.removed = strcmp(state, "braked") == 0;
    endpoint.is_unresponsive = strcmp(state, "marked") == 0;
    const char *state_name =
        endpoint.failing || endpoint.is_unresponsive || endpoint.removed ? "suspect" : state;
    while (strcmp(hm_table_state_name(endpoint.state), state_name) != 0) {
        if (++endpoint.state == HM_TABLE_STATES) {
            return HM_BAD_ARGUMENT;
        }
    }
    while (client->names[slot].size && !hm_name_equal(&client->names[slot], &service)) {
        if (++slot == SERVICES_MAX) {
            return HM_FULL;
        }
    }
    client->names[slot] = service;
    hm_route_draft_add(&client->services[slot], &endpoint, NULL, 0);
    return HM_OK;
}

static bool is_wanted(const struct client *client, const struct hm_route *route)
{
    struct hm_route_key key, other;
    struct hm_route vhost;
    bool wanted = false;
    HM_ASSERT(hm_route_key_set(&key, route->kind, hm_route_name(route)));
    for (size_t i = 0; i < SERVICES_MAX && key.kind == HM_ROUTE_SERVICE; i++) {
        wanted |= client->names[i].size &&
                  hm_route_key_set(&other, key.kind, hm_bytes_of_text(client->names[i].text)) &&
                  hm_route_is(route, &other);
    }
    struct hm_bytes rest = hm_buf_view(&client->vhosts);
    while (key.kind == HM_ROUTE_VHOST && hm_route_open(&vhost, rest)) {
        wanted |= hm_route_is(&vhost, &key);
        rest = (struct hm_bytes){rest.data + vhost.size, rest.size - vhost.size};
    }
    return wanted;
}

/* Replaces the whole routing table with the client's table. */
static enum hm_status show(struct client *client)
{
    struct hm_feeder_sink *sink = &client->feeder->sink;
    struct hm_table_reader reading;
    struct hm_route route;
    enum hm_status status = HM_OK;
    uint64_t cursor = 0;
    for (size_t i = 0; i < SERVICES_MAX && client->names[i].size; i++) {
        struct hm_buf bytes = {0};
        hm_route_put_service(&bytes, &client->names[i], &client->services[i]);
        enum hm_status put = hm_writer_put(sink->writer, hm_buf_view(&bytes));
        status = put == HM_OK ? status : put;
        hm_buf_fini(&bytes);
    }
    struct hm_bytes rest = hm_buf_view(&client->vhosts);
    while (hm_route_open(&route, rest)) {
        enum hm_status put = hm_writer_put(sink->writer, (struct hm_bytes){route.data, route.size});
        status = put == HM_OK ? status : put;
        rest = (struct hm_bytes){rest.data + route.size, rest.size - route.size};
    }
    HM_ASSERT(hm_table_begin(sink->writer->table, &reading));
    while (hm_table_next(&reading, &cursor, &route)) {
        struct hm_route_key key;
        if (!is_wanted(client, &route) &&
            hm_route_key_set(&key, route.kind, hm_route_name(&route))) {
            hm_writer_remove(sink->writer, &key);
        }
    }
    hm_writer_current(sink->writer, true);
    sink->changed(sink->context);
    return status;
}

static void answer(struct client *client, enum hm_status status)
{
    const char *text = hm_status_text(status);
    uv_buf_t bufs[2] = {uv_buf_init((char *)(uintptr_t)text, (unsigned)strlen(text)),
                        uv_buf_init((char *)(uintptr_t)"\n", 1)};
    uv_write(&client->write, (uv_stream_t *)&client->tcp, bufs, 2, NULL);
}

static void take_lines(struct client *client)
{
    char *end;
    while ((end = memchr(client->input.data, '\n', client->input.size))) {
        char *line = (char *)client->input.data;
        size_t size = (size_t)(end - line) + 1;
        enum hm_status status = HM_OK;
        *end = 0;
        if (strcmp(line, "commit") == 0) {
            status = show(client);
            forget(client);
            answer(client, status);
        } else if ((status = add(client, line)) != HM_OK) {
            client->feeder->sink.log(client->feeder->sink.context, HM_LOG_ERROR, line);
        }
        memmove(line, line + size, client->input.size - size);
        client->input.size -= size;
    }
}

static void on_room(uv_handle_t *handle, size_t size, uv_buf_t *out)
{
    *out = uv_buf_init(hm_alloc(1, size), (unsigned)size);
}

static void on_read(uv_stream_t *stream, ssize_t size, const uv_buf_t *buf)
{
    struct client *client = stream->data;
    if (size > 0) {
        hm_buf_append(&client->input, buf->base, (size_t)size);
        take_lines(client);
    }
    hm_free(buf->base);
    if (size < 0) {
        uv_close((uv_handle_t *)stream, on_closed);
    }
}

static void on_connection(uv_stream_t *stream, int status)
{
    struct client *client = hm_alloc(1, sizeof *client);
    client->feeder = stream->data;
    client->tcp.data = client;
    uv_tcp_init(stream->loop, &client->tcp);
    client->tcp.data = client;
    if (status != 0 || uv_accept(stream, (uv_stream_t *)&client->tcp) != 0) {
        uv_close((uv_handle_t *)&client->tcp, on_closed);
        return;
    }
    uv_read_start((uv_stream_t *)&client->tcp, on_room, on_read);
}

static void on_datagram_room(uv_handle_t *handle, size_t size, uv_buf_t *out)
{
    struct hm_feeder *feeder = handle->data;
    *out = uv_buf_init((char *)feeder->datagram, sizeof feeder->datagram);
}

static void on_datagram(uv_udp_t *udp, ssize_t size, const uv_buf_t *buf,
                        const struct sockaddr *from, unsigned flags)
{
    if (size > 0 && from) {
        uv_buf_t out = uv_buf_init(buf->base, (unsigned)size);
        uv_udp_try_send(udp, &out, 1, from);
    }
}

struct hm_feeder *hm_feeder_start(uv_loop_t *loop, const struct hm_feeder_config *config,
                                  const struct hm_feeder_sink *sink, struct hm_buf *error)
{
    struct hm_feeder *feeder = hm_alloc(1, sizeof *feeder);
    feeder->sink = *sink;
    uv_tcp_init(loop, &feeder->listener);
    uv_udp_init(loop, &feeder->udp);
    feeder->listener.data = feeder->udp.data = feeder;
    if (uv_tcp_open(&feeder->listener, config->tcp) != 0 ||
        uv_listen((uv_stream_t *)&feeder->listener, 128, on_connection) != 0 ||
        uv_udp_open(&feeder->udp, config->udp) != 0 ||
        uv_udp_recv_start(&feeder->udp, on_datagram_room, on_datagram) != 0) {
        hm_buf_append_text(error, "the sockets of nginx do not open in libuv");
        return NULL;
    }
    return feeder;
}

bool hm_feeder_leave(struct hm_feeder *feeder, void (*left)(void))
{
    return false;
}

void hm_feeder_stop(struct hm_feeder *feeder)
{
    feeder->sink.log(feeder->sink.context, HM_LOG_INFO, "the feeder says goodbye");
}
