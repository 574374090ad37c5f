/* The request with which alerts learn whether a restored state can be trusted. */
#pragma once

/* A request to the role `control` of the leader, without a body. The status
 * is HM_OK if every member has responded or was removed since the last recovery, and otherwise
 * HM_NOT_READY. */
#define HM_VERIFIED_MEMBERS_REQUEST 47u
