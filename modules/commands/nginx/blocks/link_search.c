#include "modules/commands/nginx/blocks/link_search.h"

#include "core/base/utf8.h"
#include "modules/commands/nginx/blocks/static_files.h"

#include <fts.h>
#include <string.h>

/* Bounds the time that the search adds to a command. */
static constexpr size_t searched_entries_max = 100'000;

static bool is_hidden(const FTSENT *entry)
{
    return entry->fts_level > FTS_ROOTLEVEL && hm_static_files_hides(strrchr(entry->fts_path, '/'));
}

bool hm_link_search(const char *directory, bool (*matches)(const char *directory, const char *link),
                    struct hm_buf *out)
{
    char *const roots[] = {(char *)directory, nullptr};
    FTS *tree = fts_open(roots, FTS_PHYSICAL | FTS_COMFOLLOW | FTS_NOCHDIR, nullptr);
    if (!tree) {
        return false;
    }
    const size_t start = out->size;
    FTSENT *entry;
    for (size_t i = 0; i < searched_entries_max && (entry = fts_read(tree)); i++) {
        const bool is_link = entry->fts_info == FTS_SL || entry->fts_info == FTS_SLNONE;
        if (is_hidden(entry)) {
            (void)fts_set(tree, entry, FTS_SKIP);
        } else if (is_link && (!matches || matches(directory, entry->fts_path))) {
            hm_buf_append_text(out, entry->fts_path);
            hm_utf8_make_plain(out->data + start, out->size - start);
            break;
        }
    }
    (void)fts_close(tree);
    return out->size > start;
}
