#include "ngx_hivemind/https/certificate_expiry.h"

#include "core/wire/feature.h"

constexpr hm_ms IMMINENT_MS_MAX = 14 * (hm_ms)86'400'000;

bool hm_expiry_is_near(const struct hm_certificate_details *details, hm_ms now)
{
    return now + (details->until_ms - details->from_ms) / 6 > details->until_ms;
}

bool hm_expiry_is_imminent(const struct hm_certificate_details *details, hm_ms now)
{
    return hm_expiry_is_near(details, now) && now + IMMINENT_MS_MAX > details->until_ms;
}

bool hm_expiry_needs_wildcard(const struct hm_certificate_details *own, hm_ms wildcard_until_ms,
                              hm_ms now)
{
    return hm_expiry_is_imminent(own, now) && own->until_ms < wildcard_until_ms;
}

bool hm_expiry_is_overdue(const struct hm_certificate_details *details,
                          const struct hm_expiry_context *context, hm_ms now)
{
    /* Each reply from a node of release 2.1 would end the alert. */
    if (context->feature < HM_FEATURE_3_0) {
        return false;
    }
    /* The wildcard certificate has an alert of its own. */
    if (hm_expiry_needs_wildcard(details, context->wildcard_until_ms, now)) {
        return false;
    }
    return context->is_needed && hm_expiry_is_imminent(details, now) &&
           (details->until_ms <= now || !context->awaits_replacement);
}
