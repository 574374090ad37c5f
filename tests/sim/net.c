#include "tests/sim/net.h"

#include "core/base/memory.h"

#include <string.h>

#define CONNECT_TIMEOUT_MS 2000u
#define STREAM_TIMEOUT_MS  5000u
#define RESEND_MS          100u
#define IDLE_MS            4000u /* shorter than in the daemon, because runs are short */
#define HOLD_AFTER_MS      1000u
#define HOLD_AGAIN_MIN_MS  50u
#define HOLD_AGAIN_MAX_MS  1000u

struct sim_message {
    struct sim_message *next;
    hm_ms at;
    struct hm_bytes bytes;
};

void sim_net_init(struct sim_net *net, struct sim_world *world, size_t count,
                  const struct sim_net_hooks *hooks, void *context)
{
    *net = (struct sim_net){.world = world,
                            .count = count,
                            .hooks = hooks,
                            .context = context,
                            .delay_min = 0,
                            .delay_max = 5};
}

static void drop_queue(struct sim_stream *stream)
{
    while (stream->first) {
        struct sim_message *message = stream->first;
        stream->first = message->next;
        hm_bytes_free(message->bytes);
        hm_free(message);
    }
    stream->last = NULL;
}

void sim_net_fini(struct sim_net *net)
{
    for (size_t from = 0; from < net->count; from++) {
        for (size_t to = 0; to < net->count; to++) {
            drop_queue(&net->streams[from][to]);
        }
    }
}

static hm_ms draw_delay(struct sim_net *net)
{
    return sim_between(net->world, net->delay_min, net->delay_max);
}

static uint64_t pair_of(size_t from, size_t to)
{
    return (uint64_t)from << 8 | to;
}

/* Returns the node that actually receives messages from `from` to `to`, after any redirection. */
static size_t end_of(const struct sim_net *net, size_t from, size_t to)
{
    return net->led[from][to] ? net->led[from][to] - 1 : to;
}

/* ---- datagrams ---- */

static void arrive(void *context, uint64_t pair, struct hm_bytes bytes)
{
    struct sim_net *net = context;
    size_t from = pair >> 8 & 0xff;
    size_t to = pair & 0xff;
    if (net->cut[from][to]) {
        return;
    }
    size_t end = end_of(net, from, to);
    if (net->hooks->runs(net->context, end)) {
        net->hooks->datagram(net->context, end, from, bytes);
    } else if (!net->cut[to][from]) {
        net->hooks->refused(net->context, from, to);
    }
}

void sim_net_datagram(struct sim_net *net, size_t from, size_t to, struct hm_bytes bytes)
{
    net->sent++;
    if (net->cut[from][to] || sim_chance(net->world, net->loss_permille)) {
        net->lost++;
        return;
    }
    int copies = sim_chance(net->world, net->twice_permille) ? 2 : 1;
    net->doubled += copies == 2;
    for (int i = 0; i < copies; i++) {
        /* An occasional long delay reorders datagrams. */
        hm_ms delay = draw_delay(net) * (sim_chance(net->world, 20) ? 20 : 1);
        sim_after_with(net->world, delay, arrive, net, pair_of(from, to), hm_bytes_copy(bytes));
    }
}

/* ---- streams ---- */

/* The scheduled events of a stream. */
enum step {
    DELIVER,      /* the oldest queued message arrives */
    CLOSE_IDLE,   /* close the stream if it is idle */
    CONNECTED,    /* the connection attempt completes */
    CONNECT_HELD, /* open a held stream */
    RESET,        /* the connection is reset */
    STEPS
};

static void on_step(void *context, uint64_t number, struct hm_bytes bytes);

/* Schedules a step. The step is canceled if the stream closes first. */
static void step_after(struct sim_net *net, hm_ms delay, enum step step, size_t from, size_t to)
{
    uint64_t generation = net->streams[from][to].generation;
    sim_after(net->world, delay, on_step, net,
              (generation * STEPS + step) << 16 | pair_of(from, to));
}

static void close_stream(struct sim_net *net, size_t from, size_t to, enum hm_status why)
{
    struct sim_stream *stream = &net->streams[from][to];
    stream->state = SIM_CLOSED;
    stream->generation++;
    drop_queue(stream);
    if (stream->held) {
        step_after(net, sim_between(net->world, HOLD_AGAIN_MIN_MS, HOLD_AGAIN_MAX_MS), CONNECT_HELD,
                   from, to);
    }
    if (net->hooks->runs(net->context, from)) {
        net->hooks->down(net->context, from, to, why);
    }
}

static void deliver(struct sim_net *net, size_t from, size_t to)
{
    struct sim_stream *stream = &net->streams[from][to];
    uint64_t generation = stream->generation;
    if (!stream->first) {
        return;
    }
    if (net->cut[from][to] || net->cut[to][from]) {
        if (stream->stuck_since == HM_NEVER) {
            stream->stuck_since = net->world->now;
        }
        if (net->world->now - stream->stuck_since >= STREAM_TIMEOUT_MS) {
            close_stream(net, from, to, HM_IO);
        } else {
            step_after(net, RESEND_MS, DELIVER, from, to);
        }
        return;
    }
    stream->stuck_since = HM_NEVER;
    while (stream->first && stream->first->at <= net->world->now) {
        struct sim_message *message = stream->first;
        stream->first = message->next;
        if (!stream->first) {
            stream->last = NULL;
        }
        if (net->hooks->runs(net->context, stream->end)) {
            net->hooks->stream(net->context, stream->end, from, message->bytes);
        }
        hm_bytes_free(message->bytes);
        hm_free(message);
        if (stream->generation != generation) {
            return;
        }
    }
    if (stream->first) {
        step_after(net, stream->first->at - net->world->now, DELIVER, from, to);
    }
}

