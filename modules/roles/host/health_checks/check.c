#include "modules/roles/host/health_checks/check.h"

#include "core/io/os/interface_addresses.h"
#include "core/service/check_failure.h"
#include "core/service/tags/check_tag.h"
#include "modules/roles/host/health_checks/check_command.h"
#include "modules/roles/host/health_checks/port_scanner.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

/* How long to wait for a killed command when its check is freed, to avoid leaving a zombie. It
 * usually takes less than 1 ms. */
#define KILL_WAIT_MS 20

/* Checks start in groups at this distance; see next_start. */
static constexpr uint64_t GROUP_MS = 100;

/* The shortest pause between the checks of an application that may be starting. */
static constexpr hm_ms STARTING_PAUSE_MS_MIN = 500;
/* The longest pause between connections to a port that was never open. */
static constexpr hm_ms CONNECT_PAUSE_MS_MAX = 5000;

/* The range of the interval at which a running port scan is polled. */
#define SCAN_POLL_MS_MIN 2u
#define SCAN_POLL_MS_MAX 50u
/* How long a restarted node waits for a scan, to avoid publishing an open port as closed. */
#define FIRST_SCAN_WAIT_MS 200u
/* Scans for ports that stay closed pause for this multiple of their CPU time, up to a limit. */
#define RESCAN_PAUSE_FACTOR 500u
#define RESCAN_PAUSE_MS_MAX 5000u

/* The progress of a port check that is due. */
enum port_step {
    PORT_IDLE,
    PORT_QUEUED,   /* waits for the next scan */
    PORT_SCANNING, /* is part of the running scan */
    PORT_DECIDED,  /* `listening` is up to date */
};

struct hm_check {
    struct hm_checks *checks;
    struct hm_check *next;
    struct hm_check *next_of_service; /* the next check of the same service; NULL: none */
    struct hm_check_plan plan;        /* owns its strings; the plans of further checks follow it */
    struct hm_name name;
    struct hm_addr addr;
    uint32_t number; /* sequence number of this check */
    bool is_grouped; /* this is the first active check of its address; see next_start */
    enum hm_health health;
    enum hm_health reported; /* last reported health; HM_HEALTH_UNKNOWN: none yet */
    bool listening;          /* result of the last port scan, for a plan with `listens` */
    bool awaits_pass;        /* hm_check_wait was called, and the check has not passed since */
    bool refuses;            /* see hm_check_refuses */
    bool is_starting;        /* see hm_check_assume_starting */
    bool is_timed_out;       /* see hm_check_failure */
    uint8_t failure;         /* see hm_check_failure; 0: unknown */
    bool has_error;          /* the last run that did not time out has failed */
    char why[320];           /* id and reason of the last failure; empty: none */
    hm_ms last_pass_at;      /* time of the last pass, or of creation */
    uint32_t passes;         /* number of consecutive passes */
    uint32_t fails;          /* number of consecutive failures */
    struct hm_probe *probe;  /* the running probe; NULL: none */
    bool is_result_pending;  /* see hm_check_request_result */
    /* The last probe with a result. It may read a response body until `deadline`. */
    struct hm_probe *finished_probe;
    enum port_step port_step;
    size_t query_index; /* position in the running scan, for PORT_SCANNING */
    /* The running command; NULL: none; never set together with `probe`. */
    struct hm_command_run *run;
    /* Descriptor from hm_command_cancel for a killed command that may still run; -1: none. */
    int killed;
    hm_ms next_at;    /* when to start the next probe or command */
    hm_ms deadline;   /* deadline of the running probe or command */
    hm_ms connect_at; /* earliest time to connect to a port that was never open; HM_NEVER: never */
};

void hm_checks_init(struct hm_checks *checks, struct hm_module_ctx *ctx)
{
    *checks = (struct hm_checks){.ctx = ctx, .scan_started_at = HM_NEVER};
    checks->scanner = hm_module_io(ctx) ? hm_port_scanner_new() : NULL;
}

