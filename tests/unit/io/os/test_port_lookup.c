/* Tests that sock_diag and /proc agree on which ports are open. */
#include "core/base/memory.h"
#include "core/io/os/netlink.h"
#include "core/io/os/socket.h"
#include "core/io/os/socket_diag.h"
#include "tests/unit/test.h"

#include <netinet/in.h>
#include <unistd.h>

/* Binds TCP and UDP sockets to the same free port, so that no other process can use the port.
 * Only one of them listens. Returns the port, or 0 if the address family is unavailable. */
static uint16_t open_sockets(const char *ip, bool tcp, int fds[2])
{
    for (int attempt = 0; attempt < 100; attempt++) {
        struct hm_addr addr;
        struct sockaddr_storage storage;
        struct sockaddr *name = (struct sockaddr *)&storage;
        assert_true(hm_addr_parse(ip, 0, &addr));
        socklen_t size = hm_socket_address(&addr, 0, &storage);
        fds[0] = socket(storage.ss_family, SOCK_STREAM, 0);
        fds[1] = socket(storage.ss_family, SOCK_DGRAM, 0);
        bool is_bound = bind(fds[0], name, size) == 0 && getsockname(fds[0], name, &size) == 0 &&
                        bind(fds[1], name, size) == 0;
        if (is_bound && (!tcp || (listen(fds[0], 1) == 0 && connect(fds[1], name, size) == 0))) {
            return hm_socket_name(fds[0]).port;
        }
        hm_close(fds[0]);
        hm_close(fds[1]);
    }
    return 0;
}

static void expect_listener(const struct hm_addr *addr, bool tcp, bool is_open)
{
    for (int has_diag = 0; has_diag < 2; has_diag++) {
        struct hm_port_query queries[] = {{{*addr}, 1}, {{*addr}, 1, .udp_only = true}};
        assert_true(hm_port_lookup_query((struct hm_diag_support){has_diag, has_diag}, queries, 2));
        assert_int_equal(queries[0].is_open, is_open);
        assert_int_equal(queries[1].is_open, is_open && !tcp);
    }
    if (hm_socket_diag_is_supported(tcp)) {
        HM_AUTO_CLOSE int fd = hm_netlink_open(NETLINK_SOCK_DIAG);
        assert_false(hm_socket_diag_has_listener(fd, addr, !tcp));
        assert_int_equal(hm_socket_diag_has_listener(fd, addr, tcp), is_open);
    }
}

TEST(listeners_match_by_address_and_protocol)
{
    static const struct {
        const char *bound, *queried;
        bool is_open;
    } rows[] = {
        {"127.0.0.1", "127.0.0.1", true},
        {"127.0.0.1", "127.0.0.77", false},
        {"0.0.0.0", "127.0.0.1", true},
        {"::", "127.0.0.1", true},
        {"::1", "::1", true},
    };
    HM_EACH(rows, HM_COUNT(rows), row) {
        for (int tcp = 0; tcp < 2; tcp++) {
            int fds[2];
            struct hm_addr addr;
            uint16_t port = open_sockets(row->bound, tcp, fds);
            if (port == 0 && row->bound[0] == ':') {
                continue;
            }
            assert_int_not_equal(port, 0);
            assert_true(hm_addr_parse(row->queried, port, &addr));
            expect_listener(&addr, tcp, row->is_open);
            close(fds[0]);
            close(fds[1]);
        }
    }
}
