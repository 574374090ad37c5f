#include "core/cli/commands/services/setting_warnings.h"

#include "core/cli/framework/reviews.h"
#include "core/service/availability.h"
#include "core/service/site_settings.h"
#include "core/service/split_protocols.h"
#include "core/wire/setting_review.h"
#include "core/wire/site_requests.h"

#include <hivemind/system.h>

#include <string.h>

#define QUERY_MS 1000u

static bool query_node(struct hm_client *client, const struct hm_message *query,
                       enum hm_message_kind kind, struct hm_message *reply)
{
    return hm_control_request(&client->control, query, client->timeout_ms, kind, &client->arena,
                              reply) == HM_OK;
}

/* ---- other versions ---- */

/* A setting that nginx merges across the versions of a split. */
struct shared_setting {
    const char *tag;        /* the tag, or its part up to and including the equals sign */
    bool needs_common_site; /* affects only the instances that serve an announced virtual host */
    bool needs_listing;     /* has no effect until the split lists the announced instance */
    const char *explanation;
};

/* The first matching row applies. */
static const struct shared_setting shared_settings[] = {
    {HM_PATH_ROUTE_TAG, true, false, "routes do not follow a split"},
    {HM_STRIP_PREFIX_TAG, true, false, "routes do not follow a split"},
    {HM_ALLOW_TAG HM_ALLOW_ANY, true, false, "IP allowlists do not follow a split"},
    {HM_ALLOW_TAG, false, false,
     "IP allowlists do not follow a split, and also restrict every route and upstream that names "
     "the service"},
    {HM_STICKY_TAG, false, true, "all listed versions share this setting"},
    {HM_STICKY_TAG "=", false, true, "all listed versions share this setting"},
};

static const struct shared_setting *find_shared_setting(const char *tag)
{
    size_t key_size = strcspn(tag, "=") + 1;
    return HM_FIND(shared_settings, HM_COUNT(shared_settings), setting,
                   strcmp(setting->tag, tag) == 0 || (strlen(setting->tag) == key_size &&
                                                      strncmp(setting->tag, tag, key_size) == 0));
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

/* Returns true if the version has instances for `site`, none of which has `tag`. An empty site
 * selects all instances of the version. */
static bool lacks_setting(const struct hm_instances_reply *all,
                          const struct hm_split_share *version, struct hm_bytes site,
                          const char *tag)
{
    bool has_instance = false;
    HM_EACH(all->instances, all->instances_count, instance) {
        bool serves_site = site.size == 0 || instance->vhosts_count == 0 ||
                           HM_FIND(instance->vhosts, instance->vhosts_count, vhost,
                                   hm_bytes_equal(vhost->name, site));
        if (serves_site && hm_split_share_includes(version, instance->tags, instance->tags_count)) {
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
    const struct shared_setting *setting = find_shared_setting(tag);
    if (!setting || (setting->needs_listing && !hm_site_settings_apply_to_service(
                                                   split, announce->tags, announce->tags_count))) {
        return;
    }
    HM_EACH(split->shares, split->count, version) {
        if (version->percent == 0 ||
            hm_split_share_includes(version, announce->tags, announce->tags_count)) {
            continue;
        }
        bool affects_site = HM_FIND(announce->vhosts, announce->vhosts_count, vhost,
                                    lacks_setting(all, version, vhost->name, tag));
        if (affects_site || (!setting->needs_common_site &&
                             lacks_setting(all, version, (struct hm_bytes){0}, tag))) {
            hm_print_error("warning: the setting %s also affects the live version '%s' of %s: %s",
                           tag, version->tag.text, announce->service.text, setting->explanation);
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
static bool warn_other_versions(struct hm_client *client, const struct hm_announce *announce)
{
    HM_LOCAL(hm_arena, arena);
    const struct hm_message query =
        hm_split_query(&announce->service, hm_min(client->timeout_ms / 2, QUERY_MS), &arena);
    struct hm_message reply;
    struct hm_split split;
    bool has_split = query_node(client, &query, HM_MSG_answer, &reply) &&
                     hm_split_read(reply.answer.data, &split, NULL) && split.count;
    if (!has_split || !query_node(client, &HM_MSG(instances_query, .service = announce->service),
                                  HM_MSG_instances_reply, &reply)) {
        return false;
    }
    char tag[HM_TAG_BYTES_MAX + 1];
    for (uint32_t at = 0; hm_tags_next(announce->tags, announce->tags_count, &at, tag);) {
        warn_shared_setting(announce, tag, &split, &reply.instances_reply);
    }
    return warn_mixed_protocols(announce, &split, &reply.instances_reply);
}

/* ---- reviews by a control node ---- */

static void warn_open_subdomains(struct hm_client *client, const struct hm_name *service,
                                 uint64_t index)
{
    HM_LOCAL(hm_buf, body);
    hm_buf_printf(&body, "%s %llu", service->text, (unsigned long long)index);
    hm_review_print(client, "control", HM_SETTING_REVIEW_REQUEST, hm_buf_view(&body));
}

static void warn_shared_port(struct hm_client *client, const struct hm_announce *announce,
                             uint64_t index)
{
    struct hm_message reply;
    if (!query_node(client, &HM_MSG(instances_query, .own = true), HM_MSG_instances_reply,
                    &reply)) {
        return;
    }
    const struct hm_instance_view *other =
        HM_FIND(reply.instances_reply.instances, reply.instances_reply.instances_count, one,
                one->addr.port == announce->port &&
                    !hm_name_equal_nocase(&one->service, &announce->service));
    if (other) {
        HM_LOCAL(hm_buf, body);
        hm_buf_printf(&body, "%s %u %llu", other->host.text, announce->port,
                      (unsigned long long)index);
        hm_review_print(client, "control", HM_SHARED_PORTS_REQUEST, hm_buf_view(&body));
    }
}

static void warn_retained_rules(struct hm_client *client, const struct hm_announce *announce,
                                uint64_t index)
{
    HM_LOCAL(hm_buf, body);
    struct hm_service instance = {.name = announce->service,
                                  .tags = announce->tags,
                                  .tags_count = announce->tags_count,
                                  .vhosts = announce->vhosts,
                                  .vhosts_count = announce->vhosts_count};
    hm_buf_printf(&body, "%llu\n", (unsigned long long)index);
    hm_message_encode(&body, &HM_MSG(host_config, .services = &instance, .services_count = 1));
    hm_review_print(client, "control", HM_RETAINED_REVIEW_REQUEST, hm_buf_view(&body));
}

bool hm_setting_warnings_print(struct hm_client *client, const struct hm_announce *announce,
                               uint64_t index)
{
    warn_shared_port(client, announce, index);
    if (announce->vhosts_count && index) {
        warn_retained_rules(client, announce, index);
    }
    if (HM_FIND(announce->vhosts, announce->vhosts_count, vhost, vhost->name.data[0] == '*')) {
        warn_open_subdomains(client, &announce->service, index);
    }
    return announce->tags_count && warn_other_versions(client, announce);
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
    return query_node(client, &query, HM_MSG_answer, &reply) && reply.answer.status == HM_OK;
}
