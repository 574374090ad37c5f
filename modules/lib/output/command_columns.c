/* Columns of all answers, for tables and JSON: heading, key and value. Scripts read both, so
 * columns and keys never change, and new ones come last. */
#include "core/service/availability_text.h"
#include "core/service/name_list.h"
#include "core/service/tags/internal_tags.h"
#include "core/service/tags/tags.h"
#include "core/state/membership/feature_hold.h"
#include "modules/lib/output/column_printer.h"
#include "modules/lib/output/metrics_json.h"
#include "modules/lib/output/show.h"

#include <strings.h>
#include <time.h>

static json_t *status_json(const void *, const void *field)
{
    return json_string(hm_status_name((enum hm_status) * (const uint16_t *)field));
}

static const struct hm_column label_columns[] = {{.key = HM_BARE_VALUE, HM_AT(label, name)}, {0}};
static const struct hm_rows labels = {label_columns, sizeof(struct hm_label), NULL};
static const struct hm_column domain_columns[] = {{.key = HM_BARE_VALUE, HM_AT(domain, name)}, {0}};
static const struct hm_rows domains = {domain_columns, sizeof(struct hm_domain), NULL};

/* ---- services ---- */

static json_t *health_json(const void *, const void *field)
{
    static const char *const names[] = {"unknown", "passing", "failing"};
    uint8_t health = *(const uint8_t *)field;
    return json_string(names[health < HM_COUNT(names) ? health : 0]);
}

static json_t *weight_json(const void *, const void *field)
{
    return json_integer(*(const uint16_t *)field / HM_SHOW_WEIGHT_UNIT);
}

/* A long tag takes several labels, and is shown as one. */
static json_t *tags_json(const void *row, const void *)
{
    const struct hm_instance_view *instance = row;
    char tag[HM_TAG_BYTES_MAX + 1];
    json_t *tags = json_array();
    for (uint32_t at = 0; hm_tags_next(instance->tags, instance->tags_count, &at, tag);) {
        json_array_append_new(tags, json_string(tag));
    }
    return tags;
}

static void put_tags(const void *row, struct hm_buf *out)
{
    const struct hm_instance_view *instance = row;
    hm_tags_print_visible(instance->tags, instance->tags_count, ",", out);
}

static void put_served(const void *row, struct hm_buf *out)
{
    const struct hm_instance_view *instance = row;
    hm_buf_printf(out, "%s%s%.*s", instance->served ? "yes" : "no",
                  instance->reason.size ? ": " : "", HM_TEXT(instance->reason));
    HM_LOCAL(hm_buf, block);
    hm_tags_describe_block(instance->tags, instance->tags_count, &block);
    if (block.size) {
        hm_buf_printf(out, " (%.*s)", HM_TEXT(block));
    }
}

static json_t *condition_json(const void *, const void *field)
{
    return json_string(hm_condition_name(*(const uint8_t *)field));
}

static json_t *rank_json(const void *, const void *field)
{
    return json_string(hm_rank_name(*(const uint8_t *)field));
}

static json_t *verdict_json(const void *, const void *field)
{
    return json_string(hm_verdict_name(*(const uint8_t *)field));
}

static json_t *cause_json(const void *, const void *field)
{
    return json_string(hm_cause_name(*(const uint8_t *)field));
}

static json_t *site_cause_json(const void *site, const void *)
{
    return json_string(hm_cause_name(hm_site_view_cause(site)));
}

static const struct hm_column site_columns[] = {
    {NULL, "site", HM_AT(site_view, vhost)},
    {NULL, "availability", HM_AT(site_view, verdict), .value = verdict_json,
     .value_type = "string"},
    {NULL, "cause", HM_AT(site_view, cause), .value = site_cause_json, .value_type = "string"},
    {0}};
static const struct hm_rows sites = {site_columns, sizeof(struct hm_site_view), NULL};

