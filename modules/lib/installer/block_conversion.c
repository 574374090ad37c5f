#include "modules/lib/installer/block_conversion.h"

#include "core/base/words.h"
#include "core/service/tags/files_tag.h"
#include "core/service/tags/lost_check.h"
#include "ngx_hivemind/config_reader/config_tree.h"

#include <string.h>

static const char *find_argument(const struct hm_nginx_directive *first, const char *name)
{
    const struct hm_nginx_directive *directive = hm_nginx_find_directive(first, name);
    return directive && directive->word_count == 2 ? directive->words[1] : "";
}

/* Root runs the command, so the directory and the target come from root's file, not from the node.
 */
static void append_block_options(const char *path, struct hm_buf *out)
{
    HM_LOCAL(hm_nginx_config, config);
    hm_nginx_config_read(path, &config);
    const struct hm_nginx_directive *server = hm_nginx_find_block(&config, "server");
    const char *root = find_argument(server, "root");
    if (*root) {
        hm_buf_append_text(out, " --files ");
        HM_LOCAL(hm_buf, directory);
        for (const char *at = root; *at; at++) {
            if (*at == '\\' && at[1]) { /* the reader keeps the escapes of quotes and backslashes */
                at++;
            }
            hm_put_u8(&directory, (uint8_t)*at);
        }
        hm_text_put_word(out, hm_buf_text(&directory));
    }
    EACH_DIRECTIVE(server, location) {
        const char *target = strstr(find_argument(location->children, "proxy_pass"), "://");
        if (target) {
            hm_buf_append_text(out, " --to ");
            hm_text_put_word(out, target + strlen("://"));
        } else if (location->word_count == 2 && strcmp(location->words[1], "@application") == 0) {
            hm_buf_append_text(out, " --spa");
        }
    }
}

static bool is_set_by_block(const struct hm_label *tag)
{
    return hm_block_kind_of_tags(tag, 1) != HM_BLOCK_NONE ||
           hm_name_is(&tag->name, HM_CHECK_TAG HM_BLOCK_READY_PATH) ||
           hm_name_is(&tag->name, HM_CONFIGURED_CHECK_TAG);
}

void hm_block_write_conversion(const struct hm_service *service, const char *path,
                               const struct hm_service_entries *entries, struct hm_buf *out)
{
    struct hm_label tags[HM_TAGS_MAX];
    struct hm_service plain = {.name = service->name,
                               .port = service->port,
                               .weight = service->weight,
                               .tags = tags,
                               .vhosts = service->vhosts,
                               .vhosts_count = service->vhosts_count};
    HM_EACH(service->tags, service->tags_count, tag) {
        if (!is_set_by_block(tag)) {
            tags[plain.tags_count++] = *tag;
        }
    }
    hm_service_write_announce_command(&plain, out);
    append_block_options(path, out);
    const struct hm_service_entry *entry =
        hm_service_entries_find(entries, &service->name, service->port);
    const struct hm_conf_node *check = entry ? hm_conf_first(entry->node, "check") : nullptr;
    if (check && hm_conf_text(check, "command")) {
        hm_buf_append_text(out, " --check ");
        hm_text_put_word(out, hm_conf_text(check, "command"));
    }
}
