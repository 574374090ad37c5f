#include "ngx_hivemind/stream/hidden_clients.h"

#include "core/base/memory.h"
#include "core/base/socket_address.h"
#include "core/io/os/interface_addresses.h"
#include "ngx_hivemind/config_reader/config_tree.h"

#include <hivemind/sites.h>

#include <ngx_http.h>

#include <fnmatch.h>

/* Beyond these limits, the value of a variable counts as unknown. */
#define EXPANSION_DEPTH_MAX 16
#define EXPANSIONS_MAX      100000 /* maximum number of variable expansions for one server */

/* Stands for text that is known only at run time. A target with this text is a pattern for
 * fnmatch(3). */
#define UNKNOWN "*"

#define VARIABLE_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_"

/* A socket whose connections arrive at an HTTP server of this nginx. */
struct listener {
    const char *text;    /* the address as written in a `listen` directive */
    struct hm_addr addr; /* unset for a Unix socket */
    int type;            /* SOCK_STREAM or SOCK_DGRAM */
    bool is_dual_stack;
};

struct search {
    ngx_pool_t *pool;
    const struct hm_nginx_directive *stream; /* the first directive in the `stream` block */
    ngx_array_t listeners;                   /* array of struct listener */
    const struct hm_nginx_directive *server; /* the server that is being checked */
    size_t expansions;                       /* variable expansions so far for this server */
};

static bool is_named(const struct hm_nginx_directive *directive, const char *name)
{
    return strcmp(directive->words[0], name) == 0;
}

static bool has_argument(const struct hm_nginx_directive *directive, const char *argument)
{
    return HM_FIND(directive->words + 1, directive->word_count - 1, word,
                   strcmp(*word, argument) == 0);
}

/* Returns the first argument of the first directive `name` in a list, or NULL. */
static const char *find_argument(const struct hm_nginx_directive *first, const char *name)
{
    EACH_DIRECTIVE(first, directive) {
        if (is_named(directive, name) && directive->word_count > 1) {
            return directive->words[1];
        }
    }
    return NULL;
}

/* ---- listeners ---- */

static void add_listener(struct search *search, ngx_str_t text, int type, bool is_dual_stack)
{
    u_char *copy = ngx_pcalloc(search->pool, text.len + 1);
    if (copy == NULL) {
        return;
    }
    ngx_memcpy(copy, text.data, text.len);
    ngx_url_t url = {.url = {text.len, copy}, .listen = 1};
    if (ngx_parse_url(search->pool, &url) != NGX_OK) {
        return;
    }
    HM_EACH(url.addrs, url.naddrs, address) {
        struct listener *listener = ngx_array_push(&search->listeners);
        if (listener == NULL) {
            return;
        }
        *listener = (struct listener){.text = (const char *)copy,
                                      .addr = hm_socket_addr(address->sockaddr),
                                      .type = type,
                                      .is_dual_stack = is_dual_stack};
    }
}

static void add_http_listeners(struct search *search, const ngx_cycle_t *cycle)
{
    HM_EACH((ngx_listening_t *)cycle->listening.elts, cycle->listening.nelts, socket) {
        bool is_dual_stack = false;
#if (NGX_HAVE_INET6)
        is_dual_stack = !socket->ipv6only;
#endif
        if (socket->handler == ngx_http_init_connection) {
            add_listener(search, socket->addr_text, socket->type, is_dual_stack);
        }
    }
}

static int socket_type_of(const struct hm_nginx_directive *listen)
{
    return has_argument(listen, "udp") ? SOCK_DGRAM : SOCK_STREAM;
}

static void add_server_listeners(struct search *search)
{
    EACH_DIRECTIVE(search->server->children, listen) {
        if (is_named(listen, "listen") && listen->word_count > 1) {
            ngx_str_t text = {strlen(listen->words[1]), (u_char *)listen->words[1]};
            add_listener(search, text, socket_type_of(listen),
                         has_argument(listen, "ipv6only=off"));
        }
    }
}

/* A server connects to its target with the socket type of the client's connection. */
static bool uses_socket_type(const struct hm_nginx_directive *server, int type)
{
    EACH_DIRECTIVE(server->children, listen) {
        if (is_named(listen, "listen") && socket_type_of(listen) == type) {
            return true;
        }
    }
    return false;
}

/* ---- addresses ---- */

static bool accepts_address(const struct listener *listener, struct hm_addr target)
{
    /* Linux connects a wildcard address to loopback. */
    bool is_unspecified = hm_addr_is_wildcard(&target);
    if (!hm_addr_is_wildcard(&listener->addr)) {
        return is_unspecified ? hm_addr_is_loopback(&listener->addr)
                              : hm_addr_same_ip(&listener->addr, &target);
    }
    bool has_family = listener->addr.family == target.family ||
                      (listener->addr.family == 6 && listener->is_dual_stack);
    target.port = 0;
    return has_family &&
           (is_unspecified || hm_addr_is_loopback(&target) || hm_route_is_own(&target));
}

