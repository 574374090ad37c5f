/* The envelope: the prefix of every payload between nodes, which identifies the sender. */
#pragma once

#include "core/effects/effect.h"
#include "core/node/node.h"

/* Appends this node's envelope to `out`. Only the envelope for a stream contains the address. */
void hm_envelope_put(const struct hm_node *node, bool stream, struct hm_buf *out);
/* Reads an envelope into `from`. Returns false if the envelope is malformed; `from` must not be
 * used then. The envelope of a datagram contains no address. */
bool hm_envelope_get(struct hm_reader *in, struct hm_peer *from);
