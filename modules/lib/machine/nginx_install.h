/* Inspects the local nginx installation: its binary, its version, and whether it loads our
 * module. */
#pragma once

#include "core/base/bytes.h"
#include "core/machine/program.h"

#define HM_NGINX_VERSION_BYTES 32

struct hm_nginx_install {
    char binary[HM_PROGRAM_PATH_BYTES];
    char version[HM_NGINX_VERSION_BYTES]; /* "1.22.1" */
    bool has_http2;                       /* built with the HTTP/2 module */
    char prefix[HM_PROGRAM_PATH_BYTES];   /* base of relative paths, as in `load_module
                                             modules/..` */
    char conf[HM_PROGRAM_PATH_BYTES];     /* "/etc/nginx/nginx.conf" */
    char modules[HM_PROGRAM_PATH_BYTES];  /* the directory of its modules */
    char module[HM_PROGRAM_PATH_BYTES];   /* hivemind's module; empty: not installed */
    char enabled[HM_PROGRAM_PATH_BYTES];  /* the file that loads the module; empty: none */
};

/* Finds nginx. False: this machine has none, or its version cannot be read. */
bool hm_nginx_find(struct hm_nginx_install *out);

/* Reads version, has_http2, prefix, conf and modules from the output of `nginx -V`, with nginx's
 * defaults for missing ones. False: this is other output. */
bool hm_nginx_parse(const char *printed, struct hm_nginx_install *out);
/* True if this configuration loads hivemind's module. */
bool hm_nginx_loads_module(struct hm_bytes conf);

/* Runs nginx's configuration test, which requires root. On failure, returns false with the
 * reason in `why`. */
bool hm_nginx_accepts(const struct hm_nginx_install *nginx, struct hm_buf *why);
/* Returns true if nginx's full configuration, without comments, matches this extended regular
 * expression. Returns false if the configuration is invalid. */
bool hm_nginx_has(const struct hm_nginx_install *nginx, const char *pattern);
/* Finds the reason in nginx's output: the text after "[emerg]", and in its log after "PID#TID:".
 * Warnings may come first. */
struct hm_bytes hm_nginx_find_reason(const struct hm_buf *result);