void hm_checks_fini(struct hm_checks *checks)
{
    hm_port_scanner_free(checks->scanner);
}

/* Returns the address to probe for a service at `service`. */
static struct hm_addr addr_to_check(const struct hm_check_plan *plan, const struct hm_addr *service)
{
    struct hm_addr addr =
        plan->on_loopback ? (struct hm_addr){.family = 4, .ip = {127, 0, 0, 1}} : *service;
    addr.port = plan->port ? plan->port : service->port;
    return addr;
}

/* Returns the time at which a TTL check expires without an update. */
static hm_ms ttl_expiry(const struct hm_check *check)
{
    uint32_t every = check->plan.every_ms;
    return every == HM_CHECK_REPORTED_ONCE ? HM_NEVER : hm_module_now(check->checks->ctx) + every;
}

/* Returns true if the check makes the application work, unlike a TTL check or a port lookup. */
static bool is_active(const struct hm_check *check)
{
    return !check->plan.reported && !check->plan.listens;
}

/* Returns the most recent active check of the address in the list, or nullptr. */
static struct hm_check *find_active_check(const struct hm_checks *checks,
                                          const struct hm_addr *addr)
{
    struct hm_check *check = checks->first;
    while (check && !(is_active(check) && hm_addr_equal(&check->addr, addr))) {
        check = check->next;
    }
    return check;
}

struct hm_check *hm_check_new(struct hm_checks *checks, const struct hm_check_plan *plan,
                              const struct hm_name *name, const struct hm_addr *addr,
                              enum hm_health health)
{
    struct hm_check *check = hm_alloc(1, sizeof *check);
    *check = (struct hm_check){.checks = checks,
                               .next = checks->first,
                               .plan = hm_check_plan_copy(plan),
                               .name = *name,
                               .addr = addr_to_check(plan, addr),
                               .number = checks->created_count++,
                               .killed = -1,
                               .health = health,
                               .last_pass_at = hm_module_now(checks->ctx),
                               .next_at = hm_module_now(checks->ctx)};
    if (plan->reported) {
        check->next_at = ttl_expiry(check);
    }
    bool connects = plan->every_ms && !plan->reported && !plan->listens && !plan->command;
    const char *warning = connects ? hm_check_tcp_warning(check->addr.port) : NULL;
    if (warning && !hm_addr_is_loopback(&check->addr)) {
        hm_module_log(checks->ctx, HM_LOG_WARN, "harmful health check", "service=%s reason=\"%s\"",
                      name->text, warning);
    }
    check->is_grouped = is_active(check) && !find_active_check(checks, &check->addr);
    checks->first = check;
    check->next_of_service =
        plan->next ? hm_check_new(checks, plan->next, name, addr, health) : NULL;
    if (check->next_of_service) {
        check->next_of_service->connect_at = HM_NEVER; /* only a sole check can report a refusal */
    }
    return check;
}

static void cancel_check(struct hm_check *check)
{
    check->port_step = PORT_IDLE;
    hm_probe_free(check->probe);
    hm_probe_free(check->finished_probe);
    check->probe = check->finished_probe = NULL;
    if (check->run) {
        check->killed = hm_command_cancel(check->run);
        check->run = NULL;
    }
}

static bool is_running(const struct hm_check *check)
{
    return check->probe || check->run;
}

static bool is_reading_body(const struct hm_check *check)
{
    return check->finished_probe && hm_probe_is_open(check->finished_probe);
}

static bool waits_for_scan(const struct hm_check *check)
{
    return check->port_step == PORT_QUEUED || check->port_step == PORT_SCANNING;
}

/* Has the cancelled command ended? False: it hangs in the kernel, for example on a network file
 * system that is gone. */
static bool has_ended(struct hm_check *check, int wait_ms)
{
    if (check->killed >= 0 && hm_command_has_ended(check->killed, wait_ms)) {
        check->killed = -1;
    }
    return check->killed < 0;
}

