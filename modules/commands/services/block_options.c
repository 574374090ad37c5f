#include "modules/commands/services/block_options.h"

#include "core/plugin_host/loading/installation.h"
#include "core/service/tags/relay_tag.h"
#include "modules/commands/services/port_suggestion.h"
#include "modules/lib/definitions/service_entries.h"

#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

void hm_block_options_add_hidden(struct hm_block_options *options, const char *text,
                                 struct argp_state *state)
{
    if (options->hide_count == HM_COUNT(options->hide)) {
        argp_error(state, "--hide can have at most %zu paths. Hide their directory instead",
                   HM_COUNT(options->hide));
        return;
    }
    options->hide[options->hide_count++] = text;
}

void hm_block_options_suggest_port(const struct hm_invocation *invocation, struct argp_state *state)
{
    const char *to = hm_invocation_option(invocation, HM_KEY_TO);
    if (!to && !hm_invocation_option(invocation, HM_KEY_FILES)) {
        return;
    }
    const struct hm_name service = hm_option_service(state, invocation->words[0]);
    argp_error(state,
               "expected NAME PORT: nginx needs a free port for this service, such as `%s %s %u`",
               state->name, service.text, hm_suggest_block_port(HM_SETUP_FILE, to));
}

/* Returns `text`, in which the path after `prefix` is absolute. `text` may be nullptr. */
static const char *make_absolute(const char *text, const char *prefix, struct hm_arena *arena)
{
    const size_t size = strlen(prefix);
    if (!text || strncmp(text, prefix, size) != 0 || text[size] == '/' || text[size] == '\0') {
        return text;
    }
    HM_AUTO_FREE char *current = get_current_dir_name();
    if (!current) {
        return text;
    }
    HM_LOCAL(hm_buf, path);
    hm_buf_printf(&path, "%s%s/%s", prefix, strcmp(current, "/") == 0 ? "" : current, text + size);
    return hm_arena_text(arena, hm_buf_text(&path), path.size);
}

static bool has_index(const char *directory)
{
    HM_LOCAL(hm_buf, path);
    struct stat about;
    hm_buf_printf(&path, "%s" HM_INDEX_CHECK_PATH, directory);
    return lstat(hm_buf_text(&path), &about) == 0 && S_ISREG(about.st_mode);
}

static void copy_path(struct hm_block_options *options, const char **path, size_t *used_count)
{
    if (*path) {
        char *copy = options->paths[(*used_count)++];
        (void)snprintf(copy, sizeof *options->paths, "%s", *path);
        *path = copy;
    }
}

/* A command has no destructor, so its options cannot keep an arena. */
static void copy_paths(struct hm_block_options *options)
{
    struct hm_block_definition *block = &options->definition;
    size_t used_count = 0;
    copy_path(options, &block->directory, &used_count);
    copy_path(options, &block->php_socket, &used_count);
    copy_path(options, &block->target_socket, &used_count);
    HM_EACH(block->hidden, block->hidden_count, path) {
        copy_path(options, path, &used_count);
    }
}

void hm_block_options_read(const struct hm_invocation *invocation, struct argp_state *state,
                           struct hm_announce *announce, struct hm_block_options *options)
{
    HM_LOCAL(hm_arena, arena);
    const char *php = hm_invocation_option(invocation, HM_KEY_PHP);
    const struct hm_block_settings settings = {
        .are_options = true,
        .files = make_absolute(hm_invocation_option(invocation, HM_KEY_FILES), "", &arena),
        .php = make_absolute(php, "", &arena),
        .to = make_absolute(hm_invocation_option(invocation, HM_KEY_TO), HM_RELAY_TO_SOCKET ":",
                            &arena),
        .is_spa = hm_invocation_option(invocation, HM_KEY_SPA) != nullptr,
        .hide = options->hide,
        .hide_count = options->hide_count};
    struct hm_service service = {.name = announce->service,
                                 .port = announce->port,
                                 .tags = announce->tags,
                                 .tags_count = announce->tags_count};
    struct hm_block_definition *block = &options->definition;
    HM_LOCAL(hm_buf, why);
    if (!hm_block_settings_read(&settings, &service, &arena, block, &why)) {
        argp_error(state, "%s", hm_buf_text(&why));
        return;
    }
    announce->tags_count = service.tags_count;
    copy_paths(options);
    if (block->kind != HM_BLOCK_NONE && announce->ttl_s) {
        argp_error(state,
                   "%s cannot be combined with --ttl, because a block of nginx does not expire. "
                   "Omit --ttl",
                   settings.to ? "--to" : "--files");
    }
    /* An empty directory, such as a mount point, must not replace a site that has a first page. */
    if (block->directory && !block->php_socket && has_index(block->directory)) {
        block->requires_index = true;
    }
}
