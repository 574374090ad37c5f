/* Tests the check `neighbor-table`. The kernel's tables are shared by the whole machine, so no test
 * may fill them or change their limits. */
#include "modules/commands/doctor/neighbor_table.h"

#include "core/io/os/text_file.h"
#include "tests/unit/test.h"

#include <stdlib.h>
#include <string.h>

static struct hm_addr parse_address(const char *text)
{
    struct hm_addr addr;
    assert_true(hm_addr_parse(text, 0, &addr));
    return addr;
}

TEST(test_the_limit_is_gc_thresh3)
{
    HM_LOCAL(hm_buf, setting);
    struct hm_neighbor_table table;
    if (!hm_neighbor_table_read(4, &table)) {
        skip(); /* an emulator or a sandbox without this netlink request */
    }
    /* The file exists only in the initial network namespace. */
    if (hm_text_read("/proc/sys/net/ipv4/neigh/default/gc_thresh3", &setting)) {
        assert_int_equal(table.entries_max, strtoul(hm_buf_text(&setting), NULL, 10));
    }
    assert_true(table.entries_max > 0);
}

TEST(test_only_other_machines_on_local_networks_are_neighbors)
{
    static const char *const addresses[] = {
        "10.0.0.1",   "10.0.15.200", "10.0.15.200", "10.0.3.4",      "10.0.16.1",
        "172.16.0.2", "fd00::2",     "fd00::1:3",   "fd00:0:0:1::2",
    };
    const struct hm_link_addr links[] = {
        {.addr = parse_address("10.0.0.1"), .prefix_bits = 20},
        {.addr = parse_address("172.16.0.1"), .prefix_bits = 16, .tunnel = true},
        {.addr = parse_address("fd00::1"), .prefix_bits = 64},
        {.addr = parse_address("fd01::1"), .prefix_bits = 128}};
    struct hm_member_view views[HM_COUNT(addresses)];
    for (size_t i = 0; i < HM_COUNT(addresses); i++) {
        views[i] = (struct hm_member_view){.member.addr = parse_address(addresses[i])};
    }
    const struct hm_members_reply members = {.members = views, .members_count = HM_COUNT(views)};
    assert_int_equal(hm_neighbor_table_count_members(&members, 4, links, HM_COUNT(links)), 2);
    assert_int_equal(hm_neighbor_table_count_members(&members, 6, links, HM_COUNT(links)), 2);
}

TEST(test_the_warning_comes_before_the_table_is_full)
{
    static const struct {
        struct hm_neighbor_table table;
        size_t member_count;
        const char *finding; /* NULL: none */
        const char *fix;
    } rows[] = {
        {{4, 767, 1024}, 767},
        {{4, 768, 1024},
         3,
         "IPv4 neighbor table has 768 of at most 1024",
         "printf 'net.ipv4.neigh.default.gc_thresh%d = %d\\n' 1 1024 2 2048 3 4096 > "
         "/etc/sysctl.d/"},
        {{6, 20, 1024},
         10000,
         "10000 members are on this machine's local networks",
         "printf 'net.ipv6.neigh.default.gc_thresh%d = %d\\n' 1 16384 2 32768 3 65536 > /etc/"},
        {{6, 10000, 65536}, 10000},
    };
    HM_EACH(rows, HM_COUNT(rows), row) {
        HM_LOCAL(hm_buf, problem);
        HM_LOCAL(hm_buf, fix);
        assert_int_equal(hm_neighbor_table_diagnose(&row->table, row->member_count, &problem, &fix),
                         row->finding != NULL);
        if (row->finding) {
            assert_non_null(strstr(hm_buf_text(&problem), row->finding));
            assert_non_null(strstr(hm_buf_text(&fix), row->fix));
        }
    }
}
