/* Runs the modules of a node, and implements functions of hivemind/module.h. */
#include "core/node/modules.h"

#include "core/base/log_fields.h"
#include "core/base/words.h"
#include "core/conf/error_list.h"
#include "core/node/catalog/catalog.h"
#include "core/node/control/control_sides.h"
#include "core/node/host/local_services.h"
#include "core/node/host/propagation_report.h"
#include "core/node/log_management/named_logs.h"
#include "core/node/member/feature_level.h"
#include "core/node/notices.h"
#include "core/node/request_table.h"
#include "core/node/role_messages.h"
#include "core/node/runtime/data_directory.h"
#include "core/node/runtime/incoming_requests.h"
#include "core/node/runtime/io_queue.h"
#include "core/node/runtime/outgoing_requests.h"
#include "core/node/runtime/roles.h"
#include "core/private_api/host_calls.h"
#include "core/private_api/notice_calls.h"
#include "core/wire/role_request.h"

#include <stddef.h>
#include <stdio.h>
#include <string.h>

/* Maximum number of status fields. The message holds 256, and the last field counts the omitted
 * fields. */
#define HM_STATUS_FIELDS_MAX 255u

/* Longer than the pause between two attempts of a write. */
#define RECENT_DENIAL_MS 3000u

/* The fields of the status response that is being built. A zeroed struct is empty. */
struct hm_status_fields {
    struct hm_pair *items;
    size_t count;
    size_t left_out;
};

/* Lets the module validate its configuration, in case the embedding program has not done so. */
static enum hm_status check_section(const struct hm_module_ctx *ctx,
                                    const struct hm_conf_node *root, struct hm_buf *error)
{
    HM_AUTO(hm_conf_errors_fini) struct hm_conf_errors errors = {.starting = true};
    if (ctx->module->check) {
        ctx->module->check(ctx->section, root, &errors);
    }
    enum hm_status status = errors.count ? HM_BAD_CONFIG : HM_OK;
    if (status != HM_OK) {
        hm_conf_errors_print(&errors, error);
        error->size--; /* removes the trailing newline */
    }
    return status;
}

/* Prepares the log of the module's role. The log id is a hash of the role's name. Returns
 * HM_BAD_CONFIG if the log of another role on this node has the same id. */
static enum hm_status open_machine(struct hm_module_ctx *ctx, struct hm_buf *error)
{
    const char *role = ctx->module->roles[0];
    ctx->machine = *ctx->module->machine;
    if (!ctx->machine.admit) {
        ctx->machine.admit = hm_list_machine.admit;
    }
    ctx->log = hm_named_logs_id_of_role(role);
    for (const struct hm_module_ctx *other = ctx->node->modules; other < ctx; other++) {
        if (other->log == ctx->log) {
            hm_buf_printf(error,
                          "roles %s and %s have the same log ID and cannot be used in one cluster: "
                          "rename one of the roles",
                          other->module->roles[0], role);
            return HM_BAD_CONFIG;
        }
    }
    return HM_OK;
}

enum hm_status hm_modules_open(struct hm_node *node, struct hm_buf *error)
{
    const struct hm_node_config *config = &node->config;
    node->modules =
        hm_alloc(config->module_count + hm_control_sides_count(node), sizeof *node->modules);
    hm_control_sides_open(node);
    for (size_t i = 0; i < config->module_count; i++) {
        struct hm_module_ctx *ctx = &node->modules[i];
        *ctx = (struct hm_module_ctx){
            .node = node,
            .module = config->modules[i],
            .section = config->sections ? config->sections[i] : NULL,
            .state = hm_alloc(1, config->modules[i]->state_size),
            .wake_at = HM_NEVER,
        };
        enum hm_status status = hm_request_table_check(ctx->module, error);
        if (status == HM_OK) {
            status = check_section(ctx, config->root, error);
        }
        if (status == HM_OK && ctx->module->machine) {
            status = open_machine(ctx, error);
        }
        if (status == HM_OK && ctx->module->init) {
            status = ctx->module->init(ctx, ctx->section, config->root, error);
        }
        if (status != HM_OK) {
            return status;
        }
    }
    return HM_OK;
}

