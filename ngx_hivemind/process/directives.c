#include "ngx_hivemind/process/directives.h"

#include "core/base/memory.h"
#include "core/base/secrets.h"
#include "core/base/socket_address.h"
#include "core/conf/similar_words.h"
#include "core/conf/value.h"
#include "core/io/disk/disk.h"
#include "core/io/disk/token_file.h"
#include "ngx_hivemind/process/configuration.h"
#include "ngx_hivemind/process/control_socket.h"
#include "ngx_hivemind/process/listening_sockets.h"

#include <hivemind/sites.h>
#include <ngx_event.h>

#include <sys/mman.h>

#define STATE_DEFAULT "/var/lib/nginx/hivemind"

struct directive {
    const char *name;
    ngx_uint_t arguments_max;
    bool is_once; /* may appear only once */
    char *(*set)(ngx_conf_t *cf, struct ngx_hivemind_conf *conf, ngx_str_t *arguments);
};

/* Logs an invalid argument. `takes` describes what the directive expects. */
static char *refuse_argument(ngx_conf_t *cf, const char *takes, const ngx_str_t *argument)
{
    HM_LOCAL(hm_buf, redacted);
    hm_hide_secrets(&redacted, (const char *)argument->data);
    ngx_conf_log_error(NGX_LOG_EMERG, cf, 0, "%s, not \"%*s\"", takes, redacted.size,
                       redacted.data);
    return NGX_CONF_ERROR;
}

static const char *why_key_is_bad(ngx_fd_t fd, struct hm_key *key, bool *for_group, uid_t *owner)
{
    struct stat stat;
    uint8_t text[HM_KEY_FILE_BYTES_MAX];
    if (fstat(fd, &stat) != 0 || !S_ISREG(stat.st_mode)) {
        return "is not a regular file: specify a file created by `hivemind keygen`";
    }
    if (stat.st_mode & S_IRWXO) {
        return "is accessible to other users: run chmod 0600, or set \"mode: 0440\" for a "
               "container secret";
    }
    *for_group = (stat.st_mode & S_IRGRP) && stat.st_gid != 0;
    *owner = stat.st_uid;
    ssize_t size = read(fd, text, sizeof text);
    struct hm_bytes bytes = {text, size > 0 ? (size_t)size : 0};
    enum hm_status status = size < 0 ? HM_IO : hm_key_parse(bytes, key);
    hm_wipe(text, sizeof text);
    return status == HM_OK && hm_key_has_root(key) ? NULL
                                                   : "is not a cluster key: use the cluster.key "
                                                     "that `hivemind keygen --cluster DIR` writes";
}

/* Excludes the pages of a secret from core dumps. The master process holds the secret for the
 * lifetime of its cycle. */
static void keep_from_dumps(const void *secret, size_t size)
{
    uintptr_t start = (uintptr_t)secret / ngx_pagesize * ngx_pagesize;
    (void)madvise((void *)start, (uintptr_t)secret + size - start, MADV_DONTDUMP);
}

