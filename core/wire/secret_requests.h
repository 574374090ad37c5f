/* The role requests that contain a secret, or that fetch a secret or its encryption key. The node
 * that forwards such a request does not load the role's module, so the core lists the numbers. */
#pragma once

#include "core/wire/message.h"

enum hm_secret_request {
    HM_SECRET_NGINX_PUBLIC_KEY = 3,
    HM_SECRET_NGINX_EXPORT = 4,
    HM_SECRET_NGINX_CERTIFICATE = 5,
    HM_SECRET_NGINX_BINDING_PREVIEW = 7,
    HM_SECRET_NGINX_ACCOUNT_BINDING = 8,
    HM_SECRET_DNS_TSIG_KEY = 16,
    HM_SECRET_DNS_DNSSEC_KEY = 20,
};

/* Returns true if only a control node may select the receiver of `request`. Any other node learns
 * the roles of the members from peers, at startup or by gossip, so those roles may be forged. */
bool hm_role_request_is_secret(const struct hm_role_call *request);
