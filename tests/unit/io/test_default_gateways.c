/* Tests the search for default gateways in large routing tables. */
#include "core/io/interface_addresses.h"
#include "tests/unit/test.h"

#include <hivemind/system.h>

#include <sched.h>
#include <stdio.h>
#include <stdlib.h>

#define ROUTE_COUNT 20000u
#define CPU_US_MAX  100000u

TEST(gateways_are_found_quickly_among_many_routes)
{
    static const char *const expected[] = {"10.9.0.2", "10.9.0.3", "fd09::2", "fd09::3"};
    struct hm_addr gateways[16];
    if (unshare(CLONE_NEWNET) != 0 || system("ip link add eth0 up type veth peer name eth1 && "
                                             "ip address add fd09::1/64 dev eth0 nodad") != 0) {
        skip();
    }
    FILE *batch = popen("ip -batch -", "w");
    assert_non_null(batch);
    fputs("link set eth1 up\n"
          "address add 10.9.0.1/24 dev eth0\n"
          "route add default via 10.9.0.2\n"
          "route add default via 10.9.0.3 metric 9\n"
          "route add ::/0 nexthop via fd09::2 nexthop via fd09::3\n",
          batch);
    for (unsigned i = 0; i < ROUTE_COUNT; i++) {
        fprintf(batch, "route add 10.10.%u.%u/32 via 10.9.0.4\n", i / 256, i % 256);
        fprintf(batch, "route add fd10:%x::/48 via fd09::4\n", i);
    }
    assert_int_equal(pclose(batch), 0);
    uint64_t start_us = hm_thread_cpu_us();
    size_t count = hm_route_gateways(gateways, HM_COUNT(gateways));
    assert_in_range(hm_thread_cpu_us() - start_us, 0, CPU_US_MAX);
    assert_int_equal(count, HM_COUNT(expected));
    HM_EACH(expected, count, text) {
        struct hm_addr addr;
        assert_true(hm_addr_parse(*text, 0, &addr));
        assert_non_null(HM_FIND(gateways, count, gateway, hm_addr_same_ip(gateway, &addr)));
    }
}
