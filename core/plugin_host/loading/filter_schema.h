/* The keys of installed DNS filters in the schema of the configuration. */
#pragma once

#include "core/plugin_host/loading/module_loader.h"

/* Returns a copy of the configuration's schema in which an item of `dns.filters` also accepts the
 * key of each filter in the loader's search path. Loads those filters, and omits a filter that
 * cannot be loaded. Returns `root` if role dns is not installed. The copy is allocated in `arena`.
 */
const struct hm_conf_schema *hm_filter_schema_extend(const struct hm_conf_schema *root,
                                                     const struct hm_loader *loader,
                                                     struct hm_arena *arena);
