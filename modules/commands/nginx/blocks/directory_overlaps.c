#include "modules/commands/nginx/blocks/directory_overlaps.h"

#include "modules/commands/nginx/blocks/block_file.h"
#include "modules/commands/nginx/blocks/files_block.h"
#include "ngx_hivemind/config_reader/config_tree.h"

#include <stdlib.h>
#include <string.h>

struct directory {
    uint16_t port;
    char *path; /* without symbolic links; allocated by realpath */
};

/* Returns nullptr if the block has no directory that this user can find. */
static char *resolve_root(const struct hm_block_file *file)
{
    HM_LOCAL(hm_nginx_config, config);
    hm_nginx_config_read(file->path, &config);
    const struct hm_nginx_directive *root =
        hm_nginx_find_directive(hm_nginx_find_block(&config, "server"), "root");
    return root && root->word_count == 2 ? realpath(root->words[1], nullptr) : nullptr;
}

/* Returns the path at which `outer` serves `inner`, or nullptr. Of two blocks with the same
 * directory, the lower port counts as the outer block. */
static const char *find_inner_path(const struct directory *outer, const struct directory *inner)
{
    const size_t size = strlen(outer->path);
    if (strncmp(outer->path, inner->path, size) != 0) {
        return nullptr;
    }
    const char *path = inner->path + size;
    if (*path == '\0') {
        return outer->port < inner->port ? path : nullptr;
    }
    const bool is_served = *path == '/' && !hm_files_block_hides(path);
    return is_served && hm_utf8_is_plain(hm_bytes_of_text(path)) ? path : nullptr;
}

bool hm_directory_overlaps_list(const struct hm_control_client *node, uint16_t port,
                                struct hm_buf *out)
{
    const struct hm_nginx_files nginx = hm_nginx_locate_files();
    const size_t previous_size = out->size;
    HM_LOCAL(hm_block_files, files);
    struct directory *directories = nullptr;
    size_t count = 0;
    char config_file[PATH_MAX];
    const struct hm_block_owner owner = hm_block_owner_of_node(node, config_file);
    hm_block_files_list(&nginx, &owner, &files);
    HM_EACH(files.items, files.count, file) {
        char *path = resolve_root(file);
        if (path) {
            HM_APPEND(directories, count) = (struct directory){file->port, path};
        }
    }
    HM_EACH(directories, count, outer) {
        HM_EACH(directories, count, inner) {
            const bool is_selected = port == 0 || port == outer->port || port == inner->port;
            const char *path = is_selected ? find_inner_path(outer, inner) : nullptr;
            if (path) {
                hm_buf_printf(out, "%u %u %s\n", outer->port, inner->port, path);
            }
        }
    }
    HM_FREE_ALL(directories, count, one, hm_free(one->path));
    return out->size > previous_size;
}
