/* The request for site settings whose combination has an effect that is probably unintended. */
#pragma once

/* A request to the role `control`, besides enum hm_split_request. Release 1.1 refuses it.
 *
 * With an empty body, the request reviews all splits and wildcards. With the body "SERVICE INDEX",
 * it reviews the wildcards of one service, and fails with HM_BUSY until the node has applied the
 * event INDEX. Returns one human-readable warning on each line. */
#define HM_SETTING_REVIEW_REQUEST 16u
