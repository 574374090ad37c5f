/* Manages datasets and the placement of their replicas. Each dataset has a committed record. */
#include "modules/roles/store/clock_file.h"
#include "modules/roles/store/drop_marker.h"
#include "modules/roles/store/replica_clock.h"
#include "modules/roles/store/store.h"

#include <hivemind/base.h>
#include <hivemind/records.h>
#include <hivemind/system.h>

#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define REPLICAS_DEFAULT  3u
#define WRITE_MS          5000u
#define CONFLICT_RETRY_MS 50u               /* retry delay after a write conflict */
#define REPLACE_AFTER_MS  600000u           /* offline time until a replica is replaced */
#define REPLICA_EXPIRY_MS (7 * 86400000ull) /* offline time until a replica is removed */

#define DROPPED_MAX 16u
#define DELAY_MS    3000u /* expected replication delay */
/* Delay before a node rejoins a dataset that it left, because it may be leaving the cluster. */
#define SETTLE_MS 60000u

bool hm_store_has_dropped_role(const struct hm_module_ctx *ctx, const struct hm_id *node)
{
    const struct hm_module_member *member = hm_module_find_member(ctx, node);
    return member && !hm_module_member_has_role(member, HM_STORE_ROLE);
}

size_t hm_store_replica_index(const struct hm_dataset *dataset, const struct hm_id *node)
{
    size_t replica_index = 0;
    while (replica_index < dataset->replicas_count &&
           !hm_id_equal(&dataset->replicas[replica_index].node, node)) {
        replica_index++;
    }
    return replica_index;
}

/* ---- applying dataset records ---- */

static struct hm_store_dataset *find_dataset(const struct hm_store *store,
                                             const struct hm_name *name)
{
    struct hm_store_dataset *dataset = store->datasets;
    while (dataset && !hm_name_equal(&dataset->name, name)) {
        dataset = dataset->next;
    }
    return dataset;
}

static void close_replica(struct hm_store_files *files)
{
    if (files->is_open) {
        HM_SCOPED_LOCK(&files->lock);
        files->is_undone |= files->replica.is_open;
        hm_store_replica_save_clean_stop(&files->replica);
        hm_store_replica_close(&files->replica);
        hm_store_file_close(&files->reads);
        files->is_open = false;
    }
}

/* Opens the replica's file. A corrupt file is quarantined together with its write-ahead log, and
 * the replica is resynchronized from another replica. If there is no other replica, the dataset
 * stays unavailable while the quarantined file exists, because an empty dataset would look
 * valid. */
static enum hm_status open_replica(struct hm_store_job *job, bool is_damaged)
{
    static const char *const suffixes[] = {"", "-wal"};
    struct hm_store_files *files = job->files;
    const struct hm_dataset *dataset = &job->message.dataset;
    const struct hm_dataset_replica *own = &dataset->replicas[job->peer];
    HM_LOCAL(hm_buf, from);
    HM_LOCAL(hm_buf, aside);
    uint64_t now_ms = hm_wall_ms();
    hm_buf_printf(&aside, "%s.damaged", files->path);
    bool is_lost = access(files->path, F_OK) != 0 && access(hm_buf_text(&aside), F_OK) == 0;
    enum hm_status status = is_damaged || is_lost
                                ? HM_DAMAGED
                                : hm_store_replica_open(&files->replica, files->path, dataset->id,
                                                        own->number, own->added, now_ms);
    for (size_t i = 0; i < HM_COUNT(suffixes) && status == HM_DAMAGED && !is_lost; i++) {
        hm_buf_clear(&from);
        hm_buf_clear(&job->why);
        hm_buf_printf(&from, "%s%s", files->path, suffixes[i]);
        hm_buf_printf(&job->why, "%s%s", hm_buf_text(&aside), suffixes[i]);
        (void)!rename(hm_buf_text(&from), hm_buf_text(&job->why));
    }
    if (status == HM_DAMAGED && dataset->replicas_count > 1) {
        status = hm_store_replica_open(&files->replica, files->path, dataset->id, own->number,
                                       own->added, now_ms);
        files->replica.must_copy = true;
        /* The file's user_version is the time at which its replica was added. -1 matches no
         * replica, so the file waits for a copy after a restart, too. */
        if (status == HM_OK) {
            hm_store_run(&files->replica.file, "PRAGMA user_version = -1");
        }
    }
    return status;
}

static void run_open(struct hm_store_job *job)
{
    struct hm_store_files *files = job->files;
    const struct hm_dataset *dataset = &job->message.dataset;
    uint64_t now_ms = hm_wall_ms();
    if (!hm_store_read_body(job, HM_KIND_dataset)) {
        return;
    }
    const struct hm_dataset_replica *own = &dataset->replicas[job->peer];
    bool is_damaged = files->is_open && files->replica.is_damaged;
    if (is_damaged || files->replica.added != own->added) {
        close_replica(files);
    }
    if (!files->is_open) {
        job->status = open_replica(job, is_damaged);
        files->is_open = job->status == HM_OK;
    }
    if (files->is_open) {
        hm_store_replica_set_list(&files->replica, job->list, dataset, now_ms);
    }
}

