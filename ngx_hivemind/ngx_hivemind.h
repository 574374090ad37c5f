/* Shared by the nginx modules: the core module, and those for HTTP and stream. */
#pragma once

#include <ngx_channel.h>
#include <ngx_config.h>
#include <ngx_core.h>

#include "core/base/ids.h"
#include "core/node/node.h"
#include "core/wire/seal.h"
#include "ngx_hivemind/endpoint_counts.h"
#include "ngx_hivemind/table_file_format.h"

/* The user of the node's process, if nginx is started by root. */
struct ngx_hivemind_user {
    const char *name;
    uid_t uid;
    gid_t gid;
};

/* Configuration from the hivemind { } block of one cycle. */
struct ngx_hivemind_conf {
    ngx_flag_t configured;
    unsigned given; /* its directives, a bit each */
    ngx_str_t key_file;
    ngx_str_t token_file;
    ngx_str_t socket; /* path of the control socket; empty until the default is set */
    ngx_array_t join; /* of char *, NUL-terminated */
    struct hm_addr listen;
    struct hm_addr advertise;
    ngx_str_t state;
    ngx_str_t table_path;
    ngx_str_t certificates_path;
    ngx_str_t data_path; /* the data directory of the node */
    struct hm_name name;
    struct ngx_hivemind_user user;

    struct hm_key key;     /* in the master and the node's process only */
    struct hm_token token; /* wiped together with `key` */
    bool has_token;
    uid_t key_owner;       /* of its file */
    uint64_t loop_key[2];  /* made from `key`, for ngx_http_hivemind_mark; workers have it */
    ngx_flag_t sites;      /* DNS leads the visitors of sites here */
    bool has_sites;        /* an upstream has hivemind vhost=.. */
    bool has_certificates; /* a server shows those of the cluster */
    bool has_control;
    int made; /* the control socket as long as its cycle may still fail; or -1 */

    /* The first directive outside the block that needs it. */
    u_char *used_file;
    ngx_uint_t used_line;
    ngx_cycle_t *cycle;
};

extern ngx_module_t ngx_hivemind_module;

/* The routing table of this nginx. The master creates it once, and it outlives every cycle. Closed
 * if there was no memory for it. */
extern struct hm_table ngx_hivemind_table;
/* The certificates of sites with their keys, likewise. */
extern struct hm_table ngx_hivemind_certificates;

/* Request counts of all workers, created likewise; NULL if there was no memory. */
extern struct hm_endpoint_counts *ngx_hivemind_counts;

/* The configuration of a cycle; directives fill it. */
struct ngx_hivemind_conf *ngx_hivemind_conf_of(ngx_cycle_t *cycle);

/* Notes that a directive outside the block needs it: without a block the configuration is
 * refused. */
void ngx_hivemind_need_block(ngx_conf_t *cf);

/* Reads the block at the current position of `cf`. */
char *ngx_hivemind_block(ngx_conf_t *cf, ngx_command_t *command, void *conf);

/* The handler of the node's listening sockets, which also identifies them among nginx's. Workers do
 * not have them. With "master_process off" nginx accepts connections, and this closes them. */
void ngx_hivemind_refuse(ngx_connection_t *connection);

/* Adds the node's control socket to nginx's listening sockets. Creates it unless the previous cycle
 * has it, or this is a test of the configuration. */
ngx_int_t ngx_hivemind_add_control(ngx_conf_t *cf, struct ngx_hivemind_conf *conf);
/* Keep: the cycle has begun, so the socket stays. Drop: the cycle failed, so the socket is
 * removed. */
void ngx_hivemind_keep_control(struct ngx_hivemind_conf *conf);
void ngx_hivemind_drop_control(struct ngx_hivemind_conf *conf);

/* Adds a listening socket that only the node uses. */
ngx_listening_t *ngx_hivemind_listening(ngx_conf_t *cf, struct sockaddr *name, socklen_t size,
                                        int type);

/* Creates both tables once in the life of a master, and fills them from the files of the last nginx
 * or of the binary that this one replaces. A reload keeps the tables, so that another "state"
 * removes no route. */
void ngx_hivemind_make_tables(ngx_cycle_t *cycle, const struct ngx_hivemind_conf *conf);
/* Reads the table's file (hm_table_file_read) by the rights of the owner of the state directory:
 * root may have no others in a container. */
HM_MUST_USE enum hm_status ngx_hivemind_read_table(const struct ngx_hivemind_conf *conf,
                                                   struct hm_table_file *file,
                                                   struct hm_writer *writer);

/* ---- the node's process ---- */

/* Commands of nginx's master to the node, beside those of nginx. */
#define NGX_HIVEMIND_LOG   100 /* a log file was opened anew; `slot` is its number in the list */
#define NGX_HIVEMIND_LEAVE 101 /* nginx goes on without `hivemind { }` */

/* Called by init_module: the cycle has a node, which the master starts as soon as it starts
 * workers. */
void ngx_hivemind_begin(struct ngx_hivemind_conf *conf);
/* Called at the end of a cycle. If no other one has begun, the node leaves the cluster. */
void ngx_hivemind_end(struct ngx_hivemind_conf *conf);
/* Closes the node's listening sockets in this process, or all others. */
void ngx_hivemind_keep_sockets(struct ngx_hivemind_conf *conf, bool of_node);
/* The node's process; does not return. */
void ngx_hivemind_run(struct ngx_hivemind_conf *conf);
