/* The `host` role, which registers this machine's services with the cluster. */
#pragma once

#include "core/service/tags/managed_check.h"
#include "core/service/tags/relay_tag.h"
#include "modules/roles/host/port_tracker.h"
#include "modules/roles/host/settings.h"

#include <string.h>

/* A set of instances, which need not exist any more. */
struct hm_drain_set {
    struct hm_drained_service *items; /* oldest first */
    uint32_t count;                   /* at most HM_HOST_SERVICES_MAX */
};

struct hm_host {
    struct hm_module_ctx *ctx;
    /* Its services also include the services announced by command. */
    struct hm_host_settings settings;
    struct hm_checks checks;
    struct hm_port_tracker ports;
    bool drain_all; /* the whole host is drained, including services announced later */
    struct hm_drain_set named_drains;    /* drained by name, regardless of `drain_all` */
    struct hm_drain_set exemptions;      /* undrained by name; empty without `drain_all` */
    struct hm_health_wait *health_waits; /* requests that wait for a health check */
    size_t health_wait_count;
    struct hm_buf saved_check_states;          /* the last stored node_passed message */
    uint64_t machine_start;                    /* changes with every boot of the machine */
    bool has_booted;                           /* `saved_check_states` is from an earlier boot */
    struct hm_buf temporary;                   /* the last stored node_temporary message */
    struct hm_buf announced;                   /* the last stored node_announcements message */
    struct hm_buf refusals;                    /* for hm_service_refusals_decode; empty: none */
    const struct hm_host_extension *extension; /* NULL if the extension's module is not installed */
    void *extension_state;
    /* Some services passed, or were temporary, before the restart; nothing is published until it is
     * known whether this node is still the same member. Set only at the start: a change report
     * relies on `version` being 0 while this flag is set. */
    bool undecided;
    bool publishes_refusals; /* the feature level permits hm_service_refuses and HM_EXPIRY_TAG */
    uint64_t expiry_count;   /* see core/service/tags/expiry_tag.h */
    uint64_t reload_count;   /* see hm_host_ports */
    uint64_t version;        /* version of the host config that was published last; 0: none yet */
};

/* A decoded request. */
struct hm_host_request {
    const struct hm_message *message;
    uint64_t token;
    bool is_privileged; /* the request is privileged; see hm_request_is_privileged */
};

/* Publishes the host's current services. Returns the config version that contains them. */
uint64_t hm_host_publish(struct hm_host *host);
/* Carries a service's state over a reload or re-announcement (`before` is NULL for a new
 * service): the drain state, the port's history, the check if it is unchanged, and otherwise the
 * health. Adding a check therefore does not take a service out of rotation. */
void hm_host_carry_over(struct hm_host *host, struct hm_host_service *before,
                        struct hm_host_service *after);
/* Announces a service, replacing any with the same identity. A custom address requires
 * `is_privileged`. If the service is rejected, returns NULL
 * and sets `status` and `why`. */
struct hm_host_service *hm_host_announce(struct hm_host *host, const struct hm_service *service,
                                         bool is_privileged, enum hm_status *status,
                                         struct hm_buf *why);
/* Returns a description such as "container shop-1" if a container label announced the service,
 * or NULL. */
static inline const char *hm_host_container(const struct hm_host_service *own)
{
    const char *id = own->plan.reported ? own->plan.id : NULL;
    return id && strncmp(id, HM_CHECK_MANAGED, strlen(HM_CHECK_MANAGED)) == 0 ? id : NULL;
}
/* Returns true for the instance that remains of a container that has crashed and was then removed.
 * The instance is closed, so that the crash does not look like a withdrawal. Labels cannot set a
 * TTL, so the TTL marks such an instance, also in files and backups. */
static inline bool hm_host_is_crash_remnant(const struct hm_host_service *own)
{
    return own->ttl_s && hm_host_container(own);
}
/* Schedules a tick for the next deadline. */
void hm_host_wake(struct hm_host *host);
/* Stores the announcements that survive a restart. */
void hm_host_save_announcements(struct hm_host *host);
/* Restores the services that were announced before the restart. A service that is in the
 * configuration now is dropped: from now on the configuration alone decides. */
enum hm_status hm_host_load_announcements(struct hm_host *host, struct hm_buf *error);
/* Restores an announcement after a reload or restart, and takes ownership of `own`. Drops it if
 * the list is full, or if the configuration now defines the service; returns true in the latter
 * case. */
bool hm_host_restore_announcement(struct hm_host *host, struct hm_host_service *own);
/* Removes expired announcements. Returns true if there were any. */
bool hm_host_expire(struct hm_host *host, hm_ms now);
/* Persists `message` in `file`, unless it equals `stored`, the cached content of the file. */
void hm_host_save_if_changed(struct hm_host *host, const char *file,
                             const struct hm_message *message, struct hm_buf *stored);
