#include "ngx_hivemind/config_reader/hiding_servers.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>

#define DEFAULT_PORT 80

static bool is_directive(const struct hm_nginx_directive *directive, const char *name)
{
    return strcmp(directive->words[0], name) == 0 && directive->word_count > 1;
}

static bool is_generated(const struct hm_nginx_directive *server, const char *pattern)
{
    EACH_DIRECTIVE(server->children, names) {
        if (is_directive(names, "server_name") &&
            HM_FIND(names->words, names->word_count, word, strstr(*word, pattern))) {
            return true;
        }
    }
    return false;
}

/* ---- ports ---- */

static long read_port(const struct hm_nginx_directive *listen)
{
    const char *colon = strrchr(listen->words[1], ':');
    char *end;
    long port = strtol(colon ? colon + 1 : listen->words[1], &end, 10);
    return *end ? DEFAULT_PORT : port;
}

static bool listens_on(const struct hm_nginx_directive *server, long port)
{
    EACH_DIRECTIVE(server->children, listen) {
        if (is_directive(listen, "listen") && read_port(listen) == port) {
            return true;
        }
    }
    return port == DEFAULT_PORT && !hm_nginx_find_directive(server->children, "listen");
}

static bool shares_port(const struct hm_nginx_directive *generated,
                        const struct hm_nginx_directive *server)
{
    EACH_DIRECTIVE(generated->children, listen) {
        if (is_directive(listen, "listen") && listens_on(server, read_port(listen))) {
            return true;
        }
    }
    return false;
}

/* ---- backends ---- */

/* The value of a variable is unknown, so such a target counts as the cluster. */
static bool may_name_cluster(const struct hm_nginx_directive *http, const char *url)
{
    const char *name = strstr(url, "://") ? strstr(url, "://") + strlen("://") : url;
    const struct hm_bytes host = {(const uint8_t *)name, strcspn(name, "/$")};
    EACH_DIRECTIVE(http, upstream) {
        if (is_directive(upstream, "upstream") && hm_text_is(host, upstream->words[1])) {
            return hm_nginx_find_directive(upstream->children, "hivemind") != NULL;
        }
    }
    return *name == '$';
}

static bool may_reach_cluster(const struct hm_nginx_directive *http,
                              const struct hm_nginx_directive *block)
{
    EACH_DIRECTIVE(block->children, child) {
        bool is_pass = child->word_count == 2 && strstr(child->words[0], "_pass");
        if ((is_pass && may_name_cluster(http, child->words[1])) ||
            may_reach_cluster(http, child)) {
            return true;
        }
    }
    return false;
}

/* Such a server usually sends the clients of port 80 to the site's HTTPS port. */
static bool only_redirects(const struct hm_nginx_directive *block)
{
    const struct hm_nginx_directive *reply = hm_nginx_find_directive(block->children, "return");
    if (reply) {
        return reply->word_count == 3 && reply->words[1][0] == '3';
    }
    EACH_DIRECTIVE(block->children, child) {
        bool is_root = is_directive(child, "location") && strcmp(child->words[1], "/") == 0;
        if ((is_root || is_directive(child, "if")) && only_redirects(child)) {
            return true;
        }
    }
    return false;
}

/* ---- names ---- */

static void add_line(const char *prefix, const char *name, const struct hm_nginx_directive *server,
                     struct hm_buf *out)
{
    hm_buf_append_text(out, prefix);
    for (; *name; name++) {
        hm_put_u8(out, (uint8_t)tolower((unsigned char)*name));
    }
    hm_buf_printf(out, " %s:%u\n", server->file, server->line);
}

static void add_names(const struct hm_nginx_directive *server, struct hm_buf *out)
{
    EACH_DIRECTIVE(server->children, names) {
        for (size_t i = 1; is_directive(names, "server_name") && i < names->word_count; i++) {
            const char *name = names->words[i];
            if (*name == '.') {
                add_line("", name + 1, server, out);
                add_line("*", name, server, out);
            } else if (*name && *name != '~') {
                add_line("", name, server, out);
            }
        }
    }
}

void hm_hiding_servers_list(const struct hm_nginx_config *config, const char *generated_pattern,
                            struct hm_buf *out)
{
    const struct hm_nginx_directive *http = hm_nginx_find_block(config, "http");
    const struct hm_nginx_directive *generated = http;
    while (generated && !is_generated(generated, generated_pattern)) {
        generated = generated->next;
    }
    EACH_DIRECTIVE(generated ? http : NULL, server) {
        if (strcmp(server->words[0], "server") == 0 && shares_port(generated, server) &&
            !may_reach_cluster(http, server) && !only_redirects(server)) {
            add_names(server, out);
        }
    }
}
