#include "modules/commands/setup/backup/archived_settings.h"

#include "core/conf/quoting.h"
#include "modules/lib/installer/request.h"

#include <fnmatch.h>
#include <string.h>
#include <unistd.h>

/* The node reads conf.d only if hivemind.d is missing. */
static const char *find_drop_ins(const struct hm_machine_archive *archive)
{
    const bool has_own_directory =
        HM_FIND(archive->members, archive->member_count, member,
                member->area == HM_MACHINE_CONFIGURATION &&
                    fnmatch("hivemind.d", member->relative, FNM_LEADING_DIR) == 0);
    return has_own_directory ? "hivemind.d" : "conf.d";
}

void hm_archived_settings_read(const struct hm_machine_archive *archive,
                               struct hm_archived_settings *settings)
{
    HM_LOCAL(hm_conf_errors, ignored);
    HM_LOCAL(hm_buf, pattern);
    const struct hm_machine_member *file =
        hm_machine_archive_find(archive, HM_MACHINE_CONFIGURATION, "hivemind.yaml");
    settings->drop_ins = find_drop_ins(archive);
    if (!file || file->is_directory) {
        return;
    }
    hm_loader_add_defaults(&settings->loader);
    settings->conf =
        hm_conf_new(hm_settings_schema(&settings->arena, &settings->loader), HM_CONF_PEEK);
    hm_conf_add(settings->conf, file->path, file->content, &ignored);
    hm_buf_printf(&pattern, "%s/" HM_SETTINGS_DROP_IN_PATTERN, settings->drop_ins);
    HM_EACH(archive->members, archive->member_count, member) {
        if (member->area == HM_MACHINE_CONFIGURATION && !member->is_directory &&
            fnmatch(hm_buf_text(&pattern), member->relative, FNM_PATHNAME | FNM_PERIOD) == 0) {
            hm_conf_add(settings->conf, member->path, member->content, &ignored);
        }
    }
    (void)!hm_conf_finish(settings->conf, &ignored);
    settings->root = hm_conf_root(settings->conf);
}

bool hm_archived_settings_has_role(const struct hm_archived_settings *settings, const char *role)
{
    const struct hm_conf_node *roles = hm_conf_child(settings->root, "roles");
    for (const struct hm_conf_node *item = roles ? roles->first : nullptr; item;
         item = item->next) {
        if (strcmp(item->text, role) == 0) {
            return true;
        }
    }
    return false;
}

/* ---- references ---- */

static bool is_named(const struct hm_conf_key *key, const char *const *names, size_t count)
{
    return HM_FIND(names, count, name, strcmp(*name, key->name) == 0);
}

static bool is_local_path(const struct hm_conf_key *key)
{
    static const char *const url_paths[] = {"http", "https"};
    return key->type == HM_CONF_PATH && !is_named(key, url_paths, HM_COUNT(url_paths));
}

/* The setup creates these paths. */
static bool is_created(const struct hm_conf_node *node)
{
    return node->key->name &&
           (strcmp(node->key->name, "data_dir") == 0 || strcmp(node->key->name, "socket") == 0);
}

static void list_reference(const struct hm_conf_node *node, struct hm_buf *out)
{
    static const char *const other_keys[] = {"command", "files", "php", "to"};
    const bool is_path = is_local_path(node->key);
    if ((!is_path && !is_named(node->key, other_keys, HM_COUNT(other_keys))) ||
        strcmp(node->text, HM_SETUP_KEY) == 0) {
        return;
    }
    hm_buf_printf(out, "    %s:%u: %s: ", node->origin.file, node->origin.line, node->key->name);
    /* Control characters could hide the rest of a command on a terminal. */
    if (hm_utf8_is_plain(hm_bytes_of_text(node->text))) {
        hm_buf_append_text(out, node->text);
    } else {
        hm_utf8_put_json(out, node->text, strlen(node->text));
    }
    const bool is_missing = is_path && !is_created(node) && access(node->text, F_OK) != 0;
    hm_buf_append_text(out, is_missing ? " (does not exist)\n" : "\n");
}

static void list_references(const struct hm_conf_node *node, struct hm_buf *out)
{
    if (node->key && node->text && node->origin.line) {
        list_reference(node, out);
    }
    for (const struct hm_conf_node *child = node->first; child; child = child->next) {
        list_references(child, out);
    }
}

void hm_archived_settings_list_references(const struct hm_archived_settings *settings,
                                          struct hm_buf *out)
{
    if (settings->root) {
        list_references(settings->root, out);
    }
}

/* ---- editing ---- */

bool hm_archived_settings_replace(struct hm_bytes text, const struct hm_conf_node *setting,
                                  const char *value, struct hm_buf *out)
{
    struct hm_bytes rest = text;
    struct hm_bytes line = {};
    for (uint32_t number = 0; number < setting->origin.line; number++) {
        if (!hm_text_line(&rest, &line)) {
            return false;
        }
    }
    /* A column counts characters, so the scalar begins at that byte or later. */
    const size_t skipped = hm_min((size_t)setting->origin.column - 1, line.size);
    const size_t size = strlen(setting->text);
    const uint8_t *start =
        line.size ? memmem(line.data + skipped, line.size - skipped, setting->text, size) : nullptr;
    if (!start) {
        return false;
    }
    const uint8_t *end = start + size;
    if (start > line.data && end < line.data + line.size && start[-1] == *end &&
        (*end == '"' || *end == '\'')) {
        start--;
        end++;
    }
    hm_buf_append(out, text.data, (size_t)(start - text.data));
    hm_conf_put_value(HM_CONF_YAML, value, out);
    hm_buf_append(out, end, (size_t)(text.data + text.size - end));
    return true;
}

void hm_archived_settings_fini(struct hm_archived_settings *settings)
{
    hm_conf_free(settings->conf);
    hm_arena_fini(&settings->arena);
    hm_loader_fini(&settings->loader);
    *settings = (struct hm_archived_settings){};
}
