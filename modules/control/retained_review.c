#include "modules/control/retained_review.h"

#include "core/state/outage_records.h"
#include "core/state/rule_sets.h"
#include "modules/control/declared_sites/announcement_review.h"
#include "modules/control/declared_sites/broken_routes.h"

#include <hivemind/records.h>

#include <stdlib.h>

#define WARNINGS_MAX     16u
#define ROUTES_BYTES_MAX (256u << 10)
/* Limits the comparison of rule sets: the sum of the products of their sizes in bytes. */
#define COMPARISON_WORK_MAX (256u << 20)

/* Returns true if a retained rule affects its site. The allowlists of a former owner still apply.
 * A stored allowlist is reported when the site is claimed. */
static bool has_effect(struct hm_bytes rule, bool is_same_service)
{
    if (hm_text_is(rule, HM_RULE_PUBLIC) || hm_text_is(rule, HM_RETAINED_STORED_ALLOWLIST) ||
        hm_bytes_has_prefix(rule, hm_bytes_of_text(HM_REDIRECT_TAG))) {
        return false;
    }
    return is_same_service || hm_bytes_has_prefix(rule, hm_bytes_of_text(HM_ALLOW_TAG));
}

/* Appends a warning, and returns true, if the record has rules that `announced` lacks. */
static bool review_record(const struct hm_module_record *record, const struct hm_name *service,
                          struct hm_bytes announced, struct hm_buf *out)
{
    HM_LOCAL(hm_buf, rules);
    struct hm_retained_key key = hm_retained_key_parse(record->key);
    struct hm_bytes rest = record->value;
    for (struct hm_bytes rule;
         rules.size < HM_RULE_SET_BYTES_MAX && hm_retained_next_rule(&rest, &rule);) {
        if (has_effect(rule, hm_name_equal_nocase(&key.service, service)) &&
            !hm_rule_set_has(announced, rule)) {
            hm_buf_printf(&rules, " %.*s", HM_TEXT(rule));
        }
    }
    if (rules.size == 0 || !hm_name_is_label(&key.host)) {
        return false;
    }
    hm_buf_printf(
        out,
        "%.*s also has the retained rules of a former instance on %s, which can deny "
        "clients that this announcement admits:%s. To end them, run `hivemind forget %s`\n",
        HM_TEXT(key.site), key.host.text, hm_buf_text(&rules), key.host.text);
    return true;
}

static void review_instance(const struct hm_module_ctx *ctx, const struct hm_host_config *config,
                            struct hm_buf *out)
{
    HM_LOCAL(hm_records, sets);
    const struct hm_name *service = &config->services->name;
    const struct hm_module_record *record;
    size_t cursor = 0, count = 0, work = 0;
    hm_rule_sets_collect(&sets, config, &(struct hm_name){0}, NULL);
    while ((record = hm_role_next_record(ctx, HM_SCOPE_RETAINED_RULES, &cursor))) {
        struct hm_bytes key = record->key;
        struct hm_range own = hm_retained_records_of(&sets, hm_text_word(&key));
        if (own.first == own.end) {
            continue;
        }
        struct hm_bytes announced = sets.items[own.first]->value;
        work += record->value.size * (announced.size + 1);
        if (count == WARNINGS_MAX || work > COMPARISON_WORK_MAX) {
            hm_buf_append_text(out, "more retained rules may apply; run `hivemind doctor`\n");
            return;
        }
        count += review_record(record, service, announced, out);
    }
}

void hm_retained_review_on_request(struct hm_module_ctx *ctx, const struct hm_role_request *request)
{
    HM_LOCAL(hm_arena, arena);
    HM_LOCAL(hm_buf, warnings);
    struct hm_bytes rest = request->body, line;
    struct hm_name index;
    struct hm_message message;
    enum hm_status status = HM_OK;
    if (!hm_text_line(&rest, &line) || !hm_text_name(&line, &index) ||
        hm_message_decode_only(rest, HM_MSG_host_config, &arena, &message) != HM_OK ||
        message.host_config.services_count != 1) {
        status = HM_BAD_ARGUMENT;
    } else if (hm_module_index(ctx) < strtoull(index.text, NULL, 10)) {
        status = HM_BUSY;
    } else {
        review_instance(ctx, &message.host_config, &warnings);
        hm_review_declared_sites(hm_module_records(ctx), message.host_config.services, &warnings);
    }
    hm_module_reply(ctx, request->token,
                    &(struct hm_reply){.status = status, .body = hm_buf_view(&warnings)});
}

static void list_routes(const struct hm_module_record *record, struct hm_buf *out)
{
    struct hm_bytes rest = record->value;
    bool is_guard;
    for (struct hm_bytes rule;
         out->size < ROUTES_BYTES_MAX && hm_retained_next_marked_rule(&rest, &rule, &is_guard);) {
        struct hm_label tags[HM_TAGS_MAX];
        struct hm_service instance = {.tags = tags};
        char tag[HM_TAG_BYTES_MAX + 1];
        hm_retained_route_to_tags(rule, &instance);
        if (!is_guard && hm_tags_next(tags, instance.tags_count, &(uint32_t){0}, tag)) {
            hm_buf_printf(out, "%.*s %s\n", HM_TEXT(record->key), tag);
        }
    }
}

static void list_expired_outages(struct hm_module_ctx *ctx, const char *scope, struct hm_buf *out)
{
    const struct hm_module_record *record;
    for (size_t cursor = 0; (record = hm_role_next_record(ctx, scope, &cursor));) {
        hm_buf_printf(out, "%s %.*s\n", scope, HM_TEXT(record->key));
    }
}

void hm_retained_routes_on_request(struct hm_module_ctx *ctx, const struct hm_role_request *request)
{
    HM_LOCAL(hm_buf, routes);
    struct hm_bytes listed = {0}; /* most hosts have the same rules as their predecessor */
    const struct hm_module_record *record;
    for (size_t cursor = 0;
         (record = hm_role_next_record(ctx, HM_SCOPE_RETAINED_RULES, &cursor));) {
        struct hm_retained_key key = hm_retained_key_parse(record->key);
        struct hm_name owner;
        bool is_unannounced = hm_role_record(ctx, HM_SCOPE_RESERVED, key.site) != NULL;
        if (is_unannounced && !hm_bytes_equal(record->value, listed) &&
            hm_module_vhost(ctx, key.site, &owner) && hm_name_equal_nocase(&owner, &key.service)) {
            list_routes(record, &routes);
            listed = record->value;
        }
    }
    hm_list_broken_declared_routes(ctx, &routes);
    list_expired_outages(ctx, HM_SCOPE_EXPIRED_SERVICES, &routes);
    list_expired_outages(ctx, HM_SCOPE_EXPIRED_SITES, &routes);
    hm_module_reply(ctx, request->token, &(struct hm_reply){.body = hm_buf_view(&routes)});
}
