/* Parses and resolves the addresses and host names that --join specifies. */
#pragma once

#include "core/base/ids.h"

#define LITE_HOST_MAX 254

struct lite_join_name {
    const char *text;         /* as given on the command line; borrowed */
    char host[LITE_HOST_MAX]; /* host name to look up; empty: `literal` is the address */
    uint16_t port;
    struct hm_addr literal;
    const char *why; /* static error text of the last lookup; NULL: no error */
};

/* Parses "IP", "IP:PORT", "[IP6]:PORT", "NAME" or "NAME:PORT". Returns false for any other text. */
bool lite_join_name_read(struct lite_join_name *target, const char *text, uint16_t port_default);
/* Limits lookups to /etc/hosts and DNS. Other sources are plug-ins, which a static program cannot
 * load reliably. Called before the first lookup. */
void lite_lookup_init(void);
/* Resolves all targets, writes up to `capacity` distinct addresses to `out`, and returns their
 * number. May block for several seconds if no DNS server responds. */
size_t lite_look_up(struct lite_join_name *targets, size_t count, struct hm_addr *out,
                    size_t capacity);
