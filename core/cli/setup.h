/* Sets up this machine as a node of a cluster, for `hivemind init` and `hivemind join`: writes the
 * files, starts the units, and waits until they answer. */
#pragma once

#include "core/base/bytes.h"
#include "core/base/ids.h"
#include "core/wire/root_key.h"

#include <unistd.h>

#define HM_SETUP_DIRECTORY  "/etc/hivemind"
#define HM_SETUP_FILE       HM_SETUP_DIRECTORY "/hivemind.yaml"
#define HM_SETUP_KEY        HM_SETUP_DIRECTORY "/cluster.key"
#define HM_SETUP_SECRET     HM_SETUP_DIRECTORY "-join.secret" /* `join --move` renames the former */
#define HM_SETUP_NGINX_DATA "/var/lib/nginx/hivemind"
#define HM_SETUP_UNIT       "hivemind.service"
#define HM_SETUP_USER       "hivemind"
/* The unit's rights for role vip, and the roles that `hivemind role add` has added. */
#define HM_SETUP_VIP_RIGHTS "/etc/systemd/system/" HM_SETUP_UNIT ".d/vip.conf"
#define HM_SETUP_MORE_ROLES HM_SETUP_BESIDE("roles.yaml")
#define HM_SETUP_ZONES_MAX  8
#define HM_SETUP_BACKUPS    "/var/backups/hivemind"

/* A file beside HM_SETUP_FILE: the node reads conf.d only without hivemind.d. */
#define HM_SETUP_BESIDE(name)                                                                     \
    (access(HM_SETUP_DIRECTORY "/hivemind.d", F_OK) == 0 ? HM_SETUP_DIRECTORY "/hivemind.d/" name \
                                                         : HM_SETUP_DIRECTORY "/conf.d/" name)

/* All but nginx are roles of the daemon. nginx with hivemind's module is a node of its own: a
 * machine with role nginx only has no daemon. */
enum hm_setup_role {
    HM_SETUP_CONTROL = 1,
    HM_SETUP_DNS = 2,
    HM_SETUP_HOST = 4,
    HM_SETUP_HTTP = 8,
    HM_SETUP_NGINX = 16,
    HM_SETUP_NAMES = 32,
    HM_SETUP_STORE = 64,
    HM_SETUP_VIP = 128,
};

struct hm_backup_check;

struct hm_setup_service {
    struct hm_name name;
    uint16_t port;
};

/* What to set up. The pointers must stay valid during the call. */
struct hm_setup {
    const char *command; /* "hivemind join": named in the files as their author */
    char *again; /* the whole command, for messages that say how to go on; a restore takes --replace
                    out */
    const char *name; /* of the node; NULL: the host name */
    unsigned roles;   /* of enum hm_setup_role; 0: dns and host, nginx if it is installed, and
                         control and http if the machine founds a cluster or `control` is set */
    unsigned former;  /* with a backup: the roles that this machine had; 0: unknown */
    bool keeps_roles; /* without `roles` a machine that is set up does not get nginx */
    bool control;     /* the cluster has too few control nodes */
    const char *const *zones; /* zones that DNS serves, with their sites in nginx; none: those of
                                 the present configuration, else of the cluster, else home.arpa */
    size_t zone_count;
    const char *const *join; /* members, as "10.0.0.1:9610"; none: this machine founds a cluster */
    size_t join_count;
    uint64_t cluster;         /* id of the cluster to join; 0: the machine founds one, or has joined
                                 already */
    const struct hm_key *key; /* cluster key; NULL: the present one, else a new one */
    /* The join token that has got `key`; NULL: the cluster was not asked, or has
     * not answered. */
    const struct hm_token *token;
    bool renews_keys;          /* of nginx, and with a `seed` of the daemon: they were revoked */
    const struct hm_key *seed; /* for a node that has no key yet; NULL: a random one */
    const struct hm_root_key *root_key; /* that was found beside the backup; NULL: none */
    /* The backup of a lost cluster, checked with its content, which this machine brings back; NULL:
     * none */
    struct hm_backup_check *backup;
    bool replaces; /* the backup takes the place of the control data that the node has */
    const struct hm_setup_service *services; /* announced from the start */
    size_t service_count;
    const char *advertise; /* IP address for other machines; NULL: chosen automatically */
    uint16_t http_port;    /* of nginx; 0: 80 */
    bool dry_run;          /* print the files, and change nothing */
    /* Prints more lines at the end, when the node with this control socket runs. May be NULL. */
    void (*tell_more)(const char *socket);
};

