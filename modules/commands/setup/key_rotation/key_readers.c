#include "modules/commands/setup/key_rotation/key_readers.h"

#include "core/io/control_socket/control_socket.h"
#include "core/io/machine/systemd.h"
#include "core/plugin_host/loading/node_paths.h"
#include "core/wire/node_conditions.h"
#include "modules/commands/setup/setup.h"
#include "modules/lib/installed_software/nginx_install.h"
#include "ngx_hivemind/config_reader/config_tree.h"

#include <hivemind/system.h>

#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define NGINX_UNIT "nginx.service"
#define LITE_UNITS "hivemind-lite*.service"
#define LIST_MS    10000
#define ANSWER_MS  3000
#define POLL_MS    100

void hm_key_readers_fini(struct hm_key_readers *readers)
{
    hm_free(readers->items);
}

/* ---- finding the readers ---- */

static bool resolve_key_file(const char *path, char out[PATH_MAX], struct hm_buf *error)
{
    if (!realpath(path, out)) {
        hm_buf_printf(error, "cannot open the key file %s: %s", HM_QUOTED(path), strerror(errno));
        return false;
    }
    return true;
}

/* Sets the reader's unit if systemd runs that unit, or keeps trying to start it. */
static void set_unit_if_running(struct hm_key_reader *reader, const char *name)
{
    struct hm_unit unit = {0};
    if (hm_systemd_runs()) {
        hm_unit_query(name, &unit);
    }
    if (unit.known && strcmp(unit.active, "inactive") != 0 && strcmp(unit.active, "failed") != 0) {
        snprintf(reader->unit, sizeof reader->unit, "%s", name);
    }
}

/* The unit hivemind@NAME reads /etc/hivemind/NAME.yaml. */
static void find_daemon_unit(struct hm_key_reader *reader, const char *config_file)
{
    char name[64];
    char unit[sizeof reader->unit];
    if (strcmp(config_file, HM_SETUP_FILE) == 0) {
        set_unit_if_running(reader, HM_SETUP_UNIT);
    } else if (sscanf(config_file, HM_SETUP_DIRECTORY "/%63[^/]", name) == 1 &&
               strrchr(name, '.')) {
        *strrchr(name, '.') = '\0';
        snprintf(unit, sizeof unit, "hivemind@%s.service", name);
        set_unit_if_running(reader, unit);
    }
}

bool hm_key_readers_add_daemon(struct hm_key_readers *readers, const char *config_file,
                               struct hm_buf *error)
{
    HM_AUTO(hm_loader_fini) struct hm_loader loader = {.ignores_configured_paths = true};
    HM_LOCAL(hm_settings, settings);
    HM_AUTO(hm_node_paths_fini) struct hm_node_location location = {0};
    HM_LOCAL(hm_buf, why);
    struct hm_key_reader reader = {.kind = HM_READER_DAEMON};
    char absolute[PATH_MAX];
    if (hm_settings_read(config_file, &loader, &settings, &why) != HM_OK ||
        hm_node_paths_find(&settings, &location, &why) != HM_OK) {
        hm_buf_printf(error, "the node of %s could not restart with its configuration: %.*s",
                      config_file, (int)strcspn(hm_buf_text(&why), "\n"), hm_buf_text(&why));
        return false;
    }
    const struct hm_conf_node *control = hm_settings_section(&settings, "control");
    const char *root_key_file = control ? hm_conf_text(control, "root_key") : NULL;
    if (!resolve_key_file(hm_conf_text(settings.root, "key_file"), reader.key_file, error) ||
        (root_key_file && !resolve_key_file(root_key_file, reader.root_key_file, error))) {
        return false;
    }
    snprintf(reader.name, sizeof reader.name, "node %s", location.name.text);
    snprintf(reader.socket, sizeof reader.socket, "%s", hm_buf_text(&location.control));
    snprintf(reader.data_dir, sizeof reader.data_dir, "%s",
             control ? hm_buf_text(&location.data) : "");
    /* The file itself may be a link that a configuration management tool has made. */
    bool is_relative = *config_file != '/' && realpath(config_file, absolute);
    find_daemon_unit(&reader, is_relative ? absolute : config_file);
    HM_APPEND(readers->items, readers->count) = reader;
    return true;
}

