#include "modules/sites/declared/announcement_review.h"

#include "core/base/memory.h"
#include "core/conf/networks.h"
#include "core/node/module_sites.h"
#include "core/private_api/availability_calls.h"
#include "core/private_api/log_state_calls.h"
#include "core/service/refusals.h"
#include "core/state/membership/feature_hold.h"
#include "core/state/sites/declared_guards.h"
#include "core/state/sites/declared_sites.h"
#include "core/wire/feature.h"
#include "core/wire/setting_review.h"
#include "modules/sites/site_file/site_file.h"
#include "modules/sites/site_file/site_inventory.h"

#include <hivemind/records.h>
#include <hivemind/sites.h>

#include <stdlib.h>

/* No further virtual host is reviewed after this many bytes of the reply. */
#define REPLY_BYTES_MAX 4096u
/* The review of a replacement names at most this many sites and routes. */
#define LOSSES_MAX 4u

/* ---- the names of an instance ---- */

/* Returns false if the claim was refused, which has its own reason. */
static bool find_served_rules(const struct hm_records *records, const struct hm_service *instance,
                              struct hm_bytes name, struct hm_arena *arena,
                              struct hm_name_rules *out)
{
    const struct hm_name owner = hm_site_owner_of(records, name);
    *out = hm_site_rules_of(records, name, &owner, arena);
    return hm_name_equal_nocase(&owner, &instance->name) &&
           hm_site_traits_satisfy(out->traits,
                                  hm_tags_required_traits(instance->tags, instance->tags_count));
}

/* The operator probably reaches such an nginx from a public address. Release 3.0 admits everyone
 * there. */
static bool has_public_nginx(const struct hm_view *view)
{
    struct hm_members_walk walk = {};
    for (const struct hm_member *nginx;
         (nginx = hm_members_next(&view->members, HM_NGINX_ROLE, &walk));) {
        if (!hm_networks_is_private(&nginx->addr) &&
            !hm_member_has_role(nginx, HM_NGINX_NO_SITES) &&
            hm_member_supported_level(nginx) >= HM_FEATURE_3_1) {
            return true;
        }
    }
    return false;
}

static void warn_of_private_name(struct hm_bytes name, const struct hm_name *service,
                                 struct hm_buf *out)
{
    hm_buf_printf(out,
                  "%.*s is an undeclared private name, so nginx returns status 403 to public "
                  "clients outside the cluster. To admit such a client, add this site to the site "
                  "file, and run `hivemind site apply`: {name: '%.*s', service: %s, allow: "
                  "[private, CLIENT_ADDRESS]}. Also list the cluster's public machines that "
                  "request the name\n",
                  HM_TEXT(name), HM_TEXT(name), service->text);
}

static void review_names(const struct hm_view *view, const struct hm_service *instance,
                         struct hm_buf *out)
{
    const struct hm_records *records = &view->records;
    struct hm_bytes private_name = {}; /* the first such name is the example for all */
    HM_LOCAL(hm_guard_cache, guards);
    for (uint32_t i = 0; i < instance->vhosts_count && out->size < REPLY_BYTES_MAX; i++) {
        HM_LOCAL(hm_arena, arena);
        struct hm_bytes name = instance->vhosts[i].name;
        struct hm_name_rules rules;
        if (!find_served_rules(records, instance, name, &arena, &rules)) {
            continue;
        }
        if (private_name.size == 0 && hm_name_rules_refuse_public_peers(&rules)) {
            private_name = name;
        }
        if (rules.target.size) {
            hm_buf_printf(out,
                          "%.*s is declared as a redirect to %.*s, so no instance receives its "
                          "requests\n",
                          HM_TEXT(name), HM_TEXT(rules.target));
        } else if (rules.source.size == 0 &&
                   hm_guards_close_name(hm_guard_cache_find(&guards, records, &instance->name),
                                        name)) {
            hm_buf_printf(out,
                          "%.*s is not declared, so the restrictions of the service %s apply to "
                          "all of its paths. To admit other clients, declare the name in the site "
                          "file; all instances without --vhost then also serve the name. To keep a "
                          "preview on its own instances, declare a wildcard above its name instead "
                          "(see `hivemind help declared-sites`)\n",
                          HM_TEXT(name), instance->name.text);
        }
    }
    if (private_name.size && has_public_nginx(view)) {
        warn_of_private_name(private_name, &instance->name, out);
    }
}

static void list_guards(struct hm_bytes guards, struct hm_bytes name, struct hm_buf *out)
{
    for (struct hm_guard guard; hm_guards_next(&guards, &guard);) {
        if (out->size >= REPLY_BYTES_MAX) {
            hm_buf_printf(out, "%.*s has further guards\n", HM_TEXT(name));
            return;
        }
        hm_buf_printf(out, "%.*s has the guard %.*s from the sites of its service: allow %.*s\n",
                      HM_TEXT(name), HM_TEXT(guard.prefix),
                      HM_TEXT(hm_site_spell_allow(guard.allow)));
    }
}