/* The default name of a node on this machine: the host name or, if that is unsuitable
 * ("localhost"), one made from the address. */
struct hm_name hm_setup_default_name(void);

/* Parses roles such as "control,host", and adds them to `roles`. False, with a sentence in `error`:
 * unknown role. */
bool hm_setup_parse_roles(const char *text, unsigned *roles, struct hm_buf *error);
/* Parses the value of --address. HM_BAD_ARGUMENT, with a sentence in `error` and nothing of use in
 * `out`: this machine does not have that address. */
HM_MUST_USE enum hm_status hm_setup_parse_address(const char *text, struct hm_addr *out,
                                                  struct hm_buf *error);
/* Parses "web:8080". False, with a sentence in `error`. */
bool hm_setup_parse_service(const char *text, struct hm_setup_service *out, struct hm_buf *error);

/* Reads the zones from the file that an earlier run wrote for nginx, and returns their count.
 * `zones` then points into `names`. Both have room for HM_SETUP_ZONES_MAX. */
size_t hm_setup_read_nginx_zones(char names[][HM_DOMAIN_MAX + 1], const char **zones);
/* Says that the file gets only the first zones of a cluster that has HM_SETUP_ZONES_MAX or more. */
void hm_setup_tell_zones(const struct hm_setup *setup);

/* True if this machine is a member of a cluster, and has data of it. `who` then gets the name of
 * its node. For commands that would otherwise ask for a key. */
bool hm_setup_is_member(struct hm_buf *who);

/* The node of a machine that is set up: its daemon, or without one that of nginx. */
struct hm_setup_present {
    struct hm_name name; /* of the machine; empty: it is not set up, or its file has an error */
    unsigned roles;      /* of enum hm_setup_role */
    bool has_trusted;    /* the node has the file that says which control nodes it believes */
    bool runs;
    /* It is a member, and reaches a control node. Members that do not believe a restored control
     * node reach none, although they may call themselves healthy. */
    bool is_inside;
};
/* Reads the files of this machine, and asks its node, for up to 6 s. */
struct hm_setup_present hm_setup_look_at_node(void);

/* True if the cluster has revoked the key of a node that runs on this machine. */
bool hm_setup_is_revoked(void);

/* Reads the seed of the node key that this machine has already, for a node with this name and these
 * roles. HM_NOT_FOUND: there is none. Any other failure has a sentence in `error`. */
enum hm_status hm_setup_find_node_key(const struct hm_name *name, unsigned roles,
                                      struct hm_key *out, struct hm_buf *error);
/* Reads the seed of the node key in a data directory. HM_NOT_FOUND: there is none. Any other
 * failure has a sentence in `error`. */
enum hm_status hm_setup_read_node_key(const char *directory, struct hm_key *out,
                                      struct hm_buf *error);
/* Gives the data directory of the node `name` to its user, and writes a file into it. Follows no
 * link that this user may put in its place. Errors have a sentence in `error`. */
enum hm_status hm_setup_write_data_file(const char *name, const char *file, struct hm_bytes content,
                                        struct hm_buf *error);

/* How a machine gives up its present identity. */
enum hm_setup_move {
    HM_SETUP_MOVE_OUT,    /* its nodes leave the cluster; its services are dropped */
    HM_SETUP_MOVE_RENAME, /* its nodes leave; announcements and drains go to the new name */
    HM_SETUP_MOVE_CLONE,  /* identity and services belong to the original: no node leaves */
};

/* Stops the nodes of this machine and renames their files to *.old. Needs root. `new_name` is the
 * name under which the machine joins again; only HM_SETUP_MOVE_RENAME uses it. Returns the exit
 * code, after printing the reason for a failure; the call can then be repeated. */
int hm_setup_move_out(enum hm_setup_move move, const char *new_name);

/* Waits until no other process sets this machine up, and keeps others waiting until this one ends.
 * Call it before looking at the machine. It does nothing for another user than root. */
void hm_setup_take_turn(void);
/* Sets the machine up, and prints a line per step. Existing files and settings are kept: a second
 * run changes nothing, and an interrupted run is completed by the next one. Returns the exit code,
 * after printing the reason of a failure and the way out. */
int hm_setup_run(const struct hm_setup *setup);
