#include "core/programs/lite/lookup.h"

#include "core/base/socket_address.h"
#include "core/io/os/interface_addresses.h"

#include <ctype.h>
#include <netdb.h>
#include <stdlib.h>
#include <string.h>
#ifdef __GLIBC__
#include <nss.h>
#endif

bool lite_join_name_read(struct lite_join_name *target, const char *text, uint16_t port_default)
{
    const char *colon = strrchr(text, ':');
    size_t size = colon ? (size_t)(colon - text) : strlen(text);
    char *end = NULL;
    unsigned long port = colon ? strtoul(colon + 1, &end, 10) : port_default;
    *target = (struct lite_join_name){.text = text};
    if (hm_addr_parse(text, port_default, &target->literal)) {
        return target->literal.port != 0;
    }
    size_t dot = size > 1 && text[size - 1] == '.';
    bool is_port_numeric = !colon || (isdigit((unsigned char)colon[1]) && *end == '\0');
    if (!is_port_numeric || port < 1 || port > UINT16_MAX) {
        return false;
    }
    if (size >= LITE_HOST_MAX ||
        !hm_name_is_domain((struct hm_bytes){(const uint8_t *)text, size - dot})) {
        return false;
    }
    memcpy(target->host, text, size);
    target->port = (uint16_t)port;
    return true;
}

void lite_lookup_init(void)
{
#ifdef __GLIBC__
    (void)__nss_configure_lookup("hosts", "files dns");
#endif
    (void)setenv("RES_OPTIONS", "timeout:2 attempts:2", 0);
}

static size_t add_address(struct hm_addr *out, size_t count, size_t capacity,
                          const struct hm_addr *addr)
{
    if (count < capacity && !HM_FIND(out, count, one, hm_addr_equal(one, addr))) {
        out[count++] = *addr;
    }
    return count;
}

static bool read_resolved(const struct addrinfo *found, uint16_t port, struct hm_addr *out)
{
    *out = hm_socket_addr(found->ai_addr);
    out->port = port;
    return out->family != 0;
}

size_t lite_look_up(struct lite_join_name *targets, size_t count, struct hm_addr *out,
                    size_t capacity)
{
    const struct addrinfo hints = {.ai_socktype = SOCK_DGRAM};
    size_t found_count = 0;
    HM_EACH(targets, count, target) {
        struct addrinfo *found = NULL;
        struct hm_addr addr;
        if (target->host[0] == '\0') {
            found_count = add_address(out, found_count, capacity, &target->literal);
            continue;
        }
        int failed = getaddrinfo(target->host, NULL, &hints, &found);
        target->why = failed ? gai_strerror(failed) : NULL;
        for (const struct addrinfo *at = failed ? NULL : found; at; at = at->ai_next) {
            /* Replaces a loopback result, because a member on this machine does not listen on
             * loopback. */
            struct hm_addr own;
            if (read_resolved(at, target->port, &addr)) {
                if (hm_route_is_own_hostname(target->host, &addr) &&
                    hm_route_default_source(addr.family, &own)) {
                    own.port = addr.port;
                    found_count = add_address(out, found_count, capacity, &own);
                }
                found_count = add_address(out, found_count, capacity, &addr);
            }
        }
        if (!failed) {
            freeaddrinfo(found);
        }
    }
    return found_count;
}
