/* Fuzzes role dns with arbitrary records in its scopes, requests, responses, fully authorized
 * updates, and passing time. The role must keep running, and its zones must stay exportable.
 *
 * The input is a script: an event kind (u8), then its data. Byte strings have a size prefix
 * (u16, little endian). In them, MARK is replaced by the zone's name: in wire format if a 0
 * follows, otherwise as text. */
#include "core/base/assert.h"
#include "dns_processor/adapter/consul_names.h"
#include "dns_processor/protocol/messages.h"
#include "dns_processor/records/static_records.h"
#include "dns_processor/role/subsystems.h"
#include "dns_processor/role/zone_images/zone_history.h"
#include "dns_processor/role/zones/zone_blocks.h"
#include "dns_processor/role/zones/zone_servers.h"
#include "dns_processor/settings/zone_options.h"
#include "dns_processor/wire/tsig.h"
#include "modules/dns/keystore/sealed_keys.h"
#include "modules/dns/update/update_batch.h"
#include "tests/unit/dns/dns_node.h"

#include <hivemind/codec.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

#define MARK      0xff
#define ZONE      "a.test"
#define STEPS_MAX 32u

enum { PUT, REMOVE, REQUEST, ANSWER, DECIDE, TIME, UPDATE, EVENTS };

static bool needs_all(const struct hm_dns *dns, const struct hm_dns_configured_zone *zone)
{
    (void)dns;
    (void)zone;
    return true;
}

static const struct hm_dns_subsystem needing = {.needs_image = needs_all};

/* Omits the subsystems that send to other servers. */
const struct hm_dns_subsystem *const hm_dns_subsystems[] = {
    &hm_dns_subsystem_catalog_sync,
    &hm_dns_subsystem_committed_zones,
    &hm_dns_subsystem_peers,
    &hm_dns_subsystem_replies,
    &hm_dns_subsystem_serials,
    &hm_dns_subsystem_record_requests,
    &hm_dns_subsystem_shadowed_records,
    &hm_dns_subsystem_import_requests,
    &hm_dns_subsystem_export_requests,
    &hm_dns_subsystem_zone_settings_sync,
    &hm_dns_subsystem_file_sources,
    &hm_dns_subsystem_commit_requests,
    &hm_dns_subsystem_sealed_keys,
    &hm_dns_subsystem_tsig_key_requests,
    &hm_dns_subsystem_key_users,
    &hm_dns_subsystem_answer_explanation,
    &hm_dns_subsystem_signing_keys,
    &needing,
    &hm_dns_subsystem_zone_requests,
    NULL,
};

static void take(struct hm_reader *in, struct hm_buf *out)
{
    size_t size = hm_get_u8(in);
    size += (size_t)hm_get_u8(in) << 8;
    struct hm_bytes bytes = hm_get_bytes(in, hm_min(size, hm_reader_left(in)));
    for (size_t i = 0; i < bytes.size; i++) {
        if (bytes.data[i] != MARK) {
            hm_put_u8(out, bytes.data[i]);
        } else if (i + 1 < bytes.size && bytes.data[i + 1] == 0) {
            hm_buf_append(out, "\1a\4test", sizeof "\1a\4test"); /* the NUL is the root label */
            i++;
        } else {
            hm_buf_append_text(out, ZONE);
        }
    }
}

static void change_record(struct running *running, struct hm_reader *in, bool present)
{
    static const char *const scopes[] = {
        HM_DNS_SCOPE_ZONES,
        HM_DNS_SCOPE_NAMED,
        HM_DNS_SCOPE_OPTIONS,
        HM_DNS_SCOPE_RECORDS,
        HM_DNS_SCOPE_FILES,
        HM_DNS_SCOPE_CONSUL,
        HM_DNS_SCOPE_KEYS,
        HM_SCOPE_CONSUMERS,
        HM_SCOPE_VHOSTS,
        "dc.dns",
        "vip.dns",
        "vip.addresses",
        "dns.approvals",
    };
    struct hm_module_ctx *ctx = &running->ctx;
    struct hm_name scope = hm_name_of(scopes[hm_get_u8(in) % (sizeof scopes / sizeof *scopes)]);
    struct hm_buf key = {0};
    struct hm_buf value = {0};
    take(in, &key);
    key.size = strlen(hm_buf_text(&key)); /* keys in messages cannot contain NUL */
    struct hm_change_note note = {
        .kind = HM_CHANGE_RECORD, .scope = scope, .key = hm_buf_view(&key)};
    if (present) {
        take(in, &value);
        hm_records_put(&ctx->view.records, &scope, note.key, hm_buf_view(&value), ++ctx->index);
    } else {
        hm_records_delete(&ctx->view.records, &scope, note.key, ++ctx->index);
    }
    ctx->view.index = ctx->index;
    hm_module.change(ctx, &note);
    hm_buf_fini(&value);
    hm_buf_fini(&key);
}

