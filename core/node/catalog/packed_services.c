#include "core/node/catalog/packed_services.h"

#include "core/service/tags/expiry_tag.h"
#include "core/service/tags/ttl_tag.h"

#include <string.h>

/* A bump allocator for copies. If `memory` is NULL, the packer only measures the required size. */
struct packer {
    uint8_t *memory;
    size_t used;
};

/* Returns the copy, or NULL when the packer only measures. */
static void *pack_bytes(struct packer *packer, const void *from, size_t size, size_t alignment)
{
    size_t at = (packer->used + alignment - 1) / alignment * alignment;
    packer->used = at + size;
    if (packer->memory && size) {
        memcpy(packer->memory + at, from, size);
    }
    return packer->memory ? packer->memory + at : NULL;
}

#define PACK_LIST(packer, list, count) \
    pack_bytes(packer, list, (count) * sizeof *(list), _Alignof(max_align_t))

static void pack_config(struct packer *packer, const struct hm_host_config *from,
                        struct hm_host_config *to)
{
    *to = *from;
    to->addresses = PACK_LIST(packer, from->addresses, from->addresses_count);
    to->tags = PACK_LIST(packer, from->tags, from->tags_count);
    to->services = PACK_LIST(packer, from->services, from->services_count);
    for (uint32_t i = 0; i < from->services_count; i++) {
        const struct hm_service *service = &from->services[i];
        struct hm_label *tags = PACK_LIST(packer, service->tags, service->tags_count);
        struct hm_domain *vhosts = PACK_LIST(packer, service->vhosts, service->vhosts_count);
        for (uint32_t j = 0; j < service->vhosts_count; j++) {
            const struct hm_bytes *name = &service->vhosts[j].name;
            const uint8_t *text = pack_bytes(packer, name->data, name->size, 1);
            if (vhosts) {
                vhosts[j].name.data = text;
            }
        }
        if (to->services) {
            to->services[i].tags = tags;
            to->services[i].vhosts = vhosts;
        }
    }
}

/* Removes the tags of ttl_tag.h and expiry_tag.h. Returns true if the config had such a tag. */
static bool remove_ttl_tags(struct hm_host_config *config)
{
    bool is_changed = hm_expiry_tag_remove(config) > 0;
    HM_EACH(config->services, config->services_count, service) {
        if (hm_ttl_tag_remove(service)) {
            is_changed = true;
        }
    }
    return is_changed;
}

enum hm_status hm_packed_config_read(struct hm_bytes bytes, struct hm_packed_config *out)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_message message;
    struct packer packer = {0};
    struct hm_packed_config held = {0};
    enum hm_status status = hm_message_decode_only(bytes, HM_MSG_host_config, &arena, &message);
    if (status == HM_OK && !hm_message_is_plain(&message)) {
        status = HM_BAD_BYTES; /* pushed configs are not validated anywhere else */
    }
    if (status == HM_OK) {
        if (remove_ttl_tags(&message.host_config)) {
            held.original = hm_bytes_copy(bytes);
        }
        pack_config(&packer, &message.host_config, &held.config);
        held.bytes = packer.used + 1;
        held.memory = hm_alloc(held.bytes, 1);
        packer = (struct packer){.memory = held.memory};
        pack_config(&packer, &message.host_config, &held.config);
        *out = held;
    }
    return status;
}

void hm_packed_config_write(const struct hm_packed_config *held, struct hm_buf *out)
{
    if (held->original.size) {
        hm_buf_append(out, held->original.data, held->original.size);
    } else { /* a config has only one valid encoding, so these are the received bytes */
        hm_message_encode(
            out, &(struct hm_message){.kind = HM_MSG_host_config, .host_config = held->config});
    }
    hm_buf_append(out, held->signature.data, held->signature.size);
}

void hm_packed_config_fini(struct hm_packed_config *held)
{
    hm_bytes_free(held->original);
    hm_bytes_free(held->signature);
    hm_free(held->memory);
    *held = (struct hm_packed_config){0};
}