void hm_check_free(struct hm_check *check)
{
    if (!check) {
        return;
    }
    hm_check_free(check->next_of_service);
    cancel_check(check);
    if (!has_ended(check, KILL_WAIT_MS)) {
        close(check->killed);
    }
    struct hm_check **at = &check->checks->first;
    while (*at != check) {
        at = &(*at)->next;
    }
    *at = check->next;
    struct hm_check *successor =
        check->is_grouped ? find_active_check(check->checks, &check->addr) : nullptr;
    if (successor) {
        successor->is_grouped = true;
    }
    hm_check_plan_fini(&check->plan);
    hm_free(check);
}

static bool is_same_text(const char *a, const char *b)
{
    return a && b ? strcmp(a, b) == 0 : a == b;
}

/* Returns true if `check` matches the first check of the plan. */
static bool matches_plan(const struct hm_check *check, const struct hm_check_plan *plan,
                         const struct hm_addr *addr)
{
    const struct hm_check_plan *own = &check->plan;
    struct hm_addr to = addr_to_check(plan, addr);
    bool same_kind = own->listens == plan->listens && own->udp_only == plan->udp_only &&
                     own->reported == plan->reported && is_same_text(own->command, plan->command);
    bool same_http = is_same_text(own->path, plan->path) && is_same_text(own->host, plan->host) &&
                     own->status == plan->status &&
                     own->accepts_rate_limit == plan->accepts_rate_limit && own->tls == plan->tls;
    bool same_grpc = is_same_text(own->grpc_service, plan->grpc_service);
    bool same_timing = own->every_ms == plan->every_ms && own->timeout_ms == plan->timeout_ms &&
                       own->gone_ms == plan->gone_ms;
    bool same_thresholds = own->fall == plan->fall && own->rise == plan->rise;
    bool same_target = is_same_text(own->id, plan->id) && hm_addr_equal(&check->addr, &to);
    return same_kind && same_http && same_grpc && same_timing && same_thresholds && same_target;
}

bool hm_check_matches_plan(const struct hm_check *check, const struct hm_check_plan *plan,
                           const struct hm_addr *addr)
{
    return matches_plan(check, plan, addr) && !check->next_of_service == !plan->next &&
           (!plan->next || hm_check_matches_plan(check->next_of_service, plan->next, addr));
}

void hm_check_inherit(struct hm_check *check, const struct hm_check *before)
{
    for (; check; check = check->next_of_service) {
        for (const struct hm_check *old = before; old; old = old->next_of_service) {
            if (matches_plan(check, &old->plan, &old->addr)) {
                check->health = old->health;
                check->reported = old->reported;
                check->is_timed_out = old->is_timed_out;
                check->is_starting = old->is_starting;
                check->failure = old->failure;
                check->has_error = old->has_error;
                check->last_pass_at = old->last_pass_at;
                memcpy(check->why, old->why, sizeof check->why);
            }
        }
    }
}

enum hm_health hm_check_health(const struct hm_check *check)
{
    enum hm_health health = check->health;
    for (check = check->next_of_service; check && health < HM_HEALTH_FAILING;
         check = check->next_of_service) {
        /* Ignore a port that was never open if another check passes. */
        if (check->health >= HM_HEALTH_FAILING ||
            (check->health == HM_HEALTH_UNKNOWN && !check->plan.listens)) {
            health = check->health;
        }
    }
    return health;
}

bool hm_check_is_closed(const struct hm_check *check)
{
    return check && (check->health == HM_HEALTH_CLOSED ||
                     (check->plan.listens && check->health == HM_HEALTH_FAILING) ||
                     hm_check_is_closed(check->next_of_service));
}

static bool is_timed_out(const struct hm_check *check)
{
    return check && (check->is_timed_out || is_timed_out(check->next_of_service));
}