enum hm_status hm_modules_start(struct hm_node *node, struct hm_buf *error)
{
    size_t count = 0;
    for (size_t cursor = 0; hm_roles_next_bootstrap(node, &cursor);) {
        count++;
    }
    if (count > HM_PUSH_ROLES_MAX) {
        hm_buf_printf(error,
                      "the modules list %zu roles under `tracked_roles`, but the limit is %u",
                      count, HM_PUSH_ROLES_MAX);
        return HM_TOO_LARGE;
    }
    HM_EACH(node->modules, node->config.module_count, ctx) {
        enum hm_status status = ctx->module->start ? ctx->module->start(ctx, error) : HM_OK;
        if (status != HM_OK) {
            return status;
        }
    }
    return HM_OK;
}

void hm_modules_close(struct hm_node *node)
{
    hm_control_sides_close(node);
    for (size_t i = node->modules ? node->config.module_count : 0; i > 0; i--) {
        struct hm_module_ctx *ctx = &node->modules[i - 1];
        if (ctx->module && ctx->module->fini) {
            ctx->module->fini(ctx);
        }
        hm_free(ctx->state);
        hm_buf_fini(&ctx->denial);
    }
    hm_free(node->modules);
    node->modules = NULL;
}

void hm_node_reload(struct hm_node *node, hm_ms now, const struct hm_conf_node *const *sections,
                    const struct hm_conf_node *root)
{
    node->now = now;
    node->config.sections = sections;
    node->config.root = root;
    if (root) {
        node->config.serve_joins = hm_conf_flag(root, "serve_joins");
        node->config.restart_grace_ms = hm_conf_duration(root, "restart_grace");
    }
    hm_notices_clear(node);
    for (size_t i = 0; i < node->config.module_count; i++) {
        struct hm_module_ctx *ctx = &node->modules[i];
        ctx->section = sections ? sections[i] : NULL;
        if (ctx->module->reload) {
            ctx->module->reload(ctx, ctx->section, root);
        }
    }
    node->has_input = true;
}

static void tick_modules(struct hm_node *node)
{
    HM_EACH(node->modules, node->config.module_count, ctx) {
        if (node->now >= ctx->wake_at) {
            ctx->wake_at = HM_NEVER;
            ctx->module->tick(ctx, node->now);
        }
    }
}

static hm_ms modules_deadline(const struct hm_node *node)
{
    return HM_MIN_OF(node->modules, node->config.module_count, one, one->wake_at);
}

void hm_modules_catalog_changed(void *context, const struct hm_change_note *note)
{
    struct hm_node *node = context;
    if (hm_notice_is_outdated_by(note)) {
        hm_notices_clear(node);
    }
    HM_MODULES_NOTIFY(node, change, note);
}

/* Offers a request to the modules of one kind, until a module returns something other than
 * `status`. */
static enum hm_status offer_to_modules(struct hm_node *node, const struct hm_request *request,
                                       enum hm_module_kind kind, enum hm_status status)
{
    enum hm_status answer = status;
    for (size_t i = 0; i < node->config.module_count && answer == status; i++) {
        struct hm_module_ctx *ctx = &node->modules[i];
        if (ctx->module->kind == kind && ctx->module->request) {
            answer = ctx->module->request(ctx, request);
        }
    }
    return answer;
}

enum hm_status hm_modules_run_chain(struct hm_node *node, const struct hm_request *request)
{
    return offer_to_modules(node, request, HM_MODULE_MIDDLEWARE, HM_OK);
}

enum hm_status hm_modules_offer_request(struct hm_node *node, const struct hm_request *request)
{
    struct hm_role_call parameters;
    if (hm_role_request_unwrap(request->message, &parameters)) {
        return hm_role_messages_offer(node, request, &parameters);
    }
    return offer_to_modules(node, request, HM_MODULE_ROLE, HM_NOT_FOUND);
}

