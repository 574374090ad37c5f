#include "core/sites/site_advice.h"

struct hm_bytes hm_site_spell_allow(struct hm_bytes allow)
{
    return allow.size ? allow : hm_bytes_of_text(HM_SITE_ALLOW_NONE);
}

void hm_site_explain_vhost_only(const struct hm_name *service, struct hm_buf *out)
{
    hm_buf_printf(out, "every instance of %s has --vhost, and serves only its own names",
                  service->text);
}

void hm_site_cure_vhost_only(const struct hm_name *service, struct hm_bytes listed,
                             struct hm_buf *out)
{
    hm_buf_append_text(out, "Declare each name that must stay");
    if (listed.size) {
        hm_buf_printf(out, ", such as %.*s,", HM_TEXT(listed));
    }
    hm_buf_printf(
        out, " as a site with `service: %s`. Then run `hivemind announce %s PORT` without --vhost",
        service->text, service->text);
}

void hm_site_advise_vhost_only(const struct hm_name *service, struct hm_bytes listed,
                               struct hm_buf *out)
{
    hm_site_explain_vhost_only(service, out);
    hm_buf_append_text(out, ". ");
    hm_site_cure_vhost_only(service, listed, out);
}
