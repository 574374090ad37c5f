/* Finds the services, sites and routed paths that a request makes unavailable by changing the
 * instances of this host. The result is advice, because other hosts can change at the same time.
 *
 * The commands and the HTTP API share this code, which does no I/O. After
 * each function hm_change_effect_start_*, the caller runs the queries:
 *
 *     while (hm_change_effect_next_query(&effect, &query)) {
 *         pause(effect.pause_ms);
 *         hm_change_effect_accept(&effect, send(&query));
 *     }
 */
#pragma once

#include "core/plugin_host/output/json.h"
#include "core/service/instance_pager.h"
#include "core/service/instance_selector.h"
#include "core/service/traffic_split.h"

enum hm_effect_step {
    HM_EFFECT_STEP_IDLE,
    HM_EFFECT_STEP_BEFORE,
    HM_EFFECT_STEP_FIXED,
    HM_EFFECT_STEP_AFTER,
    HM_EFFECT_STEP_SERVICES,
    HM_EFFECT_STEP_WILDCARDS,
    HM_EFFECT_STEP_ROUTES,
    HM_EFFECT_STEP_QUORUM,
    HM_EFFECT_STEP_REVIEW,
};

/* A zeroed struct is an unknown effect. */
struct hm_change_effect {
    struct hm_name service; /* empty: all services of this host */
    bool knows_before;
    struct hm_instances_reply before; /* this host's instances */
    struct hm_arena arena;
    bool mixes_protocols; /* the result of hm_setting_warnings_print */
    json_t *connections;  /* borrowed; the result of `drain --wait`. NULL: no wait */
    enum hm_effect_step step;
    uint32_t pause_ms; /* the time to wait before the next query */
    struct hm_measurement *measurement;
    /* The results of a measurement. */
    struct hm_instances_reply after;
    struct hm_arena after_arena;
    json_t *losses;         /* see hm_show_losses; a route also has `path`. NULL: unknown */
    struct hm_buf warnings; /* one line for each loss, and for each undecided service */
    /* The result of a forecast: why the request needs force, and what else to do. The text ends
     * with a clause to which the caller appends how to force. Empty: the request may be sent. */
    struct hm_buf refusal;
    bool guards_split; /* a forecast for one service was requested, so the request is not forced */
    /* A result of a measurement: the loss that the forecast would have refused, and what to do.
     * Another host can change between the forecast and the request. Empty: no such loss. */
    struct hm_buf split_outage;
};

/* Starts to record this host's instances of `service` before the change. */
void hm_change_effect_start_before(struct hm_change_effect *effect, const struct hm_name *service);
/* Starts to determine whether `request`, which has not been sent, would cause a loss that refuses
 * the request (core/service/refusals.def). The request is an announcement, a drain or a withdrawal,
 * and must stay valid during the queries. `edits_config`: the caller also changes the instances in
 * the node's configuration. While nginx keeps other rules for the service after a restore, and
 * there is a quorum, every change of an existing instance is refused. A drain of the whole machine
 * is never refused, and a query that fails refuses nothing. */
void hm_change_effect_start_forecast(struct hm_change_effect *effect,
                                     const struct hm_message *request, bool edits_config);
/* Starts to determine the losses after the node has answered `request`, an announce or
 * change_instance message, with `report`. The request must stay valid during the queries. A further
 * call replaces the results. */
void hm_change_effect_start_after(struct hm_change_effect *effect, const struct hm_message *request,
                                  const struct hm_change_report *report);
/* Sets `query`, which points into the effect. Returns false if no query is left. */
bool hm_change_effect_next_query(const struct hm_change_effect *effect, struct hm_message *query);
/* Takes the reply to that query, which may be of any kind, and is not retained. If a listing has
 * failed, the losses are unknown. If only the query for routes has failed, they lack the routes. */
void hm_change_effect_accept(struct hm_change_effect *effect, const struct hm_message *reply);
void hm_change_effect_fini(struct hm_change_effect *effect);

/* Returns true if nginx routes `service` by rules from before a restore, according to the latest
 * listing. A verdict about its split may then be false, and its losses are unknown. */
[[nodiscard]] bool hm_change_effect_is_undecided(const struct hm_change_effect *effect,
                                                 const struct hm_name *service);

/* Returns true if the host has made the change, whether or not the cluster has confirmed it. */
bool hm_change_is_applied(const struct hm_message *reply);
/* Returns the instances that `request` changes, as the service, port and address of the result. */
struct hm_change_instance hm_change_selector(const struct hm_message *request,
                                             const struct hm_change_report *report);
/* Appends the instance that a review examines to the first line of its body
 * (core/wire/setting_review.h). */
void hm_review_put_instance(struct hm_buf *body, const struct hm_announce *announce);