uint8_t hm_check_failure(const struct hm_check *check)
{
    if (is_timed_out(check)) {
        return HM_HEALTH_TIMED_OUT;
    }
    for (; check; check = check->next_of_service) {
        if (check->health == HM_HEALTH_FAILING && check->failure) {
            return check->failure;
        }
    }
    return HM_HEALTH_FAILING;
}

/* Returns the health after a reported failure. An application that reports its own failure gets
 * no traffic, even as the only instance. */
static enum hm_health reported_health(const struct hm_check *check)
{
    return check->plan.every_ms == HM_CHECK_REPORTED_ONCE ? check->reported : HM_HEALTH_UNKNOWN;
}

void hm_check_assume_health(struct hm_check *check, enum hm_health health)
{
    for (; check; check = check->next_of_service) {
        if (check->health == HM_HEALTH_UNKNOWN) {
            if (check->plan.listens) {
                if (check->probe) {
                    cancel_check(check); /* its result is for a port that was never open */
                    check->next_at = hm_module_now(check->checks->ctx);
                }
                check->checks->awaits_scan = true;
                check->health = HM_HEALTH_FAILING;
            } else if (check->reported >= HM_HEALTH_FAILING) {
                check->health = reported_health(check);
            } else {
                check->health = health;
            }
        }
    }
}

/* Returns the pause before the next attempt to reach an application that may be starting: a quarter
 * of the time since the check was created. */
static hm_ms starting_pause(const struct hm_check *check, hm_ms now, hm_ms longest_ms)
{
    return hm_min(hm_max((now - check->last_pass_at) / 4, STARTING_PAUSE_MS_MIN), longest_ms);
}

void hm_check_assume_starting(struct hm_check *check)
{
    for (struct hm_check *one = check; one; one = one->next_of_service) {
        one->is_starting = one->health == HM_HEALTH_UNKNOWN && is_active(one);
        if (one->is_starting) {
            hm_ms now = hm_module_now(one->checks->ctx);
            one->next_at = hm_min(one->next_at, now + starting_pause(one, now, one->plan.every_ms));
        }
    }
    hm_check_assume_health(check, HM_HEALTH_FAILING);
}

bool hm_check_is_starting(const struct hm_check *check)
{
    return check && (check->is_starting || hm_check_is_starting(check->next_of_service));
}

void hm_check_wait(struct hm_check *check, bool waits)
{
    for (; check; check = check->next_of_service) {
        check->awaits_pass = waits && hm_module_io(check->checks->ctx) && !check->plan.reported &&
                             !(check->plan.listens && check->health == HM_HEALTH_UNKNOWN);
        if (check->awaits_pass) {
            /* The running check may have been answered before the wait began. */
            cancel_check(check);
            check->next_at = hm_module_now(check->checks->ctx);
        }
    }
}

bool hm_check_waits(const struct hm_check *check)
{
    return check && (check->awaits_pass || hm_check_waits(check->next_of_service));
}

static bool was_never_open(const struct hm_check *check)
{
    return check->plan.listens && check->health == HM_HEALTH_UNKNOWN;
}

bool hm_check_refuses(const struct hm_check *check)
{
    return check && was_never_open(check) && check->refuses;
}

bool hm_check_awaits_connection(const struct hm_check *check)
{
    return check && was_never_open(check) && check->is_result_pending;
}

/* Returns true if the check may connect to its port, which was never open. A router may refuse a
 * connection from inside to an address that it forwards, so the address must be local. */
static bool may_connect(const struct hm_check *check)
{
    return check->connect_at != HM_NEVER && !check->plan.udp_only && hm_route_is_own(&check->addr);
}

static bool has_passed(const struct hm_check *check)
{
    if (was_never_open(check)) {
        return !check->awaits_pass;
    }
    /* A changed check inherits the service's health before its first run. */
    bool is_confirmed = (check->passes > 0 && !waits_for_scan(check)) || check->plan.reported;
    return check->health == HM_HEALTH_PASSING && is_confirmed && !check->awaits_pass &&
           !check->is_result_pending;
}

