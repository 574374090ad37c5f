#include "modules/commands/setup/backup/machine_collector.h"

#include "core/io/os/text_file.h"
#include "core/plugin_host/loading/installation.h"
#include "modules/lib/installed_software/nginx_install.h"

#include <errno.h>
#include <fnmatch.h>
#include <fts.h>
#include <glob.h>
#include <grp.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#define UNITS           "/etc/systemd/system/hivemind*"
#define CONTAINERS_LINK "/etc/systemd/system/hivemind.service.wants/hivemind-containers.service"

constexpr uint32_t TAR_MS = 600'000;
/* The rest of HM_MACHINE_BYTES_MAX is for the headers of the members, and for files that grow. */
constexpr size_t CONTENT_BYTES_MAX = HM_MACHINE_BYTES_MAX / 2;
constexpr size_t ENTRIES_MAX = HM_MACHINE_MEMBERS_MAX / 2;

struct entry {
    const char *path;
    size_t size; /* 0 for a directory */
};

struct collection {
    struct entry *entries;
    size_t entry_count;
    struct hm_machine_link *links;
    size_t link_count;
    struct hm_arena arena;
};

static void collection_fini(struct collection *collection)
{
    hm_free(collection->entries);
    hm_free(collection->links);
    hm_arena_fini(&collection->arena);
}

/* ---- choosing the files ---- */

static void warn_of_omission(const char *path, const char *reason)
{
    HM_LOCAL(hm_buf, shown);
    for (const char *at = path; *at; at++) {
        hm_put_u8(&shown, *at >= ' ' && *at <= '~' ? (uint8_t)*at : '?');
    }
    printf("Warning: %s is not in the backup: %s\n",
           hm_utf8_is_plain(hm_bytes_of_text(path)) ? path : hm_buf_text(&shown), reason);
}

/* Records the innermost directory above `target` that other users cannot search. */
static void describe_protection(struct collection *collection, char *target,
                                struct hm_machine_link *link)
{
    for (char *slash = strrchr(target, '/'); slash > target && !link->is_private;
         slash = strrchr(target, '/')) {
        struct stat about;
        *slash = '\0';
        if (stat(target, &about) != 0 || (about.st_mode & S_IXOTH)) {
            continue;
        }
        const struct group *group = about.st_mode & S_IXGRP ? getgrgid(about.st_gid) : nullptr;
        link->is_private = true;
        if (group) {
            link->group = hm_arena_copy(&collection->arena, hm_bytes_of_text(group->gr_name));
        }
    }
}

/* Records `node` if it is a link. Returns nullptr, or the reason not to follow the link. */
static const char *add_link(struct collection *collection, const FTSENT *node)
{
    struct stat about;
    char target[PATH_MAX];
    if (lstat(node->fts_path, &about) != 0 || !S_ISLNK(about.st_mode)) {
        return nullptr;
    }
    /* A user who can write to a linked directory must not choose the files that root reads. */
    if (about.st_uid != 0 && about.st_uid != node->fts_statp->st_uid) {
        return "the link belongs neither to root nor to the owner of its target";
    }
    if (!realpath(node->fts_path, target) || !hm_utf8_is_plain(hm_bytes_of_text(target))) {
        return "the link has an invalid target";
    }
    struct hm_machine_link link = {
        .path = hm_arena_copy(&collection->arena, hm_bytes_of_text(node->fts_path)),
        .target = hm_arena_copy(&collection->arena, hm_bytes_of_text(target))};
    describe_protection(collection, target, &link);
    HM_APPEND(collection->links, collection->link_count) = link;
    return nullptr;
}

