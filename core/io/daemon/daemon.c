#include "core/io/daemon/daemon.h"

#include "core/base/log_fields.h"
#include "core/crypto/token_text.h"
#include "core/io/control_socket/control_socket.h"
#include "core/io/disk/disk.h"
#include "core/io/disk/key_file.h"
#include "core/io/os/loop_handles.h"
#include "core/io/os/port_lookup.h"
#include "core/io/os/process.h"
#include "core/io/os/resolver.h"
#include "core/io/os/socket_handover.h"
#include "core/io/os/text_file.h"
#include "core/io/os/thread_queue.h"
#include "core/io/transport/transport.h"
#include "core/state/authorization/authorization.h"

#include <hivemind/system.h>

#include <malloc.h>
#include <stdio.h>
#include <string.h>
#include <sys/random.h>
#include <unistd.h>

#define RESOLVE_EVERY_MS 2000u
#define RELOADED_MS      1000u
#define SETTLED_MS \
    10000u /* period after the node is ready, when other nodes may still be joining */
#define UNANSWERED_MS 10000u
#define MEMORY_MS     1000u /* minimum interval between readings of the memory usage */
#define BUSY_MS       100u  /* CPU time between two polls that is logged as a stall */
#define COUNTERS_OWN  22u
#define COUNTERS_MAX  (COUNTERS_OWN + 2u) /* maximum number of counters, including the caller's */

struct hm_daemon {
    uv_loop_t *loop;
    struct hm_daemon_events events;
    struct hm_module_io io;
    struct hm_socket_handover *handover;
    struct hm_thread_queue *posts;
    struct hm_node *node;
    struct hm_transport *transport;
    struct hm_disk *disk;
    struct hm_disk *background_disk; /* a second thread for the same directory: large snapshots must
                               not delay the journal */
    struct hm_control_server *control;
    struct hm_resolver *resolver;
    struct hm_timer *resolve; /* resolves the names in `join` again until the node is ready */
    struct hm_timer *settled; /* fires some time after the node became ready, or was reloaded */
    struct hm_timer *timer;
    hm_ms armed;       /* the time that `timer` is set for */
    uv_check_t *check; /* runs after each poll of the loop */
    /* Active if the timer has fired; the node's tick then runs after the next poll. */
    uv_idle_t *due;
    bool has_input; /* the node received input in this loop iteration; its actions are pending */
    uv_prepare_t *prepare;    /* runs before each poll */
    uint64_t computed_us;     /* this thread's CPU time at the last poll */
    uint64_t longest_busy_us; /* maximum CPU time between two polls */
    uint32_t key_id;
    struct hm_key module_key; /* derived from the cluster key; the source of module secrets */
    struct hm_addr addr;      /* address of the node */
    struct hm_disk_times disk_times;
    uint64_t malformed_commands;
    uint64_t memory_bytes;
    hm_ms memory_at; /* when memory_bytes was read */
    struct hm_node_counter counters[COUNTERS_MAX];
    size_t counter_count;
    /* Rate limit for logging unreachable peers: each address is logged once per UNANSWERED_MS,
     * and no further address while the table is full. */
    struct unreachable_peer {
        struct hm_addr addr;
        enum hm_status why;
        hm_ms until;
    } unanswered[16];
    bool shared_user;
    bool ready;
    bool stopped;
};

static hm_ms now_of(const struct hm_daemon *daemon)
{
    return uv_now(daemon->loop);
}

/* Returns the minimum boot number for this start: the Unix time in seconds, because a boot
 * number has 32 bits. Returns 0 for a time near the end of that range, which comes from a wrong
 * clock and would leave no higher numbers for later starts. */
static uint64_t boot_least(void)
{
    uint64_t now_s = hm_wall_ms() / 1000;
    return now_s < UINT32_MAX - (UINT32_MAX >> 4) ? now_s : 0;
}

/* ---- actions: the node's output ---- */