static const struct hm_column instance_columns[] = {
    {"SERVICE", "service", HM_AT(instance_view, service)},
    {"HOST", "host", HM_AT(instance_view, host)},
    {"ADDRESS", "addr", HM_AT(instance_view, addr)},
    {"WEIGHT", "weight", HM_AT(instance_view, weight), .value = weight_json,
     .value_type = "integer"},
    {"HEALTH", "health", HM_AT(instance_view, health), .value = health_json,
     .value_type = "string"},
    {"SERVED", "served", HM_AT(instance_view, served), .cell = put_served},
    {NULL, "reason", HM_AT(instance_view, reason)},
    {"TAGS", "tags", HM_LIST_AT(instance_view, tags, &labels), .value = tags_json,
     .cell = put_tags},
    {"VHOSTS", "vhosts", HM_LIST_AT(instance_view, vhosts, &domains)},
    {NULL, "condition", HM_AT(instance_view, condition), .value = condition_json,
     .value_type = "string"},
    {NULL, "rank", HM_AT(instance_view, rank), .value = rank_json, .value_type = "string"},
    {NULL, "availability", HM_AT(instance_view, verdict), .value = verdict_json,
     .value_type = "string"},
    {NULL, "cause", HM_AT(instance_view, cause), .value = cause_json, .value_type = "string"},
    {NULL, "sites", HM_LIST_AT(instance_view, sites, &sites)},
    {0}};
static const struct hm_rows instances = {instance_columns, sizeof(struct hm_instance_view), NULL};
static const struct hm_column instances_reply[] = {
    {.key = HM_BARE_VALUE, HM_LIST_AT(instances_reply, instances, &instances)}, {0}};

/* ---- members ---- */

static int by_member_name(const void *a, const void *b)
{
    const struct hm_member_view *one = a;
    const struct hm_member_view *other = b;
    return strcasecmp(one->member.name.text, other->member.name.text);
}

static json_t *release_json(const void *row, const void *)
{
    const struct hm_member_view *view = row;
    return json_string(hm_feature_release(hm_member_supported_level(&view->member)));
}

static const struct hm_column member_columns[] = {
    {"NAME", "name", HM_AT(member_view, member.name)},
    {NULL, "id", HM_AT(member_view, member.id)},
    {"ADDRESS", "addr", HM_AT(member_view, member.addr)},
    {"ROLES", "roles", HM_LIST_AT(member_view, member.roles, &labels)},
    {"STATE", "state", HM_AT(member_view, state)},
    {NULL, "boot", HM_AT(member_view, member.boot)},
    {"SINCE EVENT", "joined", HM_AT(member_view, member.joined)},
    {"ID", NULL, HM_AT(member_view, member.id)},
    {"RELEASE", "release", HM_AT(member_view, member.feature), .value = release_json,
     .value_type = "string"},
    {0}};
static const struct hm_rows members = {member_columns, sizeof(struct hm_member_view),
                                       by_member_name};

/* A successful response has a reason only if the node does not know all members. */
static json_t *complete_json(const void *, const void *field)
{
    return json_boolean(((const struct hm_bytes *)field)->size == 0);
}

static const struct hm_column members_reply[] = {
    {NULL, "epoch", HM_AT(members_reply, epoch)},
    {NULL, "index", HM_AT(members_reply, index)},
    {NULL, "members", HM_LIST_AT(members_reply, members, &members)},
    {NULL, "complete", HM_AT(members_reply, reason), .value = complete_json,
     .value_type = "boolean"},
    {0}};

/* ---- the control plane ---- */

static json_t *node_state_json(const void *row, const void *)
{
    const struct hm_control_node *node = row;
    if (node->leads) {
        return json_string("leader");
    }
    if (!node->known) {
        return json_string("unknown");
    }
    return json_string(node->responsive ? "follower" : "unreachable");
}

static json_t *node_number_json(const void *row, const void *field)
{
    const struct hm_control_node *node = row;
    return node->known ? hm_json_number(*(const uint64_t *)field) : json_null();
}

static void put_votes(const void *row, struct hm_buf *out)
{
    hm_buf_append_text(out, ((const struct hm_control_node *)row)->voting ? "yes" : "learner");
}

