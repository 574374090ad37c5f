/* Detects changes in the list of unavailable services and sites. That list is much cheaper than a
 * survey of the problems, and shows when a survey is worthwhile. */
#pragma once

#include "core/plugin_host/command_line/cli.h"

/* A zeroed struct is a valid watch. */
struct hm_outage_watch {
    json_t *outages; /* the previous list: maps "SERVICE SITE" to the outage's flag `alerts` */
};

/* Queries the node. Returns true if the outages differ from the previous list, or if the node has
 * no current list. Does not invalidate the client's last reply. */
bool hm_outage_watch_poll(struct hm_outage_watch *watch, struct hm_client *client);
void hm_outage_watch_fini(struct hm_outage_watch *watch);
