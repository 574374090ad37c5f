/* Generates load for Redis: each client sets a key, and waits until a replica has it in memory or
 * on disk. WAIT applies to the writes of one connection, so each client needs a separate
 * connection. */
#include "tests/bench/load.h"

#include <stdio.h>
#include <string.h>

static bool choose(struct load *load)
{
    return (strcmp(load->verb, "set") == 0 || strcmp(load->verb, "sync") == 0) &&
           load->connections == load->clients;
}

static void request(struct load_link *link, uint32_t client)
{
    const struct load *load = link->load;
    char key[200];
    int size = snprintf(key, sizeof key, "%.64s-%u-%llu", load->run, client,
                        (unsigned long long)load->turns[client]);
    hm_buf_printf(&link->out, "*3\r\n$3\r\nSET\r\n$%d\r\n%s\r\n$%u\r\n", size, key,
                  load->value_bytes);
    hm_buf_append(&link->out, load->value, load->value_bytes);
    hm_buf_append_text(&link->out,
                       load->verb[1] == 'y'
                           ? "\r\n*4\r\n$7\r\nWAITAOF\r\n$1\r\n1\r\n$1\r\n1\r\n$4\r\n1000\r\n"
                           : "\r\n*3\r\n$4\r\nWAIT\r\n$1\r\n1\r\n$4\r\n1000\r\n");
}

/* The response to both verbs is "+OK" and then the number of replicas. It arrives in one or two
 * reads. */
static bool received(struct load_link *link, struct hm_bytes bytes)
{
    uint32_t client = (uint32_t)(link - link->load->links);
    const char *count = memrchr(bytes.data, ':', bytes.size);
    if (bytes.data[0] == '-') {
        return false;
    }
    if (count) {
        load_done(link->load, client, count[1] == '0' ? "write not replicated" : NULL);
    }
    return true;
}

static void no_session(struct load_link *link)
{
    (void)link;
}

int main(int argc, char **argv)
{
    static const struct load_protocol protocol = {
        .usage = "  set   write a key, with one connection per client\n"
                 "  sync  like set, but wait for a replica's disk (Redis 7.2 or later)\n",
        .choose = choose,
        .open = no_session,
        .request = request,
        .received = received,
        .close = no_session,
    };
    return load_main(&protocol, argc, argv);
}