void hm_check_request_result(struct hm_check *check, uint32_t timeout_ms)
{
    for (; check && hm_module_io(check->checks->ctx); check = check->next_of_service) {
        if (check->plan.reported || check->plan.timeout_ms > timeout_ms) {
            continue;
        }
        if (was_never_open(check)) {
            if (!may_connect(check)) {
                continue;
            }
            check->connect_at = 0;
        }
        check->is_result_pending = true;
        /* An additional run must not shorten the time that `fall` or `rise` require. */
        bool is_changing =
            check->health == HM_HEALTH_PASSING ? check->fails > 0 : check->passes > 0;
        if (!is_changing && !is_running(check)) {
            check->next_at = hm_module_now(check->checks->ctx);
        }
    }
}

bool hm_check_is_result_pending(const struct hm_check *check)
{
    return check &&
           (check->is_result_pending || hm_check_is_result_pending(check->next_of_service));
}

const struct hm_check *hm_check_find_not_passing(const struct hm_check *check)
{
    while (check && has_passed(check)) {
        check = check->next_of_service;
    }
    return check;
}

const char *hm_check_failure_reason(const struct hm_check *check)
{
    return check->why;
}

const struct hm_check *hm_check_next(const struct hm_check *check)
{
    return check->next_of_service;
}

bool hm_check_is_gone(const struct hm_check *check, hm_ms now)
{
    return check && ((check->plan.gone_ms && now >= check->last_pass_at + check->plan.gone_ms) ||
                     hm_check_is_gone(check->next_of_service, now));
}

static void log_failure(const struct hm_check *check, enum hm_log_level level, const char *event,
                        const char *why)
{
    hm_module_log(check->checks->ctx, level, event, "service=%s addr=%s reason=\"%s\"",
                  check->name.text, HM_ADDR_TEXT(&check->addr), why);
}

static void set_health(struct hm_check *check, enum hm_health health)
{
    check->health = health;
    check->checks->changed = true;
}

/* Takes the result of a check into account. A service that is starting, or whose health is unknown,
 * needs a single pass, whatever `rise` says. */
static void handle_result(struct hm_check *check, uint8_t result, const char *why)
{
    bool passed = result == HM_HEALTH_PASSING;
    const char *id = check->plan.id && !passed ? check->plan.id : "";
    snprintf(check->why, sizeof check->why, "%.200s%s%s", id, *id ? ": " : "", passed ? "" : why);
    if (passed) {
        check->last_pass_at = hm_module_now(check->checks->ctx);
    }
    if (!passed && check->is_result_pending && check->passes > 0 && !check->awaits_pass) {
        check->next_at += check->plan.every_ms; /* the early run replaces the next regular run */
    }
    check->is_result_pending = false;
    check->passes = passed ? check->passes + 1 : 0;
    check->fails = passed ? 0 : check->fails + 1;
    if (passed && (check->health == HM_HEALTH_UNKNOWN || check->is_starting ||
                   (check->health >= HM_HEALTH_FAILING && check->passes >= check->plan.rise))) {
        bool has_changed = !check->plan.listens || check->health == HM_HEALTH_FAILING;
        check->is_starting = false;
        set_health(check, HM_HEALTH_PASSING);
        if (has_changed) {
            hm_module_log(check->checks->ctx, HM_LOG_INFO, "check passed", "service=%s addr=%s",
                          check->name.text, HM_ADDR_TEXT(&check->addr));
        }
    } else if (!passed && check->health == HM_HEALTH_PASSING && check->fails >= check->plan.fall) {
        set_health(check, HM_HEALTH_FAILING);
        log_failure(check, HM_LOG_WARN, "check failed", why);
    } else if (check->is_starting && check->fails == check->plan.fall) {
        log_failure(check, HM_LOG_WARN, "check has not passed since the boot", why);
    } else if (check->health == HM_HEALTH_UNKNOWN && check->fails == check->plan.fall) {
        /* A starting container initially reports a failure, so that is only informational. */
        log_failure(check, check->plan.reported ? HM_LOG_INFO : HM_LOG_WARN,
                    "check has never passed", why);
    }
    /* Only the first cause is published, so that alternating causes do not fill the log. */
    if (check->health != HM_HEALTH_FAILING) {
        check->failure = 0;
    } else if (!passed && !check->failure && !check->is_starting) {
        check->failure = result;
        check->checks->changed = true;
    }
    if (passed && check->awaits_pass && check->health == HM_HEALTH_PASSING) {
        check->awaits_pass = false;
        check->checks->changed = true;
    }
}

