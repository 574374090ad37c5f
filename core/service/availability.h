/* The definition of availability (docs/explanation/availability.md): which instances nginx sends
 * new clients to, and whether a service or a site works. The functions use no I/O, clock or
 * catalog. The values of all enums appear in messages, so they never change. */
#pragma once

#include "core/base/hash_index.h"
#include "core/service/site_selection.h"
#include "core/service/traffic_split.h"

/* ---- one instance ---- */

/* If several conditions apply to an instance, the last one counts. */
enum hm_instance_condition {
    HM_CONDITION_HEALTHY,
    HM_CONDITION_SUSPECT, /* its host may have failed */
    HM_CONDITION_BRAKED,  /* its host has failed, and the removal brake retains the instance */
    HM_CONDITION_FAILING, /* its health check fails */
    HM_CONDITION_CLOSED,  /* its port no longer has a listener */
    HM_CONDITION_WAITING, /* its health check has not passed yet */
    HM_CONDITION_DRAINING,
};

/* Returns the condition of a host's service. The flags describe the host. The function is inline
 * because DNS and nginx call it for every instance of a service that changes. */
static inline enum hm_instance_condition hm_condition_of(const struct hm_service *service,
                                                         bool is_suspect, bool is_braked)
{
    if (service->draining) {
        return HM_CONDITION_DRAINING;
    }
    switch (service->checked ? service->health : HM_HEALTH_PASSING) {
    case HM_HEALTH_UNKNOWN:
        return HM_CONDITION_WAITING;
    case HM_HEALTH_CLOSED:
        return HM_CONDITION_CLOSED;
    case HM_HEALTH_PASSING:
        return is_braked    ? HM_CONDITION_BRAKED
               : is_suspect ? HM_CONDITION_SUSPECT
                            : HM_CONDITION_HEALTHY;
    default:
        return HM_CONDITION_FAILING;
    }
}

/* Best first. The best rank that has an instance receives the new clients. */
enum hm_rank {
    HM_RANK_PRIMARY,
    HM_RANK_ZERO_SHARE, /* healthy, but the split lists its tags only with 0 */
    HM_RANK_BACKUP,
    HM_RANK_LAST_RESORT, /* suspect, braked or failing */
    HM_RANK_NONE,
};

/* The lists are borrowed. */
struct hm_instance_facts {
    enum hm_instance_condition condition;
    const struct hm_label *tags;
    uint32_t tag_count;
    const struct hm_domain *vhosts;
    uint32_t vhost_count;
    bool is_unresponsive; /* the leader has marked the host; listings do not show marks */
};

/* Returns the facts of a host's service, which point into `service`. The flags describe the host.
 */
struct hm_instance_facts hm_instance_facts_of(const struct hm_service *service, bool is_suspect,
                                              bool is_braked);
/* Returns the facts of a listed instance, which point into `view`. An invalid condition counts as
 * failing. */
struct hm_instance_facts hm_instance_facts_of_view(const struct hm_instance_view *view);
/* Returns true if the conditions and the lists, in their order, are equal. */
bool hm_instance_facts_equal(const struct hm_instance_facts *a, const struct hm_instance_facts *b);
/* Returns true if an instance in this condition can make its service available. */
bool hm_condition_is_working(enum hm_instance_condition condition);
/* Returns the rank for the requests that the instance serves. A service without a split has a
 * zeroed `split`. */
enum hm_rank hm_instance_rank(const struct hm_instance_facts *facts, const struct hm_split *split);

/* The state of the best among some instances, worst first. */
enum hm_readiness {
    HM_READINESS_ABSENT,   /* there is no instance */
    HM_READINESS_STOPPED,  /* the instance is drained or unlisted, or its port has closed */
    HM_READINESS_STARTING, /* its health check has not passed yet */
    HM_READINESS_DOUBTFUL, /* it takes clients, but its check fails, or its port refuses */
    HM_READINESS_SERVING,
};

/* Rates a listed instance. A condition does not show that a port refuses connections. */
[[nodiscard]] enum hm_readiness hm_readiness_of(enum hm_instance_condition condition);

/* ---- one service or site ---- */

enum hm_verdict {
    HM_VERDICT_AVAILABLE = 1,
    HM_VERDICT_FALLBACK, /* works, but a share is empty, or no primary instance is left */
    HM_VERDICT_UNAVAILABLE,
};

