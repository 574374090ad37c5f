#include "core/io/os/text_file.h"

#include <hivemind/system.h>

#include <string.h>

uint64_t hm_boot_id(void)
{
    HM_LOCAL(hm_buf, text);
    uint64_t id = 0;
    if (hm_text_read("/proc/sys/kernel/random/boot_id", &text) && text.size >= sizeof id) {
        memcpy(&id, text.data, sizeof id);
    }
    return id;
}