/* nginx resolves a host name in a variable at run time, so such a name can have any address. */
static bool accepts_host(const struct search *search, const struct listener *listener,
                         const char *host, bool is_variable)
{
    struct hm_addr literal;
    if (hm_addr_parse(host, 0, &literal)) {
        return accepts_address(listener, literal);
    }
    if (is_variable) {
        return true;
    }
    ngx_url_t url = {.host = {strlen(host), (u_char *)host}};
    return ngx_inet_resolve_host(search->pool, &url) == NGX_OK &&
           HM_FIND(url.addrs, url.naddrs, address,
                   accepts_address(listener, hm_socket_addr(address->sockaddr)));
}

/* `target` is HOST:PORT or unix:PATH. */
static bool accepts_target(const struct search *search, const struct listener *listener,
                           const char *target, bool is_variable)
{
    const char *colon = strrchr(target, ':');
    if (colon == NULL) {
        return *target && target[strspn(target, UNKNOWN)] == '\0';
    }
    if (hm_addr_is_none(&listener->addr) || strncmp(target, "unix:", strlen("unix:")) == 0) {
        return fnmatch(target, listener->text, 0) == 0;
    }
    HM_LOCAL(hm_buf, host);
    HM_LOCAL(hm_buf, port);
    hm_buf_printf(&host, "%.*s", (int)(colon - target), target);
    hm_buf_printf(&port, "%u", listener->addr.port);
    return fnmatch(colon + 1, hm_buf_text(&port), 0) == 0 &&
           accepts_host(search, listener, hm_buf_text(&host), is_variable);
}

/* The functions below return the listener that the current server can connect to, or NULL. */

static const struct listener *match_address(const struct search *search, const char *target,
                                            bool is_variable)
{
    return HM_FIND((const struct listener *)search->listeners.elts, search->listeners.nelts, one,
                   uses_socket_type(search->server, one->type) &&
                       accepts_target(search, one, target, is_variable));
}

static const struct listener *match_upstream(const struct search *search,
                                             const struct hm_nginx_directive *upstream)
{
    const struct listener *found = NULL;
    EACH_DIRECTIVE(upstream->children, entry) {
        if (found || entry->word_count < 2) {
            continue;
        }
        if (is_named(entry, "server") && !has_argument(entry, "down")) {
            found = match_address(search, entry->words[1], false);
        } else if (is_named(entry, "hivemind") &&
                   has_argument(entry, "service=" HM_SITES_SERVICE)) {
            /* The instances of this service are the HTTP ports of the cluster's nginx nodes. */
            found = match_address(search, UNKNOWN ":" UNKNOWN, true);
        }
    }
    return found;
}

static const struct listener *match_target(const struct search *search, const char *target,
                                           bool is_variable)
{
    const struct listener *found = match_address(search, target, is_variable);
    EACH_DIRECTIVE(search->stream, upstream) {
        if (!found && is_named(upstream, "upstream") && upstream->word_count == 2 &&
            fnmatch(target, upstream->words[1], FNM_CASEFOLD) == 0) {
            found = match_upstream(search, upstream);
        }
    }
    return found;
}

/* ---- variables ---- */

/* The first variable in a text. */
struct reference {
    struct hm_bytes before;
    struct hm_bytes name; /* the variable's name, without the dollar sign and braces */
    const char *after;
};

static const struct listener *match_expression(struct search *search, const char *text,
                                               unsigned depth);

static struct reference split_at_variable(const char *text, const char *dollar)
{
    bool has_braces = dollar[1] == '{';
    const char *name = dollar + 1 + has_braces;
    size_t size = strspn(name, VARIABLE_CHARACTERS);
    return (struct reference){.before = {(const uint8_t *)text, (size_t)(dollar - text)},
                              .name = {(const uint8_t *)name, size},
                              .after = name + size + (has_braces && name[size] == '}')};
}

static bool is_same_variable(const char *word, const struct reference *reference)
{
    return word[0] == '$' && strlen(word + 1) == reference->name.size &&
           strncasecmp(word + 1, (const char *)reference->name.data, reference->name.size) == 0;
}

static const struct listener *match_value(struct search *search, const struct reference *reference,
                                          const char *value, unsigned depth)
{
    HM_LOCAL(hm_buf, text);
    hm_buf_printf(&text, "%.*s%s%s", HM_TEXT(reference->before), value, reference->after);
    return match_expression(search, hm_buf_text(&text), depth + 1);
}

