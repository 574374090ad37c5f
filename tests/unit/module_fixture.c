#include "tests/unit/module_fixture.h"

#include "core/base/memory.h"
#include "core/private_api/host_calls.h"
#include "core/private_api/host_services.h"
#include "core/private_api/notice_calls.h"
#include "core/wire/feature.h"
#include "modules/roles/host/health_checks/port_scanner.h"
#include "tests/conf_parse.h"
#include "tests/unit/test.h"

#include <stdio.h>
#include <string.h>

/* ---- module.h ---- */

void *hm_module_state(struct hm_module_ctx *ctx)
{
    return ctx->state;
}

hm_ms hm_module_now(const struct hm_module_ctx *ctx)
{
    return ctx->now;
}

void hm_module_wake(struct hm_module_ctx *ctx, hm_ms at)
{
    ctx->wake_at = at;
}

static void append_line(struct hm_buf *buf, const char *head, const char *between,
                        const char *format, va_list arguments)
{
    char rest[1024];
    vsnprintf(rest, sizeof rest, format, arguments);
    hm_buf_printf(buf, "%s%s%s\n", head, between, rest);
}

void hm_module_log(struct hm_module_ctx *ctx, enum hm_log_level level, const char *event,
                   const char *format, ...)
{
    static const char *const words[] = {"error: ", "warn: ", "info: ", "debug: "};
    va_list arguments;
    hm_buf_append_text(&ctx->logs, words[level]);
    va_start(arguments, format);
    append_line(&ctx->logs, event, " ", format, arguments);
    va_end(arguments);
}

bool hm_module_log_is_enabled(const struct hm_module_ctx *ctx, enum hm_log_level level)
{
    (void)ctx, (void)level;
    return true;
}

void hm_module_status_field(struct hm_module_ctx *ctx, const char *key, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    append_line(&ctx->details, key, "=", format, arguments);
    va_end(arguments);
}

const struct hm_module_member *hm_module_find_member(const struct hm_module_ctx *ctx,
                                                     const struct hm_id *id)
{
    return (const void *)hm_members_find(&ctx->view.members, id);
}

const struct hm_module_member *hm_module_next_member(const struct hm_module_ctx *ctx,
                                                     size_t *cursor)
{
    const struct hm_members *members = &ctx->view.members;
    return *cursor < members->count ? (const void *)members->items[(*cursor)++] : NULL;
}

struct hm_id hm_module_node_id(const struct hm_module_ctx *ctx)
{
    return ctx->id;
}

const struct hm_addr *hm_module_address(const struct hm_module_ctx *ctx)
{
    return &ctx->config.addr;
}

uint32_t hm_module_feature(const struct hm_module_ctx *ctx)
{
    return ctx->feature;
}

void hm_module_provide_services(struct hm_module_ctx *, hm_service_reader *)
{
}

void hm_module_watch_rejections(struct hm_module_ctx *ctx, hm_rejection_handler *handler)
{
    ctx->on_rejections = handler;
}

bool hm_module_name_list(const struct hm_module_ctx *ctx, struct hm_name_list *out)
{
    if (ctx->names) {
        *out = (struct hm_name_list){ctx->config.name, hm_bytes_of_text(ctx->names)};
    }
    return ctx->names != NULL;
}

uint64_t hm_module_publish(struct hm_module_ctx *ctx, struct hm_bytes config)
{
    if (ctx->seq == 0 || !hm_bytes_equal(config, hm_buf_view(&ctx->published))) {
        hm_buf_clear(&ctx->published);
        hm_buf_append(&ctx->published, config.data, config.size);
        ctx->seq++;
    }
    return ctx->seq;
}

void hm_module_report_change(struct hm_module_ctx *ctx, uint64_t token,
                             const struct hm_host_change *change)
{
    (void)token;
    hm_buf_clear(&ctx->answer);
    hm_buf_printf(&ctx->answer, "report %u %s", (unsigned)change->version,
                  change->addr.family ? HM_ADDR_TEXT(&change->addr) : "-");
}

