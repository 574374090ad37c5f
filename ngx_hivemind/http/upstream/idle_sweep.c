#include "ngx_hivemind/http/upstream/idle_sweep.h"

#include "ngx_hivemind/process/shared_memory.h"

#include <hivemind/system.h>

#include <ngx_event.h>

static constexpr ngx_msec_t INTERVAL_MS = 500;

static struct {
    ngx_event_t timer;
    ngx_connection_t timer_connection; /* nginx expects a connection for every event */
    uint64_t handled_mark;
} sweep;

static bool is_marked(const ngx_connection_t *c, const struct hm_idle_marks *marks)
{
    struct sockaddr_storage peer;
    socklen_t size = sizeof peer;
    if (getpeername(c->fd, (struct sockaddr *)&peer, &size) != 0) {
        return false;
    }
    const struct hm_addr addr = hm_socket_addr(&peer);
    return hm_idle_marks_include(marks, &addr, sweep.handled_mark);
}

/* The owner of an idle connection closes it in the read handler, as at the exit of a worker. Only
 * the connections of clients have a listener. */
static void close_marked(const struct hm_idle_marks *marks)
{
    for (ngx_uint_t i = 0; i < ngx_cycle->connection_n; i++) {
        ngx_connection_t *c = &ngx_cycle->connections[i];
        if (c->fd != (ngx_socket_t)-1 && c->idle && !c->listening && is_marked(c, marks)) {
            c->close = 1;
            c->read->handler(c->read);
        }
    }
}

static void handle_timer(ngx_event_t *timer)
{
    const struct hm_idle_marks *marks = &ngx_hivemind_counts->idle_marks;
    const uint64_t latest = marks->latest;
    if (latest != sweep.handled_mark) {
        close_marked(marks);
        sweep.handled_mark = latest;
    }
    ngx_add_timer(timer, INTERVAL_MS);
}

void ngx_http_hivemind_start_idle_sweep(ngx_cycle_t *cycle)
{
    if (ngx_hivemind_counts == nullptr) {
        return;
    }
    sweep.handled_mark = ngx_hivemind_counts->idle_marks.latest;
    sweep.timer_connection.fd = (ngx_socket_t)-1;
    sweep.timer = (ngx_event_t){.handler = handle_timer,
                                .data = &sweep.timer_connection,
                                .log = cycle->log,
                                .cancelable = 1};
    ngx_add_timer(&sweep.timer, INTERVAL_MS);
}