static void record_open(struct hm_module_ctx *ctx, struct hm_store_job *job)
{
    if (job->why.size) {
        hm_module_log(ctx, HM_LOG_ERROR, "dataset corrupt", "dataset=%s moved_to=%s.damaged",
                      job->dataset->name.text, job->files->path);
    } else if (job->status != HM_OK && job->dataset->status != job->status) {
        hm_module_log(ctx, HM_LOG_ERROR, "cannot open dataset", "dataset=%s file=%s reason=\"%s\"",
                      job->dataset->name.text, job->files->path, hm_status_text(job->status));
    }
    if (job->status != HM_OK) {
        job->dataset->status = job->status;
        job->dataset->is_ready = false;
        job->dataset->index = 0; /* reapply the record, which opens the files again */
    }
    hm_store_job_free(job);
}

static void run_close(struct hm_store_job *job)
{
    struct hm_store_files *files = job->files;
    close_replica(files);
    HM_SCOPED_LOCK(&files->lock);
    hm_store_file_close(&files->reads);
    files->is_closed = true;
}

void hm_store_close(struct hm_module_ctx *ctx, struct hm_store_dataset *dataset)
{
    if (dataset->files) {
        hm_store_add_job(ctx, hm_store_job_new(dataset, run_close, hm_store_end_job));
        dataset->files = NULL;
        dataset->is_ready = false;
        dataset->is_pulling = false;
    }
}

static void print_path(const struct hm_store *store, const struct hm_name *name, uint64_t id,
                       struct hm_buf *out)
{
    hm_buf_clear(out);
    hm_buf_printf(out, "%s/store/%s-%016llx.db", store->directory, name->text,
                  (unsigned long long)id);
}

/* Removes a dataset's files. Runs in the writer thread, after the files were closed. */
static void run_remove(struct hm_store_job *job)
{
    static const char *const suffixes[] = {"", "-wal", "-shm", HM_STORE_CLOCK_SUFFIX};
    struct hm_buf *path = &job->body;
    size_t size = path->size;
    for (size_t i = 0; i < HM_COUNT(suffixes); i++) {
        path->size = size;
        hm_buf_append_text(path, suffixes[i]);
        (void)!unlink(hm_buf_text(path));
    }
}

/* Removes a dataset's files. The main file is unlinked immediately, so that return_to_dataset
 * cannot find it. */
static void remove_files(struct hm_store *store, const struct hm_store_dataset *dataset,
                         uint64_t id)
{
    struct hm_store_job *job = hm_store_job_new(NULL, run_remove, hm_store_end_job);
    print_path(store, &dataset->name, id, &job->body);
    (void)!unlink(hm_buf_text(&job->body));
    hm_worker_add(&store->writer, job);
}

static void follow_record(struct hm_module_ctx *ctx, struct hm_store_dataset *dataset,
                          const struct hm_module_record *record, bool is_resync)
{
    struct hm_store *store = hm_module_state(ctx);
    struct hm_id id = hm_module_node_id(ctx);
    uint64_t id_before = dataset->record.dataset.id;
    HM_LOCAL(hm_buf, path);
    hm_arena_clear(&dataset->arena);
    /* A ready replica cancels the delay before this node adds itself to the record. The delay is
     * set below, after a start or a restore. */
    if (dataset->is_ready) {
        dataset->returns_ms = 0;
    }
    /* After a restore, the dead machines in the backup remain members for a while. A node that
     * has just started cannot detect whether a restore happened. */
    if (record->index < dataset->index || !dataset->index) {
        dataset->returns_ms = hm_wall_ms() + SETTLE_MS;
    }
    dataset->index = record->index;
    dataset->followed_ms = hm_wall_ms();
    memset(dataset->peers, 0, sizeof dataset->peers);
    dataset->passed_ms = 0;
    if (hm_store_decode(hm_arena_copy(&dataset->arena, record->value), HM_KIND_dataset,
                        &dataset->arena, &dataset->record) != HM_OK) {
        dataset->record = (struct hm_store_message){0};
    }
    if (dataset->record.dataset.id != id_before) {
        hm_write_history_fini(&dataset->history);
    }
    dataset->own = hm_store_replica_index(&dataset->record.dataset, &id);
    bool has_replica = dataset->own < dataset->record.dataset.replicas_count;
    /* After an initial sync, the record may come from a backup that is older than this replica. */
    dataset->is_elsewhere &= has_replica || (dataset->files && !is_resync);
    if (!has_replica || dataset->record.dataset.id != id_before) {
        hm_store_close(ctx, dataset);
    }
    if (!has_replica && dataset->is_elsewhere && dataset->record.dataset.id == id_before) {
        remove_files(store, dataset, id_before);
    }
    HM_EACH(dataset->record.dataset.dropped, dataset->record.dataset.dropped_count, dropped) {
        if (store->directory) {
            hm_drop_marker_write(store->directory, &dataset->name, dropped->id);
        }
        remove_files(store, dataset, dropped->id);
        print_path(store, &dataset->name, dropped->id, &path);
        /* The backup from a resync is kept until the dataset is dropped. */
        hm_buf_append_text(&path, "." HM_STORE_BACKUP_SUFFIX);
        (void)!unlink(hm_buf_text(&path));
    }
    if (has_replica && store->directory) {
        if (!dataset->files) {
            print_path(store, &dataset->name, dataset->record.dataset.id, &path);
            dataset->files = hm_alloc(1, sizeof *dataset->files + path.size + 1);
            memcpy(dataset->files->path, path.data, path.size);
            pthread_mutex_init(&dataset->files->lock, NULL);
            dataset->files->free_bytes = &store->free_bytes;
            dataset->files->next = store->files;
            store->files = dataset->files;
            dataset->opened_ms = hm_wall_ms();
        }
        struct hm_store_job *job = hm_store_job_new(dataset, run_open, record_open);
        job->peer = dataset->own;
        job->list = record->index;
        hm_buf_append(&job->body, record->value.data, record->value.size);
        hm_store_add_job(ctx, job);
        dataset->is_healing = true; /* pull from the peers without delay */
        hm_store_exchange(ctx, dataset);
    }
}