static void perform_action(struct hm_daemon *daemon, const struct hm_io_action *action)
{
    switch (action->kind) {
    case HM_IO_ACTION_SEND:
        hm_transport_send_to(daemon->transport, &(struct hm_receiver){action->addr, action->to},
                             action->stream, action->brief, action->bytes);
        break;
    case HM_IO_ACTION_HOLD:
        hm_transport_hold(daemon->transport, &action->addr, action->hold);
        break;
    case HM_IO_ACTION_DISK:
        hm_disk_submit(action->is_background ? daemon->background_disk : daemon->disk, action->ops,
                       action->op_count, action->number);
        break;
    case HM_IO_ACTION_CLUSTER_REQUEST:
        hm_transport_request(daemon->transport, &action->addr, action->number, action->bytes);
        break;
    case HM_IO_ACTION_REPLY:
        if (action->number & HM_NODE_OTHER_CLUSTER) {
            hm_transport_answer(daemon->transport, action->number & ~HM_NODE_OTHER_CLUSTER,
                                action->bytes);
        } else if (daemon->control) {
            hm_control_reply(daemon->control, action->number, action->bytes);
        }
        break;
    case HM_IO_ACTION_LOG:
        daemon->events.log(daemon->events.context, action->level, action->bytes);
        break;
    case HM_IO_ACTION_CLUSTER:
        hm_transport_set_cluster(daemon->transport, action->number);
        break;
    case HM_IO_ACTION_READY:
        daemon->ready = true;
        hm_timer_set(daemon->settled, SETTLED_MS);
        hm_timer_set(daemon->resolve, HM_NEVER);
        if (daemon->events.ready) {
            daemon->events.ready(daemon->events.context);
        }
        break;
    case HM_IO_ACTION_WAITING:
        if (daemon->events.waiting) {
            daemon->events.waiting(daemon->events.context, action->bytes);
        }
        break;
    case HM_IO_ACTION_ENROLLED:
        hm_transport_answer_enrollment(daemon->transport, action->number, action->status == HM_OK,
                                       action->bytes);
        break;
    case HM_IO_ACTION_RESOLVE:
        hm_resolver_start(daemon->resolver);
        break;
    case HM_IO_ACTION_STOPPED:
        daemon->stopped = true;
        daemon->events.stopped(daemon->events.context, action->status);
        break;
    case HM_IO_ACTION_NONE:
        break;
    }
}

/* Performs all pending actions of the node, and sets the timer to its next deadline. */
static void drain_actions(struct hm_daemon *daemon)
{
    struct hm_io_action action;
    daemon->has_input = false;
    while (hm_node_output(daemon->node, &action)) {
        perform_action(daemon, &action);
    }
    if (daemon->control) {
        hm_control_flush(daemon->control);
    }
    hm_ms at = daemon->stopped ? HM_NEVER : hm_node_deadline(daemon->node);
    if (at != daemon->armed) {
        hm_ms now = now_of(daemon);
        daemon->armed = at;
        /* Never 0: libuv would run the timer again and again, without polling in between. */
        hm_ms delay_ms = at > now ? at - now : 1;
        hm_timer_set(daemon->timer, at == HM_NEVER ? HM_NEVER : delay_ms);
    }
}

/* Logs a line of the daemon itself. */
__attribute__((format(printf, 3, 4))) static void
log_line(struct hm_daemon *daemon, enum hm_log_level level, const char *format, ...)
{
    HM_LOCAL(hm_buf, line);
    HM_LOG_FIELDS(&line, format);
    daemon->events.log(daemon->events.context, level, hm_buf_view(&line));
}

/* ---- events: input of the node ---- */

/* Reads the resident set size: the second number of /proc/self/statm, in pages. */
static void read_memory_usage(struct hm_daemon *daemon)
{
    HM_LOCAL(hm_buf, text);
    unsigned long long pages;
    if (hm_text_read("/proc/self/statm", &text) &&
        sscanf(hm_buf_text(&text), "%*u %llu", &pages) == 1) {
        daemon->memory_bytes = pages * (uint64_t)sysconf(_SC_PAGESIZE);
    }
    daemon->memory_at = now_of(daemon);
}

