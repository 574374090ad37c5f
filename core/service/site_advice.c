#include "core/service/site_advice.h"

void hm_site_advise_vhost_only(const struct hm_name *service, struct hm_bytes listed,
                               struct hm_buf *out)
{
    hm_buf_printf(out,
                  "every instance of %s has --vhost, and so serves only the names that it lists. "
                  "Add an instance without --vhost, or convert the existing instances: declare "
                  "each name that must stay",
                  service->text);
    if (listed.size) {
        hm_buf_printf(out, ", such as %.*s,", HM_TEXT(listed));
    }
    hm_buf_printf(out,
                  " as a site with `service: %s`, and then run `hivemind announce %s PORT` "
                  "without --vhost",
                  service->text, service->text);
}