static void list_inherited_rules(const struct hm_records *records,
                                 const struct hm_service *instance, struct hm_buf *out)
{
    HM_LOCAL(hm_guard_cache, guards);
    for (uint32_t i = 0; i < instance->vhosts_count && out->size < REPLY_BYTES_MAX; i++) {
        HM_LOCAL(hm_arena, arena);
        struct hm_bytes name = instance->vhosts[i].name;
        struct hm_name_rules rules;
        if (!find_served_rules(records, instance, name, &arena, &rules) ||
            (rules.traits & HM_SITE_DECLARED)) {
            continue;
        }
        if (rules.source.size == 0) {
            list_guards(hm_guard_cache_find(&guards, records, &instance->name), name, out);
        }
        HM_EACH(rules.site.routes, rules.site.routes_count, route) {
            const struct hm_name *service =
                hm_site_service_of(&rules.site, hm_site_find_route(&rules.site, route->prefix));
            hm_buf_printf(out, "%.*s inherits the route %.*s to service %s from %.*s\n",
                          HM_TEXT(name), HM_TEXT(route->prefix), service->text,
                          HM_TEXT(rules.source));
        }
    }
}

/* ---- replacements ---- */

static bool is_refusal(const struct hm_module_ctx *ctx, enum hm_reviewed_change change,
                       const struct hm_loss *loss)
{
    if (hm_module_has_quorum(ctx)) {
        return hm_loss_refuses(change, loss);
    }
    return hm_loss_refuses_without_quorum(change, loss);
}

/* Listings show neither allowlists nor a declared site without instances, so the requester can miss
 * a loss that leaves only unlisted instances. If the split does not list the replacement itself,
 * the requester decides, because only the host knows whether its configuration keeps the tags. */
static bool refuses_replacement(const struct hm_module_ctx *ctx, const struct hm_loss *loss,
                                bool is_listed)
{
    return is_refusal(ctx, HM_REVIEWED_REPLACEMENT, loss) ||
           (is_listed && is_refusal(ctx, HM_REVIEWED_INSTANCE_CHANGE, loss));
}

/* Appends the name of a loss, and for a route the first prefix that needs the service. */
static void name_target(const struct hm_records *records, const struct hm_name *service,
                        const struct hm_loss *loss, struct hm_buf *out)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_declared_name declared;
    struct hm_bytes prefix;
    hm_buf_append(out, loss->vhost.data, loss->vhost.size);
    if (loss->target == HM_TARGET_ROUTE &&
        hm_declared_name_find(records, loss->vhost, &arena, &declared) &&
        hm_site_next_dependent_prefix(&declared.site, service, &(size_t){0}, &prefix)) {
        hm_buf_append(out, prefix.data, prefix.size);
    }
}

static void review_replacement(const struct hm_module_ctx *ctx, const struct hm_name *host,
                               const struct hm_service *next, struct hm_buf *out)
{
    HM_LOCAL(hm_service_availability, before);
    HM_LOCAL(hm_service_availability, after);
    HM_LOCAL(hm_losses, losses);
    const struct hm_records *records = hm_module_records(ctx);
    const struct hm_name service = hm_name_lower(&next->name);
    if (!hm_service_is_declared(records, &service)) {
        return;
    }
    const struct hm_record *record =
        hm_records_of(records, HM_SCOPE_SPLITS, hm_name_bytes(&service));
    struct hm_split split = {};
    if (record) {
        (void)hm_split_read(record->value, &split, nullptr);
    }
    hm_module_evaluate_split(ctx, &service, &split, &before);
    hm_module_evaluate_replacement(ctx, host, next, &split, &after);
    hm_availability_losses(&before, &after, &losses);
    bool is_listed = !hm_split_excludes(&split, next->tags, next->tags_count);
    size_t count = 0;
    HM_EACH(losses.items, losses.count, loss) {
        if (count < LOSSES_MAX && refuses_replacement(ctx, loss, is_listed)) {
            hm_buf_append_text(out, count ? ", " : "");
            name_target(records, &service, loss, out);
            count++;
        }
    }
}

/* ---- requests ---- */

void hm_announcement_review_on_request(struct hm_module_ctx *ctx,
                                       const struct hm_role_request *request)
{
    HM_LOCAL(hm_arena, arena);
    HM_LOCAL(hm_buf, reply);
    struct hm_bytes rest = request->body, line;
    struct hm_name word; /* the host or the index */
    struct hm_message message;
    enum hm_status status = HM_OK;
    if (!hm_text_line(&rest, &line) || !hm_text_name(&line, &word) ||
        hm_message_decode_only(rest, HM_MSG_host_config, &arena, &message) != HM_OK ||
        message.host_config.services_count != 1) {
        status = HM_BAD_ARGUMENT;
    } else if (request->number == HM_REPLACEMENT_REVIEW_REQUEST) {
        review_replacement(ctx, &word, message.host_config.services, &reply);
    } else if (hm_module_index(ctx) < strtoull(word.text, NULL, 10)) {
        status = HM_BUSY;
    } else if (request->number == HM_INHERITED_ROUTES_REQUEST) {
        list_inherited_rules(hm_module_records(ctx), message.host_config.services, &reply);
    } else {
        review_names(hm_state_view(hm_module_state_machine(ctx)), message.host_config.services,
                     &reply);
    }
    hm_module_reply(ctx, request->token,
                    &(struct hm_reply){.status = status, .body = hm_buf_view(&reply)});
}
