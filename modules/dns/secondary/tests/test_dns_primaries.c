/* Tests the choice of a primary in a simulated node. */
#include "dns_processor/protocol/messages.h"
#include "dns_processor/role/subsystems.h"
#include "dns_processor/server/socket.h"
#include "dns_processor/settings/zone_options.h"
#include "tests/unit/dns/dns_test_zone.h"

#include <poll.h>
#include <stdio.h>
#include <unistd.h>

/* Starts a server that accepts connections and never responds. */
static int start_silent_primary(char zones[128])
{
    struct hm_addr addr = {4, {127, 0, 0, 1}, 0};
    int fd = hm_dns_socket_tcp(&addr, NULL);
    assert_true(fd >= 0);
    snprintf(zones, 128,
             "zones: [{name: corp.internal, sources: [{secondary: {from: ['127.0.0.1:%u']}}]}]\n",
             addr.port);
    return fd;
}

static void expect_connection(int fd)
{
    assert_int_equal(poll(&(struct pollfd){.fd = fd, .events = POLLIN}, 1, 20000), 1);
}

/* When the operator replaces an unresponsive primary, the new primary is queried immediately. */
TEST(test_another_primary_is_queried_at_once)
{
    struct running running = {0};
    char old_zones[128];
    char new_zones[128];
    int old = start_silent_primary(old_zones);
    int new = start_silent_primary(new_zones);
    set_catalog();
    start(&running, free_port(), old_zones);
    complete(&running);
    commit(&running);
    expect_connection(old);
    reload(&running, new_zones);
    commit(&running);
    expect_connection(new);
    stop(&running);
    close(old);
    close(new);
}
