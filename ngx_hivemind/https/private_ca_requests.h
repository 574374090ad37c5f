/* Handles `hivemind https on --private-ca` and `hivemind https root`. */
#pragma once

#include "ngx_hivemind/https/certificate_records.h"

/* Replies to HM_NGINX_REQUEST_ROOTS. */
void hm_private_ca_list(const struct hm_https *https, uint64_t token);
/* Handles HM_NGINX_REQUEST_PRIVATE_PREVIEW and HM_NGINX_REQUEST_PRIVATE_ON. */
void hm_private_ca_enable(struct hm_https *https, const struct hm_role_request *request);
/* Handles HM_NGINX_REQUEST_KEEP_ROOT. */
void hm_private_ca_keep(struct hm_https *https, const struct hm_role_request *request);
/* Handles HM_NGINX_REQUEST_DELETE_ROOT. Needs no secret. */
void hm_private_ca_delete(struct hm_https *https, const struct hm_role_request *request);
