/* hivemind-lite: announces a device or container to a cluster without being a member of it. It uses
 * one socket and one poll loop. */
#include "core/crypto/seal.h"
#include "core/io/disk/key_file.h"
#include "core/io/os/crash_report.h"
#include "core/io/os/interface_addresses.h"
#include "core/io/os/process.h"
#include "core/programs/lite/address_monitor.h"
#include "core/programs/lite/options.h"

#include <hivemind/system.h>

#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <sodium.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#define FRAME_BYTES_MAX 2048
#define EXIT_FAILED     1
#define EXIT_SILENT     4

/* A lookup of the --join names. While `has_thread` is set, the thread owns the later fields. */
struct join_lookup {
    pthread_t thread;
    bool has_thread;
    struct lite_join_name joins[LITE_JOIN_MAX]; /* a copy, in which the lookup stores its errors */
    size_t join_count;
    struct hm_addr addrs[LITE_TARGETS_MAX];
    size_t addr_count;
};

struct lite {
    struct lite_options options;
    struct lite_lease lease;
    struct hm_sealer sealer;
    struct hm_key key; /* the cluster key */
    struct lite_socket socket;
    struct join_lookup lookup;
    struct hm_buf config;
    struct hm_buf payload;
    struct hm_buf frame;
    bool outage_reported; /* report an outage only once, until the client is registered again */
};

static volatile sig_atomic_t stopping;

static void on_signal(int)
{
    stopping = 1;
}

/* ---- identity ---- */

/* Creates the file with the private key, and its directories. HM_EXISTS: another process was first.
 */
static enum hm_status generate_secret(const char *path, struct hm_key *out, struct hm_buf *error)
{
    for (const char *slash = path; *slash && (slash = strchr(slash + 1, '/'));) {
        HM_LOCAL(hm_buf, directory);
        hm_buf_append(&directory, path, (size_t)(slash - path));
        /* A failure is reported when the file is created. */
        (void)mkdir(hm_buf_text(&directory), 0700);
    }
    return hm_key_file_generate(path, out, error);
}

/* Derives the key, and with it the id, from the private key file and the name, so that clients with
 * different names can share the file. False, after printing the reason: the file is unusable. */
static bool load_key(const struct lite_options *options, struct hm_node_key *key)
{
    HM_LOCAL(hm_buf, error);
    struct hm_key secret;
    uint8_t seed[HM_KEY_BYTES];
    enum hm_status status = HM_EXISTS;
    if (access(options->private_key, F_OK) != 0) {
        status = generate_secret(options->private_key, &secret, &error);
    }
    if (status == HM_EXISTS) {
        hm_buf_clear(&error);
        status = hm_key_file_read(options->private_key, &secret, &error);
    }
    if (status != HM_OK) {
        lite_print_warning("cannot load this client's private key (--private-key): %.*s",
                           HM_TEXT(error));
        return false;
    }
    hm_key_derive(&secret, hm_name_bytes(&options->name), seed);
    hm_node_key_init(key, seed);
    hm_wipe(seed, sizeof seed);
    hm_key_wipe(&secret);
    return true;
}

/* ---- the socket ---- */

/* Sends a keepalive. */
static void send_payload(struct lite *lite, hm_ms now)
{
    bool should_continue = hm_addr_equal(&lite->socket.peer, &lite->lease.current) &&
                           !lite_socket_has_moved(&lite->socket);
    bool connected = should_continue || lite_socket_connect(&lite->socket, &lite->lease.current);

    hm_buf_clear(&lite->frame);
    hm_seal_shared(&lite->sealer, 0, hm_buf_view(&lite->payload), &lite->frame);
    if (!connected || send(lite->socket.fd, lite->frame.data, lite->frame.size, 0) < 0) {
        lite_lease_unreachable(&lite->lease, now);
    }
}

/* ---- status messages ---- */

static void list_joins(const struct lite *lite, char *out, size_t size)
{
    out[0] = '\0';
    for (size_t i = 0; i < lite->options.join_count; i++) {
        const struct lite_join_name *target = &lite->options.joins[i];
        size_t used = strlen(out);
        snprintf(out + used, size - used, "%s%s%s%s%s", i ? ", " : "", target->text,
                 target->why ? " (" : "", target->why ? target->why : "", target->why ? ")" : "");
    }
}

static void report_outage(const struct lite *lite)
{
    char joins[1024];
    list_joins(lite, joins, sizeof joins);
    if (lite->lease.holder_count + lite->lease.join_count == 0) {
        lite_print_warning("cannot resolve any --join address: %s", joins);
    } else {
        lite_print_warning(
            "no response from %s: unreachable, not a cluster member, or using a different "
            "cluster key (local key ID: %08x)",
            joins, lite->sealer.key_id);
    }
}

