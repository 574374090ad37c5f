#include "modules/commands/services/health_wait.h"

#include "core/io/machine/port_owner.h"
#include "core/io/os/interface_addresses.h"
#include "core/service/availability_text.h"
#include "core/service/tags/relay_tag.h"
#include "modules/commands/services/propagation_output.h"
#include "modules/lib/instance_changes/loss_text.h"

#include <hivemind/system.h>

#include <poll.h>

#define WAIT_MS_DEFAULT 60000u
#define POLL_MS         250

void hm_health_wait_check_option(const struct hm_invocation *invocation, struct argp_state *state)
{
    const char *time = hm_invocation_option(invocation, HM_KEY_WAIT_HEALTHY);
    if (time && *time) {
        (void)hm_option_duration(state, time, "--wait-healthy");
    }
}

static struct hm_addr find_application(const struct hm_instance_view *instance)
{
    return hm_tags_application_address(instance->tags, instance->tags_count, &instance->addr);
}

/* An instance of unknown health is served even if its application has never started, and a check
 * may test another port, so the instance's port is tested here. A port without a local listener may
 * be forwarded to a container. */
static bool is_ready(const struct hm_instance_view *instance)
{
    bool is_udp =
        HM_FIND(instance->tags, instance->tags_count, tag, hm_name_is(&tag->name, HM_UDP_TAG));
    if (!instance->passing || (is_udp && instance->health == HM_HEALTH_PASSING)) {
        return instance->passing;
    }
    const struct hm_addr addr = find_application(instance);
    if (hm_route_is_own(&addr)) {
        HM_LOCAL(hm_buf, ignored);
        return hm_port_is_open(&addr, &ignored) || hm_port_accepts_connections(&addr);
    }
    return is_udp || hm_port_accepts_connections(&addr); /* remote UDP cannot be tested */
}

/* Returns true if all selected instances of this host are ready. Otherwise sets `reason`.
 * Sets `needs_nginx` if the instances are ready and have a virtual host. */
static bool are_instances_ready(struct hm_client *client, const struct hm_change_instance *selector,
                                const struct hm_named_drains *skipped, struct hm_buf *reason,
                                bool *needs_nginx)
{
    *needs_nginx = false;
    HM_LOCAL(hm_arena, arena);
    struct hm_message reply;
    struct hm_instances_reply *list = &reply.instances_reply;
    const struct hm_message query = HM_MSG(own_instances_query, .service = selector->service);
    hm_buf_set(reason, hm_bytes_of_text("the service catalog does not list the instance"));
    if (hm_control_request(&client->control, &query, client->timeout_ms, HM_MSG_instances_reply,
                           &arena, &reply) != HM_OK ||
        list->status != HM_OK) {
        return false;
    }
    HM_FILTER(list->instances, list->instances_count, instance,
              !hm_named_drains_include(skipped, instance));
    const struct hm_instance_view *unready =
        HM_FIND(list->instances, list->instances_count, instance,
                hm_instance_selector_matches(selector, instance) && !is_ready(instance));
    if (unready) {
        struct hm_bytes cause = unready->passing
                                    ? hm_bytes_of_text(hm_condition_text(HM_CONDITION_CLOSED))
                                    : unready->reason;
        HM_LOCAL(hm_buf, ignored);
        const bool lacks_listener =
            unready->condition == HM_CONDITION_CLOSED && !hm_port_is_open(&unready->addr, &ignored);
        const struct hm_addr addr = lacks_listener ? unready->addr : find_application(unready);
        hm_buf_clear(reason);
        hm_buf_printf(reason, "%s at %s: %.*s", unready->service.text, HM_ADDR_TEXT(&addr),
                      HM_TEXT(cause));
        return false;
    }
    *needs_nginx = HM_FIND(list->instances, list->instances_count, instance,
                           hm_instance_selector_matches(selector, instance) &&
                               (instance->vhosts_count || instance->sites_count));
    return selector->service.size == 0 || HM_FIND(list->instances, list->instances_count, instance,
                                                  hm_instance_selector_matches(selector, instance));
}