/* Returns nullptr, or the reason why the archive cannot contain `node`. */
static const char *find_obstacle(const FTSENT *node)
{
    switch (node->fts_info) {
    case FTS_D:
    case FTS_F:
        break;
    case FTS_DC:
        return "the link leads to a directory that contains the link";
    case FTS_SLNONE:
        return "the target of the link does not exist";
    case FTS_DEFAULT:
        return "it is not a regular file";
    default:
        return strerror(node->fts_errno);
    }
    if (!hm_machine_path_is_valid(hm_bytes_of_text(node->fts_path))) {
        return "its name is too long, or is not printable UTF-8";
    }
    if (node->fts_info == FTS_F && (size_t)node->fts_statp->st_size > HM_MACHINE_MEMBER_BYTES_MAX) {
        return "it is larger than 16 MiB";
    }
    return access(node->fts_path, R_OK) == 0 ? nullptr : strerror(errno);
}

/* systemd masks a unit with a link to /dev/null, and enables a unit with a link in NAME.wants. */
static bool is_ignored(const FTSENT *node)
{
    const bool is_missing = node->fts_info == FTS_NS && node->fts_errno == ENOENT;
    const bool is_unit_state =
        fnmatch(UNITS, node->fts_path, FNM_PATHNAME) == 0 &&
        (node->fts_info == FTS_DEFAULT || fnmatch("*.wants", node->fts_path, 0) == 0);
    return is_missing || is_unit_state || hm_machine_path_is_key(node->fts_path);
}

/* Returns false if the archive does not get `node`. */
static bool add_node(struct collection *collection, const FTSENT *node)
{
    if (is_ignored(node)) {
        return false;
    }
    const char *obstacle = find_obstacle(node);
    if (!obstacle) {
        obstacle = add_link(collection, node);
    }
    if (obstacle) {
        warn_of_omission(node->fts_path, obstacle);
        return false;
    }
    HM_APPEND(collection->entries, collection->entry_count) = (struct entry){
        .path = hm_arena_text(&collection->arena, node->fts_path, strlen(node->fts_path)),
        .size = node->fts_info == FTS_F ? (size_t)node->fts_statp->st_size : 0};
    return true;
}

static enum hm_status add_tree(struct collection *collection, const char *root,
                               struct hm_buf *error)
{
    char *const roots[] = {hm_arena_text(&collection->arena, root, strlen(root)), nullptr};
    FTS *tree = fts_open(roots, FTS_LOGICAL | FTS_NOCHDIR, nullptr);
    if (!tree) {
        hm_buf_printf(error, "cannot read %s: %s", root, strerror(errno));
        return HM_IO;
    }
    for (FTSENT *node = fts_read(tree); node && collection->entry_count <= ENTRIES_MAX;
         node = fts_read(tree)) {
        if (node->fts_info != FTS_DP && !add_node(collection, node)) {
            (void)fts_set(tree, node, FTS_SKIP);
        }
    }
    (void)fts_close(tree);
    if (collection->entry_count > ENTRIES_MAX) {
        hm_buf_printf(error,
                      "%s has more than %zu files. Move the files that are not configuration", root,
                      ENTRIES_MAX);
        return HM_TOO_LARGE;
    }
    return HM_OK;
}

static enum hm_status add_trees(struct collection *collection, const struct hm_nginx_files *nginx,
                                struct hm_buf *error)
{
    static const char *const nginx_directories[] = {"hivemind.d", "conf.d", "sites-enabled"};
    HM_AUTO(globfree) glob_t units = {};
    (void)glob(UNITS, 0, nullptr, &units);
    const char *const paths[] = {HM_SETUP_DIRECTORY, nginx->node, nginx->snippet};
    enum hm_status status = HM_OK;
    for (size_t i = 0; i < HM_COUNT(paths) && status == HM_OK; i++) {
        status = add_tree(collection, paths[i], error);
    }
    for (size_t i = 0; i < HM_COUNT(nginx_directories) && status == HM_OK; i++) {
        HM_LOCAL(hm_buf, path);
        hm_buf_printf(&path, "%s/%s", nginx->directory, nginx_directories[i]);
        status = add_tree(collection, hm_buf_text(&path), error);
    }
    for (size_t i = 0; i < units.gl_pathc && status == HM_OK; i++) {
        status = add_tree(collection, units.gl_pathv[i], error);
    }
    return status;
}