static void run_timers(struct hm_daemon *daemon)
{
    if (now_of(daemon) - daemon->memory_at >= MEMORY_MS) {
        read_memory_usage(daemon);
    }
    hm_node_set_wall(daemon->node, now_of(daemon), hm_wall_ms());
    hm_node_tick(daemon->node, now_of(daemon));
    drain_actions(daemon);
}

static void on_idle(uv_idle_t *)
{
    /* an active idle handle keeps the loop from blocking in its poll */
}

/* Defers the node's tick until after the next poll. If this process was delayed on a busy
 * machine, messages are waiting in its sockets. The node must read them first, or it would time
 * out healthy peers. */
static void on_timer(void *user)
{
    struct hm_daemon *daemon = user;
    daemon->armed = HM_NEVER;
    uv_idle_start(daemon->due, on_idle);
}

/* Runs after each poll. During a loop iteration, frames, commands and disk results are only
 * passed to the node. Its actions run once at the end, so that writes, messages and responses
 * are batched. This is a check handle, not a prepare handle, because nginx runs one iteration at
 * a time and no work may be left pending. */
static void on_turn(uv_check_t *check)
{
    struct hm_daemon *daemon = check->data;
    if (uv_is_active((uv_handle_t *)daemon->due)) {
        uv_idle_stop(daemon->due);
        run_timers(daemon);
    } else if (daemon->has_input) {
        drain_actions(daemon);
    } else {
        return;
    }
    hm_transport_flush(daemon->transport);
}

/* Measures this thread's CPU time since the previous poll. No message is read during that time,
 * so a long stall makes other nodes suspect this node. Time spent waiting for a CPU is excluded,
 * so a stall always indicates a problem in this program. */
static void on_prepare(uv_prepare_t *prepare)
{
    struct hm_daemon *daemon = prepare->data;
    uint64_t computed_us = hm_thread_cpu_us();
    uint64_t busy_us = computed_us - daemon->computed_us;
    daemon->computed_us = computed_us;
    daemon->longest_busy_us = hm_max(daemon->longest_busy_us, busy_us);
    if (busy_us >= BUSY_MS * 1000) {
        log_line(daemon, HM_LOG_WARN,
                 "msg=\"event loop stalled\" ms=%llu reason=\"the node was busy and processed no "
                 "messages\"",
                 (unsigned long long)busy_us / 1000);
    }
}

static void on_received(void *context, const struct hm_addr *from, bool stream, uint64_t cluster,
                        enum hm_seal_form form, struct hm_bytes payload)
{
    struct hm_daemon *daemon = context;
    uint64_t began_ns = uv_hrtime();
    struct hm_id signer = hm_transport_signer(daemon->transport);
    if (!hm_id_is_none(&signer)) {
        hm_node_receive_signed(daemon->node, now_of(daemon), from, &signer, cluster, payload);
    } else if (form == HM_SEAL_BOUND) {
        hm_node_receive(daemon->node, now_of(daemon), from, stream, cluster, payload);
    } else {
        hm_node_receive_unbound(daemon->node, now_of(daemon), from, cluster, payload);
    }
    hm_node_charge_time(daemon->node, from, (uv_hrtime() - began_ns) / 1000);
    daemon->has_input = true;
}

static enum hm_status authorize_receiver(void *context, const struct hm_id *id,
                                         const struct hm_id *key_id, struct hm_bytes payload)
{
    const struct hm_daemon *daemon = context;
    return hm_node_authorize_receiver(daemon->node, id, key_id, payload);
}

static bool knows_sender(void *context, const struct hm_id *id, const struct hm_id *key_id)
{
    const struct hm_daemon *daemon = context;
    return hm_node_knows_peer(daemon->node, id, key_id);
}

static bool is_control_key(void *context, const struct hm_id *key_id)
{
    const struct hm_daemon *daemon = context;
    return hm_node_is_control_key(daemon->node, key_id);
}

static bool is_priority_address(void *context, const struct hm_addr *addr)
{
    const struct hm_daemon *daemon = context;
    return hm_node_is_priority_address(daemon->node, addr);
}