/* Applies a record unless it has been applied already. */
static void follow_if_changed(struct hm_module_ctx *ctx, const struct hm_module_record *record,
                              bool is_resync)
{
    struct hm_store *store = hm_module_state(ctx);
    struct hm_name name;
    if (!hm_name_set(&name, (const char *)record->key.data, record->key.size) ||
        !hm_name_is_label(&name)) {
        return; /* a forged record; the name would be used in paths and commands */
    }
    struct hm_store_dataset *dataset = find_dataset(store, &name);
    if (!dataset) {
        dataset = hm_alloc(1, sizeof *dataset);
        dataset->name = name;
        dataset->next = store->datasets;
        store->datasets = dataset;
    }
    if (dataset->index != record->index) {
        follow_record(ctx, dataset, record, is_resync);
    }
}

void hm_store_follow_record(struct hm_module_ctx *ctx, struct hm_bytes key)
{
    const struct hm_module_record *record = hm_role_record(ctx, HM_STORE_SCOPE, key);
    if (record) {
        follow_if_changed(ctx, record, false);
    }
}

void hm_store_follow_all_records(struct hm_module_ctx *ctx)
{
    const struct hm_module_record *record;
    for (size_t cursor = 0; (record = hm_role_next_record(ctx, HM_STORE_SCOPE, &cursor));) {
        follow_if_changed(ctx, record, true);
    }
}

/* ---- choosing nodes ---- */

static bool locate_node(const struct hm_module_ctx *ctx, const struct hm_name *node,
                        struct hm_location *out)
{
    struct hm_module_host host;
    return hm_module_find_host(ctx, node, &host) &&
           hm_location_of_tags(host.tags, host.tag_count, out);
}

/* Returns the distance from a node to the nearest replica, or 0 if the node has no location. */
static double distance_km(const struct hm_module_ctx *ctx, const struct hm_name *node,
                          const struct hm_dataset *dataset)
{
    struct hm_location local_location;
    struct hm_location other_location;
    double nearest = 1e9;
    if (!locate_node(ctx, node, &local_location)) {
        return 0;
    }
    for (uint32_t i = 0; i < dataset->replicas_count; i++) {
        if (locate_node(ctx, &dataset->replicas[i].name, &other_location)) {
            double distance = hm_location_distance_km(&local_location, &other_location);
            if (distance < nearest) {
                nearest = distance;
            }
        }
    }
    return nearest;
}

/* Chooses the store member without a replica that is farthest from all replicas. Ties are broken
 * by a hash of the dataset and node ids, to spread datasets. If `name` is not empty, only that
 * node is considered. Returns NULL if no node qualifies. */
static const struct hm_module_member *choose_node(const struct hm_module_ctx *ctx,
                                                  const struct hm_dataset *dataset,
                                                  const struct hm_name *name)
{
    const struct hm_module_member *member;
    const struct hm_module_member *best = NULL;
    double best_km = -1;
    uint64_t best_hash = 0;
    for (size_t cursor = 0; (member = hm_module_next_member(ctx, &cursor));) {
        double km = distance_km(ctx, &member->name, dataset);
        uint64_t hash = hm_hash_id(dataset->id, &member->id);
        bool is_eligible = hm_module_member_has_role(member, HM_STORE_ROLE) &&
                           hm_store_replica_index(dataset, &member->id) == dataset->replicas_count;
        bool matches_name = name->size == 0 || hm_name_equal(name, &member->name);
        bool is_better = km > best_km || (km == best_km && hash > best_hash);
        if (is_eligible && matches_name && is_better) {
            best = member;
            best_km = km;
            best_hash = hash;
        }
    }
    return best;
}

