/* Tests the DNS server over real sockets on loopback. */
#include "core/base/memory.h"
#include "dns_processor/server/server.h"
#include "dns_processor/server/socket.h"
#include "tests/unit/dns/dns_fixture.h"
#include "tests/unit/process_name.h"
#include "tests/unit/test.h"

#include <arpa/inet.h>
#include <errno.h>
#include <pthread.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#define DEADLINE_S 20 /* timeout for every expected reply */

struct running {
    struct dns_fixture fixture;
    struct hm_dns_server *server;
};

static struct hm_dns_server_config config_of(struct running *running, const struct hm_addr *listen,
                                             size_t count)
{
    return (struct hm_dns_server_config){
        .map = running->fixture.map,
        .listen = listen,
        .listen_count = count,
        .threads = 2,
        .udp_payload = HM_DNS_UDP_DEFAULT,
        .tcp_connections = 4,
        .tcp_idle_ms = 60000,
    };
}

static void start(struct running *running, const struct hm_dns_server_config *config)
{
    struct hm_buf error = {0};
    enum hm_status status = hm_dns_server_start(config, &error, &running->server);
    if (status != HM_OK) {
        print_error("%.*s\n", (int)error.size, (const char *)error.data);
    }
    assert_int_equal(status, HM_OK);
    hm_buf_fini(&error);
}

static void start_on(struct running *running, const char *addr, unsigned tcp_idle_ms)
{
    struct hm_addr listen_at;
    assert_true(hm_addr_parse(addr, 0, &listen_at));
    struct hm_dns_server_config config = config_of(running, &listen_at, 1);
    config.tcp_idle_ms = tcp_idle_ms;
    start(running, &config);
}

static int set_up(void **state)
{
    static struct running running;
    memset(&running, 0, sizeof running);
    dns_fixture_init(&running.fixture);
    dns_put_addresses(&running.fixture, "web.corp.internal", 2, 2, 8);
    dns_put_addresses(&running.fixture, "many.corp.internal", 3500, 3500, 0);
    urcu_qsbr_thread_offline();
    *state = &running;
    return 0;
}

static int tear_down(void **state)
{
    struct running *running = *state;
    if (running->server) {
        hm_dns_server_stop(running->server);
    }
    urcu_qsbr_thread_online();
    dns_fixture_fini(&running->fixture);
    return 0;
}

static int connected_to(const char *ip, uint16_t port, int type)
{
    bool v6 = strchr(ip, ':') != NULL;
    int fd = socket(v6 ? AF_INET6 : AF_INET, type | SOCK_CLOEXEC, 0);
    assert_true(fd >= 0);
    struct timeval deadline = {.tv_sec = DEADLINE_S};
    assert_int_equal(setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &deadline, sizeof deadline), 0);
    struct sockaddr_in v4_address = {.sin_family = AF_INET, .sin_port = htons(port)};
    struct sockaddr_in6 v6_address = {.sin6_family = AF_INET6, .sin6_port = htons(port)};
    int failed;
    if (v6) {
        assert_int_equal(inet_pton(AF_INET6, ip, &v6_address.sin6_addr), 1);
        failed = connect(fd, (struct sockaddr *)&v6_address, sizeof v6_address);
    } else {
        assert_int_equal(inet_pton(AF_INET, ip, &v4_address.sin_addr), 1);
        failed = connect(fd, (struct sockaddr *)&v4_address, sizeof v4_address);
    }
    assert_int_equal(failed, 0);
    return fd;
}

static int dial(struct running *running, const char *ip, int type)
{
    return connected_to(ip, hm_dns_server_address(running->server, 0).port, type);
}

/* Sends a query, with a length prefix if `framed` is true. */
static void send_query(int fd, const char *name, ldns_rr_type type, bool framed)
{
    size_t size;
    uint8_t *question = dns_build_query(&(struct dns_query_spec){name, type}, &size);
    uint8_t packet[600];
    hm_dns_put16(packet, (uint16_t)size);
    memcpy(packet + 2, question, size);
    LDNS_FREE(question);
    size_t skip = framed ? 0 : 2;
    assert_int_equal(send(fd, packet + skip, size + 2 - skip, MSG_NOSIGNAL), size + 2 - skip);
}

