/* The records of certificates that other roles also read. The key is a kind, which ends with a
 * space, and a name in lower case. ngx_hivemind/https/ describes the values. */
#pragma once

#define HM_HTTPS_SCOPE "nginx.https"
#define HM_HTTPS_SITE  "site "
#define HM_HTTPS_ON    "on "