static enum hm_status status_of(const struct hm_message *reply)
{
    return (enum hm_status)(reply->kind == HM_MSG_change_report ? reply->change_report.status
                                                                : reply->answer.status);
}

/* Returns true if the change was made, so that waiting can still lead to success. */
static bool is_accepted(const struct hm_message *reply)
{
    enum hm_status status = status_of(reply);
    return status == HM_TIMEOUT ||
           (reply->kind == HM_MSG_change_report && (status == HM_OK || status == HM_NOT_READY));
}

/* Returns true if all nodes serve the change. "All nodes" is not enough for a virtual host while no
 * nginx is running. */
static bool is_served(const struct hm_message *reply, bool needs_nginx)
{
    const struct hm_change_report *report = &reply->change_report;
    return status_of(reply) == HM_OK &&
           (!needs_nginx || HM_FIND(report->serving, report->serving_count, role,
                                    hm_name_is(&role->role, "nginx") && role->served));
}

static struct hm_change_instance selector_of(const struct hm_message *request,
                                             const struct hm_message *reply)
{
    static const struct hm_change_report none;
    return hm_change_selector(request,
                              reply->kind == HM_MSG_change_report ? &reply->change_report : &none);
}

/* Polls until `reply` is OK and the instances are ready, or until `deadline`. The request is
 * repeated to obtain the confirmation of all nodes, but only while the instances are ready, so that
 * the wait does not undo a drain or withdrawal. Returns the exit code of a failed request. */
static int await_traffic(struct hm_invocation *invocation, const struct hm_message *request,
                         const struct hm_named_drains *skipped, hm_ms deadline,
                         struct hm_message *reply)
{
    HM_LOCAL(hm_buf, reason);
    const struct hm_change_instance selector = selector_of(request, reply);
    struct hm_change_report *report = &reply->change_report;
    bool needs_nginx;
    bool ready =
        are_instances_ready(&invocation->client, &selector, skipped, &reason, &needs_nginx);
    if (ready && is_served(reply, needs_nginx)) {
        return EXIT_OK;
    }
    if (reply->kind == HM_MSG_change_report && report->reason.size) {
        /* Only the first report lists the dropped settings. */
        hm_print_error("waiting: %.*s", HM_TEXT(report->reason));
    }
    while (is_accepted(reply) && !(ready && is_served(reply, needs_nginx)) &&
           hm_now_ms() < deadline) {
        (void)poll(NULL, 0, POLL_MS);
        ready = are_instances_ready(&invocation->client, &selector, skipped, &reason, &needs_nginx);
        int code = ready ? hm_change_send(invocation, request, reply) : EXIT_OK;
        if (code != EXIT_OK) {
            return code;
        }
    }
    if (ready && status_of(reply) == HM_OK && !is_served(reply, needs_nginx)) {
        report->status = HM_NOT_READY;
        report->reason =
            hm_bytes_of_text("no nginx node is running, so clients cannot reach the virtual hosts. "
                             "Run `hivemind doctor` on an nginx machine");
    } else if (!ready && status_of(reply) == HM_OK) {
        report->status = HM_NOT_READY;
        report->reason = hm_arena_copy(&invocation->client.arena, hm_buf_view(&reason));
    }
    return EXIT_OK;
}