bool hm_check_report(struct hm_check *check, const char *id, enum hm_health health, const char *why)
{
    while (check &&
           !(check->plan.reported && strcmp(id, check->plan.id ? check->plan.id : "") == 0)) {
        check = check->next_of_service;
    }
    if (check) {
        check->next_at = ttl_expiry(check);
        check->reported = health;
        handle_result(check, health == HM_HEALTH_PASSING ? HM_HEALTH_PASSING : HM_FAILURE_REPORTED,
                      why);
        if (check->health == HM_HEALTH_FAILING) {
            set_health(check, reported_health(check));
        }
    }
    return check;
}

/* ---- a port that was never open ---- */

static void end_connection_attempt(struct hm_check *check)
{
    hm_ms now = hm_module_now(check->checks->ctx);
    check->is_result_pending = false;
    check->connect_at = now + starting_pause(check, now, CONNECT_PAUSE_MS_MAX);
}

static void on_connection_result(void *user, uint8_t result, const char *)
{
    struct hm_check *check = user;
    bool is_accepted = result == HM_HEALTH_PASSING;
    bool refuses = !is_accepted && (check->refuses || result == HM_FAILURE_REFUSED);
    check->checks->changed |= refuses != check->refuses;
    check->refuses = refuses;
    check->finished_probe = check->probe;
    check->probe = nullptr;
    end_connection_attempt(check);
    if (is_accepted) {
        check->connect_at = HM_NEVER; /* MySQL blocks an address after repeated probes */
    }
    hm_module_wake(check->checks->ctx, 0);
}

/* Finds out whether a port without a listener refuses connections, or is forwarded. */
static void connect_to_unopened_port(struct hm_check *check, hm_ms now)
{
    if (now < check->connect_at) {
        return;
    }
    if (may_connect(check)) {
        const char *why;
        check->deadline = now + check->plan.timeout_ms;
        check->probe = hm_probe_start(hm_module_io(check->checks->ctx), &check->addr, &check->plan,
                                      on_connection_result, check, &why);
    }
    if (!check->probe) {
        end_connection_attempt(check);
    }
}

/* ---- running the checks ---- */

static void handle_timeout(struct hm_check *check)
{
    /* An application that reports an error and then falls silent may be shutting down. */
    bool was_passing = check->health == HM_HEALTH_PASSING && !check->has_error;
    cancel_check(check);
    if (was_never_open(check)) {
        end_connection_attempt(check);
        return;
    }
    handle_result(check, HM_FAILURE_NO_RESPONSE, "timed out");
    if (was_passing && check->health == HM_HEALTH_FAILING && !check->plan.listens) {
        check->is_timed_out = true;
    }
}

static void end_check(void *user, uint8_t result, const char *why)
{
    struct hm_check *check = user;
    bool passed = result == HM_HEALTH_PASSING;
    check->finished_probe = check->probe;
    check->probe = NULL;
    check->run = NULL;
    check->has_error = !passed;
    handle_result(check, result, why);
    if (check->is_timed_out && (!passed || check->health == HM_HEALTH_PASSING)) {
        check->is_timed_out = false;
        check->failure = passed ? 0 : result;
        check->checks->changed = true;
    }
    hm_module_wake(check->checks->ctx, 0);
}

