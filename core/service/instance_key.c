#include "core/service/instance_key.h"

#include "core/base/hash.h"

#include <stdio.h>

struct hm_name hm_instance_key(const struct hm_name *service, const struct hm_addr *address,
                               uint64_t state)
{
    struct hm_bytes ip = {address->ip, sizeof address->ip};
    uint64_t hash = hm_hash(hm_hash_name_nocase(service) ^ state, ip);
    char text[HM_NAME_MAX + 1];
    snprintf(text, sizeof text, "@%016llx", (unsigned long long)hash);
    return hm_addr_is_none(address) && !state ? *service : hm_name_of(text);
}

void hm_instance_key_print(const struct hm_name *service, const struct hm_addr *address,
                           uint16_t port, struct hm_buf *out)
{
    const struct hm_name key = hm_instance_key(service, address, 0);
    hm_buf_printf(out, "%s:%u", key.text, port);
}

bool hm_instance_key_is_hash(const struct hm_name *key)
{
    return key->text[0] == '@';
}
