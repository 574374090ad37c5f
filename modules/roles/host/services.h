/* The services of this host, both configured and announced. */
#pragma once

#include "core/service/service_rules.h"
#include "modules/roles/host/health_checks/check.h"
#include "modules/roles/host/port_history.h"

#define HM_HOST_WEIGHT_DEFAULT 100u

enum hm_container_crash : uint8_t {
    HM_CRASH_NONE,
    HM_CRASH_OPEN,     /* the container has crashed */
    HM_CRASH_REPLACED, /* the host has since announced a successor */
};

/* Whether the port of a guarded block has confirmed its service (block_checks.h). */
enum hm_confirmation : uint8_t {
    HM_CONFIRMATION_UNNEEDED, /* the configuration defines no block for the instance */
    HM_CONFIRMATION_MISSING,
    HM_CONFIRMATION_FIRST_ATTEMPT,
    HM_CONFIRMATION_RECEIVED,
};

struct hm_host_service {
    struct hm_service service; /* owns its lists and strings; its health comes from `check` */
    struct hm_addr address; /* custom address, with port 0; if unset, the host's addresses apply */
    char *config_origin;    /* "a.yaml:12" for a service of the configuration; NULL: announced by
                       command */
    uint32_t ttl_s;         /* TTL of the announcement; 0: it does not expire */
    /* TTL of the announcement that this configured service has replaced, until it is reported. */
    uint32_t dropped_ttl_s;
    hm_ms expires;             /* expiry time of the announcement; HM_NEVER: it does not expire */
    struct hm_check_plan plan; /* the health check's settings; owns its strings */
    struct hm_check *check;    /* NULL: the service has no check, or the check has not been
                                  started */
    /* The check of a block's port; nullptr: none. It is separate from `check`, because the port
     * history and the saved health describe only the application. */
    struct hm_check *block_check;
    enum hm_confirmation confirmation;
    bool is_on_foreign_block;  /* the port has the block of another service (block_ports.h) */
    bool is_generated;         /* `announce` has written the service's configuration file */
    uint16_t application_port; /* of the target of a relay, or else of the service */
    struct hm_port_history history;
    enum hm_container_crash crash;
    /* With `crash`: the label reader's sentence about the exit. Empty after a restart of the node.
     */
    char exit_report[64];
};

/* A list of services, in which no two have the same name, port and own address. All zero is a valid
 * empty list. */
struct hm_host_services {
    struct hm_host_service **items;
    size_t count;
};

/* Creates a service from copies of the arguments. Virtual hosts are stored in lower case, each
 * once. `plan` NULL: the service is announced, and its tags say how it is checked. */
struct hm_host_service *hm_host_service_new(const struct hm_service *service,
                                            const char *config_origin,
                                            const struct hm_check_plan *plan);
void hm_host_service_free(struct hm_host_service *service);
[[nodiscard]] bool hm_host_service_is_unconfirmed(const struct hm_host_service *service);
/* Returns true if a block, or the lack of its block, keeps the instance closed. */
[[nodiscard]] bool hm_host_service_lacks_port(const struct hm_host_service *service);
/* Appends why hm_host_service_lacks_port is true, and whether the target of a relay is closed.
 * Returns false if there is nothing to report. */
bool hm_host_service_describe_closed_ports(const struct hm_host_service *service,
                                           struct hm_buf *out);

/* Adds `service` and takes ownership of it. */
void hm_host_services_add(struct hm_host_services *services, struct hm_host_service *service);
/* Returns the service with the same name, port and own address. NULL: there is none. */
struct hm_host_service *hm_host_services_find(const struct hm_host_services *services,
                                              const struct hm_service *like);
/* Returns the service's key for files that identify services only by name and port. The key is
 * the name, or a hash if the service has a custom address or `state` is nonzero. */
struct hm_name hm_host_service_key(const struct hm_host_service *service, uint64_t state);
/* Appends "web:80", or "web:80 at 10.0.0.7" for a custom address, to a human-readable list. */
void hm_host_service_list(const struct hm_host_service *service, struct hm_buf *out);
/* Removes a service from the list, and transfers its ownership to the caller. */
void hm_host_services_take(struct hm_host_services *services, const struct hm_host_service *taken);
/* Copies virtual hosts, up to the limit, to the most recently announced service with this name.
 * Returns false if there is no such service, or it already has them all. */
bool hm_host_services_add_vhosts(struct hm_host_services *services, const struct hm_name *name,
                                 const struct hm_domain *vhosts, uint32_t count);
void hm_host_services_fini(struct hm_host_services *services);

/* `name` is in lower case. */
bool hm_host_service_has_vhost(const struct hm_service *service, struct hm_bytes name);

/* Validates the names, port and virtual hosts. Returns false with a message in `why` if invalid. */
bool hm_host_service_is_valid(const struct hm_service *service, struct hm_buf *why);
/* Returns true if `more` fits into the list. Otherwise puts a message in `why`. */
bool hm_host_services_have_room(const struct hm_host_services *services,
                                const struct hm_service *more, struct hm_buf *why);
