/* A decoded host config in one allocation: a consumer in a large cluster has thousands of them. */
#pragma once

#include "core/wire/message.h"

/* All zero is a valid empty one. May be moved: nothing points to the struct itself. */
struct hm_held {
    void *memory;
    size_t bytes;                 /* of `memory` */
    struct hm_host_config config; /* its lists and texts are in `memory` */
    /* The received bytes, if addresses were left out of `config`; owned. */
    struct hm_bytes whole;
    struct hm_bytes signature; /* of its host, as it came behind a pushed config; owned */
};

/* Decodes a host config. HM_BAD_BYTES: it is malformed, and `out` is untouched. */
HM_MUST_USE enum hm_status hm_packed_config_read(struct hm_bytes bytes, struct hm_held *out);
/* Appends the config with the bytes that were received, and its signature. */
void hm_packed_config_write(const struct hm_held *held, struct hm_buf *out);
void hm_packed_config_fini(struct hm_held *held);
