/* Limits the temporary files in which nginx buffers the bodies of requests and responses. These
 * files usually share their disk with the cluster's data, so they leave a reserve. */
#pragma once

#include <ngx_config.h>
#include <ngx_core.h>
#include <ngx_http.h>

#include <sys/statvfs.h>

#pragma GCC visibility push(hidden)

/* A file may always have this size. The disk is measured before each further step. */
constexpr off_t NGX_HIVEMIND_FILE_STEP_BYTES = 1 << 20;

/* The last measurement of the disk for one response. Zero-initialize. */
struct ngx_http_hivemind_disk_room {
    off_t spare_bytes; /* above the reserve; may be negative */
    off_t expires_at;  /* a length of the response, in bytes */
};

/* Returns how many more bytes nginx's files may take on this disk, which is negative within the
 * reserve. */
off_t ngx_http_hivemind_count_spare_bytes(const struct statvfs *disk);

/* Returns false, and logs an error, if the rest of the request's body does not fit on the disk.
 * `size` is the declared length in bytes, or else the length so far. Call before nginx saves each
 * `part`, which may be NULL. */
[[nodiscard]] bool ngx_http_hivemind_has_room_for_body(const ngx_http_request_t *r, off_t size,
                                                       const ngx_chain_t *part);

/* Lets the file of a buffered response grow by another step, if the disk and the client's progress
 * allow that. The limit of the upstream's pipe must begin with at most one step. Call whenever the
 * pipe has received or sent data. */
void ngx_http_hivemind_extend_response_file(const ngx_http_upstream_t *upstream,
                                            struct ngx_http_hivemind_disk_room *room);

#pragma GCC visibility pop
