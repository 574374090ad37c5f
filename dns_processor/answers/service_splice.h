/* Splices the changes of a few hosts into the names of a large service
 * (core/service/changed_hosts.h), so that the service is neither read nor encoded again.
 *
 * A name is *plain* if its records come from nothing but the instances of one service. Its
 * instances are *ordinary* if one of them is healthy and neither suspect, refusing nor a backup,
 * and if the unresponsive instances are not the majority. Whether such a name lists an instance
 * then depends on that instance alone. Only plain names with ordinary instances are spliced. */
#pragma once

#include "dns_processor/answers/service_snapshot.h"

enum hm_dns_protocol : uint8_t { HM_DNS_PROTOCOL_ANY, HM_DNS_PROTOCOL_TCP, HM_DNS_PROTOCOL_UDP };

/* What rrset_builder.c has learned about the name that it has built last. */
struct hm_dns_name_source {
    bool has_instances; /* the service has instances with the name's tag, in any zone */
    bool has_static_records;
    bool has_addresses; /* the form of the name allows A and AAAA records */
    bool has_srv;       /* likewise for SRV records */
    enum hm_dns_protocol protocol;
};

/* Adds the instances of a service that the hosts with this name announce. `context` is the view's.
 */
typedef void hm_dns_collect_announced(void *context, const struct hm_name *service,
                                      const struct hm_name *host, struct hm_dns_targets *out);

/* Makes a builder with a writer splice. The caller must then report every change of a service. */
void hm_dns_splices_enable(struct hm_dns_build *build, hm_dns_collect_announced *collect);
/* The following four functions do nothing unless splices are enabled. */
void hm_dns_splices_free(struct hm_dns_build *build);
/* Notes that the instances of a service on a host have changed. An empty `host` means any host. */
void hm_dns_splices_note_change(struct hm_dns_build *build, const struct hm_name *service,
                                struct hm_bytes host);
/* Copies the service in `build->snapshot` if it is large, and otherwise drops its copy. */
void hm_dns_splices_note_rebuild(struct hm_dns_build *build);
/* Notes whether the name that was just built is plain. */
void hm_dns_splices_note_name(struct hm_dns_build *build, const struct hm_dns_forward_zone *forward,
                              const struct hm_dns_name *name, enum hm_dns_holder holder);

/* The change of one service. A zeroed struct can be passed to hm_dns_splice_fini. */
struct hm_dns_splice {
    struct hm_dns_large_service *service;
    /* The instances of the changed hosts, with their labels. */
    struct hm_dns_service_snapshot before;
    struct hm_dns_service_snapshot after;
    /* All current instances that share an address, or an SRV target, with `before` or `after`. */
    struct hm_dns_targets at_addresses;
    struct hm_dns_targets at_hosts;
};

/* Reads the changed hosts of a service into the zeroed `splice`, which is valid until the view
 * changes or the service is rebuilt. Returns false if the caller must rebuild the service. */
[[nodiscard]] bool hm_dns_splice_begin(struct hm_dns_build *build, const struct hm_name *service,
                                       struct hm_dns_splice *splice);

enum hm_dns_splice_result {
    HM_DNS_SPLICE_DONE,    /* the name is up to date, or the writer has its edits */
    HM_DNS_SPLICE_COMPOSE, /* the name is not plain, and the caller must build it */
    HM_DNS_SPLICE_REBUILD, /* the caller must rebuild the service */
};
[[nodiscard]] enum hm_dns_splice_result hm_dns_splice_name(struct hm_dns_build *build,
                                                           const struct hm_dns_splice *splice,
                                                           const struct hm_dns_name *name);
void hm_dns_splice_fini(struct hm_dns_splice *splice);
