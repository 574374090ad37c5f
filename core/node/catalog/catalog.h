/* The hosts that a consumer knows, each with its newest config, whether that was pushed or
 * committed first; and the services, instances and virtual hosts that follow. */
#pragma once

#include "core/engine/reconcile_services.h"
#include "core/node/catalog/instances.h"
#include "core/state/view.h"

#include <hivemind/module.h> /* struct hm_change_note */

/* How long a hint of suspicion counts. */
#define HM_HINT_MS 10000u

/* A host as it is served. */
struct hm_catalog_host {
    struct hm_id id;
    struct hm_name name;
    struct hm_addr addr;                 /* the member's */
    struct hm_version version;           /* of the served config, pushed or committed */
    struct hm_version committed;         /* newest committed version; 0, 0: none yet */
    const struct hm_host_config *config; /* decoded; addresses may be empty: then the member's */
    hm_ms suspect_until;                 /* 0: not suspect */
    /* The host failed, but the removal brake keeps serving it. */
    bool braked;
    /* A lite host: the node that keeps it; none: the host is a member. */
    struct hm_id keeper;
};

struct hm_catalog; /* opaque */

typedef void hm_change_function(void *context, const struct hm_change_note *note);

/* Creates a catalog with the hosts in `view`. `own` is the address of this node: addresses of hosts
 * that reach less far (127.0.0.1, 169.254.169.254) would lead this node to another machine, and are
 * left out; NULL: all count. Both must outlive the catalog. `changed` is called after each change,
 * but not before this function returns; pointers in a note are valid during the call. */
struct hm_catalog *hm_catalog_new(const struct hm_view *view, const struct hm_addr *own,
                                  hm_change_function *changed, void *context);
void hm_catalog_free(struct hm_catalog *catalog);

/* A host's committed config or its membership has changed in the view: updates the catalog. */
void hm_catalog_refresh(struct hm_catalog *catalog, const struct hm_id *host);
/* The same for a lite host in the view. For one that was removed call hm_catalog_refresh. */
void hm_catalog_refresh_lite(struct hm_catalog *catalog, const struct hm_name *name);
/* Takes a pushed config, with the signature behind it, which the caller has checked if the config
 * is newer. HM_OK: it is newer than the present one and served from now on, or it was
 * committed before and is now known to be pushed, too; HM_STALE: it changes nothing; HM_NOT_FOUND:
 * the host is no member; HM_BAD_BYTES: it does not decode; HM_FULL: the configs of other hosts have
 * more than 128 MiB. */
HM_MUST_USE enum hm_status hm_catalog_push(struct hm_catalog *catalog,
                                           const struct hm_host_state *state);
/* The host is no member any more, or its lease as a lite host has ended: from now on only its
 * record counts, not what it pushed, and other consumers are not told of it. */
void hm_catalog_disown(struct hm_catalog *catalog, const struct hm_id *host);

/* The host was removed because it failed, or its lease has ended. Must be called before
 * hm_catalog_refresh. Services that only this host had are listed as lost from then on. `unix_ms`:
 * log time of the event, which may be applied again long after. */
void hm_catalog_fail(struct hm_catalog *catalog, const struct hm_id *host, uint64_t unix_ms);

/* The versions that other consumers are told: the table of core/engine/reconcile_services.h. */
bool hm_catalog_find_version(const struct hm_catalog *catalog, const struct hm_id *host,
                             struct hm_reconcile_host *out);
bool hm_catalog_next_shared(const struct hm_catalog *catalog, size_t *cursor,
                            struct hm_reconcile_host *out);
const struct hm_reconcile_part *hm_catalog_parts(const struct hm_catalog *catalog);
/* Appends the newest config of a host, with the bytes that were received. */
void hm_catalog_write_config(const struct hm_catalog *catalog, const struct hm_id *host,
                             struct hm_buf *out);

/* A hint that the host may be dead: it counts as suspect until then (0: no longer). */
void hm_catalog_suspect(struct hm_catalog *catalog, const struct hm_id *host, hm_ms until);
void hm_catalog_tick(struct hm_catalog *catalog, hm_ms now);
hm_ms hm_catalog_deadline(const struct hm_catalog *catalog);
/* A record of another scope changed in the view (a virtual host). */
void hm_catalog_record(struct hm_catalog *catalog, const struct hm_name *scope, struct hm_bytes key,
                       hm_ms now);
/* The whole view was replaced. */
void hm_catalog_reload(struct hm_catalog *catalog);
/* Forgets the hosts that have pushed no config, and their versions. Called before a reload when the
 * new view does not continue the old one. `doubts`: that one may have been false, so a member stays
 * only with a config that its key has signed. */
void hm_catalog_drop(struct hm_catalog *catalog, bool doubts);
/* Called before the view is replaced by one that may be older, from a backup: hosts that the new
 * view does not have are served until then, unless an event removes them or their key is revoked,
 * so that they have time to join again. */
void hm_catalog_spare(struct hm_catalog *catalog, hm_ms until);

const struct hm_catalog_host *hm_catalog_host(const struct hm_catalog *catalog,
                                              const struct hm_id *host);
const struct hm_catalog_host *hm_catalog_host_named(const struct hm_catalog *catalog,
                                                    const struct hm_name *name);
/* Walks all hosts: start with 0; NULL at the end. */
const struct hm_catalog_host *hm_catalog_next_host(const struct hm_catalog *catalog,
                                                   size_t *cursor);
/* Walks the names of all services, each once. Start with 0; NULL at the end. */
const struct hm_name *hm_catalog_next_service(const struct hm_catalog *catalog, size_t *cursor);

/* Walks the services whose last host failed within a day and which no host has had since; 100 at
 * most. hm_catalog_next_service does not have them. Start with 0; NULL at the end. */
const struct hm_name *hm_catalog_next_lost_service(const struct hm_catalog *catalog,
                                                   uint64_t unix_ms, size_t *cursor);
/* Removes those whose last host was this one. */
void hm_catalog_forget_lost(struct hm_catalog *catalog, const struct hm_name *host);

/* Calls `each` for every instance of a service, one for each address of the host, in order of host
 * names. Valid during the call. */
void hm_catalog_instances(const struct hm_catalog *catalog, const struct hm_name *service,
                          hm_catalog_see_instance *each, void *context);
/* The same for those of its instances that name a site; empty: for all. */
void hm_catalog_site_instances(const struct hm_catalog *catalog, const struct hm_name *service,
                               struct hm_bytes site, hm_catalog_see_instance *each, void *context);
/* The same for the instances of the host that hm_catalog_host_named finds, in the order of its
 * config. */
void hm_catalog_host_instances(const struct hm_catalog *catalog, const struct hm_name *name,
                               hm_catalog_see_instance *each, void *context);
/* The service that a virtual host (lower case) belongs to; false when nobody committed it. One that
 * was withdrawn, and is reserved for its service, counts 10 s longer: a deploy may announce it
 * again.
 */
bool hm_catalog_vhost(const struct hm_catalog *catalog, struct hm_bytes vhost,
                      struct hm_name *service);
