/* Role `host`: tells the cluster which services this machine has. */
#pragma once

#include "modules/host/settings.h"

/* An `undrain` request, which is answered when the services have passed a new check. */
struct hm_undrain {
    uint64_t token;
    struct hm_change_instance asked; /* but for its lists and texts, which are gone */
    hm_ms until;
};

struct hm_host {
    struct hm_module_ctx *ctx;
    struct hm_host_settings settings; /* its services include those announced by command */
    struct hm_checks checks;
    bool drain_all;                        /* services that are announced later are drained, too,
                                              until an undrain of all */
    struct hm_drained_service *exceptions; /* services whose state differs from `drain_all` */
    uint32_t exceptions_count;             /* <= HM_HOST_SERVICES_MAX */
    struct hm_undrain *undrains;           /* undrain requests that wait for a check */
    size_t undrain_count;
    struct hm_buf passed;             /* message node_passed, as it was stored last */
    uint64_t machine_start;           /* another number after each start of the machine */
    struct hm_buf temporary;          /* the same of message node_temporary */
    struct hm_buf announced;          /* the same of message node_announcements */
    struct hm_buf refusals;           /* message refusals; or empty */
    struct hm_buf container_problems; /* a line each: engine, container, why; or its list's hash */
    /* Some services passed, or were temporary, before the restart; nothing is published until it is
     * known whether this node is still the same member. Set only at the start: a change report
     * relies on `version` being 0 while this flag is set. */
    bool undecided;
    uint64_t version; /* of the host config that was published last; 0: none yet */
};

/* A decoded request. */
struct hm_host_request {
    const struct hm_message *message;
    uint64_t token;
    bool is_owners; /* hm_request_is_owners */
};

/* Tells the cluster the present services of this host; returns the version that has them. */
uint64_t hm_host_publish(struct hm_host *host);
/* Takes over the state of a service from before a reload or an announcement (NULL: it is new):
 * draining, the check if it is the same, and the health if the check is new. So a service that was
 * served without a check is not taken out when it gets one. */
void hm_host_carry_over(struct hm_host *host, struct hm_host_service *before,
                        struct hm_host_service *after);
/* Announces a service in place of the same one. Only `is_owners` may give it an address of its own.
 * NULL: it is refused, and `why` has a sentence. */
struct hm_host_service *hm_host_announce(struct hm_host *host, const struct hm_service *service,
                                         bool is_owners, enum hm_status *status,
                                         struct hm_buf *why);
/* Announces the services of containers, in place of those that the same engine had. If the list is
 * the last one, it tries again only what was refused. False: nothing has changed. */
bool hm_host_take_containers(struct hm_host *host, const struct hm_message *message,
                             bool is_owners);
/* "container shop-1" if a label of that container announces the service; NULL: none does. */
const char *hm_host_container(const struct hm_host_service *own);
/* Facts about containers that cannot be announced. */
void hm_host_tell_containers(struct hm_host *host);
/* Asks for a tick at the next deadline. */
void hm_host_wake(struct hm_host *host);
/* Stores the announcements that survive a restart. */
void hm_host_keep(struct hm_host *host);
/* Restores the services that were announced before the restart. A service that is in the
 * configuration now is dropped: from now on the configuration alone decides. */
enum hm_status hm_host_recall_announcements(struct hm_host *host, struct hm_buf *error);
/* Adds an announcement from before a reload or restart, unless the configuration has it now, which
 * is true then, or there is no room. Takes ownership of it. */
bool hm_host_go_on(struct hm_host *host, struct hm_host_service *own);
/* Ends the announcements whose time is over. True: there were some. */
bool hm_host_expire(struct hm_host *host, hm_ms now);
/* Stores a message in this file of the node, unless `stored`, what the file has, is the same. */
void hm_host_store(struct hm_host *host, const char *file, const struct hm_message *message,
                   struct hm_buf *stored);
/* Stores which services pass, if that has changed. */
void hm_host_keep_passed(struct hm_host *host);
/* The services that passed before a restart. hm_host_recall_passed reads them at the start.
 * hm_host_decide_passed is called until it returns true: it is then known whether this node is
 * still the same member, and if so, they pass. */
void hm_host_recall_passed(struct hm_host *host);
bool hm_host_decide_passed(struct hm_host *host);
/* The same of services that were announced for a time; the decision restores them. */
void hm_host_keep_temporary(struct hm_host *host);
void hm_host_recall_temporary(struct hm_host *host);
void hm_host_restore_temporary(struct hm_host *host, uint64_t joined);
/* Drained services, also ones that are not announced yet. They are stored and survive a restart. */
void hm_host_recall_drains(struct hm_host *host);
/* Forgets the drains of ports that this service does not have now. For containers whose ports the
 * engine chooses: it assigns such a port again one day, to a container that was never drained. */
void hm_host_forget_unused_drains(struct hm_host *host, const struct hm_name *name);
bool hm_host_is_drained(const struct hm_host *host, const struct hm_host_service *own);
void hm_host_set_drained(struct hm_host *host, const struct hm_host_service *own, bool draining);
/* `keeps`: over a restart, too. */
void hm_host_drain_all(struct hm_host *host, bool draining, bool keeps);
/* Answers the undrain requests whose services have passed a check, or which have waited too
 * long. */
void hm_host_tick_undrains(struct hm_host *host);
hm_ms hm_host_undrains_deadline(const struct hm_host *host);
/* The address of a service: its own, or the first of the host, with its port. */
struct hm_addr hm_host_addr(const struct hm_host *host, const struct hm_service *service);

/* Handles the requests announce, withdraw and drain; HM_NOT_FOUND for others. */
enum hm_status hm_host_request(struct hm_module_ctx *ctx, const struct hm_request *request);
/* The same of a decoded request; with token 0 nobody is answered. */
enum hm_status hm_host_do(struct hm_host *host, const struct hm_host_request *request);
