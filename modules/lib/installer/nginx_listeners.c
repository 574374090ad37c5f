#include "modules/lib/installer/nginx_listeners.h"

#include "core/base/ids.h"
#include "core/io/os/text_file.h"
#include "ngx_hivemind/config_reader/config_tree.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define HTTP_PORT  80
#define HTTPS_PORT 443

static const struct hm_addr loopback = {.family = 4, .ip = {127, 0, 0, 1}};

/* What the existing servers have on the HTTP port. */
struct survey {
    const struct hm_addr *own;
    bool has_ipv4;
    bool has_ipv6;
    bool is_dual_stack; /* an IPv6 listener also receives IPv4 */
    bool has_loopback;
    bool has_own;
    bool has_ipv4_default; /* a listener has the parameter default_server */
    bool has_ipv6_default;
    bool has_regex_name; /* on any port */
};

static bool has_parameter(const struct hm_nginx_directive *listen, const char *name)
{
    return listen && HM_FIND(listen->words, listen->word_count, word, strcmp(*word, name) == 0);
}

/* Parses the address of a `listen` directive. A host name other than localhost counts as 0.0.0.0,
 * and a Unix socket gets port 0. */
static struct hm_addr parse_listener(const char *text)
{
    struct hm_addr addr;
    if (hm_addr_parse(text, HTTP_PORT, &addr)) {
        return addr;
    }
    const char *colon = strrchr(text, ':');
    bool is_port = text[strspn(text, "0123456789")] == '\0';
    addr = strncmp(text, "localhost", 9) == 0 ? loopback : (struct hm_addr){.family = 4};
    if (colon) {
        addr.port = (uint16_t)atoi(colon + 1);
    } else if (is_port) {
        addr.port = (uint16_t)atoi(text);
    } else {
        addr.port = HTTP_PORT;
    }
    return addr;
}

/* `listen` is NULL for a server without that directive, which listens on port 80. */
static void add_listener(struct survey *survey, const struct hm_nginx_directive *listen)
{
    struct hm_addr addr = parse_listener(listen ? listen->words[listen->word_count > 1] : "80");
    if (addr.port != survey->own->port) {
        return;
    }
    bool is_default = has_parameter(listen, "default_server") || has_parameter(listen, "default");
    survey->has_loopback |= hm_addr_same_ip(&addr, &loopback);
    survey->has_own |= hm_addr_same_ip(&addr, survey->own) && !hm_addr_same_ip(&addr, &loopback);
    survey->is_dual_stack |= has_parameter(listen, "ipv6only=off");
    bool is_wildcard = hm_addr_same_ip(&addr, &(struct hm_addr){.family = addr.family});
    if (addr.family == 4) {
        survey->has_ipv4 = true;
        survey->has_ipv4_default |= is_default && is_wildcard;
    } else {
        survey->has_ipv6 = true;
        survey->has_ipv6_default |= is_default && is_wildcard;
    }
}

/* Ignores the directives of the snippet, which are generated like those of the shared server. */
static void add_server(struct survey *survey, const struct hm_nginx_directive *server,
                       const struct hm_nginx_files *files)
{
    if (!hm_nginx_find_directive(server->children, "listen")) {
        add_listener(survey, NULL);
    }
    EACH_DIRECTIVE(server->children, directive) {
        if (strcmp(directive->words[0], "listen") == 0 &&
            strcmp(directive->file, files->snippet) != 0) {
            add_listener(survey, directive);
        } else if (strcmp(directive->words[0], "server_name") == 0 &&
                   HM_FIND(directive->words, directive->word_count, word, **word == '~')) {
            survey->has_regex_name = true;
        }
    }
}

/* A `wanted` without an IP address matches each listener of its port. */
static bool accepts_address(const struct hm_addr *listener, const struct hm_addr *wanted)
{
    return listener->port == wanted->port &&
           (hm_addr_is_none(wanted) || hm_addr_is_wildcard(listener) ||
            hm_addr_same_ip(listener, wanted));
}

/* Searches a list and its blocks, so that `stream` servers count, too. */
static bool has_listener(const struct hm_nginx_directive *first, const struct hm_addr *wanted)
{
    EACH_DIRECTIVE(first, directive) {
        bool is_listen = directive->word_count > 1 && strcmp(directive->words[0], "listen") == 0;
        const struct hm_addr listener =
            is_listen ? parse_listener(directive->words[1]) : (struct hm_addr){};
        if (accepts_address(&listener, wanted) || has_listener(directive->children, wanted)) {
            return true;
        }
    }
    return false;
}

bool hm_setup_nginx_listens_on(const struct hm_nginx_install *nginx, const struct hm_addr *addr)
{
    HM_LOCAL(hm_nginx_config, config);
    hm_nginx_config_read(nginx->conf, &config);
    return has_listener(config.first, addr);
}

static bool lacks_explicit_default(const struct survey *survey)
{
    return (survey->has_ipv4 && !survey->has_ipv4_default) ||
           (survey->has_ipv6 && !survey->has_ipv6_default);
}

struct hm_setup_listeners hm_setup_choose_listeners(const struct hm_nginx_install *nginx,
                                                    const struct hm_addr *own, bool needs_ipv6)
{
    HM_LOCAL(hm_nginx_config, config);
    HM_LOCAL(hm_buf, generated);
    struct survey survey = {.own = own};
    hm_nginx_config_read(nginx->conf, &config);
    EACH_DIRECTIVE(hm_nginx_find_block(&config, "http"), server) {
        if (strcmp(server->words[0], "server") == 0 &&
            strcmp(server->file, nginx->files.sites) != 0) {
            add_server(&survey, server, &nginx->files);
        }
    }
    bool is_new = !hm_text_read(nginx->files.sites, &generated);
    const char *earlier = hm_buf_text(&generated);
    HM_LOCAL(hm_buf, ipv6_line);
    hm_buf_printf(&ipv6_line, "listen [::]:%u;", own->port);
    /* A client with both protocols prefers IPv6, and would no longer reach sites without it. */
    bool hides_sites =
        survey.has_ipv4 && !survey.has_ipv6 && !strstr(earlier, hm_buf_text(&ipv6_line));
    bool names_address = survey.has_loopback || survey.has_own;
    bool depends_on_order = lacks_explicit_default(&survey) || survey.has_regex_name;
    return (struct hm_setup_listeners){
        .ipv4 = survey.has_ipv4 || !survey.is_dual_stack,
        .ipv6 = access("/proc/net/if_inet6", F_OK) == 0 && (needs_ipv6 || !hides_sites),
        .loopback = survey.has_loopback,
        .own = survey.has_own,
        .keeps_default = names_address || (is_new && depends_on_order) ||
                         strstr(earlier, "hivemind_implicit_default"),
        .is_tls_port_used = has_listener(config.first, &(struct hm_addr){.port = HTTPS_PORT})};
}
