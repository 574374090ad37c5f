#include "modules/commands/services/named_drains.h"

#include "core/service/availability.h"
#include "core/service/instance_key.h"
#include "core/service/instance_selector.h"
#include "core/wire/instance_state_requests.h"
#include "modules/lib/client/reviews.h"

#include <stdio.h>

void hm_named_drains_fetch(struct hm_named_drains *drains, struct hm_client *client)
{
    HM_LOCAL(hm_buf, reply);
    hm_review_request(client, "host", HM_NAMED_DRAINS_REQUEST, (struct hm_bytes){}, &reply);
    struct hm_bytes rest = hm_buf_view(&reply);
    struct hm_bytes line;
    drains->is_machine_drained = hm_text_line(&rest, &line) && hm_text_is(line, "1");
    while (hm_text_line(&rest, &line)) {
        struct hm_change_instance selector;
        if (hm_instance_selector_read(line, &selector)) {
            HM_APPEND(drains->selectors, drains->count) = selector;
        }
    }
}

/* The address is ignored, because an instance is listed with each address of its host. */
bool hm_named_drains_include(const struct hm_named_drains *drains,
                             const struct hm_instance_view *instance)
{
    return instance->condition == HM_CONDITION_DRAINING &&
           HM_FIND(drains->selectors, drains->count, selector,
                   selector->port == instance->addr.port &&
                       hm_name_equal_nocase(&selector->service, &instance->service));
}

void hm_named_drains_print(const struct hm_named_drains *drains)
{
    (void)fflush(stdout); /* the lines follow the report */
    HM_EACH(drains->selectors, drains->count, selector) {
        if (hm_instance_key_is_hash(&selector->service)) {
            hm_print_error("an absent instance with a custom address stays drained until you run "
                           "`hivemind undrain NAME %u --address IP` or `hivemind undrain --all`",
                           selector->port);
            continue;
        }
        HM_LOCAL(hm_buf, arguments);
        hm_instance_selector_write(selector, &arguments);
        hm_print_error("%s on port %u stays drained until you run `hivemind undrain %s`",
                       selector->service.text, selector->port, hm_buf_text(&arguments));
    }
}

void hm_named_drains_fini(struct hm_named_drains *drains)
{
    hm_free(drains->selectors);
}