static void *run_lookup(void *context)
{
    struct join_lookup *lookup = context;
    lookup->addr_count =
        lite_look_up(lookup->joins, lookup->join_count, lookup->addrs, LITE_TARGETS_MAX);
    return NULL;
}

static void apply_lookup(struct lite *lite)
{
    const struct join_lookup *lookup = &lite->lookup;
    memcpy(lite->options.joins, lookup->joins, sizeof lite->options.joins);
    lite_lease_set_joins(&lite->lease, lookup->addrs, lookup->addr_count);
}

/* Resolves the --join names again, because their addresses may have changed. Uses a thread, so that
 * an unresponsive DNS server delays neither keepalives nor the withdrawal. */
static void start_lookup(struct lite *lite)
{
    struct join_lookup *lookup = &lite->lookup;
    if (lookup->has_thread || lite->lease.withdrawing) {
        return;
    }
    lookup->has_thread = hm_thread_start(&lookup->thread, NULL, run_lookup, lookup) == 0;
    if (!lookup->has_thread) {
        run_lookup(lookup);
        apply_lookup(lite);
    }
}

/* Applies the result of a finished lookup, unless the client no longer needs other addresses. */
static void collect_lookup(struct lite *lite)
{
    if (lite->lookup.has_thread && pthread_tryjoin_np(lite->lookup.thread, NULL) == 0) {
        lite->lookup.has_thread = false;
        if (!lite->lease.is_held && !lite->lease.withdrawing) {
            apply_lookup(lite);
        }
    }
}

/* Prints a change of the lease's state. Returns true if the program must exit with `*code`. */
static bool report_state_change(struct lite *lite, enum lite_lease_event news,
                                const struct hm_addr *from, int *code)
{
    const char *addr = HM_ADDR_TEXT(from);
    switch (news) {
    case LITE_LEASED:
    case LITE_COMMITTED:
        lite->outage_reported = false;
        lite_print_info("%s is registered through %s%s", lite->options.name.text, addr,
                        news == LITE_LEASED ? ", not committed yet" : " and served");
        return false;
    case LITE_LIMITED:
        lite->outage_reported = false;
        lite_print_warning("%s is registered through %s, but %s%s", lite->options.name.text, addr,
                           lite->lease.committed ? "a virtual host was rejected: " : "",
                           lite->lease.reason);
        return false;
    case LITE_REFUSED:
        lite_print_warning("rejected by %s: %s", addr, lite->lease.reason);
        *code = EXIT_FAILED;
        return lite->options.once;
    case LITE_SILENT:
    case LITE_LOST:
        if (!lite->outage_reported) {
            report_outage(lite);
        }
        lite->outage_reported = true;
        if (news == LITE_LOST) {
            lite_print_warning("the lease of %s has expired; its services are no longer registered",
                               lite->options.name.text);
        }
        *code = EXIT_SILENT;
        if (!lite->options.once) {
            start_lookup(lite);
        }
        return lite->options.once;
    case LITE_WITHDRAWN:
        lite_print_info("%s is withdrawn", lite->options.name.text);
        *code = 0;
        return true;
    case LITE_ABANDONED:
        lite_print_warning(
            "cannot withdraw %s: no node accepted the request. The services will be removed "
            "when the lease expires",
            lite->options.name.text);
        *code = EXIT_FAILED;
        return true;
    default:
        return false;
    }
}

static bool receive_datagrams(struct lite *lite, int *code)
{
    uint8_t bytes[FRAME_BYTES_MAX];
    for (;;) {
        ssize_t size = recv(lite->socket.fd, bytes, sizeof bytes, 0);
        hm_ms now = hm_now_ms();
        uint64_t cluster;
        if (size < 0 && errno == EINTR) {
            continue;
        }
        if (size < 0) {
            if (errno == ECONNREFUSED || errno == EHOSTUNREACH || errno == ENETUNREACH) {
                lite_lease_unreachable(&lite->lease, now);
            }
            return false;
        }
        hm_buf_clear(&lite->payload);
        if (hm_open_shared(&lite->key, (struct hm_bytes){bytes, (size_t)size}, &cluster,
                           &lite->payload) == HM_OK) {
            struct hm_addr from = lite->socket.peer;
            enum lite_lease_event news =
                lite_lease_receive(&lite->lease, now, hm_buf_view(&lite->payload));
            if (report_state_change(lite, news, &from, code)) {
                return true;
            }
        }
    }
}

