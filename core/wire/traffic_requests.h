/* Requests to the role `control` about the HTTP traffic of the last minute. The control node
 * queries all nginx nodes on demand. */
#pragma once

/* How long a control node waits for the nginx nodes. */
#define HM_TRAFFIC_WAIT_MS 2000u
/* The default and the greatest number of services or instances in a list. */
#define HM_TRAFFIC_LIMIT_DEFAULT 100
#define HM_TRAFFIC_LIMIT_MAX     1000

/* The error ratio from which a service or version is failing, in the cluster or on one nginx. */
#define HM_TRAFFIC_FAILING_PERCENT 5u

/* Numbered apart from the other requests of the role. */
enum hm_traffic_request {
    /* Body: "LIMIT" for the JSON of GET /traffic, or "LIMIT SERVICE" for that of GET
       /traffic/{name}. */
    HM_TRAFFIC_REQUEST_FIGURES = 32,
    /* Needs no privilege, and returns a JSON object without figures:
     *
     *   failing     for each failing service, the array of its failing versions
     *   alerting    has a key for each service that is failing even without the requests that found
     *               no working instance; a version counts only if two or more tags have a share
     *   elevated    has a key for each other service with too many errors for an alert to end
     *   conclusive  true if every service that is not listed is known to have few errors */
    HM_TRAFFIC_REQUEST_ERRORS,
};
