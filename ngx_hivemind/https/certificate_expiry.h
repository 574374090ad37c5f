/* Decides when the expiry of a certificate is the problem `certificate_expiring`. All times are
 * Unix milliseconds. */
#pragma once

#include "ngx_hivemind/https/certificate.h"

/* What the cluster knows about a certificate, besides its validity period. */
struct hm_expiry_context {
    unsigned feature;        /* the cluster's feature level */
    bool is_needed;          /* a site depends on the certificate */
    bool awaits_replacement; /* uploaded, and automatic HTTPS will replace it in its last hour */
    hm_ms wildcard_until_ms; /* expiry of the wildcard certificate that covers the site; 0: none */
};

/* Returns true in the last sixth of the lifetime, and after the expiry. Renewal begins at a third.
 */
[[nodiscard]] bool hm_expiry_is_near(const struct hm_certificate_details *details, hm_ms now);
/* Like hm_expiry_is_near, but at most 14 days before the expiry. */
[[nodiscard]] bool hm_expiry_is_imminent(const struct hm_certificate_details *details, hm_ms now);
/* Returns true if the site depends on the wildcard certificate that expires at `wildcard_until_ms`,
 * because its own certificate is about to expire first, or has done so. */
[[nodiscard]] bool hm_expiry_needs_wildcard(const struct hm_certificate_details *own,
                                            hm_ms wildcard_until_ms, hm_ms now);
/* Returns true if clients are refused, or soon will be. */
[[nodiscard]] bool hm_expiry_is_overdue(const struct hm_certificate_details *details,
                                        const struct hm_expiry_context *context, hm_ms now);