static bool is_impostor(void *context, const uint8_t public_key[HM_PUBLIC_KEY_BYTES])
{
    const struct hm_daemon *daemon = context;
    struct hm_id key_id = hm_key_id_of_public(public_key);
    return hm_authorization_is_collision(hm_node_view(daemon->node), &key_id,
                                         (struct hm_bytes){public_key, HM_PUBLIC_KEY_BYTES});
}

static void on_stream_up(void *context, const struct hm_addr *addr)
{
    struct hm_daemon *daemon = context;
    hm_node_stream_up(daemon->node, now_of(daemon), addr);
    drain_actions(daemon);
}

/* Logs why a stream failed before the node was ready, or for lack of file descriptors. The node
 * itself only observes timeouts. */
static void report_unanswered(struct hm_daemon *daemon, const struct hm_addr *addr,
                              enum hm_status why)
{
    hm_ms now = now_of(daemon);
    size_t count = HM_COUNT(daemon->unanswered);
    struct unreachable_peer *room = HM_FIND(daemon->unanswered, count, one, one->until <= now);
    if (!room || HM_FIND(daemon->unanswered, count, one,
                         one->until > now && one->why == why && hm_addr_equal(&one->addr, addr))) {
        return;
    }
    *room = (struct unreachable_peer){*addr, why, now + UNANSWERED_MS};
    const char *text = HM_ADDR_TEXT(addr);
    if (why == HM_BUSY) {
        log_line(daemon, HM_LOG_WARN,
                 "msg=\"not enough file descriptors for a connection: raise `LimitNOFILE=` or "
                 "`ulimit -n`\" addr=%s",
                 text);
    } else if (why == HM_UNSEALED) {
        log_line(daemon, HM_LOG_WARN,
                 "msg=\"connected but no response: the peer has a different cluster key (local key "
                 "ID %08x), is hung, or is overloaded\" addr=%s",
                 daemon->key_id, text);
    } else {
        log_line(daemon, HM_LOG_WARN, "msg=\"peer unreachable\" addr=%s why=\"%s\"", text,
                 hm_status_text(why));
    }
}

static void on_stream_down(void *context, const struct hm_addr *addr, enum hm_status why)
{
    struct hm_daemon *daemon = context;
    if (why == HM_BUSY || (!daemon->ready && why != HM_OK)) {
        report_unanswered(daemon, addr, why);
    }
    hm_node_stream_down(daemon->node, now_of(daemon), addr, why);
    drain_actions(daemon);
}

static void on_stream_moves(void *context, const struct hm_addr *addr)
{
    struct hm_daemon *daemon = context;
    hm_node_stream_progress(daemon->node, now_of(daemon), addr);
}

static void on_refused(void *context, const struct hm_addr *addr)
{
    struct hm_daemon *daemon = context;
    hm_node_refused(daemon->node, now_of(daemon), addr);
    drain_actions(daemon);
}

static void on_disk_done(void *context, uint64_t number, enum hm_status status)
{
    struct hm_daemon *daemon = context;
    hm_node_disk_done(daemon->node, now_of(daemon), number, status);
    daemon->has_input = true;
}

static void on_enroll(void *context, uint64_t number, const struct hm_message *request)
{
    struct hm_daemon *daemon = context;
    hm_node_enroll(daemon->node, now_of(daemon), number, request);
    daemon->has_input = true;
}

static bool expects_enrollment(void *context, const struct hm_message *request)
{
    struct hm_daemon *daemon = context;
    return hm_node_expects_enrollment(daemon->node, now_of(daemon), request);
}

static void on_cluster_request(void *context, uint64_t number, struct hm_bytes question)
{
    struct hm_daemon *daemon = context;
    hm_node_cluster_request(daemon->node, now_of(daemon), number, question);
    daemon->has_input = true;
}

static void on_cluster_answered(void *context, uint64_t call, enum hm_status status,
                                struct hm_bytes answer)
{
    struct hm_daemon *daemon = context;
    hm_node_cluster_reply(daemon->node, now_of(daemon), call, status, answer);
    drain_actions(daemon);
}

/* Returns true if the client may run privileged commands: it is root, or this process's user
 * unless that user is shared. The socket file's mode only controls who may connect. */
