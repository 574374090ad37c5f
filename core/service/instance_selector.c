#include "core/service/instance_selector.h"

#include <stdlib.h>

bool hm_instance_selector_matches(const struct hm_change_instance *selector,
                                  const struct hm_instance_view *instance)
{
    return (selector->port == 0 || instance->addr.port == selector->port) &&
           (hm_addr_is_none(&selector->address) ||
            hm_addr_same_ip(&selector->address, &instance->addr));
}

void hm_instance_selector_write(const struct hm_change_instance *selector, struct hm_buf *out)
{
    hm_buf_append_text(out, selector->service.text);
    if (selector->port) {
        hm_buf_printf(out, " %u", selector->port);
    }
    if (!hm_addr_is_none(&selector->address)) {
        hm_buf_printf(out, " --address %s", HM_IP_TEXT(&selector->address));
    }
}

bool hm_instance_selector_read(struct hm_bytes text, struct hm_change_instance *out)
{
    struct hm_change_instance selector = {};
    struct hm_name word;
    if (!hm_text_name(&text, &selector.service) || !hm_text_name(&text, &word)) {
        return false;
    }
    unsigned long port = strtoul(word.text, nullptr, 10);
    if (port == 0 || port > UINT16_MAX) {
        return false;
    }
    selector.port = (uint16_t)port;
    if (hm_text_is(hm_text_word(&text), "--address") &&
        !(hm_text_name(&text, &word) && hm_addr_parse(word.text, 0, &selector.address))) {
        return false;
    }
    *out = selector;
    return true;
}