static void close_idle(struct sim_net *net, size_t from, size_t to)
{
    struct sim_stream *stream = &net->streams[from][to];
    hm_ms now = net->world->now;
    hm_ms idle = now - stream->used;
    if (stream->held || stream->first || idle < IDLE_MS) {
        step_after(net, idle < IDLE_MS ? IDLE_MS - idle : IDLE_MS, CLOSE_IDLE, from, to);
    } else {
        close_stream(net, from, to, HM_OK);
    }
}

static void connected(struct sim_net *net, size_t from, size_t to)
{
    struct sim_stream *stream = &net->streams[from][to];
    if (net->cut[from][to] || net->cut[to][from]) {
        if (net->world->now - stream->stuck_since >= CONNECT_TIMEOUT_MS) {
            close_stream(net, from, to, HM_UNREACHABLE);
        } else {
            step_after(net, RESEND_MS, CONNECTED, from, to);
        }
        return;
    }
    stream->end = end_of(net, from, to);
    if (!net->hooks->runs(net->context, from) || !net->hooks->runs(net->context, stream->end)) {
        close_stream(net, from, to, HM_UNREACHABLE); /* one of the ends is not running */
        return;
    }
    uint64_t generation = stream->generation;
    stream->state = SIM_OPEN;
    stream->stuck_since = HM_NEVER;
    stream->used = net->world->now;
    step_after(net, IDLE_MS, CLOSE_IDLE, from, to);
    net->hooks->up(net->context, from, to);
    if (stream->generation == generation) {
        step_after(net, draw_delay(net), DELIVER, from, to);
    }
}

static void connect_stream(struct sim_net *net, size_t from, size_t to)
{
    struct sim_stream *stream = &net->streams[from][to];
    stream->state = SIM_CONNECTING;
    stream->stuck_since = net->world->now;
    step_after(net, 2 * draw_delay(net), CONNECTED, from, to);
}

static void connect_held(struct sim_net *net, size_t from, size_t to)
{
    struct sim_stream *stream = &net->streams[from][to];
    if (stream->held && stream->state == SIM_CLOSED) {
        connect_stream(net, from, to);
    }
}

static void reset(struct sim_net *net, size_t from, size_t to)
{
    close_stream(net, from, to, HM_IO);
}

static void (*const steps[STEPS])(struct sim_net *, size_t from,
                                  size_t to) = {[DELIVER] = deliver,
                                                [CLOSE_IDLE] = close_idle,
                                                [CONNECTED] = connected,
                                                [CONNECT_HELD] = connect_held,
                                                [RESET] = reset};

static void on_step(void *context, uint64_t number, struct hm_bytes bytes)
{
    (void)bytes;
    struct sim_net *net = context;
    size_t from = number >> 8 & 0xff;
    size_t to = number & 0xff;
    uint64_t step = number >> 16;
    if (net->streams[from][to].generation == step / STEPS) {
        steps[step % STEPS](net, from, to);
    }
}

void sim_net_hold(struct sim_net *net, size_t from, size_t to, bool hold)
{
    struct sim_stream *stream = &net->streams[from][to];
    if (hold && !stream->held) {
        step_after(net, HOLD_AFTER_MS, CONNECT_HELD, from, to);
    }
    stream->held = hold;
}

void sim_net_stream(struct sim_net *net, size_t from, size_t to, struct hm_bytes bytes)
{
    struct sim_stream *stream = &net->streams[from][to];
    net->sent++;
    struct sim_message *message = hm_alloc(1, sizeof *message);
    hm_ms at = net->world->now + draw_delay(net);
    message->at = at > stream->busy_until ? at : stream->busy_until;
    message->bytes = hm_bytes_copy(bytes);
    stream->busy_until = message->at;
    bool idle = stream->first == NULL;
    if (idle) {
        stream->first = message;
    } else {
        stream->last->next = message;
    }
    stream->last = message;
    stream->used = net->world->now;
    if (stream->state == SIM_CLOSED) {
        connect_stream(net, from, to);
    } else if (stream->state == SIM_OPEN && idle) {
        step_after(net, message->at - net->world->now, DELIVER, from, to);
    }
}

void sim_net_died(struct sim_net *net, size_t node, bool machine)
{
    for (size_t peer = 0; peer < net->count; peer++) {
        struct sim_stream *out = &net->streams[node][peer];
        out->state = SIM_CLOSED;
        out->held = false;
        out->generation++;
        out->busy_until = 0;
        drop_queue(out);
        struct sim_stream *in = &net->streams[peer][node];
        if (peer != node && in->state == SIM_OPEN) {
            /* A dead machine does not respond. It resets the connection after its reboot. */
            hm_ms delay = machine ? sim_between(net->world, 1000, 3000) : draw_delay(net);
            drop_queue(in);
            step_after(net, delay, RESET, peer, node);
        }
    }
}

/* Resets an open stream, as happens when a redirection starts or ends. */
static void break_stream(struct sim_net *net, size_t from, size_t to)
{
    if (net->streams[from][to].state == SIM_OPEN) {
        step_after(net, 0, RESET, from, to);
    }
}

void sim_net_lead(struct sim_net *net, size_t from, size_t to, size_t end)
{
    net->led[from][to] = end + 1;
    break_stream(net, from, to);
}

void sim_net_heal(struct sim_net *net)
{
    for (size_t i = 0; i < net->count * net->count; i++) {
        size_t from = i / net->count;
        size_t to = i % net->count;
        if (net->led[from][to]) {
            net->led[from][to] = 0;
            break_stream(net, from, to);
        }
    }
    memset(net->cut, 0, sizeof net->cut);
    net->loss_permille = net->twice_permille = 0;
    net->delay_min = 0;
    net->delay_max = 5;
}
