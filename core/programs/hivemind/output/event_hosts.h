/* Resolves the host ids in events to names. The names come from earlier events, or from the
 * member list for hosts that joined before the oldest event. */
#pragma once

#include "core/base/hash_index.h"
#include "core/state/view/scopes.h"

struct hm_event_host {
    struct hm_id id;
    struct hm_name name;
    uint64_t *services; /* hashes of the names of its services, as known from events */
    uint32_t service_count;
    bool is_known; /* `services` is complete; otherwise older events may have added more */
};

/* A zeroed struct is valid and empty. */
struct hm_event_hosts {
    struct hm_event_host *items;
    size_t count;
    struct hm_index by_id;
    /* Hashes of the services whose instances the latest event changes. 0 matches any service,
     * and is used if the host's previous services are unknown. */
    uint64_t *concerned;
    size_t concerned_count;
    /* Set by the caller: the modules that describe their records. NULL: there are none. */
    const struct hm_control_sides *control_sides;
};

void hm_event_hosts_note(struct hm_event_hosts *hosts, const struct hm_id *id,
                         const struct hm_name *name);
/* Notes the names of all members of a list. */
void hm_event_hosts_note_members(struct hm_event_hosts *hosts,
                                 const struct hm_members_reply *members);
/* Updates the hosts from an event. Events must be passed in log order. */
void hm_event_hosts_learn(struct hm_event_hosts *hosts, const struct hm_message *body);
/* The name of a host; NULL: unknown. */
const struct hm_name *hm_event_hosts_name(const struct hm_event_hosts *hosts,
                                          const struct hm_id *id);
/* The name of the host that an event is about, or else of the host that requested it. NULL:
 * unknown. */
const struct hm_name *hm_event_hosts_subject(const struct hm_event_hosts *hosts,
                                             const struct hm_event *event,
                                             const struct hm_message *body);
/* Hash of a service's name, as in `concerned`. */
uint64_t hm_event_hosts_service(const char *service);
/* True if the latest event changes which hosts serve the service, or how. */
bool hm_event_hosts_concerns(const struct hm_event_hosts *hosts, const char *service);
/* Updates the hosts from an event, and returns true if the event passes both filters: it is
 * about or requested by `host`, and it affects `service`. A NULL filter matches everything. */
bool hm_event_hosts_wants(struct hm_event_hosts *hosts, const struct hm_event *event,
                          const struct hm_message *body, const char *host, const char *service);
void hm_event_hosts_fini(struct hm_event_hosts *hosts);