static bool is_owner(const struct hm_daemon *daemon, const struct hm_control_peer *peer)
{
    return peer->uid == 0 || (peer->uid == geteuid() && !daemon->shared_user);
}

static void on_control(void *context, uint64_t connection, const struct hm_control_peer *peer,
                       struct hm_bytes message)
{
    struct hm_daemon *daemon = context;
    if (is_owner(daemon, peer)) {
        hm_node_control_owner(daemon->node, now_of(daemon), connection, message);
    } else {
        hm_node_control(daemon->node, now_of(daemon), connection, message);
    }
    daemon->has_input = true;
}

static void on_control_closed(void *context, uint64_t connection)
{
    struct hm_daemon *daemon = context;
    hm_node_control_closed(daemon->node, now_of(daemon), connection);
    drain_actions(daemon);
}

/* ---- addresses to join ---- */

static void on_resolve(void *user)
{
    struct hm_daemon *daemon = user;
    hm_resolver_start(daemon->resolver);
    hm_timer_set(daemon->resolve, RESOLVE_EVERY_MS);
}

/* If no name resolves, the previous addresses remain in use. */
static void on_resolved(void *context, const struct hm_addr *join, size_t count)
{
    struct hm_daemon *daemon = context;
    if (count > 0) {
        size_t missing;
        const uint8_t *entries = hm_resolver_entries(daemon->resolver, &missing);
        hm_node_set_join(daemon->node, join, entries, count, missing);
        drain_actions(daemon);
    } else {
        log_line(daemon, HM_LOG_WARN, "msg=\"cannot resolve any join address\"");
    }
}

/* Called for each attempt until the node is ready. The logger collapses repeated lines. */
static void on_unresolved(void *context, const char *host, const char *why)
{
    log_line(context, HM_LOG_WARN, "msg=\"cannot resolve join address\" name=%s why=\"%s\"", host,
             why);
}

/* Parses the entries of `join` that are literal addresses. A host name yields an empty address
 * until it is resolved, so that a list of only names does not appear empty. */
static size_t known_addresses(const char *const *join, size_t count, struct hm_addr *out,
                              uint8_t *entries)
{
    count = hm_min(count, HM_NODE_JOIN_MAX);
    for (size_t i = 0; i < count; i++) {
        entries[i] = (uint8_t)i;
        if (!hm_addr_parse(join[i], HM_DAEMON_PORT, &out[i])) {
            out[i] = (struct hm_addr){0};
        }
    }
    return count;
}

static void open_resolver(struct hm_daemon *daemon, const char *const *join, size_t count)
{
    const struct hm_resolver_events events = {daemon, on_resolved, on_unresolved};
    daemon->resolver =
        hm_resolver_new(daemon->loop, join, count, HM_DAEMON_PORT, &daemon->addr, &events);
    hm_timer_set(daemon->resolve, count > 0 && !daemon->ready ? 0 : HM_NEVER);
}

/* ---- descriptors and posts of modules ---- */

/* Called before each module callback. Updates the node's clock, and schedules a tick after all
 * events of this loop iteration. An earlier tick could expire and free objects that pending
 * events refer to, and would time out requests whose responses have already arrived. */
static void before_module(void *context)
{
    struct hm_daemon *daemon = context;
    hm_node_set_wall(daemon->node, now_of(daemon), hm_wall_ms());
    uv_idle_start(daemon->due, on_idle);
}

struct hm_module_watch {
    struct hm_daemon *daemon;
    struct hm_watch *watch;
    void (*ready)(void *user, int events);
    void *user;
};

static void on_module_ready(void *user, int events)
{
    const struct hm_module_watch *watch = user;
    before_module(watch->daemon);
    watch->ready(watch->user, events); /* the callback may free the watch */
}

static struct hm_module_watch *module_watch(void *context, int fd, int events,
                                            void (*ready)(void *user, int events), void *user)
{
    struct hm_daemon *daemon = context;
    struct hm_module_watch *watch = hm_alloc(1, sizeof *watch);
    *watch = (struct hm_module_watch){.daemon = daemon, .ready = ready, .user = user};
    watch->watch = hm_watch_open(daemon->loop, fd, events, on_module_ready, watch);
    if (!watch->watch) {
        hm_free(watch);
        return NULL;
    }
    return watch;
}

