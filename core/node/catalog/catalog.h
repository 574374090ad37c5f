/* The service catalog: the hosts that a consumer knows, each with its newest config, whether
 * pushed or committed. Services, instances and virtual hosts are derived from these configs. */
#pragma once

#include "core/node/catalog/instances.h"
#include "core/node/catalog/lost_sites.h"
#include "core/push/reconciliation.h"
#include "core/state/view/view.h"

#include <hivemind/module.h> /* struct hm_change_note */

/* How long a suspicion hint is valid. */
#define HM_HINT_MS 10000u

/* A host in the catalog. */
struct hm_catalog_host {
    struct hm_id id;
    struct hm_name name;
    struct hm_addr addr;                 /* the member's address */
    struct hm_version version;           /* version of the served config */
    struct hm_version committed;         /* newest committed version; 0, 0: none yet */
    const struct hm_host_config *config; /* decoded; without addresses, `addr` is used */
    hm_ms suspect_until;      /* when the suspicion of the host expires; 0: not suspect */
    hm_ms unresponsive_until; /* when the leader's mark expires; 0: no mark, as for a braked host */
    /* The host failed, but the removal brake keeps serving it. */
    bool braked;
    /* For a lite client, the node that holds its lease; none: the host is a member. */
    struct hm_id lease_holder;
};

/* Returns true if an observer suspects the host, or the leader has marked it as unresponsive. */
static inline bool hm_catalog_is_suspect(const struct hm_catalog_host *host)
{
    return host->suspect_until || host->unresponsive_until;
}

struct hm_catalog; /* opaque */
struct hm_indexed_service;
struct hm_service_index;

typedef void hm_change_function(void *context, const struct hm_change_note *note);

/* Creates a catalog with the hosts in `view`. `own` is this node's address. Host addresses with
 * a narrower scope than `own`, such as 127.0.0.1 or 169.254.169.254, would reach the wrong
 * machine and are omitted. If `own` is NULL, no address is omitted. `view` and `own` must
 * outlive the catalog. `changed` is called after each change, but not before this function
 * returns. The pointers in a note are valid only during that call.
 *
 * Two kinds of notes have a `key` that is not part of the public API. For HM_CHANGE_SERVICE, it is
 * the name of the host whose instances have changed, or empty if that host was renamed. For
 * HM_CHANGE_MEMBERS, it is the member's id. */
struct hm_catalog *hm_catalog_new(const struct hm_view *view, const struct hm_addr *own,
                                  hm_change_function *changed, void *context);
void hm_catalog_free(struct hm_catalog *catalog);

/* Updates the catalog after a host's committed config or membership has changed in the view. */
void hm_catalog_refresh(struct hm_catalog *catalog, const struct hm_id *host);
/* Like hm_catalog_refresh(), for a lite client that is in the view. For a removed lite client,
 * call hm_catalog_refresh(). */
void hm_catalog_refresh_lite(struct hm_catalog *catalog, const struct hm_name *name);
/* Applies a pushed config, which is followed by its signature. If the config is newer, the
 * caller must have verified the signature. Returns:
 *
 *   HM_OK         the config is newer and is now served, or a committed config is now shared
 *   HM_STALE      nothing has changed
 *   HM_NOT_FOUND  the host is neither a member nor a lite client
 *   HM_BAD_BYTES  the config is invalid
 *   HM_DENIED     the host's name list forbids a service of the config
 *   HM_FULL       the configs of the other hosts exceed 128 MiB */
HM_MUST_USE enum hm_status hm_catalog_push(struct hm_catalog *catalog,
                                           const struct hm_host_state *state);
/* Records that the host is no longer a member, or that its lite client lease has ended. From now
 * on only its committed config is valid, and the host is no longer shared with other consumers. */
void hm_catalog_disown(struct hm_catalog *catalog, const struct hm_id *host);

/* The versions that are shared with other consumers. These functions implement the host table of
 * core/push/reconciliation.h. */
bool hm_catalog_find_version(const struct hm_catalog *catalog, const struct hm_id *host,
                             struct hm_reconcile_host *out);
bool hm_catalog_next_shared(const struct hm_catalog *catalog, size_t *cursor,
                            struct hm_reconcile_host *out);
/* Appends the newest config of a host to `out`, exactly as it was received. */
void hm_catalog_write_config(const struct hm_catalog *catalog, const struct hm_id *host,
                             struct hm_buf *out);

/* Makes the host suspect until `until`. The value 0 refutes the suspicion, and ends a mark too. */
void hm_catalog_suspect(struct hm_catalog *catalog, const struct hm_id *host, hm_ms until);
/* Marks a member as unresponsive until `until`, or ends the mark if `until` is 0. Does nothing if
 * the host is not a member. */