/* Returns the next start time, at most one interval after `now`. The golden ratio spreads the
 * phases evenly, so that commands do not all fork together. Checks still start in groups, because
 * each wake-up visits all checks. A group has one check of an address, because several could
 * overflow the application's queue of new connections. */
static hm_ms next_start(const struct hm_check *check, hm_ms now)
{
    uint64_t every = check->plan.every_ms;
    if (check->is_starting) {
        return now + starting_pause(check, now, every);
    }
    uint64_t moment = (uint32_t)(check->number * 2654435769u) * every >> 32;
    if (check->plan.listens) {
        moment = 0; /* one scan serves all port checks */
    } else if (check->is_grouped) {
        moment -= moment % GROUP_MS;
    }
    return now + every - (now + every - moment) % every;
}

/* Starts a check. If a previously open port has no listener, a connection is attempted, because
 * the kernel may forward it to a container. No local application sees that connection. */
static void start_check(struct hm_check *check, hm_ms now)
{
    const char *why;
    check->next_at = next_start(check, now);
    cancel_check(check);
    const struct hm_module_io *io = hm_module_io(check->checks->ctx);
    if (check->plan.reported) {
        check->next_at = ttl_expiry(check);
        handle_result(check, HM_FAILURE_TTL_EXPIRED, "TTL expired without a status update");
        return;
    }
    if (check->plan.listens && (check->listening || check->health == HM_HEALTH_UNKNOWN)) {
        if (check->listening) {
            handle_result(check, HM_HEALTH_PASSING, "");
        } else {
            connect_to_unopened_port(check, now);
        }
        return;
    }
    if (check->plan.udp_only) {
        handle_result(check, HM_FAILURE_REFUSED, "no UDP socket is listening on the port");
        return;
    }
    if (!has_ended(check, 0)) {
        /* The command was killed only recently. */
        if (now < check->deadline + check->plan.timeout_ms) {
            check->next_at = now + KILL_WAIT_MS;
        } else {
            handle_result(check, HM_FAILURE_COMMAND, "the command did not exit after SIGKILL");
        }
        return;
    }
    check->deadline = now + check->plan.timeout_ms;
    if (check->plan.command) {
        check->run = hm_command_start(io, &check->addr, &check->name, check->plan.command,
                                      end_check, check, &why);
    } else {
        check->probe = hm_probe_start(io, &check->addr, &check->plan, end_check, check, &why);
    }
    if (!is_running(check)) {
        handle_result(check, check->plan.command ? HM_FAILURE_COMMAND : HM_FAILURE_NO_RESPONSE,
                      why);
    }
}

static bool is_due(const struct hm_check *check, hm_ms now)
{
    return !is_running(check) && !waits_for_scan(check) && now >= check->next_at;
}

static struct hm_port_query build_port_query(const struct hm_check *check)
{
    struct hm_port_query query = {
        .addrs = {check->addr}, .addr_count = 1, .udp_only = check->plan.udp_only};
    if (hm_addr_same_ip(&check->addr, &check->checks->address)) {
        query.addrs[query.addr_count] = check->checks->other_address;
        query.addrs[query.addr_count++].port = check->addr.port;
    }
    return query;
}

/* Decides a port check by a lookup, or queues the check for a scan. */
static void look_up_port(struct hm_check *check, hm_ms now)
{
    const struct hm_checks *checks = check->checks;
    struct hm_port_query query = build_port_query(check);
    bool is_open = hm_port_scanner_look_up(checks->scanner, &query);
    bool is_about_to_fail = check->health == HM_HEALTH_PASSING && check->fails > 0;
    bool is_requested = check->is_result_pending && !was_never_open(check);
    bool is_awaited = check->awaits_pass || is_requested || checks->awaits_scan;
    bool is_urgent = check->listening || is_about_to_fail || is_awaited;
    if (!is_open && (is_urgent || now >= checks->rescan_at)) {
        check->port_step = PORT_QUEUED;
    } else {
        check->port_step = PORT_DECIDED;
        check->listening = is_open;
    }
}

