/* The parts of role dns: each is one file and one row of the table in parts.c, and keeps a struct
 * that only this file knows. struct hm_dns has what they share. The hooks of the module call the
 * parts in the order of the table. */
#pragma once

#include "core/roles/clock_check.h"
#include "dns_processor/answers/name_pairs.h"
#include "dns_processor/role/cluster_names/composer.h"
#include "dns_processor/role/replies.h"
#include "dns_processor/role/transfers/transfer_states.h"
#include "dns_processor/role/zone_images/committed_zones.h"
#include "dns_processor/role/zones/configured_zones.h"
#include "dns_processor/server/server.h"
#include "dns_processor/settings/server_settings.h"
#include <hivemind/module.h>
#include <stddef.h>

#define HM_DNS_ROLE "dns"

struct hm_dns {
    struct hm_module_ctx *ctx;
    const struct hm_conf_node *section; /* valid until a reload has ended that brings another */
    struct hm_dns_settings settings;    /* its zones are in `zones` alone */
    struct hm_dns_zones zones;          /* zones in this node's configuration */
    struct hm_dns_self self;            /* where other machines reach the server of this node */
    bool complete;   /* the catalog has the whole cluster, which `map` follows soon after */
    uint32_t serial; /* serial of all committed zones */
    struct hm_clock_check clock; /* of this machine */

    /* ---- answers; follow_catalog.c changes them ---- */
    struct hm_dns_map *map;          /* the map that is answered from */
    struct hm_dns_composer composer; /* for the current zones, and the newer one of two maps */
    struct hm_dns_zone_numbers counted;
    struct hm_dns_pairs vhosts; /* with their services; valid while `complete` */
    /* Addresses of the nginx members; without any, virtual hosts have the addresses of the
     * instances. */
    struct hm_dns_targets proxies;

    /* ---- the server, and who takes what it does not answer itself; NULL: nobody ---- */
    struct hm_dns_server *server; /* NULL in the simulator */
    struct hm_dns_transferrer *transferrer;
    struct hm_dns_updater *updater;
    struct hm_dns_notified *notified;

    /* Changes of settings are batched (dns_role.c), so `zones` lags behind the committed records.
     */
    bool changes_wait;

    /* ---- what each part keeps: a field with the name of the part, and of its file ---- */
    struct hm_dns_gathered *gathered; /* dns_role.c */
#define PART(name) struct hm_dns_##name *name;
#include "dns_processor/role/parts.def"
#undef PART
};

/* The field of struct hm_dns with what a part keeps: allocated, zeroed, before the first hook, and
 * freed after the last one. */
#define HM_DNS_KEEPS(field)                                                 \
    {                                                                       \
        offsetof(struct hm_dns, field), sizeof *((struct hm_dns *)0)->field \
    }

/* A part. Functions that it does not need are NULL. */
struct hm_dns_part {
    struct {
        size_t at;
        size_t size;
    } keeps;
    /* Fills in what is not zero at first. There are no settings yet. */
    void (*init)(struct hm_dns *dns);
    /* Reads what the settings of the section name; called before `start` and by each reload. If a
     * file is invalid, adds an error to `errors` and keeps the previous state. */
    void (*configure)(struct hm_dns *dns, const struct hm_conf_node *section,
                      struct hm_conf_errors *errors);
    /* After that: applies `dns->settings` and `dns->zones`. */
    void (*configured)(struct hm_dns *dns);
    enum hm_status (*start)(struct hm_dns *dns, struct hm_buf *error);
    /* The catalog or the records have changed. `dns->complete` tells whether they are complete. The
     * parts before this one, and the answers, have applied the change already. */
    void (*changed)(struct hm_dns *dns, const struct hm_change_note *note);
    /* Handles a message to role dns. False: it belongs to another part. */
    bool (*asked)(struct hm_dns *dns, const struct hm_question *question);
    /* Handles the result of a write, or the answer to a message that this node has sent. False: it
     * belongs to another part. */
    bool (*written)(struct hm_dns *dns, uint64_t write, const struct hm_reply *answer);
    bool (*answered)(struct hm_dns *dns, uint64_t ask, const struct hm_reply *reply);
    /* Called when `deadline` has passed, and also directly after a hook that has set it to 0. */
    void (*tick)(struct hm_dns *dns, hm_ms now);
    hm_ms (*deadline)(const struct hm_dns *dns); /* HM_NEVER: no tick is needed */
    /* True if the part needs the committed images of the zone (committed_zones.h). Called again,
     * after `changed`, when settings of zones have changed. */
    bool (*needs_image)(const struct hm_dns *dns, const struct hm_dns_named *zone);
    /* A committed zone has a new image: its records have changed, its serial was raised by command,
     * or the zone is new. Not called if only the serial has changed because of other zones. `zone`
     * is the name in the settings, also for a reverse zone that belongs to it. */
    void (*zone_changed)(struct hm_dns *dns, const char *zone, const struct hm_dns_image *image);
    void (*status)(struct hm_dns *dns);
    void (*metrics)(struct hm_dns *dns);
    /* Adds the states of the part's transfers to a list (transfer_states.h). */
    void (*transfers)(struct hm_dns *dns, json_t *states);
    /* Frees the part. The server has stopped. Also called after `configure` or `start` has
     * failed. */
    void (*fini)(struct hm_dns *dns);
};

extern const struct hm_dns_part *const hm_dns_parts[]; /* NULL at the end */

/* Calls a function of each part that has it, in the order of the table. */
#define HM_DNS_CALL_PARTS(function, ...)                         \
    for (size_t part_at = 0; hm_dns_parts[part_at]; part_at++) { \
        if (hm_dns_parts[part_at]->function) {                   \
            hm_dns_parts[part_at]->function(__VA_ARGS__);        \
        }                                                        \
    }
/* The same until one returns true. */
#define HM_DNS_ASK_PARTS(taken, function, ...)                                                     \
    for (size_t part_at = 0; !(taken) && hm_dns_parts[part_at]; part_at++) {                       \
        (taken) = hm_dns_parts[part_at]->function && hm_dns_parts[part_at]->function(__VA_ARGS__); \
    }

#define PART(name) extern const struct hm_dns_part hm_dns_part_##name;
#include "dns_processor/role/parts.def"
#undef PART
