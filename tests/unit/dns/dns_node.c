#include "tests/unit/dns/dns_node.h"
#include "core/private_api/availability_calls.h"

#include "core/base/memory.h"
#include "core/node/catalog/module_hosts.h"
#include "core/private_api/availability_calls.h"
#include "core/private_api/notice_calls.h"
#include "core/private_api/site_calls.h"
#include "core/wire/message.h"
#include "dns_processor/adapter/catalog_sync.h"
#include "dns_processor/protocol/messages.h"
#include "dns_processor/role/zones/zone_servers.h"
#include "dns_processor/server/socket.h"
#include "dns_processor/settings/zone_settings.h"
#include "tests/conf_parse.h"
#include "tests/unit/test.h"

#include <hivemind/sites.h>

#include <arpa/inet.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

struct hm_catalog catalog;

/* --- What the module calls -------------------------------------------------------------------- */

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
    ctx->wake = at;
}

void hm_module_log(struct hm_module_ctx *ctx, enum hm_log_level level, const char *event,
                   const char *format, ...)
{
    char text[512];
    va_list arguments;
    (void)level;
    va_start(arguments, format);
    vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    hm_buf_printf(&ctx->logs, "%s %s\n", event, text);
}

uint64_t hm_module_write(struct hm_module_ctx *ctx, const struct hm_module_write *write,
                         hm_ms deadline)
{
    struct hm_message message = {.kind = HM_MSG_request_write};
    message.request_write.conditions = (struct hm_condition *)(void *)write->conditions;
    message.request_write.conditions_count = write->conditions_count;
    message.request_write.changes = (struct hm_change *)(void *)write->changes;
    message.request_write.changes_count = write->changes_count;
    ctx->deadline = deadline;
    hm_buf_clear(&ctx->write);
    hm_message_encode(&ctx->write, &message);
    return ++ctx->writes;
}

static void print_list(const struct hm_dns_list *list, struct hm_buf *out)
{
    hm_buf_append_text(out, "zones=[");
    for (uint32_t i = 0; i < list->zones_count; i++) {
        const struct hm_dns_list_zone *zone = &list->zones[i];
        hm_buf_printf(out, "%s zone=\"%.*s\" index=%llu zone_servers=[", i ? ";" : "",
                      (int)zone->zone.size, (const char *)zone->zone.data,
                      (unsigned long long)zone->index);
        for (uint32_t j = 0; j < zone->zone_servers_count; j++) {
            hm_buf_printf(out, "%s node=\"%s\" failed=%s", j ? ";" : "",
                          zone->zone_servers[j].node.text,
                          zone->zone_servers[j].failed ? "yes" : "no");
        }
        hm_buf_printf(out, " ] more=%u", zone->more);
    }
    hm_buf_printf(out, " ] more=%s", list->more ? "yes" : "no");
}

void hm_module_reply(struct hm_module_ctx *ctx, uint64_t token, const struct hm_reply *reply)
{
    struct hm_arena arena = {0};
    struct hm_dns_list list;
    assert_int_equal(token, TOKEN);
    hm_buf_clear(&ctx->body);
    hm_buf_append(&ctx->body, reply->body.data, reply->body.size);
    hm_buf_clear(&ctx->answer);
    hm_buf_printf(&ctx->answer, "status=%d index=%llu %.*s", (int)reply->status,
                  (unsigned long long)reply->index, (int)reply->reason.size,
                  (const char *)reply->reason.data);
    if (reply->body.size && reply->body.data[0] == '{') {
        hm_buf_append(&ctx->answer, reply->body.data, reply->body.size);
    } else if (reply->body.size && hm_dns_list_read(reply->body, &arena, &list)) {
        print_list(&list, &ctx->answer);
    }
    hm_arena_fini(&arena);
}