static void send_question(int fd, const char *name, bool framed)
{
    send_query(fd, name, LDNS_RR_TYPE_A, framed);
}

/* Reads one length-prefixed response. Returns its record count, or -1 if the connection was
 * closed. */
static int read_answer(int fd)
{
    static uint8_t packet[HM_DNS_TCP_MAX];
    uint8_t length[2];
    ssize_t came = recv(fd, length, 2, MSG_WAITALL);
    if (came != 2) {
        assert_true(came == 0 || errno == ECONNRESET); /* not a timeout */
        return -1;
    }
    size_t size = hm_dns_get16(length);
    assert_true(size >= HM_DNS_HEADER_SIZE);
    assert_int_equal(recv(fd, packet, size, MSG_WAITALL), size);
    return hm_dns_get16(packet + 6);
}

static void assert_udp_answers(int fd)
{
    uint8_t packet[HM_DNS_UDP_MAX];
    send_question(fd, "web.corp.internal", false);
    assert_true(recv(fd, packet, sizeof packet, 0) > HM_DNS_HEADER_SIZE);
    assert_int_equal(hm_dns_get16(packet + 6), 2);
    close(fd);
}

TEST(test_a_standard_resolver_gets_answers, set_up, tear_down)
{
    struct running *running = *test_state;
    start_on(running, "127.0.0.1", 60000);
    ldns_resolver *resolver = ldns_resolver_new();
    ldns_rdf *ip = ldns_rdf_new_frm_str(LDNS_RDF_TYPE_A, "127.0.0.1");
    assert_int_equal(ldns_resolver_push_nameserver(resolver, ip), LDNS_STATUS_OK);
    ldns_resolver_set_port(resolver, hm_dns_server_address(running->server, 0).port);
    ldns_resolver_set_recursive(resolver, false);
    const struct {
        const char *name;
        size_t records;
    } rows[] = {{"web.corp.internal", 2}, {"many.corp.internal", 3500}}; /* the second needs TCP */
    for (size_t i = 0; i < 2; i++) {
        ldns_rdf *name = ldns_dname_new_frm_str(rows[i].name);
        ldns_pkt *packet = NULL;
        assert_int_equal(
            ldns_resolver_send(&packet, resolver, name, LDNS_RR_TYPE_A, LDNS_RR_CLASS_IN, 0),
            LDNS_STATUS_OK);
        assert_int_equal(ldns_pkt_ancount(packet), rows[i].records);
        ldns_pkt_free(packet);
        ldns_rdf_deep_free(name);
    }
    ldns_rdf_deep_free(ip);
    ldns_resolver_deep_free(resolver);
    struct hm_dns_counters counters = hm_dns_server_counters(running->server);
    assert_true(counters.truncated > 0);
    assert_int_equal(hm_dns_counters_queries(&counters) - counters.truncated, 2);
    assert_int_equal(counters.over_tcp, 1);
    assert_int_equal(hm_dns_counters_of(&counters, HM_DNS_NOERROR),
                     hm_dns_counters_queries(&counters));
}

TEST(test_wildcards_answer_from_the_address_queried, set_up, tear_down)
{
    struct running *running = *test_state;
    struct hm_addr both[2];
    assert_true(hm_addr_parse("0.0.0.0", 0, &both[0]));
    assert_true(hm_addr_parse("::", 0, &both[1]));
    struct hm_dns_server_config config = config_of(running, both, 2);
    start(running, &config);
    /* A connected socket accepts only datagrams from the address that it queried. */
    assert_udp_answers(dial(running, "127.0.0.2", SOCK_DGRAM));
    assert_udp_answers(dial(running, "127.0.0.3", SOCK_DGRAM));
    int v6 = connected_to("::1", hm_dns_server_address(running->server, 1).port, SOCK_DGRAM);
    assert_udp_answers(v6);
}