/* ---- changing a record ---- */

/* An editable copy of a dataset record. */
struct draft {
    struct hm_dataset dataset;
    struct hm_dataset_replica replicas[HM_STORE_REPLICAS_MAX + 1];
    struct hm_dataset_id dropped[DROPPED_MAX + 1];
};

static void begin_draft(struct draft *draft, const struct hm_store_dataset *present)
{
    *draft = (struct draft){0};
    if (present) {
        draft->dataset = present->record.dataset;
        memcpy(draft->replicas, draft->dataset.replicas,
               draft->dataset.replicas_count * sizeof *draft->replicas);
        memcpy(draft->dropped, draft->dataset.dropped,
               draft->dataset.dropped_count * sizeof *draft->dropped);
    }
    draft->dataset.replicas = draft->replicas;
    draft->dataset.dropped = draft->dropped;
}

static bool add_replica(const struct hm_module_ctx *ctx, struct draft *draft,
                        const struct hm_name *name, uint32_t added)
{
    struct hm_dataset *dataset = &draft->dataset;
    const struct hm_module_member *member = choose_node(ctx, dataset, name);
    struct hm_dataset_replica replica = {.added = added};
    if (!member || dataset->replicas_count == HM_STORE_REPLICAS_MAX) {
        return false;
    }
    replica.node = member->id;
    replica.name = member->name;
    /* Find the lowest free replica number. */
    for (uint32_t i = 0; i < dataset->replicas_count; i++) {
        if (dataset->replicas[i].number == replica.number) {
            replica.number++;
            i = UINT32_MAX;
        }
    }
    dataset->replicas[dataset->replicas_count++] = replica;
    return true;
}

/* Returns true if the replica's node is still a member with the store role. */
static bool is_store_member(const struct hm_module_ctx *ctx,
                            const struct hm_dataset_replica *replica)
{
    const struct hm_module_member *member = hm_module_find_member(ctx, &replica->node);
    return member && hm_module_member_has_role(member, HM_STORE_ROLE);
}

static bool has_store_member(const struct hm_module_ctx *ctx, const struct hm_dataset *dataset)
{
    return HM_FIND(dataset->replicas, dataset->replicas_count, replica,
                   is_store_member(ctx, replica));
}

/* Marks a dataset as dropped. If none of its nodes is currently a store member, the caller keeps
 * the files, because those nodes may still return. */
static void drop_dataset(struct draft *draft, bool removes_files)
{
    if (removes_files) {
        memmove(&draft->dropped[1], &draft->dropped[0],
                sizeof draft->dropped - sizeof *draft->dropped);
        draft->dropped[0].id = draft->dataset.id;
        draft->dataset.dropped_count = hm_min(draft->dataset.dropped_count + 1, DROPPED_MAX);
    }
    draft->dataset.replicas_count = 0;
    draft->dataset.id = 0;
}

/* Writes the record on condition that it is unchanged. Returns the write's number. */
static uint64_t write_draft(struct hm_module_ctx *ctx, const struct hm_name *name, uint64_t index,
                            const struct draft *draft)
{
    HM_LOCAL(hm_buf, value);
    hm_store_encode(&value,
                    &(struct hm_store_message){.kind = HM_KIND_dataset, .dataset = draft->dataset});
    return hm_role_write(ctx, HM_STORE_SCOPE, hm_name_bytes(name), index, hm_buf_view(&value),
                         WRITE_MS);
}

/* ---- commands ---- */

struct hm_store_dataset *hm_store_look_up(const struct hm_store *store, const struct hm_name *name,
                                          struct hm_store_job *job)
{
    struct hm_store_dataset *dataset = find_dataset(store, name);
    const char *near = NULL;
    if (dataset && dataset->record.dataset.id) {
        return dataset;
    }
    for (const struct hm_store_dataset *one = store->datasets; one; one = one->next) {
        if (one->record.dataset.id) {
            near = hm_text_best_match(name->text, near, one->name.text);
        }
    }
    job->status = HM_NOT_FOUND;
    hm_buf_printf(&job->why, "dataset %s does not exist: ", name->text);
    if (near) {
        hm_buf_printf(&job->why, "did you mean %s?", near);
    } else {
        hm_buf_printf(&job->why, "create it with `hivemind store create %s`", name->text);
    }
    return NULL;
}

