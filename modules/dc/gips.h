/* GIPs: names that a DC answers with its own addresses while their service is healthy there, and
 * with those of another DC otherwise. All is records: which GIPs there are, what other DCs offer,
 * and the answers of DNS. */
#pragma once

#include "core/wire/role_records.h"
#include "modules/dc/dc.h"

/* As the service: the GIP is deleted as soon as nothing answers for it. */
#define HM_GIP_ENDED    "-"
#define HM_GIP_OFFERS   "offers " /* and the name of a DC */
#define HM_GIP_WRITE_MS 4000u
/* Instead of "=": addresses without a healthy instance, for a DC that has none, when there is no
 * other answer anywhere (`none_healthy`). */
#define HM_GIP_UNHEALTHY  "*="
#define HM_GIP_OFFERS_MAX (60u << 10)
#define HM_GIP_OFFER_MAX  (4u << 10) /* one of them, with the servers of its zone */
#define HM_GIP_NAME_MAX   254u
#define HM_DC_DRAINED     "drained"

struct hm_gip_addrs {
    struct hm_addr items[HM_GIP_ADDRS_MAX]; /* IPv4 first, sorted */
    size_t count;
    bool is_given;                       /* by --address, or VIPs */
    const struct hm_module_ctx *vips_of; /* not NULL: they are VIPs of this node's cluster */
    bool
        needs_ipv4; /* these VIPs are of IPv6 alone: the IPv4 addresses of hosts stay beside them */
    bool is_healthy;
    bool has_all; /* also the addresses of instances that are not healthy */
};

struct hm_bytes hm_gip_record(const struct hm_module_ctx *ctx, const char *scope, const char *key);
/* Writes a record, or deletes it if the value is empty. */
uint64_t hm_gip_put_record(struct hm_module_ctx *ctx, const char *scope, const char *key,
                           struct hm_bytes value);
/* Gives the next GIP, from *place = 0; valid during the hook. */
bool hm_gip_next(const struct hm_module_ctx *ctx, size_t *place, char name[HM_GIP_NAME_MAX + 1],
                 struct hm_gip *gip);
/* What this DC has for a GIP: where the name is a virtual host, its nginx. */
struct hm_gip_addrs hm_gip_own_addrs(const struct hm_module_ctx *ctx, const char *name,
                                     const struct hm_gip *gip, bool has_all);
/* Adds the addresses of a GIP to the offers, behind this mark. */
void hm_gip_offer_addrs(const char *mark, const char *name, const struct hm_gip_addrs *addrs,
                        struct hm_buf *offers);
/* Adds what authorities are to see of the certificates that this DC orders. */
void hm_gip_offer_proofs(const struct hm_module_ctx *ctx, struct hm_buf *offers);
/* Sets the offers of `site`, which are valid during the hook. They are read once for all GIPs: a
 * search of each text for each GIP would keep the node busy for seconds. */
void hm_gip_read_offers(const struct hm_module_ctx *ctx, struct hm_arena *arena,
                        struct hm_gip_site *site);
/* What another DC offers for a GIP, behind this mark. */
struct hm_gip_addrs hm_gip_offered_addrs(const struct hm_module_ctx *ctx,
                                         const struct hm_gips *gips, const struct hm_gip_site *site,
                                         const char *mark, const char *name);
/* Finds the zone of a name, and its name there. */
const char *hm_gip_zone(const struct hm_module_ctx *ctx, const char *name, char *within);
/* Can DNS answer for a GIP of this name? Otherwise `why` gets the reason. */
bool hm_gip_check_zone(const struct hm_module_ctx *ctx, const char *name, struct hm_buf *why);
/* Adds the name servers of a GIP's zone to the offers, which other DCs compare: none if all of them
 * are nodes of this one. */
void hm_gip_offer_servers(const struct hm_module_ctx *ctx, const struct hm_gips *gips,
                          const char *name, struct hm_buf *offers);
/* Has the text only what names and addresses consist of, and these marks? `hivemind doctor` prints
 * commands with what other DCs offer, and with records, which any node with this role writes. */
bool hm_gip_is_plain(struct hm_bytes text, const char *marks);
