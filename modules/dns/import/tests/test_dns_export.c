/* Tests export requests in a simulated node. */
#include "dns_processor/protocol/messages.h"
#include "dns_processor/role/subsystems.h"
#include "dns_processor/settings/zone_options.h"
#include "tests/unit/dns/dns_test_zone.h"

#include <hivemind/codec.h>

TEST(test_an_export_continues_after_a_name)
{
    static const struct {
        struct hm_bytes after;
        const char *answer;
    } rows[] = {
        {BYTES(""), "status=0 "},
        {BYTES("\x01x\x00"), "status=0 "},
        {BYTES("\x3fx\x00"), "malformed zone request"}, /* an unterminated name */
        {BYTES("\x01x"), "malformed zone request"},
        {BYTES("\x80"), "malformed zone request"},
    };
    struct running running = {0};
    struct hm_dns_name zone = dns_name("corp.internal");
    start_zone(&running, "");
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        struct hm_buf body = {0};
        hm_wire_put_bytes(&body, hm_dns_name_bytes(&zone));
        hm_wire_put_bytes(&body, rows[i].after);
        send_role_request(&running, HM_DNS_REQUEST_EXPORT, &body);
        expect_answer(&running, rows[i].answer);
    }
    stop(&running);
}