/* Applies a command to the draft. On HM_OK, the caller writes the draft. */
static enum hm_status change_draft(const struct hm_module_ctx *ctx, struct draft *draft,
                                   const struct hm_store_manage *requested, struct hm_buf *why)
{
    struct hm_dataset *dataset = &draft->dataset;
    const char *name = requested->dataset.text;
    size_t replica_index = 0;
    while (replica_index < dataset->replicas_count &&
           !hm_name_equal(&dataset->replicas[replica_index].name, &requested->node)) {
        replica_index++;
    }
    switch (requested->what) {
    case HM_STORE_CREATE:
        /* A record with replicas and without an id is forged, and counts as a dropped dataset. */
        dataset->replicas_count = dataset->id ? dataset->replicas_count : 0;
        if (dataset->replicas_count) {
            hm_buf_printf(why, "dataset %s already exists", name);
            if (!has_store_member(ctx, dataset)) {
                hm_buf_printf(why,
                              ", but all its replicas are offline. Start node %s, or, if the "
                              "replicas are permanently lost, run `hivemind store drop %s` first, "
                              "which discards their rows",
                              dataset->replicas->name.text, name);
            }
            return HM_EXISTS;
        }
        dataset->copies = requested->copies ? requested->copies : REPLICAS_DEFAULT;
        dataset->id = strtoull(requested->node.text, nullptr, 16);
        if (!dataset->id) {
            randombytes_buf(&dataset->id, sizeof dataset->id);
        }
        while (dataset->replicas_count < dataset->copies &&
               add_replica(ctx, draft, &(struct hm_name){0}, 0)) {
        }
        if (!dataset->replicas_count) { /* this node only just got the role */
            hm_buf_append_text(why, "no member has the store role yet: try again in a few seconds");
            return HM_NOT_READY;
        }
        return HM_OK;
    case HM_STORE_DROP:
        if (hm_name_is(&requested->node, HM_STORE_ONLY_IF_GONE) && has_store_member(ctx, dataset)) {
            hm_buf_printf(why, "a replica of dataset %s has returned", name);
            return HM_EXISTS;
        }
        drop_dataset(draft, has_store_member(ctx, dataset));
        return HM_OK;
    case HM_STORE_ADD:
        if (replica_index < dataset->replicas_count ||
            !add_replica(ctx, draft, &requested->node, (uint32_t)(hm_wall_ms() / 1000))) {
            hm_buf_printf(why, "%s %s", requested->node.text,
                          replica_index < dataset->replicas_count
                              ? "already has a replica"
                              : "is not a member with the store role");
            return HM_BAD_ARGUMENT;
        }
        dataset->copies = (uint8_t)hm_max(dataset->copies, dataset->replicas_count);
        return HM_OK;
    default:
        if (replica_index == dataset->replicas_count || dataset->replicas_count == 1) {
            hm_buf_printf(
                why, "%s %s", requested->node.text,
                replica_index == dataset->replicas_count
                    ? "has no replica of this dataset"
                    : "has the only replica: to delete the dataset, run `hivemind store drop`");
            return HM_BAD_ARGUMENT;
        }
        if (!requested->copies &&
            hm_module_find_member(ctx, &draft->replicas[replica_index].node)) {
            dataset->copies = (uint8_t)(dataset->replicas_count - 1);
        } /* otherwise `copies` stays, and another node replaces the replica */
        HM_REMOVE(dataset->replicas, dataset->replicas_count, replica_index, 1);
        return HM_OK;
    }
}

/* Returns true if this replica recently had all changes of replica `replica_index`. That is never
 * the case if the other replica is rejected for clock skew. */
static bool has_all_of(const struct hm_store_dataset *dataset, size_t replica_index)
{
    uint64_t late_ms = (uint64_t)DELAY_MS * dataset->record.dataset.replicas_count;
    return dataset->peers[replica_index].caught_up_ms + late_ms > (uint64_t)hm_wall_ms();
}

/* Returns true if the replica on `node` can be removed safely: this node's replica remains, and
 * has all of its changes unless it is offline. Other replicas may still be resynchronizing. */
static bool may_remove(const struct hm_store_dataset *dataset, const struct hm_name *node)
{
    size_t i = 0;
    while (!hm_name_equal(&dataset->record.dataset.replicas[i].name, node)) {
        i++;
    }
    return dataset->is_ready && i != dataset->own &&
           (has_all_of(dataset, i) || dataset->peers[i].is_offline);
}

static void describe_replicas(const struct hm_name *name, const struct hm_dataset *dataset,
                              struct hm_buf *out)
{
    hm_buf_printf(out, "{\"dataset\":\"%s\",\"replicas\":[", name->text);
    for (uint32_t i = 0; i < dataset->replicas_count; i++) {
        hm_buf_append_text(out, i ? "," : "");
        hm_utf8_put_json(out, dataset->replicas[i].name.text, dataset->replicas[i].name.size);
    }
    hm_buf_append_text(out, "]}");
}

