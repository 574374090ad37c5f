/* Tests the search for default gateways in large routing tables. */
#include "core/io/os/default_gateways.h"
#include "tests/unit/speed_goal.h"
#include "tests/unit/test.h"

#include <hivemind/system.h>

#include <sched.h>
#include <stdio.h>
#include <stdlib.h>

#define ROUTE_COUNT 20000u
#define GOAL_US     100000u

static bool is_gateway(const struct hm_gateways *gateways, const char *text)
{
    struct hm_addr addr;
    assert_true(hm_addr_parse(text, 0, &addr));
    return hm_gateways_contain(gateways, &addr);
}

TEST(gateways_are_found_among_many_routes)
{
    static const char *const expected[] = {"10.9.0.2", "10.9.0.3", "fd09::2", "fd09::3", "fd09::5"};
    HM_LOCAL(hm_gateways, gateways);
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
          "route add ::/0 nexthop via fd09::2 nexthop via fd09::3\n"
          "route add ::/0 via fd09::5 metric 2000\n",
          batch);
    for (unsigned i = 0; i < ROUTE_COUNT; i++) {
        fprintf(batch, "route add 10.10.%u.%u/32 via 10.9.0.4\n", i / 256, i % 256);
        fprintf(batch, "route add fd10:%x::/48 via fd09::4\n", i);
    }
    assert_int_equal(pclose(batch), 0);
    uint64_t start_us = hm_thread_cpu_us();
    hm_gateways_update(&gateways, 4);
    hm_gateways_update(&gateways, 6);
    report_speed("CPU time to find the gateways among 40,000 routes", hm_thread_cpu_us() - start_us,
                 GOAL_US);
    assert_int_equal(gateways.ipv4.count + gateways.ipv6.count, HM_COUNT(expected));
    HM_EACH(expected, HM_COUNT(expected), text) {
        assert_true(is_gateway(&gateways, *text));
    }

    /* Other routes cause no scan, and a new standby gateway needs no scan. */
    gateways.scan_at = HM_NEVER;
    assert_int_equal(system("ip route add fd11::/48 via fd09::4"), 0);
    hm_gateways_update(&gateways, 6);
    assert_false(gateways.has_changed);
    assert_int_equal(system("ip route replace ::/0 via fd09::6 metric 2000"), 0);
    hm_gateways_update(&gateways, 6);
    assert_true(is_gateway(&gateways, "fd09::6"));
    assert_int_equal(gateways.scan_at, HM_NEVER);
    gateways.scan_at = 0;
    hm_gateways_update(&gateways, 6);
    assert_false(is_gateway(&gateways, "fd09::5"));
}