void hm_modules_config_submitted(struct hm_node *node, const struct hm_call *,
                                 const struct hm_submitted *answer)
{
    bool were_refused = hm_local_services_refusals(node).size > 0;
    hm_local_services_submitted(node, answer);
    struct hm_bytes refusals = hm_local_services_refusals(node);
    /* If the config has changed since this submit, the next submit contains the change and gets
     * a separate response. */
    bool current = answer->status == HM_OK && hm_local_services_is_committed(node);
    if (current && (were_refused || refusals.size)) {
        HM_EACH(node->modules, node->config.module_count, ctx) {
            if (ctx->on_rejections) {
                ctx->on_rejections(ctx, refusals);
            }
        }
    }
}

void hm_modules_written(struct hm_node *node, const struct hm_call *call,
                        const struct hm_submitted *answer)
{
    struct hm_module_ctx *ctx = &node->modules[call->user];
    struct hm_reply reply = {.status = (enum hm_status)answer->status,
                             .reason = answer->reason,
                             .index = answer->index,
                             .body = answer->data};
    if (ctx->module->written) {
        ctx->module->written(ctx, answer->call, &reply);
    }
}

/* A middleware on the contacted node denied the write. The write is retried, because another
 * control node may have newer information about this node, and permissions can change. The
 * module is notified at the deadline. */
void hm_modules_write_denied(struct hm_node *node, struct hm_call *call,
                             const struct hm_message *message)
{
    struct hm_module_ctx *ctx = &node->modules[call->user];
    if (message->kind == HM_MSG_answer && message->answer.status == HM_DENIED) {
        hm_buf_set(&ctx->denial, message->answer.reason);
        ctx->denied_at = node->now;
    }
}

void hm_modules_write_expired(struct hm_node *node, const struct hm_call *call)
{
    const struct hm_module_ctx *ctx = &node->modules[call->user];
    bool denied = ctx->denial.size && node->now < ctx->denied_at + RECENT_DENIAL_MS;
    struct hm_submitted answer = {
        .call = call->id,
        .status = HM_NO_QUORUM,
        .reason = hm_bytes_of_text(
            "the control plane timed out or has no quorum; the change may still be applied")};
    if (denied) {
        answer.status = HM_DENIED;
        answer.reason = hm_buf_view(&ctx->denial);
    }
    hm_modules_written(node, call, &answer);
}

/* ---- module.h ---- */

void *hm_module_state(struct hm_module_ctx *ctx)
{
    return ctx->state;
}

hm_ms hm_module_now(const struct hm_module_ctx *ctx)
{
    return ctx->node->now;
}

uint64_t hm_module_join_index(const struct hm_module_ctx *ctx)
{
    const struct hm_node *node = ctx->node;
    const struct hm_member *own = hm_members_find(&node->view->members, &node->id);
    return own && node->phase == HM_PHASE_MEMBER ? own->joined : 0;
}

hm_ms hm_module_restart_grace(const struct hm_module_ctx *ctx)
{
    return ctx->node->is_leaving ? 0 : ctx->node->config.restart_grace_ms;
}

uint64_t hm_module_boot(const struct hm_module_ctx *ctx)
{
    return ctx->node->boot;
}

uint64_t hm_module_previous_boot(const struct hm_module_ctx *ctx)
{
    return ctx->node->boot_before;
}

void hm_module_wake(struct hm_module_ctx *ctx, hm_ms at)
{
    ctx->wake_at = ctx->module->tick ? at : HM_NEVER;
}

bool hm_module_log_is_enabled(const struct hm_module_ctx *ctx, enum hm_log_level level)
{
    return level <= ctx->node->log_level;
}

void hm_module_log(struct hm_module_ctx *ctx, enum hm_log_level level, const char *event,
                   const char *format, ...)
{
    if (!hm_module_log_is_enabled(ctx, level)) {
        return;
    }
    HM_LOCAL(hm_buf, rest);
    HM_LOG_FIELDS(&rest, format);
    hm_io_queue_log(ctx->node, level, event, "module=%s %s", ctx->module->name, hm_buf_text(&rest));
}

