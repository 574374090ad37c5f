/* Detects services that begin or cease to return errors, by polling a control node. */
#pragma once

#include "core/plugin_host/command_line/cli.h"

/* A zeroed struct is a valid watch, for which no service is failing yet. */
struct hm_error_watch {
    json_t *failing; /* for each service with an alert, the array of the reported versions */
    json_t *held;    /* for some other services, the time before which no alert begins */
    hm_ms poll_at;
    bool has_warned; /* the last query failed, and a warning was printed */
};

/* `versions` is the array of the failing versions, which may be empty, or NULL if the alert has
 * ended. The arguments are valid only during the call. The watch already has the new state of the
 * service. */
typedef void hm_error_watch_report(void *context, const char *service, json_t *versions);

/* Queries a control node if a poll is due, and calls `report` for each alert that begins or ends.
 * Missing figures end no alert. Prints one warning for each series of failed queries.
 *
 * `problems` has the IDs of the open problem alerts as its keys, and is NULL if the caller does not
 * report problems. Errors are often the first sign of an outage, so they wait for its alert. */
void hm_error_watch_poll(struct hm_error_watch *watch, struct hm_client *client,
                         const json_t *problems, hm_error_watch_report *report, void *context);
/* Notes that a problem alert about `service`, in lower case, has started or ended. That alert
 * covers the errors that are now in the traffic figures. */
void hm_error_watch_note_problem(struct hm_error_watch *watch, const char *service);
void hm_error_watch_fini(struct hm_error_watch *watch);