bool hm_key_readers_add_file(struct hm_key_readers *readers, const char *key_file,
                             struct hm_buf *error)
{
    struct hm_key_reader reader = {.kind = HM_READER_UNKNOWN};
    if (!resolve_key_file(key_file, reader.key_file, error)) {
        return false;
    }
    if (!HM_FIND(readers->items, readers->count, one,
                 strcmp(one->key_file, reader.key_file) == 0)) {
        HM_APPEND(readers->items, readers->count) = reader;
    }
    return true;
}

/* Other YAML files may be in the same directory. Every node has a key file. */
static bool is_node_config(const char *file)
{
    const struct hm_loader none = {0};
    HM_LOCAL(hm_settings, settings);
    hm_settings_peek(file, &none, &settings);
    return strcmp(file, HM_SETUP_FILE) == 0 || hm_conf_text(settings.root, "key_file");
}

static bool discover_daemons(struct hm_key_readers *readers, struct hm_buf *error)
{
    HM_AUTO(globfree) glob_t files = {0};
    (void)glob(HM_SETUP_DIRECTORY "/*.yaml", 0, NULL, &files);
    HM_EACH(files.gl_pathv, files.gl_pathc, file) {
        if (is_node_config(*file) && !hm_key_readers_add_daemon(readers, *file, error)) {
            return false;
        }
    }
    return true;
}

/* Appends the path in a directive of the `hivemind` block, if the directive exists. A relative path
 * begins at the directory `base`. */
static void read_nginx_path(const struct hm_nginx_directive *block, const char *name,
                            struct hm_bytes base, struct hm_buf *out)
{
    const struct hm_nginx_directive *directive = hm_nginx_find_directive(block, name);
    if (!directive || directive->word_count != 2) {
        return;
    }
    if (*directive->words[1] != '/') {
        hm_buf_printf(out, "%.*s/", HM_TEXT(base));
    }
    hm_buf_append_text(out, directive->words[1]);
}

static bool discover_nginx(struct hm_key_readers *readers, struct hm_buf *error)
{
    HM_LOCAL(hm_nginx_config, config);
    HM_LOCAL(hm_buf, key_file);
    HM_LOCAL(hm_buf, socket);
    HM_LOCAL(hm_buf, why);
    struct hm_nginx_install nginx;
    struct hm_key_reader reader = {.kind = HM_READER_NGINX, .name = "nginx"};
    if (!hm_nginx_find(&nginx) || !nginx.is_member) {
        return true;
    }
    set_unit_if_running(&reader, NGINX_UNIT);
    if (*reader.unit && !hm_nginx_accepts(&nginx, &why)) {
        hm_buf_printf(error, "nginx could not reload its configuration: %s", hm_buf_text(&why));
        return false;
    }
    hm_nginx_config_read(nginx.conf, &config);
    const struct hm_nginx_directive *block = hm_nginx_find_block(&config, "hivemind");
    struct hm_bytes directory = hm_bytes_of_text(nginx.conf);
    directory.size -= strlen(basename(nginx.conf));
    read_nginx_path(block, "key_file", directory, &key_file);
    read_nginx_path(block, "socket", hm_bytes_of_text(nginx.prefix), &socket);
    if (!resolve_key_file(hm_buf_text(&key_file), reader.key_file, error)) {
        return false;
    }
    snprintf(reader.socket, sizeof reader.socket, "%s", hm_buf_text(&socket));
    HM_APPEND(readers->items, readers->count) = reader;
    return true;
}

/* A lite client has no configuration file, so it is assumed to read the default key file. */
static bool discover_lite_clients(struct hm_key_readers *readers, struct hm_buf *error)
{
    const char *const argv[] = {
        "systemctl", "list-units", "--plain", "--no-legend", "--state=active,activating",
        LITE_UNITS,  NULL};
    HM_LOCAL(hm_program_result, result);
    if (!hm_systemd_runs() || access(HM_SETUP_KEY, F_OK) != 0) {
        return true;
    }
    if (hm_program_run(argv, LIST_MS, &result) != HM_OK || result.exit_code != 0) {
        hm_buf_append_text(error, "`systemctl list-units` failed; check the state of systemd");
        return false;
    }
    struct hm_bytes rest = hm_buf_view(&result.output);
    struct hm_bytes line;
    while (hm_text_line(&rest, &line)) {
        struct hm_key_reader reader = {.kind = HM_READER_LITE, .name = "the lite client"};
        (void)hm_text_copy(hm_text_word(&line), reader.unit, sizeof reader.unit);
        if (!resolve_key_file(HM_SETUP_KEY, reader.key_file, error)) {
            return false;
        }
        HM_APPEND(readers->items, readers->count) = reader;
    }
    return true;
}

