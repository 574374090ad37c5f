#include "modules/commands/services/setting_warnings.h"

#include "core/service/availability.h"
#include "core/service/site_settings.h"
#include "core/service/tags/files_tag.h"
#include "core/service/tags/relay_tag.h"
#include "core/wire/lost_port_request.h"
#include "core/wire/setting_review.h"
#include "core/wire/site_requests.h"
#include "modules/commands/services/config_reload.h"
#include "modules/lib/client/reviews.h"
#include "modules/lib/instance_changes/change_review.h"
#include "modules/lib/instance_changes/split_protocols.h"

#include <stdio.h>
#include <string.h>

#define QUERY_MS 1000u

bool hm_hint_query(struct hm_client *client, const struct hm_message *query,
                   enum hm_message_kind kind, struct hm_message *reply)
{
    return hm_control_request(&client->control, query, client->timeout_ms, kind, &client->arena,
                              reply) == HM_OK;
}

/* ---- other versions ---- */

/* Returns true for a setting that nginx merges across the listed versions of a split. */
static bool is_shared_setting(const char *tag)
{
    return strcmp(tag, HM_STICKY_TAG) == 0 ||
           hm_bytes_has_prefix(hm_bytes_of_text(tag), hm_bytes_of_text(HM_STICKY_TAG "="));
}

static bool has_tag(const struct hm_instance_view *instance, const char *wanted)
{
    char tag[HM_TAG_BYTES_MAX + 1];
    for (uint32_t at = 0; hm_tags_next(instance->tags, instance->tags_count, &at, tag);) {
        if (strcmp(tag, wanted) == 0) {
            return true;
        }
    }
    return false;
}

/* Returns true if the version has instances, none of which has `tag`. */
static bool lacks_setting(const struct hm_instances_reply *all,
                          const struct hm_split_share *version, const char *tag)
{
    bool has_instance = false;
    HM_EACH(all->instances, all->instances_count, instance) {
        if (hm_split_share_includes(version, instance->tags, instance->tags_count)) {
            if (has_tag(instance, tag)) {
                return false;
            }
            has_instance = true;
        }
    }
    return has_instance;
}

static void warn_shared_setting(const struct hm_announce *announce, const char *tag,
                                const struct hm_split *split, const struct hm_instances_reply *all)
{
    if (!is_shared_setting(tag) ||
        !hm_site_settings_apply_to_service(split, announce->tags, announce->tags_count)) {
        return;
    }
    HM_EACH(split->shares, split->count, version) {
        if (version->percent == 0 ||
            hm_split_share_includes(version, announce->tags, announce->tags_count)) {
            continue;
        }
        if (lacks_setting(all, version, tag)) {
            hm_print_error("warning: the setting %s also affects the live version '%s' of %s: all "
                           "listed versions share this setting",
                           tag, version->tag.text, announce->service.text);
        }
    }
}

static bool warn_mixed_protocols(const struct hm_announce *announce, const struct hm_split *split,
                                 const struct hm_instances_reply *all)
{
    HM_LOCAL(hm_buf, why);
    struct hm_split_protocols protocols = {.split = split};
    /* The node that has listed the instances may not have this announcement yet. */
    hm_split_protocols_add(&protocols, announce->tags, announce->tags_count);
    HM_EACH(all->instances, all->instances_count, instance) {
        hm_split_protocols_add(&protocols, instance->tags, instance->tags_count);
    }
    bool is_mixed = hm_split_protocols_disagree(&protocols, &announce->service, &why);
    if (is_mixed) {
        hm_print_error("warning: %s", hm_buf_text(&why));
    }
    return is_mixed;
}

/* Returns true if the versions disagree on the protocol. */
static bool warn_other_versions(struct hm_announce_listings *listings,
                                const struct hm_announce *announce)
{
    const struct hm_split split = hm_announce_listings_split(listings);
    if (split.count == 0) {
        return false;
    }
    const struct hm_instances_reply *all = hm_announce_listings_of_service(listings);
    char tag[HM_TAG_BYTES_MAX + 1];
    for (uint32_t at = 0; hm_tags_next(announce->tags, announce->tags_count, &at, tag);) {
        warn_shared_setting(announce, tag, &split, all);
    }
    return warn_mixed_protocols(announce, &split, all);
}

/* ---- reviews by a control node ---- */

static uint16_t find_application_port(const struct hm_announce *announce)
{
    const struct hm_addr announced = {.port = announce->port};
    return hm_tags_application_address(announce->tags, announce->tags_count, &announced).port;
}

