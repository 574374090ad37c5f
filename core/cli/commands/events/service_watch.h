/* Detects services and sites that fail or recover, by comparing successive lists of outages. The
 * node computes the metrics `hivemind_service_down` and `hivemind_site_unavailable` from the same
 * list. */
#pragma once

#include "core/cli/framework/cli.h"
#include "core/service/availability.h"

/* A zeroed struct is a valid watch, for which nothing is down yet. */
struct hm_service_watch {
    json_t *down;    /* the keys are the lower-case names of the services that are down */
    json_t *sites;   /* maps each site whose outage was reported to the name of its service */
    json_t *ending;  /* the reported outages that the previous list lacked */
    bool is_current; /* the last query returned a list that lacks no outage */
    bool is_failing; /* the last query failed, and a warning was printed */
};

/* The start or the end of an outage. The names are in lower case. */
struct hm_outage_change {
    const char *service;
    const char *site; /* NULL: the whole service */
    bool is_down;
    enum hm_cause cause;
};

/* `change` is valid only during the call. The watch already includes this change, but not the
 * changes that are not reported yet. */
typedef void hm_service_watch_report(void *context, const struct hm_outage_change *change);

/* Queries the node, and calls `report` for each service or site whose state differs from the
 * previous poll. With `may_end`, an outage ends when two successive, current lists lack the outage.
 * If the query fails, the watch keeps the previous states, and prints one warning for each series
 * of failures. Does not invalidate the client's last reply. */
void hm_service_watch_poll(struct hm_service_watch *watch, struct hm_client *client, bool may_end,
                           hm_service_watch_report *report, void *context);
void hm_service_watch_fini(struct hm_service_watch *watch);