TEST(test_udp_survives_bursts_and_garbage, set_up, tear_down)
{
    struct running *running = *test_state;
    start_on(running, "127.0.0.1", 60000);
    int fd = dial(running, "127.0.0.1", SOCK_DGRAM);
    static const uint8_t garbage[HM_DNS_UDP_MAX + 100];
    const size_t sizes[] = {0, 1, 11, 12, 40, HM_DNS_UDP_MAX, sizeof garbage};
    for (size_t i = 0; i < sizeof sizes / sizeof *sizes; i++) {
        assert_int_equal(send(fd, garbage, sizes[i], 0), sizes[i]);
    }
    for (size_t i = 0; i < 40; i++) {
        send_question(fd, "web.corp.internal", false);
    }
    uint8_t packet[HM_DNS_UDP_MAX];
    for (size_t answered = 0, refused = 0; answered + refused < 44;) {
        assert_true(recv(fd, packet, sizeof packet, 0) >= HM_DNS_HEADER_SIZE);
        answered += (packet[3] & 15) == HM_DNS_NOERROR;
        refused += (packet[3] & 15) == HM_DNS_FORMERR;
        assert_true(answered <= 40 && refused <= 4);
    }
    close(fd);
}

TEST(test_tcp_accepts_pipelined_and_fragmented_queries, set_up, tear_down)
{
    struct running *running = *test_state;
    start_on(running, "::1", 60000);
    int fd = dial(running, "::1", SOCK_STREAM);
    for (size_t i = 0; i < 50; i++) {
        send_question(fd, "web.corp.internal", true);
    }
    for (size_t i = 0; i < 50; i++) {
        assert_int_equal(read_answer(fd), 2);
    }
    size_t size;
    uint8_t *question =
        dns_build_query(&(struct dns_query_spec){"web.corp.internal", LDNS_RR_TYPE_A}, &size);
    uint8_t length[2];
    hm_dns_put16(length, (uint16_t)size);
    for (size_t i = 0; i < size + 2; i++) {
        assert_int_equal(send(fd, i < 2 ? length + i : question + i - 2, 1, 0), 1);
    }
    LDNS_FREE(question);
    assert_int_equal(read_answer(fd), 2);
    send_question(fd, "web.corp.internal", true);
    assert_int_equal(shutdown(fd, SHUT_WR), 0); /* queries sent earlier still get responses */
    assert_int_equal(read_answer(fd), 2);
    assert_int_equal(read_answer(fd), -1);
    close(fd);
}

/* A client that requests megabytes and reads slowly has one response buffered at a time, and
 * receives all responses. */
TEST(test_tcp_buffers_one_response_for_a_slow_reader, set_up, tear_down)
{
    struct running *running = *test_state;
    start_on(running, "127.0.0.1", 60000);
    int fd = dial(running, "127.0.0.1", SOCK_STREAM);
    for (size_t i = 0; i < 300; i++) { /* 16 MiB of answers */
        send_question(fd, "many.corp.internal", true);
    }
    int other = dial(running, "127.0.0.1", SOCK_STREAM);
    send_question(other, "web.corp.internal", true);
    assert_int_equal(read_answer(other), 2);
    close(other);
    for (size_t i = 0; i < 300; i++) {
        assert_int_equal(read_answer(fd), 3500);
    }
    close(fd);
}

/* A multi-message response, like a zone transfer. */
struct long_answer {
    struct hm_dns_transfer_handler transfer_handler;
    struct hm_dns_stream stream;
    unsigned messages;
    unsigned written; /* read by the test while the server's thread writes */
    int ended;        /* 1: complete; -1: the connection closed early */
};

static size_t write_long(uint8_t *out, unsigned id)
{
    memset(out, 0, HM_DNS_TCP_MAX);
    hm_dns_put16(out + 6, (uint16_t)id); /* the value that read_answer returns */
    return HM_DNS_TCP_MAX;
}

static size_t next_long(struct hm_dns_stream *stream, uint8_t *out)
{
    struct long_answer *answer =
        (struct long_answer *)(void *)((char *)stream - offsetof(struct long_answer, stream));
    unsigned written = __atomic_add_fetch(&answer->written, 1, __ATOMIC_SEQ_CST);
    stream->done = written == answer->messages;
    return write_long(out, written);
}

static void end_long(struct hm_dns_stream *stream, bool is_complete)
{
    struct long_answer *answer =
        (struct long_answer *)(void *)((char *)stream - offsetof(struct long_answer, stream));
    __atomic_store_n(&answer->ended, is_complete ? 1 : -1, __ATOMIC_SEQ_CST);
}

