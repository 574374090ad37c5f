#include "modules/lib/definitions/block_settings.h"

#include "core/conf/error_list.h"
#include "core/service/site_settings.h"
#include "core/service/tags/check_tag.h"
#include "core/service/tags/files_tag.h"
#include "core/service/tags/relay_tag.h"

#include <string.h>

/* nginx reads a word of its configuration into 4 KiB, and quoting can double a path. */
static constexpr size_t path_bytes_max = 1000;
/* The size of sun_path, without its terminator. */
static constexpr size_t socket_bytes_max = 107;

struct reader {
    const struct hm_block_settings *settings;
    struct hm_service *service;
    struct hm_arena *arena;
    struct hm_buf *why;
};

/* Returns the name of a setting for a message. */
#define NAME(reader, key) ((reader)->settings->are_options ? "--" key : "`" key "`")

[[gnu::format(printf, 2, 3)]] static bool refuse(const struct reader *reader, const char *format,
                                                 ...)
{
    char text[512];
    HM_FORMAT(text, format);
    hm_buf_append_text(reader->why, text);
    return false;
}

/* ---- paths ---- */

/* Returns a copy without final slashes, or nullptr if nginx cannot use the path. Symbolic links
 * stay in the path, because a deployment switches them. */
static const char *read_path(const struct reader *reader, const char *name, const char *text)
{
    size_t size = strlen(text);
    if (size > path_bytes_max || !hm_utf8_is_plain(hm_bytes_of_text(text)) || strchr(text, '$')) {
        (void)refuse(reader,
                     "invalid %s: nginx cannot use a path that has `$` or a control character, is "
                     "not UTF-8, or is too long. Create a symbolic link, and name the link",
                     name);
        return nullptr;
    }
    while (size > 0 && text[size - 1] == '/') {
        size--;
    }
    return hm_arena_text(reader->arena, text, size);
}

static bool read_directory(const struct reader *reader, struct hm_block_definition *out)
{
    const char *name = NAME(reader, "files");
    if (reader->settings->files[0] != '/') {
        return refuse(reader, "%s needs the path of a directory, such as /srv/www", name);
    }
    out->directory = read_path(reader, name, reader->settings->files);
    if (out->directory && !*out->directory) {
        return refuse(reader,
                      "%s would publish the whole file system. Name the directory of the site, "
                      "such as /srv/www",
                      name);
    }
    return out->directory != nullptr;
}

/* nginx ends the path of a socket at a colon. */
static bool read_socket(const struct reader *reader, const char *name, const char *text,
                        const char **out)
{
    *out = read_path(reader, name, text);
    if (*out && (**out != '/' || strlen(*out) > socket_bytes_max || strchr(*out, ':'))) {
        return refuse(reader,
                      "invalid %s %s: name a Unix socket by an absolute path of at most %zu bytes, "
                      "without a colon",
                      name, HM_QUOTED(text), socket_bytes_max);
    }
    return *out != nullptr;
}

static bool read_hidden_path(const struct reader *reader, const char *text,
                             struct hm_block_definition *out)
{
    const char *name = NAME(reader, "hide");
    HM_LOCAL(hm_buf, absolute);
    hm_buf_printf(&absolute, "/%s", text + (text[0] == '/'));
    const char *path = read_path(reader, name, hm_buf_text(&absolute));
    if (!path) {
        return false;
    }
    hm_put_u8(&absolute, '/');
    const char *segments = hm_buf_text(&absolute);
    if (!*path || strstr(path, "//") || strstr(segments, "/./") || strstr(segments, "/../")) {
        return refuse(reader,
                      "invalid %s %s: name a file or a subdirectory relative to the directory, "
                      "such as vendor or data/cache",
                      name, HM_QUOTED(text));
    }
    if (strpbrk(path, "*?")) {
        return refuse(reader, "invalid %s %s: wildcards are not supported. Name each path", name,
                      HM_QUOTED(text));
    }
    if (hm_block_definition_hides(out, path)) {
        return true;
    }
    if (out->hidden_count == HM_BLOCK_HIDDEN_MAX) {
        return refuse(reader, "%s can have at most %zu paths. Hide their directory instead", name,
                      HM_BLOCK_HIDDEN_MAX);
    }
    out->hidden[out->hidden_count++] = path;
    return true;
}

