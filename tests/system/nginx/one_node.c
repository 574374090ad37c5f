/* one_node KEYFILE ROOTFILE PORT: a single-process cluster on loopback, for tests of programs that
 * join it. It has the roles control, host and store, and an in-memory journal. The host is in
 * Stockholm, and its replica of the dataset "blog" lags by 1.5 s. Prints "ready", then reads the
 * host's services from standard input. Each line replaces all services, with three words per
 * service: `SERVICE PORT VHOST`, where "-" means no virtual host. */
#include "core/base/memory.h"
#include "core/conf/tree.h"
#include "core/io/daemon/daemon.h"
#include "core/io/disk/key_file.h"
#include "core/node/catalog/catalog.h"
#include "core/node/runtime/module_internal.h"
#include "tests/publish_config.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define SERVICES_MAX 128

static void publish(struct hm_module_ctx *ctx, char *line);

/* A long line may arrive in several reads. */
static void on_stdin(void *user, int events)
{
    static char line[65536];
    static size_t used;
    ssize_t size = read(STDIN_FILENO, line + used, sizeof line - 1 - used);
    (void)events;
    if (size <= 0) {
        exit(0);
    }
    used += (size_t)size;
    if (line[used - 1] == '\n') {
        line[used] = 0;
        used = 0;
        publish(user, line);
    }
}

static enum hm_status on_start(struct hm_module_ctx *ctx, struct hm_buf *error)
{
    const struct hm_module_io *io = hm_module_io(ctx);
    (void)error;
    return io->watch(io->context, STDIN_FILENO, HM_WATCH_READ, on_stdin, ctx) ? HM_OK : HM_IO;
}

static void on_role_request(struct hm_module_ctx *ctx, const struct hm_role_request *question)
{
    struct hm_reply reply = {
        .body = hm_bytes_of_text("[{\"dataset\": \"blog\", \"replicas\": [{\"node\": \"one\", "
                                 "\"delay_ms\": 1500}, {\"node\": \"gone\"}]}]")};
    hm_module_reply(ctx, question->token, &reply);
}

static const struct hm_request_type requests[] = {
    {4, "status", HM_SENT_BY_MEMBER, HM_ACCESS_ANY},
    {0},
};

static const char *const store_roles[] = {"store", NULL};
static const char *const control_roles[] = {"control", NULL};
static const char *const host_roles[] = {"host", NULL};
static const char *const consumers[] = {"nginx", NULL};

static const struct hm_module control = {.abi = HM_MODULE_ABI,
                                         .kind = HM_MODULE_ROLE,
                                         .name = "control",
                                         .roles = control_roles,
                                         .feeds = HM_FEEDS_STATE};
static const struct hm_module store = {.abi = HM_MODULE_ABI,
                                       .kind = HM_MODULE_ROLE,
                                       .name = "store",
                                       .roles = store_roles,
                                       .requests = requests,
                                       .role_request = on_role_request};
static const struct hm_module host = {.abi = HM_MODULE_ABI,
                                      .kind = HM_MODULE_ROLE,
                                      .name = "host",
                                      .roles = host_roles,
                                      .tracked_roles = consumers,
                                      .start = on_start};

static void on_log(void *context, enum hm_log_level level, struct hm_bytes line)
{
    (void)context;
    (void)level;
    fprintf(stderr, "one_node: %.*s\n", (int)line.size, (const char *)line.data);
}

static void on_ready(void *context)
{
    (void)context;
    printf("ready\n");
    fflush(stdout);
}

static void on_stopped(void *context, enum hm_status status)
{
    (void)context;
    exit(hm_status_exit_code(status));
}

static void publish(struct hm_module_ctx *ctx, char *line)
{
    struct hm_service services[SERVICES_MAX] = {0};
    struct hm_domain vhosts[SERVICES_MAX];
    struct hm_label location = {hm_name_of("location=59.33,18.06")};
    struct hm_host_config config = {.services = services, .tags = &location, .tags_count = 1};
    char *word = strtok_r(line, " \n", &line);
    while (word && config.services_count < SERVICES_MAX) {
        uint32_t i = config.services_count++;
        services[i].name = hm_name_of(word);
        services[i].port = (uint16_t)strtol(strtok_r(NULL, " \n", &line), NULL, 10);
        services[i].weight = 1;
        char *vhost = strtok_r(NULL, " \n", &line);
        if (strcmp(vhost, "-") != 0) {
            vhosts[i].name = hm_bytes_of_text(vhost);
            services[i].vhosts = &vhosts[i];
            services[i].vhosts_count = 1;
        }
        word = strtok_r(NULL, " \n", &line);
    }
    hm_module_publish_config(ctx, &config);
}

int main(int argc, char **argv)
{
    static const struct hm_module *const modules[] = {&control, &host, &store};
    struct hm_addr addr = {.family = 4, .ip = {127, 0, 0, 1}};
    struct hm_key key;
    struct hm_root_key root;
    struct hm_buf error = {0};
    struct hm_daemon *daemon;
    uv_loop_t loop;
    if (argc != 4) {
        return 2;
    }
    addr.port = (uint16_t)strtol(argv[3], NULL, 10);
    struct hm_node_config node = {
        .name = hm_name_of("one"),
        .addr = addr,
        .roles = {hm_name_of("control"), hm_name_of("host"), hm_name_of("store")},
        .role_count = 3,
        .bootstrap = true,
        .root_key = &root,
        .serve_joins = true,
        .voters_target = 1,
        .modules = modules,
        .module_count = 3};
    struct hm_daemon_config config = {
        .node = &node, .key = &key, .events = {NULL, on_log, on_ready, on_stopped, NULL}};
    uv_loop_init(&loop);
    if (hm_key_file_read(argv[1], &key, &error) != HM_OK ||
        hm_key_file_read_root(argv[2], &root, &error) != HM_OK ||
        hm_sockets_open(&addr, &config.sockets, &error) != HM_OK ||
        hm_daemon_open(&loop, &config, &daemon, &error) != HM_OK) {
        fprintf(stderr, "one_node: %.*s\n", (int)error.size, (const char *)error.data);
        return 1;
    }
    return uv_run(&loop, UV_RUN_DEFAULT);
}
