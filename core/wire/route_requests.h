/* The request to the role `control` for the routes that point to certain services. */
#pragma once

/* The body is "INDEX SERVICE..". The request fails with HM_BUSY until the node has applied the
 * event INDEX. Returns the line "SERVICE SITE PREFIX" for each route that nginx applies, up to a
 * limit. A login counts as a route, and the login of a whole site has no prefix. */
#define HM_ROUTES_TO_SERVICES_REQUEST 40u
