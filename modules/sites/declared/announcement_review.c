#include "modules/sites/declared/announcement_review.h"

#include "core/base/memory.h"
#include "core/conf/networks.h"
#include "core/node/catalog/module_hosts.h"
#include "core/node/module_sites.h"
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
/* A review ends after this many losses, declarations or compared names. */
#define LOSSES_MAX       4u
#define DECLARATIONS_MAX 4096u
#define COMPARISONS_MAX  1000000u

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

struct replacement {
    const struct hm_name *host;
    const struct hm_service *next;
    bool has_previous;
    struct hm_instance_scope previous;
    struct hm_instance_scope *remaining; /* `next`, and the other instances of the service */
    size_t remaining_count;
    size_t declarations;
    size_t comparisons;
    size_t losses;
};

static bool is_same_instance(const struct hm_service *a, const struct hm_service *b)
{
    const struct hm_addr first = hm_tags_address(a->tags, a->tags_count);
    const struct hm_addr second = hm_tags_address(b->tags, b->tags_count);
    return a->port == b->port && hm_addr_equal(&first, &second);
}

static void add_instance(void *context, const struct hm_module_instance *visited)
{
    struct replacement *replacement = context;
    const struct hm_service *instance = hm_module_hosts_service(visited);
    const struct hm_instance_scope scope = hm_service_scope(instance, true);
    if (hm_name_equal_nocase(visited->host, replacement->host) &&
        is_same_instance(instance, replacement->next)) {
        replacement->has_previous = true;
        replacement->previous = scope;
    } else {
        HM_APPEND(replacement->remaining, replacement->remaining_count) = scope;
    }
}

static bool loses_last_instance(struct replacement *replacement,
                                const struct hm_destination *destination)
{
    if (!hm_instance_serves(&replacement->previous, destination)) {
        return false;
    }
    HM_EACH(replacement->remaining, replacement->remaining_count, scope) {
        replacement->comparisons += 1 + scope->vhost_count;
        if (hm_instance_serves(scope, destination)) {
            return false;
        }
    }
    return true;
}

static bool is_exhausted(const struct replacement *replacement)
{
    return replacement->losses == LOSSES_MAX || replacement->declarations == DECLARATIONS_MAX ||
           replacement->comparisons > COMPARISONS_MAX;
}

static void list_losses(const struct hm_records *records, struct replacement *replacement,
                        enum hm_site_use use, struct hm_buf *out)
{
    const struct hm_name service = hm_name_lower(&replacement->next->name);
    struct hm_range sites = hm_site_uses_of(records, &service, use);
    for (size_t i = sites.first; i < sites.end && !is_exhausted(replacement); i++) {
        HM_LOCAL(hm_arena, arena);
        struct hm_bytes name = hm_site_use_name(records->items[i]->key);
        const struct hm_name_rules rules = hm_site_rules_of(records, name, &service, &arena);
        const struct hm_destination destination = hm_name_rules_destination(&rules, &service);
        bool is_route = destination.name.size == 0;
        replacement->declarations++;
        /* A route to the site's own service has the instances of the site. */
        if (is_route != (use == HM_SITE_USE_ROUTE) ||
            !loses_last_instance(replacement, &destination)) {
            continue;
        }
        hm_buf_printf(out, "%s%.*s", replacement->losses++ ? ", " : "", HM_TEXT(name));
        struct hm_bytes prefix;
        if (is_route &&
            hm_site_next_dependent_prefix(&rules.site, &service, &(size_t){0}, &prefix)) {
            hm_buf_append(out, prefix.data, prefix.size);
        }
    }
}

static void review_replacement(const struct hm_module_ctx *ctx, const struct hm_name *host,
                               const struct hm_service *next, struct hm_buf *out)
{
    const struct hm_records *records = hm_module_records(ctx);
    struct replacement replacement = {.host = host, .next = next};
    if (!hm_service_is_declared(records, &next->name)) {
        return;
    }
    HM_APPEND(replacement.remaining, replacement.remaining_count) = hm_service_scope(next, true);
    hm_module_instances(ctx, &next->name, add_instance, &replacement);
    if (replacement.has_previous) {
        list_losses(records, &replacement, HM_SITE_USE_SITE, out);
        list_losses(records, &replacement, HM_SITE_USE_ROUTE, out);
    }
    hm_free(replacement.remaining);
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
