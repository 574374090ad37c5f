/* Shared by the nginx modules: the core module, and those for HTTP and stream. */
#pragma once

#include <ngx_channel.h>
#include <ngx_config.h>
#include <ngx_core.h>

#include "core/base/ids.h"
#include "core/crypto/seal.h"
#include "core/node/node.h"
#include "ngx_hivemind/routing/endpoint_counts.h"
#include "ngx_hivemind/routing/table_file_format.h"

/* The user of the node's process, if nginx is started by root. */
struct ngx_hivemind_user {
    const char *name;
    uid_t uid;
    gid_t gid;
};

/* Configuration from the hivemind { } block of one cycle. */
struct ngx_hivemind_conf {
    ngx_flag_t configured;
    unsigned directives_seen; /* bitmask of the directives that were set */
    ngx_str_t key_file;
    ngx_str_t token_file;
    ngx_str_t socket; /* path of the control socket; empty until the default is set */
    ngx_array_t join; /* array of char *, NUL-terminated */
    struct hm_addr listen;
    struct hm_addr advertise;
    ngx_str_t public_address; /* a valid IP address, or empty */
    ngx_str_t state;
    ngx_str_t table_path;
    ngx_str_t certificates_path;
    ngx_str_t data_path; /* the data directory of the node */
    struct hm_name name;
    struct ngx_hivemind_user user;

    struct hm_key key; /* the cluster key; present only in the master and in the node's process */
    struct hm_token token; /* the join token; wiped together with `key` */
    bool has_token;
    uid_t key_owner;       /* owner of the key file */
    uint64_t loop_key[2];  /* derived from `key` for ngx_http_hivemind_mark; known to workers */
    ngx_flag_t sites;      /* site names resolve to this nginx */
    bool has_sites;        /* an upstream has hivemind vhost=.. */
    bool has_certificates; /* a server uses the cluster's certificates */
    /* TLS context for services with backend-https; NULL without an `http` block. */
    ngx_ssl_t *backend_tls;
    ngx_str_t local_items;    /* the value of this node's record (local_config.h) */
    ngx_str_t hiding_servers; /* see hiding_servers.h */
    bool has_control;
    /* Descriptor of the new control socket, until the cycle has started; -1: none. */
    int new_control_fd;

    /* The first directive outside the block that needs it. */
    u_char *used_file;
    ngx_uint_t used_line;
    ngx_cycle_t *cycle;
};

extern ngx_module_t ngx_hivemind_module;

/* The routing table of this nginx. The master creates it once, and it outlives every cycle. Closed
 * if there was no memory for it. */
extern struct hm_table ngx_hivemind_table;
/* The table of site certificates and keys, with the same lifetime. */
extern struct hm_table ngx_hivemind_certificates;

/* Request counts of all workers, created likewise; NULL if there was no memory. */
extern struct hm_endpoint_counts *ngx_hivemind_counts;

/* Returns the Hivemind configuration of a cycle. */
struct ngx_hivemind_conf *ngx_hivemind_conf_of(ngx_cycle_t *cycle);

/* Records that the current directive requires a hivemind { } block. If the block is missing, the
 * configuration is rejected. */
void ngx_hivemind_need_block(ngx_conf_t *cf);

/* Reads the block at the current position of `cf`. */
char *ngx_hivemind_block(ngx_conf_t *cf, ngx_command_t *command, void *conf);

/* The handler of the node's listening sockets, which also identifies them among nginx's. Workers do
 * not have them. With "master_process off" nginx accepts connections, and this closes them. */
void ngx_hivemind_refuse(ngx_connection_t *connection);

/* Adds the node's control socket to nginx's listening sockets. Creates it unless the previous cycle
 * has it, or this is a test of the configuration. */
ngx_int_t ngx_hivemind_add_control(ngx_conf_t *cf, struct ngx_hivemind_conf *conf);
/* Removes the new control socket if the cycle has failed. */
void ngx_hivemind_drop_control(struct ngx_hivemind_conf *conf);

/* Adds a listening socket that only the node uses. */
ngx_listening_t *ngx_hivemind_listening(ngx_conf_t *cf, struct sockaddr *name, socklen_t size,
                                        int type);

/* Creates both tables, once per master process, and loads the files saved by the previous nginx
 * (after a restart or binary upgrade). A reload keeps the tables, so changing "state" loses no
 * routes. */
void ngx_hivemind_make_tables(ngx_cycle_t *cycle, const struct ngx_hivemind_conf *conf);
/* Calls hm_table_file_read as the owner of the state directory, because root in a container may
 * lack the capability to bypass file permissions. */
HM_MUST_USE enum hm_status ngx_hivemind_read_table(const struct ngx_hivemind_conf *conf,
                                                   struct hm_table_file *file,
                                                   struct hm_writer *writer);

/* ---- the node's process ---- */

/* Channel commands from the master to the node, in addition to nginx's own. */
#define NGX_HIVEMIND_LOG 100 /* a log file was reopened; `slot` is its index in the list */
#define NGX_HIVEMIND_LEAVE                                                \
    101 /* leave the cluster: the new configuration has no `hivemind { }` \
         */

/* Called by init_module. Arranges for the master to start the node together with the workers. */
void ngx_hivemind_begin(struct ngx_hivemind_conf *conf);
/* Called at the end of a cycle. Unless a new cycle has a node, the node leaves the cluster. */
void ngx_hivemind_end(struct ngx_hivemind_conf *conf);
/* If `of_node` is true, closes all listening sockets in this process except the node's.
 * Otherwise closes the node's sockets. */
void ngx_hivemind_keep_sockets(struct ngx_hivemind_conf *conf, bool of_node);
/* The main function of the node's process. Does not return. */
void ngx_hivemind_run(struct ngx_hivemind_conf *conf);