enum hm_cause {
    HM_CAUSE_NONE,
    HM_CAUSE_NO_INSTANCE,
    HM_CAUSE_DRAINED,
    HM_CAUSE_WAITING,
    HM_CAUSE_UNHEALTHY,
    HM_CAUSE_HOST_FAILED,
    HM_CAUSE_SPLIT_EXCLUDES, /* only instances without a listed tag work */
    HM_CAUSE_SITE_UNLISTED,  /* only instances without a listed tag announce the site */
    /* Only in a list of outages: see hm_instance_set_is_unresponsive. */
    HM_CAUSE_UNRESPONSIVE,
};

/* A flag in the field `cause` of a site_view, from feature level 10: the site is declared. */
#define HM_SITE_VIEW_DECLARED 0x80u

static inline enum hm_cause hm_site_view_cause(const struct hm_site_view *site)
{
    return (enum hm_cause)(site->cause & ~HM_SITE_VIEW_DECLARED);
}

static inline bool hm_site_view_is_declared(const struct hm_site_view *site)
{
    return site->cause & HM_SITE_VIEW_DECLARED;
}

struct hm_availability {
    enum hm_verdict verdict;
    enum hm_cause cause; /* HM_CAUSE_NONE unless the verdict is HM_VERDICT_UNAVAILABLE */
    enum hm_rank best_rank;
    /* Bit i is set if share i of the split is above 0, but has no primary instance. */
    uint16_t empty_shares;
};

/* What a verdict needs to know about some instances, as bit sets. A zeroed struct has no instance.
 */
struct hm_instance_set {
    uint8_t listed;   /* conditions of the instances that the split does not exclude */
    uint8_t unlisted; /* conditions of the other instances */
    uint8_t ranks;
    bool has_responsive;    /* an instance passes its check, and its host is not marked */
    uint16_t wanted_shares; /* shares above 0 */
    uint16_t tagged_shares; /* shares whose tag an instance has */
    uint16_t filled_shares; /* shares whose tag a primary instance has */
};

/* Adds an instance. Adding an instance again has no effect. */
void hm_instance_set_add(struct hm_instance_set *set, const struct hm_instance_facts *facts,
                         const struct hm_split *split);
/* Evaluates the service that has these instances. */
struct hm_availability hm_instance_set_evaluate(const struct hm_instance_set *set);
/* Returns true if an instance passes its health check, regardless of its host and of the split. */
bool hm_instance_set_has_passing(const struct hm_instance_set *set);
/* Returns true if some instances pass their checks, but the leader has marked all their hosts. */
bool hm_instance_set_is_unresponsive(const struct hm_instance_set *set);
/* Returns true if the metric `hivemind_service_down` applies to the service: it is unavailable,
 * and not merely because the removal brake retains its instances. */
bool hm_instance_set_is_down(const struct hm_instance_set *set);
/* Returns true if changing the split would end an outage with this cause. */
bool hm_cause_is_split(enum hm_cause cause);
/* Returns true if a site that is unavailable for this cause raises an alert. The other causes are
 * usual steps of a deployment. */
bool hm_cause_is_critical(enum hm_cause cause);

#define HM_MASS_FAILURE_HOSTS 3u /* as for the removal brake */

/* Counts the served instances among which a client chooses. A zeroed struct has no instance. */
struct hm_health_tally {
    size_t healthy;
    size_t unresponsive;
    uint32_t hosts[HM_MASS_FAILURE_HOSTS]; /* the first hosts with unresponsive instances */
    size_t host_count;
};

/* Adds an instance. `host` is a hash that identifies the host of an unresponsive instance. */
static inline void hm_health_tally_add(struct hm_health_tally *tally, bool is_healthy,
                                       bool is_unresponsive, uint32_t host)
{
    tally->healthy += is_healthy;
    tally->unresponsive += is_unresponsive;
    if (is_unresponsive && tally->host_count < HM_MASS_FAILURE_HOSTS &&
        !HM_FIND(tally->hosts, tally->host_count, known, *known == host)) {
        tally->hosts[tally->host_count++] = host;
    }
}

/* Returns true if clients need the unresponsive instances: either no instance is healthy, or the
 * removal brake would retain them, because the remaining instances could not take the load. */
static inline bool hm_health_tally_needs_unresponsive(const struct hm_health_tally *tally)
{
    return tally->unresponsive > tally->healthy &&
           (tally->healthy == 0 || tally->host_count == HM_MASS_FAILURE_HOSTS);
}

/* ---- a service with all its sites ---- */

/* What a name is to a service. */
enum hm_site_role {
    HM_SITE_ROLE_SITE,
    HM_SITE_ROLE_REDIRECT, /* needs no instance */
    HM_SITE_ROLE_ROUTE,    /* the site of another service, with a route to this service */
};

/* Some instances, by the traits that their tags require (core/service/site_selection.h). */
struct hm_instance_sets {
    struct hm_instance_set requiring[HM_SITE_TRAIT_SETS];
};