static int compare_sizes(const void *left, const void *right)
{
    const size_t left_size = ((const struct entry *)left)->size;
    const size_t right_size = ((const struct entry *)right)->size;
    return (left_size > right_size) - (left_size < right_size);
}

/* Lists the names for tar. If the files do not fit, the largest files are omitted. */
static void list_names(struct collection *collection, struct hm_buf *out)
{
    size_t total = 0;
    HM_SORT(collection->entries, collection->entry_count, compare_sizes);
    HM_EACH(collection->entries, collection->entry_count, entry) {
        total += entry->size;
        if (total > CONTENT_BYTES_MAX) {
            warn_of_omission(entry->path, "the configuration is larger than 128 MiB");
        } else {
            hm_buf_append(out, entry->path + 1, strlen(entry->path)); /* with its NUL */
        }
    }
}

/* ---- the archive ---- */

static enum hm_status run_tar(struct hm_bytes names, struct hm_buf *out, struct hm_buf *error)
{
    HM_LOCAL(hm_program_result, result);
    HM_LOCAL(hm_buf, path);
    HM_AUTO_CLOSE int memory = memfd_create("machine", 0); /* tar inherits the descriptor */
    if (memory < 0) {
        hm_buf_printf(error, "cannot create a file in memory: %s", strerror(errno));
        return HM_IO;
    }
    hm_buf_printf(&path, "/proc/self/fd/%d", memory);
    const char *const argv[] = {"tar",
                                "--create",
                                "--format=gnu",
                                "--dereference",
                                "--hard-dereference",
                                "--no-recursion",
                                "--ignore-failed-read",
                                "--directory=/",
                                "--null",
                                "--files-from=-",
                                "--file",
                                hm_buf_text(&path),
                                nullptr};
    (void)unsetenv("TAR_OPTIONS");
    const enum hm_status status = hm_program_run_with_input(argv, names, TAR_MS, &result);
    if (status != HM_OK) {
        hm_buf_printf(error, "cannot run tar: %s", hm_status_text(status));
        return status;
    }
    if (result.exit_code > 1) { /* 1: a file has changed meanwhile */
        hm_buf_printf(error, "GNU tar is required, and failed: %s", hm_buf_text(&result.output));
        return HM_IO;
    }
    (void)fputs(hm_buf_text(&result.output), stdout);
    if (!hm_text_read_large(hm_buf_text(&path), HM_MACHINE_BYTES_MAX, out)) {
        hm_buf_printf(error, "cannot read the output of tar: %s", strerror(errno));
        return HM_IO;
    }
    return HM_OK;
}

enum hm_status hm_machine_collect(const struct hm_machine_header *header,
                                  struct hm_machine_payload payload, const struct hm_key *key,
                                  struct hm_buf *out, struct hm_buf *error)
{
    HM_LOCAL(collection, collection);
    HM_LOCAL(hm_buf, names);
    HM_LOCAL(hm_buf, tar);
    const struct hm_nginx_files nginx = hm_nginx_locate_files();
    enum hm_status status = add_trees(&collection, &nginx, error);
    if (status == HM_OK) {
        list_names(&collection, &names);
        status = run_tar(hm_buf_view(&names), &tar, error);
    }
    if (status == HM_OK) {
        payload.nginx_directory = hm_bytes_of_text(nginx.directory);
        payload.reads_containers = access(CONTAINERS_LINK, F_OK) == 0;
        payload.links = collection.links;
        payload.links_count = (uint32_t)collection.link_count;
        payload.tar = hm_buf_view(&tar);
        hm_machine_archive_seal(*header, &payload, key, out);
    }
    hm_wipe(tar.data, tar.size);

    /* An archive that a restore would refuse must not replace the previous archive. */
    HM_LOCAL(hm_machine_archive, written);
    if (status == HM_OK) {
        status = hm_machine_archive_read_header(hm_buf_view(out), &written, error);
    }
    return status == HM_OK ? hm_machine_archive_open(&written, key, error) : status;
}