/* ---- the kinds ---- */

static bool has_tag(const struct reader *reader, const char *text)
{
    return HM_FIND(reader->service->tags, reader->service->tags_count, tag,
                   hm_name_is(&tag->name, text));
}

static bool add_tag(const struct reader *reader, const char *text)
{
    return has_tag(reader, text) ||
           hm_tags_add(reader->service->tags, &reader->service->tags_count, text) ||
           refuse(reader, HM_TOO_MANY_TAGS ", including the tag %s", HM_TAGS_MAX, text);
}

/* Returns the name of a setting that no block supports, or nullptr. */
static const char *find_excluded_setting(const struct reader *reader)
{
    const struct hm_addr address =
        hm_tags_address(reader->service->tags, reader->service->tags_count);
    if (!hm_addr_is_none(&address)) {
        return NAME(reader, "address");
    }
    if (has_tag(reader, HM_BACKEND_HTTPS_TAG)) {
        return reader->settings->are_options ? "--backend-https" : "`backend_https`";
    }
    return has_tag(reader, HM_UDP_TAG) ? NAME(reader, "udp") : nullptr;
}

static bool check_other_settings(const struct reader *reader, const char *name)
{
    const char *excluded = find_excluded_setting(reader);
    if (excluded) {
        return refuse(reader,
                      "%s cannot be combined with %s, because the nginx of this machine serves the "
                      "port with plain HTTP. Omit %s",
                      name, excluded, excluded);
    }
    if (reader->settings->disables_checks || has_tag(reader, HM_CHECK_TAG "none")) {
        const char *none = reader->settings->are_options ? "--check none" : "the check `none`";
        return refuse(reader,
                      "%s cannot be combined with %s, because only the checks show that the "
                      "service has stopped. Omit %s",
                      name, none, none);
    }
    return true;
}

static bool read_files(const struct reader *reader, struct hm_block_definition *out)
{
    const struct hm_block_settings *settings = reader->settings;
    out->kind = HM_BLOCK_FILES;
    out->is_spa = settings->is_spa;
    out->requires_index = settings->is_spa;
    if (settings->php && settings->is_spa) {
        return refuse(reader,
                      "%s cannot be combined with %s, because index.php answers the requests for "
                      "missing pages. Omit %s",
                      NAME(reader, "php"), NAME(reader, "spa"), NAME(reader, "spa"));
    }
    if (!check_other_settings(reader, NAME(reader, "files")) || !read_directory(reader, out)) {
        return false;
    }
    if (settings->php &&
        !read_socket(reader, NAME(reader, "php"), settings->php, &out->php_socket)) {
        return false;
    }
    HM_EACH(settings->hide, settings->hide_count, path) {
        if (!read_hidden_path(reader, *path, out)) {
            return false;
        }
    }
    return add_tag(reader, HM_FILES_TAG) && add_tag(reader, HM_CHECK_TAG HM_BLOCK_READY_PATH);
}

/* Returns the name of a setting of a directory that is set, or nullptr. */
static const char *find_directory_setting(const struct reader *reader)
{
    const struct hm_block_settings *settings = reader->settings;
    if (settings->files) {
        return NAME(reader, "files");
    }
    if (settings->is_spa) {
        return NAME(reader, "spa");
    }
    if (settings->php) {
        return NAME(reader, "php");
    }
    return settings->hide_count ? NAME(reader, "hide") : nullptr;
}