static void module_rewatch(struct hm_module_watch *watch, int events)
{
    hm_watch_set(watch->watch, events);
}

static void module_unwatch(struct hm_module_watch *watch)
{
    if (watch) {
        hm_watch_close(watch->watch);
        hm_free(watch);
    }
}

static void add_post(void *context, struct hm_module_ctx *ctx,
                     void (*run)(struct hm_module_ctx *ctx, void *argument), void *argument)
{
    const struct hm_daemon *daemon = context;
    hm_thread_queue_add(daemon->posts, ctx, run, argument);
}

static void make_secret(void *context, struct hm_bytes name, uint8_t out[HM_KEY_BYTES])
{
    const struct hm_daemon *daemon = context;
    hm_key_derive(&daemon->module_key, name, out);
}

static enum hm_status load_federation_key(void *context, const char *key_file, struct hm_buf *error)
{
    struct hm_daemon *daemon = context;
    HM_AUTO(hm_key_wipe) struct hm_key key = {0};
    enum hm_status status = hm_key_file_read(key_file, &key, error);
    if (status == HM_OK && hm_key_id(&key) == daemon->key_id) {
        hm_buf_printf(error,
                      "%s contains the cluster key, which must not be shared with other clusters; "
                      "generate a separate key with `hivemind keygen`",
                      key_file);
        status = HM_BAD_CONFIG;
    }
    if (status == HM_OK) {
        hm_transport_federate(daemon->transport, &key);
    }
    return status;
}

/* ---- sockets that outlive a restart of the node within this process ---- */

static void keep_sockets(void *context, const char *name, const int *fds, size_t count)
{
    const struct hm_daemon *daemon = context;
    hm_socket_handover_add(daemon->handover, name, fds, count);
}

static int take_socket(void *context, const char *name, size_t i)
{
    const struct hm_daemon *daemon = context;
    return hm_socket_handover_take(daemon->handover, name, i);
}

static const char *saved_socket_name(void *context, size_t i)
{
    const struct hm_daemon *daemon = context;
    return hm_socket_handover_name(daemon->handover, i);
}

static void drop_sockets(void *context, const char *name)
{
    const struct hm_daemon *daemon = context;
    hm_socket_handover_drop(daemon->handover, name);
}

/* ---- start and stop ---- */

/* Fills the table of counters: those of the daemon, then those of the caller. */
static void name_counters(struct hm_daemon *daemon, const struct hm_node_config *config)
{
    const struct hm_transport_counters *net = hm_transport_counters(daemon->transport);
    const struct hm_disk_times *disk = &daemon->disk_times;
    const struct hm_node_counter counters[COUNTERS_OWN] = {
        {HM_NODE_SYNC_P50, &disk->p50_us},
        {HM_NODE_SYNC_P99, &disk->p99_us},
        {"net.frames_in", &net->frames_in},
        {"net.frames_out", &net->frames_out},
        {"net.bytes_in", &net->bytes_in},
        {"net.bytes_out", &net->bytes_out},
        {"net.unsealed", &net->unsealed},
        {"net.unknown", &net->unknown},
        {"net.replayed", &net->replayed},
        {"net.astray", &net->misdirected},
        {"net.malformed", &net->malformed},
        {"net.turned_away", &net->turned_away},
        {"net.unfounded", &net->unmatched_icmp_errors},
        {"socket.malformed", &daemon->malformed_commands},
        {HM_NODE_MEMORY, &daemon->memory_bytes},
        {HM_NODE_RESERVE_USED, &disk->reserve_used},
        {HM_NODE_BUSY, &daemon->longest_busy_us},
        {HM_NODE_BACKLOG, &net->backlog_ms},
        {"net.forged", &net->forged},
        {"net.streams_in", &net->streams_in},
        {"net.streams_in_max", &net->streams_in_max},
        {"net.streams_out", &net->streams_out}};
    HM_ASSERT(config->counter_count <= COUNTERS_MAX - COUNTERS_OWN);
    memcpy(daemon->counters, counters, sizeof counters);
    for (size_t i = 0; i < config->counter_count; i++) {
        daemon->counters[COUNTERS_OWN + i] = config->counters[i];
    }
    daemon->counter_count = COUNTERS_OWN + config->counter_count;
}

