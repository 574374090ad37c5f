#include "ngx_hivemind/process/local_items.h"

#include "core/base/utf8.h"
#include "ngx_hivemind/config_reader/config_tree.h"
#include "ngx_hivemind/config_reader/hiding_servers.h"
#include "ngx_hivemind/protocol/local_config.h"

#include <inttypes.h>

/* The record keeps room for one last line, which stands for the upstreams that do not fit. */
static constexpr size_t last_line_bytes_max = 256;
static constexpr size_t lines_bytes_max = HM_LOCAL_CONFIG_BYTES_MAX - last_line_bytes_max;

/* Returns the first directive with this name and at least one argument, or NULL. */
static const struct hm_nginx_directive *find_directive(const struct hm_nginx_directive *first,
                                                       const char *name)
{
    EACH_DIRECTIVE(first, directive) {
        if (directive->word_count > 1 && strcmp(directive->words[0], name) == 0) {
            return directive;
        }
    }
    return NULL;
}

/* Adds a directive and its block to a checksum. Ignores `listen`, which may contain the machine's
 * address. */
static uint64_t add_to_checksum(uint64_t checksum, const struct hm_nginx_directive *directive)
{
    if (strcmp(directive->words[0], "listen") == 0) {
        return checksum;
    }
    HM_EACH(directive->words, directive->word_count, word) {
        checksum = hm_hash(checksum, hm_bytes_of_text(*word));
    }
    EACH_DIRECTIVE(directive->children, child) {
        checksum = add_to_checksum(checksum, child);
    }
    return checksum;
}

/* Returns the checksum of the directives in a list that come from one file. */
static uint64_t checksum_file(const struct hm_nginx_directive *first, const char *file)
{
    uint64_t checksum = 0;
    EACH_DIRECTIVE(first, directive) {
        if (strcmp(directive->file, file) == 0) {
            checksum = add_to_checksum(checksum, directive);
        }
    }
    return checksum;
}

static bool has_item(const struct hm_buf *items, struct hm_bytes description)
{
    struct hm_bytes rest = hm_buf_view(items);
    struct hm_local_item item;
    while (hm_local_config_next(&rest, &item)) {
        if (hm_bytes_equal(item.description, description)) {
            return true;
        }
    }
    return false;
}

/* Appends an item, unless the list already has the item or is full. */
static void add_item(struct hm_buf *items, struct hm_buf *description, const char *file,
                     uint64_t checksum)
{
    HM_LOCAL(hm_buf, line);
    hm_utf8_make_plain(description->data, description->size);
    hm_buf_printf(&line, "%.*s\t%s\t%016" PRIx64 "\n", HM_TEXT(*description), file, checksum);
    if (items->size + line.size <= lines_bytes_max && !has_item(items, hm_buf_view(description))) {
        hm_buf_append(items, line.data, line.size);
    }
}

/* ---- stream ---- */

static const struct hm_nginx_directive *find_upstream(const struct hm_nginx_directive *stream,
                                                      const char *name)
{
    const struct hm_nginx_directive *upstream = find_directive(stream, "upstream");
    while (upstream && strcasecmp(upstream->words[1], name) != 0) {
        upstream = find_directive(upstream->next, "upstream");
    }
    return upstream;
}

/* Adds an item for each port of a server that proxies to the cluster. A target with variables may
 * select such an upstream. */
static void add_stream_server(struct hm_buf *items, const struct hm_nginx_directive *stream,
                              const struct hm_nginx_directive *server)
{
    const struct hm_nginx_directive *pass = find_directive(server->children, "proxy_pass");
    const struct hm_nginx_directive *upstream = pass ? find_upstream(stream, pass->words[1]) : NULL;
    const struct hm_nginx_directive *target = NULL;
    if (upstream) {
        target = find_directive(upstream->children, "hivemind");
    } else if (pass && strchr(pass->words[1], '$')) {
        target = pass;
    }
    if (target == NULL) {
        return;
    }
    uint64_t checksum = add_to_checksum(upstream ? add_to_checksum(0, upstream) : 0, server);
    for (const struct hm_nginx_directive *listen = find_directive(server->children, "listen");
         listen; listen = find_directive(listen->next, "listen")) {
        HM_LOCAL(hm_buf, description);
        const char *colon = strrchr(listen->words[1], ':');
        bool is_udp = HM_FIND(listen->words, listen->word_count, word, strcmp(*word, "udp") == 0);
        hm_buf_printf(&description, "the stream server on %s port %s for %s",
                      is_udp ? "UDP" : "TCP", colon ? colon + 1 : listen->words[1],
                      target->words[1]);
        add_item(items, &description, server->file, checksum);
    }
}

