/* Lets a bundled module apply the rules of declared sites (core/service/site_selection.h). */
#pragma once

#include "core/service/site_selection.h"

#include <hivemind/module.h>

/* Returns the traits of a lowercase name. */
unsigned hm_module_site_traits(const struct hm_records *records, struct hm_bytes name);
/* Returns true if a declared site or route names the service. */
bool hm_module_is_service_declared(const struct hm_records *records, const struct hm_name *service);
/* Returns the service of a declaration that a change concerns, or an empty name. */
struct hm_name hm_module_site_change_service(const struct hm_change_note *note);
/* Returns the scope of an instance, which points into the catalog. `instance` is the field
 * `service` of an hm_module_instance. */
struct hm_instance_scope hm_module_instance_scope(const struct hm_name *instance,
                                                  bool is_service_declared);