bool hm_key_readers_discover(struct hm_key_readers *readers, struct hm_buf *error)
{
    if (!discover_daemons(readers, error) || !discover_nginx(readers, error) ||
        !discover_lite_clients(readers, error)) {
        return false;
    }
    /* A container, or a lite client without a unit, may read the default key file. */
    return readers->count > 0 || access(HM_SETUP_KEY, F_OK) != 0 ||
           hm_key_readers_add_file(readers, HM_SETUP_KEY, error);
}

/* ---- running readers ---- */

static bool connect_to_node(const struct hm_key_reader *reader, struct hm_control_client *out)
{
    if (*reader->socket) {
        return hm_control_connect(reader->socket, out, NULL) == HM_OK;
    }
    return reader->kind == HM_READER_NGINX && hm_control_find_nginx(out);
}

static uint32_t read_key_id(const struct hm_status_reply *reply, const char *key)
{
    char digits[16];
    (void)hm_text_copy(hm_status_field(reply, key), digits, sizeof digits);
    return (uint32_t)strtoul(digits, NULL, 16);
}

struct hm_key_reader_status hm_key_reader_query(const struct hm_key_reader *reader)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_key_reader_status status = {0};
    struct hm_control_client client;
    struct hm_message reply;
    if (!connect_to_node(reader, &client)) {
        return status;
    }
    status.responds = hm_control_request(&client, &HM_MSG(status_query), ANSWER_MS,
                                         HM_MSG_status_reply, &arena, &reply) == HM_OK;
    hm_control_close(&client);
    if (status.responds) {
        status.is_healthy = reply.status_reply.status == HM_OK;
        struct hm_bytes id = hm_status_field(&reply.status_reply, "id");
        (void)!hm_id_parse((const char *)id.data, id.size, &status.id);
        status.key_id = read_key_id(&reply.status_reply, "cluster_key");
        status.second_key_id = read_key_id(&reply.status_reply, "cluster_key.second");
        snprintf(status.summary, sizeof status.summary, "%.*s",
                 HM_TEXT(reply.status_reply.verdict));
    }
    return status;
}

bool hm_key_reader_list_members(const struct hm_key_reader *reader, const struct hm_message *query,
                                struct hm_arena *arena, struct hm_members_reply *out)
{
    struct hm_control_client client;
    struct hm_message reply;
    enum hm_status status;
    if (!connect_to_node(reader, &client)) {
        return false;
    }
    hm_ms deadline = hm_now_ms() + ANSWER_MS;
    do {
        status = hm_control_request(&client, query, LIST_MS, HM_MSG_members_reply, arena, &reply);
        if (status == HM_OK) {
            status = (enum hm_status)reply.members_reply.status;
        }
    } while (status == HM_NOT_READY && hm_now_ms() < deadline && poll(NULL, 0, POLL_MS) == 0);
    hm_control_close(&client);
    if (status != HM_OK || reply.members_reply.members_count == 0) {
        return false;
    }
    *out = reply.members_reply;
    return true;
}

bool hm_key_reader_list_instances(const struct hm_key_reader *reader, struct hm_arena *arena,
                                  struct hm_instances_reply *out)
{
    struct hm_control_client client;
    struct hm_message reply;
    if (!connect_to_node(reader, &client)) {
        return false;
    }
    enum hm_status status = hm_control_request(&client, &HM_MSG(instances_page_query), LIST_MS,
                                               HM_MSG_instances_reply, arena, &reply);
    hm_control_close(&client);
    if (status != HM_OK || reply.instances_reply.status != HM_OK) {
        return false;
    }
    *out = reply.instances_reply;
    return true;
}

bool hm_key_reader_restart(const struct hm_key_reader *reader, struct hm_buf *error)
{
    /* A reload replaces the node in nginx, and loses no request. */
    const char *verb = reader->kind == HM_READER_NGINX ? "reload" : "restart";
    const char *option = reader->kind == HM_READER_DAEMON ? "--no-block" : NULL;
    return hm_unit_run_verb(verb, option, reader->unit, error) == HM_OK;
}