static size_t start_long(struct hm_dns_transfer_handler *transfer_handler,
                         struct hm_dns_answerer *answerer, const struct hm_dns_client *client,
                         struct hm_bytes packet, const struct hm_dns_query *query, uint8_t *out,
                         enum hm_dns_rcode *rcode)
{
    struct long_answer *answer = (struct long_answer *)(void *)transfer_handler;
    (void)packet;
    (void)rcode;
    assert_true(client->tcp && query->type == HM_DNS_AXFR);
    answerer->stream = &answer->stream;
    answer->written = 1;
    return write_long(out, 1);
}

static void start_transferring(struct running *running, struct long_answer *answer,
                               unsigned messages, unsigned tcp_idle_ms)
{
    *answer = (struct long_answer){
        .transfer_handler = {.answer = start_long},
        .stream = {.next = next_long, .end = end_long},
        .messages = messages,
    };
    struct hm_addr listen_at;
    assert_true(hm_addr_parse("127.0.0.1", 0, &listen_at));
    struct hm_dns_server_config config = config_of(running, &listen_at, 1);
    config.transfer_handler = &answer->transfer_handler;
    config.tcp_idle_ms = tcp_idle_ms;
    start(running, &config);
}

TEST(test_tcp_sends_a_multi_message_answer, set_up, tear_down)
{
    struct running *running = *test_state;
    struct long_answer answer;
    start_transferring(running, &answer, 1000, 60000);
    int fd = dial(running, "127.0.0.1", SOCK_STREAM);
    send_query(fd, "corp.internal", LDNS_RR_TYPE_AXFR, true);
    send_question(fd, "web.corp.internal", true); /* served after the transfer */
    assert_int_equal(read_answer(fd), 1);
    int other = dial(running, "127.0.0.1", SOCK_STREAM);
    for (size_t i = 0; i < 100; i++) { /* the transfer is not read meanwhile */
        send_question(other, "web.corp.internal", true);
        assert_int_equal(read_answer(other), 2);
    }
    close(other);
    /* Messages of 64 KiB. */
    assert_in_range(__atomic_load_n(&answer.written, __ATOMIC_SEQ_CST), 1, 300);
    for (int i = 2; i <= 1000; i++) {
        assert_int_equal(read_answer(fd), i);
    }
    assert_int_equal(read_answer(fd), 2);
    assert_int_equal(__atomic_load_n(&answer.ended, __ATOMIC_SEQ_CST), 1);
    close(fd);
}

TEST(test_tcp_ends_a_stalled_answer, set_up, tear_down)
{
    struct running *running = *test_state;
    struct long_answer answer;
    start_transferring(running, &answer, 1000, 200);
    int fd = dial(running, "127.0.0.1", SOCK_STREAM);
    send_query(fd, "corp.internal", LDNS_RR_TYPE_AXFR, true);
    assert_int_equal(read_answer(fd), 1);
    int other = dial(running, "127.0.0.1", SOCK_STREAM); /* idle, so it is closed after `fd` */
    while (read_answer(other) >= 0) {
    }
    hm_dns_server_stop(running->server);
    running->server = NULL;
    assert_int_equal(answer.ended, -1);
    assert_in_range(answer.written, 1, 300);
    close(other);
    close(fd);
}

TEST(test_tcp_closes_idle_and_malformed_connections, set_up, tear_down)
{
    struct running *running = *test_state;
    start_on(running, "127.0.0.1", 30);
    int silent = dial(running, "127.0.0.1", SOCK_STREAM);
    assert_int_equal(read_answer(silent), -1);
    close(silent);
    int half = dial(running, "127.0.0.1", SOCK_STREAM);
    assert_int_equal(send(half, "\0", 1, MSG_NOSIGNAL), 1);
    assert_int_equal(read_answer(half), -1);
    close(half);
    int huge = dial(running, "127.0.0.1", SOCK_STREAM);
    assert_int_equal(send(huge, "\xff\xff", 2, MSG_NOSIGNAL), 2);
    assert_int_equal(read_answer(huge), -1);
    close(huge);
    int empty = dial(running, "127.0.0.1", SOCK_STREAM);
    assert_int_equal(send(empty, "\0\0", 2, MSG_NOSIGNAL), 2);
    assert_int_equal(read_answer(empty), -1);
    close(empty);
}