static bool is_value_table(const struct hm_nginx_directive *block)
{
    return is_named(block, "map") || is_named(block, "geo") || is_named(block, "split_clients");
}

/* Tries each value that the configuration can assign to the first variable in `text`. */
static const struct listener *match_expression(struct search *search, const char *text,
                                               unsigned depth)
{
    const char *dollar = strchr(text, '$');
    if (dollar == NULL) {
        return match_target(search, text, depth > 0);
    }
    if (depth == EXPANSION_DEPTH_MAX || ++search->expansions > EXPANSIONS_MAX) {
        return match_target(search, UNKNOWN, true);
    }
    struct reference reference = split_at_variable(text, dollar);
    const struct listener *found = NULL;
    bool is_defined = false;
    EACH_DIRECTIVE(search->server->children, set) {
        if (is_named(set, "set") && set->word_count == 3 &&
            is_same_variable(set->words[1], &reference)) {
            is_defined = true;
            if (!found) {
                found = match_value(search, &reference, set->words[2], depth);
            }
        }
    }
    EACH_DIRECTIVE(search->stream, table) {
        if (!is_value_table(table) ||
            !is_same_variable(table->words[table->word_count - 1], &reference)) {
            continue;
        }
        is_defined = true;
        EACH_DIRECTIVE(table->children, row) {
            if (!found && row->word_count == 2) {
                found = match_value(search, &reference, row->words[1], depth);
            }
        }
    }
    return is_defined ? found : match_value(search, &reference, UNKNOWN, depth);
}

/* ---- servers ---- */

static bool sends_proxy_protocol(const struct search *search)
{
    const char *value = find_argument(search->server->children, "proxy_protocol");
    if (!value) {
        value = find_argument(search->stream, "proxy_protocol");
    }
    return value && strcasecmp(value, "off") != 0;
}

/* Returns true if the server can pass connections to a listener. The server's own sockets then
 * become listeners, because other servers can reach HTTP through them. */
static bool check_server(struct search *search, const struct hm_nginx_directive *server,
                         ngx_log_t *log)
{
    search->server = server;
    search->expansions = 0;
    const char *target = find_argument(server->children, "proxy_pass");
    const struct listener *listener = target ? match_expression(search, target, 0) : NULL;
    if (listener == NULL) {
        return false;
    }
    if (!sends_proxy_protocol(search)) {
        ngx_log_error(NGX_LOG_WARN, log, 0,
                      "hivemind: the stream server in %s:%ui can pass connections to the HTTP "
                      "servers of this nginx (listen %s) without the client's address, so sites "
                      "with an IP allowlist are open to all of its clients. "
                      "Add \"proxy_protocol on;\" to the stream server, and pass its connections "
                      "to an HTTP \"listen\" that has the parameter \"proxy_protocol\"",
                      server->file, (ngx_uint_t)server->line, listener->text);
    }
    add_server_listeners(search);
    return true;
}

/* Repeats the check until no further server is found to reach HTTP. */
static void check_servers(struct search *search, ngx_log_t *log)
{
    size_t count = 0;
    EACH_DIRECTIVE(search->stream, directive) {
        count++;
    }
    bool *reaches_http = ngx_pcalloc(search->pool, count * sizeof *reaches_http);
    for (bool has_changed = reaches_http != NULL; has_changed;) {
        size_t index = 0;
        has_changed = false;
        EACH_DIRECTIVE(search->stream, server) {
            if (!reaches_http[index] && is_named(server, "server") &&
                check_server(search, server, log)) {
                reaches_http[index] = has_changed = true;
            }
            index++;
        }
    }
}

static bool has_stream_block(const ngx_cycle_t *cycle)
{
    return HM_FIND(cycle->modules, cycle->modules_n, module,
                   strcmp((*module)->name, "ngx_stream_module") == 0 &&
                       cycle->conf_ctx[(*module)->index] != NULL);
}

void ngx_hivemind_check_stream_servers(ngx_cycle_t *cycle)
{
    struct search search = {0};
    if (!has_stream_block(cycle) ||
        (search.pool = ngx_create_pool(NGX_DEFAULT_POOL_SIZE, cycle->log)) == NULL) {
        return;
    }
    if (ngx_array_init(&search.listeners, search.pool, 8, sizeof(struct listener)) == NGX_OK) {
        HM_LOCAL(hm_nginx_config, config);
        hm_nginx_config_read((const char *)cycle->conf_file.data, &config);
        search.stream = hm_nginx_find_block(&config, "stream");
        add_http_listeners(&search, cycle);
        check_servers(&search, cycle->log);
    }
    ngx_destroy_pool(search.pool);
}
