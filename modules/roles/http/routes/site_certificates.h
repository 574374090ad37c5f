/* Finds the certificate that nginx presents for a site, in the list of `hivemind https list`. */
#pragma once

#include <hivemind/base.h>

#include <jansson.h>

/* Returns a new index of an untrusted reply to HM_NGINX_REQUEST_CERTIFICATES, or null if the reply
 * is invalid. */
json_t *hm_site_certificates_read(struct hm_bytes reply);
/* Returns a new object that describes the certificate of a site at `now_ms` (Unix time), or JSON's
 * null if the site has none. If `index` is null, the object says that the state is unknown. */
json_t *hm_site_certificates_describe(const json_t *index, struct hm_bytes site, uint64_t now_ms);
