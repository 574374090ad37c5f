/* The requests for site settings whose combination has an effect that is probably unintended. */
#pragma once

/* A request to the role `control`, besides enum hm_split_request.
 *
 * The request has no body, and reviews all traffic splits and declared sites. Returns one
 * human-readable warning on each line. */
#define HM_SETTING_REVIEW_REQUEST 16u

/* Like HM_SETTING_REVIEW_REQUEST, for public services that share a port with a restricted service.
 * The body is "HOST PORT INDEX", with the application's port if that is relayed; the request fails
 * with HM_BUSY until the node has applied the event INDEX. With port 0, the request reviews all
 * ports of that host, and then as many other hosts as its limit of work permits. */
#define HM_SHARED_PORTS_REQUEST 17u
/* Likewise for instances of `announce --files` whose directories overlap, since release 3.0. The
 * body is the line "HOST INDEX", and a line "OUTER INNER PATH" for each pair: the instance on the
 * port OUTER serves the directory of the port INNER at PATH, which is empty for the same directory.
 */
#define HM_SHARED_DIRECTORIES_REQUEST 63u

/* Like HM_SHARED_PORTS_REQUEST, for the conflicts between an instance and the declared sites. The
 * body is the line "INDEX", followed by a host_config message with that instance. */
#define HM_ANNOUNCEMENT_REVIEW_REQUEST 18u
/* Likewise describes the routes that the instance's virtual hosts inherit from wildcards, and the
 * guards of the other undeclared names. */
#define HM_INHERITED_ROUTES_REQUEST 23u
/* The body is the line "HOST", followed by the same message. Returns a human-readable list of the
 * sites and routes whose loss refuses the replacement of the host's instance
 * (core/service/refusals.def). The reply is empty if there are none. */
#define HM_REPLACEMENT_REVIEW_REQUEST 24u

/* A request to the role `control`, without a body. Returns the line
 * "SITE SERVICE (unavailable) route=/PREFIX=TARGET" for each unavailable target of a declared
 * route, up to a limit. For a login service, the last word is "login=TARGET". */
#define HM_BROKEN_ROUTES_REQUEST      19u
#define HM_DECLARED_ROUTE_UNAVAILABLE "(unavailable)"
/* The reply ends with the line "SCOPE KEY" for each expired outage
 * (core/state/outages/outage_records.h).
 */

/* The numbers 20 to 22 were requests of release 1.3, and must not be reused. */

/* A request to the role `control`, without a body. If a site has a login service, returns the line
 * "NODE FILE:LINE" for each nginx node with a server that cannot check logins. */
#define HM_LOGIN_LOCATIONS_REQUEST 25u

/* A request to the role `control`, without a body. Returns one warning on each line for the sites
 * that have passwords and no HTTPS, up to a limit. */
#define HM_UNENCRYPTED_PASSWORDS_REQUEST 560u

/* A request to the role `nginx`, without a body. Returns one warning on each line for the declared
 * sites that a `server` block of that nginx hides. */
#define HM_HIDDEN_SITES_REQUEST 56u