static bool is_important_field(struct hm_bytes key)
{
    return hm_bytes_has_prefix(key, hm_bytes_of_text(HM_STATUS_FIELD_FAILING)) ||
           hm_bytes_equal(key, hm_bytes_of_text(HM_STATUS_FIELD_UNREPLICATED)) ||
           hm_bytes_equal(key, hm_bytes_of_text(HM_STATUS_FIELD_MORE));
}

void hm_modules_add_status_field(struct hm_node *node, const char *key, const char *format,
                                 va_list arguments)
{
    HM_LOCAL(hm_buf, value);
    char text[512];
    struct hm_status_fields *details = node->status_fields;
    size_t index = details->count;
    if (details->count == HM_STATUS_FIELDS_MAX) {
        details->left_out++;
        /* A failure, or a field about data that exists only on this node, displaces a less
         * important field. */
        while (index > 0 && is_important_field(details->items[index - 1].key)) {
            index--;
        }
        if (index == 0 || !is_important_field(hm_bytes_of_text(key))) {
            return;
        }
        hm_bytes_free(details->items[index - 1].key);
        hm_bytes_free(details->items[index - 1].value);
        details->items[index - 1] = details->items[--details->count];
    }
    if (hm_bytes_has_prefix(hm_bytes_of_text(key), hm_bytes_of_text(HM_STATUS_FIELD_FAILING))) {
        hm_text_put_finding(&value, format, arguments);
    } else {
        vsnprintf(text, sizeof text, format, arguments);
        hm_buf_append_text(&value, text);
    }
    HM_APPEND(node->status_fields->items, node->status_fields->count) = (struct hm_pair){
        .key = hm_bytes_copy(hm_bytes_of_text(key)), .value = hm_bytes_copy(hm_buf_view(&value))};
}

void hm_module_status_field(struct hm_module_ctx *ctx, const char *key, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    hm_modules_add_status_field(ctx->node, key, format, arguments);
    va_end(arguments);
}

struct hm_id hm_module_node_id(const struct hm_module_ctx *ctx)
{
    return ctx->node->id;
}

/* Returns the committed feature level, or 0 if it is unknown. Until a control node has reported
 * the level, the level of a member with an older release serves as an upper bound. */
uint32_t hm_module_feature(const struct hm_module_ctx *ctx)
{
    uint32_t level = hm_feature_level(ctx->node);
    const struct hm_members *members = &ctx->node->view->members;
    for (size_t i = 0; i < members->count && level == 0; i++) {
        uint32_t feature = members->items[i]->feature;
        level = feature < ctx->node->config.feature ? feature : 0;
    }
    return level;
}

const struct hm_name *hm_module_name(const struct hm_module_ctx *ctx)
{
    return &ctx->node->config.name;
}

const struct hm_addr *hm_module_address(const struct hm_module_ctx *ctx)
{
    return &ctx->node->config.addr;
}

const struct hm_name *hm_module_roles(const struct hm_module_ctx *ctx, size_t *count)
{
    *count = ctx->node->config.role_count;
    return ctx->node->config.roles;
}

static void saved_socket_name(const struct hm_module_ctx *ctx, const char *file,
                              char out[HM_DISK_FILE_BYTES_MAX])
{
    snprintf(out, HM_DISK_FILE_BYTES_MAX, "%s-%s", ctx->module->name, file);
}

void hm_module_watch_rejections(struct hm_module_ctx *ctx, hm_rejection_handler *handler)
{
    ctx->on_rejections = handler;
}

void hm_module_report_change(struct hm_module_ctx *ctx, uint64_t token,
                             const struct hm_host_change *change)
{
    char prefix[HM_DISK_FILE_BYTES_MAX];
    saved_socket_name(ctx, "", prefix);
    hm_propagation_report_begin(ctx->node, token, change, hm_data_last_write(ctx->node, prefix));
}