static const struct hm_column control_node_columns[] = {
    {"NAME", "name", HM_AT(control_node, name), .none = "(not a member)"},
    {NULL, "id", HM_AT(control_node, id)},
    {"ADDRESS", "addr", HM_AT(control_node, addr)},
    {"VOTER", "voter", HM_AT(control_node, voting), .cell = put_votes},
    {"STATE", "state", .value = node_state_json, .value_type = "string"},
    {"MATCH", "match", HM_AT(control_node, match), .value = node_number_json,
     .value_type = "integer|null", .none = "?"},
    {"LAG", "lag", HM_AT(control_node, lag), .value = node_number_json,
     .value_type = "integer|null", .none = "?"},
    {"ID", NULL, HM_AT(control_node, id)},
    {0}};
static const struct hm_rows control_nodes = {control_node_columns, sizeof(struct hm_control_node),
                                             NULL};
static const struct hm_column control_reply[] = {
    {NULL, "status", HM_AT(control_reply, status), .value = status_json, .value_type = "string"},
    {NULL, "summary", HM_AT(control_reply, verdict)},
    {NULL, "reported_by", HM_AT(control_reply, reporter)},
    {NULL, "epoch", HM_AT(control_reply, epoch)},
    {NULL, "index", HM_AT(control_reply, index)},
    {NULL, "term", HM_AT(control_reply, term)},
    {NULL, "last", HM_AT(control_reply, last)},
    {NULL, "commit", HM_AT(control_reply, commit)},
    {NULL, "applied", HM_AT(control_reply, applied)},
    {NULL, "snapshot", HM_AT(control_reply, snapshot)},
    {NULL, "journal_bytes", HM_AT(control_reply, journal_bytes)},
    {NULL, "sync_p50_us", HM_AT(control_reply, sync_p50_us)},
    {NULL, "sync_p99_us", HM_AT(control_reply, sync_p99_us)},
    {NULL, "disk", HM_AT(control_reply, disk)},
    {NULL, "nodes", HM_LIST_AT(control_reply, nodes, &control_nodes)},
    {0}};

/* ---- a node ---- */

static json_t *status_fields_json(const void *row, const void *)
{
    const struct hm_status_reply *reply = row;
    return hm_json_pairs(reply->details, reply->details_count);
}

static const struct hm_column status_reply[] = {
    {NULL, "status", HM_AT(status_reply, status), .value = status_json, .value_type = "string"},
    {NULL, "summary", HM_AT(status_reply, verdict)},
    {NULL, "details", .value = status_fields_json, .value_type = "object"},
    {0}};

/* ---- changes ---- */

static const struct hm_column serving_columns[] = {{NULL, "role", HM_AT(serving, role)},
                                                   {NULL, "served", HM_AT(serving, served)},
                                                   {NULL, "total", HM_AT(serving, total)},
                                                   {NULL, "missing", HM_AT(serving, missing)},
                                                   {0}};
static const struct hm_rows serving = {serving_columns, sizeof(struct hm_serving), NULL};
static const struct hm_column change_report[] = {
    {NULL, "status", HM_AT(change_report, status), .value = status_json, .value_type = "string"},
    {NULL, "reason", HM_AT(change_report, reason)},
    {NULL, "index", HM_AT(change_report, index)},
    {NULL, "addr", HM_AT(change_report, addr)},
    {NULL, "serving", HM_LIST_AT(change_report, serving, &serving)},
    {NULL, "took_us", HM_AT(change_report, took_us)},
    {0}};
static const struct hm_column answer[] = {{NULL, "index", HM_AT(answer, index)}, {0}};

/* ---- name lists ---- */

/* Returns the patterns as an array, or null if there is no list. */
static json_t *names_json(const void *, const void *field)
{
    struct hm_bytes names = *(const struct hm_bytes *)field;
    if (!hm_names_are_restricted(names)) {
        return json_null();
    }
    json_t *patterns = json_array();
    for (struct hm_bytes pattern; hm_names_next(&names, &pattern);) {
        json_array_append_new(patterns, hm_json_text(pattern));
    }
    return patterns;
}

static const struct hm_column name_list_columns[] = {{"NAME", "name", HM_AT(pair, key)},
                                                     {"ALLOWED NAMES", "names", HM_AT(pair, value),
                                                      .value = names_json, .value_type = "array",
                                                      .none = "none"},
                                                     {0}};
