/* Builds the setup plan from the options, the existing configuration and the other services on
 * this machine. Changes nothing. */
#pragma once

#include "core/io/machine/port_owner.h"
#include "core/plugin_host/loading/node_paths.h"
#include "core/plugin_host/loading/settings_reader.h"
#include "modules/lib/installed_software/known_resolvers.h"
#include "modules/lib/installed_software/nginx_install.h"
#include "modules/lib/installer/nginx_listeners.h"
#include "modules/lib/installer/request.h"

/* The addresses of members, for a bootstrap node that has lost its data. This is a separate
 * file, because the operator may have edited hivemind.yaml by then. */
#define HM_SETUP_JOIN_FILE     HM_SETUP_DROP_IN("join.yaml")
#define HM_SETUP_NGINX_SERVICE HM_SETUP_DROP_IN("nginx.yaml")
/* The host name at which nginx shows its routing table, to this machine only. Names below
 * .localhost resolve to the machine itself (RFC 6761, section 6.3). */
#define HM_SETUP_NGINX_STATUS "hivemind.localhost"
#define HM_SETUP_NGINX_ALIVE  "/alive" /* public health check path on that host */

/* The roles that a setup knows, in the order in which they are written. */
struct hm_setup_role_row {
    const char *name;
    enum hm_setup_role role;
};
enum { HM_SETUP_ROLE_COUNT = 8 };
extern const struct hm_setup_role_row hm_setup_roles[HM_SETUP_ROLE_COUNT];
/* Returns the bit of a role, or 0 for a role that the setup does not support: a custom module,
 * or a role that needs settings. */
unsigned hm_setup_role_of(const struct hm_name *name);

struct hm_setup_plan {
    const struct hm_setup *request;
    bool configured;   /* HM_SETUP_FILE exists, and decides everything below */
    bool lost;         /* configured, but has no cluster and no member to contact */
    bool is_rejoining; /* configured, and rejoining through members that its files lack */
    uint64_t cluster;  /* last cluster of the node, from its data; 0: none */
    bool votes;        /* the node has control data of that cluster, and keeps it */
    struct hm_loader loader;
    struct hm_settings settings;
    struct hm_node_location location; /* location of the daemon */
    struct hm_name name;
    unsigned roles; /* bits of enum hm_setup_role */
    unsigned adds;  /* roles that a restore adds to the configuration */
    const char *zones[HM_SETUP_ZONES_MAX];
    size_t zone_count;
    char zone_names[HM_SETUP_ZONES_MAX][HM_DOMAIN_MAX + 1]; /* storage for zone names */
    uint16_t http_port;
    struct hm_addr public_address;       /* of nginx; may be none */
    struct hm_setup_listeners listeners; /* of nginx */
    bool https;                          /* nginx serves the sites at port 443, too */

    struct hm_addr own;        /* address for other machines */
    struct hm_port_owner busy; /* owner of port 53 at that address; addr none: nobody */
    struct hm_addr listen;     /* address of the DNS server; none: port 53 on all addresses */
    struct hm_addr dns;        /* where programs on this machine reach the DNS server */
    struct hm_addr page;       /* address of the web UI (role http) */

    struct hm_local_resolver resolver;
    struct hm_nginx_install nginx; /* `binary` empty: not installed */
    bool systemd;
};

/* Builds the plan. Returns HM_BAD_CONFIG, HM_BAD_ARGUMENT or HM_NOT_FOUND with a message in
 * `error`. Call hm_setup_plan_fini even after a failure. */
HM_MUST_USE enum hm_status hm_setup_plan_make(const struct hm_setup *request,
                                              struct hm_setup_plan *out, struct hm_buf *error);
void hm_setup_plan_fini(struct hm_setup_plan *plan);
/* Reads the name, roles and paths of the daemon or, without a daemon, of the nginx node into an
 * empty plan. Returns false if the machine is not set up or its configuration is invalid. */
bool hm_setup_read_existing_node(struct hm_setup_plan *plan);

/* Returns true if an earlier run has written the file that makes nginx a cluster member. */
bool hm_setup_has_nginx_node(void);

#define HM_SETUP_WORD_BYTES 264 /* a host name with a port */
/* Reads up to `max` values of a directive in the generated file of the nginx node, and returns
 * their count. */
size_t hm_setup_read_nginx_node(const char *directive, char (*out)[HM_SETUP_WORD_BYTES],
                                size_t max);
/* Returns the public address in the content of that file, or none. */
struct hm_addr hm_setup_parse_public_address(struct hm_bytes nginx_node);

/* Returns a free port for the node's DNS server, for use when another server has port 53. */
uint16_t hm_setup_free_dns_port(void);
/* True if the machine has a daemon, besides the node in nginx. */
bool hm_setup_has_daemon(const struct hm_setup_plan *plan);
/* Lists the daemon's roles, in the order of its file. Returns their number. */
size_t hm_setup_list_roles(const struct hm_setup_plan *plan, struct hm_name out[HM_NODE_ROLES_MAX]);
/* Appends the path of the daemon's control socket. */
void hm_setup_find_socket(const struct hm_setup_plan *plan, struct hm_buf *out);
/* Returns the ID of the last cluster of the node with this data directory, or 0. */
uint64_t hm_setup_read_cluster(const char *directory);
/* Returns true if the machine bootstraps a new cluster. */
bool hm_setup_bootstraps(const struct hm_setup_plan *plan);
