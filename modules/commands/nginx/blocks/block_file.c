#include "modules/commands/nginx/blocks/block_file.h"

#include "core/base/hash.h"
#include "core/io/machine/generated_file.h"
#include "core/io/os/text_file.h"
#include "core/service/tags/files_tag.h"
#include "modules/lib/client/config_trust.h"
#include "ngx_hivemind/protocol/service_blocks.h"

#include <glob.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

/* Begins the line "#owner SERVICE OPTION SOCKET". Later releases must still read that line. */
#define OWNER_MARK "#owner"
/* Begins the line "#config FILE", which the blocks of release 3.0 lack. */
#define CONFIG_MARK  "#config"
#define PROBE_PREFIX "/.hivemind/block/"

/* ---- reading ---- */

/* The path follows one blank, and may contain blanks. */
static void read_path(struct hm_bytes rest, char *out, size_t size)
{
    if (rest.size) {
        (void)hm_text_copy((struct hm_bytes){rest.data + 1, rest.size - 1}, out, size);
    }
}

static void read_owner(struct hm_bytes text, struct hm_block_file *out)
{
    struct hm_bytes line;
    while (hm_text_line(&text, &line)) {
        char option[HM_NAME_MAX + 1];
        if (!hm_text_is(hm_text_word(&line), OWNER_MARK)) {
            continue;
        }
        struct hm_bytes service = hm_text_word(&line);
        if (hm_text_copy(hm_text_word(&line), option, sizeof option) &&
            hm_name_set(&out->service, (const char *)service.data, service.size)) {
            out->kind = hm_block_kind_of_option(option);
        }
        read_path(line, out->socket, sizeof out->socket);
        if (hm_text_line(&text, &line) && hm_text_is(hm_text_word(&line), CONFIG_MARK)) {
            read_path(line, out->config_file, sizeof out->config_file);
        }
        return;
    }
}

bool hm_block_file_read(const struct hm_nginx_files *nginx, uint16_t port,
                        struct hm_block_file *out)
{
    HM_LOCAL(hm_buf, text);
    *out = (struct hm_block_file){.port = port};
    (void)snprintf(out->path, sizeof out->path, "%s" HM_NGINX_BLOCK_PREFIX "%u.conf",
                   nginx->directory, port);
    if (!hm_text_read(out->path, &text)) {
        return false;
    }
    read_owner(hm_buf_view(&text), out);
    return true;
}

static bool is_same_file(const char *a, const char *b)
{
    struct stat first;
    struct stat second;
    return stat(a, &first) == 0 && stat(b, &second) == 0 && first.st_dev == second.st_dev &&
           first.st_ino == second.st_ino;
}

static bool is_foreign(const struct hm_block_file *file, const struct hm_block_owner *owner)
{
    if (is_same_file(file->config_file, owner->config_file)) {
        return false;
    }
    struct hm_control_client node;
    enum hm_status status =
        file->socket[0] ? hm_control_connect(file->socket, &node, nullptr) : HM_UNREACHABLE;
    if (status != HM_OK) {
        return status == HM_DENIED || access(file->config_file, F_OK) == 0;
    }
    const pid_t pid = hm_control_listener_pid(&node);
    hm_control_close(&node);
    return pid != owner->pid;
}

bool hm_block_file_check_node(const struct hm_block_file *file, const struct hm_block_owner *owner,
                              struct hm_buf *why)
{
    if (file->kind == HM_BLOCK_NONE) {
        hm_buf_printf(why,
                      "%s does not name its service. Delete that file and reload nginx, or choose "
                      "another port",
                      file->path);
        return false;
    }
    if (is_foreign(file, owner)) {
        hm_buf_printf(why, "port %u belongs to service %s of the node at %s. Choose another port",
                      file->port, file->service.text,
                      file->config_file[0] ? file->config_file : file->socket);
        return false;
    }
    return true;
}

struct hm_block_owner hm_block_owner_of_node(const struct hm_control_client *node,
                                             char config_file[PATH_MAX])
{
    (void)hm_node_find_config_file(node, config_file);
    return (struct hm_block_owner){config_file, "", hm_control_listener_pid(node)};
}

struct hm_block_owner hm_block_file_owner(const struct hm_block_file *file,
                                          const struct hm_block_owner *owner)
{
    struct hm_block_owner result = *owner;
    if (file && is_same_file(file->config_file, owner->config_file)) {
        result.config_file = file->config_file;
    }
    return result;
}

