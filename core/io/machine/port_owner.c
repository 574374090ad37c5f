#include "core/io/machine/port_owner.h"

#include "core/io/os/interface_addresses.h"
#include "core/io/os/socket.h"
#include "core/io/os/text_file.h"

#include <poll.h>
#include <string.h>

static constexpr int CONNECT_MS = 1000;

static bool is_unit(struct hm_bytes name)
{
    static const char *const kinds[] = {".service", ".scope", ".socket"};
    bool found = false;
    for (size_t i = 0; i < HM_COUNT(kinds); i++) {
        size_t size = strlen(kinds[i]);
        found = found ||
                (name.size > size && memcmp(name.data + name.size - size, kinds[i], size) == 0);
    }
    return found;
}

/* Finds the innermost unit in a path such as "0::/system.slice/dnsmasq.service". */
static void find_unit(struct hm_bytes path, char out[HM_UNIT_BYTES])
{
    while (path.size > 0) {
        const uint8_t *slash = memrchr(path.data, '/', path.size);
        size_t before = slash ? (size_t)(slash - path.data) : 0;
        struct hm_bytes name = {path.data + before + 1, path.size - before - 1};
        if (slash && is_unit(name)) {
            (void)hm_text_copy(name, out, HM_UNIT_BYTES);
            return;
        }
        path.size = before;
    }
}

void hm_port_owner_parse_unit(struct hm_bytes cgroup, char out[HM_UNIT_BYTES])
{
    struct hm_bytes line;
    out[0] = 0;
    while (out[0] == 0 && hm_text_line(&cgroup, &line)) {
        /* Ignore user units, which can be named to look like system units. */
        if (!memmem(line.data, line.size, "/user@", strlen("/user@"))) {
            find_unit(line, out);
        }
    }
}

static void fill_process(const struct hm_port_lookup_entry *held, struct hm_port_owner *out)
{
    HM_LOCAL(hm_buf, cgroup);
    out->pid = hm_port_lookup_pid(held->inode);
    if (out->pid == 0) {
        return;
    }
    hm_port_lookup_program(out->pid, out->program);
    if (hm_text_read_proc(out->pid, "cgroup", &cgroup)) {
        hm_port_owner_parse_unit(hm_buf_view(&cgroup), out->unit);
    }
}

size_t hm_port_owners(uint16_t port, struct hm_port_owner *out, size_t max)
{
    struct hm_port_lookup_entry held[HM_HELD_PORTS_MAX];
    size_t found;
    size_t count = 0;
    (void)hm_port_lookup_find(port, held, &found);
    for (size_t i = 0; i < found && count < max; i++) {
        if (held[i].listens) {
            out[count] = (struct hm_port_owner){.addr = held[i].addr, .tcp = held[i].tcp};
            fill_process(&held[i], &out[count++]);
        }
    }
    return count;
}

bool hm_port_is_open(const struct hm_addr *addr, struct hm_buf *why)
{
    struct hm_port_lookup_entry held[HM_HELD_PORTS_MAX];
    size_t count;
    if (!hm_route_is_own(addr) || !hm_port_lookup_find(addr->port, held, &count) ||
        HM_FIND(held, count, one, one->listens && hm_port_lookup_blocks(&one->addr, addr))) {
        return true;
    }
    const struct hm_port_lookup_entry *elsewhere = HM_FIND(held, count, one, one->listens);
    if (elsewhere) {
        hm_buf_printf(why, "nothing listens on %s, ", HM_ADDR_TEXT(addr));
        hm_buf_printf(why, "only on %s", HM_ADDR_TEXT(&elsewhere->addr));
    } else {
        hm_buf_printf(why, "nothing listens on port %u", addr->port);
    }
    return false;
}

bool hm_port_find_loopback_listener(const struct hm_addr *addr, struct hm_addr *out)
{
    struct hm_port_lookup_entry held[HM_HELD_PORTS_MAX];
    size_t count;
    if (hm_addr_is_loopback(addr) || !hm_port_lookup_find(addr->port, held, &count)) {
        return false;
    }
    const struct hm_port_lookup_entry *found =
        HM_FIND(held, count, one, one->listens && one->tcp && hm_addr_is_loopback(&one->addr));
    if (found) {
        *out = found->addr;
    }
    return found != nullptr;
}

bool hm_port_accepts_connections(const struct hm_addr *addr)
{
    HM_AUTO_CLOSE int fd = hm_socket_connect(addr, SOCK_STREAM);
    struct pollfd connection = {.fd = fd, .events = POLLOUT};
    return fd >= 0 && poll(&connection, 1, CONNECT_MS) == 1 && !(connection.revents & POLLERR);
}

void hm_port_owner_describe(const struct hm_port_owner *owner, struct hm_buf *out)
{
    if (owner->pid == 0) {
        hm_buf_append_text(out, "a process of another user");
    } else {
        hm_buf_printf(out, "%s (pid %d%s%s)", owner->program, owner->pid,
                      owner->unit[0] ? ", " : "", owner->unit);
    }
    hm_buf_printf(out, " on %s %s", owner->tcp ? "TCP" : "UDP", HM_ADDR_TEXT(&owner->addr));
}
