#include "modules/lib/definitions/host_ports.h"

#include <stdlib.h>

void hm_host_ports_encode(const struct hm_host_ports *ports, struct hm_buf *out)
{
    hm_buf_printf(out, "%llu\n", (unsigned long long)ports->reload_count);
    HM_EACH(ports->items, ports->count, one) {
        hm_buf_printf(out, "%s %u %u %d %d\n", one->service.text, one->port, one->application_port,
                      one->has_block, one->is_configured);
    }
}

static bool read_number(struct hm_bytes *line, uint64_t max, uint64_t *out)
{
    struct hm_name word;
    char *end;
    if (!hm_text_name(line, &word)) {
        return false;
    }
    *out = strtoull(word.text, &end, 10);
    return *end == '\0' && *out <= max;
}

static bool read_port(struct hm_bytes line, struct hm_host_port *out)
{
    uint64_t port;
    uint64_t application_port;
    uint64_t has_block;
    uint64_t is_configured;
    if (!hm_text_name(&line, &out->service) || !read_number(&line, UINT16_MAX, &port) ||
        !read_number(&line, UINT16_MAX, &application_port)) {
        return false;
    }
    if (!read_number(&line, 1, &has_block) || !read_number(&line, 1, &is_configured)) {
        return false;
    }
    out->port = (uint16_t)port;
    out->application_port = (uint16_t)application_port;
    out->has_block = has_block;
    out->is_configured = is_configured;
    return true;
}

bool hm_host_ports_decode(struct hm_bytes bytes, struct hm_host_ports *out)
{
    struct hm_bytes line;
    if (!hm_text_line(&bytes, &line) || !read_number(&line, UINT64_MAX, &out->reload_count)) {
        return false;
    }
    while (hm_text_line(&bytes, &line)) {
        struct hm_host_port port = {};
        if (!read_port(line, &port)) {
            return false;
        }
        HM_APPEND(out->items, out->count) = port;
    }
    return true;
}

const struct hm_host_port *hm_host_ports_find(const struct hm_host_ports *ports,
                                              const struct hm_name *service, uint16_t port)
{
    return HM_FIND(ports->items, ports->count, one,
                   one->port == port && hm_name_equal_nocase(&one->service, service));
}

void hm_host_ports_fini(struct hm_host_ports *ports)
{
    hm_free(ports->items);
    *ports = (struct hm_host_ports){};
}