/* Reads and validates the key file into conf->key. On failure, logs and returns NGX_ERROR. */
static ngx_int_t read_key(ngx_conf_t *cf, struct ngx_hivemind_conf *conf)
{
    ngx_fd_t fd = open((char *)conf->key_file.data, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    if (fd < 0) {
        ngx_err_t why = ngx_errno;
        HM_LOCAL(hm_buf, path); /* the operator may have entered the secret as the path */
        hm_hide_secrets(&path, (const char *)conf->key_file.data);
        ngx_conf_log_error(NGX_LOG_EMERG, cf, why,
                           why == ENOENT ? "cannot open the key file \"%*s\"; copy the key from "
                                           "a cluster member, or run `hivemind keygen --cluster "
                                           "DIR` for a new cluster"
                                         : "cannot open the key file \"%*s\"",
                           path.size, path.data);
        return NGX_ERROR;
    }
    bool for_group = false;
    keep_from_dumps(&conf->key, sizeof conf->key);
    const char *why = why_key_is_bad(fd, &conf->key, &for_group, &conf->key_owner);
    close(fd);
    if (why) {
        ngx_conf_log_error(NGX_LOG_EMERG, cf, 0, "the key file \"%V\" %s", &conf->key_file, why);
        return NGX_ERROR;
    }
    uint8_t derived[HM_KEY_BYTES];
    hm_key_derive(&conf->key, hm_bytes_of_text("nginx loops"), derived);
    ngx_memcpy(conf->loop_key, derived, sizeof conf->loop_key);
    if (for_group) {
        ngx_conf_log_error(NGX_LOG_WARN, cf, 0,
                           "the key file \"%V\" is group-readable: run chmod 0600 (nginx reads the "
                           "file before it drops root privileges)",
                           &conf->key_file);
    }
    return NGX_OK;
}

static char *set_key_file(ngx_conf_t *cf, struct ngx_hivemind_conf *conf, ngx_str_t *arguments)
{
    struct hm_key key;
    /* Reject a key that is given as the path, because it would appear in the log. */
    if (hm_key_parse((struct hm_bytes){arguments[0].data, arguments[0].len}, &key) == HM_OK) {
        hm_key_wipe(&key);
        return "expects a path, not the key itself: save the key in a file with mode 0600, and "
               "specify that file";
    }
    conf->key_file = arguments[0];
    return ngx_conf_full_name(cf->cycle, &conf->key_file, 1) == NGX_OK ? NGX_CONF_OK
                                                                       : NGX_CONF_ERROR;
}

static char *set_token_file(ngx_conf_t *cf, struct ngx_hivemind_conf *conf, ngx_str_t *arguments)
{
    conf->token_file = arguments[0];
    return ngx_conf_full_name(cf->cycle, &conf->token_file, 1) == NGX_OK ? NGX_CONF_OK
                                                                         : NGX_CONF_ERROR;
}

/* Reads the token file into conf->token. Logs an error and returns NGX_ERROR, unless the node has
 * run before: it may be authorized, and then needs no token. */
static ngx_int_t read_token(ngx_conf_t *cf, struct ngx_hivemind_conf *conf)
{
    HM_LOCAL(hm_buf, error);
    HM_LOCAL(hm_buf, identity);
    const struct hm_roots roots = hm_roots_of(&conf->key);
    if (conf->token_file.data == NULL) {
        return NGX_OK;
    }
    keep_from_dumps(&conf->token, sizeof conf->token);
    conf->has_token = hm_token_file_read((const char *)conf->token_file.data, &roots, &conf->token,
                                         &error) == HM_OK;
    if (conf->has_token) {
        return NGX_OK;
    }
    hm_buf_printf(&identity, "%s/" HM_NODE_IDENTITY_FILE, (const char *)conf->data_path.data);
    bool has_run = access(hm_buf_text(&identity), F_OK) == 0;
    ngx_conf_log_error(has_run ? NGX_LOG_WARN : NGX_LOG_EMERG, cf, 0, "%s", hm_buf_text(&error));
    return has_run ? NGX_OK : NGX_ERROR;
}

static char *set_socket(ngx_conf_t *cf, struct ngx_hivemind_conf *conf, ngx_str_t *arguments)
{
    conf->socket = arguments[0];
    return ngx_conf_full_name(cf->cycle, &conf->socket, 0) == NGX_OK ? NGX_CONF_OK : NGX_CONF_ERROR;
}

static char *set_join(ngx_conf_t *cf, struct ngx_hivemind_conf *conf, ngx_str_t *arguments)
{
    ngx_uint_t count = cf->args->nelts - 1;
    if (conf->join.nelts + count > HM_NODE_JOIN_MAX) {
        return "lists too many addresses";
    }
    for (ngx_uint_t i = 0; i < count; i++) {
        if (!hm_conf_name_fits(HM_CONF_HOST, (char *)arguments[i].data)) {
            return refuse_argument(cf,
                                   "\"join\" expects a space-separated list of IP, NAME, IP:PORT, "
                                   "NAME:PORT or [IP6]:PORT",
                                   &arguments[i]);
        }
        char **peer = ngx_array_push(&conf->join);
        if (peer == NULL) {
            return NGX_CONF_ERROR;
        }
        *peer = (char *)arguments[i].data;
    }
    return NGX_CONF_OK;
}

/* Returns the wildcard address for a port: dual-stack if the system supports IPv6. */
static struct hm_addr every_address(uint16_t port)
{
    int probe = socket(AF_INET6, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    hm_close(probe);
    return (struct hm_addr){.family = probe >= 0 ? 6 : 4, .port = port};
}

/* Accepts an address, or only a port, which means all IPv4 and IPv6 addresses. */
static char *set_listen(ngx_conf_t *cf, struct ngx_hivemind_conf *conf, ngx_str_t *arguments)
{
    ngx_int_t port = ngx_atoi(arguments[0].data, arguments[0].len);
    struct hm_addr addr = {0};
    if (port > 0 && port < 65536) {
        addr = every_address((uint16_t)port);
    } else if (port != NGX_ERROR ||
               !hm_addr_parse((char *)arguments[0].data, HM_NGINX_PORT, &addr) || addr.port == 0) {
        return refuse_argument(cf, "\"listen\" expects PORT, IP, IP:PORT or [IP6]:PORT",
                               &arguments[0]);
    }
    conf->listen = addr;
    return NGX_CONF_OK;
}

static char *set_advertise(ngx_conf_t *cf, struct ngx_hivemind_conf *conf, ngx_str_t *arguments)
{
    if (!hm_addr_parse((char *)arguments[0].data, 0, &conf->advertise) ||
        !hm_addr_is_unicast(&conf->advertise)) {
        return refuse_argument(cf,
                               "\"advertise\" expects the IP, IP:PORT or [IP6]:PORT at which other "
                               "nodes reach this node",
                               &arguments[0]);
    }
    return NGX_CONF_OK;
}

static char *set_public_address(ngx_conf_t *cf, struct ngx_hivemind_conf *conf,
                                ngx_str_t *arguments)
{
    struct hm_addr addr;
    if (!hm_nginx_parse_public_address((struct hm_bytes){arguments[0].data, arguments[0].len},
                                       &addr)) {
        return refuse_argument(
            cf,
            "\"public_address\" expects the IP address at which clients reach this nginx instance",
            &arguments[0]);
    }
    conf->public_address = arguments[0];
    return NGX_CONF_OK;
}

/* Also creates the state directory with its parents. */
static char *set_state(ngx_conf_t *cf, struct ngx_hivemind_conf *conf, ngx_str_t *arguments)
{
    HM_LOCAL(hm_buf, path);
    HM_LOCAL(hm_buf, why);
    conf->state = arguments[0];
    if (conf->state.len > 1 && conf->state.data[conf->state.len - 1] == '/') {
        conf->state.len--;
    }
    if (ngx_conf_full_name(cf->cycle, &conf->state, 0) != NGX_OK) {
        return NGX_CONF_ERROR;
    }
    hm_buf_append(&path, conf->state.data, conf->state.len);
    if (ngx_process != NGX_PROCESS_SIGNALLER &&
        hm_disk_make_directory(hm_buf_text(&path), &why) != HM_OK) {
        ngx_conf_log_error(NGX_LOG_EMERG, cf, 0, "%*s", why.size, why.data);
        return NGX_CONF_ERROR;
    }
    return NGX_CONF_OK;
}

static char *set_name(ngx_conf_t *cf, struct ngx_hivemind_conf *conf, ngx_str_t *arguments)
{
    if (!hm_name_set(&conf->name, (char *)arguments[0].data, arguments[0].len) ||
        !hm_name_is_label(&conf->name)) {
        return refuse_argument(
            cf,
            "\"name\" expects up to 63 letters, digits and hyphens, with no hyphen at either end",
            &arguments[0]);
    }
    return NGX_CONF_OK;
}

static char *set_sites(ngx_conf_t *cf, struct ngx_hivemind_conf *conf, ngx_str_t *arguments)
{
    ngx_command_t flag = {.name = ngx_string("sites")};
    return ngx_conf_set_flag_slot(cf, &flag, &conf->sites);
}

static const struct directive directives[] = {
    {"key_file", 1, true, set_key_file},
    {"token_file", 1, true, set_token_file},
    {"join", HM_NODE_JOIN_MAX, false, set_join},
    {"listen", 1, true, set_listen},
    {"advertise", 1, true, set_advertise},
    {"public_address", 1, true, set_public_address},
    {"state", 1, true, set_state},
    {"name", 1, true, set_name},
    {"socket", 1, true, set_socket},
    {"sites", 1, true, set_sites},
};

static char *read_line(ngx_conf_t *cf, ngx_command_t *command, void *data)
{
    struct ngx_hivemind_conf *conf = data;
    ngx_str_t *words = cf->args->elts;
    const char *name = (const char *)words[0].data, *nearest = NULL;
    ngx_uint_t arguments = cf->args->nelts - 1;
    if (ngx_strcmp(name, "include") == 0 && arguments == 1) {
        return ngx_conf_include(cf, command, data);
    }
    for (size_t i = 0; i < HM_COUNT(directives); i++) {
        const struct directive *row = &directives[i];
        nearest = hm_text_best_match(name, nearest, row->name);
        if (ngx_strcmp(name, row->name) != 0) {
            continue;
        }
        if (arguments == 0 || arguments > row->arguments_max) {
            ngx_conf_log_error(NGX_LOG_EMERG, cf, 0,
                               "invalid number of arguments in \"%s\" directive", name);
            return NGX_CONF_ERROR;
        }
        char *result = row->is_once && conf->directives_seen >> i & 1
                           ? "is duplicate"
                           : row->set(cf, conf, words + 1);
        conf->directives_seen |= 1u << i;
        if (result != NGX_CONF_OK && result != NGX_CONF_ERROR) {
            ngx_conf_log_error(NGX_LOG_EMERG, cf, 0, "\"%s\" directive %s", name, result);
            result = NGX_CONF_ERROR;
        }
        return result;
    }
    HM_LOCAL(hm_buf, redacted);
    hm_hide_secrets(&redacted, name);
    ngx_conf_log_error(
        NGX_LOG_EMERG, cf, 0,
        nearest ? "unknown directive \"%*s\" in \"hivemind\", did you mean \"%s\"?"
                : "unknown directive \"%*s\" in \"hivemind\", expected key_file, token_file, "
                  "join, listen, advertise, public_address, state, name, sites or socket",
        redacted.size, redacted.data, nearest);
    return NGX_CONF_ERROR;
}

/* Adds a UDP or TCP socket to nginx's listening sockets, so that it outlives reloads and
 * upgrades. */
static ngx_int_t add_listening(ngx_conf_t *cf, const struct hm_addr *addr, int type)
{
    struct sockaddr_storage name;
    socklen_t size = hm_socket_address(addr, 0, &name);
    return ngx_hivemind_listening(cf, (struct sockaddr *)&name, size, type) ? NGX_OK : NGX_ERROR;
}

static char *set_defaults(ngx_conf_t *cf, struct ngx_hivemind_conf *conf)
{
    if (conf->name.size == 0) {
        HM_LOCAL(hm_buf, name);
        ngx_str_t *host = &cf->cycle->hostname;
        u_char *dot = ngx_strlchr(host->data, host->data + host->len, '.');
        hm_buf_append(&name, host->data, dot ? (size_t)(dot - host->data) : host->len);
        hm_buf_append_text(&name, "-nginx");
        bool set =
            hm_name_set(&conf->name, (char *)name.data, name.size) && hm_name_is_label(&conf->name);
        if (!set) {
            ngx_conf_log_error(
                NGX_LOG_EMERG, cf, 0,
                "cannot derive a node name from the host name \"%V\": set the \"name\" directive",
                host);
            return NGX_CONF_ERROR;
        }
    }
    if (hm_addr_is_none(&conf->listen)) {
        conf->listen = every_address(HM_NGINX_PORT);
    }
    ngx_str_t dir = ngx_string(STATE_DEFAULT);
    return conf->state.data ? NGX_CONF_OK : set_state(cf, conf, &dir);
}

/* Sets `out` to the path of a file in the state directory. */
static ngx_int_t set_path(ngx_conf_t *cf, const struct ngx_hivemind_conf *conf, const char *name,
                          ngx_str_t *out)
{
    const ngx_str_t *dir = &conf->state;
    out->len = dir->len + 1 + ngx_strlen(name);
    out->data = ngx_pnalloc(cf->pool, out->len + 1);
    if (out->data == NULL) {
        return NGX_ERROR;
    }
    ngx_sprintf(out->data, "%V/%s%Z", dir, name);
    return NGX_OK;
}

char *ngx_hivemind_block(ngx_conf_t *cf, ngx_command_t *command, void *data)
{
    struct ngx_hivemind_conf *conf = data;
    if (conf->configured) {
        return "is duplicate";
    }
    conf->configured = 1;
    ngx_conf_t saved = *cf;
    cf->handler = read_line;
    cf->handler_conf = (void *)conf;
    char *result = ngx_conf_parse(cf, NULL);
    *cf = saved;
    if (result != NGX_CONF_OK) {
        return result;
    }
    if (conf->key_file.data == NULL) {
        ngx_conf_log_error(
            NGX_LOG_EMERG, cf, 0,
            "\"hivemind\" needs a \"key_file\", such as \"key_file /etc/hivemind/cluster.key;\"");
        return NGX_CONF_ERROR;
    }
    if (set_defaults(cf, conf) != NGX_CONF_OK ||
        set_path(cf, conf, "table", &conf->table_path) != NGX_OK ||
        set_path(cf, conf, "certificates", &conf->certificates_path) != NGX_OK ||
        set_path(cf, conf, "node", &conf->data_path) != NGX_OK) {
        return NGX_CONF_ERROR;
    }
    if (read_key(cf, conf) != NGX_OK || read_token(cf, conf) != NGX_OK) {
        return NGX_CONF_ERROR;
    }
    if (add_listening(cf, &conf->listen, SOCK_STREAM) != NGX_OK ||
        add_listening(cf, &conf->listen, SOCK_DGRAM) != NGX_OK ||
        ngx_hivemind_add_control(cf, conf) != NGX_OK) {
        return NGX_CONF_ERROR;
    }
    return NGX_CONF_OK;
}
