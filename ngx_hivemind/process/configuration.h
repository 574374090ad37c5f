/* The configuration of the core module, which the modules for HTTP and stream also use. */
#pragma once

#include <ngx_config.h>
#include <ngx_core.h>

#include "core/base/ids.h"
#include "core/crypto/seal.h"
#include "core/node/node.h"

/* The user of the node's process, if nginx is started by root. */
struct ngx_hivemind_user {
    const char *name;
    uid_t uid;
    gid_t gid;
};

/* A relay of `announce --to` in this nginx. */
struct ngx_hivemind_relay {
    struct hm_name service;
    uint16_t port;
    struct hm_addr target; /* a loopback address */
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
    uint64_t loop_key[2];  /* derived from `key` for the marks of proxy loops; known to workers */
    ngx_flag_t sites;      /* site names resolve to this nginx */
    bool has_sites;        /* an upstream has hivemind vhost=.. */
    bool has_certificates; /* a server uses the cluster's certificates */
    /* TLS context for services with backend-https; NULL without an `http` block. */
    ngx_ssl_t *backend_tls;
    ngx_str_t local_items;    /* the value of this node's record (local_config.h) */
    ngx_str_t hiding_servers; /* see hiding_servers.h */
    ngx_array_t relays;       /* of struct ngx_hivemind_relay */
    bool has_control;
    /* Descriptor of the new control socket, until the cycle has started; -1: none. */
    int new_control_fd;

    /* The first directive outside the block that needs it. */
    u_char *used_file;
    ngx_uint_t used_line;
    ngx_cycle_t *cycle;
};

extern ngx_module_t ngx_hivemind_module;

/* Returns the Hivemind configuration of a cycle. */
struct ngx_hivemind_conf *ngx_hivemind_conf_of(ngx_cycle_t *cycle);

/* Records that the current directive requires a hivemind { } block. If the block is missing, the
 * configuration is rejected. */
void ngx_hivemind_need_block(ngx_conf_t *cf);
