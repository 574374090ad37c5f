#include "core/service/site_advice.h"

void hm_site_advise_vhost_only(const struct hm_name *service, struct hm_bytes listed,
                               struct hm_buf *out)
{
    hm_buf_printf(out,
                  "every instance of %s has --vhost, and so serves only the names that it lists. "
                  "Declare each of those names that must stay",
                  service->text);
    if (listed.size) {
        hm_buf_printf(out, ", such as %.*s,", HM_TEXT(listed));
    }
    hm_buf_printf(out,
                  " as a site with `service: %s`. Then run `hivemind announce %s PORT` without "
                  "--vhost on the hosts of the service",
                  service->text, service->text);
}
