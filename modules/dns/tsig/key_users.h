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

/* ---- for the plugins whose settings refer to keys ---- */

struct hm_dns_key_visitor;

/* Reports a reference to a key. Ignores an empty name, which means that the setting has no key. */
void hm_dns_key_visit(struct hm_dns_key_visitor *visitor, const struct hm_dns_name *key);

/* Calls hm_dns_key_visit for each key in a committed option, whose value is not trusted. */
typedef void hm_dns_key_lister(const struct hm_records *records,
                               const struct hm_module_record *option,
                               struct hm_dns_key_visitor *visitor);

#define PLUGIN_KEY_USER(name, list) hm_dns_key_lister list;
#include "dns_processor/plugin_rows.def"
