#include "modules/commands/setup/dev_nginx.h"

#include "core/plugin_host/command_line/cli.h"
#include "modules/lib/installed_software/nginx_install.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

/* ---- finding nginx and the module ---- */

bool hm_dev_nginx_find(struct hm_dev_nginx *nginx)
{
    struct hm_nginx_install installed;
    nginx->program[0] = '\0';
    if (!hm_nginx_find(&installed)) {
        return false;
    }
    if (!hm_program_file("../lib/nginx/modules", "../../nginx", "ngx_hivemind.so", nginx->module)) {
        snprintf(nginx->module, sizeof nginx->module, "%s", installed.module);
    }
    if (nginx->module[0]) {
        memcpy(nginx->program, installed.binary, sizeof nginx->program);
    }
    nginx->has_log_option = strverscmp(installed.version, "1.19.5") >= 0;
    return nginx->program[0];
}

/* ---- configuration ---- */

static void print_config(const struct hm_dev_nginx *nginx, struct hm_buf *out)
{
    static const char *const temporary[] = {"client_body", "proxy", "fastcgi", "uwsgi", "scgi"};
    const char *dir = nginx->directory;
    hm_buf_printf(out,
                  "load_module %s;\n%sworker_processes 1;\ndaemon off;\npid %s/nginx.pid;\n"
                  "error_log %s/nginx.log notice;\nevents { worker_connections 64; }\n"
                  "hivemind {\n    name %s-nginx;\n    key_file %s/cluster.key;\n"
                  "    token_file %s/nginx.token;\n    join 127.0.0.1:%u;\n"
                  "    listen 127.0.0.1:%u;\n    state %s/nginx;\n    socket %s/nginx.sock;\n}\n"
                  "http {\n    access_log off;\n",
                  nginx->module, geteuid() == 0 ? "user root;\n" : "", dir, dir, nginx->name->text,
                  dir, dir, nginx->join_port, nginx->port, dir, dir);
    for (size_t i = 0; i < HM_COUNT(temporary); i++) {
        hm_buf_printf(out, "    %s_temp_path %s/nginx-%s;\n", temporary[i], dir, temporary[i]);
    }
    hm_buf_printf(out,
                  "    map $hivemind_upgrade $connection_upgrade { default upgrade; '' ''; }\n"
                  "    upstream sites { hivemind vhost=$host wait=10s; keepalive 16; }\n"
                  "    server {\n        listen 127.0.0.1:%u default_server;\n"
                  "        proxy_http_version 1.1;\n        proxy_set_header Host $host;\n"
                  "        proxy_set_header Upgrade $hivemind_upgrade;\n"
                  "        proxy_set_header Connection $connection_upgrade;\n"
                  "        location = /hivemind { hivemind_status; }\n"
                  "        location / {\n            if ($hivemind_vhost = \"\") { return 404; }\n"
                  "            proxy_pass http://sites;\n        }\n    }\n}\n",
                  nginx->http_port);
}

static bool write_config(const struct hm_dev_nginx *nginx, const char *path)
{
    HM_LOCAL(hm_buf, text);
    print_config(nginx, &text);
    HM_AUTO_CLOSE int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    return fd >= 0 && write(fd, text.data, text.size) == (ssize_t)text.size;
}

/* ---- start and stop ---- */

pid_t hm_dev_start(char *const arguments[])
{
    pid_t parent = getpid();
    pid_t pid = fork();
    if (pid == 0) {
        sigset_t none;
        sigemptyset(&none);
        sigprocmask(SIG_SETMASK, &none, NULL);
        prctl(PR_SET_PDEATHSIG, SIGTERM);
        if (getppid() == parent) {
            execv(arguments[0], arguments);
        }
        _exit(127);
    }
    if (pid < 0) {
        hm_print_error("cannot start %s: %s", arguments[0], strerror(errno));
    }
    return pid > 0 ? pid : 0;
}

void hm_dev_stop(pid_t pid)
{
    if (pid > 0) {
        kill(pid, SIGTERM);
        while (waitpid(pid, NULL, 0) < 0 && errno == EINTR) {
        }
    }
}

bool hm_dev_nginx_start(struct hm_dev_nginx *nginx)
{
    char config[PATH_MAX];
    char log[PATH_MAX];
    snprintf(config, sizeof config, "%s/nginx.conf", nginx->directory);
    snprintf(log, sizeof log, "%s/nginx.log", nginx->directory);
    if (nginx->program[0] && write_config(nginx, config)) {
        nginx->pid = hm_dev_start((char *[]){nginx->program, "-c", config,
                                             nginx->has_log_option ? "-e" : NULL, log, NULL});
    }
    return nginx->pid > 0;
}
