/* The core module: the main block `hivemind { }`, and the lifecycle of its sockets and routing
 * table in nginx's master and workers.
 *
 * nginx's master exits when init_module fails, and does not restart a worker whose init_process
 * failed, so neither hook returns an error here. Configuration errors are reported during parsing:
 * `nginx -t` fails, and a reload keeps the old cycle. Other errors are logged, and nginx runs
 * without the affected feature. */
#include "core/io/os/process.h"
#include "ngx_hivemind/config_reader/node_user.h"
#include "ngx_hivemind/http/request/request_log.h"
#include "ngx_hivemind/ngx_hivemind_build.h"
#include "ngx_hivemind/process/configuration.h"
#include "ngx_hivemind/process/control_socket.h"
#include "ngx_hivemind/process/directives.h"
#include "ngx_hivemind/process/listening_sockets.h"
#include "ngx_hivemind/process/local_items.h"
#include "ngx_hivemind/process/master.h"
#include "ngx_hivemind/process/shared_memory.h"
#include "ngx_hivemind/process/table_loading.h"
#include "ngx_hivemind/protocol/connection_limit.h"
#include "ngx_hivemind/stream/hidden_clients.h"

#include <ngx_event.h>

/* ngx_stream_hivemind.so checks that both files come from the same build. */
const char ngx_hivemind_build[] = NGX_HIVEMIND_BUILD;

/* Called at the end of a cycle: in the master after a reload, and in every process when it
 * exits. */
static void clean_up(void *data)
{
    struct ngx_hivemind_conf *conf = data;
    ngx_hivemind_drop_control(conf);
    ngx_hivemind_end(conf);
    hm_key_wipe(&conf->key);
    hm_token_wipe(&conf->token);
}

static void *create_conf(ngx_cycle_t *cycle)
{
    struct ngx_hivemind_conf *conf = ngx_pcalloc(cycle->pool, sizeof *conf);
    ngx_pool_cleanup_t *cleanup = ngx_pool_cleanup_add(cycle->pool, 0);
    if (conf == NULL || cleanup == NULL ||
        ngx_array_init(&conf->join, cycle->pool, 4, sizeof(char *)) != NGX_OK) {
        return NULL;
    }
    conf->new_control_fd = -1;
    conf->sites = NGX_CONF_UNSET;
    conf->cycle = cycle;
    cleanup->handler = clean_up;
    cleanup->data = conf;
    return conf;
}

/* Selects the user for the node's process: the dedicated user, or else the worker user. */
static void find_user(ngx_cycle_t *cycle, struct ngx_hivemind_conf *conf)
{
    const ngx_core_conf_t *core = (ngx_core_conf_t *)ngx_get_conf(cycle->conf_ctx, ngx_core_module);
    HM_LOCAL(hm_buf, why);
    conf->user.name = HM_NGINX_NODE_USER;
    if (!hm_nginx_state_is_reachable((const char *)conf->state.data) ||
        hm_process_find_user(HM_NGINX_NODE_USER, &conf->user.uid, &conf->user.gid, &why) != HM_OK) {
        conf->user = (struct ngx_hivemind_user){core->username, core->user, core->group};
    }
    if (geteuid() == 0 && core->user != 0 && conf->key_owner == core->user) {
        ngx_log_error(
            NGX_LOG_WARN, cycle->log, 0,
            "the key file \"%V\" is owned by the worker user, so nginx workers can read it: run "
            "`chown root %V` (nginx reads the file before it drops root privileges)",
            &conf->key_file, &conf->key_file);
    }
}

/* With Debian's limits, 384 WebSockets of one site would make a worker refuse all other sites. A
 * stated `worker_rlimit_nofile` stays, and so does the hard limit, which may be impossible to
 * raise. */
static void raise_connection_limit(ngx_cycle_t *cycle)
{
    ngx_core_conf_t *core = (ngx_core_conf_t *)ngx_get_conf(cycle->conf_ctx, ngx_core_module);
    struct rlimit files;
    if (!ngx_get_conf(cycle->conf_ctx, ngx_events_module) ||
        getrlimit(RLIMIT_NOFILE, &files) != 0) {
        return;
    }
    ngx_event_conf_t *events = ngx_event_get_conf(cycle->conf_ctx, ngx_event_core_module);
    const bool has_stated_files = core->rlimit_nofile != NGX_CONF_UNSET;
    const ngx_uint_t connections = hm_worker_connections(
        events->connections, has_stated_files ? (uint64_t)core->rlimit_nofile : files.rlim_max);
    /* `use select` cannot handle more than 1,024 descriptors. */
    if (connections == events->connections || ngx_strcmp(events->name, "select") == 0) {
        return;
    }
    events->connections = connections;
    cycle->connection_n = connections;
    if (!has_stated_files && files.rlim_cur < HM_WORKER_FILES_RAISED) {
        core->rlimit_nofile = HM_WORKER_FILES_RAISED;
    }
}

