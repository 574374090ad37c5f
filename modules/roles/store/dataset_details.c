#include "modules/roles/store/dataset_details.h"

#include <hivemind/base.h>
#include <hivemind/json.h>

#include <dirent.h>
#include <string.h>
#include <sys/stat.h>

static constexpr size_t ID_DIGITS = 16;

struct leftover {
    const char *path;
    time_t changed_at;
};

static bool has_replica_elsewhere(const struct hm_module_ctx *ctx,
                                  const struct hm_store_dataset *dataset)
{
    const struct hm_dataset *record = &dataset->record.dataset;
    return HM_FIND(record->replicas, record->replicas_count, replica,
                   !hm_name_equal(&replica->name, hm_module_name(ctx)));
}

/* A stopped store node is a member for only some seconds after a restore, but stays in the records
 * of its datasets. */
static bool has_other_store_node(struct hm_module_ctx *ctx)
{
    const struct hm_store *store = hm_module_state(ctx);
    const struct hm_module_member *member;
    for (size_t cursor = 0; (member = hm_module_next_member(ctx, &cursor));) {
        if (hm_module_member_has_role(member, HM_STORE_ROLE) &&
            !hm_name_equal(&member->name, hm_module_name(ctx))) {
            return true;
        }
    }
    for (const struct hm_store_dataset *one = store->datasets; one; one = one->next) {
        if (has_replica_elsewhere(ctx, one)) {
            return true;
        }
    }
    return false;
}

/* Returns true for a file name of the form DATASET-ID.SUFFIX. */
static bool is_named_after(const char *file, const struct hm_name *dataset)
{
    if (strncmp(file, dataset->text, dataset->size) != 0 || file[dataset->size] != '-') {
        return false;
    }
    const char *id = file + dataset->size + 1;
    return strspn(id, "0123456789abcdef") == ID_DIGITS && id[ID_DIGITS] == '.';
}

static bool contains_rows(const char *file)
{
    const char *suffix = strrchr(file, '.') + 1;
    return strcmp(suffix, "db") == 0 || strcmp(suffix, HM_STORE_QUARANTINE) == 0;
}

static int compare_ages(const void *left, const void *right)
{
    const struct leftover *a = left;
    const struct leftover *b = right;
    return (a->changed_at > b->changed_at) - (a->changed_at < b->changed_at);
}

/* Returns null if the directory cannot be read. */
static json_t *describe_machine(struct hm_module_ctx *ctx, const struct hm_store_dataset *dataset)
{
    const struct hm_store *store = hm_module_state(ctx);
    HM_LOCAL(hm_arena, arena);
    HM_LOCAL(hm_buf, path);
    HM_AUTO_FREE struct leftover *leftovers = nullptr;
    size_t leftover_count = 0;
    bool has_file = false;
    bool has_replica_file = false;
    hm_buf_printf(&path, "%s/store/", store->directory);
    const size_t directory_size = path.size;
    DIR *directory = opendir(hm_buf_text(&path));
    if (!directory) {
        return nullptr;
    }
    for (const struct dirent *entry; (entry = readdir(directory));) {
        if (!is_named_after(entry->d_name, &dataset->name)) {
            continue;
        }
        struct stat about;
        has_file = true;
        path.size = directory_size;
        hm_buf_append_text(&path, entry->d_name);
        if (hm_store_is_file_of(store, dataset, hm_buf_text(&path))) {
            has_replica_file = true;
        } else if (contains_rows(entry->d_name) && stat(hm_buf_text(&path), &about) == 0) {
            HM_APPEND(leftovers, leftover_count) = (struct leftover){
                hm_arena_text(&arena, hm_buf_text(&path), path.size), about.st_mtime};
        }
    }
    closedir(directory);
    HM_SORT(leftovers, leftover_count, compare_ages);
    json_t *paths = json_array();
    HM_EACH(leftovers, leftover_count, leftover) {
        json_array_append_new(paths, json_string(leftover->path));
    }
    return json_pack("{s:b, s:b, s:b, s:b, s:o}", "has_only_own_replicas",
                     !has_replica_elsewhere(ctx, dataset), "has_other_store_node",
                     has_other_store_node(ctx), "has_file", has_file, "has_replica_file",
                     has_replica_file, "leftovers", paths);
}

void hm_store_report_details(struct hm_module_ctx *ctx, const struct hm_store_dataset *dataset,
                             bool is_local_client, struct hm_buf *out)
{
    HM_LOCAL(hm_buf, text);
    hm_store_report_status(ctx, &text);
    json_auto_t *all = json_loadb((const char *)text.data, text.size, 0, nullptr);
    json_auto_t *selected = json_array();
    json_t *status;
    size_t i;
    json_array_foreach(all, i, status) {
        if (hm_name_is(&dataset->name, hm_json_text_at(status, "dataset"))) {
            json_object_set_new(
                status, "id",
                json_sprintf("%016llx", (unsigned long long)dataset->record.dataset.id));
            if (is_local_client) {
                json_object_set_new(status, "local", describe_machine(ctx, dataset));
            }
            json_array_append(selected, status);
        }
    }
    hm_json_append(selected, JSON_COMPACT, out);
}
