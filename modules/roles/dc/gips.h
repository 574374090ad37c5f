/* GIPs: names that resolve to this data center (DC) while their service is healthy here, and to
 * another DC otherwise. The GIPs, the other DCs' offers and the DNS answers are all committed
 * records. */
#pragma once

#include "modules/roles/dc/dc.h"

#include <hivemind/dns_records.h>

/* One record per GIP, keyed by its name. The value is "SERVICE ADDRESS ..", as the operator
 * entered it. */
#define HM_GIP_SCOPE     "dc.gips"
#define HM_GIP_ADDRS_MAX HM_DNS_ADDRESSES_MAX
struct hm_gip {
    struct hm_name service;
    struct hm_addr addrs[HM_GIP_ADDRS_MAX];
    size_t count;
};
/* Parses the value of a GIP record, and advances `text` past the last valid address. Returns
 * false if the service name is missing. */
bool hm_gip_read(struct hm_bytes *text, struct hm_gip *out);

/* The ACME challenge responses from other DCs, and the responses to send to them. */
#define HM_DC_CHALLENGES_SCOPE       "dc" HM_CHALLENGES_SCOPE_SUFFIX
#define HM_DC_LOCAL_CHALLENGES_SCOPE "nginx" HM_CHALLENGES_SCOPE_SUFFIX

/* Service name that marks a removed GIP. The GIP is deleted once its DNS records are gone. */
#define HM_GIP_REMOVED  "-"
#define HM_GIP_OFFERS   "offers " /* record key prefix, followed by a DC name */
#define HM_GIP_WRITE_MS 4000u
/* Maximum size of all items of a dc_offers message, so that it fits into a request. */
#define HM_GIP_OFFERS_MAX (56u << 10)
/* Maximum size of the challenges in a dc_offers message, so that they leave space for GIPs. */
#define HM_GIP_OFFER_MAX (4u << 10)
#define HM_GIP_NAME_MAX  254u
#define HM_DC_DNS_SCOPE  "dc" HM_DNS_SCOPE_SUFFIX
#define HM_DC_DRAINED    "drained"

struct hm_gip_addrs {
    struct hm_addr items[HM_GIP_ADDRS_MAX]; /* IPv4 first, sorted */
    size_t count;
    bool is_explicit;                    /* the addresses were set by --address, or are VIPs */
    const struct hm_module_ctx *vips_of; /* not NULL if the addresses are local VIPs */
    bool needs_ipv4; /* the VIPs are IPv6-only, so add the hosts' IPv4 addresses */
    bool is_healthy;
    bool has_all;        /* `items` also includes the addresses of unhealthy instances */
    bool omits_refusing; /* see core/service/refusing_port.h */
};

struct hm_bytes hm_gip_record(const struct hm_module_ctx *ctx, const char *scope, const char *key);
/* Writes a record, or deletes it if the value is empty. */
uint64_t hm_gip_put_record(struct hm_module_ctx *ctx, const char *scope, const char *key,
                           struct hm_bytes value);
/* Gets the next GIP; start with `*index` = 0. The data is valid until the current hook returns. */
bool hm_gip_next(const struct hm_module_ctx *ctx, size_t *index, char name[HM_GIP_NAME_MAX + 1],
                 struct hm_gip *gip);
/* Returns this DC's addresses and health for a GIP. A virtual host uses the nginx addresses. */
struct hm_gip_addrs hm_gip_local_addrs(const struct hm_module_ctx *ctx, const char *name,
                                       const struct hm_gip *gip, bool has_all);

/* This DC's offers under construction. Free the builder with hm_offer_builder_fini. */
struct hm_offer_builder {
    struct hm_dc_offers offers;
    size_t bytes; /* encoded size of the items */
    struct hm_arena arena;
};
/* Starts the offers of the DC `self` with the ACME challenge responses for the certificates that
 * this DC is obtaining. */
void hm_offer_builder_begin(struct hm_offer_builder *builder, const struct hm_module_ctx *ctx,
                            const struct hm_name *self);
/* Adds a GIP and its addresses. Returns false if the offers are full. */
bool hm_offer_builder_add_gip(struct hm_offer_builder *builder, const char *name,
                              const struct hm_gip_addrs *addrs);
/* Adds the zone of the GIP `name` and its name servers, unless the offers have it or are full. */
void hm_offer_builder_add_zone(struct hm_offer_builder *builder, const struct hm_module_ctx *ctx,
                               const struct hm_gips *gips, const char *name);
void hm_offer_builder_fini(struct hm_offer_builder *builder);

/* Publishes the ACME challenge responses that other DCs have sent for this DC's GIPs, for nginx to
 * serve. Writes nothing if the published responses are current. */
void hm_gip_publish_challenges(struct hm_module_ctx *ctx, const struct hm_gip_site *sites,
                               size_t count);
/* Decodes the stored offers of `site` into `arena`. They are valid until the current hook returns,
 * and empty if the record is missing or invalid. */
void hm_gip_read_offers(const struct hm_module_ctx *ctx, struct hm_arena *arena,
                        struct hm_gip_site *site);
/* Returns the addresses that another DC offers for a GIP as healthy, or as unhealthy. */
struct hm_gip_addrs hm_gip_offered_addrs(const struct hm_module_ctx *ctx,
                                         const struct hm_gips *gips, const struct hm_gip_site *site,
                                         bool is_healthy, const char *name);
/* Returns the zone that contains `name`, or NULL. Stores the zone-relative name in `within`. */
const char *hm_gip_zone(const struct hm_module_ctx *ctx, const char *name, char *within);
/* Returns true if `name` can be a GIP. Otherwise `why` receives the reason. */
bool hm_gip_check_zone(const struct hm_module_ctx *ctx, const char *name, struct hm_buf *why);
/* Returns true if `text` has only characters of names and addresses, or from `marks`. This
 * prevents command injection: `hivemind doctor` prints commands that contain offers and records,
 * which other DCs and any dc node can write. */
bool hm_gip_is_plain(struct hm_bytes text, const char *marks);
