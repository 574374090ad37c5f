/* Packs a decoded host config into one allocation, because a consumer in a large cluster holds
 * thousands of configs. */
#pragma once

#include "core/wire/message.h"

/* A packed config. A zeroed struct is empty. The struct may be moved, because nothing points to
 * the struct itself. */
struct hm_packed_config {
    void *memory;
    size_t bytes;                 /* size of `memory` */
    struct hm_host_config config; /* its lists and texts are in `memory` */
    /* The received bytes, if addresses or tags were removed from `config`; owned. */
    struct hm_bytes original;
    struct hm_bytes signature; /* the host's signature, as appended to a pushed config; owned */
};

/* Decodes a host config into `out`. Returns HM_BAD_BYTES and leaves `out` unchanged if the
 * config is malformed. */
HM_MUST_USE enum hm_status hm_packed_config_read(struct hm_bytes bytes,
                                                 struct hm_packed_config *out);
/* Appends the config to `out` exactly as it was received, followed by its signature. */
void hm_packed_config_write(const struct hm_packed_config *held, struct hm_buf *out);
void hm_packed_config_fini(struct hm_packed_config *held);
