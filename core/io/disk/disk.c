#include "core/io/disk/disk.h"

#include "core/io/os/loop_handles.h"

#include <hivemind/system.h>

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/statvfs.h>
#include <unistd.h>

#define RECENT_SYNCS     256u /* number of recent sync durations for the percentiles */
#define MEDIAN_SYNCS     15u  /* number of those durations that the median uses */
#define ZERO_BYTES       (256u << 10)
#define RESERVE_EVERY_NS (60 * UINT64_C(1000000000))
#define PATH_BYTES       (HM_DISK_FILE_BYTES_MAX + sizeof HM_DISK_SPARE_SUFFIX)

/* A batch of operations. It goes to the thread, and back to the loop. */
struct batch {
    struct batch *next;
    uint64_t number;
    uint64_t sync_ns;  /* duration of the batch's longest sync; 0: no sync */
    uint64_t failures; /* failures reported by `done` when the batch was submitted */
    enum hm_status status;
    size_t count;
    const struct hm_disk_op *ops; /* followed in memory by their bytes, except those of REPLACE */
};

struct queue {
    struct batch *first;
    struct batch **end; /* where the next batch is linked; NULL: the queue was never used */
};

/* The last file that was written stays open. Only one, because an open descriptor keeps the space
 * of a segment that the other thread has removed. */
struct open_file {
    char name[HM_DISK_FILE_BYTES_MAX];
    int fd; /* 0: no file is open */
};

struct hm_disk {
    uv_async_t *wake;
    void (*done)(void *context, uint64_t number, enum hm_status status);
    void *context;
    bool memory;
    uint64_t failures_logged;
    struct hm_disk_times *times;
    /* Durations of the latest syncs in microseconds; 0: unused slot. */
    uint64_t recent_syncs_us[RECENT_SYNCS];
    uint64_t sorted[RECENT_SYNCS]; /* the same durations, sorted */
    uint64_t timed;                /* total number of syncs measured */

    uv_thread_t thread;
    uv_mutex_t mutex; /* protects the fields up to the next comment */
    uv_cond_t work;
    struct queue todo;
    struct queue finished;
    bool stop;
    uint64_t reserve_used; /* as in struct hm_disk_times */

    bool started; /* the thread is created for the first batch, as some disks never get one */

    /* Used by the thread only. */
    int directory;
    struct open_file open;
    uint64_t failures;
    enum hm_status last_failure;
    uint64_t reserve_at; /* when to check the size of the reserve file next */
};

static void push_batch(struct queue *queue, struct batch *batch)
{
    batch->next = NULL;
    *(queue->first ? queue->end : &queue->first) = batch;
    queue->end = &batch->next;
}

static struct batch *pop_batch(struct queue *queue)
{
    struct batch *batch = queue->first;
    if (batch != NULL) {
        queue->first = batch->next;
    }
    return batch;
}

/* ---- in the thread ---- */

static enum hm_status status_of_errno(void)
{
    switch (errno) {
    case ENOSPC:
    case EDQUOT:
    case EFBIG:
        return HM_NO_SPACE;
    case EEXIST:
        return HM_EXISTS;
    default:
        return HM_IO;
    }
}

static void close_file(struct hm_disk *disk)
{
    if (disk->open.fd != 0) {
        close(disk->open.fd);
        disk->open.fd = 0;
    }
}

static void close_file_if_open(struct hm_disk *disk, const char *name)
{
    if (strcmp(disk->open.name, name) == 0) {
        close_file(disk);
    }
}

/* Opens a file, or returns the open one. -1 with errno. */
static int open_file(struct hm_disk *disk, const char *name)
{
    if (disk->open.fd != 0 && strcmp(disk->open.name, name) == 0) {
        return disk->open.fd;
    }
    int fd = openat(disk->directory, name, O_RDWR | O_CLOEXEC | O_NOFOLLOW);
    if (fd < 0) {
        return -1;
    }
    close_file(disk);
    disk->open.fd = fd;
    snprintf(disk->open.name, sizeof disk->open.name, "%s", name);
    return fd;
}

static enum hm_status write_at(int fd, const uint8_t *data, size_t size, uint64_t offset)
{
    while (size > 0) {
        ssize_t done = pwrite(fd, data, size, (off_t)offset);
        if (done < 0 && errno == EINTR) {
            continue;
        }
        if (done <= 0) {
            return done < 0 ? status_of_errno() : HM_IO;
        }
        data += done;
        size -= (size_t)done;
        offset += (uint64_t)done;
    }
    return HM_OK;
}

