/* Health checks of services: their settings, when to run them, and what their results mean. */
#pragma once

#include "core/base/memory.h"
#include "core/conf/tree.h"
#include "core/wire/message.h"

#include <hivemind/module.h>

/* every_ms of a check that is told only when something has changed. */
#define HM_CHECK_TOLD_ONCE UINT32_MAX

/* How a service is checked. every_ms is 0 for a service without a check. */
struct hm_check_plan {
    bool told;        /* somebody tells it, at least once in every_ms */
    bool here;        /* the program listens on the loopback address */
    uint16_t port;    /* 0: that of the service */
    const char *id;   /* name of the check, if there are several; may be NULL */
    uint32_t gone_ms; /* the service ends when the check has failed for so long; 0: never */
    struct hm_check_plan *next; /* a further check of the service, which is healthy when all pass;
                                   NULL: none */
    bool listens;               /* whether something listens, by the machine's tables of sockets */
    const char *command;        /* command for /bin/sh; NULL: an HTTP request or a TCP connection */
    const char *path;           /* of an HTTP request; NULL: a TCP connection */
    bool tls;                   /* HTTPS instead of HTTP */
    const char *host;           /* Host header of the request; NULL: the address */
    uint32_t status;            /* expected HTTP status; 0: any of 2xx and 3xx */
    uint32_t every_ms;
    uint32_t timeout_ms;
    uint32_t fall; /* failures in a row after which a healthy service counts as failing */
    uint32_t rise; /* passes in a row after which a failing service counts as healthy */
};

struct hm_check;

/* All checks of a node. */
struct hm_checks {
    struct hm_module_ctx *ctx;
    struct hm_check *first;
    /* The host's first address, and its first one of the other family; none without one. A port
     * is open when a program listens at either. */
    struct hm_addr address, other_address;
    uint32_t made; /* number of checks made so far */
    bool changed;  /* the health of a check has changed since hm_checks_tick last reported it */
};

/* The setting `check` of a service. */
extern const struct hm_conf_schema hm_check_schema;
/* Reads the plan of a service from its section of the configuration, which has the texts. */
void hm_check_plan_read(const struct hm_conf_node *service, struct hm_check_plan *out,
                        struct hm_conf_errors *errors);
/* Makes the plan of an announced service from its tags (core/wire/check_tag.h), which
 * hm_check_plan_fini frees. `host`: Host header of HTTP requests; may be NULL. */
struct hm_check_plan hm_check_plan_of_tags(const struct hm_service *service, const char *host);
/* Copies a plan with its texts and further checks, which hm_check_plan_fini frees. */
struct hm_check_plan hm_check_plan_copy(const struct hm_check_plan *plan);
void hm_check_plan_fini(struct hm_check_plan *plan);

void hm_checks_init(struct hm_checks *checks, struct hm_module_ctx *ctx);

/* Checks `addr` from now on; `name` is for the log. Copies its arguments. Where there are no
 * sockets (in the simulator) the check never runs. */
struct hm_check *hm_check_new(struct hm_checks *checks, const struct hm_check_plan *plan,
                              const struct hm_name *name, const struct hm_addr *addr,
                              enum hm_health health);
void hm_check_free(struct hm_check *check);
/* Does it check what the plan says? */
bool hm_check_is(const struct hm_check *check, const struct hm_check_plan *plan,
                 const struct hm_addr *addr);
/* Those of a service's checks that were there `before` have found what they found then. */
void hm_check_inherit(struct hm_check *check, const struct hm_check *before);
enum hm_health hm_check_health(const struct hm_check *check);
/* Does nothing listen any more on the port of the service, or has its program ended? */
bool hm_check_is_closed(const struct hm_check *check);
/* Gives checks without a result the one that the service had until a moment ago. A port that was
 * open then counts as closed: whether it is open again is seen at the next tick. */
void hm_check_presume(struct hm_check *check, enum hm_health health);

/* `waits`: the service waits for a pass of a check that starts now, whatever earlier checks found.
 * Else it waits no longer. */
void hm_check_wait(struct hm_check *check, bool waits);
bool hm_check_waits(const struct hm_check *check);
/* The reason of the last failure, behind the check's id; empty: it has not failed. */
const char *hm_check_why(const struct hm_check *check);
/* The next check of the same service, each of which has a `why` of its own; NULL: there are no
 * more. */
const struct hm_check *hm_check_next(const struct hm_check *check);
/* Somebody says how the service is. False: it has no check of this id that is told. A program that
 * says that it cannot serve is right, unlike a check from outside: it is not served even if no
 * other instance is healthy. HM_HEALTH_CLOSED: it has ended, until somebody says that it passes. */
bool hm_check_tell(struct hm_check *check, const char *id, enum hm_health health, const char *why);
/* Has a check failed for so long that the service is to end? */
bool hm_check_is_gone(const struct hm_check *check, hm_ms now);

/* Starts the checks that are due and ends those that take too long. True: the health of a check has
 * changed. */
bool hm_checks_tick(struct hm_checks *checks, hm_ms now);
hm_ms hm_checks_deadline(const struct hm_checks *checks);