bool hm_module_authorize_command(struct hm_module_ctx *ctx, const struct hm_role_request *question)
{
    bool may = !ctx->requester || strcmp(ctx->requester, question->role) == 0;
    if (!may) {
        hm_module_reply(ctx, question->token, &(struct hm_reply){.status = HM_DENIED});
    }
    return may;
}

void send_role_request(struct running *running, uint32_t number, struct hm_buf *body)
{
    struct hm_role_request question = {.role = "dns",
                                       .number = number,
                                       .body = hm_buf_view(body),
                                       .token = TOKEN,
                                       .is_privileged = true};
    hm_buf_clear(&running->ctx.answer);
    const struct hm_request_type *type = hm_module.requests;
    while (type->name && type->number != number) {
        type++;
    }
    if (type->access != HM_ACCESS_COMMAND ||
        hm_module_authorize_command(&running->ctx, &question)) {
        hm_module.role_request(&running->ctx, &question);
    }
    if (running->ctx.wake <= running->ctx.now) {
        hm_module.tick(&running->ctx, ++running->ctx.now);
    }
    hm_buf_fini(body);
}

void hm_module_status_field(struct hm_module_ctx *ctx, const char *key, const char *format, ...)
{
    char text[512];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    hm_buf_printf(&ctx->details, "%s=%s\n", key, text);
}

void hm_module_metric(struct hm_module_ctx *ctx, const struct hm_metric *metric,
                      const struct hm_metric_label *labels, size_t label_count, uint64_t value)
{
    hm_buf_append_text(&ctx->details, metric->name);
    for (size_t i = 0; i < label_count; i++) {
        hm_buf_printf(&ctx->details, " %s", labels[i].value);
    }
    hm_buf_printf(&ctx->details, "=%llu\n", (unsigned long long)value);
}

const struct hm_records *hm_module_records(const struct hm_module_ctx *ctx)
{
    return &ctx->view.records;
}

uint64_t hm_module_index(const struct hm_module_ctx *ctx)
{
    return ctx->view.index;
}

bool hm_module_has_state(const struct hm_module_ctx *ctx)
{
    return ctx->view.state_position > 0;
}

struct hm_module_log_state hm_module_log_state(const struct hm_module_ctx *ctx)
{
    return ctx->log_state;
}