static void wait_for_it(struct lite *lite, const sigset_t *waiting)
{
    struct pollfd polls[] = {{.fd = lite->socket.fd, .events = POLLIN},
                             {.fd = lite->socket.watch_fd, .events = POLLIN}};
    hm_ms now = hm_now_ms();
    hm_ms at = lite_lease_deadline(&lite->lease);
    hm_ms wait = at > now ? at - now : 0;
    struct timespec timeout = {.tv_sec = (time_t)(wait / 1000),
                               .tv_nsec = (long)(wait % 1000) * 1000000};
    if (ppoll(polls, 2, at == HM_NEVER ? NULL : &timeout, waiting) > 0 && polls[1].revents) {
        hm_route_watch_read(lite->socket.watch_fd);
        if (lite->socket.fd < 0 || lite_socket_has_moved(&lite->socket)) {
            lite_socket_close(&lite->socket);
            lite_lease_moved(&lite->lease, hm_now_ms());
        }
    }
}

static int keep_lease(struct lite *lite)
{
    int code = 0;
    sigset_t blocked;
    sigset_t before;
    struct sigaction action = {.sa_handler = on_signal};
    sigemptyset(&blocked);
    sigaddset(&blocked, SIGTERM);
    sigaddset(&blocked, SIGINT);
    sigprocmask(SIG_BLOCK, &blocked, &before); /* so that no signal arrives between the check and
                                                  the wait */
    sigdelset(&before, SIGTERM); /* the signals may have been blocked by the parent process */
    sigdelset(&before, SIGINT);
    sigaction(SIGTERM, &action, NULL);
    sigaction(SIGINT, &action, NULL);
    for (;;) {
        enum lite_lease_event news;
        hm_ms now = hm_now_ms();
        if (stopping && !lite->lease.withdrawing && !lite_lease_withdraw(&lite->lease, now)) {
            return 0;
        }
        collect_lookup(lite);
        hm_buf_clear(&lite->payload);
        bool sends = lite_lease_tick(&lite->lease, now, &lite->payload, &news);
        if (report_state_change(lite, news, &lite->lease.current, &code)) {
            return code;
        }
        if (sends) {
            send_payload(lite, now);
        }
        wait_for_it(lite, &before);
        if (lite->socket.fd >= 0 && receive_datagrams(lite, &code)) {
            return code;
        }
    }
}

int main(int argc, char **argv)
{
    static struct lite lite = {.socket = {.fd = -1}};
    HM_LOCAL(hm_buf, error);
    int code;
    signal(SIGPIPE, SIG_IGN); /* keep running if the reader of stderr exits */
    if (!lite_options_read(&lite.options, argc, argv, &code)) {
        return code;
    }
    if (sodium_init() < 0) {
        lite_print_warning("cannot get random bytes from the operating system");
        return EXIT_FAILED;
    }
    hm_process_hide_memory();
    hm_crash_report_install();
    if (hm_key_file_read(lite.options.key, &lite.key, &error) != HM_OK) {
        lite_print_warning("%.*s", HM_TEXT(error));
        return EXIT_FAILED;
    }
    if (error.size > 0) {
        lite_print_warning("%.*s", HM_TEXT(error));
    }
    struct hm_node_key own;
    if (!load_key(&lite.options, &own)) {
        return EXIT_FAILED;
    }
    uint64_t salt;
    randombytes_buf(&salt, sizeof salt);
    hm_sealer_init(&lite.sealer, &lite.key, salt);
    hm_message_encode(&lite.config, &(struct hm_message){.kind = HM_MSG_host_config,
                                                         .host_config = lite.options.config});
    lite.lease = (struct lite_lease){.name = lite.options.name,
                                     .version = {hm_wall_ms(), 2},
                                     .config = hm_buf_view(&lite.config),
                                     .interval_ms = lite.options.interval_ms};
    lite.lease.key = own;
    hm_node_key_fini(&own);
    lite.lease.id = hm_lite_id_of(&lite.lease.key.id);
    /* Replies are unsigned and can be replayed. Only the random call number binds them to this
     * process. */
    randombytes_buf(&lite.lease.call, sizeof lite.lease.call);
    lite.lease.call >>= 2;
    lite.socket.watch_fd = hm_route_watch();
    lite_lookup_init();
    memcpy(lite.lookup.joins, lite.options.joins, sizeof lite.lookup.joins);
    lite.lookup.join_count = lite.options.join_count;
    run_lookup(&lite.lookup);
    apply_lookup(&lite);
    lite_lease_start(&lite.lease, hm_now_ms());
    code = keep_lease(&lite);
    hm_sealer_fini(&lite.sealer);
    hm_key_wipe(&lite.key);
    hm_buf_fini(&lite.config);
    hm_buf_fini(&lite.payload);
    hm_buf_fini(&lite.frame);
    lite_socket_close(&lite.socket);
    return code;
}
