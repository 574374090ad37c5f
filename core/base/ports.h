/* Default ports. */
#pragma once

#define HM_DAEMON_PORT 9610 /* cluster traffic, UDP and TCP */
#define HM_HTTP_PORT   8610 /* the http role */
#define HM_DNS_PORT    53
