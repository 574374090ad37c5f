/* Reads backup files from memory, and builds backup files from arbitrary messages. */
#pragma once

#include "core/log/backup_format.h"

#include <sodium.h>
#include <string.h>

/* An hm_backup_source whose context is a struct hm_bytes with the remaining input. */
static inline enum hm_status next_bytes(void *context, uint8_t *into, size_t *size)
{
    struct hm_bytes *left = context;
    *size = *size < left->size ? *size : left->size;
    if (*size) { /* empty input may be NULL */
        memcpy(into, left->data, *size);
        *left = (struct hm_bytes){left->data + *size, left->size - *size};
    }
    return HM_OK;
}

/* Appends one block with its checksum, which is chained to the previous checksum `sum`. */
static inline void put_block(struct hm_buf *file, uint8_t sum[HM_BACKUP_SUM_BYTES],
                             struct hm_bytes message)
{
    struct hm_buf summed = {0};
    hm_buf_append(&summed, sum, HM_BACKUP_SUM_BYTES);
    hm_put_u32(&summed, (uint32_t)message.size);
    hm_buf_append(&summed, message.data, message.size);
    crypto_generichash(sum, HM_BACKUP_SUM_BYTES, summed.data, summed.size, NULL, 0);
    hm_buf_append(file, summed.data + HM_BACKUP_SUM_BYTES, summed.size - HM_BACKUP_SUM_BYTES);
    hm_buf_append(file, sum, HM_BACKUP_SUM_BYTES);
    hm_buf_fini(&summed);
}

/* Writes the file header, and sets `sum` to the initial checksum. */
static inline void put_start(struct hm_buf *file, uint8_t sum[HM_BACKUP_SUM_BYTES])
{
    hm_buf_append(file, "HIMBACKF\2\0\0\0\0\0\0\0", HM_BACKUP_START_BYTES);
    crypto_generichash(sum, HM_BACKUP_SUM_BYTES, file->data, HM_BACKUP_START_BYTES, NULL, 0);
}
