/* The view: the interface through which the zone builder reads cluster state, and the lists that
 * collect the results. */
#pragma once

#include "dns_processor/answers/answer_map.h"
#include "dns_processor/answers/tag_filter.h"
#include "dns_processor/records/static_records.h"

/* One address of one instance of a service. */
struct hm_dns_instance {
    struct hm_name host; /* name of the instance's host, a single label */
    struct hm_addr addr; /* IP address and port */
    uint32_t weight;     /* a weight of 0 is treated as 1 */
    /* Eligible for answers: not drained, and its health check, if any, has passed at least once. */
    bool served;
    bool healthy;      /* the health check, if any, passes, and `unresponsive` is false */
    bool suspect;      /* the instance is suspected to have failed, and comes last in answers */
    bool is_backup;    /* returned only if no other instance is healthy and free of suspicion */
    bool refuses;      /* see core/service/refusing_port.h */
    bool unresponsive; /* not healthy only because the leader has marked its host */
    /* Hash of the name of the host that announces the instance; only set with `unresponsive`. */
    uint32_t announcer;
    const struct hm_name *tags; /* owned by the view; valid until it changes */
    uint32_t tag_count;
    /* Name of the service, from hm_module_instance; owned by the view. */
    const struct hm_name *service;
    const struct hm_name *announced_by; /* differs from a synthetic `host`; owned by the view */
};

/* Prefix of synthetic host names such as "at-10-0-0-7". An instance that specifies a separate
 * address gets such a name as its SRV target. */
#define HM_DNS_ADDRESS_HOST "at-"

struct hm_dns_address {
    struct hm_addr addr; /* the port is ignored */
    bool suspect;
    bool unresponsive;          /* of an nginx member: the leader has marked the member */
    bool is_member_address;     /* verified: this is the host's cluster member address */
    struct hm_addr public_addr; /* of an nginx member; none: the member has no public address */
};

/* The data that was collected for one name. A zeroed struct is valid, and empty. */
struct hm_dns_targets {
    struct hm_dns_address *addresses;
    size_t address_count;
    struct hm_dns_instance *instances;
    size_t instance_count;
    struct hm_buf tags; /* the tags, encoded as character strings (RFC 1035, section 3.3) */
    size_t work;        /* number of instances and addresses that were ever added; measures work */
};

void hm_dns_targets_add_address(struct hm_dns_targets *targets, const struct hm_addr *addr,
                                bool suspect);
void hm_dns_targets_add_instance(struct hm_dns_targets *targets,
                                 const struct hm_dns_instance *instance);
/* Adds all instances of `from`. */
void hm_dns_targets_copy_instances(struct hm_dns_targets *targets,
                                   const struct hm_dns_targets *from);
/* Adds a tag, truncated to 255 bytes. */
void hm_dns_targets_add_tag(struct hm_dns_targets *targets, struct hm_bytes tag);
/* Removes all data, but keeps the memory and `work`. */
void hm_dns_targets_clear(struct hm_dns_targets *targets);
void hm_dns_targets_fini(struct hm_dns_targets *targets);

struct hm_service_gateway; /* core/service/site_selection.h */

/* Each function collects the data for a name, and returns whether the name exists. Names are in
 * lower case, and compared without regard to case. */
struct hm_dns_view {
    void *context;
    /* Adds the instances of a service. */
    bool (*service)(void *context, const struct hm_name *name, struct hm_dns_targets *out);
    /* Adds the addresses and tags of a host. */
    bool (*host)(void *context, const struct hm_name *name, struct hm_dns_targets *out);
    /* Adds the addresses or instances of the virtual host with this full name, without a final dot.
     * With `service`, only if the virtual host belongs to it. */
    bool (*vhost)(void *context, const char *name, struct hm_name *service,
                  struct hm_dns_targets *out);
    /* Loads the static records of a name into `arena`. The name is relative to the zone ("@" for
     * the apex). NULL if the view has no static records. */
    bool (*own)(void *context, const char *zone, const char *name, struct hm_arena *arena,
                struct hm_dns_static_records *out);
    /* Returns true if the host or one of its instances has one of the tags. */
    bool (*shows_host)(void *context, const struct hm_name *name,
                       const struct hm_dns_tag_filter *tag_filter);
    /* Returns true if the virtual host with this full name is declared. NULL: no name is. */
    bool (*is_declared)(void *context, const char *name);
    /* Returns the gateway of a service. Only the adapter calls this function. */
    struct hm_service_gateway (*gateway)(void *context, const struct hm_name *service);
};

/* Removes the instances that the tag filter rejects. Returns false if none remain. */
bool hm_dns_targets_apply_filter(struct hm_dns_targets *targets,
                                 const struct hm_dns_tag_filter *tag_filter);

/* Returns true if the instance uses UDP or, without `is_udp`, TCP. */
bool hm_dns_instance_uses_protocol(const struct hm_dns_instance *instance, bool is_udp);

/* Sorts the instances by host, without regard to case, and then by port and address. */
void hm_dns_targets_sort(struct hm_dns_targets *targets);

/* Keeps only the instances to return, sorted by host and port, and collects their addresses.
 * Selects the healthy instances. If none is healthy, selects all eligible instances, or nothing
 * if `needs_healthy` is set. Returns false if instances are eligible but none is healthy. */
bool hm_dns_targets_select(struct hm_dns_targets *targets, bool needs_healthy);

/* The origin of a name's addresses or SRV records. */
enum hm_dns_holder {
    HM_DNS_HOLDER_NONE, /* the name has no records, or is outside this server's zones */
    HM_DNS_HOLDER_HOST,
    HM_DNS_HOLDER_NAMESERVER,
    HM_DNS_HOLDER_SERVICE,
    HM_DNS_HOLDER_VHOST,
    HM_DNS_HOLDER_RECORDS, /* static records, alone or overriding generated records */
};