TEST(test_tcp_a_flood_closes_the_oldest, set_up, tear_down)
{
    struct running *running = *test_state;
    start_on(running, "127.0.0.1", 60000);
    int fds[5];
    for (size_t i = 0; i < 5; i++) { /* one more than the connection limit */
        if (i == 4) {
            send_question(fds[0], "web.corp.internal", true);
            assert_int_equal(read_answer(fds[0]), 2);
        }
        fds[i] = dial(running, "127.0.0.1", SOCK_STREAM);
        send_question(fds[i], "web.corp.internal", true);
        assert_int_equal(read_answer(fds[i]), 2);
    }
    assert_int_equal(read_answer(fds[1]), -1); /* the longest idle connection */
    send_question(fds[0], "web.corp.internal", true);
    assert_int_equal(read_answer(fds[0]), 2);
    send_question(fds[4], "web.corp.internal", true);
    assert_int_equal(read_answer(fds[4]), 2);
    for (size_t i = 0; i < 5; i++) {
        close(fds[i]);
    }
}

static void run(struct running *running)
{
    struct hm_buf error = {0};
    assert_int_equal(hm_dns_server_run(running->server, &error), HM_OK);
    hm_buf_fini(&error);
}

TEST(test_listen_addresses_are_added_and_removed_at_runtime, set_up, tear_down)
{
    struct running *running = *test_state;
    start_on(running, "127.0.0.1", 60000);
    struct hm_addr first = hm_dns_server_address(running->server, 0);
    struct hm_addr second;
    int connection = dial(running, "127.0.0.1", SOCK_STREAM);
    assert_int_equal(hm_dns_server_open(running->server, &first, NULL), HM_BUSY);
    run(running); /* a failed open does not affect existing connections */
    send_question(connection, "web.corp.internal", true);
    assert_int_equal(read_answer(connection), 2);
    close(connection);
    assert_true(hm_addr_parse("127.0.0.2", 0, &second));
    assert_int_equal(hm_dns_server_open(running->server, &second, NULL), HM_OK);
    run(running);
    assert_int_equal(hm_dns_server_address_count(running->server), 2);
    second = hm_dns_server_address(running->server, 1);
    assert_udp_answers(connected_to("127.0.0.1", first.port, SOCK_DGRAM));
    assert_udp_answers(connected_to("127.0.0.2", second.port, SOCK_DGRAM));
    hm_dns_server_close(running->server, 0);
    int early = connected_to("127.0.0.2", second.port, SOCK_DGRAM);
    send_question(early, "web.corp.internal", false); /* queued in the socket */
    run(running);
    assert_udp_answers(early);
    assert_int_equal(hm_dns_server_address_count(running->server), 1);
    int free_again = hm_dns_socket_udp(&first, true, NULL);
    assert_true(free_again >= 0);
    close(free_again);
    struct hm_dns_counters counters = hm_dns_server_counters(running->server);
    assert_true(hm_dns_counters_queries(&counters) >= 4); /* includes closed listeners */
}

/* Checks that the "address in use" error identifies this process. */
static void assert_in_use(struct running *running, const struct hm_addr *addr, const char *protocol)
{
    struct hm_dns_server_config config = config_of(running, addr, 1);
    struct hm_dns_server *other = NULL;
    struct hm_buf error = {0};
    char address[HM_ADDR_TEXT_BYTES];
    char wanted[256];
    assert_int_equal(hm_dns_server_start(&config, &error, &other), HM_BUSY);
    hm_put_u8(&error, 0);
    const char *owner = test_describe_port_owner((const char *)error.data, addr->port);
    snprintf(wanted, sizeof wanted, "%s %s is in use by %s; set dns.listen to choose the addresses",
             protocol, hm_addr_format(addr, address), owner);
    assert_string_equal((const char *)error.data, wanted);
    hm_buf_fini(&error);
}