static void send_request(struct running *running, struct hm_reader *in)
{
    static const uint32_t numbers[] = {
        HM_DNS_REQUEST_ZONES,    HM_DNS_REQUEST_FORGET, HM_DNS_REQUEST_EDIT,
        HM_DNS_REQUEST_RECORDS,  HM_DNS_REQUEST_IMPORT, HM_DNS_REQUEST_EXPORT,
        HM_DNS_REQUEST_SERIAL,   HM_DNS_REQUEST_COMMIT, HM_DNS_REQUEST_KEY,
        HM_DNS_REQUEST_SECRET,   HM_DNS_REQUEST_WHY,    HM_DNSSEC_REQUEST,
        HM_DNS_REQUEST_TRANSFER, HM_DNS_REQUEST_NOTIFY, HM_DNS_REQUEST_CONTENT,
    };
    uint32_t number = numbers[hm_get_u8(in) % (sizeof numbers / sizeof *numbers)];
    struct hm_buf body = {0};
    take(in, &body);
    send_role_request(running, number, &body);
}

/* Applies an update (RFC 2136) as if its signature were valid. */
static void update(struct running *running, struct hm_reader *in)
{
    struct hm_dns *dns = running->ctx.state;
    struct hm_buf message = {0};
    struct hm_buf why = {0};
    struct hm_arena arena = {0};
    struct hm_dns_update read;
    struct hm_dns_grant grant = {.key = dns_name("k")};
    struct hm_dns_update_zone zone = {
        .name = ZONE, .apex = dns_name(ZONE), .grants = {.items = &grant, .count = 1}};
    struct hm_dns_contested_names contested = {0};
    struct hm_dns_update_batch batch = {.contested = &contested};
    take(in, &message);
    enum hm_status status = hm_dns_committed_image(dns, &zone.apex, &zone.image);
    enum hm_dns_rcode rcode = message.size < HM_DNS_HEADER_SIZE || status != HM_OK
                                  ? HM_DNS_FORMERR
                                  : hm_dns_update_read(hm_buf_view(&message), &arena, &read);
    if (rcode == HM_DNS_NOERROR && hm_dns_name_equal(&read.query.name, &zone.apex) &&
        hm_dns_update_batch_add(&batch, dns, &zone, &grant.key, &read, &rcode, &why) ==
            HM_DNS_UPDATE_ACCEPTED) {
        hm_dns_update_batch_end(&batch);
        (void)hm_module_write(&running->ctx, &batch.write, HM_NEVER);
        status = decide(running);
        HM_ASSERT(status == HM_OK);
    }
    hm_dns_update_batch_fini(&batch);
    hm_dns_image_release(zone.image);
    hm_arena_fini(&arena);
    hm_buf_fini(&why);
    hm_buf_fini(&message);
}

static void happen(struct running *running, struct hm_reader *in)
{
    struct hm_module_ctx *ctx = &running->ctx;
    struct hm_buf body = {0};
    unsigned event = hm_get_u8(in) % EVENTS;
    unsigned number;
    switch (event) {
    case PUT:
    case REMOVE:
        change_record(running, in, event == PUT);
        break;
    case REQUEST:
        send_request(running, in);
        break;
    case ANSWER:
        number = hm_get_u8(in);
        take(in, &body);
        hm_module.role_reply(ctx, ctx->request_count,
                             &(struct hm_reply){.status = number % 4, .body = hm_buf_view(&body)});
        hm_buf_fini(&body);
        break;
    case DECIDE:
        if (ctx->write.size) {
            (void)decide(running);
        }
        break;
    case UPDATE:
        update(running, in);
        break;
    default:
        number = hm_get_u8(in);
        ctx->now += (hm_ms)number * number * number;
        hm_module.tick(ctx, ctx->now);
    }
    settle(running);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct running running = {.ctx.is_simulated = true};
    struct hm_reader in = hm_reader_of((struct hm_bytes){data, size});
    struct hm_buf body = {0};
    set_catalog();
    start(&running, 1, "zones: [{name: " ZONE ", nameservers: {ns: [10.0.0.1]}, dnssec: {}}]\n");
    complete(&running);
    for (unsigned steps = 0; steps < STEPS_MAX && hm_reader_left(&in) > 0; steps++) {
        happen(&running, &in);
    }
    hm_wire_put_bytes(&body, (struct hm_bytes){(const uint8_t *)"\1a\4test", sizeof "\1a\4test"});
    hm_wire_put_bytes(&body, (struct hm_bytes){0});
    send_role_request(&running, HM_DNS_REQUEST_EXPORT, &body);
    HM_ASSERT(running.ctx.answer.size > 0);
    hm_module.status(&running.ctx);
    hm_module.metrics(&running.ctx);
    stop(&running);
    return 0;
}