/* Finishes a command. After a write conflict, retries on the newer record, but only for a few
 * seconds, because this node may be unable to read that record. */
static void finish_dataset_command(struct hm_module_ctx *ctx, struct hm_store_job *job,
                                   const struct hm_reply *answer)
{
    if (answer->status == HM_CONFLICT && hm_module_now(ctx) < job->until) {
        struct hm_store *store = hm_module_state(ctx);
        hm_buf_clear(&job->answer);
        job->next = store->until_newer_record;
        store->until_newer_record = job;
        hm_module_wake(ctx, hm_module_now(ctx) + CONFLICT_RETRY_MS);
        return;
    }
    job->status = answer->status;
    hm_buf_append(&job->why, answer->reason.data, answer->reason.size);
    hm_store_end_job(ctx, job);
}

void hm_store_manage(struct hm_module_ctx *ctx, struct hm_store_job *job)
{
    struct hm_store *store = hm_module_state(ctx);
    const struct hm_store_manage *requested = &job->message.store_manage;
    struct draft draft;
    if (!hm_store_read_body(job, HM_KIND_store_manage)) {
        hm_store_end_job(ctx, job);
        return;
    }
    const struct hm_store_dataset *dataset = find_dataset(store, &requested->dataset);
    begin_draft(&draft, dataset);
    if (!hm_name_is_label(&requested->dataset)) {
        job->status = HM_BAD_ARGUMENT;
        hm_buf_append_text(&job->why, "invalid dataset name: use at most 63 letters, digits and "
                                      "hyphens, with no hyphen at the start or end");
    } else if (requested->what == HM_STORE_CREATE ||
               hm_store_look_up(store, &requested->dataset, job)) {
        job->status = change_draft(ctx, &draft, requested, &job->why);
    }
    if (job->status != HM_OK) {
        hm_store_end_job(ctx, job);
        return;
    }
    if (requested->what == HM_STORE_REMOVE && !may_remove(dataset, &requested->node)) {
        job->dataset = find_dataset(store, &requested->dataset);
        hm_store_forward_job(ctx, job);
        return;
    }
    describe_replicas(&requested->dataset, &draft.dataset, &job->answer);
    /* A dataset whose file cannot be opened has no index, but can still be dropped. */
    const struct hm_module_record *record =
        hm_role_record(ctx, HM_STORE_SCOPE, hm_name_bytes(&requested->dataset));
    uint64_t index = dataset ? dataset->index : 0;
    if (!index && record && requested->what == HM_STORE_DROP) {
        index = record->index;
    }
    job->call = write_draft(ctx, &requested->dataset, index, &draft);
    job->answered = finish_dataset_command;
    job->next = store->called;
    store->called = job;
}

void hm_store_on_manage(struct hm_module_ctx *ctx, struct hm_store_job *job)
{
    const struct hm_store *store = hm_module_state(ctx);
    job->until = hm_module_now(ctx) + WRITE_MS;
    /* An empty body means that this node is about to leave the cluster: remove its next
     * replica that is not the only one. If two nodes leave concurrently, the conditional
     * write lets only one of them succeed. */
    for (const struct hm_store_dataset *one = store->datasets; one && !job->body.size;
         one = one->next) {
        const struct hm_dataset *record = &one->record.dataset;
        if (one->own < record->replicas_count &&
            HM_FIND(record->replicas, record->replicas_count, other,
                    other != &record->replicas[one->own] && is_store_member(ctx, other))) {
            hm_store_encode(&job->body,
                            &HM_STORE_MSG(store_manage, .what = HM_STORE_REMOVE,
                                          .dataset = one->name, .copies = record->copies,
                                          .node = record->replicas[one->own].name));
        }
    }
    hm_store_manage(ctx, job);
}

void hm_store_retry_commands(struct hm_module_ctx *ctx)
{
    struct hm_store *store = hm_module_state(ctx);
    for (struct hm_store_job *job; (job = store->until_newer_record);) {
        store->until_newer_record = job->next;
        hm_store_manage(ctx, job);
    }
}

/* ---- replacing lost replicas ---- */

bool hm_store_is_sole_replica(const struct hm_module_ctx *ctx,
                              const struct hm_store_dataset *dataset)
{
    bool only = dataset->files != NULL;
    for (size_t i = 0; i < dataset->record.dataset.replicas_count; i++) {
        only &= i == dataset->own || dataset->peers[i].is_offline ||
                !dataset->peers[i].caught_up_ms ||
                !is_store_member(ctx, &dataset->record.dataset.replicas[i]);
    }
    return only;
}

/* Returns the latest known times of a replica: its last activity and its last write. */
static struct hm_store_known latest_of(const struct hm_store_dataset *dataset, size_t replica_index)
{
    struct hm_store_known latest = {0};
    HM_EACH(dataset->vector.writers, dataset->vector.writers_count, known) {
        if (HM_STORE_NUMBER(known->writer) ==
            dataset->record.dataset.replicas[replica_index].number) {
            latest.known = hm_max(latest.known, known->known);
            latest.wrote = hm_max(latest.wrote, known->wrote);
        }
    }
    return latest;
}