/* Starts one scan for all queued checks, unless a scan is running. */
static void start_scan(struct hm_checks *checks, hm_ms now)
{
    struct hm_port_query *queries = NULL;
    size_t count = 0;
    if (checks->scan_started_at != HM_NEVER) {
        return;
    }
    for (struct hm_check *check = checks->first; check; check = check->next) {
        if (check->port_step == PORT_QUEUED) {
            check->port_step = PORT_SCANNING;
            check->query_index = count;
            HM_APPEND(queries, count) = build_port_query(check);
        }
    }
    if (count > 0) {
        checks->scan_started_at = now;
        hm_port_scanner_start(checks->scanner, queries, count);
    }
}

/* Applies the results of a finished scan. After a failed scan, the previous results remain. */
static void collect_scan(struct hm_checks *checks, hm_ms now)
{
    struct hm_port_scan scan;
    uint32_t wait_ms = checks->awaits_scan ? FIRST_SCAN_WAIT_MS : 0;
    if (checks->scan_started_at == HM_NEVER ||
        !hm_port_scanner_collect(checks->scanner, wait_ms, &scan)) {
        return;
    }
    if (checks->scan_started_at >= checks->rescan_at) { /* urgent scans do not extend a pause */
        checks->rescan_at =
            now + hm_min(scan.cpu_us * RESCAN_PAUSE_FACTOR / 1000, RESCAN_PAUSE_MS_MAX);
    }
    checks->scan_started_at = HM_NEVER;
    for (struct hm_check *check = checks->first; check; check = check->next) {
        if (check->port_step == PORT_SCANNING) {
            check->port_step = PORT_DECIDED;
            if (scan.queries) {
                check->listening = scan.queries[check->query_index].is_open;
            }
        }
    }
}

static void advance_port_checks(struct hm_checks *checks, hm_ms now)
{
    for (struct hm_check *check = checks->first; check; check = check->next) {
        if (check->plan.listens && is_due(check, now)) {
            look_up_port(check, now);
        }
    }
    collect_scan(checks, now);
    start_scan(checks, now);
    collect_scan(checks, now);
    checks->awaits_scan = false;
    if (checks->scan_started_at != HM_NEVER) {
        hm_ms interval_ms = now - checks->scan_started_at + SCAN_POLL_MS_MIN;
        checks->scan_poll_at = now + hm_min(interval_ms, SCAN_POLL_MS_MAX);
    }
}

bool hm_checks_tick(struct hm_checks *checks, hm_ms now)
{
    if (!hm_module_io(checks->ctx)) {
        return false;
    }
    for (struct hm_check *check = checks->first; check; check = check->next) {
        if (is_running(check) && now >= check->deadline) {
            handle_timeout(check);
        } else if (is_reading_body(check) && now >= check->deadline) {
            cancel_check(check);
        }
    }
    advance_port_checks(checks, now);
    for (struct hm_check *check = checks->first; check; check = check->next) {
        if (is_due(check, now)) {
            start_check(check, now);
        }
    }
    bool changed = checks->changed;
    checks->changed = false;
    return changed;
}

hm_ms hm_checks_deadline(const struct hm_checks *checks)
{
    hm_ms soonest = HM_NEVER;
    if (!hm_module_io(checks->ctx)) {
        return HM_NEVER;
    }
    for (const struct hm_check *check = checks->first; check; check = check->next) {
        hm_ms at = is_running(check) ? check->deadline : check->next_at;
        if (is_reading_body(check)) {
            at = hm_min(at, check->deadline);
        }
        if (!waits_for_scan(check)) {
            soonest = hm_min(at, soonest);
        }
    }
    if (checks->scan_started_at != HM_NEVER) {
        soonest = hm_min(checks->scan_poll_at, soonest);
    }
    return soonest;
}
