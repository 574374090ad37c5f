/* Tests the commit of zone files in a simulated node. */
#include "dns_processor/protocol/messages.h"
#include "dns_processor/role/subsystems.h"
#include "dns_processor/settings/zone_options.h"
#include "tests/unit/dns/dns_test_zone.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

/* Removing the zone file that another node committed does not commit this node's file. */
TEST(test_a_file_creates_its_zone_once)
{
    struct running running = {0};
    char zones[128], path[] = "/tmp/hm-zone-XXXXXX";
    int fd = mkstemp(path);
    assert_int_equal(write(fd, "a 1h A 10.0.0.1\n", 16), 16);
    assert_int_equal(close(fd), 0);
    set_catalog();
    start(&running, free_port(), "zones: [{name: corp.internal}]\n");
    complete(&running);
    snprintf(zones, sizeof zones, "zones: [{name: a.internal, sources: [{file: %s}]}]\n", path);
    reload(&running, zones);
    const struct hm_dns_configured_zone *zone =
        &((struct hm_dns *)running.ctx.state)->zones.items[0];
    assert_true(zone->awaits_first_commit);
    put_zone(&running, "a.internal", 5, NULL);
    put_record(&running, HM_DNS_SCOPE_OPTIONS, "a.internal file",
               hm_bytes_of_text("0123456789abcdef last"));
    for (int i = 0; i < 3; i++) {
        running.ctx.now += 1000;
        hm_module.tick(&running.ctx, running.ctx.now);
    }
    assert_false(zone->awaits_first_commit);
    stop(&running);
    unlink(path);
}