uint64_t hm_module_state_as_of(const struct hm_module_ctx *ctx)
{
    (void)ctx;
    return 0;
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

enum hm_status hm_module_request(struct hm_module_ctx *ctx,
                                 const struct hm_outgoing_request *request, uint64_t *number)
{
    hm_buf_clear(&ctx->requested);
    hm_buf_append(&ctx->requested, request->body.data, request->body.size);
    ctx->request_target = request->node;
    *number = ++ctx->request_count;
    return HM_OK;
}

#define SECRET_FILE "keys"

void hm_module_save_file(struct hm_module_ctx *ctx, const char *file, struct hm_bytes content)
{
    if (strcmp(file, SECRET_FILE) == 0) {
        hm_buf_set(&ctx->saved_file, content);
    }
}

struct hm_bytes hm_module_load_file(struct hm_module_ctx *ctx, const char *file)
{
    return strcmp(file, SECRET_FILE) == 0 ? hm_buf_view(&ctx->saved_file) : (struct hm_bytes){};
}

struct hm_id hm_module_node_id(const struct hm_module_ctx *ctx)
{
    return ctx->id;
}

const struct hm_name *hm_module_name(const struct hm_module_ctx *ctx)
{
    return &ctx->config.name;
}

const struct hm_addr *hm_module_address(const struct hm_module_ctx *ctx)
{
    return &ctx->config.addr;
}

void hm_module_set_notice_flush(struct hm_module_ctx *, void (*)(struct hm_module_ctx *))
{
}

void hm_module_raise_notice(struct hm_module_ctx *, const struct hm_notice *)
{
}

const struct hm_module_io *hm_module_io(const struct hm_module_ctx *ctx)
{
    (void)ctx;
    static const struct hm_module_io io;
    return &io;
}

bool hm_module_post(struct hm_module_ctx *ctx,
                    void (*run)(struct hm_module_ctx *ctx, void *argument), void *argument)
{
    if (ctx->is_simulated) {
        return false;
    }
    pthread_mutex_lock(&ctx->lock);
    assert_true(ctx->post_count < sizeof ctx->posts / sizeof *ctx->posts);
    ctx->posts[ctx->post_count++] = (struct post){run, argument};
    pthread_cond_signal(&ctx->posted);
    pthread_mutex_unlock(&ctx->lock);
    return true;
}

bool hm_module_find_host(const struct hm_module_ctx *ctx, const struct hm_name *name,
                         struct hm_module_host *out)
{
    const struct hm_catalog_host *host = &catalog.host;
    (void)ctx;
    if (!catalog.has_host || !hm_name_equal_nocase(&host->name, name)) {
        return false;
    }
    *out = (struct hm_module_host){.name = &host->name,
                                   .addr = &host->addr,
                                   .addresses = (const void *)host->config->addresses,
                                   .address_count = host->config->addresses_count,
                                   .tags = (const void *)host->config->tags,
                                   .tag_count = host->config->tags_count};
    return true;
}

bool hm_module_committed_host(const struct hm_module_ctx *ctx, struct hm_bytes key,
                              hm_module_host_visitor *see, void *context)
{
    return hm_module_hosts_visit_committed(&ctx->view, key, see, context);
}

void hm_module_committed_hosts(const struct hm_module_ctx *ctx, hm_module_host_visitor *see,
                               void *context)
{
    hm_module_hosts_visit_all_committed(&ctx->view, see, context);
}

const struct hm_name *hm_module_next_host(const struct hm_module_ctx *ctx, size_t *cursor)
{
    (void)ctx;
    return catalog.has_host && (*cursor)++ == 0 ? &catalog.host.name : NULL;
}

bool hm_module_is_reachable(const struct hm_module_ctx *ctx, const struct hm_addr *addr)
{
    (void)ctx;
    (void)addr;
    return true;
}

const struct hm_name *hm_module_next_service(const struct hm_module_ctx *ctx, size_t *cursor)
{
    (void)ctx;
    return catalog.has_host && (*cursor)++ == 0 ? &catalog.service.name : NULL;
}

const struct hm_name *hm_module_next_unwell_service(const struct hm_module_ctx *ctx, size_t *cursor)
{
    return hm_module_next_service(ctx, cursor);
}

/* No service of this node is large enough for a splice. */
void hm_module_announced_instances(const struct hm_module_ctx *, const struct hm_name *,
                                   const struct hm_name *, hm_module_instance_visitor *, void *)
{
    HM_ASSERT(false);
}

void hm_module_instances(const struct hm_module_ctx *ctx, const struct hm_name *service,
                         void (*each)(void *context, const struct hm_module_instance *instance),
                         void *context)
{
    struct hm_addr addr;
    const struct hm_service entry = {.name = *service};
    struct hm_module_instance nginx = {.service = &entry.name,
                                       .host = &catalog.host.name,
                                       .addr = &addr,
                                       .served = true,
                                       .healthy = true,
                                       .reason = ""};
    (void)ctx;
    for (uint8_t i = 2; catalog.nginx_port && i < 4 && hm_name_is(service, HM_SITES_SERVICE); i++) {
        addr = (struct hm_addr){4, {127, 0, 0, i}, i == 2 ? catalog.nginx_port : 80};
        each(context, &nginx);
    }
    if (catalog.drained_nginx && hm_name_is(service, HM_SITES_SERVICE)) {
        addr = (struct hm_addr){4, {127, 0, 0, catalog.drained_nginx}, 80};
        if (catalog.claims_nginx) {
            each(context, &nginx);
        }
        nginx.served = nginx.suspect = catalog.suspects_nginx;
        nginx.reason = "draining";
        each(context, &nginx);
    }
    if (catalog.has_host && hm_name_equal(service, &catalog.service.name)) {
        assert_true(hm_addr_parse("10.0.0.5:8080", 0, &addr));
        each(context, &(struct hm_module_instance){.service = &catalog.service.name,
                                                   .host = &catalog.host.name,
                                                   .addr = &addr,
                                                   .weight = catalog.service.weight,
                                                   .served = true,
                                                   .healthy = catalog.healthy,
                                                   .reason = ""});
    }
}

void hm_module_host_instances(const struct hm_module_ctx *ctx, const struct hm_name *host,
                              void (*each)(void *context,
                                           const struct hm_module_instance *instance),
                              void *context)
{
    if (catalog.has_host && hm_name_equal_nocase(host, &catalog.host.name)) {
        hm_module_instances(ctx, &catalog.service.name, each, context);
    }
}

bool hm_module_vhost_is_denied(const struct hm_module_ctx *ctx, struct hm_bytes vhost,
                               struct hm_buf *why)
{
    (void)ctx, (void)vhost, (void)why;
    return false;
}

bool hm_module_is_unresponsive(const struct hm_module_ctx *, struct hm_bytes member)
{
    return catalog.marked &&
           memmem(catalog.marked, strlen(catalog.marked), member.data, member.size);
}

struct hm_service_gateway hm_module_find_gateway(const struct hm_module_ctx *,
                                                 const struct hm_name *)
{
    return (struct hm_service_gateway){};
}

bool hm_module_is_site_unhealthy(const struct hm_module_ctx *, const struct hm_name *,
                                 struct hm_bytes)
{
    return false;
}

bool hm_module_vhost(const struct hm_module_ctx *ctx, struct hm_bytes vhost,
                     struct hm_name *service)
{
    (void)ctx;
    if (catalog.vhost_lookups) {
        ++*catalog.vhost_lookups;
    }
    if (catalog.has_records) {
        struct hm_name scope = hm_name_of(HM_SCOPE_VHOSTS);
        const struct hm_record *record = hm_records_find(&ctx->view.records, &scope, vhost);
        return record && hm_name_set(service, (const char *)record->value.data, record->value.size);
    }
    if (!catalog.has_host || (!hm_bytes_equal(vhost, hm_bytes_of_text("shop.corp.internal")) &&
                              !hm_bytes_equal(vhost, hm_bytes_of_text("corp.internal")))) {
        return false;
    }
    *service = catalog.service.name;
    return true;
}

/* --- What the tests call ---------------------------------------------------------------------- */

void read_section(struct running *running, const char *text)
{
    if (hm_conf_parse(hm_module.schema, "dns.yaml", hm_bytes_of_text(text), &running->errors,
                      &running->conf) != HM_OK) {
        fail_msg("%s", running->errors.items[0].text);
    }
    running->section = hm_conf_root(running->conf);
}

void end_section(struct running *running)
{
    hm_conf_free(running->conf);
    hm_conf_errors_fini(&running->errors);
}

uint16_t free_port(void)
{
    struct hm_addr addr = {4, {127, 0, 0, 1}, 0};
    struct hm_buf error = {0};
    int fd = hm_dns_socket_tcp(&addr, &error);
    assert_true(fd >= 0);
    close(fd);
    hm_buf_fini(&error);
    return addr.port;
}

void start(struct running *running, uint16_t port, const char *more)
{
    struct hm_buf text = {0};
    struct hm_buf error = {0};
    hm_buf_printf(&text, "listen: ['127.0.0.1:%u']\nthreads: 1\n%s", port, more);
    hm_put_u8(&text, 0);
    read_section(running, (const char *)text.data);
    hm_buf_fini(&text);
    running->ctx.now = 1000;
    running->ctx.config.name = hm_name_of("D1");
    running->ctx.state = hm_alloc(1, hm_module.state_size);
    assert_int_equal(hm_module.init(&running->ctx, running->section, NULL, &error), HM_OK);
    assert_int_equal(hm_module.start(&running->ctx, &error), HM_OK);
    hm_buf_fini(&error);
    running->fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    struct timeval deadline = {.tv_sec = 20};
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_port = htons(port)};
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    assert_int_equal(setsockopt(running->fd, SOL_SOCKET, SO_RCVTIMEO, &deadline, sizeof deadline),
                     0);
    assert_int_equal(connect(running->fd, (struct sockaddr *)&address, sizeof address), 0);
}