static enum hm_status start_node(struct hm_daemon *daemon, const struct hm_daemon_config *config,
                                 struct hm_buf *error)
{
    struct hm_disk_file *files = NULL;
    size_t file_count = 0;
    struct hm_node_config node = *config->node;
    enum hm_status status = HM_OK;
    node.io = &daemon->io;
    node.counters = daemon->counters;
    node.counter_count = daemon->counter_count;
    node.syncs = &daemon->disk_times.all;
    node.durable = config->data != NULL;
    hm_token_hash_key(config->key, node.key_hash);
    node.second_key_id = hm_key_second_id(config->key);
    node.roots = hm_roots_of(config->key);
    node.boot_min = boot_least();
    node.join_count = known_addresses(config->join, config->join_count, node.join, node.join_entry);
    if (getrandom(&node.seed, sizeof node.seed, 0) != (ssize_t)sizeof node.seed ||
        getrandom(&node.secret, sizeof node.secret, 0) != (ssize_t)sizeof node.secret ||
        getrandom(node.key_seed, sizeof node.key_seed, 0) != (ssize_t)sizeof node.key_seed) {
        hm_buf_printf(error, "cannot get random bytes from the operating system");
        return HM_IO;
    }
    if (config->data) {
        status = hm_disk_load(config->data, &files, &file_count, error);
    }
    if (status == HM_OK) {
        daemon->node = hm_node_new(&node, error);
        status = daemon->node ? HM_OK : HM_BAD_CONFIG;
    }
    if (status == HM_OK) {
        status =
            hm_node_start(daemon->node, now_of(daemon), hm_wall_ms(), files, file_count, error);
        if (status != HM_OK && config->data) {
            hm_buf_printf(error, " (data directory: %s)", config->data);
        }
    }
    if (status == HM_OK) {
        struct hm_id id = hm_node_id(daemon->node);
        hm_transport_set_self(daemon->transport, &id);
        hm_transport_sign(daemon->transport, hm_node_own_key(daemon->node));
    }
    hm_wipe(node.key_seed, sizeof node.key_seed);
    hm_disk_files_free(files, file_count);
    return status;
}

static void on_settled(void *)
{
#ifdef __GLIBC__
    malloc_trim(0); /* returns memory that reading the configuration and joining needed */
#endif
}