/* Returns the Unix time of the last contact with a replica, or at least the time at which this
 * node opened the dataset. */
static uint64_t contact_ms(const struct hm_store_dataset *dataset, size_t replica_index)
{
    uint64_t last_contact = hm_max(dataset->opened_ms, dataset->peers[replica_index].caught_up_ms);
    return hm_max(last_contact, HM_STORE_MS(latest_of(dataset, replica_index).known));
}

/* Re-adds this node to a dataset whose file it still has, because the file may hold the only
 * copy of some rows. A node that rejoined under a new id (`control rejoin`) reclaims its old
 * entry. A node that was removed while offline becomes a new replica, which requires another
 * live replica to copy from. */
static void return_to_dataset(struct hm_module_ctx *ctx, const struct hm_store_dataset *dataset)
{
    const struct hm_store *store = hm_module_state(ctx);
    const struct hm_name *own = hm_module_name(ctx);
    struct draft draft;
    HM_LOCAL(hm_buf, path);
    begin_draft(&draft, dataset);
    struct hm_dataset_replica *before =
        HM_FIND(draft.replicas, draft.dataset.replicas_count, one, hm_name_equal(&one->name, own));
    print_path(store, &dataset->name, draft.dataset.id, &path);
    if (before) {
        before->node = hm_module_node_id(ctx);
    }
    uint64_t now = hm_wall_ms();
    bool may_add = now >= dataset->returns_ms && has_store_member(ctx, &draft.dataset);
    if (access(hm_buf_text(&path), F_OK) == 0 &&
        (before || (may_add && add_replica(ctx, &draft, own, (uint32_t)(now / 1000))))) {
        write_draft(ctx, &dataset->name, dataset->index, &draft);
    }
}

bool hm_store_is_file_of(const struct hm_store *store, const struct hm_store_dataset *dataset,
                         const char *file)
{
    HM_LOCAL(hm_buf, path);
    print_path(store, &dataset->name, dataset->record.dataset.id, &path);
    return strcmp(hm_buf_text(&path), file) == 0;
}

void hm_store_repair(struct hm_module_ctx *ctx, struct hm_store_dataset *dataset)
{
    const struct hm_store *store = hm_module_state(ctx);
    uint64_t now = hm_wall_ms();
    uint32_t count = dataset->record.dataset.replicas_count;
    size_t gone = count;
    size_t expired_index = count;
    size_t substitute = count;
    uint32_t member_count = 0;
    struct draft draft;
    /* No command deletes a record, so this dataset was created after the backup that was
     * restored. */
    if (hm_module_has_state(ctx) &&
        !hm_role_record(ctx, HM_STORE_SCOPE, hm_name_bytes(&dataset->name))) {
        begin_draft(&draft, dataset);
        write_draft(ctx, &dataset->name, 0, &draft);
        return;
    }
    /* A dropped dataset is in use again if a restore has given it a running replica. */
    bool is_in_use = dataset->is_ready || (now >= dataset->returns_ms &&
                                           has_store_member(ctx, &dataset->record.dataset));
    if (is_in_use) {
        hm_drop_marker_remove(store->directory, &dataset->name, dataset->record.dataset.id);
    }
    if (dataset->own == count && count && store->directory) {
        return_to_dataset(ctx, dataset);
    }
    if (!dataset->is_ready || dataset->is_refused) { /* a rejected replica's clock is unreliable */
        return;
    }
    for (size_t i = 0; i < count; i++) {
        uint64_t last_contact = hm_max(contact_ms(dataset, i), dataset->peers[i].answered_ms);
        last_contact =
            hm_max(last_contact, dataset->record.dataset.replicas[i].added * UINT64_C(1000));
        uint64_t offline_ms = i == dataset->own ? 0 : now - hm_min(now, last_contact);
        if (offline_ms < REPLACE_AFTER_MS && i < dataset->own) {
            return; /* the first live replica is responsible for repairs */
        }
        if (offline_ms < REPLACE_AFTER_MS) {
            member_count++;
        } else {
            gone = i;
        }
        if (offline_ms >= REPLICA_EXPIRY_MS &&
            !is_store_member(ctx, &dataset->record.dataset.replicas[i])) {
            expired_index = i;
        }
        bool may_go = dataset->record.dataset.replicas[i].added && has_all_of(dataset, i);
        if (may_go) {
            substitute = i;
        }
    }
    begin_draft(&draft, dataset);
    if (expired_index < count) {
        HM_REMOVE(draft.replicas, draft.dataset.replicas_count, expired_index, 1);
    } else if (member_count < dataset->record.dataset.copies) {
        if (now < dataset->followed_ms + SETTLE_MS ||
            !add_replica(ctx, &draft, &(struct hm_name){0}, (uint32_t)(now / 1000))) {
            return;
        }
    } else if (gone == count && member_count > dataset->record.dataset.copies &&
               substitute < count) {
        HM_REMOVE(draft.replicas, draft.dataset.replicas_count, substitute, 1);
    } else {
        return;
    }
    hm_module_log(ctx, HM_LOG_INFO, "replicas changed", "dataset=%s before=%u now=%u",
                  dataset->name.text, count, draft.dataset.replicas_count);
    write_draft(ctx, &dataset->name, dataset->index, &draft);
}