void stop(struct running *running)
{
    close(running->fd);
    hm_module.fini(&running->ctx);
    for (size_t i = 0; i < running->ctx.post_count; i++) { /* lets each post free its argument */
        running->ctx.posts[i].run(NULL, running->ctx.posts[i].argument);
    }
    hm_free(running->ctx.state);
    hm_view_fini(&running->ctx.view);
    hm_buf_fini(&running->ctx.details);
    hm_buf_fini(&running->ctx.logs);
    hm_buf_fini(&running->ctx.write);
    hm_buf_fini(&running->ctx.answer);
    hm_buf_fini(&running->ctx.body);
    hm_buf_fini(&running->ctx.saved_file);
    hm_buf_fini(&running->ctx.requested);
    end_section(running);
}

/* Runs the posted work. If `waits` is true and nothing is posted, first waits for a post. */
static void run_posts(struct hm_module_ctx *ctx, bool waits)
{
    pthread_mutex_lock(&ctx->lock);
    while (waits && ctx->post_count == 0) {
        pthread_cond_wait(&ctx->posted, &ctx->lock);
    }
    while (ctx->post_count > 0) {
        struct post post = ctx->posts[0];
        memmove(ctx->posts, ctx->posts + 1, --ctx->post_count * sizeof post);
        pthread_mutex_unlock(&ctx->lock);
        post.run(ctx, post.argument);
        pthread_mutex_lock(&ctx->lock);
    }
    pthread_mutex_unlock(&ctx->lock);
}