TEST(test_a_port_in_use_is_reported, set_up, tear_down)
{
    struct running *running = *test_state;
    const char *const addresses[] = {"127.0.0.1", "::1"};
    for (size_t i = 0; i < 2; i++) {
        start_on(running, addresses[i], 60000);
        struct hm_addr taken = hm_dns_server_address(running->server, 0);
        assert_in_use(running, &taken, "UDP");
        hm_dns_server_stop(running->server);
        running->server = NULL;
        struct hm_buf error = {0};
        struct hm_addr bound = taken;
        int fd = hm_dns_socket_tcp(&bound, &error);
        assert_true(fd >= 0);
        assert_in_use(running, &taken, "TCP");
        close(fd);
        hm_buf_fini(&error);
    }
}

/* ---- sockets that outlive a server ---- */

struct fd_store {
    struct {
        char name[64];
        int fd;
    } sockets[16];
    size_t count;
};

static void keep(void *context, const char *name, const int *fds, size_t count)
{
    struct fd_store *fd_store = context;
    for (size_t i = 0; i < count; i++) {
        assert_true(fd_store->count < 16 && strlen(name) < 64 && !strchr(name, ':'));
        snprintf(fd_store->sockets[fd_store->count].name, sizeof fd_store->sockets->name, "%s",
                 name);
        fd_store->sockets[fd_store->count++].fd = dup(fds[i]);
    }
}

static int take(void *context, const char *name, size_t i)
{
    const struct fd_store *fd_store = context;
    for (size_t at = 0; at < fd_store->count; at++) {
        if (strcmp(fd_store->sockets[at].name, name) == 0 && i-- == 0) {
            return dup(fd_store->sockets[at].fd);
        }
    }
    return -1;
}

static const char *get_saved_name(void *context, size_t i)
{
    const struct fd_store *fd_store = context;
    return i < fd_store->count ? fd_store->sockets[i].name : NULL;
}

static void drop(void *context, const char *name)
{
    struct fd_store *fd_store = context;
    char gone[64];
    size_t left = 0;
    snprintf(gone, sizeof gone, "%s", name);
    for (size_t i = 0; i < fd_store->count; i++) {
        if (strcmp(fd_store->sockets[i].name, gone) == 0) {
            close(fd_store->sockets[i].fd);
        } else {
            fd_store->sockets[left++] = fd_store->sockets[i];
        }
    }
    fd_store->count = left;
}

/* Restarts the server at the same address with `threads` threads. */
static void start_again(struct running *running, const struct hm_module_io *io, unsigned threads)
{
    struct hm_addr addr = hm_dns_server_address(running->server, 0);
    struct hm_dns_server_config config = config_of(running, &addr, 1);
    hm_dns_server_stop(running->server);
    config.io = io;
    config.threads = threads;
    start(running, &config);
}

TEST(test_requests_wait_for_the_next_server, set_up, tear_down)
{
    enum { CLIENTS = 32 }; /* so that each socket gets some, if there are several */
    struct running *running = *test_state;
    struct fd_store fd_store = {0};
    const struct hm_module_io io = {.context = &fd_store,
                                    .save_sockets = keep,
                                    .take_socket = take,
                                    .saved_name = get_saved_name,
                                    .drop_sockets = drop};
    start_on(running, "127.0.0.1", 60000);
    start_again(running, &io, 3);
    assert_int_equal(fd_store.count, 3 + 1);
    assert_false(hm_dns_server_holds(running->server));
    const unsigned threads[] = {4, 1}; /* more than before, and fewer */
    for (size_t t = 0; t < 2; t++) {
        int requesting[CLIENTS];
        start_again(running, &io, threads[t]);
        assert_int_equal(fd_store.count, 4 + 1);
        assert_true(hm_dns_server_holds(running->server));
        for (size_t i = 0; i < CLIENTS; i++) {
            requesting[i] = dial(running, "127.0.0.1", SOCK_DGRAM);
            send_question(requesting[i], "web.corp.internal", false);
        }
        int tcp = dial(running, "127.0.0.1", SOCK_STREAM);
        send_question(tcp, "web.corp.internal", true);
        assert_int_equal(recv(requesting[0], &(uint8_t){0}, 1, MSG_DONTWAIT), -1);
        struct hm_buf error = {0};
        assert_int_equal(hm_dns_server_release(running->server, &error), HM_OK);
        for (size_t i = 0; i < CLIENTS; i++) {
            uint8_t packet[HM_DNS_UDP_MAX];
            assert_true(recv(requesting[i], packet, sizeof packet, 0) > HM_DNS_HEADER_SIZE);
            close(requesting[i]);
        }
        assert_int_equal(read_answer(tcp), 2);
        close(tcp);
    }
    hm_dns_server_close(running->server, 0);
    assert_int_equal(fd_store.count, 0);
}

