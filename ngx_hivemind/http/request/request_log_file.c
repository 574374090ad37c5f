#include "ngx_hivemind/http/request/request_log_file.h"

#include "ngx_hivemind/http/request/request_log_line.h"
#include "ngx_hivemind/http/request/temp_files.h"
#include "ngx_hivemind/process/shared_memory.h"

static constexpr size_t BUFFER_BYTES = 64 << 10;
static constexpr ngx_msec_t FLUSH_MS = 1000;
/* With daily rotation, the first line is from today or yesterday, in any time zone. */
static constexpr time_t ROTATED_AGE_MAX_S = 3 * 24 * 3600;

/* Otherwise nginx would create the file with mode 0644, and every user could open it. */
static void create_file(const struct ngx_http_hivemind_log_file *file)
{
    const int fd =
        open((const char *)file->path.data, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0640);
    if (fd >= 0) {
        close(fd);
    }
}

/* A successful write ends only a fault of the same file. */
static void share_fault(const struct ngx_http_hivemind_log_file *file,
                        enum hm_request_log_fault fault)
{
    if (ngx_hivemind_counts && (fault || ngx_hivemind_counts->faulty_log == file->number)) {
        ngx_hivemind_counts->faulty_log = file->number;
        ngx_hivemind_counts->log_fault = fault;
    }
}

/* A busy site can exceed the size limit between two rotations. */
static bool is_rotated(const struct ngx_http_hivemind_log_file *file)
{
    const int fd = open((const char *)file->path.data, O_RDONLY | O_CLOEXEC);
    if (fd < 0) {
        return false;
    }
    char line[32] = {};
    const bool is_read = read(fd, line, sizeof line - 1) > 0;
    close(fd);
    return is_read && ngx_time() - ngx_http_hivemind_read_log_day(line) < ROTATED_AGE_MAX_S;
}

static enum hm_request_log_fault check_room(const struct ngx_http_hivemind_log_file *file,
                                            off_t size)
{
    struct stat status;
    struct statvfs disk;
    if (file->is_default && fstat(file->opened->fd, &status) == 0 &&
        (uint64_t)status.st_size >= HM_REQUEST_LOG_BYTES_MAX && !is_rotated(file)) {
        return HM_REQUEST_LOG_SIZE_LIMIT;
    }
    if (file->is_regular && fstatvfs(file->opened->fd, &disk) == 0 &&
        ngx_http_hivemind_count_spare_bytes(&disk) < size) {
        return HM_REQUEST_LOG_DISK_FULL;
    }
    return HM_REQUEST_LOG_NO_FAULT;
}

/* Empties the buffer. The lines are lost if the file cannot take them. */
static void write_buffer(struct ngx_http_hivemind_log_file *file)
{
    const ssize_t size = file->used_end - file->start;
    file->used_end = file->start;
    if (file->timer.timer_set) {
        ngx_del_timer(&file->timer);
    }
    ngx_err_t error = 0;
    enum hm_request_log_fault fault = check_room(file, size);
    if (!fault) {
        const ssize_t written = ngx_write_fd(file->opened->fd, file->start, size);
        error = written < 0 ? ngx_errno : 0;
        fault = written == size ? HM_REQUEST_LOG_NO_FAULT : HM_REQUEST_LOG_WRITE_FAILED;
        if (fault && written > 0 && file->start[written - 1] != '\n') {
            *file->used_end++ = '\n'; /* the next line must not continue the fragment */
        }
    }
    if (fault && fault != file->fault) {
        ngx_log_error(NGX_LOG_ERR, ngx_cycle->log, error,
                      "hivemind: cannot write the request log \"%V\": %s. %s", &file->path,
                      hm_request_log_faults[fault].cause, hm_request_log_faults[fault].remedy);
    }
    file->fault = fault;
    share_fault(file, fault);
}

static void on_timer(ngx_event_t *timer)
{
    write_buffer(timer->data);
}

/* nginx calls this handler when a process exits, and before a process reopens the file. The master
 * reopens the file first. */
static void on_flush(ngx_open_file_t *opened, ngx_log_t *log)
{
    struct ngx_http_hivemind_log_file *file = opened->data;
    if (file->used_end != file->start) {
        write_buffer(file);
    }
    if (ngx_process == NGX_PROCESS_MASTER || ngx_process == NGX_PROCESS_SINGLE) {
        create_file(file);
        share_fault(file, HM_REQUEST_LOG_NO_FAULT);
    }
}

ngx_int_t ngx_http_hivemind_open_log_file(ngx_cycle_t *cycle,
                                          struct ngx_http_hivemind_log_file *file)
{
    const char *path = (const char *)file->path.data;
    create_file(file);
    if (file->is_default && access(path, W_OK) != 0) {
        ngx_log_error(NGX_LOG_WARN, cycle->log, 0,
                      "hivemind: cannot create or write the request log \"%V\". Name another file, "
                      "or \"off\", in \"hivemind_request_log\"",
                      &file->path);
        return NGX_OK;
    }
    struct stat status;
    file->is_regular = stat(path, &status) == 0 && S_ISREG(status.st_mode);
    /* In a pipe, the larger writes of several workers could interleave. */
    const size_t size = file->is_regular ? BUFFER_BYTES : PIPE_BUF;
    file->used_end = file->start = ngx_pnalloc(cycle->pool, size);
    /* ngx_conf_open_file would share the entry with an `access_log` of the same name, such as
     * /dev/stdout, which needs the fields `flush` and `data` itself. */
    file->opened = file->start ? ngx_list_push(&cycle->open_files) : nullptr;
    if (file->opened == nullptr) {
        return NGX_ERROR;
    }
    file->end = file->start + size;
    *file->opened = (ngx_open_file_t){
        .fd = NGX_INVALID_FILE, .name = file->path, .flush = on_flush, .data = file};
    file->timer =
        (ngx_event_t){.handler = on_timer, .data = file, .log = &cycle->new_log, .cancelable = 1};
    return NGX_OK;
}

void ngx_http_hivemind_commit_log_line(struct ngx_http_hivemind_log_file *file, u_char *line_end)
{
    HM_ASSERT((size_t)(line_end - file->used_end) <= NGX_HIVEMIND_LOG_LINE_BYTES_MAX);
    file->used_end = line_end;
    if ((size_t)(file->end - line_end) < NGX_HIVEMIND_LOG_LINE_BYTES_MAX) {
        write_buffer(file);
    } else if (!file->timer.timer_set) {
        ngx_add_timer(&file->timer, FLUSH_MS);
    }
}
