/* Compares spliced DNS records and routes with those of a rebuild, byte for byte. */
#pragma once

#include "core/base/ids.h"

struct hm_dns_build;
struct hm_node;
struct hm_route_builder;
struct hm_table;

struct splice_oracle {
    size_t instances_min; /* replaces hm_splice_instances_min, unless it is 0 */
    uint64_t dns_splices; /* the names that were spliced so far */
    uint64_t route_splices;
};

/* The linker's wrappers get no pointer, so there is one oracle per process. */
extern struct splice_oracle splice_oracle;

/* Returns true if the builder's map has the records that a rebuild of the name gives. The builder
 * and its writer must be idle. */
[[nodiscard]] bool splice_oracle_accepts_name(struct hm_dns_build *build, const char *name);
/* Likewise for the route of a service, which the builder must have published. */
[[nodiscard]] bool splice_oracle_accepts_route(const struct hm_route_builder *builder,
                                               const struct hm_table *table,
                                               const struct hm_node *node,
                                               const struct hm_name *service);