/* Stores which services pass, if that has changed. */
void hm_host_save_check_states(struct hm_host *host);
/* Restore the health from before a restart. hm_host_load_check_states loads it at startup. Call
 * hm_host_restore_check_states until it returns true: it is then known whether the node is still
 * the same member, and if so, the services are marked as passing. */
void hm_host_load_check_states(struct hm_host *host);
bool hm_host_restore_check_states(struct hm_host *host);
/* The equivalents for announcements with a TTL, which hm_host_restore_check_states restores. */
void hm_host_save_temporary(struct hm_host *host);
void hm_host_load_temporary(struct hm_host *host);
void hm_host_restore_temporary(struct hm_host *host, uint64_t joined);
/* Returns the saved announcement with a TTL that has the name and port of `like`, while
 * hm_host_restore_check_states has yet to restore it. The result is in `arena`; NULL: none. */
const struct hm_service *hm_host_find_unrestored(const struct hm_host *host,
                                                 const struct hm_service *like,
                                                 struct hm_arena *arena);
/* Loads the persisted drain state, which can include services that are not announced yet. */
void hm_host_load_drains(struct hm_host *host);
/* Clears the drain state of ports that the service no longer uses. A container engine may later
 * assign such a port to a container that was never drained. */
void hm_host_forget_unused_drains(struct hm_host *host, const struct hm_name *name);
bool hm_host_is_drained(const struct hm_host *host, const struct hm_host_service *own);
[[nodiscard]] bool hm_host_is_drained_by_name(const struct hm_host *host,
                                              const struct hm_host_service *own);
/* Returns true if the host does not have the instance of an entry of `named_drains`. */
[[nodiscard]] bool hm_host_is_absent_drain(const struct hm_host *host,
                                           const struct hm_drained_service *drain);
/* Ends the drains of the absent instances that an undrain or a withdrawal of a service selects.
 * An instance with a custom address is selected only with that address. Returns true if a drain has
 * ended. */
bool hm_host_end_absent_drains(struct hm_host *host, const struct hm_change_instance *selector);
/* Drains or undrains an instance by name. */
void hm_host_set_drained(struct hm_host *host, const struct hm_host_service *own, bool draining);
/* Makes a withdrawn instance follow the drain of the machine again. */
void hm_host_forget_drain(struct hm_host *host, const struct hm_host_service *own);
/* Applies HM_DRAIN, HM_UNDRAIN or HM_UNDRAIN_ALL to the whole machine. With `keeps`, the state
 * persists across restarts. */
void hm_host_drain_all(struct hm_host *host, enum hm_instance_change what, bool keeps);
/* Returns true if the machine is shutting down. The systemd unit creates this marker, which does
 * not survive a reboot, and then drains the host before its services stop. */
bool hm_host_is_machine_shutting_down(void);
/* Returns true if the instance has the service, port and address of `selector`. A field that is
 * not set matches any instance. */
bool hm_host_is_selected(const struct hm_host *host, const struct hm_host_service *instance,
                         const struct hm_change_instance *selector);
/* Returns the shortest selector with a port that matches only this instance. */
[[nodiscard]] struct hm_change_instance hm_host_selector_of(const struct hm_host *host,
                                                            const struct hm_host_service *instance);
/* Returns true if commands must not change the service. */
[[nodiscard]] bool hm_host_is_fixed(const struct hm_host_service *own);
/* Answers a request of core/wire/instance_state_requests.h. */
void hm_host_on_state_request(struct hm_host *host, const struct hm_role_request *request);
/* Publishes an announcement or an undrain, and replies with a change report once the checks of the
 * selected instances have a result. An undrain fails with HM_TIMEOUT unless the previously drained
 * instances pass a new check within the timeout of `selector`. `addr` and `warning` (NULL: none)
 * are copied into the report. */
void hm_host_report_after_checks(struct hm_host *host, const struct hm_host_request *request,
                                 const struct hm_change_instance *selector,
                                 const struct hm_addr *addr, const char *warning);
/* Answers the requests whose checks have a result, or which have waited too long. Call it after
 * the results have been published. */
/* Call when a service gets its earlier virtual hosts back after a rejection. An announcement that
 * still waits reports a later version, for which the log no longer mentions those names. */
void hm_host_note_retained_vhosts(struct hm_host *host, const struct hm_name *service);
void hm_host_tick_health_waits(struct hm_host *host);
hm_ms hm_host_health_waits_deadline(const struct hm_host *host);
void hm_host_free_health_waits(struct hm_host *host);
/* Returns the service's custom address, or else the host's first address, with the service's
 * port. */
struct hm_addr hm_host_addr(const struct hm_host *host, const struct hm_service *service);
[[nodiscard]] struct hm_application hm_host_application(const struct hm_host *host,
                                                        const struct hm_service *service);

/* Handles the requests announce, withdraw and drain; HM_NOT_FOUND for others. */
enum hm_status hm_host_request(struct hm_module_ctx *ctx, const struct hm_request *request);
/* Like hm_host_request, for a decoded request. With token 0, no reply is sent. */
enum hm_status hm_host_apply_request(struct hm_host *host, const struct hm_host_request *request);
