/* Marks the record of a running certificate order; see "order NAME" in certificate_orders.h. */
#pragma once

#include "core/base/bytes.h"

#include <string.h>

/* The end of the record. This text is a stored format, and must not change. */
#define HM_ORDER_RUNNING " asks the authority "

[[nodiscard]] static inline bool hm_order_record_is_running(struct hm_bytes value)
{
    const size_t size = strlen(HM_ORDER_RUNNING);
    /* A colon precedes an error message, which is text from the CA. */
    return value.size >= size &&
           memcmp(value.data + value.size - size, HM_ORDER_RUNNING, size) == 0 &&
           !memchr(value.data, ':', value.size);
}
