/* The requests for site settings whose combination has an effect that is probably unintended. */
#pragma once

/* A request to the role `control`, besides enum hm_split_request. Release 1.1 refuses it.
 *
 * With an empty body, the request reviews all splits and wildcards. With the body "SERVICE INDEX",
 * it reviews the wildcards of one service, and fails with HM_BUSY until the node has applied the
 * event INDEX. Returns one human-readable warning on each line. */
#define HM_SETTING_REVIEW_REQUEST 16u

/* Like HM_SETTING_REVIEW_REQUEST, for public services that share a port with a restricted service.
 * The body is "HOST PORT INDEX". With port 0, the request reviews all ports of that host, and then
 * as many other hosts as its limit of work permits. */
#define HM_SHARED_PORTS_REQUEST 17u

/* Like HM_SETTING_REVIEW_REQUEST, for the retained rules that apply to the sites of an instance,
 * and that the instance does not have. The body is the line "INDEX", followed by a host_config
 * message with that instance. The reply also has the conflicts with declared sites. */
#define HM_RETAINED_REVIEW_REQUEST 18u

/* A request to the role `control`, without a body. Returns the line "SITE SERVICE HOST TAG" for
 * each retained route that still selects a backend, up to a limit. Release 1.1 refuses the request.
 */
#define HM_RETAINED_ROUTES_REQUEST 19u
/* That reply also has a line for each service that a declared route cannot use. In place of HOST,
 * the line has one of these words: the service is unavailable, or only instances work that the
 * public route skips. */
#define HM_DECLARED_ROUTE_UNAVAILABLE "(unavailable)"
#define HM_DECLARED_ROUTE_INTERNAL    "(internal)"
/* The reply ends with the line "SCOPE KEY" for each expired outage (core/state/outage_records.h).
 */

/* The numbers 20 to 22 were requests of release 1.3, and must not be reused. */

/* A request to the role `nginx`. Returns one warning on each line for the virtual hosts and routes
 * that bypass a login of that nginx. A service in the body selects the warnings that concern the
 * service. */
#define HM_LOGIN_REVIEW_REQUEST 56u
