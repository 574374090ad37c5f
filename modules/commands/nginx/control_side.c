/* The control side of the nginx role. The records are described in
 * ngx_hivemind/https/certificate_records.h, ngx_hivemind/protocol/local_config.h,
 * core/service/traffic_split.h, core/sites/restore_scopes.h and hivemind/sites.h. */
#include "core/private_api/restore_calls.h"

#include "core/service/traffic_split.h"
#include "core/sites/restore_scopes.h"
#include "core/sites/site_messages.h"
#include "modules/commands/nginx/certificate_problems.h"
#include "ngx_hivemind/protocol/local_config.h"
#include "ngx_hivemind/protocol/requests.h"
#include <hivemind/records.h>

#include <hivemind/control.h>
#include <hivemind/federation.h>
#include <hivemind/sites.h>

#define CERTIFICATE_SCOPE "nginx.https"

#define SPLITS_MAX 1024u

/* The records of former nodes are retained for `token create --like`, up to this number. */
#define FORMER_NODES_MAX 64u
#define PRUNE_MS         10000u

struct control_state {
    hm_ms prune_at;
};

static bool is_own_record(const struct hm_module_member *writer,
                          const struct hm_module_change *change, const struct hm_module_record *)
{
    struct hm_name key = hm_name_lower(&writer->name);
    return hm_bytes_equal(change->key, hm_name_bytes(&key)) &&
           change->value.size <= HM_LOCAL_CONFIG_BYTES_MAX;
}

static bool is_own_address(const struct hm_module_member *writer,
                           const struct hm_module_change *change,
                           const struct hm_module_record *old)
{
    struct hm_addr addr;
    return is_own_record(writer, change, old) &&
           (!change->present || hm_nginx_parse_public_address(change->value, &addr));
}

static bool is_own_report(const struct hm_module_member *writer,
                          const struct hm_module_change *change, const struct hm_module_record *)
{
    struct hm_name key = hm_name_lower(&writer->name);
    return hm_bytes_equal(change->key, hm_name_bytes(&key)) &&
           change->value.size <= HM_KEPT_REPORT_BYTES_MAX;
}

static void describe_recorded(struct hm_bytes, struct hm_bytes, struct hm_buf *out)
{
    hm_buf_append_text(out, "recorded");
}

static void describe_local_config(struct hm_bytes, struct hm_bytes value, struct hm_buf *out)
{
    struct hm_local_item item;
    for (bool is_first = true; hm_local_config_next(&value, &item); is_first = false) {
        hm_buf_printf(out, "%s%.*s", is_first ? "has " : ", ", HM_TEXT(item.description));
    }
}

static void describe_split(struct hm_bytes, struct hm_bytes value, struct hm_buf *out)
{
    struct hm_split split;
    if (hm_split_read(value, &split, NULL) && split.count) {
        hm_buf_append_text(out, "is split ");
        hm_split_describe(&split, out);
    }
}

static void describe_allow(struct hm_bytes allow, struct hm_buf *out)
{
    hm_buf_printf(out, " allow %.*s", HM_TEXT(allow.size ? allow : hm_bytes_of_text("none")));
}

static void describe_rules(const struct hm_site_declaration *site, struct hm_buf *out)
{
    if (hm_site_only_redirects(site)) {
        hm_buf_append_text(out, "declared without a service,");
    } else {
        hm_buf_printf(out, "declared for service %s,", site->service.text);
    }
    describe_allow(site->allow, out);
    hm_site_options_describe(&site->options, ", ", out);
    HM_EACH(site->routes, site->routes_count, route) {
        hm_buf_printf(out, "; %.*s%s%s%s", HM_TEXT(route->prefix),
                      route->service.size ? " -> " : "", route->service.text,
                      route->strip ? " (strip)" : "");
        if (!route->omits_allow) {
            describe_allow(route->allow, out);
        }
        if (route->redirect.size) {
            hm_buf_printf(out, " redirect to %.*s", HM_TEXT(route->redirect));
        }
        hm_site_options_describe(&route->options, ", ", out);
    }
}

static void describe_site(struct hm_bytes, struct hm_bytes value, struct hm_buf *out)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_declared_name name;
    if (!hm_declared_name_decode(value, &arena, &name)) {
        hm_buf_append_text(out, "changed");
    } else if (name.target.size) {
        hm_buf_printf(out, "declared as a redirect to %.*s", HM_TEXT(name.target));
    } else {
        describe_rules(&name.site, out);
    }
}

static void describe_site_use(struct hm_bytes, struct hm_bytes, struct hm_buf *out)
{
    hm_buf_append_text(out, "indexed");
}

static const struct hm_scope_rules scopes[] = {
    {.name = HM_LOCAL_CONFIG_SCOPE,
     .records_max = HM_UNDECLARED_RECORDS_MAX,
     .is_bulk = true,
     .is_owned = is_own_record,
     .describe = describe_local_config},
    {.name = HM_NGINX_SCOPE_PUBLIC,
     .records_max = HM_UNDECLARED_RECORDS_MAX,
     .is_owned = is_own_address},
    {.name = HM_SCOPE_KEPT_RULES,
     .records_max = HM_UNDECLARED_RECORDS_MAX,
     .is_bulk = true,
     .is_owned = is_own_report,
     .describe = describe_recorded},
    {.name = HM_SCOPE_RESTORE, .describe = describe_recorded},
    {.name = CERTIFICATE_SCOPE},
    {.name = "nginx" HM_CHALLENGES_SCOPE_SUFFIX, .records_max = 2048},
    {.name = HM_SCOPE_VHOST_ALLOWLISTS},
    {.name = HM_SCOPE_SPLITS, .records_max = SPLITS_MAX, .describe = describe_split},
    {.name = HM_SCOPE_SITES, .describe = describe_site},
    {.name = HM_SCOPE_SITE_USES, .describe = describe_site_use},
    {0},
};