/* ---- http ---- */

/* Adds an item for each file of the include directory in a list of directives. */
static void add_included_files(struct hm_buf *items, const struct hm_nginx_directive *first)
{
    const char *previous = "";
    EACH_DIRECTIVE(first, directive) {
        const char *name = strstr(directive->file, HM_NGINX_INCLUDE_DIRECTORY);
        if (name == NULL) {
            add_included_files(items, directive->children);
        } else if (strcmp(directive->file, previous) != 0) {
            HM_LOCAL(hm_buf, description);
            previous = directive->file;
            hm_buf_printf(&description, "the file %s", name + 1);
            add_item(items, &description, previous, checksum_file(directive, previous));
        }
    }
}

static bool uses_snippet(const struct hm_nginx_directive *server)
{
    EACH_DIRECTIVE(server->children, directive) {
        if (strstr(directive->file, HM_NGINX_SNIPPET)) {
            return true;
        }
    }
    return false;
}

static void add_http_server(struct hm_buf *items, const struct hm_nginx_directive *server)
{
    const struct hm_nginx_directive *names = find_directive(server->children, "server_name");
    add_included_files(items, server->children);
    if (names && uses_snippet(server)) {
        HM_LOCAL(hm_buf, description);
        hm_buf_printf(&description, "the server block for %s", names->words[1]);
        add_item(items, &description, server->file, checksum_file(server->children, server->file));
    }
}

/* Returns true if the block has a directive with this name and argument. */
static bool has_argument(const struct hm_nginx_directive *block, const char *name,
                         const char *argument)
{
    EACH_DIRECTIVE(block->children, child) {
        if (strcmp(child->words[0], name) == 0 &&
            HM_FIND(child->words, child->word_count, word, strcmp(*word, argument) == 0)) {
            return true;
        }
    }
    return false;
}

static bool has_login_location(const struct hm_nginx_directive *server)
{
    return has_argument(server, "location", HM_NGINX_LOGIN_LOCATION);
}

/* Returns true if a `proxy_pass` URL names an upstream whose site depends on the request. */
static bool names_sites_upstream(const struct hm_nginx_directive *http, const char *url)
{
    const char *name = strstr(url, "://");
    if (name == nullptr) {
        return false;
    }
    name += strlen("://");
    const struct hm_bytes wanted = {(const uint8_t *)name, strcspn(name, "/$")};
    for (const struct hm_nginx_directive *upstream = find_directive(http, "upstream"); upstream;
         upstream = find_directive(upstream->next, "upstream")) {
        const struct hm_nginx_directive *target = find_directive(upstream->children, "hivemind");
        if (target && hm_text_is(wanted, upstream->words[1])) {
            return strncmp(target->words[1], "vhost=$", strlen("vhost=$")) == 0;
        }
    }
    return false;
}

static bool proxies_to_sites(const struct hm_nginx_directive *http,
                             const struct hm_nginx_directive *block)
{
    const struct hm_nginx_directive *pass = find_directive(block->children, "proxy_pass");
    if (pass && names_sites_upstream(http, pass->words[1])) {
        return true;
    }
    EACH_DIRECTIVE(block->children, child) {
        if (proxies_to_sites(http, child)) {
            return true;
        }
    }
    return false;
}

/* Returns true if a server receives names that it does not list. */
static bool is_catch_all(const struct hm_nginx_directive *server)
{
    const struct hm_nginx_directive *names = find_directive(server->children, "server_name");
    return !names || has_argument(server, "listen", "default_server") ||
           HM_FIND(names->words, names->word_count, name,
                   strchr(*name, '*') || strspn(*name, "_.~") > 0);
}

/* A server with fixed names may be meant for sites without a login. Such a server is only reported
 * if no server can check a login. */
