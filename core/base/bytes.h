/* Owned copies of byte strings. Views and buffers are in hivemind/base.h, and the reader is in
 * hivemind/codec.h. */
#pragma once

#include "core/base/memory.h"

#include <hivemind/codec.h>

/* Returns a copy, to be freed with hm_bytes_free. */
struct hm_bytes hm_bytes_copy(struct hm_bytes bytes);
void hm_bytes_free(struct hm_bytes bytes);

/* Empties the buffer. Its memory is kept only if it is at most `keep` bytes. */
void hm_buf_reuse(struct hm_buf *buf, size_t keep);
