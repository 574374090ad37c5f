/* Detects that the port of a service has changed hands. nginx knows an application only by its
 * address and port, so the old service would publish the new application.
 *
 * The tracker lists the sockets of a port only when a service arrives there, or first passes its
 * check, and does so in a thread. Without sockets, as in the simulator, the tracker does nothing.
 */
#pragma once

#include "modules/roles/host/services.h"

struct hm_host;

struct hm_port_tracker {
    struct hm_port_scanner *scanner; /* nullptr: the tracker is off */
    bool is_scanning;
    bool has_changed;    /* a history may differ from `saved` */
    struct hm_buf saved; /* the content of the file */
};

/* Call this after hm_checks_init. */
void hm_port_tracker_init(struct hm_host *host);
/* Waits for a running scan. */
void hm_port_tracker_fini(struct hm_host *host);
/* Updates and stores the histories after any change of the services or their health, and at the
 * deadline. Returns true if `is_displaced` has changed for a service. */
bool hm_port_tracker_update(struct hm_host *host);
[[nodiscard]] hm_ms hm_port_tracker_deadline(const struct hm_host *host);
/* Restores the histories of the services that were loaded since the last update. A service without
 * a stored history, as after an upgrade, becomes the partner of its neighbors. */
void hm_port_tracker_restore(struct hm_host *host);
/* Raises the notice of each displaced service, after the node has cleared its notices. */
void hm_port_tracker_raise_notices(const struct hm_host *host);
/* Replies to HM_LOST_PORT_REQUEST (core/wire/lost_port_request.h). */
void hm_port_tracker_on_request(const struct hm_host *host, const struct hm_role_request *request);