/* Runs one iteration of the node's loop: a tick that is due, or posted work. */
static void go_on(struct running *running)
{
    if (running->ctx.wake <= running->ctx.now) {
        hm_module.tick(&running->ctx, ++running->ctx.now);
        run_posts(&running->ctx, false);
    } else {
        run_posts(&running->ctx, true);
    }
}

void settle(struct running *running)
{
    wait_until(running, hm_dns_catalog_sync_serves);
}

void wait_until(struct running *running, bool (*is_done)(struct hm_dns *dns))
{
    while (!is_done(running->ctx.state)) {
        go_on(running);
    }
    run_posts(&running->ctx, false);
}

ldns_pkt *query_dns(struct running *running, const char *name, ldns_rr_type type)
{
    size_t size;
    uint8_t *question = dns_build_query(&(struct dns_query_spec){name, type}, &size);
    uint8_t packet[HM_DNS_UDP_MAX];
    settle(running);
    assert_int_equal(send(running->fd, question, size, 0), size);
    LDNS_FREE(question);
    ssize_t came = recv(running->fd, packet, sizeof packet, 0);
    assert_true(came > 0);
    ldns_pkt *answer = NULL;
    assert_int_equal(ldns_wire2pkt(&answer, packet, (size_t)came), LDNS_STATUS_OK);
    return answer;
}

void expect(struct running *running, const char *name, ldns_rr_type type, int rcode,
            const char *first)
{
    ldns_pkt *answer = query_dns(running, name, type);
    assert_int_equal(ldns_pkt_get_rcode(answer), rcode);
    if (first) {
        assert_string_equal(dns_rr_text(ldns_pkt_answer(answer), 0), first);
    } else {
        assert_int_equal(ldns_pkt_ancount(answer), 0);
    }
    ldns_pkt_free(answer);
}

