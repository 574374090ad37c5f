/* The simulated part of `./build.sh bench fleet`: a crowd (crowd.h) whose DNS servers run the real
 * dns role, and whose nginx nodes run the real route builder.
 *
 * Each host has FLEET_SERVICES instances: one of the service `web`, and the others of services with
 * 20 instances on randomly chosen hosts. A change raises the version of one instance. The port of
 * an instance encodes that version, so every DNS answer and every route shows how recent it is. */
#pragma once

#include "core/conf/parser.h"
#include "tests/sim/crowd.h"

#include <hivemind/module.h>

#define FLEET_CONTROLS        3u
#define FLEET_SERVICES        17u /* instances per host; the first is that of `web` */
#define FLEET_SMALL_INSTANCES 20u
#define FLEET_SPARE_HOSTS     10u /* hosts that only the scenario `join` starts */
#define FLEET_ZONE            "corp.internal"
#define FLEET_VERSIONS        2048u /* the ports of an instance */
#define FLEET_FIRST_PORT      1024u

struct fleet_options {
    uint64_t seed;
    uint32_t hosts;
    uint32_t dns_servers;
    uint32_t nginx_nodes;
    uint32_t unauthorized_hosts;
    uint32_t unreachable_hosts;
    uint32_t changes_per_s;
    uint32_t slowdown;
    uint32_t grace_ms;
    bool control_has_dns;
    bool is_deterministic;
    bool is_verbose;
};

struct fleet_service {
    struct hm_name name;
    uint32_t *instances; /* each is host * FLEET_SERVICES + position in the host's list */
    size_t instance_count;
    bool is_written; /* the current turn has written the service's records or route */
};

/* What a view is read from: the SRV or A records in an answer map, or a routing table. */
enum fleet_source { FLEET_SRV, FLEET_A, FLEET_ROUTES };

/* What one server returns to its clients. */
struct fleet_view {
    struct crowd_node *node;
    enum fleet_source source;
    uint16_t *versions; /* by instance; 0: absent. An A record has no port, and counts as 1 */
    uint64_t starts;    /* the process to which the view belongs */
    uint64_t since;     /* when that process first ran */
    const void *map;    /* the answer map that was read last */
};

struct fleet_change {
    uint16_t version;
    uint32_t earlier;  /* index + 1 of the previous change of the instance; 0: none */
    uint64_t due_at;   /* when the change was to be made */
    uint64_t shown_at; /* when the last view so far has shown the change */
};

/* The faults that the oracles have counted. */
struct fleet_faults {
    uint64_t elections;   /* terms that had a leader */
    uint64_t removals;    /* healthy nodes that were removed from the cluster */
    uint64_t regressions; /* instances of healthy hosts that a view lost, or showed as older */
    uint64_t timeouts;    /* conditions that did not come true, and commands that failed */
};

/* Slots: the control nodes, the DNS servers, the nginx nodes, one spare of each of these two, the
 * hosts, the spare hosts, and the outsiders: hosts that keep trying to join, but cannot. */
struct fleet {
    struct crowd crowd;
    struct fleet_options options;
    uint32_t spare_dns; /* slot; the spare nginx node follows */
    uint32_t first_host;
    uint32_t host_count; /* with the spare hosts */
    uint32_t first_outsider;
    uint32_t instance_count;

    struct fleet_service *services; /* `web` comes first */
    uint32_t service_count;
    uint32_t *service_of; /* by instance */
    uint16_t *versions;   /* by instance: the published version; at least 1 */
    const char **tags;    /* by host: the tag of all its instances; NULL: none */
    uint32_t revoked;     /* slot; 0: none */

    struct fleet_view *views;
    size_t view_count;
    uint32_t *written; /* the services with `is_written` */
    size_t written_count;
    uint64_t checked_splices; /* the sum of the splice oracle's counts after the last turn */
    struct fleet_change *changes;
    size_t change_count;
    uint32_t *last_change; /* by instance: index + 1 in `changes`; 0: none */
    uint64_t load;         /* increases when the load starts or stops; odd: it is running */

