/* Detects services that go down or recover, by comparing successive lists of the services that are
 * down. The node computes that list in the same way as the metric `hivemind_service_down`. */
#pragma once

#include "core/cli/cli.h"

/* A zeroed struct is a valid watch, for which no service is down yet. */
struct hm_service_watch {
    json_t *down;    /* the keys are the lower-case names of the services that are down */
    bool is_failing; /* the last query failed, and a warning was printed */
};

/* `service` is in lower case, and is valid only during the call. The watch already has the new
 * state of this service, and the old states of the services that are not reported yet. */
typedef void hm_service_watch_report(void *context, const char *service, bool is_down);

/* Queries the node, and calls `report` for each service whose state differs from the previous
 * poll. If the query fails, the watch keeps the previous states, and prints one warning for each
 * series of failures. Does not invalidate the client's last reply. */
void hm_service_watch_poll(struct hm_service_watch *watch, struct hm_client *client,
                           hm_service_watch_report *report, void *context);
void hm_service_watch_fini(struct hm_service_watch *watch);