void change(struct running *running, enum hm_change_kind kind, const char *name)
{
    struct hm_change_note note = {.kind = kind, .name = hm_name_of(name)};
    note.key = hm_bytes_of_text(name);
    hm_module.change(&running->ctx, &note);
}

void put_record(struct running *running, const char *scope, const char *key, struct hm_bytes value)
{
    struct hm_name name = hm_name_of(scope);
    struct hm_change_note note = {
        .kind = HM_CHANGE_RECORD, .scope = name, .key = hm_bytes_of_text(key)};
    hm_records_put(&running->ctx.view.records, &name, note.key, value, ++running->ctx.index);
    running->ctx.view.index = running->ctx.index;
    if (!running->quiet) {
        hm_module.change(&running->ctx, &note);
    }
}

void put_consumer(struct running *running, uint8_t id, const char *name, const char *role,
                  bool failed)
{
    /* `role` may list two roles, separated by a comma. */
    char first[HM_NAME_MAX + 1];
    const char *more = strchr(role, ',');
    snprintf(first, sizeof first, "%.*s", (int)strcspn(role, ","), role);
    struct hm_label labels[] = {{.name = hm_name_of(first)},
                                {.name = hm_name_of(more ? more + 1 : "host")}};
    struct hm_buf value = {0};
    struct hm_message message = {.kind = HM_MSG_consumer};
    message.consumer = (struct hm_consumer){
        .roles = labels, .roles_count = more || running->are_hosts ? 2 : 1, .failed = failed};
    message.consumer.addr = (struct hm_addr){4, {id < 200 ? 127 : 10, 0, 0, id}, 9610};
    hm_message_encode(&value, &message);
    put_record(running, HM_SCOPE_CONSUMERS, name, hm_buf_view(&value));
    hm_buf_fini(&value);
}

void put_namer(struct running *running, const char *key)
{
    put_record(running, HM_DNS_SCOPE_NAMED, key, (struct hm_bytes){0});
}

void put_listening_namer(struct running *running, const char *key, const char *const *addresses)
{
    struct hm_addr list[8];
    size_t count = 0;
    struct hm_buf value = {0};
    for (; *addresses; addresses++) {
        assert_true(hm_addr_parse(*addresses, 0, &list[count++]));
    }
    hm_zone_listen_write(&(struct hm_zone_listen){list, (uint32_t)count}, &value);
    put_record(running, HM_DNS_SCOPE_NAMED, key, hm_buf_view(&value));
    hm_buf_fini(&value);
}

const struct hm_record *find(const struct running *running, const char *scope, const char *key)
{
    struct hm_name name = hm_name_of(scope);
    return hm_records_find(&running->ctx.view.records, &name, hm_bytes_of_text(key));
}

static bool conditions_hold(const struct hm_module_ctx *ctx, const struct hm_request_write *write)
{
    for (uint32_t i = 0; i < write->conditions_count; i++) {
        const struct hm_condition *condition = &write->conditions[i];
        const struct hm_record *record =
            hm_records_find(&ctx->view.records, &condition->scope, condition->key);
        if (condition->index != (record ? record->index : 0)) {
            return false;
        }
    }
    return true;
}

static void apply(struct running *running, const struct hm_request_write *write)
{
    struct hm_module_ctx *ctx = &running->ctx;
    for (uint32_t i = 0; i < write->changes_count; i++) {
        const struct hm_change *one = &write->changes[i];
        struct hm_change_note note = {
            .kind = HM_CHANGE_RECORD, .scope = one->scope, .key = one->key};
        if (one->present) {
            hm_records_put(&ctx->view.records, &one->scope, one->key, one->value, ++ctx->index);
        } else {
            hm_records_delete(&ctx->view.records, &one->scope, one->key, ++ctx->index);
        }
        ctx->view.index = ctx->index;
        hm_module.change(ctx, &note);
    }
}