/* Returns true if a certificate has no order record, so that no node renews it. */
static bool has_added_certificate(const struct hm_module_ctx *ctx)
{
    const struct hm_module_record *record;
    for (size_t cursor = 0; (record = hm_role_next_record(ctx, CERTIFICATE_SCOPE, &cursor));) {
        HM_LOCAL(hm_buf, order_key);
        struct hm_bytes rest = record->key;
        struct hm_bytes kind = hm_text_word(&rest);
        struct hm_bytes site = hm_text_word(&rest);
        hm_buf_printf(&order_key, "order %.*s", HM_TEXT(site));
        if (hm_text_is(kind, "site") &&
            !hm_role_record(ctx, CERTIFICATE_SCOPE, hm_buf_view(&order_key))) {
            return true;
        }
    }
    return false;
}

static bool has_private_ca(const struct hm_module_ctx *ctx)
{
    const struct hm_module_record *record;
    for (size_t cursor = 0; (record = hm_role_next_record(ctx, CERTIFICATE_SCOPE, &cursor));) {
        if (hm_bytes_has_prefix(record->key, hm_bytes_of_text("ca "))) {
            return true;
        }
    }
    return false;
}

static void advise_rotation(struct hm_module_ctx *ctx, bool, struct hm_revocation_advice *advice)
{
    advice->is_automatic = true;
    if (has_added_certificate(ctx)) {
        hm_buf_append_text(&advice->rotate_now, "added certificates (`hivemind https add`)");
    }
    if (has_private_ca(ctx)) {
        hm_buf_printf(&advice->rotate_now,
                      "%sthe root of the private CA (`hivemind help private-ca`)",
                      advice->rotate_now.size ? ", " : "");
        hm_buf_append_text(&advice->later,
                           "The machine can impersonate every name in the zone of the private CA "
                           "until you replace the root. If the machine was not compromised, run "
                           "`hivemind https root --keep` instead.");
    }
}

/* Deletes the scope's oldest record of a former node if there are too many such records. */
static void prune_scope(struct hm_module_ctx *ctx, const char *scope)
{
    const struct hm_module_record *record, *oldest = NULL;
    size_t count = 0;
    for (size_t cursor = 0; (record = hm_role_next_record(ctx, scope, &cursor));) {
        if (!hm_consumer_is_live(hm_role_record(ctx, HM_SCOPE_CONSUMERS, record->key),
                                 HM_NGINX_ROLE)) {
            if (!oldest || record->index <= oldest->index) {
                oldest = record;
            }
            count++;
        }
    }
    if (count > FORMER_NODES_MAX) {
        (void)hm_role_write(ctx, scope, oldest->key, oldest->index, (struct hm_bytes){0}, PRUNE_MS);
    }
}

static void prune_records(struct hm_module_ctx *ctx, hm_ms now, uint64_t)
{
    struct control_state *state = hm_module_state(ctx);
    if (now >= state->prune_at) {
        state->prune_at = now + PRUNE_MS;
        prune_scope(ctx, HM_LOCAL_CONFIG_SCOPE);
        prune_scope(ctx, HM_NGINX_SCOPE_PUBLIC);
        hm_module_prune_restore_records(ctx);
    }
}

/* Answers HM_QUERY_LIKE with the local configuration of the machine's nginx node. */
static void list_local_config(struct hm_module_ctx *ctx, uint64_t, struct hm_bytes request,
                              struct hm_buf *reply)
{
    HM_LOCAL(hm_buf, key);
    struct hm_name machine;
    struct hm_local_item item;
    if (!hm_text_is(hm_text_word(&request), HM_QUERY_LIKE) || !hm_text_name(&request, &machine)) {
        return;
    }
    machine = hm_name_lower(&machine);
    hm_buf_printf(&key, "%s-" HM_NGINX_ROLE, machine.text);
    const struct hm_module_record *record =
        hm_role_record(ctx, HM_LOCAL_CONFIG_SCOPE, hm_buf_view(&key));
    if (!record) {
        record = hm_role_record(ctx, HM_LOCAL_CONFIG_SCOPE, hm_name_bytes(&machine));
    }
    struct hm_bytes items = record ? record->value : (struct hm_bytes){0};
    while (hm_local_config_next(&items, &item)) {
        hm_buf_printf(reply, "%.*s: %.*s\n", HM_TEXT(item.file), HM_TEXT(item.description));
    }
}

static const struct hm_problem_source problems = {
    .outage = "all virtual hosts are down",
    .request = HM_NGINX_REQUEST_CERTIFICATES,
    .topic = "certificates",
    .report = hm_certificate_problems_report,
};

const struct hm_control_hooks hm_nginx_control_hooks = {
    .abi = HM_ABI,
    .role = "nginx",
    .scopes = scopes,
    .state_size = sizeof(struct control_state),
    .lead_tick = prune_records,
    .revoked = advise_rotation,
    .query = list_local_config,
    .problems = &problems,
};