static void note_missing_login_location(struct hm_buf *items, const struct hm_nginx_directive *http)
{
    bool checks_logins = false;
    EACH_DIRECTIVE(http, server) {
        checks_logins = checks_logins || has_login_location(server);
    }
    EACH_DIRECTIVE(http, server) {
        bool serves_sites =
            has_argument(server, "server_name", "hivemind.sites") || uses_snippet(server) ||
            ((!checks_logins || is_catch_all(server)) && proxies_to_sites(http, server));
        if (serves_sites && !has_login_location(server)) {
            hm_buf_printf(items, HM_LOCAL_CONFIG_NO_LOGIN " %s:%u", server->file, server->line);
            hm_utf8_make_plain(items->data, items->size);
            hm_buf_append_text(items, "\n");
            return;
        }
    }
}

/* ---- upstreams with service= ---- */

/* Replaces the content of `line`. The result has at most last_line_bytes_max bytes. */
static void write_upstream_line(const char *service, const struct hm_nginx_directive *directive,
                                struct hm_buf *line)
{
    constexpr size_t file_bytes_max = 160; /* the end of a longer path identifies the file */
    size_t file_size = strlen(directive->file);
    const char *file = directive->file + file_size - hm_min(file_size, file_bytes_max);
    hm_buf_clear(line);
    hm_buf_printf(line, HM_LOCAL_CONFIG_SERVICE_UPSTREAM " %.*s %s:%u", (int)HM_NAME_MAX, service,
                  file, directive->line);
    hm_utf8_make_plain(line->data, line->size);
    hm_buf_append_text(line, "\n");
}

/* Adds a line for each such upstream of a block. Returns false if the record is full. */
static bool note_service_upstreams(struct hm_buf *items, const struct hm_nginx_directive *block)
{
    static const char key[] = "service=";
    HM_LOCAL(hm_buf, line);
    for (const struct hm_nginx_directive *upstream = find_directive(block, "upstream"); upstream;
         upstream = find_directive(upstream->next, "upstream")) {
        const struct hm_nginx_directive *target = find_directive(upstream->children, "hivemind");
        if (target == nullptr || strncmp(target->words[1], key, strlen(key)) != 0) {
            continue;
        }
        const char *service = target->words[1] + strlen(key);
        write_upstream_line(strchr(service, '$') ? HM_LOCAL_CONFIG_ANY_SERVICE : service, target,
                            &line);
        bool fits = items->size + line.size <= lines_bytes_max;
        if (!fits) {
            write_upstream_line(HM_LOCAL_CONFIG_ANY_SERVICE, target, &line);
        }
        hm_buf_append(items, line.data, line.size);
        if (!fits) {
            return false;
        }
    }
    return true;
}

static ngx_str_t copy_to_pool(ngx_pool_t *pool, const struct hm_buf *text)
{
    u_char *copy = text->size ? ngx_pstrdup(pool, &(ngx_str_t){text->size, text->data}) : NULL;
    return (ngx_str_t){copy ? text->size : 0, copy};
}

ngx_str_t ngx_hivemind_list_local_items(ngx_cycle_t *cycle, ngx_str_t *hiding_servers)
{
    HM_LOCAL(hm_buf, servers);
    HM_LOCAL(hm_buf, items);
    HM_LOCAL(hm_nginx_config, config);
    hm_nginx_config_read((const char *)cycle->conf_file.data, &config);
    note_missing_login_location(&items, hm_nginx_find_block(&config, "http"));
    const struct hm_nginx_directive *stream = hm_nginx_find_block(&config, "stream");
    EACH_DIRECTIVE(stream, server) {
        if (strcmp(server->words[0], "server") == 0) {
            add_stream_server(&items, stream, server);
        }
    }
    EACH_DIRECTIVE(hm_nginx_find_block(&config, "http"), server) {
        if (strcmp(server->words[0], "server") == 0) {
            add_http_server(&items, server);
        }
    }
    if (note_service_upstreams(&items, stream)) {
        (void)note_service_upstreams(&items, hm_nginx_find_block(&config, "http"));
    }
    hm_hiding_servers_list(&config, HM_NGINX_ZONE_PATTERN, &servers);
    *hiding_servers = copy_to_pool(cycle->pool, &servers);
    return copy_to_pool(cycle->pool, &items);
}
