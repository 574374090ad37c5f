/* Logs a warning about TSIG keys that settings of zones refer to, but that do not exist. */
#include "modules/dns/tsig/key_users.h"

#include "dns_processor/role/subsystems.h"
#include "modules/dns/keystore/sealed_keys.h"

#include <string.h>

struct hm_dns_key_users {
    struct hm_buf reported; /* "ZONE SETTING KEY", a line for each missing key that was logged */
};

/* ---- finding the references ---- */

/* The options that refer to keys. The last row has no name. */
static const struct {
    const char *name;
    hm_dns_key_lister *list_keys;
} options[] = {
#define PLUGIN_KEY_USER(name, list) {name, list},
#include "dns_processor/plugin_rows.def"
    {0},
};

struct hm_dns_key_visitor {
    struct hm_dns_key_user user;
    void (*take)(void *context, const struct hm_dns_key_user *user);
    void *context;
};

void hm_dns_key_visit(struct hm_dns_key_visitor *visitor, const struct hm_dns_name *key)
{
    if (key->size) {
        hm_dns_name_format(key, visitor->user.key);
        visitor->take(visitor->context, &visitor->user);
    }
}

void hm_dns_key_users(const struct hm_records *records,
                      void (*take)(void *context, const struct hm_dns_key_user *user),
                      void *context)
{
    struct hm_dns_walk walk = hm_dns_walk(records, HM_DNS_SCOPE_OPTIONS, NULL);
    const struct hm_module_record *option;
    while ((option = hm_dns_walk_next(&walk, NULL))) {
        struct hm_bytes name = hm_dns_key_tail(option->key);
        for (size_t i = 0; options[i].name; i++) {
            if (hm_bytes_equal(name, hm_bytes_of_text(options[i].name))) {
                struct hm_dns_key_visitor visitor = {
                    .user = {.zone = hm_dns_key_zone(option->key), .setting = options[i].name},
                    .take = take,
                    .context = context,
                };
                options[i].list_keys(records, option, &visitor);
            }
        }
    }
}

/* ---- missing keys ---- */

static bool is_missing(const struct hm_dns *dns, const struct hm_dns_key_user *user)
{
    return !hm_dns_keys_find(dns, HM_DNS_KEY_KIND_TSIG, hm_bytes_of_text(user->key));
}

struct key_scan {
    struct hm_dns *dns;
    struct hm_buf found;
};

/* Logs a missing key, unless it was logged before. */
static void note_missing(void *context, const struct hm_dns_key_user *user)
{
    struct key_scan *key_scan = context;
    struct hm_buf *reported = &key_scan->dns->key_users->reported;
    size_t start = key_scan->found.size;
    if (!is_missing(key_scan->dns, user)) {
        return;
    }
    hm_buf_printf(&key_scan->found, "%.*s %s %s\n", HM_TEXT(user->zone), user->setting, user->key);
    if (!reported->size || !memmem(reported->data, reported->size, key_scan->found.data + start,
                                   key_scan->found.size - start)) {
        hm_module_log(key_scan->dns->ctx, HM_LOG_WARN, "key missing",
                      "zone=%.*s setting=%s key=%s reason=\"messages signed with this key are "
                      "refused until you run hivemind dns key add %s\"",
                      HM_TEXT(user->zone), user->setting, user->key, user->key);
    }
}

static void on_change(struct hm_dns *dns, const struct hm_change_note *note)
{
    struct key_scan key_scan = {.dns = dns};
    if (!dns->complete ||
        (note->kind != HM_CHANGE_ALL && !hm_name_is(&note->scope, HM_DNS_SCOPE_KEYS) &&
         !hm_name_is(&note->scope, HM_DNS_SCOPE_OPTIONS))) {
        return;
    }
    hm_dns_key_users(hm_module_records(dns->ctx), note_missing, &key_scan);
    hm_buf_fini(&dns->key_users->reported);
    dns->key_users->reported = key_scan.found;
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

static void free_state(struct hm_dns *dns)
{
    hm_buf_fini(&dns->key_users->reported);
}

const struct hm_dns_subsystem hm_dns_subsystem_key_users = {
    .keeps = HM_DNS_STATE(key_users),
    .changed = on_change,
    .status = report_status,
    .fini = free_state,
};
