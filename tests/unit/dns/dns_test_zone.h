/* Helpers for tests that run the dns role with the single zone corp.internal. */
#pragma once

#include "tests/unit/dns/dns_node.h"
#include "tests/unit/test.h"

#include <string.h>

#define BYTES(text) ((struct hm_bytes){(const uint8_t *)(text), sizeof(text) - 1})

static inline void expect_answer(struct running *running, const char *text)
{
    hm_put_u8(&running->ctx.answer, 0);
    if (!strstr((const char *)running->ctx.answer.data, text)) {
        fail_msg("no %s in %s", text, (const char *)running->ctx.answer.data);
    }
}

static inline void start_zone(struct running *running, const char *more)
{
    struct hm_buf zones = {0};
    set_catalog();
    hm_buf_printf(&zones, "zones: [{name: corp.internal, nameservers: {ns1: [10.0.0.1]}%s}]\n",
                  more);
    hm_put_u8(&zones, 0);
    start(running, free_port(), (const char *)zones.data);
    complete(running);
    commit(running);
    settle(running);
    hm_buf_fini(&zones);
}
