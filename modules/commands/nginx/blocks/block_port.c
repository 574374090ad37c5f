#include "modules/commands/nginx/blocks/block_port.h"

#include "core/io/machine/http_probe.h"
#include "core/io/machine/port_owner.h"
#include "core/io/os/text_file.h"
#include "core/plugin_host/command_line/cli.h"
#include "ngx_hivemind/protocol/service_blocks.h"

#include <hivemind/system.h>

#include <poll.h>
#include <stdlib.h>
#include <string.h>

#define RESERVED_PORTS "net.ipv4.ip_local_reserved_ports"

static constexpr uint32_t reload_ms = 15'000;
static constexpr uint32_t probe_ms = 2000;
static constexpr int poll_ms = 50;

/* ---- before the block is written ---- */

/* The kernel prints a list such as "8081,9000-9100". */
static bool is_reserved(uint16_t port)
{
    HM_LOCAL(hm_buf, text);
    (void)hm_text_read("/proc/sys/net/ipv4/ip_local_reserved_ports", &text);
    const char *rest = hm_buf_text(&text);
    char *end;
    do {
        unsigned long first = strtoul(rest, &end, 10);
        unsigned long last = *end == '-' ? strtoul(end + 1, &end, 10) : first;
        if (port >= first && port <= last) {
            return true;
        }
        rest = end + 1;
    } while (*end == ',');
    return false;
}

static bool refuse_ephemeral(uint16_t port)
{
    HM_LOCAL(hm_buf, text);
    char *end;
    (void)hm_text_read("/proc/sys/net/ipv4/ip_local_port_range", &text);
    unsigned long first = strtoul(hm_buf_text(&text), &end, 10);
    unsigned long last = strtoul(end, nullptr, 10);
    if (port < first || port > last || is_reserved(port)) {
        return false;
    }
    hm_print_error("cannot use port %u: the kernel gives the ports %lu to %lu to outgoing "
                   "connections, and nginx would not start while one has the port. Choose a port "
                   "outside that range, or add the port to the sysctl " RESERVED_PORTS,
                   port, first, last);
    return true;
}

static bool find_listener(uint16_t port, struct hm_port_owner *out)
{
    struct hm_port_owner owners[HM_PORT_OWNERS_MAX];
    size_t count = hm_port_owners(port, owners, HM_COUNT(owners));
    const struct hm_port_owner *listener = HM_FIND(owners, count, owner, owner->tcp);
    if (listener) {
        *out = *listener;
    }
    return listener != nullptr;
}

bool hm_block_port_is_usable(uint16_t port)
{
    struct hm_port_owner listener;
    if (!find_listener(port, &listener)) {
        return !refuse_ephemeral(port);
    }
    HM_LOCAL(hm_buf, description);
    hm_port_owner_describe(&listener, &description);
    hm_print_error("cannot use port %u: it is in use by %s. Choose a free port", port,
                   hm_buf_text(&description));
    return false;
}

/* ---- after a reload ---- */

enum hm_block_state hm_block_port_probe(uint16_t port, const char *path)
{
    struct hm_addr addr;
    struct hm_http_reply reply;
    if (!hm_addr_parse("127.0.0.1", port, &addr) ||
        hm_http_probe_status(&addr, HM_NGINX_GUARDED_NAME, path, probe_ms, &reply) != HM_OK) {
        return HM_BLOCK_ABSENT;
    }
    switch (reply.code) {
    case 200:
        return HM_BLOCK_WORKING;
    case 403:
        return HM_BLOCK_DENYING;
    case 503:
        return HM_BLOCK_UNREADY;
    default:
        return HM_BLOCK_ABSENT;
    }
}

enum hm_block_state hm_block_port_await_block(uint16_t port, const char *path)
{
    enum hm_block_state state = HM_BLOCK_ABSENT;
    for (hm_ms end = hm_now_ms() + reload_ms; state == HM_BLOCK_ABSENT && hm_now_ms() < end;) {
        (void)poll(nullptr, 0, poll_ms);
        state = hm_block_port_probe(port, path);
    }
    return state;
}

bool hm_block_port_await_close(uint16_t port)
{
    struct hm_port_owner listener;
    for (hm_ms end = hm_now_ms() + reload_ms; hm_now_ms() < end; (void)poll(nullptr, 0, poll_ms)) {
        if (!find_listener(port, &listener)) {
            return true;
        }
    }
    return false;
}
