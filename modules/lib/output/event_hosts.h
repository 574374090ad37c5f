/* What earlier events have said about each host: its name and its services. The member list
 * supplies the names of hosts that joined before the oldest event. */
#pragma once

#include "core/base/hash_index.h"
#include "core/state/view/scopes.h"
#include "modules/lib/output/site_history.h"

#include <jansson.h>

struct hm_event_host {
    struct hm_id id;
    struct hm_name name;
    struct hm_bytes config; /* owned; its latest host_config, or empty */
    bool is_known;          /* false: the configuration is older than the events */
    const char *departure;  /* static; why the host has left the cluster, or nullptr */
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
    /* What the latest event changes on its host (host_changes.h); nullptr for other kinds. */
    json_t *changes;
    struct hm_site_history sites;
    uint64_t index; /* of the latest event; see hm_event_hosts_note_index */
    /* Set by the caller: the modules that describe their records. NULL: there are none. */
    const struct hm_control_sides *control_sides;
};

void hm_event_hosts_note(struct hm_event_hosts *hosts, const struct hm_id *id,
                         const struct hm_name *name);
/* Notes the names of all members of a list. */
void hm_event_hosts_note_members(struct hm_event_hosts *hosts,
                                 const struct hm_members_reply *members);
/* Notes the log index of the event that is learned next. After a gap, the earlier declarations of
 * sites are discarded, because a missing event may have replaced them. */
void hm_event_hosts_note_index(struct hm_event_hosts *hosts, uint64_t index);
/* Updates the hosts from an event. Events must be passed in log order. */
void hm_event_hosts_learn(struct hm_event_hosts *hosts, const struct hm_message *body);
/* The name of a host; NULL: unknown. */
const struct hm_name *hm_event_hosts_name(const struct hm_event_hosts *hosts,
                                          const struct hm_id *id);
/* Appends the name of a host, or the beginning of its id. */
void hm_event_hosts_put_name(const struct hm_event_hosts *hosts, const struct hm_id *id,
                             struct hm_buf *out);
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
 * about or requested by `host`, and it affects `service`. A NULL filter matches everything. Removes
 * the other services from `changes`. */
bool hm_event_hosts_wants(struct hm_event_hosts *hosts, const struct hm_event *event,
                          const struct hm_message *body, const char *host, const char *service);
void hm_event_hosts_fini(struct hm_event_hosts *hosts);