enum hm_status decide(struct running *running)
{
    struct hm_module_ctx *ctx = &running->ctx;
    struct hm_arena arena = {0};
    struct hm_message message;
    uint64_t number = ctx->writes;
    assert_int_equal(
        hm_message_decode_only(hm_buf_view(&ctx->write), HM_MSG_request_write, &arena, &message),
        HM_OK);
    struct hm_buf encoded = ctx->write; /* the module may submit the next write meanwhile */
    ctx->write = (struct hm_buf){0};
    struct hm_reply answer = {.status = HM_CONFLICT};
    if (conditions_hold(ctx, &message.request_write)) {
        apply(running, &message.request_write);
        answer = (struct hm_reply){.status = HM_OK, .index = ctx->index};
    }
    hm_module.written(ctx, number, &answer);
    hm_buf_fini(&encoded);
    hm_arena_fini(&arena);
    return (enum hm_status)answer.status;
}

void commit(struct running *running)
{
    assert_int_equal(decide(running), HM_OK);
}

void expect_fact(struct running *running, const char *fact)
{
    settle(running);
    hm_buf_clear(&running->ctx.details);
    hm_module.status(&running->ctx);
    hm_module.metrics(&running->ctx);
    hm_put_u8(&running->ctx.details, 0);
    if (!strstr((const char *)running->ctx.details.data, fact)) {
        fail_msg("no %s in\n%s", fact, (const char *)running->ctx.details.data);
    }
}

void put_vhost(struct running *running, const char *name, uint64_t index)
{
    struct hm_name scope = hm_name_of(HM_SCOPE_VHOSTS);
    hm_records_put(&running->ctx.view.records, &scope, hm_bytes_of_text(name),
                   hm_bytes_of_text("web"), index);
}

void set_catalog(void)
{
    static struct hm_address address = {.addr = {4, {10, 0, 0, 5}, 0}};
    catalog = (struct hm_catalog){.has_host = true, .healthy = true};
    catalog.host.name = hm_name_of("h1");
    catalog.host.config = &catalog.config;
    catalog.service.name = hm_name_of("web");
    catalog.service.weight = 7;
    catalog.tag.name = hm_name_of("ssd");
    catalog.config.addresses = &address;
    catalog.config.addresses_count = 1;
    catalog.config.tags = &catalog.tag;
    catalog.config.tags_count = 1;
}

void reload(struct running *running, const char *zones)
{
    struct running fresh = {0};
    struct hm_conf_errors errors = {0};
    struct hm_buf text = {0};
    hm_buf_printf(&text, "listen: ['127.0.0.1:1']\nthreads: 1\n%s", zones);
    hm_put_u8(&text, 0);
    read_section(&fresh, (const char *)text.data);
    hm_module.check(fresh.section, NULL, &errors);
    assert_int_equal(errors.count, 0);
    hm_module.reload(&running->ctx, fresh.section, NULL);
    end_section(running);
    running->conf = fresh.conf;
    running->section = fresh.section;
    hm_buf_fini(&text);
}

void put_zone(struct running *running, const char *name, uint32_t ttl_service,
              struct hm_zone_prefix *reverse)
{
    struct hm_buf value = {0};
    hm_zone_settings_write(&(struct hm_zone_settings){.ttl_service = ttl_service,
                                                      .max_answers = 8,
                                                      .reverse = reverse,
                                                      .reverse_count = reverse ? 1 : 0},
                           &value);
    put_record(running, HM_DNS_SCOPE_ZONES, name, hm_buf_view(&value));
    hm_buf_fini(&value);
}

void complete(struct running *running)
{
    running->ctx.view.state_position = 1;
    change(running, HM_CHANGE_ALL, "");
}

bool was_logged(struct running *running, const char *text)
{
    settle(running);
    hm_put_u8(&running->ctx.logs, 0);
    running->ctx.logs.size--;
    return strstr((const char *)running->ctx.logs.data, text) != NULL;
}