bool hm_module_authorize_command(struct hm_module_ctx *ctx, const struct hm_role_request *question)
{
    (void)question;
    return !ctx->has_unverified_roles;
}

void hm_module_reply(struct hm_module_ctx *ctx, uint64_t token, const struct hm_reply *reply)
{
    (void)token;
    hm_buf_clear(&ctx->answer);
    hm_buf_printf(&ctx->answer, "%s: %.*s", hm_status_name(reply->status), (int)reply->reason.size,
                  (const char *)reply->reason.data);
}

void hm_module_reply_message(struct hm_module_ctx *ctx, uint64_t token, struct hm_bytes bytes)
{
    struct hm_arena arena = {0};
    struct hm_message message;
    (void)token;
    hm_buf_clear(&ctx->answer);
    assert_int_equal(hm_message_decode_only(bytes, HM_MSG_checks_reply, &arena, &message), HM_OK);
    for (uint32_t i = 0; i < message.checks_reply.checks_count; i++) {
        const struct hm_check_state *state = &message.checks_reply.checks[i];
        hm_buf_printf(&ctx->answer, "%s:%u %.*s\n", state->service.text, state->port,
                      (int)state->why.size, (const char *)state->why.data);
    }
    hm_arena_fini(&arena);
}

static struct hm_buf *file_of(struct hm_module_ctx *ctx, const char *file)
{
    if (strcmp(file, "drained-by-name") == 0) {
        return &ctx->named_drains;
    }
    return strcmp(file, "passed") == 0      ? &ctx->passed
           : strcmp(file, "temporary") == 0 ? &ctx->temporary
           : strcmp(file, "drained") == 0   ? &ctx->drained
           : strcmp(file, "boot") == 0      ? &ctx->boot_file
           : strcmp(file, "ports") == 0     ? &ctx->ports
                                            : &ctx->saved_file;
}

void hm_module_save_file(struct hm_module_ctx *ctx, const char *file, struct hm_bytes content)
{
    hm_buf_clear(file_of(ctx, file));
    hm_buf_append(file_of(ctx, file), content.data, content.size);
}

struct hm_bytes hm_module_load_file(struct hm_module_ctx *ctx, const char *file)
{
    return hm_buf_view(file_of(ctx, file));
}

void hm_module_raise_notice(struct hm_module_ctx *, const struct hm_notice *)
{
    fail_msg("no unit test expects a notice");
}

bool hm_notice_is_outdated_by(const struct hm_change_note *)
{
    return false;
}

uint64_t hm_module_join_index(const struct hm_module_ctx *ctx)
{
    return ctx->joined;
}

uint64_t hm_module_boot(const struct hm_module_ctx *ctx)
{
    return ctx->boot;
}

uint64_t hm_module_previous_boot(const struct hm_module_ctx *ctx)
{
    return ctx->boot_before;
}

const struct hm_module_io *hm_module_io(const struct hm_module_ctx *ctx)
{
    return ctx->has_io ? &ctx->io : NULL;
}

bool hm_module_vhost_is_denied(const struct hm_module_ctx *ctx, struct hm_bytes vhost,
                               struct hm_buf *why)
{
    (void)ctx;
    bool is_outside = hm_bytes_has_prefix(vhost, hm_bytes_of_text("shop.outside"));
    if (is_outside) {
        hm_buf_printf(why, "%.*s is outside", HM_TEXT(vhost));
    }
    return is_outside;
}

/* ---- descriptors ---- */

static struct hm_module_watch *watch(void *context, int fd, int events,
                                     void (*ready)(void *user, int events), void *user)
{
    struct hm_module_ctx *ctx = context;
    for (size_t i = 0; i < FIXTURE_WATCHES_MAX; i++) {
        if (ctx->watches[i].fd < 0) {
            ctx->watches[i] = (struct hm_module_watch){fd, events, ready, user};
            return &ctx->watches[i];
        }
    }
    return NULL;
}

