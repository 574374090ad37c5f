#include "ngx_hivemind/process/control_socket.h"

#include "core/io/control_socket/control_socket.h"
#include "ngx_hivemind/process/listening_sockets.h"

#include <sys/un.h>

static ngx_int_t set_default_path(ngx_conf_t *cf, struct ngx_hivemind_conf *conf)
{
    HM_LOCAL(hm_buf, path);
    hm_control_path(conf->name.text, &path);
    conf->socket.len = path.size;
    ngx_str_t terminated = {path.size + 1, (u_char *)hm_buf_text(&path)};
    conf->socket.data = ngx_pstrdup(cf->pool, &terminated);
    return conf->socket.data ? NGX_OK : NGX_ERROR;
}

/* True if the cycle has this socket: nginx then passes its descriptor to the new cycle. */
static bool cycle_has_socket(ngx_cycle_t *cycle, struct sockaddr_un *name)
{
    ngx_listening_t *ls = cycle ? cycle->listening.elts : NULL;
    for (ngx_uint_t i = 0; ls && i < cycle->listening.nelts; i++) {
        if (!ls[i].ignore && ls[i].sockaddr->sa_family == AF_UNIX &&
            ngx_cmp_sockaddr((struct sockaddr *)name, sizeof *name, ls[i].sockaddr, ls[i].socklen,
                             0) == NGX_OK) {
            return true;
        }
    }
    return false;
}

/* Creates the socket. A failure is only a warning: traffic does not need the socket, and commands
 * can ask other nodes. */
static int make_socket(ngx_conf_t *cf, const char *path)
{
    HM_LOCAL(hm_buf, why);
    int fd = hm_control_listen(path, &why);
    if (fd < 0) {
        ngx_conf_log_error(NGX_LOG_WARN, cf, 0,
                           "%*s; hivemind commands cannot connect to this node until that is fixed",
                           why.size, why.data);
    } else {
        fcntl(fd, F_SETFD, 0); /* inherited by the next binary in an upgrade, as all listening
                                  sockets of nginx are */
    }
    return fd;
}

ngx_int_t ngx_hivemind_add_control(ngx_conf_t *cf, struct ngx_hivemind_conf *conf)
{
    struct sockaddr_un name;
    if (conf->socket.data == NULL && set_default_path(cf, conf) != NGX_OK) {
        return NGX_ERROR;
    }
    if (conf->socket.len >= sizeof name.sun_path) {
        ngx_conf_log_error(NGX_LOG_EMERG, cf, 0,
                           "the control socket path is longer than %uz bytes: \"%V\". Set a "
                           "shorter path with the \"socket\" directive",
                           sizeof name.sun_path - 1, &conf->socket);
        return NGX_ERROR;
    }
    if (ngx_test_config || ngx_process == NGX_PROCESS_SIGNALLER) {
        return NGX_OK;
    }
    ngx_memzero(&name, sizeof name);
    name.sun_family = AF_UNIX;
    ngx_memcpy(name.sun_path, conf->socket.data, conf->socket.len);
    if (!cycle_has_socket(cf->cycle->old_cycle, &name)) {
        conf->new_control_fd = make_socket(cf, name.sun_path);
        if (conf->new_control_fd < 0) {
            return NGX_OK;
        }
    }
    ngx_listening_t *ls =
        ngx_hivemind_listening(cf, (struct sockaddr *)&name, sizeof name, SOCK_STREAM);
    if (ls == NULL) {
        return NGX_ERROR;
    }
    conf->has_control = true;
    ls->fd = conf->new_control_fd; /* opened here, because nginx would make it world-accessible */
    return NGX_OK;
}

void ngx_hivemind_drop_control(struct ngx_hivemind_conf *conf)
{
    if (conf->new_control_fd >= 0) {
        /* If the first start fails late, nginx has closed the descriptor already, and exits. */
        close(conf->new_control_fd);
        unlink((char *)conf->socket.data);
        conf->new_control_fd = -1;
    }
}
