/* Fuzzes the parsers for system information: files, kernel tables and the output of programs. */
#include "core/base/assert.h"
#include "core/base/words.h"
#include "core/io/machine/http_probe.h"
#include "core/io/machine/port_owner.h"
#include "core/io/machine/systemd.h"
#include "modules/lib/installed_software/dns_probe.h"
#include "modules/lib/installed_software/known_resolvers.h"
#include "modules/lib/installed_software/nginx_install.h"

#include <stdlib.h>
#include <string.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void read_answers(struct hm_bytes bytes)
{
    static const uint8_t question[2];
    struct hm_dns_response dns;
    struct hm_http_reply http;
    if (hm_dns_response_read(bytes, (struct hm_bytes){question, sizeof question}, &dns)) {
        HM_ASSERT(bytes.size >= 12 && dns.code < 16);
    }
    if (hm_http_probe_read_reply(bytes, &http)) {
        HM_ASSERT(http.code <= 999);
    }
}

static void read_programs(struct hm_bytes bytes)
{
    struct hm_unit unit;
    struct hm_nginx_install nginx = {0};
    hm_unit_parse(bytes, &unit);
    HM_ASSERT(memchr(unit.active, 0, sizeof unit.active) &&
              memchr(unit.status, 0, sizeof unit.status));
    struct hm_buf output = {0};
    hm_buf_append(&output, bytes.data, bytes.size);
    if (hm_nginx_parse(hm_buf_text(&output), &nginx)) {
        HM_ASSERT(memchr(nginx.conf, 0, sizeof nginx.conf));
    }
    HM_LOCAL(hm_buf, mismatch);
    (void)hm_nginx_explain_mismatch(&nginx, hm_buf_text(&output), &mismatch);
    HM_ASSERT(hm_nginx_find_reason(&output).size <= bytes.size);
    hm_buf_fini(&output);
}

static void read_system(struct hm_bytes bytes)
{
    struct hm_port_lookup_entry held;
    char line[HM_PORT_LOOKUP_LINE_BYTES];
    char unit[HM_UNIT_BYTES];
    struct hm_addr server = hm_resolver_parse(bytes);
    HM_ASSERT(hm_addr_is_none(&server) || server.port != 0);
    if (hm_text_copy(bytes, line, sizeof line) && hm_port_lookup_parse(line, &held)) {
        HM_ASSERT(held.addr.family == 4 || held.addr.family == 6);
    }
    hm_port_owner_parse_unit(bytes, unit);
    HM_ASSERT(memchr(unit, 0, sizeof unit));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    uint8_t *exact = malloc(size ? size : 1); /* so that overreads are detected */
    if (size) {
        memcpy(exact, data, size);
    }
    struct hm_bytes bytes = {exact, size};
    read_answers(bytes);
    read_programs(bytes);
    read_system(bytes);
    free(exact);
    return 0;
}
