#include "ngx_hivemind/http/request/temp_files.h"

#include "core/base/disk_reserve.h"

#include <hivemind/base.h>

/* A larger reserve would refuse ordinary uploads on a server that is merely tight. */
off_t ngx_http_hivemind_count_spare_bytes(const struct statvfs *disk)
{
    if (disk->f_blocks == 0) {
        return NGX_MAX_OFF_T_VALUE; /* the file system reports no size */
    }
    const off_t total = (off_t)disk->f_blocks * (off_t)disk->f_frsize;
    const off_t reserve = ngx_min((off_t)HM_DISK_RESERVE_BYTES, total / 4);
    return (off_t)disk->f_bavail * (off_t)disk->f_frsize - reserve;
}

static off_t measure_spare_bytes(const ngx_path_t *directory)
{
    struct statvfs disk;
    return statvfs((const char *)directory->name.data, &disk) == 0
               ? ngx_http_hivemind_count_spare_bytes(&disk)
               : NGX_MAX_OFF_T_VALUE;
}

/* ---- requests ---- */

static off_t count_bytes(const ngx_chain_t *chain)
{
    off_t size = 0;
    for (; chain; chain = chain->next) {
        size += ngx_buf_size(chain->buf);
    }
    return size;
}

static off_t count_steps(off_t size)
{
    return (size + NGX_HIVEMIND_FILE_STEP_BYTES - 1) / NGX_HIVEMIND_FILE_STEP_BYTES;
}

bool ngx_http_hivemind_has_room_for_body(const ngx_http_request_t *r, off_t size,
                                         const ngx_chain_t *part)
{
    const ngx_http_core_loc_conf_t *core = ngx_http_get_module_loc_conf(r, ngx_http_core_module);
    if (size <= NGX_HIVEMIND_FILE_STEP_BYTES || size <= (off_t)core->client_body_buffer_size ||
        r->request_body_no_buffering) {
        return true;
    }
    const ngx_temp_file_t *file = r->request_body->temp_file;
    const off_t saved = file ? file->offset : 0;
    const off_t received = saved + count_bytes(r->request_body->bufs);
    if (received > 0 && count_steps(received) == count_steps(received + count_bytes(part))) {
        return true;
    }
    if (size - saved <= measure_spare_bytes(core->client_body_temp_path)) {
        return true;
    }
    ngx_log_error(NGX_LOG_ERR, r->connection->log, 0,
                  "hivemind: cannot buffer a request body of %O bytes: the disk of \"%V\" would "
                  "become full. Free space there, or set another \"client_body_temp_path\"",
                  size, &core->client_body_temp_path->name);
    return false;
}

/* ---- responses ---- */

/* Returns how many bytes of the file nginx has not sent to the client. */
static off_t count_unsent_bytes(const ngx_event_pipe_t *pipe)
{
    const ngx_chain_t *const oldest_first[] = {pipe->busy, pipe->out};
    for (size_t i = 0; i < HM_COUNT(oldest_first); i++) {
        for (const ngx_chain_t *link = oldest_first[i]; link; link = link->next) {
            if (link->buf->in_file) {
                return pipe->temp_file->offset - link->buf->file_pos;
            }
        }
    }
    return 0;
}

/* A refusal stays valid for one step, so that a full disk is not measured for every buffer. */
static bool has_room(const ngx_event_pipe_t *pipe, struct ngx_http_hivemind_disk_room *room,
                     off_t needed)
{
    if (needed < room->spare_bytes || pipe->read_length >= room->expires_at) {
        room->spare_bytes = measure_spare_bytes(pipe->temp_file->path);
        room->expires_at = pipe->read_length + NGX_HIVEMIND_FILE_STEP_BYTES;
    }
    return needed < room->spare_bytes;
}

/* When a file reaches its limit, nginx reads nothing from the backend until the client has the
 * whole file, and the backend gives up meanwhile. Unless the rest of the response fits, nginx may
 * therefore lead the client only by as much as the file can still grow. The lead then shrinks
 * gradually, and the backend makes progress whenever the client does. */
void ngx_http_hivemind_extend_response_file(const ngx_http_upstream_t *upstream,
                                            struct ngx_http_hivemind_disk_room *room)
{
    ngx_event_pipe_t *pipe = upstream->pipe;
    const off_t size = pipe->temp_file->offset;
    if (size + NGX_HIVEMIND_FILE_STEP_BYTES / 2 < pipe->max_temp_file_size) {
        return;
    }
    const off_t length = upstream->headers_in.content_length_n;
    off_t limit = (off_t)upstream->conf->max_temp_file_size;
    off_t needed = count_unsent_bytes(pipe);
    if (length >= 0) {
        /* `read_length` includes the framing of FastCGI, and can exceed the length. */
        const off_t rest = ngx_max(length - pipe->read_length, 0);
        needed = ngx_min(needed, rest);
    } else if (upstream->conf->max_temp_file_size_conf == NGX_CONF_UNSET_SIZE) {
        limit *= 2; /* the lead reaches half of the limit, and must equal nginx's default */
    }
    if (limit > pipe->max_temp_file_size && needed < limit - size && has_room(pipe, room, needed)) {
        pipe->max_temp_file_size = ngx_min(size + NGX_HIVEMIND_FILE_STEP_BYTES, limit);
    }
}
