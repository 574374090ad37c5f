/* The services of this host: those of its configuration and those announced by command. */
#pragma once

#include "modules/host/check.h"

#define HM_HOST_SERVICES_MAX   1024u
#define HM_HOST_WEIGHT_DEFAULT 100u

struct hm_host_service {
    struct hm_service service; /* owns its lists and texts; its health is that of `check` */
    struct hm_addr address;    /* of its own, with port 0; none: it has those of the host */
    char *place;               /* "a.yaml:12" for a service of the configuration; NULL: announced by
                                  command */
    uint32_t ttl_s;            /* of an announcement for a time; 0: it does not expire */
    hm_ms expires;             /* HM_NEVER: it does not expire */
    struct hm_check_plan plan; /* owns its texts */
    struct hm_check *check;    /* NULL: the service has no check, or the check has not been
                                  started */
};

/* A list of services, in which no two have the same name, port and own address. All zero is a valid
 * empty list. */
struct hm_host_services {
    struct hm_host_service **items;
    size_t count;
};

/* Creates a service from copies of the arguments. Virtual hosts are stored in lower case, each
 * once. `plan` NULL: the service is announced, and its tags say how it is checked. */
struct hm_host_service *hm_host_service_new(const struct hm_service *service, const char *place,
                                            const struct hm_check_plan *plan);
void hm_host_service_free(struct hm_host_service *service);

/* Adds `service` and takes ownership of it. */
void hm_host_services_add(struct hm_host_services *services, struct hm_host_service *service);
/* Returns the service with the same name, port and own address. NULL: there is none. */
struct hm_host_service *hm_host_services_find(const struct hm_host_services *services,
                                              const struct hm_service *like);
/* Its name in files that know services by name and port alone: a hash if it has an address of its
 * own, or a `state` that is not 0, by which the file distinguishes services. */
struct hm_name hm_host_service_key(const struct hm_host_service *service, uint64_t state);
/* Appends "web:80", or with an address of its own "web:80 at 10.0.0.7", to a list for people. */
void hm_host_service_list(const struct hm_host_service *service, struct hm_buf *out);
/* Takes a service out of the list, which the caller then owns. */
void hm_host_services_take(struct hm_host_services *services, const struct hm_host_service *taken);
/* Adds copies of virtual hosts to the service of this name that was announced last, as far as there
 * is room. False: the service has them all, or there is none. */
bool hm_host_services_add_vhosts(struct hm_host_services *services, const struct hm_name *name,
                                 const struct hm_domain *vhosts, uint32_t count);
void hm_host_services_fini(struct hm_host_services *services);

/* `name` is in lower case. */
bool hm_host_service_has_vhost(const struct hm_service *service, struct hm_bytes name);

/* Checks names, port and virtual hosts. False: `why` has the reason as a sentence. */
bool hm_host_service_is_valid(const struct hm_service *service, struct hm_buf *why);
/* Checks whether the list has room for another service. False: `why` has the reason as a
 * sentence. */
bool hm_host_services_have_room(const struct hm_host_services *services,
                                const struct hm_service *more, struct hm_buf *why);
