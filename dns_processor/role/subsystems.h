/* The parts of the dns role. Each subsystem is one source file with private state, and
 * one row of the table in subsystems.def, or of a plugin. struct hm_dns holds the shared state. The
 * module's hooks call the subsystems in table order. */
#pragma once

#include "core/role_support/clock_check.h"
#include "dns_processor/adapter/record_synthesis.h"
#include "dns_processor/answers/name_pairs.h"
#include "dns_processor/role/replies.h"
#include "dns_processor/role/transfer_states.h"
#include "dns_processor/role/zone_images/committed_zones.h"
#include "dns_processor/role/zones/configured_zones.h"
#include "dns_processor/server/server.h"
#include "dns_processor/settings/server_settings.h"
#include <hivemind/module.h>
#include <stddef.h>

#define HM_DNS_ROLE "dns"

struct hm_dns {
    struct hm_module_ctx *ctx;
    /* The role's configuration; valid until the next reload completes. */
    const struct hm_conf_node *section;
    struct hm_dns_settings settings; /* the parsed `section`; its zones are moved to `zones` */
    struct hm_dns_zones zones;       /* zones in this node's configuration */
    struct hm_dns_self self;         /* this server's reachable addresses */
    bool complete;                   /* the catalog is fully loaded; `map` follows shortly */
    uint32_t serial;                 /* serial of all committed zones */
    struct hm_clock_check clock;     /* detects skew of the local clock */

    /* ---- live answers, maintained by catalog_sync.c ---- */
    struct hm_dns_map *map;            /* the active map */
    struct hm_dns_synthesis synthesis; /* builds the newest map */
    struct hm_dns_zone_numbers zone_numbers;
    struct hm_dns_pairs vhosts; /* virtual host to service; valid while `complete` */
    /* Addresses of the nginx members; without any, virtual hosts have the addresses of the
     * instances. */
    struct hm_dns_targets proxies;

    /* ---- the server, and its handlers for transfers, updates, NOTIFY and refusals (may be NULL)
     * ---- */
    struct hm_dns_server *server; /* sockets and threads; NULL in the simulator */
    struct hm_dns_transfer_handler *transfer_handler;
    struct hm_dns_updater *updater;
    struct hm_dns_notify_handler *notify_handler;
    struct hm_dns_refusal_handler *refusal_handler;

    /* Changes of settings are batched (dns_role.c), so `zones` lags behind the committed records.
     */
    bool changes_wait;
    /* The waiting batch will reload the settings of all zones. Implies `changes_wait`. */
    bool will_reload_all_zones;
    /* The module's `change` hook is running, so further changes of the same event may follow. */
    bool is_in_event;

    /* ---- private state: one field per subsystem, named after the subsystem ---- */
    struct hm_dns_settings_batch *settings_batch; /* pending batch of zone setting changes */
#define SUBSYSTEM(name) struct hm_dns_##name *name;
#include "dns_processor/role/subsystems.def"
#undef SUBSYSTEM
};

/* Describes the field of struct hm_dns that points to a subsystem's private state. The state is
 * allocated and zeroed before the first hook, and freed after the last hook. */
#define HM_DNS_STATE(field) {offsetof(struct hm_dns, field), sizeof *((struct hm_dns *)0)->field}

