#include "ngx_hivemind/node/guard_notices.h"

#include "core/private_api/notice_calls.h"
#include "core/state/sites/kept_rules.h"

#include <hivemind/records.h>

void hm_guard_notices_raise(struct hm_module_ctx *ctx, struct hm_route_builder *builder,
                            const struct hm_table *table)
{
    struct hm_table_reader reading;
    struct hm_route route;
    if (!hm_table_has_rules(table) || !hm_table_begin(table, &reading)) {
        return;
    }
    HM_LOCAL(hm_site_preview, overlay);
    const struct hm_records *records =
        hm_kept_rules_apply(builder->kept, hm_module_records(ctx), &overlay);
    for (uint64_t cursor = 0; hm_table_next(&reading, &cursor, &route);) {
        if (!(hm_route_marks(&route) & HM_ROUTE_UNDECLARED)) {
            continue;
        }
        const struct hm_name service = hm_route_service(&route);
        const struct hm_bytes name = hm_route_name(&route);
        if (hm_guards_close_name(hm_guard_cache_find(&builder->guards, records, &service), name)) {
            struct hm_notice notice = hm_notice_make(HM_NOTICE_GUARDED_NAME, name,
                                                     (struct hm_addr){}, (struct hm_bytes){});
            notice.count = 0;
            hm_module_raise_notice(ctx, &notice);
        }
    }
}
