/* The files that record dropped datasets. */
#include "modules/roles/store/drop_marker.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#define MARKER_DIRECTORY "dropped-datasets"

static const char *print_marker_path(const char *directory, const struct hm_name *name, uint64_t id,
                                     struct hm_buf *out)
{
    hm_buf_printf(out, "%s/" MARKER_DIRECTORY "/%s-%016llx", directory, name->text,
                  (unsigned long long)id);
    return hm_buf_text(out);
}

void hm_drop_marker_write(const char *directory, const struct hm_name *name, uint64_t id)
{
    HM_LOCAL(hm_buf, path);
    HM_LOCAL(hm_buf, parent);
    hm_buf_printf(&parent, "%s/" MARKER_DIRECTORY, directory);
    (void)!mkdir(hm_buf_text(&parent), 0700);
    int file =
        open(print_marker_path(directory, name, id, &path), O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
    if (file >= 0) {
        close(file);
    }
}

bool hm_drop_marker_exists(const char *directory, const struct hm_name *name, uint64_t id)
{
    HM_LOCAL(hm_buf, path);
    return access(print_marker_path(directory, name, id, &path), F_OK) == 0;
}

void hm_drop_marker_remove(const char *directory, const struct hm_name *name, uint64_t id)
{
    HM_LOCAL(hm_buf, path);
    (void)!unlink(print_marker_path(directory, name, id, &path));
}