static void rewatch(struct hm_module_watch *watch, int events)
{
    watch->events = events;
}

static void unwatch(struct hm_module_watch *watch)
{
    watch->fd = -1;
}

uint16_t fixture_open_port;

static bool listening(const struct hm_addr *addrs, size_t count, bool *out)
{
    for (size_t i = 0; i < count; i++) {
        out[i] = addrs[i].port == fixture_open_port && addrs[i].family == 4;
    }
    return true;
}

/* Replaces the port scanner of the host role. Lookups find nothing, so every check needs a scan. */
struct hm_port_scanner {
    struct hm_port_query *queries;
};

bool fixture_port_scan_hangs;

struct hm_port_scanner *hm_port_scanner_new(void)
{
    return hm_alloc(1, sizeof(struct hm_port_scanner));
}

struct hm_port_scanner *hm_port_scanner_copy(const struct hm_port_scanner *)
{
    return hm_port_scanner_new();
}

void hm_port_scanner_free(struct hm_port_scanner *scanner)
{
    hm_free(scanner ? scanner->queries : NULL);
    hm_free(scanner);
}

bool hm_port_scanner_look_up(struct hm_port_scanner *, const struct hm_port_query *)
{
    return false;
}

void hm_port_scanner_start(struct hm_port_scanner *scanner, struct hm_port_query *queries,
                           size_t count)
{
    hm_free(scanner->queries);
    scanner->queries = queries;
    HM_EACH(queries, count, query) {
        bool is_open[2] = {false, false};
        (void)listening(query->addrs, query->addr_count, is_open);
        query->is_open = is_open[0] || is_open[1];
    }
}

bool hm_port_scanner_collect(struct hm_port_scanner *scanner, uint32_t, struct hm_port_scan *out)
{
    *out = (struct hm_port_scan){.queries = scanner->queries};
    return !fixture_port_scan_hangs;
}

void fixture_poll(struct hm_module_ctx *ctx, int also)
{
    struct pollfd fds[FIXTURE_WATCHES_MAX + 1];
    struct hm_module_watch *of[FIXTURE_WATCHES_MAX];
    nfds_t count = 0;
    for (size_t i = 0; i < FIXTURE_WATCHES_MAX; i++) {
        struct hm_module_watch *one = &ctx->watches[i];
        if (one->fd >= 0 && one->events) {
            short events = (short)((one->events & HM_WATCH_READ ? POLLIN : 0) |
                                   (one->events & HM_WATCH_WRITE ? POLLOUT : 0));
            of[count] = one;
            fds[count++] = (struct pollfd){.fd = one->fd, .events = events};
        }
    }
    nfds_t own = count;
    if (also >= 0) {
        fds[count++] = (struct pollfd){.fd = also, .events = POLLIN};
    }
    assert_true(poll(fds, count, 10000) > 0);
    for (nfds_t i = 0; i < own; i++) {
        /* Only one callback per poll, because it may remove the other watches. */
        if (fds[i].revents) {
            int events = (fds[i].revents & (POLLIN | POLLERR | POLLHUP) ? HM_WATCH_READ : 0) |
                         (fds[i].revents & (POLLOUT | POLLERR | POLLHUP) ? HM_WATCH_WRITE : 0);
            of[i]->ready(of[i]->user, events & of[i]->events);
            return;
        }
    }
}

/* ---- the fixture ---- */

void fixture_init(struct hm_module_ctx *ctx, const struct hm_module *module, bool with_io)
{
    *ctx = (struct hm_module_ctx){.module = module,
                                  .state = hm_alloc(1, module->state_size + 1),
                                  .now = 1000,
                                  .wake_at = HM_NEVER,
                                  .feature = HM_FEATURE_LEVEL,
                                  .has_io = with_io,
                                  .io = {ctx, watch, rewatch, unwatch, .listening = listening}};
    for (size_t i = 0; i < FIXTURE_WATCHES_MAX; i++) {
        ctx->watches[i].fd = -1;
    }
    assert_true(hm_addr_parse("127.0.0.1:9610", 0, &ctx->config.addr));
}