static bool read_relay(const struct reader *reader, struct hm_block_definition *out)
{
    const char *name = NAME(reader, "to");
    const char *text = reader->settings->to;
    const char *excluded = find_directory_setting(reader);
    out->kind = HM_BLOCK_RELAY;
    if (excluded) {
        return refuse(reader,
                      "%s cannot be combined with %s, because the application answers all "
                      "requests. Omit %s",
                      name, excluded, excluded);
    }
    if (!check_other_settings(reader, name)) {
        return false;
    }
    if (strncmp(text, HM_RELAY_TO_SOCKET ":", strlen(HM_RELAY_TO_SOCKET ":")) == 0) {
        return read_socket(reader, name, text + strlen(HM_RELAY_TO_SOCKET ":"),
                           &out->target_socket) &&
               add_tag(reader, HM_RELAY_TAG HM_RELAY_TO_SOCKET) &&
               add_tag(reader, HM_CHECK_TAG HM_BLOCK_READY_PATH);
    }
    if (!hm_relay_target_parse(text, &out->target)) {
        return refuse(reader,
                      "invalid %s %s: use a loopback IP address and a port, such as 127.0.0.1:3000 "
                      "or [::1]:3000, or a Unix socket, such as unix:/run/app.sock. For an "
                      "application on another address, use %s instead",
                      name, HM_QUOTED(text), NAME(reader, "address"));
    }
    if (out->target.port == out->port) {
        return refuse(reader,
                      "invalid %s %s: nginx listens on the service's port, which must differ from "
                      "the application's port. Choose a free port for the service",
                      name, HM_QUOTED(text));
    }
    HM_LOCAL(hm_buf, tag);
    hm_buf_printf(&tag, HM_RELAY_TAG "%s", HM_ADDR_TEXT(&out->target));
    return add_tag(reader, hm_buf_text(&tag));
}

/* Release 3.0 wrote the tag of a relay to the file of a service with a check command, so an entry
 * without a block may have such a tag. */
static bool check_reserved_tags(const struct reader *reader)
{
    const struct hm_block_settings *settings = reader->settings;
    const enum hm_block_kind kind =
        hm_block_kind_of_tags(reader->service->tags, reader->service->tags_count);
    if (kind == HM_BLOCK_NONE || !(settings->are_options || settings->files || settings->to)) {
        return true;
    }
    const bool is_relay = kind == HM_BLOCK_RELAY;
    return refuse(reader, "%s cannot set %s: use %s, which also configures nginx",
                  settings->are_options ? "--tag" : "`tags`",
                  is_relay ? HM_RELAY_TAG : HM_FILES_TAG,
                  is_relay ? NAME(reader, "to") : NAME(reader, "files"));
}

bool hm_block_settings_read(const struct hm_block_settings *settings, struct hm_service *service,
                            struct hm_arena *arena, struct hm_block_definition *out,
                            struct hm_buf *why)
{
    const struct reader reader = {settings, service, arena, why};
    *out = (struct hm_block_definition){.service = service->name, .port = service->port};
    if (!check_reserved_tags(&reader)) {
        return false;
    }
    if (settings->to) {
        return read_relay(&reader, out);
    }
    if (settings->files) {
        return read_files(&reader, out);
    }
    const char *orphan = find_directory_setting(&reader);
    return !orphan || refuse(&reader, "%s needs %s to specify the directory of the application",
                             orphan, NAME(&reader, "files"));
}

/* ---- definitions ---- */

enum hm_block_kind hm_block_kind_of_tags(const struct hm_label *tags, uint32_t count)
{
    const struct hm_bytes prefix = hm_bytes_of_text(HM_RELAY_TAG);
    if (HM_FIND(tags, count, tag, hm_bytes_has_prefix(hm_name_bytes(&tag->name), prefix))) {
        return HM_BLOCK_RELAY;
    }
    return hm_tags_have_files(tags, count) ? HM_BLOCK_FILES : HM_BLOCK_NONE;
}

const char *hm_block_definition_socket(const struct hm_block_definition *block)
{
    return block->php_socket ? block->php_socket : block->target_socket;
}

bool hm_block_definition_hides(const struct hm_block_definition *block, const char *path)
{
    return HM_FIND(block->hidden, block->hidden_count, one, strcmp(*one, path) == 0);
}

static bool is_same_path(const char *a, const char *b)
{
    return a && b ? strcmp(a, b) == 0 : a == b;
}

bool hm_block_definitions_match(const struct hm_block_definition *a,
                                const struct hm_block_definition *b)
{
    const bool has_same_files = is_same_path(a->directory, b->directory) &&
                                a->is_spa == b->is_spa &&
                                is_same_path(a->php_socket, b->php_socket);
    const bool hides_same_paths =
        a->hidden_count == b->hidden_count &&
        !HM_FIND(a->hidden, a->hidden_count, path, !hm_block_definition_hides(b, *path));
    const bool has_same_target =
        hm_addr_equal(&a->target, &b->target) && is_same_path(a->target_socket, b->target_socket);
    return has_same_files && hides_same_paths && has_same_target;
}
