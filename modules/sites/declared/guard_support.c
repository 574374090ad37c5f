#include "modules/sites/declared/guard_support.h"

#include "core/state/membership/feature_hold.h"
#include "core/wire/feature.h"

#include <hivemind/sites.h>

static constexpr size_t NAMED_NODES_MAX = 16;

bool hm_guard_support_write_warning(struct hm_member *const *members, size_t count,
                                    struct hm_buf *out)
{
    HM_LOCAL(hm_buf, names);
    size_t found = 0;
    HM_EACH(members, count, member) {
        if (!hm_member_has_role(*member, HM_NGINX_ROLE) ||
            hm_member_supported_level(*member) >= HM_FEATURE_3_0) {
            continue;
        }
        if (found < NAMED_NODES_MAX) {
            hm_buf_printf(&names, "%s%s", found ? ", " : "", (*member)->name.text);
        }
        found++;
    }
    if (found == 0) {
        return false;
    }
    if (found > NAMED_NODES_MAX) {
        hm_buf_printf(&names, " and %zu more", found - NAMED_NODES_MAX);
    }
    hm_buf_printf(out,
                  "nginx nodes that run an older release do not enforce guards: %s. They serve "
                  "every path of an undeclared name to all clients. Upgrade those nodes, or "
                  "declare each such name with its restrictions",
                  hm_buf_text(&names));
    return true;
}
