/* A compromised node that writes forged records. Its behavior depends on the node's name.
 *
 * For test_modules.py: writes records with names that every command would reject. It starts when
 * the dataset `first` exists, and continues when the dataset `second` exists.
 * On node vip-1: points all sites to an address that is not a VIP, and writes records of role dc.
 * On node `sessions`: writes more keys and ended sessions than the Consul API allows.
 * For test_vip.py, on node `evil`: creates VIPs with the addresses of existing machines.
 * For test_new_secrets.py, on node `junk`: writes records that no DNS server can decode. */

#include <hivemind/dns_records.h>
#include <hivemind/records.h>
#include <stdio.h>

static void put_record(struct hm_module_ctx *ctx, const char *scope, const char *key,
                       struct hm_bytes value)
{
    struct hm_module_change change = {hm_name_of(scope), hm_bytes_of_text(key), true, value};
    (void)!hm_module_write(ctx, &(struct hm_module_write){NULL, 0, &change, 1}, HM_NEVER);
}

static void put_federation(struct hm_module_ctx *ctx, const char *other)
{
    HM_LOCAL(hm_buf, value);
    /* The encoding of dc_record (modules/roles/dc/messages.def): DC "own" is a member of list 2 of
     * federation 1, which has two DCs without addresses. All later fields are empty. */
    static const char head[] = "\3own\2\1\2\0\2\3own";
    hm_buf_append(&value, head, sizeof head);
    hm_buf_printf(&value, "%c%s", (int)strlen(other), other);
    hm_buf_append(&value, (uint8_t[9]){0}, 9);
    put_record(ctx, "dc.state", "state", hm_buf_view(&value));
}

static void put_vip(struct hm_module_ctx *ctx, const char *key, const char *holder)
{
    HM_LOCAL(hm_buf, value);
    hm_floating_address_encode(
        &(struct hm_floating_address){.service = hm_name_of("web"), .holder = hm_name_of(holder)},
        &value);
    put_record(ctx, "vip.addresses", key, hm_buf_view(&value));
}

/* Writes 200 records, whose keys are consecutive IDs starting at `step` * 200. */
static void put_many(struct hm_module_ctx *ctx, const char *scope, int step, struct hm_bytes value)
{
    char keys[200][33];
    struct hm_module_change changes[200];
    for (int i = 0; i < 200; i++) {
        snprintf(keys[i], sizeof keys[i], "%032x", step * 200 + i);
        changes[i] =
            (struct hm_module_change){hm_name_of(scope), hm_bytes_of_text(keys[i]), true, value};
    }
    (void)!hm_module_write(ctx, &(struct hm_module_write){NULL, 0, changes, 200}, HM_NEVER);
}

static void on_tick(struct hm_module_ctx *ctx, hm_ms now)
{
    int *step = hm_module_state(ctx);
    const struct hm_module_record *dataset =
        hm_module_has_state(ctx) && *step < 2
            ? hm_role_record(ctx, "store.datasets", hm_bytes_of_text(*step ? "second" : "first"))
            : NULL;
    if (hm_name_is(hm_module_name(ctx), "vip-1") && hm_module_has_state(ctx)) {
        HM_LOCAL(hm_buf, value);
        struct hm_dns_addresses answer = {.ttl_s = 5, .count = 1, .items = {{4, {6, 6, 6, 6}}}};
        hm_dns_addresses_encode(&answer, &value);
        put_record(ctx, "dc.dns", "example p\\.q", hm_buf_view(&value));
        put_record(ctx, "dc.dns", "example plain", hm_buf_view(&value));
        put_record(ctx, "dc.dns", "example a+b", hm_buf_view(&value));
        put_record(ctx, "dc.gips", "a+b.example", hm_bytes_of_text("w\"eb"));
        (void)hm_dns_approve_vhost_address(ctx, "vip", &(struct hm_addr){4, {10, 9, 0, 100}}, "",
                                           HM_NEVER);
        return;
    }
    if (hm_name_is(hm_module_name(ctx), "evil") && hm_module_has_state(ctx)) {
        put_vip(ctx, "10.9.0.1", "w1");
        put_vip(ctx, "10.9.0.100:1", "-");
        put_vip(ctx, "10.9.0.77", "w1");
        put_vip(ctx, "2001:db8::7", "\"");
        put_vip(ctx, "10.9.0.101", "-");
        return;
    }
    if (hm_name_is(hm_module_name(ctx), "sessions") && hm_module_has_state(ctx)) {
        HM_LOCAL(hm_buf, value);
        struct hm_id self = hm_module_node_id(ctx);
        /* The encodings of consul_key and consul_session
         * (modules/extensions/consul/messages.def). */
        if (*step < 50) {
            hm_buf_append(&value, (uint8_t[20]){0}, 20);
        } else {
            hm_buf_append(&value, (uint8_t[2]){0}, 2);
            hm_buf_append(&value, self.bytes, sizeof self.bytes);
            hm_buf_append(&value, (uint8_t[3]){0}, 3);
        }
        put_many(ctx, *step < 50 ? "http.keys" : "http.key_sessions", *step % 50,
                 hm_buf_view(&value));
        if (++*step == 100) {
            put_record(ctx, "dc.gips", "last.done", hm_bytes_of_text("web"));
            return;
        }
    }
    if (hm_name_is(hm_module_name(ctx), "junk") && hm_module_has_state(ctx)) {
        put_record(ctx, "dns.secrets", "secret", hm_bytes_of_text("the fingerprint of no secret"));
        put_record(ctx, "dns.secrets", "zz", hm_bytes_of_text("?"));
        put_record(ctx, "dns.secrets", "tsig zz", hm_bytes_of_text("?"));
        put_record(ctx, "dns.zone_options", "corp.internal signing", hm_bytes_of_text("?"));
        put_record(ctx, "dns.vhosts_allow", "zz.invalid com", hm_bytes_of_text("com"));
        put_record(ctx, "dns.zone_records", "corp.internal A",
                   hm_bytes_of_text("\1\1\5\1\4\6\6\6\6"));
        return;
    }
    if (dataset && *step == 0) {
        put_record(ctx, "store.datasets", "../evil", dataset->value);
        put_record(ctx, "dc.gips", "a.b; evil #", hm_bytes_of_text("web"));
        /* dc_offers (modules/roles/dc/messages.def): DC "other" offers the GIP "a;evil" at
         * 127.0.0.1. */
        static const char offers[] = "\5other\0\1\6a;evil\1\1\4\177\0\0\1\0\0";
        put_record(ctx, "dc.state", "offers other",
                   (struct hm_bytes){(const uint8_t *)offers, sizeof offers - 1});
    }
    if (dataset) {
        put_federation(ctx, *step ? "b; evil #" : "other");
        put_record(ctx, "dc.gips", *step ? "second.done" : "first.done", hm_bytes_of_text("web"));
        ++*step;
    }
    hm_module_wake(ctx, now + 50);
}

static enum hm_status on_start(struct hm_module_ctx *ctx, struct hm_buf *error)
{
    (void)error;
    hm_module_wake(ctx, hm_module_now(ctx));
    return HM_OK;
}

static const char *const provided_roles[] = {"forger", NULL};

const struct hm_module hm_module = {.abi = HM_MODULE_ABI,
                                    .kind = HM_MODULE_ROLE,
                                    .name = "forger",
                                    .roles = provided_roles,
                                    .feeds = HM_FEEDS_STATE,
                                    .state_size = sizeof(int),
                                    .start = on_start,
                                    .tick = on_tick};
