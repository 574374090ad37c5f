/* What `hivemind init` and `hivemind join` are asked to set up, the paths that they use, and
 * queries about the machine's present setup. */
#pragma once

#include "core/crypto/root_key.h"
#include "core/plugin_host/loading/installation.h"

#include <unistd.h>

#define HM_SETUP_KEY        HM_SETUP_DIRECTORY "/cluster.key"
#define HM_SETUP_SECRET     HM_SETUP_DIRECTORY "-join.secret" /* survives `join --move` */
#define HM_SETUP_NGINX_DATA "/var/lib/nginx/hivemind"
#define HM_SETUP_UNIT       "hivemind.service"
#define HM_SETUP_TIMER      "hivemind-backup.timer"
/* The systemd drop-in with the capabilities for role vip, and the file of `hivemind role add`. */
#define HM_SETUP_VIP_RIGHTS "/etc/systemd/system/" HM_SETUP_UNIT ".d/vip.conf"
#define HM_SETUP_MORE_ROLES HM_SETUP_DROP_IN("roles.yaml")
#define HM_SETUP_ZONES_MAX  8
#define HM_SETUP_BACKUPS    "/var/backups/hivemind"

/* The path of a drop-in file for HM_SETUP_FILE. The node reads conf.d only if hivemind.d is
 * missing. */
#define HM_SETUP_DROP_IN(name)                                                                    \
    (access(HM_SETUP_DIRECTORY "/hivemind.d", F_OK) == 0 ? HM_SETUP_DIRECTORY "/hivemind.d/" name \
                                                         : HM_SETUP_DIRECTORY "/conf.d/" name)

/* All roles except nginx belong to the daemon. nginx with the Hivemind module is a separate
 * node, so a machine with only role nginx has no daemon. */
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

/* The lost machine with the same name, from its backup. All zero: unknown. */
struct hm_setup_former_machine {
    struct hm_addr address;
    /* Its generated nginx files, which have the defaults until this machine has such files. */
    struct hm_bytes nginx_node;
    struct hm_bytes nginx_sites;
    /* The files of role host, for a node that joins and so restores no state. */
    struct hm_bytes announcements;
    struct hm_bytes drains;
};

/* What to set up. The pointers must stay valid during the call. */
struct hm_setup {
    const char *command;  /* such as "hivemind join"; written to the generated files */
    char *resume_command; /* the command line that resumes the setup; a restore removes --replace */
    const char *name;     /* name of the node; NULL: the host name */
    unsigned roles;       /* bits of enum hm_setup_role; 0: the defaults for this machine */
    unsigned former_roles;    /* with a backup: the roles that this machine had; 0: unknown */
    bool keeps_roles;         /* without `roles`, do not add nginx to a configured machine */
    bool control;             /* the cluster has too few control nodes */
    const char *const *zones; /* none: the configured zones, else the cluster's, else home.arpa */
    size_t zone_count;
    const char *const *join; /* members, such as "10.0.0.1:9610"; none: bootstrap a cluster */
    size_t join_count;
    uint64_t cluster;         /* ID of the cluster to join; 0: bootstrapping, or already joined */
    const struct hm_key *key; /* cluster key; NULL: the present one, else a new one */
    /* The join token that obtained `key`; NULL: the machine did not enroll. */
    const struct hm_token *token;
    bool renews_keys;          /* replace revoked keys: nginx's and, with a `seed`, the daemon's */
    const struct hm_key *seed; /* for a node that has no key yet; NULL: a random one */
    const struct hm_root_key *root_key; /* the key that was found beside the backup; NULL: none */
    /* The verified backup to restore on this machine; NULL: none. */
    struct hm_backup_check *backup;
    bool replaces;         /* the backup replaces the node's existing control data */
    bool has_rotated_keys; /* `key` is of the backup's cluster, but may be newer than `backup` */
    /* The directory of a backup, and the key of the secrets there. Both NULL: no restore. */
    const char *backup_directory;
    const struct hm_key *backup_key;
    struct hm_setup_former_machine former;
    bool *is_node_running; /* set once the daemon runs, even if the setup fails; may be NULL */
    const struct hm_setup_service *services; /* announced from the start */
    size_t service_count;
    const char *advertise; /* IP address for other machines; NULL: chosen automatically */
    /* The public address of nginx, or "none"; NULL: keep the present setting. */
    const char *public_address;
    bool skips_resolver; /* do not configure the resolvers of this machine */
    uint16_t http_port;  /* port of nginx; 0: 80 */
    bool dry_run;        /* print the files, and change nothing */
    /* Prints more lines at the end, when the node with this control socket runs. May be NULL. */
    void (*print_more)(const char *socket);
};

/* Returns the default node name for this machine: the host name or, if that is unsuitable (such
 * as "localhost"), a name derived from the address. */
struct hm_name hm_setup_default_name(void);

/* Parses the value of --address. Returns HM_BAD_ARGUMENT, with a message in `error` and `out`
 * undefined, if it is not an address of this machine. */
HM_MUST_USE enum hm_status hm_setup_parse_address(const char *text, struct hm_addr *out,
                                                  struct hm_buf *error);
/* Returns true if this machine has the data of a cluster member, and appends the node's name to
 * `who`. For commands that would otherwise prompt for a key. */
bool hm_setup_is_member(struct hm_buf *who);

/* The existing node of a machine: its daemon or, without a daemon, its nginx node. */
struct hm_setup_existing_node {
    struct hm_name
        name;         /* name of the machine; empty: it is not set up, or its file has an error */
    unsigned roles;   /* bits of enum hm_setup_role */
    bool has_trusted; /* the node has a stored list of trusted control nodes */
    /* An earlier run has stored the endorsement with which the cluster admits the node. */
    bool has_endorsement;
    bool runs;
    /* The node is a member and reaches a control node. A member that does not trust a restored
     * control node reaches none, although it may report itself as healthy. */
    bool reaches_control;
};
/* Reads this machine's files and queries its node. Takes up to 6 s. */
struct hm_setup_existing_node hm_setup_inspect_node(void);

/* True if the cluster has revoked the key of a node that runs on this machine. */
bool hm_setup_is_revoked(void);

/* Reads the seed of this machine's existing node key, for a node with this name and these roles.
 * Returns HM_NOT_FOUND if there is none, and other errors with a message in `error`. */
enum hm_status hm_setup_find_node_key(const struct hm_name *name, unsigned roles,
                                      struct hm_key *out, struct hm_buf *error);
