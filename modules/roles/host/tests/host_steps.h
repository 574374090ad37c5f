/* Actions and assertions for the tests of the host role. */
#pragma once

#include "core/service/tags/tags.h"
#include "modules/modules.h"
#include "tests/unit/module_fixture.h"
#include "tests/unit/test.h"

#include <stdio.h>

#define NEEDED "key_file: /k\nroles: [host]\n"

static inline void start(struct hm_module_ctx *ctx, const char *yaml)
{
    struct hm_buf error = {0};
    fixture_init(ctx, &hm_host_module, true);
    enum hm_status status = fixture_start(ctx, yaml, &error);
    if (status != HM_OK) {
        fail_msg("%s", fixture_text(&error));
    }
}

/* Asserts the services that were last published, in the form "web:80 vhost *". The marks are +
 * for passing, - for failing, x for closed, t for timed out, ? for not yet checked, r for
 * refusing, and * for draining. */
static inline void expect_services(struct hm_module_ctx *ctx, const char *expected)
{
    struct hm_arena arena = {0};
    struct hm_message message;
    struct hm_buf text = {0};
    assert_int_equal(
        hm_message_decode_only(hm_buf_view(&ctx->published), HM_MSG_host_config, &arena, &message),
        HM_OK);
    for (uint32_t i = 0; i < message.host_config.services_count; i++) {
        const struct hm_service *service = &message.host_config.services[i];
        struct hm_addr own = hm_tags_address(service->tags, service->tags_count);
        char ip[HM_ADDR_TEXT_BYTES];
        hm_buf_printf(&text, "%s%s:%u", i ? ", " : "", service->name.text, service->port);
        if (!hm_addr_is_none(&own)) {
            hm_buf_printf(&text, " at %s", hm_addr_format_ip(&own, ip));
        }
        for (uint32_t j = 0; j < service->vhosts_count; j++) {
            hm_buf_printf(&text, " %.*s", (int)service->vhosts[j].name.size,
                          (const char *)service->vhosts[j].name.data);
        }
        if (service->checked) {
            bool has_cause = service->health > HM_HEALTH_TIMED_OUT;
            hm_buf_printf(&text, " %c", "?+-xt"[has_cause ? HM_HEALTH_FAILING : service->health]);
        } else if (service->health == HM_HEALTH_FAILING) {
            hm_buf_append_text(&text, " r");
        }
        hm_buf_append_text(&text, service->draining ? " *" : "");
        if (service->weight != 100) {
            hm_buf_printf(&text, " weighs %u", service->weight);
        }
    }
    assert_string_equal(fixture_text(&text), expected);
    hm_buf_fini(&text);
    hm_arena_fini(&arena);
}

static inline void announce_for(struct hm_module_ctx *ctx, const char *name, uint16_t port,
                                uint32_t ttl_s, const char *vhost)
{
    struct hm_domain vhosts[1] = {{hm_bytes_of_text(vhost ? vhost : "")}};
    struct hm_message message = {.kind = HM_MSG_announce};
    message.announce = (struct hm_announce){.service = hm_name_of(name),
                                            .port = port,
                                            .ttl_s = ttl_s,
                                            .vhosts = vhosts,
                                            .vhosts_count = vhost ? 1 : 0};
    assert_int_equal(fixture_request(ctx, NULL, &message), HM_OK);
}

static inline void announce_at(struct hm_module_ctx *ctx, const char *name, uint16_t port,
                               const char *address)
{
    char tag[HM_NAME_MAX + 1];
    snprintf(tag, sizeof tag, HM_ADDRESS_TAG "%s", address);
    struct hm_label tags[1] = {{hm_name_of(tag)}};
    struct hm_message message =
        HM_MSG(announce, .service = hm_name_of(name), .port = port, .tags = tags, .tags_count = 1);
    assert_int_equal(fixture_request(ctx, NULL, &message), HM_OK);
}

static inline void announce(struct hm_module_ctx *ctx, const char *name, uint16_t port)
{
    announce_for(ctx, name, port, 0, NULL);
}

static inline void withdraw(struct hm_module_ctx *ctx, const char *name, uint16_t port)
{
    struct hm_message message = {.kind = HM_MSG_withdraw};
    message.withdraw = (struct hm_withdraw){.service = hm_name_of(name), .port = port};
    assert_int_equal(fixture_request(ctx, NULL, &message), HM_OK);
}

static inline void drain(struct hm_module_ctx *ctx, const char *name, bool draining)
{
    struct hm_message message = {.kind = HM_MSG_drain};
    message.drain = (struct hm_drain){.service = hm_name_of(name), .draining = draining};
    assert_int_equal(fixture_request(ctx, NULL, &message), HM_OK);
}

static inline void refuse(struct hm_module_ctx *ctx, const struct hm_refusals *refusals)
{
    struct hm_buf bytes = {0};
    hm_message_encode(&bytes, &(struct hm_message){.kind = HM_MSG_refusals, .refusals = *refusals});
    ctx->on_rejections(ctx, hm_buf_view(&bytes));
    hm_buf_fini(&bytes);
}
