/* Inspects the local nginx installation. Paths and defaults come from `nginx -V`, and the rest from
 * the configuration files, so nothing depends on the distribution. */
#pragma once

#include "core/io/machine/program.h"

#define HM_NGINX_VERSION_BYTES 32
#define HM_NGINX_FILE_BYTES    (HM_PROGRAM_PATH_BYTES + 64)
#define HM_NGINX_PACKAGE       "libnginx-mod-http-hivemind"

/* Below nginx's directory; the port and ".conf" complete the path of a guarded block. */
#define HM_NGINX_BLOCK_PREFIX "/conf.d/hivemind-files-"

/* The paths of the files that the setup generates. The files need not exist. */
struct hm_nginx_files {
    char directory[HM_PROGRAM_PATH_BYTES]; /* the directory of nginx.conf, without a final slash */
    char node[HM_NGINX_FILE_BYTES];        /* the `hivemind` block, for the main context */
    char sites[HM_NGINX_FILE_BYTES];       /* the servers, for the `http` block */
    char snippet[HM_NGINX_FILE_BYTES];     /* for the operator's own servers */
    char includes[HM_NGINX_FILE_BYTES];    /* directory for the operator, with a final slash */
    char blocks[HM_NGINX_FILE_BYTES];      /* a pattern for the guarded blocks of `announce` */
};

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
    char user[HM_PROGRAM_PATH_BYTES];     /* the user of the workers */
    char pid_file[HM_PROGRAM_PATH_BYTES];
    char error_log[HM_PROGRAM_PATH_BYTES]; /* empty: the main error log is not a file */
    unsigned worker_connections;
    bool is_member; /* the configuration has a `hivemind` block */
    struct hm_nginx_files files;
};

/* Finds nginx, and reads its configuration. Returns false if this machine has no nginx, or if its
 * version cannot be read; only `files` is then set, to the paths below /etc/nginx. */
bool hm_nginx_find(struct hm_nginx_install *out);
/* Returns the `files` of hm_nginx_find, without reading the configuration. */
struct hm_nginx_files hm_nginx_locate_files(void);

/* Reads the output of `nginx -V`, and uses nginx's defaults for missing arguments. Sets neither
 * `binary`, `module`, `enabled`, `is_member` nor `files`. Returns false for other output. */
bool hm_nginx_parse(const char *printed, struct hm_nginx_install *out);
/* Updates the result of hm_nginx_parse from the configuration files, and looks for the module. */
void hm_nginx_read_settings(struct hm_nginx_install *nginx);

/* Returns the process ID of the running master process, or 0. */
int hm_nginx_find_master(const struct hm_nginx_install *nginx);
/* Appends the last MiB of the main error log of a master process. Appends nothing unless the log is
 * a regular file and the caller is root. */
void hm_nginx_read_log_tail(int master_pid, struct hm_buf *out);

/* Runs nginx's configuration test, which requires root. On failure, returns false with the
 * reason in `why`. */
bool hm_nginx_accepts(const struct hm_nginx_install *nginx, struct hm_buf *why);
/* Finds the reason in nginx's output: the text after "[emerg]", and in its log after "PID#TID:".
 * Warnings may come first. */
struct hm_bytes hm_nginx_find_reason(const struct hm_buf *result);
/* Returns true if `reason` from hm_nginx_accepts means that a Hivemind module was built for another
 * nginx. Then appends a sentence with the module and the versions to `out`. */
bool hm_nginx_explain_mismatch(const struct hm_nginx_install *nginx, const char *reason,
                               struct hm_buf *out);
/* Returns a static sentence, without a final period, on how to get the module for this nginx.
 * `nginx` is the result of hm_nginx_find, even if that function returned false. */
const char *hm_nginx_advise_module(const struct hm_nginx_install *nginx);