void hm_catalog_mark(struct hm_catalog *catalog, const struct hm_id *host, hm_ms until);
/* Returns true if the member is marked, even if it announces nothing. */
bool hm_catalog_is_marked(const struct hm_catalog *catalog, const struct hm_id *host);
/* Returns true if the member is suspected or marked, even if it announces nothing. */
bool hm_catalog_suspects_member(const struct hm_catalog *catalog, const struct hm_id *host);
/* Expires suspicions, marks, grace periods and withdrawn virtual hosts. Call this at
 * hm_catalog_deadline(). */
void hm_catalog_tick(struct hm_catalog *catalog, hm_ms now);
hm_ms hm_catalog_deadline(const struct hm_catalog *catalog);
/* Notifies the catalog that a record other than a host config, such as a virtual host, has
 * changed in the view. */
void hm_catalog_record(struct hm_catalog *catalog, const struct hm_name *scope, struct hm_bytes key,
                       hm_ms now);
/* Reloads the catalog after the whole view was replaced. */
void hm_catalog_reload(struct hm_catalog *catalog);
/* Drops the hosts that have not pushed a config, including their versions. Call this before a
 * reload if the new view does not continue the old view. If `may_be_forged` is true, the old view
 * may have been forged, and a member is retained only if its own key has signed its config. */
void hm_catalog_drop(struct hm_catalog *catalog, bool may_be_forged);
/* Starts a grace period for the current hosts, before the view is replaced by a possibly older
 * view from a backup. Hosts that the new view lacks are served until `until`, so that they have
 * time to rejoin, unless an event removes them or their key is revoked. */
void hm_catalog_start_grace_period(struct hm_catalog *catalog, hm_ms until);

/* Return the served host with this id or this name, or NULL. */
const struct hm_catalog_host *hm_catalog_host(const struct hm_catalog *catalog,
                                              const struct hm_id *host);
const struct hm_catalog_host *hm_catalog_host_named(const struct hm_catalog *catalog,
                                                    const struct hm_name *name);
/* Iterates over all hosts. Start with `*cursor` 0. Returns NULL at the end. */
const struct hm_catalog_host *hm_catalog_next_host(const struct hm_catalog *catalog,
                                                   size_t *cursor);
/* Iterates over the names of all services, without duplicates. Start with `*cursor` 0. Returns
 * NULL at the end. */
const struct hm_name *hm_catalog_next_service(const struct hm_catalog *catalog, size_t *cursor);

/* Returns the index of all services and their instances (service_index.h). */
const struct hm_service_index *hm_catalog_offers(const struct hm_catalog *catalog);

/* Returns the availability of one of these offers; see hm_service_index_availability(). */
const struct hm_service_availability *
hm_catalog_availability(const struct hm_catalog *catalog, const struct hm_indexed_service *offer);
/* Returns the records of the catalog's view. */
const struct hm_records *hm_catalog_records(const struct hm_catalog *catalog);
/* Returns true if the virtual host, given in lower case, is granted to the service. */
bool hm_catalog_is_granted(const struct hm_catalog *catalog, struct hm_bytes vhost,
                           const struct hm_name *service);
/* Returns the lost sites of a service, which are valid until the catalog changes. */
struct hm_lost_site_list hm_catalog_lost_sites(const struct hm_catalog *catalog,
                                               const struct hm_name *service);

/* Iterates over the lost services: services whose last host failed within the last day,
 * and that no host has provided since. hm_catalog_next_service() does not return them. Start
 * with `*cursor` 0. Returns false at the end. */
bool hm_catalog_next_lost_service(const struct hm_catalog *catalog, size_t *cursor,
                                  struct hm_name *out);
/* Iterates in the same way over the absent services: the deployed services of declared sites that
 * have no instance, and are not lost. */
bool hm_catalog_next_absent_service(const struct hm_catalog *catalog, size_t *cursor,
                                    struct hm_name *out);

/* Calls `each` for every instance of a service, once for each address of a host, ordered by host
 * name. The instance is valid only during the call. The cost depends only on the number of these
 * instances. */
void hm_catalog_instances(const struct hm_catalog *catalog, const struct hm_name *service,
                          hm_catalog_visit_instance *each, void *context);
/* Like hm_catalog_instances(), but only for the hosts with exactly this name. The removal brake can
 * retain a failed host beside its successor. */
void hm_catalog_announced_instances(const struct hm_catalog *catalog, const struct hm_name *service,
                                    const struct hm_name *host, hm_catalog_visit_instance *each,
                                    void *context);
/* Like hm_catalog_instances(), for the instances of the host that hm_catalog_host_named()
 * returns, in the order of its config. */
void hm_catalog_host_instances(const struct hm_catalog *catalog, const struct hm_name *name,
                               hm_catalog_visit_instance *each, void *context);
/* Finds the service that owns a virtual host, given in lower case. Returns false if no owner is
 * committed. A withdrawn virtual host that is reserved for its service is still found for 10 s,
 * because a deployment may announce it again. */
bool hm_catalog_vhost(const struct hm_catalog *catalog, struct hm_bytes vhost,
                      struct hm_name *service);