/* Returns true, after printing an error, if another service has lost the application's port. */
static bool report_lost_port(struct hm_client *client, const struct hm_announce *announce)
{
    HM_LOCAL(hm_buf, body);
    HM_LOCAL(hm_buf, old);
    hm_buf_printf(&body, "%s %u", announce->service.text, announce->port);
    hm_review_request(client, "host", HM_LOST_PORT_REQUEST, hm_buf_view(&body), &old);
    if (old.size) {
        struct hm_bytes words = hm_buf_view(&old);
        const struct hm_bytes name = hm_text_word(&words);
        hm_print_error("port %u has changed hands: %.*s is still registered there, but the "
                       "application that it was announced for has stopped or restarted. One "
                       "service on this port offers pages that another restricts, so its clients "
                       "bypass that allowlist or login. Run "
                       "`hivemind withdraw %.*s`, or announce %.*s again if both services are "
                       "one application. The announcement of %s remains in effect",
                       find_application_port(announce), HM_TEXT(name), HM_TEXT(old), HM_TEXT(name),
                       announce->service.text);
    }
    return old.size > 0;
}

static void warn_shared_directories(struct hm_client *client, const struct hm_announce *announce,
                                    const struct hm_name *host, uint64_t index)
{
    HM_LOCAL(hm_buf, body);
    hm_buf_printf(&body, "%s %llu\n", host->text, (unsigned long long)index);
    const struct hm_block_hooks *hooks = hm_find_block_hooks();
    if (hooks && hooks->list_overlaps(&client->control, announce->port, &body)) {
        hm_review_print(client, "control", HM_SHARED_DIRECTORIES_REQUEST, hm_buf_view(&body));
    }
}

bool hm_shared_port_is_leaking(struct hm_announce_listings *listings,
                               const struct hm_announce *announce, uint64_t index)
{
    struct hm_client *client = listings->client;
    const struct hm_instances_reply *own = hm_announce_listings_of_host(listings);
    if (own->instances_count && hm_tags_have_files(announce->tags, announce->tags_count)) {
        warn_shared_directories(client, announce, &own->instances[0].host, index);
    }
    const uint16_t port = find_application_port(announce);
    const struct hm_instance_view *other =
        HM_FIND(own->instances, own->instances_count, one,
                hm_tags_application_address(one->tags, one->tags_count, &one->addr).port == port &&
                    !hm_name_equal_nocase(&one->service, &announce->service));
    if (!other) {
        return false;
    }
    HM_LOCAL(hm_buf, body);
    HM_LOCAL(hm_buf, warnings);
    hm_buf_printf(&body, "%s %u %llu", other->host.text, port, (unsigned long long)index);
    hm_review_request(client, "control", HM_SHARED_PORTS_REQUEST, hm_buf_view(&body), &warnings);
    if (warnings.size && report_lost_port(client, announce)) {
        return true; /* the warnings can advise withdrawing the service that now has the port */
    }
    hm_review_print_warnings(hm_buf_view(&warnings));
    return false;
}

/* Stores a review of the committed virtual hosts in `out`, if there are any. */
static void review_names(struct hm_client *client, uint32_t number,
                         const struct hm_announce *announce, uint64_t index, struct hm_buf *out)
{
    HM_LOCAL(hm_buf, body);
    if (announce->vhosts_count && index) {
        hm_buf_printf(&body, "%llu", (unsigned long long)index);
        hm_review_put_instance(&body, announce);
        hm_review_request(client, "control", number, hm_buf_view(&body), out);
    }
}

void hm_inherited_routes_print(struct hm_client *client, const struct hm_announce *announce,
                               uint64_t index)
{
    HM_LOCAL(hm_buf, routes);
    review_names(client, HM_INHERITED_ROUTES_REQUEST, announce, index, &routes);
    for (struct hm_bytes rest = hm_buf_view(&routes), line; hm_text_line(&rest, &line);) {
        if (hm_utf8_is_plain(line)) {
            printf("  %.*s\n", HM_TEXT(line));
        }
    }
}

bool hm_setting_warnings_print(struct hm_announce_listings *listings,
                               const struct hm_announce *announce, uint64_t index)
{
    HM_LOCAL(hm_buf, warnings);
    review_names(listings->client, HM_ANNOUNCEMENT_REVIEW_REQUEST, announce, index, &warnings);
    hm_review_print_warnings(hm_buf_view(&warnings));
    return announce->tags_count && warn_other_versions(listings, announce);
}

bool hm_sites_are_declared(struct hm_client *client, const struct hm_instance_view *before,
                           const struct hm_announce *announce)
{
    if (!HM_FIND(before->sites, before->sites_count, site, hm_site_view_is_declared(site))) {
        return false;
    }
    HM_LOCAL(hm_buf, body);
    hm_buf_append_text(&body, announce->service.text);
    HM_EACH(before->vhosts, before->vhosts_count, vhost) {
        hm_buf_printf(&body, " %.*s", HM_TEXT(vhost->name));
    }
    HM_EACH(announce->vhosts, announce->vhosts_count, vhost) {
        hm_buf_printf(&body, " %.*s", HM_TEXT(vhost->name));
    }
    const struct hm_message query =
        HM_MSG(role_call, .role = hm_name_of("control"), .number = HM_SITE_REQUEST_CHECK_NAMES,
               .timeout_ms = hm_min(client->timeout_ms / 2, QUERY_MS), .body = hm_buf_view(&body));
    struct hm_message reply;
    return hm_hint_query(client, &query, HM_MSG_answer, &reply) && reply.answer.status == HM_OK;
}
