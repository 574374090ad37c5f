/* The settings of health checks, from the configuration or from the tags of a service. */
#pragma once

#include "core/conf/tree.h"
#include "core/wire/message.h"

/* The every_ms of a TTL check that never expires, and is updated only when its state changes. */
#define HM_CHECK_REPORTED_ONCE UINT32_MAX

/* How a service is checked. every_ms is 0 for a service without a check. */
struct hm_check_plan {
    bool reported;              /* a TTL check: the application reports at least every every_ms */
    bool on_loopback;           /* the application listens on the loopback address */
    uint16_t port;              /* port to check; 0: the service's port */
    const char *id;             /* name of the check, if there are several; may be NULL */
    uint32_t gone_ms;           /* deregister the service after failing this long; 0: never */
    struct hm_check_plan *next; /* the service's next check, or NULL; all must pass */
    bool listens;               /* look up the port in the kernel's socket tables */
    bool udp_only;              /* with `listens`: ignore TCP sockets */
    const char *command;        /* command for /bin/sh; NULL: a connection to the service */
    const char *path;           /* path of an HTTP request; NULL: not an HTTP check */
    /* Name of the service in a gRPC health request; empty: the server; NULL: not a gRPC check. */
    const char *grpc_service;
    bool tls;                /* HTTPS instead of HTTP */
    const char *host;        /* Host or :authority of the request; NULL: the address */
    uint32_t status;         /* expected HTTP status; 0: any of 2xx and 3xx */
    bool accepts_rate_limit; /* status 429 passes, too */
    uint32_t every_ms;
    uint32_t timeout_ms;
    uint32_t fall; /* consecutive failures after which a healthy service counts as failing */
    uint32_t rise; /* consecutive passes after which a failing service counts as healthy */
};

/* The setting `check` of a service. */
extern const struct hm_conf_schema hm_check_schema;
/* Reads a plan from a service's configuration section, without the item `skipped` of `check`, which
 * may be NULL. Free the plan with hm_check_plan_fini. */
struct hm_check_plan hm_check_plan_read(const struct hm_conf_node *service,
                                        const struct hm_conf_node *skipped,
                                        struct hm_conf_errors *errors);
/* Builds the plan of an announced service from its tags (core/service/tags/check_tag.h). `host` is
 * the HTTP Host header, or NULL. Free the plan with hm_check_plan_fini. */
struct hm_check_plan hm_check_plan_of_tags(const struct hm_service *service, const char *host);
/* Returns the default check, which fails if a port that was open has closed. It owns nothing. */
struct hm_check_plan hm_check_plan_default(void);
/* Adds the default check, of the port, unless the plan already runs that check. */
void hm_check_plan_add_port_check(struct hm_check_plan *plan);
/* Adds the checks of `more`, and takes ownership of them. */
void hm_check_plan_append(struct hm_check_plan *plan, struct hm_check_plan more);
[[nodiscard]] bool hm_check_plan_has_command(const struct hm_check_plan *plan);
/* Returns a deep copy of a plan. Free it with hm_check_plan_fini. */
struct hm_check_plan hm_check_plan_copy(const struct hm_check_plan *plan);
void hm_check_plan_fini(struct hm_check_plan *plan);