static const struct hm_rows name_lists = {name_list_columns, sizeof(struct hm_pair), NULL};
static const struct hm_column name_lists_reply[] = {
    {.key = HM_BARE_VALUE, HM_LIST_AT(name_lists_reply, lists, &name_lists)}, {0}};

/* ---- join tokens ---- */

static json_t *token_id_json(const void *, const void *field)
{
    return json_sprintf("%08x", *(const uint32_t *)field);
}

static void put_token_use_count(const void *row, struct hm_buf *out)
{
    const struct hm_token_view *token = row;
    hm_buf_printf(out, "%u", token->used);
    if (token->uses) {
        hm_buf_printf(out, " of %u", token->uses);
    }
}

static void put_token_expiry(const void *row, struct hm_buf *out)
{
    char text[32] = "?";
    time_t seconds = (time_t)(((const struct hm_token_view *)row)->until_ms / 1000);
    struct tm parts;
    if (localtime_r(&seconds, &parts)) {
        strftime(text, sizeof text, "%Y-%m-%d %H:%M", &parts);
    }
    hm_buf_append_text(out, text);
}

/* The node only sends the names of the latest machines. */
static void put_joined(const void *row, struct hm_buf *out)
{
    const struct hm_token_view *token = row;
    for (uint32_t i = 0; i < token->machines_count; i++) {
        hm_buf_printf(out, "%s%s", i ? "," : "", token->machines[i].name.text);
    }
    if (token->used > token->machines_count) {
        hm_buf_printf(out, " and %u others", token->used - token->machines_count);
    }
}

static void put_token_names(const void *row, struct hm_buf *out)
{
    struct hm_bytes names = ((const struct hm_listed_token *)row)->names;
    if (!hm_names_are_restricted(names)) {
        names = hm_bytes_of_text("any");
    }
    hm_buf_append(out, names.data, names.size);
}

_Static_assert(offsetof(struct hm_listed_token, token) == 0, "a row is also a token_view");
static const struct hm_column token_columns[] = {
    {"ID", "id", HM_AT(token_view, token), .value = token_id_json, .value_type = "string"},
    {"STATE", "state", HM_AT(token_view, state)},
    {NULL, "uses", HM_AT(token_view, uses)},
    {"USED", "used", HM_AT(token_view, used), .cell = put_token_use_count},
    {"UNTIL", "until_ms", HM_AT(token_view, until_ms), .cell = put_token_expiry},
    {"NAME", "name", HM_AT(token_view, name), .none = "any"},
    {NULL, "offline", HM_AT(token_view, offline)},
    {NULL, "ephemeral", HM_AT(token_view, ephemeral)},
    {"ROLES", "roles", HM_LIST_AT(token_view, roles, &labels)},
    {"JOINED", "joined", HM_LIST_AT(token_view, machines, &labels), .cell = put_joined,
     .none = "none"},
    {"ALLOWED NAMES", "names", HM_AT(listed_token, names), .value = names_json,
     .value_type = "array|null", .cell = put_token_names, .none = "none"},
    {0}};
static const struct hm_rows tokens = {token_columns, sizeof(struct hm_listed_token), NULL};
static const struct hm_column token_listing[] = {
    {.key = HM_BARE_VALUE, HM_LIST_AT(token_listing, tokens, &tokens)}, {0}};

/* ---- named logs ---- */

static json_t *name_or_null(const void *, const void *field)
{
    const struct hm_name *name = field;
    return name->size ? hm_json_name(name) : json_null();
}

/* A node without a copy of the log only knows its name. */
static json_t *log_index_json(const void *row, const void *field)
{
    const struct hm_log_info *log = row;
    return log->voters ? hm_json_number(*(const uint64_t *)field) : json_null();
}

static json_t *log_count_json(const void *row, const void *field)
{
    const struct hm_log_info *log = row;
    return log->voters ? json_integer(*(const uint32_t *)field) : json_null();
}

