/* Fuzzes `hivemind` commands against a hostile node that sends arbitrary responses over the control
 * socket. The command must terminate with a documented exit code. The first byte selects the
 * command. Responses follow: a message kind (u8) and a seed for its content (u8), or 0, a length
 * (u8) and raw bytes. The node closes the connection after the last response. */
#include "core/base/assert.h"
#include "core/base/memory.h"
#include "core/plugin_host/command_line/cli.h"
#include "modules/commands/authorization/commands.h"
#include "modules/commands/events/commands.h"
#include "modules/commands/logs/commands.h"
#include "modules/commands/node/commands.h"
#include "modules/commands/services/commands.h"
#include "modules/roles/control/commands.h"

#include <hivemind/command.h>

#include <dlfcn.h>
#include <pthread.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#define WORDS_MAX 5

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

extern const struct hm_commands hm_names_commands __attribute__((weak));

static const struct {
    const struct hm_command *command; /* NULL: the command of the optional module `names` */
    const char *words[WORDS_MAX];     /* the arguments, starting with the command name */
} calls[] = {
    {&hm_command_status, {"status"}},
    {&hm_command_members, {"members", "--all"}},
    {&hm_command_services, {"services"}},
    {&hm_command_services, {"services", "web"}},
    {&hm_command_events, {"events"}},
    {&hm_command_emit, {"emit", "deploy"}},
    {&hm_command_announce, {"announce", "web", "80"}},
    {&hm_command_withdraw, {"withdraw", "web"}},
    {&hm_command_drain, {"drain", "web"}},
    {&hm_command_metrics, {"metrics"}},
    {NULL, {"names", "list"}},
    {NULL, {"names", "check", "ann"}},
    {NULL, {"names", "register", "ann"}},
    {&hm_command_log, {"log", "list"}},
    {&hm_command_log, {"log", "read", "audit"}},
    {&hm_command_log, {"log", "show", "audit"}},
    {&hm_command_log, {"log", "session", "audit"}},
    {&hm_command_control, {"control", "status"}},
    {&hm_command_token, {"token", "list"}},
    {&hm_command_token, {"token", "create"}},
};

/* Some commands load and unload the installed modules. libFuzzer keeps pointers to the coverage
 * counters of every loaded object, so nothing may be unloaded here. */
int dlclose(void *)
{
    return 0;
}

/* ---- the node ---- */

struct node {
    int listener;
    struct hm_reader script;
};

static void put_answer(struct hm_reader *script, struct hm_buf *out)
{
    enum hm_message_kind kind = (enum hm_message_kind)hm_get_u8(script);
    uint8_t seed = hm_get_u8(script);
    struct hm_buf body = {0};
    if (kind == HM_MSG_NONE) {
        size_t size = hm_min(seed, hm_reader_left(script));
        struct hm_bytes raw = hm_get_bytes(script, size);
        hm_buf_append(&body, raw.data, raw.size);
    } else {
        struct hm_random random;
        struct hm_arena arena = {0};
        struct hm_message message;
        hm_random_init(&random, seed);
        for (enum hm_message_kind at = HM_MSG_NONE;
             (at = hm_message_kind_after(at)) != HM_MSG_NONE;) {
            if (at == kind) {
                hm_message_generate(&random, kind, &arena, &message);
                hm_message_encode(&body, &message);
            }
        }
        hm_arena_fini(&arena);
    }
    hm_put_u32(out, (uint32_t)body.size);
    hm_buf_append(out, body.data, body.size);
    hm_buf_fini(&body);
}

/* Responds to each request until the command exits. */
static void *play(void *context)
{
    struct node *node = context;
    int client;
    while ((client = accept(node->listener, NULL, NULL)) >= 0) {
        char question[65536];
        while (hm_reader_left(&node->script) > 1 &&
               recv(client, question, sizeof question, 0) > 0) {
            struct hm_buf frame = {0};
            put_answer(&node->script, &frame);
            (void)!send(client, frame.data, frame.size, MSG_NOSIGNAL);
            hm_buf_fini(&frame);
        }
        close(client);
    }
    return NULL;
}

/* ---- the command ---- */

static const char *socket_path(void)
{
    static char path[64];
    snprintf(path, sizeof path, "/tmp/hivemind-fuzz-%d.sock", getpid());
    return path;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct sockaddr_un name = {.sun_family = AF_UNIX};
    struct node node = {.listener = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0)};
    pthread_t thread;
    char words[WORDS_MAX + 4][64] = {{0}};
    char *argv[WORDS_MAX + 5] = {0};
    int argc = 0;
    if (size < 1) {
        close(node.listener);
        return 0;
    }
    if (fileno(stdout) == STDOUT_FILENO) { /* libFuzzer continues to use descriptor 2 */
        HM_ASSERT((stdout = fopen("/dev/null", "we")) && (stderr = fopen("/dev/null", "we")));
    }
    size_t chosen = data[0] % (sizeof calls / sizeof *calls);
    if (!calls[chosen].command && !&hm_names_commands) {
        chosen = 0;
    }
    const struct hm_command *command =
        calls[chosen].command ? calls[chosen].command : hm_names_commands.internal[0];
    for (; argc < WORDS_MAX && calls[chosen].words[argc]; argc++) {
        snprintf(words[argc], sizeof *words, "%s", calls[chosen].words[argc]);
    }
    snprintf(words[argc++], sizeof *words, "--socket");
    snprintf(words[argc++], sizeof *words, "%s", socket_path());
    if (data[0] & 0x80) {
        snprintf(words[argc++], sizeof *words, "--format");
        snprintf(words[argc++], sizeof *words, "json");
    }
    for (int i = 0; i < argc; i++) {
        argv[i] = words[i];
    }
    node.script = hm_reader_of((struct hm_bytes){data + 1, size - 1});
    memcpy(name.sun_path, socket_path(), strlen(socket_path()));
    unlink(name.sun_path);
    HM_ASSERT(bind(node.listener, (struct sockaddr *)&name, sizeof name) == 0 &&
              listen(node.listener, 8) == 0);
    HM_ASSERT(pthread_create(&thread, NULL, play, &node) == 0);
    int code = hm_command_main(command, argc, argv);
    HM_ASSERT(code >= 0 && code <= 5);
    shutdown(node.listener, SHUT_RDWR);
    pthread_join(thread, NULL);
    close(node.listener);
    unlink(name.sun_path);
    return 0;
}