/* ---- status ---- */

uint64_t hm_store_delay_ms(const struct hm_store_dataset *dataset)
{
    uint64_t now = hm_wall_ms();
    uint64_t since = now;
    for (size_t i = 0; i < dataset->record.dataset.replicas_count; i++) {
        if (i != dataset->own) {
            since = hm_min(since, hm_max(dataset->opened_ms, dataset->peers[i].caught_up_ms));
        }
    }
    return now - since > DELAY_MS * dataset->record.dataset.replicas_count ? now - since : 0;
}

const char *hm_store_state(const struct hm_store_dataset *dataset)
{
    return dataset->is_ready && dataset->status == HM_OK ? "ready"
                                                         : hm_status_text(dataset->status);
}

static void describe_replica(const struct hm_module_ctx *ctx,
                             const struct hm_store_dataset *dataset, size_t replica_index,
                             struct hm_buf *out)
{
    const struct hm_dataset_replica *replica = &dataset->record.dataset.replicas[replica_index];
    const struct hm_store_peer *peer = &dataset->peers[replica_index];
    struct hm_location location;
    uint64_t now = hm_wall_ms();
    bool is_own = dataset->files && replica_index == dataset->own;
    hm_buf_append_text(out, "{\"node\":");
    hm_utf8_put_json(out, replica->name.text, replica->name.size);
    const char *state = "ready";
    if (is_own) {
        state = hm_store_state(dataset);
    } else if (!is_store_member(ctx, replica)) {
        state = "gone";
    } else if (peer->is_offline) {
        state = "unreachable";
    } else if (dataset->files && !peer->caught_up_ms) {
        state = hm_status_text(HM_NOT_READY);
    }
    hm_buf_printf(out, ",\"state\":\"%s\"", state);
    if (dataset->files) {
        uint64_t last_contact = is_own ? now : contact_ms(dataset, replica_index);
        hm_buf_printf(out,
                      ",\"latest_write_ms\":%llu,\"delay_ms\":%llu,\"response_ms\":%.3f,"
                      "\"errors\":%.4f,\"last_contact_ms\":%llu",
                      (unsigned long long)HM_STORE_MS(latest_of(dataset, replica_index).wrote),
                      (unsigned long long)(now > last_contact + DELAY_MS ? now - last_contact : 0),
                      peer->response_us / 1e3, peer->errors / 1e6,
                      (unsigned long long)last_contact);
    }
    if (locate_node(ctx, &replica->name, &location)) {
        hm_buf_printf(out, ",\"location\":\"%.10g,%.10g\"", location.latitude, location.longitude);
    }
    hm_buf_append_text(out, "}");
}

/* Returns true if this replica has no record of any write. The replicas' latest write times do
 * not show that, because they omit retired writers (after a restart) and former replicas. */
static bool is_unwritten(const struct hm_store_dataset *dataset)
{
    const struct hm_store_vector *has = &dataset->vector;
    return dataset->files && dataset->is_ready && has->ended == 0 &&
           !HM_FIND(has->writers, has->writers_count, known, known->wrote != 0);
}

void hm_store_report_status(struct hm_module_ctx *ctx, struct hm_buf *out)
{
    struct hm_store *store = hm_module_state(ctx);
    const char *before = "[";
    for (const struct hm_store_dataset *dataset = store->datasets; dataset;
         dataset = dataset->next) {
        if (dataset->record.dataset.id) {
            hm_buf_printf(out, "%s{\"dataset\":\"%s\",\"replica_count\":%u,\"replicas\":[", before,
                          dataset->name.text, dataset->record.dataset.copies);
            for (size_t j = 0; j < dataset->record.dataset.replicas_count; j++) {
                hm_buf_append_text(out, j ? "," : "");
                describe_replica(ctx, dataset, j, out);
            }
            bool was_dropped =
                hm_drop_marker_exists(store->directory, &dataset->name, dataset->record.dataset.id);
            hm_buf_printf(out, "]%s%s}", is_unwritten(dataset) ? ",\"unwritten\":true" : "",
                          was_dropped ? ",\"dropped\":true" : "");
            before = ",";
        }
    }
    hm_buf_append_text(out, *before == '[' ? "[]" : "]");
}