/* Creates a file of zeros. Written zeros and not only reserved space: later writes then change no
 * metadata, so that fdatasync only waits for data. */
static enum hm_status allocate_file(struct hm_disk *disk, const struct hm_disk_op *op)
{
    static uint8_t zeros[ZERO_BYTES]; /* not const: zeros in .bss take no space in the program
                                         file */
    int fd = openat(disk->directory, op->file, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    if (fd < 0) {
        return status_of_errno();
    }
    hm_disk_inherit_owner(disk->directory, fd);
    enum hm_status status = HM_OK;
    if (op->size > 0 && fallocate(fd, 0, 0, (off_t)op->size) != 0 && errno != EOPNOTSUPP) {
        status = status_of_errno();
    }
    for (uint64_t at = 0; status == HM_OK && at < op->size;) {
        size_t size = op->size - at < ZERO_BYTES ? (size_t)(op->size - at) : ZERO_BYTES;
        status = write_at(fd, zeros, size, at);
        /* Write back step by step: a sync of the journal waits for everything that is queued at the
         * disk. */
        (void)sync_file_range(fd, (off_t)at, (off_t)size,
                              SYNC_FILE_RANGE_WRITE | SYNC_FILE_RANGE_WAIT_AFTER);
        at += size;
    }
    if (status == HM_OK && (fsync(fd) != 0 || fsync(disk->directory) != 0)) {
        status = status_of_errno();
    }
    close(fd);
    if (status != HM_OK) {
        unlinkat(disk->directory, op->file, 0);
    }
    return status;
}

/* Opens the temporary file for an atomic replacement. For a small file, the temporary file
 * already exists after the first replacement, so overwriting it needs no new space on a full
 * disk. */
static int open_temporary(const struct hm_disk *disk, const char *name)
{
    struct stat about;
    int fd = openat(disk->directory, name, O_WRONLY | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0600);
    if (fd >= 0 && fstat(fd, &about) == 0 && about.st_nlink == 1) {
        return fd;
    }
    /* The file has another hard link whose content must be preserved, so create a new file. */
    hm_close(fd);
    if (unlinkat(disk->directory, name, 0) != 0 && errno != ENOENT) {
        return -1;
    }
    return openat(disk->directory, name, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
}

/* Exchanges a small file with its predecessor, which becomes the temporary file of the next
 * replacement. Larger files are replaced. */
static bool exchange_file(const struct hm_disk *disk, const char *temporary,
                          const struct hm_disk_op *op)
{
    bool exchanged =
        op->bytes.size <= HM_DISK_SPARE_BYTES_MAX &&
        renameat2(disk->directory, temporary, disk->directory, op->file, RENAME_EXCHANGE) == 0;
    return (exchanged || renameat(disk->directory, temporary, disk->directory, op->file) == 0) &&
           fsync(disk->directory) == 0;
}

static enum hm_status replace_file(struct hm_disk *disk, const struct hm_disk_op *op)
{
    char temporary[PATH_BYTES];
    snprintf(temporary, sizeof temporary, "%s" HM_DISK_SPARE_SUFFIX, op->file);
    close_file_if_open(disk, op->file);
    int fd = open_temporary(disk, temporary);
    if (fd < 0) {
        return status_of_errno();
    }
    enum hm_status status = write_at(fd, op->bytes.data, op->bytes.size, 0);
    if (status == HM_OK && (ftruncate(fd, (off_t)op->bytes.size) != 0 || fsync(fd) != 0)) {
        status = status_of_errno();
    }
    if (status == HM_OK) {
        /* Change the owner only after the old content, which may have been root's, is gone. */
        hm_disk_inherit_owner(disk->directory, fd);
    }
    if (close(fd) != 0 && status == HM_OK) {
        status = status_of_errno();
    }
    if (status == HM_OK && !exchange_file(disk, temporary, op)) {
        status = status_of_errno();
    }
    if (status != HM_OK && op->bytes.size > HM_DISK_SPARE_BYTES_MAX) {
        unlinkat(disk->directory, temporary, 0);
    }
    return status;
}

static enum hm_status rename_file(struct hm_disk *disk, const struct hm_disk_op *op)
{
    close_file_if_open(disk, op->file);
    close_file_if_open(disk, op->to);
    if (renameat(disk->directory, op->file, disk->directory, op->to) != 0 ||
        fsync(disk->directory) != 0) {
        return status_of_errno();
    }
    return HM_OK;
}

static enum hm_status sync_file(struct hm_disk *disk, const struct hm_disk_op *op, uint64_t *ns)
{
    int fd = open_file(disk, op->file);
    uint64_t start = uv_hrtime();
    if (fd < 0 || fdatasync(fd) != 0) {
        return status_of_errno();
    }
    uint64_t took = uv_hrtime() - start;
    *ns = hm_max(took, *ns);
    return HM_OK;
}

static enum hm_status do_op(struct hm_disk *disk, const struct hm_disk_op *op, uint64_t *sync_ns)
{
    int fd;
    switch (op->kind) {
    case HM_DISK_ALLOCATE:
        return allocate_file(disk, op);
    case HM_DISK_WRITE:
        fd = open_file(disk, op->file);
        return fd < 0 ? status_of_errno()
                      : write_at(fd, op->bytes.data, op->bytes.size, op->offset);
    case HM_DISK_SYNC:
        return sync_file(disk, op, sync_ns);
    case HM_DISK_REPLACE:
        return replace_file(disk, op);
    case HM_DISK_RENAME:
        return rename_file(disk, op);
    case HM_DISK_REMOVE:
        close_file_if_open(disk, op->file);
        if (unlinkat(disk->directory, op->file, 0) != 0) {
            return errno == ENOENT ? HM_OK : status_of_errno();
        }
        return fsync(disk->directory) != 0 ? status_of_errno() : HM_OK;
    }
    HM_ASSERT(op->kind <= HM_DISK_REMOVE);
    return HM_IO;
}

/* Creates or refills the reserve file, if it takes no more than a quarter of the free space. */
static void refill_reserve_file(struct hm_disk *disk)
{
    struct statvfs about;
    if (uv_hrtime() < disk->reserve_at) {
        return;
    }
    disk->reserve_at = uv_hrtime() + RESERVE_EVERY_NS;
    if (fstatvfs(disk->directory, &about) != 0 ||
        (uint64_t)about.f_bavail * about.f_frsize < 4 * (uint64_t)HM_DISK_RESERVE_BYTES) {
        return;
    }
    int fd = openat(disk->directory, HM_DISK_RESERVE_FILE,
                    O_WRONLY | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0600);
    if (fd >= 0) {
        hm_disk_inherit_owner(disk->directory, fd);
        if (fallocate(fd, 0, 0, HM_DISK_RESERVE_BYTES) != 0 && errno == EOPNOTSUPP) {
            unlinkat(disk->directory, HM_DISK_RESERVE_FILE, 0);
        }
        close(fd);
    }
}

static uint64_t find_reserve_used(const struct hm_disk *disk)
{
    struct stat about;
    bool exists = fstatat(disk->directory, HM_DISK_RESERVE_FILE, &about, AT_SYMLINK_NOFOLLOW) == 0;
    return exists && about.st_size < HM_DISK_RESERVE_BYTES
               ? HM_DISK_RESERVE_BYTES - (uint64_t)about.st_size
               : 0;
}

/* Shrinks the reserve file by the space that the operation may need. Returns false, and keeps
 * the rest for smaller operations, if the reserve is too small. */
static bool shrink_reserve_file(struct hm_disk *disk, const struct hm_disk_op *op)
{
    struct stat about;
    off_t needed = (off_t)(op->size + op->bytes.size + ZERO_BYTES);
    HM_AUTO_CLOSE int fd =
        openat(disk->directory, HM_DISK_RESERVE_FILE, O_WRONLY | O_CLOEXEC | O_NOFOLLOW);
    return fd >= 0 && fstat(fd, &about) == 0 && about.st_size >= needed &&
           ftruncate(fd, about.st_size - needed) == 0;
}

static void do_batch(struct hm_disk *disk, struct batch *batch)
{
    if (batch->failures < disk->failures) {
        batch->status = disk->last_failure;
        disk->failures++;
        return;
    }
    for (size_t i = 0; i < batch->count && batch->status == HM_OK; i++) {
        do {
            batch->status = do_op(disk, &batch->ops[i], &batch->sync_ns);
            /* Never retry a failed sync: the kernel has dropped the dirty pages, and the next
             * sync would succeed without them. */
        } while (batch->status == HM_NO_SPACE && shrink_reserve_file(disk, &batch->ops[i]) &&
                 batch->ops[i].kind != HM_DISK_SYNC);
    }
    if (batch->status != HM_OK) {
        disk->failures++;
        disk->last_failure = batch->status;
        close_file(disk);
    }
}

enum hm_status hm_disk_run_ops(const char *directory, const struct hm_disk_op *ops, size_t count)
{
    struct hm_disk disk = {.directory = open(directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC)};
    struct batch batch = {.count = count, .ops = ops};
    if (disk.directory < 0) {
        return status_of_errno();
    }
    do_batch(&disk, &batch);
    close_file(&disk);
    close(disk.directory);
    return batch.status;
}

static void *run_thread(void *argument)
{
    struct hm_disk *disk = argument;
    uv_mutex_lock(&disk->mutex);
    for (;;) {
        struct batch *batch = pop_batch(&disk->todo);
        uint64_t used = disk->reserve_used;
        if (batch == NULL && disk->stop) {
            break;
        }
        if (batch == NULL && used == 0) {
            uv_cond_wait(&disk->work, &disk->mutex);
            continue;
        }
        if (batch == NULL &&
            uv_cond_timedwait(&disk->work, &disk->mutex, RESERVE_EVERY_NS) != UV_ETIMEDOUT) {
            continue;
        }
        uv_mutex_unlock(&disk->mutex);
        if (batch != NULL) {
            do_batch(disk, batch);
        }
        if (batch == NULL || (batch->status == HM_OK && batch->sync_ns)) { /* a log write */
            refill_reserve_file(disk);
            used = find_reserve_used(disk);
        }
        uv_mutex_lock(&disk->mutex);
        disk->reserve_used = used;
        if (batch != NULL) {
            push_batch(&disk->finished, batch);
        }
        uv_mutex_unlock(&disk->mutex);
        uv_async_send(disk->wake); /* after unlocking: the loop's thread takes the mutex first */
        uv_mutex_lock(&disk->mutex);
    }
    uv_mutex_unlock(&disk->mutex);
    return NULL;
}

/* ---- in the loop ---- */

static const uint64_t sync_bounds_us[HM_DISK_SYNC_BOUNDS] = {
    100, 250, 500, 1000, 2500, 5000, 10000, 25000, 50000, 100000, 250000, 500000, 1000000};

static void count_time(struct hm_disk_times *times, uint64_t us)
{
    uint32_t i = 0;
    while (i < HM_DISK_SYNC_BOUNDS && us > sync_bounds_us[i]) {
        i++;
    }
    times->counts[i]++;
    times->all.sum += us;
}

static int compare_durations(const void *left, const void *right)
{
    const uint64_t *left_us = left;
    const uint64_t *right_us = right;
    return (*left_us > *right_us) - (*left_us < *right_us);
}

/* `doctor` judges the current state of the disk by the median. A quiet cluster rarely syncs, so the
 * median of the full history could be days old. */
static uint64_t compute_recent_median(const struct hm_disk *disk)
{
    uint64_t durations_us[MEDIAN_SYNCS];
    size_t count = hm_min(disk->timed, MEDIAN_SYNCS);
    for (size_t i = 0; i < count; i++) {
        durations_us[i] = disk->recent_syncs_us[(disk->timed - 1 - i) % RECENT_SYNCS];
    }
    HM_SORT(durations_us, count, compare_durations);
    return durations_us[(count - 1) / 2];
}

static void note_time(struct hm_disk *disk, uint64_t ns)
{
    if (!disk->times || ns == 0) {
        return;
    }
    uint64_t us = hm_max(ns / 1000, 1);
    uint64_t *oldest = &disk->recent_syncs_us[disk->timed++ % RECENT_SYNCS];
    size_t count = hm_min(disk->timed, RECENT_SYNCS);
    size_t at = 0;
    if (*oldest) {
        while (disk->sorted[at] != *oldest) {
            at++;
        }
        memmove(&disk->sorted[at], &disk->sorted[at + 1], (count - 1 - at) * sizeof us);
    }
    for (at = count - 1; at > 0 && disk->sorted[at - 1] > us; at--) {
        disk->sorted[at] = disk->sorted[at - 1];
    }
    disk->sorted[at] = *oldest = us;
    count_time(disk->times, ns / 1000);
    disk->times->p50_us = compute_recent_median(disk);
    disk->times->p99_us = disk->sorted[(count - 1) * 99 / 100];
}

static void on_wake(uv_async_t *wake)
{
    struct hm_disk *disk = wake->data;
    for (;;) {
        uv_mutex_lock(&disk->mutex);
        struct batch *batch = pop_batch(&disk->finished);
        if (disk->times) {
            disk->times->reserve_used = disk->reserve_used;
        }
        uv_mutex_unlock(&disk->mutex);
        if (batch == NULL) {
            return;
        }
        if (batch->status != HM_OK) {
            disk->failures_logged++;
        }
        note_time(disk, batch->sync_ns);
        disk->done(disk->context, batch->number, batch->status);
        hm_free(batch);
    }
}

struct hm_disk *hm_disk_new(uv_loop_t *loop, const char *directory, struct hm_disk_times *times,
                            void (*done)(void *context, uint64_t number, enum hm_status status),
                            void *context)
{
    struct hm_disk *disk = hm_alloc(1, sizeof *disk);
    disk->done = done;
    disk->context = context;
    disk->times = times;
    if (times) {
        times->all = (struct hm_metric_histogram){
            .bounds = sync_bounds_us, .counts = times->counts, .bound_count = HM_DISK_SYNC_BOUNDS};
    }
    disk->memory = directory == NULL;
    disk->directory = directory != NULL ? open(directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC) : -1;
    disk->wake = hm_alloc(1, sizeof *disk->wake);
    HM_ASSERT(uv_async_init(loop, disk->wake, on_wake) == 0);
    disk->wake->data = disk;
    HM_ASSERT(uv_mutex_init(&disk->mutex) == 0 && uv_cond_init(&disk->work) == 0);
    return disk;
}

/* Returns how many bytes of an operation must be copied. The bytes of a REPLACE may be a large
 * snapshot, so they are borrowed instead. */
static size_t copied_bytes(const struct hm_disk_op *op)
{
    return op->kind == HM_DISK_REPLACE ? 0 : op->bytes.size;
}

/* Copies a batch with its operations and their bytes into one allocation. */
static struct batch *copy_batch(const struct hm_disk_op *ops, size_t count)
{
    size_t bytes = HM_SUM(ops, count, one, copied_bytes(one));
    struct batch *batch = hm_alloc(1, sizeof *batch + count * sizeof *ops + bytes);
    batch->count = count;
    struct hm_disk_op *copies = (struct hm_disk_op *)(batch + 1);
    uint8_t *into = (uint8_t *)(copies + count);
    batch->ops = copies;
    for (size_t i = 0; i < count; i++) {
        size_t size = copied_bytes(&ops[i]);
        copies[i] = ops[i];
        if (size > 0) {
            memcpy(into, ops[i].bytes.data, size);
            copies[i].bytes.data = into;
        }
        into += size;
    }
    return batch;
}

void hm_disk_submit(struct hm_disk *disk, const struct hm_disk_op *ops, size_t count,
                    uint64_t number)
{
    struct batch *batch = copy_batch(ops, disk->memory ? 0 : count);
    batch->number = number;
    batch->failures = disk->failures_logged;
    uv_mutex_lock(&disk->mutex);
    push_batch(disk->memory ? &disk->finished : &disk->todo, batch);
    uv_mutex_unlock(&disk->mutex);
    uv_cond_signal(&disk->work); /* after unlocking: the thread takes the mutex first */
    if (disk->memory) {
        uv_async_send(disk->wake);
    } else if (!disk->started) {
        HM_ASSERT(hm_thread_start(&disk->thread, NULL, run_thread, disk) == 0);
        disk->started = true;
    }
}

void hm_disk_free(struct hm_disk *disk)
{
    if (disk == NULL) {
        return;
    }
    uv_mutex_lock(&disk->mutex);
    disk->stop = true;
    uv_cond_signal(&disk->work);
    uv_mutex_unlock(&disk->mutex);
    if (disk->started) {
        uv_thread_join(&disk->thread);
    }
    for (struct batch *batch; (batch = pop_batch(&disk->finished)) != NULL;) {
        hm_free(batch);
    }
    close_file(disk);
    hm_close(disk->directory);
    uv_mutex_destroy(&disk->mutex);
    uv_cond_destroy(&disk->work);
    hm_handle_close((uv_handle_t *)disk->wake);
    hm_free(disk);
}