/* The hooks of a subsystem. Unused hooks are NULL. */
struct hm_dns_subsystem {
    struct {
        size_t at;
        size_t size;
    } keeps;
    /* Validates the files that the section refers to, and adds their errors to `errors`. Runs
     * without a node, also for `hivemind check-config`. */
    void (*check)(const struct hm_conf_node *section, struct hm_conf_errors *errors);
    /* Initializes the fields that do not start at zero. The settings are not available yet. */
    void (*init)(struct hm_dns *dns);
    /* Reads the files that the section refers to. Called before `start` and on each reload. If a
     * file is invalid, adds an error to `errors` and keeps the previous state. */
    void (*configure)(struct hm_dns *dns, const struct hm_conf_node *section,
                      struct hm_conf_errors *errors);
    /* Called after `configure`. Applies `dns->settings` and `dns->zones`. */
    void (*configured)(struct hm_dns *dns);
    enum hm_status (*start)(struct hm_dns *dns, struct hm_buf *error);
    /* Called when the catalog or the records have changed. `dns->complete` indicates whether
     * they are fully loaded. Earlier subsystems, and the live answers, have already applied the
     * change. */
    void (*changed)(struct hm_dns *dns, const struct hm_change_note *note);
    /* Handles a request to the dns role. Returns false if the request is for another subsystem. */
    bool (*requested)(struct hm_dns *dns, const struct hm_role_request *request);
    /* Handle the result of a write, and the reply to a request that this node sent. Both return
     * false if the write or request belongs to another subsystem. */
    bool (*written)(struct hm_dns *dns, uint64_t write, const struct hm_reply *answer);
    bool (*answered)(struct hm_dns *dns, uint64_t request_id, const struct hm_reply *reply);
    /* Called when `deadline` has passed, and also directly after a hook that has set it to 0. */
    void (*tick)(struct hm_dns *dns, hm_ms now);
    /* Returns the time of the next tick; HM_NEVER: no tick is needed. */
    hm_ms (*deadline)(const struct hm_dns *dns);
    /* Returns true if the subsystem needs the committed images of the zone (committed_zones.h).
     * Called again, after `changed`, when settings of zones have changed. */
    bool (*needs_image)(const struct hm_dns *dns, const struct hm_dns_configured_zone *zone);
    /* Called when a committed zone has a new image: its records changed, its serial was raised
     * by command, or the zone is new. Not called if only the serial changed because of other
     * zones. `zone` is the configured zone's name, even if the image is one of its reverse
     * zones. */
    void (*zone_changed)(struct hm_dns *dns, const char *zone, const struct hm_dns_image *image);
    /* Adjusts the builder's configs, one for each item of `dns->zones`, before the answer map is
     * rebuilt. Pointers that the hook stores must stay valid until its next call. */
    void (*configure_zones)(struct hm_dns *dns, struct hm_dns_zone_config *configs);
    /* Adds the keys for DS records to the configs of a new builder, which include the zones of
     * other servers. Allocates from `arena`. */
    void (*add_ds_keys)(const struct hm_dns *dns, struct hm_dns_zone_config *configs, size_t count,
                        struct hm_arena *arena);
    /* Stores the signer of a zone's images in `*out`, or NULL if the zone is unsigned. Returns
     * false if the zone is signed but this node cannot sign; no image is published then. At most
     * one subsystem has this hook. */
    bool (*find_signer)(const struct hm_dns *dns, const char *zone,
                        const struct hm_dnssec_signer **out);
    /* For `hivemind dns commit`: `commit_zone` schedules a commit of the subsystem's part of a
     * zone, and `is_uncommitted` returns true until that part is committed. */
    void (*commit_zone)(struct hm_dns *dns, const char *zone);
    bool (*is_uncommitted)(const struct hm_dns *dns, const char *zone);
    void (*status)(struct hm_dns *dns);
    void (*metrics)(struct hm_dns *dns);
    /* Adds the states of the subsystem's transfers to a list (transfer_states.h). */
    void (*transfers)(struct hm_dns *dns, json_t *states);
    /* Frees the subsystem. The server has stopped. Also called after `configure` or `start` has
     * failed. */
    void (*fini)(struct hm_dns *dns);
};

extern const struct hm_dns_subsystem *const hm_dns_subsystems[]; /* NULL-terminated */

/* Calls a function of each subsystem that has it, in the order of the table. */
#define HM_DNS_CALL_SUBSYSTEMS(function, ...)                                        \
    for (size_t subsystem_at = 0; hm_dns_subsystems[subsystem_at]; subsystem_at++) { \
        if (hm_dns_subsystems[subsystem_at]->function) {                             \
            hm_dns_subsystems[subsystem_at]->function(__VA_ARGS__);                  \
        }                                                                            \
    }
/* Like HM_DNS_CALL_SUBSYSTEMS, but stops when a subsystem returns true. */
#define HM_DNS_OFFER_TO_SUBSYSTEMS(taken, function, ...)                                         \
    for (size_t subsystem_at = 0; !(taken) && hm_dns_subsystems[subsystem_at]; subsystem_at++) { \
        (taken) = hm_dns_subsystems[subsystem_at]->function &&                                   \
                  hm_dns_subsystems[subsystem_at]->function(__VA_ARGS__);                        \
    }

#define SUBSYSTEM(name) extern const struct hm_dns_subsystem hm_dns_subsystem_##name;
#include "dns_processor/role/subsystems.def"
#undef SUBSYSTEM