    struct fleet_faults faults;
    uint64_t term;        /* the highest term so far */
    uint64_t leader_term; /* the highest term that had a leader */
    uint64_t event_index; /* the latest event that the oracle has seen */
    struct hm_buf report; /* the figures of the current scenario, as members of a JSON object */

    struct hm_module control_role;
    struct hm_module host_role;
    struct hm_control_sides control_sides;
    struct hm_conf *dns_settings;
    struct hm_token token; /* shared by all hosts */
    struct hm_token expired_token;
};

/* There is one fleet per process, because the hooks of roles get no pointer to it. */
extern struct fleet fleet;

/* ---- fleet_cluster.c ---- */

void fleet_init(const struct fleet_options *options, const struct crowd_costs *costs);
void fleet_fini(void);
struct crowd_node *fleet_host(uint32_t host);
/* Returns true if the node is running, was not revoked, and is not an outsider. */
bool fleet_is_healthy(const struct crowd_node *node);
/* Returns the leader of the highest term, or NULL. */
struct crowd_node *fleet_leader(void);
/* Raises the version of an instance, whose host must be running. */
void fleet_change(uint32_t instance);
/* Makes a host publish its instances as they are now. */
void fleet_publish(uint32_t host);
/* Starts or stops changes to uniformly chosen instances, which arrive as a Poisson process. */
void fleet_set_load(bool is_running);
/* Writes the data directories of the control nodes and the keys of the cluster into an existing
 * directory. Returns false, after printing the reason, if a file cannot be written. */
bool fleet_export(const char *directory);
/* With `is_verbose`, prints a line to the standard error. */
void fleet_log(const struct crowd_node *node, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

/* ---- fleet_nginx.c ---- */

struct hm_route_builder;
struct hm_table;
extern const struct hm_module fleet_nginx_role;
const struct hm_table *fleet_nginx_table(const struct crowd_node *node);
const struct hm_route_builder *fleet_nginx_builder(const struct crowd_node *node);
/* Does what nginx does on another thread after a turn: writes the table file. */
void fleet_nginx_end_turn(const struct crowd_node *node);

/* ---- fleet_views.c ---- */

void fleet_views_add(struct crowd_node *node, enum fleet_source source);
/* Notes that the current turn has written the route or the records of this service. Ignores other
 * names. */
void fleet_views_note_written(struct hm_bytes name);
/* Reads the services that a turn of `node` has written. Records which changes the node now shows,
 * and counts the regressions. A deterministic run also compares each splice with a rebuild. */
void fleet_views_end_turn(struct crowd_node *node);
/* Reads every service of every view. Fails the run if a view has changed unnoticed. The latency of
 * a change that a view still lacks ends now. */
void fleet_views_audit(void);
/* Returns true if the node's views show each instance of the healthy hosts, in at least the version
 * in `least`. */
bool fleet_views_show(const struct crowd_node *node, const uint16_t *least);
/* Returns true if a view of the node has an instance of the host. */
bool fleet_views_have_host(const struct crowd_node *node, uint32_t host);
/* Returns true if the node's catalog has the leader's mark on the host. */
bool fleet_views_is_marked(const struct crowd_node *node, uint32_t host);
/* Returns true if the node is a DNS server whose answers reflect its whole catalog. */
bool fleet_views_have_built_all(const struct crowd_node *node);

/* ---- fleet_scenarios.c ---- */

struct fleet_scenario {
    const char *name;
    void (*run)(void);
    uint64_t elections; /* the elections that the scenario itself requires */
    const char *description;
};

/* Ends with {0}. The first scenario starts the cluster. Each of the others needs a started cluster,
 * and only the last leaves hosts down. */
extern const struct fleet_scenario fleet_scenarios[];

/* Runs a scenario, and prints its figures as one line of JSON. Returns false if an oracle has found
 * a fault. */
bool fleet_run_scenario(const struct fleet_scenario *scenario);

/* ---- fleet_costs.c ---- */

/* Measures the costs with two real transports on loopback. Takes less than a second. */
struct crowd_costs fleet_calibrate(void);