#define SAME_FIELD(ours, field, theirs)                                                          \
    _Static_assert(offsetof(struct ours, field) == offsetof(struct theirs, field) &&             \
                       sizeof(struct ours) == sizeof(struct theirs) &&                           \
                       sizeof(((struct ours *)0)->field) == sizeof(((struct theirs *)0)->field), \
                   #ours "." #field)
SAME_FIELD(hm_module_condition, scope, hm_condition);
SAME_FIELD(hm_module_condition, key, hm_condition);
SAME_FIELD(hm_module_condition, index, hm_condition);
SAME_FIELD(hm_module_change, scope, hm_change);
SAME_FIELD(hm_module_change, key, hm_change);
SAME_FIELD(hm_module_change, present, hm_change);
SAME_FIELD(hm_module_change, value, hm_change);

uint64_t hm_module_write(struct hm_module_ctx *ctx, const struct hm_module_write *write,
                         hm_ms deadline)
{
    struct hm_message request = HM_MSG(request_write);
    request.request_write.conditions = (struct hm_condition *)(void *)write->conditions;
    request.request_write.conditions_count = write->conditions_count;
    request.request_write.changes = (struct hm_change *)(void *)write->changes;
    request.request_write.changes_count = write->changes_count;
    return hm_outgoing_submit(ctx->node, &request, HM_CALL_WRITE,
                              (uint64_t)(ctx - ctx->node->modules), deadline);
}

void hm_module_reply_message(struct hm_module_ctx *ctx, uint64_t token, struct hm_bytes message)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_message answer;
    if (hm_message_decode_first(message, &arena, &answer) == HM_OK &&
        hm_incoming_call_of(&answer)) {
        hm_incoming_answer(ctx->node, token, &answer);
    }
}

void hm_module_save_file(struct hm_module_ctx *ctx, const char *file, struct hm_bytes content)
{
    char name[HM_DISK_FILE_BYTES_MAX];
    saved_socket_name(ctx, file, name);
    hm_data_save_file(ctx->node, name, content);
}

struct hm_bytes hm_module_load_file(struct hm_module_ctx *ctx, const char *file)
{
    char name[HM_DISK_FILE_BYTES_MAX];
    saved_socket_name(ctx, file, name);
    const struct hm_disk_file *found =
        HM_FIND(ctx->node->module_files, ctx->node->module_file_count, candidate,
                strcmp(candidate->name, name) == 0);
    return found ? found->content : (struct hm_bytes){0};
}

const struct hm_module_io *hm_module_io(const struct hm_module_ctx *ctx)
{
    return ctx->node->config.io;
}

struct hm_pair *hm_modules_status_fields(const struct hm_node *node)
{
    return node->status_fields->items;
}

size_t hm_modules_status_field_count(const struct hm_node *node)
{
    return node->status_fields->count;
}

size_t hm_modules_omitted_field_count(const struct hm_node *node)
{
    return node->status_fields->left_out;
}

void hm_modules_clear_status_fields(struct hm_node *node)
{
    for (size_t i = 0; i < node->status_fields->count; i++) {
        hm_bytes_free(node->status_fields->items[i].key);
        hm_bytes_free(node->status_fields->items[i].value);
    }
    node->status_fields->count = 0;
    node->status_fields->left_out = 0;
}

const struct hm_subsystem hm_subsystem_modules = {.tick = tick_modules,
                                                  .deadline = modules_deadline};

static void free_status_fields(struct hm_node *node)
{
    hm_free(node->status_fields->items);
}

const struct hm_subsystem hm_subsystem_status_fields = {.size = sizeof(struct hm_status_fields),
                                                        .fini = free_status_fields};

/* ---- the catalog as a subsystem ---- */

static void tick_catalog(struct hm_node *node)
{
    if (node->catalog) {
        hm_catalog_tick(node->catalog, node->now);
    }
}

static hm_ms catalog_deadline(const struct hm_node *node)
{
    return node->catalog ? hm_catalog_deadline(node->catalog) : HM_NEVER;
}

static void free_catalog(struct hm_node *node)
{
    hm_catalog_free(node->catalog);
}

const struct hm_subsystem hm_subsystem_catalog = {
    .tick = tick_catalog,
    .deadline = catalog_deadline,
    .fini = free_catalog,
};
