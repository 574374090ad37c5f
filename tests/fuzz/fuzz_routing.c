/* Fuzzes the parsers of traffic splits and route options, and the removal of a route's prefix from
 * a request. For the removal, the first line of the input is the prefix. */
#include "core/service/site_settings.h"
#include "core/service/traffic_split.h"
#include "ngx_hivemind/routing/prefix_removal.h"

#include <hivemind/base.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void try_split(struct hm_bytes input)
{
    struct hm_split split, again;
    HM_LOCAL(hm_buf, why);
    HM_LOCAL(hm_buf, value);
    if (!hm_split_read(input, &split, &why)) {
        HM_ASSERT(split.count == 0 && why.size && hm_utf8_is_plain(hm_buf_view(&why)));
        return;
    }
    hm_split_write(&split, &value);
    HM_ASSERT(hm_split_read(hm_buf_view(&value), &again, NULL) && again.count == split.count);
    for (uint32_t i = 0; i < split.count; i++) {
        HM_ASSERT(hm_name_equal(&again.shares[i].tag, &split.shares[i].tag) &&
                  again.shares[i].percent == split.shares[i].percent);
    }
    hm_split_describe(&split, &value);
}

/* The removal must not create a line, except for its own header. */
static void try_removal(struct hm_bytes input)
{
    struct hm_bytes prefix;
    HM_LOCAL(hm_buf, out);
    if (!hm_text_line(&input, &prefix) || prefix.size == 0 || input.size == 0) {
        return;
    }
    bool is_removed = hm_request_remove_prefix(input, prefix, &out);
    HM_ASSERT(is_removed == (out.size > 0));
    HM_ASSERT(HM_SUM(out.data, out.size, byte, *byte == '\n') <=
              HM_SUM(input.data, input.size, byte, *byte == '\n') + 1);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct hm_bytes input = {data, size};
    try_split(input);
    try_removal(input);
    return 0;
}