static char *init_conf(ngx_cycle_t *cycle, void *data)
{
    struct ngx_hivemind_conf *conf = data;
    if (conf->configured) {
        find_user(cycle, conf);
        raise_connection_limit(cycle);
        ngx_hivemind_check_stream_servers(cycle);
        if (ngx_http_hivemind_open_request_logs(cycle) != NGX_OK) {
            return NGX_CONF_ERROR;
        }
        if (conf->sites == NGX_CONF_UNSET && !conf->has_sites) {
            ngx_log_error(
                NGX_LOG_WARN, cycle->log, 0,
                "no upstream has \"hivemind vhost=$host\", but all virtual hosts of the cluster "
                "resolve to this nginx. Add \"sites off;\" to \"hivemind { }\", or \"sites on;\" "
                "if this nginx has a server block for every virtual host");
        }
    }
    if (conf->used_file && !conf->configured) {
        ngx_log_error(NGX_LOG_EMERG, cycle->log, 0,
                      "a top-level \"hivemind { }\" block is required by the directive in %s:%ui",
                      conf->used_file, conf->used_line);
        return NGX_CONF_ERROR;
    }
    return NGX_CONF_OK;
}

/* Logs why the node shares the worker user. Logs nothing if workers run as root, as in `hivemind
 * dev`, because a dedicated user would give no protection. */
static void report_shared_user(ngx_cycle_t *cycle, const struct ngx_hivemind_conf *conf,
                               ngx_uid_t workers)
{
    static const char *const danger = "so a compromised nginx worker can";
    if (workers == 0) {
        return;
    }
    if (geteuid() != 0) {
        ngx_log_error(NGX_LOG_WARN, cycle->log, 0,
                      "hivemind: nginx was not started as root, %s read the cluster key in \"%V\"",
                      danger, &conf->key_file);
    } else if (!hm_nginx_state_is_reachable((const char *)conf->state.data)) {
        ngx_log_error(NGX_LOG_WARN, cycle->log, 0,
                      "hivemind: the user " HM_NGINX_NODE_USER
                      " cannot access the parent directory of \"%V\", %s stop the node. Set "
                      "another directory with the \"state\" directive",
                      &conf->state, danger);
    } else if (strcmp(conf->user.name, HM_NGINX_NODE_USER) != 0) {
        ngx_log_error(NGX_LOG_WARN, cycle->log, 0,
                      "hivemind: the user " HM_NGINX_NODE_USER
                      " does not exist, %s stop the node. Run `useradd --system " HM_NGINX_NODE_USER
                      "`, then reload nginx",
                      danger);
    }
}

/* Clears SO_REUSEADDR, which nginx sets. Otherwise any user could also bind the node's UDP port
 * and receive its datagrams. */
static void share_no_port(ngx_cycle_t *cycle)
{
    const int off = 0;
    HM_EACH((ngx_listening_t *)cycle->listening.elts, cycle->listening.nelts, ls) {
        if (ls->handler == ngx_hivemind_refuse && ls->type == SOCK_DGRAM) {
            (void)setsockopt(ls->fd, SOL_SOCKET, SO_REUSEADDR, &off, sizeof off);
        }
    }
}

/* Runs in the master. `nginx -t` must not touch the running nginx's table. */
static ngx_int_t init_module(ngx_cycle_t *cycle)
{
    struct ngx_hivemind_conf *conf = ngx_hivemind_conf_of(cycle);
    ngx_core_conf_t *core = (ngx_core_conf_t *)ngx_get_conf(cycle->conf_ctx, ngx_core_module);
    if (!conf->configured || ngx_test_config) {
        return NGX_OK;
    }
    if (!core->master) {
        ngx_log_error(NGX_LOG_WARN, cycle->log, 0,
                      "the Hivemind node does not run with \"master_process off\", so the routing "
                      "table is not updated");
    }
    ngx_hivemind_make_tables(cycle, conf);
    conf->local_items = ngx_hivemind_list_local_items(cycle, &conf->hiding_servers);
    ngx_hivemind_make_counts(cycle);
    if (ngx_hivemind_counts) { /* the new configuration may have other files */
        ngx_hivemind_counts->log_fault = HM_REQUEST_LOG_NO_FAULT;
    }
    share_no_port(cycle);
    if (core->master) {
        report_shared_user(cycle, conf, core->user);
        ngx_hivemind_begin(conf);
    }
    if (conf->has_control) {
        ngx_log_error(NGX_LOG_NOTICE, cycle->log, 0, "hivemind: node %s, control socket \"%V\"",
                      conf->name.text, &conf->socket);
    }
    conf->new_control_fd = -1; /* the cycle has started, so clean_up must keep the socket */
    return NGX_OK;
}

static ngx_int_t init_process(ngx_cycle_t *cycle)
{
    if (!ngx_hivemind_conf_of(cycle)->configured) {
        return NGX_OK;
    }
    /* A worker holds certificate keys, and nginx would let other processes of the same user, such
     * as PHP, read its memory. */
    hm_process_hide_memory();
    if (ngx_process == NGX_PROCESS_WORKER) {
        ngx_hivemind_wait_for_first_sync();
    }
    return NGX_OK;
}

static ngx_command_t commands[] = {
    {ngx_string("hivemind"), NGX_MAIN_CONF | NGX_DIRECT_CONF | NGX_CONF_BLOCK | NGX_CONF_NOARGS,
     ngx_hivemind_block, 0, 0, NULL},
    ngx_null_command,
};

static ngx_core_module_t context = {ngx_string("hivemind"), create_conf, init_conf};

ngx_module_t ngx_hivemind_module = {
    NGX_MODULE_V1, &context, commands, NGX_CORE_MODULE,       NULL, init_module, init_process, NULL,
    NULL,          NULL,     NULL,     NGX_MODULE_V1_PADDING,
};