/* The first line has the checksum of the version that was generated. */
enum hm_block_file_state hm_block_file_compare(struct hm_bytes existing, struct hm_bytes wanted)
{
    const enum hm_generated_file_state state = hm_generated_file_compare(existing, wanted);
    if (state != HM_GENERATED_EDITED) {
        return state == HM_GENERATED_SAME ? HM_BLOCK_FILE_CURRENT : HM_BLOCK_FILE_OUTDATED;
    }
    struct hm_bytes existing_seal = {};
    struct hm_bytes wanted_seal = {};
    (void)hm_text_line(&existing, &existing_seal);
    (void)hm_text_line(&wanted, &wanted_seal);
    return hm_bytes_equal(existing_seal, wanted_seal) ? HM_BLOCK_FILE_CUSTOMIZED
                                                      : HM_BLOCK_FILE_CONFLICTING;
}

void hm_block_files_list(const struct hm_nginx_files *nginx, const struct hm_block_owner *owner,
                         struct hm_block_files *out)
{
    HM_AUTO(globfree) glob_t found = {};
    (void)glob(nginx->blocks, 0, nullptr, &found);
    HM_EACH(found.gl_pathv, found.gl_pathc, path) {
        struct hm_block_file file;
        uint16_t port = (uint16_t)strtoul(strrchr(*path, '-') + 1, nullptr, 10);
        if (hm_block_file_read(nginx, port, &file) && file.kind != HM_BLOCK_NONE &&
            strcmp(file.path, *path) == 0 && !is_foreign(&file, owner)) {
            HM_APPEND(out->items, out->count) = file;
        }
    }
}

void hm_block_files_fini(struct hm_block_files *files)
{
    hm_free(files->items);
    *files = (struct hm_block_files){};
}

/* ---- writing ---- */

static void write_owner(const struct hm_block_definition *block, const struct hm_block_owner *owner,
                        struct hm_buf *out)
{
    hm_buf_printf(
        out,
        OWNER_MARK " %s %s %s\n" CONFIG_MARK " %s\n"
                   "# This file is derived from an entry of `services` in that configuration.\n",
        block->service.text, hm_block_get_template(block->kind)->option,
        hm_utf8_is_plain(hm_bytes_of_text(owner->socket)) ? owner->socket : "", owner->config_file);
}

/* The block listens on all addresses, so that it survives a change of the machine's address. */
static void write_guard(const struct hm_block_definition *block, struct hm_buf *out)
{
    hm_buf_printf(out, "server {\n    listen %u;\n", block->port);
    if (access("/proc/net/if_inet6", F_OK) == 0) {
        hm_buf_printf(out, "    listen [::]:%u;\n", block->port);
    }
    hm_buf_append_text(out, "    server_name " HM_NGINX_GUARDED_NAME
                            ";  # special name: admits this machine and the nginx members\n"
                            "    satisfy any;\n"
                            "    deny all;\n"
                            "    # The proxy applies the site's rules, limits and logs.\n"
                            "    hivemind_site_rules off;\n"
                            "    limit_conn_dry_run on;\n"
                            "    limit_req_dry_run on;\n"
                            "    limit_conn_log_level info;\n"
                            "    limit_req_log_level info;\n"
                            "    access_log off;\n");
}

void hm_block_file_generate(const struct hm_block_definition *block,
                            const struct hm_block_owner *owner, struct hm_buf *text,
                            struct hm_buf *probe_path)
{
    HM_LOCAL(hm_buf, content);
    HM_LOCAL(hm_buf, readiness);
    write_owner(block, owner, &content);
    write_guard(block, &content);
    hm_block_get_template(block->kind)->write_directives(block, &content, &readiness);
    hm_buf_printf(&content,
                  "    # Shows the node that this port belongs to the service.\n"
                  "    location = " HM_BLOCK_SERVICE_PATH "%s { %s return 204; }\n"
                  "    location ^~ " HM_BLOCK_SERVICE_PATH " { return 404; }\n",
                  block->service.text, hm_buf_text(&readiness));
    /* Just after a reload, workers with the previous block still respond. Status 200 must come from
     * nginx's content phase, so that the request also passes the guard. */
    hm_buf_printf(probe_path, PROBE_PREFIX "%08x", hm_crc32c(0, hm_buf_view(&content)));
    hm_buf_printf(&content,
                  "    # Shows `hivemind reload` that nginx has loaded this version of the file.\n"
                  "    location = %s { %s empty_gif; }\n"
                  "    location ^~ " PROBE_PREFIX " { return 404; }\n"
                  "}\n",
                  hm_buf_text(probe_path), hm_buf_text(&readiness));
    hm_generated_file_seal("hivemind reload", hm_buf_view(&content), text);
}