static const struct hm_column log_columns[] = {
    {"LOG", "name", HM_AT(log_info, name)},
    {NULL, "id", HM_AT(log_info, id)},
    {"ENTRIES", "newest", HM_AT(log_info, newest), .value = log_index_json,
     .value_type = "integer|null", .none = "-"},
    {"FIRST INDEX", "oldest", HM_AT(log_info, oldest), .value = log_index_json,
     .value_type = "integer|null", .none = "-"},
    {"LEADER", "leader", HM_AT(log_info, leader), .value = name_or_null,
     .value_type = "string|null", .none = "-"},
    {"VOTERS", "voters", HM_AT(log_info, voters), .value = log_count_json,
     .value_type = "integer|null", .none = "-"},
    {"LEARNERS", "learners", HM_AT(log_info, learners), .value = log_count_json,
     .value_type = "integer|null", .none = "-"},
    {NULL, "keep_entries", HM_AT(log_info, keep_entries)},
    {NULL, "keep_bytes", HM_AT(log_info, keep_bytes)},
    {0}};
static const struct hm_rows logs = {log_columns, sizeof(struct hm_log_info), NULL};
static const struct hm_column log_listed[] = {
    {.key = HM_BARE_VALUE, HM_LIST_AT(log_listed, logs, &logs)}, {0}};

static const struct hm_column log_member_columns[] = {{"NAME", "name", HM_AT(log_member, name),
                                                       .value = name_or_null,
                                                       .value_type = "string|null", .none = "-"},
                                                      {NULL, "id", HM_AT(log_member, id)},
                                                      {"ADDRESS", "addr", HM_AT(log_member, addr)},
                                                      {"STATE", "state", HM_AT(log_member, state)},
                                                      {"ID", NULL, HM_AT(log_member, id)},
                                                      {0}};
static const struct hm_rows log_members = {log_member_columns, sizeof(struct hm_log_member), NULL};
static const struct hm_column log_members_reply[] = {
    {.key = HM_BARE_VALUE, HM_LIST_AT(log_members_reply, members, &log_members)}, {0}};

/* ---- messages ---- */

static const struct hm_column *columns_of(enum hm_message_kind kind)
{
    static const struct message_columns {
        enum hm_message_kind kind;
        const struct hm_column *columns;
    } all[] = {
        {HM_MSG_answer, answer},
        {HM_MSG_change_report, change_report},
        {HM_MSG_control_reply, control_reply},
        {HM_MSG_instances_reply, instances_reply},
        {HM_MSG_log_listed, log_listed},
        {HM_MSG_log_members_reply, log_members_reply},
        {HM_MSG_members_reply, members_reply},
        {HM_MSG_metrics_reply, hm_metrics_columns},
        {HM_MSG_name_lists_reply, name_lists_reply},
        {HM_MSG_status_reply, status_reply},
        {HM_MSG_token_listing, token_listing},
    };
    const struct message_columns *found = HM_FIND(all, HM_COUNT(all), one, one->kind == kind);
    return found ? found->columns : NULL;
}

json_t *hm_show_json(const struct hm_message *reply)
{
    const struct hm_column *columns = columns_of(reply->kind);
    return columns ? hm_columns_json(columns, hm_message_body((struct hm_message *)reply)) : NULL;
}

void hm_show_print_json(const struct hm_message *reply, struct hm_json_printer *printer)
{
    const struct hm_column *columns = columns_of(reply->kind);
    if (columns) {
        hm_columns_print(columns, hm_message_body((struct hm_message *)reply), printer);
    }
}

void hm_show_print_instances(const struct hm_instances_reply *page, struct hm_json_printer *printer)
{
    hm_rows_print_items(&instances, page->instances, page->instances_count, printer);
}

void hm_show_losses(const struct hm_name *service, const struct hm_losses *losses, json_t *array)
{
    HM_EACH(losses->items, losses->count, loss) {
        json_array_append_new(array, json_pack("{s:o, s:o, s:s}", "service", hm_json_name(service),
                                               "site", hm_json_text(loss->vhost), "cause",
                                               hm_cause_name(loss->cause)));
    }
}

json_t *hm_show_schema(enum hm_message_kind kind)
{
    const struct hm_column *columns = columns_of(kind);
    return columns ? hm_columns_schema(columns) : NULL;
}

void hm_show_table(const struct hm_message *reply, struct hm_text_table *table)
{
    const struct hm_column *columns = columns_of(reply->kind);
    if (columns) {
        hm_columns_table(columns, hm_message_body((struct hm_message *)reply), table);
    }
}
