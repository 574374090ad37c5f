/* Every payload starts with the sender's id. On a stream the sender's address follows, because
 * the source port of a connection is not the sender's listening port. */
#include "core/node/runtime/envelope.h"

#include "core/crypto/seal.h"
#include "core/node/runtime/node_struct.h"

#include <string.h>

/* A brief frame omits exactly the envelope of a datagram. */
_Static_assert(sizeof(struct hm_id) + 1 == HM_SEAL_IDENTITY_BYTES, "");

void hm_envelope_put(const struct hm_node *node, bool stream, struct hm_buf *out)
{
    hm_buf_append(out, node->id.bytes, sizeof node->id.bytes);
    hm_put_u8(out, stream ? node->config.addr.family : 0);
    if (stream) {
        hm_buf_append(out, node->config.addr.ip, hm_addr_ip_bytes(&node->config.addr));
        hm_put_varint(out, node->config.addr.port);
    }
}

bool hm_envelope_get(struct hm_reader *in, struct hm_peer *from)
{
    struct hm_bytes id = hm_get_bytes(in, sizeof from->id.bytes);
    struct hm_addr addr = {.family = hm_get_u8(in)};
    if (in->bad || (addr.family != 0 && addr.family != 4 && addr.family != 6)) {
        return false;
    }
    memcpy(from->id.bytes, id.data, id.size);
    if (hm_id_is_none(&from->id)) {
        return false; /* without an id, a response could go to any process at the address */
    }
    if (addr.family) {
        struct hm_bytes ip = hm_get_bytes(in, hm_addr_ip_bytes(&addr));
        uint64_t port = hm_get_varint(in);
        if (in->bad || port == 0 || port > UINT16_MAX) {
            return false;
        }
        memcpy(addr.ip, ip.data, ip.size);
        addr.port = (uint16_t)port;
        from->addr = addr;
    }
    return true;
}
