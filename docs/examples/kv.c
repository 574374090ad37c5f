/* A replicated key-value store on libhivemind. It uses nothing but what is installed:
 *
 *     cc -o kv kv.c $(pkg-config --cflags --libs hivemind)
 *     hivemind keygen -o key
 *     ./kv a key a.d a=127.0.0.1:7001 b=127.0.0.1:7002 c=127.0.0.1:7003    # and b, and c
 *
 * Each line of standard input is "KEY VALUE", which sets a key, or "KEY", which prints its value.
 */
#include <hivemind/log.h>

#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

struct pair {
    char key[64];
    char value[192];
};

/* The replicated state. Every process applies the same entries in the same order. */
struct store {
    struct pair pairs[1000];
};

static struct pair *find(struct store *store, const char *key)
{
    struct pair *pair = store->pairs;
    while (pair < store->pairs + 1000 && *pair->key && strcmp(pair->key, key) != 0) {
        pair++;
    }
    return pair < store->pairs + 1000 ? pair : NULL;
}

static void apply(void *context, const struct hivemind_entry *entry, struct hivemind_result *result)
{
    const struct pair *set = entry->data;
    struct pair *pair = entry->size == sizeof *set ? find(context, set->key) : NULL;
    if (pair) {
        *pair = *set;
    } else {
        result->status = HM_FULL;
    }
}

static void snapshot(void *context, struct hivemind_writer *writer)
{
    hivemind_write(writer, context, sizeof(struct store));
}

static enum hm_status install(void *context, const void *data, size_t size)
{
    if (size != sizeof(struct store)) {
        return HM_BAD_BYTES;
    }
    memcpy(context, data, size);
    return HM_OK;
}

static void on_set(void *context, const struct hivemind_outcome *outcome)
{
    (void)context;
    printf("%s\n", outcome->status == HM_OK ? "ok" : outcome->reason);
}

static void set(struct hivemind_participant *log, const char *key, const char *value)
{
    struct pair pair = {0};
    snprintf(pair.key, sizeof pair.key, "%s", key);
    snprintf(pair.value, sizeof pair.value, "%s", value);
    if (hivemind_submit(log, &pair, sizeof pair, on_set, NULL) != HM_OK) {
        puts("too many pending requests");
    }
}

int main(int argc, char **argv)
{
    static struct store store;
    struct hivemind_peer peers[16];
    struct hivemind_server *server;
    struct hivemind_participant *log;
    char error[512], line[256], key[64], value[192];
    const char *own = NULL;
    size_t count = 0;
    for (int i = 4; i < argc && count < 16; i++) {
        char *address = strchr(argv[i], '=');
        if (address) {
            *address++ = 0;
            own = strcmp(argv[i], argv[1]) == 0 ? address : own;
            peers[count++] = (struct hivemind_peer){hivemind_id_of(argv[i]), address};
        }
    }
    if (!own) {
        fputs("usage: kv NAME KEY DIRECTORY NAME=IP:PORT ..\n", stderr);
        return 2;
    }
    struct hivemind_server_config config = {
        .id = hivemind_id_of(argv[1]), .address = own, .directory = argv[3], .key_file = argv[2]};
    struct hivemind_log_config about = {
        .name = "kv", .machine = {apply, snapshot, install, NULL}, .context = &store};
    if (hivemind_server_new(&config, &server, error, sizeof error) != HM_OK) {
        fprintf(stderr, "kv: %s\n", error);
        return 1;
    }
    if (hivemind_open(server, &about, peers, count, &log) != HM_OK ||
        hivemind_start(server) != HM_OK) {
        fprintf(stderr, "kv: %s\n", hivemind_error(server));
        return 1;
    }
    setvbuf(stdin, NULL, _IONBF, 0); /* poll cannot see input in the stdio buffer */
    setvbuf(stdout, NULL, _IOLBF, 0);
    for (;;) {
        struct pollfd fds[2] = {{hivemind_fd(server), POLLIN, 0}, {0, POLLIN, 0}};
        poll(fds, 2, -1);
        if (fds[1].revents && !fgets(line, sizeof line, stdin)) {
            break;
        }
        int words = fds[1].revents ? sscanf(line, "%63s %191[^\n]", key, value) : 0;
        if (words == 2) {
            set(log, key, value);
        } else if (words == 1) { /* a local read; use hivemind_barrier for a linearizable read */
            struct pair *pair = find(&store, key);
            printf("%s\n", pair ? pair->value : "");
        }
        hivemind_step(server);
    }
    hivemind_server_free(server);
    return 0;
}