struct hm_site_instances {
    struct hm_bytes vhost;             /* owned */
    struct hm_instance_sets announced; /* the instances that list the name */
    enum hm_site_role role;
    unsigned traits;
    bool is_granted; /* see hm_service_availability_grant */
};

/* A zeroed struct is a service without instances. The struct borrows nothing. */
struct hm_service_availability {
    struct hm_instance_set all;
    struct hm_instance_sets without_vhost;
    unsigned required;               /* the traits that the tags of any instance require */
    bool is_declared;                /* see hm_service_availability_declare */
    struct hm_site_instances *sites; /* in the order of their first mention */
    size_t site_count;
    struct hm_index by_vhost;
};

/* Adds an instance, at a cost that does not depend on the other instances or sites. `split` must be
 * the same for all instances. */
void hm_service_availability_add(struct hm_service_availability *service,
                                 const struct hm_instance_facts *facts,
                                 const struct hm_split *split);
/* Records that the service owns a site, which has at least these traits. No instance needs to
 * announce the site, because a grant outlasts the failure of a host. */
void hm_service_availability_grant(struct hm_service_availability *service, struct hm_bytes vhost,
                                   unsigned traits);
/* Like hm_service_availability_grant, for a name whose declaration names the service. A name keeps
 * its first role. */
void hm_service_availability_declare(struct hm_service_availability *service, struct hm_bytes vhost,
                                     enum hm_site_role role);
/* Returns the entry of a site, which is valid until the next change, or NULL. */
const struct hm_site_instances *
hm_service_availability_find(const struct hm_service_availability *service, struct hm_bytes vhost);
/* Returns true if the name is declared, or if an instance lists the name and may serve it. `site`
 * may be NULL. */
bool hm_site_instances_hold_name(const struct hm_site_instances *site);
/* Returns the instances that serve the site `vhost`, or its route to the service. */
struct hm_instance_set hm_service_availability_select(const struct hm_service_availability *service,
                                                      struct hm_bytes vhost);
/* Evaluates those instances in constant time, or the service if `vhost` is empty. */
struct hm_availability hm_service_availability_of(const struct hm_service_availability *service,
                                                  struct hm_bytes vhost);
void hm_service_availability_fini(struct hm_service_availability *service);

/* ---- the effect of a change ---- */

/* What suffers a loss, as bits. */
enum hm_loss_target : uint8_t {
    HM_TARGET_SERVICE = 1,
    HM_TARGET_UNDECLARED_SITE = 2,
    HM_TARGET_DECLARED_SITE = 4,
    HM_TARGET_ROUTE = 8, /* from the site of another service; a login counts as a route */
};

/* What the target loses, as bits. refusals.def says which codes refuse which change. */
enum hm_loss_code : uint8_t {
    HM_LOSS_DOWN = 1,        /* it works before, and is unavailable afterward */
    HM_LOSS_LAST_RESORT = 2, /* it is already unavailable, and loses its last resort */
    HM_LOSS_STOPPED = 4,     /* its readiness falls to HM_READINESS_STOPPED, or below */
    HM_LOSS_EMPTIED = 8,     /* its readiness falls to HM_READINESS_ABSENT */
};

struct hm_loss {
    struct hm_bytes vhost; /* empty: the service itself */
    enum hm_loss_target target;
    unsigned codes;      /* 0: no loss */
    enum hm_cause cause; /* why the target is unavailable afterward */
    bool is_implied;     /* the target is a route, and its whole service is unavailable afterward */
};

/* A zeroed struct is an empty list. */
struct hm_losses {
    struct hm_loss *items;
    size_t count;
};

/* Appends the losses of a change from `before` to `after`: first that of the service, and then
 * those of the sites and routes that are granted in `before`. A redirect has no loss. The names
 * point into `before`. */
void hm_availability_losses(const struct hm_service_availability *before,
                            const struct hm_service_availability *after, struct hm_losses *out);
/* Returns the loss of a route from another service, without a name. For a caller that does not know
 * the routes. */
struct hm_loss hm_availability_route_loss(const struct hm_service_availability *before,
                                          const struct hm_service_availability *after);
/* Returns those of HM_LOSS_STOPPED and HM_LOSS_EMPTIED that apply to a change of readiness. */
[[nodiscard]] unsigned hm_readiness_loss_codes(enum hm_readiness before, enum hm_readiness after);
/* Returns true if warnings and the JSON key `losses` list the loss. */
[[nodiscard]] bool hm_loss_is_reported(const struct hm_loss *loss);
void hm_losses_fini(struct hm_losses *losses);
