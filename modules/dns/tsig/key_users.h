/* Finds the settings of zones that refer to TSIG keys: `transfer`, `update` and `secondary`. */
#pragma once

#include "dns_processor/wire/name.h"
#include <hivemind/module.h>

struct hm_dns_key_user {
    struct hm_bytes zone;
    const char *setting;
    char key[HM_DNS_NAME_TEXT_BYTES];
};

/* Calls `take` for each pair of a committed setting and a key. */
void hm_dns_key_users(const struct hm_records *records,
                      void (*take)(void *context, const struct hm_dns_key_user *user),
                      void *context);