enum hm_status hm_daemon_open(uv_loop_t *loop, const struct hm_daemon_config *config,
                              struct hm_daemon **out, struct hm_buf *error)
{
    struct hm_daemon *daemon = hm_alloc(1, sizeof *daemon);
    const struct hm_transport_events events = {daemon,
                                               on_received,
                                               on_stream_up,
                                               on_stream_down,
                                               on_refused,
                                               on_enroll,
                                               expects_enrollment,
                                               on_cluster_request,
                                               on_cluster_answered,
                                               on_stream_moves,
                                               authorize_receiver,
                                               knows_sender,
                                               is_control_key,
                                               is_impostor,
                                               is_priority_address};
    *daemon = (struct hm_daemon){
        .loop = loop,
        .events = config->events,
        .io = {daemon, module_watch, module_rewatch, module_unwatch, keep_sockets, take_socket,
               saved_socket_name, drop_sockets, add_post, make_secret, hm_port_lookup_scan,
               config->data, load_federation_key},
        .handover = config->handover,
        .armed = HM_NEVER,
        .key_id = hm_key_id(config->key),
        .addr = config->node->addr,
        .shared_user = config->shared_user,
    };
    hm_key_derive(config->key, hm_bytes_of_text("modules"), daemon->module_key.bytes);
    hm_process_hide_memory();
    hm_process_allow_descriptors();
    uv_update_time(loop);
    daemon->timer = hm_timer_open(loop, on_timer, daemon);
    daemon->transport = hm_transport_new(loop, &config->sockets, config->key, NULL, &events);
    name_counters(daemon, config->node);
    daemon->check = hm_alloc(1, sizeof *daemon->check);
    uv_check_init(loop, daemon->check);
    daemon->check->data = daemon;
    uv_check_start(daemon->check, on_turn);
    daemon->due = hm_alloc(1, sizeof *daemon->due);
    uv_idle_init(loop, daemon->due);
    daemon->prepare = hm_alloc(1, sizeof *daemon->prepare);
    uv_prepare_init(loop, daemon->prepare);
    daemon->prepare->data = daemon;
    uv_prepare_start(daemon->prepare, on_prepare);
    daemon->resolve = hm_timer_open(loop, on_resolve, daemon);
    daemon->settled = hm_timer_open(loop, on_settled, daemon);
    open_resolver(daemon, config->join, config->join_count);
    daemon->posts = hm_thread_queue_new(loop, before_module, daemon);
    hm_socket_handover_begin(daemon->handover);
    enum hm_status status = start_node(daemon, config, error);
    if (status != HM_OK) {
        hm_daemon_close(daemon);
        return status;
    }
    if (config->control_fd > 0) {
        const struct hm_control_events commands = {daemon, on_control, on_control_closed,
                                                   &daemon->malformed_commands};
        daemon->control = hm_control_adopt(loop, config->control_fd, &commands);
    }
    hm_socket_handover_end(daemon->handover);
    daemon->disk = hm_disk_new(loop, config->data, &daemon->disk_times, on_disk_done, daemon);
    daemon->background_disk = hm_disk_new(loop, config->data, NULL, on_disk_done, daemon);
    drain_actions(daemon);
    daemon->computed_us = hm_thread_cpu_us(); /* startup does not count as a stall */
    *out = daemon;
    return HM_OK;
}

void hm_daemon_stop(struct hm_daemon *daemon)
{
    hm_node_stop(daemon->node, now_of(daemon));
    drain_actions(daemon);
    hm_transport_flush(daemon->transport); /* the loop may not run again */
}

void hm_daemon_reload(struct hm_daemon *daemon, const struct hm_conf_node *const *sections,
                      const struct hm_conf_node *root, const char *const *join, size_t join_count)
{
    struct hm_addr addresses[HM_NODE_JOIN_MAX];
    uint8_t entries[HM_NODE_JOIN_MAX];
    size_t known = known_addresses(join, join_count, addresses, entries);
    hm_resolver_free(daemon->resolver);
    open_resolver(daemon, join, join_count);
    hm_node_set_join(daemon->node, addresses, entries, known, 0);
    hm_node_reload(daemon->node, now_of(daemon), sections, root);
    drain_actions(daemon);
    hm_timer_set(daemon->settled, RELOADED_MS);
}

struct hm_node *hm_daemon_node(struct hm_daemon *daemon)
{
    return daemon->node;
}

void hm_daemon_close(struct hm_daemon *daemon)
{
    if (!daemon) {
        return;
    }
    if (daemon->stopped) {
        /* Send the node's final messages now, while all subsystems still exist: a failing stream
         * invokes callbacks. */
        hm_transport_flush(daemon->transport);
    }
    hm_handle_close((uv_handle_t *)daemon->check);
    hm_handle_close((uv_handle_t *)daemon->due);
    hm_handle_close((uv_handle_t *)daemon->prepare);
    hm_timer_close(daemon->settled);
    hm_timer_close(daemon->resolve);
    hm_resolver_free(daemon->resolver);
    hm_control_free(daemon->control);
    hm_disk_free(daemon->disk);
    hm_disk_free(daemon->background_disk);
    hm_transport_free(daemon->transport);
    hm_timer_close(daemon->timer);
    hm_node_free(daemon->node); /* modules close their watches and end their threads */
    hm_thread_queue_free(daemon->posts);
    hm_key_wipe(&daemon->module_key);
    hm_free(daemon);
}
