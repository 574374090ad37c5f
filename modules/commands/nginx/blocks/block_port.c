#include "modules/commands/nginx/blocks/block_port.h"

#include "core/io/machine/http_probe.h"
#include "core/io/machine/port_owner.h"
#include "core/io/os/text_file.h"
#include "core/service/tags/files_tag.h"
#include "modules/commands/nginx/blocks/block_file.h"
#include "modules/commands/nginx/nginx_children.h"
#include "modules/lib/installer/nginx_listeners.h"
#include "ngx_hivemind/protocol/service_blocks.h"

#include <hivemind/system.h>

#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#define RESERVED_PORTS "net.ipv4.ip_local_reserved_ports"

static constexpr uint32_t probe_ms = 2000;
static constexpr int poll_ms = 20;

static struct hm_addr loopback_of(uint16_t port)
{
    return (struct hm_addr){.family = 4, .ip = {127, 0, 0, 1}, .port = port};
}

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

static bool refuse_ephemeral(uint16_t port, struct hm_buf *why)
{
    HM_LOCAL(hm_buf, text);
    char *end;
    (void)hm_text_read("/proc/sys/net/ipv4/ip_local_port_range", &text);
    unsigned long first = strtoul(hm_buf_text(&text), &end, 10);
    unsigned long last = strtoul(end, nullptr, 10);
    if (port < first || port > last || is_reserved(port)) {
        return false;
    }
    hm_buf_printf(why,
                  "cannot use port %u: the kernel gives the ports %lu to %lu to outgoing "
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

/* Returns true if nginx still serves a block whose file was deleted by hand. */
static bool is_leftover_block(const struct hm_port_owner *listener,
                              const struct hm_nginx_install *nginx)
{
    const int master = hm_nginx_find_master(nginx);
    const bool is_nginx =
        master && (listener->pid == master || hm_nginx_is_active_worker(listener->pid, master));
    const struct hm_addr addr = loopback_of(listener->addr.port);
    struct hm_http_reply reply;
    return is_nginx && hm_addr_is_wildcard(&listener->addr) &&
           !hm_setup_nginx_listens_on(nginx, &addr) &&
           hm_http_probe_status(&addr, HM_NGINX_GUARDED_NAME, HM_BLOCK_SERVICE_PATH, probe_ms,
                                &reply) == HM_OK;
}

bool hm_block_port_is_usable(uint16_t port, const struct hm_nginx_install *nginx,
                             struct hm_buf *why)
{
    struct hm_port_owner listener;
    if (!find_listener(port, &listener)) {
        const struct hm_addr addr = loopback_of(port);
        if (!hm_nginx_find_master(nginx) && hm_setup_nginx_listens_on(nginx, &addr)) {
            hm_buf_printf(
                why,
                "cannot use port %u: another server of nginx listens there. Choose a free port",
                port);
            return false;
        }
        return !refuse_ephemeral(port, why);
    }
    if (is_leftover_block(&listener, nginx)) {
        return true;
    }
    hm_buf_printf(why, "cannot use port %u: it is in use by ", port);
    hm_port_owner_describe(&listener, why);
    hm_buf_append_text(why, ". Choose a free port");
    return false;
}

/* ---- after a reload ---- */

enum hm_block_state hm_block_port_probe(uint16_t port, const char *path)
{
    const struct hm_addr addr = loopback_of(port);
    struct hm_http_reply reply;
    if (hm_http_probe_status(&addr, HM_NGINX_GUARDED_NAME, path, probe_ms, &reply) != HM_OK) {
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

enum hm_block_state hm_block_port_await_block(uint16_t port, const char *path, hm_ms deadline)
{
    enum hm_block_state state = hm_block_port_probe(port, path);
    while (state == HM_BLOCK_ABSENT && hm_now_ms() < deadline) {
        (void)poll(nullptr, 0, poll_ms);
        state = hm_block_port_probe(port, path);
    }
    return state;
}

/* An application may take the port at once. */
static bool is_open_in_nginx(uint16_t port)
{
    struct hm_port_owner listener;
    return find_listener(port, &listener) && (!listener.pid || strstr(listener.program, "nginx"));
}

bool hm_block_port_await_close(uint16_t port, hm_ms deadline)
{
    while (is_open_in_nginx(port)) {
        if (hm_now_ms() >= deadline) {
            return false;
        }
        (void)poll(nullptr, 0, poll_ms);
    }
    return true;
}

/* ---- faults ---- */

bool hm_block_lacks_socket(const struct hm_block_definition *block, struct hm_buf *why)
{
    const char *path = hm_block_definition_socket(block);
    struct stat about;
    if (!path || (stat(path, &about) == 0 && S_ISSOCK(about.st_mode))) {
        return false;
    }
    hm_buf_printf(why, "there is no socket %s. Start the application, or correct the path", path);
    return true;
}

static bool find_socket_fault(const struct hm_block_definition *block, const char *user,
                              struct hm_buf *why)
{
    const char *path = hm_block_definition_socket(block);
    if (!path || hm_block_port_probe(block->port, HM_BLOCK_READY_PATH) == HM_BLOCK_WORKING) {
        return false;
    }
    if (!hm_block_lacks_socket(block, why)) {
        hm_buf_printf(why,
                      "nginx cannot connect to %s. Start the application, and give the user %s "
                      "write access to the socket",
                      path, user);
    }
    return true;
}

bool hm_block_port_find_fault(const struct hm_block_definition *block, enum hm_block_state state,
                              const char *user, struct hm_buf *why)
{
    const struct hm_block_template *template = hm_block_get_template(block->kind);
    if (state == HM_BLOCK_WORKING) {
        return find_socket_fault(block, user, why);
    }
    if (state == HM_BLOCK_DENYING) {
        hm_buf_printf(why,
                      "cannot use %s: the running nginx has the module of an older release. "
                      "Upgrade the module, restart nginx, then repeat the command",
                      block->php_socket ? "--php" : template->option);
    } else if (state == HM_BLOCK_ABSENT || !template->describe_unready) {
        hm_buf_printf(why,
                      "failed to reload nginx: it does not serve port %u. See the nginx error log",
                      block->port);
    } else if (!template->lacks_files || !template->lacks_files(block, why)) {
        template->describe_unready(block, user, why);
    }
    return true;
}