struct requester {
    pthread_t thread;
    int fd;
    bool ends;
    unsigned lost;
};

/* Sends queries in a loop, and counts those that get neither a response nor a refusal. */
static void *query_in_loop(void *argument)
{
    struct requester *requester = argument;
    while (!__atomic_load_n(&requester->ends, __ATOMIC_ACQUIRE) && requester->lost == 0) {
        uint8_t packet[HM_DNS_UDP_MAX];
        send_question(requester->fd, "web.corp.internal", false);
        requester->lost +=
            recv(requester->fd, packet, sizeof packet, 0) < 0 && errno != ECONNREFUSED;
    }
    return NULL;
}

/* A query that gets neither a response nor a refusal makes the client wait for a timeout before
 * it tries another server. */
TEST(test_a_restart_delays_no_client, set_up, tear_down)
{
    enum { CLIENTS = 3, RESTARTS = 300 };
    struct running *running = *test_state;
    struct requester requesters[CLIENTS] = {0};
    unsigned lost = 0;
    start_on(running, "127.0.0.1", 60000);
    for (size_t i = 0; i < CLIENTS; i++) {
        requesters[i].fd = dial(running, "127.0.0.1", SOCK_DGRAM);
        assert_int_equal(pthread_create(&requesters[i].thread, NULL, query_in_loop, &requesters[i]),
                         0);
    }
    for (unsigned i = 0; i < RESTARTS; i++) {
        start_again(running, NULL, 1 + i % 3);
    }
    for (size_t i = 0; i < CLIENTS; i++) {
        __atomic_store_n(&requesters[i].ends, true, __ATOMIC_RELEASE);
        assert_int_equal(pthread_join(requesters[i].thread, NULL), 0);
        close(requesters[i].fd);
        lost += requesters[i].lost;
    }
    assert_int_equal(lost, 0);
}

TEST(test_the_server_starts_with_an_unassigned_address, set_up, tear_down)
{
    struct running *running = *test_state;
    const char *const absent[] = {"192.0.2.1", "2001:db8::53"};
    for (size_t i = 0; i < 2; i++) {
        struct hm_addr addresses[2];
        assert_true(hm_addr_parse("127.0.0.1", 0, &addresses[0]));
        assert_true(hm_addr_parse(absent[i], 0, &addresses[1]));
        struct hm_dns_server_config config = config_of(running, addresses, 2);
        start(running, &config);
        assert_udp_answers(dial(running, "127.0.0.1", SOCK_DGRAM));
        hm_dns_server_stop(running->server);
        running->server = NULL;
    }
}

#define LIST(...) ((const char *const[]){__VA_ARGS__, NULL})

static void expect_source(const char *const *own, const char *to, const char *source)
{
    struct hm_addr list[4];
    struct hm_addr other;
    struct hm_addr found = {0};
    size_t count = 0;
    for (; own[count]; count++) {
        assert_true(hm_addr_parse(own[count], HM_DNS_PORT, &list[count]));
    }
    assert_true(hm_addr_parse(to, HM_DNS_PORT, &other));
    char text[HM_ADDR_TEXT_BYTES] = "";
    if (hm_dns_socket_source(list, count, &other, &found)) {
        (void)hm_addr_format_ip(&found, text);
    }
    assert_string_equal(text, source);
}

/* The source address must be a listen address, because other servers know this server by that
 * address. */
TEST(test_the_source_address_is_a_listen_address)
{
    /* The kernel's choice. */
    expect_source(LIST("127.0.0.2", "127.0.0.1"), "127.0.0.9", "127.0.0.1");
    expect_source(LIST("::1", "127.0.0.3", "127.0.0.2"), "127.0.0.9", "127.0.0.3");
    expect_source(LIST("0.0.0.0"), "127.0.0.9", "127.0.0.1");
    expect_source(LIST("::1"), "127.0.0.9", "");
}