void fixture_fini(struct hm_module_ctx *ctx)
{
    if (ctx->module->fini) {
        ctx->module->fini(ctx);
    }
    for (size_t i = 0; i < FIXTURE_WATCHES_MAX; i++) {
        assert_int_equal(ctx->watches[i].fd, -1);
    }
    hm_view_fini(&ctx->view);
    hm_buf_fini(&ctx->logs);
    hm_buf_fini(&ctx->details);
    hm_buf_fini(&ctx->published);
    hm_buf_fini(&ctx->answer);
    hm_buf_fini(&ctx->saved_file);
    hm_buf_fini(&ctx->passed);
    hm_buf_fini(&ctx->temporary);
    hm_buf_fini(&ctx->ports);
    hm_buf_fini(&ctx->boot_file);
    hm_buf_fini(&ctx->drained);
    hm_buf_fini(&ctx->named_drains);
    hm_conf_free(ctx->conf);
    hm_arena_fini(&ctx->arena);
    hm_free(ctx->state);
}

const struct hm_conf_node *fixture_conf(struct hm_module_ctx *ctx, const char *yaml)
{
    const struct hm_module *module = ctx->module;
    struct hm_conf_extension parts[2];
    size_t count = 0;
    struct hm_conf_errors errors = {0};
    if (module->schema) {
        parts[count++] = (struct hm_conf_extension){.section = module->name,
                                                    .schema = module->schema,
                                                    .module = module->name,
                                                    .loaded = true};
    }
    if (module->root) {
        parts[count++] = (struct hm_conf_extension){
            .schema = module->root, .module = module->name, .loaded = true};
    }
    const struct hm_conf_schema *schema =
        hm_conf_compose(&ctx->arena, &hm_conf_root_schema, parts, count);
    hm_conf_free(ctx->conf);
    ctx->conf = NULL;
    enum hm_status status =
        hm_conf_parse(schema, "a.yaml", hm_bytes_of_text(yaml), &errors, &ctx->conf);
    if (status != HM_OK) {
        struct hm_buf printed = {0};
        hm_conf_errors_print(&errors, &printed);
        fail_msg("%s", fixture_text(&printed));
    }
    hm_conf_errors_fini(&errors);
    return hm_conf_root(ctx->conf);
}

enum hm_status fixture_start(struct hm_module_ctx *ctx, const char *yaml, struct hm_buf *error)
{
    const struct hm_module *module = ctx->module;
    const struct hm_conf_node *root = fixture_conf(ctx, yaml);
    const struct hm_conf_node *section = module->schema ? hm_conf_get(root, module->name) : NULL;
    struct hm_conf_errors errors = {0};
    if (module->check) {
        module->check(section, root, &errors);
    }
    enum hm_status status = errors.count ? HM_BAD_CONFIG : HM_OK;
    hm_conf_errors_print(&errors, error);
    hm_conf_errors_fini(&errors);
    if (status == HM_OK && module->init) {
        status = module->init(ctx, section, root, error);
    }
    return status == HM_OK && module->start ? module->start(ctx, error) : status;
}

void fixture_advance(struct hm_module_ctx *ctx, hm_ms now)
{
    ctx->now = now;
    for (int i = 0; ctx->wake_at <= now; i++) {
        assert_true(i < 1000);
        ctx->wake_at = HM_NEVER;
        ctx->module->tick(ctx, now);
    }
}

enum hm_status fixture_request(struct hm_module_ctx *ctx, const struct hm_id *from,
                               const struct hm_message *message)
{
    struct hm_request request = {.message = message, .token = 1, .owner = ctx->is_owner_request};
    if (from) {
        request.from = *from;
    }
    hm_buf_clear(&ctx->answer);
    return ctx->module->request(ctx, &request);
}

const char *fixture_text(struct hm_buf *buf)
{
    hm_put_u8(buf, 0);
    buf->size--;
    return (const char *)buf->data;
}