/* Warns of each unavailable site of the selected instances that was not reported as a loss. */
static void warn_unavailable_sites(const struct hm_change_effect *effect,
                                   const struct hm_change_instance *selector)
{
    json_auto_t *reported = json_object();
    const json_t *loss;
    size_t i;
    json_array_foreach(effect->losses, i, loss) {
        if (!json_object_get(loss, "path")) {
            json_object_set_new(reported, hm_json_text_at(loss, "site"), json_true());
        }
    }
    HM_EACH(effect->after.instances, effect->after.instances_count, instance) {
        HM_EACH(instance->sites,
                hm_instance_selector_matches(selector, instance) ? instance->sites_count : 0,
                site) {
            char name[HM_DOMAIN_MAX + 1];
            if (hm_change_effect_is_undecided(effect, &instance->service)) {
                break;
            }
            if (site->verdict == HM_VERDICT_UNAVAILABLE &&
                hm_text_copy(site->vhost, name, sizeof name) && !json_object_get(reported, name)) {
                json_object_set_new(reported, name, json_true());
                hm_print_error("warning: site %s is unavailable: %s. %s", name,
                               hm_cause_text(hm_site_view_cause(site)),
                               hm_cause_remedy(hm_site_view_cause(site)));
            }
        }
    }
}

/* Returns true, after printing an error, if the split keeps a selected instance from ending an
 * outage of its service or site. A site that only unlisted instances announce does not count,
 * because a canary may add a site before the split lists the canary. */
static bool report_split_outage(const struct hm_change_effect *effect,
                                const struct hm_change_instance *selector)
{
    HM_EACH(effect->after.instances, effect->after.instances_count, instance) {
        if (!hm_instance_selector_matches(selector, instance) ||
            instance->condition != HM_CONDITION_HEALTHY ||
            hm_change_effect_is_undecided(effect, &instance->service)) {
            continue;
        }
        const struct hm_site_view *site =
            HM_FIND(instance->sites, instance->sites_count, each,
                    hm_site_view_cause(each) == HM_CAUSE_SPLIT_EXCLUDES);
        if (!site && instance->cause != HM_CAUSE_SPLIT_EXCLUDES) {
            continue;
        }
        HM_LOCAL(hm_buf, error);
        struct hm_split split = {};
        (void)hm_split_read(instance->split, &split, nullptr);
        hm_split_outage_describe(&instance->service, &split,
                                 site ? site->vhost : hm_bytes_of_text(""), hm_bytes_of_text(""),
                                 &error);
        hm_print_error("%s", hm_buf_text(&error));
        return true;
    }
    return false;
}

int hm_health_wait_and_print(struct hm_invocation *invocation, const struct hm_message *request,
                             const struct hm_message *intent, struct hm_message *reply,
                             struct hm_change_effect *effect, const struct hm_named_drains *skipped,
                             const char *subject, const char *what)
{
    const char *time = hm_invocation_option(invocation, HM_KEY_WAIT_HEALTHY);
    bool waits = time && is_accepted(reply);
    uint32_t wait_ms = WAIT_MS_DEFAULT;
    if (time && *time) {
        (void)hm_read_duration(time, &wait_ms);
    }
    hm_ms deadline = hm_now_ms() + wait_ms;
    int code = waits ? await_traffic(invocation, request, skipped, deadline, reply) : EXIT_OK;
    if (code != EXIT_OK) {
        return code;
    }
    if (hm_change_is_applied(reply)) {
        hm_change_effect_measure(effect, &invocation->client, intent, &reply->change_report);
    }
    code = hm_change_print(invocation, request, reply, effect, subject, what);
    if (!waits) {
        return code;
    }
    const struct hm_change_instance selector = selector_of(request, reply);
    warn_unavailable_sites(effect, &selector);
    if (code == EXIT_OK && status_of(reply) != HM_OK) {
        hm_print_error("--wait-healthy timed out after %g s. The change remains in effect; run "
                       "`hivemind services` to see the current health",
                       wait_ms / 1000.0);
        return EXIT_FAILED;
    }
    bool is_forced =
        request->kind == HM_MSG_announce && hm_invocation_option(invocation, HM_KEY_FORCE_CHANGE);
    if (code == EXIT_OK && !is_forced && report_split_outage(effect, &selector)) {
        return EXIT_FAILED;
    }
    return code;
}
