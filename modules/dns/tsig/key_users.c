/* Logs a warning about TSIG keys that settings of zones refer to, but that do not exist. */
#include "modules/dns/tsig/key_users.h"

#include "dns_processor/role/subsystems.h"
#include "dns_processor/settings/zone_options.h"
#include "modules/dns/keystore/sealed_keys.h"
#include "modules/dns/secondary/primaries.h"
#include "modules/dns/transfer/secondaries.h"
#include "modules/dns/update/update_grants.h"

#include <string.h>

struct hm_dns_key_users {
    struct hm_buf reported; /* "ZONE SETTING KEY", a line for each missing key that was logged */
};

/* ---- finding the references ---- */

static void report_updaters(struct hm_bytes value, struct hm_dns_key_user *user,
                            void (*take)(void *, const struct hm_dns_key_user *), void *context)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_dns_grants grants = {0};
    bool good = hm_dns_grants_read(value, &arena, &grants);
    for (uint32_t i = 0; good && i < grants.count; i++) {
        struct hm_dns_grants before = {grants.items, i};
        if (!hm_dns_grants_know(&before, &grants.items[i].key)) {
            hm_dns_name_format(&grants.items[i].key, user->key);
            take(context, user);
        }
    }
}

/* Passes a key to `take`, unless `key` is empty because the setting has no key. */
static void visit_key(const struct hm_dns_name *key, struct hm_dns_key_user *user,
                      void (*take)(void *, const struct hm_dns_key_user *), void *context)
{
    if (key->size) {
        hm_dns_name_format(key, user->key);
        take(context, user);
    }
}

/* Returns the additional keys of the `transfer` option with this record key. */
static struct hm_bytes more_keys(const struct hm_records *records, struct hm_bytes transfer)
{
    HM_LOCAL(hm_buf, key);
    hm_buf_printf(&key, "%.*s_keys", HM_TEXT(transfer));
    const struct hm_module_record *more =
        hm_dns_record_find(records, HM_DNS_SCOPE_OPTIONS, hm_buf_view(&key));
    return more ? more->value : (struct hm_bytes){0};
}

void hm_dns_key_users(const struct hm_records *records,
                      void (*take)(void *context, const struct hm_dns_key_user *user),
                      void *context)
{
    struct hm_dns_walk walk = hm_dns_walk(records, HM_DNS_SCOPE_OPTIONS, NULL);
    const struct hm_module_record *at;
    while ((at = hm_dns_walk_next(&walk, NULL))) {
        struct hm_bytes option = hm_dns_key_tail(at->key);
        struct hm_dns_key_user user = {.zone = hm_dns_key_zone(at->key)};
        struct hm_dns_secondaries secondaries;
        struct hm_dns_primaries primaries;
        if (hm_bytes_equal(option, hm_bytes_of_text(HM_DNS_OPTION_UPDATE))) {
            user.setting = HM_DNS_OPTION_UPDATE;
            report_updaters(at->value, &user, take, context);
        } else if (hm_bytes_equal(option, hm_bytes_of_text(HM_DNS_OPTION_TRANSFER)) &&
                   hm_dns_secondaries_read(at->value, more_keys(records, at->key), &secondaries)) {
            user.setting = HM_DNS_OPTION_TRANSFER;
            for (size_t j = 0; j < secondaries.key_count; j++) {
                visit_key(&secondaries.keys[j], &user, take, context);
            }
            hm_dns_secondaries_fini(&secondaries);
        } else if (hm_bytes_equal(option, hm_bytes_of_text(HM_DNS_OPTION_SECONDARY)) &&
                   hm_dns_primaries_read(at->value, &primaries)) {
            user.setting = HM_DNS_OPTION_SECONDARY;
            visit_key(&primaries.key, &user, take, context);
        }
    }
}

/* ---- missing keys ---- */

static bool is_missing(const struct hm_dns *dns, const struct hm_dns_key_user *user)
{
    return !hm_dns_keys_find(dns, HM_DNS_KEY_KIND_TSIG, hm_bytes_of_text(user->key));
}

struct look {
    struct hm_dns *dns;
    struct hm_buf found;
};

/* Logs a missing key, unless it was logged before. */
static void note_missing(void *context, const struct hm_dns_key_user *user)
{
    struct look *look = context;
    struct hm_buf *reported = &look->dns->key_users->reported;
    size_t start = look->found.size;
    if (!is_missing(look->dns, user)) {
        return;
    }
    hm_buf_printf(&look->found, "%.*s %s %s\n", HM_TEXT(user->zone), user->setting, user->key);
    if (!reported->size || !memmem(reported->data, reported->size, look->found.data + start,
                                   look->found.size - start)) {
        hm_module_log(look->dns->ctx, HM_LOG_WARN, "key missing",
                      "zone=%.*s setting=%s key=%s reason=\"messages signed with this key are "
                      "refused until you run hivemind dns key add %s\"",
                      HM_TEXT(user->zone), user->setting, user->key, user->key);
    }
}

static void on_change(struct hm_dns *dns, const struct hm_change_note *note)
{
    struct look look = {.dns = dns};
    if (!dns->complete ||
        (note->kind != HM_CHANGE_ALL && !hm_name_is(&note->scope, HM_DNS_SCOPE_KEYS) &&
         !hm_name_is(&note->scope, HM_DNS_SCOPE_OPTIONS))) {
        return;
    }
    hm_dns_key_users(hm_module_records(dns->ctx), note_missing, &look);
    hm_buf_fini(&dns->key_users->reported);
    dns->key_users->reported = look.found;
}

static void report_missing(void *context, const struct hm_dns_key_user *user)
{
    struct hm_dns *dns = context;
    HM_LOCAL(hm_buf, key);
    if (is_missing(dns, user)) {
        hm_buf_printf(&key, "dns.zone.%.*s.%s.%s", HM_TEXT(user->zone), user->setting, user->key);
        hm_module_status_field(dns->ctx, hm_buf_text(&key),
                               "key not found: run `hivemind dns key add %s`", user->key);
    }
}

static void report_status(struct hm_dns *dns)
{
    if (dns->complete) {
        hm_dns_key_users(hm_module_records(dns->ctx), report_missing, dns);
    }
}

static void end_look(struct hm_dns *dns)
{
    hm_buf_fini(&dns->key_users->reported);
}

const struct hm_dns_subsystem hm_dns_subsystem_key_users = {
    .keeps = HM_DNS_STATE(key_users),
    .changed = on_change,
    .status = report_status,
    .fini = end_look,
};
